//! How far the follower is. The leader writes it to the replicated state, so that every node can show it.

use serde::{Deserialize, Serialize};

use super::STALE_MS;
use domain::follow::Judged;

/// Maximum number of names in each list.
pub(super) const NAMES_MAX: usize = 100;

/// How far the follower is.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Report {
    /// The node that follows.
    pub node: u64,
    /// Time at which it began, ms since 1970.
    pub since_ms: i64,
    /// Time of the last answer of the other registry, ms since 1970; 0: none.
    pub heard_ms: i64,
    /// Beginning of the last complete comparison of the configs, ms since 1970; 0: none.
    pub configs_ms: i64,
    /// The same for instances.
    pub instances_ms: i64,
    /// Number of configs that are equal on both sides.
    pub configs: u64,
    /// Number of copies of their instances here.
    pub copies_here: u64,
    /// Number of copies of our instances there.
    pub copies_there: u64,
    /// Number of instances that applications have registered there.
    pub registered_there: u64,
    /// Number of instances that applications have registered here.
    pub registered_here: u64,
    /// Removals of configs that are not carried out yet.
    pub config_removals: Removing,
    /// The same for instances.
    pub instance_removals: Removing,
    /// Why the other registry cannot be followed at the moment; empty if it can.
    pub error: String,
    /// The cluster that follows the other registry instead of this one; empty if none does.
    pub displaced_by: String,
    /// What could not be copied, and why.
    pub failures: Vec<String>,
    /// Kinds of things that are never copied, and why.
    pub left_out: Vec<String>,
}

/// Numbers of removals that are not carried out yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Removing {
    /// They wait for another list.
    pub waiting: u64,
    /// An operator must confirm them.
    pub unconfirmed: u64,
}

impl Removing {
    pub(super) fn add<K>(&mut self, judged: &Judged<K>) {
        self.waiting += judged.waiting as u64;
        self.unconfirmed += judged.asked as u64;
    }

    fn sum(self) -> u64 {
        self.waiting + self.unconfirmed
    }
}

impl Report {
    /// Number of removals that are not carried out yet.
    pub(super) fn removals(&self) -> u64 {
        self.config_removals.sum() + self.instance_removals.sum()
    }

    /// Reads a stored report. Unknown fields of newer versions are ignored.
    pub(super) fn read(text: &str) -> Report {
        serde_json::from_str(text).unwrap_or_default()
    }

    /// Time since both sides were compared completely, ms.
    pub(super) fn lag_ms(&self, now_ms: i64) -> Option<i64> {
        let compared_ms = self.configs_ms.min(self.instances_ms);
        (compared_ms > 0).then(|| (now_ms - compared_ms).max(0))
    }

    /// Number of copies here that may be outdated, because the other registry does not answer. Configs count if they are
    /// read-only copies.
    pub(super) fn stale(&self, is_read_only: bool, now_ms: i64) -> u64 {
        if now_ms - self.heard_ms <= STALE_MS {
            return 0;
        }
        self.copies_here + if is_read_only { self.configs } else { 0 }
    }
}
