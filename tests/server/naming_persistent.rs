//! Persistent instances in a complete server: log, registry, health checks and restart. The tests wait for states,
//! never for fixed times.

use std::net::SocketAddr;
use std::sync::Arc;

use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{ClusterMetadata, Instance, OverridePatch, StoredInstance};
use domain::state::{Command, NamingCommand, Outcome};
use engine::clock;
use engine::settings::Settings;
use rnacos::server::Server;
use support::wait::{TEST_TIMEOUT, wait_until, with_timeout};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

async fn start(directory: &TempDir) -> Server {
    let dir = directory.path().display().to_string();
    let settings = Settings::with(&[
        ("RNACOS_DATA_DIR", dir.as_str()),
        ("RNACOS_SDK_HOST", "127.0.0.1"),
        ("RNACOS_HTTP_PORT", "0"),
        ("RNACOS_NAMING_HEALTH_CHECKS", "all"),
        ("RNACOS_NAMING_HEALTH_CHECK_NETWORKS", "127.0.0.0/8"),
    ]);
    let settings = settings.expect("settings");
    Box::pin(Server::start(settings)).await.expect("it starts")
}

async fn propose(server: &Server, command: Command) -> Outcome {
    let proposed = server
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
    let mut socket = TcpStream::connect(http).await.expect("a connection");
    let request = format!(
        "GET /nacos/v1/ns/instance/list?serviceName={name} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n"
    );
    socket.write_all(request.as_bytes()).await.expect("it takes it");
    let mut response = String::new();
    with_timeout("an answer", socket.read_to_string(&mut response))
        .await
        .expect("a response");
    let (head, body) = response.split_once("\r\n\r\n").expect("a head");
    if !head.starts_with("HTTP/1.1 200") {
        return None;
    }
    let body: serde_json::Value = serde_json::from_str(body).expect("JSON");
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

async fn wait_until_listed(server: &Server, wanted: &[(u64, f64, bool)]) {
    let http = server.http_address();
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
async fn persistent_instances_are_listed_checked_and_survive_restart() {
    let dir = tempfile::tempdir().expect("a directory");
    let server = start(&dir).await;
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
    assert_eq!(listed_instances(server.http_address()).await, Some(registered));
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
    assert!(server.stop().await);
    // Health check results are in the Raft log. So a restarted node knows them before its first check.
    let server = start(&dir).await;
    wait_until_listed(&server, &found).await;
    drop((alive, dead));
    assert!(server.stop().await);
}

/// After a start the registry waits for clients to register again. Persistent instances are in the log, so they are
/// listed as soon as the node is the leader.
#[tokio::test(flavor = "multi_thread")]
async fn persistent_instances_are_listed_without_waiting_for_clients() {
    let dir = tempfile::tempdir().expect("a directory");
    let server = start(&dir).await;
    assert_eq!(
        propose(&server, put_instance_command(80, true)).await,
        Outcome::NamingDone
    );
    assert!(server.stop().await);
    // If the `naming` file is corrupt, the node must assume that it had clients before.
    std::fs::write(dir.path().join("naming"), "damaged").expect("it is written");
    let server = start(&dir).await;
    let http = server.http_address();
    assert_eq!(list_service_instances(http, "somebody-elses").await, None);
    let first = wait_until("an answer", async || listed_instances(http).await).await;
    assert_eq!(
        list_service_instances(http, "somebody-elses").await,
        None,
        "the registry is still waiting for clients"
    );
    assert_eq!(first.iter().map(|(port, ..)| *port).collect::<Vec<_>>(), [80]);
    assert!(server.stop().await);
}
