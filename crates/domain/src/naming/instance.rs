//! An instance as its client registers it.

use std::sync::Arc;

/// Default heartbeat interval of an instance, in milliseconds.
pub const HEARTBEAT_INTERVAL_MS: u64 = 5_000;
/// Default time without heartbeats after which an instance is unhealthy, in milliseconds.
pub const HEARTBEAT_TIMEOUT_MS: u64 = 15_000;
/// Default time without heartbeats after which an instance is removed, in milliseconds.
pub const DELETE_TIMEOUT_MS: u64 = 30_000;
/// Upper limit for client-set heartbeat intervals and timeouts, in milliseconds: one day. Otherwise a dead instance
/// could stay for years.
const CLIENT_TIMEOUT_MAX_MS: u64 = 24 * 3_600 * 1_000;

/// Metadata keys that change the behaviour of the server (contract of Nacos 1.x to 3.x).
pub mod preserved {
    /// Heartbeat interval of the client, in milliseconds.
    pub const HEARTBEAT_INTERVAL_KEY: &str = "preserved.heart.beat.interval";
    /// Time without heartbeats after which the instance is unhealthy, in milliseconds.
    pub const HEARTBEAT_TIMEOUT_KEY: &str = "preserved.heart.beat.timeout";
    /// Time without heartbeats after which the instance is removed, in milliseconds.
    pub const DELETE_TIMEOUT_KEY: &str = "preserved.ip.delete.timeout";
    /// How the instance ID is generated: `simple` or `snowflake`.
    pub const ID_GENERATOR_KEY: &str = "preserved.instance.id.generator";
}

/// Metadata of an instance, a cluster or a service, sorted by unique key. Empty metadata does not allocate, and clones
/// share memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Metadata(Option<Arc<[MetadataEntry]>>);

/// A key-value pair.
type MetadataEntry = (Box<str>, Box<str>);

impl Metadata {
    /// Returns the value for a metadata key.
    pub fn get(&self, name: &str) -> Option<&str> {
        let pairs = self.0.as_deref()?;
        let place = pairs.binary_search_by(|(other, _)| (**other).cmp(name)).ok()?;
        pairs.get(place).map(|(_, value)| &**value)
    }

    /// Iterates over the entries in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let pairs = self.0.as_deref().unwrap_or_default();
        pairs.iter().map(|(name, value)| (&**name, &**value))
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.0.as_deref().map_or(0, <[_]>::len)
    }

    /// Total length of all keys and values, in bytes.
    pub fn text_bytes(&self) -> usize {
        self.iter().map(|(name, value)| name.len() + value.len()).sum()
    }

    /// True if there is no metadata.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Identifies the allocation, which clones share; 0 for empty metadata.
    pub(super) fn address(&self) -> usize {
        self.0.as_ref().map_or(0, |pairs| pairs.as_ptr().addr())
    }

    /// Parses the value for a key as a duration in milliseconds. Anything other than a positive number is treated as
    /// absent.
    fn get_duration_ms(&self, name: &str) -> Option<u64> {
        let millis: u64 = self.get(name)?.trim().parse().ok()?;
        (millis > 0).then(|| millis.min(CLIENT_TIMEOUT_MAX_MS))
    }
}

impl<N: Into<Box<str>>, V: Into<Box<str>>> FromIterator<(N, V)> for Metadata {
    /// If a key occurs more than once, the last value wins.
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Metadata {
        let mut sorted: Vec<MetadataEntry> = pairs
            .into_iter()
            .map(|(name, value)| (name.into(), value.into()))
            .collect();
        // The sort is stable, so the last of several equal keys stays last.
        sorted.sort_by(|a, b| a.0.cmp(&b.0));
        sorted.reverse();
        sorted.dedup_by(|later, kept| later.0 == kept.0);
        sorted.reverse();
        Metadata((!sorted.is_empty()).then(|| sorted.into()))
    }
}

/// What a client registers, apart from its address and health.
#[derive(Clone, Debug, PartialEq)]
pub struct Instance {
    /// Share of the traffic, 0 to 10,000. An instance of weight 0 gets no traffic.
    pub weight: f64,
    /// If false, the instance is not returned to consumers.
    pub enabled: bool,
    /// Metadata set by the client.
    pub metadata: Metadata,
    /// The ID, if the application has set one. Few do, so this is a thin pointer. It is not part of the digest of a
    /// record, which must equal that of the previous release.
    pub id: Option<Arc<String>>,
}

impl Default for Instance {
    fn default() -> Instance {
        Instance {
            weight: 1.0,
            enabled: true,
            metadata: Metadata::default(),
            id: None,
        }
    }
}

impl Instance {
    /// Converts an ID from a message, where an empty one means none.
    pub fn parse_id(id: String) -> Option<Arc<String>> {
        (!id.is_empty()).then(|| Arc::new(id))
    }

    /// The ID that the application has set; empty if there is none.
    pub fn id(&self) -> &str {
        self.id.as_deref().map_or("", String::as_str)
    }

    /// Whether the instance receives no traffic, regardless of its health.
    pub fn is_offline(&self) -> bool {
        !self.enabled || self.weight <= 0.0
    }

    /// The heartbeat interval requested by the client, in milliseconds; `None` for the server default.
    pub fn heartbeat_interval_ms(&self) -> Option<u64> {
        self.metadata.get_duration_ms(preserved::HEARTBEAT_INTERVAL_KEY)
    }

    /// Time without heartbeats after which the instance is unhealthy, in milliseconds.
    pub fn heartbeat_timeout_ms(&self) -> u64 {
        let asked = self.metadata.get_duration_ms(preserved::HEARTBEAT_TIMEOUT_KEY);
        asked.unwrap_or(HEARTBEAT_TIMEOUT_MS)
    }

    /// Time without heartbeats after which the instance is removed, in milliseconds.
    pub fn delete_timeout_ms(&self) -> u64 {
        let asked = self.metadata.get_duration_ms(preserved::DELETE_TIMEOUT_KEY);
        asked.unwrap_or(DELETE_TIMEOUT_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_is_sorted_and_last_value_wins() {
        let metadata: Metadata = [("b", "1"), ("a", "2"), ("b", "3")].into_iter().collect();
        assert_eq!(metadata.iter().collect::<Vec<_>>(), [("a", "2"), ("b", "3")]);
        assert_eq!((metadata.get("b"), metadata.get("c")), (Some("3"), None));
        assert_eq!(metadata.len(), 2);
        let none: Metadata = std::iter::empty::<(&str, &str)>().collect();
        assert_eq!(none, Metadata::default());
        assert!(none.is_empty());
    }

    #[test]
    fn metadata_timeouts_apply_only_if_valid() {
        let with = |pairs: &[(&str, &str)]| Instance {
            metadata: pairs.iter().copied().collect(),
            ..Instance::default()
        };
        let plain = Instance::default();
        assert_eq!(
            (
                plain.heartbeat_timeout_ms(),
                plain.delete_timeout_ms(),
                plain.heartbeat_interval_ms()
            ),
            (15_000, 30_000, None)
        );
        let asked = with(&[
            (preserved::HEARTBEAT_TIMEOUT_KEY, "3000"),
            (preserved::DELETE_TIMEOUT_KEY, " 6000 "),
        ]);
        assert_eq!(
            (asked.heartbeat_timeout_ms(), asked.delete_timeout_ms()),
            (3_000, 6_000)
        );
        let wrong = with(&[
            (preserved::HEARTBEAT_TIMEOUT_KEY, "-1"),
            (preserved::DELETE_TIMEOUT_KEY, "soon"),
        ]);
        assert_eq!(
            (wrong.heartbeat_timeout_ms(), wrong.delete_timeout_ms()),
            (15_000, 30_000)
        );
        let for_ever = with(&[(preserved::DELETE_TIMEOUT_KEY, "99999999999999")]);
        assert_eq!(for_ever.delete_timeout_ms(), CLIENT_TIMEOUT_MAX_MS);
    }
}
