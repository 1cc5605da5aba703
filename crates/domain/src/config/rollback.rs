//! Finds "the previous version" of a config in its history.
//!
//! A rollback reverts only the latest change, and reports any other change that it skips or reverts. The row of an
//! update or a deletion stores the content from before that change, so one row is enough to revert it.

use serde::{Deserialize, Serialize};

use super::batch::StoredConfigVersions;
use super::{ApprovalView, ConfigHistoryRow, Operation, VersionSelector};
use crate::model::reserved_names::CONFLICT_GRAY_NAME;
use crate::model::{Attributes, Md5};

/// What a rollback of a config does.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RollbackPlan {
    /// Whether earlier content is restored, or why not.
    pub outcome: RollbackOutcome,
    /// MD5 of the stable version that the plan applies to; null if the config does not exist.
    pub md5: Option<String>,
    /// The version to restore. For `unchanged` and `gray`, the one that the user can select explicitly.
    pub previous: Option<PreviousVersion>,
    /// Number of changes after the selected one, which are reverted too.
    pub later_changes: usize,
    /// Release ID of the newest secret rotation that the plan skips, or of the selected one.
    pub rotation: Option<u64>,
    /// Whether the change has created the config again, so that the content from before its deletion is restored.
    pub is_recreated: bool,
    /// Name of the gray version that was changed after the stable version.
    pub gray_name: Option<String>,
    /// Whether that gray release is still running.
    pub is_gray_running: bool,
}

/// The kind of a rollback plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum RollbackOutcome {
    /// The history does not have the change.
    #[default]
    NoHistory,
    /// The previous version is published again.
    Restore,
    /// The change has created the config, so there is no previous version.
    Created,
    /// The change has published what the config already had, so there is nothing to revert.
    Unchanged,
    /// The change belongs to a gray release. A rollback would revert an older change instead.
    Gray,
    /// The selected change is a secret rotation, which only an undo reverts.
    Rotation,
}

/// An earlier stable version of a config.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PreviousVersion {
    /// ID of the history row that stores the content and the attributes.
    pub history_id: String,
    /// Number of the version in history lists.
    pub version: String,
    /// When it was published, as Unix time in milliseconds; null if that row has expired.
    pub at_ms: Option<i64>,
    /// Who published it; empty if that is unknown.
    pub user: String,
    /// The message of that publish.
    pub message: String,
    /// The approvers and the emergency flag of that publish, unless it was an ordinary one.
    #[serde(flatten)]
    pub approval: Option<ApprovalView>,
}

/// What a history row has done to the stable version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Effect {
    /// An update of the content or the attributes, or a deletion.
    Edit,
    /// A publish that changed nothing.
    Repetition,
    Rotation,
    Creation,
    /// A creation that continues the history of another registry.
    Import,
}

struct StableChange<'a> {
    row: &'a ConfigHistoryRow,
    effect: Effect,
}

/// Plans the rollback of the latest change, or of the change at `at_ms`. `history` is sorted newest first.
pub fn plan(stored: &StoredConfigVersions, history: &[ConfigHistoryRow], at_ms: Option<i64>) -> RollbackPlan {
    let mut plan = RollbackPlan {
        md5: stored.stable.as_ref().map(|stable| stable.md5.to_string()),
        ..RollbackPlan::default()
    };
    let is_selected = |row: &ConfigHistoryRow| at_ms.is_none_or(|at_ms| row.at_ms == at_ms);
    let all_changes = stable_changes(stored, history);
    let later_changes = all_changes.iter().position(|change| is_selected(change.row));
    plan.later_changes = later_changes.unwrap_or_default();
    let changes = &all_changes[later_changes.unwrap_or(all_changes.len())..];

    let is_skipped = |change: &&StableChange<'_>| matches!(change.effect, Effect::Rotation | Effect::Import);
    let (skipped, changes) = changes.split_at(changes.iter().take_while(is_skipped).count());
    let rotation = skipped.iter().find(|change| change.effect == Effect::Rotation);
    plan.rotation = rotation.map(|change| change.row.release);
    if at_ms.is_some() && rotation.is_some() {
        plan.outcome = RollbackOutcome::Rotation;
        return plan;
    }

    let reverted = changes.first();
    let is_newer_gray_change = |row: &&ConfigHistoryRow| {
        let is_rotated = skipped.iter().any(|change| is_same_release(change.row, row));
        is_selected(row) && !is_rotated && blocks_rollback(row, reverted, stored)
    };
    if let Some(row) = history.iter().find(is_newer_gray_change) {
        plan.outcome = RollbackOutcome::Gray;
        plan.gray_name = Some(row.version.gray_name().to_owned());
        plan.is_gray_running = stored.grays.by_name(row.version.gray_name()).is_some();
        plan.previous = version_before_last_edit(changes, history);
        return plan;
    }

    let Some(reverted) = reverted else {
        return plan;
    };
    if reverted.effect == Effect::Repetition && plan.later_changes > 0 {
        plan.outcome = RollbackOutcome::Restore;
        plan.previous = Some(version_before(reverted, changes.get(1), history));
        return plan;
    }
    plan.previous = version_before_last_edit(changes, history);
    plan.is_recreated = reverted.effect == Effect::Creation && plan.previous.is_some();
    plan.outcome = match reverted.effect {
        Effect::Repetition => RollbackOutcome::Unchanged,
        _ if plan.previous.is_some() => RollbackOutcome::Restore,
        _ => RollbackOutcome::Created,
    };
    plan
}

/// The number under which history lists show the content from before their oldest row.
pub fn initial_version_number(oldest_row_id: u64) -> u64 {
    oldest_row_id.saturating_sub(1)
}

fn stable_changes<'a>(
    stored: &StoredConfigVersions,
    history: &'a [ConfigHistoryRow],
) -> Vec<StableChange<'a>> {
    let mut after = stored
        .stable
        .as_ref()
        .map(|stable| (stable.md5, &*stable.attributes));
    let mut rows = history
        .iter()
        .filter(|row| row.version == VersionSelector::Stable)
        .peekable();
    let mut changes = Vec::new();
    while let Some(row) = rows.next() {
        let continues_history = rows
            .peek()
            .is_some_and(|older| older.operation != Operation::Delete);
        let effect = match row.operation {
            Operation::Insert if continues_history => Effect::Import,
            Operation::Insert => Effect::Creation,
            Operation::Update => effect_of_update(row, after),
            Operation::Delete => Effect::Edit,
        };
        changes.push(StableChange { row, effect });
        after = Some((row.md5, &*row.attributes));
    }
    changes
}

fn effect_of_update(row: &ConfigHistoryRow, after: Option<(Md5, &Attributes)>) -> Effect {
    let Some((_, attributes)) = after.filter(|(md5, _)| *md5 == row.md5) else {
        return Effect::Edit;
    };
    let old_pins = &row.attributes.secret_versions;
    let new_pins = &attributes.secret_versions;
    if old_pins != new_pins && old_pins.names().eq(new_pins.names()) {
        Effect::Rotation
    } else if *row.attributes == *attributes {
        Effect::Repetition
    } else {
        Effect::Edit
    }
}

/// Whether a row is a gray change that the user may mean instead of `reverted`.
fn blocks_rollback(
    row: &ConfigHistoryRow,
    reverted: Option<&StableChange<'_>>,
    stored: &StoredConfigVersions,
) -> bool {
    let gray_name = row.version.gray_name();
    if row.version == VersionSelector::Stable || gray_name == CONFLICT_GRAY_NAME {
        return false;
    }
    // With the API of Nacos, a promotion is a publish of the gray content, followed by a separate stop.
    let has_stable_content = stored.stable.as_ref().is_some_and(|stable| stable.md5 == row.md5);
    let completes_promotion = row.operation == Operation::Delete && has_stable_content;
    let Some(change) = reverted else {
        return true;
    };
    let is_newer = row.id > change.row.id;
    // A promotion and a deletion end their gray releases, so reverting the stable version reaches all clients.
    if (is_newer && completes_promotion) || is_same_release(change.row, row) {
        return stored.grays.by_name(gray_name).is_some();
    }
    is_newer
}

fn is_same_release(one: &ConfigHistoryRow, other: &ConfigHistoryRow) -> bool {
    one.id.log_index() == other.id.log_index() || (one.release != 0 && one.release == other.release)
}

fn version_before_last_edit(
    changes: &[StableChange<'_>],
    history: &[ConfigHistoryRow],
) -> Option<PreviousVersion> {
    let position = changes.iter().position(|change| change.effect == Effect::Edit)?;
    Some(version_before(
        &changes[position],
        changes.get(position + 1),
        history,
    ))
}

/// The version that `change` has replaced. `older` is the change that has published it.
fn version_before(
    change: &StableChange<'_>,
    older: Option<&StableChange<'_>>,
    history: &[ConfigHistoryRow],
) -> PreviousVersion {
    let published = older.map(|older| older.row);
    let version = match published {
        Some(row) => row.id.0,
        None if change.row.operation == Operation::Delete => change.row.id.0,
        None => initial_version_number(history.last().unwrap_or(change.row).id.0),
    };
    PreviousVersion {
        history_id: change.row.id.0.to_string(),
        version: version.to_string(),
        at_ms: published.map(|row| row.at_ms),
        user: published.map(|row| row.user.to_string()).unwrap_or_default(),
        message: published.map(|row| row.message.to_string()).unwrap_or_default(),
        approval: published.and_then(|row| row.approval_view().unless_ordinary()),
    }
}
