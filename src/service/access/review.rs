//! Result of rechecking a client's subscriptions against its current permissions.

use std::ops::Add;

/// Counts of affected config listeners, service subscriptions and watch patterns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PermissionReview {
    /// Number of listeners, subscriptions and patterns that this check suspended.
    pub ended: usize,
    /// Number of listeners, subscriptions and patterns that this check resumed.
    pub revived: usize,
    /// Total number of listeners, subscriptions and patterns that are now suspended.
    pub withheld: usize,
}

impl Add for PermissionReview {
    type Output = PermissionReview;

    fn add(self, other: PermissionReview) -> PermissionReview {
        PermissionReview {
            ended: self.ended + other.ended,
            revived: self.revived + other.revived,
            withheld: self.withheld + other.withheld,
        }
    }
}
