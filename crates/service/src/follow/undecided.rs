//! Lists and resolves the items for which it cannot be known which side has changed them.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::{RegistrySync, SyncKey, SyncSide};
use domain::follow::{Field, ItemBase, RegistryId, Sides};
use domain::state::Reader;
use engine::cluster::BoxFuture;
use engine::error::{Error, Result};

/// An item that neither side overwrites until a user has chosen one.
#[derive(Debug, Serialize, schemars::JsonSchema)]
pub struct UndecidedItem {
    /// Kind and name, such as `config prod/shop/app.yaml`.
    pub item: String,
    /// Address of the remote registry.
    pub registry: String,
    /// Whether this cluster has the item.
    pub ours: bool,
    /// Whether the remote registry has the item.
    pub theirs: bool,
    /// The fields that differ, such as `text` or `description`, if both sides have the item.
    pub differences: BTreeSet<&'static str>,
    #[serde(skip)]
    base: (RegistryId, SyncKey, ItemBase),
}

impl RegistrySync {
    /// The undecided items of one registry, or of all.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn undecided_items(&self, address: Option<RegistryId>) -> BoxFuture<'_, Result<Vec<UndecidedItem>>> {
        Box::pin(async move {
            let mut registries = self.read_tables(Reader::sync_registries).await?;
            registries.retain(|it| address.is_none_or(|id| it.has_address(id)));
            self.collect_bases(move |key, all| {
                Vec::from_iter(all.into_iter().filter_map(|(id, base)| {
                    let Sides { local, remote } = base.undecided.as_ref()?.map(Option::as_ref);
                    let registry = registries.iter().find(|it| it.id == id)?.address.clone();
                    Some(UndecidedItem {
                        item: key.to_string(),
                        registry,
                        ours: local.is_some(),
                        theirs: remote.is_some(),
                        differences: local
                            .zip(remote)
                            .into_iter()
                            .flat_map(|(local, remote)| local.differences(remote))
                            .map(Field::name)
                            .collect(),
                        base: (id, key.clone(), base),
                    })
                }))
            })
            .await
        })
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
            let mut items = self.undecided_items(address).await?;
            if let Some(name) = name {
                items.retain(|it| it.item == name || it.item.strip_prefix("config ") == Some(name));
                if items.is_empty() {
                    return Err(Error::NotFound(format!("{name} is not undecided")));
                }
            }
            let (count, mut updates) = (items.len(), BTreeMap::<_, Vec<_>>::new());
            for (id, key, base) in items.into_iter().map(|it| it.base) {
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
