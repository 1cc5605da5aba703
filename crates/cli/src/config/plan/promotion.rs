//! Publishes the configs of a promotion that the server has planned.

use serde_json::{Value, json};

use super::{DesiredConfig, PlanOptions, PublishPlan, execute_plan};
use crate::output::warn;
use crate::{CommandResult, Context, Failure};
use client::{Attributes, ListedConfig};
use domain::api::promotion::{PromotionAction, PromotionItem, PromotionReason};
use domain::model::Md5;

/// Maximum number of keys that a line of the plan names.
const NAMED_KEYS_MAX: usize = 10;

/// Publishes the planned `items` and the configs that the server has not planned, as one release. `notes` are shown
/// before the plan.
pub(crate) async fn publish_promotion(
    mut context: Context,
    namespace: &str,
    items: Vec<PromotionItem>,
    unplanned: Vec<DesiredConfig>,
    options: PlanOptions<'_>,
    notes: &str,
) -> CommandResult {
    let at_ms = options.release_options.at_ms;
    let mut plan = PublishPlan::build(&mut context, namespace, unplanned, None, at_ms).await?;
    let mut held_back = Vec::new();
    for item in items {
        match (item.action, item.reason) {
            (PromotionAction::Unchanged, _) => plan.unchanged_count += 1,
            (PromotionAction::Hold, Some(reason)) => {
                plan.skipped.push(hold_message(&item, reason));
                held_back.push(json!({
                    "group": item.group_name,
                    "dataId": item.data_id,
                    "reason": reason,
                    "keys": item.held_keys,
                }));
            }
            _ => plan.add_promoted(&mut context, namespace, item).await?,
        }
    }

    let mut output = execute_plan(context, namespace, plan, options, notes).await?;
    for result in &mut output.results {
        result["heldBack"] = Value::Array(held_back.clone());
    }
    Ok(output)
}

impl PublishPlan {
    async fn add_promoted(
        &mut self,
        context: &mut Context,
        namespace: &str,
        item: PromotionItem,
    ) -> Result<(), Failure> {
        let Some(change) = item.change else {
            return Ok(());
        };
        let mut desired = DesiredConfig {
            group: item.group_name,
            data_id: item.data_id,
            content: change.content,
            attributes: change.attributes.into(),
            ..DesiredConfig::default()
        };
        if !item.copied_keys.is_empty() {
            warn(format_args!(
                "{}: as confirmed, {namespace} gets the values of {} for {}",
                desired.name(),
                item.source.key.namespace_id,
                list_keys(&item.copied_keys)
            ));
        }
        let Some(before) = item.before else {
            self.new.push(desired);
            return Ok(());
        };

        let attributes = Attributes::from(before.attributes);
        omit_unchanged_attributes(&mut desired.attributes, &attributes);
        // The release expects this version, from which the server has computed the content.
        let current = ListedConfig {
            group: desired.group.as_str().into(),
            data_id: desired.data_id.as_str().into(),
            md5: Some(Md5::of(before.content.as_bytes()).hex()),
            kind: attributes.kind.as_str().into(),
            attributes: Some(Box::new(attributes)),
        };
        let position = self.changed.len();
        self.plan_existing_config(context, namespace, desired, current, item.earlier_proposal)
            .await?;

        if let Some(change) = self.changed.get_mut(position) {
            let mut remarks = Vec::from_iter(Some(change.note.clone()).filter(|note| !note.is_empty()));
            if !item.kept_keys.is_empty() {
                remarks.push(format!("keeps {}", list_keys(&item.kept_keys)));
            }
            if item.keeps_providers {
                remarks.push("the Dubbo mapping keeps its providers".to_owned());
            }
            change.note = remarks.join("; ");
        }
        Ok(())
    }
}

/// An omitted attribute keeps its latest value, so the release does not revert a change that was made after the plan.
fn omit_unchanged_attributes(desired: &mut Attributes, before: &Attributes) {
    for (value, old_value) in [
        (&mut desired.description, &before.description),
        (&mut desired.app, &before.app),
        (&mut desired.tags, &before.tags),
        (&mut desired.purpose, &before.purpose),
        (&mut desired.effect, &before.effect),
        (&mut desired.schema, &before.schema),
    ] {
        if value == old_value {
            value.clear();
        }
    }
}

fn hold_message(item: &PromotionItem, reason: PromotionReason) -> String {
    let advice = match reason {
        PromotionReason::NoTargetValue => {
            "; add them in the target, or copy the values of the source with --confirm-key KEY"
        }
        PromotionReason::NoAccess => "",
        _ => "; edit the config in the target, or replace it entirely with --confirm-key for each key",
    };
    format!(
        "{}/{}: held back: {}{advice}",
        item.group_name,
        item.data_id,
        reason.describe(&item.held_keys)
    )
}

fn list_keys(keys: &[String]) -> String {
    let named = keys[..keys.len().min(NAMED_KEYS_MAX)].join(", ");
    match keys.len().saturating_sub(NAMED_KEYS_MAX) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}
