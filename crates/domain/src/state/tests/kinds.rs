//! Tests of behavior that depends on the catalog of object kinds: conditional document writes, audit rows, and writes
//! on a full disk.

use super::run_command;
use super::support::{Log, Node, publish_command};
use crate::access::DirectoryEdit;
use crate::model::{Md5, NamespaceId};
use crate::state::{Command, NamingCommand, Outcome};
use crate::syntax::{Mode, Rules};

const WARN_MODE_JSON: &str = r#"{"mode":"warn"}"#;
const REJECT_MODE_JSON: &str = r#"{"mode":"refuse"}"#;

fn node_at_feature_level(level: u32) -> (Node, Log) {
    let (mut node, mut log) = Node::with_session();
    let raised = run_command(&mut node, &mut log, Command::RaiseFeatureLevel(level));
    assert_eq!(raised, Outcome::FeatureLevel(level));
    (node, log)
}

fn write_document_command(name: &str, value: &str, expected: Option<&str>) -> Command {
    Command::Naming(NamingCommand::SwitchPut {
        name: name.into(),
        value: value.into(),
        expected: expected.map(|text| Md5::of(text.as_bytes())),
    })
}

fn syntax_mode(node: &Node) -> Option<Mode> {
    let seen = node.reader().documents().get::<Rules>(&NamespaceId::new("dev"));
    seen.value::<Rules>().expect("readable").map(|rules| rules.mode)
}

#[test]
fn document_write_requires_expected_md5() {
    let (mut node, mut log) = node_at_feature_level(4);
    for (value, expected, outcome, after) in [
        (WARN_MODE_JSON, "", Outcome::NamingDone, Some(Mode::Warn)),
        (REJECT_MODE_JSON, "", Outcome::CasMismatch, Some(Mode::Warn)),
        (
            REJECT_MODE_JSON,
            WARN_MODE_JSON,
            Outcome::NamingDone,
            Some(Mode::Refuse),
        ),
        ("", WARN_MODE_JSON, Outcome::CasMismatch, Some(Mode::Refuse)),
        ("", REJECT_MODE_JSON, Outcome::NamingDone, None),
    ] {
        assert_eq!(
            run_command(
                &mut node,
                &mut log,
                write_document_command("syntax:dev", value, Some(expected))
            ),
            outcome
        );
        assert_eq!(syntax_mode(&node), after);
        node = node.restart(&log);
        assert_eq!(syntax_mode(&node), after);
    }
    assert_eq!(node.reader().naming_switches().expect("reads"), []);
}

#[test]
fn level_3_settings_writes_skip_cas_and_never_delete_rows() {
    let (mut node, mut log) = node_at_feature_level(3);
    for (value, after) in [(WARN_MODE_JSON, Some(Mode::Warn)), ("", None)] {
        assert_eq!(
            run_command(
                &mut node,
                &mut log,
                write_document_command("syntax:dev", value, None)
            ),
            Outcome::NamingDone
        );
        assert_eq!(syntax_mode(&node), after);
        assert_eq!(
            node.reader().naming_switches().expect("reads"),
            [("syntax:dev".into(), value.into())]
        );
    }
}

#[test]
fn noop_publish_is_not_audited_since_level_4() {
    for (level, expected) in [(3, [1, 2, 3, 4]), (4, [1, 1, 2, 3])] {
        let (mut node, mut log) = node_at_feature_level(level);
        let mut described = publish_command("a", "1", 3);
        if let Command::ConfigPut(publish) = &mut described {
            publish.description = Some("new".to_owned());
        }
        let rows = [
            publish_command("a", "1", 1),
            publish_command("a", "1", 2),
            described,
            publish_command("a", "2", 4),
        ]
        .map(|command| {
            let _published = run_command(&mut node, &mut log, command);
            node.reader().audit_rows_from_id(0, 0).expect("reads").next
        });
        assert_eq!(rows, expected, "level {level}");
    }
}

#[test]
fn access_can_be_revoked_while_disk_is_full() {
    let lock = |locked| {
        Command::Access(Box::new(DirectoryEdit::LockUser {
            user: "job".into(),
            locked,
        }))
    };
    let revoke = Command::Access(Box::new(DirectoryEdit::RevokeToken("job".into())));
    for accepted in [lock(true), revoke, write_document_command("webhook:1", "", None)] {
        assert!(accepted.is_allowed_on_full_disk(), "{accepted:?}");
    }
    for rejected in [
        lock(false),
        write_document_command("webhook:1", "{}", None),
        write_document_command("masters", "", None),
    ] {
        assert!(!rejected.is_allowed_on_full_disk(), "{rejected:?}");
    }
}
