//! `config rollback` reverts the latest change, and no other.

use super::auth_server::TestServer;

fn publish(server: &TestServer, contents: &[&str]) {
    for content in contents {
        server.send_admin_request(
            "POST",
            &format!("/v1/cs/configs?dataId=a&group=DEFAULT_GROUP&content={content}"),
        );
    }
}

/// The command in backticks that a message ends with, without `rnacos`.
fn suggested_command(message: &str) -> &str {
    message
        .rsplit("`rnacos ")
        .next()
        .and_then(|rest| rest.split('`').next())
        .expect("a command")
}

#[test]
fn rollback_after_an_identical_publish_changes_nothing() {
    let server = TestServer::start();
    publish(&server, &["retired", "current", "current"]);
    let result = server.run_json("config rollback a");
    assert_eq!(server.run_ok("config get a"), "current");

    server.run_ok(suggested_command(
        result["warnings"][0].as_str().expect("a warning"),
    ));
    assert_eq!(server.run_ok("config get a"), "retired");
}

#[test]
fn rollback_after_a_gray_release_is_refused() {
    let server = TestServer::start();
    publish(&server, &["old", "hotfix"]);
    server.write("gray", "gray");
    server.run_ok("config put a gray --ips 10.0.0.1");
    server.run("config rollback a").assert_exit(1, "gray stop");
    server.run_ok("config gray stop a");
    server.run("config rollback a").assert_exit(1, "already stopped");
    assert_eq!(server.run_ok("config get a"), "hotfix");

    server.run_ok("config put a gray --ips 10.0.0.1");
    server.run_ok("config gray promote a");
    server.run_ok("config rollback a");
    assert_eq!(server.run_ok("config get a"), "hotfix");
}

#[test]
fn rollback_reverts_a_promotion_through_the_api_of_nacos() {
    let server = TestServer::start();
    publish(&server, &["good"]);
    server.write("gray", "bad");
    server.run_ok("config put a gray --ips 10.0.0.1");
    publish(&server, &["bad"]);
    server.send_admin_request("DELETE", "/v1/cs/configs?dataId=a&group=DEFAULT_GROUP&beta=true");
    server.run_ok("config rollback a");
    assert_eq!(server.run_ok("config get a"), "good");
}

#[test]
fn rollback_of_a_recreation_names_the_deletion() {
    let server = TestServer::start();
    publish(&server, &["first"]);
    server
        .run("config rollback a")
        .assert_exit(1, "no previous version");
    server.run_ok("config rm a");
    publish(&server, &["second"]);
    server
        .run("config rollback a")
        .assert_exit(0, "deleted and created again");
    assert_eq!(server.run_ok("config get a"), "first");
}

#[test]
fn content_before_the_oldest_history_row_is_listed_and_restored() {
    let server = TestServer::start_with("RNACOS_CONFIG_HISTORY_MAX=1\n");
    publish(&server, &["good", "bad"]);
    let versions = server.run_json("config history a");
    let oldest = versions[1]["id"].as_str().expect("a second version");
    assert_eq!(server.run_ok(&format!("config history a {oldest}")), "good");
    server.run_ok(&format!("config rollback a {oldest}"));
    assert_eq!(server.run_ok("config get a"), "good");
}
