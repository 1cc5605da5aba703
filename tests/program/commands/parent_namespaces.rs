//! Parent namespaces on the command line: the link, what is inherited, and copies of a child.

use std::fs::File;

use serde_json::{Value, json};

use super::auth_server::{CommandOutcome, PASSWORD, TestServer};
use support::accounts::TEST_KEY_FILE;
use support::http::request;
use support::process::{operator_command, run_with_input};

const OWN_CONFIGS_ONLY: &str = "namespace prod inherits from common";

/// `prod` inherits `redis.yaml` from `common`, and stores `shop.yaml` itself.
fn server_with_child() -> TestServer {
    let server = TestServer::start_with(&format!(
        "RNACOS_ENABLE_OPEN_API_AUTH=true\nRNACOS_SECRETS_KEY_FILE={TEST_KEY_FILE}\n"
    ));
    server.run_ok("namespace add common");
    server.run_ok("config put redis.yaml one -n common");
    server.run_ok("config put shop.yaml two -n prod");
    server.run_ok("namespace parent prod common");
    server
}

/// The content that an application gets; `None` if the config is not found.
fn served(server: &TestServer, namespace: &str, data_id: &str) -> Option<String> {
    let target = format!("/nacos/v1/cs/configs?tenant={namespace}&group=DEFAULT_GROUP&dataId={data_id}");
    let response = server.node.send_request_with_token(&server.token, "GET", &target);
    assert!(matches!(response.status, 200 | 404), "{}", response.body);
    (response.status == 200).then_some(response.body)
}

fn run_as(server: &TestServer, user: &str, line: &str) -> CommandOutcome {
    let login = format!(
        "RNACOS_URL={} RNACOS_USER={user} RNACOS_PASSWORD={PASSWORD}",
        server.url()
    );
    server.run_without_settings(&format!("{login} {line}"))
}

/// A protected server stops each write at its confirmation, because the test has no terminal.
fn run_until_confirmation(server: &TestServer, line: &str) -> String {
    let profile = format!(
        "RNACOS_URL={}\nRNACOS_TOKEN={}\nRNACOS_PROTECTED=true\n",
        server.url(),
        server.token
    );
    server.write(".config/rnacos/protected.env", &profile);
    let outcome = server.run_without_settings(&format!("{line} --profile protected"));
    let reported = outcome.stderr.clone();
    outcome.assert_exit(1, "confirmation requires a terminal");
    reported
}

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing in:\n{text}");
    }
}

#[test]
fn change_of_link_lists_what_applications_gain_and_lose() {
    let server = TestServer::start();
    server.run_ok("namespace add common");
    server.run_ok("config put redis.yaml one -n common");
    server.run_ok("service register orders 10.0.0.1:80 -n common");
    server.run_ok("service register shop 10.0.0.1:81 -n common");
    server.run_ok("service register shop 10.0.0.2:81 -n prod");
    assert!(!server.run_ok("namespace ls").contains("PARENT"));

    let preview = server
        .run("namespace parent Production common --services --dry-run")
        .assert_exit(0, "may read prod can read what it inherits");
    assert_contains(
        &preview,
        &[
            "+ config DEFAULT_GROUP/redis.yaml from common\n",
            "+ service DEFAULT_GROUP/orders from common\n",
            "! service DEFAULT_GROUP/shop is also in common",
        ],
    );
    assert_eq!(
        server.run_ok("namespace parent prod"),
        "namespace prod has no parent\n"
    );

    let done = server
        .run("namespace parent prod common --services")
        .assert_exit(0, "+ config DEFAULT_GROUP/redis.yaml");
    assert_eq!(
        done,
        "namespace prod inherits the configs and services of common\n"
    );
    assert_contains(
        &server.run_ok("namespace ls"),
        &["PARENT", "common  configs and services\n"],
    );
    let link = server.run_json("namespace parent prod")["link"].take();
    assert_eq!(link, json!({"parent": "common", "services": true}));
    assert_contains(
        &server.run_ok("namespace parent prod common --services"),
        &["nothing to change"],
    );

    server
        .run("namespace parent prod common --yes")
        .assert_exit(0, "- service DEFAULT_GROUP/orders from common");
    let ended = server.run_json("namespace parent prod --none --yes");
    assert_eq!(ended["change"]["configs"]["lost"], 1);
    assert_eq!(served(&server, "prod", "redis.yaml"), None);
}

#[test]
fn link_ends_with_copy_of_inherited_configs() {
    let server = server_with_child();
    let done = server.run_ok("namespace parent prod --none --copy");
    assert_eq!(done, "copied 1 config; namespace prod has no parent\n");
    assert_eq!(server.run_ok("config get redis.yaml -n prod"), "value: 1");
}

#[test]
fn invalid_link_changes_nothing() {
    let server = server_with_child();
    for flags in [
        "common --none",
        "common --copy",
        "--none --services",
        "--services",
        "--copy",
        "--dry-run",
    ] {
        server
            .run(&format!("namespace parent prod {flags}"))
            .assert_exit(2, "error");
    }
    server
        .run("namespace add ann --services")
        .assert_exit(2, "--parent");
    for line in [
        "parent common prod",
        "parent prod nowhere",
        "add ann --parent nowhere",
        "rm common",
    ] {
        server
            .run(&format!("namespace {line}"))
            .assert_exit(1, "rnacos: ");
    }
    server.run_ok("namespace approvals common 1 --approver-role *");
    server.run_ok("namespace approvals prod 1 --approver-role *");
    server
        .run("namespace parent prod --none")
        .assert_exit(1, "--emergency");

    assert!(!server.run_ok("namespace ls").contains("ann"));
    assert_eq!(served(&server, "prod", "redis.yaml").as_deref(), Some("value: 1"));

    server.run_ok("role add ROLE_EMERGENCY nacos");
    run_as(
        &server,
        "nacos",
        "namespace parent prod --none --emergency outage --yes",
    )
    .assert_exit(0, "");
    assert_eq!(served(&server, "prod", "redis.yaml"), None);
}

#[test]
fn reader_of_parent_gets_child_by_one_command() {
    let server = server_with_child();
    server.add_user("ann", "common:*:*", "r");
    server.add_user("bob", "prod:*:*", "r");
    server
        .run("namespace add bob --parent common --for bob")
        .assert_exit(1, "may not read");

    let done = server.run_ok("namespace add ann --parent common --services --for ann");
    assert_contains(
        &done,
        &["created namespace ann\n", "user ann can read and write in ann"],
    );
    run_as(&server, "ann", "config put redis.yaml two -n ann").assert_exit(0, "overrid");
    run_as(&server, "ann", "service register orders 10.0.0.2:80 -n ann").assert_exit(0, "");
    run_as(&server, "ann", "config put redis.yaml two -n common").assert_exit(1, "missing permission");
    run_as(&server, "ann", "namespace parent ann prod").assert_exit(1, "ROLE_ADMIN");
    assert_eq!(
        served(&server, "common", "redis.yaml").as_deref(),
        Some("value: 1")
    );
}

#[test]
fn reader_of_child_sees_sources() {
    let server = server_with_child();
    server.run_ok("config put log.yaml one -n prod");
    server.run_ok("service register orders 10.0.0.1:80 -n prod");
    server.run_ok("namespace add ann --parent prod --services");
    server.add_user("ann", "ann:*:*", "r");
    let as_ann = |line: &str| run_as(&server, "ann", &format!("{line} -n ann"));

    assert!(
        !as_ann("config ls")
            .assert_exit(0, "--inherited")
            .contains("redis")
    );
    let configs = as_ann("config ls --inherited").assert_exit(0, "");
    assert_contains(&configs, &["redis.yaml  yaml  common", "shop.yaml   yaml  prod"]);
    assert!(
        !as_ann("config ls redis --inherited")
            .assert_exit(0, "")
            .contains("shop")
    );
    as_ann("config get redis.yaml").assert_exit(1, "is inherited from namespace common");
    as_ann("config get other.yaml").assert_exit(1, "not found");

    assert!(
        !as_ann("service ls")
            .assert_exit(0, "--inherited")
            .contains("orders")
    );
    let services = as_ann("service ls --inherited --json").assert_exit(0, "");
    let services: Value = serde_json::from_str(&services).expect("JSON");
    assert_eq!([&services[0]["name"], &services[0]["source"]], ["orders", "prod"]);
    as_ann("service get orders").assert_exit(1, "is inherited from namespace prod");
}

#[test]
fn receivers_are_named_before_shared_config_changes() {
    let server = server_with_child();
    server.run_ok("namespace add test --parent common");
    server.run_ok("namespace add lab --parent common");
    server.run_ok("config put redis.yaml two -n lab");
    server.run_ok("config put redis.yaml two -n common");
    server.run_ok("config put redis.yaml one -n common");
    server.write("tree/DEFAULT_GROUP/redis.yaml", "value: 3");
    server.run_ok("config put redis.yaml two");

    for line in [
        "config put redis.yaml two -n common",
        "config put redis.yaml two -n common --ips 10.0.0.1",
        "PATH=/usr/bin:/bin EDITOR=sed\t-i\ts/1/3/ config edit redis.yaml -n common",
        "config rollback redis.yaml -n common",
        "config rm redis.yaml -n common",
        "config push tree -n common --force",
        "config promote public common",
    ] {
        assert_contains(&run_until_confirmation(&server, line), &[": prod, test\n"]);
    }
    server
        .run("config put redis.yaml two -n common --dry-run")
        .assert_exit(0, "prod, test");
    assert_eq!(served(&server, "prod", "redis.yaml").as_deref(), Some("value: 1"));
}

#[test]
fn override_starts_from_inherited_content_and_ends_with_diff() {
    let server = server_with_child();
    let edit = |editor: &str| {
        server.run_ok(&format!(
            "PATH=/usr/bin:/bin EDITOR={editor} config edit redis.yaml -n prod"
        ))
    };
    assert_contains(&edit("true"), &["stays inherited"]);
    server
        .run("config rm redis.yaml -n prod")
        .assert_exit(1, "is inherited from namespace common");
    edit("sed\t-i\ts/1/7/");
    assert_eq!(served(&server, "prod", "redis.yaml").as_deref(), Some("value: 7"));

    let question = run_until_confirmation(&server, "config rm redis.yaml -n prod");
    assert_contains(
        &question,
        &["config of namespace common", "-value: 7", "+value: 1"],
    );
    server
        .run("config rm redis.yaml -n prod")
        .assert_exit(0, "+value: 1");
    assert_eq!(served(&server, "prod", "redis.yaml").as_deref(), Some("value: 1"));
}

#[test]
fn edited_override_keeps_inherited_type() {
    let server = server_with_child();
    server.run_ok("config put limits one -n common --type yaml");
    server.run_ok("PATH=/usr/bin:/bin EDITOR=sed\t-i\ts/1/7/ config edit limits -n prod");
    assert_contains(&server.run_ok("config ls limits -n prod"), &["yaml"]);
}

#[test]
fn deletion_of_child_says_that_link_ends() {
    let server = server_with_child();
    let question = run_until_confirmation(&server, "namespace rm prod");
    assert_contains(&question, &["its applications lose the configs of common"]);
    assert_eq!(served(&server, "prod", "redis.yaml").as_deref(), Some("value: 1"));
    server.run_ok("namespace rm prod --yes");
    assert_eq!(served(&server, "prod", "redis.yaml"), None);
}

#[test]
fn pull_and_push_take_only_own_configs() {
    let server = server_with_child();
    server
        .run("config pull tree -n prod")
        .assert_exit(0, OWN_CONFIGS_ONLY);
    let group = server.directory.path().join("tree/DEFAULT_GROUP");
    assert!(group.join("shop.yaml").exists());
    assert!(!group.join("redis.yaml").exists());

    let pushed = server
        .run("config push tree -n prod --prune --yes")
        .assert_exit(0, OWN_CONFIGS_ONLY);
    assert_contains(&pushed, &["0 new, 0 changed, 0 deleted, 1 unchanged"]);
    assert_eq!(served(&server, "prod", "redis.yaml").as_deref(), Some("value: 1"));
}

#[test]
fn promotion_takes_only_own_configs() {
    let server = server_with_child();
    server
        .run("config promote prod test --yes")
        .assert_exit(0, OWN_CONFIGS_ONLY);
    assert_eq!(served(&server, "test", "shop.yaml").as_deref(), Some("value: 2"));
    assert_eq!(served(&server, "test", "redis.yaml"), None);

    server.run_ok("namespace add empty --parent common");
    server
        .run("config promote empty test --yes")
        .assert_exit(0, "namespace empty inherits from common");
}

#[test]
fn clone_takes_only_own_configs() {
    let server = server_with_child();
    let page = server.send_admin_request(
        "GET",
        "/v3/admin/cs/config/list?namespaceId=prod&pageNo=1&pageSize=9",
    );
    let page: Value = serde_json::from_str(&page).expect("JSON");
    let configs = page["data"]["pageItems"].as_array().expect("configs");
    let body = Value::from_iter(configs.iter().map(|config| json!({"cfgId": config["id"]})));

    let target = "/nacos/v3/console/cs/config/clone?targetNamespaceId=public";
    let clone = request(server.node.http_address(), "POST", target).bearer(&server.token);
    let result = clone.json(body).send_blocking().data();
    assert_eq!(result["succCount"], 1);
    assert_contains(&result["notCopied"].to_string(), &[OWN_CONFIGS_ONLY]);
}

#[test]
fn zip_export_takes_only_own_configs() {
    let server = server_with_child();
    server
        .run("export zip prod.zip -n prod")
        .assert_exit(0, OWN_CONFIGS_ONLY);
    let file = File::open(server.directory.path().join("prod.zip")).expect("the export");
    let archive = domain::archive::Archive::open(Box::new(file)).expect("an archive");
    let names = archive.configs();
    let names = Vec::from_iter(names.iter().map(|(_, config)| config.data_id.as_str()));
    assert_eq!(names, ["shop.yaml"]);

    for (namespace, has_warning) in [("prod", true), ("common", false)] {
        let target = format!("/nacos/v3/console/cs/config/export2?namespaceId={namespace}");
        let response = server.node.send_request_with_token(&server.token, "GET", &target);
        let warning = response.header("x-rnacos-warning").unwrap_or_default();
        assert_eq!(warning.contains(OWN_CONFIGS_ONLY), has_warning, "{warning}");
    }
}

#[test]
fn comparison_shows_inherited_instead_of_missing() {
    let server = server_with_child();
    assert_contains(
        &server.run_ok("config compare common prod"),
        &[
            "redis.yaml  inherited  common=A prod=A (inherited from common)",
            "shop.yaml   missing    common=- prod=A",
        ],
    );

    server.run_ok("namespace add test --parent common");
    assert!(!server.run_ok("config compare test prod").contains("redis.yaml"));
    server.run_ok("config put redis.yaml two -n test");
    assert_contains(
        &server.run_ok("config compare test prod"),
        &["differs  test=A prod=B (inherited from common)"],
    );
    assert_contains(
        &server.run_ok("config compare prod public"),
        &["missing  prod=A (inherited from common) public=-"],
    );
}

#[test]
fn reader_of_child_gets_no_content_that_uses_secrets() {
    let server = server_with_child();
    let mut set = operator_command(server.directory.path());
    run_with_input(
        set.args(["secret", "set", "redis", "-n", "common"]),
        "hidden-password",
    )
    .expect("a secret");
    server.write(
        "shared",
        "host: redis.internal\npassword: ${rnacos.secret.redis}\n",
    );
    server.run_ok("config put redis.yaml shared -n common");
    server.run_ok("namespace add lab --parent common");
    server.run_ok("config put redis.yaml two -n lab");
    let token = server.add_user("ann", "prod:*:*", "rw");
    server.run_ok("permission grant of-ann lab:*:* rw");

    let target = "/nacos/v3/console/rnacos/configs/stages?namespaces=lab,prod&withText=true";
    let compared = server.node.send_request_with_token(&token, "GET", target).body;
    assert_contains(&compared, &[r#""inheritedFrom":"common""#]);
    let removed = run_as(&server, "ann", "config rm redis.yaml -n lab").stderr;
    assert_contains(&removed, &["which uses secrets"]);
    assert!(!(compared + &removed).contains("redis.internal"));
    run_as(&server, "ann", "EDITOR=true config edit redis.yaml -n prod").assert_exit(1, "uses secrets");
}

#[test]
fn script_needs_yes_to_take_configs_from_applications() {
    let server = server_with_child();
    for command in ["namespace parent prod --none", "namespace rm prod"] {
        server
            .run(command)
            .assert_exit(1, "confirmation requires a terminal");
    }
    assert!(served(&server, "prod", "redis.yaml").is_some());
}

#[test]
fn first_override_has_the_inherited_type() {
    let server = server_with_child();
    server.run_ok("config put shop one -n common --type yaml");
    server.run_ok("config put shop two -n prod");
    assert_eq!(server.run_json("config get shop -n prod")["kind"], "yaml");
}
