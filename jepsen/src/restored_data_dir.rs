//! Replaces a node's data directory with an older copy, as when a machine is restored from a snapshot, while another
//! node is also missing the latest writes. Writes that two of three nodes have lost cannot always be recovered, so in
//! the end either all acknowledged writes must exist, or the cluster must report the loss.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use harness::child_process::ScratchDir;
use tokio::time::{Instant, sleep};

use crate::api::Outcome;
use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::data_dir_image::copy_directory;
use crate::node::{Node, POLL_INTERVAL};
use crate::state_consistency;
use crate::verdict::{Report, log_progress};

/// Number of acknowledged writes that are missing in the older copy of the data directory.
const WRITES_AFTER_COPY: usize = 20;

/// Maximum time from SIGTERM until a node exits.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

/// How long the two nodes without the latest writes run before the node that has them is started.
const STALE_MAJORITY_PERIOD: Duration = Duration::from_secs(3);

/// Restores an older copy of a data directory, and waits until all acknowledged writes exist or a loss is reported.
pub async fn run(server: &Path, scratch: &ScratchDir) -> anyhow::Result<Report> {
    let mut report = Report::new("restored-data-dir");
    let mut cluster = Cluster::start_on_loopback(server, 3, scratch.path()).await?;
    log_progress("copying the data directory of node 2 and restarting it; stopping node 3");
    cluster.nodes[1].terminate(SHUTDOWN_TIMEOUT).await?;
    let (dir, copy) = (cluster.nodes[1].spec.data.clone(), scratch.path().join("copy"));
    copy_directory(&dir, &copy)?;
    cluster.nodes[1].start()?;
    cluster.nodes[1].wait_until_writable(START_TIMEOUT).await?;
    cluster.nodes[2].terminate(SHUTDOWN_TIMEOUT).await?;
    let mut client = cluster.nodes[0].client(Duration::from_secs(10));
    let mut written = 0;
    for number in 0..WRITES_AFTER_COPY {
        written += usize::from(client.publish(&data_id(number), "kept").await.is_success());
    }
    report.add_measurement("writes acknowledged after the data directory was copied", written);
    report.mark_incomplete_unless(written == WRITES_AFTER_COPY, || {
        format!("only {written} of {WRITES_AFTER_COPY} writes were acknowledged")
    });
    log_progress("stopping node 1; restoring node 2 from the copy");
    for place in [0, 1] {
        cluster.nodes[place].terminate(SHUTDOWN_TIMEOUT).await?;
    }
    fs::remove_dir_all(&dir)?;
    copy_directory(&copy, &dir)?;
    for place in [1, 2] {
        cluster.nodes[place].start()?;
    }
    sleep(STALE_MAJORITY_PERIOD).await;
    cluster.nodes[0].start()?;
    let started = Instant::now();
    loop {
        let missing = count_missing_writes(&cluster).await;
        if missing == Some(0) && cluster.wait_until_converged(POLL_INTERVAL).await.is_ok() {
            report.add_measurement(
                "time until every node has all acknowledged writes",
                format_elapsed_seconds(started),
            );
            state_consistency::check_consistency(&cluster.addresses(), HEAL_TIMEOUT, &mut report).await;
            return Ok(report);
        }
        if let Some(alarm) = data_loss_alert(server, &cluster).await {
            report.add_measurement(
                "time until the cluster reports the data loss",
                format_elapsed_seconds(started),
            );
            report.add_measurement("reported warning", alarm);
            return Ok(report);
        }
        if started.elapsed() > HEAL_TIMEOUT {
            report.add_violation(format!(
                "{missing:?} acknowledged writes are missing on some node, and the cluster does not report it"
            ));
            return Ok(report);
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn data_id(number: usize) -> String {
    format!("later-{number}")
}

fn format_elapsed_seconds(since: Instant) -> String {
    format!("{:.1} s", since.elapsed().as_secs_f64())
}

/// Returns the number of missing acknowledged writes, summed over all nodes; `None` if a node does not respond.
async fn count_missing_writes(cluster: &Cluster) -> Option<usize> {
    let mut missing = 0;
    for node in &cluster.nodes {
        let mut client = node.client(Duration::from_secs(5));
        for number in 0..WRITES_AFTER_COPY {
            match client.get(&data_id(number), false).await {
                Outcome::Done(found) => missing += usize::from(found.as_deref() != Some("kept")),
                Outcome::Refused(_) | Outcome::Unknown(_) => return None,
            }
        }
    }
    Some(missing)
}

/// Returns the alert line from `cluster status` if any node reports diverged or lost data.
async fn data_loss_alert(server: &Path, cluster: &Cluster) -> Option<String> {
    for node in &cluster.nodes {
        let output = cluster_status_problem(server, node).await.unwrap_or_default();
        let line = output.lines().find(|line| {
            let words = ["differ", "lost", "outdated copy", "conflict"];
            line.starts_with('!') && words.iter().any(|word| line.contains(word))
        });
        if let Some(line) = line {
            return Some(line.to_owned());
        }
    }
    None
}

/// Output of `rnacos cluster status` through this node; `None` if it reports no problem.
async fn cluster_status_problem(server: &Path, node: &Node) -> Option<String> {
    let mut command = Command::new(server);
    command.args(["cluster", "status", "--at", &node.spec.advertised]);
    // The host's environment must not affect the run.
    command.env_clear().current_dir(&node.spec.directory);
    let output = tokio::task::spawn_blocking(move || command.output())
        .await
        .ok()?
        .ok()?;
    (!output.status.success()).then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}
