//! Tracks the members, and decides which one handles the HTTP writes and the health checks of a service.

use std::collections::BTreeSet;

use super::{Discovery, DiscoveryState};
use domain::distro::{Membership, responsible_member};
use domain::model::{NamespaceId, ServiceKey};

impl DiscoveryState {
    /// The member that handles the HTTP writes of a service.
    pub(super) fn responsible_node(&self, service: &ServiceKey) -> u64 {
        let on_duty = self
            .distro
            .live_members()
            .filter(|id| !self.off_duty.contains(id));
        responsible_member(service, on_duty)
            .or_else(|| responsible_member(service, self.distro.live_members()))
            .unwrap_or(self.registry.local_origin().node)
    }
}

impl Discovery {
    /// The member that handles the HTTP writes of a service.
    pub fn responsible_node(&self, service: &ServiceKey) -> u64 {
        self.lock().responsible_node(service)
    }

    /// This node and the members that it is connected to.
    pub fn reachable_members(&self) -> BTreeSet<u64> {
        self.lock().distro.live_members().collect()
    }

    /// The member reported to operators as responsible for an HTTP client, given as `ip:port`. This exists only for
    /// Nacos API compatibility: operations are distributed by service.
    pub fn responsible_node_for_client(&self, client: &str) -> u64 {
        self.responsible_node(&ServiceKey::new(&NamespaceId::default(), "", client))
    }

    /// True if this node handles the HTTP writes of a service.
    pub fn is_responsible(&self, service: &ServiceKey) -> bool {
        self.responsible_node(service) == self.node
    }

    /// Sets the members of the cluster, as in the raft configuration.
    pub fn set_members(&self, members: Membership) {
        let mut shared = self.lock();
        shared.distro.set_members(members.clone());
        shared.members = members;
        shared.trust_wall_clock_if_needed(self.now_ms());
        drop(shared);
        self.wake();
    }

    /// Sets the members that are responsible for no service, unless only such members are connected.
    pub fn set_off_duty_members(&self, members: BTreeSet<u64>) {
        self.lock().off_duty = members;
    }

    /// Sets the members that share the health checks of persistent instances.
    pub fn set_health_checkers(&self, members: BTreeSet<u64>) {
        self.lock().health_checkers = members;
    }

    /// True if this node checks the persistent instances of a service.
    pub fn is_health_checker(&self, service: &ServiceKey) -> bool {
        responsible_member(service, self.lock().health_checkers.iter().copied()) == Some(self.node)
    }

    /// True if the instances that register on this node reach a majority of the voters.
    pub fn is_connected_to_majority(&self) -> bool {
        self.lock().distro.is_connected_to_majority()
    }
}
