//! The history of a run: client operations and injected faults, on one timeline.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};

use serde::Serialize;
use tokio::time::Instant;

/// Value of a register that does not exist. Written values begin at 1 and are unique within a run.
pub const ABSENT_REGISTER_VALUE: u32 = 0;

/// ID of the first register that is a secret. Those with a lower ID are configs.
pub const FIRST_SECRET_REGISTER: u32 = 1_000_000;

/// An operation on a register.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// Linearizable read.
    Read,
    /// Publish this value.
    Write(u32),
    /// Remove the config.
    Delete,
    /// Publish if the register's value is `expected`.
    Cas {
        /// The MD5 of this value is sent as the expected MD5.
        expected: u32,
        /// Value to be published.
        new: u32,
    },
}

/// Outcome of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum OperationResult {
    /// Value returned by a read.
    Value(u32),
    /// The write, delete or compare-and-set was applied.
    Applied,
    /// The compare-and-set failed because the current value was not the expected value.
    Mismatch,
    /// The operation may have been applied at any time after its invocation.
    Unknown,
    /// The operation was definitely not applied.
    Refused,
}

/// A timestamp, consisting of a sequence number and the time since the start of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct HistoryTimestamp {
    /// Unique sequence number. Timestamps taken by one process are in real-time order.
    pub order: u64,
    /// Microseconds since the start of the run.
    pub micros: u64,
}

/// An operation on a register, with its outcome.
#[derive(Debug, Clone, Serialize)]
pub struct Operation {
    /// Index of the client.
    pub client: usize,
    /// Index of the node that received the request.
    pub node: usize,
    /// ID of the register (test config).
    pub key: u32,
    /// The requested action.
    pub action: Action,
    /// When the request was sent. The operation cannot have taken effect before.
    pub invoked: HistoryTimestamp,
    /// When the response arrived or the client timed out. Unless the outcome is unknown, the operation cannot have
    /// taken effect later.
    pub returned: HistoryTimestamp,
    /// Result of the operation.
    pub answer: OperationResult,
}

impl Operation {
    /// True if the register is a secret.
    #[must_use]
    pub fn is_on_secret(&self) -> bool {
        self.key >= FIRST_SECRET_REGISTER
    }
}

/// A component that is unavailable during a fault. Nodes are identified by index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outage {
    /// The node is not running, or is shutting down.
    Dead(usize),
    /// The process of the node is paused.
    Paused(usize),
    /// Messages from the first node to the second are lost.
    Cut(usize, usize),
}

/// A fault and its duration.
#[derive(Debug, Clone, Serialize)]
pub struct FaultSpan {
    /// Name of the fault and of the affected node.
    pub name: String,
    /// The components that were unavailable.
    pub broken: Vec<Outage>,
    /// Start time, in microseconds since the start of the run.
    pub from: u64,
    /// End time, in microseconds since the start of the run.
    pub to: u64,
}

/// All operations and faults of a run.
#[derive(Debug)]
pub struct History {
    start: Instant,
    order: AtomicU64,
    operations: Mutex<Vec<Operation>>,
    faults: Mutex<Vec<FaultSpan>>,
    counts: OperationCounts,
}

/// Operation counters that can be read while the test is still running.
#[derive(Debug, Default)]
struct OperationCounts {
    successes: AtomicUsize,
    compared: AtomicUsize,
    refused_for_space: AtomicUsize,
}

impl History {
    /// Creates an empty history that begins now.
    #[must_use]
    pub fn begin() -> Self {
        Self {
            start: Instant::now(),
            order: AtomicU64::new(0),
            operations: Mutex::default(),
            faults: Mutex::default(),
            counts: OperationCounts::default(),
        }
    }

    /// Start of the run. All times are relative to it.
    #[must_use]
    pub fn started_at(&self) -> Instant {
        self.start
    }

    /// Returns the current timestamp.
    ///
    /// IMPORTANT: call this *before* sending a request, and again *after* reading its response. Only then does "A
    /// returned before B was invoked" in the history imply the same in real time, which is the only ordering that the
    /// checker may use.
    pub fn next_timestamp(&self) -> HistoryTimestamp {
        let order = self.order.fetch_add(1, Ordering::SeqCst);
        HistoryTimestamp {
            order,
            micros: self.elapsed_micros(),
        }
    }

    /// Microseconds since the start of the run.
    #[must_use]
    pub fn elapsed_micros(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Records an operation.
    pub fn record_operation(&self, operation: Operation) {
        let is_applied = operation.answer == OperationResult::Applied;
        let is_success = is_applied || matches!(operation.answer, OperationResult::Value(_));
        if is_success && !operation.is_on_secret() {
            self.counts.successes.fetch_add(1, Ordering::Relaxed);
        }
        if is_applied && matches!(operation.action, Action::Cas { .. }) {
            self.counts.compared.fetch_add(1, Ordering::Relaxed);
        }
        self.operations
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(operation);
    }

    /// Number of successful reads and writes of configs. Secrets are counted separately.
    #[must_use]
    pub fn success_count(&self) -> usize {
        self.counts.successes.load(Ordering::Relaxed)
    }

    /// Number of successful compare-and-set operations.
    #[must_use]
    pub fn cas_success_count(&self) -> usize {
        self.counts.compared.load(Ordering::Relaxed)
    }

    /// Number of writes that were rejected because a disk was nearly full.
    #[must_use]
    pub fn disk_full_rejections(&self) -> usize {
        self.counts.refused_for_space.load(Ordering::Relaxed)
    }

    /// Counts a write that was rejected because of low disk space.
    pub fn record_disk_full_rejection(&self) {
        self.counts.refused_for_space.fetch_add(1, Ordering::Relaxed);
    }

    /// Records a fault that ends now.
    pub fn record_fault(&self, name: String, broken: Vec<Outage>, from: u64) {
        let span = FaultSpan {
            name,
            broken,
            from,
            to: self.elapsed_micros(),
        };
        self.faults
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(span);
    }

    /// All operations so far, ordered by their invocation.
    #[must_use]
    pub fn operations(&self) -> Vec<Operation> {
        let mut operations = self
            .operations
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone();
        operations.sort_unstable_by_key(|operation| operation.invoked);
        operations
    }

    /// All faults so far.
    #[must_use]
    pub fn faults(&self) -> Vec<FaultSpan> {
        self.faults.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
