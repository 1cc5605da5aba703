//! Reading proposals and approval rules.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use super::{ReadError, Reader};
use crate::access::Directory;
use crate::ai::prompts_and_skills::{Key, Resource};
use crate::config::Publish;
use crate::config::batch::{BatchStep, BatchStepOperation, StoredConfigVersions};
use crate::config::provenance::ChangeSource;
use crate::model::{Md5, NamespaceId};
use crate::proposal::prompt_or_skill_view::ResourceView;
use crate::proposal::review::{EarlierScheduledChange, ProposalView, ProposedContent, Warning, lossy_text};
use crate::proposal::{
    Actor, ApprovalContext, Approvals, Edit, PROPOSAL_RETENTION_MS, Proposal, ProposalIndex, ProposalStatus,
    ProposedChange, PublishedVersion, Rules,
};
use crate::state::row_codec::{prompts_and_skills, proposal as rows};
use crate::state::{Author, AuthorType, Feature, ProposalEdit};

impl Reader {
    /// All proposals, oldest first.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn proposals(&self) -> Result<Vec<Proposal>, ReadError> {
        let mut proposals = Vec::new();
        for row in self.tables()?.scan(rows::PROPOSALS, &[]) {
            proposals.push(rows::read_proposal(row?.1)?);
        }
        self.check_not_reloading(proposals)
    }

    /// Returns the proposal with this ID.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn proposal(&self, id: u64) -> Result<Option<Proposal>, ReadError> {
        let row = self.tables.get(rows::PROPOSALS, &rows::key(id))?;
        self.check_not_reloading(row.map(rows::read_proposal).transpose()?)
    }

    /// Returns the config changes in a proposal; empty if its contents were dropped.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn proposal_contents(&self, id: u64) -> Result<Vec<BatchStep>, ReadError> {
        let row = self.tables.get(rows::PROPOSAL_CONTENTS, &rows::key(id))?;
        self.check_not_reloading(row.map(rows::read_contents).transpose()?.unwrap_or_default())
    }

    /// Returns a view of the users at `now_ms` for approval checks, according to the feature level of the cluster.
    pub fn approval_context<'a>(&self, directory: &'a Directory, now_ms: i64) -> ApprovalContext<'a> {
        ApprovalContext {
            directory,
            now_ms,
            has_account_ids: self.has_feature(Feature::ProposalChecks),
        }
    }

    /// Returns the scheduled proposals in publishing order.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn scheduled_proposals(&self) -> Result<Vec<Proposal>, ReadError> {
        let scheduled = self.proposal_index().scheduled_proposals().into_iter();
        scheduled
            .filter_map(|(_, id)| self.proposal(id).transpose())
            .collect()
    }

    /// Returns the proposals with their approval status at `now_ms`, and whether each is outdated.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn proposal_views(
        &self,
        proposals: Vec<Proposal>,
        now_ms: i64,
    ) -> Result<Vec<ProposalView>, ReadError> {
        let rules = self.approval_rules();
        let directory = self.access_directory();
        let scheduled = self.scheduled_proposals()?;
        let to_view = |mut proposal: Proposal| -> Result<ProposalView, ReadError> {
            proposal.is_emergency = Some(proposal.was_published_in_emergency());
            // A finished proposal shows its recorded approvals, because rules and permissions may have changed since.
            let mut approvals = Approvals::for_finished_proposal(&proposal);
            let mut lapsed_approvals = Vec::new();
            let mut approver_roles = Vec::new();
            let mut is_outdated = false;
            if proposal.phase == ProposalStatus::Open {
                let context = self.approval_context(&directory, now_ms);
                approvals = proposal.current_approvals(&rules, context);
                lapsed_approvals = proposal.lapsed_approvals(&rules, context);
                approver_roles.extend(
                    proposal
                        .required_approvals(&rules, context)
                        .roles()
                        .map(str::to_owned),
                );
                is_outdated = self.is_outdated(&proposal, &scheduled, now_ms)?;
            }
            Ok(ProposalView {
                needed: approvals.needed,
                given: approvals.given,
                lapsed_approvals,
                approver_roles,
                is_approved: approvals.meets_required_count(),
                is_outdated,
                proposal,
            })
        };
        proposals.into_iter().map(to_view).collect()
    }

    /// Returns the cleanup edits, which close proposals that have stayed outdated and drop the contents of proposals
    /// that ended long ago.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn proposal_cleanup_edits(&self, now_ms: i64) -> Result<Vec<Edit>, ReadError> {
        let mut expired = self.proposals()?;
        expired.retain(|proposal| {
            proposal.opened_ms.max(proposal.revised_ms).max(proposal.ended_ms)
                < now_ms - PROPOSAL_RETENTION_MS
        });
        let edits = self
            .proposal_views(expired, now_ms)?
            .into_iter()
            .filter_map(|view| {
                let Proposal {
                    id,
                    revision,
                    kept_bytes,
                    ..
                } = view.proposal;
                if view.is_outdated {
                    Some(Edit::Close { id, revision })
                } else {
                    (kept_bytes > 0).then_some(Edit::DropTexts { id })
                }
            });
        Ok(edits.collect())
    }

    /// Returns the current version of the config that a change targets.
    pub fn current_version(&self, proposed: &ProposedChange) -> Option<PublishedVersion> {
        PublishedVersion::from_stored_versions(&self.all_versions(&proposed.key()), &proposed.gray_name)
    }

    /// Whether an open proposal cannot be published as it is. `scheduled` has all scheduled proposals.
    pub(super) fn is_outdated(
        &self,
        proposal: &Proposal,
        scheduled: &[Proposal],
        now_ms: i64,
    ) -> Result<bool, ReadError> {
        if self.is_rotation_outdated(proposal, now_ms)? {
            return Ok(true);
        }
        for change in proposal.configs.iter().filter(|_| proposal.rotation.is_none()) {
            if self.is_change_outdated(proposal, change, scheduled)? {
                return Ok(true);
            }
        }
        Ok(proposal.rules.as_ref().is_some_and(|proposed| {
            let namespace = NamespaceId::new(&proposed.namespace_id);
            self.approval_rules().for_namespace(&namespace) != proposal.old_rules
        }))
    }

    fn is_change_outdated(
        &self,
        proposal: &Proposal,
        change: &ProposedChange,
        scheduled: &[Proposal],
    ) -> Result<bool, ReadError> {
        self.is_change_outdated_by(&self.all_versions(&change.key()), proposal, change, scheduled)
    }

    /// Whether the version that a proposed change is based on has been modified, or will never be published, if the
    /// config has the versions `stored`.
    pub(super) fn is_change_outdated_by(
        &self,
        stored: &StoredConfigVersions,
        proposal: &Proposal,
        change: &ProposedChange,
        scheduled: &[Proposal],
    ) -> Result<bool, ReadError> {
        if let Some(key) = change.ai_resource_key() {
            let revision = self
                .current_resource(&key)?
                .map_or(0, |resource| resource.revision);
            return Ok(change.resource_revision != Some(revision));
        }
        if self.deletes_newer_gray_version(stored, proposal, change)
            || self.keeps_removed_reference(stored, proposal, change)?
            || self.is_gray_step_outdated(stored, proposal, change)?
            || self.refers_to_newer_secret(proposal, change)?
            || self.is_outdated_push(proposal, change)?
            || self.hides_newer_inherited_config(proposal, change)?
        {
            return Ok(true);
        }
        let live = PublishedVersion::from_stored_versions(stored, &change.gray_name);
        let is_publishable = |(_, before): (u64, &ProposedChange)| before.base_version_matches(live.as_ref());
        Ok(!change.base_version_matches(live.as_ref())
            && !self
                .earlier_scheduled_changes(proposal, change, scheduled)
                .any(is_publishable))
    }

    /// Whether a proposed first override would revert a change that an ancestor has published since. A push is exempt,
    /// because its file does not derive from the inherited content.
    pub(in crate::state) fn hides_newer_inherited_config(
        &self,
        proposal: &Proposal,
        change: &ProposedChange,
    ) -> Result<bool, ReadError> {
        let is_first_override =
            change.old_md5.is_empty() && !change.new_md5.is_empty() && change.gray_name.is_empty();
        if !is_first_override || !self.has_feature(Feature::InheritedBases) {
            return Ok(false);
        }
        let key = change.key();
        let is_newer = self.inherited_stable_version(&key).is_some_and(|inherited| {
            inherited.provenance.revision >= crate::state::first_id_for_log_index(raft::Index(proposal.id))
                && inherited.modified_ms >= proposal.revised_ms
                && inherited.md5_hex.as_str() != change.new_md5
        });
        if !is_newer {
            return Ok(false);
        }

        let steps = self.proposal_contents(proposal.id)?;
        let is_pushed = |step: &BatchStep| step.authorship().source == ChangeSource::Push;
        Ok(steps.iter().any(|step| *step.key() == key && !is_pushed(step)))
    }

    fn refers_to_newer_secret(
        &self,
        proposal: &Proposal,
        change: &ProposedChange,
    ) -> Result<bool, ReadError> {
        let secrets = self.secrets();
        let key = change.key();
        let has_newer = secrets
            .in_namespace(&key.namespace_id())
            .any(|(_, secret)| proposal.is_older_than(secret));
        if !has_newer || proposal.rotation.is_some() || !self.has_feature(Feature::NewerSecrets) {
            return Ok(false);
        }
        let steps = self.proposal_contents(proposal.id)?;
        Ok(steps
            .iter()
            .any(|step| *step.key() == key && proposal.refers_to_newer_secret(step, &secrets)))
    }

    fn is_gray_step_outdated(
        &self,
        stored: &StoredConfigVersions,
        proposal: &Proposal,
        change: &ProposedChange,
    ) -> Result<bool, ReadError> {
        let has_gray_step = || proposal.configs.iter().any(|other| !other.gray_name.is_empty());
        if !self.has_feature(Feature::GrayBases) || proposal.rotation.is_some() || !has_gray_step() {
            return Ok(false);
        }
        if proposal.misses_stable_change(change, stored) {
            return Ok(true);
        }
        if change.after == 0 {
            return Ok(false);
        }
        let steps = self.proposal_contents(proposal.id)?;
        let mut pairs = steps.iter().zip(&proposal.configs);
        Ok(pairs
            .any(|(step, other)| other == change && proposal.was_rebased_onto_other_content(change, step)))
    }

    /// Whether a proposed deletion would also delete a gray version that was started or changed after the proposal.
    pub(in crate::state) fn deletes_newer_gray_version(
        &self,
        stored: &StoredConfigVersions,
        proposal: &Proposal,
        change: &ProposedChange,
    ) -> bool {
        let is_in_proposal = |name: &str| {
            proposal
                .configs
                .iter()
                .any(|other| other.gray_name == name && other.key() == change.key())
        };
        let first_id = crate::state::first_id_for_log_index(raft::Index(proposal.id));
        change.deletes_config()
            && self.has_feature(Feature::GrayRemoval)
            && (stored.stable.is_some() || self.has_feature(Feature::GrayOnlyRemoval))
            && stored.grays.as_slice().iter().any(|gray| {
                (gray.id.0 > first_id || gray.modified_ms > proposal.opened_ms) && !is_in_proposal(&gray.name)
            })
    }

    /// Whether a proposed change relies on a reference to a secret that the config no longer has.
    fn keeps_removed_reference(
        &self,
        stored: &StoredConfigVersions,
        proposal: &Proposal,
        change: &ProposedChange,
    ) -> Result<bool, ReadError> {
        if change
            .secret_versions
            .names()
            .all(|name| stored.pins_secret(name))
        {
            return Ok(false);
        }
        let steps = self.proposal_contents(proposal.id)?;
        let mut requests = steps
            .iter()
            .filter(|step| *step.key() == change.key())
            .flat_map(BatchStep::pin_requests);
        Ok(requests.any(|request| {
            request.version == crate::secret::PinnedVersion::Current && !stored.pins_secret(&request.name)
        }))
    }

    /// The configs, prompt or skill that an edit proposes to change.
    pub fn proposed_changes(&self, edit: &ProposalEdit) -> Vec<ProposedChange> {
        edit.rotation.as_ref().map_or_else(
            || edit.proposed_changes(),
            |rotation| self.rotation_changes(rotation),
        )
    }

    /// Returns the earlier scheduled changes that a change builds on, with their proposal IDs, earliest
    /// first.
    fn earlier_scheduled_changes<'a>(
        &self,
        proposal: &'a Proposal,
        change: &'a ProposedChange,
        scheduled: &'a [Proposal],
    ) -> impl Iterator<Item = (u64, &'a ProposedChange)> + use<'a> {
        let can_build_on_others = self.has_feature(Feature::ProposalChecks) && proposal.rotation.is_none();
        let earlier_proposals = scheduled
            .iter()
            .filter(move |other| can_build_on_others && other.is_scheduled_earlier(proposal));
        let changes = earlier_proposals.flat_map(|other| {
            other
                .scheduled_contents()
                .iter()
                .map(move |earlier_change| (other.id, earlier_change))
        });
        let has_gray_bases = self.has_feature(Feature::GrayBases);
        changes.filter(move |(_, earlier_change)| {
            change.depends_on_change(earlier_change)
                && (!has_gray_bases || proposal.may_rebase(change, earlier_change))
        })
    }

    /// Returns a scheduled proposal that is missing approvals, and whose stable content this one builds on.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn unapproved_predecessor(&self, proposal: &Proposal, now_ms: i64) -> Result<Option<u64>, ReadError> {
        let directory = self.access_directory();
        let context = self.approval_context(&directory, now_ms);
        let mut unapproved = self.scheduled_proposals()?;
        unapproved.retain(|other| {
            let approvals = other.current_approvals(&self.approval_rules(), context);
            other.id < proposal.revision && !approvals.meets_required_count()
        });
        let mut changes = proposal
            .configs
            .iter()
            .filter(|change| change.gray_name.is_empty());
        let found = changes.find_map(|change| {
            self.earlier_scheduled_changes(proposal, change, &unapproved)
                .next()
        });
        Ok(found.map(|(id, _)| id))
    }

    /// Returns an outdated proposal whose failure would make these changes fail at `at_ms`. `own_id` is their proposal.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn outdated_predecessor(
        &self,
        own_id: u64,
        changes: &[ProposedChange],
        at_ms: i64,
    ) -> Result<Option<u64>, ReadError> {
        let scheduled = self.scheduled_proposals()?;
        let is_needed = |earlier: &ProposedChange| {
            earlier.gray_name.is_empty()
                && changes
                    .iter()
                    .any(|change| change.depends_on_change(earlier) && change.old_md5 != earlier.new_md5)
        };
        for other in &scheduled {
            let is_earlier = other.id != own_id && other.scheduled_time_ms() <= Some(at_ms);
            if !is_earlier || !other.scheduled_contents().iter().any(is_needed) {
                continue;
            }
            for change in &other.configs {
                if self.is_change_outdated(other, change, &scheduled)? {
                    return Ok(Some(other.id));
                }
            }
        }
        Ok(None)
    }

    fn current_resource(&self, key: &Key) -> Result<Option<Resource>, ReadError> {
        let row = self
            .tables
            .get(prompts_and_skills::AI_RESOURCES, &prompts_and_skills::key(key))?;
        self.check_not_reloading(row.map(prompts_and_skills::read_resource).transpose()?)
    }

    /// Returns the contents of a proposal in the order of its configs, together with the currently published contents.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn contents_for_review(&self, proposal: &Proposal) -> Result<Vec<ProposedContent>, ReadError> {
        if let Some(rotation) = &proposal.rotation {
            let review = |change: &ProposedChange| {
                let stored = self
                    .all_versions(&change.key())
                    .iter()
                    .find(|version| version.gray_name() == change.gray_name)?;
                let step = rotation.step(&stored, &Default::default());
                let live = self.current_version(change);
                Some(ProposedContent::from_config_change(
                    change,
                    step_publish_request(&step),
                    live.as_ref(),
                ))
            };
            return Ok(proposal.configs.iter().map_while(review).collect());
        }
        let Some(row) = self
            .tables
            .get(rows::PROPOSAL_CONTENTS, &rows::key(proposal.id))?
        else {
            return self.check_not_reloading(Vec::new());
        };
        if proposal.changes_ai_resource() {
            return self.resource_review_content(row, proposal).map(Vec::from_iter);
        }
        let steps = rows::read_contents(row)?;
        let scheduled = self.scheduled_proposals()?;
        let mut contents = Vec::new();
        for (step, change) in steps.iter().zip(&proposal.configs) {
            // Stop if the proposal was revised since it was read: permissions were checked only for the configs in
            // `proposal`.
            if !ProposedChange::from_batch_step(step).has_same_target(change) {
                break;
            }
            let live = self.current_version(change);
            let mut proposed_content =
                ProposedContent::from_config_change(change, step_publish_request(step), live.as_ref());
            proposed_content.is_outdated = self.is_change_outdated(proposal, change, &scheduled)?;
            if live.is_none() && !change.gray_name.is_empty() {
                proposed_content.stable = self.get(step.key()).map(|stable| lossy_text(&stable.content));
            }
            if let Some(md5) = Md5::from_hex(&change.old_md5) {
                let base = match live.filter(|live| live.md5 == md5) {
                    // If only the attributes have changed, the proposal is outdated but the published content still
                    // equals its base version.
                    Some(live) => Some(live.content).filter(|_| proposed_content.is_outdated),
                    None => self.history_content(step.key(), md5)?,
                };
                proposed_content.base = base.map(|content| lossy_text(&content));
            }
            if let Some((id, _)) = self
                .earlier_scheduled_changes(proposal, change, &scheduled)
                .last()
            {
                let steps = self.proposal_contents(id)?;
                let earlier_step = steps
                    .iter()
                    .rfind(|other| ProposedChange::from_batch_step(other).has_same_target(change));
                let content = earlier_step
                    .and_then(step_publish_request)
                    .map(|publish| lossy_text(&publish.content));
                proposed_content.earlier = Some(EarlierScheduledChange { id, content });
            }
            contents.push(proposed_content);
        }
        self.check_not_reloading(contents)
    }

    fn resource_review_content(
        &self,
        row: Bytes,
        proposal: &Proposal,
    ) -> Result<Option<ProposedContent>, ReadError> {
        let resource_write = rows::read_resource(row)?;
        if !proposal
            .configs
            .iter()
            .all(|change| ProposedChange::from_ai_resource_write(&resource_write).has_same_target(change))
        {
            return Ok(None);
        }
        let kind = resource_write.key.kind;
        let live = self.current_resource(&resource_write.key)?;
        let stored = |version: &str| self.resource_content(&resource_write.key, version);
        let proposed = |version: &str| match resource_write
            .contents
            .iter()
            .rfind(|(name, _)| **name == *version)
        {
            Some((_, content)) => Ok(content.clone()),
            None => stored(version),
        };
        let before = live.as_ref();
        let after = resource_write.resource.as_ref();
        let view = after
            .map(|after| ResourceView::for_comparison(kind, after, before, proposed))
            .transpose()?;
        let live_resource = before
            .map(|before| ResourceView::for_comparison(kind, before, after, stored))
            .transpose()?;
        Ok(Some(ProposedContent {
            content: view.as_ref().map(ToString::to_string),
            live: live_resource.as_ref().map(ToString::to_string),
            resource: view,
            live_resource,
            is_outdated: before.map_or(0, |before| before.revision) != resource_write.expected,
            ..ProposedContent::default()
        }))
    }

    /// Returns warnings about the problems that block a proposal, each with a suggested fix.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn proposal_warnings(&self, view: &ProposalView, now_ms: i64) -> Result<Vec<String>, ReadError> {
        let proposal = &view.proposal;
        let directory = self.access_directory();
        if proposal.phase != ProposalStatus::Open {
            return Ok(Vec::new());
        }
        let mut warnings = Vec::new();
        if view.is_outdated {
            warnings.push(Warning::Outdated);
        }
        if self.has_too_few_approvers(proposal, now_ms)? {
            warnings.push(match proposal.rules {
                Some(_) => Warning::NoAdministrator,
                None if view.approver_roles.is_empty() => Warning::TooFewApprovers,
                None => Warning::TooFewWithRole,
            });
        }
        if proposal.schedule.is_some() {
            warnings.extend(self.schedule_permission_warning(proposal, &directory, now_ms));
            let scheduled = self.scheduled_proposals()?;
            let own_changes = proposal.scheduled_contents();
            let outdates = |earlier: &Proposal, later: &Proposal| {
                self.has_feature(Feature::GrayBases)
                    && earlier.id != later.id
                    && earlier.is_scheduled_earlier(later)
                    && later.is_outdated_by(earlier)
            };
            for other in &scheduled {
                warnings.extend(outdates(other, proposal).then_some(Warning::OutdatedBy(other.id)));
                warnings.extend(outdates(proposal, other).then_some(Warning::Outdates(other.id)));
            }
            let is_replaced_by = |later: &&Proposal| {
                proposal.id != later.id
                    && proposal.is_scheduled_earlier(later)
                    && later.revision < proposal.revision
                    && !outdates(proposal, later)
                    && !own_changes.is_empty()
                    && proposal.has_common_target(later.scheduled_contents())
            };
            warnings.extend(
                scheduled
                    .iter()
                    .filter(is_replaced_by)
                    .map(|later| Warning::ReplacedBy(later.id)),
            );
            // Any of the earlier changes can fail, so each one may be the one that is replaced.
            let earlier = own_changes
                .iter()
                .flat_map(|change| self.earlier_scheduled_changes(proposal, change, &scheduled));
            let ids: BTreeSet<_> = earlier.map(|(id, _)| id).collect();
            warnings.extend(ids.into_iter().map(Warning::DependsOn));
        }
        let mut warnings: Vec<String> = warnings.iter().map(Warning::to_string).collect();
        if proposal.rotation.is_none() {
            warnings.extend(self.gray_override_warnings(&proposal.configs));
        }
        Ok(warnings)
    }

    /// Why a scheduled proposal will fail with these users and permissions; `None` if they are no obstacle.
    pub fn schedule_permission_warning(
        &self,
        proposal: &Proposal,
        directory: &Directory,
        now_ms: i64,
    ) -> Option<Warning> {
        let rules = self.approval_rules();
        let now = self.approval_context(directory, now_ms);
        let when_due = self.approval_context(directory, proposal.scheduled_time_ms()?);
        let approvals = proposal.current_approvals(&rules, now);
        let has_lost_approval = (approvals.given as usize) < proposal.approvals.len();
        let given_when_due = proposal.current_approvals(&rules, when_due).given;

        if !proposal.is_scheduling_user_authorized(now) {
            Some(Warning::SchedulerDenied)
        } else if has_lost_approval && !approvals.meets_required_count() {
            Some(Warning::ApproverDenied)
        } else if !proposal.is_scheduling_user_authorized(when_due)
            || given_when_due < approvals.given.min(approvals.needed)
        {
            Some(Warning::PermissionsExpire)
        } else {
            None
        }
    }

    /// The IDs of the scheduled proposals that will fail because users or permissions have changed since `before`.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn schedules_failing_since(&self, before: &Directory, now_ms: i64) -> Result<Vec<u64>, ReadError> {
        let after = self.access_directory();
        let mut scheduled = self.scheduled_proposals()?;
        scheduled.retain(|proposal| {
            let warning = self.schedule_permission_warning(proposal, &after, now_ms);
            warning.is_some() && warning != self.schedule_permission_warning(proposal, before, now_ms)
        });
        Ok(scheduled.iter().map(|proposal| proposal.id).collect())
    }

    /// The warnings that a proposal would have if it were opened or revised now.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn preview_warnings(&self, change: ProposalEdit, author: &Author) -> Result<Vec<String>, ReadError> {
        let directory = self.access_directory();
        let index = self.applied_index().0 + 1;
        let configs = self.proposed_changes(&change);
        let actor = Actor {
            name: &author.user,
            account: self
                .approval_context(&directory, author.now_ms)
                .account_id(&author.user),
            address: &author.address,
            is_person: author.author_type == AuthorType::Person && directory.user(&author.user).is_some(),
            since: 0,
            now_ms: author.now_ms,
        };
        let (mut proposal, time) = match change.edit {
            Edit::Open {
                reason, rules, time, ..
            } => {
                let mut proposal = Proposal::open(index, reason, configs, actor);
                if let Some(proposed_rules) = &rules {
                    proposal.old_rules = self
                        .approval_rules()
                        .for_namespace(&NamespaceId::new(&proposed_rules.namespace_id))
                        .to_vec();
                }
                (Proposal { rules, ..proposal }, time)
            }
            Edit::Revise { id, time, .. } => (
                Proposal {
                    configs,
                    ..self.proposal(id)?.unwrap_or_default()
                },
                time,
            ),
            _ => return Ok(Vec::new()),
        };
        proposal.rotation = change.rotation;
        proposal.add_editor(actor);
        proposal.revise(index, time, actor);
        let view = self.proposal_views(vec![proposal], author.now_ms)?;
        view.first().map_or(Ok(Vec::new()), |view| {
            self.submission_warnings(view, author.now_ms)
        })
    }

    /// The warnings for the author of a proposal that was just opened or revised.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn submission_warnings(&self, view: &ProposalView, now_ms: i64) -> Result<Vec<String>, ReadError> {
        let mut warnings = self.proposal_warnings(view, now_ms)?;
        if view.proposal.schedule.is_some() && !view.is_approved && !view.is_outdated {
            let given = view.given;
            let needed = view.needed;
            warnings.push(format!(
                "the proposal has {given} of {needed} required approvals, and is published at the scheduled time only if it is fully approved by then"
            ));
        }
        Ok(warnings)
    }

    /// The log index at which a user got the current password or external account; 0 if it is still the first one.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn credential_change_index(&self, user: &str) -> Result<u64, ReadError> {
        let row = self
            .tables
            .get(rows::CREDENTIAL_CHANGE_INDEXES, user.as_bytes())?;
        self.check_not_reloading(row.map_or(0, rows::read_credential_change_index))
    }

    /// Makes the approval rules and the proposal index visible to readers.
    pub(in crate::state) fn set_rules_and_proposals(&self, rules: &Rules, proposals: &ProposalIndex) {
        self.proposal_index.store(Arc::new(proposals.clone()));
        self.rules.store(Arc::new(rules.clone()));
    }

    /// Returns the in-memory index of all proposals, with their authors and timestamps.
    pub fn proposal_index(&self) -> Arc<ProposalIndex> {
        self.proposal_index.load_full()
    }

    /// Returns the next scheduled publish time, as Unix time in milliseconds; `None` if no proposal is scheduled.
    pub fn next_scheduled_time_ms(&self) -> Option<i64> {
        self.proposal_index()
            .scheduled_proposals()
            .first()
            .map(|(due_ms, _)| *due_ms)
    }

    /// Returns the approval rules, from memory.
    pub fn approval_rules(&self) -> Arc<Rules> {
        self.rules.load_full()
    }

    /// Whether any approval rule exists.
    pub fn has_approval_rules(&self) -> bool {
        self.rules.load().any_requires_approval()
    }
}

/// Returns the publish request of a batch step; `None` for a removal.
fn step_publish_request(step: &BatchStep) -> Option<&Publish> {
    match &step.change {
        BatchStepOperation::Publish(publish) => Some(publish),
        BatchStepOperation::Remove(_) => None,
    }
}
