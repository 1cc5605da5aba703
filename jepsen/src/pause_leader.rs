//! Pauses the leader with SIGSTOP for 9 s while requests are queued on it, then resumes it with SIGCONT.
//!
//! During the pause the other nodes elect a new leader. When the old leader resumes, it briefly still acts as the
//! leader, and has requests in its socket buffers. Every write that it then acknowledges must survive. Its responses to
//! linearizable reads must not be older than the writes that the new leader acknowledged in the meantime.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use harness::child_process::ScratchDir;
use tokio::time::{Instant, sleep};

use crate::api::{Client, Outcome};
use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::ledger::{Ledger, WriteOutcome, Writers, time_to_first_acknowledged_write};
use crate::verdict::{Report, log_progress};

/// Number of writes queued on the paused leader. Each uses its own connection, opened before the pause.
const QUEUED_WRITES: usize = 32;

/// Number of clients that write to all nodes during the whole test.
const WRITERS: usize = 16;

/// Number of linearizable reads queued on the paused leader.
const QUEUED_READS: usize = 8;

/// Data ID of the config that is read from the paused leader.
const QUEUED_READ_DATA_ID: &str = "pause.register";

/// Timeout of a queued request: longer than the longest pause.
const QUEUED_REQUEST_TIMEOUT: Duration = Duration::from_secs(90);

/// Maximum duration of a pause. A pause lasts until a new leader has accepted a write, even if a shorter one was
/// requested.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// Results of all rounds.
#[derive(Debug, Default)]
struct RoundTotals {
    acknowledged_late: usize,
    refused_late: usize,
    fresh_reads: usize,
    new_leaders: usize,
}

/// Pauses the leader `rounds` times, each time for the duration `pause`.
pub async fn run(
    server: &Path,
    scratch: &ScratchDir,
    rounds: usize,
    pause: Duration,
) -> anyhow::Result<Report> {
    let mut report = Report::new("pause-leader");
    let mut cluster = Cluster::start_on_loopback(server, 3, scratch.path()).await?;
    let addresses = cluster.addresses();
    let ledger = Arc::new(Ledger::default());
    let writers = Writers::start(&ledger, &addresses, WRITERS, 50.0);
    let mut tally = RoundTotals::default();
    for round in 1..=rounds {
        if let Err(error) = run_round(&mut cluster, &ledger, round, pause, &mut tally, &mut report).await {
            report.add_violation(format!("round {round}: {error:#}"));
            break;
        }
        log_progress(format!("round {round} of {rounds}: {tally:?}"));
    }
    writers.stop().await;
    ledger.wait_for_pending_writes().await;
    check_before_and_after_restart(&mut cluster, &ledger, &mut report).await?;
    report.add_measurement(
        "rounds in which a new leader replaced the paused one",
        format!("{} of {rounds}", tally.new_leaders),
    );
    report.add_measurement(
        "queued writes acknowledged after the leader resumed",
        tally.acknowledged_late,
    );
    report.add_measurement(
        "writes to the paused leader that were not acknowledged",
        tally.refused_late,
    );
    report.add_measurement(
        "linearizable reads served after the leader resumed",
        tally.fresh_reads,
    );
    report.mark_incomplete_unless(tally.new_leaders == rounds, || {
        "in at least one round, no new leader accepted a write during the pause".to_owned()
    });
    let answered = tally.acknowledged_late + tally.refused_late;
    report.mark_incomplete_unless(answered > 0, || {
        "no write sent to the paused leader received a response".to_owned()
    });
    Ok(report)
}

/// Checks all writes now, and again after all nodes were restarted.
async fn check_before_and_after_restart(
    cluster: &mut Cluster,
    ledger: &Arc<Ledger>,
    report: &mut Report,
) -> anyhow::Result<()> {
    for when in ["after the last pause", "after restarting all nodes"] {
        if let Err(error) = cluster.wait_until_converged(HEAL_TIMEOUT).await {
            report.add_violation(format!("{when}: {error:#}"));
        }
        ledger.verify_on_nodes(&cluster.addresses(), report).await;
        if when == "after the last pause" {
            for node in &mut cluster.nodes {
                node.kill()?;
            }
            cluster.restart_and_resume_all(START_TIMEOUT).await?;
        }
    }
    Ok(())
}

async fn run_round(
    cluster: &mut Cluster,
    ledger: &Arc<Ledger>,
    round: usize,
    pause: Duration,
    tally: &mut RoundTotals,
    report: &mut Report,
) -> anyhow::Result<()> {
    let leader = cluster.wait_for_leader(HEAL_TIMEOUT).await?;
    let address = cluster.nodes[leader].spec.address();
    let survivors: Vec<_> = cluster
        .addresses()
        .into_iter()
        .enumerate()
        .filter(|(place, _)| *place != leader)
        .collect();
    let mut clients = Vec::new();
    for _ in 0..QUEUED_WRITES + QUEUED_READS {
        let mut client = Client::new(address, QUEUED_REQUEST_TIMEOUT);
        client.connect().await?;
        clients.push(client);
    }
    let readers = clients.split_off(QUEUED_WRITES);

    cluster.nodes[leader].pause()?;
    let paused = Instant::now();
    let queued: Vec<_> = clients
        .into_iter()
        .map(|mut client| {
            let ledger = Arc::clone(ledger);
            tokio::spawn(async move { ledger.write(&mut client, leader).await })
        })
        .collect();
    if time_to_first_acknowledged_write(ledger, &survivors, paused, pause.max(PAUSE_MAX))
        .await
        .is_some()
    {
        tally.new_leaders += 1;
    }
    // Write the config through the new leader first, and only then send the reads to the old leader.
    let mut other = Client::new(survivors[0].1, QUEUED_REQUEST_TIMEOUT);
    let register = format!("round {round}");
    let set = other.publish(QUEUED_READ_DATA_ID, &register).await.is_success();
    let reads: Vec<_> = readers
        .into_iter()
        .map(|mut client| tokio::spawn(async move { client.get(QUEUED_READ_DATA_ID, true).await }))
        .collect();
    sleep((paused + pause).saturating_duration_since(Instant::now())).await;
    cluster.nodes[leader].resume()?;

    for write in queued {
        match write.await? {
            WriteOutcome::Done => tally.acknowledged_late += 1,
            WriteOutcome::Refused | WriteOutcome::Unknown => tally.refused_late += 1,
        }
    }
    for read in reads {
        match read.await? {
            Outcome::Done(found) if set && found.as_deref() != Some(&register) => report.add_violation(format!(
                "round {round}: a linearizable read, sent to the paused leader after {register:?} was acknowledged, \
                 returned {found:?}"
            )),
            Outcome::Done(_) => tally.fresh_reads += 1,
            Outcome::Refused(_) | Outcome::Unknown(_) => {}
        }
    }
    cluster.nodes[leader].wait_until_writable(HEAL_TIMEOUT).await?;
    Ok(())
}
