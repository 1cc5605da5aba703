//! Limits on which the results of commands depend. All nodes, including those of older versions, must use the
//! same values, so they are part of the Raft log format. A value below may only change with a new feature
//! level, and entries of the old level must keep the old limit.

use bytes::Bytes;

use super::support::{Node, authorship, key, publish_command};
use crate::config::gray::{GRAY_EXPRESSION_BYTES_MAX, GRAY_NAME_BYTES_MAX, GRAY_VERSIONS_MAX, RULE_VERSION};
use crate::config::{Authorship, ConfigId, GrayError, GrayRule, Publish, VersionSelector};
use crate::model::{Endpoint, NamespaceId, ServiceKey};
use crate::namespace::NAMESPACES_MAX;
use crate::naming::{MetadataPatch, OverridePatch, ServiceRejection};
use crate::state::apply::{CHANGE_POSITION_BITS, DAY_MS};
use crate::state::{
    AUDIT_ROWS_MAX, Command, FEATURE_LEVEL_MIN, HISTORY_TRIM_PER_PUBLISH_MAX, InvalidCommand, KEY_BYTES_MAX,
    NAMING_BATCH_MAX, NAMING_SWITCH_BYTES_MAX, NamingCommand, OVERRIDE_METADATA_BYTES_MAX, Outcome,
    REMOVE_BATCH_MAX, SESSION_WINDOW, TRIM_ROWS_MAX, dedup,
};
use ExpectedOutcome::{Is, Stored};

#[test]
fn level_1_limits_are_unchanged() {
    let limits = [
        ("feature level of a new state", u64::from(FEATURE_LEVEL_MIN), 1),
        ("bytes of a key", KEY_BYTES_MAX as u64, 4_096),
        ("bytes of a row's key", storage::KEY_BYTES_MAX as u64, 60_000),
        ("variants of a config", GRAY_VERSIONS_MAX as u64, 10),
        ("bytes of a variant's name", GRAY_NAME_BYTES_MAX as u64, 128),
        (
            "bytes of a rule's expression",
            GRAY_EXPRESSION_BYTES_MAX as u64,
            32_768,
        ),
        ("namespaces", NAMESPACES_MAX as u64, 10_000),
        ("configs of a batch", REMOVE_BATCH_MAX as u64, 4_096),
        ("rows of a trim", u64::from(TRIM_ROWS_MAX), 1_000),
        (
            "surplus rows that a publish removes",
            HISTORY_TRIM_PER_PUBLISH_MAX,
            64,
        ),
        ("milliseconds of a day of history", DAY_MS as u64, 86_400_000),
        (
            "bits of an id below the index",
            u64::from(CHANGE_POSITION_BITS),
            12,
        ),
        ("instances of a batch", NAMING_BATCH_MAX as u64, 1_024),
        ("bytes of a switch", NAMING_SWITCH_BYTES_MAX as u64, 16_384),
        (
            "bytes set for an instance",
            OVERRIDE_METADATA_BYTES_MAX as u64,
            65_536,
        ),
        ("operations remembered of a session", SESSION_WINDOW, 65_536),
        ("operations of a row of outcomes", dedup::OUTCOME_BLOCK_SIZE, 64),
        ("members", raft::MEMBERS_MAX as u64, 64),
        ("bytes of a member's address", raft::ADDRESS_BYTES_MAX as u64, 512),
    ];
    for (what, found, pinned) in limits {
        assert_eq!(
            found, pinned,
            "{what}: older versions apply the same log with {pinned}"
        );
    }
    assert_eq!(RULE_VERSION, "1.0.0");
    assert_eq!(AUDIT_ROWS_MAX, 1_000_000, "feature level 2");
    assert_eq!(crate::access::LOGOUTS_MAX, 10_000, "feature level 9");
}

#[test]
fn commands_succeed_at_limit_and_are_rejected_beyond() {
    let (mut node, mut log) = Node::with_session();
    for (number, (command, expected)) in boundary_cases().into_iter().enumerate() {
        let done = node
            .state_mut()
            .apply(&[log.append_command(command)])
            .expect("applies");
        let outcome = done.applied[0].outcome;
        let is_stored = matches!(outcome, Outcome::ConfigInserted(_) | Outcome::ConfigUpdated(_));
        match expected {
            ExpectedOutcome::Stored => assert!(is_stored, "command {number}: {outcome:?}"),
            ExpectedOutcome::Is(expected) => assert_eq!(outcome, expected, "command {number}"),
        }
    }
    let rows = node.rows();
    let history = |data_id: &str| {
        let key = key(data_id);
        let of_it = |(table, row): &&(u8, Bytes)| *table == 9 && row.starts_with(key.as_bytes());
        rows.keys().filter(of_it).count()
    };
    assert_eq!(history("long"), 1_100 - 1_000);
    assert_eq!(history("surplus"), 101 - 64);
}

/// Expected result of a command.
pub(super) enum ExpectedOutcome {
    /// The config is published.
    Stored,
    /// The command must have exactly this outcome.
    Is(Outcome),
}

const MALFORMED_OUTCOME: ExpectedOutcome = Is(Outcome::Refused(InvalidCommand::Malformed));

/// Returns pairs of commands: one exactly at a limit, and one that exceeds it.
pub(super) fn boundary_cases() -> Vec<(Command, ExpectedOutcome)> {
    let mut commands = history_cases();
    commands.extend(gray_version_cases());
    commands.extend(key_and_batch_cases());
    commands.extend(naming_cases());
    commands
}

/// Boundary cases for history trimming: more rows on one day than a command removes, and a lowered history
/// limit.
fn history_cases() -> Vec<(Command, ExpectedOutcome)> {
    let publish = |data_id: &str, number: u32, history_max: u32| {
        let authorship = Authorship {
            history_max,
            ..authorship(1)
        };
        let publish = Publish::new(key(data_id), number.to_string(), authorship);
        (Command::ConfigPut(Box::new(publish)), Stored)
    };
    let trim = Command::TrimHistory {
        before_ms: 2 * DAY_MS,
        rows_max: 5_000,
        retained: None,
    };
    let trimmed = Outcome::HistoryTrimmed {
        rows: 1_000,
        more: true,
    };
    let mut commands: Vec<_> = (0..1_100).map(|number| publish("long", number, 10_000)).collect();
    commands.push((trim, Is(trimmed)));
    commands.extend((0..100).map(|number| publish("surplus", number, 10_000)));
    commands.push(publish("surplus", 100, 1));
    commands
}

fn gray_version_cases() -> Vec<(Command, ExpectedOutcome)> {
    let publish_gray = |data_id: &str, name: &str, rule: GrayRule| {
        let name = name.into();
        Command::ConfigPut(Box::new(Publish {
            version: VersionSelector::Gray { name, rule },
            ..Publish::new(key(data_id), "gray", authorship(1))
        }))
    };
    let rule = || GrayRule::tag("t");
    let long = |bytes| GrayRule::beta(&"1".repeat(bytes));
    let mut commands: Vec<_> = (0..10)
        .map(|number| (publish_gray("grays", &format!("v{number}"), rule()), Stored))
        .collect();
    let refused = |error| Is(Outcome::GrayRefused(error));
    commands.extend([
        (publish_gray("grays", "v10", rule()), refused(GrayError::TooMany)),
        (publish_gray("names", &"n".repeat(128), rule()), Stored),
        (
            publish_gray("names", &"n".repeat(129), rule()),
            refused(GrayError::RuleFormat),
        ),
        (publish_gray("rules", "at", long(32_768)), Stored),
        (
            publish_gray("rules", "beyond", long(32_769)),
            refused(GrayError::RuleFormat),
        ),
    ]);
    commands
}

fn key_and_batch_cases() -> Vec<(Command, ExpectedOutcome)> {
    let rest = 4_096 - key("").as_bytes().len();
    let batch = |count| Command::ConfigRemoveBatch {
        configs: (0..count).map(|id| (key("none"), ConfigId(id))).collect(),
        authorship: authorship(1),
    };
    vec![
        (publish_command(&"k".repeat(rest), "at", 1), Stored),
        (
            publish_command(&"k".repeat(rest + 1), "beyond", 1),
            MALFORMED_OUTCOME,
        ),
        (batch(4_096), Is(Outcome::ConfigsRemoved(0))),
        (batch(4_097), MALFORMED_OUTCOME),
    ]
}

fn naming_cases() -> Vec<(Command, ExpectedOutcome)> {
    let service = ServiceKey::new(&NamespaceId::default(), "g", "limits");
    let endpoint = Endpoint::new("10.0.0.1", 1, "c");
    let health = |count| {
        Command::Naming(NamingCommand::Health(vec![
            (
                service.clone(),
                endpoint.clone(),
                true
            );
            count
        ]))
    };
    let switch = |bytes| {
        Command::Naming(NamingCommand::SwitchPut {
            name: "s".into(),
            value: "v".repeat(bytes).into(),
            expected: None,
        })
    };
    let set = |bytes: usize| {
        Command::Naming(NamingCommand::OverridePut {
            service: service.clone(),
            endpoints: vec![endpoint.clone()],
            patch: OverridePatch {
                metadata: MetadataPatch::Set([("n", &*"v".repeat(bytes - 1))].into_iter().collect()),
                ..OverridePatch::default()
            },
        })
    };
    vec![
        (health(1_024), Is(Outcome::NamingChanged(0))),
        (health(1_025), MALFORMED_OUTCOME),
        (switch(16_384), Is(Outcome::NamingDone)),
        (switch(16_385), MALFORMED_OUTCOME),
        (set(65_536), Is(Outcome::NamingDone)),
        (
            set(65_537),
            Is(Outcome::NamingRefused(ServiceRejection::TooLarge)),
        ),
    ]
}
