//! Tests of the registry's guarantees to clients, consumers and peers.

use std::sync::Arc;

use crate::model::{Endpoint, NamespaceId, ServiceKey};

use super::*;

mod bulk;
mod latest_registration;
mod memory;
mod moved_clients;
mod placeholders;

const LOCAL_ORIGIN: Origin = Origin { node: 1, boot: 1 };
const PEER_ORIGIN: Origin = Origin { node: 2, boot: 1 };

fn registry(me: Origin) -> Registry {
    Registry::new(me, TimestampClock::new(1_000_000, 0))
}

fn service(name: &str) -> ServiceKey {
    ServiceKey::new(&NamespaceId::default(), "g", name)
}

fn endpoint_with_port(port: u16) -> Endpoint {
    Endpoint::new("10.0.0.1", port, "")
}

fn connection(name: &str) -> Owner {
    Owner::Connection(name.into())
}

fn instance(weight: f64) -> Instance {
    Instance {
        weight,
        ..Instance::default()
    }
}

/// Ports and health of the instances that consumers see.
fn visible_instances(registry: &Registry, name: &str) -> Vec<(u16, bool)> {
    let view = registry
        .view(&service(name), &Filter::default())
        .unwrap_or_default();
    view.hosts
        .iter()
        .map(|(at, seen)| (at.port, seen.healthy))
        .collect()
}

fn register(registry: &mut Registry, now_ms: u64, owner: &Owner, name: &str, port: u16) {
    registry
        .register(
            now_ms,
            owner,
            &service(name),
            &endpoint_with_port(port),
            instance(1.0),
            true,
        )
        .expect("ephemeral");
}

/// Replicates the missing changes from the registry `from` to the registry `to`. Returns true if there were any.
fn replicate_changes(now_ms: u64, from: &Registry, to: &mut Registry) -> bool {
    let mut known = to.contiguous_revision(from.local_origin());
    let mut sent = false;
    while known < from.newest_revision() {
        let batch = from.change_batch(known, 2).expect("nothing was forgotten");
        known = to.apply_batch(now_ms, batch).expect("no gap");
        sent = true;
    }
    if sent {
        assert_eq!(
            to.origin_digest(from.local_origin()),
            Some(from.local_records_digest())
        );
    }
    sent
}

/// Copies a service bucket page by page.
fn copy_bucket(now_ms: u64, from: &Registry, to: &mut Registry, bucket: usize) {
    let mut after = None;
    loop {
        let page = from.bucket_page(from.local_origin(), bucket, after.as_ref());
        after = page.next_page_cursor().cloned();
        to.apply_bucket_page(now_ms, page).expect("another's");
        if after.is_none() {
            return;
        }
    }
}

fn count_change_events(registry: &mut Registry) -> usize {
    let events = registry.take_events();
    let changes = events
        .iter()
        .filter(|event| matches!(event, RegistryEvent::Changed { .. }));
    changes.count()
}

#[test]
fn instance_expires_only_without_heartbeats() {
    let mut registry = registry(LOCAL_ORIGIN);
    register(&mut registry, 0, &Owner::Heartbeats, "s", 1);
    register(&mut registry, 0, &Owner::Heartbeats, "s", 2);
    for now_ms in (0..60_000).step_by(100) {
        registry.tick(now_ms);
        if now_ms % 5_000 == 0 {
            assert_eq!(
                registry.heartbeat(now_ms, &service("s"), &endpoint_with_port(1), None),
                HeartbeatResult::Accepted { interval_ms: 5_000 }
            );
        }
        let second = match now_ms {
            0..15_000 => Some((2, true)),
            15_000..30_000 => Some((2, false)),
            _ => None,
        };
        let expected: Vec<_> = [Some((1, true)), second].into_iter().flatten().collect();
        assert_eq!(visible_instances(&registry, "s"), expected, "at {now_ms}");
    }
    assert_eq!(
        registry.heartbeat(60_000, &service("s"), &endpoint_with_port(2), None),
        HeartbeatResult::Unknown
    );
    let full = registry.heartbeat(60_000, &service("s"), &endpoint_with_port(2), Some(instance(2.0)));
    assert_eq!(full, HeartbeatResult::Accepted { interval_ms: 5_000 });
    assert_eq!(visible_instances(&registry, "s"), [(1, true), (2, true)]);
}

#[test]
fn heartbeat_restores_health_and_only_visible_changes_emit_events() {
    let mut registry = registry(LOCAL_ORIGIN);
    register(&mut registry, 0, &Owner::Heartbeats, "s", 1);
    assert_eq!(count_change_events(&mut registry), 1);
    register(&mut registry, 10, &Owner::Heartbeats, "s", 1);
    assert_eq!(count_change_events(&mut registry), 0, "a redo is not a change");
    let newest = registry.newest_revision();
    registry.heartbeat(1_000, &service("s"), &endpoint_with_port(1), None);
    assert_eq!(registry.newest_revision(), newest, "a beat is not replicated");
    registry.tick(16_100);
    assert_eq!(
        (
            count_change_events(&mut registry),
            visible_instances(&registry, "s")
        ),
        (1, vec![(1, false)])
    );
    registry.heartbeat(17_000, &service("s"), &endpoint_with_port(1), None);
    assert_eq!(
        (
            count_change_events(&mut registry),
            visible_instances(&registry, "s")
        ),
        (1, vec![(1, true)])
    );
}

/// Returns, for each service that has lost its last instance, whether that instance was deregistered.
fn take_last_instance_deregistered_flags(registry: &mut Registry) -> Vec<bool> {
    let events = registry.take_events().into_iter();
    events
        .filter_map(|event| match event {
            RegistryEvent::Unavailable { is_deregistered, .. } => Some(is_deregistered),
            _ => None,
        })
        .collect()
}

#[test]
fn only_online_instances_count_for_an_outage() {
    let mut registry = registry(LOCAL_ORIGIN);
    let set_enabled = |registry: &mut Registry, port, enabled| {
        let set = InstanceOverride {
            enabled: Some(enabled),
            ..InstanceOverride::default()
        };
        registry.set_override(0, &service("s"), &endpoint_with_port(port), Some(set));
    };
    register(&mut registry, 0, &connection("a"), "s", 1);
    register(&mut registry, 0, &connection("b"), "s", 2);
    set_enabled(&mut registry, 1, false);
    registry.disconnect(0, &"b".into());
    assert_eq!(take_last_instance_deregistered_flags(&mut registry), [false]);

    set_enabled(&mut registry, 1, true);
    let available = RegistryEvent::Available {
        service: service("s"),
        saved_at: None,
    };
    assert!(registry.take_events().contains(&available));

    set_enabled(&mut registry, 1, false);
    registry.disconnect(0, &"a".into());
    assert!(!registry.has_instances(&service("s")));
    assert!(take_last_instance_deregistered_flags(&mut registry).is_empty());
}

#[test]
fn empty_service_keeps_its_settings_and_accepts_either_kind_after_a_minute() {
    let settings = [ReplicatedNamingValue::Service {
        service: service("s"),
        value: Some(ServiceMetadata::default()),
    }];
    let mut running = registry(LOCAL_ORIGIN);
    running.apply_replicated_value(0, &settings[0]);
    running.sweep_empty_services(59_999);
    assert_eq!(
        running.service_kind(&service("s")),
        Some(InstanceKind::Persistent)
    );
    running.sweep_empty_services(60_000);

    let mut restarted = registry(LOCAL_ORIGIN);
    restarted.replace_replicated_values(0, settings);

    for registry in [&mut running, &mut restarted] {
        assert!(registry.is_listed(&service("s")));
        for id in ["first", "second"] {
            register(registry, 60_000, &connection(id), "s", 1);
            registry.disconnect(60_000, &id.into());
        }
    }
}

#[test]
fn every_node_knows_if_last_instance_was_deregistered() {
    let mut one = registry(LOCAL_ORIGIN);
    let mut other = registry(PEER_ORIGIN);
    let mut both = |now_ms, change: &mut dyn FnMut(&mut Registry)| {
        change(&mut one);
        replicate_changes(now_ms, &one, &mut other);
        [
            take_last_instance_deregistered_flags(&mut one),
            take_last_instance_deregistered_flags(&mut other),
        ]
    };
    let on_both = |events: &[bool]| [events.to_vec(), events.to_vec()];
    let none = on_both(&[]);
    let reported = on_both(&[true]);
    let lost = on_both(&[false]);
    let id: Arc<str> = "c".into();
    let connected = connection("c");

    let beats = both(0, &mut |one| register(one, 0, &Owner::Heartbeats, "s", 1));
    assert_eq!(beats, none);
    assert_eq!(
        both(1, &mut |one| one.deregister(
            1,
            &service("s"),
            &endpoint_with_port(1)
        )),
        reported
    );
    both(2, &mut |one| register(one, 2, &Owner::Heartbeats, "t", 1));
    let silent = both(31_000, &mut |one| {
        one.tick(31_000);
    });
    assert_eq!(silent, lost);

    both(31_001, &mut |one| register(one, 31_001, &connected, "u", 1));
    let withdrawn = both(31_002, &mut |one| {
        one.deregister_via_grpc(31_002, &id, &service("u"), &endpoint_with_port(1))
    });
    assert_eq!(withdrawn, reported);
    // The tombstone of the deregistration still exists when the connection closes.
    both(31_003, &mut |one| register(one, 31_003, &connected, "u", 1));
    assert_eq!(both(31_004, &mut |one| one.disconnect(31_004, &id)), lost);
}

/// Returns the timestamp of the instance list that consumers of a service get.
fn instance_list_timestamp(registry: &Registry, name: &str) -> Timestamp {
    let version = registry.service_timestamps(&service(name));
    version.expect("a service that is known").1
}

#[test]
fn service_timestamp_increases_with_every_change() {
    let mut registry = registry(LOCAL_ORIGIN);
    let mut last = Timestamp::default();
    for round in 0..50 {
        register(&mut registry, 0, &Owner::Heartbeats, "s", round);
        let stamp = instance_list_timestamp(&registry, "s");
        assert!(stamp > last, "{stamp:?} after {last:?} in the same millisecond");
        last = stamp;
    }
}

#[test]
fn subscriptions_raise_the_timestamp_to_the_current_time_and_no_further() {
    let mut registry = registry(LOCAL_ORIGIN);
    register(&mut registry, 0, &Owner::Heartbeats, "s", 1);
    let now = registry.logical_times(100).lists;
    for _ in 0..3_000 {
        registry.raise_timestamp(100, &service("s"));
    }
    assert_eq!(instance_list_timestamp(&registry, "s"), now);
}

#[test]
fn receiver_of_change_has_higher_timestamp_than_sender() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register(&mut b, 0, &Owner::Heartbeats, "s", 2);
    register(&mut a, 9, &Owner::Heartbeats, "s", 1);
    replicate_changes(9, &a, &mut b);
    assert_ne!(visible_instances(&a, "s"), visible_instances(&b, "s"));
    assert!(
        instance_list_timestamp(&b, "s") > instance_list_timestamp(&a, "s"),
        "a client that comes from there must not take this for older"
    );
}

#[test]
fn two_connections_may_own_one_instance() {
    let mut registry = registry(LOCAL_ORIGIN);
    register(&mut registry, 0, &connection("old"), "s", 1);
    register(&mut registry, 5, &connection("new"), "s", 1);
    registry.take_events();
    registry.disconnect(10, &Arc::from("old"));
    assert_eq!(
        (
            count_change_events(&mut registry),
            visible_instances(&registry, "s")
        ),
        (0, vec![(1, true)])
    );
    registry.disconnect(20, &Arc::from("new"));
    assert_eq!(visible_instances(&registry, "s"), []);
}

fn probed_connections(registry: &mut Registry) -> Vec<String> {
    let events = registry.take_events().into_iter();
    events
        .filter_map(|event| match event {
            RegistryEvent::ProbeConnection(connection) => Some(connection.to_string()),
            _ => None,
        })
        .collect()
}

#[test]
fn expired_heartbeats_do_not_degrade_provider_connected_to_any_node() {
    let mut peer = registry(PEER_ORIGIN);
    let mut local = registry(LOCAL_ORIGIN);
    local.set_reachable_origins(0, &[PEER_ORIGIN].into());
    register(&mut local, 0, &connection("local"), "s", 1);
    register(&mut peer, 0, &connection("remote"), "s", 2);
    replicate_changes(0, &peer, &mut local);
    for port in [1, 2] {
        register(&mut local, 10, &Owner::Heartbeats, "s", port);
    }
    for second in 1..40 {
        local.tick(second * 1_000);
        assert_eq!(
            visible_instances(&local, "s"),
            [(1, true), (2, true)],
            "second {second}"
        );
    }
}

#[test]
fn delayed_record_does_not_restore_grpc_deregistered_instance() {
    let mut other = registry(PEER_ORIGIN);
    let mut registry = registry(LOCAL_ORIGIN);
    register(&mut other, 0, &connection("old"), "s", 1);
    register(&mut registry, 10, &connection("new"), "s", 1);
    registry.deregister_via_grpc(20, &Arc::from("new"), &service("s"), &endpoint_with_port(1));
    assert_eq!(visible_instances(&registry, "s"), []);
    replicate_changes(30, &other, &mut registry);
    assert_eq!(visible_instances(&registry, "s"), []);
    replicate_changes(30, &registry, &mut other);
    assert_eq!(probed_connections(&mut other), ["old"]);
}

#[test]
fn grpc_deregistration_affects_own_connection_and_probes_others() {
    let mut registry = registry(LOCAL_ORIGIN);
    register(&mut registry, 0, &connection("old"), "s", 1);
    register(&mut registry, 5, &connection("new"), "s", 1);
    registry.take_events();
    registry.deregister_via_grpc(10, &"new".into(), &service("s"), &endpoint_with_port(1));
    assert_eq!(visible_instances(&registry, "s"), [(1, true)]);
    assert_eq!(probed_connections(&mut registry), ["old"]);
    // The connection has already deregistered its only instance, so nothing changes.
    registry.deregister_via_grpc(11, &"new".into(), &service("s"), &endpoint_with_port(2));
    registry.deregister_via_grpc(11, &"old".into(), &service("s"), &endpoint_with_port(1));
    assert_eq!(
        (
            visible_instances(&registry, "s"),
            probed_connections(&mut registry)
        ),
        (vec![], vec![])
    );
    assert_eq!(
        registry.local_record_count(),
        1,
        "a tombstone: another node's word may be on its way"
    );
}

#[test]
fn grpc_deregistration_hides_only_older_remote_connections() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register(&mut a, 0, &connection("first"), "s", 1);
    replicate_changes(1, &a, &mut b);
    register(&mut b, 2, &connection("second"), "s", 1);
    replicate_changes(3, &b, &mut a);
    // The client has moved to the other node and now closes its old connection.
    let mut c = registry(Origin { node: 3, boot: 1 });
    replicate_changes(3, &a, &mut c);
    replicate_changes(3, &b, &mut c);
    a.deregister_via_grpc(4, &"first".into(), &service("s"), &endpoint_with_port(1));
    assert_eq!(visible_instances(&a, "s"), [(1, true)]);
    assert_eq!(a.local_record_count(), 0);
    // The client has moved to another node, but its first node was killed before it could send a change, so
    // its replicated record must be hidden.
    b.deregister_via_grpc(5, &"second".into(), &service("s"), &endpoint_with_port(1));
    replicate_changes(6, &b, &mut c);
    assert_eq!(
        (visible_instances(&b, "s"), visible_instances(&c, "s")),
        (vec![], vec![])
    );
}

#[test]
fn new_connection_can_deregister_instance_of_lost_connection() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register(&mut a, 0, &connection("lost"), "s", 1);
    replicate_changes(1, &a, &mut b);
    b.deregister_via_grpc(2, &"fresh".into(), &service("s"), &endpoint_with_port(1));
    assert_eq!(visible_instances(&b, "s"), []);
    a.take_events();
    replicate_changes(3, &b, &mut a);
    assert_eq!(
        (visible_instances(&a, "s"), probed_connections(&mut a)),
        (vec![(1, true)], vec!["lost".to_owned()])
    );
    a.confirm_registrations(4, &"lost".into());
    replicate_changes(5, &a, &mut b);
    assert_eq!(
        (visible_instances(&a, "s"), visible_instances(&b, "s")),
        (vec![(1, true)], vec![(1, true)])
    );
}

#[test]
fn batch_registration_replaces_previous_instances() {
    let mut registry = registry(LOCAL_ORIGIN);
    let id: Arc<str> = "c".into();
    let set = |ports: &[u16]| {
        ports
            .iter()
            .map(|port| (endpoint_with_port(*port), instance(1.0), true))
            .collect()
    };
    registry
        .register_instance_batch(0, &id, &service("s"), set(&[1, 2]))
        .unwrap();
    registry
        .register_instance_batch(1, &id, &service("s"), set(&[2, 3]))
        .unwrap();
    assert_eq!(visible_instances(&registry, "s"), [(2, true), (3, true)]);
}

#[test]
fn in_flight_messages_do_not_restore_deregistered_instance() {
    let mut registry = registry(LOCAL_ORIGIN);
    register(&mut registry, 0, &Owner::Heartbeats, "s", 1);
    registry.deregister(1_000, &service("s"), &endpoint_with_port(1));
    let revision = registry.newest_revision();
    registry.deregister(1_000, &service("s"), &endpoint_with_port(1));
    assert_eq!(
        registry.newest_revision(),
        revision,
        "a repetition writes nothing"
    );
    assert_eq!(
        registry.heartbeat(1_001, &service("s"), &endpoint_with_port(1), None),
        HeartbeatResult::Unknown
    );
    let beat = registry.heartbeat(10_999, &service("s"), &endpoint_with_port(1), Some(instance(1.0)));
    assert_eq!(
        (beat, visible_instances(&registry, "s")),
        (HeartbeatResult::Accepted { interval_ms: 5_000 }, vec![])
    );
    registry.heartbeat(11_000, &service("s"), &endpoint_with_port(1), Some(instance(1.0)));
    assert_eq!(visible_instances(&registry, "s"), [(1, true)]);
    registry.deregister(12_000, &service("s"), &endpoint_with_port(1));
    register(&mut registry, 12_001, &Owner::Heartbeats, "s", 1);
    assert_eq!(
        visible_instances(&registry, "s"),
        [(1, true)],
        "a register counts at once"
    );
}

#[test]
fn tombstone_is_dropped_when_expired_and_acknowledged() {
    let mut registry = registry(LOCAL_ORIGIN);
    register(&mut registry, 0, &Owner::Heartbeats, "s", 1);
    registry.deregister(0, &service("s"), &endpoint_with_port(1));
    let tombstone = registry.newest_revision();
    registry.tick(95_000);
    assert_eq!(registry.newest_revision(), tombstone, "nobody has confirmed it");
    registry.set_acknowledged_revision(tombstone);
    registry.tick(100_000);
    assert!(registry.newest_revision() > tombstone);
    assert!(registry.has_service(&service("s")));
    registry.sweep_empty_services(160_000);
    assert!(!registry.has_service(&service("s")));
    assert_eq!(registry.services(None).count(), 0);
}

#[test]
fn timers_do_not_accumulate() {
    let mut registry = registry(LOCAL_ORIGIN);
    for now_ms in 0..1_000 {
        register(&mut registry, now_ms, &Owner::Heartbeats, "s", 1);
        registry.deregister(now_ms, &service("s"), &endpoint_with_port(1));
    }
    let mut taken = 0;
    for now_ms in (1_000..120_000).step_by(100) {
        taken += registry.timers.take_due(now_ms, usize::MAX).len();
    }
    assert!(taken <= 2, "{taken} timers for one instance");
}

#[test]
fn nodes_converge_and_latest_operation_wins() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register(&mut a, 0, &Owner::Heartbeats, "s", 1);
    replicate_changes(1, &a, &mut b);
    assert_eq!(visible_instances(&b, "s"), [(1, true)]);
    // The client now sends its heartbeats to the other node.
    b.heartbeat(2_000, &service("s"), &endpoint_with_port(1), None);
    replicate_changes(2_001, &b, &mut a);
    // The instance record of the first node is hidden and expires there.
    for now_ms in (0..40_000).step_by(100) {
        a.tick(now_ms);
        if now_ms % 5_000 == 0 {
            b.heartbeat(2_000 + now_ms, &service("s"), &endpoint_with_port(1), None);
        }
        b.tick(now_ms);
        replicate_changes(now_ms, &a, &mut b);
        replicate_changes(now_ms, &b, &mut a);
        assert_eq!(visible_instances(&a, "s"), [(1, true)]);
        assert_eq!(visible_instances(&b, "s"), [(1, true)]);
    }
    assert_eq!(
        a.local_records_digest().bucket_checksums().iter().sum::<u64>(),
        0,
        "nothing of a's own is left"
    );
    b.deregister(42_000, &service("s"), &endpoint_with_port(1));
    replicate_changes(42_001, &b, &mut a);
    assert_eq!(
        (visible_instances(&a, "s"), visible_instances(&b, "s")),
        (vec![], vec![])
    );
}

#[test]
fn late_messages_do_not_restore_removed_records() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register(&mut a, 0, &connection("c"), "s", 1);
    let late = a.change_batch(Revision(0), 10).unwrap();
    let late_bucket = a.bucket_page(LOCAL_ORIGIN, bucket_index(&service("s")), None);
    a.disconnect(1, &Arc::from("c"));
    replicate_changes(2, &a, &mut b);
    b.apply_batch(3, late).expect("taken, and nothing in it is new");
    assert_eq!(visible_instances(&b, "s"), []);
    b.apply_bucket_page(4, late_bucket)
        .expect("taken, and nothing in it is new");
    assert_eq!(visible_instances(&b, "s"), []);
}

#[test]
fn gap_is_rejected_and_bucket_sync_repairs_pruned_removals() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    for port in 1..=3 {
        register(&mut a, 0, &connection("c"), "s", port);
    }
    let mut gap = a.change_batch(Revision(2), 10).unwrap();
    assert_eq!(
        b.apply_batch(0, gap.clone()),
        Err(BatchRejected::Gap { floor: Revision(0) })
    );
    replicate_changes(0, &a, &mut b);
    a.deregister_via_grpc(1, &"c".into(), &service("s"), &endpoint_with_port(2));
    a.set_acknowledged_revision(a.newest_revision());
    assert_eq!(
        a.change_batch(Revision(3), 10),
        None,
        "a removal behind it was forgotten"
    );
    let differing = a
        .local_records_digest()
        .mismatched_buckets(b.origin_digest(LOCAL_ORIGIN).unwrap().bucket_checksums());
    assert_eq!(differing, [bucket_index(&service("s"))]);
    for bucket in differing {
        copy_bucket(2, &a, &mut b, bucket);
    }
    b.finish_full_sync(LOCAL_ORIGIN, a.newest_revision());
    assert_eq!(b.origin_digest(LOCAL_ORIGIN).unwrap(), a.local_records_digest());
    assert_eq!(visible_instances(&b, "s"), [(1, true), (3, true)]);
    gap.origin = PEER_ORIGIN;
    assert_eq!(b.apply_batch(0, gap), Err(BatchRejected::Own));
}

#[test]
fn live_connection_overrides_remote_tombstone() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register(&mut a, 0, &connection("c"), "s", 1);
    replicate_changes(1, &a, &mut b);
    b.deregister(2, &service("s"), &endpoint_with_port(1));
    replicate_changes(3, &b, &mut a);
    assert_eq!(visible_instances(&a, "s"), [(1, true)]);
    assert_eq!(visible_instances(&b, "s"), [], "the other node is unreachable");
    assert!(
        a.take_events()
            .contains(&RegistryEvent::ProbeConnection("c".into()))
    );
    a.confirm_registrations(4, &Arc::from("c"));
    replicate_changes(5, &a, &mut b);
    assert_eq!(
        (visible_instances(&a, "s"), visible_instances(&b, "s")),
        (vec![(1, true)], vec![(1, true)])
    );
}

#[test]
fn dropping_records_of_peer_leaves_no_state() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    register(&mut a, 0, &connection("c"), "s", 1);
    register(&mut b, 0, &connection("d"), "s", 2);
    replicate_changes(1, &a, &mut b);
    assert_eq!(
        b.replicated_origins().collect::<Vec<_>>(),
        [(LOCAL_ORIGIN, Revision(1), 1)]
    );
    b.drop_records_of_origin(2, LOCAL_ORIGIN);
    assert_eq!(visible_instances(&b, "s"), [(2, true)]);
    assert_eq!(b.replicated_origins().count(), 0);
}

#[test]
fn operator_overrides_take_precedence_over_clients() {
    let mut registry = registry(LOCAL_ORIGIN);
    register(&mut registry, 0, &Owner::Heartbeats, "s", 1);
    let off = InstanceOverride {
        enabled: Some(false),
        ..InstanceOverride::default()
    };
    registry.set_override(1, &service("s"), &endpoint_with_port(1), Some(off));
    assert_eq!(visible_instances(&registry, "s"), []);
    register(&mut registry, 2, &Owner::Heartbeats, "s", 1);
    assert_eq!(
        visible_instances(&registry, "s"),
        [],
        "a register does not wipe it"
    );
    let all = Filter {
        with_disabled: true,
        ..Filter::default()
    };
    assert_eq!(registry.view(&service("s"), &all).unwrap().hosts.len(), 1);
    registry.set_override(3, &service("s"), &endpoint_with_port(1), None);
    assert_eq!(visible_instances(&registry, "s"), [(1, true)]);
}

#[test]
fn protection_threshold_reports_all_instances_healthy() {
    let mut registry = registry(LOCAL_ORIGIN);
    for port in 1..=4 {
        let healthy = port == 1;
        let owner = connection("c");
        registry
            .register(
                0,
                &owner,
                &service("s"),
                &endpoint_with_port(port),
                instance(1.0),
                healthy,
            )
            .unwrap();
    }
    assert_eq!(
        visible_instances(&registry, "s")
            .iter()
            .filter(|(_, healthy)| *healthy)
            .count(),
        1
    );
    let set = |protect_threshold| ServiceMetadata {
        ephemeral: true,
        protect_threshold,
        ..ServiceMetadata::default()
    };
    registry.set_service_settings(1, &service("s"), Some(set(0.25)));
    let view = registry.view(&service("s"), &Filter::default()).unwrap();
    assert!(view.reach_protection && view.hosts.iter().all(|(_, seen)| seen.healthy));
    registry.set_service_settings(1, &service("s"), Some(set(0.2)));
    assert!(
        !registry
            .view(&service("s"), &Filter::default())
            .unwrap()
            .reach_protection
    );
    registry.set_service_settings(1, &service("s"), Some(set(0.0)));
    let healthy_only = Filter {
        healthy_only: true,
        ..Filter::default()
    };
    assert_eq!(
        registry.view(&service("s"), &healthy_only).unwrap().hosts.len(),
        1
    );
}

#[test]
fn service_accepts_one_instance_kind() {
    let mut registry = registry(LOCAL_ORIGIN);
    let persistent = StoredInstance {
        instance: Arc::new(instance(1.0)),
        healthy: true,
    };
    registry.set_persistent_instance(0, &service("p"), &endpoint_with_port(1), Some(persistent));
    let rejected = registry.register(
        1,
        &Owner::Heartbeats,
        &service("p"),
        &endpoint_with_port(2),
        instance(1.0),
        true,
    );
    assert_eq!(rejected.unwrap_err().holds, InstanceKind::Persistent);
    assert_eq!(visible_instances(&registry, "p"), [(1, true)]);
    registry.set_persistent_instance(2, &service("p"), &endpoint_with_port(1), None);
    assert_eq!(registry.service_kind(&service("p")), None);
    register(&mut registry, 3, &Owner::Heartbeats, "p", 2);
    assert_eq!(
        registry.service_kind(&service("p")),
        Some(InstanceKind::Ephemeral)
    );
}

/// A registration is validated only against the local state of its node, so two nodes may accept different kinds
/// concurrently.
#[test]
fn service_with_both_kinds_is_persistent_and_keeps_all_instances() {
    let mut a = registry(LOCAL_ORIGIN);
    let mut b = registry(PEER_ORIGIN);
    let persistent = StoredInstance {
        instance: Arc::new(instance(1.0)),
        healthy: true,
    };
    register(&mut a, 0, &connection("c"), "s", 5);
    for port in [1, 9] {
        b.set_persistent_instance(
            0,
            &service("s"),
            &endpoint_with_port(port),
            Some(persistent.clone()),
        );
        a.set_persistent_instance(
            1,
            &service("s"),
            &endpoint_with_port(port),
            Some(persistent.clone()),
        );
    }
    replicate_changes(1, &a, &mut b);
    for node in [&mut a, &mut b] {
        assert_eq!(visible_instances(node, "s"), [(1, true), (5, true), (9, true)]);
        assert_eq!(node.service_kind(&service("s")), Some(InstanceKind::Persistent));
        // An existing instance may be updated on any node, but no new one is accepted.
        for (port, may) in [(5, true), (6, false), (1, false)] {
            let done = node.register(
                2,
                &connection("d"),
                &service("s"),
                &endpoint_with_port(port),
                instance(1.0),
                true,
            );
            assert_eq!(done.is_ok(), may, "{port}");
        }
        let set = |ports: &[u16]| {
            ports
                .iter()
                .map(|port| (endpoint_with_port(*port), instance(1.0), true))
                .collect()
        };
        assert!(
            node.register_instance_batch(2, &"d".into(), &service("s"), set(&[5, 6]))
                .is_err()
        );
        assert!(
            node.register_instance_batch(2, &"d".into(), &service("s"), set(&[5]))
                .is_ok()
        );
    }
    // After its client disconnects, the instance cannot be registered again.
    a.disconnect(3, &"c".into());
    a.disconnect(3, &"d".into());
    b.disconnect(3, &"d".into());
    replicate_changes(4, &a, &mut b);
    assert_eq!(visible_instances(&b, "s"), [(1, true), (9, true)]);
    assert!(
        b.register(
            5,
            &connection("e"),
            &service("s"),
            &endpoint_with_port(5),
            instance(1.0),
            true
        )
        .is_err()
    );
    for port in [1, 9] {
        b.set_persistent_instance(6, &service("s"), &endpoint_with_port(port), None);
    }
    assert_eq!(b.service_kind(&service("s")), None);
}

#[test]
fn isolated_node_postpones_heartbeat_timeouts_for_one_minute() {
    let listed_at = |second: u64, has_peer_returned| {
        let mut registry = registry(LOCAL_ORIGIN);
        registry.is_isolated = true;
        let start_ms = ISOLATION_SETTLE_MS;
        let end_ms = start_ms + second * 1_000;
        register(&mut registry, start_ms, &Owner::Heartbeats, "s", 1);
        for now_ms in (start_ms..=end_ms).step_by(100) {
            registry.tick(now_ms);
        }
        if has_peer_returned {
            registry.on_peer_connected(end_ms, false);
        }
        visible_instances(&registry, "s")
    };
    assert_eq!(listed_at(59, false), [(1, true)]);
    assert_eq!(listed_at(63, false), []);
    assert_eq!(listed_at(10, true), [(1, true)]);
    assert_eq!(
        listed_at(20, true),
        [],
        "it must not override the record of another node"
    );
}

#[test]
fn only_identical_instance_settings_are_shared() {
    let mut here = registry(LOCAL_ORIGIN);
    let mut there = registry(PEER_ORIGIN);
    let name = service("s");
    let owner = Owner::Heartbeats;
    let in_zone = Instance {
        metadata: [("zone", "a")].into_iter().collect(),
        ..instance(0.0)
    };
    let all = [instance(0.0), instance(0.0), instance(-0.0), in_zone];
    for (port, one) in (1..).zip(all) {
        here.register(0, &owner, &name, &endpoint_with_port(port), one, true)
            .unwrap();
    }
    replicate_changes(0, &here, &mut there);
    let stored = |registry: &Registry, port| {
        registry
            .instance(&name, &endpoint_with_port(port))
            .unwrap()
            .instance
    };
    for registry in [&here, &there] {
        let is_shared = |port| Arc::ptr_eq(&stored(registry, 1), &stored(registry, port));
        assert_eq!([2, 3, 4].map(is_shared), [true, false, false]);
    }
    register(&mut here, 1, &owner, "s", 1);
    assert_eq!(*stored(&here, 1), instance(1.0));
    assert_eq!(*stored(&here, 2), instance(0.0));
}

#[test]
fn address_is_found_in_other_clusters_after_any_changes() {
    use rand::{RngExt as _, SeedableRng as _};
    for seed in 0..200 {
        let mut random = rand::rngs::StdRng::seed_from_u64(seed);
        let mut registry = registry(LOCAL_ORIGIN);
        let name = service("s");
        let mut model = std::collections::BTreeSet::<Endpoint>::new();
        for _ in 0..12 {
            let here = Endpoint::new(
                "10.0.0.1",
                random.random_range(1..3),
                ["a", "b", "c"][random.random_range(0..3)],
            );
            let mut found = registry.persistent_instances_in_other_clusters(&name, &here);
            found.sort();
            let expected = model.iter().filter(|it| it.port == here.port && **it != here);
            assert!(found.iter().eq(expected), "seed {seed}");
            let stored = (!model.remove(&here) && model.insert(here.clone())).then(|| StoredInstance {
                instance: Arc::default(),
                healthy: true,
            });
            registry.set_persistent_instance(0, &name, &here, stored);
        }
    }
}
