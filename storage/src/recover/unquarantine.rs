//! `rnacos recover unquarantine`: restores a quarantined log and state from `aside/`.

use std::fmt;
use std::path::{Path, PathBuf};

use raft::Boot;

use super::{RecoveryReport, build_report};
use crate::checkpoint::{CheckpointFile, CheckpointSlots, LogCheckpoint};
use crate::data_dir::DataDir;
use crate::database::DatabaseScan;
use crate::error::{OpenError, StorageError};
use crate::journal::DatabaseKind;
use crate::layout::{self, Paths};
use crate::open::{self, OpenMode};
use crate::{StateLayout, membership};

/// The directories that can be restored, by their names in the data directory.
const RESTORABLE_DIRS: [&str; 2] = ["wal", "state"];

/// Result of [`unquarantine`].
#[derive(Clone, Debug)]
pub struct UnquarantineReport {
    /// Previous and new path of each directory that was moved.
    pub moves: Vec<(PathBuf, PathBuf)>,
    /// State of the data directory after the operation.
    pub recovery: RecoveryReport,
    /// Whether a leader must confirm that this node has caught up before it counts towards a quorum again.
    pub is_suspect: bool,
    /// Whether the log predates this node's re-initialization, so that the node is not a voter in it.
    pub is_earlier_incarnation: bool,
}

/// Restores the newest log and the newest state among the `wanted` names in the quarantine directory `aside/`, or among
/// all names if `wanted` is empty. The current log and state are quarantined in exchange. A cluster member is suspect
/// (possible data loss) afterwards, because it may have acknowledged later entries.
///
/// # Errors
/// The directory is in use, the log checkpoint file with the node's identity is unreadable, or the quarantined log or
/// state is missing or corrupt. Nothing is changed in that case.
pub fn unquarantine(
    dir: impl AsRef<Path>,
    wanted: &[String],
    layout: StateLayout,
) -> Result<UnquarantineReport, OpenError> {
    let directory = DataDir::open(dir)?;
    let paths = directory.paths.clone();
    let chosen = select_quarantined_dirs(&paths, wanted)?;
    for (source, place) in &chosen {
        let database = if *place == paths.wal() {
            DatabaseKind::Wal
        } else {
            DatabaseKind::State
        };
        reject_if_corrupt(source, database, !wanted.is_empty())?;
    }
    let CheckpointSlots::Read { mark, sequence, .. } = directory.slots else {
        return Err(OpenError::MarkLost { folder: paths.root });
    };
    CheckpointFile::open(&paths.checkpoint_file(), mark, sequence, &directory.faults)?.write_both_slots(
        LogCheckpoint {
            suspicion: Some(Boot(mark.boot.0 + 1)),
            is_old_copy: false,
            ..mark
        },
    )?;
    // The existing snapshots match the log that is being replaced, so they are quarantined with it.
    let mut present = layout::list(&paths.snapshots())?;
    present.extend(chosen.iter().map(|(_, place)| place.clone()));
    let mut moves = Vec::new();
    for path in present {
        moves.extend(layout::move_to_quarantine(&paths, &path)?.map(|moved| (path, moved)));
    }
    for (source, place) in chosen {
        let note = source.join(super::quarantine::LAST_ENTRY_FILE);
        if layout::exists(&note)? {
            layout::remove(&note)?;
        }
        layout::rename(&source, &place)?;
        moves.push((source, place));
    }
    layout::sync_directory(&paths.quarantine_dir())?;
    layout::sync_directory(&paths.root)?;
    drop(directory);
    let memberships = membership::load(&paths.members_file())?.unwrap_or_default();
    let is_lone = membership::is_only_voter(&memberships, mark.node_id);
    let mode = if is_lone {
        OpenMode::AcceptLoss
    } else {
        OpenMode::Normal
    };
    let opened = open::open(DataDir::open(&paths.root)?, super::recovery_options(layout), mode)?;
    let (node, newest) = (opened.identity, opened.recovered.configurations.last());
    let listed = newest.and_then(|(_, configuration)| configuration.members.get(&node.id));
    Ok(UnquarantineReport {
        is_earlier_incarnation: listed.is_some_and(|member| member.incarnation != node.incarnation),
        moves,
        recovery: build_report(&opened, Some(mark.synced.id.index)),
        is_suspect: opened.recovered.suspicion.is_some(),
    })
}

/// Rejects a quarantined database that is corrupt, which is the usual reason for a quarantine. If the operator named
/// the database explicitly, it only has to be openable.
fn reject_if_corrupt(source: &Path, database: DatabaseKind, is_named: bool) -> Result<(), OpenError> {
    let survey = DatabaseScan::scan_with_quick_checks(source, database)?;
    let (damage, hint) = match survey.damage.is_empty() {
        false => (survey.damage, "the database cannot be opened"),
        true if is_named => return Ok(()),
        true => (
            survey.verify()?,
            "specify the quarantined directory by name to restore it anyway",
        ),
    };
    match damage.is_empty() {
        true => Ok(()),
        false => Err(OpenError::QuarantineCorrupt {
            reason: damage.join("; "),
            hint,
        }),
    }
}

/// Selects the directories in `aside/` to restore, each with its destination.
fn select_quarantined_dirs(paths: &Paths, wanted: &[String]) -> Result<Vec<(PathBuf, PathBuf)>, OpenError> {
    let lacks = |what: String| OpenError::NotQuarantined {
        folder: paths.quarantine_dir(),
        what,
    };
    let kind_of = |name: &str| {
        RESTORABLE_DIRS
            .into_iter()
            .find(|kind| name.split_once('-').is_some_and(|it| it.1 == *kind))
    };
    let names = quarantined_names(paths)?;
    if let Some(unknown) = wanted
        .iter()
        .find(|name| !names.contains(name) || kind_of(name).is_none())
    {
        return Err(lacks(format!(
            "quarantined log or state directory named {unknown}"
        )));
    }
    let candidates = if wanted.is_empty() { &names } else { wanted };
    let newest = |kind| {
        let name = candidates
            .iter()
            .filter(|name| kind_of(name) == Some(kind))
            .max()?;
        Some((paths.quarantine_dir().join(name), paths.root.join(kind)))
    };
    let chosen: Vec<_> = RESTORABLE_DIRS.into_iter().filter_map(newest).collect();
    if chosen.is_empty() {
        return Err(lacks("log or state".to_owned()));
    }
    Ok(chosen)
}

/// The file names in the quarantine directory `aside/`, oldest first.
pub(super) fn quarantined_names(paths: &Paths) -> Result<Vec<String>, StorageError> {
    let listed = layout::list(&paths.quarantine_dir())?;
    let names = listed.iter().filter_map(|path| path.file_name());
    let mut names: Vec<String> = names.map(|name| name.to_string_lossy().into_owned()).collect();
    names.sort_unstable();
    Ok(names)
}

impl fmt::Display for UnquarantineReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (from, to) in &self.moves {
            writeln!(f, "moved {} to {}", from.display(), to.display())?;
        }
        write!(f, "{}", self.recovery)?;
        if self.is_earlier_incarnation {
            write!(
                f,
                "\nthis node was reinitialized after the restored log was written, so that log does not list it as a \
                 voter; run `rnacos recover force-single` before you start the node"
            )?;
        } else if self.is_suspect {
            write!(
                f,
                "\nthis node counts toward a quorum again once it has caught up with a leader; if too few other \
                 members can vote to elect one, restore their quarantined data too, and run `rnacos recover \
                 accept-loss` on each of them"
            )?;
        }
        Ok(())
    }
}
