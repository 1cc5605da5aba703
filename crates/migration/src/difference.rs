//! The rule that decides which differences between two registries fail an import, an export or the end of a sync.
//!
//! Each command finds the differences with its own reader. None of them succeeds while the target keeps something that
//! the source has since changed, deleted or revoked, unless the user has chosen to keep it.

use domain::follow::{Decision, SyncSide};
use serde::{Deserialize, Serialize};

/// How the target of a copy differs from its source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "MigrationDifference")]
#[serde(rename_all = "camelCase")]
pub enum Difference {
    /// The target keeps something that the source has, or may have, changed, deleted or revoked.
    Outdated,
    /// The item was changed or deleted only in the target since it was copied.
    ChangedInTarget,
    /// Nothing shows that the item was ever copied from the source.
    Unrelated,
    /// The command cannot compare or copy this, such as a client that it cannot see.
    Unverifiable,
}

impl Difference {
    /// Classifies an item that only `target` has, by the comparison with its base.
    pub fn of_missing_item(decision: &Decision, target: SyncSide) -> Difference {
        if decision.base.synced.is_none() {
            Difference::Unrelated
        } else if decision.conflicts[target.other()] {
            Difference::ChangedInTarget
        } else if decision.writes[target.other()].is_some() {
            // An application has registered the instance again.
            Difference::Unrelated
        } else {
            Difference::Outdated
        }
    }
}

/// What the user has chosen, and what is known about the target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DifferenceRule {
    /// Whether the user has chosen to keep what the target has.
    pub keeps_target: bool,
    /// Whether a change in the target is more likely a loss of data than an edit, as in a registry that was retired.
    pub distrusts_target: bool,
}

impl DifferenceRule {
    /// Whether the difference fails the command. Any other difference is only reported.
    pub fn is_failure(self, difference: Difference) -> bool {
        match difference {
            Difference::Outdated => !self.keeps_target,
            Difference::ChangedInTarget => self.distrusts_target && !self.keeps_target,
            Difference::Unrelated | Difference::Unverifiable => false,
        }
    }
}

/// A difference of one item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The kind and name of the item.
    pub item: String,
    /// What differs, and what the user can do.
    pub reason: String,
    /// The class of the difference.
    pub difference: Difference,
}

impl std::fmt::Display for Finding {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.item, self.reason)
    }
}
