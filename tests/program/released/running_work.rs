//! A sync and a scheduled rotation that version 0.5 has started continue after an upgrade.
//!
//! In the fixture, `local` has imported the configs `a` to `f` and three instances of `db` from `remote`, and was
//! killed while it synced with it. The config `e` had a conflict. `prod/db.yaml` uses the secret `db`, whose value
//! `second` is scheduled for 2099.

use std::path::Path;

use support::process::{Node, rnacos_command, run_successfully, wait_for_port};
use support::wait::wait_until_blocking;

use super::unpack_for_upgrade;
use crate::upgrades::start;

/// The port in the stored sync task.
const REMOTE_PORT: u16 = 18_731;

fn run(node: &Node, dir: &Path, line: &str) -> String {
    let login = format!(
        "--url http://{} --user nacos --password Str0ng-and-long-1",
        node.http_address()
    );
    run_successfully(rnacos_command(dir).args(line.split(' ')).args(login.split(' ')))
}

fn config(node: &Node, method: &str, query: &str) -> String {
    let response = node.send_request(
        method,
        &format!("/nacos/v1/cs/configs?group=DEFAULT_GROUP&dataId={query}"),
    );
    if response.status == 404 {
        "-".to_owned()
    } else {
        response.body
    }
}

#[test]
fn sync_of_version_0_5_continues() {
    let unpacked = unpack_for_upgrade("running/1cf278ec");
    let dir = unpacked.path().join("local");
    let rounds = [
        (["a", "b"], 1, "ours - old old theirs old"),
        (["c", "d"], 2, "ours - ours - theirs old"),
    ];
    for ([edited, deleted], instance, expected) in rounds {
        // Without the base, the remote content would win, and the deleted items would return.
        let local = start(&dir, &[]);
        config(&local, "POST", &format!("{edited}&content=ours"));
        config(&local, "DELETE", deleted);
        run(
            &local,
            &dir,
            &format!("service deregister db 192.0.2.{instance}:80"),
        );
        [REMOTE_PORT, REMOTE_PORT + 1_000]
            .into_iter()
            .for_each(wait_for_port);
        let remote = Node::start(&unpacked.path().join("remote"), "env1", REMOTE_PORT);
        remote.wait_until_ready();
        // Its provider may still be running, because the remote registry lists it as healthy.
        wait_until_blocking("the deletion of the instance is held", || {
            run(&local, &dir, "follow resolve").contains("DEFAULT_GROUP/db")
        });
        run(&local, &dir, "follow resolve --all --keep ours --yes");
        for node in [&remote, &local] {
            wait_until_blocking("both sides have the changes", || {
                let instances = node
                    .send_request("GET", "/nacos/v1/ns/instance/list?serviceName=db")
                    .body;
                ["a", "b", "c", "d", "e", "f"]
                    .map(|name| config(node, "GET", name))
                    .join(" ")
                    == expected
                    && instances.matches("\"port\"").count() == 3 - instance
            });
        }
        let status = run(&local, &dir, "follow status");
        let conflicts = Vec::from_iter(status.lines().filter(|line| line.starts_with("conflict")));
        assert!(
            matches!(conflicts[..], [line] if line.ends_with("/e")),
            "{status}"
        );
        local.stop();
        remote.stop();
    }
}

#[test]
fn scheduled_rotation_of_version_0_5_takes_effect() {
    let unpacked = unpack_for_upgrade("running/1cf278ec");
    let dir = unpacked.path().join("local");
    let node = start(&dir, &[]);
    // The other test owns the port of the remote registry. A new leader waits five seconds before it syncs.
    run(&node, &dir, "follow pause");
    let token =
        super::responses::permissions::login(&node, &serde_json::json!(["nacos", "Str0ng-and-long-1"]));
    for grant in [
        "roles?role=app&username=nacos",
        "permissions?role=app&action=r&resource=prod:*:secret/*",
    ] {
        let response = node.send_request_with_token(&token, "POST", &format!("/nacos/v1/auth/{grant}"));
        assert_eq!(response.status, 200, "{}", response.body);
    }
    let read = || {
        node.send_request_with_token(
            &token,
            "GET",
            "/nacos/v1/cs/configs?tenant=prod&group=DEFAULT_GROUP&dataId=db.yaml",
        )
        .body
    };
    assert_eq!(read(), "password: first");
    run(&node, &dir, "config publish 26");
    assert_eq!(read(), "password: second");
    node.stop();
}
