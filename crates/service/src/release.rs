//! The release pipeline, through which every change of configs, gray versions, MCP servers, agents, prompts and skills
//! passes.
//!
//! | Stage | Purpose |
//! |---|---|
//! | plan | a service turns a request into a [`Release`], without side effects |
//! | permit | checks the permission for everything that the release writes |
//! | check | validates the size, the owner of the namespace, the references to secrets, and the syntax; see [`Origin`] |
//! | route | immediate, emergency, proposal, or scheduled; see [`ReleaseOptions`](super::base::release_options::ReleaseOptions) |
//! | commit | one log entry. The state machine checks preconditions and rules when it applies the entry |
//! | report | cancels the schedules of the proposals that the release has made outdated, and names them |
//!
//! A dry run takes the same path, but instead of committing it asks the state machine what the outcome would be.

mod edit_base;
pub mod gray_base;
mod gray_checks;
mod inheritance;
mod model;
mod origin;
mod push;
mod rotation;
mod secret_references;
mod secret_values;

use std::ops::ControlFlow;
use std::sync::Arc;

pub use self::edit_base::EditBase;
pub(crate) use self::model::NO_CONTENT_MD5;
use self::model::ReleaseEntryKind;
pub use self::model::{References, Release, ValidatedPublish};
pub use self::origin::Origin;
use super::access::unapproved_writes::describe_target;
use super::access::{Access, AccessRequirement};
use super::base::caller::Caller;
use super::base::dependencies::SharedDependencies;
use super::base::error_mapping::unexpected_outcome_error;
use super::base::release_options::ProposalOptions;
use super::base::replicated_log::ReplicatedLog;
use super::proposals::Proposals;
use super::secret_resolver::SecretResolver;
use super::syntax::SyntaxChecker;
use crate::base::blocking::read_storage;
use domain::access::{Action, Resource};
pub use domain::api::releases::ReleaseResult;
use domain::config::GrayError;
use domain::config::batch::{BatchStepError, BatchStepOperation};
use domain::model::{ConfigKey, Reason};
use domain::proposal::{Edit, ProposedChange, ScheduledTime};
use domain::state::{Command, Outcome, ProposalEdit, Reader};
use engine::error::{Error, Result};

/// Maximum length of the change message that the config history stores with each change, in characters.
const REASON_LENGTH_MAX: usize = 1_024;
/// Maximum number of audit rows that are searched for the author of a release, when a request adds changes to it with
/// `partOf`.
const SCANNED_AUDIT_ROWS_MAX: usize = 100_000;
/// Maximum number of warnings that a proposal stores. Additional ones are only counted.
const STORED_WARNINGS_MAX: usize = 20;
/// Length to which a proposal truncates a stored warning, in bytes.
const STORED_WARNING_BYTES_MAX: usize = 1_024;

/// Validates, authorizes and commits releases (atomic sets of config or AI registry changes).
#[derive(Debug)]
pub struct Releases {
    /// The syntax rules of the namespaces.
    pub syntax: SyntaxChecker,
    /// Memory that this node may use; 0 if it is not known.
    memory_bytes: usize,
    log: ReplicatedLog,
    pub(crate) state: Arc<Reader>,
    pub(crate) access: Arc<Access>,
    proposals: Arc<Proposals>,
    /// Resolves references to secrets.
    pub resolver: Arc<SecretResolver>,
}

impl Releases {
    /// Creates the release service.
    pub fn new(
        shared: &SharedDependencies,
        access: Arc<Access>,
        proposals: Arc<Proposals>,
        resolver: Arc<SecretResolver>,
    ) -> Releases {
        Releases {
            log: shared.log.clone(),
            state: Arc::clone(&shared.state),
            access,
            syntax: SyntaxChecker::new(shared),
            memory_bytes: shared.memory_bytes,
            proposals,
            resolver,
        }
    }

    /// Executes a release atomically, as the caller's options specify: immediately, as a proposal, or as a
    /// dry run.
    ///
    /// # Errors
    /// See [`Error`]. All errors except `Indeterminate` mean that nothing was done.
    pub async fn execute(&self, caller: &Caller, mut release: Release) -> Result<ReleaseResult> {
        let mut result = ReleaseResult {
            is_dry_run: caller.release_options.is_dry_run,
            ..ReleaseResult::default()
        };
        if release.is_empty() {
            return Ok(result);
        }
        self.check_release_permissions(caller, &release)?;
        if caller.release_options.proposal.is_some() {
            // Deleting a config also deletes its gray versions. Add those removals as steps, so that reviewers see
            // them.
            release
                .steps
                .extend(self.state.implied_gray_removals(&release.steps));
        }
        let reason = attach_reason(caller, &mut release)?;
        if self.involves_gray_versions(&release) {
            Box::pin(self.check_gray_steps(caller, &mut release, &mut result.warnings)).await?;
        }
        if self.may_involve_secrets(&release) {
            self.pin_secrets(caller, &mut release, &mut result.warnings)
                .await?;
        }
        if self.state.has_used_links() {
            Box::pin(self.check_ended_overrides(caller, &release, &mut result.warnings)).await?;
            result
                .warnings
                .extend(self.inheritance_warnings(caller, &release));
        }
        // Syntax errors are not stored, because the review of a proposal finds them itself.
        let author_warnings = result.warnings.clone();
        self.validate_release(caller, &mut release, &mut result.warnings)
            .await?;
        match caller.release_options.proposal {
            None => match self.schedules_affected_by(&release) {
                watched if watched.is_empty() => {
                    result.release = self.commit_release(caller, release).await?
                }
                watched => {
                    Box::pin(self.commit_beside_schedules(caller, release, &watched, &mut result)).await?
                }
            },
            Some(proposal_options) => {
                let warnings = Releases::warnings_to_store(caller, author_warnings);
                let edit = to_proposal_edit(proposal_options, reason, warnings, release);
                // Boxed, so that this rare path does not enlarge the future of every ordinary publish.
                Box::pin(self.propose(caller, edit, &mut result)).await?;
            }
        }
        Ok(result)
    }

    /// Executes the parts of a release that may not fit into one log entry.
    ///
    /// # Errors
    /// Same as [`Releases::execute`]. With several parts, the first ones may have been committed.
    pub(crate) async fn execute_parts(&self, caller: &Caller, parts: Vec<Release>) -> Result<ReleaseResult> {
        if parts.len() > 1 && !caller.release_options.is_dry_run {
            // Do a dry run first, so that a missing permission or an approval rule does not stop the release halfway.
            let mut dry_run = caller.with_dry_run();
            dry_run.release_options.is_precheck = true;
            for part in &parts {
                self.execute(&dry_run, part.clone()).await?;
            }
        }
        let mut result = ReleaseResult {
            is_dry_run: caller.release_options.is_dry_run,
            ..ReleaseResult::default()
        };
        for part in parts {
            result.merge(self.execute(caller, part).await?);
        }
        Ok(result)
    }

    /// Checks one permission of a caller, for a resource that a planned release reads or refers to.
    ///
    /// # Errors
    /// The caller does not have the permission.
    pub fn check_permission(&self, caller: &Caller, resource: Resource<'_>, action: Action) -> Result<()> {
        self.access
            .check_caller_permission(caller, &AccessRequirement::Resource(resource, action))
    }

    fn check_release_permissions(&self, caller: &Caller, release: &Release) -> Result<()> {
        let action = caller.release_options.required_action();
        if let Some((namespace, name)) = &release.subject {
            return self.check_permission(caller, Resource::for_ai_resource(namespace, Some(name)), action);
        }
        if !release.origin.checks().requires_config_permissions && caller.release_options.proposal.is_none() {
            return Ok(());
        }
        let mut keys = release.steps.iter().map(|step| step.key());
        keys.try_for_each(|key| self.check_permission(caller, Resource::config(key), action))
    }

    /// Rejects a release if the total config size would exceed this node's memory; all configs are kept in memory.
    /// `secret_bytes` is the size of a secret value that is stored along with it.
    pub(crate) fn check_memory(&self, release: &Release, secret_bytes: usize) -> Result<()> {
        let publishes = release.steps.iter().filter_map(|step| match &step.change {
            BatchStepOperation::Publish(publish) => Some(publish),
            BatchStepOperation::Remove(_) => None,
        });
        let added_bytes = secret_bytes
            + publishes
                .clone()
                .map(|publish| publish.content.len())
                .sum::<usize>();
        let stored_bytes = self.state.config_bytes();
        let limit_bytes = engine::capacity::config_bytes_max(self.memory_bytes);
        if limit_bytes == 0 || stored_bytes + added_bytes <= limit_bytes {
            return Ok(());
        }
        let replaced_configs = publishes.filter_map(|publish| self.state.get(&publish.key));
        let replaced_bytes: usize = replaced_configs.map(|entry| entry.content.len()).sum();
        if added_bytes <= replaced_bytes
            || (stored_bytes + added_bytes).saturating_sub(replaced_bytes) <= limit_bytes
        {
            return Ok(());
        }
        Err(Error::Unavailable(format!(
            "the configs would use more than {} MiB, three quarters of this node's memory: nothing was written; \
             delete configs, or add memory (RNACOS_MEMORY)",
            limit_bytes >> 20
        )))
    }

    async fn validate_release(
        &self,
        caller: &Caller,
        release: &mut Release,
        warnings: &mut Vec<String>,
    ) -> Result<()> {
        self.check_memory(release, 0)?;
        let is_batch = matches!(release.entry_kind, ReleaseEntryKind::Batch);
        if !matches!(release.entry_kind, ReleaseEntryKind::RemoveByIds(_)) {
            Release::check_change_count(release.steps.len())?;
        }
        // A prompt or skill may be deleted in a read-only synced namespace, so that the sync can replace it with the
        // version of the remote registry.
        if let ReleaseEntryKind::Resource(resource_write) = &release.entry_kind
            && resource_write.resource.is_some()
        {
            self.log
                .check_namespace_writable(caller, &resource_write.key.namespace)?;
        }
        let may_reject = release.origin.checks().rejects_syntax_errors;
        for step in &mut release.steps {
            // Gray versions may be removed in a read-only synced namespace, because a pre-existing one must not
            // override the synced config forever.
            if !step.removes_gray_version() {
                self.log
                    .check_namespace_writable(caller, &step.key().namespace_id())?;
            }
            let BatchStepOperation::Publish(publish) = &mut step.change else {
                continue;
            };
            let syntax_result = match self.syntax.check_syntax(publish, may_reject).await {
                Ok(None) if caller.release_options.is_dry_run && !caller.release_options.is_precheck => {
                    Box::pin(self.syntax.find_unchecked_error(publish)).await
                }
                checked => checked,
            };
            let with_config_name = |text: String| {
                if is_batch {
                    format!("{}: {text}", config_display_name(&publish.key))
                } else {
                    text
                }
            };
            match syntax_result {
                Ok(warning) => warnings.extend(warning.map(with_config_name)),
                Err(Error::Invalid(reason)) => return Err(Error::Invalid(with_config_name(reason))),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// IDs of the scheduled proposals for the configs of a release, or for its prompt or skill.
    fn schedules_affected_by(&self, release: &Release) -> Vec<u64> {
        let index = self.state.proposal_index();
        if !index.has_schedules() {
            return Vec::new();
        }
        let keys = match &release.entry_kind {
            ReleaseEntryKind::Resource(write) => vec![ProposedChange::from_ai_resource_write(write).key()],
            _ => release.steps.iter().map(|step| step.key().clone()).collect(),
        };
        index.schedules_changing(&keys)
    }

    /// Commits a release, and warns about the scheduled proposals that it makes outdated.
    async fn commit_beside_schedules(
        &self,
        caller: &Caller,
        release: Release,
        watched: &[u64],
        result: &mut ReleaseResult,
    ) -> Result<()> {
        let warnings = if caller.release_options.is_dry_run {
            let is_resource = matches!(release.entry_kind, ReleaseEntryKind::Resource(_));
            let steps = release.steps.clone();
            self.commit_release(caller, release).await?;
            if is_resource {
                self.proposals.predict_lapse_of(watched.to_vec()).await?
            } else {
                self.proposals.predict_lapsed_schedules(steps).await?
            }
        } else {
            let commit = self.commit_release(caller, release);
            let (id, warnings) = self.proposals.watch_schedules(caller, watched, commit).await?;
            result.release = id;
            warnings.into_values().collect()
        };
        result.warnings.extend(warnings);
        Ok(())
    }

    fn commit_release(&self, caller: &Caller, release: Release) -> impl Future<Output = Result<Option<u64>>> {
        self.commit(
            caller,
            RejectionContext::from_release(&release),
            release.into_command(),
        )
    }

    /// Commits a release to the Raft log. Returns its ID, if the caller requested it.
    async fn commit(
        &self,
        caller: &Caller,
        rejection_context: RejectionContext,
        command: Command,
    ) -> Result<Option<u64>> {
        let multi_part = caller.release_options.multi_part.as_ref();
        if let Some(id) = multi_part.and_then(|multi_part| multi_part.continued_id) {
            Box::pin(self.check_release_author(caller, id)).await?;
        }
        let is_recorded = caller.application_write.is_some() && !caller.release_options.is_dry_run;
        let recorded_target = is_recorded.then(|| describe_target(&command));
        let outcome = if caller.release_options.is_dry_run {
            Box::pin(self.log.predict_rejection(caller, &command)).await?
        } else if let Some(multi_part) = multi_part {
            Some(Box::pin(self.log.propose_release_part(caller, multi_part, command)).await?)
        } else {
            Some(self.log.propose(caller, command).await?)
        };
        if let (Some(Outcome::ApprovalMissing), Some(target)) = (outcome, recorded_target) {
            self.access.unapproved_writes.record(caller, &target);
        }
        match outcome {
            Some(Outcome::Released(id)) => Ok(Some(id)),
            None => Ok(None),
            Some(applied) if applied.is_change_applied() => Ok(None),
            Some(rejection) => Err(rejection_context.error(rejection)),
        }
    }

    /// Checks that the caller is the author of a release. Only the author may add to it, because an undo reverts the
    /// entire release and needs the permissions for all of it.
    async fn check_release_author(&self, caller: &Caller, id: u64) -> Result<()> {
        self.log.catch_up().await?;
        let user = caller.user().to_owned();
        let audit_search = read_storage(&self.state, move |state| {
            let mut is_author = false;
            let mut scanned_rows = 0;
            let scan_result = state.for_each_audit_row(None, |_, record| {
                scanned_rows += 1;
                is_author = record.release == id && record.user == user;
                if record.release == id || scanned_rows == SCANNED_AUDIT_ROWS_MAX {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            });
            scan_result.map(|()| is_author && id != 0)
        });
        if audit_search.await? {
            Ok(())
        } else {
            Err(Error::Invalid(
                "partOf must be the ID of one of your recent releases".to_owned(),
            ))
        }
    }

    /// The warnings that a proposal stores for its approvers: those of the planning, and then `warnings`.
    fn warnings_to_store(caller: &Caller, warnings: Vec<String>) -> Vec<String> {
        let mut stored = caller.release_options.planning_warnings.clone();
        stored.extend(warnings);
        for warning in &mut stored {
            warning.truncate(warning.floor_char_boundary(STORED_WARNING_BYTES_MAX));
        }

        let omitted = stored.len().saturating_sub(STORED_WARNINGS_MAX);
        if omitted > 0 {
            stored.truncate(STORED_WARNINGS_MAX);
            let text = format!("more warnings for the author, which are not shown: {omitted}");
            stored.push(text);
        }
        stored
    }

    async fn propose(&self, caller: &Caller, edit: ProposalEdit, result: &mut ReleaseResult) -> Result<()> {
        if caller.release_options.is_dry_run {
            result
                .warnings
                .extend(self.proposals.dry_run_edit(caller, edit).await?);
            return Ok(());
        }
        let mut edited = self.proposals.edit(caller, edit).await?;
        result.proposal = Some(edited.id);
        result.is_existing = edited.is_existing;
        result.warnings.extend(edited.repetition_warning());
        result.warnings.extend(self.proposals.warnings(edited.id).await);
        // The warnings above already say whether the new proposal is outdated.
        edited.warnings.remove(&edited.id);
        result.warnings.extend(edited.warnings.into_values());
        Ok(())
    }
}

/// Converts a release into a proposal edit.
fn to_proposal_edit(
    proposal_options: ProposalOptions,
    reason: String,
    warnings: Vec<String>,
    release: Release,
) -> ProposalEdit {
    let time = proposal_options.at_ms.map(|at_ms| ScheduledTime {
        at_ms,
        ..ScheduledTime::default()
    });
    let edit = match proposal_options.replaces {
        None => Edit::Open {
            reason,
            rules: None,
            time,
            subject: release.subject.map(|(_, name)| name),
            warnings,
        },
        Some(revised) => Edit::Revise {
            id: revised.id,
            revision: revised.revision,
            reason,
            time,
            warnings,
        },
    };
    ProposalEdit {
        edit,
        steps: release.steps,
        rotation: None,
        resource: match release.entry_kind {
            ReleaseEntryKind::Resource(resource_write) => Some(resource_write),
            _ => None,
        },
    }
}

/// Attaches the caller's change message to the steps of a release. For a proposal, returns the single message
/// that covers all steps.
fn attach_reason(caller: &Caller, release: &mut Release) -> Result<String> {
    let reason = &caller.release_options.reason;
    if caller.release_options.proposal.is_some() {
        if !caller.release_options.emergency.is_empty() {
            return Err(Error::Invalid(
                "an emergency change is published immediately: it cannot be proposed or scheduled".to_owned(),
            ));
        }
        release.prepare_for_proposal();
        let mut reason = reason.clone();
        for step in &mut release.steps {
            let step_message = std::mem::take(&mut step.authorship_mut().message);
            if reason.is_empty() {
                reason = step_message;
            }
        }
        return Ok(reason);
    }
    if reason.chars().count() > REASON_LENGTH_MAX {
        return Err(Error::Invalid(format!(
            "the change message exceeds the maximum length of {REASON_LENGTH_MAX} characters"
        )));
    }
    if !reason.is_empty() {
        for step in &mut release.steps {
            step.authorship_mut().message.clone_from(reason);
        }
    }
    Ok(String::new())
}

/// The config and resource names needed to describe a rejection by the state machine. They are copied beforehand,
/// because proposing the release consumes it.
#[derive(Default)]
struct RejectionContext {
    /// The config key of each step of a batch, in step order.
    steps: Vec<ConfigKey>,
    /// The kind and name of the changed prompt or skill; empty for configs.
    resource: String,
}

impl RejectionContext {
    fn from_release(release: &Release) -> RejectionContext {
        let mut steps = Vec::new();
        let mut resource = String::new();
        match &release.entry_kind {
            ReleaseEntryKind::Batch => steps.extend(release.steps.iter().map(|step| step.key().clone())),
            ReleaseEntryKind::Resource(resource_write) => {
                resource = format!("{} {}", resource_write.key.kind.as_str(), resource_write.key.name)
            }
            ReleaseEntryKind::Single | ReleaseEntryKind::RemoveByIds(_) => {}
        }
        RejectionContext { steps, resource }
    }

    fn error(&self, rejection: Outcome) -> Error {
        match rejection {
            Outcome::CasMismatch => Error::CasMismatch,
            Outcome::SecretRefused(error) => Error::Conflict(format!("{error}; nothing was changed")),
            Outcome::GrayRefused(error)
            | Outcome::BatchRefused {
                reason: BatchStepError::Gray(error),
                ..
            } => gray_rejection_error(error),
            Outcome::BatchRefused { position, reason } => {
                let key = usize::try_from(position)
                    .ok()
                    .and_then(|index| self.steps.get(index));
                if reason == BatchStepError::NameTaken {
                    return name_taken_error(key);
                }
                let name = key.map(config_display_name).unwrap_or_default();
                Error::Conflict(format!("{name}: {reason}; nothing was changed"))
            }
            Outcome::ResourceRefused => Error::Conflict(format!(
                "the {} is being modified by another request",
                self.resource
            )),
            other => unexpected_outcome_error(other),
        }
    }
}

/// `key` is the rejected step of a batch.
fn name_taken_error(key: Option<&ConfigKey>) -> Error {
    let mut text = format!("{}: update that server instead", BatchStepError::NameTaken);
    if let Some(key) = key {
        text = format!("{}: {text}", config_display_name(key));
    }
    Error::rejected(Reason::NameTaken, text)
}

pub(crate) fn config_display_name(key: &ConfigKey) -> String {
    format!("{}/{}", key.group(), key.data_id())
}

pub(super) fn gray_rejection_error(rejection: GrayError) -> Error {
    let code = match rejection {
        GrayError::TooMany => 20_010,
        GrayError::RuleFormat => 20_011,
        GrayError::RuleVersion => 20_012,
        GrayError::RuleKind => 20_013,
    };
    Error::Gray {
        code,
        text: rejection.to_string(),
    }
}
