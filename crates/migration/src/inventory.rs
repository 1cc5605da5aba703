//! Finds the items that this cluster has and a source does not. A source yields only what exists, so a deletion or a
//! revocation is visible only in such a comparison.

use std::collections::BTreeSet;

use domain::access::normalize_pattern;
use domain::model::address::join_host_port;
use domain::model::text::shell_word;
use serde::{Deserialize, Serialize};

use crate::batcher::ImportFilter;
use crate::difference::{Difference, Finding};
use crate::item::{Item, ItemName, SourceEvent};
use crate::notice::Topic;

/// The route that returns the [`Inventory`] of a cluster.
pub const INVENTORY_API_PATH: &str = "/v3/console/rnacos/import/inventory";

/// What this cluster stores, and how each item is related to one source.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ImportInventory")]
#[serde(rename_all = "camelCase")]
pub struct Inventory {
    /// The stored items.
    pub items: Vec<StoredItem>,
    /// The comparable names of the users, roles and permissions that an import from the source has created, including
    /// those that were removed since.
    pub imported_accounts: BTreeSet<String>,
}

/// An item of this cluster, without its values.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StoredItem {
    kind: ItemKind,
    /// The namespace ID, which is empty for the default namespace; null for a user, role or permission.
    namespace: Option<String>,
    /// The name of the item in reports.
    label: String,
    /// The names under which the item is compared with those of the source.
    names: Vec<String>,
    /// The command that removes the item.
    removal: String,
    /// What it means if the source does not have the item.
    if_missing: Difference,
    /// Whether the source can lack the item without having deleted it, because it is another registry or an older copy.
    is_doubtful: bool,
}

/// The kinds of items that a source can list completely.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[schemars(rename = "ImportItemKind")]
#[serde(rename_all = "camelCase")]
pub enum ItemKind {
    /// Namespaces.
    Namespace,
    /// Links of namespaces to their parents.
    Link,
    /// Stable versions of configs.
    Config,
    /// Gray versions of configs.
    Gray,
    /// Persistent instances.
    Instance,
    /// Users.
    User,
    /// Roles of users.
    Role,
    /// Permissions of roles.
    Permission,
}

/// The names of everything that a source has yielded.
#[derive(Clone, Debug, Default)]
pub struct SourceListing {
    names: BTreeSet<String>,
    /// The labels of the items that the source has, but could not read.
    unread: BTreeSet<String>,
    namespaces: BTreeSet<String>,
    listed_kinds: BTreeSet<ItemKind>,
    /// Whether a read has failed that may have hidden any number of items.
    is_partial: bool,
    has_hidden_namespaces: bool,
}

impl StoredItem {
    /// Describes an item. Returns `None` for the kinds that no source lists completely.
    pub fn new(item: &Item, if_missing: Difference) -> Option<StoredItem> {
        let kind = match item {
            Item::Namespace(_) => ItemKind::Namespace,
            Item::Link(_) => ItemKind::Link,
            Item::Config(_) => ItemKind::Config,
            Item::Gray(_) => ItemKind::Gray,
            Item::Instance(_) => ItemKind::Instance,
            Item::User(_) => ItemKind::User,
            Item::Role(_) => ItemKind::Role,
            Item::Permission(_) => ItemKind::Permission,
            Item::Service(_) | Item::Resource(_) => return None,
        };
        Some(StoredItem {
            kind,
            namespace: item.namespace().map(str::to_owned),
            label: item.label(),
            names: comparable_names(item),
            removal: removal_command(item)?,
            if_missing,
            is_doubtful: false,
        })
    }

    /// Sets whether the source can lack the item without having deleted it.
    #[must_use]
    pub fn with_doubt(self, is_doubtful: bool) -> StoredItem {
        StoredItem { is_doubtful, ..self }
    }

    /// A file may come from another registry than an earlier one of the same name.
    fn describe_absence(&self, is_source_running: bool) -> String {
        let removal = &self.removal;
        match self.if_missing {
            Difference::Outdated if self.is_doubtful || !is_source_running => format!(
                "is missing in the source, which may be another registry or an older copy; only if it was deleted on \
                 purpose, run `{removal}`"
            ),
            Difference::Outdated => {
                format!("was copied from the source, which no longer has it; remove it with `{removal}`")
            }
            Difference::ChangedInTarget => {
                format!(
                    "was deleted in the source, but changed in this cluster; to remove it, run `{removal}`"
                )
            }
            Difference::Unrelated | Difference::Unverifiable => {
                format!("exists only in this cluster; if it should not, run `{removal}`")
            }
        }
    }
}

impl SourceListing {
    /// Records an event of the source.
    pub fn record(&mut self, event: &SourceEvent) {
        match event {
            SourceEvent::Item(item) => {
                self.names.extend(comparable_names(item));
                self.namespaces.extend(item.namespace().map(str::to_owned));
            }
            SourceEvent::Skipped(skipped) if skipped.is_failure => {
                let kind = skipped.what.split(' ').next().unwrap_or_default();
                self.is_partial |= !["config", "variant", "permission", "prompt", "skill"].contains(&kind);
                self.unread.insert(skipped.what.clone());
            }
            SourceEvent::Notice(Topic::UntoldNamespaces, _) => self.has_hidden_namespaces = true,
            SourceEvent::Listed(kind) => drop(self.listed_kinds.insert(*kind)),
            SourceEvent::Skipped(_) | SourceEvent::Configs(_) | SourceEvent::Notice(..) => {}
        }
    }

    /// The selected items of the inventory that the source does not have. A config or instance that was never copied
    /// is included only for a running registry, because a file is often just a part of the data.
    pub fn find_missing(
        &self,
        inventory: &Inventory,
        filter: &ImportFilter,
        is_running: bool,
    ) -> Vec<Finding> {
        let mut findings = Vec::new();
        for item in &inventory.items {
            if !self.is_missing(item) || !self.is_reported(item, filter, is_running) {
                continue;
            }
            let (difference, reason) = if self.is_partial {
                let reason = "was not found in the source, which could not be read completely";
                (Difference::Unverifiable, reason.to_owned())
            } else {
                (item.if_missing, item.describe_absence(is_running))
            };
            findings.push(Finding {
                item: item.label.clone(),
                reason,
                difference,
            });
        }
        findings
    }

    fn is_missing(&self, item: &StoredItem) -> bool {
        let is_yielded = item.names.iter().all(|name| self.names.contains(name));
        let is_used_namespace = item.kind == ItemKind::Namespace
            && item
                .namespace
                .as_ref()
                .is_some_and(|id| self.namespaces.contains(id));
        let is_unread = self.unread.contains(&item.label);
        self.listed_kinds.contains(&item.kind) && !is_yielded && !is_used_namespace && !is_unread
    }

    fn is_reported(&self, item: &StoredItem, filter: &ImportFilter, is_running: bool) -> bool {
        let Some(namespace) = &item.namespace else {
            return filter.includes_users();
        };
        let has_namespace = namespace.is_empty() || self.namespaces.contains(namespace);
        let is_relevant = if item.if_missing == Difference::Unrelated {
            is_running && has_namespace
        } else {
            has_namespace || !self.has_hidden_namespaces
        };
        is_relevant && filter.includes_namespace(namespace)
    }
}

/// The names of an item that are the same in all registries. A permission has one for each action.
pub fn comparable_names(item: &Item) -> Vec<String> {
    match item {
        Item::Role(binding) => vec![role_name(&format!("{} {}", binding.role, binding.user))],
        Item::Permission(permission) => {
            let resource = normalize_pattern(&permission.resource);
            permission_names(&format!("{} {resource}", permission.role), &permission.action)
        }
        _ => vec![item.label()],
    }
}

/// The comparable name of a role binding, given as `ROLE USER`.
pub fn role_name(role_and_user: &str) -> String {
    format!("role {role_and_user}")
}

/// The comparable names of a permission, given as `ROLE RESOURCE` and its actions.
pub fn permission_names(role_and_resource: &str, actions: &str) -> Vec<String> {
    let name = |action| format!("permission {role_and_resource} {action}");
    actions.chars().map(name).collect()
}

/// The command that removes an item; `None` if there is none.
pub fn removal_command(item: &Item) -> Option<String> {
    let named = |name: &ItemName| {
        let [name, group, namespace] = [&*name.name, &*name.group, name.public_namespace()].map(shell_word);
        format!("{name} -g {group} -n {namespace}")
    };
    let arguments = match item {
        Item::Namespace(namespace) => format!("namespace rm {}", shell_word(&namespace.id)),
        Item::Link(child) => format!("namespace parent {} --none", shell_word(&child.namespace)),
        Item::Config(config) => format!("config rm {}", named(&config.name)),
        Item::Gray(gray) => format!(
            "config gray stop {} --gray {}",
            named(&gray.config.name),
            shell_word(&gray.gray_name)
        ),
        Item::Instance(instance) => format!(
            "service deregister {} {}",
            named(&instance.name),
            shell_word(&join_host_port(&instance.ip, instance.port))
        ),
        Item::User(user) => format!("user delete {}", shell_word(&user.user)),
        Item::Role(binding) => format!(
            "role remove {} {}",
            shell_word(&binding.role),
            shell_word(&binding.user)
        ),
        Item::Permission(permission) => format!(
            "permission revoke {} {} {}",
            shell_word(&permission.role),
            shell_word(&permission.resource),
            shell_word(&permission.action)
        ),
        Item::Service(_) | Item::Resource(_) => return None,
    };
    Some(format!("rnacos {arguments}"))
}
