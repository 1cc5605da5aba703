//! Situations that show that a search has reached its subject.

use raft::{RoleKind, Status, Term};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Milestone {
    ThirdLeaderCommits,
    RestartedLeaderCommits,
    EntriesReplaced,
    LearnerPromoted,
    LeaderRemoved,
    SuspectCleared,
    FollowerServesRead,
    SecondLeaderServesRead,
    SnapshotInstalled,
}

impl Milestone {
    /// The milestones that one event on a node has reached.
    pub(crate) fn reached(
        before: &Status,
        after: &Status,
        has_restarted: bool,
        has_served_read: bool,
    ) -> impl Iterator<Item = Milestone> {
        let was_leader = before.role == RoleKind::Leader;
        let has_committed = was_leader && after.committed > before.committed;
        let has_new_leader = after.leader.is_some() && after.term > Term(1);
        let has_more_voters = after.configuration.voters.len() > before.configuration.voters.len();
        let has_replaced_state = before.applied < after.base && after.applied >= after.base;
        let conditions = [
            (
                Milestone::ThirdLeaderCommits,
                has_committed && after.term >= Term(3),
            ),
            (Milestone::RestartedLeaderCommits, has_committed && has_restarted),
            (
                Milestone::EntriesReplaced,
                has_new_leader && after.durable < before.durable,
            ),
            (
                Milestone::LearnerPromoted,
                has_more_voters && after.role == RoleKind::Leader,
            ),
            (
                Milestone::LeaderRemoved,
                has_committed && after.role == RoleKind::Learner,
            ),
            (
                Milestone::SuspectCleared,
                before.suspicion.is_some() && after.suspicion.is_none(),
            ),
            (Milestone::FollowerServesRead, has_served_read && !was_leader),
            (
                Milestone::SecondLeaderServesRead,
                has_served_read && was_leader && has_new_leader,
            ),
            (Milestone::SnapshotInstalled, has_replaced_state),
        ];
        conditions
            .into_iter()
            .filter_map(|(milestone, is_reached)| is_reached.then_some(milestone))
    }
}
