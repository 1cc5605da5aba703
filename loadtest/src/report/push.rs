//! Measures the latency of pushes on a node without other load.

use super::results::SectionResults;
use super::servers::{Servers, Topology};
use super::tables::with_thousands_separators;
use super::{ReportOptions, progress};
use crate::fanout::{self, FanoutPlan};
use crate::naming;

pub(super) async fn measure(
    options: &ReportOptions,
    servers: &mut Servers,
) -> anyhow::Result<SectionResults> {
    let mut results = SectionResults::new(
        options.rounds,
        &format!("Changes per round: {}.", options.push_changes),
    );
    let table = format!(
        "{} clients",
        with_thousands_separators(options.push_clients as u64)
    );
    for (round, server) in servers.measurement_order(Topology::SingleNode, options.rounds) {
        let running = servers
            .start_fresh_or_resume(Topology::SingleNode, server)
            .await?;
        let plan = FanoutPlan {
            name: server.to_string(),
            addresses: running.addresses.clone(),
            clients: options.push_clients,
            publishes: options.push_changes as u32,
            pids: running.pids(),
        };
        for (event, outcome) in [
            ("config change", fanout::config::run(&plan).await),
            ("instance change", naming::fanout::run(&plan).await),
        ] {
            let Some(measured) = results.ok_or_note_failure(server, round, event, outcome) else {
                continue;
            };
            progress(&measured);
            results.count_errors(server, &format!("missing pushes ({event})"), measured.missing);
            for (quantile, micros) in [
                ("median client", measured.told_us.p50),
                ("last client", measured.last_us.p50),
            ] {
                let millis = (measured.missing == 0).then_some(micros as f64 / 1e3);
                results.record(
                    &table,
                    server,
                    round,
                    (&format!("{event}, {quantile}"), "ms", millis),
                );
            }
        }
    }
    Ok(results)
}
