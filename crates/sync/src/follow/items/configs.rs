//! Syncs configs between this cluster and the remote registry.

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::try_join_all;

use super::remote_configs::{CountComparison, RemoteConfigs, is_synced};
use super::selection::ListedItem;
use crate::follow::SyncKey;
use crate::follow::error::Result;
use crate::follow::key_format::{config_key, config_name_parts};
use crate::follow::loops::full_listing::RelistDelays;
use crate::follow::loops::pending_changes::{ChangedKeySet, LocalChanges};
use crate::follow::loops::progress::SyncLoopKind;
use crate::follow::loops::sync_loop::{ComparisonScope, PollResult, SyncContext, SyncedKind};
use crate::follow::loops::watch::RemoteChangeWatcher;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::pool::REQUEST_CONCURRENCY;
use client::{Client, is_cipher_data_id};
use domain::follow::{NewNameSearch, SyncKeyRange};
use domain::model::{ConfigKey, Md5, NamespaceId};

/// Maximum number of new remote configs that are looked up individually instead of by a full listing.
const NEW_CONFIG_LOOKUPS_MAX: usize = 50;
/// Number of configs whose attributes are read in each pass of the periodic sync.
const ATTRIBUTE_CHECKS_PER_PASS: usize = 200;

impl SyncedKind for RemoteConfigs {
    type Key = ConfigKey;
    const LOOP_KIND: SyncLoopKind = SyncLoopKind::Configs;
    const RELIST_DELAYS: RelistDelays = RelistDelays {
        factor: 9,
        max: Duration::from_secs(60),
    };
    /// No limit on changed configs: a full listing would not help, because each changed config must be read anyway to
    /// copy it.
    const FULL_LISTING_THRESHOLD: usize = usize::MAX;

    fn local_changes(changes: &LocalChanges) -> &ChangedKeySet<ConfigKey> {
        &changes.configs
    }

    async fn list(context: &mut SyncContext<ConfigKey>) -> Result<RemoteConfigs> {
        let client = context.pool.primary_client()?;
        let mut remote_configs = RemoteConfigs::for_namespaces(&context.namespaces);
        for namespace in &context.namespaces {
            let id = namespace.as_public_str();
            // Read the config count before listing, so that the next count reveals configs added during the
            // listing.
            let count = client.config_count(id).await?;
            for config in client.configs(id, "", "").await? {
                let key = ConfigKey::new(namespace, &config.group, &config.data_id);
                let md5 = if is_cipher_data_id(key.data_id()) {
                    // Read an encrypted config individually: Nacos 2 lists contain only the decrypted content, whose
                    // MD5 differs from the stored one.
                    remote_md5(client, &key).await?.flatten()
                } else {
                    Md5::from_hex(config.md5())
                };
                remote_configs.put(key, md5);
            }
            remote_configs.set_count(namespace, count);
        }
        Ok(remote_configs)
    }

    fn watch_all(&self, watch: &RemoteChangeWatcher<ConfigKey>) {
        watch.request_watches(self.configs().map(|(key, md5)| (key.clone(), Some(md5))));
    }

    fn resolve_notified(&self, notified: HashSet<ConfigKey>, _: &[NamespaceId]) -> Vec<ConfigKey> {
        Vec::from_iter(notified)
    }

    fn differences(&mut self, newer: RemoteConfigs) -> Vec<ConfigKey> {
        self.diff_with_listing(&newer)
    }

    async fn poll(&mut self, context: &mut SyncContext<ConfigKey>) -> Result<PollResult<ConfigKey>> {
        let client = context.pool.primary_client()?;
        let mut changed = Vec::new();
        let mut needs_full_listing = false;
        for namespace in &context.namespaces {
            let total = client.config_count(namespace.as_public_str()).await?;
            match self.compare_count(namespace, total) {
                CountComparison::New(count) if count <= NEW_CONFIG_LOOKUPS_MAX => {
                    changed.extend(find_new_configs(client, namespace, self, total).await?);
                }
                CountComparison::New(_) | CountComparison::StillDifferent => needs_full_listing = true,
                CountComparison::Same | CountComparison::Different => {}
            }
        }
        let has_deletions_to_recheck = context.worker.lock_report().config_removals.waiting > 0;
        let backlog = context.worker.config_backlog.lock().await;
        Ok(PollResult {
            changed,
            due: backlog
                .unfinished
                .union(&backlog.unverified)
                .chain(backlog.removals())
                .filter_map(config_key)
                .collect(),
            needs_full_listing,
            has_deletions_to_recheck,
        })
    }

    async fn read(&mut self, context: &mut SyncContext<ConfigKey>, keys: &[ConfigKey]) -> Result<()> {
        let mut requests = Vec::new();
        for (client, batch) in context.pool.distribute_work(keys, REQUEST_CONCURRENCY) {
            requests.push(remote_md5s(client, batch));
        }
        let md5s = try_join_all(requests).await?.into_iter().flatten();
        self.update(&context.watch, keys.iter().cloned().zip(md5s));
        Ok(())
    }

    async fn compare(
        &mut self,
        context: &mut SyncContext<ConfigKey>,
        scope: ComparisonScope<ConfigKey>,
    ) -> Result<()> {
        let worker = &context.worker;
        if let ComparisonScope::Changed(keys) = &scope
            && worker.task.is_read_only
        {
            // A new value of a secret changes only the attributes of its configs.
            for key in keys.iter().filter(|key| worker.uses_secrets(key)) {
                worker
                    .copy_attributes_of(context.pool.primary_client()?, key)
                    .await?;
            }
        }
        let backlog = &mut *worker.config_backlog.lock().await;
        let (confirmed_removals, keys) = match scope {
            ComparisonScope::Listed(confirmed_removals) => (Some(confirmed_removals), None),
            ComparisonScope::All => (None, None),
            ComparisonScope::Changed(keys) => (
                None,
                Some(
                    keys.into_iter()
                        .map(SyncKey::Config)
                        .chain(backlog.removals().cloned())
                        .collect(),
                ),
            ),
        };
        let is_full_comparison = keys.is_none();
        let listed = worker.list_configs(self, keys).await?;
        if is_full_comparison {
            let keys: HashSet<_> = listed.iter().map(|item| &item.key).collect();
            backlog.equal.retain(|key| keys.contains(key));
            worker.forget_unlisted(backlog, |key| keys.contains(key));
            worker.forget_mcp_namesakes(|key| keys.contains(key));
        }
        let synced = worker
            .sync_listed(&mut context.pool, backlog, listed, confirmed_removals)
            .await;
        let mut report = worker.lock_report();
        report.configs = backlog.equal.len() as u64;
        report.config_removals = backlog.removal_counts;
        drop(report);
        let remote = synced?.into_iter().filter_map(|(key, fingerprint)| {
            Some((config_key(&key)?, fingerprint.map(|version| Some(version.md5))))
        });
        self.update(&context.watch, remote);
        Ok(())
    }
}

impl RemoteConfigs {
    /// Records the remote state of configs that were read or written, and subscribes to their changes.
    fn update(
        &mut self,
        watch: &RemoteChangeWatcher<ConfigKey>,
        known: impl Iterator<Item = (ConfigKey, Option<Option<Md5>>)>,
    ) {
        for (key, remote_state) in known {
            match remote_state {
                Some(md5) => self.put(key.clone(), md5),
                None => self.remove(&key),
            }
            watch.request_watches([(key, remote_state.flatten())]);
        }
    }
}

/// The remote MD5 of a config: `None` if it does not exist, `Some(None)` if the server returns no MD5.
async fn remote_md5(client: &mut Client, key: &ConfigKey) -> Result<Option<Option<Md5>>> {
    let config = client.get_config(config_name_parts(key)).await?;
    Ok(config.map(|config| {
        if config.is_decrypted {
            Md5::from_hex(&config.md5)
        } else {
            Some(Md5::of(config.content.as_bytes()))
        }
    }))
}

async fn remote_md5s(client: &mut Client, keys: &[ConfigKey]) -> Result<Vec<Option<Option<Md5>>>> {
    let mut md5s = Vec::with_capacity(keys.len());
    for key in keys {
        md5s.push(remote_md5(client, key).await?);
    }
    Ok(md5s)
}

impl SyncWorker {
    /// Lists the synced configs among `keys`. Without `keys`, lists every synced config that exists on either side or
    /// has a base.
    pub(in crate::follow) async fn list_configs(
        &self,
        remote_configs: &RemoteConfigs,
        keys: Option<Vec<SyncKey>>,
    ) -> Result<Vec<ListedItem>> {
        let ranges = keys.as_ref().map_or(vec![SyncKeyRange::Configs], |keys| {
            keys.iter().cloned().map(SyncKeyRange::One).collect()
        });
        let mut bases = self.bases.load(ranges).await?;
        let keys = keys.unwrap_or_else(|| {
            let mut keys = Vec::from_iter(
                remote_configs
                    .configs()
                    .map(|(key, _)| SyncKey::Config(key.clone())),
            );
            for namespace in remote_configs.namespaces() {
                self.dependencies
                    .configs
                    .state
                    .for_each_key(&namespace, |key| keys.push(SyncKey::Config(key.clone())));
            }
            keys
        });
        for key in keys {
            bases.entry(key).or_default();
        }
        let is_included = |key: &ConfigKey| {
            remote_configs.is_in_synced_namespace(key) && is_synced(key) && !self.is_excluded_for_secrets(key)
        };
        let listed = bases.into_iter().filter_map(|(key, bases)| {
            let md5 = remote_configs.md5(&config_key(&key).filter(is_included)?);
            Some(self.listed_item(key, bases, md5.map(Into::into)))
        });
        let mut listed = Vec::from_iter(listed);
        for config in &mut listed {
            config.has_own_gray_version =
                config.fingerprints.remote.is_none() && self.has_own_gray_version(&config.key).await?;
        }
        Ok(listed)
    }

    /// Schedules the configs after `last_verified` for a comparison of their attributes, which lists and notifications
    /// omit. Returns these configs.
    pub(in crate::follow) async fn schedule_attribute_checks(
        &self,
        last_verified: &mut Option<SyncKey>,
    ) -> Vec<ConfigKey> {
        let backlog = &mut *self.config_backlog.lock().await;
        let mut next_keys = Vec::from_iter(
            backlog
                .equal
                .iter()
                .filter(|key| Some(*key) > last_verified.as_ref()),
        );
        *last_verified = (next_keys.len() > ATTRIBUTE_CHECKS_PER_PASS)
            .then(|| (*next_keys.select_nth_unstable(ATTRIBUTE_CHECKS_PER_PASS - 1).1).clone());
        next_keys.truncate(ATTRIBUTE_CHECKS_PER_PASS);
        backlog.unverified.extend(next_keys.iter().copied().cloned());
        next_keys.into_iter().filter_map(config_key).collect()
    }
}

/// Finds configs that were added to the remote registry since the last listing. Any that are missed are found by the
/// next full listing.
async fn find_new_configs(
    client: &mut Client,
    namespace: &NamespaceId,
    remote_configs: &RemoteConfigs,
    total: u64,
) -> Result<Vec<ConfigKey>> {
    let known = remote_configs.names(namespace);
    let mut search = NewNameSearch::new(&known, usize::try_from(total).unwrap_or_default());
    while let Some(position) = search.next_row_position() {
        let Some(row) = client
            .config_at_position(namespace.as_public_str(), position)
            .await?
        else {
            return Ok(Vec::new());
        };
        if !search.process_row(ConfigKey::new(namespace, &row.group, &row.data_id)) {
            return Ok(Vec::new());
        }
    }
    Ok(search.into_new_names())
}
