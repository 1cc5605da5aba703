//! Disables instances in bulk, permanently or temporarily, and re-enables them.

use std::collections::BTreeMap;

use super::ServiceRegistry;
use crate::base::caller::Caller;
use domain::model::{Endpoint, ServiceKey};
use domain::naming::{EnableIntent, InstanceOverride, OverridePatch};
use domain::state::NAMING_BATCH_MAX;
use engine::error::Result;

/// The result of taking instances offline or bringing them online.
#[derive(Debug, Default)]
pub struct MaintenanceResult {
    /// Number of instances that exist, or are absent and still offline.
    pub count: usize,
    /// Those of them that got no time limit, because they were already offline without one.
    pub open_ended: Vec<(ServiceKey, Endpoint)>,
}

impl ServiceRegistry {
    /// Enables or disables instances, until `until_ms` (Unix time in milliseconds) if given. A time limit never shortens
    /// an open-ended maintenance.
    ///
    /// # Errors
    /// The Raft write fails; some instances may have been changed.
    pub async fn set_instances_enabled(
        &self,
        chosen: Vec<(ServiceKey, Endpoint)>,
        enabled: bool,
        until_ms: Option<i64>,
        caller: &Caller,
    ) -> Result<MaintenanceResult> {
        let is_unlimited = !enabled && until_ms.is_none();
        let patch = OverridePatch {
            enabled: Some(enabled),
            intent: if enabled {
                EnableIntent::EndMaintenance
            } else {
                EnableIntent::Explicit
            },
            until_ms,
            is_maintenance: is_unlimited,
            ..OverridePatch::default()
        };

        let mut result = MaintenanceResult::default();
        let mut services = BTreeMap::<ServiceKey, Vec<Endpoint>>::new();
        self.discovery.with_registry(|registry, _| {
            for (service, named) in chosen {
                let current =
                    |endpoint: &Endpoint| registry.operator_settings(&service)?.instances.get(endpoint);
                let is_retained = current(&named).is_some_and(InstanceOverride::outlives_instance);
                let endpoint = if is_retained {
                    named
                } else {
                    registry.find_endpoint(&service, &named)
                };
                if !is_retained && registry.instance(&service, &endpoint).is_none() {
                    continue;
                }
                result.count += 1;
                if until_ms.is_some()
                    && current(&endpoint).is_some_and(InstanceOverride::is_offline_indefinitely)
                {
                    result.open_ended.push((service, endpoint));
                    continue;
                }
                let is_unchanged =
                    current(&endpoint).is_some_and(|current| current.with_patch(&patch) == *current);
                if !is_unchanged {
                    services.entry(service).or_default().push(endpoint);
                }
            }
        });

        for (service, endpoints) in services {
            for batch in endpoints.chunks(NAMING_BATCH_MAX) {
                self.put_overrides(&service, batch.to_vec(), patch.clone(), caller)
                    .await?;
            }
        }
        Ok(result)
    }

    /// Times at which these instances are re-enabled automatically, as Unix time in milliseconds.
    pub fn reenable_times(&self, service: &ServiceKey, places: &[&Endpoint]) -> Vec<Option<i64>> {
        self.discovery.with_registry(|registry, _| {
            let set = registry.operator_settings(service);
            let until = |place: &&Endpoint| set?.instances.get(*place)?.until_ms;
            places.iter().map(until).collect()
        })
    }
}
