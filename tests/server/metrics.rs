//! Metrics of three running nodes: every metric exists, log indexes and queue lengths are plausible, and the leader's
//! values for its followers agree with their own.

use std::net::SocketAddr;

use engine::metrics::names::FAMILIES;
use rnacos::server::Tuning;

use support::cluster::Cluster;
use support::http::request;
use support::wait::wait_until;

async fn publish(http: SocketAddr, number: u32) {
    let target = format!("/nacos/v1/cs/configs?dataId=d{number}&group=g&content=c");
    assert_eq!(request(http, "POST", &target).await.body, "true");
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_metrics_cover_queues_log_indexes_and_peers() {
    let cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    for (number, http) in (0..).zip(cluster.http_addresses().repeat(4)) {
        publish(http, number).await;
    }
    cluster.wait_until_applied().await;
    let leader = cluster.leader().await;
    for (id, http) in (1..).zip(cluster.http_addresses()) {
        let page = request(http, "GET", "/metrics").await;
        for family in FAMILIES {
            let is_leaders = family.help.ends_with("(leader only).");
            assert!(
                (is_leaders && id != leader) || page.body.contains(&format!("# TYPE {} ", family.name)),
                "node {id} does not tell {}",
                family.name
            );
        }
        let cursor = |name: &str| page.metric::<f64>(&format!("rnacos_raft_{name}_index"));
        assert!(cursor("base") <= cursor("applied"));
        assert!(cursor("applied") <= cursor("committed"));
        assert!(cursor("committed") <= cursor("last") && cursor("durable") <= cursor("last"));
        assert!(page.metric::<f64>("rnacos_log_syncs_total") >= 1.0);
        assert!(page.metric::<f64>("rnacos_log_sync_duration_seconds_count") >= 1.0);
        assert!(page.metric::<f64>("rnacos_log_batch_entries_count") >= 1.0);
        assert!(page.metric::<f64>("rnacos_log_entries_total") >= 12.0);
        for queue in ["peer_messages", "requests", "completions", "log", "apply", "load"] {
            let length = page.metric::<f64>(&format!("rnacos_queue_length{{queue=\"{queue}\"}}"));
            assert!(length < 100.0, "{queue}: {length} on an idle node");
        }
        for peer in (1..=3).filter(|peer| *peer != id) {
            for lane in ["control", "log"] {
                let labels = format!("{{peer=\"{peer}\",lane=\"{lane}\"}}");
                assert!((page.metric::<f64>(&format!("rnacos_peer_connected{labels}")) - 1.0).abs() < 0.1);
                assert!(page.metric::<f64>(&format!("rnacos_peer_connects_total{labels}")) >= 1.0);
            }
        }
    }
    wait_for_followers(&cluster, leader).await;
    cluster.stop().await;
}

/// Waits until, according to the leader's metrics, every follower has synced the whole log.
async fn wait_for_followers(cluster: &Cluster, leader: u64) {
    let position = usize::try_from(leader - 1).expect("small");
    let http = cluster.http_addresses()[position];
    wait_until("followers catch up", async || {
        let page = request(http, "GET", "/metrics").await;
        let last = page.metric::<f64>("rnacos_raft_last_index");
        let matched =
            |peer: &u64| page.metric::<f64>(&format!("rnacos_raft_peer_matched_index{{peer=\"{peer}\"}}"));
        (1..=3)
            .filter(|peer| *peer != leader)
            .all(|peer| matched(&peer) >= last)
    })
    .await;
}
