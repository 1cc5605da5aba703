//! Proposals and approval rules.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::parameters::{JsonText, Text, client_parameters};
use crate::model::NamespaceId;
use crate::proposal::exemptions::Exemption;
use crate::proposal::review::ProposalView;
use crate::proposal::{Rule, RulesPreview};

/// An entry in the list of proposals.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ListedProposal {
    /// The proposal.
    #[serde(flatten)]
    pub shown: ProposalView,
    /// Whether the caller may write every resource that the proposal changes.
    pub can_publish: bool,
    /// Whether an approval of the caller would be accepted.
    #[serde(default)]
    pub can_approve: bool,
    /// Whether another user has changed the proposal since it was opened. Only set when a single proposal is requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub is_changed_by_others: Option<bool>,
    /// Problems that would block publishing. The author and the approvers also get the warnings that the author got
    /// about the content. Only set when a single proposal is requested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Why the scheduled publish will fail, if a user or API token has lost a permission or will lose it by then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schedule_warning: Option<String>,
}

/// The approval rules of a namespace. All fields except `rules` and `exemptions` are only filled in for administrators.
#[derive(Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ApprovalRulesView {
    /// The approval rules.
    pub rules: Vec<Rule>,
    /// The configs that the rules, or the previewed rules, do not cover because applications write them.
    #[serde(default)]
    pub exemptions: Vec<Exemption>,
    /// Whether the previewed rules relax the stored ones, so that they need approvals themselves.
    #[serde(default)]
    pub relaxes: bool,
    /// Number of recent config changes of each API token or anonymous address.
    pub programs: BTreeMap<String, u64>,
    /// The rules that match no existing config, which may be a typing error.
    #[serde(default, rename = "unmatchedRules", skip_serializing_if = "Vec::is_empty")]
    pub unmatched_rules: Vec<Rule>,
    /// The effects of the rules.
    #[serde(flatten)]
    pub outlook: Option<RulesPreview>,
}

/// A proposal that was opened or updated.
#[derive(Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SavedProposalJson {
    /// ID of the proposal; null in a dry run.
    pub id: Option<u64>,
    /// True if the caller's open proposal already had these changes, so that no new one was opened.
    #[serde(default, rename = "existing", skip_serializing_if = "std::ops::Not::not")]
    pub is_existing: bool,
    /// Problems that would block publishing.
    pub warnings: Vec<String>,
}

client_parameters! {
    /// Selects all proposals, or one.
    pub struct ProposalListParams {
        /// Returns only the change proposal with this ID.
        Optional id "id": Text<u64>,
    }

    /// Selects a proposal.
    pub struct ProposalParams {
        /// The ID of the change proposal.
        Required id "id": u64,
    }

    /// An action on a proposal.
    #[derive(Default)]
    pub struct ProposalActionParams {
        /// The ID of the change proposal.
        Required id "id": u64,
        /// `approve`, `reject`, `withdraw`, `comment`, `schedule` or `publish`.
        Required action "action": String,
        /// The proposal revision that was reviewed. Required for `approve`, `schedule` and `publish`.
        Optional revision "revision": Option<Text<u64>>,
        /// The comment text for the actions `reject` and `comment`.
        Optional text "text": String,
        /// Publish time for `schedule`, as Unix time in milliseconds. Omit it to cancel the schedule.
        Optional at_ms "atMs": Text<i64>,
        /// For `publish`: the reason for bypassing the missing approvals.
        Optional emergency_reason "emergencyReason": String,
    }

    /// Selects the approval rules of a namespace, or rules to preview.
    pub struct ApprovalRulesParams {
        ..namespace: NamespaceId,
        /// Approval rules to preview instead of the current ones.
        Optional rules "rules": Option<JsonText<Vec<Rule>>>,
    }

    /// New approval rules of a namespace.
    pub struct SetApprovalRulesParams {
        ..namespace: NamespaceId,
        /// A JSON array of approval rules.
        Required rules "rules": JsonText<Vec<Rule>>,
        /// The reason for relaxing the rules without a proposal.
        Hidden emergency_reason "emergencyReason": String,
    }
}
