//! Commands whose output pipe is closed early, as in `rnacos … | head`.

use std::io::{PipeWriter, pipe};
use std::process::Stdio;

use super::run::start_node_in_temp_dir;
use support::process::operator_command;

/// Returns the write end of a pipe that has no reader.
fn closed_pipe() -> PipeWriter {
    let (_, writer) = pipe().expect("a pipe");
    writer
}

#[test]
fn broken_pipe_is_not_failure() {
    let (dir, node) = start_node_in_temp_dir();
    std::fs::write(dir.path().join("text"), "a: 1\n").expect("a file");
    let commands = [
        "--help",
        "--print-settings",
        "man",
        "completions bash",
        "config put app.yaml text",
        "config ls",
        "config get app.yaml",
        "config history app.yaml",
        "config pull tree",
        "config get nosuch",
        "namespace ls --json",
        "service ls",
        "changes",
        "health",
        "backup saved",
        "backup ls saved",
        "user list",
        "user add somebody",
        "role list",
        "permission list",
        "cluster status",
        "cluster status --json",
        "recover inspect",
    ];
    for arguments in commands {
        let run = |out: Stdio, errors: Stdio| {
            let mut command = operator_command(dir.path());
            let command = command.args(arguments.split(' ')).stdin(Stdio::null());
            support::process::wait_for_output(command.stdout(out).stderr(errors).spawn().expect("it runs"))
        };
        // Each command is run twice. Some, such as `user add`, fail the second time.
        let output = run(closed_pipe().into(), Stdio::piped());
        let reported = String::from_utf8_lossy(&output.stderr);
        assert!(
            !reported.contains("panicked") && !reported.contains("Broken pipe"),
            "{arguments}: {reported}"
        );
        for code in [
            output.status.code(),
            run(closed_pipe().into(), closed_pipe().into()).status.code(),
        ] {
            assert!(code.is_some_and(|code| code < 5), "{arguments}: {code:?}");
        }
    }
    node.stop();
}
