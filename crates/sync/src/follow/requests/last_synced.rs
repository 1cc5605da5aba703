//! Access to the sync bases for the command line, which runs exports itself.

use std::sync::Arc;

use crate::follow::items::bases::RegistryBaseStore;
use crate::follow::{RegistryAddress, RegistrySync, SyncDependencies, SyncKey};
use domain::follow::{LastSyncedEntry, RegistryId, SyncKeyRange, SyncPhase};
use domain::state::{NAMING_BATCH_MAX, Reader, decode_item_base, encode_item_base};
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};
use migration::last_synced::{BaseUpdates, SelectedBase};
use rnacos_service::base::blocking::read_storage;

impl RegistrySync {
    /// The last-synced MD5s for all remote registries, including that of a running live migration.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub async fn load_last_synced_state(&self) -> Result<Vec<LastSyncedEntry>> {
        self.collect_bases(move |key, item_bases| {
            let entries = item_bases.into_iter().filter_map(|(registry, base)| {
                let synced = base.synced.filter(|_| key.has_last_synced_md5s())?;
                Some(LastSyncedEntry {
                    key: key.clone(),
                    md5s: synced.map(|fingerprint| fingerprint.md5),
                    registry,
                })
            });
            Vec::from_iter(entries.filter(|entry| entry.registry != RegistryId::CURRENT_SYNC_TASK))
        })
        .await
    }

    /// Returns the base that an import or export uses for `address`. If `should_open` is set, the base is first created
    /// or updated with [`RegistrySync::open_base`].
    ///
    /// # Errors
    /// Same as [`RegistrySync::open_base`].
    pub fn describe_base(
        self: Arc<Self>,
        address: RegistryAddress,
        should_open: bool,
        with_items: bool,
    ) -> BoxFuture<'static, Result<SelectedBase>> {
        Box::pin(async move {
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
            let bases = RegistryBaseStore::new(&self, address);
            let mut finished_namespaces = Vec::new();
            if with_items {
                let finished = bases.finished_namespaces().await?;
                finished_namespaces.extend(finished.iter().map(|id| id.as_str().to_owned()));
            }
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
            Ok(SelectedBase {
                notice: selection.notice(),
                is_carried_over: selection.registry.is_carried_over,
                finished_namespaces,
                revision,
                items: items.await?,
            })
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
