//! Applies a range of committed log entries.

mod access;
mod adoption;
mod audit_target;
mod batch;
mod commit;
mod config;
mod follow;
mod history;
mod lock;
mod namespace;
mod naming;
mod prompts_and_skills;
mod proposal;
mod secret;
mod sync_base;
mod trim;

use std::collections::HashMap;
use std::sync::Arc;

pub(super) use history::{day_end_ms, epoch_day};
use proposal::{
    ApprovalRequirement, NEW_ADMINISTRATOR_REASON, add_proposal_to_audit_row, creates_administrator,
    with_emergency_reason,
};
use raft::{Configuration, ConfigurationError, Entry as LogEntry, EntryKind, Index, LogPosition};
use storage::{RandomSeedHashBuilder, StorageError, Tables, TablesBatch};
pub(super) use trim::TrimCursor;

use super::audit;
use super::command::{Author, Command, CommandError, Envelope};
use super::dedup::DedupResult;
use super::digest::Digest;
use super::digest_history::DigestAtIndex;
use super::event::Event;
use super::history_ranges::HistoryRangeChange;
use super::mcp_names::NameChanges;
use super::outcome::{InvalidCommand, Outcome};
use super::row_codec::{self, RowError};
use super::{OpenError, State};
use crate::access::Directory;
use crate::config::change::ConfigAndHistoryIds;
use crate::config::{Approval, ConfigId, EMERGENCY_PREFIX, Entry, GrayVersions, HistoryId};
use crate::follow::SyncTask;
use crate::injected_bugs;
use crate::kinds::Action;
use crate::kinds::document::Documents;
use crate::model::{ConfigKey, NamespaceId, OperationId};
use crate::namespace::Namespaces;
use crate::state::Feature;

/// Milliseconds in a day.
pub(super) const DAY_MS: i64 = 86_400_000;

pub(super) use crate::config::CHANGE_POSITION_BITS;

/// Result of applying a range of log entries.
#[derive(Clone, Debug, Default, PartialEq)]
#[must_use]
pub struct AppliedEntries {
    /// The result of each command, in log order. Entries without a command have none.
    pub applied: Vec<AppliedCommand>,
    /// The events in log order. Readers can already see the changes that the events report.
    pub events: Vec<Event>,
}

/// An applied command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppliedCommand {
    /// Log index of the command.
    pub index: Index,
    /// Operation ID assigned by the proposer; `None` if the envelope could not be decoded.
    pub operation: Option<OperationId>,
    /// Result of the command.
    pub outcome: Outcome,
}

/// A fatal error that prevents this node from applying more entries. The node stops; other nodes may be able to
/// continue.
#[derive(Debug, thiserror::Error)]
pub enum ApplyError {
    /// The entry was written by a newer version of the server.
    #[error("failed to apply entry {index}: {source}")]
    UnknownCommand {
        /// Index of the entry.
        index: Index,
        /// The decoding error.
        #[source]
        source: CommandError,
    },
    /// The membership was written by a newer version of the server.
    #[error("failed to decode the membership in entry {index}: {source}")]
    UnknownConfiguration {
        /// Index of the entry.
        index: Index,
        /// The decoding error.
        #[source]
        source: ConfigurationError,
    },
    /// The cluster is upgrading to a feature level that this server version does not support.
    #[error(
        "the cluster is upgrading to feature level {level} (entry {index}), but this server version supports levels \
         up to {supported}: start this node with the same version as the other nodes, or a newer one"
    )]
    FeatureLevel {
        /// Index of the entry.
        index: Index,
        /// The new level.
        level: u32,
        /// Highest level this node understands.
        supported: u32,
    },
    /// Reading or writing the tables failed.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// A row that must exist is missing or cannot be read.
    #[error(transparent)]
    Row(#[from] RowError),
    /// The reader failed to read the tables.
    #[error(transparent)]
    Read(#[from] super::ReadError),
    /// The tables could not be reloaded after a snapshot was installed.
    #[error(transparent)]
    Reload(#[from] OpenError),
    /// The file of the snapshot to be installed no longer exists.
    #[error("the snapshot at log index {last} is missing and cannot be installed")]
    SnapshotGone {
        /// Last log entry covered by the snapshot.
        last: Index,
    },
    /// An earlier error has stopped this state machine.
    #[error("the state machine stopped after an earlier error; restart the node")]
    Stopped,
}

/// Changes from the log entries being applied that are not yet stored or visible to readers.
struct PendingChanges {
    /// The tables, used to look up earlier rows that are not kept in memory.
    tables: Tables,
    batch: TablesBatch,
    /// The last log entry whose changes are included; `None` before the first entry.
    point: Option<LogPosition>,
    configs: HashMap<ConfigKey, Option<Arc<Entry>>, RandomSeedHashBuilder>,
    grays: HashMap<ConfigKey, GrayVersions, RandomSeedHashBuilder>,
    heads: HashMap<ConfigKey, HistoryRangeChange, RandomSeedHashBuilder>,
    mcp_names: NameChanges,
    namespaces: Option<Namespaces>,
    access: Option<Directory>,
    /// The new registry sync task, if it has changed.
    sync_task: Option<Option<Arc<SyncTask>>>,
    documents: Option<Documents>,
    naming: naming::RowCache,
    /// Digest of the state, including all changes made so far by the current range of log entries.
    digest: Digest,
    /// Whether proposals or approval rules have changed.
    proposals_changed: bool,
    /// Whether secrets have changed.
    secrets_changed: bool,
    /// ID of the release that the current command belongs to; 0 for none.
    release: u64,
    /// The author of the current command, as the proposing node has verified it.
    author: Author,
    /// How the current command has passed the approval rules.
    approval: Approval,
    /// The state digest after each log entry of the range.
    points: Vec<DigestAtIndex>,
    done: AppliedEntries,
}

impl PendingChanges {
    fn new(tables: &Tables, digest: Digest) -> PendingChanges {
        PendingChanges {
            tables: tables.clone(),
            batch: tables.batch(),
            point: None,
            configs: HashMap::default(),
            grays: HashMap::default(),
            heads: HashMap::default(),
            mcp_names: NameChanges::new(),
            namespaces: None,
            access: None,
            sync_task: None,
            documents: None,
            naming: naming::RowCache::default(),
            digest,
            proposals_changed: false,
            secrets_changed: false,
            release: 0,
            author: Author::default(),
            approval: Approval::default(),
            points: Vec::new(),
            done: AppliedEntries::default(),
        }
    }

    /// Reserves capacity for these log entries, assuming that each publishes a config.
    fn reserve(&mut self, entries: &[LogEntry]) {
        let count = entries.len();
        let bytes: usize = entries.iter().map(LogEntry::size_bytes).sum();
        // A publish writes the config, its history range, a history row, and a row of the audit log. It often
        // removes a row of the history. The new and the old content are usually of about the same size.
        self.batch.reserve(5 * count, 2 * bytes + 256 * count);
        self.configs.reserve(count);
        self.heads.reserve(count);
        self.points.reserve(count);
        self.done.applied.reserve(count);
        self.done.events.reserve(count);
    }
}

impl State {
    /// Applies the next committed entries. Their effects and the new applied index are written to the tables
    /// in one batch, and then become visible to readers. (Trimming the history or the audit log starts a new
    /// batch.)
    ///
    /// # Errors
    /// See [`ApplyError`]. No part of the failed batch is stored or visible.
    ///
    /// # Panics
    /// When the entries do not continue the chain of checksums at the applied point.
    pub fn apply(&mut self, entries: &[LogEntry]) -> Result<AppliedEntries, ApplyError> {
        if self.failed {
            return Err(ApplyError::Stopped);
        }
        let applied = self.apply_entry_range(entries);
        self.failed = applied.is_err();
        applied
    }

    fn apply_entry_range(&mut self, entries: &[LogEntry]) -> Result<AppliedEntries, ApplyError> {
        let mut done = AppliedEntries::default();
        let mut pending = PendingChanges::new(&self.tables, self.digest);
        pending.reserve(entries);
        let mut last = self.applied;
        for entry in entries {
            assert!(
                entry.index() == last.id.index.next(),
                "entry {} after {}",
                entry.index(),
                last.id.index
            );
            assert!(
                entry.previous == last.checksum,
                "entry {} does not continue the checksum chain",
                entry.index()
            );
            assert!(
                entry.term() >= last.id.term,
                "entry {} has a lower term than the previous entry",
                entry.index()
            );
            match entry.kind {
                EntryKind::Noop => {}
                EntryKind::Configuration => self.apply_configuration(&mut pending, entry)?,
                EntryKind::Command => self.apply_command(&mut pending, &mut done, entry)?,
            }
            last = LogPosition {
                id: entry.id,
                checksum: entry.checksum,
            };
            pending.point = Some(last);
            pending.points.push(DigestAtIndex::new(last, pending.digest));
        }
        self.commit(pending, &mut done)?;
        Ok(done)
    }

    fn apply_configuration(
        &mut self,
        pending: &mut PendingChanges,
        entry: &LogEntry,
    ) -> Result<(), ApplyError> {
        let index = entry.index();
        let configuration = Configuration::decode(&entry.payload)
            .map_err(|source| ApplyError::UnknownConfiguration { index, source })?;
        pending.batch.put(
            row_codec::MEMBERSHIP,
            row_codec::SINGLETON_KEY,
            row_codec::encode_membership(index, &configuration),
        );
        self.sessions.close_non_member_sessions(&configuration);
        pending.digest -= Digest::of_membership(self.membership.as_ref());
        self.membership = Some((index, configuration));
        pending.digest += Digest::of_membership(self.membership.as_ref());
        Ok(())
    }

    fn apply_command(
        &mut self,
        pending: &mut PendingChanges,
        done: &mut AppliedEntries,
        entry: &LogEntry,
    ) -> Result<(), ApplyError> {
        let index = entry.index();
        let (operation, outcome) = match Envelope::decode(&entry.payload) {
            Ok(envelope) => {
                if let Ok(
                    Command::TrimHistory { .. }
                    | Command::TrimAudit { .. }
                    | Command::ConfigAdopt { .. }
                    | Command::Secret(_)
                    | Command::Proposal(_)
                    | Command::RaiseFeatureLevel(..=super::FEATURE_LEVEL_MAX),
                ) = envelope.command
                {
                    // These commands scan the tables, which must contain all changes applied before them.
                    let next = PendingChanges::new(&self.tables, pending.digest);
                    self.commit(std::mem::replace(pending, next), done)?;
                }
                (envelope.operation, self.apply_envelope(pending, envelope, index)?)
            }
            Err(CommandError::Malformed(_)) => (None, Outcome::Refused(InvalidCommand::Malformed)),
            Err(source) => return Err(ApplyError::UnknownCommand { index, source }),
        };
        pending.done.applied.push(AppliedCommand {
            index,
            operation,
            outcome,
        });
        Ok(())
    }

    /// Applies a command, unless its operation was, or may have been, applied before.
    fn apply_envelope(
        &mut self,
        pending: &mut PendingChanges,
        envelope: Envelope,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let Some(operation) = envelope.operation.filter(|operation| operation.counter > 0) else {
            return Ok(Outcome::Refused(InvalidCommand::Anonymous));
        };
        if envelope.command == Ok(Command::OpenSession) {
            let members = self.membership.as_ref().map(|(_, configuration)| configuration);
            self.sessions.open(operation, members);
        }
        match self.sessions.check_duplicate(operation, envelope.low_watermark) {
            DedupResult::Unknown => return Ok(Outcome::Unknown),
            DedupResult::Repeated(outcome) => return Ok(outcome),
            DedupResult::Fresh => {}
        }
        let outcome = match envelope.command {
            // Check the feature level first, so that nodes reject the command with the same outcome whether
            // or not they can decode it.
            _ if envelope.level > self.level => Outcome::Refused(InvalidCommand::FeatureLevel),
            Ok(_)
                if envelope
                    .access_revision
                    .is_some_and(|checked| checked != self.access_revision(pending)) =>
            {
                Outcome::AccessOutdated
            }
            Ok(Command::SyncWrite(write)) => {
                self.execute_sync_write(pending, *write, envelope.author, index)?
            }
            Ok(Command::Naming(command @ crate::state::NamingCommand::InstancePut { .. })) => {
                self.record_registration(pending, &command, index)?;
                self.execute_if_approved(pending, Command::Naming(command), envelope.author, index)?
            }
            Ok(Command::Secret(edit)) => {
                self.execute_secret_command(pending, edit, envelope.author, index)?
            }
            Ok(command) => self.execute_if_approved(pending, command, envelope.author, index)?,
            Err(CommandError::Malformed(_)) => Outcome::Refused(InvalidCommand::Malformed),
            Err(source) => return Err(ApplyError::UnknownCommand { index, source }),
        };
        self.sessions.record_outcome(operation, outcome);
        Ok(outcome)
    }

    /// Executes a command as part of its release, unless it needs approvals.
    fn execute_if_approved(
        &mut self,
        pending: &mut PendingChanges,
        mut command: Command,
        author: Option<Author>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let first = author.as_ref().and_then(|author| author.release);
        pending.release = match first {
            _ if !Feature::ReleaseIds.is_enabled_at_level(self.level) || !command.needs_release_id() => 0,
            // A release ID must be the index of an earlier log entry.
            Some(first) if (1..index.0).contains(&first) => first,
            _ => index.0,
        };
        let requirement = self.check_approval(pending, &mut command, author.as_ref());
        pending.author = author.clone().unwrap_or_default();
        pending.approval = Approval {
            is_emergency: requirement == ApprovalRequirement::Emergency,
            ..Approval::default()
        };
        let outcome = match requirement {
            ApprovalRequirement::Missing => Outcome::ApprovalMissing,
            _ => self.execute_and_audit(pending, command, author, index)?,
        };
        Ok(match first {
            Some(_) if outcome.is_change_applied() => Outcome::Released(pending.release),
            _ => outcome,
        })
    }

    /// Executes a command and appends its row to the audit log.
    fn execute_and_audit(
        &mut self,
        pending: &mut PendingChanges,
        command: Command,
        author: Option<Author>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let audited = author
            .as_ref()
            .and_then(|author| Some((author, audit::describe_command(&command, self.level)?)));
        let record = match audited {
            Some((author, (action, target))) => {
                let target = match &command {
                    Command::NamespaceLink { id, link } => self.link_audit_target(pending, id, link.as_ref()),
                    _ => audit_target::audit_target(pending, &command)?.unwrap_or(target),
                };
                let mut record = audit::command_audit_record(action, target, author.clone());
                if pending.approval.is_emergency {
                    record.reason = with_emergency_reason(pending, "");
                }
                if Feature::LocalAdministrators.is_enabled_at_level(self.level)
                    && self.rules.any_requires_approval()
                    && creates_administrator(&command)
                {
                    pending.approval.is_emergency = true;
                    record.reason = format!("{EMERGENCY_PREFIX}{NEW_ADMINISTRATOR_REASON}");
                }
                if Feature::AuditSubjects.is_enabled_at_level(self.level) {
                    audit_target::add_audit_detail(pending, &command, author, &mut record)?;
                }
                if Feature::ImportedAccounts.is_enabled_at_level(self.level) {
                    audit_target::mark_imported_account(&command, author, &mut record);
                }
                Some(record)
            }
            None => None,
        };
        let outcome = match command {
            Command::Proposal(edit) => {
                self.apply_proposal_command(pending, *edit, &author.unwrap_or_default(), index)?
            }
            command => self.execute_command(pending, command, index)?,
        };
        if let Some(mut record) = record.filter(|_| audit::is_state_changing_outcome(outcome)) {
            if let Outcome::ProposalDone(id) = outcome {
                add_proposal_to_audit_row(pending, id, &mut record)?;
            }
            if let Outcome::SecretDone(number @ 1..) = outcome {
                record.target.push_str(&format!(" version {number}"));
            }
            self.append_audit_row(pending, record);
        }
        Ok(outcome)
    }

    fn execute_command(
        &mut self,
        pending: &mut PendingChanges,
        command: Command,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        match command {
            Command::OpenSession => Ok(Outcome::SessionOpened),
            Command::ConfigPut(mut publish) => {
                publish.authorship.now_ms += injected_bugs::publish_time_skew_ms();
                self.publish_config(pending, &publish, index)
            }
            Command::ConfigRemove(removal) if Feature::GrayRemoval.is_enabled_at_level(self.level) => {
                self.remove_with_gray_versions(pending, [removal], index)
            }
            Command::ConfigRemove(removal) => {
                let removed = self.remove_config(pending, &removal, index, 0)?;
                Ok(Outcome::ConfigsRemoved(removed.into()))
            }
            Command::ConfigRemoveBatch { configs, authorship } => {
                self.remove_config_batch(pending, configs, &authorship, index)
            }
            Command::ConfigAdopt { revisions, source } => self.adopt_configs(pending, revisions, source),
            Command::Resource(put) => self.put_resource(pending, *put, index),
            Command::Secret(edit) => self.apply_secret_edit(pending, edit.0, edit.1),
            Command::ConfigBatch(steps) => self.apply_config_batch(pending, steps, index),
            // These commands need the author, so they are dispatched before this function is called.
            Command::Proposal(_) | Command::SyncWrite(_) => Ok(Outcome::Refused(InvalidCommand::Malformed)),
            Command::NamespaceCreate(wanted) => {
                let change = |all: &mut Namespaces| all.create(&wanted, index.0).map(drop);
                Ok(self.apply_namespace_change(pending, &wanted.id, index, change))
            }
            Command::NamespaceUpdate(wanted) => {
                let change = |all: &mut Namespaces| all.update(&wanted).map(drop);
                Ok(self.apply_namespace_change(pending, &wanted.id, index, change))
            }
            Command::NamespaceDelete(id) => {
                Ok(self.apply_namespace_change(pending, &id, index, |all| all.delete(&id)))
            }
            Command::NamespaceLink { id, link } => {
                let change = |all: &mut Namespaces| self.rules.apply_link(all, &id, link);
                Ok(self.apply_namespace_change(pending, &id, index, change))
            }
            Command::TrimHistory {
                before_ms,
                rows_max,
                retained,
            } => self.trim_history(pending, before_ms, rows_max, retained),
            Command::RaiseFeatureLevel(level) => self.raise_feature_level(pending, level, index),
            Command::Naming(command) => self.execute_naming_command(pending, command, index),
            Command::Access(edit) => self.apply_access_control_edit(pending, &edit, index),
            Command::Lock(edit) => Ok(Outcome::Lock(self.apply_lock_operation(pending, *edit, index)?)),
            Command::Follow(edit) => self.apply_sync_edit(pending, *edit, index),
            Command::TrimAudit { before_ms, rows_max } => self.trim_audit(pending, before_ms, rows_max),
        }
    }

    /// Appends a row to the audit log, adding the identity source of its user and the facts of the current command.
    fn append_audit_row(&mut self, pending: &mut PendingChanges, mut record: audit::Record) {
        let source = match &pending.access {
            Some(access) => access.login_source(&record.user).cloned(),
            None => self.reader.access_directory().login_source(&record.user).cloned(),
        };
        record.source = source.map_or_else(String::new, |source| source.to_string());
        record.release = pending.release;
        if Feature::AuditFacts.is_enabled_at_level(self.level) {
            self.add_audit_facts(pending, &mut record);
        }
        self.audit.append(&mut pending.batch, record);
    }

    fn add_audit_facts(&self, pending: &PendingChanges, record: &mut audit::Record) {
        record.approval = Some(pending.approval.clone());
        // A client can state an address for the config history. The audit log ignores it.
        record.address.clone_from(&pending.author.address);
        // Only a request without a login keeps the name that its client has stated, and that name has no login source.
        if pending.author.user.is_empty() {
            record.source.clear();
        }
        if record.action == Action::ApprovalsSet.name() {
            let namespace = NamespaceId::new(&record.target);
            record.rules = Some(self.rules.for_namespace(&namespace).to_vec());
        }
    }

    fn raise_feature_level(
        &mut self,
        pending: &mut PendingChanges,
        level: u32,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let supported = self.supported;
        if level > supported {
            return Err(ApplyError::FeatureLevel {
                index,
                level,
                supported,
            });
        }
        if level > self.level {
            if (self.level + 1..=level).contains(&Feature::RegistryBases.level()) {
                pending.carry_over_bases(index)?;
                self.convert_proposed_rotations(pending)?;
            }
            if Feature::DefaultHealthChecks.is_enabled_at_level(level) {
                self.enable_health_checks_if_new(pending, index)?;
            }
            if Feature::ApplicationData.is_enabled_at_level(level) {
                self.rules.skips_application_data = true;
                // Without rules, the change has no effect until they are set, which publishes it.
                pending.proposals_changed |= self.rules.any_requires_approval();
            }
            pending.digest -= Digest::of_feature_level(self.level);
            pending.digest += Digest::of_feature_level(level);
            self.level = level;
            let restored_ms = row_codec::read_restore_time_ms(
                self.tables
                    .get(row_codec::FEATURE_LEVEL, row_codec::SINGLETON_KEY)?,
            )?;
            pending.batch.put(
                row_codec::FEATURE_LEVEL,
                row_codec::SINGLETON_KEY,
                row_codec::encode_feature_level(level, restored_ms),
            );
            pending
                .done
                .events
                .push(Event::FeatureLevelRaised { level, index });
        }
        Ok(Outcome::FeatureLevel(self.level))
    }
}

/// Returns the lowest config or history ID that the log entry at `index` can allocate.
pub fn first_id_for_log_index(index: Index) -> u64 {
    index.0 << CHANGE_POSITION_BITS
}

pub(super) fn allocate_ids(index: Index, position: u64) -> ConfigAndHistoryIds {
    assert!(
        index.0 < 1 << (u64::BITS - CHANGE_POSITION_BITS),
        "the log index is too large for ID generation"
    );
    assert!(
        position < 1 << CHANGE_POSITION_BITS,
        "one log entry allocated too many config or history IDs"
    );
    let number = first_id_for_log_index(index) | position;
    ConfigAndHistoryIds {
        config: ConfigId(number),
        history: HistoryId(number),
    }
}
