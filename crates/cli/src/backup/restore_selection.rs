//! Selects the configs that `rnacos restore --configs-of` publishes.
//!
//! What applications write for themselves describes what ran at the time of the backup. It is restored only on request.

use std::collections::{BTreeMap, BTreeSet};

use crate::arguments::backup::RestoreCommand;
use crate::config::plan::DesiredConfig;
use crate::output::format_count;
use domain::ai::entries::{EntryId, EntryKind, EntryPart};
use domain::application_data::ApplicationData;

/// The qualified name of the MCP server or agent that the command restores, if it names one.
pub(super) fn named_entry(command: &RestoreCommand) -> Option<&str> {
    command
        .data_id
        .as_deref()
        .filter(|name| EntryKind::is_qualified_name(name))
}

/// Keeps only the configs of the entry with this qualified name.
pub(super) fn retain_entry(configs: &mut Vec<DesiredConfig>, qualified_name: &str) {
    let names = entry_names(configs);
    configs.retain(|config| {
        let name = part_of(config).and_then(|part| names.get(&part.entry));
        name.is_some_and(|name| name == qualified_name)
    });
}

/// Removes the configs that applications write, unless the command asks for them. Returns the lines that report this.
pub(super) fn remove_application_data(
    configs: &mut Vec<DesiredConfig>,
    command: &RestoreCommand,
    is_same_namespace: bool,
) -> BTreeSet<String> {
    // In another namespace, only the name of an entry confirms its addresses.
    let keeps_entries = is_same_namespace && (command.data_id.is_some() || command.group.is_some());
    let names = entry_names(configs);
    let mut lines = BTreeSet::new();
    let mut dubbo_count = 0;
    configs.retain(|config| {
        if let Some(part) = part_of(config) {
            if !keeps_entries {
                let own_name = part.name.as_ref().unwrap_or(&config.attributes.app);
                let name = names.get(&part.entry).cloned();
                let name = name.unwrap_or_else(|| part.entry.kind.qualified_name(own_name));
                lines.insert(format!(
                    "not restored: {name}; to restore it, use --data-id {name}"
                ));
            }
            return keeps_entries;
        }

        // People keep their own configs in the group of Dubbo's metadata.
        let is_left_out = match ApplicationData::of_name(&config.group, &config.data_id) {
            Some(ApplicationData::DubboMapping) => command.data_id.is_none() && command.group.is_none(),
            Some(ApplicationData::DubboMetadata) => command.data_id.is_none(),
            Some(ApplicationData::AiEntry) | None => false,
        };
        dubbo_count += u64::from(is_left_out);
        !is_left_out
    });

    if dubbo_count > 0 {
        let count = format_count(dubbo_count, "config");
        lines.insert(format!(
            "not restored: {count} that Dubbo applications write; to restore one, use --data-id"
        ));
    }
    lines
}

/// The qualified name of each entry whose summary is among the configs.
fn entry_names(configs: &[DesiredConfig]) -> BTreeMap<EntryId, String> {
    let summaries = configs
        .iter()
        .filter_map(part_of)
        .filter(|part| part.version.is_none());
    let named = summaries.filter_map(|part| {
        let name = part.entry.kind.qualified_name(&part.name?);
        Some((part.entry, name))
    });
    named.collect()
}

fn part_of(config: &DesiredConfig) -> Option<EntryPart> {
    EntryPart::of(&config.group, &config.data_id, &config.content)
}
