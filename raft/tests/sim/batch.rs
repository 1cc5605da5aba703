//! Runs many seeds on all cores, and reports counters, the first failure and how to reproduce it.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, Once};
use std::time::Instant;

use super::counters::Counters;
use super::invariants::{CheckResult, Violation};
use super::world::{SimOptions, World};

/// Parameters of a batch of simulation runs.
pub(crate) struct SeedBatch {
    pub(crate) first: u64,
    pub(crate) seeds: u64,
    pub(crate) steps: u64,
}

/// Result of simulating one seed.
pub(crate) struct SeedOutcome {
    pub(crate) counters: Counters,
    pub(crate) result: CheckResult,
}

/// Reads a number from an environment variable.
pub(crate) fn env_number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("{name}={text} is not a number")),
    )
}

/// Runs one seed through the fault injection and recovery phases. A panic of the Raft core or the simulator is a
/// failure like any other.
pub(crate) fn run_seed(seed: u64, steps: u64, wish: SimOptions) -> SeedOutcome {
    let mut counters = Counters::default();
    let run = AssertUnwindSafe(|| {
        let mut world = World::new(seed, wish)?;
        let result = world.run(steps);
        counters = world.counters.clone();
        result
    });
    let result = catch_unwind(run).unwrap_or_else(|panic| {
        let text = panic
            .downcast_ref::<String>()
            .cloned()
            .or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()))
            .unwrap_or_default();
        Err(Violation::new("assertion", text))
    });
    SeedOutcome { counters, result }
}

impl World {
    /// Injects faults for `steps` steps, then runs the fault-free recovery phase.
    fn run(&mut self, steps: u64) -> CheckResult {
        while self.counters.steps < steps {
            self.process_next_event()?;
        }
        self.heal()
    }
}

/// Results of a batch of simulation runs.
struct BatchSummary {
    counters: Counters,
    seeds: u64,
    /// The failed seeds and their violations, in the order of detection.
    failures: Vec<(u64, Violation)>,
}

thread_local! {
    static PANIC_OUTPUT_SUPPRESSED: Cell<bool> = const { Cell::new(false) };
}

/// Suppresses the panic output of this thread, for runs in which an injected bug is expected to panic.
fn suppress_panic_output(quiet: bool) {
    static INSTALL_PANIC_HOOK: Once = Once::new();
    INSTALL_PANIC_HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if !PANIC_OUTPUT_SUPPRESSED.get() {
                print(panic);
            }
        }));
    });
    PANIC_OUTPUT_SUPPRESSED.set(quiet);
}

fn run(batch: &SeedBatch, wish: SimOptions) -> BatchSummary {
    let next = AtomicU64::new(0);
    let stop = AtomicBool::new(false);
    let summary = Mutex::new(BatchSummary {
        counters: Counters::default(),
        seeds: 0,
        failures: Vec::new(),
    });
    let failures_max = env_number("SIM_FAILURES").unwrap_or(1) as usize;
    let threads = std::thread::available_parallelism().map_or(2, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                suppress_panic_output(wish.sim_bug.is_some() || wish.core_bug.is_some());
                while !stop.load(Ordering::Relaxed) {
                    let offset = next.fetch_add(1, Ordering::Relaxed);
                    if offset >= batch.seeds {
                        return;
                    }
                    let seed = batch.first.wrapping_add(offset);
                    let outcome = run_seed(seed, batch.steps, wish);
                    let mut summary = summary.lock().expect("no run panics while it holds this");
                    summary.seeds += 1;
                    summary.counters.add(&outcome.counters);
                    if let Err(violation) = outcome.result {
                        summary.failures.push((seed, violation));
                        if summary.failures.len() >= failures_max {
                            stop.store(true, Ordering::Relaxed);
                        }
                    }
                }
            });
        }
    });
    summary.into_inner().expect("all threads have ended")
}

/// Runs a batch of simulations that must pass, and prints its statistics.
pub(crate) fn assert_batch_passes(name: &str, batch: &SeedBatch) {
    let start = Instant::now();
    let summary = run(batch, SimOptions::default());
    let seconds = start.elapsed().as_secs_f64();
    let steps = summary.counters.steps;
    eprintln!(
        "sim, {name} seeds from {}: {} seeds, {steps} steps, {seconds:.1} s, {:.0} steps/s",
        batch.first,
        summary.seeds,
        steps as f64 / seconds
    );
    for (counter, count) in summary.counters.rows() {
        eprintln!("    {counter:<32} {count}");
    }
    for (seed, violation) in &summary.failures {
        eprintln!(
            "seed {seed} fails: {}: {}\nagain with SIM_SEED={seed} SIM_STEPS={} SIM_TRACE=1 cargo test -p raft --test sim single_seed",
            violation.invariant, violation.text, batch.steps
        );
    }
    assert!(
        summary.failures.is_empty(),
        "{} of {} seeds fail",
        summary.failures.len(),
        summary.seeds
    );
    let never: Vec<_> = summary
        .counters
        .rows()
        .into_iter()
        .filter(|(_, count)| *count == 0)
        .collect();
    assert!(
        never.is_empty() || batch.seeds < 200,
        "the batch is void, these never happened: {never:?}"
    );
}

/// Runs a batch of simulations with an injected bug, and asserts that it fails.
pub(crate) fn assert_bug_detected(name: &str, wish: SimOptions, seeds: u64, steps: u64) {
    // Panics of the Raft core are expected here, so suppress their output.
    let hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(|_| {}));
    let summary = run(
        &SeedBatch {
            first: 0,
            seeds,
            steps,
        },
        wish,
    );
    std::panic::set_hook(hook);
    match summary.failures.into_iter().next() {
        Some((seed, violation)) => {
            let text: String = violation.text.chars().take(90).collect();
            eprintln!(
                "{name:<22} after {:>4} seeds (seed {seed}) by {}: {text}",
                summary.seeds, violation.invariant
            );
        }
        None => panic!("the simulator does not find {name} within {seeds} seeds"),
    }
}
