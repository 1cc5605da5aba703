//! `rnacos restore --configs-of`: publishes configs of a backup in a running cluster.

use std::collections::{BTreeMap, BTreeSet};

use super::for_each_config;
use crate::ai::server_promotion::ServerPromotion;
use crate::arguments::backup::RestoreCommand;
use crate::config::local_planning::plan_locally;
use crate::config::plan::{DesiredConfig, PlanOptions, publish_copies};
use crate::output::{format_count, sanitize_line};
use crate::{CommandResult, Context, Failure, namespace_keys};
use domain::ai::entries::{EntryId, EntryKind, EntryPart};
use domain::api::promotion::{PromotionItem, PromotionReason, RestoreRequest, RestoredConfig, Selection};
use domain::model::{ConfigKey, NamespaceId, OptionalAttribute, format_date_time};
use engine::backup::Backup;
use engine::terminal::print_error;
use planner::{Copier, Incoming};
use settings::Settings;

pub(super) async fn restore_configs(
    command: &RestoreCommand,
    backup: &Backup,
    namespace: &str,
    settings: &Settings,
) -> CommandResult {
    let entry = command
        .data_id
        .as_deref()
        .filter(|name| EntryKind::is_qualified_name(name));
    if command.group.is_some() && entry.is_some() {
        return Err(Failure::Failed(
            "nothing was changed: an MCP server or agent has configs in several groups; omit --group"
                .to_owned(),
        ));
    }
    let configs = read_selected(command, backup, namespace, entry)?;
    if configs.is_empty() {
        return Err(Failure::Failed(
            "no matching config found in the backup".to_owned(),
        ));
    }

    let target = command.into.as_deref().unwrap_or(namespace);
    let mut context = Context::open(&command.server, settings)?
        .check_namespaces(&[target])
        .await?;
    print_error(
        "gray versions, secrets, prompts and skills are not restored; only a full restore includes them",
    );
    let message = format!(
        "from the backup of {} UTC",
        format_date_time(backup.manifest.made_ms)
    );
    let options = PlanOptions {
        message: &message,
        release_options: &command.approval.release_mode(command.dry_run),
        yes: command.yes,
    };
    print_error(format!("restoring {message}"));
    if let Some(entry) = entry {
        let promotion = ServerPromotion::restore(&mut context.client, namespace, target, entry);
        let (configs, notes) = promotion
            .plan(configs.into_iter().map(to_desired).collect())
            .await?;
        return publish_copies(context, target, Vec::new(), configs, options, &notes).await;
    }

    let request = RestoreRequest {
        source_namespace_id: namespace.to_owned(),
        target_namespace_id: target.to_owned(),
        configs: Vec::new(),
        selection: match (&command.data_id, &command.group) {
            (Some(_), _) => Selection::Name,
            (None, Some(_)) => Selection::Group,
            (None, None) => Selection::All,
        },
        confirmed_keys: command.confirm_key.clone(),
        at_ms: options.release_options.at_ms,
    };
    let items = match context.client.plan_restore(request.clone(), &configs).await? {
        Some(items) => items,
        None => plan_without_server(&mut context, &request, &configs).await?,
    };
    for line in describe_skipped(&configs, &items) {
        print_error(sanitize_line(&line));
    }
    publish_copies(context, target, items, Vec::new(), options, "").await
}

/// The configs that the command selects. `entry` is the qualified name of the MCP server or agent that it names.
fn read_selected(
    command: &RestoreCommand,
    backup: &Backup,
    namespace: &str,
    entry: Option<&str>,
) -> Result<Vec<RestoredConfig>, Failure> {
    let id = NamespaceId::new(namespace);
    let mut configs = Vec::new();
    let mut broken = None;
    for_each_config(backup, |config| {
        let key = &config.entry.key;
        let has_selected_name = match (entry, &command.data_id) {
            (Some(_), _) => EntryPart::is_possible_in(key.group()),
            (None, data_id) => data_id.as_ref().is_none_or(|data_id| data_id == key.data_id()),
        };
        let has_selected_group = command.group.as_ref().is_none_or(|group| group == key.group());
        if key.namespace_id() != id || !has_selected_group || !has_selected_name {
            return;
        }
        match String::from_utf8(config.entry.content.to_vec()) {
            Ok(content) => configs.push(RestoredConfig {
                group_name: key.group().to_owned(),
                data_id: key.data_id().to_owned(),
                content,
                attributes: (&*config.entry.attributes).into(),
            }),
            Err(_) => broken = Some(format!("{}/{} is not valid UTF-8", key.group(), key.data_id())),
        }
    })?;
    if let Some(broken) = broken {
        return Err(Failure::Failed(broken));
    }

    if let Some(entry) = entry {
        let names = entry_names(&configs);
        configs.retain(|config| {
            let name = part_of(config).and_then(|part| names.get(&part.entry));
            name.is_some_and(|name| name == entry)
        });
    }
    Ok(configs)
}

async fn plan_without_server(
    context: &mut Context,
    request: &RestoreRequest,
    configs: &[RestoredConfig],
) -> Result<Vec<PromotionItem>, Failure> {
    let source = NamespaceId::new(&request.source_namespace_id);
    let target = &request.target_namespace_id;
    namespace_keys::check_copy(context, Some(&source), target, "").await?;

    let copies = configs.iter().map(|config| {
        let incoming = Incoming::from_backup(&source, config.clone(), request.selection);
        let key = ConfigKey::new(&NamespaceId::new(target), &config.group_name, &config.data_id);
        (incoming, key)
    });
    plan_locally(
        context,
        target,
        copies.collect(),
        &Copier::Restore.into(),
        request.at_ms,
    )
    .await
}

/// The lines that report what applications write for themselves. `items` has the plan for each of `configs`.
fn describe_skipped(configs: &[RestoredConfig], items: &[PromotionItem]) -> BTreeSet<String> {
    let names = entry_names(configs);
    let mut lines = BTreeSet::new();
    let mut dubbo_count = 0;
    for (config, item) in configs.iter().zip(items) {
        dubbo_count += u64::from(item.reason == Some(PromotionReason::ApplicationData));
        if item.reason != Some(PromotionReason::AiEntry) {
            continue;
        }
        lines.insert(match part_of(config) {
            Some(part) => {
                let own_name = part.name.as_ref().unwrap_or(&config.attributes.app_name);
                let name = names.get(&part.entry).cloned();
                let name = name.unwrap_or_else(|| part.entry.kind.qualified_name(own_name));
                format!("not restored: {name}; to restore it, use --data-id {name}")
            }
            None => format!(
                "not restored: {}/{}, which belongs to an MCP server or agent",
                config.group_name, config.data_id
            ),
        });
    }

    if dubbo_count > 0 {
        let count = format_count(dubbo_count, "config");
        lines.insert(format!(
            "not restored: {count} that Dubbo applications write; to restore one, use --data-id"
        ));
    }
    lines
}

/// The qualified name of each entry whose summary is among the configs.
fn entry_names(configs: &[RestoredConfig]) -> BTreeMap<EntryId, String> {
    let summaries = configs
        .iter()
        .filter_map(part_of)
        .filter(|part| part.version.is_none());
    let named = summaries.filter_map(|part| {
        let name = part.entry.kind.qualified_name(&part.name?);
        Some((part.entry, name))
    });
    named.collect()
}

fn part_of(config: &RestoredConfig) -> Option<EntryPart> {
    EntryPart::of(&config.group_name, &config.data_id, &config.content)
}

fn to_desired(config: RestoredConfig) -> DesiredConfig {
    DesiredConfig {
        group: config.group_name,
        data_id: config.data_id,
        content: config.content,
        attributes: config.attributes.into(),
        cleared: OptionalAttribute::ALL.to_vec(),
        ..DesiredConfig::default()
    }
}
