//! Measures the CPU time and rate of each operation.

use std::time::Duration;

use harness::load::{LoadPlan, Workload, run};
use harness::procfs::wait_until_idle;

use super::results::{SectionResults, Server};
use super::servers::{Servers, Topology};
use super::tables::with_thousands_separators;
use super::{ReportOptions, progress};
use crate::compared_servers::RunningServer;
use crate::statistics::is_steady;

pub(super) const HTTP_PUBLISH_LABEL: &str = "publish over HTTP";
pub(super) const HTTP_READ_LABEL: &str = "read over HTTP";
pub(super) const HTTP_REGISTER_LABEL: &str = "register over HTTP";

/// The measured operations. Registrations come last, because servers keep removing empty services in the background
/// long afterwards.
const OPERATIONS: [(Workload, &str); 10] = [
    (Workload::Write, HTTP_PUBLISH_LABEL),
    (Workload::GrpcWrite, "publish over gRPC"),
    (Workload::Read, HTTP_READ_LABEL),
    (Workload::GrpcRead, "read over gRPC"),
    (Workload::Beat, "heartbeat over HTTP"),
    (Workload::GrpcBeat, "health check over gRPC"),
    (Workload::Query, "list instances over HTTP"),
    (Workload::GrpcQuery, "list instances over gRPC"),
    (Workload::Register, HTTP_REGISTER_LABEL),
    (Workload::GrpcRegister, "register over gRPC"),
];

/// Duration of one rate sample during the warm-up of Nacos.
const WARM_UP_SAMPLE_DURATION: Duration = Duration::from_secs(2);

/// CPU time is counted in ticks of 10 ms, so a light load must run longer.
const FIXED_RATE_DURATION_FACTOR: u32 = 2;

/// Maximum time to wait for a server's background work to finish between two measurements.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) async fn measure(
    options: &ReportOptions,
    servers: &mut Servers,
    topology: Topology,
) -> anyhow::Result<SectionResults> {
    let parameters = format!("Each measurement takes {} s.", options.seconds.as_secs_f64());
    let mut results = SectionResults::new(options.rounds, &parameters);
    let is_measured = |(work, _): &(Workload, &str)| {
        topology != Topology::Cluster || *work == Workload::Write || work.is_register()
    };
    for (work, label) in OPERATIONS.into_iter().filter(is_measured) {
        if servers.is_configured(topology, Server::Nacos) {
            let nacos = servers.start_or_resume(topology, Server::Nacos).await?;
            if !warm_up(nacos, work, options.warm_up_max).await {
                let limit = options.warm_up_max.as_secs_f64();
                results.add_note(
                    Server::Nacos,
                    format!("did not reach a steady rate within {limit} s ({label})"),
                );
            }
        }
        for (round, server) in servers.measurement_order_with_logins(topology, options.rounds) {
            let running = servers.start_or_resume(topology, server).await?;
            let outcome = run(load_plan(running, work, options.seconds, round)).await;
            let outcome = outcome.and_then(|measured| {
                anyhow::ensure!(
                    measured.operations > 0,
                    "no request succeeded: {:?}",
                    measured.errors
                );
                Ok(measured)
            });
            let Some(measured) = results.ok_or_note_failure(server, round, label, outcome) else {
                continue;
            };
            progress(measured.summary_line());
            results.count_errors(
                server,
                &format!("failed requests ({label})"),
                measured.errors.total(),
            );
            results.record(
                "CPU per operation",
                server,
                round,
                (label, "µs", measured.server_cpu_us_per_op),
            );
            if topology != Topology::Production {
                let sample = (label, "", Some(measured.per_second));
                results.record("Operations per second", server, round, sample);
            }
            if work.is_write() || work.is_register() {
                wait_until_idle(&running.pids(), CLEANUP_TIMEOUT).await?;
            }
        }
        if topology == Topology::SingleNode {
            measure_at_fixed_rate(options, servers, &mut results, work, label).await?;
        }
    }
    if topology == Topology::Production {
        results.make_relative("CPU per operation, relative to default settings");
    }
    Ok(results)
}

/// Measures the CPU time of the main operations at a rate that every server sustains.
async fn measure_at_fixed_rate(
    options: &ReportOptions,
    servers: &mut Servers,
    results: &mut SectionResults,
    work: Workload,
    label: &str,
) -> anyhow::Result<()> {
    let rate = match work {
        Workload::Write => 200,
        Workload::Read | Workload::Register => 2_000,
        _ => return Ok(()),
    };
    let label = format!("{label}, {} per second", with_thousands_separators(rate));
    for (round, server) in servers.measurement_order_with_logins(Topology::SingleNode, options.rounds) {
        let running = servers.start_or_resume(Topology::SingleNode, server).await?;
        let plan = LoadPlan {
            rate: Some(rate as f64),
            keys: 100,
            ..load_plan(
                running,
                work,
                options.seconds * FIXED_RATE_DURATION_FACTOR,
                options.rounds + round,
            )
        };
        let outcome = run(plan).await;
        if let Some(measured) = results.ok_or_note_failure(server, round, &label, outcome) {
            progress(measured.summary_line());
            results.count_errors(
                server,
                &format!("failed requests ({label})"),
                measured.errors.total(),
            );
            results.record(
                "CPU per operation at a fixed rate",
                server,
                round,
                (&label, "µs", measured.server_cpu_us_per_op),
            );
        }
    }
    Ok(())
}

/// Runs a workload until its throughput is steady. Returns false if that takes longer than `limit`.
async fn warm_up(server: &RunningServer, work: Workload, limit: Duration) -> bool {
    let mut rates = Vec::new();
    for sample in 0..limit.div_duration_f64(WARM_UP_SAMPLE_DURATION).ceil() as u64 {
        let plan = LoadPlan {
            // Use few keys: each sample first creates its configs, which is slow on Nacos.
            keys: 100,
            seed: u64::from(u32::MAX) - sample,
            warm_up: Duration::ZERO,
            ..load_plan(server, work, WARM_UP_SAMPLE_DURATION, 0)
        };
        match run(plan).await {
            Ok(measured) => rates.push(measured.per_second),
            Err(error) => progress(format!("warm-up failed: {error:#}")),
        }
        if is_steady(&rates) {
            break;
        }
    }
    progress(format!(
        "{} warm-up, {}: {rates:.0?} per second",
        server.peer.name,
        work.name()
    ));
    is_steady(&rates)
}

pub(super) fn load_plan(
    server: &RunningServer,
    workload: Workload,
    duration: Duration,
    round: usize,
) -> LoadPlan {
    LoadPlan {
        name: server.peer.name.clone(),
        addresses: server.addresses.clone(),
        workload,
        connections: 32,
        duration,
        warm_up: duration / 5,
        size: 1_024,
        keys: 1_000,
        rate: None,
        check: server.peer.check,
        // Use a different seed for each measurement, so that no publish repeats the stored content.
        seed: (round * OPERATIONS.len()) as u64 + workload as u64,
        pids: server.pids(),
        sync_metric: server.peer.sync_metric.clone(),
        tokens: server.tokens.clone(),
    }
}
