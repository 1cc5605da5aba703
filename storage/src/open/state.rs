//! Checks at startup whether the state tables are usable, and reconciles them with the log.

use raft::{Configuration, Index, LogPosition};

use super::OpenContext;
use super::log::RecoveredLog;
use crate::database::DatabaseScan;
use crate::error::{OpenError, StorageError};
use crate::journal::{self, DatabaseKind};
use crate::recovery_finding::RecoveryFinding;
use crate::snapshot::SnapshotFile;
use crate::table::Tables;
use crate::{StateLayout, layout, membership};

/// The open tables, or a description of the corruption that makes them unusable.
pub(super) type TablesOrCorruption = Result<Tables, String>;

impl OpenContext {
    /// Opens the state tables. With a corrupt SST file, they count as unusable only if they can be rebuilt, if a repair
    /// was requested, or if they cannot be opened. Otherwise the node serves the readable rows.
    pub(super) fn open_state(
        &mut self,
        survey: DatabaseScan,
        log: &RecoveredLog,
    ) -> Result<TablesOrCorruption, OpenError> {
        let survey = self.restore_manifests(survey, DatabaseKind::State)?;
        if !survey.damage.is_empty() {
            return Ok(Err(survey.damage.join("; ")));
        }
        if self.repairs_state
            || (log.chain.break_reason.is_none() && !log.restart && self.can_rebuild_state(log)?)
        {
            let damage = survey.verify()?;
            if !damage.is_empty() {
                return Ok(Err(damage.join("; ")));
            }
        }
        let scan = journal::scan_journals(&self.data_dir.paths.state_dir(), DatabaseKind::State)?;
        if scan.is_damaged() {
            return Ok(Err(scan.describe()));
        }
        self.truncate_journals(&scan)?;
        survey.prepare_for_open(&self.data_dir.paths, &mut self.findings)?;
        let opened = Tables::open(&self.data_dir.tables_context(self.disk_budget.clone()));
        match opened.and_then(|tables| {
            tables
                .map(|it| it.interrupted_install_position().map(|_| it))
                .transpose()
        }) {
            Ok(Some(tables)) => Ok(Ok(tables)),
            Ok(None) => Ok(Err("the applied index record is corrupt".to_owned())),
            Err(StorageError::StateRecord { what }) => {
                Ok(Err(format!("the {what} record in the state tables is corrupt")))
            }
            Err(error) if error.is_os_error() => Err(error.into()),
            Err(error) => match survey.verify()?.join("; ") {
                damage if damage.is_empty() => Err(error.into()),
                damage => Ok(Err(damage)),
            },
        }
    }

    /// Reads the membership from the tables if the file `members` is lost. If the log is readable, its membership
    /// replaces this one later.
    pub(super) fn membership_from_state(
        &mut self,
        tables: &Tables,
        layout: StateLayout,
    ) -> Result<(), OpenError> {
        let Some(read) = layout.membership.filter(|_| self.memberships.is_empty()) else {
            return Ok(());
        };
        match read(&tables.view()) {
            Ok(found) => self
                .memberships
                .extend(found.map(|members| (tables.applied_position().id.index, members))),
            Err(error) if error.is_os_error() => return Err(error.into()),
            // Ignore corruption here: startup detects it again when it loads the state tables.
            Err(_damaged) => {}
        }
        Ok(())
    }

    /// Replaces unusable tables, and reconciles the applied position of the tables with the log.
    pub(super) fn recover_state(
        &mut self,
        log: &mut RecoveredLog,
        found: TablesOrCorruption,
    ) -> Result<Tables, OpenError> {
        let tables = match found {
            Ok(tables) => tables,
            Err(reason) => self.replace_state(log, reason)?,
        };
        let tables = self.finish_snapshot_install(log, tables)?;
        self.reconcile_with_log(log, tables)
    }

    /// Whether the state tables can be rebuilt, because the log begins at its first entry or continues from a snapshot.
    fn can_rebuild_state(&self, log: &RecoveredLog) -> Result<bool, StorageError> {
        Ok(log.base.base == LogPosition::default() || self.snapshot_matching_log(log)?.is_some())
    }

    /// Quarantines unusable tables and creates empty ones. If they cannot be rebuilt, the log is discarded as well, and
    /// the leader must resend all data.
    fn replace_state(&mut self, log: &mut RecoveredLog, reason: String) -> Result<Tables, OpenError> {
        if !self.can_rebuild_state(log)? {
            let text = format!(
                "the state tables are unusable ({reason}), and no snapshot is available to rebuild them"
            );
            self.reject_corruption_if_only_voter(&text)?;
            self.record_possible_data_loss(text)?;
            log.plan_reset(LogPosition::default(), self.newest_membership());
        }
        if let Some(moved) =
            layout::move_to_quarantine(&self.data_dir.paths, &self.data_dir.paths.state_dir())?
        {
            self.findings.push(RecoveryFinding::StateMoved { reason, moved });
        }
        let tables = Tables::open(&self.data_dir.tables_context(self.disk_budget.clone()))?;
        layout::sync_directory(&self.data_dir.paths.root)?;
        Ok(tables.ok_or(StorageError::StateRecord { what: "applied" })?)
    }

    /// The newest snapshot, if the log can continue from it: it is not older than the log's base, and its last entry is
    /// in the log or after its end.
    fn snapshot_matching_log(&self, log: &RecoveredLog) -> Result<Option<SnapshotFile>, StorageError> {
        let Some(file) = self.snapshots.latest_file() else {
            return Ok(None);
        };
        let point = file.log_position();
        let meets = point.id.index >= log.base.base.id.index
            && log
                .position_at_index(point.id.index)?
                .is_none_or(|found| found == point);
        Ok((meets && file.is_intact()?).then_some(file))
    }

    /// Completes a snapshot installation that was interrupted by a crash.
    fn finish_snapshot_install(
        &mut self,
        log: &mut RecoveredLog,
        tables: Tables,
    ) -> Result<Tables, OpenError> {
        let Some(point) = tables.interrupted_install_position()? else {
            return Ok(tables);
        };
        match self.snapshots.latest_file() {
            Some(file) if file.log_position().id.index >= point.id.index && file.is_intact()? => {
                let installed = tables.install(&file)?;
                self.findings
                    .push(RecoveryFinding::StateInstalled(installed.id.index));
                Ok(tables)
            }
            _ => self.discard_state(log, tables, "the snapshot that was being installed is missing"),
        }
    }

    fn discard_state(
        &mut self,
        log: &mut RecoveredLog,
        tables: Tables,
        reason: &str,
    ) -> Result<Tables, OpenError> {
        drop(tables);
        self.replace_state(log, reason.to_owned())
    }

    /// Checks that the applied position is in the log.
    fn reconcile_with_log(&mut self, log: &mut RecoveredLog, tables: Tables) -> Result<Tables, OpenError> {
        let applied = tables.applied_position();
        let base = log.base.base;
        if applied.id.index < base.id.index {
            return self.catch_up_state(log, tables);
        }
        match log.position_at_index(applied.id.index)? {
            Some(found) if found == applied => Ok(tables),
            Some(_) => {
                self.record_possible_data_loss(format!(
                    "log entry {} differs from the entry that was applied",
                    applied.id.index
                ))?;
                let tables =
                    self.discard_state(log, tables, "the applied state has diverged from the log")?;
                if tables.applied_position().id.index < log.base.base.id.index {
                    return self.catch_up_state(log, tables);
                }
                Ok(tables)
            }
            None => {
                // The state tables have applied entries that are missing from the end of the log.
                self.record_possible_data_loss(format!(
                    "the log ends at entry {}, but the state tables are at entry {}",
                    log.last().id.index,
                    applied.id.index
                ))?;
                tables.sync()?;
                self.reset_log(log, applied);
                Ok(tables)
            }
        }
    }

    /// Handles tables whose applied position is before the start of the log. A snapshot must fill the gap.
    fn catch_up_state(&mut self, log: &mut RecoveredLog, tables: Tables) -> Result<Tables, OpenError> {
        if let Some(file) = self.snapshot_matching_log(log)? {
            let installed = tables.install(&file)?;
            self.findings
                .push(RecoveryFinding::StateInstalled(installed.id.index));
            if installed.id.index > log.last().id.index {
                // This snapshot is complete and was sent by a leader, so all entries that it covers are committed. The
                // entries before it are not needed any more.
                self.reset_log(log, installed);
            }
            return Ok(tables);
        }
        let applied = tables.applied_position();
        self.record_possible_data_loss(format!(
            "the log starts after entry {}, but the state tables are at entry {}, and no snapshot covers the gap",
            log.base.base.id.index, applied.id.index
        ))?;
        tables.sync()?;
        self.reset_log(log, applied);
        Ok(tables)
    }

    fn reset_log(&mut self, log: &mut RecoveredLog, point: LogPosition) {
        // A node that was allowed to start as the only voter must remain the only voter, even if it has not
        // applied the latest membership.
        let is_lone = membership::is_only_voter(&self.memberships, self.mark.node_id);
        let newest = self.memberships.last().map(|(_, configuration)| configuration);
        let known = match newest.filter(|_| is_lone) {
            Some(newest) => Some(newest.clone()),
            None => membership::membership_at_index(&self.memberships, point.id.index).cloned(),
        };
        let membership = known.map(|configuration| (point.id.index, configuration));
        log.plan_reset(point, membership.or_else(|| self.newest_membership()));
        self.findings.push(RecoveryFinding::LogRestarted(point.id.index));
    }

    fn newest_membership(&self) -> Option<(Index, Configuration)> {
        self.memberships
            .last()
            .map(|(_, configuration)| (Index(0), configuration.clone()))
    }
}
