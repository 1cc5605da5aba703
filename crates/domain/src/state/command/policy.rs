//! How the server treats each command: auditing, read-only namespaces, release IDs, approvals and full disks.

use super::{Command, NamingCommand, SecretEdit, access};
use crate::config::Removal;
use crate::config::batch::BatchStepOperation;
use crate::kinds::StoredKind;
use crate::model::NamespaceId;
use crate::state::{FEATURE_LEVEL_FLOOR, audit};

impl Command {
    /// Returns whether this is an administrative change, whose author the audit log records: a change to namespaces,
    /// service settings, switches, users or permissions. For configs, see [`Command::changes_configs`].
    pub fn is_administrative_change(&self) -> bool {
        audit::describe_command(self, FEATURE_LEVEL_FLOOR).is_some()
    }

    /// Returns the namespaces whose configs or persistent instances this command changes, and any namespace that it
    /// deletes or links. Excludes changes to settings, which are local to each cluster, and removals of gray versions, which are
    /// never copied.
    pub fn changed_namespaces(&self) -> Vec<NamespaceId> {
        match self {
            Command::ConfigPut(publish) => vec![publish.key.namespace_id()],
            Command::ConfigRemove(removal) if removal.gray_name.is_some() => Vec::new(),
            Command::ConfigRemove(removal) => vec![removal.key.namespace_id()],
            Command::ConfigRemoveBatch { configs, .. } => {
                configs.iter().map(|(key, _)| key.namespace_id()).collect()
            }
            Command::ConfigBatch(steps) => {
                let steps = steps.iter().filter(|step| !step.removes_gray_version());
                steps.map(|step| step.key().namespace_id()).collect()
            }
            Command::SyncWrite(write) => write.1.changed_namespaces(),
            Command::NamespaceDelete(id) | Command::NamespaceLink { id, .. } => vec![id.clone()],
            Command::Secret(edit) => match &**edit {
                (id, SecretEdit::Put(_) | SecretEdit::Copy(_) | SecretEdit::Release(..)) => {
                    vec![id.namespace.clone()]
                }
                (_, SecretEdit::Remove | SecretEdit::Export(_)) => Vec::new(),
            },
            Command::Naming(
                NamingCommand::InstancePut { service, .. } | NamingCommand::InstanceRemove { service, .. },
            ) => vec![service.namespace_id()],
            Command::Naming(NamingCommand::Health(results)) => {
                let services = results.iter().map(|(service, ..)| service);
                services.map(|service| service.namespace_id()).collect()
            }
            Command::OpenSession
            | Command::ConfigAdopt { .. }
            | Command::NamespaceCreate(_)
            | Command::NamespaceUpdate(_)
            | Command::TrimHistory { .. }
            | Command::TrimAudit { .. }
            | Command::RaiseFeatureLevel(_)
            | Command::Naming(
                NamingCommand::ServiceCreate { .. }
                | NamingCommand::ServicePut { .. }
                | NamingCommand::ServiceRemove(_)
                | NamingCommand::ClusterPut { .. }
                | NamingCommand::OverridePut { .. }
                | NamingCommand::Sweep { .. }
                | NamingCommand::SwitchPut { .. },
            )
            | Command::Access(_)
            | Command::Lock(_)
            | Command::Follow(_)
            | Command::Resource(_) => Vec::new(),
            Command::Proposal(edit) => edit
                .proposed_changes()
                .iter()
                .map(crate::proposal::ProposedChange::namespace)
                .collect(),
        }
    }

    /// Returns whether this command changes configs, a prompt or a skill, so that its rows get a release ID.
    pub(in crate::state) fn needs_release_id(&self) -> bool {
        match self {
            Command::ConfigPut(_)
            | Command::ConfigRemove(_)
            | Command::ConfigRemoveBatch { .. }
            | Command::ConfigBatch(_)
            | Command::Resource(_) => true,
            Command::Proposal(edit) => matches!(edit.edit, crate::proposal::Edit::Publish { .. }),
            _ => false,
        }
    }

    /// Returns whether the command changes configs directly, and not through a proposal.
    pub fn changes_configs(&self) -> bool {
        matches!(
            self,
            Command::ConfigPut(_)
                | Command::ConfigRemove(_)
                | Command::ConfigRemoveBatch { .. }
                | Command::ConfigBatch(_)
        )
    }

    /// Returns whether an approval rule can apply to this command.
    pub fn may_require_approval(&self) -> bool {
        matches!(
            self,
            Command::ConfigPut(_)
                | Command::ConfigRemove(_)
                | Command::ConfigRemoveBatch { .. }
                | Command::ConfigBatch(_)
                | Command::NamespaceDelete(_)
                | Command::NamespaceLink { .. }
                | Command::Resource(_)
                | Command::Proposal(_)
        )
    }

    /// Returns whether the command is accepted when the disk is nearly full. That is true for commands that delete a
    /// [removable kind](StoredKind::is_removable_on_full_disk), and for `OpenSession` and `RaiseFeatureLevel`, without
    /// which a node could not propose them.
    pub fn is_allowed_on_full_disk(&self) -> bool {
        use crate::follow::SyncEdit as FollowEdit;
        use StoredKind as K;
        let removes = StoredKind::is_removable_on_full_disk;
        match self {
            Command::Lock(edit) => {
                !matches!(**edit, crate::lock::LockEdit::Acquire { .. }) && removes(K::Lock)
            }
            Command::Follow(edit) => {
                matches!(**edit, FollowEdit::SetPhase(_) | FollowEdit::End) && removes(K::Follow)
            }
            Command::Resource(put) => {
                let mut contents = put.contents.iter();
                let drops_versions =
                    !put.contents.is_empty() && contents.all(|(_, content)| content.is_none());
                (put.resource.is_none() || drops_versions) && removes(put.key.kind.into())
            }
            Command::ConfigBatch(steps) => steps.iter().all(|step| {
                matches!(step.change, BatchStepOperation::Remove(_))
                    && removes(K::from_config_group(step.key().group()))
            }),
            Command::Proposal(edit) => edit.is_allowed_on_full_disk() && removes(K::Proposal),
            Command::Secret(edit) => edit.1 == SecretEdit::Remove && removes(K::Secret),
            Command::SyncWrite(write) => write.1.is_allowed_on_full_disk(),
            Command::OpenSession | Command::RaiseFeatureLevel(_) => true,
            Command::ConfigRemove(Removal {
                gray_name: Some(_), ..
            }) => removes(K::Gray),
            Command::ConfigRemove(removal) => removes(K::from_config_group(removal.key.group())),
            Command::ConfigRemoveBatch { .. } => removes(K::Config),
            Command::NamespaceDelete(_) => removes(K::Namespace),
            Command::TrimHistory { .. } => removes(K::History),
            Command::TrimAudit { .. } => removes(K::Audit),
            Command::Naming(NamingCommand::InstanceRemove { .. }) => removes(K::Instance),
            Command::Naming(NamingCommand::ServiceRemove(_)) => removes(K::Service),
            Command::Naming(NamingCommand::Sweep { .. }) => removes(K::Service) && removes(K::Override),
            Command::Naming(NamingCommand::SwitchPut { name, value, .. }) => {
                value.is_empty() && removes(K::from_switch_name(name))
            }
            Command::Access(edit) => access::deleted_object_kind(edit).is_some_and(removes),
            Command::ConfigPut(_)
            | Command::ConfigAdopt { .. }
            | Command::NamespaceLink { .. }
            | Command::NamespaceCreate(_)
            | Command::NamespaceUpdate(_)
            | Command::Naming(
                NamingCommand::InstancePut { .. }
                | NamingCommand::Health(_)
                | NamingCommand::ServiceCreate { .. }
                | NamingCommand::ServicePut { .. }
                | NamingCommand::ClusterPut { .. }
                | NamingCommand::OverridePut { .. },
            ) => false,
        }
    }
}
