//! Keeps the cluster alive while clients fill the queues of the workers.
//!
//! A heartbeat passes several tasks: the node loop, a lane, and the connection of the peer. Under a flood, each of them waits
//! behind thousands of client tasks, and the followers begin an election. A runtime of their own would prevent that, but
//! every write would then change threads several times. So they run on the workers like any task, and a spare thread
//! polls them only when they have waited there for too long.

use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError, Weak};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use tokio::runtime::{Handle, RuntimeFlavor};

/// Interval at which the spare thread looks. It helps if a task is ready at two looks, and no worker has polled it in between.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// It then polls all ready tasks so many times, with this pause.
const HELP_ROUNDS: usize = 500;
const HELP_EVERY: Duration = Duration::from_millis(2);

/// The urgent tasks of this process: a few for each node and peer.
static TASKS: Mutex<Vec<Weak<Task>>> = Mutex::new(Vec::new());
static SPARE_THREAD: Once = Once::new();

struct Task {
    /// `None` once it has ended.
    work: Mutex<Option<Pin<Box<dyn Future<Output = ()> + Send>>>>,
    runtime: Handle,
    /// Wakes the task of the runtime that awaits the work.
    worker: Mutex<Waker>,
    /// Whether it was woken since its last poll, and whether the spare thread has seen that.
    is_ready: AtomicBool,
    was_seen: AtomicBool,
}

/// Runs `work`, on the spare thread whenever the workers leave it waiting. If it panics there, it ends.
///
/// # Cancel safety
/// Dropping the future drops `work`.
pub async fn urgent(work: impl Future<Output = ()> + Send + 'static) {
    let (work, runtime) = (Box::pin(work), Handle::current());
    // A runtime with one thread may run in virtual time, and its owner expects no second thread.
    if runtime.runtime_flavor() != RuntimeFlavor::MultiThread {
        return work.await;
    }
    let owner = Owner(Arc::new(Task {
        work: Mutex::new(Some(work)),
        runtime,
        worker: Mutex::new(Waker::noop().clone()),
        is_ready: AtomicBool::new(false),
        was_seen: AtomicBool::new(false),
    }));
    lock(&TASKS).push(Arc::downgrade(&owner.0));
    SPARE_THREAD.call_once(|| {
        if let Err(error) = std::thread::Builder::new()
            .name("urgent".to_owned())
            .spawn(stand_by)
        {
            tracing::warn!(%error, "failed to start a standby thread: a flood of requests may cause a leader election");
        }
    });
    poll_fn(|cx| {
        lock(&owner.0.worker).clone_from(cx.waker());
        owner.0.poll()
    })
    .await;
}

/// Ends the work when it is dropped. The work holds wakers of its own task, so nothing else would.
struct Owner(Arc<Task>);

impl Drop for Owner {
    fn drop(&mut self) {
        *lock(&self.0.work) = None;
    }
}

impl Task {
    fn poll(self: &Arc<Self>) -> Poll<()> {
        let mut work = lock(&self.work);
        self.was_seen.store(false, SeqCst);
        self.is_ready.store(false, SeqCst);
        // Taken out meanwhile, so that it is not polled again after a panic.
        let Some(mut polled) = work.take() else {
            return Poll::Ready(());
        };
        let waker = Waker::from(Arc::clone(self));
        let progress = polled.as_mut().poll(&mut Context::from_waker(&waker));
        *work = progress.is_pending().then_some(polled);
        progress
    }
}

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_ready.store(true, SeqCst);
        lock(&self.worker).wake_by_ref();
    }
}

/// The spare thread. It ends with the process.
fn stand_by() {
    loop {
        std::thread::sleep(LOOK_EVERY);
        let overdue = ready()
            .into_iter()
            .filter(|task| task.was_seen.swap(true, SeqCst));
        if overdue.count() == 0 {
            continue;
        }
        for _ in 0..HELP_ROUNDS {
            for task in ready() {
                let _within = task.runtime.enter();
                // The panic hook has logged the message.
                if !matches!(catch_unwind(AssertUnwindSafe(|| task.poll())), Ok(Poll::Pending)) {
                    lock(&task.worker).wake_by_ref();
                }
            }
            std::thread::sleep(HELP_EVERY);
        }
    }
}

fn ready() -> Vec<Arc<Task>> {
    let mut tasks = lock(&TASKS);
    tasks.retain(|task| task.strong_count() > 0);
    let living = tasks.iter().filter_map(Weak::upgrade);
    living.filter(|task| task.is_ready.load(SeqCst)).collect()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
