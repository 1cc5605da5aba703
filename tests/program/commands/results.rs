//! Commands report what actually happened, including partial results.

use super::auth_server::TestServer;
use support::process::{rnacos_command, run_and_capture_output};
use support::wait::wait_until_blocking;

#[test]
fn undo_skips_publishes_that_changed_nothing() {
    let server = TestServer::start();
    let publish = |content: &str, message: &str| {
        server.send_admin_request("POST", &format!("/v3/admin/cs/config?namespaceId=prod&groupName=DEFAULT_GROUP&dataId=a&content={content}&changeMessage={message}"));
    };
    publish("good", "r6");
    publish("bad", "r7");
    // Another user repeats the publish, so it does not count as part of the first release.
    let token = server.add_user("job", "prod:*:*", "rw");
    let target = "/nacos/v3/admin/cs/config?namespaceId=prod&groupName=DEFAULT_GROUP&dataId=a&content=bad&changeMessage=r7";
    assert_eq!(
        server.node.send_request_with_token(&token, "POST", target).status,
        200
    );
    server.run_ok("config undo prod -m r7 --yes");
    assert_eq!(server.run_ok("config get a -n prod"), "good");
    publish("good", "r8");
    server
        .run("config undo prod -m r8 --yes")
        .assert_exit(1, "nothing to revert");
}

#[test]
fn undo_by_message_prefers_own_releases() {
    let server = TestServer::start();
    let [ann, bob] = [("ann", "prod:shop:*"), ("bob", "prod:pay:*")]
        .map(|(name, resource)| server.add_user(name, resource, "rw"));
    server.run_ok(&format!(
        "config put a one -n prod -g shop -m deploy --token {ann}"
    ));
    server.run_ok(&format!(
        "config put a one -n prod -g pay -m deploy --token {bob}"
    ));
    server.run_ok(&format!("config undo prod -m deploy --yes --token {ann}"));
    server
        .run("config get a -n prod -g shop")
        .assert_exit(1, "config prod/shop/a not found");
    server.run_ok("config get a -n prod -g pay");
}

#[test]
fn rollback_removes_newer_description() {
    let server = TestServer::start();
    server.run_ok("config put a one");
    server.send_admin_request(
        "POST",
        "/v1/cs/configs?group=DEFAULT_GROUP&dataId=a&content=new&desc=newer",
    );
    let versions = server.run_json("config history a");
    server.run_ok(&format!(
        "config rollback a {}",
        versions[1]["id"].as_str().expect("a version")
    ));
    assert!(!server.run_ok("config get a --json").contains("newer"));
}

#[test]
fn rollback_defaults_to_previous_version() {
    let server = TestServer::start();
    server.run("config rollback a").assert_exit(1, "not found");
    server.run_ok("config put a one");
    server
        .run("config rollback a")
        .assert_exit(1, "has no previous version");
    let rolled_back = || {
        server.run_ok("config rollback a");
        server.run_ok("config get a")
    };
    let first = server.run_ok("config get a");
    server.run_ok("config put a two");
    let second = server.run_ok("config get a");
    assert_eq!([rolled_back(), rolled_back()], [&*first, &*second]);
    server.run_ok("config delete a");
    assert_eq!(rolled_back(), second);
    server.run_ok("config remove a");
    server.run_ok("config put a one");
    assert_eq!(rolled_back(), second);
}

#[test]
fn listeners_command_shows_watching_client() {
    let server = TestServer::start();
    server.run("config listeners a").assert_exit(1, "not found");
    server.run_ok("config put a one");
    server
        .run("config listeners a")
        .assert_exit(0, "has no listeners");
    std::thread::scope(|scope| {
        scope.spawn(|| server.run_ok("config watch a --count 1"));
        wait_until_blocking("the listener", || {
            server.run_json("config listeners a")["current"] == 1
        });
        let table = server.run_ok("config listeners a");
        server.run_ok("config put a two");
        assert!(table.contains("127.0.0.1") && table.contains("latest"), "{table}");
    });
}

#[test]
fn probable_typos_succeed_with_warning() {
    let server = TestServer::start();
    server.run_ok("config put secret.yaml one");
    server.run_ok("config pull out");
    for (line, warning) in [
        ("config ls --namespace=", "the namespace ID is empty"),
        ("config put a one --type ymal", "unknown type ymal"),
        (
            "config pull out --prune --exclude secert.yaml --yes",
            "secert.yaml matches no config",
        ),
        (
            "config push out --prune --exclude secert.yaml --yes",
            "secert.yaml matches no config",
        ),
        (
            "namespace approvals prod 1 --of-group sohp --approver-role *",
            "matches no existing config",
        ),
        ("role add ROLE_ADMN nacos", "role ROLE_ADMN is new"),
        (
            "permission grant ROLE_ADMN prod:shop:confg/* r",
            "unknown resource type confg",
        ),
    ] {
        server.run(line).assert_exit(0, warning);
    }
}

#[test]
fn version_subcommand_matches_version_flag() {
    let server = TestServer::start();
    assert_eq!(server.run_ok("version"), server.run_ok("--version"));
    assert_eq!(server.run_json("version")["version"], env!("CARGO_PKG_VERSION"));
}

#[test]
fn approvals_command_prints_resulting_rules() {
    let server = TestServer::start();
    assert!(
        server
            .run_ok("namespace approvals prod 1 --of-group secret --approver-role *")
            .starts_with("changes in prod require 1 approval for group secret\n")
    );
    server
        .run("namespace approvals prod 0")
        .assert_exit(1, "require 1 approval for group secret");
}

#[test]
fn partial_results_are_marked_partial() {
    let server = TestServer::start();
    let token = server.add_user("bob", "prod:*:*", "rw");
    for namespace in ["prod", "public"] {
        server.run_ok(&format!("service register db 10.0.0.7:80 -n {namespace}"));
        server.run_ok(&format!("config put {namespace}.txt one -n {namespace}"));
    }
    let done = server.run(&format!("machine offline 10.0.0.7 --yes --json --token {token}"));
    assert!(
        done.assert_exit(0, "other namespaces")
            .contains("other namespaces")
    );
    assert_eq!(server.run("machine offline 10.0.0.7 --yes").stderr, "");
    assert_eq!(
        server
            .run("changes --limit 2")
            .assert_exit(0, "only the latest 2 changes")
            .lines()
            .count(),
        3
    );
    let own = server
        .run(&format!("changes --token {token}"))
        .assert_exit(0, "within your permissions");
    assert!(own.contains("prod.txt") && !own.contains("public.txt"), "{own}");
}

#[test]
fn missing_object_is_error_only_with_must_exist_flag() {
    let server = TestServer::start();
    for command in [
        "agent rm a",
        "prompt rm a",
        "skill rm a",
        "service deregister a 10.0.0.1:80",
        "role remove a nacos",
        "permission revoke a public:*:* r",
        "service callers a",
        "config history a",
    ] {
        server.run(command).assert_exit(0, "warning: ");
        server
            .run(&format!("{command} --must-exist"))
            .assert_exit(1, "rnacos: ");
    }
}

#[test]
fn scheduled_change_reports_missing_requirements() {
    let server = TestServer::start();
    let token = server.add_user("ann", "prod:*:*", "rw");
    server.run_ok("config put a one -n prod");
    server.run_ok("namespace approvals prod 1 --approver-role *");
    let later = format!("-n prod --at 2099-01-01T00:00Z --token {token}");
    server
        .run(&format!("config put a two --if-md5 {} {later}", "0".repeat(32)))
        .assert_exit(1, "MD5 mismatch for");
    server
        .run(&format!("config propose a two {later}"))
        .assert_exit(0, "0 of 1 required approvals");
}

#[test]
fn adding_admin_under_approval_rule_requires_emergency_override() {
    let server = TestServer::start();
    let [ann, _] = ["ann", "bob"].map(|name| server.add_user(name, "prod:*:*", "r"));
    let route = "/v3/console/rnacos/access/administrators?username=";
    assert_eq!(
        server
            .node
            .send_request_with_token(&ann, "POST", &format!("/nacos{route}ann"))
            .status,
        403
    );
    server.send_admin_request("POST", &format!("{route}bob"));
    let emergencies = || server.send_admin_request("GET", "/v3/console/rnacos/activity?emergency=true");
    assert!(!emergencies().contains("bob"));
    server.run_ok("namespace approvals prod 1 --approver-role *");
    assert_eq!(
        server
            .node
            .send_request_with_token(&ann, "POST", "/nacos/v1/auth/roles?role=ROLE_ADMIN&username=ann")
            .status,
        403
    );
    server
        .run("role add ROLE_ADMIN ann")
        .assert_exit(0, "as an emergency");
    assert!(emergencies().contains("ann"), "{}", emergencies());
    let rejected = server.node.send_request_with_token(
        &ann,
        "POST",
        "/nacos/v1/auth/roles?role=ROLE_ADMIN&username=bob",
    );
    assert!(
        rejected.body.contains("is not permitted to create"),
        "{}",
        rejected.body
    );
}

#[test]
fn read_only_user_cannot_exhaust_proposal_comment_limit() {
    let server = TestServer::start();
    let bots = ["first", "second"].map(|name| server.add_user(name, "public:*:*", "r"));
    let id = &server.run_json("config propose a one")["proposal"];
    let comment = format!("/v3/console/rnacos/proposals?id={id}&action=comment&text=checked");
    for (bot, accepted) in bots.iter().zip([50, 30]) {
        let statuses = (0..60).map(|_| {
            server
                .node
                .send_request_with_token(bot, "PUT", &format!("/nacos{comment}"))
                .status
        });
        assert_eq!(statuses.filter(|status| *status == 200).count(), accepted);
    }
    server.send_admin_request("PUT", &comment);
}

#[test]
fn excluded_configs_are_neither_pulled_nor_pruned() {
    let server = TestServer::start();
    for name in [".env", "kept", "a"] {
        server.run_ok(&format!("config put {name} one"));
    }
    server.run("config pull tree --dry-run").assert_exit(1, "");
    server.run_ok("config pull tree --exclude .env --exclude DEFAULT_GROUP/k*");
    assert!(
        server
            .run_ok("config push tree --prune --yes --exclude kept")
            .contains("0 deleted, 1 unchanged")
    );
}

#[test]
fn zip_is_exported_to_pipe() {
    let server = TestServer::start();
    server.run_ok("config put a one");
    let mut command = rnacos_command(server.directory.path());
    let done = run_and_capture_output(command.args(["export", "zip", "/dev/stdout", "-e", "env"]));
    assert!(
        done.status.success() && done.stdout.starts_with(b"PK"),
        "{done:?}"
    );
    assert!(!String::from_utf8_lossy(&done.stdout).contains("the configs of"));
}

#[test]
fn access_commands_have_the_same_results_locally_and_remotely() {
    let server = TestServer::start();
    let remote = format!("--url {} --token {}", server.url(), server.token);
    let commands = [
        "role add dev ann",
        "permission grant dev prdo:*:* rw",
        "user ls",
        "role ls",
        "role ls --json",
        "permission ls",
        "permission ls --json",
        "permission revoke dev prdo:*:* r --must-exist",
        "permission revoke dev prdo:*:* rw",
        "role add ROLE_ADMIN ann --json",
        "role remove ROLE_ADMIN ann",
        "role remove dev --all",
        "role remove dev ann",
        "user delete ann",
    ];
    // RNACOS_URL alone does not make a command remote.
    server.run_ok("RNACOS_URL=http://127.0.0.1:1 user add ann");
    let local = commands.map(|command| server.run(command));
    let run = |command: &str| server.run_without_settings(&format!("{command} {remote}"));
    run("user add ann").assert_exit(0, "");
    let reset = run("user reset-password ann").assert_exit(0, "");
    let password = reset.split_whitespace().last().unwrap();
    let as_ann = format!(
        "role add ROLE_ADMIN ann --url {} --user ann --password={password}",
        server.url()
    );
    server
        .run_without_settings(&as_ann)
        .assert_exit(1, "missing permission: role ROLE_ADMIN");
    for (command, local) in commands.iter().zip(local) {
        let remote = run(command);
        assert_eq!(
            (remote.code, remote.stdout, remote.stderr),
            (local.code, local.stdout, local.stderr),
            "{command}"
        );
    }
    run("user delete ann").assert_exit(1, "not found");
    server.run_ok("role add ops nacos");
    // The trailing space adds an empty argument, as an unset shell variable does.
    server
        .run("role remove ops ")
        .assert_exit(1, "user name is empty");
    assert!(server.run_ok("role ls").contains("ops nacos"));
    server
        .run("user reset-password --user ann")
        .assert_exit(1, "require --url");
}
