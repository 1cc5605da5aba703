//! Tests of the request queue of one connection, in virtual time.

use std::cell::RefCell;
use std::net::IpAddr;

use futures_util::future::join_all;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::sleep;

use super::*;

const ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1));

fn admission_with_limits(requests: u32, writes: u32) -> Admission {
    let admission = Admission::new(Arc::new(ClientRequestStats::new(clock::now())), Arc::default());
    let limit = Limit {
        address: ADDRESS.to_string(),
        requests: Some(requests),
        writes: Some(writes),
        ..Limit::default()
    };
    admission.set_limits(vec![(1, limit)]);
    admission
}

fn pending_request(is_write: bool, exemption: Option<ExemptRequest>) -> PendingRequest<'static> {
    let client = Client {
        address: ADDRESS,
        connection: None,
    };
    PendingRequest {
        request: Request {
            client,
            user: "",
            is_administrator: false,
            is_write,
        },
        exemption,
        bytes: 0,
        counter_key: ClientCounterKey::default(),
    }
}

/// Random reads, writes and deregistrations arrive on one connection, under a random rate limit that is removed at some
/// point. Each request starts or is rejected within the maximum wait. Requests start in order, except that an exempt
/// request may overtake reads. Nothing starts while a delayed write is in progress, and no exempt request is rejected.
#[tokio::test(start_paused = true)]
async fn order_is_preserved_and_waits_are_bounded() {
    let mut delayed = 0;
    let mut rejected = 0;
    for seed in 0..30 {
        let mut rng = StdRng::seed_from_u64(seed);
        let admission = admission_with_limits(rng.random_range(1..20), rng.random_range(0..5));
        let slot = admission.connection_slot(ADDRESS);
        let started = RefCell::new(Vec::new());
        let admission = &admission;
        let slot = &slot;
        let started = &started;
        let writing = &AtomicBool::new(false);
        let mut at_ms = 0;
        let requests = (0..300).map(|number| {
            at_ms += rng.random_range(1..20);
            let at_ms = at_ms;
            let kind = rng.random_range(0..10);
            let arrival = pending_request(kind < 4, (kind == 0).then_some(ExemptRequest::Lifecycle));
            async move {
                sleep(Duration::from_millis(at_ms)).await;
                if number == 150 + seed * 10 {
                    admission.set_limits(Vec::new());
                }
                let arrived = clock::now();
                let turn = admission.admit(slot, &arrival).await;
                assert!(
                    clock::now() <= arrived + THROTTLE_DELAY_MAX + ADMISSION_GRACE_PERIOD,
                    "seed {seed}"
                );
                let Ok(turn) = turn else {
                    assert!(arrival.exemption.is_none(), "seed {seed}");
                    return None;
                };
                assert!(!writing.load(Relaxed), "seed {seed}");
                started.borrow_mut().push((number, kind));
                if turn.is_held_until_done {
                    writing.store(true, Relaxed);
                    sleep(Duration::from_millis(7)).await;
                    writing.store(false, Relaxed);
                }
                Some(turn.queue_time)
            }
        });
        let waits = join_all(requests).await;
        rejected += waits.iter().filter(|wait| wait.is_none()).count();
        delayed += waits.iter().flatten().filter(|wait| !wait.is_zero()).count();
        let is_sorted = |kinds: std::ops::Range<u32>| {
            let started = started.borrow();
            started
                .iter()
                .filter(|(_, kind)| kinds.contains(kind))
                .is_sorted()
        };
        assert!(is_sorted(0..4) && is_sorted(1..10), "seed {seed}");
        assert!(!slot.has_queued_requests() && admission.waiting_bytes.load(Relaxed) == 0);
    }
    assert!(delayed > 500 && rejected > 500, "{delayed} and {rejected}");
}

#[tokio::test(start_paused = true)]
async fn connection_queue_is_bounded_and_probes_bypass_it() {
    let admission = admission_with_limits(0, 0);
    let slot = admission.connection_slot(ADDRESS);
    let started = clock::now();
    let enter = async |exempt| {
        let has_started = admission
            .admit(&slot, &pending_request(false, exempt))
            .await
            .is_ok();
        (has_started, clock::now() - started)
    };
    let lifelines = [None; QUEUED_PER_CONNECTION_MAX + 1]
        .into_iter()
        .chain([Some(ExemptRequest::Probe)]);
    let ends = join_all(lifelines.map(enter)).await;
    assert_eq!(
        ends[..QUEUED_PER_CONNECTION_MAX],
        [(false, THROTTLE_DELAY_MAX); QUEUED_PER_CONNECTION_MAX]
    );
    assert_eq!(
        ends[QUEUED_PER_CONNECTION_MAX..],
        [(false, Duration::ZERO), (true, Duration::ZERO)]
    );
    let probes = (0..50).filter(|_| admission.try_exempt(&slot, ExemptRequest::Probe));
    assert_eq!(probes.count(), 10);
}

/// A write that was queued during a process pause is rejected: the client has timed out by then, and may have sent a
/// newer write to another node.
#[tokio::test(start_paused = true)]
async fn write_queued_during_process_pause_is_rejected() {
    let admission = admission_with_limits(1, 1);
    let slot = admission.connection_slot(ADDRESS);
    let write = pending_request(true, None);
    for _ in 0..10 {
        assert!(admission.admit(&slot, &write).await.is_ok());
    }
    let stands_still = tokio::time::advance(Duration::from_secs(30));
    let (turn, ()) = tokio::join!(biased; admission.admit(&slot, &write), stands_still);
    assert!(turn.is_err());
}
