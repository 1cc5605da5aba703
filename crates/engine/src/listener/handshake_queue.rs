//! Queue of accepted connections that are waiting for their handshake.
//!
//! The queue is LIFO. An SDK times out after 3 s and reconnects. If a connection storm were served in FIFO order, the
//! queueing delay would grow to exactly that timeout, and every handshake would be performed for a client that is about
//! to disconnect.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// Time after which a queued connection is closed.
const HANDSHAKE_QUEUE_TIMEOUT: Duration = Duration::from_secs(5);

/// The queued connections. Each already counts towards the connection limit, which therefore bounds the queue.
#[derive(Debug)]
pub(super) struct HandshakeQueue<T>(VecDeque<(Instant, T)>);

impl<T> HandshakeQueue<T> {
    pub(super) fn new() -> HandshakeQueue<T> {
        HandshakeQueue(VecDeque::new())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn push(&mut self, connection: T, now: Instant) {
        self.0.push_back((now, connection));
    }

    /// Removes and returns the connection to serve next.
    pub(super) fn pop_newest(&mut self) -> Option<T> {
        self.0.pop_back().map(|(_, connection)| connection)
    }

    /// Removes and returns a connection that has waited too long.
    pub(super) fn pop_expired(&mut self, now: Instant) -> Option<T> {
        let overdue = self
            .0
            .pop_front_if(|(since, _)| now >= *since + HANDSHAKE_QUEUE_TIMEOUT);
        overdue.map(|(_, connection)| connection)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For one minute, twice as many clients arrive as the node can serve.
    #[test]
    fn connection_storm_serves_newest_first_and_expires_oldest() {
        let mut arrivals = HandshakeQueue::new();
        let start = crate::clock::now();
        let mut closed = 0;
        for turn in 0..600 {
            let now = start + Duration::from_millis(100) * turn;
            arrivals.push(now, now);
            arrivals.push(now, now);
            while let Some(since) = arrivals.pop_expired(now) {
                assert_eq!(now - since, HANDSHAKE_QUEUE_TIMEOUT);
                closed += 1;
            }
            assert_eq!(arrivals.pop_newest(), Some(now));
        }
        let left = std::iter::from_fn(|| arrivals.pop_newest()).count();
        assert_eq!((closed, left), (550, 50));
    }
}
