//! Terms, write tokens and commit indices never decrease (Raft paper, figure 2: "increases monotonically"),
//! and a node applies only committed entries that are durable on its own disk (see `RaftBug::AppliesBeforeSync`).

use raft::{Entry, Index, Term, Token};

use super::super::disk::Disk;
use super::{CheckResult, Violation};

/// The term, disk write sequence number and commit index of a running process, which must never decrease.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MonotonicCounters {
    term: Term,
    token: Token,
    commit: Index,
}

impl MonotonicCounters {
    /// Initializes the counters at startup, with the term recovered from disk.
    pub(crate) fn at_startup(term: Term) -> MonotonicCounters {
        MonotonicCounters {
            term,
            ..MonotonicCounters::default()
        }
    }

    /// Checks that the term has not decreased.
    pub(crate) fn check_term(&mut self, term: Term) -> CheckResult {
        check_monotonic("term", self.term.0, term.0)?;
        self.term = term;
        Ok(())
    }

    /// Checks that the sequence numbers of disk writes strictly increase.
    pub(crate) fn check_write_token(&mut self, token: Token) -> CheckResult {
        check_monotonic("token", self.token.0 + 1, token.0)?;
        self.token = token;
        Ok(())
    }

    /// Checks that the commit index in the hard state has not decreased.
    pub(crate) fn check_commit_index(&mut self, commit: Index) -> CheckResult {
        check_monotonic("commit", self.commit.0, commit.0)?;
        self.commit = commit;
        Ok(())
    }
}

fn check_monotonic(what: &str, from: u64, to: u64) -> CheckResult {
    if to >= from {
        return Ok(());
    }
    Err(Violation::new(
        "monotone_progress",
        format!("{what} falls from {from} to {to}"),
    ))
}

/// Checks an entry that the Raft core emits to be applied after `previous`.
pub(crate) fn check_apply(disk: &Disk, previous: Index, entry: &Entry) -> CheckResult {
    if entry.index() != previous.next() {
        let text = format!("index {} is to be applied after {previous}", entry.index());
        return Err(Violation::new("monotone_progress", text));
    }
    let durable = disk.durable_log().position_at_index(entry.index());
    if durable.is_none_or(|at| at.checksum != entry.checksum) {
        let text = format!("{:?} is to be applied, the own disk has {durable:?}", entry.id);
        return Err(Violation::new("monotone_progress", text));
    }
    Ok(())
}
