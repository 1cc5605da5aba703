//! Imports prompts and skills, version by version. They have no sync base, so the audit log tells a repeated import which
//! of them it must not overwrite.

use std::ops::ControlFlow;

use super::ai_entries::kept;
use super::{ImportOptions, ImportStep, Importer, ItemImportResult, Outcome};
use domain::ai::copy::ExportedAiVersion;
use domain::ai::prompts_and_skills::Key;
use domain::model::Md5;
use domain::state::{ReadError, Reader};
use engine::error::{AiRejection, Error, Result};
use rnacos_service::ai::skills::remote_version_key;
use rnacos_service::base::blocking::read_storage;
use rnacos_service::base::caller::Identity;

/// The reason in the audit row of an import. Stored rows have it, so it must not change.
const IMPORT_MARK: &str = "imported from another registry";

const CHANGED_HERE_REASON: &str = "the prompt or skill was changed in this cluster since it was copied; repeat any \
    change of the source here, or use --ignore-base --policy overwrite to replace it";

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
        if differences.as_deref() == Some("") {
            return Ok(Outcome::Equal.into());
        }
        let is_changed_here = self.is_resource_changed_here(&it, options).await?;
        if is_changed_here && differences.is_some() {
            return Ok(kept(CHANGED_HERE_REASON.to_owned()));
        }
        let outcome = match options.decide_step(differences) {
            ImportStep::Skip(done) => return Ok(done),
            ImportStep::Write(outcome) => outcome,
        };

        // The mark of an import says that the resource has no local change, so adding a version to a changed one sets none.
        let mut caller = options.caller.clone();
        if !is_changed_here {
            IMPORT_MARK.clone_into(&mut caller.release_options.reason);
        }
        match self
            .sync
            .resources
            .import_version(it, options.overwrites && !is_changed_here, &caller)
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

    async fn is_resource_changed_here(
        &self,
        copy: &ExportedAiVersion,
        options: &ImportOptions,
    ) -> Result<bool> {
        let key = remote_version_key(copy)?;
        if options.ignores_base || !self.sync.resources.exists(&key) {
            return Ok(false);
        }
        read_storage(&self.sync.follow.state, move |state| {
            is_changed_since_copy(state, &key)
        })
        .await
    }
}

/// Whether the audit log has a change of a prompt or skill after its latest import, or after the sync has created it.
/// Blocks the thread.
fn is_changed_since_copy(state: &Reader, key: &Key) -> std::result::Result<bool, ReadError> {
    let mut has_later_change = false;
    let mut is_changed = false;
    // Rows come newest first.
    state.for_each_audit_row(None, |_, row| {
        if !row.is_change_of(key) {
            return ControlFlow::Continue(());
        }
        if row.reason.ends_with(IMPORT_MARK) {
            is_changed = has_later_change;
            return ControlFlow::Break(());
        }
        // The sync only adds versions, so it does not discard an earlier change.
        if row.user == Identity::RegistrySync.name() && row.address.is_empty() {
            is_changed = has_later_change;
        } else {
            has_later_change = true;
        }
        ControlFlow::Continue(())
    })?;
    Ok(is_changed)
}
