//! The searches for each subject. One more event multiplies the number of states by up to fifty, so each profile has a
//! few searches that spend their events differently.

use super::bounds::Bounds;
use super::milestones::Milestone;

/// The searches for one subject.
pub(crate) struct Profile {
    /// The searches of the test command.
    pub(crate) small: &'static [Bounds],
    /// The searches of the nightly steps.
    pub(crate) large: &'static [Bounds],
    /// What some execution must reach. Otherwise the bounds are too small for the subject.
    pub(crate) milestones: &'static [Milestone],
}

const SMALL: Bounds = Bounds::three_voters(3_000_000);
const LARGE: Bounds = Bounds::three_voters(30_000_000);

/// Elections, leadership transfers and duplicated messages.
pub(crate) const ELECTIONS: Profile = Profile {
    small: &[
        SMALL.timeouts(3).writes(1),
        SMALL.timeouts(3).late(1),
        SMALL.timeouts(1).writes(1).transfers(1).duplicates(1),
    ],
    large: &[
        LARGE.timeouts(4).writes(1),
        LARGE.timeouts(3).writes(1).late(1),
        LARGE.voters(5).timeouts(2),
    ],
    milestones: &[Milestone::ThirdLeaderCommits, Milestone::EntriesReplaced],
};

/// Crashes that lose the writes of an asynchronous disk.
pub(crate) const RESTARTS: Profile = Profile {
    small: &[
        SMALL.async_disks().timeouts(2).writes(1).restarts(1).in_flight(1),
        SMALL.async_disks().timeouts(1).restarts(1),
        SMALL.timeouts(2).restarts(1).late(1),
    ],
    large: &[
        LARGE.async_disks().timeouts(2).restarts(1),
        LARGE.async_disks().timeouts(1).writes(1).restarts(1),
        LARGE.timeouts(3).restarts(1).late(1),
    ],
    milestones: &[Milestone::RestartedLeaderCommits, Milestone::EntriesReplaced],
};

/// The promotion of a learner and the removal of any voter, through joint configurations.
pub(crate) const MEMBERSHIP: Profile = Profile {
    small: &[
        SMALL.learner().heartbeats(1).writes(1),
        SMALL.learner().timeouts(1).heartbeats(1).writes(1).in_flight(1),
        SMALL.timeouts(2).removals(1),
        SMALL.timeouts(1).writes(1).removals(1),
        SMALL.timeouts(1).writes(1).removals(2).in_flight(1),
    ],
    large: &[
        LARGE.learner().timeouts(1).heartbeats(1),
        LARGE.learner().timeouts(2).heartbeats(1).writes(1).in_flight(1),
        LARGE.timeouts(2).writes(1).removals(1),
        LARGE.timeouts(2).restarts(1).removals(1),
    ],
    milestones: &[
        Milestone::LearnerPromoted,
        Milestone::LeaderRemoved,
        Milestone::EntriesReplaced,
    ],
};

/// A node that returns to an older disk, and is readmitted.
pub(crate) const ROLLBACKS: Profile = Profile {
    small: &[
        SMALL.timeouts(1).heartbeats(1).writes(1).rollbacks(1),
        SMALL
            .timeouts(1)
            .heartbeats(1)
            .rollbacks(1)
            .removals(1)
            .in_flight(1),
        SMALL.timeouts(2).heartbeats(1).rollbacks(1).in_flight(1),
    ],
    large: &[
        LARGE
            .timeouts(1)
            .heartbeats(1)
            .writes(1)
            .rollbacks(1)
            .removals(1)
            .in_flight(1),
        LARGE
            .learner()
            .timeouts(1)
            .heartbeats(3)
            .rollbacks(1)
            .in_flight(1),
        LARGE.timeouts(2).heartbeats(1).rollbacks(1),
    ],
    milestones: &[Milestone::SuspectCleared, Milestone::ThirdLeaderCommits],
};

/// Linearizable reads on any node, while the leader or the membership changes.
pub(crate) const READS: Profile = Profile {
    small: &[
        SMALL.timeouts(1).heartbeats(1).reads(1).late(1),
        SMALL.timeouts(1).writes(1).reads(1),
        SMALL.timeouts(1).reads(1).removals(1).in_flight(1),
    ],
    large: &[
        LARGE.timeouts(2).writes(1).reads(1),
        LARGE.timeouts(1).reads(2),
        LARGE.timeouts(1).heartbeats(1).reads(1).rollbacks(1),
    ],
    milestones: &[Milestone::FollowerServesRead, Milestone::SecondLeaderServesRead],
};

/// A compaction on any node, and a snapshot of several chunks for a voter that has no entries.
pub(crate) const SNAPSHOTS: Profile = Profile {
    small: &[
        SMALL
            .lagging_voter()
            .async_disks()
            .heartbeats(1)
            .writes(1)
            .compactions(1),
        SMALL.lagging_voter().async_disks().timeouts(1).compactions(1),
        SMALL.lagging_voter().timeouts(1).writes(1).compactions(1),
    ],
    large: &[
        LARGE
            .lagging_voter()
            .async_disks()
            .timeouts(1)
            .writes(1)
            .compactions(1),
        LARGE
            .lagging_voter()
            .async_disks()
            .heartbeats(1)
            .restarts(1)
            .compactions(1),
        LARGE
            .lagging_voter()
            .heartbeats(1)
            .writes(1)
            .compactions(1)
            .duplicates(1),
    ],
    milestones: &[Milestone::SnapshotInstalled],
};
