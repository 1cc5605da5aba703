//! Measures the memory usage, disk usage and restart time of a node that stores many configs.
//!
//! Every config is published once, so it has one row in the history. The contents are random, so compression has no
//! effect. After the last write the node is left idle for a while, so that the measurement shows its steady-state cost.
//! Then every config is read.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use harness::config_generator::ContentGenerator;
use harness::load::stored_configs::{publish_all, read_back};
use harness::load::{LoadPlan, resolve_addresses};
use harness::procfs;
use serde::Serialize;
use tokio::time::{Instant, sleep};

/// Interval at which memory and disk usage are sampled while the node is idle.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// Memory and disk usage of a node after all configs are published.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Footprint {
    /// Number of published configs.
    pub configs: u32,
    /// Content size in bytes.
    pub content_bytes: usize,
    /// Time taken to publish all configs, in seconds.
    pub fill_seconds: f64,
    /// CPU time of the server per config, in µs.
    pub server_cpu_us_per_write: f64,
    /// Idle time after the last write, in seconds.
    pub settle_seconds: f64,
    /// Resident memory after the idle time.
    pub rss_mib: f64,
    /// Peak resident memory until the end of the idle time.
    pub rss_peak_mib: f64,
    /// Disk usage of the data directory after the idle time.
    pub disk_mib: f64,
    /// Peak disk usage of the data directory since the last write.
    pub disk_peak_mib: f64,
    /// Number of configs that could not be read back correctly.
    pub unreadable: u64,
    /// Measurements of the empty server; `None` unless the harness started it.
    pub empty: Option<StartupStats>,
    /// Measurements after a restart with the same data directory; `None` unless the harness started the
    /// server.
    pub again: Option<StartupStats>,
}

/// Measurements of one server start.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct StartupStats {
    /// Time from the start of the process until it returned acknowledged data, in seconds.
    pub seconds: f64,
    /// Resident memory a few seconds after startup.
    pub rss_mib: f64,
    /// Disk usage of the data directory.
    pub disk_mib: f64,
    /// Number of configs that could not be read back correctly.
    pub unreadable: u64,
}

/// Publishes the configs to the node at `plan.addresses`, waits, and measures its memory and disk usage. `plan.pids`
/// and `dir` are its processes and data directory. Fails if publishing fails. Configs that cannot be read back are only
/// counted.
pub async fn publish_configs_and_measure(
    plan: &LoadPlan,
    dir: &Path,
    settle: Duration,
) -> anyhow::Result<Footprint> {
    let addresses = resolve_addresses(&plan.addresses)?;
    let contents = ContentGenerator::new(plan.seed, plan.size);
    let before = procfs::usage(&plan.pids)?;
    let started = Instant::now();
    publish_all(plan, &addresses, &contents).await?;
    let fill_seconds = started.elapsed().as_secs_f64();
    let cpu = procfs::usage(&plan.pids)?.since(before).cpu;
    let mut disk_peak = 0;
    let settled_at = Instant::now() + settle;
    while Instant::now() < settled_at {
        disk_peak = disk_peak.max(disk_bytes(dir)?);
        sleep(SAMPLE_INTERVAL.min(settled_at - Instant::now())).await;
    }
    let usage = procfs::usage(&plan.pids)?;
    let disk = disk_bytes(dir)?;
    Ok(Footprint {
        configs: plan.keys,
        content_bytes: plan.size,
        fill_seconds,
        server_cpu_us_per_write: cpu.as_secs_f64() * 1e6 / f64::from(plan.keys.max(1)),
        settle_seconds: settle.as_secs_f64(),
        rss_mib: bytes_to_mib(usage.rss_bytes),
        rss_peak_mib: bytes_to_mib(usage.rss_peak_bytes),
        disk_mib: bytes_to_mib(disk),
        disk_peak_mib: bytes_to_mib(disk_peak.max(disk)),
        unreadable: count_unreadable_configs(plan, &contents).await?,
        empty: None,
        again: None,
    })
}

/// Measures the memory and disk usage of a server that has just started. `seconds` is its startup time.
pub async fn measure_start(
    plan: &LoadPlan,
    dir: &Path,
    seconds: f64,
    filled: bool,
) -> anyhow::Result<StartupStats> {
    let mut start = StartupStats {
        seconds,
        rss_mib: bytes_to_mib(procfs::usage(&plan.pids)?.rss_bytes),
        disk_mib: bytes_to_mib(disk_bytes(dir)?),
        unreadable: 0,
    };
    if filled {
        let contents = ContentGenerator::new(plan.seed, plan.size);
        start.unreadable = count_unreadable_configs(plan, &contents).await?;
    }
    Ok(start)
}

/// Counts the configs that cannot be read back correctly.
async fn count_unreadable_configs(plan: &LoadPlan, contents: &ContentGenerator) -> anyhow::Result<u64> {
    let published: Vec<_> = (0..plan.keys).map(|key| (key, 0)).collect();
    let errors = read_back(plan, &resolve_addresses(&plan.addresses)?, contents, &published).await?;
    Ok(errors.lost)
}

impl Footprint {
    /// Total number of configs that could not be read back, over all checks.
    #[must_use]
    pub fn unreadable_config_count(&self) -> u64 {
        self.unreadable + self.again.map_or(0, |start| start.unreadable)
    }

    /// Renders the results as several lines of text.
    #[must_use]
    pub fn format_report(&self) -> String {
        let mut text = format!(
            "{} configs of {} B in {:.0} s, {:.1} µs CPU/write\n\
             {:.0} s later: {:.0} MiB RSS (peak {:.0}), {:.0} MiB on disk (peak {:.0}), {} not readable",
            self.configs,
            self.content_bytes,
            self.fill_seconds,
            self.server_cpu_us_per_write,
            self.settle_seconds,
            self.rss_mib,
            self.rss_peak_mib,
            self.disk_mib,
            self.disk_peak_mib,
            self.unreadable
        );
        for (name, start) in [("empty", self.empty), ("after restart", self.again)] {
            let Some(start) = start else { continue };
            text += &format!(
                "\n{name}: {:.2} s to the first response, {:.0} MiB RSS, {:.0} MiB on disk, {} not readable",
                start.seconds, start.rss_mib, start.disk_mib, start.unreadable
            );
        }
        text
    }
}

/// Disk usage of all files under `dir`, in bytes, excluding the holes of sparse files.
pub fn disk_bytes(dir: &Path) -> io::Result<u64> {
    let mut sum = 0;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        // The server may delete files at the same time.
        sum += match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => match disk_bytes(&entry.path()) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
                found => found?,
            },
            Ok(metadata) => metadata.blocks() * 512,
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(error) => return Err(error),
        };
    }
    Ok(sum)
}

fn bytes_to_mib(bytes: u64) -> f64 {
    #[expect(
        clippy::cast_precision_loss,
        reason = "the values are far below 2^52, so they fit in an f64 exactly"
    )]
    let bytes = bytes as f64;
    bytes / f64::from(1 << 20)
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness::child_process::ScratchDir;

    #[test]
    fn disk_usage_counts_blocks_but_not_holes() {
        let scratch = ScratchDir::new(None, "loadtest-footprint").expect("scratch");
        fs::create_dir(scratch.path().join("in")).expect("a folder");
        fs::write(scratch.path().join("in/full"), vec![7; 256 << 10]).expect("a file");
        let sparse = fs::File::create(scratch.path().join("sparse")).expect("a file");
        sparse.set_len(64 << 20).expect("a hole");
        drop(sparse);
        let bytes = disk_bytes(scratch.path()).expect("reads");
        assert!(bytes < 32 << 20, "{bytes}");
        assert!(disk_bytes(&scratch.path().join("none")).is_err());
    }
}
