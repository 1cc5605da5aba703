//! The version of an AI registry entry that clients get: one that runs, and none that was rolled back.

use std::sync::Arc;

use serde_json::{Value, json};
use support::accounts::{access_token_for, create_user, server_with_auth};
use support::grpc_node::Client;
use support::http::HttpResponse;
use support::test_server::TestServer;
use support::wait::wait_until;

const AI_PATH: &str = "/nacos/v3/admin/ai";

async fn send(server: &TestServer, verb: &str, path: &str, fields: &[(&str, &str)]) -> HttpResponse {
    server
        .request(verb, &format!("{AI_PATH}{path}"))
        .query(fields)
        .await
}

async fn send_ok(server: &TestServer, verb: &str, path: &str, fields: &[(&str, &str)]) -> Value {
    send(server, verb, path, fields).await.assert_ok().data()
}

async fn send_grpc(client: &mut Client, type_name: &str, body: Value) -> Value {
    client
        .send_raw_request(type_name, body.to_string().as_bytes())
        .await
        .body
}

fn mcp_specification(version: &str, is_latest: bool) -> Value {
    let detail = json!({"version": version, "is_latest": is_latest});
    json!({"name": "weather", "protocol": "mcp-streamable", "versionDetail": detail})
}

fn agent_card(version: &str) -> Value {
    json!({"name": "weather", "version": version, "url": "http://card.example/"})
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    McpServer,
    Agent,
}

/// An MCP server or agent named `weather`, and a client that reads it.
struct Entry {
    kind: Kind,
    server: TestServer,
    consumer: Client,
}

impl Entry {
    async fn open(kind: Kind) -> Entry {
        let server = TestServer::start_open().await;
        let consumer = server.client().await;
        Entry {
            kind,
            server,
            consumer,
        }
    }

    /// Starts an application, which releases its version and registers an endpoint.
    async fn deploy(&self, version: &str, is_latest: bool) -> Client {
        let mut provider = self.server.client().await;
        let registered = if self.kind == Kind::McpServer {
            let release = json!({"serverSpecification": mcp_specification(version, is_latest)});
            send_grpc(&mut provider, "ReleaseMcpServerRequest", release).await;
            register_mcp_endpoint(&mut provider, Some(version), 80).await
        } else {
            let release = json!({"agentCard": agent_card(version), "setAsLatest": is_latest});
            send_grpc(&mut provider, "ReleaseAgentCardRequest", release).await;
            let endpoint = json!({"version": version, "address": "10.0.0.1", "port": 80});
            let request = json!({"agentName": "weather", "endpoint": endpoint, "type": "registerEndpoint"});
            send_grpc(&mut provider, "AgentEndpointRequest", request).await
        };
        assert_eq!(registered["resultCode"], 200, "{registered}");
        provider
    }

    /// Waits until a query returns the version, flagged as the latest and with an address. Returns that response.
    async fn expect_served(&mut self, version: &str) -> Value {
        let mut found = Value::Null;
        wait_until(&format!("{:?} {version} is served", self.kind), async || {
            let is_running = if self.kind == Kind::McpServer {
                let mut response = send_grpc(
                    &mut self.consumer,
                    "QueryMcpServerRequest",
                    json!({"mcpName": "weather"}),
                )
                .await;
                found = response["mcpServerDetailInfo"].take();
                found["versionDetail"]["is_latest"] == true && found["backendEndpoints"][0]["port"] == 80
            } else {
                let mut response = send_grpc(
                    &mut self.consumer,
                    "QueryAgentCardRequest",
                    json!({"agentName": "weather"}),
                )
                .await;
                found = response["agentCardDetailInfo"].take();
                found["latestVersion"] == true && found["url"] == "http://10.0.0.1:80"
            };
            is_running && found["version"] == version
        })
        .await;
        assert_eq!(self.versions_with("latest").await, [version]);
        found
    }

    /// The versions that have a flag in the operators' list.
    async fn versions_with(&self, flag: &str) -> Vec<String> {
        let listed = match self.kind {
            Kind::McpServer => self.request("GET", "/mcp/versions", &[]).await.data()["pageItems"].take(),
            Kind::Agent => self.request("GET", "/a2a/version/list", &[]).await.data(),
        };
        let flagged = listed
            .as_array()
            .expect("a list")
            .iter()
            .filter(|item| item[flag] == true);
        flagged
            .map(|item| item["version"].as_str().expect("a version").to_owned())
            .collect()
    }

    async fn set_latest(&self, version: &str) {
        let path = if self.kind == Kind::Agent {
            "/a2a/latest"
        } else {
            "/mcp/online"
        };
        self.request("POST", path, &[("version", version), ("latest", "true")])
            .await
            .assert_ok();
    }

    async fn withdraw(&self, version: &str) {
        let (verb, path) = if self.kind == Kind::Agent {
            ("DELETE", "/a2a")
        } else {
            ("POST", "/mcp/offline")
        };
        self.request(verb, path, &[("version", version)])
            .await
            .assert_ok();
    }

    /// Sends the update of a pipeline, which asks to mark the version as the latest.
    async fn put_as_latest(&self, version: &str) -> u16 {
        let (path, field, document, flag) = match self.kind {
            Kind::McpServer => (
                "/mcp",
                "serverSpecification",
                mcp_specification(version, true),
                "latest",
            ),
            Kind::Agent => ("/a2a", "agentCard", agent_card(version), "setAsLatest"),
        };
        self.request("PUT", path, &[(field, &document.to_string()), (flag, "true")])
            .await
            .status
    }

    async fn request(&self, verb: &str, path: &str, fields: &[(&str, &str)]) -> HttpResponse {
        let fields = [&[("mcpName", "weather"), ("agentName", "weather")], fields].concat();
        send(&self.server, verb, path, &fields).await
    }
}

async fn register_mcp_endpoint(provider: &mut Client, version: Option<&str>, port: u16) -> Value {
    let request = json!({
        "mcpName": "weather", "version": version, "address": "10.0.0.1", "port": port, "type": "registerEndpoint",
    });
    send_grpc(provider, "McpServerEndpointRequest", request).await
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_follow_deployments_and_each_switch_changes_the_response() {
    for kind in [Kind::McpServer, Kind::Agent] {
        let mut entry = Entry::open(kind).await;
        let old = entry.deploy("1.0.0", false).await;
        let new = entry.deploy("1.1.0", false).await;
        let mut responses = vec![entry.expect_served("1.0.0").await];
        drop(old);
        for _ in 0..2 {
            responses.push(entry.expect_served("1.1.0").await);
            let old = entry.deploy("1.0.0", false).await;
            responses.push(entry.expect_served("1.0.0").await);
            assert_eq!(
                responses.last(),
                Some(&entry.expect_served("1.0.0").await),
                "nothing has changed"
            );
            drop(old);
        }
        for (at, response) in responses.iter().enumerate() {
            assert!(
                !responses[..at].contains(response),
                "a subscriber would ignore {response}"
            );
        }

        entry.expect_served("1.1.0").await;
        assert_eq!(entry.versions_with("marked").await, ["1.0.0"]);
        wait_until("a notice names the command", async || {
            let members = entry.server.get("/nacos/v3/console/rnacos/members").await;
            members.body.contains("set-latest weather 1.1.0 -n public")
        })
        .await;
        entry.set_latest("1.1.0").await;
        assert_eq!(entry.versions_with("marked").await, ["1.1.0"]);
        assert_eq!(entry.versions_with("rolledBack").await, [""; 0]);

        // The deployment is rolled back, and the registry is not.
        let _old = entry.deploy("1.0.0", true).await;
        drop(new);
        entry.expect_served("1.0.0").await;
        assert_eq!(entry.versions_with("marked").await, ["1.1.0"]);
        entry.server.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rolled_back_version_is_served_only_if_nothing_else_runs() {
    for kind in [Kind::McpServer, Kind::Agent] {
        let mut entry = Entry::open(kind).await;
        let good = entry.deploy("1.0.0", true).await;
        let _bad = entry.deploy("1.1.0", true).await;
        entry.set_latest("1.0.0").await;
        assert_eq!(entry.versions_with("rolledBack").await, ["1.1.0"]);

        let _restarted = entry.deploy("1.1.0", true).await;
        assert_eq!(entry.put_as_latest("1.1.0").await, 409);
        entry.expect_served("1.0.0").await;

        let _withdrawn = entry.deploy("1.2.0", true).await;
        entry.expect_served("1.2.0").await;
        entry.withdraw("1.2.0").await;
        entry.expect_served("1.0.0").await;

        drop(good);
        entry.expect_served("1.1.0").await;
        assert_eq!(entry.versions_with("marked").await, ["1.0.0"]);
        entry.set_latest("1.1.0").await;
        assert_eq!(entry.versions_with("rolledBack").await, [""; 0]);
        entry.server.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rollback_records_the_served_version_although_it_is_not_marked() {
    for kind in [Kind::McpServer, Kind::Agent] {
        let mut entry = Entry::open(kind).await;
        drop(entry.deploy("1.0.0", false).await);
        let _good = entry.deploy("1.1.0", false).await;
        let _bad = entry.deploy("1.2.0", false).await;
        entry.expect_served("1.2.0").await;
        assert_eq!(entry.put_as_latest("1.0.0").await, 200);
        assert_eq!(entry.versions_with("rolledBack").await, ["1.2.0"]);
        entry.expect_served("1.1.0").await;
        entry.server.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_version_returns_as_rolled_back_unless_the_whole_entry_was_deleted() {
    for (kind, path) in [(Kind::McpServer, "/mcp"), (Kind::Agent, "/a2a")] {
        let mut entry = Entry::open(kind).await;
        let bad_version = [("version", "1.1.0")];
        let _good = entry.deploy("1.0.0", true).await;
        let _bad = entry.deploy("1.1.0", true).await;

        entry.request("DELETE", path, &bad_version).await.assert_ok();
        let _restarted = entry.deploy("1.1.0", true).await;
        assert_eq!(entry.versions_with("rolledBack").await, ["1.1.0"]);
        entry.expect_served("1.0.0").await;

        entry.request("DELETE", path, &bad_version).await.assert_ok();
        assert_eq!(entry.put_as_latest("1.1.0").await, 200);
        assert_eq!(entry.versions_with("marked").await, ["1.0.0"]);
        entry.set_latest("1.1.0").await;
        entry.expect_served("1.1.0").await;

        entry.request("DELETE", path, &[]).await.assert_ok();
        let _recreated = [
            entry.deploy("1.0.0", true).await,
            entry.deploy("1.1.0", true).await,
        ];
        assert_eq!(entry.versions_with("marked").await, ["1.1.0"]);
        entry.server.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rollback_outlasts_taking_the_version_offline() {
    let mut entry = Entry::open(Kind::McpServer).await;
    let _providers = [
        entry.deploy("1.0.0", true).await,
        entry.deploy("1.1.0", true).await,
    ];
    entry.set_latest("1.0.0").await;

    entry.withdraw("1.1.0").await;
    entry
        .request("POST", "/mcp/online", &[("version", "1.1.0")])
        .await
        .assert_ok();
    assert_eq!(entry.versions_with("rolledBack").await, ["1.1.0"]);
    entry.expect_served("1.0.0").await;

    entry.withdraw("1.1.0").await;
    entry.set_latest("1.1.0").await;
    assert_eq!(entry.versions_with("rolledBack").await, [""; 0]);
    entry.expect_served("1.1.0").await;
    entry.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fixed_address_counts_as_running() {
    let mut entry = Entry::open(Kind::McpServer).await;
    let specification = mcp_specification("1.0.0", true).to_string();
    let endpoint = json!({"type": "DIRECT", "data": {"address": "10.0.0.8", "port": 80}}).to_string();
    let fields = [
        ("serverSpecification", &*specification),
        ("endpointSpecification", &endpoint),
    ];
    entry.request("POST", "/mcp", &fields).await.assert_ok();
    assert_eq!(entry.put_as_latest("1.0.1").await, 200);

    entry.expect_served("1.0.0").await;
    let listed = entry.request("GET", "/mcp/list", &[]).await.data();
    assert_eq!(listed["pageItems"][0]["version"], "1.0.0");
    let registry = entry
        .server
        .get("/v0.1/servers/weather/versions/latest")
        .await
        .json();
    assert_eq!(registry["server"]["version"], "1.0.0");
    let _provider = entry.deploy("1.0.1", false).await;
    entry.expect_served("1.0.1").await;
    entry.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn selecting_a_version_from_before_a_rename_keeps_the_new_name() {
    let selections = [
        ("POST", "/mcp/online", "1.0.0"),
        ("POST", "/mcp/offline", "1.1.0"),
        ("DELETE", "/mcp", "1.1.0"),
    ];
    for (verb, path, version) in selections {
        let entry = Entry::open(Kind::McpServer).await;
        let endpoint = json!({"type": "DIRECT", "data": {"address": "10.0.0.8", "port": 80}}).to_string();
        let first = mcp_specification("1.0.0", true).to_string();
        let fields = [
            ("serverSpecification", &*first),
            ("endpointSpecification", &endpoint),
        ];
        entry.request("POST", "/mcp", &fields).await.assert_ok();

        let mut renamed = mcp_specification("1.1.0", true);
        renamed["id"] = entry.request("GET", "/mcp", &[]).await.data()["id"].take();
        renamed["name"] = "forecast".into();
        let renamed = renamed.to_string();
        let fields = [
            ("serverSpecification", &*renamed),
            ("endpointSpecification", &endpoint),
        ];
        send_ok(&entry.server, "PUT", "/mcp", &fields).await;

        let fields = [("mcpName", "forecast"), ("version", version), ("latest", "true")];
        send_ok(&entry.server, verb, path, &fields).await;
        let served = send_ok(&entry.server, "GET", "/mcp", &[("mcpName", "forecast")]).await;
        assert_eq!(served["name"], "forecast", "{verb} {path}");
        assert_eq!(served["version"], "1.0.0", "{verb} {path}");
        entry.server.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn update_keeps_a_version_offline() {
    let mut entry = Entry::open(Kind::McpServer).await;
    let _providers = [
        entry.deploy("1.0.0", true).await,
        entry.deploy("1.1.0", true).await,
    ];
    entry.withdraw("1.1.0").await;

    assert_eq!(entry.put_as_latest("1.1.0").await, 409);
    let mut edited = mcp_specification("1.1.0", false);
    edited["description"] = "Edited".into();
    entry
        .request("PUT", "/mcp", &[("serverSpecification", &edited.to_string())])
        .await
        .assert_ok();
    let stored = entry.request("GET", "/mcp", &[("version", "1.1.0")]).await.data();
    assert_eq!(stored["description"], "Edited");
    assert_eq!(
        entry.expect_served("1.0.0").await["allVersions"]
            .as_array()
            .map(Vec::len),
        Some(1)
    );
    entry.server.close().await;
}

/// Sends back a response with the tools that a consumer has found, as `nacos-mcp-router` does.
async fn report_tools(entry: &Entry, read: &Value, handshake_version: &str, tool: &str) -> u16 {
    let mut copy = read.clone();
    copy["versionDetail"] = json!({"version": handshake_version});
    let endpoint = json!({"type": "REF", "data": read["remoteServerConfig"]["serviceRef"]});
    let fields = [
        ("serverSpecification", &*copy.to_string()),
        ("endpointSpecification", &endpoint.to_string()),
        (
            "toolSpecification",
            &json!({"tools": [{"name": tool}]}).to_string(),
        ),
        ("latest", "True"),
    ];
    entry.request("PUT", "/mcp", &fields).await.status
}

#[tokio::test(flavor = "multi_thread")]
async fn consumer_changes_neither_the_versions_nor_another_namespace() {
    let mut entry = Entry::open(Kind::McpServer).await;
    let _old = entry.deploy("1.0.0", true).await;
    let read = entry.expect_served("1.0.0").await;
    let _new = entry.deploy("1.1.0", true).await;

    assert_eq!(report_tools(&entry, &read, "1.30.0", "first").await, 200);
    assert_eq!(
        report_tools(&entry, &read, "1.30.0", "second").await,
        400,
        "it has tools"
    );
    assert_eq!(report_tools(&entry, &read, "1.1.0", "second").await, 400);
    assert_eq!(report_tools(&entry, &read, "1.0.0", "third").await, 200);
    let mut foreign = read.clone();
    foreign["namespaceId"] = "prod".into();
    assert_eq!(report_tools(&entry, &foreign, "1.0.0", "fourth").await, 400);
    let mut edited = read.clone();
    edited["description"] = "an edit that a report would drop".into();
    assert_eq!(report_tools(&entry, &edited, "1.0.0", "fifth").await, 400);
    let stored = entry.request("GET", "/mcp", &[("version", "1.0.0")]).await.data();
    assert_eq!(stored["toolSpec"]["tools"], json!([{"name": "third"}]));

    let unchanged_copy = [("serverSpecification", &*read.to_string()), ("latest", "true")];
    entry.request("PUT", "/mcp", &unchanged_copy).await.assert_ok();
    assert_eq!(
        entry.expect_served("1.1.0").await["allVersions"]
            .as_array()
            .map(Vec::len),
        Some(2)
    );
    assert_eq!(entry.versions_with("marked").await, ["1.1.0"]);
    entry.server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reconnecting_provider_without_version_stays_in_its_version() {
    let entry = Entry::open(Kind::McpServer).await;
    let ports = async |version| {
        let found = entry.request("GET", "/mcp", &[("version", version)]).await.data();
        let endpoints = found["backendEndpoints"].as_array().expect("a list").iter();
        Vec::from_iter(endpoints.map(|endpoint| endpoint["port"].clone()))
    };
    let mut first_connection = entry.deploy("1.0.0", true).await;
    register_mcp_endpoint(&mut first_connection, None, 81).await;
    let _new = entry.deploy("2.0.0", true).await;

    let mut second_connection = entry.server.client().await;
    assert_eq!(
        register_mcp_endpoint(&mut second_connection, None, 81).await["resultCode"],
        200
    );
    assert!(ports("1.0.0").await.contains(&json!(81)));
    assert_eq!(ports("2.0.0").await, [80]);

    // An application that has just released a version is a new process at that address.
    let mut upgraded = entry.deploy("2.0.0", true).await;
    register_mcp_endpoint(&mut upgraded, None, 81).await;
    assert!(ports("2.0.0").await.contains(&json!(81)));
    entry.server.close().await;
}

/// A prompt or skill named `steps`.
struct Text<'a> {
    server: &'a TestServer,
    path: &'static str,
}

impl Text<'_> {
    async fn post(&self, action: &str, fields: &[(&str, &str)]) -> Value {
        let fields = [&[("promptKey", "steps"), ("skillName", "steps")], fields].concat();
        send_ok(self.server, "POST", &format!("{}/{action}", self.path), &fields).await
    }

    /// Publishes the text as a build does. Returns whether a version was added.
    async fn build(&self, text: &str) -> bool {
        let main = format!("---\nname: steps\ndescription: Steps\n---\n{text}\n");
        let card = json!({"name": "steps", "description": "Steps", "skillMd": main}).to_string();
        let fields = [("template", text), ("skillCard", &card), ("publish", "true")];
        self.post("draft", &fields).await["isNew"] == true
    }

    /// The version that a client gets.
    async fn served(&self, query: &str) -> Option<String> {
        let target = format!(
            "/nacos/v3/client/ai{}?promptKey=steps&name=steps&{query}",
            self.path
        );
        let response = self.server.get(&target).await;
        if response.status == 404 {
            return None;
        }
        let of_skill = response
            .header("x-nacos-skill-resolved-version")
            .map(str::to_owned);
        of_skill.or_else(|| response.data()["version"].as_str().map(str::to_owned))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_build_nor_withdrawal_selects_a_rolled_back_prompt_or_skill() {
    let dir = Arc::new(tempfile::tempdir().expect("a directory"));
    let server = TestServer::start_in_directory(Arc::clone(&dir), &[]).await;
    server
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    for (path, publishes) in [("/prompt", "true"), ("/skills", "false")] {
        let text = Text {
            server: &server,
            path,
        };
        for content in ["good", "other", "good", "bad"] {
            assert!(text.build(content).await, "{path}: {content} was not rolled back");
        }
        text.post("draft", &[("basedOnVersion", "0.0.3"), ("publish", publishes)])
            .await;
        if publishes == "false" {
            text.post("submit", &[]).await;
        }
    }
    server.close().await;

    let server = TestServer::start_in_directory(dir, &[]).await;
    server.wait_until_ready().await;
    for path in ["/prompt", "/skills"] {
        let text = Text {
            server: &server,
            path,
        };
        assert!(!text.build("bad").await, "{path}");
        assert_eq!(text.served("").await.as_deref(), Some("0.0.5"));
        assert_eq!(text.served("version=0.0.4").await.as_deref(), Some("0.0.4"));
        text.post("offline", &[("version", "0.0.5")]).await;
        assert_eq!(text.served("").await.as_deref(), Some("0.0.3"));

        let prune = [("promptKey", "steps"), ("skillName", "steps"), ("keep", "1")];
        send_ok(&server, "DELETE", &format!("{path}/versions"), &prune).await;
        assert!(!text.build("bad").await, "{path}");
        assert!(text.build("other").await, "{path}");

        // Only an operator returns to that content.
        assert_eq!(
            text.post("draft", &[("basedOnVersion", "0.0.4"), ("publish", "true")])
                .await["isNew"],
            true
        );
        assert!(text.build("new").await && text.build("bad").await, "{path}");
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn draft_with_rolled_back_content_needs_a_version_number() {
    let server = TestServer::start_open().await;
    server
        .wait_for_feature_level(&domain::state::FEATURE_LEVEL_MAX.to_string())
        .await;
    let text = Text {
        server: &server,
        path: "/prompt",
    };
    assert!(text.build("good").await);
    assert!(text.build("bad").await);
    text.post("draft", &[("basedOnVersion", "0.0.1"), ("publish", "true")])
        .await;

    let draft = [("promptKey", "steps"), ("template", "bad")];
    let rejected = send(&server, "POST", "/prompt/draft", &draft).await;
    assert_eq!(rejected.status, 409, "{rejected:?}");

    text.post("draft", &[("template", "bad"), ("targetVersion", "1.0.0")])
        .await;
    text.post("submit", &[]).await;
    assert_eq!(text.served("").await.as_deref(), Some("1.0.0"));
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn carried_over_variables_do_not_hide_a_rolled_back_template() {
    let server = TestServer::start_ready(&[]).await;
    let prompt = Text {
        server: &server,
        path: "/prompt",
    };
    prompt.build("good").await;
    prompt
        .post(
            "draft",
            &[
                ("template", "bad"),
                ("variables", r#"[{"name":"x"}]"#),
                ("publish", "true"),
            ],
        )
        .await;
    prompt
        .post("draft", &[("basedOnVersion", "0.0.1"), ("publish", "true")])
        .await;
    assert!(!prompt.build("bad").await);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn undo_of_a_prompt_rollback_returns_to_the_replaced_version() {
    let server = TestServer::start_open().await;
    let prompt = Text {
        server: &server,
        path: "/prompt",
    };
    prompt.build("first").await;
    prompt.build("second").await;
    let rollback = [
        ("basedOnVersion", "0.0.1"),
        ("publish", "true"),
        ("withRelease", "true"),
    ];
    let release = prompt.post("draft", &rollback).await["release"].take();

    let undo = json!({"undo": {"releases": [release]}});
    server
        .request("POST", "/nacos/v3/console/rnacos/releases")
        .json(undo)
        .await
        .assert_ok();
    assert_eq!(prompt.served("").await.as_deref(), Some("0.0.2"));
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn other_sites_read_only_what_needs_no_login() {
    let open = TestServer::start_ready(&[("RNACOS_HTTP_ALLOWED_ORIGINS", "https://tools.example")]).await;
    let protected = server_with_auth().await;
    for path in [
        "/v0.1/servers",
        "/registry/public/.well-known/agent-skills/index.json",
        "/registry/public/api/search",
    ] {
        for (server, origin, allowed) in [
            (&open, "https://other.example", None),
            (&open, "null", None),
            (&open, "https://tools.example", Some("https://tools.example")),
            (
                &open,
                "vscode-file://vscode-app",
                Some("vscode-file://vscode-app"),
            ),
        ] {
            let response = server.get(path).header("origin", origin).await.assert_ok();
            assert_eq!(
                response.header("access-control-allow-origin"),
                allowed,
                "{path} from {origin}"
            );
        }
        let admin = access_token_for(&protected, "nacos").await;
        let response = protected
            .get(path)
            .header("origin", "https://other.example")
            .token(&admin)
            .await;
        assert_eq!(response.header("access-control-allow-origin"), Some("*"));
    }
    open.close().await;
    protected.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reader_without_permission_for_the_service_is_listed_as_refused() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let service = json!({"namespaceId": "public", "groupName": "DEFAULT_GROUP", "serviceName": "weather::1"});
    let fields = [
        ("serverSpecification", &*mcp_specification("1", true).to_string()),
        (
            "endpointSpecification",
            &json!({"type": "REF", "data": service}).to_string(),
        ),
    ];
    server
        .request("POST", &format!("{AI_PATH}/mcp"))
        .query(&fields)
        .token(&admin)
        .await
        .assert_ok();

    for user in ["grpc", "client", "admin"] {
        let name = format!("{user}-reader");
        let token = create_user(&server, &admin, &name, "public:*:ai/weather", "r").await;
        let found = if user == "grpc" {
            let query: proto::nacos::ai::QueryMcpServerRequest<'_> =
                serde_json::from_str(r#"{"mcpName":"weather"}"#).expect("a request");
            let mut sdk = server.client().await;
            sdk.send_request_with_headers(&query, &[("accessToken", &token)])
                .await
                .body["mcpServerDetailInfo"]
                .take()
        } else {
            server
                .get(&format!("/nacos/v3/{user}/ai/mcp?mcpName=weather"))
                .token(&token)
                .await
                .data()
        };
        assert_eq!(found["backendEndpoints"], json!([]), "{user}");
        let refused = server
            .get("/nacos/v3/console/rnacos/access/observed")
            .token(&admin)
            .await;
        assert!(refused.body.contains(&name), "{user}: {refused:?}");
    }
    server.close().await;
}
