//! The sync base of the target of an export. The server stores it; if it cannot, the export continues without.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::Failure;
use crate::arguments::import::MigrationOptions;
use crate::last_synced::{self, NamedRegistry, REGISTRY_API_PATH, invalid_base};
use client::{Client, ClientError};
use domain::follow::{
    ItemBase, KnownBases, LastSyncedEntry, RegistryId, SyncKey, SyncRecord, resembling_registries,
};
use domain::state::{NAMING_BATCH_MAX, decode_item_base, encode_item_base};
use engine::terminal::print_error;
use migration::item::Config;
use migration::last_synced::{BaseUpdates, LAST_SYNCED_API_PATH, LastSyncedJson, remote_md5s};
use migration::sync::BaseStore;

/// Number of attempts to store a base. A new leader is elected within the timeout of the first.
const ATTEMPTS_MAX: u32 = 3;

#[derive(Debug, Default)]
pub(super) struct ExportBase {
    named: NamedRegistry,
    /// The bases as of the start of the export.
    pub(super) items: BTreeMap<SyncKey, KnownBases>,
    /// Whether the cluster has feature level 6.
    pub(super) is_complete: bool,
    /// Whether a gray version without a base has never been synced.
    pub(super) knows_gray_versions: bool,
    /// Whether the cluster has a base for any registry. If not, only the history shows what was deleted.
    pub(super) has_any: bool,
    /// Whether several configs were synced earlier and the target now has none of them. It may have lost its data.
    pub(super) is_remote_emptied: bool,
    /// Below feature level 6: the items whose only base belongs to another registry.
    foreign_keys: BTreeSet<SyncKey>,
    /// Why nothing is recorded any more.
    pub(super) failure: OnceLock<ClientError>,
    /// The bases of items that were not written.
    unstored: Mutex<Vec<(SyncKey, ItemBase)>>,
}

impl ExportBase {
    pub(super) async fn open(
        own: &mut Client,
        target: &mut Client,
        address: &str,
        how: &MigrationOptions,
    ) -> Result<ExportBase, Failure> {
        let mut base = ExportBase::default();
        let Some(stored) = last_synced::read(own).await? else {
            base.stop_recording(ClientError::NotAllowed(
                "the user may not read it, or the server is older than 0.5".into(),
            ));
            return Ok(base);
        };
        // A rejected login must not look like a registry without configs.
        target.namespaces().await?;
        let there = remote_md5s(target, &stored).await?;
        let resembles = resembling_registries(&stored, |key| *there.get(key)?);
        base.named = NamedRegistry::new(address, how, &resembles);
        base.has_any = !stored.is_empty();
        let selected = match base.named.select_base(own, !how.dry_run, true).await {
            Ok(selected) => selected,
            Err(error) => {
                let selected = base.named.select_base(own, false, true).await?;
                base.stop_recording(error);
                selected
            }
        };
        if let Some(selected) = selected {
            (base.is_complete, base.knows_gray_versions) = (true, base.has_any && !selected.is_carried_over);
            for encoded in selected.items {
                let all: Result<Vec<_>, _> = encoded.iter().map(|text| decode_item_base(text)).collect();
                let mut all = all.map_err(invalid_base)?.into_iter();
                base.items.extend(all.next().map(|(key, own)| {
                    (
                        key,
                        KnownBases {
                            own,
                            resembling: all.map(|it| it.1).collect(),
                        },
                    )
                }));
            }
        } else {
            let own = [Some(address), how.same_as.as_deref()].map(|it| it.map(RegistryId::from_address));
            base.use_level_5_entries(stored, |id| own.contains(&Some(id)), &resembles);
        }
        let present = Vec::from_iter(base.items.iter().filter_map(|(key, bases)| match key {
            SyncKey::Config(key) => bases.own.synced.as_ref().map(|_| there.contains_key(key)),
            _ => None,
        }));
        base.is_remote_emptied = present.len() > 1 && !present.contains(&true);
        Ok(base)
    }

    fn use_level_5_entries(
        &mut self,
        stored: Vec<LastSyncedEntry>,
        is_own: impl Fn(RegistryId) -> bool,
        resembles: &[RegistryId],
    ) {
        if resembles.iter().any(|id| !is_own(*id)) {
            let reason = "the target resembles another registry, and an item has only one base below feature level 6; \
                if they are the same registry, add --same-as";
            self.stop_recording(ClientError::NotAllowed(reason.into()));
        }
        for LastSyncedEntry { key, md5s, registry } in stored {
            let own = SyncRecord::from_last_synced_entry(md5s, registry).into();
            if is_own(registry) || resembles.contains(&registry) {
                drop(self.items.insert(
                    key,
                    KnownBases {
                        own,
                        resembling: Vec::new(),
                    },
                ))
            } else {
                self.foreign_keys.insert(key);
            }
        }
    }

    /// Whether the export can tell for any item which side has changed it.
    pub(super) fn exists(&self) -> bool {
        self.items.values().any(|it| it.own.synced.is_some())
    }

    /// Whether the cluster has failed to store a base, for example because it has no quorum.
    pub(super) fn is_unavailable(&self) -> bool {
        self.failure.get().is_some_and(ClientError::is_transient)
    }

    fn stop_recording(&self, error: ClientError) {
        let warning = format!(
            "warning: the export records no sync base for what it writes, so a later sync or export may take those \
             items for changes made in the target: {error}"
        );
        if self.failure.set(error).is_ok() {
            print_error(warning);
        }
    }

    pub(super) fn store_later(&self, key: &SyncKey, base: Option<ItemBase>) {
        self.unstored.lock().extend(base.map(|base| (key.clone(), base)));
    }

    pub(super) async fn store_remaining(&self, own: &mut Client) {
        let updates = std::mem::take(&mut *self.unstored.lock());
        for batch in updates.chunks(NAMING_BATCH_MAX) {
            self.store(own, batch).await;
        }
    }

    /// Returns the new revision, or `None` if a base has changed.
    async fn store(&self, own: &mut Client, updates: &[(SyncKey, ItemBase)]) -> Option<u64> {
        if self.is_complete {
            let items = updates
                .iter()
                .map(|(key, base)| encode_item_base(key, base))
                .collect();
            let response = self
                .post(
                    own,
                    REGISTRY_API_PATH,
                    json!(BaseUpdates {
                        items,
                        overwritten: None
                    }),
                )
                .await;
            return response.map_or(Some(0), |revision| revision.as_u64());
        }
        let id = RegistryId::from_address(&self.named.address);
        let own_items = updates
            .iter()
            .filter(|(key, base)| base.pending.is_none() && !self.foreign_keys.contains(key));
        let rows = own_items.filter_map(|(key, base)| {
            LastSyncedJson::new(key, base.synced.as_ref().map(|it| it.map(|it| it.md5)), id)
        });
        let rows = Vec::from_iter(rows);
        if !rows.is_empty() {
            self.post(own, LAST_SYNCED_API_PATH, json!(rows)).await;
        }
        Some(0)
    }

    /// Sends a request, unless recording has stopped. A failure stops it.
    async fn post(&self, own: &mut Client, path: &str, body: Value) -> Option<Value> {
        for attempt in 1..=ATTEMPTS_MAX {
            if self.failure.get().is_some() {
                break;
            }
            match own
                .post_extension_json(path, &[("source", &self.named.address)], body.to_string())
                .await
            {
                Ok(response) => return Some(response),
                Err(error) if error.is_transient() && attempt < ATTEMPTS_MAX => {}
                Err(error) => self.stop_recording(error),
            }
        }
        None
    }
}

/// Records the write of one item.
pub(super) struct Recorder<'a> {
    /// `None` for a config that is exported with the values of its secrets, which must leave no trace.
    pub(super) base: Option<&'a ExportBase>,
    pub(super) own: &'a mut Client,
}

impl BaseStore for Recorder<'_> {
    type Error = ClientError;

    async fn put(&mut self, key: &SyncKey, new: ItemBase) -> client::Result<Option<u64>> {
        let Some(base) = self.base else { return Ok(Some(0)) };
        let deletes = new.pending.as_ref().is_some_and(|it| it.after.is_none());
        let revision = base.store(self.own, &[(key.clone(), new)]).await;
        if deletes && base.is_unavailable() {
            Err(ClientError::Refused(
                "not deleted, because the cluster cannot record it".into(),
            ))
        } else {
            Ok(revision)
        }
    }

    async fn save_overwritten(&mut self, config: Config) -> client::Result<()> {
        if let Some(base) = self.base.filter(|it| it.is_complete) {
            base.post(
                self.own,
                REGISTRY_API_PATH,
                json!(BaseUpdates {
                    items: Vec::new(),
                    overwritten: Some(config)
                }),
            )
            .await;
        }
        Ok(())
    }

    fn stores_plaintext(&self) -> bool {
        false
    }
}
