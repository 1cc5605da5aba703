//! Providers, consumers and config listeners on released SDKs. Each knows all nodes, or the proxy.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use futures_util::future::try_join_all;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, sleep_until};

use super::checker::{Departure, Invariant, Timelines};
use super::faults::Scenario;
use crate::api::GROUP;
use crate::cluster::START_TIMEOUT;
use crate::degraded::DegradedPlan;
use crate::sdk::{ALL_SDKS, SdkNotification, SdkProcess, callable_ports};
use crate::session::{ADMIN, PASSWORD, Session, retry};

pub(super) const SERVICE: &str = "shop";
pub(super) const CONFIG: &str = "version";
/// Number of applications of each SDK that run throughout. SDKs choose their node at random.
const APPLICATIONS: u64 = 4;
/// What happens to the additional providers of each SDK, and in which second of the fault.
const DEPARTURES: [(Invariant, u64); 3] = [
    (Invariant::Dead, 3),
    (Invariant::Offline, 20),
    (Invariant::Dead, 35),
];
const PROVIDERS: u64 = APPLICATIONS + DEPARTURES.len() as u64;
/// The setting for Java 1.x that docs/operations/clients-during-failures.md requires.
const SHORT_HEARTBEAT_TIMEOUT: (&str, &str) = (
    "JAVA_TOOL_OPTIONS",
    "-Dcom.alibaba.nacos.client.naming.rtimeout=3000",
);

/// The SDK processes, each with the port of its first provider.
#[derive(Debug)]
pub(super) struct Applications(Vec<(SdkProcess, u64)>);

impl Applications {
    pub(super) async fn start(
        plan: &DegradedPlan,
        scenario: &Scenario,
        directory: &Path,
        servers: &[SocketAddr],
        admin: &Session,
    ) -> anyhow::Result<Applications> {
        anyhow::ensure!(!plan.with.is_empty(), "lasting faults need at least one SDK");
        anyhow::ensure!(
            admin.write(CONFIG, Some("0")).await.is_success(),
            "publish failed"
        );
        let names = ALL_SDKS.into_iter().zip((10..).step_by(10));
        let names = names.filter(|(name, _)| plan.with.iter().any(|wanted| wanted == name));
        let start = async |(name, first)| {
            let setting =
                (name == "java1" && scenario.blocks_heartbeats()).then_some(SHORT_HEARTBEAT_TIMEOUT);
            let sdk =
                SdkProcess::start_with_env(name, &plan.sdks, &directory.join(name), setting.as_slice())?;
            for port in first..first + PROVIDERS {
                start_application(&sdk, servers, port, port < first + APPLICATIONS).await?;
            }
            anyhow::Ok((sdk, first))
        };
        Ok(Applications(try_join_all(names.map(start)).await?))
    }

    /// Each SDK, with the ports that are left for providers that start later.
    pub(super) fn sdks(&self) -> impl Iterator<Item = (&SdkProcess, Range<u64>)> {
        self.0
            .iter()
            .map(|(sdk, first)| (sdk, first + PROVIDERS..first + 10))
    }

    /// Restarts the listener tasks that the Python SDK has cancelled, and returns their number.
    pub(super) async fn resume_python_listeners(&self) -> anyhow::Result<usize> {
        let mut cancelled = 0;
        for (sdk, first) in self.0.iter().filter(|(sdk, _)| sdk.name == "python3") {
            for port in *first..first + APPLICATIONS {
                cancelled += usize::from(
                    sdk.call(&format!("config-{port}"), json!({"op": "resume"}))
                        .await?
                        == true,
                );
            }
        }
        Ok(cancelled)
    }

    /// The ports of all providers.
    pub(super) fn ports(&self) -> Vec<u64> {
        self.0
            .iter()
            .flat_map(|(_, first)| *first..first + PROVIDERS)
            .collect()
    }

    pub(super) async fn wait_until_listed(&self, nodes: &[Session]) -> anyhow::Result<()> {
        let is_complete = |listed: &[u64]| self.ports().iter().all(|port| listed.contains(port));
        retry(START_TIMEOUT, async || {
            for node in nodes {
                anyhow::ensure!(
                    is_complete(&list(node, SERVICE).await?),
                    "node {} is missing providers",
                    node.spec.id
                );
            }
            for (name, lists) in self.consumers() {
                anyhow::ensure!(
                    lists.last().is_some_and(|(_, it)| is_complete(it)),
                    "{name} has {:?}",
                    lists.last()
                );
            }
            Ok(())
        })
        .await
    }

    /// Ends providers without a deregistration, and takes others offline. Does nothing without a `start`.
    pub(super) async fn remove_providers(
        &self,
        admin: &Session,
        start: Option<Instant>,
    ) -> anyhow::Result<Vec<Departure>> {
        let mut departed = Vec::new();
        for ((kind, second), offset) in DEPARTURES.into_iter().zip(APPLICATIONS..) {
            let Some(start) = start else { break };
            sleep_until(start + Duration::from_secs(second)).await;
            for (sdk, first) in &self.0 {
                let (port, at) = (first + offset, Instant::now());
                if kind == Invariant::Dead {
                    sdk.call(&format!("naming-{port}"), json!({"op": "close"}))
                        .await?;
                } else {
                    retry(START_TIMEOUT, async || {
                        admin
                            .run_cli(&["machine", "offline", &address(port), "--yes"])
                            .await?
                            .require_success()
                    })
                    .await?;
                }
                departed.push(Departure { kind, port, at });
            }
        }
        Ok(departed)
    }

    pub(super) fn consumers(&self) -> Timelines<Vec<u64>> {
        self.timelines("naming", |event| event.ports.clone())
    }

    /// The versions that the listeners got.
    pub(super) fn listeners(&self) -> Timelines<u64> {
        self.timelines("config", |event| parse_version(event.content.as_deref()))
    }

    fn timelines<T>(&self, domain: &str, value: impl Fn(&SdkNotification) -> T) -> Timelines<T> {
        let mut timelines = Timelines::new();
        for (sdk, first) in &self.0 {
            for name in (*first..first + APPLICATIONS).map(|port| format!("{domain}-{port}")) {
                let events = sdk.events().into_iter().filter(|event| event.listener == name);
                timelines.insert(
                    format!("{} {name}", sdk.name),
                    events.map(|event| (event.at, value(&event))).collect(),
                );
            }
        }
        timelines
    }
}

/// A deletion counts as version 0.
pub(super) fn parse_version(content: Option<&str>) -> u64 {
    content.and_then(|it| it.parse().ok()).unwrap_or(0)
}

fn login(domain: &str) -> Value {
    json!({"username": ADMIN, "password": PASSWORD, "domain": domain})
}

fn address(port: u64) -> String {
    format!("198.51.100.{port}")
}

pub(super) async fn start_application(
    sdk: &SdkProcess,
    servers: &[SocketAddr],
    port: u64,
    is_consumer: bool,
) -> anyhow::Result<()> {
    let naming = format!("naming-{port}");
    sdk.connect(&naming, servers, login("naming")).await?;
    let instance = json!({
        "ip": address(port), "port": port, "weight": 1.0, "healthy": true, "enabled": true, "ephemeral": true,
        "cluster": "DEFAULT", "metadata": {},
    });
    let command = |op| {
        json!({
            "op": op, "service": SERVICE, "group": "DEFAULT_GROUP", "clusters": [], "instance": instance, "listener": naming,
        })
    };
    retry(START_TIMEOUT, || sdk.call(&naming, command("register"))).await?;
    if is_consumer {
        sdk.call(&naming, command("subscribe")).await?;
        start_listener(sdk, servers, &format!("config-{port}")).await?;
    }
    Ok(())
}

pub(super) async fn start_listener(
    sdk: &SdkProcess,
    servers: &[SocketAddr],
    name: &str,
) -> anyhow::Result<()> {
    sdk.connect(name, servers, login("config")).await?;
    let command = |op| json!({"op": op, "dataId": CONFIG, "group": GROUP, "listener": name});
    retry(START_TIMEOUT, || sdk.call(name, command("get"))).await?;
    sdk.call(name, command("listen")).await?;
    Ok(())
}

pub(super) async fn list(node: &Session, service: &str) -> anyhow::Result<Vec<u64>> {
    Ok(callable_ports(
        &node
            .request_json("GET", "/nacos/v1/ns/instance/list", &[("serviceName", service)])
            .await?,
    ))
}

/// The lists that the nodes return until `end`, and the number of failed reads.
pub(super) async fn poll_nodes(nodes: &[Session], end: Instant) -> (Timelines<Vec<u64>>, usize) {
    let (mut lists, mut failures) = (Timelines::new(), 0);
    while Instant::now() < end {
        for node in nodes {
            failures += usize::from(!matches!(node.read(CONFIG).await, Ok(Some(_))));
            let timeline = lists.entry(format!("node {}", node.spec.id)).or_default();
            match list(node, SERVICE).await {
                Ok(ports) => timeline.push((Instant::now(), ports)),
                Err(_) => failures += 1,
            }
        }
        sleep(Duration::from_millis(500)).await;
    }
    (lists, failures)
}

/// Publishes increasing versions until `end`. Returns those that were acknowledged.
pub(super) async fn publish_versions(admin: &Session, end: Instant) -> Vec<(Instant, u64)> {
    let mut published = Vec::new();
    for version in (1_u64..).take_while(|_| Instant::now() < end) {
        if admin.write(CONFIG, Some(&version.to_string())).await.is_success() {
            published.push((Instant::now(), version));
        }
        sleep(Duration::from_secs(2)).await;
    }
    published
}
