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
