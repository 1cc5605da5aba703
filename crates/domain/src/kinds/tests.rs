//! Checks that the properties in the catalog of kinds are consistent.

use storage::Table;

use super::document::Documents;
use super::{Action, Copier, Copying, Place, StoredKind, Subject, tables};
use crate::model::NamespaceId;
use crate::syntax::{Mode, Rules};

#[test]
fn every_table_belongs_to_a_kind_and_no_two_kinds_claim_a_row() {
    let declared = include_str!("tables.rs").split("= Table(").skip(1);
    let numbers = declared.map(|rest| {
        rest.split(')')
            .next()
            .expect("a number")
            .parse()
            .expect("a number")
    });
    let numbers: Vec<u8> = numbers.collect();
    assert!(
        numbers.len() > 30 && numbers.is_sorted_by(|one, next| one < next),
        "{numbers:?}"
    );
    let mut claimed = Vec::new();
    for &kind in StoredKind::ALL {
        let (tables, key) = match kind.place() {
            Place::Tables(tables) => (tables, ""),
            Place::Prefix(tables, prefix) => (tables, prefix),
            Place::Groups(groups) => {
                assert!(groups.iter().all(|group| StoredKind::of_group(group) == kind));
                continue;
            }
        };
        for &table in tables {
            assert_eq!(StoredKind::of_row(table, key.as_bytes()), Some(kind));
            claimed.push(table.0);
        }
    }
    claimed.sort_unstable();
    claimed.dedup();
    assert_eq!(claimed, numbers);
    assert_eq!(StoredKind::of_row(Table(200), b""), None);
    assert_eq!(
        StoredKind::of_row(tables::SETTINGS, b"secrets"),
        Some(StoredKind::SigningSecret)
    );
}

#[test]
fn every_action_belongs_to_a_kind_that_webhooks_are_told_of() {
    for &action in Action::ALL {
        assert_eq!(Action::from_name(action.name()), Some(action));
        let kind = Subject::of(action, "").kind;
        assert!(kind.actions().contains(&action), "{action:?}");
    }
    for kind in StoredKind::ALL {
        assert_eq!(kind.topic().is_none(), kind.actions().is_empty(), "{kind:?}");
    }
}

#[test]
fn what_a_namespace_has_is_copied_or_named() {
    for kind in StoredKind::ALL {
        for copier in Copier::ALL {
            let is_right = match kind.copying(copier) {
                Copying::Copied => true,
                Copying::Named(reason) => kind.is_in_namespace() && !reason.is_empty(),
                Copying::OfCluster | Copying::Internal => !kind.is_in_namespace(),
            };
            assert!(is_right, "{kind:?} {copier:?}");
        }
    }
}

#[test]
fn a_row_of_the_audit_log_names_its_namespace() {
    use Action as A;
    for (action, target, namespace, item) in [
        (
            A::ConfigPublish,
            "dev:a:b:config/c:d variant beta",
            Some("dev"),
            Some(("a:b", "c:d")),
        ),
        (
            A::InstanceUpdate,
            "dev:g:naming/a/b 10.0.0.1:80:DEFAULT",
            Some("dev"),
            Some(("g", "a/b")),
        ),
        (A::SkillDelete, "dev:*:ai/pdf", Some("dev"), None),
        (A::NamespaceDelete, "dev", Some("dev"), None),
        (A::ApprovalsSet, "", Some("public"), None),
        (
            A::ProposalOpen,
            "dev:g:config/a proposal 7 and 1 more",
            Some("dev"),
            Some(("g", "a")),
        ),
        (A::ProposalOpen, "dev proposal 7", Some("dev"), None),
        (A::SwitchSet, r#"syntax:dev={"mode":"warn"}"#, Some("dev"), None),
        (A::SwitchSet, "quota:namespace:dev={}", Some("dev"), None),
        (A::SwitchSet, "quota:group:g={}", None, None),
        (A::SwitchSet, "pushVersion:go=go:1.2.3", None, None),
        (A::PermissionGrant, "my team dev:*:* rw", Some("dev"), None),
        (A::PermissionRevoke, "team :*:* r", Some("public"), None),
        (A::FollowBegin, "http://10.0.0.1:8848/nacos", None, None),
    ] {
        let subject = Subject::of(action, target);
        assert_eq!((subject.namespace, subject.item), (namespace, item), "{target}");
    }
}

#[test]
fn a_document_that_cannot_be_read_is_an_error_that_does_not_quote_it() {
    let dev = NamespaceId::new("dev");
    let mut documents = Documents::default();
    let mut stored = |text| {
        documents.set("syntax:dev", text);
        let rules = documents.get::<Rules>(&dev).value::<Rules>();
        rules.map(|rules| rules.map(|rules| rules.mode))
    };
    assert_eq!(stored(r#"{"mode":"warn"}"#), Ok(Some(Mode::Warn)));
    let error = stored(r#"{"mode":"hunter2"}"#).expect_err("no mode").to_string();
    assert!(
        error.contains("syntax:dev") && !error.contains("hunter2"),
        "{error}"
    );
    assert_eq!(stored(""), Ok(None));
}
