//! Snapshot installation: replaces the rows of the state tables with those of a snapshot.

use bytes::Bytes;
use raft::LogPosition;

use crate::codec::FieldReader;
use crate::error::StorageError;
use crate::fault::FailPoint;
use crate::hard_state::{decode_log_position, verify_and_strip_crc};
use crate::snapshot::SnapshotFile;
use crate::state_store::Store;
use crate::table::{INSTALL_MARKER_KEY, Rows, Tables};
use crate::write_buffer::RowChange;

impl Tables {
    /// Replaces all rows with those of a snapshot.
    ///
    /// First flushes all buffered rows. Then writes the diff into one run of table files, which becomes visible and
    /// durable atomically. After a crash before that point, the previous rows remain, and the next open installs the
    /// file again if the log requires it.
    ///
    /// # Errors
    /// The snapshot is corrupt, there is not enough disk space, or the disk failed.
    pub fn install(&self, file: &SnapshotFile) -> Result<LogPosition, StorageError> {
        let point = file.log_position();
        let unfinished = self.interrupted_install_position()?.is_some();
        if self.applied_position() == point && !unfinished {
            return Ok(point);
        }
        self.store()
            .disk_budget
            .check_space_for_snapshot(file.meta().size_bytes)?;
        file.verify()?;
        self.sync()?;
        let store = self.store();
        store.check_failpoint(FailPoint::InstallBegun)?;
        let marker = unfinished.then(|| Ok((Bytes::from_static(&INSTALL_MARKER_KEY), None)));
        let difference = SnapshotDiff {
            store,
            local: self.view().all_user_rows(),
            next_local: None,
            incoming: file.rows()?,
            next_incoming: None,
            is_done: false,
        };
        store.write_sorted_run(
            point,
            file.meta().size_bytes,
            marker.into_iter().chain(difference),
        )?;
        store.on_snapshot_installed(point);
        store.check_failpoint(FailPoint::InstallDone)?;
        Ok(point)
    }

    /// The log position of a snapshot whose installation was interrupted. Version 0.1 replaced the rows in many steps
    /// and stored a marker row until it had finished.
    pub(crate) fn interrupted_install_position(&self) -> Result<Option<LogPosition>, StorageError> {
        let value = self.store().tree.keyspace.get(INSTALL_MARKER_KEY);
        let Some(value) = value.map_err(|source| self.store().convert_error(source))? else {
            return Ok(None);
        };
        let body = verify_and_strip_crc(&value).ok_or(StorageError::StateRecord { what: "install" })?;
        Ok(Some(decode_log_position(&mut FieldReader(body))))
    }
}

/// Iterates in key order over the changes that turn the current rows into those of a snapshot. Both inputs are read in
/// lockstep. Rows missing from the snapshot are removed, different ones are written, and equal ones are skipped.
struct SnapshotDiff<'a, T> {
    store: &'a Store,
    local: Rows,
    /// The next row of the current state, read but not yet compared with the snapshot.
    next_local: Option<(Bytes, Bytes)>,
    incoming: T,
    next_incoming: Option<(Bytes, Bytes)>,
    is_done: bool,
}

impl<T: Iterator<Item = Result<(Bytes, Bytes), StorageError>>> SnapshotDiff<'_, T> {
    fn next_change(&mut self) -> Result<Option<RowChange>, StorageError> {
        loop {
            if self.next_local.is_none() {
                self.next_local = self.local.next().transpose()?;
            }
            if self.next_incoming.is_none() {
                self.next_incoming = self.incoming.next().transpose()?;
            }
            let there = self.next_incoming.as_ref().map(|(key, _)| key);
            let is_gone = |here: &Bytes| there.is_none_or(|there| here < there);
            if let Some((key, _)) = self.next_local.take_if(|(key, _)| is_gone(key)) {
                return Ok(Some((key, None)));
            }
            let Some((key, value)) = self.next_incoming.take() else {
                return Ok(None);
            };
            let here = self.next_local.take_if(|(here, _)| *here == key);
            if here.is_none_or(|(_, here)| here != value) {
                return Ok(Some((key, Some(value))));
            }
        }
    }
}

impl<T: Iterator<Item = Result<(Bytes, Bytes), StorageError>>> Iterator for SnapshotDiff<'_, T> {
    type Item = Result<RowChange, StorageError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.is_done {
            return None;
        }
        let change = self.next_change().transpose();
        if change.is_none() {
            self.is_done = true;
            // All rows are in new SST files, which the manifest does not list yet.
            return self.store.check_failpoint(FailPoint::InstallPart).err().map(Err);
        }
        change
    }
}

/// Writes rows like earlier versions, for tests with data directories of those versions: one batch at a time through
/// fjall's journal, without syncing.
#[cfg(any(debug_assertions, feature = "fault"))]
mod journaled {
    use bytes::Bytes;
    use fjall::PersistMode;
    use raft::LogPosition;

    use crate::error::StorageError;
    use crate::hard_state::{append_crc, encode_log_position};
    use crate::table::{APPLIED_POSITION_KEY, INSTALL_MARKER_KEY, Tables, encode_applied_position};
    use crate::write_buffer::{RowChange, WriteBuffer};

    impl Tables {
        /// Marks the tables as being replaced by the snapshot at `point`, without installing any rows.
        ///
        /// # Errors
        /// A failed write.
        pub fn begin_install_journaled(&self, point: LogPosition) -> Result<(), StorageError> {
            let mut marker = Vec::new();
            encode_log_position(&mut marker, point);
            self.write_rows(vec![(
                Bytes::from_static(&INSTALL_MARKER_KEY),
                Some(append_crc(marker)),
            )])?;
            self.store().sync_journal()
        }

        fn write_rows(&self, rows: Vec<RowChange>) -> Result<(), StorageError> {
            let store = self.store();
            let mut batch = fjall::OwnedWriteBatch::with_capacity(store.tree.db.clone(), rows.len())
                .durability(Some(PersistMode::Buffer));
            for (key, value) in rows {
                match value {
                    Some(value) => batch.insert(&store.tree.keyspace, key, value),
                    None => batch.remove(&store.tree.keyspace, key),
                }
            }
            batch.commit().map_err(|source| store.convert_error(source))
        }
    }

    impl crate::TablesBatch {
        /// Writes the rows immediately.
        ///
        /// # Errors
        /// A failed write.
        pub fn commit_journaled(self, point: LogPosition) -> Result<(), StorageError> {
            let (tables, changes) = self.into_parts();
            tables.sync()?;
            // fjall gives all operations of a batch the same sequence number. With two operations on one key, either
            // could win.
            let newest = WriteBuffer::default();
            newest.put(changes);
            let mut rows: Vec<_> = newest.all_changes().collect();
            rows.push((
                Bytes::from_static(&APPLIED_POSITION_KEY),
                Some(encode_applied_position(point)),
            ));
            tables.write_rows(rows)?;
            tables.store().on_snapshot_installed(point);
            Ok(())
        }
    }
}
