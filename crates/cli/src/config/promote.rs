//! `rnacos config promote`: copies configs and AI registry entries to another namespace.

use std::collections::BTreeSet;

use super::concurrent_reads::{CONCURRENT_READS_MAX, ConcurrentReader};
use super::plan::{DesiredConfig, PlanOptions, namespace_exists, publish_promotion};
use crate::ai::promotion::Promotion;
use crate::ai::server_promotion::{ServerPromotion, configs_of_matching_entries};
use crate::arguments::config::PromoteCommand;
use crate::output::{format_count, warn};
use crate::{CommandResult, Context, Failure};
use domain::api::promotion::{PromotionItem, PromotionReason, PromotionRequest};
use engine::terminal::print_error;

pub(super) async fn promote(mut context: Context, command: &PromoteCommand) -> CommandResult {
    let from = &command.from;
    let pattern = &command.pattern;
    let items = fetch_plan(&mut context, command).await?;
    let source_configs = unplanned_configs(&mut context, command, items.as_deref()).await?;
    let items = items.unwrap_or_default();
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
        prune: None,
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
    let output = publish_promotion(context, &command.to, items, desired_configs, options, &notes).await?;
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

/// Reads the configs with these groups and Data IDs. One that was deleted after the listing is skipped.
async fn read_configs(
    context: &Context,
    namespace: &str,
    names: BTreeSet<(String, String)>,
) -> Result<Vec<DesiredConfig>, Failure> {
    let keys = Vec::from_iter(
        names
            .iter()
            .map(|(group, data_id)| (namespace, &**group, &**data_id)),
    );
    let mut reader = ConcurrentReader::new(&context.client);
    let mut configs = Vec::new();
    for keys in keys.chunks(CONCURRENT_READS_MAX) {
        for (&(_, group, data_id), read) in keys.iter().zip(reader.read(keys).await) {
            configs.extend(read?.map(|config| DesiredConfig {
                group: group.to_owned(),
                data_id: data_id.to_owned(),
                content: config.content,
                attributes: config.attributes,
                ..DesiredConfig::default()
            }));
        }
    }
    Ok(configs)
}

/// Returns the server's plan; `None` if it has none, like Nacos.
async fn fetch_plan(
    context: &mut Context,
    command: &PromoteCommand,
) -> Result<Option<Vec<PromotionItem>>, Failure> {
    let request = PromotionRequest {
        source_namespace_id: Some(command.from.clone()),
        target_namespace_id: command.to.clone(),
        pattern: command.pattern.clone(),
        with_attributes: true,
        confirmed_keys: command.confirm_key.clone(),
        at_ms: command.route.release_mode().at_ms,
        ..PromotionRequest::default()
    };
    let plan = context.client.plan_promotion(request).await?;
    plan.iter().flat_map(|plan| &plan.warnings).for_each(warn);
    Ok(plan.map(|plan| plan.items))
}

/// The group and Data ID of each selected config that the server does not plan: those of MCP servers and agents, and on
/// Nacos all of them.
async fn unplanned_configs(
    context: &mut Context,
    command: &PromoteCommand,
    items: Option<&[PromotionItem]>,
) -> Result<BTreeSet<(String, String)>, Failure> {
    let PromoteCommand { from, pattern, .. } = command;
    let mut listed = Vec::new();
    if items.is_none() {
        listed.extend(context.client.configs(from, "", pattern).await?);
    }
    if !pattern.is_empty() {
        listed.extend(configs_of_matching_entries(&mut context.client, from, pattern).await?);
    }
    let names = listed
        .into_iter()
        .map(|config| (config.group.into(), config.data_id.into()));
    let mut names = BTreeSet::from_iter(names);
    for item in items.unwrap_or_default() {
        let name = (item.group_name.clone(), item.data_id.clone());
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
