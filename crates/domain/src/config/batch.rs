//! Atomic batches of config changes: either all are applied, or none.

use std::collections::HashMap;
use std::sync::Arc;

use super::change::{self, ConfigAndHistoryIds, PublishRejection, VersionsAfterChange, VersionsBeforeChange};
use super::gray_base::{self, BaseUpdate};
use super::published_version::PublishedVersion;
use super::{
    Authorship, ConfigChangeResult, Entry, GrayError, GrayVersions, Publish, Removal, SelectedVersion,
    VersionSelector,
};
use crate::model::{ConfigKey, Md5};
use crate::secret::{PinRequest, SecretError, Secrets};

/// Maximum number of stable and gray versions that one log entry changes. Each needs a history ID.
pub const VERSIONS_PER_ENTRY_MAX: usize = 4_096;

/// One config change of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchStep {
    /// The publish or removal to apply.
    pub change: BatchStepOperation,
    /// Precondition of the config change.
    pub expected: BatchStepPrecondition,
    /// For a gray step: the required [`StoredConfigVersions::stable_md5`].
    pub expected_stable: Option<Md5>,
    /// The required [`PublishedVersion::attributes_digest`] of the version that the step changes.
    pub expected_attributes: Option<Md5>,
}

/// The operation that a batch step performs on a config version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BatchStepOperation {
    /// Publishes the version. [`Publish::precondition`] and [`Publish::imported_history`] are not used in a batch.
    Publish(Box<Publish>),
    /// Removes the version. A missing version is not an error, unless the batch step expects one.
    Remove(Removal),
}

/// Precondition on the version that a batch step changes. This is stricter than
/// [`PublishPrecondition`](super::PublishPrecondition), which accepts a missing version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BatchStepPrecondition {
    /// No precondition.
    #[default]
    Any,
    /// The version must not exist.
    Absent,
    /// The version must exist, and its content must have this MD5. To cover the rule of a gray version by percent too,
    /// use its [`expansion_id`](super::GrayVersion::expansion_id).
    Content(Md5),
}

/// Reason why a step, and with it the entire batch, is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum BatchStepError {
    /// The precondition of the batch step is not met.
    #[error("somebody has changed it meanwhile")]
    PreconditionFailed,
    /// The gray version cannot be published.
    #[error(transparent)]
    Gray(#[from] GrayError),
    /// The content refers to a secret that does not exist.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// The batch exceeds [`VERSIONS_PER_ENTRY_MAX`].
    #[error("one release can change at most {VERSIONS_PER_ENTRY_MAX} stable and gray versions")]
    TooLarge,
    /// The config is the summary of an MCP server, and another server has its name.
    #[error("another MCP server in this namespace has the same name")]
    NameTaken,
}

/// The stable version and the gray versions of one config.
#[derive(Clone, Debug)]
pub struct StoredConfigVersions {
    /// The stable version, if there is one.
    pub stable: Option<Arc<Entry>>,
    /// The gray versions.
    pub grays: GrayVersions,
}

impl StoredConfigVersions {
    /// The stable version, followed by the gray versions.
    pub fn iter(&self) -> impl Iterator<Item = SelectedVersion> {
        let grays = self.grays.as_slice().iter().cloned().map(SelectedVersion::Gray);
        self.stable
            .clone()
            .map(SelectedVersion::Stable)
            .into_iter()
            .chain(grays)
    }

    /// Replaces the version that a change has published or removed.
    pub(crate) fn apply(&mut self, after: &VersionsAfterChange) {
        match after {
            VersionsAfterChange::Stable(detail) => self.stable = Some(Arc::new(detail.entry.clone())),
            VersionsAfterChange::NoStable => self.stable = None,
            VersionsAfterChange::Gray(_, all) | VersionsAfterChange::NoGray(_, all) => {
                self.grays = all.clone()
            }
        }
    }

    /// See [`gray_base::stable_md5`].
    pub fn stable_md5(&self) -> Md5 {
        gray_base::stable_md5(self.stable.as_deref())
    }

    /// Whether any version pins a secret.
    pub fn uses_secrets(&self) -> bool {
        self.iter().any(|version| !version.pins().is_empty())
    }

    /// Whether any version of the config pins this secret.
    pub fn pins_secret(&self, name: &str) -> bool {
        self.iter().any(|version| version.pins().get(name).is_some())
    }
}

/// A validated step with its result.
#[derive(Debug)]
pub struct ValidatedBatchStep<'a> {
    /// The versions before the batch step.
    pub before: StoredConfigVersions,
    /// Result of the batch step.
    pub edit: ConfigChangeResult,
    /// Author, time, client address and reason of the config change.
    pub authorship: &'a Authorship,
}

impl BatchStep {
    /// The publish of this step; `None` for a removal.
    pub fn as_publish(&self) -> Option<&Publish> {
        match &self.change {
            BatchStepOperation::Publish(publish) => Some(publish),
            BatchStepOperation::Remove(_) => None,
        }
    }

    /// Whether the step stores or checks the base of a gray version.
    pub fn uses_gray_base(&self) -> bool {
        self.expected_stable.is_some()
            || self
                .as_publish()
                .is_some_and(|publish| publish.gray_base != BaseUpdate::Keep)
    }

    /// Whether the batch step removes a gray version.
    pub fn removes_gray_version(&self) -> bool {
        matches!(&self.change, BatchStepOperation::Remove(removal) if removal.gray_name.is_some())
    }

    /// Creates a batch step that publishes a config version.
    pub fn publish(publish: Publish, expected: BatchStepPrecondition) -> BatchStep {
        BatchStep {
            change: BatchStepOperation::Publish(Box::new(publish)),
            expected,
            expected_stable: None,
            expected_attributes: None,
        }
    }

    /// Creates a batch step that publishes a stored version again, with these secret versions.
    pub fn republish(
        stored: &SelectedVersion,
        secrets: Vec<PinRequest>,
        authorship: Authorship,
    ) -> BatchStep {
        let attributes = stored.attributes();
        let text = |it: &Option<Box<str>>| it.as_deref().map(str::to_owned);
        let publish = Publish {
            key: stored.key().clone(),
            content: stored.content().clone(),
            md5: stored.md5(),
            kind: attributes.kind,
            app_name: None,
            tags: None,
            description: text(&attributes.description),
            keeps_description: false,
            purpose: text(&attributes.purpose),
            effect: text(&attributes.effect),
            schema: text(&attributes.schema),
            encrypted_data_key: attributes.encrypted_data_key.to_string(),
            secrets,
            precondition: super::PublishPrecondition::None,
            version: match stored {
                SelectedVersion::Stable(_) => VersionSelector::Stable,
                SelectedVersion::Gray(gray) => VersionSelector::Gray {
                    name: gray.name.clone(),
                    rule: gray.rule.clone(),
                },
            },
            gray_base: BaseUpdate::Keep,
            imported_history: Vec::new(),
            authorship,
        };
        BatchStep::publish(publish, BatchStepPrecondition::Content(stored.md5()))
    }

    /// Creates a batch step that removes a config version.
    pub fn remove(removal: Removal, expected: BatchStepPrecondition) -> BatchStep {
        BatchStep {
            change: BatchStepOperation::Remove(removal),
            expected,
            expected_stable: None,
            expected_attributes: None,
        }
    }

    /// The config that the batch step changes.
    pub fn key(&self) -> &ConfigKey {
        match &self.change {
            BatchStepOperation::Publish(publish) => &publish.key,
            BatchStepOperation::Remove(removal) => &removal.key,
        }
    }

    /// The secrets that the published content refers to.
    pub fn pin_requests(&self) -> &[PinRequest] {
        match &self.change {
            BatchStepOperation::Publish(publish) => &publish.secrets,
            BatchStepOperation::Remove(_) => &[],
        }
    }

    pub(crate) fn authorship(&self) -> &Authorship {
        match &self.change {
            BatchStepOperation::Publish(publish) => &publish.authorship,
            BatchStepOperation::Remove(removal) => &removal.authorship,
        }
    }

    /// Author, time, address and reason of the batch step.
    pub fn authorship_mut(&mut self) -> &mut Authorship {
        match &mut self.change {
            BatchStepOperation::Publish(publish) => &mut publish.authorship,
            BatchStepOperation::Remove(removal) => &mut removal.authorship,
        }
    }

    /// Name of the gray version that the batch step changes; `None` for the stable version.
    pub fn gray_name(&self) -> Option<&str> {
        match &self.change {
            BatchStepOperation::Publish(publish) => match &publish.version {
                VersionSelector::Stable => None,
                VersionSelector::Gray { name, .. } => Some(name),
            },
            BatchStepOperation::Remove(removal) => removal.gray_name.as_deref(),
        }
    }

    /// MD5 of the version that the batch step changes.
    fn current_md5(&self, StoredConfigVersions { stable, grays }: &StoredConfigVersions) -> Option<Md5> {
        match self.gray_name() {
            None => stable.as_ref().map(|entry| entry.md5),
            Some(name) => grays.by_name(name).map(|gray| gray.md5),
        }
    }

    fn meets_precondition(&self, stored: &StoredConfigVersions) -> bool {
        if self.expected_stable.is_some_and(|md5| md5 != stored.stable_md5()) {
            return false;
        }
        if let Some(expected) = self.expected_attributes {
            let version =
                PublishedVersion::from_stored_versions(stored, self.gray_name().unwrap_or_default());
            if version.is_none_or(|version| version.attributes_digest() != expected) {
                return false;
            }
        }
        let found = self.current_md5(stored);
        match self.expected {
            BatchStepPrecondition::Any => true,
            BatchStepPrecondition::Absent => found.is_none(),
            BatchStepPrecondition::Content(md5) => {
                let gray = self.gray_name().and_then(|name| stored.grays.by_name(name));
                found == Some(md5) || gray.and_then(|it| it.expansion_id()) == Some(md5)
            }
        }
    }

    /// The result of this batch step; `None` if there is nothing to remove.
    fn compute_change_result(
        &self,
        StoredConfigVersions { stable, grays }: &StoredConfigVersions,
        numbers: ConfigAndHistoryIds,
        secrets: &Secrets,
        allows_long_gray_names: bool,
    ) -> Result<Option<ConfigChangeResult>, BatchStepError> {
        let before = VersionsBeforeChange {
            stable: stable.as_deref(),
            grays,
            stores_all_attributes: true,
            allows_long_gray_names,
            secrets,
        };
        match &self.change {
            BatchStepOperation::Remove(removal) => Ok(change::remove(before, removal, numbers)),
            BatchStepOperation::Publish(publish) => match change::publish(before, publish, numbers) {
                Ok(edit) => Ok(Some(edit)),
                Err(PublishRejection::CasMismatch) => Err(BatchStepError::PreconditionFailed),
                Err(PublishRejection::Gray(error)) => Err(BatchStepError::Gray(error)),
                Err(PublishRejection::Secret(error)) => Err(BatchStepError::Secret(error)),
            },
        }
    }
}

/// The removals of the gray versions whose stable version a batch deletes, except those that the batch names itself.
/// With `includes_gray_only`, the config need not have a stable version.
pub fn implied_gray_removals(
    steps: &[BatchStep],
    includes_gray_only: bool,
    stored: impl Fn(&ConfigKey) -> StoredConfigVersions,
) -> Vec<BatchStep> {
    let last: HashMap<_, _> = steps
        .iter()
        .enumerate()
        .map(|(at, it)| ((it.key(), it.gray_name()), at))
        .collect();
    let mut implied = Vec::new();
    for (at, step) in steps.iter().enumerate() {
        if let BatchStepOperation::Remove(removal) = &step.change
            && last.get(&(&removal.key, None)) == Some(&at)
            && let StoredConfigVersions { stable, grays } = stored(&removal.key)
            && (stable.is_some() || includes_gray_only)
        {
            let unnamed = grays
                .as_slice()
                .iter()
                .filter(|it| !last.contains_key(&(&removal.key, Some(&*it.name))));
            implied.extend(unnamed.map(|it| {
                BatchStep::remove(
                    Removal {
                        gray_name: Some(it.name.to_string()),
                        ..removal.clone()
                    },
                    BatchStepPrecondition::Content(it.md5),
                )
            }));
        }
    }
    implied
}

/// Computes the results of all steps of a config batch in order. Each step sees the results of the previous ones.
/// `stored` returns the current versions of a config, and `numbers` returns the config and history IDs for the step at
/// a given position.
///
/// # Errors
/// The position of the rejected step, and the reason. No change may be applied in that case.
pub fn evaluate_batch<'a>(
    steps: &'a [BatchStep],
    secrets: &Secrets,
    allows_long_gray_names: bool,
    stored: impl Fn(&ConfigKey) -> StoredConfigVersions,
    numbers: impl Fn(usize) -> ConfigAndHistoryIds,
) -> Result<Vec<ValidatedBatchStep<'a>>, (usize, BatchStepError)> {
    if steps.len() > VERSIONS_PER_ENTRY_MAX {
        return Err((0, BatchStepError::TooLarge));
    }
    let mut seen: HashMap<&ConfigKey, StoredConfigVersions> = HashMap::new();
    let mut decided = Vec::with_capacity(steps.len());
    for (position, step) in steps.iter().enumerate() {
        let now = seen.entry(step.key()).or_insert_with(|| stored(step.key()));
        if !step.meets_precondition(now) {
            return Err((position, BatchStepError::PreconditionFailed));
        }
        let edit = step
            .compute_change_result(now, numbers(position), secrets, allows_long_gray_names)
            .map_err(|rejection| (position, rejection))?;
        let Some(edit) = edit else { continue };
        let before = now.clone();
        now.apply(&edit.after);
        decided.push(ValidatedBatchStep {
            before,
            edit,
            authorship: step.authorship(),
        });
    }
    Ok(decided)
}
