//! Measures notification fan-out: the time from each of a series of changes until each client is notified. A
//! `FanoutTarget` is a config to which the clients listen (`config`), or a service to which they subscribe
//! ([`crate::naming::fanout`]).
//!
//! Every client has its own connection, like an SDK. The next change follows when all clients are notified of the last
//! one, or after a timeout.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use harness::grpc::{ClientOptions, PushHandler, SdkClient};
use harness::load::results::{Latency, latency_histogram, record_latency};
use harness::procfs;
use proto::nacos::Payload;
use serde::Serialize;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use crate::idle_connections::open_connections_with_options;

pub mod config;

/// Time after which a notification counts as missing. Nacos retries a push after three seconds.
pub(crate) const NOTIFICATION_TIMEOUT: Duration = Duration::from_secs(30);

/// Parameters of the notification fan-out measurement.
#[derive(Debug, Clone)]
pub struct FanoutPlan {
    /// Name of the server, for the report.
    pub name: String,
    /// HTTP `host:port` of each node. The clients are distributed over all nodes; changes are sent to the first.
    pub addresses: Vec<String>,
    /// Number of clients.
    pub clients: usize,
    /// Number of measured changes. One warm-up change precedes them.
    pub publishes: u32,
    /// Server processes whose CPU time and memory are reported; may be empty.
    pub pids: Vec<u32>,
}

/// Results of a fan-out run. Times are measured from when a change is sent.
#[derive(Debug, Clone, Serialize)]
pub struct FanoutResults {
    /// Name of the server under test.
    pub name: String,
    /// Number of listening connections.
    pub clients: usize,
    /// Number of measured changes.
    pub publishes: u32,
    /// Total number of notifications received, over all changes.
    pub told: u64,
    /// Missing notifications: a client was not notified of a change within thirty seconds.
    pub missing: u64,
    /// Number of duplicate notifications for the same client and change.
    pub repeated: u64,
    /// Time until a change was acknowledged.
    pub publish_us: Latency,
    /// Time until a client was notified, for all clients.
    pub told_us: Latency,
    /// Time until the last client was notified, one value per change.
    pub last_us: Latency,
    /// CPU time of the servers per notification in µs, including the cost of the change.
    pub server_cpu_us_per_push: Option<f64>,
    /// Growth of the servers' resident memory per connection, in KiB.
    pub server_kib_per_client: Option<f64>,
}

/// Returns true if the push is about the change with this number.
pub(crate) type PushMatcher = Arc<dyn Fn(&Payload, u32) -> bool + Send + Sync>;

/// A config or service whose changes are pushed to clients.
pub(crate) trait FanoutTarget {
    /// Pause before and after each change.
    const PAUSE_AROUND_CHANGE: Duration;

    /// Options of the clients. Nacos accepts subscriptions only from naming clients.
    const CLIENT_OPTIONS: ClientOptions;

    /// Returns the function that recognises the pushes about a change.
    fn push_matcher(&self) -> PushMatcher;

    /// Makes a client listen to changes from now on.
    async fn start_watching(&self, client: &mut SdkClient) -> anyhow::Result<()>;

    /// Changes the config or service, and returns when the change is acknowledged. Change numbers start at 1 and
    /// increase.
    async fn apply_change(&mut self, number: u32) -> anyhow::Result<()>;
}

/// Data shared by the push handlers of all clients.
struct PushTracker {
    epoch: Instant,
    matcher: PushMatcher,
    /// Sequence number of the change being measured. Each client tracks the last one that it was notified of.
    round: AtomicU32,
    notified: AtomicU64,
    repeated: AtomicU64,
    expected: u64,
    all_notified: Notify,
}

/// The last change that a client was notified of, and the time in µs since the tracker was created.
#[derive(Default)]
struct LastNotification {
    round: AtomicU32,
    at_us: AtomicU64,
}

impl PushTracker {
    fn new(matcher: PushMatcher, wanted: usize) -> PushTracker {
        PushTracker {
            epoch: Instant::now(),
            matcher,
            round: AtomicU32::new(0),
            notified: AtomicU64::new(0),
            repeated: AtomicU64::new(0),
            expected: wanted as u64,
            all_notified: Notify::new(),
        }
    }

    fn now_us(&self) -> u64 {
        u64::try_from(self.epoch.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    fn record_push(&self, slot: &LastNotification, push: &Payload) {
        // Take the timestamp first, so that the latency excludes parsing the push.
        let now_us = self.now_us();
        let round = self.round.load(Ordering::Acquire);
        if !(self.matcher)(push, round) {
            return;
        }
        if slot.round.swap(round, Ordering::AcqRel) == round {
            self.repeated.fetch_add(1, Ordering::Relaxed);
            return;
        }
        slot.at_us.store(now_us, Ordering::Release);
        if self.notified.fetch_add(1, Ordering::AcqRel) + 1 == self.expected {
            self.all_notified.notify_one();
        }
    }
}

/// Measures notification latency on servers that are already running.
pub(crate) async fn measure<S: FanoutTarget>(
    plan: &FanoutPlan,
    http: &[SocketAddr],
    mut subject: S,
) -> anyhow::Result<FanoutResults> {
    let board = Arc::new(PushTracker::new(subject.push_matcher(), plan.clients));
    let before = server_rss_bytes(plan)?;
    let slots: Arc<Vec<LastNotification>> =
        Arc::new((0..plan.clients).map(|_| LastNotification::default()).collect());
    // Keep the clients until the end, since a closed connection receives no pushes.
    let _clients = connect_clients(plan, http, &subject, &board, &slots).await?;
    let held = server_rss_bytes(plan)?;
    sleep(S::PAUSE_AROUND_CHANGE).await;

    // The first change is not measured. It creates the config or instance, and fills caches.
    FanoutSamples::new()
        .measure_change(&board, &slots, &mut subject, 1)
        .await?;
    board.repeated.store(0, Ordering::Relaxed);
    let cpu = procfs::usage(&plan.pids)?.cpu;
    let mut collected = FanoutSamples::new();
    for number in 0..plan.publishes {
        collected
            .measure_change(&board, &slots, &mut subject, number + 2)
            .await?;
    }
    let cpu = procfs::usage(&plan.pids)?.cpu.saturating_sub(cpu);
    let told = collected.notified.len();
    #[expect(
        clippy::cast_precision_loss,
        reason = "the values are far below 2^52, so they fit in an f64 exactly"
    )]
    let per = |amount: f64, count: u64| (!plan.pids.is_empty()).then_some(amount / count.max(1) as f64);
    #[expect(
        clippy::cast_precision_loss,
        reason = "the values are far below 2^52, so they fit in an f64 exactly"
    )]
    let grown_kib = held.saturating_sub(before) as f64 / 1024.0;
    Ok(FanoutResults {
        name: plan.name.clone(),
        clients: plan.clients,
        publishes: plan.publishes,
        told,
        missing: collected.missing,
        repeated: board.repeated.load(Ordering::Relaxed),
        publish_us: Latency::from_histogram(&collected.changed),
        told_us: Latency::from_histogram(&collected.notified),
        last_us: Latency::from_histogram(&collected.last),
        server_cpu_us_per_push: per(cpu.as_secs_f64() * 1e6, told),
        server_kib_per_client: per(grown_kib, plan.clients as u64),
    })
}

fn server_rss_bytes(plan: &FanoutPlan) -> anyhow::Result<u64> {
    Ok(procfs::usage(&plan.pids)?.rss_bytes)
}

async fn connect_clients<S: FanoutTarget>(
    plan: &FanoutPlan,
    http: &[SocketAddr],
    subject: &S,
    board: &Arc<PushTracker>,
    slots: &Arc<Vec<LastNotification>>,
) -> anyhow::Result<Vec<SdkClient>> {
    let on_push = |number: usize| -> PushHandler {
        let (board, slots) = (Arc::clone(board), Arc::clone(slots));
        Arc::new(move |push: &Payload| {
            if let Some(slot) = slots.get(number) {
                board.record_push(slot, push);
            }
        })
    };
    let mut clients = open_connections_with_options(S::CLIENT_OPTIONS, plan.clients, http, &on_push).await?;
    for client in &mut clients {
        subject.start_watching(client).await?;
    }
    Ok(clients)
}

/// Latency samples collected so far.
struct FanoutSamples {
    changed: hdrhistogram::Histogram<u64>,
    notified: hdrhistogram::Histogram<u64>,
    last: hdrhistogram::Histogram<u64>,
    missing: u64,
}

impl FanoutSamples {
    fn new() -> Self {
        Self {
            changed: latency_histogram(),
            notified: latency_histogram(),
            last: latency_histogram(),
            missing: 0,
        }
    }

    /// Applies one change, waits until all clients are notified, and pauses.
    async fn measure_change<S: FanoutTarget>(
        &mut self,
        board: &PushTracker,
        slots: &[LastNotification],
        subject: &mut S,
        number: u32,
    ) -> anyhow::Result<()> {
        board.notified.store(0, Ordering::Release);
        // Later pushes are attributed to this change. Change numbers start at 1; 0 means "never notified".
        board.round.store(number, Ordering::Release);
        let sent_us = board.now_us();
        subject.apply_change(number).await?;
        record_latency(&mut self.changed, Duration::from_micros(board.now_us() - sent_us));
        // Ignore a timeout: the clients that were not notified are counted below.
        let _ = timeout(NOTIFICATION_TIMEOUT, board.all_notified.notified()).await;
        let mut last_us = 0;
        for slot in slots {
            if slot.round.load(Ordering::Acquire) != number {
                self.missing += 1;
                continue;
            }
            let took_us = slot.at_us.load(Ordering::Acquire).saturating_sub(sent_us);
            record_latency(&mut self.notified, Duration::from_micros(took_us));
            last_us = last_us.max(took_us);
        }
        record_latency(&mut self.last, Duration::from_micros(last_us));
        sleep(S::PAUSE_AROUND_CHANGE).await;
        Ok(())
    }
}

impl fmt::Display for FanoutResults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:<24} fanout {:>6} clients  notified p50 {} p99 {} µs  last p50 {} max {} µs  publish p50 {} µs",
            self.name,
            self.clients,
            self.told_us.p50,
            self.told_us.p99,
            self.last_us.p50,
            self.last_us.max,
            self.publish_us.p50
        )?;
        if let (Some(cpu), Some(kib)) = (self.server_cpu_us_per_push, self.server_kib_per_client) {
            write!(f, "  {cpu:.1} µs CPU/push  {kib:.1} KiB/client")?;
        }
        if self.missing + self.repeated > 0 {
            write!(f, "  MISSING {} REPEATED {}", self.missing, self.repeated)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proto::nacos::Message as _;
    use proto::nacos::config::ConfigChangeNotifyRequest;
    use proto::nacos::naming::NotifySubscriberRequest;

    use super::*;

    #[test]
    fn duplicate_and_unrelated_pushes_are_not_counted() {
        let board = PushTracker::new(
            Arc::new(|push, _| push.type_name() == ConfigChangeNotifyRequest::TYPE),
            2,
        );
        board.round.store(1, Ordering::Relaxed);
        let slot = LastNotification::default();
        let counts = || {
            (
                board.notified.load(Ordering::Relaxed),
                board.repeated.load(Ordering::Relaxed),
            )
        };
        let read = |bytes| Payload::decode(bytes).expect("a payload");
        let ours = read(proto::nacos::encode_payload(&ConfigChangeNotifyRequest::default()));
        let others = read(proto::nacos::encode_payload(&NotifySubscriberRequest::default()));
        board.record_push(&slot, &others);
        assert_eq!(counts(), (0, 0));
        board.record_push(&slot, &ours);
        board.record_push(&slot, &ours);
        assert_eq!(counts(), (1, 1));
        board.round.store(2, Ordering::Relaxed);
        board.record_push(&slot, &ours);
        assert_eq!(counts(), (2, 1));
    }
}
