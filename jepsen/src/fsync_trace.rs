//! Uses strace to check that a majority of nodes fsyncs each write before it is acknowledged, and to count how many
//! writes share an fsync.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use harness::child_process::ScratchDir;
use harness::load::{LoadPlan, VerificationLevel, Workload};
use tokio::time::sleep;

use crate::api::{Client, Outcome};
use crate::cluster::Cluster;
use crate::node::NodeSpec;
use crate::strace::{self, Syscall};
use crate::verdict::{Report, log_progress};

/// Number of writes that are traced one by one.
const TRACED_WRITES: usize = 30;

/// Traced system calls: fsyncs, and those that write to files or send to clients.
const TRACED_SYSCALLS: &str = "fdatasync,fsync,write,pwrite64,writev,sendto,sendmsg";

/// Numbers of clients for which the writes per fsync are measured.
const CLIENT_COUNTS: [usize; 3] = [1, 32, 256];

/// Duration of each measurement.
const MEASUREMENT_DURATION: Duration = Duration::from_secs(3);

/// Traces single writes through a cluster of three nodes. Then counts fsyncs under load with one node and with three.
pub async fn run(server: &Path, scratch: &ScratchDir) -> anyhow::Result<Report> {
    let mut report = Report::new("fsync-trace");
    if !strace::is_available() {
        report.mark_incomplete("strace is unavailable (not installed, or tracing is not permitted)");
        return Ok(report);
    }
    trace_writes(server, scratch, &mut report)
        .await
        .context("failed to trace sequential writes")?;
    for nodes in [1, 3] {
        count_writes_per_fsync(server, scratch, nodes, &mut report)
            .await
            .with_context(|| format!("failed to count fsyncs (nodes: {nodes})"))?;
    }
    Ok(report)
}

/// Starts nodes under strace, each with its own directory. Also returns the strace output files.
async fn start_traced_cluster(
    server: &Path,
    directory: &Path,
    nodes: usize,
    calls: &str,
) -> anyhow::Result<(Cluster, Vec<PathBuf>)> {
    let mut specs = NodeSpec::cluster(server, nodes, directory)?;
    let mut files = Vec::new();
    for spec in &mut specs {
        let file = spec.directory.join("calls.strace");
        spec.wrapper = strace::tracing_wrapper(calls, 48, &file);
        files.push(file);
    }
    Ok((Cluster::bootstrap(specs).await?, files))
}

fn unix_time_secs() -> f64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default()
        .as_secs_f64()
}

/// Counts the Raft log fsyncs that completed within a period. Fsyncs of the state database and of the log checkpoint
/// file are excluded.
fn count_log_fsyncs(calls: &[Syscall], from: f64, to: f64) -> usize {
    let within = |call: &&Syscall| call.entered >= from && call.returned <= to;
    calls.iter().filter(is_log_fsync).filter(within).count()
}

fn is_log_fsync(call: &&Syscall) -> bool {
    matches!(call.name.as_str(), "fdatasync" | "fsync") && call.succeeded && call.arguments.contains("/wal/")
}

fn is_http_response_write(call: &&Syscall) -> bool {
    call.arguments.contains("HTTP/1.1 200")
}

async fn trace_writes(server: &Path, scratch: &ScratchDir, report: &mut Report) -> anyhow::Result<()> {
    let (cluster, files) =
        start_traced_cluster(server, &scratch.path().join("follow"), 3, TRACED_SYSCALLS).await?;
    let addresses = cluster.addresses();
    let mut writes = Vec::new();
    for number in 0..TRACED_WRITES {
        let node = number % addresses.len();
        let mut client = Client::new(addresses[node], Duration::from_secs(10));
        let sent = unix_time_secs();
        let outcome = client.publish(&format!("sync.{number}"), "followed").await;
        if outcome == Outcome::Done(()) {
            writes.push((node, sent, unix_time_secs()));
        }
        // The pause ensures that no write shares an fsync with another one.
        sleep(Duration::from_millis(30)).await;
    }
    // strace writes its lines with a delay. Its files are complete once the servers have exited.
    drop(cluster);
    let calls: Vec<Vec<Syscall>> = files
        .iter()
        .map(|file| read_traced_syscalls(file))
        .collect::<Result<_, _>>()?;
    let mut on_majority = 0;
    let mut fewest = usize::MAX;
    for (node, sent, received) in &writes {
        let response = calls[*node]
            .iter()
            .filter(is_http_response_write)
            .find(|call| call.entered >= *sent && call.entered <= *received);
        let Some(response) = response else {
            report.mark_incomplete(format!(
                "the response sent by node {} is missing from its strace output",
                node + 1
            ));
            continue;
        };
        let synced = calls
            .iter()
            .filter(|calls| count_log_fsyncs(calls, *sent, response.entered) > 0)
            .count();
        fewest = fewest.min(synced);
        if synced * 2 > calls.len() {
            on_majority += 1;
        } else {
            report.add_violation(format!(
                "a write was acknowledged by node {} when only {synced} of 3 nodes had synced",
                node + 1
            ));
        }
    }
    report.add_measurement(
        "writes acknowledged after an fsync on a majority of nodes",
        format!("{on_majority} of {}", writes.len()),
    );
    report.mark_incomplete_unless(writes.len() == TRACED_WRITES, || {
        format!(
            "only {} of {TRACED_WRITES} writes were acknowledged",
            writes.len()
        )
    });
    log_progress(format!(
        "traced {} writes; at least {fewest} nodes had synced before each acknowledgement",
        writes.len()
    ));
    Ok(())
}

async fn count_writes_per_fsync(
    server: &Path,
    scratch: &ScratchDir,
    nodes: usize,
    report: &mut Report,
) -> anyhow::Result<()> {
    let directory = scratch.path().join(format!("count{nodes}"));
    let (mut cluster, files) = start_traced_cluster(server, &directory, nodes, "fdatasync,fsync").await?;
    let leader = cluster.leader().await.context("no leader")?;
    let mut runs = Vec::new();
    for clients in CLIENT_COUNTS {
        let from = unix_time_secs();
        let figures = harness::load::run(load_plan(&cluster, clients)).await?;
        runs.push((clients, figures, from, unix_time_secs()));
    }
    drop(cluster);
    let calls = read_traced_syscalls(&files[leader])?;
    for (clients, figures, from, to) in runs {
        let syncs = count_log_fsyncs(&calls, from, to);
        report.mark_incomplete_unless(figures.operations > 0 && syncs > 0, || {
            format!(
                "{clients} clients: {} writes, {syncs} fsyncs in the strace output",
                figures.operations
            )
        });
        if figures.errors.total() > 0 {
            report.add_violation(format!("{clients} clients: {:?}", figures.errors));
        }
        #[expect(
            clippy::cast_precision_loss,
            reason = "the counts are far below 2^52, so they fit in an f64 exactly"
        )]
        let share = figures.operations as f64 / syncs.max(1) as f64;
        let name = format!("{nodes} node(s), {clients} clients: writes per fsync on the leader");
        report.add_measurement(
            &name,
            format!("{share:.1} ({} writes, {syncs} syncs)", figures.operations),
        );
    }
    Ok(())
}

fn load_plan(cluster: &Cluster, clients: usize) -> LoadPlan {
    LoadPlan {
        name: "fsync-trace".to_owned(),
        addresses: cluster.addresses().iter().map(ToString::to_string).collect(),
        workload: Workload::Write,
        connections: clients,
        duration: MEASUREMENT_DURATION,
        warm_up: Duration::ZERO,
        size: 256,
        keys: 1000,
        rate: None,
        check: VerificationLevel::Content,
        seed: clients as u64,
        pids: Vec::new(),
        sync_metric: String::new(),
        tokens: Vec::new(),
    }
}

fn read_traced_syscalls(file: &Path) -> anyhow::Result<Vec<Syscall>> {
    let bytes = std::fs::read(file).with_context(|| format!("failed to read {}", file.display()))?;
    Ok(strace::parse(&String::from_utf8_lossy(&bytes)))
}
