//! Tests of a complete node: core, log and state machine in a temporary directory, with a stub transport.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raft::{
    Body, Boot, Configuration, DiskSpaceLevel, EntryId, Incarnation, Index, Member, Message, NodeId,
    RejectionReason, Sender, Term, VoteRequest,
};
use storage::{ClusterId, DataDir, Options, Volume};

use super::{Handle, Inbox, Node, NodeParams, NodeStatus, ProposeError, Transport};
use crate::clock;
use crate::shutdown::Shutdown;
use domain::model::NamespaceId;
use domain::namespace::NamespaceFields;
use domain::state::{Command, Event, Outcome, State};

/// Timeout that is only exceeded if there is a bug.
const TEST_TIMEOUT: Duration = Duration::from_secs(20);

/// A transport that drops every message, or panics if the test requests it.
#[derive(Default)]
struct StubTransport {
    panics: AtomicBool,
}

impl Transport for StubTransport {
    fn send(&self, to: NodeId, _: Message) {
        assert!(!self.panics.load(Ordering::Relaxed), "a message to {to}");
    }

    fn set_members(&self, _: &Configuration) {}
}

struct RunningNode {
    handle: Handle,
    inbox: Inbox,
    stub: Arc<StubTransport>,
    shutdown: Shutdown,
    _dir: tempfile::TempDir,
}

impl RunningNode {
    /// Starts node 1 of a cluster with these voters.
    fn start(voters: &[u64], on_change: impl FnMut(Vec<Event>) + Send + 'static) -> RunningNode {
        let dir = tempfile::tempdir().unwrap();
        let opened = open_storage(dir.path(), voters);
        let (state, _) = State::open(opened.tables.clone()).unwrap();
        let stub = Arc::new(StubTransport::default());
        let shutdown = Shutdown::new();
        let (node, handle, inbox) = Node::start(NodeParams {
            config: raft::Config::default(),
            identity: opened.identity,
            recovered: opened.recovered,
            seed: 1,
            reader: opened.reader,
            writer: opened.writer,
            snapshots: opened.snapshots,
            state,
            transport: stub.clone(),
            compact_every_bytes: 16 << 20,
            on_change: Box::new(on_change),
            shutdown: shutdown.clone(),
        })
        .unwrap();
        drop(shutdown.spawn(node.run()));
        RunningNode {
            handle,
            inbox,
            stub,
            shutdown,
            _dir: dir,
        }
    }

    async fn create_namespace(&self, name: &str) -> Result<Outcome, ProposeError> {
        let wanted = NamespaceFields {
            id: NamespaceId::new(name),
            name: name.to_owned(),
            description: String::new(),
            now_ms: 0,
        };
        let deadline = clock::now() + TEST_TIMEOUT;
        let raise = Command::RaiseFeatureLevel(domain::state::FEATURE_LEVEL_MAX);
        let _raised = self.handle.propose(raise, deadline).await?;
        self.handle
            .propose(Command::NamespaceCreate(wanted), deadline)
            .await
    }

    async fn wait_for_failure(&self) -> String {
        let mut status = self.handle.status_changes();
        let failed = status.wait_for(|status: &Arc<NodeStatus>| status.failure.is_some());
        let status = tokio::time::timeout(TEST_TIMEOUT, failed)
            .await
            .expect("it says so")
            .unwrap();
        status.failure.clone().unwrap()
    }

    async fn stop(self) {
        self.shutdown.begin();
        assert!(self.shutdown.wait_for_tasks(TEST_TIMEOUT).await);
    }
}

fn open_storage(dir: &Path, voters: &[u64]) -> storage::OpenedStorage {
    let members = voters.iter().map(|id| {
        let member = Member {
            id: NodeId(*id),
            incarnation: Incarnation(*id),
            address: format!("node-{id}:9848"),
        };
        (member.id, member)
    });
    let configuration = Configuration {
        members: members.collect(),
        voters: voters.iter().copied().map(NodeId).collect(),
        ..Configuration::default()
    };
    let mut dir = DataDir::open(dir).unwrap();
    dir.begin_init(NodeId(1), Incarnation(1), Some(ClusterId(7)))
        .unwrap();
    dir.finish_init(ClusterId(7), Some(&configuration)).unwrap();
    let roomy = Volume {
        free_bytes: 1 << 40,
        total_bytes: 1 << 41,
    };
    let options = Options {
        space_probe: Some(Arc::new(move || Ok(roomy))),
        ..Options::default()
    };
    dir.start(options).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn single_node_writes_reads_and_stops() {
    let node = RunningNode::start(&[1], |_| {});
    assert_eq!(node.create_namespace("dev").await, Ok(Outcome::NamespaceDone));
    node.handle.read_index(clock::now() + TEST_TIMEOUT).await.unwrap();
    let handle = node.handle.clone();
    node.stop().await;
    let after = handle
        .propose(Command::OpenSession, clock::now() + TEST_TIMEOUT)
        .await;
    assert_eq!(after, Err(ProposeError::Stopping));
}

/// If the state machine failed silently, a leader would keep committing writes and never respond to them.
#[tokio::test(flavor = "multi_thread")]
async fn state_machine_panic_fails_node() {
    let node = RunningNode::start(&[1], |events| assert!(events.is_empty(), "a seeded fault"));
    let unanswered = node.create_namespace("dev").await;
    assert!(
        matches!(unanswered, Err(ProposeError::Unknown)),
        "it was applied, and nobody was left to say so: {unanswered:?}"
    );
    let reason = node.wait_for_failure().await;
    assert!(
        reason.contains("state machine") && reason.contains("a seeded fault"),
        "{reason}"
    );
    assert!(matches!(
        node.create_namespace("test").await,
        Err(ProposeError::Failed(_))
    ));
    node.stop().await;
}

/// If the node loop panics, the server must be notified of the failure and stop.
#[tokio::test(flavor = "multi_thread")]
async fn core_panic_fails_node() {
    let node = RunningNode::start(&[1], |_| {});
    assert!(node.create_namespace("dev").await.is_ok());
    node.stub.panics.store(true, Ordering::Relaxed);
    let question = Message {
        sender: Sender {
            id: NodeId(2),
            incarnation: Incarnation(2),
            boot: Boot(1),
            suspicion: None,
            space: DiskSpaceLevel::Ample,
        },
        term: Term(1),
        body: Body::PreVote(VoteRequest {
            term: Term(2),
            last: EntryId {
                term: Term(1),
                index: Index(1),
            },
            transfer: false,
        }),
    };
    assert!(node.inbox.deliver(vec![question]));
    let reason = node.wait_for_failure().await;
    assert!(
        reason.contains("the raft core") && reason.contains("a message to 2"),
        "{reason}"
    );
    node.stop().await;
}

/// A node that is not the leader must not report a successful leadership transfer.
#[tokio::test(flavor = "multi_thread")]
async fn non_leader_cannot_transfer_leadership() {
    let node = RunningNode::start(&[1, 2], |_| {});
    let result = node
        .handle
        .transfer(Some(NodeId(2)), clock::now() + TEST_TIMEOUT)
        .await;
    assert_eq!(result, Err(RejectionReason::NoLeader));
    node.stop().await;
}
