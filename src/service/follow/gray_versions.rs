//! Monitors local gray versions during registry sync. They are not synced, but override the synced config for
//! some clients.

use std::collections::HashSet;

use super::error::Result;
use super::keys::{config_name_parts, config_path};
use super::sync_state::FailureCategory;
use super::worker::SyncWorker;
use crate::service::base::caller::Caller;
use client::Client;
use domain::config::VersionSelector;
use domain::model::{ConfigKey, Md5};

/// A local gray version: its config, its name and the MD5 of its content.
pub(super) type LocalGrayVersion = (ConfigKey, Box<str>, Md5);

impl SyncWorker {
    /// Reports the local gray versions that are missing in the remote registry. A gray version that
    /// previously matched (`equal`) has been stopped remotely, so it is stopped locally too.
    pub(super) async fn compare_gray_versions(
        &self,
        client: &mut Client,
        equal: &mut HashSet<LocalGrayVersion>,
    ) -> Result<()> {
        let (state, mut failures, mut still) = (&self.services.configs.state, Vec::new(), HashSet::new());
        for key in state.keys_with_gray_versions() {
            if !self.task.includes_namespace(&key.namespace_id()) {
                continue;
            }
            let theirs = client.list_gray_versions(config_name_parts(&key)).await?;
            for gray in state.gray_versions(&key).as_slice() {
                let known = (key.clone(), gray.name.clone(), gray.md5);
                let reason = match theirs.iter().find(|there| there.name == *gray.name) {
                    Some(there) if there.config.has_md5(gray.md5_hex.as_str()) => {
                        still.insert(known);
                        continue;
                    }
                    Some(_) => "the content differs in the remote registry",
                    None if equal.contains(&known) => {
                        let (name, rule) = (gray.name.clone(), gray.rule.clone());
                        let (variant, caller) =
                            (VersionSelector::Gray { name, rule }, Caller::registry_sync());
                        self.services
                            .configs
                            .remove(key.clone(), variant, &caller)
                            .await?;
                        continue;
                    }
                    None => {
                        "this gray release is active only in this cluster; stop it here if its clients should get the stable version"
                    }
                };
                failures.push(format!(
                    "gray version {} of {}: {reason}",
                    gray.name,
                    config_path(&key)
                ));
            }
        }
        *equal = still;
        self.lock_sync_state()
            .set_failures(FailureCategory::GrayVersions, failures);
        Ok(())
    }
}
