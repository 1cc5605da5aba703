//! Measures the application workload of [`crate::app_simulation`].

use super::results::{Sample, SectionResults, Server};
use super::servers::{Servers, Topology};
use super::tables::with_thousands_separators;
use super::{ReportOptions, progress};
use crate::app_simulation::{self, PhaseResults, SimulationPlan, SimulationResults};
use crate::compared_servers::RunningServer;

pub(super) const STARTUP_TIME_LABEL: &str = "startup: time until every list is correct";
pub(super) const IDLE_MEMORY_LABEL: &str = "idle: memory";

/// The warm-up run for Nacos uses the number of applications divided by this value.
const WARM_UP_APP_COUNT_DIVISOR: usize = 5;

pub(super) async fn measure(
    options: &ReportOptions,
    servers: &mut Servers,
    topology: Topology,
) -> anyhow::Result<SectionResults> {
    let mut results = SectionResults::new(options.rounds, &describe_parameters(options, topology));
    if servers.is_configured(topology, Server::Nacos) {
        let nacos = servers.start_fresh_or_resume(topology, Server::Nacos).await?;
        run(
            options,
            nacos,
            options.applications.div_ceil(WARM_UP_APP_COUNT_DIVISOR),
        )
        .await?;
    }
    let (sizes, mut skipped) = match topology {
        Topology::SingleNode | Topology::Production => (vec![options.applications], vec![]),
        Topology::Cluster => (options.cluster_applications.clone(), vec![Server::RNacos]),
    };
    for size in sizes {
        let table = format!("{} applications", with_thousands_separators(size as u64));
        for (round, server) in servers.measurement_order_with_logins(topology, options.rounds) {
            if skipped.contains(&server) {
                continue;
            }
            let outcome = run(
                options,
                servers.start_fresh_or_resume(topology, server).await?,
                size,
            )
            .await;
            let Some(SimulationResults { phases, .. }) =
                results.ok_or_note_failure(server, round, &table, outcome)
            else {
                continue;
            };
            for sample in phases.iter().flat_map(phase_samples) {
                results.record(&table, server, round, sample);
            }
            let total = |count: fn(&PhaseResults) -> u64| phases.iter().map(count).sum();
            results.count_errors(server, "rejected requests", total(|phase| phase.refusals));
            results.count_errors(server, "incomplete lists", total(|phase| phase.short_lists));
            if phases.iter().any(|phase| phase.right_after_s.is_none()) {
                let note = format!(
                    "still had stale lists at the timeout in round {}, and ran no more rounds",
                    round + 1
                );
                results.add_note(server, note);
                skipped.push(server);
            }
        }
    }
    Ok(results)
}

fn describe_parameters(options: &ReportOptions, topology: Topology) -> String {
    let [phase, connect, change, loss] = [
        options.phase_seconds,
        options.connect_timeout,
        options.change_timeout,
        options.after_loss,
    ]
    .map(|duration| duration.as_secs_f64());
    let limits = match topology {
        Topology::SingleNode | Topology::Production => {
            format!("The timeout is {connect} s for startup, and {change} s after the last update.")
        }
        Topology::Cluster => {
            format!("Node loss is measured until every list is correct, and for at least {loss} s.")
        }
    };
    format!("The idle and update phases take {phase} s each. {limits}")
}

async fn run(
    options: &ReportOptions,
    server: &mut RunningServer,
    applications: usize,
) -> anyhow::Result<SimulationResults> {
    let plan = SimulationPlan {
        name: server.peer.name.clone(),
        addresses: server.addresses.clone(),
        pids: server.pids(),
        tokens: server.tokens.clone(),
        applications,
        phase: options.phase_seconds,
        changes_per_second: 50.0,
        after_loss: options.after_loss,
        skipped: Vec::new(),
        connect_timeout: options.connect_timeout,
        change_timeout: options.change_timeout,
    };
    let measured = Box::pin(app_simulation::run(&plan, Some(|node| server.kill(node)))).await?;
    progress(&measured);
    Ok(measured)
}

/// Returns the samples of a phase. If the phase timed out, its values are incomplete, so all are reported as timeouts.
fn phase_samples(phase: &PhaseResults) -> Vec<Sample<'static>> {
    let value = |value: f64| phase.right_after_s.map(|_| value);
    let (cpu, pushed) = (value(phase.cpu_s), value(phase.pushed_lists as f64));
    let update_samples = |[cpu_label, p50_label, p99_label]: [&'static str; 3]| {
        vec![
            (cpu_label, "s", cpu),
            (p50_label, "ms", value(phase.delay_us.p50 as f64 / 1e3)),
            (p99_label, "ms", value(phase.delay_us.p99 as f64 / 1e3)),
        ]
    };
    match phase.name {
        app_simulation::APPLICATION_START_PHASE => vec![
            (STARTUP_TIME_LABEL, "s", phase.right_after_s),
            ("startup: CPU", "s", cpu),
            ("startup: pushed lists", "", pushed),
        ],
        app_simulation::IDLE_PHASE => vec![
            ("idle: CPU", "s", cpu),
            (IDLE_MEMORY_LABEL, "MiB", value(phase.rss_mib)),
        ],
        app_simulation::CHANGE_PHASE => update_samples([
            "updates: CPU",
            "updates: push latency, p50",
            "updates: push latency, p99",
        ]),
        app_simulation::SLOW_CHANGE_PHASE => update_samples([
            "slow updates: CPU",
            "slow updates: push latency, p50",
            "slow updates: push latency, p99",
        ]),
        _ => vec![
            (
                "node loss: time until every list is correct",
                "s",
                phase.right_after_s,
            ),
            ("node loss: CPU", "s", cpu),
            ("node loss: pushed lists", "", pushed),
        ],
    }
}
