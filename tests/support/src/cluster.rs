//! In-process servers, each with its own data directory and ports, and the `rnacos cluster` command.

use crate::ports;
use crate::test_server::{CONSOLE_AUTH_DISABLED, TestServer};
use crate::wait::{TEST_TIMEOUT, wait_until, with_timeout};

use std::net::SocketAddr;
use std::ops::Deref;
use std::path::Path;
use std::sync::Arc;

use cli::cluster::{self, ClusterAction, ClusterCommand, ClusterOutcome, ClusterView, Failure};
use engine::consensus::NodeStatus;
use raft::{Index, NodeId};
use rnacos::server::Tuning;
use settings::Settings;
use tempfile::TempDir;

/// Returns settings that compact the Raft log after a few hundred small writes.
pub fn small_log_tuning() -> Tuning {
    Tuning {
        raft: raft::Config {
            retained_bytes_max: 16 << 10,
            cache_bytes_max: 16 << 10,
            chunk_bytes_max: 4 << 10,
            ..raft::Config::default()
        },
        compact_every_bytes: 16 << 10,
        ..Tuning::default()
    }
}

/// A node that is not running: its data directory and its parameters.
#[derive(Clone)]
pub struct Node {
    id: u64,
    dir: Arc<TempDir>,
    join: Option<String>,
    /// Port for gRPC.
    port: u16,
    /// If set, the node advertises this port in RNACOS_RAFT_NODE_ADDR: that of a proxy, or an incorrect one.
    pub advertised_port: Option<u16>,
    tuning: Tuning,
    /// The node's `RNACOS_FEATURE_LEVEL_MAX`.
    pub feature_level_max: Option<u32>,
    /// The node's `RNACOS_CLIENT_ADDR`.
    pub client_address: Option<&'static str>,
    last: Index,
}

impl Node {
    pub fn with_empty_data_dir(id: u64) -> Node {
        Node {
            id,
            dir: Arc::new(tempfile::tempdir().expect("a directory")),
            join: None,
            port: ports::next_free_port(),
            advertised_port: None,
            tuning: Tuning::default(),
            feature_level_max: None,
            client_address: None,
            last: Index(0),
        }
    }

    /// A new node that joins the cluster of `member`.
    pub fn joining(id: u64, member: &TestServer) -> Node {
        Node::with_empty_data_dir(id).with_join_address(member.grpc_address().to_string())
    }

    pub fn with_join_address(mut self, server: String) -> Node {
        self.join = Some(server);
        self
    }

    pub fn with_port(mut self, port: u16) -> Node {
        self.port = port;
        self
    }

    /// Makes the node start on another port, and therefore with a new address.
    pub fn on_new_port(mut self) -> Node {
        self.port = ports::next_free_port();
        self
    }

    pub fn with_tuning(mut self, tuning: Tuning) -> Node {
        self.tuning = tuning;
        self
    }

    pub fn grpc_port(&self) -> u16 {
        self.port
    }

    pub fn data_dir(&self) -> &Path {
        self.dir.path()
    }

    /// Last index of the log when the node was stopped.
    pub fn last_log_index(&self) -> Index {
        self.last
    }

    pub async fn try_start(&self) -> anyhow::Result<RunningNode> {
        self.try_start_with(&[CONSOLE_AUTH_DISABLED]).await
    }

    /// Starts the node with additional settings. The console requires a login unless they disable that.
    pub async fn try_start_with(&self, more: &[(&str, &str)]) -> anyhow::Result<RunningNode> {
        let (id, port) = (self.id.to_string(), self.port.to_string());
        let address = format!("127.0.0.1:{}", self.advertised_port.unwrap_or(self.port));
        let level = self.feature_level_max.map(|level| level.to_string());
        let mut settings = vec![
            ("RNACOS_RAFT_NODE_ID", id.as_str()),
            ("RNACOS_GRPC_PORT", port.as_str()),
            ("RNACOS_RAFT_NODE_ADDR", address.as_str()),
        ];
        settings.extend(self.join.as_deref().map(|join| ("RNACOS_RAFT_JOIN_ADDR", join)));
        settings.extend(self.client_address.map(|address| ("RNACOS_CLIENT_ADDR", address)));
        settings.extend(level.as_deref().map(|level| ("RNACOS_FEATURE_LEVEL_MAX", level)));
        settings.extend(more);
        let server = TestServer::try_start(self.dir.clone(), &settings, self.tuning).await?;
        let mut node = self.clone();
        node.port = server.grpc_address().port();
        Ok(RunningNode { node, server })
    }
}

/// A running node.
pub struct RunningNode {
    node: Node,
    server: TestServer,
}

impl Deref for RunningNode {
    type Target = TestServer;

    fn deref(&self) -> &TestServer {
        &self.server
    }
}

impl RunningNode {
    pub fn grpc_port(&self) -> u16 {
        self.node.port
    }

    pub fn peer_address(&self) -> String {
        self.server.grpc_address().to_string()
    }

    /// Stops the node and deletes its data directory.
    pub async fn stop(self) {
        drop(self.stop_keeping_data().await);
    }

    /// Stops the node, so that it can be started again.
    pub async fn stop_keeping_data(self) -> Node {
        let core = self.server().consensus().clone();
        self.server.close().await;
        // Read the final status. Until shutdown, more entries can arrive from the leader.
        let last = core.status().raft.last;
        Node { last, ..self.node }
    }

    /// Waits until the status satisfies a condition.
    pub async fn wait_for_status(&self, what: &str, is_it: impl Fn(&NodeStatus) -> bool) -> Arc<NodeStatus> {
        let mut changes = self.server().consensus().status_changes();
        let found = tokio::time::timeout(TEST_TIMEOUT, changes.wait_for(|status| is_it(status))).await;
        match found {
            Ok(Ok(status)) => status.clone(),
            _ => panic!(
                "node {} did not {what}: {:#?}",
                self.node.id,
                self.server().consensus().status()
            ),
        }
    }
}

/// The running nodes of a cluster.
pub struct Cluster {
    nodes: Vec<RunningNode>,
    tuning: Tuning,
}

impl Cluster {
    /// Starts a cluster of `count` voters with IDs starting at 1.
    pub async fn start_with_voters(count: u64, tuning: Tuning) -> Cluster {
        let founder = Node::with_empty_data_dir(1)
            .with_tuning(tuning)
            .try_start()
            .await
            .expect("a bootstrap node");
        let mut cluster = Cluster {
            nodes: vec![founder],
            tuning,
        };
        for id in 2..=count {
            cluster.join(id).await;
        }
        cluster.wait_for_voters(&(1..=count).collect::<Vec<_>>()).await;
        for node in &cluster.nodes {
            wait_until("the registry is loaded", async || {
                node.get("/nacos/v1/ns/instance/list?serviceName=unused")
                    .await
                    .status
                    != 503
            })
            .await;
        }
        cluster
    }

    pub async fn join(&mut self, id: u64) {
        let node = Node::with_empty_data_dir(id)
            .with_tuning(self.tuning)
            .with_join_address(self.peer_address());
        self.add(node.try_start().await.expect("it joins"));
    }

    pub fn add(&mut self, node: RunningNode) {
        self.nodes.push(node);
    }

    pub fn take_node(&mut self, id: u64) -> RunningNode {
        let place = self
            .nodes
            .iter()
            .position(|node| node.node.id == id)
            .expect("it runs");
        self.nodes.remove(place)
    }

    pub fn node(&self, id: u64) -> &RunningNode {
        self.nodes
            .iter()
            .find(|node| node.node.id == id)
            .expect("it runs")
    }

    /// gRPC address of the first node, for joining nodes.
    pub fn peer_address(&self) -> String {
        self.nodes[0].peer_address()
    }

    pub fn http_addresses(&self) -> Vec<SocketAddr> {
        self.nodes.iter().map(|node| node.address()).collect()
    }

    pub async fn stop(self) {
        for node in self.nodes {
            node.stop().await;
        }
    }

    /// Returns the leader's ID. Waits until there is a leader among the running nodes.
    pub async fn leader(&self) -> u64 {
        let status = self.nodes[0]
            .wait_for_status("hear of a leader", |status| {
                status
                    .leader()
                    .is_some_and(|leader| self.nodes.iter().any(|node| node.node.id == leader.0))
            })
            .await;
        let leader = status.leader().expect("a leader");
        self.node(leader.0)
            .wait_for_status("lead", |now| now.leads() || now.raft.term > status.raft.term)
            .await;
        leader.0
    }

    /// Waits until every node has exactly these voters and no other members.
    pub async fn wait_for_voters(&self, ids: &[u64]) {
        let ids: Vec<NodeId> = ids.iter().copied().map(NodeId).collect();
        for node in &self.nodes {
            node.wait_for_status(&format!("count {ids:?} as the voters"), |status| {
                let configuration = &status.raft.configuration;
                !configuration.is_joint()
                    && configuration.voters.iter().eq(&ids)
                    && configuration.members.keys().eq(&ids)
            })
            .await;
        }
    }

    /// Waits until every node knows the addresses of all others.
    pub async fn wait_for_addresses(&self) {
        for node in &self.nodes {
            node.wait_for_status("learn the new addresses", |status| {
                self.nodes.iter().all(|other| {
                    let member = status.raft.configuration.members.get(&NodeId(other.node.id));
                    member.is_some_and(|member| member.address == other.peer_address())
                })
            })
            .await;
        }
    }

    /// Waits until every node has applied all entries that were committed on any node at the time of the call.
    pub async fn wait_until_applied(&self) {
        for node in &self.nodes {
            self.wait_until_node_applied(node.node.id).await;
            node.wait_for_status("hear of a leader", |status| status.leader().is_some())
                .await;
        }
    }

    /// Waits until one node has applied all entries that were committed on any node at the time of the call.
    pub async fn wait_until_node_applied(&self, id: u64) {
        let end = self
            .nodes
            .iter()
            .map(|node| node.server().consensus().applied())
            .max()
            .unwrap_or_default();
        let deadline = tokio::time::Instant::now() + TEST_TIMEOUT;
        let applied = self
            .node(id)
            .server()
            .consensus()
            .wait_applied(end, deadline)
            .await;
        applied.unwrap_or_else(|error| panic!("node {id} did not apply {end:?}: {error}"));
    }

    /// Runs `rnacos cluster …` through the first node.
    pub async fn run_command(&self, action: ClusterAction) -> Result<ClusterOutcome, Failure> {
        let command = ClusterCommand {
            action,
            at: Some(self.peer_address()),
            json: false,
        };
        let settings = Settings::with(&[]).expect("settings");
        with_timeout("the command ends", cluster::execute(&command, &settings.cluster)).await
    }

    pub async fn run_command_ok(&self, action: ClusterAction) -> String {
        match self.run_command(action.clone()).await {
            Ok(ClusterOutcome::Done(reported)) => reported,
            other => panic!("{action:?}: {other:?}"),
        }
    }

    pub async fn run_command_expecting_rejection(&self, action: ClusterAction) -> String {
        match self.run_command(action.clone()).await {
            Err(Failure::Failed(reported)) => reported,
            other => panic!("{action:?}: {other:?}"),
        }
    }

    pub async fn cluster_status(&self) -> ClusterView {
        match self.run_command(ClusterAction::Status).await {
            Ok(ClusterOutcome::View(view)) => *view,
            other => panic!("{other:?}"),
        }
    }
}
