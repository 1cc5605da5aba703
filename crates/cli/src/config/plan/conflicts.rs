//! Finds the changes of a push that would revert a change on the server.
//!
//! rnacos decides this itself. Nacos does not know how a config was published, so only the state file can decide.

use super::PublishPlan;
use crate::config::directory::state_file::{StateFile, attributes_md5};
use crate::output::{format_count, sanitize_line};
use crate::{Context, Failure};
use client::ReleaseOptions;
use domain::config::push::{ConflictRequest, IntendedChange, PushConflict, SeenVersion};
use domain::model::Md5;
use domain::state::BATCH_STEPS_MAX;

impl PublishPlan {
    /// What the directory of a push has pulled of a config, if the server tracks that.
    pub(super) fn seen_version(&self, group: &str, data_id: &str) -> Option<SeenVersion> {
        let pulled = self.push.as_ref()?.state.as_ref()?.get(group, data_id)?;
        pulled.seen_version()
    }

    fn intended_changes(&self) -> Vec<IntendedChange> {
        let change = |group: &str, data_id: &str, content: Option<&str>| IntendedChange {
            group_name: group.to_owned(),
            data_id: data_id.to_owned(),
            md5: content.map(|content| Md5::of(content.as_bytes()).to_string()),
            changes_attributes: false,
            seen: self.seen_version(group, data_id),
        };

        // An invalid name is reported later, together with its config.
        let new = self.new.iter().filter(|config| config.has_valid_name());
        let new = new.map(|config| change(&config.group, &config.data_id, Some(&config.content)));
        let changed = self.changed.iter().map(|update| IntendedChange {
            changes_attributes: !update.attribute_names.is_empty(),
            ..change(
                &update.desired.group,
                &update.desired.data_id,
                Some(&update.desired.content),
            )
        });
        let deleted = self.deleted.iter();
        let deleted = deleted.map(|config| change(&config.group, &config.data_id, None));
        new.chain(changed).chain(deleted).collect()
    }

    pub(super) async fn ask_server_for_conflicts(
        &mut self,
        context: &mut Context,
        namespace: &str,
        options: &ReleaseOptions,
    ) -> Result<(), Failure> {
        for changes in self.intended_changes().chunks(BATCH_STEPS_MAX) {
            let request = ConflictRequest {
                namespace_id: namespace.to_owned(),
                propose: options.becomes_proposal(),
                at_ms: options.at_ms,
                changes: changes.to_vec(),
            };
            let conflicts = context.client.push_conflicts(&request).await?;
            for (change, conflict) in changes.iter().zip(conflicts) {
                self.record_conflict(change, conflict);
            }
        }
        Ok(())
    }

    pub(super) async fn find_conflicts_with_state_file(
        &mut self,
        context: &mut Context,
        namespace: &str,
        state: &StateFile,
    ) -> Result<(), Failure> {
        let new_names: std::collections::HashSet<_> = self.new.iter().map(|config| config.name()).collect();
        for change in self.intended_changes() {
            let (group, data_id) = (change.group_name.as_str(), change.data_id.as_str());
            let pulled = state.get(group, data_id);
            if new_names.contains(&format!("{group}/{data_id}")) {
                // A directory from rnacos says nothing about the configs that Nacos once had.
                let is_deleted = state.is_from_nacos && pulled.is_some();
                self.record_conflict(&change, is_deleted.then_some(PushConflict::Deleted));
                continue;
            }

            let current = context.client.get_config((namespace, group, data_id)).await?;
            let current = current.unwrap_or_default();
            let current_md5 = Some(Md5::of(current.content.as_bytes()).to_string());
            let keeps_attributes = change.md5.is_some() && !change.changes_attributes;
            let is_seen = pulled.is_some_and(|pulled| {
                let has_pulled_attributes =
                    pulled.attributes == Some(attributes_md5(data_id, &current.attributes));
                pulled.md5 == current_md5 && (keeps_attributes || has_pulled_attributes)
            });
            self.record_conflict(&change, (!is_seen).then_some(PushConflict::Changed));
        }
        Ok(())
    }

    fn record_conflict(&mut self, change: &IntendedChange, conflict: Option<PushConflict>) {
        if let Some(conflict) = conflict {
            let name = format!("{}/{}", change.group_name, change.data_id);
            self.conflicts.insert(name, conflict);
        }
    }

    /// One line for each conflict, with its reason.
    pub(super) fn conflict_reasons(&self) -> impl Iterator<Item = String> {
        let conflicts = self.conflicts.iter();
        conflicts.map(|(name, conflict)| sanitize_line(&format!("{name}: {conflict}")))
    }

    /// The error that lists the conflicts, and says how to resolve them. `None` if there is no conflict.
    pub(super) fn conflict_error(&self, namespace: &str) -> Option<Failure> {
        let base = self.push.as_ref().filter(|_| !self.conflicts.is_empty())?;
        let has = |kind: PushConflict| self.conflicts.values().any(|conflict| *conflict == kind);
        let mut lines = vec![format!(
            "nothing was changed: the push has {} with changes on the server:",
            format_count(self.conflicts.len(), "conflict")
        )];
        lines.extend(self.conflict_reasons());

        let pull = format!("`rnacos config pull {} -n {namespace}`", base.dir.display());
        if has(PushConflict::Changed) || has(PushConflict::StoppedGrayVersion) {
            lines.push(if base.is_flat {
                "to keep a change, copy the output of `rnacos config get` into its file".to_owned()
            } else {
                format!("to keep the changes, run {pull} and commit the result")
            });
        }
        if has(PushConflict::Deleted) {
            lines.push("to keep a deletion, delete the file".to_owned());
        }
        if has(PushConflict::GrayVersion) {
            lines.push("to end a gray release first, run `rnacos config gray stop`".to_owned());
        }
        if has(PushConflict::Scheduled) {
            lines.push("to find the scheduled release, run `rnacos config proposals`".to_owned());
        }
        lines.push("to overwrite the changes, add --force".to_owned());
        Some(Failure::Failed(lines.join("\n")))
    }
}
