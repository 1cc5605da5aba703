//! Plans the configs of a zip file or a directory. Unlike a registry, a file may be from another namespace.

use migration::item::Config;

use super::{ImportOptions, ImportStep, ItemImportResult, Outcome};
use crate::follow::SyncDependencies;
use domain::api::promotion::{PromotionAction, PromotionReason, Selection};
use domain::config::batch::BatchStepPrecondition;
use domain::model::{Attributes, ConfigKey, Md5, NamespaceId, OptionalAttribute};
use engine::error::Result;
use planner::{Copier, Incoming, Options, Version};
use rnacos_service::config::copies::{hold_error, plan_copy};

/// What an import does with a config.
pub(super) struct PlannedStep {
    pub(super) step: ImportStep,
    /// The version that the step is valid for, if that is not every version.
    pub(super) expected: Option<BatchStepPrecondition>,
    /// Only in a dry run.
    pub(super) diff: String,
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

impl SyncDependencies {
    /// `attributes` are those that the config gets. `differences` describes how it differs from the stored one.
    pub(super) async fn plan_file_config(
        &self,
        config: &Config,
        key: &ConfigKey,
        attributes: &Attributes,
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
        let has_marks = planned.target.marks.names().next().is_some();
        let compared = planned.target.stored.filter(|_| has_marks);
        Ok(PlannedStep {
            step,
            expected: compared.map(|stored| BatchStepPrecondition::Content(Md5::of(&stored.content))),
            diff: planned.diff,
        })
    }
}
