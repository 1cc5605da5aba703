//! Pending operations: writers that are waiting for this node to apply their command.
//!
//! A writer receives the outcome of its command, or `Unknown`. The outcome is unknown if any attempt to propose the
//! command may still be in a leader's log. An attempt is open from when it is passed to the raft core until a leader
//! rejects it.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use parking_lot::Mutex;
use raft::{Boot, Identity, Incarnation, ProposalId, RejectionReason, Term};
use storage::RandomSeedHashBuilder;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::handle::{ProposeError, WriteClient};
use crate::clock;
use domain::injected_bugs::{self, ServerBug};
use domain::state::{Command, Envelope, Outcome};

/// Maximum number of operations in flight on a node. The state machine remembers the results of the last 65,536
/// operations of a write session. This limit is lower, so the result of an operation that is retried is always
/// still known, and the operation is not applied twice.
pub(crate) const PENDING_OPERATIONS_MAX: usize = 16_384;

/// Maximum total size of the commands in flight. Above it, writers are rejected with `Overloaded`.
pub(crate) const PENDING_BYTES_MAX: usize = 128 << 20;

/// The writes that this node has accepted but not applied yet, by sequence number.
#[derive(Debug)]
pub(crate) struct PendingOperations {
    inner: Mutex<PendingState>,
}

#[derive(Debug)]
struct PendingState {
    /// Sequence number of the newest operation; 0 before the first.
    next: u64,
    /// Operations in flight, by sequence number. The first key is the session's low watermark: all lower ones are
    /// finished.
    operations: BTreeMap<u64, PendingOperation>,
    /// Total payload size of the operations in flight.
    bytes: usize,
    /// ID of the newest proposal attempt. The IDs follow [`request_id_base`], so they differ from those used before
    /// a restart. Otherwise a late rejection of an attempt from an earlier process could match an open attempt of
    /// this one, and its writer would get "not written" instead of "unknown".
    last_attempt: u64,
    /// Proposal attempts that no leader has rejected, with the sequence numbers of their operations.
    open_attempts: HashMap<ProposalId, u64, RandomSeedHashBuilder>,
    /// If set, new operations are rejected with this error.
    closed: Option<ProposeError>,
}

#[derive(Debug)]
struct PendingOperation {
    waiter: Option<oneshot::Sender<Result<Outcome, ProposeError>>>,
    payload: Bytes,
    essential: bool,
    /// `None` if the writer never stops waiting.
    limits: Option<WaitLimits>,
    attempt: AttemptState,
    /// Proposal attempts that no leader has rejected. While there is one, the command may be in a log.
    open_attempts: Vec<ProposalId>,
}

/// The conditions under which an operation is no longer proposed.
#[derive(Debug)]
pub(crate) struct WaitLimits {
    /// When the writer stops waiting.
    pub(crate) deadline: Instant,
    /// The client for which the writer acts, if it may write through another node.
    pub(crate) client: Option<Box<dyn WriteClient>>,
}

/// State of the latest attempt to propose an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AttemptState {
    /// The operation has not been proposed yet, or its latest attempt was rejected.
    None,
    /// Proposed to the raft core at the given term and tick; no response yet.
    Sent { term: Term, tick: u64 },
    /// Appended to the log by this node as the leader of this term. If it is not applied in that term, it must be
    /// proposed again.
    Appended { term: Term },
}

/// A proposal attempt that is ready to be passed to the raft core.
#[derive(Debug)]
pub(crate) struct ProposalAttempt {
    pub(crate) id: ProposalId,
    pub(crate) payload: Bytes,
    pub(crate) essential: bool,
}

/// Identifies a pending write by its sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PendingOperationId(u64);

/// Ticks after which a forwarded proposal that is not applied is considered lost and is retried (1 s). The timeout
/// doubles with each attempt, so that retries do not keep adding load to a slow cluster.
const FORWARD_TIMEOUT_TICKS: u64 = 50;

/// Proposal and read request IDs consist of 19 bits of the restart counter above a 44-bit sequence number. They
/// stay below the IDs of membership and leadership requests, which have bit 63 set.
const ID_COUNTER_BITS: u32 = 44;
const ID_BOOT_NUMBER_BITS: u32 = 19;

/// Base value for the proposal and read request IDs of this process, so that a late response meant for an earlier
/// process matches none of them. Within one incarnation, the boot number (restart counter) in the upper bits
/// differs. A new incarnation counts its boots from 1 again, so the lower bits start at a number derived from the
/// incarnation.
pub(crate) fn request_id_base(incarnation: Incarnation, boot: Boot) -> u64 {
    let boot = boot.0 & ((1 << ID_BOOT_NUMBER_BITS) - 1);
    // Multiplicative hash: the upper bits of the product depend on all bits of the incarnation. The top bit of the
    // sequence number stays clear, so that at least half of its range remains available.
    let start = incarnation.0.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - ID_COUNTER_BITS + 1);
    boot << ID_COUNTER_BITS | start
}

impl PendingOperations {
    pub(crate) fn new(identity: &Identity) -> PendingOperations {
        PendingOperations {
            inner: Mutex::new(PendingState {
                next: 0,
                operations: BTreeMap::new(),
                bytes: 0,
                last_attempt: request_id_base(identity.incarnation, identity.boot),
                open_attempts: HashMap::default(),
                closed: None,
            }),
        }
    }

    /// Registers an operation. `encode` gets its sequence number, and the lowest one that is still in flight.
    pub(crate) fn register(
        &self,
        essential: bool,
        limits: Option<WaitLimits>,
        encode: impl FnOnce(u64, u64) -> Bytes,
    ) -> Result<
        (
            PendingOperationId,
            oneshot::Receiver<Result<Outcome, ProposeError>>,
        ),
        ProposeError,
    > {
        let mut inner = self.lock();
        if let Some(reason) = &inner.closed {
            return Err(reason.clone());
        }
        if inner.operations.len() >= PENDING_OPERATIONS_MAX || inner.bytes >= PENDING_BYTES_MAX {
            return Err(ProposeError::Overloaded);
        }
        inner.next += 1;
        let counter = inner.next;
        let watermark = inner.operations.keys().next().copied().unwrap_or(counter);
        let payload = encode(counter, watermark);
        let (waiter, outcome) = oneshot::channel();
        inner.bytes += payload.len();
        let operation = PendingOperation {
            waiter: Some(waiter),
            payload,
            essential,
            limits,
            attempt: AttemptState::None,
            open_attempts: Vec::new(),
        };
        inner.operations.insert(counter, operation);
        Ok((PendingOperationId(counter), outcome))
    }

    /// Begins the first attempt to propose an operation. Returns `None` if its writer has stopped waiting.
    pub(crate) fn start_first_attempt(
        &self,
        ticket: PendingOperationId,
        term: Term,
        tick: u64,
    ) -> Option<ProposalAttempt> {
        let mut inner = self.lock();
        let operation = inner.operations.get(&ticket.0)?;
        if operation.attempt != AttemptState::None {
            return None;
        }
        inner.begin_attempt(ticket.0, term, tick)
    }

    /// Retries every operation whose last proposal was rejected or lost. Must only be called while a leader is known.
    /// `last_stall` is the latest time at which this node was cut off from that leader.
    pub(crate) fn retry(
        &self,
        term: Term,
        tick: u64,
        self_leads: bool,
        last_stall: Option<Instant>,
    ) -> Vec<ProposalAttempt> {
        let mut inner = self.lock();
        let again: Vec<u64> = inner
            .operations
            .iter()
            .filter(|(_, operation)| operation.needs_retry(term, tick, self_leads))
            .filter(|(_, operation)| !operation.may_be_given_up(last_stall))
            .map(|(counter, _)| *counter)
            .collect();
        again
            .into_iter()
            .filter_map(|counter| inner.begin_attempt(counter, term, tick))
            .collect()
    }

    /// Records that this node has appended the proposal to its log as the leader of `term`.
    pub(crate) fn on_appended(&self, id: ProposalId, term: Term) {
        let mut inner = self.lock();
        let counter = inner.open_attempts.get(&id).copied();
        if let Some(operation) = counter.and_then(|counter| inner.operations.get_mut(&counter)) {
            operation.attempt = AttemptState::Appended { term };
        }
        if injected_bugs::is_enabled(ServerBug::LostAck)
            && let Some(counter) = counter
            && let Some(operation) = inner.operations.get(&counter)
            && let Ok(envelope) = Envelope::decode(&operation.payload)
            && let Ok(Command::ConfigPut(_)) = envelope.command
        {
            inner.finish(counter, Ok(Outcome::ConfigUpdated(Default::default())));
        }
    }

    /// Records that a leader rejected an attempt, or that the core did because it knows no leader. After a transient
    /// rejection the operation waits for its next attempt. Any other rejection is reported to the writer, as `Unknown`
    /// if another attempt may be in a log.
    pub(crate) fn on_rejected(&self, id: ProposalId, rejection: RejectionReason) {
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
            // An older proposal attempt was rejected; the latest one is still pending, so keep waiting.
            return;
        }
        operation.attempt = AttemptState::None;
        let error = match rejection {
            RejectionReason::Overloaded => ProposeError::Overloaded,
            RejectionReason::LowOnSpace => ProposeError::LowOnSpace,
            RejectionReason::TooLarge => ProposeError::TooLarge,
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
    pub(crate) fn abandon(&self, ticket: PendingOperationId) -> bool {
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
            let response = if definite {
                reason.clone()
            } else {
                ProposeError::Unknown
            };
            inner.finish(counter, Err(response));
        }
    }

    /// Count and total size in bytes of the operations in flight.
    pub(crate) fn count_and_bytes(&self) -> (usize, usize) {
        let inner = self.lock();
        (inner.operations.len(), inner.bytes)
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, PendingState> {
        // A panic while the lock is held has already been reported as a bug. The map is still consistent, because no
        // method can panic halfway through a change.
        self.inner.lock()
    }
}

impl PendingState {
    fn finish(&mut self, counter: u64, result: Result<Outcome, ProposeError>) {
        if let Some(mut operation) = self.remove(counter)
            && let Some(waiter) = operation.waiter.take()
        {
            // The send fails if the writer has stopped waiting.
            drop(waiter.send(result));
        }
    }

    fn remove(&mut self, counter: u64) -> Option<PendingOperation> {
        let operation = self.operations.remove(&counter)?;
        self.bytes -= operation.payload.len();
        for attempt in &operation.open_attempts {
            self.open_attempts.remove(attempt);
        }
        Some(operation)
    }

    fn begin_attempt(&mut self, counter: u64, term: Term, tick: u64) -> Option<ProposalAttempt> {
        let operation = self.operations.get_mut(&counter)?;
        // After a pause of this process, the event loop can run before the writer notices its timeout. The client may
        // have written a newer value through another node by then.
        let limits = operation.limits.as_ref();
        if limits.is_some_and(|limits| clock::now() >= limits.deadline) {
            return None;
        }
        self.last_attempt += 1;
        let id = ProposalId(self.last_attempt);
        operation.attempt = AttemptState::Sent { term, tick };
        operation.open_attempts.push(id);
        self.open_attempts.insert(id, counter);
        Some(ProposalAttempt {
            id,
            payload: operation.payload.clone(),
            essential: operation.essential,
        })
    }
}

impl PendingOperation {
    /// Only retries ask. The writer does so before the first attempt, which keeps a system call out of the event loop.
    ///
    /// A write that has waited through an outage counts as given up. The close of its client may still be delayed, and
    /// so may be the retry, until after the client's next write.
    fn may_be_given_up(&self, last_stall: Option<Instant>) -> bool {
        let Some(client) = self.limits.as_ref().and_then(|limits| limits.client.as_ref()) else {
            return false;
        };
        last_stall.is_some_and(|stalled| stalled > client.waits_since()) || client.may_have_given_up()
    }

    fn needs_retry(&self, term: Term, tick: u64, self_leads: bool) -> bool {
        match self.attempt {
            AttemptState::None => true,
            AttemptState::Appended { term: appended } => appended < term,
            AttemptState::Sent { term: sent, tick: at } => {
                let doublings = u32::try_from(self.open_attempts.len().saturating_sub(1))
                    .unwrap_or(u32::MAX)
                    .min(6);
                let lost = at + (FORWARD_TIMEOUT_TICKS << doublings);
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
        PendingOperationId,
        oneshot::Receiver<Result<Outcome, ProposeError>>,
    ) {
        let pending = PendingOperations::new(&test_identity(1, 7));
        let (ticket, outcome) = pending
            .register(false, None, |_, _| Bytes::from_static(b"x"))
            .unwrap();
        (pending, ticket, outcome)
    }

    #[test]
    fn rejected_first_attempt_is_definite_failure() {
        let (pending, ticket, mut outcome) = pending_operation_fixture();
        let ready = pending.start_first_attempt(ticket, TERM, 0).unwrap();
        pending.on_rejected(ready.id, RejectionReason::Overloaded);
        assert_eq!(outcome.try_recv().unwrap(), Err(ProposeError::Overloaded));
        assert_eq!(pending.count_and_bytes(), (0, 0));
    }

    #[test]
    fn rejection_after_lost_proposal_gives_unknown_outcome() {
        let (pending, ticket, mut outcome) = pending_operation_fixture();
        let _lost = pending.start_first_attempt(ticket, TERM, 0).unwrap();
        let again = pending.retry(TERM.next(), 1, false, None);
        pending.on_rejected(again[0].id, RejectionReason::Overloaded);
        assert_eq!(outcome.try_recv().unwrap(), Err(ProposeError::Unknown));
    }

    #[test]
    fn transient_rejection_waits_for_next_leader() {
        let (pending, ticket, mut outcome) = pending_operation_fixture();
        let first = pending.start_first_attempt(ticket, TERM, 0).unwrap();
        pending.on_rejected(first.id, RejectionReason::NoLeader);
        assert!(outcome.try_recv().is_err());
        assert_eq!(pending.retry(TERM, 1, true, None).len(), 1);
        assert!(pending.retry(TERM, 2, true, None).is_empty(), "it is under way");
    }

    #[test]
    fn rejection_meant_for_previous_process_is_ignored() {
        let (pending, ticket, mut outcome) = pending_operation_fixture();
        let ready = pending.start_first_attempt(ticket, TERM, 0).unwrap();
        // The earlier process is either a previous start on this data directory, or one of two other incarnations,
        // whose restart counters start from 1 again.
        for (incarnation, boot) in [(1, 6), (2, 7), (u64::MAX, 7)] {
            let other = PendingOperations::new(&test_identity(incarnation, boot));
            let (old_ticket, _old_outcome) = other.register(false, None, |_, _| Bytes::new()).unwrap();
            let old = other.start_first_attempt(old_ticket, TERM, 0).unwrap();
            assert_ne!(old.id, ready.id);
            assert!(old.id.0 < 1 << 63, "ids of control requests begin there");
            pending.on_rejected(old.id, RejectionReason::Overloaded);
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

    #[tokio::test(start_paused = true)]
    async fn operation_is_not_proposed_after_its_deadline() {
        let pending = PendingOperations::new(&test_identity(1, 7));
        let timeout = std::time::Duration::from_secs(3);
        let limits = || {
            Some(WaitLimits {
                deadline: clock::now() + timeout,
                client: None,
            })
        };
        let (sent, _sent_outcome) = pending.register(false, limits(), |_, _| Bytes::new()).unwrap();
        let (unsent, _unsent_outcome) = pending.register(false, limits(), |_, _| Bytes::new()).unwrap();
        assert!(pending.start_first_attempt(sent, TERM, 0).is_some());

        tokio::time::advance(timeout).await;
        assert!(pending.start_first_attempt(unsent, TERM, 1).is_none());
        assert!(pending.retry(TERM.next(), 1, false, None).is_empty());
        assert!(!pending.abandon(sent), "it may be in a log");
        assert!(pending.abandon(unsent), "nothing was written");
    }

    #[derive(Debug)]
    struct TestClient {
        since: Instant,
        has_given_up: bool,
    }

    impl WriteClient for TestClient {
        fn waits_since(&self) -> Instant {
            self.since
        }

        fn may_have_given_up(&self) -> bool {
            self.has_given_up
        }
    }

    #[test]
    fn operation_is_not_retried_after_an_outage_or_after_its_client_has_given_up() {
        let before = clock::now();
        let since = before + std::time::Duration::from_secs(1);
        let after = since + std::time::Duration::from_secs(3_600);
        for (has_given_up, last_stall, retries) in [
            (false, None, 1),
            (false, Some(before), 1),
            (false, Some(after), 0),
            (true, None, 0),
        ] {
            let pending = PendingOperations::new(&test_identity(1, 7));
            let limits = WaitLimits {
                deadline: after,
                client: Some(Box::new(TestClient { since, has_given_up })),
            };
            let (ticket, _outcome) = pending
                .register(false, Some(limits), |_, _| Bytes::new())
                .unwrap();
            let first = pending.start_first_attempt(ticket, TERM, 0).unwrap();
            pending.on_rejected(first.id, RejectionReason::NoLeader);
            assert_eq!(pending.retry(TERM.next(), 1, false, last_stall).len(), retries);
        }
    }

    #[test]
    fn forwarded_attempt_is_retried_with_backoff() {
        let (pending, ticket, _outcome) = pending_operation_fixture();
        let _first = pending.start_first_attempt(ticket, TERM, 0).unwrap();
        assert!(
            pending
                .retry(TERM, FORWARD_TIMEOUT_TICKS - 1, false, None)
                .is_empty()
        );
        assert_eq!(pending.retry(TERM, FORWARD_TIMEOUT_TICKS, false, None).len(), 1);
        assert!(
            pending
                .retry(TERM, 3 * FORWARD_TIMEOUT_TICKS - 1, false, None)
                .is_empty()
        );
        assert_eq!(
            pending.retry(TERM, 3 * FORWARD_TIMEOUT_TICKS, false, None).len(),
            1
        );
    }

    #[test]
    fn watermark_is_oldest_operation_in_flight() {
        let (pending, ticket, _outcome) = pending_operation_fixture();
        let mut seen = (0, 0);
        let (_second, _waiting) = pending
            .register(false, None, |counter, watermark| {
                seen = (counter, watermark);
                Bytes::new()
            })
            .unwrap();
        assert_eq!(seen, (2, 1));
        pending.complete(vec![(ticket.0, Outcome::SessionOpened)]);
        let (_third, _waiting) = pending
            .register(false, None, |counter, watermark| {
                seen = (counter, watermark);
                Bytes::new()
            })
            .unwrap();
        assert_eq!(seen, (3, 2));
    }

    #[test]
    fn close_reports_known_outcome_to_every_writer() {
        let (pending, ticket, mut in_flight) = pending_operation_fixture();
        let _ready = pending.start_first_attempt(ticket, TERM, 0).unwrap();
        let (_second, mut waiting) = pending.register(false, None, |_, _| Bytes::new()).unwrap();
        pending.close(&ProposeError::Stopping);
        assert_eq!(in_flight.try_recv().unwrap(), Err(ProposeError::Unknown));
        assert_eq!(waiting.try_recv().unwrap(), Err(ProposeError::Stopping));
        assert!(pending.register(false, None, |_, _| Bytes::new()).is_err());
    }
}
