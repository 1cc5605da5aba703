//! The audit log: which changes it records, and when its rows are removed.

use std::ops::ControlFlow;

use raft::EntryKind;

use super::run_command;
use super::support::{Log, Node, authorship, key, publish_command};
use crate::access::{DirectoryEdit, PasswordHash};
use crate::config::Removal;
use crate::follow::{SyncEdit as FollowEdit, SyncPhase, SyncTask};
use crate::model::{Endpoint, NamespaceId, ServiceKey};
use crate::namespace::NamespaceFields;
use crate::naming::{Metadata, MetadataPatch, OverridePatch};
use crate::state::audit::describe_command;
use crate::state::command::NamingCommand;
use crate::state::{Author, Command, Outcome};

/// Time, user, action and target of every row, newest first.
fn audit_rows(node: &Node) -> Vec<(i64, String, String, String)> {
    let mut rows = Vec::new();
    let read = node.reader().for_each_audit_row(None, |_, record| {
        rows.push((record.at_ms, record.user, record.action, record.target));
        ControlFlow::Continue(())
    });
    read.expect("reads");
    rows
}

fn run_as_user(node: &mut Node, log: &mut Log, user: &str, now_ms: i64, command: &Command) -> Outcome {
    log.session.counter += 1;
    let author = Author {
        now_ms,
        user: user.to_owned(),
        address: "10.0.0.7".to_owned(),
        ..Author::default()
    };
    let payload = command.encode_with_author(Some(&author), log.session, log.low_watermark);
    let entry = log.append_entry(EntryKind::Command, payload);
    node.state_mut().apply(&[entry]).expect("applies").applied[0].outcome
}

#[test]
fn changes_are_audited_from_required_level_and_trimmed_by_age() {
    let (mut node, mut log) = Node::with_session();
    let _early = run_command(&mut node, &mut log, publish_command("a", "1", 1));
    assert_eq!(audit_rows(&node), [], "older versions write no such rows");
    let _raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(2));

    let _put = run_command(&mut node, &mut log, publish_command("a", "2", 2));
    let removal = Removal {
        key: key("a"),
        gray_name: None,
        authorship: authorship(3),
    };
    let _removed = run_command(&mut node, &mut log, Command::ConfigRemove(removal));
    let create = Command::NamespaceCreate(NamespaceFields {
        id: NamespaceId::new("dev"),
        name: "dev".to_owned(),
        description: String::new(),
        now_ms: 4,
    });
    let done = run_as_user(&mut node, &mut log, "ann", 4, &create);
    assert_eq!(done, Outcome::NamespaceDone);
    let again = run_as_user(&mut node, &mut log, "ann", 5, &create);
    assert!(matches!(again, Outcome::NamespaceRefused(_)), "{again:?}");
    let begin = DirectoryEdit::CreateFirstAdmin {
        user: "nacos".into(),
        password: PasswordHash::from_stored_hash("$2a$10$secret"),
    };
    let started = run_as_user(&mut node, &mut log, "", 6, &Command::Access(Box::new(begin)));
    assert_eq!(started, Outcome::AccessDone);

    let mut node = node.restart(&log);
    let reported = audit_rows(&node);
    let reported: Vec<_> = reported
        .iter()
        .map(|(at_ms, user, action, target)| (*at_ms, user.as_str(), action.as_str(), target.as_str()))
        .collect();
    let expected = [
        (6, "", "user.create", "nacos (the first administrator)"),
        (4, "ann", "namespace.create", "dev"),
        (3, "u", "config.remove", "public:g:config/a"),
        (2, "u", "config.publish", "public:g:config/a"),
    ];
    assert_eq!(reported, expected);

    let mut trim = |rows_max| {
        let trim = Command::TrimAudit {
            before_ms: 4,
            rows_max,
        };
        run_command(&mut node, &mut log, trim)
    };
    assert_eq!(trim(1), Outcome::HistoryTrimmed { rows: 1, more: true });
    assert_eq!(trim(9), Outcome::HistoryTrimmed { rows: 1, more: false });
    assert_eq!(trim(9), Outcome::HistoryTrimmed { rows: 0, more: false });
    assert_eq!(audit_rows(&node).len(), 2);
    assert_eq!(node.reader().oldest_audit_time_ms().expect("reads"), Some(4));
}

#[test]
fn instance_audit_row_describes_change() {
    let target = |level, patch| {
        let command = Command::Naming(NamingCommand::OverridePut {
            service: ServiceKey::new(&NamespaceId::default(), "g", "s"),
            endpoints: vec![
                Endpoint::new("10.0.0.1", 80, ""),
                Endpoint::new("10.0.0.2", 80, ""),
            ],
            patch,
        });
        let (action, target) = describe_command(&command, level).expect("a row");
        assert_eq!(action.name(), "instance.update");
        target.replace("public:g:naming/s 10.0.0.1:80:DEFAULT and 1 more", "")
    };
    let enable = |enabled, until_ms| OverridePatch {
        enabled: Some(enabled),
        until_ms,
        ..OverridePatch::default()
    };
    assert_eq!(target(3, enable(false, None)), " (taken out)");
    assert_eq!(target(3, enable(true, None)), " (put back)");
    let until = target(3, enable(false, Some(86_400_000)));
    assert_eq!(until, " (taken out until 1970-01-02 00:00:00 UTC)");
    let other = OverridePatch {
        weight: Some(0.5),
        metadata: MetadataPatch::Set(Metadata::default()),
        ..OverridePatch::default()
    };
    assert_eq!(target(3, other), " (weight 0.5, metadata)");
    // At feature level 2 the audit target has no details, to match the row that older server versions write.
    assert_eq!(target(2, enable(false, None)), "");
}

/// These commands do not contain their audit targets, which must be looked up in the state.
#[test]
fn audit_rows_identify_webhook_and_remote_registry() {
    let (mut node, mut log) = Node::with_session();
    let _raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(3));
    let set = |value: &str| {
        Command::Naming(NamingCommand::SwitchPut {
            name: "webhook:3".into(),
            value: value.into(),
            expected: None,
        })
    };
    let follow = |edit| Command::Follow(Box::new(edit));
    let task = SyncTask {
        url: "http://ann:secret@10.0.0.1:8848".into(),
        ..SyncTask::default()
    };
    let commands = [
        set(r#"{"name":"Chat","url":"http://10.0.0.2/token"}"#),
        set(""),
        follow(FollowEdit::Begin(task)),
        follow(FollowEdit::SetPhase(SyncPhase::Paused)),
    ];
    for (at_ms, command) in (1..).zip(&commands) {
        let _done = run_as_user(&mut node, &mut log, "ann", at_ms, command);
    }
    let reported: Vec<_> = audit_rows(&node)
        .into_iter()
        .map(|(_, _, action, target)| format!("{action} {target}"))
        .collect();
    let expected = [
        "follow.pause http://10.0.0.1:8848",
        "follow.begin http://10.0.0.1:8848",
        "webhook.remove Chat",
        "webhook.set Chat",
    ];
    assert_eq!(reported, expected);
}
