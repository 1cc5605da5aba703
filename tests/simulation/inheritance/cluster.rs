//! Three nodes with one log and an in-memory network. Nodes are numbered from 0.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use domain::access::{DirectoryEdit, PasswordHash};
use domain::state::{Command, FEATURE_LEVEL_MAX, Outcome, State};
use engine::cluster::ReplicaState;
use engine::consensus::simulation::LogRequest;
use http::{Request, Response};
use raft::{Configuration, EntryKind, Incarnation, Index, Member, NodeId};
use rnacos::server::simulation::{MemberStorage, SimulatedMember};
use rnacos_service::Services;
use serde_json::Value;
use storage::ClusterId;
use tempfile::TempDir;
use tokio::io::DuplexStream;
use tokio::task::{AbortHandle, spawn_local};
use tokio::time::{Instant, sleep};

use super::Checked;
use super::model::User;
use crate::harness::{PASSWORD, PASSWORD_HASH, Verdict, data_directory, exchange, settings};

pub(super) const NODES: usize = 3;
/// A node that finds no peer waits 15 s for its clients.
const STATE_TIMEOUT: Duration = Duration::from_secs(20);

thread_local! {
    static NETWORK: RefCell<Network> = RefCell::default();
}

/// What the tasks of the nodes share with the run.
#[derive(Default)]
struct Network {
    nodes: [Node; NODES],
    entries: Vec<(EntryKind, Bytes)>,
    /// The tasks that copy bytes between two nodes.
    connections: Vec<([usize; 2], AbortHandle)>,
}

#[derive(Default)]
struct Node {
    running: Option<(SimulatedMember, AbortHandle)>,
    stopped: Option<(MemberStorage, State)>,
    fault: Fault,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Fault {
    #[default]
    None,
    /// The node applies no entries, as with a stalled disk.
    Stalled,
    /// The node gets the log, but its other connections to peers are not established yet.
    Connecting,
    /// The node reaches no other node.
    Isolated,
}

impl Fault {
    fn applies_entries(self) -> bool {
        matches!(self, Fault::None | Fault::Connecting)
    }

    fn reaches_peers(self) -> bool {
        matches!(self, Fault::None | Fault::Stalled)
    }
}

pub(super) struct Cluster {
    pub(super) verdict: Verdict,
    tokens: BTreeMap<User, String>,
    started: Instant,
    _directory: TempDir,
}

impl Cluster {
    pub(super) async fn start() -> Cluster {
        engine::cluster::simulation::PEER_NETWORK.get_or_init(|| connect_peers);
        let directory = data_directory();
        let key_file = directory.path().join("key");
        std::fs::write(&key_file, engine::secret_keys::generate_key()).expect("a key file");
        let token_key = engine::secret_keys::generate_key();
        let members = members();
        NETWORK.set(Network {
            entries: vec![(EntryKind::Configuration, members.encode())],
            ..Network::default()
        });
        for node in 0..NODES {
            let id = node_id(node).0.to_string();
            let more = [
                ("RNACOS_RAFT_NODE_ID", &*id),
                ("RNACOS_SECRETS_KEY_FILE", &*key_file.to_string_lossy()),
                ("RNACOS_TOKEN_SECRET_KEY", &token_key),
                ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
                ("RNACOS_ENABLE_ADMIN_AUTH", "true"),
            ];
            let settings = settings(&directory.path().join(&id), &more);
            let storage = MemberStorage::create(settings, ClusterId(1), members.clone()).await;
            let storage = storage.expect("a data directory");
            NETWORK.with_borrow_mut(|network| network.nodes[node].stopped = Some(storage));
        }

        let mut cluster = Cluster {
            verdict: Verdict::default(),
            tokens: BTreeMap::new(),
            started: Instant::now(),
            _directory: directory,
        };
        for node in 0..NODES {
            cluster.start_node(node).await;
        }
        let raised = execute(0, &Command::RaiseFeatureLevel(FEATURE_LEVEL_MAX));
        assert_eq!(raised, Outcome::FeatureLevel(FEATURE_LEVEL_MAX));
        cluster.wait_until_healthy().await.expect("the cluster starts");
        cluster.create_users().await;
        cluster
    }

    /// Each user has a role with the same name.
    async fn create_users(&mut self) {
        let edit = |edit| assert_eq!(execute(0, &Command::Access(Box::new(edit))), Outcome::AccessDone);
        for user in [User::Admin, User::Service, User::Developer] {
            let name = format!("{user:?}");
            let role = if user == User::Admin { "ROLE_ADMIN" } else { &name };
            edit(DirectoryEdit::CreateUser {
                user: name.as_str().into(),
                password: PasswordHash::from_stored_hash(PASSWORD_HASH),
            });
            edit(DirectoryEdit::Bind {
                role: role.into(),
                user: name.as_str().into(),
            });

            let login = Request::post(format!("/v1/auth/login?username={name}&password={PASSWORD}"));
            let response = send(0, login.body(Bytes::new()).expect("a request")).await;
            let body: Value =
                serde_json::from_slice(response.body()).unwrap_or_else(|_| panic!("{response:?}"));
            let token = body["accessToken"].as_str().expect("a token");
            self.tokens.insert(user, token.to_owned());
        }
    }

    pub(super) fn stop(mut self) -> Verdict {
        for node in 0..NODES {
            if self.is_running(node) {
                self.stop_node(node);
            }
        }
        NETWORK.take();
        self.verdict
    }

    pub(super) async fn start_node(&mut self, node: usize) {
        self.trace(format!("node {node} starts"));
        let stopped = NETWORK.with_borrow_mut(|network| network.nodes[node].stopped.take());
        let (storage, state) = stopped.expect("the node is stopped");
        let (member, mut requests) = SimulatedMember::start(storage, state)
            .await
            .expect("the node starts");
        let (session, _outcome) = member.log.propose(&Command::OpenSession).expect("an entry");
        let server = spawn_local(async move {
            while let Some(request) = requests.next().await {
                NETWORK.with_borrow_mut(|network| network.serve(node, request));
            }
        });
        NETWORK.with_borrow_mut(|network| {
            network.nodes[node].running = Some((member, server.abort_handle()));
            network.elect_leader();
            network.commit(session);
        });
    }

    pub(super) fn stop_node(&mut self, node: usize) {
        self.trace(format!("node {node} stops"));
        NETWORK.with_borrow_mut(|network| {
            let (member, server) = network.nodes[node].running.take().expect("the node runs");
            server.abort();
            network.nodes[node].stopped = Some(member.stop().expect("the state loads"));
            network.disconnect(node);
            network.elect_leader();
        });
    }

    pub(super) fn set_fault(&mut self, node: usize, fault: Fault) {
        self.trace(format!("node {node} has the fault {fault:?}"));
        NETWORK.with_borrow_mut(|network| {
            network.nodes[node].fault = fault;
            if !fault.reaches_peers() {
                network.disconnect(node);
            }
            network.elect_leader();
            network.replicate();
        });
    }

    pub(super) fn is_running(&self, node: usize) -> bool {
        NETWORK.with_borrow(|network| network.nodes[node].running.is_some())
    }

    pub(super) fn healthy_nodes(&self) -> Vec<usize> {
        NETWORK.with_borrow(Network::healthy_nodes)
    }

    pub(super) async fn wait_until_healthy(&self) -> Checked {
        for node in 0..NODES {
            let is_healthy = |services: &Services| {
                services.cluster.readiness.state() == ReplicaState::Current
                    && services.naming.registry.check_readable().is_ok()
            };
            wait_until(node, "healthy", is_healthy).await?;
        }
        Ok(())
    }

    pub(super) fn token(&self, user: User) -> String {
        self.tokens[&user].clone()
    }

    /// Sends a request of the administrator. Returns whether it was accepted.
    pub(super) async fn write(&mut self, node: usize, line: &str, body: Option<Value>) -> Checked<bool> {
        let (method, target) = line.split_once(' ').expect("a request line");
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let request = Request::builder()
            .method(method)
            .uri(target)
            .header("content-type", "application/json")
            .header("accessToken", self.token(User::Admin));
        let response = send(node, request.body(body.clone().into()).expect("a request")).await;

        let text = String::from_utf8_lossy(response.body());
        self.trace(format!("node {node}: {line} {body} -> {text}"));
        if response.status().is_server_error() {
            return Err(format!("a healthy node has failed a write: {text}"));
        }
        Ok(response.status().is_success())
    }

    pub(super) fn trace(&mut self, line: String) {
        let ms = self.started.elapsed().as_millis();
        self.verdict.trace.push(format!("{ms:>6} {line}"));
    }
}

impl Network {
    fn member(&self, node: usize) -> &SimulatedMember {
        &self.nodes[node].running.as_ref().expect("the node runs").0
    }

    fn healthy_nodes(&self) -> Vec<usize> {
        let is_healthy = |node: &Node| node.running.is_some() && node.fault == Fault::None;
        (0..NODES).filter(|node| is_healthy(&self.nodes[*node])).collect()
    }

    fn elect_leader(&self) {
        let leader = self.healthy_nodes().first().copied().map(node_id);
        for node in &self.nodes {
            if let Some((member, _)) = &node.running {
                member
                    .log
                    .set_leader(leader.filter(|_| node.fault != Fault::Isolated));
            }
        }
    }

    fn serve(&mut self, node: usize, request: LogRequest) {
        if self.nodes[node].fault == Fault::Isolated {
            return;
        }
        match request {
            LogRequest::Write(payload) => self.commit(payload),
            LogRequest::Read(reply) => {
                let _reader_may_have_timed_out = reply.send(Ok(Index(self.entries.len() as u64)));
            }
        }
    }

    fn commit(&mut self, payload: Bytes) {
        self.entries.push((EntryKind::Command, payload));
        self.replicate();
    }

    fn replicate(&mut self) {
        for node in self.nodes.iter_mut().filter(|node| node.fault.applies_entries()) {
            let Some((member, _)) = &mut node.running else {
                continue;
            };
            for (kind, payload) in &self.entries[member.log.applied().0 as usize..] {
                member
                    .log
                    .apply(*kind, payload.clone())
                    .expect("the entry applies");
            }
        }
    }

    fn disconnect(&mut self, node: usize) {
        for (_, connection) in self.connections.extract_if(.., |(ends, _)| ends.contains(&node)) {
            connection.abort();
        }
    }

    fn connect(&mut self, ends: [usize; 2]) -> io::Result<DuplexStream> {
        let is_reachable = |node: &Node| node.running.is_some() && node.fault.reaches_peers();
        if !ends.iter().all(|node| is_reachable(&self.nodes[*node])) {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let mut accepted = self.member(ends[1]).connect_grpc(peer_address(ends[0]));
        let (stream, mut dialed) = tokio::io::duplex(1 << 16);
        let copy =
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut dialed, &mut accepted).await });
        self.connections.push((ends, copy.abort_handle()));
        Ok(stream)
    }
}

fn connect_peers(from: NodeId, to: SocketAddr) -> io::Result<DuplexStream> {
    let ends = [from.0 as usize - 1, usize::from(to.port()) - 1];
    NETWORK.with_borrow_mut(|network| network.connect(ends))
}

fn node_id(node: usize) -> NodeId {
    NodeId(node as u64 + 1)
}

fn peer_address(node: usize) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], node as u16 + 1))
}

fn members() -> Configuration {
    let member = |node| Member {
        id: node_id(node),
        incarnation: Incarnation(1),
        address: peer_address(node).to_string(),
    };
    Configuration {
        members: (0..NODES).map(|node| (node_id(node), member(node))).collect(),
        voters: (0..NODES).map(node_id).collect(),
        ..Configuration::default()
    }
}

fn execute(node: usize, command: &Command) -> Outcome {
    NETWORK.with_borrow_mut(|network| {
        let (payload, mut outcome) = network.member(node).log.propose(command).expect("an entry");
        network.commit(payload);
        outcome.try_recv().expect("applied").expect("an outcome")
    })
}

/// Waits until a node reports a state.
pub(super) async fn wait_until(node: usize, state: &str, is_reached: fn(&Services) -> bool) -> Checked {
    let services = NETWORK.with_borrow(|network| Arc::clone(&network.member(node).services));
    let deadline = Instant::now() + STATE_TIMEOUT;
    while !is_reached(&services) {
        if Instant::now() >= deadline {
            return Err(format!("node {node} has not become {state}"));
        }
        sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

/// Sends an HTTP request, whose path excludes `/nacos`.
pub(super) fn send(node: usize, request: Request<Bytes>) -> impl Future<Output = Response<Bytes>> {
    exchange(
        NETWORK.with_borrow(|network| network.member(node).connect_http()),
        request,
    )
}

/// Opens a connection to the gRPC port, and returns it with the address of that port.
pub(super) fn connect_sdk(node: usize, remote: SocketAddr) -> (DuplexStream, SocketAddr) {
    let stream = NETWORK.with_borrow(|network| network.member(node).connect_grpc(remote));
    (stream, peer_address(node))
}
