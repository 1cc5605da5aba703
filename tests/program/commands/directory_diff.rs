//! `rnacos config diff DIR`, plans as JSON, and what a dry run reports.

use serde_json::{Value, json};

use super::auth_server::TestServer;

#[test]
fn diff_of_a_directory_exits_as_diff_does() {
    let server = TestServer::start_with("RNACOS_ENABLE_OPEN_API_AUTH=true\n");
    let reader = server.add_user("reader", "prod:*:*", "r");
    server.write("tree/g/a.yaml", "a: 1\nb: 1\n");
    server.run_ok("config push tree -n prod --yes");
    server.run_ok("config put extra one -n prod");
    server.run_ok("namespace approvals prod 1 --approver-role *");
    let diff = |arguments: &str| {
        let login = format!("RNACOS_URL={} RNACOS_TOKEN={reader}", server.url());
        server.run_without_settings(&format!("{login} config diff {arguments}"))
    };
    assert_eq!(diff("tree -n prod").assert_exit(0, ""), "");

    server.write("tree/g/a.yaml", "a: 1\nb: \u{1b}[2J\n");
    server.write("tree/g/new", "text\n");
    let expected = "--- prod/g/a.yaml\n+++ tree/g/a.yaml\n@@ -1,2 +1,2 @@\n a: 1\n-b: 1\n+b: \\u001b[2J\n\
                    --- /dev/null\n+++ tree/g/new\n@@ -0,0 +1 @@\n+text\n";
    assert_eq!(diff("tree -n prod").assert_exit(1, "1 new, 1 changed"), expected);
    let pruned =
        diff("tree -n prod --prune").assert_exit(1, "a push would be a conflict: DEFAULT_GROUP/extra");
    assert!(
        pruned.starts_with("--- prod/DEFAULT_GROUP/extra\n+++ /dev/null\n"),
        "{pruned}"
    );

    let document: Value =
        serde_json::from_str(&diff("tree -n prod --json").assert_exit(1, "")).expect("JSON");
    assert_eq!(document["isEqual"], false);
    assert_eq!(
        document["changes"][0]["diff"],
        "--- /dev/null\n+++ tree/g/new\n@@ -0,0 +1 @@\n+text\n"
    );

    diff("missing -n prod").assert_exit(2, "not a directory");
    diff("tree -n public").assert_exit(2, "permission");
    diff("tree -n prod --url http://127.0.0.1:1").assert_exit(2, "");
}

#[test]
fn plan_has_structured_json() {
    let server = TestServer::start();
    for data_id in ["same", "changed", "gone"] {
        server.write(&format!("old/g/{data_id}"), "1");
    }
    server.run_ok("config push old -n prod --yes -m first");
    for (data_id, content) in [("same", "1"), ("changed", "2"), ("new", "1")] {
        server.write(&format!("tree/g/{data_id}"), content);
    }

    let plan = server.run_json("config push tree -n prod --prune --dry-run");
    assert_eq!((&plan["done"], &plan["dryRun"]), (&json!(true), &json!(true)));
    assert_eq!(
        plan["counts"],
        json!({"create": 1, "update": 1, "delete": 1, "unchanged": 1, "skip": 0, "conflict": 0})
    );
    let changes = plan["changes"].as_array().expect("a list").iter();
    let changes = changes.map(|change| {
        json!([
            change["action"],
            change["dataId"],
            change["lastChange"]["message"]
        ])
    });
    assert_eq!(
        Value::from_iter(changes),
        json!([
            ["create", "new", null],
            ["update", "changed", "first"],
            ["delete", "gone", "first"]
        ])
    );

    let unchanged = server.run_ok("config push old -n prod --dry-run --propose");
    assert!(!unchanged.contains("would propose"), "{unchanged}");
}

#[test]
fn dry_run_reports_syntax_errors_and_the_plan_under_every_rule() {
    let server = TestServer::start();
    server.write("tree/DEFAULT_GROUP/a.json", "{\"pool\": }");
    server.run_ok("config put a.json tree/DEFAULT_GROUP/a.json");
    let commands = [
        "config push tree -n prod --dry-run",
        "config put a.json tree/DEFAULT_GROUP/a.json -n prod --dry-run",
        "config promote public prod --dry-run",
    ];
    for code in [0, 1] {
        for command in commands {
            let shown = server.run(command).assert_exit(code, "no valid JSON, line 1");
            assert!(shown.contains("DEFAULT_GROUP/a.json"), "{command}: {shown}");
        }
        server.run_ok("namespace approvals prod 1 --approver-role *");
    }
}
