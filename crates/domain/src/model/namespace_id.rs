//! The ID of a namespace.

use std::fmt;
use std::sync::Arc;

/// ID of a namespace (*tenant* in the config API of Nacos 1 and 2).
///
/// Clients write the default namespace in several ways: missing, blank, `public` or `null`, in upper or lower case. All
/// of these map to the same ID, the empty string. A client uses its own spelling as a cache key, so responses must echo
/// the spelling of the request instead of this ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NamespaceId(Arc<str>);

impl NamespaceId {
    /// The default namespace as written by Nacos 3, and by the naming API in all versions.
    pub const PUBLIC: &'static str = "public";

    /// Normalises a namespace ID sent by a client.
    pub fn new(text: &str) -> NamespaceId {
        let blank = text.trim().is_empty();
        let default =
            blank || text.eq_ignore_ascii_case(NamespaceId::PUBLIC) || text.eq_ignore_ascii_case("null");
        NamespaceId(if default { Arc::default() } else { Arc::from(text) })
    }

    /// Returns whether this is the default namespace.
    pub fn is_default(&self) -> bool {
        self.0.is_empty()
    }

    /// The ID; empty for the default namespace, as in Nacos 1 and 2.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The ID; `public` for the default namespace, as in Nacos 3.
    pub fn as_public_str(&self) -> &str {
        if self.is_default() {
            NamespaceId::PUBLIC
        } else {
            &self.0
        }
    }
}

impl Default for NamespaceId {
    fn default() -> NamespaceId {
        NamespaceId::new("")
    }
}

impl From<Option<&str>> for NamespaceId {
    fn from(text: Option<&str>) -> NamespaceId {
        NamespaceId::new(text.unwrap_or_default())
    }
}

impl fmt::Display for NamespaceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_public_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_namespace_spellings_are_equal() {
        for text in ["", " ", "public", "Public", "PUBLIC", "null", "NULL"] {
            assert_eq!(NamespaceId::new(text), NamespaceId::default(), "{text:?}");
        }
        assert_eq!(NamespaceId::from(None), NamespaceId::default());
        assert_eq!(NamespaceId::new("publicity").as_str(), "publicity");
        assert_eq!(NamespaceId::default().as_public_str(), "public");
    }
}
