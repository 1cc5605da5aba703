//! Tests of operation IDs across the log, the tables and restarts.

use raft::EntryKind;

use super::support::{Log, Node, key, members, publish_command, session};
use crate::model::OperationId;
use crate::state::{Command, Outcome};

fn apply(node: &mut Node, entry: raft::Entry) -> Outcome {
    let done = node.state_mut().apply(&[entry]).expect("applies");
    done.applied[0].outcome
}

fn content(node: &Node) -> Vec<u8> {
    node.reader()
        .get(&key("d"))
        .map(|entry| entry.content.to_vec())
        .unwrap_or_default()
}

fn operation_entry(log: &mut Log, node: u64, boot: u64, counter: u64, command: Command) -> raft::Entry {
    log.command_with_operation_id(
        command,
        OperationId {
            counter,
            ..session(node, boot)
        },
        1,
    )
}

#[test]
fn repeated_operation_returns_outcome_without_reapplying() {
    let (mut node, mut log) = Node::with_session();
    let first = apply(
        &mut node,
        operation_entry(&mut log, 1, 1, 2, publish_command("d", "one", 1)),
    );
    let second = apply(
        &mut node,
        operation_entry(&mut log, 1, 1, 3, publish_command("d", "two", 2)),
    );
    assert!(matches!(second, Outcome::ConfigUpdated(_)));
    assert_eq!(
        apply(
            &mut node,
            operation_entry(&mut log, 1, 1, 2, publish_command("d", "one", 1))
        ),
        first
    );
    assert_eq!(content(&node), b"two");
    // The operation is still deduplicated after a restart.
    let mut node = node.restart(&log);
    assert_eq!(
        apply(
            &mut node,
            operation_entry(&mut log, 1, 1, 2, publish_command("d", "one", 1))
        ),
        first
    );
    assert_eq!(
        apply(
            &mut node,
            operation_entry(&mut log, 1, 1, 3, publish_command("d", "two", 2))
        ),
        second
    );
    assert_eq!(content(&node), b"two");
}

#[test]
fn restarted_node_is_not_deduplicated_against_previous_run() {
    let (mut node, mut log) = Node::with_session();
    let before = apply(
        &mut node,
        operation_entry(&mut log, 1, 1, 2, publish_command("d", "one", 1)),
    );
    assert!(matches!(before, Outcome::ConfigInserted(_)));
    let mut node = node.restart(&log);
    // Operations of a deduplication session that is not open are not applied.
    assert_eq!(
        apply(
            &mut node,
            operation_entry(&mut log, 1, 2, 2, publish_command("d", "early", 2))
        ),
        Outcome::Unknown
    );
    assert_eq!(
        apply(
            &mut node,
            operation_entry(&mut log, 1, 2, 1, Command::OpenSession)
        ),
        Outcome::SessionOpened
    );
    let after = apply(
        &mut node,
        operation_entry(&mut log, 1, 2, 2, publish_command("d", "two", 3)),
    );
    assert!(matches!(after, Outcome::ConfigUpdated(_)), "{after:?}");
    assert_eq!(content(&node), b"two");
}

#[test]
fn late_operations_of_closed_session_are_never_applied() {
    let (mut node, mut log) = Node::with_session();
    apply_and_assert_known_outcome(
        &mut node,
        operation_entry(&mut log, 1, 2, 1, Command::OpenSession),
    );
    apply_and_assert_known_outcome(
        &mut node,
        operation_entry(&mut log, 1, 2, 2, publish_command("d", "new", 2)),
    );
    assert_eq!(
        apply(
            &mut node,
            operation_entry(&mut log, 1, 1, 2, publish_command("d", "late", 1))
        ),
        Outcome::Unknown
    );
    // A late or repeated `OpenSession` changes nothing: the old session stays closed, the new one open.
    assert_eq!(
        apply(
            &mut node,
            operation_entry(&mut log, 1, 1, 1, Command::OpenSession)
        ),
        Outcome::Unknown
    );
    assert_eq!(
        apply(
            &mut node,
            operation_entry(&mut log, 1, 1, 3, publish_command("d", "late", 1))
        ),
        Outcome::Unknown
    );
    assert_eq!(
        apply(
            &mut node,
            operation_entry(&mut log, 1, 2, 1, Command::OpenSession)
        ),
        Outcome::SessionOpened
    );
    assert_eq!(content(&node), b"new");
    apply_and_assert_known_outcome(
        &mut node,
        operation_entry(&mut log, 1, 2, 3, publish_command("d", "newer", 3)),
    );
    assert_eq!(content(&node), b"newer");
}

fn apply_and_assert_known_outcome(node: &mut Node, entry: raft::Entry) {
    let outcome = apply(node, entry);
    assert_ne!(outcome, Outcome::Unknown);
}

#[test]
fn reordered_operations_are_each_applied_once() {
    let (mut node, mut log) = Node::with_session();
    for counter in [5, 3, 4, 2] {
        let data_id = format!("d{counter}");
        let outcome = apply(
            &mut node,
            operation_entry(&mut log, 1, 1, counter, publish_command(&data_id, "x", 1)),
        );
        assert!(
            matches!(outcome, Outcome::ConfigInserted(_)),
            "{counter}: {outcome:?}"
        );
    }
    for counter in [2, 3, 4, 5] {
        let data_id = format!("d{counter}");
        let outcome = apply(
            &mut node,
            operation_entry(&mut log, 1, 1, counter, publish_command(&data_id, "y", 2)),
        );
        assert!(
            matches!(outcome, Outcome::ConfigInserted(_)),
            "the outcome of the first time: {outcome:?}"
        );
        assert_eq!(
            &node.reader().get(&super::key(&data_id)).expect("there").content[..],
            b"x"
        );
    }
}

#[test]
fn operation_below_watermark_is_skipped_with_unknown_outcome() {
    let (mut node, mut log) = Node::with_session();
    apply_and_assert_known_outcome(
        &mut node,
        operation_entry(&mut log, 1, 1, 2, publish_command("d", "one", 1)),
    );
    let operation = OperationId {
        counter: 9,
        ..session(1, 1)
    };
    let entry = log.command_with_operation_id(publish_command("d", "two", 2), operation, 9);
    apply_and_assert_known_outcome(&mut node, entry);
    // Counter 5 was never seen, but according to the proposer's watermark it has completed.
    for counter in [2, 5, 8] {
        assert_eq!(
            apply(
                &mut node,
                operation_entry(&mut log, 1, 1, counter, publish_command("d", "late", 3))
            ),
            Outcome::Unknown
        );
    }
    let mut node = node.restart(&log);
    assert_eq!(
        apply(
            &mut node,
            operation_entry(&mut log, 1, 1, 8, publish_command("d", "late", 3))
        ),
        Outcome::Unknown
    );
    assert_eq!(content(&node), b"two");
}

#[test]
fn member_removal_closes_session_permanently() {
    let (mut node, mut log) = Node::with_session();
    let configure =
        |log: &mut Log, ids: &[u64]| log.append_entry(EntryKind::Configuration, members(ids).encode());
    let entries = [
        configure(&mut log, &[1, 2]),
        operation_entry(&mut log, 2, 1, 1, Command::OpenSession),
        operation_entry(&mut log, 2, 1, 2, publish_command("d", "mine", 1)),
        configure(&mut log, &[1]),
        operation_entry(&mut log, 2, 1, 3, publish_command("d", "late", 2)),
        operation_entry(&mut log, 2, 2, 1, Command::OpenSession),
        operation_entry(&mut log, 2, 2, 2, publish_command("d", "removed", 3)),
    ];
    let done = node.state_mut().apply(&entries).expect("applies");
    let outcomes: Vec<_> = done.applied.iter().map(|applied| applied.outcome).collect();
    assert_eq!(outcomes[0], Outcome::SessionOpened);
    assert_eq!(outcomes[2..], [Outcome::Unknown; 3]);
    assert_eq!(content(&node), b"mine");
    // After the node was added again, it opens a deduplication session with a higher start counter (`boot`).
    // The closed session stays closed.
    let mut node = node.restart(&log);
    let entries = [
        configure(&mut log, &[1, 2]),
        operation_entry(&mut log, 2, 1, 1, Command::OpenSession),
        operation_entry(&mut log, 2, 1, 4, publish_command("d", "late", 4)),
        operation_entry(&mut log, 2, 2, 1, Command::OpenSession),
        operation_entry(&mut log, 2, 2, 2, publish_command("d", "back", 5)),
    ];
    let done = node.state_mut().apply(&entries).expect("applies");
    let outcomes: Vec<_> = done.applied.iter().map(|applied| applied.outcome).collect();
    assert_eq!(outcomes[..2], [Outcome::Unknown; 2]);
    assert_eq!(outcomes[2], Outcome::SessionOpened);
    assert_eq!(content(&node), b"back");
}
