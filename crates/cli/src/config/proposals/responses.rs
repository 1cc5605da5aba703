//! The server's descriptions of a proposal.

use serde::Deserialize;

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Proposal {
    pub(super) id: u64,
    pub(super) revision: u64,
    pub(super) author: String,
    pub(super) reason: String,
    pub(super) phase: Option<String>,
    pub(super) warnings: Vec<String>,
    pub(super) schedule_warning: Option<String>,
    pub(super) error: Option<String>,
    pub(super) is_outdated: bool,
    pub(super) is_approved: bool,
    pub(super) is_changed_by_others: Option<bool>,
    #[serde(rename = "given")]
    pub(super) given_approvals: u64,
    #[serde(rename = "needed")]
    pub(super) needed_approvals: u64,
    pub(super) schedule: Option<Schedule>,
    pub(super) rotation: Option<Rotation>,
    pub(super) rules: Option<NamespaceRules>,
    pub(super) old_rules: Option<Vec<ApprovalRule>>,
    pub(super) configs: Vec<ChangedConfig>,
    pub(super) comments: Vec<Comment>,
}

impl Proposal {
    pub(super) fn is_open(&self) -> bool {
        self.phase.as_deref().is_none_or(|phase| phase == "open")
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Schedule {
    pub(super) at_ms: i64,
}

/// The version of a secret that a proposal releases.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Rotation {
    pub(super) namespace_id: String,
    pub(super) name: String,
    pub(super) version: u64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct NamespaceRules {
    pub(super) namespace_id: String,
    pub(super) rules: Vec<ApprovalRule>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ApprovalRule {
    pub(super) group_name: String,
    pub(super) data_id: String,
    pub(super) approvals: u64,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ChangedConfig {
    pub(super) namespace_id: String,
    pub(super) group_name: String,
    pub(super) data_id: String,
    /// Empty for the stable version.
    pub(super) gray_name: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Comment {
    pub(super) user: String,
    pub(super) text: String,
}

/// The versions of one config in a proposal.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct ProposedContent {
    /// `None` for a deletion.
    pub(super) content: Option<String>,
    /// The content on which the proposal was based.
    pub(super) base: Option<String>,
    /// The published content.
    pub(super) live: Option<String>,
    /// For a gray version that does not exist yet: the stable content, against which its diff is shown.
    pub(super) stable: Option<String>,
    pub(super) earlier: Option<EarlierProposal>,
    pub(super) is_outdated: bool,
    pub(super) syntax_error: Option<String>,
    pub(super) changed_attributes: Vec<AttributeChange>,
}

/// A proposal for the same config that is scheduled to be published first.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct EarlierProposal {
    pub(super) id: u64,
    pub(super) content: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct AttributeChange {
    pub(super) name: String,
    pub(super) live: Option<String>,
    pub(super) proposed: Option<String>,
}
