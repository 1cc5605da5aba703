//! Runs commands in the directory of a node.

use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;

use support::process::{Node, run_and_capture_output};
use support::wait::wait_until_blocking;

/// Runs `rnacos` in the directory of a node, as its operator would.
pub(crate) fn try_run(dir: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rnacos"));
    let command = command
        .env_clear()
        .env("PATH", "/usr/bin:/bin")
        .args(["-e", "env"])
        .args(arguments);
    run_and_capture_output(command.current_dir(dir))
}

pub(crate) fn run(dir: &Path, arguments: &[&str]) -> String {
    let output = try_run(dir, arguments);
    let reported = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "rnacos {arguments:?}: {reported}");
    String::from_utf8(output.stdout).expect("text")
}

/// Runs a command that must fail, and returns its error message.
pub(crate) fn run_expecting_failure(dir: &Path, arguments: &[&str]) -> String {
    let output = try_run(dir, arguments);
    assert_eq!(output.status.code(), Some(1), "rnacos {arguments:?}");
    String::from_utf8(output.stderr).expect("text")
}

pub(crate) fn start_node_in_temp_dir() -> (TempDir, Node) {
    let dir = TempDir::new().expect("a directory");
    let node = Node::start_fresh(dir.path());
    node.wait_until_ready();
    let level = format!("rnacos_feature_level {}\n", domain::state::FEATURE_LEVEL_MAX);
    wait_until_blocking(&level, || {
        node.send_request("GET", "/metrics").body.contains(&level)
    });
    (dir, node)
}
