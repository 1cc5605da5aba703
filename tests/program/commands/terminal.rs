//! Text of users cannot control a terminal.

use std::process::Command;

use super::auth_server::TestServer;
use support::process::run_and_capture_output;

const CONTENT: &str = "a: \u{1b}[2J\u{202e}名\n";

/// Runs a command in a pseudo-terminal, with `script` from util-linux.
fn run_in_terminal(server: &TestServer, line: &str) -> String {
    let line = format!("'{}' {line} -e env", env!("CARGO_BIN_EXE_rnacos"));
    let mut command = Command::new("script");
    command.current_dir(server.directory.path());
    command.env("HOME", server.directory.path());
    let output = run_and_capture_output(command.args(["-qec", &line, "/dev/null"]));
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).expect("text")
}

#[cfg(target_os = "linux")]
#[test]
fn content_is_escaped_in_a_terminal_and_unchanged_in_a_pipe() {
    let server = TestServer::start();
    server.write("a.txt", CONTENT);
    server.run_ok("config put a.txt a.txt");
    assert_eq!(server.run_ok("config get a.txt"), CONTENT);

    assert_eq!(
        run_in_terminal(&server, "config get a.txt"),
        "a: \\u001b[2J\\u202e名\r\n"
    );
    let document = run_in_terminal(&server, "config get a.txt --json");
    assert!(!document.contains('\u{202e}'), "{document}");
    let document: serde_json::Value = serde_json::from_str(&document).expect("JSON");
    assert_eq!(document["content"], CONTENT);
}

#[test]
fn tables_and_errors_have_no_bidirectional_controls() {
    let server = TestServer::start();
    server.write("a.txt", "1");
    server.run_ok("config put a.txt a.txt -m one\u{202e}two");
    let history = server.run_ok("config history a.txt");
    assert!(history.contains("one two"), "{history}");

    server
        .run("config put a.txt missing\u{202e}")
        .assert_exit(1, "missing\\u202e");
}
