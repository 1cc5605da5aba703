//! Hostile input over gRPC: many attacks on one server at the same time, while well-behaved clients use it.
//!
//! The scenario passes if three conditions are met. Every request of the well-behaved clients gets a correct response
//! in time. The server uses the same amount of memory after the second round as after the first. The log names each
//! attacker, but is rate-limited.

use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use harness::child_process::ScratchDir;
use harness::config_generator::SeededRng;
use harness::procfs;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::cluster::START_TIMEOUT;
use crate::node::{Node, NodeSpec};
use crate::verdict::{Report, log_progress};

use attacks::{ATTACKS, Attack, AttackContext};
use well_behaved::ClientRecorder;

mod attacks;
mod light_clients;
mod naming;
pub mod overload;
mod sdk_probes;
mod well_behaved;
mod wire;

/// Parameters and pass criteria of the hostile traffic scenario.
#[derive(Clone, Debug)]
pub struct HostilePlan {
    /// Seed of all random choices.
    pub seed: u64,
    /// Duration of each of the two attack rounds.
    pub round_duration: Duration,
    /// Attacks to be run; all if empty.
    pub only: Vec<String>,
    /// Number of connections that send nothing.
    pub idle_connections: usize,
    /// Maximum p99 latency of the well-behaved clients during the attacks.
    pub p99_max: Duration,
}

/// Time without attacks before the first round.
const BASELINE_DURATION: Duration = Duration::from_secs(8);
/// Pause after a round. The server closes abandoned connections within 30 s, and then releases their memory.
const COOL_DOWN_PERIOD: Duration = Duration::from_secs(36);
/// Maximum memory of the server at any time.
const RSS_MAX_MIB: u64 = 768;
/// Maximum memory growth from the end of the first round to the end of the second.
const MEMORY_GROWTH_MAX_MIB: u64 = 24;
/// Maximum number of log lines about one attacker per minute.
const LOG_LINES_PER_ATTACKER_MAX: usize = 4;
/// Data ID of a large config, for clients that send many queries and never read the responses.
const LARGE_CONFIG_DATA_ID: &str = "large";
const LARGE_CONFIG_BYTES: usize = 512 << 10;
/// Interval between two measurements of the server's memory.
const MEMORY_SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum time from SIGTERM until the server exits: slightly more than its timeout for in-flight requests.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(15);

/// Names of all attacks.
#[must_use]
pub fn attack_names() -> Vec<&'static str> {
    ATTACKS.iter().map(|attack| attack.name).collect()
}

/// Runs two rounds of attacks against one server.
pub async fn run(server: &Path, scratch: &ScratchDir, plan: &HostilePlan) -> anyhow::Result<Report> {
    let mut report = Report::new("hostile");
    report.add_measurement("seed", plan.seed);
    let spec = NodeSpec::on_free_ports(server, 1, scratch.path().join("node"))?;
    let mut node = Node::new(spec);
    node.start()?;
    node.wait_until_writable(START_TIMEOUT).await?;
    let http = node.spec.address();
    harness::grpc::wait_for_grpc_ports(&[http]).await?;
    let large = "x".repeat(LARGE_CONFIG_BYTES);
    let published = node
        .client(START_TIMEOUT)
        .publish(LARGE_CONFIG_DATA_ID, &large)
        .await;
    anyhow::ensure!(
        published.is_success(),
        "failed to publish a config of {LARGE_CONFIG_BYTES} bytes: {published:?}"
    );

    let diaries =
        ["gRPC", "listeners", "HTTP", "registry"].map(|name| (name, Arc::new(ClientRecorder::default())));
    let mut clients = JoinSet::new();
    for number in 0..3 {
        let key = |kind: &str| format!("{kind}-{number}");
        clients.spawn(well_behaved::run_grpc_client(
            http,
            key("grpc"),
            diaries[0].1.clone(),
        ));
        clients.spawn(well_behaved::run_listener(
            http,
            key("listened"),
            diaries[1].1.clone(),
        ));
        clients.spawn(well_behaved::run_http_client(
            http,
            key("http"),
            diaries[2].1.clone(),
        ));
        clients.spawn(naming::run_naming_client(
            http,
            key("registered"),
            diaries[3].1.clone(),
        ));
    }
    sleep(BASELINE_DURATION).await;
    let mut memory = MemoryMonitor::default();
    memory.measure(&node)?;
    report.add_measurement("RSS before", format!("{} MiB", memory.current_mib));
    let mut left = Vec::new();
    let mut counts: Vec<(Attack, Arc<AtomicU64>)> = selected_attacks(plan);
    for round in 1..=2 {
        set_under_attack(&diaries, true);
        run_attack_round(&node, plan, round, &mut counts, &mut memory).await?;
        set_under_attack(&diaries, false);
        memory.watch(&node, Instant::now() + COOL_DOWN_PERIOD).await?;
        left.push(memory.current_mib);
        log_progress(format!(
            "server RSS after round {round}: {} MiB, peak {} MiB",
            memory.current_mib, memory.peak_mib
        ));
    }
    diaries
        .iter()
        .for_each(|(_, diary)| diary.stop.store(true, Ordering::Relaxed));
    while clients.join_next().await.is_some() {}

    report.add_measurement("peak RSS", format!("{} MiB", memory.peak_mib));
    report.add_measurement("server RSS after each attack round", format!("{left:?} MiB"));
    check_memory(&mut report, &left, memory.peak_mib);
    for (name, diary) in &diaries {
        check_client_results(&mut report, name, diary, plan.p99_max);
    }
    check_log(&mut report, &node.output(), &counts)?;
    let ended = node.terminate(SHUTDOWN_TIMEOUT).await?;
    if ended.is_none() {
        report.add_violation("the server did not exit after SIGTERM");
    }
    Ok(report)
}

fn set_under_attack(diaries: &[(&str, Arc<ClientRecorder>)], is: bool) {
    let diaries = diaries.iter();
    diaries.for_each(|(_, diary)| diary.under_attack.store(is, Ordering::Relaxed));
}

fn selected_attacks(plan: &HostilePlan) -> Vec<(Attack, Arc<AtomicU64>)> {
    let attacks = ATTACKS.iter().copied();
    let chosen =
        attacks.filter(|attack| plan.only.is_empty() || plan.only.iter().any(|name| name == attack.name));
    chosen.map(|attack| (attack, Arc::default())).collect()
}

/// Returns the loopback source address from which an attack connects.
fn attack_source_address(attack: &str) -> Ipv4Addr {
    let place = ATTACKS.iter().position(|known| known.name == attack);
    Ipv4Addr::new(
        127,
        0,
        66,
        u8::try_from(place.unwrap_or(0) + 1).unwrap_or(u8::MAX),
    )
}

async fn run_attack_round(
    node: &Node,
    plan: &HostilePlan,
    round: u64,
    counts: &mut [(Attack, Arc<AtomicU64>)],
    memory: &mut MemoryMonitor,
) -> anyhow::Result<()> {
    let until = Instant::now() + plan.round_duration;
    let mut rng = SeededRng::new(plan.seed + round);
    let mut strangers = JoinSet::new();
    for (attack, done) in counts.iter() {
        let stage = AttackContext {
            from: attack_source_address(attack.name),
            to: harness::grpc::grpc_address(node.spec.address()),
            until,
            idle_connections: plan.idle_connections,
            busy_key: "listened-0".to_owned(),
            done: Arc::clone(done),
        };
        strangers.spawn(stage.run_attack(attack.name, rng.next_u64()));
    }
    memory.watch(node, until).await?;
    // An attacker that is blocked in a socket write may need up to two more seconds to finish.
    while strangers.join_next().await.is_some() {}
    Ok(())
}

/// Resident memory of the server.
#[derive(Debug, Default)]
struct MemoryMonitor {
    current_mib: u64,
    peak_mib: u64,
}

impl MemoryMonitor {
    fn measure(&mut self, node: &Node) -> anyhow::Result<()> {
        let pids: Vec<u32> = node.pid().into_iter().collect();
        self.current_mib = procfs::usage(&pids)?.rss_bytes >> 20;
        self.peak_mib = self.peak_mib.max(self.current_mib);
        Ok(())
    }

    async fn watch(&mut self, node: &Node, until: Instant) -> anyhow::Result<()> {
        while Instant::now() < until {
            self.measure(node)?;
            sleep_until((Instant::now() + MEMORY_SAMPLE_INTERVAL).min(until)).await;
        }
        self.measure(node)
    }
}

fn check_memory(report: &mut Report, left: &[u64], most_mib: u64) {
    if most_mib > RSS_MAX_MIB {
        report.add_violation(format!(
            "the server used {most_mib} MiB, more than the limit of {RSS_MAX_MIB} MiB"
        ));
    }
    if let [first, second] = left
        && *second > first + MEMORY_GROWTH_MAX_MIB
    {
        report.add_violation(format!(
            "memory usage is growing: {first} MiB after the first round, {second} MiB after the second"
        ));
    }
}

fn check_client_results(report: &mut Report, name: &str, diary: &ClientRecorder, p99_max: Duration) {
    let found = diary.results();
    report.add_measurement(&format!("{name}, quiet"), &found.baseline);
    report.add_measurement(&format!("{name}, under attack"), &found.under_attack);
    report.add_measurement(&format!("{name}, errors"), found.errors.len());
    for error in &found.errors {
        report.add_violation(error.clone());
    }
    let p99 = found.under_attack.percentile(99);
    if p99 > p99_max {
        report.add_violation(format!("{name}: p99 of {} ms under attack", p99.as_millis()));
    }
    report.mark_incomplete_unless(found.under_attack.count() >= 100, || {
        format!(
            "{name}: only {} requests completed during the attacks",
            found.under_attack.count()
        )
    });
}

fn check_log(report: &mut Report, log: &str, counts: &[(Attack, Arc<AtomicU64>)]) -> anyhow::Result<()> {
    report.add_measurement("log lines", log.lines().count());
    if log.contains("panicked") {
        report.add_violation("the server panicked: see its log");
    }
    for (attack, done) in counts {
        let done = done.load(Ordering::Relaxed);
        // Include the trailing colon, so that an address ending in `.1` does not match one ending in `.10`.
        let who = format!("{}:", attack_source_address(attack.name));
        let lines: Vec<&str> = log.lines().filter(|line| line.contains(&who)).collect();
        let first = lines
            .first()
            .copied()
            .unwrap_or("the server log does not mention this attacker");
        report.add_measurement(
            attack.name,
            format!("{done} times, {} lines: {first}", lines.len()),
        );
        report.mark_incomplete_unless(done > 0, || format!("attack {} was not executed", attack.name));
        if attack.logged && lines.is_empty() {
            report.add_violation(format!(
                "{}: the log does not contain the attacker's address",
                attack.name
            ));
        }
        let most = most_lines_in_one_minute(&lines)?;
        if most > LOG_LINES_PER_ATTACKER_MAX {
            report.add_violation(format!("{}: {most} log lines in one minute", attack.name));
        }
    }
    Ok(())
}

/// The highest number of log lines in any period of 60 s. Each line starts with its time.
fn most_lines_in_one_minute(lines: &[&str]) -> Result<usize, jiff::Error> {
    let mut times = Vec::new();
    for line in lines {
        let time: jiff::Timestamp = line.split(' ').next().unwrap_or_default().parse()?;
        times.push(time.as_second());
    }
    let count = |start: &i64| {
        times
            .iter()
            .filter(|time| (*start..start + 60).contains(time))
            .count()
    };
    Ok(times.iter().map(count).max().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::most_lines_in_one_minute;

    #[test]
    fn log_lines_are_counted_across_clock_minutes() {
        let lines = [
            "2026-01-01T23:59:58.100000Z  WARN first",
            "2026-01-02T00:00:01.100000Z  WARN second",
            "2026-01-02T00:01:01.100000Z  WARN third",
        ];
        assert_eq!(most_lines_in_one_minute(&lines).unwrap(), 2);
        assert!(most_lines_in_one_minute(&["no time"]).is_err());
    }
}
