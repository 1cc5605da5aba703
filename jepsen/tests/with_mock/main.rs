//! Tests the harness against a mock server, with and without bugs.
//!
//! A harness can be trusted only if it detects deliberate bugs, so this test binary also acts as the server. When
//! started with the server's environment variables, it runs as the mock (`server.rs`): a few processes that share a
//! directory and can simulate bugs. Without them, it runs every scenario against the correct mock, which must pass, and
//! against each buggy mock, which must fail. It needs neither root nor any network other than loopback.

use watchdog as _;

use std::path::PathBuf;
use std::time::Duration;

use harness::child_process::ScratchDir;
use harness::load::{LoadPlan, Workload};
use jepsen::chaos::ChaosTimeouts;
use jepsen::chaos::faults::FaultGroup;
use jepsen::chaos::network::PartitionMethod;
use jepsen::node::{Node, NodeSpec};
use jepsen::verdict::{Report, Verdict};
use jepsen::{chaos, first_starts, kill_all, leader_kill, pause_leader, three_node_example, upgrade};
use libtest_mimic::{Arguments, Trial};

mod server;

fn main() {
    if std::env::var_os("RNACOS_RAFT_NODE_ID").is_some() {
        server::serve();
        return;
    }
    let mut trials = vec![
        trial("correct_server_passes_chaos", correct_server_passes_chaos),
        trial(
            "load_is_measured_and_wrong_responses_are_counted",
            load_is_measured_and_wrong_responses_are_counted,
        ),
        detection("pause_leader", "late-stale", async |bug, _| {
            run_pause_leader(bug).await
        }),
    ];
    for scenario in "three_node_example first_starts kill_all upgrade leader_kill pause_leader".split(' ') {
        let name = format!("correct_server_passes_{scenario}");
        trials.push(trial(&name, async || correct_server_passes(scenario).await));
    }
    for bug in ["stale-read", "double-apply", "blind-cas", "deaf-listener"] {
        trials.push(detection("chaos", bug, async |bug, seed| {
            run_chaos(bug, seed, 4).await
        }));
    }
    for bug in ["lost-ack", "deaf-listener"] {
        trials.push(detection("upgrade", bug, async |bug, _| run_upgrade(bug).await));
    }
    for bug in ["lost-ack", "phantom"] {
        trials.push(detection("leader_kill", bug, async |bug, _| {
            run_leader_kill(bug).await
        }));
    }
    let mut arguments = Arguments::from_args();
    // The scenarios mostly wait.
    arguments.test_threads.get_or_insert(6);
    libtest_mimic::run(&arguments, trials).exit();
}

fn trial(name: &str, test: impl AsyncFnOnce() + Send + 'static) -> Trial {
    Trial::test(name, || {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()?;
        runtime.block_on(Box::pin(test()));
        Ok(())
    })
}

fn detection(
    scenario: &str,
    bug: &'static str,
    run: impl AsyncFn(&'static str, u64) -> Report + Send + 'static,
) -> Trial {
    trial(
        &format!("{scenario}_detects_{}", bug.replace('-', "_")),
        async move || {
            assert_bug_detected(bug, async |seed| run(bug, seed).await).await;
        },
    )
}

/// Returns a path to this test binary whose file name tells the mock server which bug to simulate.
fn mock_binary_path(scratch: &ScratchDir, bug: &str) -> PathBuf {
    let link = scratch.path().join(format!("mock-{bug}"));
    std::os::unix::fs::symlink(std::env::current_exe().expect("own path"), &link).expect("link");
    link
}

fn assert_verdict(report: &Report, verdict: Verdict, what: &str) {
    if report.verdict() != verdict {
        report.print().expect("stdout");
        panic!("{what}: {} where {verdict} was expected", report.verdict());
    }
}

async fn run_leader_kill(bug: &str) -> Report {
    let scratch = ScratchDir::new(None, "jepsen-mock").expect("scratch");
    let plan = leader_kill::LeaderKillPlan {
        nodes: 3,
        count: 2,
        writers: 4,
        rate: 100.0,
        seed: 1,
        // There is no latency guarantee for a mock on a busy machine.
        failover_p99: None,
    };
    leader_kill::run(&mock_binary_path(&scratch, bug), &scratch, plan)
        .await
        .expect("carried out")
}

async fn run_chaos(bug: &str, seed: u64, seconds: u64) -> Report {
    let scratch = ScratchDir::new(None, "jepsen-mock").expect("scratch");
    let (directory, output) = (scratch.path().join("nodes"), scratch.path().join("out"));
    let mut limits = ChaosTimeouts::with_multiplier(10);
    if bug == "deaf-listener" {
        // This mock never notifies listeners, so a long timeout is pointless.
        limits.listeners = Duration::from_secs(3);
    }
    let plan = chaos::ChaosPlan {
        seed,
        duration: Duration::from_secs(seconds),
        nodes: 3,
        faults: Some(vec![FaultGroup::Kill, FaultGroup::Pause]),
        network: PartitionMethod::Cutter,
        write_timeout: None,
        environment: Vec::new(),
        limits,
    };
    let report = chaos::run(&mock_binary_path(&scratch, bug), &directory, &output, &plan)
        .await
        .expect("carried out");
    for name in ["history.json", "timeline.html", "report.json"] {
        assert!(
            output.join(name).metadata().is_ok_and(|file| file.len() > 100),
            "{name} is missing"
        );
    }
    report
}

async fn run_pause_leader(bug: &str) -> Report {
    let scratch = ScratchDir::new(None, "jepsen-mock").expect("scratch");
    pause_leader::run(
        &mock_binary_path(&scratch, bug),
        &scratch,
        1,
        Duration::from_secs(2),
    )
    .await
    .expect("carried out")
}

async fn correct_server_passes(scenario: &str) {
    let scratch = ScratchDir::new(None, "jepsen-mock").expect("scratch");
    let right = mock_binary_path(&scratch, "right");
    let report = match scenario {
        "three_node_example" => three_node_example::run(&right, &scratch, false).await,
        "first_starts" => first_starts::run(&right, &scratch, 2, "none", 0.0).await,
        "kill_all" => kill_all::run(&right, &scratch, 3, 1, 1).await,
        "upgrade" => Ok(run_upgrade("right").await),
        "leader_kill" => Ok(run_leader_kill("right").await),
        "pause_leader" => Ok(run_pause_leader("right").await),
        _ => panic!("unknown scenario {scenario}"),
    };
    assert_verdict(&report.expect("carried out"), Verdict::Passed, scenario);
}

async fn correct_server_passes_chaos() {
    // The run continues until each fault group has occurred and there was enough activity. A slow machine may cause
    // more unknown outcomes than the checker can decide; only then is another seed tried.
    let mut report = run_chaos("right", 7, 6).await;
    for seed in 8..=10 {
        if matches!(report.verdict(), Verdict::Void | Verdict::Incomplete) {
            report = run_chaos("right", seed, 6).await;
        }
    }
    assert_verdict(&report, Verdict::Passed, "chaos");
}

/// Repeats `run` until it detects the bug. A buggy mock misbehaves only occasionally, so a single run may miss it.
async fn assert_bug_detected(what: &str, run: impl AsyncFn(u64) -> Report) {
    const DETECTION_ATTEMPTS_MAX: u64 = 20;
    for seed in 7..7 + DETECTION_ATTEMPTS_MAX {
        let report = run(seed).await;
        if report.verdict() == Verdict::Violated {
            return;
        }
        report.print().expect("stdout");
    }
    panic!("{what} was not found in {DETECTION_ATTEMPTS_MAX} runs");
}

/// Upgrades from the correct mock to one with the given bug.
async fn run_upgrade(bug: &str) -> Report {
    let scratch = ScratchDir::new(None, "jepsen-mock").expect("scratch");
    let plan = upgrade::UpgradePlan {
        from: mock_binary_path(&scratch, "older"),
        writers: 4,
        clients: 0,
        rate: 100.0,
        interval: Duration::from_millis(200),
        timeout_multiplier: if bug == "right" { 10 } else { 1 },
    };
    upgrade::run(&mock_binary_path(&scratch, bug), &scratch, &plan)
        .await
        .expect("carried out")
}

async fn load_is_measured_and_wrong_responses_are_counted() {
    for rate in [None, Some(300.0)] {
        let figures = run_load("right", rate, MEASUREMENT_DURATION).await;
        assert!(figures.operations > 0, "{figures:?}");
        assert_eq!(figures.errors.lost, 0, "{figures:?}");
        assert!(figures.server_rss_mib.is_some_and(|mib| mib > 0.0), "{figures:?}");
        if let Some(rate) = rate {
            // After a stall the generator temporarily exceeds the offered rate, but never the cumulative offered load.
            let offered = rate * (WARM_UP + MEASUREMENT_DURATION).as_secs_f64();
            assert!(figures.operations as f64 <= offered + 1.0, "{figures:?}");
        }
    }
    // Only the last version of each key is verified, so several attempts may be needed to detect a lost write.
    let mut lost = 0;
    for doublings in 0..5 {
        if lost == 0 {
            lost = run_load("lost-ack", None, MEASUREMENT_DURATION * (1 << doublings))
                .await
                .errors
                .lost;
        }
    }
    assert!(lost > 0, "lost acknowledgements were not found");
}

/// Duration of the load before the measurement starts.
const WARM_UP: Duration = Duration::from_millis(100);

/// Duration of the measurement.
const MEASUREMENT_DURATION: Duration = Duration::from_millis(700);

async fn run_load(bug: &str, rate: Option<f64>, duration: Duration) -> harness::load::results::RunResults {
    let scratch = ScratchDir::new(None, "jepsen-mock").expect("scratch");
    let spec = NodeSpec::on_free_ports(&mock_binary_path(&scratch, bug), 1, scratch.path().join("n"));
    let mut node = Node::new(spec.expect("spec"));
    node.start().expect("starts");
    node.wait_until_writable(Duration::from_secs(60))
        .await
        .expect("writes");
    let (address, pid) = (node.spec.address().to_string(), node.pid().expect("runs"));
    let plan = LoadPlan {
        workload: Workload::Write,
        connections: 4,
        duration,
        warm_up: WARM_UP,
        rate,
        seed: 3,
        sync_metric: String::new(),
        ..LoadPlan::for_stored_configs(&address, pid, 200, 40)
    };
    harness::load::run(plan).await.expect("carried out")
}
