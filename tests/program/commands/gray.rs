//! `rnacos config gray`. The SDK suite tests the share of listeners.

use super::auth_server::TestServer;

fn server_with_gray_release() -> TestServer {
    let server = TestServer::start();
    for version in ["stable", "gray", "hotfix"] {
        server.write(version, version);
    }
    server
        .run("config put a gray -n prod --percent 10")
        .assert_exit(1, "not found");
    server.run_ok("config put a stable -n prod");
    server.run_ok("config put a gray -n prod --percent 10 --wait");
    server
}

#[test]
fn release_only_expands_and_never_overwrites_a_later_change() {
    let server = server_with_gray_release();
    server.run_ok("config gray expand a -n prod --percent 100 --wait");
    server
        .run("config gray expand a -n prod --percent 50")
        .assert_exit(1, "can only expand");
    assert_eq!(server.run_json("config gray ls")[0]["clients"], "100%");
    let read = || server.send_admin_request("GET", "/v1/cs/configs?dataId=a&group=DEFAULT_GROUP&tenant=prod");
    assert_eq!(read(), "gray");

    server.run_ok("config gray stop a -n prod -m pause");
    server.run_ok("config put a hotfix -n prod");
    assert_eq!(read(), "hotfix");
    server.run_ok("config undo prod -m pause --yes");
    server
        .run("config gray promote a -n prod")
        .assert_exit(1, "has changed");
    server.run_ok("config put a stable -n prod");
    server.run_ok("config gray promote a -n prod --wait");
    assert_eq!(read(), "gray");
    server
        .run("config gray stop a -n prod")
        .assert_exit(1, "no gray release");
}

#[test]
fn steps_obey_permissions_and_approval_rules() {
    let server = server_with_gray_release();
    let token = server.add_user("ann", "public:*:*", "rw");
    for route in [
        "gray?",
        "gray/plan?namespaceId=prod&groupName=DEFAULT_GROUP&dataId=a&grayName=percent&percent=50&",
    ] {
        let body = server
            .node
            .send_request(
                "GET",
                &format!("/nacos/v3/console/rnacos/{route}accessToken={token}"),
            )
            .body;
        assert!(
            !body.contains("grayType") && !body.contains("expression"),
            "{body}"
        );
    }
    server.add_user("bob", "prod:*:*", "rw");
    server.run_ok("namespace approvals prod 1");
    for step in ["expand --percent 50", "promote", "stop"] {
        server
            .run(&format!("config gray {step} a -n prod"))
            .assert_exit(1, "approv");
        server.run_ok(&format!("config gray {step} a -n prod --propose -m why"));
    }
    assert_eq!(server.run_json("config gray ls")[0]["clients"], "10%");
}
