//! Reverts a release: its changes to configs, gray versions and the AI registry.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::base::caller::Caller;
use super::config::undo::ConfigUndoPlan;
use super::release::Release;
use super::service_layer::Services;
use crate::base::blocking::run_blocking;
pub use domain::api::releases::UndoResult;
use domain::config::Rotation;
use domain::model::{ConfigKey, NamespaceId};
use engine::error::Result;

/// The releases to revert.
#[derive(Clone, Debug)]
pub enum UndoTarget {
    /// The releases with these IDs.
    Ids(BTreeSet<u64>),
    /// The latest release with this change message.
    Reason(String),
}

/// The releases and secret rotations that an undo must execute.
#[derive(Default)]
struct UndoPlan {
    /// The reverting release, split into one part for each log entry.
    release_parts: Vec<Release>,
    rotations: Vec<Rotation>,
    result: UndoResult,
}

impl Services {
    /// Reverts a release, in one namespace or in all, with the caller's release options. `None` if the
    /// history has no such release. Changes made below feature level 4 belong to no release.
    ///
    /// # Errors
    /// Same as [`Releases::execute`](super::release::Releases::execute). If an undo needs several log
    /// entries, the first ones may have been committed; it can be retried.
    pub async fn undo(
        self: &Arc<Self>,
        caller: &Caller,
        namespace: Option<NamespaceId>,
        target: UndoTarget,
    ) -> Result<Option<UndoResult>> {
        let releases = &self.configs.releases;
        self.configs.log.catch_up().await?;
        let services = Arc::clone(self);
        let planning_caller = caller.clone();
        let planning_task =
            run_blocking(move || services.plan_undo(&planning_caller, namespace.as_ref(), target));
        let UndoPlan {
            release_parts,
            rotations,
            mut result,
        } = planning_task.await??;
        let Some(oldest_id) = result.undoes.first().filter(|_| !result.changes.is_empty()) else {
            return Ok(None);
        };
        let mut caller = caller.clone();
        if caller.release_options.reason.is_empty() {
            caller.release_options.reason = format!("undo: release {oldest_id}");
        }
        result.entries = release_parts.len() + rotations.len();
        let authorship = self.configs.authorship(&caller);
        let mut rotation_warnings = Vec::new();
        for rotation in &rotations {
            Box::pin(releases.rotate(&caller.with_dry_run(), rotation, authorship.clone())).await?;
            rotation_warnings.push(releases.check_restored_secret_value(&caller, rotation).await?);
        }
        result
            .released
            .merge(releases.execute_parts(&caller, release_parts).await?);
        for (rotation, warnings) in rotations.iter().zip(rotation_warnings) {
            result.released.warnings.extend_from_slice(&warnings);
            caller.release_options.planning_warnings = warnings;
            result
                .released
                .merge(Box::pin(releases.rotate(&caller, rotation, authorship.clone())).await?);
        }
        Ok(Some(result))
    }

    fn plan_undo(
        &self,
        caller: &Caller,
        namespace: Option<&NamespaceId>,
        target: UndoTarget,
    ) -> Result<UndoPlan> {
        let ids = match target {
            UndoTarget::Ids(ids) => ids,
            UndoTarget::Reason(reason) => {
                let ai_releases = self.ai.resources.releases_with_reason(namespace, &reason)?;
                self.configs
                    .latest_releases_with_reason(caller, namespace, &reason, ai_releases)?
            }
        };
        // Changes made before release IDs existed have the ID 0.
        if ids.first().is_none_or(|oldest_id| *oldest_id == 0) {
            return Ok(UndoPlan::default());
        }
        let has_providers = |key: &ConfigKey| self.ai.has_providers(key);
        let ConfigUndoPlan {
            release,
            rotations,
            mut changes,
        } = self.configs.plan_undo(caller, namespace, &ids, has_providers)?;
        let mut release_parts = release.into_parts_for(&caller.release_options);
        for (change, release) in self.ai.resources.plan_undo(caller, namespace, &ids)? {
            changes.push(change);
            release_parts.extend(release);
        }
        let result = UndoResult {
            undoes: ids,
            changes,
            ..UndoResult::default()
        };
        Ok(UndoPlan {
            release_parts,
            rotations,
            result,
        })
    }
}
