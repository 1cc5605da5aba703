//! The time zone of a Nacos database. Its columns contain local times in the zone of the JDBC URL, which often differs
//! from the zone of the database server.

use jiff::Timestamp;
use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;

/// A named time zone or a fixed UTC offset.
#[derive(Clone, Debug)]
pub struct Zone(pub(crate) TimeZone);

impl std::str::FromStr for Zone {
    type Err = String;

    /// Accepts `Asia/Shanghai`, `+08:00`, and the `GMT+8` and `GMT%2B8` of JDBC URLs.
    fn from_str(text: &str) -> Result<Zone, String> {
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
        let zone = DateTimeParser::new().parse_time_zone(name).map(Zone);
        zone.map_err(|_cause| {
            format!("invalid time zone {text}: use a name such as Asia/Shanghai, or an offset such as +08:00")
        })
    }
}

impl Zone {
    /// Converts a local time that was read as if it were UTC. Both are Unix times in milliseconds.
    pub(super) fn to_utc_ms(&self, local_ms: i64) -> i64 {
        let local = Timestamp::from_millisecond(local_ms).map(|at| TimeZone::UTC.to_datetime(at));
        let at = local.and_then(|local| self.0.to_timestamp(local));
        at.map_or(local_ms, Timestamp::as_millisecond)
    }
}

#[cfg(test)]
mod tests {
    use super::Zone;

    #[test]
    fn names_and_offsets_convert_local_times() {
        let noon_ms = 1_790_000_000_000;
        for text in ["Asia/Shanghai", "+08:00", "GMT%2B8", "GMT+08:00"] {
            let zone: Zone = text.parse().expect("it is valid");
            assert_eq!(noon_ms - zone.to_utc_ms(noon_ms), 8 * 3_600_000, "{text}");
        }
        assert!("Asia/Shangai".parse::<Zone>().is_err());
    }
}
