//! All nodes restart simultaneously, and some clients need minutes to register again because their SDKs first restore
//! their subscriptions one by one. In the meantime, subscribers must not be notified that these instances are gone.
//! Instances of dead clients must be removed in time.

use crate::distro::GRACE_PERIOD_MS;

use super::*;

/// Numbers of clients that crash together with the nodes, that re-register immediately, and that re-register late.
const DEAD_CLIENTS: usize = 4;
const IMMEDIATE_RECONNECT_CLIENTS: usize = 4;
const LATE_RECONNECT_CLIENTS: usize = 4;
/// Maximum pause of a client between restoring two subscriptions, in milliseconds.
const RESUBSCRIBE_PAUSE_MAX_MS: u64 = 12_000;

/// A client that is connected and has not registered yet.
struct ResubscribingClient {
    index: usize,
    node: u64,
    connection: Arc<str>,
    /// Time at which the client subscribes to the next service.
    next_ms: u64,
    /// Time at which the client registers its instance.
    registers_ms: u64,
}

impl DistroSimulation {
    pub(super) fn run_late_client_scenario(mut self) {
        self.persists_records = true;
        for _ in 0..DEAD_CLIENTS + IMMEDIATE_RECONNECT_CLIENTS + LATE_RECONNECT_CLIENTS {
            self.new_client();
            if let Some(client) = self.clients.last_mut() {
                client.transport = ClientTransport::Connected { to: None, next_ms: 0 };
            }
        }
        // Instance records must be persisted on their node and replicated to the others.
        self.advance_time(40_000);
        for id in 1..=SIMULATED_NODE_COUNT {
            self.crash(id, false);
        }
        for client in self.clients.iter_mut().take(DEAD_CLIENTS) {
            client.alive = false;
        }
        for client in self
            .clients
            .iter_mut()
            .skip(DEAD_CLIENTS + IMMEDIATE_RECONNECT_CLIENTS)
        {
            client.transport = ClientTransport::Connected {
                to: None,
                next_ms: u64::MAX,
            };
        }
        self.advance_time(1_000);
        for id in 1..=SIMULATED_NODE_COUNT {
            self.restart_node(id);
        }
        let restarted_ms = self.now_ms;
        let mut restoring: Vec<ResubscribingClient> = Vec::new();
        for place in DEAD_CLIENTS + IMMEDIATE_RECONNECT_CLIENTS
            ..DEAD_CLIENTS + IMMEDIATE_RECONNECT_CLIENTS + LATE_RECONNECT_CLIENTS
        {
            self.advance_time(300);
            restoring.push(self.start_late_client(place));
        }
        while !restoring.is_empty() {
            self.step();
            restoring.retain_mut(|client| self.step_resubscribing_client(client));
            self.assert_no_live_instance_removed();
            if self.now_ms > restarted_ms + GRACE_PERIOD_MS + 8_000 {
                self.assert_dead_instances_removed();
            }
        }
        self.advance_time(CONVERGENCE_MS);
        self.assert_nodes_agree();
    }

    pub(super) fn advance_time(&mut self, ms: u64) {
        let end = self.now_ms + ms;
        while self.now_ms < end {
            self.step();
        }
    }

    fn start_late_client(&mut self, index: usize) -> ResubscribingClient {
        let node = self.random.random_range(1..=SIMULATED_NODE_COUNT);
        let connection = self.new_connection_id(index);
        let there = self.node_time_ms(node);
        let registry = &mut self.nodes.get_mut(&node).expect("one of them").registry;
        registry.on_client_connected(there, &connection);
        ResubscribingClient {
            index,
            node,
            connection,
            next_ms: self.now_ms + self.random.random_range(0..RESUBSCRIBE_PAUSE_MAX_MS),
            registers_ms: self.now_ms + self.random.random_range(50_000..130_000),
        }
    }

    /// Advances a client that restores its subscriptions and then registers. Returns false once the client has
    /// registered.
    fn step_resubscribing_client(&mut self, client: &mut ResubscribingClient) -> bool {
        if self.now_ms >= client.registers_ms {
            self.clients[client.index].transport = ClientTransport::Connected { to: None, next_ms: 0 };
            return false;
        }
        if self.now_ms >= client.next_ms {
            client.next_ms = self.now_ms + self.random.random_range(0..RESUBSCRIBE_PAUSE_MAX_MS);
            let there = self.node_time_ms(client.node);
            let node = self.nodes.get_mut(&client.node).expect("one of them");
            node.registry.extend_reconnect_window(there, &client.connection);
        }
        true
    }

    fn assert_no_live_instance_removed(&self) {
        for client in self.clients.iter().filter(|client| client.alive) {
            for (id, node) in &self.nodes {
                let shown = DistroSimulation::visible_instances(node, &client.service);
                let is_told_away =
                    node.serves_reads(self.node_time_ms(*id)) && !shown.contains_key(&client.endpoint.port);
                if is_told_away {
                    self.trace_records(client);
                }
                assert!(
                    !is_told_away,
                    "seed {} at {} ms: node {id} does not show {}, which comes back late",
                    self.seed, self.now_ms, client.endpoint
                );
            }
        }
    }

    fn assert_dead_instances_removed(&self) {
        for client in self.clients.iter().filter(|client| !client.alive) {
            for (id, node) in &self.nodes {
                let shown = DistroSimulation::visible_instances(node, &client.service);
                assert!(
                    !shown.contains_key(&client.endpoint.port),
                    "seed {} at {} ms: node {id} still shows {}, which is dead",
                    self.seed,
                    self.now_ms,
                    client.endpoint
                );
            }
        }
    }
}
