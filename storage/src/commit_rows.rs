//! The rows of one commit. Their keys share one buffer and their values another, so a row needs no allocation.

use std::ops::Range;

/// Rows in the order in which they were written. A key may occur several times.
#[derive(Debug, Default)]
pub(crate) struct RowChanges {
    pub(crate) keys: Vec<u8>,
    pub(crate) values: Vec<u8>,
    pub(crate) rows: Vec<RowRanges>,
}

/// Location of a row in the key and value buffers of its commit.
#[derive(Clone, Debug)]
pub(crate) struct RowRanges {
    /// The complete key, including the one-byte table prefix.
    pub(crate) key: Range<usize>,
    /// Location of the value; `None` for a deleted row.
    pub(crate) value: Option<Range<usize>>,
}

impl RowRanges {
    pub(crate) fn value_bytes(&self) -> usize {
        self.value.as_ref().map_or(0, Range::len)
    }
}

/// Buffer capacity reserved per key, in bytes. Sized for config keys, which are the most common.
const TYPICAL_KEY_BYTES: usize = 64;

impl RowChanges {
    /// Reserves capacity for `rows` additional rows with values of this total size.
    pub(crate) fn reserve(&mut self, rows: usize, value_bytes: usize) {
        self.keys.reserve(rows * TYPICAL_KEY_BYTES);
        self.values.reserve(value_bytes);
        self.rows.reserve(rows);
    }

    /// Sets a row to the bytes that `write` appends.
    pub(crate) fn put(&mut self, table: u8, key: &[u8], write: impl FnOnce(&mut Vec<u8>)) {
        let start = self.values.len();
        write(&mut self.values);
        assert!(
            self.values.len() >= start,
            "the row encoder must only append to the shared value buffer"
        );
        self.push(table, key, Some(start..self.values.len()));
    }

    pub(crate) fn delete(&mut self, table: u8, key: &[u8]) {
        self.push(table, key, None);
    }

    fn push(&mut self, table: u8, key: &[u8], value: Option<Range<usize>>) {
        let start = self.keys.len();
        self.keys.push(table);
        self.keys.extend_from_slice(key);
        let key = start..self.keys.len();
        self.rows.push(RowRanges { key, value });
    }

    /// Total size of keys and values.
    pub(crate) fn size_bytes(&self) -> usize {
        self.keys.len() + self.values.len()
    }
}
