//! A plan as data, for `--json`, and as lines of text.

use serde::Serialize;

use super::PublishPlan;
use crate::Output;
use crate::output::sanitize_line;
use domain::config::push::PushConflict;
use domain::model::format_date_time;

/// Maximum length of a change message in a line of the plan, in characters.
const MESSAGE_LENGTH_MAX: usize = 120;

/// The fields that a plan adds to the JSON result of its command.
#[derive(Debug, Serialize)]
pub(super) struct PlanDocument {
    namespace: String,
    counts: Counts,
    changes: Vec<PlannedChange>,
}

#[derive(Debug, Serialize)]
struct Counts {
    create: usize,
    update: usize,
    delete: usize,
    unchanged: usize,
    skip: usize,
    /// Each conflict is also counted under its action.
    conflict: usize,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct PlannedChange {
    group: String,
    data_id: String,
    action: Action,
    #[serde(skip_serializing_if = "String::is_empty")]
    note: String,
    /// Names of the attributes that an update changes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    attributes: Vec<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_change: Option<LastChange>,
    #[serde(skip_serializing_if = "Option::is_none")]
    conflict: Option<PushConflict>,
    #[serde(skip_serializing_if = "Option::is_none")]
    diff: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
enum Action {
    Create,
    Update,
    Delete,
    /// The config cannot be published, so the command fails.
    Skip,
    /// The config keeps a part of its content on purpose.
    Keep,
}

/// Who has made the latest change of a config, when and why.
#[derive(Clone, Debug, Serialize)]
pub(super) struct LastChange {
    pub(super) user: String,
    pub(super) at: String,
    pub(super) message: String,
}

impl PublishPlan {
    pub(super) fn document(&self, namespace: &str) -> PlanDocument {
        let mut changes = Vec::new();
        for config in &self.new {
            let planned_note = self.new_notes.get(&config.name()).map(String::as_str);
            let note = planned_note.or(config.encryption_warning()).unwrap_or_default();
            changes.push(self.describe_change(&config.name(), Action::Create, note));
        }
        for change in &self.changed {
            changes.push(PlannedChange {
                attributes: change.attribute_names.clone(),
                ..self.describe_change(&change.desired.name(), Action::Update, &change.note)
            });
        }
        for config in &self.deleted {
            let name = format!("{}/{}", config.group, config.data_id);
            changes.push(self.describe_change(&name, Action::Delete, ""));
        }
        for (remarks, action) in [(&self.skipped, Action::Skip), (&self.kept, Action::Keep)] {
            for remark in remarks {
                let (name, reason) = remark.split_once(": ").unwrap_or(("", remark));
                changes.push(PlannedChange::new(name, action, reason));
            }
        }

        PlanDocument {
            namespace: namespace.to_owned(),
            counts: Counts {
                create: self.new.len(),
                update: self.changed.len(),
                delete: self.deleted.len(),
                unchanged: self.unchanged_count,
                skip: self.skipped.len(),
                conflict: self.conflicts.len(),
            },
            changes,
        }
    }

    fn describe_change(&self, name: &str, action: Action, note: &str) -> PlannedChange {
        PlannedChange {
            last_change: self.overwritten.get(name).cloned(),
            conflict: self.conflicts.get(name).copied(),
            diff: self.diffs.get(name).cloned(),
            ..PlannedChange::new(name, action, note)
        }
    }
}

impl PlanDocument {
    /// Adds the fields of the plan to the JSON results of a command.
    pub(super) fn add_to(&self, output: &mut Output) {
        for result in &mut output.results {
            result["namespace"] = self.namespace.as_str().into();
            result["counts"] = serde_json::json!(self.counts);
            result["changes"] = serde_json::json!(self.changes);
        }
    }

    /// One line of text for each change.
    pub(super) fn lines(&self) -> String {
        let lines = self
            .changes
            .iter()
            .map(|change| sanitize_line(&change.line()) + "\n");
        lines.collect()
    }

    pub(super) fn summary(&self) -> String {
        let counts = &self.counts;
        let mut summary = format!(
            "{}: {} new, {} changed, {} deleted, {} unchanged",
            self.namespace, counts.create, counts.update, counts.delete, counts.unchanged
        );
        if counts.skip > 0 {
            summary.push_str(&format!(", {} skipped", counts.skip));
        }
        if counts.conflict > 0 {
            summary.push_str(&format!("; {} in conflict", counts.conflict));
        }
        summary
    }
}

impl PlannedChange {
    fn new(name: &str, action: Action, note: &str) -> PlannedChange {
        let (group, data_id) = name.split_once('/').unwrap_or(("", name));
        PlannedChange {
            group: group.to_owned(),
            data_id: data_id.to_owned(),
            action,
            note: note.to_owned(),
            attributes: Vec::new(),
            last_change: None,
            conflict: None,
            diff: None,
        }
    }

    fn line(&self) -> String {
        let name = format!("{}/{}", self.group, self.data_id);
        let sign = match self.action {
            Action::Create => '+',
            Action::Update => '~',
            Action::Delete => '-',
            Action::Skip | Action::Keep => return format!("! {name}: {}", self.note),
        };

        let mut remarks = Vec::new();
        remarks.extend(self.conflict.map(|_| "conflict".to_owned()));
        remarks.extend(Some(self.note.clone()).filter(|note| !note.is_empty()));
        remarks.extend(self.last_change.as_ref().map(LastChange::describe));
        if remarks.is_empty() {
            format!("{sign} {name}")
        } else {
            format!("{sign} {name} ({})", remarks.join("; "))
        }
    }
}

impl LastChange {
    pub(super) fn new(at_ms: i64, user: String, message: String) -> LastChange {
        LastChange {
            user,
            at: format!("{} UTC", format_date_time(at_ms)),
            message,
        }
    }

    fn describe(&self) -> String {
        let mut text = format!("last changed {}", self.at);
        if !self.user.is_empty() {
            text.push_str(&format!(" by {}", self.user));
        }
        if !self.message.is_empty() {
            text.push_str(&format!(": {:.MESSAGE_LENGTH_MAX$}", self.message));
        }
        text
    }
}
