//! A log without Raft, threads or disk syncs, for simulators of the layers above it. The state machine is the real one.
//! The simulator decides when, and whether, each request is served.

use std::sync::Arc;

use bytes::Bytes;
use raft::{Entry, EntryId, EntryKind, Index, RejectionReason, RoleKind, Term};
use tokio::sync::{mpsc, oneshot, watch};

use super::handle::{HandleState, NodeRequest, QUEUED_REQUESTS_MAX};
use super::pending::PendingOperations;
use super::queues::QueueGauges;
use super::{Handle, NodeParams, NodeStatus};
use domain::model::OperationId;
use domain::state::{Command, Event, Outcome, State};

/// Applies commands to the state of a node that is always the leader.
pub struct SimulatedLog {
    state: State,
    handle: Handle,
    applied: watch::Sender<Index>,
    on_change: Box<dyn FnMut(Vec<Event>) + Send>,
    /// A closed status channel would mean that the node has stopped.
    _status: watch::Sender<Arc<NodeStatus>>,
}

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
    /// Takes the place of [`super::Node::start`].
    ///
    /// # Errors
    /// The state machine fails.
    pub fn start(parts: NodeParams) -> anyhow::Result<(SimulatedLog, Handle, LogRequests)> {
        let identity = parts.identity;
        let mut status = NodeStatus::of(identity);
        status.raft.role = RoleKind::Leader;
        status.raft.leader = Some(identity.id);
        let members = parts.recovered.configurations.last();
        status.raft.configuration = members.map(|(_, members)| members.clone()).unwrap_or_default();
        let members = status.raft.configuration.encode();
        let status = watch::Sender::new(Arc::new(status));
        let applied = watch::Sender::new(Index(0));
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
                log: parts.writer.metrics(),
                submitted: Arc::default(),
            },
        });
        let handle = Handle { shared };
        let mut log = SimulatedLog {
            state: parts.state,
            handle: handle.clone(),
            applied,
            on_change: parts.on_change,
            _status: status,
        };
        log.apply(EntryKind::Configuration, members)?;
        anyhow::ensure!(
            log.execute(&Command::OpenSession)? == Outcome::SessionOpened,
            "failed to open the write session"
        );
        Ok((log, handle, LogRequests(queue, pending)))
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
        let shared = &self.handle.shared;
        let mut payload = Bytes::new();
        let (_, mut outcome) = shared.pending.register(true, None, |counter, watermark| {
            payload = command.encode(
                OperationId {
                    counter,
                    ..shared.session
                },
                watermark,
            );
            payload.clone()
        })?;
        self.apply(EntryKind::Command, payload)?;
        Ok(outcome.try_recv()??)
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

    fn apply(&mut self, kind: EntryKind, payload: Bytes) -> anyhow::Result<()> {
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
        let outcomes = done
            .applied
            .iter()
            .filter_map(|it| Some((it.operation?.counter, it.outcome)));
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
