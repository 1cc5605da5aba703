//! `rnacos config …`

mod compare;
mod delivery;
mod directory;
mod edit;
mod gray;
pub(crate) mod plan;
pub(crate) mod proposals;
pub(crate) mod text_file;
mod tree;
mod undo;
mod write;

use std::path::Path;

pub(crate) use self::directory::load;
use self::edit::edit;
use self::plan::{DesiredConfig, PlanOptions, namespace_exists, publish_with_notes};
use self::text_file::read_text;
use self::write::{ChangeOptions, put_file, remove, rollback};
use crate::ai::promotion::{Promotion, adapt_content_to_target};
use crate::arguments::config::{ConfigCommand, ConfigName, PromoteCommand};
use crate::arguments::gray::GrayTarget;
use crate::arguments::server::ConnectionArgs;
use crate::output::{format_table, warn};
use crate::typo_hints::missing_config_message;
use crate::watch;
use crate::{CommandResult, Context, Failure, Output};
use client::{Config, ReleaseOptions};
use domain::model::format_date_time;
use engine::settings::Settings;
use engine::terminal::print_error;

pub(super) async fn run(command: &ConfigCommand, settings: &Settings) -> CommandResult {
    let namespaces = command.namespaces();
    let open = async |server: &ConnectionArgs| {
        Context::open(server, settings)?
            .check_namespaces(&namespaces)
            .await
    };
    let read = async |server: &ConnectionArgs| {
        Context::read_only(server, settings)?
            .check_namespaces(&namespaces)
            .await
    };
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    match command {
        ConfigCommand::Get { name, server } => get(read(server).await?, name).await,
        ConfigCommand::Gray(command) => Box::pin(gray::run(command, settings)).await,
        ConfigCommand::Put(command) if command.target != GrayTarget::default() => {
            Box::pin(gray::put(open(&command.server).await?, command.clone())).await
        }
        ConfigCommand::Put(command) => put_file(open(&command.server).await?, command).await,
        ConfigCommand::Propose {
            name,
            file,
            message,
            delete,
            at,
            server,
        } => {
            let route = ReleaseOptions {
                is_proposed: true,
                at_ms: *at,
                ..ReleaseOptions::default()
            };
            let how = ChangeOptions::new(message, &route);
            if *delete {
                remove(open(server).await?, name, how).await
            } else {
                write::propose_file(open(server).await?, name, file, how).await
            }
        }
        ConfigCommand::Proposals { number, server } => match number {
            Some(number) => proposals::show(read(server).await?, *number).await,
            None => proposals::list(read(server).await?).await,
        },
        ConfigCommand::Approve {
            number,
            revision,
            server,
        } => proposals::approve(open(server).await?, *number, *revision).await,
        ConfigCommand::Reject {
            number,
            message,
            server,
        } => proposals::reject(open(server).await?, *number, message).await,
        ConfigCommand::Withdraw { number, server } => proposals::withdraw(open(server).await?, *number).await,
        ConfigCommand::Publish {
            number,
            revision,
            server,
        } => proposals::publish(open(server).await?, *number, *revision).await,
        ConfigCommand::Promote(command) => promote(open(&command.server).await?, command).await,
        ConfigCommand::Undo(command) => undo::undo(open(&command.server).await?, command).await,
        ConfigCommand::Edit {
            name,
            message,
            route,
            server,
        } => {
            edit(
                open(server).await?,
                name,
                ChangeOptions::new(&text(message), &route.release_mode()),
            )
            .await
        }
        ConfigCommand::Diff {
            name,
            file,
            with,
            server,
        } => diff(read(server).await?, name, file.as_deref(), &text(with)).await,
        ConfigCommand::Watch { name, count, server } => {
            watch::watch_config(read(server).await?, config_key(name), *count).await
        }
        ConfigCommand::Rm {
            name,
            message,
            route,
            server,
        } => {
            remove(
                open(server).await?,
                name,
                ChangeOptions::new(&text(message), &route.release_mode()),
            )
            .await
        }
        ConfigCommand::Ls {
            pattern,
            namespace,
            group,
            server,
        } => list(read(server).await?, namespace, group, pattern).await,
        ConfigCommand::Search {
            text: part,
            namespace,
            server,
        } => search(read(server).await?, part, &text(namespace)).await,
        ConfigCommand::Compare {
            namespaces,
            name,
            all,
            server,
        } => compare::list(read(server).await?, namespaces, name, *all).await,
        ConfigCommand::History {
            name,
            version,
            existence,
            server,
        } => history(read(server).await?, name, *version, existence.must_exist).await,
        ConfigCommand::Listeners { name, server } => {
            delivery::list_listeners(read(server).await?, name).await
        }
        ConfigCommand::Rollback {
            name,
            version,
            message,
            route,
            server,
        } => {
            let message = message.clone().unwrap_or_else(|| match version {
                Some(version) => format!("roll back to version {version}"),
                None => "roll back to the previous version".to_owned(),
            });
            rollback(
                open(server).await?,
                name,
                *version,
                ChangeOptions::new(&message, &route.release_mode()),
            )
            .await
        }
        // `--prune` deletes files, so it must not act on stale data.
        ConfigCommand::Pull { dir, options } if options.prune => {
            directory::pull(open(&options.server).await?, dir, options).await
        }
        ConfigCommand::Pull { dir, options } => {
            directory::pull(read(&options.server).await?, dir, options).await
        }
        ConfigCommand::Push {
            dir,
            group,
            message,
            approval,
            options,
        } => {
            let route = approval.release_mode(options.dry_run);
            directory::push(
                open(&options.server).await?,
                dir,
                group.as_deref(),
                &text(message),
                &route,
                options,
            )
            .await
        }
    }
}

async fn promote(mut context: Context, command: &PromoteCommand) -> CommandResult {
    let from = &command.from;
    let pattern = &command.pattern;
    let listed = context.client.configs(from, "", pattern).await?;
    let ai = Promotion::plan(&mut context, from, &command.to, pattern).await?;
    if listed.is_empty() && !ai.has_matches() {
        if !namespace_exists(&mut context, from).await? {
            return Err(Failure::Failed(format!("namespace {from} not found")));
        }
        if !pattern.is_empty() {
            return Err(Failure::Failed(format!(
                "no config in namespace {from} matches {pattern}"
            )));
        }
    }
    let mut wanted = Vec::new();
    for one in listed {
        // A config that was deleted after the listing is skipped.
        if let Some(config) = context
            .client
            .get_config((from, &one.group, &one.data_id))
            .await?
        {
            let copy = (command.to.as_str(), one.group.as_str(), one.data_id.as_str());
            let content = adapt_content_to_target(&mut context, from, copy, config.content).await?;
            wanted.push(DesiredConfig {
                group: one.group.to_string(),
                data_id: one.data_id.into(),
                content,
                attributes: config.attributes,
                file_md5: None,
            });
        }
    }
    let message = command.message.clone().unwrap_or_else(|| format!("from {from}"));
    let how = PlanOptions {
        message: &message,
        prune: None,
        release_options: &command.route.release_mode(),
        yes: command.yes,
    };
    ai.validate_with_server(&mut context, &message, how.release_options)
        .await?;
    let has_more = !ai.is_empty() && !how.release_options.is_dry_run;
    if has_more {
        context.confirm_changes(&ai.describe(), how.yes)?;
    }
    let mut second = Context {
        client: context.client.clone(),
        ..context
    };
    let output = publish_with_notes(context, &command.to, wanted, how, &ai.describe()).await?;
    if has_more {
        if !namespace_exists(&mut second, &command.to).await? {
            second
                .client
                .create_namespace(&command.to, &command.to, "")
                .await?;
        }
        let route = client::ReleaseOptions {
            part_of: output.release,
            ..how.release_options.clone()
        };
        ai.execute(&mut second, &message, &route)
            .await?
            .into_iter()
            .for_each(print_error);
    }
    Ok(output)
}

async fn diff(mut context: Context, name: &ConfigName, file: Option<&Path>, with: &str) -> CommandResult {
    let there = get_existing_config(&mut context, name).await?.content;
    let other = match file {
        Some(file) => read_text(file)?.text,
        None => {
            let mut name = name.clone();
            with.clone_into(&mut name.place.namespace);
            get_existing_config(&mut context, &name).await?.content
        }
    };
    let diff = unified_diff(&there, &other);
    let output = if context.json {
        Output::json(&serde_json::json!({"isEqual": diff.is_empty(), "diff": diff}))
    } else {
        Output::text(diff)
    };
    Ok(output.with_failure_exit_code(there != other))
}

async fn list(mut context: Context, namespace: &str, group: &str, pattern: &str) -> CommandResult {
    let found = context.client.find_configs(namespace, group, pattern).await?;
    let head = ["GROUP", "DATA ID", "TYPE", "MD5"];
    let output = if context.json {
        Output::json(&found)
    } else {
        Output::text(format_table(head, &found, |it| {
            [&it.group, &it.data_id, &it.kind, it.md5()]
        }))
    };
    let matching = if group.is_empty() && pattern.is_empty() {
        ""
    } else {
        "matching "
    };
    Ok(output.with_stderr_message(
        found
            .is_empty()
            .then(|| format!("no {matching}configs found in namespace {namespace}")),
    ))
}

pub(super) fn config_key(name: &ConfigName) -> client::ResourceKey<'_> {
    (&name.place.namespace, &name.place.group, &name.data_id)
}

pub(super) fn full_name(name: &ConfigName) -> String {
    let (namespace, group, data_id) = config_key(name);
    format!("{namespace}/{group}/{data_id}")
}

async fn get_existing_config(context: &mut Context, name: &ConfigName) -> Result<Config, Failure> {
    match context.client.get_config(config_key(name)).await? {
        Some(config) => Ok(config),
        None => Err(Failure::Failed(
            missing_config_message(&mut context.client, config_key(name)).await,
        )),
    }
}

async fn get(mut context: Context, name: &ConfigName) -> CommandResult {
    let config = get_existing_config(&mut context, name).await?;
    if context.json {
        return Ok(Output::json(&config));
    }
    Ok(Output::text(config.content))
}

/// Returns the diff in the format of `diff -u`; empty if the contents are equal.
pub(super) fn unified_diff(before: &str, after: &str) -> String {
    if before == after {
        return String::new();
    }
    diffy::create_patch(before, after).to_string()
}

async fn search(mut context: Context, text: &str, namespace: &str) -> CommandResult {
    let params = [("content", text), ("namespaceId", namespace), ("order", "name")];
    let path = "/v3/console/rnacos/configs";
    let items = context.client.fetch_all_extension_pages(path, &params).await?;
    let field = |item: &serde_json::Value, path: &str| match item.pointer(path) {
        Some(serde_json::Value::String(text)) => text.clone(),
        Some(serde_json::Value::Null) | None => String::new(),
        Some(other) => other.to_string(),
    };
    let rows: Vec<_> = items
        .iter()
        .map(|item| {
            let place = format!(
                "{}/{}/{}",
                field(item, "/namespaceId"),
                field(item, "/groupName"),
                field(item, "/dataId")
            );
            [place, field(item, "/line/number"), field(item, "/line/text")]
        })
        .collect();
    let output = Output::table(context.json, &items, ["CONFIG", "LINE", "TEXT"], &rows);
    Ok(output
        .with_stderr_message(items.is_empty().then(|| format!("no config contains {text:?}")))
        .with_failure_exit_code(items.is_empty()))
}

async fn history(
    mut context: Context,
    name: &ConfigName,
    version: Option<u64>,
    must_exist: bool,
) -> CommandResult {
    if let Some(version) = version {
        let (content, _) = context
            .client
            .fetch_history_version(config_key(name), version)
            .await?;
        return Ok(if context.json {
            Output::json(&serde_json::json!({"version": version.to_string(), "content": content}))
        } else {
            Output::text(content)
        });
    }
    let versions = context.client.fetch_config_history(config_key(name)).await?;
    if versions.is_empty() && context.client.get_config(config_key(name)).await?.is_none() {
        let reason = missing_config_message(&mut context.client, config_key(name)).await;
        if must_exist {
            return Err(Failure::Failed(reason));
        }
        warn(reason);
    }
    let rows: Vec<_> = versions
        .iter()
        .map(|version| {
            let at = version
                .at
                .parse()
                .map_or_else(|_| version.at.clone(), format_date_time);
            let operation = match version.operation.as_str() {
                "I" => "insert",
                "U" => "update",
                "D" => "delete",
                other => other,
            };
            let variant = if version.is_variant { " (gray version)" } else { "" };
            [
                version.id.clone(),
                at,
                format!("{operation}{variant}"),
                version.user.clone(),
                version.release.clone(),
                version.message.clone(),
            ]
        })
        .collect();
    Ok(Output::table(
        context.json,
        &versions,
        ["VERSION", "WHEN (UTC)", "WHAT", "WHO", "RELEASE", "WHY"],
        &rows,
    ))
}
