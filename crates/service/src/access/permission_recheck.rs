//! Result of rechecking a client's subscriptions against its current permissions.

use std::ops::Add;

/// Counts of affected config listeners, service subscriptions and watch patterns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PermissionRecheckCounts {
    /// Number of listeners, subscriptions and patterns that this check suspended.
    pub suspended: usize,
    /// Number of listeners, subscriptions and patterns that this check resumed.
    pub resumed: usize,
    /// Total number of listeners, subscriptions and patterns that are now suspended.
    pub withheld: usize,
}

impl Add for PermissionRecheckCounts {
    type Output = PermissionRecheckCounts;

    fn add(self, other: PermissionRecheckCounts) -> PermissionRecheckCounts {
        PermissionRecheckCounts {
            suspended: self.suspended + other.suspended,
            resumed: self.resumed + other.resumed,
            withheld: self.withheld + other.withheld,
        }
    }
}
