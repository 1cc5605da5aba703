//! Detects members whose state has diverged. Performs no I/O; it receives the digests of all members once a second.
//!
//! Two members are compared at the highest log entry for which both digests are known. The state after an entry depends
//! only on the log, so a single mismatch proves a divergence. It is nevertheless reported only after two rounds, which
//! costs a second. A divergence ends when the two members agree at the entry where they differed, or at a later one;
//! after a restart of either member, any entry suffices. Missing responses do not end a divergence: a node that cannot
//! keep up stays at an old entry whose digest the others eventually discard.

use std::collections::{BTreeMap, BTreeSet};

use raft::{Boot, Configuration, Incarnation, Index, LogConflict, NodeId};

use domain::state::DigestAtIndex;
use engine::cluster::Divergence;

/// State digests reported by a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct MemberDigests {
    /// The member's boot number (the count of process starts). Log entries that it reported before a restart may have
    /// been lost.
    pub(super) boot: Boot,
    /// Version of the digest algorithm. Only digests of the same version can be compared.
    pub(super) digest_version: u32,
    /// Digests of the state by log entry.
    pub(super) points: BTreeMap<Index, DigestAtIndex>,
}

/// State comparison results for each pair of members.
#[derive(Clone, Debug, Default)]
pub(super) struct StateComparison(BTreeMap<(NodeId, NodeId), MemberPair>);

/// A pair of members, the one with the lower ID first.
#[derive(Clone, Debug)]
struct MemberPair {
    incarnations: [Incarnation; 2],
    boots: [Boot; 2],
    /// The last log entry after which both members had the same state; 0 if there is none.
    last_equal_index: Index,
    difference: Option<StateMismatch>,
}

#[derive(Clone, Copy, Debug)]
struct StateMismatch {
    /// The first log entry after which the two members are known to differ.
    since: Index,
    /// The mismatch is resolved if the two members agree at this log index or a later one. 0 once either member has
    /// restarted.
    newest: Index,
    /// Number of comparison rounds that have found the state mismatch.
    rounds: u32,
}

/// Number of comparison rounds that must find a state mismatch before it is reported.
const CONFIRMATION_ROUNDS: u32 = 2;

impl StateComparison {
    /// Evaluates the state digests from one round of peer queries. Returns true if any two members could be
    /// compared.
    pub(super) fn evaluate_round(
        &mut self,
        members: &Configuration,
        digests: &BTreeMap<NodeId, MemberDigests>,
    ) -> bool {
        self.0.retain(|(first, second), pair| {
            let [one, other] = pair.incarnations;
            members.member_incarnation(*first) == Some(one)
                && members.member_incarnation(*second) == Some(other)
        });
        let mut compared = false;
        for (first, one) in digests {
            for (second, other) in digests.range(first..).skip(1) {
                let incarnations = (
                    members.member_incarnation(*first),
                    members.member_incarnation(*second),
                );
                if let (Some(of_first), Some(of_second)) = incarnations {
                    let pair = self.0.entry((*first, *second)).or_insert_with(|| MemberPair {
                        incarnations: [of_first, of_second],
                        boots: [one.boot, other.boot],
                        last_equal_index: Index(0),
                        difference: None,
                    });
                    compared |= pair.compare(one, other);
                }
            }
        }
        compared
    }

    /// Returns the divergences: each member that differs from an agreeing majority, and every other pair of
    /// members that differ.
    pub(super) fn divergences(&self, members: &Configuration) -> Vec<Divergence> {
        let alone: BTreeSet<NodeId> = members
            .members
            .keys()
            .copied()
            .filter(|node| self.differs_from_majority(*node, members))
            .collect();
        let mut found: Vec<Divergence> = alone
            .iter()
            .map(|node| self.build_divergence(*node, &self.differing_members(*node), true))
            .collect();
        for ((first, second), pair) in &self.0 {
            if pair.confirmed_difference().is_some() && !alone.contains(first) && !alone.contains(second) {
                found.push(self.build_divergence(*first, &[*second], false));
            }
        }
        found
    }

    /// The members whose state differs from that of the given member.
    pub(super) fn differing_members(&self, node: NodeId) -> Vec<NodeId> {
        let pairs = self
            .0
            .iter()
            .filter(|(_, pair)| pair.confirmed_difference().is_some());
        pairs
            .filter_map(|((first, second), _)| match node {
                _ if node == *first => Some(*second),
                _ if node == *second => Some(*first),
                _ => None,
            })
            .collect()
    }

    /// True if the voters of a quorum agree with each other and `node` differs from all of them.
    fn differs_from_majority(&self, node: NodeId, members: &Configuration) -> bool {
        let differing = self.differing_members(node);
        differing.iter().any(|one| {
            members.has_quorum(|other| {
                differing.contains(&other) && (other == *one || self.members_agree(*one, other))
            })
        })
    }

    fn members_agree(&self, one: NodeId, other: NodeId) -> bool {
        self.pair(one, other)
            .is_some_and(|pair| pair.last_equal_index > Index(0) && pair.difference.is_none())
    }

    fn pair(&self, one: NodeId, other: NodeId) -> Option<&MemberPair> {
        self.0.get(&(one.min(other), one.max(other)))
    }

    fn build_divergence(&self, node: NodeId, from: &[NodeId], from_majority: bool) -> Divergence {
        let pairs = from.iter().filter_map(|other| self.pair(node, *other));
        let pairs: Vec<&MemberPair> = pairs.collect();
        let since = pairs
            .iter()
            .filter_map(|pair| pair.confirmed_difference())
            .map(|found| found.since);
        Divergence {
            node,
            from: from.to_vec(),
            from_majority,
            since: since.min().unwrap_or_default(),
            last_equal_index: pairs
                .iter()
                .map(|pair| pair.last_equal_index)
                .max()
                .unwrap_or_default(),
        }
    }
}

impl MemberPair {
    /// The state mismatch, once enough comparison rounds have confirmed it.
    fn confirmed_difference(&self) -> Option<&StateMismatch> {
        self.difference
            .as_ref()
            .filter(|found| found.rounds >= CONFIRMATION_ROUNDS)
    }

    /// Compares the state digests of two members. False if they have no log entry in common.
    fn compare(&mut self, one: &MemberDigests, other: &MemberDigests) -> bool {
        let boots = [one.boot, other.boot];
        if self.boots != boots {
            self.boots = boots;
            if let Some(difference) = &mut self.difference {
                difference.newest = Index(0);
            }
        }
        let same_definition = one.digest_version == other.digest_version;
        let common: Vec<(Index, bool)> = one
            .points
            .values()
            .filter_map(|point| Some((point, other.points.get(&point.index)?)))
            .map(|(a, b)| {
                (
                    a.index,
                    a.log == b.log && (a.state == b.state || !same_definition),
                )
            })
            .collect();
        let Some((newest, are_equal)) = common.last().copied() else {
            return false;
        };
        let equal = common
            .iter()
            .rev()
            .find(|(_, equal)| *equal)
            .map(|(index, _)| *index);
        if are_equal {
            if self
                .difference
                .is_none_or(|difference| newest >= difference.newest)
            {
                self.difference = None;
                self.last_equal_index = self.last_equal_index.max(newest);
            }
            return true;
        }
        // The divergence starts at the first common entry after the last matching one, for example on a node
        // that was restored from a copied data directory.
        let first = common
            .iter()
            .find(|(index, _)| equal.is_none_or(|equal| *index > equal));
        let first = first.map_or(newest, |(index, _)| *index);
        self.last_equal_index = match equal {
            Some(equal) => equal,
            None if self.last_equal_index < first => self.last_equal_index,
            None => Index(0),
        };
        let found = self.difference.get_or_insert(StateMismatch {
            since: first,
            newest,
            rounds: 0,
        });
        found.since = found.since.min(first);
        found.newest = newest;
        found.rounds = found.rounds.saturating_add(1);
        true
    }
}

/// Adds a conflict that the Raft core of `node` has detected: the leader's log contradicts entries that `node`
/// considers committed, so it accepts no more entries. The node may have stopped at an entry whose digest the others
/// have long discarded, so that it cannot be compared.
///
/// If the leader has applied a different entry at that index, a majority agrees with the leader.
pub(super) fn add_log_conflict(
    found: &mut Vec<Divergence>,
    node: NodeId,
    conflict: LogConflict,
    leader_applied: Option<Index>,
) {
    let from_majority = leader_applied.is_some_and(|applied| applied >= conflict.index);
    let is_known = found
        .iter()
        .any(|one| (one.node == node || one.from.contains(&node)) && (one.from_majority || !from_majority));
    if is_known {
        return;
    }
    found.retain(|one| one.node != node && !one.from.contains(&node));
    found.push(Divergence {
        node,
        from: vec![conflict.leader],
        from_majority,
        since: conflict.index,
        last_equal_index: Index(0),
    });
}

#[cfg(test)]
mod tests;
