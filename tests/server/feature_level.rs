//! A rolling upgrade with a new feature level. The cluster stays at the old level until the last member runs the new
//! version. Then the level is raised, and the old version can no longer start.
//!
//! `Tuning::feature_level` simulates the versions. The tests wait for states, never for fixed times.

use std::net::SocketAddr;

use domain::state::{FEATURE_LEVEL_FLOOR, FEATURE_LEVEL_MAX};
use rnacos::server::Tuning;
use settings::Settings;

use support::cluster::{Cluster, Node};
use support::http::request;
use support::wait::wait_until;

const OLD_FEATURE_LEVEL: u32 = FEATURE_LEVEL_MAX - 1;
const NEW_FEATURE_LEVEL: u32 = FEATURE_LEVEL_MAX;

fn tuning_for_feature_level(feature_level: u32) -> Tuning {
    Tuning {
        feature_level,
        ..Tuning::default()
    }
}

/// Reads the feature level from the metrics of a node.
async fn read_feature_level(http: SocketAddr) -> u32 {
    let page = request(http, "GET", "/metrics").await;
    page.metric("rnacos_feature_level")
}

async fn wait_for_feature_level(cluster: &Cluster, wanted: u32) {
    for http in cluster.http_addresses() {
        wait_until(&format!("{http} is at level {wanted}"), async || {
            read_feature_level(http).await == wanted
        })
        .await;
    }
}

async fn restart(cluster: &mut Cluster, id: u64, feature_level: u32) {
    let node = cluster
        .take_node(id)
        .stop_keeping_data()
        .await
        .with_tuning(tuning_for_feature_level(feature_level));
    cluster.add(node.try_start().await.expect("it starts"));
    cluster.wait_until_applied().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn level_rises_after_last_upgrade_and_blocks_downgrade() {
    let mut cluster = Cluster::start_with_voters(3, tuning_for_feature_level(OLD_FEATURE_LEVEL)).await;
    for id in [3, 2] {
        restart(&mut cluster, id, NEW_FEATURE_LEVEL).await;
        wait_for_feature_level(&cluster, OLD_FEATURE_LEVEL).await;
    }
    // A node can be downgraded to the old version until the level is raised.
    restart(&mut cluster, 2, OLD_FEATURE_LEVEL).await;
    restart(&mut cluster, 2, NEW_FEATURE_LEVEL).await;
    wait_for_feature_level(&cluster, OLD_FEATURE_LEVEL).await;
    restart(&mut cluster, 1, NEW_FEATURE_LEVEL).await;
    wait_for_feature_level(&cluster, NEW_FEATURE_LEVEL).await;

    let stopped = cluster.take_node(3).stop_keeping_data().await;
    let old = stopped.with_tuning(tuning_for_feature_level(OLD_FEATURE_LEVEL));
    let rejected = old.try_start().await.err().expect("it is too old");
    let sentence = format!("{rejected:#}");
    assert!(
        sentence.contains(&format!("is at feature level {NEW_FEATURE_LEVEL}"))
            && sentence.contains(&format!("supports levels up to {OLD_FEATURE_LEVEL}")),
        "{sentence}"
    );
    let stranger = Node::with_empty_data_dir(4)
        .with_tuning(tuning_for_feature_level(OLD_FEATURE_LEVEL))
        .with_join_address(cluster.peer_address());
    let rejected = stranger.try_start().await.err().expect("it is too old");
    let sentence = format!("{rejected:#}");
    assert!(
        sentence.contains(&format!("is at feature level {NEW_FEATURE_LEVEL}"))
            && sentence.contains(&format!("levels up to {OLD_FEATURE_LEVEL}")),
        "{sentence}"
    );
    cluster.add(
        old.with_tuning(tuning_for_feature_level(NEW_FEATURE_LEVEL))
            .try_start()
            .await
            .expect("its data is untouched"),
    );
    cluster.wait_until_applied().await;
    wait_for_feature_level(&cluster, NEW_FEATURE_LEVEL).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn single_node_raises_level_automatically() {
    let mut cluster = Cluster::start_with_voters(1, tuning_for_feature_level(OLD_FEATURE_LEVEL)).await;
    wait_for_feature_level(&cluster, OLD_FEATURE_LEVEL).await;
    restart(&mut cluster, 1, NEW_FEATURE_LEVEL).await;
    wait_for_feature_level(&cluster, NEW_FEATURE_LEVEL).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_member_pins_cluster_level_until_unpinned() {
    let mut cluster = Cluster::start_with_voters(2, tuning_for_feature_level(OLD_FEATURE_LEVEL)).await;
    let mut held = cluster
        .take_node(2)
        .stop_keeping_data()
        .await
        .with_tuning(tuning_for_feature_level(NEW_FEATURE_LEVEL));
    held.feature_level_max = Some(OLD_FEATURE_LEVEL);
    cluster.add(held.try_start().await.expect("it starts"));
    cluster.wait_until_applied().await;
    restart(&mut cluster, 1, NEW_FEATURE_LEVEL).await;
    // Both nodes support the new level. If it had been raised, the old version could not start any more.
    for id in [1, 2] {
        restart(&mut cluster, id, OLD_FEATURE_LEVEL).await;
        wait_for_feature_level(&cluster, OLD_FEATURE_LEVEL).await;
        restart(&mut cluster, id, NEW_FEATURE_LEVEL).await;
    }
    let mut released = cluster.take_node(2).stop_keeping_data().await;
    released.feature_level_max = None;
    cluster.add(released.try_start().await.expect("it starts"));
    wait_for_feature_level(&cluster, NEW_FEATURE_LEVEL).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_below_floor_is_told_the_way_forward() {
    let cluster = Cluster::start_with_voters(1, Tuning::default()).await;
    let stranger = Node::with_empty_data_dir(2).with_join_address(cluster.peer_address());
    let old = stranger.with_tuning(tuning_for_feature_level(FEATURE_LEVEL_FLOOR - 1));
    let rejected = format!("{:#}", old.try_start().await.err().expect("it is too old"));
    assert!(
        rejected.contains("stop all nodes, and start them with the new version"),
        "{rejected}"
    );
    cluster.stop().await;
}

#[test]
fn level_cannot_be_held_below_floor() {
    let read = |level: u32| Settings::with(&[("RNACOS_FEATURE_LEVEL_MAX", &level.to_string())]);
    let rejected = read(FEATURE_LEVEL_FLOOR - 1).expect_err("too low").to_string();
    assert!(
        rejected.contains("runs no lower feature level: remove the setting"),
        "{rejected}"
    );
    assert!(read(FEATURE_LEVEL_FLOOR).is_ok());
}
