//! Describes the targets of a copy to the planner, which decides what happens to each config.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use super::Configs;
use crate::access::secret_permissions::SecretAccess;
use crate::base::blocking::run_blocking;
use crate::base::caller::Caller;
use crate::base::error_mapping::table_read_error;
use domain::access::{Action, Resource};
use domain::api::promotion::{BaseMarks, PromotionAction, PromotionItem, PromotionReason};
use domain::config::batch::BatchStepOperation;
use domain::config::{Entry, VersionSelector};
use domain::model::{ConfigKey, NamespaceId, Reason};
use domain::secret::{SecretId, reference};
use engine::error::{Error, Result};
use planner::{
    ConfigPlan, Confirmations, Copier, Incoming, Options, ScheduledChange, Target, UnusableSecret, Version,
    plan_config, plan_without_access,
};
use syntax::environment_keys::Marks;

/// Maximum number of keys in one list of confirmations.
const CONFIRMED_KEYS_MAX: usize = 1_000;
/// Maximum length of a confirmed key, in bytes.
const CONFIRMED_KEY_BYTES_MAX: usize = 4_096;
/// Maximum number of secrets that are examined for one config. The release rejects a config with more.
const EXAMINED_SECRETS_MAX: usize = 1_000;

/// Reads what the targets of one copy have.
pub(crate) struct TargetReader<'a> {
    configs: &'a Configs,
    caller: &'a Caller,
    copier: Copier,
    /// By the namespaces whose marks apply.
    marks: HashMap<Vec<NamespaceId>, AppliedMarks>,
    scheduled: HashMap<ConfigKey, ScheduledChange>,
}

#[derive(Clone)]
pub(super) struct AppliedMarks {
    marks: Arc<Marks>,
    /// `None` if no marks can apply.
    pub(super) base: Option<BaseMarks>,
}

impl<'a> TargetReader<'a> {
    pub(crate) fn new(configs: &'a Configs, caller: &'a Caller, copier: Copier) -> TargetReader<'a> {
        TargetReader {
            configs,
            caller,
            copier,
            marks: HashMap::new(),
            scheduled: HashMap::new(),
        }
    }

    /// Finds the last change of each target that is scheduled at or before `at_ms`.
    pub(super) fn read_schedules(&mut self, targets: &HashSet<&ConfigKey>, at_ms: i64) -> Result<()> {
        let state = &self.configs.state;
        let keys = Vec::from_iter(targets.iter().copied().cloned());
        let ids = state.proposal_index().schedules_changing(&keys);
        if ids.is_empty() {
            return Ok(());
        }

        let scheduled = state.scheduled_proposals().map_err(table_read_error)?;
        for proposal in scheduled
            .into_iter()
            .filter(|proposal| ids.contains(&proposal.id))
        {
            let schedule = proposal.schedule.as_ref();
            let is_earlier = schedule.is_some_and(|schedule| schedule.time.at_ms <= at_ms);
            if !is_earlier || proposal.rotation.is_some() {
                continue;
            }
            for step in state.proposal_contents(proposal.id).map_err(table_read_error)? {
                let (key, content) = match step.change {
                    BatchStepOperation::Publish(publish) if publish.version == VersionSelector::Stable => {
                        (publish.key, Some(publish.content))
                    }
                    BatchStepOperation::Remove(removal) if removal.gray_name.is_none() => (removal.key, None),
                    _ => continue,
                };
                if targets.contains(&key) {
                    let proposal = proposal.id;
                    self.scheduled.insert(key, ScheduledChange { proposal, content });
                }
            }
        }
        Ok(())
    }

    /// What the copy of `incoming` would replace under the name `key`.
    pub(crate) fn read(&mut self, incoming: &Incoming, key: ConfigKey) -> Result<Target> {
        let state = &self.configs.state;
        let stored = state.get(&key).as_deref().map(Version::from);
        let inherited = state.inherited_stable_version(&key);
        let is_hidden = |entry: &Entry| {
            let resource = Resource::config(&entry.key);
            let releases = &self.configs.releases;
            !entry.attributes.secret_versions.is_empty()
                && releases
                    .check_permission(self.caller, resource, Action::Read)
                    .is_err()
        };
        let mut target = Target {
            inherited: inherited.as_deref().map(Version::from),
            is_inherited_hidden: inherited.as_deref().is_some_and(is_hidden),
            scheduled: self.scheduled.get(&key).cloned(),
            ..Target::new(key, stored)
        };
        target.marks = self.marks(incoming, &target)?.marks;
        target.unusable_secrets = self.unusable_secrets(incoming, &target);
        Ok(target)
    }

    /// The marks are read once, so that the whole copy respects the same ones.
    pub(super) fn marks(&mut self, incoming: &Incoming, target: &Target) -> Result<AppliedMarks> {
        let source = incoming.namespace.as_ref();
        let is_new = target.stored.is_none() && target.inherited.is_none();
        let namespaces = self
            .copier
            .marking_namespaces(source, &target.key.namespace_id(), is_new);
        if let Some(known) = self.marks.get(&namespaces) {
            return Ok(known.clone());
        }

        let (keys, base) = self.configs.keys_for_copy(&namespaces)?;
        let applied = AppliedMarks {
            marks: Arc::new(Marks::new(keys)),
            base: (!namespaces.is_empty()).then_some(base),
        };
        self.marks.insert(namespaces, applied.clone());
        Ok(applied)
    }

    fn unusable_secrets(&self, incoming: &Incoming, target: &Target) -> Vec<UnusableSecret> {
        let versions = [
            Some(&incoming.version),
            target.stored.as_ref(),
            target.inherited.as_ref(),
        ];
        let contents = versions.into_iter().flatten().map(|version| &version.content);
        let scheduled = target.scheduled.iter().flat_map(|change| &change.content);
        let references = contents
            .chain(scheduled)
            .flat_map(|content| reference::find_all(content));
        let names = BTreeSet::from_iter(references.map(|reference| reference.name));
        if names.is_empty() {
            return Vec::new();
        }

        let state = &self.configs.state;
        let stored = state.all_versions(&target.key);
        let secrets = state.secrets();
        let access = SecretAccess(&self.configs.releases.access);
        let namespace = target.key.namespace_id();
        // A reference that the config already has needs no permission.
        let new_names = names.into_iter().filter(|name| !stored.pins_secret(name));
        let unusable = new_names.take(EXAMINED_SECRETS_MAX).filter_map(|name| {
            let id = SecretId::new(&namespace, name);
            if access.check_write_permission(self.caller, &id).is_err() {
                return Some(UnusableSecret::Forbidden(name.to_owned()));
            }
            let is_missing = secrets.get(&id).is_none();
            is_missing.then(|| UnusableSecret::Missing(name.to_owned()))
        });
        unusable.collect()
    }
}

/// The plan for a config that is written in the same request.
#[derive(Debug)]
pub struct PlannedCopy {
    /// What happens to the config.
    pub plan: ConfigPlan,
    /// What the plan is based on.
    pub target: Target,
    /// Only in a dry run, and only if the caller may read the target.
    pub preview: CopyPreview,
}

/// What a copy changes in the stored config.
#[derive(Debug, Default)]
pub struct CopyPreview {
    /// The diff of the content. A long one is shortened.
    pub diff: String,
    /// The names of the changed attributes.
    pub attributes: Vec<&'static str>,
}

/// Plans the copy of one config to `key`.
///
/// # Errors
/// The stored marks cannot be read.
pub async fn plan_copy(
    configs: &Configs,
    caller: &Caller,
    incoming: Incoming,
    key: ConfigKey,
    options: &Options,
) -> Result<PlannedCopy> {
    let mut reader = TargetReader::new(configs, caller, options.copier);
    if let Some(at_ms) = caller
        .release_options
        .proposal
        .and_then(|proposal| proposal.at_ms)
    {
        reader.read_schedules(&HashSet::from([&key]), at_ms)?;
    }
    let target = reader.read(&incoming, key)?;
    let has_marks = !target.marks.is_empty();
    let is_dry_run = caller.release_options.is_dry_run;
    let resource = Resource::config(&target.key);
    let may_read = || {
        configs
            .releases
            .check_permission(caller, resource, Action::Read)
            .is_ok()
    };
    let is_hidden = (has_marks || is_dry_run) && !may_read();
    let shows_diff = is_dry_run && !is_hidden;

    let options = options.clone();
    let plan = move || {
        let mut plan = plan_config(&incoming, &target, &options);
        if is_hidden && reveals_target(&plan.item, &target, options.copier) {
            plan = plan_without_access(&incoming, &target.key, &options);
        }
        let mut preview = CopyPreview::default();
        if shows_diff {
            preview.diff = plan.shortened_diff(&target);
            preview.attributes = plan.changed_attributes(&target);
        }
        PlannedCopy {
            plan,
            target,
            preview,
        }
    };
    if has_marks || shows_diff {
        run_blocking(plan).await
    } else {
        Ok(plan())
    }
}

/// Whether a plan tells something about marked values of the target. A file is accepted only if it has the same ones.
fn reveals_target(item: &PromotionItem, target: &Target, copier: Copier) -> bool {
    let has_values = target.stored.is_some() || target.inherited.is_some();
    let is_telling = copier == Copier::ZipImport || item.action == PromotionAction::Hold;
    has_values && is_telling && !item.matched_marks.is_empty()
}

/// The error for a config that is held back in the namespace `target`.
pub fn hold_error(item: &PromotionItem, target: &NamespaceId) -> Error {
    let text = item.explain(target.as_public_str());
    match item.reason {
        Some(PromotionReason::MissingSecret) => Error::Invalid(text),
        Some(PromotionReason::NoAccess) => Error::rejected(Reason::PermissionDenied, text),
        Some(PromotionReason::NoSecretAccess) => Error::rejected(Reason::SecretPermissionDenied, text),
        _ => Error::rejected(Reason::EnvironmentKeys, text),
    }
}

/// Validates the keys about which a user has decided.
///
/// # Errors
/// A limit is exceeded, or a key is empty.
pub fn confirmations(copied: &[String], kept: &[String]) -> Result<Arc<Confirmations>> {
    let is_invalid = |key: &String| key.is_empty() || key.len() > CONFIRMED_KEY_BYTES_MAX;
    if copied.len().max(kept.len()) > CONFIRMED_KEYS_MAX || copied.iter().chain(kept).any(is_invalid) {
        return Err(Error::Invalid(format!(
            "at most {CONFIRMED_KEYS_MAX} keys of 1 to {CONFIRMED_KEY_BYTES_MAX} bytes can be confirmed"
        )));
    }
    Ok(Arc::new(Confirmations {
        copied: Marks::new(copied),
        kept: Marks::new(kept),
    }))
}
