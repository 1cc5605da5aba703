//! The state of the members that this node is not connected to. [`Distro`](domain::distro::Distro) has the rules.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Discovery;
use domain::distro::ExitEvidence;
use domain::model::Subnet;
use domain::naming::ClosedConnection;

impl Discovery {
    /// The members whose processes have ended, provided that they refuse connections.
    pub fn possibly_ended_members(&self) -> BTreeSet<u64> {
        self.lock().distro.possibly_ended_members()
    }

    /// Whether a member may be running, although this node is not connected to it.
    pub fn has_silent_member(&self) -> bool {
        self.lock().distro.has_silent_member()
    }

    /// Returns those closed connections whose clients have exited.
    pub fn find_exited(
        &self,
        closed: &[ClosedConnection],
        evidence: ExitEvidence,
        proxies: &[Subnet],
    ) -> Vec<Arc<str>> {
        let mut shared = self.lock();
        let state = &mut *shared;
        state
            .distro
            .find_exited(self.now_ms(), &mut state.registry, closed, evidence, proxies)
    }
}
