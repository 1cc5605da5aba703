//! Counts the objects of each kind in a namespace.

use std::collections::BTreeMap;

use storage::Table;

use super::{ReadError, Reader};
use crate::kinds::{StorageLocation, StoredKind, document, tables};
use crate::model::NamespaceId;
use crate::proposal::{Proposal, ProposalStatus};

impl Reader {
    /// Returns the number of objects in a namespace for each [namespaced kind](StoredKind::is_namespaced). Only open
    /// proposals are counted.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn object_counts(&self, namespace: &NamespaceId) -> Result<BTreeMap<StoredKind, usize>, ReadError> {
        let kinds = StoredKind::ALL.iter().filter(|kind| kind.is_namespaced());
        kinds
            .map(|&kind| Ok((kind, self.count_objects(kind, namespace)?)))
            .collect()
    }

    /// Whether the state has only what a new cluster stores for itself.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn is_empty(&self) -> Result<bool, ReadError> {
        use StoredKind as K;
        let view = self.tables()?;
        for kind in K::ALL {
            // Changes of switches and login settings leave an audit row.
            if matches!(
                kind,
                K::Membership | K::Session | K::SigningSecret | K::Switch | K::LoginSetting
            ) {
                continue;
            }
            let (tables, prefix) = match kind.storage_location() {
                StorageLocation::Tables(tables) => (tables, ""),
                StorageLocation::Prefix(tables, prefix) => (tables, prefix),
                StorageLocation::Groups(_) => continue,
            };
            for &table in tables {
                if view.scan(table, prefix.as_bytes()).next().transpose()?.is_some() {
                    return Ok(false);
                }
            }
        }
        self.check_not_reloading(true)
    }

    fn count_objects(&self, kind: StoredKind, namespace: &NamespaceId) -> Result<usize, ReadError> {
        use StoredKind as K;
        let id = namespace.as_str();
        Ok(match kind {
            K::Namespace => usize::from(!namespace.is_default() && self.namespace(namespace).is_some()),
            K::Config | K::McpServer | K::Agent => {
                let is_counted = |group: &str| match kind.storage_location() {
                    StorageLocation::Groups(groups) => groups.first() == Some(&group),
                    StorageLocation::Tables(_) | StorageLocation::Prefix(..) => {
                        K::from_config_group(group) == kind
                    }
                };
                let mut count = 0;
                self.for_each_key(namespace, |key| count += usize::from(is_counted(key.group())));
                count
            }
            K::Gray => self.count_rows(tables::GRAY_VERSIONS, &[id])?,
            K::History => self.count_rows(tables::HISTORY_RANGES, &[id])?,
            K::Prompt => self.count_rows(tables::AI_RESOURCES, &["prompt", id])?,
            K::Skill => self.count_rows(tables::AI_RESOURCES, &["skill", id])?,
            K::Secret => self.secrets().in_namespace(namespace).count(),
            K::Service => self.count_rows(tables::SERVICES, &[id])?,
            K::Instance => self.count_rows(tables::INSTANCES, &[id])?,
            K::Override => self.count_rows(tables::OVERRIDES, &[id])?,
            K::Proposal => {
                let is_counted =
                    |one: &&Proposal| one.phase == ProposalStatus::Open && affects_namespace(one, namespace);
                self.proposals()?.iter().filter(is_counted).count()
            }
            K::ApprovalRule => self.approval_rules().for_namespace(namespace).len(),
            K::SyntaxRule | K::NamespaceSetting | K::Quota => {
                let is_counted = |name: &&str| {
                    document::namespace_from_document_name(name) == Some(namespace.as_public_str())
                };
                self.documents().names(kind).filter(is_counted).count()
            }
            K::Membership
            | K::Session
            | K::Switch
            | K::Webhook
            | K::ClientLimit
            | K::User
            | K::Role
            | K::Permission
            | K::Token
            | K::LoginSetting
            | K::SigningSecret
            | K::Logout
            | K::Audit
            | K::Lock
            | K::Follow => 0,
        })
    }

    /// Returns the number of rows whose keys start with these strings, each followed by a zero byte.
    fn count_rows(&self, table: Table, parts: &[&str]) -> Result<usize, ReadError> {
        let prefix = parts.join("\0") + "\0";
        let mut count = 0;
        for row in self.tables()?.scan(table, prefix.as_bytes()) {
            row?;
            count += 1;
        }
        self.check_not_reloading(count)
    }
}

fn affects_namespace(proposal: &Proposal, namespace: &NamespaceId) -> bool {
    let of_configs = proposal.configs.iter().map(|config| &config.namespace_id);
    let of_rules = proposal.rules.iter().map(|rules| &rules.namespace_id);
    of_configs
        .chain(of_rules)
        .any(|id| NamespaceId::new(id) == *namespace)
}
