//! Encoding of calls and responses: round trips, malformed bytes, and calls from newer versions.

use raft::{DiskSpaceLevel, Incarnation};
use rand::rngs::StdRng;
use rand::{Rng, RngExt, SeedableRng};

use super::*;

#[test]
fn calls_round_trip() {
    let calls = [
        Call::Join(sample_member(3)),
        Call::Status,
        Call::Change(Change::Add(sample_member(4))),
        Call::Change(Change::Remove(NodeId(2))),
        Call::Change(Change::Readdress(sample_member(1))),
        Call::Transfer(None),
        Call::Transfer(Some(NodeId(2))),
        Call::Identify,
        Call::Query(Bytes::from_static(b"{}")),
    ];
    for call in calls {
        assert_eq!(Call::decode(&call.encode()), Ok(call));
    }
}

#[test]
fn replies_round_trip() {
    for reply in sample_replies() {
        assert_eq!(CallReply::decode(&reply.encode()), Ok(reply));
    }
}

#[test]
fn corrupt_calls_and_replies_are_rejected_without_panic() {
    for seed in 0..2_000 {
        let mut random = StdRng::seed_from_u64(seed);
        let replies = sample_replies();
        let mut bytes = replies[random.random_range(0..replies.len())].encode();
        for _ in 0..random.random_range(1..4) {
            let place = random.random_range(0..bytes.len());
            bytes[place] ^= 1 << random.random_range(0..8);
        }
        let _ = (Call::decode(&bytes), CallReply::decode(&bytes));
        random.fill_bytes(&mut bytes);
        let _ = (Call::decode(&bytes), CallReply::decode(&bytes));
    }
}

#[test]
fn unknown_call_is_distinguished_from_malformed_call() {
    assert_eq!(Call::decode(&[]), Err(CallDecodeError::Unknown));
    // An unknown protobuf field (number 99) with an empty value.
    assert_eq!(Call::decode(&[0x9a, 0x06, 0x00]), Err(CallDecodeError::Unknown));
    assert_eq!(
        CallReply::decode(&[0x9a, 0x06, 0x00]),
        Err(CallDecodeError::Unknown)
    );
    assert_eq!(Call::decode(&[0xff]), Err(CallDecodeError::Malformed));
    let nobody = Call::Join(Member {
        id: NodeId(0),
        ..sample_member(1)
    });
    assert_eq!(Call::decode(&nobody.encode()), Err(CallDecodeError::Malformed));
    let no_address = Call::Join(Member {
        address: "a\nb:1".into(),
        ..sample_member(1)
    });
    assert_eq!(
        Call::decode(&no_address.encode()),
        Err(CallDecodeError::Malformed)
    );
    let newer = pb::CallRefused {
        kind: 99,
        sentence: "because".into(),
        ..Default::default()
    };
    let newer = pb::CallReply {
        body: Some(pb::call_reply::Body::Refused(newer)),
    }
    .encode_to_vec();
    assert_eq!(
        CallReply::decode(&newer),
        Ok(CallReply::rejection(CallRejectionReason::Unavailable, "because"))
    );
}

fn sample_replies() -> Vec<CallReply> {
    let at = EntryId {
        term: Term(3),
        index: Index(8),
    };
    let whys = [
        CallRejectionReason::NotLeader(None),
        CallRejectionReason::NotLeader(Some(sample_member(2))),
        CallRejectionReason::Core(RejectionReason::OtherIncarnation(NodeId(3))),
        CallRejectionReason::Unavailable,
        CallRejectionReason::NotAllowed,
        CallRejectionReason::UnknownCall,
    ];
    let mut replies: Vec<CallReply> = whys
        .into_iter()
        .map(|reason| CallReply::rejection(reason, "a sentence"))
        .collect();
    replies.extend([
        CallReply::Done(MembershipChange::default()),
        CallReply::Answer(Bytes::from_static(b"[1]")),
        CallReply::Done(MembershipChange {
            at: Some(at),
            cluster_id: Some(ClusterId(7)),
            configuration: sample_configuration(),
        }),
        CallReply::Presence(NodeDescription {
            has_been_ready: false,
            is_local: true,
            is_switched_on: Some(false),
            has_yielded: true,
            config_count: Some(0),
            last_change_ms: Some(7),
            identity: sample_identity(),
            configuration: sample_configuration(),
        }),
        CallReply::Status(Box::new(StatusReport {
            identity: sample_identity(),
            status: sample_status(),
            space: DiskSpaceLevel::Critical,
            failure: Some("the log: a sync failed".to_owned()),
            warnings: vec!["two processes run as node 2".to_owned()],
            notices: vec!["a certificate ends".to_owned()],
            limit_usage: vec![LimitUsage::new(LimitUsage::CONNECTIONS, 3, 4)],
            dns: Some("*.nacos at 127.0.0.1:5353, for namespace public".to_owned()),
            replica_state: Some(ReplicaState::Lagging),
            quarantined_logs: vec![QuarantinedLog {
                path: "db/aside/000002-wal".to_owned(),
                last: raft::EntryId {
                    term: raft::Term(3),
                    index: raft::Index(812),
                },
            }],
            recovered_peer_warning: Some("node 3 has left".to_owned()),
            divergences: vec![Divergence {
                node: NodeId(2),
                from: vec![NodeId(1), NodeId(3)],
                from_majority: true,
                since: Index(9),
                last_equal_index: Index(7),
            }],
        })),
    ]);
    replies
}

fn sample_member(id: u64) -> Member {
    Member {
        id: NodeId(id),
        incarnation: Incarnation(100 + id),
        address: format!("node-{id}:9848"),
    }
}

fn sample_configuration() -> Configuration {
    let members = [1, 2, 3].map(|id| (NodeId(id), sample_member(id)));
    Configuration {
        members: members.into(),
        voters: [NodeId(1), NodeId(2)].into(),
        outgoing: [NodeId(2)].into(),
    }
}

fn sample_identity() -> Identity {
    Identity {
        cluster_id: Some(ClusterId(u128::MAX)),
        node_id: NodeId(2),
        incarnation: Incarnation(102),
        boot: Boot(4),
        feature_level: 1,
        address: "node-2:9848".to_owned(),
        ..Identity::for_cli_command()
    }
}

fn sample_status() -> Status {
    let peer = PeerStatus {
        id: NodeId(1),
        matched: Index(7),
        next: Index(9),
        inflight: 3,
        in_snapshot: true,
        active: true,
        suspect: true,
        space: DiskSpaceLevel::Low,
    };
    Status {
        term: Term(3),
        role: RoleKind::Leader,
        leader: Some(NodeId(2)),
        base: Index(1),
        last: Index(9),
        durable: Index(8),
        committed: Index(7),
        applied: Index(6),
        suspicion: Some(Boot(2)),
        conflict: Some(raft::LogConflict {
            index: Index(5),
            own_term: Term(1),
            leader_term: Term(2),
            leader: NodeId(2),
        }),
        configuration: sample_configuration(),
        uncommitted_bytes: 77,
        peers: vec![peer],
    }
}
