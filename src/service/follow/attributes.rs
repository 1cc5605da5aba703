//! Syncs the attributes of read-only synced configs, such as the type that SDKs use to parse a config. Notifications
//! and MD5s cover only the content, and the attributes cannot be corrected locally.

use super::error::{Result, isolate_item_failure};
use super::keys::config_name_parts;
use super::worker::SyncWorker;
use client::{Attributes, Client};
use domain::model::{ConfigKey, Md5};

impl SyncWorker {
    /// Copies the attributes of each config whose content is equal in both registries.
    pub(super) async fn copy_attributes(&self, client: &mut Client) -> Result<()> {
        let state = &self.services.configs.state;
        for id in &self.task.namespaces {
            for listed in client.configs_with_attributes(id.as_public_str()).await? {
                let key = ConfigKey::new(id, &listed.group, &listed.data_id);
                let Some(here) = state.get(&key) else { continue };
                let is_equal =
                    |theirs: &Attributes| theirs.to_stored_attributes(key.data_id()) == *here.attributes;
                if listed.attributes.as_deref().is_some_and(is_equal) {
                    continue;
                }
                let Some(there) = client.get_config(config_name_parts(&key)).await? else {
                    continue;
                };
                if Md5::of(there.content.as_bytes()) == here.md5 && !is_equal(&there.attributes) {
                    let published =
                        self.publish_local(&key, there.content, &there.attributes, Some(here.md5));
                    if let Err(error) = isolate_item_failure(published.await)? {
                        tracing::warn!(config = super::keys::config_path(&key), %error, "failed to sync config attributes");
                    }
                }
            }
        }
        Ok(())
    }
}
