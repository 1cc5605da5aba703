//! Measures a rolling restart from the view of subscribers. The instances of one service are restarted one after the
//! other: each connection is closed, and a new one registers another address, as when a pod is replaced. Meanwhile
//! many clients subscribe to the service. The results are the amount of pushed data, and the time from the last
//! restart until every subscriber has the complete list: all new instances and no old one.

use std::collections::VecDeque;
use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{PushHandler, SdkClient, grpc_address, ignore_pushes, wait_for_grpc_ports};
use harness::instances::InstanceList;
use harness::load::resolve_addresses;
use harness::load::results::{Latency, latency_histogram, record_latency};
use harness::procfs;
use proto::nacos::naming::NotifySubscriberRequest;
use proto::nacos::{Message as _, Payload};
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::fanout::{register, subscribe};
use crate::idle_connections::open_connections;

/// Maximum time to open a connection and register over it.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for a subscriber to receive the complete instance list after the last restart.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(30);

/// Interval at which the instance lists of the subscribers are checked.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Time without pushes required before the first restart, so that pushes from the setup are not counted.
const QUIET_PERIOD: Duration = Duration::from_secs(3);

/// Maximum number of concurrent instance restarts.
const CONCURRENT_RESTARTS_MAX: usize = 64;

/// Parameters of the rolling restart measurement.
#[derive(Debug, Clone)]
pub struct RollingRestartPlan {
    /// Name of the server, for the report.
    pub name: String,
    /// HTTP `host:port` of each node. The connections are distributed over all nodes.
    pub addresses: Vec<String>,
    /// Number of subscribers.
    pub clients: usize,
    /// Number of instances, each with its own connection.
    pub instances: u32,
    /// Time over which the restarts are distributed evenly.
    pub duration: Duration,
    /// Server processes whose CPU time and memory are reported; may be empty.
    pub pids: Vec<u32>,
}

/// Results of a rolling restart.
#[derive(Debug, Clone, Serialize)]
pub struct RollingRestartResults {
    /// Name of the server under test.
    pub name: String,
    /// Number of subscribers.
    pub clients: usize,
    /// Number of restarted instances.
    pub instances: u32,
    /// Duration of the restarts in seconds. It is longer than planned if the server was too slow.
    pub seconds: f64,
    /// Number of pushes from the first restart until every subscriber had the complete instance list.
    pub pushes: u64,
    /// Total size of the pushed JSON, in bytes.
    pub pushed_bytes: u64,
    /// Number of pushes without any instance.
    pub empty: u64,
    /// Smallest number of instances in a push.
    pub fewest: u64,
    /// Time from the acknowledgement of the last restart until a subscriber had the complete instance list.
    pub settled_us: Latency,
    /// Number of subscribers without the complete instance list after thirty seconds.
    pub missing: u64,
    /// Smallest number of restarted instances in the last list of any subscriber.
    pub fewest_restarted: u64,
    /// CPU time of the servers, in seconds.
    pub server_cpu_seconds: Option<f64>,
    /// Highest resident memory of the servers, in MiB.
    pub server_rss_peak_mib: Option<f64>,
}

impl fmt::Display for RollingRestartResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let per_client = |amount: u64| amount / self.clients.max(1) as u64;
        write!(
            f,
            "{:<24} {} restarts in {:.1} s, {} subscribers: {} pushes ({} each), {} MiB ({} KiB each), \
             {} empty, fewest hosts {}, settled p50 {} max {} µs",
            self.name,
            self.instances,
            self.seconds,
            self.clients,
            self.pushes,
            per_client(self.pushes),
            self.pushed_bytes >> 20,
            per_client(self.pushed_bytes) >> 10,
            self.empty,
            self.fewest,
            self.settled_us.p50,
            self.settled_us.max
        )?;
        if let (Some(cpu), Some(rss)) = (self.server_cpu_seconds, self.server_rss_peak_mib) {
            write!(f, "  {cpu:.2} s CPU, peak {rss:.0} MiB")?;
        }
        if self.missing > 0 {
            write!(
                f,
                "  MISSING: {} subscribers have an incomplete list; the worst has only {} restarted instances",
                self.missing, self.fewest_restarted
            )?;
        }
        Ok(())
    }
}

/// Data shared by the push handlers of all clients.
struct PushTracker {
    epoch: Instant,
    pushes: AtomicU64,
    bytes: AtomicU64,
    empty: AtomicU64,
    fewest: AtomicU64,
    /// The newest push of each client and its time. It is parsed only when the instance lists are checked.
    newest: Vec<Mutex<Option<(u64, Payload)>>>,
}

impl PushTracker {
    fn new(clients: usize) -> Self {
        Self {
            epoch: Instant::now(),
            pushes: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
            empty: AtomicU64::new(0),
            fewest: AtomicU64::new(u64::MAX),
            newest: (0..clients).map(|_| Mutex::default()).collect(),
        }
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.epoch.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    fn record_push(&self, client: usize, push: &Payload) {
        if push.type_name() != NotifySubscriberRequest::TYPE {
            return;
        }
        let now_us = self.now_us();
        let json = push.json();
        self.pushes.fetch_add(1, Ordering::Relaxed);
        self.bytes.fetch_add(json.len() as u64, Ordering::Relaxed);
        // Parse only the first client's pushes: parsing all pushes would cost more than generating the load.
        if client == 0 {
            let hosts = count_pushed_instances(push, 0);
            self.fewest.fetch_min(hosts, Ordering::Relaxed);
            if hosts == 0 {
                self.empty.fetch_add(1, Ordering::Relaxed);
            }
        }
        if let Some(newest) = self.newest.get(client) {
            *newest.lock().unwrap_or_else(PoisonError::into_inner) = Some((now_us, push.clone()));
        }
    }

    /// Returns the time of the client's latest push, the number of instances in it, and the number of new instances
    /// among them. New instances have IDs of `old` or higher.
    fn newest_push(&self, client: usize, old: u32) -> Option<(u64, u64, u64)> {
        let newest = self.newest.get(client)?;
        let taken = newest.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let (at_us, push) = taken?;
        Some((
            at_us,
            count_pushed_instances(&push, 0),
            count_pushed_instances(&push, old),
        ))
    }

    /// Returns the time of the client's latest push if that push lists all new instances and no old ones.
    fn completion_time_us(&self, client: usize, old: u32) -> Option<u64> {
        let (at_us, hosts, new) = self.newest_push(client, old)?;
        (new == u64::from(old) && hosts == new).then_some(at_us)
    }

    fn reset(&self) {
        for counter in [&self.pushes, &self.bytes, &self.empty] {
            counter.store(0, Ordering::Relaxed);
        }
        self.fewest.store(u64::MAX, Ordering::Relaxed);
    }
}

/// Counts the instances in a push that have an ID of `from` or higher.
fn count_pushed_instances(push: &Payload, from: u32) -> u64 {
    let Ok(notify) = push.read::<NotifySubscriberRequest<'_>>() else {
        return 0;
    };
    let instances = InstanceList::from_service_info(notify.service_info).instance_ids();
    instances.iter().filter(|instance| **instance >= from).count() as u64
}

/// Restarts all instances, and measures the pushes that subscribers receive.
pub async fn run(plan: &RollingRestartPlan) -> anyhow::Result<RollingRestartResults> {
    let http = resolve_addresses(&plan.addresses)?;
    wait_for_grpc_ports(&http).await?;
    let service = format!("load.storm.{}", std::process::id());
    let board = Arc::new(PushTracker::new(plan.clients));
    let mut owners: VecDeque<(u32, SdkClient)> = VecDeque::new();
    for (instance, mut sdk) in
        (0..).zip(open_connections(plan.instances as usize, &http, &|_| ignore_pushes()).await?)
    {
        register(&mut sdk, &service, instance, &[]).await?;
        owners.push_back((instance, sdk));
    }
    let on_push = |client: usize| -> PushHandler {
        let board = Arc::clone(&board);
        Arc::new(move |push: &Payload| board.record_push(client, push))
    };
    let mut clients = open_connections(plan.clients, &http, &on_push).await?;
    for client in &mut clients {
        subscribe(client, &service).await?;
    }
    wait_until_pushes_stop(&board).await;

    board.reset();
    let before = procfs::usage(&plan.pids)?;
    let started = Instant::now();
    let restarted = restart_all(plan, &http, &service, owners).await?;
    let seconds = started.elapsed().as_secs_f64();
    let last_us = board.now_us();
    let mut settled = latency_histogram();
    let mut waiting: Vec<usize> = (0..plan.clients).collect();
    let deadline = Instant::now() + CONVERGENCE_TIMEOUT;
    while !waiting.is_empty() && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        waiting.retain(|client| match board.completion_time_us(*client, plan.instances) {
            None => true,
            Some(at_us) => {
                record_latency(&mut settled, Duration::from_micros(at_us.saturating_sub(last_us)));
                false
            }
        });
    }
    let usage = procfs::usage(&plan.pids)?;
    let restarted_in = |client| {
        board
            .newest_push(client, plan.instances)
            .map_or(0, |(_, _, new)| new)
    };
    let fewest_restarted = (0..plan.clients).map(restarted_in).min().unwrap_or(0);
    drop(restarted);
    let known = !plan.pids.is_empty();
    #[expect(
        clippy::cast_precision_loss,
        reason = "the values are far below 2^52, so they fit in an f64 exactly"
    )]
    let peak_mib = usage.rss_peak_bytes as f64 / f64::from(1 << 20);
    Ok(RollingRestartResults {
        name: plan.name.clone(),
        clients: plan.clients,
        instances: plan.instances,
        seconds,
        pushes: board.pushes.load(Ordering::Relaxed),
        pushed_bytes: board.bytes.load(Ordering::Relaxed),
        empty: board.empty.load(Ordering::Relaxed),
        fewest: board.fewest.load(Ordering::Relaxed),
        settled_us: Latency::from_histogram(&settled),
        missing: waiting.len() as u64,
        fewest_restarted,
        server_cpu_seconds: known.then_some(usage.since(before).cpu.as_secs_f64()),
        server_rss_peak_mib: known.then_some(peak_mib),
    })
}

/// Waits until no push has arrived for some time.
async fn wait_until_pushes_stop(board: &PushTracker) {
    let mut seen = u64::MAX;
    let timeout = Instant::now() + CONVERGENCE_TIMEOUT;
    while Instant::now() < timeout {
        let now = board.pushes.load(Ordering::Relaxed);
        if now == seen {
            return;
        }
        seen = now;
        sleep(QUIET_PERIOD).await;
    }
}

/// Restarts each instance at its scheduled time, and returns the new connections.
async fn restart_all(
    plan: &RollingRestartPlan,
    http: &[SocketAddr],
    service: &str,
    mut owners: VecDeque<(u32, SdkClient)>,
) -> anyhow::Result<Vec<SdkClient>> {
    let started = Instant::now();
    let gap = plan.duration / plan.instances.max(1);
    let mut restarting = JoinSet::new();
    let mut restarted = Vec::new();
    while let Some((instance, old)) = owners.pop_front() {
        sleep_until(started + gap * instance).await;
        while restarting.len() >= CONCURRENT_RESTARTS_MAX {
            let one: anyhow::Result<SdkClient> = restarting
                .join_next()
                .await
                .context("no instance restart is in progress")??;
            restarted.push(one?);
        }
        let (address, service) = (
            grpc_address(http[instance as usize % http.len()]),
            service.to_owned(),
        );
        let old_count = plan.instances;
        restarting.spawn(async move {
            drop(old);
            let mut sdk = timeout(CONNECT_TIMEOUT, SdkClient::open(address, ignore_pushes()))
                .await
                .context("connection timed out")??;
            register(&mut sdk, &service, instance + old_count, &[]).await?;
            Ok(sdk)
        });
    }
    while let Some(one) = restarting.join_next().await {
        restarted.push(one??);
    }
    Ok(restarted)
}

#[cfg(test)]
mod tests {
    use proto::nacos::naming::{Instance, ServiceInfo};

    use super::*;
    use harness::instances::instance_ip;

    fn push_payload(instances: &[u32]) -> Payload {
        let instance = |number: &u32| Instance {
            ip: instance_ip(*number).to_string().into(),
            ..Default::default()
        };
        let push = NotifySubscriberRequest {
            service_info: ServiceInfo {
                hosts: instances.iter().map(instance).collect(),
                ..Default::default()
            },
            ..Default::default()
        };
        Payload::decode(proto::nacos::encode_payload(&push)).expect("a payload")
    }

    #[test]
    fn complete_list_has_all_new_and_no_old_instances() {
        let board = PushTracker::new(2);
        assert_eq!(board.completion_time_us(0, 2), None);
        for wrong in [&[0, 3][..], &[1, 2, 3], &[2]] {
            board.record_push(0, &push_payload(wrong));
            assert_eq!(board.completion_time_us(0, 2), None, "{wrong:?}");
        }
        board.record_push(0, &push_payload(&[2, 3]));
        assert!(board.completion_time_us(0, 2).is_some());
        assert_eq!(board.completion_time_us(1, 2), None);
        board.record_push(0, &push_payload(&[]));
        let counts = [&board.pushes, &board.empty, &board.fewest].map(|count| count.load(Ordering::Relaxed));
        assert_eq!(counts, [5, 1, 0]);
    }
}
