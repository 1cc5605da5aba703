//! Decides which entries to send to each peer (Raft paper §5.3, thesis §10.2).
//!
//! This runs once at the end of a batch of inputs, so that all its proposals share their messages. A peer is probed
//! until its match index is known. Then entries are pipelined, up to the limits of the in-flight window. A peer that
//! needs entries no longer in the log gets a snapshot.

use crate::core::{Core, DiskReadPurpose};
use crate::effects::LoadTarget;
use crate::entry::Entry;
use crate::input::LoadResult;
use crate::leader::Leader;
use crate::message::{AppendRequest, Body, HeartbeatReply};
use crate::progress::{Progress, ReplicationMode};
use crate::snapshot_send::OutgoingSnapshot;
use crate::types::{DiskSpaceLevel, EntryId, Index, LoadId, NodeId};

/// Maximum size of the entries in an AppendEntries request to a member whose disk is nearly full; the member enforces
/// it as well. Commands that free space are small. Larger commands wait until there is enough space.
pub(crate) const LOW_SPACE_BATCH_BYTES_MAX: usize = 64 << 10;

/// The next message to send to a peer.
enum ReplicationStep {
    /// Send nothing until the peer replies.
    Wait,
    /// There are no entries to send; only announce the commit index if it has advanced.
    Idle,
    /// Send a probe that checks whether the logs match before `next`.
    Probe,
    /// Send log entries.
    Entries,
    /// Send a snapshot, because the entries before `next` are no longer in the log.
    Snapshot,
}

impl Leader {
    /// Sends each peer the entries or snapshot chunks that it can currently receive.
    pub(crate) fn replicate(&mut self, core: &mut Core) {
        let ids: Vec<NodeId> = self.peers.keys().copied().collect();
        for id in ids {
            self.replicate_to_peer(core, id);
        }
    }

    fn replicate_to_peer(&mut self, core: &mut Core, id: NodeId) {
        let round = self.round;
        loop {
            let Some(peer) = self.peers.get_mut(&id) else {
                return;
            };
            match next_step(peer, core) {
                ReplicationStep::Wait => return,
                ReplicationStep::Idle => return announce_commit(core, id, peer, round),
                ReplicationStep::Probe => return send_probe(core, id, peer, round),
                ReplicationStep::Entries => {
                    if !send_entries(core, id, peer, round) {
                        return announce_commit(core, id, peer, round);
                    }
                }
                ReplicationStep::Snapshot => {
                    if !matches!(peer.mode, ReplicationMode::Snapshot(_)) {
                        peer.inflight.clear();
                        peer.load = None;
                        peer.mode = ReplicationMode::Snapshot(OutgoingSnapshot::new_boxed(
                            core.config.election_ticks,
                        ));
                    }
                    return self.send_snapshot(core, id);
                }
            }
        }
    }

    /// Handles a heartbeat reply. Any entry sent before that heartbeat and still unacknowledged may be lost (see
    /// `RaftBug::LostAppendNotResent`).
    ///
    /// A slow disk has the same symptom: the peer has received the entries and is waiting for the fsync. So the entries
    /// are not resent immediately. An empty AppendEntries request is sent instead, which the peer rejects if it is
    /// missing the entries, or acknowledges once they are durable.
    pub(crate) fn resume_replication(&mut self, core: &mut Core, from: NodeId, reply: HeartbeatReply) {
        let round = self.round;
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        match &mut peer.mode {
            ReplicationMode::Probe { is_waiting, is_retry } => {
                *is_retry |= *is_waiting;
                *is_waiting = false;
            }
            ReplicationMode::Replicate => {
                let is_unanswered = peer.next.prev() > peer.matched && reply.round > peer.sent_round;
                let is_quiet = core.now - peer.sent_at >= u64::from(core.config.heartbeat_ticks);
                if is_unanswered && is_quiet {
                    send_empty_append(core, from, peer, round);
                }
            }
            ReplicationMode::Snapshot(_) => {}
        }
    }

    pub(crate) fn on_append_rejected(&mut self, core: &mut Core, from: NodeId, asked: Index, hint: EntryId) {
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        // The peer has already acknowledged these entries, so this reply is stale.
        if asked <= peer.matched || asked >= peer.next {
            return;
        }
        match peer.mode {
            ReplicationMode::Probe { .. } if asked != peer.next.prev() => return,
            ReplicationMode::Snapshot(_) => return,
            ReplicationMode::Probe { .. } | ReplicationMode::Replicate => {}
        }
        let meets_at = if hint.index < core.log.compaction_point().id.index {
            hint.index
        } else {
            core.log.last_possible_match(hint).index
        };
        peer.become_probe(meets_at.next().min(asked));
    }

    /// Handles a possible message loss by treating all in-flight messages to the peer as lost.
    pub(crate) fn on_unreachable(&mut self, id: NodeId) {
        let Some(peer) = self.peers.get_mut(&id) else {
            return;
        };
        match &mut peer.mode {
            ReplicationMode::Probe { .. } => {}
            ReplicationMode::Replicate => peer.restart_replication(),
            ReplicationMode::Snapshot(sending) => sending.on_unreachable(),
        }
    }

    /// Handles entries that were loaded from disk to be sent to a peer.
    pub(crate) fn on_entries_loaded(
        &mut self,
        core: &mut Core,
        id: NodeId,
        load: LoadId,
        loaded: LoadResult,
    ) {
        let round = self.round;
        let Some(peer) = self.peers.get_mut(&id) else {
            return;
        };
        if peer.load != Some(load) {
            return;
        }
        peer.load = None;
        match loaded {
            LoadResult::Entries(entries)
                if entries_match_log(core, peer.next, &entries) && peer_has_space_for(peer, &entries[0]) =>
            {
                send_pipelined_entries(core, id, peer, entries, round);
            }
            // The entries were compacted in the meantime (then a snapshot follows), do not match the log, or are no
            // longer needed. Continue after the next heartbeat, so that a permanent failure does not cause a tight
            // loop.
            _ => {
                peer.become_probe(peer.next);
                peer.mode = ReplicationMode::Probe {
                    is_waiting: true,
                    is_retry: true,
                };
            }
        }
    }
}

fn next_step(peer: &Progress, core: &Core) -> ReplicationStep {
    let has_previous = core.log.term(peer.next.prev()).is_some();
    match &peer.mode {
        ReplicationMode::Snapshot(_) => ReplicationStep::Snapshot,
        ReplicationMode::Probe { is_waiting: true, .. } if has_previous => ReplicationStep::Wait,
        _ if !has_previous => ReplicationStep::Snapshot,
        ReplicationMode::Probe { .. } => ReplicationStep::Probe,
        ReplicationMode::Replicate => {
            let is_full = peer
                .inflight
                .is_full(core.config.inflight_count_max, core.config.inflight_bytes_max);
            let has_entries = peer.next <= core.log.last().index;
            let is_blocked = is_full
                || peer.load.is_some()
                || peer.space == DiskSpaceLevel::Critical
                || core
                    .log
                    .cached_entry(peer.next)
                    .is_some_and(|entry| !peer_has_space_for(peer, entry));
            if has_entries && !is_blocked {
                ReplicationStep::Entries
            } else {
                ReplicationStep::Idle
            }
        }
    }
}

/// Returns whether the peer's disk has enough space for the entry. Otherwise the peer would reject it after
/// each heartbeat, and a large entry would be sent ten times a second only to be rejected.
fn peer_has_space_for(peer: &Progress, entry: &Entry) -> bool {
    match peer.space {
        DiskSpaceLevel::Ample => true,
        DiskSpaceLevel::Low => entry.size_bytes() <= LOW_SPACE_BATCH_BYTES_MAX,
        DiskSpaceLevel::Critical => false,
    }
}

/// Maximum size of the entries in one AppendEntries request to this peer.
fn batch_bytes_max(peer: &Progress, core: &Core) -> usize {
    match peer.space {
        DiskSpaceLevel::Ample => core.config.append_bytes_max,
        DiskSpaceLevel::Low | DiskSpaceLevel::Critical => {
            core.config.append_bytes_max.min(LOW_SPACE_BATCH_BYTES_MAX)
        }
    }
}

/// Sends the next entries. Returns false if they must be read from disk first.
fn send_entries(core: &mut Core, id: NodeId, peer: &mut Progress, round: u64) -> bool {
    let end = core.log.last().index.next();
    let bytes_max = batch_bytes_max(peer, core);
    if let Some(entries) = core.log.cached_entries(peer.next, end, bytes_max) {
        send_pipelined_entries(core, id, peer, entries, round);
        return true;
    }
    let stop = core.log.first_cached_index().min(end);
    let what = LoadTarget::Entries {
        range: peer.next..stop,
        bytes_max,
    };
    peer.load = Some(core.request_disk_read(DiskReadPurpose::Peer(id), what));
    false
}

/// Sends entries starting at `next` to a peer in replicate mode.
fn send_pipelined_entries(core: &mut Core, id: NodeId, peer: &mut Progress, entries: Vec<Entry>, round: u64) {
    let last = entries
        .last()
        .map(Entry::index)
        .expect("an append batch must not be empty");
    let bytes = entries.iter().map(Entry::size_bytes).sum();
    send_append(core, id, peer, entries, round);
    peer.next = last.next();
    peer.inflight.push(last, bytes);
}

fn send_append(core: &mut Core, id: NodeId, peer: &mut Progress, entries: Vec<Entry>, round: u64) {
    let index = peer.next.prev();
    let term = core
        .log
        .term(index)
        .expect("the term of the entry before an append must be known");
    let commit = core.committed;
    peer.sent_commit = commit;
    peer.sent_round = round;
    peer.sent_at = core.now;
    peer.wait
        .on_request_sent(entries.iter().map(Entry::size_bytes).sum());
    core.send(
        id,
        Body::Append(AppendRequest {
            previous: EntryId { term, index },
            entries,
            commit,
        }),
    );
}

fn send_empty_append(core: &mut Core, id: NodeId, peer: &mut Progress, round: u64) {
    if core.log.term(peer.next.prev()).is_some() {
        send_append(core, id, peer, Vec::new(), round);
    }
}

/// Announces the commit index immediately, because followers serve new data as soon as they know that it is committed.
fn announce_commit(core: &mut Core, id: NodeId, peer: &mut Progress, round: u64) {
    if matches!(peer.mode, ReplicationMode::Replicate) && peer.sent_commit < core.committed {
        send_empty_append(core, id, peer, round);
    }
}

/// Probes whether the logs match up to `next`. Includes the first entries if they are in memory, so that the no-op of a
/// new leader needs no second round trip.
fn send_probe(core: &mut Core, id: NodeId, peer: &mut Progress, round: u64) {
    let ReplicationMode::Probe { is_retry, .. } = peer.mode else {
        return;
    };
    let end = core.log.last().index.next();
    let has_room = core
        .log
        .cached_entry(peer.next)
        .is_some_and(|entry| peer_has_space_for(peer, entry));
    let entries = if is_retry || !has_room {
        None
    } else {
        core.log
            .cached_entries(peer.next, end, batch_bytes_max(peer, core))
    };
    send_append(core, id, peer, entries.unwrap_or_default(), round);
    peer.mode = ReplicationMode::Probe {
        is_waiting: true,
        is_retry,
    };
}

/// Returns whether entries read from disk match the log starting at `from`: they must be intact, checksum-chained, and
/// have the expected terms. The log may have changed since the read was requested, and the disk may return wrong data.
pub(crate) fn entries_match_log(core: &Core, from: Index, entries: &[Entry]) -> bool {
    if entries.is_empty() {
        return false;
    }
    let mut previous = core.log.checksum(from.prev());
    for (expected, entry) in (from.0..).zip(entries) {
        let is_next = entry.index() == Index(expected) && previous.is_none_or(|it| it == entry.previous);
        if !is_next || !core.log.contains_entry(entry.id) || !entry.is_intact() {
            return false;
        }
        previous = Some(entry.checksum);
    }
    true
}
