//! Reads and writes the bases of one registry.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::registries::{BaseSelection, RegistryAddress};
use crate::follow::key_format::is_finish_record;
use crate::follow::{RegistrySync, SyncEdit, SyncKey, SyncTask};
use domain::follow::ANY_REVISION;
use domain::follow::{ItemBase, KnownBases, KnownRegistry, RegistryId, SyncGuard, SyncKeyRange};
use domain::state::{Command, NAMING_BATCH_MAX, Outcome, ReadError};
use engine::error::Result;
use migration::sync::Comparison;
use rnacos_service::base::blocking::read_storage;
use rnacos_service::base::caller::Caller;
use rnacos_service::base::error_mapping::unexpected_outcome_error;

pub(crate) type BasesByItem = BTreeMap<SyncKey, KnownBases>;

/// The bases of one registry.
#[derive(Debug)]
pub(crate) struct RegistryBaseStore {
    pub(super) follow: Arc<RegistrySync>,
    address: RegistryAddress,
    /// The stored record of the registry, as of the last read of its bases.
    registry: Mutex<KnownRegistry>,
}

impl RegistryBaseStore {
    pub(crate) fn new(follow: &Arc<RegistrySync>, address: RegistryAddress) -> Arc<RegistryBaseStore> {
        let registry = Mutex::new(KnownRegistry {
            id: address.id(),
            ..KnownRegistry::default()
        });
        Arc::new(RegistryBaseStore {
            follow: Arc::clone(follow),
            address,
            registry,
        })
    }

    pub(in crate::follow) fn of_task(follow: &Arc<RegistrySync>, task: &SyncTask) -> Arc<RegistryBaseStore> {
        RegistryBaseStore::new(
            follow,
            RegistryAddress {
                ids: vec![task.base_id()],
                ..RegistryAddress::default()
            },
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
        self.for_each_row(ranges, |key, known| {
            if !is_finish_record(&key) {
                visit(key, known);
            }
        })
    }

    /// Like [`RegistryBaseStore::for_each`], but includes the records of a finish.
    pub(super) fn for_each_row(
        &self,
        ranges: &[SyncKeyRange],
        mut visit: impl FnMut(SyncKey, KnownBases),
    ) -> std::result::Result<(), ReadError> {
        let state = &self.follow.state;
        let selection = BaseSelection::new(&state.sync_registries()?, &self.address);
        state.for_each_sync_base(ranges, |key, item_bases| visit(key, selection.bases(item_bases)))?;
        // Read the registry again, so that `dropped_at` reflects any base that was removed during the scan.
        *self.registry() = BaseSelection::new(&state.sync_registries()?, &self.address).registry;
        Ok(())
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

    /// Loads the bases of these items, and whether their last sync was finished.
    pub(crate) async fn load_items(self: &Arc<Self>, keys: Vec<SyncKey>) -> Result<BasesByItem> {
        let ranges = keys.iter().cloned().map(SyncKeyRange::One).collect();
        let mut bases = self.load(ranges).await?;

        let finished = self
            .finished_among(keys.iter().map(SyncKey::namespace_id).collect())
            .await?;
        for key in keys {
            if key.is_written_by_sync() && finished.contains(&key.namespace_id()) {
                bases.entry(key).or_default().is_finished = true;
            }
        }
        Ok(bases)
    }

    pub(crate) async fn load_one(self: &Arc<Self>, key: &SyncKey) -> Result<KnownBases> {
        let mut bases = self.load_items(vec![key.clone()]).await?;
        Ok(bases.remove(key).unwrap_or_default())
    }

    /// Stores the bases that still have the expected revision. Returns their new revision if all do.
    pub(crate) async fn store(&self, updates: Vec<(SyncKey, ItemBase)>) -> Result<Option<u64>> {
        let registry = self.registry().id;
        let updates = updates.into_iter().map(|(key, base)| (key, Some(base)));
        self.follow.put_bases(registry, updates.collect()).await
    }

    /// Marks all bases as distrusted after a restore of the remote registry. Items in `listed` that have no base get a
    /// distrusted one.
    pub(in crate::follow) async fn distrust(self: &Arc<Self>, listed: Vec<SyncKey>) -> Result<()> {
        let bases = self.load(vec![SyncKeyRange::All]).await?;
        self.store_distrusted(bases, listed).await
    }

    /// Marks the bases of these items as distrusted, so that any difference is undecided.
    pub(in crate::follow) async fn distrust_items(self: &Arc<Self>, keys: Vec<SyncKey>) -> Result<()> {
        let bases = self.load_items(keys.clone()).await?;
        self.store_distrusted(bases, keys).await
    }

    async fn store_distrusted(&self, mut bases: BasesByItem, listed: Vec<SyncKey>) -> Result<()> {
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

    /// Sets `is_registered` in the first base of an instance. Its client may have registered it since the remote
    /// version was listed, when there was no base to record that in.
    pub(crate) async fn record_early_registration(&self, comparison: &mut Comparison) -> Result<()> {
        let is_instance = matches!(comparison.key, SyncKey::Persistent(..));
        if !is_instance || !comparison.is_new_on_both_sides() {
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

/// Attaches `guard` to the caller, so that its next write checks the local version and stores the new base atomically.
pub(crate) fn guarded_caller(caller: &Caller, guard: SyncGuard) -> Caller {
    Caller {
        sync_guard: Some(Arc::new(Mutex::new(Some(guard)))),
        ..caller.clone()
    }
}

impl RegistrySync {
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
