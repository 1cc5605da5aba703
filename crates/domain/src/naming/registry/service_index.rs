//! Index of the services that appear in service lists, and the total instance count. It is updated on every change, so
//! the cost of reading a page does not depend on the total number of services.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use crate::model::{Endpoint, NamespaceId, ServiceKey};

use super::super::dns::DnsIndex;
use super::super::service::{InstanceView, Service};
use super::super::view::ServiceCounts;
use super::Registry;

/// Services by namespace and group, each level sorted by name.
#[derive(Debug, Default)]
pub(in crate::naming) struct ServiceIndex {
    services: BTreeMap<Box<str>, BTreeMap<Box<str>, BTreeSet<ServiceKey>>>,
    /// Number of visible instances of all services, including disabled and unhealthy ones.
    pub(super) instances: usize,
    /// Approximate memory of the instances of all services, including those that consumers do not see.
    pub(in crate::naming) entry_bytes: usize,
    /// Approximate memory of the operator settings of all services.
    pub(in crate::naming) settings_bytes: usize,
    count: usize,
    /// Number of visible changes of all services so far.
    pub(super) change_count: u64,
    /// The listed services by DNS name; `None` if this node does not serve DNS.
    pub(in crate::naming) dns: Option<Box<DnsIndex>>,
}

impl ServiceIndex {
    /// Sets whether a service appears in service lists.
    pub(super) fn set_listed(&mut self, key: &ServiceKey, listed: bool) {
        self.change_count += 1;
        if let Some(dns) = &mut self.dns {
            dns.set_service_exists(key, listed);
        }
        if listed {
            let groups = self.services.entry(key.namespace().into()).or_default();
            let services = groups.entry(key.group().into()).or_default();
            self.count += usize::from(services.insert(key.clone()));
            return;
        }
        let Some(groups) = self.services.get_mut(key.namespace()) else {
            return;
        };
        let Some(services) = groups.get_mut(key.group()) else {
            return;
        };
        self.count -= usize::from(services.remove(key));
        if services.is_empty() {
            groups.remove(key.group());
        }
        if groups.is_empty() {
            self.services.remove(key.namespace());
        }
    }

    /// Records a visible change to a service.
    pub(super) fn on_service_changed(&mut self, key: &ServiceKey) {
        self.change_count += 1;
        if let Some(dns) = &mut self.dns {
            dns.invalidate(key);
        }
    }

    fn groups(&self, namespace: &NamespaceId) -> Option<&BTreeMap<Box<str>, BTreeSet<ServiceKey>>> {
        self.services.get(namespace.as_str())
    }
}

/// A service is listed if it has an instance, lost its last one less than a minute ago, or was created by an operator.
impl Registry {
    /// Listed services of a group, sorted by name; `None` if there are none.
    pub fn listed_services_in_group(
        &self,
        namespace: &NamespaceId,
        group: &str,
    ) -> Option<&BTreeSet<ServiceKey>> {
        self.index.groups(namespace)?.get(group)
    }

    /// Listed services of a namespace after `after`, sorted by group and name.
    pub fn listed_services_after_key<'a>(
        &'a self,
        namespace: &NamespaceId,
        after: Option<&'a ServiceKey>,
    ) -> impl Iterator<Item = &'a ServiceKey> + use<'a> {
        let from = after.map_or(Bound::Unbounded, |after| Bound::Included(after.group()));
        let groups = self.index.groups(namespace).into_iter();
        let groups = groups.flat_map(move |groups| groups.range::<str, _>((from, Bound::Unbounded)));
        groups.flat_map(move |(group, services)| {
            let from = after.filter(|after| after.group() == &**group);
            let from = from.map_or(Bound::Unbounded, Bound::Excluded);
            services.range::<ServiceKey, _>((from, Bound::Unbounded))
        })
    }

    /// Number of listed services of a namespace.
    pub fn listed_count_in_namespace(&self, namespace: &NamespaceId) -> usize {
        let groups = self.index.groups(namespace).into_iter();
        groups.flat_map(BTreeMap::values).map(BTreeSet::len).sum()
    }

    /// Returns the listed services of a namespace from an offset, sorted by group and name. Earlier groups are skipped
    /// without iterating over them.
    pub fn listed_services_from_offset<'a>(
        &'a self,
        namespace: &NamespaceId,
        position: usize,
    ) -> impl Iterator<Item = &'a ServiceKey> + use<'a> {
        let groups = self.index.groups(namespace).into_iter();
        let mut left = position;
        let rest = groups.flat_map(BTreeMap::values).filter_map(move |services| {
            let skip = left.min(services.len());
            left -= skip;
            (skip < services.len()).then(|| services.iter().skip(skip))
        });
        rest.flatten()
    }

    /// Namespaces with a listed service.
    pub fn namespaces_with_services(&self) -> impl Iterator<Item = NamespaceId> {
        self.index.services.keys().map(|id| NamespaceId::new(id))
    }

    /// True for a service that appears in service lists.
    pub fn is_listed(&self, service: &ServiceKey) -> bool {
        self.services.get(service).is_some_and(Service::is_listed)
    }

    /// All instances of a service with their real health, including disabled ones. For operators: the protection
    /// threshold does not apply.
    pub fn instances(&self, service: &ServiceKey) -> impl Iterator<Item = (&Endpoint, InstanceView)> {
        self.services
            .get(service)
            .into_iter()
            .flat_map(Service::instances)
    }

    /// Addresses of the instances of a service. Instances removed recently may be included.
    pub fn endpoints(&self, service: &ServiceKey) -> impl Iterator<Item = &Endpoint> {
        self.services
            .get(service)
            .into_iter()
            .flat_map(Service::endpoints)
    }

    /// Numbers of instances and clusters of a service.
    pub fn service_counts(&self, service: &ServiceKey) -> ServiceCounts {
        self.services
            .get(service)
            .map(Service::service_counts)
            .unwrap_or_default()
    }

    /// Returns the number of local connections that have registered instances, and the total number of their
    /// instances.
    pub fn connection_counts(&self) -> (usize, usize) {
        let kept = self.connections.values().map(BTreeSet::len).sum();
        let connections = self.connections.len();
        (connections.saturating_sub(self.adopted_connection_count()), kept)
    }

    /// Number of services that appear in service lists.
    pub fn listed_service_count(&self) -> usize {
        self.index.count
    }

    /// Number of instances of all services, including disabled and unhealthy ones.
    pub fn instance_count(&self) -> usize {
        self.index.instances
    }

    /// Updates the index after a service was added, removed or reconfigured.
    pub(in crate::naming) fn update_index(&mut self, key: &ServiceKey) {
        let listed = self.is_listed(key);
        self.index.set_listed(key, listed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Endpoint;
    use crate::naming::{Instance, InstanceKind, Origin, Owner, ServiceMetadata, TimestampClock};

    fn key(namespace: &str, group: &str, name: &str) -> ServiceKey {
        ServiceKey::new(&NamespaceId::new(namespace), group, name)
    }

    fn registry() -> Registry {
        let me = Origin { node: 1, boot: 1 };
        Registry::new(me, TimestampClock::new(1_000, 0))
    }

    fn add_instance(registry: &mut Registry, service: &ServiceKey, port: u16) {
        let place = Endpoint::new("10.0.0.1", port, "");
        let added = registry.register(0, &Owner::Heartbeats, service, &place, Instance::default(), true);
        assert_eq!(added, Ok(()));
    }

    fn listed_names<'a>(
        registry: &'a Registry,
        namespace: &str,
        after: Option<&'a ServiceKey>,
    ) -> Vec<&'a str> {
        let listed = registry.listed_services_after_key(&NamespaceId::new(namespace), after);
        listed.map(ServiceKey::grouped_name).collect()
    }

    #[test]
    fn pages_are_ordered_by_group_and_name() {
        let mut registry = registry();
        // When sorted by full name, `b-1@@…` would come before `b@@…`.
        for (group, name) in [("b", "y"), ("b-1", "x"), ("b", "x"), ("1", "z"), ("a", "x")] {
            add_instance(&mut registry, &key("", group, name), 1);
        }
        add_instance(&mut registry, &key("dev", "a", "only"), 1);
        let names = ["1@@z", "a@@x", "b@@x", "b@@y", "b-1@@x"];
        assert_eq!(listed_names(&registry, "", None), names);
        for (place, name) in names.iter().enumerate() {
            let (group, name) = name.split_once("@@").unwrap();
            let after = key("", group, name);
            assert_eq!(listed_names(&registry, "", Some(&after)), names[place + 1..]);
            let from = registry.listed_services_from_offset(&NamespaceId::default(), place);
            assert_eq!(
                from.map(ServiceKey::grouped_name).collect::<Vec<_>>(),
                names[place..]
            );
        }
        assert_eq!(listed_names(&registry, "", Some(&key("", "b", "xx"))), names[3..]);
        assert_eq!(listed_names(&registry, "none", None), [""; 0]);
        let group = registry
            .listed_services_in_group(&NamespaceId::default(), "b")
            .unwrap();
        assert_eq!(group.len(), 2);
        assert_eq!(registry.listed_service_count(), 6);
        assert_eq!(registry.listed_count_in_namespace(&NamespaceId::default()), 5);
        assert_eq!(
            registry
                .listed_services_from_offset(&NamespaceId::default(), 5)
                .next(),
            None
        );
        let namespaces: Vec<_> = registry.namespaces_with_services().collect();
        assert_eq!(namespaces, [NamespaceId::default(), NamespaceId::new("dev")]);
    }

    #[test]
    fn services_are_listed_if_populated_or_created_explicitly() {
        let mut registry = registry();
        let created = key("", "g", "made");
        let used = key("", "g", "used");
        registry.set_service_settings(0, &created, Some(ServiceMetadata::default()));
        add_instance(&mut registry, &used, 1);
        add_instance(&mut registry, &used, 2);
        add_instance(&mut registry, &used, 2);
        assert_eq!(
            (registry.listed_service_count(), registry.instance_count()),
            (2, 2)
        );
        registry.deregister(1, &used, &Endpoint::new("10.0.0.1", 1, ""));
        assert_eq!(
            (registry.listed_service_count(), registry.instance_count()),
            (2, 1)
        );
        registry.deregister(1, &used, &Endpoint::new("10.0.0.1", 2, ""));
        assert_eq!(
            (registry.listed_service_count(), registry.instance_count()),
            (2, 0)
        );
        assert_eq!(registry.service_kind(&used), None, "it may take either");
        assert_eq!(
            registry.last_known_service_kind(&used),
            Some(InstanceKind::Ephemeral)
        );
        registry.sweep_empty_services(60_000);
        assert!(registry.is_listed(&used));
        registry.sweep_empty_services(60_001);
        assert!(!registry.is_listed(&used));
        registry.deregister(1, &key("", "g", "never"), &Endpoint::new("10.0.0.1", 2, ""));
        assert_eq!(listed_names(&registry, "", None), ["g@@made"]);
        registry.set_service_settings(60_002, &created, None);
        assert_eq!(
            (registry.listed_service_count(), listed_names(&registry, "", None)),
            (0, vec![])
        );
        assert_eq!(registry.namespaces_with_services().count(), 0);
    }
}
