//! A rotation releases one version of a secret to all configs that use it. It contains no config content, so it cannot
//! revert a concurrent content change.

use serde::{Deserialize, Serialize};

use crate::config::batch::{BatchStep, BatchStepOperation, BatchStepPrecondition};
use crate::config::{Authorship, SelectedVersion};
use crate::model::NamespaceId;
use crate::secret::{PinRequest, PinnedVersion, SecretId, Secrets};

/// The release of one version of a secret to all configs that use it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rotation {
    /// Namespace of the secret; `public` for the default one.
    pub namespace_id: String,
    /// Name of the secret.
    pub name: String,
    /// The version to release; 0 in the dry run for a new value.
    pub version: u64,
    /// For an undo: the version that it reverts.
    pub replaces: Option<u64>,
    /// Number of history rows to keep for each config.
    pub history_max: u32,
    /// In a published proposal: the ID of the release.
    pub release: Option<u64>,
}

impl Rotation {
    /// Creates a rotation to `version`. For an undo, `replaces` is the secret version that is being reverted.
    pub fn new(id: &SecretId, version: u64, replaces: Option<u64>, history_max: u32) -> Rotation {
        Rotation {
            namespace_id: id.namespace.as_public_str().to_owned(),
            name: id.name.clone(),
            version,
            replaces,
            history_max,
            release: None,
        }
    }

    /// Returns the rotation that the steps of a proposal perform, if any. At feature level 5, a proposed rotation is
    /// stored as one publish for each config, with unchanged content and a new pin.
    pub fn from_republish_steps(steps: &[BatchStep], opened_ms: i64, secrets: &Secrets) -> Option<Rotation> {
        let mut step_rotations = steps.iter().map(|step| {
            let BatchStepOperation::Publish(publish) = &step.change else {
                return None;
            };
            let mut changed_pins = publish
                .secrets
                .iter()
                .filter(|request| request.version != PinnedVersion::Current);
            let request = changed_pins.next()?;
            let keeps_content = step.expected == BatchStepPrecondition::Content(publish.md5);
            let version = request
                .version
                .number()
                .filter(|_| keeps_content && changed_pins.next().is_none())?;
            let id = SecretId::new(&publish.key.namespace_id(), &request.name);
            Some(Rotation::new(&id, version, None, publish.authorship.history_max))
        });
        let mut rotation = step_rotations
            .next()?
            .filter(|first| step_rotations.all(|other| other.as_ref() == Some(first)))?;
        // Only an undo proposes a version that is already older than the released one.
        let secret = secrets.get(&rotation.secret())?;
        let released = secret.version(secret.released)?;
        rotation.replaces = (rotation.version < released.number && released.created_ms < opened_ms)
            .then_some(released.number);
        Some(rotation)
    }

    /// The rotated secret.
    pub fn secret(&self) -> SecretId {
        SecretId::new(&NamespaceId::new(&self.namespace_id), &self.name)
    }

    /// Whether a newer rotation has taken effect.
    pub fn is_superseded(&self, secrets: &Secrets) -> bool {
        secrets.get(&self.secret()).is_some_and(|secret| {
            self.is_superseded_by(secret.released)
                || (self.replaces.is_none() && (1..=secret.reverted).contains(&self.version))
        })
    }

    /// Whether the rotation is outdated once the secret version `released` has been released.
    pub fn is_superseded_by(&self, released: u64) -> bool {
        self.replaces
            .map_or((1..released).contains(&self.version), |replaced| {
                replaced != released
            })
    }

    /// Returns the batch step that republishes one config version with the rotated secret.
    pub fn step(&self, config_version: &SelectedVersion, authorship: &Authorship) -> BatchStep {
        let secrets = PinRequest::for_pins(config_version.pins(), |name, _| {
            if name == self.name && self.version != 0 {
                PinnedVersion::Exact(self.version)
            } else {
                PinnedVersion::Current
            }
        });
        BatchStep::republish(
            config_version,
            secrets,
            Authorship {
                history_max: self.history_max,
                ..authorship.clone()
            },
        )
    }
}
