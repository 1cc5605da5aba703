//! A product-independent model of the data in a registry.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::inventory::ItemKind;
use crate::notice::Topic;
use client::{Attributes, ClusterSettings, ResourceKey, ServiceSettings};
use domain::ai::copy::ExportedAiVersion;
use domain::api::links::LinkJson;
use domain::model::{ConfigKey, Md5, OptionalAttribute, address};

/// Name of the administrator role.
pub(crate) const ADMIN_ROLE_NAME: &str = "ROLE_ADMIN";

/// One unit of data to import or export, such as a config, a user or an instance.
///
/// The default namespace has an empty ID here, and is displayed as `public`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ImportItem")]
#[serde(tag = "item", rename_all = "camelCase")]
pub enum Item {
    /// A namespace other than the default one.
    Namespace(Namespace),
    /// A config.
    Config(Box<Config>),
    /// A gray version of a config.
    #[serde(rename = "variant")]
    Gray(Box<GrayVersionItem>),
    /// A user.
    User(User),
    /// A role assigned to a user.
    Role(Role),
    /// A permission granted to a role.
    Permission(Permission),
    /// Settings of a service.
    Service(Service),
    /// A persistent instance.
    Instance(Instance),
    /// A version of a prompt or skill.
    Resource(Box<ExportedAiVersion>),
    /// The link of a namespace to its parent.
    Link(NamespaceLink),
}

/// The link of a namespace to its parent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NamespaceLink {
    /// ID of the child.
    pub namespace: String,
    /// The link.
    pub link: LinkJson,
}

/// A namespace to import or export.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Namespace {
    /// ID of the namespace.
    pub id: String,
    /// Display name of the namespace.
    pub name: String,
    /// Description of the namespace.
    #[serde(default)]
    pub description: String,
    /// Whether applications use the namespace in the source although it was never created there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_implicit: bool,
}

/// Namespace, group and Data ID of a config, or namespace, group and name of a service.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub struct ItemName {
    /// ID of the namespace; empty for the default one.
    pub namespace: String,
    /// Group of the config or service.
    pub group: String,
    /// Data ID, or name of the service.
    pub name: String,
}

impl ItemName {
    /// Creates a config or service name. `public` means the default namespace.
    pub fn new(namespace: &str, group: &str, name: &str) -> ItemName {
        ItemName {
            namespace: namespace_or_empty(namespace).to_owned(),
            group: group.to_owned(),
            name: name.to_owned(),
        }
    }

    /// The namespace ID as displayed to users.
    pub fn public_namespace(&self) -> &str {
        namespace_or_public(&self.namespace)
    }

    /// Namespace, group and name as the tuple that client requests take.
    pub fn key(&self) -> ResourceKey<'_> {
        (self.public_namespace(), &self.group, &self.name)
    }
}

impl std::fmt::Display for ItemName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}/{}", self.public_namespace(), self.group, self.name)
    }
}

/// The namespace ID as used in items: empty for the default namespace.
pub fn namespace_or_empty(namespace: &str) -> &str {
    match namespace.trim() {
        "public" => "",
        id => id,
    }
}

/// The namespace ID as displayed to users: `public` for the default namespace.
pub fn namespace_or_public(namespace: &str) -> &str {
    if namespace.is_empty() { "public" } else { namespace }
}

/// A config to import or export, with its attributes and history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Config {
    /// Namespace, group and Data ID.
    #[serde(flatten)]
    pub name: ItemName,
    /// Content of the config.
    pub content: String,
    /// Attributes of the config.
    #[serde(default)]
    pub attributes: Attributes,
    /// Earlier changes of the config, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub history: Vec<ConfigHistoryEntry>,
    /// Whether the import source reports that the config has no beta version. If so, any previously imported beta
    /// release has been stopped in the source.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_no_beta: bool,
    /// The attributes that the source reports. Any other attribute is unknown if it is empty.
    #[serde(default)]
    pub reported: ReportedAttributes,
    /// The attributes that the source names as empty, so that the import removes them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cleared: Vec<OptionalAttribute>,
    /// The namespace from which a file was exported, if the file names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_namespace: Option<String>,
}

/// The attributes of configs that a registry reports.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "camelCase")]
pub enum ReportedAttributes {
    /// None for certain, as in r-nacos and in export files.
    #[default]
    Unspecified,
    /// All except `use`, `effect` and `schema`, as in Nacos 3.
    Common,
    /// All attributes.
    All,
}

impl ReportedAttributes {
    pub(crate) fn of_server(info: &client::ServerInfo) -> ReportedAttributes {
        match info.major_minor_version() {
            _ if info.version.is_empty() => ReportedAttributes::Unspecified,
            (3.., _) => ReportedAttributes::Common,
            _ => ReportedAttributes::All,
        }
    }
}

/// Whether this is the change message that an import from a server or a database writes into the config
/// history.
pub fn is_import_message(message: &str) -> bool {
    let source = message.strip_prefix("from ");
    source.is_some_and(|source| source.contains('/') && !source.contains(' '))
}

/// Maximum size of a config with its history, in bytes. The server writes both atomically.
pub const HISTORY_BYTES_MAX: usize = 11 << 20;

impl Config {
    /// Drops the oldest history entries that exceed [`HISTORY_BYTES_MAX`] or the count `max`. Returns the
    /// number dropped.
    pub fn truncate_history(&mut self, max: usize) -> usize {
        let mut left = HISTORY_BYTES_MAX.saturating_sub(self.content.len());
        let newest = self.history.iter().rev().take(max);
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

/// A gray version of a config, which only some clients receive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GrayVersionItem {
    /// Name of the gray version.
    #[serde(rename = "variant")]
    pub gray_name: String,
    /// Selects the clients that receive the gray version.
    pub rule: Rule,
    /// The config with the content of the gray version.
    #[serde(flatten)]
    pub config: Config,
}

impl GrayVersionItem {
    pub(crate) fn from_remote(
        name: ItemName,
        it: client::RemoteGrayVersion,
    ) -> serde_json::Result<GrayVersionItem> {
        let client::Config {
            content, attributes, ..
        } = it.config;
        Ok(GrayVersionItem {
            gray_name: it.name,
            rule: serde_json::from_value(it.rule)?,
            config: Config {
                name,
                content,
                attributes,
                ..Config::default()
            },
        })
    }
}

/// The rule that selects the clients of a gray version, as stored in Nacos' tables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "GrayRule")]
#[serde(rename_all = "camelCase")]
pub struct Rule {
    /// Type of the gray rule, such as `beta` or `tag`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Version of the rule's format.
    #[serde(default)]
    pub version: String,
    /// Addresses for `beta`, the tag for `tag`.
    #[serde(rename = "expr")]
    pub expression: String,
    /// If several gray versions match a client, it receives the one with the highest priority.
    #[serde(default)]
    pub priority: i32,
}

/// An entry in the history of a config.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConfigHistoryEntry {
    /// Kind of change.
    pub operation: Operation,
    /// The content before an update, and the inserted or deleted content otherwise.
    pub content: String,
    /// Attributes of the config version in `content`.
    #[serde(default)]
    pub attributes: Attributes,
    /// Time of the change, as Unix time in milliseconds.
    pub at_ms: i64,
    /// User who made the change.
    #[serde(default)]
    pub user: String,
    /// IP address from which the change was made.
    #[serde(default)]
    pub ip: String,
}

/// Kind of config change in a history entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "HistoryOperation")]
#[serde(rename_all = "camelCase")]
pub enum Operation {
    /// The config was created.
    #[default]
    Insert,
    /// The config was updated.
    Update,
    /// The config was deleted.
    Delete,
}

/// A user account to import or export.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct User {
    /// Login name of the user.
    pub user: String,
    /// bcrypt hash of the password; empty if the source does not provide it.
    pub password: String,
}

impl std::fmt::Debug for User {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("User").field(&self.user).finish()
    }
}

/// A role of a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Role {
    /// Name of the role.
    pub role: String,
    /// Name of the user who has the role.
    pub user: String,
}

/// A permission of a role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Permission {
    /// Name of the role that has the permission.
    pub role: String,
    /// `namespace:group:type/name`, with `*` as a wildcard.
    pub resource: String,
    /// `r`, `w` or `rw`.
    pub action: String,
}

impl Permission {
    /// Whether the resource has another meaning in Nacos, which reads it as a regular expression. A dot within a name
    /// is assumed to mean a dot.
    pub fn is_regular_expression(&self) -> bool {
        let mut before_dots = self.resource.split('.').rev().skip(1);
        self.resource
            .contains(['(', ')', '[', ']', '{', '}', '|', '+', '?', '^', '$', '\\'])
            || self.resource.contains(".*:")
            || before_dots.any(|text| !text.ends_with(|last: char| last.is_alphanumeric() || last == '*'))
    }

    /// The event for a permission that was read from Nacos.
    pub(crate) fn read_from_nacos(self) -> SourceEvent {
        let reason = "Nacos reads this resource as a regular expression, but rnacos supports only `*`; grant each \
            resource that it matches with `rnacos permission grant`";
        if self.is_regular_expression() {
            SkippedItem::failure_event(Item::Permission(self).label(), reason)
        } else {
            Item::Permission(self).into()
        }
    }
}

/// Settings of a service to import or export.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Service {
    /// Namespace, group and name.
    #[serde(flatten)]
    pub name: ItemName,
    /// Whether the service's instances are ephemeral.
    #[serde(default)]
    pub ephemeral: bool,
    /// Ratio of healthy instances at or below which all are reported as healthy.
    #[serde(default)]
    pub protect_threshold: f64,
    /// Key-value metadata of the service.
    #[serde(default)]
    pub metadata: BTreeMap<String, String>,
    /// The selector as JSON; empty for none.
    #[serde(default)]
    pub selector: String,
    /// The clusters with non-default settings.
    #[serde(default)]
    pub clusters: BTreeMap<String, ClusterSettings>,
}

impl Service {
    /// Creates a service from the settings that a server reported.
    pub fn new(name: ItemName, ephemeral: bool, settings: ServiceSettings) -> Service {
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
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Instance {
    /// Name of the service.
    #[serde(flatten)]
    pub name: ItemName,
    /// Cluster within the service.
    pub cluster: String,
    /// IP address or host name of the instance.
    pub ip: String,
    /// Port of the instance.
    pub port: u16,
    /// Load-balancing weight.
    pub weight: f64,
    /// Whether the instance is enabled, that is, returned to clients.
    pub enabled: bool,
    /// Whether the instance is healthy.
    #[serde(default)]
    pub healthy: bool,
    /// Key-value metadata of the instance.
    #[serde(default)]
    pub metadata: BTreeMap<String, String>,
}

impl Instance {
    /// The weight, state and metadata.
    pub fn settings(&self) -> domain::naming::Instance {
        domain::naming::Instance {
            weight: self.weight,
            enabled: self.enabled,
            metadata: self.metadata.clone().into_iter().collect(),
            id: None,
        }
    }
}

/// The name of an instance in reports.
pub fn instance_label(service: &ItemName, ip: &str, port: u16) -> String {
    format!("instance {} of {service}", address::join_host_port(ip, port))
}

/// Namespace, group and Data ID of the marker config in the remote registry, which identifies the cluster that syncs
/// with it.
pub const MARKER_CONFIG: (&str, &str, &str) = ("public", "DEFAULT_GROUP", "rnacos.follow");

impl Item {
    /// Whether this is the marker of a sync. It describes the registry that has it, so it is never copied.
    pub fn is_sync_marker(&self) -> bool {
        matches!(self, Item::Config(config) if config.name.key() == MARKER_CONFIG)
    }

    /// The key of a config and the MD5 of its content; `None` for other items.
    pub fn config_md5(&self) -> Option<(ConfigKey, Md5)> {
        let Item::Config(it) = self else { return None };
        Some((it.name.config_key(), Md5::of(it.content.as_bytes())))
    }

    /// The ID of the namespace that the item is or belongs to; `None` for a user, role or permission.
    pub fn namespace(&self) -> Option<&str> {
        match self {
            Item::Namespace(namespace) => Some(&namespace.id),
            Item::Config(config) => Some(&config.name.namespace),
            Item::Gray(gray) => Some(&gray.config.name.namespace),
            Item::Service(service) => Some(&service.name.namespace),
            Item::Instance(instance) => Some(&instance.name.namespace),
            Item::Resource(resource) => Some(&resource.namespace),
            Item::Link(child) => Some(&child.namespace),
            Item::User(_) | Item::Role(_) | Item::Permission(_) => None,
        }
    }

    /// Whether this is a user, a role or a permission.
    pub fn is_account(&self) -> bool {
        self.namespace().is_none()
    }

    /// The item's kind and name, as shown in the import report.
    pub fn label(&self) -> String {
        match self {
            Item::Namespace(it) => format!("namespace {}", it.id),
            Item::Config(it) => format!("config {}", it.name),
            Item::Gray(it) => format!("variant {} of {}", it.gray_name, it.config.name),
            Item::User(it) => format!("user {}", it.user),
            Item::Role(it) => format!("role {} of {}", it.role, it.user),
            Item::Permission(it) => format!("permission {} {} {}", it.role, it.resource, it.action),
            Item::Service(it) => format!("service {}", it.name),
            Item::Instance(it) => instance_label(&it.name, &it.ip, it.port),
            Item::Resource(it) => it.to_string(),
            Item::Link(child) => format!("parent of namespace {}", child.namespace),
        }
    }
}

/// An event that an import source yields.
#[derive(Clone, Debug, PartialEq)]
pub enum SourceEvent {
    /// An item that can be imported.
    Item(Item),
    /// An item that cannot be imported.
    Skipped(SkippedItem),
    /// The number of configs that the source is about to yield, unless configs are created or deleted in the
    /// meantime.
    Configs(usize),
    /// A migration warning for the operator, with the name of the affected item.
    Notice(Topic, Option<String>),
    /// A complete read yields or skips all items of this kind, so the source does not have any other.
    Listed(ItemKind),
}

/// An item that is not imported.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SkippedItem {
    /// Description of the item.
    pub what: String,
    /// Reason why the item is not imported.
    pub why: String,
    /// Whether the item fails the command, for example because reading it from the source failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_failure: bool,
}

impl SkippedItem {
    /// Reports an item that could not be read.
    pub fn failure_event(what: impl Into<String>, reason: impl Into<String>) -> SourceEvent {
        SourceEvent::Skipped(SkippedItem {
            what: what.into(),
            why: reason.into(),
            is_failure: true,
        })
    }

    /// Reports an item that is skipped.
    pub fn skip_event(what: impl Into<String>, reason: impl Into<String>) -> SourceEvent {
        SourceEvent::Skipped(SkippedItem {
            what: what.into(),
            why: reason.into(),
            is_failure: false,
        })
    }
}

impl std::fmt::Display for SkippedItem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.what, self.why)
    }
}

impl From<Item> for SourceEvent {
    fn from(item: Item) -> SourceEvent {
        SourceEvent::Item(item)
    }
}
