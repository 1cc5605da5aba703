//! Releases that `rnacos config push` makes from a directory. They replace no change that the directory has not seen.

use std::collections::HashMap;

use super::{Release, ReleaseResult, Releases, config_display_name};
use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use crate::base::error_mapping::{table_read_error, unexpected_outcome_error};
use domain::access::{Action, Resource, VisibilityFilter};
use domain::config::Query;
use domain::config::batch::{BatchStep, BatchStepPrecondition};
use domain::config::provenance::{ChangeSource, Provenance, have_same_values};
use domain::config::push::{ConfigRevision, PushConflict, PushMode, PushedChange, RevisionList, SeenVersion};
use domain::model::{ConfigKey, Md5, NamespaceId};
use domain::proposal::PublishedVersion;
use domain::state::{Command, Outcome};
use engine::error::{Error, Result};

/// Total size of the contents that one log entry adopts, in bytes. The state machine rewrites their rows.
const ADOPTED_BYTES_MAX: usize = 8 << 20;

impl Releases {
    /// Lists the revisions of the visible configs. Blocks the thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn revisions(&self, namespace: &NamespaceId, visible: &VisibilityFilter) -> Result<RevisionList> {
        let describe = |key: &ConfigKey, md5: Option<Md5>, provenance: Provenance| ConfigRevision {
            group_name: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
            md5: md5.map(|md5| md5.to_string()),
            revision: provenance.revision,
            source: provenance.source,
        };
        let mut revisions = Vec::new();
        self.state
            .for_each(&Query::all(namespace.clone()), visible, |entry| {
                if entry.provenance.source != ChangeSource::Unrecorded {
                    revisions.push(describe(&entry.key, Some(entry.md5), entry.provenance));
                }
            });

        let deletions = self.state.protected_deletions(namespace);
        for (key, deletion) in deletions.map_err(table_read_error)? {
            if visible.is_visible(&Resource::config(&key)) {
                revisions.push(describe(&key, None, deletion));
            }
        }
        Ok(RevisionList {
            is_recorded: true,
            revisions,
        })
    }

    /// The conflict of each change, if it has one. A config that the caller may not read has none.
    ///
    /// # Errors
    /// There are too many changes, or reading from storage fails.
    pub async fn push_conflicts(
        &self,
        caller: &Caller,
        changes: Vec<PushedChange>,
        mode: PushMode,
    ) -> Result<Vec<Option<PushConflict>>> {
        Release::check_change_count(changes.len())?;
        let may_read = |change: &PushedChange| self.is_permitted(caller, &change.key, Action::Read);
        let readable: Vec<bool> = changes.iter().map(may_read).collect();

        let conflicts = read_storage(&self.state, move |state| state.push_conflicts(&changes, mode)).await?;
        let conflicts = conflicts.into_iter().zip(readable);
        Ok(conflicts
            .map(|(conflict, is_readable)| conflict.filter(|_| is_readable))
            .collect())
    }

    /// Executes a release as a push. `seen` has the versions that its directory has pulled.
    ///
    /// # Errors
    /// A change has a conflict, and the release is not forced; otherwise as [`Releases::execute`].
    pub async fn push(
        &self,
        caller: &Caller,
        mut release: Release,
        seen: &HashMap<ConfigKey, SeenVersion>,
    ) -> Result<ReleaseResult> {
        Release::check_change_count(release.steps.len())?;
        self.check_release_permissions(caller, &release)?;

        for step in &mut release.steps {
            step.authorship_mut().source = ChangeSource::Push;
        }
        if !caller.release_options.is_forced {
            self.reject_conflicts(caller, &mut release, seen).await?;
        }
        // Forcing a push overwrites its conflicts. It does not cut off listeners.
        let mut caller = caller.clone();
        caller.release_options.is_forced = false;
        self.execute(&caller, release).await
    }

    async fn reject_conflicts(
        &self,
        caller: &Caller,
        release: &mut Release,
        seen: &HashMap<ConfigKey, SeenVersion>,
    ) -> Result<()> {
        // IMPORTANT: the preconditions are read before the check, so that a change in between fails one of the two.
        let mut changes = Vec::new();
        for step in &mut release.steps {
            let stored = self.state.all_versions(step.key());
            let current =
                PublishedVersion::from_stored_versions(&stored, step.gray_name().unwrap_or_default());
            changes.push(describe_step(step, current.as_ref(), seen));
            expect_version(step, current.as_ref());
        }

        let proposal = caller.release_options.proposal;
        let mode = PushMode {
            is_proposal: proposal.is_some(),
            at_ms: proposal.and_then(|proposal| proposal.at_ms),
        };
        let conflicts = read_storage(&self.state, move |state| state.push_conflicts(&changes, mode)).await?;
        for (step, conflict) in release.steps.iter().zip(conflicts) {
            if let Some(reason) = conflict {
                let name = config_display_name(step.key());
                return Err(Error::Conflict(format!("{name}: {reason}; nothing was changed")));
            }
        }
        Ok(())
    }

    /// Lets later pushes replace these revisions. This changes no config, so it needs no approval.
    ///
    /// # Errors
    /// The caller may not read one of the configs, there are too many, or the Raft write fails.
    pub async fn adopt(&self, caller: &Caller, revisions: Vec<(ConfigKey, u64)>) -> Result<()> {
        Release::check_change_count(revisions.len())?;
        for (key, _) in &revisions {
            self.check_permission(caller, Resource::config(key), Action::Read)?;
        }

        let is_writable = |(key, _): &(ConfigKey, u64)| self.is_permitted(caller, key, Action::Write);
        let (writable, read_only) = revisions.into_iter().partition(is_writable);
        self.adopt_as(caller, writable, ChangeSource::Push).await?;
        self.adopt_as(caller, read_only, ChangeSource::ReadOnlyPush).await
    }

    async fn adopt_as(
        &self,
        caller: &Caller,
        revisions: Vec<(ConfigKey, u64)>,
        source: ChangeSource,
    ) -> Result<()> {
        // Only revisions that get another source are written, so a repeated request adds nothing to the log.
        let parts = read_storage(&self.state, move |state| {
            let mut parts: Vec<Vec<(ConfigKey, u64)>> = Vec::new();
            let mut part_bytes = 0;
            for (key, revision) in revisions {
                if state.provenance(&key)?.adopted(revision, source).is_none() {
                    continue;
                }
                let bytes = state.get(&key).map_or(0, |entry| entry.content.len());
                part_bytes += bytes;
                match parts.last_mut() {
                    Some(part) if part_bytes <= ADOPTED_BYTES_MAX => part.push((key, revision)),
                    _ => {
                        parts.push(vec![(key, revision)]);
                        part_bytes = bytes;
                    }
                }
            }
            Ok(parts)
        });
        for revisions in parts.await? {
            let command = Command::ConfigAdopt { revisions, source };
            match self.log.propose(caller, command).await? {
                Outcome::ConfigsChanged(_) => {}
                other => return Err(unexpected_outcome_error(other)),
            }
        }
        Ok(())
    }

    fn is_permitted(&self, caller: &Caller, key: &ConfigKey, action: Action) -> bool {
        self.check_permission(caller, Resource::config(key), action)
            .is_ok()
    }
}

fn describe_step(
    step: &BatchStep,
    current: Option<&PublishedVersion>,
    seen: &HashMap<ConfigKey, SeenVersion>,
) -> PushedChange {
    let publish = step.as_publish();
    let changes_attributes = publish.zip(current).is_some_and(|(publish, current)| {
        !have_same_values(
            &current.attributes,
            &publish.attributes(Some(&current.attributes)),
        )
    });
    PushedChange {
        key: step.key().clone(),
        gray_name: step.gray_name().map(str::to_owned),
        md5: publish.map(|publish| publish.md5),
        changes_attributes,
        seen: seen.get(step.key()).cloned(),
    }
}

/// Makes a step fail unless it still replaces `current`.
fn expect_version(step: &mut BatchStep, current: Option<&PublishedVersion>) {
    if step.expected == BatchStepPrecondition::Any {
        step.expected = current.map_or(BatchStepPrecondition::Absent, |version| {
            BatchStepPrecondition::Content(version.md5)
        });
    }
    if step.expected_attributes.is_none() {
        step.expected_attributes = current.map(PublishedVersion::attributes_digest);
    }
}
