//! Runs commands in the directory of a node.

use std::path::Path;
use std::process::Output;

use tempfile::TempDir;

use support::process::{Node, operator_command, run_and_capture_output};

/// Runs `rnacos` in the directory of a node, as its operator would.
pub(crate) fn try_run(dir: &Path, arguments: &[&str]) -> Output {
    let mut command = operator_command(dir);
    run_and_capture_output(command.env("PATH", "/usr/bin:/bin").args(arguments))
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
    node.wait_for_feature_level();
    (dir, node)
}
