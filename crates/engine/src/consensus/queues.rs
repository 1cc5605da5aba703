//! The input queues of the raft event loop: their lengths, and the size-limited queue of peer messages.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use raft::{Body, Entry, Message, NodeId};
use storage::WriterMetrics;
use tokio::sync::mpsc;

use super::applier::ApplierTask;
use super::event_loop::NodeEvent;

/// Maximum number of queued batches of peer messages. Additional ones are dropped, and raft resends the messages.
pub(super) const INBOX_BATCHES_MAX: usize = 4_096;

/// Maximum total size of queued peer messages. Additional ones are dropped, and raft resends them. The limit is twice
/// what a leader may have in flight to this node (`raft::Config::inflight_bytes_max`), so one leader alone never
/// reaches it.
pub(super) const INBOX_BYTES_MAX: usize = 64 << 20;

/// Approximate memory usage of a message without its payload.
const MESSAGE_BASE_BYTES: usize = 128;

/// Queues incoming peer messages for the raft event loop.
#[derive(Clone, Debug)]
pub struct Inbox {
    pub(super) messages: mpsc::Sender<MessageBatch>,
    pub(super) unreachable: mpsc::Sender<NodeId>,
    pub(super) load: Arc<InboxCounters>,
}

/// Messages that arrived together, and their approximate memory usage.
#[derive(Debug)]
pub(super) struct MessageBatch {
    pub(super) messages: Vec<Message>,
    bytes: usize,
}

/// Bytes queued in an inbox, and the number of dropped messages.
#[derive(Debug, Default)]
pub(super) struct InboxCounters {
    bytes: AtomicUsize,
    dropped: AtomicU64,
}

impl InboxCounters {
    /// Subtracts the size of a dequeued batch from the queued bytes.
    pub(super) fn on_dequeued(&self, batch: &MessageBatch) {
        self.bytes.fetch_sub(batch.bytes, Relaxed);
    }
}

impl Inbox {
    /// Queues messages from an authenticated member. Returns false if they were dropped because the queue is full.
    #[must_use]
    pub fn deliver(&self, messages: Vec<Message>) -> bool {
        let bytes = messages.iter().map(message_memory_bytes).sum::<usize>();
        let count = messages.len() as u64;
        let before = self.load.bytes.fetch_add(bytes, Relaxed);
        // If the queue is empty, a batch of any size is accepted: its memory is already allocated.
        let fits = before == 0 || before.saturating_add(bytes) <= INBOX_BYTES_MAX;
        let delivered = fits && self.messages.try_send(MessageBatch { messages, bytes }).is_ok();
        if !delivered {
            self.load.bytes.fetch_sub(bytes, Relaxed);
            self.load.dropped.fetch_add(count, Relaxed);
        }
        delivered
    }

    /// Reports that messages to a member may have been lost.
    pub fn report_unreachable(&self, peer: NodeId) {
        // If the queue is full, the report may be dropped: the raft core detects missing responses on its own.
        let _full = self.unreachable.try_send(peer);
    }
}

/// Approximate memory usage of a message.
fn message_memory_bytes(message: &Message) -> usize {
    let payload = match &message.body {
        Body::Append(append) => append.entries.iter().map(Entry::size_bytes).sum(),
        Body::Snapshot(chunk) => chunk.data.len(),
        Body::Forward(proposals) => proposals
            .iter()
            .map(|proposal| proposal.payload.len() + Entry::OVERHEAD_BYTES)
            .sum(),
        Body::ForwardReply(outcomes) => outcomes.len() * 32,
        Body::ReadIndex(ids) => ids.len() * 8,
        Body::ReadIndexReply(reply) => reply.ids.len() * 8,
        _ => 0,
    };
    payload + MESSAGE_BASE_BYTES
}

/// References to the raft event loop's queues, for reading their lengths on demand.
#[derive(Debug)]
pub(crate) struct QueueGauges {
    pub(super) messages: mpsc::WeakSender<MessageBatch>,
    pub(super) inbox: Arc<InboxCounters>,
    pub(super) events: mpsc::WeakSender<NodeEvent>,
    pub(super) apply: Option<mpsc::WeakSender<ApplierTask>>,
    pub(super) load: Option<mpsc::WeakSender<raft::LoadRequest>>,
    pub(super) log: Arc<WriterMetrics>,
    /// Number of writes submitted to the log writer.
    pub(super) submitted: Arc<AtomicU64>,
}

/// Lengths of the queues of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueueLengths {
    /// Queued batches of peer messages.
    pub messages: usize,
    /// Total size of the queued peer messages, in bytes.
    pub messages_bytes: usize,
    /// Peer messages dropped since the start because the queue was full.
    pub messages_dropped: u64,
    /// Queued proposals, reads and membership or leadership requests.
    pub requests: usize,
    /// Queued events from the worker threads (log writer, applier, loader) to the raft event loop.
    pub events: usize,
    /// Writes that the log writer has not finished.
    pub log: usize,
    /// Ranges of committed entries queued for the applier.
    pub apply: usize,
    /// Queued reads of old entries and snapshot chunks.
    pub load: usize,
}

impl QueueGauges {
    /// Reads all lengths except that of `requests`, which [`super::Handle`] adds.
    pub(super) fn read(&self) -> QueueLengths {
        let written = self.log.persists.load(Relaxed);
        QueueLengths {
            messages: queue_length_if_open(Some(&self.messages)),
            messages_bytes: self.inbox.bytes.load(Relaxed),
            messages_dropped: self.inbox.dropped.load(Relaxed),
            requests: 0,
            events: queue_length_if_open(Some(&self.events)),
            log: usize::try_from(self.submitted.load(Relaxed).saturating_sub(written)).unwrap_or(usize::MAX),
            apply: queue_length_if_open(self.apply.as_ref()),
            load: queue_length_if_open(self.load.as_ref()),
        }
    }
}

/// Length of the queue; zero if its receiver no longer exists.
fn queue_length_if_open<T>(queue: Option<&mpsc::WeakSender<T>>) -> usize {
    let queue = queue.and_then(mpsc::WeakSender::upgrade);
    queue.map_or(0, |queue| queued_count(&queue))
}

/// Number of elements in a queue.
pub(super) fn queued_count<T>(queue: &mpsc::Sender<T>) -> usize {
    queue.max_capacity() - queue.capacity()
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use raft::{Boot, DiskSpaceLevel, Incarnation, Proposal, ProposalId, Sender, Term};

    use super::*;

    fn forwarded_proposal_messages(payload_bytes: usize) -> Vec<Message> {
        let proposal = Proposal {
            id: ProposalId(1),
            payload: Bytes::from(vec![0; payload_bytes]),
            essential: false,
        };
        vec![Message {
            sender: Sender {
                id: NodeId(2),
                incarnation: Incarnation(2),
                boot: Boot(1),
                suspicion: None,
                space: DiskSpaceLevel::Ample,
            },
            term: Term(1),
            body: Body::Forward(vec![proposal]),
        }]
    }

    /// Peers must not exhaust memory while the raft event loop is blocked, for example by a stalled disk or a debugger.
    /// The batch limit alone would allow 4,096 batches of 1 MiB each.
    #[tokio::test]
    async fn inbox_is_bounded_by_bytes_and_dequeue_frees_capacity() {
        let (messages, mut queue) = mpsc::channel(INBOX_BATCHES_MAX);
        let (unreachable, _notes) = mpsc::channel(1);
        let load = Arc::new(InboxCounters::default());
        let inbox = Inbox {
            messages,
            unreachable,
            load: Arc::clone(&load),
        };
        let mut taken = 0;
        while inbox.deliver(forwarded_proposal_messages(1 << 20)) {
            taken += 1;
            assert!(taken < INBOX_BATCHES_MAX, "nothing bounds the bytes");
        }
        assert_eq!(taken, 63, "with what each takes besides its payload");
        assert_eq!(load.dropped.load(Relaxed), 1);
        load.on_dequeued(&queue.recv().await.expect("a batch"));
        assert!(inbox.deliver(forwarded_proposal_messages(1 << 20)));
        while let Ok(batch) = queue.try_recv() {
            load.on_dequeued(&batch);
        }
        assert_eq!(load.bytes.load(Relaxed), 0);
        assert!(
            inbox.deliver(forwarded_proposal_messages(INBOX_BYTES_MAX)),
            "one alone is always taken"
        );
    }
}
