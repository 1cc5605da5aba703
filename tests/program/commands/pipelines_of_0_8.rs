//! Pipelines that follow the manual of version 0.8 keep working, with the commands exactly as it gave them.

use super::auth_server::TestServer;

#[test]
fn directory_in_git_is_pushed_again_and_again() {
    let server = TestServer::start();
    let excluded = "--exclude dubbo/* --exclude mcp-*/* --exclude agent/* --exclude agent-version/*";
    server.write("shop", "port: 80\n");
    server.run_ok("config put shop.yaml shop");
    server.run_ok("config put old.yaml shop");
    server.run_ok(&format!("config pull configs {excluded}"));

    for port in [8080, 8081, 8080] {
        let content = format!("port: {port}\n");
        server.write("configs/DEFAULT_GROUP/shop.yaml", &content);
        let plan = server.run_ok("config push configs --dry-run");
        assert!(
            plan.starts_with("~ DEFAULT_GROUP/shop.yaml (last changed "),
            "{plan}"
        );
        let pushed = server.run_json(&format!("config push configs --yes -m release-7 {excluded}"));
        assert!(
            pushed["release"].is_u64() && pushed["message"].is_string(),
            "{pushed}"
        );
        assert_eq!(server.run_ok("config get shop.yaml"), content);
    }

    std::fs::remove_file(server.directory.path().join("configs/DEFAULT_GROUP/old.yaml"))
        .expect("it is there");
    server.run_ok(&format!("config push configs --yes --prune {excluded}"));
    server.run("config get old.yaml").assert_exit(1, "not found");
    server.run_ok("config push configs --yes -n created");
    assert_eq!(server.run_ok("config get shop.yaml -n created"), "port: 8080\n");
}

/// The directory has no state file, as in the first run after the upgrade.
#[test]
fn nightly_export_follows_the_server() {
    let server = TestServer::start();
    for (data_id, file) in [("a", "one"), ("b", "one"), ("a", "two")] {
        server.run_ok(&format!("config put {data_id} {file} -n prod"));
    }
    server.run_ok("config rm b -n prod");
    for data_id in ["a", "b"] {
        server.write(&format!("export/DEFAULT_GROUP/{data_id}"), "value: 1");
    }
    let pulled = server.run_ok("config pull export -n prod --prune --yes");
    assert!(
        pulled.contains("prod: 1 written, 1 deleted, 0 unchanged"),
        "{pulled}"
    );
}

#[test]
fn configs_are_promoted_and_then_proposed_under_a_rule() {
    let server = TestServer::start();
    server.run_ok("namespace add test");
    server.write("configs/DEFAULT_GROUP/shop.yaml", "pool: 20\n");
    server.run_ok("config push configs -n test --yes");
    assert!(server.run("config compare test prod").stdout.contains("missing"));
    server.run_ok("config promote test prod --dry-run");
    server.run_ok("config promote test prod --yes -m release-7");
    assert_eq!(server.run_ok("config get shop.yaml -n prod"), "pool: 20\n");

    let [author, reviewer] = [("author", "r"), ("reviewer", "rw")].map(|(name, actions)| {
        let token = server.add_user(name, "*:*:*", actions);
        format!("RNACOS_URL={} RNACOS_TOKEN={token}", server.url())
    });
    let run_as = |login: &str, line: &str| {
        let output = server.run_without_settings(&format!("{login} {line} --json"));
        serde_json::from_str::<serde_json::Value>(&output.assert_exit(0, "")).expect("JSON")
    };
    server.run_ok("namespace approvals prod 1 --approver-role *");
    server.run_ok("config pull configs -n prod");
    let commands = [
        "config push configs -n prod --yes --propose -m more",
        "config push configs -n prod --yes --propose -m more",
        "config promote test prod --yes --propose",
        "config propose shop.yaml configs/DEFAULT_GROUP/shop.yaml -n prod -m more",
    ];
    for (pool, command) in (21..).zip(commands) {
        let content = format!("pool: {pool}\n");
        server.write("configs/DEFAULT_GROUP/shop.yaml", &content);
        server.run_ok("config push configs -n test --yes");

        let id = run_as(&author, command)["proposal"].take();
        let revision = run_as(&reviewer, &format!("config proposals {id}"))["proposal"]["revision"].take();
        run_as(&reviewer, &format!("config approve {id} --revision {revision}"));
        run_as(&reviewer, &format!("config publish {id} --revision {revision}"));
        assert_eq!(
            server.run_ok("config get shop.yaml -n prod"),
            content,
            "{command}"
        );
    }
}
