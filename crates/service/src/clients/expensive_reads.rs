//! Shares CPU and memory fairly between expensive reads: searches, exports, long lists and skill downloads.
//!
//! A read holds a *slot* while it builds its response, and a *memory budget* until its client has received the
//! response. One address gets neither all slots nor the entire budget. Among queued reads, the address that holds the
//! least goes next.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::admission::{EXPENSIVE_READ_REASON_INDEX, ThrottleCounts};
use engine::error::{Error, Result};

/// Memory that is reserved for a search, a list or an export, in bytes.
pub const LIST_RESERVATION_BYTES: usize = 8 << 20;
/// Memory that is reserved for unpacking a skill, in bytes.
pub const SKILL_RESERVATION_BYTES: usize = 64 << 20;

/// Memory budget for all expensive reads, in bytes. One address may use three quarters of it.
const MEMORY_BUDGET_BYTES: usize = 256 << 20;
/// Maximum number of queued expensive reads. One address may account for a quarter of them. Additional ones
/// are rejected.
const QUEUED_READS_MAX: usize = 4_096;
/// Timeout for a queued read. These reads come from users and tools, which have longer timeouts than SDKs.
const READ_QUEUE_TIMEOUT: Duration = Duration::from_secs(60);

/// Limiter for the expensive reads of this node.
#[derive(Debug)]
pub struct ExpensiveReadLimiter {
    /// Number of concurrent expensive reads per client address. One more slot is reserved for other
    /// addresses.
    slots_per_address: usize,
    state: Mutex<LimiterState>,
    counts: Arc<ThrottleCounts>,
}

#[derive(Debug, Default)]
struct LimiterState {
    all: ReadUsage,
    /// Usage by address. Contains only addresses that hold a slot or memory.
    held: HashMap<IpAddr, ReadUsage>,
    waiting: VecDeque<(IpAddr, usize, oneshot::Sender<ExpensiveReadPermit>)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct ReadUsage {
    slots: usize,
    bytes: usize,
}

/// The concurrency slot and memory that one expensive read holds. Released on drop.
#[derive(Debug)]
pub struct ExpensiveReadPermit {
    limiter: Arc<ExpensiveReadLimiter>,
    address: IpAddr,
    amount: ReadUsage,
}

impl ExpensiveReadLimiter {
    pub(super) fn new(processors: usize, counts: Arc<ThrottleCounts>) -> ExpensiveReadLimiter {
        ExpensiveReadLimiter {
            slots_per_address: processors.max(2),
            state: Mutex::default(),
            counts,
        }
    }

    /// Waits for a concurrency slot and for `bytes` of memory. Cancel safe.
    ///
    /// # Errors
    /// The queue is full, or the wait timed out.
    pub async fn acquire(self: &Arc<Self>, address: IpAddr, bytes: usize) -> Result<ExpensiveReadPermit> {
        let (grant, mut granted) = oneshot::channel();
        self.update_state(|state| {
            let of_address = state.waiting.iter().filter(|(other, ..)| *other == address);
            if state.waiting.len() < QUEUED_READS_MAX && of_address.count() < QUEUED_READS_MAX / 4 {
                state.waiting.push_back((address, bytes, grant));
            }
        });
        match granted.try_recv() {
            Ok(room) => return Ok(room),
            Err(oneshot::error::TryRecvError::Closed) => {}
            Err(oneshot::error::TryRecvError::Empty) => {
                self.counts.delayed[EXPENSIVE_READ_REASON_INDEX].fetch_add(1, Relaxed);
                if let Ok(Ok(room)) = timeout(READ_QUEUE_TIMEOUT, granted).await {
                    return Ok(room);
                }
            }
        }
        self.counts.shed[EXPENSIVE_READ_REASON_INDEX].fetch_add(1, Relaxed);
        Err(Error::Overloaded(
            "too many concurrent searches, exports and downloads: try again later".to_owned(),
        ))
    }

    /// Updates the limiter state, and starts the queued reads for which a slot and memory are now free.
    fn update_state(self: &Arc<Self>, change: impl FnOnce(&mut LimiterState)) {
        let mut granted = Vec::new();
        let mut state = self.state.lock();
        state.waiting.retain(|(.., grant)| !grant.is_closed());
        change(&mut state);
        while let Some((address, bytes, grant)) = self
            .next_queued_position(&state)
            .and_then(|at| state.waiting.remove(at))
        {
            let limiter = Arc::clone(self);
            let amount = ReadUsage { slots: 1, bytes };
            state.replace_usage(address, ReadUsage::default(), amount);
            granted.push((
                grant,
                ExpensiveReadPermit {
                    limiter,
                    address,
                    amount,
                },
            ));
        }
        // IMPORTANT: release the lock first. A permit whose waiter was cancelled is dropped here, and its destructor
        // takes the same lock.
        drop(state);
        for (grant, room) in granted {
            drop(grant.send(room));
        }
    }

    /// Position of the queued read that starts next.
    fn next_queued_position(&self, state: &LimiterState) -> Option<usize> {
        if state.all.slots > self.slots_per_address {
            return None;
        }
        let fitting = state
            .waiting
            .iter()
            .enumerate()
            .filter_map(|(at, (address, bytes, _))| {
                let held = state.held.get(address).copied().unwrap_or_default();
                let fits = held.slots < self.slots_per_address
                    && held.bytes + bytes <= MEMORY_BUDGET_BYTES / 4 * 3
                    && state.all.bytes + bytes <= MEMORY_BUDGET_BYTES;
                fits.then_some((held, at))
            });
        fitting.min().map(|(_, at)| at)
    }
}

impl LimiterState {
    fn replace_usage(&mut self, address: IpAddr, old: ReadUsage, new: ReadUsage) {
        let held = self.held.entry(address).or_default();
        for sum in [&mut self.all, &mut *held] {
            sum.slots = sum.slots + new.slots - old.slots;
            sum.bytes = sum.bytes + new.bytes - old.bytes;
        }
        if *held == ReadUsage::default() {
            self.held.remove(&address);
        }
    }
}

impl ExpensiveReadPermit {
    /// Releases the concurrency slot and keeps only `bytes` of memory. Call this once the response is built,
    /// or when it is streamed.
    pub fn shrink_to(&mut self, bytes: usize) {
        let address = self.address;
        let new = ReadUsage { slots: 0, bytes };
        let old = std::mem::replace(&mut self.amount, new);
        self.limiter
            .update_state(|state| state.replace_usage(address, old, new));
    }
}

impl Drop for ExpensiveReadPermit {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt as _;

    use super::*;

    fn address(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    fn try_acquire(
        expensive: &Arc<ExpensiveReadLimiter>,
        last: u8,
        bytes: usize,
    ) -> Option<ExpensiveReadPermit> {
        expensive.acquire(address(last), bytes).now_or_never()?.ok()
    }

    #[tokio::test(start_paused = true)]
    async fn address_with_least_usage_goes_next() {
        let expensive = Arc::new(ExpensiveReadLimiter::new(2, Arc::default()));
        let mut greedy: Vec<_> =
            std::iter::from_fn(|| try_acquire(&expensive, 1, LIST_RESERVATION_BYTES)).collect();
        assert_eq!(greedy.len(), 2);
        let _other = try_acquire(&expensive, 2, LIST_RESERVATION_BYTES).expect("a place is left for others");
        let mut earlier = pin!(expensive.acquire(address(1), LIST_RESERVATION_BYTES));
        let mut later = pin!(expensive.acquire(address(3), LIST_RESERVATION_BYTES));
        assert!(earlier.as_mut().now_or_never().is_none() && later.as_mut().now_or_never().is_none());
        greedy.pop();
        let _later = later.await.expect("a place");
        assert!(earlier.await.is_err(), "nobody waits for ever");
    }

    #[tokio::test]
    async fn unread_responses_hold_memory_but_no_slot() {
        let expensive = Arc::new(ExpensiveReadLimiter::new(2, Arc::default()));
        let unread = |last| {
            let mut room = try_acquire(&expensive, last, SKILL_RESERVATION_BYTES)?;
            room.shrink_to(SKILL_RESERVATION_BYTES);
            Some(room)
        };
        let greedy: Vec<_> = std::iter::from_fn(|| unread(1)).collect();
        let others: Vec<_> = (2..10).filter_map(unread).collect();
        assert_eq!((greedy.len(), others.len()), (3, 1));
        drop((greedy, others));
        let state = expensive.state.lock();
        assert!(state.all == ReadUsage::default() && state.held.is_empty() && state.waiting.is_empty());
    }
}
