//! Decides which base belongs to a remote address. Each registry has its own, and only an operator can declare two
//! addresses to be the same registry.

use std::sync::Arc;

use super::{RegistrySync, SyncEdit, SyncKey};
use crate::base::caller::Caller;
use domain::follow::{
    ALIASES_MAX, ANY_REVISION, ItemBase, ItemBases, KnownBases, KnownRegistry, REGISTRIES_MAX, RegistryId,
    SyncKeyRange,
};
use domain::model::without_credentials;
use domain::seeded::{self, Bug};
use domain::state::Reader;
use engine::error::{Error, Result};

/// A remote registry, as a command names it.
#[derive(Clone, Debug, Default)]
pub struct RegistryAddress {
    pub(super) address: String,
    /// The IDs of its addresses.
    pub(super) ids: Vec<RegistryId>,
    /// An address that the operator has declared to be the same registry.
    pub same_as: Option<RegistryId>,
    /// The registries whose configs it resembles, the closest first; `None` if they were not compared.
    pub resembles: Option<Vec<RegistryId>>,
}

impl RegistryAddress {
    /// Names the registry at an address.
    pub fn new(address: &str) -> RegistryAddress {
        RegistryAddress {
            address: without_credentials(address),
            ids: vec![RegistryId::from_address(address)],
            ..RegistryAddress::default()
        }
    }

    /// The ID of its first address.
    pub fn id(&self) -> RegistryId {
        self.ids.first().copied().unwrap_or_default()
    }
}

/// The base for an address.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// The registry, as it is stored once its base is opened.
    pub registry: KnownRegistry,
    /// The stored registries that have one of its addresses.
    known: Vec<RegistryId>,
    copy_of: Option<KnownRegistry>,
}

impl Selection {
    pub(super) fn new(all: &[KnownRegistry], named: &RegistryAddress) -> Selection {
        let resembling = named
            .resembles
            .iter()
            .flatten()
            .filter_map(|id| all.iter().find(|it| it.id == *id));
        let guessed = resembling
            .clone()
            .filter(|_| seeded::is_enabled(Bug::BaseByContent))
            .map(|it| it.id);
        let ids = Vec::from_iter(named.ids.iter().copied().chain(named.same_as).chain(guessed));
        let known = Vec::from_iter(all.iter().filter(|it| ids.iter().any(|id| it.has_address(*id))));
        let copy_of = resembling.clone().next().filter(|_| known.is_empty()).cloned();
        let mut registry = known
            .first()
            .map(|it| (*it).clone())
            .unwrap_or_else(|| KnownRegistry {
                id: named.id(),
                is_carried_over: copy_of.as_ref().is_some_and(|it| it.is_carried_over),
                ..KnownRegistry::default()
            });
        // Messages name the running server rather than its database or dump.
        let is_first_url = named.address.starts_with("http") && !registry.address.starts_with("http");
        if registry.address.is_empty() || is_first_url {
            registry.address.clone_from(&named.address);
        }
        for id in known
            .iter()
            .flat_map(|it| it.aliases.iter().chain([&it.id]))
            .chain(&ids)
        {
            if !registry.has_address(*id) {
                registry.aliases.push(*id);
            }
        }
        registry
            .aliases
            .drain(..registry.aliases.len().saturating_sub(ALIASES_MAX));
        registry.resembles.extend(resembling.map(|it| it.id));
        let related = all
            .iter()
            .filter(|it| registry.resembles.contains(&it.id) || it.resembles.contains(&registry.id));
        registry.resembles = related
            .map(|it| it.id)
            .filter(|id| !registry.has_address(*id))
            .collect();
        Selection {
            registry,
            known: known.iter().map(|it| it.id).collect(),
            copy_of,
        }
    }

    /// Whether the base has been opened before.
    pub(crate) fn is_known(&self) -> bool {
        !self.known.is_empty()
    }

    /// The message for an operator whose command starts with a copied base.
    pub fn notice(&self) -> Option<String> {
        let other = Some(&*self.copy_of.as_ref()?.address).filter(|it| !it.is_empty());
        Some(format!(
            "{} resembles {}, so it starts with a copy of that sync base; if they are the same registry, add \
             `--same-as {}`",
            self.registry.address,
            other.unwrap_or("a registry that was synced earlier"),
            other.unwrap_or("ADDRESS"),
        ))
    }

    /// Selects the bases of an item that apply to this registry.
    pub(super) fn bases(&self, all: ItemBases) -> KnownBases {
        let mut found = KnownBases::default();
        for (id, base) in all {
            match &self.copy_of {
                Some(original) if original.id == id => {
                    found.own = ItemBase {
                        is_copied: true,
                        conflict: None,
                        undecided: None,
                        held_deletion: None,
                        ..base
                    }
                }
                None if self.registry.has_address(id) => {
                    found.own =
                        std::cmp::max_by_key(found.own, base, |it| (it.pending.is_some(), it.synced_at));
                }
                _ if self.registry.resembles.contains(&id) => found.resembling.push(base),
                _ => {}
            }
        }
        found
    }
}

impl RegistrySync {
    /// Selects the base for an address, without changing anything. Requires feature level 6.
    ///
    /// # Errors
    /// The address in `same_as` has no base, or reading from storage fails.
    pub async fn select_base(&self, named: &RegistryAddress) -> Result<Selection> {
        let all = self.read_tables(Reader::sync_registries).await?;
        if named
            .same_as
            .is_some_and(|id| !all.iter().any(|it| it.has_address(id)))
        {
            let known =
                Vec::from_iter(all.iter().map(|it| &*it.address).filter(|it| !it.is_empty())).join(", ");
            return Err(Error::Invalid(format!(
                "the address given with --same-as has no sync base; known addresses: [{known}]"
            )));
        }
        Ok(Selection::new(&all, named))
    }

    /// Creates, copies or merges the base for an address, as [`RegistrySync::select_base`] predicts. `is_listed` is
    /// true for items that the registry is known to have.
    ///
    /// # Errors
    /// Same as [`RegistrySync::select_base`], or the Raft write fails.
    pub async fn open_base(
        &self,
        named: &RegistryAddress,
        is_listed: impl Fn(&SyncKey) -> bool,
    ) -> Result<Selection> {
        let selection = self.select_base(named).await?;
        let id = selection.registry.id;
        if !selection.is_known() {
            self.evict_unused_bases(&selection).await?;
        }
        // The registry is stored last, so that an interrupted copy starts again.
        if selection.copy_of.is_some() || selection.known.len() > 1 {
            let selected = Arc::new(selection.clone());
            let mut updates = self
                .collect_bases(move |key, all| {
                    let own = selected.bases(all).own;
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
                    .for_each(|it| it.is_copied &= it.synced.is_some() && !is_listed(key));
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

    /// Frees a slot by removing the least recently used base. The oldest one stays, because it is usually that of the
    /// registry being replaced.
    async fn evict_unused_bases(&self, new: &Selection) -> Result<()> {
        let mut all = self.read_tables(Reader::sync_registries).await?;
        let excess = (all.len() + 1).saturating_sub(REGISTRIES_MAX);
        let in_use = [
            self.state.sync_task().map(|it| it.base_id()),
            new.copy_of.as_ref().map(|it| it.id),
            all.first().map(|it| it.id),
        ];
        all.retain(|it| !in_use.iter().flatten().any(|id| it.has_address(*id)));
        all.sort_by_key(|it| it.used_at);
        for unused in all.into_iter().take(excess) {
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

    pub(super) async fn remove_bases(
        &self,
        id: RegistryId,
        is_selected: impl Fn(&SyncKey) -> bool,
    ) -> Result<()> {
        let mut keys = self
            .collect_bases(move |key, all| all.iter().any(|(of, _)| *of == id).then_some((key, None)))
            .await?;
        keys.retain(|(key, _)| is_selected(key));
        self.put_bases(id, keys).await.map(drop)
    }

    /// Collects what `select` returns for the bases of each item.
    pub(super) async fn collect_bases<I: IntoIterator<Item: Send + 'static>>(
        &self,
        select: impl Fn(SyncKey, ItemBases) -> I + Send + 'static,
    ) -> Result<Vec<I::Item>> {
        self.read_tables(move |state| {
            let mut found = Vec::new();
            state.for_each_sync_base(&[SyncKeyRange::All], |key, all| found.extend(select(key, all)))?;
            Ok(found)
        })
        .await
    }
}
