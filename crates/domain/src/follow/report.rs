//! The sync progress report. The leader writes it to the replicated state, so that every node can show it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{RemovalDecision, SYNC_TASK_FIELD_BYTES_MAX};

/// Time without a response from the remote registry after which the data synced from it counts as stale, in
/// milliseconds.
const STALE_THRESHOLD_MS: i64 = 30_000;
/// Maximum number of items in each list of the sync progress report.
pub const REPORTED_NAMES_MAX: usize = 100;

/// Progress of the registry sync.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct SyncReport {
    /// The node that runs the registry sync.
    pub node: u64,
    /// Time at which the registry sync started, as Unix time in milliseconds.
    pub since_ms: i64,
    /// Time of the last response from the remote registry, as Unix time in milliseconds; 0 if there was none.
    pub heard_ms: i64,
    /// Start of the last full comparison of configs, as Unix time in milliseconds; 0 if there was none.
    pub configs_ms: i64,
    /// Start of the last full comparison of instances, as Unix time in milliseconds; 0 if there was none.
    pub instances_ms: i64,
    /// Number of configs that are equal in both registries.
    pub configs: u64,
    /// Number of instances that were synced from the remote registry to this cluster.
    pub copies_here: u64,
    /// Number of instances that were synced from this cluster to the remote registry.
    pub copies_there: u64,
    /// Number of instances that applications have registered in the remote registry.
    pub registered_there: u64,
    /// Number of instances that applications have registered in this cluster.
    pub registered_here: u64,
    /// Config deletions that have not been synced yet, because they await confirmation.
    pub config_removals: PendingRemovals,
    /// Instance deletions that have not been synced yet, because they await confirmation.
    pub instance_removals: PendingRemovals,
    /// The error that currently prevents syncing; empty if there is none.
    pub error: String,
    /// Whether the error requires operator action.
    pub needs_operator: bool,
    /// Time for which the registry sync has been stalled, in milliseconds; 0 if less than five seconds.
    pub standstill_ms: u64,
    /// Number of services and configs for which applications have received different data from the two
    /// registries for ten seconds.
    pub difference_count: u64,
    /// Differences between the two registries (truncated if there are many), each with its reason.
    pub differences: Vec<String>,
    /// The other cluster that has taken over syncing with the remote registry; empty if there is none.
    pub displaced_by: String,
    /// Why stored items are not synced until an operator takes over, with the command; empty if they are synced.
    pub halt_reason: String,
    /// The mirrored instances whose removal from this cluster is delayed or held (truncated if there are many).
    pub held_mirrors: Vec<String>,
    /// The items that could not be copied, each with its reason.
    pub failures: Vec<String>,
    /// Kinds of resources that are never copied, and why.
    pub left_out: Vec<String>,
    /// Registry sync state that is handed over to the next leader. Not shown to operators.
    #[serde(skip_serializing_if = "HandoverState::is_empty")]
    pub kept: HandoverState,
}

/// State about the remote registry that the next leader needs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct HandoverState {
    /// ID of the remote rnacos cluster that is replicated; empty until it is known.
    pub site: String,
    /// Set if a different cluster now responds at the remote address, as after a restore from backup.
    pub restored: Option<RestoredSite>,
    /// Whether the marker config was missing or outdated when it was last read.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_marker_missing: bool,
    /// The last counter that was written to the marker config. A marker with a lower one stems from a backup.
    pub marker_counter: u64,
    /// Namespaces that have existed in both registries. If one of these namespaces is missing from a registry, it was
    /// deleted there.
    pub namespaces: BTreeSet<String>,
}

/// A remote cluster whose ID has changed, probably because it was restored from a backup.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct RestoredSite {
    /// New ID of the remote cluster.
    pub site: String,
    /// Value of the operator confirmation counter when the ID change was detected. The next confirmation
    /// accepts the new ID.
    pub confirmed: u64,
}

impl HandoverState {
    fn is_empty(&self) -> bool {
        *self == HandoverState::default()
    }
}

/// Counts of deletions that registry sync is holding back until they are confirmed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct PendingRemovals {
    /// Number of removals that are waiting to be confirmed by another full listing.
    pub waiting: u64,
    /// Number of deletions that an operator must confirm.
    pub unconfirmed: u64,
}

impl PendingRemovals {
    /// Counts the deletions that a decision holds back.
    pub fn add<K>(&mut self, decision: &RemovalDecision<K>) {
        self.waiting += decision.waiting as u64;
        self.unconfirmed += decision.needs_confirmation.len() as u64;
    }

    fn sum(self) -> u64 {
        self.waiting + self.unconfirmed
    }
}

impl SyncReport {
    /// Number of config and instance deletions that await confirmation.
    pub fn pending_removal_count(&self) -> u64 {
        self.config_removals.sum() + self.instance_removals.sum()
    }

    /// Reads a stored report. Unknown fields of newer versions are ignored.
    pub fn from_stored(text: &str) -> SyncReport {
        serde_json::from_str(text).unwrap_or_default()
    }

    /// Serializes the report for storage. The longest lists are truncated until it fits.
    pub fn to_stored(&self) -> String {
        let mut report = self.clone();
        loop {
            let text = serde_json::to_string(&report).unwrap_or_default();
            if text.len() <= SYNC_TASK_FIELD_BYTES_MAX {
                return text;
            }
            let lists = [
                &mut report.failures,
                &mut report.differences,
                &mut report.left_out,
                &mut report.held_mirrors,
            ];
            match lists.into_iter().max_by_key(|list| list.len()) {
                Some(longest) if !longest.is_empty() => longest.truncate(longest.len() / 2),
                _ if !report.error.is_empty() => report
                    .error
                    .truncate(report.error.floor_char_boundary(report.error.len() / 2)),
                _ => report.kept.namespaces.clear(),
            }
        }
    }

    /// Whether a newer report has the same problems as this one, so that it need not be published urgently.
    pub fn has_same_problems(&self, newer: &SyncReport) -> bool {
        (self.standstill_ms > 0) == (newer.standstill_ms > 0)
            && self.halt_reason == newer.halt_reason
            && self.config_removals == newer.config_removals
            && self.instance_removals == newer.instance_removals
            && (&self.error, &self.differences, &self.failures)
                == (&newer.error, &newer.differences, &newer.failures)
            && self.kept == newer.kept
    }

    /// Time since the last full comparison of both registries, in milliseconds.
    pub fn lag_ms(&self, now_ms: i64) -> Option<i64> {
        let compared_ms = self.configs_ms.min(self.instances_ms);
        (compared_ms > 0).then(|| (now_ms - compared_ms).max(0))
    }

    /// Number of mirrored instances that may be stale because the remote registry does not respond. Includes
    /// configs if they are synced read-only.
    pub fn stale_item_count(&self, is_read_only: bool, now_ms: i64) -> u64 {
        if now_ms - self.heard_ms <= STALE_THRESHOLD_MS {
            return 0;
        }
        self.copies_here + if is_read_only { self.configs } else { 0 }
    }
}
