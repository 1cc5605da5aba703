//! The links of namespaces to their parents, and what is inherited through them.

use serde::{Deserialize, Serialize};

use super::parameters::client_parameters;
use crate::model::NamespaceId;
use crate::namespace::Link;

/// The HTTP response header that names the namespace from which a served config is inherited.
pub const SOURCE_HEADER: &str = "x-rnacos-source";

/// Maximum number of names in each list of a [`LinkChange`]. Additional ones are only counted.
pub const LISTED_NAMES_MAX: usize = 1_000;

/// The link of a namespace to its parent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LinkJson {
    /// ID of the parent.
    pub parent: String,
    /// Whether services are inherited too.
    pub services: bool,
}

impl LinkJson {
    /// The warning for an operation that copies the configs of the child.
    pub fn own_configs_warning(&self, child: &str) -> String {
        let parent = &self.parent;
        format!("namespace {child} inherits from {parent}, but only its own configs are included")
    }
}

impl From<&Link> for LinkJson {
    fn from(link: &Link) -> LinkJson {
        LinkJson {
            parent: link.parent.to_string(),
            services: link.services,
        }
    }
}

impl From<&LinkJson> for Link {
    fn from(link: &LinkJson) -> Link {
        Link {
            parent: NamespaceId::new(&link.parent),
            services: link.services,
        }
    }
}

/// The result of setting or ending a link.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LinkChange {
    /// ID of the child.
    pub namespace_id: String,
    /// The link before the change.
    pub previous: Option<LinkJson>,
    /// The link after the change.
    pub link: Option<LinkJson>,
    /// The descendants of the child. They are affected too, except for the names that they have themselves.
    pub descendants: Vec<String>,
    /// The configs that applications in the child gain or lose.
    pub configs: SourceChanges,
    /// The services that applications in the child gain or lose.
    pub services: SourceChanges,
    /// The services that both the child and an ancestor have, with that ancestor as `to`. Whenever the child has no
    /// instance of one, its applications call the ancestor's.
    pub services_in_both: Vec<SourceChange>,
    /// Number of inherited configs that are copied into the child.
    pub copied: usize,
    /// The role that lets the requested user read and write in a new child.
    pub role: Option<String>,
    /// True if this was a dry run, so nothing was changed.
    pub is_dry_run: bool,
    /// Consequences that the administrator may not expect.
    pub warnings: Vec<String>,
}

/// The configs or services whose source changes with a link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SourceChanges {
    /// Number of names that applications get only after the change.
    pub gained: usize,
    /// Number of names that applications get only before the change.
    pub lost: usize,
    /// Number of names that applications get from another ancestor after the change.
    pub replaced: usize,
    /// The first 1,000 of these names.
    pub items: Vec<SourceChange>,
}

impl SourceChanges {
    /// Counts a name whose source may have changed, and lists it if the list is not full.
    pub fn add(&mut self, change: SourceChange) {
        match (&change.from, &change.to) {
            (from, to) if from == to => return,
            (None, _) => self.gained += 1,
            (_, None) => self.lost += 1,
            _ => self.replaced += 1,
        }
        if self.items.len() < LISTED_NAMES_MAX {
            self.items.push(change);
        }
    }
}

/// A config or service with its source before and after a change of a link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SourceChange {
    /// Name of the group.
    pub group_name: String,
    /// The Data ID or the service name.
    pub name: String,
    /// The namespace that provides it before the change; null if applications gain it.
    pub from: Option<String>,
    /// The namespace that provides it after the change; null if applications lose it.
    pub to: Option<String>,
}

/// The configs that a namespace inherits.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InheritedConfigs {
    /// Number of matching configs on all pages.
    pub total_count: usize,
    /// The configs of the requested page, sorted by group and Data ID.
    pub page_items: Vec<InheritedConfig>,
}

/// The stable version of a config of an ancestor.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InheritedConfig {
    /// ID of the namespace that stores the config.
    pub source: String,
    /// Name of the group.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
    /// Format of the content, such as `yaml`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Time of the latest change, as Unix time in milliseconds.
    pub modified_ms: i64,
    /// Whether the content refers to secrets of the source. Applications then need permissions in the source.
    pub uses_secrets: bool,
    /// The stored content. Lists omit it. It is also omitted if it refers to secrets, and the caller may not read the
    /// config in the source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<String>,
}

/// How a config name is shared between a namespace, its ancestors and its descendants.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConfigInheritance {
    /// Whether the namespace stores the config itself. Together with `inherited`, that makes it an override.
    pub is_own: bool,
    /// What applications get if the namespace does not store the config; null if no ancestor has it.
    pub inherited: Option<InheritedConfig>,
    /// The descendants that receive the config when it is published in this namespace.
    pub receivers: Vec<String>,
    /// The descendants that do not receive it, because they or a namespace in between override it.
    pub overridden_in: Vec<String>,
}

client_parameters! {
    /// The link of a namespace to its parent.
    pub struct LinkParams {
        /// The child.
        Required namespace_id "namespaceId": String,
        /// The parent, which may be `public`.
        Required parent "parent": String,
        /// Whether services are inherited too. The default is `false`.
        Optional services "services": bool,
    }

    /// The release options of a change to a link.
    #[derive(Default)]
    pub struct LinkOptions {
        /// Only checks and describes the change.
        Optional dry_run "dryRun": bool,
        /// Required if the child or one of its descendants has approval rules.
        Optional emergency_reason "emergencyReason": String,
        /// Rejected.
        Hidden propose "propose": bool,
        /// Rejected.
        Hidden at_ms "atMs": Option<i64>,
        /// The message in the history of copied configs.
        Hidden reason "reason": String,
        /// The release to which copied configs belong.
        Hidden part_of "partOf": Option<u64>,
        /// Copies configs even if their listeners may not read the secrets.
        Hidden force "force": bool,
    }

    /// A new or changed link.
    pub struct SetParentParams {
        ..link: LinkParams,
        ..options: LinkOptions,
    }

    /// The end of a link.
    pub struct RemoveParentParams {
        ..options: LinkOptions,
        /// The child.
        Required namespace_id "namespaceId": String,
        /// Copies the inherited configs into the child first.
        Optional copy "copy": bool,
    }

    /// A new namespace with a parent.
    pub struct CreateChildParams {
        ..link: LinkParams,
        ..options: LinkOptions,
        /// The display name. The default is the ID.
        Optional namespace_name "namespaceName": String,
        /// The description.
        Optional namespace_desc "namespaceDesc": String,
        /// A user who may read the parent, and gets read and write permission in the child.
        Optional username "username": String,
    }
}
