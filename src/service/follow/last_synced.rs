//! Reads and writes the last-synced state: the data last known to be equal in this cluster and a remote
//! registry (`domain::follow::base`).

use std::sync::Arc;

use super::{RegistrySync, SyncKey, SyncRecord};
use crate::service::base::error_mapping::table_read_error;
use domain::follow::{LastSyncedEntry, LastSyncedMd5Pair, RegistryId};
use domain::state::{Feature, ReadError};
use engine::error::{Error, Result};

impl RegistrySync {
    /// The last-synced state for all remote registries, including that of a running sync task. Blocks the
    /// thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn last_synced_state(&self) -> Result<Vec<LastSyncedEntry>> {
        let task = self
            .task_and_report()?
            .map(|(task, _)| task)
            .filter(|task| !task.is_read_only);
        let mut base = Vec::new();
        let read = self.state.for_each_sync_record(|key, note| {
            let registry = match &task {
                Some(task) if task.owns_sync_record(&key, note) => task.registry_id(),
                _ => note.registry(),
            };
            let is_base = registry != RegistryId::CURRENT_SYNC_TASK && !matches!(key, SyncKey::Copy(..));
            if let Some(md5s) = note.last_synced_md5s().filter(|_| is_base) {
                base.push(LastSyncedEntry { key, md5s, registry });
            }
        });
        read.map_err(table_read_error)?;
        Ok(base)
    }

    /// Whether the feature level of the cluster supports storing the last-synced state of remote registries.
    pub fn supports_last_synced_state(&self) -> bool {
        self.state.has_feature(Feature::SyncBase)
    }

    /// The last-synced state of each of these items, for any remote registry.
    pub(in crate::service) async fn last_synced_entries(
        &self,
        subjects: Vec<Option<SyncKey>>,
    ) -> Result<Vec<Option<LastSyncedMd5Pair>>> {
        let state = Arc::clone(&self.state);
        let read = tokio::task::spawn_blocking(move || {
            let base = |about: Option<SyncKey>| match about {
                Some(about) => Ok(state.sync_record(&about)?.and_then(SyncRecord::last_synced_md5s)),
                None => Ok(None),
            };
            subjects
                .into_iter()
                .map(base)
                .collect::<std::result::Result<_, ReadError>>()
        });
        read.await
            .map_err(|error| Error::Internal(error.to_string()))?
            .map_err(table_read_error)
    }

    /// Stores and removes last-synced state entries. Skips synced namespaces, whose records are written only
    /// by the registry sync.
    ///
    /// # Errors
    /// The feature level is below 5, or the Raft write fails.
    pub async fn store_last_synced_state(
        &self,
        mut entries: Vec<(SyncKey, Option<LastSyncedEntry>)>,
    ) -> Result<()> {
        self.log
            .require_feature(Feature::SyncBase, "last-synced state records")?;
        if let Some((task, _)) = self.task_and_report()? {
            entries.retain(|(about, _)| !task.includes_namespace(&about.namespace_id()));
        }
        let note = |entry: LastSyncedEntry| SyncRecord::from_last_synced_entry(entry.md5s, entry.registry);
        self.store_sync_records(
            entries
                .into_iter()
                .map(|(about, entry)| (about, entry.map(note)))
                .collect(),
        )
        .await
    }

    /// Reads the last-synced state for all remote registries, without blocking the async runtime.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub async fn load_last_synced_state(self: &Arc<Self>) -> Result<Vec<LastSyncedEntry>> {
        let follow = Arc::clone(self);
        let read = tokio::task::spawn_blocking(move || follow.last_synced_state()).await;
        read.map_err(|error| Error::Internal(error.to_string()))?
    }

    /// Reassigns the last-synced entries of the registry IDs in `aliases` to `registry`. An import does not see items
    /// that the source has deleted, so their entries would otherwise remain under the old ID, with no link to the
    /// registry.
    ///
    /// # Errors
    /// Same as [`RegistrySync::store_last_synced_state`].
    pub async fn merge_last_synced_states(
        self: &Arc<Self>,
        aliases: &[RegistryId],
        registry: RegistryId,
    ) -> Result<()> {
        let mut base = self.load_last_synced_state().await?;
        base.retain(|entry| entry.registry != registry && aliases.contains(&entry.registry));
        if base.is_empty() {
            return Ok(());
        }
        let moved = base
            .into_iter()
            .map(|entry| (entry.key.clone(), Some(LastSyncedEntry { registry, ..entry })));
        self.store_last_synced_state(moved.collect()).await
    }

    /// Stores last-synced records. A new record inherits any conflict noted in the record that it replaces.
    pub(super) async fn update_sync_records(
        &self,
        mut notes: Vec<(SyncKey, Option<SyncRecord>)>,
    ) -> super::error::Result<()> {
        if notes.is_empty() {
            return Ok(());
        }
        let state = Arc::clone(&self.state);
        let notes = tokio::task::spawn_blocking(move || {
            for (about, note) in &mut notes {
                if let Some(note @ SyncRecord::InSync { .. }) = note {
                    *note = note.preserve_conflict(state.sync_record(about)?);
                }
            }
            Ok::<_, ReadError>(notes)
        });
        Ok(self.store_sync_records(notes.await??).await?)
    }
}
