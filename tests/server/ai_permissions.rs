//! The permission for an MCP server or an agent covers only the services that are created for it.

use proto::nacos::ai::{
    AgentEndpointRequest, McpServerEndpointRequest, QueryMcpServerRequest, ReleaseMcpServerRequest,
};
use serde_json::{Value, json};
use support::accounts::{access_token_for, create_user, post_with_token, server_with_auth};
use support::http::HttpResponse;
use support::test_server::TestServer;

const ADMIN_MCP_PATH: &str = "/nacos/v3/admin/ai/mcp";
const CLIENT_MCP_PATH: &str = "/nacos/v3/client/ai/mcp";
const ENDPOINTS_PATH: &str = "/nacos/v3/client/ai/mcp/endpoints";
const AGENTS_PATH: &str = "/nacos/v3/admin/ai/a2a";
/// The only instance of the service `payment`.
const PAYMENT_INSTANCE_IP: &str = "10.0.0.1";

/// A server with the service `payment`, an administrator, and the user dana, who has only the given
/// permission.
struct PermissionFixture {
    server: TestServer,
    admin: String,
    dana: String,
}

impl PermissionFixture {
    async fn open(permission: &str) -> PermissionFixture {
        let server = server_with_auth().await;
        let admin = access_token_for(&server, "nacos").await;
        let dana = create_user(&server, &admin, "dana", permission, "rw").await;
        let instance = format!(
            "serviceName=payment&ip={PAYMENT_INSTANCE_IP}&port=80&metadata=preserved.heart.beat.timeout%3D600000,preserved.ip.delete.timeout%3D600000"
        );
        assert_ok(&post_with_token(&server, "/nacos/v1/ns/instance", &instance, &admin).await);
        PermissionFixture { server, admin, dana }
    }

    async fn send(&self, token: &str, verb: &str, path: &str, fields: &[(&str, &str)]) -> HttpResponse {
        let request = self.server.request(verb, path).query(fields).token(token);
        request.header("x-nacos-client-id", "program-1").await
    }

    async fn release_mcp_server(
        &self,
        token: &str,
        server: &Value,
        endpoint: Option<&Value>,
    ) -> HttpResponse {
        let (server, endpoint) = (
            server.to_string(),
            endpoint.map(Value::to_string).unwrap_or_default(),
        );
        let fields = [
            ("serverSpecification", &*server),
            ("endpointSpecification", &endpoint),
        ];
        self.send(token, "POST", CLIENT_MCP_PATH, &fields).await
    }

    async fn register_endpoint(&self, token: &str, verb: &str, name: &str) -> HttpResponse {
        let fields = [("mcpName", name), ("address", "10.6.6.6"), ("port", "80")];
        self.send(token, verb, ENDPOINTS_PATH, &fields).await
    }

    /// The list of the instances of a service, as JSON.
    async fn instances(&self, service: &str) -> String {
        let fields = [("serviceName", service)];
        assert_ok(
            &self
                .send(&self.admin, "GET", "/nacos/v1/ns/instance/list", &fields)
                .await,
        )
    }
}

#[track_caller]
fn assert_ok(response: &HttpResponse) -> String {
    assert_eq!(response.status, 200, "{response:?}");
    response.body.clone()
}

fn mcp_server_spec(name: &str, version: &str) -> Value {
    json!({"name": name, "protocol": "mcp-sse", "versionDetail": {"version": version}, "remoteServerConfig": {}})
}

fn payment_service_ref() -> Value {
    json!({"namespaceId": "public", "groupName": "DEFAULT_GROUP", "serviceName": "payment"})
}

fn direct_endpoint(address: &str) -> Value {
    json!({"type": "DIRECT", "data": {"address": address, "port": 80}})
}

#[tokio::test(flavor = "multi_thread")]
async fn release_requires_permission_for_each_referenced_service() {
    let site = PermissionFixture::open("public:*:ai/*").await;
    let (plain, reference) = (
        mcp_server_spec("mine", "1"),
        json!({"type": "REF", "data": payment_service_ref()}),
    );
    let [mut back, mut front] = [plain.clone(), plain.clone()];
    back["remoteServerConfig"]["serviceRef"] = payment_service_ref();
    front["remoteServerConfig"]["frontEndpointConfigList"] =
        json!([{"endpointType": "REF", "endpointData": payment_service_ref()}]);
    let mut local = back.clone();
    local["protocol"] = "stdio".into();
    let other_group = mcp_server_spec("DEFAULT_GROUP@@payment", "1");
    let address = direct_endpoint("10.6.6.6");
    let mut sdk = site.server.client().await;
    for (server, endpoint) in [
        (&plain, Some(&reference)),
        (&back, None),
        (&front, Some(&address)),
        (&local, None),
    ] {
        let rejected = site.release_mcp_server(&site.dana, server, endpoint).await;
        assert_eq!(rejected.status, 403, "{server}: {rejected:?}");
        let body = json!({"serverSpecification": server, "endpointSpecification": endpoint}).to_string();
        let request: ReleaseMcpServerRequest<'_> = serde_json::from_str(&body).expect("a request");
        let rejected = sdk
            .send_request_with_headers(&request, &[("accessToken", &site.dana)])
            .await;
        assert_eq!(rejected.body["errorCode"], 403, "{server}: {rejected:?}");
    }
    // An MCP server name cannot refer to a service in another group, because it is encoded before it becomes a service
    // name.
    assert_ok(
        &site
            .release_mcp_server(&site.dana, &other_group, Some(&address))
            .await,
    );
    assert!(
        !site
            .instances("DEFAULT_GROUP@@payment::1")
            .await
            .contains("10.6.6.6")
    );
    assert!(
        !site
            .instances("mcp-endpoints@@mine::1")
            .await
            .contains("10.6.6.6")
    );

    assert_ok(&site.release_mcp_server(&site.dana, &plain, None).await);
    assert_ok(&site.register_endpoint(&site.dana, "POST", "mine").await);
    assert_ok(
        &site
            .send(&site.dana, "PUT", &format!("{ENDPOINTS_PATH}/heartbeat"), &[])
            .await,
    );
    let read = assert_ok(
        &site
            .send(&site.dana, "GET", CLIENT_MCP_PATH, &[("mcpName", "mine")])
            .await,
    );
    assert!(read.contains("10.6.6.6"), "{read}");
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_service_reference_is_not_resolved_without_permission() {
    let site = PermissionFixture::open("public:*:ai/*").await;
    let id: Value = serde_json::from_str(&assert_ok(
        &site
            .release_mcp_server(&site.dana, &mcp_server_spec("mine", "1"), None)
            .await,
    ))
    .expect("JSON");
    let data_id = format!("{}-1-mcp-server.json", id["data"].as_str().expect("an id"));
    let mut edited = mcp_server_spec("mine", "1");
    edited["remoteServerConfig"]["serviceRef"] = payment_service_ref();
    let edited = edited.to_string();
    let config = [
        ("group", "mcp-server"),
        ("dataId", &data_id),
        ("content", &edited),
    ];
    assert_ok(
        &site
            .send(&site.admin, "POST", "/nacos/v1/cs/configs", &config)
            .await,
    );

    let console = "/nacos/v3/console/ai/mcp";
    for path in [
        CLIENT_MCP_PATH,
        ADMIN_MCP_PATH,
        console,
        "/v0.1/servers",
        "/v0.1/servers/mine/versions/latest",
    ] {
        for (token, is_shown) in [(&site.admin, true), (&site.dana, false)] {
            let read = assert_ok(&site.send(token, "GET", path, &[("mcpName", "mine")]).await);
            assert_eq!(read.contains(PAYMENT_INSTANCE_IP), is_shown, "{path}: {read}");
        }
    }
    let mut sdk = site.server.client().await;
    let query: QueryMcpServerRequest<'_> = serde_json::from_str(r#"{"mcpName":"mine"}"#).expect("a request");
    for (token, is_shown) in [(&site.admin, true), (&site.dana, false)] {
        let read = sdk
            .send_request_with_headers(&query, &[("accessToken", token)])
            .await
            .body;
        assert_eq!(read.to_string().contains(PAYMENT_INSTANCE_IP), is_shown, "{read}");
    }
    let body = r#"{"mcpName":"mine","address":"10.6.6.6","port":80,"type":"registerEndpoint"}"#;
    let register: McpServerEndpointRequest<'_> = serde_json::from_str(body).expect("a request");
    let rejected = sdk
        .send_request_with_headers(&register, &[("accessToken", &site.dana)])
        .await;
    assert_eq!(rejected.body["errorCode"], 403, "{rejected:?}");
    assert_eq!(
        site.register_endpoint(&site.dana, "POST", "mine").await.status,
        403
    );
    assert!(!site.instances("payment").await.contains("10.6.6.6"));

    // An instance that another user registered in that service is neither kept alive nor removed.
    assert_ok(&site.register_endpoint(&site.admin, "POST", "mine").await);
    let heartbeat = format!("{ENDPOINTS_PATH}/heartbeat");
    assert_eq!(site.send(&site.dana, "PUT", &heartbeat, &[]).await.status, 404);
    assert_eq!(
        site.register_endpoint(&site.dana, "DELETE", "mine").await.status,
        403
    );
    assert_ok(&site.send(&site.admin, "PUT", &heartbeat, &[]).await);
    assert!(site.instances("payment").await.contains("10.6.6.6"));
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn name_and_version_cannot_collide_with_service_of_another_mcp_server() {
    let site = PermissionFixture::open("public:*:ai/*mine").await;
    let theirs = "mcp-endpoints@@mine::x::1";
    assert_ok(
        &site
            .release_mcp_server(
                &site.admin,
                &mcp_server_spec("mine::x", "1"),
                Some(&direct_endpoint("10.0.0.2")),
            )
            .await,
    );
    let same_service = mcp_server_spec("mine", "x::1");
    for endpoint in [None, Some(&direct_endpoint("10.6.6.6"))] {
        assert_eq!(
            site.release_mcp_server(&site.dana, &same_service, endpoint)
                .await
                .status,
            403
        );
    }
    let mut local = same_service;
    local["protocol"] = "stdio".into();
    assert_ok(&site.release_mcp_server(&site.dana, &local, None).await);
    assert_ok(
        &site
            .send(&site.dana, "DELETE", ADMIN_MCP_PATH, &[("mcpName", "mine")])
            .await,
    );
    let instances = site.instances(theirs).await;
    assert!(
        instances.contains("10.0.0.2") && !instances.contains("10.6.6.6"),
        "{instances}"
    );
    site.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn version_cannot_collide_with_card_or_service_of_another_agent() {
    let site = PermissionFixture::open("public:*:ai/trip").await;
    let put = async |token: &str, verb: &str, name: &str, version: &str| {
        let card = json!({"name": name, "version": version, "url": "http://agent.example/",
            "preferredTransport": "JSONRPC", "protocolVersion": "0.3.0"});
        site.send(token, verb, AGENTS_PATH, &[("agentCard", &card.to_string())])
            .await
    };
    assert_ok(&put(&site.admin, "POST", "trip-pay", "1").await);
    assert_ok(&put(&site.dana, "POST", "trip", "1").await);
    assert_eq!(put(&site.dana, "PUT", "trip", "pay-1").await.status, 409);
    let spelled = [("agentName", "trip"), ("version", "pay-1")];
    assert_eq!(
        site.send(&site.dana, "GET", AGENTS_PATH, &spelled).await.status,
        404
    );
    assert_ok(&site.send(&site.dana, "DELETE", AGENTS_PATH, &spelled).await);
    assert_ok(
        &site
            .send(&site.admin, "GET", AGENTS_PATH, &[("agentName", "trip-pay")])
            .await,
    );

    let mut sdk = site.server.client().await;
    for (version, code) in [("1", 0), ("pay::1", 403)] {
        let endpoint = json!({"address": "10.6.6.6", "port": 80, "version": version});
        let body = json!({"agentName": "trip", "type": "registerEndpoint", "endpoint": endpoint}).to_string();
        let request: AgentEndpointRequest<'_> = serde_json::from_str(&body).expect("a request");
        let response = sdk
            .send_request_with_headers(&request, &[("accessToken", &site.dana)])
            .await;
        assert_eq!(response.body["errorCode"], code, "{response:?}");
    }
    site.server.close().await;
}
