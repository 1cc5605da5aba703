//! Tests that bulk work is done incrementally and that memory is released after a burst.

use super::*;

fn register_instances(registry: &mut Registry, owner: &Owner, count: usize) {
    for number in 0..count {
        let name = format!("s{}", number / 10);
        register(registry, 0, owner, &name, (number % 10) as u16 + 1);
    }
}

#[test]
fn many_peer_records_are_dropped_incrementally_and_not_advertised() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register_instances(&mut a, &connection("c"), 5_000);
    replicate_changes(1, &a, &mut b);
    let mut steps = 0;
    while b.drop_records_of_origin(2, LOCAL_ORIGIN) == ReplicaRemovalProgress::More {
        steps += 1;
        assert_eq!(
            b.contiguous_revision(LOCAL_ORIGIN),
            Revision::default(),
            "nobody takes what is left for all there is"
        );
        assert_eq!(b.bucket_page(LOCAL_ORIGIN, 0, None).through, Revision::default());
    }
    assert!((3..=5).contains(&steps), "{steps} steps");
    assert_eq!(b.replicated_origins().count(), 0);
    assert_eq!(b.instance_count(), 0);
    assert!(!b.take_changed_timestamps().is_empty());
}

#[test]
fn peer_recovering_while_its_records_are_dropped_is_resynced() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register_instances(&mut a, &connection("c"), 3_000);
    replicate_changes(1, &a, &mut b);
    assert_eq!(
        b.drop_records_of_origin(2, LOCAL_ORIGIN),
        ReplicaRemovalProgress::More
    );
    // The changes are replicated in the same way as to a new peer without instance records.
    assert!(replicate_changes(3, &a, &mut b));
    assert_eq!(b.instance_count(), 3_000);
    while b.drop_records_of_origin(4, LOCAL_ORIGIN) == ReplicaRemovalProgress::More {}
    assert_eq!(
        b.instance_count(),
        0,
        "from the beginning, and not from where the last one ended"
    );
}

#[test]
fn tombstone_that_hides_live_record_survives_bulk_removal() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register_instances(&mut a, &connection("c"), 2_000);
    let mut lost = registry(Origin { node: 3, boot: 1 });
    register(&mut lost, 0, &connection("d"), "covered", 1);
    replicate_changes(1, &lost, &mut a);
    replicate_changes(1, &lost, &mut b);
    a.deregister(2, &service("covered"), &endpoint_with_port(1));
    replicate_changes(3, &a, &mut b);
    let known = b.contiguous_revision(LOCAL_ORIGIN);
    let mut dropped = b.drop_records_of_origin(4, LOCAL_ORIGIN);
    while dropped == ReplicaRemovalProgress::More {
        dropped = b.drop_records_of_origin(4, LOCAL_ORIGIN);
    }
    assert_eq!(dropped, ReplicaRemovalProgress::TombstonesRemain);
    assert_eq!(
        b.replicated_origins().collect::<Vec<_>>(),
        [(LOCAL_ORIGIN, known, 1), (lost.local_origin(), Revision(1), 1)]
    );
    assert_eq!(visible_instances(&b, "covered"), []);
}

#[test]
fn many_deadlines_are_processed_incrementally() {
    let mut registry = registry(LOCAL_ORIGIN);
    register_instances(&mut registry, &Owner::Heartbeats, 2_500);
    let mut steps = 1;
    while registry.tick(15_000) {
        steps += 1;
    }
    assert_eq!(steps, 3);
    let ill = (0..250).flat_map(|number| visible_instances(&registry, &format!("s{number}")));
    assert_eq!(ill.filter(|(_, healthy)| !healthy).count(), 2_500);
}

#[test]
fn deadline_renewal_applies_only_to_existing_visible_instances() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register(&mut a, 0, &Owner::Heartbeats, "s", 1);
    register(&mut a, 0, &Owner::Heartbeats, "s", 2);
    replicate_changes(1, &a, &mut b);
    b.deregister(2, &service("s"), &endpoint_with_port(2));
    replicate_changes(3, &b, &mut a);
    a.renew_heartbeat_deadlines(10_000);
    register(&mut a, 12_000, &Owner::Heartbeats, "s", 3);
    let tick_until = |a: &mut Registry, to_ms: u64| {
        (0..=to_ms).step_by(100).for_each(|now| {
            a.tick(now);
        })
    };
    tick_until(&mut a, 24_900);
    assert_eq!(visible_instances(&a, "s"), [(1, true), (3, true)]);
    tick_until(&mut a, 25_100);
    assert_eq!(visible_instances(&a, "s"), [(1, false), (3, true)]);
    assert_eq!(a.local_record_count(), 3);
    tick_until(&mut a, 30_100);
    assert_eq!(a.local_record_count(), 2, "what is covered has no client");
    tick_until(&mut a, 40_100);
    assert_eq!(visible_instances(&a, "s"), [(3, false)]);
}

#[test]
fn connection_with_many_instances_is_removed_incrementally() {
    let mut registry = registry(LOCAL_ORIGIN);
    register_instances(&mut registry, &connection("c"), 25);
    let id = Arc::from("c");
    assert!(registry.disconnect_incrementally(1, &id, 10));
    assert_eq!(
        (
            registry.instance_count(),
            registry.instance_count_of_connection("c")
        ),
        (15, 15)
    );
    assert!(registry.disconnect_incrementally(1, &id, 10));
    assert!(!registry.disconnect_incrementally(1, &id, 10));
    assert_eq!(
        (registry.instance_count(), registry.connection_counts()),
        (0, (0, 0))
    );
    assert!(!registry.disconnect_incrementally(1, &id, 10));
}

#[test]
fn memory_is_released_after_burst() {
    let mut registry = registry(LOCAL_ORIGIN);
    register_instances(&mut registry, &connection("stays"), 100);
    for number in 0..20_000u16 {
        let owner = connection(&format!("c{number}"));
        register(&mut registry, 0, &owner, "burst", number);
    }
    register_instances(&mut registry, &connection("late"), 100);
    let room = registry.own.capacity();
    assert!(room >= 20_200, "{room}");
    for number in 0..20_000u16 {
        registry.disconnect(1, &Arc::from(format!("c{number}").as_str()));
    }
    registry.shrink_to_fit();
    let room = registry.own.capacity();
    assert!(
        room <= 2 * 4_096,
        "only the blocks with the first and the last records stay: {room}"
    );
    registry.disconnect(2, &Arc::from("late"));
    assert_eq!(registry.own.capacity(), 4_096);
    assert!(registry.connections.capacity() < 100);
    register_instances(&mut registry, &connection("again"), 100);
    assert_eq!(
        (
            registry.local_record_count(),
            registry.instance_count_of_connection("stays"),
            registry.instance_count_of_connection("again")
        ),
        (200, 100, 100)
    );
}

#[test]
fn paged_bucket_sync_tolerates_concurrent_changes() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    let bucket = bucket_index(&service("s"));
    for port in (2..40).step_by(2) {
        register(&mut a, 0, &connection("c"), "s", port);
    }
    register(&mut a, 0, &connection("d"), "s", 10);
    copy_bucket(1, &a, &mut b, bucket);
    assert_eq!(b.origin_digest(LOCAL_ORIGIN), Some(a.local_records_digest()));
    // Instances are removed before the first page and after the last one, and added anywhere.
    for port in [2, 20, 38] {
        a.deregister_via_grpc(2, &"c".into(), &service("s"), &endpoint_with_port(port));
    }
    for port in [1, 9, 39] {
        register(&mut a, 2, &connection("c"), "s", port);
    }
    let first = a.bucket_page(LOCAL_ORIGIN, bucket, None);
    let mut after = first.next_page_cursor().cloned();
    assert!(after.is_some());
    b.apply_bucket_page(3, first).unwrap();
    // Instances change between two pages, both before and after the part that was already sent.
    a.deregister_via_grpc(4, &"c".into(), &service("s"), &endpoint_with_port(1));
    a.deregister_via_grpc(4, &"c".into(), &service("s"), &endpoint_with_port(30));
    let through = a.newest_revision();
    while let Some(behind) = after {
        let page = a.bucket_page(LOCAL_ORIGIN, bucket, Some(&behind));
        after = page.next_page_cursor().cloned();
        b.apply_bucket_page(5, page).unwrap();
    }
    assert_ne!(
        b.origin_digest(LOCAL_ORIGIN),
        Some(a.local_records_digest()),
        "the first page is older"
    );
    copy_bucket(6, &a, &mut b, bucket);
    b.finish_full_sync(LOCAL_ORIGIN, through);
    assert_eq!(b.origin_digest(LOCAL_ORIGIN), Some(a.local_records_digest()));
}

#[test]
fn replicated_records_use_capacity_and_are_never_rejected() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register_instances(&mut a, &connection("c"), 100);
    b.set_memory_limit(a.memory_bytes() / 2);
    assert!(b.remaining_bytes() >= 50 * 480);
    replicate_changes(1, &a, &mut b);
    assert_eq!((b.instance_count(), b.memory_bytes()), (100, a.memory_bytes()));
    assert_eq!(b.remaining_bytes(), 0);
    while b.drop_records_of_origin(3, LOCAL_ORIGIN) == ReplicaRemovalProgress::More {}
    assert!(b.remaining_bytes() > 20 * 480);
}

#[test]
fn metadata_counts_towards_memory_while_instance_exists() {
    let mut a = registry(LOCAL_ORIGIN);
    register(&mut a, 0, &Owner::Heartbeats, "s", 1);
    let before = a.memory_bytes();
    let described = Instance {
        metadata: [("methods", "m".repeat(1_000).as_str())].into_iter().collect(),
        ..Instance::default()
    };
    let registered = a.register(
        0,
        &connection("c"),
        &service("s"),
        &endpoint_with_port(2),
        described,
        true,
    );
    assert_eq!(registered, Ok(()));
    assert!(a.memory_bytes() > before + 1_400);
    a.disconnect(1, &"c".into());
    assert_eq!(a.memory_bytes(), before);
}

#[test]
fn large_metadata_ends_batches_and_pages_early() {
    let mut node = registry(LOCAL_ORIGIN);
    let large = Instance {
        metadata: [("methods", "m".repeat(MESSAGE_METADATA_BYTES / 2))]
            .into_iter()
            .collect(),
        ..Instance::default()
    };
    let instances = (1..=3).map(|port| (endpoint_with_port(port), large.clone(), true));
    node.register_instance_batch(0, &"c".into(), &service("s"), instances.collect())
        .unwrap();

    let batch = node.change_batch(Revision(0), 256).unwrap();
    assert_eq!((batch.deltas.len(), batch.through), (2, Revision(2)));
    let page = node.bucket_page(LOCAL_ORIGIN, bucket_index(&service("s")), None);
    assert_eq!((page.deltas.len(), page.more), (2, true));
}
