//! Monitors local gray versions during registry sync. They are not synced, but override the synced config for
//! some clients.

use super::item_sync::AllowedWrites;
use crate::follow::SyncKey;
use crate::follow::error::Result;
use crate::follow::key_format::config_path;
use crate::follow::loops::sync_state::FailureCategory;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::RemoteClientPool;
use client::Client;
use domain::follow::SyncGuard;
use domain::model::ConfigKey;

impl SyncWorker {
    /// Whether a gray version of the config was created or changed in this cluster. If so, a remote deletion of the
    /// config is a conflict, and the config is kept.
    pub(in crate::follow) async fn has_own_gray_version(&self, key: &SyncKey) -> Result<bool> {
        let Some(key) = self.config_with_gray_bases(key) else {
            return Ok(false);
        };
        for gray in self.dependencies.configs.gray_versions(key).as_slice() {
            if self.unchanged_gray_version(key, &gray.name).await?.is_none() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Deletes the gray versions of a config that are unchanged since their import. The state machine does not let the
    /// sync delete a config that still has gray versions.
    pub(in crate::follow) async fn delete_imported_gray_versions(
        &self,
        client: &mut Client,
        key: &SyncKey,
    ) -> Result<()> {
        let Some(key) = self.config_with_gray_bases(key) else {
            return Ok(());
        };
        for gray in self.dependencies.configs.gray_versions(key).as_slice() {
            if let Some(guard) = self.unchanged_gray_version(key, &gray.name).await? {
                self.write_local(client, None, guard).await?;
            }
        }
        Ok(())
    }

    /// Returns the config key if its gray versions can have bases, which requires a live migration.
    fn config_with_gray_bases<'a>(&self, key: &'a SyncKey) -> Option<&'a ConfigKey> {
        match key {
            SyncKey::Config(key) if !self.task.is_read_only => Some(key),
            _ => None,
        }
    }

    /// If a local gray version equals its base, returns the guard for deleting it.
    async fn unchanged_gray_version(&self, config: &ConfigKey, name: &str) -> Result<Option<SyncGuard>> {
        let key = SyncKey::Gray(config.clone(), name.into());
        let base = self.bases.load_one(&key).await?.own;
        let expected = self.dependencies.local_fingerprint(&key);
        let is_unchanged = expected.as_ref() == base.synced.as_ref().map(|synced| &synced.local);
        Ok(is_unchanged.then(|| SyncGuard {
            registry: self.bases.registry().id,
            key,
            expected,
            base: base.with_synced(None),
        }))
    }

    /// Stops the local gray versions that were stopped remotely, and reports those that differ.
    pub(in crate::follow) async fn compare_gray_versions(&self, pool: &mut RemoteClientPool) -> Result<()> {
        let state = &self.dependencies.configs.state;
        let mut failures = Vec::new();
        for key in state.keys_with_gray_versions() {
            if !self.task.includes_namespace(&key.namespace_id()) {
                continue;
            }
            for gray in state.gray_versions(&key).as_slice() {
                // Nacos lists only the beta version. Any other gray version may still exist there, so it is not deleted
                // locally.
                let is_listed = *gray.name == *"beta" || pool.product == client::Product::Own;
                let allowed_writes = if is_listed {
                    AllowedWrites::DeleteLocally
                } else {
                    AllowedWrites::Nothing
                };
                let attempt = self
                    .sync_item(
                        pool,
                        &SyncKey::Gray(key.clone(), gray.name.clone()),
                        allowed_writes,
                    )
                    .await?;
                let reason = match attempt.remote {
                    Some(remote) if remote.md5 == gray.md5 => continue,
                    None if state.gray_version(&key, &gray.name).is_none() => continue,
                    None if !is_listed && self.unchanged_gray_version(&key, &gray.name).await?.is_some() => {
                        continue;
                    }
                    Some(_) => "the content differs in the remote registry",
                    None => {
                        "this gray release is active only in this cluster; stop it here if its clients should get the \
                         stable version"
                    }
                };
                failures.push(format!(
                    "gray version {} of {}: {reason}",
                    gray.name,
                    config_path(&key)
                ));
            }
        }
        self.lock_sync_state()
            .set_failures(FailureCategory::GrayVersions, failures);
        Ok(())
    }
}
