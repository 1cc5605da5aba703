//! Tests of feature level 5: commands authorized with stale permissions are rejected, and history expires in
//! write order.

use raft::EntryKind;

use super::support::{Log, Node, key, publish_command};
use super::{page, run_command};
use crate::access::{DirectoryEdit, PasswordHash};
use crate::state::{Command, Outcome};

const DAY_MS: i64 = 86_400_000;

fn node_at_feature_level(level: u32) -> (Node, Log) {
    let (mut node, mut log) = Node::with_session();
    let _raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(level));
    (node, log)
}

fn create_user(name: &str) -> Command {
    Command::Access(Box::new(DirectoryEdit::CreateUser {
        user: name.into(),
        password: PasswordHash::from_stored_hash("$2a$10$one"),
    }))
}

fn publish_with_access_revision(log: &mut Log, revision: u64) -> raft::Entry {
    log.session.counter += 1;
    let payload = publish_command("a", "text", 1).encode_with_access_revision(
        None,
        Some(revision),
        log.session,
        log.low_watermark,
    );
    log.append_entry(EntryKind::Command, payload)
}

#[test]
fn stale_access_revision_is_rejected() {
    let (mut node, mut log) = node_at_feature_level(5);
    let before = node.reader().access_revision();
    // Use one batch, so that the user change is not yet visible to readers.
    let entries = [
        log.append_command(create_user("ann")),
        publish_with_access_revision(&mut log, before),
    ];
    let done = node.state_mut().apply(&entries).expect("applies");
    assert_eq!(done.applied[1].outcome, Outcome::AccessOutdated);
    assert!(node.reader().get(&key("a")).is_none());

    let mut node = node.restart(&log);
    let after = node.reader().access_revision();
    assert!(after > before);
    let done = node
        .state_mut()
        .apply(&[publish_with_access_revision(&mut log, after)])
        .expect("applies");
    assert!(matches!(done.applied[0].outcome, Outcome::ConfigInserted(_)));
}

#[test]
fn access_revision_is_not_stored_below_level_5() {
    let (mut node, mut log) = node_at_feature_level(4);
    let _created = run_command(&mut node, &mut log, create_user("ann"));
    assert_eq!(node.reader().access_revision(), 0);
}

#[test]
fn retention_keeps_later_row_with_old_timestamp() {
    let (mut node, mut log) = node_at_feature_level(5);
    for (name, day) in [("expired", 10), ("recent", 400), ("wrong-clock", 5)] {
        let _published = run_command(&mut node, &mut log, publish_command(name, "text", day * DAY_MS));
    }
    let before_ms = 370 * DAY_MS;
    let trim = Command::TrimHistory {
        before_ms,
        rows_max: 100,
        retained: node
            .reader()
            .first_unexpired_history_row(before_ms)
            .expect("reads"),
    };
    assert_eq!(
        run_command(&mut node, &mut log, trim),
        Outcome::HistoryTrimmed { rows: 1, more: false }
    );
    let rows = ["expired", "recent", "wrong-clock"].map(|name| {
        node.reader()
            .history(&key(name), page(1, 10))
            .expect("reads")
            .total
    });
    assert_eq!(rows, [0, 1, 1]);
}
