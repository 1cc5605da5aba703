//! `token`, `user lock` and `whoami`, and the permission that a denial names.

use super::auth_server::{PASSWORD, TestServer};

const WITH_LOGINS: &str = "RNACOS_ENABLE_OPEN_API_AUTH=true\n";

#[test]
fn pipeline_gets_token_for_new_role() {
    let server = TestServer::start_with(WITH_LOGINS);
    let printed = server
        .run("token add ci --role deployer --days 7")
        .assert_exit(0, "role deployer has no permissions yet");
    let token = printed.strip_suffix('\n').expect("one line");
    let as_pipeline = |line: &str| {
        server.run_without_settings(&format!(
            "RNACOS_URL={} RNACOS_TOKEN={token} {line}",
            server.url()
        ))
    };

    as_pipeline("config put a one -n prod")
        .assert_exit(1, "missing permission: r on prod:DEFAULT_GROUP:config/a");
    server.run_ok("permission grant deployer prod:*:config/* rw");
    as_pipeline("config put a one -n prod").assert_exit(0, "");
    as_pipeline("token add more --role ROLE_ADMIN").assert_exit(1, "missing permission: role ROLE_ADMIN");
    let caller = as_pipeline("whoami").assert_exit(0, "");
    for part in [
        "API token: ci\n",
        "expires: ",
        "roles: deployer\n",
        "prod:*:config/*  rw",
    ] {
        assert!(caller.contains(part), "{caller}");
    }

    server
        .run("token add ci --role deployer")
        .assert_exit(1, "exists");
    let listed = server.run_ok("token ls");
    assert!(
        listed.contains("ci    deployer  valid") && !listed.contains(token),
        "{listed}"
    );
    server.run_ok("token revoke ci");
    as_pipeline("whoami").assert_exit(1, "rnacos: ");
    server.run("token rm ci").assert_exit(1, "token ci not found");
    assert_eq!(server.run_json("token ls"), serde_json::json!([]));
}

#[test]
fn deleting_role_of_token_only_revokes_token() {
    let server = TestServer::start();
    let created = server.run_json("token add ci --role mistyped");
    assert!(
        created["token"]
            .as_str()
            .is_some_and(|token| token.starts_with("rnacos_"))
    );

    let remove = format!(
        "role remove mistyped --all --must-exist --url {} --token {}",
        server.url(),
        server.token
    );
    server.run(&remove).assert_exit(0, "revoked the API tokens");
    assert_eq!(server.run_json("token ls"), serde_json::json!([]));
}

#[test]
fn user_is_locked_locally_and_through_profile_variable() {
    let server = TestServer::start_with(WITH_LOGINS);
    server.add_user("ann", "prod:*:*", "r");
    let profile = format!("RNACOS_URL={}\nRNACOS_TOKEN={}", server.url(), server.token);
    server.write(".config/rnacos/p.env", &profile);
    let as_ann = || server.run(&format!("whoami --user ann --password {PASSWORD}"));
    // Without the settings of the node, only the profile can select it.
    let remotely = |line: &str| server.run_without_settings(&format!("RNACOS_PROFILE=p {line}"));
    let locally = |line: &str| server.run(line);

    for run in [&locally as &dyn Fn(&str) -> _, &remotely] {
        assert_eq!(run("user lock ann").assert_exit(0, ""), "locked user ann\n");
        run("user lock ann").assert_exit(0, "");
        as_ann().assert_exit(1, "locked");
        assert_eq!(run("user unlock ann").assert_exit(0, ""), "unlocked user ann\n");
        assert!(
            as_ann()
                .assert_exit(0, "")
                .starts_with("user: ann\nroles: of-ann\n")
        );
        run("user lock eve").assert_exit(1, "user eve not found");
        run("user lock nacos").assert_exit(1, "administrator");
        assert!(run("role ls").assert_exit(0, "").contains("of-ann ann"));
        assert!(run("permission ls").assert_exit(0, "").contains("prod:*:*"));
    }
    assert_eq!(server.run_json("whoami")["kind"], "operator");
    let anonymous = server.run_without_settings(&format!("whoami --url {}", server.url()));
    anonymous.assert_exit(1, "login required");
}

#[test]
fn denial_names_missing_permission() {
    let server = TestServer::start_with(WITH_LOGINS);
    let token = server.add_user("ann", "prod:shop:config/*", "r");
    server.write("tree/other/b", "1");
    let run = |line: &str| server.run(&format!("{line} --token {token}"));

    for (command, permission) in [
        ("config put prod/shop/a one", "w on prod:shop:config/a"),
        ("config put prod/shop/a one --dry-run", "w on prod:shop:config/a"),
        ("config ls", "r on a part of public:*:config/*"),
        ("namespace add more", "role ROLE_ADMIN"),
        // This command uses gRPC.
        ("service watch db -n prod", "r on prod:DEFAULT_GROUP:naming/db"),
    ] {
        run(command).assert_exit(
            1,
            &format!("authorization failed! missing permission: {permission}"),
        );
    }

    run("config push tree -n prod --yes").assert_exit(1, "other/b: no write permission");

    let target = "/nacos/v1/cs/configs?tenant=prod&group=shop&dataId=a&content=1";
    let response = server.node.send_request_with_token(&token, "POST", target);
    assert_eq!(response.status, 403);
    assert!(response.body.contains(r#""message":"authorization failed!""#));
    assert_eq!(
        response.header("x-rnacos-missing-permission"),
        Some("w on prod:shop:config/a")
    );
    let anonymous = server.node.send_request("POST", target);
    assert_eq!(anonymous.header("x-rnacos-missing-permission"), None);
}

#[test]
fn denial_hides_name_that_caller_does_not_know() {
    let server = TestServer::start();
    let token = server.add_user("ann", "prod:shop:config/*", "rw");
    server.write("tree/payments/merger-plan", "1");
    let release = server.run_json("config push tree -n prod --yes")["release"].to_string();
    let proposed =
        format!("config propose prod/payments/merger-plan two -m why --user nacos --password {PASSWORD}");
    let proposal = server.run_json(&proposed)["proposal"].to_string();

    for command in [
        format!("config undo --release {release} --yes"),
        format!("config approve {proposal} --revision 1"),
        format!("config withdraw {proposal}"),
    ] {
        let outcome = server.run(&format!("{command} --token {token}"));
        assert_eq!(outcome.code, 1, "{outcome:?}");
        assert!(
            !outcome.stderr.contains("merger") && !outcome.stderr.contains("payments"),
            "{outcome:?}"
        );
    }
}

#[test]
fn user_flag_takes_precedence_over_token_in_environment() {
    let server = TestServer::start();
    server.add_user("ann", "prod:*:*", "r");
    let environment = format!("RNACOS_URL={} RNACOS_TOKEN={}", server.url(), server.token);
    let whoami = |line: &str| {
        let outcome = server.run_without_settings(&format!("{environment} {line}"));
        outcome.assert_exit(0, "")
    };
    assert!(whoami(&format!("whoami --user ann --password {PASSWORD}")).contains("ann"));
    assert!(whoami(&format!("RNACOS_USER=ann RNACOS_PASSWORD={PASSWORD} whoami")).contains("nacos"));
}
