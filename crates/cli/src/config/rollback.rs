//! `rnacos config rollback`. The server decides which version is the previous one.

use super::write::{ChangeOptions, NewContent, put, try_put};
use super::{config_key, full_name, get_existing_config};
use crate::arguments::config::ConfigName;
use crate::output::warn;
use crate::{CommandResult, Context, Failure, Output};
use client::{Attributes, ClientError};
use domain::config::rollback::{RollbackOutcome, RollbackPlan};

pub(super) async fn rollback(
    mut context: Context,
    name: &ConfigName,
    version: Option<u64>,
    options: ChangeOptions<'_>,
) -> CommandResult {
    let key = config_key(name);
    if let Some(version) = version {
        let (content, attributes) = context.client.fetch_history_version(key, version).await?;
        return put(&mut context, name, &restored(&content, attributes), options).await;
    }
    if let Some(at_ms) = options.release_options.at_ms
        && let Some((id, _)) = super::proposals::scheduled_content(&mut context, name, at_ms).await?
    {
        return Err(Failure::Failed(format!(
            "proposal {id} changes this config first, so the previous version is ambiguous: specify a version"
        )));
    }

    match context.client.plan_rollback(key).await? {
        Some(plan) => execute_plan(&mut context, name, &plan, options).await,
        None => {
            let (content, attributes) = previous_version_on_nacos(&mut context, name).await?;
            put(&mut context, name, &restored(&content, attributes), options).await
        }
    }
}

fn restored(content: &str, attributes: Attributes) -> NewContent<'_> {
    NewContent {
        content,
        // Nacos before 2.5 keeps neither the type nor the description in its history.
        replaces_all_attributes: !attributes.kind.is_empty(),
        attributes,
        ..NewContent::default()
    }
}

async fn execute_plan(
    context: &mut Context,
    name: &ConfigName,
    plan: &RollbackPlan,
    options: ChangeOptions<'_>,
) -> CommandResult {
    let config = full_name(name);
    if let Some(release) = plan.rotation {
        warn(format_args!(
            "a rollback skips the newer rotation of a secret, and keeps its value; to revert that rotation, run \
             `rnacos config undo --release {release}`"
        ));
    }
    let previous = match (plan.outcome, &plan.previous) {
        (RollbackOutcome::Restore, Some(previous)) => previous,
        (RollbackOutcome::Gray, _) => return Err(gray_release_error(name, plan)),
        (RollbackOutcome::Unchanged, _) => {
            warn(format_args!(
                "the last publish of {config} changed nothing, so there is nothing to roll back{}",
                explicit_rollback_hint(name, plan)
            ));
            let output = Output::success(context.json, format!("{config} is unchanged"));
            return Ok(output.with_published(options.release_options.is_immediate()));
        }
        _ => return Err(no_previous_version_error(context, name).await),
    };
    if plan.is_recreated {
        warn(format_args!(
            "{config} was deleted and created again, so this restores the content from before the deletion"
        ));
    }

    let key = config_key(name);
    let (content, attributes) = context
        .client
        .fetch_stored_content(key, &previous.history_id)
        .await?;
    let existing = context.client.get_config(key).await?;
    if existing.as_ref().map(|existing| &existing.md5) != plan.md5.as_ref() {
        let reason = format!("{config} was modified concurrently; nothing was changed");
        return Err(ClientError::Conflict(reason.into()).into());
    }
    let new = restored(&content, attributes);
    let output = try_put(context, name, &new, existing.as_ref(), options).await?;
    Ok(output.with_published(options.release_options.is_immediate()))
}

fn gray_release_error(name: &ConfigName, plan: &RollbackPlan) -> Failure {
    let advice = if plan.is_gray_running {
        "; to revert that, run `rnacos config gray stop`"
    } else {
        ", which is already stopped"
    };
    Failure::Failed(format!(
        "nothing was changed: the newest change of {} is the gray release {}{advice}{}",
        full_name(name),
        plan.gray_name.as_deref().unwrap_or_default(),
        explicit_rollback_hint(name, plan)
    ))
}

/// Names the command that reverts the last edit of the stable version; empty if there is no such edit.
fn explicit_rollback_hint(name: &ConfigName, plan: &RollbackPlan) -> String {
    let Some(previous) = &plan.previous else {
        return String::new();
    };
    let (namespace, group, data_id) = config_key(name);
    format!(
        "; to revert the earlier change of the stable version, run `rnacos config rollback {data_id} {} -n {namespace} \
         -g {group}`",
        previous.version
    )
}

async fn no_previous_version_error(context: &mut Context, name: &ConfigName) -> Failure {
    match get_existing_config(context, name).await {
        Ok(_) => Failure::Failed(format!(
            "{} has no previous version in its history",
            full_name(name)
        )),
        Err(failure) => failure,
    }
}

/// Returns the content and attributes from before the latest change, on a server that does not plan rollbacks.
async fn previous_version_on_nacos(
    context: &mut Context,
    name: &ConfigName,
) -> Result<(String, Attributes), Failure> {
    let key = config_key(name);
    let history = context.client.fetch_config_history(key).await?;
    for change in &history {
        // Nacos removes the gray version of a promotion separately.
        if change.is_gray && change.operation == "D" {
            continue;
        }
        if change.is_gray {
            return Err(Failure::Failed(format!(
                "nothing was changed: the newest change of {} belongs to a gray release; stop that, or name a version \
                 from `rnacos config history`",
                full_name(name)
            )));
        }
        if let Some(version) = context.client.content_before_change(key, change).await? {
            return Ok(version);
        }
    }
    Err(no_previous_version_error(context, name).await)
}
