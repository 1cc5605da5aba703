//! Resolves a conflict between two of Dubbo's application lists by keeping the names of both.

use client::Client;
use domain::follow::{
    Decision, Fingerprint, MAPPING_GROUP, Sides, SyncGuard, SyncKey, is_application_list,
    merge_application_lists,
};
use domain::seeded::{self, Bug};
use migration::item::Item;
use migration::sync::Comparison;

use super::error::Result;
use super::worker::SyncWorker;

impl SyncWorker {
    /// Whether both sides have changed the content of a config that is an application list in this cluster.
    pub(super) fn is_mapping_conflict(
        &self,
        key: &SyncKey,
        versions: Sides<Option<&Fingerprint>>,
        decision: &Decision,
    ) -> bool {
        let (SyncKey::Config(key), Some(local), Some(remote), Some(base)) =
            (key, versions.local, versions.remote, &decision.base.synced)
        else {
            return false;
        };
        if self.task.is_read_only || key.group() != MAPPING_GROUP || decision.hold.is_some() {
            return false;
        }
        let is_changed_locally = local.md5 != base.local.md5 || seeded::is_enabled(Bug::MappingAlwaysMerged);
        let is_changed_remotely = remote.md5 != base.remote.md5;
        let stored = self.services.configs.state.get(key);
        is_changed_locally
            && is_changed_remotely
            && stored.is_some_and(|config| str::from_utf8(&config.content).is_ok_and(is_application_list))
    }

    /// Stores the union of both lists as a local change, which the next attempt copies to the remote registry.
    /// Returns false if there is nothing to merge.
    pub(super) async fn merge_dubbo_mapping(&self, client: &mut Client, item: &Comparison) -> Result<bool> {
        let (Some(local), Some(remote)) = (&item.items.local, &item.items.remote) else {
            return Ok(false);
        };
        let (Item::Config(ours), Item::Config(theirs)) = (&local.item, &remote.item) else {
            return Ok(false);
        };
        let versions = Sides {
            local: Some(&local.print),
            remote: Some(&remote.print),
        };
        if !self.is_mapping_conflict(&item.key, versions, &item.decision)
            || !is_application_list(&theirs.content)
            || ours.attributes.is_encrypted()
        {
            return Ok(false);
        }

        let mut merged = ours.clone();
        merged.content = merge_application_lists(&theirs.content, &ours.content);
        let mut synced = item.decision.base.synced.clone();
        if let Some(synced) = &mut synced {
            synced.local.md5 = remote.print.md5;
            synced.remote.md5 = remote.print.md5;
        }
        let guard = SyncGuard {
            base: item.stored.with_synced(synced),
            ..item.guard(self.bases.registry().id, &None)
        };
        self.write_local(client, Some(Item::Config(merged)), guard)
            .await?;
        Ok(true)
    }
}
