//! Tests that the checker accepts every permitted behaviour and rejects every incorrect one.

use super::*;
use crate::data_dir::case::{INJECTED_ERRORS, SyscallSite};
use crate::data_dir::sample::SampleKind;

const SAMPLE_SST_PATH: &str = "state/keyspaces/1/tables/3";
const CORRUPTION_LOG_LINE: &str = "12:00 ERROR the table 3 is damaged";

fn running_start_attempt(served: ServedData, output: &str) -> StartAttempt {
    let (end, output) = (ProcessOutcome::Running, output.to_owned());
    StartAttempt { served, end, output }
}

fn serving_start_attempt() -> StartAttempt {
    running_start_attempt(ServedData::Everything, "12:00  INFO nothing is damaged")
}

fn exited_start_attempt(output: &str) -> StartAttempt {
    StartAttempt {
        end: ProcessOutcome::Exited(Some(1)),
        ..running_start_attempt(ServedData::Nothing("not connected".into()), output)
    }
}

fn observed_behavior(starts: &[StartAttempt]) -> ObservedBehavior {
    ObservedBehavior {
        starts: starts.to_vec(),
        fault_happened: true,
        ..ObservedBehavior::default()
    }
}

fn failing_syscall_case(call: &str) -> FaultCase {
    let (call, path, number) = (call.to_owned(), None, 1);
    FaultCase {
        sample_kind: SampleKind::Lone,
        fault: Fault::Failing(SyscallSite { call, path, number }, INJECTED_ERRORS[0]),
    }
}

fn corruption_case(sample_kind: SampleKind, damage: Corruption) -> FaultCase {
    let fault = Fault::Damage(damage, SAMPLE_SST_PATH.into());
    FaultCase { sample_kind, fault }
}

#[track_caller]
fn assert_accepted(case: &FaultCase, seen: &ObservedBehavior) {
    assert_eq!(check_case(case, seen).err(), None);
}

#[track_caller]
fn assert_rejected(case: &FaultCase, seen: &ObservedBehavior, reason: &str) {
    let wrong = check_case(case, seen).expect_err("wrong behaviour");
    assert!(wrong.contains(reason), "{wrong}");
}

#[test]
fn wrong_response_panic_crash_and_hang_are_rejected() {
    let ending = |end| StartAttempt {
        end,
        ..exited_start_attempt(CORRUPTION_LOG_LINE)
    };
    let wrong = [
        (
            running_start_attempt(ServedData::Wrong("404".into()), CORRUPTION_LOG_LINE),
            "incorrect response",
        ),
        (
            exited_start_attempt("thread 'main' panicked at open.rs:1\ndamaged"),
            "panicked",
        ),
        (ending(ProcessOutcome::Exited(None)), "crashed"),
        (
            ending(ProcessOutcome::Exited(Some(0))),
            "exited with code 0 instead of running",
        ),
        (ending(ProcessOutcome::IgnoredSigterm), "hangs"),
        (
            ending(ProcessOutcome::Running),
            "neither serves requests nor exits",
        ),
    ];
    for (start, reason) in wrong {
        for case in [
            failing_syscall_case("read"),
            corruption_case(SampleKind::Lone, Corruption::Truncated),
            corruption_case(SampleKind::Member, Corruption::Truncated),
        ] {
            assert_rejected(
                &case,
                &observed_behavior(&[start.clone(), serving_start_attempt()]),
                reason,
            );
        }
    }
}

#[test]
fn transient_fault_must_be_reported_and_leave_no_trace() {
    let (case, named) = (
        failing_syscall_case("read"),
        exited_start_attempt("cannot read mark: Input/output error"),
    );
    assert_accepted(
        &case,
        &observed_behavior(&[named.clone(), serving_start_attempt()]),
    );
    assert_accepted(
        &case,
        &observed_behavior(&[serving_start_attempt(), serving_start_attempt()]),
    );
    assert_rejected(
        &case,
        &observed_behavior(&[exited_start_attempt(CORRUPTION_LOG_LINE), serving_start_attempt()]),
        "does not mention",
    );
    assert_rejected(
        &case,
        &observed_behavior(&[named.clone(), exited_start_attempt(CORRUPTION_LOG_LINE)]),
        "next start",
    );
    let partly = running_start_attempt(ServedData::Configs("500".into()), "");
    assert_rejected(&case, &observed_behavior(&[named.clone(), partly]), "next start");
    let with_aside = |name: &str| ObservedBehavior {
        quarantined: vec![name.to_owned()],
        ..observed_behavior(&[named.clone(), serving_start_attempt()])
    };
    assert_rejected(&case, &with_aside("000001-state"), "aside/");
    assert_rejected(&case, &with_aside("000001-wal-0.jnl-from-900"), "aside/");
    assert_accepted(
        &failing_syscall_case("write"),
        &with_aside("000001-wal-0.jnl-from-900"),
    );
    assert_rejected(
        &failing_syscall_case("write"),
        &with_aside("000001-wal-0.jnl-from-0"),
        "aside/",
    );
}

#[test]
fn startup_error_must_name_stray_file_or_missing_permission() {
    let of = |fault| FaultCase {
        sample_kind: SampleKind::Member,
        fault,
    };
    let (stray, unreadable) = (
        of(Fault::Stray("wal/.nfs1".into())),
        of(Fault::Unreadable("mark".into())),
    );
    assert_accepted(
        &stray,
        &observed_behavior(&[
            exited_start_attempt("remove db/wal/.nfs1"),
            serving_start_attempt(),
        ]),
    );
    assert_rejected(
        &stray,
        &observed_behavior(&[exited_start_attempt("Unrecoverable"), serving_start_attempt()]),
        "does not mention",
    );
    assert_accepted(
        &unreadable,
        &observed_behavior(&[
            exited_start_attempt("mark: Permission denied"),
            serving_start_attempt(),
        ]),
    );
    assert_rejected(
        &unreadable,
        &observed_behavior(&[exited_start_attempt("the mark is lost"), serving_start_attempt()]),
        "does not mention",
    );
}

#[test]
fn only_stray_file_may_be_quarantined() {
    let (sample_kind, fault) = (SampleKind::Lone, Fault::Stray("wal/.nfs1".into()));
    let case = FaultCase { sample_kind, fault };
    let mut moved = observed_behavior(&[serving_start_attempt(), serving_start_attempt()]);
    moved.lost.push("wal/.nfs1".into());
    assert_rejected(&case, &moved, "was deleted");
    moved.quarantined.push("000001-.nfs1".into());
    assert_accepted(&case, &moved);
    moved.quarantined.push("000002-wal".into());
    assert_rejected(&case, &moved, "000002-wal was quarantined in aside/");
}

#[test]
fn member_must_recover_without_crashing_peers() {
    let case = corruption_case(SampleKind::Member, Corruption::Flipped);
    assert_accepted(
        &case,
        &observed_behavior(&[exited_start_attempt(CORRUPTION_LOG_LINE), serving_start_attempt()]),
    );
    assert_rejected(
        &case,
        &observed_behavior(&[
            exited_start_attempt(CORRUPTION_LOG_LINE),
            exited_start_attempt(CORRUPTION_LOG_LINE),
        ]),
        "not recovered",
    );
    assert_rejected(
        &case,
        &observed_behavior(&[running_start_attempt(
            ServedData::Configs("500".into()),
            CORRUPTION_LOG_LINE,
        )]),
        "not recovered",
    );
    let mut wrong = observed_behavior(&[serving_start_attempt()]);
    wrong.damaged_table_stays = true;
    assert_rejected(&case, &wrong, "still has the corrupt table");
    let mut wrong = observed_behavior(&[serving_start_attempt()]);
    wrong.exited_peers.push(String::new());
    assert_rejected(&case, &wrong, "another node");
}

#[test]
fn failing_single_node_must_report_cause_and_delete_nothing() {
    let case = corruption_case(SampleKind::LoneCut, Corruption::Missing);
    assert_accepted(
        &case,
        &observed_behavior(&[exited_start_attempt(CORRUPTION_LOG_LINE)]),
    );
    assert_rejected(
        &case,
        &observed_behavior(&[exited_start_attempt("Error: Unrecoverable")]),
        "does not report the cause",
    );
    assert_rejected(
        &case,
        &observed_behavior(&[serving_start_attempt(), exited_start_attempt(CORRUPTION_LOG_LINE)]),
        "after a restart",
    );
    let mut wrong = observed_behavior(&[exited_start_attempt(CORRUPTION_LOG_LINE)]);
    wrong.lost.push("wal/0.jnl".into());
    assert_rejected(&case, &wrong, "were deleted");
    for damage in [Corruption::History, Corruption::Audit] {
        assert_rejected(
            &corruption_case(SampleKind::Lone, damage),
            &observed_behavior(&[exited_start_attempt(CORRUPTION_LOG_LINE)]),
            "does not serve",
        );
    }
}

#[test]
fn serving_single_node_must_report_remaining_corruption() {
    let case = corruption_case(SampleKind::Lone, Corruption::History);
    let partly = |output| running_start_attempt(ServedData::Configs("500".into()), output);
    assert_accepted(
        &case,
        &observed_behavior(&[partly(CORRUPTION_LOG_LINE), partly("")]),
    );
    assert_rejected(
        &case,
        &observed_behavior(&[partly(""), partly("")]),
        "does not report the corruption",
    );
    let mut silent = observed_behavior(&[serving_start_attempt(), serving_start_attempt()]);
    silent.damaged_table_stays = true;
    assert_rejected(&case, &silent, "does not report the corruption");
    let mut merged = observed_behavior(&[serving_start_attempt(), serving_start_attempt()]);
    merged.lost.push(SAMPLE_SST_PATH.into());
    assert_accepted(&case, &merged);
    merged.quarantined.push("000001-state".into());
    assert_rejected(&case, &merged, "were deleted");
}

#[test]
fn inspect_must_find_corrupt_table_and_delete_nothing() {
    let case = corruption_case(SampleKind::Lone, Corruption::Flipped);
    let inspected = |output: &str, has_exited, lost: &[&str]| ObservedBehavior {
        inspection: Some(InspectCommandResult {
            has_exited,
            output: output.to_owned(),
            must_find: true,
            lost: lost.iter().map(PathBuf::from).collect(),
        }),
        ..observed_behavior(&[serving_start_attempt()])
    };
    assert_accepted(&case, &inspected(CORRUPTION_LOG_LINE, true, &[]));
    assert_rejected(
        &case,
        &inspected("state: applied up to 7", true, &[]),
        "does not detect",
    );
    assert_rejected(&case, &inspected(CORRUPTION_LOG_LINE, false, &[]), "hangs");
    assert_rejected(
        &case,
        &inspected(CORRUPTION_LOG_LINE, true, &[SAMPLE_SST_PATH]),
        "inspect` deleted",
    );
}

#[test]
fn response_must_be_correct_or_error() {
    let question = ExpectedResponse::for_config("a", "text");
    let answered = |status, body: &str| {
        let body = body.to_owned();
        compare_response(
            &question,
            Outcome::Done(Reply { status, body }),
            ServedData::Nothing,
        )
    };
    assert_eq!(answered(200, "text"), None);
    assert!(matches!(answered(503, "starting"), Some(ServedData::Nothing(_))));
    assert!(matches!(answered(200, "older text"), Some(ServedData::Wrong(_))));
    assert!(matches!(
        answered(404, "config data not exist"),
        Some(ServedData::Wrong(_))
    ));
}
