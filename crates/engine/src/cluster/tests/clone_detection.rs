//! Detection of processes that run on a copy of a data directory.

use super::support::*;
use crate::cluster::dial::dial;
use crate::cluster::*;
use crate::shutdown::Shutdown;
use raft::{Boot, NodeId};

fn process_identity(boot: u64, process: u64) -> Identity {
    Identity {
        boot: Boot(boot),
        process,
        address: "copy:9848".to_owned(),
        ..test_identity(2)
    }
}

async fn handshake_rejection(to: &TestNode, identity: &Identity) -> Option<HandshakeRejection> {
    let credentials = Credentials::new(to.token.clone(), CallerKind::Member, identity.clone());
    match dial(
        &to.address.to_string(),
        &credentials,
        ExpectedPeer::default(),
        TEST_TIMEOUT,
    )
    .await
    {
        Ok(_) => None,
        Err(DialError::Handshake {
            source: HandshakeError::Refused(rejected),
            ..
        }) => Some(rejected),
        Err(error) => panic!("{error}"),
    }
}

#[tokio::test]
async fn cloned_node_is_rejected_while_original_responds() {
    let node = TestNode::start(1);
    let original = Shutdown::new();
    let _connection = connect_authenticated(&node, &process_identity(5, 0xa), &original).await;
    // A process that was started later on a copy of the data directory can have a higher restart counter, but is
    // still rejected.
    for copy in [
        process_identity(5, 0xb),
        process_identity(6, 0xb),
        process_identity(4, 0xb),
    ] {
        let rejected = handshake_rejection(&node, &copy).await;
        assert!(
            matches!(&rejected, Some(HandshakeRejection::DuplicateProcess { node: NodeId(2), boot: Boot(5), address, .. }) if address == "copy:9848"),
            "{rejected:?}"
        );
    }
    let (caller, reason) = node
        .wait_for_event("a refusal", |event| match event {
            PeerEvent::Rejected(caller, _, reason) => Some((caller, reason)),
            _ => None,
        })
        .await;
    let reported = boot_conflict_warning(&caller, &reason).expect("a warning");
    assert!(
        reported.contains("two processes are running as node 2"),
        "{reported}"
    );
    assert!(reported.contains("Do not remove node 2"), "{reported}");
    // The original process can always open additional connections.
    assert_eq!(handshake_rejection(&node, &process_identity(5, 0xa)).await, None);
}

#[tokio::test]
async fn restarted_node_is_accepted_and_stale_data_directory_is_rejected() {
    let node = TestNode::start(1);
    for (boot, number) in [(5, 0xa), (6, 0xb)] {
        let running = Shutdown::new();
        drop(connect_authenticated(&node, &process_identity(boot, number), &running).await);
        running.begin();
        running.wait_for_tasks(TEST_TIMEOUT).await;
    }
    for (boot, number) in [(5, 0xa), (6, 0xc), (1, 0xc)] {
        let expected = HandshakeRejection::StaleDataDirectory {
            node: NodeId(2),
            boot: Boot(boot),
            seen: Boot(6),
        };
        assert_eq!(
            handshake_rejection(&node, &process_identity(boot, number)).await,
            Some(expected)
        );
    }
    assert_eq!(handshake_rejection(&node, &process_identity(7, 0xd)).await, None);
}

/// A node restored from a copy of its data directory that predates the other members does not know them. It only
/// detects the stale directory when they connect to it.
#[tokio::test]
async fn node_with_stale_data_directory_is_notified_by_callers() {
    let member = TestNode::start(1);
    let mut setup = TestNodeConfig::new(2);
    let running = Shutdown::new();
    drop(connect_authenticated(&member, &process_identity(5, 0xa), &running).await);
    running.begin();
    running.wait_for_tasks(TEST_TIMEOUT).await;
    setup.identity = process_identity(2, 0xb);
    let old = TestNode::start_with_config(setup);
    member
        .transport
        .set_members(&membership(&[member.as_member(), old.as_member()]));
    let reported = |event| match event {
        PeerEvent::StaleDataDirectory(by, seen) => Some((by, seen)),
        _ => None,
    };
    assert_eq!(
        old.wait_for_event("being told", reported).await,
        (NodeId(1), Boot(5))
    );
}
