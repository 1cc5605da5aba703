//! Proposals: changes of configs that others approve before they are published.
//!
//! A proposal is stored beside the configs that it would change. Each change of its texts or of its time gives it a new
//! revision, and approvals count for one revision only. `state` decides everything here while it applies the log, so two
//! people who act at the same moment through different nodes get one result.
//!
//! A [`Rule`] names configs that only change through approved proposals. It holds for everybody, and whatever the way.

mod approval;
mod attributes;
mod ledger;
mod proposed;
pub mod resource;
pub mod review;
mod rules;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

pub use approval::{Approvals, COMPANY_ROLES_MS, People};
pub use attributes::{AttributeChange, ProposedAttributes};
pub use ledger::{ENDED_MAX, KEPT_BYTES_MAX, KEPT_BYTES_OF_AUTHOR_MAX, Ledger, OPEN_MAX, OPEN_OF_AUTHOR_MAX};
pub use proposed::{Live, Proposed};
pub use rules::{AI_GROUPS, EMERGENCY, Outlook, RULES_MAX, Rule, Rules};

/// Maximum number of comments on a proposal.
pub const COMMENTS_MAX: usize = 100;

/// Time after which an outdated proposal is closed, and an ended one gives up its texts, ms. The history keeps versions as long.
pub const KEPT_MS: i64 = 30 * 86_400_000;

/// Fields of feature level 4 are left out while they are not set, so that rows of level 3 keep their bytes.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// What has become of a proposal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// It can be changed, approved and published.
    #[default]
    Open,
    /// It was published.
    Published,
    /// Somebody who may publish it has decided against it.
    Rejected,
    /// The author has withdrawn it, or the server has closed it because it stayed outdated.
    Withdrawn,
}

/// Something that somebody has written about a proposal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Comment {
    /// The user.
    pub user: String,
    /// When, ms since 1970.
    pub at_ms: i64,
    /// The text.
    pub text: String,
}

/// A time at which a proposal is published by itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Time {
    /// The time, ms since 1970.
    pub at_ms: i64,
    /// Whether the rights of whoever sets it are checked then. They are not while the cluster requires no logins.
    pub is_guarded: bool,
}

/// When a proposal is published by itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Schedule {
    /// The time.
    #[serde(flatten)]
    pub time: Time,
    /// Who has set it. This user must be allowed to publish then.
    pub user: String,
    /// Id of that account. From feature level 4 on.
    #[serde(default, skip_serializing_if = "is_default")]
    pub account: Option<u64>,
}

/// A proposal without its texts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Proposal {
    /// Log index of the entry that opened it.
    pub id: u64,
    /// Log index of the entry that has changed its texts or its time last.
    pub revision: u64,
    /// Who has opened it.
    pub author: String,
    /// Why it should be published.
    pub reason: String,
    /// When it was opened, ms since 1970.
    pub opened_ms: i64,
    /// The configs that it changes, or one prompt or skill.
    pub configs: Vec<Proposed>,
    /// The rules that it sets, if it changes no configs.
    pub rules: Option<ProposedRules>,
    /// The rules that there were when it was opened, if it sets rules. It is not published once others were set.
    pub old_rules: Vec<Rule>,
    /// Everybody who has written a part of it.
    pub editors: BTreeSet<String>,
    /// Who has approved this revision.
    pub approvals: BTreeSet<String>,
    /// What was written about it, oldest first.
    pub comments: Vec<Comment>,
    /// When it is published by itself.
    pub schedule: Option<Schedule>,
    /// What has become of it.
    pub phase: Phase,
    /// Who has published, rejected or withdrawn it.
    pub ended_by: String,
    /// When, ms since 1970.
    pub ended_ms: i64,
    /// Why it was not published at its time, or why the server has closed it.
    pub error: String,
    /// Ids of the accounts of its editors. From feature level 4 on, as are the following fields.
    #[serde(skip_serializing_if = "is_default")]
    pub accounts: BTreeMap<String, u64>,
    /// When this revision was made, ms since 1970.
    #[serde(skip_serializing_if = "is_default")]
    pub revised_ms: i64,
    /// Size of the texts that it keeps after its end, in bytes; 0 if it keeps none.
    #[serde(skip_serializing_if = "is_default")]
    pub kept_bytes: u64,
}

/// Rules that a proposal would set. One that lowers rules needs the approvals that they ask for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ProposedRules {
    /// The namespace; `public` for the default one.
    pub namespace_id: String,
    /// All its rules.
    pub rules: Vec<Rule>,
}

/// A change of a proposal. The texts come beside it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "edit")]
pub enum Edit {
    /// Opens a proposal.
    Open {
        /// Why it should be published.
        reason: String,
        /// The rules that it sets, if there are no texts.
        rules: Option<ProposedRules>,
        /// When it is published by itself.
        time: Option<Time>,
        /// The MCP server or agent whose configs it changes. Needs feature level 4.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        subject: Option<String>,
    },
    /// Replaces the texts and the time.
    Revise {
        /// The proposal.
        id: u64,
        /// The revision that the new texts were made from.
        revision: u64,
        /// Why it should be published.
        reason: String,
        /// When it is published by itself. An earlier time is taken back: whoever has set it has not seen these texts.
        time: Option<Time>,
    },
    /// Sets when it is published by itself; `None`: not any more.
    Schedule {
        /// The proposal.
        id: u64,
        /// The revision of the proposal that this is meant for.
        revision: u64,
        /// The time.
        time: Option<Time>,
    },
    /// Approves a revision.
    Approve {
        /// The proposal.
        id: u64,
        /// The revision of the proposal that this is meant for.
        revision: u64,
    },
    /// Decides against it.
    Reject {
        /// The proposal.
        id: u64,
        /// Why.
        text: String,
    },
    /// Takes it back.
    Withdraw {
        /// The proposal.
        id: u64,
    },
    /// Writes something about it.
    Comment {
        /// The proposal.
        id: u64,
        /// The text.
        text: String,
    },
    /// Publishes all of it, or nothing.
    Publish {
        /// The proposal.
        id: u64,
        /// The revision of the proposal that this is meant for.
        revision: u64,
        /// Whether the server does it because the time has come. Then whoever has set the time must be allowed to.
        is_due: bool,
        /// Whether it only removes, so that a nearly full disk accepts it. This is not written to the log.
        #[serde(skip)]
        only_removes: bool,
    },
    /// Notes why it was not published at its time, which it loses.
    Fail {
        /// The proposal.
        id: u64,
        /// The revision of the proposal that this is meant for.
        revision: u64,
        /// The reason.
        why: String,
    },
    /// Ends a proposal that has stayed outdated. Needs feature level 4.
    Close {
        /// The proposal.
        id: u64,
        /// The revision of the proposal that this is meant for.
        revision: u64,
    },
    /// Removes the texts of a proposal that has ended. Needs feature level 4.
    DropTexts {
        /// The proposal.
        id: u64,
    },
    /// Sets the rules of a namespace, unless that needs approvals.
    SetRules(ProposedRules),
}

impl Edit {
    /// Number of the proposal that is changed, and the revision that the change was made for, if it matters.
    pub fn of(&self) -> (Option<u64>, Option<u64>) {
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
            | Edit::Publish { id, revision, .. }
            | Edit::Fail { id, revision, .. } => (Some(id), Some(revision)),
        }
    }
}

/// Who acts, as far as proposals need to know.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Actor<'a> {
    /// Name of the user; empty without a login.
    pub name: &'a str,
    /// Id of the account; `None` below feature level 4.
    pub account: Option<u64>,
    /// Address of the client; empty for the server itself.
    pub address: &'a str,
    /// Whether it is a user who has logged in, and no token, program or server.
    pub is_person: bool,
    /// Log index since which this account has its present password.
    pub since: u64,
    /// Time of the request, ms since 1970.
    pub now_ms: i64,
}

/// Reason why a change of a proposal is refused. Nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum ProposalRefusal {
    /// There is none with this number.
    #[error("proposal not found")]
    Missing,
    /// It was published, rejected or withdrawn.
    #[error("the proposal is already closed")]
    Ended,
    /// Somebody has changed it meanwhile.
    #[error("the proposal has changed since you loaded it: review it again")]
    Superseded,
    /// Tokens, programs and the server itself cannot approve.
    #[error("only a logged-in user can approve a proposal")]
    NoPerson,
    /// Whoever has written a part of it cannot approve it.
    #[error("you cannot approve a proposal that you created or edited: another user must approve it")]
    Own,
    /// The account was created, or got its password, after the proposal was opened.
    #[error("your account or password is newer than the proposal: another user must approve it")]
    TooNew,
    /// It is not approved by enough others.
    #[error("the proposal needs more approvals")]
    NotApproved,
    /// Only who may publish the configs can approve.
    #[error(
        "you do not have write permission for all configs in this proposal: another user must approve it"
    )]
    NoRight,
    /// Whoever has set the time may not publish any more.
    #[error("the user who scheduled this proposal does not have write permission for all of its configs")]
    NotAllowed,
    /// A limit is reached.
    #[error("too many open proposals, or too many comments on this proposal")]
    TooMany,
    /// The author has [`OPEN_OF_AUTHOR_MAX`] open proposals.
    #[error(
        "you have reached the limit of {OPEN_OF_AUTHOR_MAX} open proposals: publish or withdraw some; `rnacos config \
         proposals` lists them"
    )]
    TooManyOwn,
    /// There are [`OPEN_MAX`] open proposals.
    #[error(
        "the limit of {OPEN_MAX} open proposals has been reached: publish, reject or withdraw some; `rnacos config \
         proposals` lists them"
    )]
    TooManyOpen,
}

type Result<T> = std::result::Result<T, ProposalRefusal>;

impl fmt::Display for Proposal {
    /// The first config as in the rows of its own changes, then the number of the proposal.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.configs.first(), &self.rules) {
            (Some(config), _) => config.as_permission(|target| write!(f, "{target} proposal {}", self.id))?,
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
    /// Opens a proposal by the entry with this log index.
    pub fn open(id: u64, reason: String, configs: Vec<Proposed>, who: Actor<'_>) -> Proposal {
        let mut proposal = Proposal {
            id,
            revision: id,
            author: who.name.to_owned(),
            reason,
            opened_ms: who.now_ms,
            configs,
            ..Proposal::default()
        };
        proposal.add_editor(who);
        proposal
    }

    /// When it is published by itself, ms since 1970.
    pub fn due_ms(&self) -> Option<i64> {
        self.schedule.as_ref().map(|schedule| schedule.time.at_ms)
    }

    /// Whether it changes a prompt or a skill.
    pub fn has_resource(&self) -> bool {
        self.configs.iter().any(|one| one.resource_revision.is_some())
    }

    /// Notes who has written a part of it.
    pub fn add_editor(&mut self, who: Actor<'_>) {
        self.editors.insert(who.name.to_owned());
        if let Some(account) = who.account {
            self.accounts.entry(who.name.to_owned()).or_insert(account);
        }
    }

    /// Checks that it can still be changed and, with a revision, that this is its present one.
    ///
    /// # Errors
    /// It is not.
    pub fn check(&self, revision: Option<u64>) -> Result<()> {
        if self.phase != Phase::Open {
            return Err(ProposalRefusal::Ended);
        }
        match revision {
            Some(revision) if revision != self.revision => Err(ProposalRefusal::Superseded),
            _ => Ok(()),
        }
    }

    /// Gives it a new revision, which nobody has approved, and a new time.
    pub fn revise(&mut self, index: u64, time: Option<Time>, who: Actor<'_>) {
        self.revision = index;
        self.approvals.clear();
        self.error.clear();
        self.schedule = time.map(|time| Schedule {
            time,
            user: who.name.to_owned(),
            account: who.account,
        });
        if who.account.is_some() {
            self.revised_ms = who.now_ms;
        }
    }

    /// Approves the present revision. `may_write`: the actor could publish it.
    ///
    /// # Errors
    /// This actor cannot approve it.
    pub fn approve(&mut self, who: Actor<'_>, may_write: bool) -> Result<()> {
        if !who.is_person {
            return Err(ProposalRefusal::NoPerson);
        }
        if !may_write {
            return Err(ProposalRefusal::NoRight);
        }
        if self.editors.contains(who.name) {
            return Err(ProposalRefusal::Own);
        }
        if who.since > self.id {
            return Err(ProposalRefusal::TooNew);
        }
        self.approvals.insert(who.name.to_owned());
        Ok(())
    }

    /// Adds a comment.
    ///
    /// # Errors
    /// There are too many.
    pub fn comment(&mut self, text: String, who: Actor<'_>) -> Result<()> {
        if self.comments.len() >= COMMENTS_MAX {
            return Err(ProposalRefusal::TooMany);
        }
        self.remark(text, who);
        Ok(())
    }

    /// Rejects it. The reason is added to the comments, however many there are.
    pub fn reject(&mut self, text: String, who: Actor<'_>) {
        self.remark(text, who);
        self.end(Phase::Rejected, who);
    }

    fn remark(&mut self, text: String, who: Actor<'_>) {
        self.comments.push(Comment {
            user: who.name.to_owned(),
            at_ms: who.now_ms,
            text,
        });
    }

    /// Ends it because it has stayed outdated.
    pub fn close(&mut self, who: Actor<'_>) {
        self.end(Phase::Withdrawn, who);
        "it was closed: it is outdated, and nobody has changed it for 30 days".clone_into(&mut self.error);
    }

    /// Ends it.
    pub fn end(&mut self, phase: Phase, who: Actor<'_>) {
        self.phase = phase;
        self.schedule = None;
        self.error.clear();
        self.ended_by = who.name.to_owned();
        self.ended_ms = who.now_ms;
    }
}
