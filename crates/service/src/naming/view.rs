//! The instances of a service, as consumers see them. Adapters get copies and never take the registry's lock.

use std::collections::BTreeMap;

use super::ServiceRegistry;
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{Filter, InstanceView, View};
use engine::error::{Error, Result};

impl ServiceRegistry {
    /// The instances that an application gets for a service. They may be those of a parent namespace.
    ///
    /// # Errors
    /// This node has not loaded all instances yet. The query can safely be retried.
    pub fn application_view(&self, service: &ServiceKey, filter: &Filter) -> Result<View> {
        self.check_list_readable(service, filter)?;
        let view = self.discovery.with_registry(|registry, _| {
            let source = registry.list_source(service, filter);
            registry.view(&source.service, filter)
        });
        Ok(view.unwrap_or_default())
    }

    /// The own instances of a service that match this filter; none if the service is unknown. Nothing is inherited.
    ///
    /// # Errors
    /// This node has not loaded all instances yet. The query can safely be retried.
    pub(crate) fn consumer_view(&self, service: &ServiceKey, filter: &Filter) -> Result<View> {
        self.check_service_readable(service)?;
        let view = self
            .discovery
            .with_registry(|registry, _| registry.view(service, filter));
        Ok(view.unwrap_or_default())
    }

    /// Whether a service has a healthy instance that consumers see.
    pub(crate) fn has_provider(&self, service: &ServiceKey) -> bool {
        self.discovery
            .with_registry(|registry, _| registry.has_provider(service))
    }

    /// Returns the lowest rank among those of the given services that have a provider.
    pub(crate) fn lowest_rank_with_provider(&self, ranks: &BTreeMap<ServiceKey, usize>) -> Option<usize> {
        self.discovery
            .with_registry(|registry, _| registry.lowest_rank_with_provider(ranks))
    }

    /// A counter that increases with each visible change of any service.
    pub(crate) fn change_count(&self) -> u64 {
        self.discovery
            .with_registry(|registry, _| registry.change_count())
    }

    /// Returns an instance, even if it is disabled.
    ///
    /// # Errors
    /// There is no such instance.
    pub fn instance(&self, service: &ServiceKey, endpoint: &Endpoint) -> Result<InstanceView> {
        let found = self.discovery.with_registry(|registry, _| {
            // Look up the stored endpoint: the request may format the same address differently.
            let place = registry.find_endpoint(service, endpoint);
            let place = if place.cluster == endpoint.cluster {
                &place
            } else {
                endpoint
            };
            registry.instance(service, place).ok_or_else(|| {
                let filter = Filter {
                    clusters: (&*endpoint.cluster).into(),
                    with_disabled: true,
                    ..Filter::default()
                };
                let view = registry.view(service, &filter);
                view.is_some_and(|view| !view.hosts.is_empty())
            })
        });
        found.map_err(|has_others| {
            Error::NotFound(if has_others {
                "no matched ip found!".to_owned()
            } else {
                format!(
                    "no ips found for cluster {} in service {}",
                    endpoint.cluster,
                    service.grouped_name()
                )
            })
        })
    }

    /// True if an ephemeral instance has this address.
    pub fn has_ephemeral_instance(&self, service: &ServiceKey, endpoint: &Endpoint) -> bool {
        self.discovery.with_registry(|registry, _| {
            let found = registry.instance(service, &registry.find_endpoint(service, endpoint));
            found.is_some_and(|seen| seen.ephemeral)
        })
    }

    /// Number of services known to this node.
    pub fn service_count(&self) -> usize {
        self.discovery.stats().services
    }

    /// True if this node is responsible for the heartbeats and health checks of a service.
    pub fn is_responsible_for_service(&self, service: &ServiceKey) -> bool {
        self.discovery.is_responsible(service)
    }
}
