//! The client workload: writes that are retried with the same operation ID, read-index reads on any node, membership
//! changes and leadership transfers.

use raft::{Change, Index, Input, NodeId, ProposalId, ProposalOutcome, ReadId, ReadOutcome, RoleKind};

use super::bug::SimBug;
use super::invariants::{CheckResult, is_quorum, linearizable_reads};
use super::node::{PendingRead, SessionState};
use super::plan::MICROS_PER_MS;
use super::state_machine::ApplyOutcome;
use super::world::World;

/// Shortest time after which a write without a response is retried.
const WRITE_RETRY_TIMEOUT_US: u64 = 150 * MICROS_PER_MS;

/// Maximum number of pending reads per node. More would only slow down the run.
const PENDING_READS_MAX: usize = 64;

/// Proposal ID of membership changes and transfers. It never collides with the ID of a client write.
const OPERATOR_PROPOSAL_ID: ProposalId = ProposalId(u64::MAX);

impl World {
    /// Issues the next client operation.
    pub(crate) fn client_operation(&mut self) -> CheckResult {
        let at = self.rng.next_below(self.nodes.len() as u64) as usize;
        let work = self.plan.operations.clone();
        let total = work.write + work.read + work.change + work.transfer;
        let draw = self.rng.next_below(total);
        if self.healing || draw < work.write {
            self.client_write(at)
        } else if draw < work.write + work.read {
            self.client_read(at)
        } else if draw < work.write + work.read + work.change {
            self.request_membership_change()
        } else {
            self.request_leadership_transfer()
        }
    }

    fn is_reachable(&self, at: usize) -> bool {
        self.nodes[at].is_up() && self.nodes[at].paused_until <= self.now
    }

    // ---- writes ------------------------------------------------------------------------------------

    /// Writes a random key through this node.
    pub(crate) fn client_write(&mut self, at: usize) -> CheckResult {
        if !self.is_reachable(at) {
            return Ok(());
        }
        let key = self.rng.next_below(u64::from(self.plan.keys)) as u8;
        let bytes = self.rng.size_in_range(0, self.plan.payload_max);
        let (now, stamp) = (self.now, self.stamps);
        let retry_timeout_us = self.retry_timeout_us();
        let Some(process) = &mut self.nodes[at].process else {
            return Ok(());
        };
        match process.proposer.session {
            SessionState::Closed => {
                // A node whose session is closed can open a new one only after a restart, so the simulated operator
                // restarts it.
                if self.rng.one_in(20) {
                    self.stop(at, false)
                } else {
                    Ok(())
                }
            }
            SessionState::Opening { requested_us } => {
                if requested_us.is_some_and(|asked| asked + retry_timeout_us > now) {
                    return Ok(());
                }
                process.proposer.session = SessionState::Opening {
                    requested_us: Some(now),
                };
                let open = process.proposer.open_session_proposal();
                self.step(at, Input::Propose(vec![open]))
            }
            SessionState::Open => match process.proposer.write_proposal(stamp, key, bytes, now) {
                Some(proposal) => {
                    self.stamps += 1;
                    self.step(at, Input::Propose(vec![proposal]))
                }
                None => Ok(()),
            },
        }
    }

    /// Clients wait for a few syncs. On very slow disks, their retries would otherwise fill the log faster than it is
    /// written.
    fn retry_timeout_us(&self) -> u64 {
        WRITE_RETRY_TIMEOUT_US.max(3 * self.plan.sync_max_us)
    }

    /// Retries writes that have timed out.
    pub(crate) fn retry_writes(&mut self, at: usize) -> CheckResult {
        let Some(then) = self.now.checked_sub(self.retry_timeout_us()) else {
            return Ok(());
        };
        let now = self.now;
        let Some(process) = &mut self.nodes[at].process else {
            return Ok(());
        };
        if process.proposer.pending.is_empty() {
            return Ok(());
        }
        let proposals = process.proposer.retry_proposals(then, now);
        if proposals.is_empty() {
            return Ok(());
        }
        self.counters.retries += proposals.len() as u64;
        self.step(at, Input::Propose(proposals))
    }

    /// Handles a proposal that the Raft core has appended or rejected.
    pub(crate) fn on_proposal_outcome(&mut self, at: usize, outcome: ProposalOutcome) -> CheckResult {
        if outcome.result.is_ok() {
            return Ok(());
        }
        self.counters.refusals += 1;
        let give_up = self.rng.one_in(2);
        let Some(process) = &mut self.nodes[at].process else {
            return Ok(());
        };
        let Some(counter) = process.proposer.operation_counter(outcome.id) else {
            return Ok(());
        };
        let Some(write) = process.proposer.pending.get(&counter) else {
            return Ok(());
        };
        // A rejection is only definitive if the write was sent once and the network cannot have duplicated
        // it.
        if write.sent > 1 || !give_up || self.plan.duplicate_ppm > 0 {
            return Ok(());
        }
        let stamp = write.stamp;
        process.proposer.pending.remove(&counter);
        self.oracle
            .rejections
            .record_rejection(stamp, self.oracle.exactly_once.took_effect(stamp))
    }

    /// Handles an entry applied on this node, and responds to the operations that this node proposed.
    pub(crate) fn on_operation_applied(
        &mut self,
        at: usize,
        index: Index,
        outcome: ApplyOutcome,
    ) -> CheckResult {
        let node = &mut self.nodes[at];
        let Some(process) = &mut node.process else {
            return Ok(());
        };
        let proposer = &mut process.proposer;
        let op = match outcome {
            ApplyOutcome::Written { op, .. } | ApplyOutcome::Duplicate(op) | ApplyOutcome::Unknown(op) => op,
            ApplyOutcome::Opened(op) | ApplyOutcome::OpenIgnored(op) => {
                let own = (op.node, op.incarnation, op.boot)
                    == (proposer.next.node, proposer.next.incarnation, proposer.next.boot);
                let opening = matches!(proposer.session, SessionState::Opening { .. });
                if own && opening {
                    let open = matches!(outcome, ApplyOutcome::Opened(_));
                    proposer.session = if open {
                        SessionState::Open
                    } else {
                        SessionState::Closed
                    };
                }
                return Ok(());
            }
            ApplyOutcome::Noop | ApplyOutcome::Membership => return Ok(()),
        };
        if (op.node, op.incarnation, op.boot)
            != (proposer.next.node, proposer.next.incarnation, proposer.next.boot)
        {
            return Ok(());
        }
        let Some(write) = proposer.pending.remove(&op.counter) else {
            return Ok(());
        };
        match outcome {
            ApplyOutcome::Unknown(_) => {
                self.counters.unknowns += 1;
                proposer.session = SessionState::Closed;
                return Ok(());
            }
            ApplyOutcome::Written { key, version, .. } => {
                self.oracle.observations.observe_version(key, version)
            }
            _ => {}
        }
        self.counters.writes_acked += 1;
        self.oracle.observations.observe_index(index);
        self.oracle.exactly_once.check_acknowledged(write.stamp)
    }

    /// [`SimBug::SessionReused`]: the restarted node reuses the session of its first run, with the counter reset to 0.
    pub(crate) fn reuse_session(&mut self, at: usize) {
        if self.plan.bug != Some(SimBug::SessionReused) {
            return;
        }
        let proposer = &mut self.nodes[at].process.as_mut().expect("just started").proposer;
        if proposer.next.boot > 1 {
            proposer.next.boot = 1;
            proposer.session = SessionState::Open;
        }
    }

    // ---- reads -------------------------------------------------------------------------------------

    /// A linearizable read of a random key on this node.
    pub(crate) fn client_read(&mut self, at: usize) -> CheckResult {
        let key = self.rng.next_below(u64::from(self.plan.keys)) as u8;
        let batch = if self.rng.one_in(4) {
            self.rng.range(2, 4)
        } else {
            1
        };
        self.issue_reads(at, key, batch)
    }

    /// Issues a batch of reads of one key on this node.
    pub(crate) fn issue_reads(&mut self, at: usize, key: u8, batch: u64) -> CheckResult {
        if !self.is_reachable(at) {
            return Ok(());
        }
        let before = self.oracle.observations;
        let Some(process) = &mut self.nodes[at].process else {
            return Ok(());
        };
        if process.reads.len() > PENDING_READS_MAX {
            process.reads.drain(..PENDING_READS_MAX / 2);
        }
        let mut ids = Vec::new();
        for _ in 0..batch {
            process.next_read += 1;
            let id = ReadId(process.next_read);
            process.reads.push(PendingRead {
                id,
                key,
                before,
                index: None,
            });
            ids.push(id);
        }
        self.step(at, Input::ReadIndex(ids))
    }

    /// Handles the Raft core's response to a read index request.
    pub(crate) fn on_read_outcome(&mut self, at: usize, outcome: ReadOutcome) -> CheckResult {
        let Some(process) = &mut self.nodes[at].process else {
            return Ok(());
        };
        let Some(place) = process.reads.iter().position(|read| read.id == outcome.id) else {
            return Ok(());
        };
        match outcome.result {
            Err(_) => {
                process.reads.swap_remove(place);
                self.counters.reads_refused += 1;
                Ok(())
            }
            Ok(index) => {
                linearizable_reads::check_read_index(&process.reads[place].before, index)?;
                process.reads[place].index = Some(index);
                self.serve_reads(at)
            }
        }
    }

    /// Serves the reads whose read index has been applied.
    pub(crate) fn serve_reads(&mut self, at: usize) -> CheckResult {
        let node = &mut self.nodes[at];
        let Some(process) = &mut node.process else {
            return Ok(());
        };
        let machine = &node.disk.machine;
        let applied = machine.applied.id.index;
        let mut place = 0;
        while place < process.reads.len() {
            let read = process.reads[place];
            if read.index.is_none_or(|index| index > applied) {
                place += 1;
                continue;
            }
            process.reads.swap_remove(place);
            let version = machine.versions[usize::from(read.key)];
            linearizable_reads::check_served_read(&read.before, read.key, version)?;
            self.oracle.observations.observe_version(read.key, version);
            self.counters.reads_served += 1;
            self.counters.reads_served_by_followers += u64::from(process.role != RoleKind::Leader);
        }
        Ok(())
    }

    // ---- the operator ------------------------------------------------------------------------------

    /// Requests a membership change from the leader: one that replaces a wiped node, or else a random change
    /// that keeps a quorum of intact voters.
    pub(crate) fn request_membership_change(&mut self) -> CheckResult {
        let Some(leader) = self.leader().filter(|at| self.is_reachable(*at)) else {
            return Ok(());
        };
        let change = self
            .required_membership_change(leader)
            .or_else(|| self.random_membership_change(leader));
        let Some(change) = change else { return Ok(()) };
        if self.trace {
            self.print_trace(&format!("operator asks n{}: {change:?}", leader + 1));
        }
        self.step(
            leader,
            Input::Change {
                id: OPERATOR_PROPOSAL_ID,
                change,
            },
        )
    }

    /// Returns a change that removes a wiped member, or adds a node that is not a member.
    pub(crate) fn required_membership_change(&mut self, leader: usize) -> Option<Change> {
        let process = self.nodes[leader].process.as_ref()?;
        let configuration = process.memberships.effective()?.clone();
        let gone = self.nodes.iter().find(|node| {
            configuration
                .member_incarnation(node.id)
                .is_some_and(|incarnation| incarnation != node.incarnation)
        });
        if let Some(node) = gone {
            return Some(Change::Remove(node.id));
        }
        let add = self.healing || self.rng.one_in(2);
        let outside = self
            .nodes
            .iter()
            .find(|node| !configuration.members.contains_key(&node.id));
        let node = outside.filter(|_| add)?;
        let change = Change::Add(node.member());
        self.counters.rejoins +=
            u64::from(node.incarnation.0 > self.plan.voters as u64 + self.plan.spares as u64);
        Some(change)
    }

    fn random_membership_change(&mut self, leader: usize) -> Option<Change> {
        let at = self.rng.next_below(self.nodes.len() as u64) as usize;
        if self.rng.one_in(3) {
            let mut member = self.nodes[at].member();
            member.address = format!("n{}:{}", member.id, self.rng.range(1, 9));
            return Some(Change::Readdress(member));
        }
        let configuration = self.nodes[leader]
            .process
            .as_ref()?
            .memberships
            .effective()?
            .clone();
        let mut after = (*configuration).clone();
        after.voters.remove(&self.nodes[at].id);
        let keeps_quorum =
            !after.voters.is_empty() && is_quorum(&after, |member| self.member_has_intact_data(member));
        keeps_quorum.then(|| Change::Remove(self.nodes[at].id))
    }

    fn request_leadership_transfer(&mut self) -> CheckResult {
        let Some(leader) = self.leader().filter(|at| self.is_reachable(*at)) else {
            return Ok(());
        };
        let at = self.rng.next_below(self.nodes.len() as u64);
        let to = if self.rng.one_in(3) {
            None
        } else {
            Some(NodeId(at + 1))
        };
        if to == Some(self.nodes[leader].id) {
            return Ok(());
        }
        self.step(
            leader,
            Input::Transfer {
                id: OPERATOR_PROPOSAL_ID,
                to,
            },
        )
    }

    /// Returns whether the member is the current incarnation of a node and has lost no data.
    pub(crate) fn member_has_intact_data(&self, member: &raft::Member) -> bool {
        let node = &self.nodes[member.id.0 as usize - 1];
        node.incarnation == member.incarnation
            && node.has_intact_data()
            && node.disk.has_regained_lost_entries()
    }
}
