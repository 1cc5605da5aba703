//! Tests of sessions and operation IDs: which operations are applied, deduplicated or reported as *unknown*.

use raft::Member;

use super::*;

const SAMPLE_OUTCOME: Outcome = Outcome::NamespaceDone;

fn operation(node: u64, incarnation: u64, boot: u64, counter: u64) -> OperationId {
    OperationId {
        node: NodeId(node),
        incarnation: Incarnation(incarnation),
        boot: Boot(boot),
        counter,
    }
}

fn sessions_with_open_session() -> Sessions {
    let mut sessions = Sessions::default();
    sessions.open(operation(1, 5, 1, 1), None);
    sessions
}

fn members(of: &[(u64, u64)]) -> Configuration {
    let member = |(id, incarnation): &(u64, u64)| {
        let id = NodeId(*id);
        let incarnation = Incarnation(*incarnation);
        (
            id,
            Member {
                id,
                incarnation,
                address: "localhost:1".into(),
            },
        )
    };
    Configuration {
        members: of.iter().map(member).collect(),
        ..Configuration::default()
    }
}

#[test]
fn window_advances_with_newest_counter() {
    let mut sessions = sessions_with_open_session();
    for counter in [1, 2, 100] {
        assert_eq!(
            sessions.check_duplicate(operation(1, 5, 1, counter), 1),
            DedupResult::Fresh
        );
        sessions.record_outcome(operation(1, 5, 1, counter), SAMPLE_OUTCOME);
    }
    let newest = operation(1, 5, 1, DEDUP_WINDOW + 1);
    assert_eq!(sessions.check_duplicate(newest, 1), DedupResult::Fresh);
    sessions.record_outcome(newest, SAMPLE_OUTCOME);
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 1, 1), 1),
        DedupResult::Unknown,
        "just out of the window"
    );
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 1, 2), 1),
        DedupResult::Repeated(SAMPLE_OUTCOME),
        "just inside"
    );
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 1, 3), 1),
        DedupResult::Fresh,
        "never seen"
    );
    let session = sessions.get(NodeId(1)).expect("a session");
    assert_eq!((session.low_watermark, session.outcomes.len()), (2, 3));
}

#[test]
fn extreme_counters_and_watermarks_are_harmless() {
    let mut sessions = sessions_with_open_session();
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 1, 7), u64::MAX),
        DedupResult::Fresh,
        "above itself: taken as itself"
    );
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 1, 6), 0),
        DedupResult::Unknown
    );
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 1, u64::MAX), 0),
        DedupResult::Fresh
    );
    sessions.record_outcome(operation(1, 5, 1, u64::MAX), SAMPLE_OUTCOME);
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 1, u64::MAX), 0),
        DedupResult::Repeated(SAMPLE_OUTCOME)
    );
    assert_eq!(
        sessions
            .get(NodeId(1))
            .expect("a session")
            .outcomes_in_block(u64::MAX / OUTCOME_BLOCK_SIZE)
            .count(),
        1
    );
}

#[test]
fn only_member_with_higher_boot_number_opens_session() {
    let mut sessions = sessions_with_open_session();
    sessions.record_outcome(operation(1, 5, 1, 9), SAMPLE_OUTCOME);
    let present = sessions.clone();
    sessions.open(operation(1, 5, 1, 1), None);
    sessions.open(operation(1, 5, 0, 1), None);
    sessions.open(operation(1, 4, 7, 1), None);
    sessions.open(operation(1, 5, 2, 1), Some(&members(&[(1, 6)])));
    assert_eq!(sessions, present);
    sessions.open(operation(1, 5, 2, 1), Some(&members(&[(1, 5)])));
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 1, 9), 1),
        DedupResult::Unknown
    );
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 2, 9), 1),
        DedupResult::Fresh
    );
}

#[test]
fn any_new_incarnation_opens_session_after_removal() {
    let mut sessions = sessions_with_open_session();
    sessions.close_non_member_sessions(&members(&[(2, 1)]));
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 1, 1), 1),
        DedupResult::Unknown
    );
    let back = members(&[(1, 3)]);
    sessions.open(operation(1, 5, 9, 1), Some(&back));
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 9, 1), 1),
        DedupResult::Unknown,
        "not a member any more"
    );
    sessions.open(operation(1, 3, 1, 1), Some(&back));
    assert_eq!(
        sessions.check_duplicate(operation(1, 3, 1, 1), 1),
        DedupResult::Fresh
    );
}

#[test]
fn take_dirty_rows_returns_every_changed_row() {
    let mut sessions = sessions_with_open_session();
    for counter in [1, 2, 64, 200] {
        assert_eq!(
            sessions.check_duplicate(operation(1, 5, 1, counter), 1),
            DedupResult::Fresh
        );
        sessions.record_outcome(operation(1, 5, 1, counter), SAMPLE_OUTCOME);
    }
    let changes = sessions.take_dirty_rows();
    assert_eq!(changes.sessions, BTreeSet::from([NodeId(1)]));
    assert_eq!(
        changes.blocks,
        BTreeSet::from([(NodeId(1), 0), (NodeId(1), 1), (NodeId(1), 3)])
    );
    // Raising the low watermark discards the first block of command outcomes and leaves the other blocks intact.
    assert_eq!(
        sessions.check_duplicate(operation(1, 5, 1, 201), 3),
        DedupResult::Fresh
    );
    let changes = sessions.take_dirty_rows();
    assert_eq!(changes.sessions, BTreeSet::from([NodeId(1)]));
    assert_eq!(changes.blocks, BTreeSet::from([(NodeId(1), 0)]));
    assert_eq!(
        sessions
            .get(NodeId(1))
            .expect("a session")
            .outcomes_in_block(0)
            .count(),
        0
    );
    assert_eq!(sessions.take_dirty_rows(), DirtyRows::default());
}
