//! The in-flight pushes of a client.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::Poll;

/// Futures of in-flight pushes, each with the key of its config or service.
///
/// All of them are polled together. There is rarely more than one, and never more than `outbox::UNACKED_PUSHES_MAX`. A
/// separate task for each would cost more than the push itself.
pub struct InFlightPushes<K>(Vec<(K, PushFuture)>);

/// Completes with true if the client has acknowledged the push.
type PushFuture = Pin<Box<dyn Future<Output = bool> + Send>>;

impl<K> Default for InFlightPushes<K> {
    fn default() -> InFlightPushes<K> {
        InFlightPushes(Vec::new())
    }
}

impl<K: Unpin> InFlightPushes<K> {
    /// Adds a push. It starts with the next call of [`InFlightPushes::next_completed`].
    pub fn add(&mut self, subject: K, push: impl Future<Output = bool> + Send + 'static) {
        self.0.push((subject, Box::pin(push)));
    }

    /// Number of pushes in flight.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// Polls all pushes until at least one completes. Returns the key of each completed push, and whether the
    /// client has acknowledged it. Never completes if there are no pushes.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn next_completed(&mut self) -> Vec<(K, bool)> {
        poll_fn(|cx| {
            let mut ended = Vec::new();
            let mut at = 0;
            while let Some((_, push)) = self.0.get_mut(at) {
                match push.as_mut().poll(cx) {
                    Poll::Pending => at += 1,
                    Poll::Ready(taken) => {
                        let (subject, _) = self.0.remove(at);
                        ended.push((subject, taken));
                    }
                }
            }
            if self.0.is_empty() {
                // Free the buffer, because most clients are idle for a long time after a push.
                self.0 = Vec::new();
            }
            if ended.is_empty() {
                Poll::Pending
            } else {
                Poll::Ready(ended)
            }
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_push_completes_independently_and_once() {
        let mut pushes = InFlightPushes::default();
        pushes.add(1, pending());
        pushes.add(2, ready(true));
        pushes.add(3, async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            false
        });
        pushes.add(4, ready(false));
        assert_eq!(pushes.next_completed().await, [(2, true), (4, false)]);
        let soon = Duration::from_millis(10);
        assert!(tokio::time::timeout(soon, pushes.next_completed()).await.is_err());
        assert_eq!(pushes.next_completed().await, [(3, false)]);
        let soon = Duration::from_secs(10);
        assert!(tokio::time::timeout(soon, pushes.next_completed()).await.is_err());
    }
}
