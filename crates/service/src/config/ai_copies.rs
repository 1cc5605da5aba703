//! Protects the MCP servers and agents of a namespace from imports and clones, which write configs one at a time.

use std::borrow::Cow;
use std::sync::Arc;

use super::Configs;
use super::import_export::{ImportTarget, TransferResult};
use crate::base::blocking::run_blocking;
use domain::ai::entries::{EntryKind, EntryPart};
use domain::ai::entry_copy::{EntryCopy, HeldConfigs};
use domain::ai::promotion::{SummaryVersions, needs_registered_providers};
use domain::ai::{agent, mcp};
use domain::archive::{Archive, ConfigDescriptor};
use domain::config::Entry;
use domain::model::{ConfigKey, NamespaceId, Reason};
use domain::state::Reader;
use engine::error::Result;

/// A config that is about to be written as a part of an MCP server or agent.
pub struct IncomingPart<'a> {
    state: &'a Reader,
    key: &'a ConfigKey,
    content: &'a str,
    part: EntryPart,
    /// The name of the entry.
    name: String,
}

impl<'a> IncomingPart<'a> {
    /// `None` for an ordinary config. The application name of tools and resources is the name of their server.
    pub fn new(
        state: &'a Reader,
        key: &'a ConfigKey,
        app_name: &str,
        content: &'a str,
    ) -> Option<IncomingPart<'a>> {
        let part = EntryPart::of(key.group(), key.data_id(), content)?;
        let name = part.name.clone().unwrap_or_else(|| app_name.to_owned());
        Some(IncomingPart {
            state,
            key,
            content,
            part,
            name,
        })
    }

    /// The kind and the name of the entry, for messages.
    fn label(&self) -> String {
        format!("{} {}", self.part.entry.kind.label(), self.name)
    }

    /// Reports that the namespace has another MCP server with this name. The state would reject only the summary.
    pub fn name_conflict(&self) -> Option<String> {
        if self.part.entry.kind != EntryKind::McpServer {
            return None;
        }
        // The older versions of a renamed server have a name that another server may use by now.
        if self.part.version.is_some() && self.stored_summary().is_some() {
            return None;
        }

        let namesakes = self
            .state
            .mcp_summaries_named(&self.key.namespace_id(), &self.name);
        if namesakes.contains(self.key) {
            return None;
        }
        let other_id = mcp::parse_summary_data_id(namesakes.first()?.data_id())?;
        Some(format!("{} already exists with the ID {other_id}", self.label()))
    }

    /// Reports that the write would revert a rollback or a withdrawal, or replace what an application has released.
    pub fn reverted_change(&self) -> Option<String> {
        let stored = self.stored_summary()?;
        let change = match &self.part.version {
            Some(version) => self.reverted_change_of_version(&stored, version)?,
            None => self.reverted_change_of_summary(&stored)?,
        };
        Some(format!(
            "{} is left unchanged, because {change} in the target",
            self.label()
        ))
    }

    fn reverted_change_of_version(&self, stored: &SummaryVersions, version: &str) -> Option<String> {
        if self.was_deleted(stored, version) {
            return Some(format!("version {version} was deleted"));
        }
        let current = self.state.get(self.key)?;
        let replaces_card = is_card_of_application(&current) && *current.content != *self.content.as_bytes();
        replaces_card.then(|| format!("an application has released version {version}"))
    }

    fn reverted_change_of_summary(&self, stored: &SummaryVersions) -> Option<String> {
        let incoming = SummaryVersions::parse(self.content)?;
        for version in &incoming.online {
            if stored.offline.contains(version) {
                return Some(format!("version {version} is offline"));
            }
            if stored.rolled_back.contains(version) && !incoming.rolled_back.contains(version) {
                return Some(format!("version {version} was rolled back"));
            }
            if self.was_deleted(stored, version) {
                return Some(format!("version {version} was deleted"));
            }
        }

        let mut newest = stored.latest.iter().chain(stored.online.last());
        let dropped =
            newest.find(|version| !incoming.lists(version) && self.is_released_by_application(version))?;
        Some(format!("an application has released version {dropped}"))
    }

    fn stored_summary(&self) -> Option<SummaryVersions> {
        let entry = &self.part.entry;
        let key = ConfigKey::new(
            &self.key.namespace_id(),
            entry.kind.summary_group(),
            &entry.summary_data_id(),
        );
        SummaryVersions::parse(str::from_utf8(&self.state.get(&key)?.content).ok()?)
    }

    fn was_deleted(&self, stored: &SummaryVersions, version: &str) -> bool {
        !stored.lists(version) && self.state.has_deleted(&self.version_key(version))
    }

    fn is_released_by_application(&self, version: &str) -> bool {
        self.state.get(&self.version_key(version)).is_some_and(|config| {
            is_card_of_application(&config)
                || needs_registered_providers(&String::from_utf8_lossy(&config.content))
        })
    }

    fn version_key(&self, version: &str) -> ConfigKey {
        let (group, data_id) = self.part.entry.version_config(version);
        ConfigKey::new(&self.key.namespace_id(), group, &data_id)
    }
}

fn is_card_of_application(config: &Entry) -> bool {
    let mut tags = config.attributes.tags.iter();
    tags.any(|tag| **tag == *agent::RELEASED_BY_APPLICATION_TAG)
}

/// The configs that an import or a clone leaves out.
pub(super) struct HeldBack(HeldConfigs);

impl HeldBack {
    /// Returns `target` with these configs excluded.
    pub(super) fn exclude_from(&self, target: &ImportTarget) -> ImportTarget {
        let mut target = target.clone();
        target.excluded.extend(self.0.keys().cloned());
        target
    }

    /// Adds the reasons to a result. A name that the state has found to be taken is no failure either.
    pub(super) fn explain(&self, result: &mut TransferResult) {
        for item in &mut result.skipped {
            if let Some(reason) = self.0.get(&format!("{}/{}", item.group, item.data_id)) {
                item.message = Some(reason.clone());
            }
        }
        let taken = result
            .failed
            .extract_if(.., |item| item.reason == Some(Reason::NameTaken));
        result.skipped.extend(taken);
    }
}

impl Configs {
    /// Finds the configs of an archive that must not be imported. Returns the archive too.
    pub(super) async fn hold_back_from_archive(
        &self,
        mut archive: Archive,
        target: &NamespaceId,
    ) -> Result<(Archive, HeldBack)> {
        let state = Arc::clone(&self.state);
        let target = target.clone();
        let bytes_max = self.settings.content_bytes_max;
        run_blocking(move || {
            let mut held = HeldConfigs::new();
            let mut copy = EntryCopy::new(&target);
            copy.add_archive(&mut archive, bytes_max, |about, content| {
                held.extend(find_conflict(&state, &target, about, content));
            });
            held.extend(copy.held_configs(&[]));
            (archive, HeldBack(held))
        })
        .await
    }

    /// Finds the configs that must not be cloned. Each has its name in the target, its content, and its source namespace.
    pub(super) fn hold_back_from_clone<'a>(
        &self,
        configs: impl Iterator<Item = (&'a ConfigDescriptor, Cow<'a, str>, &'a NamespaceId)>,
        target: &NamespaceId,
    ) -> HeldBack {
        let mut held = HeldConfigs::new();
        let mut copy = EntryCopy::new(target);
        for (about, content, origin) in configs {
            copy.add(about, &content, Some(origin));
            held.extend(find_conflict(&self.state, target, about, &content));
        }
        held.extend(copy.held_configs(&[]));
        HeldBack(held)
    }
}

/// Returns the `GROUP/DATA_ID` of a config and the reason, if it conflicts with an entry of the target.
fn find_conflict(
    state: &Reader,
    target: &NamespaceId,
    about: &ConfigDescriptor,
    content: &str,
) -> Option<(String, String)> {
    let key = ConfigKey::new(target, &about.group, &about.data_id);
    let incoming = IncomingPart::new(state, &key, &about.attributes.app_name, content)?;
    let reason = incoming.name_conflict().or_else(|| incoming.reverted_change())?;
    Some((format!("{}/{}", about.group, about.data_id), reason))
}
