//! Syncs stored items, such as configs and persistent instances, with the protocol of [`migration::sync`].

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join_all;

use super::error::{Result, SyncError};
use super::gray_versions::keep_config;
use super::pool::{RemoteClientPool, WORKERS};
use super::progress::SyncLoopKind;
use super::sync_ownership::MarkerOwner;
use super::worker::SyncWorker;
use super::{SyncKey, SyncSide};
use client::Client;
use domain::follow::{
    Field, Fingerprint, Hold, ItemBase, ItemWrite, KnownBases, LOCAL_ONLY_REASON, MergeMode, MergeRules,
    Sides,
};
use engine::clock;
use migration::item::Config;
use migration::sync::{BaseStore, Comparison, RemoteRegistry, Written, group_by_address};

/// Number of concurrent instance writes. Each waits about half a second until Nacos lists it.
const INSTANCE_WORKERS: usize = 64;
/// Number of unchanged items whose bases are stored in one log entry.
const BASES_PER_ENTRY: usize = 64;

/// The writes that the sync of an item may make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Permit {
    /// Copy it, or delete it from the given side.
    Copy(Option<SyncSide>),
    /// Create it remotely without reading it first: a list does not have it, and the registry checks that itself.
    CreateRemotely,
    /// Create it if it is new.
    CreateNew,
    /// Delete it locally.
    DeleteLocally,
    /// Copy the attributes of a config.
    Attributes,
    /// Compare it, and leave even its base unchanged.
    Nothing,
}

impl Permit {
    fn allows(self, item: &Comparison, side: SyncSide) -> bool {
        match (self, &item.decision.writes[side]) {
            (Permit::Copy(from), Some(ItemWrite::Delete)) => from == Some(side),
            (Permit::Copy(_), Some(_)) => true,
            (Permit::CreateRemotely | Permit::CreateNew, Some(ItemWrite::Create)) => {
                !item.decision.conflicts[side]
            }
            (Permit::DeleteLocally, Some(ItemWrite::Delete)) => {
                side == SyncSide::Local && !item.stored.is_copied
            }
            (Permit::Attributes, Some(ItemWrite::Update(fields))) => {
                matches!(item.key, SyncKey::Config(_)) && !fields.contains(&Field::CONTENT)
            }
            _ => false,
        }
    }
}

/// An item to sync, with the bases that were read for it.
pub(super) type Work = (SyncKey, (KnownBases, Permit));

/// The state of an item after an attempt to sync it.
pub(super) struct Attempt {
    /// The remote version.
    pub(super) remote: Option<Fingerprint>,
    /// The remaining difference.
    pub(super) difference: Option<&'static str>,
    /// Whether a user must choose a side.
    pub(super) is_undecided: bool,
    /// A base that has yet to be stored.
    base: Option<ItemBase>,
}

impl SyncWorker {
    pub(super) fn merge_rules(&self, key: &SyncKey, bases: &KnownBases) -> MergeRules {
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
            can_defer: self.services.follow.has_registry_bases(),
            now_ms: clock::wall_ms(),
        }
    }

    fn has_override(&self, key: &SyncKey) -> bool {
        let SyncKey::Persistent(service, at) = key else {
            return false;
        };
        self.services
            .registry
            .discovery
            .with_registry(|registry, _| registry.has_override(service, at))
    }

    /// Syncs items concurrently, and passes each result to `done`. After an outage or an unconfirmed write, no further
    /// item is started, but those in progress are completed.
    pub(super) async fn sync_items(
        &self,
        pool: &mut RemoteClientPool,
        work: Vec<Work>,
        done: &(dyn Fn(&SyncKey, Result<Attempt>) + Sync),
    ) -> Result<()> {
        let (kind, workers) = match work.first() {
            Some((SyncKey::Persistent(..), _)) => (SyncLoopKind::Persistent, INSTANCE_WORKERS),
            _ => (SyncLoopKind::Configs, WORKERS),
        };
        let groups = group_by_address(work);
        let remote = &pool.remote_registry();
        let is_stopped = &AtomicBool::new(false);
        let mut lanes = Vec::new();
        for (client, part) in pool.distribute_work(&groups, workers) {
            lanes.push(async move {
                let mut unstored = Vec::new();
                let mut outage = Ok(());
                for (key, (bases, permit)) in part.iter().flatten() {
                    if is_stopped.load(Ordering::Relaxed) {
                        break;
                    }
                    match Box::pin(self.attempt(client, remote, key, bases, *permit)).await {
                        Err(error @ SyncError::Unreachable(_)) => {
                            is_stopped.store(true, Ordering::Relaxed);
                            outage = Err(error);
                        }
                        mut result => {
                            unstored.extend(
                                result
                                    .as_mut()
                                    .ok()
                                    .and_then(|it| Some((key.clone(), it.base.take()?))),
                            );
                            self.record_progress(kind);
                            done(key, result);
                        }
                    }
                    if unstored.len() == BASES_PER_ENTRY {
                        self.bases.store(std::mem::take(&mut unstored)).await?;
                    }
                }
                self.bases.store(unstored).await?;
                outage
            });
        }
        join_all(lanes).await.into_iter().collect()
    }

    /// Syncs one item.
    pub(super) async fn sync_item(
        &self,
        pool: &mut RemoteClientPool,
        key: &SyncKey,
        permit: Permit,
    ) -> Result<Attempt> {
        let bases = self.bases.load_one(key).await?;
        let remote = pool.remote_registry();
        let mut done = Box::pin(self.attempt(pool.primary_client()?, &remote, key, &bases, permit)).await?;
        self.bases
            .store(Vec::from_iter(done.base.take().map(|base| (key.clone(), base))))
            .await?;
        Ok(done)
    }

    /// Compares an item, and writes at most one side.
    async fn attempt(
        &self,
        client: &mut Client,
        registry: &RemoteRegistry,
        key: &SyncKey,
        bases: &KnownBases,
        permit: Permit,
    ) -> Result<Attempt> {
        let remote = match permit {
            Permit::CreateRemotely => None,
            _ => registry.read(client, key).await.known()?,
        };
        let _writing = self.locks.item_writes.read().await;
        let items = Sides {
            local: self.services.local_item(key),
            remote,
        };
        if matches!(key, SyncKey::Config(key) if self.is_excluded_for_secrets(key)) {
            return Err(SyncError::Transient(
                "the config has just started to use secrets".to_owned(),
            ));
        }
        let mut item = Comparison::new(key.clone(), items, bases, self.merge_rules(key, bases));
        if item.items.remote.is_none() && self.has_own_gray_version(key).await? {
            keep_config(&mut item.decision);
        }
        let mut done = Attempt {
            remote: item.items.remote.as_ref().map(|it| it.print.clone()),
            difference: item.difference(),
            is_undecided: item.decision.base.undecided.is_some(),
            base: None,
        };
        if item.decision.hold == Some(Hold::LocalOnly) && matches!(permit, Permit::Copy(_)) {
            return Err(SyncError::NeedsOperator(LOCAL_ONLY_REASON.to_owned()));
        }
        // The remote version may come from a registry that was restored a moment ago.
        let takes_remote_version = permit.allows(&item, SyncSide::Local) && !self.task.is_read_only;
        if takes_remote_version && self.check_marker(client).await? != MarkerOwner::ThisCluster {
            return Ok(done);
        }
        if self.is_halted() {
            return Ok(done);
        }
        if matches!(permit, Permit::Copy(_)) && self.merge_dubbo_mapping(client, &item).await? {
            return Ok(done);
        }
        let Some(side) = [SyncSide::Local, SyncSide::Remote]
            .into_iter()
            .find(|side| permit.allows(&item, *side))
        else {
            return Ok(Attempt {
                base: item.changed_base().filter(|_| permit != Permit::Nothing),
                ..done
            });
        };
        let is_written = match side {
            SyncSide::Local => self.copy_to_local(client, &mut item).await?,
            SyncSide::Remote => match registry
                .write(client, &mut &*self, &item, self.has_override(key))
                .await?
            {
                Written::Done(remote) => {
                    done.remote = remote;
                    true
                }
                Written::Outdated => false,
                Written::Failed(error) => return Err(error.into()),
                Written::Unconfirmed(error) => return Err(SyncError::Unreachable(format!("{key}: {error}"))),
            },
        };
        if is_written && item.decision.conflicts[side] {
            tracing::warn!(item = %key, overwritten = ?side, "sync conflict: both registries have changed the item");
        }
        done.difference.take_if(|_| {
            is_written && item.decision.writes[side.other()].is_none() && item.decision.hold.is_none()
        });
        Ok(done)
    }
}

impl BaseStore for &SyncWorker {
    type Error = SyncError;

    async fn put(&mut self, key: &SyncKey, base: ItemBase) -> Result<Option<u64>> {
        Ok(self.bases.store(vec![(key.clone(), base)]).await?)
    }

    async fn save_overwritten(&mut self, config: Config) -> Result<()> {
        Ok(self
            .services
            .save_overwritten(config, &self.task.redacted_url())
            .await?)
    }

    fn stores_plaintext(&self) -> bool {
        self.task.decrypts
    }
}
