//! Tests first starts with empty data directories on a busy machine: every server must return the writes that it
//! acknowledged.
//!
//! r-nacos 0.8.8 can acknowledge writes after a first start on a busy machine and then return none of them.

use std::path::Path;
use std::time::Duration;

use harness::child_process::ScratchDir;
use harness::procfs;
use tokio::time::Instant;

use crate::api::{Client, Outcome};
use crate::cluster::START_TIMEOUT;
use crate::cpu_load::BackgroundLoad;
use crate::node::{Node, NodeSpec};
use crate::verdict::{DurationSamples, Report, log_progress};

/// Number of configs published after each server start.
const WRITES_PER_START: usize = 20;

/// Timeout of a request on a busy machine.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Starts `count` servers one after another, each with an empty data directory and while the load average is above
/// `bound`. Each must serve all acknowledged writes immediately, and again after restarts by SIGKILL and by SIGTERM.
pub async fn run(
    server: &Path,
    scratch: &ScratchDir,
    count: usize,
    load: &str,
    bound: f64,
) -> anyhow::Result<Report> {
    let mut report = Report::new("first-starts");
    let _load = BackgroundLoad::start(load, scratch.path())?;
    let (mut first_writes, mut ends) = (DurationSamples::default(), DurationSamples::default());
    let mut lowest_load = f64::INFINITY;
    let mut right = 0;
    for round in 1..=count {
        if load != "none" && !BackgroundLoad::wait_for_load_average(bound).await? {
            report.mark_incomplete(format!("the load average did not rise above {bound}"));
            break;
        }
        lowest_load = lowest_load.min(procfs::load_average()?);
        let spec = NodeSpec::on_free_ports(server, 1, scratch.path().join(format!("start{round}")))?;
        let mut node = Node::new(spec);
        match check_first_start(&mut node).await {
            Ok((first_write, end)) => {
                first_writes.add(first_write);
                ends.add(end);
                right += 1;
            }
            Err(error) => report.add_violation(format!("start {round}: {error:#}")),
        }
        node.kill()?;
        log_progress(format!(
            "start {round} of {count}: {right} passed, load average {:.1}",
            procfs::load_average()?
        ));
        std::fs::remove_dir_all(&node.spec.directory)?;
    }
    report.add_measurement(
        "server starts that served all acknowledged writes",
        format!("{right} of {count}"),
    );
    report.add_measurement("time from startup to the first acknowledged write", &first_writes);
    report.add_measurement("time from SIGTERM to exit", &ends);
    report.add_measurement(
        "lowest load average at server startup",
        format!("{lowest_load:.1}"),
    );
    report.mark_incomplete_unless(right > 0, || "no start succeeded".to_owned());
    Ok(report)
}

/// Tests one first start. Returns the time until the first acknowledged write, and the time from SIGTERM to exit.
async fn check_first_start(node: &mut Node) -> anyhow::Result<(Duration, Duration)> {
    node.start()?;
    let taken = node.wait_until_writable(START_TIMEOUT).await?;
    let mut client = node.client(REQUEST_TIMEOUT);
    for number in 0..WRITES_PER_START {
        let published = client
            .publish(&format!("first.{number}"), &config_content(number))
            .await;
        anyhow::ensure!(published.is_success(), "publish {number}: {published:?}");
    }
    read_back(&mut client, "immediately after the write").await?;
    node.kill()?;
    node.start()?;
    node.wait_until_writable(START_TIMEOUT).await?;
    read_back(&mut node.client(REQUEST_TIMEOUT), "after kill -9").await?;
    let asked = Instant::now();
    let ended = node.terminate(Duration::from_secs(30)).await?;
    let end = asked.elapsed();
    anyhow::ensure!(ended.is_some(), "the server did not exit within 30 s of SIGTERM");
    node.start()?;
    node.wait_until_writable(START_TIMEOUT).await?;
    read_back(&mut node.client(REQUEST_TIMEOUT), "after SIGTERM").await?;
    Ok((taken, end))
}

fn config_content(number: usize) -> String {
    format!("test config content {number}")
}

async fn read_back(client: &mut Client, when: &str) -> anyhow::Result<()> {
    for number in 0..WRITES_PER_START {
        let found = client.get(&format!("first.{number}"), false).await;
        anyhow::ensure!(
            found == Outcome::Done(Some(config_content(number))),
            "read {number} {when}: {found:?}"
        );
    }
    Ok(())
}
