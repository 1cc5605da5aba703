//! Measures the cost of a write in a cluster and on a single node: per node, per thread and per message. Optionally
//! adds network delay between the nodes, and gives each node the same CPU quota.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use harness::child_process::Child;
use harness::cpu_quota::CpuQuota;
use harness::load::{FSYNC_COUNT_METRIC, LoadPlan, VerificationLevel, Workload, run};
use harness::metrics::{metric_sum, metrics_text};
use harness::node::NodeSpec;
use harness::procfs;
use harness::readiness::start_serving;
use serde::Serialize;

use crate::delay_proxy::DelayProxy;
use crate::statistics::upper_median;

/// If every node uses less than this fraction of its CPU quota, the measurement was not CPU-bound.
const SATURATION_THRESHOLD: f64 = 0.9;
/// Duration of the load before each measurement.
const WARM_UP: Duration = Duration::from_millis(500);

/// Parameters of the comparison of a single node and a cluster.
#[derive(Debug, Clone)]
pub struct ClusterPlan {
    /// Server binaries, which are measured alternately.
    pub servers: Vec<PathBuf>,
    /// Number of nodes of the cluster.
    pub nodes: usize,
    /// CPU quota of each node in cores, for example 0.4; `None` for no limit.
    pub cpu_quota: Option<f64>,
    /// Number of rounds. Each measures the single node first, then the cluster.
    pub rounds: usize,
    /// Duration of each measurement.
    pub duration: Duration,
    /// One-way delay between the nodes.
    pub delay: Duration,
    /// Client counts, each measured separately. Each node gets the same number of clients.
    pub clients: Vec<usize>,
    /// Kind of request that the clients send.
    pub workload: Workload,
}

/// Cost of one write on one node. CPU times are in µs.
#[derive(Debug, Clone, Default, Serialize)]
pub struct NodeWriteCost {
    /// Total CPU time.
    pub cpu_us: f64,
    /// CPU time by thread name.
    pub threads_us: BTreeMap<String, f64>,
    /// Messages to other nodes, by message class.
    pub messages: BTreeMap<String, f64>,
    /// Number of log fsyncs.
    pub syncs: f64,
    /// Bytes written to the disk.
    pub written_bytes: f64,
}

/// Result of one measurement.
#[derive(Debug, Clone, Serialize)]
pub struct ClusterMeasurement {
    /// Writes acknowledged per second.
    pub per_second: f64,
    /// Median latency, in milliseconds.
    pub p50_ms: f64,
    /// Cost per node, the leader first.
    pub nodes: Vec<NodeWriteCost>,
    /// Fraction of the CPU quota used by the busiest node; 0 without quotas.
    pub busiest: f64,
    /// Number of wrong and missing responses.
    pub errors: u64,
}

impl ClusterMeasurement {
    fn cpu_us(&self) -> f64 {
        self.nodes.iter().map(|node| node.cpu_us).sum()
    }

    fn follower_cpu_us(&self) -> f64 {
        let followers = &self.nodes[1..];
        #[expect(clippy::cast_precision_loss, reason = "a few nodes")]
        let count = followers.len().max(1) as f64;
        followers.iter().map(|node| node.cpu_us).sum::<f64>() / count
    }
}

/// Results of a single node and a cluster under the same load.
#[derive(Debug, Clone, Serialize)]
pub struct ClusterComparison {
    /// Server binary.
    pub server: PathBuf,
    /// Number of clients in both the single-node and the cluster measurement.
    pub clients: usize,
    /// One-way delay between nodes, in milliseconds.
    pub delay_ms: f64,
    /// Measurements of the single node.
    pub one: Vec<ClusterMeasurement>,
    /// Measurements of the cluster.
    pub cluster: Vec<ClusterMeasurement>,
}

/// The running servers of a single node or a cluster.
struct Servers {
    addresses: Vec<String>,
    children: Vec<Child>,
    _relays: Vec<DelayProxy>,
    /// Must be declared after `children`: a cgroup can be removed only after its processes have exited.
    cpu_quotas: Vec<CpuQuota>,
}

/// Counters of a node since its start.
struct NodeCounters {
    usage: procfs::Usage,
    threads: BTreeMap<String, Duration>,
    metrics: String,
}

impl Servers {
    async fn start(server: &Path, nodes: usize, plan: &ClusterPlan, dir: &Path) -> anyhow::Result<Servers> {
        let path = std::fs::canonicalize(server)
            .with_context(|| format!("{}: build the server, or specify --server", server.display()))?;
        let mut servers = Servers {
            addresses: Vec::new(),
            children: Vec::new(),
            _relays: Vec::new(),
            cpu_quotas: Vec::new(),
        };
        let mut founder = None;
        for mut spec in NodeSpec::cluster(&path, nodes, &dir.join(nodes.to_string()))? {
            // Logging would distort the measurement.
            spec.set("RUST_LOG", "warn");
            if !plan.delay.is_zero() && nodes > 1 {
                let relay = DelayProxy::open(SocketAddr::new(spec.host, spec.grpc), plan.delay).await?;
                spec.advertised = format!("127.0.0.1:{}", relay.port);
                servers._relays.push(relay);
            }
            spec.join.clone_from(&founder);
            founder.get_or_insert_with(|| spec.advertised.clone());
            let program = spec.program();
            let share = plan.cpu_quota.map(CpuQuota::new).transpose()?;
            let program = match &share {
                Some(share) => share.wrap_program(program),
                None => program,
            };
            servers.cpu_quotas.extend(share);
            let child = start_serving(&program, spec.address(), VerificationLevel::Content).await?;
            servers.addresses.push(spec.address().to_string());
            servers.children.push(child);
        }
        Ok(servers)
    }

    async fn read_counters(&self) -> anyhow::Result<Vec<NodeCounters>> {
        let mut totals = Vec::new();
        for (address, child) in self.addresses.iter().zip(&self.children) {
            totals.push(NodeCounters {
                usage: procfs::usage(&[child.pid()])?,
                threads: procfs::cpu_by_thread_name(child.pid())?,
                metrics: metrics_text(address.parse()?)
                    .await
                    .context("failed to fetch metrics")?,
            });
        }
        Ok(totals)
    }

    async fn measure(
        &self,
        plan: &ClusterPlan,
        clients: usize,
        seed: u64,
    ) -> anyhow::Result<ClusterMeasurement> {
        let (before, started) = (self.read_counters().await?, Instant::now());
        let figures = run(LoadPlan {
            name: String::new(),
            addresses: self.addresses.clone(),
            workload: plan.workload,
            connections: clients,
            duration: plan.duration,
            warm_up: WARM_UP,
            size: 1_024,
            keys: 4_096,
            rate: None,
            // Skip reading the contents back, since those reads would be counted in the cost of writes.
            check: VerificationLevel::Length,
            seed,
            pids: Vec::new(),
            sync_metric: String::new(),
            tokens: Vec::new(),
        })
        .await?;
        let (after, lasted) = (self.read_counters().await?, started.elapsed());
        let count = |totals: &NodeCounters, name: &str| metric_sum(&totals.metrics, name).unwrap_or(0.0);
        let leads = |totals: &NodeCounters| totals.metrics.contains("rnacos_raft_role{role=\"leader\"} 1");
        // The number of log entries is used as the number of writes, so warm-up writes are included in both the costs
        // and the count.
        let writes = after
            .iter()
            .zip(&before)
            .map(|(after, before)| count(after, LOG_ENTRIES_METRIC) - count(before, LOG_ENTRIES_METRIC))
            .fold(1.0, f64::max);
        let used = after.iter().zip(&before).map(|(after, before)| {
            let cpu = after.usage.since(before.usage).cpu.as_secs_f64();
            plan.cpu_quota
                .map_or(0.0, |share| cpu / lasted.as_secs_f64() / share)
        });
        let busiest = used.fold(0.0, f64::max);
        let mut nodes: Vec<_> = after
            .iter()
            .zip(&before)
            .map(|(after, before)| (!leads(after), cost_per_write(after, before, writes)))
            .collect();
        nodes.sort_by_key(|(follows, _)| *follows);
        #[expect(clippy::cast_precision_loss, reason = "µs of one request")]
        let p50_ms = figures.latency_us.p50 as f64 / 1e3;
        Ok(ClusterMeasurement {
            per_second: figures.per_second,
            p50_ms,
            nodes: nodes.into_iter().map(|(_, cost)| cost).collect(),
            busiest,
            errors: figures.errors.total(),
        })
    }
}

const LOG_ENTRIES_METRIC: &str = "rnacos_log_entries_total";
const PEER_MESSAGES_METRIC: &str = "rnacos_peer_sent_messages_total";

fn cost_per_write(after: &NodeCounters, before: &NodeCounters, writes: f64) -> NodeWriteCost {
    let per_write = |spent: Duration| spent.as_secs_f64() * 1e6 / writes;
    let threads = after.threads.iter().map(|(name, cpu)| {
        let before = before.threads.get(name).copied().unwrap_or_default();
        (name.clone(), per_write(cpu.saturating_sub(before)))
    });
    let count = |name: &str| {
        let of = |totals: &NodeCounters| metric_sum(&totals.metrics, name).unwrap_or(0.0);
        (of(after) - of(before)) / writes
    };
    let by_lane = |lane: &str| {
        let of = |totals: &NodeCounters| message_count_for_class(&totals.metrics, lane);
        (lane.to_owned(), (of(after) - of(before)) / writes)
    };
    let used = after.usage.since(before.usage);
    NodeWriteCost {
        cpu_us: per_write(used.cpu),
        threads_us: threads.collect(),
        messages: ["control", "log", "forward"].map(by_lane).into(),
        syncs: count(FSYNC_COUNT_METRIC),
        written_bytes: used.written_bytes as f64 / writes,
    }
}

/// Number of messages of one message class (the `lane` metric label) to all peers.
fn message_count_for_class(metrics: &str, lane: &str) -> f64 {
    let wanted = format!("lane=\"{lane}\"");
    let lines = metrics
        .lines()
        .filter(|line| line.starts_with(PEER_MESSAGES_METRIC) && line.contains(&wanted));
    lines
        .filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok())
        .sum()
}

/// Measures each server alternately as a single node and as a cluster. The results are sorted by number of clients.
pub async fn compare(plan: &ClusterPlan, dir: &Path) -> anyhow::Result<Vec<ClusterComparison>> {
    let mut running = Vec::new();
    for (number, server) in plan.servers.iter().enumerate() {
        let dir = dir.join(number.to_string());
        let one = Servers::start(server, 1, plan, &dir).await?;
        let cluster = Servers::start(server, plan.nodes, plan, &dir).await?;
        running.push((server, one, cluster));
    }
    let mut all = Vec::new();
    for clients in &plan.clients {
        let mut results: Vec<_> = running
            .iter()
            .map(|(server, ..)| ClusterComparison {
                server: server.to_path_buf(),
                clients: *clients,
                delay_ms: plan.delay.as_secs_f64() * 1e3,
                one: Vec::new(),
                cluster: Vec::new(),
            })
            .collect();
        for round in 0..plan.rounds as u64 {
            for ((_, one, cluster), compared) in running.iter().zip(&mut results) {
                compared.one.push(one.measure(plan, *clients, round).await?);
                compared
                    .cluster
                    .push(cluster.measure(plan, *clients, round).await?);
            }
        }
        all.extend(results);
    }
    Ok(all)
}

fn median(turns: &[ClusterMeasurement], of: impl Fn(&ClusterMeasurement) -> f64) -> f64 {
    upper_median(turns.iter().map(of))
}

impl ClusterComparison {
    /// Number of wrong and missing responses in all measurements.
    #[must_use]
    pub fn error_count(&self) -> u64 {
        self.one.iter().chain(&self.cluster).map(|turn| turn.errors).sum()
    }

    /// Returns the write throughput relative to `other`, for the single node and for the cluster.
    #[must_use]
    pub fn throughput_ratios(&self, other: &ClusterComparison) -> (f64, f64) {
        let ratio = |own: &[ClusterMeasurement], others: &[ClusterMeasurement]| {
            median(own, |turn| turn.per_second) / median(others, |turn| turn.per_second)
        };
        (ratio(&self.one, &other.one), ratio(&self.cluster, &other.cluster))
    }

    /// A table of CPU time by thread, messages and fsyncs, for the leader and the followers. The values are medians.
    #[must_use]
    pub fn format_cost_table(&self) -> String {
        let mut lines = String::from("cost per write (columns: single node, leader, follower)\n");
        let mut names: Vec<&String> = self
            .cluster
            .iter()
            .flat_map(|turn| turn.nodes[0].threads_us.keys())
            .collect();
        names.sort_unstable();
        names.dedup();
        let mut row = |name: &str, unit: &str, of: &dyn Fn(&NodeWriteCost) -> f64| {
            let one = median(&self.one, |turn| of(&turn.nodes[0]));
            let leader = median(&self.cluster, |turn| of(&turn.nodes[0]));
            let follower = median(&self.cluster, |turn| of(&turn.nodes[1]));
            if one.max(leader).max(follower) >= 0.005 {
                lines += &format!("{name:<24} {one:>8.2} {leader:>8.2} {follower:>8.2} {unit}\n");
            }
        };
        for name in names {
            row(name, "µs", &|node| {
                node.threads_us.get(name).copied().unwrap_or(0.0)
            });
        }
        for lane in ["control", "log", "forward"] {
            row(&format!("messages, {lane}"), "", &|node| {
                node.messages.get(lane).copied().unwrap_or(0.0)
            });
        }
        row("syncs", "", &|node| node.syncs);
        row("written", "bytes", &|node| node.written_bytes);
        lines
    }
}

impl fmt::Display for ClusterComparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (one_cpu, one_rate) = (
            median(&self.one, ClusterMeasurement::cpu_us),
            median(&self.one, |turn| turn.per_second),
        );
        let rate = median(&self.cluster, |turn| turn.per_second);
        let (cpu, leader, follower) = (
            median(&self.cluster, ClusterMeasurement::cpu_us),
            median(&self.cluster, |turn| turn.nodes[0].cpu_us),
            median(&self.cluster, ClusterMeasurement::follower_cpu_us),
        );
        write!(
            f,
            "{:>5} clients, {:>4.1} ms: one node {one_rate:>6.0}/s {one_cpu:>5.1} µs p50 {:.1} ms; {} nodes {rate:>6.0}/s \
             ({:.2}) {cpu:>5.1} µs ({:.2}) p50 {:.1} ms; leader {leader:.1} µs ({:.2}), follower {follower:.1} µs ({:.2})",
            self.clients,
            self.delay_ms,
            median(&self.one, |turn| turn.p50_ms),
            self.cluster.first().map_or(0, |turn| turn.nodes.len()),
            rate / one_rate,
            cpu / one_cpu,
            median(&self.cluster, |turn| turn.p50_ms),
            leader / one_cpu,
            follower / one_cpu,
        )?;
        for (who, turns) in [("one node", &self.one), ("the cluster", &self.cluster)] {
            let busiest = median(turns, |turn| turn.busiest);
            if busiest > 0.0 && busiest < SATURATION_THRESHOLD {
                let percent = busiest * 100.0;
                write!(
                    f,
                    "\n      {who} used {percent:.0} % of its CPU quota: the clients or the disk were the bottleneck"
                )?;
            }
        }
        Ok(())
    }
}
