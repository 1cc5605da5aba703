//! Reads secrets, and finds the configs and proposals that use them.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{ReadError, Reader, read_history_row_range, read_history_rows};
use crate::config::batch::BatchStep;
use crate::config::{Authorship, Rotation, SelectedVersion};
use crate::proposal::{Proposal, ProposalStatus, ProposedChange};
use crate::secret::{SecretError, SecretId, Secrets};

/// Number of configs whose history is searched for a rotation. It appears in that of every config that it changed.
const HISTORIES_MAX: usize = 16;

impl Reader {
    /// All secrets, from memory. A change of a secret is visible before any config that pins it.
    pub fn secrets(&self) -> Arc<Secrets> {
        self.view.load().secrets.load_full()
    }

    /// Whether the cluster has any secret.
    pub fn has_secrets(&self) -> bool {
        !self.view.load().secrets.load().is_empty()
    }

    pub(in crate::state) fn set_secrets(&self, secrets: Arc<Secrets>) {
        self.view.load().secrets.store(secrets);
    }

    /// All stable and gray versions that pin a secret, sorted by config.
    pub fn versions_with_secrets(&self) -> Vec<SelectedVersion> {
        self.view.load().store.versions_with_secrets()
    }

    /// The stable and gray versions that pin this secret, sorted by config.
    pub fn versions_using_secret(&self, id: &SecretId) -> Vec<SelectedVersion> {
        let mut versions = self.versions_with_secrets();
        versions.retain(|version| {
            version.key().namespace() == id.namespace.as_str() && version.pins().get(&id.name).is_some()
        });
        versions
    }

    /// Checks that a rotation can take effect.
    ///
    /// # Errors
    /// A newer one has taken effect, or the version no longer exists.
    pub fn check_rotation(&self, rotation: &Rotation) -> Result<(), SecretError> {
        let secrets = self.secrets();
        if rotation.is_superseded(&secrets) {
            return Err(SecretError::Superseded);
        }

        let secret = secrets.get(&rotation.secret());
        let version = secret.and_then(|secret| secret.version(rotation.version));
        if version.is_none() && rotation.version != 0 {
            return Err(SecretError::Missing);
        }
        Ok(())
    }

    /// The changes that a rotation would make now.
    pub fn rotation_steps(&self, rotation: &Rotation, authorship: &Authorship) -> Vec<BatchStep> {
        let mut config_versions = self.versions_using_secret(&rotation.secret());
        config_versions.retain(|version| version.pins().get(&rotation.name) != Some(rotation.version));
        config_versions
            .iter()
            .map(|version| rotation.step(version, authorship))
            .collect()
    }

    /// Like [`Reader::rotation_steps`], without the contents.
    pub fn rotation_changes(&self, rotation: &Rotation) -> Vec<ProposedChange> {
        self.rotation_steps(rotation, &Authorship::default())
            .iter()
            .map(ProposedChange::from_batch_step)
            .collect()
    }

    /// Whether a proposal is a rotation that must not take effect.
    ///
    /// # Errors
    /// The proposal cannot be read.
    pub fn is_rotation_outdated(&self, proposal: &Proposal, now_ms: i64) -> Result<bool, ReadError> {
        let Some(rotation) = &proposal.rotation else {
            return self.is_legacy_rotation_outdated(proposal);
        };
        if self.check_rotation(rotation).is_err() || self.was_superseded(proposal, rotation)? {
            return Ok(true);
        }

        let rules = self.approval_rules();
        let directory = self.access_directory();
        let context = self.approval_context(&directory, now_ms);
        Ok(proposal.misses_approvals_for(self.rotation_changes(rotation), &rules, context))
    }

    /// Whether the history shows a rotation after the proposal that has been undone since. The secret does not record
    /// that at feature level 5, or for a proposed undo.
    pub(super) fn was_superseded(&self, proposal: &Proposal, rotation: &Rotation) -> Result<bool, ReadError> {
        let tables = self.tables()?;
        let config_versions = self.versions_using_secret(&rotation.secret());
        let current_keys = config_versions
            .iter()
            .take(HISTORIES_MAX)
            .map(|version| version.key().clone());
        let proposed_keys = proposal
            .configs
            .iter()
            .take(HISTORIES_MAX)
            .map(ProposedChange::key);
        for key in BTreeSet::from_iter(proposed_keys.chain(current_keys)) {
            let row_range = read_history_row_range(&tables, &key)?;
            for stored in read_history_rows(&tables, &key, (row_range.oldest..row_range.next).rev()) {
                let row = stored?.1.row;
                if row.id.log_index() < proposal.revision {
                    break;
                }
                if row
                    .attributes
                    .secret_versions
                    .get(&rotation.name)
                    .is_some_and(|pinned_version| rotation.is_superseded_by(pinned_version))
                {
                    return self.check_not_reloading(true);
                }
            }
        }
        self.check_not_reloading(false)
    }

    /// The IDs of the scheduled rotations that are outdated or have failed.
    ///
    /// # Errors
    /// The proposals cannot be read.
    pub fn blocked_rotations(&self, now_ms: i64) -> Result<Vec<u64>, ReadError> {
        let mut found = Vec::new();
        for id in self.proposal_index().timed_rotations() {
            if let Some(proposal) = self.proposal(id)?
                && (!proposal.error.is_empty() || self.is_rotation_outdated(&proposal, now_ms)?)
            {
                found.push(id);
            }
        }
        Ok(found)
    }

    /// Whether a config, a gray version or an open proposal refers to a secret.
    ///
    /// # Errors
    /// The proposals cannot be read.
    pub fn is_secret_in_use(&self, id: &SecretId) -> Result<bool, ReadError> {
        Ok(!self.versions_pinned_by_configs(id).is_empty()
            || !self.versions_pinned_by_proposals(id)?.is_empty())
    }

    pub(in crate::state) fn versions_pinned_by_configs(&self, id: &SecretId) -> BTreeSet<u64> {
        let users = self.versions_using_secret(id);
        users
            .iter()
            .filter_map(|version| version.pins().get(&id.name))
            .collect()
    }

    /// The versions of a secret that open proposals pin. Contains 0 if a proposal refers to the secret without changing
    /// its version.
    pub(in crate::state) fn versions_pinned_by_proposals(
        &self,
        id: &SecretId,
    ) -> Result<BTreeSet<u64>, ReadError> {
        let open = self
            .proposals()?
            .into_iter()
            .filter(|proposal| proposal.phase == ProposalStatus::Open);
        Ok(open.flat_map(|proposal| proposal.secret_versions(id)).collect())
    }
}
