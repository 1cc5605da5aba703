//! The simulated disk of a node: log, log checkpoint (the recorded vote and fsync position), snapshots and state
//! tables. It follows the durability and recovery rules of the `storage` crate.
//!
//! Write requests wait in a queue, several are merged into one write, and the write is synced some time
//! later. After a crash in between, the write may or may not be on disk (the scanner drops a torn last batch
//! entirely, so a prefix of the queue survives), and so may the update of the fsync position that follows it.
//! A failed sync may leave the write visible in the page cache but missing from stable storage. Bit rot
//! truncates the log; either the scan detects it, or the recorded fsync position reveals it.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use raft::{
    Boot, Configuration, Entry, EntryId, EntryKind, HardState, Identity, Index, LoadResult, LogPosition,
    Persist, RecoveredState, SnapshotMeta,
};

use super::bug::SimBug;
use super::rng::SeededRng;
use super::state_machine::{StateMachine, decode_configuration};

/// A simulated log: its compaction point and the entries after it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    pub(crate) base: LogPosition,
    pub(crate) entries: VecDeque<Entry>,
}

impl Log {
    pub(crate) fn last(&self) -> LogPosition {
        match self.entries.back() {
            Some(entry) => LogPosition {
                id: entry.id,
                checksum: entry.checksum,
            },
            None => self.base,
        }
    }

    pub(crate) fn get(&self, index: Index) -> Option<&Entry> {
        let offset = index.0.checked_sub(self.base.id.index.0 + 1)?;
        self.entries.get(offset as usize)
    }

    /// Returns the ID and checksum of the entry at `index`, which may be the compaction point.
    pub(crate) fn position_at_index(&self, index: Index) -> Option<LogPosition> {
        if index == self.base.id.index {
            return Some(self.base);
        }
        self.get(index).map(|entry| LogPosition {
            id: entry.id,
            checksum: entry.checksum,
        })
    }

    fn truncate_from(&mut self, index: Index) {
        assert!(
            index > self.base.id.index,
            "truncation at {index} reaches the base {:?}",
            self.base.id
        );
        self.entries
            .truncate((index.0 - self.base.id.index.0 - 1) as usize);
    }

    fn append(&mut self, entry: &Entry) {
        let last = self.last();
        assert!(
            entry.id.index == last.id.index.next(),
            "gap: {:?} after {:?}",
            entry.id,
            last.id
        );
        assert!(
            entry.previous == last.checksum,
            "the chain breaks at {:?}",
            entry.id
        );
        assert!(
            entry.is_intact(),
            "entry {:?} does not match its checksum",
            entry.id
        );
        self.entries.push_back(entry.clone());
    }

    fn compact_to(&mut self, base: LogPosition) {
        if base.id.index <= self.base.id.index {
            return;
        }
        let here = self.position_at_index(base.id.index);
        assert!(
            here == Some(base),
            "the log is cut at {base:?} but holds {here:?} there"
        );
        self.entries
            .drain(..(base.id.index.0 - self.base.id.index.0) as usize);
        self.base = base;
    }
}

/// The file next to the log that records the vote and the last fsynced entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct LogCheckpoint {
    /// Term and vote; its `commit` is not used.
    pub(crate) hard_state: HardState,
    /// Last entry known to be synced. Never beyond the end of the durable log.
    pub(crate) synced: EntryId,
    /// Last entry of the snapshot to which the log is about to be reset. The snapshot file is complete.
    pub(crate) resetting: Option<EntryId>,
    pub(crate) boot: Boot,
    pub(crate) suspicion: Option<Boot>,
}

/// A snapshot file.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotFile {
    pub(crate) meta: SnapshotMeta,
    pub(crate) bytes: Bytes,
}

/// A write that is being synced.
#[derive(Clone, Copy, Debug)]
struct InflightWrite {
    /// Number of queued write requests that this sync covers.
    count: usize,
    fails: bool,
}

/// Result of a completed sync, which the simulation reports to the invariant checker.
pub(crate) enum SyncCompletion {
    /// These write requests are now durable, in order.
    Done(Vec<Persist>),
    /// The sync failed. No further write becomes durable until the process restarts.
    Failed {
        /// The write remains visible in the page cache.
        cached: bool,
    },
}

/// Result of opening the disk.
pub(crate) struct OpenedDisk {
    pub(crate) identity: Identity,
    pub(crate) recovered: RecoveredState,
    /// Whether opening the disk revealed possible data loss, which made the node suspect.
    pub(crate) newly_suspect: bool,
}

/// One node's disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disk {
    /// The log as visible to reads, including unsynced data in the page cache.
    pub(crate) log: Log,
    hard_state: HardState,
    /// The membership at the compaction point; empty when none is known.
    base_configuration: Arc<Configuration>,
    pub(crate) mark: LogCheckpoint,
    pub(crate) snapshot: Option<SnapshotFile>,
    partial: Option<(SnapshotMeta, Vec<u8>)>,
    /// The state tables as visible to reads, including unsynced changes in the page cache.
    pub(crate) machine: StateMachine,
    /// The state tables that are guaranteed to survive a power cut.
    pub(crate) machine_synced: StateMachine,
    queue: VecDeque<Persist>,
    inflight_write: Option<InflightWrite>,
    /// Set after a failed sync. No later write is synced until the process restarts.
    pub(crate) poisoned: bool,
    /// Contents of stable storage, if it lags behind the page cache after a failed sync.
    stable_storage: Option<Box<StableStorage>>,
    /// Whether the WAL scan at startup will find a gap in the log.
    scanned_damage: bool,
    /// Whether corruption was injected, which justifies a report of possible data loss.
    pub(crate) damaged: bool,
    /// Last log entry before a truncation that left no evidence on this disk.
    last_before_loss: Option<EntryId>,
    /// Whether the write being completed marks this node as suspect (possible data loss). Messages that
    /// waited for this write were created before the node became suspect.
    pub(crate) is_raising_suspicion: bool,
    /// The previous snapshot, kept until the newest one is synced ([`SimBug::ResetBeforeSnapshot`]).
    previous_snapshot: Option<Option<SnapshotFile>>,
    bug: Option<SimBug>,
    /// Whether a node already flagged for possible data loss records its current restart counter when it loses more
    /// data. Without this, the leader must discard a flagged node's acknowledgements after every restart.
    pub(crate) renews_suspicion: bool,
}

#[derive(Clone, Debug)]
struct StableStorage {
    log: Log,
    hard_state: HardState,
    base_configuration: Arc<Configuration>,
    /// Whether later writes were synced after the lost write, so that the WAL scan at startup finds valid batches after
    /// a gap.
    later_writes: bool,
}

impl Disk {
    /// An empty data directory.
    pub(crate) fn empty(bug: Option<SimBug>) -> Disk {
        Disk {
            bug,
            ..Disk::default()
        }
    }

    /// The disk of a bootstrap node: configuration entry 1 in term 1, with its recorded fsync position.
    pub(crate) fn for_bootstrap_node(entry: &Entry, bug: Option<SimBug>) -> Disk {
        let mut disk = Disk::empty(bug);
        disk.log.append(entry);
        disk.hard_state = HardState {
            term: entry.term(),
            vote: None,
            commit: Index(0),
        };
        disk.mark.hard_state = disk.hard_state;
        disk.mark.synced = entry.id;
        disk
    }

    // ---- disk writes -------------------------------------------------------------------------------

    /// Submits a write to the log writer.
    pub(crate) fn submit(&mut self, persist: Persist) {
        self.queue.push_back(persist);
    }

    /// Starts a sync if there is something to write and none is in progress. Returns whether it started one.
    pub(crate) fn start_sync(&mut self, fold_max: usize, fails: bool) -> bool {
        if self.inflight_write.is_some() || self.queue.is_empty() || self.poisoned {
            return false;
        }
        let count = self.queue.len().min(fold_max);
        self.inflight_write = Some(InflightWrite { count, fails });
        if self.bug != Some(SimBug::CheckpointNotLowered) {
            self.rewind_synced_position(count);
        }
        true
    }

    /// Lowers and syncs the recorded fsync position before a truncation or a snapshot installation removes
    /// entries at or below it.
    fn rewind_synced_position(&mut self, count: usize) {
        for persist in self.queue.iter().take(count) {
            if let Some(meta) = &persist.reset_to {
                self.mark.synced = meta.last;
                self.mark.resetting = Some(meta.last);
            }
            if let Some(from) = persist
                .truncate_from
                .filter(|from| *from <= self.mark.synced.index)
            {
                // If the entry before the truncation point was compacted, use the compaction point.
                let stays = self
                    .log
                    .position_at_index(from.prev())
                    .map_or(self.log.base.id, |at| at.id);
                self.mark.synced = stays;
            }
        }
    }

    /// Completes the sync in progress.
    pub(crate) fn finish_sync(&mut self, rng: &mut SeededRng, raise_mark: bool) -> SyncCompletion {
        let flight = self.inflight_write.take().expect("a sync is under way");
        if flight.fails {
            self.poisoned = true;
            let cached = rng.one_in(2);
            if cached {
                self.save_stable_storage();
                self.write_log(flight.count);
            }
            return SyncCompletion::Failed { cached };
        }
        self.write_log(flight.count);
        self.write_checkpoint(flight.count, raise_mark && self.queue.len() == flight.count);
        if let Some(platter) = &mut self.stable_storage {
            platter.later_writes = true;
        }
        SyncCompletion::Done(self.queue.drain(..flight.count).collect())
    }

    fn save_stable_storage(&mut self) {
        if self.stable_storage.is_none() {
            self.stable_storage = Some(Box::new(StableStorage {
                log: self.log.clone(),
                hard_state: self.hard_state,
                base_configuration: self.base_configuration.clone(),
                later_writes: false,
            }));
        }
    }

    fn write_log(&mut self, count: usize) {
        for at in 0..count {
            let persist = self.queue[at].clone();
            self.write(&persist);
        }
    }

    fn write(&mut self, persist: &Persist) {
        if let Some(chunk) = &persist.chunk {
            self.write_chunk(&chunk.meta, chunk.offset, &chunk.data, chunk.last);
        }
        if let Some(meta) = &persist.reset_to {
            self.log = Log {
                base: LogPosition {
                    id: meta.last,
                    checksum: meta.checksum,
                },
                entries: VecDeque::new(),
            };
            self.base_configuration = Arc::new(meta.configuration.clone());
        }
        if let Some(from) = persist.truncate_from {
            self.log.truncate_from(from);
        }
        for entry in &persist.entries {
            self.log.append(entry);
        }
        if let Some(hard_state) = persist.hard_state {
            assert!(
                hard_state.term >= self.hard_state.term,
                "the term went back on the disk"
            );
            self.hard_state = hard_state;
        }
        if let Some(base) = persist.compact_to {
            self.record_compacted_membership(base.id.index);
            self.log.compact_to(base);
        }
    }

    fn write_chunk(&mut self, meta: &SnapshotMeta, offset: u64, data: &[u8], last: bool) {
        if offset == 0 {
            self.partial = Some((meta.clone(), Vec::new()));
        }
        let (partial, bytes) = self.partial.as_mut().expect("a snapshot begins at 0");
        assert!(partial == meta, "a piece of another snapshot");
        assert!(
            offset as usize == bytes.len(),
            "a piece at {offset} of a file of {}",
            bytes.len()
        );
        bytes.extend_from_slice(data);
        if last {
            let (meta, bytes) = self.partial.take().expect("just written");
            assert!(
                bytes.len() as u64 == meta.size_bytes,
                "a snapshot of another size"
            );
            assert!(
                crc32fast::hash(&bytes) == meta.file_checksum,
                "a snapshot with another checksum"
            );
            let file = SnapshotFile {
                meta,
                bytes: Bytes::from(bytes),
            };
            let previous = self.snapshot.replace(file);
            if self.bug == Some(SimBug::ResetBeforeSnapshot) {
                self.previous_snapshot = Some(previous);
            }
        }
    }

    /// Records the newest membership among the entries that are about to be compacted.
    fn record_compacted_membership(&mut self, index: Index) {
        let cut = self.log.entries.iter().take_while(|entry| entry.index() <= index);
        if let Some(entry) = cut.filter(|entry| entry.kind == EntryKind::Configuration).last() {
            self.base_configuration = Arc::new(decode_configuration(&entry.payload));
        }
    }

    fn write_checkpoint(&mut self, count: usize, raise: bool) {
        self.mark.hard_state = self.hard_state;
        self.mark.resetting = None;
        if raise {
            self.mark.synced = self.log.last().id;
        }
        self.is_raising_suspicion = false;
        for persist in self.queue.iter().take(count) {
            if persist.raise_suspicion {
                self.mark.suspicion = Some(self.mark.boot);
                self.is_raising_suspicion = true;
            }
            if persist.clear_suspicion {
                self.mark.suspicion = None;
                self.damaged = false;
                self.last_before_loss = None;
            }
        }
    }

    // ---- queries -----------------------------------------------------------------------------------

    /// The log that survives a power cut.
    pub(crate) fn durable_log(&self) -> &Log {
        self.stable_storage
            .as_ref()
            .map_or(&self.log, |platter| &platter.log)
    }

    /// The term and vote that survive a power cut. They are stored both in the log and with the recorded
    /// fsync position.
    pub(crate) fn durable_vote(&self) -> HardState {
        self.stable_storage
            .as_ref()
            .map_or(self.hard_state, |platter| platter.hard_state)
    }

    /// Returns the ID and checksum of the entry that will be at `index` once all submitted writes have completed.
    pub(crate) fn entry_after_pending_writes(&self, index: Index) -> Option<LogPosition> {
        for persist in self.queue.iter().rev() {
            if let Some(entry) = persist.entries.iter().find(|entry| entry.index() == index) {
                return Some(LogPosition {
                    id: entry.id,
                    checksum: entry.checksum,
                });
            }
            if persist.truncate_from.is_some_and(|from| from <= index) {
                return None;
            }
            if let Some(meta) = persist.reset_to.as_ref().filter(|meta| index <= meta.last.index) {
                return (index == meta.last.index).then_some(LogPosition {
                    id: meta.last,
                    checksum: meta.checksum,
                });
            }
        }
        self.log.position_at_index(index)
    }

    /// Index of the compaction point, taking submitted writes into account.
    pub(crate) fn submitted_compaction_index(&self) -> Index {
        let resets = self
            .queue
            .iter()
            .filter_map(|persist| persist.reset_to.as_ref().map(|meta| meta.last.index));
        resets.last().unwrap_or(self.log.base.id.index)
    }

    /// Reads entries from the disk, like the log reader.
    pub(crate) fn read_entries(&self, from: Index, end: Index, bytes_max: usize) -> LoadResult {
        let mut bytes = 0;
        let mut entries = Vec::new();
        let mut index = from;
        while index < end {
            let Some(entry) = self.log.get(index) else { break };
            bytes += entry.size_bytes();
            if bytes > bytes_max && !entries.is_empty() {
                break;
            }
            entries.push(entry.clone());
            index = index.next();
        }
        if entries.is_empty() {
            LoadResult::Gone
        } else {
            LoadResult::Entries(entries)
        }
    }

    /// Reads a chunk of the snapshot, unless the snapshot has been replaced.
    pub(crate) fn read_chunk(&self, meta: &SnapshotMeta, offset: u64, bytes_max: usize) -> LoadResult {
        let Some(file) = self.snapshot.as_ref().filter(|file| file.meta == *meta) else {
            return LoadResult::Gone;
        };
        let start = (offset as usize).min(file.bytes.len());
        let end = (start + bytes_max).min(file.bytes.len());
        LoadResult::Chunk(file.bytes.slice(start..end))
    }

    /// Memberships on this disk, newest last.
    pub(crate) fn configurations(&self) -> Vec<(Index, Configuration)> {
        let mut all = Vec::new();
        if !self.base_configuration.members.is_empty() {
            all.push((self.log.base.id.index, (*self.base_configuration).clone()));
        }
        for entry in self
            .log
            .entries
            .iter()
            .filter(|entry| entry.kind == EntryKind::Configuration)
        {
            all.push((entry.index(), decode_configuration(&entry.payload)));
        }
        all
    }

    /// Creates a snapshot of the state machine and syncs it.
    pub(crate) fn create_snapshot(&mut self) -> SnapshotMeta {
        let bytes = self.machine.encode();
        let meta = SnapshotMeta {
            last: self.machine.applied.id,
            checksum: self.machine.applied.checksum,
            configuration: (*self.machine.configuration).clone(),
            size_bytes: bytes.len() as u64,
            file_checksum: crc32fast::hash(&bytes),
        };
        self.snapshot = Some(SnapshotFile {
            meta: meta.clone(),
            bytes,
        });
        meta
    }

    /// Loads the snapshot into the state machine, durably.
    pub(crate) fn install_snapshot(&mut self, meta: &SnapshotMeta) -> bool {
        let Some(file) = self.snapshot.as_ref().filter(|file| file.meta == *meta) else {
            return false;
        };
        self.machine = StateMachine::decode(&file.bytes, &meta.configuration);
        self.machine_synced = self.machine.clone();
        self.previous_snapshot = None;
        true
    }

    // ---- crashes and corruption --------------------------------------------------------------------

    /// Crashes the process. If `power` is true, simulates a power cut: unsynced data is lost too. Returns whether a
    /// write was in progress, and whether the crash happened between syncing the log and recording the fsync position.
    pub(crate) fn crash(&mut self, power: bool, rng: &mut SeededRng) -> (bool, bool) {
        let in_flight = self.inflight_write.is_some() || !self.queue.is_empty();
        let mut between = false;
        if let Some(flight) = self.inflight_write.take() {
            // Either the batch reached the disk completely, or the WAL scan at startup drops it completely.
            if !flight.fails && rng.one_in(2) {
                self.write_log(flight.count);
                between = rng.one_in(2);
                if !between {
                    self.write_checkpoint(flight.count, false);
                }
            }
        }
        self.queue.clear();
        self.poisoned = false;
        if power {
            self.lose_page_cache(rng);
            if let Some(previous) = self.previous_snapshot.take() {
                self.snapshot = previous;
            }
        }
        if self.bug == Some(SimBug::AppliedIndexNotAtomic) {
            self.roll_back_applied_index(rng);
        }
        (in_flight, between)
    }

    /// Discards unsynced changes to the state tables, and log data whose sync failed and was never repeated.
    fn lose_page_cache(&mut self, rng: &mut SeededRng) {
        let newest = self.machine.applied.id.index.0;
        let keep = rng.range(self.machine_synced.applied.id.index.0, newest);
        let mut machine = self.machine_synced.clone();
        while machine.applied.id.index.0 < keep {
            let Some(entry) = self.log.get(machine.applied.id.index.next()) else {
                break;
            };
            machine.apply(entry, None);
        }
        self.machine = machine;
        if let Some(platter) = self.stable_storage.take() {
            self.log = platter.log;
            self.hard_state = platter.hard_state;
            self.base_configuration = platter.base_configuration;
            self.scanned_damage |= platter.later_writes;
            self.damaged |= platter.later_writes;
        }
    }

    /// [`SimBug::AppliedIndexNotAtomic`]: keeps the effects of the entries, but rolls back the applied index.
    fn roll_back_applied_index(&mut self, rng: &mut SeededRng) {
        let back = rng.next_below(4);
        let index = Index(self.machine.applied.id.index.0.saturating_sub(back));
        if let Some(at) = self
            .log
            .position_at_index(index)
            .filter(|_| index > self.log.base.id.index)
        {
            self.machine.applied = at;
        }
    }

    /// Destroys part of the log. If `seen` is true, the WAL scan at startup detects the gap. Otherwise the log is
    /// cleanly truncated below the recorded fsync position, so that only this position reveals the loss (a loss above
    /// it is undetectable, which is a known limitation).
    pub(crate) fn inject_bit_rot(&mut self, rng: &mut SeededRng) -> bool {
        let base = self.log.base.id.index.0;
        let last = self.log.last().id.index.0;
        let marked = self.mark.synced.index.0.min(last);
        let seen = rng.one_in(2);
        let highest = if seen { last } else { marked };
        if highest <= base {
            return false;
        }
        let from = rng.range(base + 1, highest);
        self.log.truncate_from(Index(from));
        self.scanned_damage |= seen;
        self.damaged = true;
        // The term and vote in the log may be rolled back too; the separate record (`LogCheckpoint`) still has them.
        if rng.one_in(2) {
            self.hard_state = HardState {
                term: self.log.last().id.term,
                vote: None,
                commit: Index(0),
            };
        }
        true
    }

    /// Truncates the log and rolls back the recorded fsync position with it, as if the last batch had been corrupted,
    /// so that the loss is locally undetectable. Applied entries are kept, because log and state would otherwise be
    /// inconsistent. The newest membership is kept too: with an older one in which it is the only voter, a node would
    /// elect itself, and no Raft implementation could prevent that. Returns whether any entries could be removed.
    pub(crate) fn truncate_log_undetectably(&mut self, rng: &mut SeededRng) -> bool {
        let last = self.log.last().id;
        let mut entries = self.log.entries.iter().rev();
        let membership = entries.find(|entry| entry.kind == EntryKind::Configuration);
        let stays = self
            .log
            .base
            .id
            .index
            .max(self.machine.applied.id.index)
            .max(membership.map_or(Index(0), Entry::index));
        if last.index <= stays || self.mark.resetting.is_some() {
            return false;
        }
        self.log
            .truncate_from(Index(rng.range(stays.0 + 1, last.index.0)));
        if self.mark.synced.index > self.log.last().id.index {
            self.mark.synced = self.log.last().id;
        }
        self.last_before_loss = Some(last);
        true
    }

    /// Returns whether the log has again reached the last entry that it had before it was truncated.
    pub(crate) fn has_regained_lost_entries(&self) -> bool {
        self.last_before_loss
            .is_none_or(|lost| self.log.last().id.index >= lost.index)
    }

    /// Returns whether the disk has really lost data, which justifies a report of possible data loss.
    pub(crate) fn has_lost_data(&self) -> bool {
        self.damaged || self.last_before_loss.is_some()
    }

    /// Replaces the data directory with an older copy. The other members have seen a higher restart counter for this
    /// node than the copy contains. They report it when the node starts, and the node then flags possible data loss
    /// (`membership/boot_numbers.rs`).
    pub(crate) fn restore_stale_data_dir(&mut self, copy: Disk) {
        let newest = self.mark.boot;
        *self = copy;
        self.mark.boot = newest;
        self.mark.suspicion = None;
        self.scanned_damage = true;
        self.damaged = true;
    }

    // ---- startup recovery --------------------------------------------------------------------------

    /// Opens the disk and performs crash recovery, like the real storage.
    pub(crate) fn open(&mut self, id: raft::NodeId, incarnation: raft::Incarnation) -> OpenedDisk {
        assert!(
            self.inflight_write.is_none() && self.queue.is_empty(),
            "opened twice"
        );
        self.mark.boot = Boot(self.mark.boot.0 + 1);
        self.reconcile_stored_votes();
        self.finish_interrupted_log_reset();
        self.install_snapshot_if_behind();
        let newly_suspect = self.update_data_loss_flag();
        self.reset_log_to_applied();
        if self.bug != Some(SimBug::CacheTrusted) {
            // Log data that is only in the page cache is rewritten and synced before the node responds to any message.
            self.stable_storage = None;
            self.mark.synced = self.log.last().id;
            self.mark.hard_state = self.hard_state;
        }
        let suspicion = self.mark.suspicion;
        if self.bug == Some(SimBug::DataLossFlagNotPersisted) {
            self.mark.suspicion = None;
        }
        let recovered = RecoveredState {
            suspicion,
            ..self.recovered_state()
        };
        OpenedDisk {
            identity: Identity {
                id,
                incarnation,
                boot: self.mark.boot,
            },
            recovered,
            newly_suspect,
        }
    }

    /// Merges the two stored copies of the vote: the higher term wins; within a term, a vote wins over no
    /// vote.
    fn reconcile_stored_votes(&mut self) {
        let marked = self.mark.hard_state;
        if marked.term > self.hard_state.term {
            self.hard_state = HardState {
                commit: self.hard_state.commit,
                ..marked
            };
        } else if marked.term == self.hard_state.term && self.hard_state.vote.is_none() {
            self.hard_state.vote = marked.vote;
        }
        let last = self.log.last().id;
        self.hard_state.commit = self.hard_state.commit.min(last.index);
    }

    /// Completes a log reset that was recorded as pending but interrupted by a crash. Only in this case may a snapshot
    /// substitute for the last fsynced entry. A locally created snapshot that happens to cover the entry may not,
    /// because a log that has lost this entry may also have lost all entries acknowledged since.
    fn finish_interrupted_log_reset(&mut self) {
        let Some(announced) = self
            .mark
            .resetting
            .take()
            .filter(|announced| !self.contains_entry(*announced))
        else {
            return;
        };
        let Some(meta) = self.snapshot.as_ref().map(|file| file.meta.clone()) else {
            return;
        };
        if meta.last != announced {
            return;
        }
        self.log = Log {
            base: LogPosition {
                id: meta.last,
                checksum: meta.checksum,
            },
            entries: VecDeque::new(),
        };
        self.base_configuration = Arc::new(meta.configuration.clone());
        // Corruption that the WAL scan did not detect is discarded with the old log, since the snapshot covers all
        // acknowledged entries.
        self.damaged = self.scanned_damage;
        if self.machine.applied.id.index < meta.last.index {
            assert!(self.install_snapshot(&meta));
        }
    }

    fn contains_entry(&self, id: EntryId) -> bool {
        self.log.position_at_index(id.index).is_some_and(|at| at.id == id)
    }

    /// Installs the snapshot if a crash happened between the log reset and the installation.
    fn install_snapshot_if_behind(&mut self) {
        if self.machine.applied.id.index >= self.log.base.id.index {
            return;
        }
        let meta = self.snapshot.as_ref().map(|file| file.meta.clone());
        let meta = meta.expect("a log with a base has a state or a snapshot that reaches it");
        assert!(
            meta.last.index >= self.log.base.id.index,
            "the log was cut before the snapshot was durable"
        );
        assert!(self.install_snapshot(&meta));
    }

    /// Updates the data loss flag at startup. Returns whether the node has just become suspect.
    fn update_data_loss_flag(&mut self) -> bool {
        let mark = self.mark.synced;
        let held = mark.index < self.log.base.id.index || self.contains_entry(mark);
        let lost = self.scanned_damage || !held || self.state_diverges_from_log();
        self.scanned_damage = false;
        if self.bug == Some(SimBug::DataLossFlagClearedEarly) && !lost {
            self.mark.suspicion = None;
        }
        let newly_suspect = lost && (self.mark.suspicion.is_none() || self.renews_suspicion);
        if newly_suspect {
            self.mark.suspicion = Some(self.mark.boot);
        }
        newly_suspect
    }

    fn state_diverges_from_log(&self) -> bool {
        let applied = self.machine.applied;
        applied.id.index >= self.log.base.id.index
            && self.log.position_at_index(applied.id.index) != Some(applied)
    }

    /// If the log ends before the applied index, syncs the state machine and resets the log to that index.
    fn reset_log_to_applied(&mut self) {
        if self.machine.applied.id.index <= self.log.last().id.index {
            return;
        }
        self.machine_synced = self.machine.clone();
        self.log = Log {
            base: self.machine.applied,
            entries: VecDeque::new(),
        };
        self.base_configuration = self.machine.configuration.clone();
    }

    fn recovered_state(&self) -> RecoveredState {
        let mut terms: Vec<(Index, raft::Term)> = Vec::new();
        for entry in &self.log.entries {
            if terms.last().is_none_or(|(_, term)| *term != entry.term()) {
                terms.push((entry.index(), entry.term()));
            }
        }
        let last = self.log.last();
        RecoveredState {
            hard_state: self.hard_state,
            base: self.log.base,
            terms,
            sizes: Vec::new(),
            last: last.id,
            last_checksum: last.checksum,
            configurations: self.configurations(),
            applied: self.machine.applied.id.index,
            snapshot: self.snapshot.as_ref().map(|file| file.meta.clone()),
            suspicion: None,
        }
    }
}
