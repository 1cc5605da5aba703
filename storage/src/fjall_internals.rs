//! Wrappers for all uses of `#[doc(hidden)]` APIs of fjall and lsm-tree.
//!
//! These items and their behaviour have no stability guarantee, so both crates are pinned to exact versions. Each
//! assumption below has a test in `fjall_internals/tests.rs`, which fails if another version behaves differently. For
//! fjall's file formats, see `journal.rs` and `database/manifest.rs`.
//!
//! | item | assumption |
//! |---|---|
//! | `worker_threads_unchecked(0)` | Without a worker, fjall writes no tables in the background. |
//! | `write_buffer_size` | It counts the memtables, also recovered ones, until the worker has written them. |
//! | `active_memtable`, `sealed_memtable_count`, `rotate_memtable` | The worker writes a sealed memtable. |
//! | `current_version` | It lists the tables by level. Level 0 has one run for each ingestion. |
//! | `major_compact` | It leaves only live rows, in the last level. If it fails, the old tables stay valid. |
//! | `compact` | It runs one step of the given strategy. |
//! | `drop_range` | It drops only tables that are entirely within the range. |
//! | `snapshot_tracker`, `get_version_history_lock` | Replaced tables are deleted when no snapshot needs them. |
//! | `next_table_id` | Tables that are written later have this number or a higher one. |
//!
//! Two more assumptions concern documented calls: an ingestion first writes the memtable into a table, and a manifest
//! can list at most [`MANIFEST_SORTED_RUNS_MAX`] runs.
//!
//! NOTE: lsm-tree locks the entire keyspace while it syncs a manifest. Reads and writes of that keyspace wait for these
//! five syncs.

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use fjall::compaction::Leveled;
use fjall::{AbstractTree, Database, DatabaseBuilder, Keyspace, Snapshot};

/// Maximum number of sorted runs. A manifest stores the count in one byte, and becomes unreadable if there
/// are more.
pub(crate) const MANIFEST_SORTED_RUNS_MAX: usize = 255;

/// Maximum size of an SST file written by a compaction.
const TABLE_BYTES_MAX: u64 = 64 << 20;

/// A builder for a database with one worker thread, or with none.
pub(crate) fn builder(dir: &Path, has_worker: bool) -> DatabaseBuilder<Database> {
    Database::builder(dir).worker_threads_unchecked(usize::from(has_worker))
}

/// Size of all memtables of a database.
pub(crate) fn memtables_bytes(db: &Database) -> u64 {
    db.write_buffer_size()
}

/// Statistics of the LSM tree levels of a keyspace.
#[derive(Debug, Default)]
pub(crate) struct LevelStats {
    /// Number of sorted runs in level 0, which are not compacted yet.
    pub(crate) runs: usize,
    /// Total size of the sorted runs in level 0.
    pub(crate) run_bytes: u64,
    /// Sizes of the levels below level 0. The last level has the oldest rows.
    pub(crate) level_bytes: Vec<u64>,
    /// Write time of the oldest SST file that has not been compacted into the last level.
    pub(crate) uncompacted_since: Option<SystemTime>,
}

/// A fjall keyspace with manual control over flushes and compactions.
pub(crate) struct LsmTree {
    pub(crate) db: Database,
    pub(crate) keyspace: Keyspace,
    /// Held while a read snapshot is opened, so that [`LsmTree::gc_watermark`] cannot miss the new snapshot.
    opening: Mutex<()>,
}

impl LsmTree {
    pub(crate) fn new(db: Database, keyspace: Keyspace) -> LsmTree {
        LsmTree {
            db,
            keyspace,
            opening: Mutex::new(()),
        }
    }

    /// Opens a consistent read snapshot. Replaced tables stay on disk until it is dropped.
    pub(crate) fn snapshot(&self) -> Snapshot {
        let _opening = self.lock_snapshot_creation();
        self.db.snapshot()
    }

    /// Size of the active memtable.
    pub(crate) fn memtable_bytes(&self) -> u64 {
        self.keyspace.tree.active_memtable().size()
    }

    /// Number of sealed memtables that are waiting to be flushed.
    pub(crate) fn sealed_memtables(&self) -> usize {
        self.keyspace.sealed_memtable_count()
    }

    /// Seals the memtable, so that fjall's background worker flushes it. The database must have a worker.
    pub(crate) fn flush(&self) -> fjall::Result<()> {
        self.keyspace.rotate_memtable().map(drop)
    }

    pub(crate) fn levels(&self) -> LevelStats {
        let version = self.keyspace.tree.current_version();
        let mut sizes = version.iter_levels().map(|level| level.size());
        let above_last = version.iter_levels().take(version.level_count() - 1);
        let tables = above_last
            .flat_map(|level| level.iter())
            .flat_map(|run| run.iter());
        let oldest_ns = tables.map(|table| *table.metadata.created_at).min();
        let oldest_ns = oldest_ns.and_then(|ns| u64::try_from(ns).ok());
        LevelStats {
            runs: version.l0().run_count(),
            run_bytes: sizes.next().unwrap_or(0),
            level_bytes: sizes.collect(),
            uncompacted_since: oldest_ns.map(|ns| SystemTime::UNIX_EPOCH + Duration::from_nanos(ns)),
        }
    }

    /// Version of the LSM manifest that this process uses. It increases with every change to the tables.
    pub(crate) fn manifest_number(&self) -> u64 {
        self.keyspace.tree.current_version().id()
    }

    pub(crate) fn next_table_number(&self) -> u64 {
        self.keyspace.tree.next_table_id()
    }

    /// Compacts all tables into the last level.
    pub(crate) fn compact_all(&self) -> fjall::Result<()> {
        self.replace_tables(|watermark| self.keyspace.tree.major_compact(TABLE_BYTES_MAX, watermark))
    }

    /// Runs one step of fjall's leveled strategy, which compacts runs once there are at least `runs_due`. May be a
    /// no-op.
    pub(crate) fn compact_leveled(&self, runs_due: u8) -> fjall::Result<()> {
        let strategy = Arc::new(Leveled::default().with_l0_threshold(runs_due));
        self.replace_tables(|watermark| self.keyspace.tree.compact(strategy, watermark))
    }

    /// Deletes the tables whose keys are all below `key`, except for the table with the highest key: fjall deletes no
    /// journal while a keyspace has no tables.
    pub(crate) fn drop_tables_below_key(&self, key: &[u8]) -> fjall::Result<()> {
        let tree = &self.keyspace.tree;
        let highest = |table: &lsm_tree::Table| table.metadata.key_range.max().to_vec();
        let ends: Vec<Vec<u8>> = tree.current_version().iter_tables().map(highest).collect();
        let end = ends.iter().max().map_or(key, |newest| key.min(newest));
        // Without this check, fjall would write and sync a manifest even if there is nothing to delete.
        if ends.iter().any(|highest| highest.as_slice() < end) {
            self.replace_tables(|_| tree.drop_range(..end))?;
        }
        Ok(())
    }

    /// Deletes the files of replaced tables, unless a snapshot still needs them.
    pub(crate) fn delete_replaced_tables(&self) -> fjall::Result<()> {
        let watermark = self.gc_watermark();
        let mut versions = self.keyspace.tree.get_version_history_lock();
        Ok(versions.maintenance(self.keyspace.path(), watermark)?)
    }

    fn replace_tables(&self, replace: impl FnOnce(u64) -> lsm_tree::Result<()>) -> fjall::Result<()> {
        // A table's file is deleted when its last reference is dropped. Hold a reference, so that the
        // deletion happens outside the keyspace's lock.
        let _before = self.keyspace.tree.current_version();
        replace(self.gc_watermark())?;
        self.delete_replaced_tables()
    }

    /// The sequence number below which no reader needs older versions of rows.
    fn gc_watermark(&self) -> u64 {
        let tracker = &self.db.supervisor.snapshot_tracker;
        let _opening = self.lock_snapshot_creation();
        if tracker.open_snapshots() == 0 {
            tracker.get()
        } else {
            tracker.get_seqno_safe_to_gc()
        }
    }

    fn lock_snapshot_creation(&self) -> MutexGuard<'_, ()> {
        self.opening.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
