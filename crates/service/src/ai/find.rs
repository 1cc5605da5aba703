//! Searches for MCP servers, agents, prompts and skills in several namespaces.

use serde::Serialize;
use serde_json::Value;

use super::AiRegistry;
use crate::search_pattern::SearchPattern;
use domain::access::{Resource, VisibilityFilter};
use domain::ai::prompts_and_skills::Kind;
use domain::ai::{JsonObject, mcp, string_field};
use domain::config::Pattern;
use domain::kinds::StoredKind;
use domain::model::{NamespaceId, PageRequest};

/// An entry of the AI registry in a list.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AiSearchHit {
    #[schemars(with = "String", extend("enum" = ["mcpServer", "agent", "prompt", "skill"]))]
    kind: StoredKind,
    namespace_id: String,
    name: String,
    /// ID of an MCP server.
    id: Option<String>,
    /// The version that clients get.
    version: Option<String>,
    description: String,
    /// Whether the entry is disabled.
    is_off: bool,
}

impl AiRegistry {
    /// Returns the entries of these kinds whose names match and that the client may see, sorted by name. Blocks the
    /// thread.
    pub fn find(
        &self,
        namespaces: &[NamespaceId],
        kinds: &[StoredKind],
        name: &SearchPattern,
        visible: &VisibilityFilter,
    ) -> Vec<AiSearchHit> {
        let mut found = Vec::new();
        for namespace in namespaces {
            let is_wanted = |one: &str| {
                name.matches(one) && visible.is_visible(&Resource::for_ai_resource(namespace, Some(one)))
            };
            let entry = |kind, name: &str| AiSearchHit {
                kind,
                namespace_id: namespace.as_public_str().to_owned(),
                name: name.to_owned(),
                id: None,
                version: None,
                description: String::new(),
                is_off: false,
            };
            let summary = |kind, summary: &JsonObject| {
                let field = |name| string_field(summary, name).map(str::to_owned);
                AiSearchHit {
                    id: field("id").filter(|_| kind == StoredKind::McpServer),
                    version: field("version"),
                    description: field("description").unwrap_or_default(),
                    is_off: summary.get(mcp::ENABLED_FIELD) == Some(&Value::Bool(false)),
                    ..entry(kind, string_field(summary, "name").unwrap_or_default())
                }
            };
            if kinds.contains(&StoredKind::McpServer) {
                let names = self.mcp.index.find_matching(namespace, &Pattern::blur(""));
                let wanted = names.iter().filter(|(name, _)| is_wanted(name));
                let stored = wanted.filter_map(|(_, data_id)| self.mcp.open_summary(namespace, data_id));
                found.extend(stored.map(|stored| summary(StoredKind::McpServer, &stored.list_item())));
            }
            if kinds.contains(&StoredKind::Agent) {
                let agents = self.visible_agents(namespace, visible);
                let wanted = agents
                    .iter()
                    .filter(|agent| string_field(agent, "name").is_some_and(is_wanted));
                found.extend(wanted.map(|agent| summary(StoredKind::Agent, agent)));
            }
            for kind in Kind::ALL
                .into_iter()
                .filter(|kind| kinds.contains(&StoredKind::from(*kind)))
            {
                let all = self.resources.list(kind, namespace);
                found.extend(
                    all.iter()
                        .filter(|(name, _)| is_wanted(name))
                        .map(|(name, resource)| AiSearchHit {
                            version: resource.latest_version().map(|latest| latest.version.to_string()),
                            description: resource.description.to_string(),
                            is_off: resource.is_disabled,
                            ..entry(kind.into(), name)
                        }),
                );
            }
        }
        found.sort_by(|one, other| one.name.cmp(&other.name));
        found
    }

    /// Returns all agents of a namespace that the client may see.
    fn visible_agents(&self, namespace: &NamespaceId, visible: &VisibilityFilter) -> Vec<JsonObject> {
        let page = PageRequest {
            number: 1,
            size: usize::MAX,
        };
        self.agents
            .list(namespace, &Pattern::blur(""), visible, page)
            .items
    }
}
