//! The state tables: the data of the state machine, in a separate fjall database (`state/`).
//!
//! There is one keyspace. A key consists of the table's number (one byte) and the row's key. Each batch contains its
//! applied position, so rows and position always match. Rows are buffered in memory and flushed in large groups
//! (`store.rs`). The log is the durable copy, and rows lost in a crash are restored by replaying it. Before the log is
//! compacted, [`Tables::sync`] makes the rows durable.

use std::ops::{Bound, Range};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{BufMut, Bytes, BytesMut};
use fjall::config::{BlockSizePolicy, PartitioningPolicy};
use fjall::{KeyspaceCreateOptions, Readable};
use raft::LogPosition;

use crate::codec::FieldReader;
use crate::commit_rows::RowChanges;
use crate::error::StorageError;
use crate::fault::Faults;
use crate::fjall_internals::LsmTree;
use crate::hard_state::{append_crc, decode_log_position, encode_log_position, verify_and_strip_crc};
use crate::layout::{self, DataDirLock, Paths};
use crate::space::DiskBudget;
use crate::state_store::{BufferedView, RunningStore, Store};
use crate::verify::Verifier;
use crate::write_buffer::{KeyRange, RowChange};
use crate::{database, journal};

/// Timeout for removing the fjall journal files of version 0.1. If it expires, a later startup removes them.
const JOURNAL_REMOVAL_TIMEOUT: Duration = Duration::from_secs(10);

/// Size of a block in a table. Rows are mostly written, and scanned at startup; they are rarely read individually.
const BLOCK_BYTES: u32 = 16 << 10;

/// Size of the block cache per core, and its bounds. The state machine itself keeps frequently used rows in memory. But
/// fjall splits the cache into four shards per core, and each shard must hold several blocks.
const CACHE_BYTES_PER_CORE: u64 = 1 << 20;
const CACHE_BYTES_MIN: u64 = 4 << 20;
const CACHE_BYTES_MAX: u64 = 64 << 20;

/// Maximum length of a row's key. fjall's limit is 65,535 including the one-byte table prefix.
pub const KEY_BYTES_MAX: usize = 60_000;

/// A table, identified by the first byte of its rows' keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Table(pub u8);

/// The table of this crate's internal rows: the applied log position, and the marker of an unfinished snapshot
/// installation. Not accessible to callers, and not part of snapshots.
const INTERNAL_TABLE: Table = Table(0);
pub(crate) const APPLIED_POSITION_KEY: [u8; 2] = [0, b'a'];
pub(crate) const INSTALL_MARKER_KEY: [u8; 2] = [0, b'i'];

/// Resources that the tables share with the rest of an open data directory.
pub(crate) struct TablesContext {
    pub(crate) paths: Paths,
    pub(crate) disk_budget: Arc<DiskBudget>,
    pub(crate) faults: Faults,
    pub(crate) lock: Arc<DataDirLock>,
}

/// The state tables. Clones share the same tables. When the last clone is dropped, unflushed rows remain only in the
/// log. So call [`Tables::sync`] before a graceful shutdown.
#[derive(Clone)]
pub struct Tables(Arc<RunningStore>);

impl Tables {
    /// Opens or creates the tables. The fjall journal scanner must have checked the directory first.
    ///
    /// Returns `Ok(None)` if the record of the applied log position is corrupt.
    pub(crate) fn open(context: &TablesContext) -> Result<Option<Tables>, StorageError> {
        let dir = context.paths.state_dir();
        let error = |source| StorageError::state(&dir, source);
        let journals = layout::list(&dir)?
            .into_iter()
            .filter_map(|path| journal::journal_number(&path));
        if journals.count() > 1 {
            remove_journals(&dir).map_err(error)?;
        }
        let db = database::open(&dir, cache_bytes(), false).map_err(error)?;
        // An unpartitioned filter or index can be too large for the cache. Each lookup would then read all of it.
        let options = || {
            KeyspaceCreateOptions::default()
                .data_block_size_policy(BlockSizePolicy::all(BLOCK_BYTES))
                .filter_block_partitioning_policy(PartitioningPolicy::all(true))
                .index_block_partitioning_policy(PartitioningPolicy::all(true))
        };
        let data = db.keyspace("data", options).map_err(error)?;
        let applied = match data.get(APPLIED_POSITION_KEY).map_err(error)? {
            Some(value) => match decode_applied_position(&value) {
                Some(applied) => applied,
                None => return Ok(None),
            },
            None if data.is_empty().map_err(error)? => LogPosition::default(),
            None if data.get(INSTALL_MARKER_KEY).map_err(error)?.is_some() => LogPosition::default(),
            None => return Ok(None),
        };
        let store = Store::new(LsmTree::new(db, data), applied, context);
        Ok(Some(Tables(Arc::new(RunningStore::start(store)?))))
    }

    pub(crate) fn store(&self) -> &Store {
        &self.0.store
    }

    /// Position of the last log entry applied to the tables.
    pub fn applied_position(&self) -> LogPosition {
        self.store().applied_position()
    }

    /// The position up to which the rows are known to be durable. It advances with each [`Tables::sync`], and whenever
    /// a full write buffer has been flushed.
    pub fn durable_position(&self) -> LogPosition {
        self.store().durable_position()
    }

    /// The value of a row.
    ///
    /// # Errors
    /// A failed read.
    pub fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        let key = row_key(table, key);
        if let Some(gathered) = self.store().buffered_change(&key) {
            return Ok(gathered);
        }
        let value = self.store().tree.keyspace.get(key);
        Ok(value
            .map_err(|source| self.store().convert_error(source))?
            .map(Bytes::from))
    }

    /// A consistent view of the rows of `table` whose keys begin with `prefix`, ascending. The keys are
    /// returned without the one-byte table prefix.
    pub fn scan(&self, table: Table, prefix: &[u8]) -> Rows {
        self.view().scan(table, prefix)
    }

    /// Begins a batch of changes. They take effect when it is committed.
    pub fn batch(&self) -> TablesBatch {
        TablesBatch {
            tables: self.clone(),
            changes: RowChanges::default(),
        }
    }

    /// A consistent view of the rows and their applied log position. Keep it only as long as needed, because it
    /// prevents overwritten rows from being freed in memory and on disk.
    pub fn view(&self) -> TablesView {
        let (buffered, stored) = self.store().view();
        TablesView {
            tables: self.clone(),
            buffered,
            stored,
        }
    }

    /// Makes all rows up to the applied log position durable and returns that position.
    ///
    /// # Errors
    /// [`StorageError::InsufficientSpace`], after which the rows are flushed later. Any other failed write or sync is
    /// fatal.
    pub fn sync(&self) -> Result<LogPosition, StorageError> {
        self.store().sync()
    }

    /// Size of the tables on disk.
    pub fn size_bytes(&self) -> u64 {
        self.store().tree.levels().total_bytes()
    }

    /// Returns the background checksum verifier of these tables and of the log.
    pub fn verifier(&self) -> &Verifier {
        &self.store().verifier
    }
}

/// Changes from applying one range of entries. If several affect the same row, the last one wins.
pub struct TablesBatch {
    tables: Tables,
    changes: RowChanges,
}

impl TablesBatch {
    /// Reserves capacity for `rows` additional rows with values of this total size. More rows may be added.
    pub fn reserve(&mut self, rows: usize, value_bytes: usize) {
        self.changes.reserve(rows, value_bytes);
    }

    /// Sets a row.
    pub fn put(&mut self, table: Table, key: &[u8], value: impl AsRef<[u8]>) {
        self.put_with(table, key, |out| out.extend_from_slice(value.as_ref()));
    }

    /// Sets a row to the bytes that `write` appends. `write` must not modify the existing contents of the
    /// buffer.
    pub fn put_with(&mut self, table: Table, key: &[u8], write: impl FnOnce(&mut Vec<u8>)) {
        check_user_key(table, key);
        self.changes.put(table.0, key, write);
    }

    /// Removes a row. Has no effect if the row does not exist.
    pub fn delete(&mut self, table: Table, key: &[u8]) {
        check_user_key(table, key);
        self.changes.delete(table.0, key);
    }

    /// Makes the rows and the new applied position visible atomically. They become durable later, also atomically.
    /// Blocks if rows are committed faster than they can be flushed.
    ///
    /// # Errors
    /// An earlier flush has failed. This is fatal, and the process should restart.
    ///
    /// # Panics
    /// If `applied` is not higher than the current position: each range must be applied once and in order.
    pub fn commit(self, applied: LogPosition) -> Result<(), StorageError> {
        self.tables.store().commit(self.changes, applied)
    }

    #[cfg(any(debug_assertions, feature = "fault"))]
    pub(crate) fn into_parts(self) -> (Tables, RowChanges) {
        (self.tables, self.changes)
    }
}

/// A consistent view of the tables.
pub struct TablesView {
    tables: Tables,
    buffered: BufferedView,
    stored: fjall::Snapshot,
}

impl TablesView {
    /// Log position of this view.
    pub fn applied_position(&self) -> LogPosition {
        self.buffered.applied
    }

    /// Returns the value of a row in this view.
    ///
    /// # Errors
    /// A failed read.
    pub fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, StorageError> {
        let key = row_key(table, key);
        if let Some(gathered) = self.buffered.get(&key) {
            return Ok(gathered);
        }
        let store = self.tables.store();
        let value = self.stored.get(&store.tree.keyspace, key);
        Ok(value
            .map_err(|source| store.convert_error(source))?
            .map(Bytes::from))
    }

    /// Like [`Tables::scan`], but reads from this view.
    pub fn scan(&self, table: Table, prefix: &[u8]) -> Rows {
        let start = row_key(table, prefix);
        let end = match fjall::util::prefix_to_range(&start).1 {
            Bound::Excluded(end) => Some(end.into()),
            _ => None,
        };
        self.rows(&KeyRange { start, end }, 1)
    }

    /// Like [`TablesView::scan`], for the keys in a range.
    pub fn scan_range(&self, table: Table, keys: Range<&[u8]>) -> Rows {
        let (start, end) = (
            row_key(table, keys.start),
            Some(row_key(table, keys.end.max(keys.start))),
        );
        self.rows(&KeyRange { start, end }, 1)
    }

    /// Upper bound on the total size of all rows, including deleted and overwritten rows.
    pub(crate) fn size_upper_bound_bytes(&self) -> u64 {
        self.tables.size_bytes() + self.buffered.bytes()
    }

    /// All rows of all tables except the internal one, with complete keys.
    pub(crate) fn all_user_rows(&self) -> Rows {
        let start = row_key(Table(INTERNAL_TABLE.0 + 1), &[]);
        self.rows(&KeyRange { start, end: None }, 0)
    }

    fn rows(&self, range: &KeyRange, strip: usize) -> Rows {
        let end = range.end.clone().map_or(Bound::Unbounded, Bound::Excluded);
        let bounds = (Bound::Included(range.start.clone()), end);
        Rows {
            buffered: self.buffered.changes_in_range(range).into_iter().peekable(),
            stored: self
                .stored
                .range::<Bytes, _>(&self.tables.store().tree.keyspace, bounds),
            next_stored: None,
            tables: self.tables.clone(),
            strip,
        }
    }
}

/// Rows in ascending order of their keys.
pub struct Rows {
    buffered: std::iter::Peekable<std::vec::IntoIter<RowChange>>,
    stored: fjall::Iter,
    /// A row read from `stored` but not returned yet.
    next_stored: Option<(Bytes, Bytes)>,
    tables: Tables,
    strip: usize,
}

impl Rows {
    /// Reads the next stored row, unless one was already read ahead.
    fn read_ahead(&mut self) -> Result<(), StorageError> {
        if self.next_stored.is_none()
            && let Some(item) = self.stored.next()
        {
            let (key, value) = item
                .into_inner()
                .map_err(|source| self.tables.store().convert_error(source))?;
            self.next_stored = Some((Bytes::from(key), Bytes::from(value)));
        }
        Ok(())
    }

    fn next_row(&mut self) -> Result<Option<(Bytes, Bytes)>, StorageError> {
        loop {
            self.read_ahead()?;
            let Some((changed, _)) = self.buffered.peek() else {
                return Ok(self.next_stored.take());
            };
            if let Some(row) = self.next_stored.take_if(|(key, _)| *key < *changed) {
                return Ok(Some(row));
            }
            self.next_stored.take_if(|(key, _)| *key == *changed);
            if let Some((key, Some(value))) = self.buffered.next() {
                return Ok(Some((key, value)));
            }
        }
    }
}

impl Iterator for Rows {
    type Item = Result<(Bytes, Bytes), StorageError>;

    fn next(&mut self) -> Option<Self::Item> {
        let strip = self.strip;
        let row = self.next_row().transpose()?;
        Some(row.map(|(key, value)| (key.slice(strip.min(key.len())..), value)))
    }
}

fn cache_bytes() -> u64 {
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get().next_power_of_two());
    (cores as u64 * CACHE_BYTES_PER_CORE).clamp(CACHE_BYTES_MIN, CACHE_BYTES_MAX)
}

/// Removes journals left by version 0.1, which wrote rows through fjall's journal. Only a worker of fjall can remove
/// them, after their rows are in table files. After that, this database needs no worker.
fn remove_journals(dir: &Path) -> fjall::Result<()> {
    let db = database::open(dir, CACHE_BYTES_MIN, true)?;
    let data = db.keyspace("data", KeyspaceCreateOptions::default)?;
    // Rewrite the row unchanged: fjall only flushes a memtable that is not empty, and only a flush removes journals.
    if let Some(applied) = data.get(APPLIED_POSITION_KEY)? {
        data.insert(APPLIED_POSITION_KEY, applied)?;
    }
    let (tree, started) = (LsmTree::new(db, data), Instant::now());
    while tree.db.journal_count() > 1 && started.elapsed() < JOURNAL_REMOVAL_TIMEOUT {
        tree.db.persist(fjall::PersistMode::SyncAll)?;
        tree.flush()?;
        std::thread::sleep(Duration::from_millis(2));
    }
    Ok(())
}

/// Maximum length of a key in a snapshot, including the one-byte table prefix.
pub(crate) const FULL_KEY_BYTES_MAX: usize = KEY_BYTES_MAX + 1;

fn check_user_key(table: Table, key: &[u8]) {
    assert!(
        table != INTERNAL_TABLE,
        "table 0 is reserved for the storage layer"
    );
    assert!(
        key.len() <= KEY_BYTES_MAX,
        "row key too long: {} bytes",
        key.len()
    );
}

fn row_key(table: Table, key: &[u8]) -> Bytes {
    let mut bytes = BytesMut::with_capacity(1 + key.len());
    bytes.put_u8(table.0);
    bytes.put_slice(key);
    bytes.freeze()
}

/// Encodes the applied log position: version, index, term, checksum and crc32.
pub(crate) fn encode_applied_position(applied: LogPosition) -> Bytes {
    let mut out = vec![1];
    encode_log_position(&mut out, applied);
    append_crc(out)
}

fn decode_applied_position(bytes: &[u8]) -> Option<LogPosition> {
    let mut fields = FieldReader(verify_and_strip_crc(bytes)?);
    (fields.0.len() == 21 && fields.u8() == 1).then(|| decode_log_position(&mut fields))
}

/// Returns whether this is a complete key as found in snapshots, and not the key of an internal row.
pub(crate) fn is_user_key(key: &[u8]) -> bool {
    key.first().is_some_and(|table| *table != INTERNAL_TABLE.0) && key.len() <= FULL_KEY_BYTES_MAX
}
