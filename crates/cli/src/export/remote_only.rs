//! Finds items that exist only in the target registry of an export. Applications that switch back to that
//! registry would see these items again.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, Product, ServerInfo, Version};
use domain::follow::{ItemWrite, Sides, SyncKey, SyncSide};
use domain::injected_bugs::{self, ServerBug};
use migration::batcher::ImportFilter;
use migration::difference::{Difference, Finding};
use migration::inventory::{comparable_names, removal_command};
use migration::item::{Item, MARKER_CONFIG, SkippedItem, SourceEvent};
use migration::live_server::{self, SourceProduct};
use migration::report::DELETED_REASON;
use migration::report::{ItemImportResult, Report};
use migration::sync::{RemoteRegistry, item_name, sync_key};
use tokio::sync::mpsc;

use super::READ_AHEAD_ITEMS;
use super::synced::{Clients, SyncedExport};
use super::target::add_result;
use crate::Failure;
use crate::import::TARGET_ONLY_CHECK;
use crate::import::report::add_failed_check;

const ONLY_IN_TARGET: &str = "exists only in the target";
const RETURNED_IN_TARGET: &str = "deleted in the source, but the target has it again since the sync finished; delete it there, or publish it again in the source";
const RUNNING_IN_TARGET: &str = "deleted in the source, but healthy in the target; if its application has not moved there, use --prune --yes to delete it";

/// The configs, instances and other items that were read from the exporting cluster.
#[derive(Default)]
pub(super) struct LocalItems {
    /// The names of the items, as returned by [`comparable_names`].
    names: BTreeSet<String>,
    keys: BTreeSet<SyncKey>,
    /// Whether any read has failed.
    pub(super) is_incomplete: bool,
}

/// The two servers and the options for a scan for remote-only items.
pub(super) struct RemoteOnlyScan<'a> {
    /// The clients for the source cluster and the target registry. When pruning, the source client must use
    /// linearizable reads, because a stale read could cause a wrong deletion.
    pub(super) clients: Clients,
    pub(super) pass: &'a SyncedExport<'a>,
    pub(super) kind: SourceProduct,
    pub(super) pruning: Pruning,
}

/// Which of the configs, betas and persistent instances that were deleted locally are also deleted remotely.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pruning {
    Off,
    /// All except the instances that are healthy in the target.
    ExceptRunning,
    IncludingRunning,
}

impl Pruning {
    pub(super) fn is_on(self) -> bool {
        self != Pruning::Off
    }
}

impl LocalItems {
    pub(super) fn add(&mut self, item: &Item) {
        self.names.extend(comparable_names(item));
        self.keys.extend(sync_key(item));
    }

    fn contains(&self, item: &Item) -> bool {
        comparable_names(item)
            .iter()
            .all(|name| self.names.contains(name))
    }
}

impl RemoteOnlyScan<'_> {
    /// Reports each remote item that does not exist locally.
    pub(super) async fn run(
        mut self,
        local_items: &LocalItems,
        filter: &ImportFilter,
        report: &mut Report,
    ) -> Result<(), Failure> {
        let (sender, mut receiver) = mpsc::channel(READ_AHEAD_ITEMS);
        // Only names are needed, so ciphertexts are not requested.
        let mut reader = self.clients.target.clone();
        let kind = self.kind;
        let filter = filter.clone().with_decryption(true);
        let reading = async move { live_server::read_live_server(&mut reader, kind, &filter, &sender).await };
        // Collect all items before deleting any, because a deletion would shift the pages that are still to be read.
        let collecting = async {
            let mut target_only = Vec::new();
            let mut unreadable = Vec::new();
            while let Some(event) = receiver.recv().await {
                match event {
                    SourceEvent::Item(item) if !local_items.contains(&item) && !item.is_sync_marker() => {
                        target_only.push(without_content(item))
                    }
                    SourceEvent::Skipped(skipped)
                        if skipped.is_failure && !local_items.names.contains(&skipped.what) =>
                    {
                        unreadable.push(skipped)
                    }
                    _ => {}
                }
            }
            (target_only, unreadable)
        };
        let (read_result, (target_only, unreadable)) = tokio::join!(Box::pin(reading), collecting);
        let is_pruning_unsafe = (local_items.is_incomplete || self.pass.base.is_unavailable())
            && !injected_bugs::is_enabled(ServerBug::PrunesUnreadItems);
        let not_pruned = "nothing is deleted in the target, because this cluster could not be read completely or has no quorum";
        for why in read_result
            .err()
            .map(|error| error.to_string())
            .into_iter()
            .chain((is_pruning_unsafe && self.pruning.is_on()).then(|| not_pruned.to_owned()))
        {
            let what = TARGET_ONLY_CHECK.to_owned();
            report.add_skipped(SkippedItem {
                what,
                why,
                is_failure: true,
            });
        }
        for skipped in unreadable {
            add_finding(report, skipped.what, &skipped.why, Difference::Unverifiable);
        }
        if is_pruning_unsafe {
            for item in target_only {
                // Without a quorum, nothing else fails the export.
                let has_base = sync_key(&item).is_some_and(|key| self.pass.base.has_synced(&key));
                let difference = if has_base {
                    Difference::Outdated
                } else {
                    Difference::Unverifiable
                };
                add_finding(report, item.label(), "was not found in the source", difference);
            }
            return Ok(());
        }

        let (accounts, others): (Vec<_>, Vec<_>) = target_only.into_iter().partition(Item::is_account);
        self.report_accounts(&accounts, report).await;
        self.prune_all(others, local_items, report).await
    }

    /// Reports the users, roles and permissions that only the target has. An export never removes them.
    async fn report_accounts(&mut self, accounts: &[Item], report: &mut Report) {
        if accounts.is_empty() {
            return;
        }
        let registry = &self.pass.base.registry;
        let imported = match registry.inventory(&mut self.clients.source).await {
            Ok(inventory) => inventory.imported_accounts,
            Err(error) => {
                add_failed_check(report, "scan for revoked access", &error);
                BTreeSet::new()
            }
        };

        for account in accounts {
            let was_imported = comparable_names(account)
                .iter()
                .any(|name| imported.contains(name));
            let (state, difference) = if was_imported {
                (
                    "was imported, and then removed in the source",
                    Difference::Outdated,
                )
            } else {
                (ONLY_IN_TARGET, Difference::Unrelated)
            };
            let removal = removal_command(account).unwrap_or_default();
            let reason = format!(
                "{state}; to remove it, use the console of the target, or run `{removal} --url {}`",
                registry.address
            );
            add_finding(report, account.label(), &reason, difference);
        }
    }

    /// Reports an item that only the target has, and that an export cannot delete.
    fn report_unprunable(&self, item: Item, report: &mut Report) {
        let label = item.label();
        // The settings of a service can expire, which is no deletion.
        let key = sync_key(&item).filter(|key| !matches!(key, SyncKey::Service(_)));
        let difference = key.map_or(Difference::Unrelated, |key| {
            let items = Sides {
                local: None,
                remote: Some(item.into()),
            };
            Difference::of_missing_item(&self.pass.decide(&key, items, false).decision, SyncSide::Remote)
        });
        let reason = if difference == Difference::Outdated {
            "deleted in the source; delete it in the console of the target"
        } else {
            ONLY_IN_TARGET
        };
        add_finding(report, label, reason, difference);
    }

    async fn prune_all(
        &mut self,
        target_only: Vec<Item>,
        local_items: &LocalItems,
        report: &mut Report,
    ) -> Result<(), Failure> {
        // The source's list can miss an item, so each unlisted item that has a base is read individually.
        let unlisted_bases = self
            .pass
            .base
            .items
            .iter()
            .filter(|(key, bases)| !bases.own.is_tombstone() && !local_items.keys.contains(key));
        let mut labels = BTreeMap::from_iter(unlisted_bases.map(|(key, _)| (key.clone(), None)));
        for item in target_only {
            match sync_key(&item).filter(is_prunable) {
                Some(key) => drop(labels.insert(key, Some(item.label()))),
                None => self.report_unprunable(item, report),
            }
        }
        for (key, label) in labels.into_iter().filter(|(key, _)| is_prunable(key)) {
            let label = label.unwrap_or_else(|| key.to_string());
            match Box::pin(self.prune(&key)).await {
                Ok(PruneOutcome::NothingToReport) => {}
                Ok(PruneOutcome::Kept(reason, difference)) => add_finding(report, label, reason, difference),
                Ok(PruneOutcome::Result(result)) => report.add(label, result),
                // This cluster rejects some names that Nacos allows.
                Err(ClientError::Refused(reason)) if !self.pass.base.items.contains_key(&key) => {
                    add_finding(report, label, &reason, Difference::Unrelated);
                }
                Err(error) => add_result(report, label, Err(error))?,
            }
        }
        Ok(())
    }

    /// Checks an item that the source did not list. When pruning, deletes it from the target if it was deleted in the
    /// source, is still missing there, and is unchanged in the target.
    async fn prune(&mut self, key: &SyncKey) -> client::Result<PruneOutcome> {
        let Clients { source, target } = &mut self.clients;
        let pass = self.pass;
        let mut comparison = pass.compare(target, key, None).await?;
        let is_gray = matches!(key, SyncKey::Gray(..));
        let uses_history = match key {
            SyncKey::Config(_) => !pass.base.has_any_base || pass.ignores_base,
            _ => is_gray && !pass.base.knows_gray_versions && comparison.stored.revision == 0,
        };
        if uses_history && was_deleted(source, key).await? {
            comparison = pass.decide(key, comparison.items, true);
        }
        let this_cluster = RemoteRegistry::new(Product::Own, &ServerInfo::default());
        if !injected_bugs::is_enabled(ServerBug::PrunesUnreadItems)
            && this_cluster.read(source, key).await.known()?.is_some()
        {
            return Ok(PruneOutcome::NothingToReport);
        }
        let needs_remote_deletion = comparison.decision.writes.remote == Some(ItemWrite::Delete);
        let is_running = comparison
            .items
            .remote
            .as_ref()
            .is_some_and(|remote| matches!(&remote.item, Item::Instance(instance) if instance.healthy));
        // A provider that has moved back looks like one that was deleted, so only the user can decide.
        if needs_remote_deletion && is_running && self.pruning != Pruning::IncludingRunning {
            pass.record_comparison(&comparison);
            return Ok(PruneOutcome::Kept(RUNNING_IN_TARGET, Difference::Outdated));
        }
        if comparison.decision.hold.is_some() || (needs_remote_deletion && self.pruning.is_on()) {
            return pass
                .apply(&mut self.clients, &comparison, DELETED_REASON, false)
                .await
                .map(PruneOutcome::Result);
        }
        pass.record_comparison(&comparison);
        if comparison.items.remote.is_none() {
            return Ok(PruneOutcome::NothingToReport);
        }
        let difference = Difference::of_missing_item(&comparison.decision, SyncSide::Remote);
        // A sync forgets the base of a deleted config, but a restore of the target brings the config back.
        if difference == Difference::Unrelated
            && pass.base.is_finished(key)
            && matches!(key, SyncKey::Config(_))
            && was_deleted(source, key).await?
        {
            return Ok(PruneOutcome::Kept(RETURNED_IN_TARGET, Difference::Outdated));
        }
        let reason = match difference {
            Difference::Outdated => "deleted in the source; use --prune to delete it in the target",
            Difference::ChangedInTarget => {
                "conflict: deleted in the source and changed in the target; kept in the target"
            }
            Difference::Unrelated | Difference::Unverifiable => ONLY_IN_TARGET,
        };
        Ok(PruneOutcome::Kept(reason, difference))
    }
}

fn add_finding(report: &mut Report, item: String, reason: &str, difference: Difference) {
    report.add_target_only_item(Finding {
        item,
        reason: reason.to_owned(),
        difference,
    });
}

/// Frees the content of a config, which is read again before it is compared.
fn without_content(mut item: Item) -> Item {
    match &mut item {
        Item::Config(config) => config.content = String::new(),
        Item::Resource(resource) => resource.content = Default::default(),
        _ => {}
    }
    item
}

fn is_prunable(key: &SyncKey) -> bool {
    match key {
        SyncKey::Config(_) => item_name(key).key() != MARKER_CONFIG,
        SyncKey::Gray(_, name) => **name == *"beta",
        _ => matches!(key, SyncKey::Persistent(..)),
    }
}

/// The result of checking an item that the source did not list.
enum PruneOutcome {
    /// There is nothing to report: neither side has the item, or it was created during the export.
    NothingToReport,
    Kept(&'static str, Difference),
    Result(ItemImportResult),
}

/// Whether the newest change of a config or gray version in the local history is a deletion.
async fn was_deleted(source: &mut Client, key: &SyncKey) -> client::Result<bool> {
    let is_gray = matches!(key, SyncKey::Gray(..));
    let newest = newest_change(source, item_name(key).key(), is_gray).await?;
    Ok(newest.is_some_and(|change| change.operation == "D"))
}

/// Returns the newest change of a config, or of its gray versions, in the local history.
pub(super) async fn newest_change(
    source: &mut Client,
    key: client::ResourceKey<'_>,
    is_gray: bool,
) -> Result<Option<Version>, ClientError> {
    match source.fetch_config_history(key).await {
        Ok(changes) => Ok(changes.into_iter().find(|change| change.is_gray == is_gray)),
        // This server does not allow the name, so the config never existed locally.
        Err(ClientError::Refused(_) | ClientError::NotFound(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
