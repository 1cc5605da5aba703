//! A release as plain data: a list of steps, each with a precondition. Building one has no side effects.

use std::collections::BTreeMap;

use super::origin::Origin;
use crate::base::release_options::ReleaseOptions;
use domain::ai::prompts_and_skills::AiResourceWrite;
use domain::config::batch::{BatchStep, BatchStepOperation, BatchStepPrecondition};
use domain::config::{
    Authorship, ConfigId, ImportedChange, Publish, PublishPrecondition, Removal, SelectedVersion,
};
use domain::model::{Md5, NamespaceId};
use domain::proposal::PublishedVersion;
use domain::secret::{PinRequest, PinnedVersion};
use domain::state::{BATCH_STEPS_MAX, Command};
use engine::error::{Error, Result};

/// Maximum total size of the contents in one part of a large release, in bytes. A log entry is limited to 12 MiB.
const PART_BYTES_MAX: usize = 8 << 20;

/// An MD5 that no content has. A single publish that expects it can only create its version.
pub(crate) const NO_CONTENT_MD5: Md5 = Md5([0; 16]);

/// A validated write of a config version.
#[derive(Clone, Debug)]
pub struct ValidatedPublish {
    /// The content and attributes to publish. Its own precondition is not set.
    pub publish: Box<Publish>,
    /// The version that the publish may replace. If the publish is a release by itself, `Content` also accepts a missing
    /// version, as in Nacos.
    pub expected: BatchStepPrecondition,
    pub(crate) references: References,
}

/// How the references to secrets in published content are treated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum References {
    /// Secret references must resolve, unless applications have already got this content with them as literal text.
    #[default]
    Detect,
    /// The content was copied from a config that uses secrets, so its secret references must resolve.
    Required,
    /// [`Publish::secrets`] is already final, as in an undo or a password rotation.
    Planned,
}

impl References {
    /// `Required` for a copy of a config that uses secrets, and otherwise `Detect`.
    pub fn required_if(uses_secrets: bool) -> References {
        if uses_secrets {
            References::Required
        } else {
            References::Detect
        }
    }
}

impl ValidatedPublish {
    /// Attaches the config's history from another registry.
    pub fn with_history(mut self, history: Vec<ImportedChange>) -> ValidatedPublish {
        self.publish.imported_history = history;
        self
    }

    /// Pins exactly these secret versions. If there are none, secret references in the content stay literal text.
    pub fn with_secrets(mut self, requests: Vec<PinRequest>) -> ValidatedPublish {
        self.publish.secrets = requests;
        self.references = References::Planned;
        self
    }
}

/// A set of config or AI registry changes that are applied atomically. The default is empty.
#[derive(Clone, Debug, Default)]
pub struct Release {
    pub(super) steps: Vec<BatchStep>,
    pub(super) entry_kind: ReleaseEntryKind,
    pub(crate) origin: Origin,
    /// The MCP server, agent, prompt or skill that the release changes. Permissions are checked for this entry instead
    /// of its underlying configs.
    pub(super) subject: Option<(NamespaceId, String)>,
    /// How each step treats its secret references, by index in `steps`. Steps without an entry use
    /// [`References::Detect`].
    pub(super) references: BTreeMap<usize, References>,
}

/// The kind of log entry that a release becomes.
#[derive(Clone, Debug, Default)]
pub(super) enum ReleaseEntryKind {
    /// Any number of config publishes and removals, applied atomically.
    #[default]
    Batch,
    /// A single publish or removal, as SDKs send it.
    Single,
    /// Removals of configs that still have these IDs.
    RemoveByIds(Vec<ConfigId>),
    /// A change of a prompt or a skill, without config changes.
    Resource(Box<AiResourceWrite>),
}

impl From<ValidatedPublish> for Release {
    fn from(publication: ValidatedPublish) -> Release {
        let mut release = Release::from_single_change(
            BatchStepOperation::Publish(publication.publish),
            publication.expected,
        );
        if publication.references != References::Detect {
            release.references.insert(0, publication.references);
        }
        release
    }
}

impl From<Removal> for Release {
    fn from(removal: Removal) -> Release {
        Release::from_single_change(BatchStepOperation::Remove(removal), BatchStepPrecondition::Any)
    }
}

impl From<AiResourceWrite> for Release {
    fn from(resource_write: AiResourceWrite) -> Release {
        Release {
            subject: Some((
                resource_write.key.namespace.clone(),
                resource_write.key.name.to_string(),
            )),
            entry_kind: ReleaseEntryKind::Resource(Box::new(resource_write)),
            ..Release::default()
        }
    }
}

impl Release {
    /// Checks the number of changes. An adapter calls it before it builds them.
    ///
    /// # Errors
    /// There are more changes than one release can have.
    pub fn check_change_count(count: usize) -> Result<()> {
        if count > BATCH_STEPS_MAX {
            return Err(Error::TooLarge(format!(
                "at most {BATCH_STEPS_MAX} configs can be changed together, got {count}"
            )));
        }
        Ok(())
    }

    fn from_single_change(change: BatchStepOperation, expected: BatchStepPrecondition) -> Release {
        Release {
            steps: vec![BatchStep {
                change,
                expected,
                expected_stable: None,
                expected_attributes: None,
            }],
            entry_kind: ReleaseEntryKind::Single,
            ..Release::default()
        }
    }

    /// Removes configs that were selected from a list. A config that has been deleted and recreated since is kept.
    pub(crate) fn from_selected_removals(selected: impl Iterator<Item = (Removal, ConfigId)>) -> Release {
        let steps =
            selected.map(|(removal, id)| (BatchStep::remove(removal, BatchStepPrecondition::Any), id));
        let (steps, ids) = steps.unzip();
        Release {
            steps,
            entry_kind: ReleaseEntryKind::RemoveByIds(ids),
            ..Release::default()
        }
    }

    /// Sets the origin, which is otherwise [`Origin::Client`].
    pub fn with_origin(self, origin: Origin) -> Release {
        Release { origin, ..self }
    }

    /// Starts a release of the configs that make up an MCP server or an agent.
    pub(crate) fn for_mcp_server_or_agent(namespace: &NamespaceId, name: &str) -> Release {
        Release {
            subject: Some((namespace.clone(), name.to_owned())),
            ..Release::default()
        }
    }

    /// Adds a config publish to the release.
    pub fn publish(&mut self, publication: ValidatedPublish) {
        if publication.references != References::Detect {
            self.references.insert(self.steps.len(), publication.references);
        }
        let publish = Publish {
            imported_history: Vec::new(),
            ..*publication.publish
        };
        self.steps.push(BatchStep::publish(publish, publication.expected));
    }

    /// Adds a config removal to the release. It is not an error if there is nothing to remove, unless
    /// `expected` requires it.
    pub fn remove(&mut self, removal: Removal, expected: BatchStepPrecondition) {
        self.steps.push(BatchStep::remove(removal, expected));
    }

    /// Makes the last step fail unless its version still has the attributes of `published`.
    pub fn expect_attributes_in_last_step(&mut self, published: Option<&PublishedVersion>) {
        if let Some(step) = self.steps.last_mut() {
            step.expected_attributes = published.map(PublishedVersion::attributes_digest);
        }
    }

    /// Republishes a gray version unchanged, so that it is not deleted together with its stable version.
    pub(crate) fn keep_gray_version(&mut self, gray: &SelectedVersion, authorship: Authorship) {
        self.references.insert(self.steps.len(), References::Planned);
        let secrets = PinRequest::for_pins(gray.pins(), |_, _| PinnedVersion::Current);
        self.steps.push(BatchStep::republish(gray, secrets, authorship));
    }

    /// Whether the release changes nothing.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && !matches!(self.entry_kind, ReleaseEntryKind::Resource(_))
    }

    /// Like [`Release::into_parts`], but a proposal is never split.
    pub(crate) fn into_parts_for(self, options: &ReleaseOptions) -> Vec<Release> {
        match options.proposal {
            Some(_) => Vec::from_iter((!self.is_empty()).then_some(self)),
            None => self.into_parts(),
        }
    }

    /// Splits a large release into parts that fit one log entry each.
    pub(crate) fn into_parts(self) -> Vec<Release> {
        let mut parts = Vec::<Release>::new();
        let mut part_bytes = 0;
        for (position, step) in self.steps.into_iter().enumerate() {
            let step_bytes = match &step.change {
                BatchStepOperation::Publish(publish) => publish.content.len(),
                BatchStepOperation::Remove(_) => 0,
            };
            part_bytes += step_bytes;
            if parts
                .last()
                .is_none_or(|part| part.steps.len() >= BATCH_STEPS_MAX || part_bytes > PART_BYTES_MAX)
            {
                part_bytes = step_bytes;
                parts.push(Release {
                    origin: self.origin,
                    subject: self.subject.clone(),
                    ..Release::default()
                });
            }
            if let Some(part) = parts.last_mut() {
                part.references.extend(
                    self.references
                        .get(&position)
                        .map(|references| (part.steps.len(), *references)),
                );
                part.steps.push(step);
            }
        }
        parts
    }

    /// Converts the release into the form that a proposal can store.
    pub(super) fn prepare_for_proposal(&mut self) {
        for step in &mut self.steps {
            if let BatchStepOperation::Publish(publish) = &mut step.change {
                publish.imported_history.clear();
            }
        }
        if !matches!(self.entry_kind, ReleaseEntryKind::Resource(_)) {
            self.entry_kind = ReleaseEntryKind::Batch;
        }
    }

    /// Converts the release into a command for the Raft log.
    pub(super) fn into_command(mut self) -> Command {
        match self.entry_kind {
            ReleaseEntryKind::Resource(resource_write) => Command::Resource(resource_write),
            ReleaseEntryKind::Batch => Command::ConfigBatch(self.steps),
            ReleaseEntryKind::Single => match self.steps.pop().map(|step| (step.change, step.expected)) {
                Some((BatchStepOperation::Publish(mut publish), expected)) => {
                    publish.precondition = match expected {
                        BatchStepPrecondition::Any => PublishPrecondition::None,
                        BatchStepPrecondition::Absent => PublishPrecondition::Md5(NO_CONTENT_MD5),
                        BatchStepPrecondition::Content(md5) => PublishPrecondition::Md5(md5),
                    };
                    Command::ConfigPut(publish)
                }
                Some((BatchStepOperation::Remove(removal), _)) => Command::ConfigRemove(removal),
                None => Command::ConfigBatch(Vec::new()),
            },
            ReleaseEntryKind::RemoveByIds(ids) => {
                let first_authorship = self.steps.first_mut().map(|step| step.authorship_mut().clone());
                let keys = self.steps.iter().map(|step| step.key().clone());
                Command::ConfigRemoveBatch {
                    configs: keys.zip(ids).collect(),
                    authorship: first_authorship.unwrap_or_default(),
                }
            }
        }
    }
}
