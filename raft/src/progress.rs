//! A leader's view of one peer.

use crate::core::Core;
use crate::inflight::Inflight;
use crate::message::Sender;
use crate::snapshot_send::OutgoingSnapshot;
use crate::stall::AcknowledgementWait;
use crate::types::{Boot, DiskSpaceLevel, Index, LoadId};

/// Replication state of a peer.
#[derive(Clone, Debug)]
pub(crate) struct Progress {
    /// The peer's log durably matches the leader's up to this index. It is reset to 0 when the peer becomes suspect
    /// (may have lost data), and does not count while the peer is suspect ([`Progress::quorum_match_index`]).
    pub(crate) matched: Index,
    /// Index up to which the peer acknowledged this leader's log before its last restart. These entries count towards a
    /// quorum again only after the restarted peer has acknowledged them again.
    pub(crate) matched_before_restart: Index,
    /// Index of the next entry to send. It is a guess while probing, and runs ahead of the acknowledgements while
    /// replicating. Invariant: matched < next <= last + 1.
    pub(crate) next: Index,
    pub(crate) mode: ReplicationMode,
    /// Unacknowledged AppendEntries requests that carry entries. Empty unless the peer is in replicate mode.
    pub(crate) inflight: Inflight,
    /// Highest commit index sent to the peer.
    pub(crate) sent_commit: Index,
    /// Set while entries for the peer are being read from disk.
    pub(crate) load: Option<LoadId>,

    /// Tick of the last reply in this term.
    pub(crate) last_reply_at: u64,
    /// Highest heartbeat round that the peer has acknowledged in this term.
    pub(crate) acked_round: u64,
    /// The last heartbeat round sent before the latest AppendEntries request. If the peer acknowledges a later
    /// heartbeat while the request is still in flight, the request or its reply may be lost.
    pub(crate) sent_round: u64,
    /// Tick at which the latest AppendEntries request was sent.
    pub(crate) sent_at: u64,
    pub(crate) wait: AcknowledgementWait,

    /// The peer's highest boot number (restart counter) seen so far; 0 before the first message.
    pub(crate) boot: Boot,
    /// Set from when the peer reports that it may have lost acknowledged entries, until it is repaired and cleared.
    pub(crate) suspect: Option<PeerDataLoss>,
    /// Free space on the peer's disk, according to its last message.
    pub(crate) space: DiskSpaceLevel,
    /// Progress of a learner in catching up with the leader's log.
    pub(crate) round: CatchUpRound,
}

/// How entries are sent to a peer (Raft thesis §10.2.2; the states are named as in etcd-io/raft).
#[derive(Clone, Debug)]
pub(crate) enum ReplicationMode {
    /// The match index is unknown. One AppendEntries request is sent at a time.
    Probe {
        /// An AppendEntries request is in flight. Wait for its reply or for a heartbeat reply.
        is_waiting: bool,
        /// The previous AppendEntries request got no reply. Send an empty one this time, because the peer may have the
        /// entries and only be slow to write them.
        is_retry: bool,
    },
    /// Entries are sent without waiting for acknowledgements.
    Replicate,
    /// The peer needs entries that are no longer in the log.
    Snapshot(Box<OutgoingSnapshot>),
}

/// A peer that may have lost data. It does not count towards a quorum until the leader clears it (see `data_loss`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerDataLoss {
    /// The boot number (restart counter) at which the peer detected possible data loss. Distinguishes one loss from the
    /// next.
    pub(crate) since: Boot,
    /// Index of the first entry that the leader appends after it has learned of the possible data loss.
    pub(crate) target: Index,
    /// The last heartbeat round before the leader learned of it. Only `RaftBug::SuspectClearedAfterHeartbeats` sets and uses this.
    #[cfg(feature = "seeded-bugs")]
    pub(crate) noticed_in_round: Option<u64>,
}

/// Deliberate bugs: whether to keep relying on a peer's earlier acknowledgements. Both must be false in
/// correct operation (see `RaftBug::SuspectKeepsMatchIndex`, `RaftBug::TrustsAcksBeforeRestart`).
#[derive(Clone, Copy, Debug)]
pub(crate) struct InjectedStaleAckBugs {
    /// Keep relying on acknowledgements after the peer has restarted.
    pub(crate) in_restarts: bool,
    /// Keep relying on acknowledgements after the peer has reported possible data loss.
    pub(crate) in_suspects: bool,
}

/// A learner catches up in rounds (Raft thesis §4.2.1). When a round takes less than an election timeout, the learner
/// may become a voter, because the next round would be even shorter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CatchUpRound {
    /// The leader's last index at the start of the learner's catch-up round.
    pub(crate) target: Index,
    /// Tick at which the learner's catch-up round began.
    pub(crate) started: u64,
    /// Whether the learner reached `target` within an election timeout.
    pub(crate) is_done: bool,
}

impl Progress {
    /// Initial state of a peer, when nothing is known except that it is a member.
    pub(crate) fn new(last: Index, boot: Boot, now: u64) -> Progress {
        Progress {
            matched: Index(0),
            matched_before_restart: Index(0),
            next: last.next(),
            mode: ReplicationMode::Probe {
                is_waiting: false,
                is_retry: false,
            },
            inflight: Inflight::default(),
            sent_commit: Index(0),
            load: None,
            last_reply_at: now,
            acked_round: 0,
            sent_round: 0,
            sent_at: now,
            wait: AcknowledgementWait::default(),
            boot,
            suspect: None,
            space: DiskSpaceLevel::Ample,
            round: CatchUpRound {
                target: last,
                started: now,
                is_done: false,
            },
        }
    }

    /// The match index that counts towards the commit quorum; 0 while the peer may have lost data.
    pub(crate) fn quorum_match_index(&self) -> Index {
        if self.suspect.is_some() {
            Index(0)
        } else {
            self.matched
        }
    }

    /// The last heartbeat that the peer acknowledged, as counted towards a ReadIndex quorum.
    pub(crate) fn acked_round_for_quorum(&self) -> u64 {
        if self.suspect.is_some() {
            0
        } else {
            self.acked_round
        }
    }

    pub(crate) fn is_active(&self, now: u64, election_ticks: u32) -> bool {
        now.saturating_sub(self.last_reply_at) <= u64::from(election_ticks)
    }

    /// Returns whether the peer is responsive, is not suspected of data loss, has disk space, and needs no snapshot.
    pub(crate) fn is_fit_to_lead(&self, core: &Core) -> bool {
        self.suspect.is_none()
            && self.space == DiskSpaceLevel::Ample
            && self.is_active(core.now, core.config.election_ticks)
            && !matches!(self.mode, ReplicationMode::Snapshot(_))
    }

    /// Records the sender information of a message. `last` is the leader's last index, and `is_repaired` says whether
    /// the leader would clear the peer's suspicion.
    pub(crate) fn record_sender_state(
        &mut self,
        sender: &Sender,
        last: Index,
        is_repaired: bool,
        belief: InjectedStaleAckBugs,
    ) {
        self.space = sender.space;
        if sender.boot > self.boot {
            // The peer has restarted: in-flight messages are lost, and possibly data as well. For a peer seen for the
            // first time, nothing is known to be lost.
            let is_restart = self.boot > Boot(0);
            self.boot = sender.boot;
            if is_restart {
                self.invalidate_match_index(belief.in_restarts);
                // A peer that is still suspect may have lost more, so its repair starts again.
                self.suspect = None;
            }
        }
        let known = self.suspect.map(|suspect| suspect.since);
        if known == sender.suspicion {
            return;
        }
        // A message without the suspicion may be a delayed one, from before the peer detected its loss in this boot.
        if sender.suspicion.is_none() && !is_repaired {
            return;
        }
        self.suspect = sender.suspicion.map(|since| PeerDataLoss {
            since,
            target: last.next(),
            #[cfg(feature = "seeded-bugs")]
            noticed_in_round: None,
        });
        if self.suspect.is_none() {
            return;
        }
        // The peer may have lost any of the entries it has acknowledged. Replies from before its restart are ignored
        // from now on, so `matched` only advances on new acknowledgements.
        self.invalidate_match_index(belief.in_suspects);
    }

    /// Resets the match index, so that the peer must acknowledge its log again. Probing restarts from the last
    /// acknowledged entry.
    fn invalidate_match_index(&mut self, keep_match: bool) {
        self.round.is_done = false;
        if self.matched > Index(0) && !keep_match {
            self.matched_before_restart = self.matched_before_restart.max(self.matched);
            self.next = self.matched.next();
            self.matched = Index(0);
        }
        self.restart_replication();
    }

    /// Discards all in-flight messages and resumes after the last acknowledged entry. If there is none yet, `next` is
    /// kept, since a rejection will correct it.
    pub(crate) fn restart_replication(&mut self) {
        let next = if self.matched == Index(0) {
            self.next
        } else {
            self.matched.next()
        };
        self.become_probe(next);
    }

    /// Switches to probe mode, starting at index `next`.
    pub(crate) fn become_probe(&mut self, next: Index) {
        self.mode = ReplicationMode::Probe {
            is_waiting: false,
            is_retry: false,
        };
        self.next = next.max(self.matched.next());
        self.inflight.clear();
        self.load = None;
    }

    /// Switches to pipelined replication, once the logs are known to match up to `matched`.
    pub(crate) fn become_replicate(&mut self) {
        self.mode = ReplicationMode::Replicate;
        self.inflight.clear();
        self.load = None;
    }

    /// Records that the peer has durably stored all entries up to `index`.
    pub(crate) fn acknowledge(&mut self, index: Index) {
        if index > self.matched {
            self.matched = index;
            self.inflight.release_up_to(index);
            self.wait.on_acknowledgement(self.inflight.bytes());
        }
        self.next = self.next.max(self.matched.next());
    }

    /// Updates the catch-up round of a learner after `matched` has changed.
    pub(crate) fn update_catch_up_round(&mut self, last: Index, now: u64, election_ticks: u32) {
        if self.round.is_done || self.matched < self.round.target {
            return;
        }
        let is_short = now.saturating_sub(self.round.started) <= u64::from(election_ticks);
        self.round = CatchUpRound {
            target: last,
            started: now,
            is_done: is_short,
        };
    }
}
