//! Runs work on the blocking thread pool.
//!
//! Tokio compiles about a hundred functions for each type of task, and each closure is a type of its own. Here, the
//! work and its result are boxed, so that all callers share one type of task.

use std::any::Any;

use tokio::task::{JoinError, JoinHandle};

type AnyResult = Box<dyn Any + Send>;

/// Starts `work` at once. It continues if the returned future is dropped.
///
/// # Errors
/// The work has panicked, or the runtime has stopped before it began.
pub fn spawn_blocking<T, F>(work: F) -> impl Future<Output = Result<T, JoinError>> + Send + use<T, F>
where
    T: Send + 'static,
    F: FnOnce() -> T + Send + 'static,
{
    result_of(spawn_boxed(Box::new(move || Box::new(work()))))
}

fn spawn_boxed(work: Box<dyn FnOnce() -> AnyResult + Send>) -> JoinHandle<AnyResult> {
    tokio::task::spawn_blocking(work)
}

async fn result_of<T: 'static>(task: JoinHandle<AnyResult>) -> Result<T, JoinError> {
    let result = task.await?;
    Ok(*result
        .downcast()
        .expect("the task returns the result of its work"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn result_and_panic_reach_the_caller() {
        assert_eq!(spawn_blocking(|| "done").await.expect("no panic"), "done");

        let failed = spawn_blocking(|| -> u8 { panic!("on purpose") }).await;
        assert!(failed.expect_err("a panic").is_panic());
    }

    #[tokio::test]
    async fn work_runs_without_being_awaited() {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        drop(spawn_blocking(move || sender.send(7)));
        assert_eq!(receiver.await, Ok(7));
    }
}
