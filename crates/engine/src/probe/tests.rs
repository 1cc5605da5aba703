//! Health checks against real listeners on loopback. Time is virtual, so that delays of seconds take no real time.

use std::sync::atomic::{AtomicU16, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::*;
use crate::shutdown::Shutdown;
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{ClusterMetadata, ReplicatedNamingValue, StoredInstance};

fn service_key() -> ServiceKey {
    ServiceKey::new(&NamespaceId::default(), "g", "s")
}

fn instance_change(port: u16, healthy: bool) -> ReplicatedNamingValue {
    ReplicatedNamingValue::Instance {
        service: service_key(),
        endpoint: Endpoint::new("127.0.0.1", port, "c"),
        value: Some(StoredInstance {
            instance: Arc::default(),
            healthy,
        }),
    }
}

fn cluster_change(checker: &str) -> ReplicatedNamingValue {
    ReplicatedNamingValue::Cluster {
        service: service_key(),
        cluster: "c".into(),
        value: Some(ClusterMetadata {
            check_port: 0,
            use_instance_port: true,
            checker: checker.into(),
            metadata: Default::default(),
        }),
    }
}

type HealthReports = mpsc::Receiver<(u16, bool)>;

/// Starts health checks whose reports are applied to the schedule, as if they were committed through raft.
fn start_probes(
    allowed: AllowedChecks,
    networks: &[&str],
    shutdown: &Shutdown,
) -> (Arc<ProbeRunner>, HealthReports) {
    let (sender, reported) = mpsc::channel(1_000);
    let probes: Arc<Mutex<Option<Arc<ProbeRunner>>>> = Arc::default();
    let log = Arc::clone(&probes);
    let report = move |changes: Vec<(ServiceKey, Endpoint, bool)>| {
        for (_, endpoint, healthy) in changes {
            if let Some(probes) = &*log.lock().expect("the log") {
                probes.apply_change(&instance_change(endpoint.port, healthy));
            }
            sender.try_send((endpoint.port, healthy)).expect("room");
        }
        Box::pin(std::future::ready(())) as std::pin::Pin<Box<dyn Future<Output = ()> + Send>>
    };
    let networks = networks.iter().map(|text| text.parse().expect("a network"));
    let created = ProbeRunner::new(ProbeRunnerParams {
        allowed: Box::new(move || allowed),
        is_exempt: Box::new(|_| Box::pin(std::future::ready(false))),
        prober: Arc::new(Prober {
            connect_timeout: TEN_YEAR_TIMEOUT,
            response_timeout: TEN_YEAR_TIMEOUT,
            ..Prober::new(AddressGuard::new(networks.collect(), vec![1..=u16::MAX]))
        }),
        is_responsible: Box::new(|_| true),
        report: Box::new(report),
        report_max: 10,
    });
    *probes.lock().expect("the log") = Some(Arc::clone(&created));
    shutdown.spawn_until_shutdown(Arc::clone(&created).run());
    (created, reported)
}

/// Responds to every request with the currently configured status, and counts requests.
async fn http_server(status: Arc<AtomicU16>, asked: Arc<AtomicUsize>, shutdown: &Shutdown) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("its address").port();
    shutdown.spawn_until_shutdown(async move {
        loop {
            let (mut stream, _) = listener.accept().await.expect("a connection");
            let mut request = [0; 4_096];
            let read = stream.read(&mut request).await.unwrap_or(0);
            assert!(request[..read].starts_with(b"GET /up HTTP/1.1\r\nhost: 127.0.0.1:"));
            asked.fetch_add(1, Ordering::Relaxed);
            let status = status.load(Ordering::Relaxed);
            let response =
                format!("HTTP/1.1 {status} X\r\nlocation: http://10.9.9.9/\r\ncontent-length: 0\r\n\r\n");
            drop(stream.write_all(response.as_bytes()).await);
        }
    });
    port
}

/// A timeout that does not expire spuriously. Virtual time jumps from timer to timer while real socket I/O is pending,
/// so a shorter one would.
const TEN_YEAR_TIMEOUT: Duration = Duration::from_secs(10 * 365 * 86_400);

/// Waits for the next health report; fails after many years of virtual time.
async fn next_health_report(reported: &mut HealthReports) -> (u16, bool) {
    let reported = tokio::time::timeout(TEN_YEAR_TIMEOUT, reported.recv()).await;
    reported.expect("something is told").expect("the checks run")
}

#[tokio::test(start_paused = true)]
async fn open_port_is_healthy_and_closed_port_is_not() {
    let shutdown = Shutdown::new();
    let (probes, mut reported) = start_probes(AllowedChecks::Tcp, &["127.0.0.0/8"], &shutdown);
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("its address").port();
    probes.apply_change(&instance_change(port, false));
    assert_eq!(
        next_health_report(&mut reported).await,
        (port, true),
        "after three results"
    );
    drop(listener);
    assert_eq!(
        next_health_report(&mut reported).await,
        (port, false),
        "refused: at once"
    );
    shutdown.begin();
    assert!(shutdown.wait_for_tasks(Duration::from_secs(5)).await);
}

#[tokio::test(start_paused = true)]
async fn http_status_is_checked_and_redirects_are_not_followed() {
    let shutdown = Shutdown::new();
    let status = Arc::new(AtomicU16::new(204));
    let asked = Arc::default();
    let port = http_server(Arc::clone(&status), Arc::clone(&asked), &shutdown).await;
    let (probes, mut reported) = start_probes(AllowedChecks::All, &["127.0.0.1"], &shutdown);
    probes.apply_change(&cluster_change(
        "{\"type\":\"HTTP\",\"path\":\"/up\",\"expectedResponseCode\":204}",
    ));
    probes.apply_change(&instance_change(port, false));
    assert_eq!(next_health_report(&mut reported).await, (port, true));
    assert!(asked.load(Ordering::Relaxed) >= 3);
    status.store(302, Ordering::Relaxed);
    let before = asked.load(Ordering::Relaxed);
    assert_eq!(next_health_report(&mut reported).await, (port, false));
    assert!(
        asked.load(Ordering::Relaxed) >= before + 2,
        "it takes three of them"
    );
    status.store(204, Ordering::Relaxed);
    assert_eq!(next_health_report(&mut reported).await, (port, true));
    status.store(404, Ordering::Relaxed);
    assert_eq!(next_health_report(&mut reported).await, (port, false));
    shutdown.begin();
}

/// The server accepts the connection but sends nothing, so the response timeout expires.
#[tokio::test(start_paused = true)]
async fn unresponsive_instance_is_unhealthy() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("its address").port();
    let requester = Prober::new(AddressGuard::new(
        vec!["127.0.0.1".parse().expect("a network")],
        vec![1..=u16::MAX],
    ));
    let mut plan = ProbeSchedule::default();
    plan.apply_change(0, &cluster_change("{\"type\":\"HTTP\"}"));
    plan.apply_change(0, &instance_change(port, true));
    let probe = plan.take_due(60_000, |_| true).expect("due");
    assert_eq!(
        requester.check(&probe).await,
        ProbeResult::TransientFailure(CheckFailure::NoResponse)
    );
}

/// A host name is checked by its resolved address, so it cannot bypass the address restrictions.
#[tokio::test]
async fn guard_checks_resolved_address() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("its address").port();
    let mut plan = ProbeSchedule::default();
    plan.apply_change(
        0,
        &ReplicatedNamingValue::Instance {
            service: service_key(),
            endpoint: Endpoint::new("localhost", port, "c"),
            value: Some(StoredInstance {
                instance: Arc::default(),
                healthy: true,
            }),
        },
    );
    let probe = plan.take_due(60_000, |_| true).expect("due");
    let strict = Prober {
        connect_timeout: TEN_YEAR_TIMEOUT,
        ..Prober::new(AddressGuard::default())
    };
    assert_eq!(strict.check(&probe).await, ProbeResult::Forbidden);
}

/// If checks are not allowed, none is run and the health stays as registered.
#[tokio::test(start_paused = true)]
async fn no_check_runs_unless_allowed() {
    for (allowed, networks, checker) in [
        (AllowedChecks::Off, &["127.0.0.0/8"][..], "{\"type\":\"TCP\"}"),
        (AllowedChecks::All, &[][..], "{\"type\":\"TCP\"}"),
        (AllowedChecks::Tcp, &["127.0.0.0/8"][..], "{\"type\":\"HTTP\"}"),
        (AllowedChecks::All, &["127.0.0.0/8"][..], "{\"type\":\"NONE\"}"),
        (AllowedChecks::All, &["127.0.0.0/8"][..], "{\"type\":\"MYSQL\"}"),
    ] {
        let shutdown = Shutdown::new();
        let (probes, mut reported) = start_probes(allowed, networks, &shutdown);
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let port = listener.local_addr().expect("its address").port();
        probes.apply_change(&cluster_change(checker));
        probes.replace_all([cluster_change(checker), instance_change(port, false)]);
        let minute = Duration::from_secs(60);
        let silent = tokio::time::timeout(minute, reported.recv()).await;
        assert!(silent.is_err(), "{allowed:?} {checker}: {silent:?}");
        let asked = tokio::time::timeout(minute, listener.accept()).await;
        assert!(asked.is_err(), "{allowed:?} {checker}");
        shutdown.begin();
    }
}

#[tokio::test(start_paused = true)]
async fn concurrent_checks_are_limited() {
    let shutdown = Shutdown::new();
    let (probes, mut reported) = start_probes(AllowedChecks::Tcp, &["127.0.0.0/8"], &shutdown);
    // Ports without a listener. They are bound by the test, so that no other process can listen on them.
    let mut kept = Vec::new();
    for _ in 0..200 {
        let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
        socket
            .bind("127.0.0.1:0".parse().expect("an address"))
            .expect("a port");
        kept.push(socket);
    }
    let ports: std::collections::BTreeSet<u16> = kept
        .iter()
        .map(|socket| socket.local_addr().expect("its address").port())
        .collect();
    for port in &ports {
        probes.apply_change(&instance_change(*port, true));
    }
    let mut dead = std::collections::BTreeSet::new();
    while dead.len() < ports.len() {
        let (port, healthy) = next_health_report(&mut reported).await;
        assert!(!healthy && dead.insert(port), "{port} is told once");
    }
    assert_eq!(dead, ports);
    shutdown.begin();
}
