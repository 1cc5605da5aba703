//! Long polls with real sockets: what ends them, what they report, and what happens to them if the client, the server
//! or the leader stops.

mod helpers;

use self::helpers::{
    CONFIGS_PATH, Client, LISTENER_PATH, PartitionProxy, build_long_poll_form, listening_configs_entry,
    namespaced_listening_entry,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use support::cluster::Node;
use support::http::HttpResponse;
use support::test_server::{OPEN_TO_OTHER_MACHINES, TestServer};
use support::wait::wait_until;

/// A long poll that misses the change times out with an empty result, so the test cannot pass by accident.
#[tokio::test(flavor = "multi_thread")]
async fn change_wakes_poll_and_reports_only_changed_config() {
    let node = TestServer::start(&[]).await;
    let client = Client::new(&node);
    client.publish("", "a", "1").await;
    client.publish("", "b", "1").await;
    let poll = client.spawn_poll(
        &(listening_configs_entry("a", "1")
            + &listening_configs_entry("b", "1")
            + &listening_configs_entry("none", "")),
    );
    client.wait_for_pending_polls(1).await;
    client.publish("", "other", "1").await;
    client.publish("", "b", "2").await;
    assert_eq!(poll.await.unwrap(), "b|g;");
    client.wait_for_pending_polls(0).await;

    let poll = client.spawn_poll(&(listening_configs_entry("a", "1") + &listening_configs_entry("none", "")));
    client.wait_for_pending_polls(1).await;
    client.remove("a").await;
    assert_eq!(poll.await.unwrap(), "a|g;", "a removal is a change");
    let poll = client.spawn_poll(&listening_configs_entry("none", ""));
    client.wait_for_pending_polls(1).await;
    client.publish("", "none", "1").await;
    assert_eq!(poll.await.unwrap(), "none|g;", "so is a first publish");
    let metrics = client.send("GET", "/metrics", "").await.body;
    assert!(metrics.contains("\nrnacos_config_notifications_total 3\n"));
    assert!(metrics.contains("\nrnacos_config_notification_delay_seconds_count 3\n"));
    node.close().await;
}

/// The client has cached configs from a cluster that has since lost its data.
#[tokio::test(flavor = "multi_thread")]
async fn missing_config_is_reported_only_if_this_cluster_deleted_it() {
    let node = TestServer::start(&[]).await;
    let client = Client::new(&node);
    client.publish("", "deleted", "1").await;
    client.remove("deleted").await;
    let lost = listening_configs_entry("lost", "1");
    assert_eq!(
        client
            .poll(&(lost.clone() + &listening_configs_entry("deleted", "1")))
            .await,
        "deleted|g;"
    );
    assert_eq!(client.poll_without_waiting(&lost).await.body, "");
    assert_eq!(
        node.get(&format!("{CONFIGS_PATH}?group=g&dataId=lost"))
            .await
            .status,
        404
    );

    let poll = client.spawn_poll(&lost);
    client.wait_for_pending_polls(1).await;
    client.publish("", "lost", "2").await;
    assert_eq!(poll.await.unwrap(), "lost|g;");
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_namespace_spelling_is_accepted_and_echoed() {
    let node = TestServer::start(&[]).await;
    let client = Client::new(&node);
    client.publish("", "a", "1").await;
    client.publish("dev", "a", "1").await;
    let all = listening_configs_entry("a", "0")
        + &namespaced_listening_entry("public", "a", "0")
        + &namespaced_listening_entry("dev", "a", "0")
        + &namespaced_listening_entry("", "a", "0");
    assert_eq!(client.poll(&all).await, "a|g;a|g|public;a|g|dev;a|g;");

    let public = client.spawn_poll(&namespaced_listening_entry("public", "a", "1"));
    let blank = client.spawn_poll(&listening_configs_entry("a", "1"));
    let dev = client.spawn_poll(&namespaced_listening_entry("dev", "a", "1"));
    client.wait_for_pending_polls(3).await;
    client.publish("public", "a", "2").await;
    assert_eq!(public.await.unwrap(), "a|g|public;");
    assert_eq!(blank.await.unwrap(), "a|g;");
    client.wait_for_pending_polls(1).await;
    client.publish("dev", "a", "2").await;
    assert_eq!(dev.await.unwrap(), "a|g|dev;");
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gray_versions_wake_only_matching_clients() {
    let node = TestServer::start(&[OPEN_TO_OTHER_MACHINES]).await;
    let client = Client::new(&node);
    client.publish("", "a", "1").await;
    let chosen = client.with_header("x-forwarded-for", "10.0.0.1");
    let tagged = client.with_header("vipserver-tag", "t1");
    let beta = chosen.spawn_poll(&listening_configs_entry("a", "1"));
    let tag = tagged.spawn_poll(&listening_configs_entry("a", "1"));
    let stable = client.spawn_poll(&listening_configs_entry("a", "1"));
    client.wait_for_pending_polls(3).await;
    let publish = format!("{CONFIGS_PATH}?group=g&dataId=a");
    let with_ips = client.with_header("betaips", "10.0.0.1");
    assert_eq!(with_ips.send("POST", &publish, "content=beta").await.body, "true");
    assert_eq!(beta.await.unwrap(), "a|g;");
    assert_eq!(chosen.read("a").await.as_deref(), Some("beta"));
    client.wait_for_pending_polls(2).await;
    assert_eq!(
        client.send("POST", &publish, "content=tag&tag=t1").await.body,
        "true"
    );
    assert_eq!(tag.await.unwrap(), "a|g;");

    // Clients that get a gray version are not notified of a change to the stable version.
    let beta = chosen.spawn_poll(&listening_configs_entry("a", "beta"));
    client.wait_for_pending_polls(2).await;
    client.publish("", "a", "2").await;
    assert_eq!(stable.await.unwrap(), "a|g;");
    client.wait_for_pending_polls(1).await;
    let stop = format!("{publish}&beta=true");
    assert_eq!(client.send("DELETE", &stop, "").await.status, 200);
    assert_eq!(beta.await.unwrap(), "a|g;");
    assert_eq!(chosen.read("a").await.as_deref(), Some("2"));
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_poll_handles_thousands_of_configs() {
    let node = TestServer::start(&[]).await;
    let client = Client::new(&node);
    client.publish("", "d2999", "1").await;
    let names = (0..3_000).map(|number| format!("d{number}"));
    let has: String = names
        .map(|name| listening_configs_entry(&name, if name == "d2999" { "1" } else { "" }))
        .collect();
    let poll = client.spawn_poll(&has);
    client.wait_for_pending_polls(1).await;
    client.publish("", "d1234", "1").await;
    assert_eq!(poll.await.unwrap(), "d1234|g;");
    let wrong = listening_configs_entry("d1234", "wrong").repeat(3_000);
    assert_eq!(client.poll(&wrong).await.matches(';').count(), 3_000);
    let too_many = listening_configs_entry("a", "").repeat(10_001);
    let rejected = client.poll_without_waiting(&too_many).await;
    assert_eq!(
        (rejected.status, rejected.body.as_str()),
        (400, "caused: invalid probeModify;")
    );
    assert_eq!(
        client
            .poll_without_waiting(&listening_configs_entry("a", "").repeat(10_000))
            .await
            .status,
        200
    );
    node.close().await;
}

/// Several writers publish as fast as they can. Clients poll and read in a loop, like SDKs. They must end up with the
/// last content, and none may go without a notification for the duration of a poll.
#[tokio::test(flavor = "multi_thread")]
async fn no_update_is_lost_under_concurrent_publishes() {
    let node = TestServer::start(&[]).await;
    let client = Client::new(&node);
    client.publish("", "a", "0-0").await;
    let readers: Vec<_> = (0..4)
        .map(|_| {
            let client = client.clone();
            tokio::spawn(async move {
                let (mut has, mut seen) = ("0-0".to_owned(), 0);
                while has != "last" {
                    assert_eq!(client.poll(&listening_configs_entry("a", &has)).await, "a|g;");
                    has = client.read("a").await.expect("it is there");
                    seen += 1;
                }
                seen
            })
        })
        .collect();
    let writers: Vec<_> = (1..=3)
        .map(|writer| {
            let client = client.clone();
            tokio::spawn(async move {
                for version in 0..40 {
                    client.publish("", "a", &format!("{writer}-{version}")).await;
                }
            })
        })
        .collect();
    for writer in writers {
        writer.await.unwrap();
    }
    client.publish("", "a", "last").await;
    for reader in readers {
        assert!(reader.await.unwrap() >= 1);
    }
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listeners_and_their_configs_are_reported() {
    let node = TestServer::start(&[OPEN_TO_OTHER_MACHINES]).await;
    let client = Client::new(&node).with_header("x-forwarded-for", "10.0.0.7");
    client.publish("", "a", "1").await;
    let poll =
        client.spawn_poll(&(listening_configs_entry("a", "1") + &namespaced_listening_entry("dev", "b", "")));
    client.wait_for_pending_polls(1).await;
    let ask = async |target: &str| client.send("GET", target, "").await.body;
    let md5 = "c4ca4238a0b923820dcc509a6f75849b";
    assert_eq!(
        ask(&format!("{LISTENER_PATH}?dataId=a&group=g")).await,
        format!(r#"{{"collectStatus":200,"lisentersGroupkeyStatus":{{"10.0.0.7":"{md5}"}}}}"#)
    );
    let by_ip = async |rest: &str| ask(&format!("/nacos/v1/cs/listener?ip=10.0.0.7{rest}")).await;
    let told = |map: &str| format!(r#"{{"collectStatus":200,"lisentersGroupkeyStatus":{map}}}"#);
    assert_eq!(by_ip("").await, told(&format!(r#"{{"a+g":"{md5}"}}"#)));
    assert_eq!(by_ip("&tenant=dev").await, told(r#"{"b+g+dev":""}"#));
    assert_eq!(
        by_ip("&all=true").await,
        told(&format!(r#"{{"a+g":"{md5}","b+g+dev":""}}"#))
    );
    client.publish("dev", "b", "1").await;
    assert_eq!(poll.await.unwrap(), "b|g|dev;");
    client.wait_for_pending_polls(0).await;
    assert_eq!(by_ip("&all=true").await, told("{}"));
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn disconnected_client_is_removed() {
    let node = TestServer::start(&[]).await;
    let client = Client::new(&node);
    let poll = client.spawn_poll(&listening_configs_entry("a", ""));
    client.wait_for_pending_polls(1).await;
    poll.abort();
    client.wait_for_pending_polls(0).await;
    // The only request in flight is the metrics request itself.
    let alone = "\nrnacos_http_requests_in_flight 1\n";
    wait_until("nothing is in flight", async || {
        client.send("GET", "/metrics", "").await.body.contains(alone)
    })
    .await;
    node.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_ends_polls_immediately() {
    let node = TestServer::start(&[]).await;
    let client = Client::new(&node);
    let polls: Vec<_> = (0..3)
        .map(|_| client.spawn_poll(&listening_configs_entry("a", "")))
        .collect();
    client.wait_for_pending_polls(3).await;
    // `stop` fails if requests are still in flight after the shutdown timeout, which is shorter than a poll.
    node.close().await;
    for poll in polls {
        assert_eq!(
            poll.await.unwrap(),
            "",
            "an empty answer sends the client elsewhere"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_poll_is_rejected_and_headers_set_timeout() {
    let node = TestServer::start(&[]).await;
    let client = Client::new(&node);
    client.publish("", "a", "1").await;
    for (form, status) in [
        ("", 400),
        ("Listening-Configs=", 400),
        ("Listening-Configs=%20", 400),
        ("Listening-Configs=abc", 500),
        ("Listening-Configs=a%02g%02m%02t%02x%01", 500),
        ("Listening-Configs=a%02g%01", 500),
        ("Listening-Configs=%01%01", 500),
        ("Listening-Configs=a%2520b%02g%02%01", 400),
        ("Listening-Configs=%25zz%02g%02%01", 400),
        ("Listening-Configs=%ff%02g%02%01", 400),
        ("Listening-Configs=%02g%02%01", 400),
    ] {
        let response = client.send("POST", LISTENER_PATH, form).await;
        assert_eq!(response.status, status, "{form}: {}", response.body);
    }
    let never = client.with_header("long-pulling-timeout", "never");
    assert_eq!(
        never
            .send(
                "POST",
                LISTENER_PATH,
                &build_long_poll_form(&listening_configs_entry("a", "1"))
            )
            .await
            .status,
        400
    );

    let unchanged = client
        .poll_without_waiting(&listening_configs_entry("a", "1"))
        .await;
    assert_eq!((unchanged.status, unchanged.body.as_str()), (200, ""));
    let with_invalid = listening_configs_entry("订单*", "0") + &listening_configs_entry("a", "0");
    assert_eq!(
        client.poll_without_waiting(&with_invalid).await.body,
        "a%02g%01\n"
    );
    let short = client
        .send(
            "POST",
            LISTENER_PATH,
            &build_long_poll_form(&listening_configs_entry("a", "0")),
        )
        .await;
    assert_eq!(short.body, "a%02g%01\n");
    assert_eq!(short.header("probe-modify-response"), Some("a:g;"));
    assert_eq!(short.header("probe-modify-response-new"), Some("a%02g%01"));
    assert_eq!(short.header("cache-control"), Some("no-cache,no-store"));
    node.close().await;
}

/// Some SDKs never retry a read. The config `a` has the content 3 on the current node, and 2 on the lagging one.
async fn assert_config_reads_are_forwarded(current: &TestServer, lagging: &TestServer) {
    current
        .post(CONFIGS_PATH, "group=g&dataId=a&tag=t&content=gray")
        .await
        .assert_ok();
    wait_until("the node lags", async || {
        lagging.metric("rnacos_replica_state{state=\"lagging\"}").await == 1
    })
    .await;
    let classic = format!("{CONFIGS_PATH}?group=g&dataId=a");
    let targets = [
        classic.clone(),
        format!("{classic}&tag=t"),
        format!("{CONFIGS_PATH}?group=g&dataId=none"),
        "/nacos/v2/cs/config?group=g&dataId=a".to_owned(),
        "/nacos/v3/client/cs/config?groupName=g&dataId=a".to_owned(),
    ];
    let summary = |response: &HttpResponse| {
        let headers = ["content-md5", "config-type", "last-modified", "tag"];
        let headers = headers.map(|name| response.header(name).map(str::to_owned));
        (response.status, response.body.clone(), headers)
    };
    for target in targets {
        let expected = summary(&current.get(&target).await);
        // If the peer is slow, the node answers from its own state.
        wait_until(&target, async || summary(&lagging.get(&target).await) == expected).await;
    }

    assert_eq!(
        lagging.get(&format!("{classic}&consistency=local")).await.body,
        "2"
    );
    for for_tools in ["show=all", "consistency=linearizable"] {
        assert_eq!(
            lagging.get(&format!("{classic}&{for_tools}")).await.status,
            503,
            "{for_tools}"
        );
    }
    assert_eq!(
        lagging
            .get(&classic)
            .header("X-Rnacos-Failover", true)
            .await
            .status,
        503
    );
}

/// Three nodes: a write through another node ends a poll on a follower. Then the follower is partitioned and falls
/// behind. When a client then polls with newer content, the follower must not report its stale content as a change.
#[tokio::test(flavor = "multi_thread")]
async fn lagging_follower_does_not_report_stale_content_as_change() {
    let first = TestServer::start(&[]).await;
    let second = Node::joining(2, &first)
        .try_start_with(&[])
        .await
        .expect("it joins");
    let (link, mut third) = (PartitionProxy::new().await, Node::joining(3, &first));
    third.advertised_port = Some(link.address.port());
    let third = third.try_start_with(&[("RNACOS_WRITE_TIMEOUT_MS", "1000")]);
    let third = third.await.expect("it joins");
    link.set_target(third.grpc_address());
    let (writer, follower) = (Client::new(&first), Client::new(&third));
    wait_until("three voters", async || {
        let raft = writer.send("GET", "/nacos/v1/raft/metrics", "").await.body;
        raft.contains(r#""members":[1,2,3]"#)
    })
    .await;

    writer.publish("", "a", "1").await;
    wait_until("the follower has it", async || {
        follower.read("a").await.as_deref() == Some("1")
    })
    .await;
    let poll = follower.spawn_poll(&listening_configs_entry("a", "1"));
    follower.wait_for_pending_polls(1).await;
    writer.publish("", "a", "2").await;
    assert_eq!(poll.await.unwrap(), "a|g;");
    assert_eq!(
        follower.read("a").await.as_deref(),
        Some("2"),
        "told after it can be read"
    );

    link.set_partitioned(true);
    let unchanged = follower
        .poll_without_waiting(&listening_configs_entry("a", "2"))
        .await;
    assert_eq!((unchanged.status, &*unchanged.body), (200, ""));
    writer.publish("", "a", "3").await;
    let reported = follower
        .poll_without_waiting(&listening_configs_entry("a", "3"))
        .await;
    assert_eq!(reported.status, 503, "{}", reported.body);
    // After about 5 s, the follower knows that it lags, and rejects polls instead of holding them. An SDK then polls again.
    let rejections = Arc::new(AtomicUsize::new(0));
    let poll = tokio::spawn(
        follower
            .clone()
            .poll_until_accepted(listening_configs_entry("a", "3"), Arc::clone(&rejections)),
    );
    wait_until("the poll is held or rejected", async || {
        rejections.load(Ordering::Relaxed) > 0 || follower.has_pending_polls(1).await
    })
    .await;
    assert_config_reads_are_forwarded(&first, &third).await;
    link.set_partitioned(false);
    wait_until("the follower catches up", async || {
        third
            .get(&format!("{CONFIGS_PATH}?group=g&dataId=a&consistency=local"))
            .await
            .body
            == "3"
            && third.get("/nacos/v1/console/health/readiness").await.status == 200
    })
    .await;
    follower.wait_for_pending_polls(1).await;
    assert!(!poll.is_finished(), "the third version is no news");
    writer.publish("", "a", "4").await;
    assert_eq!(poll.await.unwrap(), "a|g;");
    assert_eq!(follower.read("a").await.as_deref(), Some("4"));
    third.stop().await;
    second.stop().await;
    first.close().await;
}
