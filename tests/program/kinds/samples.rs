//! The requests that write, find and remove one object of each kind. `NS`, `NAME` and `ID` are placeholders for its
//! namespace, name and numeric ID.

use domain::kinds::StoredKind;

/// A request to a server.
#[derive(Clone, Copy, Debug)]
pub(super) enum SampleRequest {
    /// Method, path and parameters.
    Http(&'static str),
    /// Command-line arguments, and standard input. `DIR` is a placeholder for the directory of a skill.
    Program(&'static str, &'static str),
}

/// How to check that an object exists.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum ExistenceCheck {
    /// The response contains the object's name.
    Names(SampleRequest),
    /// The object is detected by counting the objects of its kind in the namespace.
    Counted,
    /// No request can check that the object exists.
    #[default]
    None,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SampleCrudRequests {
    pub(super) write: Option<SampleRequest>,
    pub(super) probe: ExistenceCheck,
    pub(super) remove: Option<SampleRequest>,
}

const SAMPLE_MCP_SERVER: &str =
    r#"{"name": "NAME", "protocol": "stdio", "versionDetail": {"version": "1.0.0"}}"#;
const SAMPLE_AGENT_CARD: &str = r#"{"name": "NAME", "version": "1.0.0", "protocolVersion": "0.3.0", "url": "http://agent.invalid/",
    "preferredTransport": "JSONRPC"}"#;

/// Returns the sample requests for an object kind. They assume that every namespace has a config and a service named
/// `base`, and that a user and a role named `base` exist.
#[rustfmt::skip]
pub(super) fn requests_for_kind(kind: StoredKind) -> SampleCrudRequests {
    use SampleRequest::{Http, Program};
    use StoredKind as K;
    let http = |write, probe: &'static str, remove: &'static str| SampleCrudRequests {
        write: Some(Http(write)),
        probe: if probe.is_empty() { ExistenceCheck::Counted } else { ExistenceCheck::Names(Http(probe)) },
        remove: (!remove.is_empty()).then_some(Http(remove)),
    };
    let program = |write, input, probe, remove| SampleCrudRequests {
        write: Some(Program(write, input)),
        probe: ExistenceCheck::Names(Program(probe, "")),
        remove: Some(Program(remove, "")),
    };
    match kind {
        K::Namespace => http(
            "PUT /v3/admin/core/namespace?namespaceId=NS&namespaceName=NS&namespaceDesc=NAME",
            "GET /v3/admin/core/namespace?namespaceId=NS",
            "DELETE /v3/admin/core/namespace?namespaceId=NS",
        ),
        K::Config => http(
            "POST /v1/cs/configs?tenant=NS&group=g&dataId=NAME&content=NAME",
            "GET /v1/cs/configs?tenant=NS&group=g&dataId=NAME",
            "DELETE /v1/cs/configs?tenant=NS&group=g&dataId=NAME",
        ),
        K::Gray => http(
            "POST /v1/cs/configs?tenant=NS&group=g&dataId=base&content=NAME&betaIps=10.0.0.1",
            "GET /v3/admin/cs/config/beta?namespaceId=NS&groupName=g&dataId=base",
            "DELETE /v3/admin/cs/config/beta?namespaceId=NS&groupName=g&dataId=base",
        ),
        K::History => SampleCrudRequests {
            probe: ExistenceCheck::Names(Http("GET /v3/admin/cs/history/list?namespaceId=NS&groupName=g&dataId=base&pageNo=1&pageSize=9")),
            ..SampleCrudRequests::default()
        },
        K::McpServer => program("mcp put -n NS", SAMPLE_MCP_SERVER, "mcp get NAME -n NS", "mcp rm NAME -n NS"),
        K::Agent => program("agent put -n NS", SAMPLE_AGENT_CARD, "agent get NAME -n NS", "agent rm NAME -n NS"),
        K::Prompt => program("prompt put NAME -n NS", "NAME", "prompt get NAME -n NS", "prompt rm NAME -n NS"),
        K::Skill => program("skill push DIR -n NS", "", "skill ls -n NS", "skill rm NAME -n NS"),
        K::Secret => program("secret set NAME -n NS", "value", "secret ls -n NS", "secret rm NAME -n NS"),
        K::Service => http(
            "POST /v1/ns/service?namespaceId=NS&serviceName=NAME&protectThreshold=0.5",
            "GET /v1/ns/service?namespaceId=NS&serviceName=NAME",
            "DELETE /v1/ns/service?namespaceId=NS&serviceName=NAME",
        ),
        K::Instance => http(
            "POST /v1/ns/instance?namespaceId=NS&serviceName=NAME&ip=10.0.0.2&port=80&ephemeral=false",
            "GET /v1/ns/instance?namespaceId=NS&serviceName=NAME&ip=10.0.0.2&port=80&ephemeral=false",
            "DELETE /v1/ns/instance?namespaceId=NS&serviceName=NAME&ip=10.0.0.2&port=80&ephemeral=false",
        ),
        K::Override => http(
            "PUT /v1/ns/instance?namespaceId=NS&serviceName=base&ip=10.0.0.1&port=80&ephemeral=false&metadata=by%3DNAME",
            "",
            "",
        ),
        K::Proposal => SampleCrudRequests {
            write: Some(Program("config propose NAME -n NS -m NS-NAME", "text")),
            probe: ExistenceCheck::Counted,
            remove: Some(Http("PUT /v3/console/rnacos/proposals?id=ID&action=withdraw")),
        },
        K::ApprovalRule => http(
            "PUT /v3/console/rnacos/approvals?namespaceId=NS&rules=%5B%7B%22groupName%22:%22NAME%22,%22approvals%22:1,%22approverRole%22:%22*%22%7D%5D",
            "",
            "",
        ),
        K::SyntaxRule => http("PUT /v3/console/rnacos/syntax?namespaceId=NS&mode=warn", "", ""),
        K::NamespaceSetting => http("PUT /v3/console/rnacos/namespaces?namespaceId=NS&allow=%5B%22NAME%22%5D&force=true", "", ""),
        K::Quota => http("POST /v3/admin/cs/capacity?namespaceId=NS&quota=7", "", ""),
        K::Switch => http("PUT /v1/ns/operator/switches?entry=masters&value=NAME", "GET /v1/ns/operator/switches", ""),
        // The webhook is disabled, so nothing is sent.
        K::Webhook => http(
            "POST /v3/console/rnacos/webhooks?name=NAME&url=http://receiver.invalid/token-of-the-chat&on=false",
            "GET /v3/console/rnacos/webhooks",
            "DELETE /v3/console/rnacos/webhooks?number=ID",
        ),
        K::ClientLimit => http(
            "POST /v3/console/rnacos/limits?user=NAME&writes=20",
            "GET /v3/console/rnacos/limits",
            "DELETE /v3/console/rnacos/limits?number=ID",
        ),
        K::User => http(
            "POST /v1/auth/users?username=NAME&password=correct-horse-9",
            "GET /v1/auth/users?pageNo=1&pageSize=99&search=accurate",
            "DELETE /v1/auth/users?username=NAME",
        ),
        K::Role => http(
            "POST /v1/auth/roles?role=NAME&username=base",
            "GET /v1/auth/roles?pageNo=1&pageSize=99&search=accurate",
            "DELETE /v1/auth/roles?role=NAME&username=base",
        ),
        K::Permission => http(
            "POST /v1/auth/permissions?role=of-base&resource=NAME:*:*&action=r",
            "GET /v1/auth/permissions?pageNo=1&pageSize=99&search=accurate",
            "DELETE /v1/auth/permissions?role=of-base&resource=NAME:*:*&action=r",
        ),
        K::Token => http(
            "POST /v3/console/rnacos/access/tokens?name=NAME&role=of-base&days=1",
            "GET /v3/console/rnacos/access/tokens",
            "DELETE /v3/console/rnacos/access/tokens?name=NAME",
        ),
        // The server itself writes memberships, sessions, signing secrets and audit rows. The other kinds
        // would affect all later requests, or last only as long as a connection; separate tests write them.
        K::Membership | K::Session | K::SigningSecret | K::Logout | K::Audit | K::LoginSetting | K::Follow | K::Lock => SampleCrudRequests::default(),
    }
}
