//! The text of `rnacos follow status`.

use serde::Deserialize;

use crate::output::{format_count, sanitize_line};

/// Maximum number of held deletions that the status names. `rnacos follow resolve` lists all.
const HELD_DELETIONS_MAX: usize = 20;

/// The server's sync status.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Status {
    url: String,
    phase: String,
    namespaces: Vec<String>,
    is_read_only: bool,
    is_restored: bool,
    is_stale: bool,
    has_base: bool,
    lag_ms: Option<u64>,
    configs: u64,
    /// Number of local mirrors of remote instances.
    copies_here: u64,
    /// Number of remote mirrors of local instances.
    copies_there: u64,
    registered_here: u64,
    registered_there: u64,
    config_removals: PendingRemovals,
    instance_removals: PendingRemovals,
    held_deletions: Vec<HeldDeletion>,
    held_mirrors: Vec<String>,
    error: String,
    needs_operator: bool,
    /// How long the sync has been stalled, in milliseconds.
    standstill_ms: u64,
    /// The cluster that has taken over the sync; empty if none has.
    displaced_by: String,
    halt_reason: String,
    difference_count: usize,
    differences: Vec<String>,
    undecided: Vec<String>,
    failures: Vec<String>,
    /// The items that are excluded from the sync.
    left_out: Vec<String>,
    instance_conflicts: Vec<String>,
    /// The configs of which one version was overwritten in a conflict.
    lost: Vec<OverwrittenConfig>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PendingRemovals {
    waiting: u64,
    unconfirmed: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct HeldDeletion {
    item: String,
    is_local: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct OverwrittenConfig {
    namespace_id: String,
    group_name: String,
    data_id: String,
}

/// Lines of the form `name: value`.
#[derive(Default)]
struct StatusLines(String);

impl StatusLines {
    fn add(&mut self, name: &str, value: impl ToString) {
        self.0
            .push_str(&format!("{name}: {}\n", sanitize_line(&value.to_string())));
    }

    fn add_each(&mut self, name: &str, values: &[String]) {
        for value in values {
            self.add(name, value);
        }
    }
}

impl Status {
    pub(super) fn to_text(&self) -> String {
        let mut lines = StatusLines::default();
        self.add_progress(&mut lines);
        self.add_sync_problems(&mut lines);
        self.add_item_problems(&mut lines);
        lines.0
    }

    /// Lists the items that `resume --remove` would delete, each with its registry; `None` if no deletion is held.
    pub(super) fn describe_held_deletions(&self) -> Option<String> {
        let count = self.held_deletion_count();
        let mut lines = StatusLines::default();
        self.add_held_deletions(&mut lines, usize::MAX);
        (count > 0).then(|| format!("{}This deletes {}.", lines.0, format_count(count, "item")))
    }

    fn held_deletion_count(&self) -> u64 {
        self.config_removals.unconfirmed + self.instance_removals.unconfirmed
    }

    fn add_held_deletions(&self, lines: &mut StatusLines, max: usize) {
        for deletion in self.held_deletions.iter().take(max) {
            let name = if deletion.is_local {
                "to delete in this cluster"
            } else {
                "to delete in the remote registry"
            };
            lines.add(name, &deletion.item);
        }
        for mirror in self.held_mirrors.iter().take(max) {
            lines.add("to delete in this cluster", format!("mirrored {mirror}"));
        }
    }

    fn add_progress(&self, lines: &mut StatusLines) {
        lines.add("registry", &self.url);
        lines.add("state", &self.phase);
        match self.lag_ms {
            Some(lag_ms) => lines.add("last comparison", format!("{} s ago", lag_ms / 1_000)),
            None => lines.add("last comparison", "never"),
        }
        lines.add("configs in sync", self.configs);
        if self.is_read_only {
            lines.add("read-only replicated namespaces", self.namespaces.join(", "));
            lines.add("instances mirrored from the remote registry", self.copies_here);
        } else {
            lines.add(
                "instances registered locally",
                format!(
                    "{} ({} copied to remote)",
                    self.registered_here, self.copies_there
                ),
            );
            lines.add(
                "instances registered remotely",
                format!("{} ({} copied to local)", self.registered_there, self.copies_here),
            );
        }
    }

    fn add_sync_problems(&self, lines: &mut StatusLines) {
        let waiting = self.config_removals.waiting + self.instance_removals.waiting;
        if waiting > 0 {
            lines.add("deletions pending until the next sync", waiting);
        }
        if self.held_deletion_count() > 0 {
            let advice = "keep or delete them with `rnacos follow resolve`, or delete all with `rnacos follow resume --remove`";
            lines.add(
                "deletions awaiting confirmation",
                format!("{}; {advice}", self.held_deletion_count()),
            );
            self.add_held_deletions(lines, HELD_DELETIONS_MAX);
        }
        if !self.error.is_empty() && self.error != self.halt_reason {
            let outlook = if self.needs_operator {
                "operator action required"
            } else {
                "retrying automatically"
            };
            lines.add("problem", format!("{}; {outlook}", self.error));
        }
        if self.standstill_ms > 0 {
            lines.add("sync stalled", format!("for {} s", self.standstill_ms / 1_000));
        }
        if self.is_restored {
            let reason = "the remote cluster has a new cluster ID, probably because it was restored from a backup. This \
                cluster may have the only copy of newer data; save it with `rnacos backup` before `rnacos follow resume` \
                overwrites it with the remote data";
            lines.add("paused because", reason);
        }
        if !self.halt_reason.is_empty() {
            let name = if self.phase == "paused" {
                "paused because"
            } else {
                "only ephemeral instances are synced"
            };
            lines.add(name, &self.halt_reason);
        } else if !self.displaced_by.is_empty() {
            lines.add(
                "paused because",
                format!("cluster {} has taken over the sync", self.displaced_by),
            );
        }
        if self.is_stale {
            lines.add(
                "stale",
                "the remote registry is not responding, so the data synced from it may be outdated",
            );
        }
    }

    fn add_item_problems(&self, lines: &mut StatusLines) {
        lines.add_each("differs", &self.differences);
        let unnamed = self.difference_count.saturating_sub(self.differences.len());
        if unnamed > 0 {
            lines.add("differs", format!("{unnamed} more"));
        }
        for item in &self.undecided {
            lines.add(
                "undecided",
                format!("{item}; choose a side with `rnacos follow resolve`"),
            );
        }
        lines.add_each("failed to copy", &self.failures);
        lines.add_each("excluded from sync", &self.left_out);

        // Without a sync base, it is only known that the two registries differed when the sync started.
        let conflict = if self.has_base {
            "conflict (changed on both sides)"
        } else {
            "conflict (different before the sync started, or changed on both sides)"
        };
        for instance in &self.instance_conflicts {
            lines.add(conflict, format!("instance {instance}"));
        }
        for config in &self.lost {
            lines.add(
                conflict,
                format!("{}/{}/{}", config.namespace_id, config.group_name, config.data_id),
            );
        }
    }
}
