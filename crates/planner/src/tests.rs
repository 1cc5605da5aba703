//! Decisions that need more than the table of cases in `tests/program`, which runs each copier against a server.

use std::sync::Arc;

use crate::*;
use domain::api::promotion::{PromotionAction, PromotionReason, Selection};
use domain::model::{Attributes, ConfigKey, NamespaceId, OptionalAttribute, SecretPins};
use syntax::environment_keys::Marks;

const PROMOTION: Copier = Copier::Promotion {
    with_attributes: true,
    maps_suffix: false,
};

fn key(namespace: &str) -> ConfigKey {
    ConfigKey::new(&NamespaceId::new(namespace), "g", "shop.yaml")
}

fn version(content: &str) -> Version {
    Version::new(content.to_owned(), Attributes::default())
}

fn incoming(content: &str) -> Incoming {
    Incoming::new(&key("test"), version(content), Selection::All)
}

fn marked_target(content: &str) -> Target {
    Target {
        marks: Arc::new(Marks::new(["db"])),
        ..Target::new(key("prod"), Some(version(content)))
    }
}

fn confirming(copier: Copier, keys: &[&str]) -> Options {
    let confirmations = Confirmations {
        copied: Marks::new(keys.iter().copied()),
        kept: Marks::default(),
    };
    Options {
        confirmations: vec![Arc::new(confirmations)],
        ..copier.into()
    }
}

#[test]
fn file_is_copied_unedited_only_if_each_differing_marked_key_is_confirmed() {
    let content = "db:\n  host: test\n  added: 1\n  same: 2\npool: 20\n";
    let target = marked_target("db:\n  host: prod\n  removed: 3\n  same: 2\npool: 10\n");
    let keys = ["db.added", "db.host", "db.removed"];
    for copier in [Copier::ZipImport, Copier::Restore] {
        for missing in keys {
            let others = Vec::from_iter(keys.into_iter().filter(|key| *key != missing));
            let plan = plan_config(&incoming(content), &target, &confirming(copier, &others));
            assert_eq!(plan.item.reason, Some(PromotionReason::MarkedValues));
            assert_eq!(plan.item.held_keys, [missing]);
        }

        let plan = plan_config(&incoming(content), &target, &confirming(copier, &keys));
        assert_eq!(plan.result.expect("a result").text(), content);
    }
}

#[test]
fn marks_apply_unless_a_copy_is_known_to_stay_in_its_environment() {
    let prod = NamespaceId::new("prod");
    let has_marks = |copier: Copier, source| copier.marking_namespaces(source, &prod, false).contains(&prod);
    let mapping = Copier::Promotion {
        with_attributes: true,
        maps_suffix: true,
    };
    assert!(has_marks(Copier::ZipImport, None));
    assert!(has_marks(Copier::ZipImport, Some(&prod)));
    assert!(has_marks(mapping, Some(&prod)));
    assert!(!has_marks(PROMOTION, Some(&prod)));
    assert!(!has_marks(Copier::Restore, Some(&prod)));
}

#[test]
fn marks_of_the_source_protect_the_configs_that_a_file_replaces() {
    let prod = NamespaceId::new("prod");
    let test = NamespaceId::new("test");
    for copier in [Copier::ZipImport, Copier::Restore] {
        assert!(
            copier
                .marking_namespaces(Some(&prod), &test, false)
                .contains(&prod)
        );
        assert!(
            !copier
                .marking_namespaces(Some(&prod), &test, true)
                .contains(&prod)
        );
    }
}

#[test]
fn inherited_config_with_secrets_keeps_its_marked_values_or_holds_the_copy_back() {
    let attributes = Attributes {
        secret_versions: SecretPins::parse("db=1"),
        ..Attributes::default()
    };
    let inherited = "db: ${rnacos.secret.db}\npool: 1\n";
    let mut target = Target {
        stored: None,
        inherited: Some(Version::new(inherited.to_owned(), attributes)),
        ..marked_target("")
    };
    let plan = |content, target: &Target| {
        plan_config(&incoming(content), target, &PROMOTION.into()).into_item(target)
    };
    let item = plan("db: test\npool: 2\n", &target);
    assert_eq!(
        item.change.expect("a change").content,
        "db: ${rnacos.secret.db}\npool: 2\n"
    );
    assert_eq!(item.served_content.as_deref(), Some(inherited));

    target.is_inherited_hidden = true;
    let item = plan("pool: 2\n", &target);
    assert_eq!(item.reason, Some(PromotionReason::NoAccess));
    assert_eq!((item.kept_keys.len(), item.served_content), (0, None));

    target.marks = Arc::default();
    let item = plan("pool: 2\n", &target);
    assert_eq!(
        (item.action, item.served_content),
        (PromotionAction::Create, None)
    );
}

#[test]
fn only_secrets_of_the_result_hold_a_config_back() {
    let target = Target {
        unusable_secrets: vec![
            UnusableSecret::Missing("db".to_owned()),
            UnusableSecret::Forbidden("mail".to_owned()),
        ],
        ..marked_target("db: plain\n")
    };
    let reason = |content| {
        plan_config(&incoming(content), &target, &PROMOTION.into())
            .item
            .reason
    };
    assert_eq!(reason("db: ${rnacos.secret.db}\npool: 1\n"), None);
    assert_eq!(
        reason("db: x\nother: ${rnacos.secret.db}\n"),
        Some(PromotionReason::MissingSecret)
    );
    assert_eq!(
        reason("db: x\nother: ${rnacos.secret.mail}\n"),
        Some(PromotionReason::NoSecretAccess)
    );
}

#[test]
fn literal_reference_in_the_target_is_a_difference() {
    let content = "password: ${rnacos.secret.db}\n";
    let target = Target::new(key("prod"), Some(version(content)));
    let mut incoming = incoming(content);
    let action = |incoming: &Incoming| plan_config(incoming, &target, &PROMOTION.into()).item.action;
    assert_eq!(action(&incoming), PromotionAction::Unchanged);

    Arc::make_mut(&mut incoming.version.attributes).secret_versions = SecretPins::parse("db=1");
    assert!(incoming.version.uses_secrets());
    assert_eq!(action(&incoming), PromotionAction::Update);
}

#[test]
fn change_names_the_attributes_that_it_removes() {
    let described = Attributes {
        description: Some("ours".into()),
        ..Attributes::default()
    };
    let target = Target::new(key("test"), Some(Version::new("a: 1\n".to_owned(), described)));
    let restored = Incoming {
        cleared: OptionalAttribute::ALL.to_vec(),
        ..incoming("a: 1\n")
    };
    let plan = plan_config(&restored, &target, &Copier::Restore.into());
    assert_eq!(plan.changed_attributes(&target), ["desc"]);

    let change = plan.into_item(&target).change.expect("a change");
    assert_eq!(change.attributes.desc.as_deref(), Some(""));
    assert_eq!(change.base_attributes["desc"], "ours");
}
