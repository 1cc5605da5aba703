//! Common interface of config keys and service keys. Clients can watch patterns over either.

use std::fmt::Debug;
use std::hash::Hash;

use super::{ConfigKey, NamespaceId, ServiceKey};

/// A key that consists of a namespace, a group and a name. Clones share one allocation.
pub trait GroupedKey: Clone + Debug + Eq + Hash + Ord + Send + Sync + Unpin + 'static {
    /// Returns the namespace as a typed ID.
    fn namespace_id(&self) -> NamespaceId;

    /// Namespace ID; empty for the default namespace.
    fn namespace(&self) -> &str;

    /// Returns the group name.
    fn group(&self) -> &str;

    /// Returns the Data ID or the service name.
    fn name_within_group(&self) -> &str;

    /// Length of the key in bytes.
    fn byte_len(&self) -> usize;

    /// The form used by fuzzy watches, where the default namespace is `public`.
    fn group_key(&self) -> String;

    /// Inverse of [`GroupedKey::group_key`]; `None` if the string is not a valid key.
    fn from_group_key(text: &str) -> Option<Self>;
}

impl GroupedKey for ConfigKey {
    fn namespace_id(&self) -> NamespaceId {
        self.namespace_id()
    }

    fn namespace(&self) -> &str {
        self.namespace()
    }

    fn group(&self) -> &str {
        self.group()
    }

    fn name_within_group(&self) -> &str {
        self.data_id()
    }

    fn byte_len(&self) -> usize {
        self.as_bytes().len()
    }

    /// Formats the key as `dataId+group+namespace`, where `+` and `%` within a part are escaped.
    fn group_key(&self) -> String {
        let namespace = self.namespace_id();
        let mut text = String::new();
        for part in [self.data_id(), self.group(), namespace.as_public_str()] {
            if !text.is_empty() {
                text.push('+');
            }
            for character in part.chars() {
                match character {
                    '+' => text.push_str("%2B"),
                    '%' => text.push_str("%25"),
                    other => text.push(other),
                }
            }
        }
        text
    }

    fn from_group_key(text: &str) -> Option<ConfigKey> {
        let mut parts = text
            .split('+')
            .map(|part| part.replace("%2B", "+").replace("%25", "%"));
        let data_id = parts.next()?;
        let group = parts.next()?;
        let namespace = parts.next().unwrap_or_default();
        let key = ConfigKey::new(&NamespaceId::new(&namespace), &group, &data_id);
        (parts.next().is_none() && key.is_storable()).then_some(key)
    }
}

impl GroupedKey for ServiceKey {
    fn namespace_id(&self) -> NamespaceId {
        self.namespace_id()
    }

    fn namespace(&self) -> &str {
        self.namespace()
    }

    fn group(&self) -> &str {
        self.group()
    }

    fn name_within_group(&self) -> &str {
        self.name()
    }

    fn byte_len(&self) -> usize {
        self.as_bytes().len()
    }

    /// Formats the key as `namespace@@group@@service`.
    fn group_key(&self) -> String {
        format!("{}@@{}", self.namespace_id().as_public_str(), self.grouped_name())
    }

    fn from_group_key(text: &str) -> Option<ServiceKey> {
        let (namespace, grouped) = text.split_once(ServiceKey::GROUP_SEPARATOR)?;
        let (group, name) = grouped.split_once(ServiceKey::GROUP_SEPARATOR)?;
        let key = ServiceKey::new(&NamespaceId::new(namespace), group, name);
        key.is_storable().then_some(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_group_keys_round_trip() {
        let key = |namespace: &str, group: &str, data_id: &str| {
            ConfigKey::new(&NamespaceId::new(namespace), group, data_id)
        };
        for name in [key("", "g", "d"), key("dev", "g+%", "%2B+d")] {
            assert_eq!(ConfigKey::from_group_key(&name.group_key()), Some(name));
        }
        assert_eq!(key("", "g+", "50%").group_key(), "50%25+g%2B+public");
        assert_eq!(ConfigKey::from_group_key("d+g"), Some(key("", "g", "d")));
        for none in ["", "d", "+g+public", "a+b+c+d"] {
            assert_eq!(ConfigKey::from_group_key(none), None, "{none}");
        }
    }

    #[test]
    fn service_group_keys_round_trip() {
        let key = |namespace: &str, group: &str, name: &str| {
            ServiceKey::new(&NamespaceId::new(namespace), group, name)
        };
        for name in [key("", "g", "s"), key("dev", "g+", "a.b:c")] {
            assert_eq!(ServiceKey::from_group_key(&name.group_key()), Some(name));
        }
        assert_eq!(key("", "g", "s").group_key(), "public@@g@@s");
        for none in ["", "public", "public@@g", "public@@@@s", "public@@g@@"] {
            assert_eq!(ServiceKey::from_group_key(none), None, "{none}");
        }
    }
}
