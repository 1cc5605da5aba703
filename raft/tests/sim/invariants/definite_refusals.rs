//! A rejection is definite (design, R19: "overload definite and bounded"): an operation that was rejected and not
//! retried never takes effect.

use super::{Checked, Violation, WordMap};

#[derive(Debug, Default)]
pub(crate) struct DefiniteRefusals {
    refused: WordMap<u64, ()>,
}

impl DefiniteRefusals {
    /// Records that the client received a definite rejection of the operation.
    pub(crate) fn refused(&mut self, stamp: u64, took_effect: bool) -> Checked {
        self.refused.insert(stamp, ());
        if took_effect { broken(stamp) } else { Ok(()) }
    }

    /// Checks an operation that took effect.
    pub(crate) fn applied(&self, stamp: u64) -> Checked {
        if self.refused.contains_key(&stamp) {
            broken(stamp)
        } else {
            Ok(())
        }
    }
}

fn broken(stamp: u64) -> Checked {
    Err(Violation::new(
        "definite_refusals",
        format!("write {stamp} was refused and took effect"),
    ))
}
