//! Measures publishes on one node and on three, with the same CPU limit for each node.

use std::time::Duration;

use harness::child_process::ScratchDir;
use harness::load::Workload;

use super::ReportOptions;
use super::results::{SectionResults, Server};
use crate::cluster::{ClusterPlan, compare};

pub(super) const RATE_LABELS: [&str; 2] = [
    "publishes per second, one node",
    "publishes per second, three nodes",
];
const LATENCY_LABELS: [&str; 2] = ["latency, p50, one node", "latency, p50, three nodes"];

/// The column that the READMEs quote.
pub(super) const README_COLUMN: &str = "32 clients";

pub(super) async fn measure(options: &ReportOptions) -> anyhow::Result<SectionResults> {
    let plan = ClusterPlan {
        servers: vec![options.server.clone()],
        nodes: 3,
        cpu_quota: Some(options.share),
        rounds: options.rounds,
        duration: options.seconds * 2,
        delay: Duration::ZERO,
        clients: vec![1, 32, 256],
        workload: Workload::Write,
    };
    let (share, seconds) = (options.share, plan.duration.as_secs_f64());
    let parameters = format!("Each node may use {share} cores. Each measurement takes {seconds} s.");
    let mut results = SectionResults::new(options.rounds, &parameters);
    let scratch = ScratchDir::new(None, "loadtest-report")?;
    for compared in compare(&plan, scratch.path()).await? {
        let column = match compared.clients {
            1 => "1 client".to_owned(),
            clients => format!("{clients} clients"),
        };
        for (round, (one, three)) in compared.one.iter().zip(&compared.cluster).enumerate() {
            for sample in [
                (RATE_LABELS[0], "", Some(one.per_second)),
                (RATE_LABELS[1], "", Some(three.per_second)),
                (LATENCY_LABELS[0], "ms", Some(one.p50_ms)),
                (LATENCY_LABELS[1], "ms", Some(three.p50_ms)),
            ] {
                results.record(&column, Server::Rnacos, round, sample);
            }
            results.count_errors(Server::Rnacos, "failed requests", one.errors + three.errors);
        }
    }
    Ok(results)
}
