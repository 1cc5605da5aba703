//! The window of unacknowledged AppendEntries requests to one peer, limited by count and total size.

use std::collections::VecDeque;

use crate::types::Index;

/// AppendEntries requests that were sent but not acknowledged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Inflight {
    /// Last index and size of each in-flight request, in ascending index order.
    appends: VecDeque<(Index, usize)>,
    /// Sum of the sizes in `appends`.
    bytes: usize,
}

impl Inflight {
    /// Returns whether the in-flight window is full. An empty window accepts a request of any size.
    pub(crate) fn is_full(&self, count_max: usize, bytes_max: usize) -> bool {
        !self.appends.is_empty() && (self.appends.len() >= count_max || self.bytes >= bytes_max)
    }

    /// Number of unacknowledged AppendEntries requests.
    pub(crate) fn count(&self) -> usize {
        self.appends.len()
    }

    /// Total size of the unacknowledged AppendEntries requests, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds an in-flight AppendEntries request whose last entry has index `last`.
    ///
    /// # Panics
    /// If `last` is not higher than the last index of the previous request.
    pub(crate) fn push(&mut self, last: Index, bytes: usize) {
        if let Some((previous, _)) = self.appends.back() {
            assert!(
                *previous < last,
                "an append ending at index {last} was sent after one ending at index {previous}"
            );
        }
        self.appends.push_back((last, bytes));
        self.bytes += bytes;
    }

    /// Removes the in-flight requests that are acknowledged up to `index`.
    pub(crate) fn release_up_to(&mut self, index: Index) {
        while let Some((last, bytes)) = self.appends.front() {
            if *last > index {
                break;
            }
            self.bytes -= bytes;
            self.appends.pop_front();
        }
    }

    /// Removes all in-flight requests.
    pub(crate) fn clear(&mut self) {
        self.appends.clear();
        self.bytes = 0;
    }
}

/// A FIFO queue of the sizes of consecutive entries, used to limit the total size of uncommitted or unapplied
/// entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EntrySizeQueue {
    /// Log index of the first entry in `sizes`; meaningless while `sizes` is empty.
    first: Index,
    sizes: VecDeque<u32>,
    bytes: usize,
}

impl EntrySizeQueue {
    /// Total size of the queued entries, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns whether there are no entries.
    pub(crate) fn is_empty(&self) -> bool {
        self.sizes.is_empty()
    }

    /// Records the size of the next log entry.
    pub(crate) fn push(&mut self, index: Index, bytes: usize) {
        if self.sizes.is_empty() {
            self.first = index;
        }
        assert!(
            index.0 == self.first.0 + self.sizes.len() as u64,
            "entry sizes must be recorded for contiguous indexes"
        );
        // Entries are far smaller than 4 GiB, so this never saturates.
        let size = u32::try_from(bytes).unwrap_or(u32::MAX);
        self.sizes.push_back(size);
        self.bytes += size as usize;
    }

    /// Removes all entries up to `index`.
    pub(crate) fn release_up_to(&mut self, index: Index) {
        while let Some(size) = self.sizes.front() {
            if self.first > index {
                break;
            }
            self.bytes -= *size as usize;
            self.sizes.pop_front();
            self.first = self.first.next();
        }
    }

    /// Removes all entries.
    pub(crate) fn clear(&mut self) {
        self.sizes.clear();
        self.bytes = 0;
    }
}

#[cfg(test)]
mod tests;
