//! Detects and handles pauses of this process, such as SIGSTOP or a frozen VM.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::time::Instant;

use super::{CLOCK_START_MS, Discovery, DiscoveryState, duration_to_ms};
use crate::cluster::LinkKind;
use crate::discovery::network::FORWARD_TIMEOUT;
use crate::discovery::record_file::SavedRecords;
use crate::discovery::replicated_state_loader::NamingLoadState;
use domain::distro::{Distro, GRACE_PERIOD_MS, REREGISTRATION_WAIT_MS};
use domain::naming::{HEARTBEAT_TIMEOUT_MS, Origin, Registry, RegistryClocks};

/// Length of a process pause after which other nodes may have dropped this node's instances, in milliseconds.
const PROCESS_PAUSE_MAX_MS: u64 = GRACE_PERIOD_MS - 5_000;
/// Length of a process pause after which SDKs may have given up their connections, in milliseconds.
const CLIENT_TIMEOUT_MS: u64 = 8_000;
/// The time that a resumed process needs to notice the connections that were closed meanwhile, in milliseconds.
const RESUMPTION_MS: u64 = 3_000;

impl Discovery {
    /// Time since the registry's timers last ran, in milliseconds.
    pub(super) fn since_last_tick_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.ticked_ms.load(Ordering::Acquire))
    }

    /// Whether this process has just resumed from a pause that makes clients reconnect.
    pub fn has_just_resumed(&self) -> bool {
        self.recent_pause_start_ms().is_some()
    }

    /// The monotonic time at which the pause began, if this process [has just resumed](Discovery::has_just_resumed).
    pub fn recent_pause_start_ms(&self) -> Option<u64> {
        // IMPORTANT: read the last tick first. `record_tick` stores it after the times of the pause.
        let ticked_ms = self.ticked_ms.load(Ordering::Acquire);
        let now_ms = self.now_ms();
        if now_ms.saturating_sub(ticked_ms) > CLIENT_TIMEOUT_MS {
            return Some(ticked_ms);
        }
        let is_recent = now_ms < self.resumed_ms.load(Ordering::Acquire) + RESUMPTION_MS;
        is_recent.then(|| self.paused_ms.load(Ordering::Acquire))
    }

    /// Whether a request that this process began to read at `arrived` may have waited through a pause of
    /// [`FORWARD_TIMEOUT`], in this process or in the kernel. SDKs give up a write after 3 s.
    pub fn may_have_waited_through_pause(&self, arrived: Instant) -> bool {
        // IMPORTANT: read the last tick first. `record_tick` stores it after the end of the pause.
        if self.is_tick_overdue_for_writes(self.now_ms()) {
            return true;
        }
        let arrived_ms = CLOCK_START_MS + duration_to_ms(arrived.saturating_duration_since(self.started));
        let ended_ms = self.write_pause_ended_ms.load(Ordering::Acquire);
        ended_ms > 0 && arrived_ms < ended_ms + RESUMPTION_MS
    }

    /// The time before the first tick is the start of the node, not a pause.
    fn is_tick_overdue_for_writes(&self, now_ms: u64) -> bool {
        let ticked_ms = self.ticked_ms.load(Ordering::Acquire);
        ticked_ms > CLOCK_START_MS && now_ms.saturating_sub(ticked_ms) > duration_to_ms(FORWARD_TIMEOUT)
    }

    /// Returns whether this process was suspended for too long for links of this kind. See
    /// `LinkService::is_stale_after_process_pause`.
    pub(in crate::discovery) fn is_link_stale_after_pause(&self, kind: LinkKind) -> bool {
        let bound_ms = match kind {
            LinkKind::Forward => duration_to_ms(FORWARD_TIMEOUT),
            LinkKind::Distro => PROCESS_PAUSE_MAX_MS,
        };
        self.since_last_tick_ms(self.now_ms()) > bound_ms
    }

    /// Records that the timers run, and handles a pause since their last run. Returns whether the registry has restarted.
    pub(super) fn record_tick(&self, shared: &mut DiscoveryState, now_ms: u64) -> bool {
        let late_ms = self.since_last_tick_ms(now_ms);
        if late_ms > CLIENT_TIMEOUT_MS {
            self.paused_ms.store(now_ms - late_ms, Ordering::Release);
            self.resumed_ms.store(now_ms, Ordering::Release);
        }
        if self.is_tick_overdue_for_writes(now_ms) {
            self.write_pause_ended_ms.store(now_ms, Ordering::Release);
        }
        let begun_anew =
            late_ms > duration_to_ms(FORWARD_TIMEOUT) && self.handle_suspension(shared, now_ms, late_ms);
        self.ticked_ms.store(now_ms, Ordering::Release);
        begun_anew
    }

    /// Handles a pause of this process. Forwarded operations that arrived in the
    /// meantime are dropped. If other nodes may have dropped this node's instances, restarts the registry and returns
    /// true; clients then register again as after a server restart.
    fn handle_suspension(&self, shared: &mut DiscoveryState, now_ms: u64, late_ms: u64) -> bool {
        tracing::warn!(
            late_ms,
            "this process was stalled (paused or overloaded): dropping the requests that other nodes forwarded \
             during that time"
        );
        if let Some(links) = self.hub.get() {
            links.reset(LinkKind::Forward);
        }
        // Without other members, no node can have dropped this node's instances during the process pause.
        if late_ms <= PROCESS_PAUSE_MAX_MS || shared.is_single_node() {
            // Heartbeats could not be received while this process was paused. Short pauses can repeat indefinitely.
            if late_ms < HEARTBEAT_TIMEOUT_MS {
                shared.registry.extend_heartbeat_deadlines(now_ms)
            } else {
                shared.registry.renew_heartbeat_deadlines(now_ms)
            }
            return false;
        }
        tracing::warn!(
            "the other nodes may have removed the instances of this node while it was suspended: restarting its \
             service registry, so clients will register again"
        );
        if let Some(links) = self.hub.get() {
            links.reset(LinkKind::Distro);
        }
        self.ready.store(false, Ordering::Release);
        // As after a restart, instance list timestamps must continue above all those assigned so far. The logical clock
        // for registry writes is unaffected.
        let times = shared.registry.logical_times(now_ms);
        let boot = times.lists.0;
        let me = Origin {
            node: self.node,
            boot,
        };
        shared.registry = Registry::new(me, RegistryClocks::new(times, now_ms));
        shared
            .registry
            .set_memory_limit(self.capacity.registry_bytes_max());
        let links = Arc::clone(self.service_links.load().namespace_links());
        shared.registry.set_links(now_ms, links);
        shared.row_load_state = NamingLoadState::NotLoaded;
        shared.distro = Distro::new(me, shared.members.clone(), now_ms);
        shared.links.clear();
        shared.response_cache.clear();
        shared.last_known = SavedRecords::new();
        shared.records_restored = false;
        shared
            .distro
            .set_reregistration_deadline(now_ms + REREGISTRATION_WAIT_MS);
        true
    }
}
