//! Tests the chaos and naming scenarios themselves: they must detect bugs that were deliberately seeded into the
//! server.
//!
//! The server is built with `--features seeded-bugs`, which releases never use. The variable `SEEDED_BUG` activates
//! one bug at a time. Each must be found within a limited number of runs; otherwise the scenario counts as violated.

use std::path::Path;
use std::time::Duration;

use loadtest::process::ScratchDir;

use crate::chaos::faults::FaultGroup;
use crate::chaos::network::PartitionMethod;
use crate::chaos::{self, ChaosTimeouts};
use crate::cluster::{Cluster, START_TIMEOUT};
use crate::naming;
use crate::node::Node;
use crate::verdict::{Report, Verdict, log_progress};

/// A bug, its effect, and the faults that reveal it.
#[derive(Debug, Clone, Copy)]
pub struct Bug {
    /// Value of `SEEDED_BUG`.
    pub name: &'static str,
    /// Description of the wrong behaviour.
    pub what: &'static str,
    /// Scenario that must find the bug.
    pub finder: DetectingScenario,
    /// Faults that reveal the bug. Runs are limited to these to save time; ordinary runs include them, too.
    pub faults: &'static [FaultGroup],
}

/// Scenario that finds a bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DetectingScenario {
    /// The config scenario, [`chaos`].
    Chaos,
    /// The service registry scenario, [`naming`].
    Naming,
}

/// Bugs of `crates/domain/src/seeded.rs` that these scenarios must find. That file has more, which other tests find.
pub const BUGS: [Bug; 9] = [
    Bug {
        name: "stale-read",
        what: "a node serves linearizable reads from local state, without contacting the leader",
        finder: DetectingScenario::Chaos,
        faults: &[FaultGroup::Kill, FaultGroup::Pause, FaultGroup::Partition],
    },
    Bug {
        name: "lost-ack",
        what: "a leader acknowledges entries that are appended but not committed",
        finder: DetectingScenario::Chaos,
        faults: &[FaultGroup::Kill, FaultGroup::Pause, FaultGroup::Partition],
    },
    Bug {
        name: "double-apply",
        what: "a retried operation is applied twice",
        finder: DetectingScenario::Chaos,
        faults: &[FaultGroup::Kill, FaultGroup::Pause, FaultGroup::Partition],
    },
    Bug {
        name: "unsynced-ack",
        what: "followers acknowledge, and a leader counts its own copy, before fsync",
        finder: DetectingScenario::Chaos,
        faults: &[FaultGroup::Kill, FaultGroup::Power],
    },
    Bug {
        name: "applied-apart",
        what: "a node stores a different publish time than the other nodes: only the state digests reveal it",
        finder: DetectingScenario::Chaos,
        faults: &[FaultGroup::Kill],
    },
    Bug {
        name: "no-grace",
        what: "the instances of a failed node are dropped immediately",
        finder: DetectingScenario::Naming,
        faults: &[FaultGroup::Kill],
    },
    Bug {
        name: "empty-at-once",
        what: "a starting node serves instance lists before it has loaded any instances",
        finder: DetectingScenario::Naming,
        faults: &[FaultGroup::Kill],
    },
    Bug {
        name: "not-deregistered",
        what: "deregistration reports success but does nothing",
        finder: DetectingScenario::Naming,
        faults: &[],
    },
    Bug {
        name: "never-told",
        what: "subscribers are not notified of changes",
        finder: DetectingScenario::Naming,
        faults: &[],
    },
];

/// Message that a server with seeded bugs prints at its start.
const SEEDED_BUGS_BANNER: &str = "built with seeded bugs";

/// Parameters of the search for seeded bugs.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Bugs to look for; all if empty.
    pub only: Vec<String>,
    /// Seed of the first run. Each additional run uses the next number.
    pub first_seed: u64,
    /// Duration of the fault phase.
    pub duration: Duration,
    /// Maximum number of runs to detect each bug.
    pub runs: u64,
    /// How partitions are simulated.
    pub network: PartitionMethod,
}

/// Looks for each bug in turn.
pub async fn run(server: &Path, scratch: &ScratchDir, output: &Path, plan: &Plan) -> anyhow::Result<Report> {
    let mut report = Report::new("seeded");
    report.add_measurement("first seed", plan.first_seed);
    require_seeded_build(server, scratch).await?;
    let wanted = |bug: &&Bug| plan.only.is_empty() || plan.only.iter().any(|only| only == bug.name);
    for bug in BUGS.iter().filter(wanted) {
        detect_bug(bug, server, scratch, output, plan, &mut report).await?;
    }
    Ok(report)
}

async fn detect_bug(
    bug: &Bug,
    server: &Path,
    scratch: &ScratchDir,
    output: &Path,
    plan: &Plan,
    report: &mut Report,
) -> anyhow::Result<()> {
    for run in 1..=plan.runs {
        let seed = plan.first_seed + run - 1;
        log_progress(format!("seeded bug {} ({}): seed {seed}", bug.name, bug.what));
        let name = format!("{}-{seed}", bug.name);
        let found = run_once(
            bug,
            server,
            &scratch.path().join(&name),
            &output.join(&name),
            plan,
            seed,
        )
        .await?;
        match found.verdict() {
            Verdict::Violated => {
                let first = found.violations().first().cloned().unwrap_or_default();
                report.add_measurement(bug.name, format!("found in run {run}, seed {seed}: {first}"));
                return Ok(());
            }
            Verdict::Void if found.measurement("disks").starts_with("none") => {
                report.mark_inconclusive(format!(
                    "{}: power cuts cannot be simulated on this host",
                    bug.name
                ));
                return Ok(());
            }
            Verdict::Void | Verdict::Passed => {}
        }
    }
    report.add_violation(format!(
        "{} was not found in {} runs starting at seed {}",
        bug.name, plan.runs, plan.first_seed
    ));
    Ok(())
}

/// Performs one run against a server with the bug.
async fn run_once(
    bug: &Bug,
    server: &Path,
    directory: &Path,
    output: &Path,
    plan: &Plan,
    seed: u64,
) -> anyhow::Result<Report> {
    let environment = vec![("SEEDED_BUG".to_owned(), bug.name.to_owned())];
    if bug.finder == DetectingScenario::Naming {
        let one = naming::Plan {
            seed,
            duration: plan.duration,
            nodes: 3,
            faults: bug.faults.to_vec(),
            network: plan.network,
            limits: ChaosTimeouts::default(),
            patience: 1,
            rest: Duration::ZERO,
            environment,
        };
        return naming::run(server, directory, output, &one).await;
    }
    let one = chaos::Plan {
        seed,
        duration: plan.duration,
        nodes: 3,
        faults: Some(bug.faults.to_vec()),
        network: plan.network,
        // Use the long write timeout regardless of the seed: a server that retries for longer has more chances to apply
        // a write twice.
        write_timeout: Some(chaos::LONG_WRITE_TIMEOUT),
        environment,
        limits: ChaosTimeouts::default(),
    };
    chaos::run(server, directory, output, &one).await
}

/// Checks that the server was built with seeded bugs. An ordinary server would pass every run, which would prove
/// nothing.
async fn require_seeded_build(server: &Path, scratch: &ScratchDir) -> anyhow::Result<()> {
    let specs = Cluster::specs(server, 1, &scratch.path().join("confession"))?;
    for spec in specs {
        let mut node = Node::new(spec);
        node.start()?;
        node.wait_until_writable(START_TIMEOUT).await?;
        anyhow::ensure!(
            node.output().contains(SEEDED_BUGS_BANNER),
            "{} has no seeded bugs: build the server with --features seeded-bugs, in a separate target directory",
            server.display()
        );
        node.kill()?;
    }
    Ok(())
}
