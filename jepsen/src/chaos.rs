//! Chaos runs: clients and listeners use configs as read/write registers while a seeded RNG decides when
//! servers are killed, paused, disconnected, or lose power or disk space. A checker then verifies the
//! history. If the server supports secrets, they are additional registers.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::BufWriter;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::OptionFuture;
use harness::config_generator::SeededRng;
use tokio::time::{Instant, sleep};

use crate::api::{Client, Outcome};
use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::ledger::{Ledger, Writers};
use crate::node::{Node, NodeSpec, POLL_INTERVAL};
use crate::state_consistency;
use crate::verdict::{Report, log_progress};
use clients::{Clients, Registers, data_id, encode_value};
use disks::Disks;
use evaluation::ActivityCounts;
use faults::FaultGroup;
use history::{Action, History, Operation, OperationResult};
use listeners::Listeners;
use nemesis::{FaultTargets, Nemesis};
use network::{Network, PartitionMethod};
use secrets::SecretWorkload;

pub mod checker;
pub mod clients;
pub mod disks;
pub mod evaluation;
pub mod faults;
pub mod history;
pub mod listeners;
pub mod nemesis;
pub mod network;
pub mod partition_proxy;
mod secrets;
pub mod timeline;
mod version_order;

/// Number of clients that read and write the test configs (registers).
const REGISTER_CLIENT_COUNT: usize = 12;

/// Client index of the first listener in the operation history. The final reads and writes use the index before it.
const FIRST_LISTENER_INDEX: usize = REGISTER_CLIENT_COUNT + 1;

/// Number of clients that write unique keys to check durability.
const LEDGER_WRITER_COUNT: usize = 3;

/// Writes per second of each client that writes unique keys.
const LEDGER_WRITE_RATE: f64 = 20.0;

/// A server write timeout that is longer than most faults. With it, the first attempt of a write may take effect
/// seconds before the last retry arrives, with other writes in between, and the write must still be applied only once.
/// It is slightly shorter than the longest client timeout.
pub const LONG_WRITE_TIMEOUT: Duration = Duration::from_millis(7500);

/// Parameters of a chaos run.
#[derive(Debug, Clone)]
pub struct ChaosPlan {
    /// Seed of all random choices: faults, times, registers and operations.
    pub seed: u64,
    /// Duration of the fault phase. It is extended if the machine is too slow for the required number of operations.
    pub duration: Duration,
    /// Number of nodes.
    pub nodes: usize,
    /// Fault groups to inject; `None` for all that this machine supports.
    pub faults: Option<Vec<FaultGroup>>,
    /// How network partitions are simulated.
    pub network: PartitionMethod,
    /// How long servers retry a write. `None` means the server default for an even seed, and [`LONG_WRITE_TIMEOUT`] for
    /// an odd one.
    pub write_timeout: Option<Duration>,
    /// Additional environment variables for the servers.
    pub environment: Vec<(String, String)>,
    /// Timeouts for start, recovery, notification and shutdown.
    pub limits: ChaosTimeouts,
}

/// Timeouts for operations that the servers must eventually complete. These are not latency guarantees; other scenarios
/// measure those on idle machines.
#[derive(Debug, Clone, Copy)]
pub struct ChaosTimeouts {
    /// Maximum time from the start of a node until it accepts writes.
    pub start: Duration,
    /// Maximum time from the end of the last fault until the nodes agree on a leader and have the same state. The final
    /// write and read of each register have the same timeout.
    pub heal: Duration,
    /// Maximum time from the last write until all listeners have received it. This must be shorter than the long poll
    /// timeout; otherwise a listener's next poll would hide a missed notification.
    pub listeners: Duration,
    /// Maximum time from SIGTERM until the process exits.
    pub shutdown: Duration,
    /// Maximum extra run time if too few operations or faults have occurred.
    pub max_extension: Duration,
}

impl Default for ChaosTimeouts {
    fn default() -> Self {
        Self {
            start: START_TIMEOUT,
            heal: HEAL_TIMEOUT,
            listeners: Duration::from_secs(25),
            shutdown: Duration::from_secs(20),
            max_extension: Duration::from_secs(60),
        }
    }
}

impl ChaosTimeouts {
    /// Scales the default timeouts for a slow machine, except for the listener timeout, which has an upper bound.
    #[must_use]
    pub fn with_multiplier(timeout: u32) -> Self {
        let usual = Self::default();
        Self {
            start: usual.start * timeout,
            heal: usual.heal * timeout,
            listeners: usual.listeners,
            shutdown: usual.shutdown * timeout,
            max_extension: usual.max_extension * timeout,
        }
    }
}

/// Runs the chaos scenario, checks its history, and writes `history.json`, `timeline.html` and `report.json` to
/// `output`.
pub async fn run(server: &Path, directory: &Path, output: &Path, plan: &ChaosPlan) -> anyhow::Result<Report> {
    let mut report = Report::new("chaos");
    report.add_measurement("seed", plan.seed);
    fs::create_dir_all(directory)?;
    fs::create_dir_all(output)?;
    // The declaration order ensures that processes exit before their disks are unmounted.
    let (mut disks, faults, mut network, mut cluster) = set_up(server, directory, plan, &mut report).await?;

    let history = Arc::new(History::begin());
    let mut secrets = SecretWorkload::start(&mut cluster, plan, &history, &mut report).await?;
    let (registers, ledger) = (Arc::new(Registers::new(plan.seed)), Arc::new(Ledger::default()));
    let (first_term, addresses) = (current_term(&mut cluster).await, cluster.addresses());
    let mut nemesis = Nemesis::new(plan.seed, &faults, plan.nodes);
    let clients = Clients::start(REGISTER_CLIENT_COUNT, &addresses, plan.seed, &registers, &history);
    let writers = Writers::start(&ledger, &addresses, LEDGER_WRITER_COUNT, LEDGER_WRITE_RATE);
    let listeners = Listeners::start(FIRST_LISTENER_INDEX, &addresses, plan.seed, &registers, &history);
    let end = Instant::now() + plan.duration;
    let latest = end + plan.limits.max_extension;
    let mut ground = FaultTargets {
        cluster: &mut cluster,
        network: &mut network,
        disks: &mut disks,
        history: &history,
        shutdown_timeout: plan.limits.shutdown,
    };
    let raged = nemesis.inject_faults(&mut ground, end, latest).await;
    let healed = Instant::now();
    if let Err(error) = raged {
        report.add_violation(format!("{error:#}"));
    }
    while Instant::now() < latest
        && !(ActivityCounts::new(&history, &ledger, &listeners).are_sufficient(plan.duration)
            && secrets
                .as_ref()
                .is_none_or(SecretWorkload::has_sufficient_activity))
    {
        sleep(POLL_INTERVAL).await;
    }
    let stop_secrets = secrets.as_mut().map(|secrets| secrets.stop_clients(&mut report));
    tokio::join!(clients.stop(), OptionFuture::from(stop_secrets));
    writers.stop().await;
    ledger.wait_for_pending_writes().await;
    let counts = ActivityCounts::new(&history, &ledger, &listeners);
    match heal_cluster(&mut cluster, plan.limits).await {
        Ok(()) => {
            let elapsed = format!("{} ms", healed.elapsed().as_millis());
            report.add_measurement("time to converge after the last fault", elapsed);
            let last = write_final_values(&cluster, &registers, &history, plan.limits, &mut report).await;
            listeners
                .wait_for_convergence(&last, plan.limits.listeners, &mut report)
                .await;
            if let Some(secrets) = &secrets {
                secrets.check_convergence(plan.limits, &mut report).await;
            }
            ledger.verify_on_nodes(&addresses, &mut report).await;
            state_consistency::check_consistency(&addresses, plan.limits.heal, &mut report).await;
        }
        Err(error) => report.add_violation(format!("after healing: {error:#}")),
    }
    let leader_changes = current_term(&mut cluster).await.saturating_sub(first_term);
    report.add_measurement("new Raft terms", leader_changes);
    drop(cluster);
    if let Some(secrets) = secrets {
        secrets.evaluate(&mut report);
    }
    evaluation::check_fault_coverage(&nemesis, &history, leader_changes, &mut report);
    evaluation::check_linearizability(&history, &mut report);
    counts.check_activity(plan.duration, &mut report);
    write_artifacts(output, plan, &history, &report)?;
    Ok(report)
}

/// Creates the disks, the network and the cluster. Also returns the faults that are possible with these disks.
async fn set_up(
    server: &Path,
    directory: &Path,
    plan: &ChaosPlan,
    report: &mut Report,
) -> anyhow::Result<(Disks, Vec<FaultGroup>, Network, Cluster)> {
    // The path must be absolute, since each server has its own working directory.
    let server: PathBuf = std::path::absolute(server)?;
    let mut specs = NodeSpec::cluster(&server, plan.nodes, directory)?;
    let drawn = (plan.seed % 2 == 1).then_some(LONG_WRITE_TIMEOUT);
    for spec in &mut specs {
        if let Some(timeout) = plan.write_timeout.or(drawn) {
            let name = "RNACOS_WRITE_TIMEOUT_MS".to_owned();
            spec.extra.push((name, timeout.as_millis().to_string()));
        }
        secrets::configure_node(spec)?;
        spec.extra.extend(plan.environment.iter().cloned());
    }
    let (disks, faults) = create_disks(plan, &mut specs, directory, report);
    let network = Network::create(plan.network, &mut specs, directory).await?;
    report.add_measurement("partition method", network.method_name());
    let cluster = form_cluster(specs, &network, plan.limits).await?;
    Ok((disks, faults, network, cluster))
}

/// Creates disks whose power can be cut, if the faults need them and the machine allows it. Also returns the faults
/// that are possible.
fn create_disks(
    plan: &ChaosPlan,
    specs: &mut [NodeSpec],
    directory: &Path,
    report: &mut Report,
) -> (Disks, Vec<FaultGroup>) {
    let wanted = plan.faults.clone().unwrap_or(FaultGroup::ALL.to_vec());
    if !wanted.iter().any(|group| group.needs_disks()) {
        return (Disks::default(), wanted);
    }
    match Disks::mount(specs, directory) {
        Ok(disks) => {
            report.add_measurement("disks", "one ext4 disk image per node");
            (disks, wanted)
        }
        Err(error) => {
            let reason = format!("{error:#}");
            if plan.faults.is_some() {
                report.mark_incomplete(format!(
                    "failed to mount a disk image (requires root and loop devices): {reason}"
                ));
            }
            report.add_measurement(
                "disks",
                format!("none: power cut and disk full faults are unavailable: {reason}"),
            );
            let possible = wanted.into_iter().filter(|group| !group.needs_disks());
            (Disks::default(), possible.collect())
        }
    }
}

/// Like [`Cluster::bootstrap`], but registers each PID with the simulated network as soon as it starts, since a joining
/// node connects to its peers immediately.
pub(crate) async fn form_cluster(
    specs: Vec<NodeSpec>,
    network: &Network,
    limits: ChaosTimeouts,
) -> anyhow::Result<Cluster> {
    let mut cluster = Cluster::new(specs);
    for place in 0..cluster.nodes.len() {
        cluster.nodes[place].start()?;
        network.set_pids(&cluster.nodes.iter().map(Node::pid).collect::<Vec<_>>());
        cluster.nodes[place].wait_until_writable(limits.start).await?;
    }
    cluster.wait_until_converged(limits.heal).await?;
    Ok(cluster)
}

async fn current_term(cluster: &mut Cluster) -> u64 {
    cluster
        .raft_statuses()
        .await
        .into_iter()
        .flatten()
        .map(|status| status.term)
        .max()
        .unwrap_or(0)
}

async fn heal_cluster(cluster: &mut Cluster, limits: ChaosTimeouts) -> anyhow::Result<()> {
    cluster.restart_and_resume_all(limits.start).await?;
    cluster.wait_for_leader(limits.heal).await?;
    cluster.wait_until_converged(limits.heal).await
}

/// Returns the value written to a register at the end of the test. It is unique, and far above all earlier values.
fn final_register_value(key: u32) -> u32 {
    u32::MAX - 1 - key
}

/// After all faults are healed, reads and writes each register until both succeed. All attempts are recorded, so the
/// checker verifies them too. All nodes must then return the same values for local reads. Returns the final values.
async fn write_final_values(
    cluster: &Cluster,
    registers: &Registers,
    history: &History,
    limits: ChaosTimeouts,
    report: &mut Report,
) -> BTreeMap<u32, u32> {
    let timeout = Duration::from_secs(10);
    let mut of_node: Vec<_> = cluster.nodes.iter().map(|node| node.client(timeout)).collect();
    let count = of_node.len();
    let mut last = BTreeMap::new();
    for key in 0..registers.used_count() {
        let node = key as usize % count;
        let deadline = Instant::now() + limits.heal;
        for action in [Action::Read, Action::Write(final_register_value(key))] {
            if let Err(reason) =
                retry_until_success(&mut of_node[node], node, key, action, history, deadline).await
            {
                report.add_violation(format!(
                    "after healing, register {key}: {action:?} on node {} failed: {reason}",
                    node + 1
                ));
            }
        }
        last.insert(key, final_register_value(key));
    }
    for (place, client) in of_node.iter_mut().enumerate() {
        let deadline = Instant::now() + limits.heal;
        for key in 0..registers.used_count() {
            let expected = Outcome::Done(Some(encode_value(final_register_value(key))));
            let mut found = client.get(&data_id(key), false).await;
            while found != expected && Instant::now() < deadline {
                sleep(POLL_INTERVAL).await;
                found = client.get(&data_id(key), false).await;
            }
            if found != expected {
                report.add_violation(format!(
                    "after healing, node {} has {found:?} in register {key} instead of its last value",
                    place + 1
                ));
            }
        }
    }
    last
}

/// Retries an operation until it succeeds. Each attempt is recorded as a separate operation.
async fn retry_until_success(
    client: &mut Client,
    node: usize,
    key: u32,
    action: Action,
    history: &History,
    deadline: Instant,
) -> Result<(), String> {
    loop {
        let invoked = history.next_timestamp();
        let (answer, reason) = match action {
            Action::Read => match client.get(&data_id(key), true).await {
                Outcome::Done(found) => {
                    let value = found.map_or(history::ABSENT_REGISTER_VALUE, |found| {
                        clients::decode_value(&found).unwrap_or(u32::MAX)
                    });
                    (OperationResult::Value(value), String::new())
                }
                Outcome::Refused(reason) | Outcome::Unknown(reason) => (OperationResult::Unknown, reason),
            },
            _ => match client
                .publish(&data_id(key), &encode_value(final_register_value(key)))
                .await
            {
                Outcome::Done(()) => (OperationResult::Applied, String::new()),
                Outcome::Refused(reason) => (OperationResult::Refused, reason),
                Outcome::Unknown(reason) => (OperationResult::Unknown, reason),
            },
        };
        history.record_operation(Operation {
            client: REGISTER_CLIENT_COUNT,
            node,
            key,
            action,
            invoked,
            returned: history.next_timestamp(),
            answer,
        });
        if matches!(answer, OperationResult::Value(_) | OperationResult::Applied) {
            return Ok(());
        }
        if Instant::now() > deadline {
            return Err(reason);
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn write_artifacts(
    output: &Path,
    plan: &ChaosPlan,
    history: &History,
    report: &Report,
) -> anyhow::Result<()> {
    let (operations, faults) = (history.operations(), history.faults());
    let create = |name: &str| {
        File::create(output.join(name))
            .map(BufWriter::new)
            .with_context(|| format!("failed to write {name}"))
    };
    serde_json::to_writer(
        create("history.json")?,
        &serde_json::json!({ "operations": operations, "faults": faults }),
    )?;
    serde_json::to_writer_pretty(create("report.json")?, report)?;
    let title = format!(
        "chaos, seed {}, {} nodes, {}",
        plan.seed,
        plan.nodes,
        report.verdict()
    );
    timeline::write(&mut create("timeline.html")?, &title, &operations, &faults)?;
    log_progress(format!("history and timeline are in {}", output.display()));
    Ok(())
}

/// Creates a new seed from the clock.
#[must_use]
pub fn seed_from_clock() -> u64 {
    let now = std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .unwrap_or_default();
    // Keep the seed short, since users type it to reproduce a run.
    SeededRng::new(u64::try_from(now.as_nanos()).unwrap_or(0)).next_u64() % 1_000_000_000
}
