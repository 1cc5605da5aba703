//! Applies a range of committed log entries.

mod access;
mod audit_target;
mod batch;
mod follow;
mod lock;
mod namespace;
mod naming;
mod proposal;
mod resource;
mod secret;
mod sync_base;
mod trim;

use std::collections::HashMap;
use std::sync::Arc;

use proposal::{
    ApprovalRequirement, NEW_ADMINISTRATOR_REASON, add_proposal_to_audit_row, creates_administrator,
    emergency_reason,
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
use super::history_ranges::{self, HistoryRangeChange};
use super::outcome::{InvalidCommand, Outcome};
use super::row_codec::{self, HistoryRowRange, RowError};
use super::{HISTORY_TRIM_PER_PUBLISH_MAX, OpenError, State};
use crate::access::Directory;
use crate::config::batch::StoredConfigVersions;
use crate::config::change::{self, ConfigAndHistoryIds, VersionsAfterChange, VersionsBeforeChange};
use crate::config::{
    Authorship, ConfigChangeResult, ConfigHistoryRow, ConfigId, ConfigVersionMd5s, Entry, GrayVersions,
    HistoryId, Operation, Publish, Removal,
};
use crate::follow::SyncTask;
use crate::injected_bugs;
use crate::kinds::document::Documents;
use crate::model::{ConfigKey, OperationId};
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
            namespaces: None,
            access: None,
            sync_task: None,
            documents: None,
            naming: naming::RowCache::default(),
            digest,
            proposals_changed: false,
            secrets_changed: false,
            release: 0,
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
        let outcome = match self.check_approval(pending, &mut command, author.as_ref()) {
            ApprovalRequirement::Missing => Outcome::ApprovalMissing,
            given => self.execute_and_audit(pending, command, author, given, index)?,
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
        approval: ApprovalRequirement,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let audited = author
            .as_ref()
            .and_then(|author| Some((author, audit::describe_command(&command, self.level)?)));
        let record = match audited {
            Some((author, (action, target))) => {
                let target = audit_target::audit_target(pending, &command)?.unwrap_or(target);
                let mut record = audit::command_audit_record(action, target, author.clone());
                if approval == ApprovalRequirement::Emergency {
                    record.reason = emergency_reason(author);
                }
                if Feature::LocalAdministrators.is_enabled_at_level(self.level)
                    && self.rules.any_requires_approval()
                    && creates_administrator(&command)
                {
                    record.reason = format!("{}{NEW_ADMINISTRATOR_REASON}", audit::EMERGENCY_PREFIX);
                }
                if Feature::AuditSubjects.is_enabled_at_level(self.level) {
                    audit_target::add_audit_detail(pending, &command, author, &mut record)?;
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

    fn publish_config(
        &mut self,
        pending: &mut PendingChanges,
        publish: &Publish,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let StoredConfigVersions { stable, grays } = self.current_config_versions(pending, &publish.key);
        let before = VersionsBeforeChange {
            stable: stable.as_deref(),
            grays: &grays,
            stores_all_attributes: Feature::FullAttributes.is_enabled_at_level(self.level),
            secrets: &self.secrets,
        };
        let mut edit = match change::publish(before, publish, allocate_ids(index, 0)) {
            Ok(edit) => edit,
            Err(change::PublishRejection::CasMismatch) => return Ok(Outcome::CasMismatch),
            Err(change::PublishRejection::Gray(error)) => return Ok(Outcome::GrayRefused(error)),
            Err(change::PublishRejection::Secret(error)) => return Ok(Outcome::SecretRefused(error)),
        };
        self.release_secret_versions(pending, &publish.key, &publish.secrets)?;
        let id = edit.history.config_id;
        let outcome = match edit.history.operation {
            Operation::Insert => Outcome::ConfigInserted(id),
            _ => Outcome::ConfigUpdated(id),
        };
        if !publish.imported_history.is_empty()
            && matches!((&edit.after, &stable), (VersionsAfterChange::Stable(_), None))
        {
            // History IDs must ascend, so this change gets an ID after those of the imported rows.
            edit.history.id = allocate_ids(index, publish.imported_history.len() as u64).history;
            self.store_imported_history(pending, publish, index)?;
        }
        self.store_config_change(
            pending,
            StoredConfigVersions { stable, grays },
            edit,
            &publish.authorship,
            index,
        )?;
        Ok(outcome)
    }

    /// Seeds the history of a new config with the changes imported from another registry, unless a history already
    /// exists. The rows get the same retention as new ones, regardless of their age.
    fn store_imported_history(
        &mut self,
        pending: &mut PendingChanges,
        publish: &Publish,
        index: Index,
    ) -> Result<(), ApplyError> {
        let mut head = self.history_row_range(pending, &publish.key, None)?;
        if !head.now.is_empty() {
            return Ok(());
        }
        for (position, change) in publish.imported_history.iter().enumerate() {
            let row = change.to_history_row(&publish.key, allocate_ids(index, position as u64));
            let day = append_history(
                &mut pending.batch,
                &mut head.now,
                &row,
                false,
                &publish.authorship,
            );
            self.trim_from.rewind_to_day(day);
        }
        pending.heads.insert(publish.key.clone(), head);
        Ok(())
    }

    /// Removes a config version. Returns whether it existed.
    fn remove_config(
        &mut self,
        pending: &mut PendingChanges,
        removal: &Removal,
        index: Index,
        position: u64,
    ) -> Result<bool, ApplyError> {
        let StoredConfigVersions { stable, grays } = self.current_config_versions(pending, &removal.key);
        let before = VersionsBeforeChange {
            stable: stable.as_deref(),
            grays: &grays,
            stores_all_attributes: Feature::FullAttributes.is_enabled_at_level(self.level),
            secrets: &self.secrets,
        };
        let Some(edit) = change::remove(before, removal, allocate_ids(index, position)) else {
            return Ok(false);
        };
        self.store_config_change(
            pending,
            StoredConfigVersions { stable, grays },
            edit,
            &removal.authorship,
            index,
        )?;
        Ok(true)
    }

    fn remove_config_batch(
        &mut self,
        pending: &mut PendingChanges,
        configs: Vec<(ConfigKey, ConfigId)>,
        authorship: &Authorship,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let selected = configs.into_iter().enumerate().filter(|(_, (key, id))| {
            self.current_config_versions(pending, key)
                .stable
                .is_some_and(|it| it.id == *id)
        });
        let removal = |key| Removal {
            key,
            gray_name: None,
            authorship: authorship.clone(),
        };
        let removals = Vec::from_iter(selected.map(|(position, (key, _))| (position, removal(key))));
        if Feature::GrayRemoval.is_enabled_at_level(self.level) {
            return self.remove_with_gray_versions(pending, removals.into_iter().map(|it| it.1), index);
        }
        let mut count = 0;
        for (position, removal) in removals {
            count += u32::from(self.remove_config(pending, &removal, index, position as u64)?);
        }
        Ok(Outcome::ConfigsRemoved(count))
    }

    /// Appends a row to the audit log, adding the identity source of its user.
    fn append_audit_row(&mut self, pending: &mut PendingChanges, mut record: audit::Record) {
        let source = match &pending.access {
            Some(access) => access.login_source(&record.user).cloned(),
            None => self.reader.access_directory().login_source(&record.user).cloned(),
        };
        record.source = source.map_or_else(String::new, |source| source.to_string());
        record.release = pending.release;
        self.audit.append(&mut pending.batch, record);
    }

    /// Returns the current stable and gray versions of a config, including changes made by the log entries being
    /// applied.
    fn current_config_versions(&self, pending: &PendingChanges, key: &ConfigKey) -> StoredConfigVersions {
        let stable = pending
            .configs
            .get(key)
            .cloned()
            .unwrap_or_else(|| self.reader.get(key));
        let grays = pending
            .grays
            .get(key)
            .cloned()
            .unwrap_or_else(|| self.reader.gray_versions(key));
        StoredConfigVersions { stable, grays }
    }

    /// Writes the new state of a config and the history row of the change.
    fn store_config_change(
        &mut self,
        pending: &mut PendingChanges,
        StoredConfigVersions { stable, grays }: StoredConfigVersions,
        mut edit: ConfigChangeResult,
        authorship: &Authorship,
        index: Index,
    ) -> Result<(), ApplyError> {
        edit.history.release = pending.release;
        let key = edit.history.key.clone();
        let mut head = self.history_row_range(pending, &key, stable.as_deref())?;
        let day = append_history(&mut pending.batch, &mut head.now, &edit.history, true, authorship);
        self.trim_from.rewind_to_day(day);
        if audit::is_config_change_audited(&edit, stable.as_deref(), &grays, self.level) {
            let md5s = md5s_before_and_after(&edit.after, stable.as_deref(), &grays);
            let record = audit::config_change_record(&edit.history, md5s, self.level);
            self.append_audit_row(pending, record);
        }
        pending.heads.insert(key.clone(), head);
        pending.digest -= replaced_version_digest(&edit.after, stable.as_deref(), &grays);
        let stable = stable.map(|entry| entry.content_id());
        let before = ConfigVersionMd5s { stable, grays };
        let mut after = before.clone();
        match edit.after {
            VersionsAfterChange::Stable(detail) => {
                after.stable = Some(detail.entry.content_id());
                pending.digest += Digest::of_config(&detail.entry);
                let row = row_codec::encode_config(&detail);
                row_codec::put(&mut pending.batch, row_codec::CONFIGS, key.as_bytes(), &row);
                pending.configs.insert(key.clone(), Some(Arc::new(detail.entry)));
            }
            VersionsAfterChange::NoStable => {
                after.stable = None;
                pending.batch.delete(row_codec::CONFIGS, key.as_bytes());
                pending.configs.insert(key.clone(), None);
            }
            VersionsAfterChange::Gray(version, all) => {
                pending.digest += Digest::of_gray_version(&version);
                pending.batch.put(
                    row_codec::GRAY_VERSIONS,
                    &row_codec::gray_key(&key, &version.name),
                    row_codec::encode_gray_version(&version),
                );
                after.grays = all.clone();
                pending.grays.insert(key.clone(), all);
            }
            VersionsAfterChange::NoGray(name, all) => {
                pending
                    .batch
                    .delete(row_codec::GRAY_VERSIONS, &row_codec::gray_key(&key, &name));
                after.grays = all.clone();
                pending.grays.insert(key.clone(), all);
            }
        }
        if edit.affects_clients {
            pending.done.events.push(Event::ConfigChanged {
                key,
                index,
                before,
                after,
            });
        }
        Ok(())
    }

    /// Returns the row range of a config's history, including changes made by the log entries being applied.
    /// `stable` is the current stable version of the config.
    fn history_row_range(
        &self,
        pending: &PendingChanges,
        key: &ConfigKey,
        stable: Option<&Entry>,
    ) -> Result<HistoryRangeChange, ApplyError> {
        if let Some(head) = pending.heads.get(key) {
            return Ok(*head);
        }
        let kept = match stable {
            Some(entry) => history_ranges::unpack(entry.history),
            None if self.orphans.may_contain(key) => None,
            None => Some(HistoryRowRange::default()),
        };
        let head = match kept {
            Some(head) => head,
            None => history_ranges::look_up_history_range(
                &self.tables,
                key,
                super::has_single_voter(self.membership.as_ref()),
            )?,
        };
        Ok(HistoryRangeChange::new(head, stable.is_some()))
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

    /// Writes the pending changes, then makes them visible to readers.
    fn commit(&mut self, pending: PendingChanges, done: &mut AppliedEntries) -> Result<(), ApplyError> {
        let PendingChanges {
            tables: _,
            mut batch,
            point,
            mut configs,
            grays,
            heads,
            namespaces,
            access,
            sync_task,
            documents,
            naming: _,
            digest,
            proposals_changed,
            secrets_changed,
            release: _,
            points,
            done: part,
        } = pending;
        let Some(point) = point else { return Ok(()) };
        for (key, HistoryRangeChange { now, .. }) in &heads {
            if now.is_empty() {
                batch.delete(row_codec::HISTORY_RANGES, key.as_bytes());
            } else {
                row_codec::put(
                    &mut batch,
                    row_codec::HISTORY_RANGES,
                    key.as_bytes(),
                    &row_codec::encode_history_row_range(*now),
                );
            }
        }
        self.write_sessions(&mut batch);
        self.audit.store_row_range(&mut batch);
        batch.commit(point)?;
        self.applied = point;
        self.update_cached_history_ranges(&heads, &mut configs);
        self.digest = digest;
        self.reader.record_digests(points);
        if let Some(sync_task) = sync_task {
            self.reader.set_sync_task(sync_task);
        }
        if let Some(documents) = documents {
            self.reader.set_documents(documents);
        }
        if secrets_changed {
            self.reader.set_secrets(Arc::clone(&self.secrets));
        }
        if proposals_changed {
            self.reader.set_rules_and_proposals(&self.rules, &self.proposals);
        }
        self.reader
            .publish_changes(configs, grays, namespaces, access, point.id.index, self.level);
        done.applied.extend(part.applied);
        done.events.extend(part.events);
        if proposals_changed {
            let index = point.id.index;
            done.events.push(Event::ProposalsChanged { index });
        }
        Ok(())
    }

    /// Updates the cached row ranges of changed config histories. A range is cached with the stable version
    /// of its config, if there is one.
    fn update_cached_history_ranges(
        &mut self,
        heads: &HashMap<ConfigKey, HistoryRangeChange, RandomSeedHashBuilder>,
        configs: &mut HashMap<ConfigKey, Option<Arc<Entry>>, RandomSeedHashBuilder>,
    ) {
        for (key, change) in heads {
            let mark = history_ranges::pack(change.now);
            let stable = if let Some(changed) = configs.get_mut(key) {
                changed.as_mut()
            } else if let Some(entry) = self.reader.get(key) {
                // A gray version changed or the history was trimmed. Only the history row range cached with the stable
                // version needs an update.
                configs.entry(key.clone()).or_insert(Some(entry)).as_mut()
            } else {
                None
            };
            self.orphans.update_for_change(key, change, stable.is_some());
            if let Some(entry) = stable {
                Arc::make_mut(entry).history = mark;
            }
        }
    }

    fn write_sessions(&mut self, batch: &mut TablesBatch) {
        let changes = self.sessions.take_dirty_rows();
        for node in changes.sessions {
            if let Some(session) = self.sessions.get(node) {
                batch.put(
                    row_codec::SESSIONS,
                    &row_codec::session_key(node),
                    row_codec::encode_session(session),
                );
            }
        }
        for (node, block) in changes.blocks {
            let outcomes = self
                .sessions
                .get(node)
                .and_then(|session| row_codec::encode_outcome_block(session.outcomes_in_block(block)));
            match outcomes {
                Some(row) => row_codec::put(
                    batch,
                    row_codec::OPERATION_OUTCOMES,
                    &row_codec::outcome_block_key(node, block),
                    &row,
                ),
                None => batch.delete(
                    row_codec::OPERATION_OUTCOMES,
                    &row_codec::outcome_block_key(node, block),
                ),
            }
        }
    }
}

impl HistoryRowRange {
    pub(super) fn len(self) -> u64 {
        self.next - self.oldest
    }

    pub(super) fn is_empty(self) -> bool {
        self.oldest == self.next
    }

    /// Resets the row range of an empty config history, so that its numbering restarts. An empty range is not stored,
    /// so the cached range must be reset immediately. Otherwise the next sequence number would depend on batch
    /// boundaries, and nodes would diverge.
    fn reset_if_empty(self) -> HistoryRowRange {
        if self.is_empty() {
            HistoryRowRange::default()
        } else {
            self
        }
    }
}

/// Appends a row to a history and removes the oldest rows beyond the config's history limit. `is_own` is false for a
/// change imported from another registry. Returns the day of the row.
fn append_history(
    batch: &mut TablesBatch,
    head: &mut HistoryRowRange,
    row: &ConfigHistoryRow,
    is_own: bool,
    authorship: &Authorship,
) -> u64 {
    let key = &row.key;
    let written_ms = if is_own { row.at_ms } else { authorship.now_ms };
    // The days of the rows never decrease within a config's history, regardless of the proposers' clocks. So a trim
    // only ever removes rows from the start of a history.
    let day = if head.is_empty() {
        epoch_day(written_ms)
    } else {
        epoch_day(written_ms).max(head.day)
    };
    let history_key = row_codec::history_key(key, head.next);
    row_codec::put(
        batch,
        row_codec::HISTORY,
        &history_key,
        &row_codec::encode_history_row(row, day, is_own),
    );
    if day != head.day || head.is_empty() {
        batch.put(
            row_codec::HISTORY_DAY_INDEX,
            &row_codec::history_day_key(day, key),
            [],
        );
    }
    head.day = day;
    head.next += 1;
    for _ in 0..HISTORY_TRIM_PER_PUBLISH_MAX {
        if head.len() <= u64::from(authorship.history_max) {
            break;
        }
        batch.delete(row_codec::HISTORY, &row_codec::history_key(key, head.oldest));
        head.oldest += 1;
    }
    *head = head.reset_if_empty();
    day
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

/// Returns the MD5s of the affected config version before and after a change.
fn md5s_before_and_after(
    after: &VersionsAfterChange,
    stable: Option<&Entry>,
    grays: &GrayVersions,
) -> audit::Md5Change {
    let gray = |name| grays.by_name(name).map(|gray| gray.md5);
    let stable = stable.map(|entry| entry.md5);
    let (old, new) = match after {
        VersionsAfterChange::Stable(detail) => (stable, Some(detail.entry.md5)),
        VersionsAfterChange::NoStable => (stable, None),
        VersionsAfterChange::Gray(version, _) => (gray(&version.name), Some(version.md5)),
        VersionsAfterChange::NoGray(name, _) => (gray(name), None),
    };
    audit::Md5Change { old, new }
}

/// Digest of the config version that a change replaces or removes; zero if there was none.
fn replaced_version_digest(
    after: &VersionsAfterChange,
    stable: Option<&Entry>,
    grays: &GrayVersions,
) -> Digest {
    let gray = |name| grays.by_name(name).map(|gray| Digest::of_gray_version(gray));
    let before = match after {
        VersionsAfterChange::Stable(_) | VersionsAfterChange::NoStable => stable.map(Digest::of_config),
        VersionsAfterChange::Gray(version, _) => gray(&version.name),
        VersionsAfterChange::NoGray(name, _) => gray(name),
    };
    before.unwrap_or_default()
}

/// Converts a time to days since the Unix epoch, in UTC. Earlier times map to day 0.
pub(super) fn epoch_day(ms: i64) -> u64 {
    ms.div_euclid(DAY_MS).try_into().unwrap_or(0)
}

/// First millisecond after a day; `i64::MAX` for days beyond the range of the clock.
pub(super) fn day_end_ms(day: u64) -> i64 {
    let next = i64::try_from(day).unwrap_or(i64::MAX).saturating_add(1);
    next.saturating_mul(DAY_MS)
}
