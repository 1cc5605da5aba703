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

use super::routes::Route;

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
