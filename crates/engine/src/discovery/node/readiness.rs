//! Decides whether the registry is complete enough to serve reads.

use std::sync::atomic::Ordering;

use super::{Discovery, DiscoveryState};
use crate::discovery::replicated_state_loader::NamingLoadState;
use domain::injected_bugs::{self, ServerBug};
use domain::model::ServiceKey;

/// Whether the registry is ready to serve reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// Reads can be served.
    Ready,
    /// The registry is still loading from other nodes or from the disk.
    Loading,
    /// The node has restarted and is waiting for its clients to register again.
    AwaitingClients,
    /// Like [`Readiness::AwaitingClients`], but the saved instance records of the previous run have been restored.
    /// Services with instances can be served. An empty service may have instances that have not registered again yet
    /// ([`Discovery::service_readiness`]).
    Provisional,
}

impl DiscoveryState {
    fn readiness(&self, now_ms: u64) -> Readiness {
        if self.distro.is_loading() || !matches!(self.row_load_state, NamingLoadState::Loaded) {
            return Readiness::Loading;
        }
        if !self.distro.is_waiting_for_clients(now_ms) {
            return Readiness::Ready;
        }
        // Only a standalone node can serve from its restored instance records: a cluster member does not have those of
        // the other nodes.
        if self.records_restored && self.is_single_node() {
            return Readiness::Provisional;
        }
        Readiness::AwaitingClients
    }
}

impl Discovery {
    /// Whether reads can be served. An incomplete registry must not report a service as empty.
    pub fn readiness(&self) -> Readiness {
        if self.ready.load(Ordering::Acquire) || injected_bugs::is_enabled(ServerBug::EmptyListsAfterRestart)
        {
            return Readiness::Ready;
        }
        let shared = self.lock();
        let readiness = shared.readiness(self.now_ms());
        if readiness == Readiness::Ready {
            self.ready.store(true, Ordering::Release);
        }
        readiness
    }

    /// Whether reads of a service can be served. Never [`Readiness::Provisional`].
    pub fn service_readiness(&self, service: &ServiceKey) -> Readiness {
        match self.readiness() {
            Readiness::Provisional => {
                let held = self.with_registry(|registry, _| registry.instances(service).next().is_some());
                if held {
                    Readiness::Ready
                } else {
                    Readiness::AwaitingClients
                }
            }
            readiness => readiness,
        }
    }
}
