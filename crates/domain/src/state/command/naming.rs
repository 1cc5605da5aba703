//! Log encoding of the naming commands. Table rows reuse these encodings for their fields.

use std::collections::BTreeMap;
use std::sync::Arc;

use proto::command as wire;
use raft::Index;

use super::{CommandError, NAMING_BATCH_MAX, NAMING_SWITCH_BYTES_MAX};
use crate::model::{Endpoint, Md5, NamespaceId, ServiceKey};
use crate::naming::{
    ClusterMetadata, EnableIntent, Instance, Metadata, MetadataPatch, OverridePatch, ServiceMetadata,
    StoredInstance,
};
use crate::state::KEY_BYTES_MAX;

/// Key-value pairs, sorted by key so that equal metadata encodes to equal bytes.
type MetadataMap = BTreeMap<String, String>;

/// A change of services or persistent instances.
#[derive(Clone, Debug, PartialEq)]
pub enum NamingCommand {
    /// Registers a persistent instance or replaces its settings.
    InstancePut {
        /// The service of the instance.
        service: ServiceKey,
        /// IP address, port and cluster of the instance.
        endpoint: Endpoint,
        /// Settings of the instance.
        persistent: StoredInstance,
    },
    /// Deregisters a persistent instance.
    InstanceRemove {
        /// The service of the instance.
        service: ServiceKey,
        /// IP address, port and cluster of the instance.
        endpoint: Endpoint,
    },
    /// Results of health checks of persistent instances, at most [`NAMING_BATCH_MAX`]. Results for instances that no
    /// longer exist are skipped.
    Health(Vec<(ServiceKey, Endpoint, bool)>),
    /// Creates a service.
    ServiceCreate {
        /// Key of the service to create.
        service: ServiceKey,
        /// Settings of the service.
        settings: ServiceMetadata,
    },
    /// Changes the settings of a service. If it already has settings, the kind of its instances (ephemeral or
    /// persistent) is kept.
    ServicePut {
        /// Key of the service to update.
        service: ServiceKey,
        /// Settings of the service.
        settings: ServiceMetadata,
    },
    /// Removes a service that has no persistent instances, with the settings of its clusters and instances. Ephemeral
    /// instances are not part of the replicated state, so the proposer checks that there are none.
    ServiceRemove(ServiceKey),
    /// Changes the settings of a cluster. A service without settings gets default ones.
    ClusterPut {
        /// The service of the cluster.
        service: ServiceKey,
        /// Name of the cluster.
        cluster: Arc<str>,
        /// Settings of the cluster.
        settings: ClusterMetadata,
        /// Whether the service is ephemeral. Used only if the service has no settings yet.
        ephemeral: bool,
    },
    /// Overrides instance fields, such as the weight, that clients have registered.
    OverridePut {
        /// The service of the instances.
        service: ServiceKey,
        /// The instances, at most [`NAMING_BATCH_MAX`]. All get the same override.
        endpoints: Vec<Endpoint>,
        /// The fields to override.
        patch: OverridePatch,
    },
    /// Removes the settings of services and instances that no longer exist, at most [`NAMING_BATCH_MAX`] of each. Items
    /// changed after the given index are kept, as are services with persistent instances.
    Sweep {
        /// Services that have been empty past the retention period, each with the log index of its latest change.
        services: Vec<(ServiceKey, Index)>,
        /// Instances with overrides that have been unregistered past the retention period, each with the log index of
        /// the latest change.
        overrides: Vec<(ServiceKey, Endpoint, Index)>,
    },
    /// Sets a naming switch on all nodes, or a [document](crate::kinds::document). The state stores the value without
    /// interpreting it.
    SwitchPut {
        /// Name of the switch.
        name: Box<str>,
        /// Value of the switch, at most [`NAMING_SWITCH_BYTES_MAX`].
        value: Box<str>,
        /// The expected MD5 of the stored value; a missing value counts as empty. If set, an empty `value` deletes the
        /// row.
        expected: Option<Md5>,
    },
}

impl NamingCommand {
    pub(super) fn to_wire(&self) -> wire::envelope::Command {
        use wire::envelope::Command as Wire;
        match self {
            NamingCommand::InstancePut {
                service,
                endpoint,
                persistent,
            } => Wire::NamingInstancePut(wire::NamingInstancePut {
                service: Some(service_key_to_wire(service)),
                endpoint: Some(endpoint_to_wire(endpoint)),
                instance: Some(instance_to_wire(persistent)),
            }),
            NamingCommand::InstanceRemove { service, endpoint } => {
                Wire::NamingInstanceRemove(wire::NamingInstanceRemove {
                    service: Some(service_key_to_wire(service)),
                    endpoint: Some(endpoint_to_wire(endpoint)),
                })
            }
            NamingCommand::Health(results) => Wire::NamingHealth(wire::NamingHealth {
                results: results.iter().map(health_to_wire).collect(),
            }),
            NamingCommand::ServiceCreate { service, settings } => {
                Wire::NamingServiceCreate(wire::NamingServiceCreate {
                    service: Some(service_key_to_wire(service)),
                    settings: Some(service_to_wire(settings)),
                })
            }
            NamingCommand::ServicePut { service, settings } => {
                Wire::NamingServicePut(wire::NamingServicePut {
                    service: Some(service_key_to_wire(service)),
                    settings: Some(service_to_wire(settings)),
                })
            }
            NamingCommand::ServiceRemove(service) => Wire::NamingServiceRemove(wire::NamingServiceRemove {
                service: Some(service_key_to_wire(service)),
            }),
            NamingCommand::ClusterPut {
                service,
                cluster,
                settings,
                ephemeral,
            } => Wire::NamingClusterPut(wire::NamingClusterPut {
                service: Some(service_key_to_wire(service)),
                cluster: cluster.to_string(),
                settings: Some(cluster_to_wire(settings)),
                ephemeral: *ephemeral,
            }),
            NamingCommand::OverridePut {
                service,
                endpoints,
                patch,
            } => Wire::NamingOverridePut(override_put_to_wire(service, endpoints, patch)),
            NamingCommand::Sweep { services, overrides } => {
                Wire::NamingSweep(settings_sweep_to_wire(services, overrides))
            }
            NamingCommand::SwitchPut {
                name,
                value,
                expected,
            } => Wire::NamingSwitchPut(wire::NamingSwitchPut {
                name: name.to_string(),
                value: value.to_string(),
                expected_md5: expected.map(|md5| md5.as_bytes().to_vec().into()),
            }),
        }
    }

    pub(super) fn from_wire(command: wire::envelope::Command) -> Result<NamingCommand, CommandError> {
        use wire::envelope::Command as Wire;
        Ok(match command {
            Wire::NamingInstancePut(put) => NamingCommand::InstancePut {
                service: service_key_from_wire(put.service)?,
                endpoint: endpoint_from_wire(put.endpoint)?,
                persistent: instance_from_wire(put.instance)?,
            },
            Wire::NamingInstanceRemove(remove) => NamingCommand::InstanceRemove {
                service: service_key_from_wire(remove.service)?,
                endpoint: endpoint_from_wire(remove.endpoint)?,
            },
            Wire::NamingHealth(health) => {
                NamingCommand::Health(convert_batch(health.results, health_from_wire)?)
            }
            Wire::NamingServiceCreate(create) => NamingCommand::ServiceCreate {
                service: service_key_from_wire(create.service)?,
                settings: service_from_wire(create.settings)?,
            },
            Wire::NamingServicePut(put) => NamingCommand::ServicePut {
                service: service_key_from_wire(put.service)?,
                settings: service_from_wire(put.settings)?,
            },
            Wire::NamingServiceRemove(remove) => {
                NamingCommand::ServiceRemove(service_key_from_wire(remove.service)?)
            }
            Wire::NamingClusterPut(put) => NamingCommand::ClusterPut {
                service: service_key_from_wire(put.service)?,
                cluster: check_key_part(&put.cluster)?.into(),
                settings: cluster_from_wire(put.settings)?,
                ephemeral: put.ephemeral,
            },
            Wire::NamingOverridePut(put) => override_put_from_wire(put)?,
            Wire::NamingSweep(sweep) => NamingCommand::Sweep {
                services: convert_batch(sweep.services, |one| {
                    Ok((service_key_from_wire(one.service)?, Index(one.index)))
                })?,
                overrides: convert_batch(sweep.overrides, |one| {
                    let service = service_key_from_wire(one.service)?;
                    Ok((service, endpoint_from_wire(one.endpoint)?, Index(one.index)))
                })?,
            },
            Wire::NamingSwitchPut(put) if put.value.len() > NAMING_SWITCH_BYTES_MAX => {
                return Err(CommandError::Malformed(
                    "the value of the naming switch is too long",
                ));
            }
            Wire::NamingSwitchPut(put) => NamingCommand::SwitchPut {
                name: check_key_part(&put.name)?.into(),
                value: put.value.into(),
                expected: put
                    .expected_md5
                    .as_deref()
                    .map(super::md5_from_wire)
                    .transpose()?,
            },
            _ => return Err(CommandError::Kind),
        })
    }
}

/// Converts each item of a list. Fails if the list exceeds the batch size limit.
fn convert_batch<W, T>(
    list: Vec<W>,
    one: impl Fn(W) -> Result<T, CommandError>,
) -> Result<Vec<T>, CommandError> {
    if list.len() > NAMING_BATCH_MAX {
        return Err(CommandError::Malformed(
            "too many services or instances in one command",
        ));
    }
    list.into_iter().map(one).collect()
}

fn override_put_to_wire(
    service: &ServiceKey,
    endpoints: &[Endpoint],
    patch: &OverridePatch,
) -> wire::NamingOverridePut {
    use wire::naming_override_put::Metadata as Wire;
    let pairs = |metadata: &Metadata| wire::Metadata {
        pairs: metadata_to_wire(metadata),
    };
    wire::NamingOverridePut {
        service: Some(service_key_to_wire(service)),
        endpoints: endpoints.iter().map(endpoint_to_wire).collect(),
        weight: patch.weight,
        enabled: patch.enabled,
        until_ms: patch.until_ms,
        over_ms: patch.if_expired_by_ms,
        maintenance: patch.is_maintenance,
        keeps_maintenance: patch.intent == EnableIntent::Implied,
        ends_maintenance: patch.intent == EnableIntent::EndMaintenance,
        metadata: match &patch.metadata {
            MetadataPatch::Keep => None,
            MetadataPatch::Set(metadata) => Some(Wire::Set(pairs(metadata))),
            MetadataPatch::Merge(metadata) => Some(Wire::Merge(pairs(metadata))),
            MetadataPatch::Unset(names) => Some(Wire::Unset(wire::Names {
                names: names.iter().map(|name| name.to_string()).collect(),
            })),
            MetadataPatch::Remove(names) => Some(Wire::Remove(wire::Names {
                names: names.iter().map(|name| name.to_string()).collect(),
            })),
        },
    }
}

fn override_put_from_wire(put: wire::NamingOverridePut) -> Result<NamingCommand, CommandError> {
    use wire::naming_override_put::Metadata as Wire;
    let weight = put.weight.map(weight_from_wire).transpose()?;
    let intent = match (put.keeps_maintenance, put.ends_maintenance) {
        (false, false) => EnableIntent::Explicit,
        (true, false) => EnableIntent::Implied,
        (false, true) => EnableIntent::EndMaintenance,
        (true, true) => {
            return Err(CommandError::Malformed(
                "an override both keeps and ends maintenance",
            ));
        }
    };
    let metadata = match put.metadata {
        None => MetadataPatch::Keep,
        Some(Wire::Set(metadata)) => MetadataPatch::Set(metadata_from_wire(metadata.pairs)),
        Some(Wire::Merge(metadata)) => MetadataPatch::Merge(metadata_from_wire(metadata.pairs)),
        Some(Wire::Unset(names)) => {
            MetadataPatch::Unset(names.names.into_iter().map(String::into_boxed_str).collect())
        }
        Some(Wire::Remove(names)) => {
            MetadataPatch::Remove(names.names.into_iter().map(String::into_boxed_str).collect())
        }
    };
    Ok(NamingCommand::OverridePut {
        service: service_key_from_wire(put.service)?,
        endpoints: convert_batch(put.endpoints, |endpoint| endpoint_from_wire(Some(endpoint)))?,
        patch: OverridePatch {
            weight,
            enabled: put.enabled,
            intent,
            until_ms: put.until_ms,
            if_expired_by_ms: put.over_ms,
            is_maintenance: put.maintenance,
            metadata,
        },
    })
}

fn settings_sweep_to_wire(
    services: &[(ServiceKey, Index)],
    overrides: &[(ServiceKey, Endpoint, Index)],
) -> wire::NamingSweep {
    let services = services.iter().map(|(service, index)| wire::SweptService {
        service: Some(service_key_to_wire(service)),
        index: index.0,
    });
    let overrides = overrides
        .iter()
        .map(|(service, endpoint, index)| wire::SweptOverride {
            service: Some(service_key_to_wire(service)),
            endpoint: Some(endpoint_to_wire(endpoint)),
            index: index.0,
        });
    wire::NamingSweep {
        services: services.collect(),
        overrides: overrides.collect(),
    }
}

fn health_to_wire((service, endpoint, healthy): &(ServiceKey, Endpoint, bool)) -> wire::HealthResult {
    wire::HealthResult {
        service: Some(service_key_to_wire(service)),
        endpoint: Some(endpoint_to_wire(endpoint)),
        healthy: *healthy,
    }
}

fn health_from_wire(result: wire::HealthResult) -> Result<(ServiceKey, Endpoint, bool), CommandError> {
    let service = service_key_from_wire(result.service)?;
    Ok((service, endpoint_from_wire(result.endpoint)?, result.healthy))
}

pub(super) fn service_key_to_wire(service: &ServiceKey) -> wire::ServiceKey {
    wire::ServiceKey {
        namespace: service.namespace().into(),
        group: service.group().into(),
        name: service.name().into(),
    }
}

pub(super) fn service_key_from_wire(key: Option<wire::ServiceKey>) -> Result<ServiceKey, CommandError> {
    let key = key.ok_or(CommandError::Malformed("the service key is missing"))?;
    let key = ServiceKey::new(&NamespaceId::new(&key.namespace), &key.group, &key.name);
    if key.is_storable() && key.as_bytes().len() <= KEY_BYTES_MAX {
        Ok(key)
    } else {
        Err(CommandError::Malformed("invalid service"))
    }
}

pub(super) fn endpoint_to_wire(endpoint: &Endpoint) -> wire::Endpoint {
    wire::Endpoint {
        ip: endpoint.ip.to_string(),
        port: endpoint.port.into(),
        cluster: endpoint.cluster.to_string(),
    }
}

pub(super) fn endpoint_from_wire(endpoint: Option<wire::Endpoint>) -> Result<Endpoint, CommandError> {
    let endpoint = endpoint.ok_or(CommandError::Malformed("the instance endpoint is missing"))?;
    Ok(Endpoint {
        ip: check_key_part(&endpoint.ip)?.into(),
        port: port_from_wire(endpoint.port)?,
        cluster: check_key_part(&endpoint.cluster)?.into(),
    })
}

/// Checks that a string is valid as part of a row key.
fn check_key_part(text: &str) -> Result<&str, CommandError> {
    let possible = !text.is_empty() && !text.contains('\0') && text.len() <= KEY_BYTES_MAX;
    possible
        .then_some(text)
        .ok_or(CommandError::Malformed("invalid name"))
}

fn port_from_wire(port: u32) -> Result<u16, CommandError> {
    u16::try_from(port).map_err(|_cause| CommandError::Malformed("invalid port"))
}

/// Rejects NaN and infinite weights, because weights are compared and summed.
fn weight_from_wire(weight: f64) -> Result<f64, CommandError> {
    if weight.is_finite() && weight >= 0.0 {
        Ok(weight)
    } else {
        Err(CommandError::Malformed("invalid weight"))
    }
}

pub(in crate::state) fn metadata_to_wire(metadata: &Metadata) -> MetadataMap {
    metadata
        .iter()
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}

pub(in crate::state) fn metadata_from_wire(pairs: MetadataMap) -> Metadata {
    pairs.into_iter().collect()
}

pub(in crate::state) fn instance_to_wire(persistent: &StoredInstance) -> wire::Instance {
    let instance = &persistent.instance;
    wire::Instance {
        weight: instance.weight,
        enabled: instance.enabled,
        metadata: metadata_to_wire(&instance.metadata),
        healthy: persistent.healthy,
        id: instance.id().to_owned(),
    }
}

pub(in crate::state) fn instance_from_wire(
    instance: Option<wire::Instance>,
) -> Result<StoredInstance, CommandError> {
    let instance = instance.ok_or(CommandError::Malformed("the instance is missing"))?;
    Ok(StoredInstance {
        instance: Arc::new(Instance {
            weight: weight_from_wire(instance.weight)?,
            enabled: instance.enabled,
            metadata: metadata_from_wire(instance.metadata),
            id: Instance::parse_id(instance.id),
        }),
        healthy: instance.healthy,
    })
}

pub(in crate::state) fn service_to_wire(set: &ServiceMetadata) -> wire::ServiceSettings {
    wire::ServiceSettings {
        ephemeral: set.ephemeral,
        protect_threshold: set.protect_threshold,
        selector: set.selector.to_string(),
        awaits_instances: set.awaits_instances,
        metadata: metadata_to_wire(&set.metadata),
    }
}

pub(in crate::state) fn service_from_wire(
    settings: Option<wire::ServiceSettings>,
) -> Result<ServiceMetadata, CommandError> {
    let settings = settings.ok_or(CommandError::Malformed("the service settings are missing"))?;
    if !settings.protect_threshold.is_finite() {
        return Err(CommandError::Malformed("invalid protection threshold"));
    }
    Ok(ServiceMetadata {
        ephemeral: settings.ephemeral,
        protect_threshold: settings.protect_threshold,
        selector: settings.selector.into(),
        awaits_instances: settings.awaits_instances,
        metadata: metadata_from_wire(settings.metadata),
    })
}

pub(in crate::state) fn cluster_to_wire(set: &ClusterMetadata) -> wire::ClusterSettings {
    wire::ClusterSettings {
        check_port: set.check_port.into(),
        use_instance_port: set.use_instance_port,
        checker: set.checker.to_string(),
        metadata: metadata_to_wire(&set.metadata),
    }
}

pub(in crate::state) fn cluster_from_wire(
    settings: Option<wire::ClusterSettings>,
) -> Result<ClusterMetadata, CommandError> {
    let settings = settings.ok_or(CommandError::Malformed("the cluster settings are missing"))?;
    Ok(ClusterMetadata {
        check_port: port_from_wire(settings.check_port)?,
        use_instance_port: settings.use_instance_port,
        checker: settings.checker.into(),
        metadata: metadata_from_wire(settings.metadata),
    })
}
