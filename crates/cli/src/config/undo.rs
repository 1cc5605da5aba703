//! `rnacos config undo`: reverts a release. An rnacos server plans the revert itself. For Nacos, and for
//! history written by older rnacos versions, the command finds the changes by their message.

use std::collections::BTreeSet;

use super::plan::{DesiredConfig, PlanOptions, RevertPlan, revert_release};
use crate::arguments::config::UndoCommand;
use crate::release::release_summary;
use crate::{CommandResult, Context, Failure};
use client::{ListedConfig, UndoResult, UndoTarget, Version};
use domain::config::message_contains_reason;

/// Maximum gap between two changes of one release, in milliseconds. Older servers write the changes one by one.
const RELEASE_CHANGE_GAP_MAX_MS: i64 = 2_000;

/// A config that a release has changed.
struct ReleasedConfig {
    listed: ListedConfig,
    change: Version,
    at_ms: i64,
    /// True if the config has not changed since the release.
    is_newest: bool,
}

pub(super) async fn undo(mut context: Context, command: &UndoCommand) -> CommandResult {
    let namespace = command.namespace.as_deref();
    let route = command.route.release_mode();
    let message = command.message.as_deref();
    let ids = command.release.as_slice();
    let wanted = message.map_or(UndoTarget::Ids(ids), UndoTarget::Reason);
    let reason = message
        .map(|message| format!("undo: {message}"))
        .unwrap_or_default();
    let unknown = || {
        Failure::Failed(
            "nothing to revert: the history has no changes from this release; list release IDs with `rnacos config \
             history`"
                .to_owned(),
        )
    };
    let Some(mut undone) = context
        .client
        .revert_releases(namespace, wanted, &reason, &route.dry_run())
        .await?
    else {
        let (namespace, message) = namespace.zip(message).ok_or_else(unknown)?;
        return undo_by_message(context, namespace, message, command).await;
    };
    if !route.is_dry_run && undone.entries > 0 {
        if !command.yes {
            undone.released.warnings.iter().for_each(crate::output::warn);
        }
        context.confirm_changes(&describe_revert(&undone), command.yes)?;
        let done = context
            .client
            .revert_releases(namespace, UndoTarget::Ids(&undone.undoes), &reason, &route)
            .await?;
        undone = done.ok_or_else(unknown)?;
    }
    let is_partial = undone
        .changes
        .iter()
        .any(|change| ["keep", "final"].contains(&&*change.action));
    Ok(
        release_summary(&context, describe_revert(&undone), &undone.released, &route)
            .with_failure_exit_code(is_partial),
    )
}

/// Returns one line for each change, followed by the counts.
fn describe_revert(undone: &UndoResult) -> String {
    let namespaces: BTreeSet<_> = undone
        .changes
        .iter()
        .map(|one| one.namespace_id.as_str())
        .collect();
    let mut shown = String::new();
    let mut count = |action: &str, sign: char, note: &str| {
        let chosen = undone.changes.iter().filter(|one| one.action == action);
        let lines = chosen.map(|one| {
            let place = if namespaces.len() > 1 {
                format!("{}/", one.namespace_id)
            } else {
                String::new()
            };
            let variant = if one.gray_name.is_empty() {
                ""
            } else {
                " gray version "
            };
            format!(
                "{sign} {place}{}/{}{variant}{}{note}\n",
                one.group_name, one.data_id, one.gray_name
            )
        });
        let lines: Vec<_> = lines.collect();
        shown.push_str(&lines.concat());
        lines.len()
    };
    let new = count("create", '+', "");
    let changed = count("change", '~', "");
    let deleted = count("remove", '-', "");
    let left_out = count("keep", '!', ": skipped because it was modified after the release")
        + count(
            "final",
            '!',
            ": cannot be reverted; only online/offline changes of a prompt or skill version can be undone",
        );
    let namespaces = Vec::from_iter(namespaces).join(", ");
    shown.push_str(&format!(
        "{namespaces}: {new} new, {changed} changed, {deleted} deleted, 0 unchanged"
    ));
    if left_out > 0 {
        shown.push_str(&format!(", {left_out} skipped"));
    }
    if undone.entries > 1 {
        shown.push_str(&format!(
            "; clients receive the changes in {} batches",
            undone.entries
        ));
    }
    shown
}

async fn undo_by_message(
    mut context: Context,
    namespace: &str,
    message: &str,
    command: &UndoCommand,
) -> CommandResult {
    let released = last_release(&mut context, namespace, message).await?;
    if released.is_empty() {
        return Err(Failure::Failed(format!(
            "no config in namespace {namespace} was changed with the message {message:?}"
        )));
    }
    let mut back = RevertPlan::default();
    for one in released {
        let name = format!("{}/{}", one.listed.group, one.listed.data_id);
        if !one.is_newest {
            back.skipped.push(format!(
                "{name}: skipped because it was modified after the release"
            ));
            continue;
        }
        let key = (namespace, one.listed.group.as_str(), one.listed.data_id.as_str());
        match context.client.content_before_change(key, &one.change).await? {
            None => back.new.push(one.listed),
            Some((content, attributes)) => back.before.push(DesiredConfig {
                group: one.listed.group.to_string(),
                data_id: one.listed.data_id.to_string(),
                content,
                attributes,
                file_md5: None,
            }),
        }
    }
    let message = format!("undo: {message}");
    let how = PlanOptions {
        message: &message,
        prune: None,
        release_options: &command.route.release_mode(),
        yes: command.yes,
    };
    revert_release(context, namespace, back, how).await
}

/// Returns the configs changed by the most recent release with this message.
async fn last_release(
    context: &mut Context,
    namespace: &str,
    message: &str,
) -> Result<Vec<ReleasedConfig>, Failure> {
    let mut released = Vec::new();
    for listed in context.client.configs_with_attributes(namespace).await? {
        let key = (namespace, listed.group.as_str(), listed.data_id.as_str());
        let changes = context.client.fetch_config_history(key).await?;
        let changes = changes.into_iter().filter(|change| !change.is_variant);
        let mut changes = changes.enumerate();
        let Some((position, change)) =
            changes.find(|(_, change)| message_contains_reason(&change.message, message))
        else {
            continue;
        };
        released.push(ReleasedConfig {
            listed,
            at_ms: change.at.parse().unwrap_or_default(),
            change,
            is_newest: position == 0,
        });
    }
    released.sort_by_key(|one| std::cmp::Reverse(one.at_ms));
    let mut pairs = released.windows(2);
    let end = pairs.position(|pair| pair[0].at_ms - pair[1].at_ms > RELEASE_CHANGE_GAP_MAX_MS);
    released.truncate(end.map_or(released.len(), |last| last + 1));
    Ok(released)
}
