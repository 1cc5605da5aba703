//! An operation takes effect at most once, however often it was sent (see `RaftBug::ReappliesAfterRestart`), and an acknowledged operation
//! has taken effect (Raft thesis §6.3).

use raft::Index;

use super::super::state_machine::ApplyOutcome;
use super::{CheckResult, IntegerMap, Violation};

#[derive(Debug, Default)]
pub(crate) struct ExactlyOnceChecker {
    /// Index at which each client write took effect, by its unique ID (`stamp`).
    effects: IntegerMap<u64, Index>,
}

impl ExactlyOnceChecker {
    /// Records the outcome when an entry is first applied on any node. [`super::state_machine_safety`]
    /// ensures that the other nodes get the same outcome.
    pub(crate) fn record_applied_outcome(&mut self, index: Index, outcome: ApplyOutcome) -> CheckResult {
        let ApplyOutcome::Written { op, stamp, .. } = outcome else {
            return Ok(());
        };
        match self.effects.insert(stamp, index) {
            None => Ok(()),
            Some(first) => {
                let text = format!("{op:?} (write {stamp}) took effect at {first} and again at {index}");
                Err(Violation::new("exactly_once", text))
            }
        }
    }

    /// Checks that an operation has taken effect before it is acknowledged to its client.
    pub(crate) fn check_acknowledged(&self, stamp: u64) -> CheckResult {
        if self.effects.contains_key(&stamp) {
            return Ok(());
        }
        Err(Violation::new(
            "exactly_once",
            format!("write {stamp} is answered as done and never took effect"),
        ))
    }

    pub(crate) fn took_effect(&self, stamp: u64) -> bool {
        self.effects.contains_key(&stamp)
    }
}
