//! `rnacos namespace parent`, and `rnacos namespace add --parent`.

use http::Method;
use serde_json::Value;

use crate::arguments::naming::{NewChildOptions, ParentCommand};
use crate::error_hints::replace_propose_hint;
use crate::output::{format_count, parse_response, result_json, sanitize_line, warn};
use crate::{CommandResult, Context, Failure, Output};
use domain::api::links::{
    CreateChildParams, LinkChange, LinkJson, LinkOptions, LinkParams, RemoveParentParams, SetParentParams,
    SourceChange, SourceChanges,
};
use engine::terminal::print_error;

const PARENT_PATH: &str = "/v3/console/rnacos/namespaces/parent";
const CHILDREN_PATH: &str = "/v3/console/rnacos/namespaces/children";

pub(super) async fn show(mut context: Context, id: &str) -> CommandResult {
    let all = context.client.namespaces().await?;
    let Some(namespace) = all.into_iter().find(|namespace| namespace.id == id) else {
        return Err(Failure::Failed(format!("namespace {id} not found")));
    };
    if context.json {
        return Ok(Output::json(
            &serde_json::json!({"namespaceId": id, "link": namespace.link}),
        ));
    }
    Ok(Output::success(false, describe_link(id, namespace.link.as_ref())))
}

/// Sets or ends a link, after showing what applications gain or lose.
pub(super) async fn change(mut context: Context, command: &ParentCommand) -> CommandResult {
    let preview = request_change(&mut context, command, true).await?;
    let planned: LinkChange = parse_response(&preview)?;
    planned.warnings.iter().for_each(warn);
    let outcome = describe_link(&planned.namespace_id, planned.link.as_ref());
    if planned.previous == planned.link {
        return Ok(result(
            &context,
            &format!("nothing to change: {outcome}"),
            preview,
        ));
    }
    let effects = describe_effects(&planned);
    if command.dry_run {
        return Ok(result(
            &context,
            &format!("{effects}after this change, {outcome}"),
            preview,
        ));
    }

    let loses_anything = planned.configs.lost > 0 || planned.services.lost > 0;
    if loses_anything && !command.yes {
        context.confirm_changes(&effects, false)?;
    } else {
        context.confirm_on_terminal(&effects, command.yes)?;
    }
    let response = request_change(&mut context, command, false).await?;
    let changed: LinkChange = parse_response(&response)?;
    changed.warnings.iter().for_each(warn);
    let message = match changed.copied {
        0 => outcome,
        count => format!("copied {}; {outcome}", format_count(count, "config")),
    };
    Ok(result(&context, &message, response))
}

async fn request_change(
    context: &mut Context,
    command: &ParentCommand,
    is_dry_run: bool,
) -> Result<Value, Failure> {
    let namespace_id = command.id.clone();
    let options = LinkOptions {
        dry_run: is_dry_run,
        emergency_reason: command.emergency.clone().unwrap_or_default(),
        ..LinkOptions::default()
    };
    let client = &mut context.client;
    let response = if let Some(parent) = &command.parent {
        let link = LinkParams {
            namespace_id,
            parent: parent.clone(),
            services: command.services,
        };
        client
            .request_typed(Method::PUT, PARENT_PATH, &SetParentParams { link, options })
            .await
    } else {
        let params = RemoveParentParams {
            options,
            namespace_id,
            copy: command.copy,
        };
        client.request_typed(Method::DELETE, PARENT_PATH, &params).await
    };
    let advice = if command.emergency.is_some() {
        "--emergency needs ROLE_EMERGENCY, also for an administrator; assign it with `rnacos role add ROLE_EMERGENCY USER`"
    } else {
        "a parent cannot be changed by a proposal; an administrator who also has ROLE_EMERGENCY can add --emergency REASON"
    };
    response.map_err(|error| replace_propose_hint(error.into(), advice))
}

/// Creates a namespace with its link, and optionally gives a user access to it.
pub(super) async fn add_child(
    mut context: Context,
    id: &str,
    name: &str,
    description: &str,
    child: &NewChildOptions,
) -> CommandResult {
    let mut params = CreateChildParams {
        link: LinkParams {
            namespace_id: id.to_owned(),
            parent: child.parent.clone().unwrap_or_default(),
            services: child.services,
        },
        options: LinkOptions {
            dry_run: true,
            ..LinkOptions::default()
        },
        namespace_name: name.to_owned(),
        namespace_desc: description.to_owned(),
        username: child.for_user.clone().unwrap_or_default(),
    };
    let preview = context
        .client
        .request_typed(Method::POST, CHILDREN_PATH, &params)
        .await?;
    let planned: LinkChange = parse_response(&preview)?;
    planned.warnings.iter().for_each(warn);
    print_error(describe_effects(&planned).trim_end());
    context.confirm_write(&format!("create namespace {id}"))?;

    params.options.dry_run = false;
    let response = context
        .client
        .request_typed(Method::POST, CHILDREN_PATH, &params)
        .await?;
    let created: LinkChange = parse_response(&response)?;
    created.warnings.iter().for_each(warn);
    let mut message = format!(
        "created namespace {id}\n{}",
        describe_link(id, created.link.as_ref())
    );
    if let (Some(user), Some(role)) = (&child.for_user, &created.role) {
        message.push_str(&format!(
            "\nuser {user} can read and write in {id}, through the role {role}"
        ));
    }
    Ok(result(&context, &message, response))
}

/// With `--json`, the result includes the server's description of the change.
fn result(context: &Context, message: &str, change: Value) -> Output {
    if !context.json {
        return Output::success(false, message);
    }
    let mut result = result_json(message);
    if change["isDryRun"] == true {
        result["dryRun"] = true.into();
    }
    result["change"] = change;
    Output::result(result)
}

fn describe_link(id: &str, link: Option<&LinkJson>) -> String {
    match link {
        Some(link) => format!(
            "namespace {id} inherits the {} of {}",
            inherited_kinds(link),
            link.parent
        ),
        None => format!("namespace {id} has no parent"),
    }
}

pub(super) fn inherited_kinds(link: &LinkJson) -> &'static str {
    if link.services {
        "configs and services"
    } else {
        "configs"
    }
}

/// One line for each name whose source changes, followed by the counts.
fn describe_effects(change: &LinkChange) -> String {
    let id = &change.namespace_id;
    let mut lines = Vec::new();
    for (kind, changes) in [("config", &change.configs), ("service", &change.services)] {
        lines.extend(
            changes
                .items
                .iter()
                .map(|item| describe_source_change(kind, item)),
        );
        let unlisted = (changes.gained + changes.lost + changes.replaced).saturating_sub(changes.items.len());
        if unlisted > 0 {
            lines.push(format!(
                "... and {}",
                format_count(unlisted, &format!("more {kind}"))
            ));
        }
    }
    for service in &change.services_in_both {
        lines.push(format!(
            "! service {}/{} is also in {}, which gets the calls whenever {id} has no instance",
            service.group_name,
            service.name,
            service.to.as_deref().unwrap_or_default()
        ));
    }

    lines.push(describe_counts(id, "configs", &change.configs));
    if [&change.previous, &change.link]
        .into_iter()
        .flatten()
        .any(|link| link.services)
    {
        lines.push(describe_counts(id, "services", &change.services));
    }
    if change.copied > 0 {
        lines.push(format!("inherited configs to copy into {id}: {}", change.copied));
    }
    if !change.descendants.is_empty() {
        lines.push(format!(
            "this also affects the descendants of {id}: {}",
            change.descendants.join(", ")
        ));
    }
    lines.iter().map(|line| sanitize_line(line) + "\n").collect()
}

fn describe_source_change(kind: &str, change: &SourceChange) -> String {
    let name = format!("{kind} {}/{}", change.group_name, change.name);
    match (&change.from, &change.to) {
        (Some(from), Some(to)) => format!("~ {name} from {to} instead of {from}"),
        (Some(from), None) => format!("- {name} from {from}"),
        (None, to) => format!("+ {name} from {}", to.as_deref().unwrap_or_default()),
    }
}

fn describe_counts(id: &str, kinds: &str, changes: &SourceChanges) -> String {
    format!(
        "{kinds} for applications in {id}: {} gained, {} lost, {} from another source",
        changes.gained, changes.lost, changes.replaced
    )
}
