//! Finds items that exist only in the target registry of an export. Applications that switch back to that
//! registry would see these items again.

use std::collections::{BTreeMap, BTreeSet};

use client::{Address, Client, ClientError, Version};
use domain::follow::SyncKey;
use domain::model::Md5;
use migration::batcher::ImportFilter;
use migration::item::{Item, ItemName, SkippedItem, SourceEvent};
use migration::last_synced::{md5_of_instance, sync_key_and_md5};
use migration::live_server::{self, SourceProduct};
use migration::report::{ItemImportResult, Outcome, Report};
use tokio::sync::mpsc;

use super::READ_AHEAD_ITEMS;
use super::accounts::normalize_default_namespace;
use super::target::remote_config_md5;
use crate::last_synced::LastSyncedState;

/// The configs, instances and other items that exist in the exporting cluster.
#[derive(Default)]
pub(super) struct LocalItems {
    names: BTreeSet<String>,
    /// Key and MD5 of each local item, by label, for recording the last-synced state.
    subjects: BTreeMap<String, (SyncKey, Md5)>,
}

/// The two servers and the options for a scan for remote-only items.
pub(super) struct RemoteOnlyScan<'a> {
    pub(super) source_client: &'a mut Client,
    pub(super) target_client: &'a mut Client,
    pub(super) base: &'a mut LastSyncedState,
    pub(super) kind: SourceProduct,
    /// Whether configs, betas and persistent instances that were deleted locally are also deleted remotely.
    pub(super) prunes: bool,
    pub(super) dry_run: bool,
}

impl LocalItems {
    pub(super) fn add(&mut self, item: &Item) {
        self.names.extend(canonical_item_names(item));
        // For a config that uses secrets, the target has the content with their values, so its MD5 must not be stored
        // in the last-synced state.
        if !matches!(item, Item::Config(config) if !config.attributes.secret_versions.is_empty()) {
            self.subjects
                .extend(sync_key_and_md5(item).map(|subject| (item.label(), subject)));
        }
    }

    pub(super) fn sync_key_and_md5(&self, label: &str) -> Option<&(SyncKey, Md5)> {
        self.subjects.get(label)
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
    ) -> Result<(), ClientError> {
        let (sender, mut receiver) = mpsc::channel(READ_AHEAD_ITEMS);
        // Only names are needed, so ciphertexts are not requested.
        let (mut reader, kind, wanted) = (
            self.target_client.clone(),
            self.kind,
            wanted.clone().with_decryption(true),
        );
        let reading = async move { live_server::read_live_server(&mut reader, kind, &wanted, &sender).await };
        // Deletions are deferred to the end, because they would shift the pages of the lists.
        let collecting = async {
            let mut surplus = Vec::new();
            while let Some(found) = receiver.recv().await {
                if let SourceEvent::Item(mut item) = found
                    && !ours.contains(&item)
                {
                    if let Item::Config(it) = &mut item {
                        it.content = String::new();
                    }
                    surplus.push(item);
                }
            }
            surplus
        };
        let (read, surplus) = tokio::join!(Box::pin(reading), collecting);
        if read.is_ok() {
            let theirs = surplus.iter().filter_map(|item| Some(sync_key_and_md5(item)?.0));
            let existing: BTreeSet<_> = theirs
                .chain(ours.subjects.values().map(|(about, _)| about.clone()))
                .collect();
            self.base.retain(|about| existing.contains(about));
        }
        if let Err(error) = read {
            report.add_skipped(SkippedItem {
                what: "scan for items that exist only in the target registry".to_owned(),
                why: error.to_string(),
                is_failure: self.prunes,
            });
        }
        for item in surplus {
            self.report_or_prune_item(&item, report).await?;
        }
        Ok(())
    }

    async fn report_or_prune_item(&mut self, item: &Item, report: &mut Report) -> Result<(), ClientError> {
        let reason = match self.deletion_status(item).await? {
            DeletionStatus::None => "exists only in the target",
            DeletionStatus::Conflict => {
                "conflict: deleted in the source and changed in the target; kept in the target"
            }
            DeletionStatus::DeletedLocally if !self.prunes => {
                "deleted in the source; use --prune to delete it in the target"
            }
            DeletionStatus::DeletedLocally => return self.delete(item, report).await,
        };
        report.add_target_only_item(item.label(), reason);
        Ok(())
    }

    /// Determines from the last-synced state whether this cluster has deleted an item. Falls back to the config history
    /// for beta versions, which have no last-synced state, and for all configs if no such state was recorded.
    async fn deletion_status(&mut self, item: &Item) -> Result<DeletionStatus, ClientError> {
        let base = sync_key_and_md5(item).and_then(|(about, _)| self.base.last_synced_md5s(&about));
        let is_unchanged = match (item, base) {
            (Item::Config(it), Some((_, agreed))) => {
                match self.target_client.get_config(it.name.key()).await? {
                    Some(there) => remote_config_md5(&there, [agreed]) == agreed,
                    None => true,
                }
            }
            (Item::Instance(it), Some((_, agreed))) => md5_of_instance(it) == agreed,
            (Item::Config(it), None) if !self.base.exists() => {
                return self.deletion_from_history(&it.name, false).await;
            }
            (Item::Variant(it), _) if it.variant == "beta" => {
                return self.deletion_from_history(&it.config.name, true).await;
            }
            _ => return Ok(DeletionStatus::None),
        };
        Ok(if is_unchanged {
            DeletionStatus::DeletedLocally
        } else {
            DeletionStatus::Conflict
        })
    }

    async fn deletion_from_history(
        &mut self,
        name: &ItemName,
        is_variant: bool,
    ) -> Result<DeletionStatus, ClientError> {
        let newest = newest_change(self.source_client, name.key(), is_variant).await?;
        let is_deleted = newest.is_some_and(|change| change.operation == "D");
        Ok(if is_deleted {
            DeletionStatus::DeletedLocally
        } else {
            DeletionStatus::None
        })
    }

    async fn delete(&mut self, item: &Item, report: &mut Report) -> Result<(), ClientError> {
        let deleted = match item {
            _ if self.dry_run => Ok(()),
            Item::Config(it) => self.target_client.delete_config(it.name.key()).await,
            Item::Variant(it) => self.target_client.stop_beta(it.config.name.key()).await,
            Item::Instance(it) => {
                let (ip, port) = (it.ip.as_str(), it.port.to_string());
                self.target_client
                    .deregister_persistent(it.name.key(), Address { ip, port: &port })
                    .await
            }
            _ => return Ok(()),
        };
        let done = match deleted {
            Ok(()) => {
                if let Some((about, _)) = sync_key_and_md5(item).filter(|_| !self.dry_run) {
                    self.base.update(about, None);
                }
                ItemImportResult::new(
                    Outcome::Changed,
                    "deleted from the target registry to match the source",
                )
            }
            Err(error @ ClientError::Unreachable(_)) => return Err(error),
            Err(error) => ItemImportResult::new(Outcome::Refused, error.to_string()),
        };
        report.add(item.label(), done);
        Ok(())
    }
}

/// Why an item of the target registry does not exist in this cluster.
enum DeletionStatus {
    /// As far as is known, the item never existed locally.
    None,
    /// The item was deleted locally.
    DeletedLocally,
    /// The item was deleted locally and changed remotely.
    Conflict,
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
