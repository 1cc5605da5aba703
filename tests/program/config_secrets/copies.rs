//! Each way to copy a config either resolves its secret references in the target, or rejects or skips the config.

use std::fs;

use serde_json::{Value, json};
use support::http::{build_zip, request};
use support::wait::wait_until_blocking;
use tempfile::TempDir;

use super::test_server::{SDK_ROUTE, STORED, Site, VALUE, resolved};

const MISSING: &str = "secret db does not exist in namespace test";

#[test]
fn copy_to_other_namespace_needs_its_own_secret() {
    let site = Site::start("");
    let (app, route) = (site.create_application_user(), SDK_ROUTE.replace("prod", "test"));
    site.admin("config pull pulled -n prod", "");
    site.admin("backup backup", "");
    let commands = [
        "config promote prod test --yes",
        "config push pulled -n test --yes --force",
        "restore backup --configs-of prod --as test --yes",
    ];
    let id = serde_json::from_str::<serde_json::Value>(
        &site.read_route(&app, &format!("{SDK_ROUTE}&show=all")).unwrap(),
    )
    .unwrap()["id"]
        .clone();
    let clone = || {
        let mut curl = std::process::Command::new("curl");
        curl.args([
            "-s",
            "--noproxy",
            "*",
            "-H",
            "content-type: application/json",
            "-d",
            &format!("[{{\"cfgId\":{id}}}]"),
        ]);
        let url = format!(
            "{}/nacos/v1/cs/configs?clone=true&tenant=test&accessToken={}",
            site.url(),
            site.admin
        );
        String::from_utf8(curl.arg(url).output().unwrap().stdout).unwrap()
    };
    for command in commands {
        site.assert_rejected(&site.admin, command, "", MISSING);
    }
    let rejected = clone();
    assert_eq!(site.read_route(&app, &route), Err(404), "{rejected}");

    site.admin("secret set db -n test", "of-test");
    for command in commands.map(Some).into_iter().chain([None]) {
        let output = command.map_or_else(clone, |command| site.admin(command, ""));
        assert_eq!(site.read_route(&app, &route), Ok(resolved("of-test")), "{output}");
        site.admin("config rm app.yaml -n test", "");
    }
}

#[test]
fn unusable_secret_holds_back_only_its_config() {
    let site = Site::start("");
    site.admin("config put plain.yaml - -n prod", "a: 1");
    site.admin("config put app.yaml - -n test", "password: old");
    site.admin("backup backup", "");
    assert_only_config_with_secret_is_held_back(&site, &site.admin, "missing-secret", MISSING);

    // A wildcard grants nothing for secrets.
    site.admin("secret set db -n test", "of-test");
    let writer = site.create_user("writer", &["*:*:* rw"]);
    let explanation = "no write permission for secret db in namespace test";
    assert_only_config_with_secret_is_held_back(&site, &writer, "no-secret-access", explanation);
}

fn assert_only_config_with_secret_is_held_back(site: &Site, token: &str, reason: &str, explanation: &str) {
    let read = |data_id| {
        site.read_route(
            "",
            &SDK_ROUTE.replace("prod", "test").replace("app.yaml", data_id),
        )
    };
    for command in [
        "config promote prod test --yes --json",
        "restore backup --configs-of prod --as test --yes --json",
    ] {
        let output = site.run(token, command, "").unwrap_err();
        let mut documents = serde_json::Deserializer::from_str(&output).into_iter::<Value>();
        let held = json!({"group": "DEFAULT_GROUP", "dataId": "app.yaml", "reason": reason, "keys": []});
        assert_eq!(
            documents.next().unwrap().unwrap()["heldBack"],
            json!([held]),
            "{output}"
        );
        assert!(output.contains(explanation), "{output}");
        assert_eq!(read("app.yaml").as_deref(), Ok("password: old"), "{command}");
        assert_eq!(read("plain.yaml").as_deref(), Ok("a: 1"), "{command}");
        site.admin("config rm plain.yaml -n test", "");
    }

    let list = "/v3/admin/cs/config/list?namespaceId=prod&pageNo=1&pageSize=9";
    let page = site.send(token, "GET", list).data();
    let configs = page["pageItems"].as_array().unwrap().iter();
    let selection = Value::from_iter(configs.map(|config| json!({"cfgId": config["id"]})));
    let target =
        "/nacos/v3/console/cs/config/clone?targetNamespaceId=test&policy=OVERWRITE&propose=true&reason=why";
    let cloning = request(site.node.http_address(), "POST", target).bearer(token);
    let cloned = cloning.json(selection).send_blocking().data();
    assert_eq!(cloned["failData"][0]["dataId"], "app.yaml", "{cloned}");
    assert!(cloned.to_string().contains(explanation), "{cloned}");

    let shown = site.json(&format!("config proposals {}", cloned["proposal"]), "");
    let proposed = shown["proposal"]["configs"].as_array().unwrap().iter();
    assert_eq!(
        Vec::from_iter(proposed.map(|config| &config["dataId"])),
        ["plain.yaml"]
    );
}

#[test]
fn diffs_of_copies_show_references_instead_of_values() {
    let site = Site::start("");
    site.admin("secret set db -n test", "of-test");
    site.admin("config put app.yaml - -n test", &format!("{STORED}pool: 10\n"));
    site.admin("backup backup", "");
    let zip = build_zip(&[("DEFAULT_GROUP/app.yaml", STORED.as_bytes())]);
    fs::write(site.path("configs.zip"), zip).unwrap();
    for command in [
        "config promote prod test",
        "restore backup --configs-of prod --as test",
        "import zip configs.zip -n test --policy overwrite",
    ] {
        let shown = site.admin(&format!("{command} --dry-run"), "");
        assert!(shown.contains(&format!("\n {STORED}-pool: 10\n")), "{shown}");
        assert!(!shown.contains(VALUE) && !shown.contains("of-test"), "{shown}");
    }
}

#[test]
fn export_skips_config_unless_it_is_resolved() {
    let (site, target) = (Site::start(""), Site::start_empty(TempDir::new().unwrap(), ""));
    site.admin("config put plain - -n prod", "1");
    let to_target = format!("export nacos {} --without-users", target.url());
    for command in [
        "export zip prod.zip -n prod",
        "export r-nacos all.data",
        &to_target,
    ] {
        let output = site.admin(command, "");
        assert!(
            output.contains("app.yaml") && output.contains("--resolve-secrets"),
            "{output}"
        );
    }
    assert_eq!(target.read(""), Err(404));
    let imported = target.run(
        &target.admin,
        &format!("import nacos {} --without-users", site.url()),
        "",
    );
    assert!(imported.unwrap_err().contains("secret db does not exist"));
    assert_eq!(target.read(""), Err(404));

    for command in ["export zip prod.zip -n prod", &to_target] {
        site.assert_rejected(
            &site.admin,
            &format!("{command} --resolve-secrets"),
            "",
            "each of its secrets",
        );
    }
    assert!(!site.admin("changes", "").contains("secret.export"));
    site.post("/v1/auth/roles?role=export&username=nacos");
    site.grant("export", "prod:*:secret/* r");
    site.admin(&format!("{to_target} --resolve-secrets"), "");
    assert_eq!(target.read(""), Ok(resolved(VALUE)));
    site.admin("export zip prod.zip -n prod --resolve-secrets", "");
    target.admin("namespace add zip", "");
    target.admin(
        &format!("import zip {} -n zip", site.path("prod.zip").display()),
        "",
    );
    assert_eq!(
        target.read_route("", &SDK_ROUTE.replace("prod", "zip")),
        Ok(resolved(VALUE))
    );
    assert_eq!(
        site.admin("changes --json", "").matches("secret.export").count(),
        2
    );
}

#[test]
fn restored_backup_needs_key_or_new_value() {
    let site = Site::start("");
    let app = site.create_application_user();
    let fingerprint = site.json("secret ls -n prod", "")[0]["versions"][0]["key"]
        .as_str()
        .unwrap()
        .to_owned();
    site.admin("backup backup", "");
    assert!(site.admin("backup verify backup", "").contains(&fingerprint));
    assert!(
        site.admin("backup shared --without-secrets", "")
            .contains("prod/db")
    );

    let dir = TempDir::new().unwrap();
    site.admin(
        &format!("--data-dir {} restore backup", dir.path().join("db").display()),
        "",
    );
    fs::write(dir.path().join("key"), site.admin("secret new-key", "")).unwrap();
    let restored = Site::start_empty(dir, "");
    assert_eq!(restored.read(&app), Err(503));
    fs::copy(site.path("key"), restored.path("key")).unwrap();
    wait_until_blocking("the key is loaded", || restored.read(&app) == Ok(resolved(VALUE)));
}

#[test]
fn replica_copies_ciphertext_and_follows_rotation() {
    let (site, replica) = (
        Site::start(""),
        Site::start_empty(TempDir::new().unwrap(), "RNACOS_ENABLE_OPEN_API_AUTH=true\n"),
    );
    let app = replica.create_application_user();
    site.admin("secret set unused -n prod", "x");
    replica.admin(&format!("follow rnacos {} -n prod", site.url()), "");
    wait_until_blocking("the config is copied", || {
        replica.read(&app) == Ok(resolved(VALUE))
    });
    site.admin("secret set db -n prod", "second");
    wait_until_blocking("the value is copied", || {
        replica.read(&app) == Ok(resolved("second"))
    });
    wait_until_blocking("all secrets are copied", || {
        replica.admin("secret ls -n prod", "").contains("unused")
    });
    replica.assert_rejected(
        &replica.admin,
        "secret set db -n prod",
        "local",
        &site.node.http_address().to_string(),
    );

    site.admin("secret rm unused -n prod", "");
    replica.admin("secret rm unused -n prod", "");
    assert!(!replica.admin("secret ls -n prod", "").contains("unused"));
}

#[test]
fn live_migration_skips_config_and_adds_no_reference() {
    let (site, remote) = (Site::start(""), Site::start_empty(TempDir::new().unwrap(), ""));
    let app = site.create_application_user();
    remote.admin("namespace add prod", "");
    remote.import_literal_reference("theirs", "prod");
    site.admin("config put ours - -n prod", "1");
    site.admin(&format!("follow nacos {} -n prod --yes", remote.url()), "");
    let route = |data_id| SDK_ROUTE.replace("app.yaml", data_id);
    wait_until_blocking("both directions are synced", || {
        remote.read_route("", &route("ours")).is_ok() && site.read_route(&app, &route("theirs")).is_ok()
    });
    assert_eq!(site.read_route(&app, &route("theirs")).unwrap(), STORED);
    wait_until_blocking("the config is named", || {
        site.admin("follow status", "")
            .contains("app.yaml: it uses secrets")
    });
    assert_eq!(remote.read(""), Err(404));
}
