//! Tests a node whose disk becomes nearly full and is then freed again.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use tokio::time::{Instant, sleep};

use super::{CaseEnvironment, CaseOutcome, missing_keywords, publish_and_get_response};
use crate::api::{Outcome, Reply};
use crate::cluster::START_TIMEOUT;
use crate::disk::SmallVolume;
use crate::node::{Node, POLL_INTERVAL};

/// Size of the disk. The default reserve is a tenth of it.
const DISK_BYTES: u64 = 1 << 30;

/// Free space left on the nearly full disk: below the reserved minimum, but enough for the server to keep running.
const REMAINING_FREE_BYTES: u64 = 24 << 20;

/// Maximum time until a server notices that the disk is full, or has been freed.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(15);

/// Keywords that the error response must contain.
const EXPECTED_KEYWORDS: [&str; 2] = ["space|disk", "free|RNACOS_DISK_RESERVE|free up space|delete"];

/// Fills the disk while a node runs. The node must reject writes with an explanation, continue to serve reads, and keep
/// running. After the space is freed, it must accept writes again without a restart, and no data may be lost.
pub(super) async fn run(ground: &CaseEnvironment<'_>) -> anyhow::Result<CaseOutcome> {
    let mut node = ground.create_node("node", 1)?;
    let disk = match SmallVolume::mount(ground.directory.join("disk"), DISK_BYTES) {
        Ok(disk) => disk,
        Err(error) => {
            return Ok(CaseOutcome::Unsupported(format!(
                "failed to mount a tmpfs: {error:#}"
            )));
        }
    };
    node.spec.data = disk.path().join("db");
    let shown = fill_and_free_disk(&mut node, &disk).await;
    // The process must exit first, since a disk in use cannot be unmounted.
    node.kill()?;
    drop(disk);
    shown
}

async fn fill_and_free_disk(node: &mut Node, disk: &SmallVolume) -> anyhow::Result<CaseOutcome> {
    node.start()?;
    node.wait_until_writable(START_TIMEOUT).await?;
    let mut client = node.client(Duration::from_secs(10));
    anyhow::ensure!(
        client.publish("full", "before").await.is_success(),
        "the write before filling the disk failed"
    );

    let filler = fill_disk(disk)?;
    let (status, body) = publish_until_expected_response(node, |reply| reply.status != 200)
        .await
        .context("writes are still accepted with a full disk")?;
    let missing = missing_keywords(&body, &EXPECTED_KEYWORDS);
    anyhow::ensure!(
        missing.is_empty(),
        "the error response ({status}) does not mention {missing:?}: {body}"
    );
    let read = client.get("full", false).await;
    anyhow::ensure!(
        read == Outcome::Done(Some("before".to_owned())),
        "reads fail with a full disk: {read:?}"
    );
    anyhow::ensure!(node.is_running(), "the node exited: {}", node.output());

    fs::remove_file(filler)?;
    publish_until_expected_response(node, |reply| reply.status == 200)
        .await
        .context("writes are still rejected after disk space was freed")?;
    let read = client.get("full", true).await;
    anyhow::ensure!(
        read == Outcome::Done(Some("before".to_owned())),
        "the read does not return the earlier write: {read:?}"
    );
    Ok(CaseOutcome::Output(format!("HTTP {status}: {body}")))
}

fn fill_disk(disk: &SmallVolume) -> anyhow::Result<PathBuf> {
    let path = disk.path().join("filler");
    write_zeros(&path, disk.free_bytes()?.saturating_sub(REMAINING_FREE_BYTES))?;
    Ok(path)
}

fn write_zeros(path: &Path, bytes: u64) -> anyhow::Result<()> {
    let mut file = File::create(path)?;
    let block = vec![0_u8; 1 << 20];
    for _ in 0..bytes / (1 << 20) {
        file.write_all(&block)?;
    }
    Ok(())
}

/// Publishes repeatedly until the server returns the expected response. Returns its status and body.
async fn publish_until_expected_response(
    node: &Node,
    wanted: impl Fn(&Reply) -> bool,
) -> anyhow::Result<(u16, String)> {
    let deadline = Instant::now() + DETECTION_TIMEOUT;
    let mut number = 0;
    loop {
        number += 1;
        match publish_and_get_response(node, &format!("full.{number}"), "another").await {
            Outcome::Done(reply) if wanted(&reply) => return Ok((reply.status, reply.body)),
            last if Instant::now() > deadline => {
                anyhow::bail!("after {} s: {last:?}", DETECTION_TIMEOUT.as_secs())
            }
            _ => sleep(POLL_INTERVAL).await,
        }
    }
}
