//! Kills the leader while every sync on the other nodes is slow.
//!
//! Disks that can commit a write must also elect a leader, and that leader must stay while writes continue.

use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use harness::child_process::ScratchDir;
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::ledger::{Ledger, WriteOutcome, Writers};
use crate::node::POLL_INTERVAL;
use crate::strace;
use crate::verdict::{DurationSamples, Report, log_progress};

/// Maximum time from killing the leader until the election of the next.
const ELECTION_MAX: Duration = Duration::from_secs(30);

/// How long the new leader must stay.
const OBSERVATION: Duration = Duration::from_secs(30);

const WRITERS: usize = 6;
const WRITES_PER_SECOND: f64 = 5.0;

/// Delays every sync of a process until it is dropped.
struct SyncDelay(Child);

impl SyncDelay {
    async fn attach(pid: u32, delay: Duration) -> anyhow::Result<SyncDelay> {
        let injection = format!("--inject=fsync,fdatasync:delay_exit={}", delay.as_micros());
        let tracer = Command::new("strace")
            .args([
                "-f",
                "-qq",
                "-o",
                "/dev/null",
                "--trace=fsync,fdatasync",
                &injection,
            ])
            .arg(format!("--attach={pid}"))
            .stderr(Stdio::null())
            .spawn()
            .context("failed to start strace")?;
        let tracer = SyncDelay(tracer);

        let deadline = Instant::now() + START_TIMEOUT;
        while !is_traced(pid)? {
            anyhow::ensure!(
                Instant::now() < deadline,
                "strace did not attach to process {pid}"
            );
            sleep(POLL_INTERVAL).await;
        }
        Ok(tracer)
    }
}

impl Drop for SyncDelay {
    fn drop(&mut self) {
        // strace has already exited if its process was killed.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

fn is_traced(pid: u32) -> anyhow::Result<bool> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    Ok(!status.contains("TracerPid:\t0\n"))
}

/// Kills the leader `rounds` times for each duration of a sync.
pub async fn run(
    server: &Path,
    scratch: &ScratchDir,
    sync_durations: &[Duration],
    rounds: usize,
) -> anyhow::Result<Report> {
    let mut report = Report::new("slow-disks");
    if !strace::is_available() {
        report.mark_incomplete("slow syncs need strace and permission to trace");
        return Ok(report);
    }
    let mut cluster = Cluster::start_on_loopback(server, 3, scratch.path()).await?;
    let addresses = cluster.addresses();
    let ledger = Arc::new(Ledger::default());
    let writers = Writers::start(&ledger, &addresses, WRITERS, WRITES_PER_SECOND);

    for sync in sync_durations {
        let mut elections = DurationSamples::default();
        for round in 1..=rounds {
            match run_round(&mut cluster, &ledger, *sync).await {
                Ok(taken) => {
                    log_progress(format!(
                        "syncs of {sync:?}, round {round}: a leader after {taken:.1?}"
                    ));
                    elections.add(taken);
                }
                Err(error) => report.add_violation(format!("syncs of {sync:?}, round {round}: {error:#}")),
            }
            cluster.restart_and_resume_all(START_TIMEOUT).await?;
        }
        report.add_measurement(
            &format!("time to elect a leader with syncs of {sync:?}"),
            &elections,
        );
    }

    writers.stop().await;
    ledger.wait_for_pending_writes().await;
    if let Err(error) = cluster.wait_until_converged(HEAL_TIMEOUT).await {
        report.add_violation(format!("after the last round: {error:#}"));
    }
    ledger.verify_on_nodes(&addresses, &mut report).await;
    Ok(report)
}

/// Returns the time until a new leader was elected.
async fn run_round(cluster: &mut Cluster, ledger: &Ledger, sync: Duration) -> anyhow::Result<Duration> {
    let old_leader = cluster.wait_for_leader(HEAL_TIMEOUT).await?;
    let mut delays = Vec::new();
    for pid in cluster.pids() {
        delays.push(SyncDelay::attach(pid, sync).await?);
    }
    let killed = Instant::now();
    cluster.kill(&[old_leader])?;
    let leader = cluster.wait_for_leader(ELECTION_MAX).await?;
    let taken = killed.elapsed();
    anyhow::ensure!(taken >= sync, "the syncs were not delayed");

    let term = leader_term(cluster, leader).await?;
    let acknowledged = ledger.count_with_outcome(WriteOutcome::Done);
    sleep(OBSERVATION).await;
    let last_term = leader_term(cluster, leader).await?;
    anyhow::ensure!(
        last_term == term,
        "the leader of term {term} was elected again in term {last_term}"
    );
    anyhow::ensure!(
        ledger.count_with_outcome(WriteOutcome::Done) > acknowledged,
        "the new leader acknowledged no write"
    );
    Ok(taken)
}

async fn leader_term(cluster: &Cluster, leader: usize) -> anyhow::Result<u64> {
    let status = cluster.nodes[leader].raft_status().await;
    let status = status.context("the new leader does not respond")?;
    anyhow::ensure!(
        status.is_leader,
        "the new leader was replaced in term {}",
        status.term
    );
    Ok(status.term)
}
