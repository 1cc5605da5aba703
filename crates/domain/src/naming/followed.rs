//! Copies of instances that are registered in another registry, and what the follower needs to know of services
//! (`crate::follow`).

use std::collections::BTreeMap;

use crate::model::{Endpoint, ServiceKey};

use super::record::Record;
use super::registry::Registry;
use super::service::Persistent;
use super::stamp::Stamp;

/// The instances of a service, by who has registered them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Sides {
    /// Ephemeral instances of clients, as readers see them.
    pub clients: BTreeMap<Endpoint, Persistent>,
    /// Copies, as they are stored.
    pub copies: BTreeMap<Endpoint, Persistent>,
    /// Copies that an operator has changed, as readers see them.
    pub changed: BTreeMap<Endpoint, Persistent>,
    /// Persistent instances, as readers see them.
    pub persistent: BTreeMap<Endpoint, Persistent>,
}

impl Registry {
    /// Sets the copy of an instance; `None` removes it. Clients that have registered the instance here are not affected,
    /// and readers see their data.
    pub fn set_copy(
        &mut self,
        now_ms: u64,
        service: &ServiceKey,
        endpoint: &Endpoint,
        copy: Option<Persistent>,
    ) {
        if copy.is_some() || self.services.contains_key(service) {
            self.edit(now_ms, service, endpoint, Stamp::default(), |entry| {
                entry.copy = copy.map(Box::new);
            });
        }
    }

    /// The instances of a service, by who has registered them.
    pub fn sides(&self, service: &ServiceKey) -> Sides {
        let mut sides = Sides::default();
        let Some(service) = self.services.get(service) else {
            return sides;
        };
        for (endpoint, entry) in &service.entries {
            let seen = service.seen(endpoint).map(|seen| Persistent {
                instance: seen.instance,
                healthy: seen.healthy,
            });
            let Some(seen) = seen else { continue };
            let is_registered = entry.winner().is_some_and(Record::is_live);
            if let Some(copy) = &entry.copy {
                sides.copies.insert(endpoint.clone(), (**copy).clone());
            }
            if is_registered {
                sides.clients.insert(endpoint.clone(), seen);
            } else if entry.persistent.is_some() {
                sides.persistent.insert(endpoint.clone(), seen);
            } else if service.overlay.instances.contains_key(endpoint) {
                sides.changed.insert(endpoint.clone(), seen);
            }
        }
        sides
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::model::NamespaceId;
    use crate::naming::{Filter, Instance, Kind, Origin, Owner, RegistryEvent, StampClock};

    #[test]
    fn an_application_that_takes_the_place_of_its_copy_is_told() {
        let mut registry = Registry::new(Origin { node: 1, boot: 1 }, StampClock::new(1_000, 0));
        let service = ServiceKey::new(&NamespaceId::default(), "g", "s");
        let endpoint = Endpoint::new("10.0.0.1", 80, "");
        let copy = Persistent {
            instance: Arc::default(),
            healthy: true,
        };
        registry.set_copy(1, &service, &endpoint, Some(copy));
        drop(registry.take_events());
        let same = Instance::default();
        let said = registry.register(2, &Owner::Beats, &service, &endpoint, same, true);
        assert_eq!(said, Ok(()));
        assert_eq!(registry.take_events(), [RegistryEvent::Replaced(service.clone())]);
        registry.deregister(3, &service, &endpoint);
        assert_eq!(registry.take_events(), [RegistryEvent::Replaced(service)]);
    }

    #[test]
    fn a_copy_is_hidden_by_every_registration_of_a_client() {
        let me = Origin { node: 1, boot: 1 };
        let mut registry = Registry::new(me, StampClock::new(1_000, 0));
        let service = ServiceKey::new(&NamespaceId::default(), "g", "s");
        let endpoint = Endpoint::new("10.0.0.1", 80, "");
        let weighing = |weight| Instance {
            weight,
            ..Instance::default()
        };
        let copy = |weight| Persistent {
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
        registry.set_copy(1, &service, &endpoint, Some(copy(2.0)));
        assert_eq!(seen(&registry), [(2.0, true)]);
        assert_eq!(registry.kind(&service), Some(Kind::Ephemeral));
        let said = registry.register(2, &Owner::Beats, &service, &endpoint, weighing(3.0), true);
        assert_eq!(said, Ok(()));
        registry.set_copy(3, &service, &endpoint, Some(copy(4.0)));
        assert_eq!(seen(&registry), [(3.0, true)], "the copy is newer and loses");
        let sides = registry.sides(&service);
        assert_eq!((sides.clients.len(), sides.copies.len()), (1, 1));
        registry.deregister(4, &service, &endpoint);
        assert_eq!(seen(&registry), [(4.0, true)], "it is still registered there");
        registry.set_copy(5, &service, &endpoint, None);
        assert_eq!(seen(&registry), []);
    }
}
