//! Atomic batches of config changes: either all are applied, or none.

use std::collections::HashMap;
use std::sync::Arc;

use super::change::{self, ChangeIds, PublishRejection, VersionsAfter, VersionsBefore};
use super::{
    Authorship, ConfigChangeResult, Entry, GrayError, GrayVersions, Publish, Removal, VersionSelector,
};
use crate::model::{ConfigKey, Md5};

/// One change of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The publish or removal to apply.
    pub change: StepChange,
    /// Precondition of the change.
    pub expected: StepPrecondition,
}

/// The operation that a step performs on a config version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepChange {
    /// Publishes the version. [`Publish::expectation`] and [`Publish::earlier`] are not used in a batch.
    Publish(Box<Publish>),
    /// Removes the version. A missing version is not an error, unless the step expects one.
    Remove(Removal),
}

/// Precondition on the version that a step changes. This is stricter than [`PublishPrecondition`](super::PublishPrecondition), which
/// accepts a missing version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StepPrecondition {
    /// No precondition.
    #[default]
    Anything,
    /// The version must not exist.
    Nothing,
    /// The version must exist, and its content must have this MD5.
    Content(Md5),
}

/// Reason why a step, and with it the entire batch, is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum BatchStepError {
    /// The precondition of the step is not met.
    #[error("somebody has changed it meanwhile")]
    Unexpected,
    /// The gray version cannot be published.
    #[error(transparent)]
    Gray(#[from] GrayError),
}

/// The versions of a config.
#[derive(Clone, Debug)]
pub struct StoredConfigVersions {
    /// The stable version, if there is one.
    pub formal: Option<Arc<Entry>>,
    /// The gray versions.
    pub grays: GrayVersions,
}

/// A validated step with its result.
#[derive(Debug)]
pub struct ValidatedStep<'a> {
    /// The versions before the step.
    pub before: StoredConfigVersions,
    /// Result of the step.
    pub edit: ConfigChangeResult,
    /// Author, time, client address and reason of the change.
    pub authorship: &'a Authorship,
}

impl Step {
    /// Whether the step removes a gray version.
    pub fn removes_gray_version(&self) -> bool {
        matches!(&self.change, StepChange::Remove(removal) if removal.variant.is_some())
    }

    /// Creates a step that publishes a config version.
    pub fn publish(publish: Publish, expected: StepPrecondition) -> Step {
        Step {
            change: StepChange::Publish(Box::new(publish)),
            expected,
        }
    }

    /// Creates a step that removes a config version.
    pub fn remove(removal: Removal, expected: StepPrecondition) -> Step {
        Step {
            change: StepChange::Remove(removal),
            expected,
        }
    }

    /// The config that the step changes.
    pub fn key(&self) -> &ConfigKey {
        match &self.change {
            StepChange::Publish(publish) => &publish.key,
            StepChange::Remove(removal) => &removal.key,
        }
    }

    fn authorship(&self) -> &Authorship {
        match &self.change {
            StepChange::Publish(publish) => &publish.authorship,
            StepChange::Remove(removal) => &removal.authorship,
        }
    }

    /// Author, time, address and reason of the step.
    pub fn authorship_mut(&mut self) -> &mut Authorship {
        match &mut self.change {
            StepChange::Publish(publish) => &mut publish.authorship,
            StepChange::Remove(removal) => &mut removal.authorship,
        }
    }

    /// Name of the gray version that the step changes; `None` for the stable version.
    pub fn gray_name(&self) -> Option<&str> {
        match &self.change {
            StepChange::Publish(publish) => match &publish.variant {
                VersionSelector::Formal => None,
                VersionSelector::Gray { name, .. } => Some(name),
            },
            StepChange::Remove(removal) => removal.variant.as_deref(),
        }
    }

    /// MD5 of the version that the step changes.
    fn current_md5(&self, StoredConfigVersions { formal, grays }: &StoredConfigVersions) -> Option<Md5> {
        match self.gray_name() {
            None => formal.as_ref().map(|entry| entry.md5),
            Some(name) => grays.by_name(name).map(|gray| gray.md5),
        }
    }

    fn meets_precondition(&self, stored: &StoredConfigVersions) -> bool {
        let found = self.current_md5(stored);
        match self.expected {
            StepPrecondition::Anything => true,
            StepPrecondition::Nothing => found.is_none(),
            StepPrecondition::Content(md5) => found == Some(md5),
        }
    }

    /// The result of this step; `None` if there is nothing to remove.
    fn compute_edit(
        &self,
        StoredConfigVersions { formal, grays }: &StoredConfigVersions,
        numbers: ChangeIds,
    ) -> Result<Option<ConfigChangeResult>, BatchStepError> {
        let before = VersionsBefore {
            formal: formal.as_deref(),
            grays,
            keeps_all: true,
        };
        match &self.change {
            StepChange::Remove(removal) => Ok(change::remove(before, removal, numbers)),
            StepChange::Publish(publish) => match change::publish(before, publish, numbers) {
                Ok(edit) => Ok(Some(edit)),
                Err(PublishRejection::CasMismatch) => Err(BatchStepError::Unexpected),
                Err(PublishRejection::Gray(error)) => Err(BatchStepError::Gray(error)),
            },
        }
    }
}

/// Computes the results of all steps in order. Each step sees the results of the previous ones. `stored` returns the
/// current versions of a config, and `numbers` returns the IDs to assign to the step at a position.
///
/// # Errors
/// The position of the rejected step, and the reason. No change may be applied in that case.
pub fn evaluate_batch(
    steps: &[Step],
    stored: impl Fn(&ConfigKey) -> StoredConfigVersions,
    numbers: impl Fn(usize) -> ChangeIds,
) -> Result<Vec<ValidatedStep<'_>>, (usize, BatchStepError)> {
    let mut seen: HashMap<&ConfigKey, StoredConfigVersions> = HashMap::new();
    let mut decided = Vec::with_capacity(steps.len());
    for (position, step) in steps.iter().enumerate() {
        let now = seen.entry(step.key()).or_insert_with(|| stored(step.key()));
        if !step.meets_precondition(now) {
            return Err((position, BatchStepError::Unexpected));
        }
        let edit = step
            .compute_edit(now, numbers(position))
            .map_err(|refusal| (position, refusal))?;
        let Some(edit) = edit else { continue };
        let before = now.clone();
        match &edit.after {
            VersionsAfter::Formal(detail) => now.formal = Some(Arc::new(detail.entry.clone())),
            VersionsAfter::NoFormal => now.formal = None,
            VersionsAfter::Gray(_, all) | VersionsAfter::NoGray(_, all) => now.grays = all.clone(),
        }
        decided.push(ValidatedStep {
            before,
            edit,
            authorship: step.authorship(),
        });
    }
    Ok(decided)
}
