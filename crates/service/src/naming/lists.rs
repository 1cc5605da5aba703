//! Lists of services and instances for SDKs, consoles and operators.
//!
//! SDKs repeatedly read the service names of a group, so the cost of a page depends only on the page size. The same
//! applies to a page of all services. A substring search by an operator scans all names of a namespace, a thousand per
//! lock acquisition, so that client requests can be served in between.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use regex::{Regex, RegexBuilder};

use super::ServiceRegistry;
use crate::base::injected_bugs;
use domain::access::{Resource, VisibilityFilter};
use domain::model::address;
use domain::model::{Endpoint, NamespaceId, ServiceKey};
use domain::naming::{ClusterMetadata, InstanceView, Registry, ServiceCounts, ServiceMetadata};
use engine::error::{Error, NamingRejection, Result};

/// Maximum size of a compiled regular expression.
const REGEX_BYTES_MAX: usize = 1 << 20;

/// Number of service names that are scanned per acquisition of the registry lock.
const SCAN_BATCH_SIZE: usize = 1_000;

/// Offset and limit for paging through a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListRange {
    /// Number of elements before the range.
    pub skip: usize,
    /// Maximum number of elements in the range.
    pub take: usize,
}

impl ListRange {
    /// The range for a 1-based page number. Lower numbers count as 1, as in Nacos.
    pub fn from_page(number: i64, size: i64) -> ListRange {
        let from_one = |number: i64| usize::try_from(number).unwrap_or(0);
        let take = from_one(size);
        ListRange {
            skip: from_one(number.saturating_sub(1)).saturating_mul(take),
            take,
        }
    }
}

/// Filter for the service list that operators see.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServiceFilter {
    /// Substring of the service name, or a regular expression.
    pub name: String,
    /// Substring of the group, or a regular expression.
    pub group: String,
    /// Substring of the `ip:port` of an instance.
    pub instance: String,
    /// If true, only services with instances.
    pub with_instances: bool,
    /// If true, matching is case-insensitive. Nacos is case-sensitive.
    pub ignores_case: bool,
}

impl ServiceFilter {
    /// Returns a predicate that matches the name and group of a service.
    pub fn name_predicate(&self) -> impl Fn(&ServiceKey) -> bool {
        let part = |text| NameMatcher::new(text, self.ignores_case);
        let name = part(&self.name);
        let group = part(&self.group);
        move |service| name.matches(service.name()) && group.matches(service.group())
    }

    fn matches_all(&self) -> bool {
        let texts = [&self.name, &self.group, &self.instance];
        texts.iter().all(|text| text.is_empty()) && !self.with_instances
    }
}

/// A service in a list.
#[derive(Clone, Debug, PartialEq)]
pub struct ListedService {
    /// Name of the service.
    pub service: ServiceKey,
    /// The service's numbers of instances and clusters.
    pub counts: ServiceCounts,
    /// Protection threshold: if the fraction of healthy instances is at or below this, all are shown as healthy.
    pub protect_threshold: f64,
}

/// Whether a service needs attention, most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServiceState {
    /// The service has instances, but none is returned to consumers.
    Down,
    /// Some instances are unhealthy.
    Failing,
    /// The service is healthy. Instances that were taken offline do not count as unhealthy.
    Healthy,
}

impl ListedService {
    /// Whether the service needs attention.
    pub fn state(&self) -> ServiceState {
        match &self.counts {
            tally if tally.instances > 0 && tally.serving == 0 => ServiceState::Down,
            tally if tally.unhealthy_online_count() > 0 => ServiceState::Failing,
            _ => ServiceState::Healthy,
        }
    }

    /// True if consumers get unhealthy instances too. Their lists omit offline instances, so those do not count.
    pub fn is_protected_for_consumers(&self) -> bool {
        let enabled = self.counts.instances - self.counts.offline;
        let healthy = enabled - self.counts.unhealthy_online_count();
        self.is_at_threshold(healthy, enabled)
    }

    /// True if the protection threshold is reached among all instances, as the service lists of Nacos report it.
    pub fn is_protect_threshold_reached(&self) -> bool {
        self.is_at_threshold(self.counts.healthy, self.counts.instances)
    }

    fn is_at_threshold(&self, healthy: usize, instances: usize) -> bool {
        let share = healthy as f64 / instances as f64;
        self.protect_threshold > 0.0 && instances > 0 && share <= self.protect_threshold
    }
}

/// A service with its settings.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceDescription {
    /// Name of the service.
    pub service: ServiceKey,
    /// The service's settings; the defaults if it was only created by registrations.
    pub settings: ServiceMetadata,
    /// The service's clusters, including those with settings but without instances.
    pub clusters: BTreeMap<Arc<str>, ClusterMetadata>,
}

/// An instance of a service, as an operator sees it.
pub type ListedInstance = (Endpoint, InstanceView);

impl ServiceRegistry {
    /// Names of the services of a group that an application may see, and their total number. They include those of the
    /// ancestors whose services the namespace inherits.
    pub fn service_names(
        &self,
        namespace: &NamespaceId,
        group: &str,
        mut window: ListRange,
        visible: &VisibilityFilter,
    ) -> (usize, Vec<ServiceKey>) {
        injected_bugs::inject_paging_bug(&mut window.skip);
        let links = self.discovery.service_links();
        let ancestors = Vec::from_iter(links.namespace_links().service_ancestors(namespace.as_str()));
        if window.take <= SCAN_BATCH_SIZE && visible.is_unrestricted() && ancestors.is_empty() {
            return self.discovery.with_registry(|registry, _| {
                let Some(services) = registry.listed_services_in_group(namespace, group) else {
                    return (0, Vec::new());
                };
                let page = services.iter().skip(window.skip).take(window.take);
                (services.len(), page.cloned().collect())
            });
        }
        let mut services = self.services_in_group(namespace, group);
        for ancestor in ancestors {
            let inherited = self.services_in_group(ancestor, group);
            services.extend(inherited.iter().map(|service| service.in_namespace(namespace)));
            services.sort();
            services.dedup();
        }
        services.retain(|service| visible.is_visible(&Resource::service(service)));
        let count = services.len();
        let page = services.into_iter().skip(window.skip).take(window.take);
        (count, page.collect())
    }

    /// Copies the names in batches, so that heartbeats are served in between.
    fn services_in_group(&self, namespace: &NamespaceId, group: &str) -> Vec<ServiceKey> {
        let mut services: Vec<ServiceKey> = Vec::new();
        loop {
            let start = services.last().map_or(Bound::Unbounded, Bound::Excluded);
            let batch: Vec<ServiceKey> = self.discovery.with_registry(|registry, _| {
                let listed = registry.listed_services_in_group(namespace, group).into_iter();
                let remaining =
                    listed.flat_map(|listed| listed.range::<ServiceKey, _>((start, Bound::Unbounded)));
                remaining.take(SCAN_BATCH_SIZE).cloned().collect()
            });
            let is_last = batch.len() < SCAN_BATCH_SIZE;
            services.extend(batch);
            if is_last {
                return services;
            }
        }
    }

    /// Services that match and that the client may see, and their total number. Scans the whole namespace
    /// unless the filter is empty.
    pub fn find_services(
        &self,
        namespace: &NamespaceId,
        wanted: &ServiceFilter,
        window: ListRange,
        visible: &VisibilityFilter,
    ) -> (usize, Vec<ListedService>) {
        // Larger pages are collected in batches below, so that client requests are served in between.
        let is_short = window.take <= SCAN_BATCH_SIZE;
        if is_short && wanted.matches_all() && visible.is_unrestricted() {
            return self.discovery.with_registry(|registry, _| {
                let shown = registry
                    .listed_services_from_offset(namespace, window.skip)
                    .take(window.take);
                let shown = shown.map(|service| listed_service(registry, service));
                (registry.listed_count_in_namespace(namespace), shown.collect())
            });
        }
        let mut count = 0;
        let mut found = Vec::new();
        let is_named = wanted.name_predicate();
        let instance = NameMatcher::new(&wanted.instance, wanted.ignores_case);
        self.scan(namespace, |registry, service| {
            if !is_named(service)
                || !visible.is_visible(&Resource::service(service))
                || !service_matches(registry, service, wanted, &instance)
            {
                return;
            }
            if count >= window.skip && found.len() < window.take {
                found.push(listed_service(registry, service));
            }
            count += 1;
        });
        (count, found)
    }

    /// Names of services that contain `part` and that the client may see, in one namespace or in all namespaces. Scans
    /// all their services.
    pub fn find_service_names(
        &self,
        namespace: Option<&NamespaceId>,
        part: &str,
        visible: &VisibilityFilter,
    ) -> Vec<(NamespaceId, Vec<ServiceKey>)> {
        let namespaces = match namespace {
            Some(namespace) => vec![namespace.clone()],
            None => self.namespaces_with_services(),
        };
        let part = NameMatcher::new(part, false);
        let named = |namespace: NamespaceId| {
            let mut names = Vec::new();
            self.scan(&namespace, |_, service| {
                if part.matches(service.grouped_name()) && visible.is_visible(&Resource::service(service)) {
                    names.push(service.clone());
                }
            });
            (namespace, names)
        };
        namespaces.into_iter().map(named).collect()
    }

    /// The namespaces that have services, whether or not they were created.
    pub(crate) fn namespaces_with_services(&self) -> Vec<NamespaceId> {
        self.discovery
            .with_registry(|registry, _| registry.namespaces_with_services().collect())
    }

    /// Visits every service that appears in service lists.
    pub(crate) fn scan_all(&self, mut visit: impl FnMut(&Registry, &ServiceKey)) {
        for namespace in self.namespaces_with_services() {
            self.scan(&namespace, &mut visit);
        }
    }

    /// Visits the services of a namespace that appear in service lists.
    pub(super) fn scan(&self, namespace: &NamespaceId, mut visit: impl FnMut(&Registry, &ServiceKey)) {
        let mut last: Option<ServiceKey> = None;
        loop {
            let (seen, next) = self.discovery.with_registry(|registry, _| {
                let mut seen = 0;
                let mut next = None;
                for service in registry
                    .listed_services_after_key(namespace, last.as_ref())
                    .take(SCAN_BATCH_SIZE)
                {
                    visit(registry, service);
                    seen += 1;
                    next = Some(service);
                }
                (seen, next.cloned())
            });
            last = next;
            if seen < SCAN_BATCH_SIZE {
                return;
            }
        }
    }

    /// A service with its settings and clusters; `None` if it does not appear in service lists.
    pub fn describe(&self, service: &ServiceKey) -> Option<ServiceDescription> {
        self.discovery.with_registry(|registry, _| {
            if !registry.is_listed(service) {
                return None;
            }
            let overlay = registry.operator_settings(service).cloned().unwrap_or_default();
            let mut clusters = overlay.clusters;
            for (endpoint, _) in registry.instances(service) {
                if !clusters.contains_key(&endpoint.cluster) {
                    clusters.insert(Arc::clone(&endpoint.cluster), default_cluster_metadata());
                }
            }
            let ephemeral =
                registry.last_known_service_kind(service) == Some(domain::naming::InstanceKind::Ephemeral);
            Some(ServiceDescription {
                service: service.clone(),
                settings: ServiceMetadata {
                    ephemeral,
                    ..overlay.service.unwrap_or_default()
                },
                clusters,
            })
        })
    }

    /// Returns a service with its settings and clusters.
    ///
    /// # Errors
    /// There is no such listed service.
    pub fn require_service_description(&self, service: &ServiceKey) -> Result<ServiceDescription> {
        self.describe(service).ok_or_else(|| Error::Naming {
            refusal: NamingRejection::NoService,
            text: format!(
                "service not found, namespace: {}, serviceName: {}",
                service.namespace_id(),
                service.grouped_name()
            ),
        })
    }

    /// Instances of a cluster (`None`: of all clusters), including disabled ones, and their total number.
    ///
    /// # Errors
    /// The service or the cluster does not exist.
    pub fn find_instances(
        &self,
        service: &ServiceKey,
        cluster: Option<&str>,
        window: ListRange,
    ) -> Result<(usize, Vec<ListedInstance>)> {
        self.discovery.with_registry(|registry, _| {
            if !registry.is_listed(service) {
                let text = format!("service {} is not found!", service.grouped_name());
                return Err(Error::NotFound(text));
            }
            let is_meant = |endpoint: &Endpoint| cluster.is_none_or(|cluster| *endpoint.cluster == *cluster);
            let all = registry.instances(service);
            let found: Vec<_> = all.filter(|(place, _)| is_meant(place)).collect();
            let is_set = |cluster: &str| {
                let overlay = registry.operator_settings(service);
                overlay.is_some_and(|overlay| overlay.clusters.contains_key(cluster))
            };
            if let Some(cluster) = cluster
                && found.is_empty()
                && !is_set(cluster)
            {
                return Err(Error::NotFound(format!("cluster {cluster} is not found!")));
            }
            let count = found.len();
            let shown = found.into_iter().skip(window.skip).take(window.take);
            let shown = shown.map(|(place, seen)| (place.clone(), seen));
            Ok((count, shown.collect()))
        })
    }
}

/// The default settings of a cluster.
pub fn default_cluster_metadata() -> ClusterMetadata {
    ClusterMetadata {
        check_port: 80,
        use_instance_port: true,
        checker: r#"{"type":"TCP"}"#.into(),
        metadata: domain::naming::Metadata::default(),
    }
}

fn service_matches(
    registry: &Registry,
    service: &ServiceKey,
    wanted: &ServiceFilter,
    part: &NameMatcher<'_>,
) -> bool {
    let mut instances = registry.instances(service);
    if wanted.instance.is_empty() {
        return !wanted.with_instances || instances.next().is_some();
    }
    let (host, port) = address::split_host_port(&wanted.instance);
    instances.any(|(place, _)| {
        part.contains(&format!("{}:{}", place.ip, place.port))
            || (port.is_none_or(|port| port == place.port) && address::same_host(&place.ip, host))
    })
}

fn listed_service(registry: &Registry, service: &ServiceKey) -> ListedService {
    let set = registry
        .operator_settings(service)
        .and_then(|overlay| overlay.service.as_ref());
    let clusters = registry
        .operator_settings(service)
        .map(|overlay| &overlay.clusters);
    let mut counts = registry.service_counts(service);
    // The service's cluster count includes clusters that have settings but no instances.
    if let Some(clusters) = clusters.filter(|clusters| !clusters.is_empty()) {
        let used = registry.instances(service).map(|(place, _)| &place.cluster);
        counts.clusters = used.chain(clusters.keys()).collect::<BTreeSet<_>>().len();
    }
    ListedService {
        service: service.clone(),
        counts,
        protect_threshold: set.map_or(0.0, |set| set.protect_threshold),
    }
}

/// A name filter: a substring or, as in Nacos, a regular expression.
struct NameMatcher<'a> {
    text: Cow<'a, str>,
    expression: Option<Regex>,
    ignores_case: bool,
}

impl NameMatcher<'_> {
    fn new(text: &str, ignores_case: bool) -> NameMatcher<'_> {
        // A dot alone does not make the text a regular expression: most service names contain literal dots.
        let is_expression = text.contains(['*', '+', '?', '|', '^', '$', '\\', '[', '(', '{']);
        let compile = || {
            RegexBuilder::new(&expand_wildcards(text))
                .case_insensitive(ignores_case)
                .size_limit(REGEX_BYTES_MAX)
                .build()
        };
        NameMatcher {
            text: if ignores_case {
                text.to_lowercase().into()
            } else {
                text.into()
            },
            expression: is_expression.then(compile).and_then(std::result::Result::ok),
            ignores_case,
        }
    }

    fn contains(&self, name: &str) -> bool {
        if self.ignores_case {
            name.to_lowercase().contains(&*self.text)
        } else {
            name.contains(&*self.text)
        }
    }

    fn matches(&self, name: &str) -> bool {
        let matches = |expression: &Regex| expression.is_match(name);
        self.contains(name) || self.expression.as_ref().is_some_and(matches)
    }
}

/// Expands `*` wildcards in a search pattern. Most users write `order*` to mean any name that starts with `order`, but
/// a regular expression would repeat the `r`. So `*` is a wildcard, unless it follows a dot, a group, a class or an
/// escaped character.
fn expand_wildcards(text: &str) -> String {
    let mut expression = String::with_capacity(text.len() + 8);
    let mut may_repeat = false;
    let mut is_escaped = false;
    for character in text.chars() {
        if character == '*' && !may_repeat {
            expression.push('.');
        }
        expression.push(character);
        may_repeat = is_escaped || matches!(character, '.' | ')' | ']');
        is_escaped = character == '\\' && !is_escaped;
    }
    expression
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_match_by_substring() {
        let parts = [
            "", "sv", "gg", "gg@@sv1", "sv.*", ".*", "g.*v.*1", "sv*", "*sv*", "g*1", "x|sv", "sv[0-9]$",
            r"\w*@@",
        ];
        for part in parts {
            assert!(NameMatcher::new(part, false).matches("gg@@sv1"), "{part}");
            let capitals = part.replace("sv", "SV");
            assert!(NameMatcher::new(&capitals, true).matches("gg@@Sv1"), "{part}");
        }
        for other in [
            "SV", "S.*", "sv2", "v.*g", "sv1.*sv1", "svx*", "^sv", "sv.$x", "(", "[a", r"\",
        ] {
            assert!(!NameMatcher::new(other, false).matches("gg@@sv1"), "{other}");
        }
    }

    #[test]
    fn pages_begin_at_one() {
        let window = |skip, take| ListRange { skip, take };
        assert_eq!(ListRange::from_page(1, 10), window(0, 10));
        assert_eq!(ListRange::from_page(3, 10), window(20, 10));
        assert_eq!(ListRange::from_page(0, 10), window(0, 10));
        assert_eq!(ListRange::from_page(-5, 10), window(0, 10));
        assert_eq!(ListRange::from_page(2, -1), window(0, 0));
        let max = ListRange::from_page(i64::MAX, i64::MAX);
        assert_eq!(max.skip, usize::MAX, "past every end");
    }
}
