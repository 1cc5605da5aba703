//! Kills a single node of an older version under full load, and opens its data directory with this version.
//!
//! Version 0.3 lets up to 100 sorted runs of the state wait for compaction while writes keep arriving. The node is
//! killed when many are waiting.

use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use loadtest::content::Contents;
use loadtest::process::Scratch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::api::{Client, Outcome};
use crate::cluster::{Cluster, START_PATIENCE};
use crate::image::{self, is_end_of_journal, is_table};
use crate::ledger::{Ledger, Said, Writers};
use crate::node::{Node, POLL, tail};
use crate::verdict::{Report, tell};

/// Number of clients that write large configs as fast as they can.
const WRITERS: u32 = 8;

/// Number of configs that each writer updates round-robin.
const CONFIGS_EACH: u32 = 16;

const CONTENT_BYTES: usize = 200_000;

/// Number of history entries that the server keeps per config.
const HISTORY_MAX: u32 = 100;

/// Maximum time for the sorted runs to accumulate.
const LOAD_LASTS: Duration = Duration::from_secs(300);

/// Parameters of the scenario.
#[derive(Debug, Clone, clap::Args)]
pub struct Plan {
    /// Binary of the older version.
    #[arg(long, value_name = "OLD_BINARY")]
    pub from: PathBuf,
    /// Kill the node when its state has this many table files. Each sorted run has one, of about 8 MiB.
    #[arg(long, default_value_t = 80)]
    pub tables: usize,
}

/// Number of writes to a config. A write without a response may have been applied.
#[derive(Debug, Clone)]
struct Written {
    config: u32,
    times: RangeInclusive<u32>,
}

/// Fills and kills the older node. The new version must serve all data, both immediately and after it is killed itself.
pub async fn run(server: &Path, scratch: &Scratch, plan: &Plan) -> anyhow::Result<Report> {
    let mut report = Report::new("old-crash");
    let mut spec = Cluster::specs(&plan.from, 1, scratch.path())?.remove(0);
    // A client stops after a write without a response, so a busy machine must not cause one.
    spec.extra
        .push(("RNACOS_WRITE_TIMEOUT_MS".into(), "60000".into()));
    let mut node = Node::new(spec);
    node.start()?;
    node.wait_until_it_writes(START_PATIENCE).await?;
    let (address, folder) = (node.spec.address(), node.spec.data.clone());
    let (ledger, contents) = (
        Arc::new(Ledger::default()),
        Arc::new(Contents::new(1, CONTENT_BYTES)),
    );
    let small = Writers::start(&ledger, &[address], 2, 50.0);
    let large: JoinSet<_> = (0..WRITERS)
        .map(|writer| write(address, writer, Arc::clone(&contents)))
        .collect();
    let deadline = Instant::now() + LOAD_LASTS;
    while image::count(&folder, "state", is_table)? < plan.tables && node.runs() && Instant::now() < deadline
    {
        sleep(POLL * 5).await;
    }
    // On a full volume the server drops its history, which would look like data loss.
    anyhow::ensure!(
        node.runs() && !node.said().contains("volume is nearly full"),
        "the older node exited, or its volume is full; output:\n{}",
        tail(&node.said())
    );
    node.kill()?;
    small.stop().await;
    let written = large.join_all().await.concat();
    let tables = image::count(&folder, "state", is_table)?;
    report.figure("state tables at the time of the kill", tables);
    report.figure(
        "large writes",
        written.iter().map(|written| written.times.start()).sum::<u32>(),
    );
    report.demand(tables >= plan.tables, || {
        format!("only {tables} of {} tables were created", plan.tables)
    });
    report.demand(ledger.count(Said::Done) > 0, || {
        "no small write was acknowledged".to_owned()
    });
    node.spec.server = server.to_owned();
    open_twice(node, &ledger, &written, &contents, report).await
}

/// Starts the node, checks all writes, and kills it again.
async fn open_twice(
    mut node: Node,
    ledger: &Arc<Ledger>,
    written: &[Written],
    contents: &Contents,
    mut report: Report,
) -> anyhow::Result<Report> {
    let (address, folder) = (node.spec.address(), node.spec.data.clone());
    for start in ["first", "second"] {
        node.start()?;
        match node.wait_until_it_writes(START_PATIENCE * 2).await {
            Ok(took) => tell(format!("the {start} start took {} ms", took.as_millis())),
            Err(error) => {
                report.violate(format!("the {start} start: {error:#}"));
                return Ok(report);
            }
        }
        ledger.check(&[address], &mut report).await;
        let mut client = node.client(START_PATIENCE);
        for written in written {
            let key = key(written.config);
            let found = (client.get(&key, false).await, client.times_written(&key).await);
            if let Err(wrong) = judge(written, contents, found) {
                report.violate(format!("after the {start} start, {key} {wrong}"));
            }
        }
        report.figure(
            &format!("tables after the {start} start"),
            image::count(&folder, "state", is_table)?,
        );
        node.kill()?;
    }
    for name in image::names_aside(&folder)?
        .iter()
        .filter(|name| !is_end_of_journal(name))
    {
        report.violate(format!("{name} was quarantined in aside/"));
    }
    Ok(report)
}

fn key(config: u32) -> String {
    format!("large.{config}")
}

/// Writes the configs of one client round-robin, until a write fails.
async fn write(address: SocketAddr, writer: u32, contents: Arc<Contents>) -> Vec<Written> {
    let mut client = Client::new(address, START_PATIENCE);
    let configs = writer * CONFIGS_EACH..(writer + 1) * CONFIGS_EACH;
    let mut all: Vec<Written> = configs.map(|config| Written { config, times: 0..=0 }).collect();
    for turn in (0..all.len()).cycle() {
        let Written { config, times } = &mut all[turn];
        let (version, mut bytes) = (times.end() + 1, Vec::new());
        contents.write(*config, version, &mut bytes);
        match client
            .publish(&key(*config), &String::from_utf8_lossy(&bytes))
            .await
        {
            Outcome::Done(()) => *times = version..=version,
            Outcome::Refused(_) if client.connect().await.is_ok() => sleep(POLL).await,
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
fn judge(
    written: &Written,
    contents: &Contents,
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
            "was written {:?} times, and reads \"{text:.30}\"",
            written.times
        ));
    };
    if history != u64::from(version.min(HISTORY_MAX)) {
        return Err(format!(
            "has version {version}, but {history} changes in its history"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_text_a_missing_one_and_a_short_history_are_wrong() {
        let contents = Contents::new(1, 100);
        let written = Written {
            config: 7,
            times: 3..=4,
        };
        let is_right = |version: Option<u32>, history| {
            let text = version.map(|version| {
                let mut bytes = Vec::new();
                contents.write(7, version, &mut bytes);
                String::from_utf8(bytes).expect("text")
            });
            judge(&written, &contents, (Outcome::Done(text), Outcome::Done(history))).is_ok()
        };
        assert!(is_right(Some(3), 3) && is_right(Some(4), 4));
        assert!(!is_right(Some(2), 2) && !is_right(Some(5), 5) && !is_right(None, 0));
        assert!(!is_right(Some(4), 3));
    }
}
