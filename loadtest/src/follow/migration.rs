//! Simulates a live migration of applications from r-nacos to an rnacos cluster, while subscribers on both sides watch
//! them.
//!
//! Each service has two instances. The first instances migrate one at a time, and meanwhile the syncing node is killed.
//! Then r-nacos is killed and restarted, and the second instances migrate. Every list that a subscriber or reader
//! receives is compared with the set of live instances.

use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use harness::child_process::ScratchDir;
use harness::grpc::{PushHandler, SdkClient, grpc_address, parse_success};
use harness::instances::InstanceList;
use harness::metrics::metrics_text;
use proto::nacos::naming::{NotifySubscriberRequest, SubscribeServiceRequest, SubscribeServiceResponse};
use proto::nacos::{Message as _, Payload};
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

pub use super::liveness::ListStats;
use super::liveness::{LivenessTracker, RegistrySide};
use super::servers::{GROUP, RegistryClient, ServerBinary};
use super::service_name;
use crate::compared_servers::RunningServer;
use crate::naming::fanout::register;

/// Number of instances of each service.
const MIGRATED_INSTANCES_PER_SERVICE: u32 = 2;
/// Number of rnacos nodes.
const NODES: usize = 3;
/// Time that an application needs to stop and start.
const RESTART_DURATION: Duration = Duration::from_millis(500);
/// Interval at which clients check whether they have to reconnect or migrate.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Delay between two full reads of all instance lists.
const READ_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for connecting and sending the first request. Hundreds of clients connect at the same time.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// Time after which the run is aborted if r-nacos does not list all instances again.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(120);
/// Time for the initial sync, and for the last migrations to propagate to the other registry.
const SETTLE_DELAY: Duration = Duration::from_secs(20);

/// Parameters of the live migration test.
#[derive(Debug, Clone)]
pub struct MigrationPlan {
    /// Path to the rnacos binary.
    pub server: PathBuf,
    /// Binary of r-nacos.
    pub r_nacos: PathBuf,
    /// Number of services.
    pub services: u32,
    /// Total time over which the applications migrate.
    pub moves: Duration,
    /// Whether sync and migration are disabled. The run then shows which instances r-nacos alone loses when it
    /// restarts.
    pub is_alone: bool,
}

/// Results of a migration run.
#[derive(Debug, Clone, Serialize)]
pub struct MigrationResults {
    /// Number of services.
    pub services: u32,
    /// Number of applications that have migrated.
    pub moved: u32,
    /// Statistics of the instance lists returned by the rnacos nodes.
    pub here: ListStats,
    /// Statistics of the instance lists returned by r-nacos, except during its restart.
    pub there: ListStats,
    /// Time from the restart of r-nacos until it listed all instances again, in seconds.
    pub whole_seconds: f64,
    /// Number of services that r-nacos listed without any live instance after its restart.
    pub emptied: u32,
}

impl fmt::Display for MigrationResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{} services, {} applications moved", self.services, self.moved)?;
        for (name, found) in [("rnacos nodes", &self.here), ("r-nacos", &self.there)] {
            writeln!(
                f,
                "  {name}: {} lists, {} incomplete, {} without a live instance",
                found.lists, found.incomplete, found.empty
            )?;
            if let Some(first) = &found.first {
                writeln!(f, "    first: {first}")?;
            }
        }
        writeln!(
            f,
            "  after its restart r-nacos listed {} services without a live instance; it was complete after {:.1} s",
            self.emptied, self.whole_seconds
        )
    }
}

impl MigrationResults {
    /// Returns true if no list was missing a live instance.
    #[must_use]
    pub fn has_no_incomplete_lists(&self) -> bool {
        self.here.incomplete == 0 && self.there.incomplete == 0 && self.whole_seconds <= 30.0
    }
}

/// Where an application registers, and when it migrates.
#[derive(Debug, Clone)]
struct MigrationSchedule {
    remote: SocketAddr,
    local: Vec<SocketAddr>,
    moves_at: Option<Instant>,
}

/// Starts all servers and applications, migrates the applications, and checks the instance lists that
/// subscribers receive.
pub async fn run(plan: &MigrationPlan) -> anyhow::Result<MigrationResults> {
    let scratch = ScratchDir::new(None, "loadtest-follow-migration")?;
    let r_nacos = ServerBinary {
        path: plan.r_nacos.clone(),
        is_r_nacos: true,
    };
    let ours = ServerBinary {
        path: plan.server.clone(),
        is_r_nacos: false,
    };
    let mut there = r_nacos.start(1, scratch.path()).await?;
    let there_at: SocketAddr = there.addresses[0].parse()?;
    let mut here = match plan.is_alone {
        true => None,
        false => Some(ours.start(NODES, scratch.path()).await?),
    };
    let here_at = here.iter().flat_map(|here| &here.addresses);
    let here_at: Vec<SocketAddr> = here_at.map(|at| at.parse()).collect::<Result<_, _>>()?;
    let ledger = Arc::new(LivenessTracker::new(
        plan.services,
        MIGRATED_INSTANCES_PER_SERVICE,
    ));
    let mut clients = JoinSet::new();
    let started = Instant::now();
    let half = plan.moves / 2;
    // The migrations begin after the initial sync, and pause while r-nacos restarts.
    let first = started + SETTLE_DELAY * 2;
    let restart = first + half + SETTLE_DELAY;
    let second = restart + SETTLE_DELAY * 3;
    for instance in 0..plan.services * MIGRATED_INSTANCES_PER_SERVICE {
        let share =
            half.mul_f64(f64::from(instance / MIGRATED_INSTANCES_PER_SERVICE) / f64::from(plan.services));
        let from = if instance % MIGRATED_INSTANCES_PER_SERVICE == 0 {
            first
        } else {
            second
        };
        let route = MigrationSchedule {
            remote: there_at,
            local: here_at.clone(),
            moves_at: (!plan.is_alone).then_some(from + share),
        };
        clients.spawn(run_application(instance, route, Arc::clone(&ledger)));
    }
    if let Some(first) = here_at.first() {
        RegistryClient::new(*first).start_sync(there_at).await?;
    }
    sleep_until(started + SETTLE_DELAY).await;
    let sides = here_at.iter().map(|at| (RegistrySide::Local, *at));
    for (side, at) in sides.chain([(RegistrySide::Remote, there_at)]) {
        clients.spawn(run_subscriber(side, at, plan.services, Arc::clone(&ledger)));
        clients.spawn(poll_instance_lists(side, at, plan.services, Arc::clone(&ledger)));
    }
    if let Some(here) = &mut here {
        sleep_until(first + half / 2).await;
        let follows = find_leader(&here_at).await?;
        here.kill_and_restart_node(follows)?;
    }
    sleep_until(if plan.is_alone {
        started + SETTLE_DELAY * 2
    } else {
        restart
    })
    .await;
    let (whole_seconds, emptied) = restart_r_nacos(&mut there, there_at, plan, &ledger).await?;
    if !plan.is_alone {
        sleep_until(second + half + SETTLE_DELAY).await;
    }
    let (here_found, there_found) = ledger.stats();
    Ok(MigrationResults {
        services: plan.services,
        moved: if plan.is_alone {
            0
        } else {
            plan.services * MIGRATED_INSTANCES_PER_SERVICE
        },
        here: here_found,
        there: there_found,
        whole_seconds,
        emptied,
    })
}

/// Kills and restarts r-nacos. Returns the time until it listed all instances, and the number of services that it
/// listed without a live instance until then.
async fn restart_r_nacos(
    there: &mut RunningServer,
    at: SocketAddr,
    plan: &MigrationPlan,
    ledger: &LivenessTracker,
) -> anyhow::Result<(f64, u32)> {
    ledger.set_remote_down(true);
    there.kill_and_restart_node(0)?;
    let started = Instant::now();
    let mut emptied = std::collections::BTreeSet::new();
    let mut requester = RegistryClient::new(at);
    loop {
        let mut is_whole = true;
        for number in 0..plan.services {
            let settled = ledger.required_instances(number);
            match requester.list_instances(&service_name(number)).await {
                Ok(Some(listed)) => {
                    if !settled.is_empty() && !settled.iter().any(|one| listed.contains(one)) {
                        emptied.insert(number);
                    }
                    is_whole &= settled.iter().all(|one| listed.contains(one));
                }
                // r-nacos is not responding yet.
                _ => {
                    is_whole = false;
                    break;
                }
            }
        }
        if is_whole {
            break;
        }
        anyhow::ensure!(
            started.elapsed() < RECOVERY_TIMEOUT,
            "timed out waiting for r-nacos to recover its instances"
        );
        sleep(POLL_INTERVAL).await;
    }
    ledger.set_remote_down(false);
    Ok((started.elapsed().as_secs_f64(), emptied.len() as u32))
}

/// Returns the index of the Raft leader, which is the node that runs the sync.
async fn find_leader(nodes: &[SocketAddr]) -> anyhow::Result<usize> {
    for (place, at) in nodes.iter().enumerate() {
        let metrics = metrics_text(*at).await.unwrap_or_default();
        if metrics.contains("rnacos_raft_role{role=\"leader\"} 1") {
            return Ok(place);
        }
    }
    anyhow::bail!("no node is the leader")
}

/// Runs an application with one instance. It reconnects like an SDK, and migrates at its scheduled time.
async fn run_application(instance: u32, route: MigrationSchedule, ledger: Arc<LivenessTracker>) {
    let name = service_name(instance / MIGRATED_INSTANCES_PER_SERVICE);
    let (mut has_moved, mut attempts) = (false, instance as usize);
    loop {
        let at = match has_moved {
            true => route.local[attempts % route.local.len()],
            false => route.remote,
        };
        attempts += 1;
        let registered = timeout(CONNECT_TIMEOUT, async {
            let mut sdk = SdkClient::open(grpc_address(at), harness::grpc::ignore_pushes()).await?;
            register(&mut sdk, &name, instance, &[]).await?;
            anyhow::Ok(sdk)
        });
        let Ok(Ok(sdk)) = registered.await else {
            sleep(POLL_INTERVAL).await;
            continue;
        };
        ledger.record_registration(instance);
        let is_time = |at: Instant| Instant::now() >= at;
        while sdk.is_usable() && (has_moved || !route.moves_at.is_some_and(is_time)) {
            sleep(POLL_INTERVAL).await;
        }
        if !has_moved && route.moves_at.is_some_and(is_time) {
            ledger.record_stop(instance);
            drop(sdk);
            sleep(RESTART_DURATION).await;
            has_moved = true;
        }
    }
}

/// Subscribes to all services on a node, and checks every instance list that it receives.
async fn run_subscriber(side: RegistrySide, at: SocketAddr, services: u32, ledger: Arc<LivenessTracker>) {
    let judging = Arc::clone(&ledger);
    let on_push: PushHandler = Arc::new(move |push: &Payload| {
        if push.type_name() != NotifySubscriberRequest::TYPE {
            return;
        }
        let Ok(reported) = push.read::<NotifySubscriberRequest<'_>>() else {
            return;
        };
        let info = reported.service_info;
        let number = info
            .name
            .rsplit('.')
            .next()
            .and_then(|number| number.parse().ok());
        if let Some(number) = number {
            let settled = judging.required_instances(number);
            judging.check_list(
                side,
                number,
                &settled,
                &InstanceList::from_service_info(info).instance_ids(),
            );
        }
    });
    loop {
        if let Ok(Ok(sdk)) = timeout(CONNECT_TIMEOUT * 2, connect_and_subscribe(at, services, &on_push)).await
        {
            while sdk.is_usable() {
                sleep(POLL_INTERVAL).await;
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn connect_and_subscribe(
    at: SocketAddr,
    services: u32,
    on_push: &PushHandler,
) -> anyhow::Result<SdkClient> {
    let mut sdk = SdkClient::open(grpc_address(at), Arc::clone(on_push)).await?;
    for number in 0..services {
        let name = service_name(number);
        let subscribe = SubscribeServiceRequest {
            group_name: GROUP.into(),
            service_name: name.as_str().into(),
            subscribe: true,
            ..SubscribeServiceRequest::default()
        };
        let response = sdk.send_request(&subscribe).await?;
        parse_success::<SubscribeServiceResponse<'_>>(&response).context("subscribe")?;
    }
    Ok(sdk)
}

/// Repeatedly reads the instance lists of all services.
async fn poll_instance_lists(
    side: RegistrySide,
    at: SocketAddr,
    services: u32,
    ledger: Arc<LivenessTracker>,
) {
    let mut requester = RegistryClient::new(at);
    loop {
        for number in 0..services {
            let settled = ledger.required_instances(number);
            // A missing response or a "not ready" error is not a wrong instance list.
            if let Ok(Some(listed)) = requester.list_instances(&service_name(number)).await {
                ledger.check_list(side, number, &settled, &listed);
            }
        }
        sleep(READ_INTERVAL).await;
    }
}
