//! Counts the work that all cores must do one after another.

use raft::NodeId;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use super::*;
use crate::clock;
use crate::cluster::{Link, LinkKind, LinkService as _};
use crate::discovery::response_cache::Freshness;
use crate::discovery::response_cache::ResponseLookup;
use domain::naming::{Owner, Timestamp};

fn register(node: &Discovery, service: &ServiceKey, port: u16) {
    node.update_registry(|registry, now_ms| {
        let owner = Owner::Connection("c".into());
        let endpoint = Endpoint::new("10.0.0.1", port, "");
        let done = registry.register(now_ms, &owner, service, &endpoint, Instance::default(), true);
        assert_eq!(done, Ok(()));
    });
}

#[tokio::test(start_paused = true)]
async fn cached_lists_and_pushes_take_no_registry_lock_and_heartbeats_one() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let service = service_key();
    let filter = Filter::default();
    let format = ResponseFormat::Grpc;
    node.execute(register_operation());
    let known = node.initial_response(&service, &filter, format).0.unwrap();
    register(&node, &service, 81);
    node.query(&service, &filter, format);

    let before = node.shared.acquisitions();
    let beat = instance_operation(OperationKind::Beat { full: None });
    assert_eq!(
        node.handle_operation(beat).await,
        OperationResult::Beat { interval_ms: 5_000 }
    );
    let (pushed, json) = node
        .response_if_changed(&service, &filter, format, known)
        .unwrap();
    assert_eq!(
        node.query(&service, &filter, format).into_bytes(),
        json.into_bytes()
    );
    assert!(
        node.response_if_changed(&service, &filter, format, pushed)
            .is_none()
    );
    assert_eq!(node.shared.acquisitions() - before, 1);
}

/// A response that is served without the registry lock equals the one that would be rendered under it.
#[tokio::test(start_paused = true)]
async fn cached_lists_follow_every_change_of_the_registry() {
    let filter = Filter::default();
    let mut hits = 0;
    let mut removals = 0;
    for seed in 0..20 {
        let dir = tempfile::tempdir().unwrap();
        let node = open_discovery(dir.path());
        let mut random = StdRng::seed_from_u64(seed);
        for step in 0..300 {
            let format = [ResponseFormat::Http, ResponseFormat::Grpc][random.random_range(0..2)];
            match random.random_range(0..8) {
                0 => drop(node.execute(register_operation())),
                1 => drop(node.execute(instance_operation(OperationKind::Deregister))),
                2 => drop(node.initial_response(&service_key(), &filter, format)),
                3 => node.update_registry(|registry, now_ms| {
                    let Timestamp(now) = registry.logical_times(now_ms).lists;
                    registry.raise_to_peer_timestamp(now_ms, &service_key(), Timestamp(now + 5));
                }),
                // Instances expire and the empty service is removed, while a client keeps its list in the cache.
                4 => {
                    let exists = || node.with_registry(|registry, _| registry.has_service(&service_key()));
                    let existed = exists();
                    for _ in 0..random.random_range(0..100) {
                        tokio::time::advance(Duration::from_secs(1)).await;
                        node.run_tick();
                        node.query(&service_key(), &filter, format);
                    }
                    removals += u32::from(existed && !exists());
                }
                _ => drop(node.query(&service_key(), &filter, format)),
            }
            let Some((_, cached)) =
                node.cached_responses
                    .find_rendered(&service_key(), &filter, format, Freshness::Current)
            else {
                continue;
            };
            let fresh = node.with_registry(|registry, now_ms| {
                response_cache::ResponseCache::default().find(
                    registry,
                    now_ms,
                    &service_key(),
                    &filter,
                    format,
                    Freshness::Current,
                )
            });
            let (_, ResponseLookup::Job(fresh)) = fresh else {
                panic!("seed {seed}, step {step}: a removed service is cached");
            };
            assert_eq!(
                cached.into_bytes(),
                fresh.render_response().into_bytes(),
                "seed {seed}, step {step}"
            );
            hits += 1;
        }
    }
    assert!(hits > 1_000 && removals > 20, "{hits} hits, {removals} removals");
}

#[tokio::test(start_paused = true)]
async fn replication_of_a_backlog_does_not_wait_for_the_batch_delay() {
    const INSTANCES: usize = 20_000;
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let nodes = [0, 1].map(|at| open_member(dirs[at].path(), at as u64 + 1, Box::new(|| Ok(Vec::new()))));
    let links = [2, 1].map(|peer| Link::unconnected(LinkKind::Distro, NodeId(peer)));
    for (node, link) in nodes.iter().zip(&links) {
        node.set_members([1, 2].into_iter().collect());
        DiscoveryLinkService::new(node).on_link_opened(link.kind(), link.peer(), link.clone());
        drop(tokio::spawn(Arc::clone(node).run()));
    }
    // A round trip takes 1 ms.
    let round_trip = async || {
        for (from, to) in [(0, 1), (1, 0)] {
            let service = DiscoveryLinkService::new(&nodes[to]);
            let link = &links[to];
            for frame in links[from].take_queued_frames() {
                service
                    .on_frame_received(link.kind(), link.peer(), link.id(), frame)
                    .unwrap();
            }
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    };
    for _ in 0..1_000 {
        round_trip().await;
    }
    for number in 0..INSTANCES {
        let service = ServiceKey::new(&NamespaceId::default(), "g", &number.to_string());
        register(&nodes[0], &service, 80);
    }
    assert_eq!(nodes[0].unsent_changes(), INSTANCES as u64);
    let start = clock::now();
    while nodes[1].stats().replicated_records < INSTANCES {
        round_trip().await;
        // Four batches of 256 per 10 ms would take 195 ms.
        assert!(clock::now() - start < Duration::from_millis(50));
    }
}

#[tokio::test(start_paused = true)]
async fn subscribers_share_one_render_while_a_large_service_changes() {
    let dir = tempfile::tempdir().unwrap();
    let node = open_discovery(dir.path());
    let service = service_key();
    let filter = Filter::default();
    (1..=1_000).for_each(|port| register(&node, &service, port));
    let known = node
        .initial_response(&service, &filter, ResponseFormat::Grpc)
        .0
        .unwrap();
    register(&node, &service, 2_000);
    node.begin_push(&service);

    let mut pushes = Vec::new();
    for port in 3_000..3_020 {
        let (_, push) = node
            .response_if_changed(&service, &filter, ResponseFormat::Grpc, known)
            .unwrap();
        pushes.push(push);
        register(&node, &service, port);
    }
    let first = node.render(pushes.remove(0)).await;
    for push in pushes {
        let list = node.render(push).await;
        assert_eq!(
            list.shared_prefix().unwrap().as_ptr(),
            first.shared_prefix().unwrap().as_ptr()
        );
    }
}

/// Instances are only added, so the length of a list is its version.
#[tokio::test(start_paused = true)]
async fn queries_are_current_and_pushes_never_go_back() {
    let length = |list: ResponseLookup| {
        let list: serde_json::Value = serde_json::from_slice(&list.into_bytes()).unwrap();
        u16::try_from(list["hosts"].as_array().unwrap().len()).unwrap()
    };
    let service = service_key();
    let filter = Filter::default();
    for seed in 0..6 {
        let dir = tempfile::tempdir().unwrap();
        let node = open_discovery(dir.path());
        let mut random = StdRng::seed_from_u64(seed);
        let mut registered = if seed % 3 == 0 { 256 } else { 1 };
        (1..=registered).for_each(|port| register(&node, &service, port));
        let mut announced = 0;
        let mut subscribers = [(Timestamp::default(), 0); 4];
        for step in 0..150 {
            let number = random.random_range(0..subscribers.len());
            let format = [ResponseFormat::Grpc, ResponseFormat::Grpc3][number % 2];
            let (known, seen) = &mut subscribers[number];
            match random.random_range(0..8) {
                0..3 => {
                    registered += 1;
                    register(&node, &service, registered);
                }
                3 => {
                    node.begin_push(&service);
                    announced = registered;
                }
                4 => {
                    *seen = length(node.query(&service, &filter, format));
                    assert_eq!(*seen, registered, "seed {seed}, step {step}");
                }
                _ => {
                    let before = *seen;
                    if let Some((version, list)) = node.response_if_changed(&service, &filter, format, *known)
                    {
                        *known = version;
                        *seen = length(list);
                    }
                    assert!(*seen >= before.max(announced), "seed {seed}, step {step}");
                }
            }
        }
    }
}
