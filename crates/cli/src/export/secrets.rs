//! Skips or resolves the configs that use secrets, because other registries would serve their references unresolved.

use std::io::BufWriter;
use std::path::Path;

use tempfile::NamedTempFile;

use crate::Failure;
use crate::arguments::import::ExportSecretsArgs;
use client::{Client, ClientError};
use domain::archive::{ConfigDescriptor, ManifestFormat, Writer};
use domain::model::{NamespaceId, SecretPins};
use migration::item::{Item, SkippedItem};
use migration::report::Report;

const SKIPPED_REASON: &str = "the config uses secrets; to export it with their values, add --resolve-secrets";

/// Applies `--resolve-secrets` to the items of an export.
pub(super) struct SecretFilter {
    pub(super) source: Client,
    pub(super) args: ExportSecretsArgs,
}

impl SecretFilter {
    /// Returns the item with its secret references resolved, or `None` if it is skipped. History entries that use
    /// secrets are dropped. Skipped items and dropped history are added to the report.
    pub(super) async fn apply(
        &mut self,
        mut item: Item,
        report: &mut Report,
    ) -> Result<Option<Item>, ClientError> {
        let (config, gray_name) = match &mut item {
            Item::Config(config) => (&mut **config, ""),
            Item::Gray(gray) => (&mut gray.config, gray.gray_name.as_str()),
            _ => return Ok(Some(item)),
        };
        let what = config.name.to_string();
        let history_len = config.history.len();
        if !config.attributes.secret_versions.is_empty() {
            let resolved = if self.args.resolve_secrets {
                self.source
                    .export_resolved_content(config.name.key(), gray_name)
                    .await
            } else {
                Err(ClientError::Refused(SKIPPED_REASON.into()))
            };
            match resolved {
                Ok(content) => {
                    config.content = content;
                    config.attributes.secret_versions = SecretPins::default();
                }
                Err(error @ ClientError::Unreachable(_)) => return Err(error),
                Err(error) => {
                    report.add_skipped(skipped_item(
                        item.label(),
                        error.to_string(),
                        self.args.resolve_secrets,
                    ));
                    return Ok(None);
                }
            }
        }
        config
            .history
            .retain(|entry| entry.attributes.secret_versions.is_empty());
        if config.history.len() < history_len {
            report.add_skipped(skipped_item(
                format!("part of the history of {what}"),
                "it uses secrets".to_owned(),
                false,
            ));
        }
        Ok(Some(item))
    }
}

fn skipped_item(what: String, why: String, is_failure: bool) -> SkippedItem {
    SkippedItem {
        what,
        why,
        is_failure,
    }
}

/// The configs that the server omits from the zip file of a namespace.
pub(super) async fn configs_excluded_from_zip(
    client: &mut Client,
    namespace: &str,
) -> Result<Vec<SkippedItem>, ClientError> {
    let mut configs = client.configs_with_attributes(namespace).await?;
    configs.retain(|config| {
        config
            .attributes
            .as_ref()
            .is_some_and(|attributes| !attributes.secret_versions.is_empty())
    });
    let names = configs
        .iter()
        .map(|config| format!("config {namespace}/{}/{}", config.group, config.data_id));
    Ok(names
        .map(|name| skipped_item(name, SKIPPED_REASON.to_owned(), false))
        .collect())
}

/// Writes the configs of a namespace with the values of their secrets to a zip file that only its owner can read.
pub(super) async fn write_resolved_zip(
    client: &mut Client,
    namespace: &str,
    file: &Path,
) -> Result<(), Failure> {
    if file.symlink_metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return Err(Failure::Failed(format!(
            "{}: --resolve-secrets requires a regular file",
            file.display()
        )));
    }
    let dir = file
        .parent()
        .filter(|dir| !dir.as_os_str().is_empty())
        .unwrap_or(Path::new("."));
    let temp_file = NamedTempFile::new_in(dir).map_err(Failure::file_error_mapper(dir))?;
    let mut zip = Writer::new(BufWriter::new(temp_file.as_file()), ManifestFormat::V2);
    zip.set_namespace(&NamespaceId::new(namespace))
        .map_err(Failure::file_error_mapper(file))?;
    for listed in client.configs(namespace, "", "").await? {
        let key = (namespace, listed.group.as_str(), listed.data_id.as_str());
        let Some(mut config) = client.get_config(key).await? else {
            continue;
        };
        if !std::mem::take(&mut config.attributes.secret_versions).is_empty() {
            let resolved = client.export_resolved_content(key, "").await;
            config.content =
                resolved.map_err(|error| Failure::Failed(format!("{}/{}: {error}", key.1, key.2)))?;
        }
        let descriptor =
            ConfigDescriptor::for_export(key.1, key.2, config.attributes.to_stored_attributes(key.2));
        zip.add(&descriptor, config.content.as_bytes())
            .map_err(Failure::file_error_mapper(file))?;
    }
    let written = zip.finish().and_then(|()| temp_file.as_file().sync_all());
    let saved = written.and_then(|()| temp_file.persist(file).map_err(|failed| failed.error));
    saved.map(drop).map_err(Failure::file_error_mapper(file))
}
