//! Test nodes with bidirectional peer streams (links), which record every link event.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex};

use bytes::Bytes;
use http::Request;
use raft::{Configuration, NodeId};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use crate::cluster::dial::{PeerConnection, dial};
use crate::cluster::tests::support::*;
use crate::cluster::*;
use crate::shutdown::Shutdown;

use LinkKind::Forward;

/// A recorded call to the link service.
#[derive(Debug)]
pub(super) enum LinkEvent {
    Opened(LinkKind, NodeId, Link),
    Received(LinkKind, LinkId, Bytes),
    Closed(LinkKind, NodeId, LinkId),
}

/// A link service that records all callbacks and checks their order.
#[derive(Debug)]
pub(super) struct RecordingLinkService {
    events: mpsc::Sender<LinkEvent>,
    pub(super) open: Mutex<BTreeMap<(LinkKind, NodeId), LinkId>>,
    pub(super) is_suspended: AtomicBool,
    /// While this is set, the service blocks on frames of this kind.
    blocked_kind: (Mutex<Option<LinkKind>>, Condvar),
}

impl LinkService for RecordingLinkService {
    fn on_link_opened(&self, kind: LinkKind, peer: NodeId, link: Link) {
        assert_eq!((link.kind(), link.peer()), (kind, peer));
        let older = self.open.lock().unwrap().insert((kind, peer), link.id());
        assert_eq!(older, None, "the older link is closed first");
        self.record(LinkEvent::Opened(kind, peer, link));
    }

    fn on_frame_received(
        &self,
        kind: LinkKind,
        peer: NodeId,
        link: LinkId,
        frame: Bytes,
    ) -> Result<(), MalformedFrame> {
        let open = self.open.lock().unwrap().get(&(kind, peer)).copied();
        assert_eq!(open, Some(link), "a frame of a link that does not stand");
        if frame == "nonsense" {
            return Err(MalformedFrame("nonsense".to_owned()));
        }
        let (shut, changed) = &self.blocked_kind;
        // The frame is recorded under this lock. So a test that has seen a frame and then sets `blocked_kind`
        // blocks the next frame, not this one.
        let mut shut = shut.lock().unwrap();
        self.record(LinkEvent::Received(kind, link, frame));
        let held_up = |shut: &mut Option<LinkKind>| *shut == Some(kind);
        if held_up(&mut shut) {
            // Moves the other tasks of this thread to other threads before blocking.
            tokio::task::block_in_place(|| drop(changed.wait_while(shut, held_up).unwrap()));
        }
        Ok(())
    }

    fn on_link_closed(&self, kind: LinkKind, peer: NodeId, link: LinkId) {
        let open = self.open.lock().unwrap().remove(&(kind, peer));
        assert_eq!(open, Some(link), "closed once, and only what stood");
        self.record(LinkEvent::Closed(kind, peer, link));
    }

    fn is_stale_after_process_pause(&self, kind: LinkKind) -> bool {
        kind == Forward && self.is_suspended.load(Ordering::SeqCst)
    }
}

impl RecordingLinkService {
    fn record(&self, reported: LinkEvent) {
        let result = self.events.try_send(reported);
        // At the end of a test the receiver may be dropped before the links end.
        assert!(
            !matches!(result, Err(TrySendError::Full(_))),
            "a test that is told too much"
        );
    }

    pub(super) fn block_frames(&self, kind: Option<LinkKind>) {
        *self.blocked_kind.0.lock().unwrap() = kind;
        self.blocked_kind.1.notify_all();
    }
}

/// A test node with bidirectional peer streams (links).
pub(super) struct LinkTestNode {
    pub(super) node: TestNode,
    pub(super) recorder: Arc<RecordingLinkService>,
    events: Mutex<mpsc::Receiver<LinkEvent>>,
    _unblock: UnblockFramesOnDrop,
}

/// Releases blocked frames when it is dropped, so that a failed test does not hang.
struct UnblockFramesOnDrop(Arc<RecordingLinkService>);

impl Drop for UnblockFramesOnDrop {
    fn drop(&mut self) {
        self.0.block_frames(None);
    }
}

impl LinkTestNode {
    pub(super) fn start(id: u64) -> LinkTestNode {
        LinkTestNode::start_with_config(TestNodeConfig::new(id))
    }

    pub(super) fn start_with_config(setup: TestNodeConfig) -> LinkTestNode {
        let (events, received) = mpsc::channel(1 << 16);
        let recorder = Arc::new(RecordingLinkService {
            events,
            open: Mutex::default(),
            is_suspended: AtomicBool::new(false),
            blocked_kind: (Mutex::new(None), Condvar::new()),
        });
        let node = TestNode::start_with_config(TestNodeConfig {
            links: Some(recorder.clone()),
            ..setup
        });
        LinkTestNode {
            node,
            _unblock: UnblockFramesOnDrop(recorder.clone()),
            recorder,
            events: Mutex::new(received),
        }
    }

    pub(super) fn links(&self) -> &Links {
        self.node.links.as_ref().unwrap()
    }

    pub(super) async fn next_event(&self, what: &str) -> LinkEvent {
        let next = std::future::poll_fn(|cx| self.events.lock().unwrap().poll_recv(cx));
        match timeout(TEST_TIMEOUT, next).await {
            Ok(reported) => reported.expect("the service lives"),
            Err(_) => panic!("node {} waited in vain for {what}", self.node.id),
        }
    }

    /// Returns the first event that `pick` accepts; earlier events are discarded.
    pub(super) async fn wait_for_event<T>(
        &self,
        what: &str,
        mut pick: impl FnMut(LinkEvent) -> Option<T>,
    ) -> T {
        loop {
            if let Some(found) = pick(self.next_event(what).await) {
                return found;
            }
        }
    }

    pub(super) async fn wait_until_opened(&self, kind: LinkKind, peer: NodeId) -> Link {
        self.wait_for_event("a link", |reported| match reported {
            LinkEvent::Opened(of, to, link) if (of, to) == (kind, peer) => Some(link),
            _ => None,
        })
        .await
    }

    pub(super) async fn wait_for_both_links(&self, peer: NodeId) -> BTreeMap<LinkKind, Link> {
        let mut links = BTreeMap::new();
        while links.len() < 2 {
            let (kind, link) = self
                .wait_for_event("a link", |reported| match reported {
                    LinkEvent::Opened(kind, to, link) if to == peer => Some((kind, link)),
                    _ => None,
                })
                .await;
            links.insert(kind, link);
        }
        links
    }

    pub(super) async fn wait_until_closed(&self, link: &Link) {
        self.wait_for_event("the end of a link", |reported| match reported {
            LinkEvent::Closed(_, _, id) if id == link.id() => Some(()),
            _ => None,
        })
        .await;
    }

    /// The next `count` frames of a link.
    pub(super) async fn receive_frames(&self, link: &Link, count: usize) -> Vec<Bytes> {
        let mut all = Vec::new();
        while all.len() < count {
            let frame = self.wait_for_event("a frame", |reported| match reported {
                LinkEvent::Received(_, id, frame) if id == link.id() => Some(frame),
                LinkEvent::Closed(_, _, id) if id == link.id() => panic!("it closed"),
                _ => None,
            });
            all.push(frame.await);
        }
        all
    }

    pub(super) fn set_members(&self, members: &Configuration) {
        self.node.transport.set_members(members);
    }
}

/// Two connected test nodes, each with its end of the links between them.
pub(super) struct ConnectedNodePair {
    pub(super) first: LinkTestNode,
    pub(super) second: LinkTestNode,
    pub(super) first_links: BTreeMap<LinkKind, Link>,
    pub(super) second_links: BTreeMap<LinkKind, Link>,
}

pub(super) async fn start_connected_pair() -> ConnectedNodePair {
    connect_pair(LinkTestNode::start(1), LinkTestNode::start(2)).await
}

pub(super) async fn connect_pair(first: LinkTestNode, second: LinkTestNode) -> ConnectedNodePair {
    let members = membership(&[first.node.as_member(), second.node.as_member()]);
    second.set_members(&members);
    first.set_members(&members);
    let first_links = first.wait_for_both_links(second.node.id).await;
    let second_links = second.wait_for_both_links(first.node.id).await;
    ConnectedNodePair {
        first,
        second,
        first_links,
        second_links,
    }
}

impl ConnectedNodePair {
    /// Waits until both sides have seen the link of this kind close, and a new link transfers frames.
    pub(super) async fn wait_for_reconnect(&mut self, kind: LinkKind) {
        self.first.wait_until_closed(&self.first_links[&kind]).await;
        self.second.wait_until_closed(&self.second_links[&kind]).await;
        self.wait_for_new_link(kind).await;
    }

    pub(super) async fn wait_for_new_link(&mut self, kind: LinkKind) {
        let here = self.first.wait_until_opened(kind, self.second.node.id).await;
        let there = self.second.wait_until_opened(kind, self.first.node.id).await;
        assert!(here.id() > self.first_links[&kind].id());
        here.send("new".into()).unwrap();
        there.send("new".into()).unwrap();
        assert_eq!(self.first.receive_frames(&here, 1).await, ["new"]);
        assert_eq!(self.second.receive_frames(&there, 1).await, ["new"]);
        self.first_links.insert(kind, here);
        self.second_links.insert(kind, there);
    }
}

/// A frame of 64 KiB that contains its sequence number.
pub(super) fn numbered_frame(number: usize) -> Bytes {
    let mut frame = vec![7; 1 << 16];
    frame[..8].copy_from_slice(&number.to_be_bytes());
    Bytes::from(frame)
}

impl LinkTestNode {
    pub(super) async fn wait_until_all_closed(&self, links: &BTreeMap<LinkKind, Link>) {
        let mut left: BTreeSet<LinkId> = links.values().map(Link::id).collect();
        while !left.is_empty() {
            let closed = self.wait_for_event("the end of a link", |reported| match reported {
                LinkEvent::Closed(_, _, id) => Some(id),
                _ => None,
            });
            left.remove(&closed.await);
        }
    }

    pub(super) async fn expect_close_without_frames(&self, link: &Link) {
        self.wait_for_event("the end of a link", |reported| match reported {
            LinkEvent::Closed(_, _, id) if id == link.id() => Some(()),
            LinkEvent::Received(_, _, frame) => panic!("{frame:?} was handed on"),
            _ => None,
        })
        .await;
    }
}

/// Starts node 2 in a cluster with the member `other`, which is unreachable.
pub(super) async fn node_with_unreachable_member(other: &Identity) -> LinkTestNode {
    let node = LinkTestNode::start(2);
    let member = raft::Member {
        id: other.node_id,
        incarnation: other.incarnation,
        address: "127.0.0.1:1".to_owned(),
    };
    node.set_members(&membership(&[member, node.node.as_member()]));
    node
}

pub(super) type OpenedStream = (http::Response<h2::RecvStream>, h2::SendStream<Bytes>);

pub(super) async fn request_link(to: &LinkTestNode, identity: &Identity, path: &str) -> OpenedStream {
    let credentials = Credentials::new(to.node.token.clone(), CallerKind::Member, identity.clone());
    request_link_with_credentials(to, &credentials, path).await
}

/// Opens a stream with these credentials, for tests that send arbitrary data. The connection lives until the node
/// stops.
pub(super) async fn request_link_with_credentials(
    to: &LinkTestNode,
    credentials: &Credentials,
    path: &str,
) -> OpenedStream {
    let address = to.node.address.to_string();
    let dialled = dial(&address, credentials, ExpectedPeer::default(), TEST_TIMEOUT).await;
    let PeerConnection { send, connection, .. } = dialled.expect("the token is right");
    drop(to.node.shutdown.spawn(async move { drop(connection.await) }));
    let mut send = send.ready().await.unwrap();
    let request = Request::post(format!("http://peer{path}")).body(()).unwrap();
    let (response, stream) = send.send_request(request, false).unwrap();
    (response.await.unwrap(), stream)
}

/// State of the connections through a [`TestProxy`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProxyState {
    Forwarding,
    /// Open connections are closed and new ones are rejected.
    Cut,
    /// Connections stay open, but transfer nothing.
    Blackhole,
}

/// A proxy in front of a node.
pub(super) struct TestProxy {
    pub(super) address: String,
    to: watch::Sender<String>,
    state: watch::Sender<ProxyState>,
    pub(super) shutdown: Shutdown,
}

impl TestProxy {
    pub(super) async fn new() -> TestProxy {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (to, _) = watch::channel(String::new());
        let (state, _) = watch::channel(ProxyState::Forwarding);
        let shutdown = Shutdown::new();
        let target = to.subscribe();
        let now = state.subscribe();
        let all = shutdown.clone();
        shutdown.spawn_until_shutdown(async move {
            loop {
                let Ok((stream, _)) = listener.accept().await else {
                    return;
                };
                all.spawn_until_shutdown(proxy_connection(stream, target.borrow().clone(), now.clone()));
            }
        });
        TestProxy {
            address,
            to,
            state,
            shutdown,
        }
    }

    pub(super) fn set_upstream(&self, node: &TestNode) {
        self.to.send_replace(node.address.to_string());
    }

    pub(super) fn set_state(&self, state: ProxyState) {
        self.state.send_replace(state);
    }
}

/// Forwards bytes while the proxy is open. A connection that was blocked once never resumes.
pub(super) async fn proxy_connection(mut caller: TcpStream, to: String, state: watch::Receiver<ProxyState>) {
    let changed = async |wanted: fn(ProxyState) -> bool| {
        let _ = state.clone().wait_for(|state| wanted(*state)).await;
    };
    let carry = async {
        if let Ok(mut server) = TcpStream::connect(to).await {
            let _ = tokio::io::copy_bidirectional(&mut caller, &mut server).await;
        }
    };
    let held_up = tokio::select! {
        biased;
        () = changed(|state| state != ProxyState::Forwarding) => true,
        () = carry => false,
    };
    if held_up {
        changed(|state| state != ProxyState::Blackhole).await;
    }
}
