//! Admission control: admits, delays or rejects requests as [`domain::overload`] decides. Both adapters call it before
//! a handler runs.
//!
//! When there is no overload and no client rate limit, the adapters only read [`Admission::is_throttling_active`].
//!
//! Requests of one connection start in arrival order, so once one is delayed, later ones queue behind it. A delayed
//! write holds its permit until it completes, because two concurrent writes may be stored in either order.

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire, Relaxed};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::request_stats::{ClientCounterKey, ClientRequestStats};
use domain::overload::{
    AdmissionController, AdmissionDecision, Limit, LoadLevel, THROTTLE_DELAY_MAX, ThrottleReason,
};
pub use domain::overload::{Client, RESPONSE_BYTES_PER_COST_UNIT, Request};
use engine::clock;
use engine::connection_counts::{ConnectionsByAddress, CountedConnection};
use engine::error::{Error, Result};
use engine::metrics::{MetricsWriter, names};

/// Maximum number of queued requests per connection. Additional ones are rejected immediately, unless they are exempt.
const QUEUED_PER_CONNECTION_MAX: usize = 64;
/// Maximum total size of all queued requests, in bytes. Additional ones are rejected immediately, unless they are
/// exempt.
const QUEUED_BYTES_MAX: usize = 128 << 20;
/// Memory overhead of a queued request, excluding its body, in bytes.
const REQUEST_OVERHEAD_BYTES: usize = 4 << 10;
/// A request that is admitted this long after [`THROTTLE_DELAY_MAX`] is rejected, because its client may already be
/// retrying it.
const ADMISSION_GRACE_PERIOD: Duration = Duration::from_millis(250);
/// Maximum number of health checks, and of other exempt requests, per connection per second. Additional ones are
/// treated as ordinary requests.
const PROBES_MAX: u32 = 10;
const EXEMPT_REQUESTS_MAX: u32 = 1_000;

/// Requests that are exempt from throttling, because delaying them would expire live clients or keep stopped instances
/// registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExemptRequest {
    /// A health check or a metrics query.
    Probe,
    /// An instance heartbeat or deregistration, or a lock renewal or release. It still waits for earlier writes on its
    /// connection, because it might undo them.
    Lifecycle,
}

/// A request that is awaiting admission.
#[derive(Clone, Copy, Debug)]
pub struct PendingRequest<'a> {
    /// The client and kind of the request.
    pub request: Request<'a>,
    /// `None` for an ordinary request.
    pub exemption: Option<ExemptRequest>,
    /// Size of the request body.
    pub bytes: usize,
    /// Handle to the counters of the client.
    pub counter_key: ClientCounterKey,
}

/// The admission state of one connection.
#[derive(Debug)]
pub struct ConnectionSlot {
    /// Counts the connection toward the total of its address.
    pub counted: CountedConnection,
    /// Index of the current one-second window, and its counts of health checks and of other exempt requests.
    exempt_counts: Mutex<(u64, [u32; 2])>,
    /// Number of requests that are queued or hold the admission permit. `queued_writes` counts the writes among them.
    queued: AtomicUsize,
    queued_writes: AtomicUsize,
    /// Lock that is granted to the queued requests in FIFO order.
    fifo_lock: tokio::sync::Mutex<()>,
}

/// Permit to start a request. Requests that are queued behind it wait until it is dropped.
#[derive(Debug, Default)]
pub struct AdmissionPermit<'a> {
    /// Time for which the request has waited.
    pub queue_time: Duration,
    /// True if the permit must be held until the request completes. Otherwise it is dropped once the request has
    /// started.
    pub is_held_until_done: bool,
    _guards: Option<(tokio::sync::MutexGuard<'a, ()>, QueuedRequestGuard<'a>)>,
}

/// Numbers of delayed and rejected requests, in the order of [`THROTTLE_REASONS`].
#[derive(Debug, Default)]
pub(super) struct ThrottleCounts {
    pub(super) delayed: [AtomicU64; 4],
    pub(super) shed: [AtomicU64; 3],
}

const THROTTLE_REASONS: [&str; 4] = ["pressure", "limit", "expensive", "observed"];
pub(super) const EXPENSIVE_READ_REASON_INDEX: usize = 2;
const OBSERVE_ONLY_REASON_INDEX: usize = 3;

/// Admission control for this node.
#[derive(Debug)]
pub struct Admission {
    controller: Mutex<AdmissionController>,
    /// Cached values from the admission controller that can be read without its lock.
    is_needed: AtomicBool,
    has_pressure: AtomicBool,
    limits_connections: AtomicBool,
    started: Instant,
    waiting_bytes: AtomicUsize,
    addresses: Arc<ConnectionsByAddress>,
    request_stats: Arc<ClientRequestStats>,
    counts: Arc<ThrottleCounts>,
}

impl Admission {
    pub(super) fn new(request_stats: Arc<ClientRequestStats>, counts: Arc<ThrottleCounts>) -> Admission {
        Admission {
            controller: Mutex::default(),
            is_needed: AtomicBool::new(false),
            has_pressure: AtomicBool::new(false),
            limits_connections: AtomicBool::new(false),
            started: clock::now(),
            waiting_bytes: AtomicUsize::new(0),
            addresses: Arc::default(),
            request_stats,
            counts,
        }
    }

    /// Creates the admission state of a new connection.
    pub fn connection_slot(&self, address: std::net::IpAddr) -> ConnectionSlot {
        ConnectionSlot {
            counted: self.addresses.track(address),
            exempt_counts: Mutex::default(),
            queued: AtomicUsize::new(0),
            queued_writes: AtomicUsize::new(0),
            fifo_lock: tokio::sync::Mutex::new(()),
        }
    }

    /// False if every request may start immediately, unless its connection [is
    /// busy](ConnectionSlot::has_queued_requests).
    pub fn is_throttling_active(&self) -> bool {
        self.is_needed.load(Relaxed)
    }

    /// True while this node is overloaded.
    pub fn is_overloaded(&self) -> bool {
        self.has_pressure.load(Relaxed)
    }

    /// Checks a connection against the connection limit of its client address.
    ///
    /// # Errors
    /// The address has too many connections. The connection must be closed.
    pub fn check_connection_limit(
        &self,
        slot: &ConnectionSlot,
        tally: impl FnOnce() -> ClientCounterKey,
    ) -> Result<()> {
        if !self.limits_connections.load(Relaxed) {
            return Ok(());
        }
        let address = slot.counted.address();
        let place = slot.counted.rank();
        let verdict = self.controller.lock().admit_connection(address, place);
        if verdict != AdmissionDecision::Admit {
            self.record_decision(verdict, tally());
        }
        let AdmissionDecision::Reject(reason @ ThrottleReason::Limit(number)) = verdict else {
            return Ok(());
        };
        self.count_rejection(reason);
        Err(Error::Overloaded(format!(
            "this address has more connections than client limit rule {number} allows: close some connections"
        )))
    }

    /// True if the request is treated as exempt, because its connection has not exceeded the quota for this second.
    pub fn try_exempt(&self, slot: &ConnectionSlot, exempt: ExemptRequest) -> bool {
        let second = self.elapsed(clock::now()).as_secs();
        let mut counted = slot.exempt_counts.lock();
        if counted.0 != second {
            *counted = (second, [0; 2]);
        }
        let (count, max) = match (exempt, &mut counted.1) {
            (ExemptRequest::Probe, [probes, _]) => (probes, PROBES_MAX),
            (ExemptRequest::Lifecycle, [_, others]) => (others, EXEMPT_REQUESTS_MAX),
        };
        *count = count.saturating_add(1);
        *count <= max
    }

    /// Waits until a request may start. The request joins the queue when the future is first polled.
    ///
    /// # Errors
    /// The request is rejected and must not be executed.
    pub async fn admit<'a>(
        &'a self,
        slot: &'a ConnectionSlot,
        arrival: &PendingRequest<'_>,
    ) -> Result<AdmissionPermit<'a>> {
        let arrived = clock::now();
        match arrival.exemption {
            None => {}
            Some(ExemptRequest::Lifecycle) if slot.queued_writes.load(Acquire) > 0 => {
                let queued = QueuedRequestGuard::new(self, slot, arrival);
                let kept = unconstrained(slot.fifo_lock.lock()).await;
                return Ok(AdmissionPermit::after_wait(arrived, false, kept, queued));
            }
            Some(_) => return Ok(AdmissionPermit::default()),
        }
        let verdict = self
            .controller
            .lock()
            .admit_request(&arrival.request, self.elapsed(arrived));
        self.record_decision(verdict, arrival.counter_key);
        let (wait, reason) = match verdict {
            AdmissionDecision::Admit | AdmissionDecision::Observed(_) if !slot.has_queued_requests() => {
                return Ok(AdmissionPermit::default());
            }
            AdmissionDecision::Admit | AdmissionDecision::Observed(_) => (Some(Duration::ZERO), None),
            AdmissionDecision::Wait(wait, reason) => (Some(wait), Some(reason)),
            AdmissionDecision::Reject(reason) => (None, Some(reason)),
        };
        // Boxed to keep the future small, because few requests wait.
        let turn = Box::pin(self.wait_for_permit(slot, arrival, arrived, wait)).await;
        turn.ok_or_else(|| self.rejection_error(reason))
    }

    /// Waits for the admission permit and for the given delay. If `wait` is `None`, the request is rejected.
    async fn wait_for_permit<'a>(
        &'a self,
        slot: &'a ConnectionSlot,
        arrival: &PendingRequest<'_>,
        arrived: Instant,
        wait: Option<Duration>,
    ) -> Option<AdmissionPermit<'a>> {
        let has_room = slot.queued.load(Acquire) < QUEUED_PER_CONNECTION_MAX
            && self.waiting_bytes.load(Relaxed) + arrival.bytes < QUEUED_BYTES_MAX;
        let queued = has_room.then(|| QueuedRequestGuard::new(self, slot, arrival))?;
        let Some(wait) = wait else {
            // Delay the rejection; otherwise the client would retry in a tight loop.
            sleep_until(arrived + THROTTLE_DELAY_MAX).await;
            return None;
        };
        // IMPORTANT: `unconstrained` keeps tokio from making a busy task yield before it joins the lock's queue, which
        // would let a later request overtake it.
        let kept = timeout_at(arrived + THROTTLE_DELAY_MAX, unconstrained(slot.fifo_lock.lock()));
        let kept = kept.await.ok()?;
        if !wait.is_zero() {
            sleep_until(arrived + wait).await;
        }
        let lasts = arrival.request.is_write && !wait.is_zero();
        Some(AdmissionPermit::after_wait(arrived, lasts, kept, queued))
            .filter(|turn| turn.queue_time <= THROTTLE_DELAY_MAX + ADMISSION_GRACE_PERIOD)
    }

    /// Charges a client's rate limit for a request cost that is known only once the response is built.
    pub fn charge_request_cost(&self, client: Client, tally: ClientCounterKey, cost: usize) {
        if cost == 0 {
            return;
        }
        let cost = u32::try_from(cost).unwrap_or(u32::MAX);
        let now = clock::now();
        self.request_stats.add_request_cost(tally, cost, now);
        if self.is_overloaded() {
            self.controller
                .lock()
                .charge_extra_cost(client, cost, self.elapsed(now));
        }
    }

    /// Records a load measurement of this node.
    pub(super) fn record_load(&self, strain: LoadLevel) {
        let now = self.elapsed(clock::now());
        self.update_controller(|gate| gate.tick(now, strain));
    }

    /// Replaces the client rate limits.
    pub(super) fn set_limits(&self, limits: Vec<(u32, Limit)>) {
        self.update_controller(|gate| gate.set_limits(limits));
    }

    pub(crate) fn render_metrics(&self, page: &mut MetricsWriter) {
        page.add_integer(&names::PRESSURE, &[], u64::from(self.is_overloaded()));
        for (family, counts) in [
            (&names::DELAYED, &self.counts.delayed[..]),
            (&names::SHED, &self.counts.shed[..]),
        ] {
            for (reason, count) in THROTTLE_REASONS.into_iter().zip(counts) {
                page.add_integer(family, &[("reason", reason)], count.load(Relaxed));
            }
        }
    }

    fn update_controller(&self, change: impl FnOnce(&mut AdmissionController)) {
        let mut gate = self.controller.lock();
        change(&mut gate);
        self.is_needed.store(gate.may_throttle(), Relaxed);
        self.has_pressure.store(gate.is_under_pressure(), Relaxed);
        self.limits_connections.store(gate.limits_connections(), Relaxed);
    }

    fn record_decision(&self, verdict: AdmissionDecision, tally: ClientCounterKey) {
        let (position, reason) = match verdict {
            AdmissionDecision::Admit => return,
            AdmissionDecision::Observed(number) => (OBSERVE_ONLY_REASON_INDEX, ThrottleReason::Limit(number)),
            AdmissionDecision::Wait(_, reason) | AdmissionDecision::Reject(reason) => {
                (reason_index(reason), reason)
            }
        };
        self.counts.delayed[position].fetch_add(1, Relaxed);
        self.request_stats
            .record_delay(tally, reason, position == OBSERVE_ONLY_REASON_INDEX, clock::now());
    }

    fn count_rejection(&self, reason: ThrottleReason) {
        self.counts.shed[reason_index(reason)].fetch_add(1, Relaxed);
    }

    /// Builds the error for a rejected request. `reason` is `None` if the request timed out only because it was queued
    /// behind others.
    fn rejection_error(&self, reason: Option<ThrottleReason>) -> Error {
        let by_limit = Some(ThrottleReason::Limit(0)).filter(|_| !self.is_overloaded());
        self.count_rejection(reason.or(by_limit).unwrap_or(ThrottleReason::Pressure));
        Error::Overloaded(match reason {
            Some(ThrottleReason::Limit(number)) => {
                format!("this client exceeds rate limit rule {number}: the request was not processed, try again later")
            }
            _ => {
                "this client is sending more requests than this node can handle: the request was not processed, try \
                 again later".to_owned()
            }
        })
    }

    fn elapsed(&self, now: Instant) -> Duration {
        now.saturating_duration_since(self.started)
    }
}

fn reason_index(reason: ThrottleReason) -> usize {
    match reason {
        ThrottleReason::Pressure => 0,
        ThrottleReason::Limit(_) => 1,
    }
}

impl ConnectionSlot {
    /// True while requests are queued on this connection. Later ones must then queue behind them.
    pub fn has_queued_requests(&self) -> bool {
        self.queued.load(Acquire) > 0
    }
}

impl<'a> AdmissionPermit<'a> {
    fn after_wait(
        arrived: Instant,
        is_held_until_done: bool,
        kept: tokio::sync::MutexGuard<'a, ()>,
        queued: QueuedRequestGuard<'a>,
    ) -> AdmissionPermit<'a> {
        AdmissionPermit {
            queue_time: clock::now().saturating_duration_since(arrived),
            is_held_until_done,
            _guards: Some((kept, queued)),
        }
    }
}

/// Guard that counts a request while it is queued or holds the admission permit.
#[derive(Debug)]
struct QueuedRequestGuard<'a>([(&'a AtomicUsize, usize); 3]);

impl<'a> QueuedRequestGuard<'a> {
    fn new(
        admission: &'a Admission,
        slot: &'a ConnectionSlot,
        arrival: &PendingRequest<'_>,
    ) -> QueuedRequestGuard<'a> {
        let counted = [
            (&slot.queued, 1),
            (&slot.queued_writes, usize::from(arrival.request.is_write)),
            (&admission.waiting_bytes, arrival.bytes + REQUEST_OVERHEAD_BYTES),
        ];
        for (counter, amount) in counted {
            counter.fetch_add(amount, AcqRel);
        }
        QueuedRequestGuard(counted)
    }
}

impl Drop for QueuedRequestGuard<'_> {
    fn drop(&mut self) {
        for (counter, amount) in self.0 {
            counter.fetch_sub(amount, AcqRel);
        }
    }
}

#[cfg(test)]
mod tests;
