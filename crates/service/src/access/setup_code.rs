//! The code for creating the first administrator. Every node logs it, so knowing it proves access to a recent log.
//!
//! It is derived from the cluster's generated secret and the current hour, so all nodes agree without storing it.

use super::Access;
use domain::access::constant_time_eq;
use domain::model::Md5;
use engine::clock;

const HOUR_MS: i64 = 3_600_000;

/// The number of hours, besides the current one, whose codes are valid.
const VALID_PAST_HOURS: i64 = 24;

/// The age at which a logged code must be replaced. It expires within the following two hours.
pub const SETUP_CODE_RENEWAL_MS: i64 = (VALID_PAST_HOURS - 1) * HOUR_MS;

const CODE_LENGTH: usize = 12;

impl Access {
    /// The current setup code. `None` while the cluster has no token signing secret, and once an administrator exists.
    pub fn setup_code(&self) -> Option<String> {
        Some(code_for_hour(&self.setup_secret()?, clock::wall_ms() / HOUR_MS))
    }

    /// True if `code` is a setup code of the last day.
    pub fn is_setup_code(&self, code: &str) -> bool {
        self.setup_secret()
            .is_some_and(|secret| is_valid(&secret, code, clock::wall_ms()))
    }

    fn setup_secret(&self) -> Option<String> {
        let directory = self.user_directory();
        let secret = directory.generated_signing_secret()?;
        (!directory.has_administrator()).then(|| secret.to_string())
    }
}

fn code_for_hour(secret: &str, hour: i64) -> String {
    let mut code = Md5::of(format!("setup code {hour} of {secret}").as_bytes()).to_string();
    code.truncate(CODE_LENGTH);
    code
}

fn is_valid(secret: &str, code: &str, now_ms: i64) -> bool {
    let hour = now_ms / HOUR_MS;
    // The node that has logged the code may have a clock that is slightly ahead.
    let mut hours = hour - VALID_PAST_HOURS..=hour + 1;
    hours.any(|hour| constant_time_eq(&code_for_hour(secret, hour), code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_is_valid_for_a_day_and_then_expires() {
        for logged_ms in [1_000 * HOUR_MS, 1_001 * HOUR_MS - 1] {
            let code = code_for_hour("secret", logged_ms / HOUR_MS);
            assert!(is_valid("secret", &code, logged_ms - 1_000));
            assert!(is_valid("secret", &code, logged_ms + SETUP_CODE_RENEWAL_MS));
            assert!(is_valid("secret", &code, logged_ms + 24 * HOUR_MS));
            assert!(!is_valid("secret", &code, logged_ms + 25 * HOUR_MS));
            assert!(!is_valid("other", &code, logged_ms));
        }
    }
}
