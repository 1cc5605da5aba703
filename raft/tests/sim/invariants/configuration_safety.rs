//! Memberships change one at a time, and so that old and new majorities overlap (Raft thesis §4.3). A change takes
//! effect when it is appended and is reverted on truncation (see `RaftBug::OverlappingMembershipChanges`). A leader makes no change before it has
//! committed an entry of its term (the single-server change bug, raft-dev 2015; see `RaftBug::ServesBeforeNoOp`).

use std::sync::Arc;

use raft::{Configuration, Entry, Index, Persist, SnapshotMeta, Term};

use super::super::state_machine::decode_configuration;
use super::{CheckResult, Violation};

/// The memberships in a node's log since its compaction point, including submitted writes. The last one is in effect.
#[derive(Clone, Debug, Default)]
pub(crate) struct Memberships {
    entries: Vec<(Index, Arc<Configuration>)>,
}

impl Memberships {
    /// Creates the list from the memberships recovered from disk.
    pub(crate) fn from_recovered(found: &[(Index, Configuration)]) -> Memberships {
        let entries = found
            .iter()
            .map(|(index, configuration)| (*index, Arc::new(configuration.clone())));
        Memberships {
            entries: entries.collect(),
        }
    }

    /// The membership in effect; `None` if no membership is known.
    pub(crate) fn effective(&self) -> Option<&Arc<Configuration>> {
        self.entries.last().map(|(_, configuration)| configuration)
    }

    /// Index of the membership in effect.
    pub(crate) fn effective_entry_index(&self) -> Index {
        self.entries.last().map_or(Index(0), |(index, _)| *index)
    }

    /// The three newest memberships, newest first.
    pub(crate) fn newest(&self) -> impl Iterator<Item = &Configuration> {
        self.entries
            .iter()
            .rev()
            .take(3)
            .map(|(_, configuration)| &**configuration)
    }

    /// All known memberships, oldest first.
    pub(crate) fn all(&self) -> Vec<(Index, Configuration)> {
        let all = self.entries.iter();
        all.map(|(index, configuration)| (*index, (**configuration).clone()))
            .collect()
    }

    /// Records a submitted write. Its entries are then passed to [`Memberships::append`] one by one.
    pub(crate) fn record_write(&mut self, persist: &Persist) {
        if let Some(meta) = &persist.reset_to {
            self.reset(meta);
        }
        if let Some(from) = persist.truncate_from {
            self.entries.retain(|(index, _)| *index < from);
        }
    }

    fn reset(&mut self, meta: &SnapshotMeta) {
        self.entries = vec![(meta.last.index, Arc::new(meta.configuration.clone()))];
    }

    /// Records an appended membership entry. Returns the index of the previous membership entry.
    pub(crate) fn append(&mut self, entry: &Entry) -> Result<Index, Violation> {
        let next = decode_configuration(&entry.payload);
        let before = self.effective_entry_index();
        if let Some(previous) = self.effective() {
            check_transition(previous, &next)?;
        }
        if self.entries.len() > 8 {
            self.entries.remove(0);
        }
        self.entries.push((entry.index(), Arc::new(next)));
        Ok(before)
    }

    /// Checks that the membership reported by the Raft core matches its log.
    pub(crate) fn check_reported_membership(&self, configuration: &Configuration) -> CheckResult {
        if self
            .effective()
            .is_some_and(|in_force| **in_force == *configuration)
        {
            return Ok(());
        }
        let text = format!("reported {configuration:?}, the log says {:?}", self.effective());
        Err(Violation::new("configuration_safety", text))
    }
}

/// Checks a membership that a leader has appended: both the previous membership and an entry of the leader's term must
/// be committed.
pub(crate) fn check_leader_append(
    term: Term,
    before: Index,
    commit: Index,
    commit_term: Option<Term>,
) -> CheckResult {
    if before > commit {
        let text = format!("a change is appended while the one at {before} is not committed ({commit})");
        return Err(Violation::new("configuration_safety", text));
    }
    if commit_term.is_some_and(|commit_term| commit_term != term) {
        let text = format!("a change in term {term} before an entry of it is committed ({commit})");
        return Err(Violation::new("configuration_safety", text));
    }
    Ok(())
}

/// Checks that `next` is a valid successor of `previous`.
fn check_transition(previous: &Configuration, next: &Configuration) -> CheckResult {
    let legal = match (previous.outgoing.is_empty(), next.outgoing.is_empty()) {
        (true, true) => previous.voters.symmetric_difference(&next.voters).count() <= 1,
        (true, false) => next.outgoing == previous.voters,
        (false, true) => next.voters == previous.voters,
        (false, false) => next.voters == previous.voters && next.outgoing == previous.outgoing,
    };
    let named = next
        .voters
        .iter()
        .chain(&next.outgoing)
        .all(|id| next.members.contains_key(id));
    let same = next.members.values().all(|member| {
        previous
            .members
            .get(&member.id)
            .is_none_or(|before| before.incarnation == member.incarnation)
    });
    if legal && named && same && !next.voters.is_empty() {
        return Ok(());
    }
    let text = format!("{next:?} may not follow {previous:?}");
    Err(Violation::new("configuration_safety", text))
}
