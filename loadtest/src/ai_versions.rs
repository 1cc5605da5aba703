//! Compares the cost of a query for an entry of the AI registry with few and with many versions.
//!
//! The response for an MCP server lists all versions. To compare equal responses, the server with few versions also
//! exists with a tool description that pads its response to the same size.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{SdkClient, grpc_address, ignore_pushes, parse_success, wait_for_grpc_ports};
use harness::http::{Connection, encode_form, write_form, write_request};
use harness::load::resolve_addresses;
use harness::procfs;
use proto::nacos::ai::{
    QueryAgentCardRequest, QueryAgentCardResponse, QueryMcpServerRequest, QueryMcpServerResponse,
    QueryPromptRequest, QueryPromptResponse,
};
use serde::Serialize;
use serde_json::json;

/// The highest accepted cost of many versions, relative to few.
pub const COST_RATIO_MAX: f64 = 2.0;

/// The entries are measured alternately in this many rounds.
const ROUNDS: usize = 5;

/// Parameters of the test.
#[derive(Debug, Clone)]
pub struct AiVersionsPlan {
    /// HTTP `host:port` of the nodes. Only the first gets requests.
    pub addresses: Vec<String>,
    /// The two numbers of versions.
    pub versions: [usize; 2],
    /// Number of queries in a round.
    pub queries: u32,
    /// The server process whose CPU time is measured.
    pub pid: u32,
}

/// The server's CPU time for one kind of query, in microseconds.
#[derive(Debug, Clone, Serialize)]
pub struct QueryCost {
    /// The kind of entry, the protocol, and which version runs.
    pub query: String,
    /// With few versions.
    pub few_us: f64,
    /// With few versions, and a response as large as that for many.
    pub padded_us: Option<f64>,
    /// With many versions.
    pub many_us: f64,
}

impl QueryCost {
    /// The cost of many versions relative to few, for responses of equal size.
    #[must_use]
    pub fn ratio(&self) -> f64 {
        self.many_us / self.padded_us.unwrap_or(self.few_us)
    }

    /// Renders the result as one line of text.
    #[must_use]
    pub fn summary_line(&self) -> String {
        let padded = self.padded_us.map(|us| format!(" ({us:.0} µs padded)"));
        format!(
            "{}: few versions {:.0} µs{}, many versions {:.0} µs, ratio {:.2}",
            self.query,
            self.few_us,
            padded.unwrap_or_default(),
            self.many_us,
            self.ratio()
        )
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    McpServer,
    Agent,
    Prompt,
    Skill,
}

/// Which version of an MCP server or agent has a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Running {
    Latest,
    Oldest,
    None,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Protocol {
    Http,
    Grpc,
}

/// Creates the entries, and measures all kinds of queries.
///
/// # Errors
/// A request fails.
pub async fn measure_ai_versions(plan: &AiVersionsPlan) -> anyhow::Result<Vec<QueryCost>> {
    let addresses = resolve_addresses(&plan.addresses)?;
    wait_for_grpc_ports(&addresses).await?;
    let address = *addresses.first().context("no address")?;
    let mut client = Client {
        address,
        http: Connection::open(address).await?,
        sdk: SdkClient::open(grpc_address(address), ignore_pushes()).await?,
    };

    let mut costs = Vec::new();
    for kind in [Kind::McpServer, Kind::Agent, Kind::Prompt, Kind::Skill] {
        let entries = client.create_entries(kind, plan.versions).await?;
        let states: &[Running] = match kind {
            Kind::McpServer | Kind::Agent => &[Running::None, Running::Oldest, Running::Latest],
            Kind::Prompt | Kind::Skill => &[Running::None],
        };
        let protocols: &[Protocol] = match kind {
            Kind::Skill => &[Protocol::Http],
            _ => &[Protocol::Http, Protocol::Grpc],
        };
        for &running in states {
            for (name, versions) in &entries {
                client.register_provider(kind, name, *versions, running).await?;
            }
            for &protocol in protocols {
                let mut query = format!("{kind:?} over {protocol:?}");
                if states.len() > 1 {
                    query.push_str(&format!(", running: {running:?}"));
                }
                let us = client.measure(kind, protocol, &entries, plan).await?;
                costs.push(QueryCost {
                    query,
                    few_us: us[0],
                    many_us: us[1],
                    padded_us: us.get(2).copied(),
                });
            }
        }
    }
    Ok(costs)
}

struct Client {
    address: SocketAddr,
    http: Connection,
    sdk: SdkClient,
}

impl Client {
    /// Returns the name and the number of versions of each entry: few, many and, for an MCP server, padded.
    async fn create_entries(
        &mut self,
        kind: Kind,
        [few, many]: [usize; 2],
    ) -> anyhow::Result<Vec<(&'static str, usize)>> {
        let mut entries = vec![("few", few), ("many", many)];
        for &(name, versions) in &entries {
            self.release_versions(kind, name, versions, 0).await?;
        }
        if kind == Kind::McpServer {
            let few_bytes = self.query_over_http(kind, "few").await?;
            let padding = self
                .query_over_http(kind, "many")
                .await?
                .saturating_sub(few_bytes);
            self.release_versions(kind, "padded", few, padding).await?;
            entries.push(("padded", few));
        }
        Ok(entries)
    }

    async fn release_versions(
        &mut self,
        kind: Kind,
        name: &str,
        count: usize,
        padding: usize,
    ) -> anyhow::Result<()> {
        for number in 0..count {
            let version = format!("1.0.{number}");
            match kind {
                Kind::McpServer => {
                    let detail = json!({"version": version, "is_latest": true});
                    let server = json!({"name": name, "protocol": "mcp-streamable", "versionDetail": detail});
                    let tools = json!({"tools": [{"name": "forecast", "description": "x".repeat(padding)}]});
                    let fields = [
                        ("serverSpecification", &*server.to_string()),
                        ("toolSpecification", &tools.to_string()),
                    ];
                    self.send_form("POST", "/v3/client/ai/mcp", &fields).await?;
                }
                Kind::Agent => {
                    let card = json!({"name": name, "version": version, "url": "http://127.0.0.1:9000/"});
                    let fields = [
                        ("agentCard", &*card.to_string()),
                        ("registrationType", "SERVICE"),
                        ("setAsLatest", "true"),
                    ];
                    let method = if number == 0 { "POST" } else { "PUT" };
                    self.send_form(method, "/v3/admin/ai/a2a", &fields).await?;
                }
                Kind::Prompt => {
                    let fields = [("promptKey", name), ("version", &version), ("template", &version)];
                    self.send_form("POST", "/v3/admin/ai/prompt", &fields).await?;
                }
                Kind::Skill => {
                    let text = format!("---\nname: {name}\ndescription: Sample\n---\nStep {number}\n");
                    let card = json!({"name": name, "description": "Sample", "skillMd": text});
                    let fields = [("skillCard", &*card.to_string()), ("publish", "true")];
                    self.send_form("POST", "/v3/admin/ai/skills/draft", &fields)
                        .await?;
                }
            }
        }
        Ok(())
    }

    async fn register_provider(
        &mut self,
        kind: Kind,
        name: &str,
        versions: usize,
        running: Running,
    ) -> anyhow::Result<()> {
        let number = match running {
            Running::None => return Ok(()),
            Running::Oldest => 0,
            Running::Latest => versions - 1,
        };
        let fields = [
            (
                "groupName",
                if kind == Kind::Agent {
                    "agent-endpoints"
                } else {
                    "mcp-endpoints"
                },
            ),
            ("serviceName", &format!("{name}::1.0.{number}")),
            ("ip", "127.0.0.1"),
            ("port", "9000"),
            // The provider sends no heartbeats.
            (
                "metadata",
                "preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000",
            ),
        ];
        self.send_form("POST", "/v1/ns/instance", &fields).await
    }

    /// The CPU time of a query for each entry, in microseconds.
    async fn measure(
        &mut self,
        kind: Kind,
        protocol: Protocol,
        entries: &[(&str, usize)],
        plan: &AiVersionsPlan,
    ) -> anyhow::Result<Vec<f64>> {
        let cpu_time = || {
            anyhow::Ok(
                procfs::cpu_by_thread_name(plan.pid)?
                    .into_values()
                    .sum::<Duration>(),
            )
        };
        let mut rounds = vec![Vec::new(); entries.len()];
        for _ in 0..ROUNDS {
            for ((name, _), rounds) in entries.iter().zip(&mut rounds) {
                let before = cpu_time()?;
                for _ in 0..plan.queries {
                    match protocol {
                        Protocol::Http => self.query_over_http(kind, name).await.map(drop)?,
                        Protocol::Grpc => self.query_over_grpc(kind, name).await?,
                    }
                }
                rounds.push(cpu_time()?.saturating_sub(before));
            }
        }
        // A thread that exits takes its CPU time with it, so the median is used.
        let medians = rounds.into_iter().map(|mut rounds| {
            rounds.sort_unstable();
            rounds[ROUNDS / 2].as_secs_f64() * 1e6 / f64::from(plan.queries)
        });
        Ok(medians.collect())
    }

    /// Returns the size of the response body.
    async fn query_over_http(&mut self, kind: Kind, name: &str) -> anyhow::Result<usize> {
        let path = match kind {
            Kind::McpServer => "client/ai/mcp?mcpName",
            Kind::Agent => "admin/ai/a2a?agentName",
            Kind::Prompt => "client/ai/prompt?promptKey",
            Kind::Skill => "client/ai/skills?name",
        };
        let mut request = Vec::new();
        write_request(
            &mut request,
            "GET",
            &self.address.to_string(),
            &format!("/nacos/v3/{path}={name}"),
        );
        self.exchange(&request).await
    }

    async fn query_over_grpc(&mut self, kind: Kind, name: &str) -> anyhow::Result<()> {
        let name = name.into();
        match kind {
            Kind::McpServer => {
                let request = QueryMcpServerRequest {
                    name,
                    ..Default::default()
                };
                parse_success::<QueryMcpServerResponse<'_>>(&self.sdk.send_request(&request).await?)?;
            }
            Kind::Agent => {
                let request = QueryAgentCardRequest {
                    name,
                    ..Default::default()
                };
                parse_success::<QueryAgentCardResponse<'_>>(&self.sdk.send_request(&request).await?)?;
            }
            Kind::Prompt => {
                let request = QueryPromptRequest {
                    name,
                    ..Default::default()
                };
                parse_success::<QueryPromptResponse<'_>>(&self.sdk.send_request(&request).await?)?;
            }
            Kind::Skill => anyhow::bail!("skills are not served over gRPC"),
        }
        Ok(())
    }

    async fn send_form(&mut self, method: &str, path: &str, fields: &[(&str, &str)]) -> anyhow::Result<()> {
        let mut request = Vec::new();
        let target = format!("/nacos{path}");
        write_form(
            &mut request,
            method,
            &self.address.to_string(),
            &target,
            encode_form(fields).as_bytes(),
        );
        self.exchange(&request).await.map(drop).context(target)
    }

    async fn exchange(&mut self, request: &[u8]) -> anyhow::Result<usize> {
        let response = self.http.exchange(request).await?;
        anyhow::ensure!(
            response.status == 200,
            "status {}: {}",
            response.status,
            response.text()
        );
        Ok(response.body.len())
    }
}
