//! Checks the error message for every server misconfiguration or misuse that users have reported.
//!
//! Each case deliberately starts a server incorrectly and checks that the server does not accept requests as if it were
//! healthy, leaves existing data unchanged, and prints a message that says what to do next.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use harness::child_process::{ScratchDir, describe_exit_status, last_log_lines};
use harness::ports;
use tokio::time::{Instant, sleep};

use crate::api::{Outcome, Reply};
use crate::cluster::{CLUSTER_TOKEN_ENV, START_TIMEOUT};
use crate::node::{Node, NodeSpec, POLL_INTERVAL};
use crate::verdict::{Report, log_progress};
use harness::load::CONFIGS_PATH;

mod corruption;
mod disk_full;

/// Maximum time until a misconfigured server reports the error. It either exits, or logs what it is waiting for.
const ERROR_REPORT_TIMEOUT: Duration = Duration::from_secs(20);

/// Names of the misconfiguration test cases, in run order, as accepted by `--only`.
pub const CASES: [&str; 11] = [
    "http-port-taken",
    "grpc-port-taken",
    "folder-locked",
    "folder-of-another-node",
    "folder-of-r-nacos",
    "damaged-log",
    "wrong-token",
    "missing-token",
    "join-address-unreachable",
    "contradicting-settings",
    "disk-nearly-full",
];

/// The environment in which servers are started: directory and ports.
struct CaseEnvironment<'a> {
    server: &'a Path,
    directory: PathBuf,
}

impl CaseEnvironment<'_> {
    /// Creates a standalone node called `name` on two free ports.
    fn create_node(&self, name: &str, id: u64) -> anyhow::Result<Node> {
        let spec = NodeSpec::on_free_ports(self.server, id, self.directory.join(name))?;
        Ok(Node::new(spec))
    }
}

/// Runs all cases, or only those with these names.
pub async fn run(server: &Path, scratch: &ScratchDir, only: &[String]) -> anyhow::Result<Report> {
    let mut report = Report::new("errors");
    for case in CASES
        .into_iter()
        .filter(|case| only.is_empty() || only.iter().any(|name| name == case))
    {
        let ground = CaseEnvironment {
            server,
            directory: scratch.path().join(case),
        };
        match run_case(case, &ground).await {
            Ok(CaseOutcome::Output(words)) => {
                log_progress(format!("{case}:\n    {}", words.replace('\n', "\n    ")));
                report.add_measurement(case, "clean");
            }
            Ok(CaseOutcome::Unsupported(reason)) => report.mark_incomplete(format!("{case}: {reason}")),
            Err(error) => report.add_violation(format!("{case}: {error:#}")),
        }
    }
    Ok(report)
}

/// Result of one misconfiguration test case.
enum CaseOutcome {
    /// The output of the server.
    Output(String),
    /// The case cannot be tested on this machine.
    Unsupported(String),
}

async fn run_case(case: &str, ground: &CaseEnvironment<'_>) -> anyhow::Result<CaseOutcome> {
    match case {
        "http-port-taken" => check_port_in_use(ground, 0, "RNACOS_HTTP_PORT").await,
        "grpc-port-taken" => check_port_in_use(ground, ports::GRPC_OFFSET, "RNACOS_GRPC_PORT").await,
        "folder-locked" => check_data_dir_locked(ground).await,
        "folder-of-another-node" => check_data_dir_of_other_node(ground).await,
        "folder-of-r-nacos" => check_r_nacos_data_dir(ground).await,
        "damaged-log" => corruption::corrupt_log(ground).await,
        "wrong-token" => {
            check_cluster_token_mismatch(ground, Some("another-secret-of-the-same-length")).await
        }
        "missing-token" => check_cluster_token_mismatch(ground, None).await,
        "join-address-unreachable" => check_join_address_unreachable(ground).await,
        "contradicting-settings" => check_conflicting_settings(ground).await,
        "disk-nearly-full" => disk_full::run(ground).await,
        other => anyhow::bail!("unknown case {other}; available cases: {}", CASES.join(", ")),
    }
}

/// Starts the node, and waits until it exits with an error and has printed these keywords.
async fn expect_startup_error(node: &mut Node, words: &[&str]) -> anyhow::Result<CaseOutcome> {
    node.start()?;
    let deadline = Instant::now() + ERROR_REPORT_TIMEOUT;
    loop {
        if let Some(status) = node.exit_status()? {
            anyhow::ensure!(
                !status.success(),
                "the server exited with code 0, expected a failure; output:\n{}",
                node.output()
            );
            anyhow::ensure!(
                status.code().is_some(),
                "terminated by {}; output:\n{}",
                describe_exit_status(status),
                node.output()
            );
            return expect_output(node, words);
        }
        anyhow::ensure!(
            Instant::now() < deadline,
            "the server is still running after {} s; output:\n{}",
            ERROR_REPORT_TIMEOUT.as_secs(),
            node.output()
        );
        sleep(POLL_INTERVAL).await;
    }
}

/// Starts the node and waits until it has printed these keywords, whether or not it exits. The node must never accept a
/// write.
async fn expect_unavailable(node: &mut Node, words: &[&str]) -> anyhow::Result<CaseOutcome> {
    node.start()?;
    let deadline = Instant::now() + ERROR_REPORT_TIMEOUT;
    loop {
        let ended = node.exit_status()?;
        if let Some(status) = ended {
            anyhow::ensure!(
                !status.success(),
                "the server exited with code 0, expected a failure; output:\n{}",
                node.output()
            );
        }
        let written = node
            .client(Duration::from_secs(3))
            .publish("errors", "this write must be rejected")
            .await;
        anyhow::ensure!(
            !written.is_success(),
            "the node accepted a write that it should reject"
        );
        if ended.is_some() || missing_keywords(&node.output(), words).is_empty() || Instant::now() > deadline
        {
            return expect_output(node, words);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the output if it contains all these keywords. `a|b` matches either alternative.
fn expect_output(node: &Node, words: &[&str]) -> anyhow::Result<CaseOutcome> {
    let output = node.output();
    let missing = missing_keywords(&output, words);
    anyhow::ensure!(
        missing.is_empty(),
        "the error message does not mention {missing:?}:\n{}",
        last_log_lines(&output)
    );
    anyhow::ensure!(!output.contains("panicked"), "the node panicked:\n{output}");
    Ok(CaseOutcome::Output(warning_and_error_lines(&output)))
}

fn missing_keywords<'w>(output: &str, words: &[&'w str]) -> Vec<&'w str> {
    let output = output.to_lowercase();
    let named = |word: &str| {
        word.split('|')
            .any(|either| output.contains(&either.to_lowercase()))
    };
    words.iter().copied().filter(|word| !named(word)).collect()
}

/// Returns the warning and error lines, or the entire output if there are none.
fn warning_and_error_lines(output: &str) -> String {
    let lines: Vec<&str> = output
        .lines()
        .filter(|line| !line.contains(" INFO ") && !line.trim().is_empty())
        .collect();
    last_log_lines(&if lines.is_empty() {
        output.to_owned()
    } else {
        lines.join("\n")
    })
}

async fn check_port_in_use(
    ground: &CaseEnvironment<'_>,
    offset: u16,
    setting: &str,
) -> anyhow::Result<CaseOutcome> {
    let mut node = ground.create_node("node", 1)?;
    let port = node.spec.http + offset;
    let _taken = TcpListener::bind(("127.0.0.1", port))?;
    expect_startup_error(&mut node, &[&port.to_string(), setting]).await
}

async fn check_data_dir_locked(ground: &CaseEnvironment<'_>) -> anyhow::Result<CaseOutcome> {
    let mut first = ground.create_node("first", 1)?;
    first.start()?;
    first.wait_until_writable(START_TIMEOUT).await?;
    let mut second = ground.create_node("second", 1)?;
    second.spec.data = first.spec.data.clone();
    let shown = expect_startup_error(
        &mut second,
        &[
            "in use by process",
            "RNACOS_DATA_DIR|RNACOS_CONFIG_DB_DIR|stop it|stop the",
        ],
    )
    .await?;
    let still = first
        .client(Duration::from_secs(5))
        .publish("errors", "first server is up")
        .await;
    anyhow::ensure!(
        still.is_success(),
        "the first server stopped accepting writes: {still:?}"
    );
    Ok(shown)
}

async fn check_data_dir_of_other_node(ground: &CaseEnvironment<'_>) -> anyhow::Result<CaseOutcome> {
    let mut first = ground.create_node("first", 1)?;
    first.start()?;
    first.wait_until_writable(START_TIMEOUT).await?;
    first.terminate(Duration::from_secs(20)).await?;
    let mut second = ground.create_node("second", 2)?;
    second.spec.data = first.spec.data.clone();
    let shown = expect_startup_error(
        &mut second,
        &["RNACOS_RAFT_NODE_ID|RNACOS_DATA_DIR|RNACOS_CONFIG_DB_DIR", "1"],
    )
    .await?;
    first.start()?;
    first
        .wait_until_writable(START_TIMEOUT)
        .await
        .context("the original node no longer starts with its data directory")?;
    Ok(shown)
}

async fn check_r_nacos_data_dir(ground: &CaseEnvironment<'_>) -> anyhow::Result<CaseOutcome> {
    let mut node = ground.create_node("node", 1)?;
    fs::create_dir_all(&node.spec.data)?;
    for name in ["index", "log_1", "snapshot_1"] {
        fs::write(node.spec.data.join(name), format!("{name} of r-nacos"))?;
    }
    let shown = expect_startup_error(
        &mut node,
        &[
            "r-nacos",
            "RNACOS_DATA_DIR|RNACOS_CONFIG_DB_DIR|import|another directory|empty directory",
        ],
    )
    .await?;
    for name in ["index", "log_1", "snapshot_1"] {
        let left =
            fs::read_to_string(node.spec.data.join(name)).with_context(|| format!("{name} is missing"))?;
        anyhow::ensure!(left == format!("{name} of r-nacos"), "{name} was changed");
    }
    Ok(shown)
}

async fn check_cluster_token_mismatch(
    ground: &CaseEnvironment<'_>,
    of_joiner: Option<&str>,
) -> anyhow::Result<CaseOutcome> {
    let mut founder = ground.create_node("founder", 1)?;
    founder
        .spec
        .extra
        .push((CLUSTER_TOKEN_ENV.0.to_owned(), CLUSTER_TOKEN_ENV.1.to_owned()));
    founder.start()?;
    founder.wait_until_writable(START_TIMEOUT).await?;
    let mut joiner = ground.create_node("joiner", 2)?;
    joiner.spec.join = Some(founder.spec.advertised.clone());
    joiner
        .spec
        .extra
        .extend(of_joiner.map(|token| (CLUSTER_TOKEN_ENV.0.to_owned(), token.to_owned())));
    let shown = expect_unavailable(&mut joiner, &[CLUSTER_TOKEN_ENV.0]).await?;
    let status = founder
        .raft_status()
        .await
        .context("the bootstrap node is not responding")?;
    anyhow::ensure!(
        status.is_leader,
        "the bootstrap node is no longer the leader: {status:?}"
    );
    for node in [&founder, &joiner] {
        anyhow::ensure!(
            !node.output().contains(CLUSTER_TOKEN_ENV.1),
            "the token appears in the log of node {}",
            node.spec.id
        );
    }
    Ok(shown)
}

async fn check_join_address_unreachable(ground: &CaseEnvironment<'_>) -> anyhow::Result<CaseOutcome> {
    let mut node = ground.create_node("node", 2)?;
    let unused_address = format!("127.0.0.1:{}", ports::free_port_pair()?);
    node.spec.join = Some(unused_address.clone());
    expect_unavailable(&mut node, &["RNACOS_RAFT_JOIN_ADDR", &unused_address]).await
}

async fn check_conflicting_settings(ground: &CaseEnvironment<'_>) -> anyhow::Result<CaseOutcome> {
    let mut node = ground.create_node("node", 2)?;
    node.spec.join = Some("127.0.0.1:1".to_owned());
    node.spec.set("RNACOS_RAFT_AUTO_INIT", "true");
    node.spec.set("RNACOS_HTTP_WORKERS", "many");
    // Both errors must be reported together, not one per start.
    expect_startup_error(
        &mut node,
        &[
            "RNACOS_RAFT_AUTO_INIT",
            "RNACOS_RAFT_JOIN_ADDR",
            "RNACOS_HTTP_WORKERS",
        ],
    )
    .await
}

/// Publishes a config, and returns the server's response.
async fn publish_and_get_response(node: &Node, key: &str, content: &str) -> Outcome<Reply> {
    let form = harness::http::encode_form(&[
        ("dataId", key),
        ("group", crate::api::GROUP),
        ("content", content),
    ]);
    node.client(Duration::from_secs(10))
        .post(CONFIGS_PATH, &form)
        .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keywords_match_case_insensitively_with_alternatives() {
        let output = "Port 8848 is taken: set RNACOS_HTTP_PORT";
        assert!(missing_keywords(output, &["8848", "rnacos_http_port", "nothing|PORT"]).is_empty());
        assert_eq!(missing_keywords(output, &["8849", "a|b|port"]), ["8849"]);
    }

    #[test]
    fn info_lines_are_omitted_from_output() {
        let output = "2026 INFO started\n2026 ERROR port taken\n";
        assert_eq!(warning_and_error_lines(output), "2026 ERROR port taken");
        assert_eq!(warning_and_error_lines("2026 INFO only\n"), "2026 INFO only");
    }
}
