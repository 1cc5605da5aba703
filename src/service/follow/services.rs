//! The services of both sides.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use futures_util::future::try_join_all;

use super::configs::share_login;
use super::leader::Follower;
use client::{Client, ClientError, FullInstance};
use domain::follow::{Listed, Made, Registered};
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{Instance, Sides};

/// Metadata by which a copy there is recognized. Its value is the id of the cluster that made it.
const MARK: &str = "rnacos.follow";
/// Number of services that are read under one lock of the registry.
const READ_TOGETHER: usize = 16;

/// A service as the other registry lists it.
#[derive(Debug, Default, PartialEq)]
pub(super) struct There {
    /// The service's ephemeral instances.
    pub(super) ephemeral: Vec<Listed>,
    /// The service's persistent instances.
    pub(super) persistent: BTreeMap<Endpoint, Registered>,
}

impl There {
    /// Whether it has no instances.
    pub(super) fn is_empty(&self) -> bool {
        self.ephemeral.is_empty() && self.persistent.is_empty()
    }

    /// Servers list the same instances in another order each time.
    fn sort(&mut self) {
        self.ephemeral
            .sort_by(|one, other| one.endpoint.cmp(&other.endpoint));
    }
}

/// What was read before, so that it need not be read again.
#[derive(Debug, Default)]
pub(super) struct Cache {
    /// Whether services there are for ephemeral instances.
    kinds: HashMap<ServiceKey, bool>,
    /// Changes of operators that were sent there.
    pub(super) sent_changes: HashMap<(ServiceKey, Endpoint), Registered>,
}

impl Follower {
    /// Everything that the other registry lists.
    pub(super) async fn list_there(
        &self,
        client: &mut Client,
        namespaces: &[NamespaceId],
        cache: &mut Cache,
    ) -> Result<BTreeMap<ServiceKey, There>, ClientError> {
        let mut found = BTreeMap::new();
        for id in namespaces {
            let listed = client.all_services(id.as_public_str()).await?;
            let names = listed.names.iter();
            found.extend(names.map(|(group, name)| (ServiceKey::new(id, group, name), There::default())));
            self.sort(client, id, listed.instances, cache, &mut found).await?;
        }
        found.values_mut().for_each(There::sort);
        // A service that is empty may be used for the other kind later.
        cache
            .kinds
            .retain(|key, _| found.get(key).is_some_and(|there| !there.is_empty()));
        Ok(found)
    }

    /// Reads some services of the other registry again.
    pub(super) async fn read_again(
        &self,
        clients: &mut [Client],
        services: &BTreeSet<ServiceKey>,
        cache: &mut Cache,
        there: &mut BTreeMap<ServiceKey, There>,
    ) -> Result<(), ClientError> {
        if services.is_empty() {
            return Ok(());
        }
        share_login(clients);
        let services: Vec<&ServiceKey> = services.iter().collect();
        let share = services.len().div_ceil(clients.len().max(1)).max(1);
        let parts = services.chunks(share).zip(&mut *clients);
        let read = try_join_all(parts.map(|(part, client)| async move {
            let mut read = Vec::with_capacity(part.len());
            for service in part {
                let id = service.namespace_id();
                let key = (id.as_public_str(), service.group(), service.name());
                read.push((*service, id.clone(), client.all_of_service(key).await?));
            }
            Ok::<_, ClientError>(read)
        }));
        let read = read.await?;
        let Some(client) = clients.first_mut() else {
            return Ok(());
        };
        for (service, id, listed) in read.into_iter().flatten() {
            if listed.is_empty() {
                cache.kinds.remove(service);
            }
            there.insert(service.clone(), There::default());
            self.sort(client, &id, listed, cache, there).await?;
            if let Some(there) = there.get_mut(service) {
                there.sort();
            }
        }
        Ok(())
    }

    /// Adds instances to their services.
    async fn sort(
        &self,
        client: &mut Client,
        id: &NamespaceId,
        listed: Vec<FullInstance>,
        cache: &mut Cache,
        found: &mut BTreeMap<ServiceKey, There>,
    ) -> Result<(), ClientError> {
        let namespace = id.as_public_str();
        for instance in listed {
            let key = ServiceKey::new(id, &instance.group, &instance.service);
            let endpoint = Endpoint::new(&instance.ip, instance.port, &instance.cluster);
            if !key.is_storable() || endpoint.ip.is_empty() || endpoint.ip.contains('\0') {
                continue;
            }
            let ephemeral = match instance.ephemeral.or_else(|| cache.kinds.get(&key).copied()) {
                Some(ephemeral) => ephemeral,
                None => match client.is_ephemeral(namespace, &instance).await? {
                    Some(ephemeral) => ephemeral,
                    // It is gone by now.
                    None => continue,
                },
            };
            cache.kinds.insert(key.clone(), ephemeral);
            let there = found.entry(key).or_default();
            let (registered, made) = self.read(instance);
            if ephemeral {
                there.ephemeral.push(Listed {
                    endpoint,
                    registered,
                    made,
                });
            } else {
                there.persistent.insert(endpoint, registered);
            }
        }
        Ok(())
    }

    /// The content of an instance there without the mark of a copy, and who has registered it.
    fn read(&self, instance: FullInstance) -> (Registered, Made) {
        let mut metadata = instance.metadata;
        let made = match metadata.remove(MARK) {
            _ if instance.is_copy => Made::ByAnother,
            None => Made::ByApplication,
            Some(ended) if ended.is_empty() => Made::ByApplication,
            Some(cluster) if cluster == self.cluster() => Made::ByUs,
            Some(_) => Made::ByAnother,
        };
        let content = Instance {
            weight: if instance.weight.is_finite() {
                instance.weight.max(0.0)
            } else {
                1.0
            },
            enabled: instance.enabled,
            metadata: metadata.into_iter().collect(),
        };
        let registered = Registered {
            instance: Arc::new(content),
            healthy: instance.healthy,
        };
        (registered, made)
    }

    /// These services here, with everyone who has registered their instances.
    pub(super) fn sides_of(&self, names: &BTreeSet<ServiceKey>) -> BTreeMap<ServiceKey, Sides> {
        let mut found = BTreeMap::new();
        let names: Vec<&ServiceKey> = names.iter().collect();
        for part in names.chunks(READ_TOGETHER) {
            self.parts.registry.discovery.with_registry(|registry, _| {
                for name in part {
                    found.insert((*name).clone(), registry.sides(name));
                }
            });
        }
        found
    }

    /// All services here, with everyone who has registered their instances.
    pub(super) fn list_here(&self) -> BTreeMap<ServiceKey, Sides> {
        let mut found = BTreeMap::new();
        let mut after: Option<ServiceKey> = None;
        let discovery = &self.parts.registry.discovery;
        loop {
            let count = discovery.with_registry(|registry, _| {
                let names = registry.services(after.as_ref()).take(READ_TOGETHER);
                let names: Vec<ServiceKey> = names.map(|(name, _)| name.clone()).collect();
                for name in &names {
                    found.insert(name.clone(), registry.sides(name));
                }
                after = names.last().cloned().or(after.take());
                names.len()
            });
            if count < READ_TOGETHER {
                break;
            }
        }
        found
    }

    /// A copy of an instance, as it is registered there.
    pub(super) fn copy_of(
        &self,
        service: &ServiceKey,
        endpoint: &Endpoint,
        registered: &Registered,
    ) -> FullInstance {
        let mut copy = full(service, endpoint, registered, true);
        copy.metadata.insert(MARK.to_owned(), self.cluster().to_owned());
        copy
    }
}

/// Whether the cluster with this id has made a copy there.
pub(super) fn is_copy(instance: &FullInstance, cluster: &str) -> bool {
    instance.metadata.get(MARK).is_some_and(|made| made == cluster)
}

/// Deregisters a copy there. r-nacos keeps the metadata of an address, and gives them to the next instance there. So the
/// mark is taken back first: otherwise an application that returns would look like its copy.
pub(super) async fn withdraw(
    client: &mut Client,
    namespace: &str,
    mut copy: FullInstance,
) -> Result<(), ClientError> {
    copy.metadata.insert(MARK.to_owned(), String::new());
    client.register_instance(namespace, &copy).await?;
    client.deregister_instance(namespace, &copy).await
}

/// An instance as the client sends it.
pub(super) fn full(
    service: &ServiceKey,
    endpoint: &Endpoint,
    registered: &Registered,
    ephemeral: bool,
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
        ephemeral: Some(ephemeral),
        is_copy: false,
        metadata: metadata
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
    }
}
