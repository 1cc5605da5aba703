//! `rnacos recover inspect`: reports the contents and problems of a data directory.

use std::fmt;
use std::path::Path;

use raft::{Configuration, Index, Member, NodeId};

use crate::checkpoint::{CheckpointSlots, LogCheckpoint};
use crate::data_dir::DataDir;
use crate::database::DatabaseScan;
use crate::error::{OpenError, StorageError};
use crate::journal::{self, DatabaseKind, JournalRepairPlan};
use crate::layout::{self, FormatFile, Paths};
use crate::membership::{self, Memberships};
use crate::snapshot::SnapshotFile;

/// Result of [`inspect`]. Its `Display` output describes what would be lost.
#[derive(Clone, Debug)]
pub struct Inspection {
    /// Contents of the FORMAT file, if it is readable.
    pub format: Option<FormatFile>,
    /// Contents of the log checkpoint file: the node's identity, vote and last fsynced log position.
    pub slots: CheckpointSlots,
    /// Result of scanning the fjall journal files of the log.
    pub log: JournalRepairPlan,
    /// Result of scanning the fjall journal files of the state tables.
    pub state: JournalRepairPlan,
    /// One message for each corrupt or missing table, manifest and snapshot.
    pub damage: Vec<String>,
    /// Whether a state table is missing, or so corrupt that none of its rows can be read.
    pub is_state_unreadable: bool,
    /// Number of tables and snapshots that were read.
    pub verified: usize,
    /// The file names in the quarantine directory `aside/`, oldest first.
    pub quarantined_names: Vec<String>,
    /// The quarantined logs and where each of them ends.
    pub quarantined_logs: Vec<super::QuarantinedLog>,
    /// Highest index in the readable fjall journal files of the log. Table files are not considered.
    pub journal_last: Option<Index>,
    /// The cluster members according to the file `members`.
    pub members: Vec<Member>,
    /// Whether this node is the only voter.
    pub is_only_voter: bool,
}

/// Inspects a data directory, and verifies every file that has a checksum. Changes nothing except the lock file.
///
/// # Errors
/// The directory is empty, in use, unreadable, or belongs to a newer version.
pub fn inspect(dir: impl AsRef<Path>) -> Result<Inspection, OpenError> {
    let directory = DataDir::open_read_only(dir)?;
    let paths = &directory.paths;
    if matches!(directory.stage(), Ok(crate::InitStage::Empty)) && !layout::exists(&paths.quarantine_dir())? {
        return Err(OpenError::Empty {
            folder: paths.root.clone(),
        });
    }
    let log = journal::scan_journals(&paths.wal(), DatabaseKind::Wal)?;
    let state = journal::scan_journals(&paths.state_dir(), DatabaseKind::State)?;
    let log_survey = DatabaseScan::scan_with_quick_checks(&paths.wal(), DatabaseKind::Wal)?;
    let state_survey = DatabaseScan::scan_with_quick_checks(&paths.state_dir(), DatabaseKind::State)?;
    let (damage, verified) = verify(paths, [&log_survey, &state_survey])?;
    let memberships = membership::load(&paths.members_file())?.unwrap_or_default();
    let node = directory.identity().map_or(NodeId(0), |(node, _, _)| node);
    Ok(Inspection {
        format: directory.format,
        slots: directory.slots,
        log,
        state,
        damage,
        is_state_unreadable: state_survey.damage.len() > state_survey.without_manifest.len(),
        verified,
        quarantined_names: super::unquarantine::quarantined_names(paths)?,
        journal_last: last_index_in_journals(&paths.wal())?,
        quarantined_logs: super::quarantined_logs(&paths.root)?,
        members: newest_membership(&memberships)
            .map(|it| it.members.values().cloned().collect())
            .unwrap_or_default(),
        is_only_voter: membership::is_only_voter(&memberships, node),
    })
}

fn newest_membership(memberships: &Memberships) -> Option<&Configuration> {
    memberships.last().map(|(_, configuration)| configuration)
}

/// Returns the corruption found in both databases and the snapshots, and the number of tables and snapshots.
fn verify(paths: &Paths, surveys: [&DatabaseScan; 2]) -> Result<(Vec<String>, usize), StorageError> {
    let (mut damage, mut verified) = (Vec::new(), 0);
    for survey in surveys {
        damage.extend(survey.verify()?);
        verified += survey.tables.len();
    }
    for path in layout::list(&paths.snapshots())? {
        if path.extension().is_none_or(|extension| extension != "snapshot") {
            continue;
        }
        verified += 1;
        match SnapshotFile::open(&path).and_then(|file| file.verify()) {
            Err(error @ StorageError::SnapshotDamaged { .. }) => damage.push(error.to_string()),
            checked => checked?,
        }
    }
    Ok((damage, verified))
}

pub(super) fn last_index_in_journals(log: &Path) -> Result<Option<Index>, StorageError> {
    let mut last = None;
    for (_, path) in journal::list_journals(log)? {
        let content = journal::read_content(&path)?;
        journal::scan_items(&content, &mut |item| {
            if let (Ok(key), false) = (<[u8; 8]>::try_from(item.key), item.removed) {
                last = last.max(Some(Index(u64::from_be_bytes(key))));
            }
        });
    }
    Ok(last)
}

impl fmt::Display for Inspection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.format {
            Some(format) => writeln!(
                f,
                "data directory: format {}, node {}, cluster {}",
                format.version, format.node_id, format.cluster_id
            )?,
            None => writeln!(f, "data directory: the FORMAT file is missing or corrupt")?,
        }
        fmt_checkpoint_slots(f, &self.slots)?;
        let members: Vec<String> = self
            .members
            .iter()
            .map(|member| format!("{} ({})", member.id, member.address))
            .collect();
        let alone = if self.is_only_voter {
            "; this node is the only voter"
        } else {
            ""
        };
        writeln!(f, "members: {}{alone}", members.join(", "))?;
        if let Some(last) = self.journal_last {
            writeln!(f, "log: the last Raft log index in the WAL files is {last}")?;
            // After a snapshot installation, the fjall journal files may contain only older entries; that is not data
            // loss.
            if let CheckpointSlots::Read { mark, .. } = &self.slots
                && last < mark.synced.id.index
                && mark.snapshot != mark.synced.id
            {
                writeln!(
                    f,
                    "log: SUSPECT: acknowledged entries are missing from the end of the Raft log"
                )?;
            }
        }
        fmt_journal_scan(f, "log", &self.log)?;
        fmt_journal_scan(f, "state", &self.state)?;
        writeln!(
            f,
            "files: number of table and snapshot files checked: {}",
            self.verified
        )?;
        for damage in &self.damage {
            writeln!(f, "files: DAMAGED: {damage}")?;
        }
        if self.is_state_unreadable && self.is_only_voter {
            writeln!(
                f,
                "state: unreadable because of the damaged files; unless the next start can rebuild the state from the \
                 log, `rnacos recover accept-loss` discards ALL configs, users and permissions: restore a backup \
                 instead"
            )?;
        }
        if !self.quarantined_names.is_empty() {
            writeln!(f, "quarantine: {}", self.quarantined_names.join(", "))?;
        }
        for log in &self.quarantined_logs {
            writeln!(f, "quarantine: {log}")?;
        }
        Ok(())
    }
}

fn fmt_checkpoint_slots(f: &mut fmt::Formatter<'_>, slots: &CheckpointSlots) -> fmt::Result {
    match slots {
        CheckpointSlots::Missing => writeln!(
            f,
            "log checkpoint (mark): missing; the record of votes and acknowledgements is lost"
        ),
        CheckpointSlots::Lost => {
            writeln!(
                f,
                "log checkpoint (mark): both copies unreadable; the record of votes and acknowledgements is lost"
            )
        }
        CheckpointSlots::Read { mark, one_bad, .. } => fmt_checkpoint(f, mark, *one_bad),
    }
}

fn fmt_checkpoint(f: &mut fmt::Formatter<'_>, mark: &LogCheckpoint, one_bad: bool) -> fmt::Result {
    write!(
        f,
        "log checkpoint (mark): start count {}, term {}, synced up to entry {} of term {}",
        mark.boot, mark.term, mark.synced.id.index, mark.synced.id.term
    )?;
    if let Some(since) = mark.suspicion {
        write!(
            f,
            "; SUSPECT since start count {since}: acknowledged entries may be missing"
        )?;
    }
    writeln!(
        f,
        "{}",
        if one_bad {
            "; one of the two checkpoint copies is unreadable"
        } else {
            ""
        }
    )
}

fn fmt_journal_scan(f: &mut fmt::Formatter<'_>, name: &str, scan: &JournalRepairPlan) -> fmt::Result {
    writeln!(f, "{name}: intact WAL batches: {}", scan.batches)?;
    for cut in &scan.torn {
        let bytes = cut.ends_at.saturating_sub(cut.offset);
        writeln!(
            f,
            "{name}: {} ends with an incomplete {bytes}-byte write, which will be truncated at the next start",
            cut.path.display()
        )?;
    }
    if scan.is_damaged() {
        writeln!(
            f,
            "{name}: DAMAGED: {}; everything after the damage would be lost",
            scan.describe()
        )?;
    }
    Ok(())
}
