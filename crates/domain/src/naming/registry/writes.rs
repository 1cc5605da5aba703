//! Changes of instance records, and the events and timestamps that result from them.

use crate::model::{Endpoint, ServiceKey};

use super::super::inheritance::Inheritance;
use super::super::injected_bugs::{RegistryBug, is_bug_enabled};
use super::super::operator_settings::OperatorSettings;
use super::super::record::{Owner, Record};
use super::super::service::{InstanceEntry, Service};
use super::super::timestamp::{RegistryClocks, Timestamp};
use super::service_index::ServiceIndex;
use super::{InstanceKind, InstanceKindMismatch, Registry, RegistryEvent};

impl Registry {
    pub(crate) fn instance_entry(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<&InstanceEntry> {
        self.services.get(service)?.entries.get(endpoint)
    }

    /// Gives access to an entry for changes that consumers do not see.
    pub(in crate::naming) fn instance_entry_mut(
        &mut self,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Option<&mut InstanceEntry> {
        self.services.get_mut(service)?.entries.get_mut(endpoint)
    }

    pub(in crate::naming) fn local_record(
        &self,
        service: &ServiceKey,
        endpoint: &Endpoint,
        owner: &Owner,
    ) -> Option<&Record> {
        self.instance_entry(service, endpoint)?
            .record(self.local_origin, owner)
    }

    /// Checks that a service accepts ephemeral instances. A persistent service accepts only updates to its existing
    /// ephemeral instances, which it can have if both kinds were registered concurrently on two nodes
    /// ([`Registry::service_kind`]).
    pub(super) fn check_accepts_ephemeral<'a>(
        &self,
        service: &ServiceKey,
        mut endpoints: impl Iterator<Item = &'a Endpoint>,
    ) -> Result<(), InstanceKindMismatch> {
        let is_there = |endpoint: &Endpoint| {
            let seen = self.instance(service, endpoint);
            seen.is_some_and(|seen| seen.ephemeral)
        };
        match self.service_kind(service) {
            Some(InstanceKind::Persistent) if !endpoints.all(is_there) => Err(InstanceKindMismatch {
                service: service.clone(),
                holds: InstanceKind::Persistent,
            }),
            _ => Ok(()),
        }
    }

    /// Records client activity without changing anything else.
    pub(super) fn record_client_activity(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        owner: &Owner,
    ) {
        let me = self.local_origin;
        let entry = self.instance_entry_mut(service, endpoint);
        if let Some(record) = entry.and_then(|entry| entry.record_mut(me, owner)) {
            record.last_activity_ms = now_ms;
        }
    }

    /// Allocates a timestamp above those of all known records of an instance.
    pub(in crate::naming) fn superseding_timestamp(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Timestamp {
        let highest = self
            .instance_entry(service, endpoint)
            .map(InstanceEntry::highest_timestamp)
            .unwrap_or_default();
        self.clocks.records.next_timestamp(now_ms, highest)
    }

    /// Modifies the registry entry of an instance and emits events if the change is visible to consumers. The service's
    /// new timestamp is then at least `stamp`.
    pub(in crate::naming) fn update_instance_entry(
        &mut self,
        now_ms: u64,
        key: &ServiceKey,
        endpoint: &Endpoint,
        stamp: Timestamp,
        edit: impl FnOnce(&mut InstanceEntry),
    ) {
        let started = self.clocks.list_time(now_ms);
        let new = || Service::new(key.clone(), now_ms, started);
        let service = self.services.get_or_insert(key, new);
        let mut shown = ViewUpdater {
            index: &mut self.index,
            events: &mut self.events,
            clocks: &mut self.clocks,
            inheritance: &mut self.inheritance,
            restamped: (!self.is_single_node).then_some(&mut self.restamped),
        };
        shown.update_instance_entry(now_ms, service, endpoint, stamp, edit);
    }

    /// Raises the timestamp of a service after a visible change and emits the event.
    pub(in crate::naming) fn notify_changed(&mut self, now_ms: u64, key: &ServiceKey, at_least: Timestamp) {
        if let Some(service) = self.services.get_mut(key) {
            self.index.on_service_changed(key);
            let restamped = (!self.is_single_node).then_some(&mut self.restamped);
            self.events.push(bump_timestamp(
                &mut self.clocks,
                now_ms,
                service,
                at_least,
                restamped,
            ));
        }
    }

    pub(in crate::naming) fn service_mut(&mut self, now_ms: u64, key: &ServiceKey) -> &mut Service {
        let stamp = self.clocks.list_time(now_ms);
        let new = || Service::new(key.clone(), now_ms, stamp);
        self.services.get_or_insert(key, new)
    }

    /// Removes the services of a bucket that have been empty since `before_ms` or longer and have no settings.
    pub(in crate::naming) fn remove_empty_services(&mut self, bucket: usize, before_ms: u64) {
        let listed = &mut self.index;
        let inheritance = &mut self.inheritance;
        self.services.retain_in_bucket(bucket, |service| {
            let idle = service.empty_since.is_some_and(|since| since <= before_ms);
            service.is_kind_reserved &= !idle;
            if idle && service.last_kind.take().is_some() {
                listed.set_listed(&service.key, service.is_listed());
            }
            let is_kept =
                !idle || !service.entries.is_empty() || service.overlay != OperatorSettings::default();
            if !is_kept {
                inheritance.on_service_removed(service);
            }
            is_kept
        });
    }
}

/// The parts of the registry that are updated on a visible change. They are borrowed separately from the services, so
/// that a service is looked up only once.
pub(in crate::naming) struct ViewUpdater<'a> {
    pub(in crate::naming) index: &'a mut ServiceIndex,
    pub(in crate::naming) events: &'a mut Vec<RegistryEvent>,
    pub(in crate::naming) clocks: &'a mut RegistryClocks,
    pub(in crate::naming) inheritance: &'a mut Inheritance,
    /// Services whose new timestamps must be sent to peers; `None` if there are no peers.
    pub(in crate::naming) restamped: Option<&'a mut Vec<ServiceKey>>,
}

impl ViewUpdater<'_> {
    /// Modifies the registry entry of an instance and emits events if the change is visible to consumers; see
    /// [`Registry::update_instance_entry`].
    pub(in crate::naming) fn update_instance_entry(
        &mut self,
        now_ms: u64,
        service: &mut Service,
        endpoint: &Endpoint,
        stamp: Timestamp,
        edit: impl FnOnce(&mut InstanceEntry),
    ) {
        let was_empty = service.empty_since.is_some();
        let was_available = service.online > 0;
        let instances = service.live;
        let all_bytes = &mut self.index.entry_bytes;
        let edited = service.update_instance_entry(endpoint, now_ms, |entry| {
            *all_bytes -= entry.memory_bytes();
            edit(entry);
            *all_bytes += entry.memory_bytes();
        });
        self.index.instances = self.index.instances + service.live - instances;
        let is_empty = service.empty_since.is_some();
        match (was_empty, is_empty) {
            (true, false) => self.events.push(RegistryEvent::Appeared(service.key.clone())),
            (false, true) => self.events.push(RegistryEvent::Vanished(service.key.clone())),
            _ => {}
        }
        if was_empty != is_empty {
            self.index.set_listed(&service.key, service.is_listed());
            self.inheritance
                .on_existence_change(self.clocks, now_ms, &service.key, stamp);
        }
        if edited.is_changed {
            self.index.on_service_changed(&service.key);
            let restamped = self.restamped.as_deref_mut();
            self.events
                .push(bump_timestamp(self.clocks, now_ms, service, stamp, restamped));
        } else if edited.is_replaced {
            self.events.push(RegistryEvent::Replaced(service.key.clone()));
        }
        match (was_available, service.online > 0) {
            (false, true) => self.events.push(RegistryEvent::Available {
                service: service.key.clone(),
                saved_at: None,
            }),
            (true, false) if service.live < instances => self.events.push(RegistryEvent::Unavailable {
                service: service.key.clone(),
                saved_at: None,
                is_deregistered: edited.is_deregistered,
                last: endpoint.clone(),
            }),
            _ => {}
        }
    }
}

/// Gives a service a new timestamp after a visible change, and returns the event.
fn bump_timestamp(
    clocks: &mut RegistryClocks,
    now_ms: u64,
    service: &mut Service,
    at_least: Timestamp,
    restamped: Option<&mut Vec<ServiceKey>>,
) -> RegistryEvent {
    clocks.observe_list_timestamp(now_ms, at_least);
    service.stamp = if is_bug_enabled(RegistryBug::TimestampsCanDecrease) {
        clocks.list_time(now_ms)
    } else {
        // The timestamp must also exceed `at_least`, because another node may serve different content under
        // that timestamp.
        clocks.next_list_timestamp(now_ms, service.stamp.max(at_least))
    };
    service.content_timestamp = service.stamp;
    if let Some(restamped) = restamped
        && !std::mem::replace(&mut service.is_restamped, true)
    {
        restamped.push(service.key.clone());
    }
    RegistryEvent::Changed {
        service: service.key.clone(),
        stamp: service.stamp,
    }
}
