//! Bulk export, import and cloning of configs.
//!
//! Each imported config is a single-step release, and all of them share one release ID. As a proposal, they form one
//! release. A config that must not be overwritten is published on the condition that none exists, so a config that a
//! client publishes concurrently is never lost.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet};
use std::io::{self, Write};
use std::sync::Arc;

use futures_util::future::join_all;
use serde::Serialize;

use super::{ConfigWrite, Configs};
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::base::retry::retry_if_unwritten;
use crate::release::{Release, ReleaseResult, ValidatedPublish};
use domain::access::{Action, Resource, VisibilityFilter};
use domain::ai::entries::restore_agent_tag;
use domain::ai::mcp;
use domain::api::promotion::check_verbatim_copy;
use domain::application_data::ApplicationData;
use domain::archive::{Archive, ConfigDescriptor, ManifestFormat, Writer};
use domain::config::batch::BatchStepPrecondition;
use domain::config::{ConfigId, Entry, Query};
use domain::kinds::CopyOperation;
use domain::model::{ConfigKey, NamespaceId, Reason, reserved_names};
use engine::error::{Error, Result};
use syntax::environment_keys::Marks;

/// Number of configs that are written concurrently.
const WRITE_CONCURRENCY: usize = 64;

/// Size of the contents, in bytes, at which no more configs are added to those that are written concurrently.
const WRITE_BATCH_BYTES: usize = 4 << 20;

/// How existing configs are treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportConflictPolicy {
    /// The import aborts at the first existing config. Neither that config nor any later one is written.
    Abort,
    /// Existing configs are not changed.
    Skip,
    /// Existing configs are replaced.
    Overwrite,
}

impl ImportConflictPolicy {
    /// Parses the name of a policy.
    pub fn from_name(name: &str) -> Option<ImportConflictPolicy> {
        match name {
            "ABORT" => Some(ImportConflictPolicy::Abort),
            "SKIP" => Some(ImportConflictPolicy::Skip),
            "OVERWRITE" => Some(ImportConflictPolicy::Overwrite),
            _ => None,
        }
    }
}

/// Target and options of an import.
#[derive(Clone, Debug)]
pub struct ImportTarget {
    /// The target namespace.
    pub namespace: NamespaceId,
    /// How existing configs are treated.
    pub policy: ImportConflictPolicy,
    /// Configs that are skipped regardless of the policy, each as `GROUP/DATA_ID`.
    pub excluded: HashSet<String>,
    /// Environment-specific keys for which a clone may get the value of its source.
    pub confirmed_keys: Arc<Marks>,
    /// The caller, including its release options.
    pub caller: Caller,
    /// The author to record if the caller is not authenticated.
    pub source_user: String,
}

impl ImportTarget {
    fn excludes(&self, config: &ConfigDescriptor) -> bool {
        self.excluded
            .contains(&format!("{}/{}", config.group, config.data_id))
    }

    /// ID of the release, once a config has been written.
    pub async fn release_id(&self) -> Option<u64> {
        self.caller.release_options.multi_part.as_ref()?.id().await
    }
}

/// A config in the result of an import.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[schemars(rename = "TransferredConfig")]
#[serde(rename_all = "camelCase")]
pub struct ImportItem {
    /// Data ID of the config.
    pub data_id: String,
    /// Group of the config.
    pub group: String,
    /// The reason why the config was not written or, in a dry run, what would happen to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The code of the error in `message`, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
}

/// Result of an import.
#[derive(Debug, Default)]
pub struct TransferResult {
    /// Number of configs that were written or, in a dry run, would be.
    pub written: usize,
    /// Configs that were skipped because they exist, or because the import aborted before them.
    pub skipped: Vec<ImportItem>,
    /// Configs that could not be written.
    pub failed: Vec<ImportItem>,
    /// Entries of the file that are not configs.
    pub unrecognized: Vec<String>,
    /// In a dry run, the configs that would be written.
    pub planned: Vec<ImportItem>,
    /// Configs that were written, or would be, although their content has a syntax error.
    pub warned: Vec<ImportItem>,
    /// The proposal that contains the configs, if the caller requested one.
    pub released: ReleaseResult,
    /// Other resources in the source namespaces, each with the reason why it is not copied.
    pub not_copied: Vec<String>,
    /// The config changes collected so far for the proposal.
    proposed: Release,
}

/// A config to write, with its content.
type ConfigWithContent = (ConfigDescriptor, String);

/// A config to write, with the stored config of which it is a clone.
type IncomingConfig = (ConfigWithContent, Option<Arc<Entry>>);

/// Import result for one config.
enum ItemOutcome {
    /// Written, with an optional syntax warning.
    Written(Option<String>),
    Planned(&'static str, Option<String>),
    /// The config will be added to the proposal instead of being written.
    Proposed(ValidatedPublish),
    Exists,
    Refused(Error),
}

impl Configs {
    /// Writes an archive of the configs that match a query and that the client may see.
    ///
    /// # Errors
    /// The writer fails, or reading from storage fails.
    pub fn export(
        &self,
        query: &Query,
        visible: &VisibilityFilter,
        form: ManifestFormat,
        into: impl Write,
    ) -> io::Result<()> {
        let mut writer = Writer::new(into, form);
        writer.set_namespace(&query.namespace)?;
        self.state
            .try_for_each(query, visible, |entry| add_to_archive(&mut writer, &entry))?;
        writer.finish()
    }

    /// Checks that the configs with these IDs can be exported to one file.
    ///
    /// # Errors
    /// Two of the configs have the same name in different namespaces, which the file format cannot represent.
    pub fn check_exportable(&self, ids: &[ConfigId]) -> Result<()> {
        let mut names = HashSet::new();
        for entry in ids.iter().filter_map(|id| self.state.config_by_id(*id)) {
            let name = (entry.key.group().to_owned(), entry.key.data_id().to_owned());
            if let Some((group, data_id)) = names.replace(name) {
                return Err(Error::Invalid(format!(
                    "{data_id} in group {group} is selected in more than one namespace: export one namespace at a \
                     time"
                )));
            }
        }
        Ok(())
    }

    /// Writes an archive of the configs with these IDs. Unknown IDs are ignored.
    ///
    /// # Errors
    /// Same as [`Configs::export`].
    pub fn export_configs_by_id(
        &self,
        ids: &[ConfigId],
        form: ManifestFormat,
        into: impl Write,
    ) -> io::Result<()> {
        let mut writer = Writer::new(into, form);
        let mut namespaces = BTreeSet::new();
        for entry in ids.iter().filter_map(|id| self.state.config_by_id(*id)) {
            namespaces.insert(entry.key.namespace_id());
            add_to_archive(&mut writer, &entry)?;
        }
        if let Some(namespace) = namespaces.first().filter(|_| namespaces.len() == 1) {
            writer.set_namespace(namespace)?;
        }
        writer.finish()
    }

    /// Publishes the configs of a file.
    ///
    /// # Errors
    /// The namespace does not exist, or has environment-specific keys and is not the archive's. Or a transient error has
    /// stopped the import. Errors for individual configs are part of the result.
    pub async fn import(&self, archive: Archive, target: &ImportTarget) -> Result<TransferResult> {
        self.namespaces.get(target.namespace.as_public_str())?;
        if let Some(source) = archive.namespace() {
            let keys = self.environment_keys(&target.namespace)?;
            check_verbatim_copy(source, &target.namespace, !keys.is_empty()).map_err(Error::Invalid)?;
        }
        let (archive, held_back) = self.hold_back_from_archive(archive, &target.namespace).await?;
        let target = &self.begin_transfer(held_back.exclude_from(target)).await?;
        let configs = archive.configs();
        let names: Vec<_> = configs.iter().map(|(_, about)| about).collect();
        let mut result = TransferResult {
            unrecognized: archive.unrecognized_entries().to_vec(),
            ..TransferResult::default()
        };
        let end = self.count_configs_to_write(&names, target, &mut result);
        let bytes_max = self.settings.content_bytes_max;
        let mut archive = archive;
        let mut begin = 0;
        while begin < end {
            // Contents are unpacked on a blocking thread.
            let unpacking = run_blocking(move || {
                let mut configs = (begin..end).map(|position| archive.read_config(position, bytes_max));
                let batch = next_batch(&mut configs, |read| {
                    read.as_ref().map_or(0, |(_, content)| content.len())
                });
                (archive, batch)
            });
            let batch;
            (archive, batch) = unpacking.await?;

            let batch_names = names.iter().skip(begin);
            begin += batch.len();
            let batch = batch_names
                .zip(batch)
                .map(|(about, item)| (*about, item.map(|item| (item, None))));
            let batch: Vec<_> = batch.collect();
            self.write_batch(batch.into_iter(), target, &mut result).await?;
        }
        held_back.explain(&mut result);
        self.open_proposal_if_requested(result, target).await
    }

    /// Copies configs to a namespace, optionally with a different group and Data ID. They get the same content as in a
    /// [promotion](super::promotion), and fail where that would hold them back.
    ///
    /// # Errors
    /// Same as [`Configs::import`].
    pub async fn clone_configs(
        &self,
        wanted: &[(ConfigId, Option<String>, Option<String>)],
        target: &ImportTarget,
    ) -> Result<TransferResult> {
        self.namespaces.get(target.namespace.as_public_str())?;
        let mut items = Vec::new();
        let mut origins = Vec::new();
        for (id, group, data_id) in wanted {
            let Some(entry) = self.state.config_by_id(*id) else {
                continue;
            };
            self.releases
                .check_permission(&target.caller, Resource::config(&entry.key), Action::Read)?;
            origins.push(entry.key.namespace_id());
            let mut about = archive_metadata(&entry);
            let given = |text: &Option<String>| text.clone().filter(|text| !text.trim().is_empty());
            about.group = given(group).unwrap_or(about.group);
            about.data_id = given(data_id).unwrap_or(about.data_id);
            about.clears_app_name = false;
            items.push((about, entry));
        }
        let copies = items.iter().zip(&origins).map(|((about, entry), origin)| {
            (about, relocated_content(about, entry, &target.namespace), origin)
        });
        let held_back = self.hold_back_from_clone(copies, &target.namespace);
        let target = &self.begin_transfer(held_back.exclude_from(target)).await?;
        let sources = BTreeSet::from_iter(origins);
        let names: Vec<_> = items.iter().map(|(about, _)| about).collect();
        let mut not_copied = self.inheritance.own_configs_warnings(&sources);
        not_copied.extend(self.describe_uncloned_resources(sources).await?);
        let mut result = TransferResult {
            not_copied,
            ..TransferResult::default()
        };
        let end = self.count_configs_to_write(&names, target, &mut result);
        let mut remaining = items.iter().take(end);
        while remaining.len() > 0 {
            let mut batch = Vec::new();
            for (about, entry) in next_batch(&mut remaining, |(_, entry)| entry.content.len()) {
                let content = relocated_content(about, entry, &target.namespace).into_owned();
                let kind = ApplicationData::of(entry.key.group(), entry.key.data_id(), &entry.attributes);
                let original = (kind != Some(ApplicationData::AiEntry)).then(|| Arc::clone(entry));
                let mut copy = about.clone();
                // As in Nacos, the tags of an existing config stay.
                if let Some(existing) = self.state.get(&target_key(about, target)) {
                    copy.attributes.tags.clone_from(&existing.attributes.tags);
                }
                batch.push((about, Ok(((copy, content), original))));
            }
            self.write_batch(batch.into_iter(), target, &mut result).await?;
        }
        held_back.explain(&mut result);
        self.open_proposal_if_requested(result, target).await
    }

    async fn begin_transfer(&self, target: ImportTarget) -> Result<ImportTarget> {
        Ok(ImportTarget {
            caller: self.log.begin_import(&target.caller).await?,
            ..target
        })
    }

    async fn describe_uncloned_resources(&self, sources: BTreeSet<NamespaceId>) -> Result<Vec<String>> {
        let namespaces = self.namespaces.clone();
        let counted = engine::blocking::spawn_blocking(move || {
            let mut named = BTreeSet::new();
            for source in sources {
                let counts = namespaces.resource_counts(&source)?;
                let found = CopyOperation::Clone
                    .skipped_kinds()
                    .filter(|(kind, _)| counts.get(kind) > Some(&0));
                named.extend(found.map(|(kind, reason)| format!("{}: {reason}", kind.name())));
            }
            Ok(named.into_iter().collect())
        });
        counted
            .await
            .map_err(|error| Error::Internal(error.to_string()))?
    }

    /// Opens a proposal for the imported configs, if the caller requested one.
    async fn open_proposal_if_requested(
        &self,
        mut result: TransferResult,
        target: &ImportTarget,
    ) -> Result<TransferResult> {
        let caller = &target.caller;
        let proposed = std::mem::take(&mut result.proposed);
        result.released = self.releases.execute(caller, proposed).await?;
        Ok(result)
    }

    /// Number of configs to write: all, unless the policy is to stop at the first existing config.
    fn count_configs_to_write(
        &self,
        names: &[&ConfigDescriptor],
        target: &ImportTarget,
        result: &mut TransferResult,
    ) -> usize {
        let exists = |config: &&ConfigDescriptor| {
            !target.excludes(config) && self.state.get(&target_key(config, target)).is_some()
        };
        if target.policy != ImportConflictPolicy::Abort {
            return names.len();
        }
        let Some(first) = names.iter().position(exists) else {
            return names.len();
        };
        let mut rest = names.iter().skip(first).map(|about| import_item(about, None));
        result.failed.extend(rest.next());
        result.skipped.extend(rest);
        first
    }

    async fn write_batch<'a>(
        &self,
        some: impl Iterator<Item = (&'a ConfigDescriptor, std::result::Result<IncomingConfig, String>)>,
        target: &ImportTarget,
        result: &mut TransferResult,
    ) -> Result<()> {
        let written = some.map(|(about, item)| async move {
            let came = match item {
                Ok(item) => self.import_one_config(item, target).await,
                Err(reason) => ItemOutcome::Refused(Error::Invalid(reason)),
            };
            (about, came)
        });
        let mut interruption = None;
        for (about, came) in join_all(written).await {
            match came {
                ItemOutcome::Written(warning) => {
                    result.written += 1;
                    result
                        .warned
                        .extend(warning.map(|warning| import_item(about, Some(warning))));
                }
                ItemOutcome::Planned(what, warning) => {
                    result.written += 1;
                    result.planned.push(import_item(about, Some(what.to_owned())));
                    result
                        .warned
                        .extend(warning.map(|warning| import_item(about, Some(warning))));
                }
                ItemOutcome::Proposed(publication) => {
                    result
                        .planned
                        .push(import_item(about, Some("propose".to_owned())));
                    result.proposed.publish(publication);
                }
                ItemOutcome::Exists => result.skipped.push(import_item(about, None)),
                ItemOutcome::Refused(error) if error.is_transient() => interruption = Some(error),
                ItemOutcome::Refused(error) => result.failed.push(ImportItem {
                    reason: error.reason(),
                    ..import_item(about, Some(error.to_string()))
                }),
            }
        }
        match interruption {
            None => Ok(()),
            Some(error) if !target.caller.release_options.is_immediate() => Err(error),
            Some(error) => Err(Error::ImportInterrupted(format!(
                "stopped after writing {} configs; repeat the request with the policy SKIP or OVERWRITE: {error}",
                result.written
            ))),
        }
    }

    async fn import_one_config(
        &self,
        ((mut about, mut content), original): IncomingConfig,
        target: &ImportTarget,
    ) -> ItemOutcome {
        let key = target_key(&about, target);
        let old = self.state.get(&key);
        if let Some(old) = &old {
            about.keep_omitted_attributes(&old.attributes);
        }
        restore_agent_tag(&mut about, &content);
        let overwrites = target.policy == ImportConflictPolicy::Overwrite;
        if target.excludes(&about) || !overwrites && old.is_some() {
            return ItemOutcome::Exists;
        }
        if !overwrites && self.differs_from_inherited(&key, content.as_bytes()) {
            if target.policy == ImportConflictPolicy::Skip {
                return ItemOutcome::Exists;
            }
            return ItemOutcome::Refused(Error::Conflict(
                "the namespace inherits this config with other content: use the policy OVERWRITE to override it"
                    .to_owned(),
            ));
        }

        let routing = &target.caller.release_options;
        // The content of a clone depends on the version that it replaces.
        let is_unconditional = overwrites && original.is_none() && routing.proposal.is_none();
        if let Some(original) = original {
            let confirmed = Arc::clone(&target.confirmed_keys);
            let cloned = self.cloned_content(original, key.clone(), old.clone(), confirmed);
            content = match cloned.await {
                Ok(cloned) => cloned,
                Err(error) => return ItemOutcome::Refused(error),
            };
        }
        let content =
            mcp::relocate_config_content(&about.group, &content, None, &target.namespace).unwrap_or(content);
        let what = match &old {
            None => "create",
            Some(old) if *old.content == *content.as_bytes() && *old.attributes == about.attributes => {
                "same content"
            }
            Some(_) => "overwrite",
        };
        let write = ConfigWrite {
            expected: match &old {
                _ if is_unconditional => BatchStepPrecondition::Any,
                Some(old) => BatchStepPrecondition::Content(old.md5),
                None => BatchStepPrecondition::Absent,
            },
            source_user: &target.source_user,
            ..ConfigWrite::new(&key, content.into(), &about.attributes)
        };
        let publication = match self.prepare_write(write, &target.caller) {
            Ok(publication) => publication,
            Err(error) => return ItemOutcome::Refused(error),
        };
        if routing.proposal.is_some() {
            return ItemOutcome::Proposed(publication);
        }
        match retry_if_unwritten(|| self.publish(publication.clone(), &target.caller)).await {
            Ok(warning) if routing.is_dry_run => ItemOutcome::Planned(what, warning),
            Ok(warning) => ItemOutcome::Written(warning),
            Err(Error::CasMismatch) if !overwrites => ItemOutcome::Exists,
            Err(error) => ItemOutcome::Refused(error),
        }
    }
}

/// Takes the configs that are written concurrently: at least one, unless there are none.
fn next_batch<T>(configs: &mut impl Iterator<Item = T>, content_bytes: impl Fn(&T) -> usize) -> Vec<T> {
    let mut batch = Vec::new();
    let mut bytes = 0;
    while batch.len() < WRITE_CONCURRENCY
        && bytes < WRITE_BATCH_BYTES
        && let Some(config) = configs.next()
    {
        bytes += content_bytes(&config);
        batch.push(config);
    }
    batch
}

/// The content of a config for its copy `about` in the namespace `target`.
fn relocated_content<'a>(about: &ConfigDescriptor, entry: &'a Entry, target: &NamespaceId) -> Cow<'a, str> {
    let content = entry.text();
    let source = entry.key.namespace_id();
    let relocated = mcp::relocate_config_content(&about.group, &content, Some(&source), target);
    relocated.map_or(content, Cow::Owned)
}

/// Adds a config to an archive. A config whose group or Data ID denotes a directory is skipped, because it would be
/// extracted outside the target directory.
fn add_to_archive(writer: &mut Writer<impl Write>, entry: &Entry) -> io::Result<()> {
    let is_folder = [entry.key.group(), entry.key.data_id()].map(reserved_names::is_dot_segment);
    if is_folder.contains(&true) {
        return Ok(());
    }
    writer.add(&archive_metadata(entry), &entry.content)
}

fn archive_metadata(entry: &Entry) -> ConfigDescriptor {
    let attributes = entry.attributes.as_ref().clone();
    ConfigDescriptor::for_export(entry.key.group(), entry.key.data_id(), attributes)
}

fn target_key(about: &ConfigDescriptor, target: &ImportTarget) -> ConfigKey {
    ConfigKey::new(&target.namespace, &about.group, &about.data_id)
}

fn import_item(about: &ConfigDescriptor, message: Option<String>) -> ImportItem {
    ImportItem {
        data_id: about.data_id.clone(),
        group: about.group.clone(),
        message,
        reason: None,
    }
}
