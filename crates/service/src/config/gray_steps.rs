//! Converts a step of a gray release, such as start, expand or promote, into a release. The release pipeline then
//! checks that it reverts no stable change.

mod clients;
mod restore;

use std::sync::Arc;

use super::{ConfigWrite, Configs, NewGrayVersion, RawConfigName, check_length};
use crate::base::caller::Caller;
use crate::release::{EditBase, Release, config_display_name};
use domain::access::{Action, Resource};
pub use domain::api::releases::GrayStepResult;
use domain::config::batch::{BatchStepPrecondition, StoredConfigVersions};
use domain::config::gray_base::BaseUpdate;
use domain::config::{GrayVersion, Removal, SelectedVersion};
use domain::model::gray_step::{GrayAction, GrayClients, GrayStep, GrayStepPlan};
use domain::model::validate::IMPORT_ATTRIBUTE_LIMITS;
use domain::model::{Attributes, ConfigKey, Md5};
use domain::proposal::PublishedVersion;
use domain::state::Feature;
use engine::error::{Error, Result};

/// Plans one gray step against the config versions that were stored when it was requested.
struct StepPlanner<'a> {
    configs: &'a Configs,
    caller: &'a Caller,
    step: &'a GrayStep,
    key: ConfigKey,
    stored: StoredConfigVersions,
}

impl Configs {
    /// Executes a step of a gray release immediately, as a proposal, or as a dry run, depending on
    /// `caller.release_options`.
    ///
    /// # Errors
    /// See [`Error`]. All errors except `Indeterminate` mean that nothing was done.
    pub async fn execute_gray_step(&self, caller: &Caller, step: &GrayStep) -> Result<GrayStepResult> {
        check_fields(step)?;
        let name = RawConfigName {
            namespace: step.namespace_id.as_deref(),
            group: Some(&step.group_name),
            data_id: Some(&step.data_id),
        };
        let key = name.key()?;
        self.releases
            .check_permission(caller, Resource::config(&key), Action::Read)?;

        let stored = self.state.all_versions(&key);
        let planner = StepPlanner {
            configs: self,
            caller,
            step,
            key,
            stored,
        };
        let mut release = Release::default();
        let gray = match step.action {
            GrayAction::Start | GrayAction::Put | GrayAction::Expand => planner.publish(&mut release).await?,
            GrayAction::Promote => planner.promote(&mut release)?,
            GrayAction::Stop => planner.stop(&mut release)?,
            GrayAction::Restore => planner.restore(&mut release).await?,
        };
        let released = Box::pin(self.releases.execute(caller, release)).await?;
        Ok(GrayStepResult { released, gray })
    }
}

/// Rejects missing fields, and those that the action would ignore.
fn check_fields(step: &GrayStep) -> Result<()> {
    let takes_content = matches!(step.action, GrayAction::Start | GrayAction::Put);
    let has_valid_clients = match step.action {
        GrayAction::Start => step.clients.is_some(),
        GrayAction::Put => true,
        GrayAction::Expand => matches!(step.clients, Some(GrayClients::Percent(_))),
        GrayAction::Promote | GrayAction::Stop | GrayAction::Restore => step.clients.is_none(),
    };
    let checks = [
        ("clients", has_valid_clients),
        ("content", step.content.is_some() == takes_content),
        ("type", step.r#type.is_none() || takes_content),
        ("baseAttributes", step.base_attributes.is_none() || takes_content),
        ("baseMd5", step.base_md5.is_none() || takes_content),
        (
            "historyId",
            step.history_id.is_some() == (step.action == GrayAction::Restore),
        ),
    ];
    match checks.iter().find(|(_, is_valid)| !is_valid) {
        Some((field, _)) => Err(Error::Invalid(format!(
            "the field {field} is missing, or not valid for this gray step"
        ))),
        None => Ok(()),
    }
}

fn parse_md5(text: &str) -> Result<Md5> {
    Md5::from_hex(text.trim()).ok_or_else(|| Error::Invalid(format!("{text:?} is not a valid MD5 hash")))
}

fn lossy_text(content: &[u8]) -> String {
    String::from_utf8_lossy(content).into_owned()
}

impl StepPlanner<'_> {
    /// The running gray version that the step names. The name can be omitted if only one is possible.
    fn running_gray_version(&self) -> Result<&Arc<GrayVersion>> {
        let gray_versions = self.stored.grays.as_slice();
        let selected = match (&self.step.gray_name, gray_versions) {
            (Some(name), _) => self.stored.grays.by_name(name),
            (None, [only]) => Some(only),
            (None, _) if self.step.action == GrayAction::Expand => {
                // Select the percent release only if there is exactly one. An undo can have restored a second one.
                let mut percent_grays = gray_versions
                    .iter()
                    .filter(|gray| gray.rule.as_percent().is_some());
                percent_grays.next().filter(|_| percent_grays.next().is_none())
            }
            (None, _) => None,
        };
        selected.ok_or_else(|| {
            let config_name = config_display_name(&self.key);
            let names = Vec::from_iter(gray_versions.iter().map(|gray| &*gray.name)).join(", ");
            Error::Invalid(match &self.step.gray_name {
                _ if gray_versions.is_empty() => {
                    format!("{config_name} has no gray release; start one with `rnacos config put --percent`")
                }
                Some(name) => format!("{config_name} has no gray release named {name}, but only: {names}"),
                None => format!("select a gray release of {config_name} with --gray: {names}"),
            })
        })
    }

    fn check_expected_md5(&self, actual: Md5) -> Result<()> {
        match &self.step.md5 {
            Some(expected) if Md5::from_hex(expected.trim()) != Some(actual) => {
                Err(Error::Conflict(format!(
                    "MD5 mismatch for {}: found {actual}; somebody has changed it meanwhile",
                    config_display_name(&self.key)
                )))
            }
            _ => Ok(()),
        }
    }

    /// Returns `source` if the step has expected attributes, and it has them.
    fn check_base_attributes(&self, source: &SelectedVersion) -> Result<Option<PublishedVersion>> {
        let Some(attributes) = &self.step.base_attributes else {
            return Ok(None);
        };
        let base = EditBase {
            key: &self.key,
            gray_name: source.gray_name(),
            content: BatchStepPrecondition::Content(source.md5()),
            attributes,
        };
        self.configs.releases.check_edit_base(self.caller, base)
    }

    fn stable_content(&self) -> String {
        self.stored
            .stable
            .as_ref()
            .map(|stable| lossy_text(&stable.content))
            .unwrap_or_default()
    }

    /// Starts, updates or expands a gray release.
    async fn publish(&self, release: &mut Release) -> Result<GrayStepPlan> {
        let StepPlanner {
            configs,
            caller,
            step,
            key,
            stored,
        } = self;
        let selection = self.select_clients().await?;
        let running = stored.grays.by_name(&selection.name);
        let config_name = config_display_name(key);
        if step.action == GrayAction::Start && running.is_some() {
            return Err(Error::Invalid(format!(
                "{config_name} already has a gray release named {}",
                selection.name
            )));
        }
        // A default name does not show that the caller knows the running release, which may be that of another user.
        let is_unnamed_update =
            step.action == GrayAction::Put && running.is_some() && step.gray_name.is_none();
        if is_unnamed_update && configs.state.has_feature(Feature::ExplicitChoices) {
            return Err(Error::Invalid(format!(
                "{config_name} already has a gray release; end it, or update it with --gray {}",
                selection.name
            )));
        }
        let source_version = match (running, &stored.stable) {
            (Some(gray), _) => SelectedVersion::Gray(Arc::clone(gray)),
            (None, Some(stable)) => SelectedVersion::Stable(Arc::clone(stable)),
            (None, None) => {
                return Err(Error::Invalid(format!(
                    "{config_name} has no stable version; publish one first"
                )));
            }
        };
        self.check_expected_md5(source_version.md5())?;
        let checked_base = self.check_base_attributes(&source_version)?;

        let content = step
            .content
            .clone()
            .unwrap_or_else(|| lossy_text(source_version.content()));
        let gray = NewGrayVersion {
            name: &selection.name,
            kind: selection.rule.kind.as_str(),
            version: &selection.rule.version,
            expression: &selection.rule.expression,
            priority: selection.rule.priority,
        };
        configs.check_entered_gray_rule(key, gray)?;
        let write = ConfigWrite {
            version: gray.version_selector(),
            ..ConfigWrite::new(key, content.as_str().into(), source_version.attributes())
        };
        let mut publication = configs.prepare_write(write, caller)?;
        if let Some(kind) = step.r#type.as_deref().filter(|kind| !kind.is_empty()) {
            check_length("type", Some(kind), IMPORT_ATTRIBUTE_LIMITS.kind)?;
            publication.publish.kind = configs.published_type(key, &publication.publish.version, kind);
        }
        publication.publish.gray_base = match (&step.base_md5, running) {
            (Some(base), _) => BaseUpdate::Set(parse_md5(base)?),
            (None, None) => BaseUpdate::Set(source_version.md5()),
            (None, Some(_)) => BaseUpdate::Keep,
        };
        let expected = running.map_or(BatchStepPrecondition::Absent, |gray| {
            BatchStepPrecondition::Content(gray.md5)
        });
        publication.expected = configs.gray_expansion_precondition(key, gray, expected, caller)?;
        release.publish(publication);
        // A start overwrites no attributes.
        if running.is_some() {
            release.expect_attributes_in_last_step(checked_base.as_ref());
        }

        Ok(GrayStepPlan {
            action: if running.is_some() {
                step.action
            } else {
                GrayAction::Start
            },
            gray_type: gray.kind.to_owned(),
            gray_rule_exp: gray.expression.to_owned(),
            gray_name: selection.name,
            md5: source_version.md5().to_string(),
            before: if step.action == GrayAction::Expand {
                self.stable_content()
            } else {
                lossy_text(source_version.content())
            },
            after: content,
            share: selection.share,
        })
    }

    fn promote(&self, release: &mut Release) -> Result<GrayStepPlan> {
        let gray = self.running_gray_version()?;
        self.check_expected_md5(gray.md5)?;
        let stable = self.stored.stable.as_ref();
        // Attributes that describe the content come from the gray version. The others keep their stable values.
        let attributes = Attributes {
            kind: gray.attributes.kind,
            encrypted_data_key: gray.attributes.encrypted_data_key.clone(),
            secret_versions: gray.attributes.secret_versions.clone(),
            ..stable
                .map(|stable| Attributes::clone(&stable.attributes))
                .unwrap_or_default()
        };
        let content = lossy_text(&gray.content);
        let write = ConfigWrite {
            expected: stable.map_or(BatchStepPrecondition::Absent, |stable| {
                BatchStepPrecondition::Content(stable.md5)
            }),
            ..ConfigWrite::new(&self.key, content.as_str().into(), &attributes)
        };
        release.publish(self.configs.prepare_write(write, self.caller)?);
        let replaced = PublishedVersion::from_stored_versions(&self.stored, "");
        release.expect_attributes_in_last_step(replaced.as_ref());
        release.remove(self.removal(gray), BatchStepPrecondition::Content(gray.md5));
        Ok(self.plan_for_promote_or_stop(gray, self.stable_content(), content))
    }

    fn stop(&self, release: &mut Release) -> Result<GrayStepPlan> {
        let gray = self.running_gray_version()?;
        self.check_expected_md5(gray.md5)?;
        // For a proposal, `Proposals::prepare_edit` replaces `Any` with the current MD5.
        let expected = match self.step.md5 {
            Some(_) => BatchStepPrecondition::Content(gray.md5),
            None => BatchStepPrecondition::Any,
        };
        release.remove(self.removal(gray), expected);
        Ok(self.plan_for_promote_or_stop(gray, lossy_text(&gray.content), self.stable_content()))
    }

    fn removal(&self, gray: &GrayVersion) -> Removal {
        Removal {
            key: self.key.clone(),
            gray_name: Some(gray.name.to_string()),
            authorship: self.configs.authorship(self.caller),
        }
    }

    fn plan_for_promote_or_stop(&self, gray: &GrayVersion, before: String, after: String) -> GrayStepPlan {
        GrayStepPlan {
            action: self.step.action,
            gray_name: gray.name.to_string(),
            gray_type: gray.rule.kind.as_str().to_owned(),
            gray_rule_exp: gray.rule.expression.to_string(),
            md5: gray.md5.to_string(),
            before,
            after,
            share: None,
        }
    }
}
