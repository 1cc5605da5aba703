//! The AI registry over gRPC: MCP servers, agents and prompts.
//!
//! Clients poll their subscriptions every ten seconds, so nothing is pushed. Endpoints that they register are instances
//! of their connection and are removed when it closes.

use std::borrow::Cow;

use proto::nacos::ai::{
    AgentEndpointRequest, AgentEndpointResponse, BatchAgentEndpointRequest, McpServerEndpointRequest,
    McpServerEndpointResponse, QueryAgentCardRequest, QueryAgentCardResponse, QueryMcpServerRequest,
    QueryMcpServerResponse, QueryPromptRequest, QueryPromptResponse, ReleaseAgentCardRequest,
    ReleaseAgentCardResponse, ReleaseMcpServerRequest, ReleaseMcpServerResponse,
};
use proto::nacos::{Json, Response, Text, code};
use serde_json::Value;
use serde_json::value::RawValue;

use super::naming::NamingClientState;
use crate::dispatch::{Call, Failure, HandlerEntry, handler_table};
use domain::access::Action;
use domain::ai::agent::Endpoint as AgentEndpoint;
use domain::ai::prompts_and_skills::Kind;
use domain::ai::{JsonObject, mcp, string_field};
use domain::model::{Endpoint, ServiceKey};
use domain::naming::Instance;
use rnacos_service::ai::skills::resource_key;
use rnacos_service::ai::{
    self, AgentQuery, AgentRelease, McpClientKind, McpRelease, McpReleaseMode, ReadTransport,
};
use rnacos_service::naming::NewInstance;

pub(super) const HANDLERS: &[HandlerEntry] = handler_table! {
    QueryMcpServerRequest => QueryMcpServerResponse: query_mcp;
    ReleaseMcpServerRequest => ReleaseMcpServerResponse: release_mcp;
    McpServerEndpointRequest => McpServerEndpointResponse: handle_mcp_endpoint;
    QueryAgentCardRequest => QueryAgentCardResponse: query_agent;
    ReleaseAgentCardRequest => ReleaseAgentCardResponse: release_agent;
    AgentEndpointRequest => AgentEndpointResponse: handle_agent_endpoint;
    BatchAgentEndpointRequest => AgentEndpointResponse: handle_agent_endpoint_batch;
    QueryPromptRequest => QueryPromptResponse: query_prompt;
};

/// Maximum number of endpoints in a batch.
const ENDPOINTS_MAX: usize = 1_000;

fn non_blank_value<'t>(text: &'t Option<Text<'_>>) -> Option<&'t str> {
    text.as_deref().map(str::trim).filter(|text| !text.is_empty())
}

fn require_non_blank<'t>(parameter: &str, text: &'t str) -> Result<&'t str, Failure> {
    match text.trim() {
        "" => Err(Failure::invalid_parameter(format!(
            "parameter `{parameter}` can't be empty or null"
        ))),
        _ => Ok(text),
    }
}

/// Wraps JSON from the service layer as a response field.
fn to_json_field(text: String) -> Result<Json<'static>, Failure> {
    let value = RawValue::from_string(text);
    let value = value.map_err(|error| engine::error::Error::Internal(error.to_string()))?;
    Ok(Json(Some(Cow::Owned(value))))
}

fn parse_json_object(parameter: &'static str, json: &Json<'_>) -> Result<JsonObject, Failure> {
    let Some(value) = &json.0 else {
        return Err(Failure::invalid_parameter(format!(
            "parameter `{parameter}` can't be empty or null"
        )));
    };
    Ok(ai::parse_json_object(parameter, value.get())?)
}

/// Checks that this node has caught up. A lagging node would return "not found" for resources that it has not
/// replicated yet.
async fn ensure_ready_to_read(call: &Call) -> Result<(), Failure> {
    call.services().ai.wait_until_ready().await?;
    Ok(call.services().cluster.readiness.check_not_lagging()?)
}

async fn query_mcp<'a>(
    call: &'a Call,
    request: QueryMcpServerRequest<'a>,
) -> Result<QueryMcpServerResponse<'a>, Failure> {
    ensure_ready_to_read(call).await?;
    let namespace = ai::parse_namespace(Some(&request.namespace))?;
    let name = require_non_blank("mcpName", &request.name)?;
    let version = non_blank_value(&request.version);
    let servers = &call.services().ai.mcp;
    let found = servers.server_json(
        &namespace,
        name,
        version,
        McpClientKind::Clients(ReadTransport::Grpc),
        &call.caller_with_denial_log(),
    )?;
    let server = match found.size_if_large() {
        None => to_json_field(found.render()?)?,
        Some(bytes) => {
            let slot = call
                .services()
                .clients
                .expensive_reads
                .acquire(crate::guard::remote_ip(call), bytes)
                .await?;
            let rendered = engine::blocking::spawn_blocking(move || {
                let _slot = slot;
                to_json_field(found.render()?)
            });
            rendered
                .await
                .map_err(|error| engine::error::Error::Internal(error.to_string()))??
        }
    };
    Ok(QueryMcpServerResponse {
        server,
        ..QueryMcpServerResponse::ok()
    })
}

/// Marks the connection of an application that is starting. After a reconnect, SDKs repeat their registrations, but
/// not their releases.
struct HasReleasedMcpServer;

async fn release_mcp<'a>(
    call: &'a Call,
    request: ReleaseMcpServerRequest<'a>,
) -> Result<ReleaseMcpServerResponse<'a>, Failure> {
    let raw = |name, json: &Json<'_>| match &json.0 {
        Some(value) => ai::parse_raw_json_object(name, value.get()),
        None => Ok(None),
    };
    let release = McpRelease {
        namespace: ai::parse_namespace(Some(&request.namespace))?,
        server: parse_json_object("serverSpecification", &request.server)?,
        tools: raw("toolSpecification", &request.tools)?,
        resources: raw("resourceSpecification", &request.resources)?,
        endpoint: match &request.endpoint.0 {
            Some(value) => Some(ai::parse_json_object("endpointSpecification", value.get())?),
            None => None,
        },
    };
    let how = if request.as_draft {
        McpReleaseMode::Draft { must_exist: false }
    } else {
        McpReleaseMode::Version
    };
    call.client.get_or_init_extension(|| HasReleasedMcpServer);
    let servers = &call.services().ai.mcp;
    let caller = call.caller_with_denial_log();
    let (stored, _) = Box::pin(servers.release(&release, how, &caller)).await?;
    Ok(ReleaseMcpServerResponse {
        id: string_field(&stored, "id").map(|id| id.to_owned().into()),
        ..ReleaseMcpServerResponse::ok()
    })
}

/// The operation that a client requests for an endpoint.
#[derive(Clone, Copy, PartialEq, Eq)]
enum EndpointOperation {
    Register,
    Deregister,
}

impl EndpointOperation {
    fn parse(kind: &str) -> Result<EndpointOperation, Failure> {
        match kind {
            "registerEndpoint" => Ok(EndpointOperation::Register),
            "deregisterEndpoint" => Ok(EndpointOperation::Deregister),
            other => Err(Failure::invalid_parameter(format!(
                "parameter `type` should be registerEndpoint or deregisterEndpoint, not {other}"
            ))),
        }
    }
}

async fn handle_mcp_endpoint<'a>(
    call: &'a Call,
    request: McpServerEndpointRequest<'a>,
) -> Result<McpServerEndpointResponse<'a>, Failure> {
    call.services().ai.wait_until_ready().await?;
    let wish = EndpointOperation::parse(&request.kind)?;
    let namespace = ai::parse_namespace(Some(&request.namespace))?;
    let name = require_non_blank("mcpName", &request.name)?;
    let version = non_blank_value(&request.version);
    let metadata = version.map(|version| (mcp::INSTANCE_VERSION_KEY.to_owned(), version.to_owned()));
    let instance = endpoint_to_instance(
        call,
        &request.address,
        i64::from(request.port),
        metadata.into_iter().collect(),
    )?;
    if (wish, version) == (EndpointOperation::Deregister, None) {
        // Deregister the endpoint from all versions: clients send no version when they deregister, and the latest
        // version may have changed since they registered.
        let client = &NamingClientState::get_or_create(call)?.client;
        let registered = client.registered_services();
        for service in call.services().ai.mcp.registration_services(&namespace, name)? {
            if registered.contains(&service) {
                client.deregister_address(&service, instance.0.clone());
            }
        }
    } else {
        let is_starting = call.client.find_extension::<HasReleasedMcpServer>().is_some();
        let service = call.services().ai.mcp.registration_service(
            &namespace,
            name,
            version,
            &instance.0,
            |_| !is_starting,
            &call.caller_with_denial_log(),
        )?;
        apply_endpoint_operation(call, &service, wish, instance)?;
    }
    Ok(McpServerEndpointResponse {
        kind: request.kind,
        ..McpServerEndpointResponse::ok()
    })
}

fn endpoint_to_instance(
    call: &Call,
    address: &str,
    port: i64,
    metadata: Vec<(String, String)>,
) -> Result<(Endpoint, Instance, bool), Failure> {
    let wrong = |_| Failure::invalid_parameter(format!("parameter `port` is illegal: {port}"));
    let metadata = metadata
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()));
    let new = NewInstance {
        ip: require_non_blank("address", address)?.into(),
        port: u16::try_from(port).map_err(wrong)?,
        metadata: metadata.collect(),
        ..NewInstance::default()
    };
    let (endpoint, instance) = new.validate(call.services().naming.registry.metadata_length_max())?;
    Ok((endpoint, instance, true))
}

fn apply_endpoint_operation(
    call: &Call,
    service: &ServiceKey,
    wish: EndpointOperation,
    instance: (Endpoint, Instance, bool),
) -> Result<(), Failure> {
    let client = &NamingClientState::get_or_create(call)?.client;
    match wish {
        EndpointOperation::Register => client.register(service, instance)?,
        EndpointOperation::Deregister => client.deregister(service, instance.0),
    }
    Ok(())
}

async fn query_agent<'a>(
    call: &'a Call,
    request: QueryAgentCardRequest<'a>,
) -> Result<QueryAgentCardResponse<'a>, Failure> {
    ensure_ready_to_read(call).await?;
    let namespace = ai::parse_namespace(Some(&request.namespace))?;
    let (version, registration_type) = version_and_registration_type(&request);
    let query = AgentQuery {
        name: require_non_blank("agentName", &request.name)?,
        version,
        registration_type,
        client: &call.client.id,
        transport: ReadTransport::Grpc,
    };
    let agents = &call.services().ai.agents;
    let card = agents.card(&namespace, query, &call.caller_with_denial_log())?;
    Ok(QueryAgentCardResponse {
        card: to_json_field(Value::Object(card).to_string())?,
        ..QueryAgentCardResponse::ok()
    })
}

/// The Python SDK sends these two fields in each other's place.
fn version_and_registration_type<'a>(
    request: &'a QueryAgentCardRequest<'_>,
) -> (Option<&'a str>, Option<&'a str>) {
    let is_type = |text: &str| {
        ["URL", "SERVICE"]
            .iter()
            .any(|kind| text.eq_ignore_ascii_case(kind))
    };
    let version = non_blank_value(&request.version);
    let registration_type = non_blank_value(&request.registration_type);
    if version.is_none_or(is_type) && !registration_type.is_some_and(is_type) {
        return (registration_type, version);
    }
    (version, registration_type)
}

async fn release_agent<'a>(
    call: &'a Call,
    request: ReleaseAgentCardRequest<'a>,
) -> Result<ReleaseAgentCardResponse<'a>, Failure> {
    let release = AgentRelease {
        namespace: ai::parse_namespace(Some(&request.namespace))?,
        card: parse_json_object("agentCard", &request.card)?,
        registration_type: non_blank_value(&request.registration_type)
            .unwrap_or_default()
            .to_owned(),
        as_latest: request.as_latest,
        is_by_client: true,
    };
    call.services()
        .ai
        .agents
        .release(&release, &call.caller_with_denial_log())
        .await?;
    Ok(ReleaseAgentCardResponse::ok())
}

/// Parses an agent endpoint into the agent version and the instance to register.
fn parse_agent_endpoint(
    call: &Call,
    sent: &JsonObject,
) -> Result<(String, (Endpoint, Instance, bool)), Failure> {
    let missing = |name: &str| {
        Failure::invalid_parameter(format!("parameter `endpoint.{name}` can't be empty or null"))
    };
    let version = string_field(sent, "version").ok_or_else(|| missing("version"))?;
    let address = string_field(sent, "address").ok_or_else(|| missing("address"))?;
    let port = sent.get("port").and_then(Value::as_i64).unwrap_or(-1);
    let metadata = AgentEndpoint::build_instance_metadata(sent);
    Ok((
        version.to_owned(),
        endpoint_to_instance(call, address, port, metadata)?,
    ))
}

async fn handle_agent_endpoint<'a>(
    call: &'a Call,
    request: AgentEndpointRequest<'a>,
) -> Result<AgentEndpointResponse<'a>, Failure> {
    let wish = EndpointOperation::parse(&request.kind)?;
    let namespace = ai::parse_namespace(Some(&request.namespace))?;
    let (version, instance) = parse_agent_endpoint(call, &parse_json_object("endpoint", &request.endpoint)?)?;
    let service = call.services().ai.agents.endpoint_service(
        &namespace,
        require_non_blank("agentName", &request.name)?,
        &version,
        Action::Write,
        &call.caller_with_denial_log(),
    )?;
    apply_endpoint_operation(call, &service, wish, instance)?;
    Ok(AgentEndpointResponse {
        kind: request.kind,
        ..AgentEndpointResponse::ok()
    })
}

async fn handle_agent_endpoint_batch<'a>(
    call: &'a Call,
    request: BatchAgentEndpointRequest<'a>,
) -> Result<AgentEndpointResponse<'a>, Failure> {
    let namespace = ai::parse_namespace(Some(&request.namespace))?;
    let sent: Vec<JsonObject> = request
        .endpoints
        .0
        .as_ref()
        .and_then(|list| serde_json::from_str(list.get()).ok())
        .filter(|list: &Vec<JsonObject>| !list.is_empty() && list.len() <= ENDPOINTS_MAX)
        .ok_or_else(|| {
            Failure::invalid_parameter(format!(
                "parameter `endpoints` must be a list of 1 to {ENDPOINTS_MAX} endpoints"
            ))
        })?;
    let set = sent.iter().map(|sent| parse_agent_endpoint(call, sent));
    let set = set.collect::<Result<Vec<_>, Failure>>()?;
    let version = set
        .first()
        .map(|(version, _)| version.clone())
        .unwrap_or_default();
    if set.iter().any(|(other, _)| *other != version) {
        return Err(Failure::invalid_parameter(
            "all endpoints in a batch must have the same version",
        ));
    }
    let service = call.services().ai.agents.endpoint_service(
        &namespace,
        require_non_blank("agentName", &request.name)?,
        &version,
        Action::Write,
        &call.caller_with_denial_log(),
    )?;
    let set = set.into_iter().map(|(_, instance)| instance).collect();
    NamingClientState::get_or_create(call)?
        .client
        .register_batch(&service, set)?;
    Ok(AgentEndpointResponse {
        kind: "batchRegisterEndpoint".into(),
        ..AgentEndpointResponse::ok()
    })
}

async fn query_prompt<'a>(
    call: &'a Call,
    request: QueryPromptRequest<'a>,
) -> Result<QueryPromptResponse<'a>, Failure> {
    let services = call.services();
    ensure_ready_to_read(call).await?;
    let key = resource_key(
        Kind::Prompt,
        &ai::parse_namespace(Some(&request.namespace))?,
        &request.name,
    )?;
    let selected = services.ai.resources.resolve_version(
        &key,
        non_blank_value(&request.version),
        non_blank_value(&request.label),
        &call.caller_with_denial_log(),
    )?;
    if non_blank_value(&request.md5) == Some(selected.md5.hex().as_str()) {
        return Err(Failure::Response {
            code: code::NOT_MODIFIED,
            message: "not modified".to_owned(),
        });
    }
    let services = std::sync::Arc::clone(services);
    let read = engine::blocking::spawn_blocking(move || services.ai.resources.prompt_json(&key, &selected));
    let prompt = read
        .await
        .map_err(|error| engine::error::Error::Internal(error.to_string()))??;
    Ok(QueryPromptResponse {
        prompt: to_json_field(prompt.to_string())?,
        ..QueryPromptResponse::ok()
    })
}
