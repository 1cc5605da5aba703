//! Cases outside the model in `tests/simulation`: keys, alerts, warnings, and the command line.

use std::fs;

use support::wait::wait_until_blocking;

use super::test_server::{STORED, Site, resolved};

const LATER: &str = "--at 2099-01-01T00:00:00Z";

#[test]
fn proposal_is_outdated_by_the_first_secret_of_its_namespace() {
    let site = Site::start("");
    site.import_literal_reference("first.yaml", "public");
    let id = &site.json("config put first.yaml --propose -m why", STORED)["proposal"];
    site.admin("secret set db", "hunter22");
    assert_eq!(
        site.json(&format!("config proposals {id}"), "")["proposal"]["isOutdated"],
        true
    );
    site.assert_rejected(
        &site.admin,
        &format!("config publish {id} --revision {id}"),
        "",
        "",
    );
    assert_eq!(
        site.json("config history first.yaml", "")
            .as_array()
            .unwrap()
            .len(),
        1
    );
}

const UNDECRYPTABLE: &str = "no responding node can decrypt";

fn schedule_rotation(site: &Site) -> String {
    site.json(&format!("secret set db -n prod {LATER}"), "planned")["proposal"].to_string()
}

fn replace_key(site: &Site) {
    fs::write(site.path("key"), site.admin("secret new-key", "")).unwrap();
    wait_until_blocking("the key is replaced", || {
        site.admin("secret ls -n prod", "").contains("503")
    });
}

#[test]
fn outdated_scheduled_rotation_raises_an_alert_until_it_is_withdrawn() {
    let site = Site::start("");
    let has_blocked = |count| {
        site.node
            .send_request("GET", "/metrics")
            .body
            .contains(&format!("\nrnacos_secrets_blocked_rotations {count}\n"))
    };
    let id = schedule_rotation(&site);
    site.admin("secret set db -n prod --propose", "pending");
    assert!(has_blocked(0));

    assert!(
        site.admin("secret set db -n prod", "new")
            .contains(&format!("proposal {id} (scheduled"))
    );
    assert!(has_blocked(1));

    site.admin(&format!("config withdraw {id}"), "");
    assert!(has_blocked(0));
}

#[test]
fn value_of_a_retired_key_cannot_be_released() {
    let site = Site::start("");
    let id = schedule_rotation(&site);
    replace_key(&site);
    site.assert_rejected(&site.admin, &format!("config publish {id}"), "", UNDECRYPTABLE);
    site.assert_rejected(&site.admin, "config put new.yaml -n prod", STORED, UNDECRYPTABLE);

    site.admin("secret set db -n prod -m leak", "new");
    for flag in ["--dry-run", "--yes"] {
        site.assert_rejected(
            &site.admin,
            &format!("config undo prod -m leak {flag}"),
            "",
            UNDECRYPTABLE,
        );
    }
}

#[test]
fn retired_key_is_listed_until_a_new_value_is_released() {
    let site = Site::start("");
    let keys = || {
        site.admin("secret ls -n prod", "")
            .lines()
            .nth(1)
            .unwrap()
            .split_whitespace()
            .nth(4)
            .unwrap()
            .to_owned()
    };
    let old_key = keys();
    schedule_rotation(&site);
    replace_key(&site);
    site.admin("secret set db -n prod --propose", "pending");
    assert!(keys().contains(&old_key) && keys().contains(','));

    site.admin("secret set db -n prod", "new");
    assert!(!keys().contains(&old_key));
}

#[test]
fn approvers_get_the_warnings_of_the_author() {
    let site = Site::start("");
    let approver = site.create_user("approver", &["prod:*:* rw"]);
    let reader = site.create_user("reader", &["prod:*:* r"]);
    let rotation = site.json("secret set db -n prod --propose --force", "#Zq81")["proposal"].take();
    let removal = site.json("config put app.yaml -n prod --propose", "a: 1")["proposal"].take();

    for (id, warning) in [
        (rotation, "would change the value"),
        (removal, "no longer refers to secret db"),
    ] {
        let target = format!("/v3/console/rnacos/proposals?id={id}");
        let shown = site.send(&approver, "GET", &target).body;
        assert!(shown.contains(warning) && !shown.contains("Zq81"), "{shown}");
        let shown = site.send(&reader, "GET", &target).body;
        assert!(shown.contains("app.yaml") && !shown.contains(warning), "{shown}");
    }
}

#[test]
fn value_arrives_exactly_unless_its_owner_forces_it() {
    let site = Site::start("");
    let (app, editor) = (
        site.create_application_user(),
        site.create_user("editor", &["prod:*:* rw"]),
    );
    site.assert_rejected(
        &site.admin,
        "secret set db -n prod",
        "#Zq81",
        "would change the value",
    );
    let warned = site.admin("secret set db -n prod --force", "#Zq81");
    assert!(
        warned.contains("would change the value") && !warned.contains("Zq81"),
        "{warned}"
    );
    site.assert_rejected(
        &site.admin,
        "config put new.yaml -n prod",
        STORED,
        "would change the value",
    );
    let escaped = "password: \"${rnacos.secret.db|json}\"\n";
    assert!(
        !site
            .admin("config put app.yaml -n prod", escaped)
            .contains("warning")
    );
    assert!(
        !site
            .admin("secret set db -n prod", "@a\"\nb\\")
            .contains("warning")
    );
    assert_eq!(site.read(&app), Ok(resolved(r#""@a\"\nb\\""#)));

    site.admin("namespace syntax prod refuse", "");
    site.assert_rejected(
        &site.admin,
        "config put new.yaml -n prod",
        STORED,
        "not valid YAML in this place",
    );
    // An editor learns nothing about the value.
    assert!(
        !site
            .run(&editor, "config put app.yaml -n prod", STORED)
            .unwrap()
            .contains("warning")
    );
    assert!(
        site.run(&editor, "config put app.yaml -n prod", "a: 1")
            .unwrap()
            .contains("no longer refers to secret db")
    );
    let other = site.create_user("other", &["prod:*:* rw"]);
    site.assert_rejected(&other, "config rollback app.yaml -n prod", "", "secret");
    site.run(&editor, "config rollback app.yaml -n prod", "").unwrap();

    assert!(
        site.admin("namespace rm prod", "")
            .contains("secrets (1) are still served")
    );
    site.admin("secret set db -n prod", "rotated");
    assert!(
        site.admin("secret ls", "")
            .contains("namespace prod is not listed")
    );
}

#[test]
fn dash_is_a_standard_stream_and_done_follows_the_exit_code() {
    let site = Site::start("");
    site.admin("config put a.yaml -m first", "a: 1");
    let script = r#""$0" export zip - | "$0" import zip - -n test && "$0" backup - | "$0" backup cat - a.yaml -n test &&
        "$0" export r-nacos - --without-users | "$0" import r-nacos - --dry-run"#;
    let mut shell = std::process::Command::new("sh");
    shell
        .args(["-c", script])
        .arg(support::process::binary_path())
        .current_dir(site.dir.path());
    let output = shell
        .env("RNACOS_URL", site.url())
        .env("RNACOS_TOKEN", &site.admin)
        .output()
        .unwrap();
    assert!(
        output.status.success() && String::from_utf8_lossy(&output.stdout).contains("a: 1"),
        "{output:?}"
    );
    site.assert_rejected(&site.admin, "export zip - --resolve-secrets", "", "regular file");
    site.assert_rejected(&site.admin, "config pull -", "", "a directory is required");
    assert!(!site.path("-").exists());

    site.admin("config put a.yaml", "a: 2");
    for line in [
        "machine offline 192.0.2.9 --yes --json",
        "config undo public -m first --yes --json",
    ] {
        let output = site.run(&site.admin, line, "").unwrap_err();
        assert!(
            output.contains("\"done\": false") && !output.contains("dryRun"),
            "{output}"
        );
    }
}

#[test]
fn write_with_two_targets_is_rejected() {
    let site = Site::start("");
    site.create_user("bob", &[]);
    for (method, target) in [
        (
            "PUT",
            "/v1/auth/users?username=nacos&username=bob&newPassword=another-horse-1",
        ),
        (
            "DELETE",
            "/v1/cs/configs?tenant=prod&tenant=test&group=DEFAULT_GROUP&dataId=app.yaml",
        ),
    ] {
        assert_eq!(site.send(&site.admin, method, target).status, 400, "{target}");
    }
    site.post("/v1/cs/configs?group=g&dataId=a&dataId=a&content=1");
}
