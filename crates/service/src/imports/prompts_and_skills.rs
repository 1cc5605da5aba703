//! Imports prompts and skills, version by version.

use super::ai_entries::kept;
use super::{ImportOptions, ImportStep, Importer, ItemImportResult, Outcome};
use domain::ai::copy::ExportedAiVersion;
use domain::model::Md5;
use engine::error::{AiRejection, Error, Result};

impl Importer {
    pub(super) async fn import_resource(
        &self,
        it: ExportedAiVersion,
        options: &ImportOptions,
    ) -> Result<ItemImportResult> {
        if !options.ignores_base
            && let Some(reason) = self.sync.resources.reverted_withdrawal(&it)
        {
            return Ok(kept(reason));
        }
        let differences = self
            .sync
            .resources
            .differing_fields(&it, Some(Md5::of(&it.content)))?;
        let differences = differences.map(|all| {
            if all.is_empty() {
                String::new()
            } else {
                format!("the local copy differs: {}", all.join(", "))
            }
        });
        let outcome = match options.decide_step(differences) {
            ImportStep::Skip(done) => return Ok(done),
            ImportStep::Write(outcome) => outcome,
        };
        match self
            .sync
            .resources
            .import_version(it, options.overwrites, &options.caller)
            .await
        {
            // The prompt or skill already has another draft.
            Err(Error::Ai {
                refusal: AiRejection::Exists,
                text,
            }) => Ok(ItemImportResult::new(Outcome::Kept, text)),
            taken => taken.map(|_| outcome.into()),
        }
    }
}
