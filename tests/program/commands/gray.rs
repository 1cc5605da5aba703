//! `rnacos config gray`. The SDK suite tests the share of listeners.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use domain::model::Md5;

use super::auth_server::TestServer;
use support::wait::wait_until_blocking;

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
fn undo_of_a_promotion_keeps_a_later_hotfix() {
    let server = server_with_gray_release();
    server.run_ok("config gray promote a -n prod -m promotion");
    server.run_ok("config put a hotfix -n prod");
    server
        .run("config undo prod -m promotion --yes")
        .assert_exit(1, "");
    assert_eq!(server.run_json("config gray ls"), serde_json::json!([]));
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
    server.run_ok("namespace approvals prod 1 --approver-role *");
    for step in ["expand --percent 50", "promote", "stop"] {
        server
            .run(&format!("config gray {step} a -n prod"))
            .assert_exit(1, "approv");
        server.run_ok(&format!("config gray {step} a -n prod --propose -m why"));
    }
    assert_eq!(server.run_json("config gray ls")[0]["clients"], "10%");
    let proposal = server.run_json("config gray expand a -n prod --percent 30 --propose -m why");
    let shown = server.run_ok(&format!("config proposals {}", proposal["proposal"]));
    assert!(shown.contains("(30% of the clients)"), "{shown}");
}

#[test]
fn concurrent_step_does_not_revert_an_expansion() {
    let server = server_with_gray_release();
    for round in 0..10 {
        let percent = 20 + 2 * round;
        let expand = |percent| format!("config gray expand a -n prod --percent {percent}");
        let other = match round % 2 {
            0 => expand(percent - 1),
            _ => "config put a gray -n prod --gray percent".to_owned(),
        };
        let outcome = std::thread::scope(|scope| {
            scope.spawn(|| server.run(&other));
            server.run(&expand(percent))
        });
        if outcome.code != 0 {
            outcome.assert_exit(1, "nothing was changed");
            server.run_ok(&expand(percent));
        }
        assert_eq!(
            server.run_json("config gray ls")[0]["clients"],
            format!("{percent}%")
        );
    }
}

#[test]
fn update_must_name_the_release() {
    let server = server_with_gray_release();
    server.run_ok("config put a gray -n prod --ips 10.0.0.1");
    server.run_ok("config put a gray -n prod --label a=b");
    for (clients, name) in [
        ("--percent 10", "percent"),
        ("--ips 10.0.0.2", "beta"),
        ("--label a=b", "label_a=b"),
    ] {
        let second_start = format!("config put a hotfix -n prod {clients}");
        let get = format!("config get a -n prod --gray {name}");
        for mode in ["", " --dry-run", " --propose"] {
            server
                .run(&format!("{second_start}{mode}"))
                .assert_exit(1, &format!("update it with --gray {name}"));
        }
        assert_eq!(server.run_ok(&get), "gray");

        server.run_ok(&format!("{second_start} --gray {name}"));
        assert_eq!(server.run_ok(&get), "hotfix");
    }
}

#[test]
fn name_keeps_its_kind_of_rule() {
    let server = server_with_gray_release();
    for flags in [
        "--ips 10.0.0.1 --gray percent",
        "--label a=b --gray beta",
        "--label a=b --gray tag_a",
    ] {
        server
            .run(&format!("config put a gray -n prod {flags}"))
            .assert_exit(1, "choose another name");
    }
    server.run_ok("config put a gray -n prod --ips 10.0.0.1");
    server.run_ok("config gray expand a -n prod --percent 50");
    server.run("config gray stop a -n prod").assert_exit(1, "--gray");
}

#[test]
fn wait_counts_a_long_poll_that_does_not_return() {
    let server = server_with_gray_release();
    server.run_ok("config gray expand a -n prod --percent 100");
    let form = format!(
        "Listening-Configs=a%02DEFAULT_GROUP%02{}%02prod%01",
        Md5::of(b"gray")
    );
    let mut poll = TcpStream::connect(server.node.http_address()).expect("a connection");
    write!(
        poll,
        "POST /nacos/v1/cs/configs/listener HTTP/1.1\r\nHost: localhost\r\nLong-Pulling-Timeout: 90000\r\nConnection: close\r\n\
         Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n\r\n{form}",
        form.len()
    )
    .expect("a request");
    wait_until_blocking("the client listens", || {
        server.run_json("config listeners a -n prod")["listening"] == 1
    });
    let printed = server
        .run("config put a hotfix -n prod --gray percent --wait 1")
        .assert_exit(1, "");
    assert!(printed.contains("0 of 1"), "{printed}");
    let mut response = String::new();
    poll.read_to_string(&mut response).expect("a response");
    assert!(response.contains("DEFAULT_GROUP"), "{response}");
}

#[test]
fn export_skips_a_release_by_percent() {
    let (server, target) = (server_with_gray_release(), TestServer::start());
    let printed = server.run_ok(&format!(
        "export nacos {} --remote-token {} --without-users",
        target.url(),
        target.token
    ));
    assert!(
        printed.contains("does not support gray releases by percent"),
        "{printed}"
    );
    assert_eq!(target.run_ok("config get a -n prod"), "stable");
    assert_eq!(target.run_ok("config gray ls -n prod --json").trim(), "[]");
}
