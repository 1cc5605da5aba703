//! Proposals: changes of configs that others look at before they are published (`domain::proposal`).

mod attributes;
mod due;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;

pub use self::attributes::{AttributeChange, ProposedAttributes};
pub use self::due::{Schedules, publish_due};
use super::access::Identity;
use super::log::ReplicatedLog;
use super::outcome::{unexpected, unreadable};
use super::shared::Shared;
use crate::service::caller::Caller;
use domain::config::batch::{Expected, Step, StepChange};
use domain::model::{ConfigKey, Md5, NamespaceId};
use domain::proposal::{
    Approvals, EMERGENCY, Edit, Phase, Proposal, ProposalRefusal, Proposed, ProposedRules, RULES_MAX, Rule,
};
use domain::state::{Command, LEVEL_3, Outcome, ProposalEdit, Reader};
use engine::clock;
use engine::error::{Error, Result};

/// Maximum length of reasons and comments, in bytes.
const TEXT_MAX: usize = 4_096;
/// Maximum length of the patterns in a rule, in bytes.
const PATTERN_MAX: usize = 256;
/// Maximum number of approvals that a rule asks for.
const APPROVALS_MAX: u32 = 10;
/// Time for which [`Proposals::programs`] looks back, ms.
const LOOKED_BACK_MS: i64 = 30 * 86_400_000;
/// Maximum number of audit rows that one question reads.
const ROWS_MAX: usize = 200_000;

/// The proposals of the cluster.
#[derive(Debug)]
pub struct Proposals {
    log: ReplicatedLog,
    state: Arc<Reader>,
    schedules: Arc<Schedules>,
}

/// A text in a proposal, with the one that is published now.
#[derive(Clone, Debug, Serialize)]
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
    /// The text that an outdated proposal was made from, if the history still has it.
    pub base: Option<String>,
    /// What else is published with the text.
    pub attributes: Option<ProposedAttributes>,
    /// The attributes that would differ from the published ones.
    pub changed_attributes: Vec<AttributeChange>,
    /// Whether somebody has changed the config since the proposal was made.
    pub is_outdated: bool,
}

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

impl Proposals {
    /// Creates this part of the services.
    pub fn new(shared: &Shared, schedules: Arc<Schedules>) -> Proposals {
        Proposals {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            schedules,
        }
    }

    /// All proposals, the newest first. Blocks.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn all(&self) -> Result<Vec<ShownProposal>> {
        let (rules, access, now_ms) = (self.state.approval_rules(), self.state.access(), clock::wall_ms());
        let mut found = self.state.proposals().map_err(unreadable)?;
        found.reverse();
        let shown = found.into_iter().map(|proposal| {
            let is_open = proposal.phase == Phase::Open;
            let approvals = if is_open {
                proposal.approvals_at(&rules, &access, now_ms)
            } else {
                // Rules and permissions may have changed since.
                Approvals::of_ended(&proposal)
            };
            let is_changed = |one: &Proposed| self.live_md5(&one.key(), &one.gray_name) != one.old_md5;
            let is_outdated = is_open && proposal.configs.iter().any(is_changed);
            ShownProposal {
                needed: approvals.needed,
                given: approvals.given,
                is_approved: approvals.are_enough(),
                is_outdated,
                proposal,
            }
        });
        Ok(shown.collect())
    }

    /// What is published now.
    fn live(&self, key: &ConfigKey, variant: Option<&str>) -> Option<(Md5, Bytes)> {
        match variant {
            None => {
                let entry = self.state.get(key)?;
                Some((entry.md5, entry.content.clone()))
            }
            Some(name) => {
                let gray = self.state.gray(key, name)?;
                Some((gray.md5, gray.content.clone()))
            }
        }
    }

    fn live_md5(&self, key: &ConfigKey, gray: &str) -> String {
        let variant = Some(gray).filter(|name| !name.is_empty());
        let md5 = self.live(key, variant).map(|(md5, _)| md5);
        md5.map(|md5| md5.to_string()).unwrap_or_default()
    }

    /// A change that does not say what it was made from was made from what is published now.
    fn pin(&self, step: &mut Step) {
        if step.expected == Expected::Anything {
            let live = self.live(step.key(), step.variant());
            step.expected = live.map_or(Expected::Nothing, |(md5, _)| Expected::Content(md5));
        }
    }

    /// A proposal by its number. Blocks.
    ///
    /// # Errors
    /// There is none, or the tables cannot be read.
    pub fn known(&self, id: u64) -> Result<Proposal> {
        let found = self.state.proposal(id).map_err(unreadable)?;
        found.ok_or_else(|| Error::NotFound(ProposalRefusal::Missing.to_string()))
    }

    /// Whether anyone but `user` has changed the texts or the time of a proposal since it was opened. True if the audit log
    /// does not reach back that far. Blocks.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn is_changed_by_others(&self, proposal: &Proposal, user: &str) -> Result<bool> {
        if proposal.revision == proposal.id {
            return Ok(false);
        }
        let (mut is_changed, mut rows) = (true, 0);
        let read = self.state.audit(None, |_, record| {
            rows += 1;
            let is_about_it = proposal_in(&record.target) == Some(proposal.id);
            match &*record.action {
                "proposal.open" if is_about_it => is_changed = false,
                "proposal.change" | "proposal.schedule" if is_about_it && record.user != user => {}
                _ if rows < ROWS_MAX => return ControlFlow::Continue(()),
                _ => {}
            }
            ControlFlow::Break(())
        });
        read.map_err(unreadable)?;
        Ok(is_changed)
    }

    /// The texts of an open proposal, in the order of its configs. Blocks.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn texts(&self, id: u64) -> Result<Vec<ProposedText>> {
        let steps = self.state.proposal_texts(id).map_err(unreadable)?;
        steps.iter().map(|step| self.text(step)).collect()
    }

    fn text(&self, step: &Step) -> Result<ProposedText> {
        let key = step.key();
        let publish = match &step.change {
            StepChange::Publish(publish) => Some(publish),
            StepChange::Remove(_) => None,
        };
        let live = self.live(key, step.variant());
        let live_md5 = live.as_ref().map(|(md5, _)| *md5);
        let base = match step.expected {
            Expected::Content(md5) if live_md5 != Some(md5) => {
                self.state.history_text(key, md5).map_err(unreadable)?
            }
            _ => None,
        };
        Ok(ProposedText {
            content: publish.map(|publish| lossy_text(&publish.content)),
            r#type: publish.map(|publish| publish.kind.as_str()),
            is_outdated: match step.expected {
                Expected::Anything => false,
                Expected::Nothing => live_md5.is_some(),
                Expected::Content(md5) => live_md5 != Some(md5),
            },
            live: live.map(|(_, content)| lossy_text(&content)),
            live_md5: live_md5.map(|md5| md5.to_string()).unwrap_or_default(),
            base: base.map(|content| lossy_text(&content)),
            attributes: publish.map(|publish| ProposedAttributes::of(publish)),
            changed_attributes: publish
                .map_or_else(Vec::new, |publish| attributes::changes(&self.state, publish)),
        })
    }

    /// The rules of a namespace.
    pub fn rules(&self, namespace: &NamespaceId) -> Vec<Rule> {
        self.state.approval_rules().of(namespace).to_vec()
    }

    /// How many others must approve a change of a config.
    pub fn needed(&self, key: &ConfigKey) -> u32 {
        self.state.approval_rules().needed(key)
    }

    /// Whether a client can change configs without an approval in an emergency.
    pub fn may_act_in_emergencies(&self, who: &Identity) -> bool {
        let directory = self.state.access();
        matches!(who, Identity::User(name) if directory.has_role(name, EMERGENCY))
    }

    /// Who has changed configs of a namespace within 30 days without being a user: these programs fail under a rule. Names of
    /// tokens, or addresses of clients without a login, with the numbers of their changes. Blocks.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn programs(&self, namespace: &NamespaceId) -> Result<BTreeMap<String, u64>> {
        let (directory, since_ms) = (self.state.access(), clock::wall_ms() - LOOKED_BACK_MS);
        let (begin, mut found, mut looked_at) =
            (format!("{}:", namespace.as_public_str()), BTreeMap::new(), 0);
        let read = self.state.audit(None, |_, record| {
            looked_at += 1;
            if record.at_ms < since_ms || looked_at > ROWS_MAX {
                return ControlFlow::Break(());
            }
            let is_config = record.action.starts_with("config.") && record.target.starts_with(&begin);
            if is_config && directory.user(&record.user).is_none() {
                let name = if record.user.is_empty() {
                    record.address
                } else {
                    record.user
                };
                *found.entry(name).or_default() += 1;
            }
            ControlFlow::Continue(())
        });
        read.map_err(unreadable)?;
        Ok(found)
    }

    /// Refuses to publish into read-only copies. Other commands name the configs that they change, so the log checks them.
    async fn check_owner(&self, id: u64, caller: &Caller) -> Result<()> {
        let state = Arc::clone(&self.state);
        let known = tokio::task::spawn_blocking(move || state.proposal(id)).await;
        let known = known.map_err(|error| Error::Internal(error.to_string()))?;
        let configs = known.map_err(unreadable)?.map(|proposal| proposal.configs);
        for config in configs.unwrap_or_default() {
            self.log.check_owned_here(caller, &config.key().namespace_id())?;
        }
        Ok(())
    }

    /// Carries out a change of a proposal. Returns its number.
    ///
    /// # Errors
    /// It is refused, or some nodes do not know proposals yet; otherwise as for any write.
    pub async fn edit(&self, caller: &Caller, edit: Edit, mut steps: Vec<Step>) -> Result<u64> {
        steps.iter_mut().for_each(|step| self.pin(step));
        self.log.needs_level(LEVEL_3, "proposals need")?;
        if let Edit::Publish { id, .. } = edit {
            self.check_owner(id, caller).await?;
        }
        let text: &str = match &edit {
            Edit::Open { reason, .. } | Edit::Revise { reason, .. } => reason,
            Edit::Reject { text, .. } | Edit::Comment { text, .. } => text,
            _ => "",
        };
        if text.len() > TEXT_MAX {
            return Err(Error::Invalid(format!("too long text, over {TEXT_MAX}")));
        }
        if let Edit::SetRules(wanted)
        | Edit::Open {
            rules: Some(wanted), ..
        } = &edit
        {
            check_rules(wanted)?;
        }
        let command = Command::Proposal(Box::new(ProposalEdit { edit, steps }));
        match self.log.propose(caller, command).await? {
            Outcome::ProposalDone(id) => Ok(id),
            Outcome::ProposalRefused(ProposalRefusal::Missing) => {
                Err(Error::NotFound(ProposalRefusal::Missing.to_string()))
            }
            Outcome::ProposalRefused(refusal) => Err(Error::Conflict(refusal.to_string())),
            Outcome::BatchRefused { reason, .. } => {
                Err(Error::Conflict(format!("{reason}; nothing was published")))
            }
            other => Err(unexpected(other)),
        }
    }
}

/// Number of the proposal that the target of an audit row names after the first config.
pub(super) fn proposal_in(target: &str) -> Option<u64> {
    let (_, behind) = target.rsplit_once(" proposal ")?;
    behind.split(' ').next()?.parse().ok()
}

fn lossy_text(content: &[u8]) -> String {
    String::from_utf8_lossy(content).into_owned()
}

fn check_rules(wanted: &ProposedRules) -> Result<()> {
    if wanted.rules.len() > RULES_MAX {
        return Err(Error::Invalid(format!("at most {RULES_MAX} rules at once")));
    }
    // Otherwise nobody could ever change the configs, or the rule.
    if wanted.rules.iter().any(|rule| rule.approvals > APPROVALS_MAX) {
        return Err(Error::Invalid(format!(
            "at most {APPROVALS_MAX} others can be asked to approve"
        )));
    }
    let mut patterns = wanted
        .rules
        .iter()
        .flat_map(|rule| [&rule.group_name, &rule.data_id]);
    if patterns.any(|pattern| pattern.len() > PATTERN_MAX) {
        return Err(Error::Invalid(format!("too long text, over {PATTERN_MAX}")));
    }
    Ok(())
}
