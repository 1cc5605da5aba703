//! This node's registry and its lock.

mod ended_members;
mod operations;
mod pauses;
mod readiness;
mod responsibility;
mod restart_info;
mod timers;
mod wall_clock;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::{Mutex, MutexGuard};
use storage::WatermarkFile;
use tokio::sync::Notify;
use tokio::time::Instant;

pub use self::readiness::Readiness;
use super::network::PendingForwards;
use super::record_file::{RecordFileWriter, SavedRecords, newest_record_timestamp};
use super::replicated_state_loader::NamingLoadState;
use super::response_cache::{CacheBuckets, ResponseCache};
use super::watermark::{PreviousRun, TimestampWatermark};
use crate::capacity::Capacity;
use crate::clock;
use crate::cluster::{Link, Links};
use crate::counted_mutex::CountedMutex;
use crate::error::{Error, Result};
use domain::distro::{CLOCK_START_MS, Distro, DistroStats, Membership, REREGISTRATION_WAIT_MS};
use domain::namespace::Links as NamespaceLinks;
use domain::naming::{
    Origin, Registry, RegistryClocks, RegistryEvent, ReplicatedNamingValue, ServiceLinks, Timestamp,
};

/// Called with the events of each registry change, in order. It is called under the registry lock, so it must not
/// block.
pub type RegistryEventCallback = Box<dyn Fn(Vec<RegistryEvent>) + Send + Sync>;

/// Reads all naming data from the replicated state. Blocks.
pub type ReadNamingDataFn = Box<dyn Fn() -> Result<Vec<ReplicatedNamingValue>> + Send + Sync>;

/// Closes all client connections, because this node has lost their registrations.
pub type DisconnectClientsFn = Box<dyn Fn() + Send + Sync>;

/// Arguments of [`Discovery::open`].
pub struct DiscoveryParams {
    /// ID of this node.
    pub node: u64,
    /// The data directory. It contains the high-water mark of the logical timestamps.
    pub data_dir: PathBuf,
    /// Callback for the change events of the registry.
    pub on_events: RegistryEventCallback,
    /// Reads the persistent instances and other naming data from the raft state machine.
    pub rows: ReadNamingDataFn,
    /// Limits the memory of instances and cached responses.
    pub capacity: Arc<Capacity>,
}

/// The running registry of this node. There is one per server.
pub struct Discovery {
    pub(super) shared: CountedMutex<DiscoveryState>,
    /// The part of the response cache that can be read without the registry lock.
    pub(super) cached_responses: Arc<CacheBuckets>,
    /// The registry's links between namespaces, for readers without the lock.
    pub(super) service_links: ArcSwap<ServiceLinks>,
    started: Instant,
    /// Wakes the task that runs timers and sends messages.
    changed: Notify,
    /// Ends its wait for more changes early.
    batch_filled: Notify,
    /// Wakes the task that saves this node's instance records to disk.
    pub(super) unsaved: Notify,
    on_events: RegistryEventCallback,
    pub(super) rows: ReadNamingDataFn,
    disconnect_clients: OnceLock<DisconnectClientsFn>,
    watermark: Mutex<TimestampWatermark>,
    record_writer: Mutex<RecordFileWriter>,
    capacity: Arc<Capacity>,
    node: u64,
    /// When timers were last run, in monotonic milliseconds.
    ticked_ms: AtomicU64,
    /// When the last pause that makes clients reconnect ended, in monotonic milliseconds.
    resumed_ms: AtomicU64,
    /// When that pause began, in monotonic milliseconds.
    paused_ms: AtomicU64,
    /// When the last pause that makes clients give up a write ended, in monotonic milliseconds.
    write_pause_ended_ms: AtomicU64,
    /// Streams to peers; set once the cluster is running.
    hub: OnceLock<Links>,
    pub(super) forwards: PendingForwards,
    /// True once reads can be served. It stays true unless the registry has to wait for its clients again.
    ready: AtomicBool,
    /// False while an operator has disabled the expiry of instances without heartbeats.
    expiry_enabled: AtomicBool,
    /// True if the timestamp watermark file records, or is about to record, that clients will register again after
    /// a restart.
    in_use_recorded: AtomicBool,
}

/// The state protected by the registry lock.
pub(super) struct DiscoveryState {
    pub(super) registry: Registry,
    pub(super) distro: Distro,
    /// Replication streams by node.
    pub(super) links: BTreeMap<u64, Link>,
    members: Membership,
    /// The members that have given up their share of heartbeats.
    off_duty: BTreeSet<u64>,
    /// The members that share the health checks of persistent instances.
    health_checkers: BTreeSet<u64>,
    pub(super) response_cache: ResponseCache,
    pub(super) row_load_state: NamingLoadState,
    swept_ms: u64,
    /// False while the clocks of the registry follow only their saved reading, and those of the peers.
    is_wall_clock_trusted: bool,
    pub(super) last_known: SavedRecords,
    /// True once all instance records that were saved before the restart are back in the registry.
    pub(super) records_restored: bool,
    /// Index of the next registry hash bucket to sweep for empty services.
    sweeps: usize,
}

impl DiscoveryState {
    /// True if the cluster has no other nodes.
    pub(super) fn is_single_node(&self) -> bool {
        self.members.count() == 1
    }
}

impl fmt::Debug for Discovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Discovery").finish_non_exhaustive()
    }
}

/// Registry statistics for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiscoveryStats {
    /// Number of known services.
    pub services: usize,
    /// Number of instance records written by this node.
    pub own_records: usize,
    /// Number of instance records replicated from other nodes.
    pub replicated_records: usize,
    /// Memory used by all instances, in bytes.
    pub registry_bytes: usize,
    /// Remaining memory budget for new instances, in bytes.
    pub remaining_bytes: usize,
    /// Size of cached responses, in bytes.
    pub response_cache_bytes: usize,
    /// Number of forwarded operations awaiting a response.
    pub forwarded: usize,
    /// Statistics of the replication protocol.
    pub distro: DistroStats,
}

impl Discovery {
    /// Opens the registry. It stays in its loading phase until the cluster membership is set. Blocks on disk I/O.
    ///
    /// # Errors
    /// The high-water mark cannot be written, or the replicated state cannot be read.
    pub fn open(parts: DiscoveryParams) -> Result<Arc<Discovery>> {
        let wall_ms = u64::try_from(clock::wall_ms()).unwrap_or_default();
        let file = WatermarkFile::in_directory(&parts.data_dir);
        let opened = TimestampWatermark::open(file, wall_ms);
        let PreviousRun {
            watermark,
            mut times,
            is_wall_clock_trusted,
            boot,
            expects_clients,
            downtime_ms,
        } = opened.map_err(|error| Error::Internal(error.to_string()))?;
        let me = Origin {
            node: parts.node,
            boot,
        };
        let members = Membership::default();
        let mut distro = Distro::new(me, members.clone(), CLOCK_START_MS);
        let instances = parts.data_dir.join("instances");
        let (keeper, last_known) = RecordFileWriter::open(instances, me, downtime_ms, CLOCK_START_MS);
        // New operations must sort after the saved ones, even if the wall clock was set back.
        times.records = times.records.max(Timestamp(newest_record_timestamp(&last_known)));
        let mut registry = Registry::new(me, RegistryClocks::new(times, CLOCK_START_MS));
        registry.set_memory_limit(parts.capacity.registry_bytes_max());
        registry.replace_replicated_values(CLOCK_START_MS, (parts.rows)()?);
        if expects_clients || !last_known.is_empty() {
            distro.set_reregistration_deadline(CLOCK_START_MS + REREGISTRATION_WAIT_MS);
        }
        let response_cache = ResponseCache::new(Arc::clone(&parts.capacity));
        Ok(Arc::new(Discovery {
            cached_responses: Arc::clone(&response_cache.by_service),
            shared: CountedMutex::new(DiscoveryState {
                registry,
                distro,
                links: BTreeMap::new(),
                members,
                off_duty: BTreeSet::new(),
                health_checkers: BTreeSet::new(),
                response_cache,
                row_load_state: NamingLoadState::Loaded,
                swept_ms: CLOCK_START_MS,
                is_wall_clock_trusted,
                last_known,
                records_restored: false,
                sweeps: 0,
            }),
            service_links: ArcSwap::default(),
            started: clock::now(),
            changed: Notify::new(),
            batch_filled: Notify::new(),
            unsaved: Notify::new(),
            on_events: parts.on_events,
            rows: parts.rows,
            disconnect_clients: OnceLock::new(),
            watermark: Mutex::new(watermark),
            record_writer: Mutex::new(keeper),
            capacity: parts.capacity,
            node: me.node,
            resumed_ms: AtomicU64::new(0),
            paused_ms: AtomicU64::new(0),
            write_pause_ended_ms: AtomicU64::new(0),
            ticked_ms: AtomicU64::new(CLOCK_START_MS),
            hub: OnceLock::new(),
            forwards: PendingForwards::default(),
            ready: AtomicBool::new(false),
            expiry_enabled: AtomicBool::new(true),
            in_use_recorded: AtomicBool::new(expects_clients),
        }))
    }

    /// Sets the streams to peers. Only the first call has an effect.
    pub fn attach_links(&self, links: Links) {
        let _first = self.hub.set(links);
    }

    /// Sets the callback that closes client connections when the registry has to restart. Only the first call has an
    /// effect.
    pub fn set_disconnect_callback(&self, hang_up: DisconnectClientsFn) {
        let _first = self.disconnect_clients.set(hang_up);
    }

    /// Sets the links through which namespaces inherit services.
    pub fn set_namespace_links(&self, links: Arc<NamespaceLinks>) {
        let mut shared = self.lock();
        if shared.registry.set_links(self.now_ms(), links) {
            self.publish_events(&mut shared);
        }
    }

    /// The links through which namespaces inherit services.
    pub fn service_links(&self) -> Arc<ServiceLinks> {
        self.service_links.load_full()
    }

    /// Monotonic time of the registry, in milliseconds.
    pub fn now_ms(&self) -> u64 {
        CLOCK_START_MS + duration_to_ms(clock::now() - self.started)
    }

    /// Updates the registry and publishes the resulting events.
    pub fn update_registry<T>(&self, change: impl FnOnce(&mut Registry, u64) -> T) -> T {
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        let done = change(&mut shared.registry, now_ms);
        self.publish_events(&mut shared);
        done
    }

    /// Calls `read` with the locked registry and its monotonic time in milliseconds.
    pub fn with_registry<T>(&self, read: impl FnOnce(&Registry, u64) -> T) -> T {
        let shared = self.lock();
        read(&shared.registry, self.now_ms())
    }

    /// Returns statistics for metrics.
    pub fn stats(&self) -> DiscoveryStats {
        let shared = self.lock();
        let registry = &shared.registry;
        DiscoveryStats {
            services: registry.service_count(),
            own_records: registry.local_record_count(),
            replicated_records: registry.replicated_origins().map(|(_, _, records)| records).sum(),
            registry_bytes: registry.memory_bytes(),
            remaining_bytes: registry.remaining_bytes(),
            response_cache_bytes: shared.response_cache.size_bytes(),
            forwarded: self.forwards.in_flight_count(),
            distro: shared.distro.stats(registry),
        }
    }

    /// Publishes the registry's change events, and wakes the task that replicates changes to peers.
    pub(super) fn publish_events(&self, shared: &mut DiscoveryState) {
        let mut events = shared.registry.take_events();
        if events.is_empty() {
            return;
        }
        // IMPORTANT: this comes first. A reader that sees new links must not get a cached list with an older timestamp.
        self.cached_responses
            .raise_query_timestamp_min(shared.registry.source_changed_at());
        events.retain(|event| {
            shared.response_cache.on_event(event);
            if let RegistryEvent::LinksChanged(links) = event {
                self.service_links.store(Arc::clone(links));
            }
            // Clients see no change.
            !matches!(event, RegistryEvent::TimestampRaised(..))
        });
        if events.is_empty() {
            return;
        }
        self.unsaved.notify_one();
        (self.on_events)(events);
        // Record the first registration on disk, so that after a restart the node waits for clients to register again
        // instead of immediately reporting services as empty.
        if !self.in_use_recorded.load(Ordering::Relaxed) {
            self.wake();
        }
        self.wake_if_unsent_changes(shared);
    }

    /// A caller that changes the registry must call [`Discovery::publish_events`] before it releases the lock.
    pub(super) fn lock(&self) -> MutexGuard<'_, DiscoveryState> {
        self.shared.lock()
    }

    pub(super) fn lock_record_writer(&self) -> MutexGuard<'_, RecordFileWriter> {
        self.record_writer.lock()
    }
}

fn duration_to_ms(duration: Duration) -> u64 {
    // The millisecond count cannot overflow a `u64` for 500 million years.
    duration.as_millis() as u64
}
