//! Config attributes are preserved by the commands that copy configs.

use std::fs;
use std::path::Path;

use serde_json::Value;

use super::run::{run, start_node_in_temp_dir};
use support::http::build_zip;
use support::process::{Node, write_file};

/// A client-encrypted config with a value for each attribute.
const ENCRYPTED_CONFIG_PARAMS: &str = "dataId=cipher-aes-db&group=g&type=yaml&appName=shop&config_tags=a,b&desc=it%27s:+about&use=u&effect=e&\
                         schema=%7B%7D";

fn publish(node: &Node, namespace: &str, content: &str, key: &str) {
    let target = format!(
        "/nacos/v1/cs/configs?{ENCRYPTED_CONFIG_PARAMS}&tenant={namespace}&content={content}&encryptedDataKey={key}"
    );
    assert_eq!(node.send_request("POST", &target).body, "true");
}

/// Returns the config with all attributes that the CLI shows.
fn config_with_attributes(dir: &Path, namespace: &str) -> Value {
    let reported = run(
        dir,
        &[
            "config",
            "get",
            "cipher-aes-db",
            "-g",
            "g",
            "-n",
            namespace,
            "--json",
        ],
    );
    serde_json::from_str(&reported).expect("JSON")
}

#[test]
fn every_copy_command_preserves_attributes() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    for namespace in ["from", "to", "other"] {
        run(dir, &["namespace", "add", namespace]);
    }
    publish(&node, "from", "AAAA", "KEY1");
    let original = config_with_attributes(dir, "from");
    let fields = original.as_object().expect("an object");
    assert!(
        fields
            .values()
            .all(|value| value.as_str().is_some_and(|text| !text.is_empty())),
        "{original}"
    );

    run(dir, &["config", "promote", "from", "to", "--yes"]);
    assert_eq!(config_with_attributes(dir, "to"), original, "promote");

    run(dir, &["config", "pull", "tree", "-n", "from"]);
    run(dir, &["config", "push", "tree", "-n", "other", "--yes"]);
    assert_eq!(config_with_attributes(dir, "other"), original, "pull and push");

    run(dir, &["backup", "saved"]);
    run(dir, &["config", "rm", "cipher-aes-db", "-g", "g", "-n", "from"]);
    run(dir, &["restore", "saved", "--configs-of", "from", "--yes"]);
    assert_eq!(config_with_attributes(dir, "from"), original, "restore");

    // The encrypted data key changes with the content, and is restored with it.
    publish(&node, "from", "BBBB", "KEY2");
    let history = run(
        dir,
        &["config", "history", "cipher-aes-db", "-g", "g", "-n", "from"],
    );
    let first = history
        .lines()
        .find(|line| line.contains("insert"))
        .expect("a version");
    let first = first.split(' ').next().expect("a number");
    run(
        dir,
        &[
            "config",
            "rollback",
            "cipher-aes-db",
            first,
            "-g",
            "g",
            "-n",
            "from",
        ],
    );
    assert_eq!(config_with_attributes(dir, "from"), original, "rollback");
    node.stop();
}

#[test]
fn attributes_come_from_metadata_file_or_stay_unchanged() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    for namespace in ["from", "new"] {
        run(dir, &["namespace", "add", namespace]);
    }
    publish(&node, "from", "AAAA", "KEY1");
    fs::write(dir.join("text"), "a: 1\n").expect("a file");
    run(dir, &["config", "put", "plain.yaml", "text", "-n", "from"]);
    let push = |namespace: &str| run(dir, &["config", "push", "tree", "-n", namespace, "--yes"]);
    run(dir, &["config", "pull", "tree", "-n", "from"]);
    let list = dir.join("tree/.metadata.yml");
    let text = fs::read_to_string(&list).expect("a list");
    assert!(!text.contains("plain.yaml"), "it has only a text: {text}");
    assert!(
        run(dir, &["config", "pull", "tree", "-n", "from"]).contains("0 written, 0 deleted, 2 unchanged")
    );
    assert!(push("from").contains("0 changed, 0 deleted, 2 unchanged"));

    // Edits of the metadata file are pushed, and attribute changes on the server are pulled.
    fs::write(&list, text.replace("it''s: about", "Prices")).expect("a file");
    assert!(push("from").contains("~ g/cipher-aes-db (description; last changed "));
    publish(&node, "from", "AAAA", "KEY1");
    let reported = run(dir, &["config", "pull", "tree", "-n", "from"]);
    assert!(reported.contains("~ g/cipher-aes-db (description)"), "{reported}");
    assert_eq!(fs::read_to_string(&list).expect("a list"), text);

    // Without the metadata file, the encrypted data key is unknown. The server keeps its existing key, and a
    // new config gets none.
    fs::remove_file(&list).expect("it is there");
    let before = config_with_attributes(dir, "from");
    assert!(push("from").contains("0 changed, 0 deleted, 2 unchanged"));
    assert_eq!(config_with_attributes(dir, "from"), before);
    assert!(
        push("new").contains(
            "+ g/cipher-aes-db (the Data ID indicates client-side encryption, but its encrypted data key is missing"
        )
    );

    // A metadata file formatted as Nacos exports it or as users edit it by hand.
    fs::write(&list, "\u{feff}metadata:\r\n- dataId: plain.yaml\r\n  group: DEFAULT_GROUP\r\n  desc: Prices\r\n  type: yml\r\n")
        .expect("a file");
    assert!(push("from").contains("~ DEFAULT_GROUP/plain.yaml (description; last changed "));
    fs::write(&list, "metadata: [").expect("a file");
    let reported = super::run::run_expecting_failure(dir, &["config", "push", "tree", "-n", "from", "--yes"]);
    assert!(
        reported.contains("nothing was changed: tree: .metadata.yml:"),
        "{reported}"
    );
    node.stop();
}

#[test]
fn commands_remove_only_the_attributes_that_they_name() {
    let (dir, node) = start_node_in_temp_dir();
    let dir = dir.path();
    let publish = |more: &str| {
        let target = format!("/nacos/v1/cs/configs?dataId=a&group=g&{more}");
        assert_eq!(node.send_request("POST", &target).body, "true");
    };
    let add_labels = || publish("content=2&desc=about&config_tags=t&appName=shop");
    let labels = || {
        let config = node
            .send_request("GET", "/nacos/v1/cs/configs?show=all&dataId=a&group=g")
            .json();
        ["desc", "configTags", "appName"].map(|name| config[name].as_str().unwrap_or_default().to_owned())
    };
    publish("content=1");
    run(dir, &["backup", "saved"]);

    for command in [
        "config rollback a -g g",
        "restore saved --configs-of public --yes",
    ] {
        add_labels();
        run(dir, &Vec::from_iter(command.split(' ')));
        assert_eq!(labels(), ["", "", ""], "{command}");
    }

    let manifest = "metadata:\n- dataId: a\n  group: g\n  desc: ''\n  configTags: ''\n";
    let files = [("g/a", &b"2"[..]), (".metadata.yml", manifest.as_bytes())];
    write_file(dir, "a.zip", build_zip(&files));
    for (name, content) in files {
        write_file(dir, &format!("tree/{name}"), content);
    }
    for command in [
        "import zip a.zip -n public --policy overwrite",
        "config push tree -n public --yes --force",
    ] {
        add_labels();
        run(dir, &Vec::from_iter(command.split(' ')));
        assert_eq!(labels(), ["", "", "shop"], "{command}");
    }
    node.stop();
}
