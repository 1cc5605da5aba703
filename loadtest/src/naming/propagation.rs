//! Measures how soon a registration on one node is visible on the others, by repeated queries and by a subscription
//! at each node.
//!
//! One instance is registered at a time, each in a new service, on every node in turn, and alternately over HTTP and
//! gRPC. Delays are measured from when the registration is sent, so they include the request itself.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{PushHandler, SdkClient, grpc_address, ignore_pushes, wait_for_grpc_ports};
use harness::http::Connection;
use harness::instances::{InstanceList, Registration, instance_id_from_ip, list_request};
use harness::load::resolve_addresses;
use harness::load::results::{Latency, latency_histogram, record_latency};
use harness::load::stored_configs::join_all;
use hdrhistogram::Histogram;
use proto::nacos::naming::NotifySubscriberRequest;
use proto::nacos::{Message as _, Payload};
use serde::Serialize;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::fanout::{register, subscribe};

/// Time after which a registration counts as missing on a node.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause between two queries to a node.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Pause between two registrations.
const REGISTRATION_INTERVAL: Duration = Duration::from_millis(20);

/// Maximum number of pushes that wait to be evaluated. Additional ones are dropped, and their registrations are then
/// reported as missing.
const PUSHES_MAX: usize = 1024;

/// Parameters of the instance propagation measurement.
#[derive(Debug, Clone)]
pub struct PropagationPlan {
    /// Name of the server, for the report.
    pub name: String,
    /// HTTP `host:port` of each node.
    pub addresses: Vec<String>,
    /// Number of registrations.
    pub registrations: u32,
}

/// Propagation delays of registrations. Each array has the HTTP value, then the gRPC value.
#[derive(Debug, Clone, Serialize)]
pub struct PropagationResults {
    /// Name of the server under test.
    pub name: String,
    /// Number of registrations.
    pub registrations: u32,
    /// Time until the registration was acknowledged.
    pub acknowledged_us: [Latency; 2],
    /// Time until another node listed the instance.
    pub listed_us: [Latency; 2],
    /// Time until a subscriber at another node was notified.
    pub told_us: [Latency; 2],
    /// Number of registrations that were not listed within ten seconds, and number that were not pushed to a subscriber
    /// in that time.
    pub missing: (u64, u64),
}

impl fmt::Display for PropagationResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:<24} {} registrations", self.name, self.registrations)?;
        let kinds = ["HTTP", "gRPC"].iter().enumerate();
        for (place, kind) in kinds {
            let (acknowledged, listed, reported) = (
                self.acknowledged_us[place],
                self.listed_us[place],
                self.told_us[place],
            );
            write!(
                f,
                "\n  {kind}: acknowledged p50 {} p99 {} µs; listed by other nodes p50 {} p99 {} max {} µs; notified \
                 p50 {} p99 {} max {} µs",
                acknowledged.p50,
                acknowledged.p99,
                listed.p50,
                listed.p99,
                listed.max,
                reported.p50,
                reported.p99,
                reported.max
            )?;
        }
        let (listed, reported) = self.missing;
        if listed + reported > 0 {
            write!(
                f,
                "\n  MISSING registrations: {listed} not listed, {reported} not pushed to subscribers"
            )?;
        }
        Ok(())
    }
}

/// A node and the connections to it.
struct ConnectedNode {
    address: SocketAddr,
    /// HTTP connection for registrations and instance list queries.
    http: Connection,
    owner: SdkClient,
    subscriber: SdkClient,
    pushes: mpsc::Receiver<(Instant, u32)>,
}

impl ConnectedNode {
    async fn open(address: SocketAddr) -> anyhow::Result<Self> {
        let (sender, pushes) = mpsc::channel(PUSHES_MAX);
        let on_push: PushHandler = Arc::new(move |push: &Payload| {
            let at = Instant::now();
            if push.type_name() != NotifySubscriberRequest::TYPE {
                return;
            }
            let Ok(notify) = push.read::<NotifySubscriberRequest<'_>>() else {
                return;
            };
            for host in &notify.service_info.hosts {
                if let Some(instance) = instance_id_from_ip(&host.ip) {
                    // If the queue is full, the push is dropped and the registration is reported as missing.
                    let _ = sender.try_send((at, instance));
                }
            }
        });
        Ok(Self {
            address,
            http: Connection::open(address).await?,
            owner: SdkClient::open(grpc_address(address), ignore_pushes()).await?,
            subscriber: SdkClient::open(grpc_address(address), on_push).await?,
            pushes,
        })
    }

    /// Waits until the node lists the instance. Returns when that happened, or `None` after the timeout.
    async fn wait_until_listed(&mut self, service: &str, instance: u32) -> anyhow::Result<Option<Instant>> {
        let mut request = Vec::new();
        list_request(&mut request, &self.address.to_string(), service);
        let deadline = Instant::now() + PROPAGATION_TIMEOUT;
        while Instant::now() < deadline {
            let response = timeout(PROPAGATION_TIMEOUT, self.http.exchange(&request))
                .await
                .context("list")??;
            if response.status == 200
                && InstanceList::parse(response.body)?
                    .instance_ids()
                    .contains(&instance)
            {
                return Ok(Some(Instant::now()));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(None)
    }

    /// Waits until the node's subscriber is notified of the instance. Returns the push's arrival time, or `None` after
    /// the timeout.
    async fn wait_for_push(&mut self, instance: u32) -> Option<Instant> {
        let found = async {
            loop {
                match self.pushes.recv().await {
                    Some((at, reported)) if reported == instance => return Some(at),
                    Some(_) => {}
                    None => return None,
                }
            }
        };
        timeout(PROPAGATION_TIMEOUT, found).await.ok().flatten()
    }
}

/// Measures the time until each registration is visible on the other nodes.
pub async fn run(plan: &PropagationPlan) -> anyhow::Result<PropagationResults> {
    let addresses = resolve_addresses(&plan.addresses)?;
    anyhow::ensure!(
        addresses.len() > 1,
        "measuring propagation requires at least two nodes"
    );
    wait_for_grpc_ports(&addresses).await?;
    let mut nodes = Vec::new();
    for address in &addresses {
        let node = timeout(PROPAGATION_TIMEOUT, ConnectedNode::open(*address))
            .await
            .context("connection timed out")??;
        nodes.push(node);
    }
    let new = || [latency_histogram(), latency_histogram()];
    let (mut acknowledged, mut listed, mut reported) = (new(), new(), new());
    let mut missing = (0, 0);
    for instance in 0..plan.registrations {
        let service = format!("load.spread.{}.{instance}", std::process::id());
        let (writer, over_grpc) = (
            instance as usize % nodes.len(),
            (instance as usize / nodes.len()) % 2,
        );
        for node in &mut nodes {
            subscribe(&mut node.subscriber, &service).await?;
        }
        let seen = measure_visibility(&mut nodes, writer, over_grpc == 1, &service, instance).await?;
        record_latency(&mut acknowledged[over_grpc], seen.acknowledged);
        missing.0 += record_delays(&mut listed[over_grpc], &seen.listed);
        missing.1 += record_delays(&mut reported[over_grpc], &seen.notified);
        sleep(REGISTRATION_INTERVAL).await;
    }
    let figures = |histograms: [Histogram<u64>; 2]| histograms.map(|one| Latency::from_histogram(&one));
    Ok(PropagationResults {
        name: plan.name.clone(),
        registrations: plan.registrations,
        acknowledged_us: figures(acknowledged),
        listed_us: figures(listed),
        told_us: figures(reported),
        missing,
    })
}

/// Records the propagation delays, and returns how many nodes timed out.
fn record_delays(histogram: &mut Histogram<u64>, seen: &[Option<Duration>]) -> u64 {
    seen.iter()
        .flatten()
        .for_each(|duration| record_latency(histogram, *duration));
    seen.iter().filter(|one| one.is_none()).count() as u64
}

/// Times at which a registration became visible on the other nodes.
struct VisibilityTimes {
    acknowledged: Duration,
    listed: Vec<Option<Duration>>,
    notified: Vec<Option<Duration>>,
}

async fn measure_visibility(
    nodes: &mut [ConnectedNode],
    writer: usize,
    over_grpc: bool,
    service: &str,
    instance: u32,
) -> anyhow::Result<VisibilityTimes> {
    let mut request = Vec::new();
    let registration = Registration {
        service,
        instance,
        metadata: "",
    };
    registration.register(&mut request, &nodes[writer].address.to_string());
    let (before, rest) = nodes.split_at_mut(writer);
    let (writer, after) = rest.split_first_mut().context("a writer")?;
    let sent = Instant::now();
    let acknowledged = async {
        if over_grpc {
            register(&mut writer.owner, service, instance, &[]).await?;
        } else {
            let response = timeout(PROPAGATION_TIMEOUT, writer.http.exchange(&request))
                .await
                .context("register")??;
            anyhow::ensure!(
                response.status == 200,
                "register: {} {}",
                response.status,
                response.text()
            );
        }
        anyhow::Ok(sent.elapsed())
    };
    let others = join_all(before.iter_mut().chain(after).map(|node| async move {
        let listed = node.wait_until_listed(service, instance).await?;
        let notified = node.wait_for_push(instance).await;
        Ok((listed.map(|at| at - sent), notified.map(|at| at - sent)))
    }));
    let (acknowledged, others) = tokio::join!(acknowledged, others);
    let (listed, notified) = others?.into_iter().unzip();
    Ok(VisibilityTimes {
        acknowledged: acknowledged?,
        listed,
        notified,
    })
}
