//! Syncs the attributes of read-only synced configs, such as the type that SDKs use to parse a config. Notifications
//! and MD5s cover only the content, and the attributes cannot be corrected locally.

use crate::follow::error::{Result, isolate_item_failure};
use crate::follow::key_format::config_name_parts;
use crate::follow::loops::worker::SyncWorker;
use client::{Attributes, Client};
use domain::config::Entry;
use domain::model::{ConfigKey, Md5};
use rnacos_service::base::caller::Caller;

impl SyncWorker {
    /// Copies the attributes of each config whose content is equal in both registries.
    pub(in crate::follow) async fn copy_attributes(&self, client: &mut Client) -> Result<()> {
        let state = &self.dependencies.configs.state;
        for id in &self.task.namespaces {
            for listed in client.configs_with_attributes(id.as_public_str()).await? {
                let key = ConfigKey::new(id, &listed.group, &listed.data_id);
                let Some(local) = state.get(&key) else { continue };
                if !listed
                    .attributes
                    .as_deref()
                    .is_some_and(|remote| has_same_attributes(remote, &local))
                {
                    self.copy_attributes_of(client, &key).await?;
                }
            }
        }
        Ok(())
    }

    /// Copies the attributes of a config if its content is equal in both registries.
    pub(in crate::follow) async fn copy_attributes_of(
        &self,
        client: &mut Client,
        key: &ConfigKey,
    ) -> Result<()> {
        let remote = client.get_config(config_name_parts(key)).await?;
        if let Some((remote, local)) = remote.zip(self.dependencies.configs.state.get(key))
            && Md5::of(remote.content.as_bytes()) == local.md5
            && !has_same_attributes(&remote.attributes, &local)
        {
            let published = async {
                let release = self
                    .prepare_publish(client, key, remote.content, &remote.attributes, Some(local.md5))
                    .await?;
                let caller = Caller::registry_sync();
                Ok(self.dependencies.execute_release(&caller, release).await?)
            };
            if let Err(error) = isolate_item_failure(published.await)? {
                tracing::warn!(config = crate::follow::key_format::config_path(key), %error, "failed to sync config attributes");
            }
        }
        Ok(())
    }
}

fn has_same_attributes(remote: &Attributes, local: &Entry) -> bool {
    remote.to_stored_attributes(local.key.data_id()) == *local.attributes
}
