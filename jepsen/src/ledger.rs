//! Records writes with unique keys and values and their outcomes, and verifies them against the nodes.
//!
//! No key is written twice, which keeps the check simple. An acknowledged write must be on every node with its value. A
//! rejected write must be on none. A write with an unknown outcome may be on any node, but only with its own value. No
//! write may have been applied twice.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};

use crate::api::{Client, Outcome};
use crate::verdict::Report;

/// Request timeout of a writer that uses all nodes round-robin. It is short, since one of the nodes may be paused.
const WRITER_TIMEOUT: Duration = Duration::from_secs(2);

/// Timeout of a write that measures a failover.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout of a read that verifies a recorded write.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum time for a follower to catch up before its data is verified.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);

/// Number of concurrent reads per node when the recorded writes are verified.
const CHECK_CONCURRENCY: usize = 16;

/// Outcome of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteOutcome {
    /// The write was acknowledged.
    Done,
    /// The write was definitely not applied.
    Refused,
    /// The write may have been applied.
    Unknown,
}

/// One recorded write.
#[derive(Debug, Clone)]
struct LedgerEntry {
    number: u64,
    outcome: WriteOutcome,
    /// Index of the node that received the write.
    node: usize,
}

/// The record of all writes in a test run.
#[derive(Debug, Default)]
pub struct Ledger {
    next: AtomicU64,
    entries: Mutex<Vec<LedgerEntry>>,
}

/// Returns the Data ID of the write with this number.
fn data_id(number: u64) -> String {
    format!("ledger.{number}")
}

fn unique_content(number: u64) -> String {
    format!("unique value of write {number}")
}

impl Ledger {
    /// Sends the next write with this client and records its outcome.
    ///
    /// This is not cancel safe: if the future is dropped, the write may happen without being recorded. A later check
    /// then ignores it, which is correct, since no client received an acknowledgement.
    pub async fn write(&self, client: &mut Client, node: usize) -> WriteOutcome {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let outcome = match client.publish(&data_id(number), &unique_content(number)).await {
            Outcome::Done(()) => WriteOutcome::Done,
            Outcome::Refused(_) => WriteOutcome::Refused,
            Outcome::Unknown(_) => WriteOutcome::Unknown,
        };
        self.entries
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(LedgerEntry {
                number,
                outcome,
                node,
            });
        outcome
    }

    /// Number of writes with this outcome.
    #[must_use]
    pub fn count_with_outcome(&self, output: WriteOutcome) -> usize {
        self.entries_snapshot()
            .iter()
            .filter(|line| line.outcome == output)
            .count()
    }

    fn entries_snapshot(&self) -> Vec<LedgerEntry> {
        self.entries
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Waits until all started writes are recorded, for slightly longer than a writer's timeout.
    pub async fn wait_for_pending_writes(&self) {
        let deadline = Instant::now() + PROBE_TIMEOUT + Duration::from_secs(1);
        let started = self.next.load(Ordering::Relaxed);
        while (self.entries_snapshot().len() as u64) < started && Instant::now() < deadline {
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Reads every write locally from every node, and reports writes that are missing, wrong, or present although
    /// rejected. A follower has 10 s to catch up. Also adds the counts to the report.
    pub async fn verify_on_nodes(self: &Arc<Self>, addresses: &[SocketAddr], report: &mut Report) {
        let lines = Arc::new(self.entries_snapshot());
        let of = |output| lines.iter().filter(|line| line.outcome == output).count();
        report.add_measurement(
            "writes",
            format!(
                "{} acknowledged, {} rejected, {} unknown",
                of(WriteOutcome::Done),
                of(WriteOutcome::Refused),
                of(WriteOutcome::Unknown)
            ),
        );
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        if let Some(address) = addresses.first() {
            check_applied_once(&lines, *address, report).await;
        }
        for (place, address) in addresses.iter().enumerate() {
            let checkers: Vec<_> = (0..CHECK_CONCURRENCY)
                .map(|first| {
                    let part: Vec<LedgerEntry> = lines
                        .iter()
                        .skip(first)
                        .step_by(CHECK_CONCURRENCY)
                        .cloned()
                        .collect();
                    tokio::spawn(check_entries(part, *address, deadline))
                })
                .collect();
            for checker in checkers {
                match checker.await {
                    Ok(findings) => findings
                        .into_iter()
                        .for_each(|what| report.add_violation(format!("node {}: {what}", place + 1))),
                    Err(error) => {
                        report.add_violation(format!("a checker for node {} failed: {error}", place + 1))
                    }
                }
            }
        }
    }
}

async fn check_entries(lines: Vec<LedgerEntry>, address: SocketAddr, deadline: Instant) -> Vec<String> {
    let mut client = Client::new(address, READ_TIMEOUT);
    let mut findings = Vec::new();
    for line in lines {
        loop {
            let finding = check_entry(&mut client, &line).await;
            // Retry only writes that are still missing on this node, since they may yet arrive.
            match finding {
                Some(Discrepancy { is_pending: true, .. }) if Instant::now() < deadline => {
                    sleep(Duration::from_millis(50)).await
                }
                Some(finding) => break findings.push(finding.description),
                None => break,
            }
        }
    }
    findings
}

/// Checks that every write was applied at most once, even if a node retried it: the history of its key must have a
/// single row. Querying one node is sufficient, since all nodes apply the same log.
async fn check_applied_once(lines: &[LedgerEntry], address: SocketAddr, report: &mut Report) {
    let mut client = Client::new(address, READ_TIMEOUT);
    for LedgerEntry { number, node, .. } in lines {
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        let mut times = client.history_count(&data_id(*number)).await;
        while !times.is_success() && Instant::now() < deadline {
            sleep(Duration::from_millis(50)).await;
            times = client.history_count(&data_id(*number)).await;
        }
        match times {
            Outcome::Done(0 | 1) => {}
            Outcome::Done(times) => report.add_violation(format!(
                "write {number}, sent once to node {}, was applied {times} times",
                node + 1
            )),
            Outcome::Refused(reason) | Outcome::Unknown(reason) => {
                report.mark_incomplete(format!("failed to read the history of write {number}: {reason}"));
                return;
            }
        }
    }
}

struct Discrepancy {
    description: String,
    /// Whether the missing write may still be replicated to this node.
    is_pending: bool,
}

async fn check_entry(client: &mut Client, line: &LedgerEntry) -> Option<Discrepancy> {
    let LedgerEntry {
        number,
        outcome,
        node,
    } = line;
    let found = client.get(&data_id(*number), false).await;
    let sent_to = node + 1;
    match (outcome, found) {
        (_, Outcome::Done(Some(found))) if found != unique_content(*number) => Some(Discrepancy {
            description: format!("write {number} (sent to node {sent_to}) was read back as {found:?}"),
            is_pending: false,
        }),
        (WriteOutcome::Refused, Outcome::Done(Some(_))) => Some(Discrepancy {
            description: format!("write {number} was rejected by node {sent_to} but was applied"),
            is_pending: false,
        }),
        (WriteOutcome::Done, Outcome::Done(None)) => Some(Discrepancy {
            description: format!("write {number} was acknowledged by node {sent_to} but is missing"),
            is_pending: true,
        }),
        (WriteOutcome::Done, Outcome::Refused(reason) | Outcome::Unknown(reason)) => Some(Discrepancy {
            description: format!("failed to read acknowledged write {number}: {reason}"),
            is_pending: true,
        }),
        _ => None,
    }
}

/// Clients that publish unique configs and record the outcomes until they are stopped.
#[derive(Debug)]
pub struct Writers {
    stop: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<()>>,
}

impl Writers {
    /// Starts `count` writers with `rate` writes per second each. They use all nodes round-robin.
    #[must_use]
    pub fn start(ledger: &Arc<Ledger>, addresses: &[SocketAddr], count: usize, rate: f64) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let tasks = (0..count)
            .map(|first| {
                let (ledger, stop, addresses) = (Arc::clone(ledger), Arc::clone(&stop), addresses.to_vec());
                tokio::spawn(async move {
                    let mut clients: Vec<Client> = addresses
                        .iter()
                        .map(|address| Client::new(*address, WRITER_TIMEOUT))
                        .collect();
                    let mut due = Instant::now();
                    let mut node = first;
                    while !stop.load(Ordering::Relaxed) {
                        node = (node + 1) % clients.len();
                        ledger.write(&mut clients[node], node).await;
                        // Do not catch up on writes missed during a stall, so that the load does not exceed the
                        // requested rate.
                        due = Instant::now().max(due + Duration::from_secs_f64(1.0 / rate));
                        sleep_until(due).await;
                    }
                })
            })
            .collect();
        Self { stop, tasks }
    }

    /// Waits until each writer has finished its current write.
    pub async fn stop(self) {
        self.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            // Ignore a writer's panic: its writes are already recorded, so they can still be verified.
            let _ = task.await;
        }
    }
}

/// Measures a failover. Sends a new write every 20 ms to the given nodes round-robin, each on its own connection, until
/// one is acknowledged. Returns the time from `since` to that acknowledgement, or `None` after `timeout`.
///
/// All writes are sent after the fault, so none can have been committed before it. They run concurrently, so a blocked
/// write delays no other.
pub async fn time_to_first_acknowledged_write(
    ledger: &Arc<Ledger>,
    nodes: &[(usize, SocketAddr)],
    since: Instant,
    timeout: Duration,
) -> Option<Duration> {
    const PROBE_INTERVAL: Duration = Duration::from_millis(20);
    let (answered, mut responses) = tokio::sync::mpsc::channel(1);
    let mut due = Instant::now();
    let deadline = since + timeout;
    for turn in 0_usize.. {
        let (node, address) = nodes[turn % nodes.len()];
        let (ledger, answered) = (Arc::clone(ledger), answered.clone());
        tokio::spawn(async move {
            let mut client = Client::new(address, PROBE_TIMEOUT);
            if ledger.write(&mut client, node).await == WriteOutcome::Done {
                // Only the first acknowledgement is used. The receiver may have been dropped when the others arrive.
                let _ = answered.try_send(Instant::now());
            }
        });
        due += PROBE_INTERVAL;
        tokio::select! {
            at = responses.recv() => return at.map(|at| at - since),
            () = sleep_until(due) => {}
        }
        if Instant::now() > deadline {
            return None;
        }
    }
    None
}
