//! The plans of `config promote` and the other copies, `config compare` and `namespace keys`, with
//! environment-specific keys.

use serde_json::{Value, json};

use super::auth_server::TestServer;
use support::accounts::TEST_KEY_FILE;
use support::http::{build_zip, request};
use support::process::{operator_command, run_with_input, write_file};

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
        assert!(
            report.contains("environment-specific keys of prod: host"),
            "{report}"
        );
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
fn mark_that_matches_no_key_must_be_forced() {
    let server = TestServer::start();
    server.write(
        "shop",
        "spring:\n  datasource:\n    password: x\n    jdbcUrl: y\n",
    );
    server.run_ok("config put shop.yaml shop -n prod");
    server.run("namespace keys prod --add password").assert_exit(
        1,
        "such as spring.datasource.password; to add it anyway, pass --force",
    );
    assert_eq!(server.run_json("namespace keys prod"), json!([]));

    server.run_ok("namespace keys prod --add password --force");
    server.run_ok("namespace keys prod --add password --add spring.datasource.jdbc-url");
    assert_eq!(
        server.run_json("namespace keys prod"),
        json!(["password", "spring.datasource.jdbc-url"])
    );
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
fn plan_shows_the_diff_of_the_resulting_contents() {
    let server = server_with_marked_key("");
    server.write("note", "note: \u{1b}[2J\n");
    server.run_ok("config put new.txt note");
    let changed_lines = "\n-pool: 10\n+pool: 20\n";
    let update = format!(
        "--- prod/DEFAULT_GROUP/shop.yaml\n+++ prod/DEFAULT_GROUP/shop.yaml\n@@ -1,2 +1,2 @@\n host: mysql.prod{changed_lines}"
    );

    let dry_run = server.run_ok("config promote public prod --dry-run");
    let unconfirmed = server.run("config promote public prod");
    assert!(
        unconfirmed.stderr.contains("confirmation requires a terminal"),
        "{unconfirmed:?}"
    );
    for shown in [dry_run, unconfirmed.stderr] {
        assert!(shown.contains(&update), "{shown}");
        assert!(
            shown.contains("--- /dev/null\n+++ prod/DEFAULT_GROUP/new.txt\n"),
            "{shown}"
        );
        assert!(shown.contains("+note: \\u001b[2J\n"), "{shown}");
        assert!(!shown.contains("mysql.test"), "{shown}");
    }

    let document = server.run_json("config promote public prod --dry-run");
    let creation = document["changes"][0]["diff"].as_str().expect("a diff");
    assert!(creation.ends_with("+note: \u{1b}[2J\n"), "{document}");
    assert_eq!(document["changes"][1]["diff"], update);

    // The log of a pipeline gets no line that stays, and no new config.
    let log = server.run_ok("config promote public prod --yes");
    assert!(log.contains(changed_lines), "{log}");
    assert!(!log.contains("mysql") && !log.contains("note:"), "{log}");
}

#[test]
fn dry_runs_of_files_show_diffs() {
    let server = TestServer::start();
    server.write("old", "host: a\npool: \u{1b}\n");
    server.write("new", "host: a\npool: 20\n");
    server.run_ok("config put shop.txt old -n prod");
    server.run_ok("config put shop.txt new");
    server.run_ok("export zip test.zip");
    server.run_ok("backup test.backup");

    let import = "import zip test.zip -n prod --policy overwrite";
    let restore = "restore test.backup --configs-of public --as prod";
    for (copy, list) in [(import, "items"), (restore, "changes")] {
        let shown = server.run_ok(&format!("{copy} --dry-run"));
        assert!(
            shown.contains("\n host: a\n-pool: \\u001b\n+pool: 20\n"),
            "{shown}"
        );

        let document = server.run_json(&format!("{copy} --dry-run"));
        let mut listed = document[list].as_array().expect("a list").iter();
        let diff = listed.find_map(|item| item["diff"].as_str()).expect("a diff");
        assert!(diff.ends_with("\n host: a\n-pool: \u{1b}\n+pool: 20\n"), "{diff}");
    }

    let report = server.run_ok(import);
    assert!(!report.contains("pool"), "{report}");
}

#[test]
fn promotion_warns_about_a_mark_that_matches_no_key() {
    let server = server_with_marked_key("");
    let promote = "config promote public prod --dry-run";
    let matching = server.run(promote);
    assert!(!matching.stderr.contains("matches no key"), "{matching:?}");

    server.write("test", "db:\n  host: mysql.test\n");
    server.write("prod", "db:\n  host: mysql.prod\n");
    server.run_ok("config put shop.yaml test");
    server.run_ok("config put shop.yaml prod -n prod");
    let warning = "the environment-specific key host matches no key, so it protects nothing; a mark is a full path, such \
                   as spring.datasource.password";
    server.run(promote).assert_exit(0, warning);
    let warnings = server.run_json(promote)["warnings"].to_string();
    assert!(warnings.contains(warning), "{warnings}");
}

#[test]
fn config_with_the_suffix_of_an_environment_needs_a_decision() {
    let server = server_with_marked_key("");
    server.run_ok("config put pay-dev.yaml test");
    server.run_ok("config put pay-prod.yaml prod -n prod");
    let has_dev_config = || server.run_ok("config ls -n prod").contains("pay-dev.yaml");

    // Confirming the marked key does not confirm the name.
    let held = server.run("config promote public prod --yes --confirm-key host --json");
    let held: Value = serde_json::from_str(&held.assert_exit(1, "")).expect("JSON");
    assert_eq!(held["heldBack"][0]["dataId"], "pay-dev.yaml");
    assert_eq!(held["heldBack"][0]["reason"], "other-suffix");
    assert!(
        held["message"]
            .to_string()
            .contains("the target has pay-prod.yaml"),
        "{held}"
    );

    let mapped = "config promote public prod --yes --map-suffix dev=prod";
    server.run_ok(mapped);
    assert_eq!(
        server.run_ok("config get pay-prod.yaml -n prod"),
        PROMOTED_CONTENT
    );
    assert!(!has_dev_config());

    server.run_ok("config put pay-prod.yaml one");
    server.run(mapped).assert_exit(
        1,
        "several selected configs would become DEFAULT_GROUP/pay-prod.yaml",
    );
    server
        .run("config promote public prod --yes --map-suffix dev")
        .assert_exit(2, "such as dev=prod");

    server.run_ok("config promote public prod pay-dev.yaml --yes --confirm-key host");
    assert!(has_dev_config());
}

#[test]
fn file_changes_a_marked_value_only_if_its_key_is_confirmed() {
    let server = server_with_marked_key("");
    let content = "host: mysql.test\npool: 20\n";
    let of_nacos = build_zip(&[("DEFAULT_GROUP/shop.yaml", content.as_bytes())]);
    write_file(server.directory.path(), "nacos.zip", of_nacos);
    server.run_ok("backup test.backup");
    for copy in [
        "import zip nacos.zip -n prod --policy overwrite",
        "restore test.backup --configs-of public --as prod --yes",
    ] {
        let report = server
            .run(&format!("{copy} --confirm-key pool"))
            .assert_exit(1, "");
        assert!(
            report.contains("environment-specific keys of prod: host"),
            "{report}"
        );

        server.run_ok(&format!("{copy} --confirm-key host"));
        assert_eq!(server.run_ok("config get shop.yaml -n prod"), content, "{copy}");
        server.run_ok("config put shop.yaml prod -n prod");
    }
}

#[test]
fn kept_key_stays_absent() {
    let server = TestServer::start();
    server.write(
        "test",
        "db:\n  host: mysql.test\n  replica: mysql.second\npool: 20\n",
    );
    server.write("prod", "db:\n  host: mysql.prod\npool: 10\n");
    server.run_ok("config put shop.yaml test");
    server.run_ok("config put shop.yaml prod -n prod");
    server.run_ok("namespace keys prod --add db");

    let plan = server.run("config promote public prod --yes").assert_exit(1, "");
    assert!(
        plan.contains("db.replica") && plan.contains("--keep-key"),
        "{plan}"
    );

    server.run_ok("config promote public prod --yes --keep-key db.replica");
    assert_eq!(
        server.run_ok("config get shop.yaml -n prod"),
        "db:\n  host: mysql.prod\npool: 20\n"
    );
}

#[test]
fn restore_plans_the_configs_of_every_page() {
    let server = TestServer::start();
    let names = Vec::from_iter((0..=1_000).map(|number| format!("c{number:04}")));
    for batch in names.chunks(1_000) {
        let change = |name| json!({"namespaceId": "prod", "groupName": "g", "dataId": name, "content": "x"});
        let changes = Vec::from_iter(batch.iter().map(change));
        let release = request(
            server.node.http_address(),
            "POST",
            "/nacos/v3/admin/rnacos/releases",
        );
        let release = release.bearer(&server.token).json(json!({"changes": changes}));
        release.send_blocking().assert_ok();
    }
    server.run_ok("backup all.backup");
    server.run_ok("config rm c0000 -g g -n prod");
    server.run_ok("config rm c1000 -g g -n prod");

    assert_eq!(
        server.run_ok("restore all.backup --configs-of prod --yes"),
        "+ g/c0000\n+ g/c1000\nprod: 2 new, 0 changed, 0 deleted, 999 unchanged\n"
    );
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
