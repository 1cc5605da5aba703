//! Receiving a snapshot and resetting the log to it.
//!
//! The steps must happen in this order (see `RaftBug::LogResetAtFirstChunk`):
//!
//! 1. The chunks are written in order. Each is acknowledged once it is durable.
//! 2. When the last chunk is durable, the file is complete. Only then is the log reset (`Persist::reset_to`).
//! 3. When that is durable, the state machine loads the file ([`crate::SnapshotTask::Install`]).
//! 4. Then the leader is notified, and the node resumes applying entries.
//!
//! If the log were reset earlier, a crash could leave a log that starts after a snapshot which this node does not have.
//! At any step, the log may have caught up with the snapshot. The log is then kept: entries that match the leader's
//! must never be discarded, because other nodes may rely on them (paper §7).

use bytes::{Bytes, BytesMut};

use crate::core::Core;
use crate::effects::{ChunkWrite, SnapshotTask};
use crate::injected_bugs::RaftBug;
use crate::message::{AppendReply, Body, SnapshotChunk, SnapshotMeta, SnapshotReply};
use crate::types::{DiskSpaceLevel, NodeId, Token};

/// A snapshot being received or installed.
#[derive(Clone, Debug)]
pub(crate) struct IncomingSnapshot {
    meta: SnapshotMeta,
    /// All snapshot data before this offset was submitted for writing.
    received: u64,
    stage: InstallStage,
}

/// Progress of a snapshot installation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum InstallStage {
    /// Waiting for more chunks.
    ReceivingChunks,
    /// The last chunk is being written.
    Completing(Token),
    /// The reset of the log to the snapshot is being written to disk.
    Resetting(Token),
    /// The state machine is loading the snapshot file.
    Installing,
}

impl Core {
    /// Returns whether the log was reset to a snapshot that the state machine has not loaded yet.
    pub(crate) fn is_installing_snapshot(&self) -> bool {
        self.receiving.as_ref().is_some_and(|receiving| {
            matches!(
                receiving.stage,
                InstallStage::Resetting(_) | InstallStage::Installing
            )
        })
    }

    /// Handles a snapshot chunk from the current leader.
    pub(crate) fn on_snapshot_chunk(&mut self, from: NodeId, chunk: SnapshotChunk) {
        // Ignore invalid chunks. A leader's snapshot cannot end with an entry from a term later than the leader's own.
        if !is_valid_chunk(&chunk) || chunk.meta.last.term > self.term {
            return;
        }
        // Do not install a snapshot over conflicting committed entries, which may be the only copy of acknowledged
        // writes.
        if self.detect_snapshot_conflict(from, &chunk.meta) || self.conflict.is_some() {
            return;
        }
        if self.log_covers_snapshot(&chunk.meta) {
            self.reply_snapshot_installed(from, &chunk.meta);
            return;
        }
        if self.is_installing_snapshot() {
            self.reply_snapshot_installing(from, &chunk);
            return;
        }
        if self.space == DiskSpaceLevel::Critical {
            self.reply(from, Body::AppendReply(AppendReply::NoSpace));
            return;
        }
        if self
            .receiving
            .as_ref()
            .is_none_or(|receiving| receiving.meta != chunk.meta)
        {
            self.receiving = Some(IncomingSnapshot {
                meta: chunk.meta.clone(),
                received: 0,
                stage: InstallStage::ReceivingChunks,
            });
        }
        let chunk_offset = Some(chunk.offset);
        self.accept_chunk(chunk);
        let Some(receiving) = &self.receiving else { return };
        let reply = SnapshotReply {
            last: receiving.meta.last,
            next_offset: receiving.received,
            chunk_offset,
            installed: None,
        };
        if self.writes.is_idle() && self.next_write.chunk.is_none() {
            self.reply(from, Body::SnapshotReply(reply));
        } else {
            self.send_after_persist(from, Body::SnapshotReply(reply));
        }
    }

    /// Confirms to the leader that the snapshot file is complete and being installed. If the chunk belongs to a
    /// different snapshot, no reply is sent, and the leader retries.
    fn reply_snapshot_installing(&mut self, to: NodeId, chunk: &SnapshotChunk) {
        if self
            .receiving
            .as_ref()
            .is_some_and(|receiving| receiving.meta == chunk.meta)
        {
            let reply = SnapshotReply {
                last: chunk.meta.last,
                next_offset: chunk.meta.size_bytes,
                chunk_offset: Some(chunk.offset),
                installed: None,
            };
            self.reply(to, Body::SnapshotReply(reply));
        }
    }

    /// Writes a snapshot chunk if it starts at the expected offset.
    fn accept_chunk(&mut self, chunk: SnapshotChunk) {
        let token = self.writes.next_token();
        let is_reset_early = self.is_bug_injected(RaftBug::LogResetAtFirstChunk);
        let Some(receiving) = &mut self.receiving else {
            return;
        };
        if receiving.stage != InstallStage::ReceivingChunks
            || chunk.data.is_empty()
            || chunk.offset != receiving.received
        {
            return;
        }
        receiving.received += chunk.data.len() as u64;
        let last = receiving.received == chunk.meta.size_bytes;
        if last {
            receiving.stage = InstallStage::Completing(token);
        }
        let (offset, data) = match self.next_write.chunk.take() {
            // Two consecutive chunks in one batch of inputs are combined into one write.
            Some(earlier) if earlier.meta == chunk.meta && chunk.offset > 0 => {
                (earlier.offset, concat_bytes(&earlier.data, &chunk.data))
            }
            _ => (chunk.offset, chunk.data),
        };
        let meta = chunk.meta;
        self.next_write.chunk = Some(ChunkWrite {
            meta: meta.clone(),
            offset,
            data,
            last,
        });
        if is_reset_early {
            self.reset_to_snapshot(&meta);
            if let Some(receiving) = &mut self.receiving {
                receiving.stage = InstallStage::Resetting(token);
            }
        }
    }

    /// Continues the snapshot installation once the disk write that it is waiting for is durable.
    pub(crate) fn advance_install(&mut self) {
        let Some(receiving) = &self.receiving else { return };
        match receiving.stage {
            InstallStage::Completing(token) if self.writes.is_durable(token) => self.reset_log_to_snapshot(),
            InstallStage::Resetting(token) if self.writes.is_durable(token) => {
                let meta = receiving.meta.clone();
                self.set_install_stage(InstallStage::Installing);
                self.pending_snapshot = None;
                self.out.snapshot = Some(SnapshotTask::Install(meta));
            }
            _ => {}
        }
    }

    fn reset_log_to_snapshot(&mut self) {
        let Some(receiving) = &self.receiving else { return };
        let meta = receiving.meta.clone();
        self.snapshot = Some(meta.clone());
        if self.log_covers_snapshot(&meta) {
            self.receiving = None;
            return;
        }
        let token = self.writes.next_token();
        self.reset_to_snapshot(&meta);
        self.set_install_stage(InstallStage::Resetting(token));
    }

    /// Discards a corrupt snapshot file. The leader gets no reply to the last chunk, resends it, learns that this node
    /// has stored no chunks, and restarts the transfer.
    pub(crate) fn on_snapshot_rejected(&mut self, meta: &SnapshotMeta) {
        let is_received = |receiving: &IncomingSnapshot| {
            receiving.meta == *meta
                && matches!(
                    receiving.stage,
                    InstallStage::ReceivingChunks | InstallStage::Completing(_)
                )
        };
        if self.receiving.as_ref().is_some_and(is_received) {
            self.receiving = None;
        }
    }

    /// Handles a snapshot that the state machine has loaded. Returns true if it is the expected one.
    pub(crate) fn on_snapshot_loaded(&mut self, meta: &SnapshotMeta) -> bool {
        let is_awaited = self
            .receiving
            .as_ref()
            .is_some_and(|receiving| receiving.stage == InstallStage::Installing && receiving.meta == *meta);
        if !is_awaited {
            return false;
        }
        self.receiving = None;
        self.applying = meta.last.index;
        self.applied = meta.last.index;
        self.unapplied.clear();
        self.apply_load = None;
        true
    }

    /// Returns whether the last entry of the snapshot is already committed or in the local log. False while a snapshot
    /// is being installed.
    fn log_covers_snapshot(&self, meta: &SnapshotMeta) -> bool {
        if self.is_installing_snapshot() {
            return false;
        }
        meta.last.index <= self.committed || self.log.contains_entry(meta.last)
    }

    /// Reports the snapshot as installed. This is an acknowledgement, so it is sent after all writes so far are
    /// durable.
    pub(crate) fn reply_snapshot_installed(&mut self, to: NodeId, meta: &SnapshotMeta) {
        // A snapshot only contains committed entries, so a log that contains its last entry is committed up to there.
        if self.log.contains_entry(meta.last) {
            self.advance_commit_index(meta.last.index);
        }
        let index = meta.last.index;
        let reply = SnapshotReply {
            last: meta.last,
            next_offset: meta.size_bytes,
            chunk_offset: None,
            installed: Some(index),
        };
        if index <= self.log.durable_index() {
            self.reply(to, Body::SnapshotReply(reply));
        } else {
            self.send_after_persist(to, Body::SnapshotReply(reply));
        }
    }

    fn set_install_stage(&mut self, stage: InstallStage) {
        if let Some(receiving) = &mut self.receiving {
            receiving.stage = stage;
        }
    }
}

/// Returns whether the fields of a chunk are consistent.
fn is_valid_chunk(chunk: &SnapshotChunk) -> bool {
    let end = chunk.offset.checked_add(chunk.data.len() as u64);
    let fits = end.is_some_and(|end| end <= chunk.meta.size_bytes);
    let is_plausible = chunk.meta.last.index.0 > 0
        && chunk.meta.last.index.0 < crate::core::TERM_AND_INDEX_MAX
        && chunk.meta.configuration.is_well_formed();
    fits && is_plausible && chunk.checksum == crc32fast::hash(&chunk.data)
}

fn concat_bytes(first: &Bytes, second: &Bytes) -> Bytes {
    let mut both = BytesMut::with_capacity(first.len() + second.len());
    both.extend_from_slice(first);
    both.extend_from_slice(second);
    both.freeze()
}
