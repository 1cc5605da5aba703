//! The driver of one node: the real `Raft` struct with an in-memory disk.

use std::collections::VecDeque;

use raft::{
    Boot, Change, Config, Identity, Index, Input, Message, NodeId, Persist, Proposal, ProposalId, Raft,
    ReadId, SnapshotTask,
};

use super::event::Event;
use crate::common::disk::Disk;
use crate::common::members::member;

/// What is the same for all nodes of a search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Environment {
    pub(crate) config: Config,
    /// Whether the completion of each disk task is a separate event. Otherwise tasks complete at once.
    pub(crate) has_async_disks: bool,
}

/// The complete state of a node. Two nodes with the same debug output behave alike.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) raft: Raft,
    pub(crate) identity: Identity,
    pub(crate) disk: Disk,
    tasks: VecDeque<DiskTask>,
}

#[derive(Clone, Debug)]
enum DiskTask {
    Write(Box<Persist>),
    Snapshot(SnapshotTask),
}

/// What leaves a node during one event.
#[derive(Debug, Default)]
pub(crate) struct Output {
    pub(crate) sent: Vec<(NodeId, Message)>,
    /// The number and the read index of each read that may be served.
    pub(crate) served_reads: Vec<(u8, Index)>,
}

impl Node {
    /// Starts a node from its disk.
    pub(crate) fn start(id: NodeId, boot: Boot, mut disk: Disk, environment: Environment) -> Node {
        // The node may have crashed after it reset its log to a snapshot.
        if disk.applied < disk.base.id.index {
            disk.install_snapshot();
        }
        let identity = Identity {
            id,
            incarnation: member(id.0).incarnation,
            boot,
        };
        let raft = Raft::new(environment.config, identity, disk.recovered_state(), 0);
        Node {
            raft: raft.expect("the settings are valid"),
            identity,
            disk,
            tasks: VecDeque::new(),
        }
    }

    pub(crate) fn receive(&mut self, message: Message, environment: Environment) -> Output {
        self.raft.step(Input::Message(message));
        self.perform_effects(Output::default(), environment)
    }

    /// Handles an event other than the arrival of a message. `old_disk` is the disk to which a rollback returns.
    pub(crate) fn handle(&mut self, event: Event, old_disk: &Disk, environment: Environment) -> Output {
        let mut output = Output::default();
        let id = ProposalId(1);
        match event {
            Event::Deliver(_) | Event::Duplicate(_) => unreachable!("messages go through `receive`"),
            Event::CompleteDiskTask => self.complete_disk_task(&mut output),
            Event::Timeout => self.raft.expire_election_timer(),
            Event::Heartbeat => self.raft.expire_heartbeat_timer(),
            Event::Write => self.propose(id),
            Event::Read(number) => self.raft.step(Input::ReadIndex(vec![ReadId(number.into())])),
            Event::Restart => self.restart(self.disk.clone(), environment),
            Event::Rollback => self.roll_back(old_disk, environment),
            Event::Remove(member) => {
                let change = Change::Remove(member);
                self.raft.step(Input::Change { id, change });
            }
            Event::Transfer(to) => self.raft.step(Input::Transfer { id, to: Some(to) }),
            Event::Compact => self.raft.step(Input::Compact(self.disk.applied)),
        }
        self.perform_effects(output, environment)
    }

    /// The disk as it will be after all pending writes. Its log is the one that the node has in memory.
    pub(crate) fn disk_after_pending_writes(&self) -> Disk {
        let mut disk = self.disk.clone();
        for task in &self.tasks {
            if let DiskTask::Write(write) = task {
                disk.write(write, self.identity.boot);
            }
        }
        disk
    }

    fn propose(&mut self, id: ProposalId) {
        let proposal = Proposal {
            id,
            payload: self.identity.id.to_string().into(),
            essential: false,
        };
        self.raft.step(Input::Propose(vec![proposal]));
    }

    fn next_boot(&self) -> Boot {
        Boot(self.identity.boot.0 + 1)
    }

    fn restart(&mut self, disk: Disk, environment: Environment) {
        *self = Node::start(self.identity.id, self.next_boot(), disk, environment);
    }

    fn roll_back(&mut self, old_disk: &Disk, environment: Environment) {
        let mut disk = old_disk.clone();
        disk.suspicion = Some(self.next_boot());
        self.restart(disk, environment);
    }

    fn complete_disk_task(&mut self, output: &mut Output) {
        match self.tasks.pop_front() {
            None => {}
            Some(DiskTask::Write(write)) => {
                self.disk.write(&write, self.identity.boot);
                output.sent.extend(write.then_send);
                self.raft.step(Input::Persisted(write.token));
            }
            Some(DiskTask::Snapshot(task)) => {
                let completion = self.disk.run_snapshot_task(task, &self.raft);
                self.raft.step(completion);
            }
        }
    }

    /// Performs effects until there are none. Disk reads and the state machine respond at once.
    fn perform_effects(&mut self, mut output: Output, environment: Environment) -> Output {
        while self.raft.has_effects() {
            let effects = self.raft.take_effects();
            output.sent.extend(effects.send);
            for read in effects.reads {
                let served = read.result.map(|index| (read.id.0 as u8, index));
                output.served_reads.extend(served);
            }
            for load in effects.load {
                self.raft.step(self.disk.read(load));
            }
            if let Some(applied) = self.disk.apply(&effects.apply) {
                self.raft.step(applied);
            }
            self.tasks.extend(effects.snapshot.map(DiskTask::Snapshot));
            self.tasks
                .extend(effects.persist.map(Box::new).map(DiskTask::Write));
            while !environment.has_async_disks && !self.tasks.is_empty() {
                self.complete_disk_task(&mut output);
            }
        }
        self.raft.canonicalize();
        output
    }
}
