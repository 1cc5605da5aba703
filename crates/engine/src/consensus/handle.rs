//! The handle through which the rest of the server sends requests to the raft event loop.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raft::{Change, EntryId, Index, NodeId, ReadId, RejectionReason};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use super::pending::{PendingOperationId, PendingOperations, WaitLimits};
use super::queues::{QueueGauges, QueueLengths, queued_count};
use super::status::NodeStatus;
use domain::injected_bugs::{self, ServerBug};
use domain::model::OperationId;
use domain::state::{Author, Command, Outcome};

/// Maximum number of proposals, reads and membership or leadership requests queued for the raft loop. Additional
/// ones are rejected.
pub(crate) const QUEUED_REQUESTS_MAX: usize = 65_536;

/// Timeout of a linearizable read's first ReadIndex round, after which it retries under a new ID. If the queried leader
/// dies, the round is lost silently (Raft thesis §6.4). The timeout doubles with each round, because on a busy machine
/// the response may just be slow.
const READ_INDEX_ROUND_TIMEOUT: std::time::Duration = std::time::Duration::from_millis(400);

/// Error of a write that failed or whose outcome is unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// No leader was found before the deadline. Nothing was written; retrying is safe.
    #[error("no leader is known: nothing was written, try again")]
    NoLeader,
    /// Too many operations are pending. Nothing was written; retrying later is safe.
    #[error("the cluster is overloaded: nothing was written, try again later")]
    Overloaded,
    /// Disk space is low. Nothing was written.
    #[error(
        "disk space is low: nothing was written; free space on the data volume, or delete old config history with `rnacos config trim-history --older-than 7d`"
    )]
    LowOnSpace,
    /// The command exceeds the maximum entry size. Nothing was written.
    #[error("the write exceeds the size limit")]
    TooLarge,
    /// The node is stopping. Nothing was written; the write can be retried on another node.
    #[error("the node is stopping: nothing was written, try another node")]
    Stopping,
    /// The raft log failed with a disk error. Nothing was written by this attempt.
    #[error("the raft log of this node has failed ({0}): writes are rejected")]
    Failed(String),
    /// The write may or may not have happened.
    #[error("the outcome is unknown: the write may have been applied")]
    Unknown,
}

/// Error of a linearizable read. Retrying is always safe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// No leader with a confirmed quorum responded before the deadline.
    #[error("timed out waiting for a leader with a quorum")]
    NoLeader,
    /// A leader is known, but this node had not applied the necessary entries before the deadline.
    #[error("this node is overloaded and did not catch up in time: try again, or try another node")]
    Late,
    /// Too many linearizable reads are pending.
    #[error("too many pending reads")]
    Overloaded,
    /// The node is stopping or has failed.
    #[error("the node is stopping")]
    Stopping,
}

/// The client of a write. After giving up, it may write a newer value through another node.
pub trait WriteClient: std::fmt::Debug + Send {
    /// When the request arrived.
    fn waits_since(&self) -> Instant;

    /// Whether the write must no longer be proposed. It runs in the raft event loop, so it must not block.
    fn may_have_given_up(&self) -> bool;
}

/// A request to the raft event loop.
#[derive(Debug)]
pub(crate) enum NodeRequest {
    Propose(PendingOperationId),
    Read {
        id: ReadId,
        reply: oneshot::Sender<Result<Index, RejectionReason>>,
    },
    Change {
        change: Change,
        reply: oneshot::Sender<Result<EntryId, RejectionReason>>,
    },
    Transfer {
        to: Option<NodeId>,
        reply: oneshot::Sender<RejectionReason>,
    },
    Compact,
}

/// Handle to the raft event loop. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Handle {
    pub(crate) shared: Arc<HandleState>,
}

#[derive(Debug)]
pub(crate) struct HandleState {
    pub(crate) requests: mpsc::Sender<NodeRequest>,
    pub(crate) pending: Arc<PendingOperations>,
    /// ID of the most recent linearizable read. IDs start after [`super::pending::request_id_base`].
    pub(crate) reads: AtomicU64,
    /// Write session of this process, from which the IDs that deduplicate proposals are derived.
    pub(crate) session: OperationId,
    pub(crate) status: watch::Receiver<Arc<NodeStatus>>,
    /// Highest index that the local state has applied.
    pub(crate) applied: watch::Receiver<Index>,
    /// True once the log entry that opens this process's write session is applied. Nothing else may be proposed
    /// until then, because the state machine would not accept its operation ID.
    pub(crate) session_open: watch::Receiver<bool>,
    pub(crate) gauges: QueueGauges,
}

impl Handle {
    /// Replicates the command, and returns its outcome once the local state has applied it. A read on this node that
    /// begins after `Ok` therefore sees the write.
    ///
    /// # Errors
    /// [`ProposeError::Unknown`] means that the write may have happened. All other errors mean that nothing was
    /// written.
    ///
    /// # Cancel safety
    /// If the future is dropped, the write may still happen.
    pub async fn propose(&self, command: Command, deadline: Instant) -> Result<Outcome, ProposeError> {
        self.propose_with_author(None, command, deadline).await
    }

    /// Like [`Handle::propose`], and records the author in the log.
    ///
    /// # Errors
    /// Same as [`Handle::propose`].
    pub async fn propose_with_author(
        &self,
        author: Option<Author>,
        command: Command,
        deadline: Instant,
    ) -> Result<Outcome, ProposeError> {
        self.propose_with_access_revision(author.as_ref(), None, &command, deadline)
            .await
    }

    /// Like [`Handle::propose_with_author`], but also records the [access
    /// revision](domain::state::Envelope::access_revision) at which permissions were checked.
    ///
    /// # Errors
    /// Same as [`Handle::propose`].
    pub async fn propose_with_access_revision(
        &self,
        author: Option<&Author>,
        access_revision: Option<u64>,
        command: &Command,
        deadline: Instant,
    ) -> Result<Outcome, ProposeError> {
        self.propose_for_client(author, access_revision, command, deadline, None)
            .await
    }

    /// Like [`Handle::propose_with_access_revision`], but a write that has to wait for a leader is no longer proposed
    /// once `client` has given up, or once this node was cut off from that leader.
    ///
    /// # Errors
    /// Same as [`Handle::propose`].
    pub async fn propose_for_client(
        &self,
        author: Option<&Author>,
        access_revision: Option<u64>,
        command: &Command,
        deadline: Instant,
        client: Option<Box<dyn WriteClient>>,
    ) -> Result<Outcome, ProposeError> {
        let has_session = *self.shared.session_open.borrow();
        if !has_session {
            self.wait_for_session(deadline).await?;
            if client.as_ref().is_some_and(|client| client.may_have_given_up()) {
                return Err(ProposeError::NoLeader);
            }
        }
        let essential = command.is_allowed_on_full_disk();
        let session = self.shared.session;
        let encode = |counter, watermark| {
            let id = OperationId { counter, ..session };
            command.encode_with_access_revision(author, access_revision, id, watermark)
        };
        let limits = WaitLimits { deadline, client };
        let (ticket, outcome) = self.shared.pending.register(essential, Some(limits), encode)?;
        let cancelled = PendingOperationGuard {
            pending: &self.shared.pending,
            ticket: Some(ticket),
        };
        match self.shared.requests.try_send(NodeRequest::Propose(ticket)) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Full(_)) => return Err(ProposeError::Overloaded),
            Err(mpsc::error::TrySendError::Closed(_)) => return Err(ProposeError::Stopping),
        }
        let Ok(response) = tokio::time::timeout_at(deadline, outcome).await else {
            return Err(cancelled.abandon_operation());
        };
        cancelled.disarm();
        response.unwrap_or(Err(ProposeError::Unknown))
    }

    /// For dry runs: rejects a command that is too large, or for which this node has too little disk space.
    ///
    /// # Errors
    /// [`ProposeError::TooLarge`] or [`ProposeError::LowOnSpace`].
    pub fn check(&self, author: Option<&Author>, command: &Command) -> Result<(), ProposeError> {
        let entry = command.encode_with_author(author, self.shared.session, 0);
        if entry.len() > raft::Config::default().entry_bytes_max {
            return Err(ProposeError::TooLarge);
        }
        match self.status().space {
            raft::DiskSpaceLevel::Ample => Ok(()),
            raft::DiskSpaceLevel::Low if command.is_allowed_on_full_disk() => Ok(()),
            raft::DiskSpaceLevel::Low | raft::DiskSpaceLevel::Critical => Err(ProposeError::LowOnSpace),
        }
    }

    /// Returns once the local state contains every write that any node acknowledged before this call (ReadIndex, Raft
    /// thesis §6.4).
    ///
    /// # Errors
    /// See [`ReadError`]. Retrying is always safe.
    pub async fn read_index(&self, deadline: Instant) -> Result<(), ReadError> {
        if injected_bugs::is_enabled(ServerBug::StaleRead) {
            return Ok(());
        }
        let mut timeout = READ_INDEX_ROUND_TIMEOUT;
        loop {
            let round_ends = deadline.min(crate::clock::now() + timeout);
            match tokio::time::timeout_at(round_ends, self.run_read_index_round()).await {
                Ok(Ok(index)) => {
                    return self.wait_applied(index, deadline).await;
                }
                Ok(Err(ReadIndexRoundError::Failed(error))) => return Err(error),
                Ok(Err(ReadIndexRoundError::Retry)) => {
                    // No leader is known. Wait for a status change instead of retrying in a busy loop.
                    let mut status = self.shared.status.clone();
                    status.mark_unchanged();
                    drop(tokio::time::timeout_at(round_ends, status.changed()).await);
                }
                Err(_round_over) => timeout *= 2,
            }
            if crate::clock::now() >= deadline {
                return Err(self.read_timeout_error());
            }
        }
    }

    /// Returns once the local state has applied all entries up to `index`.
    ///
    /// # Errors
    /// The deadline passed first, or the node is stopping.
    pub async fn wait_applied(&self, index: Index, deadline: Instant) -> Result<(), ReadError> {
        let mut applied = self.shared.applied.clone();
        match tokio::time::timeout_at(deadline, applied.wait_for(|at| *at >= index)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_closed)) => Err(ReadError::Stopping),
            Err(_late) => Err(ReadError::Late),
        }
    }

    /// Returns the error for a read that missed its deadline. The leader of a single-voter cluster needs no
    /// response from other nodes, so its timeout can only be caused by local delay.
    fn read_timeout_error(&self) -> ReadError {
        let status = self.status();
        if status.leads() && status.raft.configuration.voters.len() == 1 {
            ReadError::Late
        } else {
            ReadError::NoLeader
        }
    }

    /// Requests a membership change from the raft core. `Ok` contains the ID of the entry with the new membership. This
    /// leader already uses that membership, though the entry is not committed yet.
    ///
    /// # Errors
    /// The core's rejection, or `NoLeader` if the node is stopping.
    pub async fn change(&self, change: Change) -> Result<EntryId, RejectionReason> {
        let (reply, outcome) = oneshot::channel();
        if self
            .shared
            .requests
            .send(NodeRequest::Change { change, reply })
            .await
            .is_err()
        {
            return Err(RejectionReason::NoLeader);
        }
        outcome.await.unwrap_or(Err(RejectionReason::NoLeader))
    }

    /// Transfers leadership to `to`, or to the most suitable member. Returns once this node is no longer the leader.
    ///
    /// # Errors
    /// The core's rejection; `NotLeader` or `NoLeader` if this node is not the leader; `Transferring` if it is still
    /// the leader at the deadline.
    pub async fn transfer(&self, to: Option<NodeId>, deadline: Instant) -> Result<(), RejectionReason> {
        let mut status = self.shared.status.clone();
        let now = self.status();
        if !now.leads() {
            return Err(now
                .leader()
                .map_or(RejectionReason::NoLeader, RejectionReason::NotLeader));
        }
        let (reply, rejection) = oneshot::channel();
        if self
            .shared
            .requests
            .send(NodeRequest::Transfer { to, reply })
            .await
            .is_err()
        {
            return Err(RejectionReason::NoLeader);
        }
        let handed_over = status.wait_for(|status| !status.leads());
        tokio::select! {
            biased;
            Ok(rejection) = rejection => Err(rejection),
            handed = handed_over => handed.map(drop).map_err(|_| RejectionReason::NoLeader),
            () = tokio::time::sleep_until(deadline) => Err(RejectionReason::Transferring),
        }
    }

    /// Makes this node persist its state and compact its log, which otherwise only happens after many writes. Does not
    /// wait for completion.
    pub async fn compact(&self) {
        // The send fails if the raft event loop has exited, in which case no compaction is needed.
        drop(self.shared.requests.send(NodeRequest::Compact).await);
    }

    /// Current status of the node.
    pub fn status(&self) -> Arc<NodeStatus> {
        self.shared.status.borrow().clone()
    }

    /// Receiver that is notified of every change of [`Handle::status`].
    pub fn status_changes(&self) -> watch::Receiver<Arc<NodeStatus>> {
        self.shared.status.clone()
    }

    /// Highest index that the local state has applied.
    pub fn applied(&self) -> Index {
        *self.shared.applied.borrow()
    }

    /// Count and total size in bytes of the operations that are not applied yet.
    pub fn load(&self) -> (usize, usize) {
        self.shared.pending.count_and_bytes()
    }

    /// True if three quarters of the capacity for in-flight operations is in use.
    pub fn is_nearly_full(&self) -> bool {
        let (operations, bytes) = self.load();
        operations >= super::pending::PENDING_OPERATIONS_MAX / 4 * 3
            || bytes >= super::pending::PENDING_BYTES_MAX / 4 * 3
    }

    /// Lengths of the queues of the raft event loop and its worker threads.
    pub fn queues(&self) -> QueueLengths {
        QueueLengths {
            requests: queued_count(&self.shared.requests),
            ..self.shared.gauges.read()
        }
    }

    async fn wait_for_session(&self, deadline: Instant) -> Result<(), ProposeError> {
        let mut open = self.shared.session_open.clone();
        let mut status = self.shared.status.clone();
        tokio::select! {
            biased;
            opened = tokio::time::timeout_at(deadline, open.wait_for(|open| *open)) => match opened {
                Ok(Ok(_)) => Ok(()),
                Ok(Err(_closed)) => Err(self.stopped_error()),
                Err(_late) => Err(self.stopped_error()),
            },
            // The write session cannot be opened until there is free disk space, so fail instead of waiting.
            Ok(_) = status.wait_for(|status| status.is_full()) => Err(ProposeError::LowOnSpace),
        }
    }

    fn stopped_error(&self) -> ProposeError {
        match &self.status().failure {
            Some(reason) => ProposeError::Failed(reason.clone()),
            None => ProposeError::NoLeader,
        }
    }

    async fn run_read_index_round(&self) -> Result<Index, ReadIndexRoundError> {
        let id = ReadId(self.shared.reads.fetch_add(1, Ordering::Relaxed) + 1);
        let (reply, index) = oneshot::channel();
        match self.shared.requests.try_send(NodeRequest::Read { id, reply }) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Full(_)) => {
                return Err(ReadIndexRoundError::Failed(ReadError::Overloaded));
            }
            Err(mpsc::error::TrySendError::Closed(_)) => {
                return Err(ReadIndexRoundError::Failed(ReadError::Stopping));
            }
        }
        match index.await {
            Ok(Ok(index)) => Ok(index),
            Ok(Err(RejectionReason::Overloaded)) => Err(ReadIndexRoundError::Failed(ReadError::Overloaded)),
            Ok(Err(_passing)) => Err(ReadIndexRoundError::Retry),
            Err(_loop_gone) => Err(ReadIndexRoundError::Failed(ReadError::Stopping)),
        }
    }
}

enum ReadIndexRoundError {
    Retry,
    Failed(ReadError),
}

/// Guard that removes a pending operation if its writer stops waiting.
struct PendingOperationGuard<'a> {
    pending: &'a PendingOperations,
    ticket: Option<PendingOperationId>,
}

impl PendingOperationGuard<'_> {
    fn abandon_operation(mut self) -> ProposeError {
        match self.ticket.take() {
            Some(ticket) if self.pending.abandon(ticket) => ProposeError::NoLeader,
            _ => ProposeError::Unknown,
        }
    }

    fn disarm(mut self) {
        self.ticket = None;
    }
}

impl Drop for PendingOperationGuard<'_> {
    fn drop(&mut self) {
        if let Some(ticket) = self.ticket.take() {
            self.pending.abandon(ticket);
        }
    }
}
