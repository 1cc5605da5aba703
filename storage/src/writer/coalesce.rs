//! Reduces several writes of the Raft core to one final operation for each key of the log.

use std::collections::VecDeque;

use raft::{Entry, EntryKind, HardState, Index, LogPosition, Message, NodeId, Persist};

use super::WriterState;
use crate::error::StorageError;
use crate::log::entry_position;
use crate::membership::Memberships;

/// Several writes combined into one change of the log.
pub(super) struct CoalescedWrites {
    /// Entries to be written. They are contiguous and end at `last`.
    pub(super) entries: VecDeque<Entry>,
    /// Durable entries from this index on are removed, or overwritten by `entries`.
    pub(super) removed_from: Option<Index>,
    /// If set, the log is reset to start after this snapshot.
    pub(super) reset_to: Option<LogPosition>,
    pub(super) base: LogPosition,
    pub(super) base_membership: Option<(Index, raft::Configuration)>,
    pub(super) last: LogPosition,
    pub(super) hard: HardState,
    /// Memberships after the change; `None` if they stay the same.
    pub(super) memberships: Option<Memberships>,
    /// Whether the data loss flag is set (`true`) or cleared (`false`); `None` if unchanged.
    pub(super) is_suspect: Option<bool>,
    /// Whether the log itself changes (by an append, truncation, reset or compaction), and not only the hard state.
    pub(super) changes_log: bool,
}

impl CoalescedWrites {
    pub(super) fn new(state: &WriterState) -> CoalescedWrites {
        CoalescedWrites {
            entries: VecDeque::new(),
            removed_from: None,
            reset_to: None,
            base: state.base,
            base_membership: None,
            last: state.last,
            hard: state.hard,
            memberships: None,
            is_suspect: None,
            changes_log: false,
        }
    }

    /// Adds the fields of `persist` in the order in which they apply. Returns the messages to be sent afterwards.
    pub(super) fn add(
        &mut self,
        persist: Persist,
        state: &WriterState,
    ) -> Result<Vec<(NodeId, Message)>, StorageError> {
        if let Some(meta) = &persist.reset_to {
            self.reset(
                LogPosition {
                    id: meta.last,
                    checksum: meta.checksum,
                },
                meta.configuration.clone(),
            );
        }
        if let Some(from) = persist.truncate_from {
            self.truncate(from, state)?;
        }
        for entry in persist.entries {
            self.append(entry, state);
        }
        if let Some(hard) = persist.hard_state {
            assert!(hard.term >= self.hard.term, "the term decreased");
            if hard.term == self.hard.term && self.hard.vote.is_some() {
                assert!(
                    hard.vote == self.hard.vote,
                    "this node tried to vote twice in term {}",
                    hard.term
                );
            }
            self.hard = hard;
        }
        if let Some(base) = persist.compact_to {
            self.compact(base, state)?;
        }
        if persist.raise_suspicion {
            self.is_suspect = Some(true);
        }
        if persist.clear_suspicion {
            self.is_suspect = Some(false);
        }
        Ok(persist.then_send)
    }

    fn reset(&mut self, base: LogPosition, configuration: raft::Configuration) {
        self.entries.clear();
        self.removed_from = Some(base.id.index.next());
        self.reset_to = Some(base);
        self.base = base;
        self.last = base;
        self.base_membership = Some((base.id.index, configuration.clone()));
        self.memberships = Some(vec![(base.id.index, configuration)]);
        self.changes_log = true;
    }

    fn truncate(&mut self, from: Index, state: &WriterState) -> Result<(), StorageError> {
        assert!(
            from > self.base.id.index,
            "log truncation at index {from} is below the compaction point {}",
            self.base.id.index
        );
        if from > self.last.id.index {
            return Ok(());
        }
        while self.entries.back().is_some_and(|entry| entry.id.index >= from) {
            self.entries.pop_back();
        }
        let stays = from.prev();
        self.last = match self.entries.back() {
            Some(entry) => entry_position(entry),
            None if stays == self.base.id.index => self.base,
            // No buffered entry remains after truncation, so read the last entry from the WAL.
            None => match state.wal.entry(stays)? {
                Some(entry) => entry_position(&entry),
                None => panic!("cannot truncate the log after entry {stays}: the entry is missing"),
            },
        };
        if self.entries.is_empty() {
            self.removed_from = Some(self.removed_from.map_or(from, |earlier| earlier.min(from)));
        }
        let memberships = self.memberships(state);
        if memberships.last().is_some_and(|(index, _)| *index >= from) {
            memberships.retain(|(index, _)| *index < from);
        }
        self.changes_log = true;
        Ok(())
    }

    fn append(&mut self, entry: Entry, state: &WriterState) {
        assert!(
            entry.id.index == self.last.id.index.next(),
            "entry {} after {}",
            entry.id.index,
            self.last.id.index
        );
        assert!(
            entry.id.term >= self.last.id.term,
            "entry {} has an older term than the previous entry",
            entry.id.index
        );
        assert!(
            entry.previous == self.last.checksum,
            "entry {} does not continue the checksum chain",
            entry.id.index
        );
        assert!(
            entry.is_intact(),
            "checksum mismatch in log entry {}",
            entry.id.index
        );
        if entry.kind == EntryKind::Configuration {
            let Ok(configuration) = raft::Configuration::decode(&entry.payload) else {
                panic!("entry {} contains an invalid membership", entry.id.index)
            };
            self.memberships(state).push((entry.id.index, configuration));
        }
        self.last = entry_position(&entry);
        self.entries.push_back(entry);
        self.changes_log = true;
    }

    fn compact(&mut self, base: LogPosition, state: &WriterState) -> Result<(), StorageError> {
        if base.id.index <= self.base.id.index {
            return Ok(());
        }
        assert!(
            base.id.index <= self.last.id.index,
            "cannot compact beyond the end of the log"
        );
        if state.tables.durable_position().id.index < base.id.index {
            // If the log were compacted before the rows are durable, a power cut could lose rows that can no longer be
            // restored from the log. The applier syncs the rows before it allows a compaction, so this sync is normally
            // not needed.
            state.tables.sync()?;
        }
        let applied = state.tables.durable_position().id.index;
        assert!(
            applied >= base.id.index,
            "log compaction at {} is beyond the applied index {applied}",
            base.id.index
        );
        while self
            .entries
            .front()
            .is_some_and(|entry| entry.id.index <= base.id.index)
        {
            self.entries.pop_front();
        }
        self.base = base;
        let memberships = self.memberships(state);
        let at = memberships.iter().rposition(|(index, _)| *index <= base.id.index);
        let in_force = at.and_then(|at| memberships.get(at).cloned());
        if let Some(at) = at.filter(|at| *at > 0) {
            memberships.drain(..at);
        }
        self.base_membership = in_force;
        self.changes_log = true;
        Ok(())
    }

    fn memberships(&mut self, state: &WriterState) -> &mut Memberships {
        self.memberships.get_or_insert_with(|| state.memberships.clone())
    }

    /// Indices of the durable log that are to be deleted and are not overwritten.
    pub(super) fn removed_indices(&self, state: &WriterState) -> Vec<u64> {
        let Some(from) = self.removed_from else {
            return Vec::new();
        };
        let written = self.entries.front().map_or(0, |entry| entry.id.index.0)
            ..self.entries.back().map_or(0, |entry| entry.id.index.0 + 1);
        (from.0..=state.last.id.index.0)
            .filter(|index| !written.contains(index))
            .collect()
    }
}
