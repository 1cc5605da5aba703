//! Digests of the state at earlier log positions. They let nodes with different applied indexes compare their states at
//! an entry that both have applied.

use std::collections::VecDeque;

use raft::{Checksum, Index, LogPosition};

use super::digest::Digest;

/// Number of most recent log entries whose state digests are all kept (128 KiB).
const RECENT_DIGESTS_MAX: usize = 4_096;

/// For older entries, one state digest is kept per interval of this many entries.
pub const CHECKPOINT_INTERVAL: u64 = 64;

/// Maximum number of digest checkpoints (32 KiB). Nodes may be up to 65,536 log entries apart and still find a common
/// index to compare.
const CHECKPOINTS_MAX: usize = 1_024;

/// A log position and the digest of the state at that position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DigestAtIndex {
    /// Index of the entry.
    pub index: Index,
    /// Checksum of the entry, which depends on all entries before it.
    pub log: Checksum,
    /// Digest of the state after the entry.
    pub state: Digest,
}

impl DigestAtIndex {
    pub(super) fn new(applied: LogPosition, state: Digest) -> DigestAtIndex {
        DigestAtIndex {
            index: applied.id.index,
            log: applied.checksum,
            state,
        }
    }
}

/// The retained state digests.
#[derive(Debug, Default)]
pub(super) struct DigestHistory {
    /// Digests of the newest entries, without gaps.
    recent: VecDeque<DigestAtIndex>,
    /// Digests of the entries whose index is a multiple of [`CHECKPOINT_INTERVAL`].
    checkpoints: VecDeque<DigestAtIndex>,
}

impl DigestHistory {
    /// Discards all digests and restarts from the given position. Called after a snapshot is installed,
    /// because earlier digests describe the replaced state.
    pub(super) fn reset(&mut self, point: DigestAtIndex) {
        *self = DigestHistory::default();
        if point.index > Index(0) {
            self.push(point);
        }
    }

    pub(super) fn push(&mut self, point: DigestAtIndex) {
        let follows = self
            .recent
            .back()
            .is_none_or(|last| last.index.next() == point.index);
        assert!(follows, "point {} after {:?}", point.index, self.recent.back());
        push_bounded(&mut self.recent, point, RECENT_DIGESTS_MAX);
        if point.index.0.is_multiple_of(CHECKPOINT_INTERVAL) {
            push_bounded(&mut self.checkpoints, point, CHECKPOINTS_MAX);
        }
    }

    pub(super) fn newest(&self) -> Option<DigestAtIndex> {
        self.recent.back().copied()
    }

    pub(super) fn digest_at_index(&self, index: Index) -> Option<DigestAtIndex> {
        find_digest(&self.recent, index, 1)
            .or_else(|| find_digest(&self.checkpoints, index, CHECKPOINT_INTERVAL))
    }
}

fn push_bounded(points: &mut VecDeque<DigestAtIndex>, point: DigestAtIndex, max: usize) {
    if points.len() == max {
        points.pop_front();
    }
    points.push_back(point);
}

/// Finds the state digest for a log index in a list whose digests are `step` entries apart.
fn find_digest(points: &VecDeque<DigestAtIndex>, index: Index, step: u64) -> Option<DigestAtIndex> {
    let behind = index.0.checked_sub(points.front()?.index.0)?;
    let place = usize::try_from(behind / step).ok()?;
    points.get(place).copied().filter(|point| point.index == index)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test_digest(index: u64) -> DigestAtIndex {
        DigestAtIndex {
            index: Index(index),
            log: Checksum(index as u32),
            state: Digest(index.into()),
        }
    }

    #[test]
    fn keeps_all_recent_digests_and_older_checkpoints() {
        let mut trail = DigestHistory::default();
        trail.reset(test_digest(0));
        assert_eq!((trail.newest(), trail.digest_at_index(Index(0))), (None, None));
        trail.reset(test_digest(100));
        let last = 100_000;
        (101..=last).for_each(|index| trail.push(test_digest(index)));
        let known: Vec<u64> = (0..=last + 1)
            .filter(|index| trail.digest_at_index(Index(*index)).is_some())
            .collect();
        let first_recent = last + 1 - RECENT_DIGESTS_MAX as u64;
        let first_mark = last / CHECKPOINT_INTERVAL * CHECKPOINT_INTERVAL
            - (CHECKPOINTS_MAX as u64 - 1) * CHECKPOINT_INTERVAL;
        let expected =
            (first_mark..=last).filter(|index| index % CHECKPOINT_INTERVAL == 0 || *index >= first_recent);
        assert_eq!(known, expected.collect::<Vec<_>>());
        assert!(
            known
                .iter()
                .all(|index| trail.digest_at_index(Index(*index)) == Some(test_digest(*index)))
        );
        trail.reset(test_digest(7));
        assert_eq!(
            (trail.newest(), trail.digest_at_index(Index(last))),
            (Some(test_digest(7)), None)
        );
    }
}
