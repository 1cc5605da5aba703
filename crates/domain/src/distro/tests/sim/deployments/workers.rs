//! The processes of a provider, and how their SDKs keep an instance registered.

use super::*;

/// The interval at which a slow SDK registers again if it has reconnected.
const REDO_INTERVAL_MS: u64 = 30_000;
/// The longest time before a reconnect, and between two of them.
const RECONNECT_DELAY_MAX_MS: u64 = 8_000;

pub(super) struct Worker {
    pub(super) connection: Option<Connection>,
    /// The time of the next heartbeat, or of the next attempt to connect.
    next_ms: u64,
    /// The time of the last heartbeat.
    pub(super) heartbeat_ms: u64,
    /// A slow SDK registers again only by a timer, and can reconnect twice.
    is_slow: bool,
    /// The time at which a worker that has lost its registration may send it again.
    redo_ms: u64,
    /// The time at which the worker replaces its new connection.
    second_reconnect_ms: Option<u64>,
}

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) node: u64,
    pub(super) id: Arc<str>,
    pub(super) opened_ms: u64,
    pub(super) registered_ms: Option<u64>,
}

impl Worker {
    pub(super) fn new(random: &mut StdRng) -> Worker {
        Worker {
            connection: None,
            next_ms: 0,
            heartbeat_ms: 0,
            is_slow: random.random_bool(0.4),
            redo_ms: 0,
            second_reconnect_ms: None,
        }
    }
}

impl Deployment {
    /// Whether a worker has registered on a connection that it keeps, to a node that is not partitioned.
    pub(super) fn is_settled(&self, worker: &Worker) -> bool {
        let is_registered = |connection: &Connection| {
            connection.registered_ms.is_some() && !self.is_isolated(connection.node)
        };
        worker.second_reconnect_ms.is_none() && worker.connection.as_ref().is_some_and(is_registered)
    }

    /// Sends a heartbeat, reconnects or registers again, if that is due.
    pub(super) fn keep_alive(&mut self, index: usize, worker: usize) {
        let now_ms = self.cluster.now_ms;
        if let Some(timeout_ms) = self.providers[index].timeout_ms {
            return self.send_heartbeat_if_due(index, worker, timeout_ms);
        }
        let state = &self.providers[index].workers[worker];
        match &state.connection {
            None if now_ms >= state.next_ms => self.reconnect(index, worker),
            Some(_) if state.second_reconnect_ms.is_some_and(|at_ms| at_ms <= now_ms) => {
                self.replace_connection(index, worker);
            }
            Some(connection) if connection.registered_ms.is_none() && now_ms >= state.redo_ms => {
                self.register(index, worker, connection.node);
                self.providers[index].workers[worker].redo_ms = now_ms + REDO_INTERVAL_MS;
            }
            _ => {}
        }
    }

    fn send_heartbeat_if_due(&mut self, index: usize, worker: usize, timeout_ms: u64) {
        let time_ms = self.cluster.now_ms;
        if time_ms < self.providers[index].workers[worker].next_ms {
            return;
        }
        let Some(id) = self.find_node() else {
            return;
        };
        let (service, endpoint) = self.instance_key(index);
        let (registry, now_ms) = self.registry(self.cluster.responsible_node(id, &service));
        if registry.heartbeat(now_ms, &service, &endpoint, None) == HeartbeatResult::Unknown {
            self.register(index, worker, id);
        }
        let state = &mut self.providers[index].workers[worker];
        state.heartbeat_ms = time_ms;
        state.next_ms = time_ms + timeout_ms / 2;
    }

    fn reconnect(&mut self, index: usize, worker: usize) {
        let Some(id) = self.find_node() else {
            return;
        };
        self.connect(index, worker, id);

        let now_ms = self.cluster.now_ms;
        let random = &mut self.cluster.random;
        let state = &mut self.providers[index].workers[worker];
        state.redo_ms = now_ms;
        if state.is_slow {
            // The timer is more likely to fire on the first connection than in reality.
            let delay_max_ms = [RECONNECT_DELAY_MAX_MS, REDO_INTERVAL_MS][random.random_range(0..2)];
            state.redo_ms += random.random_range(0..delay_max_ms);
            let second_ms = now_ms + random.random_range(500..RECONNECT_DELAY_MAX_MS);
            state.second_reconnect_ms = random.random_bool(0.7).then_some(second_ms);
        }
    }

    /// Opens a second connection, possibly to another node, and then closes the first.
    fn replace_connection(&mut self, index: usize, worker: usize) {
        let Some(id) = self.find_node() else {
            return;
        };
        let state = &mut self.providers[index].workers[worker];
        state.second_reconnect_ms = None;
        let first = state.connection.take().expect("a connection");
        self.connect(index, worker, id);

        self.cluster.trace(|| format!("{first:?} is replaced"));
        let (registry, now_ms) = self.registry(first.node);
        registry.disconnect(now_ms, &first.id);
    }

    pub(super) fn connect(&mut self, index: usize, worker: usize, node: u64) {
        let id = self.cluster.new_connection_id(index);
        self.cluster.trace(|| format!("{id} connects to node {node}"));
        let (registry, now_ms) = self.registry(node);
        registry.on_client_connected(now_ms, &id);

        let opened_ms = self.cluster.now_ms;
        let provider = &mut self.providers[index];
        provider.connected_ms.push(opened_ms);
        provider.workers[worker].connection = Some(Connection {
            node,
            id,
            opened_ms,
            registered_ms: None,
        });
    }

    /// Makes the workers of a node reconnect, and returns their connections.
    pub(super) fn disconnect_workers(&mut self, from: u64) -> Vec<Arc<str>> {
        let now_ms = self.cluster.now_ms;
        let random = &mut self.cluster.random;
        let mut closed = Vec::new();
        for worker in self
            .providers
            .iter_mut()
            .flat_map(|provider| &mut provider.workers)
        {
            if let Some(connection) = worker.connection.take_if(|connection| connection.node == from) {
                let delay_max_ms = [1_000, RECONNECT_DELAY_MAX_MS][random.random_range(0..2)];
                worker.next_ms = now_ms + random.random_range(200..delay_max_ms);
                worker.second_reconnect_ms = None;
                closed.push(connection.id);
            }
        }
        closed
    }

    /// Tries several nodes, as an SDK does.
    fn find_node(&mut self) -> Option<u64> {
        (0..10).find_map(|_| self.pick_node())
    }
}
