//! Long-poll listeners on the registers of a chaos run, and checks of their notifications.
//!
//! Before a node reports a change, it catches up with all writes that were visible on any node when the poll began
//! (nacos-protocol.md, "Long polls"). A listener that is notified of a change and then reads the content on the same
//! connection therefore performs a *linearizable read* that began with the poll. The result must not be older than any
//! write acknowledged before the poll, or than any value that this listener has read from any node. The read is
//! recorded as linearizable, and the register checker verifies it.
//!
//! A read on another connection is not recorded. The node may have restarted in between, so there is no guarantee.
//!
//! There are two additional checks. A listener that is notified of a change must read new content. After healing, every
//! listener must receive the final content of every register before its poll would time out.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use harness::config_generator::SeededRng;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use super::clients::{Registers, data_id, decode_value, encode_value};
use super::history::{ABSENT_REGISTER_VALUE, Action, History, HistoryTimestamp, Operation, OperationResult};
use crate::api::{Client, Outcome};
use crate::node::POLL_INTERVAL;
use crate::verdict::Report;

/// Number of listeners that are pinned to each node. One more listener uses a random node for each poll.
const LISTENERS_PER_NODE: usize = 1;

/// Time for which the server may hold a poll, the same as in SDKs.
const POLL_HOLD_TIME: Duration = Duration::from_millis(29_500);

/// Request timeout of a listener: the poll duration, plus a margin for a node that is paused or slow when the poll
/// expires.
const LISTENER_TIMEOUT: Duration = Duration::from_secs(45);

/// Pause after a poll that reported a change. Registers change all the time, and the servers also need time for other
/// requests.
const POLL_DELAY_MS: (u64, u64) = (30, 100);

/// Pause after a failed poll.
const FAILED_POLL_BACKOFF: Duration = Duration::from_millis(100);

/// The values that a listener has cached, and the errors that it has found.
#[derive(Debug, Default)]
struct ListenerState {
    values: BTreeMap<u32, u32>,
    errors: Vec<String>,
}

/// The running listeners. Dropping this value stops them.
#[derive(Debug)]
pub struct Listeners {
    tasks: Vec<JoinHandle<()>>,
    states: Vec<Arc<Mutex<ListenerState>>>,
    notifications: Arc<AtomicUsize>,
}

struct Listener {
    number: usize,
    /// Index of the only node that the listener uses; `None` if it uses all nodes.
    pinned_node: Option<usize>,
    clients: Vec<Client>,
    rng: SeededRng,
    registers: Arc<Registers>,
    history: Arc<History>,
    state: Arc<Mutex<ListenerState>>,
    notifications: Arc<AtomicUsize>,
}

impl Listeners {
    /// Starts the listeners. They appear in the history as clients numbered from `first`.
    #[must_use]
    pub fn start(
        first: usize,
        addresses: &[SocketAddr],
        seed: u64,
        registers: &Arc<Registers>,
        history: &Arc<History>,
    ) -> Self {
        let notifications = Arc::new(AtomicUsize::new(0));
        let pinned_node =
            (0..addresses.len() * LISTENERS_PER_NODE).map(|number| Some(number % addresses.len()));
        let (mut tasks, mut states) = (Vec::new(), Vec::new());
        for (number, pinned_node) in pinned_node.chain([None]).enumerate() {
            let listener = Listener {
                number: first + number,
                pinned_node,
                clients: addresses
                    .iter()
                    .map(|address| Client::new(*address, LISTENER_TIMEOUT))
                    .collect(),
                rng: SeededRng::new(seed ^ ((number as u64 + 1) << 48)),
                registers: Arc::clone(registers),
                history: Arc::clone(history),
                state: Arc::default(),
                notifications: Arc::clone(&notifications),
            };
            states.push(Arc::clone(&listener.state));
            tasks.push(tokio::spawn(listener.run()));
        }
        Self {
            tasks,
            states,
            notifications,
        }
    }

    /// Number of listeners on a cluster with this many nodes.
    #[must_use]
    pub fn count_for(nodes: usize) -> usize {
        nodes * LISTENERS_PER_NODE + 1
    }

    /// Number of changes reported so far.
    #[must_use]
    pub fn notification_count(&self) -> usize {
        self.notifications.load(Ordering::Relaxed)
    }

    /// Waits until every listener has the final register values. Reports the listeners that do not have them
    /// after `timeout`, and all errors that listeners have found.
    pub async fn wait_for_convergence(
        self,
        last: &BTreeMap<u32, u32>,
        timeout: Duration,
        report: &mut Report,
    ) {
        let started = Instant::now();
        while started.elapsed() < timeout
            && self
                .states
                .iter()
                .any(|notes| first_stale_register(notes, last).is_some())
        {
            sleep(POLL_INTERVAL).await;
        }
        for (number, notes) in self.states.iter().enumerate() {
            if let Some((key, has)) = first_stale_register(notes, last) {
                report.add_violation(format!(
                    "listener {number} was not notified of the last value of register {key} within {} s: it has \
                     {has:?}",
                    timeout.as_secs()
                ));
            }
            let notes = notes.lock().unwrap_or_else(PoisonError::into_inner);
            notes.errors.iter().for_each(|wrong| report.add_violation(wrong));
        }
        report.add_measurement(
            "change notifications received by listeners",
            self.notification_count(),
        );
        report.add_measurement(
            "time until all listeners had the final values",
            format!("{} ms", started.elapsed().as_millis()),
        );
    }
}

/// Returns the first register whose final value the listener is missing, and the value that it has instead.
fn first_stale_register(
    notes: &Mutex<ListenerState>,
    last: &BTreeMap<u32, u32>,
) -> Option<(u32, Option<u32>)> {
    let notes = notes.lock().unwrap_or_else(PoisonError::into_inner);
    last.iter()
        .find(|(key, value)| notes.values.get(key) != Some(value))
        .map(|(key, _)| (*key, notes.values.get(key).copied()))
}

impl Drop for Listeners {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

impl Listener {
    async fn run(mut self) {
        loop {
            let node = self
                .pinned_node
                .unwrap_or_else(|| self.rng.next_below(self.clients.len()));
            if self.poll(node).await {
                sleep(Duration::from_millis(
                    self.rng.next_in_range(POLL_DELAY_MS.0, POLL_DELAY_MS.1),
                ))
                .await;
            } else {
                sleep(FAILED_POLL_BACKOFF).await;
            }
        }
    }

    /// Sends one poll, and reads each register listed in the response. Returns false if the poll failed.
    async fn poll(&mut self, node: usize) -> bool {
        let has: Vec<(String, Option<String>)> = {
            let notes = self.state.lock().unwrap_or_else(PoisonError::into_inner);
            let value = |key| {
                notes
                    .values
                    .get(&key)
                    .copied()
                    .filter(|value| *value != ABSENT_REGISTER_VALUE)
            };
            (0..self.registers.used_count())
                .map(|key| (data_id(key), value(key).map(encode_value)))
                .collect()
        };
        let polled = self.history.next_timestamp();
        let has = has.iter().map(|(id, content)| (id.as_str(), content.as_deref()));
        let reported = match self.clients[node].long_poll(has, POLL_HOLD_TIME).await {
            Outcome::Done(reported) => reported,
            Outcome::Refused(_) | Outcome::Unknown(_) => return false,
        };
        for id in reported {
            match (0..self.registers.used_count()).find(|key| data_id(*key) == id) {
                Some(key) => self.read(node, key, polled).await,
                None => self.record_error(format!(
                    "unexpected notification for config {id}, which is not being listened to"
                )),
            }
        }
        true
    }

    async fn read(&mut self, node: usize, key: u32, polled: HistoryTimestamp) {
        let client = &mut self.clients[node];
        let connections = client.connection_count();
        let Outcome::Done(found) = client.get(&data_id(key), false).await else {
            return;
        };
        let returned = self.history.next_timestamp();
        let found = found.map_or(ABSENT_REGISTER_VALUE, |found| {
            decode_value(&found).unwrap_or(u32::MAX)
        });
        let on_one_connection = self.clients[node].connection_count() == connections;
        let had = self
            .state
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .values
            .insert(key, found);
        if !on_one_connection {
            return;
        }
        self.notifications.fetch_add(1, Ordering::Relaxed);
        // Written values are unique, so reading the same value after a change notification is an error. An absent
        // register is an exception: it may have been created and deleted in between.
        if had == Some(found) && found != ABSENT_REGISTER_VALUE {
            self.record_error(format!(
                "node {} reported a change to register {key}, but its value is still {found}",
                node + 1
            ));
        }
        self.history.record_operation(Operation {
            client: self.number,
            node,
            key,
            action: Action::Read,
            invoked: polled,
            returned,
            answer: OperationResult::Value(found),
        });
    }

    fn record_error(&self, what: String) {
        let mut notes = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        notes.errors.push(format!("listener {}: {what}", self.number));
    }
}
