//! Commands that must take other publishes of their config into account.

use super::auth_server::TestServer;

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
fn rollback_skips_a_repeated_publish() {
    let server = TestServer::start();
    for content in ["good", "bad", "bad"] {
        server.send_admin_request(
            "POST",
            &format!("/v1/cs/configs?dataId=a&group=DEFAULT_GROUP&content={content}"),
        );
    }
    server.run_ok("config rollback a");
    assert_eq!(server.run_ok("config get a"), "good");
    server.write("other", "other");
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
    for (put, days, is_outdated) in [(&first, 1, false), (&first, 2, true), (&second, 3, false)] {
        let proposal = show(put);
        let at_ms = proposal["schedule"]["atMs"].as_i64().expect("a time") + days * 86_400_000;
        let query = format!(
            "id={}&revision={}&action=schedule&atMs={at_ms}",
            proposal["id"], proposal["revision"]
        );
        server.send_admin_request("PUT", &format!("/v3/console/rnacos/proposals?{query}"));
        assert_eq!(show(&second)["isOutdated"], is_outdated, "{days}");
    }
}

#[test]
fn promotion_keeps_the_dubbo_providers_of_the_target() {
    let server = TestServer::start();
    server.write("one", "pay");
    server.write("both", "pay,shop");
    server.run_ok("config put com.example.Api one -g mapping");
    server.run_ok("config promote public prod -y");
    server.run_ok("config put com.example.Api both -g mapping -n prod");
    server.run_ok("config promote public prod -y");
    assert_eq!(
        server.run_ok("config get com.example.Api -g mapping -n prod"),
        "pay,shop"
    );
}

#[test]
fn push_warns_before_it_removes_a_dubbo_provider() {
    let server = TestServer::start();
    server.write("both", "pay,shop");
    server.run_ok("config put com.example.Api both -g mapping");
    for (applications, removes_one) in [("pay", true), ("pay,cart", true), ("shop,pay,cart", false)] {
        server.write("tree/mapping/com.example.Api", applications);
        let plan = server.run_ok("config push tree --dry-run");
        assert_eq!(plan.contains("hides a Dubbo provider"), removes_one, "{plan}");
    }
    server.write("other/DEFAULT_GROUP/app", "text");
    for (flags, removes_one) in [("--prune", true), ("--prune --exclude mapping/*", false)] {
        let plan = server.run_ok(&format!("config push other --dry-run {flags}"));
        assert_eq!(plan.contains("hides a Dubbo provider"), removes_one, "{plan}");
    }
}

#[test]
fn replacement_of_an_outdated_schedule_requires_its_withdrawal() {
    let server = TestServer::start();
    server.write("old", "old");
    for name in ["a", "b"] {
        server.run_ok(&format!("config put {name} old"));
        server.write(&format!("tree/DEFAULT_GROUP/{name}"), "new");
    }
    let push = "config push tree -y --at 2099-01-01T00:00:00Z";
    let first = server.run_json(push);
    server.write("hotfix", "hotfix");
    server.run_ok("config put a hotfix");
    server.run(push).assert_exit(1, "withdraw it first");
    server.run_ok(&format!("config withdraw {}", first["proposal"]));
    server.run_ok(push);
}
