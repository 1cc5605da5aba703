//! Non-malicious overload: a request flood, a connection leak, a reconnect storm, and a proxy crash.
//!
//! Each of three nodes is limited to 0.4 CPU. Released SDKs use the leader during the overload and act as probes. In
//! every case they must get only correct responses, and the leader must not change.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use harness::child_process::{Program, ScratchDir};
use harness::cpu_quota::CpuQuota;
use harness::grpc::{SdkClient, grpc_address, ignore_pushes};
use harness::{ports, procfs};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::light_clients;
use super::sdk_probes::{ProbeResults, SdkProbe};
use super::well_behaved::SDK_TIMEOUT;
use crate::api::{Client, GROUP, Outcome};
use crate::cluster::{CLUSTER_TOKEN_ENV, Cluster, HEAL_TIMEOUT, START_TIMEOUT};
use crate::node::NodeSpec;
use crate::sdk::{self, SDKS};
use crate::verdict::Report;

/// Names of the overload test cases.
pub const CASES: [&str; 5] = ["reads", "writes", "leak", "storm", "proxy"];

const CORES_PER_NODE: f64 = 0.4;
const PASSWORD: &str = "correct-horse-9";
/// Number of connections in a request flood.
const FLOOD_CONNECTIONS: &str = "2000";
/// Connection limit in the connection leak case.
const CONNECTIONS_MAX: usize = 120;
/// Number of providers behind the proxy, and the source address of the proxy.
const PROVIDER_COUNT: u16 = 240;
const PROXY_ADDRESS: &str = "127.0.66.200";
/// Timeout for a client to be served during the reconnect storm.
const STORM_TIMEOUT: Duration = Duration::from_secs(120);

/// Parameters of an overload test case.
#[derive(Clone, Debug)]
pub struct OverloadPlan {
    /// One of [`CASES`].
    pub case: String,
    /// Directory of the built SDKs.
    pub sdks: PathBuf,
    /// Duration of a request flood.
    pub flood_duration: Duration,
    /// Number of clients in the reconnect storm.
    pub clients: u32,
    /// Maximum p99 latency of the SDK probes during a flood.
    pub p99_max: Duration,
}

/// Cluster, SDK clients and report of an overload test.
struct OverloadContext<'a> {
    plan: &'a OverloadPlan,
    dir: &'a Path,
    cluster: Cluster,
    /// HTTP address of the leader.
    leader: SocketAddr,
    certificate: rcgen::Certificate,
    report: Report,
}

/// Runs one overload test case on a new three-node cluster.
pub async fn run(server: &Path, scratch: &ScratchDir, plan: &OverloadPlan) -> anyhow::Result<Report> {
    let shares = [
        CpuQuota::new(CORES_PER_NODE)?,
        CpuQuota::new(CORES_PER_NODE)?,
        CpuQuota::new(CORES_PER_NODE)?,
    ];
    let mut scene = OverloadContext::start(server, scratch.path(), plan, &shares).await?;
    let login = match &*plan.case {
        "storm" => json!({"username": "nacos", "password": PASSWORD}),
        _ => json!({}),
    };
    let mut judges = Vec::new();
    for name in SDKS {
        let judge = SdkProbe::start(
            name,
            &plan.sdks,
            &scene.dir.join(name),
            scene.leader,
            login.clone(),
        )
        .await?;
        // Warm up: the first requests load Java classes.
        judge.run_requests(|round| round < 20).await;
        judges.push(judge);
    }
    let quiet = join_all(judges.iter().map(|judge| judge.run_requests(|round| round < 100))).await;
    if let Some(error) = quiet.iter().flat_map(|seen| &seen.errors).next() {
        scene.report.mark_incomplete(format!(
            "an SDK request failed before the overload began: {error}"
        ));
    }
    let (term, setups) = (scene.highest_term().await?, scene.connection_setup_count().await?);
    let has_ended = AtomicBool::new(false);
    let judging = join_all(
        judges
            .iter()
            .map(|judge| judge.run_requests(|_| !has_ended.load(Relaxed))),
    );
    let (played, loaded) = tokio::join!(
        async {
            let played = Box::pin(scene.run_case()).await;
            has_ended.store(true, Relaxed);
            played
        },
        judging
    );
    played?;
    let elections = scene.highest_term().await? - term;
    scene.report.add_measurement("elections", elections);
    scene.add_violation_unless(elections == 0, || format!("{elections} elections"));
    if matches!(&*plan.case, "reads" | "writes") {
        let reconnects = scene.connection_setup_count().await? - setups;
        scene.report.add_measurement("reconnects", reconnects);
        scene.add_violation_unless(reconnects == 0.0, || format!("{reconnects} reconnects"));
    }
    for ((name, quiet), loaded) in SDKS.into_iter().zip(&quiet).zip(&loaded) {
        scene.check_probe_results(name, quiet, loaded);
    }
    scene
        .report
        .add_measurement("load average", procfs::load_average()?);
    Ok(scene.report)
}

impl<'a> OverloadContext<'a> {
    async fn start(
        server: &Path,
        dir: &'a Path,
        plan: &'a OverloadPlan,
        shares: &[CpuQuota],
    ) -> anyhow::Result<OverloadContext<'a>> {
        let created = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])?;
        let [certificate, key] = ["cert.pem", "key.pem"].map(|name| dir.join(name).display().to_string());
        std::fs::write(&certificate, created.cert.pem())?;
        std::fs::write(&key, created.signing_key.serialize_pem())?;
        let connections_max = CONNECTIONS_MAX.to_string();
        let settings = match &*plan.case {
            "leak" => vec![("RNACOS_GRPC_CONNECTIONS_MAX", &*connections_max)],
            "storm" => vec![
                ("RNACOS_GRPC_TLS_CERT_FILE", &*certificate),
                ("RNACOS_GRPC_TLS_KEY_FILE", &*key),
                ("RNACOS_PEER_TLS", "off"),
                ("RNACOS_INIT_ADMIN_PASSWORD", PASSWORD),
                CLUSTER_TOKEN_ENV,
                ("RNACOS_ENABLE_OPEN_API_AUTH", "true"),
            ],
            "proxy" => vec![("RNACOS_NAMING_KEEP_LOST", PROXY_ADDRESS)],
            // wrk cannot choose its source address, so it sends the client address in a header, as a proxy would.
            _ => vec![("RNACOS_TRUSTED_PROXIES", "127.0.0.1")],
        };
        let mut specs = NodeSpec::cluster(server, shares.len(), dir)?;
        for (spec, share) in specs.iter_mut().zip(shares) {
            let within = share.wrap_program(Program::new("env", &[], dir, "env.log"));
            spec.wrapper = [within.path.into()].into_iter().chain(within.arguments).collect();
            spec.extra = settings
                .iter()
                .map(|(name, value)| ((*name).into(), (*value).into()))
                .collect();
        }
        let mut cluster = Cluster::new(specs);
        for node in &mut cluster.nodes {
            node.start()?;
            let mut client = node.client(SDK_TIMEOUT);
            let is_ready = async || matches!(client.call("GET", "/health").await, Outcome::Done(reply) if reply.status == 200);
            wait_until("a node is ready", START_TIMEOUT, is_ready).await?;
        }
        harness::grpc::wait_for_grpc_ports(&cluster.addresses()).await?;
        Ok(OverloadContext {
            plan,
            dir,
            // The bootstrap node is the leader. An election would be reported as a violation.
            leader: cluster.addresses()[0],
            cluster,
            certificate: created.cert,
            report: Report::new(&format!("hostile {}", plan.case)),
        })
    }

    async fn run_case(&mut self) -> anyhow::Result<()> {
        match &*self.plan.case {
            "leak" => self.run_connection_leak().await,
            "storm" => self.run_reconnect_storm().await,
            "proxy" => self.run_proxy_crash().await,
            _ => self.run_flood().await,
        }
    }

    /// Runs a request flood: `wrk` reads or publishes one config as fast as it can.
    async fn run_flood(&mut self) -> anyhow::Result<()> {
        let published = Client::new(self.leader, SDK_TIMEOUT).publish("flood", "x").await;
        anyhow::ensure!(published.is_success(), "{published:?}");
        let method = if self.plan.case == "writes" { "POST" } else { "GET" };
        let script =
            format!("wrk.method = '{method}'\nwrk.body = ''\nwrk.headers['X-Forwarded-For'] = '10.66.0.1'\n");
        std::fs::write(self.dir.join("flood.lua"), script)?;
        let url = format!(
            "http://{}/nacos/v1/cs/configs?dataId=flood&group={GROUP}&content=x",
            self.leader
        );
        let seconds = self.plan.flood_duration.as_secs().to_string();
        let arguments = [
            "-t1",
            "-c",
            FLOOD_CONNECTIONS,
            "-d",
            &seconds,
            "--timeout",
            "3",
            "-s",
            "flood.lua",
            &url,
        ];
        let mut wrk = Program::new("wrk", &arguments, self.dir, "wrk.log").start()?;
        wait_until("wrk exits", self.plan.flood_duration + HEAL_TIMEOUT, async || {
            !matches!(wrk.exit_status(), Ok(None))
        })
        .await?;
        let output = wrk.output();
        let lines = output
            .lines()
            .filter(|line| line.contains("Requests/sec") || line.contains("Non-2xx"));
        let lines: Vec<_> = lines.map(str::trim).collect();
        anyhow::ensure!(!lines.is_empty(), "wrk: {output}");
        self.report.add_measurement("wrk", lines.join("; "));
        let delayed = self
            .metric(self.leader, "rnacos_requests_delayed_total{reason=\"pressure\"}")
            .await;
        self.report
            .add_measurement("delayed", delayed.unwrap_or_default());
        Ok(())
    }

    /// Runs a connection leak: a Java program creates a new client for each call, until the node reaches its connection
    /// limit. Then other applications start.
    async fn run_connection_leak(&mut self) -> anyhow::Result<()> {
        let leaking = sdk::SdkProcess::start(SDKS[0], &self.plan.sdks, &self.dir.join("leaking"))?;
        let rejected = "rnacos_grpc_connections_refused_total{reason=\"too_many\"}";
        let mut clients = 0;
        while self.metric(self.leader, rejected).await? == 0.0 {
            anyhow::ensure!(
                clients < 2 * CONNECTIONS_MAX,
                "the node did not reach its connection limit"
            );
            clients += 1;
            let name = clients.to_string();
            leaking.connect(&name, &[self.leader], json!({})).await?;
            // The last client fails to connect.
            drop(
                leaking
                    .call(&name, json!({"op": "get", "dataId": "a", "group": GROUP}))
                    .await,
            );
        }
        let open = |number: u32| {
            timeout(
                SDK_TIMEOUT,
                SdkClient::open_from_address(
                    light_clients::client_source_address(number * 64),
                    grpc_address(self.leader),
                    ignore_pushes(),
                ),
            )
        };
        let new = join_all((0..10_u32).map(open)).await;
        let connected = new.iter().filter(|sdk| matches!(sdk, Ok(Ok(_)))).count();
        self.report.add_measurement("leaked clients", clients);
        self.report.add_measurement(
            "new applications that connected despite the connection leak",
            format!("{connected} of {}", new.len()),
        );
        self.add_violation_unless(connected == new.len(), || {
            "new applications cannot connect".to_owned()
        });
        Ok(())
    }

    /// Runs a reconnect storm: clients with TLS and credentials all reconnect within one second, a third to each node.
    async fn run_reconnect_storm(&mut self) -> anyhow::Result<()> {
        let form = format!("username=nacos&password={PASSWORD}");
        let Outcome::Done(login) = Client::new(self.leader, SDK_TIMEOUT)
            .post("/nacos/v1/auth/login", &form)
            .await
        else {
            anyhow::bail!("no response to the login request");
        };
        let login: Value = serde_json::from_str(&login.body)?;
        let token: Arc<str> = login["accessToken"]
            .as_str()
            .context("the login response contains no token")?
            .into();
        let (tls, pids) = (
            light_clients::tls_connector(self.certificate.der().clone())?,
            self.cluster.pids(),
        );
        let own = [std::process::id()];
        let (before, own_before) = (procfs::usage(&pids)?, procfs::usage(&own)?);
        let (started, mut returning) = (Instant::now(), JoinSet::new());
        for (number, http) in (0..self.plan.clients).zip(self.cluster.addresses().into_iter().cycle()) {
            returning.spawn(light_clients::connect_listener(
                number,
                http,
                tls.clone(),
                Arc::clone(&token),
            ));
        }
        let mut served = Vec::new();
        while let Ok(Some(client)) = timeout_at(started + STORM_TIMEOUT, returning.join_next()).await {
            served.push(client?);
        }
        let took = started.elapsed();
        let needed = procfs::usage(&pids)?
            .since(before)
            .cpu
            .div_f64(CORES_PER_NODE * pids.len() as f64);
        self.report
            .add_measurement("served", format!("{} of {}", served.len(), self.plan.clients));
        self.report.add_measurement(
            "failed attempts",
            served.iter().map(|(_, failures)| failures).sum::<u32>(),
        );
        self.report
            .add_measurement("time", format!("{took:.1?}; CPU time of the nodes: {needed:.1?}"));
        let generated = procfs::usage(&own)?.since(own_before).cpu;
        self.report
            .add_measurement("client CPU time", format!("{generated:.1?}"));
        self.add_violation_unless(returning.is_empty(), || {
            "some clients were not served during the reconnect storm".to_owned()
        });
        self.add_violation_unless(took <= needed.mul_f64(1.5), || {
            "the reconnect storm lasted more than 1.5 times as long as the nodes' CPU work required"
                .to_owned()
        });
        Ok(())
    }

    /// Kills and restarts `haproxy`, through which providers and subscribers connect.
    async fn run_proxy_crash(&mut self) -> anyhow::Result<()> {
        let front = SocketAddr::new(self.leader.ip(), ports::free_port_pairs(1)?[0]);
        let mut text = format!(
            "global\n maxconn 2000\nlisten grpc\n mode tcp\n timeout connect 5s\n timeout client 10m\n timeout server 10m\n \
             balance leastconn\n bind {}\n source {PROXY_ADDRESS}\n",
            grpc_address(front)
        );
        for (number, http) in self.cluster.addresses().into_iter().enumerate() {
            text.push_str(&format!(" server node{number} {}\n", grpc_address(http)));
        }
        std::fs::write(self.dir.join("haproxy.cfg"), text)?;
        let haproxy = Program::new("haproxy", &["-db", "-f", "haproxy.cfg"], self.dir, "haproxy.log");
        let (mut running, mut providers, mut subscribers) = (haproxy.start()?, JoinSet::new(), Vec::new());
        for number in 0..PROVIDER_COUNT {
            providers.spawn(light_clients::run_provider(number, front));
        }
        for name in SDKS {
            let home = self.dir.join(format!("{name}-subscriber"));
            let judge =
                SdkProbe::start(name, &self.plan.sdks, &home, front, json!({"domain": "naming"})).await?;
            let subscribe = json!({"op": "subscribe", "service": light_clients::SERVICE, "group": GROUP, "clusters": [], "listener": "l"});
            judge.sdk.call("judge", subscribe).await?;
            subscribers.push(judge);
        }
        let all = usize::from(PROVIDER_COUNT);
        let have_all = async || subscribers.iter().all(|judge| judge.instance_count() == all);
        wait_until("the subscribers have all instances", HEAL_TIMEOUT, have_all).await?;
        let killed = Instant::now();
        running.kill()?;
        let _running = haproxy.start()?;
        // The Python SDK subscribes again within 30 s.
        sleep(Duration::from_secs(35)).await;
        for judge in &subscribers {
            let ((time, least), name) = (judge.incomplete_list_period(killed, all), judge.sdk.name);
            self.report.add_measurement(
                &format!("{name}, incomplete list"),
                format!("{time:.1?}, at least {least} of {all}"),
            );
            self.add_violation_unless(time <= Duration::from_secs(1), || {
                format!("subscriber {name} had an incomplete instance list for {time:.1?}")
            });
        }
        Ok(())
    }

    fn check_probe_results(&mut self, name: &str, quiet: &ProbeResults, loaded: &ProbeResults) {
        let is_flood = matches!(&*self.plan.case, "reads" | "writes");
        for (kind, quiet, loaded) in [
            ("reads", &quiet.reads, &loaded.reads),
            ("writes", &quiet.writes, &loaded.writes),
        ] {
            self.report
                .add_measurement(&format!("{name}, {kind}"), format!("{loaded}; before: {quiet}"));
            let p99 = loaded.percentile(99);
            self.add_violation_unless(!is_flood || p99 <= self.plan.p99_max, || {
                format!("{name}: p99 of {} ms for {kind}", p99.as_millis())
            });
        }
        let slow = loaded.describe_slow_publishes(self.plan.p99_max);
        if is_flood && !slow.is_empty() {
            self.report.add_measurement(&format!("{name}, slow writes"), slow);
        }
        if let Some(first) = loaded.errors.first() {
            self.report.add_violation(format!(
                "{name}: {} errors, the first: {first}",
                loaded.errors.len()
            ));
        }
    }

    fn add_violation_unless(&mut self, holds: bool, otherwise: impl FnOnce() -> String) {
        if !holds {
            self.report.add_violation(otherwise());
        }
    }

    /// Returns the highest term of any node.
    async fn highest_term(&self) -> anyhow::Result<u64> {
        let mut highest = 0.0_f64;
        for http in self.cluster.addresses() {
            highest = highest.max(self.metric(http, "rnacos_raft_term").await?);
        }
        Ok(format!("{highest}").parse()?)
    }

    /// Returns the number of connections that SDKs have set up with the leader.
    async fn connection_setup_count(&self) -> anyhow::Result<f64> {
        self.metric(self.leader, "rnacos_grpc_setups_total{result=\"registered\"}")
            .await
    }

    async fn metric(&self, http: SocketAddr, name: &str) -> anyhow::Result<f64> {
        let value = Client::new(http, HEAL_TIMEOUT).fetch_metric(name).await;
        value.with_context(|| format!("{http} does not report {name}"))
    }
}

async fn wait_until(
    what: &str,
    timeout: Duration,
    mut holds: impl AsyncFnMut() -> bool,
) -> anyhow::Result<()> {
    let deadline = Instant::now() + timeout;
    while !holds().await {
        anyhow::ensure!(
            Instant::now() < deadline,
            "timed out after {timeout:?} waiting until {what}"
        );
        sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}
