//! The requests of applications and operators to the AI registry of a simulated node.

use std::cell::RefCell;

use bytes::Bytes;
use domain::ai::promotion::SummaryVersions;
use http::Request;
use rnacos::server::simulation::SimulatedNode;
use serde_json::{Value, json};
use settings::Settings;
use tempfile::TempDir;

use crate::harness::{data_directory, exchange, settings, start_node, use_network};

pub(super) const TEST: &str = "test";
pub(super) const PROD: &str = "prod";
const LABEL: &str = "stable";

thread_local!(static NODE: RefCell<Option<SimulatedNode>> = const { RefCell::new(None) });

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Entry {
    /// An MCP server that its application releases and registers.
    RegisteredServer,
    /// An MCP server with a fixed address, which operators maintain.
    FixedServer,
    Agent,
    Prompt,
}

impl Entry {
    pub(super) const ALL: [Entry; 4] = [
        Entry::RegisteredServer,
        Entry::FixedServer,
        Entry::Agent,
        Entry::Prompt,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Entry::RegisteredServer => "weather",
            Entry::FixedServer => "maps",
            Entry::Agent => "travel",
            Entry::Prompt => "summary",
        }
    }

    /// The pattern that selects only this entry, and confirms its addresses.
    pub(super) fn qualified_name(self) -> String {
        match self {
            Entry::RegisteredServer | Entry::FixedServer => format!("mcp/{}", self.name()),
            Entry::Agent => format!("agent/{}", self.name()),
            Entry::Prompt => self.name().to_owned(),
        }
    }

    pub(super) fn is_application(self) -> bool {
        matches!(self, Entry::RegisteredServer | Entry::Agent)
    }

    pub(super) fn is_mcp_server(self) -> bool {
        matches!(self, Entry::RegisteredServer | Entry::FixedServer)
    }
}

/// The part of a response that decides what a client does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Served {
    pub(super) version: String,
    /// The text of a prompt, or else the version with its addresses.
    pub(super) content: String,
}

impl Served {
    pub(super) fn parse(entry: Entry, response: &Value) -> Served {
        let version = response["version"].as_str().expect("a version").to_owned();
        let content = match entry {
            Entry::Prompt => response["template"].to_string(),
            Entry::Agent => format!("{version} {}", response["url"]),
            Entry::FixedServer => format!("{version} {}", response["directEndpoint"]),
            Entry::RegisteredServer => format!("{version} {}", response["backendEndpoints"]),
        };
        Served { version, content }
    }
}

/// How the registry answers the release of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Accepted,
    Conflict,
}

pub(super) struct Registry {
    settings: Settings,
    _directory: TempDir,
}

impl Drop for Registry {
    fn drop(&mut self) {
        NODE.take();
    }
}

fn with_node<T>(action: impl FnOnce(&mut SimulatedNode) -> T) -> T {
    NODE.with_borrow_mut(|node| action(node.as_mut().expect("a run is in progress")))
}

/// Returns the status and the data of the response.
async fn send(method: &str, path: &str, params: &[(&str, &str)]) -> (u16, Value) {
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(params)
        .finish();
    let request = Request::builder().method(method).uri(format!("{path}?{query}"));
    let request = request.body(Bytes::new()).expect("a request");
    let response = exchange(with_node(|node| node.connect()), request).await;
    let mut body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
    let status = response.status().as_u16();
    (status, if status == 200 { body["data"].take() } else { body })
}

async fn send_ok(method: &str, path: &str, params: &[(&str, &str)]) -> Value {
    let (status, data) = send(method, path, params).await;
    assert_eq!(status, 200, "{method} {path} {params:?}: {data}");
    data
}

async fn send_expecting(outcome: Outcome, method: &str, path: &str, params: &[(&str, &str)]) {
    let expected = match outcome {
        Outcome::Accepted => 200,
        Outcome::Conflict => 409,
    };
    let (status, body) = send(method, path, params).await;
    assert_eq!(status, expected, "{method} {path} {params:?}: {body}");
}

fn card(version: &str, port: u16) -> String {
    let url = format!("http://10.0.0.1:{port}");
    json!({"name": Entry::Agent.name(), "version": version, "url": url}).to_string()
}

impl Registry {
    pub(super) async fn start() -> Registry {
        let directory = data_directory();
        let open = [
            ("RNACOS_ENABLE_CONSOLE_AUTH", "false"),
            ("RNACOS_ENABLE_ADMIN_AUTH", "false"),
        ];
        let settings = settings(directory.path(), &open);
        let (node, mut requests) = start_node(settings.clone()).await;
        NODE.set(Some(node));
        tokio::spawn(async move {
            while let Some(request) = requests.next().await {
                with_node(|node| node.log.serve(request)).expect("the entry applies");
            }
        });
        use_network(|_, request| {
            let connection = with_node(|node| node.connect());
            Box::pin(async move { Ok(exchange(connection, request).await) })
        });
        engine::terminal::CAPTURED_OUTPUT.set(Some(String::new()));
        for namespace in [TEST, PROD] {
            let params = [("namespaceId", namespace), ("namespaceName", namespace)];
            send_ok("POST", "/v3/admin/core/namespace", &params).await;
        }
        Registry {
            settings,
            _directory: directory,
        }
    }

    async fn predict_release(&self, namespace: &str, entry: Entry, version: &str) -> Outcome {
        let stored = self.stored_versions(namespace, entry).await;
        let is_conflict = match entry {
            // An application releases its version at every start, but only the first release is stored.
            Entry::RegisteredServer => stored.lists(version),
            // An update cannot make a version the latest that was rolled back or taken offline.
            Entry::FixedServer => {
                let mut withdrawn = stored.rolled_back.iter().chain(&stored.offline);
                withdrawn.any(|withdrawn| withdrawn == version)
            }
            Entry::Agent | Entry::Prompt => false,
        };
        if is_conflict {
            Outcome::Conflict
        } else {
            Outcome::Accepted
        }
    }

    /// Does what an application does at its start, or what an operator does to publish a version. Panics unless the
    /// registry answers as predicted.
    pub(super) async fn release(&self, namespace: &str, entry: Entry, version: &str, port: u16) -> Outcome {
        let outcome = self.predict_release(namespace, entry, version).await;
        let name = entry.name();
        let namespace_id = ("namespaceId", namespace);
        let server = json!({
            "name": name, "protocol": "mcp-streamable", "versionDetail": {"version": version, "is_latest": true},
        });
        let server = server.to_string();
        let is_known = self.query(namespace, entry).await.is_some();
        let method = if is_known { "PUT" } else { "POST" };
        match entry {
            Entry::RegisteredServer => {
                let params = [namespace_id, ("serverSpecification", &server)];
                send_expecting(outcome, "POST", "/v3/client/ai/mcp", &params).await;
                register(namespace, "mcp-endpoints", &format!("{name}::{version}"), port).await;
            }
            Entry::FixedServer => {
                let address =
                    json!({"type": "DIRECT", "data": {"address": "10.0.0.1", "port": port}}).to_string();
                let params = [
                    namespace_id,
                    ("serverSpecification", &server),
                    ("endpointSpecification", &address),
                    ("latest", "true"),
                ];
                send_expecting(outcome, method, "/v3/admin/ai/mcp", &params).await;
            }
            Entry::Agent => {
                if !self
                    .online_versions(namespace, entry)
                    .await
                    .iter()
                    .any(|known| known == version)
                {
                    let card = card(version, port);
                    let params = [
                        namespace_id,
                        ("agentCard", &card),
                        ("registrationType", "SERVICE"),
                        ("setAsLatest", "true"),
                    ];
                    send_ok(method, "/v3/admin/ai/a2a", &params).await;
                }
                register(namespace, "agent-endpoints", &format!("{name}::{version}"), port).await;
            }
            Entry::Prompt => {
                let text = format!("text {port}");
                let params = [
                    namespace_id,
                    ("promptKey", name),
                    ("template", &text),
                    ("publish", "true"),
                ];
                send_ok("POST", "/v3/console/ai/prompt/draft", &params).await;
            }
        }
        outcome
    }

    /// Makes a version the latest in production, with the request of the console's rollback.
    pub(super) async fn set_latest(&self, entry: Entry, version: &str) {
        let name = entry.name();
        let namespace_id = ("namespaceId", PROD);
        match entry {
            Entry::Prompt => {
                let params = [
                    namespace_id,
                    ("promptKey", name),
                    ("basedOnVersion", version),
                    ("publish", "true"),
                ];
                send_ok("POST", "/v3/console/ai/prompt/draft", &params).await;
            }
            Entry::Agent => {
                let params = [namespace_id, ("agentName", name), ("version", version)];
                send_ok("POST", "/v3/console/ai/a2a/latest", &params).await;
            }
            Entry::RegisteredServer | Entry::FixedServer => {
                let params = [
                    namespace_id,
                    ("mcpName", name),
                    ("version", version),
                    ("latest", "true"),
                ];
                send_ok("POST", "/v3/console/ai/mcp/online", &params).await;
            }
        }
    }

    pub(super) async fn take_offline(&self, entry: Entry, version: &str) {
        let (path, name) = match entry {
            Entry::Prompt => ("/v3/console/ai/prompt/offline", "promptKey"),
            _ => ("/v3/console/ai/mcp/offline", "mcpName"),
        };
        send_ok(
            "POST",
            path,
            &[("namespaceId", PROD), (name, entry.name()), ("version", version)],
        )
        .await;
    }

    /// Gives a version of the prompt its only label.
    pub(super) async fn set_label(&self, namespace: &str, version: &str) {
        let labels = json!({LABEL: version}).to_string();
        let params = [
            ("namespaceId", namespace),
            ("promptKey", Entry::Prompt.name()),
            ("labels", &labels),
        ];
        send_ok("PUT", "/v3/console/ai/prompt/labels", &params).await;
    }

    /// What a client gets that asks for the label.
    pub(super) async fn labelled_prompt(&self, namespace: &str) -> Option<Served> {
        let params = [
            ("namespaceId", namespace),
            ("promptKey", Entry::Prompt.name()),
            ("label", LABEL),
        ];
        let (status, data) = send("GET", "/v3/client/ai/prompt", &params).await;
        assert!([200, 404].contains(&status), "{data}");
        (status == 200).then(|| Served::parse(Entry::Prompt, &data))
    }

    /// Returns the output of the command.
    pub(super) async fn promote(&self, pattern: &str) -> String {
        let line = format!("rnacos config promote {TEST} {PROD} {pattern} --yes --url http://rnacos.test");
        let words = Vec::from_iter(line.split_whitespace());
        let (succeeded, output) = cli::run_in_process(&words, self.settings.clone()).await;
        assert!(succeeded || output.contains("no config in namespace"), "{output}");
        output
    }

    /// The response to a client that asks for the latest version.
    pub(super) async fn query(&self, namespace: &str, entry: Entry) -> Option<Value> {
        let (path, name) = match entry {
            Entry::Prompt => ("/v3/client/ai/prompt", "promptKey"),
            Entry::Agent => ("/v3/admin/ai/a2a", "agentName"),
            _ => ("/v3/client/ai/mcp", "mcpName"),
        };
        let (status, data) = send("GET", path, &[("namespaceId", namespace), (name, entry.name())]).await;
        assert!([200, 404].contains(&status), "{data}");
        (status == 200).then_some(data)
    }

    pub(super) async fn served(&self, namespace: &str, entry: Entry) -> Option<Served> {
        Some(Served::parse(entry, &self.query(namespace, entry).await?))
    }

    pub(super) async fn online_versions(&self, namespace: &str, entry: Entry) -> Vec<String> {
        let Some(mut latest) = self.query(namespace, entry).await else {
            return Vec::new();
        };
        let namespace_id = ("namespaceId", namespace);
        let versions = match entry {
            Entry::Prompt => {
                let params = [namespace_id, ("promptKey", entry.name())];
                send_ok("GET", "/v3/console/ai/prompt/governance", &params).await["versionDetails"].take()
            }
            Entry::Agent => {
                let params = [namespace_id, ("agentName", entry.name())];
                send_ok("GET", "/v3/admin/ai/a2a/version/list", &params).await
            }
            _ => latest["allVersions"].take(),
        };
        let versions = versions.as_array().expect("versions").iter();
        let online = versions.filter(|version| version["status"] != "offline");
        online
            .map(|version| version["version"].as_str().expect("a version").to_owned())
            .collect()
    }

    pub(super) async fn mcp_server_names(&self, namespace: &str) -> Vec<String> {
        let summaries = stored_summaries(namespace, "mcp-server-versions").await;
        summaries.into_iter().map(|summary| summary.name).collect()
    }

    /// The stored version state of an MCP server or agent in a namespace; empty for anything else.
    pub(super) async fn stored_versions(&self, namespace: &str, entry: Entry) -> SummaryVersions {
        let group = if entry.is_mcp_server() {
            "mcp-server-versions"
        } else {
            "agent"
        };
        let mut summaries = stored_summaries(namespace, group).await.into_iter();
        summaries
            .find(|summary| summary.name == entry.name())
            .unwrap_or_default()
    }
}

async fn stored_summaries(namespace: &str, group: &str) -> Vec<SummaryVersions> {
    let params = [
        ("tenant", namespace),
        ("group", group),
        ("dataId", ""),
        ("search", "blur"),
        ("pageNo", "1"),
        ("pageSize", "100"),
    ];
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(params)
        .finish();
    let request = Request::get(format!("/v1/cs/configs?{query}")).body(Bytes::new());
    let response = exchange(with_node(|node| node.connect()), request.expect("a request")).await;
    let page: Value = serde_json::from_slice(response.body()).expect("a page");
    let configs = page["pageItems"].as_array().expect("configs").iter();
    let contents = configs.map(|config| config["content"].as_str().expect("content"));
    contents
        .map(|content| SummaryVersions::parse(content).expect("a summary"))
        .collect()
}

async fn register(namespace: &str, group: &str, service: &str, port: u16) {
    let port = port.to_string();
    let params = [
        ("namespaceId", namespace),
        ("groupName", group),
        ("serviceName", service),
        ("ip", "10.0.0.1"),
        ("port", &port),
        ("ephemeral", "false"),
    ];
    send_ok("POST", "/v3/client/ns/instance", &params).await;
}
