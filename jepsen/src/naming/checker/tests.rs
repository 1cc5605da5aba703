//! Tests the naming checker with valid histories, and with invalid ones that differ from them in a single event.

use super::super::history::RegistrationEnd;
use super::*;
use crate::chaos::history::{FaultSpan, Outage};

/// Builds a test history of one service on three nodes. Times are in milliseconds.
struct RunRecordBuilder(RunRecord);

const MS: Micros = 1_000;

impl RunRecordBuilder {
    fn new() -> Self {
        Self(RunRecord::default())
    }

    /// Adds a registration of instance 7, which node 0 acknowledges within a millisecond.
    fn with_registration(mut self, keeper: u32, way: ClientProtocol, at: u64) -> Self {
        let life = Registration {
            keeper,
            instance: 7,
            service: 0,
            way,
            node: 0,
            asked: at * MS,
            acknowledged: Some((at + 1) * MS),
            kept: Vec::new(),
            answered: None,
            expires: 30 * SECOND,
            end: None,
        };
        self.0.lives.insert(keeper, life);
        self
    }

    fn with_heartbeats(mut self, keeper: u32, from: u64, to: u64) -> Self {
        let life = self.0.lives.get_mut(&keeper).expect("registered");
        life.kept.extend((from..to).step_by(1000).map(|at| at * MS));
        life.answered = life.kept.last().map(|sent| sent + MS);
        self
    }

    fn with_registration_end(mut self, keeper: u32, how: EndReason, at: u64) -> Self {
        let life = self.0.lives.get_mut(&keeper).expect("registered");
        let acknowledged = (how == EndReason::Deregistered).then_some((at + 1) * MS);
        life.end = Some(RegistrationEnd {
            how,
            asked: at * MS,
            acknowledged,
            node: 0,
        });
        self
    }

    fn with_outage(mut self, what: Outage, from: u64, to: u64) -> Self {
        self.0.faults.push(FaultSpan {
            name: String::new(),
            broken: vec![what],
            from: from * MS,
            to: to * MS,
        });
        self
    }

    /// Adds an instance list from the node every 100 ms. Each list has instance 7 with this registration ID, or is
    /// empty.
    fn with_lists(mut self, node: usize, keeper: Option<u32>, from: u64, to: u64) -> Self {
        for at in (from..to).step_by(100) {
            self.0.seen.push(ObservedList {
                node,
                service: 0,
                via: ListSource::List,
                asked: at * MS,
                answered: (at + 2) * MS,
                stamp: i64::try_from(from + 1).expect("small"),
                hosts: keeper.map(|keeper| (7, keeper, true)).into_iter().collect(),
            });
        }
        self
    }

    fn with_indeterminate_request(mut self, at: u64) -> Self {
        self.0.doubts.push(IndeterminateRequest {
            instance: 7,
            at: at * MS,
        });
        self
    }

    fn violations(&self) -> Vec<String> {
        check(&self.0, 3).violations
    }

    fn assert_passes(&self) {
        assert_eq!(self.violations(), Vec::<String>::new());
    }

    fn assert_fails(&self, kind: &str) {
        let found = self.violations();
        assert!(
            found.len() == 1 && found.iter().all(|one| one.starts_with(kind)),
            "{kind} wanted: {found:?}"
        );
    }
}

#[test]
fn valid_registration_is_checked_and_passes() {
    let created = RunRecordBuilder::new()
        .with_registration(1, ClientProtocol::Http, 1000)
        .with_heartbeats(1, 2000, 20_000)
        .with_registration_end(1, EndReason::Deregistered, 20_000)
        .with_lists(1, None, 0, 900)
        .with_lists(1, Some(1), 1100, 20_000)
        .with_lists(1, None, 20_100, 40_000);
    created.assert_passes();
    let findings = check(&created.0, 3);
    assert!(findings.presence_checks > 100 && findings.absence_checks > 100);
}

#[test]
fn live_instance_missing_from_list_is_violation() {
    let lost = |created: RunRecordBuilder| {
        created
            .with_registration(1, ClientProtocol::Http, 1000)
            .with_heartbeats(1, 2000, 20_000)
            .with_lists(1, Some(1), 1100, 4000)
            .with_lists(1, None, 4000, 4100)
    };
    lost(RunRecordBuilder::new()).assert_fails("missing instance");
    // A missing instance is a violation even if a link is cut or another node crashed.
    lost(RunRecordBuilder::new().with_outage(Outage::Cut(0, 1), 3000, 4050)).assert_fails("missing instance");
    lost(RunRecordBuilder::new().with_outage(Outage::Dead(0), 3000, 4050)).assert_fails("missing instance");
    // An instance may be missing if the queried node itself crashed, until the node's links are healed.
    lost(RunRecordBuilder::new().with_outage(Outage::Dead(1), 3000, 3990)).assert_passes();
}

#[test]
fn instance_must_be_listed_after_fault_free_period() {
    let made = |faults: bool| {
        let made = RunRecordBuilder::new()
            .with_registration(1, ClientProtocol::Grpc, 1000)
            .with_lists(1, None, 1100, 9000);
        if faults {
            made.with_outage(Outage::Cut(0, 1), 2000, 8000)
        } else {
            made
        }
    };
    made(false).assert_fails("missing instance");
    made(true).assert_passes();
    made(true)
        .with_lists(1, None, 14_000, 14_500)
        .assert_fails("missing instance");
}

#[test]
fn instance_without_heartbeats_may_expire() {
    let made = |beats_to| {
        RunRecordBuilder::new()
            .with_registration(1, ClientProtocol::Http, 1000)
            .with_heartbeats(1, 2000, beats_to)
            .with_lists(1, Some(1), 1100, 20_000)
            .with_lists(1, None, 20_000, 20_500)
    };
    made(20_000).assert_fails("missing instance");
    // The instance may be missing, because no heartbeat was acknowledged for ten seconds.
    made(9000).assert_passes();
}

#[test]
fn heartbeat_for_known_instance_must_not_return_20404() {
    let made = |at: u64| {
        RunRecordBuilder::new()
            .with_registration(1, ClientProtocol::Http, 1000)
            .with_heartbeats(1, 2000, at)
            .with_registration_end(1, EndReason::Forgotten, at)
            .with_lists(0, Some(1), 1100, at - 100)
    };
    made(9000).assert_fails("missing instance");
    made(5000).assert_passes();
    made(9000)
        .with_outage(Outage::Cut(1, 2), 2000, 8900)
        .assert_passes();
    made(9000)
        .with_outage(Outage::Dead(1), 8000, 8900)
        .assert_passes();
}

#[test]
fn restarted_node_must_not_return_empty_list() {
    let made = |instances: u32, empty_at| {
        let mut made = RunRecordBuilder::new();
        for keeper in 1..=instances {
            made = made.with_registration(keeper, ClientProtocol::Grpc, 1000);
            let life = made.0.lives.get_mut(&keeper).expect("registered");
            life.instance = keeper;
        }
        for place in 0..3 {
            made = made.with_outage(Outage::Dead(place), 5000, 6000);
        }
        for keeper in 1..=instances {
            made = made.with_registration_end(keeper, EndReason::Broken, 5100);
        }
        made.with_lists(1, None, empty_at, empty_at + 100)
    };
    // All nodes died, so no other node could return the instances. An empty list is still an error.
    made(3, 6500).assert_fails("empty");
    // An instance that its client removes later must still be listed.
    made(3, 6500)
        .with_registration_end(1, EndReason::Died, 9000)
        .assert_fails("empty");
    made(2, 6500).assert_passes();
    made(3, 13_000).assert_passes();
    made(4, 6500)
        .with_registration_end(1, EndReason::Died, 5050)
        .with_registration_end(2, EndReason::Died, 5050)
        .assert_passes();
}

#[test]
fn instance_must_stay_listed_if_its_node_died() {
    let made = |dead| {
        let made = RunRecordBuilder::new()
            .with_registration(1, ClientProtocol::Grpc, 1000)
            .with_registration_end(1, EndReason::Broken, 4000)
            .with_lists(1, Some(1), 1100, 4000)
            .with_lists(1, None, 4500, 4600);
        if dead {
            made.with_outage(Outage::Dead(0), 3990, 6000)
        } else {
            made
        }
    };
    made(true).assert_fails("missing instance");
    made(false).assert_passes();
    // The instance may be missing, because the client later tried to remove it.
    made(true)
        .with_registration(2, ClientProtocol::Grpc, 4100)
        .with_registration_end(2, EndReason::Died, 4200)
        .assert_passes();
}

#[test]
fn reappearing_deregistered_instance_is_violation() {
    let ghost = |created: RunRecordBuilder| {
        created
            .with_registration(1, ClientProtocol::Http, 1000)
            .with_registration_end(1, EndReason::Deregistered, 2000)
            .with_outage(Outage::Cut(0, 2), 1900, 60_000)
            .with_lists(1, Some(1), 1100, 2000)
            .with_lists(1, None, 2100, 3000)
            .with_lists(1, Some(1), 3000, 3200)
    };
    ghost(RunRecordBuilder::new()).assert_fails("stale instance");
    // A request with an unknown outcome may have registered the instance again.
    ghost(RunRecordBuilder::new().with_indeterminate_request(1500)).assert_passes();
    // Another node acknowledged a heartbeat shortly before the deregistration. If the two nodes are disconnected, that
    // heartbeat may have the higher timestamp.
    ghost(RunRecordBuilder::new())
        .with_heartbeats(1, 1980, 1990)
        .assert_passes();
    ghost(RunRecordBuilder::new())
        .with_heartbeats(1, 1900, 1910)
        .assert_fails("stale instance");
    // The instance may reappear, because the client is registering it again.
    ghost(RunRecordBuilder::new())
        .with_registration(2, ClientProtocol::Http, 2950)
        .assert_passes();
    // The restarted node may have loaded instances from a node that missed the deregistration, or the tombstone was
    // lost when its node crashed.
    ghost(RunRecordBuilder::new().with_outage(Outage::Dead(1), 2950, 2990)).assert_passes();
    ghost(RunRecordBuilder::new().with_outage(Outage::Dead(0), 2500, 2990)).assert_passes();
}

#[test]
fn late_registration_may_be_listed_until_removal_arrives() {
    let made = |shown_to| {
        RunRecordBuilder::new()
            .with_registration(1, ClientProtocol::Grpc, 1000)
            .with_registration_end(1, EndReason::Deregistered, 5000)
            .with_outage(Outage::Cut(0, 1), 500, 6000)
            .with_lists(1, None, 1100, 6500)
            .with_lists(1, Some(1), 6500, shown_to)
    };
    made(6900).assert_passes();
    made(20_000).assert_fails("stale instance");
}

#[test]
fn dead_instance_must_not_reappear_after_fault_free_period() {
    let made = |lacked_until| {
        RunRecordBuilder::new()
            .with_registration(1, ClientProtocol::Grpc, 1000)
            .with_registration_end(1, EndReason::Died, 2000)
            .with_outage(Outage::Cut(0, 1), 1500, 4000)
            .with_lists(1, None, 3000, lacked_until)
            .with_lists(1, Some(1), lacked_until, lacked_until + 200)
    };
    // The node may have been missing the instance only because of the cut link.
    made(8000).assert_passes();
    made(30_000).assert_fails("stale instance");
    made(30_000).with_indeterminate_request(1900).assert_passes();
}

#[test]
fn instance_listed_past_removal_deadline_is_violation() {
    let late = |created: RunRecordBuilder, to| {
        created
            .with_registration(1, ClientProtocol::Grpc, 1000)
            .with_registration_end(1, EndReason::Died, 2000)
            .with_lists(1, Some(1), 1100, to)
    };
    late(RunRecordBuilder::new(), 7000).assert_passes();
    late(RunRecordBuilder::new(), 20_000).assert_fails("stale instance");
    // After a fault, the instance may stay listed for its heartbeat timeout plus the grace period.
    late(
        RunRecordBuilder::new().with_outage(Outage::Cut(0, 1), 1500, 9000),
        20_000,
    )
    .assert_passes();
    late(
        RunRecordBuilder::new().with_outage(Outage::Cut(0, 1), 1500, 9000),
        100_000,
    )
    .assert_fails("stale instance");
    // An earlier registration on a node that died does not extend the deadline.
    let kept = |to| {
        RunRecordBuilder::new()
            .with_registration(1, ClientProtocol::Grpc, 200)
            .with_registration_end(1, EndReason::Broken, 900)
            .with_registration(2, ClientProtocol::Grpc, 1000)
            .with_registration_end(2, EndReason::Died, 2000)
            .with_lists(1, Some(1), 1100, to)
    };
    kept(7000).assert_passes();
    kept(20_000).assert_fails("stale instance");
    let deregistered = RunRecordBuilder::new()
        .with_registration(1, ClientProtocol::Http, 1000)
        .with_registration_end(1, EndReason::Deregistered, 2000)
        .with_outage(Outage::Cut(0, 1), 1500, 9000)
        .with_lists(1, Some(1), 1100, 16_000);
    deregistered.assert_fails("stale instance");
}

/// Two lists of one service that were read one after the other, each with its timestamp and the version of its only
/// instance.
fn consecutive_lists(timestamps: [i64; 2], instance_versions: [u32; 2]) -> RunRecordBuilder {
    let mut run = RunRecordBuilder::new();
    for (position, (stamp, version)) in (0..).zip(timestamps.into_iter().zip(instance_versions)) {
        run.0.seen.push(ObservedList {
            node: 0,
            service: 0,
            via: ListSource::List,
            asked: position * 10 * MS,
            answered: (position * 10 + 5) * MS,
            stamp,
            hosts: vec![(9, version, true)],
        });
    }
    run
}

const SAME_INSTANCES: [u32; 2] = [1, 1];
const CHANGED_INSTANCES: [u32; 2] = [1, 2];

#[test]
fn timestamp_of_a_list_must_not_decrease() {
    consecutive_lists([5, 5], SAME_INSTANCES).assert_passes();
    consecutive_lists([6, 5], SAME_INSTANCES).assert_fails("bad timestamp");
}

#[test]
fn changed_list_needs_a_higher_timestamp() {
    consecutive_lists([5, 6], CHANGED_INSTANCES).assert_passes();
    for timestamps in [[5, 5], [6, 5]] {
        let violations = consecutive_lists(timestamps, CHANGED_INSTANCES).violations();
        assert!(!violations.is_empty(), "{timestamps:?}");
    }
}

#[test]
fn overlapping_reads_may_see_timestamps_in_either_order() {
    let mut run = consecutive_lists([6, 5], SAME_INSTANCES);
    let second_read = &mut run.0.seen[1];
    second_read.asked = 2 * MS;
    run.assert_passes();
}

#[test]
fn pushes_are_monotonic_and_match_lists() {
    let push = |connection, at: u64, stamp, keeper| ObservedList {
        node: 0,
        service: 0,
        via: ListSource::Push(connection),
        asked: at * MS,
        answered: at * MS,
        stamp,
        hosts: vec![(9, keeper, true)],
    };
    let with = |pushes: &[ObservedList]| {
        let mut created = RunRecordBuilder::new();
        created.0.seen.extend_from_slice(pushes);
        created
    };
    with(&[push(1, 1, 5, 1), push(1, 2, 6, 2), push(2, 3, 5, 1)]).assert_passes();
    with(&[push(1, 1, 6, 2), push(1, 2, 5, 1)]).assert_fails("bad timestamp");
    with(&[push(1, 1, 5, 1), push(2, 2, 5, 2)]).assert_fails("bad timestamp");
}

#[test]
fn only_unavailable_nodes_may_fail_to_respond() {
    let with = |created: RunRecordBuilder, wrong: Option<&str>| {
        let mut created = created;
        created.0.asked.push(RecordedRequest {
            node: 1,
            what: RequestKind::Beat,
            way: ClientProtocol::Http,
            asked: 5000 * MS,
            answered: 6000 * MS,
            wrong: wrong.map(str::to_owned),
        });
        created
    };
    let alone = || {
        RunRecordBuilder::new()
            .with_outage(Outage::Cut(0, 1), 4000, 7000)
            .with_outage(Outage::Cut(1, 0), 4000, 7000)
            .with_outage(Outage::Cut(2, 1), 4000, 7000)
            .with_outage(Outage::Cut(1, 2), 4000, 7000)
    };
    with(RunRecordBuilder::new(), Some("500")).assert_fails("unavailable");
    with(alone(), Some("500")).assert_fails("unavailable");
    let redirect = Some("503 this node is redirecting its clients; retry on another node");
    with(alone(), redirect).assert_passes();
    with(RunRecordBuilder::new(), redirect).assert_fails("unavailable");
    with(
        RunRecordBuilder::new().with_outage(Outage::Paused(1), 4500, 5500),
        Some("500"),
    )
    .assert_passes();
    with(
        RunRecordBuilder::new().with_outage(Outage::Dead(1), 3000, 4500),
        Some("503"),
    )
    .assert_passes();
    let answered = with(alone(), None);
    answered.assert_passes();
    assert_eq!(
        check(&answered.0, 3).isolated_requests.get(&RequestKind::Beat),
        Some(&1)
    );
}

#[test]
fn restarted_node_may_be_loading_until_it_serves_its_own_list() {
    let history = |pushed_at: u64, wrong: &str| {
        let mut history = RunRecordBuilder::new()
            .with_outage(Outage::Dead(1), 1000, 2000)
            .with_lists(1, None, 2100, 2300)
            .with_lists(1, None, pushed_at, pushed_at + 1);
        history.0.seen.last_mut().expect("added").via = ListSource::Push(1);
        history.0.asked.push(RecordedRequest {
            node: 1,
            what: RequestKind::List,
            way: ClientProtocol::Http,
            asked: 6000 * MS,
            answered: 6001 * MS,
            wrong: Some(wrong.to_owned()),
        });
        history
    };
    let loading = "503 server is STARTING now, the service registry is loading, please try again later!";
    history(7000, loading).assert_passes();
    history(7000, "500").assert_fails("unavailable");
    history(3000, loading).assert_fails("unavailable");
}

#[test]
fn registration_is_lost_only_if_its_node_died_before_replicating_it() {
    let partitioned = |until| {
        RunRecordBuilder::new()
            .with_registration(1, ClientProtocol::Http, 1000)
            .with_outage(Outage::Cut(0, 1), 500, until)
            .with_outage(Outage::Cut(1, 0), 500, until)
    };
    let killed = |until| partitioned(until).with_outage(Outage::Dead(0), 9000, 10_000);
    let lost = |history: RunRecordBuilder| lost_registrations(&history.0, 2).len();
    assert_eq!(lost(killed(9000)), 1);
    assert_eq!(lost(partitioned(9000)), 0);
    assert_eq!(lost(killed(2000)), 0);
    assert_eq!(lost(killed(9000).with_lists(1, Some(1), 2000, 3000)), 0);
    assert!(lost_registrations(&killed(9000).0, 3).is_empty());
}
