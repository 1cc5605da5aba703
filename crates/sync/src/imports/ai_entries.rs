//! Keeps an import from hiding an MCP server, and from reverting what operators and applications did to an entry.

use std::collections::BTreeSet;

use migration::item::Item;

use super::configs::raw_name;
use super::synced_items::Tracking;
use super::{ImportOptions, Importer, ItemImportResult, Outcome};
use domain::ai::entries::{EntryPart, own_addresses};
use domain::ai::entry_copy::describe_addresses;
use rnacos_service::config::ai_copies::IncomingPart;

/// The result for an item that the target keeps on purpose. It is listed, but is no failure.
pub(super) fn kept(reason: String) -> ItemImportResult {
    ItemImportResult {
        is_newer: true,
        ..ItemImportResult::new(Outcome::Kept, reason)
    }
}

impl Importer {
    /// Returns the result for a config of an MCP server or agent that must not be written.
    pub(super) fn keep_ai_entry(
        &self,
        item: &Item,
        tracking: Option<&Tracking>,
        options: &ImportOptions,
    ) -> Option<ItemImportResult> {
        let config = match item {
            Item::Config(config) if EntryPart::is_possible_in(&config.name.group) => config,
            _ => return None,
        };
        let state = &self.sync.configs.state;
        let key = raw_name(&config.name).key().ok()?;
        let incoming = IncomingPart::new(state, &key, &config.attributes.app, &config.content)?;
        if let Some(conflict) = incoming.name_conflict() {
            return Some(kept(conflict));
        }

        // A rollback that an earlier import has brought is the source's to revert.
        let local = state.get(&key);
        let is_as_synced = tracking
            .zip(local)
            .is_some_and(|(tracking, local)| tracking.is_as_synced(&local));
        if is_as_synced || options.ignores_base {
            return None;
        }
        incoming.reverted_change().map(kept)
    }
}

/// Names the entry that a config belongs to, and its addresses. The Data IDs of an MCP server show neither.
pub(super) fn describe_ai_config(item: &Item) -> Option<String> {
    let Item::Config(config) = item else {
        return None;
    };
    let part = EntryPart::of(&config.name.group, &config.name.name, &config.content)?;
    let label = format!("{} {}", part.entry.kind.label(), part.name?);
    let addresses = BTreeSet::from_iter(own_addresses(&config.name.group, &config.content));
    if addresses.is_empty() {
        return Some(label);
    }
    Some(format!("{label} with {}", describe_addresses(&addresses)))
}
