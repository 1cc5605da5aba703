//! Persistent instances in a complete server: log, registry, health checks and restart. The tests wait for states,
//! never for fixed times.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{ClusterMetadata, Instance, OverridePatch, StoredInstance};
use domain::state::{Command, FEATURE_LEVEL_MAX, NamingCommand, Outcome};
use engine::clock;
use support::http::request;
use support::test_server::{CONNECTING_HEALTH_CHECKS, CONSOLE_AUTH_DISABLED, HEALTH_CHECKS_OFF, TestServer};
use support::wait::{TEST_TIMEOUT, wait_until};
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpSocket};

async fn start(dir: &Arc<TempDir>) -> TestServer {
    TestServer::start_in_directory(Arc::clone(dir), &[]).await
}

async fn start_with_connecting_checks(dir: &Arc<TempDir>) -> TestServer {
    TestServer::start_in_directory(Arc::clone(dir), &CONNECTING_HEALTH_CHECKS).await
}

async fn propose(server: &TestServer, command: Command) -> Outcome {
    server
        .wait_for_feature_level(&FEATURE_LEVEL_MAX.to_string())
        .await;
    let proposed = server
        .server()
        .consensus()
        .propose(command, clock::now() + TEST_TIMEOUT)
        .await;
    proposed.expect("applied")
}

fn service_key() -> ServiceKey {
    ServiceKey::new(&NamespaceId::default(), "DEFAULT_GROUP", "p")
}

fn endpoint_with_port(port: u16) -> Endpoint {
    Endpoint::new("127.0.0.1", port, "")
}

fn put_instance_command(port: u16, healthy: bool) -> Command {
    Command::Naming(NamingCommand::InstancePut {
        service: service_key(),
        endpoint: endpoint_with_port(port),
        persistent: StoredInstance {
            instance: Arc::new(Instance::default()),
            healthy,
        },
    })
}

/// Port, weight and health of every instance; `None` if the node is not ready yet.
async fn listed_instances(http: SocketAddr) -> Option<Vec<(u64, f64, bool)>> {
    list_service_instances(http, "p").await
}

async fn list_service_instances(http: SocketAddr, name: &str) -> Option<Vec<(u64, f64, bool)>> {
    let target = format!("/nacos/v1/ns/instance/list?serviceName={name}");
    let response = request(http, "GET", &target).await;
    let body = (response.status == 200).then(|| response.json())?;
    let hosts = body["hosts"].as_array().expect("hosts").iter();
    let mut hosts: Vec<_> = hosts
        .map(|host| {
            (
                host["port"].as_u64().expect("a port"),
                host["weight"].as_f64().expect("a weight"),
                host["healthy"].as_bool().expect("its health"),
            )
        })
        .collect();
    hosts.sort_by_key(|(port, ..)| *port);
    Some(hosts)
}

async fn wait_until_listed(server: &TestServer, wanted: &[(u64, f64, bool)]) {
    let http = server.address();
    wait_until(&format!("{wanted:?} is listed"), async || {
        let found = listed_instances(http).await;
        (found.as_deref() == Some(wanted)).then_some(()).ok_or(found)
    })
    .await;
}

/// A port that is bound but not listening. No other process can use it as long as the socket exists.
fn closed_port() -> (TcpSocket, u16) {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket
        .bind(SocketAddr::from(([127, 0, 0, 1], 0)))
        .expect("a port");
    let port = socket.local_addr().expect("its address").port();
    (socket, port)
}

#[tokio::test(flavor = "multi_thread")]
async fn new_cluster_checks_instances_unless_they_are_synced() {
    const FIRST_CHECK_DELAY_MAX: Duration = Duration::from_millis(7_500);
    let form = |port: u16| format!("serviceName=p&ip=127.0.0.1&port={port}&ephemeral=false");
    let source_port = support::ports::next_free_port().to_string();
    let source = TestServer::start_ready(&[
        CONSOLE_AUTH_DISABLED,
        HEALTH_CHECKS_OFF,
        ("RNACOS_HTTP_PORT", &source_port),
    ])
    .await;
    let provider = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let provider_port = provider.local_addr().expect("its address").port();
    let remote_instance = form(provider_port) + "&namespaceId=dev";
    source
        .post(
            "/nacos/v1/console/namespaces",
            "customNamespaceId=dev&namespaceName=dev",
        )
        .await
        .assert_ok();
    source
        .post("/nacos/v1/ns/instance", &remote_instance)
        .await
        .assert_ok();

    let settings = [&CONNECTING_HEALTH_CHECKS[..], &[CONSOLE_AUTH_DISABLED]].concat();
    let server = TestServer::start_ready(&settings).await;
    let sync = format!("readOnly=true&url=http://{}&namespaces=dev", source.address());
    server.post(super::follow::SYNC_PATH, &sync).await.assert_ok();
    let is_synced = async |healthy| {
        let listed = list_service_instances(server.address(), "p&namespaceId=dev").await;
        listed == Some(vec![(u64::from(provider_port), 1.0, healthy)])
    };
    wait_until("the instance is synced", async || is_synced(true).await).await;

    let (_socket, dead_port) = closed_port();
    server
        .post("/nacos/v1/ns/instance", &form(dead_port))
        .await
        .assert_ok();
    let check = tokio::time::timeout(FIRST_CHECK_DELAY_MAX, provider.accept()).await;
    assert!(check.is_err(), "the synced instance was checked");
    wait_until_listed(&server, &[(u64::from(dead_port), 1.0, false)]).await;

    let report = format!("/nacos/v1/ns/health/instance?{remote_instance}&healthy=false");
    source.put(&report).await.assert_ok();
    wait_until("the health is synced", async || is_synced(false).await).await;

    // The provider accepts connections, so the end of the sync would give it traffic again.
    let finish = server.delete(super::follow::SYNC_PATH).await;
    assert!(
        finish.body.contains("passes the health check of this cluster"),
        "{}",
        finish.body
    );
    assert!(is_synced(false).await);
    server.close().await;
    source.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn offline_instances_do_not_count_for_the_protection_threshold() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED]).await;
    for (port, state) in [(1, "healthy=true"), (2, "healthy=false"), (3, "enabled=false")] {
        let instance = format!("serviceName=p&ip=10.0.0.1&port={port}&ephemeral=false&{state}");
        server.post("/nacos/v1/ns/instance", &instance).await.assert_ok();
    }
    server
        .put("/nacos/v1/ns/service?serviceName=p&protectThreshold=0.6")
        .await
        .assert_ok();
    wait_until_listed(&server, &[(1, 1.0, true), (2, 1.0, true)]).await;
    let found = server.get("/nacos/v3/console/rnacos/services").await.data();
    assert_eq!(found["pageItems"][0]["isProtected"], true);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn instance_with_weight_0_is_neither_available_nor_failing() {
    let server = TestServer::start_ready(&[CONSOLE_AUTH_DISABLED]).await;
    for (port, weight) in [(1, 0), (2, 1)] {
        let instance = format!("serviceName=p&ip=10.0.0.1&port={port}&weight={weight}");
        server.post("/nacos/v1/ns/instance", &instance).await.assert_ok();
    }
    let found = server.get("/nacos/v3/console/rnacos/services").await.data();
    let service = &found["pageItems"][0];
    assert_eq!(service["instances"], 2, "{found}");
    assert_eq!(service["healthy"], 1);
    assert_eq!(service["failing"], 0);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn persistent_instances_are_listed_checked_and_survive_restart() {
    let dir = Arc::new(tempfile::tempdir().expect("a directory"));
    let server = start_with_connecting_checks(&dir).await;
    // First without health checks: the registered health is listed immediately and does not change.
    let set = ClusterMetadata {
        check_port: 80,
        use_instance_port: true,
        checker: "{\"type\":\"NONE\"}".into(),
        metadata: Default::default(),
    };
    let unchecked = Command::Naming(NamingCommand::ClusterPut {
        service: service_key(),
        cluster: Endpoint::DEFAULT_CLUSTER.into(),
        settings: set.clone(),
        ephemeral: false,
    });
    assert_eq!(propose(&server, unchecked).await, Outcome::NamingDone);
    let alive = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let alive_port = alive.local_addr().expect("its address").port();
    let (dead, dead_port) = closed_port();
    assert_eq!(
        propose(&server, put_instance_command(alive_port, false)).await,
        Outcome::NamingDone
    );
    assert_eq!(
        propose(&server, put_instance_command(dead_port, true)).await,
        Outcome::NamingDone
    );
    let patch = Command::Naming(NamingCommand::OverridePut {
        service: service_key(),
        endpoints: vec![endpoint_with_port(alive_port)],
        patch: OverridePatch {
            weight: Some(3.0),
            ..OverridePatch::default()
        },
    });
    assert_eq!(propose(&server, patch).await, Outcome::NamingDone);
    let sorted = |mut all: Vec<(u64, f64, bool)>| {
        all.sort_by_key(|(port, ..)| *port);
        all
    };
    let registered = sorted(vec![
        (alive_port.into(), 3.0, false),
        (dead_port.into(), 1.0, true),
    ]);
    assert_eq!(listed_instances(server.address()).await, Some(registered));
    // Enable health checks for the instances.
    let checked = Command::Naming(NamingCommand::ClusterPut {
        service: service_key(),
        cluster: Endpoint::DEFAULT_CLUSTER.into(),
        settings: ClusterMetadata {
            checker: "{\"type\":\"TCP\"}".into(),
            ..set
        },
        ephemeral: false,
    });
    assert_eq!(propose(&server, checked).await, Outcome::NamingDone);
    let found = sorted(vec![
        (alive_port.into(), 3.0, true),
        (dead_port.into(), 1.0, false),
    ]);
    wait_until_listed(&server, &found).await;
    server.close().await;
    // Health check results are in the Raft log. So a restarted node knows them before its first check.
    let server = start_with_connecting_checks(&dir).await;
    wait_until_listed(&server, &found).await;
    drop((alive, dead));
    server.close().await;
}

/// After a start the registry waits for clients to register again. Persistent instances are in the log, so they are
/// listed as soon as the node is the leader.
#[tokio::test(flavor = "multi_thread")]
async fn persistent_instances_are_listed_without_waiting_for_clients() {
    let dir = Arc::new(tempfile::tempdir().expect("a directory"));
    let server = start(&dir).await;
    assert_eq!(
        propose(&server, put_instance_command(80, true)).await,
        Outcome::NamingDone
    );
    server.close().await;
    // If the `naming` file is corrupt, the node must assume that it had clients before.
    std::fs::write(dir.path().join("naming"), "damaged").expect("it is written");
    let server = start(&dir).await;
    let http = server.address();
    assert_eq!(list_service_instances(http, "somebody-elses").await, None);
    let first = wait_until("an answer", async || listed_instances(http).await).await;
    assert_eq!(
        list_service_instances(http, "somebody-elses").await,
        None,
        "the registry is still waiting for clients"
    );
    assert_eq!(first.iter().map(|(port, ..)| *port).collect::<Vec<_>>(), [80]);
    server.close().await;
}
