//! Access to the sync bases for the command line, which runs exports itself.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::base::blocking::read_storage;
use crate::follow::items::bases::RegistryBaseStore;
use crate::follow::{RegistryAddress, RegistrySync, SyncDependencies, SyncKey, SyncRecord};
use domain::follow::{ANY_REVISION, ItemBase, LastSyncedEntry, RegistryId, SyncKeyRange, SyncPhase};
use domain::state::{Feature, NAMING_BATCH_MAX, Reader, decode_item_base, encode_item_base};
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};
use migration::last_synced::{BaseUpdates, SelectedBase};

impl RegistrySync {
    /// Whether the feature level of the cluster supports storing the last-synced state of remote registries.
    pub fn supports_last_synced_state(&self) -> bool {
        self.state.has_feature(Feature::SyncBase)
    }

    /// The last-synced MD5s for all remote registries, including that of a running live migration.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub async fn load_last_synced_state(&self) -> Result<Vec<LastSyncedEntry>> {
        let task = self
            .state
            .sync_task()
            .filter(|task| !task.is_read_only && !self.has_registry_bases());
        self.collect_bases(move |key, item_bases| {
            let entries = item_bases.into_iter().filter_map(|(id, base)| {
                let record = base.to_level_5(id).filter(|_| key.has_level_5_base())?;
                let registry = task
                    .as_ref()
                    .filter(|task| task.owns_sync_record(&key, record))
                    .map_or(id, |task| task.registry_id());
                Some(LastSyncedEntry {
                    key: key.clone(),
                    md5s: record.last_synced_md5s()?,
                    registry,
                })
            });
            Vec::from_iter(entries.filter(|entry| entry.registry != RegistryId::CURRENT_SYNC_TASK))
        })
        .await
    }

    /// Stores and removes last-synced MD5s, as the commands of version 0.5 do. Skips synced namespaces, whose records
    /// only the registry sync may overwrite unconditionally.
    ///
    /// # Errors
    /// The feature level is below 5, or the Raft write fails.
    pub fn store_last_synced_state(
        &self,
        mut entries: Vec<(SyncKey, RegistryId, Option<SyncRecord>)>,
    ) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.log
                .require_feature(Feature::SyncBase, "last-synced state records")?;
            if let Some(task) = self.state.sync_task() {
                entries.retain(|(key, ..)| !task.includes_namespace(&key.namespace_id()));
            }
            if !self.has_registry_bases() {
                return self
                    .store_sync_records(
                        entries
                            .into_iter()
                            .map(|(key, _, record)| (key, record))
                            .collect(),
                    )
                    .await;
            }
            let mut by_registry = BTreeMap::<_, Vec<_>>::new();
            for (key, id, record) in entries {
                by_registry.entry(id).or_default().push((
                    key,
                    record.map(|record| ItemBase {
                        revision: ANY_REVISION,
                        ..record.into()
                    }),
                ));
            }
            for (id, updates) in by_registry {
                let opened = self
                    .open_base(
                        &RegistryAddress {
                            ids: vec![id],
                            ..RegistryAddress::default()
                        },
                        |_| false,
                    )
                    .await?;
                self.put_bases(opened.registry.id, updates).await?;
            }
            Ok(())
        })
    }

    /// Declares the registries in `aliases` to be the same as `address`, and merges their bases.
    ///
    /// # Errors
    /// Same as [`RegistrySync::store_last_synced_state`].
    pub async fn merge_last_synced_states(
        &self,
        aliases: &[RegistryId],
        mut address: RegistryAddress,
    ) -> Result<()> {
        if self.has_registry_bases() {
            address.ids.extend(aliases);
            return self.open_base(&address, |_| false).await.map(drop);
        }
        let mut entries = self.load_last_synced_state().await?;
        let id = address.id();
        entries.retain(|entry| entry.registry != id && aliases.contains(&entry.registry));
        if entries.is_empty() {
            return Ok(());
        }
        let moved = entries.into_iter().map(|entry| {
            (
                entry.key,
                id,
                Some(SyncRecord::from_last_synced_entry(entry.md5s, id)),
            )
        });
        self.store_last_synced_state(moved.collect()).await
    }

    /// Returns the base that an import or export uses for `address`; `None` below feature level 6. If `should_open` is
    /// set, the base is first created or updated with [`RegistrySync::open_base`].
    ///
    /// # Errors
    /// Same as [`RegistrySync::open_base`].
    pub fn describe_base(
        self: Arc<Self>,
        address: RegistryAddress,
        should_open: bool,
        with_items: bool,
    ) -> BoxFuture<'static, Result<Option<SelectedBase>>> {
        Box::pin(async move {
            if !self.has_registry_bases() {
                return Ok(None);
            }
            let selection = if should_open {
                self.open_base(&address, |_| false).await?
            } else {
                self.select_base(&address).await?
            };
            if let Some((task, report)) = self.task_and_report()?
                && report.kept.is_marker_missing
                && selection.registry.has_address(task.base_id())
            {
                return Err(Error::Invalid(report.halt_reason));
            }
            let revision = self.state.applied_index().0;
            let bases = RegistryBaseStore::new(&self, address, None);
            let items = read_storage(&self.state, move |_| {
                let mut items = Vec::new();
                bases.for_each(
                    with_items.then_some(SyncKeyRange::All).as_slice(),
                    |key, known| {
                        items.push(
                            [&known.own]
                                .into_iter()
                                .chain(&known.resembling)
                                .map(|base| encode_item_base(&key, base))
                                .collect(),
                        );
                    },
                )?;
                Ok(items)
            });
            Ok(Some(SelectedBase {
                notice: selection.notice(),
                is_carried_over: selection.registry.is_carried_over,
                revision,
                items: items.await?,
            }))
        })
    }
}

impl SyncDependencies {
    /// Stores the bases of an export. Returns their new revision, or `None` if the request has no bases or one of them
    /// was changed concurrently.
    ///
    /// # Errors
    /// The updates are invalid, the base has not been opened, or the Raft write fails.
    pub fn update_base<'a>(
        &'a self,
        address: &'a RegistryAddress,
        updates: BaseUpdates,
    ) -> BoxFuture<'a, Result<Option<u64>>> {
        Box::pin(async move {
            if let Some(config) = updates.overwritten {
                self.save_overwritten(config, &address.address).await?;
            }
            if updates.items.is_empty() {
                return Ok(None);
            }
            self.follow
                .log
                .require_feature(Feature::RegistryBases, "sync bases by registry")?;
            let selection = self.follow.select_base(address).await?;
            if !selection.is_known() || updates.items.len() > NAMING_BATCH_MAX {
                return Err(Error::Invalid(format!(
                    "open the sync base first, and send at most {NAMING_BATCH_MAX} items"
                )));
            }
            let items = updates
                .items
                .iter()
                .map(|text| decode_item_base(text).map(|(key, base)| (key, Some(base))));
            let mut items: Vec<_> = items
                .collect::<std::result::Result<_, _>>()
                .map_err(|error| Error::Invalid(error.to_string()))?;
            let task = read_storage(&self.follow.state, Reader::sync_task_with_report)
                .await?
                .map(|(task, _)| task);
            if let Some(task) = task
                .filter(|task| task.phase == SyncPhase::Running && task.base_id() == selection.registry.id)
            {
                // Leave it to the running sync to store the first base of an item. The sync may have deleted the item
                // since the export compared it. The revision check would miss that, because a removed base has revision
                // 0 again.
                items.retain(|(key, base)| {
                    let is_first_base = base
                        .as_ref()
                        .is_some_and(|base| base.revision == 0 && base.pending.is_none());
                    !(is_first_base
                        && matches!(key, SyncKey::Config(_) | SyncKey::Persistent(..))
                        && task.includes_namespace(&key.namespace_id()))
                });
            }
            self.follow.put_bases(selection.registry.id, items).await
        })
    }
}
