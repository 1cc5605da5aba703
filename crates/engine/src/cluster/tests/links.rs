//! Tests of bidirectional peer streams (links) over loopback sockets: which side connects, which frames arrive, and
//! how links end.

mod support;

use std::sync::atomic::Ordering;

use bytes::Bytes;
use h2::Reason;
use http::StatusCode;
use raft::{Incarnation, NodeId};

use self::support::*;
use super::support::*;
use crate::cluster::link::{DISTRO_PATH, FORWARD_PATH};
use crate::cluster::*;

use LinkKind::{Distro, Forward};

#[tokio::test]
async fn each_member_pair_has_one_link_per_kind() {
    let nodes = [
        LinkTestNode::start(1),
        LinkTestNode::start(2),
        LinkTestNode::start(3),
    ];
    let members = nodes.each_ref().map(|linked| linked.node.as_member());
    nodes
        .iter()
        .for_each(|linked| linked.set_members(&membership(&members)));
    // Send nothing until all links are established: waiting for a link's open event discards the frame events before
    // it.
    let mut links = Vec::new();
    for linked in &nodes {
        for _ in 0..4 {
            let link = linked.wait_for_event("a link", |reported| match reported {
                LinkEvent::Opened(_, _, link) => Some(link),
                _ => None,
            });
            links.push((linked.node.id, link.await));
        }
    }
    for (id, link) in &links {
        let hello = format!("{:?} from {id} to {}", link.kind(), link.peer());
        link.send(hello.into()).unwrap();
    }
    for linked in &nodes {
        let mut heard = Vec::new();
        while heard.len() < 4 {
            let frame = linked.wait_for_event("a frame", |reported| match reported {
                LinkEvent::Received(_, _, frame) => Some(frame),
                _ => None,
            });
            heard.push(String::from_utf8(frame.await.to_vec()).unwrap());
        }
        heard.sort();
        let peers = || {
            nodes
                .iter()
                .map(|other| other.node.id)
                .filter(|id| *id != linked.node.id)
        };
        let expected = LinkKind::ALL
            .into_iter()
            .flat_map(|kind| peers().map(move |peer| format!("{kind:?} from {peer} to {}", linked.node.id)));
        assert_eq!(heard, expected.collect::<Vec<_>>());
        assert_eq!(linked.links().link_statuses().len(), 4);
        assert_eq!(linked.links().counts().opened.load(Ordering::Relaxed), 4);
    }
}

#[tokio::test]
async fn frames_of_any_size_arrive_in_order_in_both_directions() {
    let pair = start_connected_pair().await;
    let here = &pair.first_links[&Distro];
    let there = &pair.second_links[&Distro];
    let sizes = (0..2_000).map(|number| match number % 100 {
        7 => 0,
        50 => 20_000,
        _ if number == 1_234 => 20 << 20,
        small => small,
    });
    let frames: Vec<Bytes> = sizes
        .enumerate()
        .map(|(number, size)| Bytes::from(vec![number as u8; size]))
        .collect();
    for frame in &frames {
        here.send(frame.clone()).unwrap();
        there.send(frame.clone()).unwrap();
    }
    assert!(pair.second.receive_frames(there, frames.len()).await == frames);
    assert!(pair.first.receive_frames(here, frames.len()).await == frames);
    assert_eq!((here.queued_bytes(), there.queued_bytes()), (0, 0));
}

/// When the queue of a link is full, the sender gets an error, no accepted frame is lost, and links of the other kind
/// continue.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn full_link_returns_error_without_blocking_other_links() {
    let pair = start_connected_pair().await;
    let here = &pair.first_links[&Forward];
    pair.second.recorder.block_frames(Some(Forward));
    let mut taken = 0;
    // The flow-control window and the socket buffers fill up before the queue does.
    while here.send(numbered_frame(taken)) == Ok(()) {
        taken += 1;
        tokio::task::yield_now().await;
        assert!(taken < 10_000, "nothing is bounded");
    }
    assert!(here.queued_bytes() <= 8 << 20, "{} bytes", here.queued_bytes());
    pair.first_links[&Distro].send("past it".into()).unwrap();
    assert_eq!(
        pair.second.receive_frames(&pair.second_links[&Distro], 1).await,
        ["past it"]
    );
    pair.second.recorder.block_frames(None);
    // Earlier `wait_for_event` calls have already consumed some of the events.
    let last = pair
        .second
        .wait_for_event("the last frame", |reported| match reported {
            LinkEvent::Received(Forward, _, frame) if frame == numbered_frame(taken - 1) => Some(()),
            LinkEvent::Closed(..) => panic!("it closed"),
            _ => None,
        });
    last.await;
    let received = pair.second.links().counts().received.load(Ordering::Relaxed);
    assert_eq!(received, taken as u64 + 1);
    assert_eq!(here.send(Bytes::new()), Ok(()), "there is room again");
}

#[tokio::test]
async fn closed_link_is_reestablished() {
    let mut pair = start_connected_pair().await;
    for kind in LinkKind::ALL {
        pair.first_links[&kind].close();
        assert_eq!(pair.first_links[&kind].send(Bytes::new()), Err(FrameRejected));
        pair.wait_for_reconnect(kind).await;
        pair.second_links[&kind].close();
        pair.wait_for_reconnect(kind).await;
    }
}

/// A malformed frame ends its link, whichever side receives it. The frames before it are processed.
#[tokio::test]
async fn malformed_frame_closes_only_its_link() {
    let mut pair = start_connected_pair().await;
    for round in 1..=2 {
        let here = &pair.first_links[&Forward];
        let there = &pair.second_links[&Forward];
        for frame in ["good", "nonsense", "never told"] {
            here.send(frame.into()).unwrap();
        }
        assert_eq!(pair.second.receive_frames(there, 1).await, ["good"]);
        pair.wait_for_reconnect(Forward).await;
        let counted = pair.second.links().counts().malformed.load(Ordering::Relaxed);
        assert_eq!(counted, round);
        pair.second_links[&Forward].send("nonsense".into()).unwrap();
        pair.wait_for_reconnect(Forward).await;
        let counted = pair.first.links().counts().malformed.load(Ordering::Relaxed);
        assert_eq!(counted, round);
    }
    assert_eq!(
        pair.first.links().link_statuses()[0].id,
        pair.first_links[&Distro].id()
    );
}

#[tokio::test]
async fn oversized_frame_closes_link() {
    let node = node_with_unreachable_member(&test_identity(1)).await;
    let (response, mut stream) = request_link(&node, &test_identity(1), DISTRO_PATH).await;
    assert_eq!(response.status(), StatusCode::OK);
    let link = node.wait_until_opened(Distro, NodeId(1)).await;
    stream
        .send_data(Bytes::from_static(b"\0\0\0\x02ok\x04\0\0\x01"), false)
        .unwrap();
    assert_eq!(node.receive_frames(&link, 1).await, ["ok"]);
    node.wait_until_closed(&link).await;
    let error = response
        .into_body()
        .data()
        .await
        .expect("a reset")
        .expect_err("a reset");
    assert_eq!(error.reason(), Some(Reason::PROTOCOL_ERROR));
    assert_eq!(node.links().counts().malformed.load(Ordering::Relaxed), 1);
}

/// After a restart, a process opens a link while the previous one still exists on the other side.
#[tokio::test]
async fn newer_link_replaces_older_link() {
    let node = node_with_unreachable_member(&test_identity(1)).await;
    let (older, _stream) = request_link(&node, &test_identity(1), FORWARD_PATH).await;
    let older_link = node.wait_until_opened(Forward, NodeId(1)).await;
    let (_newer, mut stream) = request_link(&node, &test_identity(1), FORWARD_PATH).await;
    match node.next_event("the end of the older one").await {
        LinkEvent::Closed(Forward, NodeId(1), id) => assert_eq!(id, older_link.id()),
        other => panic!("{other:?}"),
    }
    let newer_link = node.wait_until_opened(Forward, NodeId(1)).await;
    assert!(newer_link.id() > older_link.id());
    assert!(older.into_body().data().await.expect("a reset").is_err());
    stream
        .send_data(Bytes::from_static(b"\0\0\0\x02ok"), false)
        .unwrap();
    assert_eq!(node.receive_frames(&newer_link, 1).await, ["ok"]);
    assert_eq!(older_link.send(Bytes::new()), Err(FrameRejected));
}

/// Only the member with the lower ID may open a link.
#[tokio::test]
async fn only_member_with_lower_id_may_open_link() {
    let node = node_with_unreachable_member(&test_identity(1)).await;
    let earlier = Identity {
        incarnation: Incarnation(1),
        ..test_identity(1)
    };
    for stranger in [test_identity(7), test_identity(3), earlier] {
        let (response, _stream) = request_link(&node, &stranger, DISTRO_PATH).await;
        assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE, "{stranger:?}");
    }
    for kind in [CallerKind::Joiner, CallerKind::Operator] {
        let credentials = Credentials::new(node.node.token.clone(), kind, test_identity(1));
        let (response, _stream) = request_link_with_credentials(&node, &credentials, DISTRO_PATH).await;
        assert_eq!(response.headers()["grpc-status"], "12");
    }
    assert!(node.links().link_statuses().is_empty());
}

/// Frames that were already read or buffered when a link is reset are not delivered; the next link works.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn reset_discards_buffered_frames() {
    let mut pair = start_connected_pair().await;
    for resetting in [1, 2] {
        let (of, sender, receiver, link) = match resetting {
            1 => (&pair.first, &pair.second_links, &pair.first, &pair.first_links),
            _ => (&pair.second, &pair.first_links, &pair.second, &pair.second_links),
        };
        receiver.recorder.block_frames(Some(Forward));
        sender[&Forward].send("handed on".into()).unwrap();
        for _ in 0..100 {
            sender[&Forward].send("waits".into()).unwrap();
        }
        assert_eq!(receiver.receive_frames(&link[&Forward], 1).await, ["handed on"]);
        // Reset while the service is blocked on the first frame and the other frames are still buffered.
        of.links().reset(Forward);
        assert_eq!(link[&Forward].send(Bytes::new()), Err(FrameRejected));
        receiver.recorder.block_frames(None);
        match receiver.next_event("the end").await {
            LinkEvent::Closed(Forward, _, id) => assert_eq!(id, link[&Forward].id()),
            other => panic!("{other:?}"),
        }
        // The node that did not reset must also see the link close; it may have noticed first.
        match resetting {
            1 => pair.second.wait_until_closed(&pair.second_links[&Forward]).await,
            _ => pair.first.wait_until_closed(&pair.first_links[&Forward]).await,
        }
        pair.wait_for_new_link(Forward).await;
        let ids = pair.first.links().link_statuses();
        assert_eq!(ids[0].id, pair.first_links[&Distro].id(), "the other kind stays");
    }
}

/// A node that was suspended processes no frame received in the meantime, whether or not it has reset its links.
#[tokio::test]
async fn suspended_node_delivers_no_frames() {
    let mut pair = start_connected_pair().await;
    for late in [1, 2] {
        let (notes, sender) = match late {
            1 => (&pair.first.recorder, &pair.second_links),
            _ => (&pair.second.recorder, &pair.first_links),
        };
        notes.is_suspended.store(true, Ordering::SeqCst);
        sender[&Forward].send("too late".into()).unwrap();
        match late {
            1 => {
                pair.first
                    .expect_close_without_frames(&pair.first_links[&Forward])
                    .await
            }
            _ => {
                pair.second
                    .expect_close_without_frames(&pair.second_links[&Forward])
                    .await
            }
        }
        notes.is_suspended.store(false, Ordering::SeqCst);
        match late {
            1 => pair.second.wait_until_closed(&pair.second_links[&Forward]).await,
            _ => pair.first.wait_until_closed(&pair.first_links[&Forward]).await,
        }
        pair.wait_for_new_link(Forward).await;
    }
    // The node does not send its queued frames either.
    pair.first.recorder.is_suspended.store(true, Ordering::SeqCst);
    pair.first_links[&Forward].send("too late".into()).unwrap();
    pair.second
        .expect_close_without_frames(&pair.second_links[&Forward])
        .await;
    assert!(
        pair.first
            .links()
            .counts()
            .closed_after_suspension
            .load(Ordering::Relaxed)
            >= 2
    );
}

/// A link that was being established during a reset is not completed, since its peer may have sent frames on it before.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn link_opened_before_reset_is_not_established() {
    let node = node_with_unreachable_member(&test_identity(1)).await;
    let (_older, mut stream) = request_link(&node, &test_identity(1), FORWARD_PATH).await;
    let older = node.wait_until_opened(Forward, NodeId(1)).await;
    node.recorder.block_frames(Some(Forward));
    stream
        .send_data(Bytes::from_static(b"\0\0\0\x02ok"), false)
        .unwrap();
    assert_eq!(node.receive_frames(&older, 1).await, ["ok"]);
    // The service is blocked, so the older link cannot finish closing and the newer link has to wait.
    let (newer, mut stream) = request_link(&node, &test_identity(1), FORWARD_PATH).await;
    stream
        .send_data(Bytes::from_static(b"\0\0\0\x02no"), false)
        .unwrap();
    node.links().reset(Forward);
    node.recorder.block_frames(None);
    node.wait_until_closed(&older).await;
    let end = newer
        .into_body()
        .data()
        .await
        .expect("a reset")
        .expect_err("a reset");
    assert_eq!(end.reason(), Some(Reason::CANCEL));
    let (_newest, mut stream) = request_link(&node, &test_identity(1), FORWARD_PATH).await;
    match node.next_event("the newest").await {
        LinkEvent::Opened(Forward, _, newest) => {
            stream
                .send_data(Bytes::from_static(b"\0\0\0\x02ok"), false)
                .unwrap();
            assert_eq!(node.receive_frames(&newest, 1).await, ["ok"]);
        }
        other => panic!("{other:?}"),
    }
}

/// When a connection is cut or becomes unresponsive, both sides detect it, and new links are established once the
/// network recovers.
#[tokio::test]
async fn both_sides_detect_cut_and_unresponsive_connections() {
    let ways = [TestProxy::new().await, TestProxy::new().await];
    let nodes = [(1, &ways[0]), (2, &ways[1])].map(|(id, way)| {
        let linked = LinkTestNode::start_with_config(TestNodeConfig {
            advertised: Some(way.address.clone()),
            ..TestNodeConfig::new(id)
        });
        way.set_upstream(&linked.node);
        linked
    });
    let [first, second] = nodes;
    let mut pair = connect_pair(first, second).await;
    for state in [ProxyState::Cut, ProxyState::Blackhole] {
        ways.iter().for_each(|way| way.set_state(state));
        pair.first.wait_until_all_closed(&pair.first_links).await;
        pair.second.wait_until_all_closed(&pair.second_links).await;
        assert!(
            pair.first.links().link_statuses().is_empty() && pair.second.links().link_statuses().is_empty()
        );
        ways.iter().for_each(|way| way.set_state(ProxyState::Forwarding));
        pair.first_links = pair.first.wait_for_both_links(pair.second.node.id).await;
        pair.second_links = pair.second.wait_for_both_links(pair.first.node.id).await;
        pair.first_links[&Distro].send("again".into()).unwrap();
        assert_eq!(
            pair.second.receive_frames(&pair.second_links[&Distro], 1).await,
            ["again"]
        );
    }
    ways.into_iter().for_each(|way| way.shutdown.begin());
}

/// A paused member does not notice that time has passed, so the receiver must make it drop its queued messages.
#[tokio::test]
async fn streams_of_an_unresponsive_member_are_reset() {
    let way = TestProxy::new().await;
    let first = TestNode::start(1);
    let second = TestNode::start_with_config(TestNodeConfig {
        advertised: Some(way.address.clone()),
        ..TestNodeConfig::new(2)
    });
    way.set_upstream(&second);
    let members = membership(&[first.as_member(), second.as_member()]);
    first.transport.set_members(&members);
    second.transport.set_members(&members);
    second.wait_connected(&first).await;
    first
        .wait_for_event("a connection through the proxy", |event| match event {
            PeerEvent::Connected(peer) if peer.remote.to_string() == way.address => Some(()),
            _ => None,
        })
        .await;

    // Only the connections that the first node has opened are affected.
    way.set_state(ProxyState::Blackhole);
    second
        .wait_for_event("the report of a loss", |event| {
            matches!(event, PeerEvent::Unreachable(peer) if peer == first.id).then_some(())
        })
        .await;
    second.wait_connected(&first).await;
    second.transport.send(first.id, second.heartbeat(1));
    assert_eq!(first.receive_messages(second.id, 1).await, [second.heartbeat(1)]);
    way.shutdown.begin();
}

#[tokio::test]
async fn links_track_membership_and_address_changes() {
    let ConnectedNodePair {
        first,
        second,
        first_links,
        second_links,
    } = start_connected_pair().await;
    let first_member = first.node.as_member();
    let second_member = second.node.as_member();
    second.set_members(&membership(std::slice::from_ref(&second_member)));
    second.wait_until_closed(&second_links[&Distro]).await;
    first.wait_until_closed(&first_links[&Distro]).await;
    second.set_members(&membership(&[first_member.clone(), second_member.clone()]));
    let first_links = first.wait_until_opened(Distro, second.node.id).await;
    // Restart the second node at another address. The first node still lists the old address, and learns the new one
    // from the incoming connection.
    second.node.stop().await;
    first.wait_until_closed(&first_links).await;
    let moved = LinkTestNode::start(2);
    assert_ne!(moved.node.address, second_member.address.parse().unwrap());
    moved.set_members(&membership(&[first_member.clone(), moved.node.as_member()]));
    let second_links = moved.wait_until_opened(Distro, first.node.id).await;
    let first_links = first.wait_until_opened(Distro, moved.node.id).await;
    first_links.send("there you are".into()).unwrap();
    assert_eq!(moved.receive_frames(&second_links, 1).await, ["there you are"]);
    // No node connects to a member that has left the cluster.
    first.set_members(&membership(&[first_member]));
    first.wait_until_closed(&first_links).await;
    moved.wait_until_closed(&second_links).await;
    assert!(first.links().link_statuses().is_empty());
}

#[tokio::test]
async fn shutdown_closes_links_and_notifies_service() {
    let ConnectedNodePair { first, second, .. } = start_connected_pair().await;
    let notes = [first.recorder.clone(), second.recorder.clone()];
    first.node.stop().await;
    second.node.stop().await;
    for notes in notes {
        assert!(notes.open.lock().unwrap().is_empty());
    }
}

/// Prints a measurement: `cargo test --release -p engine --lib throughput_of_links -- --nocapture`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn throughput_of_links() {
    const BENCHMARK_FRAME_COUNT: usize = 200_000;
    const FRAMES_IN_FLIGHT_MAX: usize = 10_000;
    let pair = start_connected_pair().await;
    let here = &pair.first_links[&Forward];
    let there = &pair.second_links[&Forward];
    let frame = Bytes::from_static(&[7; 200]);
    let started = crate::clock::now();
    let mut sent = 0;
    let mut received = 0;
    while received < BENCHMARK_FRAME_COUNT {
        while sent < BENCHMARK_FRAME_COUNT && sent < received + FRAMES_IN_FLIGHT_MAX {
            here.send(frame.clone()).unwrap();
            sent += 1;
        }
        received += pair.second.receive_frames(there, 1).await.len();
    }
    let rate = BENCHMARK_FRAME_COUNT as f64 / started.elapsed().as_secs_f64();
    eprintln!("{rate:.0} frames of 200 bytes per second");
    let started = crate::clock::now();
    for _ in 0..1_000 {
        here.send(frame.clone()).unwrap();
        pair.second.receive_frames(there, 1).await;
        there.send(frame.clone()).unwrap();
        pair.first.receive_frames(here, 1).await;
    }
    eprintln!("{:?} for a frame and its answer", started.elapsed() / 1_000);
}
