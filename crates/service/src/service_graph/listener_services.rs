//! Finds the services that the listeners of a config provide, which identify them to operators.

use std::collections::{BTreeSet, HashMap};

use super::index_by_connection_id;
use crate::peer_queries::DependencyQuery;
use crate::service_layer::Services;
use domain::access::{Resource, VisibilityFilter};
use domain::api::listeners::ListeningClient;
use domain::model::{ServiceKey, address};
use domain::naming::Publisher;

/// Maximum number of services that are listed for a listener. A Dubbo application has one for each interface.
const SERVICES_PER_LISTENER_MAX: usize = 5;

/// What a listener has in common with its instances.
#[derive(PartialEq, Eq, Hash)]
enum Provider {
    /// The position of a process with gRPC connections.
    Process(usize),
    /// The address of a client that uses only HTTP.
    Address(String),
}

impl Services {
    /// Sets the services of each listener, as far as they are `visible`. Queries all nodes, and scans the registry.
    pub async fn add_listener_services(&self, listeners: &mut [ListeningClient], visible: &VisibilityFilter) {
        let wanted = DependencyQuery {
            connections: Default::default(),
            addresses: listeners.iter().map(|listener| listener.ip.clone()).collect(),
        };
        let processes = self.cluster_processes(wanted).await.processes;
        let process_of = index_by_connection_id(&processes);
        let provider_of = |listener: &ListeningClient| match listener.id.as_str() {
            "" => Some(Provider::Address(address::canonical_host(&listener.ip))),
            id => process_of.get(id).copied().map(Provider::Process),
        };

        let providers = listeners.iter().filter_map(provider_of);
        let mut offered: HashMap<_, BTreeSet<ServiceKey>> =
            providers.map(|it| (it, BTreeSet::new())).collect();
        self.naming.registry.scan_all(|registry, service| {
            for (endpoint, publisher, _) in registry.publishers(service) {
                let provider = match publisher {
                    Publisher::Connection(id) => process_of.get(&*id).copied().map(Provider::Process),
                    Publisher::Heartbeats => Some(Provider::Address(address::canonical_host(&endpoint.ip))),
                    Publisher::Persistent => None,
                };
                if let Some(services) = provider.and_then(|provider| offered.get_mut(&provider))
                    && visible.is_visible(&Resource::service(service))
                {
                    services.insert(service.clone());
                    if services.len() > SERVICES_PER_LISTENER_MAX {
                        services.pop_last();
                    }
                }
            }
        });

        for listener in listeners {
            let services = provider_of(listener).and_then(|provider| offered.get(&provider));
            listener.services = services.into_iter().flatten().map(full_name).collect();
        }
    }
}

fn full_name(service: &ServiceKey) -> String {
    let namespace = service.namespace_id();
    format!(
        "{}/{}/{}",
        namespace.as_public_str(),
        service.group(),
        service.name()
    )
}
