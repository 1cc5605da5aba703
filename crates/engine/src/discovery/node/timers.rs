//! The task that runs the timers of the registry and sends its changes to peers.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout_at};

use super::{Discovery, DiscoveryState};
use crate::clock;
use crate::discovery::replicated_state_loader::NamingDataLoader;
use domain::injected_bugs::{self, ServerBug};
use domain::naming::{BUCKET_COUNT, Registry};

/// Interval at which timers and the replication protocol are run.
const TICK: Duration = Duration::from_millis(100);
/// Tick interval while idle. It is shorter than `FORWARD_TIMEOUT`, after which this process is considered suspended.
const IDLE_TICK: Duration = Duration::from_millis(500);
/// Changes in quick succession are batched for this long; a single change is sent immediately. Each message costs a
/// wake-up and a system call at both ends, 15 µs in total. Sending every millisecond would cost more than the content
/// of the messages. Doubling this delay would save only 3% of a registration's CPU time, and delay each change.
const SEND_BATCH_DELAY: Duration = Duration::from_millis(10);
/// Interval between the sweeps of two registry hash buckets for empty services, in milliseconds. All buckets are swept
/// within 10 s.
const SWEEP_INTERVAL_MS: u64 = 10_000 / BUCKET_COUNT as u64;
/// Maximum number of registry hash buckets swept for empty services in one step when the sweep has fallen behind.
const SWEEP_BUCKETS_MAX: u64 = 16;

impl Discovery {
    /// Runs timers and the replication protocol; never returns.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn run(self: Arc<Self>) {
        let mut turned = clock::now();
        let mut reads = NamingDataLoader::default();
        let mut writing: Option<JoinHandle<()>> = None;
        loop {
            tokio::select! {
                () = self.changed.notified() => {
                    let _is_full = timeout_at(turned + SEND_BATCH_DELAY, self.batch_filled.notified()).await;
                }
                () = sleep(if self.is_idle() { IDLE_TICK } else { TICK }) => {}
            }
            self.run_tick();
            turned = clock::now();
            self.start_load_if_needed(&mut reads);
            // The disk may stall. The write holds the lock of the watermark, so it is not even checked meanwhile.
            if writing.as_ref().is_none_or(JoinHandle::is_finished)
                && let Some(known) = self.pending_watermark_update()
            {
                let this = Arc::clone(&self);
                writing = Some(tokio::task::spawn_blocking(move || this.renew_watermark(known)));
            }
        }
    }

    /// Runs the timers and sends the messages that are due.
    pub(in crate::discovery) fn run_tick(&self) {
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        let begun_anew = self.record_tick(&mut shared, now_ms);
        let this = &mut *shared;
        this.registry.set_memory_limit(self.capacity.registry_bytes_max());
        if !self.is_expiry_enabled() || injected_bugs::is_enabled(ServerBug::DeadInstancesRemain) {
            // Instances do not expire, but tombstones and instances retained for reconnecting clients expire as usual.
            this.registry.renew_heartbeat_deadlines(now_ms);
        }
        let more_rings = this.registry.tick(now_ms);
        this.sweep(now_ms);
        self.cached_responses
            .set_query_timestamp_min(this.registry.query_timestamp_min(now_ms));
        for peer in this.distro.poll(now_ms, &mut this.registry) {
            if let Some(link) = this.links.get(&peer) {
                link.close();
            }
        }
        this.trust_wall_clock_if_needed(now_ms);
        if this.distro.is_waiting_for_clients(now_ms) {
            self.ready.store(false, Ordering::Release);
        }
        if Discovery::restore_saved_records(this, now_ms) {
            self.wake();
        }
        self.flush_messages(this);
        self.publish_events(this);
        if more_rings {
            self.wake();
        }
        self.wake_if_unsent_changes(this);
        drop(shared);
        if let Some(hang_up) = self.disconnect_clients.get().filter(|_| begun_anew) {
            hang_up();
        }
    }

    /// True if no timer is needed: this node knows no instances and no other nodes. The first instance wakes the task.
    fn is_idle(&self) -> bool {
        let shared = self.lock();
        let registry = &shared.registry;
        shared.links.is_empty()
            && shared.is_single_node()
            && shared.last_known.is_empty()
            && registry.service_count() == 0
            && registry.local_record_count() == 0
            && !self.in_use_recorded.load(Ordering::Relaxed)
    }

    /// Whether the switch `check` of Nacos is on.
    pub fn is_expiry_enabled(&self) -> bool {
        self.expiry_enabled.load(Ordering::Acquire)
    }

    /// Sets whether instances without heartbeats become unhealthy and are removed on this node. Enabling expiry resets
    /// all heartbeat deadlines.
    pub fn set_expiry_enabled(&self, expires: bool) {
        let before = self.expiry_enabled.swap(expires, Ordering::AcqRel);
        if expires && !before {
            self.update_registry(Registry::renew_heartbeat_deadlines);
        }
    }

    /// Wakes the task that runs the timers and the replication protocol.
    pub(in crate::discovery) fn wake(&self) {
        self.changed.notify_one();
    }

    /// Wakes the task that sends changes to peers, if there are any.
    pub(in crate::discovery) fn wake_if_unsent_changes(&self, shared: &DiscoveryState) {
        if !shared.links.is_empty() && shared.distro.needs_poll(&shared.registry) {
            self.wake();
            if shared.distro.has_full_batch(&shared.registry) {
                self.batch_filled.notify_one();
            }
        }
    }

    /// Number of changes that replication has sent to no peer yet.
    pub fn unsent_changes(&self) -> u64 {
        let shared = self.lock();
        shared.distro.unsent_changes(&shared.registry)
    }
}

impl DiscoveryState {
    /// Removes empty services and unused cached responses, a few buckets at a time.
    fn sweep(&mut self, now_ms: u64) {
        let due = now_ms.saturating_sub(self.swept_ms) / SWEEP_INTERVAL_MS;
        if due == 0 {
            return;
        }
        self.swept_ms = now_ms;
        for _ in 0..due.min(SWEEP_BUCKETS_MAX) {
            self.registry.sweep_empty_services_in_bucket(now_ms, self.sweeps);
            self.response_cache.sweep(&self.registry, self.sweeps);
            self.sweeps = (self.sweeps + 1) % BUCKET_COUNT;
            if self.sweeps == 0 {
                self.registry.shrink_to_fit();
                self.response_cache.oversized.sweep(&self.registry);
            }
        }
    }
}
