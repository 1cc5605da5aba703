//! Commands of the replicated state machine and their encoding in the log.

mod access;
mod batch;
mod follow;
mod imported_history;
mod lock;
mod naming;
mod prompts_and_skills;
mod proposal;
mod secret;
pub(super) mod sync_base;

use bytes::Bytes;
use prost::Message;
use proto::command as wire;
use raft::{Boot, Incarnation, NodeId};

pub(super) use access::{account_from_wire, account_to_wire};
pub(super) use batch::{from_wire as batch_from_wire, to_wire as batch_to_wire};
pub(super) use follow::{sync_record_from_wire, sync_record_to_wire, task_from_wire, task_to_wire};
pub use naming::NamingCommand;
pub(super) use naming::{
    cluster_from_wire, cluster_to_wire, instance_from_wire, instance_to_wire, metadata_from_wire,
    metadata_to_wire, service_from_wire, service_to_wire,
};
pub(super) use prompts_and_skills::{
    from_wire as put_from_wire, resource_from_wire, resource_to_wire, to_wire as put_to_wire,
};
pub use proposal::ProposalEdit;
pub use secret::{SecretEdit, decode_secret, encode_secret};

use crate::access::DirectoryEdit;
use crate::ai::prompts_and_skills::AiResourceWrite;
use crate::config::batch::{BatchStep, BatchStepOperation};
use crate::config::gray_base::BaseUpdate;
use crate::config::{
    Authorship, ConfigId, GrayRule, Publish, PublishPrecondition, Removal, RuleKind, VersionSelector,
};
use crate::kinds::StoredKind;
use crate::model::{ConfigKey, ConfigType, Md5, NamespaceId, OperationId};
use crate::namespace::NamespaceFields;
use crate::secret::SecretId;
use crate::state::{FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MIN, Feature};

/// Version of the command encoding (envelope), stored in the first byte of every command.
pub const ENVELOPE_VERSION: u8 = 1;

// The limits below are part of the Raft log format, see the note in `state.rs`.

/// Maximum number of configs that one command removes.
pub const REMOVE_BATCH_MAX: usize = 4_096;

/// Maximum number of instances, services or health check results in one naming command. Each is read from the tables
/// while applying, which takes about 5 ms for a full batch.
pub const NAMING_BATCH_MAX: usize = 1_024;
/// Maximum number of lock timeouts (of leases or waiting clients) in one command.
pub const LOCK_EXPIRIES_MAX: usize = 1_024;
/// Maximum number of imported history entries in one publish.
pub const IMPORTED_HISTORY_MAX: usize = 1_000;
/// Maximum number of changes in a batch of configs.
pub const BATCH_STEPS_MAX: usize = 1_000;
/// Maximum length in bytes of a naming switch's value.
pub const NAMING_SWITCH_BYTES_MAX: usize = 16 << 10;

/// A change of the replicated state.
///
/// Commands are deterministic. The proposer puts times, hashes and random IDs into the command; applying it depends
/// only on these, the state and the log index.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// Opens the deduplication session identified by the operation ID. Must be the first command of a session.
    OpenSession,
    /// Publishes the stable version or a gray version of a config.
    ConfigPut(Box<Publish>),
    /// Removes the stable version or a gray version of a config.
    ConfigRemove(Removal),
    /// Removes the stable versions of several configs that were selected from a listing.
    ConfigRemoveBatch {
        /// The configs to remove, at most [`REMOVE_BATCH_MAX`]. A config with a different ID was deleted and recreated
        /// after the listing, and is kept.
        configs: Vec<(ConfigKey, ConfigId)>,
        /// Author, time, client address and reason of the change.
        authorship: Authorship,
    },
    /// Atomically publishes and removes up to [`BATCH_STEPS_MAX`] config versions.
    ConfigBatch(Vec<BatchStep>),
    /// Changes a prompt or a skill.
    Resource(Box<AiResourceWrite>),
    /// Changes a proposal or the approval rules.
    Proposal(Box<ProposalEdit>),
    /// Stores, copies or removes a secret, or records its export.
    Secret(Box<(SecretId, SecretEdit)>),
    /// Creates a namespace.
    NamespaceCreate(NamespaceFields),
    /// Renames a namespace.
    NamespaceUpdate(NamespaceFields),
    /// Deletes a namespace. Configs and services in it remain.
    NamespaceDelete(NamespaceId),
    /// Removes history rows by age.
    TrimHistory {
        /// Removes the rows of full days (UTC) that ended before this time.
        before_ms: i64,
        /// Maximum number of rows to remove, itself limited by [`super::TRIM_ROWS_MAX`].
        rows_max: u32,
        /// The first history row to keep: it and all later rows are retained regardless of their age.
        retained: Option<HistoryRetentionBoundary>,
    },
    /// Raises the feature level. Proposed only when every member supports the new one.
    RaiseFeatureLevel(u32),
    /// Changes services or persistent instances.
    Naming(NamingCommand),
    /// Changes users, roles or permissions.
    Access(Box<DirectoryEdit>),
    /// Acquires, renews, releases or expires locks.
    Lock(Box<crate::lock::LockEdit>),
    /// Changes the registry sync task or its per-object sync state.
    Follow(Box<crate::follow::SyncEdit>),
    /// Executes another command if a synced item is unchanged, and stores its new base.
    SyncWrite(Box<(crate::follow::SyncGuard, Command)>),
    /// Removes audit rows by age.
    TrimAudit {
        /// Removes rows of changes made before this time.
        before_ms: i64,
        /// Maximum number of rows to remove, itself limited by [`super::TRIM_ROWS_MAX`].
        rows_max: u32,
    },
}

/// The first config history row in log order that has not expired. A later row with an older timestamp was written by a
/// node with a wrong clock, or was imported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryRetentionBoundary {
    /// ID of the history row.
    pub id: u64,
    /// Day on which the history row was written, in days since the Unix epoch.
    pub day: u64,
}

/// The type of a command's author, which determines how approval rules apply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AuthorType {
    /// An application, an unauthenticated client, the server itself, or unknown.
    #[default]
    Program,
    /// A user who has logged in.
    Person,
    /// The server, when it syncs changes from a remote registry.
    SyncWorker,
}

/// The user who issued a command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Author {
    /// Time on the proposing node's clock, as Unix time in milliseconds.
    pub now_ms: i64,
    /// The authenticated user; empty for an unauthenticated request.
    pub user: String,
    /// Remote address of the client's connection; empty for commands of the server itself.
    pub address: String,
    /// The type of the author.
    pub author_type: AuthorType,
    /// The reason for bypassing approvals in an emergency; empty otherwise.
    pub emergency: String,
    /// Set if the author wants the release ID returned in [`Outcome::Released`](super::Outcome::Released). The value is
    /// 0 in the first log entry of a release, and the ID of that entry in later ones.
    pub release: Option<u64>,
    /// The reason for a change of a prompt or a skill; config commands have their own reason field. Set only
    /// together with `release`. An import marks its changes of accounts with the reason `imported`.
    pub reason: String,
}

/// A command with its operation ID and author, as stored in the log.
#[derive(Clone, Debug, PartialEq)]
pub struct Envelope {
    /// Identifies the proposer and the operation.
    pub operation: Option<OperationId>,
    /// All operations of the deduplication session with a lower counter have completed and will not be proposed again.
    pub low_watermark: u64,
    /// Feature level needed by the command.
    pub level: u32,
    /// Who requested the command. Present from feature level 2 on.
    pub author: Option<Author>,
    /// The [revision](crate::access::Directory::revision) against which the proposer checked the author's permissions.
    /// Present from feature level 5 on.
    pub access_revision: Option<u64>,
    /// The command, or the reason why it cannot be executed.
    pub command: Result<Command, CommandError>,
}

/// Reason why an envelope or command cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// Written by a newer version of the server. This node must stop: if it skipped the command, its state would differ
    /// from that of other nodes.
    #[error("unknown command format version {0}; upgrade this node")]
    Version(u8),
    /// The kind of command is unknown to this version.
    #[error("unknown command type; upgrade this node")]
    Kind,
    /// The bytes are not a valid command envelope, or contain an invalid value.
    #[error("the command is malformed: {0}")]
    Malformed(&'static str),
}

impl Command {
    /// Encodes the command for the log.
    pub fn encode(&self, operation: OperationId, low_watermark: u64) -> Bytes {
        self.encode_with_author(None, operation, low_watermark)
    }

    /// Like [`Command::encode`], with an author.
    pub fn encode_with_author(
        &self,
        author: Option<&Author>,
        operation: OperationId,
        low_watermark: u64,
    ) -> Bytes {
        self.encode_with_access_revision(author, None, operation, low_watermark)
    }

    /// Like [`Command::encode_with_author`], but also records the [`Envelope::access_revision`] at which permissions
    /// were checked.
    pub fn encode_with_access_revision(
        &self,
        author: Option<&Author>,
        access_revision: Option<u64>,
        operation: OperationId,
        low_watermark: u64,
    ) -> Bytes {
        let envelope = wire::Envelope {
            operation: Some(wire::OperationId {
                node: operation.node.0,
                incarnation: operation.incarnation.0,
                boot: operation.boot.0,
                counter: operation.counter,
            }),
            low_watermark,
            level: self.required_feature_level(),
            sync_guard: match self {
                Command::SyncWrite(write) => Some(sync_base::encode_guard(&write.0)),
                _ => None,
            },
            access_revision,
            author: author.map(|author| wire::Author {
                now_ms: author.now_ms,
                user: author.user.clone(),
                address: author.address.clone(),
                standing: author.author_type as u32,
                emergency: author.emergency.clone(),
                release: author.release,
                reason: author.reason.clone(),
            }),
            command: Some(self.to_wire()),
        };
        let mut bytes = Vec::with_capacity(1 + envelope.encoded_len());
        bytes.push(ENVELOPE_VERSION);
        envelope.encode_raw(&mut bytes);
        bytes.into()
    }

    /// The feature level below which the state machine rejects this command.
    fn required_feature_level(&self) -> u32 {
        match self {
            // These take an older cluster to the floor.
            Command::OpenSession | Command::RaiseFeatureLevel(_) => FEATURE_LEVEL_MIN,
            _ => self.level_9_feature().map_or(FEATURE_LEVEL_FLOOR, Feature::level),
        }
    }

    fn level_9_feature(&self) -> Option<Feature> {
        match self {
            Command::Access(edit) if matches!(**edit, DirectoryEdit::LogOut { .. }) => Some(Feature::Logouts),
            Command::Access(edit) if matches!(**edit, DirectoryEdit::LoginDisabled(_)) => {
                Some(Feature::DisabledLogins)
            }
            _ => None,
        }
    }

    /// Returns whether this is an administrative change, whose author the audit log records: a change to namespaces,
    /// service settings, switches, users or permissions. Config commands carry their author in [`Authorship`] instead.
    pub fn is_administrative_change(&self) -> bool {
        super::audit::describe_command(self, Feature::AuditReasons.level()).is_some()
    }

    /// Returns the namespaces whose configs or persistent instances this command changes, and any namespace that it
    /// deletes. Excludes changes to settings, which are local to each cluster, and removals of gray versions, which are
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
            Command::NamespaceDelete(id) => vec![id.clone()],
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
    pub(super) fn needs_release_id(&self) -> bool {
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

    /// Returns whether an approval rule can apply to this command.
    pub fn may_require_approval(&self) -> bool {
        matches!(
            self,
            Command::ConfigPut(_)
                | Command::ConfigRemove(_)
                | Command::ConfigRemoveBatch { .. }
                | Command::ConfigBatch(_)
                | Command::NamespaceDelete(_)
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

    fn to_wire(&self) -> wire::envelope::Command {
        use wire::envelope::Command as Wire;
        match self {
            Command::SyncWrite(write) => write.1.to_wire(),
            Command::OpenSession => Wire::OpenSession(wire::OpenSession {}),
            Command::ConfigPut(publish) => Wire::ConfigPut(publish_to_wire(publish)),
            Command::ConfigRemove(removal) => Wire::ConfigRemove(removal_to_wire(removal)),
            Command::ConfigBatch(steps) => Wire::ConfigBatch(batch::to_wire(steps)),
            Command::Resource(put) => Wire::ResourcePut(prompts_and_skills::to_wire(put)),
            Command::Secret(edit) => Wire::SecretEdit(secret::to_wire(&edit.0, &edit.1)),
            Command::Proposal(edit) => Wire::ProposalEdit(proposal::to_wire(edit)),
            Command::ConfigRemoveBatch { configs, authorship } => {
                let numbered = |(key, id): &(ConfigKey, ConfigId)| wire::Numbered {
                    key: Some(key_to_wire(key)),
                    id: id.0,
                };
                Wire::ConfigRemoveBatch(wire::ConfigRemoveBatch {
                    configs: configs.iter().map(numbered).collect(),
                    origin: Some(authorship_to_wire(authorship)),
                })
            }
            Command::NamespaceCreate(wanted) => Wire::NamespaceCreate(wire::NamespaceCreate {
                id: wanted.id.as_str().into(),
                name: wanted.name.clone(),
                description: wanted.description.clone(),
                now_ms: wanted.now_ms,
            }),
            Command::NamespaceUpdate(wanted) => Wire::NamespaceUpdate(wire::NamespaceUpdate {
                id: wanted.id.as_str().into(),
                name: wanted.name.clone(),
                description: wanted.description.clone(),
                now_ms: wanted.now_ms,
            }),
            Command::NamespaceDelete(id) => Wire::NamespaceDelete(wire::NamespaceDelete {
                id: id.as_str().into(),
            }),
            Command::TrimHistory {
                before_ms,
                rows_max,
                retained,
            } => Wire::TrimHistory(wire::TrimHistory {
                before_ms: *before_ms,
                rows_max: *rows_max,
                retained: retained
                    .map(|HistoryRetentionBoundary { id, day }| wire::RetainedRow { nid: id, day }),
            }),
            Command::TrimAudit { before_ms, rows_max } => Wire::TrimAudit(wire::TrimAudit {
                before_ms: *before_ms,
                rows_max: *rows_max,
            }),
            Command::RaiseFeatureLevel(level) => {
                Wire::RaiseFeatureLevel(wire::RaiseFeatureLevel { level: *level })
            }
            Command::Naming(command) => command.to_wire(),
            Command::Access(edit) => Wire::AccessEdit(access::to_wire(edit)),
            Command::Lock(edit) => Wire::LockEdit(lock::to_wire(edit)),
            Command::Follow(edit) => Wire::FollowEdit(follow::to_wire(edit)),
        }
    }

    /// Keeps log replay deterministic: without [`Feature::LabelTerms`], gray rules in the Nacos 3.2 format were
    /// rejected as an unknown kind, so replaying an old log must reject them too.
    fn adapt_to_feature_level(mut self, level: u32) -> Command {
        if let Command::ConfigPut(publish) = &mut self
            && let VersionSelector::Gray { rule, .. } = &mut publish.version
            && gray_rule_entry_level(&rule.kind) > level
        {
            rule.kind = RuleKind::Other(rule.kind.as_str().into());
        }
        self
    }

    fn from_wire(command: wire::envelope::Command) -> Result<Command, CommandError> {
        use wire::envelope::Command as Wire;
        Ok(match command {
            Wire::OpenSession(_) => Command::OpenSession,
            Wire::ConfigPut(put) => Command::ConfigPut(Box::new(publish_from_wire(put)?)),
            Wire::ConfigRemove(remove) => Command::ConfigRemove(removal_from_wire(remove)?),
            Wire::ConfigBatch(batch) => Command::ConfigBatch(batch::from_wire(batch)?),
            Wire::ResourcePut(put) => Command::Resource(Box::new(prompts_and_skills::from_wire(put)?)),
            Wire::SecretEdit(edit) => Command::Secret(Box::new(secret::from_wire(edit)?)),
            Wire::ProposalEdit(edit) => Command::Proposal(Box::new(proposal::from_wire(edit)?)),
            Wire::ConfigRemoveBatch(batch) => {
                if batch.configs.len() > REMOVE_BATCH_MAX {
                    return Err(CommandError::Malformed("too many configs in a batch"));
                }
                let configs = batch.configs.into_iter();
                let configs = configs.map(|one| Ok((key_from_wire(one.key)?, ConfigId(one.id))));
                Command::ConfigRemoveBatch {
                    configs: configs.collect::<Result<_, CommandError>>()?,
                    authorship: authorship_from_wire(batch.origin)?,
                }
            }
            Wire::NamespaceCreate(wanted) => Command::NamespaceCreate(NamespaceFields {
                id: namespace_from_wire(&wanted.id)?,
                name: wanted.name,
                description: wanted.description,
                now_ms: wanted.now_ms,
            }),
            Wire::NamespaceUpdate(wanted) => Command::NamespaceUpdate(NamespaceFields {
                id: namespace_from_wire(&wanted.id)?,
                name: wanted.name,
                description: wanted.description,
                now_ms: wanted.now_ms,
            }),
            Wire::NamespaceDelete(delete) => Command::NamespaceDelete(namespace_from_wire(&delete.id)?),
            Wire::TrimHistory(trim) => Command::TrimHistory {
                before_ms: trim.before_ms,
                rows_max: trim.rows_max,
                retained: trim
                    .retained
                    .map(|wire::RetainedRow { nid, day }| HistoryRetentionBoundary { id: nid, day }),
            },
            Wire::TrimAudit(trim) => Command::TrimAudit {
                before_ms: trim.before_ms,
                rows_max: trim.rows_max,
            },
            Wire::RaiseFeatureLevel(raise) => Command::RaiseFeatureLevel(raise.level),
            Wire::LockEdit(edit) => Command::Lock(Box::new(lock::from_wire(edit)?)),
            Wire::FollowEdit(edit) => Command::Follow(Box::new(follow::from_wire(edit)?)),
            Wire::AccessEdit(edit) => Command::Access(Box::new(access::from_wire(edit)?)),
            naming => Command::Naming(NamingCommand::from_wire(naming)?),
        })
    }
}

impl Envelope {
    /// Decodes the payload of a log entry.
    ///
    /// # Errors
    /// Only if even the operation ID cannot be decoded. An error in the command itself is returned inside the envelope,
    /// because its operation ID is still recorded.
    pub fn decode(payload: &Bytes) -> Result<Envelope, CommandError> {
        match payload.first() {
            Some(&ENVELOPE_VERSION) => {}
            Some(&version) => return Err(CommandError::Version(version)),
            None => return Err(CommandError::Malformed("empty payload")),
        }
        let envelope = wire::Envelope::decode(payload.slice(1..))
            .map_err(|_cause| CommandError::Malformed("invalid envelope"))?;
        let operation = envelope.operation.map(|operation| OperationId {
            node: NodeId(operation.node),
            incarnation: Incarnation(operation.incarnation),
            boot: Boot(operation.boot),
            counter: operation.counter,
        });
        let command = envelope
            .command
            .ok_or(CommandError::Kind)
            .and_then(Command::from_wire)
            .map(|command| command.adapt_to_feature_level(envelope.level));
        let command = match envelope.sync_guard {
            Some(guard) => command.and_then(|command| {
                Ok(Command::SyncWrite(Box::new((
                    sync_base::decode_guard(guard)?,
                    command,
                ))))
            }),
            None => command,
        };
        Ok(Envelope {
            operation,
            low_watermark: envelope.low_watermark,
            level: envelope.level,
            access_revision: envelope.access_revision,
            author: envelope.author.map(|author| Author {
                now_ms: author.now_ms,
                user: author.user,
                address: author.address,
                author_type: match author.standing {
                    1 => AuthorType::Person,
                    2 => AuthorType::SyncWorker,
                    _ => AuthorType::Program,
                },
                emergency: author.emergency,
                release: author.release,
                reason: author.reason,
            }),
            command,
        })
    }
}

/// The feature level below which a log entry with this kind of rule is rejected.
fn gray_rule_entry_level(kind: &RuleKind) -> u32 {
    match kind {
        // Released versions check the level of label rules only before they propose the entry.
        RuleKind::Beta | RuleKind::Tag | RuleKind::Label | RuleKind::Other(_) => 0,
        RuleKind::LabelTerms => Feature::LabelTerms.level(),
        RuleKind::Percent => Feature::PercentGrayReleases.level(),
    }
}

fn publish_to_wire(publish: &Publish) -> wire::ConfigPut {
    let cas_md5 = match publish.precondition {
        PublishPrecondition::None => None,
        PublishPrecondition::Md5(md5) => Some(md5.to_bytes()),
    };
    wire::ConfigPut {
        key: Some(key_to_wire(&publish.key)),
        content: publish.content.clone(),
        md5: publish.md5.to_bytes(),
        r#type: type_to_wire(publish.kind).into(),
        app_name: publish.app_name.clone(),
        tags: publish.tags.as_ref().map(|tags| wire::Tags {
            tags: tags.iter().map(|tag| tag.to_string()).collect(),
        }),
        description: publish.description.clone(),
        purpose: publish.purpose.clone(),
        effect: publish.effect.clone(),
        schema: publish.schema.clone(),
        encrypted_data_key: publish.encrypted_data_key.clone(),
        gray_base: match publish.gray_base {
            BaseUpdate::Keep => None,
            BaseUpdate::StableIfNew => Some(Bytes::new()),
            BaseUpdate::Set(base) => Some(base.to_bytes()),
        },
        secrets: publish.secrets.iter().map(secret::pin_request_to_wire).collect(),
        cas_md5,
        origin: Some(authorship_to_wire(&publish.authorship)),
        variant: version_selector_to_wire(&publish.version),
        earlier: publish
            .imported_history
            .iter()
            .map(imported_history::to_wire)
            .collect(),
    }
}

fn publish_from_wire(put: wire::ConfigPut) -> Result<Publish, CommandError> {
    let precondition = match put.cas_md5 {
        None => PublishPrecondition::None,
        Some(md5) => PublishPrecondition::Md5(md5_from_wire(&md5)?),
    };
    if simdutf8::basic::from_utf8(&put.content).is_err() {
        return Err(CommandError::Malformed("the content is not valid UTF-8"));
    }
    if put.earlier.len() > IMPORTED_HISTORY_MAX {
        return Err(CommandError::Malformed("too many imported history entries"));
    }
    Ok(Publish {
        key: key_from_wire(put.key)?,
        md5: md5_from_wire(&put.md5)?,
        kind: type_from_wire(put.r#type)?,
        content: put.content,
        app_name: put.app_name,
        tags: put
            .tags
            .map(|tags| tags.tags.into_iter().map(String::into_boxed_str).collect()),
        description: put.description,
        purpose: put.purpose,
        effect: put.effect,
        schema: put.schema,
        encrypted_data_key: put.encrypted_data_key,
        gray_base: match put.gray_base.as_deref() {
            None => BaseUpdate::Keep,
            Some([]) => BaseUpdate::StableIfNew,
            Some(base) => BaseUpdate::Set(md5_from_wire(base)?),
        },
        secrets: secret::pin_requests_from_wire(put.secrets)?,
        precondition,
        version: version_selector_from_wire(put.variant)?,
        imported_history: put
            .earlier
            .into_iter()
            .map(imported_history::from_wire)
            .collect::<Result<_, _>>()?,
        authorship: authorship_from_wire(put.origin)?,
    })
}

fn removal_to_wire(removal: &Removal) -> wire::ConfigRemove {
    wire::ConfigRemove {
        key: Some(key_to_wire(&removal.key)),
        variant: removal.gray_name.clone(),
        origin: Some(authorship_to_wire(&removal.authorship)),
    }
}

fn removal_from_wire(removal: wire::ConfigRemove) -> Result<Removal, CommandError> {
    Ok(Removal {
        key: key_from_wire(removal.key)?,
        gray_name: removal.variant,
        authorship: authorship_from_wire(removal.origin)?,
    })
}

fn key_to_wire(key: &ConfigKey) -> wire::ConfigKey {
    wire::ConfigKey {
        namespace: key.namespace().into(),
        group: key.group().into(),
        data_id: key.data_id().into(),
    }
}

fn key_from_wire(key: Option<wire::ConfigKey>) -> Result<ConfigKey, CommandError> {
    let key = key.ok_or(CommandError::Malformed("the config key is missing"))?;
    let key = ConfigKey::new(&NamespaceId::new(&key.namespace), &key.group, &key.data_id);
    let fits = key.as_bytes().len() <= super::KEY_BYTES_MAX;
    if key.is_storable() && fits {
        Ok(key)
    } else {
        Err(CommandError::Malformed("invalid config key"))
    }
}

fn namespace_from_wire(id: &str) -> Result<NamespaceId, CommandError> {
    let possible = !id.contains(ConfigKey::SEPARATOR) && id.len() <= super::KEY_BYTES_MAX;
    if possible {
        Ok(NamespaceId::new(id))
    } else {
        Err(CommandError::Malformed("invalid namespace"))
    }
}

fn authorship_to_wire(authorship: &Authorship) -> wire::Origin {
    wire::Origin {
        now_ms: authorship.now_ms,
        user: authorship.user.clone(),
        ip: authorship.ip.clone(),
        message: authorship.message.clone(),
        history_max: authorship.history_max,
    }
}

fn authorship_from_wire(origin: Option<wire::Origin>) -> Result<Authorship, CommandError> {
    let origin = origin.ok_or(CommandError::Malformed("the command has no author information"))?;
    Ok(Authorship {
        now_ms: origin.now_ms,
        user: origin.user,
        ip: origin.ip,
        message: origin.message,
        history_max: origin.history_max,
    })
}

pub(super) fn version_selector_to_wire(selector: &VersionSelector) -> Option<wire::Variant> {
    match selector {
        VersionSelector::Stable => None,
        VersionSelector::Gray { name, rule } => Some(wire::Variant {
            name: name.to_string(),
            rule: Some(rule_to_wire(rule)),
        }),
    }
}

pub(super) fn version_selector_from_wire(
    variant: Option<wire::Variant>,
) -> Result<VersionSelector, CommandError> {
    let Some(variant) = variant else {
        return Ok(VersionSelector::Stable);
    };
    let rule = variant
        .rule
        .ok_or(CommandError::Malformed("a gray rule is missing"))?;
    Ok(VersionSelector::Gray {
        name: variant.name.into(),
        rule: rule_from_wire(rule),
    })
}

pub(super) fn rule_to_wire(rule: &GrayRule) -> wire::GrayRule {
    wire::GrayRule {
        kind: rule.kind.as_str().into(),
        version: rule.version.to_string(),
        expression: rule.expression.to_string(),
        priority: rule.priority,
    }
}

pub(super) fn rule_from_wire(rule: wire::GrayRule) -> GrayRule {
    GrayRule {
        kind: RuleKind::from_name(&rule.kind),
        version: rule.version.into(),
        expression: rule.expression.into(),
        priority: rule.priority,
    }
}

pub(super) fn type_to_wire(kind: ConfigType) -> wire::ConfigType {
    match kind {
        ConfigType::Text => wire::ConfigType::Text,
        ConfigType::Json => wire::ConfigType::Json,
        ConfigType::Xml => wire::ConfigType::Xml,
        ConfigType::Yaml => wire::ConfigType::Yaml,
        ConfigType::Html => wire::ConfigType::Html,
        ConfigType::Properties => wire::ConfigType::Properties,
        ConfigType::Toml => wire::ConfigType::Toml,
        ConfigType::Unset => wire::ConfigType::Unset,
    }
}

pub(super) fn type_from_wire(kind: i32) -> Result<ConfigType, CommandError> {
    let kind = wire::ConfigType::try_from(kind).map_err(|_cause| CommandError::Malformed("unknown type"))?;
    Ok(match kind {
        wire::ConfigType::Text => ConfigType::Text,
        wire::ConfigType::Json => ConfigType::Json,
        wire::ConfigType::Xml => ConfigType::Xml,
        wire::ConfigType::Yaml => ConfigType::Yaml,
        wire::ConfigType::Html => ConfigType::Html,
        wire::ConfigType::Properties => ConfigType::Properties,
        wire::ConfigType::Toml => ConfigType::Toml,
        wire::ConfigType::Unset => ConfigType::Unset,
    })
}

pub(super) fn md5_from_wire(bytes: &[u8]) -> Result<Md5, CommandError> {
    Md5::from_bytes(bytes).ok_or(CommandError::Malformed("the MD5 is not 16 bytes long"))
}

#[cfg(test)]
mod tests;
