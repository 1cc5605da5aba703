//! Log Matching (Raft paper, figure 3; §5.3): if two logs contain an entry with the same index and term, they are
//! identical up to that entry. Because checksums are chained, one comparison is enough.
//!
//! Also tracks which members have stored each entry durably, for [`super::quorum_durability`].

use raft::{Entry, EntryId};

use super::{IntegerMap, MemberUid, Violation};

#[derive(Clone, Copy, Debug)]
struct SeenEntry {
    checksum: u32,
    /// Bit set of the members that stored the entry durably while not suspected of data loss.
    holders: u64,
}

#[derive(Debug, Default)]
pub(crate) struct LogMatching {
    entries: IntegerMap<(u64, u64), SeenEntry>,
}

impl LogMatching {
    /// Records that a node has appended this entry. Returns whether it is the first node to do so.
    pub(crate) fn record_append(&mut self, entry: &Entry) -> Result<bool, Violation> {
        let checksum = entry.checksum.0;
        let mut fresh = false;
        let seen = self.entries.entry(entry_key(entry.id)).or_insert_with(|| {
            fresh = true;
            SeenEntry { checksum, holders: 0 }
        });
        if seen.checksum != checksum {
            let text = format!(
                "two different logs end in index {} term {}",
                entry.index(),
                entry.term()
            );
            return Err(Violation::new("log_matching", text));
        }
        Ok(fresh)
    }

    /// Records that a member that is not suspected of data loss has this entry on stable storage.
    pub(crate) fn record_durable(&mut self, entry: &Entry, uid: MemberUid) {
        if let Some(seen) = self.entries.get_mut(&entry_key(entry.id)) {
            seen.holders |= uid.bit();
        }
    }

    /// Members that have stored the entry durably.
    pub(crate) fn members_with_entry(&self, id: EntryId) -> u64 {
        self.entries.get(&entry_key(id)).map_or(0, |seen| seen.holders)
    }
}

fn entry_key(id: EntryId) -> (u64, u64) {
    (id.index.0, id.term.0)
}
