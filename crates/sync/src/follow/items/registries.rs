//! Decides which base belongs to a remote address. Each registry has its own, and only an operator can declare two
//! addresses to be the same registry.

use std::sync::Arc;

use crate::follow::{RegistrySync, SyncEdit, SyncKey};
use domain::follow::{
    ALIASES_MAX, ANY_REVISION, ItemBase, ItemBases, KnownBases, KnownRegistry, REGISTRIES_MAX, RegistryId,
    SyncKeyRange,
};
use domain::injected_bugs::{self, ServerBug};
use domain::model::without_credentials;
use domain::state::Reader;
use engine::error::{Error, Result};
use rnacos_service::base::blocking::read_storage;
use rnacos_service::base::caller::Caller;

/// The addresses by which an import, export or sync identifies a remote registry.
#[derive(Clone, Debug, Default)]
pub struct RegistryAddress {
    pub(in crate::follow) address: String,
    /// The IDs of all addresses of the registry.
    pub(in crate::follow) ids: Vec<RegistryId>,
    /// An address that the operator has declared to be the same registry.
    pub same_as: Option<RegistryId>,
    /// The known registries with mostly the same configs, best match first; `None` if configs were not compared.
    pub resembles: Option<Vec<RegistryId>>,
}

impl RegistryAddress {
    /// Identifies a registry by a single address.
    pub fn new(address: &str) -> RegistryAddress {
        RegistryAddress {
            address: without_credentials(address),
            ids: vec![RegistryId::from_address(address)],
            ..RegistryAddress::default()
        }
    }

    /// The first address of the registry, without credentials.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The ID of the first address of the registry.
    pub fn id(&self) -> RegistryId {
        self.ids.first().copied().unwrap_or_default()
    }
}

/// The result of looking up which stored bases apply to a registry address.
#[derive(Clone, Debug, Default)]
pub struct BaseSelection {
    /// The registry record that [`RegistrySync::open_base`] stores.
    pub registry: KnownRegistry,
    /// The stored registries that have one of the requested addresses.
    known: Vec<RegistryId>,
    /// The similar registry whose bases are copied, if the requested address has none yet.
    copied_from: Option<KnownRegistry>,
}

impl BaseSelection {
    pub(in crate::follow) fn new(registries: &[KnownRegistry], address: &RegistryAddress) -> BaseSelection {
        let resembling = address
            .resembles
            .iter()
            .flatten()
            .filter_map(|id| registries.iter().find(|stored| stored.id == *id));
        let guessed = resembling
            .clone()
            .filter(|_| injected_bugs::is_enabled(ServerBug::BaseByContent))
            .map(|stored| stored.id);
        let ids = Vec::from_iter(address.ids.iter().copied().chain(address.same_as).chain(guessed));
        let known = Vec::from_iter(
            registries
                .iter()
                .filter(|stored| ids.iter().any(|id| stored.has_address(*id))),
        );
        let copied_from = resembling.clone().next().filter(|_| known.is_empty()).cloned();
        let mut registry = known
            .first()
            .map(|stored| (*stored).clone())
            .unwrap_or_else(|| KnownRegistry {
                id: address.id(),
                is_carried_over: copied_from.as_ref().is_some_and(|stored| stored.is_carried_over),
                ..KnownRegistry::default()
            });
        // Prefer the URL of the server to the address of its database or dump, because messages show this address.
        let is_first_url = address.address.starts_with("http") && !registry.address.starts_with("http");
        if registry.address.is_empty() || is_first_url {
            registry.address.clone_from(&address.address);
        }
        for id in known
            .iter()
            .flat_map(|stored| stored.aliases.iter().chain([&stored.id]))
            .chain(&ids)
        {
            if !registry.has_address(*id) {
                registry.aliases.push(*id);
            }
        }
        registry
            .aliases
            .drain(..registry.aliases.len().saturating_sub(ALIASES_MAX));
        registry.resembles.extend(resembling.map(|stored| stored.id));
        let related = registries.iter().filter(|stored| {
            registry.resembles.contains(&stored.id) || stored.resembles.contains(&registry.id)
        });
        registry.resembles = related
            .map(|stored| stored.id)
            .filter(|id| !registry.has_address(*id))
            .collect();
        BaseSelection {
            registry,
            known: known.iter().map(|stored| stored.id).collect(),
            copied_from,
        }
    }

    /// Whether a stored registry already has one of the requested addresses.
    pub(crate) fn is_known(&self) -> bool {
        !self.known.is_empty()
    }

    /// The message for an operator whose command starts with a copied base.
    pub fn notice(&self) -> Option<String> {
        let other = Some(&*self.copied_from.as_ref()?.address).filter(|address| !address.is_empty());
        Some(format!(
            "{} resembles {}, so it starts with a copy of that sync base; if they are the same registry, add \
             `--same-as {}`",
            self.registry.address,
            other.unwrap_or("a registry that was synced earlier"),
            other.unwrap_or("ADDRESS"),
        ))
    }

    /// Selects the bases of an item that apply to this registry.
    pub(in crate::follow) fn bases(&self, item_bases: ItemBases) -> KnownBases {
        let mut selected = KnownBases::default();
        for (id, base) in item_bases {
            match &self.copied_from {
                Some(original) if original.id == id => {
                    selected.own = ItemBase {
                        is_copied: true,
                        conflict: None,
                        undecided: None,
                        held_deletion: None,
                        ..base
                    }
                }
                None if self.registry.has_address(id) => {
                    selected.own = std::cmp::max_by_key(selected.own, base, |candidate| {
                        (candidate.pending.is_some(), candidate.synced_at)
                    });
                }
                _ if self.registry.resembles.contains(&id) => selected.resembling.push(base),
                _ => {}
            }
        }
        selected
    }
}

impl RegistrySync {
    /// Selects the base for an address, without changing anything.
    ///
    /// # Errors
    /// The address in `same_as` has no base, or reading from storage fails.
    pub async fn select_base(&self, address: &RegistryAddress) -> Result<BaseSelection> {
        let registries = read_storage(&self.state, Reader::sync_registries).await?;
        if address
            .same_as
            .is_some_and(|id| !registries.iter().any(|registry| registry.has_address(id)))
        {
            let known = Vec::from_iter(
                registries
                    .iter()
                    .map(|registry| &*registry.address)
                    .filter(|text| !text.is_empty()),
            )
            .join(", ");
            return Err(Error::Invalid(format!(
                "the address given with --same-as has no sync base; known addresses: [{known}]"
            )));
        }
        Ok(BaseSelection::new(&registries, address))
    }

    /// Creates, copies or merges the base for an address, as [`RegistrySync::select_base`] predicts. `is_listed` is
    /// true for items that the registry is known to have.
    ///
    /// # Errors
    /// Same as [`RegistrySync::select_base`], or the Raft write fails.
    pub async fn open_base(
        &self,
        address: &RegistryAddress,
        is_listed: impl Fn(&SyncKey) -> bool,
    ) -> Result<BaseSelection> {
        let selection = self.select_base(address).await?;
        let id = selection.registry.id;
        if !selection.is_known() {
            self.evict_unused_bases(&selection).await?;
        }
        // The registry is stored last, so that an interrupted copy starts again.
        if selection.copied_from.is_some() || selection.known.len() > 1 {
            let selected = Arc::new(selection.clone());
            let mut updates = self
                .collect_bases(move |key, item_bases| {
                    let own = selected.bases(item_bases).own;
                    (own.revision > 0).then_some((
                        key,
                        Some(ItemBase {
                            revision: ANY_REVISION,
                            ..own
                        }),
                    ))
                })
                .await?;
            for (key, base) in &mut updates {
                base.iter_mut()
                    .for_each(|base| base.is_copied &= base.synced.is_some() && !is_listed(key));
            }
            self.put_bases(id, updates).await?;
        }
        for merged in selection.known.iter().filter(|known| **known != id) {
            self.remove_bases(*merged, |_| true).await?;
        }
        self.apply_sync_edit(
            SyncEdit::PutRegistry(selection.registry.clone()),
            &Caller::registry_sync(),
        )
        .await?;
        Ok(selection)
    }

    /// Removes the bases of the least recently used registries to stay within [`REGISTRIES_MAX`]. The first registry is
    /// kept, because it is usually the source of the migration.
    async fn evict_unused_bases(&self, selection: &BaseSelection) -> Result<()> {
        let mut registries = read_storage(&self.state, Reader::sync_registries).await?;
        let excess = (registries.len() + 1).saturating_sub(REGISTRIES_MAX);
        let in_use = [
            self.state.sync_task().map(|task| task.base_id()),
            selection.copied_from.as_ref().map(|registry| registry.id),
            registries.first().map(|registry| registry.id),
        ];
        registries.retain(|registry| !in_use.iter().flatten().any(|id| registry.has_address(*id)));
        registries.sort_by_key(|registry| registry.used_at);
        for unused in registries.into_iter().take(excess) {
            tracing::warn!(
                address = unused.address,
                "removing the least recently used sync base: the limit is {REGISTRIES_MAX} registries"
            );
            self.remove_bases(unused.id, |_| true).await?;
            self.apply_sync_edit(SyncEdit::RemoveRegistry(unused.id), &Caller::registry_sync())
                .await?;
        }
        Ok(())
    }

    pub(in crate::follow) async fn remove_bases(
        &self,
        id: RegistryId,
        is_selected: impl Fn(&SyncKey) -> bool,
    ) -> Result<()> {
        let mut keys = self
            .collect_bases(move |key, item_bases| {
                item_bases
                    .iter()
                    .any(|(registry, _)| *registry == id)
                    .then_some((key, None))
            })
            .await?;
        keys.retain(|(key, _)| is_selected(key));
        self.put_bases(id, keys).await.map(drop)
    }

    /// Collects what `select` returns for the bases of each item.
    pub(in crate::follow) async fn collect_bases<I: IntoIterator<Item: Send + 'static>>(
        &self,
        select: impl Fn(SyncKey, ItemBases) -> I + Send + 'static,
    ) -> Result<Vec<I::Item>> {
        read_storage(&self.state, move |state| {
            let mut selected = Vec::new();
            state.for_each_sync_base(&[SyncKeyRange::All], |key, item_bases| {
                selected.extend(select(key, item_bases))
            })?;
            Ok(selected)
        })
        .await
    }
}
