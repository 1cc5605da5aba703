//! Log entries and their checksum chain.

use bytes::Bytes;

use crate::types::{Checksum, EntryId, Index, Term};

/// Kind of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EntryKind {
    /// The empty entry a leader appends at the start of its term (Raft thesis §6.4, paper §8).
    Noop,
    /// A command for the state machine. The Raft core does not interpret it.
    Command,
    /// An encoded [`crate::Configuration`]. It takes effect as soon as it is appended.
    Configuration,
}

impl EntryKind {
    /// The byte that encodes the kind on disk, in messages and in the checksum.
    pub fn as_byte(self) -> u8 {
        match self {
            EntryKind::Noop => 0,
            EntryKind::Command => 1,
            EntryKind::Configuration => 2,
        }
    }

    /// The inverse of [`EntryKind::as_byte`].
    pub fn from_byte(byte: u8) -> Option<EntryKind> {
        match byte {
            0 => Some(EntryKind::Noop),
            1 => Some(EntryKind::Command),
            2 => Some(EntryKind::Configuration),
            _ => None,
        }
    }
}

/// An entry of the log. The leader that appends it sets all fields ([`Entry::with_checksum`]); other nodes store and
/// forward them unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Term and index.
    pub id: EntryId,
    /// Kind of the payload.
    pub kind: EntryKind,
    /// The command or configuration; empty for a no-op.
    pub payload: Bytes,
    /// Checksum of the previous entry (for the first entry: of the [`crate::LogPosition`]).
    pub previous: Checksum,
    /// Checksum of this entry. It includes `previous`, so that the checksums form a chain.
    pub checksum: Checksum,
}

impl Entry {
    /// Bytes counted for each entry in addition to its payload: its overhead on disk and in messages, rounded up. This
    /// makes byte limits also apply to large numbers of empty entries.
    pub const OVERHEAD_BYTES: usize = 64;

    /// Creates an entry with its checksum.
    pub fn with_checksum(id: EntryId, kind: EntryKind, payload: Bytes, previous: Checksum) -> Entry {
        let checksum = checksum(id, kind, &payload, previous);
        Entry {
            id,
            kind,
            payload,
            previous,
            checksum,
        }
    }

    /// Returns whether the checksum matches the fields.
    pub fn is_intact(&self) -> bool {
        self.checksum == checksum(self.id, self.kind, &self.payload, self.previous)
    }

    /// Position in the log.
    pub fn index(&self) -> Index {
        self.id.index
    }

    /// Term of the leader that appended the entry.
    pub fn term(&self) -> Term {
        self.id.term
    }

    /// Size of the entry as counted against byte limits: the payload plus a fixed overhead.
    pub fn size_bytes(&self) -> usize {
        self.payload.len() + Entry::OVERHEAD_BYTES
    }
}

/// crc32 over kind, length, index, term, previous checksum (little-endian, in this order) and payload.
fn checksum(id: EntryId, kind: EntryKind, payload: &[u8], previous: Checksum) -> Checksum {
    let mut hasher = crc32fast::Hasher::new();
    let mut head = [0u8; 25];
    head[0] = kind.as_byte();
    head[1..5].copy_from_slice(&(payload.len() as u32).to_le_bytes());
    head[5..13].copy_from_slice(&id.index.0.to_le_bytes());
    head[13..21].copy_from_slice(&id.term.0.to_le_bytes());
    head[21..25].copy_from_slice(&previous.0.to_le_bytes());
    hasher.update(&head);
    hasher.update(payload);
    Checksum(hasher.finalize())
}
