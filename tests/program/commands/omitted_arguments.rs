//! An omitted or empty argument, as from an unset shell variable, never widens what a command deletes or replaces.

use serde_json::json;
use tempfile::TempDir;

use super::auth_server::TestServer;
use support::process::{Node, operator_command, run_successfully, write_file};

#[test]
fn role_is_deleted_only_with_all() {
    let server = TestServer::start();
    server.add_user("ann", "public:*:*", "r");
    for line in ["role remove of-ann", "role remove of-ann ann --all"] {
        assert_ne!(server.run(line).code, 0, "{line}");
    }
    assert!(server.run_ok("permission ls").contains("of-ann"));

    server.run_ok("role remove of-ann --all");
    assert!(!server.run_ok("permission ls").contains("of-ann"));
}

#[test]
fn empty_selection_is_rejected() {
    let server = TestServer::start();
    server.run_ok("config put a one");
    for line in [
        "config undo public --yes --message=",
        "namespace approvals prod 0 --of-group=",
        "namespace approvals prod 0 --of-name=",
        "restore file --as prod --configs-of=",
        "mcp rm a --release=\t",
        "agent rm a --release=\t",
        "webhook set 1 --of-group=",
        "webhook set 1 --of-name=",
        "limit add --requests 1 --address 10.0.0.0/8 --of-user=",
        "limit add --requests 1 --of-user nacos --address=",
    ] {
        let outcome = server.run(line);
        assert_ne!(outcome.code, 0, "{line}");
        assert!(
            outcome.stderr.contains("must not be empty"),
            "{line}: {}",
            outcome.stderr
        );
    }
    assert_eq!(server.run_ok("config get a"), "value: 1");
}

#[test]
fn syntax_mode_keeps_the_exceptions() {
    let server = TestServer::start();
    let rules = || server.run_json("namespace syntax prod");
    server.run_ok("namespace syntax prod off --except *.yaml=refuse");

    server.run_ok("namespace syntax prod warn");
    assert_eq!(rules()["mode"], "warn");
    assert_eq!(
        rules()["patterns"],
        json!([{"dataId": "*.yaml", "mode": "refuse"}])
    );

    server.run_ok("namespace syntax prod warn --no-exceptions");
    assert_eq!(rules()["patterns"], json!([]));
}

#[test]
fn level_9_needs_no_explicit_choices() {
    let directory = TempDir::new().expect("a directory");
    let dir = directory.path();
    let _node = Node::start_with_settings(dir, "RNACOS_FEATURE_LEVEL_MAX=9\n").ready();
    let run = |line: &str| run_successfully(operator_command(dir).args(line.split(' ')));
    write_file(dir, "one", "1");
    write_file(dir, "two", "2");
    run("config put a one");
    run("config put a one --percent 10");
    run("config put a two --percent 10");

    run("namespace approvals public 1");
    run("namespace approvals public 1 --of-group g --approver-role *");
    let rules = run("namespace approvals public --json");
    assert!(!rules.contains("approverRole"), "{rules}");
}
