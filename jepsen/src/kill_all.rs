//! Kills all nodes simultaneously with SIGKILL, under load.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use harness::child_process::ScratchDir;
use harness::config_generator::SeededRng;
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::ledger::{Ledger, WriteOutcome, Writers};
use crate::verdict::{DurationSamples, Report, log_progress};

/// Number of writers. Each writes up to [`WRITES_PER_SECOND_PER_WRITER`] times per second, and waits for each response.
const WRITERS: usize = 16;

/// Maximum number of writes per second per writer.
const WRITES_PER_SECOND_PER_WRITER: f64 = 50.0;

/// Kills all `nodes` nodes `rounds` times under load. After each restart every node must have all acknowledged
/// writes.
pub async fn run(
    server: &Path,
    scratch: &ScratchDir,
    nodes: usize,
    rounds: usize,
    seed: u64,
) -> anyhow::Result<Report> {
    let mut report = Report::new("kill-all");
    report.add_measurement("seed", seed);
    let mut cluster = Cluster::start_on_loopback(server, nodes, scratch.path()).await?;
    let ledger = Arc::new(Ledger::default());
    let mut rng = SeededRng::new(seed);
    let mut recoveries = DurationSamples::default();
    for round in 1..=rounds {
        let before = ledger.count_with_outcome(WriteOutcome::Done);
        let writers = Writers::start(
            &ledger,
            &cluster.addresses(),
            WRITERS,
            WRITES_PER_SECOND_PER_WRITER,
        );
        sleep(Duration::from_millis(rng.next_in_range(1000, 3000))).await;
        for node in &mut cluster.nodes {
            node.kill()?;
        }
        let killed = Instant::now();
        writers.stop().await;
        if let Err(error) = cluster.restart_and_resume_all(START_TIMEOUT).await {
            report.add_violation(format!(
                "round {round}: the cluster did not recover after kill -9 of all nodes: {error:#}"
            ));
            break;
        }
        recoveries.add(killed.elapsed());
        let written = ledger.count_with_outcome(WriteOutcome::Done) - before;
        log_progress(format!(
            "round {round} of {rounds}: {written} acknowledged, recovered after {} ms",
            killed.elapsed().as_millis()
        ));
        report.mark_incomplete_unless(written > 0, || {
            format!("round {round}: nothing was acknowledged before the kill")
        });
    }
    if let Err(error) = cluster.wait_until_converged(HEAL_TIMEOUT).await {
        report.add_violation(format!("after the last round: {error:#}"));
    }
    report.add_measurement("rounds", recoveries.count());
    report.add_measurement("time from the kill until all nodes accept writes", &recoveries);
    ledger.verify_on_nodes(&cluster.addresses(), &mut report).await;
    report.mark_incomplete_unless(recoveries.count() == rounds, || {
        "not all kill-and-restart rounds were completed".to_owned()
    });
    Ok(report)
}
