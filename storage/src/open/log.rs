//! Checks the log at startup, and repairs or replaces it if it is not intact.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use raft::{Boot, Configuration, Index, LogPosition};

use super::OpenContext;
use crate::database::DatabaseScan;
use crate::error::{OpenError, ReadError, StorageError};
use crate::hard_state::{CompactionRecord, HardStateRecord};
use crate::journal::{self, DatabaseKind, JournalRepairPlan};
use crate::layout::{self, Paths};
use crate::log::{LogReader, LogScan, Wal, WalChange, entry_position};
use crate::membership::{self, Memberships};
use crate::platform;
use crate::recovery_finding::RecoveryFinding;
use crate::snapshot::SnapshotFile;
use crate::table::Tables;

/// Size of the batches in which a log is copied.
const COPY_BATCH_BYTES: usize = 4 << 20;

/// The log found in the data directory, and the repairs planned for it.
pub(super) struct RecoveredLog {
    pub(super) wal: Wal,
    pub(super) hard: HardStateRecord,
    /// The compaction point of the log after the planned startup repairs.
    pub(super) base: CompactionRecord,
    pub(super) chain: LogScan,
    /// Whether all entries are discarded and the log is reset to start after `base`.
    pub(super) restart: bool,
    /// The corruption that requires copying the usable entries into a new database and quarantining the current one.
    pub(super) damage: Option<String>,
}

impl RecoveredLog {
    /// The last log entry after the planned startup repairs.
    pub(super) fn last(&self) -> LogPosition {
        if self.restart {
            self.base.base
        } else {
            self.chain.last
        }
    }

    /// Index, term and checksum of the entry at `index`; `None` if it is neither the base nor in the log.
    pub(super) fn position_at_index(&self, index: Index) -> Result<Option<LogPosition>, StorageError> {
        if index == self.base.base.id.index {
            return Ok(Some(self.base.base));
        }
        if self.restart || index < self.base.base.id.index || index > self.chain.last.id.index {
            return Ok(None);
        }
        Ok(self.wal.entry(index)?.map(|entry| entry_position(&entry)))
    }

    /// Plans to discard all entries and reset the log to start after `point`.
    pub(super) fn plan_reset(&mut self, point: LogPosition, membership: Option<(Index, Configuration)>) {
        self.base = CompactionRecord {
            base: point,
            membership,
        };
        self.restart = true;
    }
}

impl OpenContext {
    /// Opens the log and verifies its checksum chain. A log that cannot be opened is quarantined. The start of the new
    /// one is then determined from the state tables.
    pub(super) fn open_log(&mut self, survey: DatabaseScan) -> Result<RecoveredLog, OpenError> {
        let survey = self.restore_manifests(survey, DatabaseKind::Wal)?;
        if !survey.damage.is_empty() {
            return self.replace_log(survey.damage.join("; "));
        }
        // Verify the log's SST files in full: the checksum chain check reads them anyway, and fjall would fail on a
        // corrupt file at its next compaction.
        let damage = Some(survey.verify()?.join("; ")).filter(|damage| !damage.is_empty());
        self.scan_log()?;
        survey.prepare_for_open(&self.data_dir.paths, &mut self.findings)?;
        let opened = self.open_wal(&self.data_dir.paths.wal());
        let found = opened.and_then(|wal| Ok(wal.read_metadata_records()?.map(|records| (wal, records))));
        let (wal, (hard, base)) = match (found, &damage) {
            (Ok(Some(found)), _) => found,
            (Ok(None), _) => {
                return self.replace_log(
                    "the Raft hard state or the record of the last log compaction is missing or corrupt"
                        .to_owned(),
                );
            }
            (Err(error), Some(damage)) if !error.is_os_error() => return self.replace_log(damage.clone()),
            (Err(error), _) => return Err(error.into()),
        };
        self.boot = self.boot.max(Boot(hard.boot.0 + 1));
        let chain = self.scan_and_verify_entries(&wal, base.base, damage.as_deref())?;
        Ok(RecoveredLog {
            wal,
            hard,
            base,
            chain,
            restart: false,
            damage,
        })
    }

    /// Reads the log and verifies its checksum chain. A read error is only treated as the end of the log if known
    /// corruption explains it.
    fn scan_and_verify_entries(
        &self,
        wal: &Wal,
        base: LogPosition,
        damage: Option<&str>,
    ) -> Result<LogScan, StorageError> {
        let mut chain = wal.scan_and_verify_entries(base, self.mark.synced.id.index);
        if let Some(error) = chain.failure.take() {
            let damage = damage.filter(|_| !error.is_os_error()).ok_or(error)?;
            chain.break_reason = Some(damage.to_owned());
        }
        Ok(chain)
    }

    /// Opens the database, with a background flush worker if there is space for the tables that the worker will flush
    /// from the fjall journal files.
    fn open_wal(&self, dir: &Path) -> Result<Wal, StorageError> {
        let mut bytes = 0;
        for (_, path) in journal::list_journals(dir)? {
            let metadata = path
                .metadata()
                .map_err(|source| StorageError::file("cannot read", &path, source))?;
            bytes += platform::allocated_bytes(&metadata);
        }
        Wal::open(
            dir,
            &self.data_dir.lock,
            self.disk_budget.check_space_for_flush(bytes).is_ok(),
        )
    }

    fn scan_log(&mut self) -> Result<(), OpenError> {
        let wal = self.data_dir.paths.wal();
        let scan = journal::scan_journals(&wal, DatabaseKind::Wal)?;
        if !scan.other_corruption.is_empty() {
            self.reject_corruption_if_only_voter(&format!("the log is corrupt: {}", scan.describe()))?;
        }
        if scan.is_damaged() {
            self.record_possible_data_loss(format!("the log is corrupt: {}", scan.describe()))?;
        }
        if self.one_slot_bad && !scan.torn.is_empty() {
            // A crash can corrupt the log or the log checkpoint file, but not both. So a crash alone cannot explain
            // this corruption.
            self.record_possible_data_loss(
                "a record in the log checkpoint file (`mark`) and the end of the log are both unreadable"
                    .to_owned(),
            )?;
        }
        self.fail_if_only_voter()?;
        self.truncate_journals(&scan)?;
        Ok(journal::rewrite_newest_journal(&wal, &self.data_dir.faults)?)
    }

    pub(super) fn truncate_journals(&mut self, scan: &JournalRepairPlan) -> Result<(), OpenError> {
        for cut in &scan.torn {
            let copy = self.truncate_journal(cut, false)?;
            let (journal, reason, offset) = (cut.path.clone(), cut.reason, cut.offset);
            self.findings.push(RecoveryFinding::TornTail {
                journal,
                reason,
                offset,
                copy,
            });
        }
        for cut in &scan.damaged {
            let copy = self.truncate_journal(cut, true)?;
            let (journal, reason, offset) = (cut.path.clone(), cut.reason, cut.offset);
            self.findings.push(RecoveryFinding::Damage {
                journal,
                reason,
                offset,
                copy,
            });
        }
        Ok(())
    }

    fn truncate_journal(
        &self,
        cut: &journal::JournalTruncation,
        whole: bool,
    ) -> Result<std::path::PathBuf, StorageError> {
        journal::quarantine_and_truncate(&self.data_dir.paths, cut, whole, &self.data_dir.faults)
    }

    fn replace_log(&mut self, reason: String) -> Result<RecoveredLog, OpenError> {
        let text = format!("the Raft log is unusable: {reason}");
        self.reject_corruption_if_only_voter(&text)?;
        self.record_possible_data_loss(text)?;
        let path = self.data_dir.paths.wal();
        if let Some(moved) = layout::move_to_quarantine(&self.data_dir.paths, &path)? {
            self.findings.push(RecoveryFinding::LogMoved { reason, moved });
        }
        let wal = self.open_wal(&path)?;
        layout::sync_directory(&self.data_dir.paths.root)?;
        Ok(RecoveredLog {
            wal,
            hard: HardStateRecord::default(),
            base: CompactionRecord::default(),
            chain: LogScan::new(LogPosition::default()),
            restart: true,
            damage: None,
        })
    }

    /// If a table of the log is corrupt but all entries after the applied position are intact, drops the
    /// earlier entries. They are already applied, so nothing is lost.
    pub(super) fn skip_corrupt_prefix(
        &mut self,
        log: &mut RecoveredLog,
        tables: &Tables,
    ) -> Result<(), OpenError> {
        let applied = tables.applied_position();
        let Some(membership) = membership::membership_at_index(&self.memberships, applied.id.index) else {
            return Ok(());
        };
        if log.damage.is_none()
            || log.chain.break_reason.is_none()
            || applied.id.index <= log.chain.last.id.index
        {
            return Ok(());
        }
        let chain = self.scan_and_verify_entries(&log.wal, applied, log.damage.as_deref())?;
        if chain.break_reason.is_none() {
            log.base = CompactionRecord {
                base: applied,
                membership: Some((applied.id.index, membership.clone())),
            };
            log.chain = chain;
        }
        Ok(())
    }

    /// Takes the memberships from the log, and checks that its checksum chain reaches the last stored entry.
    pub(super) fn check_log_continuity(&mut self, log: &RecoveredLog) -> Result<(), OpenError> {
        let mut memberships: Memberships = log.base.membership.clone().into_iter().collect();
        memberships.extend(log.chain.memberships.iter().cloned());
        if !memberships.is_empty() {
            self.memberships = memberships;
        }
        self.fail_if_only_voter()?;
        let Some(reason) = &log.chain.break_reason else {
            return Ok(());
        };
        let text = format!("the log is incomplete: {reason}");
        if log.damage.is_some() {
            self.reject_corruption_if_only_voter(&text)?;
        }
        self.record_possible_data_loss(text)
    }

    /// Checks that the log contains all entries up to the recorded fsync position.
    pub(super) fn check_synced_position(&mut self, log: &mut RecoveredLog) -> Result<(), OpenError> {
        let synced = self.mark.synced;
        if log.restart || synced.id.index < log.base.base.id.index {
            return Ok(());
        }
        if log.position_at_index(synced.id.index)? == Some(synced) {
            return Ok(());
        }
        if let Some(snapshot) = self
            .snapshot_at_position(synced)?
            .filter(|_| self.mark.snapshot == synced.id)
        {
            // The node crashed after recording the reset to a snapshot, but before the log was reset.
            let configuration = snapshot.meta().configuration.clone();
            self.memberships = vec![(synced.id.index, configuration.clone())];
            log.plan_reset(synced, Some((synced.id.index, configuration)));
            self.findings.push(RecoveryFinding::LogRestarted(synced.id.index));
            return Ok(());
        }
        let end = log.last().id;
        self.record_possible_data_loss(format!(
            "the log was synced up to entry {} of term {}, but that entry is missing and the log now ends at entry \
             {} of term {}",
            synced.id.index, synced.id.term, end.index, end.term
        ))
    }

    /// The newest snapshot, if it ends exactly at `point` and is intact.
    fn snapshot_at_position(&self, point: LogPosition) -> Result<Option<SnapshotFile>, StorageError> {
        match self.snapshots.latest_file() {
            Some(file) if file.log_position() == point && file.is_intact()? => Ok(Some(file)),
            _ => Ok(None),
        }
    }

    /// Copies the usable entries and `records` (the hard state and compaction point) into a new log database, and then
    /// quarantines the entire current one.
    pub(super) fn rewrite_log(
        &mut self,
        mut log: RecoveredLog,
        records: &WalChange,
        reason: String,
    ) -> Result<RecoveredLog, OpenError> {
        let paths = self.data_dir.paths.clone();
        let (mut next, end) = (log.base.base.id.index.next(), log.last().id.index.next());
        let copy = Wal::open(&paths.new_wal_dir(), &self.data_dir.lock, true)?;
        let reader = LogReader::new(log.wal, Arc::new(AtomicU64::new(next.0)));
        while next < end {
            let entries = reader
                .entries(next..end, COPY_BATCH_BYTES)
                .map_err(|error| match error {
                    ReadError::Storage(error) => error,
                    other => StorageError::Panicked(other.to_string()),
                })?;
            next = Index(next.0 + entries.len() as u64);
            copy.commit(&WalChange {
                entries,
                ..WalChange::default()
            })?;
        }
        copy.commit(records)?;
        drop((reader, copy));
        layout::sync_directory(&paths.root)?;
        let moved = layout::move_to_quarantine(&paths, &paths.wal())?;
        finish_rewrite(&paths)?;
        if let Some(moved) = moved {
            crate::recover::record_last_entry(&moved, log.chain.last.id)?;
            self.findings.push(RecoveryFinding::LogMoved { reason, moved });
        }
        log.wal = self.open_wal(&paths.wal())?;
        Ok(log)
    }
}

/// Moves a rewritten log into place if the original log has already been quarantined. While the original still exists,
/// the rewritten log is incomplete.
pub(super) fn finish_rewrite(paths: &Paths) -> Result<(), StorageError> {
    let copy = paths.new_wal_dir();
    if !layout::exists(&copy)? {
        return Ok(());
    }
    if layout::exists(&paths.wal())? {
        std::fs::remove_dir_all(&copy)
            .map_err(|source| StorageError::file("cannot delete", &copy, source))?;
    } else {
        layout::rename(&copy, &paths.wal())?;
    }
    layout::sync_directory(&paths.root)
}
