//! Graceful shutdown: a signal that stops all tasks, and a list of tasks to wait for.
//!
//! Every task of the server is started with [`Shutdown::spawn`] and observes the signal. No task is therefore leaked
//! when the process exits, or when a test has started ten servers in one process.
//!
//! Each poll of a waiting token locks it, so every waiter has its own child token.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tokio_util::task::TaskTracker;

/// Time that the remote side of a closing connection gets to complete a request or to read a response. A stopping node
/// waits longer only for its own work.
pub const DISCONNECT_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// The stop signal and the list of tasks. Clones share both.
#[derive(Clone, Debug, Default)]
pub struct Shutdown {
    token: CancellationToken,
    tasks: TaskTracker,
}

impl Shutdown {
    /// Creates a signal that has not been triggered yet.
    pub fn new() -> Shutdown {
        Shutdown::default()
    }

    /// Spawns a task that [`Shutdown::wait_for_tasks`] waits for.
    pub fn spawn<F>(&self, task: F) -> JoinHandle<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        self.spawn_boxed(Box::pin(task))
    }

    /// Generic only over the result: tokio would compile 20 KiB of code for each type of task.
    fn spawn_boxed<T: Send + 'static>(&self, task: Pin<Box<dyn Future<Output = T> + Send>>) -> JoinHandle<T> {
        tokio::spawn(self.tasks.track_future(task))
    }

    /// Spawns a task that is dropped at its current `await` when the signal is triggered. For loops that can be
    /// interrupted at any `await`.
    pub fn spawn_until_shutdown(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.spawn_boxed_until_shutdown(Box::pin(task));
    }

    fn spawn_boxed_until_shutdown(&self, task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        let token = self.token.child_token();
        drop(self.spawn(async move {
            let _stopped = token.run_until_cancelled_owned(task).await;
        }));
    }

    /// Triggers the stop signal. Repeated calls have no effect.
    pub fn begin(&self) {
        self.token.cancel();
        self.tasks.close();
    }

    /// Returns whether the signal was triggered.
    pub fn has_begun(&self) -> bool {
        self.token.is_cancelled()
    }

    /// Completes when the signal is triggered.
    ///
    /// # Cancel safety
    /// Cancel safe.
    pub fn wait_for_signal(&self) -> WaitForCancellationFutureOwned {
        self.token.child_token().cancelled_owned()
    }

    /// Creates a child signal for a part of the server. It is triggered together with this one, or separately, and has
    /// its own list of tasks.
    pub fn child(&self) -> Shutdown {
        Shutdown {
            token: self.token.child_token(),
            tasks: TaskTracker::new(),
        }
    }

    /// Waits until all tasks have ended, but at most for `within`. Returns false if some are still running; these end
    /// with the process.
    pub async fn wait_for_tasks(&self, within: Duration) -> bool {
        self.tasks.close();
        tokio::time::timeout(within, self.tasks.wait()).await.is_ok()
    }

    /// Number of running tasks.
    pub fn running_task_count(&self) -> usize {
        self.tasks.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn drain_waits_for_tasks_until_deadline() {
        let shutdown = Shutdown::new();
        let polite = shutdown.clone();
        drop(shutdown.spawn(async move { polite.wait_for_signal().await }));
        assert_eq!(shutdown.running_task_count(), 1);
        shutdown.begin();
        assert!(shutdown.wait_for_tasks(Duration::from_secs(1)).await);

        let stubborn = Shutdown::new();
        drop(stubborn.spawn(std::future::pending::<()>()));
        stubborn.begin();
        assert!(!stubborn.wait_for_tasks(Duration::from_secs(1)).await);
    }

    #[tokio::test(start_paused = true)]
    async fn loop_is_dropped_on_shutdown() {
        let shutdown = Shutdown::new();
        shutdown.spawn_until_shutdown(std::future::pending());
        shutdown.begin();
        assert!(shutdown.wait_for_tasks(Duration::from_secs(1)).await);
    }

    #[tokio::test]
    async fn child_stops_with_parent_but_not_vice_versa() {
        let whole = Shutdown::new();
        let part = whole.child();
        part.begin();
        assert!(!whole.has_begun());
        let other = whole.child();
        whole.begin();
        assert!(other.has_begun());
    }
}
