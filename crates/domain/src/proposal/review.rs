//! What is shown of a proposal to those who decide on it.

use std::fmt::Write as _;

use serde::Serialize;

use super::attributes::{self, AttributeChange, ProposedAttributes};
use super::{Live, Proposal, Proposed};
use crate::ai::resource::{Kind, Resource, Stored};
use crate::ai::skill;
use crate::config::Publish;
use crate::model::Md5;
use crate::syntax::{self, Format};

/// Maximum number of versions of a prompt or a skill whose contents are shown.
const VERSIONS_SHOWN_MAX: usize = 4;
/// Maximum size of the files that are shown of one version of a skill, in bytes. Others are shown by their MD5.
const FILES_SHOWN_BYTES_MAX: usize = 1 << 20;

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
    #[error("the proposal is outdated, and cannot be published: propose it again")]
    Outdated,
    /// It cannot get enough approvals.
    #[error(
        "too few users can approve this proposal: give others the permission to publish it. Accounts that are newer than the \
         proposal cannot approve it, so propose it again after adding one. A user with the role ROLE_EMERGENCY can make the \
         change in an emergency"
    )]
    Nobody,
    /// As [`Warning::Nobody`], for a proposal of rules.
    #[error(
        "too few administrators can approve this proposal. Further ones come from logins of the company. An administrator \
         with the role ROLE_EMERGENCY can lower the rule in an emergency"
    )]
    NoAdministrator,
    /// The rights that it needs at its time end before.
    #[error(
        "whoever has set the time or has approved will lack the rights then: API tokens expire, and roles from the company \
         count for 30 days after a login. Log in again before that time, or set an earlier one"
    )]
    RightsEnd,
    /// It goes on from the proposal with this number.
    #[error(
        "proposal {0} changes the same config at an earlier time: this one is made from its text, and may fail if it does"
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

/// A prompt or a skill as a text, to be compared with that of `other`. It has the contents of the latest version, and of those
/// that differ from `other` or have other labels.
///
/// # Errors
/// That of `content`, which reads a version.
pub fn resource_text<E>(
    kind: Kind,
    resource: &Resource,
    other: Option<&Resource>,
    content: impl Fn(&str) -> Result<Option<bytes::Bytes>, E>,
) -> Result<String, E> {
    // Without `..`, so that a new field cannot be forgotten.
    let Resource {
        revision: _,
        description,
        is_disabled,
        is_public,
        owner,
        tags,
        labels: _,
        versions,
    } = resource;
    let labels = resource.labels_with_latest();
    let mut listing = format!(
        "description: {description:?}\ndisabled: {is_disabled}\npublic: {is_public}\nowner: {owner:?}\ntags: {tags:?}\n\
         labels: {labels:?}\n"
    );
    for one in versions {
        let _infallible = writeln!(
            listing,
            "version {}: {}, MD5 {}",
            one.version,
            one.state.as_str(),
            one.md5
        );
    }
    let other_labels = other.map(Resource::labels_with_latest).unwrap_or_default();
    let differs = |one: &&Stored| {
        let mut own = labels.iter().filter(|(_, version)| **version == one.version);
        own.any(|(label, version)| other_labels.get(label) != Some(version))
            || other.and_then(|other| other.version(&one.version)) != Some(*one)
    };
    let latest = resource.latest();
    let others = versions
        .iter()
        .rev()
        .filter(differs)
        .filter(|one| Some(*one) != latest);
    for one in latest.into_iter().chain(others).take(VERSIONS_SHOWN_MAX) {
        let content = content(&one.version)?.unwrap_or_default();
        let shown = match kind {
            Kind::Prompt => lossy_text(&content),
            Kind::Skill => files_text(&content),
        };
        let _infallible = writeln!(listing, "\ncontent of version {}:\n{shown}", one.version);
    }
    Ok(listing)
}

fn files_text(packed: &[u8]) -> String {
    let files = match skill::unpack(packed) {
        Ok(files) => files,
        Err(error) => return error.to_string(),
    };
    let mut text = String::new();
    for (path, file) in &files {
        let (bytes, mode) = (
            &file.content,
            if file.is_executable { ", executable" } else { "" },
        );
        let _infallible = writeln!(
            text,
            "file {path:?}: {} bytes, MD5 {}{mode}",
            bytes.len(),
            Md5::of(bytes)
        );
        if let Ok(content) = std::str::from_utf8(bytes)
            && text.len() + content.len() <= FILES_SHOWN_BYTES_MAX
        {
            let _infallible = writeln!(text, "{content}");
        }
    }
    text
}
