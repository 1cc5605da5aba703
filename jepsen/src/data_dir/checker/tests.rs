//! Tests that the checker accepts every permitted behaviour and rejects every incorrect one.

use super::*;
use crate::data_dir::case::{ERRORS, SyscallSite};
use crate::data_dir::sample::SampleKind;

const TABLE: &str = "state/keyspaces/1/tables/3";
const DAMAGED: &str = "12:00 ERROR the table 3 is damaged";

fn runs(served: Served, said: &str) -> StartAttempt {
    let (end, said) = (ProcessOutcome::Runs, said.to_owned());
    StartAttempt { served, end, said }
}

fn serves() -> StartAttempt {
    runs(Served::Everything, "12:00  INFO nothing is damaged")
}

fn exits(said: &str) -> StartAttempt {
    StartAttempt {
        end: ProcessOutcome::Ended(Some(1)),
        ..runs(Served::Nothing("not connected".into()), said)
    }
}

fn observation(starts: &[StartAttempt]) -> Observation {
    Observation {
        starts: starts.to_vec(),
        fault_happened: true,
        ..Observation::default()
    }
}

fn failing(call: &str) -> Case {
    let (call, path, number) = (call.to_owned(), None, 1);
    Case {
        shape: SampleKind::Lone,
        fault: Fault::Failing(SyscallSite { call, path, number }, ERRORS[0]),
    }
}

fn damaged(shape: SampleKind, damage: Corruption) -> Case {
    let fault = Fault::Damage(damage, TABLE.into());
    Case { shape, fault }
}

#[track_caller]
fn accepts(case: &Case, seen: &Observation) {
    assert_eq!(check_case(case, seen).err(), None);
}

#[track_caller]
fn rejects(case: &Case, seen: &Observation, reason: &str) {
    let wrong = check_case(case, seen).expect_err("wrong behaviour");
    assert!(wrong.contains(reason), "{wrong}");
}

#[test]
fn wrong_response_panic_crash_and_hang_are_rejected() {
    let ending = |end| StartAttempt {
        end,
        ..exits(DAMAGED)
    };
    let wrong = [
        (runs(Served::Wrong("404".into()), DAMAGED), "incorrect response"),
        (exits("thread 'main' panicked at open.rs:1\ndamaged"), "panicked"),
        (ending(ProcessOutcome::Ended(None)), "crashed"),
        (
            ending(ProcessOutcome::Ended(Some(0))),
            "exited with code 0 instead of running",
        ),
        (ending(ProcessOutcome::IgnoredSigterm), "hangs"),
        (ending(ProcessOutcome::Runs), "neither serves requests nor exits"),
    ];
    for (start, reason) in wrong {
        for case in [
            failing("read"),
            damaged(SampleKind::Lone, Corruption::Cut),
            damaged(SampleKind::Member, Corruption::Cut),
        ] {
            rejects(&case, &observation(&[start.clone(), serves()]), reason);
        }
    }
}

#[test]
fn transient_fault_must_be_reported_and_leave_no_trace() {
    let (case, named) = (failing("read"), exits("cannot read mark: Input/output error"));
    accepts(&case, &observation(&[named.clone(), serves()]));
    accepts(&case, &observation(&[serves(), serves()]));
    rejects(
        &case,
        &observation(&[exits(DAMAGED), serves()]),
        "does not mention",
    );
    rejects(
        &case,
        &observation(&[named.clone(), exits(DAMAGED)]),
        "next start",
    );
    let partly = runs(Served::Configs("500".into()), "");
    rejects(&case, &observation(&[named.clone(), partly]), "next start");
    let with_aside = |name: &str| Observation {
        aside: vec![name.to_owned()],
        ..observation(&[named.clone(), serves()])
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
fn startup_error_must_name_stray_file_or_missing_permission() {
    let of = |fault| Case {
        shape: SampleKind::Member,
        fault,
    };
    let (stray, unreadable) = (
        of(Fault::Stray("wal/.nfs1".into())),
        of(Fault::Unreadable("mark".into())),
    );
    accepts(&stray, &observation(&[exits("remove db/wal/.nfs1"), serves()]));
    rejects(
        &stray,
        &observation(&[exits("Unrecoverable"), serves()]),
        "does not mention",
    );
    accepts(
        &unreadable,
        &observation(&[exits("mark: Permission denied"), serves()]),
    );
    rejects(
        &unreadable,
        &observation(&[exits("the mark is lost"), serves()]),
        "does not mention",
    );
}

#[test]
fn only_stray_file_may_be_quarantined() {
    let (shape, fault) = (SampleKind::Lone, Fault::Stray("wal/.nfs1".into()));
    let case = Case { shape, fault };
    let mut moved = observation(&[serves(), serves()]);
    moved.lost.push("wal/.nfs1".into());
    rejects(&case, &moved, "was deleted");
    moved.aside.push("000001-.nfs1".into());
    accepts(&case, &moved);
    moved.aside.push("000002-wal".into());
    rejects(&case, &moved, "000002-wal was quarantined in aside/");
}

#[test]
fn member_must_recover_without_crashing_peers() {
    let case = damaged(SampleKind::Member, Corruption::Flipped);
    accepts(&case, &observation(&[exits(DAMAGED), serves()]));
    rejects(
        &case,
        &observation(&[exits(DAMAGED), exits(DAMAGED)]),
        "not recovered",
    );
    rejects(
        &case,
        &observation(&[runs(Served::Configs("500".into()), DAMAGED)]),
        "not recovered",
    );
    let mut wrong = observation(&[serves()]);
    wrong.damaged_table_stays = true;
    rejects(&case, &wrong, "still has the corrupt table");
    let mut wrong = observation(&[serves()]);
    wrong.others_ended.push(String::new());
    rejects(&case, &wrong, "another node");
}

#[test]
fn failing_single_node_must_report_cause_and_delete_nothing() {
    let case = damaged(SampleKind::LoneCut, Corruption::Missing);
    accepts(&case, &observation(&[exits(DAMAGED)]));
    rejects(
        &case,
        &observation(&[exits("Error: Unrecoverable")]),
        "does not report the cause",
    );
    rejects(
        &case,
        &observation(&[serves(), exits(DAMAGED)]),
        "after a restart",
    );
    let mut wrong = observation(&[exits(DAMAGED)]);
    wrong.lost.push("wal/0.jnl".into());
    rejects(&case, &wrong, "were deleted");
    for damage in [Corruption::History, Corruption::Audit] {
        rejects(
            &damaged(SampleKind::Lone, damage),
            &observation(&[exits(DAMAGED)]),
            "does not serve",
        );
    }
}

#[test]
fn serving_single_node_must_report_remaining_corruption() {
    let case = damaged(SampleKind::Lone, Corruption::History);
    let partly = |said| runs(Served::Configs("500".into()), said);
    accepts(&case, &observation(&[partly(DAMAGED), partly("")]));
    rejects(
        &case,
        &observation(&[partly(""), partly("")]),
        "does not report the corruption",
    );
    let mut silent = observation(&[serves(), serves()]);
    silent.damaged_table_stays = true;
    rejects(&case, &silent, "does not report the corruption");
    let mut merged = observation(&[serves(), serves()]);
    merged.lost.push(TABLE.into());
    accepts(&case, &merged);
    merged.aside.push("000001-state".into());
    rejects(&case, &merged, "were deleted");
}

#[test]
fn inspect_must_find_corrupt_table_and_delete_nothing() {
    let case = damaged(SampleKind::Lone, Corruption::Flipped);
    let inspected = |said: &str, has_ended, lost: &[&str]| Observation {
        inspection: Some(Inspection {
            has_ended,
            said: said.to_owned(),
            must_find: true,
            lost: lost.iter().map(PathBuf::from).collect(),
        }),
        ..observation(&[serves()])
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
fn response_must_be_correct_or_error() {
    let question = ExpectedResponse::config("a", "text");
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
