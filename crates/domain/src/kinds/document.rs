//! Settings documents: small JSON values that are read and replaced as a unit, such as webhooks, syntax rules, quotas,
//! client limits and namespace settings.
//!
//! Documents are stored in the switches table, each object kind under its own prefix. Every node keeps all of them in
//! memory. An empty value means that the document does not exist.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::StoredKind;
use crate::model::{Md5, NamespaceId};
use crate::{namespace, overload, syntax};

/// Name prefix of webhooks and their delivery cursors.
pub const WEBHOOK_PREFIX: &str = "webhook";
/// Name prefix of syntax rules.
pub const SYNTAX_RULES_PREFIX: &str = "syntax";
/// Name prefix of namespace settings.
pub const NAMESPACE_SETTINGS_PREFIX: &str = "namespace";
/// Name prefix of quotas.
pub const QUOTA_PREFIX: &str = "quota";
/// Name prefix of client limits. Without the colon, it would also match the switch `limitedUrlMap`.
pub const CLIENT_LIMIT_PREFIX: &str = "limit:";

/// Name of the row which records that the cluster was created with health checks. The switches API cannot set it.
pub const HEALTH_CHECKS_DEFAULT: &str = "healthChecksByDefault";

/// Maximum number of webhooks.
pub const WEBHOOKS_MAX: u32 = 20;
/// Maximum number of quotas.
pub const QUOTAS_MAX: usize = 20_000;

/// A type that is stored as a settings document.
pub trait Document: Serialize + DeserializeOwned {
    /// The key that identifies a settings document of this type.
    type Key;

    /// The name under which a settings document is stored. It begins with the prefix of its object kind.
    fn name(key: &Self::Key) -> String;
}

impl Document for syntax::Rules {
    type Key = NamespaceId;

    fn name(namespace: &NamespaceId) -> String {
        [SYNTAX_RULES_PREFIX, ":", namespace.as_public_str()].concat()
    }
}

impl Document for namespace::Settings {
    type Key = NamespaceId;

    fn name(namespace: &NamespaceId) -> String {
        [NAMESPACE_SETTINGS_PREFIX, ":", namespace.as_public_str()].concat()
    }
}

impl Document for overload::Limit {
    type Key = u32;

    fn name(number: &u32) -> String {
        format!("{CLIENT_LIMIT_PREFIX}{number}")
    }
}

/// A stored document that cannot be deserialized as its type. The error never quotes the value, which may contain a
/// secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the stored value of {name} is invalid: set it again, or delete it")]
pub struct InvalidDocument {
    /// Name of the settings document.
    pub name: String,
}

/// A snapshot of a settings document. A write passes it as its compare-and-swap precondition.
#[derive(Clone)]
pub struct DocumentSnapshot {
    name: String,
    text: Option<Arc<str>>,
}

impl DocumentSnapshot {
    /// Name of the settings document.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether the settings document exists, even if it is invalid.
    pub fn exists(&self) -> bool {
        self.text.is_some()
    }

    /// MD5 of the stored JSON, or of the empty string if the document does not exist.
    pub fn md5(&self) -> Md5 {
        Md5::of(self.text.as_deref().unwrap_or_default().as_bytes())
    }

    /// The deserialized settings document; `None` if it does not exist.
    ///
    /// # Errors
    /// The stored JSON is not a valid `T`.
    pub fn value<T: Document>(&self) -> Result<Option<T>, InvalidDocument> {
        let parsed = self.text.as_deref().map(serde_json::from_str).transpose();
        parsed.map_err(|_cause| InvalidDocument {
            name: self.name.clone(),
        })
    }
}

/// All settings documents of the cluster.
#[derive(Clone, Default)]
pub struct Documents(BTreeMap<Arc<str>, Arc<str>>);

impl std::fmt::Debug for Documents {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl Documents {
    /// The settings document of a type with this key.
    pub fn get<T: Document>(&self, key: &T::Key) -> DocumentSnapshot {
        let name = T::name(key);
        let text = self.0.get(name.as_str()).cloned();
        DocumentSnapshot { name, text }
    }

    /// Names of the settings documents of an object kind.
    pub fn names(&self, kind: StoredKind) -> impl Iterator<Item = &str> {
        let names = self.0.keys().map(|name| &**name);
        names.filter(move |name| StoredKind::from_switch_name(name) == kind)
    }

    /// Whether a node without a setting checks the health of persistent instances.
    pub fn has_health_checks_by_default(&self) -> bool {
        self.0.contains_key(HEALTH_CHECKS_DEFAULT)
    }

    /// Caches a row of the switches table, unless it is a switch of Nacos.
    pub(crate) fn set(&mut self, name: &str, text: &str) {
        if text.is_empty() {
            self.0.remove(name);
        } else if StoredKind::from_switch_name(name) != StoredKind::Switch || name == HEALTH_CHECKS_DEFAULT {
            self.0.insert(name.into(), text.into());
        }
    }
}

/// The namespace that the settings document with this name belongs to.
pub(crate) fn namespace_from_document_name(name: &str) -> Option<&str> {
    match name.split_once(':')? {
        (SYNTAX_RULES_PREFIX | NAMESPACE_SETTINGS_PREFIX, namespace) => Some(namespace),
        (QUOTA_PREFIX, scope) => scope.strip_prefix("namespace:"),
        _ => None,
    }
}
