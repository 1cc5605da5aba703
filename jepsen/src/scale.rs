//! Scales the cluster through 1, 3, 5 and 3 nodes while clients write. Then performs a rolling restart with SIGTERM,
//! and rejoins a node that has lost its disk. All steps use `rnacos cluster`, as an operator would.

use std::path::Path;
use std::process::Output;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use harness::child_process::ScratchDir;
use tokio::time::Instant;

use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::ledger::{Ledger, Writers};
use crate::node::{Node, NodeSpec};
use crate::verdict::{DurationSamples, Report, log_progress};

/// Maximum and final number of nodes in the scaling scenario.
const NODES_MAX: usize = 5;
const FINAL_NODE_COUNT: usize = 3;

/// Maximum time until a removed node detects its removal and exits.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);

/// Guaranteed time within which an idle node exits after SIGTERM, including the leadership transfer.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Scales the cluster up and down, restarts it, and replaces a lost disk, all under write load.
pub async fn run(server: &Path, scratch: &ScratchDir, writers: usize, rate: f64) -> anyhow::Result<Report> {
    let mut report = Report::new("scale");
    let specs = NodeSpec::cluster(server, NODES_MAX, scratch.path())?;
    let mut cluster = Cluster::new(specs);
    start(&mut cluster.nodes[0]).await?;
    // A node that has not started yet refuses connections. Such a write has definitely failed, so the writers can use
    // all addresses from the beginning.
    let addresses = cluster.addresses()[..FINAL_NODE_COUNT].to_vec();
    let ledger = Arc::new(Ledger::default());
    let load = Writers::start(&ledger, &addresses, writers, rate);
    for node in &mut cluster.nodes[1..] {
        start(node).await?;
    }
    log_progress(format!("{NODES_MAX} nodes"));
    scale_down(server, &mut cluster, &mut report).await?;
    rolling_restart(&mut cluster, &mut report).await?;
    replace_lost_disk(server, &mut cluster, &mut report).await?;
    load.stop().await;
    ledger.wait_for_pending_writes().await;
    if let Err(error) = cluster.wait_until_converged(HEAL_TIMEOUT).await {
        report.add_violation(format!("at the end: {error:#}"));
    }
    let status = run_cluster_command(server, &cluster.nodes[0], &["status"]).await?;
    report.mark_incomplete_unless(status.status.code() == Some(0), || {
        format!("`rnacos cluster status` at the end: {}", output_text(&status))
    });
    ledger.verify_on_nodes(&addresses, &mut report).await;
    Ok(report)
}

async fn start(node: &mut Node) -> anyhow::Result<()> {
    node.start()?;
    node.wait_until_writable(START_TIMEOUT).await?;
    Ok(())
}

/// Scales the cluster from five to three nodes. The two removed nodes must log their removal and exit.
async fn scale_down(server: &Path, cluster: &mut Cluster, report: &mut Report) -> anyhow::Result<()> {
    let mut removals = DurationSamples::default();
    while cluster.nodes.len() > FINAL_NODE_COUNT {
        let id = cluster.nodes.len();
        let started = Instant::now();
        let output = run_cluster_command(server, &cluster.nodes[0], &["remove", &id.to_string()]).await?;
        removals.add(started.elapsed());
        ensure!(
            output.status.code() == Some(0),
            "remove {id}: {}",
            output_text(&output)
        );
        let mut gone = cluster.nodes.pop().context("no node left to remove")?;
        let ended = wait_for_exit(&mut gone).await?;
        report.mark_incomplete_unless(
            ended.code == Some(1) && ended.output.contains("was removed from the cluster"),
            || {
                format!(
                    "node {id} was removed and exited with {:?}: {}",
                    ended.code, ended.output
                )
            },
        );
    }
    report.add_measurement("time to remove a node", &removals);
    log_progress(format!("{FINAL_NODE_COUNT} nodes"));
    Ok(())
}

/// Performs a rolling restart with SIGTERM, restarting each node after the previous one responds.
async fn rolling_restart(cluster: &mut Cluster, report: &mut Report) -> anyhow::Result<()> {
    let mut stops = DurationSamples::default();
    for place in 0..cluster.nodes.len() {
        let node = &mut cluster.nodes[place];
        let started = Instant::now();
        let status = node.terminate(REMOVAL_TIMEOUT).await?;
        stops.add(started.elapsed());
        report.mark_incomplete_unless(status.is_some_and(|status| status.success()), || {
            format!("node {} after SIGTERM: {status:?}", place + 1)
        });
        start(node).await?;
    }
    report.add_measurement("time from SIGTERM to exit", &stops);
    report.mark_incomplete_unless(stops.max() < SHUTDOWN_TIMEOUT, || {
        format!("a shutdown took more than {} ms", SHUTDOWN_TIMEOUT.as_millis())
    });
    log_progress("completed a rolling restart");
    Ok(())
}

/// The last node loses its disk. It is rejected until it is removed from the cluster, and then joins as a new member.
async fn replace_lost_disk(server: &Path, cluster: &mut Cluster, report: &mut Report) -> anyhow::Result<()> {
    let place = cluster.nodes.len() - 1;
    let id = (place + 1).to_string();
    cluster.nodes[place].kill()?;
    std::fs::remove_dir_all(&cluster.nodes[place].spec.data)?;
    cluster.nodes[place].start()?;
    let rejected = wait_for_exit(&mut cluster.nodes[place]).await?;
    report.mark_incomplete_unless(
        rejected.output.contains(&format!("rnacos cluster remove {id}")),
        || {
            format!(
                "node {id}, started without its data, exited with {:?}: {}",
                rejected.code, rejected.output
            )
        },
    );
    let output = run_cluster_command(server, &cluster.nodes[0], &["remove", &id]).await?;
    ensure!(
        output.status.code() == Some(0),
        "remove {id}: {}",
        output_text(&output)
    );
    start(&mut cluster.nodes[place]).await?;
    log_progress(format!("node {id} lost its disk and has rejoined"));
    Ok(())
}

/// Exit status of a process that exited on its own.
struct ProcessExit {
    code: Option<i32>,
    output: String,
}

async fn wait_for_exit(node: &mut Node) -> anyhow::Result<ProcessExit> {
    let deadline = Instant::now() + REMOVAL_TIMEOUT;
    loop {
        let output = node.output();
        if let Some(status) = node.exit_status()? {
            // The last lines of output may arrive after the process has exited.
            let output = if node.output().is_empty() {
                output
            } else {
                node.output()
            };
            node.wait_for_exit(Duration::ZERO).await?;
            return Ok(ProcessExit {
                code: status.code(),
                output,
            });
        }
        if Instant::now() > deadline {
            node.kill()?;
            return Ok(ProcessExit { code: None, output });
        }
        tokio::time::sleep(crate::node::POLL_INTERVAL).await;
    }
}

/// Runs `rnacos cluster …` through this node.
async fn run_cluster_command(server: &Path, node: &Node, arguments: &[&str]) -> anyhow::Result<Output> {
    let mut command = std::process::Command::new(server);
    command
        .arg("cluster")
        .args(arguments)
        .args(["--at", &node.spec.advertised]);
    // The host's environment must not affect the run.
    command.env_clear().current_dir(&node.spec.directory);
    Ok(tokio::task::spawn_blocking(move || command.output()).await??)
}

fn output_text(output: &Output) -> String {
    format!(
        "status {:?}: {}{}",
        output.status.code(),
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    )
}
