//! The thread that owns the state machine. It applies ranges of committed log entries and reports their outcomes,
//! installs and creates snapshots, and syncs the state before the log is compacted.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use raft::{Entry, Index, SnapshotMeta};
use storage::{Snapshots, StorageError};
use tokio::sync::{mpsc, watch};

use super::event_loop::{NodeEvent, panic_reason, send_event};
use domain::model::OperationId;
use domain::state::{self, ApplyError, State};

/// Maximum number of queued ranges of committed entries. The raft core hands out at most `unapplied_bytes_max` (32 MiB)
/// of entries of at least 64 bytes each, so the queue cannot fill up.
const APPLIER_QUEUE_MAX: usize = (32 << 20) / Entry::OVERHEAD_BYTES;

/// A task for the thread that applies committed entries to the state machine.
#[derive(Debug)]
pub(super) enum ApplierTask {
    Apply(Vec<Entry>),
    Install(SnapshotMeta),
    CreateSnapshot,
    Compact,
}

/// The raft event loop's handle to the thread that applies committed entries.
#[derive(Debug)]
pub(super) struct Applier {
    work: Option<mpsc::Sender<ApplierTask>>,
    thread: Option<JoinHandle<()>>,
}

/// Dependencies of the applier thread.
pub(super) struct ApplierParams {
    pub(super) state: State,
    pub(super) snapshots: Snapshots,
    /// Deduplication session of this process. Only operations of this session have writers waiting on this node.
    pub(super) session: OperationId,
    pub(super) applied: watch::Sender<Index>,
    pub(super) events: mpsc::Sender<NodeEvent>,
    /// Number of applied bytes after which the state is synced and the log may be compacted.
    pub(super) compact_every_bytes: usize,
    /// Called with all changes of the state machine, in log order. It runs on the applier thread, so it must not block.
    pub(super) on_change: Box<dyn FnMut(Vec<state::Event>) + Send>,
}

impl Applier {
    pub(super) fn start(parts: ApplierParams) -> std::io::Result<Applier> {
        let (work, queue) = mpsc::channel(APPLIER_QUEUE_MAX);
        let worker = ApplierWorker {
            parts,
            bytes_since_compaction: 0,
            compacted: Index(0),
            syncing: Arc::default(),
            snapshotting: Arc::default(),
        };
        let thread = std::thread::Builder::new()
            .name("applier".into())
            .spawn(move || worker.run_catching_panics(queue))?;
        Ok(Applier {
            work: Some(work),
            thread: Some(thread),
        })
    }

    /// Weak reference to the queue, for measuring its length.
    pub(super) fn weak_sender(&self) -> Option<mpsc::WeakSender<ApplierTask>> {
        self.work.as_ref().map(mpsc::Sender::downgrade)
    }

    pub(super) fn submit(&self, work: ApplierTask) {
        if let Some(sender) = &self.work
            && let Err(mpsc::error::TrySendError::Full(_)) = sender.try_send(work)
        {
            panic!(
                "more than {APPLIER_QUEUE_MAX} entry ranges are waiting to be applied: the raft core exceeded its limit"
            );
        }
        // A closed queue means that the applier has failed; it has already reported the failure to the raft event loop.
    }

    /// Waits until the thread has drained its queue and exited.
    pub(super) fn stop(mut self) {
        self.work = None;
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the apply thread panicked: please report this bug");
        }
    }
}

struct ApplierWorker {
    parts: ApplierParams,
    bytes_since_compaction: usize,
    /// The last log compaction index that was reported to the raft event loop.
    compacted: Index,
    /// True while a thread syncs the state machine for log compaction. Prevents a second thread, which would only wait
    /// for the first.
    syncing: Arc<AtomicBool>,
    /// True while a thread creates a snapshot. Prevents a second thread, which would only slow down the first.
    snapshotting: Arc<AtomicBool>,
}

impl ApplierWorker {
    /// Reports a panic (a failed assertion in the state machine) like any other failure. Otherwise a leader whose
    /// applier has died would keep committing writes and never respond to them.
    fn run_catching_panics(self, queue: mpsc::Receiver<ApplierTask>) {
        let events = self.parts.events.clone();
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| self.run(queue))) {
            let reason = panic_reason("the state machine", &*panic);
            // The send fails if the raft event loop has exited, in which case the node is stopping anyway.
            drop(events.blocking_send(NodeEvent::Failed(reason)));
        }
    }

    fn run(mut self, mut queue: mpsc::Receiver<ApplierTask>) {
        while let Some(work) = queue.blocking_recv() {
            let done = match work {
                ApplierTask::Apply(entries) => self.apply(entries, &mut queue),
                other => self.execute(other),
            };
            if let Err(reason) = done {
                self.send_event(NodeEvent::Failed(reason));
                return;
            }
        }
        // Sync on graceful shutdown, so that the next startup need not reapply log entries. A failure loses nothing,
        // because the entries are still in the log.
        if let Err(error) = self.parts.state.sync() {
            tracing::error!(
                %error,
                "failed to sync the state machine to disk before shutdown: the last log entries will be \
                 reapplied at the next start"
            );
        }
    }

    /// Applies a range of committed entries as one batch, together with the ranges that were queued meanwhile.
    fn apply(
        &mut self,
        mut entries: Vec<Entry>,
        queue: &mut mpsc::Receiver<ApplierTask>,
    ) -> Result<(), String> {
        let mut after = None;
        while entries.len() < APPLY_ENTRIES_MAX && after.is_none() {
            match queue.try_recv() {
                Ok(ApplierTask::Apply(more)) => entries.extend(more),
                Ok(other) => after = Some(other),
                Err(_) => break,
            }
        }
        self.apply_batch(&entries)?;
        after.map_or(Ok(()), |work| self.execute(work))
    }

    fn execute(&mut self, work: ApplierTask) -> Result<(), String> {
        match work {
            ApplierTask::Apply(entries) => self.apply_batch(&entries)?,
            ApplierTask::Install(meta) => self.install_snapshot(meta)?,
            ApplierTask::CreateSnapshot => self.create_snapshot(),
            ApplierTask::Compact if self.is_state_corrupt() => {}
            ApplierTask::Compact => self.sync_for_compaction(),
        }
        Ok(())
    }

    /// Whether the state machine data is corrupt. The log is then not compacted, since it may be needed for a rebuild.
    fn is_state_corrupt(&self) -> bool {
        self.parts.state.tables().verifier().has_corrupt_state_file()
    }

    fn apply_batch(&mut self, entries: &[Entry]) -> Result<(), String> {
        let Some(last) = entries.last() else { return Ok(()) };
        let batch = self
            .parts
            .state
            .apply(entries)
            .map_err(|fault| fault.to_string())?;
        let own = batch.applied.iter().filter_map(|applied| {
            let operation = applied.operation.as_ref()?;
            let is_own = operation.is_same_session(&self.parts.session);
            is_own.then_some((operation.counter, applied.outcome))
        });
        let outcomes = own.collect();
        // Deliver the events before publishing the applied index, so that a reader waiting for this index also sees the
        // changes in the service registry.
        if !batch.events.is_empty() {
            (self.parts.on_change)(batch.events);
        }
        // The applied index is published before writers get their responses, so that a writer can read its
        // own write.
        self.parts.applied.send_replace(last.index());
        // The raft event loop responds to the writers, because it shares their runtime and can wake them without system
        // calls. This thread would need one system call per response to wake a sleeping worker thread.
        self.send_event(NodeEvent::Applied {
            index: last.index(),
            outcomes,
        });
        self.bytes_since_compaction += entries.iter().map(Entry::size_bytes).sum::<usize>();
        if self.bytes_since_compaction >= self.parts.compact_every_bytes / COMPACTIONS_PER_SYNC_INTERVAL
            && !self.is_state_corrupt()
        {
            self.allow_log_compaction();
        }
        Ok(())
    }

    /// Allows log compaction up to the index that the state has stored durably. Under load that index advances on its
    /// own, since rows are stored in large batches. The state is synced explicitly only if the index has not advanced
    /// for a long time.
    fn allow_log_compaction(&mut self) {
        let durable = self.parts.state.tables().durable_position().id.index;
        if durable > self.compacted {
            self.compacted = durable;
            self.bytes_since_compaction = 0;
            self.send_event(NodeEvent::Compact(durable));
        } else if self.bytes_since_compaction >= self.parts.compact_every_bytes {
            self.sync_for_compaction();
        }
    }

    /// Syncs the tables on another thread while applying continues, and then allows log compaction.
    fn sync_for_compaction(&mut self) {
        if self.syncing.swap(true, Ordering::AcqRel) {
            return;
        }
        self.bytes_since_compaction = 0;
        let syncing = self.syncing.clone();
        let tables = self.parts.state.tables().clone();
        let events = self.parts.events.clone();
        let spawned = std::thread::Builder::new()
            .name("state-sync".into())
            .spawn(move || {
                let event = match tables.sync() {
                    Ok(synced) => NodeEvent::Compact(synced.id.index),
                    // Low disk space prevents log compaction; `storage` already reports the problem.
                    Err(StorageError::InsufficientSpace(_)) => {
                        syncing.store(false, Ordering::Release);
                        return;
                    }
                    Err(error) => {
                        NodeEvent::Failed(format!("failed to sync the state machine to disk: {error}"))
                    }
                };
                syncing.store(false, Ordering::Release);
                // The send fails if the raft event loop has exited, in which case no compaction is needed.
                drop(events.blocking_send(event));
            });
        if let Err(error) = spawned {
            self.syncing.store(false, Ordering::Release);
            tracing::warn!(
                %error,
                "failed to start the thread that syncs the state machine to disk, so log compaction is \
                 delayed; will retry"
            );
        }
    }

    fn install_snapshot(&mut self, meta: SnapshotMeta) -> Result<(), String> {
        tracing::info!(
            index = meta.last.index.0,
            size_bytes = meta.size_bytes,
            "installing snapshot"
        );
        let Some(events) = self.install_when_space_available(&meta)? else {
            return Ok(());
        };
        self.bytes_since_compaction = 0;
        (self.parts.on_change)(events);
        self.parts.applied.send_replace(meta.last.index);
        self.send_event(NodeEvent::Installed(meta));
        Ok(())
    }

    /// Installs the snapshot as soon as it fits on the volume. The applier has nothing else to do until then. Returns
    /// `None` if the node stops first.
    fn install_when_space_available(
        &mut self,
        meta: &SnapshotMeta,
    ) -> Result<Option<Vec<state::Event>>, String> {
        let mut is_logged = false;
        while !self.parts.events.is_closed() {
            let no_room = match self.parts.state.install_snapshot(&self.parts.snapshots, meta) {
                Err(ApplyError::Storage(StorageError::InsufficientSpace(no_room))) => no_room,
                installed => return installed.map(Some).map_err(|fault| fault.to_string()),
            };
            if !std::mem::replace(&mut is_logged, true) {
                tracing::error!(
                    "cannot install the leader's snapshot, so this node cannot catch up: {no_room}"
                );
            }
            std::thread::sleep(FREE_SPACE_POLL_INTERVAL);
        }
        Ok(None)
    }

    /// Writes a snapshot of the current state on another thread.
    ///
    /// The raft core repeats its snapshot request after a few seconds, but a large snapshot takes longer. Repeated
    /// requests are ignored until the first one has completed.
    fn create_snapshot(&mut self) {
        if self.snapshotting.swap(true, Ordering::AcqRel) {
            return;
        }
        let snapshotting = self.snapshotting.clone();
        let view = self.parts.state.tables().view();
        let configuration = self.parts.state.raft_configuration();
        let snapshots = self.parts.snapshots.clone();
        let events = self.parts.events.clone();
        let spawned = std::thread::Builder::new()
            .name("snapshot".into())
            .spawn(move || {
                let created = match snapshots.create_from_view(&view, &configuration) {
                    Ok(meta) => Some(meta),
                    Err(error) => {
                        tracing::error!(
                            %error,
                            "failed to write snapshot; will retry when one is needed"
                        );
                        None
                    }
                };
                // The flag is cleared before the result is reported, since the raft core may request the next
                // snapshot immediately.
                snapshotting.store(false, Ordering::Release);
                drop(events.blocking_send(NodeEvent::SnapshotCreated(created)));
            });
        if let Err(error) = spawned {
            tracing::error!(
                %error,
                "failed to start the snapshot thread; will retry when a snapshot is needed"
            );
            self.snapshotting.store(false, Ordering::Release);
            self.send_event(NodeEvent::SnapshotCreated(None));
        }
    }

    fn send_event(&self, event: NodeEvent) {
        send_event(&self.parts.events, event);
    }
}

/// Maximum number of log compactions for every `compact_every_bytes` of applied entries.
const COMPACTIONS_PER_SYNC_INTERVAL: usize = 8;

/// Interval at which free disk space is checked while a snapshot is waiting to be installed.
const FREE_SPACE_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Number of entries after which no more committed ranges are added to an apply batch.
const APPLY_ENTRIES_MAX: usize = 4_096;
