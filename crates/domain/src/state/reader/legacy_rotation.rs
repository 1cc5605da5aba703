//! Proposed rotations in the format of feature level 5, which upgraded clusters and backups can still contain.
//!
//! Such a proposal has no rotation field. It stores one publish for each config that used the secret when it was opened.

use super::{ReadError, Reader};
use crate::config::Rotation;
use crate::proposal::{Proposal, ProposalStatus, ProposedChange};

impl Reader {
    /// Returns the rotation that the publishes of an open proposal amount to; `None` for any other proposal.
    pub(in crate::state) fn legacy_rotation(
        &self,
        proposal: &Proposal,
    ) -> Result<Option<Rotation>, ReadError> {
        if proposal.phase != ProposalStatus::Open
            || proposal.rotation.is_some()
            || !proposal.pins_secret_version()
        {
            return Ok(None);
        }
        Ok(Rotation::from_republish_steps(
            &self.proposal_contents(proposal.id)?,
            proposal.opened_ms,
            &self.secrets(),
        ))
    }

    /// Whether a proposal is a rotation in this format that must not take effect.
    pub(super) fn is_legacy_rotation_outdated(&self, proposal: &Proposal) -> Result<bool, ReadError> {
        let Some(rotation) = self.legacy_rotation(proposal)? else {
            return Ok(false);
        };
        if rotation.is_superseded(&self.secrets()) || self.was_superseded(proposal, &rotation)? {
            return Ok(true);
        }

        // A rotation must change nothing but the version of the secret.
        let changes_content = proposal
            .configs
            .iter()
            .any(|change| change.old_md5 != change.new_md5);
        if changes_content || self.legacy_rotation_reverts_attributes(proposal)? {
            return Ok(true);
        }

        // A config that has begun to use the secret since would keep the old value.
        let is_proposed = |change: &ProposedChange| proposal.has_common_target(std::slice::from_ref(change));
        Ok(!self.rotation_changes(&rotation).iter().all(is_proposed))
    }

    /// Whether the publishes would revert a config attribute that an earlier scheduled release has changed.
    fn legacy_rotation_reverts_attributes(&self, proposal: &Proposal) -> Result<bool, ReadError> {
        if proposal.configs.iter().all(|change| change.after == 0) {
            return Ok(false);
        }
        let mut changed_attributes = self
            .contents_for_review(proposal)?
            .into_iter()
            .flat_map(|content| content.changed_attributes);
        Ok(changed_attributes.any(|attribute| attribute.name != "secretVersions"))
    }
}
