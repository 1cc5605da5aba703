//! Compares gray versions during registry sync. They are not synced, but override the synced config for some clients.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;

use super::item_sync::AllowedWrites;
use crate::follow::SyncKey;
use crate::follow::error::{Result, isolate_item_failure};
use crate::follow::key_format::{config_name_parts, config_path};
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::{REQUEST_CONCURRENCY, RemoteClientPool};
use client::{Client, Product};
use domain::follow::SyncGuard;
use domain::model::ConfigKey;
use migration::difference::{Difference, Finding};

/// The result of comparing gray versions.
#[derive(Default)]
pub(in crate::follow) struct GrayComparison {
    /// The gray versions that differ, or that could not be read.
    pub(in crate::follow) findings: Vec<Finding>,
    /// The names of the gray versions that the remote registry has listed, by config.
    pub(in crate::follow) remote: BTreeMap<ConfigKey, BTreeSet<Box<str>>>,
}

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

    /// Compares the local gray versions, and the remote ones of the configs `keys`. Stops the local gray versions that
    /// were stopped remotely.
    pub(in crate::follow) async fn compare_gray_versions(
        &self,
        pool: &mut RemoteClientPool,
        keys: &[ConfigKey],
    ) -> Result<GrayComparison> {
        let mut comparison = list_remote_gray_versions(pool, keys).await?;

        let state = &self.dependencies.configs.state;
        let mut names = comparison.remote.clone();
        for key in state.keys_with_gray_versions() {
            if self.task.includes_namespace(&key.namespace_id()) {
                let local = state.gray_versions(&key);
                let local_names = local.as_slice().iter().map(|gray| gray.name.clone());
                names.entry(key).or_default().extend(local_names);
            }
        }

        for (key, names) in names {
            for name in names {
                let compared = self.compare_gray_version(pool, &key, &name).await;
                let (reason, difference) = match isolate_item_failure(compared)? {
                    Ok(None) => continue,
                    Ok(Some((reason, difference))) => (reason.to_owned(), difference),
                    Err(error) => (format!("failed to compare it: {error}"), Difference::Unverifiable),
                };
                comparison.findings.push(Finding {
                    item: format!("gray version {name} of {}", config_path(&key)),
                    reason,
                    difference,
                });
            }
        }
        Ok(comparison)
    }

    async fn compare_gray_version(
        &self,
        pool: &mut RemoteClientPool,
        config: &ConfigKey,
        name: &str,
    ) -> Result<Option<(&'static str, Difference)>> {
        // Nacos lists only the beta version. Any other gray version may still exist there, so it is not deleted locally.
        let is_listed = name == "beta" || pool.product == Product::Own;
        let allowed_writes = if is_listed {
            AllowedWrites::DeleteLocally
        } else {
            AllowedWrites::Nothing
        };
        let key = SyncKey::Gray(config.clone(), name.into());
        let attempt = self.sync_item(pool, &key, allowed_writes).await?;
        let is_imported_and_unlisted =
            !is_listed && self.unchanged_gray_version(config, name).await?.is_some();
        let is_in_sync = attempt.remote.is_some() && attempt.difference.is_none();
        if is_in_sync || is_imported_and_unlisted {
            return Ok(None);
        }

        let exists_locally = self
            .dependencies
            .configs
            .state
            .gray_version(config, name)
            .is_some();
        let reason = match attempt.remote {
            None if !exists_locally => return Ok(None),
            None => {
                "this gray release is active only in this cluster; stop it here if its clients should get the stable \
                 version"
            }
            Some(_) if !attempt.is_local_outdated => "it was changed or stopped only in this cluster",
            Some(_) if exists_locally => {
                "the content or the rule differs in the remote registry; import again with --policy overwrite before \
                 you switch its clients"
            }
            Some(_) => {
                "this gray release is active only in the remote registry; import again before you switch its clients"
            }
        };
        let difference = if attempt.is_local_outdated && is_listed {
            Difference::Outdated
        } else {
            Difference::ChangedInTarget
        };
        Ok(Some((reason, difference)))
    }
}

/// Asks for the gray versions of each config, because no list includes them.
async fn list_remote_gray_versions(
    pool: &mut RemoteClientPool,
    keys: &[ConfigKey],
) -> Result<GrayComparison> {
    let mut comparison = GrayComparison::default();
    // r-nacos has no gray versions.
    if pool.product == Product::RNacos {
        return Ok(comparison);
    }

    let mut requests = Vec::new();
    for (client, batch) in pool.distribute_work(keys, REQUEST_CONCURRENCY) {
        requests.push(list_gray_names(client, batch));
    }
    let mut errors = Vec::new();
    for (key, listed) in keys
        .iter()
        .zip(try_join_all(requests).await?.into_iter().flatten())
    {
        match listed {
            Ok(names) if names.is_empty() => {}
            Ok(names) => comparison.remote.extend([(key.clone(), names)]),
            Err(error) => errors.push(error),
        }
    }

    comparison.findings.extend(errors.first().map(|error| Finding {
        item: "gray versions".to_owned(),
        reason: format!("failed to read those of {} configs: {error}", errors.len()),
        difference: Difference::Unverifiable,
    }));
    Ok(comparison)
}

async fn list_gray_names(client: &mut Client, keys: &[ConfigKey]) -> Result<Vec<Result<BTreeSet<Box<str>>>>> {
    let mut names = Vec::with_capacity(keys.len());
    for key in keys {
        let listed = client.list_gray_versions(config_name_parts(key)).await;
        let listed = isolate_item_failure(listed.map_err(Into::into))?;
        names.push(listed.map(|versions| versions.into_iter().map(|gray| gray.name.into()).collect()));
    }
    Ok(names)
}
