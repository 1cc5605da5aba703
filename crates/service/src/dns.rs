//! DNS service discovery for programs without an SDK. Decides whether this node may answer a query for a name.

use std::sync::Arc;

use super::base::dependencies::SharedDependencies;
use super::base::readiness::Readiness;
use super::naming::ServiceRegistry;
use domain::model::ServiceKey;
use domain::model::dns::NAME_MAX;
use domain::naming::{DnsLookupResult, DnsNameError, Registry};
use engine::discovery;
use engine::dns_zone::Lookup;
use engine::metrics;
use engine::shutdown::Shutdown;

/// Maximum number of listed DNS name conflicts (services whose names differ only in case).
const CASE_CONFLICTS_MAX: usize = 10;

/// Resolves DNS names to services. Exists only on a node with a DNS port.
#[derive(Debug)]
pub struct DnsResolver {
    /// The DNS settings: listen address, domain suffix and TTL.
    pub settings: settings::Dns,
    /// Request counters of the DNS port.
    pub(super) counters: Arc<metrics::DnsMetrics>,
    registry: Arc<ServiceRegistry>,
    readiness: Arc<Readiness>,
    stopping: Shutdown,
}

/// The DNS names of a service.
#[derive(Debug)]
pub struct ServiceDnsNames {
    /// The shortest name including the suffix, or the reason why there is none.
    pub name: Result<String, DnsNameError>,
    /// The fully qualified name with group and namespace, if any. Always a valid host name.
    pub full_name: Option<String>,
    /// The service that the shortest name resolves to instead of this one, if any.
    pub shadowed_by: Option<ServiceKey>,
    /// Some of the services whose names differ from this one only in case.
    pub case_conflicts: Vec<ServiceKey>,
}

impl DnsResolver {
    /// Creates the resolver for the services in the registry.
    pub fn new(
        shared: &SharedDependencies,
        settings: settings::Dns,
        counters: Arc<metrics::DnsMetrics>,
        registry: Arc<ServiceRegistry>,
    ) -> DnsResolver {
        let dns = DnsResolver {
            settings,
            counters,
            registry,
            readiness: Arc::clone(&shared.readiness),
            stopping: shared.stopping.clone(),
        };
        dns.with_name_index(|_| ());
        dns
    }

    /// Resolves a DNS name, which must be in lower case and without the domain suffix.
    pub fn look_up(&self, name: &str) -> Lookup {
        if !self.readiness.has_loaded_state() || self.readiness.split.blocks_applications() {
            return Lookup::Absent;
        }
        // Check before and after the lookup: the registry may finish loading, or be reset, in between.
        let was_complete = self.is_registry_complete();
        let entry = self.with_name_index(|registry| registry.dns_entry(name));
        let is_certain =
            (was_complete && self.is_registry_complete()) || self.can_serve_during_startup(&entry);
        // A node that is shutting down does not answer, because it closes its client connections and so loses their
        // instances.
        if self.stopping.has_begun() || (!is_certain && !self.readiness.has_caught_up()) {
            return Lookup::Absent;
        }
        if is_certain {
            Lookup::Found(entry)
        } else {
            Lookup::Unavailable
        }
    }

    /// True if this node knows all services. Only then may it report that a name does not exist.
    fn is_registry_complete(&self) -> bool {
        self.readiness.is_up_to_date() && self.registry.discovery.readiness() == discovery::Readiness::Ready
    }

    /// Whether a starting node may already serve this DNS entry. It serves the same services as over gRPC.
    fn can_serve_during_startup(&self, entry: &DnsLookupResult) -> bool {
        match entry {
            _ if self.readiness.is_loading() => false,
            DnsLookupResult::Service(service) | DnsLookupResult::Srv(service) => {
                self.registry.check_service_readable(&service.key).is_ok()
            }
            DnsLookupResult::EmptyNonTerminal => self.registry.check_readable().is_ok(),
            DnsLookupResult::Ambiguous | DnsLookupResult::Missing => false,
        }
    }

    /// Returns the DNS names of a service.
    pub fn dns_names(&self, service: &ServiceKey) -> ServiceDnsNames {
        let suffix = &self.settings.suffix;
        self.with_name_index(|registry| {
            let length_max = self.prefix_length_max();
            let qualified = |name| format!("{name}.{suffix}");
            ServiceDnsNames {
                name: registry.dns_name(service, length_max).map(qualified),
                full_name: registry.dns_full_name(service, length_max).map(qualified),
                shadowed_by: registry.dns_shadowing_service(service).cloned(),
                case_conflicts: registry
                    .dns_case_conflicts(service)
                    .take(CASE_CONFLICTS_MAX)
                    .cloned()
                    .collect(),
            }
        })
    }

    /// True if a service has no DNS name although its namespace is served.
    pub fn has_no_dns_name(&self, service: &ServiceKey) -> bool {
        let name = self.with_name_index(|registry| registry.dns_name(service, self.prefix_length_max()));
        !matches!(name, Ok(_) | Err(DnsNameError::Namespace | DnsNameError::Unknown))
    }

    /// Maximum length of a DNS name without the domain suffix and its dot.
    fn prefix_length_max(&self) -> usize {
        NAME_MAX - 1 - self.settings.suffix.len()
    }

    /// Describes the DNS address of this node and what it serves, for operators.
    pub fn summary(&self) -> String {
        let settings::Dns { address, suffix, .. } = &self.settings;
        let served = if !self.readiness.has_loaded_state() {
            "no namespace while this node is starting".to_owned()
        } else {
            self.settings.namespaces.to_string()
        };
        format!("*.{suffix} at {address}, for {served}")
    }

    /// Builds the name index if needed: the registry has none at startup or after a reset.
    fn with_name_index<T>(&self, read: impl FnOnce(&mut Registry) -> T) -> T {
        self.registry.discovery.update_registry(|registry, _| {
            registry.enable_dns_names(&self.settings.namespaces);
            read(registry)
        })
    }
}
