//! Dubbo stores the applications that provide an interface as a list in a config. If both registries have changed such
//! a list, the sync merges the two versions.

use client::Client;
use domain::follow::{
    Decision, Fingerprint, MAPPING_GROUP, Sides, SyncGuard, SyncKey, is_application_list,
    merge_application_lists,
};
use domain::injected_bugs::{self, ServerBug};
use migration::item::Item;
use migration::sync::Comparison;

use crate::follow::error::Result;
use crate::follow::loops::worker::SyncWorker;

impl SyncWorker {
    /// Whether both sides have changed the content of a config that is an application list in this cluster.
    pub(in crate::follow) fn is_mapping_conflict(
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
        let is_changed_locally =
            local.md5 != base.local.md5 || injected_bugs::is_enabled(ServerBug::MappingAlwaysMerged);
        let is_changed_remotely = remote.md5 != base.remote.md5;
        let stored = self.dependencies.configs.state.get(key);
        is_changed_locally
            && is_changed_remotely
            && stored.is_some_and(|config| str::from_utf8(&config.content).is_ok_and(is_application_list))
    }

    /// Stores the union of both lists as a local change, which the next attempt copies to the remote registry.
    /// Returns false if there is nothing to merge.
    pub(in crate::follow) async fn merge_dubbo_mapping(
        &self,
        client: &mut Client,
        comparison: &Comparison,
    ) -> Result<bool> {
        let (Some(local), Some(remote)) = (&comparison.items.local, &comparison.items.remote) else {
            return Ok(false);
        };
        let (Item::Config(local_config), Item::Config(remote_config)) = (&local.item, &remote.item) else {
            return Ok(false);
        };
        let versions = Sides {
            local: Some(&local.fingerprint),
            remote: Some(&remote.fingerprint),
        };
        if !self.is_mapping_conflict(&comparison.key, versions, &comparison.decision)
            || !is_application_list(&remote_config.content)
            || local_config.attributes.is_encrypted()
        {
            return Ok(false);
        }

        let mut merged = local_config.clone();
        merged.content = merge_application_lists(&remote_config.content, &local_config.content);
        let mut synced = comparison.decision.base.synced.clone();
        if let Some(synced) = &mut synced {
            synced.local.md5 = remote.fingerprint.md5;
            synced.remote.md5 = remote.fingerprint.md5;
        }
        let guard = SyncGuard {
            base: comparison.stored.with_synced(synced),
            ..comparison.guard(self.bases.registry().id, &None)
        };
        self.write_local(client, Some(Item::Config(merged)), guard)
            .await?;
        Ok(true)
    }
}
