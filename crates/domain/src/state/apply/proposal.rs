//! Applying proposals, and refusing changes that need one.

use std::collections::BTreeSet;

use raft::Index;

use super::{ApplyFault, Pending};
use crate::access::{Directory, Edit as AccessEdit};
use crate::config::Authorship;
use crate::config::batch::{Step, StepChange};
use crate::model::{ConfigKey, NamespaceId};
use crate::proposal::{
    Actor, EMERGENCY, ENDED_MAX, Edit, Known, OPEN_MAX, Phase, Proposal, ProposalRefusal, Proposed,
    ProposedRules, Schedule,
};
use crate::state::command::{Author, Command, ProposalEdit, Standing};
use crate::state::outcome::Outcome;
use crate::state::rows::proposal as rows;
use crate::state::{State, audit};

/// Whether a change may be made without an approved proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Approval {
    /// No rule asks for one.
    Needless,
    /// A rule asks for one, but the author acts in an emergency.
    Emergency,
    /// A rule asks for one.
    Missing,
}

impl State {
    /// Whether a command would change what a rule protects. In an emergency it may; the reason then becomes a part of the
    /// history.
    pub(super) fn approval(
        &self,
        pending: &Pending,
        command: &mut Command,
        author: Option<&Author>,
    ) -> Approval {
        if !self.is_covered(command) {
            return Approval::Needless;
        }
        let Some(author) = author else {
            return Approval::Missing;
        };
        let is_emergency = match author.standing {
            // What a followed registry has is copied whatever the rules: its own rules hold there.
            Standing::Follower => return Approval::Needless,
            Standing::Program => false,
            Standing::Person => {
                let has_role = |directory: &Directory| directory.has_role(&author.user, EMERGENCY);
                !author.emergency.is_empty() && self.ask(pending, has_role)
            }
        };
        if !is_emergency {
            return Approval::Missing;
        }
        for authorship in authorships(command) {
            authorship.message = match &*authorship.message {
                "" => emergency(author),
                reason => format!("{}; {reason}", emergency(author)),
            };
        }
        Approval::Emergency
    }

    fn is_covered(&self, command: &Command) -> bool {
        let rules = &self.rules;
        match command {
            Command::ConfigPut(publish) => rules.needed(&publish.key) > 0,
            Command::ConfigRemove(removal) => rules.needed(&removal.key) > 0,
            Command::ConfigRemoveBatch { configs, .. } => {
                configs.iter().any(|(key, _)| rules.needed(key) > 0)
            }
            Command::ConfigBatch(steps) => steps.iter().any(|step| rules.needed(step.key()) > 0),
            Command::NamespaceDelete(id) => rules.guards(id),
            Command::Proposal(edit) => match &edit.edit {
                Edit::SetRules(wanted) => {
                    !rules.are_kept_by(&NamespaceId::new(&wanted.namespace_id), &wanted.rules)
                }
                _ => false,
            },
            _ => false,
        }
    }

    /// Asks users and permissions, including changes made by this range.
    fn ask<Answer>(&self, pending: &Pending, question: impl FnOnce(&Directory) -> Answer) -> Answer {
        match &pending.access {
            Some(access) => question(access),
            None => question(&self.reader.access()),
        }
    }

    pub(super) fn edit_proposal(
        &mut self,
        pending: &mut Pending,
        ProposalEdit { edit, steps }: ProposalEdit,
        author: &Author,
        index: Index,
    ) -> Result<Outcome, ApplyFault> {
        let created = self.ask(pending, |directory| {
            directory.user(&author.user).map(|user| user.created)
        });
        let login = pending.read(rows::LOGINS, author.user.clone().into_bytes())?;
        let who = Actor {
            name: &author.user,
            address: &author.address,
            is_person: author.standing == Standing::Person && created.is_some(),
            since: created.max(login.map(rows::read_index)).unwrap_or_default(),
            now_ms: author.now_ms,
        };
        match edit {
            Edit::Open { reason, rules, time } => {
                let configs = steps.iter().map(proposed).collect();
                let mut proposal = Proposal::open(index.0, reason, configs, who);
                if let Some(wanted) = &rules {
                    let present = self.rules.of(&NamespaceId::new(&wanted.namespace_id));
                    proposal.old_rules = present.to_vec();
                }
                proposal.rules = rules;
                proposal.revise(index.0, time, who);
                self.open_proposal(pending, &proposal, &steps)
            }
            Edit::SetRules(wanted) => self.set_rules(pending, &wanted),
            edit => self.change_proposal(pending, edit, steps, who, index),
        }
    }

    fn change_proposal(
        &mut self,
        pending: &mut Pending,
        edit: Edit,
        steps: Vec<Step>,
        who: Actor<'_>,
        index: Index,
    ) -> Result<Outcome, ApplyFault> {
        let id = edit.of().0.unwrap_or_default();
        let Some(row) = pending.read(rows::PROPOSALS, rows::key(id))? else {
            return Ok(Outcome::ProposalRefused(ProposalRefusal::Missing));
        };
        let mut proposal = rows::read_proposal(row)?;
        let changed = match edit {
            Edit::Publish { revision, is_due, .. } => {
                return self.publish_proposal(pending, proposal, revision, is_due, who, index);
            }
            Edit::Revise { .. } if steps.is_empty() || proposal.rules.is_some() => {
                Err(ProposalRefusal::Superseded)
            }
            Edit::Revise {
                revision,
                reason,
                time,
                ..
            } => proposal.check(Some(revision)).map(|()| {
                proposal.reason = reason;
                proposal.configs = steps.iter().map(proposed).collect();
                proposal.editors.insert(who.name.to_owned());
                proposal.revise(index.0, time, who);
            }),
            Edit::Approve { revision, .. } => {
                let may_write = self.ask(pending, |directory| {
                    proposal.may_be_published_by(who.name, directory, who.now_ms)
                });
                proposal
                    .check(Some(revision))
                    .and_then(|()| proposal.approve(who, may_write))
            }
            edit => change(&mut proposal, edit, who, index),
        };
        if let Err(refusal) = changed {
            return Ok(Outcome::ProposalRefused(refusal));
        }
        if !steps.is_empty() {
            pending.write(rows::TEXTS, rows::key(id), Some(rows::texts(&steps)))?;
        }
        self.keep_proposal(pending, &proposal)?;
        Ok(Outcome::ProposalDone(id))
    }

    fn open_proposal(
        &mut self,
        pending: &mut Pending,
        proposal: &Proposal,
        steps: &[Step],
    ) -> Result<Outcome, ApplyFault> {
        let open = self.proposals.values().filter(|known| **known != Known::Ended);
        if open.count() >= OPEN_MAX {
            return Ok(Outcome::ProposalRefused(ProposalRefusal::TooMany));
        }
        pending.write(rows::TEXTS, rows::key(proposal.id), Some(rows::texts(steps)))?;
        self.keep_proposal(pending, proposal)?;
        Ok(Outcome::ProposalDone(proposal.id))
    }

    /// Stores a proposal. Of those that have ended, the texts are dropped, and the oldest ones are removed.
    fn keep_proposal(&mut self, pending: &mut Pending, proposal: &Proposal) -> Result<(), ApplyFault> {
        let key = rows::key(proposal.id);
        pending.write(rows::PROPOSALS, key.clone(), Some(rows::proposal(proposal)))?;
        self.proposals.insert(proposal.id, proposal.known());
        pending.has_proposed = true;
        if proposal.phase == Phase::Open {
            return Ok(());
        }
        pending.write(rows::TEXTS, key, None)?;
        // The one that has just ended stays, even if it is the oldest: its author wants to read why.
        let mut others = self
            .proposals
            .iter()
            .filter(|(id, known)| **known == Known::Ended && **id != proposal.id);
        let oldest = others.next().map(|(id, _)| *id);
        if let Some(oldest) = oldest.filter(|_| others.count() + 1 >= ENDED_MAX) {
            self.proposals.remove(&oldest);
            pending.write(rows::PROPOSALS, rows::key(oldest), None)?;
        }
        Ok(())
    }

    fn publish_proposal(
        &mut self,
        pending: &mut Pending,
        mut proposal: Proposal,
        revision: u64,
        is_due: bool,
        who: Actor<'_>,
        index: Index,
    ) -> Result<Outcome, ApplyFault> {
        let texts = pending.read(rows::TEXTS, rows::key(proposal.id))?;
        let mut steps = texts.map(rows::read_texts).transpose()?.unwrap_or_default();
        let schedule = proposal.schedule.clone().filter(|_| is_due);
        let checked = proposal.check(Some(revision)).and_then(|()| {
            // A time that was taken back has no schedule.
            if is_due && schedule.is_none() {
                return Err(ProposalRefusal::Superseded);
            }
            if let Some(wanted) = &proposal.rules
                && self.rules.of(&NamespaceId::new(&wanted.namespace_id)) != proposal.old_rules
            {
                return Err(ProposalRefusal::Superseded);
            }
            self.check_approvals(pending, &proposal, schedule.as_ref(), who.now_ms)
        });
        if let Err(refusal) = checked {
            return Ok(Outcome::ProposalRefused(refusal));
        }
        let by = schedule.map_or_else(|| who.name.to_owned(), |schedule| schedule.user);
        let who = Actor { name: &by, ..who };
        let outcome = match &proposal.rules {
            Some(wanted) => self.set_rules(pending, wanted)?,
            None => {
                steps.iter_mut().for_each(|step| sign(step, &proposal, who));
                self.change_together(pending, &steps, index)?
            }
        };
        if matches!(outcome, Outcome::BatchRefused { .. }) {
            return Ok(outcome);
        }
        proposal.end(Phase::Published, who);
        self.keep_proposal(pending, &proposal)?;
        Ok(Outcome::ProposalDone(proposal.id))
    }

    /// Checks that enough others have approved, who still may, and that whoever has set the time may publish now.
    fn check_approvals(
        &self,
        pending: &Pending,
        proposal: &Proposal,
        schedule: Option<&Schedule>,
        now_ms: i64,
    ) -> Result<(), ProposalRefusal> {
        let approvals = self.ask(pending, |directory| {
            proposal.approvals_at(&self.rules, directory, now_ms)
        });
        if !approvals.are_enough() {
            return Err(ProposalRefusal::NotApproved);
        }
        let may_publish = |user: &str| {
            self.ask(pending, |directory| {
                proposal.may_be_published_by(user, directory, now_ms)
            })
        };
        match schedule {
            Some(schedule) if schedule.time.is_guarded && !may_publish(&schedule.user) => {
                Err(ProposalRefusal::NotAllowed)
            }
            _ => Ok(()),
        }
    }

    fn set_rules(&mut self, pending: &mut Pending, wanted: &ProposedRules) -> Result<Outcome, ApplyFault> {
        let namespace = NamespaceId::new(&wanted.namespace_id);
        let row = (!wanted.rules.is_empty()).then(|| rows::rules(&wanted.rules));
        pending.write(rows::RULES, namespace.as_str().as_bytes().to_vec(), row)?;
        self.rules.set(namespace, wanted.rules.clone());
        pending.has_proposed = true;
        Ok(Outcome::ProposalDone(0))
    }
}

/// The reason of a change that nobody has approved.
pub(super) fn emergency(author: &Author) -> String {
    format!("emergency: {}", author.emergency)
}

/// Notes since when an account has its present login: somebody else may use it from then on.
pub(super) fn note_login(pending: &mut Pending, edit: &AccessEdit, index: Index) -> Result<(), ApplyFault> {
    let (user, row) = match edit {
        AccessEdit::SetPassword { user, .. } | AccessEdit::Link { user, .. } => {
            (user, Some(rows::index(index.0)))
        }
        AccessEdit::DeleteUser(user) => (user, None),
        _ => return Ok(()),
    };
    Ok(pending.write(rows::LOGINS, user.as_bytes().to_vec(), row)?)
}

/// Gives an audit row the names and the reason of a proposal.
pub(super) fn name_proposal(
    pending: &mut Pending,
    id: u64,
    record: &mut audit::Record,
) -> Result<(), ApplyFault> {
    if let Some(row) = pending.read(rows::PROPOSALS, rows::key(id))? {
        let proposal = rows::read_proposal(row)?;
        record.target = proposal.to_string();
        record.reason = match (proposal.phase, proposal.comments.last()) {
            (Phase::Rejected, Some(comment)) => comment.text.clone(),
            _ if !proposal.error.is_empty() => proposal.error,
            _ => proposal.reason,
        };
    }
    Ok(())
}

/// All changes that concern only the proposal itself.
fn change(proposal: &mut Proposal, edit: Edit, who: Actor<'_>, index: Index) -> Result<(), ProposalRefusal> {
    match edit {
        Edit::Schedule { revision, time, .. } => {
            proposal.check(Some(revision))?;
            proposal.revise(index.0, time, who);
        }
        Edit::Reject { text, .. } => {
            proposal.check(None)?;
            proposal.reject(text, who);
        }
        Edit::Withdraw { .. } => {
            proposal.check(None)?;
            proposal.end(Phase::Withdrawn, who);
        }
        Edit::Comment { text, .. } => proposal.comment(text, who)?,
        Edit::Fail { revision, why, .. } => {
            proposal.check(Some(revision))?;
            proposal.schedule = None;
            proposal.error = why;
        }
        // Handled by the caller.
        Edit::Open { .. }
        | Edit::Revise { .. }
        | Edit::Approve { .. }
        | Edit::Publish { .. }
        | Edit::SetRules(_) => {}
    }
    Ok(())
}

fn proposed(step: &Step) -> Proposed {
    let key: &ConfigKey = step.key();
    let new_md5 = match &step.change {
        StepChange::Publish(publish) => publish.md5.to_string(),
        StepChange::Remove(_) => String::new(),
    };
    Proposed {
        namespace_id: key.public_namespace().to_owned(),
        group_name: key.group().to_owned(),
        data_id: key.data_id().to_owned(),
        gray_name: step.variant().unwrap_or_default().to_owned(),
        old_md5: match step.expected {
            crate::config::batch::Expected::Content(md5) => md5.to_string(),
            _ => String::new(),
        },
        new_md5,
    }
}

/// Gives a step the time and the author of its publishing, the reason of the proposal, and who has proposed and approved it.
fn sign(step: &mut Step, proposal: &Proposal, who: Actor<'_>) {
    let authorship = step.authorship_mut();
    authorship.now_ms = who.now_ms;
    who.name.clone_into(&mut authorship.user);
    who.address.clone_into(&mut authorship.ip);
    let names = |names: &BTreeSet<String>| names.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
    let proposed = proposal.editors.iter().any(|name| name != who.name);
    let others = [
        proposed.then(|| format!("proposed by {}", names(&proposal.editors))),
        (!proposal.approvals.is_empty()).then(|| format!("approved by {}", names(&proposal.approvals))),
    ];
    let others: Vec<_> = others.into_iter().flatten().collect();
    let reason = match &*others {
        [] => proposal.reason.clone(),
        some => format!("{} ({})", proposal.reason, some.join(", ")),
    };
    authorship.message = match &*authorship.message {
        "" => reason,
        warning => format!("{reason}; {warning}"),
    };
}

fn authorships(command: &mut Command) -> Vec<&mut Authorship> {
    match command {
        Command::ConfigPut(publish) => vec![&mut publish.authorship],
        Command::ConfigRemove(removal) => vec![&mut removal.authorship],
        Command::ConfigRemoveBatch { authorship, .. } => vec![authorship],
        Command::ConfigBatch(steps) => steps.iter_mut().map(Step::authorship_mut).collect(),
        _ => Vec::new(),
    }
}
