//! ReadIndex (thesis §6.4) finds an index at which a read is linearizable.
//!
//! The leader records its commit index, confirms its leadership with one round of heartbeats to a quorum, and then
//! responds to all reads of the round together. A follower requests the index from the leader and serves the read
//! itself.
//!
//! Round numbers are never reused within a term. Read IDs are never reused, and replies contain the boot
//! number of the requesting node (see `RaftBug::ReadWithoutQuorum`). "Never" includes other incarnations: while a round waits
//! for its quorum, the requesting node may lose its data and rejoin with the same ID and possibly the same
//! boot number.

use std::collections::{BTreeMap, VecDeque};

use crate::error::RejectionReason;
use crate::types::{Boot, Index, NodeId, ReadId};

/// Maximum number of concurrent heartbeat rounds for reads. More would not reduce latency, because the
/// network delay dominates. With fewer, a read might wait for two round trips.
const CONCURRENT_READ_ROUNDS_MAX: usize = 4;

/// A read that is pending on the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PendingRead {
    /// The requesting node and its boot number (restart counter); `None` for a local read of the leader.
    pub(crate) requester: Option<(NodeId, Boot)>,
    pub(crate) id: ReadId,
}

/// The reads served by one round of heartbeats.
#[derive(Clone, Debug)]
struct ReadRound {
    /// Heartbeat round number. The reads are served once a quorum has acknowledged this round or a later one.
    number: u64,
    /// The commit index at the start of the round, which is the read index.
    index: Index,
    readers: Vec<PendingRead>,
}

/// Reads that are pending on a leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct LeaderReads {
    /// Reads that are not assigned to a heartbeat round yet, with their arrival tick; oldest first.
    waiting: Vec<(u64, PendingRead)>,
    /// Heartbeat rounds that are waiting for a quorum, oldest first.
    rounds: VecDeque<ReadRound>,
    /// Total number of pending reads.
    count: usize,
}

impl LeaderReads {
    /// Queues a read.
    ///
    /// # Errors
    /// [`RejectionReason::Overloaded`] if too many reads are pending.
    pub(crate) fn add(
        &mut self,
        reader: PendingRead,
        now: u64,
        readers_max: usize,
    ) -> Result<(), RejectionReason> {
        if self.count >= readers_max {
            return Err(RejectionReason::Overloaded);
        }
        self.count += 1;
        self.waiting.push((now, reader));
        Ok(())
    }

    /// Returns whether a heartbeat round should be started for queued reads.
    pub(crate) fn should_start_round(&self) -> bool {
        !self.waiting.is_empty() && self.rounds.len() < CONCURRENT_READ_ROUNDS_MAX
    }

    pub(crate) fn has_queued_reads(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(crate) fn has_inflight_rounds(&self) -> bool {
        !self.rounds.is_empty()
    }

    /// Adds the queued reads to the heartbeat round that is about to be sent.
    pub(crate) fn start_round(&mut self, number: u64, index: Index) {
        assert!(
            self.rounds.back().is_none_or(|round| round.number < number),
            "round {number} used twice"
        );
        let readers = self.waiting.drain(..).map(|(_, reader)| reader).collect();
        self.rounds.push_back(ReadRound {
            number,
            index,
            readers,
        });
    }

    /// Removes and returns the reads whose heartbeat round was acknowledged by a quorum, with their read
    /// index.
    pub(crate) fn take_confirmed_reads(&mut self, echoed: u64) -> Vec<(Index, Vec<PendingRead>)> {
        let mut served = Vec::new();
        while let Some(round) = self.rounds.pop_front_if(|round| round.number <= echoed) {
            self.count -= round.readers.len();
            served.push((round.index, round.readers));
        }
        served
    }

    /// Removes and returns the reads that timed out waiting for a round.
    ///
    /// No round may begin before the no-op is committed. If the disks of a quorum are full, the leader keeps its role
    /// but never commits the no-op. Without this timeout, abandoned reads would then fill the queue. Reads within a
    /// round need no timeout, because a leader steps down if no quorum acknowledges its heartbeats.
    pub(crate) fn take_expired(&mut self, now: u64, after_ticks: u64) -> Vec<PendingRead> {
        let is_late = |(since, _): &(u64, PendingRead)| now.saturating_sub(*since) >= after_ticks;
        let late = self.waiting.iter().take_while(|waiting| is_late(waiting)).count();
        self.count -= late;
        self.waiting.drain(..late).map(|(_, reader)| reader).collect()
    }

    /// Removes and returns all reads when this node steps down.
    pub(crate) fn take_all(&mut self) -> Vec<PendingRead> {
        self.count = 0;
        let mut all: Vec<PendingRead> = self.rounds.drain(..).flat_map(|round| round.readers).collect();
        all.extend(self.waiting.drain(..).map(|(_, reader)| reader));
        all
    }
}

/// A local read that is waiting for the leader's reply.
#[derive(Clone, Copy, Debug)]
struct ForwardedRead {
    /// Tick at which the read was requested.
    since: u64,
    /// Tick of the last request to the leader; `None` if the request must be sent after the current batch of
    /// inputs.
    sent_at: Option<u64>,
}

/// All local reads that are waiting for the leader's reply.
#[derive(Clone, Debug, Default)]
pub(crate) struct ForwardedReads {
    readers: BTreeMap<ReadId, ForwardedRead>,
    /// Whether a read index request must be sent after the current batch of inputs.
    is_due: bool,
}

impl ForwardedReads {
    pub(crate) fn count(&self) -> usize {
        self.readers.len()
    }

    pub(crate) fn add(&mut self, id: ReadId, now: u64) {
        self.readers.insert(
            id,
            ForwardedRead {
                since: now,
                sent_at: None,
            },
        );
        self.is_due = true;
    }

    /// Removes a read. Returns whether it was pending.
    pub(crate) fn remove(&mut self, id: ReadId) -> bool {
        self.readers.remove(&id).is_some()
    }

    /// Returns the reads whose read index request must be sent to the leader now.
    pub(crate) fn take_reads_to_send(&mut self, now: u64) -> Vec<ReadId> {
        if !std::mem::take(&mut self.is_due) {
            return Vec::new();
        }
        let due = self
            .readers
            .iter_mut()
            .filter(|(_, asked)| asked.sent_at.is_none());
        due.map(|(id, asked)| {
            asked.sent_at = Some(now);
            *id
        })
        .collect()
    }

    /// Schedules a retry of each read whose request or reply may be lost. Duplicate replies are harmless, since each ID
    /// belongs to a single read.
    pub(crate) fn retry(&mut self, now: u64, after_ticks: u64) {
        for asked in self.readers.values_mut() {
            if asked
                .sent_at
                .is_some_and(|at| now.saturating_sub(at) >= after_ticks)
            {
                asked.sent_at = None;
                self.is_due = true;
            }
        }
    }

    /// Removes and returns the reads that have timed out.
    pub(crate) fn take_expired(&mut self, now: u64, after_ticks: u64) -> Vec<ReadId> {
        let late = |asked: &ForwardedRead| now.saturating_sub(asked.since) >= after_ticks;
        let expired: Vec<ReadId> = self
            .readers
            .iter()
            .filter(|(_, asked)| late(asked))
            .map(|(id, _)| *id)
            .collect();
        for id in &expired {
            self.readers.remove(id);
        }
        expired
    }

    /// Removes and returns all reads when this node becomes the leader.
    pub(crate) fn take_all(&mut self) -> Vec<ReadId> {
        self.is_due = false;
        std::mem::take(&mut self.readers).into_keys().collect()
    }
}
