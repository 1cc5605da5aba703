//! Cache for a document that the provider publishes: its metadata or its keys.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::provider::ProviderResult;
use engine::clock;

/// Time after which the provider's metadata or key set is fetched again.
const CACHE_TTL: Duration = Duration::from_hours(1);

/// Minimum interval between refetches caused by a cache miss, such as an unknown signing key. Any client can trigger
/// one by sending a token.
const REFETCH_INTERVAL_MIN: Duration = Duration::from_mins(1);

/// Time after which an unresponsive provider is queried again. Otherwise each login would wait for it.
const RETRY_BACKOFF: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) struct CachedDocument<T> {
    state: Mutex<CacheState<T>>,
    /// Held by the task that queries the provider.
    fetch_lock: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct CacheState<T> {
    newest: Option<Arc<T>>,
    /// When the value was fetched.
    fetched_at: Option<Instant>,
    /// When the provider was last queried.
    requested_at: Option<Instant>,
    /// Last time that a fetched document was missing a required item, such as a signing key.
    last_miss_at: Option<Instant>,
    /// Why the last request failed.
    failure: Option<String>,
}

impl<T> Default for CachedDocument<T> {
    fn default() -> CachedDocument<T> {
        let state = CacheState {
            newest: None,
            fetched_at: None,
            requested_at: None,
            last_miss_at: None,
            failure: None,
        };
        CachedDocument {
            state: Mutex::new(state),
            fetch_lock: tokio::sync::Mutex::default(),
        }
    }
}

impl<T> CachedDocument<T> {
    /// Returns the cached value, and fetches it again if it is too old or does not contain what the caller needs. A
    /// stale value is used while the provider is unresponsive.
    ///
    /// # Cancel safety
    /// If cancelled, the next caller fetches the value.
    pub(super) async fn get(
        &self,
        suffices: impl Fn(&T) -> bool,
        ask: impl AsyncFnOnce() -> ProviderResult<T>,
    ) -> ProviderResult<Arc<T>> {
        if let Some(settled) = self.state.lock().cached_outcome(&suffices) {
            return settled;
        }
        let _turn = match self.fetch_lock.try_lock() {
            Ok(turn) => turn,
            Err(_) => {
                // Only callers without a usable value wait for the response.
                let usable = self.state.lock().newest.clone().filter(|value| suffices(value));
                if let Some(value) = usable {
                    return Ok(value);
                }
                self.fetch_lock.lock().await
            }
        };
        // The previous lock holder may have fetched the value.
        if let Some(settled) = self.state.lock().cached_outcome(&suffices) {
            return settled;
        }
        self.fetch(&suffices, ask).await;
        self.state.lock().outcome(&suffices)
    }

    /// Fetches the current value. Fails if the provider does not respond, even if a value is cached.
    ///
    /// # Cancel safety
    /// Same as [`CachedDocument::get`].
    pub(super) async fn get_fresh(
        &self,
        ask: impl AsyncFnOnce() -> ProviderResult<T>,
    ) -> ProviderResult<Arc<T>> {
        let started = clock::now();
        let _turn = self.fetch_lock.lock().await;
        // The previous lock holder may have fetched the value in the meantime.
        if !self.state.lock().has_recent_fetch_result(started) {
            self.fetch(&|_: &T| true, ask).await;
        }
        self.state.lock().outcome(|_| false)
    }

    /// Queries the provider and caches the response. The caller must hold the lock.
    async fn fetch(&self, suffices: &impl Fn(&T) -> bool, ask: impl AsyncFnOnce() -> ProviderResult<T>) {
        let response = ask().await;
        let mut state = self.state.lock();
        let now = clock::now();
        state.requested_at = Some(now);
        match response {
            Ok(value) => {
                state.fetched_at = Some(now);
                if !suffices(&value) {
                    state.last_miss_at = Some(now);
                }
                state.newest = Some(Arc::new(value));
                state.failure = None;
            }
            Err(reason) => state.failure = Some(reason),
        }
    }
}

impl<T> CacheState<T> {
    /// Returns the cached result; `None` if the provider must be queried.
    fn cached_outcome(&self, suffices: impl Fn(&T) -> bool) -> Option<ProviderResult<Arc<T>>> {
        let does_suffice = self.newest.as_deref().is_some_and(&suffices);
        let is_within = |since: Option<Instant>, time| since.is_some_and(|since| clock::now() < since + time);
        let counts = (does_suffice && is_within(self.fetched_at, CACHE_TTL))
            || if self.failure.is_some() {
                is_within(self.requested_at, RETRY_BACKOFF)
            } else {
                !does_suffice && is_within(self.last_miss_at, REFETCH_INTERVAL_MIN)
            };
        counts.then(|| self.outcome(suffices))
    }

    /// True if the provider was queried after `started`, or has recently failed to respond.
    fn has_recent_fetch_result(&self, started: Instant) -> bool {
        let rests = if self.failure.is_some() {
            RETRY_BACKOFF
        } else {
            Duration::ZERO
        };
        self.requested_at.is_some_and(|asked| asked + rests > started)
    }

    fn outcome(&self, suffices: impl Fn(&T) -> bool) -> ProviderResult<Arc<T>> {
        match (&self.newest, &self.failure) {
            (Some(value), None) => Ok(Arc::clone(value)),
            (Some(value), Some(_)) if suffices(value) => Ok(Arc::clone(value)),
            (_, Some(reason)) => Err(reason.clone()),
            (None, None) => Err("the identity provider has not been queried yet".to_owned()),
        }
    }
}
