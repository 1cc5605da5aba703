//! A simulated node: a persistent disk, and a process that can crash and restart.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use raft::{
    DiskSpaceLevel, EntryKind, Incarnation, Index, NodeId, Proposal, ProposalId, Raft, ReadId, RoleKind,
    SnapshotMeta, Term,
};

use super::disk::Disk;
use super::invariants::MemberUid;
use super::invariants::configuration_safety::Memberships;
use super::invariants::linearizable_reads::ClientObservations;
use super::invariants::monotone_progress::MonotonicCounters;
use super::invariants::no_vote_after_data_loss::VoteGrants;
use super::plan::NODES_MAX;
use super::state_machine::{Command, OpId, SESSION_WINDOW_SIZE};

/// A simulated node.
pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) incarnation: Incarnation,
    pub(crate) uid: MemberUid,
    pub(crate) disk: Disk,
    /// A backup: an earlier copy of the entire data directory.
    pub(crate) copy: Option<Box<Disk>>,
    /// The commit index at the time when the node detected possible data loss. The node counts towards quorums again
    /// only when it has all entries up to this index. (Entries that it loses after the detection were never counted as
    /// acknowledged.)
    pub(crate) lost_at: Index,
    /// The running process; `None` while it is down.
    pub(crate) process: Option<Process>,
    /// Process generation, which increases at every start and stop. Events of an earlier generation are dropped. Unique
    /// within a simulation.
    pub(crate) generation: u64,
    /// A restart is scheduled.
    pub(crate) starting: bool,
    /// The process is paused and receives no events until this time.
    pub(crate) paused_until: u64,
    /// Until this time, syncs take twenty times as long.
    pub(crate) slow_until: u64,
}

/// A running process.
pub(crate) struct Process {
    pub(crate) raft: Raft,
    pub(crate) role: RoleKind,
    pub(crate) term: Term,
    pub(crate) leader: Option<NodeId>,
    pub(crate) space: DiskSpaceLevel,
    pub(crate) memberships: Memberships,
    pub(crate) cursors: MonotonicCounters,
    /// Last index that the Raft core has passed to the state machine.
    pub(crate) emitted_index: Index,
    pub(crate) apply_queue: VecDeque<raft::Entry>,
    pub(crate) apply_scheduled: bool,
    pub(crate) installing: Option<SnapshotMeta>,
    pub(crate) votes: VoteGrants,
    pub(crate) pre_votes: VoteGrants,
    /// The term in which a leader's `TimeoutNow` told this node to campaign.
    pub(crate) transfer_term: Option<Term>,
    /// Commit index when the node became the leader; `None` once its first commit was checked.
    pub(crate) commit_at_election: Option<Index>,
    /// Applied index at the last compaction request to the Raft core.
    pub(crate) compacted: u64,
    pub(crate) proposer: Proposer,
    pub(crate) reads: Vec<PendingRead>,
    pub(crate) next_read: u64,
    /// The most recently seen incarnation (data directory ID) of each node ID.
    pub(crate) seen_incarnations: [Option<Incarnation>; NODES_MAX + 1],
}

/// A pending read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingRead {
    pub(crate) id: ReadId,
    pub(crate) key: u8,
    pub(crate) before: ClientObservations,
    pub(crate) index: Option<Index>,
}

/// State of the session that deduplicates a node's writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionState {
    /// The session is not open yet. Contains the time at which the request to open it was sent.
    Opening {
        requested_us: Option<u64>,
    },
    Open,
    /// The session was closed by another node. No more writes are possible until this node restarts.
    Closed,
}

/// A write that is waiting for its response.
#[derive(Clone, Debug)]
pub(crate) struct PendingWrite {
    pub(crate) stamp: u64,
    pub(crate) payload: Bytes,
    /// Number of times that the write was proposed.
    pub(crate) sent: u32,
    pub(crate) sent_us: u64,
}

/// The part of the simulated runtime that proposes client writes. It manages deduplication sessions, operation IDs and
/// retries.
#[derive(Clone, Debug)]
pub(crate) struct Proposer {
    /// The next operation ID. It consists of the session's node ID, incarnation and boot number (restart counter), and
    /// the next unused sequence number.
    pub(crate) next: OpId,
    generation: u64,
    pub(crate) session: SessionState,
    pub(crate) pending: BTreeMap<u64, PendingWrite>,
}

impl Proposer {
    pub(crate) fn new(next: OpId, generation: u64) -> Proposer {
        Proposer {
            next,
            generation,
            session: SessionState::Opening { requested_us: None },
            pending: BTreeMap::new(),
        }
    }

    /// The proposal that opens this node's deduplication session.
    pub(crate) fn open_session_proposal(&self) -> Proposal {
        let payload = Command::Open(OpId {
            counter: 0,
            ..self.next
        })
        .encode(0);
        Proposal {
            id: self.proposal_id(u64::from(u32::MAX)),
            payload,
            essential: true,
        }
    }

    /// Creates the proposal for a new write, unless the session's window of pending writes is full.
    pub(crate) fn write_proposal(&mut self, stamp: u64, key: u8, bytes: usize, now: u64) -> Option<Proposal> {
        let first = self.pending.keys().next().copied().unwrap_or(self.next.counter);
        if self.next.counter >= first + SESSION_WINDOW_SIZE {
            return None;
        }
        let op = self.next;
        self.next.counter += 1;
        let payload = Command::Put { op, stamp, key }.encode(bytes);
        let write = PendingWrite {
            stamp,
            payload: payload.clone(),
            sent: 1,
            sent_us: now,
        };
        self.pending.insert(op.counter, write);
        Some(Proposal {
            id: self.proposal_id(op.counter),
            payload,
            essential: false,
        })
    }

    /// Returns the writes that have been pending since before `then`, to be retried with their original IDs.
    pub(crate) fn retry_proposals(&mut self, then: u64, now: u64) -> Vec<Proposal> {
        let life = self.generation;
        let late = self.pending.iter_mut().filter(|(_, write)| write.sent_us < then);
        late.map(|(counter, write)| {
            write.sent += 1;
            write.sent_us = now;
            Proposal {
                id: proposal_id(life, *counter),
                payload: write.payload.clone(),
                essential: false,
            }
        })
        .collect()
    }

    /// The operation counter in a proposal ID, if the ID belongs to this process generation.
    pub(crate) fn operation_counter(&self, id: ProposalId) -> Option<u64> {
        (id.0 >> 32 == self.generation).then_some(id.0 & u64::from(u32::MAX))
    }

    fn proposal_id(&self, counter: u64) -> ProposalId {
        proposal_id(self.generation, counter)
    }
}

fn proposal_id(life: u64, counter: u64) -> ProposalId {
    ProposalId(life << 32 | counter)
}

impl Node {
    pub(crate) fn is_up(&self) -> bool {
        self.process.is_some()
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.process
            .as_ref()
            .is_some_and(|process| process.role == RoleKind::Leader)
    }

    /// The incarnations (data directory IDs) of `to` that may receive a message: the one in the membership, and the
    /// most recently seen one. (A lagging node may know only an earlier incarnation of its leader, but its responses
    /// must still be delivered.)
    pub(crate) fn recipient_incarnations(&self, to: NodeId) -> [Option<Incarnation>; 2] {
        let Some(process) = &self.process else {
            return [None; 2];
        };
        let heard = process.seen_incarnations.get(to.0 as usize).copied().flatten();
        [
            process
                .memberships
                .effective()
                .and_then(|known| known.member_incarnation(to)),
            heard,
        ]
    }

    /// Returns whether the node has no data loss, detected or undetected.
    pub(crate) fn has_intact_data(&self) -> bool {
        self.disk.mark.suspicion.is_none() && !self.disk.damaged
    }

    /// This node as a member.
    pub(crate) fn member(&self) -> raft::Member {
        raft::Member {
            id: self.id,
            incarnation: self.incarnation,
            address: format!("n{}:1", self.id),
        }
    }

    /// Returns the memberships that this node may use: the newest in its log (or on its disk, while it is down) and,
    /// until that one is known to be committed, the earlier ones that it could fall back to.
    pub(crate) fn configurations(&self, committed: Index) -> Vec<raft::Configuration> {
        let mut known = match &self.process {
            Some(process) => process.memberships.all(),
            None => self.disk.configurations(),
        };
        let stands = known
            .iter()
            .rposition(|(index, _)| *index <= committed)
            .unwrap_or(0);
        known
            .drain(stands..)
            .map(|(_, configuration)| configuration)
            .collect()
    }
}

/// Returns whether the entry contains a membership.
pub(crate) fn is_configuration_entry(entry: &raft::Entry) -> bool {
    entry.kind == EntryKind::Configuration
}
