//! Parsing of timestamps on the command line.

use jiff::SignedDuration;
use jiff::civil::{DateTime, datetime};

const EPOCH: DateTime = datetime(1970, 1, 1, 0, 0, 0, 0);

/// Parses a time such as `2027-01-01T02:00+08:00` or `2027-01-01T02:00:30Z` into Unix time in milliseconds.
///
/// The input is split manually, because jiff's parser requires leading zeros and treats second 60 as 59.
pub(super) fn parse_time(text: &str) -> Result<i64, String> {
    let (local, offset) = match text.strip_suffix('Z') {
        Some(local) => (local, SignedDuration::ZERO),
        None => {
            let (local, offset) = text.split_at(text.rfind(['+', '-']).ok_or_else(time_format_error)?);
            (local, parse_offset(offset)?)
        }
    };
    let since_epoch = parse_local_datetime(local)?.duration_since(EPOCH) - offset;
    Ok(since_epoch.as_secs() * 1_000)
}

fn parse_local_datetime(text: &str) -> Result<DateTime, String> {
    let mut parts = text.split(['-', 'T', ':']);
    let year = parts.next().and_then(|year| year.parse().ok());
    let year = year
        .filter(|year| *year >= EPOCH.year())
        .ok_or_else(time_format_error)?;
    let numbers: Option<Vec<i8>> = parts.map(|part| part.parse().ok()).collect();
    let time = match numbers.as_deref() {
        Some(&[month, day, hour, minute]) => DateTime::new(year, month, day, hour, minute, 0, 0),
        Some(&[month, day, hour, minute, second]) => DateTime::new(year, month, day, hour, minute, second, 0),
        _ => return Err(time_format_error()),
    };
    time.map_err(|error| format!("invalid date or time: {error}"))
}

/// Parses an offset from UTC, which begins with its sign.
fn parse_offset(text: &str) -> Result<SignedDuration, String> {
    let (hours, minutes) = text[1..].split_once(':').ok_or_else(time_format_error)?;
    let (Ok(hours), Ok(minutes)) = (hours.parse::<i64>(), minutes.parse::<i64>()) else {
        return Err(time_format_error());
    };
    // RFC 3339 limits an offset to 23:59.
    if hours > 23 || minutes > 59 {
        return Err(format!(
            "invalid UTC offset {text}: the maximum is 23 hours and 59 minutes"
        ));
    }
    let offset = SignedDuration::from_mins(hours * 60 + minutes);
    Ok(if text.starts_with('-') { -offset } else { offset })
}

fn time_format_error() -> String {
    "expected a time such as 2027-01-01T02:00+08:00".to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamp_requires_utc_offset() {
        for (text, ms) in [
            ("2027-01-01T02:00+08:00", 1_798_740_000_000),
            ("2027-1-1T2:0+8:00", 1_798_740_000_000),
            ("2026-12-31T18:00Z", 1_798_740_000_000),
            ("2026-12-31T12:30:05-05:30", 1_798_740_005_000),
            ("2028-02-29T00:00Z", 1_835_395_200_000),
            ("9999-12-31T23:59:59Z", 253_402_300_799_000),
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
            assert_eq!(parse_time(text), Err(time_format_error()), "{text}");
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
            "2027-01-01T02:00:60Z",
            "2027-01-01T02:00+24:00",
            "2027-01-01T02:00-08:60",
            "2027-01-01T02:00+9223372036854775807:00",
        ] {
            let error = parse_time(text).expect_err(text);
            assert!(error.contains("invalid "), "{text}: {error}");
        }
    }
}
