//! All possible results of a handshake, tested without sockets.

use raft::{Boot, Incarnation, NodeId};
use storage::ClusterId;

use super::*;

const HANDSHAKE_CLUSTER_ID: ClusterId = ClusterId(0xc1);

#[test]
fn both_sides_learn_peer_identity() {
    let token = ClusterToken::new("secret");
    let (verdict, response) = run_handshake(
        &token,
        &token,
        CallerKind::Member,
        &node_identity(1),
        ExpectedPeer::default(),
        &node_identity(2),
    );
    assert_eq!(verdict.result, Ok(PEER_PROTOCOL_VERSION));
    assert_eq!(
        verdict.caller,
        Some((CallerKind::Member, node_identity(1), ExpectedPeer::default()))
    );
    assert_eq!(response, Ok((PEER_PROTOCOL_VERSION, node_identity(2))));
}

#[test]
fn wrong_or_missing_token_is_reported_before_parsing() {
    let set = ClusterToken::new("secret");
    let unset = ClusterToken::unset();
    let cases = [
        (
            ClusterToken::new("guess"),
            set.clone(),
            HandshakeRejection::TokenWrong,
        ),
        (unset.clone(), set.clone(), HandshakeRejection::TokenMissing),
        (set, unset, HandshakeRejection::TokenUnset),
    ];
    for (caller, server, expected) in cases {
        let (verdict, response) = run_handshake(
            &caller,
            &server,
            CallerKind::Member,
            &node_identity(1),
            ExpectedPeer::default(),
            &node_identity(2),
        );
        assert_eq!(verdict.caller, None);
        assert_eq!(verdict.result, Err(expected.clone()));
        assert_eq!(response, Err(HandshakeError::Refused(expected)));
    }
}

#[test]
fn authenticated_but_malformed_hello_is_rejected() {
    let token = ClusterToken::new("secret");
    let challenge = fresh_nonce();
    for hello in [&b"\xff\xff"[..], b""] {
        let hello = Bytes::copy_from_slice(hello);
        let proof = token.caller_proof(&challenge, &hello);
        let verdict = verify_hello(&token, &node_identity(2), &challenge, &proof, &hello);
        assert_eq!(verdict.result, Err(HandshakeRejection::Malformed));
    }
}

#[test]
fn hello_is_invalid_for_another_challenge() {
    let token = ClusterToken::new("secret");
    let (frame, _) = ClientHandshake::respond(
        &token,
        fresh_nonce(),
        CallerKind::Member,
        &node_identity(1),
        ExpectedPeer::default(),
    );
    let Frame::Hello(proof, hello) = frame else {
        panic!("not a hello")
    };
    let verdict = verify_hello(&token, &node_identity(2), &fresh_nonce(), &proof, &hello);
    assert_eq!(verdict.result, Err(HandshakeRejection::TokenWrong));
}

#[test]
fn reflected_handshake_proof_is_rejected() {
    let token = ClusterToken::new("secret");
    let challenge = fresh_nonce();
    let (frame, caller) = ClientHandshake::respond(
        &token,
        challenge,
        CallerKind::Member,
        &node_identity(1),
        ExpectedPeer::default(),
    );
    let Frame::Hello(proof, hello) = frame else {
        panic!("not a hello")
    };
    assert_eq!(
        caller.verify(Frame::Response(proof, hello)),
        Err(HandshakeError::ServerUnauthenticated)
    );
    let forged = pb::Answer {
        body: Some(pb::answer::Body::Welcome(pb::Welcome::default())),
    };
    let forged = Bytes::from(forged.encode_to_vec());
    assert_eq!(
        caller.verify(Frame::Response([0; 32], forged)),
        Err(HandshakeError::ServerUnauthenticated)
    );
}

/// Identities differ if an address was reused, a data directory was restored elsewhere, or a node lost its
/// data.
#[test]
fn identity_mismatch_is_rejected_with_reason() {
    let incarnation = |of: u64| Some(Incarnation(of));
    let target = |node_id, incarnation| ExpectedPeer {
        cluster_id: Some(HANDSHAKE_CLUSTER_ID),
        node_id: Some(node_id),
        incarnation,
        ..ExpectedPeer::default()
    };
    let mut stranger = node_identity(1);
    stranger.cluster_id = Some(ClusterId(0xbad));
    let mut outside = node_identity(1);
    outside.cluster_id = None;
    let cases = [
        (
            node_identity(1),
            target(NodeId(3), None),
            HandshakeRejection::OtherNode {
                expected: NodeId(3),
                found: NodeId(2),
            },
        ),
        (
            node_identity(1),
            target(NodeId(2), incarnation(9)),
            HandshakeRejection::OtherIncarnation {
                node: NodeId(2),
                expected: Incarnation(9),
                found: Incarnation(102),
            },
        ),
        (
            stranger,
            ExpectedPeer {
                cluster_id: Some(ClusterId(0xbad)),
                ..ExpectedPeer::default()
            },
            HandshakeRejection::OtherCluster {
                ours: Some(ClusterId(0xbad)),
                theirs: Some(HANDSHAKE_CLUSTER_ID),
                node: NodeId(2),
            },
        ),
        (
            node_identity(2),
            target(NodeId(2), None),
            HandshakeRejection::SameNode(NodeId(2)),
        ),
    ];
    let token = ClusterToken::new("secret");
    for (caller, target, expected) in cases {
        let (verdict, response) = run_handshake(
            &token,
            &token,
            CallerKind::Member,
            &caller,
            target,
            &node_identity(2),
        );
        assert_eq!(verdict.result, Err(expected.clone()));
        assert_eq!(
            verdict.caller,
            Some((CallerKind::Member, caller, target)),
            "the owner is told who came"
        );
        assert_eq!(response, Err(HandshakeError::Refused(expected)));
    }
    let (verdict, _) = run_handshake(
        &token,
        &token,
        CallerKind::Member,
        &outside,
        ExpectedPeer::default(),
        &node_identity(2),
    );
    assert!(matches!(
        verdict.result,
        Err(HandshakeRejection::OtherCluster { .. })
    ));
}

#[test]
fn node_without_cluster_rejects_callers_but_learns_their_identity() {
    let token = ClusterToken::new("secret");
    let mut founder = node_identity(2);
    founder.cluster_id = None;
    let target = ExpectedPeer {
        cluster_id: Some(HANDSHAKE_CLUSTER_ID),
        node_id: Some(NodeId(2)),
        incarnation: None,
        ..ExpectedPeer::default()
    };
    let (verdict, response) = run_handshake(
        &token,
        &token,
        CallerKind::Member,
        &node_identity(1),
        target,
        &founder,
    );
    let expected = HandshakeRejection::NotFormed {
        node: NodeId(2),
        incarnation: Incarnation(102),
        has_backups: false,
    };
    assert_eq!(verdict.result, Err(expected.clone()));
    assert_eq!(
        verdict.caller,
        Some((CallerKind::Member, node_identity(1), target))
    );
    assert_eq!(response, Err(HandshakeError::Refused(expected)));
}

#[test]
fn joining_nodes_and_cli_commands_need_no_cluster_id() {
    let token = ClusterToken::new("secret");
    let mut joiner = node_identity(3);
    joiner.cluster_id = None;
    for (kind, caller) in [
        (CallerKind::Joiner, joiner),
        (CallerKind::Operator, Identity::for_cli_command()),
    ] {
        let (verdict, response) = run_handshake(
            &token,
            &token,
            kind,
            &caller,
            ExpectedPeer::default(),
            &node_identity(2),
        );
        assert_eq!(verdict.result, Ok(PEER_PROTOCOL_VERSION));
        assert_eq!(response, Ok((PEER_PROTOCOL_VERSION, node_identity(2))));
    }
}

#[test]
fn node_below_floor_is_rejected_in_both_directions() {
    let token = ClusterToken::new("secret");
    let run = |kind, caller: &Identity, server: &Identity| {
        let (_, response) = run_handshake(&token, &token, kind, caller, ExpectedPeer::default(), server);
        response.map(drop)
    };
    let with_level = |feature_level| Identity {
        feature_level,
        ..node_identity(2)
    };
    let current = node_identity(1);
    for level in FEATURE_LEVEL_MIN..FEATURE_LEVEL_FLOOR {
        let old = with_level(level);
        let node = old.node_id;
        let too_old = Err(HandshakeError::Refused(HandshakeRejection::TooOld {
            node,
            level,
        }));
        for kind in [CallerKind::Member, CallerKind::Joiner] {
            assert_eq!(run(kind, &old, &current), too_old);
            assert_eq!(run(kind, &current, &old), too_old);
        }
        assert_eq!(
            run(CallerKind::Operator, &Identity::for_cli_command(), &old),
            Ok(())
        );
    }
    let previous = with_level(FEATURE_LEVEL_FLOOR);
    assert_eq!(run(CallerKind::Member, &previous, &current), Ok(()));
    assert_eq!(run(CallerKind::Member, &current, &previous), Ok(()));
    assert_eq!(
        run(CallerKind::Joiner, &with_level(0), &current),
        Ok(()),
        "a probe"
    );
}

#[test]
fn caller_rejects_unexpected_server() {
    let token = ClusterToken::new("secret");
    let target = ExpectedPeer {
        cluster_id: Some(HANDSHAKE_CLUSTER_ID),
        node_id: Some(NodeId(3)),
        incarnation: None,
        ..ExpectedPeer::default()
    };
    let challenge = fresh_nonce();
    let (frame, caller) =
        ClientHandshake::respond(&token, challenge, CallerKind::Member, &node_identity(1), target);
    let Frame::Hello(_, hello) = frame else {
        panic!("not a hello")
    };
    let welcome = pb::Welcome {
        version: PEER_PROTOCOL_VERSION,
        door: Some(node_identity(2).to_proto()),
    };
    let response = Bytes::from(
        pb::Answer {
            body: Some(pb::answer::Body::Welcome(welcome)),
        }
        .encode_to_vec(),
    );
    let proof = token.server_proof(&challenge, &hello, &response);
    let expected = HandshakeRejection::OtherNode {
        expected: NodeId(3),
        found: NodeId(2),
    };
    assert_eq!(
        caller.verify(Frame::Response(proof, response)),
        Err(HandshakeError::Refused(expected))
    );
}

#[test]
fn frames_decode_across_chunk_boundaries_and_garbage_is_rejected() {
    let frames = [
        Frame::Challenge([7; 32]),
        Frame::Hello([1; 32], Bytes::from_static(b"hello")),
        Frame::Response([2; 32], Bytes::new()),
        Frame::Rejected(HandshakeRejection::TokenMissing),
    ];
    for frame in frames {
        let bytes = frame.to_bytes();
        for cut in 0..bytes.len() {
            assert_eq!(
                Frame::take_from_buffer(&mut BytesMut::from(&bytes[..cut])),
                Ok(None)
            );
        }
        let mut buffer = BytesMut::from(&bytes[..]);
        buffer.extend_from_slice(b"rest");
        assert_eq!(Frame::take_from_buffer(&mut buffer), Ok(Some(frame)));
        assert_eq!(&buffer[..], b"rest");
    }
    for bad in [
        &[1, 0, 0, 0, 1, 9][..],
        &[9, 0, 0, 0, 0],
        &[2, 0xff, 0, 0, 0],
        &[2, 0, 0, 0, 3, 1, 2, 3],
    ] {
        assert_eq!(Frame::take_from_buffer(&mut BytesMut::from(bad)), Err(BadFrame));
    }
}

fn node_identity(id: u64) -> Identity {
    Identity {
        cluster_id: Some(HANDSHAKE_CLUSTER_ID),
        node_id: NodeId(id),
        incarnation: Incarnation(100 + id),
        boot: Boot(1),
        feature_level: domain::state::FEATURE_LEVEL_MAX,
        address: format!("node-{id}:9848"),
        ..Identity::for_cli_command()
    }
}

/// Runs one handshake, with the frames passed as bytes.
fn run_handshake(
    caller_token: &ClusterToken,
    door_token: &ClusterToken,
    kind: CallerKind,
    caller: &Identity,
    target: ExpectedPeer,
    server: &Identity,
) -> (HandshakeResult, Result<(u32, Identity), HandshakeError>) {
    let challenge = fresh_nonce();
    let (hello, caller) = ClientHandshake::respond(caller_token, challenge, kind, caller, target);
    let Frame::Hello(proof, hello) = round_trip(&hello) else {
        panic!("not a hello")
    };
    let verdict = verify_hello(door_token, server, &challenge, &proof, &hello);
    let response = caller.verify(round_trip(&verdict.reply));
    (verdict, response)
}

fn round_trip(frame: &Frame) -> Frame {
    Frame::take_from_buffer(&mut BytesMut::from(&frame.to_bytes()[..]))
        .unwrap()
        .unwrap()
}
