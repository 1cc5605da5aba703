//! The part of the registry that comes from the replicated state: persistent instances and operator settings. The state
//! passes each changed value to the registry, which stores it alongside the instance records of clients.

use std::collections::HashSet;
use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::changelog::{BUCKET_COUNT, bucket_index};
use super::operator_settings::{ClusterMetadata, InstanceOverride, OperatorSettings, ServiceMetadata};
use super::registry::{Registry, RegistryEvent};
use super::service::StoredInstance;
use super::timestamp::Timestamp;

/// The current value of one item of the replicated state; `None` if it was deleted. Applying a value is idempotent, so
/// a caller may safely repeat it.
#[derive(Clone, Debug, PartialEq)]
pub enum ReplicatedNamingValue {
    /// Settings of a service.
    Service {
        /// Key of the service.
        service: ServiceKey,
        /// The new service settings; `None` if they were deleted.
        value: Option<ServiceMetadata>,
    },
    /// Settings of a cluster.
    Cluster {
        /// Service of the cluster.
        service: ServiceKey,
        /// Name of the cluster.
        cluster: Arc<str>,
        /// The new cluster settings; `None` if they were deleted.
        value: Option<ClusterMetadata>,
    },
    /// A persistent instance.
    Instance {
        /// Service of the instance.
        service: ServiceKey,
        /// Address and cluster of the instance.
        endpoint: Endpoint,
        /// Settings of the instance; `None` if it is removed.
        value: Option<StoredInstance>,
    },
    /// An ephemeral instance mirrored from a remote registry.
    Copy {
        /// Service of the instance.
        service: ServiceKey,
        /// Address and cluster of the instance.
        endpoint: Endpoint,
        /// Settings of the instance; `None` if it is removed.
        value: Option<StoredInstance>,
    },
    /// Settings that override what the client registers.
    Override {
        /// Service of the instance.
        service: ServiceKey,
        /// Address and cluster of the instance, which does not have to exist.
        endpoint: Endpoint,
        /// The new override; `None` if it was deleted.
        value: Option<InstanceOverride>,
    },
}

/// The reason why a change to the replicated state was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum ServiceRejection {
    /// The service exists already.
    #[error("the service already exists")]
    Exists,
    /// The service does not exist.
    #[error("service not found")]
    Missing,
    /// The service still has persistent instances.
    #[error("the service still has instances")]
    NotEmpty,
    /// The instance type (ephemeral or persistent) does not match the service.
    #[error("the instance type (ephemeral or persistent) does not match the service")]
    WrongKind,
    /// The overrides of an instance exceed the size limit. Each request is limited too, but several requests can add
    /// up.
    #[error("the instance metadata is too large")]
    TooLarge,
}

impl Registry {
    /// Sets a persistent instance; `None` removes it.
    pub fn set_persistent_instance(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        persistent: Option<StoredInstance>,
    ) {
        if persistent.is_some() || self.services.contains_key(service) {
            self.update_instance_entry(now_ms, service, endpoint, Timestamp::default(), |entry| {
                entry.persistent = persistent.map(Box::new);
            });
        }
    }

    /// Sets the settings of a service; `None` removes them.
    pub fn set_service_settings(&mut self, now_ms: u64, service: &ServiceKey, set: Option<ServiceMetadata>) {
        let known = self.service_mut(now_ms, service);
        if set.is_none() {
            // Remove a deleted service from the service list immediately, instead of after one minute like an empty
            // service.
            known.last_kind = None;
            self.events.push(RegistryEvent::Deleted(service.clone()));
        } else if known.overlay.service.is_none() {
            known.is_kind_reserved = true;
        }
        self.update_operator_settings(now_ms, service, |overlay, all_bytes| {
            let differs = overlay.service != set;
            *all_bytes += set.as_ref().map_or(0, ServiceMetadata::memory_bytes);
            let before = std::mem::replace(&mut overlay.service, set);
            *all_bytes -= before.as_ref().map_or(0, ServiceMetadata::memory_bytes);
            differs
        });
    }

    /// Sets the settings of a cluster; `None` removes them.
    pub fn set_cluster_settings(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        cluster: &Arc<str>,
        set: Option<ClusterMetadata>,
    ) {
        self.update_operator_settings(now_ms, service, |overlay, all_bytes| {
            let differs = overlay.clusters.get(cluster) != set.as_ref();
            *all_bytes += set.as_ref().map_or(0, ClusterMetadata::memory_bytes);
            let before = match set {
                Some(set) => overlay.clusters.insert(Arc::clone(cluster), set),
                None => overlay.clusters.remove(cluster),
            };
            *all_bytes -= before.as_ref().map_or(0, ClusterMetadata::memory_bytes);
            differs
        });
    }

    /// Sets the settings of an instance; `None` removes them, and consumers see what the client registered.
    pub fn set_override(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        set: Option<InstanceOverride>,
    ) {
        let before = self.instance(service, endpoint);
        self.update_operator_settings(now_ms, service, |overlay, all_bytes| {
            let differs = overlay.instances.get(endpoint) != set.as_ref();
            *all_bytes += set.as_ref().map_or(0, InstanceOverride::memory_bytes);
            let replaced = match set {
                Some(set) => overlay.instances.insert(endpoint.clone(), set),
                None => overlay.instances.remove(endpoint),
            };
            *all_bytes -= replaced.as_ref().map_or(0, InstanceOverride::memory_bytes);
            differs
        });
        self.recheck_deadlines(now_ms, service, endpoint);

        let after = self.instance(service, endpoint);
        let known = self.service_mut(now_ms, service);
        let was_available = known.online > 0;
        known.recount_online(before.as_ref(), after.as_ref());
        if !was_available && known.online > 0 {
            self.events.push(RegistryEvent::Available {
                service: service.clone(),
                saved_at: None,
            });
        }
    }

    /// Applies a change to the operator settings of a service. `change` also updates the memory usage of all
    /// settings, and returns whether it modified anything.
    fn update_operator_settings(
        &mut self,
        now_ms: u64,
        key: &ServiceKey,
        change: impl FnOnce(&mut OperatorSettings, &mut usize) -> bool,
    ) {
        let mut all_bytes = self.index.settings_bytes;
        let is_changed = change(&mut self.service_mut(now_ms, key).overlay, &mut all_bytes);
        self.index.settings_bytes = all_bytes;

        if is_changed {
            self.update_index(key);
            self.notify_changed(now_ms, key, Timestamp::default());
        }
    }

    /// Applies one value of the replicated state.
    pub fn apply_replicated_value(&mut self, now_ms: u64, change: &ReplicatedNamingValue) {
        match change {
            ReplicatedNamingValue::Service { service, value } => {
                self.set_service_settings(now_ms, service, value.clone())
            }
            ReplicatedNamingValue::Cluster {
                service,
                cluster,
                value,
            } => self.set_cluster_settings(now_ms, service, cluster, value.clone()),
            ReplicatedNamingValue::Instance {
                service,
                endpoint,
                value,
            } => self.set_persistent_instance(now_ms, service, endpoint, value.clone()),
            ReplicatedNamingValue::Copy {
                service,
                endpoint,
                value,
            } => self.set_mirrored_instance(now_ms, service, endpoint, value.clone()),
            ReplicatedNamingValue::Override {
                service,
                endpoint,
                value,
            } => self.set_override(now_ms, service, endpoint, value.clone()),
        }
    }

    /// Replaces all persistent instances, mirrored instances and operator settings, which come from the replicated
    /// state. Values that are not in `rows` are removed. Consumers see no change in services whose values stay the
    /// same.
    pub fn replace_replicated_values(
        &mut self,
        now_ms: u64,
        rows: impl IntoIterator<Item = ReplicatedNamingValue>,
    ) {
        for (bucket, rows) in ReplicatedNamingValue::group_by_bucket(rows)
            .into_iter()
            .enumerate()
        {
            self.replace_replicated_bucket(now_ms, bucket, rows);
        }
    }

    /// Like [`Registry::replace_replicated_values`], for one service bucket of
    /// [`ReplicatedNamingValue::group_by_bucket`].
    fn replace_replicated_bucket(&mut self, now_ms: u64, bucket: usize, rows: Vec<ReplicatedNamingValue>) {
        let mut gone = self.replicated_keys(bucket);
        for row in rows {
            gone.remove(&row.replicated_key());
            match &row {
                ReplicatedNamingValue::Instance {
                    service, endpoint, ..
                }
                | ReplicatedNamingValue::Copy {
                    service, endpoint, ..
                } => {
                    let health = |registry: &Registry| Some(registry.instance(service, endpoint)?.healthy);
                    let before = health(self);
                    self.apply_replicated_value(now_ms, &row);
                    if health(self) != before {
                        // The health changed at an unknown time.
                        self.clear_health_change_time(service, endpoint);
                    }
                }
                ReplicatedNamingValue::Service { service, .. } => {
                    self.apply_replicated_value(now_ms, &row);
                    // The service may be old, and its clients may be about to register the other kind again.
                    self.service_mut(now_ms, service).is_kind_reserved = false;
                }
                _ => self.apply_replicated_value(now_ms, &row),
            }
        }
        for place in gone {
            self.apply_replicated_value(now_ms, &place.into_deletion());
        }
    }

    /// True if a service has neither ephemeral nor persistent instances, or does not exist.
    pub fn is_service_empty(&self, service: &ServiceKey) -> bool {
        let service = self.services.get(service);
        service.is_none_or(|service| service.empty_since.is_some())
    }

    /// Keys of all values in a service bucket that came from the replicated state.
    fn replicated_keys(&self, bucket: usize) -> HashSet<ReplicatedKey> {
        let mut places = HashSet::new();
        for service in self.services.services_in_bucket(bucket) {
            let key = &service.key;
            let overlay = &service.overlay;
            if overlay.service.is_some() {
                places.insert(ReplicatedKey::Service(key.clone()));
            }
            let clusters = overlay.clusters.keys();
            places.extend(clusters.map(|cluster| ReplicatedKey::Cluster(key.clone(), Arc::clone(cluster))));
            let overrides = overlay.instances.keys();
            places.extend(overrides.map(|endpoint| ReplicatedKey::Override(key.clone(), endpoint.clone())));
            let entries = service.entries.iter();
            let persistent = entries.filter(|(_, entry)| entry.persistent.is_some());
            places.extend(
                persistent.map(|(endpoint, _)| ReplicatedKey::Instance(key.clone(), endpoint.clone())),
            );
            let copies = service.entries.iter().filter(|(_, entry)| entry.copy.is_some());
            places.extend(copies.map(|(endpoint, _)| ReplicatedKey::Copy(key.clone(), endpoint.clone())));
        }
        places
    }
}

/// Key of a [`ReplicatedNamingValue`] value.
#[derive(Debug, PartialEq, Eq, Hash)]
enum ReplicatedKey {
    Service(ServiceKey),
    Cluster(ServiceKey, Arc<str>),
    Instance(ServiceKey, Endpoint),
    Copy(ServiceKey, Endpoint),
    Override(ServiceKey, Endpoint),
}

impl ReplicatedKey {
    /// Returns the value that deletes the item with this key.
    fn into_deletion(self) -> ReplicatedNamingValue {
        match self {
            ReplicatedKey::Service(service) => ReplicatedNamingValue::Service { service, value: None },
            ReplicatedKey::Cluster(service, cluster) => ReplicatedNamingValue::Cluster {
                service,
                cluster,
                value: None,
            },
            ReplicatedKey::Instance(service, endpoint) => ReplicatedNamingValue::Instance {
                service,
                endpoint,
                value: None,
            },
            ReplicatedKey::Copy(service, endpoint) => ReplicatedNamingValue::Copy {
                service,
                endpoint,
                value: None,
            },
            ReplicatedKey::Override(service, endpoint) => ReplicatedNamingValue::Override {
                service,
                endpoint,
                value: None,
            },
        }
    }
}

impl ReplicatedNamingValue {
    /// Groups values by the bucket of their service.
    fn group_by_bucket(
        rows: impl IntoIterator<Item = ReplicatedNamingValue>,
    ) -> Vec<Vec<ReplicatedNamingValue>> {
        let mut buckets: Vec<Vec<ReplicatedNamingValue>> = vec![Vec::new(); BUCKET_COUNT];
        for row in rows {
            if let Some(bucket) = buckets.get_mut(bucket_index(row.service())) {
                bucket.push(row);
            }
        }
        buckets
    }

    fn service(&self) -> &ServiceKey {
        match self {
            ReplicatedNamingValue::Service { service, .. }
            | ReplicatedNamingValue::Cluster { service, .. }
            | ReplicatedNamingValue::Instance { service, .. }
            | ReplicatedNamingValue::Copy { service, .. }
            | ReplicatedNamingValue::Override { service, .. } => service,
        }
    }

    fn replicated_key(&self) -> ReplicatedKey {
        match self {
            ReplicatedNamingValue::Service { service, .. } => ReplicatedKey::Service(service.clone()),
            ReplicatedNamingValue::Cluster { service, cluster, .. } => {
                ReplicatedKey::Cluster(service.clone(), Arc::clone(cluster))
            }
            ReplicatedNamingValue::Instance {
                service, endpoint, ..
            } => ReplicatedKey::Instance(service.clone(), endpoint.clone()),
            ReplicatedNamingValue::Copy {
                service, endpoint, ..
            } => ReplicatedKey::Copy(service.clone(), endpoint.clone()),
            ReplicatedNamingValue::Override {
                service, endpoint, ..
            } => ReplicatedKey::Override(service.clone(), endpoint.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::NamespaceId;
    use crate::naming::{Filter, Instance, Origin, TimestampClock};

    fn service(name: &str) -> ServiceKey {
        ServiceKey::new(&NamespaceId::default(), "g", name)
    }

    fn endpoint_with_port(port: u16) -> Endpoint {
        Endpoint::new("10.0.0.1", port, "c")
    }

    fn instance(port: u16, healthy: bool) -> ReplicatedNamingValue {
        let persistent = StoredInstance {
            instance: Arc::new(Instance::default()),
            healthy,
        };
        ReplicatedNamingValue::Instance {
            service: service("s"),
            endpoint: endpoint_with_port(port),
            value: Some(persistent),
        }
    }

    fn weight_override(port: u16, weight: f64) -> ReplicatedNamingValue {
        ReplicatedNamingValue::Override {
            service: service("s"),
            endpoint: endpoint_with_port(port),
            value: Some(InstanceOverride {
                weight: Some(weight),
                ..InstanceOverride::default()
            }),
        }
    }

    fn settings(name: &str) -> ReplicatedNamingValue {
        ReplicatedNamingValue::Service {
            service: service(name),
            value: Some(ServiceMetadata::default()),
        }
    }

    fn cluster() -> ReplicatedNamingValue {
        let set = crate::naming::ClusterMetadata {
            check_port: 80,
            use_instance_port: true,
            checker: "{}".into(),
            metadata: Default::default(),
        };
        ReplicatedNamingValue::Cluster {
            service: service("s"),
            cluster: "c".into(),
            value: Some(set),
        }
    }

    fn hosts(registry: &Registry) -> Vec<(u16, f64, bool)> {
        let view = registry.view(&service("s"), &Filter::default());
        let hosts = view.unwrap_or_default().hosts.into_iter();
        hosts
            .map(|(endpoint, seen)| (endpoint.port, seen.instance.weight, seen.healthy))
            .collect()
    }

    fn registry() -> Registry {
        let me = Origin { node: 1, boot: 1 };
        Registry::new(me, TimestampClock::new(1_000, 0))
    }

    #[test]
    fn full_reload_replaces_previous_values() {
        let mut registry = registry();
        for change in [
            settings("s"),
            settings("t"),
            cluster(),
            instance(1, true),
            instance(2, true),
            weight_override(2, 4.0),
        ] {
            registry.apply_replicated_value(0, &change);
        }
        assert_eq!(hosts(&registry), [(1, 1.0, true), (2, 4.0, true)]);
        registry.replace_replicated_values(1, vec![settings("s"), instance(2, false), instance(3, true)]);
        assert_eq!(hosts(&registry), [(2, 1.0, false), (3, 1.0, true)]);
        let overlay = registry.operator_settings(&service("s")).expect("known");
        assert!(overlay.clusters.is_empty() && overlay.instances.is_empty());
        assert_eq!(
            registry
                .operator_settings(&service("t"))
                .map(|set| set.service.clone()),
            Some(None)
        );
        drop(registry.take_events());
        registry.replace_replicated_values(2, vec![settings("s"), instance(2, false), instance(3, true)]);
        assert_eq!(registry.take_events(), [], "the same again is not a change");
        registry.replace_replicated_values(3, Vec::new());
        assert_eq!(hosts(&registry), []);
    }
}
