//! Health details of an instance as known to this node. They are shown only to operators.

use std::num::NonZeroU64;

use crate::model::{Endpoint, ServiceKey};

use super::local_record_keys::RecordId;
use super::record::{Owner, Record};
use super::registry::Registry;
use super::service::{InstanceEntry, InstanceView};

/// Health details of an instance as known to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HealthDetails {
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
    pub fn health_details(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<HealthDetails> {
        let seen = self.instance(service, endpoint)?;
        let entry = self.instance_entry(service, endpoint)?;
        let is_beaten =
            |record: &&Record| record.origin == self.local_origin && record.owner == Owner::Heartbeats;
        let beaten = entry
            .winning_record()
            .filter(|_| seen.ephemeral)
            .filter(is_beaten);
        Some(HealthDetails {
            healthy: seen.healthy,
            since_ms: entry.health_since_ms.map(NonZeroU64::get),
            beat_ms: beaten.map(|record| record.last_activity_ms),
        })
    }

    pub(super) fn clear_health_change_time(&mut self, service: &ServiceKey, endpoint: &Endpoint) {
        if let Some(entry) = self.instance_entry_mut(service, endpoint) {
            entry.health_since_ms = None;
        }
    }
}

impl InstanceEntry {
    /// Records the time if an update changed the health of the instance.
    pub(super) fn record_health_change(
        &mut self,
        now_ms: u64,
        before: Option<&InstanceView>,
        after: Option<&InstanceView>,
    ) {
        match (before, after) {
            (Some(before), Some(after)) if before.healthy == after.healthy => {}
            (None, Some(_)) if self.is_from_peer() => self.health_since_ms = None,
            _ => self.health_since_ms = NonZeroU64::new(now_ms),
        }
    }

    /// Whether the instance was replicated from another node, in which case it may have been registered long ago.
    fn is_from_peer(&self) -> bool {
        match self.winning_record() {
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
        HEARTBEAT_TIMEOUT_MS, HeartbeatResult, Instance, Origin, ReplicatedNamingValue, Revision,
        StoredInstance, TimestampClock,
    };

    fn registry(node: u64) -> Registry {
        Registry::new(Origin { node, boot: 1 }, TimestampClock::new(1_000, 0))
    }

    fn service() -> ServiceKey {
        ServiceKey::new(&NamespaceId::default(), "g", "s")
    }

    fn endpoint() -> Endpoint {
        Endpoint::new("10.0.0.1", 80, "")
    }

    fn instance_health_details(registry: &Registry) -> HealthDetails {
        let facts = registry.health_details(&service(), &endpoint());
        facts.expect("an instance")
    }

    #[test]
    fn only_receiving_node_knows_last_heartbeat() {
        let mut here = registry(1);
        let mut there = registry(2);
        let taken = here.register(
            10,
            &Owner::Heartbeats,
            &service(),
            &endpoint(),
            Instance::default(),
            true,
        );
        assert_eq!(taken, Ok(()));
        let mut replicate = |here: &Registry, now_ms: u64| {
            let batch = here.change_batch(Revision::default(), 9).expect("all changes");
            there.apply_batch(now_ms, batch).expect("they follow");
            instance_health_details(&there)
        };
        assert_eq!(replicate(&here, 12).since_ms, None, "it may be older");
        let beat = here.heartbeat(5_010, &service(), &endpoint(), None);
        assert!(matches!(beat, HeartbeatResult::Accepted { .. }));
        let beaten = HealthDetails {
            healthy: true,
            since_ms: Some(10),
            beat_ms: Some(5_010),
        };
        assert_eq!(instance_health_details(&here), beaten);
        let late_ms = 5_010 + HEARTBEAT_TIMEOUT_MS;
        here.tick(late_ms);
        let failing = HealthDetails {
            healthy: false,
            since_ms: Some(late_ms),
            beat_ms: Some(5_010),
        };
        assert_eq!(instance_health_details(&here), failing);
        let copied = HealthDetails {
            since_ms: Some(late_ms + 3),
            beat_ms: None,
            ..failing
        };
        assert_eq!(replicate(&here, late_ms + 3), copied);
    }

    #[test]
    fn instance_loaded_from_state_has_no_health_history() {
        let instance = |healthy| ReplicatedNamingValue::Instance {
            service: service(),
            endpoint: endpoint(),
            value: Some(StoredInstance {
                instance: Arc::default(),
                healthy,
            }),
        };
        let mut registry = registry(1);
        registry.replace_replicated_values(5, [instance(true)]);
        assert_eq!(instance_health_details(&registry).since_ms, None);
        registry.apply_replicated_value(7, &instance(false));
        registry.apply_replicated_value(8, &instance(false));
        assert_eq!(instance_health_details(&registry).since_ms, Some(7));
        registry.replace_replicated_values(9, [instance(false)]);
        assert_eq!(
            instance_health_details(&registry).since_ms,
            Some(7),
            "nothing has changed"
        );
        registry.replace_replicated_values(10, [instance(true)]);
        assert_eq!(
            instance_health_details(&registry).since_ms,
            None,
            "it has changed at some time"
        );
        assert_eq!(instance_health_details(&registry).beat_ms, None);
    }
}
