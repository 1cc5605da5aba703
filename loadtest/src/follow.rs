//! Measures syncing with another registry: the initial sync of many configs and services, the propagation delay in each
//! direction, and the memory and CPU time of both servers.

mod liveness;
pub mod migration;
mod servers;

use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use harness::child_process::ScratchDir;
use harness::config_generator::SeededRng;
use harness::grpc::{SdkClient, grpc_address, ignore_pushes};
use harness::load::stored_configs::join_all;
use harness::procfs;
use serde::Serialize;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use self::servers::RegistryClient;
pub use self::servers::ServerBinary;
use crate::naming::fanout::register;

/// Timeout of the initial sync. Exceeding it fails the run.
const INITIAL_SYNC_TIMEOUT: Duration = Duration::from_secs(1_200);
/// Timeout for a change to propagate. Exceeding it fails the run.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(120);
/// Interval at which the propagation of a change is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Number of connections that publish the initial configs.
const FILL_CONNECTIONS: usize = 32;
/// Reserved ID of the instance that is repeatedly registered and removed.
const PROBE_INSTANCE_ID: u32 = 1 << 23;

/// Parameters of the registry sync measurement.
#[derive(Debug, Clone)]
pub struct RegistrySyncPlan {
    /// Path to the rnacos binary.
    pub server: PathBuf,
    /// The remote server to sync with.
    pub remote: ServerBinary,
    /// Number of configs on the remote server.
    pub configs: u32,
    /// Number of services. Half of them are registered in each of the two registries.
    pub services: u32,
    /// Number of instances of each service.
    pub instances: u32,
    /// Content size of each config, in bytes.
    pub size: usize,
    /// Number of config and instance changes of each type whose sync delay is measured.
    pub changes: usize,
    /// Duration of the idle period in which CPU time is measured.
    pub idle_period: Duration,
}

/// Propagation delay of one type of change.
#[derive(Debug, Clone, Serialize)]
pub struct PropagationDelay {
    /// Description of the change, including the registry in which it was made.
    pub what: String,
    /// Median propagation delay, in milliseconds.
    pub p50_ms: u64,
    /// Maximum propagation delay, in milliseconds.
    pub longest_ms: u64,
}

/// Resource usage of a server.
#[derive(Debug, Clone, Serialize)]
pub struct ServerCosts {
    /// Name of the server under test.
    pub server: String,
    /// CPU time of the initial sync, in seconds.
    pub copy_cpu_seconds: f64,
    /// Resident memory before the initial sync, in MiB.
    pub before_mib: u64,
    /// Highest resident memory, in MiB.
    pub peak_mib: u64,
    /// Idle CPU usage, in percent of one core.
    pub rest_cpu_percent: f64,
}

/// Results of a sync measurement.
#[derive(Debug, Clone, Serialize)]
pub struct SyncResults {
    /// Number of configs.
    pub configs: u32,
    /// Number of services.
    pub services: u32,
    /// Number of instances of each service.
    pub instances: u32,
    /// Time from starting the sync until the initial sync was complete, in seconds.
    pub copy_seconds: f64,
    /// Propagation delays of later changes.
    pub arrivals: Vec<PropagationDelay>,
    /// Number of instances that the local or the remote registry did not list at the end.
    pub missing: u64,
    /// Resource usage of the local server, then of the remote one.
    pub costs: Vec<ServerCosts>,
}

impl fmt::Display for SyncResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} configs, {} services with {} instances each: copied after {:.1} s, {} instances missing at the end",
            self.configs, self.services, self.instances, self.copy_seconds, self.missing
        )?;
        for arrival in &self.arrivals {
            writeln!(
                f,
                "  {} is synced after {} ms, max {} ms",
                arrival.what, arrival.p50_ms, arrival.longest_ms
            )?;
        }
        for costs in &self.costs {
            writeln!(
                f,
                "  {}: {} MiB before, {} MiB peak, {:.1} s CPU for the initial sync, {:.1} % CPU afterwards",
                costs.server,
                costs.before_mib,
                costs.peak_mib,
                costs.copy_cpu_seconds,
                costs.rest_cpu_percent
            )?;
        }
        Ok(())
    }
}

impl SyncResults {
    /// Returns true if the initial sync and all changes completed within these times.
    #[must_use]
    pub fn meets_time_limits(&self, copy: Duration, change: Duration) -> bool {
        let longest = self.arrivals.iter().map(|arrival| arrival.longest_ms).max();
        self.missing == 0
            && self.copy_seconds <= copy.as_secs_f64()
            && u128::from(longest.unwrap_or_default()) <= change.as_millis()
    }
}

/// Starts and fills both servers, starts the sync from the remote server, and measures it.
pub async fn run(plan: &RegistrySyncPlan) -> anyhow::Result<SyncResults> {
    let copies = (plan.services / 2 * plan.instances) as usize;
    // The local server delays removals by 30 s if they affect more than a tenth of all synced instances within a
    // minute.
    anyhow::ensure!(
        copies >= plan.changes * 10,
        "measuring {} changes needs at least {} instances in each registry, got {copies}",
        plan.changes,
        plan.changes * 10
    );
    let scratch = ScratchDir::new(None, "loadtest-follow")?;
    let ours = ServerBinary {
        path: plan.server.clone(),
        is_r_nacos: false,
    };
    let there = plan.remote.start(1, &scratch.path().join("there")).await?;
    let here = ours.start(1, &scratch.path().join("here")).await?;
    let (there_at, here_at): (SocketAddr, SocketAddr) =
        (there.addresses[0].parse()?, here.addresses[0].parse()?);
    fill_configs(plan, there_at).await?;
    let half = plan.services / 2;
    // The instances stay registered as long as these connections are open.
    let _there = register_service_instances(there_at, 0..half, plan).await?;
    let _here = register_service_instances(here_at, half..plan.services, plan).await?;

    let pids = [here.pids(), there.pids()];
    let before = pids
        .iter()
        .map(|pids| procfs::usage(pids))
        .collect::<Result<Vec<_>, _>>()?;
    let mut console = RegistryClient::new(here_at);
    let started = Instant::now();
    console.start_sync(there_at).await?;
    wait_for_initial_sync(plan, &mut console).await?;
    let copy_seconds = started.elapsed().as_secs_f64();
    let copied = pids
        .iter()
        .map(|pids| procfs::usage(pids))
        .collect::<Result<Vec<_>, _>>()?;
    let arrivals = measure_propagation(plan, here_at, there_at).await?;
    let resting = pids
        .iter()
        .map(|pids| procfs::usage(pids))
        .collect::<Result<Vec<_>, _>>()?;
    sleep(plan.idle_period).await;
    let mut costs = Vec::new();
    for (number, name) in [ours.to_server_spec(1).name, plan.remote.to_server_spec(1).name]
        .into_iter()
        .enumerate()
    {
        let now = procfs::usage(&pids[number])?;
        let rest = now.since(resting[number]).cpu.as_secs_f64() / plan.idle_period.as_secs_f64().max(1e-3);
        costs.push(ServerCosts {
            server: name,
            copy_cpu_seconds: copied[number].since(before[number]).cpu.as_secs_f64(),
            before_mib: before[number].rss_bytes >> 20,
            peak_mib: now.rss_peak_bytes >> 20,
            rest_cpu_percent: rest * 100.0,
        });
    }
    let missing =
        count_missing_instances(plan, here_at).await? + count_missing_instances(plan, there_at).await?;
    Ok(SyncResults {
        configs: plan.configs,
        services: plan.services,
        instances: plan.instances,
        copy_seconds,
        arrivals,
        missing,
        costs,
    })
}

fn data_id(number: u32) -> String {
    format!("load.follow.{number}")
}

fn service_name(number: u32) -> String {
    format!("load.follow.{number}")
}

/// Returns the index of an instance, from which its address is derived.
fn instance_index(service: u32, number: u32, plan: &RegistrySyncPlan) -> u32 {
    service * plan.instances + number
}

async fn fill_configs(plan: &RegistrySyncPlan, at: SocketAddr) -> anyhow::Result<()> {
    let fillers = (0..FILL_CONNECTIONS).map(|filler| async move {
        let (mut requester, mut rng) = (RegistryClient::new(at), SeededRng::new(filler as u64));
        for number in (0..plan.configs).skip(filler).step_by(FILL_CONNECTIONS) {
            let mut content = String::with_capacity(plan.size + 16);
            while content.len() < plan.size {
                content.push_str(&format!("{:016x}", rng.next_u64()));
            }
            content.truncate(plan.size);
            requester.publish(&data_id(number), &content).await?;
        }
        anyhow::Ok(())
    });
    join_all(fillers).await.map(drop)
}

/// Registers the instances of some services. Each connection can register one instance per service.
async fn register_service_instances(
    at: SocketAddr,
    services: std::ops::Range<u32>,
    plan: &RegistrySyncPlan,
) -> anyhow::Result<Vec<SdkClient>> {
    let owners = (0..plan.instances).map(|number| {
        let services = services.clone();
        async move {
            let mut sdk = SdkClient::open(grpc_address(at), ignore_pushes()).await?;
            for service_number in services {
                let instance = instance_index(service_number, number, plan);
                register(&mut sdk, &service_name(service_number), instance, &[]).await?;
            }
            anyhow::Ok(sdk)
        }
    });
    join_all(owners).await
}

async fn wait_for_initial_sync(plan: &RegistrySyncPlan, console: &mut RegistryClient) -> anyhow::Result<()> {
    let half = u64::from(plan.services / 2 * plan.instances);
    let rest = u64::from(plan.services * plan.instances) - half;
    let started = Instant::now();
    loop {
        let status = console.sync_status().await?;
        let count = |name: &str| status.get(name).and_then(Value::as_u64).unwrap_or_default();
        // The count may be higher than planned, since the readiness probe of each server also publishes a config.
        let has_all = count("configs") >= u64::from(plan.configs)
            && count("copiesHere") >= half
            && count("copiesThere") >= rest;
        if has_all {
            return Ok(());
        }
        let is_late = started.elapsed() > INITIAL_SYNC_TIMEOUT;
        anyhow::ensure!(!is_late, "timed out waiting for the initial sync: {status}");
        sleep(Duration::from_millis(500)).await;
    }
}

/// Changes configs and instances in each registry, and measures the time until the other registry has them.
async fn measure_propagation(
    plan: &RegistrySyncPlan,
    here: SocketAddr,
    there: SocketAddr,
) -> anyhow::Result<Vec<PropagationDelay>> {
    let mut found = Vec::new();
    for (from, to, side) in [(there, here, "there"), (here, there, "here")] {
        let (mut contents, mut created) = (Vec::new(), Vec::new());
        let (mut comings, mut goings) = (Vec::new(), Vec::new());
        for change in 0..plan.changes {
            let key = data_id(change as u32 % plan.configs.max(1));
            contents
                .push(config_propagation_time(from, to, &key, &format!("changed {side} {change}")).await?);
            created.push(config_propagation_time(from, to, &format!("{key}.new.{side}"), "created").await?);
            let mut reader = RegistryClient::new(to);

            let name = service_name(change as u32 % plan.services.max(1));
            let mut guest = SdkClient::open(grpc_address(from), ignore_pushes()).await?;
            register(&mut guest, &name, PROBE_INSTANCE_ID, &[]).await?;
            let lists_it = async |reader: &mut RegistryClient| {
                let listed = reader.list_instances(&name).await?.unwrap_or_default();
                anyhow::Ok(listed.contains(&PROBE_INSTANCE_ID))
            };
            comings.push(
                time_until_visible(&mut reader, lists_it)
                    .await
                    .context(name.clone())?,
            );
            drop(guest);
            let has_forgotten = async |reader: &mut RegistryClient| {
                let listed = reader.list_instances(&name).await?;
                anyhow::Ok(listed.is_some_and(|listed| !listed.contains(&PROBE_INSTANCE_ID)))
            };
            // r-nacos can take 18 s to notice that a client has disconnected.
            time_until_visible(&mut RegistryClient::new(from), &has_forgotten)
                .await
                .context(name.clone())?;
            goings.push(
                time_until_visible(&mut reader, has_forgotten)
                    .await
                    .context(name.clone())?,
            );
        }
        for (what, times) in [
            ("a config changed", contents),
            ("a config created", created),
            ("an instance registered", comings),
            ("an instance deregistered", goings),
        ] {
            found.extend(PropagationDelay::from_samples(format!("{what} {side}"), times));
        }
    }
    Ok(found)
}

/// Publishes a config in one registry, and measures the time until the other registry has it.
async fn config_propagation_time(
    from: SocketAddr,
    to: SocketAddr,
    key: &str,
    content: &str,
) -> anyhow::Result<Duration> {
    RegistryClient::new(from).publish(key, content).await?;
    let has_it = async |reader: &mut RegistryClient| {
        anyhow::Ok(reader.get_config(key).await?.as_deref() == Some(content))
    };
    let arrived = time_until_visible(&mut RegistryClient::new(to), has_it).await;
    arrived.with_context(|| key.to_owned())
}

impl PropagationDelay {
    fn from_samples(what: String, mut times: Vec<Duration>) -> Option<PropagationDelay> {
        times.sort_unstable();
        let ms = |time: &Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        Some(PropagationDelay {
            what,
            p50_ms: ms(times.get(times.len() / 2)?),
            longest_ms: ms(times.last()?),
        })
    }
}

/// Measures the time until a reader observes a change.
async fn time_until_visible(
    reader: &mut RegistryClient,
    mut is_there: impl AsyncFnMut(&mut RegistryClient) -> anyhow::Result<bool>,
) -> anyhow::Result<Duration> {
    let started = Instant::now();
    let wait = async {
        while !is_there(&mut *reader).await? {
            sleep(POLL_INTERVAL).await;
        }
        anyhow::Ok(started.elapsed())
    };
    let waited = timeout(PROPAGATION_TIMEOUT, wait).await;
    waited.context("timed out waiting for the change to be synced")?
}

/// Counts the instances that are missing from a registry.
async fn count_missing_instances(plan: &RegistrySyncPlan, at: SocketAddr) -> anyhow::Result<u64> {
    let readers = (0..FILL_CONNECTIONS).map(|reader| async move {
        let (mut requester, mut missing) = (RegistryClient::new(at), 0);
        for number in (0..plan.services).skip(reader).step_by(FILL_CONNECTIONS) {
            let listed = requester
                .list_instances(&service_name(number))
                .await?
                .unwrap_or_default();
            let wanted = (0..plan.instances).map(|one| instance_index(number, one, plan));
            missing += wanted.filter(|one| !listed.contains(one)).count() as u64;
        }
        anyhow::Ok(missing)
    });
    Ok(join_all(readers).await?.into_iter().sum())
}
