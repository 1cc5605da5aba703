//! Merges the summary of an MCP server or agent into the one that the target of a promotion already has.
//!
//! A summary is both a list of releases and the operators' settings for one environment. Copying it like any other
//! config would revert hotfixes, and make a private server public.

use serde_json::Value;

use super::resource::State;
use super::summary::{self, VERSION_DETAILS_FIELD};
use super::{JsonObject, agent, array_field, mcp};

/// Fields that belong to an environment.
const TARGET_FIELDS: [&str; 2] = ["scope", "labels"];

/// Whether the configs of this group are summaries.
pub fn is_summary_group(group: &str) -> bool {
    [mcp::MCP_SUMMARY_GROUP, agent::AGENT_SUMMARY_GROUP].contains(&group)
}

/// Returns the content to publish in the target; `None` if that is `source`.
pub fn merge_summaries(group: &str, source: &str, target: &str) -> Option<String> {
    let source = summary::parse_summary(source.as_bytes())?;
    let target = summary::parse_summary(target.as_bytes())?;
    // `agent` is also a plausible group for ordinary configs.
    if group == agent::AGENT_SUMMARY_GROUP && !source.contains_key(VERSION_DETAILS_FIELD) {
        return None;
    }
    let mut merged = if keeps_latest_version(&source, &target) {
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
            None => merged.remove(field),
        };
    }
    if [&source, &target]
        .iter()
        .any(|side| side.get(mcp::ENABLED_FIELD) == Some(&Value::Bool(false)))
    {
        merged.insert(mcp::ENABLED_FIELD.to_owned(), false.into());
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

/// How far a version has come. A promotion never sets it back.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Unknown,
    Draft,
    Online,
    Offline,
}

fn stage(summary: &JsonObject, version: &str) -> Stage {
    if summary::versions(summary).any(|published| published == version) {
        return Stage::Online;
    }
    let mut hidden = array_field(summary, mcp::HIDDEN_VERSIONS_FIELD).iter();
    match hidden.find(|entry| entry["version"] == version) {
        None => Stage::Unknown,
        Some(entry) if entry["status"] == State::Draft.as_str() => Stage::Draft,
        Some(_) => Stage::Offline,
    }
}

/// Whether the target has taken the source's latest version offline, or has replaced it with one of its own.
fn keeps_latest_version(source: &JsonObject, target: &JsonObject) -> bool {
    let is_own = |version: &str| stage(source, version) < Stage::Online;
    match summary::latest_version(source).map(|latest| stage(target, latest)) {
        Some(Stage::Unknown | Stage::Draft) => false,
        Some(Stage::Offline) => true,
        Some(Stage::Online) | None => summary::latest_version(target).is_some_and(is_own),
    }
}

fn merge_versions(field: &str, source: &JsonObject, target: &JsonObject) -> Vec<Value> {
    let is_target_ahead = |entry: &&Value| {
        let version = entry["version"].as_str().unwrap_or_default();
        stage(target, version) > stage(source, version)
    };
    let promoted = array_field(source, field)
        .iter()
        .filter(|entry| !is_target_ahead(entry));
    let kept = array_field(target, field).iter().filter(is_target_ahead);
    promoted.chain(kept).cloned().collect()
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
        let merged = merge_summaries(mcp::MCP_SUMMARY_GROUP, &source, &target.to_config_content());
        McpServerSummary::parse(merged.unwrap_or(source).as_bytes()).expect("a summary")
    }

    #[test]
    fn target_keeps_its_changes_and_gets_new_releases() {
        let hotfixed = server(&["1.0.0", "1.1.0", "1.1.1"]);
        let mut withdrawn = server(&["1.0.0", "1.1.0"]);
        withdrawn.hide_version("1.1.0", State::Offline, 0);
        for mut target in [hotfixed, withdrawn] {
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
    fn unchanged_target_follows_the_source() {
        let mut drafted = server(&["1.0.0"]);
        drafted.hide_version("1.1.0", State::Draft, 0);
        let published = server(&["1.0.0", "1.1.0"]);
        let mut withdrawn = published.clone();
        withdrawn.hide_version("1.1.0", State::Offline, 0);
        let mut target = server(&["1.0.0"]);
        for source in [drafted, published, withdrawn] {
            target = promote(&source, &target);
            assert_eq!(target.0, source.0);
        }
    }

    #[test]
    fn agent_keeps_its_hotfix() {
        let mut summary = AgentSummary(JsonObject::new());
        summary.release_version(&specification("1.0.0"), "URL", true, 0);
        let source = summary.to_config_content();
        summary.release_version(&specification("1.0.1"), "URL", true, 0);
        let target = summary.to_config_content();
        assert_eq!(
            merge_summaries(agent::AGENT_SUMMARY_GROUP, &source, &target),
            Some(target)
        );
    }
}
