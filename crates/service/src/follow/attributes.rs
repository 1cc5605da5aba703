//! Syncs the attributes of read-only synced configs, such as the type that SDKs use to parse a config. Notifications
//! and MD5s cover only the content, and the attributes cannot be corrected locally.

use super::error::{Result, isolate_item_failure};
use super::keys::config_name_parts;
use super::worker::SyncWorker;
use crate::base::caller::Caller;
use client::{Attributes, Client};
use domain::config::Entry;
use domain::model::{ConfigKey, Md5};

impl SyncWorker {
    /// Copies the attributes of each config whose content is equal in both registries.
    pub(super) async fn copy_attributes(&self, client: &mut Client) -> Result<()> {
        let state = &self.services.configs.state;
        for id in &self.task.namespaces {
            for listed in client.configs_with_attributes(id.as_public_str()).await? {
                let key = ConfigKey::new(id, &listed.group, &listed.data_id);
                let Some(here) = state.get(&key) else { continue };
                if !listed
                    .attributes
                    .as_deref()
                    .is_some_and(|theirs| is_equal(theirs, &here))
                {
                    self.copy_attributes_of(client, &key).await?;
                }
            }
        }
        Ok(())
    }

    /// Copies the attributes of a config if its content is equal in both registries.
    pub(super) async fn copy_attributes_of(&self, client: &mut Client, key: &ConfigKey) -> Result<()> {
        let there = client.get_config(config_name_parts(key)).await?;
        if let Some((there, here)) = there.zip(self.services.configs.state.get(key))
            && Md5::of(there.content.as_bytes()) == here.md5
            && !is_equal(&there.attributes, &here)
        {
            let published = async {
                let new = self
                    .prepare_publish(client, key, there.content, &there.attributes, Some(here.md5))
                    .await?;
                Ok(self
                    .services
                    .configs
                    .publish(new, &Caller::registry_sync())
                    .await?)
            };
            if let Err(error) = isolate_item_failure(published.await)? {
                tracing::warn!(config = super::keys::config_path(key), %error, "failed to sync config attributes");
            }
        }
        Ok(())
    }
}

fn is_equal(theirs: &Attributes, ours: &Entry) -> bool {
    theirs.to_stored_attributes(ours.key.data_id()) == *ours.attributes
}
