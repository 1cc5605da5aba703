//! The loop that owns the raft core.
//!
//! In each iteration the loop waits for one input, takes up to `INPUTS_PER_ITERATION_MAX` more from each queue, and
//! passes all of them to the core. Then it executes the effects that the core returns:
//! - It first sends the messages that do not depend on a write, so that peers and the local disk work in parallel.
//! - It passes new entries to the log writer, and committed ones to the applier.
//! - It requests from the loader the data that the core needs from disk: old log entries and snapshot chunks.
//!
//! An acknowledgement or a vote must not be sent before the write that it depends on is synced. Otherwise a crash could
//! undo the vote, or lose an entry that the leader counts as stored. The core therefore attaches these messages to the
//! write (`Persist::then_send`). The log writer thread sends them after the sync; the loop never does.

use std::any::Any;
use std::collections::{BTreeSet, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use raft::{
    Body, DiskSpaceLevel, Effects, EntryId, Identity, Index, Input, LoadId, LoadResult, Message, NodeId,
    Proposal, ProposalId, Raft, ReadId, RejectionReason, RoleChange, RoleKind, SnapshotMeta, SnapshotTask,
    Token,
};
use storage::{LogReader, LogWriter, SnapshotRejection, Snapshots, WriterEvent, WriterHandle, WriterMetrics};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};

use super::applier::{Applier, ApplierParams, ApplierTask};
use super::batching::WriteBatcher;
use super::disk_reader::LogLoader;
use super::handle::{Handle, HandleState, NodeRequest, ProposeError, QUEUED_REQUESTS_MAX};
use super::pending::{PendingOperations, ProposalAttempt, request_id_base};
use super::queues::{INBOX_BATCHES_MAX, Inbox, InboxCounters, MessageBatch, QueueGauges};
use super::status::{self, Counts, NodeStatus};
use super::ticks::{TICK, TickTimer};
use super::transport::Transport;
use crate::clock;
use crate::shutdown::Shutdown;
use domain::injected_bugs;
use domain::model::OperationId;
use domain::state::{self, Command, Outcome, State};

/// Maximum number of inputs taken from each queue per event loop iteration, so that a flood of one kind cannot delay
/// raft ticks.
const INPUTS_PER_ITERATION_MAX: usize = 1_024;

/// Maximum number of queued events from the disk I/O threads. When the queue is full these threads block; the raft
/// event loop never does.
const QUEUED_NODE_EVENTS_MAX: usize = 65_536;

/// Smallest ID of a membership change or leadership transfer request. All proposal IDs are below it.
const FIRST_CONTROL_REQUEST_ID: u64 = 1 << 63;

/// Ticks between scans for operations that need a retry (100 ms).
const RETRY_SCAN_INTERVAL_TICKS: u64 = 5;

/// Ticks between updates of the limit on log data retained for lagging members (1 s).
const LOG_RETENTION_UPDATE_TICKS: u64 = 50;

/// Events that the worker threads report to the raft event loop.
#[derive(Debug)]
pub(super) enum NodeEvent {
    Persisted(Token),
    Space(DiskSpaceLevel),
    Applied {
        index: Index,
        /// Outcomes of the applied operations that this node proposed, by operation counter.
        outcomes: Vec<(u64, Outcome)>,
    },
    Compact(Index),
    Loaded {
        id: LoadId,
        result: LoadResult,
    },
    SnapshotCreated(Option<SnapshotMeta>),
    Installed(SnapshotMeta),
    /// A snapshot from the leader was rejected.
    SnapshotRefused {
        meta: SnapshotMeta,
        reason: SnapshotRejection,
    },
    /// The raft log or the state machine has failed. The node cannot recover from this without a restart.
    Failed(String),
}

/// Arguments for starting a node.
pub struct NodeParams {
    /// Settings of the raft core.
    pub config: raft::Config,
    /// ID, incarnation and boot number (restart counter) of this node.
    pub identity: Identity,
    /// The raft core's state as recovered from disk.
    pub recovered: raft::RecoveredState,
    /// Random seed for the election timeouts.
    pub seed: u64,
    /// Reads the raft log.
    pub reader: LogReader,
    /// Writes the raft log.
    pub writer: LogWriter,
    /// Snapshot files.
    pub snapshots: Snapshots,
    /// The state machine.
    pub state: State,
    /// Sends raft messages to other members.
    pub transport: Arc<dyn Transport>,
    /// Number of applied bytes after which the state machine is synced and the log is compacted, keeping only the
    /// entries that the raft core still needs.
    pub compact_every_bytes: usize,
    /// Called with all changes of the state in log order. It runs on the applier thread, so it must not block.
    pub on_change: Box<dyn FnMut(Vec<state::Event>) + Send>,
    /// Stops this node. Shutdown must begin only after all tasks that may still write have finished.
    pub shutdown: Shutdown,
}

impl std::fmt::Debug for NodeParams {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeParts")
            .field("identity", &self.identity)
            .finish_non_exhaustive()
    }
}

/// A running raft node: the raft core, with its worker threads and channels.
pub struct Node {
    raft: Raft,
    identity: Identity,
    transport: Arc<dyn Transport>,
    applier: Applier,
    loader: LogLoader,
    pending: Arc<PendingOperations>,
    messages: mpsc::Receiver<MessageBatch>,
    inbox: Arc<InboxCounters>,
    unreachable: mpsc::Receiver<NodeId>,
    events: mpsc::Receiver<NodeEvent>,
    requests: mpsc::Receiver<NodeRequest>,
    /// The log writer must be declared after `events`. Fields are dropped in order, and dropping this one
    /// waits for the log thread, which may itself wait for space in the `events` queue.
    log: WriterHandle,
    /// Number of writes submitted to the log writer since the start.
    submitted: Arc<AtomicU64>,
    reads: HashMap<ReadId, oneshot::Sender<Result<Index, RejectionReason>>>,
    control: HashMap<ProposalId, ControlRequest>,
    next_control: u64,
    /// Ticks since the start, used to schedule retries.
    tick: u64,
    ticks: TickTimer,
    /// When the node status was last published. `is_published` is true if there has been no activity since.
    published_at: Instant,
    is_published: bool,
    /// Term, role and leader as of the last role change.
    role: RoleChange,
    /// Local writes that are waiting to be proposed to the core.
    proposals: Vec<Proposal>,
    /// Messages with writes forwarded by other nodes that are waiting to be passed to the core.
    forwards: Vec<Message>,
    /// Decides how long local and forwarded writes are batched before they are proposed.
    rounds: WriteBatcher,
    readers: Vec<ReadId>,
    status: watch::Sender<Arc<NodeStatus>>,
    space: DiskSpaceLevel,
    failure: Option<String>,
    counts: Counts,
    /// The most recent corrupt snapshot that was logged, so that it is not logged again.
    refused_snapshot: Option<SnapshotMeta>,
    shutdown: Shutdown,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node")
            .field("identity", &self.identity)
            .finish_non_exhaustive()
    }
}

enum ControlRequest {
    Change(oneshot::Sender<Result<EntryId, RejectionReason>>),
    Transfer(oneshot::Sender<RejectionReason>),
}

impl ControlRequest {
    /// True if the caller is no longer waiting for the response.
    fn is_closed(&self) -> bool {
        match self {
            ControlRequest::Change(response) => response.is_closed(),
            ControlRequest::Transfer(response) => response.is_closed(),
        }
    }
}

impl Node {
    /// Starts the threads and creates the loop. No request is processed until [`Node::run`] is called.
    ///
    /// # Errors
    /// The core rejects its settings, or a thread could not be started.
    pub fn start(parts: NodeParams) -> anyhow::Result<(Node, Handle, Inbox)> {
        let NodeParams {
            mut config,
            identity,
            recovered,
            seed,
            reader,
            writer,
            snapshots,
            state,
            transport,
            compact_every_bytes,
            on_change,
            shutdown,
        } = parts;
        let session = OperationId {
            node: identity.id,
            incarnation: identity.incarnation,
            boot: identity.boot,
            counter: 0,
        };
        let applied_at_start = recovered.applied;
        injected_bugs::inject_raft_bug(&mut config);
        let raft = Raft::new(config, identity, recovered, seed)?;
        let (message_sender, messages) = mpsc::channel(INBOX_BATCHES_MAX);
        let (unreachable_sender, unreachable) = mpsc::channel(INBOX_BATCHES_MAX);
        let (event_sender, events) = mpsc::channel(QUEUED_NODE_EVENTS_MAX);
        let (request_sender, requests) = mpsc::channel(QUEUED_REQUESTS_MAX);
        let (applied_sender, applied) = watch::channel(applied_at_start);
        let events_weak = event_sender.downgrade();
        let pending = Arc::new(PendingOperations::new(&identity));
        let log = start_log_writer(writer, transport.clone(), event_sender.clone())?;
        let loader = LogLoader::start(reader, snapshots.clone(), event_sender.clone())?;
        let applier = Applier::start(ApplierParams {
            state,
            snapshots,
            session,
            applied: applied_sender,
            events: event_sender,
            compact_every_bytes,
            on_change,
        })?;
        let inbox = Inbox {
            messages: message_sender,
            unreachable: unreachable_sender,
            load: Arc::default(),
        };
        let submitted = Arc::new(AtomicU64::new(0));
        let gauges = QueueGauges {
            messages: inbox.messages.downgrade(),
            inbox: Arc::clone(&inbox.load),
            events: events_weak,
            apply: applier.weak_sender(),
            load: loader.weak_sender(),
            log: log.metrics(),
            submitted: Arc::clone(&submitted),
        };
        let first = NodeStatus {
            raft: raft.status(),
            ..NodeStatus::of(identity)
        };
        transport.set_members(&first.raft.configuration);
        let role = RoleChange {
            term: first.raft.term,
            role: first.raft.role,
            leader: first.raft.leader,
        };
        let (status, status_receiver) = watch::channel(Arc::new(first));
        let (session_sender, session_open) = watch::channel(false);
        let handle = Handle {
            shared: Arc::new(HandleState {
                requests: request_sender,
                pending: pending.clone(),
                reads: request_id_base(identity.incarnation, identity.boot).into(),
                session,
                status: status_receiver,
                applied,
                session_open,
                gauges,
            }),
        };
        let node = Node {
            raft,
            identity,
            transport,
            applier,
            loader,
            pending,
            messages,
            inbox: Arc::clone(&inbox.load),
            unreachable,
            events,
            requests,
            log,
            submitted,
            reads: HashMap::new(),
            control: HashMap::new(),
            next_control: FIRST_CONTROL_REQUEST_ID,
            tick: 0,
            ticks: TickTimer::new(clock::now()),
            published_at: clock::now(),
            is_published: false,
            role,
            proposals: Vec::new(),
            forwards: Vec::new(),
            rounds: WriteBatcher::default(),
            readers: Vec::new(),
            status,
            space: DiskSpaceLevel::Ample,
            failure: None,
            counts: Counts::default(),
            refused_snapshot: None,
            shutdown: shutdown.clone(),
        };
        drop(shutdown.spawn(open_session(handle.clone(), session_sender, shutdown.clone())));
        Ok((node, handle, inbox))
    }

    /// Counters of the log writer.
    pub fn log_metrics(&self) -> Arc<WriterMetrics> {
        self.log.metrics()
    }

    /// Runs the loop until shutdown begins or the node fails, then responds to all waiting callers and joins the
    /// threads. The final status contains the reason for a failure.
    pub async fn run(mut self) {
        let stop = self.shutdown.wait_for_signal();
        tokio::pin!(stop);
        let next_tick = sleep_until(self.ticks.next_deadline());
        tokio::pin!(next_tick);
        let mut turn = InputBatch::default();
        loop {
            if next_tick.deadline() != self.ticks.next_deadline() {
                next_tick.as_mut().reset(self.ticks.next_deadline());
            }
            let round_ends = self.rounds.next_deadline();
            tokio::select! {
                biased;
                () = &mut stop => break,
                () = sleep_until(round_ends.unwrap_or_else(clock::now)), if round_ends.is_some() => {}
                () = &mut next_tick => {}
                Some(event) = self.events.recv() => turn.events.push(event),
                Some(batch) = self.messages.recv() => turn.messages.push(batch),
                Some(peer) = self.unreachable.recv() => turn.unreachable.push(peer),
                Some(request) = self.requests.recv() => turn.requests.push(request),
            }
            if turn.has_bursty_inputs() {
                // Requests and messages often arrive in bursts. Let ready tasks run first and add their inputs to this
                // iteration, so that all share one write and one message per peer.
                tokio::task::yield_now().await;
            }
            // After a failed assertion the core cannot be trusted. The loop must not continue as if the node were
            // healthy: it responds to all waiting callers, and the server stops.
            let work = AssertUnwindSafe(|| self.run_iteration(&mut turn));
            if let Err(panic) = catch_unwind(work) {
                self.fail(panic_reason("the raft core", &*panic));
            }
            if self.failure.is_some() {
                break;
            }
        }
        self.close().await;
    }

    fn run_iteration(&mut self, turn: &mut InputBatch) {
        self.drain_inputs(turn);
        self.process_inputs(turn);
        self.execute_effects();
        self.defer_ticks_if_idle();
    }

    fn deliver_ticks(&mut self) {
        let due = self.ticks.take_due_ticks(clock::now());
        for _ in 0..due {
            self.tick += 1;
            if self.role.leader.is_none() {
                self.counts.leaderless_ticks += 1;
            }
            self.raft.step(Input::Tick);
            if self.tick.is_multiple_of(RETRY_SCAN_INTERVAL_TICKS) {
                self.retry_operations();
            }
            if self.tick.is_multiple_of(LOG_RETENTION_UPDATE_TICKS) {
                self.limit_retained_log();
            }
        }
        if due > 0 {
            self.publish_status();
        }
    }

    /// Defers ticks while the node is idle. The status is updated first, because the idle period may be long.
    fn defer_ticks_if_idle(&mut self) {
        let has_callers =
            !self.reads.is_empty() || !self.control.is_empty() || self.rounds.next_deadline().is_some();
        let mut spare = if has_callers {
            0
        } else {
            self.raft.deferrable_ticks()
        };
        let is_soon = !self.is_published && self.published_at.elapsed() < TICK;
        if spare > 0 && (is_soon || self.pending.count_and_bytes().0 > 0) {
            spare = 0;
        }
        if spare > 0 && !self.is_published {
            self.publish_status();
        }
        self.ticks.defer(spare);
    }

    /// Limits the log retained for lagging members to half of the free disk space, which is a third of the retained log
    /// and the free space combined.
    fn limit_retained_log(&mut self) {
        let free = self.log.metrics().free_bytes.load(Relaxed);
        // 0 means that the free space has not been measured yet.
        if free > 0 {
            self.raft.step(Input::KeepMax(free / 2));
        }
    }

    /// Takes the remaining queued inputs, up to `INPUTS_PER_ITERATION_MAX` per queue, so that one iteration handles all
    /// of them.
    fn drain_inputs(&mut self, turn: &mut InputBatch) {
        while turn.events.len() < INPUTS_PER_ITERATION_MAX
            && let Ok(event) = self.events.try_recv()
        {
            turn.events.push(event);
        }
        while turn.messages.len() < INPUTS_PER_ITERATION_MAX
            && let Ok(batch) = self.messages.try_recv()
        {
            turn.messages.push(batch);
        }
        while turn.unreachable.len() < INPUTS_PER_ITERATION_MAX
            && let Ok(peer) = self.unreachable.try_recv()
        {
            turn.unreachable.push(peer);
        }
        while turn.requests.len() < INPUTS_PER_ITERATION_MAX
            && let Ok(request) = self.requests.try_recv()
        {
            turn.requests.push(request);
        }
    }

    fn process_inputs(&mut self, turn: &mut InputBatch) {
        self.deliver_ticks();
        self.is_published &= !turn.has_bursty_inputs() && turn.unreachable.is_empty();
        for event in turn.events.drain(..) {
            self.on_event(event);
        }
        for batch in turn.messages.drain(..) {
            self.inbox.on_dequeued(&batch);
            for message in batch.messages {
                if matches!(message.body, Body::Forward(_)) {
                    self.forwards.push(message);
                } else {
                    self.raft.step(Input::Message(message));
                }
            }
        }
        for peer in turn.unreachable.drain(..) {
            self.raft.step(Input::Unreachable(peer));
        }
        for request in turn.requests.drain(..) {
            self.on_request(request);
        }
        if self.should_flush_batch() {
            for message in self.forwards.drain(..) {
                self.raft.step(Input::Message(message));
            }
            if !self.proposals.is_empty() {
                self.raft
                    .step(Input::Propose(std::mem::take(&mut self.proposals)));
            }
        }
        if !self.readers.is_empty() {
            self.raft
                .step(Input::ReadIndex(std::mem::take(&mut self.readers)));
        }
    }

    /// True if the batched writes should be passed to the core now.
    fn should_flush_batch(&mut self) -> bool {
        // Only a leader with followers batches writes. Followers forward immediately. On a single node, writes that
        // arrive during an fsync share the next fsync anyway.
        if self.status.borrow().raft.peers.is_empty() {
            self.rounds = WriteBatcher::default();
            return true;
        }
        let forwarded = self.forwards.iter().map(|message| match &message.body {
            Body::Forward(proposals) => proposals.len(),
            _ => 0,
        });
        let writes = self.proposals.len() + forwarded.sum::<usize>();
        // Count each forwarded message as at least one write. Otherwise an empty one, which no correct peer sends,
        // would stay in `forwards` forever.
        let writes = writes.max(self.forwards.len());
        self.rounds
            .should_flush(writes, self.raft.has_uncommitted_entries(), clock::now())
    }

    fn on_event(&mut self, event: NodeEvent) {
        match event {
            NodeEvent::Persisted(token) => self.raft.step(Input::Persisted(token)),
            NodeEvent::Space(space) => {
                self.space = space;
                self.raft.step(Input::Space(space));
            }
            NodeEvent::Applied { index, outcomes } => {
                self.pending.complete(outcomes);
                self.raft.step(Input::Applied(index));
            }
            NodeEvent::Compact(index) => self.raft.step(Input::Compact(index)),
            NodeEvent::Loaded { id, result } => self.raft.step(Input::Loaded { id, result }),
            NodeEvent::SnapshotCreated(meta) => {
                if let Some(meta) = &meta {
                    self.counts.snapshots_made += 1;
                    tracing::info!(
                        index = meta.last.index.0,
                        size_bytes = meta.size_bytes,
                        "created snapshot"
                    );
                }
                self.raft.step(Input::SnapshotCreated(meta));
            }
            NodeEvent::Installed(meta) => {
                self.counts.snapshots_installed += 1;
                self.raft.step(Input::Installed(meta));
            }
            NodeEvent::SnapshotRefused { meta, reason } => self.reject_snapshot(&meta, reason),
            NodeEvent::Failed(reason) => self.fail(reason),
        }
    }

    /// Logs each rejected snapshot only once, since the leader resends it until it arrives intact.
    fn reject_snapshot(&mut self, meta: &SnapshotMeta, reason: SnapshotRejection) {
        let is_news = self.refused_snapshot.as_ref() != Some(meta);
        if is_news {
            self.refused_snapshot = Some(meta.clone());
        }
        let index = meta.last.index.0;
        let leader = self.role.leader.map(|leader| leader.0);
        match reason {
            SnapshotRejection::Damaged(reason) => {
                self.counts.snapshots_refused += 1;
                if is_news {
                    tracing::error!(
                        index,
                        leader,
                        reason,
                        "discarded a corrupt snapshot from the leader and requested it again. If this repeats, check \
                         the memory and disk of the leader"
                    );
                }
            }
            SnapshotRejection::InsufficientSpace(no_room) if is_news => tracing::error!(
                index,
                leader,
                "cannot receive the leader's snapshot, so this node cannot catch up: {no_room}"
            ),
            SnapshotRejection::InsufficientSpace(_) => {}
        }
        self.raft.step(Input::SnapshotRefused(meta.clone()));
    }

    fn fail(&mut self, reason: String) {
        tracing::error!(
            reason,
            "the node has failed: it rejects writes, no longer votes, and is shutting down"
        );
        // Only the first failure is kept, since it causes the later ones.
        self.failure.get_or_insert(reason);
    }

    fn on_request(&mut self, request: NodeRequest) {
        match request {
            NodeRequest::Propose(ticket) => {
                if let Some(ready) = self
                    .pending
                    .start_first_attempt(ticket, self.role.term, self.tick)
                {
                    self.proposals.push(proposal_from_attempt(ready));
                }
            }
            NodeRequest::Read { id, reply } => {
                self.reads.insert(id, reply);
                self.readers.push(id);
            }
            NodeRequest::Change { change, reply } => {
                let id = self.register_control_request(ControlRequest::Change(reply));
                self.raft.step(Input::Change { id, change });
            }
            NodeRequest::Transfer { to, reply } => {
                let id = self.register_control_request(ControlRequest::Transfer(reply));
                self.raft.step(Input::Transfer { id, to });
            }
            NodeRequest::Compact => self.applier.submit(ApplierTask::Compact),
        }
    }

    fn register_control_request(&mut self, control: ControlRequest) -> ProposalId {
        self.next_control += 1;
        let id = ProposalId(self.next_control);
        self.control.insert(id, control);
        id
    }

    /// Retries writes whose proposals were rejected or lost, if a leader is known. The operation ID ensures that
    /// each is applied only once.
    fn retry_operations(&mut self) {
        let Some(leader) = self.role.leader else {
            return;
        };
        let leads = self.role.role == RoleKind::Leader;
        let last_stall = self.transport.last_stall(leader);
        let again = self.pending.retry(self.role.term, self.tick, leads, last_stall);
        if !again.is_empty() {
            self.raft.step(Input::Propose(
                again.into_iter().map(proposal_from_attempt).collect(),
            ));
        }
    }

    fn execute_effects(&mut self) {
        // Executing an effect may produce another one, for example when a proposal is rejected. This always terminates
        // after a few rounds.
        while self.raft.has_effects() {
            let effects = self.raft.take_effects();
            self.execute_effects_once(effects);
        }
    }

    fn execute_effects_once(&mut self, effects: Effects) {
        let Effects {
            send,
            persist,
            load,
            apply,
            reads,
            outcomes,
            snapshot,
            role,
            configuration,
        } = effects;
        if let Some(configuration) = &configuration {
            let ids = |ids: &BTreeSet<NodeId>| {
                let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
                ids.join(", ")
            };
            let previous_voters = configuration.is_joint().then(|| ids(&configuration.outgoing));
            tracing::info!(
                voters = ids(&configuration.voters),
                previous_voters,
                members = configuration.members.len(),
                "membership changed"
            );
            self.transport.set_members(configuration);
        }
        for (to, message) in send {
            self.transport.send(to, message);
        }
        if let Some(persist) = persist {
            self.submitted.fetch_add(1, Relaxed);
            self.log.submit(persist);
        }
        if !apply.is_empty() {
            self.applier.submit(ApplierTask::Apply(apply));
        }
        for load in load {
            self.loader.submit(load);
        }
        match snapshot {
            Some(SnapshotTask::Create { .. }) => self.applier.submit(ApplierTask::CreateSnapshot),
            Some(SnapshotTask::Install(meta)) => self.applier.submit(ApplierTask::Install(meta)),
            None => {}
        }
        for read in reads {
            if let Some(response) = self.reads.remove(&read.id) {
                // The send fails if the caller of the linearizable read has stopped waiting.
                let _gone = response.send(read.result);
            }
        }
        for outcome in outcomes {
            self.on_proposal_outcome(outcome.id, outcome.result);
        }
        if let Some(role) = role {
            self.on_role_change(role);
        }
        if role.is_some() || configuration.is_some() {
            self.publish_status();
        }
    }

    fn on_proposal_outcome(&mut self, id: ProposalId, result: Result<EntryId, RejectionReason>) {
        if id.0 < FIRST_CONTROL_REQUEST_ID {
            match result {
                Ok(at) => self.pending.on_appended(id, at.term),
                Err(rejection) => self.pending.on_rejected(id, rejection),
            }
            return;
        }
        match (self.control.remove(&id), result) {
            (Some(ControlRequest::Change(response)), result) => drop(response.send(result)),
            (Some(ControlRequest::Transfer(response)), Err(rejection)) => drop(response.send(rejection)),
            (Some(ControlRequest::Transfer(_)), Ok(_)) | (None, _) => {}
        }
    }

    fn on_role_change(&mut self, role: RoleChange) {
        // A single node always elects itself.
        if self.raft.status().configuration.members.len() != 1 {
            tracing::info!(
                node = self.identity.id.0,
                term = role.term.0,
                role = ?role.role,
                leader = role.leader.map(|leader| leader.0),
                "role changed"
            );
        }
        if role.role == RoleKind::Candidate && role.term != self.role.term {
            self.counts.elections += 1;
        }
        if role.leader != self.role.leader && role.leader.is_some() {
            self.counts.leader_changes += 1;
        }
        if role.role == RoleKind::Leader && self.role.role != RoleKind::Leader {
            self.counts.elections_won += 1;
        }
        let news = role.leader.is_some() && (role.leader, role.term) != (self.role.leader, self.role.term);
        self.role = role;
        if news {
            self.retry_operations();
        }
    }

    fn publish_status(&mut self) {
        self.published_at = clock::now();
        self.is_published = true;
        // Requests whose callers have stopped waiting are removed here.
        self.reads.retain(|_, response| !response.is_closed());
        self.control.retain(|_, control| !control.is_closed());
        let raft = match &self.failure {
            None => self.raft.status(),
            // After a failure the raft core may be inconsistent, so its last status is kept.
            Some(_) => self.status.borrow().raft.clone(),
        };
        status::log_data_loss_changes(&self.status.borrow().raft, &raft);
        let next = NodeStatus {
            identity: self.identity,
            raft,
            space: self.space,
            failure: self.failure.clone(),
            counts: self.counts,
        };
        self.status.send_if_modified(|status| {
            let changed = **status != next;
            if changed {
                *status = Arc::new(next);
            }
            changed
        });
    }

    async fn close(mut self) {
        let reason = match &self.failure {
            Some(reason) => ProposeError::Failed(reason.clone()),
            None => ProposeError::Stopping,
        };
        while let Ok(event) = self.events.try_recv() {
            // The outcomes of already applied operations are still delivered to their writers.
            if let NodeEvent::Applied { outcomes, .. } = event {
                self.pending.complete(outcomes);
            }
        }
        self.pending.close(&reason);
        self.publish_status();
        self.requests.close();
        self.reads.clear();
        self.control.clear();
        // Closing the queue wakes threads that are waiting for space in it. Otherwise joining them would block forever.
        self.events.close();
        let joined = crate::blocking::spawn_blocking(move || {
            self.log.close();
            self.applier.stop();
            self.loader.stop();
        });
        if joined.await.is_err() {
            tracing::error!(
                "the Raft storage threads did not stop cleanly: the Raft log will be verified at the next start"
            );
        }
    }
}

/// Inputs that one iteration of the raft event loop has taken from the queues. The buffers are reused.
#[derive(Default)]
struct InputBatch {
    events: Vec<NodeEvent>,
    messages: Vec<MessageBatch>,
    unreachable: Vec<NodeId>,
    requests: Vec<NodeRequest>,
}

impl InputBatch {
    /// True if the iteration has inputs that often arrive in bursts.
    fn has_bursty_inputs(&self) -> bool {
        !self.requests.is_empty() || !self.messages.is_empty() || !self.events.is_empty()
    }
}

/// Formats a panic as a failure reason. A panic is a failed assertion, which means a bug in the server.
pub(super) fn panic_reason(what: &str, panic: &(dyn Any + Send)) -> String {
    let output = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("no message");
    format!("internal error in {what} ({output}): restart the node and report this bug")
}

fn proposal_from_attempt(ready: ProposalAttempt) -> Proposal {
    Proposal {
        id: ready.id,
        payload: ready.payload,
        essential: ready.essential,
    }
}

/// Starts the log writer. Its thread sends acknowledgements and votes as soon as the write they depend on is synced.
fn start_log_writer(
    writer: LogWriter,
    transport: Arc<dyn Transport>,
    events: mpsc::Sender<NodeEvent>,
) -> std::io::Result<WriterHandle> {
    writer.start(move |completion| {
        let event = match completion {
            WriterEvent::Persisted { token, then_send } => {
                for (to, message) in then_send {
                    transport.send(to, message);
                }
                NodeEvent::Persisted(token)
            }
            WriterEvent::SnapshotRefused { meta, reason } => NodeEvent::SnapshotRefused { meta, reason },
            WriterEvent::Space(space) => NodeEvent::Space(space),
            WriterEvent::Failed(error) => NodeEvent::Failed(format!("raft log error: {error}")),
        };
        send_event(&events, event);
    })
}

/// Sends an event to the raft event loop from another thread. Blocks only while the queue is full. If the queue is
/// closed, the loop has exited and the event is dropped.
pub(super) fn send_event(events: &mpsc::Sender<NodeEvent>, event: NodeEvent) {
    if let Err(mpsc::error::TrySendError::Full(event)) = events.try_send(event) {
        drop(events.blocking_send(event));
    }
}

/// Opens the write session that deduplicates this process's proposals. The state machine rejects other operations
/// of this process until the session is applied.
async fn open_session(handle: Handle, open: watch::Sender<bool>, shutdown: Shutdown) {
    /// Number of rejected attempts to open the write session (taking at least 10 s) after which the rejection is
    /// logged.
    const REJECTIONS_BEFORE_LOGGING: u64 = 100;
    let session = handle.shared.session;
    let mut refusals = 0_u64;
    loop {
        let registered = handle.shared.pending.register(true, None, |counter, watermark| {
            Command::OpenSession.encode(OperationId { counter, ..session }, watermark)
        });
        let Ok((ticket, outcome)) = registered else { return };
        if handle
            .shared
            .requests
            .send(NodeRequest::Propose(ticket))
            .await
            .is_err()
        {
            return;
        }
        match outcome.await {
            Ok(Ok(Outcome::SessionOpened)) => {
                tracing::debug!(boot = session.boot.0, "session opened");
                open.send_replace(true);
                // Keep the channel open until the node stops, since a waiting writer treats a closed channel as a
                // failure.
                shutdown.wait_for_signal().await;
                return;
            }
            // The node is stopping or has failed, so no retry can succeed.
            Ok(Err(ProposeError::Stopping | ProposeError::Failed(_))) | Err(_) => return,
            // Retry after a delay. The state machine rejects the write session until it knows this node as a
            // member, and writes may be rejected because of low disk space.
            Ok(refusal) => {
                refusals += 1;
                if refusals == REJECTIONS_BEFORE_LOGGING {
                    tracing::warn!(
                        ?refusal,
                        "this node cannot write yet: the cluster rejected its request to open a session for write \
                         deduplication; retrying"
                    );
                }
                tokio::time::sleep(TICK * 5).await;
            }
        }
    }
}
