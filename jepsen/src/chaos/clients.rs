//! The clients of a chaos run: which operations they send, to which nodes, and with which timeouts.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use harness::config_generator::SeededRng;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::history::{ABSENT_REGISTER_VALUE, Action, History, Operation, OperationResult};
use crate::api::{Client, Outcome};

/// Number of registers in use at the same time. It is small, so that several clients use each of them.
const ACTIVE_REGISTER_COUNT: usize = 5;

/// Number of operations after which a register is replaced by a new one. The cost of the check grows steeply with the
/// length of a register's history.
const OPERATIONS_PER_REGISTER: (u64, u64) = (100, 300);

/// Delay between two operations of a client, in milliseconds.
const OPERATION_DELAY_MS: (u64, u64) = (2, 30);

/// Probability, in percent, that a client uses the same register again.
const SAME_REGISTER_PERCENT: u64 = 40;

/// Delay after a rejected operation, so that a client does not reconnect to a stopped node in a busy loop.
const BACKOFF_AFTER_REJECTION: Duration = Duration::from_millis(50);

/// Client types, assigned round-robin.
#[derive(Debug, Clone, Copy)]
enum ClientKind {
    /// A client that always uses the same node, with a timeout of one second.
    Bound,
    /// Uses a random node for each operation, with a timeout of one second.
    Roaming,
    /// Uses a random node for each operation, with a timeout longer than a failover.
    LongTimeout,
}

impl ClientKind {
    fn for_client(client: usize) -> Self {
        [Self::Bound, Self::Roaming, Self::LongTimeout][client % 3]
    }

    fn request_timeout(self) -> Duration {
        match self {
            Self::Bound | Self::Roaming => Duration::from_secs(1),
            Self::LongTimeout => Duration::from_secs(8),
        }
    }
}

/// Returns the Data ID of a register.
#[must_use]
pub fn data_id(key: u32) -> String {
    format!("register.{key}")
}

/// Encodes a value as config content. The content is a short text, so that its MD5 is not that of a bare number.
#[must_use]
pub fn encode_value(value: u32) -> String {
    format!("value {value} of a chaos run")
}

/// Decodes the value from config content. Returns `None` if no client of this run wrote the content.
#[must_use]
pub fn decode_value(content: &str) -> Option<u32> {
    content
        .strip_prefix("value ")?
        .strip_suffix(" of a chaos run")?
        .parse()
        .ok()
}

/// The registers in use, and the source of unique values.
#[derive(Debug)]
pub struct Registers {
    slots: Mutex<ActiveRegisters>,
    next_value: AtomicU32,
}

#[derive(Debug)]
struct ActiveRegisters {
    /// The ID of each register, and its remaining operation count.
    current: Vec<(u32, u64)>,
    next: u32,
    rng: SeededRng,
}

impl Registers {
    /// Creates the initial set of active registers (test configs).
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let mut rng = SeededRng::new(seed);
        let current = (0..ACTIVE_REGISTER_COUNT as u32)
            .map(|key| {
                (
                    key,
                    rng.next_in_range(OPERATIONS_PER_REGISTER.0, OPERATIONS_PER_REGISTER.1),
                )
            })
            .collect();
        Self {
            slots: Mutex::new(ActiveRegisters {
                current,
                next: ACTIVE_REGISTER_COUNT as u32,
                rng,
            }),
            next_value: AtomicU32::new(1),
        }
    }

    /// Returns the register to use for the next operation.
    fn next_register(&self, slot: usize) -> u32 {
        let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
        let slot = slot % ACTIVE_REGISTER_COUNT;
        if slots.current[slot].1 == 0 {
            let life = slots
                .rng
                .next_in_range(OPERATIONS_PER_REGISTER.0, OPERATIONS_PER_REGISTER.1);
            slots.current[slot] = (slots.next, life);
            slots.next += 1;
        }
        slots.current[slot].1 -= 1;
        slots.current[slot].0
    }

    /// Number of registers used so far. They are numbered from 0.
    #[must_use]
    pub fn used_count(&self) -> u32 {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner).next
    }

    fn next_unique_value(&self) -> u32 {
        self.next_value.fetch_add(1, Ordering::Relaxed)
    }
}

/// The running clients.
#[derive(Debug)]
pub struct Clients {
    stop: Arc<AtomicBool>,
    tasks: Vec<JoinHandle<()>>,
}

impl Clients {
    /// Starts `count` clients that read and write the registers.
    #[must_use]
    pub fn start(
        count: usize,
        addresses: &[SocketAddr],
        seed: u64,
        registers: &Arc<Registers>,
        history: &Arc<History>,
    ) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let tasks = (0..count)
            .map(|number| {
                let one = ClientWorker {
                    number,
                    kind: ClientKind::for_client(number),
                    clients: addresses
                        .iter()
                        .map(|address| {
                            Client::new(*address, ClientKind::for_client(number).request_timeout())
                        })
                        .collect(),
                    rng: SeededRng::new(seed ^ ((number as u64 + 1) << 40)),
                    slot: 0,
                    seen: (0, ABSENT_REGISTER_VALUE),
                    registers: Arc::clone(registers),
                    history: Arc::clone(history),
                };
                tokio::spawn(one.run(Arc::clone(&stop)))
            })
            .collect();
        Self { stop, tasks }
    }

    /// Waits until each client has finished its current operation.
    pub async fn stop(self) {
        self.stop.store(true, Ordering::Relaxed);
        for task in self.tasks {
            // If a client panicked, its last operation is missing from the history. If that was a write, a read of
            // its value then counts as a violation, so the panic does not go unnoticed.
            let _ = task.await;
        }
    }
}

struct ClientWorker {
    number: usize,
    kind: ClientKind,
    /// One client per node.
    clients: Vec<Client>,
    rng: SeededRng,
    /// Index, among the active registers, of the register used last.
    slot: usize,
    /// The register that was read last, and its value. A compare-and-set expects this value.
    seen: (u32, u32),
    registers: Arc<Registers>,
    history: Arc<History>,
}

impl ClientWorker {
    async fn run(mut self, stop: Arc<AtomicBool>) {
        while !stop.load(Ordering::Relaxed) {
            // Often reuse the same register, so that a compare-and-set can follow a read.
            if !self.rng.chance(SAME_REGISTER_PERCENT) {
                self.slot = self.rng.next_below(ACTIVE_REGISTER_COUNT);
            }
            let key = self.registers.next_register(self.slot);
            let node = match self.kind {
                ClientKind::Bound => self.number % self.clients.len(),
                ClientKind::Roaming | ClientKind::LongTimeout => self.rng.next_below(self.clients.len()),
            };
            let action = self.choose_action(key);
            let response = self.execute(key, node, action).await;
            if response == OperationResult::Refused {
                sleep(BACKOFF_AFTER_REJECTION).await;
            }
            sleep(Duration::from_millis(
                self.rng.next_in_range(OPERATION_DELAY_MS.0, OPERATION_DELAY_MS.1),
            ))
            .await;
        }
    }

    /// Compare-and-set is used on registers with an even ID, deletes on those with an odd one. They are never
    /// mixed, since Nacos versions differ in what a compare-and-set does if the config does not exist.
    fn choose_action(&mut self, key: u32) -> Action {
        let (seen_key, seen) = self.seen;
        match self.rng.next_below(10) {
            0..=4 => Action::Read,
            5..=7 if key.is_multiple_of(2) && seen_key == key && seen != ABSENT_REGISTER_VALUE => {
                self.seen = (key, ABSENT_REGISTER_VALUE);
                Action::Cas {
                    expected: seen,
                    new: self.registers.next_unique_value(),
                }
            }
            5 if key % 2 == 1 => Action::Delete,
            _ => Action::Write(self.registers.next_unique_value()),
        }
    }

    async fn execute(&mut self, key: u32, node: usize, action: Action) -> OperationResult {
        let client = &mut self.clients[node];
        let id = data_id(key);
        let invoked = self.history.next_timestamp();
        let answer = match action {
            Action::Read => match client.get(&id, true).await {
                Outcome::Done(None) => OperationResult::Value(ABSENT_REGISTER_VALUE),
                // Map content that no client wrote to a value that was never written.
                Outcome::Done(Some(found)) => {
                    OperationResult::Value(decode_value(&found).unwrap_or(u32::MAX))
                }
                Outcome::Refused(_) | Outcome::Unknown(_) => OperationResult::Unknown,
            },
            Action::Write(value) => {
                let outcome = client.publish(&id, &encode_value(value)).await;
                self.write_result(outcome.map(|()| true))
            }
            Action::Delete => {
                let outcome = client.remove(&id).await;
                self.write_result(outcome.map(|()| true))
            }
            Action::Cas { expected, new } => {
                let outcome = client
                    .compare_and_set(&id, &encode_value(expected), &encode_value(new))
                    .await;
                self.write_result(outcome)
            }
        };
        let returned = self.history.next_timestamp();
        if let OperationResult::Value(found) = answer {
            self.seen = (key, found);
        }
        self.history.record_operation(Operation {
            client: self.number,
            node,
            key,
            action,
            invoked,
            returned,
            answer,
        });
        answer
    }

    /// Converts the outcome of a write. `true` means that it was applied.
    fn write_result(&self, outcome: Outcome<bool>) -> OperationResult {
        match outcome {
            Outcome::Done(true) => OperationResult::Applied,
            Outcome::Done(false) => OperationResult::Mismatch,
            Outcome::Refused(reason) => {
                if reason.contains("space") {
                    self.history.record_disk_full_rejection();
                }
                OperationResult::Refused
            }
            Outcome::Unknown(_) => OperationResult::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_round_trip_and_foreign_content_is_rejected() {
        assert_eq!(decode_value(&encode_value(17)), Some(17));
        assert_eq!(decode_value("something else"), None);
    }

    #[test]
    fn register_is_replaced_after_its_operation_count() {
        let registers = Registers::new(1);
        let mut lives = std::collections::BTreeMap::new();
        for _ in 0..5000 {
            *lives.entry(registers.next_register(0)).or_insert(0_u64) += 1;
        }
        lives.pop_last();
        assert!(lives.len() > 10);
        assert!(
            lives
                .values()
                .all(|life| (OPERATIONS_PER_REGISTER.0..OPERATIONS_PER_REGISTER.1).contains(life)),
            "{lives:?}"
        );
    }
}
