//! Services that a namespace inherits from its ancestors.
//!
//! The *source* of an instance list is the nearest service of that name that has any instance, whatever its health or
//! cluster. If there is none, it is the requested service. A source changes when a link does, or when a linked service
//! gains its first instance or loses its last one.
//!
//! SDKs discard a list unless its timestamp is higher than that of their last one, and the new source may not have
//! changed for hours. So every change of a source allocates a timestamp above all that this node has served. Queries
//! get no lower one afterwards, and pushes see it as a new version ([`ListSource::version`]).

use std::borrow::Cow;
use std::sync::Arc;

use crate::injected_bugs::{self, ServerBug};
use crate::model::ServiceKey;
use crate::namespace::Links;

use super::registry::{Registry, RegistryEvent};
use super::service::Service;
use super::timestamp::{RegistryClocks, Timestamp};
use super::view::Filter;

/// The links between namespaces, as they apply to services.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServiceLinks {
    links: Arc<Links>,
    changed_at: Timestamp,
}

impl ServiceLinks {
    /// The links of all namespaces, including those without services.
    pub fn namespace_links(&self) -> &Arc<Links> {
        &self.links
    }

    /// When this node has learned of the last change of a link; 0 if there has never been a link.
    pub fn changed_at(&self) -> Timestamp {
        self.changed_at
    }

    /// Whether a reader with this filter may get the instances of another namespace.
    pub fn may_inherit(&self, service: &ServiceKey, filter: &Filter) -> bool {
        !self.links.is_empty() && !filter.own_only && self.inherits_services(service.namespace())
    }

    /// Whether another namespace may inherit this service.
    pub fn may_be_inherited(&self, service: &ServiceKey) -> bool {
        if self.links.is_empty() {
            return false;
        }
        let mut children = self.links.children(service.namespace());
        children.any(|child| self.inherits_services(child.as_str()))
    }

    /// The services of the same name in the namespaces that may inherit this one.
    pub fn descendant_services(&self, service: &ServiceKey) -> Vec<ServiceKey> {
        let descendants = self.links.service_descendants(service.namespace());
        descendants.iter().map(|id| service.in_namespace(id)).collect()
    }

    /// Whether a service has other ancestors than it had with the `previous` links.
    pub fn has_other_ancestors(&self, previous: &ServiceLinks, service: &ServiceKey) -> bool {
        let ancestors = self.links.service_ancestors(service.namespace());
        ancestors.ne(previous.links.service_ancestors(service.namespace()))
    }

    /// The services of the same name in the ancestors, nearest first.
    fn ancestor_services<'a>(&'a self, service: &'a ServiceKey) -> impl Iterator<Item = ServiceKey> {
        let ancestors = self.links.service_ancestors(service.namespace());
        ancestors.map(|id| service.in_namespace(id))
    }

    fn inherits_services(&self, namespace: &str) -> bool {
        self.links.get(namespace).is_some_and(|link| link.services)
    }

    /// Whether the source of any list depends on whether this service has instances.
    fn is_linked(&self, service: &ServiceKey) -> bool {
        !self.links.is_empty()
            && (self.inherits_services(service.namespace()) || self.may_be_inherited(service))
    }
}

/// The service whose instances a reader gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListSource<'a> {
    /// The requested service, or that of an ancestor.
    pub service: Cow<'a, ServiceKey>,
    /// A list with an older version may have come from another source.
    pub since: Timestamp,
}

impl ListSource<'_> {
    /// The version of a reader's list, given the timestamp of the source's last change. It also increases when the
    /// source is replaced, even by an earlier one that has not changed meanwhile.
    pub fn version(&self, content_timestamp: Option<Timestamp>) -> Timestamp {
        content_timestamp.unwrap_or_default().max(self.since)
    }
}

/// The registry's links, and the timestamps that keep lists in order when their source changes.
#[derive(Debug, Default)]
pub(super) struct Inheritance {
    links: Arc<ServiceLinks>,
    /// The last change of any source. No query may get a lower timestamp.
    source_changed_at: Timestamp,
    /// The latest change of a linked service that was removed from the registry since.
    removed_service_changed_at: Timestamp,
}

impl Inheritance {
    /// Called before a service that has gained its first instance, or lost its last one, gets its new timestamp. `peer`
    /// is the timestamp that another node has given the change.
    pub(super) fn on_existence_change(
        &mut self,
        clocks: &mut RegistryClocks,
        now_ms: u64,
        service: &ServiceKey,
        peer: Timestamp,
    ) {
        if self.links.is_linked(service) && !injected_bugs::is_enabled(ServerBug::SourceChangeKeepsTimestamp)
        {
            self.source_changed_at = clocks.next_list_timestamp(now_ms, clocks.list_time(now_ms).max(peer));
        }
    }

    /// Called when a service has adopted the timestamp of a peer. If it is empty, the peer has replaced it as a source
    /// at that time.
    pub(super) fn on_peer_timestamp(&mut self, service: &Service) {
        if service.empty_since.is_some() && self.links.is_linked(&service.key) {
            self.record_source_change(service.stamp);
        }
    }

    /// Called before an empty service is removed, so that the version of no inherited list decreases.
    pub(super) fn on_service_removed(&mut self, service: &Service) {
        if self.links.is_linked(&service.key) {
            self.removed_service_changed_at = self.removed_service_changed_at.max(service.content_timestamp);
        }
    }

    fn record_source_change(&mut self, stamp: Timestamp) {
        if !injected_bugs::is_enabled(ServerBug::SourceChangeKeepsTimestamp) {
            self.source_changed_at = self.source_changed_at.max(stamp);
        }
    }
}

impl Registry {
    /// Replaces the links between namespaces. Returns false if they are the same.
    pub fn set_links(&mut self, now_ms: u64, links: Arc<Links>) -> bool {
        if links == self.inheritance.links.links {
            return false;
        }
        let changed_at = self
            .clocks
            .next_list_timestamp(now_ms, self.clocks.list_time(now_ms));
        self.inheritance.record_source_change(changed_at);

        let links = Arc::new(ServiceLinks { links, changed_at });
        self.inheritance.links = Arc::clone(&links);
        self.events.push(RegistryEvent::LinksChanged(links));
        true
    }

    /// When the source of any list has last changed; 0 if there has never been a link.
    pub fn source_changed_at(&self) -> Timestamp {
        self.inheritance.source_changed_at
    }

    /// Returns the service whose instances a reader of `service` gets.
    pub fn list_source<'a>(&self, service: &'a ServiceKey, filter: &Filter) -> ListSource<'a> {
        let links = &self.inheritance.links;
        let mut source = ListSource {
            service: Cow::Borrowed(service),
            since: links.changed_at,
        };
        if !links.may_inherit(service, filter) || self.has_instances(service) {
            return source;
        }

        // The last change of an empty service is at least as late as the loss of its last instance.
        source.since = source.since.max(self.last_change_of_empty_service(service));
        for ancestor in links.ancestor_services(service) {
            if self.has_instances(&ancestor) {
                source.service = Cow::Owned(ancestor);
                break;
            }
            source.since = source.since.max(self.last_change_of_empty_service(&ancestor));
        }
        source
    }

    fn last_change_of_empty_service(&self, service: &ServiceKey) -> Timestamp {
        match self.services.get(service) {
            Some(service) => service.content_timestamp,
            None => self.inheritance.removed_service_changed_at,
        }
    }

    /// The services that decide a reader's list: the requested one, and those of its ancestors up to the source.
    pub fn consulted_services(&self, service: &ServiceKey, filter: &Filter) -> Vec<ServiceKey> {
        let links = &self.inheritance.links;
        let mut chain = vec![service.clone()];
        if links.may_inherit(service, filter) {
            chain.extend(links.ancestor_services(service));
        }
        if let Some(source) = chain.iter().position(|key| self.has_instances(key)) {
            chain.truncate(source + 1);
        }
        chain
    }

    /// Raises the timestamp of a source above those of the lists that earlier sources have served.
    pub fn raise_above_earlier_sources(&mut self, now_ms: u64, source: &ListSource<'_>) {
        if !injected_bugs::is_enabled(ServerBug::SourceChangeKeepsTimestamp) {
            self.refresh_timestamp_below(now_ms, &source.service, source.since);
        }
    }
}
