//! The AI registry: MCP servers, agents, prompts and skills.
//!
//! MCP servers and agents are stored as configs, whose Data IDs and contents gateways depend on ([`domain::ai`]). A
//! release changes all configs of a server or agent in one log entry. Editing such a config manually changes the
//! registry, because lookups by name use an index derived from the configs ([`index`]).
//!
//! The endpoints of MCP servers and agents are service instances, and decide which version clients get (`serving`).
//! This module checks every permission before any lookup.
//!
//! Prompts and skills have a table of their own ([`prompts_and_skills`]).

mod agents;
mod client_endpoints;
mod find;
pub mod http_clients;
pub mod index;
mod mcp;
mod mcp_changes;
mod mcp_services;
mod mcp_updates;
mod notices;
pub mod promotion;
pub mod prompts_and_skills;
mod serving;
pub mod skills;
mod store;
mod undo;

use std::sync::Arc;

use serde_json::value::RawValue;

pub use self::agents::{AgentQuery, AgentRelease, Agents};
pub use self::find::AiSearchHit;
use self::index::McpIndex;
pub use self::mcp::{McpClientKind, McpServerJson, McpServers, McpVersion};
pub use self::mcp_changes::{McpRelease, McpReleaseMode};
use self::prompts_and_skills::{AiResourceIndex, AiResources};
pub use self::serving::{ReadTransport, VersionCatalogs, VersionStatus};
pub use self::store::{AiStore, parse_namespace};
use super::base::dependencies::SharedDependencies;
use super::base::readiness::Readiness;
use domain::ai::JsonObject;
use domain::model::ConfigKey;
use engine::error::{Error, Result};

/// Maximum [weight](proto::json_weight) of a specification or a card. It is lower than that of a request, because a
/// release keeps several copies of the parsed object.
const OBJECT_WEIGHT_MAX: usize = 100_000;

/// The AI registry: agents, MCP servers, prompts and skills.
#[derive(Debug)]
pub struct AiRegistry {
    /// Agents and their cards.
    pub agents: Agents,
    /// MCP servers.
    pub mcp: Arc<McpServers>,
    /// Prompts and skills.
    pub resources: Arc<AiResources>,
    /// Storage and permission checks shared by agents, MCP servers, prompts and skills.
    pub store: AiStore,
    readiness: Arc<Readiness>,
}

impl AiRegistry {
    /// Creates the AI registry. `index` and `applied` must be notified of state changes.
    pub fn new(
        shared: &SharedDependencies,
        store: AiStore,
        index: Arc<McpIndex>,
        applied: Arc<AiResourceIndex>,
    ) -> AiRegistry {
        AiRegistry {
            agents: Agents { store: store.clone() },
            mcp: Arc::new(McpServers {
                store: store.clone(),
                index,
                client_endpoints: client_endpoints::ClientEndpointCache::default(),
            }),
            resources: Arc::new(AiResources::new(store.clone(), applied)),
            store,
            readiness: Arc::clone(&shared.readiness),
        }
    }

    /// Whether a config stores a version of an MCP server or agent for which providers are registered.
    pub(crate) fn has_providers(&self, key: &ConfigKey) -> bool {
        self.mcp.index.has_providers(key)
    }

    /// Waits until this node has loaded all data that the AI registry serves.
    ///
    /// # Errors
    /// The node has not caught up in time.
    pub async fn wait_until_ready(&self) -> Result<()> {
        self.readiness.wait_until_state_readable().await
    }
}

/// Reads a JSON object from a request.
///
/// # Errors
/// The text is not a JSON object, or has too many values.
pub fn parse_json_object(name: &'static str, json: &str) -> Result<JsonObject> {
    if proto::json_weight::weigh(json.as_bytes()) > OBJECT_WEIGHT_MAX {
        return Err(Error::TooLarge(format!(
            "{name} has more than {OBJECT_WEIGHT_MAX} values"
        )));
    }
    serde_json::from_str(json)
        .map_err(|error| Error::Invalid(format!("{name} is not a JSON object: {error}")))
}

/// Parses a JSON object that is stored verbatim. `null` yields `None`.
///
/// # Errors
/// The text is not a JSON object.
pub fn parse_raw_json_object(name: &'static str, json: &str) -> Result<Option<Box<RawValue>>> {
    let value: Box<RawValue> = serde_json::from_str(json)
        .map_err(|error| Error::Invalid(format!("{name} is not a JSON object: {error}")))?;
    match value.get().as_bytes().first() {
        Some(b'{') => Ok(Some(value)),
        _ if value.get() == "null" => Ok(None),
        _ => Err(Error::Invalid(format!("{name} is not a JSON object"))),
    }
}
