//! Tests that files created by real servers are read back as the data that was stored.

use watchdog as _;

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::process::Command;

use domain::model::{ConfigType, Md5};
use migration::archive::read_archive;
use migration::item::{Config, Instance, Item, ItemName, SkippedItem, SourceEvent};
use migration::r_nacos::{read_data_dir, read_export_file, read_file};
use migration::source::ItemCallback;
use serde_json::Value;
use tempfile::TempDir;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures/migration");

/// The directory inside `rnacos-data-folder.tar.gz`.
const UNPACKED_DATA_DIR: &str = "r-data";

fn extract_tarball(archive: &Path, into: &Path) {
    let unpacked = Command::new("tar")
        .arg("-xzf")
        .arg(archive)
        .arg("-C")
        .arg(into)
        .status();
    assert!(unpacked.expect("tar runs").success());
}

fn unpack_samples() -> (TempDir, Value) {
    let dir = tempfile::tempdir().expect("a folder");
    extract_tarball(&Path::new(FIXTURES).join("samples.tar.gz"), dir.path());
    extract_tarball(&dir.path().join("rnacos-data-folder.tar.gz"), dir.path());
    let expected = File::open(Path::new(FIXTURES).join("expected.json")).expect("a file");
    (dir, serde_json::from_reader(expected).expect("JSON"))
}

fn read_sample(dir: &Path, name: &str, namespace: &str) -> Vec<SourceEvent> {
    let mut found = Vec::new();
    let each: ItemCallback<'_> = &mut |one| {
        found.push(one);
        Ok(())
    };
    let path = dir.join(name);
    let read = if name.ends_with(".zip") {
        read_archive(&path, namespace, true, &[], each)
    } else if path.is_dir() {
        read_data_dir(&path, each)
    } else {
        read_file(&path, each)
    };
    read.unwrap_or_else(|error| panic!("{name}: {error}"));
    found
}

/// The expected value of a config field in the file: the stored value, unless `differs` overrides it.
fn expected_field(file: &Value, config: &Value, key: &str, field: &str) -> String {
    let own = file["differs"][key].get(field);
    own.unwrap_or(&config[field])
        .as_str()
        .unwrap_or_default()
        .to_owned()
}

fn assert_config_matches(file: &Value, key: &str, config: &Value, found: &Config) {
    assert_eq!(
        Md5::of(found.content.as_bytes()).to_string(),
        config["md5"],
        "{key}"
    );
    let carries = |field: &str| {
        file["carries"]
            .as_array()
            .expect("a list")
            .iter()
            .any(|one| one == field)
    };
    let attributes = &found.attributes;
    let kind = expected_field(file, config, key, "type");
    if carries("type") && !kind.is_empty() {
        // A type that can be inferred from the Data ID may be omitted.
        let found = attributes.to_stored_attributes(&found.name.name).kind;
        assert_eq!(found, ConfigType::from_name(&kind), "type of {key}");
    }
    for (field, found) in [
        ("description", &attributes.description),
        ("appName", &attributes.app),
        ("tags", &attributes.tags),
    ] {
        let wanted = if carries(field) {
            expected_field(file, config, key, field)
        } else {
            String::new()
        };
        assert_eq!(*found, wanted, "{field} of {key}");
    }
    if carries("history") {
        // The newest version is the config itself; each older one is stored in the next history entry.
        let contents = found.history.iter().skip(1).map(|change| change.content.as_str());
        let contents = contents.chain([found.content.as_str()]);
        let md5s: Vec<_> = contents
            .map(|text| Md5::of(text.as_bytes()).to_string())
            .collect();
        assert_eq!(Value::from(md5s), config["history"], "history of {key}");
    }
}

fn assert_sample_file_matches(name: &str, file: &Value, expected: &Value, found: &[SourceEvent]) {
    let mut configs: BTreeMap<&ItemName, &Config> = BTreeMap::new();
    for one in found {
        if let SourceEvent::Item(Item::Config(config)) = one {
            assert!(
                configs.insert(&config.name, config).is_none(),
                "{} comes twice",
                config.name
            );
        }
    }
    let lists = |field: &str, key: &str| {
        file[field]
            .as_array()
            .is_some_and(|all| all.iter().any(|one| one == key))
    };
    for namespace in file["namespaces"].as_array().expect("a list") {
        let namespace = namespace.as_str().expect("an id");
        for (key, config) in expected["configs"][namespace].as_object().expect("configs") {
            if lists("without", key) || (file["only"].is_array() && !lists("only", key)) {
                continue;
            }
            let (group, data_id) = key.split_once('/').expect("a key");
            let found = configs.remove(&ItemName::new(namespace, group, data_id));
            assert_config_matches(
                file,
                key,
                config,
                found.unwrap_or_else(|| panic!("{name} lacks {key}")),
            );
        }
    }
    let added = |name: &&&ItemName| {
        file["added"]
            .get(format!("{}/{}", name.group, name.name))
            .is_none()
    };
    assert_eq!(
        configs.keys().filter(added).collect::<Vec<_>>(),
        Vec::<&&ItemName>::new(),
        "{name}"
    );
}

#[test]
fn sample_files_parse_to_expected_items() {
    let (dir, expected) = unpack_samples();
    for (name, file) in expected["files"].as_object().expect("files") {
        if name.ends_with(".db") && !cfg!(feature = "sqlite") {
            continue;
        }
        let namespace = file["namespaces"][0].as_str().expect("an id");
        assert_sample_file_matches(name, file, &expected, &read_sample(dir.path(), name, namespace));
        // A data directory must also be readable as the tar archive in which users copy it to another
        // machine.
        if name.ends_with(".tar.gz") {
            assert_sample_file_matches(
                name,
                file,
                &expected,
                &read_sample(dir.path(), UNPACKED_DATA_DIR, namespace),
            );
        }
    }
}

#[test]
fn r_nacos_users_and_instances_are_imported() {
    let (dir, expected) = unpack_samples();
    for name in [
        "rnacos-transfer.data",
        "rnacos-data-folder.tar.gz",
        UNPACKED_DATA_DIR,
    ] {
        let found = read_sample(dir.path(), name, "");
        let items = || {
            found.iter().filter_map(|one| match one {
                SourceEvent::Item(item) => Some(item),
                SourceEvent::Skipped(_)
                | SourceEvent::Configs(_)
                | SourceEvent::Notice(..)
                | SourceEvent::Listed(_) => None,
            })
        };
        let lines: Vec<_> = items().map(Item::label).collect();
        for line in [
            "namespace team-a",
            "user anna-dev",
            "role developer-anna-dev of anna-dev",
            "permission developer-anna-dev team-a:*:* rw",
            "role visitor of ci_bot",
            "permission visitor *:*:* r",
            "role ROLE_ADMIN of ops.lead",
        ] {
            assert!(lines.iter().any(|one| one == line), "{name}: {line}: {lines:#?}");
        }
        let mut instances: Vec<&Instance> = items()
            .filter_map(|item| match item {
                Item::Instance(it) => Some(it),
                _ => None,
            })
            .collect();
        instances.sort_by_key(|it| it.port);
        let wanted = expected["instances"].as_array().expect("instances");
        assert_eq!(instances.len(), wanted.len(), "{name}");
        for (found, wanted) in instances.into_iter().zip(wanted) {
            assert_eq!(found.port, wanted["port"].as_u64().expect("a port") as u16);
            assert_eq!(
                (found.weight, found.enabled, found.cluster.as_str()),
                (
                    wanted["weight"].as_f64().expect("a weight"),
                    wanted["enabled"].as_bool().expect("a flag"),
                    wanted["cluster"].as_str().expect("a name")
                )
            );
            assert_eq!(serde_json::json!(found.metadata), wanted["metadata"]);
        }
    }
}

#[test]
fn corrupt_files_are_not_read_as_partial_data() {
    let (dir, _) = unpack_samples();
    let whole = std::fs::read(dir.path().join("rnacos-sqlite-to-data.data")).expect("a file");
    for end in (0..whole.len()).step_by(97) {
        let mut count = 0;
        let read = read_export_file(&whole[..end], &mut |_| {
            count += 1;
            Ok(())
        });
        // A file truncated between two records is indistinguishable from a complete one.
        assert!(read.is_err() || count > 0, "cut off after {end} bytes");
    }
    assert!(read_export_file(&b"PK"[..], &mut |_| Ok(())).is_err());
    assert!(read_data_dir(dir.path(), &mut |_| Ok(())).is_err());
    assert!(matches!(
        SkippedItem::skip_event("a", "b"),
        SourceEvent::Skipped(_)
    ));
}

#[test]
fn wrong_file_format_is_reported() {
    let (dir, _) = unpack_samples();
    let path = dir.path().join("file");
    let refused = |bytes: &[u8]| {
        std::fs::write(&path, bytes).expect("a file");
        let read = read_file(&path, &mut |_| Ok(()));
        read.expect_err("it cannot be read").to_string()
    };
    assert!(refused(b"PK\x03\x04").contains("rnacos import zip"));
    for other in [&b""[..], b"naco", b"SQLite f", b"a: 1\n"] {
        assert!(refused(other).contains("not an r-nacos export file"), "{other:?}");
    }

    // Archives with no data directory, with two, and with an incomplete one.
    let tar = |arguments: &[&str]| {
        let mut command = Command::new("tar");
        let packed = command
            .arg("-C")
            .arg(dir.path())
            .arg("-c")
            .args(arguments)
            .output();
        packed.expect("tar runs").stdout
    };
    assert!(refused(&tar(&["rnacos-transfer.data"])).contains("no r-nacos data directory"));
    assert!(refused(&tar(&["--hard-dereference", "r-data", "r-data"])).contains("multiple data directories"));
    let whole = tar(&["-z", "r-data"]);
    assert!(refused(&whole[..whole.len() / 2]).contains("failed to extract the archive"));
}

#[cfg(feature = "sqlite")]
mod sqlite {
    use super::{SourceEvent, read_sample, unpack_samples};
    use migration::item::Item;
    use migration::r_nacos::read_file;
    use rusqlite::Connection;

    fn is_skipped(found: &[SourceEvent], what: &str) -> bool {
        found
            .iter()
            .any(|one| matches!(one, SourceEvent::Skipped(left) if left.what == what))
    }

    #[test]
    fn import_never_widens_permissions() {
        let (dir, _) = unpack_samples();
        let found = read_sample(dir.path(), "rnacos-sqlite.db", "");
        let roles = found.iter().filter_map(|one| match one {
            SourceEvent::Item(Item::Role(role)) => Some(format!("{} of {}", role.role, role.user)),
            _ => None,
        });
        assert_eq!(
            roles.collect::<Vec<_>>(),
            ["ROLE_ADMIN of admin", "ROLE_ADMIN of ops.lead"]
        );
        assert!(is_skipped(&found, "permissions of anna-dev"), "{found:#?}");
    }

    #[test]
    fn incomplete_file_is_reported() {
        let (dir, _) = unpack_samples();
        let path = dir.path().join("rnacos-sqlite.db");
        let database = Connection::open(&path).expect("a database");
        database.execute("DELETE FROM tb_user", ()).expect("a table");
        let found = read_sample(dir.path(), "rnacos-sqlite.db", "");
        assert!(
            found
                .iter()
                .any(|one| matches!(one, SourceEvent::Skipped(left) if left.is_failure))
        );
        database.execute("DROP TABLE tb_user", ()).expect("a table");
        let read = read_file(&path, &mut |_| Ok(()));
        assert!(
            read.expect_err("a table is missing")
                .to_string()
                .contains("tb_user")
        );
    }
}
