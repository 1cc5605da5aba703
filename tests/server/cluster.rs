//! Nodes join, leave, are killed, lose their disks, change addresses, fall far behind and restart, while clients write.
//! The clients record the outcome of every write. At the end every node must have all acknowledged writes. A rejected
//! write must not exist. A write with an unknown outcome may exist.
//!
//! The tests wait for states, never for fixed times. The timeouts expire only if there is a bug.

mod admin_queries;
mod console;
mod divergence;
mod isolated_reads;
mod naming;
mod second_reconnect;
mod server_list;
mod starting;
mod writers;

use cli::cluster::ClusterAction;
use engine::consensus::NodeStatus;
use rnacos::server::Tuning;

use self::writers::Writers;
use support::cluster::{Cluster, Node, small_log_tuning};
use support::process::{rnacos_command, run_and_capture_output};
use support::wait::with_timeout;

#[tokio::test(flavor = "multi_thread")]
async fn cluster_scales_1_3_5_3_under_writes() {
    let mut cluster = Cluster::start_with_voters(1, Tuning::default()).await;
    let writers = Writers::start(3, cluster.http_addresses());
    writers.wait_for_writes(5).await;
    for id in 2..=5 {
        cluster.join(id).await;
        writers.set_addresses(cluster.http_addresses());
        writers.wait_for_writes(5).await;
    }
    cluster.wait_for_voters(&[1, 2, 3, 4, 5]).await;
    for id in [5, 4] {
        let out = cluster.run_command_ok(ClusterAction::Remove { id }).await;
        assert!(out.contains("from the cluster (members: "), "{out}");
        // Clients may still send requests to the removed node until it notices its removal. Its responses must be
        // correct.
        let gone = cluster.take_node(id);
        let sentence = with_timeout("it finds out", gone.server().failed()).await;
        assert!(sentence.contains("was removed from the cluster"), "{sentence}");
        gone.stop().await;
        writers.set_addresses(cluster.http_addresses());
        writers.wait_for_writes(5).await;
    }
    cluster.wait_for_voters(&[1, 2, 3]).await;
    let record = writers.stop().await;
    cluster.wait_until_applied().await;
    record.check(&cluster.http_addresses()).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_leader_transfers_leadership_and_exits() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let writers = Writers::start(2, cluster.http_addresses());
    writers.wait_for_writes(3).await;
    let leader = cluster.leader().await;
    cluster.run_command_ok(ClusterAction::Remove { id: leader }).await;
    let gone = cluster.take_node(leader);
    let sentence = with_timeout("it finds out", gone.server().failed()).await;
    assert!(sentence.contains("was removed from the cluster"), "{sentence}");
    gone.stop().await;
    writers.set_addresses(cluster.http_addresses());
    writers.wait_for_writes(3).await;
    let next = cluster.leader().await;
    assert_ne!(next, leader);
    let record = writers.stop().await;
    cluster.wait_until_applied().await;
    record.check(&cluster.http_addresses()).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_node_is_removed_and_rejoins_with_empty_data_dir() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let writers = Writers::start(2, cluster.http_addresses());
    writers.wait_for_writes(3).await;
    let dead = cluster.take_node(3);
    let port = dead.grpc_port();
    dead.stop().await;
    writers.set_addresses(cluster.http_addresses());
    writers.wait_for_writes(3).await;

    let view = cluster.cluster_status().await;
    assert!(!view.is_healthy(), "{view}");
    assert!(view.to_string().contains("rnacos cluster remove 3"), "{view}");
    // Node 3 is down. If node 2 were removed as well, there would be no majority.
    let rejection = cluster
        .run_command_expecting_rejection(ClusterAction::Remove { id: 2 })
        .await;
    assert!(rejection.contains("without a majority"), "{rejection}");

    // The node ID is still bound to the lost data directory, so the new node is rejected with a message that
    // says what to do.
    let wiped = Node::with_empty_data_dir(3)
        .with_port(port)
        .with_join_address(cluster.peer_address());
    let error = wiped.try_start().await.err().expect("the id is still a member's");
    assert!(
        format!("{error:#}").contains("rnacos cluster remove 3"),
        "{error:#}"
    );

    cluster.run_command_ok(ClusterAction::Remove { id: 3 }).await;
    let again = cluster
        .run_command_expecting_rejection(ClusterAction::Remove { id: 3 })
        .await;
    assert!(again.contains("not a member"), "{again}");
    let back = wiped.try_start().await.expect("it joins after the removal");
    cluster.add(back);
    cluster.wait_for_voters(&[1, 2, 3]).await;
    writers.set_addresses(cluster.http_addresses());
    writers.wait_for_writes(3).await;
    let record = writers.stop().await;
    cluster.wait_until_applied().await;
    record.check(&cluster.http_addresses()).await;
    let view = cluster.cluster_status().await;
    assert!(view.is_healthy(), "{view}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_restarted_at_new_addresses_are_found() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let writers = Writers::start(2, cluster.http_addresses());
    writers.wait_for_writes(3).await;
    // First one node changes its address, then two at the same time. The two moved nodes are a majority and have to
    // find each other.
    for moving in [&[2_u64][..], &[2, 3]] {
        let mut stopped = Vec::new();
        for id in moving {
            stopped.push(cluster.take_node(*id).stop_keeping_data().await);
        }
        if moving.len() == 2 {
            // Without a leader the new addresses cannot be stored in the membership.
            cluster
                .node(1)
                .wait_for_status("give up leading or following", |status| status.leader().is_none())
                .await;
        }
        for node in stopped {
            let before = node.grpc_port();
            let node = node.on_new_port().try_start().await.expect("it starts elsewhere");
            assert_ne!(node.grpc_port(), before);
            cluster.add(node);
        }
        cluster.wait_for_addresses().await;
        writers.set_addresses(cluster.http_addresses());
        writers.wait_for_writes(3).await;
    }
    let record = writers.stop().await;
    cluster.wait_until_applied().await;
    record.check(&cluster.http_addresses()).await;
    cluster.stop().await;
}

/// The leader cannot reach the node at the wrong address, so the node's own log does not contain that address change.
#[tokio::test(flavor = "multi_thread")]
async fn corrected_address_replaces_wrong_one() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let mut node = cluster.take_node(3).stop_keeping_data().await;
    let wrong = support::ports::next_free_port();
    node.advertised_port = Some(wrong);
    let running = node.try_start().await.expect("it starts");
    let is_wrong = |status: &NodeStatus| {
        let members = &status.raft.configuration.members;
        members
            .values()
            .any(|member| member.address.ends_with(&format!(":{wrong}")))
    };
    cluster
        .node(1)
        .wait_for_status("learn the wrong address", is_wrong)
        .await;
    let mut node = running.stop_keeping_data().await;
    node.advertised_port = None;
    cluster.add(node.try_start().await.expect("it starts again"));
    cluster.wait_for_addresses().await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lagging_node_gets_snapshot_under_writes() {
    let mut cluster = Cluster::start_with_voters(3, small_log_tuning()).await;
    let writers = Writers::start(2, cluster.http_addresses());
    writers.wait_for_writes(3).await;
    let behind = cluster.take_node(3).stop_keeping_data().await;
    writers.set_addresses(cluster.http_addresses());
    let end = behind.last_log_index();
    // Afterwards the logs of both other nodes begin after the end of this node's log, so it needs a snapshot.
    for id in [1, 2] {
        cluster
            .node(id)
            .wait_for_status("cut its log", |status| status.raft.base > end)
            .await;
    }
    let node = behind.try_start().await.expect("it starts");
    node.wait_for_status("install a snapshot", |status| {
        status.counts.snapshots_installed > 0
    })
    .await;
    cluster.add(node);
    writers.set_addresses(cluster.http_addresses());
    writers.wait_for_writes(10).await;
    let record = writers.stop().await;
    cluster.wait_until_applied().await;
    record.check(&cluster.http_addresses()).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rolling_restart_under_writes_loses_nothing() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let writers = Writers::start(3, cluster.http_addresses());
    for id in 1..=3 {
        writers.wait_for_writes(5).await;
        let stopped = cluster.take_node(id).stop_keeping_data().await;
        writers.set_addresses(cluster.http_addresses());
        writers.wait_for_writes(5).await;
        cluster.add(stopped.try_start().await.expect("it starts again"));
        cluster.wait_until_node_applied(id).await;
        writers.set_addresses(cluster.http_addresses());
    }
    writers.wait_for_writes(5).await;
    let record = writers.stop().await;
    cluster.wait_until_applied().await;
    record.check(&cluster.http_addresses()).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_leader_stops_without_timeouts() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let leader = cluster.leader().await;
    let node = cluster.take_node(leader);
    let consensus = node.server().consensus().clone();
    // `stop` fails if a step of the shutdown times out. Only the leadership transfer needs a separate check.
    node.stop().await;
    assert!(!consensus.status().leads(), "the leadership transfer timed out");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_transfers_to_requested_node() {
    let cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let leader = cluster.leader().await;
    let to = (1..=3).find(|id| *id != leader).expect("another one");
    let reported = cluster
        .run_command_ok(ClusterAction::Transfer { id: Some(to) })
        .await;
    assert!(
        reported.starts_with(&format!("node {to} is now the leader")),
        "{reported}"
    );
    assert_eq!(cluster.leader().await, to);
    let reported = cluster
        .run_command_ok(ClusterAction::Transfer { id: Some(to) })
        .await;
    assert_eq!(reported, format!("node {to} is already the leader"));
    let reported = cluster.run_command_ok(ClusterAction::Transfer { id: None }).await;
    assert!(reported.contains("is now the leader"), "{reported}");
    assert_ne!(cluster.leader().await, to);
    let reported = cluster
        .run_command_expecting_rejection(ClusterAction::Transfer { id: Some(9) })
        .await;
    assert!(reported.contains("node 9 is not a member"), "{reported}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_add_prints_join_instructions_without_adding_member() {
    let cluster = Cluster::start_with_voters(1, Tuning::default()).await;
    let address = cluster.peer_address();
    let add = |id, address: &str| ClusterAction::Add {
        id,
        address: address.to_owned(),
    };
    let reported = cluster
        .run_command_expecting_rejection(add(2, "127.0.0.1:1"))
        .await;
    for word in [
        "RNACOS_RAFT_NODE_ID=2",
        &format!("RNACOS_RAFT_JOIN_ADDR={address}"),
    ] {
        assert!(reported.contains(word), "{reported}");
    }
    let reported = cluster.run_command_ok(add(1, &address)).await;
    assert!(reported.contains("already"), "{reported}");
    let reported = cluster
        .run_command_expecting_rejection(add(1, "127.0.0.1:1"))
        .await;
    assert!(
        reported.contains("is not responding at 127.0.0.1:1"),
        "{reported}"
    );
    let reported = cluster
        .run_command_expecting_rejection(ClusterAction::Remove { id: 1 })
        .await;
    assert!(reported.contains("last voter"), "{reported}");
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_command_prints_text_and_json() {
    let cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    cluster.wait_until_applied().await;
    let server = cluster.peer_address();
    let (code, out, err) = run_binary(&["cluster", "status", "--at", &server]).await;
    assert_eq!((code, err.as_str()), (0, ""), "{out}");
    assert!(out.contains("ID  ADDRESS"), "{out}");
    assert_eq!(out.matches("ok\n").count(), 3, "{out}");
    let (code, out, _) = run_binary(&["cluster", "status", "--json", "--at", &server]).await;
    assert_eq!(code, 0, "{out}");
    let view: serde_json::Value = serde_json::from_str(&out).expect("JSON");
    assert_eq!(view["members"].as_array().map(Vec::len), Some(3), "{out}");
    assert_eq!(view["attention"].as_array().map(Vec::len), Some(0), "{out}");
    let (code, _, err) = run_binary(&["cluster", "remove", "7", "--at", &server]).await;
    assert_eq!(code, 1, "{err}");
    assert!(
        err.contains("node 7 is not a member of this cluster (members: 1, 2, 3)"),
        "{err}"
    );
    let (code, out, _) = run_binary(&["cluster", "transfer", "7", "--json", "--at", &server]).await;
    assert_eq!(code, 1, "{out}");
    assert!(out.starts_with(r#"{"outcome":"not-done","#), "{out}");
    let (code, _, err) = run_binary(&["cluster", "remove", "0", "--at", &server]).await;
    assert_eq!(code, 2, "{err}");
    cluster.stop().await;
    let (code, _, err) = run_binary(&["cluster", "status", "--at", &server]).await;
    assert_eq!(code, 1, "{err}");
    assert!(
        err.contains("no member is responding") && err.contains("--at HOST:PORT"),
        "{err}"
    );
}

/// Runs the binary. Returns exit code, standard output and standard error.
async fn run_binary(arguments: &[&str]) -> (i32, String, String) {
    let mut command = rnacos_command(&std::env::temp_dir());
    command.args(arguments);
    let output = tokio::task::spawn_blocking(move || run_and_capture_output(&mut command)).await;
    let output = output.expect("a thread");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("text");
    (
        output.status.code().unwrap_or(-1),
        text(output.stdout),
        text(output.stderr),
    )
}
