//! Several changes of configs that are made together: one entry in the log, all of them or none.

use super::{Configs, Publication, gray_error};
use crate::service::caller::Caller;
use crate::service::outcome::unexpected;
use domain::config::batch::{Expected, Step, StepChange, StepRefusal};
use domain::config::{Expectation, Publish, Removal};
use domain::model::ConfigKey;
use domain::state::{BATCH_STEPS_MAX, Command, LEVEL_3, Outcome};
use engine::error::{Error, Result};

/// Changes to be made together, in their order.
#[derive(Debug, Default)]
pub struct Together {
    steps: Vec<Step>,
}

impl Together {
    /// Adds a publish. Its own condition (`casMd5`) gives way to `expected`.
    pub fn publish(&mut self, publication: Publication, expected: Expected) {
        let publish = Publish {
            expectation: Expectation::None,
            earlier: Vec::new(),
            ..*publication.publish
        };
        self.steps.push(Step::publish(publish, expected));
    }

    /// Adds the removal of a formal version. It is not an error if there is none, unless one is expected.
    pub fn remove(&mut self, configs: &Configs, key: ConfigKey, expected: Expected, caller: &Caller) {
        self.remove_version(configs, key, None, expected, caller);
    }

    /// As [`Together::remove`], of the variant with this name.
    pub fn remove_version(
        &mut self,
        configs: &Configs,
        key: ConfigKey,
        variant: Option<&str>,
        expected: Expected,
        caller: &Caller,
    ) {
        let removal = Removal {
            key,
            variant: variant.map(str::to_owned),
            authorship: configs.authorship(caller),
        };
        self.steps.push(Step::remove(removal, expected));
    }

    /// The configs that are changed.
    pub fn keys(&self) -> impl Iterator<Item = &ConfigKey> {
        self.steps.iter().map(Step::key)
    }

    /// Number of changes.
    pub fn len(&self) -> usize {
        self.steps.len()
    }

    /// Whether there is no change.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }
}

impl Configs {
    /// Makes all changes or none of them. Needs feature level 3.
    ///
    /// # Errors
    /// There are too many changes; one of them is refused, and the text names it; otherwise as [`Configs::publish`].
    pub async fn change_together(&self, changes: Together, caller: &Caller) -> Result<()> {
        self.log
            .needs_level(LEVEL_3, "changes of several configs together need")?;
        if changes.len() > BATCH_STEPS_MAX {
            return Err(Error::TooLarge(format!(
                "at most {BATCH_STEPS_MAX} configs can be changed together, not {}",
                changes.len()
            )));
        }
        if changes.is_empty() {
            return Ok(());
        }
        let keys: Vec<_> = changes.keys().cloned().collect();
        let steps = self.checked_steps(changes).await?;
        match self.log.propose(caller, Command::ConfigBatch(steps)).await? {
            Outcome::ConfigsChanged(_) => Ok(()),
            Outcome::BatchRefused { position, reason } => {
                let key = usize::try_from(position).ok().and_then(|at| keys.get(at));
                Err(refused(key, reason))
            }
            other => Err(unexpected(other)),
        }
    }

    /// The changes after the syntax check.
    ///
    /// # Errors
    /// A text has a syntax error and is refused; the text names the config.
    pub async fn checked_steps(&self, mut changes: Together) -> Result<Vec<Step>> {
        for step in &mut changes.steps {
            if let StepChange::Publish(publish) = &mut step.change {
                let name = format!("{}/{}", publish.key.group(), publish.key.data_id());
                let checked = self.syntax.check_syntax(publish, false).await;
                checked.map_err(|error| match error {
                    Error::Invalid(why) => Error::Invalid(format!("{name}: {why}")),
                    error => error,
                })?;
            }
        }
        Ok(changes.steps)
    }
}

fn refused(key: Option<&ConfigKey>, reason: StepRefusal) -> Error {
    match (reason, key) {
        (StepRefusal::Gray(error), _) => gray_error(error),
        (StepRefusal::Unexpected, Some(key)) => Error::Conflict(format!(
            "{}/{}: {reason}; nothing was changed",
            key.group(),
            key.data_id()
        )),
        (StepRefusal::Unexpected, None) => Error::Conflict(format!("{reason}; nothing was changed")),
    }
}
