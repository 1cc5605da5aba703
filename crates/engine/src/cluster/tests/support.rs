//! A node without a raft core that records everything it receives as events.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use h2::client::SendRequest;
use raft::{
    Body, Boot, Configuration, DiskSpaceLevel, Heartbeat, Incarnation, Index, Member, Message, NodeId,
    Sender, Term,
};
use storage::ClusterId;
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::cluster::dial::{PeerConnection, dial};
use crate::cluster::*;
use crate::listener::{Limits, Listener, UnimplementedHandler};
use crate::shutdown::Shutdown;

/// Timeout for waits that normally take milliseconds, so it is only reached when a test fails.
pub(crate) const TEST_TIMEOUT: Duration = Duration::from_secs(20);
pub(super) const PEER_TEST_CLUSTER_ID: ClusterId = ClusterId(0xc1);

/// An event recorded by a test node.
#[derive(Debug)]
pub(super) enum PeerEvent {
    Messages(NodeId, Vec<Message>),
    Unreachable(NodeId),
    Connected(PeerIdentity),
    Rejected(PeerIdentity, ExpectedPeer, HandshakeRejection),
    RejectedBy(NodeId, HandshakeRejection),
    StaleDataDirectory(NodeId, Boot),
}

type MessageHook = Box<dyn Fn(&[Message]) + Send + Sync>;

struct RecordingPeerService {
    events: mpsc::Sender<PeerEvent>,
    /// Called with messages before they are recorded; may block.
    hook: Option<MessageHook>,
}

impl RecordingPeerService {
    fn record(&self, event: PeerEvent) {
        self.events
            .try_send(event)
            .expect("a test that records more than a million events");
    }
}

impl PeerService for RecordingPeerService {
    fn on_raft_messages(&self, from: &PeerIdentity, messages: Vec<Message>) {
        if let Some(gate) = &self.hook {
            gate(&messages);
        }
        self.record(PeerEvent::Messages(from.identity.node_id, messages));
    }

    fn call<'a>(&'a self, _: &'a PeerIdentity, _: Call) -> BoxFuture<'a, CallReply> {
        Box::pin(async {
            CallReply::Done(MembershipChange {
                cluster_id: Some(PEER_TEST_CLUSTER_ID),
                ..MembershipChange::default()
            })
        })
    }

    fn on_peer_unreachable(&self, peer: NodeId) {
        self.record(PeerEvent::Unreachable(peer));
    }

    fn on_peer_authenticated(&self, peer: &PeerIdentity) {
        self.record(PeerEvent::Connected(peer.clone()));
    }

    fn on_caller_rejected(&self, caller: &PeerIdentity, target: &ExpectedPeer, reason: &HandshakeRejection) {
        self.record(PeerEvent::Rejected(caller.clone(), *target, reason.clone()));
    }

    fn on_stale_data_directory(&self, told_by: NodeId, seen: Boot) {
        self.record(PeerEvent::StaleDataDirectory(told_by, seen));
    }

    fn on_rejected_by_peer(&self, peer: NodeId, reason: &HandshakeRejection) {
        self.record(PeerEvent::RejectedBy(peer, reason.clone()));
    }
}

/// Configuration of a test node.
pub(super) struct TestNodeConfig {
    pub(super) token: ClusterToken,
    pub(super) identity: Identity,
    pub(super) is_local: LocalAddressCheck,
    pub(super) listen: SocketAddr,
    pub(super) hook: Option<MessageHook>,
    /// The advertised address, if it differs from the listen address.
    pub(super) advertised: Option<String>,
    pub(super) links: Option<Arc<dyn LinkService>>,
}

impl TestNodeConfig {
    pub(super) fn new(id: u64) -> TestNodeConfig {
        TestNodeConfig {
            token: ClusterToken::new("secret"),
            identity: test_identity(id),
            is_local: is_loopback,
            listen: SocketAddr::from(([127, 0, 0, 1], 0)),
            hook: None,
            advertised: None,
            links: None,
        }
    }
}

pub(super) struct TestNode {
    pub(super) id: NodeId,
    pub(super) identity: Identity,
    pub(super) token: ClusterToken,
    pub(super) address: SocketAddr,
    pub(super) transport: Transport,
    pub(super) peer_server: Arc<PeerServer>,
    pub(super) links: Option<Links>,
    pub(super) shutdown: Shutdown,
    events: Mutex<mpsc::Receiver<PeerEvent>>,
}

impl TestNode {
    pub(super) fn start(id: u64) -> TestNode {
        TestNode::start_with_config(TestNodeConfig::new(id))
    }

    pub(super) fn start_with_config(setup: TestNodeConfig) -> TestNode {
        let TestNodeConfig {
            token,
            mut identity,
            is_local,
            listen,
            hook,
            advertised,
            links,
        } = setup;
        let shutdown = Shutdown::new();
        let listener = Listener::bind(listen, Limits::default()).expect("a free port");
        let address = listener.local_address();
        identity.address = advertised.unwrap_or_else(|| address.to_string());
        let (events, received) = mpsc::channel(1 << 20);
        let service = Arc::new(RecordingPeerService { events, hook });
        let starts = KnownBoots::new(Vec::new());
        let credentials = Credentials::new(token.clone(), CallerKind::Member, identity.clone())
            .with_local_address_check(is_local)
            .with_known_boots(starts.clone());
        let transport = Transport::new(credentials, service.clone(), shutdown.clone());
        let links = links.map(|service| Links::new(&transport, service, shutdown.clone()));
        let local = LocalIdentity::new(identity.clone());
        let mut peer_server = PeerServer::new(
            local,
            token.clone(),
            service,
            Some(transport.clone()),
            shutdown.clone(),
        )
        .with_local_address_check(is_local)
        .with_known_boots(starts);
        if let Some(links) = &links {
            peer_server = peer_server.with_links(links.clone());
        }
        let peer_server = Arc::new(peer_server);
        listener.serve_until_shutdown(
            Some(peer_server.clone()),
            Arc::new(UnimplementedHandler),
            &shutdown,
        );
        let id = identity.node_id;
        TestNode {
            id,
            identity,
            token,
            address,
            transport,
            peer_server,
            links,
            shutdown,
            events: Mutex::new(received),
        }
    }

    pub(super) fn as_member(&self) -> Member {
        let Identity {
            node_id: id,
            incarnation,
            ref address,
            ..
        } = self.identity;
        Member {
            id,
            incarnation,
            address: address.clone(),
        }
    }

    /// Creates a message sent by this node.
    pub(super) fn message(&self, body: Body) -> Message {
        message_from_sender(&self.identity, body)
    }

    pub(super) fn heartbeat(&self, round: u64) -> Message {
        self.message(Body::Heartbeat(Heartbeat {
            commit: Index(0),
            round,
            last_acknowledged: None,
            min_match_index: Index(0),
        }))
    }

    /// Returns the first event since the previous call that `pick` accepts, waiting for it if necessary.
    pub(super) async fn wait_for_event<T>(
        &self,
        what: &str,
        mut pick: impl FnMut(PeerEvent) -> Option<T>,
    ) -> T {
        let mut seen = Vec::new();
        let found = timeout(TEST_TIMEOUT, async {
            loop {
                let event = std::future::poll_fn(|cx| self.events.lock().unwrap().poll_recv(cx)).await;
                let event = event.expect("the node lives");
                seen.push(format!("{event:?}"));
                if let Some(found) = pick(event) {
                    return found;
                }
            }
        });
        match found.await {
            Ok(found) => found,
            Err(_) => panic!("node {} waited in vain for {what}; it saw {seen:#?}", self.id),
        }
    }

    /// Waits until the transport is connected to this peer.
    pub(super) async fn wait_connected(&self, to: &TestNode) {
        self.wait_for_event("a connection", |event| match event {
            PeerEvent::Connected(peer) if peer.remote == to.address => Some(()),
            _ => None,
        })
        .await;
    }

    /// Waits for the next `count` messages from a node.
    pub(super) async fn receive_messages(&self, from: NodeId, count: usize) -> Vec<Message> {
        let mut all = Vec::new();
        self.wait_for_event("messages", |event| {
            if let PeerEvent::Messages(sender, messages) = event {
                assert_eq!(sender, from);
                all.extend(messages);
            }
            (all.len() >= count).then_some(())
        })
        .await;
        all
    }

    pub(super) async fn stop(self) -> SocketAddr {
        self.shutdown.begin();
        assert!(
            self.shutdown.wait_for_tasks(TEST_TIMEOUT).await,
            "{} tasks are left",
            self.shutdown.running_task_count()
        );
        self.address
    }
}

pub(super) fn test_identity(id: u64) -> Identity {
    Identity {
        cluster_id: Some(PEER_TEST_CLUSTER_ID),
        node_id: NodeId(id),
        incarnation: Incarnation(1000 + id),
        boot: Boot(1),
        feature_level: domain::state::FEATURE_LEVEL_MAX,
        address: String::new(),
        ..Identity::for_cli_command()
    }
}

pub(super) fn message_from_sender(identity: &Identity, body: Body) -> Message {
    let Identity {
        node_id: id,
        incarnation,
        boot,
        ..
    } = *identity;
    Message {
        sender: Sender {
            id,
            incarnation,
            boot,
            suspicion: None,
            space: DiskSpaceLevel::Ample,
        },
        term: Term(1),
        body,
    }
}

/// Creates a membership in which all of these members are voters.
pub(super) fn membership<'a>(members: impl IntoIterator<Item = &'a Member>) -> Configuration {
    let mut configuration = Configuration::default();
    for member in members {
        configuration.voters.insert(member.id);
        configuration.members.insert(member.id, member.clone());
    }
    configuration
}

/// Starts two nodes that are members of the same cluster.
pub(super) async fn start_node_pair() -> (TestNode, TestNode) {
    let first = TestNode::start(1);
    let second = TestNode::start(2);
    connect_nodes(&first, &second).await;
    (first, second)
}

pub(super) async fn connect_nodes(first: &TestNode, second: &TestNode) {
    let members = membership(&[first.as_member(), second.as_member()]);
    first.transport.set_members(&members);
    second.transport.set_members(&members);
    first.wait_connected(second).await;
    second.wait_connected(first).await;
}

/// An HTTP/2 connection without a handshake. It lives until `shutdown`.
pub(super) async fn connect_unauthenticated(address: SocketAddr, shutdown: &Shutdown) -> SendRequest<Bytes> {
    let stream = TcpStream::connect(address).await.expect("a listener");
    let (send, connection) = h2::client::handshake(stream).await.expect("HTTP/2");
    drop(shutdown.spawn(async move { drop(connection.await) }));
    send
}

/// An authenticated connection with the identity of this node, used to send malformed data.
pub(super) async fn connect_authenticated(
    to: &TestNode,
    identity: &Identity,
    shutdown: &Shutdown,
) -> SendRequest<Bytes> {
    let credentials = Credentials::new(to.token.clone(), CallerKind::Member, identity.clone());
    let dialled = dial(
        &to.address.to_string(),
        &credentials,
        ExpectedPeer::default(),
        TEST_TIMEOUT,
    )
    .await;
    let PeerConnection { send, connection, .. } = dialled.expect("the token is right");
    drop(shutdown.spawn(async move { drop(connection.await) }));
    send
}

pub(super) fn treat_every_address_as_remote(_: IpAddr) -> bool {
    false
}
