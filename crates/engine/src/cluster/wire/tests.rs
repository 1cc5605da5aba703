//! Round trips of random messages, and malformed bytes. Failed assertions print the seed.

use raft::{
    AcknowledgedEntry, AppendReply, AppendRequest, Boot, Checksum, Configuration, DataLossRepaired,
    DiskSpaceLevel, EntryId, EntryKind, Heartbeat, HeartbeatReply, Incarnation, Index, Member, NodeId,
    Proposal, ProposalId, ProposalOutcome, ReadId, ReadIndexReply, RejectionReason, Sender, SnapshotChunk,
    SnapshotMeta, SnapshotReply, Term, VoteReply, VoteRequest,
};
use rand::rngs::StdRng;
use rand::{Rng, RngExt, SeedableRng};

use super::*;

const ROUND_TRIP_SEED_COUNT: u64 = 2_000;

#[test]
fn messages_round_trip() {
    for seed in 0..ROUND_TRIP_SEED_COUNT {
        let mut random = StdRng::seed_from_u64(seed);
        let messages: Vec<Message> = (0..random.random_range(1..8))
            .map(|_| random_message(&mut random))
            .collect();
        let mut stream = BytesMut::new();
        for message in &messages {
            encode(message, &mut stream).unwrap();
        }
        assert_eq!(
            decode_stream(&stream, &mut random).unwrap(),
            messages,
            "seed {seed}"
        );
    }
}

#[test]
fn corruption_never_yields_different_entry() {
    for seed in 0..ROUND_TRIP_SEED_COUNT {
        let mut random = StdRng::seed_from_u64(seed);
        let original = random_message(&mut random);
        let mut stream = BytesMut::new();
        encode(&original, &mut stream).unwrap();
        let mut frame = stream.split_off(FRAME_LENGTH_PREFIX_BYTES);
        for _ in 0..random.random_range(1..4) {
            let place = random.random_range(0..frame.len());
            frame[place] ^= 1 << random.random_range(0..8);
        }
        let cut = random.random_range(frame.len() / 2..=frame.len());
        let Ok(decoded) = decode(&frame[..cut]) else {
            continue;
        };
        if let (Body::Append(before), Body::Append(after)) = (&original.body, &decoded.body) {
            assert!(
                after.entries.iter().all(|entry| before.entries.contains(entry)),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn garbage_is_rejected_without_panic() {
    for seed in 0..ROUND_TRIP_SEED_COUNT {
        let mut random = StdRng::seed_from_u64(seed);
        let mut bytes = vec![0; random.random_range(0..512)];
        random.fill_bytes(&mut bytes);
        let _ = decode(&bytes);
        let _ = decode_stream(&bytes, &mut random);
    }
}

#[test]
fn oversized_frame_is_rejected_by_both_sides() {
    let mut random = StdRng::seed_from_u64(1);
    let payload = Bytes::from(vec![7; FRAME_BYTES_MAX]);
    let large = Message {
        body: Body::Append(append_with_payloads(&[payload], &mut random)),
        ..random_message(&mut random)
    };
    let mut out = BytesMut::from(&b"before"[..]);
    assert!(matches!(
        encode(&large, &mut out),
        Err(EncodeError::TooLarge { .. })
    ));
    assert_eq!(&out[..], b"before");

    let length = (FRAME_BYTES_MAX as u32 + 1).to_be_bytes();
    let result = MessageFrameDecoder::default().feed(&length, |_| Ok(()));
    assert_eq!(
        result,
        Err(DecodeError::Malformed("the raft message frame exceeds 16 MiB"))
    );
}

#[test]
fn largest_entry_fits_in_frame() {
    let mut random = StdRng::seed_from_u64(1);
    let entry = Bytes::from(vec![7; raft::Config::default().entry_bytes_max]);
    let largest = Message {
        body: Body::Append(append_with_payloads(&[entry], &mut random)),
        ..random_message(&mut random)
    };
    let mut out = BytesMut::new();
    encode(&largest, &mut out).unwrap();
    assert_eq!(decode_stream(&out, &mut random).unwrap(), [largest]);
}

/// A frame of 16 MiB can hold eight million empty proposals, which would need 590 MB of memory.
#[test]
fn excessive_value_count_is_rejected_before_parsing() {
    let frame = |body| {
        let head = pb::Message {
            sender_id: 1,
            body: Some(body),
            ..Default::default()
        }
        .encode_to_vec();
        let mut frame = (head.len() as u32).to_be_bytes().to_vec();
        frame.extend_from_slice(&head);
        frame
    };
    let forward = |count| {
        pb::message::Body::Forward(pb::Forward {
            proposals: vec![pb::Proposal::default(); count],
        })
    };
    let too_many = DecodeError::Malformed("the raft message has too many repeated field values");
    assert!(decode(&frame(forward(REPEATED_VALUES_MAX))).is_ok());
    assert_eq!(
        decode(&frame(forward(REPEATED_VALUES_MAX + 1))),
        Err(too_many.clone())
    );
    // The same bytes, without the seconds that encoding millions of proposals takes.
    let repeated = |count| {
        let mut head = vec![0x08, 1];
        prost::encoding::bytes::encode(26, &[0x0a_u8, 0].repeat(count), &mut head);
        [&(head.len() as u32).to_be_bytes()[..], &head].concat()
    };
    assert_eq!(repeated(1_000), frame(forward(1_000)));
    assert_eq!(decode(&repeated(8_000_000)), Err(too_many.clone()));
    let replies = pb::message::Body::ForwardReply(pb::ForwardReply {
        outcomes: vec![pb::ProposalOutcome::default(); REPEATED_VALUES_MAX + 1],
    });
    assert_eq!(decode(&frame(replies)), Err(too_many));
    let readers = |count| {
        pb::message::Body::ReadIndex(pb::ReadIndex {
            ids: vec![u64::MAX; count],
        })
    };
    assert!(decode(&frame(readers(raft::Config::default().readers_max))).is_ok());
    assert_eq!(
        decode(&frame(readers(500_000))),
        Err(DecodeError::Malformed(
            "the message header exceeds the size limit"
        ))
    );
}

/// A newer version may send messages that this one does not know; they must not be treated as corruption.
#[test]
fn unknown_message_kinds_are_distinguished_from_corruption() {
    // Two unknown messages: one whose body is the unknown length-delimited field 99, and one without a body.
    let head = pb::Message {
        sender_id: 1,
        ..Default::default()
    }
    .encode_to_vec();
    let mut unknown = head.clone();
    unknown.extend_from_slice(&[0x9a, 0x06, 0x01, 0x00]);
    for head in [head, unknown] {
        let mut frame = (head.len() as u32).to_be_bytes().to_vec();
        frame.extend_from_slice(&head);
        frame.extend_from_slice(b"a tail of its own");
        assert_eq!(decode(&frame), Err(DecodeError::Unknown));
    }
    let space = pb::Message {
        sender_space: 9,
        body: Some(pb::message::Body::TimeoutNow(pb::TimeoutNow {})),
        ..Default::default()
    };
    let head = space.encode_to_vec();
    let frame = [&(head.len() as u32).to_be_bytes()[..], &head].concat();
    assert_eq!(decode(&frame), Err(DecodeError::Unknown));
}

#[test]
fn entries_must_be_contiguous_with_chained_checksums() {
    let mut random = StdRng::seed_from_u64(3);
    let payloads = [
        Bytes::from_static(b"a"),
        Bytes::from_static(b"b"),
        Bytes::from_static(b"c"),
    ];
    let good = append_with_payloads(&payloads, &mut random);
    let mut gap = good.clone();
    gap.entries.remove(1);
    let mut unchained = good.clone();
    let other = Entry::with_checksum(good.entries[1].id, EntryKind::Command, Bytes::new(), Checksum(1));
    unchained.entries[1] = other;
    for (append, reason) in [
        (gap, "log entries are not contiguous"),
        (unchained, "log entries do not form a checksum chain"),
    ] {
        let mut out = BytesMut::new();
        let message = Message {
            body: Body::Append(append),
            ..random_message(&mut random)
        };
        encode(&message, &mut out).unwrap();
        assert_eq!(
            decode(&out[FRAME_LENGTH_PREFIX_BYTES..]),
            Err(DecodeError::Malformed(reason))
        );
    }
}

/// Feeds a stream in chunks of random sizes.
fn decode_stream(mut stream: &[u8], random: &mut StdRng) -> Result<Vec<Message>, DecodeError> {
    let mut unframer = MessageFrameDecoder::default();
    let mut messages = Vec::new();
    while !stream.is_empty() {
        let longest = if random.random() { 16 } else { stream.len() };
        let (piece, rest) = stream.split_at(random.random_range(1..=longest.min(stream.len())));
        unframer.feed(piece, |frame| {
            messages.push(decode(frame)?);
            Ok(())
        })?;
        stream = rest;
    }
    Ok(messages)
}

fn random_message(random: &mut StdRng) -> Message {
    let sender = Sender {
        id: NodeId(random_number(random)),
        incarnation: Incarnation(random.random()),
        boot: Boot(random_number(random)),
        suspicion: random.random::<bool>().then(|| Boot(random_number(random))),
        space: [
            DiskSpaceLevel::Ample,
            DiskSpaceLevel::Low,
            DiskSpaceLevel::Critical,
        ][random.random_range(0..3)],
    };
    Message {
        sender,
        term: Term(random_number(random)),
        body: random_body(random),
    }
}

fn random_body(random: &mut StdRng) -> Body {
    match random.random_range(0..16) {
        0 => Body::PreVote(random_vote_request(random)),
        1 => Body::PreVoteReply(VoteReply {
            term: Term(random_number(random)),
            granted: random.random(),
        }),
        2 => Body::Vote(random_vote_request(random)),
        3 => Body::VoteReply(VoteReply {
            term: Term(random_number(random)),
            granted: random.random(),
        }),
        4 => {
            let payloads: Vec<Bytes> = (0..random.random_range(0..5))
                .map(|_| random_payload(random))
                .collect();
            Body::Append(append_with_payloads(&payloads, random))
        }
        5 => Body::AppendReply(match random.random_range(0..3) {
            0 => AppendReply::Accepted {
                matched: Index(random_number(random)),
            },
            1 => AppendReply::Rejected {
                previous_index: Index(random_number(random)),
                hint: random_entry_id(random),
            },
            _ => AppendReply::NoSpace,
        }),
        6 => Body::Heartbeat(Heartbeat {
            commit: Index(random_number(random)),
            round: random_number(random),
            last_acknowledged: random.random::<bool>().then(|| AcknowledgedEntry {
                incarnation: Incarnation(random_number(random)),
                entry: random_entry_id(random),
            }),
            min_match_index: Index(random_number(random)),
        }),
        7 => Body::HeartbeatReply(HeartbeatReply {
            round: random_number(random),
            durable: Index(random_number(random)),
        }),
        8 => Body::Snapshot(SnapshotChunk {
            meta: random_snapshot_meta(random),
            offset: random_number(random),
            data: random_payload(random),
            checksum: random.random(),
        }),
        9 => Body::SnapshotReply(SnapshotReply {
            last: random_entry_id(random),
            next_offset: random_number(random),
            chunk_offset: random.random::<bool>().then(|| random_number(random)),
            installed: random.random::<bool>().then(|| Index(random_number(random))),
        }),
        10 => Body::Forward(
            (0..random.random_range(0..5))
                .map(|_| random_proposal(random))
                .collect(),
        ),
        11 => Body::ForwardReply(
            (0..random.random_range(0..5))
                .map(|_| random_proposal_outcome(random))
                .collect(),
        ),
        12 => Body::ReadIndex(
            (0..random.random_range(0..5))
                .map(|_| ReadId(random_number(random)))
                .collect(),
        ),
        13 => Body::ReadIndexReply(ReadIndexReply {
            ids: (0..random.random_range(0..5))
                .map(|_| ReadId(random_number(random)))
                .collect(),
            result: if random.random() {
                Ok(Index(random_number(random)))
            } else {
                Err(random_rejection(random))
            },
            requester_boot: Boot(random_number(random)),
        }),
        14 => Body::TimeoutNow,
        _ => Body::Cleared(DataLossRepaired {
            suspicion: Boot(random_number(random)),
            boot: Boot(random_number(random)),
        }),
    }
}

/// Random numbers, often small, including zero and the maximum.
fn random_number(random: &mut StdRng) -> u64 {
    match random.random_range(0..4) {
        0 => 0,
        1 => u64::MAX,
        2 => random.random(),
        _ => random.random_range(0..1000),
    }
}

fn random_payload(random: &mut StdRng) -> Bytes {
    let mut bytes = vec![0; random.random_range(0..600)];
    random.fill_bytes(&mut bytes);
    bytes.into()
}

fn random_entry_id(random: &mut StdRng) -> EntryId {
    EntryId {
        term: Term(random_number(random)),
        index: Index(random_number(random)),
    }
}

fn random_vote_request(random: &mut StdRng) -> VoteRequest {
    VoteRequest {
        term: Term(random_number(random)),
        last: random_entry_id(random),
        transfer: random.random(),
    }
}

fn append_with_payloads(payloads: &[Bytes], random: &mut StdRng) -> AppendRequest {
    let previous = EntryId {
        term: Term(3),
        index: Index(random.random_range(0..1000)),
    };
    let mut link = Checksum(random.random());
    let mut entries = Vec::new();
    for (offset, payload) in payloads.iter().enumerate() {
        let id = EntryId {
            term: Term(4),
            index: Index(previous.index.0 + 1 + offset as u64),
        };
        let kind = [EntryKind::Noop, EntryKind::Command, EntryKind::Configuration][random.random_range(0..3)];
        let entry = Entry::with_checksum(id, kind, payload.clone(), link);
        link = entry.checksum;
        entries.push(entry);
    }
    AppendRequest {
        previous,
        entries,
        commit: Index(random_number(random)),
    }
}

fn random_snapshot_meta(random: &mut StdRng) -> SnapshotMeta {
    let mut configuration = Configuration::default();
    for id in 1..=random.random_range(1..6) {
        let id = NodeId(id);
        let incarnation = Incarnation(random.random());
        configuration.members.insert(
            id,
            Member {
                id,
                incarnation,
                address: format!("node-{id}.example:9848"),
            },
        );
        match random.random_range(0..3) {
            0 => configuration.voters.insert(id),
            1 => configuration.outgoing.insert(id),
            _ => false,
        };
    }
    SnapshotMeta {
        last: random_entry_id(random),
        checksum: Checksum(random.random()),
        configuration,
        size_bytes: random_number(random),
        file_checksum: random.random(),
    }
}

fn random_proposal(random: &mut StdRng) -> Proposal {
    Proposal {
        id: ProposalId(random_number(random)),
        payload: random_payload(random),
        essential: random.random(),
    }
}

fn random_proposal_outcome(random: &mut StdRng) -> ProposalOutcome {
    let result = if random.random() {
        Ok(random_entry_id(random))
    } else {
        Err(random_rejection(random))
    };
    ProposalOutcome {
        id: ProposalId(random_number(random)),
        result,
    }
}

fn random_rejection(random: &mut StdRng) -> RejectionReason {
    let node = NodeId(random_number(random));
    let all = [
        RejectionReason::NoLeader,
        RejectionReason::NotLeader(node),
        RejectionReason::Overloaded,
        RejectionReason::LowOnSpace,
        RejectionReason::TooLarge,
        RejectionReason::Transferring,
        RejectionReason::ChangeInProgress,
        RejectionReason::TermNotCommitted,
        RejectionReason::UnknownMember(node),
        RejectionReason::OtherIncarnation(node),
        RejectionReason::AddressTaken(node),
        RejectionReason::LastVoter,
        RejectionReason::CannotLead(node),
    ];
    all[random.random_range(0..all.len())]
}
