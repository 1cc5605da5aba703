//! Instance counts for the registry sync report. They are kept per service, so that a change does not require
//! a full recount.

use std::collections::HashMap;

use domain::follow::SyncPlan;
use domain::model::ServiceKey;
use domain::naming::LocalInstances;

/// Numbers of instances, by origin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::follow) struct InstanceCounts {
    /// Number of instances that were synced from the remote registry.
    pub(in crate::follow) local_mirrors: u64,
    /// Number of instances that applications have registered in this cluster.
    pub(in crate::follow) local: u64,
    /// Number of instances that applications have registered in the remote registry.
    pub(in crate::follow) remote: u64,
}

/// The instance counts of all services.
#[derive(Debug, Default)]
pub(in crate::follow) struct ServiceInstanceCounts {
    services: HashMap<ServiceKey, InstanceCounts>,
    total: InstanceCounts,
}

impl ServiceInstanceCounts {
    /// Recounts the instances of a service.
    pub(in crate::follow) fn recount_service(
        &mut self,
        service: &ServiceKey,
        local: &LocalInstances,
        plan: &SyncPlan,
    ) {
        let current = InstanceCounts {
            local_mirrors: local.copies.len() as u64,
            local: local.clients.len() as u64,
            remote: plan.applications as u64,
        };
        let previous = if current == InstanceCounts::default() {
            self.services.remove(service)
        } else {
            self.services.insert(service.clone(), current)
        };
        let previous = previous.unwrap_or_default();
        let total = &mut self.total;
        total.local_mirrors = total.local_mirrors + current.local_mirrors - previous.local_mirrors;
        total.local = total.local + current.local - previous.local;
        total.remote = total.remote + current.remote - previous.remote;
    }

    /// The instance totals over all services.
    pub(in crate::follow) fn total(&self) -> InstanceCounts {
        self.total
    }
}
