//! Caches, for each address that this node dials, whether the peer uses TLS, so that a restart of the peer does not
//! cause a fallback to plaintext.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;

/// Maximum number of cached addresses. A cluster has at most 64 members. The cache is cleared when this limit is
/// exceeded.
const CACHED_ADDRESSES_MAX: usize = 1_024;

/// Consecutive failures after which a node that used TLS before may be dialled in plaintext, since its certificate may
/// have been removed. A restart causes a single failure.
const FAILURES_BEFORE_PLAINTEXT: u32 = 2;

/// Remembers the TLS support of each peer address. Clones share the cache.
#[derive(Clone, Debug, Default)]
pub(super) struct DialHints(Arc<Mutex<HashMap<String, DialHint>>>);

/// Cached connection parameters for one peer address, learned from earlier connections.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct DialHint {
    /// Whether the peer has used TLS before.
    pub(super) uses_tls: bool,
    /// Number of consecutive failed connections.
    failures: u32,
}

impl DialHints {
    pub(super) fn get(&self, address: &str) -> DialHint {
        self.lock().get(address).copied().unwrap_or_default()
    }

    /// Records that the peer supports TLS: a TLS connection was established, or the peer rejected this node over TLS.
    pub(super) fn record_tls(&self, address: &str) {
        self.update(address, |place| {
            place.uses_tls = true;
            place.failures = 0;
        });
    }

    /// Records a failed connection. `in_tls` is true if it failed after TLS was established. Returns whether to fall
    /// back to plaintext.
    pub(super) fn record_failure(&self, address: &str, in_tls: bool) -> bool {
        let mut may = false;
        self.update(address, |place| {
            place.failures = place.failures.saturating_add(1);
            place.uses_tls |= in_tls;
            may = !place.uses_tls || place.failures >= FAILURES_BEFORE_PLAINTEXT;
            // After repeated failures, assume that the peer no longer has a certificate.
            place.uses_tls &= in_tls || !may;
        });
        may
    }

    fn update(&self, address: &str, change: impl FnOnce(&mut DialHint)) {
        let mut places = self.lock();
        if places.len() >= CACHED_ADDRESSES_MAX && !places.contains_key(address) {
            places.clear();
        }
        change(places.entry(address.to_owned()).or_default());
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, HashMap<String, DialHint>> {
        self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restart_does_not_trigger_plaintext_fallback() {
        let known = DialHints::default();
        assert!(known.record_failure("a:1", false), "it may have no certificate");
        for in_tls in [false, true] {
            known.record_tls("a:1");
            assert!(!known.record_failure("a:1", in_tls));
            assert!(known.record_failure("a:1", in_tls));
            assert_eq!(known.get("a:1").uses_tls, in_tls);
        }
    }

    #[test]
    fn address_count_is_limited() {
        let known = DialHints::default();
        for port in 0..3 * CACHED_ADDRESSES_MAX {
            known.record_tls(&format!("a:{port}"));
            assert!(known.lock().len() <= CACHED_ADDRESSES_MAX);
            assert!(known.get(&format!("a:{port}")).uses_tls);
        }
        assert_eq!(known.get("b:1"), DialHint::default());
    }
}
