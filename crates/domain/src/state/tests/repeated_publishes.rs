//! Publishes that change nothing, which take the place of no version since feature level 9.

use super::support::{Log, Node, authorship, key};
use super::{page, run_command};
use crate::config::batch::{BatchStep, BatchStepPrecondition};
use crate::config::rollback::{self, RollbackOutcome};
use crate::config::{Authorship, ConfigHistoryRow, Publish, Removal, VersionSelector};
use crate::state::Command;

fn publish(content: &str, version: VersionSelector) -> Publish {
    let authorship = Authorship {
        history_max: 3,
        ..authorship(1)
    };
    Publish {
        version,
        ..Publish::new(key("d"), content.to_owned(), authorship)
    }
}

fn put(content: &str) -> Command {
    Command::ConfigPut(Box::new(publish(content, VersionSelector::Stable)))
}

fn put_gray(content: &str) -> Command {
    Command::ConfigPut(Box::new(publish(content, VersionSelector::tag("t"))))
}

fn run(node: &mut Node, log: &mut Log, commands: impl IntoIterator<Item = Command>) {
    for command in commands {
        assert!(run_command(node, log, command).is_change_applied());
    }
}

fn history(node: &Node) -> Vec<ConfigHistoryRow> {
    node.reader()
        .history(&key("d"), page(1, 100))
        .expect("reads")
        .items
}

/// The operation and the content of each row, newest first.
fn rows(node: &Node) -> String {
    let describe = |row: &ConfigHistoryRow| {
        format!(
            "{}:{}",
            row.operation.as_str(),
            String::from_utf8_lossy(&row.content)
        )
    };
    history(node).iter().map(describe).collect::<Vec<_>>().join(" ")
}

fn rollback_outcome(node: &Node) -> RollbackOutcome {
    rollback::plan(&node.reader().all_versions(&key("d")), &history(node), None).outcome
}

#[test]
fn repetitions_evict_no_version() {
    let (mut node, mut log) = Node::at_level(9);
    run(&mut node, &mut log, ["a", "a", "b", "b", "b", "c", "c"].map(put));
    assert_eq!(rows(&node), "U:c U:b U:a I:a");

    let mut node = node.restart(&log);
    let step = BatchStep::publish(publish("c", VersionSelector::Stable), BatchStepPrecondition::Any);
    run(&mut node, &mut log, [put("c"), Command::ConfigBatch(vec![step])]);
    assert_eq!(rows(&node), "U:c U:b U:a I:a");
    assert_eq!(rollback_outcome(&node), RollbackOutcome::Unchanged);

    run(&mut node, &mut log, [put("d")]);
    assert_eq!(rows(&node), "U:c U:b U:a");
    assert_eq!(rollback_outcome(&node), RollbackOutcome::Restore);
}

#[test]
fn alternating_repetitions_of_stable_and_gray_version_evict_nothing() {
    let (mut node, mut log) = Node::at_level(9);
    run(&mut node, &mut log, [put("a"), put("b")]);
    for _ in 0..5 {
        run(&mut node, &mut log, [put_gray("g"), put("b")]);
    }
    assert_eq!(rows(&node), "U:b I:g U:a I:a");
}

#[test]
fn rollback_of_promotion_that_changed_nothing_reverts_no_older_change() {
    let (mut node, mut log) = Node::at_level(9);
    let stop = Removal {
        key: key("d"),
        gray_name: Some(VersionSelector::tag("t").gray_name().to_owned()),
        authorship: authorship(1),
    };
    run(
        &mut node,
        &mut log,
        [
            put("a"),
            put("b"),
            put_gray("b"),
            put("b"),
            Command::ConfigRemove(stop),
        ],
    );
    assert_eq!(rollback_outcome(&node), RollbackOutcome::Unchanged);
}

#[test]
fn rows_do_not_depend_on_apply_batches() {
    let commands = || ["a", "a", "b", "b", "b", "c", "c"].map(put);
    let (mut one_by_one, mut log) = Node::at_level(9);
    run(&mut one_by_one, &mut log, commands());

    let (mut together, mut log) = Node::at_level(9);
    let entries = commands().map(|command| log.append_command(command));
    let _applied = together.state_mut().apply(&entries).expect("applies");
    assert_eq!(history(&together), history(&one_by_one));
}

#[test]
fn each_repetition_has_a_row_at_level_8() {
    let (mut node, mut log) = Node::at_level(8);
    run(&mut node, &mut log, ["a", "b", "b", "b", "b"].map(put));
    assert_eq!(rows(&node), "U:b U:b U:b");
}
