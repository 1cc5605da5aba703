//! Which missing configs count as deleted.

use super::run_command;
use super::support::{Node, authorship, key, publish_command};
use crate::config::{Publish, Removal, VersionSelector};
use crate::state::Command;

fn put_gray(data_id: &str, version: VersionSelector) -> Command {
    Command::ConfigPut(Box::new(Publish {
        version,
        ..Publish::new(key(data_id), "gray", authorship(1))
    }))
}

fn remove(data_id: &str, gray_name: Option<&str>) -> Command {
    Command::ConfigRemove(Removal {
        key: key(data_id),
        gray_name: gray_name.map(str::to_owned),
        authorship: authorship(1),
    })
}

#[test]
fn deletions_survive_restart_and_expire_with_history() {
    let beta = VersionSelector::beta;
    let commands = [
        publish_command("deleted", "1", 1),
        remove("deleted", None),
        remove("never published", None),
        publish_command("recreated", "1", 1),
        remove("recreated", None),
        publish_command("recreated", "1", 1),
        put_gray("only gray", beta("10.0.0.1")),
        put_gray("only gray", beta("10.0.0.1")),
        put_gray("stopped", beta("10.0.0.1")),
        put_gray("stopped", VersionSelector::tag("t")),
        remove("stopped", Some("beta")),
        put_gray("narrowed", beta("10.0.0.1,10.0.0.2")),
        put_gray("narrowed", beta("10.0.0.1")),
    ];
    let deleted = |node: &Node| {
        let names = [
            "deleted",
            "never published",
            "recreated",
            "only gray",
            "stopped",
            "narrowed",
        ];
        Vec::from_iter(
            names
                .into_iter()
                .filter(|name| node.reader().has_deleted(&key(name))),
        )
    };
    let (mut node, mut log) = Node::at_level(9);
    for command in commands {
        let _outcome = run_command(&mut node, &mut log, command);
    }
    assert_eq!(deleted(&node), ["deleted", "stopped", "narrowed"]);

    // After the sync, the restart loads the tables instead of replaying the log.
    node.state().sync().expect("syncs");
    let mut node = node.restart(&log);
    assert_eq!(deleted(&node), ["deleted", "stopped", "narrowed"]);

    let trim = Command::TrimHistory {
        before_ms: 86_400_000,
        rows_max: 100,
        retained: None,
    };
    let _trimmed = run_command(&mut node, &mut log, trim);
    assert!(deleted(&node).is_empty());
}
