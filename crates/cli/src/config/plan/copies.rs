//! Publishes configs that come from another namespace, whose secrets the target may lack.

use super::{DesiredConfig, PlanOptions, PublishPlan, execute_plan};
use crate::{CommandResult, Context};
use domain::secret::reference;

/// Like [`super::publish`], but skips new configs with a missing secret, for which the whole release would be rejected.
pub(crate) async fn publish_copies(
    mut context: Context,
    namespace: &str,
    desired_configs: Vec<DesiredConfig>,
    options: PlanOptions<'_>,
) -> CommandResult {
    let at_ms = options.release_options.at_ms;
    let mut plan = PublishPlan::build(&mut context, namespace, desired_configs, options.prune, at_ms).await?;
    let uses_secrets = plan
        .new
        .iter()
        .any(|config| reference::is_in(config.content.as_bytes()));
    // If the server does not list secrets, the release itself reports whether it accepts the references.
    if uses_secrets && let Ok(listed) = context.client.list_secrets(namespace).await {
        let is_missing = |name: &&str| listed.secrets.iter().all(|secret| secret.name != *name);
        for config in std::mem::take(&mut plan.new) {
            // The release also reports invalid references.
            let names = reference::names(config.content.as_bytes()).unwrap_or_default();
            let missing = names.into_iter().find(is_missing).map(str::to_owned);
            match missing {
                Some(secret) => plan.skipped.push(format!(
                    "{}: secret {secret} does not exist in namespace {namespace}",
                    config.name()
                )),
                None => plan.new.push(config),
            }
        }
    }
    execute_plan(context, namespace, plan, options, "").await
}
