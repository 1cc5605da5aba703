//! Fault injection, within the limits that the cluster must tolerate: at all times, a majority of the voters in every
//! membership that a node may use has lost no data. Greater losses require manual recovery with `rnacos recover`.

use raft::DiskSpaceLevel;

use super::bug::SimBug;
use super::disk::Disk;
use super::invariants::{CheckResult, is_quorum};
use super::plan::{MICROS_PER_MS, NODES_MAX};
use super::world::{SimEvent, World, bootstrap_entry};

/// Injects a fault into the node with the given index.
type FaultInjector = fn(&mut World, usize) -> CheckResult;

impl World {
    /// Injects the next fault.
    pub(crate) fn inject_fault(&mut self) -> CheckResult {
        let weights = self.plan.faults.clone();
        let table: [(u64, FaultInjector); 13] = [
            (weights.kill, World::kill),
            (weights.power_cut, World::power_cut),
            (weights.blackout, World::power_cut_all_nodes),
            (weights.bit_rot, World::inject_bit_rot),
            (weights.wipe, World::wipe_data_dir),
            (weights.truncate, World::truncate_log_undetectably),
            (weights.restore_old_copy, World::restore_stale_data_dir),
            (weights.partition, World::partition),
            (weights.one_way, World::partition_one_way),
            (weights.isolate, World::isolate),
            (weights.pause, World::pause),
            (weights.low_space, World::fill_disk),
            (weights.slow_disk, World::slow_down_disk),
        ];
        let total: u64 = table.iter().map(|(weight, _)| weight).sum();
        if total == 0 {
            return Ok(());
        }
        let mut draw = self.rng.next_below(total);
        // Half of the faults target the leader, where they have the most impact.
        let any = self.rng.next_below(self.nodes.len() as u64) as usize;
        let victim = if self.rng.one_in(2) {
            self.leader().unwrap_or(any)
        } else {
            any
        };
        for (weight, fault) in table {
            if draw < weight {
                return fault(self, victim);
            }
            draw -= weight;
        }
        Ok(())
    }

    fn kill(&mut self, at: usize) -> CheckResult {
        self.counters.kills += 1;
        self.stop(at, false)
    }

    fn power_cut(&mut self, at: usize) -> CheckResult {
        self.counters.power_cuts += 1;
        self.stop(at, true)
    }

    /// Cuts the power of all nodes simultaneously.
    fn power_cut_all_nodes(&mut self, _: usize) -> CheckResult {
        self.counters.blackouts += 1;
        for at in 0..self.nodes.len() {
            self.stop(at, true)?;
        }
        Ok(())
    }

    // ---- corruption --------------------------------------------------------------------------------

    /// Returns whether the cluster can tolerate this node losing acknowledged data: every membership in effect on any
    /// node must keep an intact quorum.
    fn can_tolerate_data_loss(&self, victim: usize) -> bool {
        self.quorum_survives_node_loss(victim, |_| true)
    }

    /// Like `can_tolerate_data_loss`, but counts only the other nodes whose disk satisfies `holds`.
    fn quorum_survives_node_loss(&self, victim: usize, holds: impl Fn(&Disk) -> bool) -> bool {
        self.damages < self.plan.damage_max
            && self.has_intact_quorum(|at| at != victim && holds(&self.nodes[at].disk))
    }

    /// Returns whether the nodes that satisfy `is_available` and have lost no data are a quorum in every membership that
    /// a node may use.
    pub(crate) fn has_intact_quorum(&self, is_available: impl Fn(usize) -> bool) -> bool {
        let counts = |member: &raft::Member| {
            self.member_has_intact_data(member) && is_available(member.id.0 as usize - 1)
        };
        self.memberships_in_use().all(|mut configuration| {
            // Count the other learners as voters, since a leader may promote one before it learns of its failure.
            let failed = configuration.members.values().filter(|member| !counts(member));
            let failed_learners = failed.filter(|member| configuration.is_learner(member.id));
            let promoted: Vec<raft::NodeId> = failed_learners.map(|member| member.id).collect();
            let is_quorum_now = is_quorum(&configuration, counts);
            configuration.voters.extend(promoted);
            is_quorum_now && is_quorum(&configuration, counts)
        })
    }

    fn memberships_in_use(&self) -> impl Iterator<Item = raft::Configuration> {
        let committed = self.oracle.history.last_index();
        self.nodes
            .iter()
            .flat_map(move |node| node.configurations(committed))
    }

    fn count_data_loss(&mut self) {
        self.damages += 1;
        let is_changing = self.memberships_in_use().any(|members| members.is_joint());
        self.counters.losses_during_changes += u64::from(is_changing);
    }

    fn inject_bit_rot(&mut self, at: usize) -> CheckResult {
        if !self.can_tolerate_data_loss(at) {
            return Ok(());
        }
        // Bit rot is detected when the data directory is opened, so stop the process first.
        self.stop(at, self.nodes[at].generation.is_multiple_of(2))?;
        if self.nodes[at].disk.inject_bit_rot(&mut self.rng) {
            self.count_data_loss();
            self.counters.rots += 1;
            if self.trace {
                let disk = &self.nodes[at].disk;
                self.print_trace(&format!(
                    "n{} rots: {:?} left, {:?}",
                    at + 1,
                    disk.log.last().id,
                    disk.mark
                ));
            }
        }
        Ok(())
    }

    /// Removes acknowledged entries from the log without leaving evidence on the disk. The node votes based on the
    /// remaining log, so no Raft implementation can tolerate this unless a majority of the other nodes has all entries.
    pub(crate) fn truncate_log_undetectably(&mut self, at: usize) -> CheckResult {
        let last = self.nodes[at].disk.log.last().id;
        let holds = |disk: &Disk| {
            let log = disk.durable_log();
            last.index < log.base.id.index
                || log
                    .position_at_index(last.index)
                    .is_some_and(|held| held.id == last)
        };
        if !self.nodes[at].has_intact_data() || !self.quorum_survives_node_loss(at, holds) {
            return Ok(());
        }
        self.stop(at, true)?;
        // Skip the fault if the in-flight write reached the disk, because no other node has its entries.
        let is_same = self.nodes[at].disk.log.last().id == last;
        if is_same && self.nodes[at].disk.truncate_log_undetectably(&mut self.rng) {
            self.count_data_loss();
            self.counters.logs_shortened += 1;
            if self.trace {
                let left = self.nodes[at].disk.log.last().id;
                self.print_trace(&format!(
                    "n{} comes back with {left:?} instead of {last:?}",
                    at + 1
                ));
            }
        }
        Ok(())
    }

    /// Restores an older copy of the entire data directory: log, votes, state and snapshots.
    fn restore_stale_data_dir(&mut self, at: usize) -> CheckResult {
        if self.nodes[at].copy.is_none() || !self.can_tolerate_data_loss(at) {
            return Ok(());
        }
        self.stop(at, true)?;
        let node = &mut self.nodes[at];
        if let Some(copy) = node.copy.take() {
            node.disk.restore_stale_data_dir(*copy);
            self.count_data_loss();
            self.counters.folders_put_back += 1;
            if self.trace {
                let left = self.nodes[at].disk.log.last().id;
                self.print_trace(&format!("n{} has an older copy, up to {left:?}", at + 1));
            }
        }
        Ok(())
    }

    /// Empties the data directory. The node is a different member from now on (see `RaftBug::IncarnationIgnored`).
    fn wipe_data_dir(&mut self, at: usize) -> CheckResult {
        if !self.can_tolerate_data_loss(at) {
            return Ok(());
        }
        self.stop(at, true)?;
        self.count_data_loss();
        self.counters.wipes += 1;
        if self.trace {
            self.print_trace(&format!("n{} is wiped", at + 1));
        }
        self.nodes[at].disk = Disk::empty(self.plan.bug);
        self.nodes[at].copy = None;
        if self.plan.bug == Some(SimBug::WipeKeepsIncarnation) {
            return Ok(());
        }
        let incarnation = self.next_incarnation();
        let id = self.nodes[at].id;
        self.nodes[at].incarnation = incarnation;
        self.nodes[at].uid = self.oracle.members.uid(id, incarnation);
        if self.plan.bug == Some(SimBug::BootstrapsTwice) && at == 0 {
            self.bootstrap_second_cluster(at);
        }
        Ok(())
    }

    /// Injects [`SimBug::BootstrapsTwice`]: a wiped node bootstraps a second cluster next to the running one.
    fn bootstrap_second_cluster(&mut self, at: usize) {
        let member = self.nodes[at].member();
        let founding = raft::Configuration {
            voters: [member.id].into(),
            members: [(member.id, member)].into(),
            outgoing: Default::default(),
        };
        self.nodes[at].disk = Disk::for_bootstrap_node(&bootstrap_entry(&founding), self.plan.bug);
    }

    // ---- the network -------------------------------------------------------------------------------

    fn schedule_heal(&mut self) {
        self.counters.partitions += 1;
        let delay = self.rng.delay_with_mean(400 * MICROS_PER_MS);
        self.schedule(delay, SimEvent::Heal);
    }

    /// Splits the nodes into two groups that cannot reach each other.
    fn partition(&mut self, _: usize) -> CheckResult {
        let side = self.rng.next_u64();
        for from in 0..self.nodes.len() {
            for to in 0..self.nodes.len() {
                if (side >> from ^ side >> to) & 1 == 1 {
                    self.net.cut_link(from, to);
                }
            }
        }
        self.schedule_heal();
        Ok(())
    }

    /// Drops the outgoing or the incoming messages of one node, for one peer or for all.
    fn partition_one_way(&mut self, at: usize) -> CheckResult {
        let only = if self.rng.one_in(2) {
            Some(self.rng.next_below(NODES_MAX as u64) as usize)
        } else {
            None
        };
        let hears = self.rng.one_in(2);
        for other in (0..self.nodes.len()).filter(|other| *other != at) {
            if only.is_none_or(|only| only == other) {
                let (from, to) = if hears { (at, other) } else { (other, at) };
                self.net.cut_link(from, to);
            }
        }
        self.counters.partitions_one_way += 1;
        self.schedule_heal();
        Ok(())
    }

    fn isolate(&mut self, at: usize) -> CheckResult {
        self.cut_all_links(at);
        self.schedule_heal();
        Ok(())
    }

    pub(crate) fn cut_all_links(&mut self, at: usize) {
        for other in (0..self.nodes.len()).filter(|other| *other != at) {
            self.net.cut_link(at, other);
            self.net.cut_link(other, at);
        }
    }

    // ---- pauses and delays -------------------------------------------------------------------------

    fn pause(&mut self, at: usize) -> CheckResult {
        self.counters.pauses += 1;
        let length = self.rng.delay_with_mean(500 * MICROS_PER_MS);
        self.nodes[at].paused_until = self.now + length;
        Ok(())
    }

    fn slow_down_disk(&mut self, at: usize) -> CheckResult {
        let length = self.rng.delay_with_mean(500 * MICROS_PER_MS);
        self.nodes[at].slow_until = self.now + length;
        Ok(())
    }

    fn fill_disk(&mut self, at: usize) -> CheckResult {
        if !self.nodes[at].is_up() || self.nodes[at].paused_until > self.now {
            return Ok(());
        }
        self.counters.low_space += 1;
        let space = self
            .rng
            .pick(&[DiskSpaceLevel::Low, DiskSpaceLevel::Low, DiskSpaceLevel::Critical]);
        let delay = self.rng.delay_with_mean(300 * MICROS_PER_MS);
        let generation = self.nodes[at].generation;
        self.schedule(delay, SimEvent::FreeSpace { node: at, generation });
        self.set_disk_space(at, space)
    }

    /// Ends all faults: heals the links, resumes paused nodes, frees disk space, and starts all nodes.
    pub(crate) fn end_faults(&mut self) -> CheckResult {
        self.healing = true;
        self.net.heal_links();
        for at in 0..self.nodes.len() {
            let node = &mut self.nodes[at];
            node.paused_until = 0;
            node.slow_until = 0;
            if !node.is_up() && !node.starting {
                self.start(at)?;
            }
            if self.nodes[at].disk.poisoned {
                self.stop(at, false)?;
            }
            self.set_disk_space(at, DiskSpaceLevel::Ample)?;
        }
        Ok(())
    }
}
