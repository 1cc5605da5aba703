//! New content cannot have a reference that does not resolve. Imported content keeps such text, as its source served it.

use support::http::{build_zip, encode_form, request};
use support::process::write_file;

use super::test_server::{SDK_ROUTE, STORED, Site, resolved};

const MISSING: &str = "secret db does not exist in namespace test";

fn route() -> String {
    SDK_ROUTE.replace("prod", "test")
}

#[test]
fn no_write_publishes_a_reference_without_its_secret() {
    let site = Site::start("");
    write_file(site.dir.path(), "tree/DEFAULT_GROUP/app.yaml", STORED);
    site.admin("config put gray.yaml - -n test", "a: 1");
    for command in [
        "config put app.yaml - -n test",
        "config put app.yaml - -n test --dry-run",
        "config put app.yaml - -n test --force",
        "config put gray.yaml - -n test --percent 10",
        "config propose app.yaml - -n test -m why",
        "config push tree -n test --yes",
    ] {
        site.assert_rejected(&site.admin, command, STORED, MISSING);
    }
    site.assert_rejected(
        &site.admin,
        "config put app.yaml - -n test",
        "a: ${rnacos.secret.db:x}",
        "invalid",
    );
    site.assert_rejected(
        &site.admin,
        "config put cipher-app.yaml - -n prod",
        STORED,
        "cannot refer to secrets",
    );

    let content = encode_form(&[("content", STORED)]);
    let name = "tenant=test&namespaceId=test&group=DEFAULT_GROUP&groupName=DEFAULT_GROUP&dataId=app.yaml";
    for path in [
        "/v1/cs/configs",
        "/v2/cs/config",
        "/v3/admin/cs/config",
        "/v3/console/cs/config",
    ] {
        let response = site.send(&site.admin, "POST", &format!("{path}?{name}&{content}"));
        assert!(response.body.contains(MISSING), "{path}: {response:?}");
    }
    let import = request(
        site.node.http_address(),
        "POST",
        "/nacos/v3/console/cs/config/import?namespaceId=test",
    );
    let response = import
        .bearer(&site.admin)
        .file(&build_zip(&[("DEFAULT_GROUP/app.yaml", STORED.as_bytes())]))
        .send_blocking();
    assert!(response.body.contains(MISSING), "{response:?}");
    assert_eq!(site.read_route("", &route()), Err(404));
}

#[test]
fn zip_import_rejects_a_reference_to_a_missing_secret() {
    let site = Site::start("");
    let app = site.create_application_user();
    let zip = build_zip(&[("DEFAULT_GROUP/app.yaml", STORED.as_bytes())]);
    std::fs::write(site.path("configs.zip"), zip).unwrap();
    let import = "import zip configs.zip -n test --force-namespace";
    for flags in [" --dry-run", ""] {
        site.assert_rejected(&site.admin, &format!("{import}{flags}"), "", MISSING);
    }
    assert_eq!(site.read_route("", &route()), Err(404));

    site.admin("secret set db -n test", "of-test");
    site.admin(import, "");
    assert_eq!(site.read_route(&app, &route()), Ok(resolved("of-test")));
}

#[test]
fn imported_text_stays_literal_until_its_secret_exists() {
    let site = Site::start("");
    let app = site.create_application_user();
    assert!(
        site.import_literal_reference("app.yaml", "test")
            .contains("stay literal text")
    );
    assert_eq!(site.read_route("", &route()).unwrap(), STORED);

    site.assert_rejected(
        &site.admin,
        "config put app.yaml - -n test",
        &format!("{STORED}a: 1"),
        MISSING,
    );
    site.admin("config put app.yaml - -n test", "password: renamed");
    site.admin("config rollback app.yaml -n test", "");
    site.admin("config put app.yaml - -n test --type text", STORED);
    assert_eq!(site.read_route("", &route()).unwrap(), STORED);

    write_file(site.dir.path(), "tree/DEFAULT_GROUP/app.yaml", STORED);
    let push = "config push tree -n test --yes";
    assert!(site.admin(push, "").contains("as literal text"));
    assert!(
        site.admin("secret set db -n test", "of-test")
            .contains("literal text")
    );
    assert_eq!(site.read_route("", &route()).unwrap(), STORED);
    assert!(site.admin(push, "").contains("resolves the references"));
    assert_eq!(site.read_route(&app, &route()), Ok(resolved("of-test")));
    assert!(site.admin(push, "").contains("0 changed"));
}
