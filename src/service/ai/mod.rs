//! The AI registry: MCP servers, agents, prompts and skills.
//!
//! MCP servers and agents are stored as configs, whose names and contents gateways know ([`domain::ai`]). A release
//! changes all configs of a server or agent with one entry of the log. Whoever edits such a config by hand changes the
//! registry: what is found by name is an index kept from the configs ([`index`]).
//!
//! Their addresses are instances of services, for which [`Permissions`] are checked here.
//!
//! Prompts and skills have a table of their own ([`resources`]).

mod agents;
pub mod http_clients;
pub mod index;
mod mcp;
mod mcp_contents;
mod mcp_services;
mod mcp_states;
mod permissions;
pub mod resources;
pub mod skills;

use std::sync::Arc;

use serde_json::value::RawValue;

pub use self::agents::{AgentRelease, Agents, agent_service};
use self::http_clients::HttpClients;
use self::index::McpIndex;
pub use self::mcp::{McpName, McpRelease, McpServers, ReleaseAs};
pub use self::mcp_states::McpTurn;
pub use self::permissions::Permissions;
use self::resources::{AppliedResources, Resources};
use super::caller::Caller;
use super::config::{Configs, Name, NewConfig, Together};
use super::naming::ServiceRegistry;
use super::readiness::Readiness;
use super::shared::Shared;
use domain::access::{Kind, Resource};
use domain::ai::Object;
use domain::config::batch::Expected;
use domain::model::{NamespaceId, validate};
use engine::error::{AiRefusal, Error, Result};

/// Group under which clients sign requests for everything of the AI registry.
const GROUP: &str = "DEFAULT_GROUP";

/// Attempts to change something that others change at the same moment.
const ATTEMPTS: usize = 5;

/// The parts of the AI registry.
#[derive(Debug)]
pub struct AiRegistry {
    /// Agents and their cards.
    pub agents: Agents,
    /// MCP servers.
    pub mcp: McpServers,
    /// Prompts and skills.
    pub resources: Resources,
    /// Whether strangers may read what has the scope `PUBLIC`.
    pub is_public: bool,
    readiness: Arc<Readiness>,
}

impl AiRegistry {
    /// `index` and `applied` must be notified of changes of the state.
    pub fn new(
        shared: &Shared,
        configs: &Arc<Configs>,
        registry: &Arc<ServiceRegistry>,
        index: Arc<McpIndex>,
        applied: Arc<AppliedResources>,
        is_public: bool,
    ) -> AiRegistry {
        AiRegistry {
            agents: Agents {
                configs: Arc::clone(configs),
                registry: Arc::clone(registry),
            },
            mcp: McpServers {
                configs: Arc::clone(configs),
                registry: Arc::clone(registry),
                index,
                http_clients: HttpClients::default(),
            },
            resources: Resources::new(shared, applied),
            is_public,
            readiness: Arc::clone(&shared.readiness),
        }
    }

    /// Waits until this node has all that the AI registry shows.
    ///
    /// # Errors
    /// The node has not caught up in time.
    pub async fn wait_until_ready(&self) -> Result<()> {
        self.readiness.wait_until_log_readable().await
    }
}

/// The resource for which a request of the AI registry needs a permission. Without a name it is everything of a
/// namespace.
pub fn resource<'a>(namespace: &'a NamespaceId, name: Option<&'a str>) -> Resource<'a> {
    Resource {
        namespace: namespace.as_str(),
        group: name.map(|_| GROUP),
        kind: Kind::Ai,
        name,
    }
}

/// The namespace in a request.
///
/// # Errors
/// It is not the id of a namespace.
pub fn namespace(text: Option<&str>) -> Result<NamespaceId> {
    let text = text.map(str::trim).unwrap_or_default();
    validate::namespace_id(text).map_err(|invalid| Error::Illegal(invalid.to_string()))?;
    Ok(NamespaceId::new(text))
}

/// Reads a JSON object from a request.
///
/// # Errors
/// The text is not a JSON object.
pub fn object(name: &'static str, json: &str) -> Result<Object> {
    serde_json::from_str(json)
        .map_err(|error| Error::Invalid(format!("{name} is not a JSON object: {error}")))
}

/// Reads a JSON object whose text is stored as it is. `null` stands for none.
///
/// # Errors
/// The text is not a JSON object.
pub fn raw_object(name: &'static str, json: &str) -> Result<Option<Box<RawValue>>> {
    let value: Box<RawValue> = serde_json::from_str(json)
        .map_err(|error| Error::Invalid(format!("{name} is not a JSON object: {error}")))?;
    match value.get().as_bytes().first() {
        Some(b'{') => Ok(Some(value)),
        _ if value.get() == "null" => Ok(None),
        _ => Err(Error::Invalid(format!("{name} is not a JSON object"))),
    }
}

/// A refusal of the AI registry.
fn refused(refusal: AiRefusal, text: String) -> Error {
    Error::Ai { refusal, text }
}

/// A config of the AI registry.
struct Document<'a> {
    namespace: &'a NamespaceId,
    group: &'static str,
    data_id: &'a str,
    content: String,
    /// Name of the server or agent.
    name: &'a str,
    tags: String,
}

impl Document<'_> {
    /// Adds its publish to changes that are made together.
    fn publish(
        self,
        configs: &Configs,
        into: &mut Together,
        expected: Expected,
        caller: &Caller,
    ) -> Result<()> {
        let new = NewConfig {
            name: Name {
                namespace: Some(self.namespace.as_str()),
                group: Some(self.group),
                data_id: Some(self.data_id),
            },
            content: Some(self.content.into()),
            app_name: Some(self.name),
            config_tags: Some(self.tags.into()),
            kind: Some("json"),
            is_copy: true,
            ..NewConfig::default()
        };
        into.publish(configs.prepare(new, caller)?, expected);
        Ok(())
    }
}

/// Checks a version that becomes a part of data ids.
fn check_version(version: &str) -> Result<()> {
    let is_right = version.len() <= domain::ai::version::LENGTH_MAX && validate::data_id(version).is_ok();
    if is_right {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "the version {version:?} must have 1 to {} letters, digits and the characters - _ . :",
        domain::ai::version::LENGTH_MAX
    )))
}

/// Repeats a change while others change the same thing in between.
async fn while_others_change<T, F: Future<Output = Result<T>>>(attempt: impl Fn() -> F) -> Result<T> {
    let mut result = attempt().await;
    for _ in 1..ATTEMPTS {
        if !matches!(result, Err(Error::Conflict(_))) {
            break;
        }
        result = attempt().await;
    }
    result
}
