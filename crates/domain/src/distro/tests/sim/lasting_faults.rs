//! Faults that last longer than every grace period. At each step of the fault and of its healing, running providers
//! must be listed (A1), and dead ones must have left the lists in time (A2).

use super::*;

const FAULT_MS: u64 = 150_000;
const HEALING_MS: u64 = 70_000;
/// The grace period, and the time to adopt and release the instances of a failed node.
const DEAD_LISTED_MAX_MS: u64 = 65_000;
/// The node that crashes or loses its links.
const AFFECTED: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    CrashLoop,
    FlappingLink,
    CrashLoopAndFlappingLink,
    /// The clients of the affected node move to the others.
    Isolation,
    /// All links fail, clients move between the nodes, and the links return one by one.
    Outage,
}

impl DistroSimulation {
    pub(super) fn run_lasting_fault(mut self) {
        use Fault::*;
        let fault = [
            CrashLoop,
            FlappingLink,
            CrashLoopAndFlappingLink,
            Isolation,
            Outage,
        ][(self.seed % 5) as usize];
        for _ in 0..16 {
            self.new_client();
        }
        self.advance_time(20_000);
        let start_ms = self.now_ms;
        let period_ms = self.random.random_range(8..14) * 1_000;
        let mut deaths = BTreeMap::new();
        while self.now_ms < start_ms + FAULT_MS + HEALING_MS {
            match self.now_ms - start_ms {
                elapsed_ms @ ..FAULT_MS => self.continue_fault(fault, elapsed_ms, period_ms),
                FAULT_MS => self.restart(),
                _ => {}
            }
            if fault != Outage && self.now_ms > start_ms + 50_000 && self.random_chance(8) {
                let place = self.random.random_range(0..10);
                self.kill_client(place);
                deaths.entry(place).or_insert(self.now_ms);
            }
            self.step();
            let has_healed = self.now_ms > start_ms + FAULT_MS + 20_000;
            for id in (1..=SIMULATED_NODE_COUNT).filter(|id| *id != AFFECTED || fault == Outage || has_healed)
            {
                self.assert_consumer_view(id, fault, &deaths);
            }
        }
    }

    fn continue_fault(&mut self, fault: Fault, elapsed_ms: u64, period_ms: u64) {
        use Fault::*;
        if [CrashLoop, CrashLoopAndFlappingLink].contains(&fault) {
            match elapsed_ms % period_ms {
                0 => self.crash(AFFECTED, false),
                3_000 => self.restart(),
                _ => {}
            }
        }
        if [FlappingLink, CrashLoopAndFlappingLink].contains(&fault)
            && elapsed_ms.is_multiple_of(period_ms + 1_000)
        {
            self.cut.insert((1, AFFECTED), self.now_ms + 6_000);
        }
        if [Isolation, Outage].contains(&fault) && elapsed_ms == 0 {
            for link in [(1, 2), (1, 3), (2, 3)]
                .into_iter()
                .skip(usize::from(fault == Isolation))
            {
                self.cut
                    .insert(link, self.now_ms + FAULT_MS + self.random.random_range(0..10_000));
            }
        }
        let is_asked = match fault {
            Isolation => elapsed_ms >= 8_000,
            Outage => [8_000, 20_000, 60_000].contains(&elapsed_ms),
            _ => false,
        };
        for place in (0..self.clients.len()).filter(|_| is_asked) {
            let next_ms = self.now_ms
                + if elapsed_ms == 8_000 {
                    self.random.random_range(0..30_000)
                } else {
                    0
                };
            if let ClientTransport::Connected {
                to: Some((id, connection)),
                ..
            } = &self.clients[place].transport
                && (*id == AFFECTED || fault == Outage)
            {
                let there = self.node_time_ms(*id);
                self.nodes
                    .get_mut(id)
                    .expect("a node")
                    .registry
                    .retain_moved_instances(there, connection);
                self.clients[place].transport = ClientTransport::Connected { to: None, next_ms };
            }
        }
    }

    fn assert_consumer_view(&self, id: u64, fault: Fault, deaths: &BTreeMap<usize, u64>) {
        for (place, client) in self.clients.iter().enumerate() {
            let instance = self.nodes[&id]
                .registry
                .instance(&client.service, &client.endpoint);
            let is_listed = instance.is_some_and(|it| it.healthy);
            let is_right = match deaths.get(&place) {
                None => is_listed,
                Some(died_ms) => !is_listed || self.now_ms < died_ms + DEAD_LISTED_MAX_MS,
            };
            if !is_right {
                self.trace_records(client);
            }
            assert!(
                is_right,
                "seed {}, {fault:?} at {} ms: node {id} lists {}: {is_listed}; it died at {:?}",
                self.seed,
                self.now_ms,
                client.endpoint,
                deaths.get(&place)
            );
        }
    }
}
