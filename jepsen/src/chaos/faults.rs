//! Fault types, and the seeded random order in which they are injected.

use std::collections::BTreeSet;

use harness::config_generator::SeededRng;
use serde::Serialize;

/// Groups of faults that can be requested for a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum FaultGroup {
    /// SIGKILL the leader, one node or all nodes; SIGTERM a node.
    Kill,
    /// SIGSTOP and SIGCONT the leader or one node.
    Pause,
    /// Cut all links of a node, its links in one direction, or a single link. With five nodes, also split into a
    /// minority and a majority, and form a ring in which each node reaches a different majority.
    Partition,
    /// Cut the power to the leader, one node or all nodes, losing unsynced data (requires root and loop devices).
    Power,
    /// Nearly fill the disk of the leader or of all nodes (requires root and loop devices).
    Disk,
}

impl FaultGroup {
    /// All groups.
    pub const ALL: [Self; 5] = [Self::Kill, Self::Pause, Self::Partition, Self::Power, Self::Disk];

    /// True if this fault group needs a separate disk for each node.
    #[must_use]
    pub fn needs_disks(self) -> bool {
        matches!(self, Self::Power | Self::Disk)
    }
}

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    KillLeader,
    KillOne,
    KillAll,
    Terminate,
    PauseLeader,
    PauseOne,
    /// The leader is isolated from all other nodes.
    IsolateLeader,
    IsolateOne,
    /// Outgoing messages of the leader are dropped; incoming messages arrive.
    MuteLeader,
    MuteOne,
    /// Incoming messages of the leader are dropped; outgoing messages arrive.
    DeafLeader,
    /// Incoming messages of a follower are dropped. Writes that it forwards are applied, but it does not receive the
    /// result.
    DeafOne,
    /// The link between the leader and a follower is cut in both directions. A third node still reaches both.
    OneLink,
    /// The leader and other nodes form a minority without a connection to the majority.
    LeaderInMinority,
    /// The nodes form a ring in which each reaches only its two neighbours. So each belongs to a different majority.
    MajoritiesRing,
    /// The leader loses power, and with it all data that was not synced.
    PowerLeader,
    PowerOne,
    PowerAll,
    /// The leader's disk is filled until its free space is below the reserved minimum.
    FillLeader,
    FillAll,
}

/// Minimum cluster size for partitions that form a multi-node minority or a ring.
const MINORITY_FAULT_NODES_MIN: usize = 5;

/// A fault, its group, its name, and the minimum number of nodes that it needs.
pub(super) type FaultSpec = (Fault, FaultGroup, &'static str, usize);

/// All faults, ordered so that the list starts with one fault from each group.
const FAULTS: [FaultSpec; 20] = [
    (Fault::KillLeader, FaultGroup::Kill, "kill leader", 1),
    (Fault::IsolateLeader, FaultGroup::Partition, "isolate leader", 1),
    (Fault::PauseLeader, FaultGroup::Pause, "pause leader", 1),
    (Fault::FillAll, FaultGroup::Disk, "fill all disks", 1),
    (Fault::PowerAll, FaultGroup::Power, "cut power to all nodes", 1),
    (Fault::KillAll, FaultGroup::Kill, "kill all", 1),
    (Fault::MuteLeader, FaultGroup::Partition, "mute leader", 1),
    (Fault::KillOne, FaultGroup::Kill, "kill one", 1),
    (Fault::PauseOne, FaultGroup::Pause, "pause one", 1),
    (Fault::DeafLeader, FaultGroup::Partition, "deafen leader", 1),
    (Fault::Terminate, FaultGroup::Kill, "terminate leader", 1),
    (Fault::OneLink, FaultGroup::Partition, "cut one link", 1),
    (Fault::IsolateOne, FaultGroup::Partition, "isolate one", 1),
    (Fault::MuteOne, FaultGroup::Partition, "mute one", 1),
    (Fault::DeafOne, FaultGroup::Partition, "deafen one", 1),
    (
        Fault::LeaderInMinority,
        FaultGroup::Partition,
        "partition the leader into a minority",
        MINORITY_FAULT_NODES_MIN,
    ),
    (
        Fault::MajoritiesRing,
        FaultGroup::Partition,
        "ring of majorities",
        MINORITY_FAULT_NODES_MIN,
    ),
    (
        Fault::PowerLeader,
        FaultGroup::Power,
        "cut power to the leader",
        1,
    ),
    (Fault::PowerOne, FaultGroup::Power, "cut power to one node", 1),
    (Fault::FillLeader, FaultGroup::Disk, "fill the leader's disk", 1),
];

/// The queue of faults to inject. Each cycle contains every fault once, in random order.
#[derive(Debug)]
pub(super) struct FaultSchedule {
    groups: BTreeSet<FaultGroup>,
    nodes: usize,
    pass: Vec<FaultSpec>,
    is_first: bool,
}

impl FaultSchedule {
    pub(super) fn new(groups: &BTreeSet<FaultGroup>, nodes: usize) -> Self {
        Self {
            groups: groups.clone(),
            nodes,
            pass: Vec::new(),
            is_first: true,
        }
    }

    /// Returns the next fault. The first cycle begins with one fault from each group, so that even a short run covers
    /// all groups.
    pub(super) fn next_fault(&mut self, rng: &mut SeededRng) -> Option<FaultSpec> {
        if self.pass.is_empty() {
            let mut all: Vec<_> = FAULTS
                .into_iter()
                .filter(|(_, group, _, nodes)| self.groups.contains(group) && *nodes <= self.nodes)
                .collect();
            let fixed = if std::mem::take(&mut self.is_first) {
                self.groups.len()
            } else {
                0
            };
            for at in (fixed + 1..all.len()).rev() {
                all.swap(at, fixed + rng.next_below(at - fixed + 1));
            }
            all.reverse();
            self.pass = all;
        }
        self.pass.pop()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedule_starts_with_each_group_and_covers_all_faults() {
        let all: BTreeSet<FaultGroup> = FaultGroup::ALL.into();
        let without_disks: BTreeSet<FaultGroup> =
            [FaultGroup::Kill, FaultGroup::Pause, FaultGroup::Partition].into();
        for seed in 0..50 {
            for (groups, nodes, kinds) in [(&all, 5, 20), (&all, 3, 18), (&without_disks, 3, 13)] {
                let (mut passes, mut rng) = (FaultSchedule::new(groups, nodes), SeededRng::new(seed));
                let pass: Vec<_> = (0..kinds).filter_map(|_| passes.next_fault(&mut rng)).collect();
                let first: BTreeSet<_> = pass.iter().take(groups.len()).map(|row| row.1).collect();
                assert_eq!(first, *groups, "seed {seed}: {pass:?}");
                let drawn: BTreeSet<_> = pass.iter().map(|row| row.0).collect();
                assert_eq!(drawn.len(), kinds, "seed {seed}: {pass:?}");
            }
        }
    }

    #[test]
    fn only_requested_faults_are_scheduled() {
        let mut rng = SeededRng::new(3);
        let mut passes = FaultSchedule::new(&[FaultGroup::Pause].into(), 3);
        assert!((0..20).all(|_| {
            passes
                .next_fault(&mut rng)
                .is_some_and(|row| row.1 == FaultGroup::Pause)
        }));
        assert!(
            FaultSchedule::new(&BTreeSet::new(), 3)
                .next_fault(&mut rng)
                .is_none()
        );
    }
}
