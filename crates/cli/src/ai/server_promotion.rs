//! Copies MCP servers and agents for `rnacos config promote` and `rnacos restore --configs-of`. They are stored as
//! configs, but are not copied as text:
//!
//! - An entry that applications register is left alone, because its deployment releases the right version in the
//!   target. So is an entry that the target has created itself.
//! - A version that the target has changed is not replaced.
//! - An entry is left alone if it would give the clients of the target a new address.
//! - The target keeps its settings, the state of its versions, and its rollbacks. A deleted version stays deleted.
//!
//! The pattern `mcp/NAME` or `agent/NAME` lifts the first three rules, except for the versions that applications have
//! released in the target. The name alone lifts the first two, unless it also selects something else: an application
//! often has the name of its MCP server in the Data IDs of its configs.

mod entries;
mod versions;

use std::collections::BTreeSet;

pub(crate) use self::entries::configs_of_matching_entries;
use self::entries::{StoredSummary, TargetEntries};
use self::versions::{Relocation, TargetConfigs};
use crate::arguments::config::PromoteCommand;
use crate::config::plan::DesiredConfig;
use crate::output::sanitize_line;
use client::{Client, Result};
use domain::ai::entries::{EntryId, EntryKind};
use domain::ai::entry_copy::describe_addresses;
use domain::ai::promotion::{LatestVersionRule, SummaryVersions, merge_summaries};

/// Plans the promotion of the MCP servers and agents among some configs.
pub(crate) struct ServerPromotion<'a> {
    client: &'a mut Client,
    from: &'a str,
    to: &'a str,
    pattern: &'a str,
    /// Whether the configs come from a backup of `from`, instead of the server.
    is_restore: bool,
    /// Whether the pattern also selects ordinary configs, prompts or skills.
    selects_others: bool,
    target_entries: TargetEntries,
    /// The qualified names of the entries that were planned so far.
    planned_names: BTreeSet<String>,
    /// One line for each entry that changes, and for everything that is held back.
    notes: Vec<String>,
}

/// An entry of the source.
struct SourceEntry {
    summary: StoredSummary,
    /// Its kind and name, for the plan.
    label: String,
    qualified_name: String,
    is_registered: bool,
    /// Whether the pattern selects only this entry.
    is_named: bool,
    /// Whether the pattern is its qualified name, which confirms its addresses.
    is_confirmed: bool,
}

impl<'a> ServerPromotion<'a> {
    pub(crate) fn new(
        client: &'a mut Client,
        command: &'a PromoteCommand,
        selects_prompts_or_skills: bool,
    ) -> Self {
        ServerPromotion {
            is_restore: false,
            selects_others: selects_prompts_or_skills,
            ..ServerPromotion::restore(client, &command.from, &command.to, &command.pattern)
        }
    }

    /// Plans to restore the entry with the qualified name `pattern` from a backup of the namespace `from`.
    pub(crate) fn restore(client: &'a mut Client, from: &'a str, to: &'a str, pattern: &'a str) -> Self {
        ServerPromotion {
            client,
            from,
            to,
            pattern,
            is_restore: true,
            selects_others: false,
            target_entries: TargetEntries::default(),
            planned_names: BTreeSet::new(),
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
        entry: &EntryId,
        mut configs: Vec<DesiredConfig>,
    ) -> Result<Vec<DesiredConfig>> {
        let Some(source) = self.read_source(entry, &configs).await? else {
            for DesiredConfig { group, data_id, .. } in &configs {
                let kind = entry.kind.label();
                self.notes.push(format!(
                    "not copied: {group}/{data_id}: its {kind} does not exist"
                ));
            }
            return Ok(Vec::new());
        };
        if !self.planned_names.insert(source.qualified_name.clone()) {
            let reason = format!(
                "{} has a second entry with this name, whose ID is {}",
                self.from, entry.id
            );
            self.report_not_copied(&source, &reason);
            return Ok(Vec::new());
        }

        let target = self
            .target_entries
            .find(self.client, self.to, &source.summary)
            .await?;
        let relocation = Relocation {
            from: self.from,
            to: self.to,
            source_id: &entry.id,
            target_id: target.as_ref().map_or(&entry.id, |target| &target.entry.id),
        };
        for config in &mut configs {
            relocation.apply(config);
        }

        match &target {
            None => self.plan_new_entry(&source, configs).await,
            Some(target) => {
                self.plan_existing_entry(&source, target, &relocation, configs)
                    .await
            }
        }
    }

    async fn read_source(
        &mut self,
        entry: &EntryId,
        configs: &[DesiredConfig],
    ) -> Result<Option<SourceEntry>> {
        // A pattern can select versions without their summary.
        let summary = match configs
            .iter()
            .find(|config| config.group == entry.kind.summary_group())
        {
            Some(config) => StoredSummary::parse(entry, config.content.clone()),
            None if self.is_restore => None,
            None => StoredSummary::read(self.client, self.from, entry).await?,
        };
        let Some(summary) = summary else {
            return Ok(None);
        };

        let name = summary.versions.name.as_str();
        let qualified_name = entry.kind.qualified_name(name);
        let is_confirmed = qualified_name == self.pattern;
        let is_named = is_confirmed || ([name, &entry.id].contains(&self.pattern) && !self.selects_others);
        let is_registered = !self.is_restore
            && summary
                .is_registered_by_applications(self.client, self.from)
                .await?;
        Ok(Some(SourceEntry {
            label: format!("{} {name}", entry.kind.label()),
            summary,
            qualified_name,
            is_registered,
            is_named,
            is_confirmed,
        }))
    }

    async fn plan_new_entry(
        &mut self,
        source: &SourceEntry,
        mut configs: Vec<DesiredConfig>,
    ) -> Result<Vec<DesiredConfig>> {
        if source.is_registered && !source.is_named {
            let reason = format!("applications register it when they start in {}", self.to);
            self.report_unless_named(source, &reason);
            return Ok(Vec::new());
        }

        let existing = TargetConfigs::read(self.client, self.to, &configs).await?;
        if !source.is_named {
            let deleted = existing.deleted_versions(self.client, &configs).await?;
            if let Some(latest) = source
                .summary
                .versions
                .latest
                .as_ref()
                .filter(|it| deleted.contains(*it))
            {
                self.report_unless_named(source, &format!("version {latest} was deleted in {}", self.to));
                return Ok(Vec::new());
            }
            self.omit_deleted_versions(source, &mut configs, &deleted);
        }

        let addresses = existing.copied_addresses(&configs);
        if !self.check_addresses(source, &addresses, &[]) {
            return Ok(Vec::new());
        }

        let mut line = format!(
            "+ {}: {}",
            source.label,
            describe_result(&source.summary.versions, &addresses)
        );
        if source.is_registered && source.summary.entry.kind == EntryKind::McpServer {
            line.push_str(&format!(
                "; until a version runs in {}, its clients get no address",
                self.to
            ));
        }
        self.notes.push(line);
        Ok(configs)
    }

    async fn plan_existing_entry(
        &mut self,
        source: &SourceEntry,
        target: &StoredSummary,
        relocation: &Relocation<'_>,
        mut configs: Vec<DesiredConfig>,
    ) -> Result<Vec<DesiredConfig>> {
        let existing = TargetConfigs::read(self.client, self.to, &configs).await?;
        let is_registered_in_target = target.is_registered_by_applications(self.client, self.to).await?;
        let is_registered = source.is_registered || is_registered_in_target;
        let is_separate = target.entry != source.summary.entry;
        if !source.is_named && (is_registered || is_separate) {
            configs.retain(|config| config.group != target.entry.kind.summary_group());
            if is_separate || source.summary.versions != target.versions || existing.differs_from(&configs) {
                self.report_entry_left_alone(source, is_registered, &target.versions);
            }
            return Ok(Vec::new());
        }

        if !self.is_restore {
            let mut deleted = existing.deleted_versions(self.client, &configs).await?;
            deleted.retain(|version| !target.versions.lists(version));
            if let Some(latest) = source
                .summary
                .versions
                .latest
                .as_ref()
                .filter(|it| deleted.contains(*it))
            {
                self.report_not_copied(source, &format!("version {latest} was deleted in {}", self.to));
                return Ok(Vec::new());
            }
            self.omit_deleted_versions(source, &mut configs, &deleted);
        }
        self.omit_changed_versions(
            source,
            &existing,
            relocation,
            is_registered_in_target,
            &mut configs,
        )
        .await?;

        let addresses = existing.copied_addresses(&configs);
        let known_addresses = target.latest_addresses(self.client, self.to).await?;
        if !self.check_addresses(source, &addresses, &known_addresses) {
            return Ok(Vec::new());
        }

        let rule = if is_registered && !self.is_restore {
            LatestVersionRule::FollowSource
        } else {
            LatestVersionRule::OnlyNewVersions
        };
        let result = merge_into_target(&mut configs, target, rule);
        if existing.differs_from(&configs) {
            let mut line = format!("~ {}: {}", source.label, describe_result(&result, &addresses));
            let needs_providers = source.is_registered && target.entry.kind == EntryKind::McpServer;
            if needs_providers && result.latest != target.versions.latest {
                line.push_str(&format!("; clients get that version once it runs in {}", self.to));
            }
            self.notes.push(line);
        }
        self.report_kept_states(source, &result);
        Ok(configs)
    }

    fn omit_deleted_versions(
        &mut self,
        source: &SourceEntry,
        configs: &mut Vec<DesiredConfig>,
        deleted: &BTreeSet<String>,
    ) {
        for version in deleted {
            self.report_not_copied(source, &format!("version {version} was deleted in {}", self.to));
        }
        versions::remove_versions(configs, deleted);
    }

    /// Removes the configs of the versions whose content in the target must stay.
    async fn omit_changed_versions(
        &mut self,
        source: &SourceEntry,
        existing: &TargetConfigs<'_>,
        relocation: &Relocation<'_>,
        is_registered_in_target: bool,
        configs: &mut Vec<DesiredConfig>,
    ) -> Result<()> {
        let mut kept = BTreeSet::new();
        for version in existing
            .changed_versions(self.client, configs, relocation)
            .await?
        {
            let reason = format!("version {version} has other content in {}", self.to);
            if is_registered_in_target || existing.is_released_by_application(&version) {
                self.report_not_copied(source, &format!("{reason}, where an application has released it"));
            } else if source.is_named {
                continue;
            } else {
                let pattern = &source.qualified_name;
                self.report_not_copied(
                    source,
                    &format!("{reason}; to replace it, use the pattern {pattern}"),
                );
            }
            kept.insert(version);
        }
        versions::remove_configs_of(configs, &kept);
        Ok(())
    }

    /// Whether these addresses may be copied. The clients of the target already get the `known` ones.
    fn check_addresses(
        &mut self,
        source: &SourceEntry,
        addresses: &BTreeSet<String>,
        known: &[String],
    ) -> bool {
        let new = BTreeSet::from_iter(
            addresses
                .iter()
                .filter(|address| !known.contains(address))
                .cloned(),
        );
        if new.is_empty() || source.is_confirmed {
            return true;
        }
        let reason = format!("clients in {} would get {}", self.to, describe_addresses(&new));
        self.report_unless_named(source, &reason);
        false
    }

    fn report_not_copied(&mut self, source: &SourceEntry, reason: &str) {
        self.notes.push(format!("not copied: {}: {reason}", source.label));
    }

    fn report_unless_named(&mut self, source: &SourceEntry, reason: &str) {
        let pattern = &source.qualified_name;
        self.report_not_copied(
            source,
            &format!("{reason}; to copy it, use the pattern {pattern}"),
        );
    }

    fn report_entry_left_alone(
        &mut self,
        source: &SourceEntry,
        is_registered: bool,
        target: &SummaryVersions,
    ) {
        let cause = if is_registered {
            "applications register it"
        } else {
            "it was created separately"
        };
        let reason = format!(
            "{cause} in {}, where it keeps {}",
            self.to,
            describe_latest(target)
        );
        self.report_unless_named(source, &reason);
    }

    fn report_kept_states(&mut self, source: &SourceEntry, result: &SummaryVersions) {
        let Self { from, to, .. } = *self;
        let versions = &source.summary.versions;
        for version in result
            .offline
            .iter()
            .filter(|version| versions.online.contains(version))
        {
            self.report_not_copied(source, &format!("version {version} stays offline in {to}"));
        }
        if let Some(latest) = &versions.latest
            && result.latest != versions.latest
            && !result.offline.contains(latest)
        {
            let from = if self.is_restore { "the backup" } else { from };
            let reason = format!(
                "{to} keeps {}, although {latest} is the latest in {from}; change that in the console",
                describe_latest(result)
            );
            self.report_not_copied(source, &reason);
        }
    }
}

/// Merges the summary among `configs` with that of the target. Returns the versions that the target has afterwards.
fn merge_into_target(
    configs: &mut [DesiredConfig],
    target: &StoredSummary,
    rule: LatestVersionRule,
) -> SummaryVersions {
    let group = target.entry.kind.summary_group();
    let Some(summary) = configs.iter_mut().find(|config| config.group == group) else {
        return target.versions.clone();
    };
    if let Some(merged) = merge_summaries(group, &summary.content, &target.content, rule) {
        summary.content = merged;
    }
    SummaryVersions::parse(&summary.content).unwrap_or_else(|| target.versions.clone())
}

fn describe_result(versions: &SummaryVersions, copied_addresses: &BTreeSet<String>) -> String {
    let latest = describe_latest(versions);
    if copied_addresses.is_empty() {
        return latest;
    }
    format!("{latest}; copies {}", describe_addresses(copied_addresses))
}

fn describe_latest(versions: &SummaryVersions) -> String {
    match &versions.latest {
        Some(latest) => format!("latest version {latest}"),
        None => "no online version".to_owned(),
    }
}
