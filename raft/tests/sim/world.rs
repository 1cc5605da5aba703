//! A cluster in virtual time: a queue of events, the nodes, the network between them, and the invariant checker.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use raft::{
    Body, Configuration, Entry, EntryId, EntryKind, Incarnation, Index, Input, LoadRequest, NodeId, Raft,
    RoleKind, Term,
};

use super::counters::Counters;
use super::disk::Disk;
use super::invariants::configuration_safety::Memberships;
use super::invariants::monotone_progress::MonotonicCounters;
use super::invariants::no_vote_after_data_loss::VoteGrants;
use super::invariants::{CheckResult, deferrable_ticks, no_false_data_loss};
use super::network::Network;
use super::node::{Node, Process, Proposer};
use super::oracle::Oracle;
use super::plan::{MICROS_PER_MS, NODES_MAX, SimParameters};
use super::rng::SeededRng;
use super::state_machine::{KEYS_MAX, OpId};

/// A scheduled event. Events of a process carry its generation, which changes at every restart.
#[derive(Clone, Debug)]
pub(crate) enum SimEvent {
    Tick {
        node: usize,
        generation: u64,
    },
    Deliver(u32),
    Synced {
        node: usize,
        generation: u64,
    },
    Loaded {
        node: usize,
        generation: u64,
        load: Box<LoadRequest>,
    },
    Apply {
        node: usize,
        generation: u64,
    },
    CreateSnapshot {
        node: usize,
        generation: u64,
        at_least: Index,
    },
    Install {
        node: usize,
        generation: u64,
    },
    /// A process exits after a failed sync.
    Exit {
        node: usize,
        generation: u64,
    },
    Start {
        node: usize,
    },
    FreeSpace {
        node: usize,
        generation: u64,
    },
    Client,
    Fault,
    Heal,
}

struct ScheduledEvent {
    at: u64,
    /// Sequence number that orders events scheduled for the same time.
    order: u64,
    event: SimEvent,
}

impl PartialEq for ScheduledEvent {
    fn eq(&self, other: &ScheduledEvent) -> bool {
        (self.at, self.order) == (other.at, other.order)
    }
}

impl Eq for ScheduledEvent {}

impl PartialOrd for ScheduledEvent {
    fn partial_cmp(&self, other: &ScheduledEvent) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for ScheduledEvent {
    fn cmp(&self, other: &ScheduledEvent) -> std::cmp::Ordering {
        (self.at, self.order).cmp(&(other.at, other.order))
    }
}

/// The bug injected into the Raft core.
#[cfg(feature = "seeded-bugs")]
pub(crate) type InjectedRaftBug = raft::RaftBug;
/// Without the feature `seeded-bugs`, no bug can be injected into the Raft core.
#[cfg(not(feature = "seeded-bugs"))]
#[derive(Clone, Copy, Debug)]
pub(crate) enum InjectedRaftBug {}

/// Options of a simulation besides its seed.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SimOptions {
    pub(crate) sim_bug: Option<super::bug::SimBug>,
    pub(crate) core_bug: Option<InjectedRaftBug>,
    pub(crate) trace: bool,
}

/// A simulated cluster.
pub(crate) struct World {
    pub(crate) plan: SimParameters,
    pub(crate) rng: SeededRng,
    /// Virtual time since the start, in microseconds.
    pub(crate) now: u64,
    queue: BinaryHeap<Reverse<ScheduledEvent>>,
    order: u64,
    pub(crate) nodes: Vec<Node>,
    pub(crate) net: Network,
    pub(crate) oracle: Oracle,
    pub(crate) counters: Counters,
    /// Whether the faults have ended and liveness is required.
    pub(crate) healing: bool,
    pub(crate) trace: bool,
    generations: u64,
    incarnations: u64,
    pub(crate) stamps: u64,
    /// Number of bit rot faults and disk wipes injected so far.
    pub(crate) damages: u32,
    /// Incarnations of wiped nodes that have become members.
    pub(crate) rejoined: std::collections::BTreeSet<u64>,
    /// Whether the simulated clients have stopped, so that the cluster can converge.
    pub(crate) quiet: bool,
    /// The version that each key must reach after the faults have ended, to prove that writes make progress.
    pub(crate) heal_goal: Option<[u64; KEYS_MAX]>,
    /// Number of reads that had been served when the fault-free recovery phase began issuing reads.
    pub(crate) heal_reads: Option<u64>,
}

impl World {
    /// Creates the simulation for a seed and starts its initial cluster.
    pub(crate) fn new(seed: u64, wish: SimOptions) -> Result<World, super::invariants::Violation> {
        let mut rng = SeededRng::new(seed);
        let mut plan = SimParameters::generate(&mut rng, wish.sim_bug);
        set_core_bug(&mut plan, wish.core_bug);
        plan.config
            .validate()
            .expect("the plan keeps to the limits of the core");
        if wish.trace {
            eprintln!("plan {plan:#?}");
        }
        let mut world = World {
            plan,
            rng,
            now: 0,
            queue: BinaryHeap::with_capacity(1_024),
            order: 0,
            nodes: Vec::with_capacity(NODES_MAX),
            net: Network::default(),
            oracle: Oracle::default(),
            counters: Counters::default(),
            healing: false,
            trace: wish.trace,
            generations: 0,
            incarnations: 0,
            stamps: 0,
            damages: 0,
            rejoined: Default::default(),
            quiet: false,
            heal_goal: None,
            heal_reads: None,
        };
        world.bootstrap()?;
        let first_client = world.plan.client_every_us;
        world.schedule(first_client, SimEvent::Client);
        if let Some(every) = world.plan.fault_every_us {
            world.schedule(every, SimEvent::Fault);
        }
        Ok(world)
    }

    /// Writes the initial membership entry on every voter. Spare nodes get empty data directories.
    fn bootstrap(&mut self) -> CheckResult {
        let total = self.plan.voters + self.plan.spares;
        for at in 0..total {
            let id = NodeId(at as u64 + 1);
            let incarnation = self.next_incarnation();
            let uid = self.oracle.members.uid(id, incarnation);
            let disk = Disk::empty(self.plan.bug);
            self.nodes.push(Node {
                id,
                incarnation,
                uid,
                disk,
                copy: None,
                lost_at: Index(0),
                process: None,
                generation: 0,
                starting: false,
                paused_until: 0,
                slow_until: 0,
            });
        }
        let members = self.nodes[..self.plan.voters]
            .iter()
            .map(|node| (node.id, node.member()));
        let members: std::collections::BTreeMap<_, _> = members.collect();
        let voters = members.keys().copied().collect();
        let founding = Configuration {
            members,
            voters,
            outgoing: Default::default(),
        };
        let entry = bootstrap_entry(&founding);
        self.oracle.logs.record_append(&entry)?;
        for at in 0..self.plan.voters {
            self.nodes[at].disk = Disk::for_bootstrap_node(&entry, self.plan.bug);
        }
        for at in 0..total {
            self.start(at)?;
        }
        Ok(())
    }

    pub(crate) fn next_incarnation(&mut self) -> Incarnation {
        self.incarnations += 1;
        Incarnation(self.incarnations)
    }

    // ---- time --------------------------------------------------------------------------------------

    /// Schedules an event after `delay` microseconds.
    pub(crate) fn schedule(&mut self, delay: u64, event: SimEvent) {
        self.schedule_at(self.now + delay, event);
    }

    pub(crate) fn schedule_at(&mut self, at: u64, event: SimEvent) {
        self.order += 1;
        self.queue.push(Reverse(ScheduledEvent {
            at,
            order: self.order,
            event,
        }));
    }

    /// Processes the next event.
    pub(crate) fn process_next_event(&mut self) -> CheckResult {
        let Reverse(scheduled) = self.queue.pop().expect("ticks and clients never end");
        self.now = scheduled.at;
        match scheduled.event {
            SimEvent::Deliver(slot) => self.deliver_message(slot),
            SimEvent::Client => {
                self.counters.steps += 1;
                let mean = self.plan.client_every_us;
                let delay = self.rng.delay_with_mean(mean);
                self.schedule(delay, SimEvent::Client);
                if self.quiet {
                    Ok(())
                } else {
                    self.client_operation()
                }
            }
            SimEvent::Fault => {
                if self.healing {
                    return Ok(());
                }
                self.counters.steps += 1;
                let mean = self.plan.fault_every_us.expect("a world with faults");
                let delay = self.rng.delay_with_mean(mean);
                self.schedule(delay, SimEvent::Fault);
                self.inject_fault()
            }
            SimEvent::Heal => {
                if !self.healing {
                    self.net.heal_links();
                }
                Ok(())
            }
            SimEvent::Start { node } => self.start(node),
            event => self.process_event(event),
        }
    }

    /// Handles an event of one process. It is dropped if the process has exited, and postponed while the process is
    /// paused.
    fn process_event(&mut self, event: SimEvent) -> CheckResult {
        let (node, generation) = match &event {
            SimEvent::Tick { node, generation }
            | SimEvent::Synced { node, generation }
            | SimEvent::Loaded { node, generation, .. }
            | SimEvent::Apply { node, generation }
            | SimEvent::CreateSnapshot { node, generation, .. }
            | SimEvent::Install { node, generation }
            | SimEvent::Exit { node, generation }
            | SimEvent::FreeSpace { node, generation } => (*node, *generation),
            other => unreachable!("not an event of a process: {other:?}"),
        };
        if self.nodes[node].generation != generation {
            return Ok(());
        }
        if self.nodes[node].paused_until > self.now {
            let until = self.nodes[node].paused_until;
            self.schedule_at(until, event);
            return Ok(());
        }
        match event {
            SimEvent::Tick { .. } => self.tick(node, generation),
            SimEvent::Synced { .. } => {
                self.counters.steps += 1;
                self.on_sync_completed(node)
            }
            SimEvent::Loaded { load, .. } => {
                self.counters.steps += 1;
                self.on_disk_read_completed(node, *load)
            }
            SimEvent::Apply { .. } => self.on_apply_timer(node),
            SimEvent::CreateSnapshot { at_least, .. } => self.create_snapshot(node, at_least),
            SimEvent::Install { .. } => self.install_snapshot(node),
            SimEvent::Exit { .. } => self.stop(node, false),
            SimEvent::FreeSpace { .. } => self.set_disk_space(node, raft::DiskSpaceLevel::Ample),
            _ => unreachable!("matched above"),
        }
    }

    fn tick(&mut self, at: usize, generation: u64) -> CheckResult {
        let period = self.plan.tick_us[at];
        self.schedule(period, SimEvent::Tick { node: at, generation });
        self.retry_writes(at)?;
        if let Some(process) = &mut self.nodes[at].process
            && process.raft.deferrable_ticks() > 0
        {
            process.raft.step(Input::Tick);
            return deferrable_ticks::check(at, &process.raft.take_effects());
        }
        self.step(at, Input::Tick)
    }

    fn deliver_message(&mut self, slot: u32) -> CheckResult {
        let envelope = self.net.take_in_flight(slot);
        let to = envelope.to;
        if self.nodes[to].paused_until > self.now && self.nodes[to].is_up() {
            let until = self.nodes[to].paused_until;
            let slot = self.net.store_in_flight(envelope);
            self.schedule_at(until, SimEvent::Deliver(slot));
            return Ok(());
        }
        let node = &self.nodes[to];
        let mut meant = envelope.recipient_incarnations.into_iter().flatten().peekable();
        let other = meant.peek().is_some() && meant.all(|meant| meant != node.incarnation);
        if !node.is_up() || other || self.net.is_link_cut(envelope.from, to) {
            return self.drop_message(envelope.from, to);
        }
        self.counters.steps += 1;
        self.record_granted_votes(to, &envelope.message);
        if self.trace {
            let message = &envelope.message;
            self.print_trace(&format!(
                "n{} <- n{} t{} {:?}",
                to + 1,
                envelope.from + 1,
                message.term,
                message.body
            ));
        }
        self.step(to, Input::Message(envelope.message))
    }

    /// Drops a message, and possibly notifies the sender.
    pub(crate) fn drop_message(&mut self, from: usize, to: usize) -> CheckResult {
        self.counters.dropped += 1;
        let reported = self.nodes[from].is_up()
            && self.nodes[from].paused_until <= self.now
            && self.rng.chance_ppm(self.plan.unreachable_ppm);
        if reported {
            self.step(from, Input::Unreachable(NodeId(to as u64 + 1)))
        } else {
            Ok(())
        }
    }

    /// Records the vote grants that are delivered to a candidate.
    fn record_granted_votes(&mut self, to: usize, message: &raft::Message) {
        let sender = &message.sender;
        let uid = self.oracle.members.uid(sender.id, sender.incarnation);
        let Some(process) = &mut self.nodes[to].process else {
            return;
        };
        process.seen_incarnations[sender.id.0 as usize] = Some(sender.incarnation);
        match &message.body {
            Body::VoteReply(reply) if reply.granted && sender.suspicion.is_none() => {
                process.votes.record_grant(reply.term, uid);
            }
            Body::PreVoteReply(reply) if reply.granted && sender.suspicion.is_none() => {
                process.pre_votes.record_grant(reply.term, uid);
            }
            Body::TimeoutNow => process.transfer_term = Some(message.term.max(process.term).next()),
            _ => {}
        }
    }

    // ---- processes ---------------------------------------------------------------------------------

    /// Starts a node from the contents of its disk.
    pub(crate) fn start(&mut self, at: usize) -> CheckResult {
        self.generations += 1;
        let generation = self.generations;
        let seed = self.rng.next_u64();
        let phase = self.rng.next_below(self.plan.tick_us[at]);
        let node = &mut self.nodes[at];
        node.disk.renews_suspicion = self.plan.renews_suspicion;
        node.starting = false;
        if node.is_up() {
            return Ok(());
        }
        let opened = node.disk.open(node.id, node.incarnation);
        if opened.newly_suspect {
            node.lost_at = self.oracle.history.last_index();
        }
        if opened.newly_suspect {
            self.counters.suspicions_raised += 1;
        }
        no_false_data_loss::check(node.id, &node.disk, opened.newly_suspect)?;
        self.oracle.history.check_loaded_state(&node.disk.machine)?;
        if node.has_intact_data() {
            for entry in &node.disk.log.entries {
                self.oracle.logs.record_durable(entry, node.uid);
            }
        }
        let (identity, recovered) = (opened.identity, opened.recovered);
        let session = OpId {
            node: node.id.0,
            incarnation: node.incarnation.0,
            boot: identity.boot.0,
            counter: 0,
        };
        let (memberships, applied) = (
            Memberships::from_recovered(&recovered.configurations),
            recovered.applied,
        );
        let term = recovered.hard_state.term;
        let raft =
            Raft::new(self.plan.config, identity, recovered, seed).expect("the plan keeps to the limits");
        node.generation = generation;
        node.paused_until = 0;
        node.process = Some(Process {
            raft,
            role: RoleKind::Learner,
            term,
            leader: None,
            space: raft::DiskSpaceLevel::Ample,
            memberships,
            cursors: MonotonicCounters::at_startup(term),
            emitted_index: applied,
            apply_queue: Default::default(),
            apply_scheduled: false,
            installing: None,
            votes: VoteGrants::default(),
            pre_votes: VoteGrants::default(),
            transfer_term: None,
            commit_at_election: None,
            compacted: applied.0,
            proposer: Proposer::new(session, generation),
            reads: Vec::new(),
            next_read: generation << 32,
            seen_incarnations: Default::default(),
        });
        self.reuse_session(at);
        if self.trace {
            let status = self.nodes[at]
                .process
                .as_ref()
                .expect("just started")
                .raft
                .status();
            self.print_trace(&format!("n{} starts: {status:?}", at + 1));
        }
        self.schedule(phase, SimEvent::Tick { node: at, generation });
        self.drain_effects(at)
    }

    /// Stops the process and schedules a restart. If `power` is true, simulates a power cut: unsynced data is lost.
    pub(crate) fn stop(&mut self, at: usize, power: bool) -> CheckResult {
        if self.nodes[at].is_up() {
            self.kill_process(at, power);
        } else if power {
            self.nodes[at].disk.crash(true, &mut self.rng);
        }
        if !self.nodes[at].starting {
            self.nodes[at].starting = true;
            let delay = if self.healing {
                MICROS_PER_MS
            } else {
                self.rng.delay_with_mean(60 * MICROS_PER_MS)
            };
            self.schedule(delay, SimEvent::Start { node: at });
        }
        Ok(())
    }

    fn kill_process(&mut self, at: usize, power: bool) {
        if self.trace {
            self.print_trace(&format!("n{} ends, power cut: {power}", at + 1));
        }
        self.generations += 1;
        let node = &mut self.nodes[at];
        node.generation = self.generations;
        let process = node.process.take().expect("up");
        self.counters.unknowns += process.proposer.pending.len() as u64;
        let (in_flight, between) = node.disk.crash(power, &mut self.rng);
        self.counters.crashes_in_flight += u64::from(in_flight);
        self.counters.crashes_between_log_and_mark += u64::from(between);
        let is_kept = node.copy.is_none() && self.plan.faults.restore_old_copy > 0 && self.rng.one_in(3);
        if is_kept && node.disk.log.last().id.index > Index(0) {
            node.copy = Some(Box::new(node.disk.clone()));
        }
    }

    /// The leader with the highest term.
    pub(crate) fn leader(&self) -> Option<usize> {
        let leaders = (0..self.nodes.len()).filter(|at| self.nodes[*at].is_leader());
        leaders.max_by_key(|at| self.nodes[*at].process.as_ref().map(|process| process.term))
    }

    /// Prints one line of the trace.
    pub(crate) fn print_trace(&self, line: &str) {
        eprintln!("{:>10} {:>6} {line}", self.now, self.counters.steps);
    }
}

/// The initial membership entry at log index 1, as written by the bootstrap node.
pub(crate) fn bootstrap_entry(configuration: &Configuration) -> Entry {
    let id = EntryId {
        term: Term(1),
        index: Index(1),
    };
    Entry::with_checksum(
        id,
        EntryKind::Configuration,
        configuration.encode(),
        Default::default(),
    )
}

#[cfg(feature = "seeded-bugs")]
fn set_core_bug(plan: &mut SimParameters, bug: Option<InjectedRaftBug>) {
    plan.config.bug = bug;
}

#[cfg(not(feature = "seeded-bugs"))]
fn set_core_bug(_: &mut SimParameters, bug: Option<InjectedRaftBug>) {
    assert!(bug.is_none());
}
