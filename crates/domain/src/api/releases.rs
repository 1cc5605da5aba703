//! The results of releases, undos and gray releases.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::parameters::{Text, client_parameters};
use crate::model::ConfigKey;
use crate::model::gray_step::GrayStepPlan;

/// The result of a release.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReleaseResult {
    /// ID of the release, if it was committed and the caller requested the ID.
    pub release: Option<u64>,
    /// ID of the proposal that was created from the release.
    pub proposal: Option<u64>,
    /// True if the caller's open proposal already had these changes, so that no new one was opened.
    #[serde(default, rename = "existing", skip_serializing_if = "std::ops::Not::not")]
    pub is_existing: bool,
    /// IDs of additional proposals that were created, because each prompt and skill needs a separate
    /// proposal.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub more_proposals: Vec<u64>,
    /// True if this was a dry run, so nothing was changed.
    pub is_dry_run: bool,
    /// Syntax errors that did not block the release, schedules that it cancels, and problems that would block its
    /// proposal.
    pub warnings: Vec<String>,
}

impl ReleaseResult {
    /// Merges the result of another part of a multi-part release.
    pub fn merge(&mut self, part: ReleaseResult) {
        self.release = self.release.or(part.release);
        match self.proposal {
            None => {
                self.proposal = part.proposal;
                self.is_existing = part.is_existing;
            }
            Some(_) => self.more_proposals.extend(part.proposal),
        }
        self.more_proposals.extend(part.more_proposals);
        self.is_dry_run |= part.is_dry_run;
        self.warnings.extend(part.warnings);
    }
}

/// The result of an undo.
#[derive(Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UndoResult {
    /// IDs of the reverted releases.
    pub undoes: BTreeSet<u64>,
    /// The items that the reverted releases have changed.
    pub changes: Vec<UndoItem>,
    /// Number of Raft log entries that the undo needs. With more than one, the undo is not atomic.
    pub entries: usize,
    /// The release or proposal.
    #[serde(flatten)]
    pub released: ReleaseResult,
}

/// A config version, prompt or skill that the release changed.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UndoItem {
    /// ID of the namespace.
    pub namespace_id: String,
    /// Group of the config, or `prompt`, `skill` or `secret`.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
    /// Name of the gray version; empty for the stable version.
    pub gray_name: String,
    /// Whether the item is a prompt or a skill.
    pub is_resource: bool,
    /// What the undo does to the item.
    pub action: UndoEffect,
}

/// What the undo does to a config version, prompt or skill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum UndoEffect {
    /// Created again.
    Create,
    /// Changed back.
    Change,
    /// Deleted.
    Remove,
    /// Left unchanged, because it was modified after the release, or because applications run a version of an MCP server
    /// or agent that the release has created.
    Keep,
    /// Cannot be reverted, because no history is kept: a deleted version of a prompt or a skill, its draft, labels or
    /// settings.
    Final,
}

/// The result of a step of a gray release.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct GrayStepResult {
    /// The release or proposal.
    #[serde(flatten)]
    pub released: ReleaseResult,
    /// What the step does.
    pub gray: GrayStepPlan,
}

/// A gray version, without its content.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunningGrayRelease {
    /// ID of the namespace.
    pub namespace_id: String,
    /// Name of the group.
    pub group_name: String,
    /// Data ID of the config.
    pub data_id: String,
    /// Name of the gray version.
    pub gray_name: String,
    /// Type of its rule.
    pub gray_type: String,
    /// The clients that it selects, such as `10%`, addresses or labels.
    pub clients: String,
    /// Start of the release, as Unix time in milliseconds.
    pub started_ms: i64,
    /// Number of its present listeners, if they were requested and all nodes have reported theirs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listeners: Option<usize>,
}

/// The result of setting a secret.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretRelease {
    /// Number of the secret's new version; null after a dry run.
    pub version: Option<u64>,
    /// Number of config versions that the release changes.
    pub configs: usize,
    /// The release or proposal.
    #[serde(flatten)]
    pub released: ReleaseResult,
}

/// The base of a running gray version.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GrayBase {
    /// `None` if the base is unknown.
    pub md5: Option<String>,
    /// Whether the gray version can be promoted without reverting a stable change.
    pub is_current: bool,
    /// The content of the base, if the stable version has changed since and the history still contains it.
    pub content: Option<String>,
}

client_parameters! {
    /// Selects the change of a config that a rollback reverts.
    pub struct RollbackParams {
        ..key: ConfigKey,
        /// Selects the change with this time in the audit log or the history. The default is the latest change.
        Optional changed_at_ms "changedAtMs": Text<i64>,
    }

    /// Selects running gray releases.
    pub struct GrayReleaseListParams {
        /// Whether to count the present listeners of each release.
        Optional with_listeners "withListeners": bool,
        /// The namespace. The default is all.
        Optional namespace_id "namespaceId": String,
    }
}
