//! `domain::kinds::AuditSubject`: the parser of audit targets, which contain names that clients choose.
//!
//! * Any text parses under any action, and its name is a part of that text.
//! * A name round-trips, whatever it contains. So no name can move a row to another namespace, group or object.

use domain::access::Resource;
use domain::kinds::{Action, AuditNote, AuditSubject};
use domain::model::{ConfigKey, NamespaceId, ServiceKey};

/// Uses the input as a target, and as the name in a target.
pub fn check(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    for &action in Action::ALL {
        let subject = AuditSubject::from_audit_row(action, &text);
        assert!(
            text.contains(&subject.name) || subject.name == NamespaceId::PUBLIC,
            "{subject:?}"
        );
    }
    // Control characters separate the parts of a key, and no name may contain them.
    let name: String = text
        .chars()
        .filter(|character| !character.is_control())
        .take(200)
        .collect();
    check_round_trips(&name);
}

fn check_round_trips(name: &str) {
    let namespace = NamespaceId::new("dev");
    let config = Resource::config(&ConfigKey::new(&namespace, "a:b", name)).to_string();
    let service = Resource::service(&ServiceKey::new(&namespace, "a:b", name)).to_string();
    let instance = AuditNote::Instance {
        address: "10.0.0.1:80".to_owned(),
        cluster: "east".to_owned(),
    };
    let rows = [
        (Action::ServiceCreate, service.clone(), vec![]),
        (
            Action::ClusterUpdate,
            format!("{service} cluster east"),
            vec![AuditNote::Cluster {
                name: "east".to_owned(),
            }],
        ),
        (
            Action::InstanceUpdate,
            format!("{service} 10.0.0.1:80:east (put back)"),
            vec![instance, AuditNote::BroughtOnline],
        ),
        (
            Action::ConfigPublish,
            format!("{config} variant beta"),
            vec![AuditNote::GrayVersion {
                name: "beta".to_owned(),
            }],
        ),
        (
            Action::ProposalOpen,
            format!("{config} proposal 7"),
            vec![AuditNote::Proposal { id: 7 }],
        ),
    ];
    for (action, target, notes) in rows {
        let subject = AuditSubject::from_audit_row(action, &target);
        assert_eq!(subject.namespace(), Some("dev"), "{target}");
        assert_eq!(subject.item(), Some(("a:b", name)), "{target}");
        assert_eq!(subject.notes, notes, "{target}");
    }
}

/// Seed inputs: a target of each format that has notes.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let seeds = [
        ("seed-gray", "dev:a:b:config/my app.yaml variant beta"),
        (
            "seed-instance",
            "dev:g:naming/pay (old) 10.0.0.1:80:a and 2 more (taken out until 2026-12-24 15:00:00 UTC, weight 0.5)",
        ),
        ("seed-proposal", "dev:*:ai/greeting proposal 7 and 1 more"),
        ("seed-secret", "dev:*:secret/db in shop/app.yaml"),
        ("seed-login", "Li Wei (李伟) (ops (eu), dev)"),
        ("seed-permission", "my team dev:*:naming/a b rw"),
        ("seed-syntax", r#"syntax:dev={"mode":"warn"}"#),
        (
            "seed-settings",
            r#"namespace:dev={"colour":"red","mayDiffer":["a"]}"#,
        ),
        ("seed-quota", r#"quota:group:a:b={"quota":7}"#),
    ];
    seeds
        .map(|(name, target)| (name.to_owned(), target.as_bytes().to_vec()))
        .into()
}
