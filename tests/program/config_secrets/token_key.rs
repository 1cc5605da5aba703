//! With a key file, no backup can sign a login token, and every login survives the changes of the signing key.

use std::fs;

use domain::access::{Claims, TokenKeys};
use domain::kinds::StoredKind;
use engine::secret_keys::generate_key;
use prost::Message as _;
use proto::tables::{AccessSettingRow, TokenSecretsRow};
use storage::backup::BackupFile;
use support::wait::wait_until_blocking;
use tempfile::TempDir;

use super::test_server::{PASSWORD, Site, VALUE, resolved};

/// Creates a backup, and returns all signing secrets and salts in it.
fn back_up(site: &Site, name: &str) -> Vec<String> {
    site.admin(&format!("backup {name}"), "");
    let mut found = Vec::new();
    for row in BackupFile::open(site.path(name)).unwrap().rows().unwrap() {
        let (table, key, value) = row.unwrap();
        if StoredKind::for_row(table, &key) != Some(StoredKind::SigningSecret) {
            continue;
        }
        if *key == *b"secret" {
            found.push(AccessSettingRow::decode(value).unwrap().value);
            continue;
        }
        let row = TokenSecretsRow::decode(value).unwrap();
        found.push(row.salt);
        found.extend(
            row.former
                .into_iter()
                .flat_map(|former| [former.secret, former.salt]),
        );
    }
    found.retain(|secret| !secret.is_empty());
    found
}

/// The claims of a token, if one of the secrets has signed it.
fn verify(secrets: &[String], token: &str) -> Option<Claims> {
    TokenKeys::parse(&secrets.join(","))
        .unwrap()
        .verify_token(token, 0)
        .ok()
}

fn log_in(site: &Site) -> String {
    let credentials = format!("username=app&password={PASSWORD}");
    site.node.try_log_in(&credentials).unwrap()
}

fn restart(site: Site, key_file: &str) -> Site {
    site.node.stop();
    fs::write(site.dir.path().join("key"), key_file).unwrap();
    Site::start_empty(site.dir, "")
}

fn restore(site: &Site, backup: &str, key_file: &str) -> Site {
    let dir = TempDir::new().unwrap();
    let data = dir.path().join("db");
    site.admin(&format!("--data-dir {} restore {backup}", data.display()), "");
    fs::write(dir.path().join("key"), key_file).unwrap();
    Site::start_empty(dir, "")
}

#[track_caller]
fn assert_logged_in(site: &Site, tokens: &[String]) {
    for (number, token) in tokens.iter().enumerate() {
        assert_eq!(
            site.send(token, "GET", "/v3/console/core/namespace/list").status,
            200,
            "token {number}"
        );
    }
}

#[test]
fn backup_of_a_new_cluster_cannot_sign_a_token() {
    let site = Site::start("");
    let app = site.create_application_user();
    let secrets = back_up(&site, "backup");
    assert_eq!(verify(&secrets, &app), None);
    assert!(!site.admin("secret ls -n prod", "").contains("backups contain"));

    let key_file = fs::read_to_string(site.path("key")).unwrap();
    let restored = restore(&site, "backup", &key_file);
    assert_eq!(restored.read(&app), Ok(resolved(VALUE)));
    assert_eq!(site.read(&log_in(&restored)), Err(403));
    assert_eq!(
        restore(&site, "backup", &generate_key())
            .send(&app, "GET", "/v3/console/core/namespace/list")
            .status,
        403
    );
}

#[test]
fn logins_survive_an_upgrade_a_new_key_a_retired_key_and_restores() {
    let site = Site::start("RNACOS_FEATURE_LEVEL_MAX=9\n");
    let old_key = fs::read_to_string(site.path("key")).unwrap();
    let mut tokens = vec![site.create_application_user()];
    let exposed = back_up(&site, "level-9");
    assert!(verify(&exposed, &tokens[0]).is_some());
    assert!(site.admin("secret ls -n prod", "").contains("backups contain"));

    let mut site = restart(site, &old_key);
    tokens.push(wait_until_blocking(
        "tokens are signed with a derived key",
        || Some(log_in(&site)).filter(|token| verify(&exposed, token).is_none()),
    ));
    assert_logged_in(&site, &tokens);

    let new_key = generate_key();
    let both = format!("{old_key}\n{new_key}");
    let before = back_up(&site, "old-key").len();
    site = restart(site, &both);
    wait_until_blocking("the signing key is replaced", || {
        back_up(&site, "both-keys").len() > before
    });
    tokens.push(log_in(&site));
    assert_logged_in(&site, &tokens);

    site.admin("secret set db -n prod", "new-value");
    site = restart(site, &new_key);
    assert_logged_in(&site, &tokens);
    let secrets = back_up(&site, "new-key");
    for token in &tokens[1..] {
        assert_eq!(verify(&secrets, token), None);
    }

    for backup in ["level-9", "old-key", "new-key"] {
        assert_logged_in(&restore(&site, backup, &both), &tokens);
    }
}
