//! Lists and resolves undecided items, for which the sync cannot tell which side has changed.

use std::collections::BTreeMap;

use crate::follow::SyncDependencies;
use crate::follow::error::SyncError;
use crate::follow::pool::RemoteClientPool;
use crate::follow::{RegistrySync, SyncKey, SyncSide};
pub use domain::api::sync::{UndecidedItem, UndecidedVersions};
use domain::follow::KnownRegistry;
use domain::follow::{ItemBase, RegistryId, Sides};
use domain::state::Reader;
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};
use migration::item::Item;
use migration::sync::Snapshot;
use rnacos_service::base::blocking::read_storage;
use serde_json::json;

/// An undecided item with its stored base.
struct UndecidedBase {
    listed: UndecidedItem,
    registry: RegistryId,
    key: SyncKey,
    base: ItemBase,
}

fn undecided_item(key: &SyncKey, base: &ItemBase, registry: &str) -> Option<UndecidedItem> {
    let Sides { local, remote } = base.choices()?;
    let fields = local
        .as_ref()
        .zip(remote.as_ref())
        .map(|(local, remote)| local.differences(remote));
    let reason = match base.held_deletion {
        _ if base.is_distrusted => "the remote registry was restored, or has changed after a finish",
        Some(side) => side.held_deletion_reason(),
        None if base.pending.is_some() => "a write to the remote registry was interrupted",
        None => "the sync base does not show which side changed it",
    };
    Some(UndecidedItem {
        item: key.to_string(),
        registry: registry.to_owned(),
        ours: local.is_some(),
        theirs: remote.is_some(),
        differences: fields
            .into_iter()
            .flatten()
            .map(|field| field.name().to_owned())
            .collect(),
        reason: reason.to_owned(),
        is_held: base.held_deletion.is_some() && !base.is_distrusted,
        ours_md5: local.map(|version| version.md5.to_string()),
        theirs_md5: remote.map(|version| version.md5.to_string()),
    })
}

impl SyncDependencies {
    /// Reads both versions of an undecided item. Only a running sync has the credentials for that.
    ///
    /// # Errors
    /// The item is not undecided in the running sync, or the remote registry does not respond.
    pub fn undecided_versions<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<UndecidedVersions>> {
        Box::pin(async move {
            let not_found = || Error::NotFound(format!("{name} is not undecided in a running sync"));
            let task = self.follow.state.sync_task().ok_or_else(not_found)?;
            let undecided = self.follow.undecided_bases(Some(task.base_id())).await?;
            let key = &undecided
                .iter()
                .find(|entry| entry.listed.has_name(name))
                .ok_or_else(not_found)?
                .key;

            let mut pool = RemoteClientPool::default();
            pool.connect(&task).await?;
            let registry = pool.remote_registry();
            let client = pool.primary_client()?;
            let mut remote = registry
                .read(client, key)
                .await
                .known()
                .map_err(SyncError::from)?;
            if let Some(version) = &mut remote
                && !task.decrypts
            {
                version
                    .restore_ciphertext(client)
                    .await
                    .map_err(SyncError::from)?;
            }
            Ok(UndecidedVersions {
                ours: self.local_item(key).map(version_text),
                theirs: remote.map(version_text),
            })
        })
    }
}

fn version_text(version: Snapshot) -> String {
    match version.item {
        Item::Config(config) => format!("attributes: {}\n{}", json!(config.attributes), config.content),
        other => format!("{:#}", json!(other)),
    }
}

impl RegistrySync {
    /// The undecided items and held deletions of one registry, or of all.
    ///
    /// # Errors
    /// The bases cannot be read.
    pub fn undecided_items(&self, address: Option<RegistryId>) -> BoxFuture<'_, Result<Vec<UndecidedItem>>> {
        Box::pin(async move {
            let undecided = self.undecided_bases(address).await?;
            Ok(undecided.into_iter().map(|entry| entry.listed).collect())
        })
    }

    async fn undecided_bases(&self, address: Option<RegistryId>) -> Result<Vec<UndecidedBase>> {
        let mut registries = read_storage(&self.state, Reader::sync_registries).await?;
        if let Some(replica) = self.state.sync_task().filter(|task| task.is_read_only) {
            registries.push(KnownRegistry {
                id: replica.base_id(),
                address: replica.redacted_url(),
                aliases: vec![replica.registry_id()],
                ..KnownRegistry::default()
            });
        }
        registries.retain(|registry| address.is_none_or(|id| registry.has_address(id)));
        self.collect_bases(move |key, bases| {
            Vec::from_iter(bases.into_iter().filter_map(|(id, base)| {
                let registry = registries.iter().find(|registry| registry.id == id)?;
                Some(UndecidedBase {
                    listed: undecided_item(&key, &base, &registry.address)?,
                    registry: id,
                    key: key.clone(),
                    base,
                })
            }))
        })
        .await
    }

    /// Chooses a side for one undecided item, or for all. The next sync, import or export copies it. Returns the number
    /// of items.
    ///
    /// # Errors
    /// The item is not undecided, has changed in the meantime, or the Raft write fails.
    pub fn resolve<'a>(
        &'a self,
        address: Option<RegistryId>,
        name: Option<&'a str>,
        kept: SyncSide,
    ) -> BoxFuture<'a, Result<usize>> {
        Box::pin(async move {
            let mut items = self.undecided_bases(address).await?;
            if let Some(name) = name {
                items.retain(|entry| entry.listed.has_name(name));
                if items.is_empty() {
                    return Err(Error::NotFound(format!("{name} is not undecided")));
                }
            }
            let count = items.len();
            let mut updates = BTreeMap::<_, Vec<_>>::new();
            for UndecidedBase {
                registry: id,
                key,
                base,
                ..
            } in items
            {
                tracing::info!(item = %key, ?kept, "an operator has chosen a side for an undecided item");
                updates.entry(id).or_default().push((key, base.choose(kept)));
            }
            for (id, updates) in updates {
                let changed =
                    || Error::Conflict("an undecided item has just changed; list the items again".to_owned());
                self.put_bases(id, updates).await?.ok_or_else(changed)?;
            }
            Ok(count)
        })
    }
}
