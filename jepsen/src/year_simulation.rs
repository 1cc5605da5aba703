//! Simulates a year on a node with few writes, advancing its clock one day at a time (libfaketime).
//!
//! Each day has 200 writes, and each week a restart. On one occasion 10,000 configs are imported, and later deleted. On
//! another, a 10 MB config is changed 50 times. Disk usage must be within its [budget] each morning, and memory usage
//! must be within its budget after each start.

pub mod budget;

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Cursor, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use harness::child_process::{ScratchDir, last_log_lines};
use harness::config_generator::ContentGenerator;
use harness::procfs;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::api::{GROUP, Outcome, Reply};
use crate::cluster::START_TIMEOUT;
use crate::data_dir_image::{ignore_not_found, list_recursively};
use crate::node::{Node, NodeSpec, POLL_INTERVAL};
use crate::verdict::{Report, log_progress};
use budget::{MIB, ResourceBudget, UsageSeries};

const WRITES_PER_DAY: u32 = 200;
const DAILY_UPDATED_CONFIGS: u32 = 1_000;
const IMPORTED_CONFIGS: u32 = 10_000;
const LARGE_CONFIG_UPDATES: u32 = 50;

/// Number of concurrent requests.
const CLIENTS: usize = 8;

/// Minimum real duration of a simulated day. The server checks its clock once a second.
const DAY_DURATION: Duration = Duration::from_millis(1_200);

/// Real time that the server gets for its daily maintenance while the data directory is over budget.
const MAINTENANCE_TIMEOUT: Duration = Duration::from_secs(60);

const DAY_SECONDS: u64 = 86_400;

/// Parameters of the simulation of a year with few writes.
#[derive(Debug, Clone, clap::Args)]
pub struct YearSimulationPlan {
    /// Number of days to simulate. Shorter runs still include every step; history expiry needs at least 42 days.
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(8..=3_650))]
    pub days: u32,
    /// Path to libfaketimeMT.so.1, from the Debian package faketime.
    #[arg(long, default_value = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1")]
    pub library: PathBuf,
    /// Multiplier for the 60 s timeout of the server's daily maintenance. Increase it on slow machines.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=20))]
    pub patience: u32,
}

/// The kinds of config that the simulated year writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ConfigKind {
    Daily,
    Imported,
    Large,
}

/// Identifies a simulated config by kind and index.
type ConfigId = (ConfigKind, u32);

/// The node, and the data written to it.
struct YearSimulation {
    node: Node,
    /// File from which libfaketime reads the clock offset.
    clock: PathBuf,
    day: u32,
    contents: [ContentGenerator; 3],
    /// The current version of each config; `None` if it was deleted.
    versions: BTreeMap<ConfigId, Option<u32>>,
    budget: ResourceBudget,
    disk: UsageSeries,
    memory: UsageSeries,
}

/// Simulates the days, and checks the size of the data directory and the memory usage at startup.
pub async fn run(server: &Path, scratch: &ScratchDir, plan: &YearSimulationPlan) -> anyhow::Result<Report> {
    let mut report = Report::new("year-simulation");
    let mut year = YearSimulation::begin(server, scratch, plan).await?;
    for day in 1..=plan.days {
        if let Err(error) = year.simulate_day(day, plan).await {
            let output = fs::read_to_string(year.node.spec.directory.join("output.log"))?;
            report.add_violation(format!(
                "day {day}: {error:#}; node output:\n{}",
                last_log_lines(&output)
            ));
            break;
        }
    }
    if report.violations().is_empty() {
        let ahead = year.days_ahead_of_real_time().await?;
        report.mark_incomplete_unless(ahead == u64::from(plan.days), || {
            format!(
                "the clock of the server is {ahead} days ahead instead of {}",
                plan.days
            )
        });
        year.check_configs(&mut report).await;
    }
    report.add_measurement("days", year.day);
    for (name, gauge) in [("data directory", &year.disk), ("startup memory", &year.memory)] {
        report.add_measurement(
            &format!("{name}, peak relative to its limit"),
            gauge.describe_worst(),
        );
        for excess in gauge.violations() {
            report.add_violation(format!("the {name} is too large {excess}"));
        }
    }
    Ok(report)
}

impl YearSimulation {
    async fn begin(server: &Path, scratch: &ScratchDir, plan: &YearSimulationPlan) -> anyhow::Result<Self> {
        anyhow::ensure!(
            plan.library.exists(),
            "{} is missing: install the Debian package faketime, or specify the library with --library",
            plan.library.display()
        );
        let clock = scratch.path().join("clock");
        fs::write(&clock, "+0")?;
        let mut spec = NodeSpec::cluster(server, 1, scratch.path())?.remove(0);
        let settings = [
            ("LD_PRELOAD", &*plan.library.to_string_lossy()),
            ("FAKETIME_TIMESTAMP_FILE", &*clock.to_string_lossy()),
            ("FAKETIME_NO_CACHE", "1"),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            // Disable console authentication, because the test reads the audit log through the console API.
            ("RNACOS_ENABLE_CONSOLE_AUTH", "false"),
            // The retention job measures real time, and needs a full interval without a clock jump.
            ("RNACOS_RETENTION_INTERVAL_MS", "300"),
            // On a busy machine, a large write can exceed the default write timeout.
            ("RNACOS_WRITE_TIMEOUT_MS", "60000"),
            // A simulated week lasts only seconds, so a shutdown may have to wait for a compaction that in real time
            // would have finished days earlier.
            ("RNACOS_SHUTDOWN_TIMEOUT_SECOND", "80"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
        spec.extra = settings.into();
        let mut node = Node::new(spec);
        node.start()?;
        node.wait_until_writable(START_TIMEOUT).await?;
        Ok(Self {
            node,
            clock,
            day: 0,
            contents: [2_000, 5_000, 10_000_000].map(|size| ContentGenerator::new(1, size)),
            versions: BTreeMap::new(),
            budget: ResourceBudget::default(),
            disk: UsageSeries::default(),
            memory: UsageSeries::default(),
        })
    }

    /// Simulates one day: the server's daily maintenance, the measurements, then the writes.
    async fn simulate_day(&mut self, day: u32, plan: &YearSimulationPlan) -> anyhow::Result<()> {
        let restarts = day.is_multiple_of(7);
        if restarts {
            let status = self.node.terminate(START_TIMEOUT).await?;
            anyhow::ensure!(
                status.is_some_and(|status| status.success()),
                "after SIGTERM: {status:?}"
            );
        }
        self.set_simulated_day(day)?;
        if restarts {
            self.node.start()?;
            self.node.wait_until_writable(START_TIMEOUT).await?;
        }
        self.measure_usage(restarts, MAINTENANCE_TIMEOUT * plan.patience)
            .await?;
        let daily = (day * WRITES_PER_DAY..(day + 1) * WRITES_PER_DAY)
            .map(|write| (ConfigKind::Daily, write % DAILY_UPDATED_CONFIGS));
        self.change_configs(daily, Some(day)).await?;
        // The large config is changed on the day before a restart. A month remains for its history to expire.
        let stretch = (plan.days.saturating_sub(40) / 13).max(1);
        if day == 2 * stretch {
            self.import().await?;
        } else if day == 4 * stretch {
            self.change_configs(
                (0..IMPORTED_CONFIGS).map(|number| (ConfigKind::Imported, number)),
                None,
            )
            .await?;
        } else if day == 7 * stretch - 1 {
            for version in 0..=LARGE_CONFIG_UPDATES {
                self.change_configs([(ConfigKind::Large, 0)].into_iter(), Some(version))
                    .await?;
            }
        }
        Ok(())
    }

    fn set_simulated_day(&mut self, day: u32) -> io::Result<()> {
        self.day = day;
        // Write to a temporary file first, so that the server never reads a partial clock file.
        let draft = self.clock.with_extension("new");
        fs::write(&draft, format!("+{}", u64::from(day) * DAY_SECONDS))?;
        fs::rename(draft, &self.clock)
    }

    /// Waits up to `timeout` until the data directory is within budget. The wait is shorter if the previous
    /// day stayed over budget.
    async fn measure_usage(&mut self, has_started: bool, timeout: Duration) -> anyhow::Result<()> {
        let (started, day) = (Instant::now(), self.day);
        let timeout = if self.disk.is_exceeded() {
            DAY_DURATION
        } else {
            timeout
        };
        let (pid, limit) = (
            self.node.pid().context("the node is not running")?,
            self.budget.data_dir_max(day),
        );
        sleep_until(started + DAY_DURATION).await;
        let bytes = loop {
            anyhow::ensure!(self.node.is_running(), "the node has exited");
            let bytes = disk_usage(&self.node.spec.data, pid)?;
            if bytes <= limit || started.elapsed() > timeout {
                break bytes;
            }
            sleep(POLL_INTERVAL * 10).await;
        };
        self.disk.add(day, bytes, limit);
        let mut line = format!("day {day}: data directory {} of {} MiB", bytes / MIB, limit / MIB);
        if has_started {
            let (peak, limit) = (procfs::usage(&[pid])?.rss_peak_bytes, self.budget.memory_max());
            self.memory.add(day, peak, limit);
            line += &format!(", startup memory {} of {} MiB", peak / MIB, limit / MIB);
        }
        log_progress(line);
        Ok(())
    }

    /// Publishes this version of the configs, or deletes them if `version` is `None`.
    async fn change_configs(
        &mut self,
        configs: impl Iterator<Item = ConfigId>,
        version: Option<u32>,
    ) -> anyhow::Result<()> {
        let mut shares = vec![Vec::new(); CLIENTS];
        for (turn, config) in configs.enumerate() {
            shares[turn % CLIENTS].push((data_id(config), self.record_change(config, version)));
        }
        let mut clients = JoinSet::new();
        for share in shares {
            let mut client = self.node.client(START_TIMEOUT);
            clients.spawn(async move {
                for (key, text) in share {
                    let outcome = match text {
                        Some(text) => client.publish(&key, &text).await,
                        None => client.remove(&key).await,
                    };
                    anyhow::ensure!(outcome.is_success(), "failed to change {key}: {outcome:?}");
                }
                Ok(())
            });
        }
        clients.join_all().await.into_iter().collect()
    }

    /// Imports the configs from a zip file.
    async fn import(&mut self) -> anyhow::Result<()> {
        const IMPORT_MULTIPART_BOUNDARY: &str = "end of the file";
        let stored =
            zip::write::SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
        let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for config in (0..IMPORTED_CONFIGS).map(|number| (ConfigKind::Imported, number)) {
            archive.start_file(format!("{GROUP}/{}", data_id(config)), stored)?;
            archive.write_all(self.record_change(config, Some(0)).unwrap_or_default().as_bytes())?;
        }
        let archive = archive.finish()?.into_inner();
        let before = format!(
            "--{IMPORT_MULTIPART_BOUNDARY}\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.zip\"\r\n\r\n"
        );
        let after = format!("\r\n--{IMPORT_MULTIPART_BOUNDARY}--\r\n");
        let head = format!(
            "POST /nacos/v3/admin/cs/config/import?policy=ABORT HTTP/1.1\r\nHost: {}\r\n\
             Content-Type: multipart/form-data; boundary=\"{IMPORT_MULTIPART_BOUNDARY}\"\r\nContent-Length: {}\r\n\r\n",
            self.node.spec.address(),
            before.len() + archive.len() + after.len()
        );
        let request = [head.as_bytes(), before.as_bytes(), &archive, after.as_bytes()].concat();
        match self.node.client(START_TIMEOUT * 4).send(&request).await {
            Outcome::Done(Reply { status: 200, body }) if body.contains(&format!(":{IMPORTED_CONFIGS}")) => {
                Ok(())
            }
            other => anyhow::bail!("import failed: {:.500}", format!("{other:?}")),
        }
    }

    /// Records a change, and returns the new content.
    fn record_change(&mut self, config: ConfigId, version: Option<u32>) -> Option<String> {
        let text = self.config_content(config, version);
        self.versions.insert(config, version);
        self.budget
            .record_change(self.day, &data_id(config), text.as_ref().map_or(0, String::len));
        text
    }

    fn config_content(&self, (kind, number): ConfigId, version: Option<u32>) -> Option<String> {
        let mut bytes = Vec::new();
        self.contents[kind as usize].write(number, version?, &mut bytes);
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Returns how many full days the timestamp of the newest audit row is ahead of real time.
    async fn days_ahead_of_real_time(&self) -> anyhow::Result<u64> {
        let mut client = self.node.client(START_TIMEOUT);
        let response = client
            .call("GET", "/nacos/v3/console/rnacos/audit?pageSize=1")
            .await;
        let Outcome::Done(Reply { status: 200, body }) = &response else {
            anyhow::bail!("failed to read the audit log: {response:?}");
        };
        let page: serde_json::Value = serde_json::from_str(body)?;
        let at_ms = page["data"]["items"][0]["atMs"]
            .as_u64()
            .with_context(|| format!("unexpected audit log response: {body}"))?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
        Ok((at_ms / 1_000 + DAY_SECONDS / 2).saturating_sub(now) / DAY_SECONDS)
    }

    /// Checks that the configs and their recent history exist, so that the budget cannot be met by losing data.
    async fn check_configs(&self, report: &mut Report) {
        let mut client = self.node.client(START_TIMEOUT);
        for (config, version) in &self.versions {
            let key = data_id(*config);
            if client.get(&key, false).await != Outcome::Done(self.config_content(*config, *version)) {
                report.add_violation(format!("{key} does not have the content that was last written"));
            }
            let recent = self
                .budget
                .change_count_since_day(&key, self.day.saturating_sub(29));
            if recent > 0 {
                match client.history_count(&key).await {
                    Outcome::Done(count) if count >= recent => {}
                    other => report.add_violation(format!(
                        "{key} had {recent} changes this month; its history: {other:?}"
                    )),
                }
            }
        }
    }
}

fn data_id((kind, number): ConfigId) -> String {
    format!("{kind:?}.{number}")
}

/// Returns the disk usage of a directory in bytes, including deleted files that process `pid` still has open.
fn disk_usage(dir: &Path, pid: u32) -> io::Result<u64> {
    let mut files: Vec<fs::Metadata> = list_recursively(dir)?
        .into_iter()
        .map(|(_, metadata)| metadata)
        .collect();
    for descriptor in fs::read_dir(format!("/proc/{pid}/fd"))? {
        let link = descriptor?.path();
        if ignore_not_found(fs::read_link(&link))?.is_some_and(|path| path.starts_with(dir)) {
            files.extend(ignore_not_found(fs::metadata(&link))?);
        }
    }
    let by_inode: BTreeMap<u64, u64> = files
        .iter()
        .map(|file| (file.ino(), file.blocks() * 512))
        .collect();
    Ok(by_inode.values().sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_usage_excludes_holes_and_includes_open_deleted_files() {
        let scratch = ScratchDir::new(None, "jepsen-year").expect("scratch");
        let mib = || disk_usage(scratch.path(), std::process::id()).expect("measured") / MIB;
        let sparse = fs::File::create(scratch.path().join("journal")).expect("created");
        sparse.set_len(64 * MIB).expect("extended");
        let mut held = fs::File::create(scratch.path().join("snapshot")).expect("created");
        let mut bytes = Vec::new();
        ContentGenerator::new(1, 3 << 20).write(0, 0, &mut bytes);
        held.write_all(&bytes)
            .and_then(|()| held.sync_all())
            .expect("written");
        assert_eq!(mib(), 3);
        fs::remove_file(scratch.path().join("snapshot")).expect("removed");
        assert_eq!(mib(), 3);
        drop(held);
        assert_eq!(mib(), 0);
    }
}
