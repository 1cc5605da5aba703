//! Compares the server's CPU time for inherited configs and services with that for own ones. Both are measured
//! alternately on the same node, which must not have the namespaces of this test yet.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use harness::grpc::{SdkClient, grpc_address, ignore_pushes, wait_for_grpc_ports};
use harness::http::{Connection, encode_form, write_form, write_request};
use harness::load::{GROUP, resolve_addresses};
use harness::procfs;
use proto::nacos::config::ConfigQueryRequest;
use proto::nacos::naming::ServiceQueryRequest;
use serde::Serialize;

use crate::authentication::wait_for_administrator;
use crate::fanout::FanoutPlan;
use crate::fanout::config::run_in_namespaces;
use crate::statistics::upper_median;

/// The highest accepted cost in a child, relative to a plain namespace.
pub const COST_RATIO_MAX: f64 = 1.2;

/// The namespace whose children listen.
const SHARED: &str = "shared";
/// The namespace that has all listeners itself.
const PLAIN: &str = "plain";
/// The namespaces that are read: the one with the data, its child and its grandchild.
const CHAIN: [&str; 3] = ["chain-0", "chain-1", "chain-2"];
/// The Data ID and the service that are read.
const NAME: &str = "orders";
/// The address of the instance. The config contains it too, so that one check serves all responses.
const ADDRESS: &str = "192.0.2.1";

/// Parameters of the test.
#[derive(Debug, Clone)]
pub struct InheritancePlan {
    /// HTTP `host:port` of the node.
    pub address: String,
    /// The server process whose CPU time is measured.
    pub pid: u32,
    /// Password of the administrator, who creates the namespaces.
    pub admin_password: String,
    /// Number of listeners.
    pub listeners: usize,
    /// Number of children over which they are distributed.
    pub children: u32,
    /// Number of publishes in a round.
    pub publishes: u32,
    /// Number of reads of each kind in a round.
    pub reads: u32,
    /// Number of rounds.
    pub rounds: u32,
}

/// The server's CPU time for one operation, in microseconds.
#[derive(Debug, Clone, Serialize)]
pub struct InheritanceCost {
    /// What is measured.
    pub operation: String,
    /// In the namespace that stores the data.
    pub own_us: f64,
    /// In a descendant.
    pub inherited_us: f64,
}

impl InheritanceCost {
    /// The cost of inherited data relative to own data.
    #[must_use]
    pub fn ratio(&self) -> f64 {
        self.inherited_us / self.own_us
    }
}

impl fmt::Display for InheritanceCost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: own {:.1} µs, inherited {:.1} µs, ratio {:.2}",
            self.operation,
            self.own_us,
            self.inherited_us,
            self.ratio()
        )
    }
}

#[derive(Debug, Clone, Copy)]
enum Read {
    HttpConfig,
    GrpcConfig,
    HttpInstances,
    GrpcInstances,
}

/// Creates the namespaces, and measures reads and notifications.
///
/// # Errors
/// A request fails, a response is wrong, or a listener is not notified exactly once.
pub async fn measure_inheritance(plan: &InheritancePlan) -> anyhow::Result<Vec<InheritanceCost>> {
    let addresses = resolve_addresses(std::slice::from_ref(&plan.address))?;
    wait_for_grpc_ports(&addresses).await?;
    let address = *addresses.first().context("no address")?;
    let token = wait_for_administrator(address, &plan.admin_password).await?;
    let mut client = Client {
        address,
        http: Connection::open(address).await?.with_token(Some(token)),
        sdk: SdkClient::open(grpc_address(address), ignore_pushes()).await?,
    };
    client.create_chain().await?;
    client.create_namespace(PLAIN).await?;
    client.create_namespace(SHARED).await?;
    let children = Vec::from_iter((0..plan.children).map(|number| format!("child-{number}")));
    for child in &children {
        client.create_child(child, SHARED).await?;
    }

    let mut costs = Vec::new();
    for read in [
        Read::HttpConfig,
        Read::GrpcConfig,
        Read::HttpInstances,
        Read::GrpcInstances,
    ] {
        costs.extend(client.measure_reads(read, plan).await?);
    }
    costs.push(measure_notifications(plan, &children).await?);
    Ok(costs)
}

async fn measure_notifications(
    plan: &InheritancePlan,
    children: &[String],
) -> anyhow::Result<InheritanceCost> {
    let mut own = Vec::new();
    let mut inherited = Vec::new();
    for _ in 0..plan.rounds {
        own.push(notification_us(plan, PLAIN, &[PLAIN.to_owned()]).await?);
        inherited.push(notification_us(plan, SHARED, children).await?);
    }
    Ok(InheritanceCost {
        operation: format!(
            "notification, {} listeners in {} children",
            plan.listeners,
            children.len()
        ),
        own_us: upper_median(own),
        inherited_us: upper_median(inherited),
    })
}

async fn notification_us(
    plan: &InheritancePlan,
    source: &str,
    listened_in: &[String],
) -> anyhow::Result<f64> {
    let fanout = FanoutPlan {
        name: source.to_owned(),
        addresses: vec![plan.address.clone()],
        clients: plan.listeners,
        publishes: plan.publishes,
        pids: vec![plan.pid],
    };
    let results = run_in_namespaces(&fanout, source, listened_in).await?;
    anyhow::ensure!(results.missing + results.repeated == 0, "{results}");
    results.server_cpu_us_per_push.context("no CPU time")
}

fn cpu_time(pid: u32) -> anyhow::Result<Duration> {
    Ok(procfs::cpu_by_thread_name(pid)?.into_values().sum())
}

struct Client {
    address: SocketAddr,
    http: Connection,
    sdk: SdkClient,
}

impl Client {
    async fn create_chain(&mut self) -> anyhow::Result<()> {
        let [root, child, grandchild] = CHAIN;
        self.create_namespace(root).await?;
        self.create_child(child, root).await?;
        self.create_child(grandchild, child).await?;

        let content = format!("host={ADDRESS}\n{}", "key=value\n".repeat(100));
        let config = [
            ("tenant", root),
            ("group", GROUP),
            ("dataId", NAME),
            ("content", &content),
        ];
        self.send_form("POST", "/v1/cs/configs", &config).await?;
        let instance = [
            ("namespaceId", root),
            ("groupName", GROUP),
            ("serviceName", NAME),
            ("ip", ADDRESS),
            ("port", "9000"),
            // The provider sends no heartbeats.
            (
                "metadata",
                "preserved.heart.beat.timeout=3600000,preserved.ip.delete.timeout=3600000",
            ),
        ];
        self.send_form("POST", "/v1/ns/instance", &instance).await
    }

    async fn create_namespace(&mut self, id: &str) -> anyhow::Result<()> {
        let fields = [("customNamespaceId", id), ("namespaceName", id)];
        self.send_form("POST", "/v1/console/namespaces", &fields).await
    }

    async fn create_child(&mut self, id: &str, parent: &str) -> anyhow::Result<()> {
        let fields = [("namespaceId", id), ("parent", parent), ("services", "true")];
        self.send_form("POST", "/v3/console/rnacos/namespaces/children", &fields)
            .await
    }

    /// Returns the costs in the child and in the grandchild.
    async fn measure_reads(
        &mut self,
        read: Read,
        plan: &InheritancePlan,
    ) -> anyhow::Result<[InheritanceCost; 2]> {
        // The previous connection may have timed out. This one has no token, whose validation would hide a difference.
        self.http = Connection::open(self.address).await?;
        let mut rounds = CHAIN.map(|_| Vec::new());
        for _ in 0..plan.rounds {
            for (namespace, rounds) in CHAIN.into_iter().zip(&mut rounds) {
                let before = cpu_time(plan.pid)?;
                for _ in 0..plan.reads {
                    self.read(read, namespace).await?;
                }
                let used = cpu_time(plan.pid)?.saturating_sub(before);
                rounds.push(used.as_secs_f64() * 1e6 / f64::from(plan.reads));
            }
        }

        // A thread that exits takes its CPU time with it, so the median is used.
        let [own_us, child_us, grandchild_us] = rounds.map(upper_median);
        let cost = |reader: &str, inherited_us: f64| InheritanceCost {
            operation: format!("{read:?} in a {reader}"),
            own_us,
            inherited_us,
        };
        Ok([cost("child", child_us), cost("grandchild", grandchild_us)])
    }

    async fn read(&mut self, read: Read, namespace: &str) -> anyhow::Result<()> {
        let body = match read {
            Read::HttpConfig => {
                self.get(&format!(
                    "/v1/cs/configs?tenant={namespace}&group={GROUP}&dataId={NAME}"
                ))
                .await?
            }
            Read::HttpInstances => {
                let service = format!("namespaceId={namespace}&groupName={GROUP}&serviceName={NAME}");
                self.get(&format!("/v1/ns/instance/list?{service}")).await?
            }
            Read::GrpcConfig => {
                let request = ConfigQueryRequest {
                    tenant: namespace.into(),
                    group: GROUP.into(),
                    data_id: NAME.into(),
                    ..Default::default()
                };
                self.call(&request).await?
            }
            Read::GrpcInstances => {
                let request = ServiceQueryRequest {
                    namespace: namespace.into(),
                    group_name: GROUP.into(),
                    service_name: NAME.into(),
                    ..Default::default()
                };
                self.call(&request).await?
            }
        };
        anyhow::ensure!(
            body.contains(ADDRESS),
            "wrong response to {read:?} in {namespace}: {body}"
        );
        Ok(())
    }

    async fn call(&mut self, request: &impl proto::nacos::Message) -> anyhow::Result<String> {
        let response = self.sdk.send_request(request).await?;
        Ok(String::from_utf8_lossy(response.json()).into_owned())
    }

    async fn get(&mut self, target: &str) -> anyhow::Result<String> {
        let mut request = Vec::new();
        write_request(
            &mut request,
            "GET",
            &self.address.to_string(),
            &format!("/nacos{target}"),
        );
        self.exchange(&request).await
    }

    async fn send_form(&mut self, method: &str, path: &str, fields: &[(&str, &str)]) -> anyhow::Result<()> {
        let mut request = Vec::new();
        let target = format!("/nacos{path}");
        let form = encode_form(fields);
        write_form(
            &mut request,
            method,
            &self.address.to_string(),
            &target,
            form.as_bytes(),
        );
        self.exchange(&request).await.map(drop).context(target)
    }

    async fn exchange(&mut self, request: &[u8]) -> anyhow::Result<String> {
        let response = self.http.exchange(request).await?;
        anyhow::ensure!(
            response.status == 200,
            "status {}: {}",
            response.status,
            response.text()
        );
        Ok(response.text())
    }
}
