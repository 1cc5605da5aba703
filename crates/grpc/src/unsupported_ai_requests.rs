//! Parts of the Nacos AI registry that this server does not support. SDKs send requests for them anyway.
//!
//! These requests are rejected with the response type that matches the request. SDKs would treat an `ErrorResponse` as
//! a connection failure, after which all other requests of the client fail as well (nacos-protocol.md, "AI registry").

use std::borrow::Cow;

use proto::nacos::remote::{Ack, ErrorResponse};
use proto::nacos::{self, Payload, Response as _};

use super::dispatch::EncodedResponse;

/// `errorCode` for "not implemented".
const NOT_IMPLEMENTED_CODE: i32 = 501;

/// Prefixes of the request types of the AI registry.
const AI_REQUEST_PREFIXES: [&str; 9] = [
    "QueryMcp",
    "ReleaseMcp",
    "Mcp",
    "QueryAgent",
    "ReleaseAgent",
    "BatchAgent",
    "Agent",
    "QueryPrompt",
    "QuerySkill",
];

/// Response types whose names cannot be derived from the request types.
const IRREGULAR_RESPONSE_TYPES: [(&str, &str); 6] = [
    ("BatchAgentEndpointRequest", "AgentEndpointResponse"),
    ("AgentSearchRpcRequest", "AgentSearchResponse"),
    ("AgentDiscoveryRpcRequest", "AgentDiscoveryResponse"),
    (
        "AgentEndpointRegisterRpcRequest",
        "AgentEndpointOperationResponse",
    ),
    (
        "AgentEndpointDeregisterRpcRequest",
        "AgentEndpointOperationResponse",
    ),
    (
        "AgentEndpointDeRegisterRpcRequest",
        "AgentEndpointOperationResponse",
    ),
];

/// The error response to an AI registry request; `None` for all other types.
pub(super) fn reject_unsupported(payload: &Payload) -> Option<EncodedResponse> {
    let answer_type = response_type(payload.type_name())?;
    // If the request cannot be parsed, its ID is unknown.
    let id = payload
        .read::<Ack<'_>>()
        .ok()
        .and_then(|request| request.request_id);
    let message = "this AI registry API is not supported by this server";
    let response = ErrorResponse::failure(NOT_IMPLEMENTED_CODE, message).with_request_id(id);
    Some(EncodedResponse::from_failure_frame(
        nacos::frame_with_type_name(&answer_type, &response),
        false,
    ))
}

fn response_type(request: &str) -> Option<Cow<'static, str>> {
    let name = request.strip_suffix("Request")?;
    let is_known = AI_REQUEST_PREFIXES
        .iter()
        .any(|beginning| name.starts_with(beginning));
    if !is_known || name.len() > NAME_BYTES_MAX {
        return None;
    }
    let other = IRREGULAR_RESPONSE_TYPES
        .iter()
        .find(|(asked, _)| *asked == request);
    Some(other.map_or_else(
        || format!("{name}Response").into(),
        |(_, response)| (*response).into(),
    ))
}

/// Maximum length of a request type name. Longer names are not echoed in the response.
const NAME_BYTES_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_request_maps_to_expected_response_type() {
        for (asked, answered) in [
            ("QueryPromptRequest", Some("QueryPromptResponse")),
            ("QueryMcpServerRequest", Some("QueryMcpServerResponse")),
            ("McpServerEndpointRequest", Some("McpServerEndpointResponse")),
            ("AgentEndpointRequest", Some("AgentEndpointResponse")),
            ("BatchAgentEndpointRequest", Some("AgentEndpointResponse")),
            ("AgentSearchRpcRequest", Some("AgentSearchResponse")),
            ("AgentPublishRpcRequest", Some("AgentPublishRpcResponse")),
            ("InstanceRequest", None),
            ("Mcp", None),
            ("", None),
        ] {
            assert_eq!(response_type(asked).as_deref(), answered, "{asked}");
        }
    }
}
