//! Tests of the cache by itself, without the events of the registry.

use super::*;
use bytes::Bytes;
use domain::model::{Endpoint, NamespaceId};
use domain::naming::{Instance, Origin, Owner, TimestampClock};

fn service_key() -> ServiceKey {
    ServiceKey::new(&NamespaceId::default(), "g", "s")
}

fn cluster_filter(clusters: &str) -> Filter {
    Filter {
        clusters: clusters.into(),
        ..Filter::default()
    }
}

fn test_registry(hosts: u16) -> Registry {
    let mut registry = Registry::new(Origin { node: 1, boot: 1 }, TimestampClock::new(1_000, 0));
    (1..=hosts).for_each(|port| register(&mut registry, port));
    registry
}

fn register(registry: &mut Registry, port: u16) {
    let place = Endpoint::new("10.0.0.1", port, "");
    let done = registry.register(
        0,
        &Owner::Heartbeats,
        &service_key(),
        &place,
        Instance::default(),
        true,
    );
    assert_eq!(done, Ok(()));
}

/// The render job for a query; `None` if the response is cached.
fn render_job(responses: &mut ResponseCache, registry: &Registry, clusters: &str) -> Option<Box<RenderJob>> {
    let (_, lookup) = responses.find(
        registry,
        0,
        &service_key(),
        &cluster_filter(clusters),
        ResponseFormat::Http,
        Freshness::Current,
    );
    let ResponseLookup::Job(job) = lookup else {
        return None;
    };
    let is_cached = matches!(job.cached.body, Body::Rendered(_)) && job.cached.stamp == job.stamp;
    if is_cached {
        let json = job.render_response();
        responses.store(*job, &json);
        return None;
    }
    Some(job)
}

fn is_cached(responses: &mut ResponseCache, registry: &Registry, clusters: &str) -> bool {
    let Some(job) = render_job(responses, registry, clusters) else {
        return true;
    };
    let bytes = job.render_response();
    responses.store(*job, &bytes);
    false
}

#[test]
fn stale_response_does_not_answer_a_query() {
    let mut responses = ResponseCache::default();
    let mut registry = test_registry(2);
    let old = render_job(&mut responses, &registry, "").expect("nothing is ready");
    let bytes = old.render_response();
    register(&mut registry, 3);
    responses.store(*old, &bytes);
    assert!(!is_cached(&mut responses, &registry, ""));
    assert!(is_cached(&mut responses, &registry, ""));
    register(&mut registry, 4);
    assert!(!is_cached(&mut responses, &registry, ""));
}

#[test]
fn lower_timestamp_does_not_replace_cached_response() {
    let mut responses = ResponseCache::default();
    let mut registry = test_registry(1);
    assert!(!is_cached(&mut responses, &registry, ""));
    registry.raise_timestamp(100, &service_key());
    let lower = render_job(&mut responses, &registry, "").expect("another stamp");
    assert!(matches!(lower.cached.body, Body::Rendered(_)));
    registry.raise_timestamp(200, &service_key());
    assert!(!is_cached(&mut responses, &registry, ""));
    let bytes = lower.render_response();
    responses.store(*lower, &bytes);
    assert!(is_cached(&mut responses, &registry, ""), "with the highest stamp");
}

#[test]
fn concurrent_readers_share_one_render() {
    let mut responses = ResponseCache::default();
    let mut registry = test_registry(1);
    let first = render_job(&mut responses, &registry, "").expect("nothing is ready");
    let second = render_job(&mut responses, &registry, "").expect("nothing is ready");
    register(&mut registry, 2);
    assert_eq!(
        first.render_response().into_bytes().as_ptr(),
        second.render_response().into_bytes().as_ptr()
    );
}

#[test]
fn large_list_with_new_timestamp_shares_instance_bytes() {
    let mut responses = ResponseCache::default();
    let mut registry = test_registry(200);
    let mut answer = |registry: &Registry| {
        let (_, ResponseLookup::Job(job)) = responses.find(
            registry,
            0,
            &service_key(),
            &cluster_filter(""),
            ResponseFormat::Grpc,
            Freshness::Current,
        ) else {
            panic!("nothing is ready with this stamp");
        };
        let json = job.render_response();
        responses.store(*job, &json);
        let shared_at = json.shared_prefix().expect("a large list").as_ptr();
        let read: serde_json::Value = serde_json::from_slice(&json.into_bytes()).expect("JSON");
        assert_eq!(read["hosts"].as_array().map(Vec::len), Some(200));
        (shared_at, read["lastRefTime"].as_u64())
    };
    let first = answer(&registry);
    registry.raise_timestamp(100, &service_key());
    let second = answer(&registry);
    assert!(first.0 == second.0 && first.1 < second.1);
}

#[test]
fn rare_filters_do_not_evict_popular_response() {
    let mut responses = ResponseCache::default();
    let registry = test_registry(1);
    assert!(!is_cached(&mut responses, &registry, ""));
    for odd in 0..10 * RESPONSES_PER_SERVICE_MAX {
        assert!(!is_cached(&mut responses, &registry, &format!("odd-{odd}")));
        assert!(is_cached(&mut responses, &registry, ""));
    }
    assert!(
        responses.by_service.bucket_for_service(&service_key())[&service_key()]
            .ready
            .len()
            <= RESPONSES_PER_SERVICE_MAX
    );
}

#[test]
fn filters_cannot_multiply_a_list_above_the_limit() {
    let capacity = Arc::new(Capacity::new(1_000, 1, 1));
    let mut responses = ResponseCache::new(capacity);
    let registry = test_registry(10);
    assert!(!is_cached(&mut responses, &registry, "DEFAULT,z"));
    let list_bytes = responses.size_bytes();

    for other in 'a'..='y' {
        assert!(!is_cached(&mut responses, &registry, &format!("DEFAULT,{other}")));
    }
    assert_eq!(responses.size_bytes(), OVERSIZED_RESPONSES_MAX * list_bytes);
    assert!(is_cached(&mut responses, &registry, "DEFAULT,y"));
}

#[test]
fn least_recently_read_responses_are_evicted_first() {
    let mut responses = ResponseCache::default();
    let mut registry = test_registry(0);
    let services = ["a", "b", "c", "d"].map(|name| ServiceKey::new(&NamespaceId::default(), "g", name));
    let place = Endpoint::new("10.0.0.1", 1, "");
    for service in &services {
        let done = registry.register(0, &Owner::Heartbeats, service, &place, Instance::default(), true);
        assert_eq!(done, Ok(()));
    }
    for service in services.iter().chain(&services[..1]) {
        if let (_, ResponseLookup::Job(job)) = responses.find(
            &registry,
            0,
            service,
            &cluster_filter(""),
            ResponseFormat::Http,
            Freshness::Current,
        ) {
            let bytes = job.render_response();
            responses.store(*job, &bytes);
        }
    }
    let half = responses.size_bytes() / 2;
    responses.evict_oldest();
    responses.evict_oldest();
    let kept = services.map(|service| {
        responses
            .by_service
            .bucket_for_service(&service)
            .contains_key(&service)
    });
    assert_eq!((kept, responses.size_bytes()), ([true, false, false, true], half));
}

#[test]
fn eviction_scans_only_part_of_large_cache() {
    let mut responses = ResponseCache::default();
    let count = 4 * EVICTION_SCAN_SERVICES;
    for given in 0..count {
        let service = ServiceKey::new(&NamespaceId::default(), "g", &format!("s{given}"));
        let response = CachedResponse {
            filter: Filter::default(),
            format: ResponseFormat::Http,
            stamp: Timestamp::default(),
            body: Body::Rendered(Bytes::from_static(b"{}").into()),
            idle: 0,
            last_read: given as u64,
        };
        responses.update_entry(&service, |shown| shown.insert(response));
    }
    let each = responses.size_bytes() / count;
    responses.evict_oldest();
    let dropped = count - responses.size_bytes() / each;
    assert!(
        (EVICTION_SCAN_SERVICES / 4..EVICTION_SCAN_SERVICES / 3).contains(&dropped),
        "{dropped}"
    );
    while responses.size_bytes() > 0 {
        responses.evict_oldest();
    }
    assert!((0..BUCKET_COUNT).all(|bucket| responses.by_service.bucket(bucket).is_empty()));
}

#[test]
fn filters_of_large_service_share_one_registry_read() {
    let mut responses = ResponseCache::default();
    let mut registry = test_registry(LARGE_SERVICE_INSTANCES_MIN as u16);
    let buckets = Arc::clone(&responses.by_service);
    let looked = |_job| {
        buckets.bucket_for_service(&service_key())[&service_key()]
            .snapshot
            .clone()
            .expect("a large service")
    };
    let first = looked(render_job(&mut responses, &registry, "a"));
    assert!(Arc::ptr_eq(
        &first,
        &looked(render_job(&mut responses, &registry, "b"))
    ));
    assert!(responses.size_bytes() > 0);
    register(&mut registry, 9_999);
    let changed = looked(render_job(&mut responses, &registry, "b"));
    assert_eq!(changed.len(), LARGE_SERVICE_INSTANCES_MIN + 1);
    for _ in 0..IDLE_SWEEPS_BEFORE_EVICTION {
        responses.sweep(&registry, bucket_index(&service_key()));
    }
    assert_eq!(
        responses.size_bytes(),
        0,
        "unread responses are evicted with their snapshot"
    );
}
