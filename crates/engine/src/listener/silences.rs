//! Tracks whether frames that the network has delayed may still be missing on a connection.
//!
//! After a silence, the first frames may be old, and the client may have cancelled their calls long ago
//! ([`crate::waiting_client`]). The response to a ping follows everything that the client has sent before.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

use crate::waiting_client::SILENCE_MIN;

/// The silences of a connection, each identified by the time of its end. All times are in milliseconds since the
/// connection was accepted.
#[derive(Debug, Default)]
pub(super) struct Silences {
    last_read_ms: AtomicU64,
    /// The latest silence; 0 if there was none.
    latest: AtomicU64,
    /// The latest silence after which the client has responded to a ping.
    confirmed: AtomicU64,
    /// Notified when `confirmed` grows.
    has_confirmed: Notify,
}

impl Silences {
    /// Records that data has arrived. Only the connection's task calls this.
    pub(super) fn record_read(&self, now_ms: u64) {
        let silent_ms = now_ms.saturating_sub(self.last_read_ms.load(Ordering::Relaxed));
        self.last_read_ms.store(now_ms, Ordering::Relaxed);
        if u128::from(silent_ms) >= SILENCE_MIN.as_millis() {
            self.latest.store(now_ms, Ordering::Release);
        }
    }

    /// The silence that a ping confirms if it is sent now.
    pub(super) fn latest(&self) -> u64 {
        self.latest.load(Ordering::Acquire)
    }

    /// Records that no frame from before the end of this silence is missing.
    pub(super) fn confirm(&self, silence: u64) {
        self.confirmed.fetch_max(silence, Ordering::AcqRel);
        self.has_confirmed.notify_waiters();
    }

    /// Completes when the latest silence is confirmed. Calls `request_ping` if that needs a ping.
    ///
    /// # Cancel safety
    /// Cancel safe.
    pub(super) async fn wait_until_confirmed(&self, request_ping: impl Fn()) {
        let silence = self.latest();
        loop {
            let has_confirmed = self.has_confirmed.notified();
            if self.confirmed.load(Ordering::Acquire) >= silence {
                return;
            }
            request_ping();
            has_confirmed.await;
        }
    }
}
