//! Instances that are registered over HTTP and kept alive by heartbeats, as older SDKs do.
//!
//! Heartbeats begin while other instances are still being registered, since a hundred thousand registrations can take
//! longer than the heartbeat timeout.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use harness::config_generator::SeededRng;
use harness::http::Connection;
use harness::instances::{Registration, heartbeat_response_code};
use harness::load::results::{latency_histogram, record_latency};
use hdrhistogram::Histogram;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// Interval between two heartbeats of an instance, the same as in SDKs.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout of a request. SDKs use three seconds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Pause after a failed request.
const FAILURE_BACKOFF: Duration = Duration::from_millis(50);

/// Registration and heartbeat statistics of all connections.
#[derive(Debug)]
pub struct HeartbeatStats {
    /// Acknowledged registrations.
    pub registered: AtomicUsize,
    /// Heartbeats that succeeded (code 10200).
    pub beats: AtomicU64,
    /// Heartbeats that returned 20404: the server does not know the instance.
    pub unknown: AtomicU64,
    /// Requests without a response, or with an unexpected one.
    pub failed: AtomicU64,
    first_failure: Mutex<Option<String>>,
    latencies: Mutex<Histogram<u64>>,
}

impl HeartbeatStats {
    fn new() -> Self {
        Self {
            registered: AtomicUsize::new(0),
            beats: AtomicU64::new(0),
            unknown: AtomicU64::new(0),
            failed: AtomicU64::new(0),
            first_failure: Mutex::default(),
            latencies: Mutex::new(latency_histogram()),
        }
    }

    /// Latencies of all heartbeats so far.
    pub fn latencies(&self) -> MutexGuard<'_, Histogram<u64>> {
        self.latencies.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Description of the first failure.
    #[must_use]
    pub fn first_failure(&self) -> Option<String> {
        self.first_failure
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    fn record_failure(&self, words: String) {
        self.failed.fetch_add(1, Ordering::Relaxed);
        let mut first = self.first_failure.lock().unwrap_or_else(PoisonError::into_inner);
        first.get_or_insert(words);
    }
}

/// Connections that keep instances registered. They are closed on drop.
#[derive(Debug)]
pub struct HeartbeatClients {
    tasks: JoinSet<()>,
    stats: Arc<HeartbeatStats>,
    instances: usize,
}

/// A connection and its instances.
struct HeartbeatClient {
    addresses: Arc<[SocketAddr]>,
    /// Index of the server address in use. After a failure the client switches to the next address, as SDKs do.
    at: usize,
    connection: Option<Connection>,
    stats: Arc<HeartbeatStats>,
    service_of: Arc<dyn Fn(u32) -> String + Send + Sync>,
    /// Instances that need to be registered or re-registered.
    fresh: VecDeque<u32>,
    /// The registered instances, ordered by the time of their next heartbeat.
    due: VecDeque<(Instant, u32)>,
    rng: SeededRng,
    request: Vec<u8>,
}

impl HeartbeatClients {
    /// Starts to register `instances` over this number of connections, which are distributed over the addresses.
    #[must_use]
    pub fn start(
        addresses: &[SocketAddr],
        connections: usize,
        instances: u32,
        service_of: Arc<dyn Fn(u32) -> String + Send + Sync>,
    ) -> Self {
        let (stats, addresses) = (Arc::new(HeartbeatStats::new()), Arc::from(addresses));
        let mut tasks = JoinSet::new();
        for number in 0..connections.max(1) {
            let keeper = HeartbeatClient {
                addresses: Arc::clone(&addresses),
                at: number,
                connection: None,
                stats: Arc::clone(&stats),
                service_of: Arc::clone(&service_of),
                fresh: (0..instances).skip(number).step_by(connections.max(1)).collect(),
                due: VecDeque::new(),
                rng: SeededRng::new(number as u64),
                request: Vec::new(),
            };
            tasks.spawn(keeper.run());
        }
        Self {
            tasks,
            stats,
            instances: instances as usize,
        }
    }

    /// Returns the statistics collected so far.
    #[must_use]
    pub fn stats(&self) -> &HeartbeatStats {
        &self.stats
    }

    /// Waits until the registration of every instance has been acknowledged at least once.
    pub async fn wait_until_registered(&mut self, timeout: Duration) -> anyhow::Result<()> {
        let deadline = Instant::now() + timeout;
        while self.stats.registered.load(Ordering::Relaxed) < self.instances {
            anyhow::ensure!(
                Instant::now() < deadline && !self.tasks.is_empty(),
                "{} of {} instances were registered within {} s: {}",
                self.stats.registered.load(Ordering::Relaxed),
                self.instances,
                timeout.as_secs(),
                self.stats.first_failure().unwrap_or_default()
            );
            sleep(Duration::from_millis(5)).await;
        }
        Ok(())
    }
}

impl HeartbeatClient {
    async fn run(mut self) {
        loop {
            let now = Instant::now();
            if let Some((_, instance)) = self.due.pop_front_if(|(due, _)| *due <= now) {
                self.send_heartbeat(instance).await;
            } else if let Some(instance) = self.fresh.pop_front() {
                self.register(instance).await;
            } else if let Some((due, _)) = self.due.front() {
                sleep_until(*due).await;
            } else {
                return;
            }
        }
    }

    async fn register(&mut self, instance: u32) {
        let service = (self.service_of)(instance);
        let registration = Registration {
            service: &service,
            instance,
            metadata: "",
        };
        let authority = self.address().to_string();
        registration.register(&mut self.request, &authority);
        match self.send_request().await {
            Ok(body) if body == b"ok" => {
                self.stats.registered.fetch_add(1, Ordering::Relaxed);
                // First heartbeats are spread over one interval, as if the clients had started one by one. The queue
                // remains nearly sorted, and no heartbeat is late by more than one interval.
                let first = self.rng.next_in_range(0, HEARTBEAT_INTERVAL.as_millis() as u64);
                self.due
                    .push_back((Instant::now() + Duration::from_millis(first), instance));
            }
            outcome => {
                self.handle_failure("register", outcome).await;
                self.fresh.push_back(instance);
            }
        }
    }

    async fn send_heartbeat(&mut self, instance: u32) {
        let service = (self.service_of)(instance);
        let registration = Registration {
            service: &service,
            instance,
            metadata: "",
        };
        let authority = self.address().to_string();
        registration.heartbeat(&mut self.request, &authority);
        let started = Instant::now();
        match self
            .send_request()
            .await
            .map(|body| (heartbeat_response_code(&body), body))
        {
            Ok((Some(10200), _)) => {
                self.stats.beats.fetch_add(1, Ordering::Relaxed);
                record_latency(&mut self.stats.latencies(), started.elapsed());
                self.due.push_back((started + HEARTBEAT_INTERVAL, instance));
            }
            Ok((Some(20404), _)) => {
                self.stats.unknown.fetch_add(1, Ordering::Relaxed);
                self.stats.registered.fetch_sub(1, Ordering::Relaxed);
                self.fresh.push_back(instance);
            }
            outcome => {
                self.handle_failure("beat", outcome.map(|(_, body)| body)).await;
                self.due.push_front((Instant::now(), instance));
            }
        }
    }

    fn address(&self) -> SocketAddr {
        self.addresses[self.at % self.addresses.len()]
    }

    async fn handle_failure(&mut self, what: &str, outcome: anyhow::Result<Vec<u8>>) {
        let words = match outcome {
            Ok(body) => String::from_utf8_lossy(&body).into_owned(),
            Err(error) => format!("{error:#}"),
        };
        self.stats
            .record_failure(format!("{what} at {}: {words}", self.address()));
        self.connection = None;
        self.at += 1;
        sleep(FAILURE_BACKOFF).await;
    }

    /// Sends the request, and returns the response body. Fails unless the status is 200.
    async fn send_request(&mut self) -> anyhow::Result<Vec<u8>> {
        let address = self.address();
        let mut connection = match self.connection.take() {
            Some(connection) if connection.is_usable() => connection,
            _ => timeout(REQUEST_TIMEOUT, Connection::open(address)).await??,
        };
        let response = timeout(REQUEST_TIMEOUT, connection.exchange(&self.request))
            .await
            .context("request timed out")??;
        anyhow::ensure!(response.status == 200, "{} {}", response.status, response.text());
        let body = response.body.to_vec();
        self.connection = Some(connection);
        Ok(body)
    }
}
