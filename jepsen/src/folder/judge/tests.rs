//! Tests that the checker accepts every permitted behaviour and rejects every incorrect one.

use super::*;
use crate::folder::case::{ERRORS, Place};
use crate::folder::sample::Shape;

const TABLE: &str = "state/keyspaces/1/tables/3";
const DAMAGED: &str = "12:00 ERROR the table 3 is damaged";

fn runs(served: Served, said: &str) -> Start {
    let (end, said) = (End::Runs, said.to_owned());
    Start { served, end, said }
}

fn serves() -> Start {
    runs(Served::Everything, "12:00  INFO nothing is damaged")
}

fn ends(said: &str) -> Start {
    Start {
        end: End::Ended(Some(1)),
        ..runs(Served::Nothing("not connected".into()), said)
    }
}

fn seen(starts: &[Start]) -> Seen {
    Seen {
        starts: starts.to_vec(),
        fault_happened: true,
        ..Seen::default()
    }
}

fn failing(call: &str) -> Case {
    let (call, path, number) = (call.to_owned(), None, 1);
    Case {
        shape: Shape::Lone,
        fault: Fault::Failing(Place { call, path, number }, ERRORS[0]),
    }
}

fn damaged(shape: Shape, damage: Damage) -> Case {
    let fault = Fault::Damage(damage, TABLE.into());
    Case { shape, fault }
}

#[track_caller]
fn accepts(case: &Case, seen: &Seen) {
    assert_eq!(judge(case, seen).err(), None);
}

#[track_caller]
fn rejects(case: &Case, seen: &Seen, reason: &str) {
    let wrong = judge(case, seen).expect_err("wrong behaviour");
    assert!(wrong.contains(reason), "{wrong}");
}

#[test]
fn no_start_may_lie_panic_crash_or_hang() {
    let ending = |end| Start { end, ..ends(DAMAGED) };
    let wrong = [
        (runs(Served::Wrong("404".into()), DAMAGED), "incorrect response"),
        (ends("thread 'main' panicked at open.rs:1\ndamaged"), "panicked"),
        (ending(End::Ended(None)), "crashed"),
        (
            ending(End::Ended(Some(0))),
            "exited with code 0 instead of running",
        ),
        (ending(End::IgnoredSigterm), "hangs"),
        (ending(End::Runs), "neither serves requests nor exits"),
    ];
    for (start, reason) in wrong {
        for case in [
            failing("read"),
            damaged(Shape::Lone, Damage::Cut),
            damaged(Shape::Member, Damage::Cut),
        ] {
            rejects(&case, &seen(&[start.clone(), serves()]), reason);
        }
    }
}

#[test]
fn a_passing_cause_is_named_and_leaves_no_trace() {
    let (case, named) = (failing("read"), ends("cannot read mark: Input/output error"));
    accepts(&case, &seen(&[named.clone(), serves()]));
    accepts(&case, &seen(&[serves(), serves()]));
    rejects(&case, &seen(&[ends(DAMAGED), serves()]), "does not mention");
    rejects(&case, &seen(&[named.clone(), ends(DAMAGED)]), "next start");
    let partly = runs(Served::Configs("500".into()), "");
    rejects(&case, &seen(&[named.clone(), partly]), "next start");
    let with_aside = |name: &str| Seen {
        aside: vec![name.to_owned()],
        ..seen(&[named.clone(), serves()])
    };
    rejects(&case, &with_aside("000001-state"), "aside/");
    rejects(&case, &with_aside("000001-wal-0.jnl-from-900"), "aside/");
    accepts(&failing("write"), &with_aside("000001-wal-0.jnl-from-900"));
    rejects(
        &failing("write"),
        &with_aside("000001-wal-0.jnl-from-0"),
        "aside/",
    );
}

#[test]
fn a_refusal_names_the_stray_file_or_the_missing_right() {
    let of = |fault| Case {
        shape: Shape::Member,
        fault,
    };
    let (stray, unreadable) = (
        of(Fault::Stray("wal/.nfs1".into())),
        of(Fault::Unreadable("mark".into())),
    );
    accepts(&stray, &seen(&[ends("remove db/wal/.nfs1"), serves()]));
    rejects(
        &stray,
        &seen(&[ends("Unrecoverable"), serves()]),
        "does not mention",
    );
    accepts(&unreadable, &seen(&[ends("mark: Permission denied"), serves()]));
    rejects(
        &unreadable,
        &seen(&[ends("the mark is lost"), serves()]),
        "does not mention",
    );
}

#[test]
fn a_stray_file_may_be_moved_aside_but_only_alone() {
    let (shape, fault) = (Shape::Lone, Fault::Stray("wal/.nfs1".into()));
    let case = Case { shape, fault };
    let mut moved = seen(&[serves(), serves()]);
    moved.lost.push("wal/.nfs1".into());
    rejects(&case, &moved, "was deleted");
    moved.aside.push("000001-.nfs1".into());
    accepts(&case, &moved);
    moved.aside.push("000002-wal".into());
    rejects(&case, &moved, "000002-wal was quarantined in aside/");
}

#[test]
fn a_member_heals_and_leaves_the_others_running() {
    let case = damaged(Shape::Member, Damage::Flipped);
    accepts(&case, &seen(&[ends(DAMAGED), serves()]));
    rejects(&case, &seen(&[ends(DAMAGED), ends(DAMAGED)]), "not recovered");
    rejects(
        &case,
        &seen(&[runs(Served::Configs("500".into()), DAMAGED)]),
        "not recovered",
    );
    let mut wrong = seen(&[serves()]);
    wrong.damaged_table_stays = true;
    rejects(&case, &wrong, "still has the corrupt table");
    let mut wrong = seen(&[serves()]);
    wrong.others_ended.push(String::new());
    rejects(&case, &wrong, "another node");
}

#[test]
fn a_lone_node_that_refuses_says_why_and_has_deleted_nothing() {
    let case = damaged(Shape::LoneCut, Damage::Missing);
    accepts(&case, &seen(&[ends(DAMAGED)]));
    rejects(
        &case,
        &seen(&[ends("Error: Unrecoverable")]),
        "does not report the cause",
    );
    rejects(&case, &seen(&[serves(), ends(DAMAGED)]), "after a restart");
    let mut wrong = seen(&[ends(DAMAGED)]);
    wrong.lost.push("wal/0.jnl".into());
    rejects(&case, &wrong, "were deleted");
    for damage in [Damage::History, Damage::Audit] {
        rejects(
            &damaged(Shape::Lone, damage),
            &seen(&[ends(DAMAGED)]),
            "does not serve",
        );
    }
}

#[test]
fn a_lone_node_that_serves_tells_of_damage_that_stays() {
    let case = damaged(Shape::Lone, Damage::History);
    let partly = |said| runs(Served::Configs("500".into()), said);
    accepts(&case, &seen(&[partly(DAMAGED), partly("")]));
    rejects(
        &case,
        &seen(&[partly(""), partly("")]),
        "does not report the corruption",
    );
    let mut silent = seen(&[serves(), serves()]);
    silent.damaged_table_stays = true;
    rejects(&case, &silent, "does not report the corruption");
    let mut merged = seen(&[serves(), serves()]);
    merged.lost.push(TABLE.into());
    accepts(&case, &merged);
    merged.aside.push("000001-state".into());
    rejects(&case, &merged, "were deleted");
}

#[test]
fn inspect_finds_a_damaged_table_and_deletes_nothing() {
    let case = damaged(Shape::Lone, Damage::Flipped);
    let inspected = |said: &str, has_ended, lost: &[&str]| Seen {
        inspection: Some(Inspection {
            has_ended,
            said: said.to_owned(),
            must_find: true,
            lost: lost.iter().map(PathBuf::from).collect(),
        }),
        ..seen(&[serves()])
    };
    accepts(&case, &inspected(DAMAGED, true, &[]));
    rejects(
        &case,
        &inspected("state: applied up to 7", true, &[]),
        "does not detect",
    );
    rejects(&case, &inspected(DAMAGED, false, &[]), "hangs");
    rejects(&case, &inspected(DAMAGED, true, &[TABLE]), "inspect` deleted");
}

#[test]
fn only_an_error_may_replace_the_right_answer() {
    let question = Question::config("a", "text");
    let answered = |status, body: &str| {
        let body = body.to_owned();
        compare(&question, Outcome::Done(Reply { status, body }), Served::Nothing)
    };
    assert_eq!(answered(200, "text"), None);
    assert!(matches!(answered(503, "starting"), Some(Served::Nothing(_))));
    assert!(matches!(answered(200, "older text"), Some(Served::Wrong(_))));
    assert!(matches!(
        answered(404, "config data not exist"),
        Some(Served::Wrong(_))
    ));
}
