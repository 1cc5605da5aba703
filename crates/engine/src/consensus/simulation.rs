//! A log without Raft, threads or disk syncs, for simulators of the layers above it. The state machine is the real one.
//! The simulator decides when, and whether, each request is served.

use std::sync::Arc;

use bytes::Bytes;
use raft::{
    Configuration, Entry, EntryId, EntryKind, Identity, Index, NodeId, RejectionReason, RoleKind, Term,
};
use storage::WriterMetrics;
use tokio::sync::{mpsc, oneshot, watch};

use super::handle::{HandleState, NodeRequest, QUEUED_REQUESTS_MAX};
use super::pending::PendingOperations;
use super::queues::QueueGauges;
use super::{Handle, Inbox, NodeParams, NodeStatus, ProposeError};
use domain::model::OperationId;
use domain::state::{Command, Event, Outcome, State};

/// Applies commands to the state of one node. The nodes of a cluster must get the same entries in the same order.
pub struct SimulatedLog {
    state: State,
    handle: Handle,
    applied: watch::Sender<Index>,
    on_change: Box<dyn FnMut(Vec<Event>) + Send>,
    status: watch::Sender<Arc<NodeStatus>>,
}

/// Arguments of [`SimulatedLog::attach`].
pub struct SimulatedLogParams {
    /// The identity of the node.
    pub identity: Identity,
    /// The members of its cluster.
    pub members: Configuration,
    /// The state machine.
    pub state: State,
    /// Metrics of the log writer.
    pub metrics: Arc<WriterMetrics>,
    /// Called with the events of each applied entry.
    pub on_change: Box<dyn FnMut(Vec<Event>) + Send>,
}

/// Receives the outcome of a command once its node has applied it.
pub type PendingOutcome = oneshot::Receiver<Result<Outcome, ProposeError>>;

/// The queue of requests to a [`SimulatedLog`].
pub struct LogRequests(mpsc::Receiver<NodeRequest>, Arc<PendingOperations>);

/// A request to the log. If it is dropped, a write times out with an unknown outcome, and a read fails.
pub enum LogRequest {
    /// An encoded command.
    Write(Bytes),
    /// A linearizable read.
    Read(oneshot::Sender<Result<Index, RejectionReason>>),
}

impl SimulatedLog {
    /// Takes the place of [`super::Node::start`] for a single node.
    ///
    /// # Errors
    /// The state machine fails.
    pub fn start(parts: NodeParams) -> anyhow::Result<(SimulatedLog, Handle, LogRequests)> {
        let members = parts.recovered.configurations.last();
        let members = members.map(|(_, members)| members.clone()).unwrap_or_default();
        let first_entry = members.encode();
        let (mut log, handle, requests) = SimulatedLog::attach(SimulatedLogParams {
            identity: parts.identity,
            members,
            state: parts.state,
            metrics: parts.writer.metrics(),
            on_change: parts.on_change,
        });
        log.apply(EntryKind::Configuration, first_entry)?;
        anyhow::ensure!(
            log.execute(&Command::OpenSession)? == Outcome::SessionOpened,
            "failed to open the write session"
        );
        Ok((log, handle, requests))
    }

    /// Applies nothing. Before the node can write, the caller must commit the members and [`Command::OpenSession`].
    pub fn attach(parts: SimulatedLogParams) -> (SimulatedLog, Handle, LogRequests) {
        let identity = parts.identity;
        let mut status = NodeStatus::of(identity);
        status.raft.role = RoleKind::Leader;
        status.raft.leader = Some(identity.id);
        status.raft.configuration = parts.members;
        let status = watch::Sender::new(Arc::new(status));
        let applied = watch::Sender::new(parts.state.last_applied().id.index);
        let (requests, queue) = mpsc::channel(QUEUED_REQUESTS_MAX);
        let pending = Arc::new(PendingOperations::new(&identity));
        let shared = Arc::new(HandleState {
            requests,
            pending: Arc::clone(&pending),
            reads: 0.into(),
            session: OperationId {
                node: identity.id,
                incarnation: identity.incarnation,
                boot: identity.boot,
                counter: 0,
            },
            status: status.subscribe(),
            applied: applied.subscribe(),
            session_open: watch::channel(true).1,
            gauges: QueueGauges {
                messages: mpsc::channel(1).0.downgrade(),
                inbox: Arc::default(),
                events: mpsc::channel(1).0.downgrade(),
                apply: None,
                load: None,
                log: parts.metrics,
                submitted: Arc::default(),
            },
        });
        let handle = Handle { shared };
        let log = SimulatedLog {
            state: parts.state,
            handle: handle.clone(),
            applied,
            on_change: parts.on_change,
            status,
        };
        (log, handle, LogRequests(queue, pending))
    }

    /// Sets the leader that the node knows.
    pub fn set_leader(&self, leader: Option<NodeId>) {
        self.status.send_modify(|status| {
            let status = Arc::make_mut(status);
            status.raft.leader = leader;
            status.raft.role = if leader == Some(status.identity.id) {
                RoleKind::Leader
            } else {
                RoleKind::Follower
            };
        });
    }

    /// An inbox that drops all Raft messages.
    pub fn inbox() -> Inbox {
        Inbox {
            messages: mpsc::channel(1).0,
            unreachable: mpsc::channel(1).0,
            load: Arc::default(),
        }
    }

    /// The index of the last applied entry.
    pub fn applied(&self) -> Index {
        *self.applied.borrow()
    }

    /// Stops the log, and returns the state machine for the next start of the node.
    pub fn into_state(self) -> State {
        self.state
    }

    /// Commits a write, or confirms a read.
    ///
    /// # Errors
    /// The state machine fails.
    pub fn serve(&mut self, request: LogRequest) -> anyhow::Result<()> {
        match request {
            LogRequest::Write(payload) => self.apply(EntryKind::Command, payload),
            LogRequest::Read(reply) => {
                let _reader_may_have_timed_out = reply.send(Ok(self.state.last_applied().id.index));
                Ok(())
            }
        }
    }

    /// Commits a command immediately.
    ///
    /// # Errors
    /// The state machine fails.
    pub fn execute(&mut self, command: &Command) -> anyhow::Result<Outcome> {
        let (payload, mut outcome) = self.propose(command)?;
        self.apply(EntryKind::Command, payload)?;
        Ok(outcome.try_recv()??)
    }

    /// Encodes a command of this node as a log entry.
    ///
    /// # Errors
    /// Too many operations are pending.
    pub fn propose(&self, command: &Command) -> anyhow::Result<(Bytes, PendingOutcome)> {
        let shared = &self.handle.shared;
        let mut payload = Bytes::new();
        let (_, outcome) = shared.pending.register(true, None, |counter, watermark| {
            payload = command.encode(
                OperationId {
                    counter,
                    ..shared.session
                },
                watermark,
            );
            payload.clone()
        })?;
        Ok((payload, outcome))
    }

    /// Rebuilds the state from the tables, as a restart does.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn reload(&mut self) -> anyhow::Result<()> {
        self.state.reload()?;
        let index = self.state.last_applied().id.index;
        (self.on_change)(vec![Event::Reloaded { index }]);
        Ok(())
    }

    /// Applies the next entry.
    ///
    /// # Errors
    /// The state machine fails.
    pub fn apply(&mut self, kind: EntryKind, payload: Bytes) -> anyhow::Result<()> {
        let last = self.state.last_applied();
        let id = EntryId {
            index: last.id.index.next(),
            term: last.id.term.max(Term(1)),
        };
        let done = self
            .state
            .apply(&[Entry::with_checksum(id, kind, payload, last.checksum)])?;
        (self.on_change)(done.events);
        self.applied.send_replace(id.index);
        let session = self.handle.shared.session;
        let outcomes = done.applied.iter().filter_map(|applied| {
            let own = applied
                .operation
                .filter(|operation| operation.is_same_session(&session))?;
            Some((own.counter, applied.outcome))
        });
        self.handle.shared.pending.complete(outcomes.collect());
        Ok(())
    }
}

impl LogRequests {
    /// Waits for the next write or read.
    pub async fn next(&mut self) -> Option<LogRequest> {
        loop {
            match self.0.recv().await? {
                NodeRequest::Propose(ticket) => {
                    if let Some(attempt) = self.1.start_first_attempt(ticket, Term(1), 0) {
                        return Some(LogRequest::Write(attempt.payload));
                    }
                }
                NodeRequest::Read { reply, .. } => return Some(LogRequest::Read(reply)),
                NodeRequest::Change { .. } | NodeRequest::Transfer { .. } | NodeRequest::Compact => {}
            }
        }
    }
}
