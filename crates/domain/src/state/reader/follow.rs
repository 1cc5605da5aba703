//! Reads the registry sync task and its per-object sync state.

use super::{ReadError, Reader};
use crate::follow::{
    ItemBase, ItemBases, KnownRegistry, RegistryId, SyncKey, SyncKeyRange, SyncProgressJson, SyncRecord,
    SyncTask,
};
use crate::model::{ConfigKey, Endpoint, ServiceKey};
use crate::state::Feature;
use crate::state::row_codec::follow as rows;

impl Reader {
    /// Returns the registry sync task and its progress report.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn sync_task_with_report(&self) -> Result<Option<(SyncTask, SyncProgressJson)>, ReadError> {
        let row = self.tables.get(rows::SYNC_TASK, &rows::sync_task_key())?;
        self.check_not_reloading(row.map(rows::read_sync_task).transpose()?)
    }

    /// Returns the keys of the configs that have gray versions.
    pub fn keys_with_gray_versions(&self) -> Vec<ConfigKey> {
        self.view.load().store.keys_with_gray_versions()
    }

    /// Returns the registries that have a sync base, oldest first. Empty below feature level 6.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn sync_registries(&self) -> Result<Vec<KnownRegistry>, ReadError> {
        let row = self.tables.get(rows::SYNC_BASES, rows::REGISTRIES_KEY)?;
        self.check_not_reloading(rows::read_registries(row.unwrap_or_default())?)
    }

    /// Calls `found` with the bases of each item in the ranges. Below feature level 6, an item has one base.
    ///
    /// # Errors
    /// See [`ReadError`]; `found` may already have been called for some items.
    pub fn for_each_sync_base(
        &self,
        ranges: &[SyncKeyRange],
        mut found: impl FnMut(SyncKey, ItemBases),
    ) -> Result<(), ReadError> {
        // The rows move from the first table to the second when the level is raised, so this order misses none.
        let old = (!self.has_feature(Feature::RegistryBases)).then_some(rows::SYNC_RECORDS);
        for table in old.into_iter().chain([rows::SYNC_BASES]) {
            let mut decode = |key: SyncKey, row| {
                match key {
                    SyncKey::Copy(..) => {}
                    _ if table == rows::SYNC_BASES => found(key, rows::read_item_bases(row)?),
                    _ => found(
                        key,
                        rows::read_sync_record(row).map(|it| vec![(it.registry(), it.into())])?,
                    ),
                }
                Ok::<_, ReadError>(())
            };
            for range in ranges {
                let prefix = rows::key_prefix(range);
                if let SyncKeyRange::One(key) = range {
                    self.tables
                        .get(table, &prefix)?
                        .map(|row| decode(key.clone(), row))
                        .transpose()?;
                    continue;
                }
                for row in self.tables()?.scan(table, &prefix) {
                    let (key, row) = row?;
                    if *key != *rows::REGISTRIES_KEY {
                        decode(rows::read_sync_record_key(&key)?, row)?;
                    }
                }
            }
        }
        self.check_not_reloading(())
    }

    /// Whether the current sync has copied this persistent instance, in either direction.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn is_instance_synced(&self, service: ServiceKey, endpoint: Endpoint) -> Result<bool, ReadError> {
        let task = self.sync_task();
        let Some(task) = task.filter(|task| task.includes_namespace(&service.namespace_id())) else {
            return Ok(false);
        };
        let is_common = |(registry, base): &(RegistryId, ItemBase)| {
            base.synced.is_some() && (*registry == task.base_id() || task.bases.contains(registry))
        };
        let range = SyncKeyRange::One(SyncKey::Persistent(service, endpoint));
        let mut is_synced = false;
        self.for_each_sync_base(&[range], |_, bases| is_synced |= bases.iter().any(is_common))?;
        Ok(is_synced)
    }

    /// Calls `found` for each sync state record.
    ///
    /// # Errors
    /// See [`ReadError`]; `found` may already have been called for some records.
    pub fn for_each_sync_record(&self, mut found: impl FnMut(SyncKey, SyncRecord)) -> Result<(), ReadError> {
        for row in self.tables()?.scan(rows::SYNC_RECORDS, &[]) {
            let (key, row) = row?;
            found(rows::read_sync_record_key(&key)?, rows::read_sync_record(row)?);
        }
        self.check_not_reloading(())
    }
}
