//! Deduplicates identical LDAP queries: the first one queries the server, and the others find its result in the cache.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::MutexGuard;

use super::cache::CacheKey;

type Lock = Arc<tokio::sync::Mutex<()>>;

/// One lock for each query in progress. Their number is bounded by the logins in progress.
#[derive(Debug, Default)]
pub(super) struct SingleFlight(Mutex<HashMap<CacheKey, Lock>>);

/// A login that waits for an identical LDAP query to finish.
pub(super) struct Waiter<'t> {
    all: &'t SingleFlight,
    key: CacheKey,
    lock: Lock,
}

impl SingleFlight {
    /// Registers as a waiter for this query.
    pub(super) fn join(&self, key: CacheKey) -> Waiter<'_> {
        let mut locks = self.0.lock();
        Waiter {
            all: self,
            key,
            lock: Arc::clone(locks.entry(key).or_default()),
        }
    }
}

impl Waiter<'_> {
    /// Acquires the lock, which is held until the guard is dropped.
    pub(super) async fn acquire(&self) -> MutexGuard<'_, ()> {
        self.lock.lock().await
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut locks = self.all.0.lock();
        // This is the last waiter if only the map holds another reference to the lock.
        if Arc::strong_count(&self.lock) == 2 {
            locks.remove(&self.key);
        }
    }
}
