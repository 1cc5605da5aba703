//! The rules for the promotion of an MCP server or agent to a namespace that already has it.
//!
//! A summary is both a list of releases and the operators' settings for one environment. Copying it like any other
//! config would revert hotfixes, and make a private server public.

use std::collections::BTreeSet;

use serde_json::Value;

use super::prompts_and_skills::State;
use super::summary::{self, VERSION_DETAILS_FIELD, rolled_back_versions};
use super::version::Version;
use super::{JsonObject, agent, array_field, mcp};

/// Fields that belong to an environment.
const TARGET_FIELDS: [&str; 3] = ["scope", "labels", mcp::ENABLED_FIELD];

/// Which version is the latest one in the target after a promotion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LatestVersionRule {
    /// The latest version of the source, if it is new in the target and not lower than the latest one there.
    OnlyNewVersions,
    /// The latest version of the source, unless the target has taken it offline or rolled it back, or both namespaces
    /// have moved past it.
    FollowSource,
}

/// The versions that a summary lists.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SummaryVersions {
    /// Name of the MCP server or agent.
    pub name: String,
    /// The version that clients get by default.
    pub latest: Option<String>,
    /// All versions that clients can get.
    pub online: Vec<String>,
    /// The versions that were published, but are hidden now.
    pub offline: Vec<String>,
    /// The online versions that an operator has rolled back.
    pub rolled_back: Vec<String>,
    /// The draft of an MCP server.
    pub draft: Option<String>,
}

impl SummaryVersions {
    /// Parses the summary of an MCP server or agent. `None` for any other content.
    pub fn parse(content: &str) -> Option<SummaryVersions> {
        let summary = mcp::McpServerSummary::parse(content.as_bytes())?;
        let lists = [VERSION_DETAILS_FIELD, mcp::HIDDEN_VERSIONS_FIELD];
        if !lists.iter().any(|list| summary.0.contains_key(*list)) {
            return None;
        }
        let offline = summary
            .hidden_versions()
            .filter(|(_, state)| *state == State::Offline);
        Some(SummaryVersions {
            name: summary.name().to_owned(),
            latest: summary.latest_version().map(str::to_owned),
            online: summary.versions().map(str::to_owned).collect(),
            offline: offline.map(|(version, _)| version.to_owned()).collect(),
            rolled_back: rolled_back_versions(&summary.0).map(str::to_owned).collect(),
            draft: summary.draft().map(str::to_owned),
        })
    }

    /// The versions in any state.
    pub fn all(&self) -> impl Iterator<Item = &String> {
        self.online.iter().chain(&self.offline).chain(&self.draft)
    }

    /// Whether the entry has this version, in any state.
    pub fn lists(&self, version: &str) -> bool {
        self.all().any(|listed| listed == version)
    }
}

/// Whether an MCP server version has addresses only while an application with that version is registered.
pub fn needs_registered_providers(specification: &str) -> bool {
    let Ok(server) = serde_json::from_str::<JsonObject>(specification) else {
        return false;
    };
    if mcp::is_local_process_server(&server) || mcp::direct_address(&server).is_some() {
        return false;
    }
    let version_suffix = format!("::{}", mcp::specification_version(&server).unwrap_or_default());
    mcp::backend_service_ref(&server).is_some_and(|service| {
        service.group == mcp::MCP_ENDPOINT_GROUP || service.service.ends_with(&version_suffix)
    })
}

/// Removes versions other than the latest one from the content of a summary.
pub fn without_versions(content: &str, versions: &BTreeSet<String>) -> Option<String> {
    let mut summary = summary::parse_summary(content.as_bytes())?;
    let is_removed = |detail: &Value| detail["version"].as_str().is_some_and(|it| versions.contains(it));
    for field in [VERSION_DETAILS_FIELD, mcp::HIDDEN_VERSIONS_FIELD] {
        if let Some(Value::Array(details)) = summary.get_mut(field) {
            details.retain(|detail| !is_removed(detail));
        }
    }
    Some(Value::Object(summary).to_string())
}

/// Returns the content to publish in the target; `None` if that is `source`.
pub fn merge_summaries(group: &str, source: &str, target: &str, rule: LatestVersionRule) -> Option<String> {
    let source = summary::parse_summary(source.as_bytes())?;
    let target = summary::parse_summary(target.as_bytes())?;
    let mut merged = if keeps_latest_version(&source, &target, rule) {
        target.clone()
    } else {
        source.clone()
    };
    for field in [VERSION_DETAILS_FIELD, mcp::HIDDEN_VERSIONS_FIELD] {
        let versions = merge_versions(field, &source, &target);
        if !versions.is_empty() || merged.contains_key(field) {
            merged.insert(field.to_owned(), versions.into());
        }
    }
    for field in TARGET_FIELDS {
        match target.get(field) {
            Some(value) => merged.insert(field.to_owned(), value.clone()),
            None if field == mcp::ENABLED_FIELD && summary::latest_version(&target).is_none() => None,
            None => merged.remove(field),
        };
    }
    if merged == source {
        return None;
    }
    let mark = if group == mcp::MCP_SUMMARY_GROUP {
        mcp::IS_LATEST_FIELD
    } else {
        agent::LATEST_FIELD
    };
    summary::update_latest_version(&mut merged, mark);
    Some(Value::Object(merged).to_string())
}

/// How far a version has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Unknown,
    Draft,
    /// Online or offline. Each environment decides that itself.
    Released,
}

fn stage(summary: &JsonObject, version: &str) -> Stage {
    if summary::versions(summary).any(|published| published == version) {
        return Stage::Released;
    }
    let mut hidden = array_field(summary, mcp::HIDDEN_VERSIONS_FIELD).iter();
    match hidden.find(|entry| entry["version"] == version) {
        None => Stage::Unknown,
        Some(entry) if entry["status"] == State::Draft.as_str() => Stage::Draft,
        Some(_) => Stage::Released,
    }
}

/// The latest version of the target may be a hotfix or a rollback.
fn keeps_latest_version(source: &JsonObject, target: &JsonObject, rule: LatestVersionRule) -> bool {
    let current = summary::latest_version(target);
    let Some(promoted) = summary::latest_version(source) else {
        return current.is_some();
    };
    let is_released = stage(target, promoted) == Stage::Released;
    let numbers = current
        .and_then(Version::parse_lenient)
        .zip(Version::parse_lenient(promoted));
    let is_lower = numbers.is_some_and(|(current, promoted)| current > promoted);
    match rule {
        LatestVersionRule::FollowSource => {
            let is_offline = is_released && !summary::versions(target).any(|online| online == promoted);
            let is_rolled_back = rolled_back_versions(target).any(|rolled_back| rolled_back == promoted);
            // Some applications never move the mark, so that of the source can be a version that has long stopped.
            let is_outdated = is_lower && summary::highest_accepted_version(source) != Some(promoted);
            is_offline || is_rolled_back || is_outdated
        }
        LatestVersionRule::OnlyNewVersions if is_released => current != Some(promoted),
        LatestVersionRule::OnlyNewVersions => is_lower,
    }
}

fn merge_versions(field: &str, source: &JsonObject, target: &JsonObject) -> Vec<Value> {
    let is_kept = |entry: &&Value| {
        let version = entry["version"].as_str().unwrap_or_default();
        stage(target, version) == Stage::Released || stage(source, version) == Stage::Unknown
    };
    let promoted = array_field(source, field).iter().filter(|entry| !is_kept(entry));
    let kept = array_field(target, field).iter().filter(is_kept);
    kept.chain(promoted).cloned().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::ai::agent::AgentSummary;
    use crate::ai::mcp::McpServerSummary;

    fn specification(version: &str) -> JsonObject {
        let fields = json!({"name": "weather", "version": version, "description": version});
        serde_json::from_value(fields).expect("an object")
    }

    fn server(versions: &[&str]) -> McpServerSummary {
        let mut summary = McpServerSummary(JsonObject::new());
        for version in versions {
            summary.release_version("7", &specification(version), true, 0);
        }
        summary
    }

    fn promote(source: &McpServerSummary, target: &McpServerSummary) -> McpServerSummary {
        let source = source.to_config_content();
        let merged = merge_summaries(
            mcp::MCP_SUMMARY_GROUP,
            &source,
            &target.to_config_content(),
            LatestVersionRule::OnlyNewVersions,
        );
        McpServerSummary::parse(merged.unwrap_or(source).as_bytes()).expect("a summary")
    }

    #[test]
    fn target_keeps_its_changes_and_gets_new_releases() {
        let hotfixed = server(&["1.0.0", "1.1.0", "1.1.1"]);
        let mut withdrawn = server(&["1.0.0", "1.1.0"]);
        withdrawn.hide_version("1.1.0", State::Offline, 0);
        let rolled_back = server(&["1.0.0", "1.1.0", "1.0.0"]);
        for mut target in [hotfixed, withdrawn, rolled_back] {
            target.0.insert("labels".into(), json!({"stable": "1.0.0"}));
            target.0.insert("enabled".into(), false.into());
            let mut source = server(&["1.0.0", "1.1.0"]);
            source.0.insert("scope".into(), "PUBLIC".into());
            assert_eq!(promote(&source, &target).0, target.0);

            source.release_version("7", &specification("2.0.0"), true, 0);
            let merged = promote(&source, &target);
            assert_eq!(merged.latest_version(), Some("2.0.0"));
            for (version, state) in target.version_states() {
                assert_eq!(merged.version_state(version), Some(state));
            }
            for field in ["scope", "labels", "enabled"] {
                assert_eq!(merged.0.get(field), target.0.get(field));
            }
            assert_eq!(promote(&source, &merged).0, merged.0);
        }
    }

    #[test]
    fn target_gets_releases_but_no_outages() {
        let mut drafted = server(&["1.0.0"]);
        drafted.hide_version("1.1.0", State::Draft, 0);
        let published = server(&["1.0.0", "1.1.0"]);
        let mut withdrawn = published.clone();
        withdrawn.hide_version("1.1.0", State::Offline, 0);
        let mut target = server(&["1.0.0"]);
        for source in [drafted, published] {
            target = promote(&source, &target);
            assert_eq!(target.0, source.0);
        }
        withdrawn.0.insert("enabled".into(), false.into());
        assert_eq!(promote(&withdrawn, &target).0, target.0);
    }

    #[test]
    fn new_version_becomes_the_latest_if_its_number_has_no_order() {
        let merged = promote(&server(&["1.0.0.9", "1.0.0.10"]), &server(&["1.0.0.9"]));
        assert_eq!(merged.latest_version(), Some("1.0.0.10"));
    }

    #[test]
    fn agent_keeps_its_hotfix() {
        let mut summary = AgentSummary(JsonObject::new());
        summary.release_version(&specification("1.0.0"), "URL", true, 0);
        let source = summary.to_config_content();
        summary.release_version(&specification("1.0.1"), "URL", true, 0);
        let target = summary.to_config_content();
        assert_eq!(
            merge_summaries(
                agent::AGENT_SUMMARY_GROUP,
                &source,
                &target,
                LatestVersionRule::OnlyNewVersions
            ),
            Some(target)
        );
    }
}
