//! The AI registry over HTTP: MCP servers, agents, prompts and skills.
//!
//! The service layer checks the permissions. `/v0.1` and `/registry` serve third-party protocols ([`registry`]).

mod a2a;
mod client;
mod lifecycle;
mod mcp;
mod mcp_versions;
mod prompt;
mod registry;
mod request;
mod skills;

use super::routes::Route;

/// Routes of this module.
pub(super) static ROWS: &[&[Route]] = &[
    a2a::ROWS,
    client::ROWS,
    lifecycle::ROWS,
    mcp::ROWS,
    mcp::CLIENT_ROWS,
    mcp_versions::ROWS,
    prompt::ROWS,
    registry::ROWS,
    skills::ROWS,
];
