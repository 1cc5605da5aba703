//! Parsing of timestamps and ages on the command line.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo, Timestamp};

/// Parses a time such as `2027-01-01T02:00+08:00` or `2027-01-01T02:00:30Z` into Unix time in milliseconds.
pub(super) fn parse_time(text: &str) -> Result<i64, String> {
    let time: Timestamp = text
        .parse()
        .map_err(|error| format!("expected a time such as 2027-01-01T02:00+08:00: {error}"))?;
    if time < Timestamp::UNIX_EPOCH {
        return Err("expected a time after 1969".to_owned());
    }
    Ok(time.as_millisecond())
}

/// Parses an age such as `7d`, `6h` or `0s`.
pub(super) fn parse_age(text: &str) -> Result<Duration, String> {
    text.parse::<Span>()
        .and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()))
        .and_then(Duration::try_from)
        .map_err(|error| format!("expected an age such as 7d, 6h or 0s: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamp_requires_utc_offset() {
        for (text, ms) in [
            ("2027-01-01T02:00+08:00", 1_798_740_000_000),
            ("2027-01-01 02:00+0800", 1_798_740_000_000),
            ("2026-12-31T18:00Z", 1_798_740_000_000),
            ("2026-12-31T12:30:05-05:30", 1_798_740_005_000),
            ("2028-02-29T00:00Z", 1_835_395_200_000),
            ("9999-12-29T23:59:59Z", 253_402_127_999_000),
        ] {
            assert_eq!(parse_time(text), Ok(ms), "{text}");
        }
        for text in [
            "2027-01-01",
            "2027-01-01T02:00",
            "1969-12-31T00:00Z",
            "二〇二七-",
            "x",
            "",
        ] {
            let error = parse_time(text).expect_err(text);
            assert!(error.starts_with("expected a time"), "{text}: {error}");
        }
    }

    #[test]
    fn out_of_range_dates_times_and_offsets_are_rejected() {
        for text in [
            "2027-02-30T02:00+08:00",
            "2027-02-29T02:00Z",
            "2100-02-29T02:00Z",
            "2027-04-31T02:00Z",
            "2027-13-01T02:00Z",
            "2027-01-00T02:00Z",
            "2027-01-01T24:00Z",
            "2027-01-01T02:60Z",
            "2027-01-01T02:00:61Z",
            "2027-01-01T02:00+26:00",
            "2027-01-01T02:00-08:60",
            "2027-01-01T02:00+9223372036854775807:00",
        ] {
            parse_time(text).expect_err(text);
        }
    }
}
