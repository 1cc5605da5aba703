//! Records of the keyspace `hard`: term, vote, commit index and boot number (restart counter), and the compaction point
//! of the log.
//!
//! These records have their own keyspace. If they shared one with the log entries, they could be deleted together with
//! the oldest entries, or prevent the deletion of those entries.

use bytes::{BufMut, Bytes};
use raft::{Boot, Configuration, HardState, Index, LogPosition, NodeId, Term};

use crate::codec::FieldReader;
use crate::log::log_position;

/// Term, vote and commit index, and the boot number (restart counter) at which they were written.
///
/// | offset | bytes | field |
/// |---|---|---|
/// | 0 | 1 | version, 1 |
/// | 1 | 8 | term |
/// | 9 | 8 | vote, 0 for none |
/// | 17 | 8 | commit |
/// | 25 | 8 | boot |
/// | 33 | 4 | crc32 of the preceding bytes |
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct HardStateRecord {
    pub(crate) hard_state: HardState,
    /// Boot number (restart counter) at the last write of this record. The number in the log checkpoint file takes
    /// precedence. This copy ensures that boot numbers still increase if that file is lost.
    pub(crate) boot: Boot,
}

impl HardStateRecord {
    pub(crate) fn encode(self) -> Bytes {
        let mut out = Vec::with_capacity(37);
        out.put_u8(1);
        out.put_u64_le(self.hard_state.term.0);
        out.put_u64_le(self.hard_state.vote.map_or(0, |id| id.0));
        out.put_u64_le(self.hard_state.commit.0);
        out.put_u64_le(self.boot.0);
        append_crc(out)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<HardStateRecord> {
        let mut fields = FieldReader(verify_and_strip_crc(bytes)?);
        if fields.0.len() != 33 || fields.u8() != 1 {
            return None;
        }
        let term = Term(fields.u64());
        let vote = fields.u64();
        let vote = (vote != 0).then_some(NodeId(vote));
        let commit = Index(fields.u64());
        Some(HardStateRecord {
            hard_state: HardState { term, vote, commit },
            boot: Boot(fields.u64()),
        })
    }
}

/// The last compacted entry, and the membership in effect at that entry.
///
/// | offset | bytes | field |
/// |---|---|---|
/// | 0 | 1 | version, 1 |
/// | 1 | 8 | index |
/// | 9 | 8 | term |
/// | 17 | 4 | checksum of that entry |
/// | 21 | 8 | index at which the membership took effect |
/// | 29 | n | membership; empty when none is known |
/// | 29 + n | 4 | crc32 of the preceding bytes |
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CompactionRecord {
    pub(crate) base: LogPosition,
    pub(crate) membership: Option<(Index, Configuration)>,
}

impl CompactionRecord {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(64);
        out.put_u8(1);
        encode_log_position(&mut out, self.base);
        out.put_u64_le(self.membership.as_ref().map_or(0, |(since, _)| since.0));
        if let Some((_, configuration)) = &self.membership {
            out.put_slice(&configuration.encode());
        }
        append_crc(out)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<CompactionRecord> {
        let mut fields = FieldReader(verify_and_strip_crc(bytes)?);
        if fields.0.len() < 29 || fields.u8() != 1 {
            return None;
        }
        let base = decode_log_position(&mut fields);
        let since = Index(fields.u64());
        let membership = match fields.0 {
            [] => None,
            bytes => Some((since, Configuration::decode(bytes).ok()?)),
        };
        Some(CompactionRecord { base, membership })
    }
}

/// Appends index, term and checksum: 20 bytes.
pub(crate) fn encode_log_position(out: &mut impl BufMut, base: LogPosition) {
    out.put_u64_le(base.id.index.0);
    out.put_u64_le(base.id.term.0);
    out.put_u32_le(base.checksum.0);
}

pub(crate) fn decode_log_position(fields: &mut FieldReader<'_>) -> LogPosition {
    let index = fields.u64();
    let term = fields.u64();
    log_position(index, term, fields.u32())
}

/// Appends the crc32 of the given bytes.
pub(crate) fn append_crc(mut bytes: Vec<u8>) -> Bytes {
    let crc = crc32fast::hash(&bytes);
    bytes.put_u32_le(crc);
    bytes.into()
}

/// The bytes without their crc32; `None` if it does not match.
pub(crate) fn verify_and_strip_crc(bytes: &[u8]) -> Option<&[u8]> {
    let (body, crc) = bytes.split_last_chunk::<4>()?;
    (crc32fast::hash(body).to_le_bytes() == *crc).then_some(body)
}
