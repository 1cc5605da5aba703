//! Promotes MCP servers and agents for `rnacos config promote`. They are stored as configs, but are not copied as text:
//!
//! - An entry that applications register is left alone if the target has it, because its deployment releases the
//!   right version there. So is an entry that the target has created itself.
//! - A version that the target has changed is not replaced.
//! - The target keeps its settings, and the state of its versions.
//!
//! The first two rules do not apply to an entry whose name or ID is the pattern of the command, unless that pattern also
//! selects something else. An application often has the name of its MCP server in the Data IDs of its configs.

mod entries;

use std::collections::BTreeSet;

pub(crate) use self::entries::configs_of_matching_entries;
use self::entries::{Entry, EntryKind, StoredSummary, TargetEntries, version_of_config};
use crate::arguments::config::PromoteCommand;
use crate::config::plan::DesiredConfig;
use crate::output::sanitize_line;
use client::{Client, Result};
use domain::ai::mcp;
use domain::ai::promotion::{LatestVersionRule, SummaryVersions, merge_summaries};
use domain::model::NamespaceId;

/// Plans the promotion of the MCP servers and agents among some configs.
pub(crate) struct ServerPromotion<'a> {
    client: &'a mut Client,
    from: &'a str,
    to: &'a str,
    pattern: &'a str,
    /// Whether the pattern also selects ordinary configs, prompts or skills.
    selects_others: bool,
    target_entries: TargetEntries,
    /// One line for each entry that changes, and for everything that is held back.
    notes: Vec<String>,
}

impl<'a> ServerPromotion<'a> {
    pub(crate) fn new(
        client: &'a mut Client,
        command: &'a PromoteCommand,
        selects_prompts_or_skills: bool,
    ) -> Self {
        ServerPromotion {
            client,
            from: &command.from,
            to: &command.to,
            pattern: &command.pattern,
            selects_others: selects_prompts_or_skills,
            target_entries: TargetEntries::default(),
            notes: Vec::new(),
        }
    }

    /// Returns the configs to publish in the target, and the lines for the plan.
    pub(crate) async fn plan(mut self, configs: Vec<DesiredConfig>) -> Result<(Vec<DesiredConfig>, String)> {
        let (mut planned, entries) = entries::group_by_entry(configs);
        self.selects_others |= !planned.is_empty();
        for (entry, configs) in entries {
            planned.extend(self.plan_entry(&entry, configs).await?);
        }
        let notes = self.notes.iter().map(|note| sanitize_line(note) + "\n");
        Ok((planned, notes.collect()))
    }

    async fn plan_entry(
        &mut self,
        entry: &Entry,
        mut configs: Vec<DesiredConfig>,
    ) -> Result<Vec<DesiredConfig>> {
        for config in &mut configs {
            config.content = self.relocated(&config.group, std::mem::take(&mut config.content));
        }
        let Some(source) = StoredSummary::read(self.client, self.from, entry).await? else {
            return Ok(configs);
        };
        let label = format!("{} {}", entry.kind.label(), source.versions.name);
        let is_registered = source
            .is_registered_by_applications(self.client, self.from)
            .await?;
        let Some(target) = self.target_entries.find(self.client, self.to, &source).await? else {
            let latest = describe_latest(&source.versions);
            let consequence = self.consequence(entry.kind, is_registered);
            self.notes.push(format!("+ {label}: {latest}{consequence}"));
            return Ok(configs);
        };

        let is_registered =
            is_registered || target.is_registered_by_applications(self.client, self.to).await?;
        let qualified_name = entry.kind.qualified_name(&source.versions.name);
        let names = [source.versions.name.as_str(), &entry.id, &qualified_name];
        if names.contains(&self.pattern) && !self.selects_others {
            for config in configs.iter_mut().filter(|_| entry.kind == EntryKind::McpServer) {
                config.data_id = config.data_id.replacen(&entry.id, &target.entry.id, 1);
                config.content = config.content.replace(&entry.id, &target.entry.id);
            }
        } else if is_registered || target.entry != *entry {
            configs.retain(|config| version_of_config(config).is_some());
            let has_other_versions = source.versions != target.versions || target.entry != *entry;
            if has_other_versions || self.changes_target(&configs).await? {
                self.report_entry_left_alone(&label, &qualified_name, is_registered, &target.versions);
            }
            return Ok(Vec::new());
        } else {
            for version in self.remove_changed_versions(&mut configs).await? {
                self.notes.push(format!(
                    "not copied: {label}: version {version} has other content in {}; to replace it, use the pattern {qualified_name}",
                    self.to
                ));
            }
        }

        let rule = if is_registered {
            LatestVersionRule::FollowSource
        } else {
            LatestVersionRule::OnlyNewVersions
        };
        let mut result = target.versions.clone();
        if let Some(summary) = configs
            .iter_mut()
            .find(|config| config.group == entry.kind.summary_group())
        {
            if let Some(merged) = merge_summaries(&summary.group, &summary.content, &target.content, rule) {
                summary.content = merged;
            }
            result = SummaryVersions::parse(&summary.content).unwrap_or(result);
        }
        if self.changes_target(&configs).await? {
            let consequence = self.consequence(
                entry.kind,
                is_registered && result.latest != target.versions.latest,
            );
            self.notes
                .push(format!("~ {label}: {}{consequence}", describe_latest(&result)));
        }
        self.report_kept_states(&label, &source.versions, &result);
        Ok(configs)
    }

    /// Rewrites an MCP server version to refer to the services of the target namespace.
    fn relocated(&self, group: &str, content: String) -> String {
        let source = NamespaceId::new(self.from);
        let target = NamespaceId::new(self.to);
        mcp::relocate_config_content(group, &content, Some(&source), &target).unwrap_or(content)
    }

    /// What clients get from a version whose application may not run in the target yet.
    fn consequence(&self, kind: EntryKind, needs_application: bool) -> String {
        let address = match kind {
            _ if !needs_application => return String::new(),
            EntryKind::McpServer => "no address".to_owned(),
            EntryKind::Agent => format!("the address in its card from {}", self.from),
        };
        format!(
            "; until that version runs in {}, its clients get {address}",
            self.to
        )
    }

    async fn changes_target(&mut self, configs: &[DesiredConfig]) -> Result<bool> {
        for config in configs {
            let existing = self
                .client
                .get_config((self.to, &config.group, &config.data_id))
                .await?;
            if existing.is_none_or(|existing| existing.content != config.content) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Removes the configs of the versions whose content in the target has not come from the source, and returns those
    /// versions.
    async fn remove_changed_versions(
        &mut self,
        configs: &mut Vec<DesiredConfig>,
    ) -> Result<BTreeSet<String>> {
        let mut changed = BTreeSet::new();
        for config in configs.iter() {
            if let Some(version) = version_of_config(config)
                && let Some(existing) = self
                    .client
                    .get_config((self.to, &config.group, &config.data_id))
                    .await?
                && existing.content != config.content
                && !self.is_in_source_history(config, &existing.content).await?
            {
                changed.insert(version);
            }
        }
        configs.retain(|config| version_of_config(config).is_none_or(|version| !changed.contains(&version)));
        Ok(changed)
    }

    async fn is_in_source_history(&mut self, config: &DesiredConfig, content: &str) -> Result<bool> {
        let key = (self.from, config.group.as_str(), config.data_id.as_str());
        for change in self.client.fetch_config_history(key).await? {
            let (earlier, _) = self.client.fetch_stored_content(key, &change.id).await?;
            if self.relocated(&config.group, earlier) == content {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn report_entry_left_alone(
        &mut self,
        label: &str,
        qualified_name: &str,
        is_registered: bool,
        target: &SummaryVersions,
    ) {
        let reason = if is_registered {
            "applications register it"
        } else {
            "it was created separately"
        };
        self.notes.push(format!(
            "not copied: {label}: {reason} in {}, where it keeps {}; to copy it, use the pattern {qualified_name}",
            self.to,
            describe_latest(target)
        ));
    }

    fn report_kept_states(&mut self, label: &str, source: &SummaryVersions, result: &SummaryVersions) {
        let Self { from, to, .. } = *self;
        for version in result
            .offline
            .iter()
            .filter(|version| source.online.contains(version))
        {
            self.notes.push(format!(
                "not copied: {label}: version {version} stays offline in {to}"
            ));
        }
        if let Some(latest) = &source.latest
            && result.latest != source.latest
            && !result.offline.contains(latest)
        {
            self.notes.push(format!(
                "not copied: {label}: {to} keeps {}, although {latest} is the latest in {from}; change that in the console",
                describe_latest(result)
            ));
        }
    }
}

fn describe_latest(versions: &SummaryVersions) -> String {
    match &versions.latest {
        Some(latest) => format!("latest version {latest}"),
        None => "no online version".to_owned(),
    }
}
