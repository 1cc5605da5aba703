//! `/v3/client/ai`: queries and endpoint registrations of HTTP clients. A client without a gRPC connection keeps its
//! endpoints alive with heartbeats.

use std::sync::Arc;

use http::header::{CONTENT_DISPOSITION, CONTENT_TYPE, ETAG, HeaderValue};
use http::{HeaderMap, HeaderName, StatusCode};
use serde_json::{Value, json};

use super::request::{OK, non_blank_param, requested_namespace, required_param};
use crate::handler_output::HandlerOutput;
use crate::reply::{self, Reply};
use crate::routes::{Call, Route, route_table};
use domain::ai::prompts_and_skills::{Key, Kind, StoredVersion};
use engine::error::{Error, Result};
use rnacos_service::Services;
use rnacos_service::ai::http_clients::{self, McpEndpointRegistration};
use rnacos_service::ai::skills::resource_key;
use rnacos_service::clients::expensive_reads::LIST_RESERVATION_BYTES;

#[rustfmt::skip]
pub(super) static ROUTE_TABLE: &[Route] = route_table! {
    Get    "/v3/client/ai/capabilities"            Client  Checked Nothing V3 capabilities;
    Get    "/v3/client/ai/prompt"                  Client  Checked Log     V3 get_prompt;
    Get    "/v3/client/ai/skills"                  Client  Shown   Log     V3 download_skill;
    Post   "/v3/client/ai/mcp/endpoints"           Client  Checked Log     V3 register_endpoint;
    Delete "/v3/client/ai/mcp/endpoints"           Client  Checked Log     V3 deregister_endpoint [Lifecycle];
    Put    "/v3/client/ai/mcp/endpoints/heartbeat" Client  Checked Log     V3 heartbeat [Lifecycle];
};

/// The AI registry features that this server supports. The client uses them to choose which requests to send.
fn capabilities(call: Call<'_>) -> Result<HandlerOutput> {
    call.reply(json!({
        "schemaVersion": 1,
        "capabilities": {
            "radV1": false, "mcp": true, "skill": true, "prompt": true, "agentSpec": false,
            // An rnacos extension: changes can be sent as dry runs and proposals.
            "releaseRoutes": true,
        },
    }))
}

/// The prompt or skill version that a client requests.
fn requested_version(call: &Call<'_>, key: &Key) -> Result<StoredVersion> {
    let version = non_blank_param(&call.params, "version");
    let label = non_blank_param(&call.params, "label");
    call.services
        .ai
        .resources
        .resolve_version(key, version, label, &call.caller())
}

fn get_prompt(call: Call<'_>) -> Result<HandlerOutput> {
    let key = resource_key(
        Kind::Prompt,
        &requested_namespace(&call)?,
        required_param(&call.params, "promptKey")?,
    )?;
    let selected = requested_version(&call, &key)?;
    if non_blank_param(&call.params, "md5") == Some(selected.md5.hex().as_str()) {
        return Ok(HandlerOutput::Ready(reply::reply(
            StatusCode::NOT_MODIFIED,
            None,
            "",
        )));
    }
    call.reply_blocking(move |services| services.ai.resources.prompt_json(&key, &selected))
}

fn download_skill(call: Call<'_>) -> Result<HandlerOutput> {
    let key = resource_key(
        Kind::Skill,
        &requested_namespace(&call)?,
        required_param(&call.params, "name")?,
    )?;
    let selected = requested_version(&call, &key)?;
    if non_blank_param(&call.params, "md5") == Some(selected.md5.hex().as_str()) {
        let mut reply = reply::reply(StatusCode::NOT_MODIFIED, None, "");
        *reply.headers_mut() = zip_headers(&key, &selected);
        reply.headers_mut().remove(CONTENT_TYPE);
        reply.headers_mut().remove(CONTENT_DISPOSITION);
        return Ok(HandlerOutput::Ready(reply));
    }
    let response = HandlerOutput::blocking(call.services, move |services| {
        zip_reply(services, &key, &selected)
    });
    call.run_with_read_permit(LIST_RESERVATION_BYTES, response)
}

/// The zip file of a skill, exactly as it was packed.
pub(super) fn zip_reply(services: &Services, key: &Key, stored: &StoredVersion) -> Result<Reply> {
    let packed = services.ai.resources.content(key, &stored.version)?;
    Ok(reply::with_headers(zip_headers(key, stored), packed))
}

fn zip_headers(key: &Key, stored: &StoredVersion) -> HeaderMap {
    let md5 = stored.md5.hex();
    let texts = [
        (CONTENT_TYPE, "application/zip".to_owned()),
        (
            CONTENT_DISPOSITION,
            format!("attachment;filename={}.zip", key.name),
        ),
        (ETAG, format!("\"{}\"", md5.as_str())),
        (
            HeaderName::from_static("x-nacos-skill-md5"),
            md5.as_str().to_owned(),
        ),
        (
            HeaderName::from_static("x-nacos-skill-resolved-version"),
            stored.version.to_string(),
        ),
    ];
    let headers = texts.into_iter();
    headers
        .filter_map(|(name, text)| Some((name, HeaderValue::try_from(text).ok()?)))
        .collect()
}

/// The client ID in the request, which the client chooses itself.
fn client_id(call: &Call<'_>) -> Result<String> {
    http_clients::validate_client_id(call.request.header("x-nacos-client-id")).map(str::to_owned)
}

/// The heartbeat interval and timeouts that are returned to an HTTP client.
fn heartbeat_timing() -> Value {
    json!({
        "heartbeatIntervalMillis": http_clients::HEARTBEAT_INTERVAL_MS,
        "unhealthyTimeoutMillis": http_clients::UNHEALTHY_TIMEOUT_MS,
        "expireTimeoutMillis": http_clients::EXPIRY_TIMEOUT_MS,
    })
}

fn parse_registration(call: &Call<'_>) -> Result<McpEndpointRegistration> {
    let namespace = requested_namespace(call)?;
    let server = required_param(&call.params, "mcpName")?;
    let port = required_param(&call.params, "port")?;
    Ok(McpEndpointRegistration {
        namespace,
        server: server.to_owned(),
        address: required_param(&call.params, "address")?.trim().to_owned(),
        port: port
            .trim()
            .parse()
            .map_err(|_| Error::Invalid(format!("invalid port {port}: expected a number from 0 to 65535")))?,
        client_id: client_id(call)?,
    })
}

fn register_endpoint(call: Call<'_>) -> Result<HandlerOutput> {
    let registration = parse_registration(&call)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let version = non_blank_param(&call.params, "version").map(|version| version.trim().to_owned());
    call.reply_async(async move {
        let servers = &services.ai.mcp;
        servers
            .register_endpoint(&registration, version.as_deref(), &caller)
            .await?;
        Ok(heartbeat_timing())
    })
}

fn deregister_endpoint(call: Call<'_>) -> Result<HandlerOutput> {
    let registration = parse_registration(&call)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    let stopped = async move { services.ai.mcp.deregister_endpoint(&registration, &caller).await };
    call.await_and_reply_success(stopped, OK)
}

fn heartbeat(call: Call<'_>) -> Result<HandlerOutput> {
    let program = client_id(&call)?;
    let services = Arc::clone(call.services);
    let caller = call.caller();
    call.reply_async(async move {
        services.ai.mcp.heartbeat(&program, &caller).await?;
        services.cluster.check_heartbeats_replicate()?;
        Ok(heartbeat_timing())
    })
}
