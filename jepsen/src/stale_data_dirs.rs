//! Tests nodes that return with outdated data directories. A majority is lost and the cluster is recovered; then the
//! lost nodes restart with their old data. A node of another cluster connects. A data directory is replaced by an older
//! copy. A copy of a data directory is started while the original node runs. In each case the other nodes must keep
//! working, and no acknowledged write may be lost.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;
use harness::child_process::ScratchDir;
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::ledger::{Ledger, WriteOutcome, Writers};
use crate::node::{Node, NodeSpec, POLL_INTERVAL};
use crate::verdict::{Report, log_progress};

const WRITERS: usize = 4;

/// Writes per second per writer.
const WRITER_REQUESTS_PER_SECOND: f64 = 50.0;

/// Time within which a restarted node has certainly contacted the other nodes. It connects within a second, and gets an
/// immediate response.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(15);

/// Maximum duration of a write while a node from another cluster connects. It allows for a slow disk, but not
/// for an election.
const WRITE_LATENCY_MAX: Duration = Duration::from_secs(2);

/// Runs each scenario with an outdated, foreign or duplicated data directory.
pub async fn run(server: &Path, scratch: &ScratchDir) -> anyhow::Result<Report> {
    let mut report = Report::new("stale-data-dirs");
    let specs = NodeSpec::cluster(server, 3, scratch.path())?;
    let mut stranger = create_foreign_cluster_node(server, &specs, scratch.path()).await?;
    let mut cluster = Cluster::bootstrap(specs).await?;
    let ledger = Arc::new(Ledger::default());

    let writers = Writers::start(&ledger, &cluster.addresses(), WRITERS, WRITER_REQUESTS_PER_SECOND);
    sleep(Duration::from_secs(1)).await;
    writers.stop().await;
    // Data that exists only on the lost nodes is lost by design. In this test the remaining node has all writes.
    cluster.wait_until_converged(HEAL_TIMEOUT).await?;
    cluster.kill(&[1, 2])?;
    cluster.nodes[0].kill()?;
    run_recover_force_single(server, &cluster.nodes[0])?;
    cluster.nodes[0].start()?;
    cluster.nodes[0].wait_until_writable(START_TIMEOUT).await?;
    log_progress("two of three nodes are lost; recovering the third");

    let survivor = [cluster.nodes[0].spec.address()];
    for place in [1, 2] {
        let watch = WriteLatencyMonitor::start(&ledger, &survivor);
        cluster.nodes[place].start()?;
        let reported = wait_for_log(&mut cluster.nodes[place], "has left cluster").await;
        report.mark_incomplete_unless(reported, || {
            format!(
                "old node {} was not notified that it no longer belongs to the cluster",
                place + 1
            )
        });
        watch
            .stop_and_check(&mut cluster.nodes[0], "an old member", &mut report)
            .await;
        cluster.nodes[place].kill()?;
    }
    let watch = WriteLatencyMonitor::start(&ledger, &survivor);
    stranger.start()?;
    let reported = wait_for_log(&mut stranger, "belongs to cluster").await;
    report.mark_incomplete_unless(reported, || {
        "the node from another cluster was not notified of the cluster mismatch".to_owned()
    });
    watch
        .stop_and_check(&mut cluster.nodes[0], "a node of another cluster", &mut report)
        .await;
    stranger.kill()?;
    log_progress("old members and a node from another cluster were rejected");

    for place in [1, 2] {
        std::fs::remove_dir_all(&cluster.nodes[place].spec.data)?;
        cluster.nodes[place].start()?;
        cluster.nodes[place].wait_until_writable(START_TIMEOUT).await?;
    }
    restore_old_copy(&mut cluster, &ledger, &mut report).await?;
    run_duplicate_node(&mut cluster, &ledger, &mut report).await?;

    ledger.wait_for_pending_writes().await;
    if let Err(error) = cluster.wait_until_converged(HEAL_TIMEOUT).await {
        report.add_violation(format!("at the end: {error:#}"));
    }
    let writes = ledger.count_with_outcome(WriteOutcome::Done);
    report.mark_incomplete_unless(writes > 100, || format!("only {writes} writes were acknowledged"));
    ledger.verify_on_nodes(&cluster.addresses(), &mut report).await;
    Ok(report)
}

/// Creates a stopped node of another cluster. In its membership, node 1 has the address of this cluster's node 1.
async fn create_foreign_cluster_node(
    server: &Path,
    specs: &[NodeSpec],
    directory: &Path,
) -> anyhow::Result<Node> {
    let mut founder = Node::new(NodeSpec::on_free_ports(server, 2, directory.join("stranger"))?);
    founder.start()?;
    founder.wait_until_writable(START_TIMEOUT).await?;
    let mut listed = specs[0].clone();
    listed.directory = directory.join("listed");
    listed.data = listed.directory.join("db");
    std::fs::create_dir_all(&listed.directory)?;
    listed.join = Some(founder.spec.advertised.clone());
    let mut listed = Node::new(listed);
    listed.start()?;
    listed.wait_until_writable(START_TIMEOUT).await?;
    listed.kill()?;
    founder.kill()?;
    Ok(founder)
}

fn run_recover_force_single(server: &Path, node: &Node) -> anyhow::Result<()> {
    let output = Command::new(server)
        .args(["recover", "force-single", "--yes", "--data-dir"])
        .arg(&node.spec.data)
        .env_clear()
        .current_dir(&node.spec.directory)
        .output()?;
    let printed = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "recover force-single: {printed}");
    Ok(())
}

/// Reverts node 3 to its data from before its last start and the latest writes, as if restored from a backup.
async fn restore_old_copy(
    cluster: &mut Cluster,
    ledger: &Arc<Ledger>,
    report: &mut Report,
) -> anyhow::Result<()> {
    cluster.wait_until_converged(HEAL_TIMEOUT).await?;
    let backup = cluster.nodes[2].spec.directory.join("backup");
    cluster.nodes[2].kill()?;
    copy_data_dir(&cluster.nodes[2].spec.data, &backup)?;
    cluster.nodes[2].start()?;
    cluster.nodes[2].wait_until_writable(START_TIMEOUT).await?;
    let writers = Writers::start(ledger, &cluster.addresses(), WRITERS, WRITER_REQUESTS_PER_SECOND);
    sleep(Duration::from_secs(1)).await;
    writers.stop().await;
    cluster.kill(&[0, 1, 2])?;
    std::fs::remove_dir_all(&cluster.nodes[2].spec.data)?;
    copy_data_dir(&backup, &cluster.nodes[2].spec.data)?;
    // The node with the old data directory and one other node are a majority, but must not accept writes without the
    // third node.
    cluster.nodes[2].start()?;
    cluster.nodes[1].start()?;
    let reported = wait_for_log(&mut cluster.nodes[2], "is an outdated copy").await;
    report.mark_incomplete_unless(reported, || {
        "node 3 did not detect that its data directory is an outdated copy".to_owned()
    });
    cluster.nodes[0].start()?;
    for node in &mut cluster.nodes {
        node.wait_until_writable(START_TIMEOUT).await?;
    }
    log_progress("replaced a data directory with an outdated copy");
    Ok(())
}

/// Starts a copy of node 3's data directory at another address while node 3 is running.
async fn run_duplicate_node(
    cluster: &mut Cluster,
    ledger: &Arc<Ledger>,
    report: &mut Report,
) -> anyhow::Result<()> {
    let directory = cluster.nodes[2].spec.directory.join("copy");
    let spec = NodeSpec::on_free_ports(&cluster.nodes[2].spec.server, 3, directory)?;
    cluster.nodes[2].kill()?;
    copy_data_dir(&cluster.nodes[2].spec.data, &spec.data)?;
    cluster.nodes[2].start()?;
    cluster.nodes[2].wait_until_writable(START_TIMEOUT).await?;
    let mut copy = Node::new(spec);
    let watch = WriteLatencyMonitor::start(ledger, &cluster.addresses());
    copy.start()?;
    let reported = wait_for_log(&mut copy, "another process is running as node 3").await;
    report.mark_incomplete_unless(reported, || {
        "the copy of node 3's data directory was not rejected".to_owned()
    });
    watch
        .stop_and_check(
            &mut cluster.nodes[2],
            "a duplicate node with a copied data directory",
            report,
        )
        .await;
    copy.kill()?;
    log_progress("ran a copy of a data directory alongside the original");
    Ok(())
}

/// Writers that record the highest write latency.
struct WriteLatencyMonitor {
    writers: Writers,
    ledger: Arc<Ledger>,
    slowest: tokio::task::JoinHandle<()>,
    gap: Arc<std::sync::Mutex<Duration>>,
}

impl WriteLatencyMonitor {
    fn start(ledger: &Arc<Ledger>, addresses: &[std::net::SocketAddr]) -> WriteLatencyMonitor {
        let gap = Arc::new(std::sync::Mutex::new(Duration::ZERO));
        let (counted, longest) = (Arc::clone(ledger), Arc::clone(&gap));
        let slowest = tokio::spawn(async move {
            let (mut count, mut since) = (counted.count_with_outcome(WriteOutcome::Done), Instant::now());
            loop {
                sleep(POLL_INTERVAL).await;
                let now = counted.count_with_outcome(WriteOutcome::Done);
                if let Ok(mut longest) = longest.lock() {
                    *longest = since.elapsed().max(*longest);
                }
                if now > count {
                    (count, since) = (now, Instant::now());
                }
            }
        });
        let writers = Writers::start(ledger, addresses, WRITERS, WRITER_REQUESTS_PER_SECOND);
        WriteLatencyMonitor {
            writers,
            ledger: Arc::clone(ledger),
            slowest,
            gap,
        }
    }

    /// Checks that, after `who` has connected, the node is still running and writes have continued.
    async fn stop_and_check(self, node: &mut Node, who: &str, report: &mut Report) {
        // The foreign node connects repeatedly. This leaves time for several attempts.
        sleep(Duration::from_secs(2)).await;
        self.slowest.abort();
        self.writers.stop().await;
        self.ledger.wait_for_pending_writes().await;
        let gap = self.gap.lock().map(|gap| *gap).unwrap_or_default();
        report.add_measurement(
            &format!("longest write gap while running alongside {who}"),
            format!("{} ms", gap.as_millis()),
        );
        if gap > WRITE_LATENCY_MAX {
            report.add_violation(format!(
                "no write was acknowledged for {} ms while running alongside {who}",
                gap.as_millis()
            ));
        }
        if !node.is_running() {
            report.add_violation(format!("node {} exited because of {who}", node.spec.id));
        }
    }
}

/// Waits until the node has logged this text.
async fn wait_for_log(node: &mut Node, words: &str) -> bool {
    let deadline = Instant::now() + CONTACT_TIMEOUT;
    while Instant::now() < deadline {
        if node.output().contains(words) {
            return true;
        }
        sleep(POLL_INTERVAL).await;
    }
    false
}

fn copy_data_dir(from: &Path, to: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_data_dir(&entry.path(), &target)?;
        } else {
            std::fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}
