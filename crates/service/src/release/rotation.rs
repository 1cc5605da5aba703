//! Releases a version of a secret to all configs that use it.

use super::{
    Origin, References, RejectionContext, Release, ReleaseResult, Releases, attach_reason, to_proposal_edit,
};
use crate::access::secret_permissions::SecretAccess;
use crate::base::caller::Caller;
use domain::config::batch::{BatchStepOperation, VERSIONS_PER_ENTRY_MAX};
use domain::config::{Authorship, Rotation};
use domain::secret::PinnedVersion;
use domain::state::{Command, ProposalEdit, SecretEdit};
use engine::error::{Error, Result};

/// Maximum number of attempts to republish the configs of a secret while they are modified concurrently.
const REPUBLISH_ATTEMPTS_MAX: usize = 10;

impl Releases {
    /// Commits a rotation, proposes it, or does a dry run, depending on `caller.release_options`. Committing needs
    /// write permission for the secret, but not for the configs that use it.
    pub(crate) async fn rotate(
        &self,
        caller: &Caller,
        rotation: &Rotation,
        mut authorship: Authorship,
    ) -> Result<ReleaseResult> {
        let secret_id = rotation.secret();
        let options = &caller.release_options;
        SecretAccess(&self.access).check_write_permission(caller, &secret_id)?;
        self.log.check_namespace_writable(caller, &secret_id.namespace)?;
        self.resolver
            .check_any_member_has_key(&secret_id, Some(rotation.version))
            .await?;
        let reason = attach_reason(caller, &mut Release::default())?;
        self.check_rotation(rotation)?;
        let steps = self.state.rotation_steps(rotation, &authorship);
        if steps.len() > VERSIONS_PER_ENTRY_MAX {
            return self.rotate_by_republishing(caller, rotation, &authorship).await;
        }
        let mut result = ReleaseResult {
            is_dry_run: options.is_dry_run,
            ..ReleaseResult::default()
        };
        if let Some(proposal_options) = options.proposal {
            let warnings = Releases::warnings_to_store(caller, Vec::new());
            let edit = ProposalEdit {
                rotation: Some(rotation.clone()),
                ..to_proposal_edit(proposal_options, reason, warnings, Release::default())
            };
            self.propose(caller, edit, &mut result).await?;
        } else if options.is_dry_run {
            // The log entry of a rotation contains no config content, so only an approval rule can reject it. A dry run
            // of one protected config is enough to detect that.
            let step_needing_approval = steps
                .into_iter()
                .find(|step| self.state.required_approvals(step.key()) > 0);
            self.commit(
                caller,
                RejectionContext::default(),
                Command::ConfigBatch(Vec::from_iter(step_needing_approval)),
            )
            .await?;
        } else {
            authorship.message.clone_from(&options.reason);
            let command = Command::Secret(Box::new((
                secret_id,
                SecretEdit::Release(rotation.clone(), authorship),
            )));
            let watched = self.state.proposal_index().schedule_ids();
            let commit = self.commit(caller, RejectionContext::default(), command);
            let (id, warnings) = self.proposals.watch_schedules(caller, &watched, commit).await?;
            result.release = id;
            result.warnings.extend(warnings.into_values());
        }
        Ok(result)
    }

    /// Warns about the schedules that a new secret has made outdated, because they refer to it in literal text.
    pub(crate) async fn report_lapsed_schedules(&self, caller: &Caller) -> Result<Vec<String>> {
        if caller.release_options.is_dry_run || !self.state.proposal_index().has_schedules() {
            return Ok(Vec::new());
        }
        let unchanged = std::future::ready(Ok(()));
        let ((), warnings) = self.proposals.watch_schedules(caller, &[], unchanged).await?;
        Ok(warnings.into_values().collect())
    }

    fn check_rotation(&self, rotation: &Rotation) -> Result<()> {
        self.state
            .check_rotation(rotation)
            .map_err(|error| Error::Conflict(format!("{error}; nothing was changed")))
    }

    /// Rotates a secret by republishing each config that uses it, including configs that start to use it in the
    /// meantime. This is needed for more configs than one log entry can change.
    async fn rotate_by_republishing(
        &self,
        caller: &Caller,
        rotation: &Rotation,
        authorship: &Authorship,
    ) -> Result<ReleaseResult> {
        let options = &caller.release_options;
        let mut result = ReleaseResult::default();
        let is_single_attempt =
            options.is_dry_run || options.proposal.is_some() || rotation.replaces.is_some();
        for _ in 0..REPUBLISH_ATTEMPTS_MAX {
            self.check_rotation(rotation)?;
            let mut steps = self.state.rotation_steps(rotation, authorship);
            for step in steps.iter_mut().filter(|_| !is_single_attempt) {
                if let BatchStepOperation::Publish(publish) = &mut step.change {
                    // A concurrent newer rotation must not be overwritten.
                    publish
                        .secrets
                        .iter_mut()
                        .filter(|request| request.name == rotation.name)
                        .for_each(|request| request.version = PinnedVersion::AtLeast(rotation.version));
                }
            }
            let references = (0..steps.len())
                .map(|position| (position, References::Planned))
                .collect();
            let is_last_attempt = is_single_attempt || steps.is_empty();
            let release = Release {
                steps,
                references,
                origin: Origin::Rotation,
                ..Release::default()
            };
            match Box::pin(self.execute_parts(caller, release.into_parts_for(options))).await {
                Err(Error::Conflict(_)) if !is_last_attempt => {}
                part => result.merge(part?),
            }
            // Keep warnings only for a proposal. The warnings of a direct release describe config content, which the
            // caller may not be allowed to read.
            result.warnings.retain(|_| options.proposal.is_some());
            if is_last_attempt {
                return Ok(result);
            }
        }
        Err(Error::Conflict(format!(
            "version {} of secret {} was stored, but its configs keep changing; set the secret again",
            rotation.version, rotation.name
        )))
    }
}
