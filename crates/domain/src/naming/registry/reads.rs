//! Queries of the registry.

use std::collections::BTreeMap;
use std::ops::Bound;

use crate::model::{Endpoint, ServiceKey};

use super::super::operator_settings::OperatorSettings;
use super::super::record::Origin;
use super::super::service::{InstanceEntry, InstanceView};
use super::super::timestamp::{LogicalTimes, Timestamp};
use super::super::view::{Filter, ServiceCounts, ServiceSnapshot, View};
use super::{InstanceKind, Registry};

/// Maximum age of the timestamp in the response to a query, in milliseconds. SDKs query every 10 s, but every second
/// while the timestamp stays the same.
const QUERY_TIMESTAMP_AGE_MAX_MS: u64 = 2_000;

impl Registry {
    /// Returns a consumer's view of a service; `None` if this node does not know the service or it was removed.
    pub fn view(&self, service: &ServiceKey, filter: &Filter) -> Option<View> {
        Some(self.services.get(service)?.view(filter))
    }

    /// Returns a snapshot of all visible instances of a service, which can be filtered without access to the registry.
    pub fn service_snapshot(&self, service: &ServiceKey) -> Option<ServiceSnapshot> {
        Some(self.services.get(service)?.snapshot())
    }

    /// Returns two timestamps of a service: that of its last visible change, and the current one; `None` if this node
    /// does not know the service. The first changes whenever the instance list does; the second may advance without any
    /// change.
    pub fn service_timestamps(&self, service: &ServiceKey) -> Option<(Timestamp, Timestamp)> {
        let service = self.services.get(service)?;
        Some((service.content_timestamp, service.stamp))
    }

    /// Number of services known to this node.
    pub fn service_count(&self) -> usize {
        self.services.len()
    }

    /// The highest timestamp of all records of an instance; the lowest possible timestamp if there are none.
    pub fn highest_timestamp(&self, service: &ServiceKey, endpoint: &Endpoint) -> Timestamp {
        let entry = self.instance_entry(service, endpoint);
        entry.map(InstanceEntry::highest_timestamp).unwrap_or_default()
    }

    /// Returns the origin node of an instance's winning record, the one with the highest timestamp.
    pub fn newest_record_origin(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<Origin> {
        Some(self.instance_entry(service, endpoint)?.winning_record()?.origin)
    }

    /// Returns the current logical time, to be sent to peers.
    pub fn logical_times(&self, now_ms: u64) -> LogicalTimes {
        self.clocks.now(now_ms)
    }

    /// Advances the clocks to a peer's logical time, so that no lower timestamp is allocated afterwards.
    pub fn advance_clocks(&mut self, now_ms: u64, times: LogicalTimes) {
        self.clocks.observe(now_ms, times);
    }

    /// Advances the logical clock for client operations to the time at which another node received a client
    /// operation, so that no later operation gets a lower timestamp.
    pub fn observe_operation_timestamp(&mut self, now_ms: u64, asked: Timestamp) {
        self.clocks.records.observe(now_ms, asked);
    }

    /// Raises the timestamp of a service to the current time, because a new subscriber may have received a higher one
    /// from another node. It adds nothing for each subscriber, or a burst would put this node ahead of the others.
    pub fn raise_timestamp(&mut self, now_ms: u64, service: &ServiceKey) {
        self.refresh_timestamp_below(now_ms, service, self.clocks.list_time(now_ms));
    }

    /// The lowest timestamp that the response to a query may have.
    pub fn query_timestamp_min(&self, now_ms: u64) -> Timestamp {
        let Timestamp(now) = self.clocks.list_time(now_ms);
        Timestamp(now.saturating_sub(QUERY_TIMESTAMP_AGE_MAX_MS)).max(self.source_changed_at())
    }

    /// The timestamp of the empty list of a service that this node does not know. It is below that of any registration
    /// in the same millisecond, so that the client accepts the next list.
    pub fn unknown_service_timestamp(&self, now_ms: u64) -> Timestamp {
        let Timestamp(now) = self.clocks.list_time(now_ms);
        Timestamp(now.saturating_sub(1)).max(self.source_changed_at())
    }

    /// Raises the timestamp of a service for a query, if it is too old.
    pub fn refresh_timestamp(&mut self, now_ms: u64, service: &ServiceKey) {
        self.refresh_timestamp_below(now_ms, service, self.query_timestamp_min(now_ms));
    }

    /// Sets the timestamp of a service to the current time, if it is below `stamp_min`.
    pub(in crate::naming) fn refresh_timestamp_below(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        stamp_min: Timestamp,
    ) {
        if let Some(service) = self
            .services
            .get_mut(service)
            .filter(|service| service.stamp < stamp_min)
        {
            service.stamp = self.clocks.list_time(now_ms);
        }
    }

    /// Returns a consumer's view of an instance.
    pub fn instance(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<InstanceView> {
        self.services.get(service)?.instance_view(endpoint)
    }

    /// Whether a service has instances, had some until recently, or was created by an operator.
    pub fn has_service(&self, service: &ServiceKey) -> bool {
        self.services.contains_key(service)
    }

    /// True for a service that has an instance.
    pub fn has_instances(&self, service: &ServiceKey) -> bool {
        let service = self.services.get(service);
        service.is_some_and(|service| service.empty_since.is_none())
    }

    /// Whether a service has a healthy instance that consumers see.
    pub fn has_provider(&self, service: &ServiceKey) -> bool {
        let mut instances = self.instances(service);
        instances.any(|(_, seen)| seen.healthy && seen.instance.enabled)
    }

    /// Returns the lowest rank among those of the given services that have a provider. Both key sets are sorted, so
    /// the search skips each run of services that the registry does not know.
    pub fn lowest_rank_with_provider(&self, ranks: &BTreeMap<ServiceKey, usize>) -> Option<usize> {
        let mut lowest = None;
        let mut next = ranks.keys().next();
        while let Some(wanted) = next {
            let Some(known) = self.services.names().range::<ServiceKey, _>(wanted..).next() else {
                break;
            };
            if let Some(&rank) = ranks.get(known)
                && lowest.is_none_or(|lowest| rank < lowest)
                && self.has_provider(known)
            {
                lowest = Some(rank);
            }
            let mut later = ranks.range::<ServiceKey, _>((Bound::Excluded(known), Bound::Unbounded));
            next = later.next().map(|(service, _)| service);
        }
        lowest
    }

    /// A counter that increases with each visible change of any service.
    pub fn change_count(&self) -> u64 {
        self.index.change_count
    }

    /// Scans the next `count` services after `after` in its namespace. Returns those that have instances, and the last
    /// scanned key as a cursor, which is `None` at the end.
    pub fn scan_non_empty_services(
        &self,
        after: &ServiceKey,
        count: usize,
    ) -> (Vec<ServiceKey>, Option<ServiceKey>) {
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
    pub fn services(&self, after: Option<&ServiceKey>) -> impl Iterator<Item = (&ServiceKey, ServiceCounts)> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let names = self.services.names().range((from, Bound::Unbounded));
        names.filter_map(|name| Some((name, self.services.get(name)?.service_counts())))
    }

    /// Returns the operator settings of a service.
    pub fn operator_settings(&self, service: &ServiceKey) -> Option<&OperatorSettings> {
        Some(&self.services.get(service)?.overlay)
    }

    /// Returns whether a service has ephemeral or persistent instances; `None` if it accepts either kind.
    ///
    /// A registration is validated only against the local state of its node. So a service can get both kinds if they
    /// are registered concurrently on two nodes, or on both sides of a network partition. In that case the replicated
    /// log takes precedence on every node, and the service is persistent. Its ephemeral instances stay visible as long
    /// as their clients keep them alive, but no new ones are accepted.
    ///
    /// [`Registry::last_known_service_kind`] also covers a service that has just lost its last instance.
    pub fn service_kind(&self, service: &ServiceKey) -> Option<InstanceKind> {
        let service = self.services.get(service)?;
        let ephemeral = match service.is_ephemeral() {
            Some(ephemeral) => ephemeral,
            None if service.is_kind_reserved => service.overlay.service.as_ref()?.ephemeral,
            None => return None,
        };
        Some(InstanceKind::from_ephemeral(ephemeral))
    }

    /// Returns whether a service in the service list is ephemeral or persistent; an empty service has the kind of its
    /// last instance, or else that of its settings. Returns `None` for any other service.
    pub fn last_known_service_kind(&self, service: &ServiceKey) -> Option<InstanceKind> {
        let known = self.services.get(service)?;
        let settings = known.overlay.service.as_ref();
        self.service_kind(service)
            .or(known.last_kind)
            .or(settings.map(|settings| InstanceKind::from_ephemeral(settings.ephemeral)))
    }
}
