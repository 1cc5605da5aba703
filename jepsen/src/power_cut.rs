//! Simulates a power failure of all nodes: the processes are killed, and all unsynced data is lost.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use harness::child_process::ScratchDir;
use harness::config_generator::SeededRng;
use tokio::time::sleep;

use crate::chaos::disks::Disks;
use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::ledger::{Ledger, WriteOutcome, Writers};
use crate::node::NodeSpec;
use crate::verdict::{Report, log_progress};

/// Number of writers.
const WRITERS: usize = 16;

/// Writes per second per writer.
const WRITER_RATE_PER_SECOND: f64 = 50.0;

/// Cuts the power of all `nodes` nodes `rounds` times under load.
///
/// In odd rounds the processes are killed first. In even rounds the disks fail while the processes run, which detects
/// servers that acknowledge writes although the sync failed. The run is incomplete if disks cannot be mounted.
pub async fn run(
    server: &Path,
    scratch: &ScratchDir,
    nodes: usize,
    rounds: usize,
    seed: u64,
) -> anyhow::Result<Report> {
    let mut report = Report::new("power-cut");
    report.add_measurement("seed", seed);
    let mut specs = NodeSpec::cluster(server, nodes, scratch.path())?;
    let mut disks = match Disks::mount(&mut specs, scratch.path()) {
        Ok(disks) => disks,
        Err(error) => {
            report.mark_incomplete(format!(
                "failed to mount a disk image (requires root and loop devices): {error:#}"
            ));
            return Ok(report);
        }
    };
    let all: Vec<usize> = (0..nodes).collect();
    // Declared after the disks, so that the processes exit before the disks are unmounted.
    let mut cluster = Cluster::bootstrap(specs).await?;
    let ledger = Arc::new(Ledger::default());
    let mut rng = SeededRng::new(seed);
    let mut cuts = 0;
    for round in 1..=rounds {
        let before = ledger.count_with_outcome(WriteOutcome::Done);
        let writers = Writers::start(&ledger, &cluster.addresses(), WRITERS, WRITER_RATE_PER_SECOND);
        sleep(Duration::from_millis(rng.next_in_range(1000, 3000))).await;
        disks.cut_power(&mut cluster, &all, round % 2 == 1).await?;
        disks.power_on(&all)?;
        writers.stop().await;
        cuts += 1;
        if let Err(error) = cluster.restart_and_resume_all(START_TIMEOUT).await {
            report.add_violation(format!(
                "round {round}: the cluster did not recover after the power cut: {error:#}"
            ));
            break;
        }
        let written = ledger.count_with_outcome(WriteOutcome::Done) - before;
        log_progress(format!(
            "power cut {round} of {rounds}: {written} writes acknowledged before it"
        ));
        report.mark_incomplete_unless(written > 0, || {
            format!("round {round}: nothing was acknowledged before the power cut")
        });
    }
    if let Err(error) = cluster.wait_until_converged(HEAL_TIMEOUT).await {
        report.add_violation(format!("after the last power cut: {error:#}"));
    }
    ledger.verify_on_nodes(&cluster.addresses(), &mut report).await;
    report.add_measurement("power cuts of all nodes", cuts);
    report.mark_incomplete_unless(cuts == rounds, || "not all power cuts were completed".to_owned());
    drop(cluster);
    Ok(report)
}
