//! Queries of the registry.

use std::ops::Bound;

use crate::model::{Endpoint, ServiceKey};

use super::super::overlay::Overlay;
use super::super::record::Origin;
use super::super::service::{Entry, InstanceView};
use super::super::stamp::{Stamp, Times};
use super::super::view::{Filter, Tally, View, Whole};
use super::{Kind, Registry};

impl Registry {
    /// What a reader sees of a service; `None` if the service is unknown or was removed.
    pub fn view(&self, service: &ServiceKey, filter: &Filter) -> Option<View> {
        Some(self.services.get(service)?.view(filter))
    }

    /// A copy of all visible instances of a service, which can be filtered without access to the registry.
    pub fn whole(&self, service: &ServiceKey) -> Option<Whole> {
        Some(self.services.get(service)?.whole())
    }

    /// The stamp of the last visible change of a service, and its present stamp. While the first stays the same,
    /// readers see the same. The second may have been raised without a change. `None` if the service is unknown.
    pub fn version(&self, service: &ServiceKey) -> Option<(Stamp, Stamp)> {
        let service = self.services.get(service)?;
        Some((service.content, service.stamp))
    }

    /// Number of known services.
    pub fn service_count(&self) -> usize {
        self.services.len()
    }

    /// The highest stamp of all records of an instance; the lowest possible stamp if there are none.
    pub fn highest(&self, service: &ServiceKey, endpoint: &Endpoint) -> Stamp {
        let entry = self.entry(service, endpoint);
        entry.map(Entry::highest).unwrap_or_default()
    }

    /// The node whose record of the instance is valid.
    pub fn said_by(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<Origin> {
        Some(self.entry(service, endpoint)?.winner()?.origin)
    }

    /// The present logical time, to be sent to peers.
    pub fn times(&self, now_ms: u64) -> Times {
        self.clocks.now(now_ms)
    }

    /// Takes note of a peer's logical time. No lower stamp is drawn from now on.
    pub fn hear(&mut self, now_ms: u64, times: Times) {
        self.clocks.hear(now_ms, times);
    }

    /// Takes note of the time at which another node received an operation of a client. No lower stamp is drawn for
    /// operations from now on.
    pub fn hear_operation(&mut self, now_ms: u64, asked: Stamp) {
        self.clocks.records.hear(now_ms, asked);
    }

    /// Raises the stamp of a service for a new subscriber, who may have received a higher one from another node.
    pub fn raise(&mut self, now_ms: u64, service: &ServiceKey) -> Stamp {
        match self.services.get_mut(service) {
            Some(service) => {
                service.stamp = self.clocks.lists.draw(now_ms, service.stamp);
                service.stamp
            }
            None => self.clocks.lists.draw(now_ms, Stamp::default()),
        }
    }

    /// What readers see of an instance.
    pub fn instance(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<InstanceView> {
        self.services.get(service)?.seen(endpoint)
    }

    /// True for a service that has instances, had some until a moment ago, or was created by an operator.
    pub fn knows(&self, service: &ServiceKey) -> bool {
        self.services.contains_key(service)
    }

    /// True for a service that has an instance.
    pub fn has_instances(&self, service: &ServiceKey) -> bool {
        let service = self.services.get(service);
        service.is_some_and(|service| service.empty_since.is_none())
    }

    /// Looks at the next `count` services after `after` in its namespace and returns those with instances, and the last
    /// name that was looked at. That name is `None` if there are no more.
    pub fn populated_after(&self, after: &ServiceKey, count: usize) -> (Vec<ServiceKey>, Option<ServiceKey>) {
        let names = self
            .services
            .names()
            .range((Bound::Excluded(after), Bound::Unbounded));
        let names: Vec<&ServiceKey> = names
            .take_while(|name| name.namespace() == after.namespace())
            .take(count)
            .collect();
        let last = names.last().map(|name| (*name).clone());
        let populated = names.into_iter().filter(|name| self.has_instances(name));
        (populated.cloned().collect(), last)
    }

    /// Services after `after`, sorted by name.
    pub fn services(&self, after: Option<&ServiceKey>) -> impl Iterator<Item = (&ServiceKey, Tally)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let names = self.services.names().range((from, Bound::Unbounded));
        names.filter_map(|name| Some((name, self.services.get(name)?.tally())))
    }

    /// Settings that operators have made for a service.
    pub fn overlay(&self, service: &ServiceKey) -> Option<&Overlay> {
        Some(&self.services.get(service)?.overlay)
    }

    /// The kind of instances that a service holds; `None` if it may take either.
    ///
    /// A registration is checked against what its node knows. A service may therefore get both kinds if they are
    /// registered at the same moment on two nodes, or on both sides of a network partition. In that case the replicated
    /// log decides, on every node alike: the service is persistent. Its ephemeral instances are still shown and stay as
    /// long as their clients keep them alive, but no new ones are accepted.
    ///
    /// [`Registry::listed_kind`] also covers a service that has just lost its last instance.
    pub fn kind(&self, service: &ServiceKey) -> Option<Kind> {
        let service = self.services.get(service)?;
        let ephemeral = match service.holds_ephemeral() {
            Some(ephemeral) => ephemeral,
            None => service.overlay.service.as_ref()?.ephemeral,
        };
        Some(match ephemeral {
            true => Kind::Ephemeral,
            false => Kind::Persistent,
        })
    }

    /// The kind of a listed service, or that of its last instance if it has none left. `None` for any other service.
    pub fn listed_kind(&self, service: &ServiceKey) -> Option<Kind> {
        self.kind(service)
            .or_else(|| self.services.get(service).and_then(|service| service.was))
    }
}
