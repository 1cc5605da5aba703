//! What a registry holds, in the same words for each kind of registry.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::notice::Topic;
use client::{Attributes, ClusterSettings, Key, ServiceSettings};
use domain::ai::copy::VersionCopy;
use domain::model::address;

/// Something that a registry holds.
///
/// The default namespace has an empty id here, and is `public` for people.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "item", rename_all = "camelCase")]
pub enum Item {
    /// A namespace besides the default one.
    Namespace(Namespace),
    /// A config.
    Config(Box<Config>),
    /// A variant of a config.
    Variant(Box<Variant>),
    /// A user.
    User(User),
    /// A user has a role.
    Role(Role),
    /// A role has a permission.
    Permission(Permission),
    /// Settings of a service.
    Service(Service),
    /// A persistent instance.
    Instance(Instance),
    /// A version of a prompt or skill.
    Resource(Box<VersionCopy>),
}

/// A namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Namespace {
    /// Id of the namespace.
    pub id: String,
    /// Display name of the namespace.
    pub name: String,
    /// Description of the namespace.
    #[serde(default)]
    pub description: String,
    /// Whether applications use it in the source although it was never created there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_implicit: bool,
}

/// Namespace, group and data id of a config, or namespace, group and name of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Name {
    /// Id of the namespace; empty for the default one.
    pub namespace: String,
    /// Group.
    pub group: String,
    /// Data id, or name of the service.
    pub name: String,
}

impl Name {
    /// A name. `public` is the default namespace.
    pub fn new(namespace: &str, group: &str, name: &str) -> Name {
        Name {
            namespace: default_as_empty(namespace).to_owned(),
            group: group.to_owned(),
            name: name.to_owned(),
        }
    }

    /// The id of the namespace as people know it.
    pub fn public_namespace(&self) -> &str {
        default_as_public(&self.namespace)
    }

    /// The name as requests have it.
    pub fn key(&self) -> Key<'_> {
        (self.public_namespace(), &self.group, &self.name)
    }
}

impl std::fmt::Display for Name {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}/{}", self.public_namespace(), self.group, self.name)
    }
}

/// The id of a namespace as items have it.
pub fn default_as_empty(namespace: &str) -> &str {
    match namespace.trim() {
        "public" => "",
        id => id,
    }
}

/// The id of a namespace as people know it.
pub fn default_as_public(namespace: &str) -> &str {
    if namespace.is_empty() { "public" } else { namespace }
}

/// A config.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// Namespace, group and data id.
    #[serde(flatten)]
    pub name: Name,
    /// Content of the config.
    pub content: String,
    /// What it has beside the content.
    #[serde(default)]
    pub attributes: Attributes,
    /// Earlier changes of the config, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<PastChange>,
    /// Whether the source says that the config has no beta variant. One from an earlier import was stopped then.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_no_beta: bool,
}

/// Whether this is the message that an import from a server or a database writes into the history.
pub fn is_message_of_import(message: &str) -> bool {
    let source = message.strip_prefix("from ");
    source.is_some_and(|source| source.contains('/') && !source.contains(' '))
}

/// Maximum size of a config with its history, in bytes. The server writes both at once.
pub const HISTORY_BYTES_MAX: usize = 11 << 20;

impl Config {
    /// Drops the oldest changes beyond [`HISTORY_BYTES_MAX`] and beyond this number. Returns how many.
    pub fn limit_history(&mut self, most: usize) -> usize {
        let mut left = HISTORY_BYTES_MAX.saturating_sub(self.content.len());
        let newest = self.history.iter().rev().take(most);
        let kept = newest.take_while(|change| {
            let fits = change.content.len() <= left;
            left = left.saturating_sub(change.content.len());
            fits
        });
        let dropped = self.history.len() - kept.count();
        self.history.drain(..dropped);
        dropped
    }
}

/// A variant of a config, which only some clients see.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Variant {
    /// Name of the variant.
    pub variant: String,
    /// Who sees it.
    pub rule: Rule,
    /// The config with the variant's content.
    #[serde(flatten)]
    pub config: Config,
}

/// Who sees a variant, in the words of Nacos' tables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rule {
    /// `beta`, `tag` or another kind.
    #[serde(rename = "type")]
    pub kind: String,
    /// Version of the rule's format.
    #[serde(default)]
    pub version: String,
    /// Addresses for `beta`, the tag for `tag`.
    #[serde(rename = "expr")]
    pub expression: String,
    /// If several variants match a client, it sees the one with the highest priority.
    #[serde(default)]
    pub priority: i32,
}

/// An earlier change of a config.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PastChange {
    /// Kind of change.
    pub operation: Operation,
    /// The content before an update, and the inserted or deleted content otherwise.
    pub content: String,
    /// What the version had beside the content.
    #[serde(default)]
    pub attributes: Attributes,
    /// Time of the change, ms since the epoch.
    pub at_ms: i64,
    /// Who made it.
    #[serde(default)]
    pub user: String,
    /// Address from which it was made.
    #[serde(default)]
    pub ip: String,
}

/// Kind of a change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Operation {
    /// The config was created.
    #[default]
    Insert,
    /// It was replaced.
    Update,
    /// It was deleted.
    Delete,
}

/// A user.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct User {
    /// Name.
    pub user: String,
    /// bcrypt hash of the password; empty if the source does not tell it.
    pub password: String,
}

impl std::fmt::Debug for User {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("User").field(&self.user).finish()
    }
}

/// A role of a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Role {
    /// The role.
    pub role: String,
    /// The user.
    pub user: String,
}

/// A permission of a role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Permission {
    /// The role.
    pub role: String,
    /// `namespace:group:type/name`, with `*` for anything.
    pub resource: String,
    /// `r`, `w` or `rw`.
    pub action: String,
}

/// What an operator has set for a service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Service {
    /// Namespace, group and name.
    #[serde(flatten)]
    pub name: Name,
    /// Whether its instances are ephemeral.
    #[serde(default)]
    pub ephemeral: bool,
    /// Share of healthy instances at or below which all are shown as healthy.
    #[serde(default)]
    pub protect_threshold: f64,
    /// Metadata.
    #[serde(default)]
    pub metadata: BTreeMap<String, String>,
    /// The selector as JSON; empty for none.
    #[serde(default)]
    pub selector: String,
    /// The clusters whose settings are not the default ones.
    #[serde(default)]
    pub clusters: BTreeMap<String, ClusterSettings>,
}

impl Service {
    /// A service with the settings that a server has told.
    pub fn new(name: Name, ephemeral: bool, settings: ServiceSettings) -> Service {
        Service {
            name,
            ephemeral,
            protect_threshold: settings.protect_threshold,
            metadata: settings.metadata,
            selector: settings.selector,
            clusters: settings.clusters,
        }
    }
}

/// A persistent instance.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Instance {
    /// Name of the service.
    #[serde(flatten)]
    pub name: Name,
    /// Cluster within the service.
    pub cluster: String,
    /// Address.
    pub ip: String,
    /// Port.
    pub port: u16,
    /// Share of the traffic.
    pub weight: f64,
    /// Whether clients get it.
    pub enabled: bool,
    /// Whether it is healthy.
    #[serde(default)]
    pub healthy: bool,
    /// Metadata.
    #[serde(default)]
    pub metadata: BTreeMap<String, String>,
}

impl Item {
    /// Kind and name, for people.
    pub fn label(&self) -> String {
        match self {
            Item::Namespace(it) => format!("namespace {}", it.id),
            Item::Config(it) => format!("config {}", it.name),
            Item::Variant(it) => format!("variant {} of {}", it.variant, it.config.name),
            Item::User(it) => format!("user {}", it.user),
            Item::Role(it) => format!("role {} of {}", it.role, it.user),
            Item::Permission(it) => format!("permission {} {} {}", it.role, it.resource, it.action),
            Item::Service(it) => format!("service {}", it.name),
            Item::Instance(it) => format!("instance {} of {}", address::join(&it.ip, it.port), it.name),
            Item::Resource(it) => it.to_string(),
        }
    }
}

/// What a source hands over.
#[derive(Clone, Debug, PartialEq)]
pub enum Found {
    /// Something that can be taken over.
    Item(Item),
    /// Something that cannot.
    Left(Left),
    /// This number of configs follows, unless some come or go meanwhile.
    Configs(usize),
    /// Something to know before the move, with the name of what it concerns.
    Notice(Topic, Option<String>),
}

/// Something that is not taken over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Left {
    /// What it is.
    pub what: String,
    /// Why it is not taken over.
    pub why: String,
    /// Whether it could not be read, although the source offers it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_failure: bool,
}

impl Left {
    /// Names something that could not be read.
    pub fn failed(what: impl Into<String>, why: impl Into<String>) -> Found {
        Found::Left(Left {
            what: what.into(),
            why: why.into(),
            is_failure: true,
        })
    }

    /// Names something that is not taken over.
    pub fn because(what: impl Into<String>, why: impl Into<String>) -> Found {
        Found::Left(Left {
            what: what.into(),
            why: why.into(),
            is_failure: false,
        })
    }
}

impl std::fmt::Display for Left {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.what, self.why)
    }
}

impl From<Item> for Found {
    fn from(item: Item) -> Found {
        Found::Item(item)
    }
}
