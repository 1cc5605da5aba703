//! Keeps raft heartbeats flowing while client tasks saturate the tokio worker threads.
//!
//! A heartbeat passes through several tasks: the node loop, the sending task for the peer, and the peer's
//! connection. Under overload, each of them waits behind thousands of client tasks, and the followers start
//! an election. A dedicated runtime would prevent that, but every write would then switch threads several
//! times. These tasks therefore run on the workers like any other, and a standby thread polls them only when
//! they have waited there for too long.

use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Once, Weak};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeFlavor};

/// Interval at which the standby thread checks the tasks. It takes over if a task is ready at two consecutive
/// checks, and no worker has polled it in between.
const STARVATION_CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Number of rounds in which the standby thread polls all ready tasks after detecting starvation, and the
/// pause between rounds.
const STANDBY_POLL_ROUNDS: usize = 500;
const STANDBY_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// The high-priority raft tasks of this process: a few for each node and peer.
static PRIORITY_TASKS: Mutex<Vec<Weak<PriorityTask>>> = Mutex::new(Vec::new());
static START_STANDBY_THREAD: Once = Once::new();

struct PriorityTask {
    /// The wrapped future; `None` once it has completed.
    work: Mutex<Option<Pin<Box<dyn Future<Output = ()> + Send>>>>,
    runtime: Handle,
    /// Wakes the runtime task that awaits the wrapped future.
    worker: Mutex<Waker>,
    /// Whether the task was woken since its last poll, and whether the standby thread has seen that.
    is_ready: AtomicBool,
    was_seen: AtomicBool,
}

/// Runs `work`. The standby thread polls it whenever the workers starve it; a panic on that thread ends it.
///
/// # Cancel safety
/// Dropping the future drops `work`.
pub async fn run_with_priority(work: impl Future<Output = ()> + Send + 'static) {
    let work = Box::pin(work);
    let runtime = Handle::current();
    // A single-threaded runtime may run in virtual time, and its owner does not expect a second thread.
    if runtime.runtime_flavor() != RuntimeFlavor::MultiThread {
        return work.await;
    }
    let owner = PriorityTaskGuard(Arc::new(PriorityTask {
        work: Mutex::new(Some(work)),
        runtime,
        worker: Mutex::new(Waker::noop().clone()),
        is_ready: AtomicBool::new(false),
        was_seen: AtomicBool::new(false),
    }));
    PRIORITY_TASKS.lock().push(Arc::downgrade(&owner.0));
    START_STANDBY_THREAD.call_once(|| {
        if let Err(error) = std::thread::Builder::new()
            .name("urgent".to_owned())
            .spawn(run_standby_thread)
        {
            tracing::warn!(%error, "failed to start the standby thread for Raft tasks: a flood of requests may cause a leader election");
        }
    });
    poll_fn(|cx| {
        owner.0.worker.lock().clone_from(cx.waker());
        owner.0.poll()
    })
    .await;
}

/// Guard that drops the wrapped future. The future owns wakers of its own task, so nothing else would drop it.
struct PriorityTaskGuard(Arc<PriorityTask>);

impl Drop for PriorityTaskGuard {
    fn drop(&mut self) {
        *self.0.work.lock() = None;
    }
}

impl PriorityTask {
    fn poll(self: &Arc<Self>) -> Poll<()> {
        let mut work = self.work.lock();
        self.was_seen.store(false, SeqCst);
        self.is_ready.store(false, SeqCst);
        // The future is taken out while it is polled, so that it is not polled again after a panic.
        let Some(mut polled) = work.take() else {
            return Poll::Ready(());
        };
        let waker = Waker::from(Arc::clone(self));
        let progress = polled.as_mut().poll(&mut Context::from_waker(&waker));
        *work = progress.is_pending().then_some(polled);
        progress
    }
}

impl Wake for PriorityTask {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_ready.store(true, SeqCst);
        self.worker.lock().wake_by_ref();
    }
}

/// Main loop of the standby thread. It runs until the process exits.
fn run_standby_thread() {
    loop {
        std::thread::sleep(STARVATION_CHECK_INTERVAL);
        let overdue = ready_tasks()
            .into_iter()
            .filter(|task| task.was_seen.swap(true, SeqCst));
        if overdue.count() == 0 {
            continue;
        }
        for _ in 0..STANDBY_POLL_ROUNDS {
            for task in ready_tasks() {
                let _within = task.runtime.enter();
                // A panic can be ignored here, because the panic hook has already logged it.
                if !matches!(catch_unwind(AssertUnwindSafe(|| task.poll())), Ok(Poll::Pending)) {
                    task.worker.lock().wake_by_ref();
                }
            }
            std::thread::sleep(STANDBY_POLL_INTERVAL);
        }
    }
}

fn ready_tasks() -> Vec<Arc<PriorityTask>> {
    let mut tasks = PRIORITY_TASKS.lock();
    tasks.retain(|task| task.strong_count() > 0);
    let living = tasks.iter().filter_map(Weak::upgrade);
    living.filter(|task| task.is_ready.load(SeqCst)).collect()
}
