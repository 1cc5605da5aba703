//! Checks that a write whose client has given up does not revert a newer value.
//!
//! In each round, every client publishes increasing numbers to its own config, through one node. That node is then
//! paused or cut off. A client whose publish fails gives it up, and publishes higher numbers through the other nodes
//! until one is acknowledged. After the fault, and after TCP has delivered what it still had, each config must have its
//! last acknowledged number.
//!
//! If a client still waits when an outage ends, its write can pass the node's checks just before the client gives up.
//! The manual lists this limit, so these reverts are counted instead of being violations.

mod writer;

use std::path::Path;
use std::time::Duration;

use harness::child_process::ScratchDir;
use tokio::sync::watch;
use tokio::time::sleep;

use self::writer::{GivingUp, Writer, WriterResult};
use crate::api::Outcome;
use crate::chaos::network::{Network, PartitionMethod};
use crate::cluster::{Cluster, HEAL_TIMEOUT};
use crate::node::NodeSpec;
use crate::verdict::{Report, log_progress};

const NODES: usize = 3;

/// The timeout of the SDKs.
const SDK_TIMEOUT: Duration = Duration::from_secs(3);
/// A timeout below the server's own.
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);

/// Intervals between the publishes of a client. They vary how long its connection was idle before the fault.
const INTERVALS_MS: [u64; 3] = [50, 250, 700];

/// Time for which the clients publish before the fault.
const WARM_UP: Duration = Duration::from_millis(1_500);

/// TCP doubles its retransmission timeout, so data can arrive as long after an outage as that has lasted. This is added.
const SETTLING_MARGIN: Duration = Duration::from_secs(3);

/// The rounds to run. Each fault hits a follower and the leader, for each duration.
#[derive(Debug, clap::Args)]
pub struct Plan {
    /// The faults, separated by commas.
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "pause,unplug,cut-peers,cut-clients"
    )]
    faults: Vec<Fault>,
    /// The durations of each fault, in seconds.
    #[arg(long, value_delimiter = ',', default_value = "1,2,3,5,10,30")]
    seconds: Vec<f64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Fault {
    /// Suspend the process.
    Pause,
    /// Drop all packets of the node.
    Unplug,
    /// Drop the packets between the node and its peers.
    CutPeers,
    /// Drop the packets from clients to the node.
    CutClients,
}

#[derive(Debug, Clone, Copy)]
struct Round {
    number: usize,
    fault: Fault,
    hits_leader: bool,
    duration: Duration,
}

/// Runs all rounds of the plan on one cluster.
pub async fn run(server: &Path, scratch: &ScratchDir, plan: &Plan) -> anyhow::Result<Report> {
    let mut report = Report::new("abandoned-writes");
    let mut specs = NodeSpec::cluster(server, NODES, scratch.path())?;
    let mut network = Network::create(PartitionMethod::Namespaces, &mut specs, scratch.path()).await?;
    let mut cluster = Cluster::bootstrap(specs).await?;

    let mut repeated = 0;
    let mut all_reverted = 0;
    for round in plan.rounds() {
        let results = run_round(&mut cluster, &mut network, round).await?;
        let repeated_now = results.iter().filter(|result| result.has_given_up).count();
        let reverted = check_results(&cluster, round, &results, &mut report).await;
        log_progress(format!(
            "{round:?}: {repeated_now} of {} clients gave up, {reverted} configs were reverted",
            results.len()
        ));
        report.mark_incomplete_unless(repeated_now > 0 || round.duration <= SDK_TIMEOUT, || {
            format!("{round:?}: no client gave up")
        });
        repeated += repeated_now;
        all_reverted += reverted;
    }
    report.add_measurement(
        "reverted configs, including those within the known limit",
        all_reverted,
    );
    report.add_measurement("writes that were given up and followed by a newer one", repeated);
    Ok(report)
}

impl Plan {
    fn rounds(&self) -> Vec<Round> {
        let mut rounds = Vec::new();
        for &fault in &self.faults {
            for &seconds in &self.seconds {
                for hits_leader in [false, true] {
                    rounds.push(Round {
                        number: rounds.len() + 1,
                        fault,
                        hits_leader,
                        duration: Duration::from_secs_f64(seconds),
                    });
                }
            }
        }
        rounds
    }
}

async fn run_round(
    cluster: &mut Cluster,
    network: &mut Network,
    round: Round,
) -> anyhow::Result<Vec<WriterResult>> {
    let leader = cluster.wait_for_leader(HEAL_TIMEOUT).await?;
    let affected = if round.hits_leader {
        leader
    } else {
        (leader + 1) % NODES
    };
    cluster.nodes[affected].wait_until_writable(HEAL_TIMEOUT).await?;

    let (end, has_ended) = watch::channel(false);
    let writers = create_writers(cluster, round, affected).into_iter();
    let tasks: Vec<_> = writers
        .map(|writer| tokio::spawn(writer.run(has_ended.clone())))
        .collect();
    sleep(WARM_UP).await;
    set_fault(cluster, network, round.fault, affected, true)?;
    sleep(round.duration).await;
    end.send_replace(true);
    set_fault(cluster, network, round.fault, affected, false)?;

    let mut results = Vec::new();
    for task in tasks {
        results.push(task.await??);
    }
    let retransmission = if round.fault == Fault::Pause {
        Duration::ZERO
    } else {
        round.duration
    };
    sleep(retransmission + SETTLING_MARGIN).await;
    cluster.nodes[affected].wait_until_writable(HEAL_TIMEOUT).await?;
    Ok(results)
}

fn create_writers(cluster: &Cluster, round: Round, affected: usize) -> Vec<Writer> {
    let mut kinds = Vec::new();
    for giving_up in [GivingUp::CloseHttp, GivingUp::CloseGrpc, GivingUp::CancelGrpc] {
        kinds.push((giving_up, SHORT_TIMEOUT));
        kinds.push((giving_up, SDK_TIMEOUT));
    }
    // No server can tell the late request of such a client from a new one, so its packets must not be lost.
    if matches!(round.fault, Fault::Pause | Fault::CutPeers) {
        kinds.push((GivingUp::IgnoreGrpc, SDK_TIMEOUT));
    }

    let mut nodes: Vec<NodeSpec> = cluster.nodes.iter().map(|node| node.spec.clone()).collect();
    nodes.rotate_left(affected);
    let mut writers = Vec::new();
    for (giving_up, timeout) in kinds {
        for interval_ms in INTERVALS_MS {
            writers.push(Writer {
                key: format!(
                    "round{}.{giving_up:?}.{}s.{interval_ms}ms",
                    round.number,
                    timeout.as_secs()
                ),
                nodes: nodes.clone(),
                giving_up,
                timeout,
                interval: Duration::from_millis(interval_ms),
            });
        }
    }
    writers
}

fn set_fault(
    cluster: &mut Cluster,
    network: &mut Network,
    fault: Fault,
    affected: usize,
    is_active: bool,
) -> anyhow::Result<()> {
    match fault {
        Fault::Pause if is_active => cluster.nodes[affected].pause(),
        Fault::Pause => cluster.nodes[affected].resume(),
        Fault::Unplug => Network::set_unplugged(affected, is_active),
        Fault::CutClients => Network::set_cut_from_clients(affected, is_active),
        Fault::CutPeers => {
            let change = if is_active { Network::cut } else { Network::heal };
            for peer in (0..NODES).filter(|peer| *peer != affected) {
                change(network, affected, peer)?;
                change(network, peer, affected)?;
            }
            Ok(())
        }
    }
}

/// Returns the number of configs that do not have their last acknowledged value.
async fn check_results(
    cluster: &Cluster,
    round: Round,
    results: &[WriterResult],
    report: &mut Report,
) -> usize {
    let mut reader = cluster.nodes[0].client(HEAL_TIMEOUT);
    let mut reverted = 0;
    for result in results {
        let WriterResult {
            key, acknowledged, ..
        } = result;
        let may_race = round.fault != Fault::Pause && result.has_outwaited_fault;
        match reader.get(key, true).await {
            Outcome::Done(found) if found == Some(acknowledged.to_string()) => {}
            Outcome::Done(_) if may_race => reverted += 1,
            Outcome::Done(found) => {
                reverted += 1;
                report.add_violation(format!(
                    "{round:?}: {key} is {found:?} after {acknowledged} was acknowledged"
                ));
            }
            failed => report.mark_incomplete(format!("{round:?}: failed to read {key}: {failed:?}")),
        }
    }
    reverted
}
