//! The inputs of the checks that all members belong to one cluster, and that no new one replaces it.

use std::collections::BTreeSet;
use std::sync::Weak;

use tokio::sync::watch;

use super::{AttachedRaftCore, PeerHandler};
use engine::cluster::{ExpectedPeer, Identity, NodeDescription};
use settings::Exposure;

/// A cluster has at most 64 members.
const ADDRESSES_MAX: usize = 64;

impl PeerHandler {
    /// Describes this node to its members. `None` before the Raft core is attached.
    pub(crate) fn describe(&self) -> Option<NodeDescription> {
        self.running.get().map(|running| self.describe_running(running))
    }

    pub(super) fn describe_running(&self, running: &AttachedRaftCore) -> NodeDescription {
        let services = self.services.get().and_then(Weak::upgrade);
        let readiness = services.as_ref().map(|services| &services.cluster.readiness);
        let has_caught_up = readiness.is_some_and(|readiness| readiness.has_caught_up());
        NodeDescription {
            is_local: running.access.exposure == Exposure::Local,
            is_switched_on: has_caught_up
                .then(|| running.reader.access_directory().requires_authentication()),
            has_been_ready: readiness.is_some_and(|readiness| readiness.has_been_ready()),
            has_yielded: readiness.is_some_and(|readiness| readiness.split.has_yielded()),
            config_count: Some(running.reader.config_count() as u64),
            // The check must also work while the tables are unreadable. Messages then show the time as unknown.
            last_change_ms: running.reader.newest_audit_time_ms().unwrap_or_default(),
            identity: (*self.local.get()).clone(),
            configuration: running.handle.status().raft.configuration.clone(),
        }
    }

    /// Remembers a node of the cluster from which this one was restored or recovered, or of another of its successors.
    pub(crate) fn record_if_former_member(&self, node: &Identity) {
        let own = self.local.get();
        let is_related = [node.cluster_id, node.former_cluster_id].contains(&own.former_cluster_id);
        if is_related {
            self.record_if_foreign(node);
        }
    }

    /// On a restored or recovered node, remembers a member of any other cluster. The backup can be several restores old.
    pub(super) fn record_if_foreign(&self, node: &Identity) {
        let own = self.local.get();
        if own.former_cluster_id.is_some() && node.cluster_id != own.cluster_id {
            self.record_former_member(node.address.clone());
        }
    }

    /// Remembers a calling member of another cluster, if this node is the only member of a cluster that was neither
    /// restored nor recovered. A call for another node ID has only reached a reused address.
    pub(super) fn record_if_called_alone(&self, member: &Identity, target: &ExpectedPeer) {
        let own = self.local.get();
        if target.node_id != Some(own.node_id) {
            return;
        }
        let is_alone = self
            .running
            .get()
            .is_some_and(|running| running.handle.status().is_only_member());
        let is_foreign = member.cluster_id != own.cluster_id;
        if is_alone && is_foreign && own.former_cluster_id.is_none() && self.foreign_caller.borrow().is_none()
        {
            self.foreign_caller.send_replace(Some(member.clone()));
        }
    }

    /// Reports the member that [`PeerHandler::record_if_called_alone`] has remembered.
    pub(crate) fn watch_foreign_caller(&self) -> watch::Receiver<Option<Identity>> {
        self.foreign_caller.subscribe()
    }

    /// Remembers an address at which the former cluster may still run.
    pub(crate) fn record_former_member(&self, address: String) {
        let mut addresses = self.former_members.lock();
        if addresses.len() < ADDRESSES_MAX {
            addresses.insert(address);
        }
    }

    /// The addresses that [`PeerHandler::record_former_member`] has remembered.
    pub(crate) fn former_members(&self) -> BTreeSet<String> {
        self.former_members.lock().clone()
    }

    /// Remembers a caller that has lost its data and has backups.
    pub(super) fn record_if_joiner_has_backups(&self, caller: &Identity) {
        let mut addresses = self.joiners_with_backups.lock();
        if caller.has_backups && addresses.len() < ADDRESSES_MAX {
            addresses.insert(caller.address.clone());
        }
    }

    /// The addresses of the rejected callers that have backups.
    pub(crate) fn joiners_with_backups(&self) -> Vec<String> {
        self.joiners_with_backups.lock().iter().cloned().collect()
    }
}
