//! Queries for pushes: the revisions of a namespace, and the changes that a push may not make.

use std::collections::HashMap;

use super::{ReadError, Reader, history_error, read_history_row_range, read_history_rows};
use crate::config::batch::BatchStep;
use crate::config::provenance::{ChangeSource, Provenance};
use crate::config::push::{PushConflict, PushMode, PushedChange};
use crate::config::{Entry, Operation, VersionSelector};
use crate::model::{ConfigKey, Md5, NamespaceId};
use crate::proposal::{Proposal, ProposedChange};
use crate::state::{first_id_for_log_index, row_codec};

impl Reader {
    /// The change that made the stable version of a config, or deleted it.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn provenance(&self, key: &ConfigKey) -> Result<Provenance, ReadError> {
        match self.get(key) {
            Some(entry) => Ok(entry.provenance),
            None => self.check_not_reloading(read_history_row_range(&self.tables()?, key)?.deletion),
        }
    }

    /// The deleted configs of a namespace that a push may not create again, unless it has seen the deletion.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn protected_deletions(
        &self,
        namespace: &NamespaceId,
    ) -> Result<Vec<(ConfigKey, Provenance)>, ReadError> {
        let tables = self.tables()?;
        let prefix = [namespace.as_str().as_bytes(), &[0]].concat();
        let mut deletions = Vec::new();
        for row in tables.scan(row_codec::HISTORY_RANGES, &prefix) {
            let (key, range) = row?;
            let deletion = row_codec::read_history_row_range(range)?.deletion;
            if !deletion.source.is_open_to_pushes() {
                let key =
                    ConfigKey::from_bytes(&key).ok_or_else(|| history_error("malformed row key".into()))?;
                deletions.push((key, deletion));
            }
        }
        self.check_not_reloading(deletions)
    }

    /// The conflict of each change, if it has one.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn push_conflicts(
        &self,
        changes: &[PushedChange],
        mode: PushMode,
    ) -> Result<Vec<Option<PushConflict>>, ReadError> {
        let scheduled = match mode.at_ms {
            Some(at_ms) => self.other_changes_scheduled_until(at_ms)?,
            None => HashMap::new(),
        };
        let find_conflict = |change: &PushedChange| {
            let is_overtaken = scheduled.get(&change.key).is_some_and(|md5| *md5 != change.md5);
            let conflict = self.conflict_with_stored_versions(change, mode)?;
            Ok(conflict.or(is_overtaken.then_some(PushConflict::Scheduled)))
        };
        changes.iter().map(find_conflict).collect()
    }

    /// Whether a push has proposed this change before the latest change of its config. The content cannot tell: after a
    /// rollback, the proposal would be valid again, and would publish what was rolled back.
    pub(in crate::state) fn is_outdated_push(
        &self,
        proposal: &Proposal,
        change: &ProposedChange,
    ) -> Result<bool, ReadError> {
        // A schedule builds on the releases before it, and any other change cancels it.
        let follows_release = proposal.schedule.is_some() && change.after != 0;
        if follows_release || proposal.rotation.is_some() || !change.gray_name.is_empty() {
            return Ok(false);
        }
        let key = change.key();
        if self.provenance(&key)?.revision < first_id_for_log_index(raft::Index(proposal.id)) {
            return Ok(false);
        }

        let steps = self.proposal_contents(proposal.id)?;
        let is_pushed = |step: &BatchStep| step.authorship().source == ChangeSource::Push;
        Ok(steps.iter().any(|step| *step.key() == key && is_pushed(step)))
    }

    fn conflict_with_stored_versions(
        &self,
        change: &PushedChange,
        mode: PushMode,
    ) -> Result<Option<PushConflict>, ReadError> {
        let stored = self.all_versions(&change.key);
        let grays = stored.grays.as_slice();
        let loses_gray_version = grays.iter().any(|gray| {
            let is_replaced = match &change.gray_name {
                Some(name) => *gray.name == **name && change.md5 != Some(gray.md5),
                None => change.md5.is_none(),
            };
            is_replaced && !gray.provenance.source.is_open_to_pushes()
        });
        if loses_gray_version {
            return Ok(Some(PushConflict::GrayVersion));
        }
        if change.gray_name.is_some() && change.md5.is_none() {
            return Ok(None);
        }

        let Some(stable) = &stored.stable else {
            let deletion = self.provenance(&change.key)?;
            return Ok((!change.may_replace(None, deletion, mode)).then_some(PushConflict::Deleted));
        };
        if !change.may_replace(Some(stable.md5), stable.provenance, mode) {
            return Ok(Some(PushConflict::Changed));
        }
        let is_published = |md5: &Md5| stored.iter().any(|version| version.md5() == *md5);
        match change.md5.filter(|md5| !is_published(md5)) {
            Some(md5) if self.was_gray_version_stopped(stable, md5)? => {
                Ok(Some(PushConflict::StoppedGrayVersion))
            }
            _ => Ok(None),
        }
    }

    /// Whether a gray version with this content was removed after `stable` was published.
    fn was_gray_version_stopped(&self, stable: &Entry, md5: Md5) -> Result<bool, ReadError> {
        let tables = self.tables()?;
        let range = read_history_row_range(&tables, &stable.key)?;
        for found in read_history_rows(&tables, &stable.key, (range.oldest..range.next).rev()) {
            let row = found?.1.row;
            let is_after_publish = match stable.provenance.source {
                ChangeSource::Unrecorded => row.version != VersionSelector::Stable,
                _ => row.id.0 > stable.provenance.revision,
            };
            if !is_after_publish {
                break;
            }
            if row.operation == Operation::Delete && row.version != VersionSelector::Stable && row.md5 == md5
            {
                return self.check_not_reloading(true);
            }
        }
        self.check_not_reloading(false)
    }

    /// The stable versions at `at_ms` that scheduled releases other than pushes will make; `None` for a deletion.
    fn other_changes_scheduled_until(
        &self,
        at_ms: i64,
    ) -> Result<HashMap<ConfigKey, Option<Md5>>, ReadError> {
        let mut changes = HashMap::new();
        for proposal in self.scheduled_proposals()? {
            if proposal.scheduled_time_ms().is_none_or(|due_ms| due_ms > at_ms) {
                continue;
            }
            let steps = self.proposal_contents(proposal.id)?;
            for step in steps.iter().filter(|step| step.gray_name().is_none()) {
                if step.authorship().source.is_open_to_pushes() {
                    changes.remove(step.key());
                } else {
                    changes.insert(step.key().clone(), step.as_publish().map(|publish| publish.md5));
                }
            }
        }
        Ok(changes)
    }
}
