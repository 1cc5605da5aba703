//! The view of a proposal for its reviewers.

use serde::{Deserialize, Serialize};

use super::attributes::{self, AttributeChange, ProposedAttributes};
use super::prompt_or_skill_view::ResourceView;
use super::{Proposal, ProposedChange, PublishedVersion};
use crate::config::Publish;
use crate::model::ConfigType;

/// A proposal with its approval status, for display.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProposalView {
    /// The stored proposal, without its content.
    #[serde(flatten)]
    pub proposal: Proposal,
    /// Number of required approvals; for a finished proposal, the number received.
    pub needed: u32,
    /// Number of valid approvals. An approval by a user who is no longer allowed to approve the proposal does not count.
    pub given: u32,
    /// The users in `approvals` whose approvals do not count. Empty for a finished proposal.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lapsed_approvals: Vec<String>,
    /// The approver roles that the rules name for an open proposal. If there are none, write permission is enough.
    #[serde(default)]
    pub approver_roles: Vec<String>,
    /// Whether the proposal has the required number of approvals.
    pub is_approved: bool,
    /// Whether a config has changed since the proposal was created. It must then be revised before it can be published.
    pub is_outdated: bool,
}

/// A problem that may block an open proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Warning {
    /// The proposal is outdated and cannot be published as it is.
    #[error("the proposal is outdated and cannot be published: create a new proposal")]
    Outdated,
    /// Too few users can approve the proposal.
    #[error(
        "too few users can approve this proposal: grant more users permission to publish it. Accounts created after \
         the proposal cannot approve it, so create a new proposal after adding a user. In an emergency, a user with \
         the role ROLE_EMERGENCY can make the change"
    )]
    TooFewApprovers,
    /// Like [`Warning::TooFewApprovers`], under a rule that names an approver role.
    #[error(
        "too few users can approve this proposal: assign the approver role to more users with write permission. \
         Accounts created after the proposal cannot approve it, so propose it again after adding a user"
    )]
    TooFewWithRole,
    /// Like [`Warning::TooFewApprovers`], for a proposal that sets approval rules.
    #[error(
        "too few administrators can approve this proposal. Assign the role ROLE_ADMIN to another user, then propose it \
         again. An administrator with the role ROLE_EMERGENCY can relax the rule in an emergency"
    )]
    NoAdministrator,
    /// The permissions of an approver or of the scheduling user expire before the scheduled time.
    #[error(
        "the permissions of an approver or the scheduling user expire before the scheduled time. API tokens expire; \
         SSO and LDAP roles last 30 days after login. Log in again to renew the roles, or schedule an earlier time"
    )]
    PermissionsExpire,
    /// The user or API token that scheduled the proposal is no longer allowed to publish it.
    #[error(
        "the user or API token that scheduled the proposal is no longer allowed to publish it, so it will fail: schedule it again"
    )]
    SchedulerDenied,
    /// A scheduled proposal needs the approval of a user who is no longer allowed to publish it.
    #[error(
        "an approver is no longer allowed to publish the proposal, so it will fail unless another user approves it"
    )]
    ApproverDenied,
    /// The proposal builds on the proposal with this ID.
    #[error(
        "proposal {0} is scheduled to change the same config first: this proposal replaces that content, so include \
         its changes to keep them. This proposal may fail if that one is not published"
    )]
    DependsOn(u64),
    /// The proposal with this ID is published first, and will make a gray step of this proposal outdated.
    #[error(
        "proposal {0} is scheduled to change the same config first, so this gray step will be outdated and fail"
    )]
    OutdatedBy(u64),
    /// This proposal is published first, and will make a gray step of the proposal with this ID outdated.
    #[error(
        "proposal {0} is a gray step that is scheduled after this change, so it will be outdated and fail"
    )]
    Outdates(u64),
    /// The proposal with this ID was written without this change, and is published later.
    #[error("proposal {0} is scheduled to change the same config later, and will replace this change")]
    ReplacedBy(u64),
}

/// Proposed content, together with the currently published content.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProposedContent {
    /// The proposed content; `None` if the config is removed.
    pub content: Option<String>,
    /// Type of the config.
    #[serde(skip_deserializing)]
    pub r#type: Option<&'static str>,
    /// The type from which the service layer computes `syntax_error`; `None` without readable config content.
    #[serde(skip)]
    pub plaintext_type: Option<ConfigType>,
    /// The published content; `None` if there is none.
    pub live: Option<String>,
    /// MD5 of the published content; empty if there is none.
    pub live_md5: String,
    /// The content that the proposal is based on, if it differs from the published content and is still in
    /// the history.
    pub base: Option<String>,
    /// For a gray version that does not exist yet: the stable content, which its clients have now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stable: Option<String>,
    /// The attributes that are published with the content.
    #[serde(skip_deserializing)]
    pub attributes: Option<ProposedAttributes>,
    /// The attributes that would differ from the published ones.
    pub changed_attributes: Vec<AttributeChange>,
    /// Whether the config has changed since the proposal was created.
    pub is_outdated: bool,
    /// The first syntax error in the content, whether or not its namespace checks the syntax.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub syntax_error: Option<String>,
    /// The earlier scheduled change that this one builds on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub earlier: Option<EarlierScheduledChange>,
    /// For a prompt or a skill: `content` as structured data.
    #[serde(skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub resource: Option<ResourceView>,
    /// For a prompt or a skill: `live` as structured data.
    #[serde(skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub live_resource: Option<ResourceView>,
}

/// An earlier scheduled change of the same config.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
pub struct EarlierScheduledChange {
    /// ID of the proposal that contains the earlier change.
    pub id: u64,
    /// The content of the earlier change; `None` for a removal.
    pub content: Option<String>,
}

impl ProposedContent {
    /// Describes the change of a config; without `publish` it is a removal.
    pub fn from_config_change(
        proposed: &ProposedChange,
        publish: Option<&Publish>,
        live: Option<&PublishedVersion>,
    ) -> ProposedContent {
        let content = publish.map(|publish| lossy_text(&publish.content));
        let is_unencrypted = |publish: &&Publish| {
            publish.encrypted_data_key.is_empty() && !proposed.data_id.starts_with("cipher-")
        };
        ProposedContent {
            plaintext_type: publish.filter(is_unencrypted).map(|publish| publish.kind),
            content,
            r#type: publish.map(|publish| publish.kind.as_str()),
            live: live.map(|live| lossy_text(&live.content)),
            live_md5: live.map(|live| live.md5.to_string()).unwrap_or_default(),
            attributes: publish.map(|publish| ProposedAttributes::from_publish(live, publish)),
            changed_attributes: publish
                .map_or_else(Vec::new, |publish| attributes::attribute_changes(live, publish)),
            ..ProposedContent::default()
        }
    }
}

/// Converts content to a string, replacing invalid UTF-8.
pub fn lossy_text(content: &[u8]) -> String {
    String::from_utf8_lossy(content).into_owned()
}
