//! Reading what the follower remembers.

use super::{ReadError, Reader};
use crate::follow::{Followed, Note, Report, Task};
use crate::model::ConfigKey;
use crate::state::rows::follow as rows;

impl Reader {
    /// The registry that this cluster follows, and how far it is.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn followed(&self) -> Result<Option<(Task, Report)>, ReadError> {
        let row = self.tables.get(rows::TASK, &rows::task_key())?;
        self.whole(row.map(rows::read_task).transpose()?)
    }

    /// The configs with variants.
    pub fn keys_with_grays(&self) -> Vec<ConfigKey> {
        self.view.load().store.keys_with_grays()
    }

    /// What the follower remembers of one thing.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn follow_note(&self, about: &Followed) -> Result<Option<Note>, ReadError> {
        let row = self.tables.get(rows::NOTES, &rows::note_key(about))?;
        self.whole(row.map(rows::read_note).transpose()?)
    }

    /// Calls `found` for everything that the follower remembers.
    ///
    /// # Errors
    /// See [`ReadError`]; `found` may have been called for a part of it.
    pub fn for_each_followed(&self, mut found: impl FnMut(Followed, Note)) -> Result<(), ReadError> {
        for row in self.tables()?.scan(rows::NOTES, &[]) {
            let (key, row) = row?;
            found(rows::read_note_key(&key)?, rows::read_note(row)?);
        }
        self.whole(())
    }
}
