//! Kills the leader at the scheduled time of a change.
//!
//! Each round publishes a config, and schedules new content for a time in the near future. The leader is killed around
//! that time: before it proposes the change, while the change is in flight, or just after. The next leader publishes
//! any change that is still pending. The config history shows how many times the change was published.
//!
//! With `clocks`, the nodes have skewed clocks (libfaketime). A leader whose clock is behind publishes later.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use harness::child_process::ScratchDir;
use harness::config_generator::SeededRng;
use tokio::time::{Instant, sleep};

use crate::api::{Client, GROUP, Outcome, Reply, md5_hex};
use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::node::{NodeSpec, POLL_INTERVAL};
use crate::verdict::{Report, log_progress};

/// How far in the future each release is scheduled.
const SCHEDULE_DELAY: Duration = Duration::from_millis(1_500);

/// Maximum offset of the leader kill from the scheduled time, in either direction. The leader publishes within a few
/// milliseconds.
const KILL_JITTER_MS: u64 = 50;

/// A change delayed by more than this must have been published by the next leader, since an election takes longer than
/// this.
const FAILOVER_THRESHOLD_MS: i64 = 200;

const INITIAL_CONTENT: &str = "before";
const SCHEDULED_CONTENT: &str = "after";

/// Parameters of the scheduled release failover scenario.
#[derive(Debug, Clone)]
pub struct ScheduledReleasePlan {
    /// Number of times to kill the leader.
    pub count: usize,
    /// Maximum clock skew between the nodes.
    pub clocks: Duration,
    /// Path to `libfaketime.so.1`, used if the clocks are skewed.
    pub library: PathBuf,
    /// Seed for the timing of the kills.
    pub seed: u64,
}

/// Kills the leader `count` times at a scheduled time. Each change must be published exactly once.
pub async fn run(server: &Path, scratch: &ScratchDir, plan: ScheduledReleasePlan) -> anyhow::Result<Report> {
    let mut report = Report::new("scheduled-release");
    report.add_measurement("seed", plan.seed);
    let mut specs = NodeSpec::cluster(server, 3, scratch.path())?;
    let offsets: Vec<Duration> = (0..3).map(|place| plan.clocks * place / 2).collect();
    for spec in &mut specs {
        // Disable console authentication, because the test schedules changes through the console API.
        let open = ("RNACOS_ENABLE_CONSOLE_AUTH".to_owned(), "false".to_owned());
        spec.extra.push(open);
    }
    if !plan.clocks.is_zero() {
        anyhow::ensure!(
            plan.library.exists(),
            "{} is missing: install the Debian package faketime, or specify the library with --library",
            plan.library.display()
        );
        for (spec, offset) in specs.iter_mut().zip(&offsets) {
            let preloaded = plan.library.to_string_lossy().into_owned();
            spec.extra.extend([
                ("LD_PRELOAD".to_owned(), preloaded),
                ("FAKETIME".to_owned(), format!("+{}", offset.as_secs_f64())),
                ("FAKETIME_DONT_FAKE_MONOTONIC".to_owned(), "1".to_owned()),
            ]);
        }
    }
    let mut cluster = Cluster::bootstrap(specs).await?;
    let mut rng = SeededRng::new(plan.seed);
    let mut moments = Vec::new();
    for round in 1..=plan.count {
        match kill_at_scheduled_time(&mut cluster, &offsets, round, &mut rng).await {
            Ok((at, reported)) => {
                log_progress(format!("kill {round} of {}: {reported}", plan.count));
                moments.push(i64::try_from(at.as_millis())?);
            }
            Err(error) => {
                report.add_violation(format!("kill {round}: {error:#}"));
                break;
            }
        }
    }
    let killed = moments.len();
    report.add_measurement("leaders killed at the scheduled time", killed);
    if let Err(error) = cluster.wait_until_converged(HEAL_TIMEOUT).await {
        report.add_violation(format!("after the last kill: {error:#}"));
    }
    for address in cluster.addresses() {
        let mut client = Client::new(address, Duration::from_secs(5));
        for round in 1..=killed {
            let (key, wanted) = (
                round_data_id(round),
                Outcome::Done(Some(SCHEDULED_CONTENT.to_owned())),
            );
            let (text, times) = (client.get(&key, true).await, client.history_count(&key).await);
            if text != wanted || times != Outcome::Done(2) {
                report.add_violation(format!("{address}: {key} is {text:?}, with {times:?} changes"));
            }
        }
    }
    report.mark_incomplete_unless(killed == plan.count, || {
        format!("only {killed} of {} kills", plan.count)
    });
    if plan.clocks.is_zero() {
        let mut client = cluster.nodes[0].client(Duration::from_secs(30));
        check_kill_timing(&mut client, &moments, &mut report).await?;
    }
    Ok(report)
}

/// Checks that some leaders were killed before publishing the change, and some after.
async fn check_kill_timing(client: &mut Client, moments: &[i64], report: &mut Report) -> anyhow::Result<()> {
    let mut by_next = 0;
    for (at_ms, round) in moments.iter().zip(1..) {
        let published_ms = publish_time_ms(client, &round_data_id(round)).await?;
        by_next += usize::from(published_ms - at_ms > FAILOVER_THRESHOLD_MS);
    }
    report.add_measurement("scheduled changes published by the next leader", by_next);
    let least = moments.len() / 10;
    report.mark_incomplete_unless((least..=moments.len() - least).contains(&by_next), || {
        "the kills were nearly all before, or nearly all after, the scheduled publish".to_owned()
    });
    Ok(())
}

/// When a change was published, according to the audit log.
async fn publish_time_ms(client: &mut Client, key: &str) -> anyhow::Result<i64> {
    let target = format!("/nacos/v3/console/rnacos/audit?action=proposal.publish&target={key}%20proposal");
    let Outcome::Done(Reply { status: 200, body }) = client.call("GET", &target).await else {
        anyhow::bail!("failed to read the audit log");
    };
    let body: serde_json::Value = serde_json::from_str(&body)?;
    let published = body["data"]["items"][0]["atMs"].as_i64();
    published.with_context(|| format!("{key} is missing from the audit log: {body}"))
}

fn round_data_id(round: usize) -> String {
    format!("planned-{round}")
}

async fn kill_at_scheduled_time(
    cluster: &mut Cluster,
    offsets: &[Duration],
    round: usize,
    rng: &mut SeededRng,
) -> anyhow::Result<(Duration, String)> {
    let (key, leader) = (round_data_id(round), cluster.wait_for_leader(HEAL_TIMEOUT).await?);
    let mut client = cluster.nodes[leader].client(Duration::from_secs(5));
    let published = client.publish(&key, INITIAL_CONTENT).await;
    anyhow::ensure!(
        published.is_success(),
        "failed to publish the initial content: {published:?}"
    );
    let (now, moment) = (SystemTime::now(), Instant::now() + SCHEDULE_DELAY);
    let at = now.duration_since(UNIX_EPOCH)? + SCHEDULE_DELAY + offsets[leader];
    schedule_change(&mut client, &key, at).await?;
    let around_ms = rng.next_in_range(0, 2 * KILL_JITTER_MS);
    tokio::time::sleep_until(
        moment + Duration::from_millis(around_ms) - Duration::from_millis(KILL_JITTER_MS),
    )
    .await;
    cluster.nodes[leader].send_sigkill()?;
    let killed = Instant::now();
    let survivor = (leader + 1) % cluster.nodes.len();
    let timeout = HEAL_TIMEOUT + offsets.iter().copied().max().unwrap_or_default();
    let mut other = cluster.nodes[survivor].client(Duration::from_secs(5));
    while other.get(&key, true).await != Outcome::Done(Some(SCHEDULED_CONTENT.to_owned())) {
        anyhow::ensure!(
            killed.elapsed() < timeout,
            "the scheduled change was not published within {} s",
            timeout.as_secs()
        );
        sleep(POLL_INTERVAL).await;
    }
    let taken = killed.elapsed();
    cluster.nodes[leader].kill()?;
    cluster.nodes[leader].start()?;
    cluster.nodes[leader].wait_until_writable(START_TIMEOUT).await?;
    let around = i128::from(around_ms) - i128::from(KILL_JITTER_MS);
    let reported = format!(
        "killed node {} {around} ms after the scheduled time; the change was published {} ms later",
        leader + 1,
        taken.as_millis()
    );
    Ok((at, reported))
}

async fn schedule_change(client: &mut Client, key: &str, at: Duration) -> anyhow::Result<()> {
    let change = serde_json::json!({
        "groupName": GROUP, "dataId": key, "content": SCHEDULED_CONTENT, "md5": md5_hex(INITIAL_CONTENT),
    });
    let body = serde_json::json!({"changes": [change], "atMs": u64::try_from(at.as_millis())?}).to_string();
    let request = format!(
        "POST /nacos/v3/console/rnacos/proposals HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n{body}",
        body.len()
    );
    match client.send(request.as_bytes()).await {
        Outcome::Done(Reply { status: 200, .. }) => Ok(()),
        other => anyhow::bail!("failed to schedule the change: {other:?}"),
    }
}
