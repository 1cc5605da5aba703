//! Finds out whether another registry already has an MCP server with the name of a local one. Nacos would store both.

use client::{Client, ClientError, Result};
use domain::ai::entries::{EntryKind, EntryPart};
use domain::ai::mcp;
use http::Method;

use crate::item::Config;

/// Reports that `config` belongs to an MCP server whose name the registry of `client` uses for another one.
///
/// # Errors
/// The registry does not respond.
pub async fn remote_name_conflict(client: &mut Client, config: &Config) -> Result<Option<String>> {
    let part = EntryPart::of(&config.name.group, &config.name.name, &config.content);
    let Some(part) = part.filter(|part| part.entry.kind == EntryKind::McpServer) else {
        return Ok(None);
    };
    let namespace = config.name.public_namespace();
    let name = part.name.as_ref().unwrap_or(&config.attributes.app);

    let params = [("namespaceId", namespace), ("mcpName", name.as_str())];
    let found = match client
        .request_extension(Method::GET, "/v3/admin/ai/mcp", &params)
        .await
    {
        Ok(found) => found,
        Err(error @ ClientError::Unreachable(_)) => return Err(error),
        // The registry has no such server, has no AI registry, or does not show it to this user.
        Err(_) => return Ok(None),
    };
    let Some(other_id) = found["id"].as_str().filter(|id| *id != part.entry.id) else {
        return Ok(None);
    };

    // The older versions of a renamed server have a name that another server may use by now.
    let data_id = part.entry.summary_data_id();
    let summary = (namespace, mcp::MCP_SUMMARY_GROUP, data_id.as_str());
    if part.version.is_some() && client.get_config(summary).await?.is_some() {
        return Ok(None);
    }
    Ok(Some(format!(
        "MCP server {name} already exists in the other registry with the ID {other_id}"
    )))
}
