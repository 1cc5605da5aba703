//! Recognizes a proposal that repeats an open one, as that of a retried job does.
//!
//! Two requests for the same changes differ in their times and addresses, and often in their reasons. The functions
//! here remove those parts, so that the rest can be compared.

use serde_json::Value;

use super::{Proposal, ProposedChange};
use crate::ai::prompts_and_skills::AiResourceWrite;
use crate::config::batch::{BatchStep, BatchStepOperation};
use crate::model::{ConfigKey, Md5};

/// The fields in which the configs of MCP servers and agents record the time of a request.
const TIME_FIELDS: [&str; 4] = ["release_date", "release_data", "createdAt", "updatedAt"];

impl Proposal {
    /// Whether this new proposal changes the same versions as `open`, at the same time. Their contents may differ.
    pub(crate) fn has_same_targets_and_time(&self, open: &Proposal) -> bool {
        // A proposal that was scheduled later is still the result of the request without a time.
        let is_scheduled_later = self.schedule.is_none() && open.revision != open.id;
        (self.scheduled_time_ms() == open.scheduled_time_ms() || is_scheduled_later)
            && self.rules == open.rules
            && self.old_rules == open.old_rules
            && self.rotation == open.rotation
            && comparable_changes(&self.configs) == comparable_changes(&open.configs)
    }
}

fn comparable_changes(changes: &[ProposedChange]) -> Vec<ProposedChange> {
    let mut changes = changes.to_vec();
    for change in &mut changes {
        change.new_md5.clear();
    }
    changes.sort_by_cached_key(|change| sort_key(&change.key()));
    changes
}

/// Returns the steps in a fixed order, without the details of their request. `is_ai_entry` is whether they store an MCP
/// server or an agent.
pub(crate) fn comparable_steps(mut steps: Vec<BatchStep>, is_ai_entry: bool) -> Vec<BatchStep> {
    for step in &mut steps {
        let authorship = step.authorship_mut();
        authorship.now_ms = 0;
        authorship.history_max = 0;
        authorship.ip.clear();
        authorship.message.clear();

        if let BatchStepOperation::Publish(publish) = &mut step.change
            && is_ai_entry
            && let Ok(mut content) = serde_json::from_slice::<Value>(&publish.content)
        {
            remove_times(&mut content);
            publish.content = content.to_string().into();
            publish.md5 = Md5::of(&publish.content);
        }
    }
    steps.sort_by_cached_key(|step| sort_key(step.key()));
    steps
}

/// Returns the change of a prompt or a skill without its times.
pub(crate) fn comparable_resource_write(mut write: AiResourceWrite) -> AiResourceWrite {
    for version in write
        .resource
        .iter_mut()
        .flat_map(|resource| &mut resource.versions)
    {
        version.created_ms = 0;
        version.modified_ms = 0;
    }
    write
}

fn sort_key(key: &ConfigKey) -> [String; 3] {
    [key.namespace(), key.group(), key.data_id()].map(str::to_owned)
}

/// The JSON parser limits the depth of the recursion.
fn remove_times(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, field| !(field.is_string() && TIME_FIELDS.contains(&name.as_str())));
            fields.values_mut().for_each(remove_times);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_times),
        _ => {}
    }
}
