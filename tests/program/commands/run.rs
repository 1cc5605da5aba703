//! Runs commands in the directory of a node.

use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;

use support::process::{Node, output};
use support::wait::until_blocking;

/// Runs `rnacos` in the directory of a node, as its operator would.
pub(crate) fn try_run(folder: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rnacos"));
    let command = command
        .env_clear()
        .env("PATH", "/usr/bin:/bin")
        .args(["-e", "env"])
        .args(arguments);
    output(command.current_dir(folder))
}

pub(crate) fn run(folder: &Path, arguments: &[&str]) -> String {
    let output = try_run(folder, arguments);
    let told = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "rnacos {arguments:?}: {told}");
    String::from_utf8(output.stdout).expect("text")
}

/// Runs a command that must fail, and returns its error message.
pub(crate) fn refused(folder: &Path, arguments: &[&str]) -> String {
    let output = try_run(folder, arguments);
    assert_eq!(output.status.code(), Some(1), "rnacos {arguments:?}");
    String::from_utf8(output.stderr).expect("text")
}

pub(crate) fn started() -> (TempDir, Node) {
    let folder = TempDir::new().expect("a folder");
    let node = Node::fresh(folder.path());
    node.wait_until_ready();
    let level = format!("rnacos_feature_level {}\n", domain::state::FEATURE_LEVEL_MAX);
    until_blocking(&level, || node.ask("GET", "/metrics").body.contains(&level));
    (folder, node)
}
