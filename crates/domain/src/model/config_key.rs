//! The key that identifies a config.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use super::NamespaceId;

/// `(namespace, group, dataId)`: the key that identifies a config.
///
/// All three parts are in one allocation, which clones share, so hashing and comparing read contiguous memory. The
/// parts are separated by a zero byte, which no valid name contains ([`super::validate`]). Keys are ordered by
/// namespace, group and Data ID. This equals the order of [`ConfigKey::as_bytes`], which is the key of the config in
/// the state's tables.
#[derive(Clone)]
pub struct ConfigKey {
    text: Arc<str>,
    group_at: u32,
    data_id_at: u32,
}

impl ConfigKey {
    /// Separates the namespace, group and Data ID in a key.
    pub const SEPARATOR: char = '\0';

    /// Creates a config key from a namespace, group and Data ID. They are not validated here; the state machine rejects
    /// invalid names.
    pub fn new(namespace: &NamespaceId, group: &str, data_id: &str) -> ConfigKey {
        let namespace = namespace.as_str();
        let mut text = String::with_capacity(namespace.len() + group.len() + data_id.len() + 2);
        text.push_str(namespace);
        text.push(ConfigKey::SEPARATOR);
        let group_at = text.len() as u32;
        text.push_str(group);
        text.push(ConfigKey::SEPARATOR);
        let data_id_at = text.len() as u32;
        text.push_str(data_id);
        ConfigKey {
            text: text.into(),
            group_at,
            data_id_at,
        }
    }

    /// The key with the same group and Data ID in another namespace.
    #[must_use]
    pub fn in_namespace(&self, namespace: &NamespaceId) -> ConfigKey {
        ConfigKey::new(namespace, self.group(), self.data_id())
    }

    /// Inverse of [`ConfigKey::as_bytes`]; `None` for bytes that are not a key.
    pub fn from_bytes(bytes: &[u8]) -> Option<ConfigKey> {
        let text = std::str::from_utf8(bytes).ok()?;
        let mut parts = text.split(ConfigKey::SEPARATOR);
        let namespace = parts.next()?;
        let group = parts.next()?;
        let _data_id = parts.next()?;
        if parts.next().is_some() {
            return None;
        }
        let group_at = namespace.len() + 1;
        let data_id_at = group_at + group.len() + 1;
        Some(ConfigKey {
            text: text.into(),
            group_at: group_at as u32,
            data_id_at: data_id_at as u32,
        })
    }

    /// Namespace ID; empty for the default namespace.
    pub fn namespace(&self) -> &str {
        &self.text[..self.group_at as usize - 1]
    }

    /// Returns the namespace as a typed ID.
    pub fn namespace_id(&self) -> NamespaceId {
        NamespaceId::new(self.namespace())
    }

    /// Namespace ID; `public` for the default namespace.
    pub fn public_namespace(&self) -> &str {
        match self.namespace() {
            "" => NamespaceId::PUBLIC,
            namespace => namespace,
        }
    }

    /// Returns the group name of the config.
    pub fn group(&self) -> &str {
        &self.text[self.group_at as usize..self.data_id_at as usize - 1]
    }

    /// Returns the Data ID of the config.
    pub fn data_id(&self) -> &str {
        &self.text[self.data_id_at as usize..]
    }

    /// Returns the namespace, group and Data ID, separated by zero bytes.
    pub fn as_bytes(&self) -> &[u8] {
        self.text.as_bytes()
    }

    /// Returns whether the parts can be separated unambiguously and the mandatory ones are not empty. The state machine
    /// requires this before it stores a config under the key.
    pub fn is_storable(&self) -> bool {
        let separators = memchr::memchr_iter(ConfigKey::SEPARATOR as u8, self.as_bytes()).count();
        separators == 2 && !self.group().is_empty() && !self.data_id().is_empty()
    }
}

impl PartialEq for ConfigKey {
    fn eq(&self, other: &ConfigKey) -> bool {
        self.text == other.text
    }
}

impl Eq for ConfigKey {}

impl Hash for ConfigKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

impl PartialOrd for ConfigKey {
    fn partial_cmp(&self, other: &ConfigKey) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for ConfigKey {
    fn cmp(&self, other: &ConfigKey) -> std::cmp::Ordering {
        self.text.cmp(&other.text)
    }
}

impl fmt::Debug for ConfigKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// `dataId+group+namespace`, the form used in the logs of Nacos.
impl fmt::Display for ConfigKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}+{}", self.data_id(), self.group(), self.namespace())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_round_trip() {
        let key = ConfigKey::new(&NamespaceId::new("dev"), "G", "app.yaml");
        assert_eq!(
            (key.namespace(), key.group(), key.data_id()),
            ("dev", "G", "app.yaml")
        );
        assert_eq!(ConfigKey::from_bytes(key.as_bytes()), Some(key.clone()));
        assert!(key.is_storable());
        let default = ConfigKey::new(&NamespaceId::default(), "G", "d");
        assert_eq!(
            (default.namespace(), default.group(), default.data_id()),
            ("", "G", "d")
        );
        assert!(default < key);
    }

    #[test]
    fn ambiguous_keys_are_not_storable_and_do_not_collide() {
        let namespace = NamespaceId::new("n");
        for (group, data_id) in [("", "d"), ("g", ""), ("g\0h", "d"), ("g", "\0"), ("", "g\0d")] {
            assert!(
                !ConfigKey::new(&namespace, group, data_id).is_storable(),
                "{group:?} {data_id:?}"
            );
        }
        assert_eq!(ConfigKey::from_bytes(b"a\0b"), None);
        assert_eq!(ConfigKey::from_bytes(b"a\0b\0c\0d"), None);
        assert_eq!(ConfigKey::from_bytes(b"a\0b\0\xff"), None);
    }
}
