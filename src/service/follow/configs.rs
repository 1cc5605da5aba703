//! Syncs configs between this cluster and the remote registry.

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::try_join_all;

use super::error::{Result, SyncError};
use super::full_listing::RelistDelays;
use super::keys::config_name_parts;
use super::pending_changes::{ChangedKeySet, LocalChanges};
use super::pool::WORKERS;
use super::progress::SyncLoopKind;
use super::remote_configs::{CountComparison, RemoteConfigs, is_synced};
use super::report::PendingRemovals;
use super::sync_loop::{ComparisonScope, PollResult, SyncContext, SyncedKind};
use super::sync_state::Md5Pair;
use super::watch::RemoteChangeWatcher;
use super::worker::SyncWorker;
use super::{SyncKey, SyncRecord, SyncSide};
use client::{Client, is_cipher_data_id};
use domain::follow::{LOCAL_ONLY_REASON, LastSyncedMd5Pair, NewNameSearch, RemovalEffect, SyncStep};
use domain::model::{ConfigKey, Md5, NamespaceId};

/// Maximum number of new remote configs that are looked up individually instead of by a full listing.
const NEW_CONFIG_LOOKUPS_MAX: usize = 50;

/// A config to copy or remove, with the MD5s of both registries.
pub(super) type ConfigSyncStep = (ConfigKey, SyncStep, Md5Pair);

/// Last-synced config MD5s to store or delete, each with the MD5 of any content that was overwritten in a
/// conflict.
pub(super) type ConfigSyncRecordChanges = Vec<(ConfigKey, Option<(LastSyncedMd5Pair, Option<Md5>)>)>;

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

    async fn list(tools: &mut SyncContext<ConfigKey>) -> Result<RemoteConfigs> {
        let client = tools.pool.primary_client()?;
        let mut theirs = RemoteConfigs::for_namespaces(&tools.namespaces);
        for namespace in &tools.namespaces {
            let id = namespace.as_public_str();
            // Read the config count before listing, so that the next count reveals configs added during the
            // listing.
            let count = client.config_count(id).await?;
            for config in client.configs(id, "", "").await? {
                let key = ConfigKey::new(namespace, &config.group, &config.data_id);
                let md5 = match is_cipher_data_id(key.data_id()) {
                    // Read an encrypted config individually: Nacos 2 lists contain only the decrypted content, whose
                    // MD5 differs from the stored one.
                    true => remote_md5(client, &key).await?.flatten(),
                    false => Md5::from_hex(config.md5()),
                };
                theirs.put(key, md5);
            }
            theirs.set_count(namespace, count);
        }
        Ok(theirs)
    }

    fn watch_all(&self, watch: &RemoteChangeWatcher<ConfigKey>) {
        watch.request_watches(self.configs().map(|(key, md5)| (key.clone(), Some(md5))));
    }

    fn resolve_notified(&self, noticed: HashSet<ConfigKey>, _: &[NamespaceId]) -> Vec<ConfigKey> {
        Vec::from_iter(noticed)
    }

    fn differences(&mut self, newer: RemoteConfigs) -> Vec<ConfigKey> {
        self.diff_with_listing(&newer)
    }

    async fn poll(&mut self, tools: &mut SyncContext<ConfigKey>) -> Result<PollResult<ConfigKey>> {
        let (client, mut changed, mut wants_list) = (tools.pool.primary_client()?, Vec::new(), false);
        for namespace in &tools.namespaces {
            let total = client.config_count(namespace.as_public_str()).await?;
            match self.compare_count(namespace, total) {
                CountComparison::New(count) if count <= NEW_CONFIG_LOOKUPS_MAX => {
                    changed.extend(find_new_configs(client, namespace, self, total).await?);
                }
                CountComparison::New(_) | CountComparison::StillDifferent => wants_list = true,
                CountComparison::Same | CountComparison::Different => {}
            }
        }
        let is_removing = tools.worker.lock_report().config_removals.waiting > 0;
        Ok(PollResult {
            changed,
            due: tools.worker.lock_sync_state().failed_configs().collect(),
            wants_list,
            is_removing,
        })
    }

    async fn read(&mut self, tools: &mut SyncContext<ConfigKey>, names: &[ConfigKey]) -> Result<()> {
        let mut asked = Vec::new();
        for (client, part) in tools.pool.distribute_work(names, WORKERS) {
            asked.push(remote_md5s(client, part));
        }
        let read = try_join_all(asked).await?.into_iter().flatten();
        self.update(&tools.watch, names.iter().cloned().zip(read));
        Ok(())
    }

    async fn compare(
        &mut self,
        tools: &mut SyncContext<ConfigKey>,
        scope: ComparisonScope<ConfigKey>,
    ) -> Result<()> {
        let follower = &tools.worker;
        if let ComparisonScope::Changed(keys) = &scope
            && follower.task.is_read_only
        {
            // A new value of a secret changes only the attributes of its configs.
            for key in keys.iter().filter(|key| follower.uses_secrets(key)) {
                follower
                    .copy_attributes_of(tools.pool.primary_client()?, key)
                    .await?;
            }
        }
        let (notes, work) = follower.plan_config_sync(self, scope);
        follower.record_synced_configs(notes).await?;
        let mut copied = Vec::new();
        for (client, part) in tools.pool.distribute_work(&work, WORKERS) {
            copied.push(follower.copy_configs(client, part));
        }
        let now_there = try_join_all(copied).await?.into_iter().flatten();
        self.update(&tools.watch, now_there.map(|(key, md5)| (key, md5.map(Some))));
        follower.report_equal_config_count();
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
        for (key, found) in known {
            match found {
                Some(md5) => self.put(key.clone(), md5),
                None => self.remove(&key),
            }
            watch.request_watches([(key, found.flatten())]);
        }
    }
}

/// The remote MD5 of a config: `None` if it does not exist, `Some(None)` if the server returns no MD5.
async fn remote_md5(client: &mut Client, key: &ConfigKey) -> Result<Option<Option<Md5>>> {
    let config = client.get_config(config_name_parts(key)).await?;
    Ok(config.map(|config| Md5::from_hex(&config.md5)))
}

async fn remote_md5s(client: &mut Client, keys: &[ConfigKey]) -> Result<Vec<Option<Option<Md5>>>> {
    let mut read = Vec::with_capacity(keys.len());
    for key in keys {
        read.push(remote_md5(client, key).await?);
    }
    Ok(read)
}

impl SyncWorker {
    /// Updates the progress report with the number of configs that are equal in both registries.
    pub(super) fn report_equal_config_count(&self) {
        let equal = self.lock_sync_state().equal_config_count();
        self.lock_report().configs = equal;
    }

    /// Keys of all configs that either registry has, or that have a last-synced record.
    pub(super) fn all_configs(&self, theirs: &RemoteConfigs) -> Vec<ConfigKey> {
        let state = &self.services.configs.state;
        let mut keys: Vec<ConfigKey> = theirs.configs().map(|(key, _)| key.clone()).collect();
        for namespace in theirs.namespaces() {
            state.for_each_key(&namespace, |key| {
                if theirs.md5(key).is_none() {
                    keys.push(key.clone());
                }
            });
        }
        let memory = self.lock_sync_state();
        let known = memory.configs.keys();
        let gone = known.filter(|key| theirs.md5(key).is_none() && state.get(key).is_none());
        keys.extend(gone.cloned());
        keys
    }

    /// Compares both registries. Returns the last-synced records to store or delete, and the configs to copy
    /// or remove.
    fn plan_config_sync(
        &self,
        theirs: &RemoteConfigs,
        scope: ComparisonScope<ConfigKey>,
    ) -> (ConfigSyncRecordChanges, Vec<ConfigSyncStep>) {
        let state = &self.services.configs.state;
        let pair = |key: &ConfigKey| (theirs.md5(key), state.get(key).map(|entry| entry.md5));
        let (confirmed, mut keys) = match scope {
            ComparisonScope::Listed(confirmed) => (Some(confirmed), self.all_configs(theirs)),
            ComparisonScope::All => (None, self.all_configs(theirs)),
            ComparisonScope::Changed(mut changed) => {
                changed.extend(self.lock_sync_state().pending_config_removals());
                (None, changed.into_iter().collect())
            }
        };
        keys.retain(|key| {
            theirs.is_in_synced_namespace(key) && is_synced(key) && !self.is_excluded_for_secrets(key)
        });
        let mut memory = self.lock_sync_state();
        let memory = &mut *memory;
        let (mut notes, mut work) = (Vec::new(), Vec::new());
        let (mut gone_here, mut gone_there) = (Vec::new(), Vec::new());
        for key in keys {
            let pair = pair(&key);
            let known = memory.configs.get(&key).copied();
            match self.task.next_sync_step(pair.0, pair.1, known) {
                SyncStep::Nothing => memory.record_config_synced(&key),
                SyncStep::MarkInSync(agreed) => {
                    memory.record_config_synced(&key);
                    notes.push((key, Some((agreed, None))));
                }
                SyncStep::DeleteRecord => notes.push((key, None)),
                SyncStep::LocalOnly => memory.record_config_failure(
                    key,
                    pair,
                    &SyncError::NeedsOperator(LOCAL_ONLY_REASON.to_owned()),
                ),
                SyncStep::RemoveFrom(SyncSide::Remote) => gone_here.push((key, RemovalEffect::LeavesOthers)),
                SyncStep::RemoveFrom(SyncSide::Local) => gone_there.push((key, RemovalEffect::LeavesOthers)),
                SyncStep::CopyTo(_) | SyncStep::ResolveConflict(_)
                    if memory.is_in_retry_backoff(&key, pair) => {}
                step @ (SyncStep::CopyTo(_) | SyncStep::ResolveConflict(_)) => work.push((key, step, pair)),
            }
        }
        let failed: Vec<ConfigKey> = memory.failed_configs().collect();
        for gone in failed.iter().filter(|key| pair(key) == (None, None)) {
            memory.record_config_synced(gone);
        }
        // Also count the configs that have just become equal in both registries, because their last-synced records are
        // not stored yet.
        let agreed = notes.iter().filter(|(_, note)| note.is_some()).count();
        let kept = (memory.configs.len() + agreed).saturating_sub(gone_here.len() + gone_there.len());
        let now_ms = self.now_ms();
        let mut removing = PendingRemovals::default();
        for (side, gone) in [(SyncSide::Remote, gone_here), (SyncSide::Local, gone_there)] {
            let judged = memory
                .config_removals
                .side_mut(side)
                .decide_removals(now_ms, gone, kept, confirmed);
            removing.add(&judged);
            let remove = judged.remove.into_iter();
            work.extend(remove.map(|key| {
                let pair = pair(&key);
                (key, SyncStep::RemoveFrom(side), pair)
            }));
        }
        self.lock_report().config_removals = removing;
        (notes, work)
    }

    /// Records which configs are in sync, first in the Raft log and then in memory.
    pub(super) async fn record_synced_configs(&self, notes: ConfigSyncRecordChanges) -> Result<()> {
        let stored = notes.iter().map(|(key, note)| {
            let note = note.map(|(agreed, lost)| SyncRecord::for_current_task(agreed, lost));
            (SyncKey::Config(key.clone()), note)
        });
        self.services.follow.update_sync_records(stored.collect()).await?;
        let mut memory = self.lock_sync_state();
        for (key, note) in notes {
            match note {
                Some((agreed, _)) => memory.configs.insert(key, agreed),
                None => memory.configs.remove(&key),
            };
        }
        Ok(())
    }
}

/// Finds configs that were added to the remote registry since the last listing. Any that are missed are found by the
/// next full listing.
async fn find_new_configs(
    client: &mut Client,
    namespace: &NamespaceId,
    theirs: &RemoteConfigs,
    total: u64,
) -> Result<Vec<ConfigKey>> {
    let known = theirs.names(namespace);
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
