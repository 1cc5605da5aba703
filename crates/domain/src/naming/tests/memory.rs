//! The memory limit counts bytes, and never costs a provider that the registry already has.

use super::*;

const METADATA_BYTES: usize = 100_000;

fn described(letter: &str) -> Instance {
    Instance {
        metadata: [("methods", letter.repeat(METADATA_BYTES))].into_iter().collect(),
        ..Instance::default()
    }
}

/// Registers a batch of a connection if there is room for it.
fn try_register(registry: &mut Registry, id: &str, ports: &[u16], instance: &Instance) -> bool {
    let batch = Vec::from_iter(
        ports
            .iter()
            .map(|port| (endpoint_with_port(*port), instance.clone(), true)),
    );
    let instances = batch.iter().map(|(endpoint, instance, _)| (endpoint, instance));
    registry.has_room_for_instances(&connection(id), &service("s"), instances)
        && registry
            .register_instance_batch(0, &id.into(), &service("s"), batch)
            .is_ok()
}

#[test]
fn limit_counts_the_bytes_of_a_whole_batch() {
    let mut a = registry(LOCAL_ORIGIN);
    a.set_memory_limit(METADATA_BYTES * 7 / 2);
    assert!(!try_register(&mut a, "c", &[1, 2, 3, 4], &described("a")));
    assert!(try_register(&mut a, "c", &[1, 2, 3], &described("a")));
    assert!(
        try_register(&mut a, "c", &[4, 5, 6], &described("b")),
        "it replaces the first batch"
    );

    assert!(try_register(&mut a, "d", &[7], &Instance::default()));
    assert!(
        !try_register(&mut a, "d", &[7], &described("a")),
        "an update counts too"
    );
}

#[test]
fn providers_of_a_peer_move_to_a_node_that_is_above_its_limit() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    let ports = Vec::from_iter(1..=20);
    assert!(try_register(&mut a, "old", &ports, &described("a")));
    b.set_memory_limit(1);
    replicate_changes(1, &a, &mut b);
    assert_eq!(
        b.memory_bytes(),
        a.memory_bytes(),
        "replicated records are never rejected"
    );

    let draining = Instance {
        enabled: false,
        ..described("a")
    };
    assert!(try_register(&mut b, "new", &ports, &described("a")));
    assert!(try_register(&mut b, "new", &ports, &draining));
    assert!(!try_register(&mut b, "other", &[21], &Instance::default()));

    replicate_changes(2, &b, &mut a);
    for node in [&a, &b] {
        assert!(
            node.memory_bytes() < 21 * METADATA_BYTES,
            "the metadata is stored once"
        );
    }
}

#[test]
fn connections_cannot_multiply_one_instance() {
    let mut a = registry(LOCAL_ORIGIN);
    let limit_bytes = METADATA_BYTES * 3 / 2;
    a.set_memory_limit(limit_bytes);
    let instance = described("a");
    assert!((0..1_000).any(|id| !try_register(&mut a, &id.to_string(), &[1], &instance)));
    assert!(a.memory_bytes() < 2 * limit_bytes);

    assert!(
        !try_register(&mut a, "1", &[1], &described("b")),
        "shared metadata is not freed"
    );
}

#[test]
fn heartbeats_of_a_known_instance_need_no_room() {
    let mut a = registry(LOCAL_ORIGIN);
    register(&mut a, 0, &Owner::Heartbeats, "s", 1);
    a.set_memory_limit(0);
    let has_room = |port| a.has_room_for_heartbeat(&service("s"), &endpoint_with_port(port), &described("a"));
    assert!(has_room(1));
    assert!(!has_room(2));
}

#[test]
fn operator_settings_count_while_they_exist() {
    let mut a = registry(LOCAL_ORIGIN);
    register(&mut a, 0, &Owner::Heartbeats, "s", 1);
    let before = a.memory_bytes();
    let metadata = described("a").metadata;
    let of_service = ServiceMetadata {
        metadata: metadata.clone(),
        ..ServiceMetadata::default()
    };
    let of_instance = InstanceOverride {
        metadata,
        ..InstanceOverride::default()
    };
    for _ in 0..2 {
        a.set_service_settings(0, &service("s"), Some(of_service.clone()));
        a.set_override(
            0,
            &service("s"),
            &endpoint_with_port(1),
            Some(of_instance.clone()),
        );
        assert_eq!((a.memory_bytes() - before) / METADATA_BYTES, 2);
    }

    a.set_service_settings(0, &service("s"), None);
    a.set_override(0, &service("s"), &endpoint_with_port(1), None);
    assert_eq!(a.memory_bytes(), before);
}
