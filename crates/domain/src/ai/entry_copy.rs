//! Decides which MCP servers and agents an archive or a clone may bring into a namespace.
//!
//! An entry from another namespace is held back if applications register it, or if it contains an address, because both
//! describe what runs in that namespace. The configs of an entry refer to each other, so they are held back together.

use std::collections::{BTreeMap, BTreeSet};

use super::entries::{EntryId, EntryPart, own_addresses};
use super::mcp;
use super::promotion::{SummaryVersions, needs_registered_providers};
use crate::archive::{Archive, ConfigDescriptor};
use crate::model::NamespaceId;

/// The reason for each config that is not copied, by `GROUP/DATA_ID`.
pub type HeldConfigs = BTreeMap<String, String>;

/// Collects the configs of a copy.
#[derive(Debug)]
pub struct EntryCopy {
    target: NamespaceId,
    entries: BTreeMap<EntryId, CopiedEntry>,
}

#[derive(Debug, Default)]
struct CopiedEntry {
    name: Option<String>,
    /// The `GROUP/DATA_ID` of each of its configs.
    configs: BTreeSet<String>,
    /// The versions that its summary offers to clients.
    listed_versions: Vec<String>,
    addresses: BTreeSet<String>,
    is_registered: bool,
    /// The namespaces that its configs are known to come from.
    origins: BTreeSet<NamespaceId>,
}

impl EntryCopy {
    /// Starts a copy into a namespace.
    pub fn new(target: &NamespaceId) -> EntryCopy {
        EntryCopy {
            target: target.clone(),
            entries: BTreeMap::new(),
        }
    }

    /// Adds a config under its name in the target. `origin` is the namespace that it comes from, if that is known.
    pub fn add(&mut self, about: &ConfigDescriptor, content: &str, origin: Option<&NamespaceId>) {
        let ConfigDescriptor { group, data_id, .. } = about;
        let Some(part) = EntryPart::of(group, data_id, content) else {
            return;
        };
        let entry = self.entries.entry(part.entry).or_default();
        entry.configs.insert(format!("{group}/{data_id}"));
        entry.addresses.extend(own_addresses(group, content));
        entry.is_registered |= group == mcp::MCP_SERVER_GROUP && needs_registered_providers(content);

        let recorded = || mcp::original_namespace(&serde_json::from_str(content).ok()?);
        entry.origins.extend(origin.cloned().or_else(recorded));

        // The older versions of a renamed server have its earlier name.
        if part.version.is_none() {
            entry.name = part.name;
            entry.listed_versions = SummaryVersions::parse(content).unwrap_or_default().online;
        } else if entry.name.is_none() {
            entry.name = part.name;
        }
    }

    /// Adds the configs of an archive, and calls `visit` with each one that can be a part of an entry. Those that
    /// cannot be read are left to the import, which reports them.
    pub fn add_archive(
        &mut self,
        archive: &mut Archive,
        bytes_max: usize,
        mut visit: impl FnMut(&ConfigDescriptor, &str),
    ) {
        for (position, (_, about)) in archive.configs().iter().enumerate() {
            if EntryPart::is_possible_in(&about.group)
                && let Ok((about, content)) = archive.read_config(position, bytes_max)
            {
                self.add(&about, &content, archive.namespace());
                visit(&about, &content);
            }
        }
    }

    /// The qualified names of the entries.
    pub fn qualified_names(&self) -> impl Iterator<Item = String> {
        let entries = self.entries.iter();
        entries.filter_map(|(id, entry)| Some(id.kind.qualified_name(entry.name.as_ref()?)))
    }

    /// The configs that must not be copied. `confirmed` has the qualified names of the entries that the user has named.
    pub fn held_configs(&self, confirmed: &[String]) -> HeldConfigs {
        let mut held = HeldConfigs::new();
        for (id, entry) in &self.entries {
            let name = entry.name.as_ref().unwrap_or(&id.id);
            let qualified_name = id.kind.qualified_name(name);
            let is_from_target = entry.origins.iter().eq([&self.target]);
            if is_from_target || confirmed.contains(&qualified_name) {
                continue;
            }
            let Some(cause) = entry.cause_to_hold_back(id) else {
                continue;
            };

            let reason = format!(
                "{} {name} is not copied between namespaces, because {cause}; to copy it, name {qualified_name} in \
                 `rnacos config promote` or `rnacos import zip --entry`",
                id.kind.label()
            );
            held.extend(
                entry
                    .configs
                    .iter()
                    .map(|config| (config.clone(), reason.clone())),
            );
        }
        held
    }
}

impl CopiedEntry {
    fn cause_to_hold_back(&self, id: &EntryId) -> Option<String> {
        if !self.addresses.is_empty() {
            return Some(format!("it has {}", describe_addresses(&self.addresses)));
        }
        if self.is_registered {
            return Some("applications register it".to_owned());
        }

        let is_missing = |version: &&String| {
            let (group, data_id) = id.version_config(version);
            !self.configs.contains(&format!("{group}/{data_id}"))
        };
        let missing = self.listed_versions.iter().find(is_missing)?;
        Some(format!("the config of its version {missing} is not included"))
    }
}

/// Lists addresses for a message: `the address A`, or `the addresses A, B`.
pub fn describe_addresses(addresses: &BTreeSet<String>) -> String {
    let noun = if addresses.len() == 1 {
        "address"
    } else {
        "addresses"
    };
    let list = Vec::from_iter(addresses.iter().map(String::as_str)).join(", ");
    format!("the {noun} {list}")
}
