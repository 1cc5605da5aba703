//! Reads the sync task and its records.

use super::{ReadError, Reader};
use crate::follow::{Followed, Note, Report, Task};
use crate::model::ConfigKey;
use crate::state::rows::follow as rows;

impl Reader {
    /// Returns the sync task and its progress report.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn followed(&self) -> Result<Option<(Task, Report)>, ReadError> {
        let row = self.tables.get(rows::TASK, &rows::task_key())?;
        self.whole(row.map(rows::read_task).transpose()?)
    }

    /// Returns the keys of the configs that have gray versions.
    pub fn keys_with_grays(&self) -> Vec<ConfigKey> {
        self.view.load().store.keys_with_grays()
    }

    /// Returns the sync record for one key.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn follow_note(&self, about: &Followed) -> Result<Option<Note>, ReadError> {
        let row = self.tables.get(rows::NOTES, &rows::note_key(about))?;
        self.whole(row.map(rows::read_note).transpose()?)
    }

    /// Calls `found` for each sync record.
    ///
    /// # Errors
    /// See [`ReadError`]; `found` may already have been called for some records.
    pub fn for_each_followed(&self, mut found: impl FnMut(Followed, Note)) -> Result<(), ReadError> {
        for row in self.tables()?.scan(rows::NOTES, &[]) {
            let (key, row) = row?;
            found(rows::read_note_key(&key)?, rows::read_note(row)?);
        }
        self.whole(())
    }
}
