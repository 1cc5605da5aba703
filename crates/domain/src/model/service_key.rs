//! The key that identifies a service.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use super::NamespaceId;

/// `(namespace, group, service)`: the key that identifies a service.
///
/// The key is one allocation with the text `namespace\0group@@service`, which clones share. Keys are ordered by
/// namespace and then by grouped name, so the services of a group are adjacent.
#[derive(Clone)]
pub struct ServiceKey {
    text: Arc<str>,
    grouped_at: u32,
    name_at: u32,
}

impl ServiceKey {
    /// Separates group and service in the *grouped name*.
    pub const GROUP_SEPARATOR: &'static str = "@@";
    /// The group used when a client specifies none.
    pub const DEFAULT_GROUP: &'static str = "DEFAULT_GROUP";

    /// Creates a service key from a namespace, group and service name. They are not validated here, but where the
    /// request enters the server.
    pub fn new(namespace: &NamespaceId, group: &str, name: &str) -> ServiceKey {
        let namespace = namespace.as_str();
        let grouped_at = namespace.len() + 1;
        let name_at = grouped_at + group.len() + ServiceKey::GROUP_SEPARATOR.len();
        let mut text = String::with_capacity(name_at + name.len());
        for part in [namespace, "\0", group, ServiceKey::GROUP_SEPARATOR, name] {
            text.push_str(part);
        }
        ServiceKey {
            text: text.into(),
            grouped_at: grouped_at as u32,
            name_at: name_at as u32,
        }
    }

    /// Builds a service key from client input. A name that already contains its group (`group@@service`) takes
    /// precedence over `group`, and a blank group becomes the default one.
    pub fn from_client(namespace: &NamespaceId, group: &str, name: &str) -> ServiceKey {
        let (group, name) = match ServiceKey::split_group(name) {
            Some((own, name)) if !own.is_empty() => (own, name),
            _ => (group, name),
        };
        let group = match group.trim() {
            "" => ServiceKey::DEFAULT_GROUP,
            group => group,
        };
        ServiceKey::new(namespace, group, name.trim())
    }

    /// Splits a name at its first [`ServiceKey::GROUP_SEPARATOR`]. For names, this is several times faster than
    /// `str::split_once`, which prepares a search through long text.
    pub(super) fn split_group(name: &str) -> Option<(&str, &str)> {
        let separator = ServiceKey::GROUP_SEPARATOR.as_bytes();
        let at = name
            .as_bytes()
            .windows(separator.len())
            .position(|window| window == separator)?;
        Some((&name[..at], &name[at + separator.len()..]))
    }

    /// Namespace ID; empty for the default namespace.
    pub fn namespace(&self) -> &str {
        &self.text[..self.grouped_at as usize - 1]
    }

    /// Returns the namespace as a typed ID.
    pub fn namespace_id(&self) -> NamespaceId {
        NamespaceId::new(self.namespace())
    }

    /// The key of the service with the same group and name in another namespace.
    pub fn in_namespace(&self, namespace: &NamespaceId) -> ServiceKey {
        ServiceKey::new(namespace, self.group(), self.name())
    }

    /// The grouped name, `group@@service`.
    pub fn grouped_name(&self) -> &str {
        &self.text[self.grouped_at as usize..]
    }

    /// Returns the group name of the service.
    pub fn group(&self) -> &str {
        &self.text[self.grouped_at as usize..self.name_at as usize - ServiceKey::GROUP_SEPARATOR.len()]
    }

    /// The service name without its group.
    pub fn name(&self) -> &str {
        &self.text[self.name_at as usize..]
    }

    /// `namespace\0group@@service`, the bytes that are hashed, stored and compared.
    pub fn as_bytes(&self) -> &[u8] {
        self.text.as_bytes()
    }

    /// Returns whether the parts can be separated unambiguously: only the namespace may be empty, no part contains a
    /// zero byte, and the first `@@` is the one after the group.
    pub fn is_storable(&self) -> bool {
        let zeros = self.text.bytes().filter(|byte| *byte == 0).count();
        let parts = !self.group().is_empty() && !self.name().is_empty();
        let joint = self.grouped_name().find(ServiceKey::GROUP_SEPARATOR);
        zeros == 1 && parts && joint == Some(self.group().len())
    }

    /// Parses a service key; `None` if the bytes are not a storable key.
    pub fn from_bytes(bytes: &[u8]) -> Option<ServiceKey> {
        let (namespace, grouped) = std::str::from_utf8(bytes).ok()?.split_once('\0')?;
        let (group, name) = grouped.split_once(ServiceKey::GROUP_SEPARATOR)?;
        let key = ServiceKey::new(&NamespaceId::new(namespace), group, name);
        (key.is_storable() && key.as_bytes() == bytes).then_some(key)
    }
}

impl PartialEq for ServiceKey {
    fn eq(&self, other: &ServiceKey) -> bool {
        self.text == other.text
    }
}

impl Eq for ServiceKey {}

impl Hash for ServiceKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

impl PartialOrd for ServiceKey {
    fn partial_cmp(&self, other: &ServiceKey) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for ServiceKey {
    fn cmp(&self, other: &ServiceKey) -> std::cmp::Ordering {
        self.text.cmp(&other.text)
    }
}

impl fmt::Debug for ServiceKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl fmt::Display for ServiceKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace_id(), self.grouped_name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_round_trip() {
        let key = ServiceKey::new(&NamespaceId::new("dev"), "g", "s@@x");
        assert_eq!((key.namespace(), key.group(), key.name()), ("dev", "g", "s@@x"));
        assert_eq!(key.grouped_name(), "g@@s@@x");
        assert_eq!(key.to_string(), "dev/g@@s@@x");
    }

    #[test]
    fn storable_keys_round_trip_through_bytes() {
        let dev = NamespaceId::new("dev");
        for (namespace, group, name) in [
            (&dev, "g", "s"),
            (&NamespaceId::default(), "g", "s"),
            (&dev, "g", "@@s@@x@@"),
        ] {
            let key = ServiceKey::new(namespace, group, name);
            let back = ServiceKey::from_bytes(key.as_bytes()).expect("storable");
            assert_eq!((&back, back.group(), back.name()), (&key, group, name));
        }
        let doubtful = [
            ("", "s"),
            ("g", ""),
            ("a@@b", "s"),
            ("g@", "s"),
            ("g\0", "s"),
            ("g", "\0s"),
        ];
        for (group, name) in doubtful {
            let key = ServiceKey::new(&dev, group, name);
            assert!(!key.is_storable(), "{key}");
        }
        for bytes in [&b"dev\0g@s"[..], b"g@@s", b"public\0g@@s", b"\xff\0g@@s", b""] {
            assert_eq!(ServiceKey::from_bytes(bytes), None);
        }
    }

    #[test]
    fn grouped_name_overrides_group() {
        let public = NamespaceId::default();
        let plain = ServiceKey::from_client(&public, "", " s ");
        assert_eq!(plain.grouped_name(), "DEFAULT_GROUP@@s");
        assert_eq!(
            ServiceKey::from_client(&public, "other", "DEFAULT_GROUP@@s"),
            plain
        );
        assert_eq!(ServiceKey::from_client(&public, "g", "s").group(), "g");
        assert_eq!(
            ServiceKey::from_client(&public, "g", "@@s").grouped_name(),
            "g@@@@s"
        );
    }
}
