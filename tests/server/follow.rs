//! Servers that sync with another registry: a mock Nacos from which applications migrate, or another rnacos cluster.

mod first_round;
mod nacos;
mod outages;
mod read_only_replica;

use std::net::SocketAddr;
use std::time::Duration;

use domain::follow::{SyncEdit, SyncTask};
use domain::state::{Command, Outcome};
use engine::clock;
use rnacos::server::Tuning;
use serde_json::{Value, json};

use self::nacos::MockNacos;
use support::cluster::Cluster;
use support::http::request;
use support::test_server::TestServer;
use support::wait::{TEST_TIMEOUT, wait_until, watch_until};

pub(crate) const SYNC_PATH: &str = "/nacos/v3/console/rnacos/follow";

async fn sync_status(server: &TestServer) -> Value {
    server.get(SYNC_PATH).await.json()["data"].take()
}

async fn start_sync(server: &TestServer, nacos: &MockNacos) {
    let form = format!("url={}&confirmed=true", nacos.url);
    wait_until("it follows", async || {
        server.post(SYNC_PATH, &form).await.status == 200
    })
    .await;
}

async fn begin_sync(cluster: &Cluster, nacos: &MockNacos) {
    let begin = SyncTask {
        url: nacos.url.as_str().into(),
        ..SyncTask::default()
    };
    wait_until("it follows", async || {
        let command = Command::Follow(Box::new(SyncEdit::Begin(begin.clone())));
        let core = cluster.node(1).server().consensus();
        core.propose(command, clock::now() + TEST_TIMEOUT).await == Ok(Outcome::FollowDone)
    })
    .await;
}

async fn publish(server: &TestServer, group: &str, data_id: &str, content: &str) {
    let form = format!("dataId={data_id}&group={group}&content={content}");
    server.post("/nacos/v1/cs/configs", &form).await.assert_ok();
}

async fn read_config(server: &TestServer, group: &str, data_id: &str) -> Option<String> {
    let target = format!("/nacos/v1/cs/configs?dataId={data_id}&group={group}");
    let response = server.get(&target).await;
    (response.status == 200).then_some(response.body)
}

/// Ports and weights of the instances that local subscribers see.
async fn visible_instances(server: &TestServer, service: &str) -> Vec<(u64, f64)> {
    let target = format!("/nacos/v1/ns/instance/list?serviceName={service}");
    let body: Value = serde_json::from_str(&server.get(&target).await.body).unwrap_or_default();
    let hosts = body["hosts"].as_array().cloned().unwrap_or_default();
    let hosts = hosts.iter().map(|host| {
        (
            host["port"].as_u64().expect("a port"),
            host["weight"].as_f64().expect("a weight"),
        )
    });
    hosts.collect()
}

async fn send_ok(server: &TestServer, verb: &str, target: &str) {
    server.request(verb, target).await.assert_ok();
}

/// Waits for one more config sync pass, by publishing a marker config and waiting until it is copied.
async fn wait_for_config_sync_pass(server: &TestServer, nacos: &MockNacos, mark: &str) {
    nacos.publish("g", mark, mark);
    wait_until("the configs are compared", async || {
        read_config(server, "g", mark).await.as_deref() == Some(mark)
    })
    .await;
}

/// Waits for one more service sync pass, by registering a marker instance and waiting until it is mirrored.
async fn wait_for_service_sync_pass(server: &TestServer, nacos: &MockNacos, mark: u16) {
    let service = format!("mark{mark}");
    nacos.connect(&service, "10.0.0.9", mark);
    wait_until("the services are compared", async || {
        visible_instances(server, &service).await == [(mark.into(), 1.0)]
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn configs_sync_in_both_directions() {
    let nacos = MockNacos::start();
    nacos.publish("g", "theirs", "1");
    nacos.publish("g", "both", "there");
    nacos.publish("mapping", "com.shop.Order", "order,pay");
    let server = TestServer::start_open().await;
    publish(&server, "g", "ours", "2").await;
    publish(&server, "g", "both", "here").await;
    publish(&server, "mapping", "com.shop.Order", "shop,order").await;
    start_sync(&server, &nacos).await;
    wait_until("both sides have all configs", async || {
        read_config(&server, "g", "theirs").await.as_deref() == Some("1")
            && read_config(&server, "g", "both").await.as_deref() == Some("there")
            && nacos.config("g", "ours").as_deref() == Some("2")
    })
    .await;
    wait_until("the applications of both sides are listed", async || {
        let merged = Some("order,pay,shop".to_owned());
        read_config(&server, "mapping", "com.shop.Order").await == merged
            && nacos.config("mapping", "com.shop.Order") == merged
    })
    .await;
    let lost = sync_status(&server).await["lost"].clone();
    assert_eq!(lost[0]["dataId"], "both", "{lost}");
    let history = "/nacos/v1/cs/history?search=accurate&dataId=both&group=g&pageNo=1&pageSize=9";
    assert!(server.get(history).await.body.contains("\"totalCount\":2"));

    publish(&server, "g", "theirs", "3").await;
    nacos.publish("g", "ours", "4");
    wait_until("later changes go both ways", async || {
        nacos.config("g", "theirs").as_deref() == Some("3")
            && read_config(&server, "g", "ours").await.as_deref() == Some("4")
    })
    .await;
    send_ok(&server, "DELETE", "/nacos/v1/cs/configs?dataId=theirs&group=g").await;
    wait_until("a removal, too", async || nacos.config("g", "theirs").is_none()).await;
    publish(&server, "g", "both", "later").await;
    wait_until("and a change of what was lost", async || {
        nacos.config("g", "both").as_deref() == Some("later")
    })
    .await;
    wait_for_config_sync_pass(&server, &nacos, "mark").await;
    assert_eq!(
        sync_status(&server).await["lost"],
        lost,
        "nobody has looked at it yet"
    );
    send_ok(&server, "PUT", &format!("{SYNC_PATH}?action=dismiss")).await;
    assert_eq!(sync_status(&server).await["lost"], json!([]));

    // A second cluster must not sync with the same registry.
    let other = TestServer::start_open().await;
    let form = format!("url={}", nacos.url);
    wait_until("the other cluster is refused", async || {
        let rejected = other.post(SYNC_PATH, &form).await;
        rejected.status == 400 && rejected.header("x-rnacos-reason") == Some("already-syncing")
    })
    .await;
    other.close().await;

    send_ok(&server, "PUT", &format!("{SYNC_PATH}?action=pause")).await;
    let rejected = server.delete(SYNC_PATH).await.body;
    assert!(
        rejected.contains(r#""service":"copying""#) && rejected.contains("paused"),
        "{rejected}"
    );
    send_ok(&server, "PUT", &format!("{SYNC_PATH}?action=resume")).await;
    send_ok(&server, "DELETE", SYNC_PATH).await;
    wait_until("nothing is followed", async || {
        sync_status(&server).await.is_null()
    })
    .await;
    assert_eq!(nacos.config("DEFAULT_GROUP", "rnacos.follow"), None);
    assert_eq!(read_config(&server, "g", "ours").await.as_deref(), Some("4"));
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn migrating_applications_stay_visible_on_both_sides() {
    let nacos = MockNacos::start();
    for port in 1..=3 {
        nacos.connect("shop", "10.0.0.1", port);
    }
    let server = TestServer::start_open().await;
    start_sync(&server, &nacos).await;
    let all = vec![(1, 1.0), (2, 1.0), (3, 1.0)];
    wait_until("the instances there are seen here", async || {
        visible_instances(&server, "shop").await == all
    })
    .await;

    // The first application migrates. It registers the same instance locally as it did remotely, so its subscribers see
    // no difference.
    let register = "/nacos/v1/ns/instance?serviceName=shop&ip=10.0.0.1&port=1&metadata=by%3Dapplication";
    let beat = "/nacos/v1/ns/instance/beat?serviceName=shop&ip=10.0.0.1&port=1";
    send_ok(&server, "POST", register).await;
    nacos.disconnect("10.0.0.1", 1);
    wait_until("its copy is there", async || {
        send_ok(&server, "PUT", beat).await;
        nacos
            .listed_instances("shop")
            .contains(&("10.0.0.1:1".to_owned(), 1.0))
    })
    .await;
    assert_eq!(nacos.listed_instances("shop").len(), 3);
    assert_eq!(visible_instances(&server, "shop").await, all);
    watch_until("beats keep the copy alive", async || {
        send_ok(&server, "PUT", beat).await;
        assert_eq!(nacos.listed_instances("shop").len(), 3);
        nacos.heartbeat_count("10.0.0.1:1") >= 2
    })
    .await;

    // An unavailable remote registry causes no removals.
    nacos.state().is_closed = true;
    nacos.disconnect("10.0.0.1", 2);
    wait_until("the follower has asked several times", async || {
        send_ok(&server, "PUT", beat).await;
        nacos.state().refused >= 4
    })
    .await;
    assert_eq!(visible_instances(&server, "shop").await.len(), 3);
    nacos.state().is_closed = false;
    wait_until("what is gone there is gone here", async || {
        send_ok(&server, "PUT", beat).await;
        visible_instances(&server, "shop").await == [(1, 1.0), (3, 1.0)]
    })
    .await;

    // The application migrates back. Nacos lists it twice until the synced instance is deleted.
    nacos.connect("shop", "10.0.0.1", 1);
    wait_until("the copy is deleted", async || {
        send_ok(&server, "PUT", beat).await;
        nacos.listed_instances("shop").len() == 2
    })
    .await;
    send_ok(
        &server,
        "DELETE",
        "/nacos/v1/ns/instance?serviceName=shop&ip=10.0.0.1&port=1",
    )
    .await;
    wait_until("it is seen here again", async || {
        visible_instances(&server, "shop").await == [(1, 1.0), (3, 1.0)]
    })
    .await;
    let response = server.delete(SYNC_PATH).await;
    assert!(
        response.body.contains("10.0.0.1:3"),
        "somebody is still there: {}",
        response.body
    );
    server.close().await;
}

/// Machine load can only prolong a duplicate listing, so the test passes if any one run stays within the time limit.
#[tokio::test(flavor = "multi_thread")]
async fn duplicate_listings_are_short_lived() {
    let mut times = Vec::new();
    while times.last().is_none_or(|time| *time >= Duration::from_secs(1)) {
        assert!(times.len() < 3, "an address was listed twice for {times:?}");
        times.push(Box::pin(longest_duplicate_listing()).await);
    }
}

/// Migrates the applications of many services to this server and back. Returns the longest time for which the mock
/// Nacos listed an address twice because two clients had registered it.
async fn longest_duplicate_listing() -> Duration {
    const SERVICE_COUNT: u16 = 40;
    let nacos = MockNacos::start();
    let name = |port: u16| format!("shop{port}");
    let instance = |port: u16| {
        let name = name(port);
        format!("/nacos/v1/ns/instance?serviceName={name}&ip=10.0.0.1&port={port}&metadata=by%3Dapplication")
    };
    for port in 1..=SERVICE_COUNT {
        nacos.connect(&name(port), "10.0.0.1", port);
    }
    let server = TestServer::start_open().await;
    start_sync(&server, &nacos).await;
    let beat = async || {
        for port in 1..=SERVICE_COUNT {
            let beat = instance(port).replace("instance?", "instance/beat?");
            send_ok(&server, "PUT", &beat).await;
        }
    };
    wait_until("all have a copy here", async || {
        sync_status(&server).await["copiesHere"] == SERVICE_COUNT
    })
    .await;
    for port in 1..=SERVICE_COUNT {
        nacos.disconnect("10.0.0.1", port);
        send_ok(&server, "POST", &instance(port)).await;
    }
    wait_until("all have a copy there", async || {
        beat().await;
        (1..=SERVICE_COUNT).all(|port| nacos.listed_instances(&name(port)).len() == 1)
    })
    .await;
    for port in 1..=SERVICE_COUNT {
        nacos.connect(&name(port), "10.0.0.1", port);
        // The applications connect one after the other, so that the server sees many small changes.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    wait_until("no copy is left there", async || {
        beat().await;
        sync_status(&server).await["copiesThere"] == 0
    })
    .await;
    let longest = nacos.state().longest_duplicate;
    assert!(longest > Duration::ZERO, "nothing was listed twice");
    server.close().await;
    longest
}

#[tokio::test(flavor = "multi_thread")]
async fn persistent_instances_can_be_changed_on_both_sides() {
    let nacos = MockNacos::start();
    let server = TestServer::start_open().await;
    let instance = "/nacos/v1/ns/instance?serviceName=db&ip=10.0.0.1&port=1&ephemeral=false";
    send_ok(&server, "POST", instance).await;
    start_sync(&server, &nacos).await;
    // Until the sync has read a new copy back, it takes an override for an old one, and replaces it.
    wait_until("the instance is copied", async || {
        nacos.listed_instances("db") == [("10.0.0.1:1".to_owned(), 1.0)]
    })
    .await;
    for (here, there) in [(2.0, 3.0), (4.0, 5.0)] {
        send_ok(&server, "PUT", &format!("{instance}&weight={here}")).await;
        wait_until("the change here is seen there", async || {
            nacos.listed_instances("db") == [("10.0.0.1:1".to_owned(), here)]
        })
        .await;
        nacos.override_weight(1, there);
        wait_until("the change there is seen here", async || {
            visible_instances(&server, "db").await == [(1, there)]
        })
        .await;
        // The instances stay unchanged after additional sync passes.
        for mark in [1, 2] {
            wait_for_service_sync_pass(&server, &nacos, mark + there as u16 * 10).await;
        }
        assert_eq!(nacos.listed_instances("db"), [("10.0.0.1:1".to_owned(), there)]);
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn instances_are_registered_in_a_nacos_that_ignores_forms() {
    let nacos = MockNacos::start();
    nacos.node().ignores_naming_forms = true;
    let server = TestServer::start_open().await;
    start_sync(&server, &nacos).await;
    let instance = "/nacos/v1/ns/instance?serviceName=db&ip=127.0.0.1&port=1&ephemeral=false";
    send_ok(&server, "POST", instance).await;
    wait_until("the instance is copied", async || {
        nacos.listed_instances("db").len() == 1
    })
    .await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mass_removal_needs_confirmation_and_sync_scope_can_shrink() {
    let nacos = MockNacos::start();
    for port in 1..=4 {
        nacos.connect("shop", "10.0.0.1", port);
    }
    let server = TestServer::start_open().await;
    start_sync(&server, &nacos).await;
    wait_until("all are seen here", async || {
        visible_instances(&server, "shop").await.len() == 4
    })
    .await;
    for port in 1..=3 {
        nacos.disconnect("10.0.0.1", port);
    }
    wait_until("the removals wait", async || {
        sync_status(&server).await["instanceRemovals"]["unconfirmed"] == 3
    })
    .await;
    assert_eq!(visible_instances(&server, "shop").await.len(), 4);
    for action in ["pause", "confirm", "resume"] {
        let before = sync_status(&server).await["sinceMs"].clone();
        send_ok(&server, "PUT", &format!("{SYNC_PATH}?action={action}")).await;
        wait_until("the follower has begun anew", async || {
            sync_status(&server).await["sinceMs"] != before
        })
        .await;
    }
    wait_until("they are carried out", async || {
        visible_instances(&server, "shop").await == [(4, 1.0)]
    })
    .await;

    let form = format!("url={}&namespaces=dev", nacos.url);
    assert_eq!(server.post(SYNC_PATH, &form).await.status, 400);
    let confirmed = format!("{form}&confirmed=true");
    assert_eq!(server.post(SYNC_PATH, &confirmed).await.status, 200);
    wait_until("no copy is left outside the namespace", async || {
        visible_instances(&server, "shop").await.is_empty()
    })
    .await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_cluster_can_take_over_sync() {
    let (nacos, unused) = (MockNacos::start(), MockNacos::start());
    let (first, second) = (TestServer::start_open().await, TestServer::start_open().await);
    start_sync(&first, &nacos).await;
    let rejected = first.post(SYNC_PATH, &format!("url={}", unused.url)).await;
    assert_eq!(rejected.status, 400, "{}", rejected.body);
    assert_eq!(unused.config("DEFAULT_GROUP", "rnacos.follow"), None);

    let instance = "/nacos/v1/ns/instance?serviceName=shop&ip=10.0.0.1&port=1";
    let beat = "/nacos/v1/ns/instance/beat?serviceName=shop&ip=10.0.0.1&port=1";
    send_ok(&first, "POST", instance).await;
    wait_until("its copy is there", async || {
        !nacos.listed_instances("shop").is_empty()
    })
    .await;
    let form = format!("url={}&takeOver=true", nacos.url);
    wait_until("the second one follows", async || {
        second.post(SYNC_PATH, &form).await.status == 200
    })
    .await;
    wait_until("the first one pauses", async || {
        let status = sync_status(&first).await;
        status["phase"] == "paused" && status["displacedBy"] != ""
    })
    .await;
    wait_until("its heartbeats end", async || {
        send_ok(&first, "PUT", beat).await;
        nacos.silence_of("10.0.0.1:1") > Duration::from_secs(12)
    })
    .await;
    assert_eq!(visible_instances(&first, "shop").await.len(), 1);
    send_ok(&first, "DELETE", instance).await;
    wait_until("its copy ends with the provider", async || {
        nacos.listed_instances("shop").is_empty()
    })
    .await;
    first.close().await;
    second.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sync_fails_over_before_synced_instances_expire() {
    let nacos = MockNacos::start();
    nacos.connect("shop", "10.0.0.1", 1);
    let mut cluster = Cluster::start_with_voters(3, Tuning::default()).await;
    begin_sync(&cluster, &nacos).await;
    let list = "/nacos/v1/ns/instance/list?serviceName=shop";
    let register = "/nacos/v1/ns/instance?serviceName=shop&ip=10.0.0.1&port=2";
    let beat = "/nacos/v1/ns/instance/beat?serviceName=shop&ip=10.0.0.1&port=2";
    let all_see = async |nodes: &[SocketAddr], ports: &[u16]| {
        request(nodes[0], "PUT", beat).await;
        let mut seen = nacos.listed_instances("shop").len() == ports.len();
        for node in nodes {
            let body = request(*node, "GET", list).await.body;
            seen &= ports
                .iter()
                .all(|port| body.contains(&format!("\"port\":{port},")));
        }
        seen
    };
    wait_until("the application is registered", async || {
        request(cluster.http_addresses()[0], "POST", register)
            .await
            .status
            == 200
    })
    .await;
    wait_until("everybody sees both", async || {
        all_see(&cluster.http_addresses(), &[1, 2]).await
    })
    .await;

    let leader = cluster.leader().await;
    cluster.take_node(leader).stop().await;
    let left = cluster.http_addresses();
    let beats = nacos.heartbeat_count("10.0.0.1:2");
    watch_until("a successor keeps the copy alive", async || {
        assert!(
            all_see(&left, &[1, 2]).await,
            "{:?}",
            nacos.listed_instances("shop")
        );
        nacos.heartbeat_count("10.0.0.1:2") >= beats + 2
    })
    .await;
    nacos.connect("shop", "10.0.0.1", 3);
    wait_until("the successor copies, too", async || {
        all_see(&left, &[1, 2, 3]).await
    })
    .await;
    cluster.stop().await;
}
