//! A copy of the cluster membership entries, stored outside the Raft log.
//!
//! The file `members` duplicates the memberships in the log: the one at its base and all later ones, with their
//! indices. It is needed if the log cannot be read. It shows whether this node is the only voter *before* anything is
//! repaired, and provides the membership for a log that must be reset. If the log can be read, its memberships take
//! precedence.

use std::path::Path;

use bytes::BufMut;
use raft::{Configuration, Index, NodeId};

use crate::codec::FieldReader;
use crate::error::StorageError;
use crate::fault::Faults;
use crate::layout;

const MAGIC: &[u8; 8] = b"rnacosMB";

/// Cluster memberships with their log indices, in ascending order.
pub(crate) type Memberships = Vec<(Index, Configuration)>;

/// Returns whether `node` is the only voter, so that no other node could restore what it has lost.
pub(crate) fn is_only_voter(memberships: &[(Index, Configuration)], node: NodeId) -> bool {
    memberships.last().is_some_and(|(_, newest)| {
        newest.voters.len() == 1
            && newest.voters.contains(&node)
            && newest.outgoing.iter().all(|id| *id == node)
    })
}

/// The membership in effect at `index`: the last one at or before it.
pub(crate) fn membership_at_index(
    memberships: &[(Index, Configuration)],
    index: Index,
) -> Option<&Configuration> {
    memberships
        .iter()
        .rev()
        .find(|(start, _)| *start <= index)
        .map(|(_, configuration)| configuration)
}

/// Writes the file `members` atomically.
pub(crate) fn store(
    path: &Path,
    memberships: &[(Index, Configuration)],
    faults: &Faults,
) -> Result<(), StorageError> {
    layout::replace_file(path, &encode_file(memberships), faults)
}

/// Reads the file `members`. Returns `None` if it is missing or corrupt, which is acceptable because it only
/// duplicates data in the log.
pub(crate) fn load(path: &Path) -> Result<Option<Memberships>, StorageError> {
    Ok(layout::read(path)?.and_then(|bytes| decode_file(&bytes)))
}

fn encode_file(memberships: &[(Index, Configuration)]) -> Vec<u8> {
    let mut out = MAGIC.to_vec();
    out.put_u32_le(memberships.len() as u32);
    for (index, configuration) in memberships {
        let bytes = configuration.encode();
        out.put_u64_le(index.0);
        out.put_u32_le(bytes.len() as u32);
        out.put_slice(&bytes);
    }
    let crc = crc32fast::hash(&out);
    out.put_u32_le(crc);
    out
}

fn decode_file(bytes: &[u8]) -> Option<Memberships> {
    let (body, crc) = bytes.split_last_chunk::<4>()?;
    if !body.starts_with(MAGIC) || crc32fast::hash(body).to_le_bytes() != *crc {
        return None;
    }
    let mut fields = FieldReader(body.get(MAGIC.len()..)?);
    let count = fields.u32();
    let mut memberships = Memberships::new();
    for _ in 0..count {
        let index = Index(fields.u64());
        let length = fields.u32() as usize;
        memberships.push((index, Configuration::decode(fields.bytes(length)?).ok()?));
    }
    fields.0.is_empty().then_some(memberships)
}
