//! References stay literal text in a proposal that is older than the first secret of its namespace. Publishing it once
//! the secret exists would give applications the reference instead of the value.

use super::Proposal;
use crate::config::batch::BatchStep;
use crate::secret::{Secret, SecretId, Secrets, reference};

impl Proposal {
    /// Whether no stored version of the secret was created before the proposal was opened or last revised.
    pub(crate) fn is_older_than(&self, secret: &Secret) -> bool {
        let last_revised_ms = self.opened_ms.max(self.revised_ms);
        secret
            .versions
            .iter()
            .all(|version| version.created_ms >= last_revised_ms)
    }

    /// Whether a step has a literal reference to a secret that was created after the step was proposed.
    pub(crate) fn refers_to_newer_secret(&self, step: &BatchStep, secrets: &Secrets) -> bool {
        let Some(publish) = step
            .as_publish()
            .filter(|publish| publish.secrets.is_empty() && !publish.is_encrypted_by_client())
        else {
            return false;
        };
        let namespace = publish.key.namespace_id();
        reference::find_all(&publish.content)
            .filter_map(|secret_reference| secrets.get(&SecretId::new(&namespace, secret_reference.name)))
            .any(|secret| self.is_older_than(secret))
    }
}
