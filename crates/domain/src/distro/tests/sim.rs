//! Simulates several nodes, their clients and a faulty network in virtual time, controlled by a seed.
//!
//! Nodes crash, alone or all together, lose their disks, are suspended, or are partitioned. Clients register,
//! send heartbeats, move, deregister and die. Meanwhile, the timestamps of a service may only increase on
//! each node, and every node that serves reads must list all live instances. After all faults are healed, all
//! nodes must list exactly these instances, with timestamps above those of any other list that a node has
//! ever served.
//!
//! `DISTRO_SEEDS=2000 cargo test -p domain --lib distro::tests::sim` runs longer; `DISTRO_SEED=7` runs one.

mod deployments;
mod lasting_faults;
mod slow_clients;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::model::{Endpoint, NamespaceId, ServiceKey};
use crate::naming::injected_bugs::{RegistryBug, set_enabled_bug};
use crate::naming::{
    Batch, ClosedConnection, Digest, Filter, HeartbeatResult, Instance, Origin, Owner, Registry,
    RegistryClocks, RegistryEvent, Revision, SavedClocks, Timestamp,
};

use crate::distro::{
    CLOCK_START_MS, Distro, ExitEvidence, Message, OutgoingMessage, REREGISTRATION_WAIT_MS,
    responsible_member,
};

const SIMULATED_NODE_COUNT: u64 = 3;
const SIMULATED_SERVICE_COUNT: u64 = 6;
const STEP_MS: u64 = 100;
/// Faults and client changes are injected until this simulated time, in milliseconds.
const FAULT_PHASE_MS: u64 = 120_000;
/// Time within which all nodes must converge on the same instance lists, in milliseconds.
const CONVERGENCE_MS: u64 = 90_000;

struct Node {
    registry: Registry,
    distro: Distro,
    up: bool,
    /// When the node started. Its monotonic clock counts from here.
    started_ms: u64,
    /// Offset of the node's wall clock, in milliseconds.
    skew_ms: u64,
    stamps: BTreeMap<ServiceKey, Timestamp>,
    /// The clocks on the disk.
    saved_clocks: SavedClocks,
    /// True if the disk was lost.
    wiped: bool,
    /// Persisted instance records of the node's previous run, until they are restored or discarded.
    last_known: Option<Batch>,
}

enum ClientTransport {
    /// Sends heartbeats over HTTP.
    Heartbeats { next_ms: u64 },
    /// A connection to a node, or the time of the next attempt to connect.
    Connected {
        to: Option<(u64, Arc<str>)>,
        next_ms: u64,
    },
}

struct Client {
    service: ServiceKey,
    endpoint: Endpoint,
    transport: ClientTransport,
    /// Since when the instance has been registered without interruption.
    known_since: Option<u64>,
    alive: bool,
    /// When the deregistration was acknowledged, and by which node.
    deregistered: Option<(u64, u64)>,
}

struct DistroSimulation {
    seed: u64,
    random: StdRng,
    now_ms: u64,
    nodes: BTreeMap<u64, Node>,
    clients: Vec<Client>,
    links: BTreeMap<(u64, u64), VecDeque<(u64, Message)>>,
    cut: BTreeMap<(u64, u64), u64>,
    /// When the last network partition was healed.
    healed_ms: u64,
    /// Pairs of nodes with an open stream.
    streams: BTreeSet<(u64, u64)>,
    connections: u64,
    /// For each distinct instance list of a service, the highest timestamp with which any node has served it.
    highest_timestamps: BTreeMap<ServiceKey, BTreeMap<HealthByPort, Timestamp>>,
    /// The timestamps that each node reported for each service at the last check.
    last_views: BTreeMap<(u64, ServiceKey), Option<(Timestamp, Timestamp)>>,
    services: Vec<ServiceKey>,
    /// Maximum number of clients at a time. With a small value, nodes often have no clients.
    clients_max: usize,
    /// True if nodes persist their instance records.
    persists_records: bool,
    trace: bool,
}

/// Ports of instances, and whether they are shown as healthy.
type HealthByPort = BTreeMap<u16, bool>;

/// The lists that one check has read, by node and service. Many clients share a list, which is slow to build.
#[derive(Default)]
struct Lists<'a>(HashMap<(u64, &'a ServiceKey), HealthByPort>);

impl<'a> Lists<'a> {
    fn get(&mut self, id: u64, node: &Node, service: &'a ServiceKey) -> &HealthByPort {
        let list = self.0.entry((id, service));
        list.or_insert_with(|| DistroSimulation::visible_instances(node, service))
    }
}

fn service(place: u64) -> ServiceKey {
    ServiceKey::new(&NamespaceId::default(), "g", &format!("service-{place}"))
}

fn ordered_node_pair(a: u64, b: u64) -> (u64, u64) {
    (a.min(b), a.max(b))
}

fn wall_clock_ms(now_ms: u64, skew_ms: u64) -> u64 {
    1_000_000_000 + now_ms + skew_ms
}

fn new_simulated_node(id: u64, now_ms: u64, skew_ms: u64, saved_clocks: SavedClocks) -> Node {
    let wall_ms = wall_clock_ms(now_ms, skew_ms);
    let times = saved_clocks.resume(wall_ms);
    let me = Origin {
        node: id,
        boot: times.lists.0,
    };
    let clocks = RegistryClocks::new(times, CLOCK_START_MS);
    Node {
        registry: Registry::new(me, clocks),
        distro: Distro::new(me, (1..=SIMULATED_NODE_COUNT).collect(), CLOCK_START_MS),
        up: true,
        saved_clocks: SavedClocks::new(times, wall_ms),
        started_ms: now_ms,
        skew_ms,
        stamps: BTreeMap::new(),
        wiped: false,
        last_known: None,
    }
}

impl Node {
    fn serves_reads(&self, now_ms: u64) -> bool {
        self.up && !self.distro.is_loading() && !self.distro.is_waiting_for_clients(now_ms)
    }
}

impl DistroSimulation {
    fn new(seed: u64) -> DistroSimulation {
        let mut random = StdRng::seed_from_u64(seed);
        let nodes = (1..=SIMULATED_NODE_COUNT).map(|id| {
            let skew_ms = random.random_range(0..20_000);
            (id, new_simulated_node(id, 0, skew_ms, SavedClocks::default()))
        });
        DistroSimulation {
            seed,
            nodes: nodes.collect(),
            random,
            now_ms: 0,
            clients: Vec::new(),
            links: BTreeMap::new(),
            cut: BTreeMap::new(),
            healed_ms: 0,
            streams: BTreeSet::new(),
            connections: 0,
            highest_timestamps: BTreeMap::new(),
            last_views: BTreeMap::new(),
            services: (0..SIMULATED_SERVICE_COUNT).map(service).collect(),
            clients_max: if seed.is_multiple_of(3) { 4 } else { 60 },
            persists_records: false,
            trace: std::env::var_os("DISTRO_TRACE").is_some(),
        }
    }

    fn run(mut self) {
        if self.seed % 8 == 7 {
            return self.run_late_client_scenario();
        }
        while self.now_ms < FAULT_PHASE_MS {
            self.inject_faults();
            self.step();
            self.assert_no_live_instance_missing();
            self.assert_no_deregistered_instance_returns();
        }
        self.heal_faults();
        let end = self.now_ms + CONVERGENCE_MS;
        while self.now_ms < end {
            self.step();
        }
        self.assert_nodes_agree();
        self.assert_current_timestamps_are_highest();
        // A change may be in flight at any moment, but is delivered in less than a second.
        let end = self.now_ms + 1_000;
        while !self.replicas_match_origins() {
            assert!(
                self.now_ms < end,
                "seed {}: copies differ from what they copy",
                self.seed
            );
            self.step();
        }
    }

    /// Prints events if `DISTRO_TRACE` is set.
    fn trace(&self, what: impl FnOnce() -> String) {
        if self.trace {
            eprintln!("{:>7} {}", self.now_ms, what());
        }
    }

    fn live_client_count(&self) -> usize {
        self.clients.iter().filter(|client| client.alive).count()
    }

    fn node_time_ms(&self, id: u64) -> u64 {
        CLOCK_START_MS + self.now_ms - self.nodes[&id].started_ms
    }

    fn random_chance(&mut self, per_mille: u32) -> bool {
        self.random.random_range(0..1_000) < per_mille
    }

    /// Injects faults, and adds and removes clients.
    fn inject_faults(&mut self) {
        if self.live_client_count() < self.clients_max && self.clients.len() < 60 && self.random_chance(80) {
            self.new_client();
        }
        for place in 0..self.clients.len() {
            if self.clients[place].alive && self.random_chance(1) {
                let fate = self.random.random_range(0..5);
                let at = self.clients[place].endpoint.clone();
                self.trace(|| {
                    format!(
                        "client {at}: {}",
                        ["dies", "deregisters", "hangs up", "moves", "sleeps"][fate]
                    )
                });
                match fate {
                    0 => self.kill_client(place),
                    1 => self.deregister(place),
                    3 => self.switch_connection(place),
                    4 => self.suspend_heartbeats(place),
                    _ => self.drop_connection(place),
                }
            }
        }
        let id = self.random.random_range(1..=SIMULATED_NODE_COUNT);
        if self.random_chance(3)
            && self.nodes.values().filter(|node| node.up).count() == SIMULATED_NODE_COUNT as usize
        {
            let all = self.random_chance(200);
            let wiped = self.random_chance(200);
            for other in (1..=SIMULATED_NODE_COUNT).filter(|other| all || *other == id) {
                self.crash(other, wiped && other == id);
            }
        }
        if self.random_chance(10) {
            self.restart();
        }
        let other = id % SIMULATED_NODE_COUNT + 1;
        if self.random_chance(6) {
            // The partition is shorter than the grace period, so no instance records may be dropped.
            let until = self.now_ms + self.random.random_range(100..12_000);
            self.trace(|| format!("cut {id} {other} until {until}"));
            self.cut.entry(ordered_node_pair(id, other)).or_insert(until);
        }
    }

    fn heal_faults(&mut self) {
        self.cut.clear();
        for id in 1..=SIMULATED_NODE_COUNT {
            self.restart_node(id);
        }
    }

    fn step(&mut self) {
        self.now_ms += STEP_MS;
        let now = self.now_ms;
        if !self.cut.is_empty() {
            self.healed_ms = now;
        }
        self.cut.retain(|_, until| *until > now);
        self.connect_streams();
        self.deliver_messages();
        for place in 0..self.clients.len() {
            self.step_client(place);
        }
        let ids: Vec<u64> = self.nodes.keys().copied().collect();
        for id in ids {
            let now = self.node_time_ms(id);
            let Some(node) = self.nodes.get_mut(&id).filter(|node| node.up) else {
                continue;
            };
            if !node.distro.is_loading()
                && let Some(batch) = node.last_known.take()
                && node.distro.is_waiting_for_clients(now)
            {
                node.registry.apply_batch(now, batch).expect("of an earlier boot");
            }
            node.registry.tick(now);
            node.registry.sweep_empty_services(now);
            let times = node.registry.logical_times(now);
            let wall_ms = wall_clock_ms(self.now_ms, node.skew_ms);
            if node.saved_clocks.is_outdated(times, wall_ms) {
                node.saved_clocks = SavedClocks::new(times, wall_ms);
            }
            let events = node.registry.take_events();
            for event in events {
                match event {
                    RegistryEvent::Changed { service, stamp } => {
                        let last = node.stamps.insert(service, stamp).unwrap_or_default();
                        assert!(stamp > last, "seed {}: a stamp does not rise", self.seed);
                    }
                    // In the simulation the connection is always alive and responds immediately.
                    RegistryEvent::ProbeConnection(connection) => {
                        node.registry.confirm_registrations(now, &connection)
                    }
                    _ => {}
                }
            }
            for dead in node.distro.poll(now, &mut node.registry) {
                self.streams.remove(&ordered_node_pair(id, dead));
            }
            self.send_outgoing_messages(id);
            self.release_exited_clients(id);
        }
        self.record_served_lists();
    }

    /// Checks the closed connections of a node, as the service layer does.
    fn release_exited_clients(&mut self, id: u64) {
        let now_ms = self.node_time_ms(id);
        let registry = &mut self.nodes.get_mut(&id).expect("a node").registry;
        let retained = registry.take_retained_connections(now_ms);
        let unused = registry.take_unused_connections(now_ms);
        let retained = self.find_exited(id, &retained);
        let unused = self.find_exited(id, &unused);

        let registry = &mut self.nodes.get_mut(&id).expect("a node").registry;
        for connection in &retained {
            registry.remove_retained_instance_batch(now_ms, connection);
        }
        registry.end_placeholders_of_exited(now_ms, &unused, 0);
    }

    fn find_exited(&mut self, id: u64, closed: &[ClosedConnection]) -> Vec<Arc<str>> {
        if closed.is_empty() {
            return Vec::new();
        }
        let mut evidence = ExitEvidence {
            ended: self.nodes[&id].distro.possibly_ended_members(),
            ..ExitEvidence::default()
        };
        let refuses =
            |other: &u64| !self.nodes[other].up && !self.cut.contains_key(&ordered_node_pair(id, *other));
        evidence.ended.retain(refuses);
        for (other, node) in &self.nodes {
            if *other != id && self.can_nodes_communicate(id, *other) {
                evidence.responded.insert(*other);
                let found = node.registry.find_reconnected(self.node_time_ms(*other), closed);
                evidence.reconnected.extend(found);
            }
        }

        let now_ms = self.node_time_ms(id);
        let node = self.nodes.get_mut(&id).expect("a node");
        node.distro
            .find_exited(now_ms, &mut node.registry, closed, evidence, &[])
    }

    fn send_outgoing_messages(&mut self, id: u64) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
        for OutgoingMessage { to, message } in node.distro.take_outgoing() {
            let at = self.now_ms + self.random.random_range(0..300);
            let wire = self.links.entry((id, to)).or_default();
            // Messages on a stream keep their order.
            let at = wire.back().map_or(at, |(last, _)| at.max(*last));
            wire.push_back((at, message));
        }
    }

    fn can_nodes_communicate(&self, a: u64, b: u64) -> bool {
        self.nodes[&a].up && self.nodes[&b].up && !self.cut.contains_key(&ordered_node_pair(a, b))
    }

    fn connect_streams(&mut self) {
        for a in 1..=SIMULATED_NODE_COUNT {
            for b in a + 1..=SIMULATED_NODE_COUNT {
                if self.streams.contains(&(a, b)) || !self.can_nodes_communicate(a, b) {
                    continue;
                }
                self.links.remove(&(a, b));
                self.links.remove(&(b, a));
                self.streams.insert((a, b));
                for (id, peer) in [(a, b), (b, a)] {
                    let now = self.node_time_ms(id);
                    if let Some(node) = self.nodes.get_mut(&id) {
                        node.distro.on_disconnected(peer);
                        node.distro.on_connected(now, &node.registry, peer);
                    }
                    self.send_outgoing_messages(id);
                }
            }
        }
    }

    fn deliver_messages(&mut self) {
        let wires: Vec<(u64, u64)> = self.links.keys().copied().collect();
        for (from, to) in wires {
            // A network partition delays messages, as with TCP. They are lost only if the stream is closed.
            if !self.streams.contains(&ordered_node_pair(from, to)) || !self.can_nodes_communicate(from, to) {
                continue;
            }
            loop {
                let wire = self.links.entry((from, to)).or_default();
                if wire.front().is_none_or(|(at, _)| *at > self.now_ms) {
                    break;
                }
                let Some((_, message)) = wire.pop_front() else {
                    break;
                };
                let now = self.node_time_ms(to);
                if let Some(node) = self.nodes.get_mut(&to) {
                    node.distro.on_message(now, &mut node.registry, from, message);
                }
                self.send_outgoing_messages(to);
            }
        }
    }

    // Node faults and restarts.

    fn crash(&mut self, id: u64, wiped: bool) {
        self.trace(|| {
            format!(
                "node {id} crashes{}",
                if wiped { ", its disk is lost" } else { "" }
            )
        });
        let mut all_told = true;
        if let Some(node) = self.nodes.get_mut(&id) {
            let sizes = node.distro.stats(&node.registry);
            all_told = sizes.behind == 0 && sizes.peers as u64 == SIMULATED_NODE_COUNT - 1;
            node.up = false;
            node.wiped = wiped;
        }
        self.streams.retain(|(a, b)| *a != id && *b != id);
        let others: Vec<u64> = (1..=SIMULATED_NODE_COUNT).filter(|other| *other != id).collect();
        for other in others {
            if let Some(node) = self.nodes.get_mut(&other) {
                node.distro.on_disconnected(id);
            }
        }
        // A deregistration that has not reached every peer may be lost; such an instance expires instead.
        for client in &mut self.clients {
            client.deregistered = client.deregistered.filter(|(_, by)| *by != id || all_told);
        }
        let now = self.now_ms;
        let mut random = self.random.random_range(0..3_000);
        for client in &mut self.clients {
            if let ClientTransport::Connected { to, next_ms } = &mut client.transport
                && to.as_ref().is_some_and(|(node, _)| *node == id)
            {
                *to = None;
                *next_ms = now + random;
                random = (random * 7 + 131) % 3_000;
            }
        }
    }

    fn restart(&mut self) {
        let down = self.nodes.iter().find(|(_, node)| !node.up).map(|(id, _)| *id);
        if let Some(id) = down {
            self.restart_node(id);
        }
    }

    fn restart_node(&mut self, id: u64) {
        let now = self.now_ms;
        self.trace(|| format!("node {id} starts, unless it runs"));
        if let Some(old) = self.nodes.get_mut(&id).filter(|node| !node.up) {
            let saved_clocks = if old.wiped {
                SavedClocks::default()
            } else {
                old.saved_clocks
            };
            let held = !old.wiped;
            let all = old.registry.newest_revision();
            let disk = old.registry.initial_sync_batch(Revision(0), all, usize::MAX);
            *old = new_simulated_node(id, now, old.skew_ms, saved_clocks);
            old.last_known = (held && self.persists_records).then_some(disk);
            if held {
                old.distro
                    .set_reregistration_deadline(CLOCK_START_MS + REREGISTRATION_WAIT_MS);
            }
        }
    }

    // Client behavior.

    fn new_client(&mut self) {
        let place = self.random.random_range(0..SIMULATED_SERVICE_COUNT);
        let transport = if self.random_chance(500) {
            ClientTransport::Heartbeats { next_ms: 0 }
        } else {
            ClientTransport::Connected { to: None, next_ms: 0 }
        };
        self.clients.push(Client {
            service: service(place),
            endpoint: Endpoint::new("10.0.0.1", self.clients.len() as u16, ""),
            transport,
            known_since: None,
            alive: true,
            deregistered: None,
        });
    }

    /// The ID of a new connection. Each client has its own address.
    fn new_connection_id(&mut self, place: usize) -> Arc<str> {
        self.connections += 1;
        format!("{0}_10.1.0.{place}_{0}", self.connections).into()
    }

    /// A node that a client can connect to.
    fn pick_available_node(&mut self) -> Option<u64> {
        let id = self.random.random_range(1..=SIMULATED_NODE_COUNT);
        let node = &self.nodes[&id];
        (node.up && !node.distro.is_loading()).then_some(id)
    }

    /// The node that handles a write received by `id`.
    fn responsible_node(&self, id: u64, service: &ServiceKey) -> u64 {
        let living: Vec<u64> = self.nodes[&id].distro.live_members().collect();
        let chosen = responsible_member(service, living).unwrap_or(id);
        let serves = self.can_nodes_communicate(id, chosen) && !self.nodes[&chosen].distro.is_loading();
        if chosen == id || serves { chosen } else { id }
    }

    /// Replicates a new instance record to the node that forwarded the write, ahead of all other nodes. Returns false
    /// if that node does not know the record's origin node.
    fn deliver_to_forwarding_node(
        &mut self,
        asked: u64,
        by: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> bool {
        let registry = &self.nodes[&by].registry;
        let origin = registry.local_origin();
        let record = registry.heartbeat_record_delta(service, endpoint);
        let here = self.node_time_ms(asked);
        let registry = &mut self.nodes.get_mut(&asked).expect("one of them").registry;
        let knows = registry.replicated_origins().any(|(known, ..)| known == origin);
        if let Some(record) = record.filter(|_| knows) {
            registry.apply_record(here, origin, record);
        }
        knows
    }

    fn step_client(&mut self, place: usize) {
        let now = self.now_ms;
        let client = &self.clients[place];
        let service = client.service.clone();
        let endpoint = client.endpoint.clone();
        match &client.transport {
            ClientTransport::Heartbeats { next_ms } if client.alive && now >= *next_ms => {
                let Some(id) = self.pick_available_node() else {
                    return;
                };
                let handler = self.responsible_node(id, &service);
                let highest_known_timestamp = self.nodes[&id].registry.highest_timestamp(&service, &endpoint);
                let there = self.node_time_ms(handler);
                let node = self.nodes.get_mut(&handler).expect("one of them");
                let beat = node.registry.heartbeat(there, &service, &endpoint, None);
                self.trace(|| format!("client {endpoint} beats at {id}, node {handler} says {beat:?}"));
                let node = self.nodes.get_mut(&handler).expect("one of them");
                if beat == HeartbeatResult::Unknown {
                    let registration = crate::naming::Registration {
                        instance: Instance::default().into(),
                        healthy: true,
                        highest_known_timestamp,
                    };
                    let registered = node.registry.register_forwarded(
                        there,
                        &Owner::Heartbeats,
                        &service,
                        &endpoint,
                        registration,
                    );
                    registered.expect("ephemeral");
                }
                let reported = self.deliver_to_forwarding_node(id, handler, &service, &endpoint);
                assert!(
                    !reported
                        || beat != HeartbeatResult::Unknown
                        || DistroSimulation::visible_instances(&self.nodes[&id], &service)
                            .contains_key(&endpoint.port),
                    "seed {}: {endpoint} does not see at node {id} that node {handler} has registered it",
                    self.seed
                );
                // A node that cannot replicate the heartbeat fails it, and the client tries another node.
                let has_failed = !self.nodes[&id].distro.is_connected_to_majority();
                let next_ms = if has_failed { now } else { now + 5_000 };
                let client = &mut self.clients[place];
                client.transport = ClientTransport::Heartbeats { next_ms };
                client.known_since.get_or_insert(now);
            }
            ClientTransport::Connected { to: None, next_ms } if client.alive && now >= *next_ms => {
                let Some(id) = self.pick_available_node() else {
                    return;
                };
                self.trace(|| format!("client {endpoint} connects to {id}"));
                let connection = self.new_connection_id(place);
                let owner = Owner::Connection(Arc::clone(&connection));
                let there = self.node_time_ms(id);
                let node = self.nodes.get_mut(&id).expect("one of them");
                let instance = Instance::default();
                node.registry.on_client_connected(there, &connection);
                let registered = node
                    .registry
                    .register(there, &owner, &service, &endpoint, instance, true);
                registered.expect("ephemeral");
                let client = &mut self.clients[place];
                client.transport = ClientTransport::Connected {
                    to: Some((id, connection)),
                    next_ms: 0,
                };
                client.known_since.get_or_insert(now);
            }
            _ => {}
        }
    }

    fn kill_client(&mut self, place: usize) {
        self.clients[place].alive = false;
        self.disconnect(place);
    }

    /// The client opens a new connection before it closes the old one.
    fn switch_connection(&mut self, place: usize) {
        let ClientTransport::Connected { to, next_ms } = &mut self.clients[place].transport else {
            return;
        };
        let old = to.take();
        *next_ms = 0;
        self.step_client(place);
        let now = self.now_ms;
        if let Some((id, connection)) = old {
            let there = self.node_time_ms(id);
            let node = self.nodes.get_mut(&id).expect("one of them");
            node.registry.disconnect(there, &connection);
        }
        let client = &mut self.clients[place];
        // Other nodes may see the old connection close before or after they see the new one open.
        let held = matches!(client.transport, ClientTransport::Connected { to: Some(_), .. });
        client.known_since = held.then_some(now);
    }

    /// Suspends the heartbeats of a client for so long that its instance becomes unhealthy or is removed.
    fn suspend_heartbeats(&mut self, place: usize) {
        let until = self.now_ms + self.random.random_range(10_000..40_000);
        if let ClientTransport::Heartbeats { next_ms } = &mut self.clients[place].transport {
            *next_ms = until;
            self.clients[place].known_since = None;
        }
    }

    /// The connection is interrupted, and the client connects again.
    fn drop_connection(&mut self, place: usize) {
        if matches!(self.clients[place].transport, ClientTransport::Connected { .. }) {
            self.clients[place].known_since = None;
            self.disconnect(place);
        }
    }

    fn disconnect(&mut self, place: usize) {
        let now = self.now_ms;
        if let ClientTransport::Connected { to, next_ms } = &mut self.clients[place].transport {
            *next_ms = now + 500;
            if let Some((id, connection)) = to.take() {
                let there = self.node_time_ms(id);
                let node = self.nodes.get_mut(&id).expect("one of them");
                node.registry.disconnect(there, &connection);
            }
        }
    }

    fn deregister(&mut self, place: usize) {
        let now = self.now_ms;
        let client = &self.clients[place];
        let service = client.service.clone();
        let endpoint = client.endpoint.clone();
        let connection = match &client.transport {
            ClientTransport::Connected {
                to: Some((_, connection)),
                ..
            } => Some(Arc::clone(connection)),
            _ => None,
        };
        let (asked, id) = match &client.transport {
            ClientTransport::Connected {
                to: Some((id, _)), ..
            } => (*id, *id),
            ClientTransport::Connected { .. } => return,
            // The order of two operations on different nodes is undefined until the nodes exchange messages.
            // Waiting one second gives the later operation the higher timestamp.
            ClientTransport::Heartbeats { next_ms } if *next_ms > now + 4_000 => return,
            ClientTransport::Heartbeats { .. } => match self.pick_available_node() {
                Some(id) => (id, self.responsible_node(id, &service)),
                None => return,
            },
        };
        let there = self.node_time_ms(id);
        let node = self.nodes.get_mut(&id).expect("one of them");
        match connection {
            Some(connection) => node
                .registry
                .deregister_via_grpc(there, &connection, &service, &endpoint),
            None => node.registry.deregister(there, &service, &endpoint),
        }
        self.deliver_to_forwarding_node(asked, id, &service, &endpoint);
        self.clients[place].alive = false;
        self.clients[place].deregistered = Some((now, id));
        self.disconnect(place);
    }

    // Invariants.

    fn visible_instances(node: &Node, service: &ServiceKey) -> HealthByPort {
        let view = node.registry.view(service, &Filter::default());
        let hosts = view.unwrap_or_default().hosts;
        hosts.iter().map(|(at, seen)| (at.port, seen.healthy)).collect()
    }

    /// The records of an instance on every node, for debugging.
    fn trace_records(&self, client: &Client) {
        for (id, node) in self.nodes.iter().filter(|(_, node)| node.up) {
            let living: Vec<u64> = node.distro.live_members().collect();
            let entry = node.registry.instance_entry(&client.service, &client.endpoint);
            self.trace(|| format!("node {id} with {living:?}: {entry:#?}"));
        }
    }

    /// Asserts that a node no longer lists a deregistered instance once the deregistration has had time to
    /// reach it.
    fn assert_no_deregistered_instance_returns(&self) {
        const PROPAGATION_MS: u64 = 8_000;
        let gone = self.clients.iter().filter(|client| {
            client
                .deregistered
                .is_some_and(|(at, _)| self.now_ms >= at.max(self.healed_ms) + PROPAGATION_MS)
        });
        let mut lists = Lists::default();
        for client in gone {
            for (id, node) in self
                .nodes
                .iter()
                .filter(|(id, node)| node.serves_reads(self.node_time_ms(**id)))
            {
                let shown = lists.get(*id, node, &client.service);
                if shown.contains_key(&client.endpoint.port) {
                    self.trace_records(client);
                }
                assert!(
                    !shown.contains_key(&client.endpoint.port),
                    "seed {} at {} ms: node {id} shows {} of {}, which was deregistered",
                    self.seed,
                    self.now_ms,
                    client.endpoint,
                    client.service,
                );
            }
        }
    }

    /// No partition lasts as long as the grace period. A live instance that has been registered for a while must
    /// therefore be listed by every node that has finished loading and was not recently partitioned.
    fn assert_no_live_instance_missing(&self) {
        const REGISTRATION_SETTLE_MS: u64 = 14_000;
        /// By this time, a node that started during a partition has loaded from all others.
        const PARTITION_RECOVERY_MS: u64 = 2_000;
        if self.now_ms < self.healed_ms + PARTITION_RECOVERY_MS {
            return;
        }
        let mut lists = Lists::default();
        for client in &self.clients {
            let known = client
                .known_since
                .is_some_and(|since| self.now_ms >= since + REGISTRATION_SETTLE_MS);
            let held = match &client.transport {
                ClientTransport::Heartbeats { .. } => true,
                ClientTransport::Connected { to, .. } => to.is_some(),
            };
            if !client.alive || !known || !held {
                continue;
            }
            for (id, node) in &self.nodes {
                if node.serves_reads(self.node_time_ms(*id)) {
                    let shown = lists.get(*id, node, &client.service);
                    let is_listed = shown.get(&client.endpoint.port) == Some(&true);
                    if !is_listed {
                        self.trace_records(client);
                    }
                    assert!(
                        is_listed,
                        "seed {} at {} ms: node {id} does not show {} of {}",
                        self.seed, self.now_ms, client.endpoint, client.service,
                    );
                }
            }
        }
    }

    /// Records the instance lists that are currently served.
    fn record_served_lists(&mut self) {
        for (id, node) in &self.nodes {
            if !node.serves_reads(self.node_time_ms(*id)) {
                continue;
            }
            for service in &self.services {
                let version = node.registry.service_timestamps(service);
                let Some((_, stamp)) = version else { continue };
                if self.last_views.insert((*id, service.clone()), version) == Some(version) {
                    continue;
                }
                let ever = self.highest_timestamps.entry(service.clone()).or_default();
                let highest = ever
                    .entry(DistroSimulation::visible_instances(node, service))
                    .or_default();
                *highest = stamp.max(*highest);
            }
        }
    }

    /// A client that has received an earlier instance list, from any node, must accept the current one as
    /// newer.
    fn assert_current_timestamps_are_highest(&self) {
        for (id, node) in &self.nodes {
            for (service, ever) in &self.highest_timestamps {
                let Some((_, stamp)) = node.registry.service_timestamps(service) else {
                    continue;
                };
                let shown = DistroSimulation::visible_instances(node, service);
                let others = ever.iter().filter(|(other, _)| **other != shown);
                let highest = others.map(|(_, stamp)| *stamp).max().unwrap_or_default();
                assert!(
                    stamp > highest,
                    "seed {}: node {id} shows {service} with {stamp:?}, and somebody showed it otherwise with {highest:?}",
                    self.seed
                );
            }
        }
    }

    fn assert_nodes_agree(&self) {
        let mut expected: BTreeMap<ServiceKey, HealthByPort> = BTreeMap::new();
        for client in &self.clients {
            let ports = expected.entry(client.service.clone()).or_default();
            if client.alive {
                ports.insert(client.endpoint.port, true);
            }
        }
        for (id, node) in &self.nodes {
            assert!(
                !node.distro.is_loading(),
                "seed {}: node {id} loads for ever",
                self.seed
            );
            for (service, ports) in &expected {
                assert_eq!(
                    &DistroSimulation::visible_instances(node, service),
                    ports,
                    "seed {}: node {id} shows something else of {service}",
                    self.seed
                );
            }
        }
    }

    /// Returns whether the replicas on every node equal the instance records of their origins.
    fn replicas_match_origins(&self) -> bool {
        let nodes = || self.nodes.values();
        nodes().all(|node| {
            nodes().all(|origin| {
                let theirs = origin.registry.local_records_digest();
                let ours = node.registry.origin_digest(origin.registry.local_origin());
                ours.map_or(*theirs == Digest::default(), |ours| ours == theirs)
            })
        })
    }
}

const SCENARIOS: [fn(u64); 3] = [
    |seed| DistroSimulation::new(seed).run(),
    |seed| DistroSimulation::new(seed).run_lasting_fault(),
    deployments::run,
];

fn run_scenarios(seed: u64) {
    for scenario in SCENARIOS {
        scenario(seed);
    }
}

/// Seeds that have found a bug.
const REGRESSION_SEEDS: [u64; 8] = [
    53,
    341,
    342,
    2_160,
    440_249_365_157,
    610_783_659_039,
    660_941_508_805,
    996_464_184_522,
];

#[test]
fn nodes_converge_under_random_faults() {
    match number_from_environment("DISTRO_SEED") {
        Some(seed) => run_scenarios(seed),
        None => (0..seed_count(6)).chain(REGRESSION_SEEDS).for_each(run_scenarios),
    }
}

#[test]
fn nodes_converge_with_fresh_seeds() {
    if number_from_environment("DISTRO_SEED").is_none() {
        let fresh: u64 = rand::rng().random_range(0..1 << 40);
        eprintln!("fresh seeds from {fresh}");
        (fresh..fresh + seed_count(1)).for_each(run_scenarios);
    }
}

fn seed_count(default: u64) -> u64 {
    number_from_environment("DISTRO_SEEDS").unwrap_or(default)
}

fn number_from_environment(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// A seed that has found the bug. It is tried first, because a search takes minutes.
fn triggering_seed(bug: RegistryBug) -> u64 {
    match bug {
        RegistryBug::PreviousRunNotFetched
        | RegistryBug::TombstoneForgotten
        | RegistryBug::RemovedStaysInDigest
        | RegistryBug::TimestampsNotSent
        | RegistryBug::TombstoneHidesOwners
        | RegistryBug::LostTimeoutsIgnored
        | RegistryBug::RestartAddsLead => 0,
        RegistryBug::LeadNeverShrinks | RegistryBug::PlaceholderReturns => 1,
        RegistryBug::ReconnectingClientsDropped
        | RegistryBug::DeadlinesAlwaysRestart
        | RegistryBug::GraceNeverEnds => 7,
        RegistryBug::RemovalsAreNotSent | RegistryBug::DeadlinesNotExtended => 8,
        RegistryBug::StoppingNodeAcknowledges => 6,
        RegistryBug::ExitHidesReconnectingOwner => 104,
        RegistryBug::SupersededRecordNotMarked => 139,
        RegistryBug::EndedMemberIsSilent => 49,
        RegistryBug::ServesBeforeLoading | RegistryBug::SecondReconnectEndsRegistration => 4,
        RegistryBug::NoGracePeriod
        | RegistryBug::UnhealthyAfterHeartbeat
        | RegistryBug::TimersRunWhileIsolated => 14,
        RegistryBug::StartingNodeSkipsReconnectWait => 19,
        _ => 251,
    }
}

/// All scenarios. Those that are most likely to find the bug come first.
fn scenarios_for(bug: RegistryBug) -> [fn(u64); 3] {
    let needs_deployments = matches!(
        bug,
        RegistryBug::PlaceholderReturns
            | RegistryBug::TombstoneHidesOwners
            | RegistryBug::LostTimeoutsIgnored
            | RegistryBug::RestartAddsLead
            | RegistryBug::LeadNeverShrinks
            | RegistryBug::SecondReconnectEndsRegistration
            | RegistryBug::ExitHidesReconnectingOwner
            | RegistryBug::StoppingNodeAcknowledges
            | RegistryBug::SupersededRecordNotMarked
            | RegistryBug::EndedMemberIsSilent
    );
    let mut scenarios = SCENARIOS;
    if needs_deployments {
        scenarios.reverse();
    }
    scenarios
}

#[test]
fn injected_bugs_are_detected() {
    const SEEDS: u64 = 300;
    let missed: Vec<RegistryBug> = RegistryBug::ALL
        .into_iter()
        .filter(|bug| {
            let found = [triggering_seed(*bug)].into_iter().chain(0..SEEDS).find(|seed| {
                // Run each seed on a separate thread, so that a panic leaves no thread-local state behind for the next
                // seed.
                let bug = *bug;
                let seed = *seed;
                let run = std::thread::spawn(move || {
                    set_enabled_bug(Some(bug));
                    for scenario in scenarios_for(bug) {
                        scenario(seed);
                    }
                });
                run.join().is_err()
            });
            eprintln!("{bug:?}: found with seed {found:?}");
            found.is_none()
        })
        .collect();
    assert_eq!(missed, [], "not found within {SEEDS} seeds");
}
