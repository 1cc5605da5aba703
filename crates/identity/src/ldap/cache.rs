//! Cache of LDAP authentication results.
//!
//! | credentials | cached |
//! |---|---|
//! | valid | for 5 minutes; for 12 hours while the directory is unresponsive |
//! | invalid | for 5 minutes, so that a fleet with an old password does not lock the account in the directory |
//!
//! Neither names nor passwords are stored, only keyed hashes of them.

use std::collections::HashMap;
use std::time::Duration;

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use tokio::time::Instant;

/// Time for which a cached result is used without querying the LDAP server.
const FRESH_TTL: Duration = Duration::from_mins(5);

/// Time for which valid credentials are accepted while the LDAP server is unresponsive.
const STALE_TTL: Duration = Duration::from_hours(12);

/// Maximum number of cached valid credentials, and of invalid ones. Above the limit the oldest entry is
/// evicted.
const CACHE_ENTRIES_MAX: usize = 10_000;

/// Keyed hash of a name or ID, and a password.
pub(super) type CacheKey = [u8; 32];

/// Cached results of LDAP authentication.
pub(super) struct Cache {
    /// Random HMAC key of this process. Without it, the hashes are useless for guessing passwords.
    secret: [u8; 32],
    /// Valid credentials, by name and password.
    valid: HashMap<CacheKey, ValidCredentials>,
    /// Hash of the account ID and the latest valid password, by account ID. An older password is no longer accepted,
    /// regardless of the name it was used with.
    newest: HashMap<Box<str>, CacheKey>,
    /// Rejection times of invalid credentials, by name and password.
    invalid: HashMap<CacheKey, Instant>,
}

struct ValidCredentials {
    id: Box<str>,
    at: Instant,
    /// Whether the credentials count as stale, however recently they were checked.
    is_expired: bool,
}

/// The cached result for a name and a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CachedResult {
    /// The credentials are valid for the account with this ID.
    Valid(Box<str>),
    /// The credentials were valid, but more than [`FRESH_TTL`] ago.
    Stale(Box<str>),
    /// The credentials are invalid.
    Invalid,
}

impl Default for Cache {
    fn default() -> Cache {
        Cache {
            secret: rand::random(),
            valid: HashMap::new(),
            newest: HashMap::new(),
            invalid: HashMap::new(),
        }
    }
}

impl std::fmt::Debug for Cache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cache").finish_non_exhaustive()
    }
}

impl Cache {
    pub(super) fn get(&self, user: &str, password: &str, now: Instant) -> Option<CachedResult> {
        let key = self.cache_key(user, password);
        if let Some(at) = self.invalid.get(&key)
            && now.duration_since(*at) < FRESH_TTL
        {
            return Some(CachedResult::Invalid);
        }
        let right = self.valid.get(&key)?;
        if self.newest.get(&right.id) != Some(&self.cache_key(&right.id, password)) {
            return None;
        }
        match now.duration_since(right.at) {
            age if age < FRESH_TTL && !right.is_expired => Some(CachedResult::Valid(right.id.clone())),
            age if age < STALE_TTL => Some(CachedResult::Stale(right.id.clone())),
            _ => None,
        }
    }

    pub(super) fn insert_valid(&mut self, user: &str, password: &str, id: &str, now: Instant) {
        let key = self.cache_key(user, password);
        self.invalid.remove(&key);
        if self.valid.len() >= CACHE_ENTRIES_MAX {
            self.valid
                .retain(|_, right| now.duration_since(right.at) < STALE_TTL);
            evict_oldest(&mut self.valid, |right| right.at);
            let known: std::collections::HashSet<_> = self.valid.values().map(|right| &right.id).collect();
            self.newest.retain(|id, _| known.contains(id));
        }
        let newest = self.cache_key(id, password);
        self.newest.insert(id.into(), newest);
        let right = ValidCredentials {
            id: id.into(),
            at: now,
            is_expired: false,
        };
        self.valid.insert(key, right);
    }

    pub(super) fn insert_invalid(&mut self, user: &str, password: &str, now: Instant) {
        let key = self.cache_key(user, password);
        self.valid.remove(&key);
        if self.invalid.len() >= CACHE_ENTRIES_MAX {
            self.invalid.retain(|_, at| now.duration_since(*at) < FRESH_TTL);
            evict_oldest(&mut self.invalid, |at| *at);
        }
        self.invalid.insert(key, now);
    }

    pub(super) fn expire_credentials(&mut self, user: &str, password: &str) {
        let key = self.cache_key(user, password);
        if let Some(valid) = self.valid.get_mut(&key) {
            valid.is_expired = true;
        }
    }

    pub(super) fn evict_credentials(&mut self, user: &str, password: &str) {
        let key = self.cache_key(user, password);
        self.valid.remove(&key);
        self.invalid.remove(&key);
    }

    /// Computes the keyed hash of a name or ID, and a password.
    pub(super) fn cache_key(&self, text: &str, password: &str) -> CacheKey {
        let mac = Hmac::<Sha256>::new_from_slice(&self.secret).expect("HMAC accepts keys of any length");
        // A zero byte is a safe separator, because no name contains one.
        let mac = mac.chain_update(text).chain_update([0]).chain_update(password);
        mac.finalize().into_bytes().into()
    }
}

/// Evicts the oldest entry if the map is full.
fn evict_oldest<V>(responses: &mut HashMap<CacheKey, V>, at: impl Fn(&V) -> Instant) {
    if responses.len() < CACHE_ENTRIES_MAX {
        return;
    }
    let oldest = responses
        .iter()
        .min_by_key(|(_, response)| at(response))
        .map(|(key, _)| *key);
    if let Some(key) = oldest {
        responses.remove(&key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn results_expire_after_ttl() {
        let mut cache = Cache::default();
        let begin = Instant::now();
        cache.insert_valid("ann", "one", "7", begin);
        cache.insert_invalid("ann", "two", begin);
        let known = |cache: &Cache, password, after| cache.get("ann", password, begin + after);
        let second = Duration::from_secs(1);
        assert_eq!(
            known(&cache, "one", FRESH_TTL - second),
            Some(CachedResult::Valid("7".into()))
        );
        assert_eq!(
            known(&cache, "two", FRESH_TTL - second),
            Some(CachedResult::Invalid)
        );
        assert_eq!(
            known(&cache, "one", FRESH_TTL),
            Some(CachedResult::Stale("7".into()))
        );
        assert_eq!(known(&cache, "two", FRESH_TTL), None);
        assert_eq!(known(&cache, "one", STALE_TTL), None);
        assert_eq!(known(&cache, "three", second), None);
        assert_eq!(cache.get("bob", "one", begin), None);
    }

    #[tokio::test(start_paused = true)]
    async fn old_password_is_rejected_under_every_alias_of_account() {
        let mut cache = Cache::default();
        let now = Instant::now();
        cache.insert_valid("ann", "old", "7", now);
        cache.insert_valid("ANN", "old", "7", now);
        cache.insert_valid("ann", "new", "7", now);
        assert_eq!(cache.get("ann", "old", now), None);
        assert_eq!(cache.get("ANN", "old", now), None);
        assert_eq!(
            cache.get("ann", "new", now),
            Some(CachedResult::Valid("7".into()))
        );
        cache.insert_invalid("ann", "new", now);
        assert_eq!(
            cache.get("ann", "new", now + FRESH_TTL),
            None,
            "it does not come back"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn wrong_password_flood_evicts_no_valid_entry() {
        let mut cache = Cache::default();
        let now = Instant::now();
        cache.insert_valid("ann", "one", "7", now);
        for number in 0..CACHE_ENTRIES_MAX + 5 {
            cache.insert_invalid(
                "ann",
                &number.to_string(),
                now + Duration::from_millis(number as u64),
            );
        }
        assert_eq!(cache.invalid.len(), CACHE_ENTRIES_MAX);
        assert_eq!(
            cache.get("ann", "one", now),
            Some(CachedResult::Valid("7".into()))
        );
    }
}
