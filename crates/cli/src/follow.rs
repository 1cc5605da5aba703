//! `rnacos follow …`

mod preview;
mod resolve;
mod status;

use http::Method;
use serde_json::json;

use self::preview::{confirmation_text, preview_text};
use self::status::{HEALTHY_INSTANCES_NOTE, describe_held_deletions, has_held_remote_instance, status_text};
use crate::arguments::follow::{FollowCommand, RemoteRegistryArgs};
use crate::output::{parse_response, sanitize_line, warn};
use crate::{CommandResult, Context, Failure, Output};
use domain::api::sync::{
    FinishSyncParams, FinishSyncResultJson, Preview, SyncActionParams, SyncParams, SyncStatus,
};
use domain::follow::normalize_registry_address;
use domain::model::without_credentials;
use engine::terminal::{print, print_error};
use settings::Settings;

/// The API route for all `follow` subcommands.
const SYNC_API_PATH: &str = "/v3/console/rnacos/follow";
/// Response timeout of a start and a finish. It is long because the server may first read every remote config.
const COMPARISON_TIMEOUT: std::time::Duration = std::time::Duration::from_mins(30);

pub(super) async fn run(command: &FollowCommand, settings: &Settings) -> CommandResult {
    match command {
        FollowCommand::Nacos {
            remote,
            configs,
            namespaces,
            take_over,
            decrypt,
            ignore_base,
            same_as,
            yes,
            server,
        } => {
            let mut context = Context::open(server, settings)?;
            let params = SyncParams {
                same_as: without_credentials(same_as.as_deref().unwrap_or_default()),
                decrypt: *decrypt,
                ignore_base: *ignore_base,
                take_over: *take_over,
                configs: configs.map_or("", |winner| winner.as_str()).to_owned(),
                namespaces: namespaces.clone(),
                ..SyncParams::default()
            };
            context.client.set_response_timeout(COMPARISON_TIMEOUT);
            start_sync(&mut context, remote, params, *yes).await
        }
        FollowCommand::Rnacos {
            remote,
            namespaces,
            server,
        } => {
            let mut context = Context::open(server, settings)?;
            let params = SyncParams {
                namespaces: Some(namespaces.clone()),
                read_only: true,
                ..SyncParams::default()
            };
            start_sync(&mut context, remote, params, true).await
        }
        FollowCommand::Status { dismiss, server } => {
            let mut context = Context::read_only(server, settings)?;
            show_status(&mut context, *dismiss).await
        }
        FollowCommand::Pause { server } => {
            let mut context = Context::open(server, settings)?;
            context.confirm_write("pause sync")?;
            send_sync_action(&mut context, "pause").await?;
            Ok(Output::success(
                context.json,
                "paused registry sync (takes effect within a second); data that is already synced is kept",
            ))
        }
        FollowCommand::Resume { remove, yes, server } => {
            let mut context = Context::open(server, settings)?;
            if *remove {
                confirm_deletions(&mut context, *yes).await?;
            } else {
                context.confirm_write("resume sync between the registries")?;
            }
            send_sync_action(&mut context, "resume").await?;
            Ok(Output::success(context.json, "sync resumed"))
        }
        FollowCommand::Resolve(arguments) => resolve::run(arguments, settings).await,
        FollowCommand::Finish { force, server } => {
            let mut context = Context::open(server, settings)?;
            context.confirm_write("finish the registry sync and remove the mirrored instances")?;
            finish_sync(&mut context, *force).await
        }
    }
}

/// Shows the sync status. With `dismiss`, first clears the list of conflicts.
async fn show_status(context: &mut Context, dismiss: bool) -> CommandResult {
    if dismiss {
        context.confirm_write("dismiss the conflicts")?;
        send_sync_action(context, "dismiss").await?;
    }
    let status = context
        .client
        .request_extension(Method::GET, SYNC_API_PATH, &[])
        .await?;
    if context.json {
        return Ok(Output::json(&status));
    }
    Ok(match parse_response::<Option<SyncStatus>>(&status)? {
        Some(status) => Output::text(status_text(&status)),
        None => Output::text("not syncing with any remote registry\n").with_failure_exit_code(true),
    })
}

async fn confirm_deletions(context: &mut Context, yes: bool) -> Result<(), Failure> {
    let response = context
        .client
        .request_extension(Method::GET, SYNC_API_PATH, &[])
        .await?;
    let status: Option<SyncStatus> = parse_response(&response)?;
    match status.as_ref().and_then(describe_held_deletions) {
        Some(deletions) => context.confirm_on_terminal(&deletions, yes)?,
        None => context.confirm_write("resume sync between the registries")?,
    }
    send_sync_action(context, "confirm").await?;
    if status.as_ref().is_some_and(has_held_remote_instance) {
        warn(HEALTHY_INSTANCES_NOTE);
    }
    Ok(())
}

async fn start_sync(
    context: &mut Context,
    remote: &RemoteRegistryArgs,
    mut params: SyncParams,
    yes: bool,
) -> CommandResult {
    let registry =
        normalize_registry_address(&remote.registry).map_err(|error| Failure::Failed(error.to_string()))?;
    if remote.registry.contains('@') && remote.remote_user.is_empty() {
        print_error("credentials in the URL are ignored; use --remote-user and RNACOS_REMOTE_PASSWORD");
    }
    params.url.clone_from(&registry);
    params.remote_user.clone_from(&remote.remote_user);
    params.remote_password.clone_from(&remote.remote_password);
    let plan = context
        .client
        .request_typed(Method::POST, &format!("{SYNC_API_PATH}/plan"), &params)
        .await?;
    let preview: Preview = parse_response(&plan)?;
    preview.warnings.iter().for_each(warn);
    let preview_text = preview_text(&preview, &registry, params.read_only);
    let json_output = |message: &str| {
        Output::result(json!({"done": null, "message": message, "dryRun": remote.dry_run, "plan": plan}))
    };
    if remote.dry_run {
        return Ok(if context.json {
            json_output("nothing was written")
        } else {
            Output::text(preview_text + "Nothing was written.\n")
        });
    }
    // The plan is printed before the first write, so that the user has it even if the command fails.
    if context.json {
        print_error(preview_text.trim_end())
    } else {
        print(&preview_text).map_err(|error| Failure::Failed(error.to_string()))?;
    }
    let question = confirmation_text(&preview, &registry);
    match &question {
        Some(question) => context.confirm_changes(question, yes)?,
        None => context.confirm_write(&format!("start sync with {registry}"))?,
    }
    params.confirmed = question.is_some() || yes;
    context
        .client
        .request_typed(Method::POST, SYNC_API_PATH, &params)
        .await?;
    let message = format!("started sync with {registry}; check the progress with `rnacos follow status`");
    Ok(if context.json {
        json_output(&message)
    } else {
        Output::success(false, message)
    })
}

/// Ends the sync, or lists the clients that still use the remote registry.
async fn finish_sync(context: &mut Context, force: bool) -> CommandResult {
    context.client.set_response_timeout(COMPARISON_TIMEOUT);
    let response = context
        .client
        .request_typed(Method::DELETE, SYNC_API_PATH, &FinishSyncParams { force })
        .await?;
    let FinishSyncResultJson {
        done: _,
        remaining,
        conflicts,
        warnings,
    } = parse_response(&response)?;
    warnings.iter().for_each(warn);
    if remaining.is_empty() {
        // Print the conflicts now, because `rnacos follow status` cannot show them after the sync ends.
        for item in &conflicts {
            print_error(format!(
                "conflict (changed on both sides): {}",
                sanitize_line(item)
            ));
        }
        return Ok(Output::success(
            context.json,
            "finishing sync: the instances mirrored between the registries are being removed",
        ));
    }
    print_error("sync is still active; migrate or fix the listed items, or use --force to finish anyway");
    let rows: Vec<_> = remaining
        .iter()
        .map(|blocker| [&*blocker.service, &*blocker.kind, &*blocker.who].map(sanitize_line))
        .collect();
    let header = if remaining.iter().all(|blocker| blocker.kind == "difference") {
        ["NOT EQUAL", "AS", "REASON"]
    } else {
        ["STILL USED THERE", "AS", "BY"]
    };
    Ok(Output::table(context.json, &remaining, header, &rows).with_failure_exit_code(true))
}

async fn send_sync_action(context: &mut Context, action: &str) -> Result<(), crate::Failure> {
    let params = SyncActionParams {
        action: action.to_owned(),
    };
    context
        .client
        .request_typed(Method::PUT, SYNC_API_PATH, &params)
        .await?;
    Ok(())
}
