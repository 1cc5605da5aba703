//! Simulates a reconnect storm, as after a rack or network restart. Each client listens to configs that changed while
//! it was disconnected. Meanwhile other clients write continuously.
//!
//! The clients connect from many loopback addresses and behave like SDKs: if they are rejected, they retry a second
//! later. Each must eventually receive all changes. The measurement shows how long this takes and how often clients are
//! rejected.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use hdrhistogram::Histogram;
use proto::nacos::config::{
    ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ConfigPublishRequest, ConfigPublishResponse,
    ListenContext,
};
use serde::Serialize;
use tokio::sync::{Barrier, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use crate::figures::{Latency, histogram, record};
use crate::grpc::{Sdk, grpc_address, ignore_pushes, parse_success, wait_until_open};
use crate::procfs;
use crate::run::{GROUP, Plan, resolve, run};
use crate::sessions::{EXTRA_FILE_DESCRIPTORS, raise_open_file_limit};

/// Time after which a client counts as missing.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(120);
/// Delay before a rejected client retries.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Number of connections that are opened concurrently. It is below the listen backlog of every server.
const OPENING_MAX: usize = 256;
/// Number of clients with the same address.
const CLIENTS_PER_ADDRESS: usize = 64;
/// Total number of configs to which the clients listen.
const CONFIGS: usize = 1_000;

/// Parameters of the measurement.
#[derive(Debug, Clone)]
pub struct ReconnectPlan {
    /// Number of clients.
    pub clients: usize,
    /// Number of configs to which each client listens.
    pub configs: usize,
    /// Load on the same node during the whole measurement.
    pub load: Plan,
}

/// Results of a reconnect storm. All times are measured from when the clients start to connect.
#[derive(Debug, Clone, Serialize)]
pub struct ReconnectFigures {
    /// Name of the server.
    pub name: String,
    /// Number of clients.
    pub clients: usize,
    /// Number of clients that had not received all changes after two minutes.
    pub missing: u64,
    /// How often a client was rejected or lost its connection.
    pub refused: u64,
    /// Message of the last rejection.
    pub refusal: Option<String>,
    /// Time until a client had received all changes.
    pub served_us: Latency,
    /// CPU time of the server per client, in µs, including that of the load.
    pub server_cpu_us_per_client: Option<f64>,
}

impl fmt::Display for ReconnectFigures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = |us: u64| us / 1_000;
        let Latency { p50, p99, max, .. } = self.served_us;
        write!(
            f,
            "{:<24} {} clients reconnected: notified p50 {} p99 {} max {} ms  rejected {}  missing {}",
            self.name,
            self.clients,
            ms(p50),
            ms(p99),
            ms(max),
            self.refused,
            self.missing
        )?;
        if let Some(refusal) = &self.refusal {
            write!(f, "\n  last rejection: {refusal}")?;
        }
        Ok(())
    }
}

/// Publishes the configs, starts the load, and then the clients.
pub async fn measure_reconnect_storm(plan: &ReconnectPlan) -> anyhow::Result<ReconnectFigures> {
    raise_open_file_limit(plan.clients as u64 + plan.load.connections as u64 + EXTRA_FILE_DESCRIPTORS)?;
    let http = resolve(&plan.load.addresses)?[0];
    wait_until_open(&[http]).await?;
    publish(http).await?;
    tokio::select! {
        figures = reconnect_all(plan, grpc_address(http)) => figures,
        ended = run(plan.load.clone()) => {
            anyhow::bail!("the background load ended before all clients were served: {:?}", ended?)
        }
    }
}

fn data_id(number: usize) -> String {
    format!("load.comeback.{}", number % CONFIGS)
}

async fn publish(http: SocketAddr) -> anyhow::Result<()> {
    let mut publisher = Sdk::open(grpc_address(http), ignore_pushes()).await?;
    for number in 0..CONFIGS {
        let request = ConfigPublishRequest {
            data_id: data_id(number).into(),
            group: GROUP.into(),
            content: format!("what {number} is after the outage").into(),
            ..Default::default()
        };
        let answer = publisher.send_request(&request).await?;
        parse_success::<ConfigPublishResponse<'_>>(&answer)?;
    }
    Ok(())
}

/// Results of a client.
struct ClientResult {
    after: Option<Duration>,
    refused: u64,
    refusal: Option<String>,
}

async fn reconnect_all(plan: &ReconnectPlan, grpc: SocketAddr) -> anyhow::Result<ReconnectFigures> {
    // By then the load has completed its preparations and runs at its full rate.
    sleep(plan.load.warm_up).await;
    let (opening, all) = (
        Arc::new(Semaphore::new(OPENING_MAX)),
        Arc::new(Barrier::new(plan.clients + 1)),
    );
    let mut clients = JoinSet::new();
    for number in 0..plan.clients {
        let (opening, all, configs) = (Arc::clone(&opening), Arc::clone(&all), plan.configs);
        clients.spawn(async move {
            all.wait().await;
            Box::pin(reconnect(number, configs, grpc, &opening)).await
        });
    }
    let before = procfs::usage(&plan.load.pids)?;
    all.wait().await;
    let mut told: Histogram<u64> = histogram();
    let (mut missing, mut refused, mut refusal) = (0, 0, None);
    // Connections stay open until the last client has received all changes.
    let mut connected = Vec::with_capacity(plan.clients);
    while let Some(client) = clients.join_next().await {
        let (served, sdk) = client.context("a client's task")?;
        connected.push(sdk);
        match served.after {
            Some(after) => record(&mut told, after),
            None => missing += 1,
        }
        refused += served.refused;
        refusal = served.refusal.or(refusal);
    }
    let cpu = procfs::usage(&plan.load.pids)?.since(before).cpu;
    let each = cpu.as_secs_f64() * 1e6 / f64::from(u32::try_from(plan.clients.max(1))?);
    Ok(ReconnectFigures {
        name: plan.load.name.clone(),
        clients: plan.clients,
        missing,
        refused,
        refusal,
        served_us: Latency::of(&told),
        server_cpu_us_per_client: (!plan.load.pids.is_empty()).then_some(each),
    })
}

/// Connects and listens until the client has received the changes of all its configs.
async fn reconnect(
    number: usize,
    configs: usize,
    grpc: SocketAddr,
    opening: &Semaphore,
) -> (ClientResult, Option<Sdk>) {
    let begun = Instant::now();
    let deadline = begun + CLIENT_TIMEOUT;
    let mut served = ClientResult {
        after: None,
        refused: 0,
        refusal: None,
    };
    let mut sdk = None;
    while Instant::now() < deadline {
        let tried = timeout_at(deadline, async {
            if sdk.as_ref().is_none_or(|sdk: &Sdk| !sdk.usable()) {
                let _permit = opening.acquire().await?;
                sdk = Some(Sdk::open_from(source(number), grpc, ignore_pushes()).await?);
            }
            let sdk = sdk.as_mut().context("a connection")?;
            listen(sdk, number, configs).await
        });
        match tried.await {
            Ok(Ok(())) => {
                served.after = Some(begun.elapsed());
                break;
            }
            Ok(Err(error)) => {
                served.refused += 1;
                served.refusal = Some(format!("{error:#}"));
                sleep(RETRY_DELAY).await;
            }
            Err(_out_of_patience) => {}
        }
    }
    (served, sdk)
}

async fn listen(sdk: &mut Sdk, number: usize, configs: usize) -> anyhow::Result<()> {
    let names: Vec<String> = (0..configs)
        .map(|place| data_id(number * configs + place))
        .collect();
    let contexts = names.iter().map(|name| ListenContext {
        data_id: name.as_str().into(),
        group: GROUP.into(),
        // MD5 of an outdated content.
        md5: "d41d8cd98f00b204e9800998ecf8427e".into(),
        ..Default::default()
    });
    let request = ConfigBatchListenRequest {
        config_listen_contexts: contexts.collect(),
        ..Default::default()
    };
    let answer = sdk.send_request(&request).await?;
    let told: ConfigChangeBatchListenResponse<'_> = parse_success(&answer)?;
    let told = told.changed_configs.len();
    anyhow::ensure!(told == configs, "notified of {told} changes, expected {configs}");
    Ok(())
}

/// All addresses in 127.0.0.0/8 belong to this machine (Linux).
fn source(number: usize) -> IpAddr {
    let place = u32::try_from(number / CLIENTS_PER_ADDRESS).unwrap_or(0);
    IpAddr::from(Ipv4Addr::from_bits(Ipv4Addr::new(127, 0, 1, 1).to_bits() + place))
}
