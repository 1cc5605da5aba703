//! An in-memory cluster for scripted tests. The test controls when the network delivers messages and when disk writes
//! complete. Every event can be recorded in a transcript.
//!
//! Unlike the simulator, this cluster injects no faults on its own. Messages are delivered in the order in which they
//! were sent.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use raft::{
    Boot, Config, Effects, Identity, Incarnation, Input, Message, NodeId, Persist, Proposal, ProposalId,
    Raft, ReadId, SnapshotTask,
};

use crate::common::describe::{describe_effects, describe_message};
use crate::common::disk::Disk;
use crate::common::members::voters;

pub(crate) struct Node {
    pub(crate) raft: Raft,
    pub(crate) identity: Identity,
    pub(crate) disk: Disk,
    /// Writes that are queued while the disk is paused.
    pub(crate) queue: VecDeque<Persist>,
    pub(crate) is_disk_held: bool,
    /// Completions of snapshot creations and installations that are held back to simulate slow snapshots.
    held_snapshots: Option<Vec<Input>>,
    pub(crate) is_up: bool,
    seed: u64,
}

/// The nodes, the messages in flight, and a transcript of all events.
pub(crate) struct Cluster {
    pub(crate) nodes: BTreeMap<NodeId, Node>,
    pub(crate) network: VecDeque<(NodeId, NodeId, Message)>,
    /// Directed links that drop all messages.
    pub(crate) cut: BTreeSet<(NodeId, NodeId)>,
    pub(crate) config: Config,
    pub(crate) trace: Vec<String>,
    next_id: u64,
}

/// Raft settings with small limits, so that tests stay short.
pub(crate) fn config_with_small_limits() -> Config {
    Config {
        heartbeat_ticks: 2,
        election_ticks: 10,
        entry_bytes_max: 512,
        append_bytes_max: 400,
        inflight_count_max: 4,
        inflight_bytes_max: 2_000,
        uncommitted_bytes_max: 2_000,
        unapplied_bytes_max: 2_000,
        cache_bytes_max: 500,
        retained_bytes_max: 0,
        chunk_bytes_max: 16,
        chunk_inflight_max: 2,
        ..Config::default()
    }
}

impl Cluster {
    /// Creates a cluster with the voters `ids` and an empty log.
    pub(crate) fn new(ids: &[u64], config: Config) -> Cluster {
        let mut cluster = Cluster {
            nodes: BTreeMap::new(),
            network: VecDeque::new(),
            cut: BTreeSet::new(),
            config,
            trace: Vec::new(),
            next_id: 1,
        };
        let configuration = voters(ids);
        for id in ids {
            let disk = Disk {
                base_configuration: configuration.clone(),
                ..Disk::default()
            };
            cluster.start(*id, disk, Boot(1));
        }
        cluster
    }

    pub(crate) fn start(&mut self, id: u64, disk: Disk, boot: Boot) {
        let identity = Identity {
            id: NodeId(id),
            incarnation: Incarnation(id * 10),
            boot,
        };
        let seed = id * 1_000 + boot.0;
        let raft = Raft::new(self.config, identity, disk.recovered_state(), seed).unwrap();
        let node = Node {
            raft,
            identity,
            disk,
            queue: VecDeque::new(),
            is_disk_held: false,
            held_snapshots: None,
            is_up: true,
            seed,
        };
        self.nodes.insert(NodeId(id), node);
    }

    pub(crate) fn node(&self, id: u64) -> &Node {
        &self.nodes[&NodeId(id)]
    }

    pub(crate) fn add_transcript_line(&mut self, line: String) {
        self.trace.push(line);
    }

    pub(crate) fn crash(&mut self, id: u64) {
        let node = self.nodes.get_mut(&NodeId(id)).unwrap();
        node.is_up = false;
        node.queue.clear();
        self.add_transcript_line(format!("{id} crashes"));
    }

    pub(crate) fn restart(&mut self, id: u64, change: impl FnOnce(&mut Disk, Boot)) {
        let node = &self.nodes[&NodeId(id)];
        let boot = Boot(node.identity.boot.0 + 1);
        let mut disk = node.disk.clone();
        change(&mut disk, boot);
        self.start(id, disk, boot);
        let seed = self.node(id).seed;
        self.add_transcript_line(format!(
            "{id} starts, boot {boot}, log {}, seed {seed}",
            self.node(id).disk.last_index()
        ));
    }

    pub(crate) fn step(&mut self, id: u64, input: Input) {
        self.step_node(NodeId(id), input);
    }

    fn step_node(&mut self, id: NodeId, input: Input) {
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.is_up) else {
            return;
        };
        node.raft.step(input);
        self.run_effects(id);
    }

    /// Executes a node's pending I/O until none is left.
    fn run_effects(&mut self, id: NodeId) {
        while self.nodes[&id].is_up && self.nodes[&id].raft.has_effects() {
            let effects = self.nodes.get_mut(&id).unwrap().raft.take_effects();
            self.record_effects(id, &effects);
            for (to, message) in effects.send {
                self.network.push_back((id, to, message));
            }
            let node = self.nodes.get_mut(&id).unwrap();
            for load in effects.load {
                let response = node.disk.read(load);
                node.raft.step(response);
            }
            if let Some(applied) = node.disk.apply(&effects.apply) {
                node.raft.step(applied);
            }
            if let Some(work) = effects.snapshot {
                self.run_snapshot_work(id, work);
            }
            if let Some(persist) = effects.persist {
                let node = self.nodes.get_mut(&id).unwrap();
                node.queue.push_back(persist);
                if !node.is_disk_held {
                    self.complete_writes(id);
                }
            }
        }
    }

    /// Completes a node's queued disk writes.
    fn complete_writes(&mut self, id: NodeId) {
        while let Some(persist) = self.nodes.get_mut(&id).unwrap().queue.pop_front() {
            let node = self.nodes.get_mut(&id).unwrap();
            node.disk.write(&persist, node.identity.boot);
            node.raft.step(Input::Persisted(persist.token));
            for (to, message) in persist.then_send {
                self.network.push_back((id, to, message));
            }
        }
    }

    pub(crate) fn set_disk_paused(&mut self, id: u64, is_held: bool) {
        self.nodes.get_mut(&NodeId(id)).unwrap().is_disk_held = is_held;
        if !is_held {
            self.complete_writes(NodeId(id));
            self.run_effects(NodeId(id));
        }
    }

    /// Simulates slow snapshots: while `is_held` is set, snapshot creations and installations start but do not
    /// complete. Returns how many were started in that time.
    pub(crate) fn set_snapshots_paused(&mut self, id: u64, is_held: bool) -> usize {
        let node = self.nodes.get_mut(&NodeId(id)).unwrap();
        let created = node.held_snapshots.take().unwrap_or_default();
        node.held_snapshots = is_held.then(Vec::new);
        let count = created.len();
        for done in created {
            self.step(id, done);
        }
        count
    }

    fn run_snapshot_work(&mut self, id: NodeId, work: SnapshotTask) {
        let node = self.nodes.get_mut(&id).unwrap();
        let done = node.disk.run_snapshot_task(work, &node.raft);
        match &mut node.held_snapshots {
            Some(held) => held.push(done),
            None => node.raft.step(done),
        }
    }

    /// Delivers messages until none is in flight.
    pub(crate) fn deliver_all_messages(&mut self) {
        self.deliver(100_000);
        assert!(self.network.is_empty(), "the cluster never comes to rest");
    }

    /// Delivers the next `count` in-flight messages.
    pub(crate) fn deliver(&mut self, count: usize) {
        for _ in 0..count {
            let Some((from, to, message)) = self.network.pop_front() else {
                return;
            };
            let is_up = self.nodes.get(&to).is_some_and(|node| node.is_up);
            let text = describe_message(&message);
            if self.cut.contains(&(from, to)) || !is_up {
                self.add_transcript_line(format!("{from}->{to} {text} LOST"));
            } else {
                self.add_transcript_line(format!("{from}->{to} {text}"));
                self.step_node(to, Input::Message(message));
            }
        }
    }

    pub(crate) fn tick(&mut self, id: u64, count: u32) {
        for _ in 0..count {
            self.step_node(NodeId(id), Input::Tick);
        }
    }

    /// Ticks all nodes, and delivers messages after each tick.
    pub(crate) fn tick_all(&mut self, ticks: u32) {
        for _ in 0..ticks {
            let ids: Vec<NodeId> = self.nodes.keys().copied().collect();
            for id in ids {
                self.step_node(id, Input::Tick);
            }
            self.deliver_all_messages();
        }
    }

    /// Makes one node campaign, and lets all reachable nodes respond.
    pub(crate) fn elect(&mut self, id: u64) {
        for _ in 0..20 {
            let ids: Vec<NodeId> = self
                .nodes
                .keys()
                .copied()
                .filter(|other| *other != NodeId(id))
                .collect();
            for other in ids {
                // The other nodes' leader leases must expire too, but none of them may campaign first.
                let node = self.nodes.get_mut(&other).unwrap();
                if node.is_up && node.raft.status().leader.is_some() {
                    for _ in 0..self.config.election_ticks {
                        node.raft.step(Input::Tick);
                    }
                    self.run_effects(other);
                }
            }
            self.network.clear();
            let mut timeout = 2 * self.config.election_ticks;
            while self.network.is_empty() && timeout > 0 {
                self.tick(id, 1);
                timeout -= 1;
            }
            self.deliver_all_messages();
            if self.node(id).raft.status().leader == Some(NodeId(id)) {
                return;
            }
        }
        panic!("node {id} cannot be elected:\n{}", self.trace.join("\n"));
    }

    pub(crate) fn propose(&mut self, id: u64, payloads: &[&str]) {
        let proposals = payloads
            .iter()
            .map(|payload| self.new_proposal(payload))
            .collect();
        self.step(id, Input::Propose(proposals));
    }

    pub(crate) fn new_proposal(&mut self, payload: &str) -> Proposal {
        let id = ProposalId(self.next_id);
        self.next_id += 1;
        Proposal {
            id,
            payload: Bytes::copy_from_slice(payload.as_bytes()),
            essential: payload.starts_with('!'),
        }
    }

    pub(crate) fn read(&mut self, id: u64) {
        let read = ReadId(self.next_id);
        self.next_id += 1;
        self.step(id, Input::ReadIndex(vec![read]));
    }

    pub(crate) fn next_proposal_id(&mut self) -> ProposalId {
        self.next_id += 1;
        ProposalId(self.next_id - 1)
    }

    pub(crate) fn partition(&mut self, left: &[u64], right: &[u64]) {
        for a in left {
            for b in right {
                self.cut.insert((NodeId(*a), NodeId(*b)));
                self.cut.insert((NodeId(*b), NodeId(*a)));
            }
        }
    }

    pub(crate) fn heal(&mut self) {
        self.cut.clear();
    }

    fn record_effects(&mut self, id: NodeId, effects: &Effects) {
        for line in describe_effects(effects) {
            self.trace.push(format!("{id} {line}"));
        }
    }
}
