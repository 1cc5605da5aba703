//! `rnacos config promote`: copies configs and AI registry entries to another namespace.

use super::plan::{DesiredConfig, PlanOptions, namespace_exists, publish_with_notes};
use crate::ai::promotion::Promotion;
use crate::ai::server_promotion::{ServerPromotion, configs_of_matching_entries};
use crate::arguments::config::PromoteCommand;
use crate::output::parse_response;
use crate::output::warn;
use crate::{CommandResult, Context, Failure};
use client::ClientError;
use domain::api::configs::NamespaceSettingsView;
use domain::model::NamespaceId;
use engine::terminal::print_error;

pub(super) async fn promote(mut context: Context, command: &PromoteCommand) -> CommandResult {
    let from = &command.from;
    let pattern = &command.pattern;
    let mut source_configs = context.client.configs(from, "", pattern).await?;
    if !pattern.is_empty() {
        source_configs.extend(configs_of_matching_entries(&mut context.client, from, pattern).await?);
        source_configs.sort_by(|one, other| (&one.group, &one.data_id).cmp(&(&other.group, &other.data_id)));
        source_configs.dedup_by(|one, other| (&one.group, &one.data_id) == (&other.group, &other.data_id));
    }
    let ai_promotion = Promotion::plan(&mut context, from, &command.to, pattern).await?;
    if source_configs.is_empty() && !ai_promotion.has_matches() {
        if !namespace_exists(&mut context, from).await? {
            return Err(Failure::Failed(format!("namespace {from} not found")));
        }
        if !pattern.is_empty() {
            return Err(Failure::Failed(format!(
                "no config in namespace {from} matches {pattern}"
            )));
        }
    }
    let mut desired_configs = Vec::new();
    for source in source_configs {
        // A config that was deleted after the listing is skipped.
        if let Some(config) = context
            .client
            .get_config((from, &source.group, &source.data_id))
            .await?
        {
            desired_configs.push(DesiredConfig {
                group: source.group.to_string(),
                data_id: source.data_id.into(),
                content: config.content,
                attributes: config.attributes,
                file_md5: None,
                is_exact: false,
            });
        }
    }
    let servers = ServerPromotion::new(&mut context.client, command, ai_promotion.has_matches());
    let (desired_configs, mut notes) = servers.plan(desired_configs).await?;
    notes.push_str(&ai_promotion.describe());
    let replaced_keys = environment_specific_keys(&mut context, [from, &command.to]).await?;
    if !replaced_keys.is_empty() && !desired_configs.is_empty() {
        warn(format_args!(
            "promotion overwrites each target config entirely; promote in the console instead to keep the target \
             values of these environment-specific keys: {}",
            replaced_keys.join(", ")
        ));
    }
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
    let output = publish_with_notes(context, &command.to, desired_configs, options, &notes).await?;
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

/// The keys that either namespace marks as environment-specific.
async fn environment_specific_keys(context: &mut Context, ids: [&str; 2]) -> Result<Vec<String>, Failure> {
    let all = match context
        .client
        .request_v3(http::Method::GET, "/v3/console/rnacos/namespaces", &[])
        .await
    {
        Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
        Err(ClientError::NotAllowed(_)) => {
            return Ok(vec!["unknown, because you may not read them".to_owned()]);
        }
        // Other servers have no such keys.
        all => all.ok().flatten().unwrap_or_default(),
    };
    let all: Option<Vec<NamespaceSettingsView>> = parse_response(&all)?;
    let is_selected = |view: &NamespaceSettingsView| {
        ids.iter()
            .any(|id| view.namespace_id == NamespaceId::new(id).as_public_str())
    };
    let both = all.into_iter().flatten().filter(is_selected);
    let keys = std::collections::BTreeSet::from_iter(both.flat_map(|view| view.settings.may_differ));
    Ok(keys.into_iter().collect())
}
