//! Corrupts one byte in the middle of a single node's log.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use tokio::time::{Instant, sleep};

use super::{
    CaseEnvironment, CaseOutcome, ERROR_REPORT_TIMEOUT, missing_keywords, publish_and_get_response,
    warning_and_error_lines,
};
use crate::api::{Outcome, Reply};
use crate::cluster::START_TIMEOUT;
use crate::node::{Node, POLL_INTERVAL};

/// Number of writes in the log. It is large enough that the middle of the log is far from both ends.
const WRITES_BEFORE_CORRUPTION: usize = 200;

/// Keywords that the message must contain: a term for corruption, and the command that inspects it.
const EXPECTED_KEYWORDS: [&str; 2] = ["rnacos recover", "damage|corrupt|suspect|checksum"];

/// Writes configs, kills the node, corrupts one byte in the middle of the WAL file, and restarts the node.
/// The node must either fail to start or reject writes, and must name the recovery command. It must never
/// serve a truncated log as if it were complete.
pub(super) async fn corrupt_log(ground: &CaseEnvironment<'_>) -> anyhow::Result<CaseOutcome> {
    let mut node = ground.create_node("node", 1)?;
    node.start()?;
    node.wait_until_writable(START_TIMEOUT).await?;
    let mut client = node.client(Duration::from_secs(10));
    for number in 0..WRITES_BEFORE_CORRUPTION {
        let written = client
            .publish(&format!("damage.{number}"), &config_content(number))
            .await;
        anyhow::ensure!(written.is_success(), "write {number}: {written:?}");
    }
    // The recorded fsync position catches up with the log within a second. The node is killed only after that, since
    // corruption beyond that position cannot always be detected.
    sleep(Duration::from_millis(1500)).await;
    node.kill()?;
    let journal = largest_wal_file(&node.spec.data.join("wal"))?;
    let at = flip_middle_byte(&journal)?;
    node.start()?;
    let words = wait_for_corruption_report(&mut node).await;
    let words =
        words.with_context(|| format!("after flipping a byte at offset {at} of {}", journal.display()))?;
    Ok(CaseOutcome::Output(words))
}

fn config_content(number: usize) -> String {
    format!("content {number} that must not silently vanish")
}

/// Watches the node until it exits or reports the corruption. Fails as soon as it acknowledges a write.
async fn wait_for_corruption_report(node: &mut Node) -> anyhow::Result<String> {
    let deadline = Instant::now() + ERROR_REPORT_TIMEOUT;
    loop {
        let ended = node.exit_status()?;
        anyhow::ensure!(
            !ended.is_some_and(|status| status.success()),
            "the server exited with code 0, expected a failure:\n{}",
            node.output()
        );
        if ended.is_none() {
            match publish_and_get_response(node, "damage.new", "must be rejected").await {
                Outcome::Done(Reply { status: 200, .. }) => {
                    anyhow::bail!("the node accepted a write with a corrupt log:\n{}", node.output())
                }
                Outcome::Done(Reply { status, body })
                    if missing_keywords(&body, &EXPECTED_KEYWORDS[..1]).is_empty() =>
                {
                    return Ok(format!(
                        "HTTP {status}: {body}\n{}",
                        warning_and_error_lines(&node.output())
                    ));
                }
                _ => {}
            }
        }
        if missing_keywords(&node.output(), &EXPECTED_KEYWORDS).is_empty() && ended.is_some() {
            return Ok(warning_and_error_lines(&node.output()));
        }
        if ended.is_some() || Instant::now() > deadline {
            let missing = missing_keywords(&node.output(), &EXPECTED_KEYWORDS);
            anyhow::ensure!(
                missing.is_empty(),
                "the error message does not mention {missing:?}:\n{}",
                node.output()
            );
            return Ok(warning_and_error_lines(&node.output()));
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn largest_wal_file(wal: &Path) -> anyhow::Result<PathBuf> {
    let mut found = None;
    for entry in fs::read_dir(wal).with_context(|| format!("failed to read {}", wal.display()))? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "jnl") {
            let used = used_bytes(&fs::read(&path)?);
            if found.as_ref().is_none_or(|(max, _)| used > *max) {
                found = Some((used, path));
            }
        }
    }
    found
        .map(|(_, path)| path)
        .with_context(|| format!("no journal in {}", wal.display()))
}

/// Returns the used length of a WAL file. WAL files are preallocated, and everything after the last non-zero byte is
/// unused.
fn used_bytes(bytes: &[u8]) -> usize {
    bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1)
}

fn flip_middle_byte(journal: &Path) -> anyhow::Result<usize> {
    let mut bytes = fs::read(journal)?;
    let at = used_bytes(&bytes) / 2;
    anyhow::ensure!(at > 0, "{} is empty", journal.display());
    bytes[at] ^= 0x40;
    fs::write(journal, bytes)?;
    Ok(at)
}
