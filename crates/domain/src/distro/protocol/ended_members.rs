//! Tells a member whose process has ended from one that is only silent.
//!
//! A silent member may still serve clients, and one that has ended does not. Two facts show the end, and the caller checks
//! the second: the member has closed its stream while it was responsive, and its address refuses connections. Either can
//! have another cause. A member closes its stream if it no longer hears this node, and a firewall can refuse connections.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use crate::model::Subnet;
use crate::naming::injected_bugs::{RegistryBug, is_bug_enabled};
use crate::naming::{ClosedConnection, Origin, Registry};

use super::Distro;

/// The last run of a member to which this node has lost its stream.
#[derive(Clone, Copy, Debug)]
pub(super) struct LostStream {
    pub(super) origin: Origin,
    /// Monotonic time at which the run may have ended, in milliseconds; `None` if it has only fallen silent.
    pub(super) closed_ms: Option<u64>,
}

/// The responses of the other members about the clients of some closed connections.
#[derive(Debug, Default)]
pub struct ExitEvidence {
    /// The members that have responded.
    pub responded: BTreeSet<u64>,
    /// The closed connections for which one of them has found a newer one.
    pub reconnected: HashSet<String>,
    /// Those of [`Distro::possibly_ended_members`] that refuse connections.
    pub ended: BTreeSet<u64>,
}

impl Distro {
    /// The members whose processes have ended, provided that they refuse connections.
    pub fn possibly_ended_members(&self) -> BTreeSet<u64> {
        let reachable = self.reachable_origins();
        let is_reachable = |member: &u64| reachable.iter().any(|origin| origin.node == *member);
        let has_closed = |member: &u64| match self.lost_streams.get(member) {
            Some(lost) => lost.closed_ms.is_some(),
            // The member was gone before this node started. With a majority, other nodes confirm that.
            None => self.is_connected_to_majority(),
        };
        self.other_members()
            .filter(|member| !is_reachable(member) && has_closed(member))
            .filter(|_| !is_bug_enabled(RegistryBug::EndedMemberIsSilent))
            .collect()
    }

    /// Whether a member may be running, although this node is not connected to it.
    pub fn has_silent_member(&self) -> bool {
        let mut accounted = self.possibly_ended_members();
        accounted.extend(self.live_members());
        self.other_members().any(|member| !accounted.contains(&member))
    }

    /// Returns those closed connections whose clients have exited.
    ///
    /// A client behind one of the `proxies` can return from another address, so it gets no benefit from the end of a
    /// member: its instances stay until all members respond.
    pub fn find_exited(
        &self,
        now_ms: u64,
        registry: &mut Registry,
        closed: &[ClosedConnection],
        mut evidence: ExitEvidence,
        proxies: &[Subnet],
    ) -> Vec<Arc<str>> {
        evidence
            .reconnected
            .extend(registry.find_reconnected(now_ms, closed));
        registry.on_clients_reconnected(&evidence.reconnected);

        let is_accounted =
            |member: u64| evidence.responded.contains(&member) || evidence.ended.contains(&member);
        if self.has_silent_member() || !self.other_members().all(is_accounted) {
            return Vec::new();
        }

        let last_end_ms = self.lost_streams.values().filter_map(|lost| lost.closed_ms).max();
        let is_proxied = |closed: &ClosedConnection| {
            let address = closed.address();
            address.is_some_and(|address| proxies.iter().any(|proxy| proxy.contains(address)))
        };
        closed
            .iter()
            .filter(|closed| !evidence.reconnected.contains(&closed.id))
            .filter(|closed| last_end_ms.is_none_or(|end_ms| end_ms <= closed.replaced_ms))
            .filter(|closed| evidence.ended.is_empty() || !is_proxied(closed))
            .map(|closed| closed.id.as_str().into())
            .collect()
    }

    /// Records that a stream to this run has opened, which shows whether the lost run of its node has ended.
    pub(super) fn review_lost_stream(&mut self, now_ms: u64, origin: Origin) {
        let Some(lost) = self.lost_streams.get_mut(&origin.node) else {
            return;
        };
        if lost.origin == origin {
            self.lost_streams.remove(&origin.node);
        } else {
            lost.closed_ms.get_or_insert(now_ms);
        }
    }

    fn other_members(&self) -> impl Iterator<Item = u64> {
        let members = self.membership.members.iter().copied();
        members.filter(|member| *member != self.local_origin.node)
    }
}
