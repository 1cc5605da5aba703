//! Ends a link after copying the inherited configs into the child, so that its applications lose none.

use std::sync::Arc;

use crate::access::AccessDenied;
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::config::ConfigWrite;
use crate::config::copies::TargetReader;
use crate::namespace::settings::SettingsChange;
use crate::release::{Origin, Release, config_display_name};
use crate::service_layer::Services;
use domain::api::links::{LinkChange, SourceChanges};
use domain::api::promotion::{PromotionReason, Selection};
use domain::config::Query;
use domain::config::batch::BatchStepPrecondition;
use domain::model::NamespaceId;
use engine::error::{Error, Result};
use planner::{Copier, Incoming, plan_config};

impl Services {
    /// Copies the configs that a namespace inherits into it, and then ends its link. If the copy fails, the link stays.
    ///
    /// # Errors
    /// Same as [`Services::change_link`]; or a config has a gray release, or refers to a secret that the child does not
    /// have.
    pub async fn end_link_with_copy(
        self: &Arc<Self>,
        caller: &Caller,
        id: &NamespaceId,
    ) -> Result<LinkChange> {
        let mut change = self.plan_link(caller, id, None, None).await?;
        self.check_no_inherited_gray_release(id)?;

        let services = Arc::clone(self);
        let author = caller.clone();
        let child = id.clone();
        let copy = run_blocking(move || services.plan_copy(&author, &child)).await??;
        let parts = copy.release.into_parts();
        let released = self.configs.releases.execute_parts(caller, parts).await?;
        change.configs = SourceChanges::default();
        change.copied = copy.count;
        change.warnings.extend(copy.warnings);
        change.warnings.extend(released.warnings);

        if !change.is_dry_run {
            self.copy_inherited_marks(caller, id).await?;
            self.namespaces.set_link(id, None, caller).await?;
        }
        Ok(change)
    }

    /// The copies keep the environment-specific keys that the ancestors have marked.
    async fn copy_inherited_marks(&self, caller: &Caller, id: &NamespaceId) -> Result<()> {
        let links = self.namespaces.state.namespace_links();
        let allowed = self.configs.marked_keys(links.ancestors(id.as_str()).cloned())?;
        if allowed.is_empty() {
            return Ok(());
        }
        let change = SettingsChange {
            allowed,
            is_forced: true,
            ..SettingsChange::default()
        };
        self.change_namespace_settings(caller, id, &change).await
    }

    /// A copy of the stable version would silently end such a release for the clients of the child.
    fn check_no_inherited_gray_release(&self, id: &NamespaceId) -> Result<()> {
        let state = &self.namespaces.state;
        for key in state.keys_with_gray_versions() {
            let receivers = state.config_receivers(&key).receivers;
            let mut inheriting = receivers.iter().filter(|receiver| receiver.is_inherited);
            if inheriting.any(|receiver| receiver.key.namespace() == id.as_str()) {
                return Err(Error::Conflict(format!(
                    "{} has a gray release in namespace {}, which cannot be copied: finish or stop it first",
                    config_display_name(&key),
                    key.public_namespace()
                )));
            }
        }
        Ok(())
    }

    /// Builds the release that copies the inherited configs. Blocks the thread.
    fn plan_copy(&self, caller: &Caller, id: &NamespaceId) -> Result<PlannedCopy> {
        let state = &self.namespaces.state;
        let inherited = state.inherited_configs(&state.namespace_links(), &Query::all(id.clone()));
        let mut copy = PlannedCopy {
            release: Release::default().with_origin(Origin::EndOfLink),
            count: inherited.len(),
            warnings: Vec::new(),
        };
        let mut targets = TargetReader::new(&self.configs, caller, Copier::EndOfLink);
        for (key, entry) in &inherited {
            let incoming = Incoming::new(&entry.key, entry.as_ref().into(), Selection::All);
            let target = targets.read(&incoming, key.clone())?;
            let plan = plan_config(&incoming, &target, &Copier::EndOfLink.into());
            if plan.item.reason == Some(PromotionReason::NoSecretAccess) {
                return Err(AccessDenied::NoSecretWritePermission.into());
            }
            // Without the link, the applications of the child would lose a config that is left out.
            let Some(result) = plan.result else {
                let reason = plan.item.explain(id.as_public_str());
                return Err(Error::Invalid(format!("{}: {reason}", config_display_name(key))));
            };

            let uses_secrets = result.uses_secrets();
            let message = format!("copied from namespace {}", entry.key.public_namespace());
            let write = ConfigWrite {
                expected: BatchStepPrecondition::Absent,
                message: &message,
                ..ConfigWrite::new(key, result.text(), &result.attributes)
            };
            let mut publish = self.configs.prepare_write(write, caller)?;
            if uses_secrets {
                copy.warnings.push(format!(
                    "{}: the copy uses the secrets of {id}, so applications get their values, and need read permission \
                     for them",
                    config_display_name(key)
                ));
            } else {
                publish = publish.with_secrets(Vec::new());
            }
            copy.release.publish(publish);
        }
        Ok(copy)
    }
}

struct PlannedCopy {
    release: Release,
    /// Number of configs in the release.
    count: usize,
    warnings: Vec<String>,
}
