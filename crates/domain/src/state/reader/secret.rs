//! Reads secrets, and finds the configs and proposals that use them.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{ReadError, Reader};
use crate::config::SelectedVersion;
use crate::proposal::ProposalStatus;
use crate::secret::{SecretId, Secrets};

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
        Ok(open
            .flat_map(|proposal| proposal.configs)
            .filter_map(|change| change.secret_version(id))
            .collect())
    }
}
