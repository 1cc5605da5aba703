//! `rnacos config promote`: copies configs and AI registry entries to another namespace.

use std::collections::BTreeSet;

use super::concurrent_reads::read_all;
use super::local_planning::{plan_locally, to_version};
use super::plan::{DesiredConfig, PlanOptions, namespace_exists, publish_copies};
use crate::ai::promotion::Promotion;
use crate::ai::server_promotion::{ServerPromotion, configs_of_matching_entries};
use crate::arguments::config::PromoteCommand;
use crate::output::{format_count, warn};
use crate::{CommandResult, Context, Failure};
use domain::api::promotion::{PromotionItem, PromotionReason, PromotionRequest, Selection};
use domain::model::{ConfigKey, NamespaceId};
use engine::terminal::print_error;
use planner::suffixes::map_suffix;
use planner::{Copier, Incoming};

pub(super) async fn promote(mut context: Context, command: &PromoteCommand) -> CommandResult {
    let from = &command.from;
    let pattern = &command.pattern;
    let items = fetch_plan(&mut context, command).await?;
    let source_configs = entry_config_names(&mut context, command, &items).await?;
    let ai_promotion = Promotion::plan(&mut context, from, &command.to, pattern).await?;
    if items.is_empty() && source_configs.is_empty() && !ai_promotion.has_matches() {
        if !namespace_exists(&mut context, from).await? {
            return Err(Failure::Failed(format!("namespace {from} not found")));
        }
        if !pattern.is_empty() {
            return Err(Failure::Failed(format!(
                "no config in namespace {from} matches {pattern}"
            )));
        }
    }
    let desired_configs = read_configs(&context, from, source_configs).await?;
    let selects_others = ai_promotion.has_matches() || items.iter().any(|item| !is_ai_entry(item));
    let servers = ServerPromotion::new(&mut context.client, command, selects_others);
    let (desired_configs, mut notes) = servers.plan(desired_configs).await?;
    notes.push_str(&ai_promotion.describe());
    notes.push_str(&describe_application_data(&items));
    let message = command.message.clone().unwrap_or_else(|| format!("from {from}"));
    let options = PlanOptions {
        message: &message,
        release_options: &command.route.release_mode(),
        yes: command.yes,
    };
    ai_promotion
        .validate_with_server(&mut context, &message, options.release_options)
        .await?;
    let has_ai_changes = !ai_promotion.is_empty() && !options.release_options.is_dry_run;
    if has_ai_changes {
        context.confirm_changes(&ai_promotion.describe(), options.yes)?;
    }
    let mut ai_context = Context {
        client: context.client.clone(),
        ..context
    };
    let output = publish_copies(context, &command.to, items, desired_configs, options, &notes).await?;
    if has_ai_changes {
        if !namespace_exists(&mut ai_context, &command.to).await? {
            ai_context
                .client
                .create_namespace(&command.to, &command.to, "")
                .await?;
        }
        let release_options = client::ReleaseOptions {
            part_of: output.release,
            ..options.release_options.clone()
        };
        ai_promotion
            .execute(&mut ai_context, &message, &release_options)
            .await?
            .into_iter()
            .for_each(print_error);
    }
    Ok(output)
}

async fn read_configs(
    context: &Context,
    namespace: &str,
    names: BTreeSet<(String, String)>,
) -> Result<Vec<DesiredConfig>, Failure> {
    let configs = read_all(context, namespace, names).await?.into_iter();
    let desired = configs.map(|((group, data_id), config)| DesiredConfig {
        group,
        data_id,
        content: config.content,
        attributes: config.attributes,
        ..DesiredConfig::default()
    });
    Ok(desired.collect())
}

async fn fetch_plan(context: &mut Context, command: &PromoteCommand) -> Result<Vec<PromotionItem>, Failure> {
    let request = PromotionRequest {
        source_namespace_id: Some(command.from.clone()),
        target_namespace_id: command.to.clone(),
        pattern: command.pattern.clone(),
        with_attributes: true,
        confirmed_keys: command.confirm_key.clone(),
        kept_keys: command.keep_key.clone(),
        map_suffix: command.map_suffix.clone(),
        at_ms: command.route.release_mode().at_ms,
        ..PromotionRequest::default()
    };
    let Some(plan) = context.client.plan_promotion(request).await? else {
        return plan_without_server(context, command).await;
    };
    plan.warnings.iter().for_each(warn);
    Ok(plan.items)
}

async fn plan_without_server(
    context: &mut Context,
    command: &PromoteCommand,
) -> Result<Vec<PromotionItem>, Failure> {
    let PromoteCommand {
        from, to, pattern, ..
    } = command;
    let listed = context.client.configs(from, "", pattern).await?;
    let names = listed
        .into_iter()
        .map(|config| (config.group.into(), config.data_id.into()));

    let mut copies = Vec::new();
    for ((group, data_id), config) in read_all(context, from, names.collect()).await? {
        let source = ConfigKey::new(&NamespaceId::new(from), &group, &data_id);
        let target_data_id = map_suffix(&data_id, command.map_suffix.as_ref());
        let target = ConfigKey::new(&NamespaceId::new(to), &group, &target_data_id);
        let selection = if data_id == *pattern {
            Selection::Name
        } else {
            Selection::All
        };
        copies.push((
            Incoming::new(&source, to_version(&data_id, config), selection),
            target,
        ));
    }
    let copier = Copier::Promotion {
        with_attributes: true,
        maps_suffix: command.map_suffix.is_some(),
    };
    plan_locally(context, to, copies, &copier.into(), None).await
}

/// The group and Data ID of each config that stores a selected MCP server or agent.
async fn entry_config_names(
    context: &mut Context,
    command: &PromoteCommand,
    items: &[PromotionItem],
) -> Result<BTreeSet<(String, String)>, Failure> {
    let PromoteCommand { from, pattern, .. } = command;
    let mut names = BTreeSet::new();
    if !pattern.is_empty() {
        let listed = configs_of_matching_entries(&mut context.client, from, pattern).await?;
        names.extend(
            listed
                .into_iter()
                .map(|config| (config.group.into(), config.data_id.into())),
        );
    }
    for item in items {
        let source = &item.source.key;
        let name = (source.group_name.clone(), source.data_id.clone());
        if is_ai_entry(item) {
            names.insert(name);
        } else {
            names.remove(&name);
        }
    }
    Ok(names)
}

fn is_ai_entry(item: &PromotionItem) -> bool {
    item.reason == Some(PromotionReason::AiEntry)
}

fn describe_application_data(items: &[PromotionItem]) -> String {
    let skipped = items
        .iter()
        .filter(|item| item.reason == Some(PromotionReason::ApplicationData));
    match skipped.count() {
        0 => String::new(),
        count => format!(
            "not copied: {} that Dubbo applications wrote; to copy one, use its Data ID as the pattern\n",
            format_count(count, "config")
        ),
    }
}
