//! Wait helpers. Tests wait for a state, never for a fixed time, and always with a timeout.

use std::convert::Infallible;
use std::future::poll_fn;
use std::task::Poll;
use std::time::{Duration, Instant};

/// Timeout that expires only if there is a bug, even on a busy machine.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(120);

/// The shortest pause between two checks.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The longest pause between two checks. A request takes milliseconds in a debug build, and a command about 20, so
/// frequent checks would dominate the CPU time of a long wait.
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(250);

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
    let mut expiry = Box::pin(fail_after_timeout(what));
    poll_fn(move |context| match work.as_mut().poll(context) {
        Poll::Ready(done) => Poll::Ready(done),
        Poll::Pending => expiry.as_mut().poll(context).map(|never| match never {}),
    })
}

/// This is not generic, so it is compiled once instead of for each wait.
async fn fail_after_timeout(what: &str) -> Infallible {
    let started = Instant::now();
    loop {
        tokio::time::sleep(TEST_TIMEOUT).await;
        assert_in_time(started, what, "");
    }
}

#[track_caller]
fn assert_in_time(started: Instant, what: &str, seen: &str) {
    assert!(
        started.elapsed() < TEST_TIMEOUT,
        "not within {TEST_TIMEOUT:?}: {what}{seen}"
    );
}

/// The pause grows with the wait, which it therefore extends by at most a tenth.
fn next_pause(started: Instant, pause_max: Duration) -> Duration {
    (started.elapsed() / 10).clamp(POLL_INTERVAL, pause_max)
}

/// Repeats `check` until it succeeds, with growing pauses. The test fails if that takes longer than [`TEST_TIMEOUT`].
pub fn wait_until<C: WaitCondition>(
    what: &str,
    check: impl AsyncFnMut() -> C,
) -> impl Future<Output = C::Found> {
    repeat(what, POLL_INTERVAL_MAX, check)
}

/// Like [`wait_until`], but the pauses stay short. For a check that also asserts an invariant, or generates load.
pub fn watch_until<C: WaitCondition>(
    what: &str,
    check: impl AsyncFnMut() -> C,
) -> impl Future<Output = C::Found> {
    repeat(what, POLL_INTERVAL, check)
}

async fn repeat<C: WaitCondition>(
    what: &str,
    pause_max: Duration,
    mut check: impl AsyncFnMut() -> C,
) -> C::Found {
    let started = Instant::now();
    loop {
        match with_timeout(what, check()).await.into_result() {
            Ok(found) => return found,
            Err(seen) => assert_in_time(started, what, &seen),
        }
        tokio::time::sleep(next_pause(started, pause_max)).await;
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
pub fn wait_until_blocking<C: WaitCondition>(what: &str, check: impl FnMut() -> C) -> C::Found {
    repeat_blocking(what, POLL_INTERVAL_MAX, check)
}

/// [`watch_until`] for tests without a runtime.
#[track_caller]
pub fn watch_until_blocking<C: WaitCondition>(what: &str, check: impl FnMut() -> C) -> C::Found {
    repeat_blocking(what, POLL_INTERVAL, check)
}

#[track_caller]
fn repeat_blocking<C: WaitCondition>(
    what: &str,
    pause_max: Duration,
    mut check: impl FnMut() -> C,
) -> C::Found {
    let started = Instant::now();
    loop {
        match check().into_result() {
            Ok(found) => return found,
            Err(seen) => assert_in_time(started, what, &seen),
        }
        std::thread::sleep(next_pause(started, pause_max));
    }
}

/// Runs `work` on its own runtime. It does not matter whether the caller has one.
pub fn block_on<T: Send>(work: impl Future<Output = T> + Send) -> T {
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build();
    let run = || runtime().expect("a runtime").block_on(work);
    if tokio::runtime::Handle::try_current().is_err() {
        return run();
    }

    // A thread cannot run two runtimes.
    let done = std::thread::scope(|scope| scope.spawn(run).join());
    done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
