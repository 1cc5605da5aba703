//! The requests and responses of `rnacos config push`, and the rule for its conflicts.
//!
//! A push may replace what a push has made, what is older than feature level 9, and what its directory has seen.

use serde::{Deserialize, Serialize};

use super::provenance::{ChangeSource, Provenance};
use crate::model::Md5;

/// The recorded changes of a namespace.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RevisionList {
    /// Always true. The command line of the previous release needs this field.
    pub is_recorded: bool,
    /// The stable versions that have a revision, and the deletions that a push may not revert.
    pub revisions: Vec<ConfigRevision>,
}

/// The latest change of the stable version of a config.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConfigRevision {
    /// Name of the group.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
    /// MD5 of the content; null if the change has deleted the config.
    pub md5: Option<String>,
    /// Identifies the change.
    pub revision: u64,
    /// How the change was made.
    pub source: ChangeSource,
}

/// The version or deletion of a config that a directory has pulled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SeenVersion {
    /// MD5 of the content; null for a deletion. Revisions alone could repeat in another or a restored cluster.
    pub md5: Option<String>,
    /// The revision.
    pub revision: u64,
}

/// Asks which changes of a push would be conflicts.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct ConflictRequest {
    /// ID of the namespace.
    pub namespace_id: String,
    /// Whether the push becomes a proposal.
    pub propose: bool,
    /// Scheduled publish time, as Unix time in milliseconds.
    pub at_ms: Option<i64>,
    /// At most 1,000 changes.
    pub changes: Vec<IntendedChange>,
}

/// A change that a push would make.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct IntendedChange {
    /// Name of the group.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
    /// MD5 of the new content; null for a deletion.
    pub md5: Option<String>,
    /// Whether the push changes an attribute.
    #[serde(default)]
    pub changes_attributes: bool,
    /// What the directory has pulled.
    pub seen: Option<SeenVersion>,
}

/// Reports that a directory has the same content as these revisions, or also has no such config.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct AdoptionRequest {
    /// ID of the namespace.
    pub namespace_id: String,
    /// At most 1,000 revisions.
    pub revisions: Vec<AdoptedRevision>,
}

/// A revision that a push adopts.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AdoptedRevision {
    /// Name of the group.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
    /// The revision. If the config has a newer one, nothing is adopted.
    pub revision: u64,
}

/// Why a push may not make a change.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema, thiserror::Error,
)]
#[serde(rename_all = "camelCase")]
pub enum PushConflict {
    /// The stable version was published in another way.
    #[error("the config was changed on the server, and the directory has not pulled that change")]
    Changed,
    /// The config was deleted in another way.
    #[error("the config was deleted on the server, and the directory has not pulled that deletion")]
    Deleted,
    /// The push would delete or replace a gray version that was published in another way.
    #[error("the config has a gray release that no push has started")]
    GrayVersion,
    /// The push would give all clients the content of a gray release that was stopped.
    #[error("a gray release of this content was stopped")]
    StoppedGrayVersion,
    /// The push is scheduled behind a change that is not a push.
    #[error("an earlier scheduled release changes the config")]
    Scheduled,
}

/// How a push is released.
#[derive(Clone, Copy, Debug, Default)]
pub struct PushMode {
    /// Whether it becomes a proposal.
    pub is_proposal: bool,
    /// Its scheduled time, as Unix time in milliseconds.
    pub at_ms: Option<i64>,
}

/// A change of one version by a push.
#[derive(Clone, Debug)]
pub struct PushedChange {
    /// The config.
    pub key: crate::model::ConfigKey,
    /// Name of the gray version; `None` for the stable version.
    pub gray_name: Option<String>,
    /// MD5 of the new content; `None` for a deletion.
    pub md5: Option<Md5>,
    /// Whether an attribute changes.
    pub changes_attributes: bool,
    /// What the directory has pulled.
    pub seen: Option<SeenVersion>,
}

impl PushedChange {
    /// Whether the change may replace the stable version with this MD5, or the deletion of the config.
    pub fn may_replace(&self, md5: Option<Md5>, provenance: Provenance, mode: PushMode) -> bool {
        let current = SeenVersion {
            md5: md5.map(|md5| md5.to_string()),
            revision: provenance.revision,
        };
        let changes_nothing = self.md5 == md5 && !self.changes_attributes;
        if changes_nothing || self.seen.as_ref() == Some(&current) {
            return true;
        }
        match provenance.source {
            ChangeSource::Unrecorded | ChangeSource::Push => true,
            ChangeSource::Other => false,
            ChangeSource::OtherAttributes => self.md5.is_some() && !self.changes_attributes,
            ChangeSource::ReadOnlyPush => mode.is_proposal && mode.at_ms.is_none(),
        }
    }
}
