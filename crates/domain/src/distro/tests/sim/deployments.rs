//! Providers are deployed, changed and stopped during a fault. They have values and their own timeouts, and they share
//! and reuse addresses. After each step:
//!
//! - A running provider is listed, whatever the other workers at its address do, and even if it reconnects twice and
//!   registers late.
//! - Values that a provider has replaced never return, and neither does a provider that has left.
//! - A dead HTTP provider leaves by its own timeout, or by that of an operator.
//! - A consumer that discards lower timestamps has the list of its node, and timestamps stay near the wall clock.

mod consumers;
mod providers;
mod workers;

use super::*;
use crate::naming::BackupClock;
use consumers::Consumer;
use providers::Provider;

const PROVIDER_COUNT: u16 = 12;
const FAULT_START_MS: u64 = 15_000;
const END_MS: u64 = 160_000;
/// Time within which a change reaches all connected nodes.
const PROPAGATION_MS: u64 = 2_000;
/// Time for which a stopping node stays connected to its peers.
const STOP_MS: u64 = 1_500;
/// The node that a partition isolates.
const ISOLATED: u64 = 3;
/// The lead that some clusters inherit from an older version. It is gone before the end of the run.
const INHERITED_LEAD_MS: u64 = 50_000;

#[derive(Clone, Copy, Debug)]
enum Event {
    /// A node disconnects its clients. It ends with a later `Crash`.
    BeginStop(u64),
    Crash(u64),
    Start(u64),
    /// Replaces the disks of all nodes, and restores a backup on the first.
    Restore,
    /// Isolates a node until this time.
    Partition(u64),
    /// A node asks its clients to move.
    Evacuate(u64),
}

struct Deployment {
    cluster: DistroSimulation,
    providers: Vec<Provider>,
    consumers: Vec<Consumer>,
    /// The remaining events of the fault, each with its time.
    events: VecDeque<(u64, Event)>,
    /// The last time at which the set of connected nodes changed.
    disturbed_ms: u64,
    /// The last time at which the process of a node ended.
    crashed_ms: u64,
    /// The lead of list timestamps at the start of the run.
    inherited_lead_ms: u64,
    /// The node that has disconnected its clients, and is still connected to its peers.
    stopping: Option<u64>,
}

pub(super) fn run(seed: u64) {
    let mut deployment = Deployment::new(seed);
    while deployment.cluster.now_ms < END_MS {
        deployment.continue_fault();
        deployment.step_providers();
        deployment.cluster.step();
        deployment.check_providers();
        deployment.step_consumers();
    }
}

fn plan_fault(seed: u64, random: &mut StdRng) -> VecDeque<(u64, Event)> {
    let start_ms = FAULT_START_MS;
    let mut events = VecDeque::new();
    let mut restart = |nodes: &[u64], at_ms: u64, down_ms: u64| {
        events.extend(nodes.iter().map(|id| (at_ms, Event::Crash(*id))));
        events.extend(nodes.iter().map(|id| (at_ms + down_ms, Event::Start(*id))));
    };
    match seed % 6 {
        0 => {
            let period_ms = random.random_range(10_000..40_000);
            for id in 1..=SIMULATED_NODE_COUNT {
                let at_ms = start_ms + (id - 1) * period_ms;
                events.extend([
                    (at_ms, Event::BeginStop(id)),
                    (at_ms + STOP_MS, Event::Crash(id)),
                    (at_ms + STOP_MS + 2_000, Event::Start(id)),
                ]);
            }
        }
        1 if seed % 12 == 7 => {
            let crash_ms = start_ms + random.random_range(500..4_000);
            restart(&[1], crash_ms, random.random_range(1_000..70_000));
            events.push_front((start_ms, Event::Evacuate(1)));
        }
        1 => restart(&[1], start_ms, random.random_range(1_000..70_000)),
        2 => restart(&[1, 2], start_ms, random.random_range(20_000..120_000)),
        3 => restart(&[1, 2, 3], start_ms, 2_000),
        4 => events.extend([(start_ms, Event::Restore), (start_ms + 60_000, Event::Restore)]),
        _ => {
            let until_ms = start_ms + random.random_range(25_000..80_000);
            events.extend([
                (start_ms, Event::Partition(until_ms)),
                (start_ms + 20_000, Event::Evacuate(ISOLATED)),
            ]);
        }
    }
    events
}

impl Deployment {
    fn new(seed: u64) -> Deployment {
        let mut cluster = DistroSimulation::new(seed);
        cluster.persists_records = true;
        let inherited_lead_ms = if cluster.random_chance(500) {
            INHERITED_LEAD_MS
        } else {
            0
        };
        let wall_ms = wall_clock_ms(0, 0);
        let saved = saved_clocks(wall_ms, Timestamp(wall_ms + inherited_lead_ms));
        for (id, node) in &mut cluster.nodes {
            *node = new_simulated_node(*id, 0, 0, saved);
        }
        cluster.advance_time(PROPAGATION_MS);
        Deployment {
            providers: (0..PROVIDER_COUNT).map(Provider::new).collect(),
            consumers: cluster.services.iter().cloned().map(Consumer::new).collect(),
            events: plan_fault(seed, &mut cluster.random),
            disturbed_ms: 0,
            crashed_ms: 0,
            inherited_lead_ms,
            stopping: None,
            cluster,
        }
    }

    fn continue_fault(&mut self) {
        let now_ms = self.cluster.now_ms;
        while let Some((_, event)) = self.events.pop_front_if(|(at_ms, _)| *at_ms <= now_ms) {
            self.cluster.trace(|| format!("{event:?}"));
            self.disturbed_ms = now_ms;
            match event {
                Event::BeginStop(id) => self.begin_stop(id),
                Event::Crash(id) => self.crash(id, false),
                Event::Start(id) => self.start(id),
                Event::Restore => self.restore(),
                Event::Partition(until_ms) => self
                    .cluster
                    .cut
                    .extend([1, 2].map(|id| ((id, ISOLATED), until_ms))),
                Event::Evacuate(id) => self.evacuate(id),
            }
        }
    }

    fn begin_stop(&mut self, id: u64) {
        self.stopping = Some(id);
        let now_ms = self.cluster.node_time_ms(id);
        let node = self.cluster.nodes.get_mut(&id).expect("a node");
        node.distro.begin_stop(now_ms, &mut node.registry);
        self.disconnect_workers(id);
    }

    fn crash(&mut self, id: u64, wiped: bool) {
        self.stopping = None;
        self.crashed_ms = self.cluster.now_ms;
        self.cluster.crash(id, wiped);
        self.disconnect_workers(id);
    }

    fn evacuate(&mut self, id: u64) {
        for connection in self.disconnect_workers(id) {
            let (registry, now_ms) = self.registry(id);
            registry.on_client_disconnected(now_ms, &connection);
            registry.retain_moved_instances(now_ms, &connection);
        }
    }

    fn start(&mut self, id: u64) {
        self.cluster.restart_node(id);
        (0..self.providers.len()).for_each(|index| self.apply_override(index));
    }

    fn restore(&mut self) {
        let wall_ms = wall_clock_ms(self.cluster.now_ms, 0);
        let (registry, now_ms) = self.registry(1);
        let backup = BackupClock {
            version: env!("CARGO_PKG_VERSION"),
            created_ms: wall_ms,
            lead_ms: Some(registry.logical_times(now_ms).lists.0 - wall_ms),
        };
        (1..=SIMULATED_NODE_COUNT).for_each(|id| self.crash(id, true));
        self.cluster.advance_time(1_000);

        let now_ms = self.cluster.now_ms;
        let wall_ms = wall_clock_ms(now_ms, 0);
        let saved = saved_clocks(wall_ms, backup.restored_list_timestamp(wall_ms));
        let mut restored = new_simulated_node(1, now_ms, 0, saved);
        restored
            .distro
            .set_reregistration_deadline(CLOCK_START_MS + REREGISTRATION_WAIT_MS);
        self.cluster.nodes.insert(1, restored);
        (1..=SIMULATED_NODE_COUNT).for_each(|id| self.start(id));
        self.providers.iter_mut().for_each(Provider::forget_registrations);
    }

    /// The registry of a node, and its monotonic time.
    fn registry(&mut self, id: u64) -> (&mut Registry, u64) {
        let now_ms = self.cluster.node_time_ms(id);
        (
            &mut self.cluster.nodes.get_mut(&id).expect("a node").registry,
            now_ms,
        )
    }

    /// Whether a node is partitioned, or has not yet caught up after its partition.
    fn is_isolated(&self, id: u64) -> bool {
        let cluster = &self.cluster;
        let is_healing = cluster.healed_ms > 0 && cluster.now_ms < cluster.healed_ms + PROPAGATION_MS;
        id == ISOLATED && (is_healing || !cluster.cut.is_empty())
    }

    /// The nodes whose lists must be right.
    fn serving_nodes(&self) -> Vec<u64> {
        let is_serving = |id: &u64| self.cluster.nodes[id].serves_reads(self.cluster.node_time_ms(*id));
        (1..=SIMULATED_NODE_COUNT)
            .filter(is_serving)
            .filter(|id| !self.is_isolated(*id))
            .collect()
    }

    fn pick_node(&mut self) -> Option<u64> {
        self.cluster
            .pick_available_node()
            .filter(|id| !self.is_isolated(*id) && self.stopping != Some(*id))
    }
}

fn saved_clocks(wall_ms: u64, lists: Timestamp) -> SavedClocks {
    SavedClocks {
        saved_ms: wall_ms,
        lists,
        records_ahead_ms: 0,
    }
}
