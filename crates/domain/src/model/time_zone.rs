//! Time zones as the JDBC URL of Nacos names them.

use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;

/// Accepts `Asia/Shanghai`, `+08:00`, and the `GMT+8` and `GMT%2B8` of JDBC URLs.
///
/// # Errors
/// The text is neither the name of a zone nor an offset.
pub fn parse_time_zone(text: &str) -> Result<TimeZone, String> {
    let decoded = text.replace("%2B", "+").replace("%2F", "/");
    let offset = decoded.strip_prefix("GMT").or(decoded.strip_prefix("UTC"));
    let name = match offset
        .filter(|offset| offset.starts_with(['+', '-']))
        .map(|offset| offset.split_at(1))
    {
        Some((sign, time)) if time.split(':').next().is_some_and(|hours| hours.len() == 1) => {
            format!("{sign}0{time}")
        }
        Some((sign, time)) => format!("{sign}{time}"),
        None => decoded,
    };
    DateTimeParser::new().parse_time_zone(name).map_err(|_cause| {
        format!("invalid time zone {text}: use a name such as Asia/Shanghai, or an offset such as +08:00")
    })
}
