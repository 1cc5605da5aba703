//! Verifies the checksum chain of the log, and collects the information that startup needs about its entries.

use bytes::Bytes;
use raft::{Configuration, Entry, EntryKind, Index, LogPosition, Term};

use crate::codec;
use crate::error::StorageError;
use crate::membership::Memberships;

/// Number of log bytes between two samples of the cumulative log size.
const SIZE_SAMPLE_INTERVAL_BYTES: u64 = 512 << 10;

/// Result of reading the log and verifying its checksum chain.
pub(crate) struct LogScan {
    /// Last log entry with an unbroken checksum chain back to the compaction point.
    pub(crate) last: LogPosition,
    /// First log index of each term.
    pub(crate) terms: Vec<(Index, Term)>,
    /// Memberships found in the verified entries.
    pub(crate) memberships: Memberships,
    /// The verified log entries above the index that was passed to the scan (`keep_above`).
    pub(crate) above: Vec<Entry>,
    /// Cumulative size of the log at sampled entries, and at the last one.
    sizes: Vec<(Index, u64)>,
    bytes: u64,
    /// Why verification stopped before the end of the log.
    pub(crate) break_reason: Option<String>,
    /// The read error that stopped verification.
    pub(crate) failure: Option<StorageError>,
}

impl LogScan {
    pub(crate) fn new(base: LogPosition) -> LogScan {
        LogScan {
            last: base,
            terms: Vec::new(),
            memberships: Memberships::new(),
            above: Vec::new(),
            sizes: Vec::new(),
            bytes: 0,
            break_reason: None,
            failure: None,
        }
    }

    /// Samples of the cumulative log size, for [`raft::RecoveredState::sizes`].
    pub(crate) fn sizes(&self) -> Vec<(Index, u64)> {
        let earlier = self
            .sizes
            .iter()
            .copied()
            .filter(|(index, _)| *index < self.last.id.index);
        earlier
            .chain((self.bytes > 0).then_some((self.last.id.index, self.bytes)))
            .collect()
    }

    pub(super) fn push(&mut self, key: u64, value: &Bytes, keep_above: Index) -> Result<(), String> {
        let expected = self.last.id.index.next();
        if key != expected.0 {
            return Err(format!("entry {expected} is missing"));
        }
        let (entry, length) = codec::decode(value).map_err(|error| format!("entry {key}: {error}"))?;
        if entry.id.index != expected || length != value.len() {
            return Err(format!(
                "the log record stored at index {key} contains a different entry"
            ));
        }
        if entry.previous != self.last.checksum || entry.id.term < self.last.id.term {
            return Err(format!(
                "entry {key} does not continue the checksum chain of the previous entry"
            ));
        }
        if entry.kind == EntryKind::Configuration {
            let configuration = Configuration::decode(&entry.payload);
            let configuration = configuration
                .map_err(|error| format!("the membership in entry {key} is corrupt: {error}"))?;
            self.memberships.push((entry.id.index, configuration));
        }
        if self.terms.last().is_none_or(|(_, term)| *term != entry.id.term) {
            self.terms.push((entry.id.index, entry.id.term));
        }
        self.last = LogPosition {
            id: entry.id,
            checksum: entry.checksum,
        };
        self.bytes += entry.size_bytes() as u64;
        if self.bytes >= self.sizes.last().map_or(0, |(_, bytes)| *bytes) + SIZE_SAMPLE_INTERVAL_BYTES {
            self.sizes.push((entry.id.index, self.bytes));
        }
        if entry.id.index > keep_above {
            self.above.push(entry);
        }
        Ok(())
    }
}
