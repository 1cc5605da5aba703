//! The decision table. `tests/simulation` tests sequences of decisions.

use super::*;
use crate::follow::PendingWrite;
use crate::model::Md5;
use crate::naming::Instance;

const RULES: MergeRules = MergeRules {
    winner: SyncSide::Remote,
    mode: MergeMode::TwoWay,
    now_ms: 100_000,
};

/// The first character is the content and the second, if any, the type. An empty string is a missing item.
fn version(text: &str) -> Option<Fingerprint> {
    let (content, kind) = text.split_at_checked(1)?;
    let fields = (!kind.is_empty())
        .then(|| (Field::TYPE, digest(kind)))
        .into_iter()
        .collect();
    Some(Fingerprint {
        md5: Md5::of(content.as_bytes()),
        fields,
    })
}

fn bases(text: &str) -> KnownBases {
    let own = ItemBase {
        synced: version(text).map(Sides::both),
        synced_at: 1,
        ..ItemBase::default()
    };
    KnownBases {
        own,
        ..KnownBases::default()
    }
}

fn outcome(local: &str, remote: &str, bases: &KnownBases, rules: MergeRules) -> String {
    let decision = decide(
        Sides {
            local: version(local).as_ref(),
            remote: version(remote).as_ref(),
        },
        bases,
        rules,
    );
    let writes = [SyncSide::Local, SyncSide::Remote]
        .into_iter()
        .filter_map(|side| {
            let action = match decision.writes[side].as_ref()? {
                ItemWrite::Update(fields) => fields
                    .iter()
                    .map(|it| ["Content", "Type"][it.0 as usize])
                    .collect(),
                other => format!("{other:?}"),
            };
            Some(format!(
                "{side:?} {action}{}",
                if decision.conflicts[side] { "!" } else { "" }
            ))
        });
    Vec::from_iter(writes.chain(decision.hold.map(|hold| format!("{hold:?}")))).join(", ")
}

#[test]
fn each_field_follows_the_side_that_changed_it() {
    for (base, local, remote, expected) in [
        ("", "", "", ""),
        ("", "a", "a", ""),
        ("b", "a", "a", ""),
        ("a", "", "", ""),
        ("", "", "a", "Local Create"),
        ("", "a", "", "Remote Create"),
        ("a", "a", "b", "Local Content"),
        ("a", "b", "a", "Remote Content"),
        ("a", "a", "", "Local Delete"),
        ("a", "", "a", "Remote Delete"),
        ("", "a", "b", "Local Content!"),
        ("c", "a", "b", "Local Content!"),
        ("a", "b", "", "Remote Create!"),
        ("ax", "", "ay", "Local Create!"),
        ("ax", "ay", "bx", "Local Content, Remote Type"),
        ("ax", "ay", "a", ""),
        ("a", "ay", "bx", "Local Content, UndecidedFields"),
    ] {
        assert_eq!(
            outcome(local, remote, &bases(base), RULES),
            expected,
            "{base} {local} {remote}"
        );
    }
    assert_eq!(
        outcome(
            "a",
            "b",
            &bases("c"),
            MergeRules {
                winner: SyncSide::Local,
                ..RULES
            }
        ),
        "Remote Content!"
    );
}

#[test]
fn sides_may_store_the_same_content_differently() {
    let mut known = bases("a");
    known.own.synced.as_mut().expect("a base").remote = version("A").expect("a version");
    assert_eq!(
        ["A", "B"].map(|remote| outcome("a", remote, &known, RULES)),
        ["", "Local Content"]
    );
}

#[test]
fn leftover_write_is_undecided_only_if_its_outcome_matters() {
    let mut known = bases("a");
    known.own.pending = Some(PendingWrite {
        after: version("b").map(Sides::both),
        fields: vec![Field::CONTENT],
        at_ms: 0,
    });
    for (local, remote, expected) in [
        ("b", "b", ""),
        ("a", "b", "Remote Content"),
        ("b", "a", "Undecided"),
        ("a", "a", ""),
        ("b", "c", "Local Content!"),
    ] {
        assert_eq!(
            outcome(local, remote, &known, RULES),
            expected,
            "{local} {remote}"
        );
    }
    assert_eq!(
        outcome("a", "a", &known, MergeRules { now_ms: 1, ..RULES }),
        "InFlight"
    );
}

#[test]
fn newer_base_of_possible_alias_makes_difference_undecided() {
    let mut known = bases("a");
    known.resembling.push(bases("b").own);
    assert_eq!(outcome("a", "b", &known, RULES), "Local Content");
    known.resembling[0].synced_at = 2;
    assert_eq!(outcome("a", "b", &known, RULES), "Undecided");
    assert_eq!(outcome("b", "a", &known, RULES), "Remote Content");
}

#[test]
fn first_record_of_an_undecided_item_is_older_than_the_base_of_an_alias() {
    let alias = ItemBase {
        synced_at: 2,
        ..bases("b").own
    };
    let mut known = KnownBases {
        own: ItemBase::default(),
        resembling: vec![alias],
        is_finished: false,
    };
    let remote = version("b");
    let current = Sides {
        local: None,
        remote: remote.as_ref(),
    };
    known.own = ItemBase {
        revision: 3,
        ..decide(current, &known, RULES).base
    };
    assert_eq!(outcome("", "b", &known, RULES), "Undecided");
}

#[test]
fn only_remote_changes_after_a_finish_are_undecided() {
    for (base, local, remote, expected) in [
        ("a", "a", "b", "Undecided"),
        ("a", "a", "", "Undecided"),
        ("", "", "a", "Undecided"),
        ("a", "b", "c", "Undecided"),
        ("a", "b", "", "Undecided"),
        ("a", "b", "a", "Remote Content"),
        ("a", "", "a", "Remote Delete"),
        ("", "a", "", "Remote Create"),
    ] {
        let known = KnownBases {
            is_finished: true,
            ..bases(base)
        };
        for winner in [SyncSide::Local, SyncSide::Remote] {
            let found = outcome(local, remote, &known, MergeRules { winner, ..RULES });
            assert_eq!(found, expected, "{base} {local} {remote}");
        }
    }
}

#[test]
fn replica_never_writes_to_remote() {
    let rules = MergeRules {
        mode: MergeMode::Replica,
        ..RULES
    };
    for (base, local, remote, expected) in [
        ("a", "b", "a", "Local Content!"),
        ("a", "", "a", "Local Create"),
        ("a", "a", "", "Local Delete"),
        ("", "a", "", "LocalOnly"),
        ("a", "b", "", "LocalOnly"),
    ] {
        assert_eq!(
            outcome(local, remote, &bases(base), rules),
            expected,
            "{base} {local} {remote}"
        );
    }
}

#[test]
fn instance_disabled_before_first_sync_stays_disabled() {
    let [on, off] = [true, false].map(|enabled| {
        Fingerprint::of_instance(&Instance {
            enabled,
            ..Instance::default()
        })
    });
    let decision = decide(
        Sides {
            local: Some(&off),
            remote: Some(&on),
        },
        &bases(""),
        RULES,
    );
    assert_eq!(
        decision.writes,
        Sides {
            local: None,
            remote: Some(ItemWrite::Update(vec![Field::ENABLED]))
        }
    );
}
