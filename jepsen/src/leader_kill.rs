//! Repeatedly kills the leader with SIGKILL, under load.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use harness::child_process::ScratchDir;
use harness::config_generator::SeededRng;
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::disk_probe::DiskProbe;
use crate::ledger::{Ledger, WriteOutcome, Writers, time_to_first_acknowledged_write};
use crate::node::POLL_INTERVAL;
use crate::verdict::{DurationSamples, Report, log_progress};

/// Guaranteed p99 failover time, from killing the leader until the first acknowledged write.
pub const FAILOVER_P99_MAX: Duration = Duration::from_millis(1500);

/// If an fsync takes longer than this during a failover, the failover time is reported but not checked against the
/// limit. A failover must persist two votes, so its time would then reflect the disk, not the server.
const DISK_STALL_THRESHOLD: Duration = Duration::from_millis(250);

/// Maximum duration of any failover.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(30);

/// Parameters of the leader failover scenario.
#[derive(Debug, Clone, Copy)]
pub struct LeaderKillPlan {
    /// Number of nodes.
    pub nodes: usize,
    /// Number of times to kill the leader.
    pub count: usize,
    /// Number of writers.
    pub writers: usize,
    /// Writes per second per writer.
    pub rate: f64,
    /// Seed of the pauses between the kills.
    pub seed: u64,
    /// Maximum p99 failover time, usually [`FAILOVER_P99_MAX`]. With `None`, failovers are only measured.
    pub failover_p99: Option<Duration>,
}

/// Number of acknowledged writes before each kill, so that there is data to lose.
const WRITES_PER_KILL: usize = 10;

/// Kills the leader `count` times while clients write to all nodes, and restarts it each time. At the end every node
/// must have all acknowledged writes.
pub async fn run(server: &Path, scratch: &ScratchDir, plan: LeaderKillPlan) -> anyhow::Result<Report> {
    let mut report = Report::new("leader-kill");
    report.add_measurement("seed", plan.seed);
    let mut cluster = Cluster::start_on_loopback(server, plan.nodes, scratch.path()).await?;
    let addresses = cluster.addresses();
    let ledger = Arc::new(Ledger::default());
    let writers = Writers::start(&ledger, &addresses, plan.writers, plan.rate);
    let mut rng = SeededRng::new(plan.seed);
    let (mut failovers, mut on_a_sound_disk) = (DurationSamples::default(), DurationSamples::default());
    let probe = DiskProbe::start(scratch.path())?;
    for kill in 1..=plan.count {
        // Kill the leader at a random time, to cover every phase of a write batch and of the heartbeat interval.
        sleep(Duration::from_millis(rng.next_in_range(300, 1000))).await;
        wait_for_writes(&ledger, kill * WRITES_PER_KILL).await;
        let leader = match cluster.wait_for_leader(HEAL_TIMEOUT).await {
            Ok(leader) => leader,
            Err(error) => {
                report.add_violation(format!("before kill {kill}: {error:#}"));
                break;
            }
        };
        let killed = Instant::now();
        cluster.nodes[leader].send_sigkill()?;
        let survivors: Vec<_> = addresses
            .iter()
            .copied()
            .enumerate()
            .filter(|(place, _)| *place != leader)
            .collect();
        match time_to_first_acknowledged_write(&ledger, &survivors, killed, FAILOVER_TIMEOUT).await {
            Some(taken) => {
                let stall = probe.slowest_sync(killed.into_std(), (killed + taken).into_std());
                log_kill(kill, plan.count, leader + 1, taken, stall);
                failovers.add(taken);
                if stall < DISK_STALL_THRESHOLD {
                    on_a_sound_disk.add(taken);
                }
            }
            None => report.add_violation(format!(
                "kill {kill}: no write acknowledged within {} s",
                FAILOVER_TIMEOUT.as_secs()
            )),
        }
        cluster.nodes[leader].kill()?;
        cluster.nodes[leader].start()?;
        if let Err(error) = cluster.nodes[leader].wait_until_writable(START_TIMEOUT).await {
            report.add_violation(format!("after kill {kill}: {error:#}"));
            break;
        }
    }
    writers.stop().await;
    ledger.wait_for_pending_writes().await;
    if let Err(error) = cluster.wait_until_converged(HEAL_TIMEOUT).await {
        report.add_violation(format!("after the last kill: {error:#}"));
    }
    report.add_measurement("leaders killed", failovers.count());
    report.add_measurement(
        "time from a leader kill to the first acknowledged write",
        &failovers,
    );
    report.add_measurement(
        "failover time, excluding failovers with a disk stall",
        &on_a_sound_disk,
    );
    report.add_measurement(
        "disk sync latency, measured alongside the servers",
        probe.fsync_durations(),
    );
    ledger.verify_on_nodes(&addresses, &mut report).await;
    if let Some(limit) = plan.failover_p99 {
        check_failover_time(&on_a_sound_disk, limit, plan.count, &mut report);
    }
    check_minimum_load(
        failovers.count(),
        plan.count,
        ledger.count_with_outcome(WriteOutcome::Done),
        &mut report,
    );
    Ok(report)
}

fn check_minimum_load(kills: usize, wanted: usize, writes: usize, report: &mut Report) {
    report.mark_incomplete_unless(kills == wanted, || format!("only {kills} of {wanted} kills"));
    report.mark_incomplete_unless(writes >= wanted * WRITES_PER_KILL, || {
        format!("only {writes} writes were acknowledged: the load is too low")
    });
}

/// Waits until this many writes are acknowledged. Only slow machines actually have to wait.
async fn wait_for_writes(ledger: &Ledger, count: usize) {
    let deadline = Instant::now() + HEAL_TIMEOUT;
    while ledger.count_with_outcome(WriteOutcome::Done) < count && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
    }
}

fn log_kill(kill: usize, of: usize, node: usize, taken: Duration, stall: Duration) {
    let (ms, stall_ms) = (taken.as_millis(), stall.as_millis());
    log_progress(format!(
        "kill {kill} of {of}: node {node}, first write after {ms} ms; slowest disk sync {stall_ms} ms"
    ));
}

fn check_failover_time(
    on_a_sound_disk: &DurationSamples,
    limit: Duration,
    kills: usize,
    report: &mut Report,
) {
    if on_a_sound_disk.percentile(99) > limit {
        report.add_violation(format!("p99 failover time exceeds {} ms", limit.as_millis()));
    }
    report.mark_incomplete_unless(on_a_sound_disk.count() * 2 > kills, || {
        format!(
            "the disk stalled during {} of {kills} failovers",
            kills - on_a_sound_disk.count()
        )
    });
}
