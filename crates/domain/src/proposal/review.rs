//! What is shown of a proposal to those who decide on it.

use serde::Serialize;

use super::attributes::{self, AttributeChange, ProposedAttributes};
use super::resource::ShownResource;
use super::{Live, Proposal, Proposed};
use crate::config::Publish;
use crate::syntax::{self, Format};

/// A proposal as it is shown.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ShownProposal {
    /// The proposal.
    #[serde(flatten)]
    pub proposal: Proposal,
    /// How many others must approve; if it has ended, how many have.
    pub needed: u32,
    /// How many have. An approval of somebody who may not publish it any more does not count.
    pub given: u32,
    /// Whether enough of them have.
    pub is_approved: bool,
    /// Whether a config was changed since it was made. Then it cannot be published before it is made anew.
    pub is_outdated: bool,
}

/// Something that stands in the way of an open proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Warning {
    /// It cannot be published as it is.
    #[error("the proposal is outdated and cannot be published: create a new proposal")]
    Outdated,
    /// It cannot get enough approvals.
    #[error(
        "too few users can approve this proposal: grant more users permission to publish it. Accounts that are newer \
         than the proposal cannot approve it, so create a new proposal after adding a user. In an emergency, a user \
         with the role ROLE_EMERGENCY can make the change"
    )]
    Nobody,
    /// As [`Warning::Nobody`], for a proposal of rules.
    #[error(
        "too few administrators can approve this proposal. Assign the role ROLE_ADMIN to another user, then propose it \
         again. An administrator with the role ROLE_EMERGENCY can relax the rule in an emergency"
    )]
    NoAdministrator,
    /// The rights that it needs at its time end before.
    #[error(
        "the permissions of the user who scheduled this proposal, or of an approver, expire before the scheduled \
         time: API tokens expire, and SSO and LDAP roles are valid for 30 days after a login. Log in again before \
         that time, or schedule an earlier time"
    )]
    RightsEnd,
    /// It goes on from the proposal with this number.
    #[error(
        "proposal {0} is scheduled to change the same config earlier: this proposal is based on its content, and may \
         fail if it fails"
    )]
    After(u64),
}

/// A text in a proposal, with the one that is published now.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ProposedText {
    /// `None`: the config is removed.
    pub content: Option<String>,
    /// Type of the config.
    pub r#type: Option<&'static str>,
    /// The published text; `None`: there is none.
    pub live: Option<String>,
    /// MD5 of the published text; empty if there is none.
    pub live_md5: String,
    /// The text that it was made from, if that is not the published one and the history still has it.
    pub base: Option<String>,
    /// What else is published with the text.
    pub attributes: Option<ProposedAttributes>,
    /// The attributes that would differ from the published ones.
    pub changed_attributes: Vec<AttributeChange>,
    /// Whether somebody has changed the config since the proposal was made.
    pub is_outdated: bool,
    /// The first syntax error of the text, whether or not its namespace checks the syntax.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub syntax_error: Option<String>,
    /// The change that is published at an earlier time, and that this one goes on from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub earlier: Option<Earlier>,
    /// For a prompt or a skill: what `content` lists, as data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resource: Option<ShownResource>,
    /// The same for `live`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub live_resource: Option<ShownResource>,
}

/// The change of the same config at an earlier time.
#[derive(Clone, Debug, Serialize)]
pub struct Earlier {
    /// Number of its proposal.
    pub id: u64,
    /// Its text; `None` for a removal.
    pub content: Option<String>,
}

impl ProposedText {
    /// The change of a config; without `publish` it is a removal.
    pub fn of_config(proposed: &Proposed, publish: Option<&Publish>, live: Option<&Live>) -> ProposedText {
        let content = publish.map(|publish| lossy_text(&publish.content));
        let is_plain = |publish: &&Publish| {
            publish.encrypted_data_key.is_empty() && !proposed.data_id.starts_with("cipher-")
        };
        let format = publish
            .filter(is_plain)
            .and_then(|publish| Format::of(publish.kind, &proposed.data_id));
        let checked = format
            .zip(content.as_deref())
            .map(|(format, text)| syntax::check(format, text));
        ProposedText {
            syntax_error: checked.and_then(Result::err).map(|error| error.to_string()),
            content,
            r#type: publish.map(|publish| publish.kind.as_str()),
            live: live.map(|live| lossy_text(&live.content)),
            live_md5: live.map(|live| live.md5.to_string()).unwrap_or_default(),
            attributes: publish.map(ProposedAttributes::of),
            changed_attributes: publish.map_or_else(Vec::new, |publish| attributes::changes(live, publish)),
            ..ProposedText::default()
        }
    }
}

/// A content as a text.
pub fn lossy_text(content: &[u8]) -> String {
    String::from_utf8_lossy(content).into_owned()
}
