//! Reads and writes the bases of one registry, at any feature level.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::registries::{BaseSelection, RegistryAddress};
use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use crate::base::error_mapping::unexpected_outcome_error;
use crate::follow::{RegistrySync, SyncEdit, SyncKey, SyncTask};
use domain::follow::ANY_REVISION;
use domain::follow::{ItemBase, ItemBases, KnownBases, KnownRegistry, RegistryId, SyncGuard, SyncKeyRange};
use domain::state::{Command, Feature, NAMING_BATCH_MAX, Outcome, ReadError};
use engine::error::Result;
use migration::sync::Comparison;

pub(crate) type BasesByItem = BTreeMap<SyncKey, KnownBases>;

/// The bases of one registry.
#[derive(Debug)]
pub(crate) struct RegistryBaseStore {
    follow: Arc<RegistrySync>,
    address: RegistryAddress,
    /// The sync task that uses these bases; `None` for an import or export.
    task: Option<SyncTask>,
    /// The stored record of the registry, as of the last read of its bases.
    registry: Mutex<KnownRegistry>,
    /// Below feature level 6, the log has only MD5s. The complete bases are kept here, until the leader changes.
    in_memory_bases: Mutex<BTreeMap<SyncKey, ItemBase>>,
}

impl RegistryBaseStore {
    pub(crate) fn new(
        follow: &Arc<RegistrySync>,
        address: RegistryAddress,
        task: Option<SyncTask>,
    ) -> Arc<RegistryBaseStore> {
        let registry = Mutex::new(KnownRegistry {
            id: address.id(),
            ..KnownRegistry::default()
        });
        Arc::new(RegistryBaseStore {
            follow: Arc::clone(follow),
            address,
            task,
            registry,
            in_memory_bases: Mutex::default(),
        })
    }

    pub(in crate::follow) fn of_task(follow: &Arc<RegistrySync>, task: &SyncTask) -> Arc<RegistryBaseStore> {
        RegistryBaseStore::new(
            follow,
            RegistryAddress {
                ids: vec![task.base_id()],
                ..RegistryAddress::default()
            },
            Some(task.clone()),
        )
    }

    /// The stored record of the registry, as of the last read of its bases.
    pub(crate) fn registry(&self) -> MutexGuard<'_, KnownRegistry> {
        self.registry.lock()
    }

    /// Calls `visit` for each item in the ranges that has a base. Blocks the thread.
    pub(in crate::follow) fn for_each(
        &self,
        ranges: &[SyncKeyRange],
        mut visit: impl FnMut(SyncKey, KnownBases),
    ) -> std::result::Result<(), ReadError> {
        let state = &self.follow.state;
        if self.follow.has_registry_bases() {
            let selection = BaseSelection::new(&state.sync_registries()?, &self.address);
            state.for_each_sync_base(ranges, |key, item_bases| visit(key, selection.bases(item_bases)))?;
            // Read the registry again, so that `dropped_at` reflects any base that was removed during the scan.
            *self.registry() = BaseSelection::new(&state.sync_registries()?, &self.address).registry;
            return Ok(());
        }
        let mut bases = BTreeMap::new();
        state.for_each_sync_base(ranges, |key, item_bases| {
            bases.extend(self.level_5_base(&key, item_bases).map(|stored| (key, stored)))
        })?;
        let in_memory_bases = self.in_memory_bases.lock();
        for range in ranges {
            let entries = match range {
                SyncKeyRange::One(key) => in_memory_bases.range(key..=key),
                _ => in_memory_bases.range::<SyncKey, _>(..),
            };
            for (key, base) in entries.filter(|(key, _)| range.contains(key)) {
                let conflict = bases.get(key).and_then(|stored| stored.conflict);
                bases.insert(
                    key.clone(),
                    ItemBase {
                        conflict,
                        ..base.clone()
                    },
                );
            }
        }
        bases.into_iter().for_each(|(key, own)| {
            visit(
                key,
                KnownBases {
                    own,
                    resembling: Vec::new(),
                },
            )
        });
        Ok(())
    }

    /// Selects the base of an item below feature level 6, where bases are not stored per registry.
    fn level_5_base(&self, key: &SyncKey, item_bases: ItemBases) -> Option<ItemBase> {
        let is_own = |(id, base): &(RegistryId, ItemBase)| {
            *id == self.address.id() && base.revision > 0
                || self
                    .task
                    .as_ref()
                    .zip(base.to_level_5(*id))
                    .is_none_or(|(task, record)| task.owns_sync_record(key, record))
        };
        item_bases.into_iter().find(is_own).map(|(_, base)| base)
    }

    pub(crate) async fn load(self: &Arc<Self>, ranges: Vec<SyncKeyRange>) -> Result<BasesByItem> {
        let bases = Arc::clone(self);
        let mut loaded = BTreeMap::new();
        read_storage(&self.follow.state, move |_| {
            bases
                .for_each(&ranges, |key, known| loaded.extend([(key, known)]))
                .map(|()| loaded)
        })
        .await
    }

    pub(crate) async fn load_one(self: &Arc<Self>, key: &SyncKey) -> Result<KnownBases> {
        Ok(self
            .load(vec![SyncKeyRange::One(key.clone())])
            .await?
            .remove(key)
            .unwrap_or_default())
    }

    /// Stores the bases that still have the expected revision. Returns their new revision if all do.
    pub(crate) async fn store(&self, updates: Vec<(SyncKey, ItemBase)>) -> Result<Option<u64>> {
        let follow = &self.follow;
        let registry = self.registry().id;
        if follow.has_registry_bases() || updates.is_empty() {
            return follow
                .put_bases(
                    registry,
                    updates.into_iter().map(|(key, base)| (key, Some(base))).collect(),
                )
                .await;
        }
        let is_stored = |key: &SyncKey| match key {
            SyncKey::Namespace(_) => follow.supports_last_synced_state(),
            key => key.has_level_5_base(),
        };
        let owner = if self.task.is_some() {
            RegistryId::CURRENT_SYNC_TASK
        } else {
            registry
        };
        let mut records = Vec::new();
        for (key, base) in updates {
            if is_stored(&key) && base.pending.is_none() {
                records.push((key.clone(), base.to_level_5(owner)));
            }
            if base.is_tombstone() {
                self.in_memory_bases.lock().remove(&key)
            } else {
                self.in_memory_bases.lock().insert(key, base)
            };
        }
        if self.task.is_some() {
            follow.store_sync_records(records).await?;
        } else {
            let entries = records.into_iter().map(|(key, record)| (key, registry, record));
            follow.store_last_synced_state(entries.collect()).await?;
        }
        Ok(Some(0))
    }

    /// Marks all bases as distrusted after a restore of the remote registry. Items in `listed` that have no base get a
    /// distrusted one.
    pub(in crate::follow) async fn distrust(self: &Arc<Self>, listed: Vec<SyncKey>) -> Result<()> {
        let mut bases = self.load(vec![SyncKeyRange::All]).await?;
        for key in listed {
            bases.entry(key).or_default();
        }
        let updates = bases.into_iter().map(|(key, known)| {
            let base = match key {
                // Without a base, a namespace that the restore has removed is created again.
                SyncKey::Namespace(_) => ItemBase::default(),
                _ => known.own.distrusted(),
            };
            (
                key,
                ItemBase {
                    revision: ANY_REVISION,
                    ..base
                },
            )
        });
        self.store(updates.collect()).await.map(drop)
    }

    /// Attaches `guard` to the caller, so that its next write checks the local version and stores the new base
    /// atomically. Feature levels below 6 do not support guards: the base is then returned, and must be stored after
    /// the write.
    pub(crate) fn guarded_caller(
        &self,
        caller: &Caller,
        guard: SyncGuard,
    ) -> (Caller, Option<(SyncKey, ItemBase)>) {
        if self.follow.has_registry_bases() {
            (
                Caller {
                    sync_guard: Some(Arc::new(Mutex::new(Some(guard)))),
                    ..caller.clone()
                },
                None,
            )
        } else {
            (caller.clone(), Some((guard.key, guard.base)))
        }
    }

    /// Sets `is_registered` in the first base of an instance. Its client may have registered it since the remote
    /// version was listed, when there was no base to record that in.
    pub(crate) async fn record_early_registration(&self, comparison: &mut Comparison) -> Result<()> {
        let is_instance = matches!(comparison.key, SyncKey::Persistent(..));
        if !is_instance || !comparison.is_new_on_both_sides() || !self.follow.has_safeguards() {
            return Ok(());
        }
        let range = [SyncKeyRange::One(comparison.key.clone())];
        let bases = read_storage(&self.follow.state, move |state| {
            let mut all = Vec::new();
            state.for_each_sync_base(&range, |_, bases| all.extend(bases))?;
            Ok(all)
        });
        // An instance that was imported from another registry has a base for that one.
        let is_from_client = bases
            .await?
            .iter()
            .all(|(_, base)| base.is_tombstone() || base.is_registered);
        comparison.decision.base.is_registered |= is_from_client;
        Ok(())
    }
}

impl RegistrySync {
    /// Whether the feature level supports a base for each registry.
    pub fn has_registry_bases(&self) -> bool {
        self.state.has_feature(Feature::RegistryBases)
    }

    /// Whether the feature level supports storing held deletions and distrusted bases.
    pub(in crate::follow) fn has_safeguards(&self) -> bool {
        self.state.has_feature(Feature::SyncSafeguards)
    }

    /// Replaces or removes bases in batches. Returns the revision of the last batch, or `None` if any update was
    /// skipped.
    pub(in crate::follow) async fn put_bases(
        &self,
        registry: RegistryId,
        updates: Vec<(SyncKey, Option<ItemBase>)>,
    ) -> Result<Option<u64>> {
        let mut last_revision = Some(0);
        for batch in updates.chunks(NAMING_BATCH_MAX) {
            let command = Command::Follow(Box::new(SyncEdit::PutBases(registry, batch.to_vec())));
            last_revision = match self.log.propose(&Caller::registry_sync(), command).await? {
                Outcome::BasesStored { revision, skipped } => {
                    last_revision.and((skipped == 0).then_some(revision))
                }
                other => return Err(unexpected_outcome_error(other)),
            };
        }
        Ok(last_revision)
    }
}
