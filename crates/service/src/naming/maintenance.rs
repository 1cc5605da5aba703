//! Disables instances in bulk, permanently or temporarily, and re-enables them.

use std::collections::BTreeMap;

use super::ServiceRegistry;
use crate::base::caller::Caller;
use domain::model::{Endpoint, ServiceKey};
use domain::naming::OverridePatch;
use domain::state::{Feature, NAMING_BATCH_MAX};
use engine::error::Result;

impl ServiceRegistry {
    /// Enables or disables instances, until `until_ms` (Unix time in milliseconds) if given. Returns how many of them
    /// exist.
    ///
    /// # Errors
    /// The Raft write fails; some instances may have been changed.
    pub async fn set_instances_enabled(
        &self,
        chosen: Vec<(ServiceKey, Endpoint)>,
        enabled: bool,
        until_ms: Option<i64>,
        caller: &Caller,
    ) -> Result<usize> {
        if until_ms.is_some() {
            self.log.require_feature(
                Feature::TimedMaintenance,
                "requests to take instances offline for a limited time",
            )?;
        }
        let mut services = BTreeMap::<ServiceKey, Vec<Endpoint>>::new();
        self.discovery.with_registry(|registry, _| {
            for (service, endpoint) in chosen {
                let place = registry.find_endpoint(&service, &endpoint);
                if registry.instance(&service, &place).is_some() {
                    services.entry(service).or_default().push(place);
                }
            }
        });
        let mut count = 0;
        for (service, places) in services {
            for part in places.chunks(NAMING_BATCH_MAX) {
                let patch = OverridePatch {
                    enabled: Some(enabled),
                    until_ms,
                    ..OverridePatch::default()
                };
                self.put_overrides(&service, part.to_vec(), patch, caller).await?;
                count += part.len();
            }
        }
        Ok(count)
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
