//! Opens an initialized data directory: runs all checks before the node sends its first message, and performs crash
//! recovery.
//!
//! The order matters. Nothing is truncated, moved or overwritten before the possible data loss is recorded in the log
//! checkpoint file (`mark`, with the node's identity, vote and fsync position) and synced. Otherwise the directory
//! would look healthy after a second crash, although data was lost.
//!
//! 1. scan both databases and check the permissions, read-only; check identity, version and checkpoint;
//! 2. scan the journals of `wal/`, read-only; corruption makes the node suspect (possible data loss): *sync the
//!    checkpoint file*; then truncate, and rewrite the rest of the newest journal, for the same reason as in step 6;
//! 3. open the log and the state; verify the checksum chain from the compaction point, and compare its end with the
//!    recorded fsync position;
//! 4. replace a corrupt state; finish an interrupted snapshot installation; the applied position must be in the log;
//! 5. *sync the checkpoint file* if step 3 or 4 found possible data loss; a single node stops instead;
//! 6. rewrite the entries above the recorded fsync position, the term and the vote as one synced batch. After a failed
//!    sync, the page cache may still show data that is not on disk;
//! 7. *sync the checkpoint file*, both slots: the new boot number (restart counter), term and vote, and the end of the
//!    log.
//!
//! An OS error aborts startup at any step, and the next startup begins again with step 1.

mod log;
mod state;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use raft::{Boot, HardState, Identity, RecoveredState};

use crate::ballast::Ballast;
use crate::checkpoint::{CheckpointFile, CheckpointSlots, LogCheckpoint};
use crate::data_dir::DataDir;
use crate::database::{self, DatabaseScan, Manifest};
use crate::error::{OpenError, StorageError};
use crate::hard_state::HardStateRecord;
use crate::journal::DatabaseKind;
use crate::layout::{self, FORMAT_VERSION, FormatFile, Paths};
use crate::log::{LogReader, WalChange};
use crate::membership::{self, Memberships};
use crate::metrics::WriterMetrics;
use crate::recovery_finding::RecoveryFinding;
use crate::snapshot::Snapshots;
use crate::space::{DiskBudget, SpaceMonitor, statvfs};
use crate::table::Tables;
use crate::writer::{LogWriter, WriterState};
use crate::{OpenedStorage, Options};
use log::RecoveredLog;

/// Upper estimate of the bytes that a startup without repairs writes.
const STARTUP_WRITE_BYTES: u64 = 64 << 10;

/// The purpose for which the data directory is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpenMode {
    /// Server startup. Fails if the node may have lost data and is the only voter.
    Normal,
    /// Recovery by an operator who has accepted the data loss. Clears the data loss flag.
    AcceptLoss,
}

pub(crate) fn open(dir: DataDir, options: Options, mode: OpenMode) -> Result<OpenedStorage, OpenError> {
    log::finish_rewrite(&dir.paths)?;
    let (log_survey, state_survey) = (
        scan_database(&dir.paths, DatabaseKind::Wal)?,
        scan_database(&dir.paths, DatabaseKind::State)?,
    );
    let mut opening = OpenContext::begin(dir, &options, mode)?;
    let mut log = opening.open_log(log_survey)?;
    let state = opening.open_state(state_survey, &log)?;
    if let Ok(tables) = &state {
        opening.membership_from_state(tables, options.layout)?;
        opening.skip_corrupt_prefix(&mut log, tables)?;
    }
    opening.check_log_continuity(&log)?;
    opening.check_synced_position(&mut log)?;
    let tables = opening.recover_state(&mut log, state)?;
    let (log, hard_state) = opening.rewrite_log_tail(log)?;
    opening.finish(log, tables, hard_state)
}

/// Detects corruption that would prevent a database from being opened, and checks the permissions of its files.
fn scan_database(paths: &Paths, database: DatabaseKind) -> Result<DatabaseScan, StorageError> {
    database::check_writable(&paths.root)?;
    let survey = DatabaseScan::scan_with_quick_checks(&paths.database_dir(database), database)?;
    survey.check_permissions()?;
    Ok(survey)
}

/// State while a data directory is being opened.
struct OpenContext {
    data_dir: DataDir,
    mode: OpenMode,
    mark_file: CheckpointFile,
    /// The identity, vote and fsync position found in the directory.
    mark: LogCheckpoint,
    boot: Boot,
    suspicion: Option<Boot>,
    /// The evidence of data loss, if it was found during this startup.
    reason: Option<String>,
    /// The best available memberships: initially read from the file `members`, then replaced by those in the log.
    memberships: Memberships,
    one_slot_bad: bool,
    repairs_state: bool,
    snapshots: Snapshots,
    disk_budget: Arc<DiskBudget>,
    ballast: Ballast,
    findings: Vec<RecoveryFinding>,
}

impl OpenContext {
    fn begin(folder: DataDir, options: &Options, mode: OpenMode) -> Result<OpenContext, OpenError> {
        if let (Some(expected), Some((found, _, _))) = (options.node_id, folder.identity())
            && expected != found
        {
            let folder = folder.paths.root;
            return Err(OpenError::OtherNode {
                folder,
                found,
                expected,
            });
        }
        let memberships = membership::load(&folder.paths.members_file())?.unwrap_or_default();
        let mut findings = Vec::new();
        let (mark, mark_file, one_slot_bad) =
            load_checkpoint_file(&folder, mode, &memberships, &mut findings)?;
        if folder.format.is_none() {
            findings.push(RecoveryFinding::FormatRestored);
        }
        if one_slot_bad {
            findings.push(RecoveryFinding::MarkSlot);
        }
        let probe = options.space_probe.clone();
        let probe = probe.unwrap_or_else(|| statvfs(&folder.paths.root));
        let disk_budget = Arc::new(DiskBudget::new(probe, options.reserve_bytes));
        let mut ballast = Ballast::open(folder.paths.ballast());
        ballast.release_for_write(disk_budget.free_bytes(), STARTUP_WRITE_BYTES);
        let (snapshots, damaged) = Snapshots::open(&folder.paths.snapshots(), &disk_budget, &folder.faults)?;
        for path in damaged {
            layout::move_to_quarantine(&folder.paths, &path)?;
            findings.push(RecoveryFinding::SnapshotDamaged(path));
        }
        Ok(OpenContext {
            memberships,
            data_dir: folder,
            mode,
            mark_file,
            boot: Boot(mark.boot.0 + 1),
            suspicion: mark.suspicion,
            mark,
            reason: None,
            one_slot_bad,
            repairs_state: options.repairs_state,
            snapshots,
            disk_budget,
            ballast,
            findings,
        })
    }

    /// Durably marks this node as suspect (possible data loss), before anything else is changed. An existing suspect
    /// state is renewed, because data that a leader has restored since the earlier loss may have been lost again.
    ///
    /// If this node is the only voter, it stops without recording anything. Each startup detects the loss again, until
    /// the correct files are restored.
    fn record_possible_data_loss(&mut self, reason: String) -> Result<(), OpenError> {
        let since = self.boot;
        // After a start from an older copy of the data directory, the other members have the missing entries.
        // After any other kind of data loss, they may not.
        self.mark.is_old_copy &= self.suspicion.is_some();
        self.suspicion = Some(since);
        self.findings.push(RecoveryFinding::Suspect {
            since,
            reason: reason.clone(),
        });
        self.reason.get_or_insert(reason);
        self.fail_if_only_voter()?;
        if self.mark_file.checkpoint().suspicion != self.suspicion {
            let mark = LogCheckpoint {
                boot: self.boot,
                suspicion: self.suspicion,
                ..self.mark
            };
            self.mark_file.write_both_slots(mark)?;
        }
        Ok(())
    }

    /// Fails if this node is the only voter, because no other node can restore its data. Only the operator can decide
    /// to continue.
    fn fail_if_only_voter(&self) -> Result<(), OpenError> {
        let Some(since) = self.suspicion.filter(|_| self.mode == OpenMode::Normal) else {
            return Ok(());
        };
        if self.mark.is_old_copy || !membership::is_only_voter(&self.memberships, self.mark.node_id) {
            return Ok(());
        }
        let reason = self.reason.clone();
        let reason = reason.unwrap_or_else(|| {
            format!(
                "data loss was detected at startup (start count {since}), and `rnacos recover accept-loss` has not \
                 been run yet"
            )
        });
        Err(OpenError::SingleNodeSuspect {
            folder: self.data_dir.paths.root.clone(),
            reason,
            since,
        })
    }

    /// Like [`OpenContext::fail_if_only_voter`], for corruption that every startup will detect again. No data loss is
    /// recorded, so that the node starts once the files are repaired.
    fn reject_corruption_if_only_voter(&self, reason: &str) -> Result<(), OpenError> {
        if self.mode == OpenMode::Normal && membership::is_only_voter(&self.memberships, self.mark.node_id) {
            let reason = reason.to_owned();
            return Err(OpenError::SingleNodeCorrupt { reason });
        }
        Ok(())
    }

    /// When an operator accepts a loss, points keyspaces without a usable `current` file to their newest
    /// intact manifest.
    fn restore_manifests(
        &mut self,
        found: DatabaseScan,
        database: DatabaseKind,
    ) -> Result<DatabaseScan, StorageError> {
        if self.mode == OpenMode::Normal || found.without_manifest.is_empty() {
            return Ok(found);
        }
        for keyspace in &found.without_manifest {
            if Manifest::restore_current_file(keyspace)? {
                self.findings
                    .push(RecoveryFinding::Rewritten(keyspace.join("current")));
            }
        }
        scan_database(&self.data_dir.paths, database)
    }

    /// Rewrites the end of the log, the term and the vote as one synced batch (steps 5 and 6 in the module
    /// documentation).
    fn rewrite_log_tail(&mut self, mut log: RecoveredLog) -> Result<(RecoveredLog, HardState), OpenError> {
        let last = log.last().id.index;
        let hard_state = self.reconcile_stored_votes(&log)?;
        let hard_state = HardState {
            commit: hard_state.commit.min(last),
            ..hard_state
        };
        if self.mode == OpenMode::AcceptLoss {
            self.suspicion = None;
        }
        self.fail_if_only_voter()?;
        let mut change = WalChange {
            hard: Some(HardStateRecord {
                hard_state,
                boot: self.boot,
            }),
            base: Some(log.base.clone()),
            ..WalChange::default()
        };
        if let Some(damage) = log.damage.take() {
            return Ok((self.rewrite_log(log, &change, damage)?, hard_state));
        }
        let removed = log.wal.indices_after_index(last)?;
        if !removed.is_empty() {
            let count = removed.len();
            self.findings
                .push(RecoveryFinding::EntriesRemoved { after: last, count });
            // After corruption, the entries to be removed may be the only copy of acknowledged writes, so quarantine
            // the original log.
            if let Some(reason) = self.reason.clone() {
                return Ok((self.rewrite_log(log, &change, reason)?, hard_state));
            }
        }
        change.removed = removed;
        let above = std::mem::take(&mut log.chain.above);
        // Without free space, do not rewrite the last log entries; the WAL file was already rewritten in place.
        let has_room = self
            .disk_budget
            .check_space_for_flush(above.iter().map(|it| it.size_bytes() as u64).sum())
            .is_ok();
        if !log.restart && has_room {
            change.entries = above;
        }
        log.wal.commit(&change)?;
        Ok((log, hard_state))
    }

    /// Combines the two copies of term and vote, in the log and in the log checkpoint file: the higher term wins, and
    /// within the same term an existing vote wins.
    fn reconcile_stored_votes(&self, log: &RecoveredLog) -> Result<HardState, OpenError> {
        let (found, mark) = (log.hard.hard_state, self.mark);
        let (term, vote) = match found.term.cmp(&mark.term) {
            std::cmp::Ordering::Greater => (found.term, found.vote),
            std::cmp::Ordering::Less => (mark.term, mark.vote),
            std::cmp::Ordering::Equal => {
                if let (Some(in_log), Some(in_mark)) = (found.vote, mark.vote)
                    && in_log != in_mark
                    && self.mode == OpenMode::Normal
                {
                    let folder = self.data_dir.paths.root.clone();
                    return Err(OpenError::ConflictingVotes {
                        folder,
                        term: mark.term,
                        log: in_log,
                        mark: in_mark,
                    });
                }
                (mark.term, mark.vote.or(found.vote))
            }
        };
        // If the hard state was lost, the log entries may have a higher term than any stored term.
        let newest = log.last().id.term;
        let (term, vote) = if newest > term {
            (newest, None)
        } else {
            (term, vote)
        };
        Ok(HardState {
            term,
            vote,
            commit: found.commit,
        })
    }

    /// Records the new boot number and starts all storage components (step 7 in the module documentation).
    fn finish(
        mut self,
        log: RecoveredLog,
        tables: Tables,
        hard_state: HardState,
    ) -> Result<OpenedStorage, OpenError> {
        let memberships = self.store_memberships(&log)?;
        let last = log.last();
        let snapshot = if log.restart {
            log.base.base.id
        } else {
            self.mark.snapshot
        };
        let mark = LogCheckpoint {
            boot: self.boot,
            suspicion: self.suspicion,
            term: hard_state.term,
            vote: hard_state.vote,
            synced: last,
            snapshot,
            ..self.mark
        };
        self.mark_file.write_both_slots(mark)?;
        let cluster_id = self.restore_format_file()?;
        let paths = &self.data_dir.paths;
        database::dispose_of_orphans(paths, self.can_delete_orphans())?;
        let recovered = self.recovered_state(&log, &tables, hard_state, &memberships);
        let first = Arc::new(AtomicU64::new(log.base.base.id.index.0 + 1));
        let writer = LogWriter {
            state: WriterState {
                wal: log.wal.clone(),
                mark: self.mark_file,
                boot: self.boot,
                hard: hard_state,
                base: log.base.base,
                last,
                memberships,
                first: first.clone(),
                snapshots: self.snapshots.clone(),
                tables: tables.clone(),
                space: SpaceMonitor::new(self.disk_budget.clone()),
                disk_budget: self.disk_budget.clone(),
                ballast: self.ballast,
                lock: self.data_dir.lock.clone(),
                members_path: paths.members_file(),
                metrics: Arc::new(WriterMetrics::new()),
                faults: self.data_dir.faults.clone(),
            },
        };
        Ok(OpenedStorage {
            identity: Identity {
                id: mark.node_id,
                incarnation: mark.incarnation,
                boot: mark.boot,
            },
            cluster_id,
            former_cluster_id: mark.former_cluster_id,
            recovered,
            reader: LogReader::new(log.wal, first),
            writer,
            tables,
            snapshots: self.snapshots,
            findings: self.findings,
        })
    }

    /// Returns whether recovery found no reason to keep orphaned files.
    fn can_delete_orphans(&self) -> bool {
        let is_moved = |it: &RecoveryFinding| {
            matches!(
                it,
                RecoveryFinding::StateMoved { .. } | RecoveryFinding::LogMoved { .. }
            )
        };
        self.reason.is_none() && !self.findings.iter().any(is_moved)
    }

    /// The initial state for the Raft core.
    fn recovered_state(
        &self,
        log: &RecoveredLog,
        tables: &Tables,
        hard_state: HardState,
        memberships: &Memberships,
    ) -> RecoveredState {
        let applied = tables.applied_position().id.index;
        let commit = hard_state.commit.max(applied);
        let last = log.last();
        RecoveredState {
            hard_state: HardState { commit, ..hard_state },
            base: log.base.base,
            terms: if log.restart {
                Vec::new()
            } else {
                log.chain.terms.clone()
            },
            sizes: if log.restart {
                Vec::new()
            } else {
                log.chain.sizes()
            },
            last: last.id,
            last_checksum: last.checksum,
            configurations: memberships.clone(),
            applied,
            snapshot: self.snapshots.latest(),
            suspicion: self.suspicion,
        }
    }

    /// Writes the memberships of the final log to the file `members`, and returns them.
    fn store_memberships(&self, log: &RecoveredLog) -> Result<Memberships, OpenError> {
        let mut memberships: Memberships = log.base.membership.clone().into_iter().collect();
        if !log.restart {
            memberships.extend(log.chain.memberships.iter().cloned());
        }
        if memberships.is_empty() && self.reason.is_some() && log.base.base.id.index.0 > 0 {
            return Err(OpenError::NoMembership {
                folder: self.data_dir.paths.root.clone(),
            });
        }
        let members = self.data_dir.paths.members_file();
        // Do not rewrite an unchanged file, so that startup needs no space on a full disk.
        if membership::load(&members)?.as_ref() != Some(&memberships) {
            membership::store(&members, &memberships, &self.data_dir.faults)?;
        }
        Ok(memberships)
    }

    /// Writes the FORMAT file if it is missing or corrupt. Returns the cluster ID of this directory.
    fn restore_format_file(&self) -> Result<crate::ClusterId, OpenError> {
        if let Some(format) = self.data_dir.format {
            return Ok(self.mark.cluster_id.unwrap_or(format.cluster_id));
        }
        let Some(cluster_id) = self.mark.cluster_id else {
            return Err(OpenError::FormatDamaged {
                path: self.data_dir.paths.format_file(),
                reason: "the FORMAT file is missing, and the log checkpoint file (`mark`) has no cluster ID",
            });
        };
        let (node_id, incarnation) = (self.mark.node_id, self.mark.incarnation);
        layout::move_to_quarantine(&self.data_dir.paths, &self.data_dir.paths.format_file())?;
        FormatFile {
            version: FORMAT_VERSION,
            cluster_id,
            node_id,
            incarnation,
        }
        .store(&self.data_dir.paths, &self.data_dir.faults)?;
        Ok(cluster_id)
    }
}

/// Loads and opens the log checkpoint file, which records the last fsynced log position. If it is unreadable, the node
/// cannot know whether its log has lost its tail. The file is then recreated with the identity from the FORMAT file,
/// and the node becomes suspect (possible data loss). For the only voter, this requires the operator's confirmation.
fn load_checkpoint_file(
    dir: &DataDir,
    mode: OpenMode,
    memberships: &Memberships,
    findings: &mut Vec<RecoveryFinding>,
) -> Result<(LogCheckpoint, CheckpointFile, bool), OpenError> {
    let path = dir.paths.checkpoint_file();
    if let CheckpointSlots::Read {
        mark,
        sequence,
        one_bad,
    } = dir.slots
    {
        let file = CheckpointFile::open(&path, mark, sequence, &dir.faults)?;
        return Ok((mark, file, one_bad));
    }
    let lost = || OpenError::MarkLost {
        folder: dir.paths.root.clone(),
    };
    let format = dir.format.ok_or_else(lost)?;
    if mode == OpenMode::Normal && membership::is_only_voter(memberships, format.node_id) {
        return Err(lost());
    }
    let boot = unused_boot_number(dir)?;
    let since = Boot(boot.0 + 1);
    let reason = "the log checkpoint file (`mark`) is missing or corrupt".to_owned();
    findings.push(RecoveryFinding::Suspect { since, reason });
    let mark = LogCheckpoint {
        cluster_id: Some(format.cluster_id),
        node_id: format.node_id,
        incarnation: format.incarnation,
        boot,
        suspicion: Some(since),
        ..LogCheckpoint::default()
    };
    layout::move_to_quarantine(&dir.paths, &path)?;
    let file = CheckpointFile::create(&path, mark, &dir.faults)?;
    Ok((mark, file, false))
}

/// Returns an unused boot number (restart counter) for a node whose stored boot number is lost. It must be higher than
/// all earlier ones, because the state machine ignores operations with lower boot numbers. The Unix time in seconds
/// satisfies this, as no node restarts once per second for long. It is taken from the modification time of the lock
/// file, which was just written.
fn unused_boot_number(dir: &DataDir) -> Result<Boot, OpenError> {
    let lock = dir.paths.lock_file();
    let written = std::fs::metadata(&lock).and_then(|metadata| metadata.modified());
    let written = written.map_err(|source| OpenError::io("cannot read", lock, source))?;
    let since_1970 = written.duration_since(std::time::UNIX_EPOCH);
    Ok(Boot(since_1970.map_or(0, |time| time.as_secs())))
}
