//! Tests of the rules for publishing and removing configs.

use super::*;
use crate::model::NamespaceId;

fn key() -> ConfigKey {
    ConfigKey::new(&NamespaceId::default(), "g", "d")
}

fn authorship(now_ms: i64) -> Authorship {
    let text = |what: &str| format!("{what}{now_ms}");
    Authorship {
        now_ms,
        user: text("u"),
        ip: text("ip"),
        message: text("m"),
        history_max: 100,
        ..Authorship::default()
    }
}

fn change_ids(number: u64) -> ConfigAndHistoryIds {
    ConfigAndHistoryIds {
        config: ConfigId(number),
        history: HistoryId(number),
    }
}

fn publish_request(content: &str, now_ms: i64) -> Publish {
    Publish::new(key(), content.to_owned(), authorship(now_ms))
}

fn resulting_stable_version(edit: ConfigChangeResult) -> EntryWithAuthor {
    match edit.after {
        VersionsAfterChange::Stable(detail) => *detail,
        other => panic!("{other:?}"),
    }
}

fn resulting_gray_versions(edit: &ConfigChangeResult) -> GrayVersions {
    match &edit.after {
        VersionsAfterChange::Gray(_, all) | VersionsAfterChange::NoGray(_, all) => all.clone(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn publish_resets_omitted_attributes_except_app_name_and_tags() {
    let none = GrayVersions::default();
    let first = Publish {
        app_name: Some("app".into()),
        tags: Some(vec!["t1".into(), "t2".into()]),
        description: Some("d".into()),
        purpose: Some("u".into()),
        effect: Some("e".into()),
        schema: Some("s".into()),
        encrypted_data_key: "k".into(),
        kind: ConfigType::Yaml,
        ..publish_request("one", 1)
    };
    let edit = publish(
        VersionsBeforeChange {
            stable: None,
            grays: &none,
            stores_all_attributes: true,
            allows_long_gray_names: true,
            secrets: &crate::secret::Secrets::default(),
        },
        &first,
        change_ids(7),
    )
    .expect("inserts");
    assert_eq!(
        (edit.history.operation, &edit.history.content[..]),
        (Operation::Insert, &b"one"[..])
    );
    let inserted = resulting_stable_version(edit);

    let second = publish_request("two", 2);
    let before = VersionsBeforeChange {
        stable: Some(&inserted.entry),
        grays: &none,
        stores_all_attributes: true,
        allows_long_gray_names: true,
        secrets: &crate::secret::Secrets::default(),
    };
    let edit = publish(before, &second, change_ids(8)).expect("updates");
    assert!(edit.affects_clients);
    // The history row contains the previous content and the author of the config change.
    assert_eq!(
        (edit.history.operation, &edit.history.content[..]),
        (Operation::Update, &b"one"[..])
    );
    assert_eq!(
        (
            edit.history.attributes.kind,
            &*edit.history.user,
            edit.history.at_ms
        ),
        (ConfigType::Yaml, "u2", 2)
    );
    let updated = resulting_stable_version(edit);
    assert_eq!(
        (
            updated.entry.id,
            updated.entry.created_ms,
            updated.entry.modified_ms
        ),
        (ConfigId(7), 1, 2)
    );
    let kept = Attributes {
        app_name: "app".into(),
        tags: vec!["t1".into(), "t2".into()],
        ..Attributes::default()
    };
    assert_eq!(*updated.entry.attributes, kept);
    assert_eq!((updated.user.as_str(), updated.ip.as_str()), ("u2", "ip2"));

    let third = Publish {
        app_name: Some(String::new()),
        tags: Some(vec![]),
        ..publish_request("two", 3)
    };
    let before = VersionsBeforeChange {
        stable: Some(&updated.entry),
        grays: &none,
        stores_all_attributes: true,
        allows_long_gray_names: true,
        secrets: &crate::secret::Secrets::default(),
    };
    let edit = publish(before, &third, change_ids(9)).expect("updates");
    assert!(!edit.affects_clients, "the content is the same");
    assert_eq!(
        *resulting_stable_version(edit).entry.attributes,
        Attributes::default()
    );
}

#[test]
fn cas_inserts_when_absent_and_rejects_md5_mismatch() {
    let none = GrayVersions::default();
    let cas = |md5: Md5| Publish {
        precondition: PublishPrecondition::Md5(md5),
        ..publish_request("new", 1)
    };
    let absent = VersionsBeforeChange {
        stable: None,
        grays: &none,
        stores_all_attributes: true,
        allows_long_gray_names: true,
        secrets: &crate::secret::Secrets::default(),
    };
    let inserted =
        resulting_stable_version(publish(absent, &cas(Md5::of(b"any")), change_ids(1)).expect("inserts"));
    let present = VersionsBeforeChange {
        stable: Some(&inserted.entry),
        grays: &none,
        stores_all_attributes: true,
        allows_long_gray_names: true,
        secrets: &crate::secret::Secrets::default(),
    };
    assert_eq!(
        publish(present, &cas(Md5::of(b"any")), change_ids(2)),
        Err(PublishRejection::CasMismatch)
    );
    assert!(publish(present, &cas(Md5::of(b"new")), change_ids(2)).is_ok());
    // The expected MD5 is compared with the gray version, not with the stable version.
    let beta = Publish {
        version: VersionSelector::beta("10.0.0.1"),
        ..cas(Md5::of(b"any"))
    };
    assert!(publish(present, &beta, change_ids(3)).is_ok());
}

#[test]
fn removal_records_content_and_ignores_missing_config() {
    let none = GrayVersions::default();
    let inserted = resulting_stable_version(
        publish(
            VersionsBeforeChange {
                stable: None,
                grays: &none,
                stores_all_attributes: true,
                allows_long_gray_names: true,
                secrets: &crate::secret::Secrets::default(),
            },
            &publish_request("one", 1),
            change_ids(1),
        )
        .expect("inserts"),
    );
    let removal = Removal {
        key: key(),
        gray_name: None,
        authorship: authorship(2),
    };
    let edit = remove(
        VersionsBeforeChange {
            stable: Some(&inserted.entry),
            grays: &none,
            stores_all_attributes: true,
            allows_long_gray_names: true,
            secrets: &crate::secret::Secrets::default(),
        },
        &removal,
        change_ids(2),
    )
    .expect("removes");
    assert_eq!(edit.after, VersionsAfterChange::NoStable);
    assert_eq!(
        (edit.history.operation, &edit.history.content[..]),
        (Operation::Delete, &b"one"[..])
    );
    assert_eq!(
        remove(
            VersionsBeforeChange {
                stable: None,
                grays: &none,
                stores_all_attributes: true,
                allows_long_gray_names: true,
                secrets: &crate::secret::Secrets::default(),
            },
            &removal,
            change_ids(3)
        ),
        None
    );
    let gray = Removal {
        gray_name: Some("beta".into()),
        ..removal
    };
    assert_eq!(
        remove(
            VersionsBeforeChange {
                stable: Some(&inserted.entry),
                grays: &none,
                stores_all_attributes: true,
                allows_long_gray_names: true,
                secrets: &crate::secret::Secrets::default(),
            },
            &gray,
            change_ids(3)
        ),
        None
    );
}

#[test]
fn gray_versions_are_ordered_by_priority_and_limited() {
    let mut grays = GrayVersions::default();
    for (number, version) in [VersionSelector::tag("t1"), VersionSelector::beta("10.0.0.1")]
        .into_iter()
        .enumerate()
    {
        let one = Publish {
            version,
            ..publish_request(&format!("v{number}"), 1)
        };
        let edit = publish(
            VersionsBeforeChange {
                stable: None,
                grays: &grays,
                stores_all_attributes: true,
                allows_long_gray_names: true,
                secrets: &crate::secret::Secrets::default(),
            },
            &one,
            change_ids(number as u64),
        )
        .expect("publishes");
        assert!(edit.affects_clients);
        assert_eq!(edit.history.version, one.version);
        grays = resulting_gray_versions(&edit);
    }
    let client = super::super::Client {
        ip: "10.0.0.1",
        tag: Some("t1"),
        labels: None,
    };
    assert_eq!(
        grays.select_for_client(&client).map(|gray| &*gray.name),
        Some("beta")
    );

    // A changed rule is visible to clients even if the content stays the same.
    let moved = Publish {
        version: VersionSelector::beta("10.0.0.2"),
        ..publish_request("v1", 2)
    };
    let edit = publish(
        VersionsBeforeChange {
            stable: None,
            grays: &grays,
            stores_all_attributes: true,
            allows_long_gray_names: true,
            secrets: &crate::secret::Secrets::default(),
        },
        &moved,
        change_ids(5),
    )
    .expect("publishes");
    assert!(edit.affects_clients);
    assert_eq!(
        edit.history.version,
        VersionSelector::beta("10.0.0.1"),
        "what was there before"
    );

    for number in grays.as_slice().len()..GRAY_VERSIONS_MAX {
        let one = Publish {
            version: VersionSelector::tag(&format!("n{number}")),
            ..publish_request("x", 3)
        };
        grays = resulting_gray_versions(
            &publish(
                VersionsBeforeChange {
                    stable: None,
                    grays: &grays,
                    stores_all_attributes: true,
                    allows_long_gray_names: true,
                    secrets: &crate::secret::Secrets::default(),
                },
                &one,
                change_ids(9),
            )
            .expect("publishes"),
        );
    }
    let eleventh = Publish {
        version: VersionSelector::tag("one-more"),
        ..publish_request("x", 3)
    };
    let before = VersionsBeforeChange {
        stable: None,
        grays: &grays,
        stores_all_attributes: true,
        allows_long_gray_names: true,
        secrets: &crate::secret::Secrets::default(),
    };
    assert_eq!(
        publish(before, &eleventh, change_ids(9)),
        Err(PublishRejection::Gray(GrayError::TooMany))
    );
    let known = Publish {
        version: VersionSelector::tag("n5"),
        ..publish_request("y", 3)
    };
    assert!(publish(before, &known, change_ids(9)).is_ok());
}
