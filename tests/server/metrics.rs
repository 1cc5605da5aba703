//! Metrics of three running nodes: every metric exists, log indexes and queue lengths are plausible, and the leader's
//! values for its followers agree with their own.

use std::net::SocketAddr;

use engine::metrics::names::FAMILIES;
use rnacos::server::Tuning;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use support::cluster::Cluster;
use support::wait::{wait_until, with_timeout};

async fn send_raw_request(http: SocketAddr, request: &str) -> String {
    let mut socket = TcpStream::connect(http).await.expect("a connection");
    socket.write_all(request.as_bytes()).await.expect("it takes it");
    let mut response = String::new();
    with_timeout("an answer", socket.read_to_string(&mut response))
        .await
        .expect("a response");
    response
}

async fn metrics_page(http: SocketAddr) -> String {
    send_raw_request(
        http,
        "GET /metrics HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n",
    )
    .await
}

async fn publish(http: SocketAddr, number: u32) {
    let target = format!("/nacos/v1/cs/configs?dataId=d{number}&group=g&content=c");
    let request =
        format!("POST {target} HTTP/1.1\r\nhost: x\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
    let response = send_raw_request(http, &request).await;
    assert!(response.ends_with("true"), "{response}");
}

/// Returns the value of the metric line that begins with `name`.
fn metric_value(page: &str, name: &str) -> f64 {
    let line = page
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    line.unwrap_or_else(|| panic!("no {name} in {page}"))
        .parse()
        .expect("a number")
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
        let page = metrics_page(http).await;
        for family in FAMILIES {
            let is_leaders = family.help.ends_with("(leader only).");
            assert!(
                (is_leaders && id != leader) || page.contains(&format!("# TYPE {} ", family.name)),
                "node {id} does not tell {}",
                family.name
            );
        }
        let cursor = |name: &str| metric_value(&page, &format!("rnacos_raft_{name}_index"));
        assert!(cursor("base") <= cursor("applied"));
        assert!(cursor("applied") <= cursor("committed"));
        assert!(cursor("committed") <= cursor("last") && cursor("durable") <= cursor("last"));
        assert!(metric_value(&page, "rnacos_log_syncs_total") >= 1.0);
        assert!(metric_value(&page, "rnacos_log_sync_duration_seconds_count") >= 1.0);
        assert!(metric_value(&page, "rnacos_log_batch_entries_count") >= 1.0);
        assert!(metric_value(&page, "rnacos_log_entries_total") >= 12.0);
        for queue in ["peer_messages", "requests", "completions", "log", "apply", "load"] {
            let length = metric_value(&page, &format!("rnacos_queue_length{{queue=\"{queue}\"}}"));
            assert!(length < 100.0, "{queue}: {length} on an idle node");
        }
        for peer in (1..=3).filter(|peer| *peer != id) {
            for lane in ["control", "log"] {
                let labels = format!("{{peer=\"{peer}\",lane=\"{lane}\"}}");
                assert!((metric_value(&page, &format!("rnacos_peer_connected{labels}")) - 1.0).abs() < 0.1);
                assert!(metric_value(&page, &format!("rnacos_peer_connects_total{labels}")) >= 1.0);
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
        let page = metrics_page(http).await;
        let last = metric_value(&page, "rnacos_raft_last_index");
        let matched = |peer: &u64| {
            metric_value(
                &page,
                &format!("rnacos_raft_peer_matched_index{{peer=\"{peer}\"}}"),
            )
        };
        (1..=3)
            .filter(|peer| *peer != leader)
            .all(|peer| matched(&peer) >= last)
    })
    .await;
}
