//! Tests of replicated naming data: random commands checked against a naive model, and individual guarantees.

use std::collections::BTreeMap;
use std::sync::Arc;

use raft::Index;

use super::support::{Node, Random};
use super::{run_command, workload};
use crate::model::{Endpoint, NamespaceId, ServiceKey};
use crate::naming::{
    ClusterMetadata, Filter, Instance, InstanceOverride, Metadata, MetadataPatch, Origin, OverridePatch,
    Registry, ReplicatedNamingValue, ServiceMetadata, ServiceRejection, StoredInstance, TimestampClock, View,
};
use crate::state::reader::OverrideInfo;
use crate::state::{
    AppliedCommand, Command, Event, NamingCommand, OVERRIDE_METADATA_BYTES_MAX, Outcome, ReadError,
};

fn service(name: &str) -> ServiceKey {
    ServiceKey::new(&NamespaceId::new("dev"), "g", name)
}

fn endpoint_with_port(port: u16) -> Endpoint {
    Endpoint::new("10.0.0.1", port, "c1")
}

fn random_service(random: &mut Random) -> ServiceKey {
    let namespace = NamespaceId::new(random.pick_word(&["", "dev"]));
    ServiceKey::new(&namespace, "g", random.pick_word(&["a", "ab"]))
}

fn random_endpoint(random: &mut Random) -> Endpoint {
    let ip = random.pick_word(&["10.0.0.1", "10.0.0.11"]);
    let cluster = random.pick_word(&["c1", "c2"]);
    Endpoint::new(ip, random.random_index(2) as u16, cluster)
}

fn random_metadata(random: &mut Random) -> Metadata {
    let pairs = (0..random.random_index(3))
        .map(|_| (random.pick_word(&["x", "y", "z"]), random.pick_word(&["1", "2"])));
    pairs.collect()
}

fn random_settings(random: &mut Random) -> ServiceMetadata {
    ServiceMetadata {
        ephemeral: random.one_in_n_chance(3),
        protect_threshold: *random.pick(&[0.0, 0.5]),
        selector: random.pick_word(&["", "{}"]).into(),
        awaits_instances: false,
        metadata: random_metadata(random),
    }
}

fn random_persistent_instance(random: &mut Random) -> StoredInstance {
    StoredInstance {
        instance: Arc::new(Instance {
            weight: *random.pick(&[0.0, 1.0, 2.5]),
            enabled: !random.one_in_n_chance(5),
            metadata: random_metadata(random),
            id: None,
        }),
        healthy: !random.one_in_n_chance(4),
    }
}

fn random_patch(random: &mut Random) -> OverridePatch {
    OverridePatch {
        weight: random.one_in_n_chance(2).then_some(7.0),
        enabled: random.one_in_n_chance(2).then_some(false),
        until_ms: None,
        is_maintenance: false,
        intent: crate::naming::EnableIntent::Explicit,
        if_expired_by_ms: None,
        metadata: match random.random_index(4) {
            0 => MetadataPatch::Keep,
            1 => MetadataPatch::Set(random_metadata(random)),
            2 => MetadataPatch::Merge(random_metadata(random)),
            _ => MetadataPatch::Remove([Box::from(random.pick_word(&["x", "y"]))].into()),
        },
    }
}

/// Adds an expiry time to some overrides.
fn with_random_expiry(mut command: Command, random: &mut Random) -> Command {
    if let Command::Naming(NamingCommand::OverridePut { patch, .. }) = &mut command {
        patch.until_ms = random.one_in_n_chance(3).then(|| random.random_index(9) as i64);
        patch.if_expired_by_ms = random.one_in_n_chance(4).then(|| random.random_index(9) as i64);
    }
    if let Command::Naming(
        NamingCommand::ServiceCreate { settings, .. } | NamingCommand::ServicePut { settings, .. },
    ) = &mut command
    {
        settings.awaits_instances = random.one_in_n_chance(3);
    }
    command
}

/// Generates a command from a small set of names, so that commands interact. `index` is the approximate end of the log.
pub(super) fn random_naming_command(random: &mut Random, index: Index) -> Command {
    let seen = |random: &mut Random| Index(index.0.saturating_sub(random.random_index(30)));
    match random.random_index(15) {
        0..=3 => Command::Naming(NamingCommand::InstancePut {
            service: random_service(random),
            endpoint: random_endpoint(random),
            persistent: random_persistent_instance(random),
        }),
        4..=5 => Command::Naming(NamingCommand::InstanceRemove {
            service: random_service(random),
            endpoint: random_endpoint(random),
        }),
        6 => Command::Naming(NamingCommand::Health(
            (0..random.random_index(5))
                .map(|_| {
                    (
                        random_service(random),
                        random_endpoint(random),
                        random.one_in_n_chance(2),
                    )
                })
                .collect(),
        )),
        7 => Command::Naming(NamingCommand::ServiceCreate {
            service: random_service(random),
            settings: random_settings(random),
        }),
        8 => Command::Naming(NamingCommand::ServicePut {
            service: random_service(random),
            settings: random_settings(random),
        }),
        9 => Command::Naming(NamingCommand::ServiceRemove(random_service(random))),
        10 => Command::Naming(NamingCommand::ClusterPut {
            service: random_service(random),
            cluster: random.pick_word(&["c1", "c2"]).into(),
            settings: ClusterMetadata {
                check_port: random.random_index(3) as u16,
                use_instance_port: random.one_in_n_chance(2),
                checker: "{}".into(),
                metadata: random_metadata(random),
            },
            ephemeral: random.one_in_n_chance(2),
        }),
        13 => Command::Naming(NamingCommand::SwitchPut {
            name: random.pick_word(&["check", "distro"]).into(),
            value: random.pick_word(&["true", "false", ""]).into(),
            expected: None,
        }),
        11..=12 => Command::Naming(NamingCommand::OverridePut {
            service: random_service(random),
            endpoints: (0..random.random_index(3))
                .map(|_| random_endpoint(random))
                .collect(),
            patch: random_patch(random),
        }),
        _ => Command::Naming(NamingCommand::Sweep {
            services: (0..random.random_index(3))
                .map(|_| (random_service(random), seen(random)))
                .collect(),
            overrides: (0..random.random_index(3))
                .map(|_| (random_service(random), random_endpoint(random), seen(random)))
                .collect(),
        }),
    }
}

/// The expected state in plain maps.
#[derive(Default)]
struct Model {
    services: BTreeMap<ServiceKey, (ServiceMetadata, Index)>,
    clusters: BTreeMap<(ServiceKey, Arc<str>), ClusterMetadata>,
    instances: BTreeMap<(ServiceKey, Endpoint), StoredInstance>,
    overrides: BTreeMap<(ServiceKey, Endpoint), (InstanceOverride, Index)>,
    switches: BTreeMap<Box<str>, Box<str>>,
}

impl Model {
    fn has_instances(&self, service: &ServiceKey) -> bool {
        self.instances.keys().any(|(other, _)| other == service)
    }

    fn accepts_kind(&self, service: &ServiceKey, ephemeral: bool) -> bool {
        match self.services.get(service) {
            Some((set, _)) => set.ephemeral == ephemeral,
            None => !ephemeral || !self.has_instances(service),
        }
    }

    fn remove_service_settings(&mut self, service: &ServiceKey) {
        self.services.remove(service);
        self.clusters.retain(|(other, _), _| other != service);
        self.overrides.retain(|(other, _), _| other != service);
    }

    fn apply(&mut self, command: Command, index: Index) -> Outcome {
        match command {
            Command::Naming(NamingCommand::InstancePut { service, .. })
                if !self.accepts_kind(&service, false) =>
            {
                return Outcome::NamingRefused(ServiceRejection::WrongKind);
            }
            Command::Naming(NamingCommand::InstancePut {
                service,
                endpoint,
                persistent,
            }) => {
                self.instances.insert((service, endpoint), persistent);
            }
            Command::Naming(NamingCommand::InstanceRemove { service, endpoint }) => {
                let gone = self.instances.remove(&(service, endpoint));
                return Outcome::NamingChanged(gone.is_some().into());
            }
            Command::Naming(NamingCommand::Health(results)) => {
                let mut changed = 0;
                for (service, endpoint, healthy) in results {
                    if let Some(there) = self.instances.get_mut(&(service, endpoint)) {
                        changed += u32::from(there.healthy != healthy);
                        there.healthy = healthy;
                    }
                }
                return Outcome::NamingChanged(changed);
            }
            Command::Naming(NamingCommand::ServiceCreate {
                service,
                settings: set,
            }) => {
                if self.services.contains_key(&service) || self.has_instances(&service) {
                    return Outcome::NamingRefused(ServiceRejection::Exists);
                }
                self.services.insert(service, (set, index));
            }
            Command::Naming(NamingCommand::ServicePut {
                service,
                settings: mut set,
            }) => {
                if let Some((before, _)) = self.services.get(&service) {
                    set.ephemeral = before.ephemeral;
                    set.awaits_instances |= before.awaits_instances;
                } else if !self.accepts_kind(&service, set.ephemeral) {
                    return Outcome::NamingRefused(ServiceRejection::WrongKind);
                }
                self.services.insert(service, (set, index));
            }
            Command::Naming(NamingCommand::ServiceRemove(service)) => {
                if self.has_instances(&service) {
                    return Outcome::NamingRefused(ServiceRejection::NotEmpty);
                }
                if !self.services.contains_key(&service) {
                    return Outcome::NamingRefused(ServiceRejection::Missing);
                }
                self.remove_service_settings(&service);
            }
            Command::Naming(NamingCommand::ClusterPut {
                service,
                cluster,
                settings: set,
                ephemeral,
            }) => {
                if !self.services.contains_key(&service) && !self.accepts_kind(&service, ephemeral) {
                    return Outcome::NamingRefused(ServiceRejection::WrongKind);
                }
                let plain = ServiceMetadata {
                    ephemeral,
                    ..ServiceMetadata::default()
                };
                let settings = self.services.entry(service.clone()).or_insert((plain, index));
                settings.1 = index;
                self.clusters.insert((service, cluster), set);
            }
            Command::Naming(NamingCommand::OverridePut {
                service,
                endpoints,
                patch,
            }) => {
                for endpoint in endpoints {
                    let place = (service.clone(), endpoint);
                    let known = self.overrides.get(&place).and_then(|(set, _)| set.until_ms);
                    if patch
                        .if_expired_by_ms
                        .is_some_and(|now_ms| known.is_none_or(|until_ms| until_ms > now_ms))
                    {
                        continue;
                    }
                    let before = self.overrides.remove(&place).unwrap_or_default().0;
                    let mut after = before.with_patch(&patch);
                    let is_disabled = self.instances.get(&place).is_some_and(|it| !it.instance.enabled);
                    if (before.enabled, after.enabled, is_disabled) == (Some(false), Some(true), false) {
                        after.enabled = None;
                    }
                    if after != InstanceOverride::default() {
                        self.overrides.insert(place, (after, index));
                    }
                }
            }
            Command::Naming(NamingCommand::Sweep { services, overrides }) => {
                let mut changed = 0;
                for (service, seen) in services {
                    let untouched = self.services.get(&service).is_some_and(|(_, at)| *at <= seen);
                    let awaiting = self
                        .services
                        .get_mut(&service)
                        .filter(|(set, _)| untouched && set.awaits_instances);
                    if let Some((set, at)) = awaiting {
                        set.awaits_instances = false;
                        *at = index;
                    } else if untouched && !self.has_instances(&service) {
                        self.remove_service_settings(&service);
                        changed += 1;
                    }
                }
                for (service, endpoint, seen) in overrides {
                    let place = (service, endpoint);
                    if self.overrides.get(&place).is_some_and(|(_, at)| *at <= seen) {
                        self.overrides.remove(&place);
                        changed += 1;
                    }
                }
                return Outcome::NamingChanged(changed);
            }
            Command::Naming(NamingCommand::SwitchPut { name, value, .. }) => {
                self.switches.insert(name, value);
            }
            other => panic!("not of naming: {other:?}"),
        }
        Outcome::NamingDone
    }

    /// Returns the rows in the order in which the state reports them.
    fn rows(&self) -> Vec<ReplicatedNamingValue> {
        let mut rows = Vec::new();
        for (service, (set, _)) in &self.services {
            rows.push(ReplicatedNamingValue::Service {
                service: service.clone(),
                value: Some(set.clone()),
            });
        }
        for ((service, cluster), set) in &self.clusters {
            rows.push(ReplicatedNamingValue::Cluster {
                service: service.clone(),
                cluster: cluster.clone(),
                value: Some(set.clone()),
            });
        }
        for ((service, endpoint), (set, _)) in &self.overrides {
            rows.push(ReplicatedNamingValue::Override {
                service: service.clone(),
                endpoint: endpoint.clone(),
                value: Some(set.clone()),
            });
        }
        for ((service, endpoint), set) in &self.instances {
            rows.push(ReplicatedNamingValue::Instance {
                service: service.clone(),
                endpoint: endpoint.clone(),
                value: Some(set.clone()),
            });
        }
        rows
    }
}

fn rows(node: &Node) -> Vec<ReplicatedNamingValue> {
    let mut rows = Vec::new();
    let index = node.reader().for_each_naming_item(|row| rows.push(row));
    assert_eq!(index.expect("reads"), node.reader().applied_index());
    rows
}

fn registry() -> Registry {
    Registry::new(Origin { node: 1, boot: 1 }, TimestampClock::new(1_000, 0))
}

fn apply_events(registry: &mut Registry, events: &[Event]) {
    for event in events {
        if let Event::NamingChanged { change, .. } = event {
            registry.apply_replicated_value(0, change);
        }
    }
}

/// What clients see, without the timestamps.
fn client_views(registry: &Registry) -> BTreeMap<ServiceKey, (View, crate::naming::OperatorSettings)> {
    let all = Filter {
        with_disabled: true,
        ..Filter::default()
    };
    let known = registry.services(None).map(|(service, _)| service.clone());
    let mut seen: BTreeMap<_, _> = known
        .map(|service| {
            let view = registry.view(&service, &all).expect("known");
            let overlay = registry.operator_settings(&service).expect("known").clone();
            let plain = View {
                stamp: Default::default(),
                ..view
            };
            (service, (plain, overlay))
        })
        .collect();
    seen.retain(|_, (view, overlay)| !view.hosts.is_empty() || *overlay != Default::default());
    seen
}

#[test]
fn random_commands_match_model_and_registry() {
    for seed in 200..212 {
        let (mut node, mut log) = Node::with_session();
        let mut model = Model::default();
        let mut random = Random(seed);
        let raised = log.append_command(Command::RaiseFeatureLevel(4));
        node.state_mut().apply(&[raised]).map(drop).expect("applies");
        let mut following = registry();
        for round in 0..30 {
            let mut entries = Vec::new();
            let mut expected = Vec::new();
            for _ in 0..1 + random.random_index(20) {
                let command = random_naming_command(&mut random, log.last_index());
                let command = with_random_expiry(command, &mut random);
                let entry = log.append_command(command.clone());
                expected.push(model.apply(command, entry.index()));
                entries.push(entry);
            }
            let done = node.state_mut().apply(&entries).expect("applies");
            let outcomes: Vec<_> = done.applied.iter().map(|applied| applied.outcome).collect();
            assert_eq!(outcomes, expected, "seed {seed} round {round}");
            assert_eq!(rows(&node), model.rows(), "seed {seed} round {round}");
            assert_lookups_match_model(&node, &model, seed);
            apply_events(&mut following, &done.events);
            let mut loaded = registry();
            loaded.replace_replicated_values(0, rows(&node));
            assert_eq!(
                client_views(&following),
                client_views(&loaded),
                "seed {seed} round {round}"
            );
        }
        node = node.restart(&log);
        assert_eq!(rows(&node), model.rows(), "seed {seed} after a restart");
        // A registry that was loaded from a different state must match the up-to-date registry after a reload.
        let mut older = registry();
        let (mut other, mut other_log) = Node::with_session();
        workload::apply_random_commands(&mut other, &mut other_log, seed, 100);
        older.replace_replicated_values(0, rows(&other));
        older.replace_replicated_values(1, rows(&node));
        assert_eq!(client_views(&older), client_views(&following), "seed {seed}");
    }
}

fn assert_lookups_match_model(node: &Node, model: &Model, seed: u64) {
    let reader = node.reader();
    let services = model.services.iter();
    let services: Vec<_> = services
        .map(|(key, (set, index))| (key.clone(), *index, set.awaits_instances))
        .collect();
    assert_eq!(reader.naming_services().expect("reads"), services, "seed {seed}");
    let overrides = model.overrides.iter();
    let overrides: Vec<_> = overrides
        .map(|((key, endpoint), (set, index))| OverrideInfo {
            service: key.clone(),
            endpoint: endpoint.clone(),
            changed: *index,
            until_ms: set.until_ms,
            is_maintenance: set.is_maintenance,
        })
        .collect();
    assert_eq!(
        reader.naming_overrides().expect("reads"),
        overrides,
        "seed {seed}"
    );
    let mut random = Random(seed);
    for _ in 0..5 {
        let service = random_service(&mut random);
        let endpoint = random_endpoint(&mut random);
        let place = (service.clone(), endpoint.clone());
        let set = reader.naming_service(&service).expect("reads");
        assert_eq!(set.as_ref(), model.services.get(&service), "seed {seed}");
        let instance = reader.naming_instance(&service, &endpoint).expect("reads");
        assert_eq!(instance.as_ref(), model.instances.get(&place), "seed {seed}");
        let set = reader.naming_override(&service, &endpoint).expect("reads");
        assert_eq!(set.as_ref(), model.overrides.get(&place), "seed {seed}");
    }
}

#[test]
fn events_are_emitted_once_per_change_in_log_order() {
    let (mut node, mut log) = Node::with_session();
    let persistent = |healthy| StoredInstance {
        instance: Arc::new(Instance::default()),
        healthy,
    };
    let put = |healthy| {
        Command::Naming(NamingCommand::InstancePut {
            service: service("s"),
            endpoint: endpoint_with_port(1),
            persistent: persistent(healthy),
        })
    };
    let entries = [
        log.append_command(put(true)),
        log.append_command(put(true)),
        log.append_command(Command::Naming(NamingCommand::Health(vec![
            (service("s"), endpoint_with_port(1), false),
            (service("s"), endpoint_with_port(2), false),
        ]))),
        log.append_command(Command::Naming(NamingCommand::InstanceRemove {
            service: service("s"),
            endpoint: endpoint_with_port(1),
        })),
        log.append_command(Command::Naming(NamingCommand::InstanceRemove {
            service: service("s"),
            endpoint: endpoint_with_port(1),
        })),
    ];
    let done = node.state_mut().apply(&entries).expect("applies");
    let event = |entry: usize, value| Event::NamingChanged {
        change: ReplicatedNamingValue::Instance {
            service: service("s"),
            endpoint: endpoint_with_port(1),
            value,
        },
        index: entries[entry].index(),
    };
    assert_eq!(
        done.events,
        [
            event(0, Some(persistent(true))),
            event(2, Some(persistent(false))),
            event(3, None)
        ]
    );
    let outcomes =
        |applied: Vec<AppliedCommand>| applied.into_iter().map(|one| one.outcome).collect::<Vec<_>>();
    assert_eq!(
        outcomes(done.applied),
        [
            Outcome::NamingDone,
            Outcome::NamingDone,
            Outcome::NamingChanged(1),
            Outcome::NamingChanged(1),
            Outcome::NamingChanged(0)
        ]
    );
}

#[test]
fn settings_cleanup_keeps_concurrently_changed_service() {
    let (mut node, mut log) = Node::with_session();
    let create = Command::Naming(NamingCommand::ServiceCreate {
        service: service("s"),
        settings: ServiceMetadata::default(),
    });
    assert_eq!(run_command(&mut node, &mut log, create), Outcome::NamingDone);
    let (_, looked) = node
        .reader()
        .naming_service(&service("s"))
        .expect("reads")
        .expect("there");
    assert_eq!(looked, log.last_index());
    let cluster = Command::Naming(NamingCommand::ClusterPut {
        service: service("s"),
        cluster: "c1".into(),
        settings: ClusterMetadata {
            check_port: 80,
            use_instance_port: true,
            checker: "{}".into(),
            metadata: Metadata::default(),
        },
        ephemeral: false,
    });
    assert_eq!(run_command(&mut node, &mut log, cluster), Outcome::NamingDone);
    let sweep = |index| {
        Command::Naming(NamingCommand::Sweep {
            services: vec![(service("s"), index)],
            overrides: vec![],
        })
    };
    assert_eq!(
        run_command(&mut node, &mut log, sweep(looked)),
        Outcome::NamingChanged(0)
    );
    let now = log.last_index();
    assert_eq!(
        run_command(&mut node, &mut log, sweep(now)),
        Outcome::NamingChanged(1)
    );
    assert_eq!(rows(&node), [], "its cluster is gone with it");
}

#[test]
fn override_size_is_bounded_and_patch_is_atomic() {
    let (mut node, mut log) = Node::with_session();
    let big = "v".repeat(OVERRIDE_METADATA_BYTES_MAX / 2);
    let patch = |name: &str, endpoints: Vec<Endpoint>| {
        Command::Naming(NamingCommand::OverridePut {
            service: service("s"),
            endpoints,
            patch: OverridePatch {
                metadata: MetadataPatch::Merge([(name, big.as_str())].into_iter().collect()),
                ..OverridePatch::default()
            },
        })
    };
    assert_eq!(
        run_command(&mut node, &mut log, patch("a", vec![endpoint_with_port(1)])),
        Outcome::NamingDone
    );
    let before = rows(&node);
    assert_eq!(
        run_command(
            &mut node,
            &mut log,
            patch("b", vec![endpoint_with_port(2), endpoint_with_port(1)])
        ),
        Outcome::NamingRefused(ServiceRejection::TooLarge)
    );
    assert_eq!(rows(&node), before);
}

#[test]
fn deleted_namespace_keeps_services() {
    let (mut node, mut log) = Node::with_session();
    let create = Command::Naming(NamingCommand::ServiceCreate {
        service: service("s"),
        settings: ServiceMetadata::default(),
    });
    assert_eq!(run_command(&mut node, &mut log, create), Outcome::NamingDone);
    let wanted = crate::namespace::NamespaceFields {
        id: NamespaceId::new("dev"),
        name: "Dev".into(),
        description: String::new(),
        now_ms: 1,
    };
    let create = Command::NamespaceCreate(wanted);
    assert_eq!(run_command(&mut node, &mut log, create), Outcome::NamespaceDone);
    let delete = Command::NamespaceDelete(NamespaceId::new("dev"));
    assert_eq!(run_command(&mut node, &mut log, delete), Outcome::NamespaceDone);
    assert_eq!(rows(&node).len(), 1);
}

/// A row that cannot be decoded is reported to readers, and stops commands that depend on it.
#[test]
fn corrupted_row_is_reported_and_stops_apply() {
    use crate::state::row_codec::naming as tables;
    let (mut node, mut log) = Node::with_session();
    let key = tables::endpoint_key(&service("s"), &endpoint_with_port(1));
    let noop = log.append_entry(raft::EntryKind::Noop, bytes::Bytes::new());
    let mut batch = node.state().tables().batch();
    batch.put(tables::INSTANCES, &key, &b"\xff\xff"[..]);
    let id = noop.id;
    let checksum = noop.checksum;
    batch.commit(raft::LogPosition { id, checksum }).expect("commits");
    node.state_mut().reload().expect("nobody needs the row yet");
    let reader = node.reader();
    assert!(matches!(
        reader.naming_instance(&service("s"), &endpoint_with_port(1)),
        Err(ReadError::Row(_))
    ));
    let read = reader.for_each_naming_item(drop);
    let error = read.expect_err("the row is damaged").to_string();
    assert!(error.contains("naming instances"), "{error}");
    let put = log.append_command(Command::Naming(NamingCommand::InstanceRemove {
        service: service("s"),
        endpoint: endpoint_with_port(1),
    }));
    let before = node.rows();
    let fault = node
        .state_mut()
        .apply(&[put])
        .expect_err("it would have to guess");
    assert!(fault.to_string().contains("naming instances"), "{fault}");
    assert_eq!(node.rows(), before);
}
