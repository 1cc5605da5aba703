//! Tests the service registry under faults: clients register, send heartbeats, switch nodes, deregister and die, while
//! servers are killed, paused and partitioned. A checker compares the instance lists with the instances that should
//! exist.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::api::Client;
use crate::chaos::disks::Disks;
use crate::chaos::faults::FaultGroup;
use crate::chaos::history::History;
use crate::chaos::nemesis::{FaultTargets, Nemesis};
use crate::chaos::network::{Network, PartitionMethod};
use crate::chaos::{ChaosTimeouts, form_cluster};
use crate::node::{NodeSpec, POLL_INTERVAL};
use crate::verdict::{DurationSamples, Report, log_progress};
use checker::{EXPIRY_SLACK, Findings, LOST_NODE_GRACE_PERIOD, QUIET_PERIOD};
use clients::{REQUEST_TIMEOUT, SERVICES, SharedClientState};
use history::{
    EndReason, FaultPeriods, ListSource, ListedInstance, Micros, RequestKind, RunRecord, SECOND,
    SharedRunRecord,
};
use observers::SubscriberLists;

pub mod checker;
pub mod clients;
mod grpc_client;
pub mod history;
pub mod observers;
pub mod three_node_example;

/// Number of clients, each with one instance.
pub const CLIENTS: usize = 30;

/// Time after healing within which all nodes must return the same instance lists.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(5);

/// Time within which all clients bring their instance into its final state. It allows for a broken connection and
/// several attempts.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Minimum number of acknowledged registrations, heartbeats and removals per second of the planned duration. With
/// fewer, the run is inconclusive.
const OPERATIONS_PER_SECOND_MIN: usize = 5;

/// Minimum number of requests served by isolated nodes, if partitions were requested. With fewer, the run is
/// inconclusive.
const ISOLATED_NODE_REQUESTS_MIN: usize = 5;

/// Parameters of a service registry fault test.
#[derive(Debug, Clone)]
pub struct NamingTestPlan {
    /// Seed for the faults, their timing and the clients' choices.
    pub seed: u64,
    /// Duration of the fault phase.
    pub duration: Duration,
    /// Number of nodes.
    pub nodes: usize,
    /// Fault groups that must be injected.
    pub faults: Vec<FaultGroup>,
    /// How network partitions are simulated.
    pub network: PartitionMethod,
    /// Timeouts, including the maximum time until a started server responds.
    pub limits: ChaosTimeouts,
    /// Multiplier for the time within which nodes must return the same instance lists.
    pub timeout_multiplier: u32,
    /// Time for which the instance lists must stay unchanged at the end. [`STABILITY_PERIOD`] is long enough to detect
    /// any delayed change.
    pub stability_period: Duration,
    /// Additional environment variables for the servers.
    pub environment: Vec<(String, String)>,
}

/// Time after which nodes have dropped the instances owned by failed nodes, so that none may reappear.
pub const STABILITY_PERIOD: Duration = Duration::from_micros(LOST_NODE_GRACE_PERIOD + QUIET_PERIOD);

/// Runs the naming scenario, checks its history, and writes `record.json` and `report.json` to `output`.
pub async fn run(
    server: &Path,
    directory: &Path,
    output: &Path,
    plan: &NamingTestPlan,
) -> anyhow::Result<Report> {
    let mut report = Report::new("naming");
    report.add_measurement("seed", plan.seed);
    fs::create_dir_all(directory)?;
    fs::create_dir_all(output)?;
    let mut specs = NodeSpec::cluster(&std::path::absolute(server)?, plan.nodes, directory)?;
    for spec in &mut specs {
        spec.extra.extend(plan.environment.iter().cloned());
    }
    let mut network = Network::create(plan.network, &mut specs, directory).await?;
    report.add_measurement("partition method", network.method_name());
    let mut cluster = form_cluster(specs, &network, plan.limits).await?;

    let history = History::begin();
    let world = Arc::new(SharedClientState {
        log: Arc::new(SharedRunRecord::begin(history.started_at())),
        addresses: cluster.addresses(),
        settle: AtomicBool::new(false),
        settled: AtomicUsize::new(0),
    });
    let mut readers = node_clients(&world);
    report.add_measurement(
        "time until a new cluster serves instance lists",
        format_millis(wait_until_all_respond(&world, &mut readers, plan.limits.start).await?),
    );
    // Discard the requests sent while the cluster was starting.
    world.log.clear_requests();
    let reported = SubscriberLists::default();
    let observers = AbortOnDrop(observers::start(&world, &reported));
    let clients = AbortOnDrop(clients::start(CLIENTS, plan.seed, &world));
    let mut nemesis = Nemesis::new(plan.seed, &plan.faults, plan.nodes);
    let mut disks = Disks::default();
    let end = Instant::now() + plan.duration;
    let mut ground = FaultTargets {
        cluster: &mut cluster,
        network: &mut network,
        disks: &mut disks,
        history: &history,
        shutdown_timeout: plan.limits.shutdown,
    };
    if let Err(error) = nemesis
        .inject_faults(&mut ground, end, end + plan.limits.max_extension)
        .await
    {
        report.add_violation(format!("{error:#}"));
    }
    for (place, node) in cluster.nodes.iter_mut().enumerate() {
        if !node.is_running() {
            report.add_violation(format!(
                "node {} exited unexpectedly: {}",
                place + 1,
                node.output()
            ));
        }
    }
    cluster.restart_and_resume_all(plan.limits.start).await?;
    check_convergence(&world, &reported, plan, &mut report).await;
    drop((clients, observers));
    let record = world.log.take(history.faults());
    evaluate_run(&record, &nemesis, &history, plan, &mut report);
    serde_json::to_writer(fs::File::create(output.join("record.json"))?, &record)?;
    serde_json::to_writer_pretty(fs::File::create(output.join("report.json"))?, &report)?;
    log_progress(format!("the history is saved in {}", output.display()));
    Ok(report)
}

/// Tasks that are aborted when this is dropped.
struct AbortOnDrop(Vec<JoinHandle<()>>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.iter().for_each(JoinHandle::abort);
    }
}

/// The instance list of each service, as returned by one node.
type InstanceListsByService = BTreeMap<u32, Vec<ListedInstance>>;

/// Checks that, after all faults are healed, all nodes respond, return the same instance lists, and list the expected
/// instances. Subscribers must have the same lists.
async fn check_convergence(
    world: &Arc<SharedClientState>,
    reported: &SubscriberLists,
    plan: &NamingTestPlan,
    report: &mut Report,
) {
    world.settle.store(true, Ordering::Relaxed);
    let mut readers = node_clients(world);
    match wait_until_all_respond(world, &mut readers, plan.limits.start).await {
        Ok(taken) => {
            report.add_measurement("time from healing until all nodes respond", format_millis(taken))
        }
        Err(error) => {
            report.add_violation(format!("after healing: {error:#}"));
            return;
        }
    }
    let timeout = CONVERGENCE_TIMEOUT * plan.timeout_multiplier;
    match wait_for_equal_lists(world, &mut readers, timeout).await {
        Ok(taken) => report.add_measurement(
            "time until all nodes list the same instances",
            format_millis(taken),
        ),
        Err(differ) => report.add_violation(format!(
            "nodes have not converged {} s after healing: {differ}",
            timeout.as_secs()
        )),
    }
    let deadline = Instant::now() + SETTLE_TIMEOUT * plan.timeout_multiplier;
    while world.settled.load(Ordering::Relaxed) < CLIENTS && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
    }
    let settled = world.settled.load(Ordering::Relaxed);
    report.mark_incomplete_unless(settled == CLIENTS, || {
        format!(
            "{} clients did not complete their final registration or deregistration",
            CLIENTS - settled
        )
    });
    // Instances of dead clients must expire first. This takes the heartbeat timeout, plus the grace period, plus any
    // timer delay.
    let expiry = Duration::from_micros(30 * SECOND + LOST_NODE_GRACE_PERIOD + EXPIRY_SLACK + QUIET_PERIOD);
    let started = Instant::now();
    let mut wrong = first_mismatch(world, reported, &mut readers).await;
    while wrong.is_some() && started.elapsed() < expiry * plan.timeout_multiplier {
        sleep(Duration::from_millis(100)).await;
        wrong = first_mismatch(world, reported, &mut readers).await;
    }
    match wrong {
        None => {
            report.add_measurement(
                "time until all nodes and subscribers have the expected instances",
                format_millis(started.elapsed()),
            );
            sleep(plan.stability_period).await;
            if let Some(wrong) = first_mismatch(world, reported, &mut readers).await {
                report.add_violation(format!("final instance list check failed: {wrong}"));
            }
        }
        Some(wrong) => report.add_violation(format!("at the end: {wrong}")),
    }
    report.add_measurement(
        "instances registered at the end of the run",
        expected_instances(world).values().map(Vec::len).sum::<usize>(),
    );
    check_final_timestamps(world, report);
}

/// Creates one HTTP client per node.
fn node_clients(world: &SharedClientState) -> Vec<Client> {
    world
        .addresses
        .iter()
        .map(|address| Client::new(*address, REQUEST_TIMEOUT))
        .collect()
}

/// Waits until every node returns instance lists. A started node returns 503 until it has loaded the registry.
async fn wait_until_all_respond(
    world: &SharedClientState,
    readers: &mut [Client],
    timeout: Duration,
) -> anyhow::Result<Duration> {
    let started = Instant::now();
    while let Err(reason) = fetch_all_instance_lists(world, readers).await {
        anyhow::ensure!(
            started.elapsed() < timeout,
            "not all nodes serve instance lists: {reason}"
        );
        sleep(POLL_INTERVAL).await;
    }
    Ok(started.elapsed())
}

fn format_millis(duration: Duration) -> String {
    format!("{} ms", duration.as_millis())
}

/// Fetches all instance lists from every node.
async fn fetch_all_instance_lists(
    world: &SharedClientState,
    readers: &mut [Client],
) -> Result<Vec<InstanceListsByService>, String> {
    let mut all = Vec::new();
    for (node, reader) in readers.iter_mut().enumerate() {
        let mut lists = InstanceListsByService::new();
        for number in 0..SERVICES {
            let listed = observers::query_instance_list(world, reader, node, number).await;
            lists.insert(
                number,
                listed.map_err(|reason| format!("node {}: {reason}", node + 1))?,
            );
        }
        all.push(lists);
    }
    Ok(all)
}

async fn wait_for_equal_lists(
    world: &SharedClientState,
    readers: &mut [Client],
    timeout: Duration,
) -> Result<Duration, String> {
    let started = Instant::now();
    loop {
        let found = fetch_all_instance_lists(world, readers).await;
        let differ = match found {
            Ok(all) if all.iter().all(|lists| *lists == all[0]) => return Ok(started.elapsed()),
            Ok(all) => format!("{all:?}"),
            Err(reason) => reason,
        };
        if started.elapsed() > timeout {
            return Err(differ);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the instances that must exist according to the clients: the latest registration of each instance, unless
/// that registration has ended.
fn expected_instances(world: &SharedClientState) -> BTreeMap<u32, Vec<(u32, u32)>> {
    let mut model: BTreeMap<u32, Vec<(u32, u32)>> =
        (0..SERVICES).map(|number| (number, Vec::new())).collect();
    let lives = world.log.read(|record| record.lives.clone());
    for life in lives
        .values()
        .filter(|life| life.acknowledged.is_some() && life.end.is_none())
    {
        model
            .entry(life.service)
            .or_default()
            .push((life.instance, life.keeper));
    }
    model.values_mut().for_each(|instances| instances.sort_unstable());
    model
}

/// The first difference between the expected instances and the lists of nodes or subscribers.
async fn first_mismatch(
    world: &SharedClientState,
    reported: &SubscriberLists,
    readers: &mut [Client],
) -> Option<String> {
    let all = match fetch_all_instance_lists(world, readers).await {
        Ok(all) => all,
        Err(reason) => return Some(reason),
    };
    let (model, now) = (expected_instances(world), world.log.now());
    let doubts = world.log.read(|record| record.doubts.clone());
    let lost = world
        .log
        .read(|record| checker::lost_registrations(record, all.len()));
    // A registration with an unknown outcome may have been applied last. In that case either registration may be
    // listed.
    let same = |shown: &[ListedInstance], wanted: &[(u32, u32)]| {
        shown.len() == wanted.len()
            && shown
                .iter()
                .zip(wanted)
                .all(|((instance, keeper, healthy), (alive, wanted))| {
                    let since = now.saturating_sub(90 * SECOND);
                    let open = clients::has_indeterminate_request(&doubts, *instance, since);
                    let is_reverted = keeper < wanted && lost.contains(wanted);
                    instance == alive && *healthy && (keeper == wanted || open || is_reverted)
                })
    };
    let nothing = Vec::new();
    for (node, lists) in all.iter().enumerate() {
        for (number, wanted) in &model {
            let listed = lists.get(number).unwrap_or(&nothing);
            if !same(listed, wanted) {
                return Some(format!(
                    "node {} lists {listed:?} for service {number}, expected {wanted:?}",
                    node + 1
                ));
            }
            let reported = reported.lock().unwrap_or_else(PoisonError::into_inner);
            if let Some(reported) = reported
                .get(&(node, *number))
                .filter(|reported| *reported != listed)
            {
                return Some(format!(
                    "the last push to the subscriber on node {} was {reported:?} for service {number}, expected \
                     {listed:?}",
                    node + 1
                ));
            }
        }
    }
    None
}

/// Checks the timestamps of the final instance lists. A client that previously received a different list from any node
/// must not discard the final list as outdated.
fn check_final_timestamps(world: &SharedClientState, report: &mut Report) {
    let wrong = world.log.read(|record| {
        let mut last: BTreeMap<(usize, u32), (i64, &[ListedInstance])> = BTreeMap::new();
        for seen in record.seen.iter().filter(|seen| seen.via == ListSource::List) {
            last.insert((seen.node, seen.service), (seen.stamp, &seen.hosts));
        }
        let mut wrong = Vec::new();
        for ((node, service), (stamp, hosts)) in last {
            let newer = record
                .seen
                .iter()
                .find(|seen| seen.service == service && seen.stamp >= stamp && seen.hosts != hosts);
            if let Some(newer) = newer {
                wrong.push(format!(
                    "bad timestamp: at the end, node {} returns service {service} with timestamp {stamp}, but node \
                     {} earlier returned different content with timestamp {}: an SDK that reconnects from that node \
                     would discard the list",
                    node + 1,
                    newer.node + 1,
                    newer.stamp
                ));
            }
        }
        wrong
    });
    wrong.into_iter().for_each(|wrong| report.add_violation(wrong));
}

/// Adds the results of the checker to the report, and marks the run as inconclusive if there was too little activity.
fn evaluate_run(
    record: &RunRecord,
    nemesis: &Nemesis,
    history: &History,
    plan: &NamingTestPlan,
    report: &mut Report,
) {
    let Findings {
        violations,
        presence_checks,
        absence_checks,
        isolated_requests,
    } = checker::check(record, plan.nodes);
    violations
        .into_iter()
        .for_each(|violation| report.add_violation(violation));
    report.add_measurement("faults", format!("{:?}", nemesis.fault_counts()));
    for group in nemesis.missing_fault_groups(history) {
        report.mark_incomplete(format!("the requested fault {group:?} was not injected"));
    }
    let ended = |how: EndReason| {
        let ends = record.lives.values().filter_map(|life| life.end);
        ends.filter(|end| end.how == how).count()
    };
    let registered = record.lives.values().filter(|life| life.acknowledged.is_some());
    let (registered, beats) = (
        registered.count(),
        record.lives.values().map(|life| life.kept.len()).sum::<usize>(),
    );
    report.add_measurement(
        "registrations",
        format!(
            "{registered}; ended by deregistration {}, client crash {}, node switch {}, disconnect {}, error 20404 {}",
            ended(EndReason::Deregistered),
            ended(EndReason::Died),
            ended(EndReason::Moved),
            ended(EndReason::Broken),
            ended(EndReason::Forgotten)
        ),
    );
    let pushes = record
        .seen
        .iter()
        .filter(|seen| seen.via != ListSource::List)
        .count();
    report.add_measurement(
        "registrations lost with their node",
        checker::lost_registrations(record, plan.nodes).len(),
    );
    report.add_measurement("HTTP heartbeats", beats);
    report.add_measurement("lists seen", record.seen.len() - pushes);
    report.add_measurement("pushes seen", pushes);
    report.add_measurement(
        "instance lists checked (for missing instances, for stale instances)",
        format!("{presence_checks}, {absence_checks}"),
    );
    report.add_measurement(
        "requests served by isolated nodes",
        format!("{isolated_requests:?}"),
    );
    for what in [
        RequestKind::Register,
        RequestKind::Beat,
        RequestKind::Deregister,
        RequestKind::List,
    ] {
        report.add_measurement(
            &format!("latency of {what:?} requests to running nodes"),
            request_latencies(record, what),
        );
    }
    let seconds = usize::try_from(plan.duration.as_secs()).unwrap_or(usize::MAX);
    report.require_throughput(
        "acknowledged registrations and heartbeats",
        registered + beats,
        OPERATIONS_PER_SECOND_MIN * seconds,
    );
    report.mark_incomplete_unless(presence_checks > 0 && absence_checks > 0, || {
        "too few instance lists were checked for missing and stale instances".to_owned()
    });
    let answered_alone: usize = isolated_requests.values().sum();
    if plan.faults.contains(&FaultGroup::Partition) {
        let wanted = if seconds < 60 {
            1
        } else {
            ISOLATED_NODE_REQUESTS_MIN
        };
        report.require_throughput("requests served by isolated nodes", answered_alone, wanted);
    }
    report.mark_incomplete_unless(pushes > 0, || "no pushes were received".to_owned());
}

/// Latencies of successful requests to running nodes.
fn request_latencies(record: &RunRecord, what: RequestKind) -> DurationSamples {
    let problems = FaultPeriods::new(&record.faults, &record.seen);
    let mut durations = DurationSamples::default();
    let of_it = record
        .asked
        .iter()
        .filter(|asked| asked.what == what && asked.wrong.is_none());
    for asked in of_it {
        if !problems.was_unavailable(asked.node, asked.asked, asked.answered) {
            let took: Micros = asked.answered - asked.asked;
            durations.add(Duration::from_micros(took));
        }
    }
    durations
}
