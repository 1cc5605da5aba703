//! Digests of the state at earlier log positions. They let nodes with different applied indexes compare their states at
//! an entry that both have applied.

use std::collections::VecDeque;

use raft::{Checksum, Index, LogBase};

use super::digest::Digest;

/// Number of recent entries for which every digest is kept (128 KiB).
const RECENT_DIGESTS_MAX: usize = 4_096;

/// For older entries, one digest is kept per interval of this many entries.
pub const CHECKPOINT_INTERVAL: u64 = 64;

/// Maximum number of older digests (32 KiB). Nodes may be up to 65,536 entries apart and still find a common
/// index to compare.
const CHECKPOINTS_MAX: usize = 1_024;

/// A log position and the digest of the state at that position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DigestPoint {
    /// Index of the entry.
    pub index: Index,
    /// Checksum of the entry, which depends on all entries before it.
    pub log: Checksum,
    /// Digest of the state after the entry.
    pub state: Digest,
}

impl DigestPoint {
    pub(super) fn new(applied: LogBase, state: Digest) -> DigestPoint {
        DigestPoint {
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
    recent: VecDeque<DigestPoint>,
    /// Digests of the entries whose index is a multiple of [`CHECKPOINT_INTERVAL`].
    marks: VecDeque<DigestPoint>,
}

impl DigestHistory {
    /// Discards all digests and restarts from the given position. Called after a snapshot is installed,
    /// because earlier digests describe the replaced state.
    pub(super) fn restart(&mut self, point: DigestPoint) {
        *self = DigestHistory::default();
        if point.index > Index(0) {
            self.push(point);
        }
    }

    pub(super) fn push(&mut self, point: DigestPoint) {
        let follows = self
            .recent
            .back()
            .is_none_or(|last| last.index.next() == point.index);
        assert!(follows, "point {} after {:?}", point.index, self.recent.back());
        push_bounded(&mut self.recent, point, RECENT_DIGESTS_MAX);
        if point.index.0.is_multiple_of(CHECKPOINT_INTERVAL) {
            push_bounded(&mut self.marks, point, CHECKPOINTS_MAX);
        }
    }

    pub(super) fn newest(&self) -> Option<DigestPoint> {
        self.recent.back().copied()
    }

    pub(super) fn point_at_index(&self, index: Index) -> Option<DigestPoint> {
        find_point(&self.recent, index, 1).or_else(|| find_point(&self.marks, index, CHECKPOINT_INTERVAL))
    }
}

fn push_bounded(points: &mut VecDeque<DigestPoint>, point: DigestPoint, most: usize) {
    if points.len() == most {
        points.pop_front();
    }
    points.push_back(point);
}

/// Finds the digest for a log index in a list whose digests are `step` entries apart.
fn find_point(points: &VecDeque<DigestPoint>, index: Index, step: u64) -> Option<DigestPoint> {
    let behind = index.0.checked_sub(points.front()?.index.0)?;
    let place = usize::try_from(behind / step).ok()?;
    points.get(place).copied().filter(|point| point.index == index)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn point(index: u64) -> DigestPoint {
        DigestPoint {
            index: Index(index),
            log: Checksum(index as u32),
            state: Digest(index.into()),
        }
    }

    #[test]
    fn keeps_all_recent_points_and_older_checkpoints() {
        let mut trail = DigestHistory::default();
        trail.restart(point(0));
        assert_eq!((trail.newest(), trail.point_at_index(Index(0))), (None, None));
        trail.restart(point(100));
        let last = 100_000;
        (101..=last).for_each(|index| trail.push(point(index)));
        let known: Vec<u64> = (0..=last + 1)
            .filter(|index| trail.point_at_index(Index(*index)).is_some())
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
                .all(|index| trail.point_at_index(Index(*index)) == Some(point(*index)))
        );
        trail.restart(point(7));
        assert_eq!(
            (trail.newest(), trail.point_at_index(Index(last))),
            (Some(point(7)), None)
        );
    }
}
