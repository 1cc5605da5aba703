//! Proposals: config changes that other users approve before they are published.
//!
//! A proposal is stored next to the configs that it would change. Each change of its content or scheduled time creates
//! a new revision, and approvals are valid for one revision only. `state` makes all these decisions while it applies
//! the log, so concurrent actions through different nodes have a single outcome.
//!
//! A [`Rule`] selects configs that can only be changed through approved proposals. It applies to all users and all
//! APIs.

mod approval;
mod attributes;
mod changes;
pub mod exemptions;
mod gray_steps;
mod index;
mod linked_rules;
mod newer_secrets;
mod outcome;
pub mod prompt_or_skill_view;
mod repetition;
pub mod review;
mod rules;
mod rules_preview;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

pub use crate::config::published_version::PublishedVersion;
pub use approval::{ApprovalContext, Approvals, EXTERNAL_ROLES_TTL_MS, RequiredApprovals};
pub use attributes::{AttributeChange, ProposedAttributes};
pub use changes::ProposedChange;
pub use index::{
    FINISHED_PROPOSALS_MAX, OPEN_PROPOSALS_MAX, OPEN_PROPOSALS_PER_AUTHOR_MAX, ProposalIndex,
    RETAINED_BYTES_MAX, RETAINED_BYTES_PER_AUTHOR_MAX,
};
pub(crate) use repetition::{comparable_resource_write, comparable_steps};
pub use rules::{AI_GROUPS, EMERGENCY_ROLE, RULES_MAX, Rule, Rules};
pub use rules_preview::RulesPreview;

/// Maximum number of comments on a proposal.
pub const COMMENTS_MAX: usize = 100;

/// Time after which an outdated proposal is closed, and the content of a finished one is dropped, in milliseconds. It
/// equals the retention period of the history.
pub const PROPOSAL_RETENTION_MS: i64 = 30 * 86_400_000;

/// Returns whether a value is the default. Fields added in feature level 4 are not serialized while unset, so that rows
/// written at level 3 keep the same bytes.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Status of a proposal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "ProposalPhase")]
#[serde(rename_all = "lowercase")]
pub enum ProposalStatus {
    /// The proposal can be revised, approved and published.
    #[default]
    Open,
    /// The proposal was published.
    Published,
    /// A user with permission to publish the proposal has rejected it.
    Rejected,
    /// The author has withdrawn the proposal, or the server has closed it because it stayed outdated.
    Withdrawn,
}

/// A comment on a proposal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Comment {
    /// Author of the comment.
    pub user: String,
    /// Time of the comment, as Unix time in milliseconds.
    pub at_ms: i64,
    /// Text of the comment.
    pub text: String,
}

/// The scheduled publishing time of a proposal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ScheduledTime {
    /// Unix time in milliseconds.
    pub at_ms: i64,
    /// Whether the scheduling user's permissions are checked at the scheduled time. False while authentication is
    /// disabled.
    pub is_guarded: bool,
}

/// The publishing schedule of a proposal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Schedule {
    /// When the proposal is to be published.
    #[serde(flatten)]
    pub time: ScheduledTime,
    /// The user who scheduled the proposal, and who must have permission to publish it at that time.
    pub user: String,
    /// Account ID of the scheduling user.
    #[serde(default, skip_serializing_if = "is_default")]
    pub account: Option<u64>,
}

/// A proposal without its content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Proposal {
    /// Log index of the entry that opened the proposal.
    pub id: u64,
    /// Log index of the entry that last changed the content or the scheduled time.
    pub revision: u64,
    /// The user who opened the proposal.
    pub author: String,
    /// Reason for the change.
    pub reason: String,
    /// When the proposal was opened, as Unix time in milliseconds.
    pub opened_ms: i64,
    /// The configs that the proposal changes, or one prompt or skill.
    pub configs: Vec<ProposedChange>,
    /// The approval rules that the proposal sets, if it changes no configs.
    pub rules: Option<ProposedRules>,
    /// For a proposal that sets approval rules: the rules in effect when it was opened. The proposal cannot be
    /// published if they have changed since.
    pub old_rules: Vec<Rule>,
    /// All users who have edited the proposal.
    pub editors: BTreeSet<String>,
    /// The users who have approved this revision.
    pub approvals: BTreeSet<String>,
    /// Comments, oldest first.
    pub comments: Vec<Comment>,
    /// The publishing schedule, if any.
    pub schedule: Option<Schedule>,
    /// Status of the proposal.
    pub phase: ProposalStatus,
    /// The user who published, rejected or withdrew the proposal.
    pub ended_by: String,
    /// When the proposal finished, as Unix time in milliseconds.
    pub ended_ms: i64,
    /// Why the scheduled publish failed, or why the server cancelled the schedule or closed the proposal.
    pub error: String,
    /// The account ID of each user who has edited the proposal. This and the following fields are empty in proposals of 0.3.
    #[serde(skip_serializing_if = "is_default")]
    pub accounts: BTreeMap<String, u64>,
    /// When this revision was created, as Unix time in milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub revised_ms: i64,
    /// Size of the content retained after the proposal finished, in bytes; 0 if there is none.
    #[serde(skip_serializing_if = "is_default")]
    pub kept_bytes: u64,
    /// Set if the proposal rotates a secret. It then has no content, and changes the configs that use the secret when
    /// it is published.
    #[serde(skip_serializing_if = "is_default")]
    pub rotation: Option<crate::config::Rotation>,
    /// The warnings that the last editor got about the content. They depend on that user's permissions and on the
    /// values of secrets, so they cannot be computed again for an approver. Responses list them in `warnings`.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(skip)]
    pub author_warnings: Vec<String>,
    /// ID of the release that published the proposal. Stored from feature level 9, and never for approval rules.
    #[serde(skip_serializing_if = "is_default")]
    pub release: Option<u64>,
    /// Whether the changes were published in an emergency. Below feature level 10, the console publishes them
    /// separately, so the phase of such a proposal is `rejected` or `withdrawn`.
    // Stored when the proposal finishes, from feature level 10. Responses always have it.
    #[serde(skip_serializing_if = "is_default")]
    pub is_emergency: Option<bool>,
}

/// The approval rules that a proposal would set. Relaxing rules requires the approvals that the existing rules demand.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProposedRules {
    /// The namespace; `public` for the default one.
    pub namespace_id: String,
    /// All approval rules of the namespace.
    pub rules: Vec<Rule>,
}

/// An operation on a proposal. The content is passed separately.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "edit")]
pub enum Edit {
    /// Opens a proposal.
    Open {
        /// Reason for the change.
        reason: String,
        /// The approval rules to set, for a proposal that changes no configs.
        rules: Option<ProposedRules>,
        /// The scheduled publishing time, if any.
        time: Option<ScheduledTime>,
        /// The MCP server or agent whose configs the proposal changes.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        subject: Option<String>,
        /// The warnings that the author got about the content. Feature level 9.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        warnings: Vec<String>,
    },
    /// Replaces the content and the scheduled time.
    Revise {
        /// ID of the proposal to revise.
        id: u64,
        /// The revision that the new content is based on.
        revision: u64,
        /// Reason for the change.
        reason: String,
        /// The scheduled publishing time. Any previous schedule is cancelled, because the user who set it has not seen
        /// this content.
        time: Option<ScheduledTime>,
        /// The warnings that the author got about the content. Feature level 9.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        warnings: Vec<String>,
    },
    /// Schedules the proposal, or cancels its schedule if `time` is `None`.
    Schedule {
        /// ID of the proposal to schedule.
        id: u64,
        /// The expected revision of the proposal.
        revision: u64,
        /// The scheduled publishing time.
        time: Option<ScheduledTime>,
    },
    /// Approves a revision.
    Approve {
        /// ID of the proposal to approve.
        id: u64,
        /// The expected revision of the proposal.
        revision: u64,
    },
    /// Rejects a proposal.
    Reject {
        /// ID of the proposal to reject.
        id: u64,
        /// Reason for the rejection.
        text: String,
    },
    /// Withdraws a proposal.
    Withdraw {
        /// ID of the proposal to withdraw.
        id: u64,
    },
    /// Adds a comment.
    Comment {
        /// ID of the proposal to comment on.
        id: u64,
        /// Text of the comment.
        text: String,
    },
    /// Publishes all changes of a proposal atomically.
    Publish {
        /// ID of the proposal to publish.
        id: u64,
        /// The expected revision of the proposal.
        revision: u64,
        /// Whether the server is publishing at the scheduled time. The user who scheduled the proposal must then have
        /// permission.
        is_due: bool,
        /// Whether the proposal contains only removals, so that it is accepted on a nearly full disk. This is not
        /// written to the log.
        #[serde(skip)]
        only_removes: bool,
    },
    /// Records why a scheduled publish failed, and cancels the schedule.
    Fail {
        /// ID of the proposal that failed.
        id: u64,
        /// The expected revision of the proposal.
        revision: u64,
        /// The error message of the failed publish.
        why: String,
    },
    /// Cancels the schedule of a proposal, on the condition that it is outdated.
    CancelOutdated {
        /// ID of the scheduled proposal.
        id: u64,
        /// The expected revision of the proposal.
        revision: u64,
        /// The explanation for its author.
        why: String,
    },
    /// Closes a proposal that has stayed outdated.
    Close {
        /// ID of the proposal to close.
        id: u64,
        /// The expected revision of the proposal.
        revision: u64,
    },
    /// Drops the content of a finished proposal.
    DropTexts {
        /// ID of the finished proposal.
        id: u64,
    },
    /// Sets the approval rules of a namespace, unless that requires approvals.
    SetRules(ProposedRules),
}

impl Edit {
    /// ID of the affected proposal, and the expected revision if the edit has one.
    pub fn target_id_and_revision(&self) -> (Option<u64>, Option<u64>) {
        match *self {
            Edit::Open { .. } | Edit::SetRules(_) => (None, None),
            Edit::Reject { id, .. }
            | Edit::Withdraw { id }
            | Edit::Comment { id, .. }
            | Edit::DropTexts { id } => (Some(id), None),
            Edit::Revise { id, revision, .. }
            | Edit::Schedule { id, revision, .. }
            | Edit::Approve { id, revision }
            | Edit::Close { id, revision }
            | Edit::CancelOutdated { id, revision, .. }
            | Edit::Publish { id, revision, .. }
            | Edit::Fail { id, revision, .. } => (Some(id), Some(revision)),
        }
    }
}

/// The caller who performs an operation on a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Actor<'a> {
    /// Name of the user; empty without a login.
    pub name: &'a str,
    /// Account ID; `None` below feature level 4.
    pub account: Option<u64>,
    /// Address of the client; empty for the server itself.
    pub address: &'a str,
    /// Whether the caller is a logged-in user, rather than a token, an application or the server.
    pub is_person: bool,
    /// Log index at which the account's current password was set.
    pub since: u64,
    /// Time of the request, as Unix time in milliseconds.
    pub now_ms: i64,
}

/// Reason why an operation on a proposal is rejected. Nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum ProposalError {
    /// There is no proposal with this ID.
    #[error("proposal not found")]
    Missing,
    /// The proposal was already published, rejected or withdrawn.
    #[error("the proposal is already closed")]
    Ended,
    /// The proposal was revised in the meantime.
    #[error("the proposal has changed since you loaded it: review it again")]
    Superseded,
    /// Tokens, applications and the server itself cannot approve.
    #[error("only a logged-in user can approve a proposal")]
    NotLoggedInUser,
    /// An editor of the proposal cannot approve it.
    #[error("you cannot approve a proposal that you created or edited: another user must approve it")]
    SelfApproval,
    /// The account was created, or got its password, after the proposal was opened.
    #[error("your account or password is newer than the proposal: ask another approver, or submit it again")]
    AccountTooNew,
    /// The proposal does not have enough approvals.
    #[error("the proposal needs more approvals")]
    NotApproved,
    /// Only users with permission to publish the configs can approve.
    #[error(
        "you do not have write permission for all configs in this proposal: another user must approve it"
    )]
    NoWritePermission,
    /// The approval rules name approver roles, and the user has none of them.
    #[error(
        "you do not have the approver role that the approval rule requires: a user with that role must approve it"
    )]
    NoApproverRole,
    /// The user who scheduled the proposal no longer has permission to publish it.
    #[error("the user who scheduled this proposal does not have write permission for all of its configs")]
    NotAllowed,
    /// There are too many open proposals, or too many comments on this proposal.
    #[error("too many open proposals, or too many comments on this proposal")]
    TooMany,
    /// The author has [`OPEN_PROPOSALS_PER_AUTHOR_MAX`] open proposals.
    #[error(
        "you have reached the limit of {OPEN_PROPOSALS_PER_AUTHOR_MAX} open proposals: publish or withdraw some; `rnacos config \
         proposals` lists them"
    )]
    TooManyOwn,
    /// There are [`OPEN_PROPOSALS_MAX`] open proposals.
    #[error(
        "the limit of {OPEN_PROPOSALS_MAX} open proposals has been reached: publish, reject or withdraw some; `rnacos config \
         proposals` lists them"
    )]
    TooManyOpen,
    /// The proposal rotates a secret, but the secret or the configs that use it have changed since it was proposed.
    #[error(
        "the rotation is outdated, because the secret or the configs that use it have changed: set the secret again"
    )]
    RotationOutdated,
    /// The new approval rules would leave a rule of a child stricter than those of its parent.
    #[error(
        "changes in a parent namespace would bypass an approval rule of its child: give the parent the same rule"
    )]
    StricterChild,
}

type Result<T> = std::result::Result<T, ProposalError>;

impl fmt::Display for Proposal {
    /// Formats the audit target of a proposal: its first config, followed by the proposal ID.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.configs.first(), &self.rules) {
            (Some(config), _) => {
                config.with_permission_resource(|target| write!(f, "{target} proposal {}", self.id))?
            }
            (None, Some(rules)) => write!(f, "{} proposal {}", rules.namespace_id, self.id)?,
            (None, None) => write!(f, "proposal {}", self.id)?,
        }
        match self.configs.len() {
            0 | 1 => Ok(()),
            count => write!(f, " and {} more", count - 1),
        }
    }
}

impl Proposal {
    /// Opens a proposal in the log entry with this index.
    pub fn open(id: u64, reason: String, configs: Vec<ProposedChange>, actor: Actor<'_>) -> Proposal {
        let mut proposal = Proposal {
            id,
            revision: id,
            author: actor.name.to_owned(),
            reason,
            opened_ms: actor.now_ms,
            configs,
            ..Proposal::default()
        };
        proposal.add_editor(actor);
        proposal
    }

    /// The scheduled publishing time, as Unix time in milliseconds.
    pub fn scheduled_time_ms(&self) -> Option<i64> {
        self.schedule.as_ref().map(|schedule| schedule.time.at_ms)
    }

    /// Whether the proposal changes a prompt or a skill.
    pub fn changes_ai_resource(&self) -> bool {
        self.configs
            .iter()
            .any(|change| change.resource_revision.is_some())
    }

    /// Records the actor as an editor.
    pub fn add_editor(&mut self, actor: Actor<'_>) {
        self.editors.insert(actor.name.to_owned());
        if let Some(account) = actor.account {
            self.accounts.entry(actor.name.to_owned()).or_insert(account);
        }
    }

    /// Checks that the proposal is still open and, if a revision is given, that it is the current one.
    ///
    /// # Errors
    /// The proposal is finished, or has another revision.
    pub fn ensure_open_at_revision(&self, revision: Option<u64>) -> Result<()> {
        if self.phase != ProposalStatus::Open {
            return Err(ProposalError::Ended);
        }
        match revision {
            Some(revision) if revision != self.revision => Err(ProposalError::Superseded),
            _ => Ok(()),
        }
    }

    /// Starts a new revision without approvals, and sets the scheduled time.
    pub fn revise(&mut self, index: u64, time: Option<ScheduledTime>, actor: Actor<'_>) {
        self.revision = index;
        self.approvals.clear();
        self.error.clear();
        self.schedule = time.map(|time| Schedule {
            time,
            user: actor.name.to_owned(),
            account: actor.account,
        });
        if actor.account.is_some() {
            self.revised_ms = actor.now_ms;
        }
    }

    /// Approves the current revision. `permission` is the result of [`Proposal::check_approver`] for the actor.
    ///
    /// # Errors
    /// This actor cannot approve the proposal.
    pub fn approve(&mut self, actor: Actor<'_>, permission: Result<()>) -> Result<()> {
        if !actor.is_person {
            return Err(ProposalError::NotLoggedInUser);
        }
        permission?;
        if self.editors.contains(actor.name) {
            return Err(ProposalError::SelfApproval);
        }
        if actor.since > self.id {
            return Err(ProposalError::AccountTooNew);
        }
        self.approvals.insert(actor.name.to_owned());
        Ok(())
    }

    /// Adds a comment.
    ///
    /// # Errors
    /// The proposal has too many comments.
    pub fn add_comment(&mut self, text: String, actor: Actor<'_>) -> Result<()> {
        if self.comments.len() >= COMMENTS_MAX {
            return Err(ProposalError::TooMany);
        }
        self.push_comment(text, actor);
        Ok(())
    }

    /// Rejects the proposal. The reason is added as a comment, regardless of the comment limit.
    pub fn reject(&mut self, text: String, actor: Actor<'_>) {
        self.push_comment(text, actor);
        self.finish(ProposalStatus::Rejected, actor);
    }

    fn push_comment(&mut self, text: String, actor: Actor<'_>) {
        self.comments.push(Comment {
            user: actor.name.to_owned(),
            at_ms: actor.now_ms,
            text,
        });
    }

    /// Closes a stale proposal: its configs have changed, and it was not updated in time.
    pub fn close_as_outdated(&mut self, actor: Actor<'_>) {
        self.finish(ProposalStatus::Withdrawn, actor);
        "it was closed: it is outdated, and nobody has changed it for 30 days".clone_into(&mut self.error);
    }

    /// Finishes the proposal with this status.
    pub fn finish(&mut self, phase: ProposalStatus, actor: Actor<'_>) {
        self.phase = phase;
        self.schedule = None;
        self.error.clear();
        self.ended_by = actor.name.to_owned();
        self.ended_ms = actor.now_ms;
    }
}
