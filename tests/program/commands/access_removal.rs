//! A removal never claims to have ended access that remains, on the node or with `--url`.

use serde_json::Value;

use super::auth_server::{CommandOutcome, PASSWORD, TestServer};
use support::process::{operator_command, run_with_input};

const TOKENS_PATH: &str = "/nacos/v3/console/rnacos/access/tokens";

/// Runs a command on the node, or over HTTP.
fn run(server: &TestServer, is_remote: bool, line: &str) -> CommandOutcome {
    if is_remote {
        server.run_without_settings(&format!("{line} --url {} --token {}", server.url(), server.token))
    } else {
        server.run(line)
    }
}

fn can_publish(server: &TestServer, token: &str) -> bool {
    let publish = "/nacos/v3/admin/cs/config?dataId=a&groupName=g&content=1";
    server.node.send_request_with_token(token, "POST", publish).status == 200
}

fn create_api_token(server: &TestServer, creator: &str, name: &str, role: &str) -> String {
    let target = format!("{TOKENS_PATH}?name={name}&role={role}");
    let created = server
        .node
        .send_request_with_token(creator, "POST", &target)
        .data();
    created["token"].as_str().expect("a token").to_owned()
}

/// Sends a request as the administrator, and returns its warnings.
fn warnings_of(server: &TestServer, method: &str, target: &str) -> String {
    let response = server.node.send_request_with_token(&server.token, method, target);
    let response = response.assert_ok();
    response.header("x-rnacos-warning").unwrap_or_default().to_owned()
}

#[test]
fn metrics_show_only_the_earliest_expiry_of_api_tokens() {
    const METRIC: &str = "rnacos_api_token_expires_timestamp_seconds";
    let server = TestServer::start();
    let expiry_after_creating = |token: &str| {
        create_api_token(&server, &server.token, token, "ROLE_ADMIN");
        let metrics = server.node.send_request("GET", "/metrics");
        assert!(!metrics.body.contains("payroll"), "{}", metrics.body);
        metrics.metric::<f64>(METRIC)
    };
    let late = expiry_after_creating("payroll-late&days=30");
    let early = expiry_after_creating("payroll-early&days=2");
    assert!(early < late);
    assert!((expiry_after_creating("payroll-later&days=60") - early).abs() < 1.0);
}

#[test]
fn revocation_fails_only_if_nothing_was_removed_and_the_access_remains() {
    let server = TestServer::start();
    for (name, is_remote) in [("local", false), ("remote", true)] {
        let token = server.add_user(name, ":*:*", "rw");
        let revoke = |rest: &str| run(&server, is_remote, &format!("permission revoke of-{name} {rest}"));
        revoke("public:*:* w").assert_exit(1, "public:*:* rw");
        revoke("public:g:config/a rw").assert_exit(1, "the access remains");
        revoke("prod:*:* rw").assert_exit(0, "permission not found");
        let audit = server.send_admin_request("GET", &format!("/v3/console/rnacos/audit?target=of-{name}"));
        assert!(!audit.contains("permission.revoke"), "{audit}");

        server.run_ok(&format!("permission grant of-{name} public:g:* w"));
        revoke(":*:* rw").assert_exit(0, "through: public:g:* w");
        assert!(can_publish(&server, &token));
        let last = revoke("public:g:* w");
        assert_eq!((last.code, last.stderr.as_str()), (0, ""));
        assert!(!can_publish(&server, &token));
        revoke("public:g:* w").assert_exit(0, "permission not found");
    }
}

#[test]
fn removal_names_other_roles_with_the_same_access() {
    let server = TestServer::start();
    server.add_user("ann", "public:*:*", "rw");
    server.add_user("bob", "public:g:*", "w");
    server.run_ok("role add of-bob ann");
    server
        .run("role remove of-ann ann")
        .assert_exit(0, "through these roles: of-bob");
    server.run_ok("role add of-ann ann");
    let revoke = server.run("permission revoke of-ann public:*:* rw");
    revoke.assert_exit(0, "through other roles: of-bob");
}

#[test]
fn deleted_role_takes_its_api_tokens_along() {
    let server = TestServer::start();
    server.add_user("deploy", "prod:*:*", "rw");
    let token = create_api_token(&server, &server.token, "contractor", "of-deploy");
    let removal = server.run("role remove of-deploy --all");
    removal.assert_exit(0, "revoked the API tokens of role of-deploy: contractor");
    server.run_ok("role add of-deploy deploy");
    server.run_ok("permission grant of-deploy public:*:* rw");
    assert!(!can_publish(&server, &token));

    // A refused deletion revokes nothing.
    let token = create_api_token(&server, &server.token, "root", "ROLE_ADMIN");
    server
        .run("role remove ROLE_ADMIN --all")
        .assert_exit(1, "last administrator");
    assert!(can_publish(&server, &token));
}

#[test]
fn off_boarding_names_remaining_tokens_and_failing_schedules() {
    let server = TestServer::start();
    let ann = server.add_user("ann", "public:*:*", "rw");
    server.run_ok("role add ROLE_ADMIN ann");
    let pipeline = create_api_token(&server, &ann, "pipeline", "of-ann");
    let schedule = |token: &str, name: &str| {
        let at = domain::model::format_date_time(engine::clock::wall_ms() + 86_400_000).replace(' ', "T");
        let put = format!(
            "config put {name} one --at {at}Z --url {} --token {token}",
            server.url()
        );
        server.run_without_settings(&put).assert_exit(0, "");
        let newest: Value = server.run_json("config proposals")[0].take();
        newest["id"].to_string()
    };
    let by_ann = schedule(&ann, "a.yaml");
    let by_pipeline = schedule(&pipeline, "b.yaml");
    assert_eq!(server.run("config proposals").stderr, "");

    let lock = "/nacos/v3/console/rnacos/access/users/lock?username=ann&locked=true";
    let warnings = warnings_of(&server, "PUT", lock);
    assert!(warnings.contains(&format!("again: {by_ann}%0A")), "{warnings}");
    assert!(
        warnings.ends_with("until you revoke them: pipeline"),
        "{warnings}"
    );
    let effective = server.send_admin_request("GET", "/v3/console/rnacos/access/effective?username=ann");
    assert!(effective.contains(r#""isAdministrator":false"#), "{effective}");
    server
        .run("role remove ROLE_ADMIN ann")
        .assert_exit(0, "until you revoke them: pipeline");
    server
        .run("user delete ann --keep-api-tokens")
        .assert_exit(0, "until you revoke them: pipeline");

    let warnings = warnings_of(&server, "DELETE", &format!("{TOKENS_PATH}?name=pipeline"));
    assert!(warnings.ends_with(&format!("again: {by_pipeline}")), "{warnings}");
    let warnings = server.run("config proposals").stderr;
    assert_eq!(warnings.matches("so it will fail").count(), 2, "{warnings}");
}

#[test]
fn user_is_deleted_only_if_its_api_tokens_are_revoked_or_kept() {
    let server = TestServer::start();
    for (name, is_remote, keeps) in [("ann", false, false), ("bob", true, false), ("eve", true, true)] {
        let login = server.add_user(name, "public:*:*", "r");
        server.run_ok(&format!("role add ROLE_ADMIN {name}"));
        let token = create_api_token(&server, &login, &format!("by-{name}"), "ROLE_ADMIN");
        server.run_ok(&format!("role remove ROLE_ADMIN {name}"));

        let delete = format!("user delete {name}");
        run(&server, is_remote, &delete).assert_exit(1, &format!("would stay valid: by-{name}"));
        for path in ["/nacos/v1/auth/users", "/nacos/v3/auth/user"] {
            let target = format!("{path}?username={name}");
            let response = server
                .node
                .send_request_with_token(&server.token, "DELETE", &target);
            assert!(response.body.contains("keepApiTokens=true"), "{response:?}");
        }
        run(&server, is_remote, &format!("user lock {name}")).assert_exit(0, "");

        if keeps {
            run(&server, is_remote, &format!("{delete} --keep-api-tokens")).assert_exit(0, "");
        } else {
            server.run_ok(&format!("token rm by-{name}"));
            run(&server, is_remote, &delete).assert_exit(0, "");
        }
        assert!(!server.run_ok("user ls").contains(name));
        assert_eq!(can_publish(&server, &token), keeps);
    }
}

#[test]
fn password_reset_ends_logins_only_if_the_password_is_new() {
    let server = TestServer::start();
    let token = server.add_user("shop", "public:*:*", "rw");
    let reset = |password: &str| {
        let mut command = operator_command(server.directory.path());
        run_with_input(
            command.args(["user", "reset-password", "shop", "--password-stdin"]),
            password,
        )
    };
    let output = reset(PASSWORD).expect("the same password");
    assert!(
        can_publish(&server, &token) && !output.contains("warning"),
        "{output}"
    );
    let output = reset("another-horse-1").expect("a new password");
    assert!(
        !can_publish(&server, &token) && output.contains("have ended"),
        "{output}"
    );
}

#[test]
fn permission_without_a_type_causes_a_warning() {
    let server = TestServer::start();
    server.add_user("ann", "prod:*:*", "r");
    let grant = server.run("permission grant of-ann public:DEFAULT_GROUP:app.yaml r");
    grant.assert_exit(0, "matches nothing");
}
