//! Wait helpers. Tests wait for a state, never for a fixed time, and always with a timeout.

use std::time::{Duration, Instant};

/// Timeout that expires only if there is a bug, even on a busy machine.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(120);

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Result of one check of a state: `true`, `Some` and `Ok` end the wait.
pub trait WaitCondition {
    /// The value that the wait returns.
    type Found;

    /// Returns the value that ends the wait, or a description of what was observed instead.
    fn into_result(self) -> Result<Self::Found, String>;
}

impl WaitCondition for bool {
    type Found = ();

    fn into_result(self) -> Result<(), String> {
        self.then_some(()).into_result()
    }
}

impl<T> WaitCondition for Option<T> {
    type Found = T;

    fn into_result(self) -> Result<T, String> {
        self.ok_or_else(String::new)
    }
}

/// On timeout, the test failure shows the last error.
impl<T, E: std::fmt::Debug> WaitCondition for Result<T, E> {
    type Found = T;

    fn into_result(self) -> Result<T, String> {
        self.map_err(|seen| format!("; last seen: {seen:?}"))
    }
}

/// Waits for `work`. The test fails if that takes longer than [`TEST_TIMEOUT`] in real time, even if the runtime's
/// clock is paused.
pub fn with_timeout<T>(what: &str, work: impl Future<Output = T>) -> impl Future<Output = T> {
    let mut work = Box::pin(work);
    async move {
        let started = Instant::now();
        loop {
            match tokio::time::timeout(TEST_TIMEOUT, &mut work).await {
                Ok(done) => return done,
                Err(_late) => assert!(
                    started.elapsed() < TEST_TIMEOUT,
                    "not within {TEST_TIMEOUT:?}: {what}"
                ),
            }
        }
    }
}

/// Repeats `check` until it succeeds. The test fails if that takes longer than [`TEST_TIMEOUT`].
pub async fn wait_until<C: WaitCondition>(what: &str, mut check: impl AsyncFnMut() -> C) -> C::Found {
    let started = Instant::now();
    loop {
        match with_timeout(what, check()).await.into_result() {
            Ok(found) => return found,
            Err(seen) => assert!(
                started.elapsed() < TEST_TIMEOUT,
                "not within {TEST_TIMEOUT:?}: {what}{seen}"
            ),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Retries `attempt` until its result is good or `limit` has elapsed, and returns the last result. For tests that
/// collect their failures and continue.
pub async fn retry_with_timeout<T>(
    limit: Duration,
    mut attempt: impl AsyncFnMut() -> T,
    is_good: impl Fn(&T) -> bool,
) -> T {
    let started = Instant::now();
    loop {
        let result = with_timeout("the end of an attempt", attempt()).await;
        if is_good(&result) || started.elapsed() >= limit {
            return result;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// [`wait_until`] for tests without a runtime.
#[track_caller]
pub fn wait_until_blocking<C: WaitCondition>(what: &str, mut check: impl FnMut() -> C) -> C::Found {
    let started = Instant::now();
    loop {
        match check().into_result() {
            Ok(found) => return found,
            Err(seen) => assert!(
                started.elapsed() < TEST_TIMEOUT,
                "not within {TEST_TIMEOUT:?}: {what}{seen}"
            ),
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Runs `work` on its own thread and runtime, so that it does not matter whether the caller has a runtime.
pub fn block_on<T: Send>(work: impl Future<Output = T> + Send) -> T {
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build();
    let run = || runtime().expect("a runtime").block_on(work);
    let done = std::thread::scope(|scope| scope.spawn(run).join());
    done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
