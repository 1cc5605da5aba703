//! Reads the services of both registries.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use super::timeouts::{needs_timeouts, remove_timeouts};
use crate::follow::error::Result;
use crate::follow::loops::worker::SyncWorker;
use client::{Client, ClientError, FullInstance, Product};
use domain::follow::{InstanceOrigin, Registered, RemoteInstance, RemoteService};
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{Instance, LocalInstances};

/// Metadata key that marks an instance as synced to the remote registry. Its value is the ID of the cluster that synced
/// it.
pub(in crate::follow) const SYNC_MARKER_METADATA_KEY: &str = "rnacos.follow";
/// Number of services that are read per acquisition of the registry lock.
const READ_BATCH_SIZE: usize = 16;

impl SyncWorker {
    /// All services that the remote registry lists in a namespace.
    pub(in crate::follow) async fn list_remote_services(
        &self,
        client: &mut Client,
        product: Product,
        id: &NamespaceId,
    ) -> Result<BTreeMap<ServiceKey, RemoteService>> {
        let listed = client.all_services(id.as_public_str(), product).await?;
        let mut instances = BTreeMap::<ServiceKey, Vec<FullInstance>>::new();
        for (group, name) in &listed.names {
            instances.insert(ServiceKey::new(id, group, name), Vec::new());
        }
        for instance in listed.instances {
            let service = ServiceKey::new(id, &instance.group, &instance.service);
            instances.entry(service).or_default().push(instance);
        }
        let mut services = BTreeMap::new();
        for (service, mut listed) in instances {
            self.add_disabled_instances(client, product, &service, &mut listed)
                .await?;
            let remote = self.partition_by_kind(client, product, &service, listed).await?;
            services.insert(service, remote);
        }
        Ok(services)
    }

    /// Reads services from the remote registry, in the given order. Nacos rejects queries for some names; these yield
    /// `None`.
    pub(in crate::follow) async fn read_remote_services(
        &self,
        client: &mut Client,
        product: Product,
        services: &[ServiceKey],
    ) -> Result<Vec<Option<RemoteService>>> {
        let mut remote_services = Vec::with_capacity(services.len());
        for service in services {
            let id = service.namespace_id();
            let key = (id.as_public_str(), service.group(), service.name());
            remote_services.push(match client.all_service_instances(key, product).await {
                Err(ClientError::Refused(reason)) => {
                    self.lock_sync_state()
                        .set_service_failure(service, Some(reason.into()));
                    None
                }
                listed => {
                    let mut listed = listed?;
                    self.add_disabled_instances(client, product, service, &mut listed)
                        .await?;
                    Some(self.partition_by_kind(client, product, service, listed).await?)
                }
            });
        }
        Ok(remote_services)
    }

    /// Completes a list of r-nacos with the disabled instances that this cluster knows. They would look deleted.
    async fn add_disabled_instances(
        &self,
        client: &mut Client,
        product: Product,
        service: &ServiceKey,
        listed: &mut Vec<FullInstance>,
    ) -> Result<()> {
        if product != Product::RNacos {
            return Ok(());
        }
        let discovery = &self.dependencies.registry.discovery;
        let local = discovery.with_registry(|registry, _| registry.local_instances(service));
        // r-nacos identifies an instance by its address, without the cluster.
        let addresses = listed.iter().map(|instance| (instance.ip.clone(), instance.port));
        let mut seen: HashSet<(String, u16)> = addresses.collect();
        let ephemeral = local.clients.keys().chain(local.copies.keys());
        for endpoint in ephemeral.chain(local.persistent.keys()) {
            let is_new_address = seen.insert((endpoint.ip.to_string(), endpoint.port));
            if is_new_address {
                listed.extend(client.disabled_instance(service, endpoint).await?);
            }
        }
        Ok(())
    }

    /// Partitions the instances of a service into ephemeral and persistent ones.
    async fn partition_by_kind(
        &self,
        client: &mut Client,
        product: Product,
        service: &ServiceKey,
        listed: Vec<FullInstance>,
    ) -> Result<RemoteService> {
        let mut remote = RemoteService::default();
        let Some(first) = listed.first().filter(|_| service.is_storable()) else {
            // Forget whether an empty service was ephemeral or persistent: its next instance may be of either
            // kind.
            self.lock_sync_state().is_ephemeral_by_service.remove(service);
            return Ok(remote);
        };
        let known = first.ephemeral.or_else(|| {
            self.lock_sync_state()
                .is_ephemeral_by_service
                .get(service)
                .copied()
        });
        let is_ephemeral = match known {
            Some(is_ephemeral) => is_ephemeral,
            None => {
                let id = service.namespace_id();
                let Some(is_ephemeral) = client.fetch_ephemeral_flag(id.as_public_str(), first).await? else {
                    // The service has been deleted in the meantime.
                    return Ok(remote);
                };
                self.lock_sync_state()
                    .is_ephemeral_by_service
                    .insert(service.clone(), is_ephemeral);
                is_ephemeral
            }
        };
        for instance in listed {
            let endpoint = instance_endpoint(&instance);
            if endpoint.ip.is_empty() || endpoint.ip.contains('\0') {
                continue;
            }
            let is_ephemeral = instance.ephemeral.unwrap_or(is_ephemeral);
            let needs_timeouts =
                has_sync_marker(&instance, self.cluster_id()) && needs_timeouts(&instance, product);
            let (registered, origin) = self.parse_remote_instance(instance);
            if is_ephemeral {
                remote.ephemeral.push(RemoteInstance {
                    endpoint,
                    registered,
                    origin,
                    needs_timeouts,
                })
            } else {
                remote.persistent.insert(endpoint, registered);
            }
        }
        // Sort the instances, because servers list them in a different order each time.
        remote
            .ephemeral
            .sort_by(|instance, other| instance.endpoint.cmp(&other.endpoint));
        Ok(remote)
    }

    /// Returns a remote instance without the metadata that the sync adds to copies, and its origin.
    pub(in crate::follow) fn parse_remote_instance(
        &self,
        instance: FullInstance,
    ) -> (Registered, InstanceOrigin) {
        let mut metadata = instance.metadata;
        // An application inherits both the marker and the timeouts from an edit of the copy that had its address.
        if metadata.contains_key(SYNC_MARKER_METADATA_KEY) {
            remove_timeouts(&mut metadata);
        }
        let origin = match metadata.remove(SYNC_MARKER_METADATA_KEY) {
            _ if instance.is_copy => InstanceOrigin::ByOtherCluster,
            None => InstanceOrigin::ByApplication,
            Some(marker) if marker.is_empty() => InstanceOrigin::ByApplication,
            Some(cluster) if cluster == self.cluster_id() => InstanceOrigin::ByThisCluster,
            Some(_) => InstanceOrigin::ByOtherCluster,
        };
        let content = Instance {
            weight: if instance.weight.is_finite() {
                instance.weight.max(0.0)
            } else {
                1.0
            },
            enabled: instance.enabled,
            metadata: metadata.into_iter().collect(),
            id: None,
        };
        let registered = Registered {
            instance: Arc::new(content),
            healthy: instance.healthy,
        };
        (registered, origin)
    }

    /// The local state of these services, including the owners of their instances.
    pub(in crate::follow) fn read_local_services<'a>(
        &self,
        names: impl IntoIterator<Item = &'a ServiceKey>,
    ) -> BTreeMap<ServiceKey, LocalInstances> {
        let mut services = BTreeMap::new();
        let names: Vec<&ServiceKey> = names.into_iter().collect();
        for batch in names.chunks(READ_BATCH_SIZE) {
            self.dependencies.registry.discovery.with_registry(|registry, _| {
                for name in batch {
                    services.insert((*name).clone(), registry.local_instances(name));
                }
            });
        }
        services
    }

    /// All local services, including the owners of their instances.
    pub(in crate::follow) fn list_local_services(&self) -> BTreeMap<ServiceKey, LocalInstances> {
        let mut services = BTreeMap::new();
        let mut after: Option<ServiceKey> = None;
        let discovery = &self.dependencies.registry.discovery;
        loop {
            let count = discovery.with_registry(|registry, _| {
                let names = registry.services(after.as_ref()).take(READ_BATCH_SIZE);
                let names: Vec<ServiceKey> = names.map(|(name, _)| name.clone()).collect();
                for name in &names {
                    services.insert(name.clone(), registry.local_instances(name));
                }
                after = names.last().cloned().or(after.take());
                names.len()
            });
            if count < READ_BATCH_SIZE {
                break;
            }
        }
        services
    }

    /// Adds the metadata that marks an instance as synced by this cluster.
    pub(in crate::follow) fn add_sync_marker(&self, mirror: &mut FullInstance) {
        mirror
            .metadata
            .insert(SYNC_MARKER_METADATA_KEY.to_owned(), self.cluster_id().to_owned());
    }
}

/// Whether the metadata of a remote instance marks it as synced by the cluster with this ID.
pub(in crate::follow) fn has_sync_marker(instance: &FullInstance, cluster: &str) -> bool {
    instance
        .metadata
        .get(SYNC_MARKER_METADATA_KEY)
        .is_some_and(|marker| marker == cluster)
}

/// Replaces the sync marker in the metadata with one that shows that the mirrored instance was removed.
pub(in crate::follow) fn mark_mirror_as_removed(mirror: &mut FullInstance) {
    mirror
        .metadata
        .insert(SYNC_MARKER_METADATA_KEY.to_owned(), String::new());
}

pub(in crate::follow) fn instance_endpoint(instance: &FullInstance) -> Endpoint {
    Endpoint::new(&instance.ip, instance.port, &instance.cluster)
}

/// Converts a registered instance into the form that the client sends to the remote registry.
pub(in crate::follow) fn to_full_instance(
    service: &ServiceKey,
    endpoint: &Endpoint,
    registered: &Registered,
) -> FullInstance {
    let instance = &registered.instance;
    let metadata = instance.metadata.iter();
    FullInstance {
        group: service.group().to_owned(),
        service: service.name().to_owned(),
        cluster: endpoint.cluster.to_string(),
        ip: endpoint.ip.to_string(),
        port: endpoint.port,
        weight: instance.weight,
        healthy: registered.healthy,
        enabled: instance.enabled,
        ephemeral: Some(true),
        is_copy: false,
        metadata: metadata
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
    }
}
