//! The dependencies of a service: its callers, the services that its instances call, and the configs that both read.
//!
//! Applications do not report dependencies; they are inferred from what their connections register, subscribe to and
//! listen to. An instance belongs to the process that registered it. An instance that was registered over HTTP or by an
//! operator has no connection, so all processes at its address are included, and the result is marked as uncertain.

mod listener_services;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use serde::{Deserialize, Serialize};

use super::clients::ConnectedClient;
use super::clients::processes::{ClientProcess, group_into_processes};
use super::naming::subscribers::Subscriber;
use super::peer_queries::{DependencyQuery, PeerQuery};
use super::service_layer::Services;
use domain::access::{Resource, VisibilityFilter};
use domain::model::address;
use domain::model::{ConfigKey, NamespaceId, ServiceKey};
use domain::naming::{Filter, Publisher, Registry, ServiceCounts};

/// Maximum number of a service's subscribers whose dependencies are analysed; the rest are only counted.
const CALLERS_MAX: usize = 1_000;

/// Maximum number of connections and addresses in a peer query. The configs and called services of additional
/// clients are omitted.
const QUERIED_CLIENTS_MAX: usize = 2_000;

/// Maximum total size of the service and config keys in a node's response, in bytes. Additional keys are omitted.
const RESPONSE_BYTES_MAX: usize = 4 << 20;

/// Maximum length of each list in a service dependency report.
const DEPENDENCY_LIST_LENGTH_MAX: usize = 200;

/// Maximum number of addresses that are listed per application.
const ADDRESSES_PER_APPLICATION_MAX: usize = 5;

/// A service or config key as sent between nodes: namespace, group, and service name or Data ID.
type QualifiedName = (String, String, String);

/// A client of a node, and the services and configs that it uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ClientDependencies {
    client: ConnectedClient,
    /// Services that the client subscribes to.
    services: Vec<QualifiedName>,
    /// Configs that the client listens to.
    configs: Vec<QualifiedName>,
}

/// Processes of an application that call a service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CallerGroup {
    /// ID of the namespace of these processes, if they inherit the service.
    pub child_namespace: Option<String>,
    /// The services that these processes provide, which identify them to operators.
    pub services: BTreeSet<ServiceKey>,
    /// Name of the application; may be empty.
    pub application: String,
    /// Name and version of the SDK.
    pub sdk: String,
    /// Number of connections that subscribe.
    pub count: usize,
    /// Some of the addresses of these processes.
    pub addresses: BTreeSet<String>,
    /// Configs that these processes read.
    pub configs: BTreeSet<ConfigKey>,
}

/// A service that the instances of another one call.
#[derive(Clone, Debug)]
pub struct CalledService {
    /// The name under which they subscribe to it.
    pub service: ServiceKey,
    /// The namespace that has the instances, if the service is inherited.
    pub source: Option<NamespaceId>,
    /// The numbers of those instances.
    pub counts: ServiceCounts,
}

/// The dependencies of a service.
#[derive(Clone, Debug, Default)]
pub struct ServiceDependencies {
    /// Number of clients that subscribe to the service, on all nodes.
    pub caller_count: usize,
    /// The analysed callers, grouped by application, largest group first.
    pub callers: Vec<CallerGroup>,
    /// Services that the instances call, with their instance counts.
    pub called: Vec<CalledService>,
    /// Configs that the instances read.
    pub configs: BTreeSet<ConfigKey>,
    /// False if the result may include another process at the same address.
    pub is_certain: bool,
    /// Nodes that did not respond.
    pub unresponsive_nodes: Vec<u64>,
}

/// The client connections and addresses that provide a service's instances.
#[derive(Debug, Default)]
struct ServiceProviders {
    connections: HashSet<String>,
    /// Addresses of instances without a connection.
    addresses: HashSet<String>,
}

/// Client processes, and what their connections use.
struct ClusterProcesses {
    processes: Vec<ClientProcess>,
    /// By connection ID.
    used: HashMap<String, ClientDependencies>,
    unresponsive_nodes: Vec<u64>,
}

impl Services {
    /// The dependencies of a service, limited to what the client may see. Queries all nodes.
    pub async fn service_dependencies(
        &self,
        service: &ServiceKey,
        naming: &VisibilityFilter,
        config: &VisibilityFilter,
    ) -> ServiceDependencies {
        let callers = self
            .naming
            .subscribers
            .cluster_subscribers(service, CALLERS_MAX)
            .await;
        let own = self.service_providers(service);
        let mut wanted = DependencyQuery {
            connections: own.connections.clone(),
            addresses: own.addresses.clone(),
        };
        // Query the callers by address, because a calling process reads its configs over a separate connection.
        wanted
            .addresses
            .extend(callers.first.iter().map(|one| one.ip.clone()));
        let ClusterProcesses {
            processes,
            used,
            unresponsive_nodes,
        } = self.cluster_processes(wanted).await;
        let mut found = ServiceDependencies {
            caller_count: callers.count,
            callers: self.group_callers(&callers.first, &processes, &used),
            unresponsive_nodes,
            ..ServiceDependencies::default()
        };
        self.add_provider_dependencies(&mut found, &own, &processes, &used);
        retain_visible(&mut found, naming, config);
        found
    }

    /// The client processes on all nodes that have one of these connections or addresses.
    async fn cluster_processes(&self, wanted: DependencyQuery) -> ClusterProcesses {
        let mut links = self.local_client_dependencies(&wanted);
        let mut unresponsive_nodes = Vec::new();
        let here = self.node.id();
        let mut nodes: HashMap<String, u64> = links.iter().map(|one| (one.client.id.clone(), here)).collect();
        let question = PeerQuery::Links(wanted);
        for (member, response) in self
            .cluster
            .peers
            .query::<Vec<ClientDependencies>>(&question)
            .await
        {
            match response {
                Some(response) => {
                    nodes.extend(response.iter().map(|one| (one.client.id.clone(), member.id.0)));
                    links.extend(response);
                }
                None => unresponsive_nodes.push(member.id.0),
            }
        }
        let used: HashMap<String, ClientDependencies> = links
            .into_iter()
            .map(|one| (one.client.id.clone(), one))
            .collect();
        let clients = used.values().map(|one| {
            let node = nodes.get(&one.client.id).copied().unwrap_or(here);
            (node, one.client.clone())
        });
        let processes = group_into_processes(clients.collect());
        ClusterProcesses {
            processes,
            used,
            unresponsive_nodes,
        }
    }

    fn service_providers(&self, service: &ServiceKey) -> ServiceProviders {
        let mut own = ServiceProviders::default();
        self.naming.registry.discovery.with_registry(|registry, _| {
            for (endpoint, publisher, _) in registry.publishers(service).take(QUERIED_CLIENTS_MAX) {
                match publisher {
                    Publisher::Connection(id) => own.connections.insert(id.to_string()),
                    Publisher::Heartbeats | Publisher::Persistent => {
                        own.addresses.insert(address::canonical_host(&endpoint.ip))
                    }
                };
            }
        });
        own
    }

    /// Returns the services and configs that these local clients use, for [`PeerQuery::Links`].
    pub(super) fn local_client_dependencies(&self, wanted: &DependencyQuery) -> Vec<ClientDependencies> {
        let named = |id: &str| wanted.connections.contains(id);
        // Match by address too, to find the other connections of the same client process.
        let mut addresses = wanted.addresses.clone();
        addresses.extend(
            self.clients
                .list_filtered(&|id, _| named(id))
                .into_iter()
                .map(|client| client.client_ip),
        );
        addresses.extend(
            wanted
                .connections
                .iter()
                .filter_map(|id| address_from_connection_id(id)),
        );
        let is_wanted = |ip: &str| {
            addresses.contains(ip) || (ip.contains(':') && addresses.contains(&address::canonical_host(ip)))
        };
        let clients = self.clients.list_filtered(&|_, ip| is_wanted(ip));
        let watched = self.configs.push.watches_by_address(is_wanted);
        let mut configs: HashMap<String, Vec<ConfigKey>> = HashMap::new();
        for (watcher, keys) in watched {
            configs.entry(watcher.id().to_owned()).or_default().extend(keys);
        }
        let mut bytes = 0;
        let mut fits = |name: &QualifiedName| {
            bytes += 20 + name.0.len() + name.1.len() + name.2.len();
            bytes <= RESPONSE_BYTES_MAX
        };
        clients
            .into_iter()
            .take(QUERIED_CLIENTS_MAX)
            .map(|client| {
                let services = self
                    .naming
                    .subscribers
                    .naming_push
                    .subscribed_services(&client.id)
                    .into_iter();
                let services = services.map(|key| qualified_name(key.namespace(), key.group(), key.name()));
                let configs = configs.remove(&client.id).unwrap_or_default().into_iter();
                let configs = configs.map(|key| qualified_name(key.namespace(), key.group(), key.data_id()));
                ClientDependencies {
                    services: services.take_while(&mut fits).collect(),
                    configs: configs.take_while(&mut fits).collect(),
                    client,
                }
            })
            .collect()
    }

    /// Groups callers by the services that they provide, their application, their SDK and their namespace.
    fn group_callers(
        &self,
        callers: &[Subscriber],
        processes: &[ClientProcess],
        used: &HashMap<String, ClientDependencies>,
    ) -> Vec<CallerGroup> {
        let ids: HashSet<&str> = callers.iter().map(|one| &*one.id).collect();
        let mut offered: HashMap<String, BTreeSet<ServiceKey>> = HashMap::new();
        self.naming.registry.scan_all(|registry, service| {
            for (_, publisher, _) in registry.publishers(service) {
                if let Publisher::Connection(id) = publisher
                    && ids.contains(&*id)
                {
                    offered.entry(id.to_string()).or_default().insert(service.clone());
                }
            }
        });
        let process_of = index_by_connection_id(processes);
        // Each group comes with the positions of the processes whose configs it already has.
        let mut all: BTreeMap<_, (CallerGroup, HashSet<usize>)> = BTreeMap::new();
        for one in callers {
            let services = offered.remove(&one.id).unwrap_or_default();
            let position = process_of.get(&*one.id).copied();
            let process = position.and_then(|at| processes.get(at));
            let application = match &*one.app {
                "" | "unknown" => process.map_or("", |process| &process.application),
                name => name,
            };
            // Callers without a service or application name are distinguished only by their address.
            let address = if services.is_empty() && application.is_empty() {
                &*one.ip
            } else {
                ""
            };
            let kind = (
                services.clone(),
                application.to_owned(),
                one.agent.clone(),
                address.to_owned(),
                one.child_namespace.clone(),
            );
            let (callers, visited) = all.entry(kind).or_default();
            callers.child_namespace.clone_from(&one.child_namespace);
            callers.services = services;
            callers.application = application.to_owned();
            callers.sdk.clone_from(&one.agent);
            callers.count += 1;
            if callers.addresses.len() < ADDRESSES_PER_APPLICATION_MAX {
                callers.addresses.insert(one.ip.clone());
            }
            let is_new_process = position.is_some_and(|at| visited.insert(at));
            if !is_new_process {
                continue;
            }
            for client in process.into_iter().flat_map(|process| &process.connections) {
                let configs = used.get(&client.1.id).into_iter().flat_map(|one| &one.configs);
                let room = DEPENDENCY_LIST_LENGTH_MAX.saturating_sub(callers.configs.len());
                callers.configs.extend(configs.take(room).map(config_key));
            }
        }
        let mut all: Vec<_> = all.into_values().map(|(callers, _)| callers).collect();
        all.sort_by_key(|callers| std::cmp::Reverse(callers.count));
        all.truncate(DEPENDENCY_LIST_LENGTH_MAX);
        all
    }

    /// Adds the services and configs that the instances of the service use.
    fn add_provider_dependencies(
        &self,
        found: &mut ServiceDependencies,
        own: &ServiceProviders,
        processes: &[ClientProcess],
        used: &HashMap<String, ClientDependencies>,
    ) {
        let is_connected = |process: &ClientProcess| {
            let mut connections = process.connections.iter();
            connections.any(|(_, client)| own.connections.contains(&client.id))
        };
        let mut called = BTreeSet::new();
        found.is_certain = own.addresses.is_empty();
        for process in processes {
            if !is_connected(process) && !own.addresses.contains(&address::canonical_host(&process.ip)) {
                continue;
            }
            found.is_certain &= process.count == 1;
            for links in process
                .connections
                .iter()
                .filter_map(|(_, client)| used.get(&client.id))
            {
                called.extend(links.services.iter().map(service_key));
                found.configs.extend(links.configs.iter().map(config_key));
            }
        }
        while found.configs.len() > DEPENDENCY_LIST_LENGTH_MAX {
            found.configs.pop_last();
        }
        self.naming.registry.discovery.with_registry(|registry, _| {
            let called = called.into_iter().take(DEPENDENCY_LIST_LENGTH_MAX);
            found.called = called
                .map(|service| describe_called_service(registry, &service))
                .collect();
        });
    }
}

fn describe_called_service(registry: &Registry, service: &ServiceKey) -> CalledService {
    let source = registry.list_source(service, &Filter::default()).service;
    CalledService {
        service: service.clone(),
        source: (*source != *service).then(|| source.namespace_id()),
        counts: registry.service_counts(&source),
    }
}

/// Removes the services and configs that the client may not see.
fn retain_visible(found: &mut ServiceDependencies, naming: &VisibilityFilter, config: &VisibilityFilter) {
    found
        .called
        .retain(|called| naming.is_visible(&Resource::service(&called.service)));
    found
        .configs
        .retain(|key| config.is_visible(&Resource::config(key)));
    for callers in &mut found.callers {
        callers
            .services
            .retain(|one| naming.is_visible(&Resource::service(one)));
        callers
            .configs
            .retain(|key| config.is_visible(&Resource::config(key)));
    }
}

fn index_by_connection_id(processes: &[ClientProcess]) -> HashMap<&str, usize> {
    let places = processes.iter().enumerate().flat_map(|(at, process)| {
        let connections = process.connections.iter();
        connections.map(move |(_, client)| (&*client.id, at))
    });
    places.collect()
}

/// The address in a connection ID: `<epochMillis>_<remoteIp>_<remotePort>`.
fn address_from_connection_id(id: &str) -> Option<String> {
    id.split('_').nth(1).map(str::to_owned)
}

fn qualified_name(namespace: &str, group: &str, name: &str) -> QualifiedName {
    (namespace.to_owned(), group.to_owned(), name.to_owned())
}

fn service_key((namespace, group, name): &QualifiedName) -> ServiceKey {
    ServiceKey::new(&NamespaceId::new(namespace), group, name)
}

fn config_key((namespace, group, data_id): &QualifiedName) -> ConfigKey {
    ConfigKey::new(&NamespaceId::new(namespace), group, data_id)
}
