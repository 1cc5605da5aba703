//! Majorities in one set of voters, or in both sets of a joint configuration (Raft thesis §4.3).
//!
//! These functions run for every acknowledgement, so they do not allocate. Sets of voters are small.

use std::collections::BTreeSet;

use crate::membership::Configuration;
use crate::types::NodeId;

/// State of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteTally {
    /// A quorum has granted its vote.
    Won,
    /// So many voters have rejected the candidate that a quorum is impossible.
    Lost,
    /// The election is undecided.
    Pending,
}

/// The smallest number that is more than half of `count`.
fn majority(count: usize) -> usize {
    count / 2 + 1
}

/// Returns whether more than half of the voters agree. Always true for an empty set.
fn is_majority(voters: &BTreeSet<NodeId>, yes: &impl Fn(NodeId) -> bool) -> bool {
    voters.is_empty() || voters.iter().filter(|id| yes(**id)).count() >= majority(voters.len())
}

/// The highest value reached by more than half of the voters; `None` for an empty set.
fn majority_value<T: Ord + Copy>(voters: &BTreeSet<NodeId>, value: &impl Fn(NodeId) -> T) -> Option<T> {
    let needed = majority(voters.len());
    // A quadratic search is fine: there are only a few voters, and sorting would need a buffer.
    voters
        .iter()
        .map(|id| value(*id))
        .filter(|candidate| voters.iter().filter(|id| value(**id) >= *candidate).count() >= needed)
        .max()
}

impl Configuration {
    /// Returns whether a quorum agrees: a majority of the voters, or of both sets in a joint configuration. Always
    /// false without voters.
    pub fn has_quorum(&self, yes: impl Fn(NodeId) -> bool) -> bool {
        !self.voters.is_empty() && is_majority(&self.voters, &yes) && is_majority(&self.outgoing, &yes)
    }

    /// The highest value reached by a quorum; `None` without voters.
    pub fn quorum_value<T: Ord + Copy>(&self, value: impl Fn(NodeId) -> T) -> Option<T> {
        let incoming = majority_value(&self.voters, &value)?;
        match majority_value(&self.outgoing, &value) {
            Some(outgoing) => Some(incoming.min(outgoing)),
            None => Some(incoming),
        }
    }

    /// Counts the votes. `None` represents a voter that has not replied.
    pub fn tally(&self, vote: impl Fn(NodeId) -> Option<bool>) -> VoteTally {
        if self.has_quorum(|id| vote(id) == Some(true)) {
            return VoteTally::Won;
        }
        if self.has_quorum(|id| vote(id) != Some(false)) {
            VoteTally::Pending
        } else {
            VoteTally::Lost
        }
    }
}
