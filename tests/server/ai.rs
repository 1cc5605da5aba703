//! The AI registry: MCP servers, agents, prompts and skills over gRPC and HTTP.

use std::sync::Arc;

use serde_json::{Value, json};
use support::accounts::{access_token_for, create_user, server_with_auth};
use support::grpc_node::Client;
use support::http::{HttpResponse, build_zip, encode_form};
use support::test_server::TestServer;
use support::wait::wait_until;

const MCP_PATH: &str = "/nacos/v3/admin/ai/mcp";
const AGENTS_PATH: &str = "/nacos/v3/admin/ai/a2a";
const PROMPTS_PATH: &str = "/nacos/v3/admin/ai/prompt";
const SKILLS_PATH: &str = "/nacos/v3/admin/ai/skills";

/// Returns the `data` field of a successful response.
fn response_data(response: &HttpResponse) -> Value {
    assert_eq!(response.json()["code"], 0, "{response:?}");
    response.data()
}

async fn get(server: &TestServer, path: &str, fields: &[(&str, &str)]) -> Value {
    response_data(&server.get(path).query(fields).await)
}

fn mcp_server_spec(version: &str) -> Value {
    json!({
        "name": "weather", "protocol": "mcp-streamable", "frontProtocol": "mcp-streamable",
        "description": format!("Weather, version {version}"), "versionDetail": {"version": version},
        "remoteServerConfig": {"exportPath": "/mcp"},
    })
}

fn tool_spec(count: usize) -> Value {
    let tools = (0..count).map(|number| {
        json!({"name": format!("tool-{number}"), "description": "one of many", "inputSchema": {"type": "object"}})
    });
    json!({"tools": tools.collect::<Vec<_>>(), "toolsMeta": {}})
}

/// Releases an MCP server version over gRPC, referring to the service in which its endpoints register.
async fn release_mcp_server(client: &mut Client, version: &str, tools: &Value) -> Value {
    let body = json!({
        "namespaceId": "public", "mcpName": "weather", "serverSpecification": mcp_server_spec(version),
        "toolSpecification": tools,
        "endpointSpecification": {"type": "REF", "data": {
            "namespaceId": "public", "groupName": "mcp-endpoints", "serviceName": "weather",
        }},
    });
    send_grpc_request(client, "ReleaseMcpServerRequest", &body).await
}

async fn send_grpc_request(client: &mut Client, type_name: &str, body: &Value) -> Value {
    client
        .send_raw_request(type_name, body.to_string().as_bytes())
        .await
        .body
}

async fn query_mcp(client: &mut Client) -> Value {
    let body = json!({"namespaceId": "public", "mcpName": "weather"});
    let mut response = send_grpc_request(client, "QueryMcpServerRequest", &body).await;
    assert_eq!(response["resultCode"], 200, "{response}");
    response["mcpServerDetailInfo"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_get_no_endpoints_of_disabled_mcp_server() {
    let server = TestServer::start_ready(&[]).await;
    let mut client = server.client().await;
    release_mcp_server(&mut client, "1.0.0", &tool_spec(1)).await;
    let provider = "serviceName=weather&groupName=mcp-endpoints&ip=10.0.0.1&port=80&ephemeral=false";
    server.post("/nacos/v1/ns/instance", provider).await.assert_ok();
    let endpoint_count = |found: &Value| found["backendEndpoints"].as_array().expect("an array").len();
    let name = [("mcpName", "weather")];

    for (is_enabled, count) in [(false, 0), (true, 1)] {
        response_data(
            &server
                .put(&format!("{MCP_PATH}/status?mcpName=weather&enabled={is_enabled}"))
                .await,
        );
        wait_until("operators see the endpoint", async || {
            endpoint_count(&get(&server, MCP_PATH, &name).await) == 1
        })
        .await;
        let over_http = get(&server, "/nacos/v3/client/ai/mcp", &name).await;
        for found in [query_mcp(&mut client).await, over_http] {
            assert_eq!(found["enabled"], is_enabled);
            assert_eq!(endpoint_count(&found), count, "{found}");
        }
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn large_mcp_release_is_one_log_entry() {
    let server = TestServer::start_ready(&[]).await;
    let mut client = server.client().await;
    // A new node also stores its token signing secret, at some time during one of these releases.
    let mut entries = Vec::new();
    for version in ["1.0.0", "1.0.1", "1.0.2"] {
        let before = server.applied_index();
        let released = release_mcp_server(&mut client, version, &tool_spec(200)).await;
        assert_eq!(released["resultCode"], 200, "{released}");
        entries.push(server.applied_index() - before);
    }
    entries.sort_unstable();
    assert_eq!(entries[..2], [1, 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn endpoints_of_mcp_server_are_ephemeral() {
    let server = TestServer::start_ready(&[]).await;
    let mut client = server.client().await;
    let released = release_mcp_server(&mut client, "1.0.0", &tool_spec(200)).await;
    assert_eq!(released["resultCode"], 200, "{released}");

    let found = query_mcp(&mut client).await;
    assert_eq!(found["id"], released["mcpId"]);
    assert_eq!(found["versionDetail"]["version"], "1.0.0");
    assert_eq!(found["toolSpec"]["tools"].as_array().map(Vec::len), Some(200));
    assert_eq!(found["backendEndpoints"], json!([]));

    let mut program = server.client().await;
    let address = json!({
        "namespaceId": "public", "mcpName": "weather", "address": "10.0.0.7", "port": 8080,
        "type": "registerEndpoint",
    });
    let registered = send_grpc_request(&mut program, "McpServerEndpointRequest", &address).await;
    assert_eq!(registered["type"], "registerEndpoint", "{registered}");
    let found = query_mcp(&mut client).await;
    assert_eq!(found["backendEndpoints"][0]["address"], "10.0.0.7", "{found}");
    // Clients detect changes by comparing entire responses.
    assert_eq!(found, query_mcp(&mut client).await);
    drop(program);
    wait_until("the address of a lost program is gone", async || {
        query_mcp(&mut client).await["backendEndpoints"] == json!([])
    })
    .await;
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_manage_mcp_servers_over_http() {
    let server = TestServer::start_ready(&[]).await;
    let specification = mcp_server_spec("1.0.0").to_string();
    let endpoint = json!({"type": "DIRECT", "data": {"address": "10.0.0.8", "port": "9000"}}).to_string();
    let (tools, fields) = (tool_spec(2).to_string(), "serverSpecification");
    let created = server
        .post(
            MCP_PATH,
            &encode_form(&[
                (fields, &specification),
                ("toolSpecification", &tools),
                ("endpointSpecification", &endpoint),
            ]),
        )
        .await;
    let id = response_data(&created);
    let found = get(&server, MCP_PATH, &[("mcpName", "weather")]).await;
    assert_eq!((&found["id"], &found["name"]), (&id, &json!("weather")));
    wait_until("the address is there", async || {
        let found = get(&server, MCP_PATH, &[("mcpName", "weather")]).await;
        found["backendEndpoints"][0]["address"] == "10.0.0.8"
    })
    .await;

    // Read the MCP server as a gateway does: search for the version lists, then read the config of one version.
    let configs = "/nacos/v1/cs/configs";
    let search = encode_form(&[
        ("search", "blur"),
        ("dataId", "*mcp-versions.json"),
        ("group", "mcp-server-versions"),
        ("pageNo", "1"),
        ("pageSize", "10"),
    ]);
    let page = server.get(&format!("{configs}?{search}")).await.json();
    assert_eq!(page["totalCount"], 1, "{page}");
    let summary: Value =
        serde_json::from_str(page["pageItems"][0]["content"].as_str().expect("a content")).expect("JSON");
    assert_eq!(summary["latestPublishedVersion"], "1.0.0");
    let id = id.as_str().expect("an id");
    let version = format!("{configs}?dataId={id}-1.0.0-mcp-server.json&group=mcp-server");
    assert_eq!(server.get(&version).await.status, 200);

    let registry = server.get("/v0.1/servers").await.json();
    assert_eq!(registry["metadata"]["count"], 1, "{registry}");
    let shown = &registry["servers"][0]["server"];
    assert_eq!(
        shown["remotes"][0]["url"], "http://10.0.0.8:9000/mcp",
        "{registry}"
    );

    assert_eq!(
        get(&server, &format!("{MCP_PATH}/list"), &[]).await["totalCount"],
        1
    );
    let gone = server.delete(MCP_PATH).query(&[("mcpName", "weather")]).await;
    assert_eq!(response_data(&gone), "ok");
    assert_eq!(
        get(&server, &format!("{MCP_PATH}/list"), &[]).await["totalCount"],
        0
    );
    assert_eq!(server.get(&version).await.status, 404);
    assert_eq!(
        server.get(&format!("{MCP_PATH}?mcpName=weather")).await.status,
        404
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn agents_are_found_with_both_card_formats() {
    let server = TestServer::start_ready(&[]).await;
    let mut client = server.client().await;
    let old = json!({
        "name": "Travel agent", "version": "1.0.0", "description": "Books trips", "protocolVersion": "0.3.0",
        "url": "http://10.0.0.9:8000/", "preferredTransport": "JSONRPC", "capabilities": {"streaming": true},
        "skills": [], "defaultInputModes": ["text"], "defaultOutputModes": ["text"],
    });
    let new = json!({
        "name": "Flight agent", "version": "2.0.0", "description": "Books flights",
        "supportedInterfaces": [{"url": "http://10.0.0.9:8001/", "protocolBinding": "JSONRPC", "protocolVersion": "1.0"}],
        "capabilities": {}, "skills": [], "defaultInputModes": ["text"], "defaultOutputModes": ["text"],
    });
    for card in [&old, &new] {
        let body = json!({
            "namespaceId": "public", "agentName": card["name"], "agentCard": card, "registrationType": "URL",
            "setAsLatest": true,
        });
        let released = send_grpc_request(&mut client, "ReleaseAgentCardRequest", &body).await;
        assert_eq!(released["resultCode"], 200, "{released}");
        let query = json!({"namespaceId": "public", "agentName": card["name"]});
        let found = send_grpc_request(&mut client, "QueryAgentCardRequest", &query).await;
        let found = &found["agentCardDetailInfo"];
        // Whichever agent card format was published, both old and new clients find the agent's URL.
        assert!(found["url"].is_string(), "{found}");
        assert!(found["supportedInterfaces"][0]["url"].is_string(), "{found}");
        assert_eq!(found["version"], card["version"]);
    }
    let all = get(&server, &format!("{AGENTS_PATH}/list"), &[]).await;
    assert_eq!(all["totalCount"], 2);
    let name = [("agentName", "Travel agent")];
    assert_eq!(
        response_data(&server.delete(AGENTS_PATH).query(&name).await),
        "ok"
    );
    assert_eq!(
        get(&server, &format!("{AGENTS_PATH}/list"), &[]).await["totalCount"],
        1
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn published_prompt_is_resent_only_after_change() {
    let server = TestServer::start_ready(&[]).await;
    let key = ("promptKey", "greeting");
    let draft = encode_form(&[key, ("template", "Hello {{name}}"), ("commitMsg", "first")]);
    let version = response_data(&server.post(&format!("{PROMPTS_PATH}/draft"), &draft).await);
    let client = "/nacos/v3/client/ai/prompt?promptKey=greeting";
    assert_eq!(
        server.get(client).await.status,
        404,
        "a draft is no published version"
    );
    response_data(
        &server
            .post(&format!("{PROMPTS_PATH}/submit"), &encode_form(&[key]))
            .await,
    );
    let version = version.as_str().expect("a version");
    let published = server
        .post(
            &format!("{PROMPTS_PATH}/publish"),
            &encode_form(&[key, ("version", version)]),
        )
        .await;
    response_data(&published);
    let found = response_data(&server.get(client).await);
    assert_eq!(found["template"], "Hello {{name}}");
    let md5 = found["md5"].as_str().expect("an MD5");
    assert_eq!(server.get(&format!("{client}&md5={md5}")).await.status, 304);
    let mut grpc = server.client().await;
    let query = json!({"namespaceId": "public", "promptKey": "greeting", "md5": md5});
    let same = send_grpc_request(&mut grpc, "QueryPromptRequest", &query).await;
    assert_eq!(same["errorCode"], 304, "{same}");
    server.close().await;
}

async fn upload_skill(server: &TestServer, file: &[u8]) -> HttpResponse {
    server
        .request("POST", &format!("{SKILLS_PATH}/upload"))
        .file(file)
        .await
}

const SAMPLE_SKILL: &[u8] = b"---\nname: tidy-up\ndescription: Tidies a folder\n---\nMove files.\n";

#[tokio::test(flavor = "multi_thread")]
async fn skills_are_uploaded_published_and_installed() {
    let server = TestServer::start_ready(&[]).await;
    let file = build_zip(&[
        ("tidy-up/SKILL.md", SAMPLE_SKILL),
        ("tidy-up/scripts/run.sh", b"ls\n"),
    ]);
    assert_eq!(response_data(&upload_skill(&server, &file).await), "tidy-up");
    let name = ("skillName", "tidy-up");
    let version = response_data(
        &server
            .post(&format!("{SKILLS_PATH}/submit"), &encode_form(&[name]))
            .await,
    );
    let version = version.as_str().expect("a version");
    response_data(
        &server
            .post(
                &format!("{SKILLS_PATH}/publish"),
                &encode_form(&[name, ("version", version)]),
            )
            .await,
    );
    let found = server.get("/nacos/v3/client/ai/skills?name=tidy-up").await;
    assert_eq!(
        (found.status, found.header("content-type")),
        (200, Some("application/zip"))
    );
    assert_eq!(found.header("x-nacos-skill-resolved-version"), Some(version));

    let place = "/registry/public/.well-known/agent-skills";
    let index = server.get(&format!("{place}/index.json")).await.json();
    assert_eq!(index["skills"][0]["name"], "tidy-up", "{index}");
    let text = server.get(&format!("{place}/tidy-up/SKILL.md")).await;
    assert!(text.body.ends_with("\n---\nMove files.\n"), "{text:?}");
    assert_eq!(server.get(&format!("{place}/tidy-up.zip")).await.status, 200);
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn skill_description_comes_from_served_version() {
    let server = TestServer::start_ready(&[]).await;
    let add = async |description: &str, query: &str| {
        let main = format!("---\nname: a\ndescription: {description}\n---\n");
        let file = build_zip(&[("a/SKILL.md", main.as_bytes()), ("README.md", b"x")]);
        server
            .request("POST", &format!("{SKILLS_PATH}/upload?{query}"))
            .file(&file)
            .await
    };
    let change = async |verb: &str, end: &str, version: &str| {
        response_data(
            &server
                .request(verb, &format!("{SKILLS_PATH}/{end}"))
                .query(&[("skillName", "a"), ("version", version)])
                .await,
        );
    };
    let found = async || {
        let response = server.get("/nacos/registry/public/api/search?q=a").await;
        response.json()["skills"][0].take()
    };
    let first = add("first", "publish=true").await;
    assert!(
        first
            .header("x-rnacos-warning")
            .is_some_and(|text| text.contains("README.md")),
        "{first:?}"
    );
    assert_eq!(add("second", "targetVersion=1.2.0.1").await.status, 400);
    response_data(&add("second", "").await);
    assert_eq!(found().await["description"], "first");
    change("POST", "submit", "0.0.2").await;
    assert_eq!(found().await["description"], "second");
    change("POST", "offline", "0.0.2").await;
    assert_eq!(found().await["description"], "first");
    assert_eq!(found().await["source"], "http://localhost/nacos/registry/public");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn malicious_uploads_are_rejected() {
    let server = TestServer::start_ready(&[]).await;
    let main = ("a/SKILL.md", SAMPLE_SKILL);
    let names: Vec<String> = (0..100_000).map(|number| format!("a/{number}")).collect();
    let mut many = vec![main];
    many.extend(names.iter().map(|name| (name.as_str(), &b""[..])));
    let big = vec![0; 64 << 20];
    for (what, file) in [
        (
            "a path out of the folder",
            build_zip(&[main, ("a/../../x", b"x")]),
        ),
        ("an absolute path", build_zip(&[main, ("/etc/x", b"x")])),
        ("100,000 files", build_zip(&many)),
        ("64 MiB of zeros", build_zip(&[main, ("a/zeros", &big)])),
        ("no zip file", b"PK\x03\x04 nonsense".to_vec()),
    ] {
        let rejected = upload_skill(&server, &file).await;
        assert!(matches!(rejected.status, 400 | 413), "{what}: {rejected:?}");
    }
    assert_eq!(
        get(&server, &format!("{SKILLS_PATH}/list"), &[]).await["totalCount"],
        0
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ai_registry_enforces_permissions() {
    let server = server_with_auth().await;
    let admin = access_token_for(&server, "nacos").await;
    let reader = create_user(&server, &admin, "reader", "public:*:ai/weather", "r").await;
    let specification = mcp_server_spec("1.0.0").to_string();
    let endpoint = json!({"type": "DIRECT", "data": {"address": "10.0.0.8", "port": "9000"}}).to_string();
    let fields = |token: &str| {
        encode_form(&[
            ("serverSpecification", &specification),
            ("endpointSpecification", &endpoint),
            ("accessToken", token),
        ])
    };
    assert_eq!(server.post(MCP_PATH, &fields(&reader)).await.status, 403);
    response_data(&server.post(MCP_PATH, &fields(&admin)).await);
    let mine = [("mcpName", "weather"), ("accessToken", reader.as_str())];
    assert_eq!(get(&server, MCP_PATH, &mine).await["name"], "weather");
    let stranger = server.get(&format!("{MCP_PATH}?mcpName=weather")).await;
    assert_eq!(stranger.status, 403, "{stranger:?}");
    let shown = |response: &HttpResponse| response.json()["metadata"]["count"].clone();
    assert_eq!(server.get("/v0.1/servers").await.status, 403);
    assert_eq!(
        shown(&server.get(&format!("/v0.1/servers?accessToken={reader}")).await),
        1
    );
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ai_registry_survives_restart() {
    let dir = Arc::new(tempfile::tempdir().expect("a directory"));
    let server = TestServer::start_in_directory(Arc::clone(&dir), &[]).await;
    wait_until("the level for the registry", async || {
        let created = encode_form(&[("promptKey", "p"), ("version", "1.0.0"), ("template", "t")]);
        server.post(PROMPTS_PATH, &created).await.status == 200
    })
    .await;
    server.close().await;
    let server = TestServer::start_in_directory(dir, &[]).await;
    wait_until("the prompt is there", async || {
        let found = server.get("/nacos/v3/client/ai/prompt?promptKey=p").await;
        found.status == 200 && response_data(&found)["template"] == "t"
    })
    .await;
    server.close().await;
}

/// The files of a Nacos 3 export with an MCP server, in the original order. Nacos exports omit config tags.
fn nacos_export_files() -> Vec<u8> {
    let id = "1f0d2a35-3b69-4f7f-9a53-0c8d5b1e7a42";
    let summary = json!({
        "id": id, "name": "orders", "protocol": "mcp-sse", "frontProtocol": "mcp-sse", "description": "Finds orders",
        "repository": null, "versionDetail": null, "version": null, "enabled": true, "capabilities": ["TOOL"],
        "latestPublishedVersion": "1.0.0",
        "versionDetails": [{"version": "1.0.0", "release_date": "2025-11-22T10:10:48Z", "is_latest": null}],
    });
    let server = json!({
        "id": id, "name": "orders", "protocol": "mcp-sse", "frontProtocol": "mcp-sse", "description": "Finds orders",
        "versionDetail": {"version": "1.0.0", "release_date": "2025-11-22T10:10:48Z", "is_latest": true},
        "remoteServerConfig": {"exportPath": "/sse", "frontEndpointConfigList": [], "serviceRef": {
            "namespaceId": "public", "groupName": "mcp-endpoints", "serviceName": "orders::1.0.0",
        }},
        "toolsDescriptionRef": format!("{id}-1.0.0-mcp-tools.json"), "enabled": true,
    });
    let tools = json!({"tools": [{"name": "find", "description": "Finds an order", "inputSchema": {}}]});
    let files = [
        (
            "mcp-server-versions",
            format!("{id}-mcp-versions.json"),
            summary.to_string(),
        ),
        (
            "mcp-server",
            format!("{id}-1.0.0-mcp-server.json"),
            server.to_string(),
        ),
        (
            "mcp-tools",
            format!("{id}-1.0.0-mcp-tools.json"),
            tools.to_string(),
        ),
    ];
    let mut metadata = "metadata:\n".to_owned();
    for (group, data_id, _) in &files {
        metadata += &format!("- appName: orders\n  dataId: {data_id}\n  group: {group}\n  type: json\n");
    }
    let mut entries: Vec<_> = files
        .iter()
        .map(|(group, data_id, content)| (format!("{group}/{data_id}"), content.clone()))
        .collect();
    entries.push((".metadata.yml".to_owned(), metadata));
    let entries: Vec<_> = entries
        .iter()
        .map(|(path, content)| (path.as_str(), content.as_bytes()))
        .collect();
    build_zip(&entries)
}

#[tokio::test(flavor = "multi_thread")]
async fn mcp_servers_from_nacos_export_are_found_by_name() {
    let server = TestServer::start_open().await;
    let import = "/nacos/v3/console/cs/config/import?namespaceId=public&policy=ABORT";
    let imported = server.request("POST", import).file(&nacos_export_files()).await;
    assert_eq!(response_data(&imported)["succCount"], 3, "{imported:?}");
    let mut client = server.client().await;
    let query = json!({"namespaceId": "public", "mcpName": "orders"});
    let found = send_grpc_request(&mut client, "QueryMcpServerRequest", &query).await;
    let found = &found["mcpServerDetailInfo"];
    assert_eq!(found["toolSpec"]["tools"][0]["name"], "find", "{found}");
    assert_eq!(found["allVersions"][0]["is_latest"], true);
    // The imported server can be changed like any other.
    let next = json!({"name": "orders", "protocol": "mcp-sse", "versionDetail": {"version": "1.1.0"}});
    let body = json!({"namespaceId": "public", "mcpName": "orders", "serverSpecification": next});
    let released = send_grpc_request(&mut client, "ReleaseMcpServerRequest", &body).await;
    assert_eq!(released["mcpId"], found["id"], "{released}");
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn draft_is_visible_only_to_operators_until_submitted() {
    let server = TestServer::start_open().await;
    let name = ("mcpName", "weather");
    let client = "/nacos/v3/client/ai/mcp?mcpName=weather";
    let specification = json!({"protocol": "stdio", "description": "Weather"}).to_string();
    let draft = encode_form(&[name, ("serverSpecification", &specification)]);
    let created = response_data(&server.post(&format!("{MCP_PATH}/draft"), &draft).await);
    assert_eq!(
        (&created["name"], &created["version"]),
        (&json!("weather"), &json!("0.0.1"))
    );
    assert_eq!(server.get(client).await.status, 404, "clients do not get a draft");
    let again = server.post(&format!("{MCP_PATH}/draft"), &draft).await;
    assert_eq!(again.status, 409, "there is one draft at a time: {again:?}");
    let publish = encode_form(&[name, ("version", "0.0.1")]);
    assert_eq!(
        server.post(&format!("{MCP_PATH}/publish"), &publish).await.status,
        400
    );

    let submitted = response_data(
        &server
            .post(&format!("{MCP_PATH}/submit"), &encode_form(&[name]))
            .await,
    );
    assert_eq!(
        (&submitted["status"], &submitted["latest"]),
        (&json!("online"), &json!(true))
    );
    assert_eq!(response_data(&server.get(client).await)["version"], "0.0.1");
    let offline = response_data(&server.post(&format!("{MCP_PATH}/offline"), &publish).await);
    assert_eq!(offline["status"], "offline");
    assert_eq!(server.get(client).await.status, 404);
    // The web console has the same routes under its own path prefix.
    let console = "/nacos/v3/console/ai/mcp";
    response_data(&server.post(&format!("{console}/online"), &publish).await);
    assert_eq!(response_data(&server.get(client).await)["version"], "0.0.1");
    let versions = get(&server, &format!("{console}/versions"), &[name]).await;
    assert_eq!(versions["pageItems"][0]["status"], "online", "{versions}");
    server.close().await;
}

/// Sends a request as an application without a gRPC connection.
async fn send_as_http_client(
    server: &TestServer,
    verb: &str,
    path: &str,
    fields: &[(&str, &str)],
) -> HttpResponse {
    let request = server.request(verb, &format!("/nacos/v3/client/ai/mcp/endpoints{path}"));
    let request = request.header("x-nacos-client-id", "program-1");
    request.header("request-module", "ai").query(fields).await
}

#[tokio::test(flavor = "multi_thread")]
async fn http_client_keeps_endpoints_alive_with_heartbeats() {
    let server = TestServer::start_ready(&[]).await;
    let mut client = server.client().await;
    release_mcp_server(&mut client, "1.0.0", &tool_spec(1)).await;
    let unknown = send_as_http_client(&server, "PUT", "/heartbeat", &[]).await;
    assert_eq!(unknown.status, 404);
    assert!(unknown.body.contains("50404"), "it registers again: {unknown:?}");
    let address = [
        ("mcpName", "weather"),
        ("address", "10.0.0.7"),
        ("port", "8080"),
        ("version", "1.0.0"),
    ];
    let times = response_data(&send_as_http_client(&server, "POST", "", &address).await);
    assert_eq!(times["heartbeatIntervalMillis"], 5_000, "{times}");
    assert_eq!(
        query_mcp(&mut client).await["backendEndpoints"][0]["address"],
        "10.0.0.7"
    );
    assert_eq!(
        response_data(&send_as_http_client(&server, "PUT", "/heartbeat", &[]).await),
        times
    );
    // The application specifies no version when it deregisters.
    response_data(&send_as_http_client(&server, "DELETE", "", &address[..3]).await);
    assert_eq!(query_mcp(&mut client).await["backendEndpoints"], json!([]));
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn endpoint_can_deregister_after_latest_version_changes() {
    let test_server = TestServer::start_ready(&[]).await;
    let mut client = test_server.client().await;
    let released = async |client: &mut Client, version: &str| {
        let mut server = mcp_server_spec(version);
        server["versionDetail"]["is_latest"] = true.into();
        let body = json!({"namespaceId": "public", "mcpName": "weather", "serverSpecification": server});
        let released = send_grpc_request(client, "ReleaseMcpServerRequest", &body).await;
        assert_eq!(released["resultCode"], 200, "{released}");
    };
    released(&mut client, "1.0.0").await;
    let mut address = json!({
        "namespaceId": "public", "mcpName": "weather", "address": "10.0.0.7", "port": 8080, "version": "1.0.0",
        "type": "registerEndpoint",
    });
    send_grpc_request(&mut client, "McpServerEndpointRequest", &address).await;
    released(&mut client, "1.1.0").await;
    address["type"] = "deregisterEndpoint".into();
    address["version"] = Value::Null;
    let left = send_grpc_request(&mut client, "McpServerEndpointRequest", &address).await;
    assert_eq!(left["resultCode"], 200, "{left}");
    let first = get(
        &test_server,
        MCP_PATH,
        &[("mcpName", "weather"), ("version", "1.0.0")],
    )
    .await;
    assert_eq!(first["backendEndpoints"], json!([]), "{first}");
    test_server.close().await;
}

/// An MCP router reads an MCP server, changes its tools and sends the entire definition back.
#[tokio::test(flavor = "multi_thread")]
async fn update_of_mcp_tools_keeps_the_rest_of_the_server() {
    let test_server = TestServer::start_ready(&[]).await;
    let mut client = test_server.client().await;
    release_mcp_server(&mut client, "1.0.0", &tool_spec(2)).await;
    let read = get(&test_server, MCP_PATH, &[("mcpName", "weather")]).await;
    let endpoint = json!({"type": "REF", "data": read["remoteServerConfig"]["serviceRef"]}).to_string();
    let (server, fewer) = (read.to_string(), tool_spec(1).to_string());
    let fields = [
        ("mcpName", "weather"),
        ("serverSpecification", server.as_str()),
        ("toolSpecification", fewer.as_str()),
        ("endpointSpecification", endpoint.as_str()),
        ("latest", "True"),
    ];
    assert_eq!(
        response_data(&test_server.put(MCP_PATH).query(&fields).await),
        "ok"
    );
    let response = test_server.get(&format!("{MCP_PATH}?mcpName=weather")).await.body;
    assert_eq!(response.matches("\"toolSpec\"").count(), 1, "{response}");
    let found = get(&test_server, MCP_PATH, &[("mcpName", "weather")]).await;
    let mut expected = read;
    expected["toolSpec"] = tool_spec(1);
    // Every update sets the release date.
    expected["versionDetail"]["release_date"] = found["versionDetail"]["release_date"].clone();
    expected["allVersions"][0]["release_date"] = found["allVersions"][0]["release_date"].clone();
    assert_eq!(found, expected);
    test_server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn search_does_not_match_tool_credentials() {
    let server = TestServer::start_open().await;
    let mut client = server.client().await;
    let mut tools = tool_spec(1);
    tools["securitySchemes"] = json!([{"id": "key", "type": "apiKey", "defaultCredential": "sesame-7"}]);
    release_mcp_server(&mut client, "1.0.0", &tools).await;
    assert_eq!(query_mcp(&mut client).await["toolSpec"], tools);
    for search in [
        "/nacos/v1/cs/configs?search=blur&dataId=&group=&pageNo=1&pageSize=10&config_detail=sesame",
        "/nacos/v3/admin/cs/config/list?pageNo=1&pageSize=10&configDetail=*sesame*&search=blur",
        "/nacos/v3/console/rnacos/configs?content=sesame",
    ] {
        let found = server.get(search).await.assert_ok();
        assert!(!found.body.contains("mcp-tools"), "{search}: {found:?}");
    }
    server.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn skills_are_found_by_keywords() {
    let server = TestServer::start_ready(&[]).await;
    response_data(&upload_skill(&server, &build_zip(&[("tidy-up/SKILL.md", SAMPLE_SKILL)])).await);
    response_data(
        &server
            .post(
                &format!("{SKILLS_PATH}/submit"),
                &encode_form(&[("skillName", "tidy-up")]),
            )
            .await,
    );
    let search = async |words: &str| -> Value {
        let query = encode_form(&[("q", words)]);
        let found = server.get(&format!("/registry/public/api/search?{query}")).await;
        found.json()
    };
    let found = search("Folder tidies").await;
    assert_eq!(found["skills"][0]["name"], "tidy-up", "{found}");
    assert_eq!(found["skills"][0]["source"], "http://localhost/registry/public");
    assert_eq!(search("tidy cars").await["skills"], json!([]));
    server.close().await;
}

/// VS Code puts the cursor into the URL unescaped, and sends the search text only with the first page.
#[tokio::test(flavor = "multi_thread")]
async fn mcp_registry_client_paginates() {
    let test_server = TestServer::start_ready(&[]).await;
    for name in ["a & b", "a/c", "a#d", "other"] {
        let server =
            json!({"name": name, "protocol": "stdio", "versionDetail": {"version": "1.0.0"}}).to_string();
        response_data(
            &test_server
                .post(MCP_PATH, &encode_form(&[("serverSpecification", &server)]))
                .await,
        );
    }
    let (mut names, mut cursor) = (Vec::new(), String::new());
    for _ in 0..4 {
        let rest = if cursor.is_empty() {
            "search=a".to_owned()
        } else {
            format!("cursor={cursor}")
        };
        let response = test_server
            .get(&format!("/v0.1/servers?limit=1&version=latest&{rest}"))
            .await;
        let page = response.json();
        let server = &page["servers"][0]["server"];
        assert_eq!(server["description"], server["name"], "{page}");
        names.push(server["name"].as_str().expect("a name").to_owned());
        match page["metadata"]["nextCursor"].as_str() {
            Some(next) => next.clone_into(&mut cursor),
            None => break,
        }
    }
    assert_eq!(names, ["a & b", "a#d", "a/c"]);
    assert_eq!(
        test_server
            .get("/v0.1/servers/a%2Fc/versions/latest")
            .await
            .status,
        200
    );
    test_server.close().await;
}
