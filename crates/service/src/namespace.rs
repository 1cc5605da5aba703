//! Operations on namespaces.

pub mod link;
pub mod quota;
pub mod settings;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::base::dependencies::SharedDependencies;
use super::base::error_mapping::{table_read_error, unexpected_outcome_error};
use super::base::replicated_log::ReplicatedLog;
use crate::base::caller::Caller;
use domain::kinds::StoredKind;
use domain::model::{NamespaceId, Reason, validate};
use domain::namespace::{Link, NamespaceError, NamespaceFields, Summary};
use domain::state::{Command, Outcome, Reader};
use engine::clock;
use engine::error::{Error, Result};

/// Maximum length of a namespace description, in characters.
const DESCRIPTION_LENGTH_MAX: usize = 256;

/// The service that manages the namespaces of the cluster.
#[derive(Clone, Debug)]
pub struct Namespaces {
    log: ReplicatedLog,
    state: Arc<Reader>,
}

impl Namespaces {
    /// Creates the namespace service.
    pub fn new(shared: &SharedDependencies) -> Namespaces {
        Namespaces {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
        }
    }

    /// All namespaces, the default one first.
    pub fn all(&self) -> Vec<Summary> {
        self.state.namespaces()
    }

    /// The namespaces that have configs, whether or not they were created.
    pub fn with_configs(&self) -> Vec<NamespaceId> {
        self.state.config_namespaces()
    }

    /// Implicit namespaces: those that were never created, but have configs, prompts or skills. Blocks the thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn implicit_namespaces(&self) -> Result<Vec<Summary>> {
        let mut ids: BTreeSet<_> = self.state.config_namespaces().into_iter().collect();
        let resources = self.state.for_each_resource(|key, _| ids.extend([key.namespace]));
        resources.map_err(table_read_error)?;
        ids.retain(|id| self.state.namespace(id).is_none());
        let summary = |id: NamespaceId| {
            let mut config_count = 0;
            self.state.for_each_key(&id, |_| config_count += 1);
            Summary {
                name: id.as_str().to_owned(),
                id,
                description: String::new(),
                config_count,
                quota: domain::namespace::NOMINAL_CONFIG_QUOTA,
                kind: 2,
                link: None,
            }
        };
        Ok(ids.into_iter().map(summary).collect())
    }

    /// A namespace by ID.
    ///
    /// # Errors
    /// The namespace does not exist.
    pub fn get(&self, id: &str) -> Result<Summary> {
        self.state
            .namespace(&NamespaceId::new(id))
            .ok_or_else(|| Error::NoNamespace { id: id.to_owned() })
    }

    /// The number of resources of each kind in a namespace, which may be implicit. Blocks the thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn resource_counts(&self, id: &NamespaceId) -> Result<BTreeMap<StoredKind, usize>> {
        self.state.object_counts(id).map_err(table_read_error)
    }

    /// True if a namespace has this ID.
    pub fn exists(&self, id: &str) -> bool {
        self.get(id).is_ok()
    }

    /// Creates a namespace. If the ID is blank, a random UUID is used. A dry run only validates the ID and name.
    ///
    /// # Errors
    /// The ID or the name is invalid, the ID is taken, or the Raft write fails.
    pub async fn create(&self, id: &str, name: &str, description: &str, caller: &Caller) -> Result<()> {
        let id = if id.trim().is_empty() {
            uuid_v4(rand::random())
        } else {
            id.trim().to_owned()
        };
        let key = NamespaceId::new(&id);
        if key.is_default() {
            return Err(Error::NamespaceTaken { id });
        }
        let wanted = validated_namespace(key, name, description)?;
        if caller.release_options.is_dry_run {
            return Ok(());
        }
        match self.log.propose(caller, Command::NamespaceCreate(wanted)).await? {
            Outcome::NamespaceDone => Ok(()),
            Outcome::NamespaceRefused(NamespaceError::Exists | NamespaceError::BuiltIn) => {
                Err(Error::NamespaceTaken { id })
            }
            Outcome::NamespaceRefused(rejection) => Err(Error::NamespaceIllegal(rejection.to_string())),
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Changes name and description of a namespace. It is not an error if the namespace does not exist, as in Nacos.
    ///
    /// # Errors
    /// The name is invalid, or the Raft write fails.
    pub async fn update(&self, id: &str, name: &str, description: &str, caller: &Caller) -> Result<()> {
        let key = NamespaceId::new(id);
        let wanted = validated_namespace(key.clone(), name, description)?;
        if key.is_default() {
            return Ok(());
        }
        match self.log.propose(caller, Command::NamespaceUpdate(wanted)).await? {
            Outcome::NamespaceDone | Outcome::NamespaceRefused(_) => Ok(()),
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Sets or ends the link of a namespace to its parent. Nothing is written if the namespace has this link already.
    ///
    /// # Errors
    /// The link is not allowed, or the Raft write fails.
    pub async fn set_link(&self, id: &NamespaceId, link: Option<Link>, caller: &Caller) -> Result<()> {
        if self.state.namespace_links().get(id.as_str()) == link.as_ref() {
            return Ok(());
        }

        let command = Command::NamespaceLink { id: id.clone(), link };
        match self.log.propose(caller, command).await? {
            Outcome::NamespaceDone => Ok(()),
            rejection => Err(link_rejection_error(id, rejection)),
        }
    }

    /// Checks that a namespace may get a parent. The other registry of a sync would not have the link.
    pub fn check_not_synced(&self, id: &NamespaceId) -> Result<()> {
        if self
            .state
            .sync_task()
            .is_some_and(|task| task.includes_namespace(id))
        {
            return Err(Error::Conflict(format!(
                "namespace {id} is synced with another registry, so it cannot get a parent: finish the sync first"
            )));
        }
        Ok(())
    }

    /// Deletes a namespace but not its content, and ends its link. Nothing happens if it does not exist or is the
    /// default one, as in Nacos.
    ///
    /// # Errors
    /// The namespace is a parent, or the Raft write fails.
    pub async fn delete(&self, id: &str, caller: &Caller) -> Result<()> {
        let key = NamespaceId::new(id);
        if key.is_default() {
            return Ok(());
        }
        match self.log.propose(caller, Command::NamespaceDelete(key)).await? {
            Outcome::NamespaceRefused(NamespaceError::HasChildren) => Err(Error::Conflict(format!(
                "namespace {id} cannot be deleted, because other namespaces inherit from it: end their links first"
            ))),
            Outcome::NamespaceDone | Outcome::NamespaceRefused(_) => Ok(()),
            other => Err(unexpected_outcome_error(other)),
        }
    }
}

fn link_rejection_error(id: &NamespaceId, rejection: Outcome) -> Error {
    match rejection {
        Outcome::NamespaceRefused(NamespaceError::Missing) => Error::NoNamespace { id: id.to_string() },
        Outcome::NamespaceRefused(NamespaceError::Exists) => Error::NamespaceTaken { id: id.to_string() },
        Outcome::NamespaceRefused(NamespaceError::BuiltIn) => {
            Error::Invalid("the namespace public can be a parent, but cannot have one".to_owned())
        }
        Outcome::NamespaceRefused(reason) => {
            Error::Invalid(format!("failed to set the parent of namespace {id}: {reason}"))
        }
        Outcome::ApprovalMissing => Error::rejected(
            Reason::ApprovalRequired,
            format!(
                "namespace {id} or one of its descendants has approval rules, so its parent can only be changed in an \
                 emergency: add --emergency, which needs the role ROLE_EMERGENCY"
            ),
        ),
        other => unexpected_outcome_error(other),
    }
}

fn validated_namespace(id: NamespaceId, name: &str, description: &str) -> Result<NamespaceFields> {
    let id_is_possible = validate::namespace_id(id.as_str()).is_ok();
    if !id_is_possible {
        return Err(Error::NamespaceIllegal(format!(
            "namespaceId [{}] mismatch the pattern",
            id.as_str()
        )));
    }
    if name.trim().is_empty() || validate::namespace_name(name).is_err() {
        return Err(Error::NamespaceIllegal(format!(
            "namespaceName [{name}] contains illegal char"
        )));
    }
    if description.chars().count() > DESCRIPTION_LENGTH_MAX {
        return Err(Error::NamespaceIllegal(format!(
            "namespaceDesc is longer than {DESCRIPTION_LENGTH_MAX} characters"
        )));
    }
    let name = name.to_owned();
    let description = description.to_owned();
    Ok(NamespaceFields {
        id,
        name,
        description,
        now_ms: clock::wall_ms(),
    })
}

/// Builds a version 4 UUID (RFC 9562 §5.4) from 128 random bits.
fn uuid_v4(random: u128) -> String {
    let bits = random & !(0xf << 76) & !(0x3 << 62) | (0x4 << 76) | (0x2 << 62);
    let hex = format!("{bits:032x}");
    let part = |from: usize, to: usize| hex.get(from..to).unwrap_or_default();
    format!(
        "{}-{}-{}-{}-{}",
        part(0, 8),
        part(8, 12),
        part(12, 16),
        part(16, 20),
        part(20, 32)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_ids_are_version_4_uuids() {
        assert_eq!(uuid_v4(0), "00000000-0000-4000-8000-000000000000");
        assert_eq!(uuid_v4(u128::MAX), "ffffffff-ffff-4fff-bfff-ffffffffffff");
        assert!(validate::namespace_id(&uuid_v4(7)).is_ok());
    }

    #[test]
    fn ids_names_and_descriptions_are_checked() {
        let check = |id: &str, name: &str, text: &str| {
            validated_namespace(NamespaceId::new(id), name, text).map(drop)
        };
        assert_eq!(check("a", "n", ""), Ok(()));
        assert_eq!(check("a", "名", "any text: #$%"), Ok(()));
        for (id, name) in [("a b", "n"), ("a", "n#"), ("a", " "), ("a", "")] {
            assert!(
                matches!(check(id, name, ""), Err(Error::NamespaceIllegal(_))),
                "{id:?} {name:?}"
            );
        }
        assert!(check("a", "n", &"d".repeat(DESCRIPTION_LENGTH_MAX + 1)).is_err());
    }
}
