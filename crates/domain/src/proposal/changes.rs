//! The changes in a proposal, and the base version of each.

use serde::{Deserialize, Serialize};

use super::exemptions::may_be_agent;
use super::{Proposal, Rule, Rules, is_default};
use crate::access::Resource;
use crate::ai::prompts_and_skills::{AiResourceWrite, Key, Kind};
use crate::application_data::ApplicationData;
use crate::config::batch::{BatchStep, BatchStepOperation, BatchStepPrecondition};
use crate::config::published_version::PublishedVersion;
use crate::model::{ConfigKey, Md5, NamespaceId, SecretPins};
use crate::secret::{PinRequest, SecretId};

/// A proposed change of a config, prompt or skill.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ProposedChange {
    /// Namespace of the config; `public` for the default one.
    pub namespace_id: String,
    /// Group of the config, or `prompt` or `skill`.
    pub group_name: String,
    /// Data ID of the config, or the name of the prompt or skill.
    pub data_id: String,
    /// Name of the gray version; empty for the stable version.
    pub gray_name: String,
    /// MD5 of the config content that the proposed change is based on; empty if there was none.
    pub old_md5: String,
    /// MD5 of the proposed content; empty for a removal.
    pub new_md5: String,
    /// MD5 of the config attributes that the proposed change is based on; empty if they are not checked.
    #[serde(skip_serializing_if = "is_default")]
    pub old_attributes: String,
    /// ID of the earlier scheduled proposal whose content has become the base of this change; 0 for none.
    #[serde(skip_serializing_if = "is_default")]
    pub after: u64,
    /// For a prompt or a skill: the revision that the proposed change is based on.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_revision: Option<u64>,
    /// Set if the proposed change comes from the AI registry: the MCP server or agent whose permission
    /// applies to this config.
    #[serde(skip_serializing_if = "is_default")]
    pub subject: Option<String>,
    /// The secrets that the proposed content refers to. The version is 0 unless the proposal changes it.
    #[serde(skip_serializing_if = "is_default")]
    pub secret_versions: SecretPins,
    /// For a gray step: the MD5 that the stable version must still have.
    #[serde(skip_serializing_if = "is_default")]
    pub stable_md5: String,
    /// Whether the proposed gray version has a base. False if it was proposed below feature level 7.
    #[serde(skip_serializing_if = "is_default")]
    pub has_gray_base: bool,
}

impl ProposedChange {
    /// Describes the proposed change of a config.
    pub fn from_batch_step(step: &BatchStep) -> ProposedChange {
        let key = step.key();
        let requested_pin =
            |request: &PinRequest| (request.name.clone(), request.version.number().unwrap_or(0));
        ProposedChange {
            namespace_id: key.public_namespace().to_owned(),
            group_name: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
            gray_name: step.gray_name().unwrap_or_default().to_owned(),
            old_md5: match step.expected {
                BatchStepPrecondition::Content(md5) => md5.to_string(),
                BatchStepPrecondition::Any | BatchStepPrecondition::Absent => String::new(),
            },
            new_md5: match &step.change {
                BatchStepOperation::Publish(publish) => publish.md5.to_string(),
                BatchStepOperation::Remove(_) => String::new(),
            },
            secret_versions: step.pin_requests().iter().map(requested_pin).collect(),
            stable_md5: step
                .expected_stable
                .map(|md5| md5.to_string())
                .unwrap_or_default(),
            has_gray_base: step.uses_gray_base(),
            ..ProposedChange::default()
        }
    }

    /// Describes the proposed change of a prompt or a skill. The new MD5 is derived from the MD5s of its
    /// versions.
    pub fn from_ai_resource_write(resource_write: &AiResourceWrite) -> ProposedChange {
        let new_md5 = resource_write.resource.as_ref().map(|resource| {
            let versions = resource.versions.iter().map(|version| version.md5.to_string());
            Md5::of(versions.collect::<String>().as_bytes()).to_string()
        });
        ProposedChange {
            namespace_id: resource_write.key.namespace.as_public_str().to_owned(),
            group_name: resource_write.key.kind.as_str().to_owned(),
            data_id: resource_write.key.name.to_string(),
            new_md5: new_md5.unwrap_or_default(),
            resource_revision: Some(resource_write.expected),
            ..ProposedChange::default()
        }
    }

    /// Returns the key of the changed config.
    pub fn key(&self) -> ConfigKey {
        ConfigKey::new(&self.namespace(), &self.group_name, &self.data_id)
    }

    /// Namespace of the proposed change.
    pub fn namespace(&self) -> NamespaceId {
        NamespaceId::new(&self.namespace_id)
    }

    /// The version of this secret that the change pins: 0 if it names no explicit version, and `None` if the content
    /// does not use the secret.
    pub fn secret_version(&self, id: &SecretId) -> Option<u64> {
        self.secret_versions
            .get(&id.name)
            .filter(|_| self.namespace() == id.namespace)
    }

    /// The key of the prompt or skill; `None` for a config.
    pub fn ai_resource_key(&self) -> Option<Key> {
        let kind = self.resource_revision.and(Kind::parse(&self.group_name))?;
        Some(Key {
            kind,
            namespace: self.namespace(),
            name: self.data_id.as_str().into(),
        })
    }

    /// Calls `check` with the resource against which permissions for this proposed change are checked.
    pub fn with_permission_resource<T>(&self, check: impl FnOnce(&Resource<'_>) -> T) -> T {
        match (self.ai_resource_key(), &self.subject) {
            (Some(key), _) => check(&Resource::for_ai_resource(&key.namespace, Some(&key.name))),
            (None, Some(name)) => check(&Resource::for_ai_resource(&self.namespace(), Some(name))),
            (None, None) => check(&Resource::config(&self.key())),
        }
    }

    /// The rules that require approvals for this proposed change.
    pub(super) fn covering_rules<'a>(&self, rules: &'a Rules) -> Vec<&'a Rule> {
        if let Some(key) = self.ai_resource_key() {
            return rules.covering_resource(&key);
        }

        let key = self.key();
        let is_agent = || self.subject.is_some() && may_be_agent(&key);
        rules.covering_config(&key, || {
            is_agent() || ApplicationData::of_name(key.group(), key.data_id()).is_some()
        })
    }

    /// Whether both changes target the same version of a config, or the same prompt or skill.
    pub fn has_same_target(&self, other: &ProposedChange) -> bool {
        self.data_id == other.data_id
            && self.group_name == other.group_name
            && self.namespace_id == other.namespace_id
            && self.gray_name == other.gray_name
            && self.resource_revision.is_some() == other.resource_revision.is_some()
    }

    /// Whether the config still has the attributes that the proposed change is based on.
    pub fn base_attributes_match(&self, live: Option<&PublishedVersion>) -> bool {
        self.old_attributes.is_empty() || live.is_none_or(|live| live.attributes_md5() == self.old_attributes)
    }

    /// Whether the config still has the content and the attributes that the proposed change is based on.
    pub fn base_version_matches(&self, live: Option<&PublishedVersion>) -> bool {
        live.map(|live| live.md5) == Md5::from_hex(&self.old_md5) && self.base_attributes_match(live)
    }

    /// Replaces an empty attributes digest, which would match any config that is created with the base content later.
    pub fn exclude_unknown_attributes(&mut self) {
        if self.old_attributes.is_empty() {
            self.old_attributes = Md5([0; 16]).to_string();
        }
    }

    /// Whether the change deletes a stable version.
    pub fn deletes_config(&self) -> bool {
        self.new_md5.is_empty() && self.gray_name.is_empty() && self.resource_revision.is_none()
    }

    /// Whether this proposed change builds on an earlier one: both have the same base version, or this one is
    /// based on the other's content.
    pub fn depends_on_change(&self, earlier: &ProposedChange) -> bool {
        let attributes = [&self.old_attributes, &earlier.old_attributes];
        let has_same_base_attributes =
            attributes[0] == attributes[1] || attributes.iter().any(|md5| md5.is_empty());
        self.resource_revision.is_none()
            && self.has_same_target(earlier)
            && has_same_base_attributes
            && [&earlier.old_md5, &earlier.new_md5].contains(&&self.old_md5)
    }
}

impl Proposal {
    /// Whether any change pins an explicit secret version. Rotations that were proposed at feature level 5 do so.
    pub fn pins_secret_version(&self) -> bool {
        self.configs
            .iter()
            .any(|change| change.secret_versions.iter().any(|(_, version)| version > 0))
    }

    /// The versions of a secret that the proposal pins; 0 stands for whichever is current.
    pub fn secret_versions(&self, id: &SecretId) -> Vec<u64> {
        match &self.rotation {
            Some(rotation) => Vec::from_iter((rotation.secret() == *id).then_some(rotation.version)),
            None => self
                .configs
                .iter()
                .filter_map(|change| change.secret_version(id))
                .collect(),
        }
    }

    /// Whether the proposal has a target in common with any of these changes.
    pub fn has_common_target(&self, others: &[ProposedChange]) -> bool {
        self.configs
            .iter()
            .any(|own| others.iter().any(|other| own.has_same_target(other)))
    }

    /// The changes that other scheduled proposals can build on. A rotation changes no content, so it has none.
    pub fn scheduled_contents(&self) -> &[ProposedChange] {
        if self.schedule.is_some() && self.rotation.is_none() {
            &self.configs
        } else {
            &[]
        }
    }

    /// Whether both proposals are scheduled, and this one is published first.
    pub fn is_scheduled_earlier(&self, other: &Proposal) -> bool {
        let times = self.scheduled_time_ms().zip(other.scheduled_time_ms());
        times.is_some_and(|(own_ms, other_ms)| (own_ms, self.id) < (other_ms, other.id))
    }
}
