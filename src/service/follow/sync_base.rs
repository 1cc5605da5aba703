//! Reads and writes the sync base: the last state known to be equal on both sides (`domain::follow::base`).

use std::sync::Arc;

use super::{Follow, SyncKey, SyncRecord};
use crate::service::base::outcome::unreadable;
use domain::follow::{BaseEntry, BaseMd5s, RegistryId};
use domain::state::{Feature, ReadError};
use engine::error::{Error, Result};

impl Follow {
    /// The complete sync base. The sync records of a running task count as the base for its registry. Blocks the
    /// thread.
    ///
    /// # Errors
    /// The tables cannot be read.
    pub fn base(&self) -> Result<Vec<BaseEntry>> {
        let task = self
            .task()?
            .map(|(task, _)| task)
            .filter(|task| !task.is_read_only);
        let mut base = Vec::new();
        let read = self.state.for_each_sync_record(|about, note| {
            let registry = match &task {
                Some(task) if task.uses_record(&about, note) => task.registry_id(),
                _ => note.registry(),
            };
            let is_base = registry != RegistryId::FOLLOWED && !matches!(about, SyncKey::Copy(..));
            if let Some(agreed) = note.base_md5s().filter(|_| is_base) {
                base.push(BaseEntry {
                    about,
                    agreed,
                    registry,
                });
            }
        });
        read.map_err(unreadable)?;
        Ok(base)
    }

    /// Whether the feature level of the cluster supports storing a sync base.
    pub fn stores_base(&self) -> bool {
        self.state.has(Feature::SyncBase)
    }

    /// The base entry of each of these items, for any registry.
    pub(in crate::service) async fn bases_of(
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
            .map_err(unreadable)
    }

    /// Stores and removes sync base entries. Skips synced namespaces, whose records are written only by the sync.
    ///
    /// # Errors
    /// The feature level is below 5; otherwise as for any write.
    pub async fn store_base(&self, mut entries: Vec<(SyncKey, Option<BaseEntry>)>) -> Result<()> {
        self.log.require(Feature::SyncBase, "the sync base needs")?;
        if let Some((task, _)) = self.task()? {
            entries.retain(|(about, _)| !task.covers(&about.namespace_id()));
        }
        let note = |entry: BaseEntry| SyncRecord::base(entry.agreed, entry.registry);
        self.store_notes(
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
    /// The tables cannot be read.
    pub async fn read_base(self: &Arc<Self>) -> Result<Vec<BaseEntry>> {
        let follow = Arc::clone(self);
        let read = tokio::task::spawn_blocking(move || follow.base()).await;
        read.map_err(|error| Error::Internal(error.to_string()))?
    }

    /// Moves the entries of these IDs to `registry`. An import does not see what the source has deleted, so those
    /// entries would otherwise remain only under the old ID, with nothing linking them to the registry.
    ///
    /// # Errors
    /// As [`Follow::store_base`].
    pub async fn merge_bases(self: &Arc<Self>, aliases: &[RegistryId], registry: RegistryId) -> Result<()> {
        let mut base = self.read_base().await?;
        base.retain(|entry| entry.registry != registry && aliases.contains(&entry.registry));
        if base.is_empty() {
            return Ok(());
        }
        let moved = base
            .into_iter()
            .map(|entry| (entry.about.clone(), Some(BaseEntry { registry, ..entry })));
        self.store_base(moved.collect()).await
    }

    /// Stores sync records. Each keeps the conflict of the record that it replaces.
    pub(super) async fn update_notes(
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
                    *note = note.with_conflict_from(state.sync_record(about)?);
                }
            }
            Ok::<_, ReadError>(notes)
        });
        Ok(self.store_notes(notes.await??).await?)
    }
}
