//! Disables instances in bulk, permanently or temporarily, and re-enables them.

use std::collections::BTreeMap;

use super::ServiceRegistry;
use crate::base::caller::Caller;
use domain::model::{Endpoint, ServiceKey, address};
use domain::naming::{EnableIntent, InstanceOverride, OverridePatch};
use domain::state::NAMING_BATCH_MAX;
use engine::error::{Error, Result};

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
    /// An instance to disable is a copy of a live migration, and none is changed. Or the Raft write fails, and some
    /// instances may have been changed.
    pub async fn set_instances_enabled(
        &self,
        chosen: Vec<(ServiceKey, Endpoint)>,
        enabled: bool,
        until_ms: Option<i64>,
        caller: &Caller,
    ) -> Result<MaintenanceResult> {
        if !enabled {
            self.reject_migration_copies(&chosen)?;
        }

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

    /// A maintenance cannot follow a provider that restarts in the remote registry, because its copy disappears. A
    /// replica of another site writes nothing there, so its overrides apply as usual.
    fn reject_migration_copies(&self, chosen: &[(ServiceKey, Endpoint)]) -> Result<()> {
        if self.state.sync_task().is_none_or(|task| task.is_read_only) {
            return Ok(());
        }

        let copy = self.discovery.with_registry(|registry, _| {
            chosen.iter().find(|(service, named)| {
                let instance = registry.instance(service, &registry.find_endpoint(service, named));
                instance.is_some_and(|instance| instance.is_copy)
            })
        });
        let Some((service, endpoint)) = copy else {
            return Ok(());
        };
        Err(Error::Invalid(format!(
            "instance {} of {} is registered in the remote registry of the live migration; take it offline there",
            address::join_host_port(&endpoint.ip, endpoint.port),
            service.name()
        )))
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
