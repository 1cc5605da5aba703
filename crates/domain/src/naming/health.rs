//! Health details of an instance as known to this node. They are shown only to operators.

use std::num::NonZeroU64;

use crate::model::{Endpoint, ServiceKey};

use super::own_keys::RecordId;
use super::record::{Owner, Record};
use super::registry::Registry;
use super::service::{Entry, InstanceView};

/// Health details of an instance as known to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HealthFacts {
    /// True if the instance may get traffic.
    pub healthy: bool,
    /// Monotonic time of the last health change, in milliseconds. `None` if this node learned of the instance after
    /// that change.
    pub since_ms: Option<u64>,
    /// Monotonic time of the last heartbeat, in milliseconds. `None` for an instance without heartbeats, and on every
    /// node except the one that receives them.
    pub beat_ms: Option<u64>,
}

impl Registry {
    /// Returns the health details of an instance; `None` if it does not exist.
    pub fn health_facts(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<HealthFacts> {
        let seen = self.instance(service, endpoint)?;
        let entry = self.entry(service, endpoint)?;
        let is_beaten = |record: &&Record| record.origin == self.me && record.owner == Owner::Beats;
        let beaten = entry.winner().filter(|_| seen.ephemeral).filter(is_beaten);
        Some(HealthFacts {
            healthy: seen.healthy,
            since_ms: entry.health_since_ms.map(NonZeroU64::get),
            beat_ms: beaten.map(|record| record.heard_ms),
        })
    }

    pub(super) fn forget_health_since(&mut self, service: &ServiceKey, endpoint: &Endpoint) {
        let service = self.services.get_mut(service);
        if let Some(entry) = service.and_then(|service| service.entries.get_mut(endpoint)) {
            entry.health_since_ms = None;
        }
    }
}

impl Entry {
    /// Records the time if an update changed the health of the instance.
    pub(super) fn note_health(
        &mut self,
        now_ms: u64,
        before: Option<&InstanceView>,
        after: Option<&InstanceView>,
    ) {
        match (before, after) {
            (Some(before), Some(after)) if before.healthy == after.healthy => {}
            (None, Some(_)) if self.is_copied() => self.health_since_ms = None,
            _ => self.health_since_ms = NonZeroU64::new(now_ms),
        }
    }

    /// Whether the instance was replicated from another node, in which case it may have been registered long ago.
    fn is_copied(&self) -> bool {
        match self.winner() {
            Some(winner) => winner.id == RecordId::NONE,
            None => self.persistent.is_none() && self.copy.is_some(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::model::NamespaceId;
    use crate::naming::{
        BEAT_TIMEOUT_MS, Beat, Instance, Origin, Persistent, Replicated, Revision, StampClock,
    };

    fn registry(node: u64) -> Registry {
        Registry::new(Origin { node, boot: 1 }, StampClock::new(1_000, 0))
    }

    fn service() -> ServiceKey {
        ServiceKey::new(&NamespaceId::default(), "g", "s")
    }

    fn endpoint() -> Endpoint {
        Endpoint::new("10.0.0.1", 80, "")
    }

    fn facts(registry: &Registry) -> HealthFacts {
        let facts = registry.health_facts(&service(), &endpoint());
        facts.expect("an instance")
    }

    #[test]
    fn the_node_that_gets_the_beats_knows_the_last_one_and_others_what_they_saw() {
        let (mut here, mut there) = (registry(1), registry(2));
        let taken = here.register(
            10,
            &Owner::Beats,
            &service(),
            &endpoint(),
            Instance::default(),
            true,
        );
        assert_eq!(taken, Ok(()));
        let mut replicate = |here: &Registry, now_ms: u64| {
            let batch = here.batch(Revision::default(), 9).expect("all changes");
            there.apply(now_ms, batch).expect("they follow");
            facts(&there)
        };
        assert_eq!(replicate(&here, 12).since_ms, None, "it may be older");
        let beat = here.beat(5_010, &service(), &endpoint(), None);
        assert!(matches!(beat, Beat::Taken { .. }));
        let beaten = HealthFacts {
            healthy: true,
            since_ms: Some(10),
            beat_ms: Some(5_010),
        };
        assert_eq!(facts(&here), beaten);
        let late_ms = 5_010 + BEAT_TIMEOUT_MS;
        here.tick(late_ms);
        let failing = HealthFacts {
            healthy: false,
            since_ms: Some(late_ms),
            beat_ms: Some(5_010),
        };
        assert_eq!(facts(&here), failing);
        let copied = HealthFacts {
            since_ms: Some(late_ms + 3),
            beat_ms: None,
            ..failing
        };
        assert_eq!(replicate(&here, late_ms + 3), copied);
    }

    #[test]
    fn what_was_read_from_the_state_has_an_unknown_past() {
        let instance = |healthy| Replicated::Instance {
            service: service(),
            endpoint: endpoint(),
            set: Some(Persistent {
                instance: Arc::default(),
                healthy,
            }),
        };
        let mut registry = registry(1);
        registry.feed_all(5, [instance(true)]);
        assert_eq!(facts(&registry).since_ms, None);
        registry.feed(7, &instance(false));
        registry.feed(8, &instance(false));
        assert_eq!(facts(&registry).since_ms, Some(7));
        registry.feed_all(9, [instance(false)]);
        assert_eq!(facts(&registry).since_ms, Some(7), "nothing has changed");
        registry.feed_all(10, [instance(true)]);
        assert_eq!(facts(&registry).since_ms, None, "it has changed at some time");
        assert_eq!(facts(&registry).beat_ms, None);
    }
}
