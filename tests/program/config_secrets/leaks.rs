//! Secret values, and the MD5s of content that contains them, never leak to a human user, a file or a log.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use domain::kinds::StoredKind;
use storage::backup::BackupFile;
use tempfile::TempDir;

use super::md5;
use super::test_server::{SDK_ROUTE, STORED, Site, VALUE, resolved};

const SECOND_SECRET_VALUE: &str = "second-marked-value-Wk27";

/// Strings that must not leak: the secret values, their Base64 encodings at each alignment, and the MD5s of the
/// resolved contents.
fn markers() -> Vec<String> {
    let markers = [VALUE, SECOND_SECRET_VALUE].into_iter().flat_map(|value| {
        let encoded = (0..3).map(|skipped| STANDARD.encode(&value.as_bytes()[skipped..skipped + 15]));
        encoded.chain([value.to_owned(), md5(value), md5(&resolved(value))])
    });
    markers.collect()
}

#[track_caller]
fn assert_no_secret_leak(place: &str, text: &str) {
    for marker in markers() {
        assert!(!text.contains(&marker), "{place} contains {marker}");
    }
}

fn assert_no_secret_leak_in_files(path: &Path) {
    match fs::read_dir(path) {
        Ok(entries) => entries.for_each(|entry| assert_no_secret_leak_in_files(&entry.unwrap().path())),
        Err(_) if path.is_file() => assert_no_secret_leak(
            &path.to_string_lossy(),
            &String::from_utf8_lossy(&fs::read(path).unwrap()),
        ),
        Err(_) => {}
    }
}

/// Method and path of each route below the context path.
fn routes() -> impl Iterator<Item = (&'static str, &'static str)> {
    include_str!("../../fixtures/rights.txt")
        .lines()
        .filter_map(|line| {
            let mut words = line.split_whitespace();
            Some((words.next()?, words.next().filter(|path| path.starts_with("/v"))?))
        })
}

#[tokio::test(flavor = "multi_thread")]
async fn no_route_command_or_file_reveals_secret_value() {
    let site = Site::start("");
    let (app, editor) = (
        site.create_application_user(),
        site.create_user("editor", &["prod:*:* rw", "prod:*:secret/* w"]),
    );
    let (mut outdated, mut current) = (site.connect(&app).await, site.connect(&app).await);
    outdated.listen("app.yaml", &md5(&resolved(VALUE))).await;
    site.admin("secret set db -n prod", SECOND_SECRET_VALUE);
    let proposal = site.json("secret set db -n prod --propose", VALUE)["proposal"].clone();
    assert_eq!(
        current.query("app.yaml").await["content"],
        resolved(SECOND_SECRET_VALUE)
    );
    current
        .listen("app.yaml", &md5(&resolved(SECOND_SECRET_VALUE)))
        .await;
    let listeners = site.json("config listeners app.yaml -n prod", "");
    assert_eq!(
        (&listeners["listening"], &listeners["current"]),
        (&2.into(), &1.into()),
        "{listeners}"
    );

    let history = site.json("config history app.yaml -n prod", "");
    let version = history[0]["id"].as_str().unwrap();
    let params = format!(
        "namespaceId=prod&tenant=prod&group=DEFAULT_GROUP&groupName=DEFAULT_GROUP&dataId=app.yaml&name=db&id={proposal}&nid={version}&\
                  ip=10.1.2.3&pageNo=1&pageSize=99"
    );
    let mut successes = 0;
    for token in ["", &editor, &site.admin] {
        for (method, path) in routes().filter(|(method, path)| *method == "GET" || path.contains("export")) {
            for more in ["", "&show=all", "&search=blur", "&exportV2=true", "&all=true"] {
                let response = site.send(token, method, &format!("{path}?{params}{more}"));
                assert_no_secret_leak(
                    path,
                    &format!("{} {:?}", response.body, response.header("content-md5")),
                );
                successes += usize::from(response.status == 200);
            }
        }
    }
    assert!(successes > 500, "{successes}");
    for command in [
        "secret ls -n prod",
        "config get app.yaml -n prod --json",
        "config history app.yaml -n prod",
        "config listeners app.yaml -n prod --json",
        "config pull pulled -n prod",
        &format!("config proposals {proposal}"),
        "changes",
        "clients",
        "backup backup",
        "export zip export.zip -n prod",
        "export r-nacos export.data",
    ] {
        assert_no_secret_leak(command, &site.admin(command, ""));
    }
    let Site { dir, node, .. } = site;
    node.stop();
    assert_no_secret_leak_in_files(dir.path());
}

#[tokio::test(flavor = "multi_thread")]
async fn correct_guess_gets_same_response_as_wrong_guess() {
    let site = Site::start("");
    let editor = site.create_user("editor", &["prod:*:* rw", "prod:*:secret/* w"]);
    assert_eq!(site.read(&site.create_application_user()), Ok(resolved(VALUE)));
    let mut observed = Vec::new();
    for guess in [VALUE, "marked-value-Zq82"] {
        let (hash, mut sdk) = (md5(&resolved(guess)), site.connect(&editor).await);
        let mut seen = vec![sdk.listen("app.yaml", &hash).await.to_string()];
        let listeners = site
            .run(&editor, "config listeners app.yaml -n prod --json", "")
            .unwrap();
        seen.push(serde_json::from_str::<serde_json::Value>(&listeners).unwrap()["current"].to_string());
        for (method, target) in [
            ("POST", format!("{SDK_ROUTE}&content=x&casMd5={hash}")),
            (
                "GET",
                format!("/v3/admin/cs/config/list?namespaceId=prod&configDetail=*{guess}*"),
            ),
            (
                "GET",
                format!(
                    "/v3/client/cs/config?namespaceId=prod&groupName=DEFAULT_GROUP&dataId=app.yaml&md5={hash}"
                ),
            ),
        ] {
            seen.push(site.send(&editor, method, &target).body);
        }
        for (command, input) in [
            (
                "config put app.yaml - -n prod --dry-run",
                format!("{STORED}guess: {guess}\n"),
            ),
            ("secret set db -n prod --dry-run", guess.to_owned()),
        ] {
            seen.push(format!("{:?}", site.run(&editor, command, &input)).replace(guess, ""));
        }
        observed.push(seen);
    }
    assert_eq!(observed[0], observed[1]);
    let caches = site.send(
        &site.admin,
        "GET",
        "/v3/admin/cs/metrics/ip?ip=10.1.2.3&namespaceId=prod&groupName=DEFAULT_GROUP&dataId=app.yaml",
    );
    assert!(caches.body.contains("namespace with secrets"), "{}", caches.body);
}

#[test]
fn backup_has_no_token_key_if_one_is_configured() {
    let token_key = STANDARD.encode("a token key of more than thirty-two bytes");
    let setting = format!("RNACOS_TOKEN_SECRET_KEY={token_key}\n");
    let site = Site::start(&setting);
    let app = site.create_application_user();
    site.admin("backup backup", "");
    for row in BackupFile::open(site.path("backup")).unwrap().rows().unwrap() {
        let (table, key, _) = row.unwrap();
        assert_ne!(StoredKind::for_row(table, &key), Some(StoredKind::SigningSecret));
    }

    let dir = TempDir::new().unwrap();
    site.admin(
        &format!("--data-dir {} restore backup", dir.path().join("db").display()),
        "",
    );
    assert_eq!(
        Site::start_empty(dir, &setting).read(&app),
        Ok(resolved(VALUE)),
        "the token stays valid"
    );
}
