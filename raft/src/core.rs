//! State shared by all Raft roles: the log, term and vote, commit and applied indices, and the pending output for the
//! driver.

use std::collections::BTreeMap;

use bytes::Bytes;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::Rng;

use crate::config::Config;
use crate::conflict::LogConflict;
use crate::effects::{Effects, LoadRequest, LoadTarget, Persist, ReadOutcome};
use crate::entry::{Entry, EntryKind};
use crate::error::RejectionReason;
use crate::inflight::EntrySizeQueue;
use crate::injected_bugs::RaftBug;
use crate::input::LoadResult;
use crate::log::Log;
use crate::membership::{Configuration, MembershipHistory};
use crate::message::{Body, Message, Proposal, ProposalOutcome, Sender, SnapshotMeta};
use crate::read::ForwardedReads;
use crate::recovered_state::Identity;
use crate::replication::entries_match_log;
use crate::types::{
    Boot, Checksum, DiskSpaceLevel, EntryId, HardState, Incarnation, Index, LoadId, LogPosition, NodeId,
    ProposalId, ReadId, Term, Token,
};
use crate::writes::WriteTracker;

/// Largest accepted term and index. Correct nodes never reach it. Larger values in a message are rejected, because
/// incrementing them could overflow.
pub(crate) const TERM_AND_INDEX_MAX: u64 = u64::MAX / 2;

/// State shared by all Raft roles.
#[derive(Clone, Debug)]
pub(crate) struct Core {
    pub(crate) config: Config,
    pub(crate) identity: Identity,
    pub(crate) rng: ChaCha8Rng,
    /// Ticks since startup. The Raft core has no other clock.
    pub(crate) now: u64,

    /// Highest term seen.
    pub(crate) term: Term,
    /// The candidate for which this node voted in `term`.
    pub(crate) vote: Option<NodeId>,
    pub(crate) log: Log,
    pub(crate) writes: WriteTracker,
    pub(crate) memberships: MembershipHistory,

    /// Commit index. committed <= last; it may be ahead of what is durable on this node.
    pub(crate) committed: Index,
    /// Last entry passed to the state machine. applied <= applying <= min(committed, durable).
    pub(crate) applying: Index,
    /// Last entry confirmed as applied.
    pub(crate) applied: Index,
    /// Sizes of the entries in (applied, applying].
    pub(crate) unapplied: EntrySizeQueue,
    /// Set while the next entries to apply are being read from disk.
    pub(crate) apply_load: Option<LoadId>,
    /// After a disk read returns no usable entries to apply, such reads are paused until this tick.
    pub(crate) apply_paused_until: u64,

    /// Set while this node is suspect, that is, may have lost entries that it had acknowledged. Contains the boot
    /// number (restart counter) at which this was detected.
    pub(crate) suspicion: Option<Boot>,
    /// Sequence number of the disk write that clears the data loss flag.
    pub(crate) clear_suspicion_write: Option<Token>,
    /// Term and index of the last AppendEntries request that this node acknowledged.
    pub(crate) acknowledged: (Term, Index),
    /// Set if committed entries of this node are missing from the leader's log.
    pub(crate) conflict: Option<LogConflict>,
    /// Free space on this node's disk.
    pub(crate) space: DiskSpaceLevel,

    /// The newest complete snapshot file of this node.
    pub(crate) snapshot: Option<SnapshotMeta>,
    /// Set while the driver is creating a snapshot.
    pub(crate) pending_snapshot: Option<PendingSnapshot>,
    /// The snapshot being received or installed.
    pub(crate) receiving: Option<crate::snapshot_receive::IncomingSnapshot>,
    /// A pending log compaction, waiting for the checksum of the last compacted entry to be read from disk.
    pub(crate) pending_compaction: Option<(LoadId, EntryId)>,

    /// The latest known restart counter of each member. Replies sent before a member's latest restart are ignored. The
    /// counter is reset with each incarnation (data directory ID).
    pub(crate) boots: BTreeMap<NodeId, (Incarnation, Boot)>,
    /// Target index of a requested log compaction that is deferred because members still need some of the entries.
    pub(crate) deferred_compaction: Option<Index>,
    /// Maximum size of the log retained for lagging members.
    pub(crate) keep_bytes_max: u64,
    /// Highest log index replicated to all members, as last reported by the leader.
    pub(crate) min_match_index: Index,
    /// Purpose of each pending read from disk.
    pub(crate) loads: BTreeMap<LoadId, DiskReadPurpose>,
    pub(crate) next_load: LoadId,
    /// Proposals collected since the last `take_effects` call, to be forwarded to the leader together.
    pub(crate) forwards: Vec<Proposal>,
    /// Local reads that are waiting for a read index from the leader.
    pub(crate) forwarded_reads: ForwardedReads,

    /// Pending output (messages, writes, entries to apply) for the next `take_effects` call.
    pub(crate) out: Effects,
    /// The pending write batch, which accumulates changes until `take_effects` is called.
    pub(crate) next_write: Persist,
    /// Whether any input was processed since the last `take_effects` call.
    pub(crate) is_dirty: bool,
}

/// A snapshot that the driver is creating.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PendingSnapshot {
    /// Tick at which the snapshot was last requested.
    pub(crate) requested_at: u64,
    /// The applied index at the time of the request. The snapshot will end at this index or later.
    pub(crate) from: Index,
}

/// Purpose of a read from disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskReadPurpose {
    /// Committed entries to apply to the state machine.
    Apply,
    /// Log entries to replicate to this peer.
    Peer(NodeId),
    /// A snapshot chunk for this peer.
    Chunk(NodeId),
    /// The last entry that a compaction will remove, which is read to get its checksum.
    Compaction,
}

impl Core {
    pub(crate) fn id(&self) -> NodeId {
        self.identity.id
    }

    /// Returns whether a test has injected this bug.
    #[cfg(feature = "seeded-bugs")]
    pub(crate) fn is_bug_injected(&self, bug: RaftBug) -> bool {
        self.config.bug == Some(bug)
    }

    /// Always false without the feature `seeded-bugs`.
    #[cfg(not(feature = "seeded-bugs"))]
    #[inline]
    pub(crate) fn is_bug_injected(&self, _: RaftBug) -> bool {
        false
    }

    /// The current membership.
    pub(crate) fn configuration(&self) -> &Configuration {
        self.memberships.current()
    }

    /// Returns whether this node is a voter. Both its ID and its incarnation (data directory ID) must match, so that a
    /// node that has lost its data does not take the old voter's place (see `RaftBug::IncarnationIgnored`).
    pub(crate) fn is_voter(&self) -> bool {
        let configuration = self.configuration();
        configuration.is_voter(self.id())
            && configuration.member_incarnation(self.id()) == Some(self.identity.incarnation)
    }

    /// Returns whether the current membership removes this node as a voter and is not known to be committed. This node
    /// may then have the only log that can win an election, so it must lead once more to replicate that log to the
    /// others (Raft thesis §4.2.2). Its own vote does not count.
    fn is_removal_uncommitted(&self) -> bool {
        let index = self.memberships.current_entry_index();
        let before = self
            .memberships
            .configuration_at_index(index.prev())
            .filter(|_| index > self.committed);
        before.is_some_and(|before| {
            before.is_voter(self.id())
                && before.member_incarnation(self.id()) == Some(self.identity.incarnation)
        })
    }

    /// Returns whether this node is the only voter.
    pub(crate) fn is_sole_voter(&self) -> bool {
        let me = self.id();
        self.is_voter() && self.configuration().has_quorum(|id| id == me)
    }

    /// Returns whether this node may become a candidate.
    pub(crate) fn may_campaign(&self) -> bool {
        (self.is_voter() || self.is_removal_uncommitted()) && self.is_fit_to_lead()
    }

    /// Returns whether this node is a learner that denies a candidate the vote that it may need. The candidate then has a
    /// promotion that a later leader has overwritten, and only this node may have the entries to tell it so.
    pub(crate) fn blocks_election_as_learner(&self, candidate_last: EntryId) -> bool {
        self.configuration().is_learner(self.id())
            && !candidate_last.is_up_to_date_with(self.log.last())
            && self.is_fit_to_lead()
    }

    /// Returns whether this node could act as leader. It could not in three cases: a suspect node (one with possible
    /// data loss) may be missing entries that it helped to commit; a node that is installing a snapshot has no state to
    /// serve; and a node without disk space could not even append its no-op.
    fn is_fit_to_lead(&self) -> bool {
        self.suspicion.is_none()
            && !self.is_installing_snapshot()
            // A sole voter must lead even without disk space, because reads need a leader.
            && (self.space != DiskSpaceLevel::Critical || self.configuration().has_quorum(|id| id == self.id()))
            && self.term.0 < TERM_AND_INDEX_MAX
    }

    /// Picks a new randomized election timeout (Raft paper §5.2, thesis §3.4).
    pub(crate) fn random_election_timeout(&mut self) -> u32 {
        let ticks = self.config.election_ticks;
        ticks + self.rng.next_u32() % ticks
    }

    /// Number of terms before the current one that have added no entry to this node's log.
    pub(crate) fn failed_elections(&self) -> u64 {
        (self.term.0 - self.log.last().term.0).saturating_sub(1)
    }

    // --- messages -----------------------------------------------------------------------------

    pub(crate) fn build_message(&self, body: Body) -> Message {
        let sender = Sender {
            id: self.identity.id,
            incarnation: self.identity.incarnation,
            boot: self.identity.boot,
            suspicion: self.suspicion,
            space: self.space,
        };
        Message {
            sender,
            term: self.term,
            body,
        }
    }

    /// Sends a message without waiting for any disk write.
    pub(crate) fn send(&mut self, to: NodeId, body: Body) {
        let message = self.build_message(body);
        self.out.send.push((to, message));
    }

    /// Sends a message once the pending write batch and all earlier writes are durable.
    pub(crate) fn send_after_persist(&mut self, to: NodeId, body: Body) {
        let message = self.build_message(body);
        self.next_write.then_send.push((to, message));
    }

    /// Sends a reply in the current term. Receivers rely on that term, so the reply waits until the term and vote are
    /// durable, which is usually already the case.
    pub(crate) fn reply(&mut self, to: NodeId, body: Body) {
        if self.writes.is_vote_durable(self.term, self.vote) {
            self.send(to, body);
        } else {
            self.send_after_persist(to, body);
        }
    }

    pub(crate) fn emit_proposal_outcome(&mut self, id: ProposalId, result: Result<EntryId, RejectionReason>) {
        self.out.outcomes.push(ProposalOutcome { id, result });
    }

    pub(crate) fn emit_read_outcome(&mut self, id: ReadId, result: Result<Index, RejectionReason>) {
        self.out.reads.push(ReadOutcome { id, result });
    }

    pub(crate) fn request_disk_read(&mut self, purpose: DiskReadPurpose, target: LoadTarget) -> LoadId {
        let id = self.next_load;
        self.next_load = LoadId(id.0 + 1);
        self.loads.insert(id, purpose);
        self.out.load.push(LoadRequest { id, target });
        id
    }

    // --- Raft log -----------------------------------------------------------------------------

    /// Appends an entry created by this node as the leader.
    pub(crate) fn append_as_leader(&mut self, kind: EntryKind, payload: Bytes) -> EntryId {
        let entry = self.log.create_next_entry(self.term, kind, payload);
        let id = entry.id;
        self.append(entry);
        id
    }

    /// Appends an entry to the in-memory log and to the pending write batch.
    pub(crate) fn append(&mut self, entry: Entry) {
        self.next_write.entries.push(entry.clone());
        self.log.append(entry);
    }

    /// Activates the membership in the entry at `index`.
    pub(crate) fn activate_configuration(&mut self, index: Index, configuration: Configuration) {
        self.memberships.push(index, configuration);
        self.on_configuration_changed();
    }

    fn on_configuration_changed(&mut self) {
        let current = self.memberships.current();
        self.boots
            .retain(|id, (incarnation, _)| current.member_incarnation(*id) == Some(*incarnation));
        self.out.configuration = Some(self.configuration().clone());
    }

    /// Truncates the log at `from` (inclusive), in memory and on disk. Rolls back any truncated membership,
    /// and prevents pending writes from marking the removed entries as durable.
    pub(crate) fn truncate_from(&mut self, from: Index, previous: Checksum) {
        assert!(
            from > self.committed,
            "log truncation at index {from} would remove committed entry {}",
            self.committed
        );
        self.log.truncate_from(from, previous);
        if !self.is_bug_injected(RaftBug::ReplacedEntryMarkedDurable) {
            self.writes.truncate_from(from);
        }
        while self
            .next_write
            .entries
            .last()
            .is_some_and(|entry| entry.index() >= from)
        {
            self.next_write.entries.pop();
        }
        if from <= self.writes.last_submitted_index() {
            let earlier = self.next_write.truncate_from.unwrap_or(from);
            self.next_write.truncate_from = Some(earlier.min(from));
            self.writes.rewind_to(from.prev());
        }
        if !self.is_bug_injected(RaftBug::MembershipNotRolledBack) && self.memberships.truncate_from(from) {
            self.on_configuration_changed();
        }
    }

    /// Resets the log to start after a snapshot whose file is complete and durable.
    pub(crate) fn reset_to_snapshot(&mut self, meta: &SnapshotMeta) {
        // The snapshot includes the committed entries, so they stay durable. The reset discards uncommitted entries, so
        // they no longer count as durable.
        let promised = self.log.durable_index().min(self.committed);
        self.writes.truncate_from(self.committed.next());
        self.log.reset(
            LogPosition {
                id: meta.last,
                checksum: meta.checksum,
            },
            promised,
        );
        self.writes.rewind_to(meta.last.index);
        self.next_write.entries.clear();
        self.next_write.truncate_from = None;
        self.next_write.compact_to = None;
        self.next_write.reset_to = Some(meta.clone());
        self.committed = self.committed.max(meta.last.index);
        self.memberships
            .reset(meta.last.index, meta.configuration.clone());
        self.on_configuration_changed();
        self.pending_compaction = None;
    }

    /// Advances the commit index, which never decreases and never exceeds the log.
    pub(crate) fn advance_commit_index(&mut self, index: Index) {
        assert!(
            index <= self.log.last().index,
            "commit index {index} is beyond the last log index {}",
            self.log.last().index
        );
        self.committed = self.committed.max(index);
    }

    // --- end of an input batch ----------------------------------------------------------------

    /// Emits committed, locally durable entries for the state machine, up to the limit of unapplied bytes. More follow
    /// once the driver confirms that it has applied them.
    pub(crate) fn emit_committed_entries(&mut self) {
        if self.is_installing_snapshot() || self.apply_load.is_some() {
            return;
        }
        let durable = if self.is_bug_injected(RaftBug::AppliesBeforeSync) {
            self.log.last().index
        } else {
            self.log.durable_index()
        };
        let end = self.committed.min(durable);
        while self.applying < end {
            let Some(room) = self.remaining_apply_bytes() else {
                return;
            };
            let next = self.applying.next();
            match self.log.cached_entries(next, end.next(), room) {
                Some(entries) => self.emit_entries_to_apply(entries),
                None if self.now < self.apply_paused_until => return,
                None => {
                    let stop = self.log.first_cached_index().min(end.next());
                    let what = LoadTarget::Entries {
                        range: next..stop,
                        bytes_max: room,
                    };
                    self.apply_load = Some(self.request_disk_read(DiskReadPurpose::Apply, what));
                    return;
                }
            }
        }
    }

    /// Handles committed entries that were loaded from disk to be applied.
    pub(crate) fn on_entries_to_apply_loaded(&mut self, id: LoadId, loaded: LoadResult) {
        if self.apply_load != Some(id) {
            return;
        }
        self.apply_load = None;
        match loaded {
            LoadResult::Entries(entries)
                if !self.is_installing_snapshot()
                    && entries_match_log(self, self.applying.next(), &entries) =>
            {
                self.emit_entries_to_apply(entries);
            }
            // The entries read from disk do not match the log. The log reader reports such errors itself, so only
            // prevent an immediate retry.
            _ => self.apply_paused_until = self.now + 1,
        }
    }

    /// Remaining budget for entries to apply, in bytes; `None` if the limit is reached.
    fn remaining_apply_bytes(&self) -> Option<usize> {
        let room = self
            .config
            .unapplied_bytes_max
            .saturating_sub(self.unapplied.bytes());
        (room > 0 || self.unapplied.is_empty()).then_some(room)
    }

    pub(crate) fn emit_entries_to_apply(&mut self, entries: Vec<Entry>) {
        for entry in &entries {
            assert!(
                entry.index() == self.applying.next(),
                "applying {} then {}",
                self.applying,
                entry.index()
            );
            self.applying = entry.index();
            self.unapplied.push(entry.index(), entry.size_bytes());
        }
        if self.out.apply.is_empty() {
            self.out.apply = entries;
        } else {
            self.out.apply.extend(entries);
        }
    }

    /// Records that the driver has applied all entries up to `index`.
    pub(crate) fn on_applied(&mut self, index: Index) {
        assert!(
            index <= self.applying,
            "applied index {index} is beyond the last index passed to the state machine ({})",
            self.applying
        );
        if index > self.applied {
            self.applied = index;
            self.unapplied.release_up_to(index);
        }
    }

    /// Finalizes the pending write batch, if it has data to write or messages to send afterwards.
    pub(crate) fn finalize_write_batch(&mut self) {
        let promise = (self.term, self.vote);
        let is_promised = self.writes.is_vote_submitted(promise.0, promise.1);
        let is_log_touched = !self.next_write.entries.is_empty()
            || self.next_write.truncate_from.is_some()
            || self.next_write.reset_to.is_some()
            || self.next_write.compact_to.is_some();
        let is_empty = is_promised
            && !is_log_touched
            && self.next_write.chunk.is_none()
            && !self.next_write.raise_suspicion
            && !self.next_write.clear_suspicion
            && self.next_write.then_send.is_empty();
        if is_empty {
            return;
        }
        let mut persist = std::mem::take(&mut self.next_write);
        if !is_promised || is_log_touched {
            let commit = self.committed;
            persist.hard_state = Some(HardState {
                term: self.term,
                vote: self.vote,
                commit,
            });
        }
        persist.token = self
            .writes
            .submit((!is_promised).then_some(promise), self.log.last().index);
        assert!(
            self.out.persist.is_none(),
            "a Raft step must not issue two storage writes"
        );
        self.out.persist = Some(persist);
    }

    // --- compaction ---------------------------------------------------------------------------

    /// Compacts the log up to `limit`, except for entries that members may still need. While the log is short and the
    /// volume has free space, nothing is removed, so that a new member or a corrupt state machine can be restored from
    /// the log alone.
    ///
    /// If the checksum of the last removed entry is not in memory, it is read from disk first, since the next entry's
    /// checksum depends on it.
    pub(crate) fn compact(&mut self, limit: Index) {
        let limit = limit.min(self.applied).min(self.log.durable_index());
        if self.is_installing_snapshot()
            || self.pending_compaction.is_some()
            || limit <= self.log.compaction_point().id.index
        {
            return;
        }
        let retained = self.config.retained_bytes_max;
        let cut = if self.log.compaction_point().id.index > Index(0) || self.space != DiskSpaceLevel::Ample {
            let needed_by_none = limit.min(self.min_match_index);
            self.log.compaction_index(limit, retained).max(needed_by_none)
        } else {
            self.log.compaction_index(limit, retained + retained / 4)
        };
        if cut <= self.log.compaction_point().id.index {
            return;
        }
        let term = self
            .log
            .term(cut)
            .expect("the compaction index must be in the log");
        let id = EntryId { term, index: cut };
        match self.log.checksum(cut) {
            Some(checksum) => self.compact_log_to(LogPosition { id, checksum }),
            None => {
                let what = LoadTarget::Entries {
                    range: cut..cut.next(),
                    bytes_max: 1,
                };
                self.pending_compaction =
                    Some((self.request_disk_read(DiskReadPurpose::Compaction, what), id));
            }
        }
    }

    /// Continues a compaction after the last entry to be removed has been read from disk.
    pub(crate) fn on_compaction_entry_loaded(&mut self, id: LoadId, loaded: &LoadResult) {
        let Some((_, cut)) = self.pending_compaction.take_if(|cutting| cutting.0 == id) else {
            return;
        };
        let LoadResult::Entries(entries) = loaded else {
            return;
        };
        let Some(entry) = entries.first() else { return };
        let is_due = cut.index > self.log.compaction_point().id.index && !self.is_installing_snapshot();
        if is_due && entry.id == cut && self.log.contains_entry(cut) && entry.is_intact() {
            self.compact_log_to(LogPosition {
                id: cut,
                checksum: entry.checksum,
            });
        }
    }

    /// Removes all entries up to `base`.
    pub(crate) fn compact_log_to(&mut self, base: LogPosition) {
        assert!(
            base.id.index <= self.applied,
            "compaction at {} is beyond the applied index {}",
            base.id.index,
            self.applied
        );
        self.log.compact_to(base);
        self.memberships.compact_to(base.id.index);
        self.next_write.compact_to = Some(base);
        assert!(
            self.memberships.configuration_at_index(base.id.index).is_some(),
            "no cluster membership is recorded at the log compaction point"
        );
    }

    // --- memory -------------------------------------------------------------------------------

    /// Evicts durable entries that exceed the cache limit, or all durable entries if there are no other members to
    /// replicate to. Unapplied entries stay cached within the limit.
    pub(crate) fn evict_cached_entries(&mut self) {
        if self.configuration().members.len() <= 1 {
            self.log.evict_through_index(self.applying);
        }
        self.log.evict(self.config.cache_bytes_max);
    }

    // --- limits -------------------------------------------------------------------------------

    /// Returns whether an entry's payload exceeds `entry_bytes_max`.
    pub(crate) fn is_too_large(&self, payload: &Bytes) -> bool {
        payload.len() > self.config.entry_bytes_max
    }
}
