//! How far the follower is. The leader writes it to the replicated state, so that every node can show it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use domain::follow::{Judged, TEXT_BYTES_MAX};

/// Time after which copies here count as stale if the other registry does not answer, ms.
const STALE_MS: i64 = 30_000;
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
    /// Whether waiting does not help against that.
    pub needs_operator: bool,
    /// Time for which copying has stood still, ms; 0 below five seconds.
    pub standstill_ms: u64,
    /// Number of services and configs of which applications have got something else on the two sides for ten seconds.
    pub difference_count: u64,
    /// The first of them, each with the reason.
    pub differences: Vec<String>,
    /// The cluster that follows the other registry instead of this one; empty if none does.
    pub displaced_by: String,
    /// What could not be copied, and why.
    pub failures: Vec<String>,
    /// Kinds of things that are never copied, and why.
    pub left_out: Vec<String>,
    /// What a successor must know. Operators do not get it.
    #[serde(skip_serializing_if = "Kept::is_empty")]
    pub(super) kept: Kept,
}

/// What a successor must know of the other registry as a whole.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Kept {
    /// Id of the cluster at the other site; empty until it is known.
    pub(super) site: String,
    /// Another cluster that answers in its place.
    pub(super) restored: Option<Restored>,
    /// Namespaces that both sides have had. One that a side lacks was deleted there.
    pub(super) namespaces: BTreeSet<String>,
}

/// A cluster that answers in the place of the other site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Restored {
    /// Id of the cluster.
    pub(super) site: String,
    /// How often operators had confirmed by then. The next confirmation accepts it.
    pub(super) confirmed: u64,
}

impl Kept {
    fn is_empty(&self) -> bool {
        *self == Kept::default()
    }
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

    /// The text to store. The longest lists are shortened until it fits.
    pub(super) fn to_stored(&self) -> String {
        let mut report = self.clone();
        loop {
            let text = serde_json::to_string(&report).unwrap_or_default();
            if text.len() <= TEXT_BYTES_MAX {
                return text;
            }
            let lists = [
                &mut report.failures,
                &mut report.differences,
                &mut report.left_out,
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

    /// Whether operators would learn nothing urgent from a newer report.
    pub(super) fn has_problems_of(&self, newer: &Report) -> bool {
        (self.standstill_ms > 0) == (newer.standstill_ms > 0)
            && (&self.error, &self.differences, &self.failures)
                == (&newer.error, &newer.differences, &newer.failures)
            && (self.removals(), &self.kept) == (newer.removals(), &newer.kept)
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
