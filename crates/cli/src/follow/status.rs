//! The text of `rnacos follow status`.

use crate::output::{format_count, sanitize_line};
use domain::api::sync::SyncStatus;

/// Maximum number of held deletions that the status names. `rnacos follow resolve` lists all.
const HELD_DELETIONS_MAX: usize = 20;
/// Names the held deletions that `resume --remove` skips.
pub(super) const HEALTHY_INSTANCES_NOTE: &str =
    "an instance that the remote registry lists as healthy is deleted only by `rnacos follow resolve`";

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

pub(super) fn status_text(status: &SyncStatus) -> String {
    let mut lines = StatusLines::default();
    add_progress(status, &mut lines);
    add_sync_problems(status, &mut lines);
    add_item_problems(status, &mut lines);
    lines.0
}

/// Lists the items that `resume --remove` would delete, each with its registry; `None` if no deletion is held.
pub(super) fn describe_held_deletions(status: &SyncStatus) -> Option<String> {
    let count = held_deletion_count(status);
    let mut lines = StatusLines::default();
    add_held_deletions(status, &mut lines, usize::MAX);
    let count_text = format_count(count, "item");
    let summary = if has_held_remote_instance(status) {
        format!("This deletes up to {count_text}; {HEALTHY_INSTANCES_NOTE}.")
    } else {
        format!("This deletes {count_text}.")
    };
    (count > 0).then_some(lines.0 + &summary)
}

/// Whether the deletion of an instance in the remote registry is held.
pub(super) fn has_held_remote_instance(status: &SyncStatus) -> bool {
    let mut deletions = status.held_deletions.iter();
    deletions.any(|deletion| !deletion.is_local && deletion.item.starts_with("instance "))
}

fn held_deletion_count(status: &SyncStatus) -> u64 {
    status.report.config_removals.unconfirmed + status.report.instance_removals.unconfirmed
}

fn add_held_deletions(status: &SyncStatus, lines: &mut StatusLines, max: usize) {
    for deletion in status.held_deletions.iter().take(max) {
        let name = if deletion.is_local {
            "to delete in this cluster"
        } else {
            "to delete in the remote registry"
        };
        lines.add(name, &deletion.item);
    }
    for mirror in status.report.held_mirrors.iter().take(max) {
        lines.add("to delete in this cluster", format!("mirrored {mirror}"));
    }
}

fn add_progress(status: &SyncStatus, lines: &mut StatusLines) {
    lines.add("registry", &status.url);
    lines.add("state", &status.phase);
    match status.lag_ms {
        Some(lag_ms) => lines.add("last comparison", format!("{} s ago", lag_ms / 1_000)),
        None => lines.add("last comparison", "never"),
    }
    lines.add("configs in sync", status.report.configs);
    if status.is_read_only {
        lines.add("read-only replicated namespaces", status.namespaces.join(", "));
        lines.add(
            "instances mirrored from the remote registry",
            status.report.copies_here,
        );
    } else {
        lines.add(
            "instances registered locally",
            format!(
                "{} ({} copied to remote)",
                status.report.registered_here, status.report.copies_there
            ),
        );
        lines.add(
            "instances registered remotely",
            format!(
                "{} ({} copied to local)",
                status.report.registered_there, status.report.copies_here
            ),
        );
    }
}

fn add_sync_problems(status: &SyncStatus, lines: &mut StatusLines) {
    let waiting = status.report.config_removals.waiting + status.report.instance_removals.waiting;
    if waiting > 0 {
        lines.add("deletions pending until the next sync", waiting);
    }
    if held_deletion_count(status) > 0 {
        let advice = "keep or delete them with `rnacos follow resolve`, or delete all with `rnacos follow resume --remove`";
        lines.add(
            "deletions awaiting confirmation",
            format!("{}; {advice}", held_deletion_count(status)),
        );
        add_held_deletions(status, lines, HELD_DELETIONS_MAX);
        if has_held_remote_instance(status) {
            lines.add("note", HEALTHY_INSTANCES_NOTE);
        }
    }
    if !status.report.error.is_empty() && status.report.error != status.report.halt_reason {
        let outlook = if status.report.needs_operator {
            "operator action required"
        } else {
            "retrying automatically"
        };
        lines.add("problem", format!("{}; {outlook}", status.report.error));
    }
    if status.report.standstill_ms > 0 {
        lines.add(
            "sync stalled",
            format!("for {} s", status.report.standstill_ms / 1_000),
        );
    }
    if status.is_restored {
        let reason = "the remote cluster has a new cluster ID, probably because it was restored from a backup. This \
                cluster may have the only copy of newer data; save it with `rnacos backup` before `rnacos follow resume` \
                overwrites it with the remote data";
        lines.add("paused because", reason);
    }
    if !status.report.halt_reason.is_empty() {
        let name = if status.phase == "paused" {
            "paused because"
        } else {
            "only ephemeral instances are synced"
        };
        lines.add(name, &status.report.halt_reason);
    } else if !status.report.displaced_by.is_empty() {
        lines.add(
            "paused because",
            format!("cluster {} has taken over the sync", status.report.displaced_by),
        );
    }
    if status.is_stale {
        lines.add(
            "stale",
            "the remote registry is not responding, so the data synced from it may be outdated",
        );
    }
}

fn add_item_problems(status: &SyncStatus, lines: &mut StatusLines) {
    lines.add_each("differs", &status.report.differences);
    let unnamed = status
        .report
        .difference_count
        .saturating_sub(status.report.differences.len() as u64);
    if unnamed > 0 {
        lines.add("differs", format!("{unnamed} more"));
    }
    for item in &status.undecided {
        lines.add(
            "undecided",
            format!("{item}; choose a side with `rnacos follow resolve`"),
        );
    }
    lines.add_each("failed to copy", &status.report.failures);
    lines.add_each("excluded from sync", &status.report.left_out);

    // Without a sync base, it is only known that the two registries differed when the sync started.
    let conflict = if status.has_base {
        "conflict (changed on both sides)"
    } else {
        "conflict (different before the sync started, or changed on both sides)"
    };
    for instance in &status.instance_conflicts {
        lines.add(conflict, format!("instance {instance}"));
    }
    for config in &status.lost {
        lines.add(
            conflict,
            format!("{}/{}/{}", config.namespace_id, config.group_name, config.data_id),
        );
    }
}
