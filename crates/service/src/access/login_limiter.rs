//! Rate-limits failed logins. This prevents password guessing, and keeps a flood of logins from exhausting the CPU.
//!
//! An application that still sends its old password after a change is not guessing. Repeating one wrong password
//! therefore blocks only that password, so that other clients at the same address can log in with the new one.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::password_verification::PasswordFingerprint;
use engine::clock;

/// Time window in which failed logins are counted.
const FAILURE_WINDOW: Duration = Duration::from_secs(60);

/// Ratio of the per-address limit to the per-user limit. Offices and proxies share one address among many users.
const ADDRESS_LIMIT_FACTOR: u32 = 20;

/// Maximum number of failed-login counters. Reaching it triggers an eviction; see
/// [`LoginFailureLimiter::evict`].
const COUNTERS_MAX: usize = 100_000;

/// Key of a failed-login counter: a client address, optionally with a user name.
type FailureCounterKey = (IpAddr, Option<Box<str>>);

/// The address under which failures are counted. A single machine usually has an entire IPv6 /64 network, so those
/// addresses share their counters.
fn rate_limit_address(from: IpAddr) -> IpAddr {
    match from.to_canonical() {
        IpAddr::V6(ip) => IpAddr::V6((u128::from(ip) & !u128::from(u64::MAX)).into()),
        ip @ IpAddr::V4(_) => ip,
    }
}

/// Rate limiter for failed logins, per user and per client address.
#[derive(Debug)]
pub(super) struct LoginFailureLimiter {
    per_minute: u32,
    counters: Mutex<HashMap<FailureCounterKey, FailureCounter>>,
}

#[derive(Debug)]
struct FailureCounter {
    since: Instant,
    failures: u32,
    /// For a per-user counter: the number of attempts with each wrong password. The map stays small, because additional
    /// passwords are rejected before they are checked.
    attempts: HashMap<PasswordFingerprint, u32>,
}

impl FailureCounter {
    fn new(since: Instant) -> FailureCounter {
        FailureCounter {
            since,
            failures: 0,
            attempts: HashMap::new(),
        }
    }

    fn is_within_window(&self, now: Instant) -> bool {
        now.duration_since(self.since) < FAILURE_WINDOW
    }
}

impl LoginFailureLimiter {
    /// Allows `per_minute` wrong passwords for a user from one address.
    pub(super) fn new(per_minute: u32) -> LoginFailureLimiter {
        LoginFailureLimiter {
            per_minute,
            counters: Mutex::default(),
        }
    }

    /// True if this attempt must be rejected without checking the password.
    pub(super) fn is_blocked(&self, from: IpAddr, user: &str, password: &PasswordFingerprint) -> bool {
        let now = clock::now();
        let from = rate_limit_address(from);
        let counted = self.counters.lock();
        let current = |key| {
            counted
                .get(&key)
                .filter(|count: &&FailureCounter| count.is_within_window(now))
        };
        let of_user =
            current((from, Some(user.into()))).is_some_and(|count| match count.attempts.get(password) {
                Some(attempts) => *attempts >= self.per_minute,
                None => count.attempts.len() >= self.per_minute as usize,
            });
        let max = self.per_minute.saturating_mul(ADDRESS_LIMIT_FACTOR);
        of_user || current((from, None)).is_some_and(|count| count.failures >= max)
    }

    /// Counts a wrong password.
    pub(super) fn record_failure(&self, from: IpAddr, user: &str, password: PasswordFingerprint) {
        let now = clock::now();
        let from = rate_limit_address(from);
        let mut counted = self.counters.lock();
        if counted.len() >= COUNTERS_MAX {
            self.evict(&mut counted, now);
        }
        for key in [(from, Some(user.into())), (from, None)] {
            let is_user = key.1.is_some();
            let count = counted.entry(key).or_insert_with(|| FailureCounter::new(now));
            if !count.is_within_window(now) {
                *count = FailureCounter::new(now);
            }
            count.failures = count.failures.saturating_add(1);
            if is_user {
                *count.attempts.entry(password).or_default() += 1;
            }
        }
    }

    /// Evicts expired counters and, if that is not enough, those below their limit, so that blocked clients stay
    /// blocked. At least half of the capacity is free afterwards, so this runs rarely.
    fn evict(&self, counted: &mut HashMap<FailureCounterKey, FailureCounter>, now: Instant) {
        counted.retain(|_, count| now.duration_since(count.since) < FAILURE_WINDOW);
        if counted.len() > COUNTERS_MAX / 2 {
            counted.retain(|_, count| count.failures >= self.per_minute);
        }
        if counted.len() > COUNTERS_MAX / 2 {
            counted.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn password_fingerprint(number: u8) -> PasswordFingerprint {
        [number; 32]
    }

    /// True if even a previously untried password is rejected without being verified.
    fn blocks_new_password(failures: &LoginFailureLimiter, from: IpAddr, user: &str) -> bool {
        failures.is_blocked(from, user, &password_fingerprint(9))
    }

    #[tokio::test(start_paused = true)]
    async fn repeated_old_password_blocks_no_other_login() {
        let failures = LoginFailureLimiter::new(2);
        let here = IpAddr::from([10, 0, 0, 1]);
        failures.record_failure(here, "ann", password_fingerprint(1));
        assert!(!failures.is_blocked(here, "ann", &password_fingerprint(1)));
        failures.record_failure(here, "ann", password_fingerprint(1));
        assert!(failures.is_blocked(here, "ann", &password_fingerprint(1)));
        assert!(!failures.is_blocked(here, "ann", &password_fingerprint(2)));
        failures.record_failure(here, "ann", password_fingerprint(2));
        assert!(
            failures.is_blocked(here, "ann", &password_fingerprint(3)),
            "this is guessing"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn user_and_address_limits_last_one_minute() {
        let failures = LoginFailureLimiter::new(2);
        let here = IpAddr::from([10, 0, 0, 1]);
        let there = IpAddr::from([10, 0, 0, 2]);
        failures.record_failure(here, "ann", password_fingerprint(1));
        assert!(!blocks_new_password(&failures, here, "ann"));
        failures.record_failure(here, "ann", password_fingerprint(2));
        assert!(blocks_new_password(&failures, here, "ann"));
        assert!(
            !blocks_new_password(&failures, there, "ann") && !blocks_new_password(&failures, here, "bob")
        );
        for user in 0..38 {
            failures.record_failure(here, &user.to_string(), password_fingerprint(1));
        }
        assert!(blocks_new_password(&failures, here, "bob"));
        tokio::time::advance(FAILURE_WINDOW).await;
        assert!(!blocks_new_password(&failures, here, "bob") && !blocks_new_password(&failures, here, "ann"));
    }

    #[tokio::test(start_paused = true)]
    async fn eviction_keeps_blocked_clients_blocked() {
        let failures = LoginFailureLimiter::new(2);
        let rejected = IpAddr::from([10, 0, 0, 1]);
        failures.record_failure(rejected, "ann", password_fingerprint(1));
        failures.record_failure(rejected, "ann", password_fingerprint(2));
        for other in 0..u32::try_from(COUNTERS_MAX).expect("small") {
            failures.record_failure(
                IpAddr::from((0x0b00_0000 + other).to_be_bytes()),
                "ann",
                password_fingerprint(1),
            );
        }
        assert!(blocks_new_password(&failures, rejected, "ann"));
        assert!(failures.counters.lock().len() <= COUNTERS_MAX + 1);
    }

    #[tokio::test(start_paused = true)]
    async fn ipv6_network_shares_one_counter() {
        let failures = LoginFailureLimiter::new(2);
        let address = |last: u16| IpAddr::from([0x2001, 0xdb8, 0, 1, 0, 0, 0, last]);
        failures.record_failure(address(1), "ann", password_fingerprint(1));
        failures.record_failure(address(2), "ann", password_fingerprint(2));
        assert!(blocks_new_password(&failures, address(3), "ann"));
        assert!(!blocks_new_password(
            &failures,
            IpAddr::from([0x2001, 0xdb8, 0, 2, 0, 0, 0, 1]),
            "ann"
        ));
    }
}
