//! Measures how the costs of writes, list pages and memory grow with the number of configs.
//!
//! The costs should not rise between 100,000 and a million configs. A node is filled in steps, and receives the same
//! requests after each step. The metric is the CPU time of the server, since wall-clock time is unreliable on a busy
//! machine. Each value is the minimum of several samples, because background load can only increase them.

use std::cell::RefCell;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use serde::Serialize;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use crate::content::{ContentGenerator, SeededRng};
use crate::http::{Connection, encode, write_request};
use crate::procfs;
use crate::run::{CONFIGS_PATH, GROUP, Plan, REQUEST_TIMEOUT, data_id, resolve};
use crate::stored::publish;

/// Maximum growth of a cost between the first step and the last ones. Smaller changes are noise.
pub const GROWTH_MAX: f64 = 1.3;

/// Maximum growth of the cost of a config history query. These queries read from disk and search every sorted run, and
/// the number of runs grows.
pub const HISTORY_GROWTH_MAX: f64 = 2.0;

/// Number of configs that are overwritten for a measurement.
const OVERWRITTEN_CONFIGS: usize = 10_000;

/// Number of extra configs that the readiness probe has published.
const PROBE_CONFIGS: u32 = 1;

/// Number of entries on a page.
const PAGE_SIZE: u32 = 100;

/// A measurement ends when the server has used this much CPU time (twenty kernel clock ticks), or after this number of
/// requests.
const SAMPLE_CPU_TIME: Duration = Duration::from_millis(200);
const REQUESTS_MAX: u32 = 10_000;

/// Number of concurrent connections, and of requests per connection between two CPU time samples. For a single request,
/// waking idle cores costs up to four times as much as the response.
const CONCURRENCY: u32 = 16;
const REQUESTS_PER_BATCH: u32 = 8;

/// Number of samples for a write and for a read; the minimum is used. The reads are interleaved, so that a few busy
/// seconds do not spoil all samples of one read.
const WRITE_SAMPLES: u32 = 3;
const READ_SAMPLES: u32 = 3;

/// Path of a config's history on every Nacos-compatible server.
const HISTORY_PATH: &str = "/nacos/v1/cs/history";

/// Maximum time to wait after a step for the server to finish its compactions, which must not affect the measurements.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);

/// A server that is filled in steps.
#[derive(Debug)]
pub struct GrowingServer {
    /// Name in the report.
    pub name: String,
    /// Load parameters, with one address and one process. `keys` is the final number of configs.
    pub plan: Plan,
    /// Resident memory of the empty server.
    empty_bytes: u64,
    contents: ContentGenerator,
    address: SocketAddr,
    filled: u32,
}

/// Selects a subset of the configs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ConfigSubset {
    Overwritten,
    Untouched,
}

/// Costs with a certain number of configs. CPU times are in µs.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Step {
    /// Name of the server.
    pub name: String,
    /// Number of configs.
    pub configs: u32,
    /// CPU time to create a config, including compactions.
    pub insert_us: f64,
    /// CPU time to overwrite a config.
    pub update_us: f64,
    /// CPU time of the first page of all configs.
    pub first_page_us: f64,
    /// CPU time of a page in the middle.
    pub middle_page_us: f64,
    /// CPU time of a search for a Data ID in one group.
    pub exact_us: f64,
    /// CPU time of a search for a Data ID in all groups.
    pub data_id_us: f64,
    /// CPU time of a request for a config's history.
    pub history_us: f64,
    /// Resident memory per config, without that of the empty server.
    pub bytes_per_config: f64,
}

impl Step {
    /// The values that must not grow, by name.
    fn costs(&self) -> [(&'static str, f64); 8] {
        [
            ("insert", self.insert_us),
            ("update", self.update_us),
            ("first page", self.first_page_us),
            ("middle page", self.middle_page_us),
            ("exact search", self.exact_us),
            ("search by Data ID", self.data_id_us),
            ("history", self.history_us),
            ("memory", self.bytes_per_config),
        ]
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>9} configs", self.configs)?;
        for (name, cost) in self.costs() {
            write!(f, ", {name} {cost:.0}")?;
        }
        write!(f, "  ({})", self.name)
    }
}

/// Describes each cost that grew more than [`GROWTH_MAX`] allows. The median of the last three steps is
/// compared with the first step.
#[must_use]
pub fn excessive_growth(steps: &[Step]) -> Vec<String> {
    let Some(first) = steps.first() else {
        return Vec::new();
    };
    let last = &steps[steps.len().saturating_sub(3).max(1).min(steps.len())..];
    let mut found = Vec::new();
    for (place, (name, before)) in first.costs().into_iter().enumerate() {
        let mut after: Vec<f64> = last.iter().map(|step| step.costs()[place].1).collect();
        after.sort_by(f64::total_cmp);
        let Some(after) = after.get(after.len() / 2) else {
            continue;
        };
        let growth_max = match name {
            "history" => HISTORY_GROWTH_MAX,
            _ => GROWTH_MAX,
        };
        if *after > before * growth_max {
            found.push(format!(
                "{name}: {after:.0} instead of {before:.0}, {:.1} times",
                after / before
            ));
        }
    }
    found
}

impl GrowingServer {
    /// Starts tracking an empty server, and records its baseline memory usage.
    pub fn new(plan: Plan) -> anyhow::Result<Self> {
        let address = *resolve(&plan.addresses)?
            .first()
            .context("no address specified")?;
        Ok(Self {
            name: plan.name.clone(),
            empty_bytes: procfs::usage(&plan.pids)?.rss_bytes,
            contents: ContentGenerator::new(plan.seed, plan.size),
            address,
            filled: 0,
            plan,
        })
    }

    /// Fills the server up to this number of configs, and measures all costs.
    pub async fn grow(&mut self, configs: u32) -> anyhow::Result<Step> {
        let new: Vec<u32> = (self.filled..configs).collect();
        let insert_us = self.write(&new, 0).await?;
        self.filled = configs;
        Ok(Step {
            insert_us,
            ..self.measure().await?
        })
    }

    /// Switches to another server process that has the same configs.
    pub fn switch_server(&mut self, name: String, address: SocketAddr, pid: u32) {
        (self.name, self.address) = (name, address);
        (self.plan.addresses, self.plan.pids) = (vec![address.to_string()], vec![pid]);
    }

    /// Measures all costs except the insert cost.
    pub async fn measure(&self) -> anyhow::Result<Step> {
        let configs = self.filled;
        self.settle().await?;
        let rss_bytes = procfs::usage(&self.plan.pids)?.rss_bytes;
        let dice = RefCell::new(SeededRng::new(u64::from(configs)));
        let mut update_us = f64::INFINITY;
        for version in 1..=WRITE_SAMPLES {
            let keys: Vec<u32> = (0..OVERWRITTEN_CONFIGS)
                .map(|_| self.random_key(&dice, ConfigSubset::Overwritten))
                .collect();
            update_us = self.write(&keys, version).await?.min(update_us);
        }
        self.settle().await?;
        let total = configs + PROBE_CONFIGS;
        let any = || [String::new(), String::new()];
        let one = || data_id(&self.plan, self.random_key(&dice, ConfigSubset::Overwritten));
        let mut lowest = [f64::INFINITY; 5];
        for _ in 0..READ_SAMPLES {
            let read = [
                self.page(any, 1, total).await?,
                self.page(any, total / PAGE_SIZE / 2, total).await?,
                self.page(|| [one(), GROUP.to_owned()], 1, 1).await?,
                self.page(|| [one(), String::new()], 1, 1).await?,
                self.history(&dice).await?,
            ];
            lowest = std::array::from_fn(|at| lowest[at].min(read[at]));
        }
        let [first_page_us, middle_page_us, exact_us, data_id_us, history_us] = lowest;
        Ok(Step {
            name: self.name.clone(),
            configs,
            insert_us: 0.0,
            update_us,
            first_page_us,
            middle_page_us,
            exact_us,
            data_id_us,
            history_us,
            bytes_per_config: f64::from(u32::try_from(
                rss_bytes.saturating_sub(self.empty_bytes) / u64::from(configs.max(1)),
            )?),
        })
    }

    /// Picks a random key from a subset. Odd keys are overwritten repeatedly; even keys are written once.
    fn random_key(&self, dice: &RefCell<SeededRng>, half: ConfigSubset) -> u32 {
        let pairs = (self.filled / 2).max(1);
        let pair = dice.borrow_mut().next_in_range(0, u64::from(pairs));
        u32::try_from(pair * 2).unwrap_or(0) + u32::from(half == ConfigSubset::Overwritten)
    }

    /// CPU time of the server per write.
    async fn write(&self, keys: &[u32], version: u32) -> anyhow::Result<f64> {
        let before = procfs::usage(&self.plan.pids)?;
        publish(&self.plan, &[self.address], &self.contents, keys, version).await?;
        let cpu = procfs::usage(&self.plan.pids)?.since(before).cpu;
        Ok(cpu.as_secs_f64() * 1e6 / f64::from(u32::try_from(keys.len())?.max(1)))
    }

    /// CPU time of the server for a page of configs. The response must report this total count.
    async fn page(&self, name: impl Fn() -> [String; 2], number: u32, total: u32) -> anyhow::Result<f64> {
        let (number, size) = (number.max(1).to_string(), PAGE_SIZE.to_string());
        let target = || {
            let [data_id, group] = name();
            let query = encode(&[
                ("search", "accurate"),
                ("dataId", &data_id),
                ("group", &group),
                ("pageNo", &number),
                ("pageSize", &size),
            ]);
            format!("{CONFIGS_PATH}?{query}")
        };
        self.measure_query(target, total).await
    }

    /// CPU time of the server for the history of a config that was written once.
    async fn history(&self, dice: &RefCell<SeededRng>) -> anyhow::Result<f64> {
        let target = || {
            let data_id = data_id(&self.plan, self.random_key(dice, ConfigSubset::Untouched));
            let query = encode(&[("search", "accurate"), ("dataId", &data_id), ("group", GROUP)]);
            format!("{HISTORY_PATH}?{query}")
        };
        self.measure_query(target, 1).await
    }

    /// CPU time of the server for a page of a list with this total length.
    async fn measure_query(&self, target: impl Fn() -> String, total: u32) -> anyhow::Result<f64> {
        let open = std::iter::repeat_with(|| Connection::open(self.address)).take(CONCURRENCY as usize);
        let mut connections = try_join_all(open).await?;
        let before = procfs::usage(&self.plan.pids)?;
        let (mut cpu, mut asked) = (Duration::ZERO, 0);
        while cpu < SAMPLE_CPU_TIME && asked < REQUESTS_MAX {
            try_join_all(
                connections
                    .iter_mut()
                    .map(|one| self.query_on(one, &target, total)),
            )
            .await?;
            asked += CONCURRENCY * REQUESTS_PER_BATCH;
            cpu = procfs::usage(&self.plan.pids)?.since(before).cpu;
        }
        Ok(cpu.as_secs_f64() * 1e6 / f64::from(asked))
    }

    async fn query_on(
        &self,
        connection: &mut Connection,
        target: &impl Fn() -> String,
        total: u32,
    ) -> anyhow::Result<()> {
        let mut request = Vec::new();
        for _ in 0..REQUESTS_PER_BATCH {
            let target = target();
            write_request(&mut request, "GET", &self.plan.addresses[0], &target);
            let answer = timeout(REQUEST_TIMEOUT, connection.exchange(&request)).await??;
            let found: Value = serde_json::from_slice(answer.body)
                .with_context(|| format!("{target}: {} {}", answer.status, answer.text()))?;
            let items = found["pageItems"].as_array().map_or(0, Vec::len);
            anyhow::ensure!(
                found["totalCount"] == total && items == total.min(PAGE_SIZE) as usize,
                "{target}: got {items} items with a total count of {}, expected a total count of {total}",
                found["totalCount"]
            );
        }
        Ok(())
    }

    /// Waits until the server is idle.
    async fn settle(&self) -> anyhow::Result<()> {
        let until = Instant::now() + SETTLE_TIMEOUT;
        while Instant::now() < until {
            let before = procfs::usage(&self.plan.pids)?;
            sleep(Duration::from_millis(500)).await;
            if procfs::usage(&self.plan.pids)?.since(before).cpu <= Duration::from_millis(10) {
                break;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_is_reported_and_noise_is_ignored() {
        let step = |update_us, bytes_per_config| Step {
            insert_us: 50.0,
            update_us,
            bytes_per_config,
            ..Step::default()
        };
        let steps = [
            step(60.0, 400.0),
            step(70.0, 400.0),
            step(75.0, 410.0),
            step(300.0, 420.0),
        ];
        assert_eq!(excessive_growth(&steps), [""; 0], "one of three is a disturbance");
        let steps = [
            step(60.0, 400.0),
            step(200.0, 400.0),
            step(75.0, 410.0),
            step(300.0, 420.0),
        ];
        assert_eq!(excessive_growth(&steps), ["update: 200 instead of 60, 3.3 times"]);
        assert_eq!(excessive_growth(&[]), [""; 0]);
        assert_eq!(excessive_growth(&steps[..1]), [""; 0]);
    }
}
