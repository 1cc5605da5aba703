//! Reads the registry sync task and its per-object sync state.

use super::{ReadError, Reader};
use crate::follow::{SyncKey, SyncProgressJson, SyncRecord, SyncTask};
use crate::model::ConfigKey;
use crate::state::row_codec::follow as rows;

impl Reader {
    /// Returns the registry sync task and its progress report.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn sync_task_with_report(&self) -> Result<Option<(SyncTask, SyncProgressJson)>, ReadError> {
        let row = self.tables.get(rows::SYNC_TASK, &rows::sync_task_key())?;
        self.check_not_reloading(row.map(rows::read_sync_task).transpose()?)
    }

    /// Returns the keys of the configs that have gray versions.
    pub fn keys_with_gray_versions(&self) -> Vec<ConfigKey> {
        self.view.load().store.keys_with_gray_versions()
    }

    /// Returns the sync state record for one key.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn sync_record(&self, about: &SyncKey) -> Result<Option<SyncRecord>, ReadError> {
        let row = self
            .tables
            .get(rows::SYNC_RECORDS, &rows::sync_record_key(about))?;
        self.check_not_reloading(row.map(rows::read_sync_record).transpose()?)
    }

    /// Calls `found` for each sync state record.
    ///
    /// # Errors
    /// See [`ReadError`]; `found` may already have been called for some records.
    pub fn for_each_sync_record(&self, mut found: impl FnMut(SyncKey, SyncRecord)) -> Result<(), ReadError> {
        for row in self.tables()?.scan(rows::SYNC_RECORDS, &[]) {
            let (key, row) = row?;
            found(rows::read_sync_record_key(&key)?, rows::read_sync_record(row)?);
        }
        self.check_not_reloading(())
    }
}
