//! Imports zip files and clones configs, for the routes of Nacos.
//!
//! Each imported config is a single-step release, and all of them share one release ID. As a proposal, they form one
//! release. A config that must not be overwritten is published on the condition that none exists, so a config that a
//! client publishes concurrently is never lost.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use futures_util::future::join_all;
use serde::Serialize;

use super::copies::{CopyPreview, PlannedCopy, TargetReader, hold_error, plan_copy};
use super::export::archive_metadata;
use super::{ConfigWrite, Configs};
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::base::retry::retry_if_unwritten;
use crate::release::{Release, ReleaseResult, ValidatedPublish};
use domain::access::{Action, Resource};
use domain::ai::entries::restore_agent_tag;
use domain::ai::mcp;
use domain::api::promotion::{PromotionAction, PromotionReason, Selection};
use domain::archive::{Archive, ConfigDescriptor};
use domain::config::batch::BatchStepPrecondition;
use domain::config::{ConfigId, Entry};
use domain::kinds::CopyOperation;
use domain::model::{Attributes, ConfigKey, Md5, NamespaceId, Reason};
use engine::error::{Error, Result};
use planner::{Confirmations, Copier, Incoming, Options, Version, plan_config};

/// Number of configs that are written concurrently.
const WRITE_CONCURRENCY: usize = 64;

/// Size of the contents, in bytes, at which no more configs are added to those that are written concurrently.
const WRITE_BATCH_BYTES: usize = 4 << 20;

/// Size of the diffs, in bytes, at which no more are added to the result of a dry run.
const RESULT_DIFF_BYTES: usize = 8 << 20;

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
    /// The environment-specific keys about which the user has decided.
    pub confirmations: Arc<Confirmations>,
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

    fn options(&self, copier: Copier) -> Options {
        Options {
            copier,
            only_new: self.policy != ImportConflictPolicy::Overwrite,
            confirmations: vec![Arc::clone(&self.confirmations)],
        }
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
    /// In a dry run, the diff of the content, if the user may read the config. Long diffs are shortened, and a response
    /// has at most 8 MiB of them.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub diff: String,
    /// In a dry run, the attributes of an existing config that change, if the user may read it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changed_attributes: Vec<&'static str>,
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
    /// Size of the diffs in `planned`.
    diff_bytes: usize,
}

impl TransferResult {
    fn add_planned(&mut self, about: &ConfigDescriptor, what: &str, preview: CopyPreview) {
        let mut item = import_item(about, Some(what.to_owned()));
        if self.diff_bytes < RESULT_DIFF_BYTES {
            self.diff_bytes += preview.diff.len();
            item.diff = preview.diff;
        }
        item.changed_attributes = preview.attributes;
        self.planned.push(item);
    }
}

/// A config to write, or why it cannot be read.
type ReadConfig = std::result::Result<Incoming, String>;

/// Import result for one config.
enum ItemOutcome {
    /// Written, with an optional syntax warning.
    Written(Option<String>),
    Planned {
        what: &'static str,
        preview: CopyPreview,
        warning: Option<String>,
    },
    /// The config will be added to the proposal instead of being written.
    Proposed(ValidatedPublish, CopyPreview),
    /// With the reason, unless the config exists or is excluded.
    Skipped(Option<String>),
    Refused(Error),
}

impl Configs {
    /// Publishes the configs of a file.
    ///
    /// # Errors
    /// The namespace does not exist, or a transient error has stopped the import. Errors for individual configs are part
    /// of the result.
    pub async fn import(&self, archive: Archive, target: &ImportTarget) -> Result<TransferResult> {
        self.namespaces.get(target.namespace.as_public_str())?;
        let source = archive.namespace().cloned();
        let (archive, held_back) = self.hold_back_from_archive(archive, &target.namespace).await?;
        let target = &self.begin_transfer(held_back.exclude_from(target)).await?;
        let configs = archive.configs();
        let names: Vec<_> = configs.iter().map(|(_, about)| about).collect();
        let mut result = TransferResult {
            unrecognized: archive.unrecognized_entries().to_vec(),
            ..TransferResult::default()
        };
        let options = target.options(Copier::ZipImport);
        let without_contents = names
            .iter()
            .map(|about| (*about, archived_config(source.clone(), about, String::new())));
        let end = self.count_configs_to_write(without_contents, target, &options, &mut result)?;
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
            let batch = batch_names.zip(batch).map(|(listed, read)| {
                let read = read.map(|(about, content)| archived_config(source.clone(), &about, content));
                (*listed, read)
            });
            self.write_batch(batch.collect(), target, &options, &mut result)
                .await?;
        }
        held_back.explain(&mut result);
        self.open_proposal_if_requested(result, target).await
    }

    /// Copies configs to a namespace, optionally with a different group and Data ID.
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
        let mut not_copied = self.inheritance.own_configs_warnings(&sources);
        not_copied.extend(self.describe_uncloned_resources(sources).await?);
        let mut result = TransferResult {
            not_copied,
            ..TransferResult::default()
        };
        let options = target.options(Copier::NacosClone);
        let incoming = items
            .iter()
            .map(|(about, entry)| (about, cloned_config(about, entry, &target.namespace)));
        let end = self.count_configs_to_write(incoming.clone(), target, &options, &mut result)?;
        let mut remaining = incoming.take(end).map(|(about, incoming)| (about, Ok(incoming)));
        while remaining.len() > 0 {
            let batch = next_batch(&mut remaining, |(_, incoming): &(_, ReadConfig)| {
                incoming
                    .as_ref()
                    .map_or(0, |incoming| incoming.version.content.len())
            });
            self.write_batch(batch, target, &options, &mut result).await?;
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
    fn count_configs_to_write<'a>(
        &self,
        mut configs: impl ExactSizeIterator<Item = (&'a ConfigDescriptor, Incoming)>,
        target: &ImportTarget,
        options: &Options,
        result: &mut TransferResult,
    ) -> Result<usize> {
        let count = configs.len();
        if target.policy != ImportConflictPolicy::Abort {
            return Ok(count);
        }

        let mut targets = TargetReader::new(self, &target.caller, options.copier);
        while let Some((about, incoming)) = configs.next() {
            let key = target_key(about, target);
            if target.excludes(about) || self.state.get(&key).is_none() {
                continue;
            }
            // A config that is skipped for another reason stops nothing.
            let plan = plan_config(&incoming, &targets.read(&incoming, key)?, options);
            if plan.item.reason == Some(PromotionReason::Exists) {
                let first = count - configs.len() - 1;
                result.failed.push(import_item(about, None));
                result
                    .skipped
                    .extend(configs.map(|(about, _)| import_item(about, None)));
                return Ok(first);
            }
        }
        Ok(count)
    }

    async fn write_batch(
        &self,
        batch: Vec<(&ConfigDescriptor, ReadConfig)>,
        target: &ImportTarget,
        options: &Options,
        result: &mut TransferResult,
    ) -> Result<()> {
        let written = batch.into_iter().map(|(about, read)| async move {
            let outcome = match read {
                Ok(incoming) => self.import_one_config(about, incoming, target, options).await,
                Err(reason) => Err(Error::Invalid(reason)),
            };
            (about, outcome.unwrap_or_else(ItemOutcome::Refused))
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
                ItemOutcome::Planned {
                    what,
                    preview,
                    warning,
                } => {
                    result.written += 1;
                    result.add_planned(about, what, preview);
                    result
                        .warned
                        .extend(warning.map(|warning| import_item(about, Some(warning))));
                }
                ItemOutcome::Proposed(publication, preview) => {
                    result.add_planned(about, "propose", preview);
                    result.proposed.publish(publication);
                }
                ItemOutcome::Skipped(reason) => result.skipped.push(import_item(about, reason)),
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

    /// `about` has the name of the copy.
    async fn import_one_config(
        &self,
        about: &ConfigDescriptor,
        incoming: Incoming,
        target: &ImportTarget,
        options: &Options,
    ) -> Result<ItemOutcome> {
        if target.excludes(about) {
            return Ok(ItemOutcome::Skipped(None));
        }
        let planned = plan_copy(self, &target.caller, incoming, target_key(about, target), options).await?;
        let Some(result) = &planned.plan.result else {
            return outcome_without_write(&planned, target);
        };

        let text = result.text();
        let relocated = mcp::relocate_config_content(&about.group, &text, None, &target.namespace);
        let content = relocated.map_or(text, Cow::Owned);
        let mut copy = ConfigDescriptor::for_export(
            &about.group,
            &about.data_id,
            Attributes::clone(&result.attributes),
        );
        restore_agent_tag(&mut copy, &content);

        let routing = &target.caller.release_options;
        let has_marks = !planned.target.marks.is_empty();
        // Otherwise, the plan depends on the version that it replaces.
        let is_unconditional = options.copier == Copier::ZipImport
            && !options.only_new
            && !has_marks
            && routing.proposal.is_none();
        let write = ConfigWrite {
            expected: match &planned.target.stored {
                _ if is_unconditional => BatchStepPrecondition::Any,
                Some(stored) => BatchStepPrecondition::Content(Md5::of(&stored.content)),
                None => BatchStepPrecondition::Absent,
            },
            source_user: &target.source_user,
            ..ConfigWrite::new(&planned.target.key, content, &copy.attributes)
        };
        let publication = self.prepare_write(write, &target.caller)?;
        if routing.proposal.is_some() {
            return Ok(ItemOutcome::Proposed(publication, planned.preview));
        }

        match retry_if_unwritten(|| self.publish(publication.clone(), &target.caller)).await {
            Ok(warning) if routing.is_dry_run => Ok(ItemOutcome::Planned {
                what: match planned.plan.item.action {
                    PromotionAction::Create => "create",
                    PromotionAction::Unchanged => "same content",
                    _ => "overwrite",
                },
                preview: planned.preview,
                warning,
            }),
            Err(Error::CasMismatch) if options.only_new => Ok(ItemOutcome::Skipped(None)),
            written => written.map(ItemOutcome::Written),
        }
    }
}

/// Reports a config that the plan skips or holds back, as the routes of Nacos do.
fn outcome_without_write(planned: &PlannedCopy, target: &ImportTarget) -> Result<ItemOutcome> {
    let item = &planned.plan.item;
    if item.action == PromotionAction::Hold {
        return Err(hold_error(item, &target.namespace));
    }
    if item.reason != Some(PromotionReason::Exists) {
        return Ok(ItemOutcome::Skipped(Some(
            item.explain(target.namespace.as_public_str()),
        )));
    }
    if target.policy == ImportConflictPolicy::Abort && planned.target.stored.is_none() {
        return Err(Error::Conflict(
            "the namespace inherits this config with other content: use the policy OVERWRITE to override it"
                .to_owned(),
        ));
    }
    Ok(ItemOutcome::Skipped(None))
}

fn archived_config(namespace: Option<NamespaceId>, about: &ConfigDescriptor, content: String) -> Incoming {
    Incoming {
        namespace,
        group: about.group.clone(),
        data_id: about.data_id.clone(),
        version: Version::new(content, about.attributes.clone()),
        cleared: about.cleared_attributes(),
        selection: Selection::All,
    }
}

/// The stored config `entry`, for its copy `about` in the namespace `target`.
fn cloned_config(about: &ConfigDescriptor, entry: &Entry, target: &NamespaceId) -> Incoming {
    let mut version = Version::from(entry);
    if let Cow::Owned(relocated) = relocated_content(about, entry, target) {
        version.content = relocated.into();
    }
    Incoming {
        cleared: about.cleared_attributes(),
        ..Incoming::new(&entry.key, version, Selection::Name)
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

fn target_key(about: &ConfigDescriptor, target: &ImportTarget) -> ConfigKey {
    ConfigKey::new(&target.namespace, &about.group, &about.data_id)
}

fn import_item(about: &ConfigDescriptor, message: Option<String>) -> ImportItem {
    ImportItem {
        data_id: about.data_id.clone(),
        group: about.group.clone(),
        message,
        reason: None,
        diff: String::new(),
        changed_attributes: Vec::new(),
    }
}
