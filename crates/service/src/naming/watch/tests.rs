//! Clients of a running registry in virtual time. The test controls what the network delivers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use super::*;
use crate::access::permission_recheck::PermissionRecheckCounts;
use crate::naming::client::{JAVA_POST_RESPONSE_DELAY, POST_RESPONSE_DELAY};
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{Filter, Instance, Origin, Registry, TimestampClock};
use engine::discovery::{Discovery, DiscoveryParams, ResponseFormat};
use engine::push::{
    NamingClientInfo, NamingPush, STORM_CHANGE_DELAY, STORM_DELAY_MAX, UNKNOWN_SERVICE_DELAY_MAX,
};
use engine::shutdown::Shutdown;

const MILLISECOND: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

fn service() -> ServiceKey {
    ServiceKey::new(&NamespaceId::default(), "g", "shop")
}

fn instance_on_port(port: u16) -> (Endpoint, Instance, bool) {
    (Endpoint::new("10.0.0.1", port, ""), Instance::default(), true)
}

/// A node with a running registry and pusher.
struct TestNode {
    discovery: Arc<Discovery>,
    push: Arc<NamingPush>,
    stopping: Shutdown,
    dir: TempDir,
    /// The background task that runs the service registry.
    running: tokio::task::JoinHandle<()>,
}

impl TestNode {
    async fn new() -> TestNode {
        let world = TestNode::start_in_directory(tempfile::tempdir().expect("a folder"));
        while world.discovery.readiness() != engine::discovery::Readiness::Ready {
            tokio::time::sleep(MILLISECOND).await;
        }
        world
    }

    fn start_in_directory(dir: TempDir) -> TestNode {
        let push = NamingPush::new(Arc::default());
        let pushing = Arc::clone(&push);
        let discovery = Discovery::open(DiscoveryParams {
            capacity: Arc::default(),
            node: 1,
            data_dir: dir.path().to_owned(),
            on_events: Box::new(move |events| pushing.on_events(events)),
            rows: Box::new(|| Ok(Vec::new())),
        });
        let discovery = discovery.expect("a folder");
        discovery.set_members([1].into_iter().collect());
        let running = tokio::spawn(Arc::clone(&discovery).run());
        let lists = Arc::clone(&discovery);
        drop(tokio::spawn(
            Arc::clone(&push).run(move |key| lists.begin_push(key)),
        ));
        TestNode {
            discovery,
            push,
            stopping: Shutdown::new(),
            dir,
            running,
        }
    }

    /// A client of the Go SDK. If its ID starts with `java`, it uses the Java SDK, which needs a push after subscribing.
    fn client(&self, id: &str) -> Arc<NamingClient> {
        let agent = if id.starts_with("java") {
            "Nacos-Java-Client:v2.5.1"
        } else {
            "Nacos-Go-Client:v2.3.5"
        };
        let who = NamingClientInfo {
            id: id.into(),
            ip: "10.9.9.9".into(),
            port: 1,
            agent: agent.into(),
            app: "".into(),
        };
        Arc::new(NamingClient::new(
            &self.discovery,
            &self.push,
            &self.stopping,
            who,
        ))
    }

    /// Connects a client and starts its push loop.
    fn connect_with_push_loop(&self, id: &str) -> (Arc<NamingClient>, FakePusher) {
        let client = self.client(id);
        let pusher = FakePusher::default();
        let own = Arc::clone(&client);
        let carried = pusher.clone();
        drop(tokio::spawn(async move {
            run_push_loop(&own, &carried, &AtomicU64::new(0), || true).await;
        }));
        (client, pusher)
    }

    /// Starts a subscription storm, and keeps it going for `duration`.
    async fn storm_for(&self, duration: Duration) {
        let fleet = self.client("fleet");
        let end = clock::now() + duration;
        let other = ServiceKey::new(&NamespaceId::default(), "g", "other");
        let mut subscription_count = 2_000;
        loop {
            for _ in 0..subscription_count {
                fleet.subscribe(&other, Filter::default()).unwrap();
                fleet.unsubscribe(&other);
            }
            if clock::now() >= end {
                return;
            }
            subscription_count = 4;
            tokio::time::sleep(10 * MILLISECOND).await;
        }
    }

    fn instance_ports(&self) -> Vec<u16> {
        let list = self
            .discovery
            .query(&service(), &Filter::default(), ResponseFormat::Grpc);
        let engine::discovery::ResponseLookup::Ready(json) = list else {
            panic!("a small list is rendered at once")
        };
        parse_instance_ports(&json.into_bytes())
    }
}

fn parse_instance_ports(bytes: &[u8]) -> Vec<u16> {
    let info: Value = serde_json::from_slice(bytes).expect("JSON");
    let hosts = info["hosts"].as_array().expect("hosts").iter();
    hosts
        .map(|host| {
            host["port"]
                .as_u64()
                .and_then(|port| port.try_into().ok())
                .expect("a port")
        })
        .collect()
}

/// A fake pusher whose delivery behaviour is controlled by the test.
#[derive(Clone, Default)]
struct FakePusher(Arc<Mutex<PushLog>>);

#[derive(Default)]
struct PushLog {
    pushed: Vec<(Instant, Vec<u16>, u64)>,
    /// Services with a push in progress.
    in_flight: BTreeSet<String>,
    /// Time until a push is acknowledged. `None`: never; the push fails after five seconds.
    ack: Option<Duration>,
    probe_count: usize,
    is_alive: bool,
}

impl FakePusher {
    fn with_log<T>(&self, look: impl FnOnce(&mut PushLog) -> T) -> T {
        look(&mut self.0.lock().expect("no panics"))
    }

    /// Returns the pushes that were sent since the last call.
    fn take(&self) -> Vec<Vec<u16>> {
        let pushed = self.with_log(|carried| std::mem::take(&mut carried.pushed));
        let stamps: Vec<u64> = pushed.iter().map(|(_, _, stamp)| *stamp).collect();
        assert!(stamps.is_sorted(), "{stamps:?}");
        pushed.into_iter().map(|(_, ports, _)| ports).collect()
    }

    fn set_ack_delay(&self, ack: Option<Duration>) {
        self.with_log(|carried| carried.ack = ack);
    }
}

impl NamingPusher for FakePusher {
    fn send_notification(&self, json: SharedJson) -> impl Future<Output = bool> + Send + 'static + use<> {
        let bytes = json.into_bytes();
        let carried = Arc::clone(&self.0);
        async move {
            let info: Value = serde_json::from_slice(&bytes).expect("JSON");
            let name = info["name"].as_str().expect("a name").to_owned();
            let ack = {
                let mut carried = carried.lock().expect("no panics");
                let first = carried.in_flight.insert(name.clone());
                assert!(first, "two pushes of one service at a time");
                let stamp = info["lastRefTime"].as_u64().expect("a stamp");
                carried
                    .pushed
                    .push((clock::now(), parse_instance_ports(&bytes), stamp));
                carried.ack
            };
            tokio::time::sleep(ack.unwrap_or(5 * SECOND)).await;
            carried.lock().expect("no panics").in_flight.remove(&name);
            ack.is_some()
        }
    }

    fn probe_liveness(&self) -> impl Future<Output = bool> + Send + 'static + use<> {
        let carried = Arc::clone(&self.0);
        async move {
            let lives = {
                let mut carried = carried.lock().expect("no panics");
                carried.probe_count += 1;
                carried.is_alive
            };
            tokio::time::sleep(MILLISECOND).await;
            lives
        }
    }
}

#[tokio::test(start_paused = true)]
async fn subscriber_is_notified_only_of_changes() {
    let world = TestNode::new().await;
    let publisher = world.client("p");
    publisher.register(&service(), instance_on_port(1)).expect("room");
    let (subscriber, pusher) = world.connect_with_push_loop("s");
    pusher.set_ack_delay(Some(MILLISECOND));
    let response = subscriber
        .subscribe(&service(), Filter::default())
        .expect("room")
        .json()
        .await;
    assert_eq!(parse_instance_ports(&response.into_bytes()), [1]);
    tokio::time::sleep(SECOND).await;
    assert_eq!(pusher.take(), [[0; 0]; 0], "it knows that");
    publisher.register(&service(), instance_on_port(2)).expect("room");
    tokio::time::sleep(5 * MILLISECOND).await;
    assert_eq!(pusher.take(), [[2]], "at once");
    publisher.register(&service(), instance_on_port(2)).expect("room");
    tokio::time::sleep(SECOND).await;
    assert_eq!(pusher.take(), [[0; 0]; 0], "a redo changes nothing");
    subscriber.unsubscribe(&service());
    publisher.on_disconnect();
    tokio::time::sleep(SECOND).await;
    assert_eq!(pusher.take(), [[0; 0]; 0]);
    assert_eq!(world.instance_ports(), [0; 0]);
}

#[tokio::test(start_paused = true)]
async fn denied_subscription_resumes_once_permitted() {
    let world = TestNode::new().await;
    let publisher = world.client("p");
    let (subscriber, pusher) = world.connect_with_push_loop("s");
    pusher.set_ack_delay(Some(MILLISECOND));
    subscriber.subscribe(&service(), Filter::default()).expect("room");
    let counts =
        |reviewed: PermissionRecheckCounts| (reviewed.suspended, reviewed.resumed, reviewed.withheld);
    assert_eq!(counts(subscriber.recheck_permissions(&mut |_| true)), (0, 0, 0));
    assert_eq!(counts(subscriber.recheck_permissions(&mut |_| false)), (1, 0, 1));
    assert_eq!(subscriber.subscription_count(), 0);
    publisher.register(&service(), instance_on_port(1)).expect("room");
    tokio::time::sleep(SECOND).await;
    assert_eq!(pusher.take(), [[0; 0]; 0]);
    assert_eq!(counts(subscriber.recheck_permissions(&mut |_| true)), (0, 1, 0));
    tokio::time::sleep(SECOND).await;
    assert_eq!(pusher.take(), [[1]], "the present list");
    publisher.register(&service(), instance_on_port(2)).expect("room");
    tokio::time::sleep(SECOND).await;
    assert_eq!(pusher.take(), [[2]]);

    // A denied subscription is tracked, unless an unauthenticated client has too many.
    for number in 0..200 {
        let other = ServiceKey::new(&NamespaceId::default(), "g", &number.to_string());
        subscriber.record_denied_subscription(&other, Filter::default(), false);
    }
    assert_eq!(
        counts(subscriber.recheck_permissions(&mut |_| false)),
        (1, 0, 101)
    );
    subscriber.unsubscribe(&service());
    assert_eq!(counts(subscriber.recheck_permissions(&mut |_| true)), (0, 100, 0));
}

#[tokio::test(start_paused = true)]
async fn push_waits_for_subscribe_response() {
    let world = TestNode::new().await;
    let publisher = world.client("p");
    let (subscriber, pusher) = world.connect_with_push_loop("s");
    pusher.set_ack_delay(Some(MILLISECOND));
    subscriber.subscribe(&service(), Filter::default()).expect("room");
    publisher.register(&service(), instance_on_port(1)).expect("room");
    tokio::time::sleep(POST_RESPONSE_DELAY - 2 * MILLISECOND).await;
    assert_eq!(pusher.take(), [[0; 0]; 0]);
    tokio::time::sleep(5 * MILLISECOND).await;
    assert_eq!(pusher.take(), [[1]]);
}

#[tokio::test(start_paused = true)]
async fn java_sdk_has_half_a_second_to_process_the_subscribe_response() {
    let node = TestNode::new().await;
    let publisher = node.client("publisher");
    publisher.register(&service(), instance_on_port(1)).unwrap();
    let (subscriber, pusher) = node.connect_with_push_loop("java");
    pusher.set_ack_delay(Some(MILLISECOND));
    subscriber.subscribe(&service(), Filter::default()).unwrap();

    tokio::time::sleep(100 * MILLISECOND).await;
    publisher.register(&service(), instance_on_port(2)).unwrap();
    tokio::time::sleep(395 * MILLISECOND).await;
    assert_eq!(pusher.take(), [[0; 0]; 0]);
    tokio::time::sleep(10 * MILLISECOND).await;
    assert_eq!(pusher.take(), [[2]]);

    // Later changes do not wait.
    publisher.register(&service(), instance_on_port(3)).unwrap();
    tokio::time::sleep(5 * MILLISECOND).await;
    assert_eq!(pusher.take(), [[3]]);
}

#[tokio::test(start_paused = true)]
async fn burst_is_coalesced_into_few_pushes() {
    let world = TestNode::new().await;
    let publisher = world.client("p");
    let subscribers: Vec<_> = (0..50)
        .map(|number| world.connect_with_push_loop(&number.to_string()))
        .collect();
    for (subscriber, pusher) in &subscribers {
        pusher.set_ack_delay(Some(MILLISECOND));
        subscriber.subscribe(&service(), Filter::default()).expect("room");
    }
    tokio::time::sleep(SECOND).await;
    let mut set = Vec::new();
    for port in 1..=500 {
        set.push(instance_on_port(port));
        publisher.register_batch(&service(), set.clone()).expect("room");
        tokio::time::sleep(2 * MILLISECOND).await;
    }
    tokio::time::sleep(SECOND).await;
    let all: Vec<u16> = (1..=500).collect();
    for (_, pusher) in &subscribers {
        let pushed = pusher.take();
        assert_eq!(pushed.last(), Some(&all));
        assert_eq!(pushed.first().map(Vec::len), Some(1), "the first change at once");
        assert!(pushed.len() < 30, "{}", pushed.len());
    }
}

#[tokio::test(start_paused = true)]
async fn slow_subscriber_gets_latest_list_and_delays_no_other() {
    let world = TestNode::new().await;
    let publisher = world.client("p");
    let (slow, slow_pusher) = world.connect_with_push_loop("slow");
    let (fast, fast_pusher) = world.connect_with_push_loop("fast");
    fast_pusher.set_ack_delay(Some(MILLISECOND));
    for client in [&slow, &fast] {
        client.subscribe(&service(), Filter::default()).expect("room");
    }
    tokio::time::sleep(SECOND).await;
    for port in 1..=40 {
        publisher
            .register(&service(), instance_on_port(port))
            .expect("room");
        tokio::time::sleep(500 * MILLISECOND).await;
    }
    assert_eq!(fast_pusher.take().len(), 40);
    // Within 20 s, each attempt waits 5 s for the acknowledgement. The list has changed, so no delay follows.
    assert_eq!(slow_pusher.take(), [[1], [11], [21], [31]]);
    slow_pusher.set_ack_delay(Some(MILLISECOND));
    tokio::time::sleep(10 * SECOND).await;
    assert_eq!(slow_pusher.take(), [[40]], "the present alone");
}

#[tokio::test(start_paused = true)]
async fn large_lists_are_pushed_serially_and_small_ones_concurrently() {
    let world = TestNode::new().await;
    let publisher = world.client("p");
    let (subscriber, pusher) = world.connect_with_push_loop("s");
    pusher.set_ack_delay(Some(20 * SECOND));
    for (kind, bytes, at_a_time) in [("large", 70_000, 1), ("small", 10, 5)] {
        let services = (0..5).map(|number| {
            let name = format!("{kind}{number}");
            ServiceKey::new(&NamespaceId::default(), "g", &name)
        });
        let services: Vec<_> = services.collect();
        for service in &services {
            subscriber.subscribe(service, Filter::default()).expect("room");
        }
        tokio::time::sleep(SECOND).await;
        for service in &services {
            let instance = Instance {
                metadata: [("m", &*"v".repeat(bytes))].into_iter().collect(),
                ..Instance::default()
            };
            let instances = vec![(Endpoint::new("10.0.0.1", 1, ""), instance, true)];
            publisher.register_batch(service, instances).expect("room");
        }
        for round in 1..=5 / at_a_time {
            tokio::time::sleep(SECOND).await;
            let pushed = pusher.with_log(|carried| (carried.pushed.len(), carried.in_flight.len()));
            assert_eq!(pushed, (round * at_a_time, at_a_time), "{kind}");
            tokio::time::sleep(19 * SECOND + MILLISECOND).await;
        }
        pusher.with_log(|carried| carried.pushed.clear());
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_is_pushed_before_registry_is_ready() {
    let world = TestNode::new().await;
    world
        .client("p")
        .register(&service(), instance_on_port(1))
        .expect("room");
    // The watermark file, which records that this node has had instances, is written by another thread.
    let mark = storage::WatermarkFile::in_directory(world.dir.path());
    while mark
        .load()
        .expect("it can be read")
        .is_none_or(|mark| !mark.in_use)
    {
        tokio::time::sleep(50 * MILLISECOND).await;
    }
    world.running.abort();
    let world = TestNode::start_in_directory(world.dir);
    let publisher = world.client("p");
    let (subscriber, pusher) = world.connect_with_push_loop("s");
    pusher.set_ack_delay(Some(MILLISECOND));
    subscriber.subscribe(&service(), Filter::default()).expect("room");
    publisher.register(&service(), instance_on_port(1)).expect("room");
    tokio::time::sleep(SECOND).await;
    assert!(!subscriber.is_service_loaded(&service()));
    while !subscriber.is_service_loaded(&service()) {
        assert_eq!(pusher.take(), [[0; 0]; 0]);
        tokio::time::sleep(MILLISECOND).await;
    }
    tokio::time::sleep(2 * SECOND).await;
    assert_eq!(pusher.take(), [[1]]);
}

/// Simulates a deregistration on another node that has received all changes from this node.
fn deregister_on_other_node(world: &TestNode, node: u64) {
    let origin = Origin { node, boot: 1 };
    let mut other = Registry::new(origin, TimestampClock::new(1, 0));
    world.discovery.update_registry(|registry, now_ms| {
        let floor = Default::default();
        let all = usize::MAX;
        let batch = registry.change_batch(floor, all).expect("everything");
        other.apply_batch(now_ms, batch).expect("the first");
        other.deregister(now_ms, &service(), &instance_on_port(1).0);
        let batch = other.change_batch(floor, all).expect("everything");
        registry.apply_batch(now_ms, batch).expect("the first");
    });
}

#[tokio::test(start_paused = true)]
async fn only_live_clients_are_reregistered() {
    let world = TestNode::new().await;
    let (publisher, pusher) = world.connect_with_push_loop("p");
    let probe_count = || pusher.with_log(|carried| carried.probe_count);
    let write_count = || {
        world
            .discovery
            .with_registry(|registry, _| registry.newest_revision().0)
    };
    publisher.register(&service(), instance_on_port(1)).expect("room");

    deregister_on_other_node(&world, 2);
    assert_eq!(
        world.instance_ports(),
        [1],
        "it is listed while its connection is open"
    );
    tokio::time::sleep(500 * MILLISECOND).await;
    assert_eq!((probe_count(), write_count()), (1, 1));
    pusher.with_log(|carried| carried.is_alive = true);
    tokio::time::sleep(SECOND).await;
    assert_eq!((probe_count(), write_count()), (2, 2));

    deregister_on_other_node(&world, 3);
    tokio::time::sleep(10 * MILLISECOND).await;
    assert_eq!((probe_count(), write_count()), (3, 3));
    assert_eq!(world.instance_ports(), [1]);
}

#[tokio::test(start_paused = true)]
async fn owners_of_shared_instance_are_independent() {
    let world = TestNode::new().await;
    let (old, pusher) = world.connect_with_push_loop("old");
    let new = world.client("new");
    pusher.with_log(|carried| carried.is_alive = true);
    old.register(&service(), instance_on_port(1)).expect("room");
    new.register(&service(), instance_on_port(1)).expect("room");
    new.deregister(&service(), instance_on_port(1).0);
    assert_eq!(world.instance_ports(), [1], "not even for a moment");
    tokio::time::sleep(10 * MILLISECOND).await;
    assert_eq!(
        pusher.with_log(|carried| carried.probe_count),
        1,
        "it may be dead"
    );
    old.on_disconnect();
    assert_eq!(world.instance_ports(), [0; 0]);
}

#[tokio::test(start_paused = true)]
async fn stopping_node_removes_no_instances() {
    let world = TestNode::new().await;
    let publisher = world.client("p");
    publisher.register(&service(), instance_on_port(1)).expect("room");
    world.stopping.begin();
    publisher.on_disconnect();
    assert_eq!(world.instance_ports(), [1]);
}

#[tokio::test(start_paused = true)]
async fn exceeded_limits_are_reported_without_side_effects() {
    let world = TestNode::new().await;
    let client = world.client("c");
    let many = |count: u16| (1..=count).map(instance_on_port).collect::<Vec<_>>();
    let too_many = client.register_batch(&service(), many(10_001));
    assert!(matches!(too_many, Err(engine::error::Error::Invalid(_))));
    assert_eq!(world.instance_ports(), [0; 0]);
    client.register_batch(&service(), many(10_000)).expect("room");
    let list = world
        .discovery
        .query(&service(), &Filter::default(), ResponseFormat::Grpc);
    let json = world.discovery.render(list).await.into_bytes();
    assert_eq!(parse_instance_ports(&json).len(), 10_000);
}

/// For any order of registrations, subscriptions, acknowledgements and losses, every subscriber eventually has the
/// current list.
#[tokio::test(start_paused = true)]
async fn all_subscribers_converge_to_current_list() {
    for seed in 0..30_u64 {
        let mut random = seed;
        let mut next = |below: u64| {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (random >> 33) % below
        };
        let world = TestNode::new().await;
        let publishers: Vec<_> = (0..3).map(|number| world.client(&format!("p{number}"))).collect();
        let subscribers: Vec<_> = (0..3)
            .map(|number| world.connect_with_push_loop(&format!("s{number}")))
            .collect();
        let mut known: BTreeMap<usize, Vec<u16>> = BTreeMap::new();
        for _ in 0..200 {
            let who = next(3) as usize;
            let (client, pusher) = &subscribers[who];
            match next(6) {
                0 => {
                    let response = client
                        .subscribe(&service(), Filter::default())
                        .expect("room")
                        .json()
                        .await;
                    known.insert(who, parse_instance_ports(&response.into_bytes()));
                }
                1 => {
                    pusher.set_ack_delay([None, Some(MILLISECOND), Some(800 * MILLISECOND)][next(3) as usize])
                }
                2 | 3 => {
                    let set = (0..next(4)).map(|_| instance_on_port(next(9) as u16)).collect();
                    publishers[who].register_batch(&service(), set).expect("room");
                }
                _ => tokio::time::sleep(Duration::from_millis(next(700))).await,
            }
            for (who, (_, pusher)) in subscribers.iter().enumerate() {
                if let Some(last) = pusher.take().pop() {
                    known.insert(who, last);
                }
            }
        }
        for (client, pusher) in &subscribers {
            pusher.set_ack_delay(Some(MILLISECOND));
            assert!(client.subscription_count() <= 1);
        }
        tokio::time::sleep(15 * SECOND).await;
        for (who, (client, pusher)) in subscribers.iter().enumerate() {
            let last = pusher.take().pop().or_else(|| known.get(&who).cloned());
            if client.subscription_count() == 1 {
                assert_eq!(
                    last,
                    Some(world.instance_ports()),
                    "seed {seed}, subscriber {who}"
                );
            }
        }
        // Its timers would keep running during all later seeds.
        world.running.abort();
    }
}

#[tokio::test(start_paused = true)]
async fn pushes_are_batched_only_during_a_subscription_storm() {
    let node = TestNode::new().await;
    let publisher = node.client("publisher");
    let (subscriber, pusher) = node.connect_with_push_loop("subscriber");
    pusher.set_ack_delay(Some(MILLISECOND));
    subscriber.subscribe(&service(), Filter::default()).unwrap();
    tokio::time::sleep(SECOND).await;

    // The storm lasts longer than both delays, which must not be extended.
    let step = (STORM_CHANGE_DELAY + STORM_DELAY_MAX) / 4 + 10 * MILLISECOND;
    node.storm_for(Duration::ZERO).await;
    for port in 1..=4 {
        publisher.register(&service(), instance_on_port(port)).unwrap();
        node.storm_for(step).await;
    }
    assert_eq!(pusher.take(), [[4]]);

    tokio::time::sleep(STORM_DELAY_MAX).await;
    publisher.register(&service(), instance_on_port(5)).unwrap();
    tokio::time::sleep(2 * MILLISECOND).await;
    assert_eq!(pusher.take(), [[5]]);
}

#[tokio::test(start_paused = true)]
async fn first_push_of_a_new_service_has_its_instances_during_a_storm() {
    let node = TestNode::new().await;
    let (subscriber, pusher) = node.connect_with_push_loop("java");
    pusher.set_ack_delay(Some(MILLISECOND));
    node.storm_for(Duration::ZERO).await;
    subscriber.subscribe(&service(), Filter::default()).unwrap();
    node.storm_for(SECOND).await;
    // A short pause does not release the postponed push.
    tokio::time::sleep(SECOND).await;
    node.storm_for(Duration::ZERO).await;
    let publisher = node.client("publisher");
    publisher.register(&service(), instance_on_port(1)).unwrap();
    node.storm_for(SECOND / 2).await;
    assert_eq!(pusher.take(), [[1]]);

    // A client that fails over gets a known service within the batching delay, even if it has just become empty.
    publisher.on_disconnect();
    node.storm_for(SECOND).await;
    let (moved, moved_pusher) = node.connect_with_push_loop("java-moved");
    moved_pusher.set_ack_delay(Some(MILLISECOND));
    moved.subscribe(&service(), Filter::default()).unwrap();
    node.storm_for(STORM_DELAY_MAX + JAVA_POST_RESPONSE_DELAY).await;
    assert_eq!(moved_pusher.take(), [[0; 0]]);

    tokio::time::sleep(UNKNOWN_SERVICE_DELAY_MAX).await;
    assert_eq!((pusher.take().len(), moved_pusher.take().len()), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn unknown_service_is_always_pushed_once() {
    // The duration of the storm after the subscription, and the time until the push arrives after that.
    for (storm, wait) in [
        (None, JAVA_POST_RESPONSE_DELAY + 5 * MILLISECOND),
        (Some(SECOND), 5 * SECOND),
        (Some(UNKNOWN_SERVICE_DELAY_MAX + SECOND), Duration::ZERO),
    ] {
        let node = TestNode::new().await;
        let (subscriber, pusher) = node.connect_with_push_loop("java");
        pusher.set_ack_delay(Some(MILLISECOND));
        if storm.is_some() {
            node.storm_for(Duration::ZERO).await;
        }
        subscriber.subscribe(&service(), Filter::default()).unwrap();
        if let Some(duration) = storm {
            node.storm_for(duration).await;
        }
        tokio::time::sleep(wait).await;
        assert_eq!(pusher.take(), [[0; 0]], "{storm:?}");
        node.storm_for(SECOND).await;
        tokio::time::sleep(UNKNOWN_SERVICE_DELAY_MAX).await;
        assert_eq!(pusher.take().len(), 0, "{storm:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn large_batch_is_delivered_in_small_parts_during_a_storm() {
    let node = TestNode::new().await;
    let key = |number: usize| ServiceKey::new(&NamespaceId::default(), "g", &number.to_string());
    let fleet = node.client("fleet");
    let (subscriber, pusher) = node.connect_with_push_loop("subscriber");
    pusher.set_ack_delay(Some(10 * MILLISECOND));
    for number in 0..2_000 {
        fleet.subscribe(&key(number), Filter::default()).unwrap();
    }
    for number in 0..30 {
        subscriber
            .subscribe_deferred(&key(number), &Filter::default())
            .unwrap();
    }
    let mut in_flight_max = 0;
    for number in 2_000..2_500 {
        fleet.subscribe(&key(number), Filter::default()).unwrap();
        tokio::time::sleep(MILLISECOND).await;
        in_flight_max = in_flight_max.max(pusher.with_log(|log| log.in_flight.len()));
    }
    assert_eq!(
        (pusher.take().len(), in_flight_max),
        (30, STORM_UNACKED_PUSHES_MAX)
    );
}

#[tokio::test(start_paused = true)]
async fn push_does_not_overtake_a_slow_subscribe_response() {
    let world = TestNode::new().await;
    let publisher = world.client("p");
    let (subscriber, pusher) = world.connect_with_push_loop("s");
    pusher.set_ack_delay(Some(MILLISECOND));
    let response = subscriber.subscribe(&service(), Filter::default()).expect("room");
    publisher.register(&service(), instance_on_port(1)).expect("room");
    tokio::time::sleep(SECOND).await;
    assert_eq!(pusher.take(), [[0; 0]; 0]);
    drop(response);
    tokio::time::sleep(2 * POST_RESPONSE_DELAY).await;
    assert_eq!(pusher.take(), [[1]]);
}

#[tokio::test(start_paused = true)]
async fn lists_of_a_new_connection_are_repeated_while_a_member_is_missing() {
    for (members, expected_seconds) in [(1, &[][..]), (3, &[2, 10, 30])] {
        let world = TestNode::new().await;
        world.discovery.set_members((1..=members).collect());
        let publisher = world.client("p");
        publisher.register(&service(), instance_on_port(1)).expect("room");
        let (subscriber, pusher) = world.connect_with_push_loop("s");
        pusher.set_ack_delay(Some(MILLISECOND));
        let subscribed = clock::now();
        let response = subscriber
            .subscribe(&service(), Filter::default())
            .expect("room")
            .json()
            .await;
        let list: Value = serde_json::from_slice(&response.into_bytes()).expect("JSON");
        let first_stamp = list["lastRefTime"].as_u64().expect("a stamp");

        tokio::time::sleep(120 * SECOND).await;
        let pushed = pusher.with_log(|log| std::mem::take(&mut log.pushed));
        let seconds = Vec::from_iter(pushed.iter().map(|(at, ..)| (*at - subscribed).as_secs()));
        assert_eq!(seconds, expected_seconds);
        for ((_, ports, stamp), second) in pushed.into_iter().zip(seconds) {
            assert_eq!(ports, [1]);
            assert!(
                stamp + 100 > first_stamp + second * 1_000,
                "the timestamp is current"
            );
        }
    }
}
