//! `rnacos config undo`: reverts a release. An rnacos server plans the revert itself. For Nacos, and for
//! history written by older rnacos versions, the command finds the changes by their message.

use std::collections::BTreeSet;

use super::plan::{DesiredConfig, PlanOptions, RevertPlan, revert_release};
use crate::arguments::config::UndoCommand;
use crate::release_report::release_summary;
use crate::{CommandResult, Context, Failure};
use client::{ListedConfig, UndoResult, UndoTarget, Version};
use domain::ai::entries::EntryPart;
use domain::api::releases::UndoEffect;
use domain::model::OptionalAttribute;

/// Maximum gap between two changes of one release, in milliseconds. Nacos stores the changes one by one.
const RELEASE_CHANGE_GAP_MAX_MS: i64 = 2_000;

/// A config that a release has changed.
struct ReleasedConfig {
    listed: ListedConfig,
    /// The history entry that the release wrote for this config.
    change: Version,
    at_ms: i64,
    /// True if the config has not changed since the release.
    is_latest_change: bool,
}

pub(super) async fn undo(mut context: Context, command: &UndoCommand) -> CommandResult {
    let namespace = command.namespace.as_deref();
    let release_options = command.route.release_mode();
    let message = command.message.as_deref();
    let ids = command.release.as_slice();
    let target = message.map_or(UndoTarget::Ids(ids), UndoTarget::Reason);
    let reason = message
        .map(|message| format!("undo: {message}"))
        .unwrap_or_default();
    let not_found_error = || {
        Failure::Failed(
            "nothing to revert: the history has no changes from this release; list release IDs with `rnacos config \
             history`"
                .to_owned(),
        )
    };
    let Some(mut undo_result) = context
        .client
        .revert_releases(namespace, target, &reason, &release_options.dry_run())
        .await?
    else {
        let (namespace, message) = namespace.zip(message).ok_or_else(not_found_error)?;
        return undo_by_message(context, namespace, message, command).await;
    };
    if !release_options.is_dry_run && undo_result.entries > 0 {
        if !command.yes {
            undo_result.released.warnings.iter().for_each(crate::output::warn);
        }
        context.confirm_changes(&describe_revert(&undo_result), command.yes)?;
        let response = context
            .client
            .revert_releases(
                namespace,
                UndoTarget::Ids(&Vec::from_iter(undo_result.undoes)),
                &reason,
                &release_options,
            )
            .await?;
        undo_result = response.ok_or_else(not_found_error)?;
    }
    let is_partial = undo_result
        .changes
        .iter()
        .any(|change| matches!(change.action, UndoEffect::Keep | UndoEffect::Final));
    Ok(release_summary(
        &context,
        describe_revert(&undo_result),
        &undo_result.released,
        &release_options,
    )
    .with_failure_exit_code(is_partial))
}

/// Returns one line for each change, followed by the counts.
fn describe_revert(undo_result: &UndoResult) -> String {
    let namespaces: BTreeSet<_> = undo_result
        .changes
        .iter()
        .map(|change| change.namespace_id.as_str())
        .collect();
    let mut report = String::new();
    let mut report_and_count = |action: UndoEffect, sign: char, note: &str| {
        let matching = undo_result
            .changes
            .iter()
            .filter(|change| change.action == action);
        let lines = matching.map(|change| {
            let namespace_prefix = if namespaces.len() > 1 {
                format!("{}/", change.namespace_id)
            } else {
                String::new()
            };
            let gray_label = if change.gray_name.is_empty() {
                ""
            } else {
                " gray version "
            };
            format!(
                "{sign} {namespace_prefix}{}/{}{gray_label}{}{note}\n",
                change.group_name, change.data_id, change.gray_name
            )
        });
        let lines: Vec<_> = lines.collect();
        report.push_str(&lines.concat());
        lines.len()
    };
    let new = report_and_count(UndoEffect::Create, '+', "");
    let changed = report_and_count(UndoEffect::Change, '~', "");
    let deleted = report_and_count(UndoEffect::Remove, '-', "");
    let keeps_ai_entry = undo_result
        .changes
        .iter()
        .any(|change| change.action == UndoEffect::Keep && EntryPart::is_possible_in(&change.group_name));
    let keep_note = if keeps_ai_entry {
        ": skipped because it was modified after the release, or applications run a version that the release has created"
    } else {
        ": skipped because it was modified after the release"
    };
    let skipped = report_and_count(UndoEffect::Keep, '!', keep_note)
        + report_and_count(
            UndoEffect::Final,
            '!',
            ": cannot be reverted; only online/offline changes of a prompt or skill version can be undone",
        );
    let namespaces = Vec::from_iter(namespaces).join(", ");
    report.push_str(&format!(
        "{namespaces}: {new} new, {changed} changed, {deleted} deleted, 0 unchanged"
    ));
    if skipped > 0 {
        report.push_str(&format!(", {skipped} skipped"));
    }
    if undo_result.entries > 1 {
        report.push_str(&format!(
            "; clients receive the changes in {} batches",
            undo_result.entries
        ));
    }
    report
}

async fn undo_by_message(
    mut context: Context,
    namespace: &str,
    message: &str,
    command: &UndoCommand,
) -> CommandResult {
    let released_configs = configs_of_last_release(&mut context, namespace, message).await?;
    if released_configs.is_empty() {
        return Err(Failure::Failed(format!(
            "no config in namespace {namespace} was changed with the message {message:?}"
        )));
    }
    let mut revert_plan = RevertPlan::default();
    for config in released_configs {
        let name = format!("{}/{}", config.listed.group, config.listed.data_id);
        if !config.is_latest_change {
            revert_plan.skipped.push(format!(
                "{name}: skipped because it was modified after the release"
            ));
            continue;
        }
        let key = (
            namespace,
            config.listed.group.as_str(),
            config.listed.data_id.as_str(),
        );
        match context.client.content_before_change(key, &config.change).await? {
            None => revert_plan.to_delete.push(config.listed),
            Some((content, attributes)) => revert_plan.to_restore.push(DesiredConfig {
                group: config.listed.group.to_string(),
                data_id: config.listed.data_id.to_string(),
                content,
                // Nacos before 2.5 keeps neither the type nor the description in its history.
                cleared: if attributes.kind.is_empty() {
                    Vec::new()
                } else {
                    OptionalAttribute::ALL.to_vec()
                },
                attributes,
                file_md5: None,
                planned: None,
            }),
        }
    }
    let message = format!("undo: {message}");
    let options = PlanOptions {
        message: &message,
        release_options: &command.route.release_mode(),
        yes: command.yes,
    };
    revert_release(context, namespace, revert_plan, options).await
}

/// Returns the configs changed by the most recent release with this message.
async fn configs_of_last_release(
    context: &mut Context,
    namespace: &str,
    message: &str,
) -> Result<Vec<ReleasedConfig>, Failure> {
    let mut released_configs = Vec::new();
    for listed in context.client.configs_with_attributes(namespace).await? {
        let key = (namespace, listed.group.as_str(), listed.data_id.as_str());
        let changes = context.client.fetch_config_history(key).await?;
        let changes = changes.into_iter().filter(|change| !change.is_gray);
        let mut changes = changes.enumerate();
        let Some((position, change)) = changes.find(|(_, change)| {
            let approval = change.approval.clone().unwrap_or_default();
            approval.has_reason(&change.message, message)
        }) else {
            continue;
        };
        released_configs.push(ReleasedConfig {
            listed,
            at_ms: change.at.parse().unwrap_or_default(),
            change,
            is_latest_change: position == 0,
        });
    }
    released_configs.sort_by_key(|config| std::cmp::Reverse(config.at_ms));
    let mut pairs = released_configs.windows(2);
    let gap_position = pairs.position(|pair| pair[0].at_ms - pair[1].at_ms > RELEASE_CHANGE_GAP_MAX_MS);
    released_configs.truncate(gap_position.map_or(released_configs.len(), |last| last + 1));
    Ok(released_configs)
}
