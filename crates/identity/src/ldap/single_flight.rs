//! Equal queries take turns: the first one asks the directory, and the others find its answer.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::MutexGuard;

use super::cache::CacheKey;

type Lock = Arc<tokio::sync::Mutex<()>>;

/// One lock for each query in progress. There are as many as logins under way.
#[derive(Debug, Default)]
pub(super) struct SingleFlight(Mutex<HashMap<CacheKey, Lock>>);

/// A login that waits for its turn to send a query.
pub(super) struct Waiter<'t> {
    all: &'t SingleFlight,
    key: CacheKey,
    lock: Lock,
}

impl SingleFlight {
    /// Joins those that send the same query.
    pub(super) fn join(&self, key: CacheKey) -> Waiter<'_> {
        let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Waiter {
            all: self,
            key,
            lock: Arc::clone(locks.entry(key).or_default()),
        }
    }
}

impl Waiter<'_> {
    /// Waits for the turn, which lasts until the result is dropped.
    pub(super) async fn turn(&self) -> MutexGuard<'_, ()> {
        self.lock.lock().await
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut locks = self.all.0.lock().unwrap_or_else(PoisonError::into_inner);
        // One is in the map, and one is here.
        if Arc::strong_count(&self.lock) == 2 {
            locks.remove(&self.key);
        }
    }
}
