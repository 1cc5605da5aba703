//! Imports the items of a registry that have a sync base, with the protocol of [`migration::sync`].

use std::sync::Arc;

use futures_util::TryFutureExt as _;
use migration::item::{Item, ItemName};
use migration::sync::{CHANGED_CONCURRENTLY, Comparison, Snapshot, sync_key};
use parking_lot::Mutex;

use super::{ImportOptions, Importer, ItemImportResult, Outcome};
use crate::follow::{BasesByItem, RegistryBaseStore, guarded_caller};
use domain::config::{Entry, VersionSelector};
use domain::follow::{
    Field, Fingerprint, ItemBase, ItemWrite, KnownBases, MergeMode, MergeRules, Sides, SyncKey, SyncSide,
    resembling_registries,
};
use engine::clock;
use engine::error::{Error, Result};
use rnacos_service::base::blocking::read_storage;

/// The bases of one batch of items.
pub(super) struct Tracking {
    bases: Arc<RegistryBaseStore>,
    known: BasesByItem,
    /// The bases to store at the end of the batch.
    unstored: Mutex<Vec<(SyncKey, ItemBase)>>,
}

impl Tracking {
    fn store_later(&self, base: Option<(SyncKey, ItemBase)>) {
        self.unstored.lock().extend(base);
    }

    pub(super) async fn finish(&self) -> Result<()> {
        let unstored = self.unstored.lock().clone();
        self.bases.store(unstored).await.map(drop)
    }

    /// Whether a local config has the content that it had when it was last imported or synced.
    pub(super) fn is_as_synced(&self, config: &Entry) -> bool {
        let bases = self.known.get(&SyncKey::Config(config.key.clone()));
        let synced = bases.and_then(|bases| bases.own.synced.as_ref());
        synced.is_some_and(|synced| synced.local.md5 == config.md5)
    }

    /// Whether another command may have synced the item after this import began to read its source.
    fn is_outdated(&self, base: &ItemBase, options: &ImportOptions) -> bool {
        let changed_at = if base.revision == 0 {
            self.bases.registry().dropped_at
        } else {
            base.revision
        };
        options.since.is_some_and(|since| changed_at > since)
    }
}

impl Importer {
    /// Reads the bases of a batch; `None` if its source is not a registry.
    pub(super) async fn track(&self, items: &[Item], options: &ImportOptions) -> Result<Option<Tracking>> {
        let follow = &self.sync.follow;
        let Some(mut named) = options.registry.clone() else {
            return Ok(None);
        };
        // A caller that has not opened the base sends no revision.
        if options.since.is_none() && !follow.select_base(&named).await?.is_known() {
            let md5s: std::collections::HashMap<_, _> = items.iter().filter_map(Item::config_md5).collect();
            let mut base = follow.load_last_synced_state().await?;
            base.retain(|it| matches!(&it.key, SyncKey::Config(key) if md5s.contains_key(key)));
            named.resembles = Some(resembling_registries(&base, |key| md5s.get(key).copied()));
            if !options.caller.release_options.is_dry_run {
                follow.open_base(&named, |_| false).await?;
            }
        }
        let bases = RegistryBaseStore::new(follow, named);
        let keys = items.iter().filter_map(|item| self.tracked_key(item));
        let known = bases.load_items(keys.collect()).await?;
        Ok(Some(Tracking {
            bases,
            known,
            unstored: Mutex::default(),
        }))
    }

    /// The key of an item's base; `None` if the item has none, or is not stored under this name.
    fn tracked_key(&self, item: &Item) -> Option<SyncKey> {
        let is_config = |name: &ItemName| {
            super::configs::raw_name(name)
                .key()
                .is_ok_and(|key| key == name.config_key())
        };
        let is_service = |name: &ItemName| {
            super::services::parse_service_key(name).is_ok_and(|key| key == name.service_key())
        };
        let is_tracked = match item {
            Item::Namespace(it) => !["", "public"].contains(&it.id.trim()) && it.id.len() <= NAME_BYTES_MAX,
            Item::Config(it) => is_config(&it.name),
            Item::Gray(it) => is_config(&it.config.name) && it.gray_name.len() <= NAME_BYTES_MAX,
            Item::Service(it) => is_service(&it.name),
            Item::Instance(it) => {
                is_service(&it.name)
                    && self
                        .sync
                        .validate_instance(it.clone())
                        .is_ok_and(|(at, _)| *at.ip == it.ip)
            }
            _ => false,
        };
        sync_key(item).filter(|_| is_tracked)
    }

    pub(super) async fn import_tracked(
        &self,
        mut item: Item,
        tracking: &Tracking,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let Some(key) = self.tracked_key(&item) else {
            return self.write_item(item, options).await;
        };
        let mut bases = tracking.known.get(&key).cloned().unwrap_or_default();
        let mut local = self.sync.local_item(&key);
        let mut revision = None;
        let mut notes = Vec::new();
        match &mut item {
            Item::Namespace(it)
                if it.is_implicit && local.is_none() && bases.own.revision > 0 && !options.ignores_base =>
            {
                return Ok(ItemImportResult::new(
                    Outcome::Equal,
                    "the namespace was deleted, and is not recreated for its contents",
                ));
            }
            // Most export files contain only the ID of a namespace.
            Item::Namespace(it)
                if it.is_implicit
                    || (it.name == it.id
                        && it.description.is_empty()
                        && bases.own.synced.is_none()
                        && local.is_some()) =>
            {
                return self.write_item(item, options).await;
            }
            Item::Service(it) => {
                let service = it.name.service_key();
                revision = Some(
                    read_storage(&self.sync.follow.state, move |state| {
                        state.naming_service(&service)
                    })
                    .await?,
                );
                (local, notes) = self.sync.comparable_service(it)?;
                // The settings of a service can expire when it has had no instance for a minute.
                if revision == Some(None) && it.ephemeral {
                    bases = bases.assuming_target_unchanged(None);
                }
            }
            _ => {}
        }
        if options.ignores_base {
            bases = bases.assuming_target_unchanged(local.as_ref().map(|snapshot| &snapshot.fingerprint));
        }
        let remote = Some(item.into());
        let mut item = Comparison::new(key, Sides { local, remote }, &bases, merge_rules());
        tracking.bases.record_early_registration(&mut item).await?;
        let service = revision.map(|row| row.map(|(_, changed)| Fingerprint::of_revision(changed.0)));
        let mut done = self.apply_comparison(&item, service, tracking, options).await?;
        // The response to an earlier attempt was lost.
        if done.outcome != Outcome::Refused
            && bases.own.conflict.is_some()
            && tracking.is_outdated(&bases.own, options)
        {
            notes.push("conflict: changed on both sides".to_owned());
        }
        notes.extend((!done.why.is_empty()).then_some(done.why));
        done.why = notes.join("; ");
        Ok(done)
    }

    /// Writes the item if the comparison and the policy say so, and otherwise records what was compared.
    async fn apply_comparison(
        &self,
        item: &Comparison,
        service: Option<Option<Fingerprint>>,
        tracking: &Tracking,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let is_outdated = tracking.is_outdated(&item.stored, options);
        match item.outcome_for(SyncSide::Local, options.overwrites, &item.describe_differences()) {
            Ok(_) if is_outdated => Err(Error::CasMismatch),
            Ok(_) => self.write_tracked(item, service, tracking, options).await,
            Err(done) => {
                if !is_outdated && (!options.ignores_base || item.decision.is_in_sync()) {
                    tracking.store_later(item.changed_base().map(|base| (item.key.clone(), base)));
                }
                Ok(done)
            }
        }
    }

    /// Makes the local write of a comparison. `service` is the expected revision if the item is a service.
    async fn write_tracked(
        &self,
        item: &Comparison,
        service: Option<Option<Fingerprint>>,
        tracking: &Tracking,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let value = item.value_for(SyncSide::Local);
        let mut guard = item.guard(tracking.bases.registry().id, &value);
        guard.expected = service.unwrap_or(guard.expected);
        // The clusters of a service are written by later log entries, so their base is stored after those.
        let has_clusters = |it: &Snapshot| matches!(&it.item, Item::Service(it) if !it.clusters.is_empty());
        let complete = value
            .iter()
            .chain(&item.items.local)
            .any(has_clusters)
            .then(|| guard.base.clone());
        guard
            .base
            .mark_uncertain(complete.as_ref().map(|_| Field::CLUSTERS).as_slice());
        let caller = guarded_caller(&options.caller, guard);
        let options = ImportOptions {
            caller,
            overwrites: true,
            ..options.clone()
        };
        let done = match (value, &item.key) {
            (Some(value), _) => self.write_item(value.item, &options).await?,
            (None, key) => {
                let key = migration::sync::item_name(key).config_key();
                let stop = self
                    .sync
                    .configs
                    .remove(key, VersionSelector::beta(""), &options.caller);
                options
                    .write_unless_dry_run(Outcome::Changed, stop.map_ok(drop))
                    .await?
            }
        };
        if let Some(base) = complete {
            let revision = tracking.bases.load_one(&item.key).await?.own.revision;
            tracking.store_later(Some((item.key.clone(), ItemBase { revision, ..base })));
        }
        Ok(item.add_conflict_notes(SyncSide::Local, done))
    }

    /// Handles a config whose source has no beta version. Returns a result if the source has stopped the local one.
    pub(super) async fn stop_beta(
        &self,
        name: &ItemName,
        tracking: Option<&Tracking>,
        options: &ImportOptions,
    ) -> Result<Option<ItemImportResult>> {
        let key = SyncKey::Gray(name.config_key(), "beta".into());
        let Some(local) = self.sync.local_item(&key) else {
            return Ok(None);
        };
        let (mut bases, has_records) = match tracking {
            Some(it) => (
                it.bases.load_one(&key).await?,
                !it.bases.registry().is_carried_over,
            ),
            None => (KnownBases::default(), false),
        };
        if bases.own.revision == 0 && !has_records && self.sync.is_imported_beta(&name.config_key()).await? {
            bases = bases.assuming_target_unchanged(Some(&local.fingerprint));
        }
        let item = Comparison::new(
            key,
            Sides {
                local: Some(local),
                remote: None,
            },
            &bases,
            merge_rules(),
        );
        if item.decision.writes.local != Some(ItemWrite::Delete) {
            return Ok(None);
        }
        if !options.overwrites || bases.own.is_copied {
            let reason = "the beta release was stopped in the source registry but is still active locally";
            return Ok(Some(ItemImportResult::new(Outcome::Kept, reason)));
        }
        match tracking {
            Some(it) if it.is_outdated(&bases.own, options) => {
                return Ok(Some(ItemImportResult::new(Outcome::Kept, CHANGED_CONCURRENTLY)));
            }
            Some(it) => drop(self.write_tracked(&item, None, it, options).await?),
            None => {
                self.sync
                    .configs
                    .remove(name.config_key(), VersionSelector::beta(""), &options.caller)
                    .await?;
            }
        }
        Ok(Some(ItemImportResult::new(
            Outcome::Changed,
            "the beta release is stopped to match the source registry",
        )))
    }
}

fn merge_rules() -> MergeRules {
    MergeRules {
        winner: SyncSide::Remote,
        mode: MergeMode::OneWay,
        now_ms: clock::wall_ms(),
    }
}

/// A longer name is invalid, and must not be used as the key of a row.
const NAME_BYTES_MAX: usize = 1_024;
