//! Searches for services and machines in one namespace or in all.

use std::fmt::Write as _;

use super::ServiceRegistry;
use crate::base::error_mapping::table_read_error;
use domain::access::{Resource, VisibilityFilter};
use domain::model::{Endpoint, NamespaceId, ServiceKey, address};
use domain::naming::{Instance, InstanceView, Registry};
use domain::state::OverrideInfo;
use engine::error::{Error, Result};

use super::lists::{ListRange, ListedService, ServiceFilter, ServiceState};

/// Maximum number of instances that a partial address may match. A search with more results is rejected, since the list
/// would be too long to read.
const INSTANCES_MAX: usize = 1_000;

/// A service instance that runs on a given host.
#[derive(Clone, Debug)]
pub struct HostInstance {
    /// The service that the instance belongs to.
    pub service: ServiceKey,
    /// Address and cluster of the instance.
    pub endpoint: Endpoint,
    /// The instance as consumers see it.
    pub view: InstanceView,
    /// Number of the service's instances on other machines that can receive traffic.
    pub available_elsewhere: usize,
    /// Time at which the instance is re-enabled automatically, as Unix time in milliseconds.
    pub until_ms: Option<i64>,
    /// Whether the instance was disabled by an operator rather than by its application.
    pub is_offline: bool,
    /// False for an instance that is gone, but will be offline if it registers again.
    pub is_registered: bool,
}

/// Result of a service search.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FoundServices {
    /// The requested range of results. Services without a healthy instance come first, then those with failing
    /// instances.
    pub listed: Vec<ListedService>,
    /// Total number of matching services.
    pub count: usize,
    /// Number of matching services with problems, which are listed first.
    pub unhealthy: usize,
    /// Number of instances in the matching services.
    pub instances: usize,
    /// Number of instances that were taken offline.
    pub offline: usize,
}

/// Selects one or more machines. Host names are case-insensitive, as in DNS.
#[derive(Clone, Copy, Debug)]
pub struct HostFilter<'a> {
    text: &'a str,
    /// Whether the address must match exactly. `10.0.0.1` must not match `10.0.0.12`.
    is_exact: bool,
    /// If true, selects only instances that were taken offline.
    only_offline: bool,
}

impl<'a> HostFilter<'a> {
    /// The machine with this IP address or host name, or the instance with this `address:port`.
    pub fn exact(text: &'a str) -> HostFilter<'a> {
        HostFilter {
            text,
            is_exact: true,
            only_offline: false,
        }
    }

    /// Like [`HostFilter::exact`] if the text is an IP address, with or without a port. Otherwise selects all whose
    /// `address:port` contains the text.
    pub fn from_search(text: &'a str) -> HostFilter<'a> {
        let is_exact = address::parse_ip(address::split_host_port(text).0).is_some();
        HostFilter {
            text,
            is_exact,
            only_offline: false,
        }
    }

    /// Restricts the selection to instances that were taken offline.
    pub fn only_offline(self) -> HostFilter<'a> {
        HostFilter {
            only_offline: true,
            ..self
        }
    }

    fn matches(&self, endpoint: &Endpoint, buffer: &mut String) -> bool {
        if self.is_exact {
            let (host, port) = address::split_host_port(self.text);
            return port.is_none_or(|port| port == endpoint.port) && address::same_host(&endpoint.ip, host);
        }
        if self.text.is_empty() {
            return true;
        }
        buffer.clear();
        let is_written = write!(buffer, "{}:{}", endpoint.ip, endpoint.port).is_ok();
        buffer.make_ascii_lowercase();
        is_written && buffer.contains(&self.text.to_ascii_lowercase())
    }
}

impl ServiceRegistry {
    /// Services that match the search and that the caller may see. Scans all services in the searched namespaces.
    pub fn search_services(
        &self,
        namespaces: &[NamespaceId],
        wanted: &ServiceFilter,
        window: ListRange,
        visible: &VisibilityFilter,
    ) -> FoundServices {
        let everything = ListRange {
            skip: 0,
            take: usize::MAX,
        };
        let mut all = Vec::new();
        for namespace in namespaces {
            all.extend(self.find_services(namespace, wanted, everything, visible).1);
        }
        all.sort_by(|one, other| (one.state(), &one.service).cmp(&(other.state(), &other.service)));
        FoundServices {
            count: all.len(),
            unhealthy: all.partition_point(|listed| listed.state() < ServiceState::Healthy),
            instances: all.iter().map(|listed| listed.counts.instances).sum(),
            offline: all.iter().map(|listed| listed.counts.offline).sum(),
            listed: all.into_iter().skip(window.skip).take(window.take).collect(),
        }
    }

    /// Instances on the selected hosts, in all services that the client may see.
    ///
    /// # Errors
    /// There are more than `INSTANCES_MAX` instances, and the search text is not a complete address.
    pub fn find_host_instances(
        &self,
        machines: HostFilter<'_>,
        visible: &VisibilityFilter,
    ) -> Result<Vec<HostInstance>> {
        let max = if machines.is_exact {
            usize::MAX
        } else {
            INSTANCES_MAX
        };
        let mut found = Vec::new();
        let mut buffer = String::new();
        let mut matches = |endpoint: &Endpoint| machines.matches(endpoint, &mut buffer);
        self.scan_all(|registry: &Registry, service| {
            // Nearly all services have no matching instance, so check that first.
            if found.len() > max
                || !registry.endpoints(service).any(&mut matches)
                || !visible.is_visible(&Resource::service(service))
            {
                return;
            }
            let is_meant = |view: &InstanceView| !machines.only_offline || !view.instance.enabled;
            if !registry.instances(service).any(|(_, view)| is_meant(&view)) {
                return;
            }
            let takes_traffic = |view: &InstanceView| view.healthy && !view.instance.is_offline();
            let available_elsewhere = registry
                .instances(service)
                .filter(|(endpoint, view)| takes_traffic(view) && !(is_meant(view) && matches(endpoint)))
                .count();
            for (endpoint, view) in registry.instances(service) {
                if is_meant(&view) && matches(endpoint) {
                    let set = registry.operator_settings(service);
                    let set = set.and_then(|set| set.instances.get(endpoint));
                    found.push(HostInstance {
                        until_ms: set.and_then(|set| set.until_ms),
                        is_offline: set.is_some_and(|set| set.enabled == Some(false)),
                        is_registered: true,
                        service: service.clone(),
                        endpoint: endpoint.clone(),
                        available_elsewhere,
                        view,
                    });
                }
            }
        });
        found.extend(self.absent_offline_instances(machines, visible)?);
        if found.len() > max && machines.text.is_empty() {
            return Err(Error::Invalid(format!(
                "more than {INSTANCES_MAX} instances are offline: filter by part of the address"
            )));
        }
        if found.len() > max {
            return Err(Error::Invalid(format!(
                "more than {INSTANCES_MAX} instances have '{}' in their address: enter a more specific address",
                machines.text
            )));
        }
        Ok(found)
    }

    /// Instances that were taken offline and are no longer registered, as during a reboot. Reads from storage.
    fn absent_offline_instances(
        &self,
        machines: HostFilter<'_>,
        visible: &VisibilityFilter,
    ) -> Result<Vec<HostInstance>> {
        let mut buffer = String::new();
        let mut overrides = self.state.naming_overrides().map_err(table_read_error)?;
        overrides.retain(|stored| {
            stored.outlives_instance()
                && machines.matches(&stored.endpoint, &mut buffer)
                && visible.is_visible(&Resource::service(&stored.service))
        });
        let describe = |stored| {
            self.discovery
                .with_registry(|registry, _| absent_instance(registry, stored))
        };
        Ok(overrides.into_iter().filter_map(describe).collect())
    }
}

/// `None` if the instance is registered.
fn absent_instance(registry: &Registry, stored: OverrideInfo) -> Option<HostInstance> {
    if registry.instance(&stored.service, &stored.endpoint).is_some() {
        return None;
    }
    let instance = Instance {
        enabled: false,
        ..Instance::default()
    };
    Some(HostInstance {
        view: InstanceView {
            instance: instance.into(),
            healthy: false,
            ephemeral: true,
            is_copy: false,
        },
        available_elsewhere: registry.service_counts(&stored.service).serving,
        service: stored.service,
        endpoint: stored.endpoint,
        until_ms: stored.until_ms,
        is_offline: true,
        is_registered: false,
    })
}
