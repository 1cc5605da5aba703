//! The providers of a deployment, and the checks of how nodes list them.

use super::workers::{Connection, Worker};
use super::*;
use crate::distro::GRACE_PERIOD_MS;
use crate::naming::{
    ISOLATION_SETTLE_MS, InstanceOverride, InstanceView, Metadata, SECOND_RECONNECT_WINDOW_MS, preserved,
};

/// Minimum time between two operations at one address. The checks of the first one begin within it.
const SETTLE_MS: u64 = PROPAGATION_MS + 500;
/// A connection that closes this soon after the end of a node may have been replaced by one to that node.
const REPLACEMENT_MS: u64 = 300;
/// The heartbeat timeouts of HTTP providers. They send two heartbeats in that time.
const TIMEOUTS_MS: [u64; 3] = [4_000, 15_000, 170_000];
/// The longest time for which a fault delays the timers of an HTTP instance: without a majority, and otherwise.
const ISOLATION_DELAY_MS: u64 = 60_000;
const TAKEOVER_DELAY_MS: u64 = 17_000;

/// An address, and the processes that register it.
pub(super) struct Provider {
    service: ServiceKey,
    endpoint: Endpoint,
    /// The current values. The weight increases with every change, so it identifies them.
    values: Instance,
    /// The heartbeat timeout of an HTTP provider.
    pub(super) timeout_ms: Option<u64>,
    overrides: Option<InstanceOverride>,
    pub(super) workers: Vec<Worker>,
    /// When each connection from the provider's address was opened.
    pub(super) connected_ms: Vec<u64>,
    changed_ms: u64,
    worker_ended_ms: Option<u64>,
    /// Since when the provider has been registered without interruption.
    registered_ms: Option<u64>,
    /// Whether the provider has ended without a node noticing it.
    has_died_silently: bool,
    /// Whether a worker has exited in a way that no node can tell from a second reconnect.
    may_seem_reconnecting: bool,
    /// Whether a worker was killed before it had registered again. Its placeholder stays for a grace period.
    has_abandoned_placeholder: bool,
}

impl Provider {
    pub(super) fn new(port: u16) -> Provider {
        let timeout_ms = TIMEOUTS_MS.get(usize::from(port / 2)).copied();
        let timeouts = timeout_ms.map(timeout_metadata).unwrap_or_default();
        // An operator has set the timeouts of every other provider.
        let is_overridden = port.is_multiple_of(2);
        Provider {
            service: service(u64::from(port) % SIMULATED_SERVICE_COUNT),
            endpoint: Endpoint::new(&format!("10.1.0.{port}"), 80, ""),
            values: Instance {
                metadata: if is_overridden {
                    Metadata::default()
                } else {
                    timeouts.clone()
                },
                ..Instance::default()
            },
            timeout_ms,
            overrides: is_overridden.then(|| InstanceOverride {
                metadata: timeouts,
                ..InstanceOverride::default()
            }),
            workers: Vec::new(),
            connected_ms: Vec::new(),
            changed_ms: 0,
            worker_ended_ms: None,
            registered_ms: None,
            has_died_silently: false,
            may_seem_reconnecting: false,
            has_abandoned_placeholder: false,
        }
    }

    /// Backups contain no ephemeral instances.
    pub(super) fn forget_registrations(&mut self) {
        self.registered_ms = None;
    }
}

fn timeout_metadata(timeout_ms: u64) -> Metadata {
    let timeouts = [
        (preserved::HEARTBEAT_TIMEOUT_KEY, timeout_ms),
        (preserved::DELETE_TIMEOUT_KEY, 2 * timeout_ms),
    ];
    timeouts
        .into_iter()
        .map(|(key, value)| (key, value.to_string()))
        .collect()
}

impl Deployment {
    pub(super) fn step_providers(&mut self) {
        let now_ms = self.cluster.now_ms;
        // A change that has reached no other node is lost with its node.
        let is_fault_imminent = self
            .events
            .front()
            .is_some_and(|(at_ms, _)| *at_ms < now_ms + PROPAGATION_MS);
        for index in 0..self.providers.len() {
            for worker in 0..self.providers[index].workers.len() {
                self.keep_alive(index, worker);
            }
            let is_settled = now_ms >= self.providers[index].changed_ms + SETTLE_MS;
            if is_settled && !is_fault_imminent && self.cluster.random_chance(20) {
                self.change_provider(index);
            }
        }
    }

    /// Registers the current values over the worker's connection, or else over HTTP through the node `id`.
    pub(super) fn register(&mut self, index: usize, worker: usize, id: u64) {
        let (service, endpoint) = self.instance_key(index);
        let provider = &mut self.providers[index];
        provider.registered_ms.get_or_insert(self.cluster.now_ms);
        let values = provider.values.clone();
        provider.may_seem_reconnecting = false;
        provider.has_abandoned_placeholder = false;
        let (id, owner) = match &mut provider.workers[worker].connection {
            Some(connection) => {
                connection.registered_ms = Some(self.cluster.now_ms);
                provider.changed_ms = self.cluster.now_ms;
                (connection.node, Owner::Connection(Arc::clone(&connection.id)))
            }
            None => (self.cluster.responsible_node(id, &service), Owner::Heartbeats),
        };
        self.cluster.trace(|| {
            format!(
                "{endpoint} registers weight {} on node {id} as {owner:?}",
                values.weight
            )
        });
        let (registry, now_ms) = self.registry(id);
        if let Owner::Connection(connection) = &owner {
            registry.extend_reconnect_window(now_ms, connection);
        }
        registry
            .register(now_ms, &owner, &service, &endpoint, values, true)
            .expect("an ephemeral service");
    }

    /// Starts, updates or stops a worker.
    fn change_provider(&mut self, index: usize) {
        let provider = &self.providers[index];
        let is_http = provider.timeout_ms.is_some();
        let count = provider.workers.len();
        // The order of two operations on different nodes within one millisecond is undefined.
        let now_ms = self.cluster.now_ms;
        if provider
            .workers
            .iter()
            .any(|worker| worker.heartbeat_ms == now_ms)
        {
            return;
        }
        let is_restoring = !is_http && !provider.workers.iter().all(|worker| self.is_settled(worker));
        let Some(id) = self.pick_node() else {
            return;
        };
        if is_restoring {
            self.kill_unregistered_worker(index);
            return self.stop_undisturbed_worker(index, id);
        }
        // Addresses stay unused for long enough that a wrong return or a late timeout shows.
        if count == 0 && self.cluster.now_ms > FAULT_START_MS && !self.cluster.random_chance(200) {
            return;
        }
        let choice = self.cluster.random.random_range(0..if is_http { 10 } else { 5 });
        match (count, choice) {
            (0, _) => self.start_worker(index, id),
            (1 | 2, 0) if !is_http => self.start_worker(index, id),
            (1, 1) => {
                let values = &mut self.providers[index].values;
                values.weight += 1.0;
                values.enabled = !values.enabled;
                self.register(index, 0, id);
            }
            (_, 2 | 3) => {
                let worker = self.cluster.random.random_range(0..count);
                self.stop_worker(index, worker, (choice == 2).then_some(id));
            }
            _ => return,
        }
        self.providers[index].changed_ms = self.cluster.now_ms;
    }

    /// Sometimes kills a worker that has reconnected, but has not registered again.
    fn kill_unregistered_worker(&mut self, index: usize) {
        let is_waiting = |worker: &Worker| {
            worker
                .connection
                .as_ref()
                .is_some_and(|connection| connection.registered_ms.is_none())
        };
        let waiting = self.providers[index].workers.iter().position(is_waiting);
        if let Some(worker) = waiting.filter(|_| self.cluster.random_chance(100)) {
            self.stop_worker(index, worker, None);
            self.providers[index].has_abandoned_placeholder = true;
        }
    }

    /// Stops a worker while another one restores its registration. Only a worker that registered before the fault can be
    /// told from the other one's new connection.
    fn stop_undisturbed_worker(&mut self, index: usize, id: u64) {
        let is_partitioned = self.cluster.healed_ms > 0 || !self.cluster.cut.is_empty();
        let is_undisturbed = |worker: &Worker| {
            let registered_ms = worker
                .connection
                .as_ref()
                .and_then(|connection| connection.registered_ms);
            registered_ms.is_some_and(|at_ms| at_ms < FAULT_START_MS)
        };
        let workers = &self.providers[index].workers;
        if let Some(worker) = workers
            .iter()
            .position(is_undisturbed)
            .filter(|_| !is_partitioned)
        {
            let deregister_on = self.cluster.random_chance(500).then_some(id);
            self.stop_worker(index, worker, deregister_on);
            self.providers[index].changed_ms = self.cluster.now_ms;
        }
    }

    fn start_worker(&mut self, index: usize, id: u64) {
        self.apply_override(index);
        let provider = &mut self.providers[index];
        let worker = provider.workers.len();
        if worker == 0 {
            provider.values.weight += 1.0;
            provider.has_died_silently = false;
        }
        provider.workers.push(Worker::new(&mut self.cluster.random));
        if provider.timeout_ms.is_none() {
            self.connect(index, worker, id);
        }
        self.register(index, worker, id);
    }

    /// Ends a worker. With `deregister_on`, it deregisters first; an HTTP client does so through that node.
    fn stop_worker(&mut self, index: usize, worker: usize, deregister_on: Option<u64>) {
        let (service, endpoint) = self.instance_key(index);
        let provider = &mut self.providers[index];
        let worker = provider.workers.remove(worker);
        provider.worker_ended_ms = Some(self.cluster.now_ms);
        if provider.workers.is_empty() {
            provider.registered_ms = None;
        }
        self.cluster.trace(|| {
            format!(
                "{endpoint} stops {:?}, deregistering on {deregister_on:?}",
                worker.connection
            )
        });
        match (worker.connection, deregister_on) {
            (Some(connection), _) => {
                if deregister_on.is_none() && self.may_seem_reconnecting(index, &connection) {
                    self.providers[index].may_seem_reconnecting = true;
                }
                let (registry, now_ms) = self.registry(connection.node);
                if deregister_on.is_some() {
                    registry.deregister_via_grpc(now_ms, &connection.id, &service, &endpoint);
                }
                registry.disconnect(now_ms, &connection.id);
            }
            (None, Some(id)) => {
                let (registry, now_ms) = self.registry(self.cluster.responsible_node(id, &service));
                registry.deregister(now_ms, &service, &endpoint);
            }
            (None, None) => self.providers[index].has_died_silently = true,
        }
    }

    /// Whether a young connection closes while its client could have another one that is not registered.
    fn may_seem_reconnecting(&self, index: usize, closed: &Connection) -> bool {
        let cluster = &self.cluster;
        let is_young = cluster.now_ms < closed.opened_ms + SECOND_RECONNECT_WINDOW_MS;
        let has_silent_member = self.is_isolated(ISOLATED);
        let has_node_just_ended =
            closed.opened_ms < self.crashed_ms && cluster.now_ms < self.crashed_ms + REPLACEMENT_MS;
        let is_later = |at_ms: &&u64| **at_ms + PROPAGATION_MS >= closed.opened_ms;
        let has_later_connection = self.providers[index].connected_ms.iter().filter(is_later).count() > 1;
        is_young && (has_silent_member || has_node_just_ended || has_later_connection)
    }

    /// Gives all nodes the overrides of a provider, as the Raft log does.
    pub(super) fn apply_override(&mut self, index: usize) {
        let (service, endpoint) = self.instance_key(index);
        for id in 1..=SIMULATED_NODE_COUNT {
            let overrides = self.providers[index].overrides.clone();
            let (registry, now_ms) = self.registry(id);
            registry.set_override(now_ms, &service, &endpoint, overrides);
        }
    }

    pub(super) fn instance_key(&self, index: usize) -> (ServiceKey, Endpoint) {
        let provider = &self.providers[index];
        (provider.service.clone(), provider.endpoint.clone())
    }

    pub(super) fn check_providers(&self) {
        for id in self.serving_nodes() {
            let registry = &self.cluster.nodes[&id].registry;
            for provider in &self.providers {
                if self.may_await_removal(registry, provider) {
                    continue;
                }
                let listed = registry.instance(&provider.service, &provider.endpoint);
                if let Some(violation) = self.find_violation(provider, listed.as_ref()) {
                    let entry = registry.instance_entry(&provider.service, &provider.endpoint);
                    let DistroSimulation { seed, now_ms, .. } = &self.cluster;
                    panic!(
                        "seed {seed} at {now_ms} ms: on node {id}, {} {violation}: {entry:?}",
                        provider.endpoint
                    );
                }
            }
        }
    }

    fn find_violation(&self, provider: &Provider, listed: Option<&InstanceView>) -> Option<&'static str> {
        let now_ms = self.cluster.now_ms;
        let is_healthy = listed.is_some_and(|listed| listed.healthy);
        if provider
            .registered_ms
            .is_some_and(|since_ms| now_ms >= since_ms + PROPAGATION_MS)
            && !is_healthy
            && !self.may_await_probe(provider)
        {
            return Some("is running, but not listed as healthy");
        }
        let listed = listed.filter(|_| now_ms >= provider.changed_ms + PROPAGATION_MS)?;
        if listed.instance.weight != provider.values.weight {
            return Some("has values that were replaced");
        }
        if provider.has_died_silently {
            return (is_healthy && now_ms > self.latest_timeout_ms(provider)?)
                .then_some("has outlasted its timeout");
        }
        (provider.workers.is_empty() && !self.may_await_reconnect(provider))
            .then_some("has left, but is listed")
    }

    /// A provider that seems to reconnect is kept for a grace period, which runs only on a node with a majority, and
    /// starts again if that node is lost.
    fn may_await_reconnect(&self, provider: &Provider) -> bool {
        let ended_ms = provider.worker_ended_ms.unwrap_or_default();
        let since_ms = ended_ms.max(self.disturbed_ms);
        let has_majority = self.cluster.nodes.values().filter(|node| node.up).count() > 1;
        (provider.may_seem_reconnecting || provider.has_abandoned_placeholder)
            && (!has_majority || self.cluster.now_ms < since_ms + GRACE_PERIOD_MS + 2 * PROPAGATION_MS)
    }

    /// A node that starts just as a worker ends loads the tombstone, and lists the other workers only after their probe.
    fn may_await_probe(&self, provider: &Provider) -> bool {
        let is_during_start = |at_ms: u64| at_ms.abs_diff(self.disturbed_ms) < PROPAGATION_MS;
        let is_recent = |at_ms: u64| self.cluster.now_ms < at_ms + PROPAGATION_MS;
        provider
            .worker_ended_ms
            .is_some_and(|at_ms| is_during_start(at_ms) && is_recent(at_ms))
    }

    /// A node is reachable again one message before its removals arrive. If a registration ends in between, the old
    /// record of that node could belong to another worker, so it stays listed until then.
    fn may_await_removal(&self, registry: &Registry, provider: &Provider) -> bool {
        let is_healing = self.cluster.cut.is_empty() && self.is_isolated(ISOLATED);
        let is_exempt = registry
            .instance_entry(&provider.service, &provider.endpoint)
            .is_some_and(|entry| entry.has_exempt_record_from(ISOLATED));
        is_healing && is_exempt && provider.workers.is_empty()
    }

    /// The time by which a dead HTTP provider must be unhealthy. A change of the members doubles its timeout.
    fn latest_timeout_ms(&self, provider: &Provider) -> Option<u64> {
        let timeout_ms = provider.timeout_ms?;
        let cluster = &self.cluster;
        let delay_ms = if cluster.nodes.values().filter(|node| node.up).count() == 1 {
            // The last node knows nothing about a provider that has never reached it.
            let has_reached_node = provider.changed_ms > self.disturbed_ms + ISOLATION_SETTLE_MS + timeout_ms;
            has_reached_node.then_some(ISOLATION_DELAY_MS)?
        } else if cluster.healed_ms > 0 {
            GRACE_PERIOD_MS
        } else {
            TAKEOVER_DELAY_MS
        };
        Some(provider.changed_ms.max(self.disturbed_ms).max(cluster.healed_ms) + delay_ms + 2 * timeout_ms)
    }
}
