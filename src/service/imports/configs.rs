//! Imports configs, with their history and gray versions.

use std::collections::BTreeSet;
use std::sync::Arc;

use client::Attributes;
use migration::item::{Config, ConfigHistoryEntry, GrayVersionItem, Operation, is_import_message};

use super::{ImportOptions, ImportStep, ItemImportResult, Outcome};
use crate::service::base::error_mapping::table_read_error;
use crate::service::config::{Configs, NewGrayVersion, PublishRequest, RawConfigName};
use domain::config::{self, ImportedChange, RuleKind};
use domain::model::{ConfigKey, Md5, NamespaceId, PageRequest};
use domain::state::{Feature, IMPORTED_HISTORY_MAX};
use engine::error::{Error, Result};

/// A `casMd5` value that matches no content, so the config is written only if it does not exist.
const CREATE_ONLY_MD5: &str = "0";

/// Number of recent history rows of a config that are searched for its last beta publish.
const SCANNED_CHANGES_MAX: usize = 100;

/// Describes how an imported config differs from the local version; `None` if there is no local version.
fn describe_differences(
    here: Option<(Md5, Attributes)>,
    content: &str,
    wanted: &Attributes,
) -> Option<String> {
    let (md5, known) = here?;
    let text = (md5 != Md5::of(content.as_bytes())).then_some("text");
    let differences = text.into_iter().chain(wanted.differing_attribute_names(&known));
    let differences: Vec<_> = differences.collect();
    if differences.is_empty() {
        return Some(String::new());
    }
    Some(format!("the local copy differs: {}", differences.join(", ")))
}

fn config_name(config: &Config) -> RawConfigName<'_> {
    RawConfigName {
        namespace: Some(&config.name.namespace),
        group: Some(&config.name.group),
        data_id: Some(&config.name.name),
    }
}

impl Configs {
    /// MD5 of the config's content; `None` if there is no such config.
    pub(super) fn content_md5_hex(&self, it: &migration::item::ItemName) -> Option<String> {
        let name = RawConfigName {
            namespace: Some(&it.namespace),
            group: Some(&it.group),
            data_id: Some(&it.name),
        };
        let entry = self.state.get(&name.key().ok()?)?;
        Some(entry.md5.to_string())
    }

    /// The keys of all configs in these namespaces. Blocks the thread.
    pub(super) fn list_config_names(&self, namespaces: &BTreeSet<String>) -> Vec<migration::item::ItemName> {
        let mut names = Vec::new();
        for id in namespaces {
            self.state.for_each_key(&NamespaceId::new(id), |key| {
                names.push(migration::item::ItemName::new(id, key.group(), key.data_id()));
            });
        }
        names
    }

    /// Imports a config. A beta version from an earlier import counts as a difference if the source has stopped it.
    pub(super) async fn import_config(
        &self,
        it: Config,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let (key, has_no_beta) = (config_name(&it).key()?, it.has_no_beta);
        let done = self.import_stable_version(it, options).await?;
        let stopped = if has_no_beta {
            self.imported_beta(&key).await?
        } else {
            None
        };
        let Some(beta) = stopped else { return Ok(done) };
        let (outcome, reason) = if options.overwrites {
            options
                .write_unless_dry_run(Outcome::Changed, self.remove(key, beta, &options.caller))
                .await?;
            (
                Outcome::Changed,
                "the beta release is stopped to match the source registry",
            )
        } else {
            (
                Outcome::Kept,
                "the beta release was stopped in the source registry but is still active locally",
            )
        };
        let notes = [done.why.as_str(), reason]
            .into_iter()
            .filter(|note| !note.is_empty());
        Ok(ItemImportResult::new(
            outcome,
            notes.collect::<Vec<_>>().join("; "),
        ))
    }

    /// The beta version of a config, if it was last published by an import.
    async fn imported_beta(&self, key: &ConfigKey) -> Result<Option<config::VersionSelector>> {
        if self.beta_version(key).is_none() {
            return Ok(None);
        }
        let (state, key) = (Arc::clone(&self.state), key.clone());
        let page = PageRequest {
            number: 1,
            size: SCANNED_CHANGES_MAX,
        };
        let changes = tokio::task::spawn_blocking(move || state.history(&key, page)).await;
        let changes = changes
            .map_err(|error| Error::Internal(error.to_string()))?
            .map_err(table_read_error)?;
        let is_beta = |variant: &config::VersionSelector| matches!(variant, config::VersionSelector::Gray { name, .. } if &**name == "beta");
        let newest = changes.items.into_iter().find(|change| is_beta(&change.version));
        Ok(newest
            .filter(|change| is_import_message(&change.message))
            .map(|change| change.version))
    }

    async fn import_stable_version(
        &self,
        mut it: Config,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let key = config_name(&it).key()?;
        let here = self.state.get(&key);
        let known = here.as_ref().map(|entry| Attributes::from(&*entry.attributes));
        // A source that does not provide descriptions must not delete the local ones.
        let wanted = match &known {
            Some(known) => std::mem::take(&mut it.attributes).with_fallback(known),
            None => std::mem::take(&mut it.attributes),
        };
        let wanted = wanted.to_stored_attributes(&it.name.name);
        let here = here.map(|entry| entry.md5).zip(known);
        let differences = describe_differences(here, &it.content, &Attributes::from(&wanted));
        let outcome = match options.decide_step(differences) {
            ImportStep::Skip(done) => return Ok(done),
            ImportStep::Write(outcome) => outcome,
        };
        let mut notes = Vec::new();
        if outcome != Outcome::Created {
            // Do not import history for a config that already has a local history.
            it.history.clear();
        }
        let has_history = !it.history.is_empty();
        if has_history && !self.state.has_feature(Feature::ImportedHistory) {
            notes.push("skipped the config history: importing it requires feature level 3".to_owned());
            it.history.clear();
        }
        let dropped = it.truncate_history(IMPORTED_HISTORY_MAX);
        if has_history && dropped > 0 {
            notes.push(format!(
                "skipped the oldest history versions ({dropped}): the history is too large"
            ));
        }
        let history = std::mem::take(&mut it.history);
        let new = PublishRequest {
            cas_md5: (outcome == Outcome::Created).then_some(CREATE_ONLY_MD5),
            message: Some(&options.message),
            ..PublishRequest::with_attributes(config_name(&it), it.content.as_str().into(), &wanted)
        };
        let publication = self.prepare_publish(new, &options.caller)?;
        let earlier = history
            .into_iter()
            .map(|change| to_imported_change(change, &it.name.name));
        let publication = publication.with_history(earlier.collect()).mark_as_imported();
        notes.extend(self.publish(publication, &options.caller).await?);
        Ok(ItemImportResult::new(outcome, notes.join("; ")))
    }

    pub(super) async fn import_gray_version(
        &self,
        it: GrayVersionItem,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let config = &it.config;
        let key = config_name(config).key()?;
        let here = self.state.gray_version(&key, &it.variant);
        let is_other_rule = here.as_ref().is_some_and(|gray| {
            let rule = &gray.rule;
            rule.kind != RuleKind::from_name(&it.rule.kind)
                || *rule.expression != *it.rule.expression
                || rule.priority != it.rule.priority
        });
        let known = here.as_ref().map(|gray| Attributes::from(&*gray.attributes));
        let wanted = match &known {
            Some(known) => config.attributes.clone().with_fallback(known),
            None => config.attributes.clone(),
        };
        let wanted = wanted.to_stored_attributes(&config.name.name);
        let here = here.map(|gray| gray.md5).zip(known);
        let mut differences = describe_differences(here, &config.content, &Attributes::from(&wanted));
        if is_other_rule {
            differences = Some("the local copy differs: rule".to_owned());
        }
        let outcome = match options.decide_step(differences) {
            ImportStep::Skip(done) => return Ok(done),
            ImportStep::Write(outcome) => outcome,
        };
        let new = PublishRequest {
            cas_md5: (outcome == Outcome::Created).then_some(CREATE_ONLY_MD5),
            message: Some(&options.message),
            gray: Some(NewGrayVersion {
                name: &it.variant,
                kind: &it.rule.kind,
                version: &it.rule.version,
                expression: &it.rule.expression,
                priority: it.rule.priority,
            }),
            ..PublishRequest::with_attributes(config_name(config), config.content.as_str().into(), &wanted)
        };
        let publication = self.prepare_publish(new, &options.caller)?.mark_as_imported();
        let warning = self.publish(publication, &options.caller).await?;
        Ok(ItemImportResult::new(outcome, warning.unwrap_or_default()))
    }
}

fn to_imported_change(change: ConfigHistoryEntry, data_id: &str) -> ImportedChange {
    ImportedChange {
        operation: match change.operation {
            Operation::Insert => config::Operation::Insert,
            Operation::Update => config::Operation::Update,
            Operation::Delete => config::Operation::Delete,
        },
        content: change.content.into(),
        attributes: change.attributes.to_stored_attributes(data_id),
        at_ms: change.at_ms,
        user: change.user.into(),
        ip: change.ip.into(),
    }
}
