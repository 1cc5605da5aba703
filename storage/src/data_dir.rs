//! A data directory before it is opened: identifies the node that owns it, and initializes it.
//!
//! A data directory is initialized in three durable steps: first the log checkpoint file, which identifies the node,
//! then `wal/` and `state/`, and finally the FORMAT file. After a crash between two steps, the next startup completes
//! or restarts the initialization. A restarted initialization quarantines the leftover files only if they contain no
//! user data.

use std::path::Path;
use std::sync::Arc;

use raft::{
    Boot, Checksum, Configuration, Entry, EntryId, EntryKind, HardState, Incarnation, Index, LogPosition,
    NodeId, Term,
};

use crate::checkpoint::{CheckpointFile, CheckpointSlots, LogCheckpoint};
use crate::error::{OpenError, StorageError};
use crate::fault::{FailPoint, Faults};
use crate::hard_state::{CompactionRecord, HardStateRecord};
use crate::journal;
use crate::layout::{self, DataDirLock, FORMAT_VERSION, FormatFile, Paths};
use crate::log::{Wal, WalChange, entry_position};
use crate::open::{self, OpenMode};
use crate::space::{DiskBudget, statvfs};
use crate::table::{Tables, TablesContext};
use crate::{ClusterId, OpenedStorage, Options, codec, membership};

/// Initial contents of a data directory.
#[derive(Default)]
pub(crate) struct InitialContents {
    /// First entry of a new cluster.
    pub(crate) first: Option<Entry>,
    /// The initial compaction point of the log.
    pub(crate) base: CompactionRecord,
}

impl InitialContents {
    /// The last log entry of a newly initialized directory; it counts as synced and committed.
    fn last_entry(&self) -> LogPosition {
        self.first.as_ref().map_or(self.base.base, entry_position)
    }
}

/// A locked data directory.
#[derive(Debug)]
pub struct DataDir {
    pub(crate) paths: Paths,
    pub(crate) lock: Arc<DataDirLock>,
    pub(crate) faults: Faults,
    /// Contents of the FORMAT file; `None` if it is missing, or if it is corrupt and can be recreated from the identity
    /// in the log checkpoint file.
    pub(crate) format: Option<FormatFile>,
    pub(crate) slots: CheckpointSlots,
}

/// Initialization stage of a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InitStage {
    /// The directory is empty. The node must decide whether to bootstrap a cluster or to join one.
    Empty,
    /// The identity of the node is recorded. [`DataDir::finish_init`] completes the initialization.
    Started {
        /// ID of the node.
        node_id: NodeId,
        /// The random incarnation of the node.
        incarnation: Incarnation,
        /// ID of the cluster; `None` if a joining node does not know it yet.
        cluster_id: Option<ClusterId>,
    },
    /// The directory is initialized and can be opened with [`DataDir::start`].
    Formed,
}

impl DataDir {
    /// Locks the directory, creates it if it does not exist, and determines its stage. Changes nothing else.
    ///
    /// # Errors
    /// The directory is in use or unreadable, belongs to r-nacos or to a newer version, or contains unknown data. Each
    /// message says what to do.
    pub fn open(dir: impl AsRef<Path>) -> Result<DataDir, OpenError> {
        DataDir::open_with_faults(dir, Faults::default())
    }

    /// Like [`DataDir::open`], with failures injected by a test.
    ///
    /// # Errors
    /// As [`DataDir::open`].
    pub fn open_with_faults(dir: impl AsRef<Path>, faults: Faults) -> Result<DataDir, OpenError> {
        let paths = Paths {
            root: dir.as_ref().to_owned(),
        };
        layout::create_directory_durably(&paths.root).map_err(|error| match error {
            StorageError::File { what, path, source } => OpenError::io(what, path, source),
            other => other.into(),
        })?;
        layout::reject_foreign_files(&paths)?;
        let lock = DataDirLock::acquire(&paths)?;
        DataDir::from_locked_directory(paths, lock, faults)
    }

    /// Like [`DataDir::open`], for read-only access. Works on volumes that are mounted read-only.
    ///
    /// # Errors
    /// As [`DataDir::open`]. A missing directory is not created.
    pub(crate) fn open_read_only(dir: impl AsRef<Path>) -> Result<DataDir, OpenError> {
        let paths = Paths {
            root: dir.as_ref().to_owned(),
        };
        layout::reject_foreign_files(&paths)?;
        let lock = DataDirLock::acquire_read_only(&paths)?;
        DataDir::from_locked_directory(paths, lock, Faults::default())
    }

    fn from_locked_directory(paths: Paths, lock: DataDirLock, faults: Faults) -> Result<DataDir, OpenError> {
        if layout::exists(&paths.restore_marker_file())? {
            return Err(OpenError::RestoreUnfinished { folder: paths.root });
        }
        DataDir::read(paths, lock, faults)
    }

    /// Reads the identity of the node that owns the directory.
    pub(crate) fn read(paths: Paths, lock: DataDirLock, faults: Faults) -> Result<DataDir, OpenError> {
        let slots = CheckpointSlots::read(&paths.checkpoint_file())?;
        let has_started = matches!(slots, CheckpointSlots::Read { mark, .. } if mark.boot.0 > 0);
        let format = match FormatFile::load(&paths) {
            Err(OpenError::FormatDamaged { .. }) if has_started => None,
            loaded => loaded?,
        };
        Ok(DataDir {
            paths,
            lock: Arc::new(lock),
            faults,
            format,
            slots,
        })
    }

    /// Returns the initialization stage of the directory.
    ///
    /// # Errors
    /// [`OpenError::UnknownData`] if there is data, but neither of the files that identify the node (`FORMAT` and
    /// `mark`).
    pub fn stage(&self) -> Result<InitStage, OpenError> {
        if self.format.is_some() {
            return Ok(InitStage::Formed);
        }
        match self.slots {
            CheckpointSlots::Read { mark, .. } if mark.boot.0 > 0 => Ok(InitStage::Formed),
            CheckpointSlots::Read { mark, .. } => Ok(InitStage::Started {
                node_id: mark.node_id,
                incarnation: mark.incarnation,
                cluster_id: mark.cluster_id,
            }),
            CheckpointSlots::Missing | CheckpointSlots::Lost => {
                self.reject_existing_data()?;
                Ok(InitStage::Empty)
            }
        }
    }

    /// Durably records the identity of this node. The directory must be empty. Remains of an interrupted initialization
    /// are quarantined.
    ///
    /// # Errors
    /// The directory is in another stage, or the disk failed.
    pub fn begin_init(
        &mut self,
        node_id: NodeId,
        incarnation: Incarnation,
        cluster_id: Option<ClusterId>,
    ) -> Result<(), OpenError> {
        if self.stage()? != InitStage::Empty {
            return Err(self.wrong_stage_error("empty"));
        }
        for leftover in [
            self.paths.wal(),
            self.paths.state_dir(),
            self.paths.checkpoint_file(),
        ] {
            layout::move_to_quarantine(&self.paths, &leftover)?;
        }
        let mark = LogCheckpoint {
            cluster_id,
            node_id,
            incarnation,
            ..LogCheckpoint::default()
        };
        CheckpointFile::create(&self.paths.checkpoint_file(), mark, &self.faults)?;
        self.slots = CheckpointSlots::read(&self.paths.checkpoint_file())?;
        self.check_failpoint(FailPoint::FormationMark)
    }

    /// Sets the former cluster ID that the end of the initialization stores.
    pub(crate) fn set_former_cluster_id(&mut self, id: Option<ClusterId>) {
        if let CheckpointSlots::Read { mark, .. } = &mut self.slots {
            mark.former_cluster_id = id;
        }
    }

    /// Creates `wal/`, `state/` and finally the FORMAT file. A bootstrap node provides the first membership, which
    /// becomes entry 1 of term 1. A joining node provides none and starts with an empty log.
    ///
    /// # Errors
    /// The directory is in another stage or contains unexpected data, or the disk failed.
    pub fn finish_init(
        &mut self,
        cluster_id: ClusterId,
        founding: Option<&Configuration>,
    ) -> Result<(), OpenError> {
        let beginning = InitialContents {
            first: founding.map(bootstrap_entry),
            ..InitialContents::default()
        };
        let memberships = founding.map(|configuration| (Index(1), configuration.clone()));
        self.finish_init_with_contents(cluster_id, &beginning, memberships.as_slice(), |_| Ok(()))
    }

    /// Like [`DataDir::finish_init`], for any initial contents. `fill` writes the initial rows of the state tables.
    pub(crate) fn finish_init_with_contents(
        &mut self,
        cluster_id: ClusterId,
        beginning: &InitialContents,
        memberships: &[(Index, Configuration)],
        fill: impl FnOnce(&Tables) -> Result<(), StorageError>,
    ) -> Result<(), OpenError> {
        let InitStage::Started {
            node_id, incarnation, ..
        } = self.stage()?
        else {
            return Err(self.wrong_stage_error("begun"));
        };
        self.reject_existing_data()?;
        for leftover in [self.paths.wal(), self.paths.state_dir()] {
            layout::move_to_quarantine(&self.paths, &leftover)?;
        }
        self.create_wal(beginning)?;
        self.check_failpoint(FailPoint::FormationWal)?;
        let room = Arc::new(DiskBudget::new(statvfs(&self.paths.root), None));
        let tables = Tables::open(&self.tables_context(room))?;
        if let Some(tables) = tables {
            fill(&tables)?;
        }
        layout::create_directory_durably(&self.paths.snapshots())?;
        layout::sync_directory(&self.paths.root)?;
        self.check_failpoint(FailPoint::FormationState)?;
        membership::store(&self.paths.members_file(), memberships, &self.faults)?;
        let CheckpointSlots::Read { mark, sequence, .. } = self.slots else {
            return Err(self.wrong_stage_error("begun"));
        };
        let mut file = CheckpointFile::open(&self.paths.checkpoint_file(), mark, sequence, &self.faults)?;
        let synced = beginning.last_entry();
        let cluster_id_known = Some(cluster_id);
        file.write_both_slots(LogCheckpoint {
            cluster_id: cluster_id_known,
            term: synced.id.term,
            synced,
            ..mark
        })?;
        let format = FormatFile {
            version: FORMAT_VERSION,
            cluster_id,
            node_id,
            incarnation,
        };
        format.store(&self.paths, &self.faults)?;
        self.format = Some(format);
        self.slots = CheckpointSlots::read(&self.paths.checkpoint_file())?;
        Ok(())
    }

    /// Opens an initialized directory: runs all checks, performs crash recovery, and increments the boot number
    /// (restart counter).
    ///
    /// # Errors
    /// See [`OpenError`]; each message says what to do.
    pub fn start(self, options: Options) -> Result<OpenedStorage, OpenError> {
        let paths = &self.paths;
        for path in [
            paths.wal(),
            paths.state_dir(),
            paths.snapshots(),
            paths.quarantine_dir(),
        ] {
            layout::make_private(&path);
        }
        open::open(self, options, OpenMode::Normal)
    }

    /// Called when other nodes have seen a higher boot number (restart counter) of this node, `seen`. The directory is
    /// then an older copy, and is missing all entries that were acknowledged after it was copied. Durably marks the
    /// node as suspect (possible data loss), and ensures that the next startup gets an unused boot number.
    ///
    /// # Errors
    /// The log checkpoint file (node identity, vote and fsync position) is unreadable, or the disk failed.
    pub fn mark_as_stale_copy(self, seen: Boot) -> Result<(), OpenError> {
        let CheckpointSlots::Read { mark, sequence, .. } = self.slots else {
            return Err(OpenError::MarkLost {
                folder: self.paths.root,
            });
        };
        let boot = mark.boot.max(seen);
        let mut file = CheckpointFile::open(&self.paths.checkpoint_file(), mark, sequence, &self.faults)?;
        file.write_both_slots(LogCheckpoint {
            boot,
            suspicion: Some(Boot(boot.0 + 1)),
            is_old_copy: true,
            ..mark
        })?;
        Ok(())
    }

    /// The node's identity from the log checkpoint file, or from the FORMAT file if the checkpoint is unreadable.
    pub fn identity(&self) -> Option<(NodeId, Incarnation, Option<ClusterId>)> {
        match (self.slots, self.format) {
            (CheckpointSlots::Read { mark, .. }, _) => {
                Some((mark.node_id, mark.incarnation, mark.cluster_id))
            }
            (_, Some(format)) => Some((format.node_id, format.incarnation, Some(format.cluster_id))),
            _ => None,
        }
    }

    /// Creates the context for the state tables of this directory.
    pub(crate) fn tables_context(&self, disk_budget: Arc<DiskBudget>) -> TablesContext {
        TablesContext {
            paths: self.paths.clone(),
            disk_budget,
            faults: self.faults.clone(),
            lock: Arc::clone(&self.lock),
        }
    }

    /// Creates the log. It always contains a hard state and a compaction point, so if either is missing later, the log
    /// is corrupt.
    fn create_wal(&self, beginning: &InitialContents) -> Result<(), StorageError> {
        let wal = Wal::open(&self.paths.wal(), &self.lock, false)?;
        let EntryId { term, index: commit } = beginning.last_entry().id;
        let hard_state = HardState {
            term,
            vote: None,
            commit,
        };
        wal.commit(&WalChange {
            entries: beginning.first.clone().into_iter().collect(),
            removed: Vec::new(),
            hard: Some(HardStateRecord {
                hard_state,
                ..HardStateRecord::default()
            }),
            base: Some(beginning.base.clone()),
        })
    }

    /// Rejects `wal/` and `state/` if they contain more than an interrupted initialization can leave behind.
    fn reject_existing_data(&self) -> Result<(), OpenError> {
        match describe_existing_data(&self.paths)? {
            Some(what) => Err(OpenError::UnknownData {
                folder: self.paths.root.clone(),
                what,
            }),
            None => Ok(()),
        }
    }

    fn wrong_stage_error(&self, needed: &'static str) -> OpenError {
        let found = match self.stage() {
            Ok(InitStage::Empty) => "empty",
            Ok(InitStage::Started { .. }) => "begun",
            Ok(InitStage::Formed) | Err(_) => "formed",
        };
        OpenError::WrongStage {
            folder: self.paths.root.clone(),
            found,
            needed,
        }
    }

    fn check_failpoint(&self, point: FailPoint) -> Result<(), OpenError> {
        self.faults
            .check_failpoint(point)
            .map_err(|source| OpenError::io("cannot initialize", &self.paths.root, source))
    }
}

/// The first entry of a new cluster.
fn bootstrap_entry(configuration: &Configuration) -> Entry {
    let id = EntryId {
        term: Term(1),
        index: Index(1),
    };
    Entry::with_checksum(id, EntryKind::Configuration, configuration.encode(), Checksum(0))
}

/// Describes any data in the directory that cannot come from an interrupted initialization.
pub(crate) fn describe_existing_data(paths: &Paths) -> Result<Option<String>, StorageError> {
    for (dir, name) in [(paths.wal(), "wal"), (paths.state_dir(), "state")] {
        if has_tables(&dir)? {
            return Ok(Some(format!("{name}/ has table files")));
        }
        for (_, journal) in journal::list_journals(&dir)? {
            let content = journal::read_content(&journal)?;
            let mut more = false;
            let scan = journal::scan_items(&content, &mut |item| {
                more |= name == "state" || !is_initial_log_item(&item);
            });
            // A crash during initialization can leave one corrupt WAL batch, but nothing after it.
            if more || scan.bad.is_some_and(|bad| bad.batches_after > 0) {
                return Ok(Some(format!("{name}/ has entries")));
            }
        }
    }
    let snapshots = !layout::list(&paths.snapshots())?.is_empty();
    Ok(snapshots.then(|| "snapshots/ has files".to_owned()))
}

/// Returns whether [`DataDir::finish_init`] writes this key-value pair into a new log.
fn is_initial_log_item(item: &journal::BatchItem<'_>) -> bool {
    match <[u8; 8]>::try_from(item.key).map(u64::from_be_bytes) {
        Ok(index) => {
            let entry = codec::decode_slice(item.value);
            index == 1 && entry.is_ok_and(|(entry, _)| entry.kind == EntryKind::Configuration)
        }
        Err(_) => true,
    }
}

/// Returns whether any keyspace except fjall's internal one (number 0) has a table file.
pub(crate) fn has_tables(database: &Path) -> Result<bool, StorageError> {
    for keyspace in layout::list(&database.join("keyspaces"))? {
        let is_ours = layout::file_number(&keyspace).is_some_and(|number| number > 0);
        if is_ours && layout::is_directory(&keyspace)? && !layout::list(&keyspace.join("tables"))?.is_empty()
        {
            return Ok(true);
        }
    }
    Ok(false)
}
