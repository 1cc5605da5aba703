//! The recovery phase, without faults. Within a bounded time there must be a leader, every member must have caught up,
//! no node may still be suspected of data loss, wiped nodes must be members again, and one write and one read of every
//! key must succeed. Then all replicas must be equal and contain every acknowledged write. `degraded.rs` adds two
//! periods in which a write must succeed although the cluster is not healthy.

use bytes::Bytes;
use raft::{AppendRequest, Body, Boot, DiskSpaceLevel, Entry, EntryId, EntryKind, Input, Message, Sender};

use super::invariants::{CheckResult, Violation, acknowledged_writes};
use super::node::SessionState;
use super::plan::MICROS_PER_MS;
use super::state_machine::KEYS_MAX;
use super::world::World;

/// Timeout of the fault-free recovery phase, in virtual time. Elections take at most a few seconds with the longest
/// timeouts of any seed; the rest is for removing and adding members one by one.
const HEAL_TIMEOUT_US: u64 = 120_000 * MICROS_PER_MS;

/// Interval at which the simulated operator checks the cluster.
const OPERATOR_POLL_INTERVAL_US: u64 = 50 * MICROS_PER_MS;

/// One seed in this many has an election on slow disks, which takes as many steps as the rest of its run.
const SLOW_DISK_SEED_RATIO: u64 = 8;

impl World {
    /// Runs the fault-free recovery phase.
    pub(crate) fn heal(&mut self) -> CheckResult {
        self.end_faults()?;
        // Reduce the client load, so that the final verification writes can complete.
        self.plan.client_every_us = 5 * MICROS_PER_MS;
        // The log writer must merge all queued writes, or a slow simulated disk never catches up.
        self.plan.fold_max = usize::MAX;
        // Cap the disk and network latencies. Otherwise a lagging node that needs thousands of entries, sent one at a
        // time, would appear to be stuck.
        self.plan.sync_max_us = self.plan.sync_max_us.min(self.plan.sync_min_us + MICROS_PER_MS);
        self.plan.delay_max_us = self.plan.delay_max_us.min(self.plan.delay_min_us + MICROS_PER_MS);
        self.require_write_without_minority()?;
        self.run_until_done(
            |world| world.all_keys_written_and_read(),
            "one write and one read of every key",
        )?;
        if self.plan.slow_installs {
            self.run_until_done(
                |world| Ok(world.no_member_needs_snapshot()),
                "members that keep up with the writes",
            )?;
        }
        self.maybe_truncate_follower_log()?;
        self.quiet = true;
        self.run_until_done(|world| world.is_cluster_settled(), "a settled cluster")?;
        if self.rng.one_in(SLOW_DISK_SEED_RATIO) {
            self.require_election_on_slow_disks()?;
            self.run_until_done(|world| world.is_cluster_settled(), "a settled cluster")?;
        }
        self.check_final_state()?;
        self.check_log_conflicts_reported()
    }

    /// Returns whether every member can catch up from the leader's log, without a snapshot.
    fn no_member_needs_snapshot(&self) -> bool {
        let status = self
            .leader()
            .and_then(|leader| self.nodes[leader].process.as_ref())
            .map(|process| process.raft.status());
        status.is_some_and(|status| {
            let mut peers = status.peers.iter();
            peers.all(|peer| !peer.in_snapshot && peer.matched > status.base)
        })
    }

    /// Occasionally truncates a follower's log. Only the current leader can detect this loss, and no other fault is
    /// active that could replace that leader.
    fn maybe_truncate_follower_log(&mut self) -> CheckResult {
        let leader = self.leader();
        let at = self.rng.next_below(self.nodes.len() as u64) as usize;
        if leader.is_some() && leader != Some(at) && self.rng.one_in(4) {
            self.damages = 0;
            return self.truncate_log_undetectably(at);
        }
        Ok(())
    }

    /// The final check: a leader is missing a committed entry, as if two of three disks were rolled back. No Raft
    /// implementation can repair that, but every node that has the entry must keep it and report the conflict.
    fn check_log_conflicts_reported(&mut self) -> CheckResult {
        for node in &mut self.nodes {
            let Some(process) = &mut node.process else {
                continue;
            };
            let status = process.raft.status();
            let index = status.committed;
            let mut members = status.configuration.members.values();
            let Some(leader) = members.rfind(|member| member.id != node.id) else {
                continue;
            };
            let before = node.disk.log.position_at_index(index.prev()).unwrap_or_default();
            let id = EntryId {
                term: status.term.next(),
                index,
            };
            let previous = EntryId {
                index: index.prev(),
                ..before.id
            };
            let entry = Entry::with_checksum(id, EntryKind::Noop, Bytes::new(), before.checksum);
            process.raft.step(Input::Message(Message {
                sender: Sender {
                    id: leader.id,
                    incarnation: leader.incarnation,
                    boot: Boot(u64::MAX),
                    suspicion: None,
                    space: DiskSpaceLevel::Ample,
                },
                term: id.term,
                body: Body::Append(AppendRequest {
                    previous,
                    entries: vec![entry],
                    commit: index,
                }),
            }));
            let effects = process.raft.take_effects();
            let writes = effects.persist.as_ref();
            let is_kept =
                writes.is_none_or(|write| write.truncate_from.is_none() && write.entries.is_empty());
            if !is_kept || process.raft.status().conflict.is_none() {
                let text = format!(
                    "node {} says nothing of its entry {index} that a leader lacks",
                    node.id
                );
                return Err(Violation::new("conflicts_are_told", text));
            }
            self.counters.conflicts_told += 1;
        }
        Ok(())
    }

    /// Advances time, with the simulated operator active, until `done` returns true.
    fn run_until_done(
        &mut self,
        mut done: impl FnMut(&mut World) -> Result<bool, Violation>,
        what: &str,
    ) -> CheckResult {
        let repair_and_check = |world: &mut World| {
            world.run_operator_repairs()?;
            done(world)
        };
        self.run_unattended_until(repair_and_check, what)
    }

    /// Advances time until `done` returns true.
    pub(crate) fn run_unattended_until(
        &mut self,
        mut done: impl FnMut(&mut World) -> Result<bool, Violation>,
        what: &str,
    ) -> CheckResult {
        let end = self.now + HEAL_TIMEOUT_US;
        let mut look = self.now;
        while self.now < end {
            self.process_next_event()?;
            if self.now < look {
                continue;
            }
            look = self.now + OPERATOR_POLL_INTERVAL_US;
            if done(self)? {
                return Ok(());
            }
        }
        let nodes: Vec<String> = self.nodes.iter().map(|node| self.describe_node(node)).collect();
        let text = format!(
            "no sign of {what} after {} s without new faults:\n{}",
            HEAL_TIMEOUT_US / MICROS_PER_MS / 1_000,
            nodes.join("\n")
        );
        Err(Violation::new("liveness", text))
    }

    fn describe_node(&self, node: &super::node::Node) -> String {
        let status = node.process.as_ref().map(|process| process.raft.status());
        let session = node.process.as_ref().map(|process| process.proposer.session);
        let applied = node.disk.machine.applied.id;
        format!(
            "n{} incarnation {} applied {applied:?} {session:?} {:?} {status:?}",
            node.id, node.incarnation, node.disk.mark
        )
    }

    /// Removes wiped members, adds nodes that are not members, and restarts nodes that can no longer write.
    fn run_operator_repairs(&mut self) -> CheckResult {
        if let Some(leader) = self.leader()
            && let Some(change) = self.required_membership_change(leader)
        {
            let id = raft::ProposalId(u64::MAX);
            self.step(leader, raft::Input::Change { id, change })?;
        }
        for at in 0..self.nodes.len() {
            let closed = self.nodes[at]
                .process
                .as_ref()
                .is_some_and(|process| process.proposer.session == SessionState::Closed);
            if closed {
                self.stop(at, false)?;
            }
        }
        Ok(())
    }

    /// Returns whether every key was written and read since the faults ended. Issues the missing operations.
    fn all_keys_written_and_read(&mut self) -> Result<bool, Violation> {
        let goal = *self.heal_goal.get_or_insert_with(|| {
            let mut goal = self.oracle.observations.versions;
            for version in &mut goal {
                *version += 1;
            }
            goal
        });
        let keys = usize::from(self.plan.keys).min(KEYS_MAX);
        let reported = self.oracle.observations.versions;
        if reported
            .iter()
            .zip(goal)
            .take(keys)
            .any(|(reported, goal)| *reported < goal)
        {
            let at = self.rng.next_below(self.nodes.len() as u64) as usize;
            self.client_write(at)?;
            return Ok(false);
        }
        let served = self.counters.reads_served;
        let base = *self.heal_reads.get_or_insert(served);
        if served >= base + keys as u64 {
            return Ok(true);
        }
        for key in 0..keys {
            let at = self.rng.next_below(self.nodes.len() as u64) as usize;
            self.issue_reads(at, key as u8, 1)?;
        }
        Ok(false)
    }

    /// Returns whether there is a leader, the membership is not joint, and all members are running, caught up and not
    /// suspected of data loss.
    fn is_cluster_settled(&mut self) -> Result<bool, Violation> {
        let Some(leader) = self.leader() else {
            return Ok(false);
        };
        let status = match &self.nodes[leader].process {
            Some(process) => process.raft.status(),
            None => return Ok(false),
        };
        if status.configuration.is_joint() || status.committed != status.last || status.applied != status.last
        {
            return Ok(false);
        }
        for node in &self.nodes {
            let Some(process) = &node.process else {
                return Ok(false);
            };
            let member = status.configuration.members.get(&node.id);
            let present = member.is_some_and(|member| member.incarnation == node.incarnation);
            let promoted = status.configuration.voters.contains(&node.id);
            let caught_up = node.disk.machine.applied.id.index == status.last;
            if !present || !promoted || !caught_up || node.disk.mark.suspicion.is_some() {
                return Ok(false);
            }
            if !process.proposer.pending.is_empty() || process.term != status.term {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn check_final_state(&self) -> CheckResult {
        for node in &self.nodes {
            acknowledged_writes::check(
                &self.oracle.history,
                self.oracle.observations.index,
                node.id,
                &node.disk.machine,
            )?;
        }
        Ok(())
    }
}
