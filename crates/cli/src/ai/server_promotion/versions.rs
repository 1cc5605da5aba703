//! Compares the configs of an MCP server or agent with those in the target namespace.

use std::collections::{BTreeMap, BTreeSet};

use super::entries::is_card_of_application;
use crate::config::plan::DesiredConfig;
use client::{Client, Config, Result};
use domain::ai::entries::{EntryId, EntryPart, own_addresses};
use domain::ai::mcp;
use domain::ai::promotion::{needs_registered_providers, without_versions};
use domain::model::NamespaceId;

/// Rewrites the configs of an entry for the target, where it refers to other services and may have another ID.
pub(super) struct Relocation<'a> {
    pub(super) from: &'a str,
    pub(super) to: &'a str,
    pub(super) source_id: &'a str,
    pub(super) target_id: &'a str,
}

impl Relocation<'_> {
    pub(super) fn apply(&self, config: &mut DesiredConfig) {
        config.data_id = config.data_id.replacen(self.source_id, self.target_id, 1);
        config.content = self.relocated(&config.group, &config.content);
    }

    fn relocated(&self, group: &str, content: &str) -> String {
        let source = NamespaceId::new(self.from);
        let target = NamespaceId::new(self.to);
        let moved = mcp::relocate_config_content(group, content, Some(&source), &target);
        moved
            .as_deref()
            .unwrap_or(content)
            .replace(self.source_id, self.target_id)
    }

    /// Whether the source once had this content for a relocated config.
    async fn is_in_source_history(
        &self,
        client: &mut Client,
        config: &DesiredConfig,
        content: &str,
    ) -> Result<bool> {
        // After a restore, the history of the source is that of the target.
        if NamespaceId::new(self.from) == NamespaceId::new(self.to) {
            return Ok(false);
        }
        let data_id = config.data_id.replacen(self.target_id, self.source_id, 1);
        let key = (self.from, config.group.as_str(), data_id.as_str());
        for change in client.fetch_config_history(key).await? {
            let (earlier, _) = client.fetch_stored_content(key, &change.id).await?;
            if self.relocated(&config.group, &earlier) == content {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// What the target has under the names of an entry's configs.
pub(super) struct TargetConfigs<'a> {
    namespace: &'a str,
    /// By group and Data ID.
    configs: BTreeMap<(String, String), Config>,
    /// The versions that applications have released in the target.
    released_by_applications: BTreeSet<String>,
}

impl<'a> TargetConfigs<'a> {
    pub(super) async fn read(
        client: &mut Client,
        namespace: &'a str,
        wanted: &[DesiredConfig],
    ) -> Result<TargetConfigs<'a>> {
        let mut configs = BTreeMap::new();
        let mut released_by_applications = BTreeSet::new();
        for config in wanted {
            let Some(existing) = client
                .get_config((namespace, &config.group, &config.data_id))
                .await?
            else {
                continue;
            };
            let needs_providers =
                config.group == mcp::MCP_SERVER_GROUP && needs_registered_providers(&existing.content);
            if needs_providers || is_card_of_application(&existing) {
                released_by_applications.extend(version_of(config));
            }
            configs.insert((config.group.clone(), config.data_id.clone()), existing);
        }
        Ok(TargetConfigs {
            namespace,
            configs,
            released_by_applications,
        })
    }

    fn get(&self, config: &DesiredConfig) -> Option<&Config> {
        self.configs.get(&(config.group.clone(), config.data_id.clone()))
    }

    fn is_changed_by(&self, config: &DesiredConfig) -> bool {
        self.get(config)
            .is_none_or(|existing| existing.content != config.content)
    }

    /// Whether publishing these configs would change the target.
    pub(super) fn differs_from(&self, configs: &[DesiredConfig]) -> bool {
        configs.iter().any(|config| self.is_changed_by(config))
    }

    pub(super) fn is_released_by_application(&self, version: &str) -> bool {
        self.released_by_applications.contains(version)
    }

    /// The addresses in the configs that would be written.
    pub(super) fn copied_addresses(&self, configs: &[DesiredConfig]) -> BTreeSet<String> {
        let written = configs.iter().filter(|config| self.is_changed_by(config));
        written
            .flat_map(|config| own_addresses(&config.group, &config.content))
            .collect()
    }

    /// The versions with a config that only the history of the target has.
    pub(super) async fn deleted_versions(
        &self,
        client: &mut Client,
        configs: &[DesiredConfig],
    ) -> Result<BTreeSet<String>> {
        let mut deleted = BTreeSet::new();
        for config in configs.iter().filter(|config| self.get(config).is_none()) {
            let key = (self.namespace, config.group.as_str(), config.data_id.as_str());
            if let Some(version) = version_of(config)
                && !client.fetch_config_history(key).await?.is_empty()
            {
                deleted.insert(version);
            }
        }
        Ok(deleted)
    }

    /// The versions whose content in the target has not come from the source.
    pub(super) async fn changed_versions(
        &self,
        client: &mut Client,
        configs: &[DesiredConfig],
        relocation: &Relocation<'_>,
    ) -> Result<BTreeSet<String>> {
        let mut changed = BTreeSet::new();
        for config in configs {
            if let Some(existing) = self.get(config)
                && existing.content != config.content
                && let Some(version) = version_of(config)
                && !relocation
                    .is_in_source_history(client, config, &existing.content)
                    .await?
            {
                changed.insert(version);
            }
        }
        Ok(changed)
    }
}

/// Removes the configs of some versions. The summary still lists them.
pub(super) fn remove_configs_of(configs: &mut Vec<DesiredConfig>, versions: &BTreeSet<String>) {
    configs.retain(|config| version_of(config).is_none_or(|version| !versions.contains(&version)));
}

/// Removes some versions from the configs of an entry, including its summary.
pub(super) fn remove_versions(configs: &mut Vec<DesiredConfig>, versions: &BTreeSet<String>) {
    if versions.is_empty() {
        return;
    }
    remove_configs_of(configs, versions);
    for config in configs {
        if EntryId::of_summary(&config.group, &config.data_id).is_some()
            && let Some(content) = without_versions(&config.content, versions)
        {
            config.content = content;
        }
    }
}

/// The version that a config stores; `None` for a summary.
fn version_of(config: &DesiredConfig) -> Option<String> {
    EntryPart::of(&config.group, &config.data_id, &config.content)?.version
}
