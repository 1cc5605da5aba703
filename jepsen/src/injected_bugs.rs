//! Tests the chaos and naming scenarios themselves: they must detect bugs that were deliberately injected into the
//! server.
//!
//! The server is built with `--features seeded-bugs`, which releases never use. The variable `SEEDED_BUG` activates
//! one bug at a time. Each must be found within a limited number of runs; otherwise the scenario counts as violated.

use std::path::Path;
use std::time::Duration;

use harness::child_process::ScratchDir;

use crate::chaos::faults::FaultGroup;
use crate::chaos::network::PartitionMethod;
use crate::chaos::{self, ChaosTimeouts};
use crate::cluster::START_TIMEOUT;
use crate::naming;
use crate::node::{Node, NodeSpec};
use crate::verdict::{Report, Verdict, log_progress};

/// A bug, its effect, and the faults that reveal it.
#[derive(Debug, Clone, Copy)]
pub struct InjectedBug {
    /// Value of `SEEDED_BUG`.
    pub name: &'static str,
    /// Description of the wrong behaviour.
    pub description: &'static str,
    /// Scenario that must find the bug.
    pub scenario: DetectingScenario,
    /// Faults that expose the bug. To save time, only these are injected; regular runs include them too.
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

/// The injected bugs of `crates/domain/src/injected_bugs.rs` that these scenarios must detect. Other tests cover the rest.
pub const BUGS: [InjectedBug; 9] = [
    InjectedBug {
        name: "stale-read",
        description: "a node serves linearizable reads from local state, without contacting the leader",
        scenario: DetectingScenario::Chaos,
        faults: &[FaultGroup::Kill, FaultGroup::Pause, FaultGroup::Partition],
    },
    InjectedBug {
        name: "lost-ack",
        description: "a leader acknowledges entries that are appended but not committed",
        scenario: DetectingScenario::Chaos,
        faults: &[FaultGroup::Kill, FaultGroup::Pause, FaultGroup::Partition],
    },
    InjectedBug {
        name: "double-apply",
        description: "a retried operation is applied twice",
        scenario: DetectingScenario::Chaos,
        faults: &[FaultGroup::Kill, FaultGroup::Pause, FaultGroup::Partition],
    },
    InjectedBug {
        name: "unsynced-ack",
        description: "followers and the leader treat log entries as durable before fsync",
        scenario: DetectingScenario::Chaos,
        faults: &[FaultGroup::Kill, FaultGroup::Power],
    },
    InjectedBug {
        name: "applied-apart",
        description: "a node stores a different publish time than the other nodes: only the state digests reveal it",
        scenario: DetectingScenario::Chaos,
        faults: &[FaultGroup::Kill],
    },
    InjectedBug {
        name: "no-grace",
        description: "the instances of a failed node are dropped immediately",
        scenario: DetectingScenario::Naming,
        faults: &[FaultGroup::Kill],
    },
    InjectedBug {
        name: "empty-at-once",
        description: "a starting node serves instance lists before it has loaded any instances",
        scenario: DetectingScenario::Naming,
        faults: &[FaultGroup::Kill],
    },
    InjectedBug {
        name: "not-deregistered",
        description: "deregistration reports success but does nothing",
        scenario: DetectingScenario::Naming,
        faults: &[],
    },
    InjectedBug {
        name: "never-told",
        description: "subscribers are not notified of changes",
        scenario: DetectingScenario::Naming,
        faults: &[],
    },
];

/// Message that a server with injected bugs prints at its start.
const SEEDED_BUGS_BANNER: &str = "built with seeded bugs";

/// Parameters of the search for injected bugs.
#[derive(Debug, Clone)]
pub struct BugDetectionPlan {
    /// Bugs to look for; all if empty.
    pub only: Vec<String>,
    /// Seed of the first run. Each additional run uses the next number.
    pub first_seed: u64,
    /// Duration of the fault phase.
    pub duration: Duration,
    /// Maximum number of runs to detect each bug.
    pub runs: u64,
    /// How network partitions are simulated.
    pub network: PartitionMethod,
}

/// Enables each injected bug in turn, and checks that its scenario detects it.
pub async fn run(
    server: &Path,
    scratch: &ScratchDir,
    output: &Path,
    plan: &BugDetectionPlan,
) -> anyhow::Result<Report> {
    let mut report = Report::new("injected-bugs");
    report.add_measurement("first seed", plan.first_seed);
    require_bug_injection_build(server, scratch).await?;
    let wanted = |bug: &&InjectedBug| plan.only.is_empty() || plan.only.iter().any(|only| only == bug.name);
    for bug in BUGS.iter().filter(wanted) {
        detect_bug(bug, server, scratch, output, plan, &mut report).await?;
    }
    Ok(report)
}

async fn detect_bug(
    bug: &InjectedBug,
    server: &Path,
    scratch: &ScratchDir,
    output: &Path,
    plan: &BugDetectionPlan,
    report: &mut Report,
) -> anyhow::Result<()> {
    for run in 1..=plan.runs {
        let seed = plan.first_seed + run - 1;
        log_progress(format!(
            "seeded bug {} ({}): seed {seed}",
            bug.name, bug.description
        ));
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
                report.add_measurement(
                    bug.name,
                    format!("bug detected in run {run}, seed {seed}: {first}"),
                );
                return Ok(());
            }
            Verdict::Void | Verdict::Incomplete if found.measurement("disks").starts_with("none") => {
                report.mark_incomplete(format!(
                    "{}: power cuts cannot be simulated on this host",
                    bug.name
                ));
                return Ok(());
            }
            Verdict::Void | Verdict::Incomplete | Verdict::Passed => {}
        }
    }
    report.add_violation(format!(
        "injected bug {} was not detected in {} runs starting at seed {}",
        bug.name, plan.runs, plan.first_seed
    ));
    Ok(())
}

/// Runs the scenario once against a server with the bug enabled.
async fn run_once(
    bug: &InjectedBug,
    server: &Path,
    directory: &Path,
    output: &Path,
    plan: &BugDetectionPlan,
    seed: u64,
) -> anyhow::Result<Report> {
    let environment = vec![("SEEDED_BUG".to_owned(), bug.name.to_owned())];
    if bug.scenario == DetectingScenario::Naming {
        let one = naming::NamingTestPlan {
            seed,
            duration: plan.duration,
            nodes: 3,
            faults: bug.faults.to_vec(),
            network: plan.network,
            limits: ChaosTimeouts::default(),
            timeout_multiplier: 1,
            stability_period: Duration::ZERO,
            environment,
        };
        return naming::run(server, directory, output, &one).await;
    }
    let one = chaos::ChaosPlan {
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

/// Checks that the server was built with injected bugs. An ordinary server would pass every run, which would prove
/// nothing.
async fn require_bug_injection_build(server: &Path, scratch: &ScratchDir) -> anyhow::Result<()> {
    let specs = NodeSpec::cluster(server, 1, &scratch.path().join("confession"))?;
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
