//! Manual repair of corrupt data directories:
//! `rnacos recover inspect | accept-loss | unquarantine | force-single`. The functions work on the directory
//! of a stopped node and return a report. The caller must ask for confirmation first.

mod inspect;
mod quarantine;
mod salvage;
mod unquarantine;

use std::fmt;
use std::path::Path;

use raft::{Boot, Configuration, Entry, EntryId, EntryKind, HardState, Index, Member};

use crate::checkpoint::{CheckpointSlots, LogCheckpoint};
use crate::data_dir::DataDir;
use crate::error::OpenError;
use crate::hard_state::HardStateRecord;
use crate::layout::{self, FORMAT_VERSION, FormatFile};
use crate::log::{WalChange, entry_position};
use crate::open::{self, OpenMode};
use crate::{ClusterId, OpenedStorage, Options, Paths, RecoveryFinding, StateLayout, membership};
pub use inspect::{Inspection, inspect};
pub(crate) use quarantine::record_last_entry;
pub use quarantine::{QuarantinedLog, append_log, quarantined_logs};
pub use unquarantine::{UnquarantineReport, unquarantine};

/// Returns whether the node can start with all acknowledged data readable, so that there is no loss to accept. Opens
/// the directory as at startup, including the repairs.
///
/// # Errors
/// An OS error, which says nothing about the integrity of the data.
pub fn is_data_intact(dir: impl AsRef<Path>, layout: StateLayout) -> Result<bool, OpenError> {
    let opened = DataDir::open(dir).and_then(|directory| match directory.stage()? {
        crate::InitStage::Formed => directory.start(recovery_options(layout)).map(Some),
        _ => Ok(None),
    });
    match opened {
        Ok(Some(opened)) => Ok(opened.recovered.suspicion.is_none() && !has_unrepairable_corruption(&opened)),
        Err(OpenError::Storage(error)) if error.is_os_error() => Err(error.into()),
        Err(error @ (OpenError::Io { .. } | OpenError::Locked { .. })) => Err(error),
        Ok(None) | Err(_) => Ok(false),
    }
}

/// Returns whether a state table is corrupt and no other voter can repair it.
fn has_unrepairable_corruption(opened: &OpenedStorage) -> bool {
    membership::is_only_voter(&opened.recovered.configurations, opened.identity.id)
        && !opened.tables.verifier().verify_now().state.is_empty()
}

/// Result of [`accept_data_loss`] or [`force_single_node`].
#[derive(Clone, Debug)]
pub struct RecoveryReport {
    /// Problems that were found, and how they were handled.
    pub findings: Vec<RecoveryFinding>,
    /// Last entry of the log after the repair.
    pub last: EntryId,
    /// Last entry that was recorded as fsynced before the repair; `None` if the log checkpoint file was unreadable.
    pub synced_before: Option<Index>,
    /// Last entry applied to the state tables after the repair.
    pub applied: Index,
    /// Boot number (restart counter) used for the repair.
    pub boot: Boot,
}

/// Accepts the loss of the missing data: truncates corrupt journals and clears the data loss flag. Intended for the
/// only node of a cluster, or for a member of a cluster in which too many nodes may have lost data.
///
/// If the only voter has a corrupt state table, the readable rows become a new state. Only rows of
/// [`StateLayout::discardable`] tables may be discarded.
///
/// # Errors
/// The directory is in use or belongs to a newer version, or rows of any other table are unreadable.
pub fn accept_data_loss(dir: impl AsRef<Path>, layout: StateLayout) -> Result<RecoveryReport, OpenError> {
    let dir = dir.as_ref();
    if let Some(report) = quarantine_unknown_data(dir)? {
        return Ok(report);
    }
    let (mut opened, synced_before) = repair(dir, layout)?;
    if has_unrepairable_corruption(&opened) {
        let mut findings = std::mem::take(&mut opened.findings);
        findings.extend(salvage::create_snapshot(&opened, layout.discardable)?);
        drop(opened);
        let options = Options {
            repairs_state: true,
            ..recovery_options(layout)
        };
        opened = open::open(DataDir::open(dir)?, options, OpenMode::AcceptLoss)?;
        opened.findings.splice(..0, findings);
    }
    Ok(build_report(&opened, synced_before))
}

/// Quarantines data whose owner is unknown because both files that identify the node (`FORMAT` and `mark`) are missing.
/// This leaves an empty directory.
fn quarantine_unknown_data(dir: &Path) -> Result<Option<RecoveryReport>, OpenError> {
    let directory = DataDir::open(dir)?;
    if !matches!(directory.stage(), Err(OpenError::UnknownData { .. })) {
        return Ok(None);
    }
    let paths = &directory.paths;
    let reason =
        "neither the FORMAT file nor the log checkpoint file (`mark`) identifies the node".to_owned();
    let mut findings = Vec::new();
    if let Some(moved) = layout::move_to_quarantine(paths, &paths.wal())? {
        findings.push(RecoveryFinding::LogMoved {
            reason: reason.clone(),
            moved,
        });
    }
    for path in [
        paths.state_dir(),
        paths.snapshots(),
        paths.members_file(),
        paths.checkpoint_file(),
    ] {
        if let Some(moved) = layout::move_to_quarantine(paths, &path)? {
            findings.push(RecoveryFinding::StateMoved {
                reason: reason.clone(),
                moved,
            });
        }
    }
    let (last, applied, boot) = Default::default();
    Ok(Some(RecoveryReport {
        findings,
        last,
        synced_before: None,
        applied,
        boot,
    }))
}

/// Makes this node the only voter of a new cluster with its current data. This is the last resort after a permanent
/// loss of the majority.
///
/// The new cluster needs a new random ID, so that remaining members of the old cluster cannot be mixed with it. They
/// must rejoin with empty data directories.
///
/// # Errors
/// As [`accept_data_loss`], or the node does not know any membership.
pub fn force_single_node(
    dir: impl AsRef<Path>,
    cluster_id: ClusterId,
    layout: StateLayout,
) -> Result<RecoveryReport, OpenError> {
    let paths = Paths {
        root: dir.as_ref().to_owned(),
    };
    // The repair reports a FORMAT file that cannot be read.
    let format = FormatFile::load(&paths).unwrap_or_default();
    let (mut opened, synced_before) = repair(dir, layout)?;
    opened.former_cluster_id = Some(abandoned_cluster(&opened, format));
    let node = opened.identity;
    let address = opened
        .recovered
        .configurations
        .iter()
        .rev()
        .find_map(|(_, configuration)| configuration.members.get(&node.id))
        .map(|member| member.address.clone());
    let Some(address) = address else {
        let what = "a Raft log without a cluster membership".to_owned();
        return Err(OpenError::UnknownData {
            folder: paths.root,
            what,
        });
    };
    let member = Member {
        id: node.id,
        incarnation: node.incarnation,
        address,
    };
    let configuration = Configuration {
        members: [(node.id, member)].into(),
        voters: [node.id].into(),
        outgoing: Default::default(),
    };
    // Use a new term, in which no leader of the old cluster can have written an entry.
    let term = opened.recovered.hard_state.term.next();
    let entry = Entry::with_checksum(
        EntryId {
            term,
            index: opened.recovered.last.index.next(),
        },
        EntryKind::Configuration,
        configuration.encode(),
        opened.recovered.last_checksum,
    );
    opened.recovered.last = entry.id;
    let report = build_report(&opened, synced_before);
    write_single_node_cluster(&paths, opened, entry, configuration, cluster_id)?;
    Ok(report)
}

/// The cluster whose members may still exist. If the recovery is repeated, that is the cluster of the first attempt.
fn abandoned_cluster(opened: &OpenedStorage, format: Option<FormatFile>) -> ClusterId {
    let membership = opened.recovered.configurations.last();
    let is_alone = membership.is_some_and(|(_, configuration)| configuration.members.len() == 1);
    let was_interrupted = format.map(|format| format.cluster_id) == opened.former_cluster_id;
    match opened.former_cluster_id {
        Some(former) if is_alone || was_interrupted => former,
        _ => opened.cluster_id,
    }
}

/// Writes the new cluster ID to the log checkpoint file first. After a crash at that point, the node no longer belongs
/// to its old cluster, and the command must be repeated. If the membership were written first, the node could start as
/// the only voter of the old cluster, whose other members may still be running. Then writes the log, the complete log
/// checkpoint file, and finally the FORMAT file.
fn write_single_node_cluster(
    paths: &Paths,
    opened: OpenedStorage,
    entry: Entry,
    configuration: Configuration,
    cluster_id: ClusterId,
) -> Result<(), OpenError> {
    let node = opened.identity;
    let mut state = opened.writer.state;
    let term = entry.id.term;
    let hard_state = HardState {
        term,
        vote: None,
        commit: state.hard.commit,
    };
    let synced = entry_position(&entry);
    let mark = *state.mark.checkpoint();
    let mark = LogCheckpoint {
        cluster_id: Some(cluster_id),
        former_cluster_id: opened.former_cluster_id,
        ..mark
    };
    state.mark.write_both_slots(mark)?;
    state.memberships.push((entry.id.index, configuration));
    state.wal.commit(&WalChange {
        entries: vec![entry],
        hard: Some(HardStateRecord {
            hard_state,
            boot: node.boot,
        }),
        ..WalChange::default()
    })?;
    membership::store(&paths.members_file(), &state.memberships, &state.faults)?;
    state.mark.write_both_slots(LogCheckpoint {
        term,
        vote: None,
        synced,
        ..mark
    })?;
    let (node_id, incarnation) = (node.id, node.incarnation);
    FormatFile {
        version: FORMAT_VERSION,
        cluster_id,
        node_id,
        incarnation,
    }
    .store(paths, &state.faults)?;
    Ok(())
}

fn recovery_options(layout: StateLayout) -> Options {
    Options {
        layout,
        ..Options::default()
    }
}

fn repair(dir: impl AsRef<Path>, layout: StateLayout) -> Result<(OpenedStorage, Option<Index>), OpenError> {
    let directory = DataDir::open(dir)?;
    let synced_before = match directory.slots {
        CheckpointSlots::Read { mark, .. } => Some(mark.synced.id.index),
        CheckpointSlots::Missing | CheckpointSlots::Lost => None,
    };
    Ok((
        open::open(directory, recovery_options(layout), OpenMode::AcceptLoss)?,
        synced_before,
    ))
}

fn build_report(opened: &OpenedStorage, synced_before: Option<Index>) -> RecoveryReport {
    RecoveryReport {
        findings: opened.findings.clone(),
        last: opened.recovered.last,
        synced_before,
        applied: opened.recovered.applied,
        boot: opened.identity.boot,
    }
}

impl fmt::Display for RecoveryReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for finding in &self.findings {
            writeln!(f, "{finding}")?;
        }
        match self.synced_before {
            Some(index) => writeln!(f, "the log had been synced at least up to entry {index}")?,
            None => writeln!(
                f,
                "the last synced log entry is unknown: the log checkpoint file (`mark`) was lost"
            )?,
        }
        write!(
            f,
            "the log now ends at entry {} of term {}; the last applied entry is {}",
            self.last.index, self.last.term, self.applied
        )?;
        if self
            .findings
            .iter()
            .any(|finding| matches!(finding, RecoveryFinding::Suspect { .. }))
        {
            write!(
                f,
                "\nchanges that were acknowledged after the last remaining log entry may be lost"
            )?;
        }
        Ok(())
    }
}
