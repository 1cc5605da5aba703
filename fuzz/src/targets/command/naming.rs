//! Generates and validates Raft log commands for services and instances.

use std::sync::Arc;

use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{
    ClusterMetadata, EnableIntent, Instance, Metadata, MetadataPatch, OverridePatch, ServiceMetadata,
    StoredInstance,
};
use domain::state::{Command, NAMING_BATCH_MAX, NamingCommand};
use raft::Index;

use crate::input::FuzzInput;

/// Number of kinds of commands that [`arbitrary_command`] generates.
pub(super) const NAMING_COMMAND_KIND_COUNT: usize = 10;

/// The service that a command refers to, and the other names in the command.
#[derive(Debug)]
pub(super) struct NamesInCommand<'a>(&'a ServiceKey, Vec<&'a str>);

impl NamesInCommand<'_> {
    /// Whether all names are valid in a storage key, and the service name can be parsed back from that key.
    pub(super) fn is_storable(&self) -> bool {
        let NamesInCommand(service, names) = self;
        // If a group name ends with half of the `@@` separator, the key would be parsed as a different service, so it
        // cannot be stored.
        let whole = ServiceKey::from_bytes(service.as_bytes());
        let same = whole.is_some_and(|whole| whole.group() == service.group());
        assert_eq!(same, service.is_storable(), "{service}");
        service.is_storable() && names.iter().all(|name| !name.is_empty() && !name.contains('\0'))
    }
}

/// Returns the names in a command.
pub(super) fn names_in_command(command: &Command) -> Vec<NamesInCommand<'_>> {
    fn endpoint_names<'a>(service: &'a ServiceKey, endpoint: &'a Endpoint) -> NamesInCommand<'a> {
        NamesInCommand(service, vec![&endpoint.ip, &endpoint.cluster])
    }
    match command {
        Command::Naming(NamingCommand::InstancePut {
            service, endpoint, ..
        })
        | Command::Naming(NamingCommand::InstanceRemove { service, endpoint }) => {
            vec![endpoint_names(service, endpoint)]
        }
        Command::Naming(NamingCommand::Health(results)) => {
            assert!(results.len() <= NAMING_BATCH_MAX);
            let results = results.iter();
            results
                .map(|(service, endpoint, _)| endpoint_names(service, endpoint))
                .collect()
        }
        Command::Naming(NamingCommand::ServiceCreate { service, .. })
        | Command::Naming(NamingCommand::ServicePut { service, .. })
        | Command::Naming(NamingCommand::ServiceRemove(service)) => vec![NamesInCommand(service, vec![])],
        Command::Naming(NamingCommand::ClusterPut { service, cluster, .. }) => {
            vec![NamesInCommand(service, vec![cluster])]
        }
        Command::Naming(NamingCommand::OverridePut {
            service, endpoints, ..
        }) => {
            assert!(endpoints.len() <= NAMING_BATCH_MAX);
            let endpoints = endpoints.iter().map(|endpoint| endpoint_names(service, endpoint));
            endpoints.chain([NamesInCommand(service, vec![])]).collect()
        }
        Command::Naming(NamingCommand::Sweep { services, overrides }) => {
            assert!(services.len() <= NAMING_BATCH_MAX && overrides.len() <= NAMING_BATCH_MAX);
            let services = services
                .iter()
                .map(|(service, _)| NamesInCommand(service, vec![]));
            let overrides = overrides
                .iter()
                .map(|(service, endpoint, _)| endpoint_names(service, endpoint));
            services.chain(overrides).collect()
        }
        _ => Vec::new(),
    }
}

/// False if a weight or threshold is not a valid number.
pub(super) fn has_valid_weight_and_threshold(command: &Command) -> bool {
    let weight = |weight: f64| weight.is_finite() && weight >= 0.0;
    match command {
        Command::Naming(NamingCommand::InstancePut { persistent, .. }) => weight(persistent.instance.weight),
        Command::Naming(NamingCommand::ServiceCreate { settings, .. })
        | Command::Naming(NamingCommand::ServicePut { settings, .. }) => {
            settings.protect_threshold.is_finite()
        }
        Command::Naming(NamingCommand::OverridePut { patch, .. }) => patch.weight.is_none_or(weight),
        _ => true,
    }
}

/// Generates a naming command of the given type from fuzz input.
pub(super) fn arbitrary_command(kind: usize, input: &mut FuzzInput<'_>) -> Command {
    match kind {
        0 => Command::Naming(NamingCommand::InstancePut {
            service: arbitrary_service_key(input),
            endpoint: arbitrary_endpoint(input),
            persistent: StoredInstance {
                instance: Arc::new(Instance {
                    weight: arbitrary_weight(input),
                    enabled: input.read_bool(),
                    metadata: arbitrary_metadata(input),
                    id: None,
                }),
                healthy: input.read_bool(),
            },
        }),
        1 => Command::Naming(NamingCommand::InstanceRemove {
            service: arbitrary_service_key(input),
            endpoint: arbitrary_endpoint(input),
        }),
        2 => Command::Naming(NamingCommand::Health(
            (0..input.number_below(4))
                .map(|_| {
                    (
                        arbitrary_service_key(input),
                        arbitrary_endpoint(input),
                        input.read_bool(),
                    )
                })
                .collect(),
        )),
        3 => Command::Naming(NamingCommand::ServiceCreate {
            service: arbitrary_service_key(input),
            settings: arbitrary_service_metadata(input),
        }),
        4 => Command::Naming(NamingCommand::ServicePut {
            service: arbitrary_service_key(input),
            settings: arbitrary_service_metadata(input),
        }),
        5 => Command::Naming(NamingCommand::ServiceRemove(arbitrary_service_key(input))),
        6 => Command::Naming(NamingCommand::ClusterPut {
            service: arbitrary_service_key(input),
            cluster: input.read_string().into(),
            settings: ClusterMetadata {
                check_port: input.read_u16(),
                use_instance_port: input.read_bool(),
                checker: input.read_string().into(),
                metadata: arbitrary_metadata(input),
            },
            ephemeral: input.read_bool(),
        }),
        7 => Command::Naming(NamingCommand::OverridePut {
            service: arbitrary_service_key(input),
            endpoints: (0..input.number_below(4))
                .map(|_| arbitrary_endpoint(input))
                .collect(),
            patch: OverridePatch {
                weight: input.read_bool().then(|| arbitrary_weight(input)),
                enabled: input.read_bool().then(|| input.read_bool()),
                is_maintenance: input.read_bool(),
                intent: match (input.read_bool(), input.read_bool()) {
                    (false, _) => EnableIntent::Explicit,
                    (true, false) => EnableIntent::Implied,
                    (true, true) => EnableIntent::EndMaintenance,
                },
                until_ms: input.read_bool().then(|| i64::from(input.read_u16())),
                if_expired_by_ms: input.read_bool().then(|| i64::from(input.read_u16())),
                metadata: match input.number_below(5) {
                    4 => MetadataPatch::Unset([input.read_string().into()].into()),
                    0 => MetadataPatch::Keep,
                    1 => MetadataPatch::Set(arbitrary_metadata(input)),
                    2 => MetadataPatch::Merge(arbitrary_metadata(input)),
                    _ => MetadataPatch::Remove(
                        (0..input.number_below(4))
                            .map(|_| input.read_string().into())
                            .collect(),
                    ),
                },
            },
        }),
        8 => Command::Naming(NamingCommand::SwitchPut {
            name: input.read_string().into(),
            value: input.read_string().into(),
            expected: (input.number_below(2) == 0)
                .then(|| domain::model::Md5::of(input.read_string().as_bytes())),
        }),
        _ => Command::Naming(NamingCommand::Sweep {
            services: (0..input.number_below(4))
                .map(|_| {
                    (
                        arbitrary_service_key(input),
                        Index(input.read_mostly_small_number()),
                    )
                })
                .collect(),
            overrides: (0..input.number_below(4))
                .map(|_| {
                    (
                        arbitrary_service_key(input),
                        arbitrary_endpoint(input),
                        Index(input.read_mostly_small_number()),
                    )
                })
                .collect(),
        }),
    }
}

fn arbitrary_service_key(input: &mut FuzzInput<'_>) -> ServiceKey {
    let namespace = NamespaceId::new(&input.read_string());
    let (group, name) = (input.read_string(), input.read_string());
    if input.read_bool() {
        return ServiceKey::new(&namespace, "DEFAULT_GROUP", "orders");
    }
    ServiceKey::new(&namespace, &group, &name)
}

fn arbitrary_endpoint(input: &mut FuzzInput<'_>) -> Endpoint {
    Endpoint::new(&input.read_string(), input.read_u16(), &input.read_string())
}

fn arbitrary_weight(input: &mut FuzzInput<'_>) -> f64 {
    f64::from_bits(input.read_u64())
}

fn arbitrary_metadata(input: &mut FuzzInput<'_>) -> Metadata {
    (0..input.number_below(4))
        .map(|_| (input.read_string(), input.read_string()))
        .collect()
}

fn arbitrary_service_metadata(input: &mut FuzzInput<'_>) -> ServiceMetadata {
    ServiceMetadata {
        ephemeral: input.read_bool(),
        protect_threshold: arbitrary_weight(input),
        selector: input.read_string().into(),
        metadata: arbitrary_metadata(input),
        awaits_instances: input.read_bool(),
    }
}
