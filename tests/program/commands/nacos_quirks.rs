//! Import and export against the quirks of Java Nacos: it decrypts configs, hides namespaces, and gives operator
//! overrides precedence.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::migration::{items_with_outcome, report};
use super::nacos::configs::Stored;
use super::nacos::mock::{Kind, Mock};
use super::nacos::services::Stored as Registered;
use super::run::{run, started, try_run};

const SECRET: &str = "cipher-aes-db.properties";

fn public(kind: Kind) -> &'static str {
    if kind == Kind::Nacos3 { "public" } else { "" }
}

fn stored(content: &str) -> Stored {
    Stored {
        content: content.to_owned(),
        kind: "text".to_owned(),
        ..Stored::default()
    }
}

fn instance(namespace: &str, service: &str, ip: &str) -> Registered {
    Registered {
        service: (namespace.to_owned(), format!("g@@{service}")),
        cluster: "DEFAULT".to_owned(),
        address: (ip.to_owned(), "80".to_owned()),
        weight: 1.0,
        is_enabled: true,
        metadata: json!({}),
    }
}

/// A mock Nacos with an encryption plugin and one encrypted config, whose plaintext is `secret`. The mock has no gRPC
/// port.
fn mock_with_encryption(kind: Kind) -> Mock {
    let mock = Mock::start(kind);
    mock.state().has_plugin = true;
    let config = Stored {
        encrypted_data_key: "KEY".to_owned(),
        ..stored("terces")
    };
    mock.state().configs.put(public(kind), "g", SECRET, config);
    mock
}

/// The names listed under a notice; `None` if the report does not have that notice.
fn notice<'a>(report: &'a Value, topic: &str) -> Option<&'a Value> {
    let mut all = report["notices"].as_array().expect("notices").iter();
    all.find(|notice| notice["topic"] == topic)
        .map(|notice| &notice["names"])
}

/// Exit code and output of a command.
fn code_and_output(folder: &Path, arguments: &[&str]) -> (Option<i32>, String) {
    let output = try_run(folder, arguments);
    let text = String::from_utf8([output.stdout, output.stderr].concat());
    (output.status.code(), text.expect("text"))
}

#[test]
fn encrypted_config_is_stored_as_plaintext_only_on_request() {
    let (folder, node) = started();
    let folder = folder.path();
    let here = || code_and_output(folder, &["config", "get", SECRET, "-g", "g"]);
    let names = json!([format!("public/g/{SECRET}")]);

    // Nacos 2 returns the ciphertext only on its gRPC port, which is unreachable through a proxy. The mock also acts as
    // the proxy.
    let old = mock_with_encryption(Kind::Nacos24);
    let import = ["import", "nacos", &old.url, "--remote-proxy", &old.url];
    let (code, text) = code_and_output(folder, &import);
    assert!(
        text.contains(&format!(
            "- config public/g/{SECRET}: Nacos returns this config only in decrypted form"
        )),
        "{text}"
    );
    assert_eq!((code, here().0), (Some(1), Some(1)), "{text}");
    let done = report(folder, &[&import[..], &["--decrypt"]].concat());
    assert_eq!(notice(&done, "decrypted"), Some(&names));
    assert_eq!(here().1.trim(), "secret");

    let new = mock_with_encryption(Kind::Nacos3);
    let done = report(folder, &["import", "nacos", &new.url, "--policy", "overwrite"]);
    assert_eq!(notice(&done, "staysEncrypted"), Some(&names));
    assert_eq!(here().1.trim(), "terces");

    // Export back to Nacos, twice, because Nacos returns different content than it stores.
    for kind in [Kind::Nacos24, Kind::Nacos3] {
        let empty = Mock::start(kind);
        empty.state().has_plugin = true;
        for outcome in ["created", "equal"] {
            let done = report(folder, &["export", "nacos", &empty.url, "--policy", "overwrite"]);
            assert!(
                items_with_outcome(&done, outcome).contains(&&*format!("config public/g/{SECRET}")),
                "{done:#}"
            );
            assert_eq!(done["differing"], json!([]), "{kind:?}");
        }
        let there = empty.state().configs.get(public(kind), "g", SECRET);
        assert_eq!(there, new.state().configs.get("public", "g", SECRET));
    }

    // A Nacos zip export has the plaintext and no key.
    fs::write(folder.join("plain"), "secret").expect("a file");
    run(folder, &["config", "put", "cipher-aes-plain", "plain", "-g", "g"]);
    run(folder, &["export", "zip", "all.zip"]);
    let import = ["import", "zip", "all.zip", "-n", "zip"];
    let done = report(folder, &import);
    assert_eq!(
        notice(&done, "leftEncrypted"),
        Some(&json!(["zip/g/cipher-aes-plain"]))
    );
    assert_eq!(
        items_with_outcome(&done, "created"),
        [&format!("config zip/g/{SECRET}"), "namespace zip"]
    );
    let done = report(folder, &[&import[..], &["--decrypt"]].concat());
    assert_eq!(
        items_with_outcome(&done, "created"),
        ["config zip/g/cipher-aes-plain"]
    );
    node.stop();
}

#[test]
fn implicit_namespaces_are_imported_and_exported() {
    for kind in [Kind::Nacos3, Kind::Nacos24] {
        let (folder, node) = started();
        let folder = folder.path();
        let old = Mock::start(kind);
        old.state().configs.put("staging", "g", "a", stored("1"));
        old.state()
            .services
            .instances
            .push(instance("edge", "Outer$Api", "10.0.0.1"));
        let listed = run(
            folder,
            &["service", "ls", "Outer$Api", "-n", "edge", "--url", &old.url],
        );
        assert!(listed.contains("Outer$Api"), "{listed}");

        let text = run(folder, &["import", "nacos", &old.url, "--dry-run"]);
        let (_, end) = text.split_once("Before you migrate:").expect("notices");
        for part in [
            "RNACOS_NAMING_HEALTH_CHECKS",
            "edge/g/Outer$Api",
            "edge, staging",
            "import mysql",
        ] {
            assert!(end.contains(part), "{part}: {text}");
        }
        let one = report(folder, &["import", "nacos", &old.url, "-n", "staging"]);
        assert_eq!(
            items_with_outcome(&one, "created"),
            ["config staging/g/a", "namespace staging"]
        );
        let rest = report(folder, &["import", "nacos", &old.url]);
        assert_eq!(
            items_with_outcome(&rest, "created"),
            ["instance 10.0.0.1:80 of edge/g/Outer$Api", "namespace edge"]
        );

        node.ask(
            "POST",
            "/nacos/v1/cs/configs?tenant=later&dataId=b&group=g&content=2",
        );
        node.ask(
            "POST",
            "/nacos/v1/ns/instance?namespaceId=other&serviceName=db&ip=10.0.0.2&port=1&ephemeral=false",
        );
        let done = report(folder, &["export", "nacos", &old.url]);
        let created = items_with_outcome(&done, "created");
        for item in [
            "config later/g/b",
            "instance 10.0.0.2:1 of other/DEFAULT_GROUP/db",
        ] {
            assert!(created.contains(&item), "{item}: {done:#}");
        }
        node.stop();
    }
}

#[test]
fn exported_instance_replaces_remote_operator_override() {
    let (folder, node) = started();
    let folder = folder.path();
    let old = Mock::start(Kind::Nacos24);
    for ip in ["10.0.0.1", "10.0.0.2"] {
        old.state().services.instances.push(instance("public", "db", ip));
    }
    let set = |is_enabled| [("10.0.0.1".to_owned(), (5.0, is_enabled))].into();
    old.state().services.overrides = set(true);
    run(folder, &["import", "nacos", &old.url]);
    for ip in ["10.0.0.1", "10.0.0.2"] {
        let place = format!("groupName=g&serviceName=db&ip={ip}&port=80&ephemeral=false");
        let changed = node.ask(
            "PUT",
            &format!("/nacos/v1/ns/instance?{place}&weight=5&enabled=false"),
        );
        assert_eq!(changed.body, "ok");
    }
    let export = ["export", "nacos", &old.url, "--policy", "overwrite"];
    assert_eq!(items_with_outcome(&report(folder, &export), "changed").len(), 2);
    // The second instance gets no override, because an override would mask its later registrations.
    assert_eq!(old.state().services.overrides, set(false));
    assert_eq!(report(folder, &export)["counts"]["changed"], 0);
    node.stop();
}

#[test]
fn one_sided_deletion_is_reported_and_not_resurrected() {
    for kind in [Kind::Nacos3, Kind::Nacos24] {
        let (folder, node) = started();
        let folder = folder.path();
        let old = Mock::start(kind);
        let beta = |name: &str| {
            (
                (public(kind).to_owned(), "g".to_owned(), name.to_owned()),
                String::new(),
            )
        };
        for name in ["deleted", "stopped-here", "stopped-there"] {
            old.state().configs.put(public(kind), "g", name, stored("1"));
        }
        for name in ["stopped-here", "stopped-there"] {
            old.state()
                .variants
                .insert(beta(name), ("10.0.0.1".to_owned(), stored("2")));
        }
        run(folder, &["import", "nacos", &old.url]);
        old.state().variants.remove(&beta("stopped-there"));
        old.state()
            .configs
            .put(public(kind), "g", "new-there", stored("1"));
        node.ask("DELETE", "/nacos/v1/cs/configs?dataId=deleted&group=g");
        node.ask(
            "DELETE",
            "/nacos/v1/cs/configs?dataId=stopped-here&group=g&beta=true",
        );

        let export = ["export", "nacos", &old.url, "--policy", "overwrite"];
        let text = run(folder, &export);
        for line in [
            "? config public/g/deleted: deleted in the source",
            "? config public/g/new-there: exists only in the target",
            "? gray version beta of public/g/stopped-here: deleted in the source",
            "! gray version beta of public/g/stopped-there: this gray release was imported",
        ] {
            assert!(text.contains(line), "{line}: {text}");
        }
        run(folder, &[&export[..], &["--prune", "--dry-run"]].concat());
        assert_eq!(old.state().configs.all.len(), 4, "a dry run deletes");
        run(folder, &[&export[..], &["--prune"]].concat());
        let names: Vec<_> = old.state().configs.all.keys().map(|key| key.2.clone()).collect();
        assert_eq!(names, ["new-there", "stopped-here", "stopped-there"]);
        assert!(old.state().variants.is_empty());

        node.ask("POST", "/nacos/v1/cs/configs?dataId=new-here&group=g&content=1");
        let import = ["import", "nacos", &old.url];
        let stopped = ["config public/g/stopped-there"];
        let done = report(folder, &import);
        assert_eq!(items_with_outcome(&done, "kept"), stopped);
        assert_eq!(done["onlyInTarget"][0]["what"], "config public/g/new-here");
        let done = report(folder, &[&import[..], &["--policy", "overwrite"]].concat());
        assert_eq!(items_with_outcome(&done, "changed"), stopped);
        assert_eq!(report(folder, &import)["counts"]["kept"], 0);
        node.stop();
    }
}

#[test]
fn export_to_nacos_2_2_reports_unsupported_items_and_is_repeatable() {
    let (folder, node) = started();
    let folder = folder.path();
    let old = Mock::start(Kind::Nacos22);
    old.state()
        .others
        .namespaces
        .insert("dev".to_owned(), "Before".to_owned());
    node.ask(
        "POST",
        "/nacos/v1/cs/configs?dataId=a&group=g&content=a%3D1&type=toml",
    );
    run(folder, &["namespace", "add", "dev"]);
    run(folder, &["user", "add", "anna"]);
    run(folder, &["role", "add", "shop", "anna"]);
    run(folder, &["permission", "grant", "shop", "public:*:*", "r"]);
    old.state()
        .others
        .users
        .insert("anna".to_owned(), "hash".to_owned());

    let export = ["export", "nacos", &old.url, "--policy", "overwrite"];
    let (_, text) = code_and_output(folder, &export);
    for line in [
        "~ namespace dev",
        "+ config public/g/a: without type",
        // Nacos 2.2 authorizes gRPC naming requests against the second resource.
        "+ permission shop public:*:* r: as :*:* and public:*:*",
    ] {
        assert!(text.contains(line), "{line}: {text}");
    }
    let again = report(folder, &export);
    assert_eq!(
        [&again["counts"]["created"], &again["counts"]["changed"]],
        [0, 0],
        "{again:#}"
    );
    node.stop();
}

#[cfg(not(feature = "mysql"))]
#[test]
fn build_without_mysql_explains_how_to_get_it() {
    let folder = tempfile::TempDir::new().expect("a folder");
    fs::write(folder.path().join("env"), "").expect("a file");
    let (code, text) = code_and_output(folder.path(), &["import", "mysql", "mysql://127.0.0.1/nacos"]);
    assert!(code != Some(0) && text.contains("--features mysql"), "{text}");
}
