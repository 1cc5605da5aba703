//! The unified diffs from the configs of a namespace to the files of a directory, or to their copies.

use std::path::Path;

use super::{DesiredConfig, PublishPlan};
use crate::{Context, Failure};
use client::{Attributes, Config};
use engine::terminal::escape_lines;
use planner::diff::{CONTEXT_LINES, MISSING_LABEL, labeled_diff};

impl PublishPlan {
    /// Computes the diff of each change, or only of those with a conflict.
    pub(super) async fn compute_diffs(
        &mut self,
        context: &mut Context,
        namespace: &str,
        dir: &Path,
        only_conflicts: bool,
    ) -> Result<(), Failure> {
        let is_wanted = |name: &str| !only_conflicts || self.conflicts.contains_key(name);
        let labels = |name: &str| {
            (
                format!("{namespace}/{name}"),
                dir.join(name).display().to_string(),
            )
        };

        for config in self.new.iter().filter(|config| is_wanted(&config.name())) {
            let (_, file) = labels(&config.name());
            let diff = labeled_diff((MISSING_LABEL, ""), (&file, &config.content), CONTEXT_LINES);
            self.diffs.insert(config.name(), diff);
        }
        for change in self
            .changed
            .iter()
            .filter(|change| is_wanted(&change.desired.name()))
        {
            let desired = &change.desired;
            let key = (namespace, desired.group.as_str(), desired.data_id.as_str());
            let current = context.client.get_config(key).await?.unwrap_or_default();
            let (config, file) = labels(&desired.name());
            let diff = match update_diff((&config, &current), (&file, desired), CONTEXT_LINES) {
                diff if diff.is_empty() => format!("{config}: {}\n", change.note),
                diff => diff,
            };
            self.diffs.insert(desired.name(), diff);
        }
        for config in &self.deleted {
            let name = format!("{}/{}", config.group, config.data_id);
            if is_wanted(&name) {
                let key = (namespace, config.group.as_str(), config.data_id.as_str());
                let current = context.client.get_config(key).await?.unwrap_or_default();
                let (config, _) = labels(&name);
                let diff = labeled_diff((&config, &current.content), (MISSING_LABEL, ""), CONTEXT_LINES);
                self.diffs.insert(name, diff);
            }
        }
        Ok(())
    }

    /// All computed diffs, safe for a terminal.
    pub(super) fn escaped_diffs(&self) -> String {
        self.diffs.values().map(|diff| escape_lines(diff)).collect()
    }
}

/// The diff of the content, followed by that of the attributes.
pub(super) fn update_diff(
    (config, current): (&str, &Config),
    (file, desired): (&str, &DesiredConfig),
    context_lines: usize,
) -> String {
    let content = labeled_diff(
        (config, &current.content),
        (file, &desired.content),
        context_lines,
    );
    let new_attributes = desired.resulting_attributes(&current.attributes);
    let attributes = labeled_diff(
        (
            &format!("{config} (attributes)"),
            &attribute_lines(&current.attributes),
        ),
        (&format!("{file} (attributes)"), &attribute_lines(&new_attributes)),
        context_lines,
    );
    content + &attributes
}

fn attribute_lines(attributes: &Attributes) -> String {
    let Attributes {
        kind,
        description,
        app,
        tags,
        purpose,
        effect,
        schema,
        encrypted_data_key,
        secret_versions: _,
    } = attributes;
    let key = encrypted_data_key.clone().unwrap_or_default();
    let all = [
        ("type", kind),
        ("description", description),
        ("application", app),
        ("tags", tags),
        ("use", purpose),
        ("effect", effect),
        ("schema", schema),
        ("key", &key),
    ];
    let given = all.into_iter().filter(|(_, value)| !value.is_empty());
    given.map(|(name, value)| format!("{name}: {value}\n")).collect()
}
