//! Publishes a set of configs: shows how they differ from the server, and writes only the changes.
//!
//! Changes that the server would reject are detected before anything is written, including in a dry run.

mod conflicts;
mod copies;
mod diffs;
mod document;
mod execute;
mod overwritten;
mod push;
mod release;

use std::collections::{BTreeMap, BTreeSet, HashMap};

pub(crate) use self::copies::publish_copies;
use self::document::LastChange;
use self::execute::execute_plan;
use self::push::PushBase;
pub(super) use self::push::{PushPlan, PushSource};
use crate::arguments::config::ExcludePatterns;
use crate::config::directory_scan::is_valid_file_name;
use crate::config::dubbo;
use crate::progress::{Progress, Unit};
use crate::{CommandResult, Context, Failure};
use client::{
    Attributes, ClientError, Condition, Config, DATA_KEYS_UNSUPPORTED_REASON, ListedConfig, NewConfig,
    ReleaseOptions,
};
use domain::ai::mcp;
use domain::api::promotion::PromotionChange;
use domain::archive::infer_config_type_name;
use domain::config::push::PushConflict;
use domain::follow::{application_names, keep_providers};
use domain::model::{ConfigKey, Md5, Md5Hex, NamespaceId, OptionalAttribute, validate};
use domain::secret::reference;

/// The desired state of a config.
#[derive(Debug, Default)]
pub(crate) struct DesiredConfig {
    pub(crate) group: String,
    pub(crate) data_id: String,
    pub(crate) content: String,
    /// Unset attributes keep their current values. The type of a new config is then derived from its Data ID.
    pub(crate) attributes: Attributes,
    /// The attributes that are removed if they are unset, instead of keeping their current values.
    pub(crate) cleared: Vec<OptionalAttribute>,
    /// MD5 of the file from which the content was read, if there is one.
    pub(crate) file_md5: Option<Md5>,
    /// For a copy: the change as the planner has described it.
    pub(crate) planned: Option<Box<PromotionChange>>,
}

impl DesiredConfig {
    fn name(&self) -> String {
        format!("{}/{}", self.group, self.data_id)
    }

    /// The attributes after a publish that replaces a version with the attributes `current`.
    fn resulting_attributes(&self, current: &Attributes) -> Attributes {
        self.attributes
            .clone()
            .with_fallback(&current.without(&self.cleared))
    }

    fn has_valid_name(&self) -> bool {
        validate::group(&self.group).is_ok() && validate::data_id(&self.data_id).is_ok()
    }

    fn has_references(&self) -> bool {
        reference::is_in(self.content.as_bytes())
    }

    /// Returns a warning if a new config looks encrypted and its data key is unknown. Client plugins decrypt every
    /// config whose Data ID starts with `cipher-`.
    fn encryption_warning(&self) -> Option<&'static str> {
        let is_key_missing =
            self.attributes.encrypted_data_key.is_none() && self.data_id.starts_with("cipher-");
        is_key_missing.then_some(
            "the Data ID indicates client-side encryption, but its encrypted data key is missing; clients may be \
             unable to decrypt the content",
        )
    }

    /// The name of the MCP server or agent, if this config is one of its versions.
    fn ai_entry_of_version(&self) -> Option<&str> {
        let groups = [
            mcp::MCP_SERVER_GROUP,
            mcp::MCP_TOOLS_GROUP,
            domain::ai::agent::AGENT_CARD_GROUP,
        ];
        Some(self.attributes.app.as_str())
            .filter(|name| !name.is_empty() && groups.contains(&self.group.as_str()))
    }

    /// Whether the listed config has the same content.
    fn has_same_content(&self, listed: &ListedConfig) -> bool {
        let md5s = [Some(Md5::of(self.content.as_bytes())), self.file_md5];
        let mut md5s = md5s.into_iter().flatten();
        md5s.any(|md5| listed.md5 == Some(md5.hex()))
    }

    /// Describes the difference if the content differs from the server's only in invisible characters.
    fn describe_whitespace_diff(&self, server_md5: Option<Md5Hex>) -> Option<&'static str> {
        let matches_server = |text: String| server_md5 == Some(Md5::of(text.as_bytes()).hex());
        let with_lf = self.content.replace("\r\n", "\n");
        if matches_server(with_lf.clone()) || matches_server(with_lf.replace('\n', "\r\n")) {
            return Some("only the line endings differ");
        }
        let trimmed = self.content.trim_end_matches(['\r', '\n']);
        let differs_only_at_end = ["", "\n", "\r\n"]
            .iter()
            .any(|end| matches_server(format!("{trimmed}{end}")));
        differs_only_at_end.then_some("only the trailing newline differs")
    }
}

/// Options for planning and publishing a set of config changes.
#[derive(Clone, Copy)]
pub(crate) struct PlanOptions<'a> {
    pub(crate) message: &'a str,
    pub(crate) release_options: &'a ReleaseOptions,
    pub(crate) yes: bool,
}

/// A config that exists and will be changed.
struct ChangedConfig {
    desired: DesiredConfig,
    current: ListedConfig,
    /// A remark that is printed after the config's name, such as the changed attributes or an encryption warning; may
    /// be empty.
    note: String,
    /// Names of the attributes that change.
    attribute_names: Vec<&'static str>,
}

impl ChangedConfig {
    /// `earlier_proposal` is scheduled to change the `current` version first.
    fn new(
        desired: DesiredConfig,
        current: ListedConfig,
        attribute_names: Vec<&'static str>,
        earlier_proposal: Option<u64>,
    ) -> ChangedConfig {
        let has_new_data_key = desired.attributes.encrypted_data_key.is_some();
        let is_encrypted = current
            .attributes
            .as_ref()
            .is_some_and(|stored| stored.is_encrypted());
        let note = if desired.has_same_content(&current) {
            match earlier_proposal {
                Some(id) => format!("reverts proposal {id}"),
                None if attribute_names.is_empty() => "resolves the references to secrets".to_owned(),
                None => attribute_names.join(", "),
            }
        } else if let Some(name) = desired.ai_entry_of_version() {
            format!("replaces an existing version of {name}")
        } else if is_encrypted && !has_new_data_key {
            "the config is encrypted; clients will decrypt the new content with the old key".to_owned()
        } else {
            let whitespace_note = desired.describe_whitespace_diff(current.md5);
            whitespace_note.unwrap_or_default().to_owned()
        };
        ChangedConfig {
            desired,
            current,
            note,
            attribute_names,
        }
    }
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
    /// Dubbo mappings that keep their providers, with the explanation. Unlike `skipped`, they are no failure.
    kept: Vec<String>,
    /// Who has published each version that the plan replaces or deletes, when and why. The key is GROUP/DATA_ID.
    overwritten: BTreeMap<String, LastChange>,
    /// For a push: the changes that would revert one on the server, by GROUP/DATA_ID.
    conflicts: BTreeMap<String, PushConflict>,
    /// The diffs that have been computed, by GROUP/DATA_ID.
    diffs: BTreeMap<String, String>,
    /// For a copy: the remarks on new configs, by GROUP/DATA_ID.
    new_notes: BTreeMap<String, String>,
    /// For a copy: the diffs that are shown before the plan, safe for a terminal.
    preview: String,
    /// For a push: what its directory has seen.
    push: Option<PushBase>,
}

impl PublishPlan {
    async fn build(
        context: &mut Context,
        namespace: &str,
        desired_configs: Vec<DesiredConfig>,
        at_ms: Option<i64>,
    ) -> Result<PublishPlan, Failure> {
        let server_configs = context.client.configs_with_attributes(namespace).await?;
        PublishPlan::from_listing(context, namespace, server_configs, desired_configs, None, at_ms).await
    }

    /// With `prune`, the server configs that are not desired are deleted, except those that its patterns skip, and those
    /// that a directory cannot store.
    async fn from_listing(
        context: &mut Context,
        namespace: &str,
        server_configs: Vec<ListedConfig>,
        desired_configs: Vec<DesiredConfig>,
        prune: Option<&ExcludePatterns>,
        at_ms: Option<i64>,
    ) -> Result<PublishPlan, Failure> {
        let scheduled = match at_ms {
            Some(at_ms) => super::proposals::scheduled_changes(context, at_ms).await?,
            None => HashMap::new(),
        };
        let server_configs = server_configs
            .into_iter()
            .map(|config| ((config.group.to_string(), config.data_id.to_string()), config));
        let mut server_configs: BTreeMap<_, _> = server_configs.collect();
        if let Some(excluded) = prune {
            excluded.warn_about_unmatched_patterns(server_configs.keys());
        }
        let example_data_id_by_group: BTreeMap<_, _> = desired_configs
            .iter()
            .map(|config| (&config.group, &config.data_id))
            .collect();
        for (group, data_id) in example_data_id_by_group {
            crate::typo_hints::warn_about_new_group(
                group,
                data_id,
                server_configs
                    .keys()
                    .map(|(group, data_id)| (&**group, &**data_id)),
            );
        }
        if let Some(excluded) = prune {
            check_no_scheduled_creation(namespace, &scheduled, &server_configs, &desired_configs, excluded)?;
        }
        let mut plan = PublishPlan::default();
        let can_store_data_keys = !desired_configs
            .iter()
            .any(|config| config.attributes.is_encrypted())
            || context.client.accepts_data_keys().await?;
        let target_namespace = NamespaceId::new(namespace);
        for mut desired in desired_configs {
            if let Some(relocated_content) =
                mcp::relocate_config_content(&desired.group, &desired.content, None, &target_namespace)
            {
                desired.content = relocated_content;
                desired.file_md5 = None;
            }
            let listed = server_configs.remove(&(desired.group.clone(), desired.data_id.clone()));
            if desired.attributes.is_encrypted() && !can_store_data_keys {
                plan.skipped
                    .push(format!("{}: {DATA_KEYS_UNSUPPORTED_REASON}", desired.name()));
                continue;
            }
            match listed {
                None => plan.new.push(desired),
                Some(listed) => {
                    plan.keep_dubbo_providers(context, namespace, &mut desired)
                        .await?;
                    let key = ConfigKey::new(&target_namespace, &desired.group, &desired.data_id);
                    let earlier_proposal = scheduled.get(&key).map(|(id, _)| *id);
                    plan.plan_existing_config(context, namespace, desired, listed, earlier_proposal)
                        .await?
                }
            }
        }
        if let Some(excluded) = prune {
            let is_prunable = |config: &ListedConfig| {
                is_valid_file_name(&config.group)
                    && is_valid_file_name(&config.data_id)
                    && !excluded.skips(config)
            };
            let prunable = server_configs.into_values().filter(is_prunable).collect();
            plan.plan_deletions(context, namespace, prunable).await?;
        }
        Ok(plan)
    }

    /// Adds the applications of the server's Dubbo mapping to the desired one.
    async fn keep_dubbo_providers(
        &mut self,
        context: &mut Context,
        namespace: &str,
        desired: &mut DesiredConfig,
    ) -> Result<(), Failure> {
        if let Some(existing) =
            dubbo::read_mapping(context, (namespace, &desired.group, &desired.data_id)).await?
            && let Some(merged) = keep_providers(&desired.content, &existing)
        {
            if application_names(&merged) != application_names(&desired.content) {
                self.kept.push(format!(
                    "{}: the Dubbo mapping keeps its providers; to remove one, use `rnacos config put`",
                    desired.name()
                ));
            }
            desired.content = merged;
            desired.file_md5 = None;
        }
        Ok(())
    }

    async fn plan_deletions(
        &mut self,
        context: &mut Context,
        namespace: &str,
        configs: Vec<ListedConfig>,
    ) -> Result<(), Failure> {
        for config in configs {
            let ListedConfig { group, data_id, .. } = &config;
            if dubbo::read_mapping(context, (namespace, group, data_id))
                .await?
                .is_some()
            {
                self.kept.push(format!(
                    "{group}/{data_id}: the Dubbo mapping is kept; to delete it, use `rnacos config rm`"
                ));
            } else {
                self.deleted.push(config);
            }
        }
        Ok(())
    }

    /// Adds a config to the plan according to how it differs from the server's version. `earlier_proposal` is scheduled to
    /// change that version first.
    async fn plan_existing_config(
        &mut self,
        context: &mut Context,
        namespace: &str,
        desired: DesiredConfig,
        mut current: ListedConfig,
        earlier_proposal: Option<u64>,
    ) -> Result<(), Failure> {
        let has_attributes = desired.attributes != Attributes::default() || !desired.cleared.is_empty();
        // Fetch the config if its MD5 or attributes are missing, as in the list responses of Nacos.
        if current.md5.is_none() || (has_attributes && current.attributes.is_none()) {
            let key = (namespace, current.group.as_str(), current.data_id.as_str());
            let stored = context.client.get_config(key).await?.unwrap_or_default();
            let md5 = if stored.is_decrypted {
                Md5::from_hex(&stored.md5)
            } else {
                Some(Md5::of(stored.content.as_bytes()))
            };
            current.md5 = md5.map(|md5| md5.hex());
            current.attributes = Some(Box::new(stored.attributes));
        }
        let changed_attributes = match &current.attributes {
            Some(stored) if has_attributes => desired
                .resulting_attributes(stored)
                .differing_attribute_names(stored),
            _ => Vec::new(),
        };
        let is_equal =
            desired.has_same_content(&current) && changed_attributes.is_empty() && earlier_proposal.is_none();
        if is_equal && !resolves_literal_references(context, namespace, &desired, &current).await? {
            self.unchanged_count += 1;
            return Ok(());
        }
        self.changed.push(ChangedConfig::new(
            desired,
            current,
            changed_attributes,
            earlier_proposal,
        ));
        Ok(())
    }

    fn write_count(&self) -> usize {
        self.new.len() + self.changed.len() + self.deleted.len()
    }

    /// The configs to publish.
    fn published(&self) -> impl Iterator<Item = &DesiredConfig> {
        self.new
            .iter()
            .chain(self.changed.iter().map(|change| &change.desired))
    }

    /// Returns the changes that the caller may not make.
    async fn forbidden_changes(
        &self,
        context: &mut Context,
        namespace: &str,
        options: PlanOptions<'_>,
    ) -> Result<Vec<String>, Failure> {
        // A proposal requires only read permission.
        if options.release_options.is_proposed {
            return Ok(Vec::new());
        }
        let published = self.published();
        let published = published.map(|config| (config.group.as_str(), config.data_id.as_str()));
        let deleted = self.deleted.iter();
        let deleted = deleted.map(|config| (config.group.as_str(), config.data_id.as_str()));
        let configs: Vec<_> = published.chain(deleted).collect();

        let unwritable = context
            .client
            .find_unwritable_configs(namespace, &configs)
            .await?;
        let describe = |(group, data_id)| format!("{group}/{data_id}: no write permission");
        Ok(unwritable.into_iter().map(describe).collect())
    }

    /// Returns the changes that the server would reject as invalid, with the reasons.
    async fn invalid_changes(
        &self,
        context: &mut Context,
        namespace: &str,
        message: &str,
    ) -> Result<Vec<String>, Failure> {
        let limits = context.client.fetch_limits().await?;
        let mut rejected: Vec<_> = limits.check_message(message).err().into_iter().collect();
        for desired in self.published() {
            if let Err(reason) = limits.check_config(&desired.content, &desired.attributes) {
                rejected.push(format!("{}: {reason}", desired.name()));
            }
        }

        let with_references = self.published().filter(|config| config.has_references());
        let with_references: Vec<_> = with_references.map(DesiredConfig::name).collect();
        if !with_references.is_empty() && !context.client.supports_secrets().await? {
            let reason = "the content refers to secrets, which this server does not support";
            rejected.extend(with_references.iter().map(|name| format!("{name}: {reason}")));
        }

        // Validation rules differ between servers, so a group or Data ID that is invalid locally is checked with the
        // server.
        for desired in &self.new {
            if desired.has_valid_name() {
                continue;
            }
            match context
                .client
                .get_config((namespace, &desired.group, &desired.data_id))
                .await
            {
                Err(ClientError::Refused(reason)) => rejected.push(format!("{}: {reason}", desired.name())),
                found => drop(found?),
            }
        }
        Ok(rejected)
    }

    /// Applies the changes one by one, for servers without the atomic release API, and returns the errors. Skips all
    /// deletions if a publish fails, because the failed config may be the replacement for one to be deleted.
    async fn apply_one_by_one(self, context: &mut Context, namespace: &str, message: &str) -> Vec<String> {
        let progress = Progress::new(Some(self.write_count() as u64), Unit::Configs);
        let mut failures = Vec::new();
        let new = self.new.into_iter().map(|desired| (desired, None));
        let changed = self
            .changed
            .into_iter()
            .map(|change| (change.desired, Some(change.current)));
        for (config, current) in new.chain(changed) {
            if let Err(error) =
                publish_planned_config(context, namespace, &config, current.as_ref(), message).await
            {
                failures.push(format!("{}: {error}", config.name()));
            }
            progress.increment();
        }
        let may_delete = failures.is_empty();
        for config in self.deleted {
            let result = if may_delete {
                delete_planned_config(context, namespace, &config).await
            } else {
                Err(ClientError::Refused(
                    "config not deleted because other configs failed to publish".into(),
                ))
            };
            if let Err(error) = result {
                failures.push(format!("{}/{}: {error}", config.group, config.data_id));
            }
            progress.increment();
        }
        failures
    }
}

/// Whether the server has this content with its references to secrets as literal text, and publishing it again would
/// resolve them. Warns if they stay literal.
async fn resolves_literal_references(
    context: &mut Context,
    namespace: &str,
    desired: &DesiredConfig,
    current: &ListedConfig,
) -> Result<bool, Failure> {
    let has_pins = |attributes: &Attributes| !attributes.secret_versions.is_empty();
    if !desired.has_references() || current.attributes.as_deref().is_some_and(has_pins) {
        return Ok(false);
    }

    let secrets = match context.client.list_secrets(namespace).await {
        Ok(list) => list.secrets,
        Err(error @ ClientError::Unreachable(_)) => return Err(error.into()),
        // The server has no secrets, or the user may use none.
        Err(_) => Vec::new(),
    };
    let exists = |name: &&str| secrets.iter().any(|secret| secret.name == *name);
    let can_resolve =
        reference::names(desired.content.as_bytes()).is_ok_and(|names| names.iter().all(exists));
    if !can_resolve {
        crate::output::warn(format_args!(
            "{}: applications get the references to secrets as literal text; create the secrets with \
             `rnacos secret set`, and run this command again as a user who may use them",
            desired.name()
        ));
    }
    Ok(can_resolve)
}

/// Fails if an earlier schedule creates a config that the plan would have to prune. A proposal cannot delete a config
/// that does not exist yet.
fn check_no_scheduled_creation(
    namespace: &str,
    scheduled: &HashMap<ConfigKey, (u64, usize)>,
    server_configs: &BTreeMap<(String, String), ListedConfig>,
    desired_configs: &[DesiredConfig],
    excluded: &ExcludePatterns,
) -> Result<(), Failure> {
    let namespace = NamespaceId::new(namespace);
    for (key, (id, _)) in scheduled
        .iter()
        .filter(|(key, _)| key.namespace_id() == namespace)
    {
        let group = key.group();
        let data_id = key.data_id();
        let exists = server_configs.contains_key(&(group.to_owned(), data_id.to_owned()));
        let is_desired = desired_configs
            .iter()
            .any(|config| config.group == group && config.data_id == data_id);
        if !exists && !is_desired && !excluded.contains(group, data_id) {
            return Err(Failure::Failed(format!(
                "nothing was changed: proposal {id} creates {group}/{data_id} first, and --prune cannot delete it in \
                 advance; withdraw that proposal, or keep the config with --exclude"
            )));
        }
    }
    Ok(())
}

/// The changes that revert a release.
#[derive(Default)]
pub(crate) struct RevertPlan {
    /// Configs as they were before the release.
    pub(crate) to_restore: Vec<DesiredConfig>,
    /// Configs that did not exist before the release.
    pub(crate) to_delete: Vec<ListedConfig>,
    /// Configs that are not reverted, with the reasons.
    pub(crate) skipped: Vec<String>,
}

/// Restores configs to their state before a release, and deletes those that the release created.
pub(crate) async fn revert_release(
    mut context: Context,
    namespace: &str,
    revert_plan: RevertPlan,
    options: PlanOptions<'_>,
) -> CommandResult {
    let mut plan = PublishPlan::build(&mut context, namespace, revert_plan.to_restore, None).await?;
    plan.plan_deletions(&mut context, namespace, revert_plan.to_delete)
        .await?;
    plan.skipped.extend(revert_plan.skipped);
    if plan.write_count() == 0 && plan.skipped.is_empty() {
        return Err(Failure::Failed("nothing to revert: the last release with this message changed nothing; use `rnacos config rollback` to \
             restore a version".to_owned()));
    }
    execute_plan(context, namespace, plan, options, "").await
}

/// Whether a namespace exists.
pub(crate) async fn namespace_exists(context: &mut Context, namespace: &str) -> Result<bool, Failure> {
    if matches!(namespace, "public" | "") {
        return Ok(true);
    }
    let namespaces = context.client.namespaces().await?;
    let namespaces: BTreeSet<_> = namespaces.iter().map(|existing| existing.id.as_str()).collect();
    Ok(namespaces.contains(namespace))
}

/// Returns the current server version of a config and the attributes to publish. Fails if the config has changed on the
/// server since planning.
async fn prepare_publish(
    context: &mut Context,
    namespace: &str,
    desired: &DesiredConfig,
    listed_at_planning: Option<&ListedConfig>,
) -> client::Result<(Option<Config>, Attributes)> {
    let key = (namespace, desired.group.as_str(), desired.data_id.as_str());
    let conflict_error =
        |verb: &str| ClientError::Conflict(format!("the config was {verb} concurrently").into());
    // Read the config again: the request must include all attributes, and another user may have changed them.
    let stored = match listed_at_planning {
        None => None,
        Some(listed_at_planning) => {
            let stored = context
                .client
                .get_config(key)
                .await?
                .ok_or_else(|| conflict_error("deleted"))?;
            if listed_at_planning.md5.is_some() && !stored.is_version(listed_at_planning.md5()) {
                return Err(conflict_error("changed"));
            }
            Some(stored)
        }
    };
    let current_attributes = stored.as_ref().map(|stored| stored.attributes.clone());
    let mut attributes = desired.resulting_attributes(&current_attributes.unwrap_or_default());
    if attributes.kind.is_empty() {
        infer_config_type_name(&desired.data_id).clone_into(&mut attributes.kind);
    }
    Ok((stored, attributes))
}

/// Publishes a config, unless it has changed on the server since planning.
async fn publish_planned_config(
    context: &mut Context,
    namespace: &str,
    desired: &DesiredConfig,
    listed_at_planning: Option<&ListedConfig>,
    message: &str,
) -> client::Result<()> {
    let (stored, attributes) = prepare_publish(context, namespace, desired, listed_at_planning).await?;
    let condition = match &stored {
        None => Condition::Absent,
        Some(stored) => Condition::Md5(&stored.md5),
    };
    let new = NewConfig {
        content: &desired.content,
        attributes: &attributes,
        replaced: stored.as_ref().map(|stored| &stored.attributes),
        message,
        condition,
    };
    let key = (namespace, desired.group.as_str(), desired.data_id.as_str());
    context.client.publish(key, new).await
}

/// Deletes a config, unless it has changed since it was listed.
async fn delete_planned_config(
    context: &mut Context,
    namespace: &str,
    listed: &ListedConfig,
) -> client::Result<()> {
    let key = (namespace, listed.group.as_str(), listed.data_id.as_str());
    match context.client.get_config(key).await? {
        None => Ok(()),
        Some(current) if listed.md5.is_some() && !current.is_version(listed.md5()) => Err(
            ClientError::Conflict("not deleted because the config was modified concurrently".into()),
        ),
        Some(_) => context.client.delete_config(key).await,
    }
}
