//! Leader Completeness (Raft paper, figure 3; §5.4): an entry committed in a term is in the log of every
//! leader of a later term. Also checks that a leader's first commit is an entry of its own term (paper,
//! figure 8; see `RaftBug::CommitsOlderTermByCount`).

use raft::{Index, LogPosition, Term};

use super::state_machine_safety::History;
use super::{CheckResult, Violation};

/// Checks that the new leader of `term` has all committed entries. `held(index)` looks up an entry in its log,
/// including the compaction point `base`. Entries up to `base` exist only in its state machine.
pub(crate) fn check(
    history: &History,
    term: Term,
    base: Index,
    held: impl FnOnce(Index) -> Option<LogPosition>,
) -> CheckResult {
    // Find the newest entry known to be committed before this term. The terms in which entries were first applied are
    // nearly ordered by index (except for entries in flight), so a short backward scan is enough.
    let mut index = history.last_index();
    while index.0 > 0
        && history
            .get(index)
            .is_some_and(|committed| committed.seen_in >= term)
    {
        index = index.prev();
    }
    let Some(committed) = history.get(index) else {
        return Ok(());
    };
    if index < base || held(index) == Some(committed.at) {
        return Ok(());
    }
    let text = format!(
        "the leader of term {term} lacks {:?}, committed in term {}",
        committed.at.id, committed.seen_in
    );
    Err(Violation::new("leader_completeness", text))
}

/// Checks that a leader first commits an entry of its own term. `entry_term` is the term of the newest committed entry.
pub(crate) fn check_first_commit_term(term: Term, entry_term: Term) -> CheckResult {
    if entry_term == term {
        return Ok(());
    }
    let text = format!("the leader of term {term} commits an entry of term {entry_term} by counting");
    Err(Violation::new("leader_completeness", text))
}
