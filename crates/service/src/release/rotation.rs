//! Releases a version of a secret to all configs that use it.

use super::{
    References, RejectionContext, Release, ReleaseResult, Releases, attach_reason, to_proposal_edit,
};
use crate::access::secrets::SecretAccess;
use crate::base::caller::Caller;
use domain::config::batch::{BatchStepOperation, VERSIONS_PER_ENTRY_MAX};
use domain::config::{Authorship, Rotation};
use domain::secret::PinnedVersion;
use domain::state::{Command, Feature, ProposalEdit, SecretEdit};
use engine::error::{Error, Result};

/// Maximum number of attempts to republish the configs of a secret while they are modified concurrently.
const ATTEMPTS_MAX: usize = 10;

impl Releases {
    /// Executes a rotation as the caller's options specify. It needs only the write permission for the secret.
    pub(crate) async fn rotate(
        &self,
        caller: &Caller,
        rotation: &Rotation,
        mut authorship: Authorship,
    ) -> Result<ReleaseResult> {
        let id = rotation.secret();
        let options = &caller.release_options;
        SecretAccess(&self.access).check_write_permission(caller, &id)?;
        self.log.check_namespace_writable(caller, &id.namespace)?;
        self.resolver
            .check_any_member_has_key(&id, Some(rotation.version))
            .await?;
        let reason = attach_reason(caller, &mut Release::default())?;
        self.check_rotation(rotation)?;
        let steps = self.state.rotation_steps(rotation, &authorship);
        if !self.state.has_feature(Feature::RotationIntents) || steps.len() > VERSIONS_PER_ENTRY_MAX {
            return self.rotate_by_copies(caller, rotation, &authorship).await;
        }
        let mut released = ReleaseResult {
            is_dry_run: options.is_dry_run,
            ..ReleaseResult::default()
        };
        if let Some(proposing) = options.proposal {
            let edit = ProposalEdit {
                rotation: Some(rotation.clone()),
                ..to_proposal_edit(proposing, reason, Release::default())
            };
            self.propose(caller, edit, &mut released).await?;
        } else if options.is_dry_run {
            // The contents are not part of the log entry, so only the approval rules can reject it.
            let rules = self.state.approval_rules();
            let protected = steps
                .into_iter()
                .find(|it| rules.required_approvals(it.key()) > 0);
            self.commit(
                caller,
                RejectionContext::default(),
                Command::ConfigBatch(Vec::from_iter(protected)),
            )
            .await?;
        } else {
            authorship.message.clone_from(&options.reason);
            let command = Command::Secret(Box::new((id, SecretEdit::Release(rotation.clone(), authorship))));
            let blocked_before = self.resolver.blocked_rotations();
            released.release = self.commit(caller, RejectionContext::default(), command).await?;
            let blocked = self.resolver.blocked_rotations().into_iter();
            released.warnings.extend(
                blocked.filter(|it| !blocked_before.contains(it)).map(|it| {
                    format!("the rotation scheduled as proposal {it} is now outdated; withdraw it")
                }),
            );
        }
        Ok(released)
    }

    fn check_rotation(&self, rotation: &Rotation) -> Result<()> {
        self.state
            .check_rotation(rotation)
            .map_err(|error| Error::Conflict(format!("{error}; nothing was changed")))
    }

    /// Republishes the configs, including those that start to use the secret in the meantime. This is needed below
    /// feature level 6, and for more configs than one log entry can change.
    async fn rotate_by_copies(
        &self,
        caller: &Caller,
        rotation: &Rotation,
        authorship: &Authorship,
    ) -> Result<ReleaseResult> {
        let options = &caller.release_options;
        let mut released = ReleaseResult::default();
        let is_final = options.is_dry_run || options.proposal.is_some() || rotation.replaces.is_some();
        for _ in 0..ATTEMPTS_MAX {
            self.check_rotation(rotation)?;
            let mut steps = self.state.rotation_steps(rotation, authorship);
            for step in steps.iter_mut().filter(|_| !is_final) {
                if let BatchStepOperation::Publish(publish) = &mut step.change {
                    // A concurrent newer rotation must not be overwritten.
                    publish
                        .secrets
                        .iter_mut()
                        .filter(|it| it.name == rotation.name)
                        .for_each(|it| it.version = PinnedVersion::AtLeast(rotation.version));
                }
            }
            let references = (0..steps.len()).map(|at| (at, References::Planned)).collect();
            let is_last = is_final || steps.is_empty();
            let release = Release {
                steps,
                references,
                is_rotation: true,
                ..Release::default()
            };
            match Box::pin(self.execute_parts(caller, release.into_parts_for(options))).await {
                Err(Error::Conflict(_)) if !is_last => {}
                part => released.merge(part?),
            }
            // Other warnings are about the stored content, which the caller may not be allowed to read.
            released.warnings.retain(|_| options.proposal.is_some());
            if is_last {
                return Ok(released);
            }
        }
        Err(Error::Conflict(format!(
            "version {} of secret {} was stored, but its configs keep changing; set the secret again",
            rotation.version, rotation.name
        )))
    }
}
