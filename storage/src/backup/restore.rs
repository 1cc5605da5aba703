//! Creates a new data folder from a backup. It belongs to the only node of a new cluster, whose log continues at the
//! position of the backup.

use std::fs;
use std::io;
use std::path::Path;

use bytes::Bytes;
use raft::{Configuration, Incarnation, LogBase, Member, NodeId};

use super::{BackupFile, Row};
use crate::dir::{self, Lock, Paths};
use crate::error::{OpenError, StorageError};
use crate::fault::Faults;
use crate::folder::{Beginning, Folder, Stage};
use crate::hard_state::BaseRecord;
use crate::space::{Room, statvfs};
use crate::{ClusterId, Table, Watermark, WatermarkFile};

/// Clients of the old cluster ignore lists of services with lower stamps than they know. Those were ahead of the wall
/// clock by up to a minute for each time that a node had crashed.
const STAMPS_AHEAD_MS: u64 = 5 * 60_000;

/// The node to which the new folder will belong.
#[derive(Clone, Debug)]
pub struct NewNode {
    /// Id of the node.
    pub id: NodeId,
    /// Incarnation; must be random.
    pub incarnation: Incarnation,
    /// Address at which other nodes reach it.
    pub address: String,
    /// Id of the new cluster. It must be random, so that members of the old cluster cannot be mixed with the new one.
    pub cluster_id: ClusterId,
    /// The present time, ms since the epoch.
    pub now_ms: u64,
}

/// Checks whether [`restore`] would accept the folder. Creates and changes nothing.
///
/// # Errors
/// The folder is not empty, or the disk has too little space.
pub fn check(dir: impl AsRef<Path>, file: &BackupFile) -> Result<(), OpenError> {
    let paths = Paths {
        root: dir.as_ref().to_owned(),
    };
    if dir::exists(&paths.root)? {
        dir::refuse_foreign(&paths)?;
        let is_used = dir::exists(&paths.format())? || dir::exists(&paths.mark())?;
        if is_used && !dir::exists(&paths.restoring())? {
            return Err(OpenError::HoldsData { folder: paths.root });
        }
    }
    let mut folders = paths.root.ancestors();
    let existing = folders.find(|folder| folder.is_dir()).unwrap_or(Path::new("."));
    Room::new(statvfs(existing), None)
        .check_snapshot(file.size_bytes())
        .map_err(StorageError::from)?;
    Ok(())
}

/// Creates the folder. `change` is called for every row with the log position of the backup and the membership of the
/// new cluster, and returns the row's new value.
///
/// Until this has finished, the folder is marked as incomplete. No node starts with it, and another restore begins
/// again.
///
/// # Errors
/// The folder is not empty, the backup is incomplete, or the disk is full or fails.
pub fn restore(
    dir: impl AsRef<Path>,
    file: &BackupFile,
    node: &NewNode,
    mut change: impl FnMut(&Row, (LogBase, &Configuration)) -> Bytes,
) -> Result<LogBase, OpenError> {
    let paths = Paths {
        root: dir.as_ref().to_owned(),
    };
    dir::make_folder(&paths.root)?;
    dir::refuse_foreign(&paths)?;
    let lock = Lock::take(&paths)?;
    if dir::exists(&paths.restoring())? {
        remove_unfinished(&paths).map_err(|source| OpenError::io("cannot empty", &paths.root, source))?;
    }
    let mut folder = Folder::read(paths.clone(), lock, Faults::default())?;
    if folder.stage()? != Stage::Empty {
        return Err(OpenError::HoldsData { folder: paths.root });
    }
    // The written data need about as much space as the file.
    Room::new(statvfs(&paths.root), None)
        .check_snapshot(file.size_bytes())
        .map_err(StorageError::from)?;
    let (stream, point) = file.stream()?;
    let configuration = only_member(node);
    dir::write_whole_file(&paths.restoring(), b"")?;
    folder.begin(node.id, node.incarnation, Some(node.cluster_id))?;
    let beginning = Beginning {
        first: None,
        base: BaseRecord {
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
            damage = Some(file.error(error));
            None
        }
    });
    let filled = folder.complete(node.cluster_id, &beginning, &memberships, |tables| {
        tables.store().write_run(point, file.size_bytes(), rows)
    });
    if let Some(damage) = damage {
        return Err(damage);
    }
    filled?;
    WatermarkFile::in_folder(&paths.root).store(clients_will_return(node.now_ms))?;
    fs::remove_file(paths.restoring())
        .map_err(|source| OpenError::io("cannot remove", paths.restoring(), source))?;
    dir::sync_folder(&paths.root)?;
    Ok(point)
}

/// Makes the node wait for the clients of the old cluster before it reports their instances as missing.
fn clients_will_return(now_ms: u64) -> Watermark {
    Watermark {
        reserved: now_ms.saturating_add(STAMPS_AHEAD_MS),
        in_use: true,
        ahead_ms: 0,
    }
}

fn only_member(node: &NewNode) -> Configuration {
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

/// Removes the data of an unfinished restore, which are all in the backup.
fn remove_unfinished(paths: &Paths) -> io::Result<()> {
    for folder in [paths.wal(), paths.state(), paths.snapshots()] {
        missing_is_fine(fs::remove_dir_all(folder))?;
    }
    for file in [paths.format(), paths.members(), paths.mark()] {
        missing_is_fine(fs::remove_file(file))?;
    }
    Ok(())
}

fn missing_is_fine(done: io::Result<()>) -> io::Result<()> {
    match done {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        done => done,
    }
}
