//! Restores a backup into a new data directory. The directory belongs to the only node of a new cluster, whose log
//! continues from the log position of the backup.

use std::fs;
use std::io;
use std::path::Path;

use bytes::Bytes;
use raft::{Configuration, Incarnation, LogPosition, Member, NodeId};

use super::{BackupFile, Row};
use crate::cluster_mismatch_files::SplitFiles;
use crate::data_dir::{DataDir, InitStage, InitialContents};
use crate::error::{OpenError, StorageError};
use crate::fault::Faults;
use crate::hard_state::CompactionRecord;
use crate::layout::{self, DataDirLock, Paths};
use crate::space::{DiskBudget, statvfs};
use crate::{ClusterId, Table, Watermark, WatermarkFile};

/// The node that will own the new data directory.
#[derive(Clone, Debug)]
pub struct NewNode {
    /// ID of the node.
    pub id: NodeId,
    /// Incarnation (data directory ID) of the node; must be random.
    pub incarnation: Incarnation,
    /// Peer address of the node.
    pub address: String,
    /// ID of the new cluster. It must be random, so that members of the old cluster cannot be mixed with the new one.
    pub cluster_id: ClusterId,
    /// The cluster that made the backup.
    pub former_cluster_id: Option<ClusterId>,
    /// The first timestamp for instance lists. Clients ignore a list with a lower timestamp than they have seen.
    pub list_timestamp: u64,
}

/// Checks whether [`restore`] would accept the directory, without modifying anything.
///
/// # Errors
/// The directory is not empty, or the disk has too little space.
pub fn check_restore_target(dir: impl AsRef<Path>, file: &BackupFile) -> Result<(), OpenError> {
    let paths = Paths {
        root: dir.as_ref().to_owned(),
    };
    if layout::exists(&paths.root)? {
        layout::reject_foreign_files(&paths)?;
        let is_used = layout::exists(&paths.format_file())? || layout::exists(&paths.checkpoint_file())?;
        if is_used && !layout::exists(&paths.restore_marker_file())? {
            return Err(OpenError::HasData { folder: paths.root });
        }
    }
    let mut dirs = paths.root.ancestors();
    let existing = dirs
        .find(|directory| directory.is_dir())
        .unwrap_or(Path::new("."));
    DiskBudget::new(statvfs(existing), None)
        .check_space_for_snapshot(file.size_bytes())
        .map_err(StorageError::from)?;
    Ok(())
}

/// Creates the data directory. `change` is called for every row with the log position of the backup and the membership
/// of the new cluster, and returns the row's new value.
///
/// Until the restore has finished, the directory is marked as incomplete. A node cannot start from it, and another
/// restore starts from scratch.
///
/// # Errors
/// The directory is not empty, the backup is incomplete, or the disk is full or fails.
pub fn restore(
    dir: impl AsRef<Path>,
    file: &BackupFile,
    node: &NewNode,
    mut change: impl FnMut(&Row, (LogPosition, &Configuration)) -> Bytes,
) -> Result<LogPosition, OpenError> {
    let paths = Paths {
        root: dir.as_ref().to_owned(),
    };
    layout::create_directory_durably(&paths.root)?;
    layout::reject_foreign_files(&paths)?;
    let lock = DataDirLock::acquire(&paths)?;
    if layout::exists(&paths.restore_marker_file())? {
        remove_unfinished_restore(&paths)
            .map_err(|source| OpenError::io("cannot empty", &paths.root, source))?;
    }
    let mut directory = DataDir::read(paths.clone(), lock, Faults::default())?;
    if directory.stage()? != InitStage::Empty {
        return Err(OpenError::HasData { folder: paths.root });
    }
    // The restored data needs about as much disk space as the backup file.
    DiskBudget::new(statvfs(&paths.root), None)
        .check_space_for_snapshot(file.size_bytes())
        .map_err(StorageError::from)?;
    let (stream, point) = file.stream()?;
    let configuration = single_member_configuration(node);
    layout::write_file_atomically(&paths.restore_marker_file(), b"")?;
    directory.begin_init(node.id, node.incarnation, Some(node.cluster_id))?;
    directory.set_former_cluster_id(node.former_cluster_id);
    remember_former_members(&paths, stream.configuration(), node)?;
    let beginning = InitialContents {
        first: None,
        base: CompactionRecord {
            base: point,
            membership: Some((point.id.index, configuration.clone())),
        },
    };
    let memberships = [(point.id.index, configuration.clone())];
    let mut damage = None;
    let rows = stream.map_while(|row| match row {
        Ok((key, value)) => {
            let table = Table(key.first().copied().unwrap_or_default());
            let row = (table, key.slice(1.min(key.len())..), value);
            Some(Ok((key, Some(change(&row, (point, &configuration))))))
        }
        Err(error) => {
            damage = Some(file.to_open_error(error));
            None
        }
    });
    let filled = directory.finish_init_with_contents(node.cluster_id, &beginning, &memberships, |tables| {
        tables.store().write_sorted_run(point, file.size_bytes(), rows)
    });
    if let Some(damage) = damage {
        return Err(damage);
    }
    filled?;
    WatermarkFile::in_directory(&paths.root).store(initial_watermark(node.list_timestamp))?;
    fs::remove_file(paths.restore_marker_file())
        .map_err(|source| OpenError::io("cannot remove", paths.restore_marker_file(), source))?;
    layout::sync_directory(&paths.root)?;
    Ok(point)
}

/// The initial timestamp high-water mark of a restored node. It makes the node wait for the old cluster's clients to
/// re-register before it reports their instances as missing.
fn initial_watermark(reserved: u64) -> Watermark {
    Watermark {
        reserved,
        in_use: true,
        ahead_ms: 0,
    }
}

/// A node at the address of a former member must query the others. At any other address, it is a separate copy.
fn remember_former_members(
    paths: &Paths,
    former: &Configuration,
    node: &NewNode,
) -> Result<(), StorageError> {
    let files = SplitFiles::in_directory(&paths.root);
    let addresses = Vec::from_iter(former.members.values().map(|member| member.address.clone()));
    if addresses.len() > 1 && addresses.contains(&node.address) {
        files.store_former_members(&addresses)
    } else {
        files.clear()
    }
}

fn single_member_configuration(node: &NewNode) -> Configuration {
    let member = Member {
        id: node.id,
        incarnation: node.incarnation,
        address: node.address.clone(),
    };
    Configuration {
        members: [(node.id, member)].into(),
        voters: [node.id].into(),
        ..Configuration::default()
    }
}

/// Removes the data of an unfinished restore. Nothing is lost, because the backup still has that data.
fn remove_unfinished_restore(paths: &Paths) -> io::Result<()> {
    for dir in [paths.wal(), paths.state_dir(), paths.snapshots()] {
        ignore_not_found(fs::remove_dir_all(dir))?;
    }
    for file in [paths.format_file(), paths.members_file(), paths.checkpoint_file()] {
        ignore_not_found(fs::remove_file(file))?;
    }
    Ok(())
}

fn ignore_not_found(done: io::Result<()>) -> io::Result<()> {
    match done {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        done => done,
    }
}
