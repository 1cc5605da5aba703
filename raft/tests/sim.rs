//! Deterministic simulation of entire clusters in virtual time. The first phase injects faults; in the second, the
//! faults stop and the cluster must recover. See `sim/invariants` for the checks after every step, `sim/plan.rs` for
//! the parameters derived from a seed, and `sim/heal.rs` for the second phase.
//!
//! ```text
//! cargo test -p raft --test sim                                    what CI runs
//! SIM_SEED=17 SIM_TRACE=1 cargo test -p raft --test sim single_seed   one seed, every event on stderr
//! SIM_SEEDS=100000 SIM_STEPS=5000 cargo test -p raft --test sim random_seeds -- --nocapture
//!                                                                  a long run over fresh seeds
//! SIM_FAILURES=10 ...                                              continues until this many seeds have failed
//! cargo test -p raft --test sim --features seeded-bugs injected    the simulator finds its injected bugs
//! ```
//!
//! A *step* is a delivered message, a disk completion, a client operation or a fault; idle ticks do not count. A batch
//! of seeds fails if one of the events in `sim/counters.rs` never occurred.

mod sim {
    pub(crate) mod batch;
    pub(crate) mod bug;
    pub(crate) mod counters;
    mod degraded;
    pub(crate) mod disk;
    mod driver;
    mod faults;
    mod heal;
    pub(crate) mod invariants;
    mod network;
    mod node;
    mod oracle;
    mod plan;
    pub(crate) mod rng;
    mod state_machine;
    mod workload;
    pub(crate) mod world;
}

use sim::batch::{self, SeedBatch, env_number};
use sim::world::SimOptions;

/// Number of simulation steps per seed before fault injection stops.
const STEPS_PER_SEED: u64 = 5_000;

/// Number of seeds that are the same in every CI run.
const FIXED_SEEDS: u64 = 2_000;
const RANDOM_SEED_COUNT: u64 = 600;

#[test]
fn invariants_hold_for_fixed_seeds() {
    let batch = SeedBatch {
        first: 0,
        seeds: FIXED_SEEDS,
        steps: env_number("SIM_STEPS").unwrap_or(STEPS_PER_SEED),
    };
    batch::assert_batch_passes("fixed", &batch);
}

#[test]
fn invariants_hold_for_random_seeds() {
    let since_epoch = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    let first = since_epoch.expect("a clock after 1970").as_nanos() as u64;
    let seeds = env_number("SIM_SEEDS").unwrap_or(RANDOM_SEED_COUNT);
    let batch = SeedBatch {
        first,
        seeds,
        steps: env_number("SIM_STEPS").unwrap_or(STEPS_PER_SEED),
    };
    batch::assert_batch_passes("fresh", &batch);
}

#[test]
fn invariants_hold_for_seeds_that_found_rare_bugs() {
    for seed in [
        1_798_819_756_685_305_912,
        1_798_820_151_533_767_311,
        1_798_820_420_526_673_110,
        1_798_820_420_526_699_814,
        1_798_820_420_526_732_744,
        1_799_078_437_556_705_197,
    ] {
        let outcome = batch::run_seed(seed, STEPS_PER_SEED, SimOptions::default());
        assert_eq!(
            outcome.result.err().map(|violation| violation.text),
            None,
            "seed {seed}"
        );
    }
}

#[test]
fn single_seed_is_reproducible() {
    let seed = env_number("SIM_SEED").unwrap_or(1);
    let steps = env_number("SIM_STEPS").unwrap_or(STEPS_PER_SEED);
    let trace = std::env::var("SIM_TRACE").is_ok();
    let outcome = batch::run_seed(
        seed,
        steps,
        SimOptions {
            trace,
            ..SimOptions::default()
        },
    );
    if let Err(violation) = outcome.result {
        panic!("seed {seed}: {}: {}", violation.invariant, violation.text);
    }
    // The same seed must produce the same simulation run.
    let again = batch::run_seed(seed, steps, SimOptions::default());
    assert_eq!(format!("{:?}", outcome.counters), format!("{:?}", again.counters));
}

/// Each bug injected into the simulated storage, state machine or runtime is detected within the fixed seeds of CI.
#[test]
fn injected_driver_bugs_are_detected() {
    for bug in sim::bug::SimBug::ALL {
        batch::assert_bug_detected(
            &format!("{bug:?}"),
            SimOptions {
                sim_bug: Some(bug),
                ..SimOptions::default()
            },
            FIXED_SEEDS,
            STEPS_PER_SEED,
        );
    }
}

/// Each bug injected into the Raft core is detected within the fixed seeds of CI.
#[cfg(feature = "seeded-bugs")]
#[test]
fn injected_core_bugs_are_detected() {
    // These need a rare order of events, which the model checker finds.
    let checked_by_model = [
        raft::RaftBug::SuspectClearedOnCatchUp,
        raft::RaftBug::SuspectClearedAfterHeartbeats,
    ];
    for bug in raft::RaftBug::ALL
        .into_iter()
        .filter(|bug| !checked_by_model.contains(bug))
    {
        batch::assert_bug_detected(
            &format!("{bug:?}"),
            SimOptions {
                core_bug: Some(bug),
                ..SimOptions::default()
            },
            FIXED_SEEDS,
            STEPS_PER_SEED,
        );
    }
}
