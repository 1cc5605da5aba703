//! A node in the growth test, with methods that sample its costs.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use harness::config_generator::{ContentGenerator, SeededRng};
use harness::http::{Connection, encode_form, write_request};
use harness::load::stored_configs::publish;
use harness::load::{CONFIGS_PATH, GROUP, LoadPlan, REQUEST_TIMEOUT, data_id, resolve_addresses};
use harness::procfs;
use serde_json::Value;
use tokio::time::timeout;

/// Number of extra configs that the readiness probe has published.
const PROBE_CONFIGS: u32 = 1;

/// Number of entries on a page.
const PAGE_SIZE: u32 = 100;

/// A query sample ends when the server has used this much CPU time, or after `REQUESTS_MAX` requests.
const SAMPLE_CPU_TIME: Duration = Duration::from_millis(15);
const REQUESTS_PER_SAMPLE_MAX: u32 = 10_000;

/// Number of concurrent connections, and of requests per connection between two CPU time samples. Requests are batched,
/// because waking idle cores costs up to four times as much as serving a single request.
const CONCURRENCY: u32 = 16;
const REQUESTS_PER_BATCH: u32 = 8;

/// Path of a config's history on every Nacos-compatible server.
const HISTORY_PATH: &str = "/nacos/v1/cs/history";

/// Maximum time to wait after a step for the server to finish its compactions, which must not affect the measurements.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);

/// A server whose number of configs grows in steps.
#[derive(Debug)]
pub struct GrowingServer {
    /// Name in the report.
    pub name: String,
    /// Load parameters, with one address and one process. `keys` is the final number of configs.
    pub plan: LoadPlan,
    /// Resident memory of the empty server.
    empty_bytes: u64,
    contents: ContentGenerator,
    address: SocketAddr,
    pub(super) filled: u32,
    /// Content version used by the latest config updates.
    version: u32,
    rng: RefCell<SeededRng>,
}

/// Selects either the configs that are overwritten or those that are written only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ConfigSubset {
    Overwritten,
    Untouched,
}

/// A read request whose cost must not grow with the number of configs.
#[derive(Debug, Clone, Copy)]
pub(super) enum Query {
    FirstPage,
    MiddlePage,
    ExactSearch,
    DataIdSearch,
    History,
}

impl GrowingServer {
    /// Starts tracking an empty server, and records its baseline memory usage.
    pub fn new(plan: LoadPlan) -> anyhow::Result<Self> {
        let address = *resolve_addresses(&plan.addresses)?
            .first()
            .context("no address specified")?;
        Ok(Self {
            name: plan.name.clone(),
            empty_bytes: procfs::usage(&plan.pids)?.rss_bytes,
            contents: ContentGenerator::new(plan.seed, plan.size),
            address,
            filled: 0,
            version: 0,
            rng: RefCell::new(SeededRng::new(plan.seed)),
            plan,
        })
    }

    /// Creates this number of additional configs.
    pub async fn insert(&mut self, count: u32) -> anyhow::Result<()> {
        let keys: Vec<u32> = (self.filled..self.filled + count).collect();
        self.filled += count;
        publish(&self.plan, &[self.address], &self.contents, &keys, 0).await
    }

    /// Switches to another server process that has the same configs.
    pub fn switch_server(&mut self, name: String, address: SocketAddr, pid: u32) {
        (self.name, self.address) = (name, address);
        (self.plan.addresses, self.plan.pids) = (vec![address.to_string()], vec![pid]);
    }

    /// Resident memory per config in bytes, excluding that of the empty server.
    pub(super) fn bytes_per_config(&self) -> anyhow::Result<f64> {
        let bytes = procfs::usage(&self.plan.pids)?
            .rss_bytes
            .saturating_sub(self.empty_bytes);
        Ok(bytes as f64 / f64::from(self.filled.max(1)))
    }

    /// Overwrites random configs, and returns the CPU time per write in µs.
    pub(super) async fn sample_update(&mut self, count: u32) -> anyhow::Result<f64> {
        let keys: Vec<u32> = (0..count)
            .map(|_| self.random_key(ConfigSubset::Overwritten))
            .collect();
        self.version += 1;
        let before = self.thread_cpu_time()?;
        publish(&self.plan, &[self.address], &self.contents, &keys, self.version).await?;
        Ok(self.thread_cpu_time()?.saturating_sub(before).as_secs_f64() * 1e6 / f64::from(count))
    }

    /// Returns the CPU time per query in µs.
    pub(super) async fn sample_query(&self, query: Query) -> anyhow::Result<f64> {
        let total = self.filled + PROBE_CONFIGS;
        let any = || [String::new(), String::new()];
        let one = || data_id(&self.plan, self.random_key(ConfigSubset::Overwritten));
        match query {
            Query::FirstPage => self.measure_page_query(any, 1, total).await,
            Query::MiddlePage => self.measure_page_query(any, total / PAGE_SIZE / 2, total).await,
            Query::ExactSearch => self.measure_page_query(|| [one(), GROUP.to_owned()], 1, 1).await,
            Query::DataIdSearch => self.measure_page_query(|| [one(), String::new()], 1, 1).await,
            Query::History => self.measure_history_query().await,
        }
    }

    /// Picks a random key from a subset. Odd keys are overwritten repeatedly; even keys are written once.
    fn random_key(&self, half: ConfigSubset) -> u32 {
        let pairs = (self.filled / 2).max(1);
        let pair = self.rng.borrow_mut().next_in_range(0, u64::from(pairs));
        u32::try_from(pair * 2).unwrap_or(0) + u32::from(half == ConfigSubset::Overwritten)
    }

    /// CPU time of the server's current threads. The process total counts clock ticks, which are too coarse for a
    /// sample. A thread that exits makes one sample wrong, which the median ignores.
    fn thread_cpu_time(&self) -> anyhow::Result<Duration> {
        Ok(procfs::cpu_by_thread_name(self.plan.pids[0])?.values().sum())
    }

    /// Returns the server's CPU time to list one page of configs. The response must report `total` as the total count.
    async fn measure_page_query(
        &self,
        name: impl Fn() -> [String; 2],
        number: u32,
        total: u32,
    ) -> anyhow::Result<f64> {
        let (number, size) = (number.max(1).to_string(), PAGE_SIZE.to_string());
        let target = || {
            let [data_id, group] = name();
            let query = encode_form(&[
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

    /// Returns the server's CPU time to query the history of a config that was written once.
    async fn measure_history_query(&self) -> anyhow::Result<f64> {
        let target = || {
            let data_id = data_id(&self.plan, self.random_key(ConfigSubset::Untouched));
            let query = encode_form(&[("search", "accurate"), ("dataId", &data_id), ("group", GROUP)]);
            format!("{HISTORY_PATH}?{query}")
        };
        self.measure_query(target, 1).await
    }

    /// Returns the server's CPU time to list one page of a result with `total` items.
    async fn measure_query(&self, target: impl Fn() -> String, total: u32) -> anyhow::Result<f64> {
        let open = std::iter::repeat_with(|| Connection::open(self.address)).take(CONCURRENCY as usize);
        let mut connections = try_join_all(open).await?;
        // Warm up the connections first. Accepting them costs the same on both nodes, so including that cost would hide
        // growth.
        try_join_all(
            connections
                .iter_mut()
                .map(|one| self.send_queries(one, &target, total, 1)),
        )
        .await?;
        let before = self.thread_cpu_time()?;
        let (mut cpu, mut asked) = (Duration::ZERO, 0);
        while cpu < SAMPLE_CPU_TIME && asked < REQUESTS_PER_SAMPLE_MAX {
            try_join_all(
                connections
                    .iter_mut()
                    .map(|one| self.send_queries(one, &target, total, REQUESTS_PER_BATCH)),
            )
            .await?;
            asked += CONCURRENCY * REQUESTS_PER_BATCH;
            cpu = self.thread_cpu_time()?.saturating_sub(before);
        }
        Ok(cpu.as_secs_f64() * 1e6 / f64::from(asked))
    }

    async fn send_queries(
        &self,
        connection: &mut Connection,
        target: &impl Fn() -> String,
        total: u32,
        requests: u32,
    ) -> anyhow::Result<()> {
        let mut request = Vec::new();
        for _ in 0..requests {
            let target = target();
            write_request(&mut request, "GET", &self.plan.addresses[0], &target);
            let response = timeout(REQUEST_TIMEOUT, connection.exchange(&request)).await??;
            let found: Value = serde_json::from_slice(response.body)
                .with_context(|| format!("{target}: {} {}", response.status, response.text()))?;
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
    pub(super) async fn wait_for_idle(&self) -> anyhow::Result<()> {
        Ok(procfs::wait_until_idle(&self.plan.pids, SETTLE_TIMEOUT).await?)
    }
}
