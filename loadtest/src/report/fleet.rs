//! Measures the scenarios of [`crate::fleet`], at a tenth of their size and at full size.

use std::net::SocketAddr;

use harness::grpc::wait_for_grpc_ports;
use harness::load::resolve_addresses;

use super::results::{Sample, SectionResults};
use super::servers::{Servers, Topology};
use super::tables::with_thousands_separators;
use super::{ReportOptions, progress};
use crate::compared_servers::RunningServer;
use crate::fleet::config_change;
use crate::fleet::redeployment::{self, RedeploymentPlan, RedeploymentResults};

const INSTANCES_PER_SUBSCRIBER: usize = 10;

pub(super) async fn measure_config_change(
    options: &ReportOptions,
    servers: &mut Servers,
) -> anyhow::Result<SectionResults> {
    let mut results = SectionResults::new(
        options.rounds,
        "A round is one change. The listeners stay connected to one server for all its rounds.",
    );
    for listeners in [options.fleet_listeners.div_ceil(10), options.fleet_listeners] {
        let table = format!("{} listeners", with_thousands_separators(listeners as u64));
        for (_, server) in servers.measurement_order(Topology::SingleNode, 1) {
            let running = servers
                .start_fresh_or_resume(Topology::SingleNode, server)
                .await?;
            let outcome = config_change::run(
                ready_address(running).await?,
                &running.pids(),
                listeners,
                options.rounds as u32,
            )
            .await;
            let changes = results.ok_or_note_failure(server, 0, &table, outcome);
            for (round, change) in changes.into_iter().flatten().enumerate() {
                progress(format!("{server}, {table}: {change:?}"));
                for (label, time) in [
                    ("time until each has read it", change.duration),
                    ("CPU", change.cpu),
                ] {
                    results.record(
                        &table,
                        server,
                        round,
                        (label, "ms", Some(time.as_secs_f64() * 1e3)),
                    );
                }
            }
        }
    }
    Ok(results)
}

/// Runs one round, because each takes minutes.
pub(super) async fn measure_redeployment(
    options: &ReportOptions,
    servers: &mut Servers,
) -> anyhow::Result<SectionResults> {
    let mut results = SectionResults::new(1, "50 instances are replaced per second.");
    for instances in [options.fleet_instances.div_ceil(10), options.fleet_instances] {
        let subscribers = instances.div_ceil(INSTANCES_PER_SUBSCRIBER);
        let table = format!(
            "{} instances, {subscribers} subscribers",
            with_thousands_separators(instances as u64)
        );
        for (round, server) in servers.measurement_order(Topology::SingleNode, 1) {
            let running = servers
                .start_fresh_or_resume(Topology::SingleNode, server)
                .await?;
            let plan = RedeploymentPlan {
                http: ready_address(running).await?,
                pids: running.pids(),
                service: format!("load.fleet.{instances}"),
                instances: instances as u32,
                subscribers,
            };
            let outcome = Box::pin(redeployment::run(&plan)).await;
            let Some(measured) = results.ok_or_note_failure(server, round, &table, outcome) else {
                continue;
            };
            progress(format!("{server}, {table}: {measured:?}"));
            for sample in samples(&measured) {
                results.record(&table, server, round, sample);
            }
            if let Err(error) = measured.outcome {
                results.add_note(server, format!("did not complete the run with {table}: {error}"));
            }
        }
    }
    Ok(results)
}

async fn ready_address(server: &RunningServer) -> anyhow::Result<SocketAddr> {
    let addresses = resolve_addresses(&server.addresses)?;
    wait_for_grpc_ports(&addresses).await?;
    Ok(addresses[0])
}

fn samples(measured: &RedeploymentResults) -> [Sample<'static>; 7] {
    let delivery = measured.outcome.as_ref().ok();
    let millis = |micros: u64| micros as f64 / 1e3;
    [
        ("CPU", "s", Some(measured.cpu.as_secs_f64())),
        (
            "peak memory",
            "MiB",
            Some((measured.peaks.memory_bytes >> 20) as f64),
        ),
        ("peak threads", "", Some(measured.peaks.threads as f64)),
        (
            "time from the last change until every list is correct",
            "ms",
            delivery.map(|delivery| delivery.settled_after.as_secs_f64() * 1e3),
        ),
        (
            "small service: push latency, p50",
            "ms",
            delivery.map(|delivery| millis(delivery.small_service.p50)),
        ),
        (
            "small service: push latency, p99",
            "ms",
            delivery.map(|delivery| millis(delivery.small_service.p99)),
        ),
        (
            "small service: p99 before the redeployment",
            "ms",
            Some(millis(measured.idle_latency.p99)),
        ),
    ]
}
