//! This node's registry, with its lock and timers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use storage::WatermarkFile;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout_at};

use super::forward::{InstanceOperation, OperationKind, OperationResult, Reply, Request};
use super::network::{FORWARD_TIMEOUT, PendingForwards, Routing};
use super::record_file::{RecordFileWriter, SavedRecords, newest_record_timestamp};
use super::replicated_state_loader::{NamingDataLoader, NamingLoadState};
use super::response_cache::{CacheBuckets, ResponseCache};
use super::watermark::{PreviousRun, RestartInfo, TimestampWatermark};
use crate::capacity::{Capacity, LOCAL_RECORD_CAPACITY_MIN};
use crate::clock;
use crate::cluster::{Link, LinkKind, Links};
use crate::counted_mutex::CountedMutex;
use crate::error::{Error, Result};
use domain::distro::{
    CLOCK_START_MS, Distro, DistroStats, GRACE_PERIOD_MS, Membership, REREGISTRATION_WAIT_MS,
    responsible_member,
};
use domain::injected_bugs::{self, ServerBug};
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{
    BUCKET_COUNT, HEARTBEAT_TIMEOUT_MS, HeartbeatResult, Instance, InstanceKind, InstanceKindMismatch,
    Origin, Owner, RecordDelta, Registration, Registry, RegistryClocks, RegistryEvent, ReplicatedNamingValue,
    Timestamp,
};

/// Interval at which timers and the replication protocol are run.
const TICK: Duration = Duration::from_millis(100);
/// Tick interval while idle. It is shorter than [`FORWARD_TIMEOUT`], after which this process is considered suspended.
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
/// Length of a process pause after which other nodes may have dropped this node's instances, in milliseconds.
const PROCESS_PAUSE_MAX_MS: u64 = GRACE_PERIOD_MS - 5_000;
/// Length of a process pause after which SDKs may have given up their connections, in milliseconds.
const CLIENT_TIMEOUT_MS: u64 = 8_000;
/// The time that a resumed process needs to notice the connections that were closed meanwhile, in milliseconds.
const RESUMPTION_MS: u64 = 3_000;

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

/// Whether the registry is ready to serve reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// Reads can be served.
    Ready,
    /// The registry is still loading from other nodes or from the disk.
    Loading,
    /// The node has restarted and is waiting for its clients to register again.
    AwaitingClients,
    /// Like [`Readiness::AwaitingClients`], but the saved instance records of the previous run have been restored.
    /// Services with instances can be served. An empty service may have instances that have not registered again yet
    /// ([`Discovery::service_readiness`]).
    Provisional,
}

/// The running registry of this node. There is one per server.
pub struct Discovery {
    pub(super) shared: CountedMutex<DiscoveryState>,
    /// The part of the response cache that can be read without the registry lock.
    pub(super) cached_responses: Arc<CacheBuckets>,
    started: Instant,
    /// Wakes the task that runs timers and sends messages.
    changed: Notify,
    /// Ends its [`SEND_BATCH_DELAY`] early.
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
    /// When the last pause longer than [`CLIENT_TIMEOUT_MS`] ended, in monotonic milliseconds.
    resumed_ms: AtomicU64,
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

    fn readiness(&self, now_ms: u64) -> Readiness {
        if self.distro.is_loading() || !matches!(self.row_load_state, NamingLoadState::Loaded) {
            return Readiness::Loading;
        }
        if !self.distro.is_waiting_for_clients(now_ms) {
            return Readiness::Ready;
        }
        // Only a standalone node can serve from its restored instance records: a cluster member does not have those of
        // the other nodes.
        if self.records_restored && self.is_single_node() {
            return Readiness::Provisional;
        }
        Readiness::AwaitingClients
    }

    /// True if this node's record of an instance may be older than that of another node. This happens after all nodes
    /// were restarted together and have restored their saved instance records. A light heartbeat would then make the
    /// old record override the newer one. The instance is reported as not registered instead, and the client registers
    /// again with complete data.
    fn record_may_be_outdated(&self, now_ms: u64, operation: &InstanceOperation) -> bool {
        let outdated = |origin: Origin| {
            origin != self.registry.local_origin() && !self.distro.is_origin_connected(origin)
        };
        self.distro.may_have_outdated_records(now_ms)
            && self
                .registry
                .newest_record_origin(&operation.service, &operation.endpoint)
                .is_some_and(outdated)
    }

    fn has_own_newest_record(&self, operation: &InstanceOperation) -> bool {
        let newest = self
            .registry
            .newest_record_origin(&operation.service, &operation.endpoint);
        newest == Some(self.registry.local_origin())
    }

    /// The member that handles the HTTP writes of a service.
    fn responsible_node(&self, service: &ServiceKey) -> u64 {
        let on_duty = self
            .distro
            .live_members()
            .filter(|id| !self.off_duty.contains(id));
        responsible_member(service, on_duty)
            .or_else(|| responsible_member(service, self.distro.live_members()))
            .unwrap_or(self.registry.local_origin().node)
    }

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
            expects_clients,
            downtime_ms,
        } = opened.map_err(|error| Error::Internal(error.to_string()))?;
        let me = Origin {
            node: parts.node,
            // The first list timestamp differs from that of every earlier run.
            boot: times.lists.0,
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
                last_known,
                records_restored: false,
                sweeps: 0,
            }),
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

    /// Executes an operation locally, regardless of which node is responsible.
    pub fn execute(&self, operation: InstanceOperation) -> OperationResult {
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        self.execute_at_time(&mut shared, now_ms, operation, Timestamp::default())
    }

    fn execute_at_time(
        &self,
        shared: &mut DiscoveryState,
        now_ms: u64,
        mut operation: InstanceOperation,
        above: Timestamp,
    ) -> OperationResult {
        if matches!(operation.kind, OperationKind::Beat { .. }) {
            operation.endpoint =
                shared
                    .registry
                    .heartbeat_target(now_ms, &operation.service, &operation.endpoint);
            // Another node may have the registration. A heartbeat does not have all of its values, and must not
            // replace it.
            if shared.distro.is_loading() && !shared.has_own_newest_record(&operation) {
                return OperationResult::NotExecuted;
            }
        }
        if matches!(operation.kind, OperationKind::Beat { full: None })
            && shared.record_may_be_outdated(now_ms, &operation)
        {
            return OperationResult::UnknownBeat;
        }
        let done = execute_on_registry(&mut shared.registry, now_ms, operation, above);
        self.publish_events(shared);
        done
    }

    /// Like [`Discovery::execute`], for an operation forwarded by another node. `None` if this process was suspended
    /// for so long that the other node may have executed the operation itself.
    pub(super) fn execute_forwarded(&self, request: Request) -> Option<Reply> {
        let Request {
            id,
            received_timestamp,
            highest_known_timestamp,
            operation,
        } = request;
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        if self.since_last_tick_ms(now_ms) > duration_to_ms(FORWARD_TIMEOUT) {
            return None;
        }
        let registry = &mut shared.registry;
        registry.observe_operation_timestamp(now_ms, received_timestamp);
        let old = registry
            .logical_times(now_ms)
            .records
            .0
            .saturating_sub(received_timestamp.0)
            >= duration_to_ms(FORWARD_TIMEOUT);
        let places = affected_endpoints(registry, now_ms, &operation);
        let beaten = places
            .iter()
            .any(|place| registry.highest_timestamp(&operation.service, place) > received_timestamp);
        if old || (beaten && !matches!(operation.kind, OperationKind::Beat { .. })) {
            let result = OperationResult::NotExecuted;
            let record = None;
            return Some(Reply { id, result, record });
        }
        // The response can carry only one instance record. The rare operations that change several, such as a move to
        // another cluster, return the new record; the other records arrive by replication.
        let place = places.into_iter().next();
        let service = operation.service.clone();
        let endpoint = place.unwrap_or_else(|| operation.endpoint.clone());
        // Most heartbeats change nothing, so no instance record has to be returned.
        let known = match operation.kind {
            OperationKind::Beat { .. } => Some(registry.newest_revision()),
            OperationKind::Register { .. }
            | OperationKind::Deregister
            | OperationKind::DeregisterAnywhere => None,
        };
        let result = self.execute_at_time(&mut shared, now_ms, operation, highest_known_timestamp);
        let registry = &shared.registry;
        let is_news = known != Some(registry.newest_revision());
        let record = is_news
            .then(|| registry.heartbeat_record_delta(&service, &endpoint))
            .flatten();
        let record = record.map(|record| (registry.local_origin(), record));
        Some(Reply { id, result, record })
    }

    /// Applies an instance record returned by the node that executed an operation. Readers on this node then see the
    /// change before the client gets its response.
    pub(super) fn apply_record(&self, origin: Origin, record: RecordDelta) {
        let mut shared = self.lock();
        shared.registry.apply_record(self.now_ms(), origin, record);
        self.publish_events(&mut shared);
    }

    /// Time since the registry's timers last ran, in milliseconds.
    fn since_last_tick_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.ticked_ms.load(Ordering::Acquire))
    }

    /// Whether this process has just resumed from a pause that makes clients reconnect.
    pub fn has_just_resumed(&self) -> bool {
        let now_ms = self.now_ms();
        self.since_last_tick_ms(now_ms) > CLIENT_TIMEOUT_MS
            || now_ms < self.resumed_ms.load(Ordering::Acquire) + RESUMPTION_MS
    }

    /// Whether the requests that this process reads now may have been abandoned, and repeated on another member.
    pub fn may_read_abandoned_requests(&self) -> bool {
        self.has_just_resumed() && self.lock().members.count() > 1
    }

    /// Returns whether this process was suspended for too long for links of this kind. See
    /// `LinkService::is_stale_after_process_pause`.
    pub(super) fn is_link_stale_after_pause(&self, kind: LinkKind) -> bool {
        let bound_ms = match kind {
            LinkKind::Forward => duration_to_ms(FORWARD_TIMEOUT),
            LinkKind::Distro => PROCESS_PAUSE_MAX_MS,
        };
        self.since_last_tick_ms(self.now_ms()) > bound_ms
    }

    /// Executes an operation if this node is responsible for it.
    pub(super) fn execute_or_route(&self, operation: InstanceOperation) -> Routing {
        let mut shared = self.lock();
        let to = shared.responsible_node(&operation.service);
        let now_ms = self.now_ms();
        if to == self.node {
            return Routing::Executed(self.execute_at_time(
                &mut shared,
                now_ms,
                operation,
                Timestamp::default(),
            ));
        }
        let registry = &shared.registry;
        Routing::Forward {
            to,
            now: registry.logical_times(now_ms).records,
            highest: registry.highest_timestamp(&operation.service, &operation.endpoint),
            operation,
        }
    }

    /// The member that handles the HTTP writes of a service.
    pub fn responsible_node(&self, service: &ServiceKey) -> u64 {
        self.lock().responsible_node(service)
    }

    /// This node and the members that it is connected to.
    pub fn reachable_members(&self) -> BTreeSet<u64> {
        self.lock().distro.live_members().collect()
    }

    /// The member reported to operators as responsible for an HTTP client, given as `ip:port`. This exists only for
    /// Nacos API compatibility: operations are distributed by service.
    pub fn responsible_node_for_client(&self, client: &str) -> u64 {
        self.responsible_node(&ServiceKey::new(&NamespaceId::default(), "", client))
    }

    /// True if this node handles the HTTP writes of a service.
    pub fn is_responsible(&self, service: &ServiceKey) -> bool {
        self.responsible_node(service) == self.node
    }

    /// Whether reads can be served. An incomplete registry must not report a service as empty.
    pub fn readiness(&self) -> Readiness {
        if self.ready.load(Ordering::Acquire) || injected_bugs::is_enabled(ServerBug::EmptyListsAfterRestart)
        {
            return Readiness::Ready;
        }
        let shared = self.lock();
        let readiness = shared.readiness(self.now_ms());
        if readiness == Readiness::Ready {
            self.ready.store(true, Ordering::Release);
        }
        readiness
    }

    /// Whether reads of a service can be served. Never [`Readiness::Provisional`].
    pub fn service_readiness(&self, service: &ServiceKey) -> Readiness {
        match self.readiness() {
            Readiness::Provisional => {
                let held = self.with_registry(|registry, _| registry.instances(service).next().is_some());
                if held {
                    Readiness::Ready
                } else {
                    Readiness::AwaitingClients
                }
            }
            readiness => readiness,
        }
    }

    /// Sets the members of the cluster, as in the raft configuration.
    pub fn set_members(&self, members: Membership) {
        let mut shared = self.lock();
        shared.distro.set_members(members.clone());
        shared.members = members;
        drop(shared);
        self.wake();
    }

    /// Sets the members that are responsible for no service, unless only such members are connected.
    pub fn set_off_duty_members(&self, members: BTreeSet<u64>) {
        self.lock().off_duty = members;
    }

    /// Sets the members that share the health checks of persistent instances.
    pub fn set_health_checkers(&self, members: BTreeSet<u64>) {
        self.lock().health_checkers = members;
    }

    /// True if this node checks the persistent instances of a service.
    pub fn is_health_checker(&self, service: &ServiceKey) -> bool {
        responsible_member(service, self.lock().health_checkers.iter().copied()) == Some(self.node)
    }

    /// True if the instances that register on this node reach a majority of the voters.
    pub fn is_connected_to_majority(&self) -> bool {
        self.lock().distro.is_connected_to_majority()
    }

    /// Wakes the task that runs the timers and the replication protocol.
    pub(super) fn wake(&self) {
        self.changed.notify_one();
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
            remaining_bytes: registry.remaining_capacity_bytes(LOCAL_RECORD_CAPACITY_MIN),
            response_cache_bytes: shared.response_cache.size_bytes(),
            forwarded: self.forwards.in_flight_count(),
            distro: shared.distro.stats(registry),
        }
    }

    /// Sets whether instances without heartbeats become unhealthy and are removed on this node. Enabling expiry resets
    /// all heartbeat deadlines.
    pub fn set_expiry_enabled(&self, expires: bool) {
        let before = self.expiry_enabled.swap(expires, Ordering::AcqRel);
        if expires && !before {
            self.update_registry(Registry::renew_heartbeat_deadlines);
        }
    }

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

    /// Number of changes that replication has sent to no peer yet.
    pub fn unsent_changes(&self) -> u64 {
        let shared = self.lock();
        shared.distro.unsent_changes(&shared.registry)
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

    /// Runs the timers and sends the messages that are due.
    pub(super) fn run_tick(&self) {
        let mut shared = self.lock();
        let now_ms = self.now_ms();
        let late_ms = self.since_last_tick_ms(now_ms);
        if late_ms > CLIENT_TIMEOUT_MS {
            self.resumed_ms.store(now_ms, Ordering::Release);
        }
        let begun_anew =
            late_ms > duration_to_ms(FORWARD_TIMEOUT) && self.handle_suspension(&mut shared, now_ms, late_ms);
        self.ticked_ms.store(now_ms, Ordering::Release);
        let this = &mut *shared;
        this.registry.set_memory_limit(self.capacity.registry_bytes_max());
        if !self.expiry_enabled.load(Ordering::Acquire)
            || injected_bugs::is_enabled(ServerBug::DeadInstancesRemain)
        {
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

    /// Handles a pause of this process (such as SIGSTOP or a frozen VM). Forwarded operations that arrived in the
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

    fn pending_watermark_update(&self) -> Option<RestartInfo> {
        let known = self.restart_info();
        self.watermark.lock().is_rewrite_due(known).then_some(known)
    }

    fn restart_info(&self) -> RestartInfo {
        let (times, in_use) = {
            let shared = self.lock();
            let registry = &shared.registry;
            let copies = registry.replicated_origins().any(|(_, _, records)| records > 0);
            let in_use = copies || registry.local_record_count() > 0;
            (registry.logical_times(self.now_ms()), in_use)
        };
        let wall_ms = u64::try_from(clock::wall_ms()).unwrap_or_default();
        RestartInfo {
            times,
            wall_ms,
            in_use,
        }
    }

    /// Saves the logical clocks. Blocks.
    fn renew_watermark(&self, known: RestartInfo) {
        self.in_use_recorded.store(known.in_use, Ordering::Relaxed);
        self.watermark.lock().renew(known);
    }

    /// Persists the registry state needed after a restart. Must be called when no more changes can happen. Blocks.
    pub fn close(&self) {
        self.watermark.lock().close(self.restart_info());
        self.save_records_now();
    }

    /// Publishes the registry's change events, and wakes the task that replicates changes to peers.
    pub(super) fn publish_events(&self, shared: &mut DiscoveryState) {
        let mut events = shared.registry.take_events();
        events.retain(|event| {
            shared.response_cache.on_event(event);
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

    /// Wakes the task that sends changes to peers, if there are any.
    pub(super) fn wake_if_unsent_changes(&self, shared: &DiscoveryState) {
        if !shared.links.is_empty() && shared.distro.needs_poll(&shared.registry) {
            self.wake();
            if shared.distro.has_full_batch(&shared.registry) {
                self.batch_filled.notify_one();
            }
        }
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

/// The instances that an operation applies to.
fn affected_endpoints(registry: &Registry, now_ms: u64, operation: &InstanceOperation) -> Vec<Endpoint> {
    match operation.kind {
        OperationKind::DeregisterAnywhere => {
            registry.http_deregistration_targets(&operation.service, &operation.endpoint)
        }
        OperationKind::Beat { .. } => {
            vec![registry.heartbeat_target(now_ms, &operation.service, &operation.endpoint)]
        }
        OperationKind::Register { .. } | OperationKind::Deregister => vec![operation.endpoint.clone()],
    }
}

/// Executes an operation on the registry of this node.
fn execute_on_registry(
    registry: &mut Registry,
    now_ms: u64,
    operation: InstanceOperation,
    highest_known_timestamp: Timestamp,
) -> OperationResult {
    let InstanceOperation {
        service,
        endpoint,
        kind,
    } = operation;
    let full = registry.remaining_capacity(LOCAL_RECORD_CAPACITY_MIN) == 0;
    let goes = matches!(
        kind,
        OperationKind::Deregister | OperationKind::DeregisterAnywhere
    );
    if full && !goes && registry.instance(&service, &endpoint).is_none() {
        return OperationResult::Full;
    }
    match kind {
        OperationKind::Register { instance, healthy } => {
            let registration = Registration {
                instance,
                healthy,
                highest_known_timestamp,
            };
            match registry.register_forwarded(now_ms, &Owner::Heartbeats, &service, &endpoint, registration) {
                Ok(()) => {
                    registry.remove_from_other_clusters(now_ms, &service, &endpoint);
                    OperationResult::Success
                }
                Err(InstanceKindMismatch { holds, .. }) => OperationResult::WrongKind(holds),
            }
        }
        OperationKind::Deregister => {
            registry.deregister(now_ms, &service, &endpoint);
            OperationResult::Success
        }
        OperationKind::DeregisterAnywhere => {
            for place in registry.http_deregistration_targets(&service, &endpoint) {
                registry.deregister(now_ms, &service, &place);
            }
            OperationResult::Success
        }
        // Persistent instances have no heartbeats. (A light heartbeat gets "not found", as in Nacos.)
        OperationKind::Beat { full: Some(_) }
            if registry.service_kind(&service) == Some(InstanceKind::Persistent)
                && registry
                    .instance(&service, &endpoint)
                    .is_none_or(|seen| !seen.ephemeral) =>
        {
            OperationResult::WrongKind(InstanceKind::Persistent)
        }
        OperationKind::Beat { full } => {
            let full = full.map(|instance| Instance::clone(&instance));
            match registry.heartbeat(now_ms, &service, &endpoint, full) {
                HeartbeatResult::Accepted { interval_ms } => OperationResult::Beat { interval_ms },
                HeartbeatResult::Unknown => OperationResult::UnknownBeat,
            }
        }
    }
}
