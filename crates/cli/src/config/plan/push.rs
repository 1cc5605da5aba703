//! The plan for a directory, which `rnacos config push` publishes and `rnacos config diff` prints.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};

use super::{DesiredConfig, PlanOptions, PublishPlan, execute_plan};
use crate::arguments::config::ExcludePatterns;
use crate::config::directory::server_state::{ServerState, Tracking};
use crate::config::directory::state_file::{PulledConfig, StateFile};
use crate::output::{format_count, result_json, sanitize_line, warn};
use crate::{CommandResult, Context, Exit, Failure, Output};
use client::{Client, ReleaseOptions};
use domain::ai::entries::own_addresses;
use domain::ai::entry_copy::describe_addresses;
use domain::config::push::{AdoptedRevision, AdoptionRequest, ConfigRevision};
use domain::model::Md5;
use domain::state::BATCH_STEPS_MAX;

/// The files of a directory, and how to compare them with a namespace.
pub(in crate::config) struct PushSource<'a> {
    pub(in crate::config) dir: &'a Path,
    /// Whether the files are directly in the directory. The user has then named their group.
    pub(in crate::config) is_flat: bool,
    pub(in crate::config) configs: Vec<DesiredConfig>,
    /// What the directory has pulled from this namespace.
    pub(in crate::config) state: Option<StateFile>,
    pub(in crate::config) excluded: &'a ExcludePatterns,
    pub(in crate::config) prune: bool,
    /// Lines about files that are not configs.
    pub(in crate::config) notes: String,
}

/// The directory of a push, and what it has seen.
pub(super) struct PushBase {
    pub(super) dir: PathBuf,
    pub(super) is_flat: bool,
    pub(super) state: Option<StateFile>,
    /// Whether the server records pushes.
    pub(super) is_recorded: bool,
}

/// The changes that bring a namespace to the state of a directory.
pub(in crate::config) struct PushPlan {
    namespace: String,
    dir: PathBuf,
    plan: PublishPlan,
    notes: String,
    follow_up: FollowUp,
}

/// What a successful push does so that the next one can replace the versions that match the directory.
enum FollowUp {
    Nothing,
    Adopt(Vec<AdoptedRevision>),
    /// On Nacos: records these files in the state file, each with the MD5 of its content.
    Record(StateFile, Vec<(String, String, Md5)>),
}

impl PushPlan {
    pub(in crate::config) async fn build(
        context: &mut Context,
        namespace: &str,
        mut source: PushSource<'_>,
        options: &ReleaseOptions,
    ) -> Result<PushPlan, Failure> {
        let server = ServerState::fetch(context, namespace).await?;
        source.skip_application_data(&server);
        let files = source.configs.iter();
        let files = files.map(|config| (config.name(), Md5::of(config.content.as_bytes())));
        let files: HashMap<String, Md5> = files.collect();

        let prune = source.prune.then_some(source.excluded);
        let configs = std::mem::take(&mut source.configs);
        let mut plan =
            PublishPlan::from_listing(context, namespace, server.configs, configs, prune, options.at_ms)
                .await?;
        source.notes.push_str(&plan.describe_ai_addresses());
        plan.push = Some(PushBase {
            dir: source.dir.to_owned(),
            is_flat: source.is_flat,
            state: source.state.clone(),
            is_recorded: matches!(server.tracking, Tracking::Revisions(_)),
        });

        let follow_up = match (server.tracking, source.state) {
            (Tracking::Revisions(revisions), _) => {
                plan.ask_server_for_conflicts(context, namespace, options).await?;
                FollowUp::Adopt(plan.adoptable(revisions, &files, prune))
            }
            (Tracking::StateFile, Some(state)) => {
                plan.find_conflicts_with_state_file(context, namespace, &state)
                    .await?;
                plan.files_to_record(state, files)
            }
            (Tracking::StateFile, None) => FollowUp::Nothing,
        };
        Ok(PushPlan {
            namespace: namespace.to_owned(),
            dir: source.dir.to_owned(),
            plan,
            notes: source.notes,
            follow_up,
        })
    }

    pub(in crate::config) async fn push(
        mut self,
        mut context: Context,
        options: PlanOptions<'_>,
    ) -> CommandResult {
        let namespace = &self.namespace;
        self.plan
            .compute_diffs(&mut context, namespace, &self.dir, true)
            .await?;
        let mut client = context.client.clone();
        let mut output = execute_plan(context, namespace, self.plan, options, &self.notes).await?;
        if output.exit != Exit::Success || options.release_options.is_dry_run {
            return Ok(output);
        }

        // The changes are published, so the push has succeeded even if this fails.
        if let Err(failure) = self.follow_up.run(&mut client, namespace, &self.dir).await {
            warn(format_args!(
                "failed to record that the configs match the directory, so a later push may report a conflict: {failure}"
            ));
            for result in &mut output.results {
                result["warnings"] = result_json("")["warnings"].take();
            }
        }
        Ok(output)
    }

    /// Prints the diff on standard output, and everything else on standard error.
    pub(in crate::config) async fn diff(mut self, mut context: Context) -> CommandResult {
        let plan = &mut self.plan;
        if !plan.skipped.is_empty() {
            return Err(Failure::Failed(plan.skipped.join("\n")));
        }
        plan.compute_diffs(&mut context, &self.namespace, &self.dir, false)
            .await?;
        plan.warn_about_syntax_errors();
        for conflict in plan.conflict_reasons() {
            warn(format_args!("a push would be a conflict: {conflict}"));
        }

        let is_equal = plan.write_count() == 0;
        let document = plan.document(&self.namespace);
        let summary = format!("{}{}", self.notes, document.summary());
        let output = if context.json {
            let mut result = result_json(&summary);
            result["isEqual"] = is_equal.into();
            result["diff"] = String::from_iter(plan.diffs.values().map(String::as_str)).into();
            let mut output = Output::result(result);
            document.add_to(&mut output);
            output
        } else {
            let is_worth_noting = !is_equal || !self.notes.is_empty();
            Output::text(plan.escaped_diffs()).with_stderr_message(is_worth_noting.then_some(summary))
        };
        Ok(output.with_failure_exit_code(!is_equal))
    }
}

impl PushSource<'_> {
    /// Drops the files of configs that applications write, according to the file or to the server.
    fn skip_application_data(&mut self, server: &ServerState) {
        if self.is_flat {
            return;
        }
        let excluded = self.excluded;
        let on_server = server.configs.iter().filter(|config| excluded.skips(config));
        let on_server = on_server.map(|config| (config.group.as_str(), config.data_id.as_str()));
        let on_server: HashSet<_> = on_server.collect();

        let mut skipped = Vec::new();
        self.configs.retain(|config| {
            let is_skipped = on_server.contains(&(config.group.as_str(), config.data_id.as_str()))
                || excluded.skips_application_data(&config.group, &config.data_id, Some(&config.attributes));
            skipped.extend(is_skipped.then(|| config.name()));
            !is_skipped
        });
        if let Some(example) = skipped.first() {
            self.notes.push_str(&format!(
                "! skipped {} that applications write themselves, such as {example}; delete them, or add --include\n",
                format_count(skipped.len(), "file")
            ));
        }
    }
}

impl PublishPlan {
    /// Returns a line for each version of an MCP server or agent that would be published with addresses.
    fn describe_ai_addresses(&self) -> String {
        let mut lines = String::new();
        for config in self.published() {
            let addresses = BTreeSet::from_iter(own_addresses(&config.group, &config.content));
            if !addresses.is_empty() {
                let line = format!(
                    "! {} gives clients {}",
                    config.name(),
                    describe_addresses(&addresses)
                );
                lines.push_str(&sanitize_line(&line));
                lines.push('\n');
            }
        }
        lines
    }

    /// The revisions that no push has made, although the directory matches them.
    fn adoptable(
        &self,
        revisions: HashMap<String, ConfigRevision>,
        files: &HashMap<String, Md5>,
        prune: Option<&ExcludePatterns>,
    ) -> Vec<AdoptedRevision> {
        let written: HashSet<_> = self.published().map(DesiredConfig::name).collect();
        let is_matched = |(name, revision): &(String, ConfigRevision)| match (files.get(name), &revision.md5)
        {
            _ if revision.source.is_open_to_pushes() || written.contains(name) => false,
            (Some(file), Some(server)) => file.to_string() == *server,
            // Without `--prune`, the config may belong to another directory.
            (None, None) => {
                prune.is_some_and(|excluded| !excluded.contains(&revision.group_name, &revision.data_id))
            }
            _ => false,
        };
        let matched = revisions.into_iter().filter(is_matched);
        let adopted = matched.map(|(_, revision)| AdoptedRevision {
            group_name: revision.group_name,
            data_id: revision.data_id,
            revision: revision.revision,
        });
        adopted.collect()
    }

    /// Selects the files whose entry in the state file is outdated after the push.
    fn files_to_record(&self, mut state: StateFile, files: HashMap<String, Md5>) -> FollowUp {
        for config in &self.deleted {
            state.remove(&config.group, &config.data_id);
        }
        let written: HashSet<_> = self.published().map(DesiredConfig::name).collect();
        let mut outdated = Vec::new();
        for (name, md5) in files {
            let Some((group, data_id)) = name.split_once('/') else {
                continue;
            };
            let pulled_md5 = state.get(group, data_id).and_then(|pulled| pulled.md5.as_deref());
            if written.contains(&name) || pulled_md5 != Some(md5.hex().as_str()) {
                outdated.push((group.to_owned(), data_id.to_owned(), md5));
            }
        }
        FollowUp::Record(state, outdated)
    }
}

impl FollowUp {
    async fn run(self, client: &mut Client, namespace: &str, dir: &Path) -> Result<(), Failure> {
        match self {
            FollowUp::Nothing => Ok(()),
            FollowUp::Adopt(revisions) => {
                for revisions in revisions.chunks(BATCH_STEPS_MAX) {
                    let request = AdoptionRequest {
                        namespace_id: namespace.to_owned(),
                        revisions: revisions.to_vec(),
                    };
                    client.adopt_revisions(&request).await?;
                }
                Ok(())
            }
            FollowUp::Record(mut state, files) => {
                for (group, data_id, md5) in files {
                    let config = client.get_config((namespace, &group, &data_id)).await?;
                    if let Some(config) = config.filter(|config| Md5::of(config.content.as_bytes()) == md5) {
                        let pulled = PulledConfig::new(&data_id, md5, &config.attributes, None);
                        state.insert(&group, &data_id, pulled);
                    }
                }
                state.write(dir)
            }
        }
    }
}
