//! Config attributes are preserved by the commands that copy configs.

use std::fs;
use std::path::Path;

use serde_json::Value;

use super::run::{run, started};
use support::process::Node;

/// A client-encrypted config with a value for each attribute.
const ENCRYPTED: &str = "dataId=cipher-aes-db&group=g&type=yaml&appName=shop&config_tags=a,b&desc=it%27s:+about&use=u&effect=e&\
                         schema=%7B%7D";

fn publish(node: &Node, namespace: &str, content: &str, key: &str) {
    let target = format!(
        "/nacos/v1/cs/configs?{ENCRYPTED}&tenant={namespace}&content={content}&encryptedDataKey={key}"
    );
    assert_eq!(node.ask("POST", &target).body, "true");
}

/// Returns the config with all attributes that the CLI shows.
fn config_with_attributes(folder: &Path, namespace: &str) -> Value {
    let told = run(
        folder,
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
    serde_json::from_str(&told).expect("JSON")
}

#[test]
fn every_copy_preserves_attributes() {
    let (folder, node) = started();
    let folder = folder.path();
    for namespace in ["from", "to", "other"] {
        run(folder, &["namespace", "add", namespace]);
    }
    publish(&node, "from", "AAAA", "KEY1");
    let original = config_with_attributes(folder, "from");
    let fields = original.as_object().expect("an object");
    assert!(
        fields
            .values()
            .all(|value| value.as_str().is_some_and(|text| !text.is_empty())),
        "{original}"
    );

    run(folder, &["config", "promote", "from", "to", "--yes"]);
    assert_eq!(config_with_attributes(folder, "to"), original, "promote");

    run(folder, &["config", "pull", "tree", "-n", "from"]);
    run(folder, &["config", "push", "tree", "-n", "other", "--yes"]);
    assert_eq!(config_with_attributes(folder, "other"), original, "pull and push");

    run(folder, &["backup", "saved"]);
    run(
        folder,
        &["config", "rm", "cipher-aes-db", "-g", "g", "-n", "from"],
    );
    run(folder, &["restore", "saved", "--configs-of", "from", "--yes"]);
    assert_eq!(config_with_attributes(folder, "from"), original, "restore");

    // The encrypted data key changes with the content, and is restored with it.
    publish(&node, "from", "BBBB", "KEY2");
    let history = run(
        folder,
        &["config", "history", "cipher-aes-db", "-g", "g", "-n", "from"],
    );
    let first = history
        .lines()
        .find(|line| line.contains("insert"))
        .expect("a version");
    let first = first.split(' ').next().expect("a number");
    run(
        folder,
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
    assert_eq!(config_with_attributes(folder, "from"), original, "rollback");
    node.stop();
}

#[test]
fn attributes_come_from_metadata_file_or_stay_unchanged() {
    let (folder, node) = started();
    let folder = folder.path();
    for namespace in ["from", "new"] {
        run(folder, &["namespace", "add", namespace]);
    }
    publish(&node, "from", "AAAA", "KEY1");
    fs::write(folder.join("text"), "a: 1\n").expect("a file");
    run(folder, &["config", "put", "plain.yaml", "text", "-n", "from"]);
    let push = |namespace: &str| run(folder, &["config", "push", "tree", "-n", namespace, "--yes"]);
    run(folder, &["config", "pull", "tree", "-n", "from"]);
    let list = folder.join("tree/.metadata.yml");
    let text = fs::read_to_string(&list).expect("a list");
    assert!(!text.contains("plain.yaml"), "it has only a text: {text}");
    assert!(
        run(folder, &["config", "pull", "tree", "-n", "from"]).contains("0 written, 0 deleted, 2 unchanged")
    );
    assert!(push("from").contains("0 changed, 0 deleted, 2 unchanged"));

    // Edits of the metadata file are pushed, and attribute changes on the server are pulled.
    fs::write(&list, text.replace("it''s: about", "Prices")).expect("a file");
    assert!(push("from").contains("~ g/cipher-aes-db (description)"));
    publish(&node, "from", "AAAA", "KEY1");
    let told = run(folder, &["config", "pull", "tree", "-n", "from"]);
    assert!(told.contains("~ g/cipher-aes-db (description)"), "{told}");
    assert_eq!(fs::read_to_string(&list).expect("a list"), text);

    // Without the metadata file, the key is unknown. The server keeps its existing key, and a new config gets none.
    fs::remove_file(&list).expect("it is there");
    let before = config_with_attributes(folder, "from");
    assert!(push("from").contains("0 changed, 0 deleted, 2 unchanged"));
    assert_eq!(config_with_attributes(folder, "from"), before);
    assert!(
        push("new").contains(
            "+ g/cipher-aes-db (the Data ID indicates client-side encryption, but the key is unknown"
        )
    );

    // A metadata file in the style that Nacos and users write.
    fs::write(&list, "\u{feff}metadata:\r\n- dataId: plain.yaml\r\n  group: DEFAULT_GROUP\r\n  desc: Prices\r\n  type: yml\r\n")
        .expect("a file");
    assert!(push("from").contains("~ DEFAULT_GROUP/plain.yaml (description)"));
    fs::write(&list, "metadata: [").expect("a file");
    let told = super::run::refused(folder, &["config", "push", "tree", "-n", "from", "--yes"]);
    assert!(
        told.contains("nothing was changed: tree: .metadata.yml:"),
        "{told}"
    );
    node.stop();
}
