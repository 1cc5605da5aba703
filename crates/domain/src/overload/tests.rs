//! Tests of admission control under overload, in virtual time.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::net::Ipv4Addr;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::fair_share::QUOTA_MIN;
use super::*;

/// The interval at which the load is measured.
const TICK: Duration = Duration::from_millis(50);
const TICKS_PER_SECOND: u32 = 20;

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
    let mut controller = AdmissionController::default();
    controller.set_limits(vec![(1, limit)]);
    controller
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
    controller: &mut AdmissionController,
    from_s: u64,
    to_s: u64,
    rates: &[u32],
    load_level: impl Fn(u32) -> LoadLevel,
) -> (Vec<u32>, u32) {
    let mut delayed = vec![0; rates.len()];
    let mut starts = HashMap::<u128, u32>::new();
    let tick_at = |second: u64| second * u64::from(TICKS_PER_SECOND);
    for tick in tick_at(from_s)..tick_at(to_s) {
        let now = ms(tick * TICK.as_millis() as u64);
        for (number, rate) in (0..).zip(rates) {
            let requests_per_tick = rate / TICKS_PER_SECOND;
            for step in 0..requests_per_tick {
                let at = now + TICK * step / requests_per_tick;
                let decision = controller.admit_request(&read_request(number), at);
                delayed[number as usize] += u32::from(decision != AdmissionDecision::Admit);
                match decision {
                    AdmissionDecision::Admit => {
                        *starts.entry(at.as_millis() / TICK.as_millis()).or_default() += 1
                    }
                    AdmissionDecision::Wait(wait, _) => {
                        *starts
                            .entry((at + wait).as_millis() / TICK.as_millis())
                            .or_default() += 1
                    }
                    AdmissionDecision::Observed(_) | AdmissionDecision::Reject(_) => {}
                }
            }
        }
        controller.tick(
            now + TICK,
            load_level(
                starts
                    .get(&tick.into())
                    .map_or(0, |count| count * TICKS_PER_SECOND),
            ),
        );
    }
    let last_second = (tick_at(to_s - 1)..tick_at(to_s)).filter_map(|tick| starts.get(&tick.into()));
    (delayed, last_second.sum())
}

#[test]
fn overload_does_not_throttle_clients_with_similar_rates() {
    for rates in [&[8_000][..], &[3_000, 3_000, 3_000], &[2_000, 3_000], &[20, 480]] {
        let mut controller = AdmissionController::default();
        let (delayed, _) = simulate_clients(&mut controller, 0, 5, rates, |_| LoadLevel::Overloaded);
        assert!(controller.is_under_pressure());
        assert!(delayed.iter().all(|count| *count == 0), "{rates:?}: {delayed:?}");
    }
}

#[test]
fn idle_node_does_not_throttle_shared_address() {
    let mut controller = AdmissionController::default();
    let (delayed, _) = simulate_clients(&mut controller, 0, 3, &[20_000, 20], |_| LoadLevel::Busy);
    assert_eq!((delayed, controller.may_throttle()), (vec![0, 0], false));
}

#[test]
fn only_flooding_client_is_throttled() {
    let mut controller = AdmissionController::default();
    let (delayed, started) = simulate_clients(&mut controller, 0, 6, &[8_000, 20, 200], |_| {
        LoadLevel::Overloaded
    });
    assert!(delayed[0] > 0 && delayed[1..] == [0, 0], "{delayed:?}");
    // The flood keeps at least the minimum quota of 500, beside the 220 requests of the others. The lower bound leaves
    // room for requests that start just outside the measured second.
    assert!(started >= 700, "{started}");
    // Overload cuts the quota to half the rate of the busiest client, or less.
    assert!(started < 8_000 / 2, "{started}");
}

/// A node with one queue processes 15,000 steps per second. A flooding client keeps 2,000 requests in flight. Each
/// takes one step, and half a step more if it was delayed.
#[test]
fn queue_drains_and_stays_short_during_flood() {
    const REQUEST_SERVICE_TIME: Duration = Duration::from_micros(66);
    const NEAR_CAPACITY_QUEUE_MS: u128 = 5;
    const OVERLOADED_QUEUE_MS: u128 = 20;
    /// The controller may overshoot into "near capacity", but must stay well clear of another overload.
    const QUEUE_TIME_MAX: Duration = Duration::from_millis(12);
    /// The first queue takes 132 ms. Throttling starts after 100 ms of overload, and each lower quota takes effect only
    /// after the requests that are already queued.
    const DRAIN_TIME_MAX: Duration = Duration::from_millis(700);
    /// Three quarters of the 10,000 delayed requests that the node can serve in a second.
    const SERVED_PER_SECOND_MIN: u64 = 7_500;
    const DURATION: Duration = Duration::from_secs(30);

    let mut controller = AdmissionController::default();
    let mut ready: BinaryHeap<_> = (0..2_000).map(|_| Reverse((ms(0), false))).collect();
    let mut now = ms(0);
    let mut due = TICK;
    let mut worked = ms(0);
    let mut served = 0;
    while let Some(Reverse((since, has_waited))) = ready.pop().filter(|_| now < DURATION) {
        now = now.max(since);
        let queued = now - since;
        if now >= due {
            assert!(
                now < DRAIN_TIME_MAX || queued < QUEUE_TIME_MAX,
                "{queued:?} at {now:?}"
            );
            let load_level = match queued.as_millis() {
                OVERLOADED_QUEUE_MS.. => LoadLevel::Overloaded,
                NEAR_CAPACITY_QUEUE_MS.. => LoadLevel::NearCapacity,
                _ if worked < TICK / 5 => LoadLevel::Idle,
                _ => LoadLevel::Busy,
            };
            controller.tick(now, load_level);
            assert_eq!(
                controller.admit_request(&read_request(2), now),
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
        let decision = (!has_waited).then(|| controller.admit_request(&read_request(1), now));
        ready.push(Reverse(match decision {
            Some(AdmissionDecision::Wait(wait, _)) => (now + wait, true),
            _ => {
                served += 1;
                (now, false)
            }
        }));
    }
    assert!(
        served > DURATION.as_secs() * SERVED_PER_SECOND_MIN,
        "the node was not kept busy: {served}"
    );
}

/// Delayed requests cause no load, so they cannot keep throttling active.
#[test]
fn throttling_ends_once_node_keeps_up_with_flood() {
    let mut controller = AdmissionController::default();
    simulate_clients(&mut controller, 0, 4, &[4_000, 20], |_| LoadLevel::Overloaded);
    // The node now keeps up with the whole flood. Near the full rate it is busy, so the quota rises only slowly.
    let load_level = |rate| {
        if rate < 3_000 {
            LoadLevel::Idle
        } else {
            LoadLevel::Busy
        }
    };
    simulate_clients(&mut controller, 4, 25, &[4_000, 20], load_level);
    assert!(!controller.may_throttle());
    assert_eq!(controller.fair_share.client_count(), 0);
}

#[test]
fn process_pause_does_not_start_throttling() {
    let mut controller = AdmissionController::default();
    controller.tick(ms(100), LoadLevel::Idle);
    controller.tick(ms(90_000), LoadLevel::Overloaded);
    assert!(!controller.is_under_pressure());
}

/// A gateway subscribes sequentially on a permanently overloaded node that also has a low-traffic client.
#[test]
fn gateway_completes_ten_thousand_subscriptions() {
    let mut controller = AdmissionController::default();
    let mut now = Duration::ZERO;
    let mut ticked = Duration::ZERO;
    for _ in 0..10_000 {
        now += Duration::from_micros(200);
        match controller.admit_request(&read_request(1), now) {
            AdmissionDecision::Wait(wait, _) => now += wait,
            decision => assert_eq!(decision, AdmissionDecision::Admit),
        }
        if now >= ticked + TICK {
            ticked = now;
            controller.tick(now, LoadLevel::Overloaded);
            controller.admit_request(&read_request(2), now);
        }
    }
    // Without throttling, the subscriptions take 2 s. At the minimum quota, they take 20 s.
    assert!(now > ms(4_000), "it was never slowed down");
    assert!(now.as_secs_f64() <= 10_000.0 / QUOTA_MIN, "{now:?}");
}

#[test]
fn tracked_clients_are_bounded() {
    let mut controller = controller_with_limit(network_limit(10));
    simulate_clients(&mut controller, 0, 1, &[], |_| LoadLevel::Overloaded);
    for number in 0..2 * RATE_LIMIT_TRACKED_CLIENTS_MAX as u32 {
        assert_eq!(
            controller.admit_request(&read_request(number), ms(1_000)),
            AdmissionDecision::Admit
        );
    }
    assert_eq!(
        (
            controller.fair_share.client_count(),
            controller.rate_limiters.len()
        ),
        (RATE_LIMIT_TRACKED_CLIENTS_MAX, RATE_LIMIT_TRACKED_CLIENTS_MAX)
    );
    controller.tick(ms(1_100), LoadLevel::Overloaded);
    assert_eq!(
        (
            controller.fair_share.client_count(),
            controller.rate_limiters.len()
        ),
        (0, 0)
    );
}

/// At 2 requests per second, the burst of 10 s has 20 requests. Four more fit into the maximum delay of 2 s.
#[test]
fn limit_allows_burst_then_delays_then_rejects() {
    let mut controller = controller_with_limit(network_limit(2));
    let decisions: Vec<_> = (0..26)
        .map(|_| controller.admit_request(&read_request(1), ms(0)))
        .collect();
    let waits =
        [500, 1_000, 1_500, 2_000].map(|wait| AdmissionDecision::Wait(ms(wait), ThrottleReason::Limit(1)));
    assert_eq!(decisions[..20], [AdmissionDecision::Admit; 20]);
    assert_eq!(decisions[20..24], waits);
    assert_eq!(
        decisions[24..],
        [AdmissionDecision::Reject(ThrottleReason::Limit(1)); 2]
    );
    assert_eq!(
        controller.admit_request(&read_request(2), ms(0)),
        AdmissionDecision::Admit,
        "each address has its own"
    );
    assert_eq!(
        controller.admit_request(&read_request(1 << 24), ms(0)),
        AdmissionDecision::Admit,
        "another network"
    );
    assert_eq!(
        controller.admit_request(&read_request(1), ms(2_500)),
        AdmissionDecision::Admit,
        "refusals cost nothing"
    );
}

#[test]
fn limit_matches_user_and_kind_but_not_administrators() {
    let mut controller = controller_with_limit(Limit {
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
        controller.admit_request(&request, ms(0))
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
    let mut controller = AdmissionController::default();
    simulate_clients(&mut controller, 0, 3, &[8_000, 20], |_| LoadLevel::Overloaded);
    let request = Request {
        is_administrator: true,
        ..read_request(0)
    };
    let passed =
        (0..100).filter(|_| controller.admit_request(&request, ms(3_000)) == AdmissionDecision::Admit);
    assert_eq!(
        passed.count(),
        64,
        "the requests per second that bypass the quota"
    );
}

/// At 1 request per second, the burst of 10 s has 10 requests.
#[test]
fn observe_only_limit_never_throttles() {
    let mut controller = controller_with_limit(Limit {
        observes: true,
        connections: Some(3),
        ..network_limit(1)
    });
    let decisions: Vec<_> = (0..100)
        .map(|_| controller.admit_request(&read_request(1), ms(0)))
        .collect();
    assert_eq!(decisions[..10], [AdmissionDecision::Admit; 10]);
    assert_eq!(decisions[10..], [AdmissionDecision::Observed(1); 90]);
    assert_eq!(
        controller.admit_request(&read_request(1), ms(1_000)),
        AdmissionDecision::Admit
    );
    let address = read_request(1).client.address;
    assert_eq!(controller.admit_connection(address, 3), AdmissionDecision::Admit);
    assert_eq!(
        controller.admit_connection(address, 4),
        AdmissionDecision::Observed(1)
    );
}

/// Random clients send their next request when the previous one has started or was rejected, under random load and
/// limits. No delay exceeds the maximum, a rejection changes nothing, and no client starves.
#[test]
fn no_client_starves() {
    for seed in 0..20 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut controller = controller_with_limit(Limit {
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
                controller.tick(
                    now,
                    [LoadLevel::Overloaded, LoadLevel::Overloaded, LoadLevel::Busy][rng.random_range(0..3)],
                );
            }
            let request = Request {
                is_write: rng.random_bool(0.3),
                ..read_request(number)
            };
            let wait = match controller.admit_request(&request, now) {
                AdmissionDecision::Reject(reason) => {
                    assert_eq!(
                        controller.admit_request(&request, now),
                        AdmissionDecision::Reject(reason),
                        "seed {seed}"
                    );
                    THROTTLE_DELAY_MAX
                }
                decision => {
                    served[number as usize] = now;
                    controller.charge_extra_cost(request.client, 1 << rng.random_range(0..4), now);
                    if let AdmissionDecision::Wait(wait, _) = decision {
                        wait
                    } else {
                        ms(0)
                    }
                }
            };
            assert!(wait <= THROTTLE_DELAY_MAX, "seed {seed}");
            // This leaves time for one delayed request and one rejection, each followed by the client's pause.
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

/// A proxy has failed if it loses all of several connections, or a majority of at least 50. Instances are then kept for
/// 60 s. Otherwise they are removed after 2 s.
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
