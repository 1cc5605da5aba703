//! State Machine Safety (Raft paper, figure 3; §5.4.3): no two nodes apply different entries at an index.
//! Also checks determinism (see `RaftBug::ReappliesAfterRestart`): state machines that have applied the same entries are identical.

use raft::{Entry, EntryId, Index, LogPosition, Term};

use super::super::state_machine::StateMachine;
use super::{CheckResult, Violation};

#[derive(Clone, Copy, Debug)]
pub(crate) struct CommittedEntry {
    pub(crate) at: LogPosition,
    /// The term of the node that applied the entry first; the commit happened in this term or before.
    pub(crate) seen_in: Term,
    fingerprint: u64,
}

/// The global history of committed entries.
#[derive(Debug, Default)]
pub(crate) struct History {
    entries: Vec<CommittedEntry>,
}

impl History {
    /// Highest index that any node has applied.
    pub(crate) fn last_index(&self) -> Index {
        Index(self.entries.len() as u64)
    }

    /// The entry committed at an index (starting at 1).
    pub(crate) fn get(&self, index: Index) -> Option<&CommittedEntry> {
        self.entries.get((index.0 as usize).checked_sub(1)?)
    }

    /// Records that a node has applied this entry, and checks its resulting state. Returns whether it is the first node
    /// to apply the entry.
    pub(crate) fn record_applied_entry(
        &mut self,
        entry: &Entry,
        machine: &StateMachine,
        term: Term,
    ) -> Result<bool, Violation> {
        let at = LogPosition {
            id: entry.id,
            checksum: entry.checksum,
        };
        let fingerprint = fingerprint(machine);
        match self.get(entry.index()) {
            Some(first) => check_state_matches_history(*first, at, fingerprint).map(|()| false),
            None => {
                if entry.index() != self.last_index().next() {
                    let text = format!("index {} is applied after {}", entry.index(), self.last_index());
                    return Err(Violation::new("state_machine_safety", text));
                }
                self.entries.push(CommittedEntry {
                    at,
                    seen_in: term,
                    fingerprint,
                });
                Ok(true)
            }
        }
    }

    /// Checks that a state loaded from a snapshot or recovered from disk matches the committed history.
    pub(crate) fn check_loaded_state(&self, machine: &StateMachine) -> CheckResult {
        if machine.applied.id == EntryId::default() {
            return Ok(());
        }
        match self.get(machine.applied.id.index) {
            Some(first) => check_state_matches_history(*first, machine.applied, fingerprint(machine)),
            None => Err(Violation::new(
                "state_machine_safety",
                format!(
                    "a state holds index {} that nobody applied",
                    machine.applied.id.index
                ),
            )),
        }
    }
}

fn check_state_matches_history(first: CommittedEntry, at: LogPosition, fingerprint: u64) -> CheckResult {
    if first.at != at {
        let text = format!(
            "index {}: {:?} was applied, now {:?}",
            at.id.index, first.at.id, at.id
        );
        return Err(Violation::new("state_machine_safety", text));
    }
    if first.fingerprint != fingerprint {
        let text = format!("the states after index {} differ", at.id.index);
        return Err(Violation::new("state_machine_safety", text));
    }
    Ok(())
}

fn fingerprint(machine: &StateMachine) -> u64 {
    machine.versions.iter().fold(machine.digest, |hash, version| {
        hash.rotate_left(11).wrapping_add(*version)
    })
}
