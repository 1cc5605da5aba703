//! History: which rows exist, and when they are removed.

use std::ops::ControlFlow;

use bytes::Bytes;

use super::support::{Log, Node, authorship, key, publish_command};
use super::{page, run_command};
use crate::config::{Authorship, HistoryId, ImportedChange, Operation, Publish, Removal, VersionSelector};
use crate::model::Attributes;
use crate::state::{Command, Outcome};

const DAY_MS: i64 = 86_400_000;

fn put_with_history_limit(content: &str, now_ms: i64, history_max: u32) -> Command {
    let authorship = Authorship {
        history_max,
        message: format!("to {content}"),
        ..authorship(now_ms)
    };
    Command::ConfigPut(Box::new(Publish::new(key("d"), content.to_owned(), authorship)))
}

/// Operation, content and message of every row, newest first.
fn history(node: &Node) -> Vec<(Operation, String, String)> {
    let rows = node.reader().history(&key("d"), page(1, 1_000)).expect("reads");
    assert_eq!(rows.total, rows.items.len());
    assert!(rows.items.is_sorted_by(|newer, older| newer.id > older.id));
    let text = |content: &[u8]| String::from_utf8_lossy(content).into_owned();
    rows.items
        .iter()
        .map(|row| (row.operation, text(&row.content), row.message.to_string()))
        .collect()
}

fn history_contents(node: &Node) -> Vec<String> {
    history(node).into_iter().map(|(_, content, _)| content).collect()
}

fn trim_history(node: &mut Node, log: &mut Log, before_ms: i64, rows_max: u32) -> Outcome {
    run_command(
        node,
        log,
        Command::TrimHistory {
            before_ms,
            rows_max,
            retained: None,
        },
    )
}

#[test]
fn lists_have_no_contents_and_changes_are_visited_newest_first() {
    let (mut node, mut log) = Node::with_session();
    for (data_id, content) in [("d", "1"), ("e", "2"), ("d", "3"), ("e", "4")] {
        let publish = Publish::new(key(data_id), content, authorship(0));
        let _published = run_command(&mut node, &mut log, Command::ConfigPut(Box::new(publish)));
    }

    let listed = node.reader().history_without_contents(&key("d"), page(1, 10));
    let listed = listed.expect("reads").items;
    assert_eq!(listed.len(), 2);
    assert!(listed.iter().all(|row| row.content.is_empty()));

    let mut visited = Vec::new();
    let visit = |row: crate::config::ConfigHistoryRow| {
        assert!(row.content.is_empty());
        visited.push(row.key.data_id().to_owned());
        if visited.len() == 3 {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    };
    node.reader().for_each_latest_change(None, visit).expect("reads");
    assert_eq!(visited, ["e", "d", "e"]);
}

#[test]
fn rows_store_previous_content_and_outlive_config() {
    let (mut node, mut log) = Node::with_session();
    let _inserted = run_command(&mut node, &mut log, put_with_history_limit("one", 1, 100));
    let _updated = run_command(&mut node, &mut log, put_with_history_limit("two", 2, 100));
    let beta = Publish {
        version: VersionSelector::beta("10.0.0.1"),
        ..Publish::new(key("d"), "gray", authorship(3))
    };
    let _gray = run_command(&mut node, &mut log, Command::ConfigPut(Box::new(beta)));
    let removal = Removal {
        key: key("d"),
        gray_name: None,
        authorship: authorship(4),
    };
    let _removed = run_command(&mut node, &mut log, Command::ConfigRemove(removal));
    let expected = [
        (Operation::Delete, "two", ""),
        (Operation::Insert, "gray", ""),
        (Operation::Update, "one", "to two"),
        (Operation::Insert, "one", "to one"),
    ];
    let expected: Vec<_> = expected
        .map(|(op, content, message)| (op, content.into(), message.into()))
        .into();
    assert_eq!(history(&node), expected);
    let node = node.restart(&log);
    assert_eq!(history(&node), expected);
    let rows = node.reader().history(&key("d"), page(2, 3)).expect("reads");
    assert_eq!((rows.total, rows.available, rows.items.len()), (4, 2, 1));
    let gray = node
        .reader()
        .history(&key("d"), page(1, 4))
        .expect("reads")
        .items
        .remove(1);
    assert_eq!(gray.version, VersionSelector::beta("10.0.0.1"));
    assert_eq!(
        node.reader().history_row(&key("d"), gray.id).expect("reads"),
        Some(gray.clone())
    );
    assert_eq!(
        node.reader().history_row(&key("other"), gray.id).expect("reads"),
        None
    );
    assert_eq!(
        node.reader()
            .history_row(&key("d"), HistoryId(gray.id.0 + 1))
            .expect("reads"),
        None
    );
    let newest = node
        .reader()
        .newest_history_row(&key("d"), rows.items[0].config_id)
        .expect("reads");
    assert_eq!(newest.map(|row| row.operation), Some(Operation::Delete));
}

/// The initial content of a config is stored only once, and its history row still returns it after every later change.
#[test]
fn insert_row_resolves_content_without_storing_it() {
    let (mut node, mut log) = Node::with_session();
    let inserted = "inserted ".repeat(100);
    let insert_shows = |node: &Node, content: &str| {
        let rows = history(node);
        // Check the oldest history row; the row that records the creation of the gray version is newer.
        let (operation, shown, _) = rows.last().expect("a row");
        assert_eq!((*operation, shown.as_str()), (Operation::Insert, content));
    };
    let _inserted = run_command(&mut node, &mut log, publish_command("d", &inserted, 1));
    let stored = node.rows();
    let content = inserted.as_bytes();
    let holds = |row: &&Bytes| row.windows(content.len()).any(|window| window == content);
    assert_eq!(stored.values().filter(holds).count(), 1);
    insert_shows(&node, &inserted);
    let beta = Publish {
        version: VersionSelector::beta("10.0.0.1"),
        ..Publish::new(key("d"), "gray", authorship(2))
    };
    let _gray = run_command(&mut node, &mut log, Command::ConfigPut(Box::new(beta)));
    insert_shows(&node, &inserted);
    let _updated = run_command(&mut node, &mut log, put_with_history_limit("two", 3, 100));
    insert_shows(&node, &inserted);
    let removal = Removal {
        key: key("d"),
        gray_name: None,
        authorship: authorship(4),
    };
    let _removed = run_command(&mut node, &mut log, Command::ConfigRemove(removal));
    insert_shows(&node, &inserted);
    let node = node.restart(&log);
    insert_shows(&node, &inserted);
}

#[test]
fn each_config_keeps_its_newest_rows() {
    let (mut node, mut log) = Node::with_session();
    for number in 0..20 {
        let _outcome = run_command(
            &mut node,
            &mut log,
            put_with_history_limit(&number.to_string(), number, 5),
        );
    }
    assert_eq!(history_contents(&node), ["18", "17", "16", "15", "14"]);
    // A lower history limit takes effect with the next publish; a limit of 0 keeps no history rows.
    let _outcome = run_command(&mut node, &mut log, put_with_history_limit("20", 20, 2));
    assert_eq!(history_contents(&node), ["19", "18"]);
    let _outcome = run_command(&mut node, &mut log, put_with_history_limit("21", 21, 0));
    assert_eq!(history_contents(&node), [""; 0]);
    let _outcome = run_command(&mut node, &mut log, put_with_history_limit("22", 22, 100));
    assert_eq!(history_contents(&node), ["21"]);
}

#[test]
fn rows_expire_by_day_in_bounded_steps() {
    let (mut node, mut log) = Node::with_session();
    for day in 0..6 {
        let _outcome = run_command(
            &mut node,
            &mut log,
            put_with_history_limit(&day.to_string(), day * DAY_MS + 5, 100),
        );
        let _outcome = run_command(
            &mut node,
            &mut log,
            publish_command("other", &day.to_string(), day * DAY_MS + 6),
        );
    }
    let cutoff = 3 * DAY_MS + 10;
    assert!(
        node.reader()
            .oldest_history_day_end_ms()
            .expect("reads")
            .is_some_and(|end_ms| end_ms <= cutoff)
    );
    assert_eq!(
        trim_history(&mut node, &mut log, cutoff, 0),
        Outcome::HistoryTrimmed { rows: 0, more: true }
    );
    let mut trimmed = 0;
    loop {
        match trim_history(&mut node, &mut log, cutoff, 2) {
            Outcome::HistoryTrimmed { rows, more } => {
                assert!(rows <= 2);
                trimmed += rows;
                if !more {
                    break;
                }
            }
            other => panic!("{other:?}"),
        }
    }
    // The trim removes days 0 to 2 of both configs. The cutoff is within day 3, whose history rows are kept.
    assert_eq!(trimmed, 6);
    assert_eq!(history_contents(&node), ["4", "3", "2"]);
    assert!(
        node.reader()
            .oldest_history_day_end_ms()
            .expect("reads")
            .is_none_or(|end_ms| end_ms > cutoff)
    );
    let mut node = node.restart(&log);
    assert_eq!(history_contents(&node), ["4", "3", "2"]);
    assert_eq!(
        trim_history(&mut node, &mut log, 9 * DAY_MS, 1_000),
        Outcome::HistoryTrimmed { rows: 6, more: false }
    );
    assert_eq!(history_contents(&node), [""; 0]);
    let rows = node.rows();
    assert!(
        !rows.keys().any(|(table, _)| (8..=10).contains(table)),
        "nothing of a history is left"
    );
    let _outcome = run_command(
        &mut node,
        &mut log,
        put_with_history_limit("new", 10 * DAY_MS, 100),
    );
    assert_eq!(history_contents(&node), ["5"]);
}

#[test]
fn history_trim_includes_entries_from_same_apply_batch() {
    let (mut node, mut log) = Node::with_session();
    let entries = [
        log.append_command(put_with_history_limit("one", 1, 100)),
        log.append_command(put_with_history_limit("two", 2, 100)),
        log.append_command(Command::TrimHistory {
            before_ms: 2 * DAY_MS,
            rows_max: 1_000,
            retained: None,
        }),
        log.append_command(put_with_history_limit("three", 3, 100)),
        log.append_command(Command::TrimHistory {
            before_ms: 2 * DAY_MS,
            rows_max: 1_000,
            retained: None,
        }),
    ];
    let done = node.state_mut().apply(&entries).expect("applies");
    assert_eq!(done.applied.len(), entries.len());
    assert_eq!(
        done.applied[2].outcome,
        Outcome::HistoryTrimmed { rows: 2, more: false }
    );
    assert_eq!(
        done.applied[4].outcome,
        Outcome::HistoryTrimmed { rows: 1, more: false }
    );
    assert_eq!(done.events.len(), 3);
}

#[test]
fn new_config_imports_history_from_another_registry() {
    let earlier = |operation, content: &'static str, at_ms, user: &str| ImportedChange {
        operation,
        content: content.into(),
        attributes: Attributes::default(),
        at_ms,
        user: user.into(),
        ip: "10.0.0.7".into(),
    };
    let import = |content: &str, now_ms| {
        Command::ConfigPut(Box::new(Publish {
            // The source registry is missing a change between these two imported rows.
            imported_history: vec![
                earlier(Operation::Insert, "one", 5, "ann"),
                earlier(Operation::Update, "two", 6, "bob"),
            ],
            ..Publish::new(key("d"), content.to_owned(), authorship(now_ms))
        }))
    };
    let (mut node, mut log) = Node::with_session();
    let _raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(3));
    let _inserted = run_command(&mut node, &mut log, import("three", 40 * DAY_MS));
    let _updated = run_command(&mut node, &mut log, import("four", 41 * DAY_MS));
    let expected = [
        (Operation::Update, "three"),
        (Operation::Insert, "three"),
        (Operation::Update, "two"),
        (Operation::Insert, "one"),
    ];
    let found = |node: &Node| -> Vec<_> {
        let rows = history(node).into_iter();
        rows.map(|(operation, content, _)| (operation, content)).collect()
    };
    assert_eq!(
        found(&node),
        expected.map(|(operation, content)| (operation, content.to_owned()))
    );
    let oldest = node.reader().history(&key("d"), page(4, 1)).expect("reads").items;
    assert_eq!(
        (oldest[0].at_ms, &*oldest[0].user, &*oldest[0].ip),
        (5, "ann", "10.0.0.7")
    );
    // The age of the history rows counts from the import, not from the original changes.
    let _trimmed = trim_history(&mut node, &mut log, 40 * DAY_MS, 100);
    assert_eq!(found(&node).len(), 4);
    let _trimmed = trim_history(&mut node, &mut log, 41 * DAY_MS, 100);
    assert_eq!(found(&node).len(), 1);
}

#[test]
fn history_trim_finds_rows_written_behind_cursor() {
    let (mut node, mut log) = Node::with_session();
    for (name, day) in [("m", 5), ("z", 5), ("a", 5), ("b", 2)] {
        let _outcome = run_command(&mut node, &mut log, publish_command(name, "text", day * DAY_MS));
        let trimmed = trim_history(&mut node, &mut log, 9 * DAY_MS, 1_000);
        assert_eq!(
            trimmed,
            Outcome::HistoryTrimmed { rows: 1, more: false },
            "{name}"
        );
    }
}

#[test]
fn planned_trim_deletes_exactly_the_older_rows_also_within_one_day() {
    let (mut node, mut log) = Node::with_session();
    for (name, at_ms) in [("z", 1), ("a", 2), ("z", 3), ("a", 4), ("z", 5), ("m", 6)] {
        let publish = publish_command(name, &at_ms.to_string(), DAY_MS + at_ms);
        let _outcome = run_command(&mut node, &mut log, publish);
    }

    for (before_ms, selected, total) in [(3, 2, 6), (6, 3, 4), (6, 0, 1)] {
        let plan = node
            .reader()
            .plan_history_trim(DAY_MS + before_ms)
            .expect("reads");
        assert_eq!((plan.selected.entries, plan.total.entries), (selected, total));
        let trimmed = run_command(&mut node, &mut log, plan.command());
        let rows = u32::try_from(selected).expect("few rows");
        assert_eq!(trimmed, Outcome::HistoryTrimmed { rows, more: false });
    }

    let plan = node.reader().plan_history_trim(i64::MAX).expect("reads");
    let _outcome = run_command(&mut node, &mut log, publish_command("m", "later", DAY_MS + 7));
    let trimmed = run_command(&mut node, &mut log, plan.command());
    assert_eq!(trimmed, Outcome::HistoryTrimmed { rows: 1, more: false });
}

#[test]
fn discarded_rows_are_skipped_and_do_not_block_trim() {
    use crate::state::row_codec;
    let (mut node, mut log) = Node::with_session();
    for day in 0..5 {
        let _outcome = run_command(
            &mut node,
            &mut log,
            put_with_history_limit(&day.to_string(), day * DAY_MS, 100),
        );
    }
    let ids: Vec<HistoryId> = node
        .reader()
        .history(&key("d"), page(1, 9))
        .expect("reads")
        .items
        .iter()
        .map(|row| row.id)
        .collect();
    let mut batch = node.state().tables().batch();
    for sequence in [1, 2] {
        batch.delete(row_codec::HISTORY, &row_codec::history_key(&key("d"), sequence));
    }
    let entry = log.append_entry(raft::EntryKind::Noop, Bytes::new());
    batch
        .commit(raft::LogPosition {
            id: entry.id,
            checksum: entry.checksum,
        })
        .expect("committed");
    node.state_mut().reload().expect("loads");

    // The content of the first row was stored in the discarded second row.
    let left = node.reader().history(&key("d"), page(1, 9)).expect("reads").items;
    assert_eq!(
        left.iter().map(|row| &row.content[..]).collect::<Vec<_>>(),
        [b"3", b"2"]
    );
    let is_found = |id: &HistoryId| {
        node.reader()
            .history_row(&key("d"), *id)
            .expect("reads")
            .is_some()
    };
    assert_eq!(
        ids.iter().map(is_found).collect::<Vec<_>>(),
        [true, true, false, false, false]
    );
    assert_eq!(
        trim_history(&mut node, &mut log, 4 * DAY_MS, 1_000),
        Outcome::HistoryTrimmed { rows: 4, more: false }
    );
    assert_eq!(history_contents(&node), ["3"]);
}
