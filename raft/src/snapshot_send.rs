//! Sending a snapshot to a peer that needs entries no longer in the log (paper §7).
//!
//! The leader first sends an empty chunk to query the peer's progress, and then keeps a few chunks in flight. The peer
//! accepts chunks only in order, and rejects others with the offset at which to resume. A missing reply does not prove
//! a loss, because a chunk can take seconds on a slow link, and the installation can take even longer. So the leader
//! sends another empty chunk after those in flight, and resends only the chunks that the reply shows to be missing.

use crate::core::{Core, DiskReadPurpose, PendingSnapshot};
use crate::effects::{LoadTarget, SnapshotTask};
use crate::injected_bugs::RaftBug;
use crate::input::LoadResult;
use crate::leader::Leader;
use crate::message::{Body, SnapshotChunk, SnapshotMeta, SnapshotReply};
use crate::progress::{Progress, ReplicationMode};
use crate::types::{DiskSpaceLevel, Index, LoadId, NodeId};

/// Progress of a snapshot being sent to a peer.
#[derive(Clone, Debug)]
pub(crate) struct OutgoingSnapshot {
    /// The snapshot being sent; `None` while no snapshot is recent enough for log replication to continue from it.
    meta: Option<SnapshotMeta>,
    /// The peer has written all snapshot data before this offset.
    acked: u64,
    /// All snapshot data before this offset was sent. acked <= sent.
    sent: u64,
    /// Whether the peer was asked for its snapshot offset since the transfer began, or since the last possible message
    /// loss.
    is_query_sent: bool,
    /// Whether the peer has replied at least once.
    has_replied: bool,
    /// Ticks since the last reply about this snapshot.
    idle: u32,
    /// Ticks without a reply after which the peer is asked again for its snapshot offset.
    query_timeout_ticks: u32,
    /// The offset to which `sent` was last rewound. A second rejection because of the same missing chunk is ignored.
    rewound: Option<u64>,
}

impl OutgoingSnapshot {
    pub(crate) fn new_boxed(election_ticks: u32) -> Box<OutgoingSnapshot> {
        Box::new(OutgoingSnapshot {
            meta: None,
            acked: 0,
            sent: 0,
            is_query_sent: false,
            has_replied: false,
            idle: 0,
            query_timeout_ticks: election_ticks,
            rewound: None,
        })
    }

    pub(crate) fn meta(&self) -> Option<&SnapshotMeta> {
        self.meta.as_ref()
    }

    /// Schedules a query for the peer's snapshot offset, because chunks or replies may be lost.
    fn schedule_progress_query(&mut self) {
        self.is_query_sent = false;
        self.idle = 0;
        self.rewound = None;
    }

    /// Handles a possible loss of in-flight chunks, which would then never get a reply.
    pub(crate) fn on_unreachable(&mut self) {
        self.schedule_progress_query();
    }

    /// Returns whether the reply proves that an earlier chunk was lost.
    fn reply_shows_lost_chunk(&self, reply: &SnapshotReply) -> bool {
        let asked = reply.chunk_offset.unwrap_or(self.sent);
        reply.next_offset < asked.min(self.sent) && self.rewound != Some(reply.next_offset)
    }

    fn size(&self) -> u64 {
        self.meta.as_ref().map_or(0, |meta| meta.size_bytes)
    }
}

impl Core {
    /// Returns a snapshot from which log replication can continue. If there is none, requests one and returns `None`.
    fn usable_snapshot(&mut self) -> Option<SnapshotMeta> {
        let base = self.log.compaction_point().id.index;
        if let Some(meta) = &self.snapshot
            && meta.last.index >= base
            && self.log.contains_entry(meta.last)
        {
            return Some(meta.clone());
        }
        let timeout = u64::from(self.config.election_ticks) * SNAPSHOT_RETRY_ELECTION_TIMEOUTS;
        if self
            .pending_snapshot
            .is_none_or(|making| self.now - making.requested_at >= timeout)
        {
            let (requested_at, from) = (self.now, self.applied);
            let first = self
                .pending_snapshot
                .unwrap_or(PendingSnapshot { requested_at, from });
            self.pending_snapshot = Some(PendingSnapshot {
                requested_at,
                ..first
            });
            self.out.snapshot = Some(SnapshotTask::Create { at_least: base });
        }
        None
    }

    /// Handles the driver's result of creating a snapshot; `None` on failure.
    pub(crate) fn on_snapshot_created(&mut self, created: Option<SnapshotMeta>) {
        let Some(meta) = created else {
            // Delay the next snapshot request, because the cause of the failure probably still exists.
            let requested_at = self.now;
            self.pending_snapshot = self.pending_snapshot.map(|making| PendingSnapshot {
                requested_at,
                ..making
            });
            return;
        };
        self.pending_snapshot = None;
        assert!(
            meta.last.index <= self.applying,
            "snapshot index {} is beyond the last index passed to the state machine ({})",
            meta.last.index,
            self.applying
        );
        if let Some(configuration) = self.memberships.configuration_at_index(meta.last.index)
            && meta.last.index >= self.log.compaction_point().id.index
        {
            assert!(
                self.log.contains_entry(meta.last),
                "the last entry of the snapshot is not in the log"
            );
            assert!(
                *configuration == meta.configuration,
                "the snapshot's membership differs from the membership in the log"
            );
        }
        if self
            .snapshot
            .as_ref()
            .is_none_or(|old| old.last.index <= meta.last.index)
        {
            self.snapshot = Some(meta);
        }
    }
}

/// Number of election timeouts after which a snapshot that has not been created yet is requested again.
const SNAPSHOT_RETRY_ELECTION_TIMEOUTS: u64 = 4;

/// Maximum time without a reply, in election timeouts, after which a peer's progress is queried again.
const PROGRESS_QUERY_ELECTION_TIMEOUTS: u32 = 20;

/// Number of election timeouts for which entries are retained for an unresponsive member.
const UNRESPONSIVE_ELECTION_TIMEOUTS: u32 = 20;

impl Leader {
    /// Sends the next chunks to a peer in snapshot mode.
    pub(crate) fn send_snapshot(&mut self, core: &mut Core, id: NodeId) {
        let Some(peer) = self.peers.get_mut(&id) else {
            return;
        };
        let ReplicationMode::Snapshot(sending) = &mut peer.mode else {
            return;
        };
        let sending = &mut **sending;
        if sending.meta.is_none() {
            sending.meta = core.usable_snapshot();
        }
        let Some(meta) = &sending.meta else { return };
        if !sending.is_query_sent {
            sending.is_query_sent = true;
            let chunk = SnapshotChunk {
                meta: meta.clone(),
                offset: sending.sent,
                data: bytes::Bytes::new(),
                checksum: crc32fast::hash(&[]),
            };
            core.send(id, Body::Snapshot(chunk));
        }
        if !sending.has_replied {
            return;
        }
        let chunk_bytes = core.config.chunk_bytes_max.max(1);
        let in_flight = (sending.sent - sending.acked).div_ceil(chunk_bytes as u64);
        let is_full = in_flight >= core.config.chunk_inflight_max.max(1) as u64;
        if is_full
            || sending.sent >= meta.size_bytes
            || peer.load.is_some()
            || peer.space == DiskSpaceLevel::Critical
        {
            return;
        }
        // Only one chunk is read at a time, because chunks must be sent in order.
        let what = LoadTarget::Chunk {
            meta: meta.clone(),
            offset: sending.sent,
            bytes_max: chunk_bytes,
        };
        peer.load = Some(core.request_disk_read(DiskReadPurpose::Chunk(id), what));
    }

    /// Handles a snapshot chunk that was loaded from disk to be sent to a peer.
    pub(crate) fn on_chunk_loaded(&mut self, core: &mut Core, id: NodeId, load: LoadId, loaded: LoadResult) {
        let Some(peer) = self.peers.get_mut(&id) else {
            return;
        };
        if peer.load != Some(load) {
            return;
        }
        peer.load = None;
        let ReplicationMode::Snapshot(sending) = &mut peer.mode else {
            return;
        };
        let Some(meta) = sending.meta.clone() else { return };
        let rest = meta.size_bytes - sending.sent;
        match loaded {
            LoadResult::Chunk(data) if !data.is_empty() && data.len() as u64 <= rest => {
                let offset = sending.sent;
                sending.sent += data.len() as u64;
                let checksum = crc32fast::hash(&data);
                core.send(
                    id,
                    Body::Snapshot(SnapshotChunk {
                        meta,
                        offset,
                        data,
                        checksum,
                    }),
                );
            }
            _ => {
                // The snapshot file was replaced. Use the newer snapshot, or request one.
                if core.snapshot.as_ref() == Some(&meta) {
                    core.snapshot = None;
                }
                peer.mode =
                    ReplicationMode::Snapshot(OutgoingSnapshot::new_boxed(core.config.election_ticks));
            }
        }
    }

    pub(crate) fn on_snapshot_reply(&mut self, core: &mut Core, from: NodeId, reply: SnapshotReply) {
        let last = core.log.last().index;
        let Some(peer) = self.peers.get_mut(&from) else {
            return;
        };
        let ReplicationMode::Snapshot(sending) = &mut peer.mode else {
            return;
        };
        if sending.meta.as_ref().is_none_or(|meta| meta.last != reply.last) {
            return;
        }
        sending.idle = 0;
        if let Some(index) = reply.installed {
            if index <= last {
                resume_after_snapshot(peer, index);
                self.on_match_index_changed(core, from);
            }
            return;
        }
        if reply.next_offset > sending.size() {
            return;
        }
        if reply.next_offset > sending.acked && reply.next_offset <= sending.sent {
            sending.acked = reply.next_offset;
        }
        let is_first = !sending.has_replied;
        let is_lost = sending.reply_shows_lost_chunk(&reply);
        // After `sent` was rewound, an earlier copy of the next chunk can still arrive. The peer is then ahead of
        // `sent`.
        let is_ahead = reply.next_offset > sending.sent;
        if is_first || is_lost || is_ahead {
            // `sent` is rewound once per lost chunk. The chunks after it are rejected as well, with the same offset.
            sending.rewound = (is_lost && !is_first).then_some(reply.next_offset);
            sending.has_replied = true;
            sending.acked = reply.next_offset;
            sending.sent = reply.next_offset;
            peer.load = None;
        }
    }

    /// Queries the progress of peers that have not replied for a long time, since chunks or replies may be lost
    /// silently.
    pub(crate) fn tick_snapshots(&mut self, core: &Core) {
        let patience_max = core.config.election_ticks * PROGRESS_QUERY_ELECTION_TIMEOUTS;
        for peer in self.peers.values_mut() {
            let ReplicationMode::Snapshot(sending) = &mut peer.mode else {
                continue;
            };
            sending.idle += 1;
            if sending.idle >= sending.query_timeout_ticks {
                sending.schedule_progress_query();
                if sending.has_replied {
                    sending.query_timeout_ticks = (2 * sending.query_timeout_ticks).min(patience_max);
                }
            }
        }
    }

    /// Limits a compaction to entries that no member still needs. Entries are retained for a member that is receiving a
    /// snapshot, waiting for one, or catching up after one. Otherwise, under continuous writes, the entries after a
    /// snapshot would be compacted before it is installed, and the member would need one snapshot after another. This
    /// node's free disk space limits how much is retained; beyond that limit, the member starts again with a newer
    /// snapshot.
    pub(crate) fn compaction_limit(&mut self, core: &Core, wanted: Index) -> Index {
        let mut limit = wanted;
        if core.space == DiskSpaceLevel::Ample {
            let needed = self
                .peers
                .values()
                .filter_map(|peer| required_log_start(peer, core))
                .min();
            limit = needed
                .map_or(wanted, |needed| wanted.min(needed))
                .max(core.log.index_retaining_bytes(core.keep_bytes_max))
                .min(wanted);
        }
        for peer in self.peers.values_mut() {
            if let ReplicationMode::Snapshot(sending) = &peer.mode
                && sending.meta().is_some_and(|meta| meta.last.index < limit)
            {
                peer.load = None;
                peer.mode =
                    ReplicationMode::Snapshot(OutgoingSnapshot::new_boxed(core.config.election_ticks));
            }
        }
        limit
    }
}

/// The index after which a member still needs the log. `None` if the member has been unresponsive for too long, or if
/// the leader does not know this index yet.
fn required_log_start(peer: &Progress, core: &Core) -> Option<Index> {
    if !peer.is_active(
        core.now,
        core.config.election_ticks * UNRESPONSIVE_ELECTION_TIMEOUTS,
    ) {
        return None;
    }
    match &peer.mode {
        ReplicationMode::Snapshot(_) if core.is_bug_injected(RaftBug::CompactsDuringSnapshotInstall) => None,
        ReplicationMode::Snapshot(sending) => match sending.meta() {
            Some(meta) => Some(meta.last.index),
            None => core.pending_snapshot.map(|making| making.from),
        },
        ReplicationMode::Probe { .. } | ReplicationMode::Replicate => {
            (peer.matched > Index(0)).then_some(peer.matched)
        }
    }
}

/// Resumes log replication for a peer that has installed the snapshot or does not need it.
fn resume_after_snapshot(peer: &mut Progress, index: Index) {
    peer.acknowledge(index);
    peer.become_probe(index.next());
}
