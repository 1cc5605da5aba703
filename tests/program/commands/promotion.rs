//! `config promote`, `config compare` and `namespace keys`, with environment-specific keys.

use serde_json::{Value, json};

use super::auth_server::TestServer;
use support::accounts::TEST_KEY_FILE;
use support::process::{operator_command, run_with_input};

const PROMOTED_CONTENT: &str = "host: mysql.prod\npool: 20\n";

/// `shop.yaml` exists in `public` and in `prod`, which marks its key `host`.
fn server_with_marked_key(settings: &str) -> TestServer {
    let server = TestServer::start_with(settings);
    server.write("test", "host: mysql.test\npool: 20\n");
    server.write("prod", "host: mysql.prod\npool: 10\n");
    server.run_ok("config put shop.yaml test");
    server.run_ok("config put shop.yaml prod -n prod");
    server.run_ok("namespace keys prod --add host");
    server
}

fn proposed_content(server: &TestServer, result: &Value) -> Value {
    server.run_json(&format!("config proposals {}", result["proposal"]))["texts"][0]["content"].take()
}

#[test]
fn marks_of_linked_namespaces_apply() {
    for (marked, target) in [("common", "prod"), ("prod", "common")] {
        let server = TestServer::start();
        server.write("test", "host: mysql.test\npool: 20\n");
        server.write("prod", "host: mysql.prod\npool: 10\n");
        server.run_ok("namespace add common");
        server.run_ok("config put shop.yaml test");
        server.run_ok("config put shop.yaml prod -n common");
        server.run_ok("namespace parent prod common");
        server.run_ok(&format!("namespace keys {marked} --add host"));

        server.run_ok("config pull pulled");
        server
            .run(&format!("config push pulled -n {target} --force --yes"))
            .assert_exit(1, "environment-specific keys");
        if target == "prod" {
            server.run_ok("namespace parent prod --none --copy");
            assert_eq!(server.run_json("namespace keys prod"), json!(["host"]));
            server.run_ok("namespace keys prod --remove host");
            server.run_ok("namespace parent prod common");
        }

        server.run_ok(&format!("config promote public {target} --yes"));
        assert_eq!(
            server.run_ok(&format!("config get shop.yaml -n {target}")),
            PROMOTED_CONTENT
        );
    }
}

#[test]
fn other_copies_do_not_replace_marked_keys() {
    let server = server_with_marked_key("");
    server.run_ok("config pull pulled");
    server.run_ok("export zip test.zip");
    server.run_ok("backup test.backup");
    server
        .run("config push pulled -n prod --force --yes")
        .assert_exit(1, "environment-specific keys of prod");
    for copy in [
        "import zip test.zip -n prod --policy overwrite",
        "restore test.backup --configs-of public --as prod --yes",
    ] {
        let report = server.run(copy).assert_exit(1, "");
        assert!(report.contains("environment-specific keys of prod: host"), "{report}");
    }
    assert_eq!(
        server.run_ok("config get shop.yaml -n prod"),
        "host: mysql.prod\npool: 10\n"
    );
}

#[test]
fn keys_are_marked_and_listed() {
    let server = TestServer::start();
    assert_eq!(server.run_json("namespace keys prod"), json!([]));
    server.run_ok("namespace keys prod --add db.host --add routes[*].uri --add old");
    server
        .run("namespace keys prod --remove old --remove typo")
        .assert_exit(0, "typo is not marked");
    assert_eq!(
        server.run_ok("namespace keys prod"),
        "KEY\ndb.host\nroutes[*].uri\n"
    );

    server
        .run("namespace keys prod --add a --remove a")
        .assert_exit(1, "both");
    server
        .run("namespace keys prod --add a,b")
        .assert_exit(1, "is a list");
    for key in ["db.", "db.host:", "db.host\r"] {
        server
            .run(&format!("namespace keys prod --add {key}"))
            .assert_exit(1, "is not a config key");
    }
    server
        .run("namespace keys nowhere --add a")
        .assert_exit(1, "not found");
}

#[test]
fn promotion_holds_back_config_until_its_key_is_confirmed() {
    let server = server_with_marked_key("");
    server.run_ok("config put new.yaml test");
    let plan = server
        .run("config promote public prod --dry-run")
        .assert_exit(1, "");
    assert!(plan.contains("~ DEFAULT_GROUP/shop.yaml (keeps host;"), "{plan}");
    assert!(plan.contains("! DEFAULT_GROUP/new.yaml: held back: "), "{plan}");
    assert!(server.run_ok("config compare public prod").contains("shop.yaml"));

    let result = server
        .run("config promote public prod --yes --confirm-key other --json")
        .assert_exit(1, "");
    let result: Value = serde_json::from_str(&result).expect("JSON");
    let held = json!({"group": "DEFAULT_GROUP", "dataId": "new.yaml", "reason": "no-target-value", "keys": ["host"]});
    assert_eq!(result["heldBack"], json!([held]));
    assert_eq!(server.run_ok("config get shop.yaml -n prod"), PROMOTED_CONTENT);
    assert!(!server.run_ok("config ls -n prod").contains("new.yaml"));
    assert!(!server.run_ok("config compare public prod").contains("shop.yaml"));

    server
        .run("config promote public prod --yes --confirm-key host")
        .assert_exit(0, "prod gets the values of public for host");
    assert_eq!(
        server.run_ok("config get new.yaml -n prod"),
        "host: mysql.test\npool: 20\n"
    );
    assert_eq!(server.run_ok("config get shop.yaml -n prod"), PROMOTED_CONTENT);
    assert!(
        server
            .run_ok("config promote public prod --yes")
            .contains("2 unchanged")
    );
}

#[test]
fn unparsable_and_encrypted_configs_are_held_back() {
    let server = server_with_marked_key("");
    server.write("broken", "host: [mysql.test\n");
    server.run_ok("config put shop.yaml broken");
    server.send_admin_request(
        "POST",
        "/v1/cs/configs?dataId=cipher-aes-db&group=g&content=AAAA&encryptedDataKey=KEY",
    );
    let plan = server.run("config promote public prod --yes").assert_exit(1, "");
    assert!(
        plan.contains("shop.yaml: held back: the content cannot be merged"),
        "{plan}"
    );
    assert!(
        plan.contains("cipher-aes-db: held back: the content is encrypted"),
        "{plan}"
    );
    assert_eq!(
        server.run_ok("config get shop.yaml -n prod"),
        "host: mysql.prod\npool: 10\n"
    );

    server.run_ok("config promote public prod cipher --yes --confirm-key host");
    let copy = server.run_json("config get cipher-aes-db -g g -n prod");
    assert_eq!(copy["encryptedDataKey"], "KEY");
}

#[test]
fn proposal_has_the_merged_content() {
    let server = server_with_marked_key("");
    server.add_user("reviewer", "prod:*:*", "rw");
    let token = server.add_user("pipeline", "*:*:config/*", "r");
    server.run_ok("namespace approvals prod 1 --approver-role *");
    server
        .run("config promote public prod --yes")
        .assert_exit(1, "approv");

    let url = server.url();
    let command = format!(
        "RNACOS_TOKEN={token} config promote public prod --yes --propose -m release --json --url {url}"
    );
    let result = server.run_without_settings(&command).assert_exit(0, "");
    // The user may not read prompts or skills, which is no problem of this promotion.
    assert!(
        !result.contains("prompts") && !result.contains("skills"),
        "{result}"
    );
    let result = serde_json::from_str(&result).expect("JSON");
    assert_eq!(proposed_content(&server, &result), PROMOTED_CONTENT);
}

#[test]
fn scheduled_promotion_keeps_value_of_earlier_schedule() {
    let server = server_with_marked_key("");
    server.write("moved", "host: mysql.new\npool: 10\n");
    server.run_ok("config put shop.yaml moved -n prod --at 2099-01-02T00:00:00Z");
    let later = server.run_json("config promote public prod -y --at 2099-01-03T00:00:00Z");
    assert_eq!(proposed_content(&server, &later), "host: mysql.new\npool: 20\n");
    let earlier = server.run_json("config promote public prod -y --at 2099-01-01T00:00:00Z");
    assert_eq!(proposed_content(&server, &earlier), PROMOTED_CONTENT);
}

#[test]
fn kept_reference_to_secret_stays_a_reference() {
    let server = server_with_marked_key(&format!("RNACOS_SECRETS_KEY_FILE={TEST_KEY_FILE}\n"));
    let mut set = operator_command(server.directory.path());
    run_with_input(set.args(["secret", "set", "host", "-n", "prod"]), "mysql.hidden").expect("a secret");
    server.write("prod", "host: ${rnacos.secret.host}\npool: 10\n");
    server.run_ok("config put shop.yaml prod -n prod");
    server.run_ok("config promote public prod --yes");
    let config = server.run_json("config get shop.yaml -n prod");
    assert_eq!(config["content"], "host: ${rnacos.secret.host}\npool: 20\n");
    assert_eq!(config["secretVersions"], json!({"host": 1}));
}

#[test]
fn application_data_is_promoted_only_by_name() {
    let server = TestServer::start();
    server.write("pay", "pay");
    server.write("shop", "shop");
    server.run_ok("config put com.example.Api pay -g mapping");
    server.run_ok("config put dubbo.properties one -g dubbo");
    for pattern in ["", " *", " example"] {
        let plan = server.run_ok(&format!("config promote public prod{pattern} -y"));
        assert!(plan.contains("not copied: 1 config that Dubbo"), "{plan}");
    }
    let listed = server.run_ok("config ls -n prod");
    assert!(
        listed.contains("dubbo.properties") && !listed.contains("Api"),
        "{listed}"
    );

    server.run_ok("config put com.example.Api shop -g mapping -n prod");
    server.run_ok("config promote public prod com.example.Api -y");
    assert_eq!(
        server.run_ok("config get com.example.Api -g mapping -n prod"),
        "pay,shop"
    );
}
