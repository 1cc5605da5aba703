//! Compares the servers listed in a JSON file. They are measured alternately (A B A B), and the report contains their
//! ratios.
//!
//! On a busy machine only two results are meaningful: the CPU time per operation, and ratios between consecutive
//! measurements. Each round therefore measures every server briefly for each workload. The report has the medians, and
//! the range of the ratios over all rounds.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use harness::child_process::ScratchDir;
use harness::load::results::RunResults;
use harness::load::{LoadPlan, Workload, run};
use serde::{Deserialize, Serialize};

use crate::compared_servers::{RunningServer, ServerSpec};
use crate::statistics::{Summary, median};

/// Settings of a server comparison, loaded from a JSON file.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Comparison {
    /// Number of measurement rounds.
    #[serde(default = "default_rounds")]
    pub rounds: usize,
    /// Duration of a measurement, in seconds.
    #[serde(default = "default_seconds")]
    pub seconds: f64,
    /// Duration of the load before each measurement, in seconds.
    #[serde(default = "default_warm_up")]
    pub warm_up_seconds: f64,
    /// Connection counts, each measured separately.
    #[serde(default = "default_connections")]
    pub connections: Vec<usize>,
    /// Workloads, each measured separately.
    #[serde(default = "default_workloads")]
    pub work: Vec<Workload>,
    /// Content size in bytes.
    #[serde(default = "default_size")]
    pub size: usize,
    /// Number of different configs.
    #[serde(default = "default_keys")]
    pub keys: u32,
    /// The servers to compare. Ratios are relative to the first one.
    pub peers: Vec<ServerSpec>,
}

fn default_rounds() -> usize {
    5
}
fn default_seconds() -> f64 {
    4.0
}
fn default_warm_up() -> f64 {
    1.0
}
fn default_connections() -> Vec<usize> {
    vec![32]
}
fn default_workloads() -> Vec<Workload> {
    vec![Workload::Write, Workload::Read]
}
fn default_size() -> usize {
    1024
}
fn default_keys() -> u32 {
    1000
}
/// Results of a comparison.
#[derive(Debug, Serialize)]
pub struct Report {
    /// All runs in the order in which they took place.
    pub runs: Vec<RunResults>,
    /// One row for each combination of workload, number of connections and server.
    pub rows: Vec<ComparisonRow>,
}

/// Median results of one server over all rounds.
#[derive(Debug, Serialize)]
pub struct ComparisonRow {
    /// Name of the compared server.
    pub name: String,
    /// Name of the workload.
    pub work: &'static str,
    /// Number of connections.
    pub connections: usize,
    /// Median number of correct responses per second.
    pub per_second: f64,
    /// Median CPU time of the server per operation, in µs, for all processes of that server.
    pub cpu_us_per_op: f64,
    /// Ratio of the CPU time per operation to that of the first server in the same round: lowest, median and
    /// highest. Below 1 is better.
    pub cpu_ratio: [f64; 3],
    /// Number of wrong responses, rejected or unanswered requests, and lost writes in all rounds.
    pub errors: u64,
}

impl Comparison {
    /// Reads the description of a comparison from a JSON file.
    pub fn load(path: &Path) -> anyhow::Result<Self> {
        let text =
            std::fs::read_to_string(path).with_context(|| format!("failed to read {}", path.display()))?;
        let comparison: Self =
            serde_json::from_str(&text).with_context(|| format!("failed to parse {}", path.display()))?;
        anyhow::ensure!(
            !comparison.peers.is_empty(),
            "{} defines no peers",
            path.display()
        );
        anyhow::ensure!(
            comparison.rounds > 0,
            "{}: rounds must be at least 1",
            path.display()
        );
        Ok(comparison)
    }

    /// Keeps only the named servers, or all if `names` is empty. Fails if a name does not exist.
    pub fn retain_servers(&mut self, names: &[String]) -> anyhow::Result<()> {
        for name in names {
            anyhow::ensure!(
                self.peers.iter().any(|peer| peer.name == *name),
                "unknown peer {name:?}; available peers: {:?}",
                self.peers.iter().map(|peer| &peer.name).collect::<Vec<_>>()
            );
        }
        self.peers
            .retain(|peer| names.is_empty() || names.contains(&peer.name));
        Ok(())
    }

    /// Starts the servers, measures them alternately, and returns the report. `tell` receives a progress line
    /// after each run.
    pub async fn run(&self, scratch: &ScratchDir, mut tell: impl FnMut(&str)) -> anyhow::Result<Report> {
        let mut running = Vec::new();
        for (number, peer) in self.peers.iter().enumerate() {
            let started =
                RunningServer::start(peer, &scratch.path().join(format!("peer{}", number + 1))).await;
            running.push(started.with_context(|| format!("failed to start {}", peer.name))?);
            tell(&format!("{} is ready and serves acknowledged writes", peer.name));
        }
        let mut runs = Vec::new();
        for round in 0..self.rounds {
            for work in &self.work {
                for connections in &self.connections {
                    for peer in &mut running {
                        let figures = run(self.build_plan(peer, *work, *connections, round)).await?;
                        tell(&figures.summary_line());
                        runs.push(figures);
                        peer.check_alive()?;
                    }
                }
            }
        }
        let rows = self.build_rows(&runs);
        Ok(Report { runs, rows })
    }

    fn build_plan(
        &self,
        running: &RunningServer,
        workload: Workload,
        connections: usize,
        round: usize,
    ) -> LoadPlan {
        LoadPlan {
            name: running.peer.name.clone(),
            addresses: running.addresses.clone(),
            workload,
            connections,
            duration: Duration::from_secs_f64(self.seconds),
            warm_up: Duration::from_secs_f64(self.warm_up_seconds),
            size: self.size,
            keys: self.keys,
            rate: None,
            check: running.peer.check,
            seed: round as u64 + 1,
            pids: running.pids(),
            sync_metric: running.peer.sync_metric.clone(),
            tokens: Vec::new(),
        }
    }

    fn build_rows(&self, runs: &[RunResults]) -> Vec<ComparisonRow> {
        let mut rows = Vec::new();
        let mut groups: BTreeMap<(&'static str, usize), BTreeMap<&str, Vec<&RunResults>>> = BTreeMap::new();
        for figures in runs {
            let group = groups.entry((figures.work, figures.connections)).or_default();
            group.entry(&figures.name).or_default().push(figures);
        }
        for ((work, connections), of_peers) in &groups {
            let first = self
                .peers
                .first()
                .and_then(|peer| of_peers.get(peer.name.as_str()));
            for peer in &self.peers {
                let Some(mine) = of_peers.get(peer.name.as_str()) else {
                    continue;
                };
                let cpu = |figures: &&RunResults| figures.server_cpu_us_per_op.unwrap_or(0.0);
                let ratios = mine
                    .iter()
                    .zip(first.into_iter().flatten())
                    .map(|(mine, first)| cpu(mine) / cpu(first));
                let ratios = Summary::from_values(ratios.filter(|ratio| ratio.is_finite()));
                rows.push(ComparisonRow {
                    name: peer.name.clone(),
                    work,
                    connections: *connections,
                    per_second: median(mine.iter().map(|figures| figures.per_second)).unwrap_or(0.0),
                    cpu_us_per_op: median(mine.iter().map(cpu)).unwrap_or(0.0),
                    cpu_ratio: ratios.map_or([0.0; 3], |ratios| [ratios.min, ratios.median, ratios.max]),
                    errors: mine.iter().map(|figures| figures.errors.total()).sum(),
                });
            }
        }
        rows
    }
}

impl Report {
    /// Renders the rows as a Markdown table.
    #[must_use]
    pub fn markdown_table(&self) -> String {
        let mut out = Vec::new();
        let _ = writeln!(
            out,
            "| work | conns | peer | op/s | server CPU µs/op | CPU ratio to the first (low, median, high) | errors |"
        );
        let _ = writeln!(out, "|---|---|---|---|---|---|---|");
        for row in &self.rows {
            let [low, middle, high] = row.cpu_ratio;
            let _ = writeln!(
                out,
                "| {} | {} | {} | {:.0} | {:.1} | {low:.2}, **{middle:.2}**, {high:.2} | {} |",
                row.work, row.connections, row.name, row.per_second, row.cpu_us_per_op, row.errors
            );
        }
        String::from_utf8_lossy(&out).into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_field_is_rejected() {
        let wrong = r#"{"peers": [], "round": 3}"#;
        assert!(serde_json::from_str::<Comparison>(wrong).is_err());
    }
}
