//! A rejection is definitive: an operation that was rejected and not retried never takes effect.

use super::{CheckResult, IntegerMap, Violation};

#[derive(Debug, Default)]
pub(crate) struct DefiniteRejections {
    refused: IntegerMap<u64, ()>,
}

impl DefiniteRejections {
    /// Records that the client received a definitive rejection of the operation.
    pub(crate) fn record_rejection(&mut self, stamp: u64, took_effect: bool) -> CheckResult {
        self.refused.insert(stamp, ());
        if took_effect {
            report_violation(stamp)
        } else {
            Ok(())
        }
    }

    /// Checks that an applied operation was not reported to its client as rejected.
    pub(crate) fn check_applied_operation(&self, stamp: u64) -> CheckResult {
        if self.refused.contains_key(&stamp) {
            report_violation(stamp)
        } else {
            Ok(())
        }
    }
}

fn report_violation(stamp: u64) -> CheckResult {
    Err(Violation::new(
        "definite_refusals",
        format!("write {stamp} was refused and took effect"),
    ))
}
