//! The log checkpoint file (`mark`): identity, vote and synced log position of this node, stored outside of fjall.
//!
//! fjall can lose the entire tail of its journal without an error. So the checkpoint separately records this node's
//! identity, its vote, and up to which entry the log was synced. If the log ends before the checkpoint, entries were
//! lost.
//!
//! The file has two slots, which are overwritten alternately, each with a sequence number and a crc32. So a crash
//! during a write corrupts at most the slot being written. Only the log writer writes the checkpoint, between two
//! batches, so a single crash can corrupt either the log or the checkpoint, but not both.
//!
//! Invariant: **checkpoint ≤ durable log**. The checkpoint is advanced after the log was synced. Before entries are
//! removed from the log, it is lowered and synced.

use std::fs::{File, OpenOptions};
use std::path::{Path, PathBuf};

use bytes::BufMut;
use raft::{Boot, Checksum, EntryId, Incarnation, Index, LogPosition, NodeId, Term};

use crate::ClusterId;
use crate::codec::FieldReader;
use crate::error::StorageError;
use crate::fault::{FailPoint, Faults};
use crate::platform::FileExt as _;

/// Number of bytes used in each of the two slots of the checkpoint file. The rest of its page stays zero and is never
/// read.
pub const SLOT_BYTES: usize = 160;

/// Byte offset between the two slots of the checkpoint file. Each has its own page, so that no device can
/// corrupt both with one write.
pub const SLOT_STRIDE: u64 = 4096;

const MAGIC: &[u8; 8] = b"rnacosMK";
const VERSION: u32 = 1;
const CRC_OFFSET: usize = SLOT_BYTES - 4;

/// The identity, vote and last fsynced log position of this node, as stored in the log checkpoint file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogCheckpoint {
    /// ID of the cluster; `None` if a joining node does not know it yet.
    pub cluster_id: Option<ClusterId>,
    /// ID of this node.
    pub node_id: NodeId,
    /// The incarnation (data directory ID) of the node.
    pub incarnation: Incarnation,
    /// The latest boot number (restart counter); 0 while the directory is being initialized.
    pub boot: Boot,
    /// Set if this node may have lost acknowledged entries: the boot number (restart counter) at which this was
    /// detected.
    pub suspicion: Option<Boot>,
    /// Highest term seen.
    pub term: Term,
    /// The vote in `term`, if there is one.
    pub vote: Option<NodeId>,
    /// Last log entry known to be fsynced. The log either contains this entry or has been compacted past it.
    pub synced: LogPosition,
    /// Last entry of the newest snapshot to which the log was reset; (0, 0) if there is none.
    pub snapshot: EntryId,
    /// The cluster to which this node belonged before it was forced to become the only member of a new one
    /// ([`crate::recover::force_single_node`]). Members of the previous cluster that connect to it receive instructions
    /// for rejoining.
    pub former_cluster_id: Option<ClusterId>,
    /// Whether this node is suspect (may have lost data) because its data directory is an older copy
    /// (`DataDir::mark_as_stale_copy`). In this case the other members have the missing entries, even members that
    /// joined after the copy was made. Only valid while the node is suspect.
    pub is_old_copy: bool,
}

/// Reason why a slot of the log checkpoint file cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SlotError {
    /// The checkpoint record is truncated.
    #[error("the log checkpoint record is truncated")]
    Short,
    /// The checkpoint record was never written, or was overwritten with something else.
    #[error("invalid slot header")]
    Magic,
    /// The crc32 does not match.
    #[error("slot checksum mismatch")]
    Checksum,
    /// The checkpoint record is intact but has an unsupported format version.
    #[error("unsupported slot version {0}")]
    Version(u32),
}

/// Encodes a checkpoint and its sequence number as one slot of the file.
pub fn encode_slot(sequence: u64, mark: &LogCheckpoint) -> [u8; SLOT_BYTES] {
    let mut slot = [0u8; SLOT_BYTES];
    {
        let mut out = &mut slot[..];
        out.put_slice(MAGIC);
        out.put_u32_le(VERSION);
        out.put_u64_le(sequence);
        out.put_u128_le(mark.cluster_id.map_or(0, |id| id.0));
        out.put_u64_le(mark.node_id.0);
        out.put_u64_le(mark.incarnation.0);
        out.put_u64_le(mark.boot.0);
        out.put_u64_le(mark.suspicion.map_or(0, |boot| boot.0));
        out.put_u64_le(mark.term.0);
        out.put_u64_le(mark.vote.map_or(0, |id| id.0));
        out.put_u64_le(mark.synced.id.index.0);
        out.put_u64_le(mark.synced.id.term.0);
        out.put_u32_le(mark.synced.checksum.0);
        out.put_u64_le(mark.snapshot.index.0);
        out.put_u64_le(mark.snapshot.term.0);
        out.put_u128_le(mark.former_cluster_id.map_or(0, |id| id.0));
        out.put_u32_le(u32::from(mark.is_old_copy));
    }
    let (body, crc) = slot.split_at_mut(CRC_OFFSET);
    crc.copy_from_slice(&crc32fast::hash(body).to_le_bytes());
    slot
}

/// Decodes a slot. Returns its sequence number and its contents.
///
/// # Errors
/// A [`SlotError`] unless the slot was written completely.
pub fn decode_slot(bytes: &[u8]) -> Result<(u64, LogCheckpoint), SlotError> {
    let Some((slot, _)) = bytes.split_first_chunk::<SLOT_BYTES>() else {
        return Err(SlotError::Short);
    };
    let (body, crc) = slot.split_at(CRC_OFFSET);
    if !body.starts_with(MAGIC) {
        return Err(SlotError::Magic);
    }
    if crc32fast::hash(body).to_le_bytes() != crc {
        return Err(SlotError::Checksum);
    }
    let mut fields = FieldReader(body.get(MAGIC.len()..).unwrap_or_default());
    let version = fields.u32();
    if version != VERSION {
        return Err(SlotError::Version(version));
    }
    let sequence = fields.u64();
    let some = |id: u64| (id != 0).then_some(id);
    let some_cluster = |id: u128| (id != 0).then_some(ClusterId(id));
    let cluster_id = some_cluster(fields.u128());
    let mark = LogCheckpoint {
        cluster_id,
        node_id: NodeId(fields.u64()),
        incarnation: Incarnation(fields.u64()),
        boot: Boot(fields.u64()),
        suspicion: some(fields.u64()).map(Boot),
        term: Term(fields.u64()),
        vote: some(fields.u64()).map(NodeId),
        synced: {
            let index = Index(fields.u64());
            let term = Term(fields.u64());
            LogPosition {
                id: EntryId { term, index },
                checksum: Checksum(fields.u32()),
            }
        },
        snapshot: {
            let index = Index(fields.u64());
            let term = Term(fields.u64());
            EntryId { term, index }
        },
        former_cluster_id: some_cluster(fields.u128()),
        is_old_copy: fields.u32() != 0,
    };
    Ok((sequence, mark))
}

/// Result of reading the two slots of the log checkpoint file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CheckpointSlots {
    /// The file does not exist.
    Missing,
    /// Neither of the two checkpoint slots is readable.
    Lost,
    /// At least one of the two checkpoint slots is readable.
    Read {
        /// The newest readable checkpoint.
        mark: LogCheckpoint,
        /// Sequence number of the newest readable checkpoint record.
        sequence: u64,
        /// Whether the other slot is unreadable, because a write was interrupted or the data is corrupt.
        one_bad: bool,
    },
}

impl CheckpointSlots {
    /// Reads the log checkpoint file without changing it.
    ///
    /// # Errors
    /// The file exists but cannot be read.
    pub fn read(path: &Path) -> Result<CheckpointSlots, StorageError> {
        let bytes = match std::fs::read(path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                return Ok(CheckpointSlots::Missing);
            }
            Err(error) => return Err(StorageError::file("cannot read", path, error)),
        };
        Ok(CheckpointSlots::parse(&bytes))
    }

    /// Parses both slots from the contents of the file.
    pub fn parse(bytes: &[u8]) -> CheckpointSlots {
        let slot = |n: usize| decode_slot(bytes.get(n * SLOT_STRIDE as usize..).unwrap_or_default());
        let read = |(sequence, mark), one_bad| CheckpointSlots::Read {
            mark,
            sequence,
            one_bad,
        };
        match (slot(0), slot(1)) {
            (Ok(a), Ok(b)) => read(if a.0 >= b.0 { a } else { b }, false),
            (Ok(only), Err(_)) | (Err(_), Ok(only)) => read(only, true),
            (Err(_), Err(_)) => CheckpointSlots::Lost,
        }
    }
}

/// The open file `mark`, which records the node's identity, vote and last fsynced log position.
#[derive(Debug)]
pub(crate) struct CheckpointFile {
    file: File,
    path: PathBuf,
    /// Sequence number of the newest checkpoint record.
    sequence: u64,
    mark: LogCheckpoint,
    /// Number of synced writes since the file was opened.
    writes: u64,
    faults: Faults,
}

impl CheckpointFile {
    /// Creates the log checkpoint file with both slots, and syncs it and its directory.
    pub(crate) fn create(
        path: &Path,
        mark: LogCheckpoint,
        faults: &Faults,
    ) -> Result<CheckpointFile, StorageError> {
        let error = |source| StorageError::file("cannot create", path, source);
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(path);
        let file = file.map_err(error)?;
        file.set_len(2 * SLOT_STRIDE).map_err(error)?;
        let mut this = CheckpointFile {
            file,
            path: path.to_owned(),
            sequence: 0,
            mark,
            writes: 0,
            faults: faults.clone(),
        };
        this.write_both_slots(mark)?;
        this.file.sync_all().map_err(error)?;
        if let Some(dir) = path.parent() {
            crate::layout::sync_directory(dir)?;
        }
        Ok(this)
    }

    /// Opens the log checkpoint file for writing, after [`CheckpointSlots::read`] has found a readable slot in it.
    pub(crate) fn open(
        path: &Path,
        mark: LogCheckpoint,
        sequence: u64,
        faults: &Faults,
    ) -> Result<CheckpointFile, StorageError> {
        let file = OpenOptions::new().read(true).write(true).open(path);
        let file = file.map_err(|source| StorageError::file("cannot open", path, source))?;
        Ok(CheckpointFile {
            file,
            path: path.to_owned(),
            sequence,
            mark,
            writes: 0,
            faults: faults.clone(),
        })
    }

    /// Returns the most recently written checkpoint.
    pub(crate) fn checkpoint(&self) -> &LogCheckpoint {
        &self.mark
    }

    /// Number of synced writes since the file was opened.
    pub(crate) fn write_count(&self) -> u64 {
        self.writes
    }

    /// Overwrites the older of the two checkpoint slots and syncs it. After an error the file must not be used any
    /// more.
    pub(crate) fn write(&mut self, mark: LogCheckpoint) -> Result<(), StorageError> {
        let sequence = self.sequence + 1;
        let slot = encode_slot(sequence, &mark);
        let error = |source| StorageError::file("cannot write", &self.path, source);
        self.faults.check_failpoint(FailPoint::MarkWrite).map_err(error)?;
        self.file
            .write_all_at(&slot, (sequence % 2) * SLOT_STRIDE)
            .map_err(error)?;
        self.faults.check_failpoint(FailPoint::MarkSync).map_err(error)?;
        self.file.sync_data().map_err(error)?;
        self.sequence = sequence;
        self.mark = mark;
        self.writes += 1;
        self.faults.check_failpoint(FailPoint::MarkSynced).map_err(error)
    }

    /// Writes and syncs one slot after the other. Used to record possible data loss, which must stay recorded even if
    /// one slot is corrupted later, and to repair an unreadable slot.
    pub(crate) fn write_both_slots(&mut self, mark: LogCheckpoint) -> Result<(), StorageError> {
        self.write(mark)?;
        self.write(mark)
    }
}
