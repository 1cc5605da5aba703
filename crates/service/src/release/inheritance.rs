//! Checks and warns of the effects that a release has through the links between namespaces.

use std::collections::BTreeSet;

use super::{Release, Releases, config_display_name};
use crate::base::caller::Caller;
use crate::peer_queries::SecretListenerPermissionQuery;
use domain::config::batch::{BatchStep, BatchStepOperation};
use domain::model::ConfigKey;
use engine::error::Result;

/// Maximum number of namespaces that a warning names. Additional ones are only counted.
const NAMED_NAMESPACES_MAX: usize = 10;

impl Releases {
    /// Rejects the deletion of an override if its listeners may not read the secrets of the config that they would
    /// inherit. They would get no more changes, and fail at their next start.
    pub(super) async fn check_ended_overrides(
        &self,
        caller: &Caller,
        release: &Release,
        warnings: &mut Vec<String>,
    ) -> Result<()> {
        if caller.release_options.is_forced {
            return Ok(());
        }
        for step in &release.steps {
            let key = step.key();
            let is_deletion =
                matches!(step.change, BatchStepOperation::Remove(_)) && step.gray_name().is_none();
            if !is_deletion || self.state.get(key).is_none() {
                continue;
            }
            let Some(inherited) = self.state.inherited_stable_version(key) else {
                continue;
            };
            if !inherited.attributes.secret_versions.is_empty() {
                let check = SecretListenerPermissionQuery::for_end_of_override(key, &inherited);
                self.resolver.check_listeners(check, warnings).await?;
            }
        }
        Ok(())
    }

    /// The warnings about overrides and shared configs.
    pub(super) fn inheritance_warnings(&self, caller: &Caller, release: &Release) -> Vec<String> {
        if !release.origin.checks().warns_about_inheritance {
            return Vec::new();
        }
        let mut warnings = Vec::new();
        for step in &release.steps {
            let key = step.key();
            let found = match &step.change {
                BatchStepOperation::Publish(_) => {
                    [self.new_override_warning(step), self.overrides_warning(key)]
                }
                BatchStepOperation::Remove(_) if step.gray_name().is_none() => [
                    self.removal_in_child_warning(key),
                    self.removal_in_parent_warning(key),
                ],
                BatchStepOperation::Remove(_) => continue,
            };
            let name = config_display_name(key);
            warnings.extend(found.into_iter().flatten().map(|text| format!("{name}: {text}")));
        }
        warnings.dedup();

        // A shared config is meant to reach the children, so only those who still decide about a change are told.
        let options = &caller.release_options;
        if options.is_dry_run || options.proposal.is_some() {
            warnings.extend(self.receivers_warning(release));
        }
        warnings
    }

    /// Names the receivers of all changes except deletions, which have a warning of their own.
    fn receivers_warning(&self, release: &Release) -> Option<String> {
        let mut namespaces = BTreeSet::new();
        for step in &release.steps {
            if matches!(step.change, BatchStepOperation::Remove(_)) && step.gray_name().is_none() {
                continue;
            }
            let receivers = self.state.config_receivers(step.key()).receivers;
            let inheriting = receivers.iter().filter(|receiver| receiver.is_inherited);
            namespaces.extend(inheriting.map(|receiver| receiver.key.namespace().to_owned()));
        }
        let names = list_namespaces(&Vec::from_iter(namespaces.iter().map(String::as_str)))?;
        Some(format!("this change also reaches these namespaces: {names}"))
    }

    fn new_override_warning(&self, step: &BatchStep) -> Option<String> {
        let key = step.key();
        if step.gray_name().is_some() || self.state.get(key).is_some() {
            return None;
        }
        let inherited = self.state.inherited_stable_version(key)?;
        Some(format!(
            "this overrides the config of namespace {}, so its later changes do not reach {}",
            inherited.key.public_namespace(),
            key.namespace()
        ))
    }

    fn overrides_warning(&self, key: &ConfigKey) -> Option<String> {
        let overridden_in = self.state.config_receivers(key).overridden_in;
        let names = list_namespaces(&Vec::from_iter(overridden_in.iter().map(|id| id.as_str())))?;
        Some(format!(
            "these namespaces have an override, and do not get this change: {names}"
        ))
    }

    fn removal_in_child_warning(&self, key: &ConfigKey) -> Option<String> {
        let inherited = self.state.inherited_stable_version(key)?;
        let source = inherited.key.public_namespace();
        Some(if self.state.get(key).is_none() {
            format!("the config is inherited from namespace {source}, so applications still get it")
        } else if inherited.attributes.secret_versions.is_empty() {
            format!("this ends the override, so applications get the config of namespace {source}")
        } else {
            format!(
                "this ends the override, so applications need read permission for the config and its secrets in \
                 namespace {source}"
            )
        })
    }

    fn removal_in_parent_warning(&self, key: &ConfigKey) -> Option<String> {
        self.state.get(key)?;
        let receivers = self.state.config_receivers(key).receivers;
        let inheriting = receivers.iter().filter(|receiver| receiver.is_inherited);
        let names = list_namespaces(&Vec::from_iter(
            inheriting.map(|receiver| receiver.key.namespace()),
        ))?;
        Some(format!(
            "these namespaces inherit the config, so the deletion affects them too: {names}"
        ))
    }
}

/// Joins the IDs of namespaces for a message; `None` if there are none.
fn list_namespaces(ids: &[&str]) -> Option<String> {
    let (named, others) = ids.split_at(ids.len().min(NAMED_NAMESPACES_MAX));
    let names = named.join(", ");
    match others.len() {
        _ if ids.is_empty() => None,
        0 => Some(names),
        count => Some(format!("{names} (+{count})")),
    }
}
