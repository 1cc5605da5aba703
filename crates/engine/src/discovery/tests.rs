//! Tests of a single node in virtual time.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use super::replicated_state_loader::{NamingDataLoader, NamingLoadState};
use super::*;
use crate::error::Error;
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use storage::{Watermark, WatermarkFile};

use domain::naming::{Filter, Instance, RecordBody, RegistryEvent, ReplicatedNamingValue, StoredInstance};

mod scaling;
mod wall_clock;

fn service_key() -> ServiceKey {
    ServiceKey::new(&NamespaceId::default(), "g", "s")
}

fn instance_operation(kind: OperationKind) -> InstanceOperation {
    InstanceOperation {
        service: service_key(),
        endpoint: Endpoint::new("10.0.0.1", 80, ""),
        kind,
    }
}

fn register_operation() -> InstanceOperation {
    instance_operation(OperationKind::Register {
        instance: Arc::new(Instance::default()),
        healthy: true,
    })
}

fn open_discovery(dir: &std::path::Path) -> Arc<Discovery> {
    open_with_naming_data(dir, Box::new(|| Ok(Vec::new())))
}

fn open_with_naming_data(dir: &std::path::Path, rows: ReadNamingDataFn) -> Arc<Discovery> {
    let discovery = open_member(dir, 1, rows);
    discovery.set_members([1].into_iter().collect());
    discovery
}

fn open_member(dir: &std::path::Path, node: u64, rows: ReadNamingDataFn) -> Arc<Discovery> {
    let parts = DiscoveryParams {
        capacity: Arc::default(),
        node,
        data_dir: dir.to_owned(),
        on_events: Box::new(|_| {}),
        rows,
    };
    Discovery::open(parts).expect("a folder")
}

fn response_timestamp(response: &[u8]) -> u64 {
    let response: serde_json::Value = serde_json::from_slice(response).expect("JSON");
    response["lastRefTime"].as_u64().expect("a number")
}

#[tokio::test(start_paused = true)]
async fn instance_expires_without_heartbeats() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    node.run_tick();
    let running = tokio::spawn(Arc::clone(&node).run());
    let hosts = || {
        let response = node
            .query(&service_key(), &Filter::default(), ResponseFormat::Http)
            .into_bytes();
        let response: serde_json::Value = serde_json::from_slice(&response).expect("JSON");
        let hosts = response["hosts"].as_array().expect("an array").clone();
        hosts
            .iter()
            .map(|host| host["healthy"] == true)
            .collect::<Vec<_>>()
    };
    assert_eq!(
        node.execute(instance_operation(OperationKind::Beat { full: None })),
        OperationResult::UnknownBeat
    );
    assert_eq!(node.execute(register_operation()), OperationResult::Success);
    for _ in 0..10 {
        tokio::time::sleep(Duration::from_secs(5)).await;
        let done = node.execute(instance_operation(OperationKind::Beat { full: None }));
        assert_eq!(done, OperationResult::Beat { interval_ms: 5_000 });
        assert_eq!(hosts(), [true]);
    }
    tokio::time::sleep(Duration::from_secs(16)).await;
    assert_eq!(hosts(), [false]);
    tokio::time::sleep(Duration::from_secs(15)).await;
    assert!(hosts().is_empty());
    running.abort();
}

#[tokio::test(start_paused = true)]
async fn nothing_expires_while_expiry_is_disabled() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let running = tokio::spawn(Arc::clone(&node).run());
    let healthy = || {
        let endpoint = Endpoint::new("10.0.0.1", 80, "");
        let seen = node.with_registry(|registry, _| registry.instance(&service_key(), &endpoint));
        seen.map(|seen| seen.healthy)
    };
    assert_eq!(node.execute(register_operation()), OperationResult::Success);
    node.set_expiry_enabled(false);
    tokio::time::sleep(Duration::from_secs(300)).await;
    assert_eq!(healthy(), Some(true));
    node.set_expiry_enabled(true);
    tokio::time::sleep(Duration::from_secs(14)).await;
    assert_eq!(healthy(), Some(true), "it has its full time again");
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(healthy(), Some(false));
    tokio::time::sleep(Duration::from_secs(15)).await;
    assert_eq!(healthy(), None);
    running.abort();
}

#[tokio::test(start_paused = true)]
async fn responses_are_cached_until_service_changes() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    node.execute(register_operation());
    let filter = Filter::default();
    let first = node
        .query(&service_key(), &filter, ResponseFormat::Http)
        .into_bytes();
    let again = node
        .query(&service_key(), &filter, ResponseFormat::Http)
        .into_bytes();
    assert_eq!(first.as_ptr(), again.as_ptr(), "the same bytes");
    let grpc = node
        .query(&service_key(), &filter, ResponseFormat::Grpc)
        .into_bytes();
    let name =
        |response: &[u8]| serde_json::from_slice::<serde_json::Value>(response).unwrap()["name"].clone();
    assert_eq!((name(&first), name(&grpc)), ("g@@s".into(), "s".into()));
    // A new subscriber gets the same response with the current timestamp.
    tokio::time::advance(Duration::from_millis(10)).await;
    let raised = node
        .initial_response(&service_key(), &filter, ResponseFormat::Http)
        .1
        .into_bytes();
    assert!(response_timestamp(&raised) > response_timestamp(&first));
    let strip = |response: &[u8]| {
        let text = String::from_utf8(response.to_vec()).unwrap();
        text.replace(&response_timestamp(response).to_string(), "")
    };
    assert_eq!(strip(&raised), strip(&first));
    node.execute(instance_operation(OperationKind::Deregister));
    let gone = node
        .query(&service_key(), &filter, ResponseFormat::Http)
        .into_bytes();
    assert!(response_timestamp(&gone) > response_timestamp(&raised));
}

#[tokio::test(start_paused = true)]
async fn unused_responses_are_evicted() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let running = tokio::spawn(Arc::clone(&node).run());
    let asked = |name: &str| {
        let service = ServiceKey::new(&NamespaceId::default(), "g", name);
        node.query(&service, &Filter::default(), ResponseFormat::Http)
            .into_bytes()
    };
    for name in ["s", "t"] {
        node.update_registry(|registry, now_ms| {
            let service = ServiceKey::new(&NamespaceId::default(), "g", name);
            let endpoint = Endpoint::new("10.0.0.1", 80, "");
            let owner = domain::naming::Owner::Connection("c".into());
            let done = registry.register(now_ms, &owner, &service, &endpoint, Instance::default(), true);
            done.expect("the first kind");
        });
    }
    let one = asked("s").len();
    let other = asked("t").len();
    for _ in 0..10 {
        assert!(node.stats().response_cache_bytes >= one);
        tokio::time::sleep(Duration::from_secs(10)).await;
        asked("s");
    }
    assert_eq!(node.stats().response_cache_bytes, one, "without {other}");
    running.abort();
}

#[tokio::test(start_paused = true)]
async fn client_supplied_strings_do_not_affect_timestamp() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let metadata = [("lastRefTime", "1"), ("x\"lastRefTime\":", "2")];
    let instance = Instance {
        metadata: metadata.into_iter().collect(),
        ..Instance::default()
    };
    node.execute(instance_operation(OperationKind::Register {
        instance: Arc::new(instance),
        healthy: true,
    }));
    let first = node
        .query(&service_key(), &Filter::default(), ResponseFormat::Http)
        .into_bytes();
    tokio::time::advance(Duration::from_millis(10)).await;
    let raised = node
        .initial_response(&service_key(), &Filter::default(), ResponseFormat::Http)
        .1
        .into_bytes();
    let parsed: serde_json::Value = serde_json::from_slice(&raised).unwrap();
    assert_eq!(parsed["hosts"][0]["metadata"]["lastRefTime"], "1");
    assert!(response_timestamp(&raised) > response_timestamp(&first));
}

#[tokio::test(start_paused = true)]
async fn restarted_node_waits_for_clients() {
    let dir = tempfile::tempdir().unwrap();
    let first = open_discovery(dir.path());
    first.run_tick();
    assert_eq!(first.readiness(), Readiness::Ready, "nobody was ever here");
    let running = tokio::spawn(Arc::clone(&first).run());
    first.execute(register_operation());
    let before = response_timestamp(
        &first
            .query(&service_key(), &Filter::default(), ResponseFormat::Http)
            .into_bytes(),
    );
    // Wait for the watermark file, which is written by another thread.
    while storage::WatermarkFile::in_directory(dir.path())
        .load()
        .expect("it can be read")
        .is_none_or(|mark| !mark.in_use)
    {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    running.abort();
    let second = open_discovery(dir.path());
    second.run_tick();
    assert_eq!(second.readiness(), Readiness::AwaitingClients);
    second.execute(register_operation());
    let after = response_timestamp(
        &second
            .query(&service_key(), &Filter::default(), ResponseFormat::Http)
            .into_bytes(),
    );
    assert!(after > before, "{after} {before}");
    tokio::time::sleep(Duration::from_secs(15)).await;
    assert_eq!(second.readiness(), Readiness::Ready);
}

#[test]
fn events_are_published_immediately() {
    let dir = tempfile::tempdir().unwrap();
    let reported = Arc::new(std::sync::Mutex::new(Vec::new()));
    let notes = Arc::clone(&reported);
    let node = Discovery::open(DiscoveryParams {
        capacity: Arc::default(),
        node: 1,
        data_dir: dir.path().to_owned(),
        on_events: Box::new(move |events| notes.lock().unwrap().extend(events)),
        rows: Box::new(|| Ok(Vec::new())),
    })
    .expect("a folder");
    node.execute(register_operation());
    let reported = reported.lock().unwrap();
    assert_eq!(reported[0], RegistryEvent::Appeared(service_key()));
    assert!(matches!(&reported[1], RegistryEvent::Changed { service: named, .. } if *named == service_key()));
}

/// A forwarded operation with its logical time, from a node that does not know the instance.
fn forwarded_request(
    received_timestamp: domain::naming::Timestamp,
    operation: InstanceOperation,
) -> forward::Request {
    forward::Request {
        id: 1,
        received_timestamp,
        highest_known_timestamp: domain::naming::Timestamp::default(),
        operation,
    }
}

fn execute_forwarded_request(node: &Discovery, request: forward::Request) -> Option<OperationResult> {
    Some(node.execute_forwarded(request)?.result)
}

#[tokio::test(start_paused = true)]
async fn forward_reply_has_record_except_for_noop_heartbeat() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    node.run_tick();
    let says = |what: OperationKind| {
        let asked = node.with_registry(|registry, now_ms| registry.logical_times(now_ms).records);
        let reply = node
            .execute_forwarded(forwarded_request(asked, instance_operation(what)))
            .expect("in time");
        let record = reply.record.map(|(origin, delta)| {
            assert_eq!(origin, node.with_registry(|registry, _| registry.local_origin()));
            delta.written.expect("a record").1
        });
        (reply.result, record)
    };
    let beat = || OperationKind::Beat {
        full: Some(Arc::new(Instance::default())),
    };
    let taken = OperationResult::Beat { interval_ms: 5_000 };
    let (done, born) = says(beat());
    assert!(
        matches!(born, Some(RecordBody::Live { healthy: true, .. })),
        "{born:?}"
    );
    assert_eq!((done, says(beat())), (taken.clone(), (taken, None)));
    let (done, registered) = says(register_operation().kind);
    assert_eq!((done, registered.is_some()), (OperationResult::Success, true));
    let (done, gone) = says(OperationKind::Deregister);
    assert_eq!(done, OperationResult::Success);
    assert!(matches!(gone, Some(RecordBody::Tombstone { .. })), "{gone:?}");
    assert_eq!(
        says(OperationKind::Beat { full: None }),
        (OperationResult::UnknownBeat, None)
    );
}

#[tokio::test(start_paused = true)]
async fn late_forwarded_operation_is_not_executed() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let running = tokio::spawn(Arc::clone(&node).run());
    let now = || node.with_registry(|registry, now_ms| registry.logical_times(now_ms).records);
    let asked = now();
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    assert_eq!(
        execute_forwarded_request(&node, forwarded_request(asked, register_operation())),
        Some(OperationResult::Success)
    );
    let deregistered = forwarded_request(asked, instance_operation(OperationKind::Deregister));
    assert_eq!(
        execute_forwarded_request(&node, deregistered.clone()),
        Some(OperationResult::NotExecuted),
        "the registration is newer"
    );
    tokio::time::sleep(Duration::from_millis(600)).await;
    assert_eq!(
        execute_forwarded_request(&node, forwarded_request(asked, register_operation())),
        Some(OperationResult::NotExecuted),
        "its sender has done it by now"
    );
    assert_eq!(
        execute_forwarded_request(
            &node,
            forwarded_request(now(), instance_operation(OperationKind::Deregister))
        ),
        Some(OperationResult::Success)
    );
    running.abort();
}

#[tokio::test(start_paused = true)]
async fn registration_timestamp_exceeds_forwarder_timestamp() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    node.execute(register_operation());
    let highest = || {
        node.with_registry(|registry, _| {
            registry.highest_timestamp(&service_key(), &register_operation().endpoint)
        })
    };
    let first = highest();
    let highest_known_timestamp = domain::naming::Timestamp(first.0 + 5);
    let again = forward::Request {
        highest_known_timestamp,
        ..forwarded_request(highest_known_timestamp, register_operation())
    };
    assert_eq!(
        execute_forwarded_request(&node, again),
        Some(OperationResult::Success)
    );
    assert!(
        highest() > highest_known_timestamp,
        "no redo: a deregistration of that stamp would hide it"
    );
}

/// Returns the cluster names of the test service's instances.
fn registered_clusters(node: &Discovery) -> Vec<String> {
    let service = service_key();
    node.with_registry(|registry, _| {
        let places = registry.instances(&service).map(|(place, _)| place);
        places.map(|place| place.cluster.to_string()).collect()
    })
}

/// Over HTTP, a client is identified by its address and has only one instance in a service, across all its clusters.
#[tokio::test(start_paused = true)]
async fn heartbeat_instance_belongs_to_one_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let within = |cluster: &str, mut operation: InstanceOperation| {
        operation.endpoint = Endpoint::new("10.0.0.1", 80, cluster);
        operation
    };
    let other = |ip: &str, port| InstanceOperation {
        endpoint: Endpoint::new(ip, port, "a"),
        ..register_operation()
    };
    node.execute(other("10.0.0.1", 81));
    node.execute(other("10.0.0.0", 80));
    for cluster in ["b", "DEFAULT", "c"] {
        assert_eq!(
            node.execute(within(cluster, register_operation())),
            OperationResult::Success
        );
        assert_eq!(registered_clusters(&node), ["a", cluster, "a"]);
    }
    // A heartbeat that was sent earlier does not register the instance again.
    let full = Some(Arc::new(Instance::default()));
    node.execute(within("b", instance_operation(OperationKind::Beat { full })));
    assert_eq!(registered_clusters(&node), ["a", "c", "a"]);
    // An instance that is kept alive by a connection is not removed.
    node.update_registry(|registry, now_ms| {
        let owner = domain::naming::Owner::Connection("one".into());
        let place = Endpoint::new("10.0.0.1", 80, "d");
        registry
            .register(now_ms, &owner, &service_key(), &place, Instance::default(), true)
            .expect("ephemeral");
    });
    node.execute(within("b", register_operation()));
    assert_eq!(registered_clusters(&node), ["a", "b", "d", "a"]);
}

#[tokio::test(start_paused = true)]
async fn deregistration_without_cluster_finds_instance() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let running = tokio::spawn(Arc::clone(&node).run());
    let now = || node.with_registry(|registry, now_ms| registry.logical_times(now_ms).records);
    let before = now();
    tokio::time::sleep(Duration::from_millis(10)).await;
    let in_c = InstanceOperation {
        endpoint: Endpoint::new("10.0.0.1", 80, "c"),
        ..register_operation()
    };
    node.execute(in_c.clone());
    node.execute(instance_operation(OperationKind::Deregister));
    assert_eq!(registered_clusters(&node), ["c"], "it named the default one");
    let goes = instance_operation(OperationKind::DeregisterAnywhere);
    assert_eq!(
        execute_forwarded_request(&node, forwarded_request(before, goes.clone())),
        Some(OperationResult::NotExecuted),
        "the registration is newer"
    );
    assert_eq!(registered_clusters(&node), ["c"]);
    let reply = node
        .execute_forwarded(forwarded_request(now(), goes.clone()))
        .expect("in time");
    let (_, record) = reply.record.expect("a tombstone");
    assert_eq!(
        (reply.result, &*record.key.endpoint.cluster),
        (OperationResult::Success, "c")
    );
    assert!(registered_clusters(&node).is_empty());
    let late = InstanceOperation {
        kind: OperationKind::Beat {
            full: Some(Arc::new(Instance::default())),
        },
        ..in_c
    };
    node.execute(late);
    assert!(
        registered_clusters(&node).is_empty(),
        "as after any deregistration"
    );
    // The instance in the default cluster is removed first.
    node.execute(register_operation());
    node.update_registry(|registry, now_ms| {
        let owner = domain::naming::Owner::Connection("one".into());
        let place = Endpoint::new("10.0.0.1", 80, "d");
        registry
            .register(now_ms, &owner, &service_key(), &place, Instance::default(), true)
            .expect("ephemeral");
    });
    node.execute(goes.clone());
    assert_eq!(registered_clusters(&node), ["d"]);
    // An instance that is kept alive by a connection is not removed, even if another client sends heartbeats for it and
    // deregisters it.
    let in_d = |what| InstanceOperation {
        endpoint: Endpoint::new("10.0.0.1", 80, "d"),
        ..instance_operation(what)
    };
    node.execute(goes);
    node.execute(in_d(OperationKind::Deregister));
    node.execute(in_d(OperationKind::Beat { full: None }));
    node.execute(in_d(OperationKind::Deregister));
    assert_eq!(registered_clusters(&node), ["d"]);
    node.update_registry(|registry, now_ms| registry.disconnect(now_ms, &"one".into()));
    assert!(registered_clusters(&node).is_empty());
    running.abort();
}

#[derive(Clone, Copy)]
enum RecordFileCondition {
    Intact,
    Corrupt,
    Old,
}

/// The number of instances that the node lists for a service, or its readiness if it cannot serve the list.
async fn listed_instance_count(node: &Arc<Discovery>) -> Result<usize, Readiness> {
    match node.service_readiness(&service_key()) {
        Readiness::Ready => {
            let response = node
                .query(&service_key(), &Filter::default(), ResponseFormat::Http)
                .into_bytes();
            let response: serde_json::Value = serde_json::from_slice(&response).expect("JSON");
            Ok(response["hosts"].as_array().expect("an array").len())
        }
        readiness => Err(readiness),
    }
}

/// Runs a node with two services of two instances each, removes both instances of the second service, and kills the
/// node.
async fn register_instances_and_kill_node(dir: &std::path::Path) {
    let node = open_discovery(dir);
    let tasks = [
        tokio::spawn(Arc::clone(&node).run()),
        tokio::spawn(Arc::clone(&node).run_save_loop()),
    ];
    let place = |port| Endpoint::new("10.0.0.1", port, "");
    let mut output = register_operation();
    for name in ["s", "gone"] {
        for port in [80, 81] {
            output.service = ServiceKey::new(&NamespaceId::default(), "g", name);
            output.endpoint = place(port);
            node.execute(output.clone());
        }
    }
    let connection = domain::naming::Owner::Connection("c".into());
    node.update_registry(|registry, now_ms| {
        registry.register(
            now_ms,
            &connection,
            &service_key(),
            &place(82),
            Instance::default(),
            true,
        )
    })
    .expect("of one kind");
    tokio::time::sleep(Duration::from_secs(60)).await;
    // All instances without heartbeats have expired; only the connection's instance remains.
    assert_eq!(listed_instance_count(&node).await, Ok(1));
    for port in [80, 81] {
        output.service = service_key();
        output.endpoint = place(port);
        node.execute(output.clone());
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
    for task in tasks {
        task.abort();
    }
}

/// The node is stopped gracefully, but before any timer has fired.
#[tokio::test(start_paused = true)]
async fn last_changes_survive_graceful_restart() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    node.execute(register_operation());
    node.close();
    let node = open_discovery(dir.path());
    let tasks = [
        tokio::spawn(Arc::clone(&node).run()),
        tokio::spawn(Arc::clone(&node).run_save_loop()),
    ];
    tokio::time::sleep(Duration::from_millis(300)).await;
    assert_eq!(listed_instance_count(&node).await, Ok(1));
    tasks.iter().for_each(tokio::task::JoinHandle::abort);
}

#[tokio::test(start_paused = true)]
async fn node_killed_after_first_registration_waits_for_clients() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let running = tokio::spawn(Arc::clone(&node).run());
    tokio::time::sleep(Duration::from_millis(250)).await;
    node.execute(register_operation());
    tokio::time::sleep(Duration::from_millis(5)).await;
    running.abort();
    let node = open_discovery(dir.path());
    node.run_tick();
    assert_eq!(
        listed_instance_count(&node).await,
        Err(Readiness::AwaitingClients)
    );
}

#[tokio::test(start_paused = true)]
async fn single_node_restores_records_after_restart() {
    for kept in [
        RecordFileCondition::Intact,
        RecordFileCondition::Corrupt,
        RecordFileCondition::Old,
    ] {
        let dir = tempfile::tempdir().unwrap();
        register_instances_and_kill_node(dir.path()).await;
        let file = dir.path().join("instances");
        match kept {
            RecordFileCondition::Intact => {}
            RecordFileCondition::Corrupt => std::fs::write(&file, b"rnacosFR, but then").unwrap(),
            RecordFileCondition::Old => WatermarkFile::in_directory(dir.path())
                .store(Watermark {
                    reserved: 1_000,
                    in_use: true,
                    ahead_ms: 0,
                })
                .unwrap(),
        }
        let node = open_discovery(dir.path());
        let running = tokio::spawn(Arc::clone(&node).run());
        let keeping = tokio::spawn(Arc::clone(&node).run_save_loop());
        tokio::time::sleep(Duration::from_millis(300)).await;
        let unknown = ServiceKey::new(&NamespaceId::default(), "g", "gone");
        assert_eq!(
            node.service_readiness(&unknown),
            Readiness::AwaitingClients,
            "never empty"
        );
        let RecordFileCondition::Intact = kept else {
            assert_eq!(
                listed_instance_count(&node).await,
                Err(Readiness::AwaitingClients)
            );
            continue;
        };
        assert_eq!(node.readiness(), Readiness::Provisional);
        assert_eq!(listed_instance_count(&node).await, Ok(3));
        // One instance keeps sending light heartbeats, one is deregistered, and one never reconnects.
        let beaten = node.execute(instance_operation(OperationKind::Beat { full: None }));
        assert_eq!(beaten, OperationResult::Beat { interval_ms: 5_000 });
        let mut gone = instance_operation(OperationKind::Deregister);
        gone.endpoint = Endpoint::new("10.0.0.1", 81, "");
        node.execute(gone);
        assert_eq!(listed_instance_count(&node).await, Ok(2));
        // The node is killed again before the clients had time to register again.
        tokio::time::sleep(Duration::from_secs(1)).await;
        running.abort();
        keeping.abort();
        let node = open_discovery(dir.path());
        let running = tokio::spawn(Arc::clone(&node).run());
        let keeping = tokio::spawn(Arc::clone(&node).run_save_loop());
        tokio::time::sleep(Duration::from_millis(300)).await;
        assert_eq!(listed_instance_count(&node).await, Ok(2));
        for _ in 0..10 {
            tokio::time::sleep(Duration::from_secs(5)).await;
            node.execute(instance_operation(OperationKind::Beat { full: None }));
        }
        assert_eq!(node.readiness(), Readiness::Ready);
        assert_eq!(listed_instance_count(&node).await, Ok(1), "the grace is over");
        tokio::time::sleep(Duration::from_secs(1)).await;
        running.abort();
        keeping.abort();
        // The file of saved instances was rewritten in the meantime, and contains only the remaining instances.
        let node = open_discovery(dir.path());
        node.run_tick();
        assert_eq!(listed_instance_count(&node).await, Ok(1));
    }
}

/// The inode of the file with the saved instances. Each rewrite changes it.
#[cfg(unix)]
fn inode(dir: &std::path::Path) -> u64 {
    use std::os::unix::fs::MetadataExt as _;
    std::fs::metadata(dir.join("instances"))
        .expect("it is there")
        .ino()
}

#[cfg(unix)]
#[tokio::test(start_paused = true)]
async fn record_file_is_rewritten_only_when_mostly_outdated() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let say = |record: &str| {
        for port in 1..=1_200 {
            let instance = Instance {
                metadata: [("word", record.repeat(4_096))].into_iter().collect(),
                ..Instance::default()
            };
            let mut operation = instance_operation(OperationKind::Register {
                instance: Arc::new(instance),
                healthy: true,
            });
            operation.endpoint = Endpoint::new("10.0.0.1", port, "");
            assert_eq!(node.execute(operation), OperationResult::Success);
        }
        node.save_records_now();
    };
    node.save_records_now();
    let first = inode(dir.path());
    for record in ["a", "b"] {
        say(record);
        assert_eq!(inode(dir.path()), first, "every second change counts");
    }
    say("c");
    say("d");
    assert_ne!(inode(dir.path()), first);
    // No timer has saved the clocks, which tell the next run how old the records are.
    node.close();
    let again = open_discovery(dir.path());
    again.run_tick();
    assert_eq!(again.stats().replicated_records, 1_200);
}

#[tokio::test(start_paused = true)]
async fn cluster_waits_for_clients_before_serving_saved_records() {
    let dir = tempfile::tempdir().unwrap();
    register_instances_and_kill_node(dir.path()).await;
    let node = open_discovery(dir.path());
    node.set_members([1, 2, 3].into_iter().collect());
    let running = tokio::spawn(Arc::clone(&node).run());
    tokio::time::sleep(Duration::from_secs(14)).await;
    assert_eq!(
        listed_instance_count(&node).await,
        Err(Readiness::AwaitingClients)
    );
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(
        listed_instance_count(&node).await,
        Ok(3),
        "nobody came back, and nobody said otherwise"
    );
    running.abort();
}

/// Another node that was restarted at the same time may have a newer record of the instance. A light heartbeat carries
/// no instance data; it would make the older local record override the newer one.
#[tokio::test(start_paused = true)]
async fn heartbeat_does_not_confirm_saved_record_after_cluster_restart() {
    let dir = tempfile::tempdir().unwrap();
    register_instances_and_kill_node(dir.path()).await;
    let node = open_discovery(dir.path());
    node.set_members([1, 2, 3].into_iter().collect());
    let running = tokio::spawn(Arc::clone(&node).run());
    tokio::time::sleep(Duration::from_secs(8)).await;
    let known =
        node.with_registry(|registry, _| registry.instance(&service_key(), &register_operation().endpoint));
    assert!(known.is_some());
    let beat = || node.execute(instance_operation(OperationKind::Beat { full: None }));
    assert_eq!(beat(), OperationResult::UnknownBeat);
    assert_eq!(node.execute(register_operation()), OperationResult::Success);
    assert_eq!(beat(), OperationResult::Beat { interval_ms: 5_000 });
    running.abort();
}

#[tokio::test(start_paused = true)]
async fn restarted_registry_serves_only_after_loading_replicated_state() {
    let dir = tempfile::tempdir().unwrap();
    let reads = Arc::new(AtomicUsize::new(0));
    let fails = Arc::new(AtomicBool::new(false));
    let count = Arc::clone(&reads);
    let broken = Arc::clone(&fails);
    let rows = move || {
        count.fetch_add(1, Relaxed);
        if broken.load(Relaxed) {
            Err(Error::Internal("the disk".to_owned()))
        } else {
            Ok(vec![persistent_instance(80)])
        }
    };
    let node = open_with_naming_data(dir.path(), Box::new(rows));
    let running = tokio::spawn(Arc::clone(&node).run());
    let ports = || {
        let view = node.with_registry(|registry, _| registry.view(&service_key(), &Filter::default()));
        let hosts = view.unwrap_or_default().hosts.into_iter();
        hosts.map(|(endpoint, _)| endpoint.port).collect::<Vec<_>>()
    };
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!((node.readiness(), ports()), (Readiness::Ready, vec![80]));
    fails.store(true, Relaxed);
    // Another node has joined, and this process is suspended for longer than the grace period.
    node.set_members([1, 2].into_iter().collect());
    tokio::time::sleep(Duration::from_secs(1)).await;
    tokio::time::advance(Duration::from_secs(50)).await;
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert_eq!((node.readiness(), ports()), (Readiness::Loading, vec![]));
    assert!(reads.load(Relaxed) > 10, "it is tried again and again");
    fails.store(false, Relaxed);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!((node.readiness(), ports()), (Readiness::Ready, vec![80]));
    running.abort();
}

#[tokio::test(start_paused = true)]
async fn suspended_single_node_resumes_with_its_records() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let hung_up = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&hung_up);
    node.set_disconnect_callback(Box::new(move || flag.store(true, Relaxed)));
    let running = tokio::spawn(Arc::clone(&node).run());
    let healthy = || {
        let endpoint = Endpoint::new("10.0.0.1", 80, "");
        let seen = node.with_registry(|registry, _| registry.instance(&service_key(), &endpoint));
        seen.map(|seen| seen.healthy)
    };
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(node.execute(register_operation()), OperationResult::Success);
    tokio::time::advance(Duration::from_secs(120)).await;
    tokio::time::sleep(Duration::from_secs(14)).await;
    assert_eq!((node.readiness(), healthy()), (Readiness::Ready, Some(true)));
    assert!(
        !hung_up.load(Relaxed),
        "nobody else could have given its clients up"
    );
    // An instance without heartbeats expires as usual.
    tokio::time::sleep(Duration::from_secs(17)).await;
    assert_eq!(healthy(), None);
    running.abort();
}

#[tokio::test(start_paused = true)]
async fn disabled_expiry_keeps_instances_but_tombstones_still_expire() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let running = tokio::spawn(Arc::clone(&node).run());
    tokio::time::sleep(Duration::from_secs(1)).await;
    node.set_expiry_enabled(false);
    let mut gone = register_operation();
    gone.endpoint.port = 81;
    assert_eq!(node.execute(register_operation()), OperationResult::Success);
    assert_eq!(node.execute(gone.clone()), OperationResult::Success);
    gone.kind = OperationKind::Deregister;
    assert_eq!(node.execute(gone), OperationResult::Success);
    let records = || node.with_registry(|registry, _| registry.local_record_count());
    assert_eq!(records(), 2);
    tokio::time::sleep(Duration::from_secs(1_200)).await;
    assert_eq!(records(), 1);
    let seen =
        node.with_registry(|registry, _| registry.instance(&service_key(), &register_operation().endpoint));
    assert!(seen.expect("it stays").healthy);
    running.abort();
}

#[tokio::test(start_paused = true)]
async fn changes_applied_during_read_take_precedence() {
    let dir = tempfile::tempdir().unwrap();
    // Pause the background load after it has fetched its data, so that changes can be applied before it returns.
    let (started, begins) = std::sync::mpsc::sync_channel(1);
    let (goes_on, go_on) = std::sync::mpsc::sync_channel::<()>(1);
    let go_on = std::sync::Mutex::new(go_on);
    let opened = AtomicBool::new(false);
    let rows = move || {
        if opened.swap(true, Relaxed) {
            started.send(()).expect("the test waits");
            go_on.lock().unwrap().recv().expect("the test goes on");
        }
        Ok(vec![persistent_instance(80), persistent_instance(81)])
    };
    let node = open_with_naming_data(dir.path(), Box::new(rows));
    node.lock().row_load_state = NamingLoadState::NotLoaded;
    node.start_load_if_needed(&mut NamingDataLoader::default());
    begins.recv().expect("it is read");
    let gone = match persistent_instance(80) {
        ReplicatedNamingValue::Instance {
            service, endpoint, ..
        } => ReplicatedNamingValue::Instance {
            service,
            endpoint,
            value: None,
        },
        other => other,
    };
    node.apply_replicated_changes(&[gone, persistent_instance(82)]);
    goes_on.send(()).expect("the read waits");
    while !matches!(node.lock().row_load_state, NamingLoadState::Loaded) {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let view = node.with_registry(|registry, _| registry.view(&service_key(), &Filter::default()));
    let hosts = view.unwrap_or_default().hosts.into_iter();
    assert_eq!(
        hosts.map(|(endpoint, _)| endpoint.port).collect::<Vec<_>>(),
        [81, 82]
    );
}

#[tokio::test(start_paused = true)]
async fn loading_node_leaves_heartbeats_to_its_peers() {
    let dir = tempfile::tempdir().unwrap();
    register_instances_and_kill_node(dir.path()).await;
    let node = open_discovery(dir.path());
    node.set_members([1, 2, 3].into_iter().collect());
    for full in [None, Some(Arc::default())] {
        let heartbeat = instance_operation(OperationKind::Beat { full });
        assert_eq!(node.execute(heartbeat), OperationResult::NotExecuted);
    }
}

fn persistent_instance(port: u16) -> ReplicatedNamingValue {
    ReplicatedNamingValue::Instance {
        service: service_key(),
        endpoint: Endpoint::new("10.0.0.1", port, ""),
        value: Some(StoredInstance {
            instance: Arc::new(Instance::default()),
            healthy: true,
        }),
    }
}

impl ResponseLookup {
    fn into_bytes(self) -> bytes::Bytes {
        match self {
            ResponseLookup::Ready(json) => json.into_bytes(),
            ResponseLookup::Job(job) => job.render_response().into_bytes(),
        }
    }
}
