//! Kills a single node of an older version under full load, and opens its data directory with this version.
//!
//! Under continuous writes, version 0.3 lets up to 100 sorted runs accumulate in the state database before compaction.
//! The node is killed when this backlog is large.

use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use harness::child_process::{ScratchDir, last_log_lines};
use harness::config_generator::ContentGenerator;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::api::{Client, Outcome};
use crate::cluster::START_TIMEOUT;
use crate::data_dir_image::{self, is_quarantined_wal_tail, is_sst_file};
use crate::ledger::{Ledger, WriteOutcome, Writers};
use crate::node::{Node, NodeSpec, POLL_INTERVAL};
use crate::verdict::{Report, log_progress};

/// Number of clients that write large configs as fast as they can.
const WRITERS: u32 = 8;

/// Number of configs that each writer updates round-robin.
const CONFIGS_PER_WRITER: u32 = 16;

const CONTENT_BYTES: usize = 200_000;

/// Number of history entries that the server keeps per config.
const HISTORY_MAX: u32 = 100;

/// Maximum time to write until enough uncompacted SST files have accumulated.
const LOAD_TIMEOUT: Duration = Duration::from_secs(300);

/// Parameters of the crash-then-upgrade scenario.
#[derive(Debug, Clone, clap::Args)]
pub struct CrashUpgradePlan {
    /// Path to the server binary of the older version.
    #[arg(long, value_name = "OLD_BINARY")]
    pub from: PathBuf,
    /// Kill the node when its state has this many table files. Each sorted run has one, of about 8 MiB.
    #[arg(long, default_value_t = 80)]
    pub tables: usize,
}

/// Number of writes to a config. A write without a response may have been applied.
#[derive(Debug, Clone)]
struct WriteCount {
    config: u32,
    times: RangeInclusive<u32>,
}

/// Writes to a node of the older version, and kills it. The new version must then serve all data, both on its first
/// start and after it is killed too.
pub async fn run(server: &Path, scratch: &ScratchDir, plan: &CrashUpgradePlan) -> anyhow::Result<Report> {
    let mut report = Report::new("old-version-crash");
    let mut spec = NodeSpec::cluster(&plan.from, 1, scratch.path())?.remove(0);
    // Raise the write timeout: a busy machine could otherwise cause a timeout, and a client stops at its first one.
    spec.set("RNACOS_WRITE_TIMEOUT_MS", "60000");
    let mut node = Node::new(spec);
    node.start()?;
    node.wait_until_writable(START_TIMEOUT).await?;
    let (address, dir) = (node.spec.address(), node.spec.data.clone());
    let (ledger, contents) = (
        Arc::new(Ledger::default()),
        Arc::new(ContentGenerator::new(1, CONTENT_BYTES)),
    );
    let small = Writers::start(&ledger, &[address], 2, 50.0);
    let large: JoinSet<_> = (0..WRITERS)
        .map(|writer| write_until_failure(address, writer, Arc::clone(&contents)))
        .collect();
    let deadline = Instant::now() + LOAD_TIMEOUT;
    while data_dir_image::count_files(&dir, "state", is_sst_file)? < plan.tables
        && node.is_running()
        && Instant::now() < deadline
    {
        sleep(POLL_INTERVAL * 5).await;
    }
    // On a full volume the server drops its history, which would look like data loss.
    anyhow::ensure!(
        node.is_running() && !node.output().contains("volume is nearly full"),
        "the older node exited, or its volume is full; output:\n{}",
        last_log_lines(&node.output())
    );
    node.kill()?;
    small.stop().await;
    let written = large.join_all().await.concat();
    let tables = data_dir_image::count_files(&dir, "state", is_sst_file)?;
    report.add_measurement("state SST files when the node was killed", tables);
    report.add_measurement(
        "large writes",
        written.iter().map(|written| written.times.start()).sum::<u32>(),
    );
    report.mark_incomplete_unless(tables >= plan.tables, || {
        format!(
            "only {tables} of the required {} SST files were created",
            plan.tables
        )
    });
    report.mark_incomplete_unless(ledger.count_with_outcome(WriteOutcome::Done) > 0, || {
        "no small write was acknowledged".to_owned()
    });
    node.spec.server = server.to_owned();
    start_and_verify_twice(node, &ledger, &written, &contents, report).await
}

/// Starts the node, verifies all writes, and kills it; then repeats this once.
async fn start_and_verify_twice(
    mut node: Node,
    ledger: &Arc<Ledger>,
    written: &[WriteCount],
    contents: &ContentGenerator,
    mut report: Report,
) -> anyhow::Result<Report> {
    let (address, dir) = (node.spec.address(), node.spec.data.clone());
    for start in ["first", "second"] {
        node.start()?;
        match node.wait_until_writable(START_TIMEOUT * 2).await {
            Ok(took) => log_progress(format!("the {start} start took {} ms", took.as_millis())),
            Err(error) => {
                report.add_violation(format!("the {start} start: {error:#}"));
                return Ok(report);
            }
        }
        ledger.verify_on_nodes(&[address], &mut report).await;
        let mut client = node.client(START_TIMEOUT);
        for written in written {
            let key = data_id(written.config);
            let found = (client.get(&key, false).await, client.history_count(&key).await);
            if let Err(wrong) = check_config(written, contents, found) {
                report.add_violation(format!("after the {start} start, {key}: {wrong}"));
            }
        }
        report.add_measurement(
            &format!("SST files after the {start} start"),
            data_dir_image::count_files(&dir, "state", is_sst_file)?,
        );
        node.kill()?;
    }
    for name in data_dir_image::quarantined_names(&dir)?
        .iter()
        .filter(|name| !is_quarantined_wal_tail(name))
    {
        report.add_violation(format!("{name} was quarantined in aside/"));
    }
    Ok(report)
}

fn data_id(config: u32) -> String {
    format!("large.{config}")
}

/// Writes the configs of one client round-robin, until a write fails.
async fn write_until_failure(
    address: SocketAddr,
    writer: u32,
    contents: Arc<ContentGenerator>,
) -> Vec<WriteCount> {
    let mut client = Client::new(address, START_TIMEOUT);
    let configs = writer * CONFIGS_PER_WRITER..(writer + 1) * CONFIGS_PER_WRITER;
    let mut all: Vec<WriteCount> = configs
        .map(|config| WriteCount { config, times: 0..=0 })
        .collect();
    for turn in (0..all.len()).cycle() {
        let WriteCount { config, times } = &mut all[turn];
        let (version, mut bytes) = (times.end() + 1, Vec::new());
        contents.write(*config, version, &mut bytes);
        match client
            .publish(&data_id(*config), &String::from_utf8_lossy(&bytes))
            .await
        {
            Outcome::Done(()) => *times = version..=version,
            Outcome::Refused(_) if client.connect().await.is_ok() => sleep(POLL_INTERVAL).await,
            Outcome::Refused(_) => break,
            Outcome::Unknown(_) => {
                *times = version - 1..=version;
                break;
            }
        }
    }
    all
}

/// Checks that a config has the content of its last acknowledged write or of the write in flight, and that its history
/// matches.
fn check_config(
    written: &WriteCount,
    contents: &ContentGenerator,
    found: (Outcome<Option<String>>, Outcome<u64>),
) -> Result<(), String> {
    let (Outcome::Done(text), Outcome::Done(history)) = found else {
        return Err(format!("cannot be read: {:.300}", format!("{found:?}")));
    };
    let is_version = |version: &u32| match &text {
        Some(text) => contents.matches(written.config, *version, text.as_bytes()),
        None => *version == 0,
    };
    let Some(version) = written.times.clone().find(is_version) else {
        let text = text.unwrap_or_default();
        return Err(format!(
            "the config was written {:?} times, but its content is \"{text:.30}\"",
            written.times
        ));
    };
    if history != u64::from(version.min(HISTORY_MAX)) {
        return Err(format!(
            "the config has version {version}, but {history} history entries"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stale_content_missing_config_and_short_history_are_violations() {
        let contents = ContentGenerator::new(1, 100);
        let written = WriteCount {
            config: 7,
            times: 3..=4,
        };
        let is_right = |version: Option<u32>, history| {
            let text = version.map(|version| {
                let mut bytes = Vec::new();
                contents.write(7, version, &mut bytes);
                String::from_utf8(bytes).expect("text")
            });
            check_config(&written, &contents, (Outcome::Done(text), Outcome::Done(history))).is_ok()
        };
        assert!(is_right(Some(3), 3) && is_right(Some(4), 4));
        assert!(!is_right(Some(2), 2) && !is_right(Some(5), 5) && !is_right(None, 0));
        assert!(!is_right(Some(4), 3));
    }
}
