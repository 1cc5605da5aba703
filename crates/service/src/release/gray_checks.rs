//! Checks that publishing or promoting a gray version does not revert a newer change of the stable version. The checks
//! apply to releases from every API.
//!
//! These checks produce the error messages. They also add preconditions to the release, so that the state machine
//! detects a concurrent change.

use std::collections::HashMap;
use std::sync::Arc;

use super::origin::GrayCheck;
use super::{Release, ReleaseEntryKind, Releases, config_display_name};
use crate::base::blocking::read_storage;
use crate::base::caller::Caller;
use domain::config::batch::{BatchStep, BatchStepOperation, BatchStepPrecondition};
use domain::config::gray_base::{BaseUpdate, UNKNOWN_BASE, stable_md5};
use domain::config::{GrayRule, GrayVersion, Publish, RuleKind, VersionSelector};
use domain::model::{ConfigKey, Md5};
use domain::proposal::ProposedChange;
use engine::error::{Error, Result};

/// A publish of a gray version, and the versions that it is checked against.
struct GrayPublish<'a> {
    publish: &'a Publish,
    name: &'a str,
    rule: &'a GrayRule,
    /// The stored gray version that the publish replaces; `None` if it starts a gray release.
    running: Option<Arc<GrayVersion>>,
    /// MD5 of the stable version after the release.
    stable: Md5,
}

impl GrayPublish<'_> {
    fn adds_clients(&self) -> bool {
        self.running
            .as_ref()
            .is_none_or(|running| self.rule.may_add_clients(&running.rule))
    }

    fn missing_change_warning(&self) -> String {
        format!(
            "{}: the gray version {} may be missing changes of the stable version, which its clients then do not get",
            config_display_name(&self.publish.key),
            self.name
        )
    }
}

impl Releases {
    /// Whether [`Releases::check_gray_steps`] must run. This is the only overhead for a config without gray versions.
    pub(super) fn involves_gray_versions(&self, release: &Release) -> bool {
        let involves_gray_version =
            |step: &BatchStep| step.gray_name().is_some() || !self.state.gray_versions(step.key()).is_empty();
        release.origin.checks().gray != GrayCheck::Skip && release.steps.iter().any(involves_gray_version)
    }

    /// Checks that no gray publish or promotion in the release reverts a stable change, and adds the preconditions that
    /// detect a concurrent one.
    pub(super) async fn check_gray_steps(
        &self,
        caller: &Caller,
        release: &mut Release,
        warnings: &mut Vec<String>,
    ) -> Result<()> {
        let check = release.origin.checks().gray;
        let is_proposal = caller.release_options.proposal.is_some();
        let is_single_change = matches!(release.entry_kind, ReleaseEntryKind::Single);
        // A proposal computes these warnings itself, in `Reader::proposal_warnings`.
        if matches!(check, GrayCheck::Reject | GrayCheck::Warn) && !is_proposal {
            let changes: Vec<_> = release
                .steps
                .iter()
                .map(ProposedChange::from_batch_step)
                .collect();
            warnings.extend(self.state.gray_override_warnings(&changes));
        }
        if check == GrayCheck::Reject {
            self.check_promotions(&mut release.steps).await?;
        }

        let new_stable_versions = new_stable_versions(&release.steps);
        for step in &mut release.steps {
            let BatchStepOperation::Publish(publish) = &mut step.change else {
                continue;
            };
            let VersionSelector::Gray { name, rule } = &publish.version else {
                continue;
            };
            let stored = self.state.all_versions(&publish.key);
            let new_stable = new_stable_versions.get(&publish.key).copied();
            let gray = GrayPublish {
                publish,
                name,
                rule,
                running: stored.grays.by_name(name).cloned(),
                stable: new_stable.unwrap_or_else(|| stored.stable_md5()),
            };
            if check == GrayCheck::Warn {
                warnings.extend(undo_warnings(&gray));
            } else if check == GrayCheck::Reject {
                // Nacos tools cannot set the base of a gray version, so they get a warning instead of an error.
                let is_nacos_route = is_single_change && rule.kind != RuleKind::Percent;
                self.check_requested_base(caller, &gray).await?;
                warnings.extend(self.check_expansion(&gray, is_nacos_route).await?);
            }

            // Require an unchanged stable version, unless this release changes it: that step has its own precondition.
            let relies_on_stable = gray.adds_clients() || publish.gray_base != BaseUpdate::Keep;
            if relies_on_stable && new_stable.is_none() {
                step.expected_stable = Some(gray.stable);
            }
            if publish.gray_base == BaseUpdate::Keep {
                publish.gray_base = BaseUpdate::StableIfNew;
            }
        }
        Ok(())
    }

    /// Rejects the promotion of a gray version whose base is outdated. A promotion publishes the gray content as the
    /// stable version, and removes the gray version in the same release.
    async fn check_promotions(&self, steps: &mut [BatchStep]) -> Result<()> {
        let removals = steps.iter().filter(|step| step.removes_gray_version());
        let removed_grays: Vec<_> = removals
            .filter_map(|step| self.state.gray_version(step.key(), step.gray_name()?))
            .collect();
        for gray in removed_grays {
            let is_promotion = |step: &&mut BatchStep| {
                step.gray_name().is_none()
                    && *step.key() == gray.key
                    && step.as_publish().is_some_and(|publish| publish.md5 == gray.md5)
            };
            let Some(promotion) = steps.iter_mut().find(is_promotion) else {
                continue;
            };
            let stored = self.state.all_versions(&gray.key);
            let stable = stored.stable_md5();
            let base = self.gray_base(&gray).await?;
            if base != stable && gray.md5 != stable {
                return Err(self.outdated_base_error(&gray, base, stable));
            }
            if promotion.expected == BatchStepPrecondition::Any {
                promotion.expected = stored.stable.map_or(BatchStepPrecondition::Absent, |entry| {
                    BatchStepPrecondition::Content(entry.md5)
                });
            }
        }
        Ok(())
    }

    /// If the request sets the base of the gray version, checks that it is the current stable version.
    async fn check_requested_base(&self, caller: &Caller, gray: &GrayPublish<'_>) -> Result<()> {
        let config = config_display_name(&gray.publish.key);
        let BaseUpdate::Set(requested_base) = gray.publish.gray_base else {
            return self.check_revised_gray_proposal(caller, gray).await;
        };
        if requested_base != gray.stable {
            return Err(Error::Conflict(format!(
                "{config}: the base is not the current stable version; somebody has changed it meanwhile; nothing was changed"
            )));
        }
        Ok(())
    }

    /// Rejects the revision of a proposal that starts a gray release, if the stable version has changed since the
    /// proposal was opened. The gray content may be missing that change.
    async fn check_revised_gray_proposal(&self, caller: &Caller, gray: &GrayPublish<'_>) -> Result<()> {
        let revised_proposal = caller
            .release_options
            .proposal
            .and_then(|options| options.replaces);
        let Some(revised_proposal) = revised_proposal.filter(|_| gray.running.is_none()) else {
            return Ok(());
        };
        let key = &gray.publish.key;
        let stored = self.state.all_versions(key);
        let proposal = read_storage(&self.state, move |state| state.proposal(revised_proposal.id))
            .await?
            .unwrap_or_default();
        let mut changes = proposal.configs.iter().filter(|change| change.key() == *key);
        if changes.any(|change| proposal.misses_stable_change(change, &stored)) {
            return Err(Error::Invalid(format!(
                "{}: the stable version has changed since this gray release was proposed; withdraw \
                 the proposal, and start from the current version",
                config_display_name(key)
            )));
        }
        Ok(())
    }

    /// Rejects adding clients to a gray version whose base is outdated. Returns only a warning if the base is unknown,
    /// or if the request uses a Nacos API.
    async fn check_expansion(&self, gray: &GrayPublish<'_>, is_nacos_route: bool) -> Result<Option<String>> {
        let Some(running) = &gray.running else {
            return Ok(None);
        };
        if !gray.adds_clients()
            || gray.publish.gray_base != BaseUpdate::Keep
            || gray.publish.md5 == gray.stable
        {
            return Ok(None);
        }
        let base = self.gray_base(running).await?;
        if base == gray.stable {
            Ok(None)
        } else if base == UNKNOWN_BASE || is_nacos_route {
            Ok(Some(gray.missing_change_warning()))
        } else {
            Err(self.outdated_base_error(running, base, gray.stable))
        }
    }

    fn outdated_base_error(&self, gray: &GrayVersion, base: Md5, stable: Md5) -> Error {
        let GrayVersion { key, name, .. } = gray;
        let config = config_display_name(key);
        let problem = if base == UNKNOWN_BASE {
            format!(
                "{config}: it is unknown which stable version the gray release {name} is based on, so this step \
                 could revert a change"
            )
        } else {
            format!(
                "{config}: the stable version has changed since the gray release {name} began, and \
                 this step would revert that change"
            )
        };
        let advice = format!(
            "merge both in the console, or publish the merged file with `rnacos config put {} \
             FILE -n {} -g {} --gray {name} --base {stable}`",
            key.data_id(),
            key.public_namespace(),
            key.group()
        );
        Error::Invalid(format!("{problem}; {advice}"))
    }
}

/// The MD5 of each stable version that the release publishes or deletes.
fn new_stable_versions(steps: &[BatchStep]) -> HashMap<ConfigKey, Md5> {
    let md5 = |step: &BatchStep| {
        step.as_publish()
            .map_or_else(|| stable_md5(None), |publish| publish.md5)
    };
    let stable_steps = steps.iter().filter(|step| step.gray_name().is_none());
    stable_steps.map(|step| (step.key().clone(), md5(step))).collect()
}

/// Returns the warnings for a gray version that an undo restores. An outdated base is not an error here, because the
/// user has chosen exactly that version.
fn undo_warnings(gray: &GrayPublish<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    if gray.running.is_none() {
        warnings.push(format!(
            "{}: the gray release {} ({:.100}) resumes, so its clients get the gray version; to \
             end it, run `rnacos config gray stop`",
            config_display_name(&gray.publish.key),
            gray.name,
            gray.rule.describe_clients()
        ));
    }
    if matches!(gray.publish.gray_base, BaseUpdate::Set(base) if base != gray.stable) {
        warnings.push(gray.missing_change_warning());
    }
    warnings
}
