//! Monitors local gray versions during registry sync. They are not synced, but override the synced config for
//! some clients.

use super::SyncKey;
use super::error::Result;
use super::item_sync::Permit;
use super::keys::config_path;
use super::pool::RemoteClientPool;
use super::sync_state::FailureCategory;
use super::worker::SyncWorker;

impl SyncWorker {
    /// Stops the local gray versions that were stopped remotely, and reports those that differ.
    pub(super) async fn compare_gray_versions(&self, pool: &mut RemoteClientPool) -> Result<()> {
        let (state, mut failures) = (&self.services.configs.state, Vec::new());
        for key in state.keys_with_gray_versions() {
            if !self.task.includes_namespace(&key.namespace_id()) {
                continue;
            }
            for gray in state.gray_versions(&key).as_slice() {
                // Nacos does not list other gray versions, so their absence is never confirmed.
                let is_listed = *gray.name == *"beta" || pool.product == client::Product::Own;
                let permit = if is_listed {
                    Permit::DeleteLocally
                } else {
                    Permit::Nothing
                };
                let done = self
                    .sync_item(pool, &SyncKey::Gray(key.clone(), gray.name.clone()), permit)
                    .await?;
                let reason = match done.remote {
                    Some(remote) if remote.md5 == gray.md5 => continue,
                    None if state.gray_version(&key, &gray.name).is_none() => continue,
                    Some(_) => "the content differs in the remote registry",
                    None => {
                        "this gray release is active only in this cluster; stop it here if its clients should get the \
                         stable version"
                    }
                };
                failures.push(format!(
                    "gray version {} of {}: {reason}",
                    gray.name,
                    config_path(&key)
                ));
            }
        }
        self.lock_sync_state()
            .set_failures(FailureCategory::GrayVersions, failures);
        Ok(())
    }
}
