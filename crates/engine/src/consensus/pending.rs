//! Pending operations: writers that are waiting for this node to apply their command.
//!
//! A writer receives the outcome of its command, or `Unknown`. The outcome is unknown if any attempt to propose the
//! command may still be in a leader's log. An attempt is open from the moment it is passed to the core until a leader
//! rejects it.

use std::collections::{BTreeMap, HashMap};
use std::sync::Mutex;

use bytes::Bytes;
use raft::{Boot, Identity, Incarnation, ProposalId, Refusal, Term};
use tokio::sync::oneshot;

use super::handle::ProposeError;
use domain::seeded::{self, Bug};
use domain::state::Outcome;

/// Maximum number of operations in flight on a node. The state machine remembers the results of the last 65,536
/// counters of a session. This limit is lower, so the result of an operation that is retried is always still known,
/// and the operation is not applied twice.
pub(crate) const OPERATIONS_MAX: usize = 16_384;

/// Maximum total size of the commands in flight. Above it, writers are rejected with `Overloaded`.
pub(crate) const PENDING_BYTES_MAX: usize = 128 << 20;

/// The operations in flight, by counter.
#[derive(Debug)]
pub(crate) struct PendingOperations {
    inner: Mutex<Inner>,
}

#[derive(Debug)]
struct Inner {
    /// Counter of the newest operation; 0 before the first.
    next: u64,
    /// Operations in flight, by counter. The first key is the low watermark of the session.
    operations: BTreeMap<u64, Operation>,
    /// Total payload size of the operations in flight.
    bytes: usize,
    /// ID of the newest attempt. The IDs follow [`first_id`], so they differ from those of other boots. Otherwise a
    /// late rejection of an attempt from an earlier boot could match an open attempt of this one, and its writer would
    /// get "not written" instead of "unknown".
    last_attempt: u64,
    /// Attempts that no leader has rejected, with the counters of their operations.
    open_attempts: HashMap<ProposalId, u64>,
    /// If set, new operations are rejected with this error.
    closed: Option<ProposeError>,
}

#[derive(Debug)]
struct Operation {
    waiter: Option<oneshot::Sender<Result<Outcome, ProposeError>>>,
    payload: Bytes,
    essential: bool,
    attempt: Attempt,
    /// Attempts that no leader has rejected. While there is one, the command may be in a log.
    open_attempts: Vec<ProposalId>,
}

/// State of the newest attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    /// The operation has not been proposed yet, or its latest attempt was rejected.
    None,
    /// Proposed to the raft core at the given term and tick; no response yet.
    Sent { term: Term, tick: u64 },
    /// Appended by this node as the leader of this term. It is applied in that term, or needs another attempt.
    Appended { term: Term },
}

/// A proposal attempt that is ready to be passed to the raft core.
#[derive(Debug)]
pub(crate) struct ReadyAttempt {
    pub(crate) id: ProposalId,
    pub(crate) payload: Bytes,
    pub(crate) essential: bool,
}

/// Identifies the operation of a waiting writer by its counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OperationTicket(u64);

/// Ticks after which a forwarded attempt that is not applied is considered lost and is retried (1 s). The timeout
/// doubles with each attempt, so that retries do not keep adding load to a slow cluster.
const FORWARD_LOST_TICKS: u64 = 50;

/// Attempt and reader IDs consist of 19 bits of the boot number above a 44-bit counter. They stay below the IDs of
/// control requests, which have bit 63 set.
const ID_COUNTER_BITS: u32 = 44;
const ID_BOOT_NUMBER_BITS: u32 = 19;

/// Base value for the attempt and reader IDs of this process, so that a late response meant for an earlier process
/// matches none of them. Within one incarnation, the boot number (restart counter) in the upper bits differs. A new
/// incarnation counts its boots from 1 again, so the lower bits start at a number derived from the incarnation.
pub(crate) fn first_id(incarnation: Incarnation, boot: Boot) -> u64 {
    let boot = boot.0 & ((1 << ID_BOOT_NUMBER_BITS) - 1);
    // The upper bits of a product with an odd number depend on all bits of the incarnation. One bit stays free, so
    // that at least half of the numbers are left for counting.
    let start = incarnation.0.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - ID_COUNTER_BITS + 1);
    boot << ID_COUNTER_BITS | start
}

impl PendingOperations {
    pub(crate) fn new(identity: &Identity) -> PendingOperations {
        PendingOperations {
            inner: Mutex::new(Inner {
                next: 0,
                operations: BTreeMap::new(),
                bytes: 0,
                last_attempt: first_id(identity.incarnation, identity.boot),
                open_attempts: HashMap::new(),
                closed: None,
            }),
        }
    }

    /// Registers an operation. `encode` gets its counter and the low watermark of the session.
    pub(crate) fn register(
        &self,
        essential: bool,
        encode: impl FnOnce(u64, u64) -> Bytes,
    ) -> Result<(OperationTicket, oneshot::Receiver<Result<Outcome, ProposeError>>), ProposeError> {
        let mut inner = self.lock();
        if let Some(reason) = &inner.closed {
            return Err(reason.clone());
        }
        if inner.operations.len() >= OPERATIONS_MAX || inner.bytes >= PENDING_BYTES_MAX {
            return Err(ProposeError::Overloaded);
        }
        inner.next += 1;
        let counter = inner.next;
        let watermark = inner.operations.keys().next().copied().unwrap_or(counter);
        let payload = encode(counter, watermark);
        let (waiter, outcome) = oneshot::channel();
        inner.bytes += payload.len();
        let operation = Operation {
            waiter: Some(waiter),
            payload,
            essential,
            attempt: Attempt::None,
            open_attempts: Vec::new(),
        };
        inner.operations.insert(counter, operation);
        Ok((OperationTicket(counter), outcome))
    }

    /// Begins the first attempt of an operation. Returns `None` if its writer has stopped waiting.
    pub(crate) fn start(&self, ticket: OperationTicket, term: Term, tick: u64) -> Option<ReadyAttempt> {
        let mut inner = self.lock();
        let operation = inner.operations.get(&ticket.0)?;
        if operation.attempt != Attempt::None {
            return None;
        }
        inner.begin_attempt(ticket.0, term, tick)
    }

    /// Begins another attempt for every operation that needs one. Must only be called while a leader is known.
    pub(crate) fn retry(&self, term: Term, tick: u64, self_leads: bool) -> Vec<ReadyAttempt> {
        let mut inner = self.lock();
        let again: Vec<u64> = inner
            .operations
            .iter()
            .filter(|(_, operation)| operation.needs_attempt(term, tick, self_leads))
            .map(|(counter, _)| *counter)
            .collect();
        again
            .into_iter()
            .filter_map(|counter| inner.begin_attempt(counter, term, tick))
            .collect()
    }

    /// Records that this node has appended the attempt as the leader of `term`.
    pub(crate) fn on_appended(&self, id: ProposalId, term: Term) {
        let mut inner = self.lock();
        let counter = inner.open_attempts.get(&id).copied();
        if let Some(operation) = counter.and_then(|counter| inner.operations.get_mut(&counter)) {
            operation.attempt = Attempt::Appended { term };
        }
        if seeded::is_enabled(Bug::LostAck)
            && let Some(counter) = counter
            && let Some(Operation { essential: false, .. }) = inner.operations.get(&counter)
        {
            inner.finish(counter, Ok(Outcome::ConfigUpdated(Default::default())));
        }
    }

    /// Records that a leader rejected an attempt, or that the core did because it knows no leader. After a transient
    /// rejection the operation waits for its next attempt. Any other rejection is reported to the writer, as `Unknown`
    /// if another attempt may be in a log.
    pub(crate) fn on_rejected(&self, id: ProposalId, refusal: Refusal) {
        let mut inner = self.lock();
        let Some(counter) = inner.open_attempts.remove(&id) else {
            return;
        };
        let Some(operation) = inner.operations.get_mut(&counter) else {
            return;
        };
        let newest = operation.open_attempts.last() == Some(&id);
        operation.open_attempts.retain(|open| *open != id);
        if !newest {
            // The rejection of an older attempt says nothing about the newest one, which is still open.
            return;
        }
        operation.attempt = Attempt::None;
        let error = match refusal {
            Refusal::Overloaded => ProposeError::Overloaded,
            Refusal::LowOnSpace => ProposeError::LowOnSpace,
            Refusal::TooLarge => ProposeError::TooLarge,
            _ => return,
        };
        let definite = operation.open_attempts.is_empty();
        inner.finish(counter, Err(if definite { error } else { ProposeError::Unknown }));
    }

    /// Completes the applied operations with their outcomes.
    pub(crate) fn complete(&self, outcomes: Vec<(u64, Outcome)>) {
        if outcomes.is_empty() {
            return;
        }
        let mut inner = self.lock();
        for (counter, outcome) in outcomes {
            inner.finish(counter, Ok(outcome));
        }
    }

    /// Removes an operation whose writer has stopped waiting. Returns true if no attempt can be in any log.
    ///
    /// Afterwards the low watermark of the session may pass the operation. If a command with that watermark is applied
    /// first, a late attempt of this operation has no effect. The writer has received "unknown", which covers that
    /// case.
    pub(crate) fn abandon(&self, ticket: OperationTicket) -> bool {
        match self.lock().remove(ticket.0) {
            Some(operation) => operation.open_attempts.is_empty(),
            None => false,
        }
    }

    /// Responds to all waiting writers and rejects new operations.
    pub(crate) fn close(&self, reason: &ProposeError) {
        let mut inner = self.lock();
        inner.closed = Some(reason.clone());
        let counters: Vec<u64> = inner.operations.keys().copied().collect();
        for counter in counters {
            let operation = inner.operations.get(&counter);
            let definite = operation.is_some_and(|operation| operation.open_attempts.is_empty());
            let answer = if definite {
                reason.clone()
            } else {
                ProposeError::Unknown
            };
            inner.finish(counter, Err(answer));
        }
    }

    /// Count and total size in bytes of the operations in flight.
    pub(crate) fn count_and_bytes(&self) -> (usize, usize) {
        let inner = self.lock();
        (inner.operations.len(), inner.bytes)
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Inner> {
        // A panic while the lock is held has already been reported as a bug. The map is still consistent, because no
        // method can panic halfway through a change.
        self.inner
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

impl Inner {
    fn finish(&mut self, counter: u64, result: Result<Outcome, ProposeError>) {
        if let Some(mut operation) = self.remove(counter)
            && let Some(waiter) = operation.waiter.take()
        {
            // The send fails if the writer has stopped waiting.
            drop(waiter.send(result));
        }
    }

    fn remove(&mut self, counter: u64) -> Option<Operation> {
        let operation = self.operations.remove(&counter)?;
        self.bytes -= operation.payload.len();
        for attempt in &operation.open_attempts {
            self.open_attempts.remove(attempt);
        }
        Some(operation)
    }

    fn begin_attempt(&mut self, counter: u64, term: Term, tick: u64) -> Option<ReadyAttempt> {
        let operation = self.operations.get_mut(&counter)?;
        self.last_attempt += 1;
        let id = ProposalId(self.last_attempt);
        operation.attempt = Attempt::Sent { term, tick };
        operation.open_attempts.push(id);
        self.open_attempts.insert(id, counter);
        Some(ReadyAttempt {
            id,
            payload: operation.payload.clone(),
            essential: operation.essential,
        })
    }
}

impl Operation {
    fn needs_attempt(&self, term: Term, tick: u64, self_leads: bool) -> bool {
        match self.attempt {
            Attempt::None => true,
            Attempt::Appended { term: appended } => appended < term,
            Attempt::Sent { term: sent, tick: at } => {
                let doublings = u32::try_from(self.open_attempts.len().saturating_sub(1))
                    .unwrap_or(u32::MAX)
                    .min(6);
                let lost = at + (FORWARD_LOST_TICKS << doublings);
                sent < term || (!self_leads && tick >= lost)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TERM: Term = Term(3);

    fn test_identity(incarnation: u64, boot: u64) -> Identity {
        Identity {
            id: raft::NodeId(1),
            incarnation: Incarnation(incarnation),
            boot: Boot(boot),
        }
    }

    fn pending_operation_fixture() -> (
        PendingOperations,
        OperationTicket,
        oneshot::Receiver<Result<Outcome, ProposeError>>,
    ) {
        let pending = PendingOperations::new(&test_identity(1, 7));
        let (ticket, outcome) = pending.register(false, |_, _| Bytes::from_static(b"x")).unwrap();
        (pending, ticket, outcome)
    }

    #[test]
    fn rejected_first_attempt_is_definite_failure() {
        let (pending, ticket, mut outcome) = pending_operation_fixture();
        let ready = pending.start(ticket, TERM, 0).unwrap();
        pending.on_rejected(ready.id, Refusal::Overloaded);
        assert_eq!(outcome.try_recv().unwrap(), Err(ProposeError::Overloaded));
        assert_eq!(pending.count_and_bytes(), (0, 0));
    }

    #[test]
    fn rejection_after_lost_attempt_is_unknown() {
        let (pending, ticket, mut outcome) = pending_operation_fixture();
        let _lost = pending.start(ticket, TERM, 0).unwrap();
        let again = pending.retry(TERM.next(), 1, false);
        pending.on_rejected(again[0].id, Refusal::Overloaded);
        assert_eq!(outcome.try_recv().unwrap(), Err(ProposeError::Unknown));
    }

    #[test]
    fn transient_rejection_waits_for_next_leader() {
        let (pending, ticket, mut outcome) = pending_operation_fixture();
        let first = pending.start(ticket, TERM, 0).unwrap();
        pending.on_rejected(first.id, Refusal::NoLeader);
        assert!(outcome.try_recv().is_err());
        assert_eq!(pending.retry(TERM, 1, true).len(), 1);
        assert!(pending.retry(TERM, 2, true).is_empty(), "it is under way");
    }

    #[test]
    fn rejection_meant_for_previous_process_is_ignored() {
        let (pending, ticket, mut outcome) = pending_operation_fixture();
        let ready = pending.start(ticket, TERM, 0).unwrap();
        // The cases: an earlier boot of this incarnation, then two other incarnations, whose boot numbers start from 1
        // again.
        for (incarnation, boot) in [(1, 6), (2, 7), (u64::MAX, 7)] {
            let other = PendingOperations::new(&test_identity(incarnation, boot));
            let (old_ticket, _old_outcome) = other.register(false, |_, _| Bytes::new()).unwrap();
            let old = other.start(old_ticket, TERM, 0).unwrap();
            assert_ne!(old.id, ready.id);
            assert!(old.id.0 < 1 << 63, "ids of control requests begin there");
            pending.on_rejected(old.id, Refusal::Overloaded);
            assert!(outcome.try_recv().is_err());
        }
        assert!(!pending.abandon(ticket), "it may be in a log");
    }

    #[test]
    fn abandoning_unsent_operation_is_definite_failure() {
        let (pending, ticket, _outcome) = pending_operation_fixture();
        assert!(pending.abandon(ticket));
        assert_eq!(pending.count_and_bytes(), (0, 0));
    }

    #[test]
    fn forwarded_attempt_is_retried_with_backoff() {
        let (pending, ticket, _outcome) = pending_operation_fixture();
        let _first = pending.start(ticket, TERM, 0).unwrap();
        assert!(pending.retry(TERM, FORWARD_LOST_TICKS - 1, false).is_empty());
        assert_eq!(pending.retry(TERM, FORWARD_LOST_TICKS, false).len(), 1);
        assert!(pending.retry(TERM, 3 * FORWARD_LOST_TICKS - 1, false).is_empty());
        assert_eq!(pending.retry(TERM, 3 * FORWARD_LOST_TICKS, false).len(), 1);
    }

    #[test]
    fn watermark_is_oldest_operation_in_flight() {
        let (pending, ticket, _outcome) = pending_operation_fixture();
        let mut seen = (0, 0);
        let (_second, _waiting) = pending
            .register(false, |counter, watermark| {
                seen = (counter, watermark);
                Bytes::new()
            })
            .unwrap();
        assert_eq!(seen, (2, 1));
        pending.complete(vec![(ticket.0, Outcome::SessionOpened)]);
        let (_third, _waiting) = pending
            .register(false, |counter, watermark| {
                seen = (counter, watermark);
                Bytes::new()
            })
            .unwrap();
        assert_eq!(seen, (3, 2));
    }

    #[test]
    fn close_reports_known_outcome_to_every_writer() {
        let (pending, ticket, mut under_way) = pending_operation_fixture();
        let _ready = pending.start(ticket, TERM, 0).unwrap();
        let (_second, mut waiting) = pending.register(false, |_, _| Bytes::new()).unwrap();
        pending.close(&ProposeError::Stopping);
        assert_eq!(under_way.try_recv().unwrap(), Err(ProposeError::Unknown));
        assert_eq!(waiting.try_recv().unwrap(), Err(ProposeError::Stopping));
        assert!(pending.register(false, |_, _| Bytes::new()).is_err());
    }
}
