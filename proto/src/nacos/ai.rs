//! Messages of the AI registry: MCP servers (3.0), agents (3.1) and prompts (3.2). Specifications and cards have no
//! fixed schema, so they are passed through as JSON.

use super::Text;
use super::message::{requests, responses};
use super::value::Json;

requests! { "ai";
    /// Unary request that reads an MCP server.
    QueryMcpServerRequest {
        /// Namespace; blank for the default one.
        namespace: Text<'a> = "namespaceId",
        /// Name of the MCP server.
        name: Text<'a> = "mcpName",
        /// Version of the MCP server; the latest one if it is missing.
        version: Option<Text<'a>> = "version",
    }

    /// Unary request that releases (publishes) a version of an MCP server.
    ReleaseMcpServerRequest {
        /// Namespace; blank for the default one.
        namespace: Text<'a> = "namespaceId",
        /// Name of the MCP server. The name in the specification takes precedence.
        name: Text<'a> = "mcpName",
        /// Specification of the MCP server.
        server: Json<'a> = "serverSpecification",
        /// Tools of the MCP server.
        tools: Json<'a> = "toolSpecification",
        /// Resources of the MCP server.
        resources: Json<'a> = "resourceSpecification",
        /// Address of the MCP server, or the Nacos service whose instances are its addresses.
        endpoint: Json<'a> = "endpointSpecification",
        /// Whether the version is only a draft.
        as_draft: bool = "createDraft",
    }

    /// Unary request that registers or deregisters an endpoint of an MCP server.
    McpServerEndpointRequest {
        /// Namespace; blank for the default one.
        namespace: Text<'a> = "namespaceId",
        /// Name of the MCP server.
        name: Text<'a> = "mcpName",
        /// Host name or IP address.
        address: Text<'a> = "address",
        /// Port of the endpoint.
        port: i32 = "port",
        /// The MCP server version that the endpoint serves; the latest one if it is missing.
        version: Option<Text<'a>> = "version",
        /// `registerEndpoint` or `deregisterEndpoint`.
        kind: Text<'a> = "type",
    }

    /// Unary request that reads an agent card.
    QueryAgentCardRequest {
        /// Namespace; blank for the default one.
        namespace: Text<'a> = "namespaceId",
        /// Name of the agent.
        name: Text<'a> = "agentName",
        /// Version of the agent; the latest one if it is missing.
        version: Option<Text<'a>> = "version",
        /// Registration type of the agent: `URL`, `SERVICE`, or blank for the type it was released with.
        registration_type: Option<Text<'a>> = "registrationType",
    }

    /// Unary request that releases (publishes) a version of an agent.
    ReleaseAgentCardRequest {
        /// Namespace; blank for the default one.
        namespace: Text<'a> = "namespaceId",
        /// Name of the agent. The name in the card takes precedence.
        name: Text<'a> = "agentName",
        /// The A2A agent card to publish.
        card: Json<'a> = "agentCard",
        /// Registration type of the agent: `URL` or `SERVICE`.
        registration_type: Option<Text<'a>> = "registrationType",
        /// Whether the version becomes the latest one.
        as_latest: bool = "setAsLatest",
    }

    /// Unary request that registers or deregisters an endpoint of an agent.
    AgentEndpointRequest {
        /// Namespace; blank for the default one.
        namespace: Text<'a> = "namespaceId",
        /// Name of the agent.
        name: Text<'a> = "agentName",
        /// The agent's endpoint: its address and the agent version that it serves.
        endpoint: Json<'a> = "endpoint",
        /// `registerEndpoint` or `deregisterEndpoint`.
        kind: Text<'a> = "type",
    }

    /// Unary request that replaces all endpoints that this connection has registered for a version of an agent.
    BatchAgentEndpointRequest {
        /// Namespace; blank for the default one.
        namespace: Text<'a> = "namespaceId",
        /// Name of the agent.
        name: Text<'a> = "agentName",
        /// The agent's endpoints, which must all serve the same version.
        endpoints: Json<'a> = "endpoints",
    }

    /// Unary request that reads a prompt.
    QueryPromptRequest {
        /// Namespace; blank for the default one.
        namespace: Text<'a> = "namespaceId",
        /// Name of the prompt.
        name: Text<'a> = "promptKey",
        /// Version of the prompt.
        version: Option<Text<'a>> = "version",
        /// Label that selects a prompt version if no version is specified.
        label: Option<Text<'a>> = "label",
        /// MD5 of the client's current content.
        md5: Option<Text<'a>> = "md5",
    }
}

responses! {
    /// Response to [`QueryMcpServerRequest`].
    QueryMcpServerResponse {
        /// Details of the MCP server.
        server: Json<'a> = "mcpServerDetailInfo",
    }

    /// Response to [`ReleaseMcpServerRequest`].
    ReleaseMcpServerResponse {
        /// ID of the MCP server.
        id: Option<Text<'a>> = "mcpId",
    }

    /// Response to [`McpServerEndpointRequest`].
    McpServerEndpointResponse {
        /// The `type` of the request.
        kind: Text<'a> = "type",
    }

    /// Response to [`QueryAgentCardRequest`].
    QueryAgentCardResponse {
        /// The A2A agent card.
        card: Json<'a> = "agentCardDetailInfo",
    }

    /// Response to [`ReleaseAgentCardRequest`].
    ReleaseAgentCardResponse {}

    /// Response to [`AgentEndpointRequest`] and [`BatchAgentEndpointRequest`].
    AgentEndpointResponse {
        /// The `type` of the request; `batchRegisterEndpoint` for a batch.
        kind: Text<'a> = "type",
    }

    /// Response to [`QueryPromptRequest`].
    QueryPromptResponse {
        /// The requested version of the prompt.
        prompt: Json<'a> = "promptInfo",
    }
}
