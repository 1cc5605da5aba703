//! Tests of the complete state machine on real tables.

mod audit;
mod audit_subjects;
mod backup;
mod batch;
mod corrupt_history_ranges;
mod dedup;
mod deletions;
mod determinism;
mod digest;
mod feature_level_2;
mod feature_level_3;
mod feature_level_5;
mod feature_level_floor;
mod health_checks_default;
mod history;
mod kinds;
mod limits;
mod logouts;
mod mcp_names;
mod model;
mod naming;
mod prompts_and_skills;
mod proposals;
mod proposals_at_level_4;
mod release_compatibility;
mod repeated_publishes;
pub(super) mod support;
mod workload;

use std::sync::Arc;

use bytes::Bytes;
use raft::EntryKind;

use super::*;
use crate::access::VisibilityFilter;
use crate::config::{
    Client, ConfigId, ConfigVersionMd5s, GrayError, GrayVersions, Pattern, Publish, Query, Removal,
    SelectedVersion, VersionSelector,
};
use crate::model::{ConfigKey, Md5, NamespaceId, PageRequest};
use crate::namespace::{NamespaceError, NamespaceFields};
use support::{Log, Node, authorship, key, publish_command};

fn page(number: usize, size: usize) -> PageRequest {
    PageRequest::new(number, size).expect("a page")
}

/// Applies one command in a separate batch of log entries.
fn run_command(node: &mut Node, log: &mut Log, command: Command) -> Outcome {
    let entry = log.append_command(command);
    let done = node.state_mut().apply(&[entry]).expect("applies");
    assert_eq!(done.applied.len(), 1);
    done.applied[0].outcome
}

#[test]
fn published_config_is_readable_with_all_fields() {
    let (mut node, mut log) = Node::with_session();
    let publish = Publish {
        description: Some("about".into()),
        tags: Some(vec!["t1".into()]),
        app_name: Some("app".into()),
        ..Publish::new(key("d"), "content", authorship(1_000))
    };
    let outcome = run_command(&mut node, &mut log, Command::ConfigPut(Box::new(publish)));
    let id = ConfigId(log.last_index().0 << 12);
    assert_eq!(outcome, Outcome::ConfigInserted(id));
    let reader = node.reader();
    assert_eq!(reader.applied_index(), log.last_index());
    let entry = reader.get(&key("d")).expect("readable");
    assert_eq!(
        (&entry.content[..], entry.md5, entry.id),
        (&b"content"[..], Md5::of(b"content"), id)
    );
    assert_eq!(entry.last_modified.as_str(), "Thu, 01 Jan 1970 00:00:01 GMT");
    let detail = reader
        .config_with_author(&key("d"))
        .expect("reads")
        .expect("is there");
    assert_eq!(detail.entry, *entry);
    assert_eq!(entry.attributes.description.as_deref(), Some("about"));
    assert_eq!(reader.config_by_id(id).as_ref(), Some(&entry));
    let by_tag = Query {
        tags: vec![Pattern::accurate("t1")],
        ..Query::all(NamespaceId::default())
    };
    assert_eq!(
        reader
            .search(&by_tag, &VisibilityFilter::allow_all(), page(1, 10))
            .items,
        vec![entry]
    );
}

#[test]
fn events_report_visible_changes_in_log_order() {
    let (mut node, mut log) = Node::with_session();
    let entries = [
        log.append_command(publish_command("d", "one", 1)),
        log.append_command(publish_command("d", "one", 2)),
        log.append_command(publish_command("d", "two", 3)),
        log.append_command(Command::ConfigPut(Box::new(Publish {
            version: VersionSelector::beta("10.0.0.1"),
            ..Publish::new(key("d"), "beta", authorship(4))
        }))),
        log.append_command(Command::ConfigRemove(Removal {
            key: key("d"),
            gray_name: None,
            authorship: authorship(5),
        })),
        log.append_command(Command::ConfigRemove(Removal {
            key: key("d"),
            gray_name: None,
            authorship: authorship(6),
        })),
    ];
    let done = node.state_mut().apply(&entries).expect("applies");
    let beta = node.reader().gray_versions(&key("d"));
    let none = GrayVersions::default;
    let versions = |content: Option<&str>, grays| ConfigVersionMd5s {
        stable: content.map(|content| Md5::of(content.as_bytes())),
        grays,
    };
    let event = |entry: usize, before, after| Event::ConfigChanged {
        key: key("d"),
        index: entries[entry].index(),
        before,
        after,
    };
    let one = versions(Some("one"), none());
    let two = versions(Some("two"), none());
    let both = versions(Some("two"), beta.clone());
    let expected = vec![
        event(0, versions(None, none()), one.clone()),
        event(2, one, two.clone()),
        event(3, two, both.clone()),
        event(4, both, versions(None, beta)),
    ];
    assert_eq!(done.events, expected);
    assert_eq!(done.applied[4].outcome, Outcome::ConfigsRemoved(1));
    assert_eq!(done.applied[5].outcome, Outcome::ConfigsRemoved(0));
    // Removing the stable version keeps the gray version.
    let client = Client {
        ip: "10.0.0.1",
        tag: None,
        labels: None,
    };
    assert!(matches!(
        node.reader().select_config_version(&key("d"), &client),
        Some(SelectedVersion::Gray(_))
    ));
    assert!(
        node.reader()
            .select_config_version(&key("d"), &Client::default())
            .is_none()
    );
}

#[test]
fn removal_by_id_skips_recreated_config() {
    let (mut node, mut log) = Node::with_session();
    let Outcome::ConfigInserted(old) = run_command(&mut node, &mut log, publish_command("d", "one", 1))
    else {
        panic!("no insert")
    };
    let Outcome::ConfigInserted(other) = run_command(&mut node, &mut log, publish_command("e", "two", 1))
    else {
        panic!("no insert")
    };
    run_and_assert_accepted(
        &mut node,
        &mut log,
        Command::ConfigRemove(Removal {
            key: key("d"),
            gray_name: None,
            authorship: authorship(2),
        }),
    );
    run_and_assert_accepted(&mut node, &mut log, publish_command("d", "again", 3));
    let configs = vec![(key("d"), old), (key("e"), other), (key("nosuch"), ConfigId(7))];
    let batch = Command::ConfigRemoveBatch {
        configs,
        authorship: authorship(4),
    };
    assert_eq!(
        run_command(&mut node, &mut log, batch),
        Outcome::ConfigsRemoved(1)
    );
    assert!(node.reader().get(&key("d")).is_some());
    assert!(node.reader().get(&key("e")).is_none());
}

fn run_and_assert_accepted(node: &mut Node, log: &mut Log, command: Command) {
    let outcome = run_command(node, log, command);
    assert!(
        !matches!(outcome, Outcome::Refused(_) | Outcome::Unknown),
        "{outcome:?}"
    );
}

#[test]
fn invalid_gray_rule_and_eleventh_gray_version_are_rejected() {
    let (mut node, mut log) = Node::with_session();
    let gray = |version| {
        Command::ConfigPut(Box::new(Publish {
            version,
            ..Publish::new(key("d"), "gray", authorship(1))
        }))
    };
    let rejected = Outcome::GrayRefused(GrayError::RuleFormat);
    assert_eq!(
        run_command(&mut node, &mut log, gray(VersionSelector::beta(" "))),
        rejected
    );
    for number in 0..10 {
        let outcome = run_command(
            &mut node,
            &mut log,
            gray(VersionSelector::tag(&format!("t{number}"))),
        );
        assert!(matches!(outcome, Outcome::ConfigInserted(_)), "{outcome:?}");
    }
    assert_eq!(
        run_command(&mut node, &mut log, gray(VersionSelector::tag("more"))),
        Outcome::GrayRefused(GrayError::TooMany)
    );
    assert_eq!(node.reader().gray_versions(&key("d")).as_slice().len(), 10);
}

#[test]
fn namespaces_count_their_configs() {
    let (mut node, mut log) = Node::with_session();
    let wanted = |id: &str, name: &str| NamespaceFields {
        id: NamespaceId::new(id),
        name: name.into(),
        description: String::new(),
        now_ms: 1,
    };
    assert_eq!(
        run_command(
            &mut node,
            &mut log,
            Command::NamespaceCreate(wanted("dev", "Dev"))
        ),
        Outcome::NamespaceDone
    );
    let exists = Outcome::NamespaceRefused(NamespaceError::Exists);
    assert_eq!(
        run_command(
            &mut node,
            &mut log,
            Command::NamespaceCreate(wanted("dev", "Dev"))
        ),
        exists
    );
    let built_in = Outcome::NamespaceRefused(NamespaceError::BuiltIn);
    assert_eq!(
        run_command(
            &mut node,
            &mut log,
            Command::NamespaceCreate(wanted("public", "x"))
        ),
        built_in
    );
    let in_dev = ConfigKey::new(&NamespaceId::new("dev"), "g", "d");
    run_and_assert_accepted(
        &mut node,
        &mut log,
        Command::ConfigPut(Box::new(Publish::new(in_dev, "x", authorship(1)))),
    );
    run_and_assert_accepted(&mut node, &mut log, publish_command("d", "x", 1));
    let summaries = node.reader().namespaces();
    let shown: Vec<_> = summaries
        .iter()
        .map(|one| (one.id.as_str(), &*one.name, one.config_count, one.kind))
        .collect();
    assert_eq!(shown, [("", "public", 1, 0), ("dev", "Dev", 1, 2)]);
    run_and_assert_accepted(
        &mut node,
        &mut log,
        Command::NamespaceUpdate(wanted("dev", "New")),
    );
    assert_eq!(
        node.reader()
            .namespace(&NamespaceId::new("dev"))
            .map(|one| one.name),
        Some("New".into())
    );
    run_and_assert_accepted(
        &mut node,
        &mut log,
        Command::NamespaceDelete(NamespaceId::new("dev")),
    );
    assert_eq!(node.reader().namespace(&NamespaceId::new("dev")), None);
    let missing = Outcome::NamespaceRefused(NamespaceError::Missing);
    assert_eq!(
        run_command(
            &mut node,
            &mut log,
            Command::NamespaceDelete(NamespaceId::new("dev"))
        ),
        missing
    );
}

#[test]
fn invalid_command_is_rejected_and_apply_continues() {
    let (mut node, mut log) = Node::with_session();
    let entries = [
        log.append_entry(EntryKind::Command, Bytes::new()),
        log.append_entry(
            EntryKind::Command,
            Bytes::from_static(&[ENVELOPE_VERSION, 0xff, 0xff]),
        ),
        log.append_modified_envelope(|envelope| envelope.operation = None),
        log.append_modified_envelope(|envelope| envelope.level = FEATURE_LEVEL_MAX + 1),
        log.append_modified_envelope(|envelope| {
            envelope.command = Some(support::publish_command_without_md5())
        }),
        log.append_command(publish_command("d", "fine", 1)),
    ];
    let done = node.state_mut().apply(&entries).expect("applies");
    let outcomes: Vec<_> = done.applied.iter().map(|applied| applied.outcome).collect();
    let refused = Outcome::Refused;
    assert_eq!(
        outcomes[..5],
        [
            refused(InvalidCommand::Malformed),
            refused(InvalidCommand::Malformed),
            refused(InvalidCommand::Anonymous),
            refused(InvalidCommand::FeatureLevel),
            refused(InvalidCommand::Malformed),
        ]
    );
    assert!(matches!(outcomes[5], Outcome::ConfigInserted(_)));
}

/// A node must stop at an entry that it does not understand, instead of skipping it.
#[test]
fn unknown_version_or_kind_stops_apply_without_changes() {
    let unknown: [fn(&mut Log) -> raft::Entry; 3] = [
        |log| {
            log.append_entry(
                EntryKind::Command,
                Bytes::from_static(&[ENVELOPE_VERSION + 1, 1, 2, 3]),
            )
        },
        |log| log.append_modified_envelope(|envelope| envelope.command = None),
        |log| log.append_command(Command::RaiseFeatureLevel(FEATURE_LEVEL_MAX + 1)),
    ];
    for make in unknown {
        let (mut node, mut log) = Node::with_session();
        let before = node.rows();
        let entries = [
            log.append_command(publish_command("d", "x", 1)),
            make(&mut log),
            log.append_command(publish_command("e", "x", 1)),
        ];
        let fault = node.state_mut().apply(&entries).expect_err("stops");
        assert!(
            matches!(
                fault,
                ApplyError::UnknownCommand { .. } | ApplyError::FeatureLevel { .. }
            ),
            "{fault}"
        );
        assert_eq!(node.rows(), before, "nothing of the range is stored");
        assert!(node.reader().get(&key("d")).is_none(), "nothing of it is shown");
        assert!(matches!(
            node.state_mut().apply(&entries[..1]),
            Err(ApplyError::Stopped)
        ));
    }
}

#[test]
fn log_checksum_chain_is_verified() {
    let (mut node, mut log) = Node::with_session();
    let mut entry = log.append_command(publish_command("d", "x", 1));
    entry.previous.0 ^= 1;
    let state = node.state_mut();
    let caught = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| state.apply(&[entry]).map(drop)));
    assert!(caught.is_err(), "an entry of another log was applied");
}

#[test]
fn membership_and_noop_entries_advance_applied_point() {
    let (mut node, mut log) = Node::with_session();
    let members = support::members(&[1, 2, 3]);
    let entries = [
        log.append_entry(EntryKind::Noop, Bytes::new()),
        log.append_entry(EntryKind::Configuration, members.encode()),
    ];
    let done = node.state_mut().apply(&entries).expect("applies");
    assert_eq!(done, AppliedEntries::default());
    assert_eq!(node.state_mut().raft_configuration(), members);
    assert_eq!(node.state_mut().last_applied().id, entries[1].id);
    let node = node.restart(&log);
    assert_eq!(node.state().raft_configuration(), members);
}

#[test]
fn snapshot_transfers_entire_state() {
    let (mut source, mut log) = Node::with_session();
    workload::apply_random_commands(&mut source, &mut log, 7, 300);
    let mut target = Node::new_joining(2);
    let view = source.state().tables().view();
    let meta = source
        .snapshots()
        .create_from_view(&view, &source.state().raft_configuration())
        .expect("a snapshot");
    assert_eq!(meta.last.index, log.last_index());
    target.receive_snapshot(source.snapshots(), &meta);
    let old_reader: Arc<Reader> = target.reader();
    let snapshots = target.snapshots().clone();
    let events = target
        .state_mut()
        .install_snapshot(&snapshots, &meta)
        .expect("installs");
    assert_eq!(
        events,
        vec![Event::Reloaded {
            index: meta.last.index
        }]
    );
    assert_eq!(target.rows(), source.rows());
    assert_eq!(
        old_reader.applied_index(),
        meta.last.index,
        "readers go on with the new state"
    );
    assert_eq!(old_reader.config_count(), source.reader().config_count());
    // The installed snapshot also contains the operation IDs, so an operation applied before the snapshot is not
    // applied again.
    let repeated = log.repeat_last_command();
    let next = log.append_command(publish_command("after", "x", 9));
    for node in [&mut source, &mut target] {
        let done = node
            .state_mut()
            .apply(&[repeated.clone(), next.clone()])
            .expect("applies");
        assert!(
            done.events
                .iter()
                .all(|event| matches!(event, Event::ConfigChanged { index, .. } if *index == next.index()))
        );
    }
    assert_eq!(target.rows(), source.rows());
    drop(old_reader);
    let target = target.restart(&log);
    assert_eq!(target.rows(), source.rows());
    assert_eq!(target.state().last_applied().id.index, next.index());
}
