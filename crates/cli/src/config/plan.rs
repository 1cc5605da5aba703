//! Publishes a set of configs: shows how they differ from the server, and writes only the changes.
//!
//! Changes that the server would reject are detected before anything is written, including in a dry run.

mod release;

use std::collections::{BTreeMap, BTreeSet};

use crate::arguments::config::ExcludePatterns;
use crate::config::tree::is_valid_file_name;
use crate::progress::{Progress, Unit};
use crate::release::{local_dry_run_result, release_summary, unsupported_release_mode_error};
use crate::{CommandResult, Context, Failure};
use client::{
    Attributes, ClientError, Condition, Config, DATA_KEYS_UNSUPPORTED_REASON, ListedConfig, NewConfig,
    ReleaseOptions, ReleaseResult,
};
use domain::ai::mcp;
use domain::archive::infer_config_type_name;
use domain::model::{Md5, Md5Hex, NamespaceId, validate};

/// The desired state of a config.
#[derive(Debug, Default)]
pub(crate) struct DesiredConfig {
    pub(crate) group: String,
    pub(crate) data_id: String,
    pub(crate) content: String,
    /// Unset attributes keep their current values. The type of a new config is then derived from its Data ID.
    pub(crate) attributes: Attributes,
    /// MD5 of the file from which the content was read, if there is one.
    pub(crate) file_md5: Option<Md5>,
}

impl DesiredConfig {
    fn name(&self) -> String {
        format!("{}/{}", self.group, self.data_id)
    }

    /// Returns a warning if a new config looks encrypted and its data key is unknown. Client plugins decrypt every
    /// config whose Data ID has this prefix.
    fn encryption_warning(&self) -> Option<&'static str> {
        let lacks_key = self.attributes.encrypted_data_key.is_none() && self.data_id.starts_with("cipher-");
        lacks_key.then_some(
            "the Data ID indicates client-side encryption, but its encrypted data key is missing; clients may be \
             unable to decrypt the content",
        )
    }

    /// Whether the listed config has the same content.
    fn has_same_content(&self, listed: &ListedConfig) -> bool {
        let md5s = [Some(Md5::of(self.content.as_bytes())), self.file_md5];
        let mut md5s = md5s.into_iter().flatten();
        md5s.any(|md5| listed.md5 == Some(md5.hex()))
    }

    /// Describes the difference if the content differs from the server's only in invisible characters.
    fn describe_whitespace_diff(&self, there: Option<Md5Hex>) -> Option<&'static str> {
        let is_there = |text: String| there == Some(Md5::of(text.as_bytes()).hex());
        let with_lf = self.content.replace("\r\n", "\n");
        if is_there(with_lf.clone()) || is_there(with_lf.replace('\n', "\r\n")) {
            return Some("only the line endings differ");
        }
        let trimmed = self.content.trim_end_matches(['\r', '\n']);
        let is_end = ["", "\n", "\r\n"]
            .iter()
            .any(|end| is_there(format!("{trimmed}{end}")));
        is_end.then_some("only the trailing newline differs")
    }
}

/// Options for planning and publishing a set of config changes.
#[derive(Clone, Copy)]
pub(crate) struct PlanOptions<'a> {
    pub(crate) message: &'a str,
    /// If set, server configs that are not being published are deleted, except those that match these patterns or
    /// cannot be stored in a directory.
    pub(crate) prune: Option<&'a ExcludePatterns>,
    pub(crate) release_options: &'a ReleaseOptions,
    pub(crate) yes: bool,
}

/// A config that exists and will be changed.
struct ChangedConfig {
    desired: DesiredConfig,
    current: ListedConfig,
    /// Describes a change that only affects attributes or invisible characters.
    note: String,
}

/// The writes that bring the server's configs to the desired state.
#[derive(Default)]
struct PublishPlan {
    new: Vec<DesiredConfig>,
    changed: Vec<ChangedConfig>,
    deleted: Vec<ListedConfig>,
    unchanged_count: usize,
    /// Configs that the server cannot store, with the reason.
    skipped: Vec<String>,
}

impl PublishPlan {
    async fn build(
        context: &mut Context,
        namespace: &str,
        wanted: Vec<DesiredConfig>,
        prune: Option<&ExcludePatterns>,
    ) -> Result<PublishPlan, Failure> {
        let there = context.client.configs_with_attributes(namespace).await?;
        let there = there
            .into_iter()
            .map(|it| ((it.group.to_string(), it.data_id.to_string()), it));
        let mut there: BTreeMap<_, _> = there.collect();
        if let Some(excluded) = prune {
            excluded.warn_about_unmatched_patterns(there.keys());
        }
        let firsts: BTreeMap<_, _> = wanted.iter().map(|it| (&it.group, &it.data_id)).collect();
        for (group, data_id) in firsts {
            crate::typo_hints::warn_about_new_group(
                group,
                data_id,
                there.keys().map(|(group, data_id)| (&**group, &**data_id)),
            );
        }
        let mut plan = PublishPlan::default();
        let keeps_keys = !wanted.iter().any(|it| it.attributes.is_encrypted())
            || context.client.accepts_data_keys().await?;
        let target = NamespaceId::new(namespace);
        for mut one in wanted {
            if let Some(moved) = mcp::relocate_config_content(&one.group, &one.content, None, &target) {
                one.content = moved;
                one.file_md5 = None;
            }
            let listed = there.remove(&(one.group.clone(), one.data_id.clone()));
            if one.attributes.is_encrypted() && !keeps_keys {
                plan.skipped
                    .push(format!("{}: {DATA_KEYS_UNSUPPORTED_REASON}", one.name()));
                continue;
            }
            match listed {
                None => plan.new.push(one),
                Some(listed) => plan.plan_existing_config(context, namespace, one, listed).await?,
            }
        }
        if let Some(excluded) = prune {
            let can_be_held = |it: &ListedConfig| {
                is_valid_file_name(&it.group)
                    && is_valid_file_name(&it.data_id)
                    && !excluded.contains(&it.group, &it.data_id)
            };
            plan.deleted = there.into_values().filter(can_be_held).collect();
        }
        Ok(plan)
    }

    /// Adds a config to the plan according to how it differs from the server's version.
    async fn plan_existing_config(
        &mut self,
        context: &mut Context,
        namespace: &str,
        desired: DesiredConfig,
        mut current: ListedConfig,
    ) -> Result<(), Failure> {
        let has_attributes = desired.attributes != Attributes::default();
        // Nacos list responses omit some fields.
        if current.md5.is_none() || (has_attributes && current.attributes.is_none()) {
            let key = (namespace, current.group.as_str(), current.data_id.as_str());
            let known = context.client.get_config(key).await?.unwrap_or_default();
            let md5 = if known.is_decrypted {
                Md5::from_hex(&known.md5)
            } else {
                Some(Md5::of(known.content.as_bytes()))
            };
            current.md5 = md5.map(|md5| md5.hex());
            current.attributes = Some(Box::new(known.attributes));
        }
        let has_text = desired.has_same_content(&current);
        let differences = match &current.attributes {
            Some(known) if has_attributes => desired
                .attributes
                .clone()
                .with_fallback(known)
                .differing_attribute_names(known),
            _ => Vec::new(),
        };
        if has_text && differences.is_empty() {
            self.unchanged_count += 1;
            return Ok(());
        }
        let has_own_key = desired.attributes.encrypted_data_key.is_some();
        let is_encrypted = current
            .attributes
            .as_ref()
            .is_some_and(|known| known.is_encrypted());
        let note = if has_text {
            differences.join(", ")
        } else if is_encrypted && !has_own_key {
            "the config is encrypted; clients will decrypt the new content with the old key".to_owned()
        } else {
            let invisible = desired.describe_whitespace_diff(current.md5);
            invisible.unwrap_or_default().to_owned()
        };
        self.changed.push(ChangedConfig {
            desired,
            current,
            note,
        });
        Ok(())
    }

    fn write_count(&self) -> usize {
        self.new.len() + self.changed.len() + self.deleted.len()
    }

    /// Returns one line of text for each planned write.
    fn describe(&self) -> String {
        let new = self.new.iter().map(|it| match it.encryption_warning() {
            None => format!("+ {}\n", it.name()),
            Some(doubt) => format!("+ {} ({doubt})\n", it.name()),
        });
        let changed = self.changed.iter().map(|it| match it.note.as_str() {
            "" => format!("~ {}\n", it.desired.name()),
            note => format!("~ {} ({note})\n", it.desired.name()),
        });
        let gone = self
            .deleted
            .iter()
            .map(|it| format!("- {}/{}\n", it.group, it.data_id));
        let left_out = self.skipped.iter().map(|it| format!("! {it}\n"));
        new.chain(changed).chain(gone).chain(left_out).collect()
    }

    fn format_counts(&self, namespace: &str) -> String {
        let mut counts = format!(
            "{namespace}: {} new, {} changed, {} deleted, {} unchanged",
            self.new.len(),
            self.changed.len(),
            self.deleted.len(),
            self.unchanged_count
        );
        if !self.skipped.is_empty() {
            counts.push_str(&format!(", {} skipped", self.skipped.len()));
        }
        counts
    }

    /// Returns the changes that the server would reject, with the reasons.
    async fn rejected_changes(
        &self,
        context: &mut Context,
        namespace: &str,
        how: PlanOptions<'_>,
    ) -> Result<Vec<String>, Failure> {
        let limits = context.client.fetch_limits().await?;
        let mut rejected: Vec<_> = limits.check_message(how.message).err().into_iter().collect();
        for one in self.new.iter().chain(self.changed.iter().map(|it| &it.desired)) {
            if let Err(reason) = limits.check_config(&one.content, &one.attributes) {
                rejected.push(format!("{}: {reason}", one.name()));
            }
        }
        let published = self.new.iter().chain(self.changed.iter().map(|it| &it.desired));
        let published = published.map(|it| (it.group.as_str(), it.data_id.as_str()));
        let deleted = self
            .deleted
            .iter()
            .map(|it| (it.group.as_str(), it.data_id.as_str()));
        let written: Vec<_> = published.chain(deleted).collect();
        // A proposal requires only read permission.
        let written = if how.release_options.is_proposed {
            &[]
        } else {
            written.as_slice()
        };
        let not_allowed = context.client.find_unwritable_configs(namespace, written).await?;
        rejected.extend(
            not_allowed
                .iter()
                .map(|(group, data_id)| format!("{group}/{data_id}: no write permission")),
        );
        // Validation rules differ between servers, so a group or Data ID that is invalid locally is checked with the
        // server.
        for one in &self.new {
            if validate::group(&one.group).is_ok() && validate::data_id(&one.data_id).is_ok() {
                continue;
            }
            match context
                .client
                .get_config((namespace, &one.group, &one.data_id))
                .await
            {
                Err(ClientError::Refused(reason)) => rejected.push(format!("{}: {reason}", one.name())),
                found => drop(found?),
            }
        }
        Ok(rejected)
    }

    /// Applies the changes one by one, for servers without the atomic release API, and returns the errors. Skips all
    /// deletions if a publish fails, because the failed config may be the replacement for one to be deleted.
    async fn apply_one_by_one(self, context: &mut Context, namespace: &str, message: &str) -> Vec<String> {
        let progress = Progress::new(Some(self.write_count() as u64), Unit::Configs);
        let mut failed = Vec::new();
        let new = self.new.into_iter().map(|it| (it, None));
        let changed = self.changed.into_iter().map(|it| (it.desired, Some(it.current)));
        for (one, there) in new.chain(changed) {
            if let Err(error) =
                publish_planned_config(context, namespace, &one, there.as_ref(), message).await
            {
                failed.push(format!("{}: {error}", one.name()));
            }
            progress.increment();
        }
        let may_delete = failed.is_empty();
        for one in self.deleted {
            let done = if may_delete {
                delete_planned_config(context, namespace, &one).await
            } else {
                Err(ClientError::Refused(
                    "config not deleted because other configs failed to publish".into(),
                ))
            };
            if let Err(error) = done {
                failed.push(format!("{}/{}: {error}", one.group, one.data_id));
            }
            progress.increment();
        }
        failed
    }
}

/// Publishes the changed configs of a namespace. A config that was modified concurrently is reported, not overwritten.
pub(crate) async fn publish(
    context: Context,
    namespace: &str,
    wanted: Vec<DesiredConfig>,
    how: PlanOptions<'_>,
) -> CommandResult {
    publish_with_notes(context, namespace, wanted, how, "").await
}

/// Like [`publish`], but also shows `notes`, which are messages about the source of the configs.
pub(crate) async fn publish_with_notes(
    mut context: Context,
    namespace: &str,
    wanted: Vec<DesiredConfig>,
    how: PlanOptions<'_>,
    notes: &str,
) -> CommandResult {
    let plan = PublishPlan::build(&mut context, namespace, wanted, how.prune).await?;
    execute_plan(context, namespace, plan, how, notes).await
}

/// The changes that revert a release.
#[derive(Default)]
pub(crate) struct RevertPlan {
    /// Configs as they were before the release.
    pub(crate) before: Vec<DesiredConfig>,
    /// Configs that did not exist before the release.
    pub(crate) new: Vec<ListedConfig>,
    /// Configs that are not reverted, with the reasons.
    pub(crate) skipped: Vec<String>,
}

/// Restores configs to their state before a release, and deletes those that the release created.
pub(crate) async fn revert_release(
    mut context: Context,
    namespace: &str,
    back: RevertPlan,
    how: PlanOptions<'_>,
) -> CommandResult {
    let mut plan = PublishPlan::build(&mut context, namespace, back.before, None).await?;
    plan.deleted = back.new;
    plan.skipped.extend(back.skipped);
    if plan.write_count() == 0 && plan.skipped.is_empty() {
        return Err(Failure::Failed("nothing to revert: the last release with this message changed nothing; use `rnacos config rollback` to \
             restore a version".to_owned()));
    }
    execute_plan(context, namespace, plan, how, "").await
}

async fn execute_plan(
    mut context: Context,
    namespace: &str,
    plan: PublishPlan,
    how: PlanOptions<'_>,
    notes: &str,
) -> CommandResult {
    let all = plan.write_count();
    let mut counts = plan.format_counts(namespace);
    let shown = format!("{notes}{}", plan.describe());
    // Servers accept configs in a nonexistent namespace, but do not show that namespace in the namespace list.
    let is_new = all > 0 && !namespace_exists(&mut context, namespace).await?;
    if is_new {
        let allowed = validate::namespace_id(namespace);
        allowed.map_err(|reason| Failure::Failed(format!("nothing was changed: {reason}")))?;
        counts.push_str("; the namespace does not exist yet");
    }
    if all > 0 {
        ensure_none_rejected(&plan.rejected_changes(&mut context, namespace, how).await?)?;
    }
    if plan.batch_count() > 1 {
        counts.push_str(&format!(
            "; clients receive the changes in {} batches",
            plan.batch_count()
        ));
    }
    let route = how.release_options;
    let is_partial = !plan.skipped.is_empty();
    let done = |context: &Context, released: &ReleaseResult| {
        release_summary(context, format!("{shown}{counts}"), released, route)
            .with_failure_exit_code(is_partial)
    };
    // Validate with a server-side dry run first. This is unnecessary if the real publish is a single request with no
    // confirmation prompt or other write before it.
    if route.is_dry_run || is_new || !how.yes || plan.batch_count() > 1 {
        let foreseen = plan
            .publish_in_batches(&mut context, namespace, how.message, &route.dry_run())
            .await?;
        if all == 0 || route.is_dry_run {
            return Ok(done(
                &context,
                &foreseen.map_or_else(|| local_dry_run_result(route), Ok)?,
            ));
        }
    } else if all == 0 {
        return Ok(done(&context, &ReleaseResult::default()));
    }
    context.confirm_changes(&format!("{shown}{counts}"), how.yes)?;
    if is_new {
        context.client.create_namespace(namespace, namespace, "").await?;
    }
    match plan
        .publish_in_batches(&mut context, namespace, how.message, route)
        .await?
    {
        Some(released) => return Ok(done(&context, &released)),
        None if route.needs_login() => return Err(unsupported_release_mode_error()),
        None => {}
    }
    let failed = plan.apply_one_by_one(&mut context, namespace, how.message).await;
    if failed.is_empty() {
        return Ok(done(&context, &ReleaseResult::default()));
    }
    Err(failed_writes_error(&failed, all))
}

/// Fails with the reasons if the server would reject any change.
fn ensure_none_rejected(rejected: &[String]) -> Result<(), Failure> {
    if !rejected.is_empty() {
        return Err(Failure::Failed(format!(
            "nothing was changed:\n{}",
            rejected.join("\n")
        )));
    }
    Ok(())
}

/// Returns the error for a partly or fully failed plan. `all` is the total number of writes; `failed` has one line for
/// each failed write.
fn failed_writes_error(failed: &[String], all: usize) -> Failure {
    Failure::Failed(format!(
        "failed to write {} of {}; it is safe to run the command again:\n{}",
        failed.len(),
        crate::output::format_count(all, "config"),
        failed.join("\n")
    ))
}

/// Whether a namespace exists.
pub(crate) async fn namespace_exists(context: &mut Context, namespace: &str) -> Result<bool, Failure> {
    if matches!(namespace, "public" | "") {
        return Ok(true);
    }
    let all = context.client.namespaces().await?;
    let all: BTreeSet<_> = all.iter().map(|known| known.id.as_str()).collect();
    Ok(all.contains(namespace))
}

/// Returns the current server version of a config and the attributes to publish. Fails if the config has changed on the
/// server since planning.
async fn prepare_publish(
    context: &mut Context,
    namespace: &str,
    one: &DesiredConfig,
    planned: Option<&ListedConfig>,
) -> client::Result<(Option<Config>, Attributes)> {
    let key = (namespace, one.group.as_str(), one.data_id.as_str());
    let changed = |what: &str| ClientError::Conflict(format!("the config was {what} concurrently").into());
    // Read the config again: the request must include all attributes, and another user may have changed them.
    let known = match planned {
        None => None,
        Some(planned) => {
            let known = context
                .client
                .get_config(key)
                .await?
                .ok_or_else(|| changed("deleted"))?;
            if planned.md5.is_some() && !known.is_version(planned.md5()) {
                return Err(changed("changed"));
            }
            Some(known)
        }
    };
    let there = known.as_ref().map(|known| known.attributes.clone());
    let mut attributes = one.attributes.clone().with_fallback(&there.unwrap_or_default());
    if attributes.kind.is_empty() {
        infer_config_type_name(&one.data_id).clone_into(&mut attributes.kind);
    }
    Ok((known, attributes))
}

/// Publishes a config, unless it has changed on the server since planning.
async fn publish_planned_config(
    context: &mut Context,
    namespace: &str,
    one: &DesiredConfig,
    planned: Option<&ListedConfig>,
    message: &str,
) -> client::Result<()> {
    let (known, attributes) = prepare_publish(context, namespace, one, planned).await?;
    let condition = match &known {
        None => Condition::Absent,
        Some(known) => Condition::Md5(&known.md5),
    };
    let new = NewConfig {
        content: &one.content,
        attributes: &attributes,
        message,
        condition,
    };
    let key = (namespace, one.group.as_str(), one.data_id.as_str());
    context.client.publish(key, new).await
}

/// Deletes a config, unless it has changed since it was listed.
async fn delete_planned_config(
    context: &mut Context,
    namespace: &str,
    one: &ListedConfig,
) -> client::Result<()> {
    let key = (namespace, one.group.as_str(), one.data_id.as_str());
    match context.client.get_config(key).await? {
        None => Ok(()),
        Some(there) if one.md5.is_some() && !there.is_version(one.md5()) => Err(ClientError::Conflict(
            "not deleted because the config was modified concurrently".into(),
        )),
        Some(_) => context.client.delete_config(key).await,
    }
}
