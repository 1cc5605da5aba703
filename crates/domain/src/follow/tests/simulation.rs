//! Seeded simulation of complete migrations. Applications restart in either registry, operators edit them in
//! both consoles, Nacos restarts, the connection is lost, and the sync fails over to another node.
//!
//! `SEEDS=10000 cargo test -p domain follow::tests::simulation` runs more seeds. A failure prints the event history of
//! the application.

mod cluster;
mod nacos;

use std::sync::Arc;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use self::cluster::Cluster;
use self::nacos::{Client, Nacos};
use crate::follow::{Registered, SyncSide};
use crate::model::Endpoint;
use crate::naming::{Instance, MetadataPatch, OverridePatch};

/// Duration of a step, in milliseconds.
const STEP_MS: u64 = 100;
/// Time within which both registries converge after a change, in milliseconds. It allows for a registration that is
/// masked by an operator override that the registry sync worker has not seen.
const CONVERGENCE_MS: u64 = 3_500;
/// Time within which both registries converge after a fault, in milliseconds. A lost write is retried after
/// 10 s, and a restart delays removals by 30 s.
const RECOVERY_MS: u64 = 35_000;

#[derive(Debug)]
struct Application {
    endpoint: Endpoint,
    client: Client,
    /// The registry on which the application runs.
    side: Option<SyncSide>,
    version: u32,
    /// The weight that an operator last set.
    weight: f64,
    is_offline: bool,
    /// Whether the values that operators last set have reached both registries.
    is_edit_synced: bool,
    /// Whether the values that operators last set must still apply.
    edit_applies: bool,
    /// Time of the last event for the application, in milliseconds.
    touched_ms: u64,
    event_log: Vec<String>,
}

impl Application {
    fn instance(&self) -> Arc<Instance> {
        Arc::new(Instance {
            metadata: [("version", self.version.to_string())].into_iter().collect(),
            ..Instance::default()
        })
    }
}

struct MigrationSimulation {
    random: StdRng,
    nacos: Nacos,
    cluster: Cluster,
    applications: Vec<Application>,
    /// Time until which the registry sync worker is inactive, in milliseconds.
    inactive_until_ms: u64,
    /// Start time of the last fault, in milliseconds.
    fault_start_ms: u64,
    /// Time at which the last fault stops having an effect, in milliseconds.
    fault_end_ms: u64,
}

impl MigrationSimulation {
    fn new(seed: u64) -> MigrationSimulation {
        let mut random = StdRng::seed_from_u64(seed);
        let keeps_edits = !seed.is_multiple_of(4);
        let application = |port: u16| Application {
            endpoint: Endpoint::new("10.0.0.1", port, ""),
            client: match random.random_bool(0.5) {
                true if keeps_edits => Client::Grpc,
                _ => Client::Http,
            },
            side: None,
            version: 0,
            weight: 1.0,
            is_offline: false,
            is_edit_synced: true,
            edit_applies: true,
            touched_ms: 0,
            event_log: Vec::new(),
        };
        MigrationSimulation {
            applications: (1..=4).map(application).collect(),
            random,
            nacos: Nacos::new(keeps_edits),
            cluster: Cluster::default(),
            inactive_until_ms: 0,
            fault_start_ms: 0,
            fault_end_ms: 0,
        }
    }

    /// Advances time for the remote registry, its clients and the registry sync worker.
    fn step(&mut self, loses: f64) {
        let now_ms = self.nacos.now_ms + STEP_MS;
        self.nacos.advance_time(now_ms);
        let is_beat = now_ms.is_multiple_of(5_000);
        for one in self
            .applications
            .iter()
            .filter(|one| one.side == Some(SyncSide::Remote))
        {
            if is_beat && !self.nacos.heartbeat(&one.endpoint, one.client) {
                self.nacos
                    .register(&one.endpoint, one.client, one.instance(), false);
            }
        }
        if now_ms < self.inactive_until_ms {
            return;
        }
        if is_beat {
            self.cluster.send_heartbeats(&mut self.nacos);
        }
        self.cluster.run_sync_cycle(&mut self.nacos, || {
            let is_lost = self.random.random_bool(loses);
            if is_lost {
                self.fault_start_ms = 0;
                self.fault_end_ms = now_ms + RECOVERY_MS;
            }
            is_lost
        });
    }

    /// Injects a fault: a lost connection, a leader failure or a Nacos restart.
    fn inject_fault(&mut self) {
        let what = ["lost link", "new leader", "restart"][self.random.random_range(0..3)];
        self.inactive_until_ms = self.nacos.now_ms + self.random.random_range(5_000..20_000);
        self.fault_end_ms = self.inactive_until_ms + RECOVERY_MS;
        self.fault_start_ms = self.nacos.now_ms;
        self.cluster.session_id += 1;
        match what {
            "new leader" => self.cluster.fail_over(),
            "restart" => self.nacos.restart(),
            _ => {}
        }
        for one in &mut self.applications {
            one.event_log.push(format!(
                "{}: {what} until {}",
                self.nacos.now_ms, self.inactive_until_ms
            ));
        }
    }

    fn start_application(&mut self, number: usize, side: SyncSide) {
        let one = &mut self.applications[number];
        (one.side, one.version) = (Some(side), one.version + 1);
        let endpoint = one.endpoint.clone();
        let instance = one.instance();
        let healthy = true;
        let sides = &mut self.cluster.sides;
        match (side, one.client) {
            (SyncSide::Remote, client) => self.nacos.register(&endpoint, client, instance, false),
            (SyncSide::Local, _) => drop(sides.clients.insert(endpoint, Registered { instance, healthy })),
        }
    }

    fn stop_application(&mut self, number: usize) {
        let one = &mut self.applications[number];
        match (one.side.take(), one.client) {
            (Some(SyncSide::Remote), client) => drop(self.nacos.deregister(&one.endpoint, client)),
            _ => drop(self.cluster.sides.clients.remove(&one.endpoint)),
        }
    }

    /// Simulates an operator's edit in a console, which submits the entire row.
    fn edit_in_console(&mut self, number: usize, side: SyncSide) {
        let one = &mut self.applications[number];
        let row = match side {
            SyncSide::Remote => self.nacos.visible_instance(&one.endpoint),
            SyncSide::Local => self.cluster.visible_instance(&one.endpoint),
        };
        // The registry sync worker cannot distinguish this console edit from the expiry of a Nacos instance
        // override; docs/reference/migration-data.md documents the limitation.
        let is_unclear = side == SyncSide::Remote && self.nacos.is_override_expiring(&one.endpoint);
        let Some(row) = row.filter(|_| !is_unclear) else {
            return;
        };
        if self.random.random_bool(0.5) {
            one.is_offline = !one.is_offline;
        } else {
            one.weight += 1.0;
        }
        one.is_edit_synced = false;
        let weight = one.weight;
        let enabled = !one.is_offline;
        let metadata = row.metadata.clone();
        match side {
            SyncSide::Remote => {
                let row = Instance {
                    weight,
                    enabled,
                    metadata,
                    id: None,
                };
                self.nacos.edit_instance(&one.endpoint, Arc::new(row));
            }
            SyncSide::Local => {
                let patch = OverridePatch {
                    weight: Some(weight),
                    enabled: Some(enabled),
                    metadata: MetadataPatch::Set(metadata),
                    ..OverridePatch::default()
                };
                self.cluster.patch_override(&one.endpoint, &patch);
            }
        }
    }

    /// Applies at most one random event to an application. No event occurs until the last edit has reached
    /// both registries.
    fn apply_random_event(&mut self, number: usize) {
        let now_ms = self.nacos.now_ms;
        let one = &self.applications[number];
        let is_agreed = now_ms >= one.touched_ms + CONVERGENCE_MS && now_ms >= self.fault_end_ms;
        let [there, here] = [
            self.nacos.visible_instance(&one.endpoint),
            self.cluster.visible_instance(&one.endpoint),
        ]
        .map(|it| {
            it.map(|it| {
                (
                    it.weight,
                    it.enabled,
                    it.metadata.get("version").map(str::to_owned),
                )
            })
        });
        // If both registries change concurrently, the local side wins. After a failover, the new leader treats all
        // changes since the previous leader's last sync as concurrent.
        let is_alike = there == here
            && (now_ms >= self.fault_end_ms || one.touched_ms + CONVERGENCE_MS < self.fault_start_ms);
        let side = [SyncSide::Remote, SyncSide::Local][self.random.random_range(0..2)];
        let what = match one.side {
            // Startup takes at least one second.
            None if now_ms >= one.touched_ms + 1_000 && self.random.random_bool(0.05) => "start",
            Some(_) if !one.is_edit_synced || !self.random.random_bool(0.01) => return,
            // Nacos 1 loses edits when it restarts, so edits are generated only while no fault is active.
            Some(_) if is_alike && (is_agreed || self.nacos.keeps_edits) && self.random.random_bool(0.5) => {
                "edit"
            }
            Some(_) => "stop",
            _ => return,
        };
        match what {
            "start" => self.start_application(number, side),
            "stop" => self.stop_application(number),
            _ => self.edit_in_console(number, side),
        }
        let one = &mut self.applications[number];
        one.touched_ms = now_ms;
        one.edit_applies = self.nacos.keeps_edits;
        let weight = one.weight;
        let is_offline = one.is_offline;
        one.event_log.push(format!(
            "{now_ms}: {what} {side:?}, weight {weight}, offline {is_offline}"
        ));
    }

    /// Checks that consumers see the expected state of an application.
    fn check_application(&mut self, number: usize) -> Result<(), &'static str> {
        let now_ms = self.nacos.now_ms;
        let one = &mut self.applications[number];
        let both = [
            self.nacos.visible_instance(&one.endpoint),
            self.cluster.visible_instance(&one.endpoint),
        ];
        let is_due = now_ms >= one.touched_ms + CONVERGENCE_MS && now_ms >= self.fault_end_ms;
        let is_as_asked = |it: &Arc<Instance>| it.weight == one.weight && it.enabled != one.is_offline;
        let is_obeyed = both.iter().all(|it| it.as_ref().is_some_and(is_as_asked));
        let is_served = both.iter().flatten().any(|it| it.enabled);
        if self.nacos.keeps_edits && one.is_offline && one.is_edit_synced && is_served {
            return Err("it was offline on both sides, and is served");
        }
        one.is_edit_synced |= is_obeyed || !self.nacos.keeps_edits;
        let version = |it: &Instance| it.metadata.get("version").map(str::to_owned);
        match (&both, one.side) {
            _ if !is_due => Ok(()),
            (_, None) if is_served => Err("it has stopped, and is served"),
            (_, None) => Ok(()),
            ([Some(there), Some(here)], _) => {
                if (there.weight, there.enabled, version(there)) != (here.weight, here.enabled, version(here))
                {
                    Err("the sides differ")
                } else if one.edit_applies && !is_obeyed {
                    Err("it is not as operators have set it")
                } else {
                    Ok(())
                }
            }
            _ => Err("it runs, and one side lacks it"),
        }
    }

    fn check_all_applications(&mut self, seed: u64) {
        for number in 0..self.applications.len() {
            let Err(reason) = self.check_application(number) else {
                continue;
            };
            let one = &self.applications[number];
            let there = self.nacos.visible_instance(&one.endpoint);
            let here = self.cluster.visible_instance(&one.endpoint);
            let story = one.event_log[one.event_log.len().saturating_sub(12)..].join("\n");
            let now_ms = self.nacos.now_ms;
            let client = one.client;
            panic!("seed {seed}, {client:?}, at {now_ms}: {reason}\n{story}\nthere {there:?}\nhere {here:?}");
        }
    }
}

fn run(seed: u64) {
    let mut world = MigrationSimulation::new(seed);
    for _ in 0..4_000 {
        world.step(0.005);
        if world.nacos.now_ms >= world.fault_end_ms && world.random.random_bool(0.001) {
            world.inject_fault();
        }
        (0..world.applications.len()).for_each(|number| world.apply_random_event(number));
        world.check_all_applications(seed);
    }
    // Without changes, the registry sync worker becomes idle.
    (0..1_000).for_each(|_| world.step(0.0));
    let written = world.cluster.written;
    (0..200).for_each(|_| world.step(0.0));
    world.check_all_applications(seed);
    assert_eq!(world.cluster.written, written, "seed {seed}: it goes on writing");
    // Stop all applications. If mirrored instances were synced back, they would keep each other alive.
    (0..world.applications.len()).for_each(|number| world.stop_application(number));
    (0..1_000).for_each(|_| world.step(0.0));
    let cluster = &world.cluster;
    let is_empty =
        cluster.sides.copies.is_empty() && cluster.records.is_empty() && cluster.sync_state.is_empty();
    assert!(
        is_empty && world.nacos.records.is_empty(),
        "seed {seed}: {cluster:?}"
    );
}

#[test]
fn both_sides_converge_on_running_instances_and_operator_edits() {
    let seeds = std::env::var("SEEDS").map_or(8, |seeds| seeds.parse().expect("a number"));
    let failed = (0..seeds).filter(|seed| std::panic::catch_unwind(|| run(*seed)).is_err());
    assert_eq!(failed.take(8).collect::<Vec<u64>>(), [0; 0]);
}
