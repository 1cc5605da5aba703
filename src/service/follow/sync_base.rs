//! Reads and writes the sync base: the last state known to be equal on both sides (`domain::follow::base`).

use std::sync::Arc;

use super::{RegistrySync, SyncKey, SyncRecord};
use crate::service::base::outcome::table_read_error;
use domain::follow::{BaseMd5s, RegistryId, SyncBaseEntry};
use domain::state::{Feature, ReadError};
use engine::error::{Error, Result};

impl RegistrySync {
    /// The complete sync base. The sync records of a running task count as the base for its registry. Blocks the
    /// thread.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn sync_base(&self) -> Result<Vec<SyncBaseEntry>> {
        let task = self
            .task_and_report()?
            .map(|(task, _)| task)
            .filter(|task| !task.is_read_only);
        let mut base = Vec::new();
        let read = self.state.for_each_sync_record(|about, note| {
            let registry = match &task {
                Some(task) if task.uses_record(&about, note) => task.registry_id(),
                _ => note.registry(),
            };
            let is_base = registry != RegistryId::CURRENT_SYNC_TASK && !matches!(about, SyncKey::Copy(..));
            if let Some(agreed) = note.base_md5s().filter(|_| is_base) {
                base.push(SyncBaseEntry {
                    about,
                    agreed,
                    registry,
                });
            }
        });
        read.map_err(table_read_error)?;
        Ok(base)
    }

    /// Whether the feature level of the cluster supports storing a sync base.
    pub fn supports_sync_base(&self) -> bool {
        self.state.has_feature(Feature::SyncBase)
    }

    /// The base entry of each of these items, for any registry.
    pub(in crate::service) async fn base_entries(
        &self,
        subjects: Vec<Option<SyncKey>>,
    ) -> Result<Vec<Option<BaseMd5s>>> {
        let state = Arc::clone(&self.state);
        let read = tokio::task::spawn_blocking(move || {
            let base = |about: Option<SyncKey>| match about {
                Some(about) => Ok(state.sync_record(&about)?.and_then(SyncRecord::base_md5s)),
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

    /// Stores and removes sync base entries. Skips synced namespaces, whose records are written only by the sync.
    ///
    /// # Errors
    /// The feature level is below 5, or the Raft write fails.
    pub async fn store_base(&self, mut entries: Vec<(SyncKey, Option<SyncBaseEntry>)>) -> Result<()> {
        self.log
            .require_feature(Feature::SyncBase, "the sync base needs")?;
        if let Some((task, _)) = self.task_and_report()? {
            entries.retain(|(about, _)| !task.includes_namespace(&about.namespace_id()));
        }
        let note = |entry: SyncBaseEntry| SyncRecord::from_sync_base(entry.agreed, entry.registry);
        self.store_sync_records(
            entries
                .into_iter()
                .map(|(about, entry)| (about, entry.map(note)))
                .collect(),
        )
        .await
    }

    /// The complete sync base, for callers that must not block.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub async fn read_base(self: &Arc<Self>) -> Result<Vec<SyncBaseEntry>> {
        let follow = Arc::clone(self);
        let read = tokio::task::spawn_blocking(move || follow.sync_base()).await;
        read.map_err(|error| Error::Internal(error.to_string()))?
    }

    /// Moves the sync base entries of the given registry IDs to `registry`. An import does not see what the
    /// source has deleted, so those entries would otherwise remain only under the old ID, with nothing
    /// linking them to the registry.
    ///
    /// # Errors
    /// Same as [`RegistrySync::store_base`].
    pub async fn merge_bases(self: &Arc<Self>, aliases: &[RegistryId], registry: RegistryId) -> Result<()> {
        let mut base = self.read_base().await?;
        base.retain(|entry| entry.registry != registry && aliases.contains(&entry.registry));
        if base.is_empty() {
            return Ok(());
        }
        let moved = base
            .into_iter()
            .map(|entry| (entry.about.clone(), Some(SyncBaseEntry { registry, ..entry })));
        self.store_base(moved.collect()).await
    }

    /// Stores sync records. A new record inherits any conflict noted in the record that it replaces.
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
                if let Some(note @ SyncRecord::Agreed { .. }) = note {
                    *note = note.preserve_conflict(state.sync_record(about)?);
                }
            }
            Ok::<_, ReadError>(notes)
        });
        Ok(self.store_sync_records(notes.await??).await?)
    }
}
