//! Reads the configs of a running server, with their gray versions.

use client::{ClientError, is_cipher_data_id};

use super::ServerReader;
use crate::item::{self, Config, GrayVersionItem, Item, ItemName, SkippedItem, SourceEvent};
use crate::notice::Topic;
use crate::skipped_data;
use crate::source::Result;

/// Number of attempts to read an encrypted config that is being changed.
const ENCRYPTED_READ_ATTEMPTS: u32 = 3;

impl ServerReader<'_> {
    pub(super) async fn read_configs(&mut self, namespace: &str) -> Result<()> {
        let mut gray_versions = 0;
        for listed in self.client.configs(namespace, "", "").await? {
            let name = ItemName::new(namespace, &listed.group, &listed.data_id);
            gray_versions += self.read_config(name).await?;
        }
        if !self.is_rnacos {
            return Ok(());
        }
        let id = item::namespace_or_public(namespace);
        let counts = skipped_data::namespace_counts(self.client, id).await?;
        let all = counts.and_then(|counts| counts.get("variant").copied());
        match all.unwrap_or(0).saturating_sub(gray_versions) {
            0 => Ok(()),
            count => {
                let what = format!("gray versions in {id} without a stable version ({count})");
                self.emit(SkippedItem::skip_event(
                    what,
                    "these gray versions are not listed by the source's API",
                ))
                .await
            }
        }
    }

    /// Emits a config and its gray versions. Returns the number of gray versions.
    async fn read_config(&mut self, name: ItemName) -> Result<usize> {
        let (config, was_decrypted) = match self.read_stored_config(&name).await {
            Ok(Some(read)) => read,
            // The config was deleted after it was listed.
            Ok(None) => return Ok(0),
            // Nacos lists configs whose group or Data ID it rejects on read, for example because it contains spaces.
            Err(ClientError::Refused(reason) | ClientError::Conflict(reason)) => {
                if is_cipher_data_id(&name.name) {
                    self.emit_notice(Topic::LeftEncrypted, &name).await?;
                }
                self.emit(SkippedItem::failure_event(format!("config {name}"), reason))
                    .await?;
                return Ok(0);
            }
            Err(error) => return Err(error.into()),
        };
        if config.is_decrypted {
            self.emit_notice(Topic::Decrypted, &name).await?;
        }
        if !is_cipher_data_id(&name.name) && !config.md5.is_empty() && !config.has_md5(&config.md5) {
            self.emit_notice(Topic::OutdatedMd5s, &name).await?;
        }
        let gray_versions = self.read_gray_versions(&name).await?;
        self.emit(Item::Config(Box::new(Config {
            name: name.clone(),
            content: config.content,
            attributes: config.attributes,
            history: Vec::new(),
            reported: self.reported,
            cleared: Vec::new(),
            source_namespace: None,
            has_no_beta: gray_versions
                .as_ref()
                .is_some_and(|all| all.iter().all(|it| it.name != "beta")),
        })))
        .await?;
        let gray_versions = gray_versions.unwrap_or_default();
        let count = gray_versions.len();
        for mut it in gray_versions {
            // Some servers omit a gray version's MD5, which would show whether it was decrypted. So assume that it was
            // if the stable version was.
            if it.config.is_decrypted || was_decrypted {
                let what = format!("variant {} of {name}", it.name);
                if !self.decrypts {
                    self.emit_notice(Topic::LeftEncrypted, &what).await?;
                    self.emit(SkippedItem::failure_event(
                        what,
                        "Nacos returns this gray version only in decrypted form",
                    ))
                    .await?;
                    continue;
                }
                self.emit_notice(Topic::Decrypted, &what).await?;
                it.config.attributes.encrypted_data_key = Some(String::new());
            }
            self.emit(convert_gray_version(name.clone(), it)).await?;
        }
        Ok(count)
    }

    /// The gray versions of a config; `None` if the server does not expose them.
    async fn read_gray_versions(
        &mut self,
        name: &ItemName,
    ) -> Result<Option<Vec<client::RemoteGrayVersion>>> {
        if !self.lists_gray_versions {
            return Ok(None);
        }
        match self.client.list_gray_versions(name.key()).await {
            Err(error) if error.is_unsupported() => {
                self.lists_gray_versions = false;
                self.emit(SkippedItem::skip_event("beta versions", error.to_string()))
                    .await?;
                Ok(None)
            }
            Err(ClientError::Refused(reason)) => {
                self.emit(SkippedItem::failure_event(
                    format!("variant beta of {name}"),
                    reason,
                ))
                .await?;
                Ok(None)
            }
            read => Ok(Some(read?)),
        }
    }

    /// Reads a config as ciphertext or, if requested, as plaintext. Also returns whether the server's admin
    /// API decrypts it.
    async fn read_stored_config(
        &mut self,
        name: &ItemName,
    ) -> client::Result<Option<(client::Config, bool)>> {
        let mut attempt = 1;
        loop {
            let Some(config) = self.client.get_config(name.key()).await? else {
                return Ok(None);
            };
            if config.tenants_differ {
                return Err(ClientError::Refused(client::TENANTS_DIFFER_REASON.into()));
            }
            let was_decrypted = config.is_decrypted;
            if self.decrypts {
                return Ok(Some((config, was_decrypted)));
            }
            match self.client.fetch_encrypted_config(name.key(), config).await {
                Err(ClientError::Conflict(_)) if attempt < ENCRYPTED_READ_ATTEMPTS => attempt += 1,
                read => return Ok(Some((read?, was_decrypted))),
            }
        }
    }
}

fn convert_gray_version(name: ItemName, it: client::RemoteGrayVersion) -> SourceEvent {
    let what = format!("variant {} of {name}", it.name);
    match GrayVersionItem::from_remote(name, it) {
        Ok(it) => Item::Gray(Box::new(it)).into(),
        Err(error) => SkippedItem::skip_event(what, error.to_string()),
    }
}
