//! `rnacos config gray`, and `rnacos config put` and `get` for a gray version. The server plans and checks each step.

use super::delivery::{self, Delivery};
use super::text_file::read_config;
use super::write::ChangeOptions;
use super::{config_key, full_name, get_existing_config, unified_diff};
use crate::arguments::config::{ConfigName, PutCommand};
use crate::arguments::gray::{GrayCommand, GrayStepArgs};
use crate::inheritance::is_linked;
use crate::output::{sanitize_line, warn};
use crate::release_report::release_summary;
use crate::{CommandResult, Context, Failure, Output};
use client::{ClientError, GrayStepResult, ReleaseOptions, RunningGrayRelease};
use domain::model::format_date_time;
use domain::model::gray_step::{GrayAction, GrayClients, GrayStep, GrayStepPlan};
use engine::terminal::print_error;
use settings::Settings;

pub(super) async fn run(command: &GrayCommand, settings: &Settings) -> CommandResult {
    let (args, step) = match command {
        GrayCommand::Ls { namespace, server } => {
            let context = Context::read_only(server, settings)?
                .check_namespaces(namespace.as_deref().as_slice())
                .await?;
            return list(context, namespace.as_deref().unwrap_or_default()).await;
        }
        GrayCommand::Expand {
            percent,
            allow_shared_addresses,
            step: args,
        } => {
            let step = GrayStep {
                clients: Some(GrayClients::Percent(*percent)),
                allow_shared_addresses: *allow_shared_addresses,
                ..new_step(GrayAction::Expand, args)
            };
            (args, step)
        }
        GrayCommand::Promote(args) => (args, new_step(GrayAction::Promote, args)),
        GrayCommand::Stop(args) => (args, new_step(GrayAction::Stop, args)),
    };
    let context = Context::open(&args.server, settings)?
        .check_namespaces(&[&args.name.place.namespace])
        .await?;
    execute_step(context, args, step).await
}

async fn list(mut context: Context, namespace: &str) -> CommandResult {
    let releases = context.client.running_gray_releases(namespace).await?;
    let to_row = |release: &RunningGrayRelease| {
        [
            release.namespace_id.clone(),
            release.group_name.clone(),
            release.data_id.clone(),
            release.gray_name.clone(),
            release.clients.clone(),
            format_date_time(release.started_ms).to_string(),
            release
                .listeners
                .map_or_else(|| "-".to_owned(), |count| count.to_string()),
        ]
    };
    let rows: Vec<_> = releases.iter().map(to_row).collect();
    let header = [
        "NAMESPACE",
        "GROUP",
        "DATA ID",
        "GRAY",
        "CLIENTS",
        "STARTED (UTC)",
        "LISTENERS",
    ];
    let note = rows.is_empty().then(|| "no gray releases are running".to_owned());
    let output = Output::table(context.json, &releases, header, &rows).with_stderr_message(note);
    let namespaces = releases.iter().map(|release| [&release.namespace_id]);
    context.with_namespace_names(output, namespaces).await
}

/// Prints a gray version. Without `gray_name`, the config must have exactly one.
pub(super) async fn get(mut context: Context, name: &ConfigName, gray_name: Option<&str>) -> CommandResult {
    let versions = context.client.list_gray_versions(config_key(name)).await?;
    let matching = Vec::from_iter(
        versions
            .iter()
            .filter(|it| gray_name.is_none_or(|wanted| it.name == wanted)),
    );
    let [version] = matching[..] else {
        let config = full_name(name);
        if versions.is_empty() {
            get_existing_config(&mut context, name).await?;
            return Err(Failure::Failed(format!("{config} has no gray version")));
        }
        let problem = match gray_name {
            Some(wanted) => format!("has no gray version {wanted}"),
            None => "has several gray versions".to_owned(),
        };
        let names = Vec::from_iter(versions.iter().map(|it| it.name.as_str())).join(", ");
        return Err(Failure::Failed(format!(
            "{config} {problem}; select one with --gray: {}",
            sanitize_line(&names)
        )));
    };

    if !context.json {
        return Ok(Output::text(version.config.content.clone()));
    }
    let mut json = serde_json::json!(version.config);
    json["grayName"] = version.name.as_str().into();
    Ok(Output::json(&json))
}

pub(super) async fn put(mut context: Context, command: PutCommand) -> CommandResult {
    let PutCommand {
        name,
        file,
        kind,
        message,
        if_md5,
        wait,
        route,
        server,
        target,
    } = command;
    let content = read_config(&file)?.text;
    // Check here that the config exists, because the server's error would not suggest a similar Data ID.
    get_existing_config(&mut context, &name).await?;

    let args = GrayStepArgs {
        name,
        gray: target.gray,
        message,
        wait,
        route,
        server,
    };
    let clients = target
        .percent
        .map(GrayClients::Percent)
        .or(target.ips.map(GrayClients::Beta))
        .or(target.label.map(GrayClients::Label));
    let step = GrayStep {
        clients,
        content: Some(content),
        r#type: kind,
        md5: if_md5,
        base_md5: target.base,
        allow_shared_addresses: target.allow_shared_addresses,
        ..new_step(GrayAction::Put, &args)
    };
    execute_step(context, &args, step).await
}

fn new_step(action: GrayAction, args: &GrayStepArgs) -> GrayStep {
    GrayStep {
        action,
        namespace_id: Some(args.name.place.namespace.clone()),
        group_name: args.name.place.group.clone(),
        data_id: args.name.data_id.clone(),
        gray_name: args.gray.clone(),
        ..GrayStep::default()
    }
}

async fn execute_step(mut context: Context, args: &GrayStepArgs, mut step: GrayStep) -> CommandResult {
    let options = args.route.release_mode();
    let key = config_key(&args.name);
    if !options.is_dry_run && is_linked(&mut context.client, key.0).await? {
        // The warnings name the namespaces that receive the change.
        let checked = send_step(&mut context, args, &step, &options.dry_run()).await?;
        checked.released.warnings.iter().for_each(warn);
    }
    if context.is_protected && !options.is_dry_run {
        let plan = send_step(&mut context, args, &step, &options.dry_run())
            .await?
            .gray;
        print_reached_clients(&step, &plan);
        let question = format!(
            "{} {}\n{}",
            action_verb(plan.action),
            release_label(args, &plan),
            diff(&plan)
        );
        ChangeOptions::new("", &options).confirm_if_protected(&context, &question)?;
        // The step must apply to the content that was confirmed.
        step.gray_name = Some(plan.gray_name);
        step.md5 = Some(plan.md5);
    }
    let listeners = match args.wait {
        Some(_) => Some(context.client.list_config_listeners(key).await?),
        None => None,
    };

    let GrayStepResult { released, gray: plan } = send_step(&mut context, args, &step, &options).await?;
    print_reached_clients(&step, &plan);
    let verb = action_verb(plan.action);
    let past_tense = action_past_tense(plan.action);
    let release_label = release_label(args, &plan);
    let summary = if options.is_dry_run {
        format!("would {verb} {release_label}\n{}", diff(&plan))
            .trim_end()
            .to_owned()
    } else if options.becomes_proposal() {
        format!("{verb} {release_label}")
    } else {
        format!("{past_tense} {release_label}")
    };
    let output =
        release_summary(&context, summary, &released, &options).with_published(options.is_immediate());

    let Some((seconds, listeners)) = args.wait.zip(listeners) else {
        return Ok(output);
    };
    let delivery = Delivery::of_gray_step(&plan, listeners);
    Ok(output.followed_by(delivery::wait(context, key, &delivery, seconds).await))
}

async fn send_step(
    context: &mut Context,
    args: &GrayStepArgs,
    step: &GrayStep,
    options: &ReleaseOptions,
) -> Result<GrayStepResult, Failure> {
    let message = args.message.as_deref().unwrap_or_default();
    match context.client.execute_gray_step(step, message, options).await {
        Ok(Some(result)) => Ok(result),
        Ok(None) => Err(Failure::Failed(
            "nothing was changed: this step requires an rnacos server".to_owned(),
        )),
        Err(refusal @ ClientError::Refused(_)) if step.action != GrayAction::Stop => {
            if let Err(error) = print_stable_changes_since_base(context, args).await {
                warn(format_args!(
                    "failed to compare the gray version with its base: {error}"
                ));
            }
            Err(refusal.into())
        }
        Err(error) => Err(error.into()),
    }
}

/// Prints how the stable version has changed since the base of the gray version, if it has.
async fn print_stable_changes_since_base(
    context: &mut Context,
    args: &GrayStepArgs,
) -> Result<(), ClientError> {
    let key = config_key(&args.name);
    let mut running = context.client.list_gray_versions(key).await?;
    running.retain(|gray| args.gray.as_ref().is_none_or(|name| *name == gray.name));
    for gray in running {
        if let Some(base) = context.client.gray_base(key, &gray.name).await?.content {
            let stable = context.client.get_config(key).await?.unwrap_or_default();
            let change = unified_diff(&base, &stable.content);
            print_error(format!(
                "stable changes since the gray release {} began:\n{}",
                gray.name,
                change.trim_end()
            ));
        }
    }
    Ok(())
}

fn print_reached_clients(step: &GrayStep, plan: &GrayStepPlan) {
    let (Some(GrayClients::Percent(percent)), Some(share)) = (&step.clients, &plan.share) else {
        return;
    };
    print_error(format_args!(
        "{percent}% reaches {} of {} listening addresses, with {} of {} clients",
        share.reached, share.listening, share.reached_clients, share.clients
    ));
    for node in &share.silent {
        warn(format_args!(
            "the count is incomplete: node {node} did not report its listeners"
        ));
    }
}

fn action_verb(action: GrayAction) -> &'static str {
    match action {
        GrayAction::Start => "start",
        GrayAction::Put | GrayAction::Restore => "update",
        GrayAction::Expand => "expand",
        GrayAction::Promote => "promote",
        GrayAction::Stop => "stop",
    }
}

fn action_past_tense(action: GrayAction) -> &'static str {
    match action {
        GrayAction::Start => "started",
        GrayAction::Put | GrayAction::Restore => "updated",
        GrayAction::Expand => "expanded",
        GrayAction::Promote => "promoted",
        GrayAction::Stop => "stopped",
    }
}

fn release_label(args: &GrayStepArgs, plan: &GrayStepPlan) -> String {
    format!("the gray release {} of {}", plan.gray_name, full_name(&args.name))
}

fn diff(plan: &GrayStepPlan) -> String {
    unified_diff(&plan.before, &plan.after)
}
