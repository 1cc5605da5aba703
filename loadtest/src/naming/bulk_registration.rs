//! Measures the cost of many instances: memory per instance, CPU time for their heartbeats, traffic between the nodes,
//! and the time until a killed node has all instances again.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{SdkClient, ignore_pushes, wait_for_grpc_ports};
use harness::http::Connection;
use harness::instances::{InstanceList, list_request};
use harness::load::resolve_addresses;
use harness::load::results::Latency;
use harness::load::stored_configs::join_all;
use harness::procfs;
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::fanout::register;
use super::heartbeats::HeartbeatClients;
use crate::idle_connections::open_connections;
use crate::traffic::Traffic;

/// Maximum time to register all instances.
const BULK_REGISTRATION_TIMEOUT: Duration = Duration::from_secs(600);

/// Maximum time from the last acknowledgement until every node lists all instances.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(120);

/// Maximum time from the restart of a killed node until it lists all instances.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(120);

/// Timeout of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Number of connections that request instance lists.
const LIST_QUERY_CONNECTIONS: usize = 16;

/// Number of connections that register instances and send heartbeats over HTTP.
const HTTP_CONNECTIONS: usize = 64;

/// Protocol by which instances are registered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum RegistrationProtocol {
    /// HTTP, with a heartbeat per instance every five seconds.
    Http,
    /// gRPC, with many instances per connection.
    Grpc,
}

/// Parameters of the bulk registration test.
#[derive(Debug, Clone)]
pub struct BulkRegistrationPlan {
    /// Name of the server, for the report.
    pub name: String,
    /// HTTP `host:port` of each node. If there are several, the last one gets no clients, so that it can be
    /// restarted.
    pub addresses: Vec<String>,
    /// Process IDs of the nodes.
    pub pids: Vec<u32>,
    /// Protocol by which the instances are registered.
    pub protocol: RegistrationProtocol,
    /// Total number of instances.
    pub instances: u32,
    /// Number of services.
    pub services: u32,
    /// Number of gRPC connections that register instances.
    pub connections: usize,
    /// Delay between the last registration and the measurement of the idle server.
    pub settle: Duration,
    /// Duration of the measurement during which only heartbeats are sent.
    pub idle_period: Duration,
}

impl BulkRegistrationPlan {
    fn service_for_instance(&self, instance: u32) -> String {
        service_name(instance % self.services.max(1))
    }

    /// Number of instances in a service.
    fn instance_count(&self, service: u32) -> usize {
        let services = self.services.max(1);
        let one_more = u32::from(service < self.instances % services);
        (self.instances / services + one_more) as usize
    }

    /// Connection that registers an instance. Instances of the same service always have different connections.
    fn owning_connection(&self, instance: u32) -> usize {
        let (service, host) = (instance % self.services.max(1), instance / self.services.max(1));
        let per_service = self.instances.div_ceil(self.services.max(1));
        (service as usize * per_service as usize + host as usize) % self.connections.max(1)
    }
}

fn service_name(service: u32) -> String {
    format!("load.fill.{service}")
}

/// Time, CPU and memory that a server needed to register and hold many instances.
#[derive(Debug, Clone, Default, Serialize)]
pub struct BulkRegistrationResults {
    /// Name of the server under test.
    pub name: String,
    /// Registration protocol: `http` or `grpc`.
    pub over: String,
    /// Number of instances.
    pub instances: u32,
    /// Number of services.
    pub services: u32,
    /// Number of nodes.
    pub nodes: usize,
    /// Duration of all registrations, in seconds.
    pub fill_seconds: f64,
    /// CPU time of all nodes per registration, in µs.
    pub fill_cpu_us: f64,
    /// Time from the last acknowledgement until every node listed all instances, in seconds. It includes the time to
    /// request the lists.
    pub spread_seconds: f64,
    /// Growth of the nodes' resident memory per instance and node, in bytes.
    pub rss_bytes_per_instance: f64,
    /// The same before any list was read, and so without cached responses.
    pub rss_bytes_per_unread_instance: f64,
    /// Resident memory of all nodes while only heartbeats are sent, in MiB.
    pub rss_mib: f64,
    /// CPU time of all nodes while only heartbeats are sent, in percent of one core.
    pub rest_cpu_percent: f64,
    /// CPU time of all nodes before the first registration, in percent of one core.
    pub empty_cpu_percent: f64,
    /// Heartbeats per second.
    pub beats_per_second: f64,
    /// Latency of heartbeats.
    pub beat_us: Option<Latency>,
    /// Number of heartbeats for instances unknown to the server, and number of failed requests.
    pub trouble: (u64, u64),
    /// Traffic between the nodes, in bytes per second per node. The first value is measured while only heartbeats are
    /// sent, the second before any registration.
    pub peer_bytes_per_second: Option<(f64, f64)>,
    /// Number of instances that were missing in the list of a node.
    pub missing: u64,
    /// Results of the restart of the last node.
    pub load: Option<RestartResults>,
}

/// Results for a node that was killed and restarted.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct RestartResults {
    /// Time from the node's restart until it listed all instances, in seconds. It includes the time to
    /// request the lists.
    pub seconds: f64,
    /// Time until the node first returned an instance list with status 200.
    pub first_answer_seconds: f64,
    /// Number of incomplete instance lists that were returned with status 200, and how many of these were empty.
    pub partial: (u64, u64),
    /// Traffic between the nodes during the recovery, in bytes.
    pub peer_bytes: Option<u64>,
}

impl fmt::Display for BulkRegistrationResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{}, {} nodes: {} instances of {} services over {} in {:.1} s, {:.1} µs CPU each, all listed {:.1} s later",
            self.name,
            self.nodes,
            self.instances,
            self.services,
            self.over,
            self.fill_seconds,
            self.fill_cpu_us,
            self.spread_seconds
        )?;
        write!(
            f,
            "  memory {:.0} B per instance and node, {:.0} MiB in total; idle {:.1} % CPU (empty {:.1}), {:.0} \
             heartbeats/s",
            self.rss_bytes_per_instance,
            self.rss_mib,
            self.rest_cpu_percent,
            self.empty_cpu_percent,
            self.beats_per_second
        )?;
        if let Some(latency) = self.beat_us {
            write!(f, " p50 {} p99 {} µs", latency.p50, latency.p99)?;
        }
        if let Some((rest, empty)) = self.peer_bytes_per_second {
            write!(f, "; between nodes {rest:.0} B/s each (empty {empty:.0})")?;
        }
        let (unknown, failed) = self.trouble;
        if unknown + failed + self.missing > 0 {
            write!(f, "; UNKNOWN {unknown} FAILED {failed} MISSING {}", self.missing)?;
        }
        let Some(load) = self.load else { return Ok(()) };
        let (partial, empty) = load.partial;
        write!(
            f,
            "\n  killed and restarted: first response after {:.2} s, complete after {:.2} s, {partial} incomplete \
             lists, {empty} of them empty",
            load.first_answer_seconds, load.seconds
        )?;
        if let Some(bytes) = load.peer_bytes {
            write!(f, ", {} KiB between nodes", bytes >> 10)?;
        }
        Ok(())
    }
}

/// Connections that keep the instances registered. Dropping them removes the instances.
enum InstanceConnections {
    Heartbeats(HeartbeatClients),
    Connections { _held: Vec<SdkClient> },
}

/// A server on which all test instances are still registered.
pub struct PopulatedServer {
    plan: BulkRegistrationPlan,
    http: Vec<SocketAddr>,
    owners: InstanceConnections,
    /// Results so far.
    pub results: BulkRegistrationResults,
}

impl fmt::Debug for PopulatedServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Full").field(&self.results).finish()
    }
}

/// Registers all instances and measures the server. The instances stay registered until the result is dropped.
pub async fn register_and_measure(plan: BulkRegistrationPlan) -> anyhow::Result<PopulatedServer> {
    anyhow::ensure!(
        plan.protocol == RegistrationProtocol::Http
            || plan.connections as u32 >= plan.instances.div_ceil(plan.services.max(1)),
        "a connection can register only one instance per service: use more connections"
    );
    let http = resolve_addresses(&plan.addresses)?;
    wait_for_grpc_ports(&http).await?;
    let mut results = BulkRegistrationResults {
        name: plan.name.clone(),
        over: format!("{:?}", plan.protocol).to_lowercase(),
        instances: plan.instances,
        services: plan.services,
        nodes: http.len(),
        ..BulkRegistrationResults::default()
    };
    let empty = measure_idle(&plan, plan.idle_period.min(plan.settle)).await?;
    let before = procfs::usage(&plan.pids)?;
    let started = Instant::now();
    let owners = register_instances(&plan, &http).await?;
    results.fill_seconds = started.elapsed().as_secs_f64();
    let filled = procfs::usage(&plan.pids)?.since(before);
    results.fill_cpu_us = filled.cpu.as_secs_f64() * 1e6 / f64::from(plan.instances.max(1));
    results.rss_bytes_per_unread_instance = filled.rss_bytes.saturating_sub(before.rss_bytes) as f64
        / (plan.pids.len().max(1) as f64 * f64::from(plan.instances.max(1)));

    let started = Instant::now();
    for address in &http {
        let swept = wait_until_all_listed(&plan, *address, started + PROPAGATION_TIMEOUT).await?;
        results.missing += swept.missing;
    }
    results.spread_seconds = started.elapsed().as_secs_f64();
    sleep(plan.settle).await;
    let beats = owners.heartbeat_count();
    let rest = measure_idle(&plan, plan.idle_period).await?;
    #[expect(
        clippy::cast_precision_loss,
        reason = "the values are far below 2^52, so they fit in an f64 exactly"
    )]
    let per_second =
        owners.heartbeat_count().saturating_sub(beats) as f64 / plan.idle_period.as_secs_f64().max(1e-3);
    results.beats_per_second = per_second;
    let usage = procfs::usage(&plan.pids)?;
    #[expect(
        clippy::cast_precision_loss,
        reason = "the values are far below 2^52, so they fit in an f64 exactly"
    )]
    let (grown, rss, nodes) = (
        usage.rss_bytes.saturating_sub(before.rss_bytes) as f64,
        usage.rss_bytes as f64,
        plan.pids.len().max(1) as f64,
    );
    results.rss_bytes_per_instance = grown / nodes / f64::from(plan.instances.max(1));
    results.rss_mib = rss / f64::from(1 << 20);
    results.rest_cpu_percent = rest.cpu_percent;
    results.empty_cpu_percent = empty.cpu_percent;
    results.peer_bytes_per_second = rest.peer_bytes_per_second.zip(empty.peer_bytes_per_second);
    Ok(PopulatedServer {
        plan,
        http,
        owners,
        results,
    })
}

impl PopulatedServer {
    /// Observes the last node after `restart` has killed and restarted it, until it has all instances.
    pub async fn measure_restart(
        &mut self,
        restart: impl FnOnce() -> anyhow::Result<Vec<u32>>,
    ) -> anyhow::Result<()> {
        let last = *self.http.last().context("no node")?;
        let before = Traffic::measure_between_processes(&self.plan.pids);
        let started = Instant::now();
        self.plan.pids = restart()?;
        let swept = wait_until_all_listed(&self.plan, last, started + RELOAD_TIMEOUT).await?;
        let traffic = Traffic::measure_between_processes(&self.plan.pids).zip(before);
        self.results.missing += swept.missing;
        self.results.load = Some(RestartResults {
            seconds: started.elapsed().as_secs_f64(),
            first_answer_seconds: swept
                .first_response
                .map_or(0.0, |at| (at - started).as_secs_f64()),
            partial: (swept.partial, swept.empty),
            peer_bytes: traffic.map(|(now, before)| now.bytes_since(&before)),
        });
        Ok(())
    }

    /// Returns the results, including those of the heartbeats.
    #[must_use]
    pub fn finish(mut self) -> BulkRegistrationResults {
        if let InstanceConnections::Heartbeats(keepers) = &self.owners {
            let found = keepers.stats();
            self.results.beat_us = Some(Latency::from_histogram(&found.latencies()));
            self.results.trouble = (
                found.unknown.load(std::sync::atomic::Ordering::Relaxed),
                found.failed.load(std::sync::atomic::Ordering::Relaxed),
            );
        }
        self.results
    }
}

impl InstanceConnections {
    fn heartbeat_count(&self) -> u64 {
        match self {
            Self::Heartbeats(keepers) => keepers.stats().beats.load(std::sync::atomic::Ordering::Relaxed),
            Self::Connections { .. } => 0,
        }
    }
}

async fn register_instances(
    plan: &BulkRegistrationPlan,
    http: &[SocketAddr],
) -> anyhow::Result<InstanceConnections> {
    let for_clients = if http.len() > 1 {
        &http[..http.len() - 1]
    } else {
        http
    };
    match plan.protocol {
        RegistrationProtocol::Http => {
            let named = plan.clone();
            let service_of = Arc::new(move |instance| named.service_for_instance(instance));
            let mut keepers =
                HeartbeatClients::start(for_clients, HTTP_CONNECTIONS, plan.instances, service_of);
            keepers.wait_until_registered(BULK_REGISTRATION_TIMEOUT).await?;
            Ok(InstanceConnections::Heartbeats(keepers))
        }
        RegistrationProtocol::Grpc => {
            let connections = open_connections(plan.connections, for_clients, &|_| ignore_pushes()).await?;
            let mut registering = JoinSet::new();
            for (number, mut sdk) in connections.into_iter().enumerate() {
                let plan = plan.clone();
                registering.spawn(async move {
                    for instance in
                        (0..plan.instances).filter(|instance| plan.owning_connection(*instance) == number)
                    {
                        register(&mut sdk, &plan.service_for_instance(instance), instance, &[]).await?;
                    }
                    anyhow::Ok(sdk)
                });
            }
            let mut held = Vec::new();
            while let Some(sdk) = registering.join_next().await {
                held.push(sdk??);
            }
            Ok(InstanceConnections::Connections { _held: held })
        }
    }
}

/// Resources used by a server while only heartbeats are sent.
struct IdleUsage {
    cpu_percent: f64,
    peer_bytes_per_second: Option<f64>,
}

async fn measure_idle(plan: &BulkRegistrationPlan, duration: Duration) -> anyhow::Result<IdleUsage> {
    let (before, traffic) = (
        procfs::usage(&plan.pids)?,
        Traffic::measure_between_processes(&plan.pids),
    );
    let started = Instant::now();
    sleep(duration).await;
    let seconds = started.elapsed().as_secs_f64().max(1e-3);
    let now = Traffic::measure_between_processes(&plan.pids);
    let cpu = procfs::usage(&plan.pids)?.since(before).cpu.as_secs_f64();
    #[expect(
        clippy::cast_precision_loss,
        reason = "the values are far below 2^52, so they fit in an f64 exactly"
    )]
    let output = now
        .zip(traffic)
        .map(|(now, before)| now.bytes_since(&before) as f64 / seconds / plan.pids.len().max(1) as f64);
    Ok(IdleUsage {
        cpu_percent: cpu / seconds * 100.0,
        peer_bytes_per_second: output,
    })
}

/// Statistics of the lists that a restarted node returned until it had all instances.
#[derive(Debug, Default)]
struct ListScanStats {
    first_response: Option<Instant>,
    partial: u64,
    empty: u64,
    missing: u64,
}

/// Requests the instance list of every service from the node until it is complete.
async fn wait_until_all_listed(
    plan: &BulkRegistrationPlan,
    address: SocketAddr,
    deadline: Instant,
) -> anyhow::Result<ListScanStats> {
    let readers = (0..LIST_QUERY_CONNECTIONS).map(|reader| async move {
        let (mut swept, mut request, mut connection) = (ListScanStats::default(), Vec::new(), None);
        for service in (0..plan.services).skip(reader).step_by(LIST_QUERY_CONNECTIONS) {
            let wanted = plan.instance_count(service);
            list_request(&mut request, &address.to_string(), &service_name(service));
            loop {
                let found = query_instance_count(&mut connection, address, &request).await;
                if let Some(hosts) = found {
                    swept.first_response.get_or_insert_with(Instant::now);
                    if hosts >= wanted {
                        break;
                    }
                    swept.partial += 1;
                    swept.empty += u64::from(hosts == 0);
                }
                if Instant::now() > deadline {
                    swept.missing += (wanted - found.unwrap_or(0)) as u64;
                    break;
                }
                sleep(Duration::from_millis(10)).await;
            }
        }
        anyhow::Ok(swept)
    });
    let mut all = ListScanStats::default();
    for swept in join_all(readers).await? {
        all.first_response = all.first_response.into_iter().chain(swept.first_response).min();
        all.partial += swept.partial;
        all.empty += swept.empty;
        all.missing += swept.missing;
    }
    Ok(all)
}

/// Requests an instance list, and returns its number of instances if the status is 200.
async fn query_instance_count(
    connection: &mut Option<Connection>,
    address: SocketAddr,
    request: &[u8],
) -> Option<usize> {
    if connection
        .as_ref()
        .is_none_or(|connection| !connection.is_usable())
    {
        *connection = Some(
            timeout(REQUEST_TIMEOUT, Connection::open(address))
                .await
                .ok()?
                .ok()?,
        );
    }
    let response = timeout(REQUEST_TIMEOUT, connection.as_mut()?.exchange(request))
        .await
        .ok()?
        .ok()?;
    match response.status {
        200 => Some(InstanceList::parse(response.body).ok()?.hosts.len()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn instances_of_one_service_have_distinct_owners() {
        for (instances, services, connections) in [(100, 10, 10), (103, 10, 11), (1000, 100, 37), (7, 7, 1)] {
            let plan = BulkRegistrationPlan {
                name: String::new(),
                addresses: Vec::new(),
                pids: Vec::new(),
                protocol: RegistrationProtocol::Grpc,
                instances,
                services,
                connections,
                settle: Duration::ZERO,
                idle_period: Duration::ZERO,
            };
            let mut pairs = BTreeSet::new();
            for instance in 0..instances {
                assert!(pairs.insert((
                    plan.service_for_instance(instance),
                    plan.owning_connection(instance)
                )));
            }
            let sum: usize = (0..services).map(|service| plan.instance_count(service)).sum();
            assert_eq!(sum, instances as usize);
        }
    }
}
