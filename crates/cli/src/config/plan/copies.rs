//! Shows the plan of a promotion or a restore, and publishes it. The planner has made all decisions.

use serde_json::{Value, json};

use super::diffs::update_diff;
use super::{ChangedConfig, DesiredConfig, LastChange, PlanOptions, PublishPlan, execute_plan};
use crate::output::warn;
use crate::{CommandResult, Context};
use client::{Attributes, Config, DATA_KEYS_UNSUPPORTED_REASON, ListedConfig};
use domain::api::promotion::{PromotionAction, PromotionItem, PromotionReason};
use domain::model::{Md5, OptionalAttribute};
use engine::terminal::escape_lines;
use planner::diff::{CONTEXT_LINES, MISSING_LABEL, labeled_diff};

/// Maximum number of keys that a line of the plan names.
const NAMED_KEYS_MAX: usize = 10;

/// How much of the contents the diffs show.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DiffDetail {
    /// New configs, and changes with the lines around them.
    Full,
    /// Only the changed lines of existing configs. The log of a pipeline should not get the passwords that stay.
    ChangedLines,
}

/// Publishes the planned `items` and the configs of MCP servers and agents, as one release. `notes` are shown before
/// the plan.
pub(crate) async fn publish_copies(
    mut context: Context,
    namespace: &str,
    items: Vec<PromotionItem>,
    entry_configs: Vec<DesiredConfig>,
    options: PlanOptions<'_>,
    notes: &str,
) -> CommandResult {
    let mut plan = PublishPlan::default();
    if !entry_configs.is_empty() {
        let at_ms = options.release_options.at_ms;
        plan = PublishPlan::build(&mut context, namespace, entry_configs, at_ms).await?;
    }
    let is_reviewed = options.release_options.is_dry_run || context.json || context.asks_first(options.yes);
    let detail = if is_reviewed {
        DiffDetail::Full
    } else {
        DiffDetail::ChangedLines
    };
    let rejects_data_keys = items.iter().any(has_data_key) && !context.client.accepts_data_keys().await?;

    let mut held_back = Vec::new();
    for item in items {
        let name = format!("{}/{}", item.group_name, item.data_id);
        match item.action {
            PromotionAction::Skip => {}
            PromotionAction::Unchanged => plan.unchanged_count += 1,
            PromotionAction::Hold => {
                let explanation = item.explain(namespace);
                plan.skipped
                    .push(format!("{name}: held back: {explanation}{}", advice(item.reason)));
                held_back.push(json!({
                    "group": item.group_name,
                    "dataId": item.data_id,
                    "reason": item.reason,
                    "keys": item.held_keys,
                }));
            }
            _ if rejects_data_keys && has_data_key(&item) => {
                plan.skipped
                    .push(format!("{name}: {DATA_KEYS_UNSUPPORTED_REASON}"));
            }
            PromotionAction::Create | PromotionAction::Update => plan.add_copy(namespace, item, detail),
        }
    }
    plan.preview = plan.diffs.values().map(|diff| escape_lines(diff)).collect();

    let mut output = execute_plan(context, namespace, plan, options, notes).await?;
    for result in &mut output.results {
        result["heldBack"] = Value::Array(held_back.clone());
    }
    Ok(output)
}

fn has_data_key(item: &PromotionItem) -> bool {
    let change = item.change.as_ref();
    change.is_some_and(|change| !change.attributes.encrypted_data_key.is_empty())
}

impl PublishPlan {
    fn add_copy(&mut self, namespace: &str, item: PromotionItem, detail: DiffDetail) {
        let Some(change) = item.change else {
            return;
        };
        let desired = DesiredConfig {
            group: item.group_name,
            data_id: item.data_id,
            content: change.content.clone(),
            attributes: change.attributes.clone().into(),
            cleared: OptionalAttribute::ALL.to_vec(),
            file_md5: None,
            planned: Some(Box::new(change)),
        };
        let name = desired.name();
        let label = format!("{namespace}/{name}");
        if !item.copied_keys.is_empty() {
            warn(format_args!(
                "{name}: as confirmed, {namespace} gets the values of {} for {}",
                item.source.key.namespace_id,
                list_keys(&item.copied_keys)
            ));
        }
        let mut remarks = Vec::new();
        if !item.kept_keys.is_empty() {
            remarks.push(format!("keeps {}", list_keys(&item.kept_keys)));
        }
        if item.keeps_providers {
            remarks.push("the Dubbo mapping keeps its providers".to_owned());
        }
        let context_lines = match detail {
            DiffDetail::Full => CONTEXT_LINES,
            DiffDetail::ChangedLines => 0,
        };

        let Some(before) = item.before else {
            let after = (label.as_str(), desired.content.as_str());
            let diff = match &item.served_content {
                Some(served) => labeled_diff((&label, served), after, context_lines),
                None if detail == DiffDetail::Full => labeled_diff((MISSING_LABEL, ""), after, context_lines),
                None => String::new(),
            };
            self.diffs.insert(name.clone(), diff);
            self.new_notes.insert(name, remarks.join("; "));
            self.new.push(desired);
            return;
        };

        let replaced = Config {
            content: item.served_content.unwrap_or(before.content),
            attributes: Attributes::from(before.attributes),
            ..Config::default()
        };
        let diff = update_diff((&label, &replaced), (&label, &desired), context_lines);
        self.diffs.insert(name.clone(), diff);
        if let Some(last) = before.last_change {
            self.overwritten
                .insert(name, LastChange::new(last.at_ms, last.user, last.message));
        }

        let attribute_names = desired.attributes.differing_attribute_names(&replaced.attributes);
        let current = ListedConfig {
            group: desired.group.as_str().into(),
            data_id: desired.data_id.as_str().into(),
            md5: Md5::from_hex(&before.md5).map(|md5| md5.hex()),
            kind: replaced.attributes.kind.as_str().into(),
            attributes: Some(Box::new(replaced.attributes)),
        };
        let mut changed = ChangedConfig::new(desired, current, attribute_names, item.earlier_proposal);
        let note = Some(changed.note).filter(|note| !note.is_empty());
        changed.note = Vec::from_iter(note.into_iter().chain(remarks)).join("; ");
        self.changed.push(changed);
    }
}

/// The options that release a config which is held back.
fn advice(reason: Option<PromotionReason>) -> &'static str {
    match reason {
        Some(PromotionReason::NoTargetValue) => {
            "; add them in the target, copy the values of the source with --confirm-key KEY, or leave them out with \
             --keep-key KEY"
        }
        Some(PromotionReason::NoSourceItem) => {
            "; keep the items with --keep-key KEY, or remove them with --confirm-key KEY"
        }
        Some(PromotionReason::MissingPlaceholder) => {
            "; mark the keys that they refer to, or copy the values of the source with --confirm-key KEY"
        }
        Some(PromotionReason::Unparsable | PromotionReason::Ambiguous | PromotionReason::Encrypted) => {
            "; edit the config in the target, or copy the values of the source with --confirm-key for each key"
        }
        Some(PromotionReason::OtherSuffix) => {
            "; update that config with --map-suffix FROM=TO, or create this one with its Data ID as the pattern"
        }
        _ => "",
    }
}

fn list_keys(keys: &[String]) -> String {
    let named = keys[..keys.len().min(NAMED_KEYS_MAX)].join(", ");
    match keys.len().saturating_sub(NAMED_KEYS_MAX) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}
