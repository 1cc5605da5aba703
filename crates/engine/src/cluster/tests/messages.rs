//! Message delivery, ordering, and loss reporting.

use std::sync::{Arc, Condvar, Mutex};

use bytes::Bytes;
use raft::{
    AppendRequest, Body, Checksum, Configuration, Entry, EntryId, EntryKind, Incarnation, Index, Member,
    Message, NodeId, Proposal, ProposalId, SnapshotChunk, SnapshotMeta, Term,
};
use tokio::net::TcpListener;

use super::support::*;
use crate::cluster::*;

#[tokio::test]
async fn messages_of_one_class_arrive_in_order() {
    let (first, second) = start_node_pair().await;
    for round in 0..10_000 {
        first.transport.send(second.id, first.heartbeat(round));
    }
    let received = second.receive_messages(first.id, 10_000).await;
    let sent: Vec<Message> = (0..10_000).map(|round| first.heartbeat(round)).collect();
    assert!(received == sent, "order or content is not what was sent");
    let lanes = &first.transport.peers()[0].lanes;
    assert_eq!(lanes.iter().map(|lane| lane.dropped).sum::<u64>(), 0);
}

#[tokio::test]
async fn log_entries_arrive_with_unchanged_bytes_and_checksums() {
    let (first, second) = start_node_pair().await;
    let sizes = [0, 1, 100, 70_000, raft::Config::default().entry_bytes_max];
    let mut link = Checksum(9);
    let entries = sizes.iter().enumerate().map(|(offset, size)| {
        let id = EntryId {
            term: Term(2),
            index: Index(11 + offset as u64),
        };
        let entry = Entry::with_checksum(id, EntryKind::Command, Bytes::from(vec![7; *size]), link);
        link = entry.checksum;
        entry
    });
    let append = first.message(Body::Append(AppendRequest {
        previous: EntryId {
            term: Term(2),
            index: Index(10),
        },
        entries: entries.collect(),
        commit: Index(3),
    }));
    first.transport.send(second.id, append.clone());
    assert!(
        second.receive_messages(first.id, 1).await == [append],
        "an append was changed on its way"
    );
}

#[tokio::test]
async fn large_proposal_batch_is_split_into_several_messages() {
    let (first, second) = start_node_pair().await;
    let proposals: Vec<Proposal> = (0..20)
        .map(|id| Proposal {
            id: ProposalId(id),
            payload: Bytes::from(vec![1; 1 << 20]),
            essential: id == 3,
        })
        .collect();
    first
        .transport
        .send(second.id, first.message(Body::Forward(proposals.clone())));
    let mut received = Vec::new();
    while received.len() < proposals.len() {
        for message in second.receive_messages(first.id, 1).await {
            let Body::Forward(part) = message.body else {
                panic!("not a forward")
            };
            assert!(part.len() <= 4);
            received.extend(part);
        }
    }
    assert!(received == proposals);
}

/// The connection for snapshots is opened on demand. After a failed attempt, the next message must trigger a retry.
#[tokio::test]
async fn snapshot_reaches_member_after_outage() {
    let first = TestNode::start(1);
    let listen = TestNode::start(2).stop().await;
    let away = Member {
        address: listen.to_string(),
        id: NodeId(2),
        incarnation: test_identity(2).incarnation,
    };
    first
        .transport
        .set_members(&membership(&[first.as_member(), away]));
    let is_dropped = || {
        let peers = first.transport.peers();
        let bulk = peers[0]
            .lanes
            .iter()
            .find(|lane| lane.class == MessageClass::Bulk);
        bulk.is_some_and(|lane| lane.dropped > 0)
    };
    first.transport.send(NodeId(2), first.message(snapshot_chunk(0)));
    first
        .wait_for_event("the loss of a piece", |event| {
            (matches!(event, PeerEvent::Unreachable(NodeId(2))) && is_dropped()).then_some(())
        })
        .await;
    let second = TestNode::start_with_config(TestNodeConfig {
        listen,
        ..TestNodeConfig::new(2)
    });
    second
        .transport
        .set_members(&membership(&[first.as_member(), second.as_member()]));
    let resend = async {
        loop {
            // Resend lost messages, as the raft core does.
            first.transport.send(second.id, first.message(snapshot_chunk(1)));
            first
                .wait_for_event("a loss", |event| {
                    matches!(event, PeerEvent::Unreachable(_)).then_some(())
                })
                .await;
        }
    };
    tokio::select! {
        received = second.receive_messages(first.id, 1) => assert_eq!(received[0], first.message(snapshot_chunk(1))),
        () = resend => {}
    }
}

/// A receiver that accepts no snapshot chunks delays neither heartbeats nor appends.
#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn stalled_snapshot_does_not_block_heartbeats() {
    let open = Arc::new((Mutex::new(false), Condvar::new()));
    let gate = open.clone();
    let first = TestNode::start(1);
    let second = TestNode::start_with_config(TestNodeConfig {
        hook: Some(Box::new(move |messages: &[Message]| {
            if messages
                .iter()
                .any(|message| matches!(message.body, Body::Snapshot(_)))
            {
                let (open, changed) = &*gate;
                drop(changed.wait_while(open.lock().unwrap(), |open| !*open).unwrap());
            }
        })),
        ..TestNodeConfig::new(2)
    });
    connect_nodes(&first, &second).await;
    for offset in 0..12 {
        first
            .transport
            .send(second.id, first.message(snapshot_chunk(offset)));
    }
    for round in 0..100 {
        first.transport.send(second.id, first.heartbeat(round));
    }
    let heartbeats = second.receive_messages(first.id, 100).await;
    assert!(
        heartbeats
            .iter()
            .all(|message| matches!(message.body, Body::Heartbeat(_)))
    );
    *open.0.lock().unwrap() = true;
    open.1.notify_all();
    assert_eq!(second.receive_messages(first.id, 12).await.len(), 12);
}

#[tokio::test]
async fn full_queue_drops_messages_and_reports_loss() {
    let first = TestNode::start(1);
    // Accepts connections but never responds.
    let mute = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = mute.local_addr().unwrap().to_string();
    let silent = Member {
        id: raft::NodeId(2),
        incarnation: Incarnation(1),
        address,
    };
    first
        .transport
        .set_members(&membership(&[first.as_member(), silent.clone()]));
    for offset in 0..17 {
        first
            .transport
            .send(silent.id, first.message(snapshot_chunk(offset)));
    }
    first
        .wait_for_event("the report of a loss", |event| match event {
            PeerEvent::Unreachable(peer) => (peer == silent.id).then_some(()),
            _ => None,
        })
        .await;
    let view = first.transport.peers().remove(0);
    let bulk = view
        .lanes
        .iter()
        .find(|lane| lane.class == MessageClass::Bulk)
        .unwrap();
    assert!(bulk.dropped >= 1 && bulk.queued_bytes <= 16 << 20, "{bulk:?}");
}

#[tokio::test]
async fn restarted_peer_is_reconnected() {
    let (first, second) = start_node_pair().await;
    let member = second.as_member();
    let address = second.stop().await;
    first
        .wait_for_event("the report of a break", |event| match event {
            PeerEvent::Unreachable(peer) => (peer == member.id).then_some(()),
            _ => None,
        })
        .await;
    let mut setup = TestNodeConfig {
        listen: address,
        ..TestNodeConfig::new(2)
    };
    setup.identity.boot = raft::Boot(2);
    let again = TestNode::start_with_config(setup);
    first
        .wait_for_event("the second boot", |event| match event {
            PeerEvent::Connected(peer) if peer.identity.boot == raft::Boot(2) => Some(()),
            _ => None,
        })
        .await;
    first.transport.send(again.id, first.heartbeat(7));
    assert_eq!(again.receive_messages(first.id, 1).await, [first.heartbeat(7)]);
}

#[tokio::test]
async fn moved_member_is_reached_at_new_host_and_port() {
    let (first, second) = start_node_pair().await;
    second.stop().await;
    let moved = TestNode::start(2);
    let by_name = Member {
        address: format!("localhost:{}", moved.address.port()),
        ..moved.as_member()
    };
    first
        .transport
        .set_members(&membership(&[first.as_member(), by_name]));
    first.wait_connected(&moved).await;
    first.transport.send(moved.id, first.heartbeat(1));
    assert_eq!(moved.receive_messages(first.id, 1).await, [first.heartbeat(1)]);
}

/// A new member must respond to the leader even though the leader is not yet in its local membership.
#[tokio::test]
async fn caller_outside_known_membership_gets_responses() {
    let leader = TestNode::start(1);
    let learner = TestNode::start(2);
    leader
        .transport
        .set_members(&membership(&[leader.as_member(), learner.as_member()]));
    leader.wait_connected(&learner).await;
    leader.transport.send(learner.id, leader.heartbeat(1));
    learner.receive_messages(leader.id, 1).await;
    learner.transport.send(leader.id, learner.heartbeat(2));
    assert_eq!(
        leader.receive_messages(learner.id, 1).await,
        [learner.heartbeat(2)]
    );
    assert!(learner.transport.peers()[0].is_non_member);
    learner
        .transport
        .set_members(&membership(&[leader.as_member(), learner.as_member()]));
    let peers = learner.transport.peers();
    assert_eq!((peers.len(), peers[0].is_non_member), (1, false));
}

/// After a node was removed and added again, a member that lags behind still lists the earlier incarnation.
#[tokio::test]
async fn lagging_member_responds_to_newer_incarnation() {
    let leader = TestNode::start(1);
    let lagging = TestNode::start(2);
    let earlier = Member {
        incarnation: Incarnation(1),
        ..leader.as_member()
    };
    lagging
        .transport
        .set_members(&membership(&[earlier, lagging.as_member()]));
    lagging
        .wait_for_event("the refusal", |event| match event {
            PeerEvent::RejectedBy(peer, HandshakeRejection::OtherIncarnation { expected, found, .. }) => {
                assert_eq!(
                    (peer, expected, found),
                    (leader.id, Incarnation(1), leader.identity.incarnation)
                );
                Some(())
            }
            _ => None,
        })
        .await;
    leader
        .transport
        .set_members(&membership(&[leader.as_member(), lagging.as_member()]));
    leader.wait_connected(&lagging).await;
    leader.transport.send(lagging.id, leader.heartbeat(1));
    lagging.receive_messages(leader.id, 1).await;
    lagging.transport.send(leader.id, lagging.heartbeat(2));
    assert_eq!(
        leader.receive_messages(lagging.id, 1).await,
        [lagging.heartbeat(2)]
    );
}

#[tokio::test]
async fn leaving_member_receives_queued_messages() {
    let (first, second) = start_node_pair().await;
    for round in 0..1_000 {
        first.transport.send(second.id, first.heartbeat(round));
    }
    first.transport.set_members(&membership(&[first.as_member()]));
    assert_eq!(second.receive_messages(first.id, 1_000).await.len(), 1_000);
    assert!(first.transport.peers().is_empty());
    first.transport.send(raft::NodeId(9), first.heartbeat(0));
    assert_eq!(first.transport.unroutable_message_count(), 1);
}

#[tokio::test]
async fn calls_are_authorized_by_caller_kind() {
    let node = TestNode::start(1);
    let within = TEST_TIMEOUT;
    let joiner = Identity {
        cluster_id: None,
        ..test_identity(3)
    };
    let join = Call::Join(Member {
        id: raft::NodeId(3),
        incarnation: Incarnation(1003),
        address: "a:1".into(),
    });
    let cases = [
        (CallerKind::Joiner, joiner.clone(), join.clone(), true),
        (CallerKind::Joiner, joiner, Call::Transfer(None), false),
        (
            CallerKind::Operator,
            Identity::for_cli_command(),
            Call::Status,
            true,
        ),
        (CallerKind::Operator, Identity::for_cli_command(), join, false),
        (CallerKind::Member, test_identity(2), Call::Transfer(None), true),
    ];
    for (kind, identity, call, allowed) in cases {
        let credentials = Credentials::new(node.token.clone(), kind, identity);
        let address = node.address.to_string();
        let mut client = PeerClient::connect(&address, &credentials, ExpectedPeer::default(), within)
            .await
            .unwrap();
        assert_eq!(client.server_identity().identity, node.identity);
        for _ in 0..2 {
            match client.call(&call, within).await.unwrap() {
                CallReply::Done(done) => assert!(allowed && done.cluster_id == Some(PEER_TEST_CLUSTER_ID)),
                CallReply::Refused(rejected) => {
                    assert!(!allowed && rejected.reason == CallRejectionReason::NotAllowed)
                }
                other => panic!("{other:?}"),
            }
        }
    }
}

#[tokio::test]
async fn shutdown_stops_all_tasks() {
    let (first, second) = start_node_pair().await;
    first.transport.send(second.id, first.message(snapshot_chunk(0)));
    second.receive_messages(first.id, 1).await;
    first.stop().await;
    second.stop().await;
}

fn snapshot_chunk(offset: u64) -> Body {
    Body::Snapshot(SnapshotChunk {
        meta: SnapshotMeta {
            last: EntryId {
                term: Term(1),
                index: Index(1),
            },
            checksum: Checksum(0),
            configuration: Configuration::default(),
            size_bytes: 1 << 30,
            file_checksum: 0,
        },
        offset: offset << 20,
        data: Bytes::from(vec![1; 1 << 20]),
        checksum: 0,
    })
}
