//! One test for each claim of the Raft paper ("In search of an understandable consensus algorithm") and of
//! Ongaro's thesis, and for known implementation hazards.
//!
//! Most tests run one real node with an in-memory disk, act as its peers, and inspect every message that it sends.
//! Claims about several nodes are tested on a full cluster.

mod data_loss;
mod elections;
mod hazards;
mod membership;
mod replication;
mod slow_disks;
mod snapshots;
mod stalls;

use super::cluster::{Cluster, config_with_small_limits};
use crate::common::members::voters;
use bytes::Bytes;
use raft::{
    AppendReply, AppendRequest, Body, Boot, Checksum, DiskSpaceLevel, Entry, EntryId, EntryKind, Incarnation,
    Index, Input, Message, NodeId, Persist, RoleKind, Sender, Status, Term, VoteReply, VoteRequest,
};

/// A single node whose peers are simulated by the test.
struct NodeUnderTest {
    cluster: Cluster,
}

const OWN_ID: u64 = 1;

impl NodeUnderTest {
    /// Creates a voter whose peers are nodes 2 and 3.
    fn new() -> NodeUnderTest {
        let mut cluster = Cluster::new(&[1, 2, 3], config_with_small_limits());
        cluster.nodes.retain(|id, _| *id == NodeId(OWN_ID));
        NodeUnderTest { cluster }
    }

    /// Like `new`, but the node is the leader of term 1 and has committed its no-op.
    fn new_leader() -> NodeUnderTest {
        let mut lone = NodeUnderTest::new();
        lone.win_election();
        lone.receive_message(
            2,
            1,
            Body::AppendReply(AppendReply::Accepted { matched: Index(1) }),
        );
        lone.receive_message(
            3,
            1,
            Body::AppendReply(AppendReply::Accepted { matched: Index(1) }),
        );
        lone.take_sent_messages();
        lone
    }

    /// Wins the next election with the vote of node 2.
    fn win_election(&mut self) {
        let mut timeout = 100;
        while self.status().role != RoleKind::PreCandidate {
            self.tick(1);
            timeout -= 1;
            assert!(timeout > 0, "does not campaign");
        }
        let asked = self.status().term.next();
        self.receive_message(
            2,
            asked.0 - 1,
            Body::PreVoteReply(VoteReply {
                term: asked,
                granted: true,
            }),
        );
        self.receive_message(
            2,
            asked.0,
            Body::VoteReply(VoteReply {
                term: asked,
                granted: true,
            }),
        );
        assert_eq!(self.status().role, RoleKind::Leader);
    }

    fn status(&self) -> Status {
        self.cluster.node(OWN_ID).raft.status()
    }

    fn tick(&mut self, count: u32) {
        self.cluster.tick(OWN_ID, count);
    }

    fn receive_message(&mut self, from: u64, term: u64, body: Body) {
        self.receive_message_from(sender(from), term, body);
    }

    fn receive_message_from(&mut self, sender: Sender, term: u64, body: Body) {
        self.cluster.step(
            OWN_ID,
            Input::Message(Message {
                sender,
                term: Term(term),
                body,
            }),
        );
    }

    /// Messages that the node has sent since the last call.
    fn take_sent_messages(&mut self) -> Vec<(u64, Body)> {
        self.cluster
            .network
            .drain(..)
            .map(|(_, to, message)| (to.0, message.body))
            .collect()
    }

    /// Transcript lines since the last call.
    fn take_transcript(&mut self) -> Vec<String> {
        std::mem::take(&mut self.cluster.trace)
    }

    fn pause_disk(&mut self) {
        self.cluster.set_disk_paused(OWN_ID, true);
    }

    fn resume_disk(&mut self) {
        self.cluster.set_disk_paused(OWN_ID, false);
    }

    /// Writes that were submitted but are not durable yet.
    fn pending_writes(&self) -> Vec<&Persist> {
        self.cluster.node(OWN_ID).queue.iter().collect()
    }
}

fn sender(id: u64) -> Sender {
    Sender {
        id: NodeId(id),
        incarnation: Incarnation(id * 10),
        boot: Boot(1),
        suspicion: None,
        space: DiskSpaceLevel::Ample,
    }
}

fn entry_id(term: u64, index: u64) -> EntryId {
    EntryId {
        term: Term(term),
        index: Index(index),
    }
}

/// Checksum-chained no-op entries with these terms, starting at index 1.
fn entries_with_terms(terms: &[u64]) -> Vec<Entry> {
    let mut previous = Checksum(0);
    let mut created = Vec::new();
    for (index, term) in (1..).zip(terms) {
        let entry = Entry::with_checksum(
            entry_id(*term, index),
            EntryKind::Command,
            Bytes::from_static(b"e"),
            previous,
        );
        previous = entry.checksum;
        created.push(entry);
    }
    created
}

/// Returns an AppendEntries request for a log with these terms, omitting the first `skip` entries.
fn append_request(terms: &[u64], skip: usize, commit: u64) -> Body {
    let all = entries_with_terms(terms);
    let previous = if skip == 0 {
        EntryId::default()
    } else {
        all[skip - 1].id
    };
    Body::Append(AppendRequest {
        previous,
        entries: all[skip..].to_vec(),
        commit: Index(commit),
    })
}

fn vote_request(term: u64, last: EntryId) -> Body {
    Body::Vote(VoteRequest {
        term: Term(term),
        last,
        transfer: false,
    })
}

fn accepted_reply(matched: u64) -> Body {
    Body::AppendReply(AppendReply::Accepted {
        matched: Index(matched),
    })
}

fn vote_results(output: &[(u64, Body)]) -> Vec<(u64, bool)> {
    output
        .iter()
        .filter_map(|(to, body)| match body {
            Body::VoteReply(reply) => Some((*to, reply.granted)),
            _ => None,
        })
        .collect()
}
