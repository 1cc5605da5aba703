//! AI registry changes in each publish mode (dry run, proposal, scheduled, emergency), and what unauthorized users can
//! learn about the registry.

use serde_json::{Value, json};
use support::accounts::{PASSWORD, access_token_for, admin_token, create_user, server_with_auth};
use support::http::HttpResponse;
use support::test_server::TestServer;
use support::wait::wait_until;

const PROPOSALS_PATH: &str = "/nacos/v3/console/rnacos/proposals";

/// A client of a server that requires authentication.
#[derive(Clone, Copy)]
struct AiClient<'a> {
    server: &'a TestServer,
    token: &'a str,
}

impl AiClient<'_> {
    /// Sends a request. `path` is relative to `/nacos/v3/admin/ai`, unless it starts with a slash.
    async fn send(self, verb: &str, path: &str, fields: &[(&str, &str)]) -> HttpResponse {
        let base = if path.starts_with('/') {
            ""
        } else {
            "/nacos/v3/admin/ai/"
        };
        let request = self.server.request(verb, &format!("{base}{path}"));
        request.query(fields).token(self.token).await
    }

    async fn request_data(self, verb: &str, path: &str, fields: &[(&str, &str)]) -> Value {
        self.send(verb, path, fields).await.data()
    }

    async fn release_mcp_server(
        self,
        verb: &str,
        path: &str,
        version: &str,
        address: &str,
        more: &[(&str, &str)],
    ) -> HttpResponse {
        let server = json!({"name": "pay", "protocol": "mcp-sse", "versionDetail": {"version": version, "is_latest": true}});
        let endpoint = json!({"type": "DIRECT", "data": {"address": address, "port": 80}});
        let (server, endpoint) = (server.to_string(), endpoint.to_string());
        let fields = [
            ("serverSpecification", &*server),
            ("endpointSpecification", &endpoint),
        ];
        self.send(verb, path, &[&fields, more].concat()).await
    }

    /// Returns the endpoint addresses that are registered for an MCP server version.
    async fn endpoint_addresses(self, version: &str) -> Vec<String> {
        let service = format!("mcp-endpoints@@pay::{version}");
        let response = self
            .send("GET", "/nacos/v1/ns/instance/list", &[("serviceName", &service)])
            .await;
        let list = response.json();
        let hosts = list["hosts"].as_array().expect("hosts").iter();
        hosts
            .map(|host| host["ip"].as_str().expect("an address").to_owned())
            .collect()
    }

    /// Publishes the proposal that a request has opened.
    async fn publish_proposal(self, proposed: &HttpResponse) {
        let response = proposed.json();
        let id = response["data"]["proposal"]
            .as_u64()
            .unwrap_or_else(|| panic!("{response}"));
        let all = self.request_data("GET", PROPOSALS_PATH, &[]).await;
        let open = all.as_array().expect("a list").iter().find(|it| it["id"] == id);
        let (id, revision) = (id.to_string(), open.expect("it is open")["revision"].to_string());
        let fields = [("id", &*id), ("revision", &revision), ("action", "publish")];
        self.request_data("PUT", PROPOSALS_PATH, &fields).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn direct_address_is_served_before_its_service_exists() {
    let server = server_with_auth().await;
    let token = access_token_for(&server, "nacos").await;
    let admin = AiClient {
        server: &server,
        token: &token,
    };
    let proposed = [("propose", "true"), ("reason", "a new server")];
    let proposal = admin
        .release_mcp_server("POST", "mcp", "1", "10.0.0.1", &proposed)
        .await;

    // The leader creates the service about a second after the commit of a proposal.
    admin.publish_proposal(&proposal).await;
    let served = admin.request_data("GET", "mcp", &[("mcpName", "pay")]).await;
    assert_eq!(served["backendEndpoints"][0]["address"], "10.0.0.1", "{served}");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn direct_endpoint_changes_only_on_commit() {
    let server = server_with_auth().await;
    let token = access_token_for(&server, "nacos").await;
    let admin = AiClient {
        server: &server,
        token: &token,
    };
    let dana = create_user(&server, &token, "dana", "public:*:ai/pay", "r").await;
    let reader = AiClient {
        server: &server,
        token: &dana,
    };
    let (dry, proposed) = (
        [("dryRun", "true")],
        [("propose", "true"), ("reason", "a new host")],
    );
    assert_eq!(
        admin
            .release_mcp_server("POST", "mcp", "1", "10.0.0.1", &dry)
            .await
            .status,
        200
    );
    assert_eq!(
        reader
            .release_mcp_server("POST", "mcp", "1", "10.0.0.1", &[])
            .await
            .status,
        403
    );
    let proposal = reader
        .release_mcp_server("POST", "mcp", "1", "10.0.0.1", &proposed)
        .await;
    assert!(admin.endpoint_addresses("1").await.is_empty());
    admin.publish_proposal(&proposal).await;
    wait_until("the published server has its address", async || {
        admin.endpoint_addresses("1").await == ["10.0.0.1"]
    })
    .await;

    let proposal = reader
        .send("DELETE", "mcp", &[&proposed[..], &[("mcpName", "pay")]].concat())
        .await;
    assert_eq!(admin.endpoint_addresses("1").await, ["10.0.0.1"]);
    admin.publish_proposal(&proposal).await;
    wait_until("the deleted server has no service", async || {
        admin.endpoint_addresses("1").await.is_empty()
    })
    .await;

    assert_eq!(
        admin
            .release_mcp_server("POST", "mcp", "2", "10.0.0.2", &[])
            .await
            .status,
        200
    );
    let rules = [
        ("namespaceId", "public"),
        (
            "rules",
            r#"[{"groupName":"mcp-server","approvals":1,"approverRole":"*"}]"#,
        ),
    ];
    admin
        .request_data("PUT", "/nacos/v3/console/rnacos/approvals", &rules)
        .await;
    for (version, more) in [("2", &[][..]), ("3", &[]), ("2", &dry)] {
        assert_ne!(
            admin
                .release_mcp_server("PUT", "mcp", version, "10.6.6.6", more)
                .await
                .status,
            200
        );
    }
    assert_eq!(admin.endpoint_addresses("2").await, ["10.0.0.2"]);
    assert!(admin.endpoint_addresses("3").await.is_empty());
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_user_can_propose_prompt_and_agent() {
    let server = server_with_auth().await;
    let token = access_token_for(&server, "nacos").await;
    let admin = AiClient {
        server: &server,
        token: &token,
    };
    let dana = create_user(&server, &token, "dana", "public:*:ai/*", "r").await;
    let reader = AiClient {
        server: &server,
        token: &dana,
    };
    let card = json!({"name": "it", "version": "1.0.0", "protocolVersion": "0.3.0", "url": "http://a/", "preferredTransport": "JSONRPC"});
    let card = card.to_string();
    let named = [("promptKey", "it"), ("agentName", "it")];
    for (path, fields, read) in [
        (
            "prompt/draft",
            &[("promptKey", "it"), ("template", "Hi"), ("publish", "true")][..],
            "/nacos/v3/client/ai/prompt",
        ),
        ("a2a", &[("agentCard", card.as_str())], "a2a"),
    ] {
        assert_eq!(reader.send("POST", path, fields).await.status, 403);
        let proposal = reader
            .send(
                "POST",
                path,
                &[fields, &[("propose", "true"), ("reason", "new")]].concat(),
            )
            .await;
        assert_eq!(reader.send("GET", read, &named).await.status, 404);
        admin.publish_proposal(&proposal).await;
        reader.request_data("GET", read, &named).await;
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_operator_can_enable_mcp_server() {
    let server = TestServer::start_ready(&[]).await;
    let anybody = AiClient {
        server: &server,
        token: "",
    };
    let (client, named) = ("/nacos/v3/client/ai/mcp", ("mcpName", "pay"));
    anybody
        .release_mcp_server("POST", client, "1", "10.0.0.1", &[])
        .await;
    anybody
        .request_data("PUT", "mcp/status", &[named, ("enabled", "false")])
        .await;
    anybody
        .request_data("POST", "mcp/offline", &[named, ("version", "1")])
        .await;
    for (version, more) in [("2", &[("createDraft", "true")][..]), ("3", &[])] {
        assert_eq!(
            anybody
                .release_mcp_server("POST", client, version, "10.0.0.1", more)
                .await
                .status,
            200
        );
    }
    assert_eq!(
        anybody
            .release_mcp_server("PUT", "mcp", "4", "10.0.0.1", &[("latest", "true")])
            .await
            .status,
        200
    );
    anybody.request_data("POST", "mcp/submit", &[named]).await;
    assert_eq!(
        anybody.request_data("GET", "mcp", &[named]).await["enabled"],
        false
    );
    anybody
        .request_data("PUT", "mcp/status", &[named, ("enabled", "true")])
        .await;
    assert_eq!(
        anybody.request_data("GET", "mcp", &[named]).await["enabled"],
        true
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn verbatim_copy_of_mcp_server_has_own_endpoints() {
    let server = TestServer::start_ready(&[]).await;
    let anybody = AiClient {
        server: &server,
        token: "",
    };
    let id = "3f2b8c1e-0000-4000-8000-000000000001";
    let summary = json!({"id": id, "name": "pay", "versionDetails": [{"version": "1"}]});
    let service = json!({"namespaceId": "test", "groupName": "mcp-endpoints", "serviceName": "pay::1"});
    let version =
        json!({"name": "pay", "protocol": "mcp-sse", "remoteServerConfig": {"serviceRef": service}});
    for (group, end, content) in [
        ("mcp-server", "1-mcp-server", version),
        ("mcp-server-versions", "mcp-versions", summary),
    ] {
        let (data_id, content) = (format!("{id}-{end}.json"), content.to_string());
        let config = [("group", group), ("dataId", &data_id), ("content", &content)];
        assert_eq!(
            anybody.send("POST", "/nacos/v1/cs/configs", &config).await.body,
            "true"
        );
    }
    let found = anybody.request_data("GET", "mcp", &[("mcpName", "pay")]).await;
    assert_eq!(found["remoteServerConfig"]["serviceRef"]["namespaceId"], "public");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn private_entry_is_indistinguishable_from_missing() {
    let settings = [
        ("RNACOS_AI_PUBLIC", "true"),
        ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
        ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
    ];
    let server = TestServer::start_ready(&settings).await;
    let token = admin_token(&server).await;
    let admin = AiClient {
        server: &server,
        token: &token,
    };
    let dana = create_user(&server, &token, "dana", "public:*:ai/other", "rw").await;
    assert_eq!(
        admin
            .release_mcp_server("POST", "mcp", "1", "10.0.0.1", &[])
            .await
            .status,
        200
    );
    let card = json!({"skillMd": "---\nname: pay\ndescription: Pays\n---\n"}).to_string();
    admin
        .request_data(
            "POST",
            "skills/draft",
            &[("skillCard", &card), ("publish", "true")],
        )
        .await;
    admin
        .request_data(
            "POST",
            "prompt/draft",
            &[("promptKey", "pay"), ("template", "Pay"), ("publish", "true")],
        )
        .await;
    for (verb, path) in [
        ("GET", "/v0.1/servers/NAME/versions"),
        ("GET", "/v0.1/servers/NAME/versions/latest"),
        ("GET", "/registry/public/.well-known/agent-skills/NAME.zip"),
        ("GET", "/registry/public/.well-known/agent-skills/NAME/SKILL.md"),
        ("GET", "/nacos/v3/client/ai/skills"),
        ("GET", "/nacos/v3/client/ai/prompt"),
        ("GET", "mcp/versions"),
        ("DELETE", "mcp/draft"),
        ("POST", "mcp/submit"),
        ("POST", "skills/draft"),
        ("DELETE", "prompt/versions"),
    ] {
        for token in ["", &dana] {
            let mut responses = Vec::new();
            for name in ["pay", "nosuch"] {
                let mut fields = ["name", "mcpName", "skillName", "promptKey"]
                    .map(|it| (it, name))
                    .to_vec();
                fields.extend([("basedOnVersion", "0.0.1"), ("keep", "1")]);
                let response = AiClient {
                    server: &server,
                    token,
                }
                .send(verb, &path.replace("NAME", name), &fields)
                .await;
                responses.push((response.status, response.body.replace(name, "NAME")));
            }
            assert!(
                responses[0].0 >= 400 && responses[0] == responses[1],
                "{path}: {responses:?}"
            );
        }
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_route_leaves_mcp_server_with_partial_versions() {
    let test_server = server_with_auth().await;
    let token = access_token_for(&test_server, "nacos").await;
    let admin = AiClient {
        server: &test_server,
        token: &token,
    };
    assert_eq!(
        admin
            .release_mcp_server("POST", "mcp", "1", "10.0.0.1", &[])
            .await
            .status,
        200
    );
    assert_eq!(
        admin
            .release_mcp_server("PUT", "mcp", "2", "10.0.0.2", &[])
            .await
            .status,
        200
    );
    let audit = admin
        .request_data(
            "GET",
            "/nacos/v3/console/rnacos/audit",
            &[("action", "config.publish")],
        )
        .await;
    assert_eq!(
        admin
            .release_mcp_server("PUT", "mcp", "3", "10.0.0.3", &[])
            .await
            .status,
        200
    );
    let undo = json!({"undo": {"releases": [audit["items"][0]["release"]]}}).to_string();
    let request = test_server.request("POST", "/nacos/v3/console/rnacos/releases");
    let undone = request.token(&token).json(undo).await.body;
    assert!(undone.contains("keep") && !undone.contains("remove"), "{undone}");
    let server = admin
        .request_data("GET", "mcp", &[("mcpName", "pay"), ("version", "2")])
        .await;

    // The scheduled time is in 2096, so it is never reached.
    let [first, second] = [[("atMs", "4000000000000")], [("atMs", "4000000001000")]];
    assert_eq!(
        admin
            .release_mcp_server("PUT", "mcp", "4", "10.0.0.4", &first)
            .await
            .status,
        200
    );
    let rejected = admin
        .release_mcp_server("PUT", "mcp", "5", "10.0.0.5", &second)
        .await;
    assert!(rejected.body.contains("is already scheduled"), "{rejected:?}");

    let renamed =
        json!({"id": server["id"], "name": "other", "protocol": "stdio", "versionDetail": {"version": "2"}});
    let fields = [
        ("serverSpecification", &*renamed.to_string()),
        ("propose", "true"),
    ];
    let rejected = admin.send("PUT", "mcp", &fields).await;
    assert!(rejected.body.contains("cannot rename"), "{rejected:?}");
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unauthenticated_api_rejects_proposals() {
    let settings = [("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD)];
    let server = TestServer::start_ready(&settings).await;
    admin_token(&server).await;
    let stranger = AiClient {
        server: &server,
        token: "",
    };
    let proposed = [("propose", "true")];
    let rejected = stranger
        .release_mcp_server("POST", "/nacos/v3/client/ai/mcp", "1", "10.0.0.1", &proposed)
        .await;
    assert!(
        rejected.body.contains("proposals require a login"),
        "{rejected:?}"
    );
    let offered = stranger
        .request_data("GET", "/nacos/v3/client/ai/capabilities", &[])
        .await;
    assert_eq!(offered["capabilities"]["releaseRoutes"], true);
    server.close().await;
}
