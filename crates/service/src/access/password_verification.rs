//! Verifies passwords. A bcrypt hash takes 50 ms of CPU time, so it is computed on separate threads. Verified passwords
//! are cached, because some SDKs send the user name and password with every request.

use std::collections::HashSet;

use hmac::{Hmac, KeyInit, Mac};
use parking_lot::Mutex;
use sha2::Sha256;
use tokio::sync::Semaphore;

use domain::access::PasswordHash;
use domain::test_timers;

/// Maximum number of cached passwords. The cache is cleared when this is exceeded.
const CACHED_PASSWORDS_MAX: usize = 10_000;

/// Hash of a random password. It is checked for unknown users, so that the response time does not reveal whether a user
/// exists.
const DUMMY_HASH: &str = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu";
/// Replaces [`DUMMY_HASH`] in tests whose users have hashes of the lowest cost.
const CHEAP_DUMMY_HASH: &str = "$2a$04$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu";

/// Keyed hash of a password and the user's stored password hash. Neither can be recovered from it.
pub(super) type PasswordFingerprint = [u8; 32];

/// Verifies passwords against bcrypt hashes, and caches successful results.
pub(super) struct PasswordVerifier {
    /// Random per-process key for password fingerprints. An attacker without this key cannot use cached fingerprints to
    /// guess passwords.
    key: [u8; 32],
    verified: Mutex<HashSet<PasswordFingerprint>>,
    /// Limits hashing to half of the CPU cores.
    hash_permits: Semaphore,
}

impl std::fmt::Debug for PasswordVerifier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Passwords").finish_non_exhaustive()
    }
}

impl PasswordVerifier {
    pub(super) fn new() -> PasswordVerifier {
        let cores = std::thread::available_parallelism().map_or(2, std::num::NonZero::get);
        PasswordVerifier {
            key: rand::random(),
            verified: Mutex::default(),
            hash_permits: Semaphore::new(cores.div_ceil(2)),
        }
    }

    /// True if this password has already been verified against this hash.
    pub(super) fn is_cached(&self, hash: &PasswordHash, password: &str) -> bool {
        self.verified
            .lock()
            .contains(&self.fingerprint(Some(hash), password))
    }

    /// True if the password matches the hash. Pass `None` for an unknown user: the call takes the same time and returns
    /// false.
    pub(super) async fn verify(&self, hash: Option<PasswordHash>, password: &str) -> bool {
        let Ok(_place) = self.hash_permits.acquire().await else {
            return false;
        };
        // A concurrent login may have verified the same password while this one was waiting.
        if hash.as_ref().is_some_and(|hash| self.is_cached(hash, password)) {
            return true;
        }
        let exists = hash.is_some();
        let dummy = test_timers::select(DUMMY_HASH, CHEAP_DUMMY_HASH);
        let hash = hash.unwrap_or_else(|| PasswordHash::from_stored_hash(dummy));
        let of = hash.clone();
        let text = password.to_owned();
        let matches = engine::blocking::spawn_blocking(move || of.verify(&text))
            .await
            .unwrap_or(false);
        if exists && matches {
            let mark = self.fingerprint(Some(&hash), password);
            let mut right = self.verified.lock();
            if right.len() >= CACHED_PASSWORDS_MAX {
                right.clear();
            }
            right.insert(mark);
        }
        exists && matches
    }

    /// Computes the cache key for a password. It covers the hash, which changes with the password, so an old password
    /// no longer matches. `hash` is `None` for an unknown user.
    pub(super) fn fingerprint(&self, hash: Option<&PasswordHash>, password: &str) -> PasswordFingerprint {
        let mac = Hmac::<Sha256>::new_from_slice(&self.key).expect("HMAC accepts keys of any length");
        let mac = mac
            .chain_update(hash.map_or(DUMMY_HASH, PasswordHash::expose))
            .chain_update([0])
            .chain_update(password);
        mac.finalize().into_bytes().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn valid_passwords_are_cached_and_unknown_users_fail() {
        let passwords = PasswordVerifier::new();
        let hash = PasswordHash::from_stored_hash(DUMMY_HASH);
        assert!(!passwords.verify(Some(hash.clone()), "wrong").await);
        assert!(!passwords.is_cached(&hash, "nacos"));
        assert!(passwords.verify(Some(hash.clone()), "nacos").await);
        assert!(passwords.is_cached(&hash, "nacos") && !passwords.is_cached(&hash, "wrong"));
        assert!(!passwords.verify(None, "nacos").await);
    }
}
