//! Imports configs, with their history and gray versions.

use client::Attributes;
use migration::item::{
    Config, ConfigHistoryEntry, GrayVersionItem, ItemName, Operation, ReportedAttributes, is_import_message,
};

use super::{ImportOptions, ImportStep, ItemImportResult, Outcome};
use crate::follow::SyncDependencies;
use domain::api::promotion::{PromotionAction, PromotionReason, Selection};
use domain::config::batch::BatchStepPrecondition;
use domain::config::gray_base::{BaseUpdate, UNKNOWN_BASE};
use domain::config::{self, ImportedChange, RuleKind};
use domain::model::{self, ConfigKey, Md5, NamespaceId, OptionalAttribute, PageRequest};
use domain::state::IMPORTED_HISTORY_MAX;
use engine::error::Result;
use planner::{Copier, Incoming, Options, Version};
use rnacos_service::base::blocking::read_storage;
use rnacos_service::config::copies::{hold_error, plan_copy};
use rnacos_service::config::{ConfigWrite, NewGrayVersion, RawConfigName};
use rnacos_service::release::{Origin, Release, ValidatedPublish};

/// Number of recent history rows of a config that are searched for its last beta publish.
const SCANNED_CHANGES_MAX: usize = 100;

/// What an import does with a config.
struct PlannedStep {
    step: ImportStep,
    /// The version that the step is valid for, if that is not every version.
    expected: Option<BatchStepPrecondition>,
    /// Only in a dry run.
    diff: String,
}

impl From<ImportStep> for PlannedStep {
    fn from(step: ImportStep) -> PlannedStep {
        PlannedStep {
            step,
            expected: None,
            diff: String::new(),
        }
    }
}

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

pub(super) fn raw_name(it: &ItemName) -> RawConfigName<'_> {
    RawConfigName {
        namespace: Some(&it.namespace),
        group: Some(&it.group),
        data_id: Some(&it.name),
    }
}

impl SyncDependencies {
    /// MD5 of the config's content; `None` if there is no such config.
    pub(super) fn content_md5_hex(&self, it: &ItemName) -> Option<String> {
        let entry = self.configs.state.get(&raw_name(it).key().ok()?)?;
        Some(entry.md5.to_string())
    }

    /// Whether the beta version of a config was last published by an import.
    pub(super) async fn is_imported_beta(&self, key: &ConfigKey) -> Result<bool> {
        let key = key.clone();
        let page = PageRequest {
            number: 1,
            size: SCANNED_CHANGES_MAX,
        };
        let changes = read_storage(&self.configs.state, move |state| {
            state.history_without_contents(&key, page)
        })
        .await?;
        let is_beta = |selector: &config::VersionSelector| matches!(selector, config::VersionSelector::Gray { name, .. } if &**name == "beta");
        let newest = changes.items.into_iter().find(|change| is_beta(&change.version));
        Ok(newest.is_some_and(|change| is_import_message(&change.message)))
    }

    pub(super) async fn import_config(
        &self,
        mut it: Config,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let key = raw_name(&it.name).key()?;
        let here = self.configs.state.get(&key);
        let known = here.as_ref().map(|entry| Attributes::from(&*entry.attributes));
        // A source that does not provide descriptions must not delete the local ones.
        let wanted = match &known {
            Some(known) if it.reported != ReportedAttributes::All => {
                std::mem::take(&mut it.attributes).with_fallback(&known.without(&it.cleared))
            }
            _ => std::mem::take(&mut it.attributes),
        };
        let wanted = wanted.to_stored_attributes(&it.name.name);
        let here = here.map(|entry| entry.md5).zip(known);
        let differences = describe_differences(here, &it.content, &Attributes::from(&wanted));
        let planned = match options.registry {
            Some(_) => PlannedStep::from(options.decide_step(differences)),
            None => {
                self.plan_file_config(&it, &key, &wanted, differences, options)
                    .await?
            }
        };
        let outcome = match planned.step {
            ImportStep::Skip(done) => return Ok(done),
            ImportStep::Write(outcome) => outcome,
        };
        let mut notes = Vec::new();
        if outcome != Outcome::Created {
            // Do not import history for a config that already has a local history.
            it.history.clear();
        }
        let dropped = it.truncate_history(IMPORTED_HISTORY_MAX);
        if dropped > 0 {
            notes.push(format!(
                "skipped the oldest history versions ({dropped}): the history is too large"
            ));
        }
        let history = std::mem::take(&mut it.history);
        let write = ConfigWrite {
            expected: planned.expected.unwrap_or(precondition(outcome)),
            message: &options.message,
            ..ConfigWrite::new(&key, it.content.as_str().into(), &wanted)
        };
        let publication = self.configs.prepare_write(write, &options.caller)?;
        let earlier = history
            .into_iter()
            .map(|change| to_imported_change(change, &it.name.name));
        let publication = publication.with_history(earlier.collect());
        notes.extend(self.publish_imported(publication, options).await?);
        Ok(ItemImportResult {
            diff: planned.diff,
            ..ItemImportResult::new(outcome, notes.join("; "))
        })
    }

    /// Plans a config of a zip file or a directory, which may be from another namespace. `attributes` are those that it
    /// gets. `differences` describes how it differs from the stored one.
    async fn plan_file_config(
        &self,
        config: &Config,
        key: &ConfigKey,
        attributes: &model::Attributes,
        differences: Option<String>,
        import: &ImportOptions,
    ) -> Result<PlannedStep> {
        let incoming = Incoming {
            namespace: config.source_namespace.as_deref().map(NamespaceId::new),
            cleared: OptionalAttribute::ALL.to_vec(),
            ..Incoming::new(
                key,
                Version::new(config.content.clone(), attributes.clone()),
                Selection::All,
            )
        };
        let options = Options {
            copier: Copier::ZipImport,
            only_new: !import.overwrites,
            confirmations: vec![import.confirmations.clone()],
        };
        let planned = plan_copy(&self.configs, &import.caller, incoming, key.clone(), &options).await?;

        let item = &planned.plan.item;
        let step = match (item.action, item.reason) {
            (PromotionAction::Create, _) => ImportStep::Write(Outcome::Created),
            (PromotionAction::Update, _) => ImportStep::Write(Outcome::Changed),
            (PromotionAction::Unchanged, _) => ImportStep::Skip(Outcome::Equal.into()),
            (PromotionAction::Hold, _) => return Err(hold_error(item, &key.namespace_id())),
            (PromotionAction::Skip, Some(PromotionReason::Exists)) => ImportStep::Skip(match differences {
                Some(none) if none.is_empty() => Outcome::Equal.into(),
                Some(differences) => ItemImportResult::new(Outcome::Kept, differences),
                None => ItemImportResult::new(
                    Outcome::Kept,
                    "the namespace inherits this config with other content",
                ),
            }),
            (PromotionAction::Skip, _) => ImportStep::Skip(ItemImportResult {
                is_left_out: true,
                ..ItemImportResult::new(Outcome::Kept, item.explain(key.public_namespace()))
            }),
        };

        // The marked values were compared with the stored ones.
        let has_marks = !planned.target.marks.is_empty();
        let compared = planned.target.stored.filter(|_| has_marks);
        Ok(PlannedStep {
            step,
            expected: compared.map(|stored| BatchStepPrecondition::Content(Md5::of(&stored.content))),
            diff: planned.preview.diff,
        })
    }

    pub(super) async fn import_gray_version(
        &self,
        it: GrayVersionItem,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        let config = &it.config;
        let key = raw_name(&config.name).key()?;
        let here = self.configs.state.gray_version(&key, &it.gray_name);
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
        let has_new_content = here
            .as_ref()
            .is_none_or(|gray| gray.md5 != Md5::of(config.content.as_bytes()));
        let here = here.map(|gray| gray.md5).zip(known);
        let mut differences = describe_differences(here, &config.content, &Attributes::from(&wanted));
        if is_other_rule {
            differences = Some("the local copy differs: rule".to_owned());
        }
        let outcome = match options.decide_step(differences) {
            ImportStep::Skip(done) => return Ok(done),
            ImportStep::Write(outcome) => outcome,
        };
        let gray = NewGrayVersion {
            name: &it.gray_name,
            kind: &it.rule.kind,
            version: &it.rule.version,
            expression: &it.rule.expression,
            priority: it.rule.priority,
        };
        let write = ConfigWrite {
            version: gray.version_selector(),
            expected: precondition(outcome),
            message: &options.message,
            ..ConfigWrite::new(&key, config.content.as_str().into(), &wanted)
        };
        let mut publication = self.configs.prepare_write(write, &options.caller)?;
        // No source records which stable version the content was derived from, so it may be missing a hotfix.
        let has_unknown_base = has_new_content && self.configs.state.get(&key).is_some();
        if has_unknown_base {
            publication.publish.gray_base = BaseUpdate::Set(UNKNOWN_BASE);
        }
        let mut notes = self.publish_imported(publication, options).await?;
        if has_unknown_base {
            notes.push(
                "the base of this gray version is unknown: merge it with the stable version before you promote it"
                    .to_owned(),
            );
        }
        Ok(ItemImportResult::new(outcome, notes.join("; ")))
    }

    /// Returns the warnings of the release.
    async fn publish_imported(
        &self,
        write: ValidatedPublish,
        options: &ImportOptions,
    ) -> Result<Vec<String>> {
        let origin = match options.registry {
            Some(_) => Origin::RegistryImport,
            None => Origin::FileImport,
        };
        let release = Release::from(write).with_origin(origin);
        let result = self.configs.releases.execute(&options.caller, release).await?;
        Ok(result.warnings)
    }
}

fn precondition(outcome: Outcome) -> BatchStepPrecondition {
    match outcome {
        Outcome::Created => BatchStepPrecondition::Absent,
        _ => BatchStepPrecondition::Any,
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
