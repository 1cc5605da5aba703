//! Formatting and parsing of timestamps, always in UTC.

use jiff::SignedDuration;
use jiff::civil::{DateTime, datetime};

const EPOCH: DateTime = datetime(1970, 1, 1, 0, 0, 0, 0);
const YEAR_ZERO: DateTime = datetime(0, 1, 1, 0, 0, 0, 0);

/// Converts a Unix time in milliseconds to a date and time, clamped to the years 0 to 9999.
fn utc_date_time(ms: i64) -> DateTime {
    EPOCH
        .saturating_add(SignedDuration::from_millis(ms))
        .max(YEAR_ZERO)
}

/// Formats a Unix time in milliseconds as `2026-01-31 23:59:59`.
pub fn format_date_time(ms: i64) -> String {
    utc_date_time(ms).strftime("%Y-%m-%d %H:%M:%S").to_string()
}

/// Formats a Unix time in milliseconds as the Java server does: `2026-11-22T10:10:48.589+00:00`.
pub fn format_iso_time(ms: i64) -> String {
    format!("{:.3}+00:00", utc_date_time(ms))
}

/// Parses an RFC 3339 timestamp, such as `2026-01-31T12:00:00Z`, into Unix time in milliseconds.
pub fn parse_rfc3339_ms(text: &str) -> Option<i64> {
    text.parse().ok().map(jiff::Timestamp::as_millisecond)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_times_format_as_date_time_and_iso_8601() {
        for (ms, plain, fraction) in [
            (0, "1970-01-01 00:00:00", "000"),
            (1_795_342_248_589, "2026-11-22 10:10:48", "589"),
            (951_782_399_999, "2000-02-28 23:59:59", "999"),
            (951_782_400_000, "2000-02-29 00:00:00", "000"),
            (4_107_542_400_050, "2100-03-01 00:00:00", "050"),
            (-1, "1969-12-31 23:59:59", "999"),
            (i64::MAX, "9999-12-31 23:59:59", "999"),
            (i64::MIN, "0000-01-01 00:00:00", "000"),
        ] {
            assert_eq!(format_date_time(ms), plain);
            assert_eq!(
                format_iso_time(ms),
                format!("{}.{fraction}+00:00", plain.replace(' ', "T"))
            );
        }
    }
}
