//! Decides when to warn that a certificate or an API token is about to expire.

/// How long before expiry the warning starts, in milliseconds: 14 days.
const EXPIRY_WARNING_LEAD_MS: i64 = 14 * 24 * 3_600 * 1_000;

/// A validity period, as Unix time in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Validity {
    /// Start of the validity period.
    pub from_ms: i64,
    /// End of the validity period.
    pub until_ms: i64,
}

impl Validity {
    /// Time at which the expiry warning starts: 14 days before expiry, or after two thirds of a validity period shorter
    /// than 42 days. Tools renew certificates earlier, so a warning usually means that a renewal has failed.
    pub fn warning_start_ms(self) -> i64 {
        let life_ms = self.until_ms.saturating_sub(self.from_ms).max(0);
        self.until_ms
            .saturating_sub(EXPIRY_WARNING_LEAD_MS.min(life_ms / 3))
    }

    /// Returns whether expiry is close enough that operators must be warned.
    pub fn expires_soon(self, now_ms: i64) -> bool {
        now_ms >= self.warning_start_ms()
    }

    /// Returns whether the validity period has ended.
    pub fn has_expired(self, now_ms: i64) -> bool {
        now_ms >= self.until_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: i64 = 24 * 3_600 * 1_000;

    /// Number of days before expiry at which the warning starts.
    fn warning_lead_days(days: i64) -> i64 {
        let from_ms = 1_000 * DAY_MS;
        let validity = Validity {
            from_ms,
            until_ms: from_ms + days * DAY_MS,
        };
        assert!(
            !validity.expires_soon(validity.warning_start_ms() - 1)
                && validity.expires_soon(validity.warning_start_ms())
        );
        assert!(!validity.has_expired(validity.until_ms - 1) && validity.has_expired(validity.until_ms));
        (validity.until_ms - validity.warning_start_ms()) / DAY_MS
    }

    #[test]
    fn warning_starts_14_days_before_expiry_or_at_two_thirds_of_validity() {
        assert_eq!(
            [365, 90, 42, 30, 6, 0].map(warning_lead_days),
            [14, 14, 14, 10, 2, 0]
        );
    }

    #[test]
    fn invalid_period_does_not_panic() {
        for (from_ms, until_ms) in [(i64::MIN, i64::MAX), (i64::MAX, i64::MIN), (0, i64::MIN)] {
            let _any = Validity { from_ms, until_ms }.expires_soon(0);
        }
    }
}
