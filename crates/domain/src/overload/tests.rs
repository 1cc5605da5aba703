//! Tests of admission control under overload, in virtual time.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::net::Ipv4Addr;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::fair_share::QUOTA_MIN;
use super::*;

const TICK: Duration = Duration::from_millis(50);

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

fn read_request(number: u32) -> Request<'static> {
    Request {
        client: Client {
            address: Ipv4Addr::from_bits((10 << 24) + number).into(),
            connection: None,
        },
        user: "",
        is_administrator: false,
        is_write: false,
    }
}

fn controller_with_limit(limit: Limit) -> AdmissionController {
    let mut gate = AdmissionController::default();
    gate.set_limits(vec![(1, limit)]);
    gate
}

fn network_limit(requests: u32) -> Limit {
    Limit {
        address: "10.0.0.0/8".to_owned(),
        requests: Some(requests),
        ..Limit::default()
    }
}

/// Simulates clients that send at constant rates for some seconds, to a node whose load level depends on the admitted
/// rate. Returns, for each client, the number of requests that did not start immediately, and the admitted rate in the
/// last second.
fn simulate_clients(
    gate: &mut AdmissionController,
    from_s: u64,
    to_s: u64,
    rates: &[u32],
    strain: impl Fn(u32) -> LoadLevel,
) -> (Vec<u32>, u32) {
    let mut delayed = vec![0; rates.len()];
    let mut starts = HashMap::<u128, u32>::new();
    for tick in from_s * 20..to_s * 20 {
        let now = ms(tick * 50);
        for (number, rate) in (0..).zip(rates) {
            for step in 0..rate / 20 {
                let at = now + TICK * step / (rate / 20);
                let verdict = gate.admit_request(&read_request(number), at);
                delayed[number as usize] += u32::from(verdict != AdmissionDecision::Admit);
                match verdict {
                    AdmissionDecision::Admit => *starts.entry(at.as_millis() / 50).or_default() += 1,
                    AdmissionDecision::Wait(wait, _) => {
                        *starts.entry((at + wait).as_millis() / 50).or_default() += 1
                    }
                    AdmissionDecision::Observed(_) | AdmissionDecision::Reject(_) => {}
                }
            }
        }
        gate.tick(
            now + TICK,
            strain(starts.get(&tick.into()).map_or(0, |count| count * 20)),
        );
    }
    let last_second = ((to_s - 1) * 20..to_s * 20).filter_map(|tick| starts.get(&tick.into()));
    (delayed, last_second.sum())
}

#[test]
fn overload_does_not_throttle_clients_with_similar_rates() {
    for rates in [&[8_000][..], &[3_000, 3_000, 3_000], &[2_000, 3_000], &[20, 480]] {
        let mut gate = AdmissionController::default();
        let (delayed, _) = simulate_clients(&mut gate, 0, 5, rates, |_| LoadLevel::Overloaded);
        assert!(gate.is_under_pressure());
        assert!(delayed.iter().all(|count| *count == 0), "{rates:?}: {delayed:?}");
    }
}

#[test]
fn idle_node_does_not_throttle_shared_address() {
    let mut gate = AdmissionController::default();
    let (delayed, _) = simulate_clients(&mut gate, 0, 3, &[20_000, 20], |_| LoadLevel::Busy);
    assert_eq!((delayed, gate.may_throttle()), (vec![0, 0], false));
}

#[test]
fn only_flooding_client_is_throttled() {
    let mut gate = AdmissionController::default();
    let (delayed, started) = simulate_clients(&mut gate, 0, 6, &[8_000, 20, 200], |_| LoadLevel::Overloaded);
    assert!(delayed[0] > 0 && delayed[1..] == [0, 0], "{delayed:?}");
    assert!((700..4_000).contains(&started), "{started}");
}

/// A node with one queue processes 15,000 steps per second. A flooding client keeps 2,000 requests in flight. Each
/// takes one step, and half a step more if it was delayed.
#[test]
fn queue_drains_and_stays_short_during_flood() {
    const REQUEST_SERVICE_TIME: Duration = Duration::from_micros(66);
    let mut gate = AdmissionController::default();
    let mut ready: BinaryHeap<_> = (0..2_000).map(|_| Reverse((ms(0), false))).collect();
    let mut now = ms(0);
    let mut due = TICK;
    let mut worked = ms(0);
    let mut served = 0;
    while let Some(Reverse((since, has_waited))) = ready.pop().filter(|_| now < ms(30_000)) {
        now = now.max(since);
        let queued = now - since;
        if now >= due {
            assert!(now < ms(700) || queued < ms(12), "{queued:?} at {now:?}");
            let strain = match queued.as_millis() {
                20.. => LoadLevel::Overloaded,
                5.. => LoadLevel::NearCapacity,
                _ if worked < TICK / 5 => LoadLevel::Idle,
                _ => LoadLevel::Busy,
            };
            gate.tick(now, strain);
            assert_eq!(
                gate.admit_request(&read_request(2), now),
                AdmissionDecision::Admit
            );
            due = now + TICK;
            worked = ms(0);
        }
        let takes = if has_waited {
            REQUEST_SERVICE_TIME / 2
        } else {
            REQUEST_SERVICE_TIME
        };
        now += takes;
        worked += takes;
        let verdict = (!has_waited).then(|| gate.admit_request(&read_request(1), now));
        ready.push(Reverse(match verdict {
            Some(AdmissionDecision::Wait(wait, _)) => (now + wait, true),
            _ => {
                served += 1;
                (now, false)
            }
        }));
    }
    assert!(served > 30 * 7_500, "the node was not kept busy: {served}");
}

/// Delayed requests cause no load, so they cannot keep throttling active.
#[test]
fn throttling_ends_once_node_keeps_up_with_flood() {
    let mut gate = AdmissionController::default();
    simulate_clients(&mut gate, 0, 4, &[4_000, 20], |_| LoadLevel::Overloaded);
    let strain = |rate| {
        if rate < 3_000 {
            LoadLevel::Idle
        } else {
            LoadLevel::Busy
        }
    };
    simulate_clients(&mut gate, 4, 25, &[4_000, 20], strain);
    assert!(!gate.may_throttle());
    assert_eq!(gate.fair_share.client_count(), 0);
}

#[test]
fn process_pause_does_not_start_throttling() {
    let mut gate = AdmissionController::default();
    gate.tick(ms(100), LoadLevel::Idle);
    gate.tick(ms(90_000), LoadLevel::Overloaded);
    assert!(!gate.is_under_pressure());
}

/// A gateway subscribes sequentially on a permanently overloaded node that also has a low-traffic client.
#[test]
fn gateway_completes_ten_thousand_subscriptions() {
    let mut gate = AdmissionController::default();
    let mut now = Duration::ZERO;
    let mut ticked = Duration::ZERO;
    for _ in 0..10_000 {
        now += Duration::from_micros(200);
        match gate.admit_request(&read_request(1), now) {
            AdmissionDecision::Wait(wait, _) => now += wait,
            verdict => assert_eq!(verdict, AdmissionDecision::Admit),
        }
        if now >= ticked + TICK {
            ticked = now;
            gate.tick(now, LoadLevel::Overloaded);
            gate.admit_request(&read_request(2), now);
        }
    }
    assert!(now > ms(4_000), "it was never slowed down");
    assert!(now.as_secs_f64() <= 10_000.0 / QUOTA_MIN, "{now:?}");
}

#[test]
fn tracked_clients_are_bounded() {
    let mut gate = controller_with_limit(network_limit(10));
    simulate_clients(&mut gate, 0, 1, &[], |_| LoadLevel::Overloaded);
    for number in 0..2 * RATE_LIMIT_TRACKED_CLIENTS_MAX as u32 {
        assert_eq!(
            gate.admit_request(&read_request(number), ms(1_000)),
            AdmissionDecision::Admit
        );
    }
    assert_eq!(
        (gate.fair_share.client_count(), gate.rate_limiters.len()),
        (RATE_LIMIT_TRACKED_CLIENTS_MAX, RATE_LIMIT_TRACKED_CLIENTS_MAX)
    );
    gate.tick(ms(1_100), LoadLevel::Overloaded);
    assert_eq!((gate.fair_share.client_count(), gate.rate_limiters.len()), (0, 0));
}

#[test]
fn limit_allows_burst_then_delays_then_rejects() {
    let mut gate = controller_with_limit(network_limit(2));
    let verdicts: Vec<_> = (0..26)
        .map(|_| gate.admit_request(&read_request(1), ms(0)))
        .collect();
    let waits =
        [500, 1_000, 1_500, 2_000].map(|wait| AdmissionDecision::Wait(ms(wait), ThrottleReason::Limit(1)));
    assert_eq!(verdicts[..20], [AdmissionDecision::Admit; 20]);
    assert_eq!(verdicts[20..24], waits);
    assert_eq!(
        verdicts[24..],
        [AdmissionDecision::Reject(ThrottleReason::Limit(1)); 2]
    );
    assert_eq!(
        gate.admit_request(&read_request(2), ms(0)),
        AdmissionDecision::Admit,
        "each address has its own"
    );
    assert_eq!(
        gate.admit_request(&read_request(1 << 24), ms(0)),
        AdmissionDecision::Admit,
        "another network"
    );
    assert_eq!(
        gate.admit_request(&read_request(1), ms(2_500)),
        AdmissionDecision::Admit,
        "refusals cost nothing"
    );
}

#[test]
fn limit_matches_user_and_kind_but_not_administrators() {
    let mut gate = controller_with_limit(Limit {
        user: "shop".to_owned(),
        writes: Some(0),
        ..Limit::default()
    });
    let mut decide = |user, is_write, is_administrator| {
        let request = Request {
            user,
            is_write,
            is_administrator,
            ..read_request(1)
        };
        gate.admit_request(&request, ms(0))
    };
    assert_eq!(
        decide("shop", true, false),
        AdmissionDecision::Reject(ThrottleReason::Limit(1))
    );
    assert_eq!(
        decide("token shop", true, false),
        AdmissionDecision::Reject(ThrottleReason::Limit(1))
    );
    for others in [("shop", false, false), ("pay", true, false), ("shop", true, true)] {
        assert_eq!(
            decide(others.0, others.1, others.2),
            AdmissionDecision::Admit,
            "{others:?}"
        );
    }
}

#[test]
fn administrator_bypasses_quota_but_cannot_flood() {
    let mut gate = AdmissionController::default();
    simulate_clients(&mut gate, 0, 3, &[8_000, 20], |_| LoadLevel::Overloaded);
    let request = Request {
        is_administrator: true,
        ..read_request(0)
    };
    let passed = (0..100).filter(|_| gate.admit_request(&request, ms(3_000)) == AdmissionDecision::Admit);
    assert_eq!(passed.count(), 64);
}

#[test]
fn observe_only_limit_never_throttles() {
    let mut gate = controller_with_limit(Limit {
        observes: true,
        connections: Some(3),
        ..network_limit(1)
    });
    let verdicts: Vec<_> = (0..100)
        .map(|_| gate.admit_request(&read_request(1), ms(0)))
        .collect();
    assert_eq!(verdicts[..10], [AdmissionDecision::Admit; 10]);
    assert_eq!(verdicts[10..], [AdmissionDecision::Observed(1); 90]);
    assert_eq!(
        gate.admit_request(&read_request(1), ms(1_000)),
        AdmissionDecision::Admit
    );
    let address = read_request(1).client.address;
    assert_eq!(gate.admit_connection(address, 3), AdmissionDecision::Admit);
    assert_eq!(gate.admit_connection(address, 4), AdmissionDecision::Observed(1));
}

/// Random clients send their next request when the previous one has started or was rejected, under random load and
/// limits. No delay exceeds the maximum, a rejection changes nothing, and no client starves.
#[test]
fn no_client_starves() {
    for seed in 0..20 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut gate = controller_with_limit(Limit {
            address: "10.0.0.0/30".to_owned(),
            writes: Some(rng.random_range(1..50)),
            ..network_limit(rng.random_range(1..500))
        });
        let pauses: Vec<u64> = (0..8).map(|_| 1 << rng.random_range(1..9)).collect();
        let mut next: BinaryHeap<_> = (0..64_u32).map(|sender| Reverse((ms(0), sender % 8))).collect();
        let mut ticked = Duration::ZERO;
        let mut served = [Duration::ZERO; 8];
        while let Some(Reverse((now, number))) = next.pop().filter(|Reverse((now, _))| *now < ms(15_000)) {
            if now >= ticked + TICK {
                ticked = now;
                gate.tick(
                    now,
                    [LoadLevel::Overloaded, LoadLevel::Overloaded, LoadLevel::Busy][rng.random_range(0..3)],
                );
            }
            let request = Request {
                is_write: rng.random_bool(0.3),
                ..read_request(number)
            };
            let wait = match gate.admit_request(&request, now) {
                AdmissionDecision::Reject(reason) => {
                    assert_eq!(
                        gate.admit_request(&request, now),
                        AdmissionDecision::Reject(reason),
                        "seed {seed}"
                    );
                    THROTTLE_DELAY_MAX
                }
                verdict => {
                    served[number as usize] = now;
                    gate.charge_extra_cost(request.client, 1 << rng.random_range(0..4), now);
                    if let AdmissionDecision::Wait(wait, _) = verdict {
                        wait
                    } else {
                        ms(0)
                    }
                }
            };
            assert!(wait <= THROTTLE_DELAY_MAX, "seed {seed}");
            assert!(
                now < served[number as usize] + 3 * THROTTLE_DELAY_MAX,
                "seed {seed}: {number} starves"
            );
            next.push(Reverse((now + wait + ms(pauses[number as usize]), number)));
        }
    }
}

/// Creates a detector for a proxy with `open` connections, of which `lost` close without deregistering and `left` close
/// after deregistering.
fn detector_after_disconnects(open: usize, lost: usize, left: usize) -> ProxyFailureDetector {
    let mut proxies = ProxyFailureDetector::default();
    let address = read_request(1).client.address;
    (0..open).for_each(|_| proxies.on_connection_opened(address));
    (0..lost).for_each(|number| proxies.on_connection_closed(address, Some(number.to_string().into())));
    (0..left).for_each(|_| proxies.on_connection_closed(address, None));
    proxies
}

fn count_removed_connections(proxies: &mut ProxyFailureDetector, seconds: u32) -> usize {
    (0..seconds * 10)
        .map(|_| proxies.advance_time(ms(100)).len())
        .sum()
}

#[test]
fn instances_are_retained_only_on_mass_proxy_disconnect() {
    for (open, lost, left) in [(50, 49, 0), (1, 1, 0), (100, 50, 0), (100, 1, 99)] {
        let mut proxies = detector_after_disconnects(open, lost, left);
        assert_eq!(count_removed_connections(&mut proxies, 1), 0);
        assert_eq!(
            count_removed_connections(&mut proxies, 1),
            lost,
            "{lost} of {open}"
        );
    }
    let mut proxies = detector_after_disconnects(100, 51, 0);
    assert_eq!(count_removed_connections(&mut proxies, 59), 0);
    assert_eq!(
        (
            proxies.retained_connections().count(),
            proxies.failed_proxies().count()
        ),
        (51, 1)
    );
    assert_eq!(count_removed_connections(&mut proxies, 1), 51);
    assert_eq!(proxies.failed_proxies().count(), 0);
    assert_eq!(
        detector_after_disconnects(60, 60, 0)
            .release_retained_connections()
            .len(),
        60
    );
    assert_eq!(
        detector_after_disconnects(2, 2, 0).retained_connections().count(),
        2,
        "a small site"
    );
}

#[test]
fn process_pause_does_not_expire_retained_instances() {
    let mut proxies = detector_after_disconnects(60, 60, 0);
    assert!(proxies.advance_time(ms(600_000)).is_empty());
    assert_eq!(count_removed_connections(&mut proxies, 59), 0);
}
