//! Lists of the services that a namespace inherits. `domain::naming` decides the source of each instance list.

use std::collections::BTreeMap;
use std::iter;

use super::ServiceRegistry;
use super::lists::ServiceFilter;
use domain::access::{Resource, VisibilityFilter};
use domain::api::links::{LISTED_NAMES_MAX, LinkChange, SourceChange, SourceChanges};
use domain::api::services::InheritedServiceJson;
use domain::model::{NamespaceId, Page, PageRequest, ServiceKey};
use domain::namespace::Links;
use engine::discovery::Readiness;

/// Services by their key in a child, each with the ancestor that has its instances.
type Sources = BTreeMap<ServiceKey, NamespaceId>;

impl ServiceRegistry {
    /// The matching services that applications in a namespace get from an ancestor, sorted by group and name.
    pub fn inherited_services(
        &self,
        namespace: &NamespaceId,
        wanted: &ServiceFilter,
        page: PageRequest,
        visible: &VisibilityFilter,
    ) -> Page<InheritedServiceJson> {
        let links = self.discovery.service_links();
        let mut inherited = Vec::from_iter(self.inherited_sources(namespace, links.namespace_links()));

        let is_named = wanted.name_predicate();
        inherited.retain(|(service, _)| is_named(service) && visible.is_visible(&Resource::service(service)));
        inherited.sort_by(|(left, _), (right, _)| left.group().cmp(right.group()));

        let found = page.paginate(inherited);
        let described = found.items.iter().map(|(service, source)| {
            let stored = service.in_namespace(source);
            let counts = self
                .discovery
                .with_registry(|registry, _| registry.service_counts(&stored));
            InheritedServiceJson {
                key: service.into(),
                source: source.to_string(),
                instances: counts.instances,
                healthy: counts.serving,
            }
        });
        Page::new(page, found.total, described.collect())
    }

    /// Adds the services to the description of a change of a namespace's link.
    pub(crate) fn describe_service_changes(
        &self,
        change: &mut LinkChange,
        namespace: &NamespaceId,
        before: &Links,
        after: &Links,
    ) {
        let inherits_services = |links: &Links| links.service_ancestors(namespace.as_str()).next().is_some();
        if !inherits_services(before) && !inherits_services(after) {
            return;
        }

        if self.discovery.readiness() != Readiness::Ready {
            change
                .warnings
                .push("this node has just started, so the listed services may be incomplete".to_owned());
        }
        change.services = self.source_changes(namespace, before, after);
        change.services_in_both = self.services_in_both(namespace, after);
    }

    /// The services that applications in a namespace gain, lose or get from another ancestor when the links change.
    fn source_changes(&self, namespace: &NamespaceId, before: &Links, after: &Links) -> SourceChanges {
        let old_sources = self.inherited_sources(namespace, before);
        let new_sources = self.inherited_sources(namespace, after);

        let gained = new_sources
            .keys()
            .filter(|service| !old_sources.contains_key(service));
        let mut changes = SourceChanges::default();
        for service in old_sources.keys().chain(gained) {
            changes.add(source_change(
                service,
                old_sources.get(service),
                new_sources.get(service),
            ));
        }
        changes
    }

    /// The services that an ancestor of a namespace has, and also the namespace or one of its descendants. Applications
    /// call the ancestor's instances whenever there is no own one.
    fn services_in_both(&self, namespace: &NamespaceId, links: &Links) -> Vec<SourceChange> {
        let fallbacks = self.ancestor_sources(namespace, links);
        let mut found = Vec::new();
        for owner in iter::once(namespace.clone()).chain(links.service_descendants(namespace.as_str())) {
            self.scan(&owner, |_, service| {
                if found.len() < LISTED_NAMES_MAX
                    && let Some(ancestor) = fallbacks.get(&service.in_namespace(namespace))
                {
                    found.push(source_change(service, Some(&owner), Some(ancestor)));
                }
            });
        }
        found
    }

    /// The services that applications in a namespace would get from an ancestor with these links.
    fn inherited_sources(&self, namespace: &NamespaceId, links: &Links) -> Sources {
        let mut sources = self.ancestor_sources(namespace, links);
        self.scan(namespace, |registry, service| {
            if registry.has_instances(service) {
                sources.remove(service);
            }
        });
        sources
    }

    /// The services of which an ancestor has instances, whether or not the namespace has its own.
    fn ancestor_sources(&self, namespace: &NamespaceId, links: &Links) -> Sources {
        let mut sources = Sources::new();
        for ancestor in links.service_ancestors(namespace.as_str()) {
            self.scan(ancestor, |registry, service| {
                if registry.has_instances(service) {
                    sources
                        .entry(service.in_namespace(namespace))
                        .or_insert_with(|| ancestor.clone());
                }
            });
        }
        sources
    }
}

fn source_change(service: &ServiceKey, from: Option<&NamespaceId>, to: Option<&NamespaceId>) -> SourceChange {
    SourceChange {
        group_name: service.group().to_owned(),
        name: service.name().to_owned(),
        from: from.map(NamespaceId::to_string),
        to: to.map(NamespaceId::to_string),
    }
}
