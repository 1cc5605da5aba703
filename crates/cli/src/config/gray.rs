//! `rnacos config gray`, and `config put` for some clients. Each step is one release.

use http::Method;
use serde::Deserialize;
use serde_json::{Value, json};

use super::text_file::read_config;
use super::write::ChangeOptions;
use super::{config_key, delivery, full_name, get_existing_config, unified_diff};
use crate::arguments::config::{ConfigName, PutCommand};
use crate::arguments::gray::{GrayCommand, GrayStep, GrayTarget};
use crate::output::warn;
use crate::release::{release_summary, unsupported_release_mode_error};
use crate::{CommandResult, Context, Failure, Output};
use client::{Attributes, ClientError, Condition, Config, ConfigChange, NewConfig, RemoteGrayVersion};
use domain::config::gray::{BETA_GRAY_NAME, GrayRule, LABEL_PRIORITY, TAG_PREFIX};
use domain::model::format_date_time;
use engine::settings::Settings;
use engine::terminal::print_error;

/// Rules that name their clients take precedence.
const PERCENT_PRIORITY: i32 = LABEL_PRIORITY - 1;

pub(super) async fn run(command: &GrayCommand, settings: &Settings) -> CommandResult {
    let step = match command {
        GrayCommand::Ls { namespace, server } => {
            let context = Context::read_only(server, settings)?
                .check_namespaces(namespace.as_deref().as_slice())
                .await?;
            return list(context, namespace.as_deref().unwrap_or_default()).await;
        }
        GrayCommand::Expand { step, .. } | GrayCommand::Promote(step) | GrayCommand::Stop(step) => step,
    };
    let mut context = Context::open(&step.server, settings)?
        .check_namespaces(&[&step.name.place.namespace])
        .await?;
    let running = context.client.list_gray_versions(config_key(&step.name)).await?;
    let expandable = running
        .iter()
        .find(|it| matches!(command, GrayCommand::Expand { .. }) && it.rule["type"] == "percent");
    let name = step.gray.as_deref().or(expandable.map(|it| it.name.as_str()));
    let mut gray = select(&running, &step.name, name)?.clone();
    let GrayCommand::Expand { percent, .. } = command else {
        return end(context, step, &gray, matches!(command, GrayCommand::Promote(_))).await;
    };
    let plan = plan(&mut context, &step.name, &gray.name, *percent).await?;
    gray.rule["expr"] = plan.expression.into();
    publish(context, step, &gray, plan.reached, ["expand", "expanded", ""]).await
}

async fn list(mut context: Context, namespace: &str) -> CommandResult {
    let found = context
        .client
        .request_extension(
            Method::GET,
            "/v3/admin/rnacos/gray",
            &[("namespaceId", namespace)],
        )
        .await?;
    let row = |gray: &Value| {
        [
            "namespaceId",
            "groupName",
            "dataId",
            "grayName",
            "clients",
            "startedMs",
        ]
        .map(|field| match gray[field].as_i64() {
            Some(ms) => format_date_time(ms).to_string(),
            None => gray[field].as_str().unwrap_or_default().to_owned(),
        })
    };
    let rows = Vec::from_iter(found.as_array().into_iter().flatten().map(row));
    let output = Output::table(
        context.json,
        &found,
        [
            "NAMESPACE",
            "GROUP",
            "DATA ID",
            "GRAY",
            "CLIENTS",
            "STARTED (UTC)",
        ],
        &rows,
    );
    Ok(output.with_stderr_message(rows.is_empty().then(|| "no gray releases are running".to_owned())))
}

fn select<'a>(
    running: &'a [RemoteGrayVersion],
    config: &ConfigName,
    name: Option<&str>,
) -> Result<&'a RemoteGrayVersion, Failure> {
    let names = Vec::from_iter(running.iter().map(|it| it.name.as_str())).join(", ");
    running
        .iter()
        .find(|it| name.map_or(running.len() == 1, |name| it.name == name))
        .ok_or_else(|| {
            Failure::Failed(match running {
                [] => format!(
                    "{} has no gray release; start one with `rnacos config put --percent`",
                    full_name(config)
                ),
                _ => format!(
                    "select a gray release of {} with --gray: {names}",
                    full_name(config)
                ),
            })
        })
}

#[derive(Deserialize)]
struct PercentPlan {
    expression: String,
    listening: usize,
    reached: usize,
    silent: Vec<u64>,
}

/// Selects the clients, and prints their number.
async fn plan(
    context: &mut Context,
    name: &ConfigName,
    gray: &str,
    percent: u8,
) -> Result<PercentPlan, Failure> {
    let ((namespace, group, data_id), percent) = (config_key(name), percent.to_string());
    let params = [
        ("namespaceId", namespace),
        ("groupName", group),
        ("dataId", data_id),
        ("grayName", gray),
        ("percent", &percent),
    ];
    let plan = context
        .client
        .request_extension(Method::GET, "/v3/admin/rnacos/gray/plan", &params)
        .await?;
    let plan: PercentPlan =
        serde_json::from_value(plan).map_err(|error| Failure::Failed(error.to_string()))?;
    print_error(format_args!(
        "{percent}% reaches {} of {} listening addresses",
        plan.reached, plan.listening
    ));
    for node in &plan.silent {
        warn(format_args!(
            "the count is incomplete: node {node} did not report its listeners"
        ));
    }
    Ok(plan)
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
    let (content, stable) = (
        read_config(&file)?.text,
        get_existing_config(&mut context, &name).await?,
    );
    let running = context.client.list_gray_versions(config_key(&name)).await?;
    let (gray_name, rule, expected) = rule_for_target(&mut context, &name, &target, &running).await?;
    let known = running.iter().find(|it| it.name == gray_name);
    check_name(&gray_name, &rule, known)?;
    let known = known.map(|it| &it.config);
    let before = known.unwrap_or(&stable);
    if if_md5.is_some_and(|md5| !before.has_md5(&md5.to_ascii_lowercase())) {
        return Err(ClientError::Conflict(
            format!("MD5 mismatch for {}: found {}", full_name(&name), before.md5).into(),
        )
        .into());
    }
    let diff = unified_diff(&before.content, &content);
    let config = Config {
        content,
        md5: known.map(|it| it.md5.clone()).unwrap_or_default(),
        attributes: Attributes {
            kind: kind.unwrap_or_default(),
            ..Attributes::default()
        }
        .with_fallback(&before.attributes),
        ..Config::default()
    };
    let step = GrayStep {
        name,
        gray: None,
        message,
        wait,
        route,
        server,
    };
    let verbs = if known.is_some() {
        ["update", "updated", &diff]
    } else {
        ["start", "started", &diff]
    };
    publish(
        context,
        &step,
        &RemoteGrayVersion {
            name: gray_name,
            rule,
            config,
        },
        expected,
        verbs,
    )
    .await
}

/// Rejects a name that belongs to another kind of rule: Nacos tools recognize beta and tag versions by name, and
/// changing the kind of a running release would return its clients to the stable version.
fn check_name(name: &str, rule: &Value, known: Option<&RemoteGrayVersion>) -> Result<(), Failure> {
    let kind = match known {
        Some(known) => known.rule["type"].as_str(),
        None if name == BETA_GRAY_NAME => Some("beta"),
        None => name.starts_with(TAG_PREFIX).then_some("tag"),
    };
    match kind.filter(|kind| rule["type"] != *kind) {
        Some(kind) => Err(Failure::Failed(format!(
            "the name {name} belongs to a gray release of type {kind}; choose another name with --gray"
        ))),
        None => Ok(()),
    }
}

/// The name and rule of a gray version, and the least number of listeners that it reaches.
async fn rule_for_target(
    context: &mut Context,
    config: &ConfigName,
    target: &GrayTarget,
    running: &[RemoteGrayVersion],
) -> Result<(String, Value, usize), Failure> {
    let name = |default: &str| target.gray.as_deref().unwrap_or(default).to_owned();
    let rule = |kind: &str, expression: &str, priority: i32| json!({"type": kind, "expr": expression, "priority": priority});
    if let Some(percent) = target.percent {
        let name = name("percent");
        // Each would take clients from the other when it expands.
        if let Some(other) = running
            .iter()
            .find(|it| it.rule["type"] == "percent" && it.name != name)
        {
            return Err(Failure::Failed(format!(
                "a gray release by percent is running; end it, or update it with --gray {}",
                other.name
            )));
        }
        let plan = plan(context, config, &name, percent).await?;
        return Ok((
            name,
            rule("percent", &plan.expression, PERCENT_PRIORITY),
            plan.reached,
        ));
    }
    match (target.ips.as_deref().map(GrayRule::beta), &target.label) {
        (Some(beta), _) => match beta.first_invalid_address() {
            Some(invalid) => Err(Failure::Failed(format!("{invalid} is not an IP address"))),
            None => Ok((name("beta"), rule("beta", &beta.expression, beta.priority), 0)),
        },
        (None, Some(labels)) => Ok((
            name(&format!("label_{labels}")),
            rule("label", labels, LABEL_PRIORITY),
            0,
        )),
        (None, None) => {
            select(running, config, target.gray.as_deref()).map(|it| (it.name.clone(), it.rule.clone(), 0))
        }
    }
}

/// Publishes the content and attributes of `config` if the present version has its MD5.
fn replacement<'a>(name: &'a ConfigName, config: &'a Config) -> ConfigChange<'a> {
    let condition = if config.md5.is_empty() {
        Condition::Absent
    } else {
        Condition::Md5(&config.md5)
    };
    let new = NewConfig {
        content: &config.content,
        attributes: &config.attributes,
        message: "",
        condition,
    };
    ConfigChange::publish(&name.place.group, &name.data_id, new)
}

/// A verb, its past tense, and the diff.
type Description<'a> = [&'a str; 3];

async fn publish(
    mut context: Context,
    step: &GrayStep,
    gray: &RemoteGrayVersion,
    expected: usize,
    description: Description<'_>,
) -> CommandResult {
    let change = ConfigChange {
        gray: Some(gray),
        ..replacement(&step.name, &gray.config)
    };
    let Some(seconds) = step.wait else {
        return send(&mut context, step, gray, &[change], description).await;
    };
    let before = context
        .client
        .list_config_listeners(config_key(&step.name))
        .await?;
    let expected = expected.max(delivery::count_gray_listeners(&before, gray));
    let output = send(&mut context, step, gray, &[change], description).await?;
    Ok(output
        .followed_by(delivery::wait_for_gray_listeners(context, &step.name, gray, expected, seconds).await?))
}

async fn end(
    mut context: Context,
    step: &GrayStep,
    gray: &RemoteGrayVersion,
    promotes: bool,
) -> CommandResult {
    let (name, key) = (&step.name, config_key(&step.name));
    let mut stable = context.client.get_config(key).await?.unwrap_or_default();
    let mut changes = vec![ConfigChange {
        gray: Some(gray),
        ..ConfigChange::delete(key.1, key.2, &gray.config.md5)
    }];
    let diff = unified_diff(&stable.content, &gray.config.content);
    if promotes {
        if stable.content != gray.config.content
            && !context
                .client
                .is_base_of_gray_release(key, &gray.name, &stable.content)
                .await?
        {
            return Err(Failure::Failed(format!(
                "nothing was changed: the stable version of {} has changed since the gray release began, or the history \
                 does not reach back that far. Merge them with \"Release to all clients\" in the console, or publish the \
                 merged file and run `rnacos config gray stop`",
                full_name(name)
            )));
        }
        let Attributes {
            kind,
            encrypted_data_key,
            secret_versions,
            ..
        } = gray.config.attributes.clone();
        stable.attributes = Attributes {
            kind,
            encrypted_data_key,
            secret_versions,
            ..stable.attributes
        };
        stable.content.clone_from(&gray.config.content);
        changes.insert(0, replacement(name, &stable));
    }
    let description = if promotes {
        ["promote", "promoted", &diff]
    } else {
        ["stop", "stopped", ""]
    };
    let Some(seconds) = step.wait else {
        return send(&mut context, step, gray, &changes, description).await;
    };
    let before = context.client.list_config_listeners(key).await?;
    let output = send(&mut context, step, gray, &changes, description).await?;
    Ok(output
        .followed_by(delivery::wait_for_listeners(context, key, &stable.content, seconds, &before).await?))
}

async fn send(
    context: &mut Context,
    step: &GrayStep,
    gray: &RemoteGrayVersion,
    changes: &[ConfigChange<'_>],
    [verb, past, diff]: Description<'_>,
) -> CommandResult {
    let (options, message) = (
        step.route.release_mode(),
        step.message.as_deref().unwrap_or_default(),
    );
    let subject = format!("the gray release {} of {}", gray.name, full_name(&step.name));
    ChangeOptions::new(message, &options)
        .confirm_if_protected(context, &format!("{verb} {subject}\n{diff}"))?;
    let released = context
        .client
        .publish_release(&step.name.place.namespace, changes, message, &options)
        .await?;
    let summary = match (options.is_dry_run, options.becomes_proposal()) {
        (true, _) => format!("would {verb} {subject}\n{diff}").trim_end().to_owned(),
        (false, true) => format!("{verb} {subject}"),
        (false, false) => format!("{past} {subject}"),
    };
    Ok(release_summary(
        context,
        summary,
        &released.ok_or_else(unsupported_release_mode_error)?,
        &options,
    ))
}
