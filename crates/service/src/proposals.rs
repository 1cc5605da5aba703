//! Proposals: changes that are reviewed before they are published (`domain::proposal`). This module checks permissions
//! and validates edits before they reach the log.

mod outdated;
mod scheduled;
mod views;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tokio::sync::Semaphore;

pub use self::scheduled::{ScheduleWaker, run_proposal_cleanup, run_scheduled_publisher};
pub use self::views::{ApprovalRulesView, ListedProposal};
use super::access::accounts::check_name;
use super::access::secret_permissions::SecretAccess;
use super::access::{Access, AccessRequirement, ApiArea, Identity};
use super::base::caller::Caller;
use super::base::dependencies::SharedDependencies;
use super::base::error_mapping::unexpected_outcome_error;
use super::base::replicated_log::ReplicatedLog;
use super::secret_resolver::SecretResolver;
use super::syntax::{SyntaxChecker, impossible_pattern_error};
use crate::base::blocking::read_storage;
use domain::access::Action;
use domain::config::Publish;
use domain::config::batch::{BatchStepError, BatchStepOperation, BatchStepPrecondition};
use domain::model::NamespaceId;
use domain::proposal::{
    Edit, Proposal, ProposalError, ProposedChange, ProposedRules, RULES_MAX, Rule, ScheduledTime,
};
use domain::secret::{PinnedVersion, SecretId, reference};
use domain::state::{BATCH_STEPS_MAX, Command, Feature, Outcome, ProposalEdit, Reader};
use engine::clock;
use engine::error::{Error, Result};

/// Maximum length of reasons and comments, in bytes.
const COMMENT_BYTES_MAX: usize = 4_096;
/// Maximum number of comments of one user on a proposal.
const COMMENTS_PER_USER_MAX: usize = 50;
/// Number of comments on a proposal beyond which only its author, and users who may publish it, can add more.
const UNPRIVILEGED_COMMENTS_MAX: usize = 80;
/// Maximum length of the patterns in an approval rule, in bytes.
const PATTERN_BYTES_MAX: usize = 256;
/// Maximum number of approvals that a rule may require.
const APPROVALS_MAX: u32 = 10;
/// Number of proposals whose contents are rendered for review concurrently. Rendering parses configs and
/// unpacks skills.
const REVIEW_CONCURRENCY: usize = 2;

/// The service that manages change proposals.
#[derive(Debug)]
pub struct Proposals {
    log: ReplicatedLog,
    state: Arc<Reader>,
    access: Arc<Access>,
    syntax: SyntaxChecker,
    resolver: Arc<SecretResolver>,
    schedule_waker: Arc<ScheduleWaker>,
    /// Limits the number of proposals that are rendered for review at a time to [`REVIEW_CONCURRENCY`].
    review_permits: Arc<Semaphore>,
}

/// The result of an edit of a proposal.
#[derive(Debug)]
pub struct EditedProposal {
    /// ID of the proposal.
    pub id: u64,
    /// One warning for each schedule that has lapsed because of the edit, by proposal ID.
    pub warnings: BTreeMap<u64, String>,
    /// Whether the author's open proposal already had these changes, so that no new one was opened.
    pub is_existing: bool,
}

impl EditedProposal {
    /// The warning that no new proposal was opened, if that is so.
    pub fn repetition_warning(&self) -> Option<String> {
        let id = self.id;
        self.is_existing
            .then(|| format!("your proposal {id} already has these changes, so no new proposal was opened"))
    }
}

impl Proposals {
    /// Creates the proposal service.
    pub fn new(
        shared: &SharedDependencies,
        access: Arc<Access>,
        resolver: Arc<SecretResolver>,
        schedule_waker: Arc<ScheduleWaker>,
    ) -> Proposals {
        Proposals {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            access,
            syntax: SyntaxChecker::new(shared),
            resolver,
            schedule_waker,
            review_permits: Arc::new(Semaphore::new(REVIEW_CONCURRENCY)),
        }
    }

    /// Applies an edit to a proposal. Users who may read a config may propose changes to
    /// it, comment, and revise or withdraw their own proposals. Everything else requires write permission, and changing
    /// approval rules requires an administrator. [`ScheduledTime::is_guarded`] is set here.
    ///
    /// # Errors
    /// The edit is rejected, some nodes do not support it yet, or the Raft write fails.
    pub async fn edit(&self, caller: &Caller, mut edit: ProposalEdit) -> Result<EditedProposal> {
        self.prepare_edit(caller, &mut edit).await?;
        let mut watched = self.state.proposal_index().schedule_ids();
        let is_scheduling = matches!(
            edit.edit,
            Edit::Open { time: Some(_), .. }
                | Edit::Revise { time: Some(_), .. }
                | Edit::Schedule { time: Some(_), .. }
        );
        if watched.is_empty() && !is_scheduling {
            return self.commit(caller, edit).await;
        }
        watched.retain(|id| Some(*id) != edit.edit.target_id_and_revision().0);
        let (edited, warnings) = self
            .watch_schedules(caller, &watched, self.commit(caller, edit))
            .await?;
        Ok(EditedProposal { warnings, ..edited })
    }

    /// Dry run of [`Proposals::edit`] for opening or revising a proposal. Returns the warnings that the proposal would
    /// have.
    ///
    /// # Errors
    /// Same as [`Proposals::edit`].
    pub async fn dry_run_edit(&self, caller: &Caller, mut edit: ProposalEdit) -> Result<Vec<String>> {
        self.prepare_edit(caller, &mut edit).await?;
        let author = caller.author();
        read_storage(&self.state, move |state| state.preview_warnings(edit, &author)).await
    }

    /// Validates and authorizes an edit, and fills in the fields that the server determines, such as preconditions.
    async fn prepare_edit(&self, caller: &Caller, change: &mut ProposalEdit) -> Result<()> {
        // Callers are anonymous in an API area without authentication, but a proposal needs an author.
        if caller.address.is_some()
            && self.access.requires_auth(ApiArea::Access)
            && !self.access.requires_auth(caller.area)
        {
            return Err(Error::Invalid(
                "proposals require a login: send this request to the corresponding path under /v3/console"
                    .to_owned(),
            ));
        }
        // A change without a base version is based on the currently published version.
        for step in change
            .steps
            .iter_mut()
            .filter(|step| step.expected == BatchStepPrecondition::Any)
        {
            let published_version = self.state.current_version(&ProposedChange::from_batch_step(step));
            step.expected = published_version.map_or(BatchStepPrecondition::Absent, |published_version| {
                BatchStepPrecondition::Content(published_version.md5)
            });
        }
        validate_edit(change)?;
        let existing = match change.edit.target_id_and_revision() {
            (Some(id), _) => Some(self.require_proposal(id).await?),
            (None, _) => None,
        };
        // This list is empty for a rotation, whose permission `Releases::rotate` has already checked.
        let proposed_changes = change.proposed_changes();
        self.check_edit_permission(caller, &change.edit, &proposed_changes, existing.as_ref())?;
        self.check_namespaces_writable(caller, &proposed_changes)?;
        self.check_no_undo_behind_gray_step(change).await?;
        let Some(existing) = existing else {
            return self
                .prepare_new_proposal(caller, &mut change.edit, proposed_changes)
                .await;
        };
        if !matches!(change.edit, Edit::Comment { .. }) {
            // Require the current proposal revision, because the permissions were checked for its contents.
            existing
                .ensure_open_at_revision(change.edit.target_id_and_revision().1)
                .map_err(rejection_error)?;
        }
        match &mut change.edit {
            Edit::Comment { .. } => self.check_comment_limits(caller, &existing),
            Edit::Revise { .. } if existing.rules.is_some() => Err(Error::Invalid(
                "the approval rules in a proposal cannot be edited: open a new proposal".to_owned(),
            )),
            Edit::Revise { .. } if existing.changes_ai_resource() != change.resource.is_some() => Err(Error::Invalid(
                "a proposal can change either configs or one prompt or skill: withdraw it and open a new one"
                    .to_owned(),
            )),
            Edit::Revise { time: Some(time), .. } => {
                self.prepare_schedule(caller, time, existing.id, proposed_changes).await
            }
            Edit::Schedule { time: Some(time), .. } => {
                self.prepare_schedule(caller, time, existing.id, existing.configs).await
            }
            Edit::Publish { only_removes, is_due, .. } => {
if !*is_due {
self.check_predecessors_approved(existing.clone()).await?;
}
                *only_removes = self.check_publish(caller, &existing).await?;
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn check_edit_permission(
        &self,
        caller: &Caller,
        edit: &Edit,
        proposed_changes: &[ProposedChange],
        existing: Option<&Proposal>,
    ) -> Result<()> {
        let (existing_changes_action, new_changes_action) = match edit {
            Edit::SetRules(_) | Edit::Open { rules: Some(_), .. } => {
                return self
                    .access
                    .check_caller_permission(caller, &AccessRequirement::Administrator);
            }
            Edit::Open { time: None, .. } | Edit::Comment { .. } => (Action::Read, Action::Read),
            Edit::Revise { time: None, .. } | Edit::Withdraw { .. } => {
                let directory = self.state.access_directory();
                let approval_context = self.state.approval_context(&directory, clock::wall_ms());
                let is_author =
                    existing.is_some_and(|existing| existing.is_author(caller.user(), approval_context));
                (if is_author { Action::Read } else { Action::Write }, Action::Read)
            }
            // The state machine checks the permissions of an approver for the configs that were proposed.
            Edit::Approve { .. } if existing.is_some_and(|proposal| proposal.rotation.is_some()) => {
                (Action::Read, Action::Read)
            }
            _ => (Action::Write, Action::Write),
        };
        check_change_permissions(&self.access, caller, proposed_changes, new_changes_action)?;
        existing.map_or(Ok(()), |existing| {
            check_proposal_permission(
                &self.state,
                &self.access,
                caller,
                existing,
                existing_changes_action,
            )
        })
    }

    /// Limits comments, so that neither a single user nor read-only users together can exhaust the quota that approvers
    /// need.
    fn check_comment_limits(&self, caller: &Caller, existing: &Proposal) -> Result<()> {
        let own_comments = existing
            .comments
            .iter()
            .filter(|comment| !comment.user.is_empty() && comment.user == caller.user());
        let is_author_or_publisher = || {
            existing.author == caller.user()
                || check_proposal_permission(&self.state, &self.access, caller, existing, Action::Write)
                    .is_ok()
        };
        if own_comments.count() >= COMMENTS_PER_USER_MAX
            || (existing.comments.len() >= UNPRIVILEGED_COMMENTS_MAX && !is_author_or_publisher())
        {
            let id = existing.id;
            return Err(Error::Invalid(format!(
                "proposal {id} has reached the comment limit for your account"
            )));
        }
        Ok(())
    }

    fn check_namespaces_writable(&self, caller: &Caller, changes: &[ProposedChange]) -> Result<()> {
        changes
            .iter()
            .try_for_each(|change| self.log.check_namespace_writable(caller, &change.namespace()))
    }

    async fn prepare_new_proposal(
        &self,
        caller: &Caller,
        edit: &mut Edit,
        proposed_changes: Vec<ProposedChange>,
    ) -> Result<()> {
        if let Edit::SetRules(proposed_rules)
        | Edit::Open {
            rules: Some(proposed_rules),
            ..
        } = edit
        {
            self.check_approvers_are_named(proposed_rules)?;
            for rule in &mut proposed_rules.rules {
                rule.resolve_any_role();
            }
            self.check_rules(proposed_rules)?;
            for rule in &mut proposed_rules.rules {
                // The state machine decides whether an approval rule covers prompts and skills.
                rule.covers_resources = false;
            }
        }
        let Edit::Open { time, .. } = edit else {
            return Ok(());
        };
        self.check_open_proposal_limit(caller, &proposed_changes).await?;
        match time {
            Some(time) => self.prepare_schedule(caller, time, 0, proposed_changes).await,
            None => Ok(()),
        }
    }

    /// Rejects a proposal beyond the limits before its contents reach the log. One that may repeat an open proposal is
    /// left to the state machine.
    async fn check_open_proposal_limit(&self, caller: &Caller, changes: &[ProposedChange]) -> Result<()> {
        let account = {
            let directory = self.state.access_directory();
            let context = self.state.approval_context(&directory, clock::wall_ms());
            context.account_id(caller.user())
        };
        let index = self.state.proposal_index();
        let Err(rejection) = index.check_open_proposal_limit(caller.user(), account) else {
            return Ok(());
        };

        let new_md5s = |changes: &[ProposedChange]| {
            BTreeSet::from_iter(changes.iter().map(|change| change.new_md5.clone()))
        };
        for id in index.open_ids_of(caller.user(), account) {
            let open = read_storage(&self.state, move |state| state.proposal(id)).await?;
            if open.is_some_and(|open| new_md5s(&open.configs) == new_md5s(changes)) {
                return Ok(());
            }
        }
        Err(rejection_error(rejection))
    }

    /// Rejects a scheduled time at which publishing is already known to fail, and sets `time.is_guarded`. `id` is the
    /// proposal being scheduled, or 0 for a new one.
    async fn prepare_schedule(
        &self,
        caller: &Caller,
        time: &mut ScheduledTime,
        id: u64,
        proposed_changes: Vec<ProposedChange>,
    ) -> Result<()> {
        if time.at_ms <= clock::wall_ms() {
            return Err(Error::Invalid("the scheduled time is in the past".to_owned()));
        }
        if matches!(caller.identity, Identity::OidcClient(_)) {
            return Err(Error::Invalid(
                "the permissions of an OIDC client cannot be verified at the scheduled time: schedule the proposal as \
                 a user or with an API token"
                    .to_owned(),
            ));
        }
        let has_account = matches!(caller.identity, Identity::User(_) | Identity::Token(_));
        time.is_guarded = has_account && self.access.requires_auth(ApiArea::Access);
        let changes = proposed_changes.clone();
        let at_ms = time.at_ms;
        let find_outdated = move |state: &Reader| state.outdated_predecessor(id, &changes, at_ms);
        if let Some(outdated) = read_storage(&self.state, find_outdated).await? {
            return Err(Error::Invalid(format!(
                "proposal {outdated} is outdated, and this release would fail with it: withdraw it first"
            )));
        }
        let scheduled = read_storage(&self.state, Reader::scheduled_proposals).await?;
        match scheduled
            .iter()
            .find(|other| other.id != id && other.has_common_target(&proposed_changes))
        {
            Some(other) if other.changes_ai_resource() => Err(Error::Invalid(format!(
                "proposal {} is already scheduled to change this prompt or skill: withdraw it, or wait until it is \
                 published",
                other.id
            ))),
            // Two scheduled proposals for one MCP server or agent conflict: each rewrites its version list,
            // which would omit the version of the other.
            Some(other)
                if other
                    .configs
                    .iter()
                    .chain(&proposed_changes)
                    .any(|change| change.subject.is_some()) =>
            {
                Err(Error::Invalid(format!(
                    "proposal {} is already scheduled to change this MCP server or agent: withdraw it, or wait until \
                     it is published",
                    other.id
                )))
            }
            _ => Ok(()),
        }
    }

    async fn check_no_undo_behind_gray_step(&self, change: &ProposalEdit) -> Result<()> {
        let (id, at_ms) = match change.edit {
            Edit::Open { time: Some(time), .. } => (0, time.at_ms),
            Edit::Revise {
                id, time: Some(time), ..
            }
            | Edit::Schedule {
                id, time: Some(time), ..
            } => (id, time.at_ms),
            _ => return Ok(()),
        };
        let new_steps = change.steps.clone();
        let find_conflict = move |state: &Reader| {
            let steps = if new_steps.is_empty() {
                state.proposal_contents(id)?
            } else {
                new_steps
            };
            state.schedule_conflicting_with_undo(id, &steps, at_ms)
        };
        match read_storage(&self.state, find_conflict).await? {
            None => Ok(()),
            Some(other) => Err(Error::Invalid(format!(
                "proposal {other} is scheduled for the same gray release, and an undo behind a gray step cannot lower \
                 the percentage: withdraw that proposal first"
            ))),
        }
    }

    /// A scheduled proposal is approved as the successor of the one before it, so its approvals do not cover that one.
    async fn check_predecessors_approved(&self, proposal: Proposal) -> Result<()> {
        let find = move |state: &Reader| state.unapproved_predecessor(&proposal, clock::wall_ms());
        match read_storage(&self.state, find).await? {
            None => Ok(()),
            Some(id) => Err(Error::Conflict(format!(
                "this proposal builds on proposal {id}, which is not approved yet"
            ))),
        }
    }

    /// Before a proposal is published, rechecks the conditions that may have changed since it was opened and that the
    /// state machine cannot check. Returns whether the proposal contains only removals.
    async fn check_publish(&self, caller: &Caller, proposal: &Proposal) -> Result<bool> {
        self.check_namespaces_writable(caller, &proposal.configs)?;
        if let Some(proposed_rules) = &proposal.rules {
            return self.check_rules(proposed_rules).map(|()| false);
        }
        let id = proposal.id;
        let fallback_proposal = proposal.clone();
        // Read the proposal again: publishing another proposal that was due at the same time may have rebased it.
        if read_storage(&self.state, move |state| {
            state.is_rotation_outdated(
                &state.proposal(id)?.unwrap_or(fallback_proposal),
                clock::wall_ms(),
            )
        })
        .await?
        {
            return Err(rejection_error(ProposalError::RotationOutdated));
        }
        if let Some(rotation) = &proposal.rotation {
            return self
                .resolver
                .check_any_member_has_key(&rotation.secret(), Some(rotation.version))
                .await
                .map(|()| false);
        }
        for step in read_storage(&self.state, move |state| state.proposal_contents(id)).await? {
            if let BatchStepOperation::Publish(mut publish) = step.change {
                for request in publish
                    .secrets
                    .iter()
                    .filter(|request| request.version != PinnedVersion::Current)
                {
                    let secret = SecretId::new(&publish.key.namespace_id(), &request.name);
                    self.resolver
                        .check_any_member_has_key(&secret, request.version.number())
                        .await?;
                }
                self.check_no_new_literal_reference(&publish).await?;
                let syntax_result = self.syntax.check_syntax(&mut publish, true).await;
                syntax_result.map_err(|error| match error {
                    Error::Invalid(reason) => Error::Invalid(format!(
                        "{}/{}: {reason}",
                        publish.key.group(),
                        publish.key.data_id()
                    )),
                    error => error,
                })?;
            }
        }
        Ok(proposal.configs.iter().all(|change| change.new_md5.is_empty()))
    }

    /// Rejects references to secrets that would reach applications as literal text for the first time. Proposals from
    /// before feature level 9 can contain them.
    async fn check_no_new_literal_reference(&self, publish: &Publish) -> Result<()> {
        if !publish.secrets.is_empty() || !reference::is_in(&publish.content) {
            return Ok(());
        }
        let stored = self.state.all_versions(&publish.key);
        let is_current = stored.iter().any(|version| version.md5() == publish.md5);
        if is_current || self.syntax.attributes_in_history(publish).await?.is_some() {
            return Ok(());
        }
        Err(Error::Invalid(format!(
            "{}/{}: applications would get references to secrets as literal text; create the secrets, and propose the change again",
            publish.key.group(),
            publish.key.data_id()
        )))
    }

    /// Applications can have write permission too, so the operator must say who approves.
    fn check_approvers_are_named(&self, proposed_rules: &ProposedRules) -> Result<()> {
        let namespace = NamespaceId::new(&proposed_rules.namespace_id);
        let all_rules = self.state.approval_rules();
        if self.state.has_feature(Feature::ExplicitChoices)
            && all_rules.has_new_rule_without_role(&namespace, &proposed_rules.rules)
        {
            return Err(Error::Invalid(
                "a new approval rule must name its approver role (--approver-role); '*' lets every account with write \
                 permission approve, also that of an application"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    fn check_rules(&self, proposed_rules: &ProposedRules) -> Result<()> {
        let namespace = NamespaceId::new(&proposed_rules.namespace_id);
        let rules = &proposed_rules.rules;
        // Approval rules can outlive their namespace, and must be removable then.
        if self.state.namespace(&namespace).is_none()
            && self
                .state
                .approval_rules()
                .is_at_least_as_strict(&namespace, rules)
        {
            return Err(Error::NotFound(format!(
                "no namespace has the ID {namespace}: run `rnacos namespace ls` to list the IDs"
            )));
        }
        if rules.len() > RULES_MAX {
            return Err(Error::Invalid(format!(
                "at most {RULES_MAX} approval rules can be set per request"
            )));
        }
        // Cap the required approvals; otherwise a rule could block all changes to its configs and to itself.
        if rules.iter().any(|rule| rule.approvals > APPROVALS_MAX) {
            return Err(Error::Invalid(format!(
                "an approval rule can require at most {APPROVALS_MAX} approvals"
            )));
        }
        if rules
            .iter()
            .any(|rule| rule.group_name.len().max(rule.data_id.len()) > PATTERN_BYTES_MAX)
        {
            return Err(Error::Invalid(format!(
                "the group or Data ID pattern exceeds the maximum length of {PATTERN_BYTES_MAX} bytes"
            )));
        }

        for role in rules.iter().filter_map(Rule::role) {
            check_name("role", role)?;
        }

        let all_rules = self.state.approval_rules();
        let completed = all_rules.with_stored_roles(&namespace, rules);
        let links = self.state.namespace_links();
        if let Some((child, parent)) = all_rules.find_stricter_child(&links, &namespace, &completed) {
            return Err(Error::Conflict(format!(
                "namespace {child} inherits from {parent}, so changes in {parent} would bypass an approval rule of \
                 {child}: {parent} needs the same rule, or one for all configs, with as many approvals and the same \
                 approver role"
            )));
        }

        // A stored rule must stay valid, because removing it needs approvals.
        let stored = all_rules.for_namespace(&namespace);
        let is_stored = |rule: &Rule| stored.iter().any(|other| other.has_same_patterns(rule));
        let mut new_rules = rules.iter().filter(|rule| !is_stored(rule));
        match new_rules.find_map(Rule::impossible_pattern) {
            Some(pattern) => Err(impossible_pattern_error(pattern)),
            None => Ok(()),
        }
    }

    async fn commit(&self, caller: &Caller, edit: ProposalEdit) -> Result<EditedProposal> {
        let edited = |id, is_existing| EditedProposal {
            id,
            warnings: BTreeMap::new(),
            is_existing,
        };
        let reason = match self
            .log
            .propose(caller, Command::Proposal(Box::new(edit)))
            .await?
        {
            Outcome::ProposalDone(id) => return Ok(edited(id, false)),
            Outcome::ProposalFound(id) => return Ok(edited(id, true)),
            Outcome::ProposalRefused(ProposalError::NotApproved) if caller.declares_emergency() => {
                return Err(self.rejected_emergency_error(caller));
            }
            Outcome::ProposalRefused(rejection) => return Err(rejection_error(rejection)),
            Outcome::BatchRefused { reason, .. } => reason,
            Outcome::ResourceRefused => BatchStepError::PreconditionFailed,
            other => return Err(unexpected_outcome_error(other)),
        };
        Err(Error::Conflict(format!("{reason}; nothing was published")))
    }

    /// Explains why an emergency has not replaced the missing approvals of a proposal.
    fn rejected_emergency_error(&self, caller: &Caller) -> Error {
        if self.state.has_feature(Feature::AuditFacts) || !self.can_bypass_approval(&caller.identity) {
            return Error::NeedsEmergencyRole;
        }
        Error::FeatureLevel(
            "publishing a proposal in an emergency requires feature level 10: finish the upgrade of all nodes first"
                .to_owned(),
        )
    }

    async fn require_proposal(&self, id: u64) -> Result<Proposal> {
        let proposal = read_storage(&self.state, move |state| state.proposal(id)).await?;
        proposal.ok_or_else(|| rejection_error(ProposalError::Missing))
    }
}

/// Checks the permission for every resource that a proposal changes. For a rotation, write permission for the secret is
/// sufficient.
fn check_proposal_permission(
    state: &Reader,
    access: &Access,
    caller: &Caller,
    proposal: &Proposal,
    action: Action,
) -> Result<()> {
    if let Some(rotation) = &proposal.rotation {
        let secret_permission = SecretAccess(access).check_write_permission(caller, &rotation.secret());
        if secret_permission.is_ok() || proposal.configs.is_empty() {
            return secret_permission;
        }
        if action == Action::Write && proposal.ensure_open_at_revision(None).is_ok() {
            check_change_permissions(access, caller, &state.rotation_changes(rotation), action)?;
        }
    }
    match &proposal.rules {
        Some(_) => access.check_caller_permission(caller, &AccessRequirement::Administrator),
        None => check_change_permissions(access, caller, &proposal.configs, action),
    }
}

fn check_change_permissions(
    access: &Access,
    caller: &Caller,
    changes: &[ProposedChange],
    action: Action,
) -> Result<()> {
    changes.iter().try_for_each(|change| {
        change.with_permission_resource(|target| {
            access.check_caller_permission(caller, &AccessRequirement::Resource(*target, action))
        })
    })
}

fn rejection_error(rejection: ProposalError) -> Error {
    match rejection {
        ProposalError::Missing => Error::NotFound(rejection.to_string()),
        rejection => Error::Conflict(rejection.to_string()),
    }
}

fn validate_edit(
    ProposalEdit {
        edit,
        steps,
        resource,
        rotation,
    }: &ProposalEdit,
) -> Result<()> {
    let (text_bytes, requires_changes) = match edit {
        Edit::Open { reason, rules, .. } => (reason.len(), rules.is_none()),
        Edit::Revise { reason, .. } => (reason.len(), true),
        Edit::Reject { text, .. } | Edit::Comment { text, .. } => (text.len(), false),
        _ => (0, false),
    };
    if usize::from(!steps.is_empty()) + usize::from(resource.is_some() || rotation.is_some())
        != usize::from(requires_changes)
    {
        return Err(Error::Invalid(
            "a proposal must contain either config changes or approval rules".to_owned(),
        ));
    }
    if steps.len() > BATCH_STEPS_MAX {
        return Err(Error::TooLarge(format!(
            "at most {BATCH_STEPS_MAX} configs can be changed together, got {}",
            steps.len()
        )));
    }
    if text_bytes > COMMENT_BYTES_MAX {
        return Err(Error::Invalid(format!(
            "the reason or comment exceeds the maximum length of {COMMENT_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}
