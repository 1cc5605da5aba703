//! Every instance of a large service is replaced at a fixed rate, while many clients subscribe to it.
//!
//! Subscribers acknowledge each list at once, and check only their last one. Otherwise, the load generator would spend
//! more time on parsing than the server has.

use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use harness::grpc::{ClientOptions, SdkClient, grpc_address, ignore_pushes, parse_success};
use harness::instances::{DEREGISTER_REQUEST_TYPE, InstanceList, Registration};
use harness::load::results::Latency;
use harness::procfs;
use proto::nacos::naming::{InstanceResponse, NotifySubscriberRequest};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::probe;
use crate::fanout::NOTIFICATION_TIMEOUT;
use crate::idle_connections::open_connections_with_options;
use crate::naming::fanout::{register, subscribe};

/// 5,000 instances are replaced within 100 s.
const REPLACEMENT_INTERVAL: Duration = Duration::from_millis(20);
/// The pushes have ended if none has arrived for this long.
const QUIET_PERIOD: Duration = Duration::from_secs(2);
/// Maximum time from the last change until every list is correct.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the small service is measured before the redeployment.
const IDLE_DURATION: Duration = Duration::from_secs(10);
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
/// The run is stopped if the server uses more memory, to protect the machine.
const MEMORY_GIB_MAX: u64 = 8;

const SUBSCRIBER: ClientOptions = ClientOptions {
    skips_decompression: true,
    keeps_last_list: true,
    ..ClientOptions::JAVA_NAMING_CLIENT
};

/// The server and the size of the service.
#[derive(Debug, Clone)]
pub struct RedeploymentPlan {
    /// HTTP address of the server.
    pub http: SocketAddr,
    /// The processes of the server.
    pub pids: Vec<u32>,
    /// A service that does not exist yet.
    pub service: String,
    /// Number of instances. Each has its own connection.
    pub instances: u32,
    /// Number of subscribers.
    pub subscribers: usize,
}

/// The resource usage and latencies of a redeployment.
#[derive(Debug)]
pub struct RedeploymentResults {
    /// CPU time of the server, until the lists were correct or the run failed.
    pub cpu: Duration,
    /// The highest resource usage of the server.
    pub peaks: Peaks,
    /// Push latency of the small service before the redeployment.
    pub idle_latency: Latency,
    /// The latencies during the redeployment, or why it was not completed.
    pub outcome: anyhow::Result<Delivery>,
}

/// The highest sampled values.
#[derive(Debug, Default)]
pub struct Peaks {
    /// Resident memory.
    pub memory_bytes: u64,
    /// Number of threads.
    pub threads: u64,
}

/// How quickly the changes arrived.
#[derive(Debug)]
pub struct Delivery {
    /// Time from the last change until every subscriber had the final list.
    pub settled_after: Duration,
    /// Push latency of the small service.
    pub small_service: Latency,
}

/// Redeploys a service on a running server.
pub async fn run(plan: &RedeploymentPlan) -> anyhow::Result<RedeploymentResults> {
    let connect = async |options, count| {
        open_connections_with_options(options, count, &[plan.http], &|_| ignore_pushes()).await
    };
    let mut providers = connect(ClientOptions::JAVA_NAMING_CLIENT, plan.instances as usize).await?;
    for (instance, provider) in (0..).zip(&mut providers) {
        register(provider, &plan.service, instance, &[]).await?;
    }
    let mut subscribers = connect(SUBSCRIBER, plan.subscribers).await?;
    for subscriber in &mut subscribers {
        subscribe(subscriber, &plan.service).await?;
    }
    timeout(SETTLE_TIMEOUT, wait_until_quiet(&subscribers))
        .await
        .context("the initial pushes did not end")?;
    let idle_latency = probe::measure(
        grpc_address(plan.http),
        format!("{}.idle", plan.service),
        IDLE_DURATION,
    )
    .await?;

    let before = procfs::usage(&plan.pids)?;
    let mut peaks = Peaks::default();
    // The new instances stay connected until the CPU time is read.
    let outcome = tokio::select! {
        outcome = redeploy(plan, &mut providers, &subscribers) => outcome,
        Err(error) = record_peaks(&plan.pids, &mut peaks) => Err(error),
    };
    let cpu = procfs::usage(&plan.pids)?.since(before).cpu;
    Ok(RedeploymentResults {
        cpu,
        peaks,
        idle_latency,
        outcome,
    })
}

async fn redeploy(
    plan: &RedeploymentPlan,
    providers: &mut [SdkClient],
    subscribers: &[SdkClient],
) -> anyhow::Result<Delivery> {
    let started = Instant::now();
    let replacements = (0..).zip(providers).map(async |(instance, provider)| {
        sleep_until(started + REPLACEMENT_INTERVAL * instance).await;
        timeout(NOTIFICATION_TIMEOUT, replace(plan, instance, provider))
            .await
            .context("a replacement timed out")?
            .context("a replacement failed")?;
        anyhow::Ok(Instant::now())
    });
    let probe = probe::measure(
        grpc_address(plan.http),
        format!("{}.small", plan.service),
        REPLACEMENT_INTERVAL * plan.instances,
    );
    let (replaced_at, small_service) = tokio::try_join!(try_join_all(replacements), probe)?;
    let last_change = replaced_at.into_iter().max().unwrap_or(started);

    let settled = wait_until_correct(subscribers, plan.instances..2 * plan.instances);
    let settled_at = timeout(SETTLE_TIMEOUT, settled)
        .await
        .with_context(|| format!("lists were still stale after {} s", SETTLE_TIMEOUT.as_secs()))??;
    Ok(Delivery {
        settled_after: settled_at.saturating_duration_since(last_change),
        small_service,
    })
}

/// Starts a new instance, and then stops the old one.
async fn replace(plan: &RedeploymentPlan, instance: u32, provider: &mut SdkClient) -> anyhow::Result<()> {
    let mut successor = SdkClient::open_with_options(
        ClientOptions::JAVA_NAMING_CLIENT,
        grpc_address(plan.http),
        ignore_pushes(),
    )
    .await?;
    register(&mut successor, &plan.service, plan.instances + instance, &[]).await?;
    let old = Registration {
        service: &plan.service,
        instance,
        metadata: "",
    };
    let response = provider
        .send_request(&old.grpc_request(DEREGISTER_REQUEST_TYPE, &[]))
        .await?;
    parse_success::<InstanceResponse<'_>>(&response)?;
    *provider = successor;
    Ok(())
}

async fn wait_until_quiet(subscribers: &[SdkClient]) {
    let pushed_lists = || {
        subscribers
            .iter()
            .map(|client| client.push_stats().0)
            .sum::<u64>()
    };
    loop {
        let before = pushed_lists();
        sleep(QUIET_PERIOD).await;
        if pushed_lists() == before {
            return;
        }
    }
}

/// Returns when the last subscriber received a list with exactly these instances.
async fn wait_until_correct(subscribers: &[SdkClient], instances: Range<u32>) -> anyhow::Result<Instant> {
    let expected = Vec::from_iter(instances);
    let mut latest = None;
    wait_until_quiet(subscribers).await;
    for subscriber in subscribers {
        loop {
            if let Some((arrived, push)) = subscriber.last_list()? {
                let push: NotifySubscriberRequest<'_> = push.read()?;
                if InstanceList::from_service_info(push.service_info).instance_ids() == expected {
                    latest = latest.max(Some(arrived));
                    break;
                }
            }
            wait_until_quiet(subscribers).await;
        }
    }
    latest.context("there are no subscribers")
}

/// Samples the server until it fails or exceeds the memory limit.
async fn record_peaks(pids: &[u32], peaks: &mut Peaks) -> anyhow::Result<()> {
    loop {
        peaks.memory_bytes = peaks.memory_bytes.max(procfs::usage(pids)?.rss_bytes);
        peaks.threads = peaks.threads.max(procfs::thread_count(pids)?);
        anyhow::ensure!(
            peaks.memory_bytes >> 30 < MEMORY_GIB_MAX,
            "it was stopped at {MEMORY_GIB_MAX} GiB of memory"
        );
        sleep(SAMPLE_INTERVAL).await;
    }
}
