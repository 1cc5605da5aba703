//! The log in fjall: keyspace `log` (key: index, 8 bytes big-endian; value: [`crate::codec`] record) and
//! keyspace `hard` ([`crate::hard_state`]).
//!
//! *Every* commit to this database is synced before it returns. The scanner relies on this: if there is a later batch,
//! the earlier ones were synced.
//!
//! fjall's worker flushes the memtables to tables. If a flush or a commit fails, fjall accepts no more writes. So after
//! the volume has filled up, the log is reopened ([`Wal::reopen`]), without a worker until there is free space.

mod chain;

use std::ops::{Bound, Range};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use fjall::config::{BlockSizePolicy, FilterPolicy};
use fjall::{Database, KeyspaceCreateOptions, PersistMode, Readable};
use raft::{Checksum, Entry, EntryId, Index, LogPosition, Term};

use crate::error::{ReadError, StorageError};
use crate::fault::Faults;
use crate::fjall_internals::{self, LsmTree};
use crate::hard_state::{CompactionRecord, HardStateRecord};
use crate::layout::DataDirLock;
use crate::{codec, database, journal};
pub(crate) use chain::LogScan;

/// Size at which a memtable is flushed, as counted by fjall: key, value, and about 70 bytes per row. It is small so
/// that flushes are short and journals can be deleted early.
const MEMTABLE_BYTES: u64 = 8 << 20;

/// Maximum number of sealed memtables that are waiting to be flushed. At this limit, the log writer waits. With one
/// more, fjall would stall the writer in steps of 100 ms.
const SEALED_MEMTABLES_MAX: usize = 3;

/// Upper estimate of the size that fjall counts for a row besides its key and value.
const ROW_OVERHEAD_BYTES: u64 = 96;

/// Minimum size of a memtable that is flushed when the log is idle. Many small tables would cost more than they save.
pub(crate) const IDLE_FLUSH_BYTES_MIN: u64 = 256 << 10;

/// Polling interval of a writer that is waiting for a flush.
const FLUSH_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Size of a block in the log's tables. Writing a block costs a checksum and a system call. fjall's default of 4 KiB is
/// intended for reading single rows.
const BLOCK_BYTES: u32 = 64 << 10;

/// Size of the block cache. Only slow peers need entries from the tables, and these are read once in ascending order.
const CACHE_BYTES: u64 = 1 << 20;

/// Keys of the keyspace `hard`, which stores the Raft hard state and the compaction point.
const HARD_STATE_KEY: &[u8] = b"hard";
const COMPACTION_POINT_KEY: &[u8] = b"base";

/// The open write-ahead log. Clones share the same database.
#[derive(Clone)]
pub(crate) struct Wal {
    /// `None` only if reopening the log has failed.
    open: Arc<RwLock<Option<Keyspaces>>>,
    dir: PathBuf,
    /// Keeps the data directory locked as long as the log can be written.
    _lock: Arc<DataDirLock>,
}

struct Keyspaces {
    db: Database,
    log: LsmTree,
    hard: LsmTree,
    has_worker: bool,
}

/// The changes of one commit, with at most one operation per key.
#[derive(Default)]
pub(crate) struct WalChange {
    /// Entries to write at their indices.
    pub(crate) entries: Vec<Entry>,
    /// Log indices to delete. None of them is in `entries`.
    pub(crate) removed: Vec<u64>,
    pub(crate) hard: Option<HardStateRecord>,
    pub(crate) base: Option<CompactionRecord>,
}

impl Wal {
    /// Opens or creates the database. An existing directory and its fjall journal files must have been scanned first.
    pub(crate) fn open(dir: &Path, lock: &Arc<DataDirLock>, has_worker: bool) -> Result<Wal, StorageError> {
        let open = Keyspaces::open(dir, has_worker).map_err(|source| StorageError::wal(dir, source))?;
        Ok(Wal {
            open: Arc::new(RwLock::new(Some(open))),
            dir: dir.to_owned(),
            _lock: lock.clone(),
        })
    }

    /// Closes the database and reopens it as at startup. A batch whose commit failed is either truncated or complete.
    /// fjall deletes any table that its worker could not finish. Readers block in the meantime.
    pub(crate) fn reopen(&self, has_worker: bool, faults: &Faults) -> Result<(), StorageError> {
        let mut open = self.open.write().unwrap_or_else(PoisonError::into_inner);
        *open = None;
        let scan = journal::scan_journals(&self.dir, journal::DatabaseKind::Wal)?;
        if scan.is_damaged() {
            return Err(StorageError::Poisoned);
        }
        scan.torn
            .iter()
            .try_for_each(|cut| journal::truncate(cut, faults))?;
        journal::rewrite_newest_journal(&self.dir, faults)?;
        let opened = Keyspaces::open(&self.dir, has_worker);
        *open = Some(opened.map_err(|source| StorageError::wal(&self.dir, source))?);
        Ok(())
    }

    fn with_keyspaces<T>(
        &self,
        work: impl FnOnce(&Keyspaces) -> fjall::Result<T>,
    ) -> Result<T, StorageError> {
        let open = self.open.read().unwrap_or_else(PoisonError::into_inner);
        let open = open.as_ref().ok_or(StorageError::Poisoned)?;
        work(open).map_err(|source| StorageError::wal(&self.dir, source))
    }

    pub(crate) fn has_flush_worker(&self) -> bool {
        self.with_keyspaces(|open| Ok(open.has_worker)).unwrap_or(false)
    }

    /// Writes and syncs a batch.
    ///
    /// All records are encoded into one buffer, and the keys and values are slices of it. This needs one allocation per
    /// batch and none per entry.
    pub(crate) fn commit(&self, change: &WalChange) -> Result<(), StorageError> {
        let bytes = change.entries.iter().map(|entry| 8 + codec::encoded_len(entry));
        let bytes = bytes.sum::<usize>() + 8 * change.removed.len();
        let count = change.entries.len() + change.removed.len() + 2;
        self.with_keyspaces(|open| {
            open.ensure_memtable_capacity(bytes as u64 + count as u64 * ROW_OVERHEAD_BYTES)?;
            let (log, hard) = (&open.log.keyspace, &open.hard.keyspace);
            let mut buffer = BytesMut::with_capacity(bytes);
            let mut batch = fjall::OwnedWriteBatch::with_capacity(open.db.clone(), count)
                .durability(Some(PersistMode::SyncData));
            for index in &change.removed {
                buffer.put_u64(*index);
                batch.remove(log, buffer.split().freeze());
            }
            for entry in &change.entries {
                buffer.put_u64(entry.id.index.0);
                let key = buffer.split().freeze();
                codec::encode(entry, &mut buffer);
                batch.insert(log, key, buffer.split().freeze());
            }
            if let Some(record) = change.hard {
                batch.insert(hard, HARD_STATE_KEY, record.encode());
            }
            if let Some(record) = &change.base {
                batch.insert(hard, COMPACTION_POINT_KEY, record.encode());
            }
            batch.commit()
        })
    }

    /// Flushes the memtables of an idle log to free memory and fjall journal files, if they are large enough to justify
    /// a table file. Does not wait for the flushes.
    pub(crate) fn flush_when_idle(&self) -> Result<(), StorageError> {
        self.with_keyspaces(|open| {
            let has_journals = open.db.journal_count() > 1;
            // The order matters: a fjall journal file can be deleted only after both keyspaces are flushed.
            for tree in [&open.hard, &open.log] {
                let bytes = tree.memtable_bytes();
                if open.has_worker && (bytes >= IDLE_FLUSH_BYTES_MIN || (bytes > 0 && has_journals)) {
                    tree.flush()?;
                }
            }
            Ok(())
        })
    }

    /// Total size of the memtables, which must be flushed to SST files before their fjall journal file can be deleted.
    pub(crate) fn pending_bytes(&self) -> u64 {
        let bytes = self.with_keyspaces(|open| Ok(fjall_internals::memtables_bytes(&open.db)));
        bytes.unwrap_or(0)
    }

    /// Returns an error if an earlier write, sync, flush or compaction has failed. fjall then accepts no more writes.
    pub(crate) fn check_not_poisoned(&self) -> Result<(), StorageError> {
        self.with_keyspaces(|open| open.db.persist(PersistMode::Buffer))
    }

    /// Reads the hard state and the compaction point, which every valid log contains; `None` if one is missing or
    /// corrupt.
    pub(crate) fn read_metadata_records(
        &self,
    ) -> Result<Option<(HardStateRecord, CompactionRecord)>, StorageError> {
        self.with_keyspaces(|open| {
            let hard = open.hard.keyspace.get(HARD_STATE_KEY)?;
            let base = open.hard.keyspace.get(COMPACTION_POINT_KEY)?;
            let hard = hard.and_then(|value| HardStateRecord::decode(&value));
            Ok(hard.zip(base.and_then(|value| CompactionRecord::decode(&value))))
        })
    }

    /// The entry at `index`.
    pub(crate) fn entry(&self, index: Index) -> Result<Option<Entry>, StorageError> {
        let value = self.with_keyspaces(|open| open.log.keyspace.get(index.0.to_be_bytes()))?;
        Ok(value
            .and_then(|value| codec::decode(&Bytes::from(value)).ok())
            .map(|(entry, _)| entry))
    }

    /// All stored log indices above `index`, whether or not the entry is intact.
    pub(crate) fn indices_after_index(&self, index: Index) -> Result<Vec<u64>, StorageError> {
        self.with_keyspaces(|open| {
            let rows = open.rows_after_index(index);
            rows.map(|row| Ok(log_index_from_key(&row.key()?))).collect()
        })
    }

    /// Reads the entries after `base`, and verifies their checksum chain.
    pub(crate) fn scan_and_verify_entries(&self, base: LogPosition, keep_above: Index) -> LogScan {
        let mut chain = LogScan::new(base);
        let walked = self.with_keyspaces(|open| {
            for row in open.rows_after_index(base.id.index) {
                let (key, value) = row.into_inner()?;
                if let Err(reason) = chain.push(log_index_from_key(&key), &Bytes::from(value), keep_above) {
                    chain.break_reason = Some(reason);
                    break;
                }
            }
            Ok(())
        });
        chain.failure = walked.err();
        chain
    }

    /// Deletes the tables that only contain entries before `first`. The compaction point just before `first` must
    /// already be durable: deleted tables can reappear after a crash, and only the compaction point shows that they are
    /// obsolete.
    ///
    /// Does nothing if the volume has no space for the new manifest.
    pub(crate) fn drop_compacted_tables(&self, first: Index) -> Result<(), StorageError> {
        self.with_keyspaces(|open| {
            let dropped = open.log.drop_tables_below_key(&first.0.to_be_bytes());
            Ok(
                match dropped.map_err(|source| StorageError::wal(&self.dir, source)) {
                    Err(error) if error.is_disk_full() => {
                        database::read_and_verify_active_manifest(&open.log).map(drop)
                    }
                    dropped => dropped,
                },
            )
        })?
    }
}

impl Keyspaces {
    fn open(dir: &Path, has_worker: bool) -> fjall::Result<Keyspaces> {
        let db = database::open(dir, CACHE_BYTES, has_worker)?;
        // The log is only read by range scans over existing keys, so Bloom filters would be useless, and
        // small blocks would only slow down writes.
        let options = || {
            KeyspaceCreateOptions::default()
                .max_memtable_size(MEMTABLE_BYTES)
                .data_block_size_policy(BlockSizePolicy::all(BLOCK_BYTES))
                .filter_policy(FilterPolicy::disabled())
        };
        Ok(Keyspaces {
            log: LsmTree::new(db.clone(), db.keyspace("log", options)?),
            hard: LsmTree::new(db.clone(), db.keyspace("hard", options)?),
            db,
            has_worker,
        })
    }

    /// Call this before writing a batch of this size. Seals the memtable of `log` if the batch would fill it, and waits
    /// while too many sealed memtables are not flushed yet.
    ///
    /// By default, fjall's worker seals memtables. While it is busy with a compaction, the memtable would grow with
    /// every write: to 1.3 GiB at 380,000 entries of 256 B per second.
    ///
    /// # Errors
    /// The database is poisoned. A failed worker never flushes again, so the writer would wait forever.
    fn ensure_memtable_capacity(&self, bytes: u64) -> fjall::Result<()> {
        if !self.has_worker {
            return Ok(());
        }
        let size = self.log.memtable_bytes();
        if size > 0 && size + bytes > MEMTABLE_BYTES {
            self.log.flush()?;
            // The hard state keyspace gets only a few bytes with every batch. Its memtable would take days to fill, and
            // no fjall journal file could be deleted until then.
            if self.db.journal_count() > 1 {
                self.hard.flush()?;
            }
        }
        while self.log.sealed_memtables() > SEALED_MEMTABLES_MAX {
            self.db.persist(PersistMode::Buffer)?;
            std::thread::sleep(FLUSH_POLL_INTERVAL);
        }
        Ok(())
    }

    fn rows_after_index(&self, index: Index) -> fjall::Iter {
        let range = (Bound::Excluded(index.0.to_be_bytes()), Bound::Unbounded);
        self.log.keyspace.range::<[u8; 8], _>(range)
    }
}

fn log_index_from_key(key: &[u8]) -> u64 {
    // Keys always have 8 bytes. Any other key becomes index 0, which always fails the log's continuity check.
    key.try_into().map_or(0, u64::from_be_bytes)
}

/// Reads entries for slow peers. Can be used on any thread.
///
/// The entries may be overwritten concurrently, so the Raft core rechecks their terms against the log.
#[derive(Clone)]
pub struct LogReader {
    wal: Wal,
    /// First readable index, maintained by the log writer. Keys below it may still exist and must be ignored: they are
    /// only deleted as entire tables, and can reappear after a crash.
    first: Arc<AtomicU64>,
}

impl LogReader {
    pub(crate) fn new(wal: Wal, first: Arc<AtomicU64>) -> LogReader {
        LogReader { wal, first }
    }

    /// First index that is not compacted.
    pub fn first_index(&self) -> Index {
        Index(self.first.load(Ordering::Acquire))
    }

    /// Reads consecutive entries from the start of the half-open range, and verifies their checksums and chain. Returns
    /// at least one entry, and as many as fit into `bytes_max` by [`Entry::size_bytes`].
    ///
    /// # Errors
    /// [`ReadError::Compacted`] if the first entry is compacted or not durable yet; otherwise a corrupt entry or an I/O
    /// error.
    pub fn entries(&self, range: Range<Index>, bytes_max: usize) -> Result<Vec<Entry>, ReadError> {
        let gone = || ReadError::Compacted {
            asked: range.start,
            first: self.first_index(),
        };
        if range.start < self.first_index() {
            return Err(gone());
        }
        let rows = self.wal.with_keyspaces(|open| {
            // A consistent view: a batch being committed is visible completely or not at all.
            let view = open.log.snapshot();
            let keys = range.start.0.to_be_bytes()..range.end.0.to_be_bytes();
            let (mut rows, mut bytes) = (Vec::new(), 0);
            for row in view.range(&open.log.keyspace, keys) {
                let (key, value) = row.into_inner()?;
                bytes += value.len();
                rows.push((Index(log_index_from_key(&key)), Bytes::from(value)));
                if bytes > bytes_max {
                    break;
                }
            }
            Ok(rows)
        })?;
        let mut entries: Vec<Entry> = Vec::new();
        let mut bytes = 0;
        for (index, value) in rows {
            let expected = Index(range.start.0 + entries.len() as u64);
            if index != expected {
                break;
            }
            let (entry, _) = codec::decode(&value).map_err(|source| ReadError::Damaged { index, source })?;
            let linked = entries
                .last()
                .is_none_or(|before| before.checksum == entry.previous);
            if entry.id.index != index || !linked {
                let source = codec::CodecError::Chain {
                    found: entry.id.index,
                    before: index.prev(),
                };
                return Err(ReadError::Damaged { index, source });
            }
            bytes += entry.size_bytes();
            if bytes > bytes_max && !entries.is_empty() {
                break;
            }
            entries.push(entry);
        }
        // The log was compacted during the read, so these entries may be obsolete.
        if entries.is_empty() || range.start < self.first_index() {
            return Err(gone());
        }
        Ok(entries)
    }
}

/// Returns the ID and checksum of an entry as a log position.
pub(crate) fn entry_position(entry: &Entry) -> LogPosition {
    LogPosition {
        id: entry.id,
        checksum: entry.checksum,
    }
}

/// Creates a log base (compaction point) from plain numbers.
pub(crate) fn log_position(index: u64, term: u64, checksum: u32) -> LogPosition {
    LogPosition {
        id: EntryId {
            term: Term(term),
            index: Index(index),
        },
        checksum: Checksum(checksum),
    }
}

#[cfg(test)]
mod tests;
