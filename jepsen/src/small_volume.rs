//! Tests a data volume that fills up with the server's own data: configs, their history, compacted tables and
//! snapshots.
//!
//! Configs are written to a single node until it rejects writes. The node is restarted while the volume is full, then
//! configs and their history are deleted, and it must accept writes again. Meanwhile another node joins, which needs a snapshot that may
//! not fit on the full volume. No process may crash, fail to start, or lose acknowledged writes.

use std::path::Path;
use std::time::Duration;

use harness::child_process::ScratchDir;
use tokio::time::{Instant, sleep};

use crate::api::{Client, Outcome};
use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::disk::SmallVolume;
use crate::node::{Node, NodeSpec};
use crate::verdict::{Report, log_progress};

/// Length of a config's content, excluding the index embedded in it.
const CONTENT_BYTES: usize = 100_000;

/// Timeout of a request, which may have to wait for a compaction on a busy machine.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Maximum time after the last delete until writes are accepted again.
const RECLAIM_TIMEOUT: Duration = Duration::from_secs(60);

/// Fills and empties a volume of each size (in MiB) `rounds` times.
pub async fn run(
    server: &Path,
    scratch: &ScratchDir,
    sizes: &[u64],
    rounds: usize,
) -> anyhow::Result<Report> {
    let mut report = Report::new("small-volume");
    for size in sizes {
        let directory = scratch.path().join(format!("{size}-mib"));
        let volume = match SmallVolume::mount(directory.join("volume"), size << 20) {
            Ok(volume) => volume,
            Err(error) => {
                report.mark_incomplete(format!("failed to mount a tmpfs (requires root): {error:#}"));
                return Ok(report);
            }
        };
        let mut nodes = Cluster::new(NodeSpec::cluster(server, 2, &directory)?).nodes;
        nodes[0].spec.data = volume.path().join("db");
        // Disable console authentication, because the test deletes the history through the console API.
        let open = ("RNACOS_ENABLE_CONSOLE_AUTH".to_owned(), "false".to_owned());
        nodes[0].spec.extra.push(open);
        let filled = fill_and_empty_volume(&mut nodes, &volume, rounds).await;
        // The processes must exit first, since a volume in use cannot be unmounted.
        for node in &mut nodes {
            node.kill()?;
        }
        drop(volume);
        match filled {
            Ok(configs) => {
                let configs = configs.iter().map(ToString::to_string).collect::<Vec<_>>();
                report.add_measurement(
                    &format!("{size} MiB: 100 kB configs stored, per round"),
                    configs.join(", "),
                );
            }
            Err(error) => report.add_violation(format!("{size} MiB: {error:#}")),
        }
    }
    Ok(report)
}

async fn fill_and_empty_volume(
    nodes: &mut [Node],
    volume: &SmallVolume,
    rounds: usize,
) -> anyhow::Result<Vec<usize>> {
    let mut fitted = Vec::new();
    nodes[0].start()?;
    nodes[0].wait_until_writable(START_TIMEOUT).await?;
    for round in 1..=rounds {
        let mut client = nodes[0].client(REQUEST_TIMEOUT);
        let count = fill_volume(&mut client, round).await?;
        anyhow::ensure!(count > 0, "round {round}: no config could be written");
        log_progress(format!(
            "round {round} of {rounds}: wrote {count} configs, {} MiB free",
            volume.free_bytes()? >> 20
        ));
        if round.is_multiple_of(2) {
            nodes[0].terminate(REQUEST_TIMEOUT).await?;
        } else {
            nodes[0].kill()?;
        }
        nodes[0].start()?;
        let mut client = nodes[0].client(REQUEST_TIMEOUT);
        check_written_configs(&mut client, round, count).await?;
        if round == rounds {
            // The log has been compacted, so the new node needs a snapshot.
            nodes[1].start()?;
            sleep(Duration::from_secs(3)).await;
        }
        for number in 0..count {
            let removed = client.remove(&data_id(number)).await;
            anyhow::ensure!(
                removed.is_success(),
                "round {round}, delete {number} of {count}: {removed:?}"
            );
        }
        delete_history(&mut client, round, count).await?;
        wait_until_writable(&mut client, round).await?;
        wait_for_stable_free_space(volume).await?;
        anyhow::ensure!(
            nodes[0].is_running(),
            "the node has exited: {}",
            nodes[0].output()
        );
        fitted.push(count);
    }
    // If a snapshot does not fit, the node must report this, and continue once the volume has grown.
    if nodes[0].output().contains("failed to write snapshot; will retry") {
        let output = nodes[0].output();
        anyhow::ensure!(
            output.contains("free up space on the volume"),
            "the log does not mention the cause: {output}"
        );
        volume.grow(1 << 30)?;
    }
    nodes[1].wait_until_writable(HEAL_TIMEOUT).await?;
    anyhow::ensure!(
        nodes[1].is_running(),
        "the second node has exited: {}",
        nodes[1].output()
    );
    Ok(fitted)
}

fn data_id(number: usize) -> String {
    format!("small.{number}")
}

fn config_content(round: usize, number: usize) -> String {
    format!("{round}.{number}.{}", "y".repeat(CONTENT_BYTES))
}

/// Writes until a write is rejected because the volume is full. Returns the number of acknowledged writes.
async fn fill_volume(client: &mut Client, round: usize) -> anyhow::Result<usize> {
    let mut number = 0;
    loop {
        match client
            .publish(&data_id(number), &config_content(round, number))
            .await
        {
            Outcome::Done(()) => number += 1,
            Outcome::Refused(reason) if reason.contains("disk") => return Ok(number),
            other => anyhow::bail!("round {round}, write {number}: {other:?}"),
        }
    }
}

/// Checks a sample of the acknowledged writes, waiting for the node if it is still starting.
async fn check_written_configs(client: &mut Client, round: usize, count: usize) -> anyhow::Result<()> {
    let started = Instant::now();
    for number in (0..count).step_by(count.div_ceil(20)).chain([count - 1]) {
        loop {
            let read = client.get(&data_id(number), true).await;
            if read == Outcome::Done(Some(config_content(round, number))) {
                break;
            }
            let is_starting = !read.is_success() && started.elapsed() < START_TIMEOUT;
            anyhow::ensure!(
                is_starting,
                "round {round}: config {number} does not match what was written: {}",
                format!("{read:?}").chars().take(200).collect::<String>()
            );
            sleep(Duration::from_millis(100)).await;
        }
    }
    Ok(())
}

/// Checks that the full volume has cost no history, and then deletes it as an operator would.
async fn delete_history(client: &mut Client, round: usize, count: usize) -> anyhow::Result<()> {
    for number in [0, count - 1] {
        let entries = client.history_count(&data_id(number)).await;
        anyhow::ensure!(
            entries == Outcome::Done(2),
            "round {round}: the history of config {number} is incomplete: {entries:?}"
        );
    }
    let target = format!("/nacos/v3/console/rnacos/configs/history?beforeMs={}", i64::MAX);
    let trimmed = client.call("DELETE", &target).await;
    anyhow::ensure!(
        matches!(&trimmed, Outcome::Done(reply) if reply.status == 200),
        "round {round}: failed to delete the history: {trimmed:?}"
    );
    Ok(())
}

/// Waits until the free space stops growing. Compactions keep releasing space for several seconds after the last
/// delete.
async fn wait_for_stable_free_space(volume: &SmallVolume) -> anyhow::Result<()> {
    let started = Instant::now();
    let mut free = volume.free_bytes()?;
    while started.elapsed() < RECLAIM_TIMEOUT {
        sleep(Duration::from_secs(3)).await;
        let now = volume.free_bytes()?;
        if now <= free {
            break;
        }
        free = now;
    }
    Ok(())
}

async fn wait_until_writable(client: &mut Client, round: usize) -> anyhow::Result<()> {
    let started = Instant::now();
    loop {
        let written = client.publish("small.again", "1").await;
        if written.is_success() {
            return Ok(());
        }
        anyhow::ensure!(
            started.elapsed() < RECLAIM_TIMEOUT,
            "round {round}: writes are still rejected after all configs were deleted: {written:?}"
        );
        sleep(Duration::from_millis(200)).await;
    }
}
