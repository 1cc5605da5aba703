//! The log record: encoding of an entry, on disk and in messages between nodes.
//!
//! | offset | bytes | field |
//! |---|---|---|
//! | 0 | 1 | version, 1 |
//! | 1 | 1 | kind ([`raft::EntryKind::as_byte`]) |
//! | 2 | 4 | length of the payload, little-endian |
//! | 6 | 8 | index |
//! | 14 | 8 | term |
//! | 22 | 4 | checksum of the previous entry |
//! | 26 | 4 | checksum of this entry: crc32 over kind, length, index, term, previous, payload |
//! | 30 | n | payload |
//!
//! The checksum is the one that the Raft core uses ([`raft::Entry::is_intact`]). The leader computes it once, and it is
//! stored and transmitted unchanged. crc32 detects every single-bit error. The version byte is not covered, but has
//! only one valid value.

use bytes::{BufMut, Bytes};
use raft::{Checksum, Entry, EntryId, EntryKind, Index, Term};

/// Format version of a log record.
pub const VERSION: u8 = 1;

/// Size of a record without its payload.
pub const HEADER_BYTES: usize = 30;

/// Maximum accepted payload size. The Raft core's limit for entries is lower (12 MiB by default); this one only detects
/// corrupt length fields.
pub const PAYLOAD_BYTES_MAX: usize = 64 << 20;

/// Reason why bytes cannot be decoded as a log record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodecError {
    /// The record is longer than the available bytes.
    #[error("the log record is truncated: {have} of {need} bytes")]
    Short {
        /// Available bytes.
        have: usize,
        /// Required bytes.
        need: usize,
    },
    /// The record was written by another version, or is corrupt.
    #[error("unknown record version {0}")]
    Version(u8),
    /// The entry kind is unknown.
    #[error("unknown entry type {0}")]
    Kind(u8),
    /// The length exceeds [`PAYLOAD_BYTES_MAX`].
    #[error("the log record length of {0} bytes exceeds the maximum")]
    Length(usize),
    /// The checksum does not match.
    #[error("checksum mismatch in entry {0}")]
    Checksum(Index),
    /// The entry does not follow the previous one: its index or the chained checksum is wrong.
    #[error("entry {found} does not continue the checksum chain of entry {before}")]
    Chain {
        /// Index of the log entry that breaks the chain.
        found: Index,
        /// Index of the previous entry.
        before: Index,
    },
}

/// Number of bytes that [`encode`] appends for this entry.
pub fn encoded_len(entry: &Entry) -> usize {
    HEADER_BYTES + entry.payload.len()
}

/// Appends the record of `entry`.
pub fn encode(entry: &Entry, out: &mut impl BufMut) {
    assert!(
        entry.payload.len() <= PAYLOAD_BYTES_MAX,
        "entry too large: {} bytes",
        entry.payload.len()
    );
    let mut head = [0u8; HEADER_BYTES];
    {
        let mut head = &mut head[..];
        head.put_u8(VERSION);
        head.put_u8(entry.kind.as_byte());
        head.put_u32_le(entry.payload.len() as u32);
        head.put_u64_le(entry.id.index.0);
        head.put_u64_le(entry.id.term.0);
        head.put_u32_le(entry.previous.0);
        head.put_u32_le(entry.checksum.0);
    }
    out.put_slice(&head);
    out.put_slice(&entry.payload);
}

/// Decodes the record at the start of `bytes`. Returns the entry and the length of the record. The payload shares the
/// memory of `bytes`.
///
/// # Errors
/// A [`CodecError`] unless the bytes start with a valid record.
pub fn decode(bytes: &Bytes) -> Result<(Entry, usize), CodecError> {
    let head = RecordHeader::read(bytes)?;
    let end = HEADER_BYTES + head.length;
    if bytes.len() < end {
        return Err(CodecError::Short {
            have: bytes.len(),
            need: end,
        });
    }
    let entry = head.into_entry(bytes.slice(HEADER_BYTES..end));
    if !entry.is_intact() {
        return Err(CodecError::Checksum(entry.id.index));
    }
    Ok((entry, end))
}

/// Like [`decode`], for borrowed bytes. The payload is copied, after the record is known to be complete.
///
/// # Errors
/// As [`decode`].
pub fn decode_slice(bytes: &[u8]) -> Result<(Entry, usize), CodecError> {
    let head = RecordHeader::read(bytes)?;
    let end = HEADER_BYTES + head.length;
    let Some(payload) = bytes.get(HEADER_BYTES..end) else {
        return Err(CodecError::Short {
            have: bytes.len(),
            need: end,
        });
    };
    let entry = head.into_entry(Bytes::copy_from_slice(payload));
    if !entry.is_intact() {
        return Err(CodecError::Checksum(entry.id.index));
    }
    Ok((entry, end))
}

/// The header of a log record.
struct RecordHeader {
    kind: EntryKind,
    length: usize,
    id: EntryId,
    previous: Checksum,
    checksum: Checksum,
}

impl RecordHeader {
    fn read(bytes: &[u8]) -> Result<RecordHeader, CodecError> {
        let Some((head, _)) = bytes.split_first_chunk::<HEADER_BYTES>() else {
            return Err(CodecError::Short {
                have: bytes.len(),
                need: HEADER_BYTES,
            });
        };
        let mut fields = FieldReader(head);
        let version = fields.u8();
        if version != VERSION {
            return Err(CodecError::Version(version));
        }
        let kind = fields.u8();
        let kind = EntryKind::from_byte(kind).ok_or(CodecError::Kind(kind))?;
        let length = fields.u32() as usize;
        if length > PAYLOAD_BYTES_MAX {
            return Err(CodecError::Length(length));
        }
        let index = Index(fields.u64());
        let term = Term(fields.u64());
        let previous = Checksum(fields.u32());
        let checksum = Checksum(fields.u32());
        Ok(RecordHeader {
            kind,
            length,
            id: EntryId { term, index },
            previous,
            checksum,
        })
    }

    fn into_entry(self, payload: Bytes) -> Entry {
        Entry {
            id: self.id,
            kind: self.kind,
            payload,
            previous: self.previous,
            checksum: self.checksum,
        }
    }
}

/// Reads little-endian fields from the front of a slice. Missing bytes are read as zero, so callers must check the
/// length first and a checksum afterwards.
pub(crate) struct FieldReader<'a>(pub(crate) &'a [u8]);

impl<'a> FieldReader<'a> {
    fn take<const N: usize>(&mut self) -> [u8; N] {
        match self.0.split_first_chunk::<N>() {
            Some((head, rest)) => {
                self.0 = rest;
                *head
            }
            None => {
                self.0 = &[];
                [0; N]
            }
        }
    }

    pub(crate) fn u8(&mut self) -> u8 {
        u8::from_le_bytes(self.take())
    }

    pub(crate) fn u16(&mut self) -> u16 {
        u16::from_le_bytes(self.take())
    }

    pub(crate) fn u32(&mut self) -> u32 {
        u32::from_le_bytes(self.take())
    }

    pub(crate) fn u64(&mut self) -> u64 {
        u64::from_le_bytes(self.take())
    }

    pub(crate) fn u128(&mut self) -> u128 {
        u128::from_le_bytes(self.take())
    }

    /// The next `n` bytes; `None` if there are fewer.
    pub(crate) fn bytes(&mut self, n: usize) -> Option<&'a [u8]> {
        let (head, rest) = self.0.split_at_checked(n)?;
        self.0 = rest;
        Some(head)
    }
}
