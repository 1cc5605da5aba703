//! Tests of behavior driven by the catalog of kinds: conditional document writes, audit rows, and a full disk.

use super::run;
use super::support::{Log, Node, put};
use crate::access::Edit;
use crate::model::{Md5, NamespaceId};
use crate::state::{Command, InvalidCommand, NamingCommand, Outcome};
use crate::syntax::{Mode, Rules};

const WARN: &str = r#"{"mode":"warn"}"#;
const REFUSE: &str = r#"{"mode":"refuse"}"#;

fn at_level(level: u32) -> (Node, Log) {
    let (mut node, mut log) = Node::with_session();
    let raised = run(&mut node, &mut log, Command::RaiseFeatureLevel(level));
    assert_eq!(raised, Outcome::FeatureLevel(level));
    (node, log)
}

fn write(name: &str, value: &str, expected: Option<&str>) -> Command {
    Command::Naming(NamingCommand::SwitchPut {
        name: name.into(),
        value: value.into(),
        expected: expected.map(|text| Md5::of(text.as_bytes())),
    })
}

fn mode(node: &Node) -> Option<Mode> {
    let seen = node.reader().documents().get::<Rules>(&NamespaceId::new("dev"));
    seen.value::<Rules>().expect("readable").map(|rules| rules.mode)
}

#[test]
fn document_write_requires_expected_md5() {
    let (mut node, mut log) = at_level(4);
    for (value, expected, outcome, after) in [
        (WARN, "", Outcome::NamingDone, Some(Mode::Warn)),
        (REFUSE, "", Outcome::CasMismatch, Some(Mode::Warn)),
        (REFUSE, WARN, Outcome::NamingDone, Some(Mode::Refuse)),
        ("", WARN, Outcome::CasMismatch, Some(Mode::Refuse)),
        ("", REFUSE, Outcome::NamingDone, None),
    ] {
        assert_eq!(
            run(&mut node, &mut log, write("syntax:dev", value, Some(expected))),
            outcome
        );
        assert_eq!(mode(&node), after);
        node = node.restart(&log);
        assert_eq!(mode(&node), after);
    }
    assert_eq!(node.reader().naming_switches().expect("reads"), []);
}

#[test]
fn level_3_documents_are_unconditional_and_keep_rows() {
    let (mut node, mut log) = at_level(3);
    let refused = run(&mut node, &mut log, write("syntax:dev", WARN, Some("")));
    assert_eq!(refused, Outcome::Refused(InvalidCommand::FeatureLevel));
    for (value, after) in [(WARN, Some(Mode::Warn)), ("", None)] {
        assert_eq!(
            run(&mut node, &mut log, write("syntax:dev", value, None)),
            Outcome::NamingDone
        );
        assert_eq!(mode(&node), after);
        assert_eq!(
            node.reader().naming_switches().expect("reads"),
            [("syntax:dev".into(), value.into())]
        );
    }
}

#[test]
fn noop_publish_is_not_audited_since_level_4() {
    for (level, expected) in [(3, [1, 2, 3, 4]), (4, [1, 1, 2, 3])] {
        let (mut node, mut log) = at_level(level);
        let mut described = put("a", "1", 3);
        if let Command::ConfigPut(publish) = &mut described {
            publish.description = Some("new".to_owned());
        }
        let rows = [put("a", "1", 1), put("a", "1", 2), described, put("a", "2", 4)].map(|command| {
            let _published = run(&mut node, &mut log, command);
            node.reader().audit_since(0, 0).expect("reads").next
        });
        assert_eq!(rows, expected, "level {level}");
    }
}

#[test]
fn access_can_be_revoked_while_disk_is_full() {
    let lock = |locked| {
        Command::Access(Box::new(Edit::LockUser {
            user: "job".into(),
            locked,
        }))
    };
    let revoke = Command::Access(Box::new(Edit::RevokeToken("job".into())));
    for accepted in [lock(true), revoke, write("webhook:1", "", None)] {
        assert!(accepted.frees_space(), "{accepted:?}");
    }
    for refused in [
        lock(false),
        write("webhook:1", "{}", None),
        write("masters", "", None),
    ] {
        assert!(!refused.frees_space(), "{refused:?}");
    }
}
