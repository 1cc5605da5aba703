//! Performs a rolling upgrade from the previous release to this one, while clients write, read and listen. Then rolls
//! back, which is possible while the feature level is pinned, and finally upgrades again.
//!
//! Like SDKs, the clients try the next node after an error or a timeout. Individual requests may therefore fail, but a
//! request that is retried for [`RETRY_WINDOW`] must succeed.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use harness::child_process::ScratchDir;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::api::{Client, Outcome};
use crate::cluster::{Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::ledger::{Ledger, WriteOutcome, Writers};
use crate::node::{Node, POLL_INTERVAL};
use crate::subscribers::Subscribers;
use crate::verdict::{DurationSamples, Report, log_progress};

/// Time within which a request must succeed if it is retried on the next node after each failure.
pub const RETRY_WINDOW: Duration = Duration::from_millis(2_500);

/// Maximum time until every listener is notified of a change.
const NOTIFICATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum time from SIGTERM until a node exits. It may serve requests until then.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(30);

const NODES: usize = 3;
/// Data ID of the config that the listeners watch. Its content is the number of its last change.
const WATCHED_CONFIG: &str = "upgrade.watched";
/// Interval between two changes of the watched config.
const CHANGE_INTERVAL: Duration = Duration::from_millis(300);
/// Maximum time for which the server holds a long poll. It is shorter than in SDKs, so that polls also begin and end
/// while a node is being upgraded.
const POLL_HOLD_TIME: Duration = Duration::from_secs(10);
/// Setting that holds the cluster at the feature level of the previous release, so that a rollback remains possible.
const PINNED_FEATURE_LEVEL: (&str, &str) = ("RNACOS_FEATURE_LEVEL_MAX", "9");

/// Parameters of the rolling upgrade scenario.
#[derive(Debug, Clone)]
pub struct UpgradePlan {
    /// Path to the server binary of the previous release.
    pub from: PathBuf,
    /// Number of clients that write continuously and do not retry failed writes.
    pub writers: usize,
    /// Writes per second per writer.
    pub rate: f64,
    /// Number of clients that keep an instance registered over gRPC and subscribe to its service.
    pub clients: u32,
    /// Duration of the load between two node replacements.
    pub interval: Duration,
    /// Multiplier for request timeouts on slow machines.
    pub timeout_multiplier: u32,
}

/// Replaces every node three times: with the new version, with the old one, and with the new one again.
pub async fn run(server: &Path, scratch: &ScratchDir, plan: &UpgradePlan) -> anyhow::Result<Report> {
    let mut report = Report::new("upgrade");
    let mut cluster = Cluster::start_on_loopback(&plan.from, NODES, scratch.path()).await?;
    let addresses = cluster.addresses();
    let ledger = Arc::new(Ledger::default());
    let load = Writers::start(&ledger, &addresses, plan.writers, plan.rate);
    let users = RetryingClients::start(&addresses, plan.timeout_multiplier);
    let subscribers = Subscribers::start(&addresses, plan.clients).await?;
    let mut replacements = DurationSamples::default();
    let ways = [
        (
            "upgraded with a pinned feature level",
            server,
            [PINNED_FEATURE_LEVEL].as_slice(),
        ),
        ("downgraded to the older version", plan.from.as_path(), &[]),
        ("upgraded", server, &[]),
    ];
    for (name, binary, settings) in ways {
        for node in &mut cluster.nodes {
            sleep(plan.interval).await;
            let started = Instant::now();
            if let Err(error) = replace_binary(node, binary, settings).await {
                report.add_violation(format!("{name}: {error:#}"));
                return Ok(report);
            }
            replacements.add(started.elapsed());
            log_progress(format!(
                "node {}: {name} after {} ms, {} writes acknowledged so far",
                node.spec.id,
                started.elapsed().as_millis(),
                ledger.count_with_outcome(WriteOutcome::Done)
            ));
        }
    }
    load.stop().await;
    users.stop(&mut report).await;
    subscribers.stop(&mut report).await;
    ledger.wait_for_pending_writes().await;
    if let Err(error) = cluster.wait_until_converged(HEAL_TIMEOUT).await {
        report.add_violation(format!("at the end: {error:#}"));
    }
    report.add_measurement("time to replace a node's binary", &replacements);
    report.mark_incomplete_unless(
        ledger.count_with_outcome(WriteOutcome::Done) >= replacements.count(),
        || "fewer than one write per node replacement was acknowledged".to_owned(),
    );
    ledger.verify_on_nodes(&addresses, &mut report).await;
    Ok(report)
}

/// Stops a node with SIGTERM and restarts it with the other version's binary. Returns when the node accepts writes, so
/// that the next node can be replaced.
async fn replace_binary(node: &mut Node, binary: &Path, settings: &[(&str, &str)]) -> anyhow::Result<()> {
    let status = node.terminate(SHUTDOWN_TIMEOUT).await?;
    anyhow::ensure!(
        status.is_some(),
        "node {} did not exit within {} s of SIGTERM",
        node.spec.id,
        SHUTDOWN_TIMEOUT.as_secs()
    );
    node.spec.server = binary.to_owned();
    node.spec.extra.clear();
    for (name, value) in settings {
        node.spec.set(name, value);
    }
    node.start()?;
    node.wait_until_writable(START_TIMEOUT).await?;
    Ok(())
}

/// Latencies and errors that clients observed during the upgrade.
#[derive(Debug, Default)]
struct ClientResults {
    latencies: DurationSamples,
    notification_delays: DurationSamples,
    errors: Vec<String>,
}

impl ClientResults {
    fn add(notes: &Mutex<ClientResults>, note: impl FnOnce(&mut ClientResults)) {
        note(&mut notes.lock().unwrap_or_else(PoisonError::into_inner));
    }
}

/// Acknowledged changes of [`WATCHED_CONFIG`], with their times.
type AcknowledgedChanges = Mutex<BTreeMap<u64, Instant>>;

/// Clients and listeners that retry failed requests on the next node.
struct RetryingClients {
    stop: Arc<AtomicBool>,
    results: Arc<Mutex<ClientResults>>,
    changes: Arc<AcknowledgedChanges>,
    last_received: Vec<Arc<AtomicU64>>,
    timeout_multiplier: u32,
    publisher: JoinHandle<()>,
    listeners: Vec<JoinHandle<()>>,
}

impl RetryingClients {
    fn start(addresses: &[SocketAddr], timeout_multiplier: u32) -> RetryingClients {
        let (stop, results) = (
            Arc::<AtomicBool>::default(),
            Arc::<Mutex<ClientResults>>::default(),
        );
        let changes = Arc::<AcknowledgedChanges>::default();
        let changer = ConfigPublisher {
            clients: create_node_clients(addresses, RETRY_WINDOW * timeout_multiplier),
            timeout: RETRY_WINDOW * timeout_multiplier,
            results: Arc::clone(&results),
            changes: Arc::clone(&changes),
            stop: Arc::clone(&stop),
        };
        let last_received: Vec<Arc<AtomicU64>> = addresses.iter().map(|_| Arc::default()).collect();
        let listeners = last_received.iter().enumerate().map(|(first, last_received)| {
            let listener = Listener {
                clients: create_node_clients(addresses, POLL_HOLD_TIME + RETRY_WINDOW),
                node: first,
                last_received: Arc::clone(last_received),
                notification_timeout: NOTIFICATION_TIMEOUT * timeout_multiplier,
                results: Arc::clone(&results),
                changes: Arc::clone(&changes),
            };
            tokio::spawn(listener.run())
        });
        RetryingClients {
            listeners: listeners.collect(),
            publisher: tokio::spawn(changer.run()),
            stop,
            results,
            changes,
            last_received,
            timeout_multiplier,
        }
    }

    /// Stops changing the watched config, waits until every listener has received the last change, and adds the results
    /// to the report.
    async fn stop(self, report: &mut Report) {
        self.stop.store(true, Ordering::Relaxed);
        if let Err(error) = self.publisher.await {
            report.mark_incomplete(format!("the writing client failed: {error}"));
        }
        let last = {
            let changes = self.changes.lock().unwrap_or_else(PoisonError::into_inner);
            changes.keys().next_back().copied().unwrap_or(0)
        };
        let deadline = Instant::now() + NOTIFICATION_TIMEOUT * self.timeout_multiplier;
        let knows = |heard: &Arc<AtomicU64>| heard.load(Ordering::Relaxed) >= last;
        while !self.last_received.iter().all(knows) && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
        }
        for (number, heard) in self.last_received.iter().enumerate() {
            if !knows(heard) {
                let heard = heard.load(Ordering::Relaxed);
                report.add_violation(format!(
                    "listener {number} last received config change {heard}, expected {last}"
                ));
            }
        }
        for listener in self.listeners {
            listener.abort();
        }
        let notes = std::mem::take(&mut *self.results.lock().unwrap_or_else(PoisonError::into_inner));
        notes
            .errors
            .into_iter()
            .for_each(|what| report.add_violation(what));
        report.add_measurement("write and read latency, including retries", &notes.latencies);
        report.add_measurement(
            "time from a config change until listeners are notified",
            &notes.notification_delays,
        );
        report.mark_incomplete_unless(last > 0, || "no config change was acknowledged".to_owned());
        report.mark_incomplete_unless(notes.notification_delays.count() > 0, || {
            "no listener was notified of a change".to_owned()
        });
    }
}

fn create_node_clients(addresses: &[SocketAddr], timeout: Duration) -> Vec<Client> {
    let client = |address: &SocketAddr| Client::new(*address, timeout);
    addresses.iter().map(client).collect()
}

/// Repeatedly publishes [`WATCHED_CONFIG`] and reads it back, sending each request to the first node that responds.
struct ConfigPublisher {
    clients: Vec<Client>,
    timeout: Duration,
    results: Arc<Mutex<ClientResults>>,
    changes: Arc<AcknowledgedChanges>,
    stop: Arc<AtomicBool>,
}

impl ConfigPublisher {
    async fn run(mut self) {
        for number in 1_u64.. {
            // Run one more round after the stop signal, to check the nodes in their final state.
            let is_last = self.stop.load(Ordering::Relaxed);
            self.publish_and_read_back(number).await;
            if is_last {
                return;
            }
            sleep(CHANGE_INTERVAL).await;
        }
    }

    async fn publish_and_read_back(&mut self, number: u64) {
        let (content, started) = (number.to_string(), Instant::now());
        if self
            .request_with_failover(ConfigRequest::Write(&content))
            .await
            .is_none()
        {
            return;
        }
        let acknowledged = Instant::now();
        self.changes
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(number, acknowledged);
        let read = self.request_with_failover(ConfigRequest::Read).await;
        ClientResults::add(&self.results, |notes| {
            notes.latencies.add(acknowledged - started);
            if read.as_ref().is_some_and(|read| read.as_ref() != Some(&content)) {
                notes
                    .errors
                    .push(format!("change {number} was acknowledged, then read as {read:?}"));
            }
        });
    }

    /// Tries each node until one responds. Records an error if none responds in time.
    async fn request_with_failover(&mut self, ask: ConfigRequest<'_>) -> Option<Option<String>> {
        let (started, mut last) = (Instant::now(), String::new());
        while started.elapsed() < self.timeout {
            let client = &mut self.clients[0];
            let asked = async {
                match ask {
                    ConfigRequest::Write(content) => {
                        client.publish(WATCHED_CONFIG, content).await.map(|()| None)
                    }
                    ConfigRequest::Read => client.get(WATCHED_CONFIG, true).await,
                }
            };
            match tokio::time::timeout_at(started + self.timeout, asked).await {
                Ok(Outcome::Done(response)) => return Some(response),
                Ok(Outcome::Refused(reason) | Outcome::Unknown(reason)) => last = reason,
                Err(_) => last.push_str("; then no response"),
            }
            self.clients.rotate_left(1);
            sleep(POLL_INTERVAL).await;
        }
        let ms = self.timeout.as_millis();
        ClientResults::add(&self.results, |notes| {
            notes
                .errors
                .push(format!("{ask:?} was retried for {ms} ms and failed: {last}"));
        });
        None
    }
}

#[derive(Debug, Clone, Copy)]
enum ConfigRequest<'a> {
    Write(&'a str),
    Read,
}

/// Polls for changes of [`WATCHED_CONFIG`], and fails over to the next node if one does not respond.
struct Listener {
    clients: Vec<Client>,
    node: usize,
    last_received: Arc<AtomicU64>,
    notification_timeout: Duration,
    results: Arc<Mutex<ClientResults>>,
    changes: Arc<AcknowledgedChanges>,
}

impl Listener {
    async fn run(mut self) {
        let mut has: Option<String> = None;
        loop {
            let client = &mut self.clients[self.node];
            let reported = client
                .long_poll([(WATCHED_CONFIG, has.as_deref())].into_iter(), POLL_HOLD_TIME)
                .await;
            let read = match reported {
                Outcome::Done(keys) if keys.is_empty() => continue,
                Outcome::Done(_) => client.get(WATCHED_CONFIG, false).await,
                Outcome::Refused(reason) | Outcome::Unknown(reason) => Outcome::Unknown(reason),
            };
            match read {
                Outcome::Done(content) => {
                    let number = content.as_deref().and_then(|text| text.parse().ok());
                    self.record_notification(number.unwrap_or(0));
                    has = content;
                }
                Outcome::Refused(_) | Outcome::Unknown(_) => {
                    self.node = (self.node + 1) % self.clients.len();
                    sleep(POLL_INTERVAL).await;
                }
            }
        }
    }

    /// Records that this listener has received a change. The delay is measured from the oldest change that it had not
    /// yet received.
    fn record_notification(&self, number: u64) {
        let before = self.last_received.fetch_max(number, Ordering::Relaxed);
        let oldest = {
            let changes = self.changes.lock().unwrap_or_else(PoisonError::into_inner);
            let new = (Bound::Excluded(before), Bound::Included(number.max(before + 1)));
            changes
                .range(new)
                .next()
                .map(|(number, at)| (*number, at.elapsed()))
        };
        let Some((change, took)) = oldest else { return };
        ClientResults::add(&self.results, |notes| {
            notes.notification_delays.add(took);
            if took > self.notification_timeout {
                let ms = took.as_millis();
                notes.errors.push(format!(
                    "a listener was notified of change {change} after {ms} ms"
                ));
            }
        });
    }
}
