//! Checks that moving clients does no harm.
//!
//! - A5: an outage of up to 15 s moves no client.
//! - A6: a move releases no lock.
//! - A7: an application that starts during a partition reaches the majority in time.
//! - A8: without a quorum, few reads fail. With `--bug never-moves`, the same figures are the control.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::{join_all, try_join_all};
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until};

use super::applications::{Applications, CONFIG, SERVICE, list, start_application};
use super::checker::{Findings, Invariant};
use super::faults::{Fault, OUTAGES, Scenario};
use crate::api::{Client, GROUP};
use crate::cluster::START_TIMEOUT;
use crate::degraded::runner::AVAILABILITY_TIMEOUT;
use crate::sdk::SdkProcess;
use crate::session::{ADMIN, PASSWORD, Session, retry};

/// The Python SDK does not move while it sends requests more often than every 5 s.
const READ_INTERVAL: Duration = Duration::from_secs(8);
/// An isolated node asks no client to move before this time.
const BEFORE_FIRST_MOVE: Duration = Duration::from_secs(18);
/// The lease that the Java client program requests.
const LEASE: Duration = Duration::from_secs(20);

pub(super) struct MoveChecks<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) applications: &'a Applications,
    pub(super) servers: Vec<SocketAddr>,
    pub(super) admins: &'a [Session],
}

impl MoveChecks<'_> {
    /// Connects the readers, and returns the SDK for locks if the scenario needs it.
    pub(super) async fn prepare(&self, built: &Path, directory: &Path) -> anyhow::Result<Option<SdkProcess>> {
        let login = json!({"username": ADMIN, "password": PASSWORD, "domain": "config"});
        if self.scenario.quorum_returns_after().is_some() {
            for (sdk, _) in self.applications.sdks() {
                sdk.connect("reader", &self.servers, login.clone()).await?;
                retry(START_TIMEOUT, || read(sdk)).await?;
            }
        }
        if !self.scenario.has(Fault::ShortOutages) {
            return Ok(None);
        }
        let sdk = SdkProcess::start("java30", built, &directory.join("locks"))?;
        for client in ["holder", "rival"] {
            sdk.connect(client, &self.servers, login.clone()).await?;
            retry(START_TIMEOUT, || lock(&sdk, client, client)).await?;
        }
        Ok(Some(sdk))
    }

    pub(super) async fn run(&self, locks: Option<SdkProcess>, start: Instant) -> anyhow::Result<Findings> {
        let (early_moves, lost_locks, late_starts, reads, throttled, resumed) = tokio::join!(
            self.count_early_moves(start),
            count_lost_locks(locks, start),
            self.start_late_providers(start),
            join_all(
                self.applications
                    .sdks()
                    .map(|(sdk, _)| self.read_until_quorum(sdk, start))
            ),
            self.throttle(start),
            self.resume_listeners_before_moves(start),
        );
        throttled?;
        let mut findings = Findings::default();
        findings
            .figures
            .extend(resumed?.map(|count| format!("python3: {count} listeners stopped before any move")));
        let early_moves = early_moves?;
        findings.require(early_moves == 0.0, || {
            format!("A5: short outages moved {early_moves} clients")
        });
        let lost_locks = lost_locks?;
        findings.require(lost_locks == 0, || {
            format!("A6: {lost_locks} locks were released during their lease")
        });
        for (name, delay) in late_starts? {
            let invariant = if name == "python3" {
                Invariant::LatePythonStart
            } else {
                Invariant::LateStart
            };
            findings.record_delay(invariant, name, delay);
        }
        for ((sdk, _), results) in self
            .applications
            .sdks()
            .zip(reads)
            .filter(|(_, it)| !it.is_empty())
        {
            let failed = results.iter().filter(|is_ok| !**is_ok).count();
            let figure = format!("A8 {}: {failed} of {} reads failed", sdk.name, results.len());
            // Without any request to move, reads also fail until a client has left a dead machine.
            let percent_max = if self.scenario.has(Fault::MachinesOff) {
                35
            } else {
                10
            };
            findings.require(failed * 100 <= results.len() * percent_max, || figure.clone());
            findings.figures.push(figure);
        }
        Ok(findings)
    }

    /// Known client issue: the Python SDK cancels its listener if it leaves a dead machine during a listen request. That
    /// happens without moves too. A listener that stops after the first request to move is still a violation.
    async fn resume_listeners_before_moves(&self, start: Instant) -> anyhow::Result<Option<usize>> {
        let unreachable_node = [Fault::MachinesOff, Fault::BrieflyFrozen, Fault::BrieflyUnplugged];
        if !self.scenario.has_any(&unreachable_node) {
            return Ok(None);
        }
        tokio::time::sleep(BEFORE_FIRST_MOVE.saturating_sub(start.elapsed())).await;
        self.applications.resume_python_listeners().await.map(Some)
    }

    /// The requests to move before the last, long outage.
    async fn count_early_moves(&self, start: Instant) -> anyhow::Result<f64> {
        if !self.scenario.has(Fault::ShortOutages) {
            return Ok(0.0);
        }
        sleep_until(start + Duration::from_secs(OUTAGES[4].start)).await;
        let mut count = 0.0;
        for admin in self.admins {
            let total = Client::new(admin.spec.address(), AVAILABILITY_TIMEOUT)
                .fetch_metric("rnacos_grpc_resets_total")
                .await;
            count += total.context("a node has no metrics")?;
        }
        Ok(count)
    }

    /// How long the majority takes to list providers that start during a partition, with the names of their SDKs.
    async fn start_late_providers(&self, start: Instant) -> anyhow::Result<Vec<(&'static str, Duration)>> {
        if !self.scenario.has(Fault::LateStart) {
            return Ok(Vec::new());
        }
        let mut providers = Vec::new();
        for (sdk, ports) in self.applications.sdks() {
            for (port, second) in ports.zip([10, 40, 50]) {
                providers.push(async move {
                    let at = start + Duration::from_secs(second);
                    sleep_until(at).await;
                    start_application(sdk, &self.servers, port, false).await?;
                    retry(self.scenario.duration(), async || {
                        anyhow::ensure!(
                            list(&self.admins[0], SERVICE).await?.contains(&port),
                            "A7: provider {port} is not listed"
                        );
                        Ok((sdk.name, at.elapsed()))
                    })
                    .await
                });
            }
        }
        try_join_all(providers).await
    }

    /// Whether each read has succeeded.
    async fn read_until_quorum(&self, sdk: &SdkProcess, start: Instant) -> Vec<bool> {
        let mut results = Vec::new();
        while start.elapsed() < self.scenario.quorum_returns_after().unwrap_or_default() {
            results.push(read(sdk).await.is_ok());
            sleep(READ_INTERVAL).await;
        }
        results
    }

    async fn throttle(&self, start: Instant) -> anyhow::Result<()> {
        while self.scenario.has(Fault::SlowClients) && start.elapsed() < self.scenario.duration() {
            for is_paused in [true, false] {
                self.applications
                    .sdks()
                    .try_for_each(|(sdk, _)| sdk.set_paused(is_paused))?;
                sleep(Duration::from_millis(200)).await;
            }
        }
        Ok(())
    }
}

/// Acquires a lock before the outages of 7 and 12 s, and counts those that a rival gets before their lease ends.
async fn count_lost_locks(sdk: Option<SdkProcess>, start: Instant) -> anyhow::Result<usize> {
    let Some(sdk) = sdk else { return Ok(0) };
    let mut lost = 0;
    for outage in &OUTAGES[1..3] {
        let key = format!("lock-{}", outage.start);
        let asked = start + Duration::from_secs(outage.start - 2);
        sleep_until(asked).await;
        lock(&sdk, "holder", &key).await?;
        sleep_until(start + Duration::from_secs(outage.end + 4)).await;
        lost += usize::from(lock(&sdk, "rival", &key).await.is_ok() && asked.elapsed() < LEASE);
    }
    Ok(lost)
}

async fn lock(sdk: &SdkProcess, client: &str, key: &str) -> anyhow::Result<()> {
    let result = sdk
        .call(client, json!({"op": "lock", "dataId": key, "group": GROUP}))
        .await?;
    anyhow::ensure!(result == true, "the lock {key} is held");
    Ok(())
}

async fn read(sdk: &SdkProcess) -> anyhow::Result<()> {
    let content = sdk
        .call("reader", json!({"op": "get", "dataId": CONFIG, "group": GROUP}))
        .await?;
    anyhow::ensure!(content.is_string(), "the config is missing");
    Ok(())
}
