//! Property tests with random values. The seed is printed on failure.

use std::collections::BTreeSet;

use super::cluster::{Cluster, config_with_small_limits};
use crate::common::members::member;
use bytes::Bytes;
use raft::{
    AcknowledgedEntry, AppendReply, AppendRequest, Body, Boot, Checksum, Configuration, DataLossRepaired,
    DiskSpaceLevel, Entry, EntryId, EntryKind, Heartbeat, HeartbeatReply, Incarnation, Index, Input, Member,
    Message, NodeId, Proposal, ProposalId, ProposalOutcome, ReadId, ReadIndexReply, RejectionReason, Sender,
    SnapshotChunk, SnapshotMeta, SnapshotReply, Term, VoteReply, VoteRequest, VoteTally,
};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

struct SeededRng(ChaCha8Rng);

impl SeededRng {
    fn new(seed: u64) -> SeededRng {
        SeededRng(ChaCha8Rng::seed_from_u64(seed))
    }

    fn next_below(&mut self, end: u64) -> u64 {
        self.0.next_u64() % end
    }

    fn next_bool(&mut self) -> bool {
        self.next_below(2) == 0
    }

    /// Returns a value that is usually small and sometimes a boundary value.
    fn next_boundary_biased(&mut self) -> u64 {
        match self.next_below(12) {
            0 => u64::MAX,
            1 => u64::MAX / 2,
            2 => u64::MAX - self.next_below(4),
            3 => self.0.next_u64(),
            _ => self.next_below(8),
        }
    }
}

fn random_configuration(rng: &mut SeededRng) -> Configuration {
    let mut configuration = Configuration::single_voter(member(1 + rng.next_below(9)));
    for _ in 0..rng.next_below(9) {
        let id = NodeId(1 + rng.next_below(9));
        let address = "x".repeat(rng.next_below(40) as usize);
        let incarnation = Incarnation(rng.next_boundary_biased());
        configuration.members.insert(
            id,
            Member {
                id,
                incarnation,
                address,
            },
        );
        if rng.next_bool() {
            configuration.voters.insert(id);
        }
        if rng.next_below(3) == 0 {
            configuration.outgoing.insert(id);
        }
    }
    configuration
}

/// Reference implementation that counts each voter set as the thesis describes.
fn naive_majority(voters: &BTreeSet<NodeId>, yes: &BTreeSet<NodeId>) -> bool {
    2 * voters.intersection(yes).count() > voters.len()
}

#[test]
fn quorums_are_majorities_of_both_sets() {
    for seed in 0..2_000 {
        let mut rng = SeededRng::new(seed);
        let configuration = random_configuration(&mut rng);
        let yes: BTreeSet<NodeId> = (1..=10).filter(|_| rng.next_bool()).map(NodeId).collect();
        let no: BTreeSet<NodeId> = (1..=10)
            .map(NodeId)
            .filter(|id| !yes.contains(id) && rng.next_bool())
            .collect();
        let has = |set: &BTreeSet<NodeId>| {
            naive_majority(&configuration.voters, set)
                && (configuration.outgoing.is_empty() || naive_majority(&configuration.outgoing, set))
        };
        assert_eq!(
            configuration.has_quorum(|id| yes.contains(&id)),
            has(&yes),
            "seed {seed}"
        );
        let possible: BTreeSet<NodeId> = (1..=10).map(NodeId).filter(|id| !no.contains(id)).collect();
        let expected = match (has(&yes), has(&possible)) {
            (true, _) => VoteTally::Won,
            (false, true) => VoteTally::Pending,
            (false, false) => VoteTally::Lost,
        };
        let vote = |id: NodeId| (yes.contains(&id) || no.contains(&id)).then(|| yes.contains(&id));
        assert_eq!(configuration.tally(vote), expected, "seed {seed}");
    }
}

#[test]
fn quorum_value_is_highest_value_reached_by_quorum() {
    for seed in 0..2_000 {
        let mut rng = SeededRng::new(seed);
        let configuration = random_configuration(&mut rng);
        let values: Vec<u64> = (0..=10).map(|_| rng.next_below(20)).collect();
        let value = |id: NodeId| values[id.0 as usize];
        let reached = |level: u64| configuration.has_quorum(|id| value(id) >= level);
        let expected = (0..=20).rev().find(|level| reached(*level));
        assert_eq!(configuration.quorum_value(value), expected, "seed {seed}");
    }
}

#[test]
fn configurations_round_trip() {
    for seed in 0..2_000 {
        let mut rng = SeededRng::new(seed);
        let configuration = random_configuration(&mut rng);
        let bytes = configuration.encode();
        assert_eq!(Configuration::decode(&bytes), Ok(configuration), "seed {seed}");
    }
    let empty = Configuration::default();
    assert_eq!(Configuration::decode(&empty.encode()), Ok(empty));
}

/// Decoding is strict: any input that decodes is the canonical encoding of the result.
#[test]
fn corrupt_configurations_are_rejected_or_canonical() {
    for seed in 0..5_000 {
        let mut rng = SeededRng::new(seed);
        let mut bytes = random_configuration(&mut rng).encode().to_vec();
        for _ in 0..1 + rng.next_below(3) {
            match rng.next_below(3) {
                0 => {
                    let at = rng.next_below(bytes.len() as u64) as usize;
                    bytes[at] ^= 1 << rng.next_below(8);
                }
                1 => bytes.truncate(1 + rng.next_below(bytes.len() as u64) as usize),
                _ => bytes.push(rng.next_below(256) as u8),
            }
        }
        if let Ok(decoded) = Configuration::decode(&bytes) {
            assert_eq!(decoded.encode(), bytes, "seed {seed}");
        }
    }
}

/// No peer message causes a panic in any role, and the node keeps working.
#[test]
fn arbitrary_messages_never_panic() {
    for seed in 0..300 {
        let played = std::panic::catch_unwind(|| receive_arbitrary_messages(seed));
        assert!(played.is_ok(), "seed {seed}");
    }
}

fn receive_arbitrary_messages(seed: u64) {
    let mut rng = SeededRng::new(seed);
    let mut cluster = Cluster::new(&[1, 2, 3], config_with_small_limits());
    if rng.next_bool() {
        cluster.elect(1);
        cluster.propose(1, &["a", "b", "c"]);
        cluster.deliver_all_messages();
    }
    let receiver = 1 + rng.next_below(2);
    for _ in 0..200 {
        match rng.next_below(10) {
            0 => cluster.tick(receiver, 1 + rng.next_below(12) as u32),
            1 => cluster.propose(receiver, &["x"]),
            2 => cluster.read(receiver),
            _ => {
                let message = random_message(&mut rng);
                cluster.step(receiver, Input::Message(message));
            }
        }
        cluster.network.clear();
        cluster.trace.clear();
    }
}

fn random_message(rng: &mut SeededRng) -> Message {
    let id = NodeId(rng.next_below(5));
    let incarnation = if rng.next_below(8) == 0 {
        Incarnation(rng.next_boundary_biased())
    } else {
        Incarnation(id.0 * 10)
    };
    let suspicion = (rng.next_below(6) == 0).then(|| Boot(rng.next_below(3)));
    let space = [
        DiskSpaceLevel::Ample,
        DiskSpaceLevel::Ample,
        DiskSpaceLevel::Low,
        DiskSpaceLevel::Critical,
    ][rng.next_below(4) as usize];
    let boot = Boot(1 + rng.next_below(10) / 9);
    // Generate very high terms only rarely, because a node that adopts one ignores the remaining messages.
    let term = Term(if rng.next_below(60) == 0 {
        rng.next_boundary_biased()
    } else {
        1 + rng.next_below(4)
    });
    let body = random_body(rng, term);
    Message {
        sender: Sender {
            id,
            incarnation,
            boot,
            suspicion,
            space,
        },
        term,
        body,
    }
}

fn random_body(rng: &mut SeededRng, term: Term) -> Body {
    let entry_id = EntryId {
        term: Term(rng.next_boundary_biased().min(term.0)),
        index: Index(rng.next_boundary_biased()),
    };
    let result = if rng.next_bool() {
        Ok(Index(rng.next_boundary_biased()))
    } else {
        Err(RejectionReason::NoLeader)
    };
    match rng.next_below(17) {
        0 => Body::PreVote(VoteRequest {
            term: Term(term.0.saturating_add(1)),
            last: entry_id,
            transfer: rng.next_bool(),
        }),
        1 => Body::PreVoteReply(VoteReply {
            term: Term(rng.next_boundary_biased()),
            granted: rng.next_bool(),
        }),
        2 => Body::Vote(VoteRequest {
            term,
            last: entry_id,
            transfer: rng.next_bool(),
        }),
        3 => Body::VoteReply(VoteReply {
            term,
            granted: rng.next_bool(),
        }),
        4..=6 => Body::Append(random_append(rng, entry_id)),
        7 => Body::AppendReply(AppendReply::Accepted {
            matched: Index(rng.next_boundary_biased()),
        }),
        8 => Body::AppendReply(AppendReply::Rejected {
            previous_index: Index(rng.next_boundary_biased()),
            hint: entry_id,
        }),
        9 => Body::AppendReply(AppendReply::NoSpace),
        10 => Body::Heartbeat(Heartbeat {
            commit: Index(rng.next_boundary_biased()),
            round: rng.next_boundary_biased(),
            last_acknowledged: rng.next_bool().then(|| AcknowledgedEntry {
                incarnation: Incarnation(if rng.next_bool() {
                    10
                } else {
                    rng.next_boundary_biased()
                }),
                entry: entry_id,
            }),
            min_match_index: Index(rng.next_boundary_biased()),
        }),
        11 => Body::HeartbeatReply(HeartbeatReply {
            round: rng.next_boundary_biased(),
            durable: Index(rng.next_boundary_biased()),
        }),
        12 => Body::Snapshot(random_chunk(rng, entry_id)),
        13 => Body::SnapshotReply(SnapshotReply {
            last: entry_id,
            next_offset: rng.next_boundary_biased(),
            chunk_offset: rng.next_bool().then(|| rng.next_boundary_biased()),
            installed: rng.next_bool().then(|| Index(rng.next_boundary_biased())),
        }),
        14 => {
            let payload = Bytes::from(vec![1; rng.next_below(700) as usize]);
            Body::Forward(vec![Proposal {
                id: ProposalId(rng.next_boundary_biased()),
                payload,
                essential: rng.next_bool(),
            }])
        }
        15 => match rng.next_below(4) {
            0 => Body::TimeoutNow,
            1 => Body::Cleared(DataLossRepaired {
                suspicion: Boot(rng.next_boundary_biased()),
                boot: Boot(rng.next_boundary_biased()),
            }),
            2 => Body::ReadIndex(vec![
                ReadId(rng.next_boundary_biased()),
                ReadId(rng.next_boundary_biased()),
            ]),
            _ => {
                let outcome = ProposalOutcome {
                    id: ProposalId(rng.next_boundary_biased()),
                    result: Err(RejectionReason::NoLeader),
                };
                Body::ForwardReply(vec![outcome])
            }
        },
        _ => Body::ReadIndexReply(ReadIndexReply {
            ids: vec![ReadId(rng.next_boundary_biased())],
            result,
            requester_boot: Boot(rng.next_below(3)),
        }),
    }
}

fn random_append(rng: &mut SeededRng, previous: EntryId) -> AppendRequest {
    let mut entries: Vec<Entry> = Vec::new();
    let mut checksum = Checksum(rng.next_boundary_biased() as u32);
    let mut id = previous;
    for _ in 0..rng.next_below(4) {
        let skip = if rng.next_below(8) == 0 {
            rng.next_boundary_biased()
        } else {
            1
        };
        id = EntryId {
            term: id.term,
            index: Index(id.index.0.wrapping_add(skip)),
        };
        let kind =
            [EntryKind::Noop, EntryKind::Command, EntryKind::Configuration][rng.next_below(3) as usize];
        let mut payload = random_configuration(rng).encode();
        if rng.next_below(4) == 0 {
            payload.truncate(rng.next_below(30) as usize);
        }
        let mut entry = Entry::with_checksum(id, kind, payload, checksum);
        if rng.next_below(8) == 0 {
            entry.checksum = Checksum(0);
        }
        checksum = entry.checksum;
        entries.push(entry);
    }
    AppendRequest {
        previous,
        entries,
        commit: Index(rng.next_boundary_biased()),
    }
}

fn random_chunk(rng: &mut SeededRng, last: EntryId) -> SnapshotChunk {
    let data = Bytes::from(vec![3; rng.next_below(20) as usize]);
    let mut checksum = crc32fast::hash(&data);
    if rng.next_below(4) == 0 {
        checksum ^= 1;
    }
    // The snapshot is never completed, because the forged chunks would have to match the checksum of the
    // entire file.
    let meta = SnapshotMeta {
        last,
        checksum: Checksum(1),
        configuration: random_configuration(rng),
        size_bytes: 1_000_000 + rng.next_below(3),
        file_checksum: 1,
    };
    SnapshotChunk {
        meta,
        offset: rng.next_boundary_biased(),
        data,
        checksum,
    }
}
