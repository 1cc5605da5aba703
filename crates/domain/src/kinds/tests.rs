//! Checks that the properties in the catalog of object kinds are consistent.

use storage::Table;

use super::document::Documents;
use super::{Action, AuditSubject, CopyOperation, CopyPolicy, StorageLocation, StoredKind, tables};
use crate::model::NamespaceId;
use crate::syntax::{Mode, Rules};

#[test]
fn every_table_has_kind_and_kinds_do_not_overlap() {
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
        let (tables, key) = match kind.storage_location() {
            StorageLocation::Tables(tables) => (tables, ""),
            StorageLocation::Prefix(tables, prefix) => (tables, prefix),
            StorageLocation::Groups(groups) => {
                assert!(
                    groups
                        .iter()
                        .all(|group| StoredKind::from_config_group(group) == kind)
                );
                continue;
            }
        };
        for &table in tables {
            assert_eq!(StoredKind::for_row(table, key.as_bytes()), Some(kind));
            claimed.push(table.0);
        }
    }
    claimed.sort_unstable();
    claimed.dedup();
    assert_eq!(claimed, numbers);
    assert_eq!(StoredKind::for_row(Table(200), b""), None);
    assert_eq!(
        StoredKind::for_row(tables::AUTH_SETTINGS, b"secrets"),
        Some(StoredKind::SigningSecret)
    );
}

#[test]
fn every_audit_action_maps_to_webhook_topic() {
    for &action in Action::ALL {
        assert_eq!(Action::from_name(action.name()), Some(action));
        let kind = AuditSubject::from_audit_row(action, "").kind;
        assert!(kind.audit_actions().contains(&action), "{action:?}");
    }
    for kind in StoredKind::ALL {
        assert_eq!(
            kind.webhook_topic().is_none(),
            kind.audit_actions().is_empty(),
            "{kind:?}"
        );
    }
}

#[test]
fn namespaced_kinds_are_copied_or_reported() {
    for kind in StoredKind::ALL {
        for copier in CopyOperation::ALL {
            let is_correct = match kind.copy_policy(copier) {
                CopyPolicy::Copied => true,
                CopyPolicy::Skipped(reason) => kind.is_namespaced() && !reason.is_empty(),
                CopyPolicy::ClusterScoped | CopyPolicy::Internal => !kind.is_namespaced(),
            };
            assert!(is_correct, "{kind:?} {copier:?}");
        }
    }
}

#[test]
fn audit_subject_includes_namespace() {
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
        let subject = AuditSubject::from_audit_row(action, target);
        assert_eq!(
            (subject.namespace(), subject.item()),
            (namespace, item),
            "{target}"
        );
    }
}

#[test]
fn invalid_document_error_omits_value() {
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
