//! Finds items that exist only in the target registry of an export. Applications that switch back to that
//! registry would see these items again.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, Product, ServerInfo, Version};
use domain::follow::{ItemWrite, SyncKey};
use domain::seeded::{self, Bug};
use migration::batcher::ImportFilter;
use migration::item::{Item, SkippedItem, SourceEvent};
use migration::live_server::{self, SourceProduct};
use migration::report::DELETED_REASON;
use migration::report::{ItemImportResult, Report};
use migration::sync::{RemoteRegistry, item_name, sync_key};
use tokio::sync::mpsc;

use super::READ_AHEAD_ITEMS;
use super::accounts::normalize_default_namespace;
use super::synced::{Clients, SyncedExport};
use super::target::add_result;
use crate::Failure;

const ONLY_IN_TARGET: &str = "exists only in the target";

/// The configs, instances and other items that were read from the exporting cluster.
#[derive(Default)]
pub(super) struct LocalItems {
    names: BTreeSet<String>,
    keys: BTreeSet<SyncKey>,
    /// Whether any read has failed.
    pub(super) is_incomplete: bool,
}

/// The two servers and the options for a scan for remote-only items.
pub(super) struct RemoteOnlyScan<'a> {
    /// With `prunes`, the reads from the source must be linearizable.
    pub(super) clients: Clients,
    pub(super) pass: &'a SyncedExport<'a>,
    pub(super) kind: SourceProduct,
    /// Whether configs, betas and persistent instances that were deleted locally are also deleted remotely.
    pub(super) prunes: bool,
}

impl LocalItems {
    pub(super) fn add(&mut self, item: &Item) {
        self.names.extend(canonical_item_names(item));
        self.keys.extend(sync_key(item));
    }

    fn contains(&self, item: &Item) -> bool {
        canonical_item_names(item)
            .iter()
            .all(|name| self.names.contains(name))
    }
}

/// Returns the registry-independent names of an item. A permission has one name for each action.
fn canonical_item_names(item: &Item) -> Vec<String> {
    let Item::Permission(it) = item else {
        return vec![item.label()];
    };
    let name = |action| {
        format!(
            "permission {} {} {action}",
            it.role,
            normalize_default_namespace(&it.resource)
        )
    };
    it.action.chars().map(name).collect()
}

impl RemoteOnlyScan<'_> {
    /// Reports each remote item that does not exist locally.
    pub(super) async fn run(
        mut self,
        ours: &LocalItems,
        wanted: &ImportFilter,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let (sender, mut receiver) = mpsc::channel(READ_AHEAD_ITEMS);
        // Only names are needed, so ciphertexts are not requested.
        let mut reader = self.clients.target.clone();
        let kind = self.kind;
        let wanted = wanted.clone().with_decryption(true);
        let reading = async move { live_server::read_live_server(&mut reader, kind, &wanted, &sender).await };
        // Deletions are deferred to the end, because they would shift the pages of the lists.
        let collecting = async {
            let mut surplus = Vec::new();
            let mut unread = Vec::new();
            while let Some(found) = receiver.recv().await {
                match found {
                    SourceEvent::Item(item) if !ours.contains(&item) => {
                        surplus.push((sync_key(&item), item.label()))
                    }
                    SourceEvent::Skipped(it) if it.is_failure && !ours.names.contains(&it.what) => {
                        unread.push(it)
                    }
                    _ => {}
                }
            }
            (surplus, unread)
        };
        let (read, (surplus, unread)) = tokio::join!(Box::pin(reading), collecting);
        let is_unsafe =
            (ours.is_incomplete || self.pass.base.is_unavailable()) && !seeded::is_enabled(Bug::PruneUnread);
        let not_pruned = "nothing is deleted in the target, because this cluster could not be read completely or has no quorum";
        for why in read
            .err()
            .map(|error| error.to_string())
            .into_iter()
            .chain((is_unsafe && self.prunes).then(|| not_pruned.to_owned()))
        {
            let what = "scan for items that exist only in the target registry".to_owned();
            report.add_skipped(SkippedItem {
                what,
                why,
                is_failure: self.prunes,
            });
        }
        for it in unread {
            report.add_target_only_item(it.what, &it.why);
        }
        if is_unsafe {
            for (_, label) in surplus {
                report.add_target_only_item(label, "was not found in the source");
            }
            return Ok(());
        }
        self.prune_all(surplus, ours, report).await
    }

    async fn prune_all(
        &mut self,
        surplus: Vec<(Option<SyncKey>, String)>,
        ours: &LocalItems,
        report: &mut Report,
    ) -> Result<(), Failure> {
        // A list can miss an item, so those with a base are read individually.
        let known = self
            .pass
            .base
            .items
            .iter()
            .filter(|(key, it)| !it.own.is_tombstone() && !ours.keys.contains(key));
        let mut labels = BTreeMap::from_iter(known.map(|(key, _)| (key.clone(), None)));
        for (key, label) in surplus {
            match key.filter(is_pruned_kind) {
                Some(key) => drop(labels.insert(key, Some(label))),
                None => report.add_target_only_item(label, ONLY_IN_TARGET),
            }
        }
        for (key, label) in labels.into_iter().filter(|(key, _)| is_pruned_kind(key)) {
            let label = label.unwrap_or_else(|| key.to_string());
            match Box::pin(self.prune(&key)).await {
                Ok(Finding::Nothing) => {}
                Ok(Finding::Kept(reason)) => report.add_target_only_item(label, reason),
                Ok(Finding::Result(done)) => report.add(label, done),
                // This cluster rejects some names that Nacos allows.
                Err(ClientError::Refused(reason))
                    if !self.prunes || !self.pass.base.items.contains_key(&key) =>
                {
                    report.add_target_only_item(label, &reason);
                }
                Err(error) => add_result(report, label, Err(error))?,
            }
        }
        Ok(())
    }

    /// Deletes an item from the target if only this cluster has deleted it, and still does not have it.
    async fn prune(&mut self, key: &SyncKey) -> client::Result<Finding> {
        let Clients { source, target } = &mut self.clients;
        let pass = self.pass;
        let mut item = pass.compare(target, key, None).await?;
        let is_gray = matches!(key, SyncKey::Gray(..));
        let uses_history = match key {
            SyncKey::Config(_) => !pass.base.has_any || pass.ignores_base,
            _ => is_gray && !pass.base.knows_gray_versions && item.stored.revision == 0,
        };
        if uses_history
            && newest_change(source, item_name(key).key(), is_gray)
                .await?
                .is_some_and(|it| it.operation == "D")
        {
            item = pass.decide(key, item.items, true);
        }
        let this_cluster = RemoteRegistry::new(Product::Own, &ServerInfo::default());
        if !seeded::is_enabled(Bug::PruneUnread) && this_cluster.read(source, key).await.known()?.is_some() {
            return Ok(Finding::Nothing);
        }
        let is_deleted = item.decision.writes.remote == Some(ItemWrite::Delete);
        if item.decision.hold.is_some() || (is_deleted && self.prunes) {
            return pass
                .apply(&mut self.clients, &item, DELETED_REASON, false)
                .await
                .map(Finding::Result);
        }
        pass.record_comparison(&item);
        Ok(match item.items.remote {
            None => Finding::Nothing,
            _ if is_deleted => Finding::Kept("deleted in the source; use --prune to delete it in the target"),
            _ if item.decision.conflicts.local => {
                Finding::Kept("conflict: deleted in the source and changed in the target; kept in the target")
            }
            _ => Finding::Kept(ONLY_IN_TARGET),
        })
    }
}

fn is_pruned_kind(key: &SyncKey) -> bool {
    matches!(key, SyncKey::Config(_) | SyncKey::Persistent(..))
        || matches!(key, SyncKey::Gray(_, name) if **name == *"beta")
}

/// The report for an item that was not exported.
enum Finding {
    /// Neither side has it, or it was created during the export.
    Nothing,
    Kept(&'static str),
    Result(ItemImportResult),
}

/// Returns the newest change of a config, or of its gray versions, in the local history.
pub(super) async fn newest_change(
    own: &mut Client,
    key: client::ResourceKey<'_>,
    is_variant: bool,
) -> Result<Option<Version>, ClientError> {
    match own.fetch_config_history(key).await {
        Ok(changes) => Ok(changes.into_iter().find(|change| change.is_variant == is_variant)),
        // This server does not allow the name, so the config never existed locally.
        Err(ClientError::Refused(_) | ClientError::NotFound(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
