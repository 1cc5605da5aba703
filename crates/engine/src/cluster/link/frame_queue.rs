//! Send queue of one bidirectional peer stream (link).

use std::collections::VecDeque;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::super::limits::LINK_FRAME_BYTES_MAX;
use super::FrameRejected;

/// Memory overhead counted for each frame: the length field and the queue entry.
const FRAME_OVERHEAD_BYTES: usize = 40;

/// Frames in sending order, limited by their total size. The queue has a single consumer.
#[derive(Debug)]
pub(super) struct FrameQueue {
    bytes_max: usize,
    waiting: Mutex<QueuedFrames>,
    filled: Notify,
}

#[derive(Debug, Default)]
struct QueuedFrames {
    frames: VecDeque<Bytes>,
    /// Size of `frames`, plus frames that were dequeued but not yet written to the connection.
    bytes: usize,
    closed: bool,
}

impl FrameQueue {
    pub(super) fn new(bytes_max: usize) -> FrameQueue {
        FrameQueue {
            bytes_max,
            waiting: Mutex::default(),
            filled: Notify::new(),
        }
    }

    pub(super) fn push(&self, frame: Bytes) -> Result<(), FrameRejected> {
        let mut waiting = self.waiting.lock();
        let bytes = waiting.bytes + frame_memory_bytes(&frame);
        if waiting.closed || bytes > self.bytes_max || frame.len() > LINK_FRAME_BYTES_MAX {
            return Err(FrameRejected);
        }
        waiting.bytes = bytes;
        waiting.frames.push_back(frame);
        drop(waiting);
        self.filled.notify_one();
        Ok(())
    }

    /// Completes when the queue is not empty.
    ///
    /// # Cancel safety
    /// Cancel safe.
    pub(super) async fn wait_non_empty(&self) {
        // The notification may come from an earlier push whose frame was already taken.
        while self.waiting.lock().frames.is_empty() {
            self.filled.notified().await;
        }
    }

    /// Dequeues frames up to a total of `bytes`, or a single larger frame. Returns their size, which counts towards the
    /// queue's size limit until [`FrameQueue::release_capacity`] is called.
    pub(super) fn take_batch(&self, out: &mut Vec<Bytes>, bytes: usize) -> usize {
        let mut waiting = self.waiting.lock();
        let mut taken = 0;
        while let Some(frame) = waiting.frames.front() {
            let weight = frame_memory_bytes(frame);
            if taken > 0 && taken + weight > bytes {
                break;
            }
            taken += weight;
            out.extend(waiting.frames.pop_front());
        }
        taken
    }

    /// Releases the capacity of dequeued frames after they were written to the connection.
    pub(super) fn release_capacity(&self, taken: usize) {
        let mut waiting = self.waiting.lock();
        waiting.bytes = waiting.bytes.saturating_sub(taken);
    }

    pub(super) fn queued_bytes(&self) -> usize {
        self.waiting.lock().bytes
    }

    /// Drops all queued frames and rejects new ones.
    pub(super) fn close(&self) {
        let dropped = {
            let mut waiting = self.waiting.lock();
            waiting.closed = true;
            waiting.bytes = 0;
            std::mem::take(&mut waiting.frames)
        };
        // The frames are freed after the lock is released, because there may be many of them.
        drop(dropped);
    }
}

fn frame_memory_bytes(frame: &Bytes) -> usize {
    frame.len() + FRAME_OVERHEAD_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_count_towards_limit_until_written() {
        let queue = FrameQueue::new(1_000);
        let frame = Bytes::from_static(&[1; 460]);
        assert_eq!(queue.push(frame.clone()), Ok(()));
        assert_eq!(queue.push(frame.clone()), Ok(()));
        assert_eq!(
            queue.push(Bytes::new()),
            Err(FrameRejected),
            "an empty frame counts, too"
        );
        let mut taken = Vec::new();
        let bytes = queue.take_batch(&mut taken, 600);
        assert_eq!((taken.len(), bytes, queue.queued_bytes()), (1, 500, 1_000));
        assert_eq!(queue.push(Bytes::new()), Err(FrameRejected), "still on its way");
        queue.release_capacity(bytes);
        assert_eq!(queue.push(frame.clone()), Ok(()));
        assert_eq!(queue.take_batch(&mut taken, 1), 500, "one alone may be larger");
        queue.close();
        assert_eq!(queue.push(Bytes::new()), Err(FrameRejected));
        assert_eq!(
            (queue.take_batch(&mut taken, 1_000), queue.queued_bytes()),
            (0, 0)
        );
        queue.release_capacity(500);
        assert_eq!(queue.queued_bytes(), 0);
    }

    #[test]
    fn oversized_frame_is_rejected() {
        let queue = FrameQueue::new(usize::MAX);
        let longest = Bytes::from(vec![0; LINK_FRAME_BYTES_MAX]);
        assert_eq!(queue.push(longest), Ok(()));
        let longer = Bytes::from(vec![0; LINK_FRAME_BYTES_MAX + 1]);
        assert_eq!(queue.push(longer), Err(FrameRejected));
    }
}
