//! Tests of DNS names: individual cases, and random histories checked against a model that scans all services.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::model::{Endpoint, NamespaceId};
use crate::naming::{Instance, Origin, Owner, ServiceMetadata, TimestampClock};

const DEFAULT_GROUP_NAME: &str = ServiceKey::DEFAULT_GROUP;

fn key(namespace: &str, group: &str, name: &str) -> ServiceKey {
    ServiceKey::new(&NamespaceId::new(namespace), group, name)
}

fn empty_registry() -> Registry {
    let mut registry = Registry::new(Origin { node: 1, boot: 1 }, TimestampClock::new(1_000, 0));
    registry.set_single_node(true);
    registry
}

fn served_namespaces() -> Namespaces {
    Namespaces::Only(["public", "b", "B", "addr"].map(NamespaceId::new).into())
}

fn registry_with_services(services: &[&ServiceKey]) -> Registry {
    let mut registry = empty_registry();
    registry.enable_dns_names(&served_namespaces());
    for service in services {
        registry.set_service_settings(0, service, Some(ServiceMetadata::default()));
    }
    registry
}

fn add_instance(registry: &mut Registry, service: &ServiceKey, place: Endpoint, weight: f64, healthy: bool) {
    let instance = Instance {
        weight,
        ..Instance::default()
    };
    assert_eq!(
        registry.register(0, &Owner::Heartbeats, service, &place, instance, healthy),
        Ok(())
    );
}

fn resolve_name(registry: &mut Registry, name: &str) -> String {
    match registry.dns_entry(name) {
        DnsLookupResult::Service(service) => service.key.to_string(),
        DnsLookupResult::Srv(service) => format!("ports of {}", service.key),
        DnsLookupResult::EmptyNonTerminal => "above".to_owned(),
        DnsLookupResult::Ambiguous => "ambiguous".to_owned(),
        DnsLookupResult::Missing => "missing".to_owned(),
    }
}

fn service(registry: &mut Registry, name: &str) -> Arc<DnsService> {
    match registry.dns_entry(name) {
        DnsLookupResult::Service(service) => service,
        other => panic!("{name} is {other:?}"),
    }
}

#[test]
fn service_has_three_names_and_parent_names_exist() {
    let hidden = key("secret", "g", "s");
    let mut registry = registry_with_services(&[
        &key("", DEFAULT_GROUP_NAME, "Orders"),
        &key("b", "shop.eu", "pay"),
        &hidden,
    ]);
    for (name, expected) in [
        ("orders", "public/DEFAULT_GROUP@@Orders"),
        ("orders.default_group", "public/DEFAULT_GROUP@@Orders"),
        ("orders.default_group.public", "public/DEFAULT_GROUP@@Orders"),
        ("_http._tcp.orders", "ports of public/DEFAULT_GROUP@@Orders"),
        ("pay.shop.eu.b", "b/shop.eu@@pay"),
        ("_tcp.orders", "above"),
        ("default_group", "above"),
        ("public", "above"),
        ("shop.eu.b", "above"),
        ("eu.b", "above"),
        ("b", "above"),
        ("_ldap._tcp.orders", "missing"),
        ("pay.shop.eu", "missing"),
        ("s.g.secret", "missing"),
        ("secret", "missing"),
    ] {
        assert_eq!(resolve_name(&mut registry, name), expected, "{name}");
    }
    assert_eq!(registry.dns_name(&hidden, 200), Err(DnsNameError::Namespace));
}

#[test]
fn short_name_of_two_services_resolves_to_neither() {
    let grouped = key("", "b", "a");
    let dotted = key("", DEFAULT_GROUP_NAME, "a.b");
    let mut registry = registry_with_services(&[&dotted, &grouped]);
    assert_eq!(resolve_name(&mut registry, "a.b"), "ambiguous");
    assert_eq!(resolve_name(&mut registry, "_http._tcp.a.b"), "ambiguous");
    assert_eq!(registry.dns_name(&grouped, 200).as_deref(), Ok("a.b.public"));
    assert_eq!(
        registry.dns_name(&dotted, 200).as_deref(),
        Ok("a.b.default_group")
    );
    assert_eq!(
        registry.dns_name(&dotted, 10),
        Err(DnsNameError::Taken(grouped.clone()))
    );
    registry.set_service_settings(0, &grouped, None);
    assert_eq!(resolve_name(&mut registry, "a.b"), "public/DEFAULT_GROUP@@a.b");
}

#[test]
fn case_conflict_resolves_to_lower_case_or_nothing() {
    let [lower, title, upper] = ["pay", "Pay", "PAY"].map(|name| key("", DEFAULT_GROUP_NAME, name));
    let mut registry = registry_with_services(&[&upper, &lower, &title]);
    assert_eq!(resolve_name(&mut registry, "pay"), "public/DEFAULT_GROUP@@pay");
    assert_eq!(registry.dns_name(&title, 200), Err(DnsNameError::Case));
    assert_eq!(
        registry.dns_case_conflicts(&lower).collect::<Vec<_>>(),
        [&upper, &title]
    );
    registry.set_service_settings(0, &lower, None);
    assert_eq!(resolve_name(&mut registry, "pay"), "ambiguous");
    registry.set_service_settings(0, &upper, None);
    assert_eq!(registry.dns_name(&title, 200).as_deref(), Ok("pay"));
}

#[test]
fn ineligible_services_have_no_dns_name() {
    for (service, reason) in [
        (
            key("", DEFAULT_GROUP_NAME, "providers:a.B::"),
            DnsNameError::Characters,
        ),
        (key("", "a:b", "s"), DnsNameError::Characters),
        (
            key("", DEFAULT_GROUP_NAME, &"a".repeat(64)),
            DnsNameError::Characters,
        ),
        (
            key("", DEFAULT_GROUP_NAME, &["abcd"; 60].join(".")),
            DnsNameError::Length,
        ),
        (key("", "ADDR", "s"), DnsNameError::Reserved),
        (key("addr", "g", "s"), DnsNameError::Reserved),
    ] {
        assert_eq!(
            registry_with_services(&[&service]).dns_name(&service, 247),
            Err(reason),
            "{service}"
        );
    }
    assert_eq!(
        registry_with_services(&[]).dns_name(&key("", "g", "s"), 247),
        Err(DnsNameError::Unknown)
    );
}

#[test]
fn targets_match_sdk_selection() {
    let mut registry = registry_with_services(&[]);
    let orders = key("", DEFAULT_GROUP_NAME, "orders");
    for (host, port, cluster, weight, healthy) in [
        ("10.0.0.1", 80, "", 1.0, true),
        ("10.0.0.1", 81, "", 0.01, true),
        ("::ffff:10.0.0.1", 80, "other", 2.5, true),
        ("[2001:db8:0:0:0:0:0:1]", 80, "", 10_000.0, true),
        ("db.example.", 80, "", 1.0, true),
        ("数据库.example", 80, "", 1.0, true),
        ("10.0.0.2", 80, "", 0.0, true),
        ("10.0.0.3", 80, "", 1.0, false),
    ] {
        add_instance(
            &mut registry,
            &orders,
            Endpoint::new(host, port, cluster),
            weight,
            healthy,
        );
    }
    let found = service(&mut registry, "orders");
    let Targets { v4, v6, ports } = found.targets();
    assert_eq!(format!("{v4:?} {v6:?}"), "[10.0.0.1] [2001:db8::1]");
    let ports = ports.iter().map(|one| (one.host.clone(), one.port, one.weight));
    let expected = [
        ("10.0.0.1", 80, 250),
        ("10.0.0.1", 81, 1),
        ("2001:db8::1", 80, 65_535),
        ("db.example", 80, 100),
    ];
    let mut ports: Vec<_> = ports.collect();
    ports.sort();
    assert_eq!(
        ports,
        expected.map(|(host, port, weight)| (Host::parse(host).unwrap(), port, weight))
    );
    assert!(
        Arc::ptr_eq(&found, &service(&mut registry, "orders")),
        "made once"
    );

    let protected = ServiceMetadata {
        ephemeral: true,
        protect_threshold: 0.9,
        ..ServiceMetadata::default()
    };
    registry.set_service_settings(0, &orders, Some(protected));
    let addresses = service(&mut registry, "orders").targets().v4.to_vec();
    let addresses: BTreeSet<String> = addresses.iter().map(ToString::to_string).collect();
    assert_eq!(addresses, ["10.0.0.1", "10.0.0.3"].map(str::to_owned).into());
}

#[test]
fn instance_change_adds_at_most_one_instance_to_dns_response() {
    let mut registry = registry_with_services(&[]);
    let wide = key("", DEFAULT_GROUP_NAME, "wide");
    let part = |registry: &mut Registry, requester: u8| -> BTreeSet<u16> {
        let found = service(registry, "wide");
        let ports = &found.targets().ports;
        let places = ring_indexes_for_client(IpAddr::from([10, 1, 1, requester]), ports).take(20);
        places.map(|place| ports[place].port).collect()
    };
    let mut before = BTreeSet::new();
    for port in 1..=300 {
        add_instance(
            &mut registry,
            &wide,
            Endpoint::new("10.0.0.1", port, ""),
            1.0,
            true,
        );
        let now = part(&mut registry, 1);
        assert!(now.difference(&before).all(|new| *new == port));
        before = now;
    }
    let reached: BTreeSet<u16> = (0..=255)
        .flat_map(|requester| part(&mut registry, requester))
        .collect();
    assert_eq!(reached.len(), 300, "different askers get different parts");
}

/// The services that exist, with the ports of their instances.
type Model = BTreeMap<ServiceKey, BTreeSet<u16>>;

/// Returns all names of a service longest first, as specified in docs/guides/dns.md.
fn expected_dns_names(key: &ServiceKey) -> [Option<String>; 3] {
    let name = key.name();
    let group = key.group();
    let namespace = key.namespace_id();
    let names = [
        Some(format!("{name}.{group}.{namespace}")),
        namespace.is_default().then(|| format!("{name}.{group}")),
        (namespace.is_default() && group == DEFAULT_GROUP_NAME).then(|| name.to_owned()),
    ];
    let is_served = served_namespaces().contains(key.namespace()) && group != "addr";
    names.map(|name| name.filter(|_| is_served).map(|name| name.to_lowercase()))
}

fn expected_service<'a>(model: &'a Model, name: &str) -> Option<&'a ServiceKey> {
    let named = |form: usize| {
        let keys = model.keys();
        keys.filter(|key| expected_dns_names(key)[form].as_deref() == Some(name))
            .collect::<Vec<_>>()
    };
    let short = [named(1), named(2)].concat();
    let all = [named(0), short]
        .into_iter()
        .find(|all| !all.is_empty() && !name.ends_with(".addr"))?;
    if all
        .iter()
        .any(|key| !key.name().eq_ignore_ascii_case(all[0].name()))
    {
        return None;
    }
    let beats = |one: &str, other: &str| one == other || one == one.to_lowercase();
    all.iter().copied().find(|one| {
        all.iter().all(|other| {
            beats(one.name(), other.name())
                && beats(one.group(), other.group())
                && beats(one.namespace(), other.namespace())
        })
    })
}

fn assert_matches_model(registry: &mut Registry, model: &Model, names: &BTreeSet<String>, seed: u64) {
    for name in names {
        let Some(key) = expected_service(model, name) else {
            assert!(
                !matches!(registry.dns_entry(name), DnsLookupResult::Service(_)),
                "seed {seed}: {name}"
            );
            continue;
        };
        let found = service(registry, name);
        let ports: BTreeSet<u16> = found.targets().ports.iter().map(|one| one.port).collect();
        assert_eq!((&found.key, &ports), (key, &model[key]), "seed {seed}: {name}");
        for (dot, _) in name.match_indices('.') {
            assert_ne!(
                resolve_name(registry, &name[dot + 1..]),
                "missing",
                "seed {seed}: above {name}"
            );
        }
    }
    for key in model.keys() {
        let mut own = expected_dns_names(key).into_iter().rev().flatten();
        let shortest = own.find(|name| expected_service(model, name) == Some(key));
        assert_eq!(registry.dns_name(key, 247).ok(), shortest, "seed {seed}: {key}");
    }
}

/// Uses few service names, to cover every kind of DNS name collision. The DNS index is enabled at a random
/// step and must be empty at the end.
#[test]
fn names_match_model_in_random_histories() {
    for seed in 0..60 {
        let random = &mut StdRng::seed_from_u64(seed);
        let mut registry = empty_registry();
        let mut model = Model::new();
        let mut names = BTreeSet::new();
        let begin_at = random.random_range(0..10);
        for step in 0..40 {
            let namespace = ["", "", "", "b", "B", "secret", "addr"].choose(random).unwrap();
            let group = [
                DEFAULT_GROUP_NAME,
                DEFAULT_GROUP_NAME,
                "default_group",
                "b",
                "B",
                "b.b",
                "addr",
            ]
            .choose(random)
            .unwrap();
            let name = ["a", "A", "a.b", "A.b", "a.B", "a.b.b", "a.addr"]
                .choose(random)
                .unwrap();
            let known = model
                .keys()
                .collect::<Vec<_>>()
                .choose(random)
                .map(|key| (*key).clone());
            let service = known
                .filter(|_| random.random())
                .unwrap_or_else(|| key(namespace, group, name));
            names.extend(expected_dns_names(&service).into_iter().flatten());
            let port = random.random_range(1..=2);
            let now_ms = step * 1_000_000;
            let place = Endpoint::new("10.0.0.1", port, "");
            if random.random_bool(0.6) {
                let done = registry.register(
                    now_ms,
                    &Owner::Heartbeats,
                    &service,
                    &place,
                    Instance::default(),
                    true,
                );
                assert_eq!(done, Ok(()));
                model.entry(service).or_default().insert(port);
            } else if model.get_mut(&service).is_some_and(|ports| ports.remove(&port)) {
                registry.deregister(now_ms, &service, &place);
            }
            if random.random_bool(0.3) {
                registry.sweep_empty_services(now_ms + 900_000);
                model.retain(|_, ports| !ports.is_empty());
            }
            if step >= begin_at {
                registry.enable_dns_names(&served_namespaces());
                assert_matches_model(&mut registry, &model, &names, seed);
            }
        }
        for (service, ports) in &model {
            for port in ports {
                registry.deregister(50_000_000, service, &Endpoint::new("10.0.0.1", *port, ""));
            }
        }
        registry.sweep_empty_services(60_000_000);
        assert_eq!(
            registry.index.dns.as_ref().map(|index| index.len()),
            Some(0),
            "seed {seed}"
        );
    }
}

#[test]
fn default_group_alias_is_ambiguous_beside_a_group_of_that_name() {
    let (orders, real) = (
        key("b", DEFAULT_GROUP_NAME, "orders"),
        key("b", "default-group", "orders"),
    );
    let mut registry = registry_with_services(&[&orders, &key("", DEFAULT_GROUP_NAME, "pay")]);
    assert_eq!(
        resolve_name(&mut registry, "orders.default-group.b"),
        orders.to_string()
    );
    assert_eq!(
        resolve_name(&mut registry, "_http._tcp.orders.default-group.b"),
        format!("ports of {orders}")
    );
    assert_eq!(
        resolve_name(&mut registry, "pay.default-group"),
        key("", DEFAULT_GROUP_NAME, "pay").to_string()
    );
    assert_eq!(resolve_name(&mut registry, "default-group.b"), "above");
    assert_eq!(resolve_name(&mut registry, "other.default-group.b"), "missing");
    assert_eq!(
        registry.dns_full_name(&orders, 200).unwrap(),
        "orders.default-group.b"
    );

    registry.set_service_settings(0, &real, Some(ServiceMetadata::default()));
    assert_eq!(resolve_name(&mut registry, "orders.default-group.b"), "ambiguous");
    assert_eq!(
        registry.dns_full_name(&orders, 200).unwrap(),
        "orders.default_group.b"
    );
}

#[test]
fn shadowed_service_keeps_full_name() {
    let dotted = key("", DEFAULT_GROUP_NAME, "pay.shop");
    let grouped = key("", "shop", "pay");
    let registry = registry_with_services(&[&dotted, &grouped]);
    assert_eq!(
        (
            registry.dns_shadowing_service(&dotted),
            registry.dns_shadowing_service(&grouped)
        ),
        (Some(&grouped), Some(&dotted))
    );
    assert_eq!(
        registry.dns_full_name(&dotted, 200).unwrap(),
        "pay.shop.default-group.public"
    );
}

#[test]
fn full_name_is_never_read_as_a_short_name() {
    let orders = key("b", DEFAULT_GROUP_NAME, "orders");
    for name in ["orders.default-group.b", "orders.default_group.b"] {
        let dotted = key("", DEFAULT_GROUP_NAME, name);
        let mut registry = registry_with_services(&[&orders, &dotted]);
        assert_eq!(resolve_name(&mut registry, name), orders.to_string());
        assert_eq!(registry.dns_shadowing_service(&dotted), Some(&orders));
    }
}
