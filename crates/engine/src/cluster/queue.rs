//! Bounded queue for one class of messages to one peer. Writers never block.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use raft::Message;
use tokio::sync::Notify;

/// A queue with many writers and one reader.
#[derive(Debug)]
pub(super) struct Queue {
    state: Mutex<QueueState>,
    bytes_max: usize,
    /// Notified when the queue is no longer empty.
    filled: Notify,
    /// Notified when messages were dropped.
    lost: Notify,
    /// Total number of dropped messages.
    dropped: AtomicU64,
}

#[derive(Debug)]
struct QueueState {
    messages: VecDeque<(usize, Message)>,
    /// Estimated size of `messages` in bytes. At most `bytes_max`, except for a single larger message.
    bytes: usize,
    /// False while there is no connection. New messages are then dropped immediately, so that a reconnecting peer does
    /// not first receive a backlog of stale messages.
    open: bool,
}

impl Queue {
    pub(super) fn new(bytes_max: usize) -> Queue {
        Queue {
            state: Mutex::new(QueueState {
                messages: VecDeque::new(),
                bytes: 0,
                open: true,
            }),
            bytes_max,
            filled: Notify::new(),
            lost: Notify::new(),
            dropped: AtomicU64::new(0),
        }
    }

    /// Appends a message. It is dropped if the queue is full or closed.
    pub(super) fn push(&self, message: Message, weight: usize) {
        let was_empty = {
            let mut state = self.state.lock();
            let was_empty = state.messages.is_empty();
            let fits = was_empty || state.bytes + weight <= self.bytes_max;
            if !state.open || !fits {
                drop(state);
                return self.record_lost_messages(1);
            }
            state.bytes += weight;
            state.messages.push_back((weight, message));
            was_empty
        };
        if was_empty {
            self.filled.notify_one();
        }
    }

    /// Moves messages from the front to `batch`, up to about `bytes` or `count` messages, but at least one if there is
    /// any.
    pub(super) fn take_batch(&self, batch: &mut Vec<Message>, bytes: usize, count: usize) {
        let mut state = self.state.lock();
        let mut taken = 0;
        while taken < bytes && batch.len() < count {
            let Some((weight, message)) = state.messages.pop_front() else {
                break;
            };
            state.bytes -= weight;
            taken += weight;
            batch.push(message);
        }
    }

    /// Completes when the queue is not empty.
    ///
    /// # Cancel safety
    /// Cancel safe. For a single reader only.
    pub(super) async fn wait_non_empty(&self) {
        while self.is_empty() {
            self.filled.notified().await;
        }
    }

    /// Completes when a message was dropped since the last call.
    ///
    /// # Cancel safety
    /// Cancel safe. For a single reader only.
    pub(super) async fn wait_for_dropped_message(&self) {
        self.lost.notified().await;
    }

    /// Starts accepting messages.
    pub(super) fn open(&self) {
        self.state.lock().open = true;
    }

    /// Drops all messages. With `keep_open`, new messages are accepted and wait for the next connection.
    pub(super) fn drop_all(&self, keep_open: bool) {
        let dropped = {
            let mut state = self.state.lock();
            state.open = keep_open;
            state.bytes = 0;
            std::mem::take(&mut state.messages).len() as u64
        };
        if dropped > 0 {
            self.record_lost_messages(dropped);
        }
    }

    /// Counts messages as dropped because they were in flight on a failed connection.
    pub(super) fn record_lost_messages(&self, messages: u64) {
        self.dropped.fetch_add(messages, Ordering::Relaxed);
        self.lost.notify_one();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.state.lock().messages.is_empty()
    }

    /// Estimated size of the queued messages, in bytes.
    pub(super) fn queued_bytes(&self) -> usize {
        self.state.lock().bytes
    }

    /// Total number of dropped messages.
    pub(super) fn dropped_count(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }
}
