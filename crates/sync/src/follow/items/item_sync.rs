//! Syncs stored items, such as configs and persistent instances, with the protocol of [`migration::sync`].

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join_all;

use crate::follow::error::{Result, SyncError};
use crate::follow::loops::progress::SyncLoopKind;
use crate::follow::loops::worker::SyncWorker;
use crate::follow::marker::MarkerOwner;
use crate::follow::pool::{REQUEST_CONCURRENCY, RemoteClientPool};
use crate::follow::{SyncKey, SyncSide};
use client::Client;
use domain::follow::{
    Decision, Field, Fingerprint, Hold, ItemBase, ItemWrite, KnownBases, LOCAL_ONLY_REASON, MergeMode,
    MergeRules, Sides,
};
use engine::clock;
use migration::item::Config;
use migration::sync::{
    BaseStore, Comparison, InstanceAuthor, RemoteRegistry, WriteOutcome, group_by_address,
};

/// Number of concurrent instance writes. Each waits about half a second until Nacos lists it.
pub(in crate::follow) const INSTANCE_WRITE_CONCURRENCY: usize = 64;
/// Number of unchanged items whose bases are stored in one log entry.
const BASES_PER_ENTRY: usize = 64;

/// The writes that the sync of an item may make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::follow) enum AllowedWrites {
    /// Create or update the item on either side. A deletion is allowed only on the given side.
    Copy(Option<SyncSide>),
    /// Create an unlisted item remotely without reading it first. The registry rejects the write if the item exists.
    CreateRemotely,
    /// Create the item on the side that does not have it, unless it was deleted there.
    CreateNew,
    /// Delete the item in this cluster.
    DeleteLocally,
    /// Copy the attributes of a config.
    Attributes,
    /// Only compare the item. Neither the item nor its base is written.
    Nothing,
}

impl AllowedWrites {
    fn allows(self, comparison: &Comparison, side: SyncSide) -> bool {
        match (self, &comparison.decision.writes[side]) {
            (AllowedWrites::Copy(from), Some(ItemWrite::Delete)) => from == Some(side),
            (AllowedWrites::Copy(_), Some(_)) => true,
            (AllowedWrites::CreateRemotely | AllowedWrites::CreateNew, Some(ItemWrite::Create)) => {
                !comparison.decision.conflicts[side]
            }
            (AllowedWrites::DeleteLocally, Some(ItemWrite::Delete)) => {
                side == SyncSide::Local && !comparison.stored.is_copied
            }
            (AllowedWrites::Attributes, Some(ItemWrite::Update(fields))) => {
                matches!(comparison.key, SyncKey::Config(_)) && !fields.contains(&Field::CONTENT)
            }
            _ => false,
        }
    }
}

/// An item to sync, with the bases that were read for it.
pub(in crate::follow) type ItemToSync = (SyncKey, (KnownBases, AllowedWrites));

/// The state of an item after an attempt to sync it.
pub(in crate::follow) struct SyncAttempt {
    /// The fingerprint of the remote item; `None` if it does not exist.
    pub(in crate::follow) remote: Option<Fingerprint>,
    /// How the two sides still differ; `None` if they are in sync.
    pub(in crate::follow) difference: Option<&'static str>,
    /// Whether a user must choose a side.
    pub(in crate::follow) is_undecided: bool,
    /// Whether this cluster was missing a change that the remote registry has, or may have, made.
    pub(in crate::follow) is_local_outdated: bool,
    /// A base that has yet to be stored.
    base: Option<ItemBase>,
}

impl SyncWorker {
    pub(in crate::follow) fn merge_rules(&self, key: &SyncKey, bases: &KnownBases) -> MergeRules {
        let prefers_local =
            matches!(key, SyncKey::Persistent(..)) && (bases.own.synced.is_some() || self.has_override(key));
        MergeRules {
            winner: if prefers_local {
                SyncSide::Local
            } else {
                self.task.conflict_winner
            },
            mode: if self.task.is_read_only {
                MergeMode::Replica
            } else {
                MergeMode::TwoWay
            },
            now_ms: clock::wall_ms(),
        }
    }

    pub(in crate::follow) fn has_override(&self, key: &SyncKey) -> bool {
        let SyncKey::Persistent(service, endpoint) = key else {
            return false;
        };
        self.dependencies
            .registry
            .discovery
            .with_registry(|registry, _| registry.has_override(service, endpoint))
    }

    /// Syncs items concurrently, and passes each result to `on_result`. After an outage or an unconfirmed write, no
    /// further item is started, but those in progress are completed.
    pub(in crate::follow) async fn sync_items(
        &self,
        pool: &mut RemoteClientPool,
        work: Vec<ItemToSync>,
        on_result: &(dyn Fn(&SyncKey, Result<SyncAttempt>) + Sync),
    ) -> Result<()> {
        let (kind, workers) = match work.first() {
            Some((SyncKey::Persistent(..), _)) => (SyncLoopKind::Persistent, INSTANCE_WRITE_CONCURRENCY),
            _ => (SyncLoopKind::Configs, REQUEST_CONCURRENCY),
        };
        let groups = group_by_address(work);
        let remote = &pool.remote_registry();
        let is_stopped = &AtomicBool::new(false);
        let mut tasks = Vec::new();
        for (client, batch) in pool.distribute_work(&groups, workers) {
            tasks.push(async move {
                let mut bases_to_store = Vec::new();
                let mut outage = Ok(());
                for (key, (bases, allowed_writes)) in batch.iter().flatten() {
                    if is_stopped.load(Ordering::Relaxed) {
                        break;
                    }
                    match Box::pin(self.attempt_sync(client, remote, key, bases, *allowed_writes)).await {
                        Err(error @ SyncError::Unreachable(_)) => {
                            is_stopped.store(true, Ordering::Relaxed);
                            outage = Err(error);
                        }
                        mut result => {
                            bases_to_store.extend(
                                result
                                    .as_mut()
                                    .ok()
                                    .and_then(|attempt| Some((key.clone(), attempt.base.take()?))),
                            );
                            self.record_progress(kind);
                            on_result(key, result);
                        }
                    }
                    if bases_to_store.len() == BASES_PER_ENTRY {
                        self.bases.store(std::mem::take(&mut bases_to_store)).await?;
                    }
                }
                self.bases.store(bases_to_store).await?;
                outage
            });
        }
        join_all(tasks).await.into_iter().collect()
    }

    /// Syncs one item.
    pub(in crate::follow) async fn sync_item(
        &self,
        pool: &mut RemoteClientPool,
        key: &SyncKey,
        allowed_writes: AllowedWrites,
    ) -> Result<SyncAttempt> {
        let bases = self.bases.load_one(key).await?;
        let remote = pool.remote_registry();
        let mut attempt =
            Box::pin(self.attempt_sync(pool.primary_client()?, &remote, key, &bases, allowed_writes)).await?;
        self.bases
            .store(Vec::from_iter(
                attempt.base.take().map(|base| (key.clone(), base)),
            ))
            .await?;
        Ok(attempt)
    }

    /// Compares an item, and writes at most one side.
    async fn attempt_sync(
        &self,
        client: &mut Client,
        registry: &RemoteRegistry,
        key: &SyncKey,
        bases: &KnownBases,
        allowed_writes: AllowedWrites,
    ) -> Result<SyncAttempt> {
        let remote = match allowed_writes {
            AllowedWrites::CreateRemotely => None,
            _ => registry.read(client, key).await.known()?,
        };
        let _writing = self.locks.item_writes.read().await;
        let items = Sides {
            local: self.dependencies.local_item(key),
            remote,
        };
        if matches!(key, SyncKey::Config(key) if self.is_excluded_for_secrets(key)) {
            return Err(SyncError::Transient(
                "the config has just started to use secrets".to_owned(),
            ));
        }
        let mut comparison = Comparison::new(key.clone(), items, bases, self.merge_rules(key, bases));
        if comparison.items.remote.is_none() && self.has_own_gray_version(key).await? {
            keep_config(&mut comparison.decision);
        }
        let mut attempt = SyncAttempt {
            remote: comparison
                .items
                .remote
                .as_ref()
                .map(|snapshot| snapshot.fingerprint.clone()),
            difference: comparison.difference(),
            is_undecided: comparison.decision.base.undecided.is_some(),
            is_local_outdated: comparison.decision.is_local_outdated(),
            base: None,
        };
        if self.skips_mcp_namesake(client, &comparison).await? {
            attempt.difference = None;
            return Ok(attempt);
        }
        if comparison.decision.hold == Some(Hold::LocalOnly)
            && matches!(allowed_writes, AllowedWrites::Copy(_))
        {
            return Err(SyncError::NeedsOperator(LOCAL_ONLY_REASON.to_owned()));
        }
        if self.may_have_just_moved(&comparison, registry) {
            attempt.difference = attempt.difference.or(Some("just registered on both sides"));
            return Ok(attempt);
        }
        if !registry.list_delay(key).is_zero() {
            self.bases.record_early_registration(&mut comparison).await?;
        }
        // Check the marker before a local write, because the remote registry may just have been restored from a backup.
        let takes_remote_version =
            allowed_writes.allows(&comparison, SyncSide::Local) && !self.task.is_read_only;
        if takes_remote_version && self.check_marker(client).await? != MarkerOwner::ThisCluster {
            return Ok(attempt);
        }
        if self.is_halted() {
            return Ok(attempt);
        }
        if matches!(allowed_writes, AllowedWrites::Copy(_))
            && self.merge_dubbo_mapping(client, &comparison).await?
        {
            return Ok(attempt);
        }
        let Some(side) = [SyncSide::Local, SyncSide::Remote]
            .into_iter()
            .find(|side| allowed_writes.allows(&comparison, *side))
        else {
            let base = comparison
                .changed_base()
                .filter(|_| allowed_writes != AllowedWrites::Nothing);
            if base.is_some() {
                self.items_synced.notify_one();
            }
            return Ok(SyncAttempt { base, ..attempt });
        };
        let author = self.instance_author(&comparison);
        comparison.labels = self.operator_labels(key);
        let is_written = match side {
            SyncSide::Local => self.copy_to_local(client, &mut comparison).await?,
            SyncSide::Remote => match registry.write(client, &mut &*self, &comparison, author).await? {
                WriteOutcome::Done(remote) => {
                    attempt.remote = remote;
                    if author == InstanceAuthor::Application {
                        self.adopt_remote_overrides(client, registry, &comparison).await?;
                    }
                    true
                }
                WriteOutcome::Outdated => false,
                WriteOutcome::Failed(error) => return Err(error.into()),
                WriteOutcome::Unconfirmed(error) => {
                    return Err(SyncError::Unreachable(format!("{key}: {error}")));
                }
            },
        };
        if is_written {
            self.items_synced.notify_one();
        }
        if is_written && comparison.decision.conflicts[side] {
            tracing::warn!(item = %key, overwritten = ?side, "sync conflict: both registries have changed the item");
        }
        attempt.difference.take_if(|_| {
            is_written
                && comparison.decision.writes[side.other()].is_none()
                && comparison.decision.hold.is_none()
        });
        Ok(attempt)
    }
}

impl BaseStore for &SyncWorker {
    type Error = SyncError;

    async fn put(&mut self, key: &SyncKey, base: ItemBase) -> Result<Option<u64>> {
        Ok(self.bases.store(vec![(key.clone(), base)]).await?)
    }

    async fn save_overwritten(&mut self, config: Config) -> Result<()> {
        Ok(self
            .dependencies
            .save_overwritten(config, &self.task.redacted_url())
            .await?)
    }

    fn stores_plaintext(&self) -> bool {
        self.task.decrypts
    }
}

/// If the decision would delete the local config, changes it to recreate the remote config instead, as a conflict.
pub(in crate::follow) fn keep_config(decision: &mut Decision) {
    if decision.writes.local == Some(ItemWrite::Delete) {
        decision.writes.local = None;
        decision.writes.remote = Some(ItemWrite::Create);
        decision.conflicts.remote = true;
    }
}
