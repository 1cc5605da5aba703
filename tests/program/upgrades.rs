//! Replacing only the binary of commit 3f045f5 keeps the server working, even where the meaning of a setting has
//! changed. Each test starts from a data directory of that commit.

use crate::released::responses;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use support::ports;
use support::process::{Node, rnacos_command, run_and_capture_output, unpack_release_fixture};

const OLD_RELEASE_COMMIT: &str = "3f045f5";

/// Builds the server command with the fixture node's settings, new ports and extra environment variables.
pub(crate) fn server_command(dir: &Path, environment: &[(&str, &str)]) -> (Command, u16) {
    let [http, grpc] = [ports::next_free_port(), ports::next_free_port()];
    let mut program = rnacos_command(dir);
    program.args(["-e", "env1"]);
    program.env("RNACOS_HTTP_PORT", http.to_string());
    program.env("RNACOS_GRPC_PORT", grpc.to_string());
    program.env("RNACOS_HTTP_CONSOLE_PORT", "0");
    program.env("RNACOS_RAFT_NODE_ADDR", format!("127.0.0.1:{grpc}"));
    program.envs(environment.iter().copied());
    (program, http)
}

pub(crate) fn start(dir: &Path, environment: &[(&str, &str)]) -> Node {
    let (program, http) = server_command(dir, environment);
    Node::start_with_command(program, http, &dir.join("log")).ready()
}

/// Starts a server that must fail to start. Returns the error message.
fn start_expecting_error(dir: &Path, environment: &[(&str, &str)]) -> String {
    let output = run_and_capture_output(&mut server_command(dir, environment).0);
    assert!(!output.status.success(), "it must not start");
    String::from_utf8(output.stderr).expect("text")
}

pub(crate) fn recorded_responses(dir: &Path) -> Value {
    let stored = fs::read_to_string(dir.join("answers.json")).expect("answers");
    serde_json::from_str(&stored).expect("JSON")
}

pub(crate) fn assert_data_intact(node: &Node, dir: &Path) {
    let stored = recorded_responses(dir);
    let different = responses::mismatched_responses(node, stored.as_object().expect("an object"));
    assert!(different.is_empty(), "of {}: {different:#?}", node.http_address());
}

fn read_log(dir: &Path) -> String {
    fs::read_to_string(dir.join("log")).expect("a log")
}

#[test]
fn directory_with_quotes_in_name_must_be_moved() {
    let unpacked = unpack_release_fixture(OLD_RELEASE_COMMIT);
    let dir = unpacked.path().join("one");
    fs::rename(dir.join("db1"), dir.join("\"db1\"")).expect("a name");
    let quoted = [("RNACOS_DATA_DIR", "\"db1\"")];
    let reason = start_expecting_error(&dir, &quoted);
    assert!(!dir.join("db1").exists());

    // The error contains the commands that move the data.
    let (_, commands) = reason.split_once("run `").expect("a remedy");
    let (commands, _) = commands.split_once('`').expect("commands");
    let mut shell = Command::new("sh");
    let moved = shell.args(["-ec", commands]).current_dir(&dir).status();
    assert!(moved.expect("a shell").success(), "{commands}");
    let node = start(&dir, &quoted);
    assert_data_intact(&node, &dir);
    node.stop();
    assert!(dir.join("db1").join("FORMAT").exists());
    assert!(!dir.join("\"db1\"").exists());
}

#[test]
fn data_next_to_quoted_directory_stays_in_use() {
    let unpacked = unpack_release_fixture(OLD_RELEASE_COMMIT);
    let dir = unpacked.path().join("one");
    let other = dir.join("\"db1\"");
    fs::create_dir(&other).expect("a directory");
    fs::copy(dir.join("db1/FORMAT"), other.join("FORMAT")).expect("a file");
    let node = start(&dir, &[("RNACOS_DATA_DIR", "\"db1\"")]);
    assert_data_intact(&node, &dir);
    node.stop();
}

#[test]
fn quotes_do_not_make_weak_secrets_valid() {
    let unpacked = unpack_release_fixture(OLD_RELEASE_COMMIT);
    let dir = unpacked.path().join("one");
    // Without the quotes, the cluster token is too short, and the server identity is the well-known value from
    // tutorials.
    let environment = [
        ("RNACOS_CLUSTER_TOKEN", "\"abcdef\""),
        ("RNACOS_SERVER_IDENTITY_KEY", "\"serverIdentity\""),
        ("RNACOS_SERVER_IDENTITY_VALUE", "\"security\""),
    ];
    let reason = start_expecting_error(&dir, &environment);
    assert!(reason.contains("RNACOS_CLUSTER_TOKEN"), "{reason}");
    assert!(reason.contains("RNACOS_SERVER_IDENTITY_VALUE"), "{reason}");
}

#[test]
fn nacos_auth_variable_without_an_effect_starts_no_open_node() {
    let unpacked = unpack_release_fixture(OLD_RELEASE_COMMIT);
    let dir = unpacked.path().join("one");
    // The recorded node enables authentication with the rnacos setting, which would take precedence over the Nacos
    // variables.
    let file = dir.join("env1");
    let text = fs::read_to_string(&file).expect("settings");
    fs::write(&file, text.replace("RNACOS_ENABLE_OPEN_API_AUTH=true\n", "")).expect("settings");
    let environment = [("NACOS_AUTH_ENABLE", "\"true\"")];
    let reason = start_expecting_error(&dir, &[environment[0], ("RNACOS_DATA_DIR", "new")]);
    let sentence = "NACOS_AUTH_ENABLE=true has no effect: set RNACOS_ENABLE_OPEN_API_AUTH=true";
    assert!(reason.contains(sentence), "{reason}");

    let reason = start_expecting_error(&dir, &environment);
    assert!(
        reason.contains("Choose whether applications must log in"),
        "{reason}"
    );
}

#[test]
fn v1_namespace_parameter_is_fallback_in_v3() {
    let unpacked = unpack_release_fixture(OLD_RELEASE_COMMIT);
    let dir = unpacked.path().join("one");
    let node = start(&dir, &[]);
    let stored = recorded_responses(&dir);
    let token = stored["administrator"][1].as_str().expect("a token");
    let config = "dataId=app-1.properties&groupName=DEFAULT_GROUP&tenant=team-a";
    for path in ["/v3/client/cs/config", "/v3/admin/cs/config"] {
        let response = node.send_request_with_token(token, "GET", &format!("/nacos{path}?{config}"));
        let response = response.json();
        assert_eq!(
            response["data"]["content"], stored["config team-a/1"][1],
            "{path}"
        );
    }
    node.stop();
}

#[test]
fn invalid_configured_password_does_not_block_access() {
    let unpacked = unpack_release_fixture(OLD_RELEASE_COMMIT);
    let dir = unpacked.path().join("one");
    let long = "x".repeat(73);
    let environment = [("RNACOS_INIT_ADMIN_PASSWORD", long.as_str())];
    let node = start(&dir, &environment);
    assert_data_intact(&node, &dir);
    node.stop();
    assert!(read_log(&dir).contains("RNACOS_INIT_ADMIN_PASSWORD has no effect"));
    let reason = start_expecting_error(&dir, &[environment[0], ("RNACOS_DATA_DIR", "new")]);
    assert!(reason.contains("longer than 72 bytes"), "{reason}");
}
