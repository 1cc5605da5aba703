//! Measures memory usage and bytes sent for one node at maximum scale: many listeners, subscriptions and instances, a
//! long instance list, a large config, and loads beyond the node's limits.
//!
//! Each case needs a freshly started node, because a process reuses freed memory.

mod large_payloads;
mod memory_per_item;
mod overflow;

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use harness::grpc::{
    ClientOptions, PushHandler, SdkClient, grpc_address, ignore_pushes, parse_success, wait_for_grpc_ports,
};
use harness::instances::{GROUP, REGISTER_REQUEST_TYPE, Registration};
use harness::procfs::{self, Usage};
use proto::nacos::config::{ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ListenContext};
use proto::nacos::naming::{BatchInstanceRequest, BatchInstanceResponse, SubscribeServiceRequest};
use proto::nacos::{Message, Payload};
use serde::Serialize;
use tokio::time::timeout;

/// Timeout of a request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Number of clients that connect or send a request at the same time.
const CONCURRENCY: usize = 16;
/// Number of clients that listen or subscribe at full scale.
pub(crate) const WATCHING_CLIENTS: usize = 18_000;
/// Result label for the memory used per client.
pub(crate) const KIB_PER_CLIENT_LABEL: &str = "KiB per client";
/// Result label for the memory used per listener or subscription.
pub(crate) const BYTES_PER_WATCH_LABEL: &str = "bytes per watch";

/// A capacity test case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum CapacityCase {
    /// 18,000 clients listen to 467 configs each.
    Listeners,
    /// 18,000 clients subscribe to 100 services each.
    Subscriptions,
    /// 10,000,000 instances, in services of ten.
    Instances,
    /// One of 10,000 instances changes in a service with 10,000 subscribers.
    Wide,
    /// 200 clients read a 10 MB config concurrently.
    Config,
    /// Add listeners, subscriptions, instances and connections until the node rejects each.
    Overflow,
}

/// Parameters of a capacity test.
#[derive(Debug, Clone)]
pub struct CapacityPlan {
    /// HTTP address of the node.
    pub address: SocketAddr,
    /// Process IDs of the node.
    pub pids: Vec<u32>,
    /// Scale factor for the test case; 1.0 is full size.
    pub scale: f64,
    /// Overrides the case's number of listeners or subscriptions per client, or instances per service.
    pub items_per_owner: Option<usize>,
    /// Whether each client watches different configs or services.
    pub own_names: bool,
    /// Size of the metadata of an instance.
    pub metadata_bytes: usize,
    /// Whether clients offer gzip.
    pub offers_gzip: bool,
}

/// Results of a capacity test.
#[derive(Debug, Clone, Serialize)]
pub struct CapacityResults {
    /// The case that was run.
    pub case: CapacityCase,
    /// Measured values with their labels.
    pub figures: Vec<(&'static str, f64)>,
}

/// Runs a case. Fails if the node returns a wrong response, or rejects a request in any case other than
/// [`CapacityCase::Overflow`].
pub async fn run(case: CapacityCase, plan: &CapacityPlan) -> anyhow::Result<CapacityResults> {
    wait_for_grpc_ports(&[plan.address]).await?;
    let (before, started) = (plan.server_usage()?, tokio::time::Instant::now());
    let mut figures = match case {
        CapacityCase::Listeners | CapacityCase::Subscriptions => {
            memory_per_item::measure_watch_memory(plan, case).await?
        }
        CapacityCase::Instances => memory_per_item::measure_instance_memory(plan).await?,
        CapacityCase::Wide => large_payloads::measure_large_list(plan).await?,
        CapacityCase::Config => large_payloads::measure_large_config(plan).await?,
        CapacityCase::Overflow => overflow::run(plan).await?,
    };
    let used = plan.server_usage()?.since(before);
    figures.extend([
        ("MiB at most", bytes_to_mib(used.rss_peak_bytes)),
        ("s of CPU", used.cpu.as_secs_f64()),
        ("s", started.elapsed().as_secs_f64()),
    ]);
    Ok(CapacityResults { case, figures })
}

type LabelledResults = Vec<(&'static str, f64)>;

impl CapacityPlan {
    /// Multiplies a count by the scale factor. The result is at least 1.
    fn scale_count(&self, full: usize) -> usize {
        ((full as f64 * self.scale).round() as usize).max(1)
    }

    /// Returns the resource usage. Current memory excludes the pages of the executable, so that small differences can
    /// be measured.
    fn server_usage(&self) -> anyhow::Result<Usage> {
        Ok(Usage {
            rss_bytes: procfs::anonymous_rss_bytes(&self.pids).context("the server has exited")?,
            ..procfs::usage(&self.pids)?
        })
    }

    fn client_options(&self) -> ClientOptions {
        ClientOptions {
            offers_gzip: self.offers_gzip,
            ..ClientOptions::JAVA_NAMING_CLIENT
        }
    }

    async fn open_client_with_options(
        &self,
        manner: ClientOptions,
        on_push: PushHandler,
    ) -> anyhow::Result<SdkClient> {
        let opened = SdkClient::open_with_options(manner, grpc_address(self.address), on_push);
        Ok(timeout(REQUEST_TIMEOUT, opened).await.context("connect")??)
    }

    async fn open_client(&self) -> anyhow::Result<SdkClient> {
        self.open_client_with_options(self.client_options(), ignore_pushes())
            .await
    }

    async fn open_clients(&self, count: usize) -> anyhow::Result<Vec<SdkClient>> {
        stream::iter(0..count)
            .map(|_| self.open_client())
            .buffered(CONCURRENCY)
            .try_collect()
            .await
    }
}

/// Runs `work` for each client, with limited concurrency. `work` also gets the index of the client.
async fn for_each_client(
    clients: &mut [SdkClient],
    work: impl AsyncFn(usize, &mut SdkClient) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let all = stream::iter(clients.iter_mut().enumerate().map(Ok));
    all.try_for_each_concurrent(CONCURRENCY, |(number, client)| work(number, client))
        .await
}

async fn send_request(client: &mut SdkClient, request: &impl Message) -> anyhow::Result<Payload> {
    Ok(timeout(REQUEST_TIMEOUT, client.send_request(request))
        .await
        .context("request timed out")??)
}

/// Listens to configs that do not exist. A listener uses the same memory whether or not its config exists.
async fn listen(client: &mut SdkClient, names: impl Iterator<Item = String>) -> anyhow::Result<()> {
    let context = |name: String| ListenContext {
        data_id: name.into(),
        group: GROUP.into(),
        ..Default::default()
    };
    let request = ConfigBatchListenRequest {
        config_listen_contexts: names.map(context).collect(),
        ..Default::default()
    };
    parse_success::<ConfigChangeBatchListenResponse<'_>>(&send_request(client, &request).await?)?;
    Ok(())
}

fn subscribe_request(service: &str) -> SubscribeServiceRequest<'_> {
    SubscribeServiceRequest {
        service_name: service.into(),
        group_name: GROUP.into(),
        subscribe: true,
        ..Default::default()
    }
}

/// Replaces the instances that a client has registered in a service. `described` is the value of their only metadata
/// entry; if it is empty, they have no metadata.
pub(crate) async fn register(
    client: &mut SdkClient,
    service: &str,
    numbers: std::ops::Range<usize>,
    described: &str,
) -> anyhow::Result<()> {
    // Identical metadata would be stored only once.
    let distinct = |number: usize| {
        let number = number.to_string();
        format!("{}{number}", described.get(number.len()..).unwrap_or_default())
    };
    let values: Vec<_> = numbers.clone().map(distinct).collect();
    let registration = |number| Registration {
        service,
        instance: number as u32,
        metadata: "",
    };
    let registrations: Vec<_> = numbers.map(registration).collect();
    let instances = registrations.iter().zip(&values).map(|(one, value)| {
        let metadata = (!described.is_empty()).then_some(("methods", value.as_str()));
        one.grpc_request(REGISTER_REQUEST_TYPE, metadata.as_slice())
            .instance
    });
    let request = BatchInstanceRequest {
        service_name: service.into(),
        group_name: GROUP.into(),
        kind: "batchRegisterInstance".into(),
        instances: instances.collect(),
        ..Default::default()
    };
    parse_success::<BatchInstanceResponse<'_>>(&send_request(client, &request).await?)?;
    Ok(())
}

fn bytes_to_mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}

/// Returns the growth of resident memory per item, in bytes.
fn bytes_per_item(before: Usage, after: Usage, count: usize) -> f64 {
    (after.rss_bytes as f64 - before.rss_bytes as f64) / count.max(1) as f64
}

impl fmt::Display for CapacityResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |(what, value): &(&str, f64)| {
            let decimals = if value.fract() == 0.0 || *value >= 100.0 {
                0
            } else {
                2
            };
            format!("{value:.decimals$} {what}")
        };
        let figures: Vec<String> = self.figures.iter().map(text).collect();
        write!(f, "{:?}: {}", self.case, figures.join(", "))
    }
}
