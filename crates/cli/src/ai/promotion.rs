//! Promotes prompts and skills for `rnacos config promote`: the latest version of each becomes the latest in the target
//! namespace, and its labels are copied with their versions.

mod entry_plan;
mod execution;

use self::entry_plan::{EntryPlan, PromotedVersion};
use self::execution::Execution;
use super::publishing::supports_release_modes;
use crate::output::sanitize_line;
use crate::{Context, Failure};
use client::{ClientError, ReleaseOptions};
use domain::ai::prompts_and_skills::Kind;
use domain::config::Pattern;
use domain::kinds::CopyOperation;
use migration::skipped_data;

/// The prompts and skills that a promotion publishes in addition to the configs.
#[derive(Default)]
pub(crate) struct Promotion {
    /// Target namespace.
    to: String,
    /// The prompts and skills that match the request.
    entries: Vec<EntryPlan>,
    /// What else is not promoted, with the reasons.
    skipped: Vec<String>,
}

impl Promotion {
    /// Plans the promotion of the prompts and skills whose names contain `pattern`, or match it if it contains `*`.
    pub(crate) async fn plan(
        context: &mut Context,
        from: &str,
        to: &str,
        pattern: &str,
    ) -> Result<Promotion, Failure> {
        let mut plan = Promotion {
            to: to.to_owned(),
            ..Promotion::default()
        };
        let wanted = Pattern::contains_or_blur(pattern);
        for kind in Kind::ALL {
            let names = match context.client.resource_names(kind, from).await {
                Ok(names) => names.unwrap_or_default(),
                // A promotion selects only what the user may read, and the AI registry has its own permissions.
                Err(ClientError::NotAllowed(_)) => continue,
                Err(error) => return Err(error.into()),
            };
            for name in names.iter().filter(|name| wanted.matches(name)) {
                match EntryPlan::build(&mut context.client, kind, name, [from, to]).await {
                    Err(ClientError::NotAllowed(reason)) => {
                        plan.skipped.push(format!("{} {name}: {reason}", kind.as_str()))
                    }
                    entry => plan.entries.push(entry?),
                }
            }
        }
        if pattern.is_empty() {
            let left =
                skipped_data::skipped_namespace_data(&mut context.client, from, CopyOperation::Promote, &[])
                    .await?;
            plan.skipped.extend(left.iter().map(ToString::to_string));
        }
        Ok(plan)
    }

    /// Whether there is nothing to publish.
    pub(crate) fn is_empty(&self) -> bool {
        self.entries.iter().all(EntryPlan::is_empty)
    }

    /// Whether any prompt or skill in the source matches the request.
    pub(crate) fn has_matches(&self) -> bool {
        !self.entries.is_empty()
    }

    /// Returns one line for each version to publish, for each label to move, and for everything that is skipped.
    pub(crate) fn describe(&self) -> String {
        let mut lines = Vec::new();
        for entry in &self.entries {
            let label = format!("{} {}", entry.kind.as_str(), entry.name);
            let sign = if entry.exists_in_target { '~' } else { '+' };
            for (name, version) in &entry.moved_labels {
                lines.push(format!("~ {label}: label {name} gets version {version}"));
            }
            for version in &entry.versions {
                lines.push(format!("{sign} {label} {}", describe_version(version)));
            }
            for reason in &entry.skipped {
                lines.push(format!("not copied: {label}: {reason}"));
            }
        }
        lines.extend(self.skipped.iter().map(|reason| format!("not copied: {reason}")));
        lines.iter().map(|line| sanitize_line(line) + "\n").collect()
    }

    /// Checks with the server that no version would be rejected, so that a promotion does not fail halfway.
    pub(crate) async fn validate_with_server(
        &self,
        context: &mut Context,
        message: &str,
        route: &ReleaseOptions,
    ) -> Result<(), Failure> {
        if self.is_empty() || (!route.needs_login() && !supports_release_modes(context).await?) {
            return Ok(());
        }
        let checked = self.execute(context, message, &route.dry_run()).await;
        checked
            .map(drop)
            .map_err(|error| Failure::Failed(format!("nothing was changed:\n{error}")))
    }

    /// Publishes the prompt and skill versions under one release ID. Returns a message for each version.
    pub(crate) async fn execute(
        &self,
        context: &mut Context,
        message: &str,
        route: &ReleaseOptions,
    ) -> Result<Vec<String>, Failure> {
        let mut execution = Execution {
            context,
            namespace: &self.to,
            message,
            route: route.clone(),
            done: Vec::new(),
        };
        for entry in &self.entries {
            if let Err(error) = execution.write_entry(entry).await {
                execution
                    .done
                    .push(format!("{} {}: {error}", entry.kind.as_str(), entry.name));
                return Err(Failure::Failed(execution.done.join("\n")));
            }
        }
        Ok(execution.done)
    }
}

fn describe_version(version: &PromotedVersion) -> String {
    let mut text = version.copy.version.clone();
    if let Some(number) = &version.new_number {
        text.push_str(&format!(" (becomes version {number})"));
    }
    if !version.labels.is_empty() {
        text.push_str(&format!(", labelled {}", version.labels.join(", ")));
    }
    text
}
