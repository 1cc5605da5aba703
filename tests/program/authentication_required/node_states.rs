//! A node is closed in every state. Each test holds a node in one state, in a cluster that has the switch on.

use std::net::Ipv4Addr;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use super::anonymous::{STORED_CONTENT, open_grpc_requests, open_routes, route_requests, route_responses};
use super::{Requirement, Site};
use support::grpc_client::Client;
use support::http::{exchange_unless_closed, request};
use support::ports::next_free_port;
use support::process::Node;
use support::relay::Relay;
use support::wait::{block_on, wait_until_blocking};

const CONFIG: &str = "/nacos/v1/cs/configs?dataId=a&group=g";
const SWITCH: &str = "/nacos/v3/console/rnacos/access/required?force=true&required=";
const FILLER_BYTES: usize = 100_000;
const FILLER_COUNT: usize = 60;

/// How long a port may be silent before it counts as closed.
const SILENCE: Duration = Duration::from_secs(3);

/// The gRPC error codes "forbidden", "starting" and "unregistered".
const GRPC_REFUSALS: [i32; 3] = [403, 300, 301];

/// A node that its peers reach through a relay.
struct Member {
    site: Site,
    relay: Relay,
}

impl Member {
    fn new(id: u64, first: Option<&Member>) -> Member {
        let join = first.map(|first| format!("RNACOS_RAFT_JOIN_ADDR={}", first.relay.address()));
        Member::with_settings(id, &join.unwrap_or_default())
    }

    fn with_settings(id: u64, more: &str) -> Member {
        let relay = Relay::bind();
        let settings = format!(
            "RNACOS_RAFT_NODE_ID={id}\nRNACOS_RAFT_NODE_ADDR={}\nRNACOS_CLUSTER_TOKEN=correct-horse-battery\n\
             RNACOS_SHUTDOWN_TIMEOUT_SECOND=100\n{more}",
            relay.address()
        );
        let site = Site::new(Requirement::Switch, &settings);
        relay.forward_to(site.grpc);
        Member { site, relay }
    }

    fn launch(&self) -> Node {
        let node = Node::start(self.site.path(), "env", self.site.http);
        let liveness = request(node.http, "GET", "/nacos/v2/console/health/liveness");
        wait_until_blocking("the HTTP port", || block_on(liveness.clone().try_send()));
        node
    }

    /// Creates a cluster whose log begins with this many large configs, before any login is required.
    fn create_cluster(&self, filler_count: usize) -> Node {
        let node = self.launch().ready();
        node.wait_for_feature_level();
        let filler = "x".repeat(FILLER_BYTES);
        let fillers = (0..filler_count).map(|number| (number.to_string(), filler.as_str()));
        for (data_id, content) in [("a".to_owned(), STORED_CONTENT)].into_iter().chain(fillers) {
            let publish = request(node.http, "POST", "/nacos/v1/cs/configs");
            let publish = publish.form(&format!("group=g&dataId={data_id}&content={content}"));
            wait_until_blocking("a publish", || publish.clone().send_blocking().into_result());
        }
        self.set_switch(&node, true);
        node
    }

    fn set_switch(&self, node: &Node, is_on: bool) {
        let token = self.site.local_token();
        wait_until_blocking("the switch", || {
            node.send_request_with_token(&token, "PUT", &format!("{SWITCH}{is_on}"))
                .into_result()
        });
    }

    fn restore(&self, backup: &str) {
        std::fs::remove_dir_all(self.site.path().join("db")).expect("the data directory");
        self.site.run(&format!("restore {backup}"));
    }

    #[track_caller]
    fn assert_closed(&self) {
        let site = &self.site;
        let mut open = open_routes(&route_responses(site.http), &[403, 503]);
        open.extend(open_routes(&route_responses(site.console), &[403, 404, 501, 503]));
        open.extend(block_on(async {
            let mut client = Client::connect((Ipv4Addr::LOCALHOST, site.grpc).into()).await;
            // Before it has joined, a node does not read from this port.
            match tokio::time::timeout(SILENCE, client.call_with_type("ServerCheckRequest", b"{}")).await {
                Ok(_) => open_grpc_requests(client, &GRPC_REFUSALS).await,
                Err(_) => Vec::new(),
            }
        }));
        assert!(open.is_empty(), "{open:#?}");
    }

    /// Checks a node that has not loaded the state: it also rejects the routes that need no login.
    #[track_caller]
    fn assert_only_monitoring_is_served(&self) {
        self.assert_closed();
        let monitoring = ["health", "liveness", "readiness", "metrics", "prometheus"];
        for (route, response) in route_responses(self.site.http) {
            let is_monitoring = monitoring.iter().any(|word| route.path.contains(word));
            assert!(
                is_monitoring || response.status == 503,
                "{}: {response:?}",
                route.path
            );
        }
    }

    /// Lets the node catch up, and checks that no anonymous write was waiting for that.
    fn release(&self, node: &Node) {
        self.relay.allow_bytes(usize::MAX);
        node.wait_until_ready();
        let read = format!("{CONFIG}&consistency=linearizable");
        let token = self.site.local_token();
        let content = wait_until_blocking("a read", || {
            node.send_request_with_token(&token, "GET", &read).into_result()
        });
        assert_eq!(content, STORED_CONTENT);
    }
}

fn three_nodes() -> ([Member; 3], [Node; 3]) {
    let first = Member::new(1, None);
    let second = Member::new(2, Some(&first));
    let third = Member::new(3, Some(&first));
    let nodes = [
        first.create_cluster(0),
        second.launch().ready(),
        third.launch().ready(),
    ];
    wait_until_blocking("three voters", || {
        // The command fails while a member is slow to respond.
        let status = first.site.try_run("cluster status")?;
        (status.matches("follower").count() == 2)
            .then_some(())
            .ok_or(status)
    });
    ([first, second, third], nodes)
}

fn applied_index(node: &Node) -> u64 {
    node.send_request("GET", "/metrics")
        .metric("rnacos_raft_applied_index")
}

#[test]
fn closed_while_waiting_for_a_cluster() {
    let nowhere = format!("RNACOS_RAFT_JOIN_ADDR=127.0.0.1:{}", next_free_port());
    let member = Member::with_settings(2, &nowhere);
    let _node = member.launch();
    member.assert_only_monitoring_is_served();
}

/// The last entry of the log is the switch, and the node cannot learn that it is committed.
#[test]
fn closed_while_starting_without_a_majority() {
    // A member that is dropped deletes the data directory of its running node.
    let ([first, _second, _third], nodes) = three_nodes();
    first.set_switch(&nodes[0], false);
    first.set_switch(&nodes[0], true);
    drop(nodes);

    let node = first.launch();
    first.assert_closed();
    let register = "/nacos/v1/ns/instance?serviceName=s&ip=10.0.0.1&port=80";
    let token = first.site.local_token();
    wait_until_blocking("a registration without a majority", || {
        node.send_request_with_token(&token, "POST", register)
            .into_result()
    });
    first.assert_closed();
}

#[test]
fn closed_while_joining_by_log_also_after_a_restart() {
    let first = Member::new(1, None);
    let _leader = first.create_cluster(FILLER_COUNT);
    let second = Member::new(2, Some(&first));
    second.relay.allow_bytes(FILLER_BYTES * FILLER_COUNT / 2);
    let node = second.launch();
    wait_until_blocking("half of the data", || second.relay.is_holding());
    wait_until_blocking("applied entries", || applied_index(&node) > 0);
    second.assert_only_monitoring_is_served();

    drop(node);
    let node = second.launch();
    node.wait_for_log(0, "serving");
    second.assert_only_monitoring_is_served();
    second.site.run("user ls");
    second.release(&node);
}

#[test]
fn closed_while_joining_by_snapshot() {
    let first = Member::new(1, None);
    let node = first.create_cluster(0);
    // The log of a restored node begins after the backup.
    first.site.run("backup cluster.backup");
    node.stop();
    first.restore("cluster.backup");
    let _leader = first.launch().ready();

    let second = Member::new(2, Some(&first));
    second.relay.allow_bytes(0);
    let node = second.launch();
    node.wait_for_log(0, "serving");
    second.assert_only_monitoring_is_served();
    second.release(&node);
    node.wait_for_log(0, "installing snapshot");
}

#[test]
fn closed_while_lagging() {
    let ([first, _second, third], nodes) = three_nodes();
    third.relay.allow_bytes(0);
    let token = first.site.local_token();
    wait_until_blocking("a lagging node", || {
        let publish = "/nacos/v1/cs/configs?dataId=b&group=g&content=newer";
        let is_published = nodes[0].send_request_with_token(&token, "POST", publish).status == 200;
        let page = nodes[2].send_request("GET", "/metrics");
        is_published && page.metric::<u32>("rnacos_replica_state{state=\"lagging\"}") == 1
    });
    third.assert_closed();
    third.release(&nodes[2]);
}

#[test]
fn closed_while_blocked_by_another_cluster() {
    let ([_first, _second, third], [_leader, _follower, node]) = three_nodes();
    wait_until_blocking("a backup", || third.site.try_run("backup cluster.backup"));
    node.stop();

    // A restored node waits only a few seconds for its former members. If they respond later, it is not blocked.
    let _node = wait_until_blocking("a blocked node", || {
        third.restore("cluster.backup");
        let node = third.launch();
        let log = node.wait_for_log(0, "the members are split");
        let is_blocked = log
            .iter()
            .any(|line| line.contains("This node serves no applications"));
        is_blocked.then_some(node).ok_or(log)
    });
    third.assert_closed();
}

/// A node exits when it learns of its removal, so the other nodes are paused.
#[test]
fn closed_while_removed() {
    let ([first, _second, third], [leader, follower, node]) = three_nodes();
    drop(node);
    wait_until_blocking("the removal", || first.site.try_run("cluster remove 3"));
    leader.suspend_during(|| {
        follower.suspend_during(|| {
            let node = third.launch();
            node.wait_for_log(0, "serving");
            third.assert_closed();
        });
    });
}

/// A stopping node accepts no connections, and waits for the requests that have begun.
#[test]
fn closed_while_stopping() {
    let member = Member::new(1, None);
    let node = member.create_cluster(0);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let begun = runtime.block_on(async {
        let mut begun = Vec::new();
        for (route, request) in route_requests(member.site.http) {
            let bytes = request.form("x").encode();
            let mut socket = TcpStream::connect(node.http).await.expect("a connection");
            socket
                .write_all(&bytes[..bytes.len() - 1])
                .await
                .expect("the head");
            begun.push((route, socket));
        }
        begun
    });
    wait_until_blocking("all requests have begun", || {
        let page = node.send_request("GET", "/metrics");
        page.metric::<usize>("rnacos_http_requests_in_flight") > begun.len()
    });
    let client = runtime.block_on(Client::connect((Ipv4Addr::LOCALHOST, member.site.grpc).into()));

    node.begin_stop();
    wait_until_blocking("the port is closed", || {
        std::net::TcpStream::connect(node.http).is_err()
    });
    // A stopping node gives its clients only a second, so all requests are completed at the same time.
    let open = runtime.block_on(async {
        let complete = async |(route, socket)| Some((route, exchange_unless_closed(socket, b"x").await?));
        let (responses, mut open) = tokio::join!(
            join_all(begun.into_iter().map(complete)),
            open_grpc_requests(client, &GRPC_REFUSALS)
        );
        let responses: Vec<_> = responses.into_iter().flatten().collect();
        assert!(!responses.is_empty(), "no request was answered");
        open.extend(open_routes(&responses, &[403, 503]));
        open
    });
    assert!(open.is_empty(), "{open:#?}");
}
