//! Secrets in a registry sync. A read-only replica copies their ciphertext. A live migration skips the configs that use
//! them, because the remote registry cannot resolve references.

use crate::follow::RegistrySync;
use crate::follow::error::{Result, SyncError, isolate_item_failure};
use crate::follow::key_format::config_path;
use crate::follow::loops::worker::SyncWorker;
use client::Client;
use domain::model::{ConfigKey, NamespaceId, SecretPins};
use domain::secret::listing::ListedSecret;
use domain::secret::{PinRequest, PinnedVersion, Secret, SecretId};
use domain::state::decode_secret;
use migration::skipped_data::namespace_counts;

const NOT_SYNCED_REASON: &str = "it uses secrets, which a live migration does not sync";

impl RegistrySync {
    /// Names the configs that the running migration does not sync, so that `finish` cannot compare them.
    pub fn uncompared_configs(&self) -> Vec<String> {
        let Some(task) = self.state.sync_task().filter(|task| !task.is_read_only) else {
            return Vec::new();
        };
        let excluded = self.describe_excluded_configs(|namespace| task.includes_namespace(namespace));
        let with_advice =
            |line: String| format!("{line}; check whether it was changed in the remote registry");
        let namesakes = self.describe_mcp_namesakes(|namespace| task.includes_namespace(namespace));
        excluded.into_iter().map(with_advice).chain(namesakes).collect()
    }

    fn describe_excluded_configs(&self, includes: impl Fn(&NamespaceId) -> bool) -> Vec<String> {
        let versions = self.state.versions_with_secrets();
        let stable = versions.iter().filter(|version| version.gray_name().is_empty());
        let keys = stable
            .map(|version| version.key())
            .filter(|key| includes(&key.namespace_id()));
        keys.map(|key| format!("config {}: {NOT_SYNCED_REASON}", config_path(key)))
            .collect()
    }
}

impl SyncWorker {
    /// Whether the stable version of a local config uses secrets.
    pub(in crate::follow) fn uses_secrets(&self, key: &ConfigKey) -> bool {
        let entry = self.dependencies.configs.state.get(key);
        entry.is_some_and(|entry| !entry.attributes.secret_versions.is_empty())
    }

    /// Whether a config is excluded from the sync, because it uses secrets.
    pub(in crate::follow) fn is_excluded_for_secrets(&self, key: &ConfigKey) -> bool {
        !self.task.is_read_only && self.uses_secrets(key)
    }

    /// Copies the secrets that a remote config pins, and returns requests to pin the same secret versions locally.
    /// Other secret references stay literal text, so that a user of the remote registry cannot add a reference to a
    /// local secret.
    pub(in crate::follow) async fn copy_pinned_secrets(
        &self,
        client: &mut Client,
        key: &ConfigKey,
        pins: &SecretPins,
    ) -> Result<Vec<PinRequest>> {
        for name in pins.names() {
            if !self.task.is_read_only {
                return Err(SyncError::NeedsOperator(NOT_SYNCED_REASON.to_owned()));
            }
            self.copy_secret(client, &SecretId::new(&key.namespace_id(), name))
                .await?;
        }
        Ok(PinRequest::for_pins(pins, |_, number| {
            PinnedVersion::Exact(number)
        }))
    }

    /// Copies the secrets of a namespace to a read-only replica. Returns a message for the configs or secrets that are
    /// not synced.
    pub(in crate::follow) async fn sync_secrets(
        &self,
        client: &mut Client,
        namespace: &NamespaceId,
    ) -> Result<Vec<String>> {
        if !self.task.is_read_only {
            return Ok(self
                .dependencies
                .follow
                .describe_excluded_configs(|id| id == namespace));
        }
        let counts = namespace_counts(client, namespace.as_public_str()).await?;
        if counts.is_some_and(|counts| counts.get("secret").is_some_and(|count| *count > 0))
            && let Err(error) = isolate_item_failure(self.copy_changed_secrets(client, namespace).await)?
        {
            return Ok(vec![format!("secrets in {namespace}: {error}")]);
        }
        let unreadable = self
            .dependencies
            .configs
            .releases
            .resolver
            .unresolvable_versions();
        let unreadable = unreadable
            .iter()
            .filter(|version| version.key().namespace() == namespace.as_str());
        let reason = "this cluster cannot decrypt its secrets; copy the key file of the primary site";
        Ok(unreadable
            .map(|version| format!("config {}: {reason}", config_path(version.key())))
            .collect())
    }

    async fn copy_changed_secrets(&self, client: &mut Client, namespace: &NamespaceId) -> Result<()> {
        for listed in client.list_secrets(namespace.as_public_str()).await?.secrets {
            let id = SecretId::new(namespace, &listed.name);
            if !self
                .dependencies
                .configs
                .secrets()
                .get(&id)
                .is_ok_and(|local| has_same_versions(&local, &listed))
            {
                self.copy_secret(client, &id).await?;
            }
        }
        Ok(())
    }

    async fn copy_secret(&self, client: &mut Client, id: &SecretId) -> Result<()> {
        let row = client
            .fetch_encrypted_secret((id.namespace.as_public_str(), &id.name))
            .await?;
        let secret = decode_secret(row.into())
            .map_err(|error| SyncError::Transient(format!("secret {id}: {error}")))?;
        // Reset `reverted`, because a replica has no pending rotations.
        let secret = Secret {
            reverted: 0,
            ..secret
        };
        let store = self.dependencies.configs.secrets();
        if !store.get(id).is_ok_and(|local| *local == secret) {
            store.copy(id, secret).await?;
        }
        Ok(())
    }
}

fn has_same_versions(local: &Secret, remote: &ListedSecret) -> bool {
    let local_versions = local
        .versions
        .iter()
        .map(|version| (version.number, version.created_ms));
    local.released == remote.version
        && local_versions.eq(remote
            .versions
            .iter()
            .map(|version| (version.version, version.created_ms)))
}
