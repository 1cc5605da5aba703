//! The sync bases for the target of an export. The source cluster stores them. If it cannot, the export continues
//! without recording bases.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::Failure;
use crate::arguments::import::MigrationOptions;
use crate::last_synced::{self, NamedRegistry, REGISTRY_API_PATH, invalid_base};
use client::{Client, ClientError};
use domain::follow::{ItemBase, KnownBases, SyncKey, resembling_registries};
use domain::state::{NAMING_BATCH_MAX, decode_item_base, encode_item_base};
use engine::terminal::print_error;
use migration::item::Config;
use migration::last_synced::{BaseUpdates, remote_md5s};
use migration::sync::BaseStore;

/// Maximum number of attempts to store a base. A leader election ends before the first attempt times out.
const STORE_ATTEMPTS_MAX: u32 = 3;

#[derive(Debug, Default)]
pub(super) struct ExportBase {
    pub(super) registry: NamedRegistry,
    /// The bases as of the start of the export.
    pub(super) items: BTreeMap<SyncKey, KnownBases>,
    /// Whether the bases cover gray versions. If so, a gray version without a base has never been synced.
    pub(super) knows_gray_versions: bool,
    /// Whether the cluster has a base for any registry. If not, only the history shows what was deleted.
    pub(super) has_any_base: bool,
    /// Whether several configs were synced earlier and the target now has none of them. It may have lost its data.
    pub(super) is_remote_emptied: bool,
    /// The namespaces whose sync with the target has finished.
    finished_namespaces: Vec<String>,
    /// The error after which the export stopped recording bases.
    pub(super) failure: OnceLock<ClientError>,
    /// The new bases of items that needed no write. They are stored in batches at the end of the export.
    queued_bases: Mutex<Vec<(SyncKey, ItemBase)>>,
}

impl ExportBase {
    pub(super) async fn open(
        source: &mut Client,
        target: &mut Client,
        address: &str,
        options: &MigrationOptions,
    ) -> Result<ExportBase, Failure> {
        let mut base = ExportBase::default();
        let Some(stored) = last_synced::read(source).await? else {
            base.stop_recording(ClientError::NotAllowed(
                "the user may not read it, or the server is not rnacos".into(),
            ));
            return Ok(base);
        };
        // Check the login first, so that a rejected login is not mistaken for a registry without configs.
        target.namespaces().await?;
        let target_md5s = remote_md5s(target, &stored).await?;
        let resembling_ids = resembling_registries(&stored, |key| *target_md5s.get(key)?);
        base.registry = NamedRegistry::new(address, options, &resembling_ids);
        base.has_any_base = !stored.is_empty();
        let selected = match base.registry.select_base(source, !options.dry_run, true).await {
            Ok(selected) => selected,
            Err(error) => {
                let selected = base.registry.select_base(source, false, true).await?;
                base.stop_recording(error);
                selected
            }
        };
        base.knows_gray_versions = base.has_any_base && !selected.is_carried_over;
        base.finished_namespaces = selected.finished_namespaces;
        for encoded in selected.items {
            let decoded: Result<Vec<_>, _> = encoded.iter().map(|text| decode_item_base(text)).collect();
            let mut decoded = decoded.map_err(invalid_base)?.into_iter();
            let Some((key, own)) = decoded.next() else {
                continue;
            };
            let bases = KnownBases {
                own,
                resembling: decoded.map(|entry| entry.1).collect(),
                is_finished: key.is_written_by_sync() && base.is_finished(&key),
            };
            base.items.insert(key, bases);
        }
        let exists_in_target = Vec::from_iter(base.items.iter().filter_map(|(key, bases)| match key {
            SyncKey::Config(key) => bases.own.synced.as_ref().map(|_| target_md5s.contains_key(key)),
            _ => None,
        }));
        base.is_remote_emptied = exists_in_target.len() > 1 && !exists_in_target.contains(&true);
        Ok(base)
    }

    /// Whether at least one item has a base. Without a base, the export cannot know which side changed an item.
    pub(super) fn exists(&self) -> bool {
        self.items.values().any(|bases| bases.own.synced.is_some())
    }

    /// Whether the sync of the item's namespace with the target has finished.
    pub(super) fn is_finished(&self, key: &SyncKey) -> bool {
        let namespace = key.namespace_id();
        self.finished_namespaces.iter().any(|id| id == namespace.as_str())
    }

    /// Whether both sides had the item when it was last compared.
    pub(super) fn has_synced(&self, key: &SyncKey) -> bool {
        self.items
            .get(key)
            .is_some_and(|bases| bases.own.synced.is_some())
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
        self.queued_bases
            .lock()
            .extend(base.map(|base| (key.clone(), base)));
    }

    pub(super) async fn store_remaining(&self, source: &mut Client) {
        let updates = std::mem::take(&mut *self.queued_bases.lock());
        for batch in updates.chunks(NAMING_BATCH_MAX) {
            self.store(source, batch).await;
        }
    }

    /// Stores bases in the source cluster. Returns their new revision, or `None` if one was changed concurrently.
    async fn store(&self, source: &mut Client, updates: &[(SyncKey, ItemBase)]) -> Option<u64> {
        let items = updates.iter().map(|(key, base)| encode_item_base(key, base));
        let updates = BaseUpdates {
            items: items.collect(),
            overwritten: None,
        };
        let response = self.post_with_retries(source, &updates).await;
        response.map_or(Some(0), |revision| revision.as_u64())
    }

    /// Sends a base update to the source cluster, with retries. After one update has failed, no more are sent.
    async fn post_with_retries(&self, source: &mut Client, updates: &BaseUpdates) -> Option<Value> {
        let params = [("source", self.registry.address.as_str())];
        let body = json!(updates).to_string();
        for attempt in 1..=STORE_ATTEMPTS_MAX {
            if self.failure.get().is_some() {
                break;
            }
            match source
                .post_extension_json(REGISTRY_API_PATH, &params, body.clone())
                .await
            {
                Ok(response) => return Some(response),
                Err(error) if error.is_transient() && attempt < STORE_ATTEMPTS_MAX => {}
                Err(error) => self.stop_recording(error),
            }
        }
        None
    }
}

/// Updates the base of one item in the source cluster while the item is written to the target.
pub(super) struct BaseRecorder<'a> {
    /// The bases to update. `None` for a config that is exported with the values of its secrets, because nothing
    /// derived from those values may be stored.
    pub(super) base: Option<&'a ExportBase>,
    pub(super) source: &'a mut Client,
}

impl BaseStore for BaseRecorder<'_> {
    type Error = ClientError;

    async fn put(&mut self, key: &SyncKey, new_base: ItemBase) -> client::Result<Option<u64>> {
        let Some(base) = self.base else { return Ok(Some(0)) };
        let is_deletion = new_base
            .pending
            .as_ref()
            .is_some_and(|write| write.after.is_none());
        let revision = base.store(self.source, &[(key.clone(), new_base)]).await;
        if is_deletion && base.is_unavailable() {
            Err(ClientError::Refused(
                "not deleted, because the cluster cannot record it".into(),
            ))
        } else {
            Ok(revision)
        }
    }

    async fn save_overwritten(&mut self, config: Config) -> client::Result<()> {
        if let Some(base) = self.base {
            let updates = BaseUpdates {
                items: Vec::new(),
                overwritten: Some(config),
            };
            base.post_with_retries(self.source, &updates).await;
        }
        Ok(())
    }

    fn stores_plaintext(&self) -> bool {
        false
    }
}
