//! The AI registry over HTTP: MCP servers, agents, prompts and skills.
//!
//! The service layer checks the permissions. `/v0.1` and `/registry` serve third-party protocols
//! ([`registry_protocols`]).

mod a2a;
mod client;
mod lifecycle;
mod mcp;
mod mcp_versions;
mod prompt;
mod registry_protocols;
mod request;
mod skills;

use super::openapi::NacosResponse;
use super::pagination::PageJson;
use super::routes::{Route, Verb};

/// Routes of this module.
pub(super) static ROUTE_TABLE: &[&[Route]] = &[
    a2a::ROUTE_TABLE,
    client::ROUTE_TABLE,
    lifecycle::ROUTE_TABLE,
    mcp::ROUTE_TABLE,
    mcp::CLIENT_ROUTE_TABLE,
    mcp_versions::ROUTE_TABLE,
    prompt::ROUTE_TABLE,
    registry_protocols::ROUTE_TABLE,
    skills::ROUTE_TABLE,
];

/// Response types of the routes that Nacos also has.
#[rustfmt::skip]
pub(super) static NACOS_RESPONSES: &[NacosResponse] = &[
    NacosResponse::v3::<prompt::PromptDetailJson<'_>>(Verb::Get, "/v3/console/ai/prompt/governance"),
    NacosResponse::v3::<prompt::PromptVersionJson<'_>>(Verb::Get, "/v3/console/ai/prompt/version"),
    NacosResponse::v3::<skills::SkillDetailJson<'_>>(Verb::Get, "/v3/console/ai/skills"),
    NacosResponse::v3::<PageJson<Vec<mcp_versions::McpVersionJson>>>(Verb::Get, "/v3/console/ai/mcp/versions"),
    NacosResponse::v3::<AiDocument>(Verb::Get, "/v3/console/ai/mcp"),
    NacosResponse::v3::<PageJson<Vec<AiDocument>>>(Verb::Get, "/v3/console/ai/mcp/list"),
    NacosResponse::v3::<AiDocument>(Verb::Get, "/v3/console/ai/a2a"),
    NacosResponse::v3::<PageJson<Vec<AiDocument>>>(Verb::Get, "/v3/console/ai/a2a/list"),
    NacosResponse::v3::<Vec<AiDocument>>(Verb::Get, "/v3/console/ai/a2a/version/list"),
];

/// A specification of an MCP server or an agent card, or a summary of one. Its fields come from clients.
#[derive(Debug, schemars::JsonSchema)]
struct AiDocument(#[expect(dead_code, reason = "only describes the schema")] domain::ai::JsonObject);
