//! A node whose stored data was changed outside the server. All nodes must detect the divergence and report how to fix
//! it, and that fix must work.

use std::path::Path;

use cli::Exit;
use cli::cluster::{ClusterAction, ClusterOutcome, ClusterView, outcome_exit_code};
use domain::state::State;
use raft::{EntryKind, LogPosition};
use rnacos::server::Tuning;
use storage::{DataDir, Options};

use super::writers::request_nacos_api;
use support::cluster::Cluster;
use support::wait::wait_until;

const SKIPPED_DATA_ID: &str = "left-out";

fn copy_directory(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a directory");
    for entry in std::fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("an entry");
        let target = to.join(entry.file_name());
        match entry.file_type().expect("a type").is_dir() {
            true => copy_directory(&entry.path(), &target),
            false => drop(std::fs::copy(entry.path(), target).expect("copies")),
        }
    }
}

/// Applies the log of a stopped node, but skips one publish while marking it as applied.
fn apply_log_skipping_one_publish(dir: &Path) {
    let opened = DataDir::open(dir)
        .expect("a directory")
        .start(Options::default())
        .expect("opens");
    let from = opened.tables.applied_position().id.index.next();
    let to = opened.recovered.last.index.next();
    let entries = opened.reader.entries(from..to, usize::MAX).expect("the log");
    let is_left_out = |payload: &[u8]| {
        payload
            .windows(SKIPPED_DATA_ID.len())
            .any(|part| part == SKIPPED_DATA_ID.as_bytes())
    };
    let place = entries
        .iter()
        .position(|entry| entry.kind == EntryKind::Command && is_left_out(&entry.payload))
        .expect("the publish is behind what is applied");
    let (before, rest) = entries.split_at(place);
    let (mut state, _) = State::open(opened.tables.clone()).expect("opens");
    state.apply(before).map(drop).expect("applies");
    let point = LogPosition {
        id: rest[0].id,
        checksum: rest[0].checksum,
    };
    opened.tables.batch().commit(point).expect("commits");
    opened.tables.sync().expect("syncs");
}

/// Polls the cluster status until it satisfies `is_it`.
async fn wait_for_cluster_status(
    cluster: &Cluster,
    what: &str,
    is_it: impl Fn(&ClusterView) -> bool,
) -> ClusterView {
    wait_until(what, async || {
        let view = cluster.cluster_status().await;
        if is_it(&view) {
            Ok(view)
        } else {
            Err(view.to_string())
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn diverged_node_is_reported_and_suggested_repair_works() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let publish = async |cluster: &Cluster, name: &str| {
        let body = format!("dataId={name}&group=g&content=c");
        let response = request_nacos_api(cluster.http_addresses()[0], "POST", "/v1/cs/configs", &body).await;
        assert_eq!(response, (200, "true".to_owned()));
    };
    publish(&cluster, "kept").await;
    let stopped = cluster.take_node(3).stop_keeping_data().await;
    let (state, aside) = (
        stopped.data_dir().join("state"),
        stopped.data_dir().join("earlier"),
    );
    copy_directory(&state, &aside);
    publish(&cluster, SKIPPED_DATA_ID).await;
    cluster.add(stopped.try_start().await.expect("it starts"));
    cluster.wait_until_applied().await;
    let stopped = cluster.take_node(3).stop_keeping_data().await;
    // The state is rolled back to an earlier one, as after a crash. The missing rows are reapplied from the log.
    std::fs::remove_dir_all(&state).expect("removes");
    std::fs::rename(&aside, &state).expect("renames");
    apply_log_skipping_one_publish(stopped.data_dir());
    cluster.add(stopped.try_start().await.expect("it starts"));
    cluster.wait_until_applied().await;

    let view = wait_for_cluster_status(&cluster, "node 3 is named", |view| {
        view.members[2].differs_since.is_some()
    })
    .await;
    assert_eq!(view.members[2].state, "differs from the majority");
    let reported = view.attention.join("\n");
    assert!(
        reported.contains("the data of node 3 differs from that of node 1, 2"),
        "{reported}"
    );
    assert!(reported.contains("`rnacos cluster remove 3`"), "{reported}");
    assert_eq!(
        outcome_exit_code(&Ok(ClusterOutcome::View(Box::new(view)))),
        Exit::NeedsAttention
    );
    for (place, address) in cluster.http_addresses().into_iter().enumerate() {
        let status = wait_until("it says how it is", async || {
            let (status, body) = request_nacos_api(address, "GET", "/health", "").await;
            let differs = status == 503 && body.contains("data of node 3");
            (differs || (place < 2 && status == 200)).then_some(status)
        })
        .await;
        assert_eq!(status, if place == 2 { 503 } else { 200 }, "node {}", place + 1);
    }

    cluster.take_node(3).stop().await;
    cluster.run_command_ok(ClusterAction::Remove { id: 3 }).await;
    cluster.join(3).await;
    cluster.wait_for_voters(&[1, 2, 3]).await;
    let view = wait_for_cluster_status(&cluster, "all are well again", ClusterView::is_healthy).await;
    assert!(view.members.iter().all(|member| member.differs_since.is_none()));
    cluster.stop().await;
}
