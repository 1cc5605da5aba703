//! Commands that must take other publishes of their config into account.

use super::auth_server::TestServer;

const JANUARY_2099_MS: i64 = 4_070_908_800_000;

#[test]
fn scheduled_edit_starts_from_the_earlier_scheduled_content() {
    let server = TestServer::start();
    server.write("old", "host: old\n");
    server.write("new", "host: new\n");
    server.run_ok("config put a old");
    server.run_ok("config put a new --at 2099-01-01T00:00:00Z");
    let edit =
        server.run_json("PATH=/usr/bin:/bin EDITOR=echo\tsale>> config edit a --at 2099-01-02T00:00:00Z");
    let shown = server.run_json(&format!("config proposals {}", edit["proposal"]));
    assert_eq!(shown["texts"][0]["content"], "host: new\nsale\n");
}

#[test]
fn empty_md5_matches_no_config() {
    let server = TestServer::start();
    server.write("one", "one");
    server.write("other", "other");
    server.run_ok("config put a one");
    server
        .run("config put a other --if-md5=")
        .assert_exit(1, "MD5 mismatch");
}

#[test]
fn scheduled_promotion_can_return_to_the_published_content() {
    let server = TestServer::start();
    server.write("usual", "usual");
    server.write("sale", "sale");
    server.run_ok("config put a usual");
    server.run_ok("config promote public prod -y");
    server.run_ok("config put a sale -n prod --at 2099-01-01T00:00:00Z");
    server
        .run("config rollback a -n prod --at 2099-01-02T00:00:00Z")
        .assert_exit(1, "specify a version");
    let end = server.run_json("config promote public prod -y --at 2099-01-02T00:00:00Z");
    let shown = server.run_json(&format!("config proposals {}", end["proposal"]));
    assert_eq!(shown["texts"][0]["content"], "usual");
}

#[test]
fn postponed_release_outdates_the_one_that_builds_on_it() {
    let server = TestServer::start();
    for content in ["old", "first", "second"] {
        server.write(content, content);
    }
    server.run_ok("config put a old");
    let first = server.run_json("config put a first --at 2099-01-01T00:00:00Z");
    let second = server.run_json("config put a second --at 2099-01-03T00:00:00Z");
    let show = |put: &serde_json::Value| {
        server.run_json(&format!("config proposals {}", put["proposal"]))["proposal"].take()
    };
    for (put, days, is_outdated) in [(&first, 2, false), (&first, 4, true), (&second, 6, false)] {
        let proposal = show(put);
        let at_ms = JANUARY_2099_MS + (days - 1) * 86_400_000;
        let query = format!(
            "id={}&revision={}&action=schedule&atMs={at_ms}",
            proposal["id"], proposal["revision"]
        );
        server.send_admin_request("PUT", &format!("/v3/console/rnacos/proposals?{query}"));
        assert_eq!(show(&second)["isOutdated"], is_outdated, "{days}");
        assert_eq!(show(&second)["schedule"].is_null(), is_outdated, "{days}");
    }
}

#[test]
fn push_keeps_dubbo_providers() {
    let server = TestServer::start();
    server.write("both", "pay,shop");
    server.run_ok("config put com.example.Api both -g mapping");
    for (applications, expected) in [("pay", "pay,shop"), ("pay,cart", "cart,pay,shop")] {
        server.write("tree/mapping/com.example.Api", applications);
        assert!(
            server
                .run_ok("config push tree -y --force --include mapping/*")
                .contains("keeps its providers")
        );
        assert_eq!(server.run_ok("config get com.example.Api -g mapping"), expected);
    }
    server.write("other/DEFAULT_GROUP/app", "text");
    assert!(
        server
            .run_ok("config push other -y --prune --include mapping/*")
            .contains("mapping is kept")
    );
    assert_eq!(
        server.run_ok("config get com.example.Api -g mapping"),
        "cart,pay,shop"
    );
}

#[test]
fn push_names_the_changes_that_it_overwrites() {
    let server = TestServer::start();
    server.write("hotfix", "hotfix");
    server.run_ok("config put a hotfix -m incident");
    server.run_ok("config put b hotfix -m created");
    server.write("tree/DEFAULT_GROUP/a", "old");
    let plan = server.run_ok("config push tree --prune --dry-run --force");
    for (start, end) in [
        ("~ DEFAULT_GROUP/a (", "by command line: incident)"),
        ("- DEFAULT_GROUP/b (", "by command line: created)"),
    ] {
        assert!(
            plan.lines()
                .any(|line| line.starts_with(start) && line.ends_with(end)),
            "{plan}"
        );
    }
}

#[test]
fn every_change_reports_and_cancels_the_schedule_that_it_outdates() {
    let server = TestServer::start();
    for content in ["old", "new", "hotfix"] {
        server.write(content, content);
    }
    server.write("tree/DEFAULT_GROUP/a", "hotfix");
    for change in [
        "config put a hotfix",
        "config rm a",
        "config push tree -y --force",
        "config publish {}",
    ] {
        server.run_ok("config put a old");
        let proposed = server.run_json("config propose a hotfix -m fix");
        let scheduled = server.run_json("config put a new --at 2099-01-01T00:00:00Z");
        let id = &scheduled["proposal"];
        let result = server.run_json(&change.replace("{}", &proposed["proposal"].to_string()));
        assert!(
            result["warnings"]
                .to_string()
                .contains(&format!("proposal {id} ")),
            "{change}: {result}"
        );

        server.run_ok("config rollback a");
        let shown = server.run_json(&format!("config proposals {id}"));
        assert!(shown["proposal"]["schedule"].is_null(), "{change}: {shown}");
        assert!(
            shown["proposal"]["error"]
                .to_string()
                .contains("a change by command line"),
            "{change}: {shown}"
        );
    }
    let audit = server.send_admin_request("GET", "/v3/console/rnacos/audit?pageSize=100");
    assert_eq!(
        format!("{audit:?}").matches("proposal.fail").count(),
        4,
        "{audit:?}"
    );
}

#[test]
fn dry_run_predicts_an_outdated_schedule() {
    let server = TestServer::start();
    for content in ["old", "new", "hotfix"] {
        server.write(content, content);
    }
    server.run_ok("config put a old");
    let id = server.run_json("config put a new --at 2099-01-01T00:00:00Z")["proposal"].take();
    server
        .run("config put a hotfix --dry-run")
        .assert_exit(0, &format!("proposal {id} (scheduled"));
    let shown = server.run_json(&format!("config proposals {id}"));
    assert!(shown["proposal"]["schedule"].is_object(), "{shown}");
}

#[test]
fn chains_with_a_wrong_result_are_refused() {
    let server = TestServer::start();
    server.write("old", "old");
    server.write("new", "new");
    server.run_ok("config put a old");
    server.run_ok("config put a new --percent 10");
    let release = server.run_json("config gray expand a --percent 20")["release"].take();
    server.run_ok("config gray expand a --percent 50 --at 2099-01-02T00:00:00Z");
    server
        .run(&format!(
            "config undo --release {release} -y --at 2099-01-03T00:00:00Z"
        ))
        .assert_exit(1, "cannot lower the percentage");

    server.run_ok("config put created new --at 2099-01-02T00:00:00Z");
    server.write("tree/DEFAULT_GROUP/a", "old");
    let push = "config push tree -y --prune --at 2099-01-03T00:00:00Z";
    server
        .run(push)
        .assert_exit(1, "creates DEFAULT_GROUP/created first");
    server.run_ok(&format!("{push} --exclude created"));
}
