//! The replicated state machine: applies committed log entries and exposes the result to readers.
//!
//! ```text
//!  committed entries ──▶ State::apply ──▶ one batch into the tables: rows, and the position of the last applied entry
//!                              │                     │ then
//!                              │                     ▼
//!                              │              Reader (memory, shared)  ◀── gets, searches, history
//!                              ▼
//!                    outcomes, one per entry, and events in log order
//! ```
//!
//! **Deterministic.** The result of applying an entry depends only on the state, the entry and its index. Otherwise
//! replicas would diverge. The tables get the same bytes, and each operation the same outcome, regardless of how the
//! log is split into batches (see `tests/determinism.rs` in this module).
//!
//! **Atomic.** An invalid command gets [`Outcome::Refused`] on every node. An entry that this version cannot decode, or
//! a disk failure, is an [`ApplyError`]. The affected batch is neither stored nor visible to readers; earlier batches
//! stay visible. The state accepts no more entries, and the node must stop. After a restart (with a newer version, if
//! needed), it resumes from the tables and the log.
//!
//! **Exactly once.** An operation that is proposed several times under one ID is applied once (`dedup.rs`). Its ID is
//! kept until the proposer has the outcome and will not retry. The IDs are stored in the same tables, so the guarantee
//! survives restarts and snapshots.
//!
//! **Deferred persistence.** The tables buffer rows in memory and flush them in bulk. A crash loses the unflushed rows,
//! and the node recovers them by replaying their log entries. Therefore the log may be compacted only up to
//! [`storage::Tables::durable_position`]. That point advances with each flush. Under a light write load,
//! [`State::sync`] advances it.
//!
//! **Cost**: see `docs/reference/benchmarks.md`. The fields of 100,000 configs of 1 KiB take about 145 MiB of memory.
//!
//! This module does *not* know who proposes commands, who waits for outcomes, or who receives events.

mod apply;
mod audit;
pub mod backup;
mod command;
mod dedup;
mod deletions;
mod digest;
mod digest_history;
mod event;
mod feature;
mod history_ranges;
mod mcp_names;
mod outcome;
mod reader;
mod row_codec;

use std::fmt;
use std::sync::Arc;

use raft::{Configuration, Index, LogPosition, SnapshotMeta};
use storage::{Snapshots, StorageError, Table, Tables};

pub use crate::model::{FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MAX, FEATURE_LEVEL_MIN};
pub use apply::{AppliedCommand, AppliedEntries, ApplyError, first_id_for_log_index};
pub use audit::{AUDIT_ROWS_MAX, Record};
pub use command::sync_base::{decode_item_base, encode_item_base};
pub use command::{
    Author, AuthorType, BATCH_STEPS_MAX, Command, CommandError, ENVELOPE_VERSION, Envelope,
    HistoryRetentionBoundary, IMPORTED_HISTORY_MAX, LOCK_EXPIRIES_MAX, NAMING_BATCH_MAX,
    NAMING_SWITCH_BYTES_MAX, NamingCommand, ProposalEdit, REMOVE_BATCH_MAX, SecretEdit, decode_secret,
    encode_secret,
};
pub use dedup::DEDUP_WINDOW as SESSION_WINDOW;
pub use digest::{DIGEST_VERSION as DIGEST_DEFINITION, Digest};
pub use digest_history::{CHECKPOINT_INTERVAL, DigestAtIndex};
pub use event::Event;
pub use feature::Feature;
pub use outcome::{InvalidCommand, Outcome};
pub use reader::{AuditRows, ConfigReceivers, HistoryTrimPlan, OverrideInfo, ReadError, Reader, Receiver};
pub use row_codec::{RowError, STATE_REPAIR_LAYOUT};

use crate::model::NamespaceId;
use crate::proposal::{ProposalIndex, Rules};
use crate::secret::Secrets;
use audit::AuditLogState;
use dedup::Sessions;
use history_ranges::OrphanedHistories;
use reader::InMemoryState;

// The results of Raft commands depend on the limits from here to `OVERRIDE_METADATA_BYTES_MAX`, and on those in
// `command.rs` and `dedup.rs`. They are part of the Raft log format: a node with another value would end up with
// different tables. So they can only change together with a new feature level (`tests/limits.rs`).

/// Maximum length of a config's table key in bytes. Valid names are far shorter.
pub const KEY_BYTES_MAX: usize = 4_096;

/// Maximum number of history rows that one command removes (about 10 ms), so that the entries after it are not delayed.
pub const TRIM_ROWS_MAX: u32 = 1_000;

/// Maximum number of excess history rows that one publish removes after the history limit of a config was lowered.
const HISTORY_TRIM_PER_PUBLISH_MAX: u64 = 64;

/// Maximum size in bytes of the metadata override of an instance, across all patches. A patch that would exceed it is
/// rejected. One request adds at most 1 KiB.
pub const OVERRIDE_METADATA_BYTES_MAX: usize = 64 << 10;

/// The state machine. A single owner applies entries; readers share the [`Reader`].
pub struct State {
    tables: Tables,
    reader: Arc<Reader>,
    sessions: Sessions,
    /// The membership as of the last applied entry, with the index of the entry that set it. `None` before
    /// the first membership entry.
    membership: Option<(Index, Configuration)>,
    /// Current feature level of the cluster. Commands that require a higher one are rejected.
    level: u32,
    /// Highest feature level supported by this server. The server stops if the cluster moves to a higher level.
    supported: u32,
    /// The last applied log entry. The next entry must continue its checksum chain.
    applied: LogPosition,
    /// Config keys with a history but no stable version. For all other keys, a write needs no table lookup to
    /// find its range of history rows.
    orphans: OrphanedHistories,
    /// Digest of the state as of the last applied entry, compared between nodes.
    digest: Digest,
    audit: AuditLogState,
    /// The approval rules: which configs can change only through approved proposals.
    rules: Rules,
    /// All proposals, by ID.
    proposals: ProposalIndex,
    /// All secrets. Readers share the value until the next change.
    secrets: Arc<Secrets>,
    /// Number of locks that are held or waited for.
    locks: usize,
    trim_from: apply::TrimCursor,
    /// Set by the first fatal error; nothing is applied after that.
    failed: bool,
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("State")
            .field("applied", &self.applied)
            .field("failed", &self.failed)
            .finish_non_exhaustive()
    }
}

/// Reason why the state could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The tables could not be read.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// A row cannot be decoded.
    #[error(transparent)]
    Row(#[from] RowError),
    /// The cluster uses features that this version does not support.
    #[error(
        "the cluster is at feature level {found}, but this server version supports levels up to {supported}: start \
         this node with the same version as the other nodes, or a newer one; its data was not modified"
    )]
    FeatureLevel {
        /// Feature level of the stored state.
        found: u32,
        /// Highest level supported by this node.
        supported: u32,
    },
}

impl State {
    /// Loads the state from the tables.
    ///
    /// # Errors
    /// See [`OpenError`]; nothing was changed.
    pub fn open(tables: Tables) -> Result<(State, Arc<Reader>), OpenError> {
        State::open_with_max_level(tables, FEATURE_LEVEL_MAX)
    }

    /// Like [`State::open`], for a server that supports feature levels up to `supported`. Servers use
    /// [`FEATURE_LEVEL_MAX`]; tests pass other values to simulate clusters of mixed versions.
    ///
    /// # Errors
    /// See [`OpenError`]; nothing was changed.
    pub fn open_with_max_level(tables: Tables, supported: u32) -> Result<(State, Arc<Reader>), OpenError> {
        let loaded = LoadedState::read(&tables, supported)?;
        let applied = tables.applied_position();
        let point = DigestAtIndex::new(applied, loaded.digest);
        let reader = Arc::new(Reader::new(tables.clone(), loaded.view, point, loaded.level));
        reader.set_rules_and_proposals(&loaded.rules, &loaded.proposals);
        let state = State {
            tables,
            reader: reader.clone(),
            sessions: loaded.sessions,
            membership: loaded.membership,
            level: loaded.level,
            supported,
            applied,
            orphans: loaded.orphans,
            digest: loaded.digest,
            audit: loaded.audit,
            rules: loaded.rules,
            proposals: loaded.proposals,
            secrets: reader.secrets(),
            locks: loaded.locks,
            trim_from: apply::TrimCursor::default(),
            failed: false,
        };
        Ok((state, reader))
    }

    /// The last applied entry.
    pub fn last_applied(&self) -> LogPosition {
        self.applied
    }

    /// The membership as of the last applied entry; empty before the first membership entry. A snapshot of
    /// the tables must contain it.
    pub fn raft_configuration(&self) -> Configuration {
        self.membership
            .as_ref()
            .map(|(_, configuration)| configuration.clone())
            .unwrap_or_default()
    }

    /// Returns the shared reader of the state.
    pub fn reader(&self) -> &Arc<Reader> {
        &self.reader
    }

    /// Returns the storage tables, so that they can be read and flushed while entries are being applied.
    pub fn tables(&self) -> &Tables {
        &self.tables
    }

    /// Makes all changes applied so far durable and returns the durable log position. The log may be compacted up to
    /// it.
    ///
    /// # Errors
    /// A write or sync failed. Both are fatal: the state must not be used afterwards.
    pub fn sync(&self) -> Result<LogPosition, StorageError> {
        self.tables.sync()
    }

    /// Replaces the entire state with a snapshot. Meanwhile, reads from the tables fail with [`ReadError::Reloading`],
    /// and reads from memory return the previous state.
    ///
    /// # Errors
    /// If there is not enough free space, nothing is changed. After any other error, the state accepts no more entries,
    /// and a restart finishes or repeats the installation.
    pub fn install_snapshot(
        &mut self,
        snapshots: &Snapshots,
        meta: &SnapshotMeta,
    ) -> Result<Vec<Event>, ApplyError> {
        let installed = self.try_install_snapshot(snapshots, meta);
        match &installed {
            Err(ApplyError::Storage(StorageError::InsufficientSpace(_))) => self.reader.set_reloading(false),
            other => self.failed |= other.is_err(),
        }
        installed
    }

    fn try_install_snapshot(
        &mut self,
        snapshots: &Snapshots,
        meta: &SnapshotMeta,
    ) -> Result<Vec<Event>, ApplyError> {
        let file = snapshots.file(meta).ok_or(ApplyError::SnapshotGone {
            last: meta.last.index,
        })?;
        self.reader.set_reloading(true);
        self.tables.install(&file)?;
        self.reload()?;
        assert!(
            self.applied.id == meta.last,
            "installed {:?}, expected {:?}",
            self.applied.id,
            meta.last
        );
        Ok(vec![Event::Reloaded {
            index: self.applied.id.index,
        }])
    }

    /// Reloads the state after the rows of the tables were replaced.
    ///
    /// # Errors
    /// See [`OpenError`]; readers keep the previous state.
    pub fn reload(&mut self) -> Result<(), OpenError> {
        self.reader.set_reloading(true);
        let loaded = LoadedState::read(&self.tables, self.supported)?;
        self.sessions = loaded.sessions;
        self.membership = loaded.membership;
        self.level = loaded.level;
        self.applied = self.tables.applied_position();
        self.orphans = loaded.orphans;
        self.digest = loaded.digest;
        self.audit = loaded.audit;
        self.rules = loaded.rules;
        self.proposals = loaded.proposals;
        self.reader.set_rules_and_proposals(&self.rules, &self.proposals);
        self.locks = loaded.locks;
        self.trim_from = apply::TrimCursor::default();
        let point = DigestAtIndex::new(self.applied, self.digest);
        self.reader
            .replace_in_memory_state(loaded.view, point, self.level);
        self.secrets = self.reader.secrets();
        Ok(())
    }
}

/// True if the cluster has only one voter, so that no other node can repair its tables.
fn has_single_voter(membership: Option<&(Index, Configuration)>) -> bool {
    membership.is_some_and(|(_, members)| members.voters.len() == 1)
}

/// The part of the tables that is kept in memory.
struct LoadedState {
    view: InMemoryState,
    orphans: OrphanedHistories,
    sessions: Sessions,
    membership: Option<(Index, Configuration)>,
    level: u32,
    digest: Digest,
    audit: AuditLogState,
    rules: Rules,
    proposals: ProposalIndex,
    locks: usize,
}

impl LoadedState {
    fn read(tables: &Tables, supported: u32) -> Result<LoadedState, OpenError> {
        let level = tables
            .get(row_codec::FEATURE_LEVEL, row_codec::SINGLETON_KEY)?
            .map(row_codec::read_feature_level)
            .transpose()?;
        let level = level.unwrap_or(FEATURE_LEVEL_MIN);
        // Check the feature level first, because rows written at a higher level may not be readable.
        if level > supported {
            return Err(OpenError::FeatureLevel {
                found: level,
                supported,
            });
        }
        let membership = tables
            .get(row_codec::MEMBERSHIP, row_codec::SINGLETON_KEY)?
            .map(row_codec::read_membership)
            .transpose()?;
        let sessions = LoadedState::read_sessions(tables)?;
        let audit = tables.get(row_codec::audit::HEAD, row_codec::SINGLETON_KEY)?;
        let audit = audit
            .map(row_codec::audit::read_row_range)
            .transpose()?
            .unwrap_or_default();
        let (view, orphans, mut digest) = InMemoryState::read(tables, has_single_voter(membership.as_ref()))?;
        digest += Digest::of_membership(membership.as_ref());
        digest += Digest::of_feature_level(level);
        digest += LoadedState::naming_digest(tables)?;
        digest += LoadedState::table_digest(row_codec::prompts_and_skills::AI_RESOURCES, tables)?;
        let mut rules = Rules::default();
        rules.skips_application_data = Feature::ApplicationData.is_enabled_at_level(level);
        let mut proposals = ProposalIndex::default();
        for table in row_codec::proposal::TABLES {
            for row in tables.scan(table, &[]) {
                let (key, row) = row?;
                digest += Digest::of_row(table, &key, &row);
                if table == row_codec::proposal::PROPOSALS {
                    proposals.record_proposal(&row_codec::proposal::read_proposal(row)?);
                } else if table == row_codec::proposal::APPROVAL_RULES {
                    let namespace = NamespaceId::new(&String::from_utf8_lossy(&key));
                    rules.set(namespace, row_codec::proposal::read_rules(&row)?);
                }
            }
        }
        let mut locks = 0;
        for row in tables.scan(row_codec::lock::LOCKS, &[]) {
            let (key, row) = row?;
            digest += Digest::of_row(row_codec::lock::LOCKS, &key, &row);
            locks += 1;
        }
        Ok(LoadedState {
            view,
            orphans,
            sessions,
            membership,
            level,
            digest,
            audit: AuditLogState::new(audit),
            rules,
            proposals,
            locks,
        })
    }

    fn table_digest(table: Table, tables: &Tables) -> Result<Digest, OpenError> {
        let mut digest = Digest::default();
        for row in tables.scan(table, &[]) {
            let (key, row) = row?;
            digest += Digest::of_row(table, &key, &row);
        }
        Ok(digest)
    }

    fn naming_digest(tables: &Tables) -> Result<Digest, OpenError> {
        let mut digest = Digest::default();
        for table in row_codec::naming::TABLES
            .into_iter()
            .chain(row_codec::follow::TABLES)
        {
            for row in tables.scan(table, &[]) {
                let (key, row) = row?;
                digest += Digest::of_row(table, &key, &row);
            }
        }
        Ok(digest)
    }

    fn read_sessions(tables: &Tables) -> Result<Sessions, OpenError> {
        let mut sessions = Sessions::default();
        for row in tables.scan(row_codec::SESSIONS, &[]) {
            let (key, row) = row?;
            let (node, session) = row_codec::read_session(&key, row)?;
            sessions.restore(node, session);
        }
        for row in tables.scan(row_codec::OPERATION_OUTCOMES, &[]) {
            let (key, row) = row?;
            let (node, outcomes) = row_codec::read_outcome_block(&key, row)?;
            for (counter, outcome) in outcomes {
                if !sessions.restore_outcome(node, counter, outcome) {
                    let why = format!("a stored command result of node {node} has no deduplication session");
                    return Err(RowError {
                        table: "outcomes",
                        why,
                    }
                    .into());
                }
            }
        }
        Ok(sessions)
    }
}

#[cfg(test)]
mod tests;
