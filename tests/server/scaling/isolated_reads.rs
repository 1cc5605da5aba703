//! Reads on a node that has lost contact with the others.

use rnacos::server::Tuning;

use super::writers::request_nacos_api;
use support::cluster::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn linearizable_reads_are_rejected_without_majority() {
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    let http = cluster.node(1).address();
    let published = request_nacos_api(http, "POST", "/v2/cs/config", "dataId=c&groupName=g&content=x");
    assert_eq!(published.await.0, 200);
    cluster.wait_until_applied().await;
    cluster.take_node(2).stop().await;
    cluster.take_node(3).stop().await;

    let check = async |target: &str| {
        assert_eq!(
            request_nacos_api(http, "GET", target, "").await.0,
            200,
            "{target}"
        );
        let target = format!("{target}&consistency=linearizable");
        assert_eq!(
            request_nacos_api(http, "GET", &target, "").await.0,
            503,
            "{target}"
        );
    };
    let targets = [
        "/v1/cs/configs?dataId=c&group=g",
        "/v1/cs/configs?dataId=c&group=g&show=all",
        "/v1/cs/configs?search=blur&dataId=&group=&pageNo=1&pageSize=10",
        "/v2/cs/config?dataId=c&group=g",
        "/v3/client/cs/config?dataId=c&groupName=g",
    ];
    futures_util::future::join_all(targets.map(&check)).await;
    cluster.stop().await;
}
