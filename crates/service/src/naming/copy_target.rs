//! The operations on the service registry that imports and the registry sync need, but no adapter.

use super::ServiceRegistry;
use crate::base::caller::Caller;
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{Filter, InstanceKind, View};
use engine::error::Result;
use settings::HealthChecks;

/// The service registry as the target of a copy from another registry.
#[derive(Clone, Copy, Debug)]
pub struct CopyTarget<'a>(pub &'a ServiceRegistry);

impl CopyTarget<'_> {
    /// Whether synced persistent instances take their health from the remote registry. Only an explicit setting makes
    /// this node check them.
    pub fn copies_remote_health(self) -> bool {
        matches!(self.0.settings.health_checks, None | Some(HealthChecks::Off))
    }

    /// Whether a service is ephemeral or persistent; `None` if it accepts either kind.
    pub fn service_kind(self, service: &ServiceKey) -> Option<InstanceKind> {
        self.0.service_kind(service)
    }

    /// The own instances of a service that match this filter.
    ///
    /// # Errors
    /// This node has not loaded all instances yet.
    pub fn consumer_view(self, service: &ServiceKey, filter: &Filter) -> Result<View> {
        self.0.consumer_view(service, filter)
    }

    /// Checks that the caller may write to the namespace of a service.
    ///
    /// # Errors
    /// The service is a read-only copy of another site's.
    pub fn check_namespace_writable(self, service: &ServiceKey, caller: &Caller) -> Result<()> {
        self.0.check_namespace_writable(service, caller)
    }

    /// Stores the health of persistent instances.
    ///
    /// # Errors
    /// The Raft write fails.
    pub async fn store_health(self, changes: &[(ServiceKey, Endpoint, bool)], caller: &Caller) -> Result<()> {
        self.0.store_health(changes, caller).await
    }

    /// Deregisters a persistent instance, even if this node does not know it.
    ///
    /// # Errors
    /// The Raft write fails.
    pub async fn deregister_persistent(
        self,
        service: ServiceKey,
        endpoint: Endpoint,
        caller: &Caller,
    ) -> Result<()> {
        self.0.deregister_persistent(service, endpoint, caller).await
    }
}
