//! The audit log: one row for each user change to configs, namespaces, service settings, switches, users or
//! permissions. Written since [`Feature::AuditLog`].
//!
//! Rows are numbered without gaps. At most [`AUDIT_ROWS_MAX`] rows are kept; the oldest are removed first, and rows can
//! also be removed by age.

use storage::TablesBatch;

use super::command::{Author, Command, NamingCommand};
use super::outcome::Outcome;
use super::row_codec;
use crate::access::{Directory, DirectoryEdit, Kind, Resource};
use crate::ai::change::VersionChange;
use crate::ai::prompts_and_skills::{self, AiResourceWrite};
use crate::config::change::VersionsAfterChange;
use crate::config::{
    Approval, ApprovalView, ConfigChangeResult as ConfigEdit, ConfigHistoryRow, EMERGENCY_PREFIX, Entry,
    GrayVersions, Operation, VersionSelector,
};
use crate::follow::{SyncEdit as FollowEdit, SyncPhase};
use crate::kinds::{Action, AuditNote, AuditSubject, StoredKind, SubjectType, document};
use crate::model::{Md5, format_date_time};
use crate::naming::{MetadataPatch, OverridePatch};
use crate::proposal::{Edit as ProposalEdit, Rule};
use crate::secret::SecretId;
use crate::state::{Feature, SecretEdit};

/// Maximum number of audit rows kept. Part of the Raft log format, as are the limits in `state.rs`.
pub const AUDIT_ROWS_MAX: u64 = 1_000_000;

/// Maximum length in bytes of a naming switch's value in an audit row.
const AUDITED_SWITCH_BYTES_MAX: usize = 256;

/// An audit log entry: who changed which object, and when.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// Time of the change on the node that received the request, as Unix time in milliseconds.
    pub at_ms: i64,
    /// The authenticated user. For an unauthenticated request, the name given by the client, or an empty string.
    pub user: String,
    /// Address of the connection, or the one that a trusted proxy reports. Below feature level 10, a config change has
    /// the address that its client has stated.
    pub address: String,
    /// Kind of change, such as `config.publish`.
    pub action: String,
    /// Name of the changed object.
    pub target: String,
    /// The author's reason for a config change; may be empty. Rows written below feature level 3 have no reason and no
    /// MD5s.
    pub reason: String,
    /// MD5 of the config content before the change, if the config existed.
    pub old_md5: Option<Md5>,
    /// MD5 of the config content after the change; `None` if the config was removed.
    pub new_md5: Option<Md5>,
    /// The identity source of the user: `ldap`, or the URL of an SSO provider. Empty for local users and
    /// unauthenticated requests.
    pub source: String,
    /// ID of the release that made the change; 0 if the change is not part of a release or was made below feature level
    /// 4.
    pub release: u64,
    /// The [`VersionChange`] for a prompt or a skill, or [`Record::WEBHOOK_ADDED_DETAIL`] for a new webhook. Recorded
    /// since feature level 4. Since level 9, it can also name the source of an import; see [`Record::import_source`].
    pub detail: String,
    /// The approvers and the emergency flag; `None` below feature level 10.
    pub approval: Option<Approval>,
    /// For a change of approval rules: all new rules of the namespace. Recorded since feature level 10.
    pub rules: Option<Vec<Rule>>,
}

impl Record {
    /// The detail of an audit row that records a new webhook.
    pub const WEBHOOK_ADDED_DETAIL: &str = "added";

    /// Begins the detail of an audit row that records a user, password, role or permission from an import.
    pub const IMPORTED_DETAIL_PREFIX: &str = "imported from ";

    /// Returns the address of the registry from which an import has copied the account; empty if it named none.
    pub fn import_source(&self) -> Option<&str> {
        self.detail.strip_prefix(Record::IMPORTED_DETAIL_PREFIX)
    }

    /// Whether the row records a change of this prompt or skill, other than its deletion.
    pub fn is_change_of(&self, key: &prompts_and_skills::Key) -> bool {
        let action = match key.kind {
            prompts_and_skills::Kind::Prompt => Action::PromptChange,
            prompts_and_skills::Kind::Skill => Action::SkillChange,
        };
        self.action == action.name() && self.target == resource_target(key)
    }

    /// Returns the change to a version of a prompt or a skill, if exactly one version changed.
    pub fn version_change(&self) -> Option<VersionChange> {
        VersionChange::parse(&self.detail)
    }

    /// The approvers and the emergency flag, whatever the feature level of the row.
    pub fn approval_view(&self) -> ApprovalView {
        ApprovalView::of_row(self.approval.as_ref(), &self.reason)
    }

    /// Returns the reason without its prefix, if this was an emergency change.
    pub fn emergency_reason(&self) -> Option<&str> {
        let rest = self.reason.strip_prefix(EMERGENCY_PREFIX)?;
        self.approval_view().approval.is_emergency.then_some(rest)
    }

    /// Returns the parts of the target, and the changed version of a prompt or a skill.
    pub fn subject(&self) -> AuditSubject {
        let mut subject = AuditSubject::from_audit_row(self.known_action(), &self.target);
        subject.notes.extend(self.version_note());
        subject
    }

    /// Like [`Record::subject`]. The accounts tell where one name ends and the next begins, if both may contain spaces.
    pub fn subject_with_accounts(&self, accounts: &Directory) -> AuditSubject {
        let exists = |found, name: &str| match found {
            SubjectType::User => accounts.user(name).is_some(),
            SubjectType::Token => accounts.token(name).is_some(),
            _ => {
                accounts.role_permissions(name).next().is_some()
                    || accounts.users_with_role(name).next().is_some()
            }
        };
        let mut subject =
            AuditSubject::from_audit_row_with_accounts(self.known_action(), &self.target, &exists);
        subject.notes.extend(self.version_note());
        subject
    }

    /// The action of a newer version has no known format, like a lost row.
    fn known_action(&self) -> Action {
        Action::from_name(&self.action).unwrap_or(Action::AuditLost)
    }

    fn version_note(&self) -> Option<AuditNote> {
        self.version_change().map(|change| AuditNote::AiVersion {
            version: change.version.into(),
            state: change.state,
        })
    }
}

/// The range of existing audit rows, numbered `oldest..next`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct AuditRowRange {
    pub(super) oldest: u64,
    pub(super) next: u64,
}

/// The current range of audit rows, and the range last written to the tables.
#[derive(Clone, Copy, Debug)]
pub(super) struct AuditLogState {
    head: AuditRowRange,
    stored: AuditRowRange,
}

impl AuditLogState {
    pub(super) fn new(stored: AuditRowRange) -> AuditLogState {
        AuditLogState { head: stored, stored }
    }

    pub(super) fn row_range(&self) -> AuditRowRange {
        self.head
    }

    /// Adds the newest row and removes the oldest ones beyond [`AUDIT_ROWS_MAX`].
    pub(super) fn append(&mut self, batch: &mut TablesBatch, record: Record) {
        let key = row_codec::audit::key(self.head.next);
        row_codec::put(
            batch,
            row_codec::audit::AUDIT,
            &key,
            &row_codec::audit::encode_record(record),
        );
        self.head.next += 1;
        while self.head.next - self.head.oldest > AUDIT_ROWS_MAX {
            self.remove_oldest(batch);
        }
    }

    pub(super) fn remove_oldest(&mut self, batch: &mut TablesBatch) {
        batch.delete(row_codec::audit::AUDIT, &row_codec::audit::key(self.head.oldest));
        self.head.oldest += 1;
    }

    /// Writes the range of audit rows to the tables if it has changed since the last call.
    pub(super) fn store_row_range(&mut self, batch: &mut TablesBatch) {
        if self.head != self.stored {
            batch.put(
                row_codec::audit::HEAD,
                row_codec::SINGLETON_KEY,
                row_codec::audit::encode_row_range(self.head),
            );
            self.stored = self.head;
        }
    }
}

/// The MD5s of a config version before and after a change. An MD5 is `None` if the version did not exist at that point.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Md5Change {
    pub(super) old: Option<Md5>,
    pub(super) new: Option<Md5>,
}

/// Whether a config change is audited. Since feature level 4, a no-op publish is not, because a client that
/// repeats it would evict all other rows. `stable` and `grays` are the versions before the change.
pub(super) fn is_config_change_audited(
    edit: &ConfigEdit,
    stable: Option<&Entry>,
    grays: &GrayVersions,
    level: u32,
) -> bool {
    if !Feature::AuditSubjects.is_enabled_at_level(level) || edit.affects_clients {
        return Feature::AuditLog.is_enabled_at_level(level);
    }
    match &edit.after {
        VersionsAfterChange::Stable(new) => stable.is_none_or(|old| old.attributes != new.entry.attributes),
        VersionsAfterChange::Gray(new, _) => grays
            .by_name(&new.name)
            .is_none_or(|old| old.attributes != new.attributes),
        VersionsAfterChange::NoStable | VersionsAfterChange::NoGray(..) => true,
    }
}

pub(super) fn config_change_record(change: &ConfigHistoryRow, md5s: Md5Change, level: u32) -> Record {
    let has_all = Feature::AuditReasons.is_enabled_at_level(level);
    let md5s = if has_all { md5s } else { Md5Change::default() };
    let action = match change.operation {
        Operation::Insert | Operation::Update => Action::ConfigPublish,
        Operation::Delete => Action::ConfigRemove,
    };
    let mut target = Resource::config(&change.key).to_match_string();
    if let VersionSelector::Gray { name, .. } = &change.version {
        target.extend([" variant ", name]);
    }
    Record {
        at_ms: change.at_ms,
        user: change.user.as_ref().to_owned(),
        address: change.ip.as_ref().to_owned(),
        action: action.name().to_owned(),
        target,
        reason: if has_all {
            change.message.as_ref().to_owned()
        } else {
            String::new()
        },
        old_md5: md5s.old,
        new_md5: md5s.new,
        ..Record::default()
    }
}

/// Builds the audit row for a command that changes no config, from the action and target given by
/// [`describe_command`] and the author.
pub(super) fn command_audit_record(action: Action, target: String, author: Author) -> Record {
    Record {
        at_ms: author.now_ms,
        user: author.user,
        address: author.address,
        action: action.name().to_owned(),
        target,
        ..Record::default()
    }
}

/// Returns whether an audited command (see [`describe_command`]) has changed the state.
pub(super) fn is_state_changing_outcome(outcome: Outcome) -> bool {
    matches!(
        outcome,
        Outcome::NamespaceDone
            | Outcome::NamingDone
            | Outcome::AccessDone
            | Outcome::FollowDone
            | Outcome::ResourceDone
            | Outcome::SecretDone(_)
            | Outcome::ProposalDone(_)
    )
}

/// Returns the action and target for the audit row of a command. They never contain config content, passwords or
/// tokens. `None` if the row is built elsewhere (configs), or if the command is not an administrative change. `level`
/// is the feature level of the cluster, because all nodes must build the same row. `apply/audit_target.rs` supplies
/// targets that only the state knows. [`AuditSubject`] parses them.
pub(super) fn describe_command(command: &Command, level: u32) -> Option<(Action, String)> {
    Some(match command {
        Command::NamespaceCreate(wanted) => (Action::NamespaceCreate, wanted.id.to_string()),
        Command::NamespaceUpdate(wanted) => (Action::NamespaceUpdate, wanted.id.to_string()),
        Command::NamespaceDelete(id) => (Action::NamespaceDelete, id.to_string()),
        Command::NamespaceLink { id, .. } => (Action::NamespaceLink, id.to_string()),
        Command::Naming(NamingCommand::ServiceCreate { service, .. }) => {
            (Action::ServiceCreate, Resource::service(service).to_string())
        }
        Command::Naming(NamingCommand::ServicePut { service, .. }) => {
            (Action::ServiceUpdate, Resource::service(service).to_string())
        }
        Command::Naming(NamingCommand::ServiceRemove(service)) => {
            (Action::ServiceDelete, Resource::service(service).to_string())
        }
        Command::Naming(NamingCommand::ClusterPut { service, cluster, .. }) => {
            let service = Resource::service(service);
            (Action::ClusterUpdate, format!("{service} cluster {cluster}"))
        }
        Command::Naming(NamingCommand::OverridePut {
            service,
            endpoints,
            patch,
        }) => {
            let first = endpoints.first().map(ToString::to_string).unwrap_or_default();
            let others = match endpoints.len() {
                0 | 1 => String::new(),
                count => format!(" and {} more", count - 1),
            };
            let changes = match level {
                level if Feature::AuditReasons.is_enabled_at_level(level) => {
                    format!(" ({})", describe_instance_patch(patch))
                }
                _ => String::new(),
            };
            let service = Resource::service(service);
            (
                Action::InstanceUpdate,
                format!("{service} {first}{others}{changes}"),
            )
        }
        Command::Naming(NamingCommand::SwitchPut { name, value, .. }) => {
            return describe_switch(name, value, level);
        }
        Command::Access(edit) => return describe_access_edit(edit, level),
        Command::SyncWrite(write) => return describe_command(&write.1, level),
        Command::Follow(edit) => return describe_sync_edit(edit),
        Command::Resource(put) => describe_resource(put),
        Command::Secret(edit) => describe_secret_edit(&edit.0, &edit.1),
        Command::Proposal(edit) => return describe_proposal(&edit.edit),
        Command::OpenSession
        | Command::ConfigPut(_)
        | Command::ConfigRemove(_)
        | Command::ConfigRemoveBatch { .. }
        | Command::ConfigBatch(_)
        | Command::ConfigAdopt { .. }
        | Command::TrimHistory { .. }
        | Command::TrimAudit { .. }
        | Command::Lock(_)
        | Command::RaiseFeatureLevel(_)
        | Command::Naming(
            NamingCommand::InstancePut { .. }
            | NamingCommand::InstanceRemove { .. }
            | NamingCommand::Health(_)
            | NamingCommand::Sweep { .. },
        ) => return None,
    })
}

fn describe_switch(name: &str, value: &str, level: u32) -> Option<(Action, String)> {
    if let Some(number) = name.strip_prefix(document::CLIENT_LIMIT_PREFIX) {
        return Some(match describe_client_limit(name, value) {
            Some(named) => (Action::LimitAdd, named),
            None => (Action::LimitRemove, number.to_owned()),
        });
    }
    if !Feature::Webhooks.is_enabled_at_level(level)
        || StoredKind::from_switch_name(name) != StoredKind::Webhook
    {
        let value = if value.len() <= AUDITED_SWITCH_BYTES_MAX {
            value
        } else {
            "..."
        };
        return Some((Action::SwitchSet, format!("{name}={value}")));
    }
    // Only webhook definitions are audited. The other webhook rows store delivery cursors, which the server writes
    // itself.
    let (entry, number) = name.split_once(':')?;
    let action = if value.is_empty() {
        Action::WebhookRemove
    } else {
        Action::WebhookSet
    };
    let name = webhook_name(value).unwrap_or_else(|| number.to_owned());
    (entry == document::WEBHOOK_PREFIX).then_some((action, name))
}

/// Extracts the name from the stored value of a webhook.
pub(super) fn webhook_name(value: &str) -> Option<String> {
    let hook: serde_json::Value = serde_json::from_str(value).ok()?;
    Some(hook.get("name")?.as_str()?.to_owned())
}

/// Formats the ID and the thresholds of a stored client limit.
pub(super) fn describe_client_limit(name: &str, value: &str) -> Option<String> {
    let limit: crate::overload::Limit = serde_json::from_str(value).ok()?;
    Some(format!(
        "{} ({limit})",
        name.strip_prefix(document::CLIENT_LIMIT_PREFIX)?
    ))
}

/// Describes an operator's change to instances, such as taking them offline.
fn describe_instance_patch(patch: &OverridePatch) -> String {
    let OverridePatch {
        weight,
        enabled,
        until_ms,
        if_expired_by_ms: _,
        is_maintenance: _,
        intent: _,
        metadata,
    } = patch;
    let until = until_ms.map(|until_ms| format!(" until {} UTC", format_date_time(until_ms)));
    let enabled = enabled.map(|enabled| {
        if enabled {
            "put back".to_owned()
        } else {
            format!("taken out{}", until.unwrap_or_default())
        }
    });
    let weight = weight.map(|weight| format!("weight {weight}"));
    let metadata = (*metadata != MetadataPatch::Keep).then(|| "metadata".to_owned());
    let changes: Vec<_> = enabled.into_iter().chain(weight).chain(metadata).collect();
    changes.join(", ")
}

fn describe_resource(put: &AiResourceWrite) -> (Action, String) {
    use crate::ai::prompts_and_skills::Kind::{Prompt, Skill};
    let action = match (put.key.kind, &put.resource) {
        (Prompt, Some(_)) => Action::PromptChange,
        (Prompt, None) => Action::PromptDelete,
        (Skill, Some(_)) => Action::SkillChange,
        (Skill, None) => Action::SkillDelete,
    };
    (action, resource_target(&put.key))
}

fn resource_target(key: &prompts_and_skills::Key) -> String {
    let resource = Resource {
        name: Some(&key.name),
        ..Resource::all_in_namespace(Kind::Ai, key.namespace.as_str())
    };
    resource.to_string()
}

fn describe_secret_edit(id: &SecretId, edit: &SecretEdit) -> (Action, String) {
    let secret = Resource {
        group: None,
        ..Resource::secret(id.namespace.as_str(), &id.name)
    };
    match edit {
        SecretEdit::Put(_) | SecretEdit::Copy(_) | SecretEdit::Release(..) => {
            (Action::SecretSet, secret.to_string())
        }
        SecretEdit::Remove => (Action::SecretDelete, secret.to_string()),
        SecretEdit::Export(key) => (
            Action::SecretExport,
            format!("{secret} in {}/{}", key.group(), key.data_id()),
        ),
    }
}

fn describe_proposal(edit: &ProposalEdit) -> Option<(Action, String)> {
    let (action, id) = match edit {
        // The proposal ID is assigned during apply.
        ProposalEdit::Open { .. } => return Some((Action::ProposalOpen, String::new())),
        ProposalEdit::SetRules(wanted) => return Some((Action::ApprovalsSet, wanted.namespace_id.clone())),
        ProposalEdit::Comment { .. } | ProposalEdit::DropTexts { .. } => return None,
        ProposalEdit::Revise { id, .. } => (Action::ProposalChange, id),
        ProposalEdit::Schedule { id, .. } => (Action::ProposalSchedule, id),
        ProposalEdit::Approve { id, .. } => (Action::ProposalApprove, id),
        ProposalEdit::Reject { id, .. } => (Action::ProposalReject, id),
        ProposalEdit::Withdraw { id } | ProposalEdit::Close { id, .. } => (Action::ProposalWithdraw, id),
        ProposalEdit::Publish { id, .. } => (Action::ProposalPublish, id),
        ProposalEdit::Fail { id, .. } | ProposalEdit::CancelOutdated { id, .. } => (Action::ProposalFail, id),
    };
    Some((action, id.to_string()))
}

fn describe_sync_edit(edit: &FollowEdit) -> Option<(Action, String)> {
    let action = match edit {
        FollowEdit::Begin(task) => return Some((Action::FollowBegin, task.address())),
        FollowEdit::SetPhase(SyncPhase::Running) => Action::FollowResume,
        FollowEdit::SetPhase(SyncPhase::Paused) => Action::FollowPause,
        FollowEdit::SetPhase(SyncPhase::Ending | SyncPhase::Dropping) => Action::FollowFinish,
        FollowEdit::Confirm => Action::FollowConfirm,
        FollowEdit::PutRecords(_)
        | FollowEdit::PutBases(..)
        | FollowEdit::PutRegistry(_)
        | FollowEdit::RemoveRegistry(_)
        | FollowEdit::Copy(_)
        | FollowEdit::Report(_)
        | FollowEdit::End => {
            return None;
        }
    };
    Some((action, String::new()))
}

fn describe_access_edit(edit: &DirectoryEdit, level: u32) -> Option<(Action, String)> {
    let joined = |parts: &[&str]| parts.join(" ");
    Some(match edit {
        DirectoryEdit::CreateFirstAdmin { user, .. } => {
            (Action::UserCreate, joined(&[user, "(the first administrator)"]))
        }
        DirectoryEdit::CreateUser { user, .. } => (Action::UserCreate, user.to_string()),
        DirectoryEdit::SetPassword {
            user,
            keep_tokens: true,
            ..
        } if Feature::SecretRotation.is_enabled_at_level(level) => {
            (Action::UserPassword, joined(&[user, "(logins stay valid)"]))
        }
        DirectoryEdit::SetPassword { user, .. } => (Action::UserPassword, user.to_string()),
        DirectoryEdit::DeleteUser(user) => (Action::UserDelete, user.to_string()),
        DirectoryEdit::Bind { role, user } => (Action::RoleBind, joined(&[role, user])),
        DirectoryEdit::Unbind { role, user } => (Action::RoleUnbind, joined(&[role, user])),
        DirectoryEdit::DeleteRole(role) => (Action::RoleDelete, role.to_string()),
        DirectoryEdit::Grant {
            role,
            resource,
            actions,
            ..
        } => (
            Action::PermissionGrant,
            joined(&[role, resource, actions.as_str()]),
        ),
        DirectoryEdit::Revoke {
            role,
            resource,
            actions,
        } => (
            Action::PermissionRevoke,
            joined(&[role, resource, actions.as_str()]),
        ),
        DirectoryEdit::RequireLogins(required) => (Action::LoginsRequire, required.to_string()),
        DirectoryEdit::CreateToken { name, token } => (Action::TokenCreate, joined(&[name, &token.role])),
        DirectoryEdit::RevokeToken(name) => (Action::TokenRevoke, name.to_string()),
        DirectoryEdit::ExternalLogin(login) => {
            let roles: Vec<&str> = login.external.roles.iter().map(AsRef::as_ref).collect();
            (
                Action::UserLogin,
                format!("{} ({})", login.user, roles.join(", ")),
            )
        }
        DirectoryEdit::Link { user, account } => (Action::UserLink, format!("{user} ({})", account.source)),
        DirectoryEdit::LockUser { user, locked: true } => (Action::UserLock, user.to_string()),
        DirectoryEdit::LockUser { user, locked: false } => (Action::UserUnlock, user.to_string()),
        DirectoryEdit::InitSecret(_)
        | DirectoryEdit::ChangeSecrets(_)
        | DirectoryEdit::PruneSecrets(_)
        | DirectoryEdit::LogOut { .. }
        | DirectoryEdit::LoginDisabled(_)
        | DirectoryEdit::AccountStatus { .. } => return None,
    })
}
