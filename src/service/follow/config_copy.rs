//! Copies configs between this cluster and the remote registry.

use std::borrow::Cow;
use std::sync::Arc;

use super::configs::{ConfigSyncRecordChanges, ConfigSyncStep};
use super::error::{Result, isolate_item_failure};
use super::keys::config_name_parts;
use super::progress::SyncLoopKind;
use super::sync_state::Md5Pair;
use super::worker::SyncWorker;
use crate::service::base::caller::Caller;
use crate::service::config::{NewGrayVersion, PublishRequest, RawConfigName};
use client::{Attributes, Client, ClientError, Condition, Config, NewConfig as TheirNewConfig};
use domain::config::VersionSelector;
use domain::follow::SyncSide;
use domain::follow::{
    CONFLICT_MESSAGE_PREFIX, LastSyncedMd5Pair, MAPPING_GROUP, SYNCED_CONFIG_MESSAGE_PREFIX, SyncStep,
    is_conflict, merge_application_lists,
};
use domain::model::{ConfigKey, Md5};
use engine::error::Error;

/// Number of copied configs whose last-synced MD5s are stored in one Raft command.
const SYNC_RECORD_BATCH_SIZE: usize = 64;
/// Name of the gray version that is used to add content to the history without publishing it.
const OVERWRITTEN_GRAY_NAME: &str = "lost-by-follow";

/// Outcome of copying a config.
enum CopyOutcome {
    /// The config was changed concurrently; the next comparison handles it.
    Deferred,
    /// The config is now equal in both registries. Includes the MD5 of any content that was overwritten in a
    /// conflict.
    Equal(LastSyncedMd5Pair, Option<Md5>),
    /// The config was deleted.
    Deleted,
}

impl SyncWorker {
    /// Executes the planned config copies and deletions, and records the results. Returns the resulting
    /// remote state.
    pub(super) async fn copy_configs(
        &self,
        client: &mut Client,
        work: &[ConfigSyncStep],
    ) -> Result<Vec<(ConfigKey, Option<Md5>)>> {
        let mut now_there = Vec::new();
        for part in work.chunks(SYNC_RECORD_BATCH_SIZE) {
            let mut notes: ConfigSyncRecordChanges = Vec::new();
            for (key, step, pair) in part {
                let done = isolate_item_failure(self.copy_config(client, key, *step, *pair).await)?;
                self.record_progress(SyncLoopKind::Configs);
                match done {
                    Ok(CopyOutcome::Deferred) => {}
                    Ok(CopyOutcome::Equal(agreed, lost)) => notes.push((key.clone(), Some((agreed, lost)))),
                    Ok(CopyOutcome::Deleted) => notes.push((key.clone(), None)),
                    Err(error) => {
                        self.lock_sync_state()
                            .record_config_failure(key.clone(), *pair, &error);
                        continue;
                    }
                }
                self.lock_sync_state().record_config_synced(key);
            }
            let there = notes.iter();
            now_there.extend(there.map(|(key, note)| (key.clone(), note.map(|(agreed, _)| agreed.remote))));
            self.record_synced_configs(notes).await?;
            self.report_equal_config_count();
        }
        Ok(now_there)
    }

    async fn copy_config(
        &self,
        client: &mut Client,
        key: &ConfigKey,
        step: SyncStep,
        pair: Md5Pair,
    ) -> Result<CopyOutcome> {
        if key.group() == MAPPING_GROUP
            && !self.task.is_read_only
            && let (Some(_), Some(_)) = pair
            && !matches!(step, SyncStep::RemoveFrom(_))
        {
            return self.merge_application_lists(client, key, pair).await;
        }
        if let (SyncStep::ResolveConflict(_), Some(local)) = (step, pair.1)
            && client::is_cipher_data_id(key.data_id())
            && let Some(there) = client.get_config(config_name_parts(key)).await?
            && there.has_md5(&local.to_string())
        {
            // One registry has the content encrypted, and the other has the same content in plain text.
            let remote = Md5::from_hex(&there.md5).unwrap_or(local);
            return Ok(CopyOutcome::Equal(LastSyncedMd5Pair { remote, local }, None));
        }
        // If an update wins a conflict with a deletion, record the MD5 of the deleted content as overwritten.
        let base = self.lock_sync_state().configs.get(key).copied();
        let deleted = base
            .filter(|_| is_conflict(step, pair.0, pair.1, base))
            .map(|base| base.local);
        match step {
            SyncStep::CopyTo(SyncSide::Local) => self.copy_to_local(client, key, pair, deleted).await,
            SyncStep::CopyTo(SyncSide::Remote) => self.copy_to_remote(client, key, pair, deleted).await,
            // The remote content replaces the local one, which remains in the history.
            SyncStep::ResolveConflict(SyncSide::Remote) => {
                self.copy_to_local(client, key, pair, pair.1).await
            }
            SyncStep::ResolveConflict(SyncSide::Local) => {
                self.save_overwritten_content(client, key).await?;
                self.copy_to_remote(client, key, pair, pair.0).await
            }
            SyncStep::RemoveFrom(SyncSide::Local) => self.remove_local(client, key, pair).await,
            SyncStep::RemoveFrom(SyncSide::Remote) => {
                let there = client.get_config(config_name_parts(key)).await?;
                if there.is_some_and(|there| Md5::from_hex(&there.md5) != pair.0) {
                    return Ok(CopyOutcome::Deferred);
                }
                client.delete_config(config_name_parts(key)).await?;
                Ok(CopyOutcome::Deleted)
            }
            SyncStep::Nothing | SyncStep::MarkInSync(_) | SyncStep::DeleteRecord | SyncStep::LocalOnly => {
                Ok(CopyOutcome::Deferred)
            }
        }
    }

    async fn remove_local(&self, client: &mut Client, key: &ConfigKey, pair: Md5Pair) -> Result<CopyOutcome> {
        let now = self.services.configs.state.get(key).map(|entry| entry.md5);
        if now != pair.1 {
            return Ok(CopyOutcome::Deferred);
        }
        // Query the config directly: a paginated list can miss it while other configs are being
        // deleted.
        let there = client.get_config(config_name_parts(key)).await?;
        if there.is_some() {
            return Ok(CopyOutcome::Deferred);
        }
        let caller = Caller::registry_sync();
        let removed = self
            .services
            .configs
            .remove(key.clone(), VersionSelector::Formal, &caller);
        removed.await?;
        Ok(CopyOutcome::Deleted)
    }

    async fn copy_to_local(
        &self,
        client: &mut Client,
        key: &ConfigKey,
        (_, ours): Md5Pair,
        lost: Option<Md5>,
    ) -> Result<CopyOutcome> {
        let Some(there) = self.read_config(client, key, ours).await? else {
            return Ok(CopyOutcome::Deferred);
        };
        let md5 = Md5::of(there.content.as_bytes());
        if ours != Some(md5)
            && !self
                .publish_local(client, key, there.content, &there.attributes, ours)
                .await?
        {
            return Ok(CopyOutcome::Deferred);
        }
        let remote = Md5::from_hex(&there.md5).unwrap_or(md5);
        Ok(CopyOutcome::Equal(LastSyncedMd5Pair { remote, local: md5 }, lost))
    }

    /// Reads a remote config in the form in which it may be stored locally. Content that Nacos has decrypted is read
    /// again as ciphertext, unless an operator has chosen plain text or this cluster already has that content.
    async fn read_config(
        &self,
        client: &mut Client,
        key: &ConfigKey,
        ours: Option<Md5>,
    ) -> Result<Option<Config>> {
        let Some(there) = client.get_config(config_name_parts(key)).await? else {
            return Ok(None);
        };
        if self.task.decrypts || ours == Some(Md5::of(there.content.as_bytes())) {
            return Ok(Some(there));
        }
        Ok(Some(
            client
                .fetch_encrypted_config(config_name_parts(key), there)
                .await?,
        ))
    }

    /// Publishes a config locally if it is unchanged since the two registries were compared. Returns whether
    /// it was published.
    pub(super) async fn publish_local(
        &self,
        client: &mut Client,
        key: &ConfigKey,
        content: String,
        attributes: &Attributes,
        before: Option<Md5>,
    ) -> Result<bool> {
        let secrets = self
            .copy_pinned_secrets(client, key, &attributes.secret_versions)
            .await?;
        let attributes = attributes.to_stored_attributes(key.data_id());
        // No content has the MD5 `0`, so the config must not exist.
        let expected = before.map_or_else(|| "0".to_owned(), |md5| md5.to_string());
        let message = format!("{SYNCED_CONFIG_MESSAGE_PREFIX}{}", self.task.redacted_url());
        let new = PublishRequest {
            cas_md5: Some(&expected),
            message: Some(&message),
            ..PublishRequest::with_attributes(RawConfigName::from_key(key), Cow::Owned(content), &attributes)
        };
        let configs = &self.services.configs;
        let publication = configs.prepare_publish(new, &Caller::registry_sync())?;
        match configs
            .publish(
                publication.mark_as_imported().with_secrets(secrets),
                &Caller::registry_sync(),
            )
            .await
        {
            Ok(_) => Ok(true),
            Err(Error::CasMismatch) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    async fn copy_to_remote(
        &self,
        client: &mut Client,
        key: &ConfigKey,
        (theirs, _): Md5Pair,
        lost: Option<Md5>,
    ) -> Result<CopyOutcome> {
        let (state, wanted) = (Arc::clone(&self.services.configs.state), key.clone());
        let here = tokio::task::spawn_blocking(move || state.config_with_author(&wanted)).await;
        let here = here??;
        let Some(here) = here.filter(|here| here.entry.attributes.secret_versions.is_empty()) else {
            return Ok(CopyOutcome::Deferred);
        };
        let entry = &here.entry;
        let content = String::from_utf8_lossy(&entry.content);
        let attributes = Attributes::from(&*entry.attributes);
        if !publish_remote(client, key, &content, &attributes, theirs).await? {
            return Ok(CopyOutcome::Deferred);
        }
        let md5 = entry.md5;
        Ok(CopyOutcome::Equal(
            LastSyncedMd5Pair {
                remote: md5,
                local: md5,
            },
            lost,
        ))
    }

    /// Merges the local and remote application lists of a Dubbo interface mapping.
    async fn merge_application_lists(
        &self,
        client: &mut Client,
        key: &ConfigKey,
        pair: Md5Pair,
    ) -> Result<CopyOutcome> {
        let there = client.get_config(config_name_parts(key)).await?;
        let here = self.services.configs.state.get(key);
        let (Some(there), Some(here)) = (there, here) else {
            return Ok(CopyOutcome::Deferred);
        };
        let ours = String::from_utf8_lossy(&here.content);
        let both = merge_application_lists(&there.content, &ours);
        if ours != both
            && !self
                .publish_local(client, key, both.clone(), &there.attributes, pair.1)
                .await?
        {
            return Ok(CopyOutcome::Deferred);
        }
        if there.content != both
            && !publish_remote(client, key, &both, &there.attributes, Md5::from_hex(&there.md5)).await?
        {
            return Ok(CopyOutcome::Deferred);
        }
        let md5 = Md5::of(both.as_bytes());
        Ok(CopyOutcome::Equal(
            LastSyncedMd5Pair {
                remote: md5,
                local: md5,
            },
            None,
        ))
    }

    /// Saves the remote content in the local history, by publishing it as a gray version that matches no client and
    /// removing it again.
    async fn save_overwritten_content(&self, client: &mut Client, key: &ConfigKey) -> Result<()> {
        let Some(there) = self.read_config(client, key, None).await? else {
            return Ok(());
        };
        let attributes = there.attributes.to_stored_attributes(key.data_id());
        let message = format!("{CONFLICT_MESSAGE_PREFIX}{}", self.task.redacted_url());
        let new = PublishRequest {
            message: Some(&message),
            gray: Some(NewGrayVersion {
                name: OVERWRITTEN_GRAY_NAME,
                kind: "beta",
                version: "",
                expression: "nobody",
                priority: 0,
            }),
            ..PublishRequest::with_attributes(
                RawConfigName::from_key(key),
                Cow::Owned(there.content),
                &attributes,
            )
        };
        let configs = &self.services.configs;
        let publication = configs.prepare_publish(new, &Caller::registry_sync())?;
        configs
            .publish(
                publication.mark_as_imported().with_secrets(Vec::new()),
                &Caller::registry_sync(),
            )
            .await?;
        let variant = VersionSelector::Gray {
            name: OVERWRITTEN_GRAY_NAME.into(),
            rule: domain::config::GrayRule::beta("nobody"),
        };
        let removed = configs
            .remove(key.clone(), variant, &Caller::registry_sync())
            .await;
        Ok(removed?)
    }
}

/// Publishes a config to the remote registry if it still has the expected MD5. Returns whether it was published.
async fn publish_remote(
    client: &mut Client,
    key: &ConfigKey,
    content: &str,
    attributes: &Attributes,
    before: Option<Md5>,
) -> Result<bool> {
    let expected = before.map(|md5| md5.to_string());
    let new = TheirNewConfig {
        content,
        attributes,
        message: "",
        condition: expected.as_deref().map_or(Condition::Absent, Condition::Md5),
    };
    match client.publish(config_name_parts(key), new).await {
        Ok(()) => Ok(true),
        Err(ClientError::Conflict(_)) => Ok(false),
        Err(error) => Err(error.into()),
    }
}
