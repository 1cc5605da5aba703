//! Writes the planned versions and labels of prompts and skills.

use std::collections::BTreeMap;

use http::Method;

use super::entry_plan::{EntryPlan, PromotedVersion};
use crate::ai::publishing::{AiWriteRequest, NewVersion, outcome_message};
use crate::{Context, Failure};
use client::ReleaseOptions;
use domain::ai::prompt::Prompt;
use domain::ai::prompts_and_skills::Kind;

/// The writes of one promotion, which share a release ID.
pub(super) struct Execution<'a> {
    pub(super) context: &'a mut Context,
    pub(super) namespace: &'a str,
    pub(super) message: &'a str,
    pub(super) route: ReleaseOptions,
    /// A message for each write so far.
    pub(super) done: Vec<String>,
}

impl Execution<'_> {
    pub(super) async fn write_entry(&mut self, entry: &EntryPlan) -> Result<(), Failure> {
        let mut has_written = !entry.moved_labels.is_empty();
        if has_written {
            self.set_labels(entry, &entry.moved_labels).await?;
        }

        for version in &entry.versions {
            // A second proposal would be outdated as soon as the first one is published.
            if has_written && self.route.becomes_proposal() {
                self.done.push(format!(
                    "not copied: {} {} {}: promote again after that proposal is published",
                    entry.kind.as_str(),
                    entry.name,
                    version.copy.version
                ));
                continue;
            }
            has_written = true;
            let number = self.publish(version).await?;

            // Nacos ignores the labels of a new version.
            if !version.labels.is_empty() && !self.route.is_dry_run && !self.route.becomes_proposal() {
                let labels = version
                    .labels
                    .iter()
                    .map(|label| (label.clone(), number.as_str().into()));
                self.set_labels(entry, &labels.collect()).await?;
            }
        }
        Ok(())
    }

    /// Returns the number of the version in the target.
    async fn publish(&mut self, version: &PromotedVersion) -> Result<String, Failure> {
        let PromotedVersion {
            copy,
            labels,
            new_number,
        } = version;
        let tags = serde_json::json!(copy.settings.tags).to_string();
        let labels = serde_json::json!(labels).to_string();
        let mut params = vec![("bizTags", tags.as_str()), ("versionLabels", &labels)];
        if new_number.is_none() {
            params.push(("targetVersion", &copy.version));
        }

        let (prompt, variables);
        let file = (copy.kind == Kind::Skill).then_some(&*copy.content);
        if file.is_some() {
            // The files of a skill may declare a different version. If the requested version is not higher
            // than all versions in the target namespace, the server assigns the next one.
            params.push(("version", &copy.version));
        } else {
            prompt = Prompt::from_json(&copy.content)
                .map_err(|error| Failure::Failed(format!("{copy}: {error}")))?;
            variables = serde_json::json!(prompt.variables).to_string();
            params.extend([("template", prompt.template.as_str()), ("variables", &variables)]);
            params.push(("description", &copy.settings.description));
        }

        let new = NewVersion {
            namespace: self.namespace,
            name: &copy.name,
            message: self.message,
            params,
            file,
        };
        let created = new.publish(self.context, &self.route).await?;
        self.route.part_of = self.route.part_of.or(created.released.release);
        self.done.push(created.message);
        Ok(created.version)
    }

    /// Sets some labels, unless the target already has them. Its other labels stay.
    async fn set_labels(
        &mut self,
        entry: &EntryPlan,
        wanted: &BTreeMap<Box<str>, Box<str>>,
    ) -> Result<(), Failure> {
        let EntryPlan { kind, name, .. } = entry;
        let stored = self
            .context
            .client
            .resource_marks(*kind, self.namespace, name)
            .await?
            .labels;
        let mut labels = stored.clone();
        labels.extend(wanted.clone());
        if labels == stored {
            return Ok(());
        }

        let (path, parameter) = match kind {
            Kind::Prompt => ("/prompt/labels", "promptKey"),
            Kind::Skill => ("/skills/labels", "skillName"),
        };
        let labels = serde_json::json!(labels).to_string();
        let request = AiWriteRequest {
            method: Method::PUT,
            path,
            params: &[
                ("namespaceId", self.namespace),
                (parameter, name),
                ("labels", &labels),
            ],
            file: None,
        };
        let (_, released) = request.send(self.context, self.message, &self.route).await?;
        self.route.part_of = self.route.part_of.or(released.release);
        let what = format!("the labels of {} {name}", kind.as_str());
        self.done
            .push(outcome_message(["set", "set"], &what, &released, &self.route));
        Ok(())
    }
}
