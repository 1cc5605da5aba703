//! Servers that sync with another registry: a mock Nacos from which applications migrate, or another site.

mod nacos;
mod sites;

use std::net::SocketAddr;
use std::time::Duration;

use domain::follow::{SyncEdit, SyncTask};
use domain::state::{Command, Outcome};
use engine::clock;
use rnacos::server::Tuning;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use self::nacos::MockNacos;
use support::cluster::Cluster;
use support::test_server::{TestServer, read_response};
use support::wait::{TEST_TIMEOUT, until};

const ROUTE: &str = "/nacos/v3/console/rnacos/follow";

async fn status(door: &TestServer) -> Value {
    let answer = door.get(ROUTE).await;
    let body: Value = serde_json::from_str(&answer.body).expect("JSON");
    body["data"].clone()
}

async fn open() -> TestServer {
    TestServer::open(&[("RNACOS_ENABLE_CONSOLE_AUTH", "false")]).await
}

async fn follow(door: &TestServer, nacos: &MockNacos) {
    let form = format!("url={}", nacos.url);
    // The feature level is raised shortly after startup.
    until("it follows", async || door.post(ROUTE, &form).await.status == 200).await;
}

async fn publish(door: &TestServer, group: &str, data_id: &str, content: &str) {
    let form = format!("dataId={data_id}&group={group}&content={content}");
    let answer = door.post("/nacos/v1/cs/configs", &form).await;
    assert_eq!(answer.status, 200, "{}", answer.body);
}

async fn config(door: &TestServer, group: &str, data_id: &str) -> Option<String> {
    let target = format!("/nacos/v1/cs/configs?dataId={data_id}&group={group}");
    let answer = door.get(&target).await;
    (answer.status == 200).then_some(answer.body)
}

/// Ports and weights of the instances that local subscribers see.
async fn visible_instances(door: &TestServer, service: &str) -> Vec<(u64, f64)> {
    let target = format!("/nacos/v1/ns/instance/list?serviceName={service}");
    let body: Value = serde_json::from_str(&door.get(&target).await.body).unwrap_or_default();
    let hosts = body["hosts"].as_array().cloned().unwrap_or_default();
    let hosts = hosts.iter().map(|host| {
        (
            host["port"].as_u64().expect("a port"),
            host["weight"].as_f64().expect("a weight"),
        )
    });
    hosts.collect()
}

async fn request(door: &TestServer, verb: &str, target: &str) {
    let answer = door
        .raw(format!(
            "{verb} {target} HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n"
        ))
        .await;
    assert_eq!(answer.status, 200, "{verb} {target}: {}", answer.body);
}

/// Waits for one more config sync pass, by publishing a marker config and waiting until it is copied.
async fn until_configs_are_compared(door: &TestServer, nacos: &MockNacos, mark: &str) {
    nacos.publish("g", mark, mark);
    until("the configs are compared", async || {
        config(door, "g", mark).await.as_deref() == Some(mark)
    })
    .await;
}

/// Waits for one more service sync pass, in the same way.
async fn until_services_are_compared(door: &TestServer, nacos: &MockNacos, mark: u16) {
    let service = format!("mark{mark}");
    nacos.connect(&service, "10.0.0.9", mark);
    until("the services are compared", async || {
        visible_instances(door, &service).await == [(mark.into(), 1.0)]
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn configs_sync_in_both_directions() {
    let nacos = MockNacos::start();
    nacos.publish("g", "theirs", "1");
    nacos.publish("g", "both", "there");
    nacos.publish("mapping", "com.shop.Order", "order,pay");
    let door = open().await;
    publish(&door, "g", "ours", "2").await;
    publish(&door, "g", "both", "here").await;
    publish(&door, "mapping", "com.shop.Order", "shop,order").await;
    follow(&door, &nacos).await;
    until("both sides have all configs", async || {
        config(&door, "g", "theirs").await.as_deref() == Some("1")
            && config(&door, "g", "both").await.as_deref() == Some("there")
            && nacos.config("g", "ours").as_deref() == Some("2")
    })
    .await;
    until("the applications of both sides are listed", async || {
        let merged = Some("order,pay,shop".to_owned());
        config(&door, "mapping", "com.shop.Order").await == merged
            && nacos.config("mapping", "com.shop.Order") == merged
    })
    .await;
    let lost = status(&door).await["lost"].clone();
    assert_eq!(lost[0]["dataId"], "both", "{lost}");
    let history = "/nacos/v1/cs/history?search=accurate&dataId=both&group=g&pageNo=1&pageSize=9";
    assert!(door.get(history).await.body.contains("\"totalCount\":2"));

    publish(&door, "g", "theirs", "3").await;
    nacos.publish("g", "ours", "4");
    until("later changes go both ways", async || {
        nacos.config("g", "theirs").as_deref() == Some("3")
            && config(&door, "g", "ours").await.as_deref() == Some("4")
    })
    .await;
    request(&door, "DELETE", "/nacos/v1/cs/configs?dataId=theirs&group=g").await;
    until("a removal, too", async || nacos.config("g", "theirs").is_none()).await;
    publish(&door, "g", "both", "later").await;
    until("and a change of what was lost", async || {
        nacos.config("g", "both").as_deref() == Some("later")
    })
    .await;
    until_configs_are_compared(&door, &nacos, "mark").await;
    assert_eq!(status(&door).await["lost"], lost, "nobody has looked at it yet");
    request(&door, "PUT", &format!("{ROUTE}?action=dismiss")).await;
    assert_eq!(status(&door).await["lost"], json!([]));

    // A second cluster must not sync with the same registry.
    let other = open().await;
    let form = format!("url={}", nacos.url);
    until("the other cluster is refused", async || {
        let refused = other.post(ROUTE, &form).await;
        refused.status == 400 && refused.body.contains("is already syncing with that registry")
    })
    .await;
    other.close().await;

    request(&door, "PUT", &format!("{ROUTE}?action=pause")).await;
    let finish = format!("DELETE {ROUTE} HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n");
    let refused = door.raw(&finish).await.body;
    assert!(
        refused.contains(r#""service":"copying","who":"paused"#),
        "{refused}"
    );
    request(&door, "PUT", &format!("{ROUTE}?action=resume")).await;
    request(&door, "DELETE", ROUTE).await;
    until("nothing is followed", async || status(&door).await.is_null()).await;
    assert_eq!(nacos.config("DEFAULT_GROUP", "rnacos.follow"), None);
    assert_eq!(config(&door, "g", "ours").await.as_deref(), Some("4"));
    door.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn migrating_applications_stay_visible_on_both_sides() {
    let nacos = MockNacos::start();
    for port in 1..=3 {
        nacos.connect("shop", "10.0.0.1", port);
    }
    let door = open().await;
    follow(&door, &nacos).await;
    let all = vec![(1, 1.0), (2, 1.0), (3, 1.0)];
    until("the instances there are seen here", async || {
        visible_instances(&door, "shop").await == all
    })
    .await;

    // The first application migrates. It registers the same instance locally as it did remotely, so its subscribers see
    // no difference.
    let register = "/nacos/v1/ns/instance?serviceName=shop&ip=10.0.0.1&port=1&metadata=by%3Dapplication";
    let beat = "/nacos/v1/ns/instance/beat?serviceName=shop&ip=10.0.0.1&port=1";
    request(&door, "POST", register).await;
    nacos.disconnect("10.0.0.1", 1);
    until("its copy is there", async || {
        request(&door, "PUT", beat).await;
        nacos.listed("shop").contains(&("10.0.0.1:1".to_owned(), 1.0))
    })
    .await;
    assert_eq!(nacos.listed("shop").len(), 3);
    assert_eq!(visible_instances(&door, "shop").await, all);
    until("beats keep the copy alive", async || {
        request(&door, "PUT", beat).await;
        assert_eq!(nacos.listed("shop").len(), 3);
        nacos.beats("10.0.0.1:1") >= 2
    })
    .await;

    // An unavailable remote registry causes no removals.
    nacos.state().is_closed = true;
    nacos.disconnect("10.0.0.1", 2);
    until("the follower has asked several times", async || {
        request(&door, "PUT", beat).await;
        nacos.state().refused >= 4
    })
    .await;
    assert_eq!(visible_instances(&door, "shop").await.len(), 3);
    nacos.state().is_closed = false;
    until("what is gone there is gone here", async || {
        request(&door, "PUT", beat).await;
        visible_instances(&door, "shop").await == [(1, 1.0), (3, 1.0)]
    })
    .await;

    // The application migrates back. Nacos lists it twice until the synced instance is deleted.
    nacos.connect("shop", "10.0.0.1", 1);
    until("the copy is deleted", async || {
        request(&door, "PUT", beat).await;
        nacos.listed("shop").len() == 2
    })
    .await;
    request(
        &door,
        "DELETE",
        "/nacos/v1/ns/instance?serviceName=shop&ip=10.0.0.1&port=1",
    )
    .await;
    until("it is seen here again", async || {
        visible_instances(&door, "shop").await == [(1, 1.0), (3, 1.0)]
    })
    .await;
    let answer = door
        .raw(format!(
            "DELETE {ROUTE} HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n"
        ))
        .await;
    assert!(
        answer.body.contains("10.0.0.1:3"),
        "somebody is still there: {}",
        answer.body
    );
    door.close().await;
}

/// A busy machine can only increase the duration, so one run within the limit shows that the server meets it.
#[tokio::test(flavor = "multi_thread")]
async fn duplicate_listings_are_short_lived() {
    let mut times = Vec::new();
    while times.last().is_none_or(|time| *time >= Duration::from_secs(1)) {
        assert!(times.len() < 3, "an address was listed twice for {times:?}");
        times.push(Box::pin(longest_double_listing()).await);
    }
}

/// Migrates the applications of many services and back, and returns the longest time for which the mock Nacos listed an
/// address twice because two clients had registered it.
async fn longest_double_listing() -> Duration {
    const SERVICES: u16 = 40;
    let nacos = MockNacos::start();
    let name = |port: u16| format!("shop{port}");
    let instance = |port: u16| {
        let name = name(port);
        format!("/nacos/v1/ns/instance?serviceName={name}&ip=10.0.0.1&port={port}&metadata=by%3Dapplication")
    };
    for port in 1..=SERVICES {
        nacos.connect(&name(port), "10.0.0.1", port);
    }
    let door = open().await;
    follow(&door, &nacos).await;
    let beat = async || {
        for port in 1..=SERVICES {
            let beat = instance(port).replace("instance?", "instance/beat?");
            request(&door, "PUT", &beat).await;
        }
    };
    until("all have a copy here", async || {
        status(&door).await["copiesHere"] == SERVICES
    })
    .await;
    for port in 1..=SERVICES {
        nacos.disconnect("10.0.0.1", port);
        request(&door, "POST", &instance(port)).await;
    }
    until("all have a copy there", async || {
        beat().await;
        (1..=SERVICES).all(|port| nacos.listed(&name(port)).len() == 1)
    })
    .await;
    for port in 1..=SERVICES {
        nacos.connect(&name(port), "10.0.0.1", port);
        // The applications connect one after the other, so that the server sees many small changes.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    until("no copy is left there", async || {
        beat().await;
        status(&door).await["copiesThere"] == 0
    })
    .await;
    let longest = nacos.state().doubled_for;
    assert!(longest > Duration::ZERO, "nothing was listed twice");
    door.close().await;
    longest
}

#[tokio::test(flavor = "multi_thread")]
async fn persistent_instances_can_be_changed_on_both_sides() {
    let nacos = MockNacos::start();
    let door = open().await;
    let instance = "/nacos/v1/ns/instance?serviceName=db&ip=10.0.0.1&port=1&ephemeral=false";
    request(&door, "POST", instance).await;
    follow(&door, &nacos).await;
    for (here, there) in [(2.0, 3.0), (4.0, 5.0)] {
        request(&door, "PUT", &format!("{instance}&weight={here}")).await;
        until("the change here is seen there", async || {
            nacos.listed("db") == [("10.0.0.1:1".to_owned(), here)]
        })
        .await;
        nacos.override_weight(1, there);
        until("the change there is seen here", async || {
            visible_instances(&door, "db").await == [(1, there)]
        })
        .await;
        // This still holds after more sync passes.
        for mark in [1, 2] {
            until_services_are_compared(&door, &nacos, mark + there as u16 * 10).await;
        }
        assert_eq!(nacos.listed("db"), [("10.0.0.1:1".to_owned(), there)]);
    }
    door.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_confirms_mass_removal_and_can_narrow_sync() {
    let nacos = MockNacos::start();
    for port in 1..=4 {
        nacos.connect("shop", "10.0.0.1", port);
    }
    let door = open().await;
    follow(&door, &nacos).await;
    until("all are seen here", async || {
        visible_instances(&door, "shop").await.len() == 4
    })
    .await;
    for port in 1..=3 {
        nacos.disconnect("10.0.0.1", port);
    }
    until("the removals wait", async || {
        status(&door).await["instanceRemovals"]["unconfirmed"] == 3
    })
    .await;
    assert_eq!(visible_instances(&door, "shop").await.len(), 4);
    for action in ["pause", "confirm", "resume"] {
        let before = status(&door).await["sinceMs"].clone();
        request(&door, "PUT", &format!("{ROUTE}?action={action}")).await;
        until("the follower has begun anew", async || {
            status(&door).await["sinceMs"] != before
        })
        .await;
    }
    until("they are carried out", async || {
        visible_instances(&door, "shop").await == [(4, 1.0)]
    })
    .await;

    let form = format!("url={}&namespaces=dev", nacos.url);
    assert_eq!(door.post(ROUTE, &form).await.status, 200);
    until("no copy is left outside the namespace", async || {
        visible_instances(&door, "shop").await.is_empty()
    })
    .await;
    door.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_cluster_can_take_over_sync() {
    let (nacos, unused) = (MockNacos::start(), MockNacos::start());
    let (first, second) = (open().await, open().await);
    follow(&first, &nacos).await;
    let refused = first.post(ROUTE, &format!("url={}", unused.url)).await;
    assert_eq!(refused.status, 400, "{}", refused.body);
    assert_eq!(unused.config("DEFAULT_GROUP", "rnacos.follow"), None);

    let instance = "/nacos/v1/ns/instance?serviceName=shop&ip=10.0.0.1&port=1";
    let beat = "/nacos/v1/ns/instance/beat?serviceName=shop&ip=10.0.0.1&port=1";
    request(&first, "POST", instance).await;
    until("its copy is there", async || !nacos.listed("shop").is_empty()).await;
    let form = format!("url={}&takeOver=true", nacos.url);
    until("the second one follows", async || {
        second.post(ROUTE, &form).await.status == 200
    })
    .await;
    until("the first one pauses", async || {
        let status = status(&first).await;
        status["phase"] == "paused" && status["displacedBy"] != ""
    })
    .await;
    until("its copy ends", async || {
        request(&first, "PUT", beat).await;
        nacos.listed("shop").is_empty()
    })
    .await;
    assert_eq!(visible_instances(&first, "shop").await.len(), 1);
    first.close().await;
    second.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sync_fails_over_before_copies_expire() {
    let nacos = MockNacos::start();
    nacos.connect("shop", "10.0.0.1", 1);
    let mut cluster = Cluster::of(3, Tuning::default()).await;
    let begin = SyncTask {
        url: nacos.url.as_str().into(),
        ..SyncTask::default()
    };
    until("it follows", async || {
        let command = Command::Follow(Box::new(SyncEdit::Begin(begin.clone())));
        let core = cluster.node(1).server().consensus();
        core.propose(command, clock::now() + TEST_TIMEOUT).await == Ok(Outcome::FollowDone)
    })
    .await;
    let ask = async |at: SocketAddr, verb: &str, target: &str| {
        let mut socket = TcpStream::connect(at).await.expect("a connection");
        let request = format!("{verb} {target} HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n");
        socket.write_all(request.as_bytes()).await.expect("it takes it");
        read_response(&mut socket).await
    };
    let list = "/nacos/v1/ns/instance/list?serviceName=shop";
    let register = "/nacos/v1/ns/instance?serviceName=shop&ip=10.0.0.1&port=2";
    let beat = "/nacos/v1/ns/instance/beat?serviceName=shop&ip=10.0.0.1&port=2";
    let all_see = async |nodes: &[SocketAddr], ports: &[u16]| {
        ask(nodes[0], "PUT", beat).await;
        let mut seen = nacos.listed("shop").len() == ports.len();
        for node in nodes {
            let body = ask(*node, "GET", list).await.body;
            seen &= ports
                .iter()
                .all(|port| body.contains(&format!("\"port\":{port},")));
        }
        seen
    };
    until("the application is registered", async || {
        ask(cluster.http()[0], "POST", register).await.status == 200
    })
    .await;
    until("everybody sees both", async || {
        all_see(&cluster.http(), &[1, 2]).await
    })
    .await;

    let leader = cluster.leader().await;
    cluster.take(leader).stop().await;
    let left = cluster.http();
    let beats = nacos.beats("10.0.0.1:2");
    until("a successor keeps the copy alive", async || {
        assert!(all_see(&left, &[1, 2]).await, "{:?}", nacos.listed("shop"));
        nacos.beats("10.0.0.1:2") >= beats + 2
    })
    .await;
    nacos.connect("shop", "10.0.0.1", 3);
    until("the successor copies, too", async || {
        all_see(&left, &[1, 2, 3]).await
    })
    .await;
    cluster.stop().await;
}
