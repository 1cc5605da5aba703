//! The `dns` subcommand.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use clap::Args;
use clap::builder::RangedU64ValueParser;
use harness::child_process::{Child, Program, ScratchDir};
use harness::grpc::SdkClient;
use harness::ports;
use hdrhistogram::Histogram;
use loadtest::dns::{self, DnsLoadClient, DnsMeasurement};
use loadtest::statistics::upper_median;
use tokio::time::sleep;

use crate::{print_line, single_node};

/// How long the CPU usage of the idle servers is measured. A registry scans all its services once in this time.
const IDLE_MEASUREMENT_DURATION: Duration = Duration::from_secs(10);
/// Maximum time until a server starts to respond.
const START_TIMEOUT: Duration = Duration::from_secs(60);

fn positive_range_parser(max: u64) -> RangedU64ValueParser<usize> {
    RangedU64ValueParser::new().range(1..=max)
}

#[derive(Debug, Args)]
pub(super) struct DnsArguments {
    /// Path to the server binary. It is started with an empty data directory for each number of services.
    #[arg(long, default_value = "target/release/rnacos")]
    server: PathBuf,
    /// Number of services per node; one node per value.
    #[arg(long, value_delimiter = ',', default_values_t = [1_000, 100_000], value_parser = positive_range_parser(1_000_000))]
    services: Vec<usize>,
    /// Number of instances per service. With more than 7, the server would rate-limit responses to this single client
    /// address.
    #[arg(long, default_value_t = 3, value_parser = positive_range_parser(7))]
    instances: usize,
    /// Number of queries per burst; one run per value.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 32], value_parser = positive_range_parser(128))]
    burst: Vec<usize>,
    /// Number of queries per measurement.
    #[arg(long, default_value_t = 20_000, value_parser = positive_range_parser(100_000_000))]
    questions: usize,
    /// Number of measurements for the echo server and each node. The median is reported.
    #[arg(long, default_value_t = 15, value_parser = positive_range_parser(1_000))]
    turns: usize,
}

#[derive(Debug, Args)]
pub(super) struct EchoArguments {
    /// UDP port on loopback.
    #[arg(long)]
    pub(super) port: u16,
}

/// A running server and its DNS client. The fields are dropped in declaration order.
struct MeasuredServer {
    title: String,
    client: DnsLoadClient,
    /// Fraction of a CPU that the server uses while idle.
    idle: f64,
    _clients: Vec<SdkClient>,
    server: Child,
    _scratch: ScratchDir,
}

pub(super) async fn run(arguments: DnsArguments) -> anyhow::Result<()> {
    let mut sides = vec![start_echo_server(ports::free_port_pair()?).await?];
    for services in &arguments.services {
        sides.push(start_node(&arguments, *services).await?);
    }
    let before = sides.iter().map(|side| side.client.server_cpu_time());
    let before: Vec<Duration> = before.collect::<anyhow::Result<_>>()?;
    sleep(IDLE_MEASUREMENT_DURATION).await;
    for (side, before) in sides.iter_mut().zip(before) {
        side.idle = side
            .client
            .server_cpu_time()?
            .saturating_sub(before)
            .div_duration_f64(IDLE_MEASUREMENT_DURATION);
    }
    for burst in &arguments.burst {
        print_line(&format!("bursts of {burst}:"))?;
        compare(&mut sides, &arguments, *burst)?;
    }
    Ok(())
}

async fn start_echo_server(port: u16) -> anyhow::Result<MeasuredServer> {
    let scratch = ScratchDir::new(None, "loadtest-echo")?;
    let (path, arguments) = (
        std::env::current_exe()?,
        ["dns-echo", "--port", &port.to_string()],
    );
    let server = Program::new(path, &arguments, scratch.path(), "output.log").start()?;
    let mut client = DnsLoadClient::new(port, server.pid(), 1_000, None)?;
    wait_until_ready(&mut client).await?;
    Ok(MeasuredServer {
        title: "UDP echo".to_owned(),
        client,
        idle: 0.0,
        _clients: Vec::new(),
        server,
        _scratch: scratch,
    })
}

async fn start_node(arguments: &DnsArguments, services: usize) -> anyhow::Result<MeasuredServer> {
    let scratch = ScratchDir::new(None, "loadtest-dns")?;
    let (mut node, dns_port) = (
        single_node(&arguments.server, &scratch)?,
        ports::free_port_pair()?,
    );
    node.set("RNACOS_DNS_PORT", dns_port);
    node.set("RNACOS_DNS_NAMESPACES", "public");
    let server = node.start_serving().await?;
    let clients = dns::register_services(node.address(), services, arguments.instances).await?;
    let mut client = DnsLoadClient::new(dns_port, server.pid(), services, Some(arguments.instances))?;
    wait_until_ready(&mut client).await?;
    let first = client.measure(services, 32)?;
    let title = format!("{services} services");
    let first_us = cpu_us_per_query(&first, 0.0);
    print_line(&format!(
        "{title}: the first query for each service costs {first_us:.2} µs of CPU"
    ))?;
    Ok(MeasuredServer {
        title,
        client,
        idle: 0.0,
        _clients: clients,
        server,
        _scratch: scratch,
    })
}

async fn wait_until_ready(requester: &mut DnsLoadClient) -> anyhow::Result<()> {
    let deadline = Instant::now() + START_TIMEOUT;
    loop {
        match requester.measure(1, 1) {
            Err(_) if Instant::now() < deadline => sleep(Duration::from_millis(100)).await,
            result => return result.map(drop),
        }
    }
}

/// Measures the servers alternately, and compares each with the echo server in the same round, so that load spikes
/// affect both.
fn compare(sides: &mut [MeasuredServer], arguments: &DnsArguments, burst: usize) -> anyhow::Result<()> {
    let mut costs_us = vec![Vec::new(); sides.len()];
    let mut latencies_us = vec![Histogram::<u64>::new(3)?; sides.len()];
    for _ in 0..arguments.turns {
        for (number, side) in sides.iter_mut().enumerate() {
            let turn = side.client.measure(arguments.questions, burst);
            let turn =
                turn.with_context(|| format!("{}; server output:\n{}", side.title, side.server.output()))?;
            costs_us[number].push(cpu_us_per_query(&turn, side.idle));
            latencies_us[number].add(turn.latency_us)?;
        }
    }
    for ((side, own), latency_us) in sides.iter().zip(&costs_us).zip(&latencies_us) {
        let ratios = own.iter().zip(&costs_us[0]).map(|(own, echo)| own / echo);
        print_line(&format!(
            "  {:>16}: {:.2} µs of CPU per query, {:.2} × the echo; a burst takes {} µs, p99 {} µs; idle {:.1} % of \
             a core",
            side.title,
            upper_median(own.clone()),
            upper_median(ratios),
            latency_us.value_at_quantile(0.5),
            latency_us.value_at_quantile(0.99),
            side.idle * 100.0,
        ))?;
    }
    Ok(())
}

/// Returns the CPU time per query, excluding the server's idle usage.
fn cpu_us_per_query(turn: &DnsMeasurement, idle: f64) -> f64 {
    (turn.cpu.as_secs_f64() - idle * turn.elapsed.as_secs_f64()) * 1e6 / turn.queries as f64
}
