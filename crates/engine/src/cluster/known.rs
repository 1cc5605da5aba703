//! What this node has learned about the addresses that it calls: whether TLS is spoken there, and which cluster token is
//! accepted. So only the first connection to a node pays for an attempt in vain.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Maximum number of addresses. A cluster has at most 64 members. When there are more, all are forgotten.
const ADDRESSES_MAX: usize = 1_024;

/// Failures in a row after which a node that has spoken TLS before may be called in clear text: its certificate may have
/// been removed. A single failure happens when it restarts.
const FAILURES_MIN: u32 = 2;

/// See the module documentation. Clones share their content.
#[derive(Clone, Debug, Default)]
pub(super) struct Known(Arc<Mutex<HashMap<String, Place>>>);

/// What is known about one address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Place {
    /// Place of the secret that was accepted last, in the order of the settings.
    pub(super) secret: usize,
    /// Whether TLS was ever spoken there.
    pub(super) speaks_tls: bool,
    /// Connections in a row that broke.
    broken: u32,
}

impl Known {
    /// What is known about an address.
    pub(super) fn of(&self, address: &str) -> Place {
        self.lock().get(address).copied().unwrap_or_default()
    }

    /// A connection was established with this secret.
    pub(super) fn accepts(&self, address: &str, secret: usize) {
        self.change(address, |place| place.secret = secret);
    }

    /// A connection in TLS was established, or the node has refused one in TLS.
    pub(super) fn speaks_tls(&self, address: &str) {
        self.change(address, |place| {
            place.speaks_tls = true;
            place.broken = 0;
        });
    }

    /// The connection broke, before TLS was established or (`in_tls`) afterwards. Returns whether the node may be called
    /// in clear text instead.
    pub(super) fn broke(&self, address: &str, in_tls: bool) -> bool {
        let mut may = false;
        self.change(address, |place| {
            place.broken = place.broken.saturating_add(1);
            place.speaks_tls |= in_tls;
            may = !place.speaks_tls || place.broken >= FAILURES_MIN;
            // After so many failures, it no longer has the certificate that it had.
            place.speaks_tls &= in_tls || !may;
        });
        may
    }

    fn change(&self, address: &str, change: impl FnOnce(&mut Place)) {
        let mut places = self.lock();
        if places.len() >= ADDRESSES_MAX && !places.contains_key(address) {
            places.clear();
        }
        change(places.entry(address.to_owned()).or_default());
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<String, Place>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_is_no_reason_for_clear_text() {
        let known = Known::default();
        assert!(known.broke("a:1", false), "it may have no certificate");
        for in_tls in [false, true] {
            known.speaks_tls("a:1");
            assert!(!known.broke("a:1", in_tls));
            assert!(known.broke("a:1", in_tls));
            assert_eq!(known.of("a:1").speaks_tls, in_tls);
        }
    }

    #[test]
    fn the_number_of_addresses_is_limited() {
        let known = Known::default();
        for port in 0..3 * ADDRESSES_MAX {
            known.accepts(&format!("a:{port}"), 1);
            assert!(known.lock().len() <= ADDRESSES_MAX);
            assert_eq!(known.of(&format!("a:{port}")).secret, 1);
        }
        assert_eq!(known.of("b:1"), Place::default());
    }
}
