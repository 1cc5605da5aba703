//! The thread that reads old log entries and snapshot chunks from disk for the raft core.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::thread::JoinHandle;

use raft::{LoadRequest, LoadResult, LoadTarget};
use storage::{LogReader, ReadError, Snapshots};
use tokio::sync::mpsc;

use super::event_loop::{NodeEvent, panic_reason};

/// Maximum number of queued disk reads. The raft core requests at most a few per member, so the queue cannot fill up.
const QUEUED_LOG_READS_MAX: usize = 4_096;

#[derive(Debug)]
pub(super) struct LogLoader {
    loads: Option<mpsc::Sender<LoadRequest>>,
    thread: Option<JoinHandle<()>>,
}

impl LogLoader {
    pub(super) fn start(
        reader: LogReader,
        snapshots: Snapshots,
        events: mpsc::Sender<NodeEvent>,
    ) -> std::io::Result<LogLoader> {
        let (loads, mut queue) = mpsc::channel::<LoadRequest>(QUEUED_LOG_READS_MAX);
        let thread = std::thread::Builder::new().name("loader".into()).spawn(move || {
            while let Some(load) = queue.blocking_recv() {
                let work = AssertUnwindSafe(|| load_from_disk(&reader, &snapshots, load.target));
                let event = match catch_unwind(work) {
                    Ok(Ok(result)) => NodeEvent::Loaded { id: load.id, result },
                    Ok(Err(error)) => NodeEvent::Failed(format!("failed to read the raft log: {error}")),
                    Err(panic) => NodeEvent::Failed(panic_reason("the log reader", &*panic)),
                };
                if events.blocking_send(event).is_err() {
                    return;
                }
            }
        })?;
        Ok(LogLoader {
            loads: Some(loads),
            thread: Some(thread),
        })
    }

    /// Weak reference to the queue, for measuring its length.
    pub(super) fn weak_sender(&self) -> Option<mpsc::WeakSender<LoadRequest>> {
        self.loads.as_ref().map(mpsc::Sender::downgrade)
    }

    pub(super) fn submit(&self, load: LoadRequest) {
        if let Some(sender) = &self.loads
            && let Err(mpsc::error::TrySendError::Full(load)) = sender.try_send(load)
        {
            panic!(
                "more than {QUEUED_LOG_READS_MAX} log reads are pending (last: {:?}): the raft core exceeded its limit",
                load.id
            );
        }
    }

    pub(super) fn stop(mut self) {
        self.loads = None;
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("the log reader thread panicked: please report this bug");
        }
    }
}

fn load_from_disk(
    reader: &LogReader,
    snapshots: &Snapshots,
    what: LoadTarget,
) -> Result<LoadResult, ReadError> {
    match what {
        LoadTarget::Entries { range, bytes_max } => match reader.entries(range, bytes_max) {
            Ok(entries) => Ok(LoadResult::Entries(entries)),
            Err(ReadError::Compacted { .. }) => Ok(LoadResult::Gone),
            Err(error) => Err(error),
        },
        LoadTarget::Chunk {
            meta,
            offset,
            bytes_max,
        } => {
            let chunk = snapshots.read_chunk(&meta, offset, bytes_max)?;
            Ok(chunk.map_or(LoadResult::Gone, LoadResult::Chunk))
        }
    }
}
