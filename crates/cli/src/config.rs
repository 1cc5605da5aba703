//! `rnacos config …`

mod compare;
mod concurrent_reads;
mod delivery;
mod diff;
mod directory;
mod directory_scan;
mod dubbo;
mod edit;
mod gray;
mod inherited;
pub(crate) mod local_planning;
pub(crate) mod plan;
mod promote;
pub(crate) mod proposals;
mod release_wait;
mod rollback;
mod syntax;
pub(crate) mod text_file;
mod trim_history;
mod undo;
mod write;

pub(crate) use self::diff::unified_diff;
pub(crate) use self::directory::load;
use self::edit::edit;
use self::promote::promote;
use self::rollback::rollback;
use self::write::{ChangeOptions, put_file, remove};
use crate::arguments::config::{ConfigCommand, ConfigName};
use crate::arguments::gray::GrayTarget;
use crate::arguments::server::ConnectionArgs;
use crate::output::{format_table, parse_response, warn};
use crate::typo_hints::missing_config_message;
use crate::{CommandResult, Context, Failure, Output, approval_column, inheritance, watch};
use client::{Config, ReleaseOptions};
use domain::api::configs::FoundConfigJson;
use domain::model::format_date_time;
use engine::terminal::print_error;
use settings::Settings;

pub(super) async fn run(command: &ConfigCommand, settings: &Settings) -> CommandResult {
    let namespaces = command.namespaces();
    let open = async |server: &ConnectionArgs| {
        Context::open(server, settings)?
            .check_namespaces(&namespaces)
            .await
    };
    let read_only = async |server: &ConnectionArgs| {
        Context::read_only(server, settings)?
            .check_namespaces(&namespaces)
            .await
    };
    let or_empty = |text: &Option<String>| text.clone().unwrap_or_default();
    match command {
        ConfigCommand::Get { name, gray, server } => match gray {
            Some(gray_name) => gray::get(read_only(server).await?, name, gray_name.as_deref()).await,
            None => get(read_only(server).await?, name).await,
        },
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
            let change_options = ChangeOptions::new(message, &route);
            if *delete {
                remove(open(server).await?, name, change_options, true).await
            } else {
                write::propose_file(open(server).await?, name, file, change_options).await
            }
        }
        ConfigCommand::Proposals {
            number,
            namespace,
            server,
        } => match number {
            Some(number) => proposals::show(read_only(server).await?, *number).await,
            None => proposals::list(read_only(server).await?, namespace.as_deref()).await,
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
            wait,
            server,
        } => {
            let mut context = open(server).await?;
            context.wait_seconds = *wait;
            proposals::publish(context, *number, *revision).await
        }
        ConfigCommand::Promote(command) => {
            let mut context = open(&command.server).await?;
            context.wait_seconds = command.wait;
            promote(context, command).await
        }
        ConfigCommand::TrimHistory(command) if command.dry_run => {
            trim_history::run(read_only(&command.server).await?, command).await
        }
        ConfigCommand::TrimHistory(command) => trim_history::run(open(&command.server).await?, command).await,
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
                ChangeOptions::new(&or_empty(message), &route.release_mode()),
            )
            .await
        }
        ConfigCommand::Diff(command) if command.compares_directory() => {
            Box::pin(directory::diff(read_only(&command.server).await?, command)).await
        }
        ConfigCommand::Diff(command) => diff::diff_config(read_only(&command.server).await?, command).await,
        ConfigCommand::Watch { name, count, server } => {
            watch::watch_config(read_only(server).await?, config_key(name), *count).await
        }
        ConfigCommand::Rm {
            name,
            message,
            route,
            yes,
            server,
        } => {
            remove(
                open(server).await?,
                name,
                ChangeOptions::new(&or_empty(message), &route.release_mode()),
                *yes,
            )
            .await
        }
        ConfigCommand::Ls {
            pattern,
            namespace,
            group,
            inherited,
            server,
        } => {
            let context = read_only(server).await?;
            if *inherited {
                inherited::list(context, namespace, group, pattern).await
            } else {
                list(context, namespace, group, pattern).await
            }
        }
        ConfigCommand::Search {
            text: search_text,
            namespace,
            server,
        } => search(read_only(server).await?, search_text, &or_empty(namespace)).await,
        ConfigCommand::Compare {
            namespaces,
            name,
            all,
            server,
        } => compare::list(read_only(server).await?, namespaces, name, *all).await,
        ConfigCommand::History {
            name,
            version,
            existence,
            server,
        } => history(read_only(server).await?, name, *version, existence.must_exist).await,
        ConfigCommand::Listeners { name, server } => {
            delivery::list_listeners(read_only(server).await?, name).await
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
        ConfigCommand::Pull { dir, force, options } if options.prune => {
            directory::pull(open(&options.server).await?, dir, options, *force).await
        }
        ConfigCommand::Pull { dir, force, options } => {
            directory::pull(read_only(&options.server).await?, dir, options, *force).await
        }
        ConfigCommand::Push {
            dir,
            group,
            message,
            wait,
            approval,
            options,
        } => {
            let route = approval.release_mode(options.dry_run);
            let mut context = open(&options.server).await?;
            context.wait_seconds = *wait;
            directory::push(
                context,
                dir,
                group.as_deref(),
                &or_empty(message),
                &route,
                options,
            )
            .await
        }
    }
}

async fn list(mut context: Context, namespace: &str, group: &str, pattern: &str) -> CommandResult {
    let configs = context.client.find_configs(namespace, group, pattern).await?;
    if let Some(link) = inheritance::link_of(&mut context.client, namespace).await? {
        print_error(format_args!(
            "namespace {namespace} also inherits the configs of {}; list them with --inherited",
            link.parent
        ));
    }
    let header = ["GROUP", "DATA ID", "TYPE", "MD5"];
    let output = if context.json {
        Output::json(&configs)
    } else {
        Output::text(format_table(header, &configs, |config| {
            [&config.group, &config.data_id, &config.kind, config.md5()]
        }))
    };
    let matching = if group.is_empty() && pattern.is_empty() {
        ""
    } else {
        "matching "
    };
    Ok(output.with_stderr_message(
        configs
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

async fn search(mut context: Context, text: &str, namespace: &str) -> CommandResult {
    let params = [("content", text), ("namespaceId", namespace), ("order", "name")];
    let path = "/v3/console/rnacos/configs";
    let items = context.client.fetch_all_extension_pages(path, &params).await?;
    let mut rows = Vec::new();
    let mut namespaces = Vec::new();
    for item in &items {
        let hit: FoundConfigJson<'_> = parse_response(item)?;
        namespaces.push([hit.key.namespace_id.to_string()]);
        let config_name = format!(
            "{}/{}/{}",
            hit.key.namespace_id, hit.key.group_name, hit.key.data_id
        );
        rows.push(match hit.line {
            Some(line) => [config_name, line.number.to_string(), line.text.clone()],
            None => [config_name, String::new(), String::new()],
        });
    }

    let output = Output::table(context.json, &items, ["CONFIG", "LINE", "TEXT"], &rows);
    let output = context.with_namespace_names(output, namespaces).await?;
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
    let versions = context.client.list_config_versions(config_key(name)).await?;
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
            let time = match version.at.parse() {
                Ok(0) => String::new(),
                Ok(at_ms) => format_date_time(at_ms),
                Err(_) => version.at.clone(),
            };
            let operation = match version.operation.as_str() {
                "I" => "insert",
                "U" => "update",
                "D" => "delete",
                other => other,
            };
            let gray_suffix = if version.is_gray { " (gray version)" } else { "" };
            let approval = version.approval.clone().unwrap_or_default();
            [
                version.id.clone(),
                time,
                format!("{operation}{gray_suffix}"),
                version.user.clone(),
                version.release.clone(),
                approval.reason(&version.message).to_owned(),
            ]
        })
        .collect();
    let head = ["VERSION", "WHEN (UTC)", "WHAT", "WHO", "RELEASE", "WHY"];
    let table = Output::table(context.json, &versions, head, &rows);

    let approvals = Vec::from_iter(versions.iter().map(|version| match &version.approval {
        Some(view) => approval_column::cell(&view.approval, None),
        None => String::new(),
    }));
    Ok(approval_column::append(table, context.json, &approvals))
}
