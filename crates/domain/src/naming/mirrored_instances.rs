//! Instances mirrored from a remote registry, and the view of a service that the registry sync worker needs
//! (`crate::follow`).

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::model::{Endpoint, ServiceKey};

use super::instance::Instance;
use super::operator_settings::InstanceOverride;
use super::registry::Registry;
use super::service::StoredInstance;
use super::timestamp::Timestamp;

/// The local instances of a service as registered, grouped by source.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LocalInstances {
    /// Ephemeral instances registered by clients.
    pub clients: BTreeMap<Endpoint, StoredInstance>,
    /// Instances mirrored from the remote registry.
    pub copies: BTreeMap<Endpoint, StoredInstance>,
    /// Persistent instances.
    pub persistent: BTreeMap<Endpoint, StoredInstance>,
    /// Operator overrides.
    pub overrides: BTreeMap<Endpoint, InstanceOverride>,
}

impl LocalInstances {
    /// Returns an instance with the operator overrides for its endpoint applied.
    pub fn with_overrides(&self, endpoint: &Endpoint, registered: &Arc<Instance>) -> Arc<Instance> {
        match self.overrides.get(endpoint) {
            Some(set) => set.apply_to_instance(registered),
            None => Arc::clone(registered),
        }
    }
}

/// Combines a client's instance with the instance synced from the remote registry at the same endpoint. An instance
/// that is offline in the remote registry stays offline when its application migrates to this cluster.
pub(crate) fn merge_with_mirrored_instance(
    registered: &Arc<Instance>,
    copy: Option<&StoredInstance>,
) -> Arc<Instance> {
    match copy.map(|copy| &copy.instance).filter(|copy| copy.is_offline()) {
        None => Arc::clone(registered),
        Some(copy) => Arc::new(Instance {
            weight: if copy.weight > 0.0 { registered.weight } else { 0.0 },
            enabled: registered.enabled && copy.enabled,
            metadata: registered.metadata.clone(),
            id: registered.id.clone(),
        }),
    }
}

impl Registry {
    /// Sets an instance synced from the remote registry; `None` removes it. If a client has registered the instance
    /// locally, consumers see the client's data, as adjusted by `merge_with_mirrored_instance`.
    pub fn set_mirrored_instance(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        copy: Option<StoredInstance>,
    ) {
        if copy.is_some() || self.services.contains_key(service) {
            self.update_instance_entry(now_ms, service, endpoint, Timestamp::default(), |entry| {
                entry.copy = copy.map(Box::new);
            });
        }
    }

    /// Returns the instances of a service, grouped by source.
    pub fn local_instances(&self, service: &ServiceKey) -> LocalInstances {
        let mut sides = LocalInstances::default();
        let Some(service) = self.services.get(service) else {
            return sides;
        };
        for (endpoint, entry) in &service.entries {
            if let Some(copy) = &entry.copy {
                sides.copies.insert(endpoint.clone(), (**copy).clone());
            }
            if let Some((instance, healthy)) = entry.registered_state() {
                let instance = Arc::clone(instance);
                sides
                    .clients
                    .insert(endpoint.clone(), StoredInstance { instance, healthy });
            } else if let Some(persistent) = &entry.persistent {
                sides
                    .persistent
                    .insert(endpoint.clone(), StoredInstance::clone(persistent));
            }
        }
        sides.overrides.clone_from(&service.overlay.instances);
        sides
    }

    /// The current persistent instance at one endpoint, with its overrides applied.
    pub fn effective_persistent_instance(
        &self,
        service: &ServiceKey,
        endpoint: &Endpoint,
    ) -> Option<Arc<Instance>> {
        let service = self.services.get(service)?;
        let stored = service.entries.get(endpoint)?.persistent.as_ref()?;
        Some(match service.overlay.instances.get(endpoint) {
            Some(set) => set.apply_to_instance(&stored.instance),
            None => Arc::clone(&stored.instance),
        })
    }

    /// Whether an operator has overridden any value of the instance at an endpoint.
    pub fn has_override(&self, service: &ServiceKey, endpoint: &Endpoint) -> bool {
        self.services
            .get(service)
            .is_some_and(|service| service.overlay.instances.contains_key(endpoint))
    }

    /// Whether an instance has an override that a sync has copied, rather than one that an operator has set here.
    pub fn has_inherited_override(&self, service: &ServiceKey, endpoint: &Endpoint) -> bool {
        let overrides = self
            .services
            .get(service)
            .map(|service| &service.overlay.instances);
        overrides
            .and_then(|overrides| overrides.get(endpoint))
            .is_some_and(|set| set.is_inherited)
    }

    /// The values that an application has registered for a persistent instance, if an inherited override hides them.
    pub fn hidden_registration(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<Arc<Instance>> {
        if !self.has_inherited_override(service, endpoint) {
            return None;
        }
        let registered = &self
            .services
            .get(service)?
            .entries
            .get(endpoint)?
            .persistent
            .as_ref()?
            .instance;
        let effective = self.effective_persistent_instance(service, endpoint)?;
        (*registered != effective).then(|| Arc::clone(registered))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::NamespaceId;
    use crate::naming::{Filter, InstanceKind, Origin, Owner, RegistryEvent, TimestampClock};

    #[test]
    fn replacing_synced_instance_with_registration_emits_event() {
        let mut registry = Registry::new(Origin { node: 1, boot: 1 }, TimestampClock::new(1_000, 0));
        let service = ServiceKey::new(&NamespaceId::default(), "g", "s");
        let endpoint = Endpoint::new("10.0.0.1", 80, "");
        let copy = StoredInstance {
            instance: Arc::default(),
            healthy: true,
        };
        registry.set_mirrored_instance(1, &service, &endpoint, Some(copy));
        drop(registry.take_events());
        let same = Instance::default();
        let output = registry.register(2, &Owner::Heartbeats, &service, &endpoint, same, true);
        assert_eq!(output, Ok(()));
        assert_eq!(registry.take_events(), [RegistryEvent::Replaced(service.clone())]);
        registry.deregister(3, &service, &endpoint);
        assert_eq!(registry.take_events(), [RegistryEvent::Replaced(service)]);
    }

    #[test]
    fn client_registration_always_hides_synced_instance() {
        let me = Origin { node: 1, boot: 1 };
        let mut registry = Registry::new(me, TimestampClock::new(1_000, 0));
        let service = ServiceKey::new(&NamespaceId::default(), "g", "s");
        let endpoint = Endpoint::new("10.0.0.1", 80, "");
        let weighing = |weight| Instance {
            weight,
            ..Instance::default()
        };
        let copy = |weight| StoredInstance {
            instance: Arc::new(weighing(weight)),
            healthy: true,
        };
        let seen = |registry: &Registry| {
            let view = registry.view(&service, &Filter::default()).unwrap_or_default();
            let hosts = view.hosts.into_iter();
            hosts
                .map(|(_, seen)| (seen.instance.weight, seen.ephemeral))
                .collect::<Vec<_>>()
        };
        registry.set_mirrored_instance(1, &service, &endpoint, Some(copy(2.0)));
        assert_eq!(seen(&registry), [(2.0, true)]);
        assert_eq!(registry.service_kind(&service), Some(InstanceKind::Ephemeral));
        let output = registry.register(2, &Owner::Heartbeats, &service, &endpoint, weighing(3.0), true);
        assert_eq!(output, Ok(()));
        registry.set_mirrored_instance(3, &service, &endpoint, Some(copy(4.0)));
        assert_eq!(seen(&registry), [(3.0, true)], "the copy is newer and loses");
        registry.set_mirrored_instance(3, &service, &endpoint, Some(copy(0.0)));
        assert_eq!(seen(&registry), [(0.0, true)], "unless it gets no traffic there");
        registry.set_mirrored_instance(3, &service, &endpoint, Some(copy(4.0)));
        let sides = registry.local_instances(&service);
        assert_eq!((sides.clients.len(), sides.copies.len()), (1, 1));
        registry.deregister(4, &service, &endpoint);
        assert_eq!(seen(&registry), [(4.0, true)], "it is still registered there");
        registry.set_mirrored_instance(5, &service, &endpoint, None);
        assert_eq!(seen(&registry), []);
    }
}
