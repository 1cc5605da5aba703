//! Secrets that configs refer to: who gets their values, and how a new value is released.

mod copies;
mod leaks;
mod literal_references;
mod rotations;
mod test_server;
mod token_key;

use std::fs;

use domain::model::Md5;
use serde_json::json;
use support::process::{rnacos_command, run_and_capture_output};
use support::wait::wait_until_blocking;
use tempfile::TempDir;

use self::test_server::{SDK_ROUTE, STORED, Site, VALUE, resolved};

fn md5(content: &str) -> String {
    Md5::of(content.as_bytes()).to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_resolve_only_on_sdk_routes_with_both_permissions() {
    for settings in ["", "RNACOS_ENABLE_OPEN_API_AUTH=true\n"] {
        let site = Site::start(settings);
        let app = site.create_application_user();
        let without_secret = site.create_user("wildcard", &["prod:*:* rw"]);
        let without_config = site.create_user("secret-only", &["prod:*:secret/* rw"]);
        let params = "namespaceId=prod&group=DEFAULT_GROUP&groupName=DEFAULT_GROUP&dataId=app.yaml";
        // The authorized application reads first, to detect a cached response that leaks to unauthorized users.
        for route in [
            SDK_ROUTE,
            &format!("/v2/cs/config?{params}"),
            &format!("/v3/client/cs/config?{params}"),
        ] {
            assert!(site.read_route(&app, route).unwrap().contains(VALUE), "{route}");
            for token in ["", &site.admin, &without_secret, &without_config] {
                assert_eq!(site.read_route(token, route), Err(403), "{route}");
            }
        }
        assert_eq!(
            site.send(&app, "GET", SDK_ROUTE).header("content-md5"),
            Some(&*md5(&resolved(VALUE)))
        );
        let response = site.connect(&app).await.query("app.yaml").await;
        assert_eq!(
            (&response["content"], &response["md5"]),
            (&json!(resolved(VALUE)), &json!(md5(&resolved(VALUE))))
        );
        for token in ["", &site.admin, &without_secret, &without_config] {
            assert_eq!(
                site.connect(token).await.query("app.yaml").await["errorCode"],
                403
            );
        }
        assert_eq!(site.run(&app, "config get app.yaml -n prod", "").unwrap(), STORED);
        assert!(
            site.read_route(&app, &format!("{SDK_ROUTE}&show=all"))
                .unwrap()
                .contains("${rnacos.secret.db}")
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rotation_is_one_release_that_notifies_and_can_be_reverted() {
    let site = Site::start("");
    let app = site.create_application_user();
    site.admin("config put other.yaml - -n prod", STORED);
    site.post(&format!(
        "{SDK_ROUTE}&tag=canary&content=gray:%20%24%7Brnacos.secret.db%7D"
    ));
    let mut sdk = site.connect(&app).await;
    assert!(!sdk.listen("app.yaml", &md5(&resolved(VALUE))).await);

    assert_eq!(
        site.json("secret set db -n prod --dry-run", "unused")["configs"],
        3
    );
    let set = site.json("secret set db -n prod", "second\n");
    assert_eq!((&set["version"], &set["configs"]), (&json!(2), &json!(3)));
    assert_eq!(sdk.next_notification().await, "app.yaml");
    assert_eq!(sdk.query("other.yaml").await["content"], resolved("second"));
    assert_eq!(
        site.read_route(&app, &format!("{SDK_ROUTE}&tag=canary")).unwrap(),
        "gray: second"
    );

    site.admin(&format!("config undo --release {} --yes", set["release"]), "");
    assert_eq!(site.read(&app), Ok(resolved(VALUE)));
    site.admin("config put new.yaml - -n prod", STORED);
    assert_eq!(
        sdk.query("new.yaml").await["content"],
        resolved(VALUE),
        "a new reference pins the released version"
    );
}

#[test]
fn rollback_keeps_current_secret_value() {
    let site = Site::start("");
    let app = site.create_application_user();
    site.admin("secret set db -n prod", "second");
    site.assert_rejected(
        &site.admin,
        "config rollback app.yaml -n prod",
        "",
        "no previous version",
    );
    site.admin("config put app.yaml - -n prod", &format!("{STORED}pool: 5\n"));
    site.admin("secret set db -n prod", "third");
    let history = site.json("config history app.yaml -n prod", "");
    let first = history.as_array().unwrap().last().unwrap();
    site.admin(
        &format!(
            "config rollback app.yaml {} -n prod",
            first["id"].as_str().unwrap()
        ),
        "",
    );
    assert_eq!(site.read(&app), Ok(resolved("third")));

    site.admin("config put app.yaml - -n prod", "pool: 5\n");
    site.admin("secret rm db -n prod", "");
    site.assert_rejected(
        &site.admin,
        "config rollback app.yaml -n prod",
        "",
        "secret db does not exist",
    );
}

#[test]
fn approval_rule_applies_to_rotation() {
    let site = Site::start("");
    let (app, reviewer) = (
        site.create_application_user(),
        site.create_user("reviewer", &["prod:*:* rw"]),
    );
    site.admin("namespace approvals prod 1 --approver-role *", "");
    site.assert_rejected(&site.admin, "secret set db -n prod", "second", "approve");
    assert_eq!(
        site.json("secret ls -n prod", "")[0]["versions"]
            .as_array()
            .unwrap()
            .len(),
        1
    );

    let edit = site.json(
        "config put app.yaml - -n prod --propose",
        &format!("{STORED}pool: 5\n"),
    )["proposal"]
        .clone();
    let rotation = site.json("secret set db -n prod --propose", "second")["proposal"].clone();
    // These secret versions are never released, and must not evict the versions that are still pinned.
    for _ in 0..6 {
        let proposal = site.json("secret set db -n prod --propose", "withdrawn")["proposal"].clone();
        site.admin(&format!("config withdraw {proposal}"), "");
    }
    assert_eq!(site.read(&app), Ok(resolved(VALUE)));
    let publish = |id| {
        let revision = &site.json(&format!("config proposals {id}"), "")["proposal"]["revision"];
        site.run(
            &reviewer,
            &format!("config approve {id} --revision {revision}"),
            "",
        )
        .unwrap();
        site.admin(&format!("config publish {id} --revision {revision}"), "");
    };
    publish(&rotation);
    assert_eq!(site.read(&app), Ok(resolved("second")));
    publish(&edit);
    assert_eq!(
        site.read(&app),
        Ok(resolved("second") + "pool: 5\n"),
        "an older proposal keeps the new value"
    );
}

#[test]
fn only_adding_a_reference_needs_write_permission() {
    let site = Site::start("");
    let (app, editor) = (
        site.create_application_user(),
        site.create_user("editor", &["prod:*:* rw"]),
    );
    site.run(
        &editor,
        "config put app.yaml - -n prod",
        &format!("{STORED}pool: 5\n"),
    )
    .unwrap();
    assert_eq!(site.read(&app), Ok(resolved(VALUE) + "pool: 5\n"));
    for command in [
        "config put mine.yaml - -n prod",
        "config put mine.yaml - -n prod --propose",
        "secret set db -n prod",
        "secret rm db -n prod",
    ] {
        site.assert_rejected(&editor, command, STORED, "write permission for the secret");
    }
    // The content size check must not reveal the length of the secret value.
    let (repeat, repeated) = (
        "config put app.yaml - -n prod --dry-run",
        "${rnacos.secret.db}".repeat(200),
    );
    site.assert_rejected(&editor, repeat, &repeated, "could exceed");
    site.admin(repeat, &repeated);
    let anonymous = site.send(
        "",
        "POST",
        "/v1/cs/configs?tenant=prod&group=g&dataId=a&content=%24%7Brnacos.secret.db%7D",
    );
    assert_eq!(anonymous.status, 403);
    site.grant("editor", "prod:*:secret/d* w");
    site.run(&editor, "config put mine.yaml - -n prod", STORED)
        .unwrap();
    assert_eq!(site.read(&editor), Err(403));
}

#[tokio::test(flavor = "multi_thread")]
async fn new_reference_is_rejected_while_listener_would_be_denied() {
    let site = Site::start("");
    let app = site.create_user("app", &["prod:*:* r"]);
    site.admin("config put plain.yaml - -n prod", &resolved("old"));
    site.admin("config put marker - -n prod", "1");
    site.admin("secret set old -n prod", "old");
    let mut sdk = site.connect(&app).await;
    assert!(
        !sdk.listen("plain.yaml", &md5(&resolved("old"))).await && !sdk.listen("marker", &md5("1")).await
    );
    let converted = "password: ${rnacos.secret.old}\n";
    site.assert_rejected(
        &site.admin,
        "config put plain.yaml - -n prod",
        converted,
        "would be denied access (count: 1, such as app@",
    );

    site.grant("app", "prod:*:secret/old r");
    site.admin("config put plain.yaml - -n prod", converted);
    site.admin("config put marker - -n prod", "2");
    assert_eq!(
        sdk.next_notification().await,
        "marker",
        "the resolved content has not changed"
    );

    site.admin("config put plain.yaml - -n prod --force", STORED);
    assert_eq!(sdk.query("plain.yaml").await["errorCode"], 403);
    site.grant("app", "prod:*:secret/db r");
    assert_eq!(sdk.next_notification().await, "plain.yaml");
    assert_eq!(sdk.query("plain.yaml").await["content"], resolved(VALUE));
}

#[test]
fn invalid_input_changes_nothing() {
    let site = Site::start("");
    let app = site.create_user("app", &["prod:*:* rw", "prod:*:secret/* r"]);
    site.admin("namespace syntax prod refuse", "");
    let many: String = (0..101)
        .map(|number| format!("k{number}: ${{rnacos.secret.s{number}}}\n"))
        .collect();
    for (command, input, reason) in [
        ("secret set db -n prod", "", "must not be empty"),
        ("secret set db -n prod", &"x".repeat((64 << 10) + 1), "64 KiB"),
        ("secret set db -n prod", "\"unclosed-marked", "not valid YAML"),
        ("secret set db -n prod --force", "\"unclosed-marked", "line 1"),
        ("secret set a/b -n prod", "x", "invalid secret name"),
        ("secret set db -n nowhere", "x", "not exist"),
        ("secret rm db -n prod", "", "used by a config"),
        ("secret rm db -n prod --dry-run", "", "used by a config"),
        ("secret rm other -n prod", "", "does not exist"),
        (
            "config put app.yaml - -n prod",
            "a: ${rnacos.secret.other}",
            "secret other does not exist",
        ),
        (
            "config put app.yaml - -n prod",
            "a: ${rnacos.secret.db:default}",
            "invalid secret reference in line 1",
        ),
        ("config put app.yaml - -n prod", &many, "at most 100 secrets"),
    ] {
        site.assert_rejected(&site.admin, command, input, reason);
        assert!(
            !site
                .run(&site.admin, command, input)
                .unwrap_err()
                .contains("unclosed-marked")
        );
    }
    site.assert_rejected(
        &app,
        "config put app.yaml - -n prod",
        &resolved(VALUE),
        "contains the value of secret db",
    );
    site.admin("secret set big -n prod", &"x".repeat(64 << 10));
    site.assert_rejected(
        &site.admin,
        "config put big - -n prod",
        &"${rnacos.secret.big}".repeat(161),
        "10 MiB",
    );
    assert_eq!(site.read(&app), Ok(resolved(VALUE)));
    assert_eq!(
        site.json("secret ls -n prod", "")[1]["versions"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
}

#[test]
fn key_file_is_reloaded_and_missing_key_is_unavailable() {
    let site = Site::start("");
    let (app, old) = (
        site.create_application_user(),
        fs::read_to_string(site.path("key")).unwrap(),
    );
    let new = site.admin("secret new-key", "");
    fs::write(site.path("key"), &new).unwrap();
    wait_until_blocking("the old key is gone", || site.read(&app) == Err(503));
    assert!(site.admin("secret ls -n prod", "").contains("cannot decrypt"));
    assert!(
        site.node
            .send_request("GET", "/metrics")
            .body
            .contains("rnacos_secrets_unresolvable_configs 1")
    );
    site.admin("config put plain - -n prod", "1");

    fs::write(site.path("key"), old + &new).unwrap();
    wait_until_blocking("the old key is back", || site.read(&app).is_ok());
    site.admin("secret set db -n prod", "second");
    let versions = site.json("secret ls -n prod", "")[0]["versions"].clone();
    assert_ne!(versions[0]["key"], versions[1]["key"], "the last key encrypts");

    fs::write(site.path("key"), "invalid").unwrap();
    wait_until_blocking("the file is reported", || {
        site.admin("secret ls -n prod", "")
            .contains("line 1 is not a key")
    });
    assert_eq!(site.read(&app), Ok(resolved("second")));
}

#[test]
fn server_without_usable_key_file_reports_it() {
    let dir = TempDir::new().unwrap();
    fs::create_dir(dir.path().join("db")).unwrap();
    fs::copy(support::accounts::TEST_KEY_FILE, dir.path().join("db/key")).unwrap();
    fs::write(dir.path().join("short"), "c2hvcnQ=\n").unwrap();
    for (file, reason) in [
        ("absent", "No such file"),
        ("short", "line 1 is not a key"),
        ("db/key", "outside the data directory"),
    ] {
        let mut command = rnacos_command(dir.path());
        command
            .env("RNACOS_DATA_DIR", "db")
            .env("RNACOS_SDK_HOST", "127.0.0.1");
        let output = run_and_capture_output(command.env("RNACOS_SECRETS_KEY_FILE", file));
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && error.contains(reason) && error.contains("RNACOS_SECRETS_KEY_FILE"),
            "{error}"
        );
    }
    let site = Site::start_empty(TempDir::new().unwrap(), "RNACOS_SECRETS_KEY_FILE=-absent\n");
    wait_until_blocking("the commands are printed", || {
        site.run(&site.admin, "secret set db", "x")
            .unwrap_err()
            .contains("rnacos secret new-key >")
    });
}
