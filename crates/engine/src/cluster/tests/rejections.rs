//! Tests of rejected peer handshakes, and of the reasons reported to both nodes.

use super::support::*;
use crate::cluster::*;
use raft::{Incarnation, Member, NodeId};
use storage::ClusterId;

#[tokio::test]
async fn wrong_token_is_rejected_and_both_sides_stay_healthy() {
    let first = TestNode::start_with_config(TestNodeConfig {
        token: ClusterToken::new("other"),
        ..TestNodeConfig::new(1)
    });
    let second = TestNode::start(2);
    first
        .transport
        .set_members(&membership(&[first.as_member(), second.as_member()]));
    let reason = first
        .wait_for_event("a refusal", |event| match event {
            PeerEvent::RejectedBy(_, reason) => Some(reason),
            PeerEvent::Connected(_) => panic!("let in"),
            _ => None,
        })
        .await;
    assert_eq!(reason, HandshakeRejection::TokenWrong);
    assert_eq!(
        second
            .peer_server
            .counters()
            .admitted
            .load(std::sync::atomic::Ordering::Relaxed),
        0
    );
    let view = first.transport.peers().remove(0);
    assert!(view.last_error.unwrap().contains("RNACOS_CLUSTER_TOKEN"));
    let third = TestNode::start(3);
    connect_nodes(&second, &third).await;
}

#[tokio::test]
async fn server_without_token_accepts_only_local_callers() {
    let unset = || TestNodeConfig {
        token: ClusterToken::unset(),
        ..TestNodeConfig::new(1)
    };
    let near = TestNode::start_with_config(unset());
    assert!(connect_as_operator(&near, ClusterToken::unset()).await.is_ok());
    let far = TestNode::start_with_config(TestNodeConfig {
        is_local: treat_every_address_as_remote,
        ..unset()
    });
    for token in [ClusterToken::unset(), ClusterToken::new("secret")] {
        let error = connect_as_operator(&far, token).await.err().unwrap();
        assert_eq!(
            rejection_from_error(&error),
            Some(&HandshakeRejection::LoopbackOnly)
        );
        assert!(error.to_string().contains("RNACOS_CLUSTER_TOKEN"), "{error}");
    }
    // Without a token, this node does not connect to another machine either, because it could not authenticate the
    // peer.
    let credentials =
        operator_credentials(ClusterToken::unset()).with_local_address_check(treat_every_address_as_remote);
    let address = near.address.to_string();
    let error = PeerClient::connect(&address, &credentials, ExpectedPeer::default(), TEST_TIMEOUT)
        .await
        .err()
        .unwrap();
    assert!(matches!(error, DialError::TokenNeeded { .. }));
    assert!(error.to_string().contains("RNACOS_CLUSTER_TOKEN"), "{error}");
}

#[tokio::test]
async fn missing_token_is_attributed_to_correct_side() {
    let with = TestNode::start(1);
    let without = TestNode::start_with_config(TestNodeConfig {
        token: ClusterToken::unset(),
        ..TestNodeConfig::new(2)
    });
    let error = connect_as_operator(&with, ClusterToken::unset())
        .await
        .err()
        .unwrap();
    assert_eq!(
        rejection_from_error(&error),
        Some(&HandshakeRejection::TokenMissing),
        "{error:?}"
    );
    let error = connect_as_operator(&without, ClusterToken::new("secret"))
        .await
        .err()
        .unwrap();
    assert_eq!(
        rejection_from_error(&error),
        Some(&HandshakeRejection::TokenUnset)
    );
}

/// A member's address is now used by another node, or by the same node after it lost its data.
#[tokio::test]
async fn different_node_at_member_address_gets_no_messages() {
    let first = TestNode::start(1);
    let second = TestNode::start(2);
    let wrong_id = Member {
        id: NodeId(3),
        ..second.as_member()
    };
    first
        .transport
        .set_members(&membership(&[first.as_member(), wrong_id]));
    let reason = wait_for_rejection_from_peer(&first, NodeId(3)).await;
    assert_eq!(
        reason,
        HandshakeRejection::OtherNode {
            expected: NodeId(3),
            found: NodeId(2)
        }
    );
    let wrong_life = Member {
        incarnation: Incarnation(5),
        ..second.as_member()
    };
    first
        .transport
        .set_members(&membership(&[first.as_member(), wrong_life]));
    let reason = wait_for_rejection_from_peer(&first, NodeId(2)).await;
    let expected = Incarnation(5);
    assert_eq!(
        reason,
        HandshakeRejection::OtherIncarnation {
            node: NodeId(2),
            expected,
            found: Incarnation(1002)
        }
    );
}

/// When a member of an existing cluster connects to a node with an empty disk, that node learns that it is already a
/// member and must not bootstrap another cluster.
#[tokio::test]
async fn bootstrapping_node_detects_it_is_member_of_existing_cluster() {
    let member = TestNode::start(1);
    let mut setup = TestNodeConfig::new(2);
    setup.identity.cluster_id = None;
    let founder = TestNode::start_with_config(setup);
    member
        .transport
        .set_members(&membership(&[member.as_member(), founder.as_member()]));
    let (caller, target, reason) = wait_for_rejected_caller(&founder).await;
    assert_eq!(
        (caller.kind, caller.identity.cluster_id),
        (CallerKind::Member, Some(PEER_TEST_CLUSTER_ID))
    );
    assert_eq!(
        (target.node_id, target.cluster_id),
        (Some(NodeId(2)), Some(PEER_TEST_CLUSTER_ID))
    );
    assert!(matches!(
        reason,
        HandshakeRejection::NotFormed { node: NodeId(2), .. }
    ));
    assert!(matches!(
        wait_for_rejection_from_peer(&member, NodeId(2)).await,
        HandshakeRejection::NotFormed { .. }
    ));
}

#[tokio::test]
async fn node_detects_it_is_listed_as_member_of_another_cluster() {
    let member = TestNode::start(1);
    let mut setup = TestNodeConfig::new(2);
    setup.identity.cluster_id = Some(ClusterId(0xbad));
    let other = TestNode::start_with_config(setup);
    member
        .transport
        .set_members(&membership(&[member.as_member(), other.as_member()]));
    let (caller, target, reason) = wait_for_rejected_caller(&other).await;
    assert_eq!(
        (caller.identity.cluster_id, target.node_id),
        (Some(PEER_TEST_CLUSTER_ID), Some(NodeId(2)))
    );
    assert!(matches!(reason, HandshakeRejection::OtherCluster { .. }));
    let expected = HandshakeRejection::OtherCluster {
        ours: Some(PEER_TEST_CLUSTER_ID),
        theirs: Some(ClusterId(0xbad)),
        node: NodeId(2),
    };
    assert_eq!(wait_for_rejection_from_peer(&member, NodeId(2)).await, expected);
}

#[tokio::test]
async fn non_peer_port_is_reported() {
    let shutdown = crate::shutdown::Shutdown::new();
    let address = std::net::SocketAddr::from(([127, 0, 0, 1], 0));
    let listener = crate::listener::Listener::bind(address, Default::default()).unwrap();
    let address = listener.local_address().to_string();
    listener.serve_until_shutdown(
        None,
        std::sync::Arc::new(crate::listener::UnimplementedHandler),
        &shutdown,
    );
    let credentials = operator_credentials(ClusterToken::new("secret"));
    let error = PeerClient::connect(&address, &credentials, ExpectedPeer::default(), TEST_TIMEOUT)
        .await
        .err()
        .unwrap();
    assert!(
        matches!(
            error,
            DialError::Handshake {
                source: HandshakeError::NoAcceptor,
                ..
            }
        ),
        "{error:?}"
    );
    shutdown.begin();
    let error = PeerClient::connect("127.0.0.1:1", &credentials, ExpectedPeer::default(), TEST_TIMEOUT)
        .await
        .err();
    assert!(matches!(error, Some(DialError::Connect { .. })), "{error:?}");
    let error = PeerClient::connect(
        "nowhere.invalid:1",
        &credentials,
        ExpectedPeer::default(),
        TEST_TIMEOUT,
    )
    .await
    .err();
    assert!(matches!(error, Some(DialError::Resolve { .. })), "{error:?}");
}

/// A peer that restarts closes the connection. An attacker could do the same, to force plaintext.
#[tokio::test]
async fn closed_connection_is_temporary_and_causes_no_attempt_in_plaintext() {
    use tokio::io::AsyncReadExt as _;

    const TLS_HANDSHAKE_RECORD: u8 = 22;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (sender, mut first_bytes) = tokio::sync::mpsc::channel(16);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            sender.send(stream.read_u8().await.unwrap()).await.unwrap();
        }
    });
    let tls = crate::tls::peer::PeerTls { required: false };
    let credentials = operator_credentials(ClusterToken::for_cli_command("", Some(tls)));

    for _ in 0..3 {
        let connecting = PeerClient::connect(&address, &credentials, ExpectedPeer::default(), TEST_TIMEOUT);
        let error = connecting.await.err();
        assert!(matches!(error, Some(DialError::NoAcceptor { .. })), "{error:?}");
        assert_eq!(first_bytes.try_recv(), Ok(TLS_HANDSHAKE_RECORD));
        assert!(first_bytes.is_empty());
    }
}

fn operator_credentials(token: ClusterToken) -> Credentials {
    Credentials::new(token, CallerKind::Operator, Identity::for_cli_command())
}

async fn connect_as_operator(to: &TestNode, token: ClusterToken) -> Result<PeerClient, DialError> {
    PeerClient::connect(
        &to.address.to_string(),
        &operator_credentials(token),
        ExpectedPeer::default(),
        TEST_TIMEOUT,
    )
    .await
}

fn rejection_from_error(error: &DialError) -> Option<&HandshakeRejection> {
    match error {
        DialError::Handshake {
            source: HandshakeError::Refused(rejected),
            ..
        } => Some(rejected),
        _ => None,
    }
}

async fn wait_for_rejection_from_peer(node: &TestNode, by: NodeId) -> HandshakeRejection {
    node.wait_for_event("a refusal", |event| match event {
        PeerEvent::RejectedBy(peer, reason) if peer == by => Some(reason),
        _ => None,
    })
    .await
}

async fn wait_for_rejected_caller(node: &TestNode) -> (PeerIdentity, ExpectedPeer, HandshakeRejection) {
    node.wait_for_event("someone to be turned away", |event| match event {
        PeerEvent::Rejected(caller, target, reason) => Some((caller, target, reason)),
        _ => None,
    })
    .await
}
