//! Versions and timestamps of inherited lists, on a registry whose clock stands still. All changes therefore fall into
//! the same millisecond, which a running server rarely achieves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::namespace::{Link, Links};
use domain::naming::{Filter, Instance, Owner, Registry, Timestamp};
use engine::discovery::{Discovery, DiscoveryParams, ResponseFormat, ResponseLookup};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::Value;
use tempfile::TempDir;

use super::ports;

/// The first two namespaces may have any later one as their parent.
const NAMESPACES: [&str; 4] = ["ann", "dev", "common", "other"];

fn shop(namespace: &str) -> ServiceKey {
    ServiceKey::new(&NamespaceId::new(namespace), "g", "shop")
}

/// A registry, and a model of what it must serve.
struct Fixture {
    discovery: Arc<Discovery>,
    links: Links,
    ports: BTreeMap<&'static str, BTreeSet<i64>>,
    _directory: TempDir,
}

impl Fixture {
    fn open() -> Fixture {
        let directory = tempfile::tempdir().expect("a directory");
        let discovery = Discovery::open(DiscoveryParams {
            node: 1,
            data_dir: directory.path().to_owned(),
            on_events: Box::new(drop),
            rows: Box::new(|| Ok(Vec::new())),
            capacity: Arc::default(),
        });
        Fixture {
            discovery: discovery.expect("a registry"),
            links: Links::default(),
            ports: NAMESPACES.map(|namespace| (namespace, BTreeSet::new())).into(),
            _directory: directory,
        }
    }

    fn set_parent(&mut self, child: &str, parent: Option<&str>) {
        let link = parent.map(|parent| Link {
            parent: NamespaceId::new(parent),
            services: true,
        });
        self.links.set(&NamespaceId::new(child), link);
        self.discovery.set_namespace_links(Arc::new(self.links.clone()));
    }

    /// Registers an instance, or removes it if it exists.
    fn toggle_instance(&mut self, namespace: &'static str, port: u16) {
        let ports = self.ports.entry(namespace).or_default();
        let is_new = !ports.remove(&i64::from(port));
        ports.extend(is_new.then_some(i64::from(port)));

        let connection: Arc<str> = format!("{namespace}-{port}").into();
        self.discovery.update_registry(|registry, now_ms| {
            if !is_new {
                registry.disconnect_incrementally(now_ms, &connection, usize::MAX);
                return;
            }
            let owner = Owner::Connection(connection);
            let endpoint = Endpoint::new("10.0.0.1", port, "");
            let registered = registry.register(
                now_ms,
                &owner,
                &shop(namespace),
                &endpoint,
                Instance::default(),
                true,
            );
            assert_eq!(registered, Ok(()));
        });
    }

    fn expected_ports(&self, namespace: &str) -> Vec<i64> {
        let ancestors = self.links.service_ancestors(namespace).map(NamespaceId::as_str);
        let mut lists = std::iter::once(namespace)
            .chain(ancestors)
            .map(|id| &self.ports[id]);
        lists
            .find(|ports| !ports.is_empty())
            .into_iter()
            .flatten()
            .copied()
            .collect()
    }

    fn query(&self, namespace: &str) -> ResponseLookup {
        self.discovery
            .query(&shop(namespace), &Filter::default(), ResponseFormat::Http)
    }
}

/// A client in one namespace, which either polls or subscribes.
struct Reader {
    namespace: &'static str,
    /// The version that a subscriber has acknowledged.
    known: Timestamp,
    ports: Vec<i64>,
    timestamp: u64,
}

impl Reader {
    fn new(namespace: &'static str) -> Reader {
        Reader {
            namespace,
            known: Timestamp::default(),
            ports: Vec::new(),
            timestamp: 0,
        }
    }

    async fn receive(&mut self, discovery: &Discovery, response: ResponseLookup, seed: u64) {
        let json = discovery.render(response).await.into_bytes();
        let list: Value = serde_json::from_slice(&json).expect("JSON");
        let ports = ports(&list["hosts"]);
        let timestamp = list["lastRefTime"].as_u64().expect("a timestamp");
        assert!(
            timestamp > self.timestamp || ports == self.ports,
            "seed {seed}: an SDK would discard {list}"
        );
        self.ports = ports;
        self.timestamp = timestamp.max(self.timestamp);
    }

    async fn receive_push(&mut self, discovery: &Discovery, is_acknowledged: bool, seed: u64) {
        let push = discovery.response_if_changed(
            &shop(self.namespace),
            &Filter::default(),
            ResponseFormat::Grpc,
            self.known,
        );
        if let Some((version, response)) = push {
            self.receive(discovery, response, seed).await;
            if is_acknowledged {
                self.known = self.known.max(version);
            }
        }
    }
}

async fn apply_random_change(fixture: &mut Fixture, random: &mut StdRng) {
    let index = random.random_range(0..NAMESPACES.len());
    let namespace = NAMESPACES[index];
    match random.random_range(0..10) {
        0 | 1 if index < 2 => {
            let parent = NAMESPACES.get(random.random_range(index + 1..=NAMESPACES.len()));
            fixture.set_parent(namespace, parent.copied());
        }
        2 => drop(fixture.discovery.initial_response(
            &shop(namespace),
            &Filter::default(),
            ResponseFormat::Grpc,
        )),
        3 if random.random_bool(0.2) => {
            tokio::time::advance(Duration::from_secs(61)).await;
            fixture.discovery.update_registry(Registry::sweep_empty_services);
        }
        _ => fixture.toggle_instance(namespace, index as u16 * 10 + u16::from(random.random_bool(0.2))),
    }
}

#[tokio::test(start_paused = true)]
async fn each_different_list_has_a_higher_timestamp_and_the_last_one_is_current() {
    for seed in 0..100 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut fixture = Fixture::open();
        let discovery = Arc::clone(&fixture.discovery);
        let mut pollers = NAMESPACES.map(Reader::new);
        let mut subscribers = NAMESPACES.map(Reader::new);
        for _ in 0..200 {
            apply_random_change(&mut fixture, &mut random).await;

            let poller = &mut pollers[random.random_range(0..NAMESPACES.len())];
            poller
                .receive(&discovery, fixture.query(poller.namespace), seed)
                .await;
            assert_eq!(
                poller.ports,
                fixture.expected_ports(poller.namespace),
                "seed {seed}"
            );

            // A retry can come before the push task has seen the change.
            let subscriber = &mut subscribers[random.random_range(0..NAMESPACES.len())];
            subscriber
                .receive_push(&discovery, random.random_bool(0.5), seed)
                .await;
            if random.random_bool(0.5) {
                for namespace in NAMESPACES {
                    discovery.begin_push(&shop(namespace));
                }
                subscriber.receive_push(&discovery, true, seed).await;
                assert_eq!(
                    subscriber.ports,
                    fixture.expected_ports(subscriber.namespace),
                    "seed {seed}"
                );
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn children_share_the_rendered_list_of_their_source() {
    let mut fixture = Fixture::open();
    fixture.toggle_instance("dev", 1);
    let children = Vec::from_iter((0..500).map(|number| format!("child-{number}")));
    for child in &children {
        fixture.set_parent(child, Some("dev"));
    }

    let own = fixture.discovery.render(fixture.query("dev")).await.into_bytes();
    for child in &children {
        let inherited = fixture.discovery.render(fixture.query(child)).await.into_bytes();
        assert_eq!(inherited.as_ptr(), own.as_ptr());
    }
}
