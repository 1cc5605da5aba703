//! Reading distributed locks.

use raft::Index;

use super::{ReadError, Reader};
use crate::lock::{Lock, LockKey};
use crate::state::row_codec::lock as rows;

impl Reader {
    /// Calls `found` for each lock that is held or waited for, in a consistent view. Returns the log index of that
    /// view.
    ///
    /// # Errors
    /// See [`ReadError`]; `found` may have been called for some locks before.
    pub fn for_each_lock(&self, mut found: impl FnMut(LockKey, Lock)) -> Result<Index, ReadError> {
        let tables = self.tables()?;
        for row in tables.scan(rows::LOCKS, &[]) {
            let (key, row) = row?;
            found(rows::read_key(&key)?, rows::read_lock(row)?);
        }
        self.check_not_reloading(tables.applied_position().id.index)
    }
}
