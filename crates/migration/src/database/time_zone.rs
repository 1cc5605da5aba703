//! The time zone of a Nacos database. Its columns contain local times in the zone of the JDBC URL, which often differs
//! from the zone of the database server.

use domain::model::time_zone::parse_time_zone;
use jiff::Timestamp;
use jiff::tz::TimeZone;

/// A named time zone or a fixed UTC offset.
#[derive(Clone, Debug)]
pub struct Zone(pub(crate) TimeZone);

impl std::str::FromStr for Zone {
    type Err = String;

    fn from_str(text: &str) -> Result<Zone, String> {
        parse_time_zone(text).map(Zone)
    }
}

impl Zone {
    /// Converts a local time that was read as if it were UTC. Both are Unix times in milliseconds.
    pub(crate) fn to_utc_ms(&self, local_ms: i64) -> i64 {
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
