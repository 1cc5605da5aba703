//! Applies proposals, and rejects changes that require one.

use std::sync::Arc;

use bytes::Bytes;
use raft::Index;

use super::{ApplyError, PendingChanges};
use crate::access::{Directory, DirectoryEdit as AccessEdit};
use crate::config::batch::{
    BatchStep, BatchStepError, BatchStepOperation, BatchStepPrecondition, StoredConfigVersions,
};
use crate::config::provenance::ChangeSource;
use crate::config::{
    Approval, Authorship, EMERGENCY_PREFIX, GrayVersions, Publish, Rotation, VersionSelector,
};
use crate::model::{ConfigKey, Md5, NamespaceId};
use crate::namespace::Links;
use crate::proposal::exemptions::{changes_application_data, is_ordinary_config_in_agent_group};
use crate::proposal::{
    Actor, ApprovalContext, EMERGENCY_ROLE, Edit, Proposal, ProposalError, ProposalStatus, ProposedChange,
    ProposedRules, PublishedVersion, Rules,
};
use crate::state::command::{Author, AuthorType, Command, ProposalEdit};
use crate::state::outcome::Outcome;
use crate::state::row_codec::proposal as rows;
use crate::state::{Feature, State, audit};

/// Whether a change is allowed without an approved proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ApprovalRequirement {
    /// No approval rule applies to the change.
    NotRequired,
    /// A rule requires approval, but the author declared an emergency.
    Emergency,
    /// A rule requires approval, which is missing.
    Missing,
}

/// The changes that a revision gives to a proposal. Other edits have none.
struct RevisedChanges {
    configs: Vec<ProposedChange>,
    /// The encoded row for the table of proposal contents.
    contents: Bytes,
    rotation: Option<Rotation>,
}

impl Rules {
    /// Whether a command would change an object that is protected by an approval rule. `read_versions` returns the
    /// stored versions of a config, and `read_links` the links between namespaces.
    pub fn command_requires_approval(
        &self,
        command: &Command,
        read_versions: impl Fn(&ConfigKey) -> StoredConfigVersions,
        read_links: impl FnOnce() -> Arc<Links>,
    ) -> bool {
        let is_covered = |key: &ConfigKey, publish: Option<&Publish>| {
            let is_application_data = || changes_application_data(key, publish, || read_versions(key));
            self.required_approvals(key, is_application_data) > 0
        };
        match command {
            Command::ConfigPut(publish) => is_covered(&publish.key, Some(publish)),
            Command::ConfigRemove(removal) => is_covered(&removal.key, None),
            Command::ConfigRemoveBatch { configs, .. } => {
                configs.iter().any(|(key, _)| is_covered(key, None))
            }
            Command::ConfigBatch(steps) => steps.iter().any(|step| is_covered(step.key(), step.as_publish())),
            Command::Resource(resource_write) => !self.covering_resource(&resource_write.key).is_empty(),
            Command::NamespaceDelete(id) => self.namespace_requires_approval(id),
            Command::NamespaceLink { id, link } => {
                self.link_requires_approval(&read_links(), id, link.as_ref())
            }
            Command::Proposal(edit) => match &edit.edit {
                Edit::SetRules(proposed_rules) => !self.is_at_least_as_strict(
                    &NamespaceId::new(&proposed_rules.namespace_id),
                    &proposed_rules.rules,
                ),
                _ => false,
            },
            _ => false,
        }
    }
}

impl State {
    /// Checks whether a command requires approval. An emergency bypasses the rules, and its reason is recorded in the
    /// history.
    pub(super) fn check_approval(
        &self,
        pending: &PendingChanges,
        command: &mut Command,
        author: Option<&Author>,
    ) -> ApprovalRequirement {
        let read_versions = |key: &ConfigKey| self.current_config_versions(pending, key);
        let read_links = || self.current_links(pending);
        if !self
            .rules
            .command_requires_approval(command, read_versions, read_links)
        {
            return ApprovalRequirement::NotRequired;
        }
        let Some(author) = author else {
            return ApprovalRequirement::Missing;
        };
        // Changes synced from a remote registry bypass the approval rules, because that registry enforces its own.
        if author.author_type == AuthorType::SyncWorker {
            return ApprovalRequirement::NotRequired;
        }
        if !self.is_valid_emergency(pending, author) {
            return ApprovalRequirement::Missing;
        }
        for authorship in command_authorships_mut(command) {
            authorship.message = emergency_message(author, &authorship.message);
        }
        ApprovalRequirement::Emergency
    }

    /// Whether the author has declared an emergency, and has the role for it.
    fn is_valid_emergency(&self, pending: &PendingChanges, author: &Author) -> bool {
        let has_role = |directory: &Directory| directory.has_role(&author.user, EMERGENCY_ROLE);
        author.author_type == AuthorType::Person
            && !author.emergency.is_empty()
            && self.with_user_directory(pending, has_role)
    }

    /// Queries users and permissions, including changes made by the log entries being applied.
    fn with_user_directory<T>(&self, pending: &PendingChanges, query: impl FnOnce(&Directory) -> T) -> T {
        match &pending.access {
            Some(access) => query(access),
            None => query(&self.reader.access_directory()),
        }
    }

    /// Queries users and permissions for the checks of a proposal, including changes made by the log entries being
    /// applied.
    fn with_approval_context<T>(
        &self,
        pending: &PendingChanges,
        now_ms: i64,
        query: impl FnOnce(ApprovalContext<'_>) -> T,
    ) -> T {
        let has_account_ids = Feature::ProposalChecks.is_enabled_at_level(self.level);
        self.with_user_directory(pending, |directory| {
            query(ApprovalContext {
                directory,
                now_ms,
                has_account_ids,
            })
        })
    }

    pub(super) fn apply_proposal_command(
        &mut self,
        pending: &mut PendingChanges,
        edit: ProposalEdit,
        author: &Author,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let (created, account) = self.with_approval_context(pending, author.now_ms, |context| {
            let user = context.directory.user(&author.user);
            (user.map(|user| user.created), context.account_id(&author.user))
        });
        let credential_change_row =
            pending.read(rows::CREDENTIAL_CHANGE_INDEXES, author.user.clone().into_bytes())?;
        let actor = Actor {
            name: &author.user,
            account,
            address: &author.address,
            is_person: author.author_type == AuthorType::Person && created.is_some(),
            since: created
                .max(credential_change_row.map(rows::read_credential_change_index))
                .unwrap_or_default(),
            now_ms: author.now_ms,
        };
        let mut configs = self.reader.proposed_changes(&edit);
        if Feature::ProposalChecks.is_enabled_at_level(self.level) && edit.resource.is_none() {
            for change in &mut configs {
                change.old_attributes = self.attributes_md5(pending, change);
            }
        }
        let ProposalEdit {
            edit,
            mut steps,
            resource,
            rotation,
        } = edit;
        // The proposal takes over this precondition, because an earlier scheduled proposal can change its base.
        for (change, step) in configs.iter_mut().zip(&mut steps) {
            if let Some(digest) = step.expected_attributes.take() {
                change.old_attributes = digest.to_string();
            }
        }
        let contents = rows::encode_contents(&steps, resource.as_deref());
        let Edit::Open {
            reason,
            rules,
            time,
            warnings,
            ..
        } = edit
        else {
            return match edit {
                Edit::SetRules(proposed_rules) => self.set_rules(pending, &proposed_rules),
                edit => self.update_existing_proposal(
                    pending,
                    edit,
                    RevisedChanges {
                        configs,
                        contents,
                        rotation,
                    },
                    actor,
                    index,
                ),
            };
        };
        let mut proposal = Proposal::open(index.0, reason, configs, actor);
        if let Some(mut proposed_rules) = rules {
            let namespace = NamespaceId::new(&proposed_rules.namespace_id);
            proposal.old_rules = self.rules.for_namespace(&namespace).to_vec();
            proposed_rules.rules = self.rules.with_stored_roles(&namespace, &proposed_rules.rules);
            proposal.rules = Some(proposed_rules);
        }
        proposal.author_warnings = warnings;
        proposal.rotation = rotation;
        proposal.revise(index.0, time, actor);
        self.open_proposal(pending, &proposal, contents, actor)
    }

    /// Stores a new proposal, unless its author has an open one with the same changes.
    fn open_proposal(
        &mut self,
        pending: &mut PendingChanges,
        proposal: &Proposal,
        contents: Bytes,
        actor: Actor<'_>,
    ) -> Result<Outcome, ApplyError> {
        if Feature::RepeatedProposals.is_enabled_at_level(self.level)
            && let Some(id) = self.reader.find_repeated_proposal(proposal, &contents, actor)?
        {
            return Ok(Outcome::ProposalFound(id));
        }
        if let Err(rejection) = self
            .proposals
            .check_open_proposal_limit(actor.name, actor.account)
        {
            return Ok(Outcome::ProposalRefused(rejection));
        }

        pending.write(rows::PROPOSAL_CONTENTS, rows::key(proposal.id), Some(contents))?;
        self.write_proposal(pending, proposal)?;
        Ok(Outcome::ProposalDone(proposal.id))
    }

    /// Returns the current version of the config that a change targets, including changes made by the log entries being
    /// applied.
    fn current_version(
        &self,
        pending: &PendingChanges,
        proposed: &ProposedChange,
    ) -> Option<PublishedVersion> {
        PublishedVersion::from_stored_versions(
            &self.current_config_versions(pending, &proposed.key()),
            &proposed.gray_name,
        )
    }

    fn attributes_md5(&self, pending: &PendingChanges, proposed: &ProposedChange) -> String {
        let live = self.current_version(pending, proposed);
        live.map(|live| live.attributes_md5()).unwrap_or_default()
    }

    fn update_existing_proposal(
        &mut self,
        pending: &mut PendingChanges,
        edit: Edit,
        RevisedChanges {
            configs,
            contents,
            rotation,
        }: RevisedChanges,
        actor: Actor<'_>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let id = edit.target_id_and_revision().0.unwrap_or_default();
        let Some(mut proposal) = read_proposal(pending, id)? else {
            return Ok(Outcome::ProposalRefused(ProposalError::Missing));
        };
        let due_ms = proposal.scheduled_time_ms();
        let was_open = proposal.phase == ProposalStatus::Open;
        let has_contents = !configs.is_empty();
        // Save the scheduled changes before the edit, because later proposals are based on them. Revising a proposal
        // requires only read permission, so a revision must not affect those later proposals.
        let scheduled_changes = proposal.scheduled_contents().to_vec();
        let edit_result = match edit {
            Edit::Publish { revision, is_due, .. } => {
                match self.publish_proposal(pending, &mut proposal, revision, is_due, actor, index)? {
                    Some(rejected) => return Ok(rejected),
                    None => Ok(()),
                }
            }
            Edit::DropTexts { .. } if !was_open => {
                self.drop_proposal_contents(pending, id)?;
                return Ok(Outcome::ProposalDone(id));
            }
            // The proposer may have read the proposal while an earlier one was being published, so check it again.
            Edit::CancelOutdated { .. } if !self.reader.is_outdated_schedule(&proposal, actor.now_ms)? => {
                Err(ProposalError::Superseded)
            }
            Edit::Revise { .. } if !has_contents || proposal.rules.is_some() => {
                Err(ProposalError::Superseded)
            }
            Edit::Revise {
                revision,
                reason,
                time,
                warnings,
                ..
            } => proposal.ensure_open_at_revision(Some(revision)).map(|()| {
                proposal.reason = reason;
                proposal.author_warnings = warnings;
                proposal.configs = configs;
                proposal.rotation = rotation;
                proposal.add_editor(actor);
                proposal.revise(index.0, time, actor);
            }),
            Edit::Approve { revision, .. } => {
                let permission = self.with_approval_context(pending, actor.now_ms, |context| {
                    let required = proposal.required_approvals(&self.rules, context);
                    proposal.check_approver(actor.name, &required, context)
                });
                proposal
                    .ensure_open_at_revision(Some(revision))
                    .and_then(|()| proposal.approve(actor, permission))
            }
            edit => apply_proposal_edit(&mut proposal, edit, actor, index),
        };
        if let Err(rejection) = edit_result {
            return Ok(Outcome::ProposalRefused(rejection));
        }
        if has_contents {
            pending.write(rows::PROPOSAL_CONTENTS, rows::key(id), Some(contents))?;
        }
        self.store_proposal(pending, &mut proposal, was_open)?;
        let rebases_later = match proposal.schedule {
            None => Feature::ProposalChecks.is_enabled_at_level(self.level),
            Some(_) => Feature::GrayBases.is_enabled_at_level(self.level),
        };
        if let Some(due_ms) = due_ms.filter(|_| rebases_later) {
            proposal.configs = scheduled_changes;
            if has_contents {
                // Later proposals contain the replaced revision, which will never be published.
                proposal.schedule = None;
            }
            self.rebase_later_proposals(pending, &proposal, due_ms)?;
        }
        Ok(Outcome::ProposalDone(id))
    }

    pub(super) fn write_proposal(
        &mut self,
        pending: &mut PendingChanges,
        proposal: &Proposal,
    ) -> Result<(), ApplyError> {
        pending.write(
            rows::PROPOSALS,
            rows::key(proposal.id),
            Some(rows::encode_proposal(proposal)),
        )?;
        self.proposals.record_proposal(proposal);
        pending.proposals_changed = true;
        Ok(())
    }

    /// Stores a proposal. If it has ended, an older proposal may be evicted to make space, and below feature level 4
    /// the contents of this proposal are dropped.
    fn store_proposal(
        &mut self,
        pending: &mut PendingChanges,
        proposal: &mut Proposal,
        was_open: bool,
    ) -> Result<(), ApplyError> {
        let key = rows::key(proposal.id);
        let has_proposal_checks = Feature::ProposalChecks.is_enabled_at_level(self.level);
        if proposal.phase == ProposalStatus::Open {
            return self.write_proposal(pending, proposal);
        }
        if was_open && Feature::AuditFacts.is_enabled_at_level(self.level) {
            proposal.is_emergency.get_or_insert(false);
        }
        if has_proposal_checks && was_open {
            let contents = pending.read(rows::PROPOSAL_CONTENTS, key.clone())?;
            proposal.kept_bytes = contents.map_or(0, |contents| contents.len() as u64);
        }
        self.write_proposal(pending, proposal)?;
        if proposal.kept_bytes == 0 {
            pending.write(rows::PROPOSAL_CONTENTS, key, None)?;
        }
        if let Some(evicted_id) = self.proposals.next_to_evict(proposal.id, has_proposal_checks) {
            if has_proposal_checks {
                pending.write(rows::PROPOSAL_CONTENTS, rows::key(evicted_id), None)?;
            }
            self.proposals.remove(evicted_id);
            pending.write(rows::PROPOSALS, rows::key(evicted_id), None)?;
        }
        while let Some(evicted_id) = self.proposals.next_content_to_drop(proposal.id) {
            self.drop_proposal_contents(pending, evicted_id)?;
        }
        Ok(())
    }

    fn drop_proposal_contents(&mut self, pending: &mut PendingChanges, id: u64) -> Result<(), ApplyError> {
        pending.write(rows::PROPOSAL_CONTENTS, rows::key(id), None)?;
        let Some(mut proposal) = read_proposal(pending, id)? else {
            self.proposals.remove(id);
            return Ok(());
        };
        proposal.kept_bytes = 0;
        self.write_proposal(pending, &proposal)
    }

    /// Called when the proposal `earlier` may have lost or postponed its schedule. Rebases the proposals for the same
    /// configs that it no longer precedes onto its contents: they can be published if `earlier` was published, and are
    /// outdated otherwise. If it was not published, proposals last revised before it was opened are left unchanged.
    fn rebase_later_proposals(
        &mut self,
        pending: &mut PendingChanges,
        earlier: &Proposal,
        due_ms: i64,
    ) -> Result<(), ApplyError> {
        let scheduled = self.proposals.scheduled_proposals().into_iter();
        let new_position = earlier.scheduled_time_ms().map(|new_ms| (new_ms, earlier.id));
        let is_overtaking = |later: &(i64, u64)| {
            (due_ms, earlier.id) < *later && new_position.is_none_or(|position| *later < position)
        };
        for (_, id) in scheduled.filter(is_overtaking) {
            let Some(mut later) = read_proposal(pending, id)? else {
                continue;
            };
            let is_published = earlier.phase == ProposalStatus::Published;
            let has_gray_bases = Feature::GrayBases.is_enabled_at_level(self.level);
            let is_changed = later.rebase_onto(earlier, has_gray_bases, |change, earlier_change| {
                if is_published {
                    change.old_attributes = self.attributes_md5(pending, earlier_change);
                } else if Feature::RotationIntents.is_enabled_at_level(self.level) {
                    change.exclude_unknown_attributes();
                }
            });
            if is_changed {
                self.write_proposal(pending, &later)?;
            }
        }
        Ok(())
    }

    /// Publishes and closes a proposal, or returns the reason why nothing was changed.
    fn publish_proposal(
        &mut self,
        pending: &mut PendingChanges,
        proposal: &mut Proposal,
        revision: u64,
        is_due: bool,
        actor: Actor<'_>,
        index: Index,
    ) -> Result<Option<Outcome>, ApplyError> {
        let check = proposal
            .ensure_open_at_revision(Some(revision))
            .and_then(|()| self.check_proposal_publishable(pending, proposal, is_due, actor.now_ms));
        let has_audit_facts = Feature::AuditFacts.is_enabled_at_level(self.level);
        let is_emergency = match check {
            Ok(()) => false,
            Err(ProposalError::NotApproved)
                if has_audit_facts && self.is_valid_emergency(pending, &pending.author) =>
            {
                true
            }
            Err(rejection) => return Ok(Some(Outcome::ProposalRefused(rejection))),
        };

        let schedule = proposal.schedule.clone().filter(|_| is_due);
        let publisher = schedule.map_or_else(|| actor.name.to_owned(), |schedule| schedule.user);
        let actor = Actor {
            name: &publisher,
            ..actor
        };
        pending.author.user.clone_from(&publisher);
        pending.approval = Approval {
            is_emergency,
            ..proposal.approval_for_publisher(&publisher)
        };

        let contents = pending
            .read(rows::PROPOSAL_CONTENTS, rows::key(proposal.id))?
            .unwrap_or_default();
        let outcome = match &proposal.rules {
            Some(proposed_rules) if has_audit_facts => {
                let edit = ProposalEdit::from(Edit::SetRules(proposed_rules.clone()));
                let author = pending.author.clone();
                self.execute_and_audit(pending, Command::Proposal(Box::new(edit)), Some(author), index)?
            }
            Some(proposed_rules) => self.set_rules(pending, proposed_rules)?,
            None if proposal.rotation.is_some() => {
                self.publish_rotation(pending, proposal, is_due, actor, index)?
            }
            None if proposal.changes_ai_resource() => {
                let author = Author {
                    now_ms: actor.now_ms,
                    user: publisher.clone(),
                    address: actor.address.to_owned(),
                    reason: proposal.reason.clone(),
                    ..Author::default()
                };
                let resource_write = super::prompts_and_skills::with_publish_time(
                    pending,
                    rows::read_resource(contents)?,
                    actor.now_ms,
                )?;
                let resource_write = Command::Resource(Box::new(resource_write));
                self.execute_and_audit(pending, resource_write, Some(author), index)?
            }
            None => self.publish_proposed_configs(
                pending,
                proposal,
                rows::read_contents(contents)?,
                actor,
                index,
            )?,
        };
        if matches!(
            outcome,
            Outcome::BatchRefused { .. } | Outcome::ResourceRefused | Outcome::ProposalRefused(_)
        ) {
            return Ok(Some(outcome));
        }
        if Feature::RepeatedProposals.is_enabled_at_level(self.level) && proposal.rules.is_none() {
            proposal.release = Some(pending.release);
        }
        proposal.is_emergency = is_emergency.then_some(true);
        proposal.finish(ProposalStatus::Published, actor);
        Ok(None)
    }

    fn publish_rotation(
        &mut self,
        pending: &mut PendingChanges,
        proposal: &mut Proposal,
        is_due: bool,
        actor: Actor<'_>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        let (Some(rotation), false) = (
            proposal.rotation.clone(),
            self.reader.is_rotation_outdated(proposal, actor.now_ms)?,
        ) else {
            return Ok(Outcome::ProposalRefused(ProposalError::RotationOutdated));
        };
        let mut steps = self.reader.rotation_steps(&rotation, &Authorship::default());
        proposal.configs = steps.iter().map(ProposedChange::from_batch_step).collect();
        if is_due
            && !self.with_approval_context(pending, actor.now_ms, |context| {
                proposal.is_scheduling_user_authorized(context)
            })
        {
            return Ok(Outcome::ProposalRefused(ProposalError::NotAllowed));
        }
        for step in &mut steps {
            add_proposal_details_to_step(pending, step, proposal, actor);
        }
        let outcome = self.apply_config_batch(pending, steps, index)?;
        if let Outcome::ConfigsChanged(_) = outcome {
            self.set_released_version(pending, rotation.secret(), rotation.version)?;
            proposal.rotation = Some(Rotation {
                release: Some(index.0),
                ..rotation
            });
        }
        Ok(outcome)
    }

    fn publish_proposed_configs(
        &mut self,
        pending: &mut PendingChanges,
        proposal: &Proposal,
        mut steps: Vec<BatchStep>,
        actor: Actor<'_>,
        index: Index,
    ) -> Result<Outcome, ApplyError> {
        for (position, (step, proposed)) in (0..).zip(steps.iter_mut().zip(&proposal.configs)) {
            if !proposed.base_attributes_match(self.current_version(pending, proposed).as_ref())
                || self.reader.deletes_newer_gray_version(
                    &self.reader.all_versions(step.key()),
                    proposal,
                    proposed,
                )
                || (Feature::NewerSecrets.is_enabled_at_level(self.level)
                    && proposal.refers_to_newer_secret(step, &self.secrets))
                || (step.authorship().source == ChangeSource::Push
                    && self.reader.is_outdated_push(proposal, proposed)?)
                || self.reader.hides_newer_inherited_config(proposal, proposed)?
            {
                let reason = BatchStepError::PreconditionFailed;
                return Ok(Outcome::BatchRefused { position, reason });
            }
            // The proposal of an agent is exempt from wildcard rules, so it must not replace a config that they cover.
            if Feature::ApplicationData.is_enabled_at_level(self.level)
                && proposed.subject.is_some()
                && is_ordinary_config_in_agent_group(
                    step.key(),
                    &self.current_config_versions(pending, step.key()),
                )
                && self.rules.required_approvals(step.key(), || false) > 0
            {
                let reason = BatchStepError::PreconditionFailed;
                return Ok(Outcome::BatchRefused { position, reason });
            }
            if Feature::GrayBases.is_enabled_at_level(self.level) {
                let stored = self.current_config_versions(pending, step.key());
                if proposal.misses_stable_change(proposed, &stored)
                    || proposal.was_rebased_onto_other_content(proposed, step)
                {
                    let reason = BatchStepError::PreconditionFailed;
                    return Ok(Outcome::BatchRefused { position, reason });
                }
                if proposed.after != 0 {
                    keep_selected_clients(step, &stored.grays);
                }
            }
            if proposed.after != 0 {
                step.expected = Md5::from_hex(&proposed.old_md5)
                    .map_or(BatchStepPrecondition::Absent, BatchStepPrecondition::Content);
            }
            add_proposal_details_to_step(pending, step, proposal, actor);
        }
        self.apply_config_batch(pending, steps, index)
    }

    /// Checks that the proposal has enough approvals from other users who are still eligible, and that the user who
    /// scheduled it may still publish.
    fn check_proposal_publishable(
        &self,
        pending: &PendingChanges,
        proposal: &Proposal,
        is_due: bool,
        now_ms: i64,
    ) -> Result<(), ProposalError> {
        let are_rules_changed = |proposed_rules: &ProposedRules| {
            self.rules
                .for_namespace(&NamespaceId::new(&proposed_rules.namespace_id))
                != proposal.old_rules
        };
        // Reject a scheduled publish if the schedule has been cancelled, and a rule change if the rules have changed.
        if is_due && proposal.schedule.is_none() || proposal.rules.as_ref().is_some_and(are_rules_changed) {
            return Err(ProposalError::Superseded);
        }
        self.with_approval_context(pending, now_ms, |context| {
            if !proposal
                .current_approvals(&self.rules, context)
                .meets_required_count()
            {
                return Err(ProposalError::NotApproved);
            }
            if is_due && !proposal.is_scheduling_user_authorized(context) {
                Err(ProposalError::NotAllowed)
            } else {
                Ok(())
            }
        })
    }

    fn set_rules(
        &mut self,
        pending: &mut PendingChanges,
        proposed_rules: &ProposedRules,
    ) -> Result<Outcome, ApplyError> {
        let namespace = NamespaceId::new(&proposed_rules.namespace_id);
        let completed = self.rules.with_stored_roles(&namespace, &proposed_rules.rules);
        let stored = completed
            .iter()
            .map(|rule| rule.to_stored_form(Feature::AiProposals.is_enabled_at_level(self.level)));
        let stored: Vec<_> = stored.collect();
        let links = self.current_links(pending);
        if self
            .rules
            .find_stricter_child(&links, &namespace, &stored)
            .is_some()
        {
            return Ok(Outcome::ProposalRefused(ProposalError::StricterChild));
        }

        let row = (!stored.is_empty()).then(|| rows::encode_rules(&stored));
        pending.write(rows::APPROVAL_RULES, namespace.as_str().as_bytes().to_vec(), row)?;
        self.rules.set(namespace, stored);
        pending.proposals_changed = true;
        Ok(Outcome::ProposalDone(0))
    }
}

/// Merges the running percent rule into a scheduled gray step, so that the clients that an earlier step added keep the
/// gray version.
fn keep_selected_clients(step: &mut BatchStep, running: &GrayVersions) {
    if let BatchStepOperation::Publish(publish) = &mut step.change
        && let VersionSelector::Gray { name, rule } = &mut publish.version
        && let Some(current) = running.by_name(name).and_then(|gray| gray.rule.as_percent())
        && let Some(merged_rule) = rule.as_percent().and_then(|proposed| proposed.union(&current))
    {
        rule.expression = merged_rule.to_string().into();
    }
}

fn read_proposal(pending: &mut PendingChanges, id: u64) -> Result<Option<Proposal>, ApplyError> {
    let row = pending.read(rows::PROPOSALS, rows::key(id))?;
    Ok(row.map(rows::read_proposal).transpose()?)
}

/// Reason recorded in the audit log when an administrator is created, since that user could help to relax an approval
/// rule.
pub(super) const NEW_ADMINISTRATOR_REASON: &str = "administrator created while approval rules exist";

pub(super) fn creates_administrator(command: &Command) -> bool {
    let Command::Access(edit) = command else {
        return false;
    };
    matches!(&**edit, crate::access::DirectoryEdit::Bind { role, .. } if &**role == crate::access::ADMINISTRATOR_ROLE)
}

/// Returns the message of an emergency change: the reason for the emergency, and then the one for the change.
fn emergency_message(author: &Author, reason: &str) -> String {
    match reason {
        "" => format!("{EMERGENCY_PREFIX}{}", author.emergency),
        reason => format!("{EMERGENCY_PREFIX}{}; {reason}", author.emergency),
    }
}

/// Returns `reason`, preceded by the reason for the emergency if the current command is one.
pub(super) fn with_emergency_reason(pending: &PendingChanges, reason: &str) -> String {
    if pending.approval.is_emergency {
        emergency_message(&pending.author, reason)
    } else {
        reason.to_owned()
    }
}

/// Records the log index at which an account's credentials changed, because a different person may control it from then
/// on.
pub(super) fn record_credential_change(
    pending: &mut PendingChanges,
    edit: &AccessEdit,
    index: Index,
) -> Result<(), ApplyError> {
    let (user, row) = match edit {
        AccessEdit::SetPassword { user, .. } | AccessEdit::Link { user, .. } => {
            (user, Some(rows::encode_credential_change_index(index.0)))
        }
        AccessEdit::DeleteUser(user) => (user, None),
        _ => return Ok(()),
    };
    Ok(pending.write(rows::CREDENTIAL_CHANGE_INDEXES, user.as_bytes().to_vec(), row)?)
}

/// Sets the target (the first config and the proposal ID) and the reason in the audit row of a proposal.
pub(super) fn add_proposal_to_audit_row(
    pending: &mut PendingChanges,
    id: u64,
    record: &mut audit::Record,
) -> Result<(), ApplyError> {
    if let Some(proposal) = read_proposal(pending, id)? {
        record.target = proposal.to_string();
        record.reason = match (proposal.phase, proposal.comments.last()) {
            (ProposalStatus::Rejected, Some(comment)) => comment.text.clone(),
            _ if !proposal.error.is_empty() => proposal.error,
            _ => with_emergency_reason(pending, &proposal.reason),
        };
    }
    Ok(())
}

/// Applies an edit that affects only the proposal itself.
fn apply_proposal_edit(
    proposal: &mut Proposal,
    edit: Edit,
    actor: Actor<'_>,
    index: Index,
) -> Result<(), ProposalError> {
    match edit {
        Edit::Schedule { revision, time, .. } => {
            proposal.ensure_open_at_revision(Some(revision))?;
            proposal.revise(index.0, time, actor);
        }
        Edit::Reject { text, .. } => {
            proposal.ensure_open_at_revision(None)?;
            proposal.reject(text, actor);
        }
        Edit::Withdraw { .. } => {
            proposal.ensure_open_at_revision(None)?;
            proposal.finish(ProposalStatus::Withdrawn, actor);
        }
        Edit::Comment { text, .. } => proposal.add_comment(text, actor)?,
        Edit::Fail { revision, why, .. } | Edit::CancelOutdated { revision, why, .. } => {
            proposal.ensure_open_at_revision(Some(revision))?;
            proposal.schedule = None;
            proposal.error = why;
        }
        Edit::Close { revision, .. } => {
            proposal.ensure_open_at_revision(Some(revision))?;
            proposal.close_as_outdated(actor);
        }
        // The contents of an open proposal cannot be dropped.
        Edit::DropTexts { .. } => return Err(ProposalError::Superseded),
        // These proposal edits affect other state too, and are applied separately.
        Edit::Open { .. }
        | Edit::Revise { .. }
        | Edit::Approve { .. }
        | Edit::Publish { .. }
        | Edit::SetRules(_) => {}
    }
    Ok(())
}

/// Annotates a batch step with the publish time and publisher, and with the reason, proposer and approvers of
/// the proposal.
fn add_proposal_details_to_step(
    pending: &PendingChanges,
    step: &mut BatchStep,
    proposal: &Proposal,
    actor: Actor<'_>,
) {
    let authorship = step.authorship_mut();
    authorship.now_ms = actor.now_ms;
    actor.name.clone_into(&mut authorship.user);
    actor.address.clone_into(&mut authorship.ip);
    let mut reason = with_emergency_reason(pending, &proposal.reason);
    if let Some(users) = pending.approval.describe_users() {
        reason = format!("{reason} ({users})");
    }
    authorship.message = match &*authorship.message {
        "" => reason,
        warning => format!("{reason}; {warning}"),
    };
}

fn command_authorships_mut(command: &mut Command) -> Vec<&mut Authorship> {
    match command {
        Command::ConfigPut(publish) => vec![&mut publish.authorship],
        Command::ConfigRemove(removal) => vec![&mut removal.authorship],
        Command::ConfigRemoveBatch { authorship, .. } => vec![authorship],
        Command::ConfigBatch(steps) => steps.iter_mut().map(BatchStep::authorship_mut).collect(),
        _ => Vec::new(),
    }
}
