//! Tracks services whose instance lists are close to or above the size limit of some SDKs. A list is never truncated,
//! so operators must be warned.

use std::collections::BTreeMap;

use domain::model::ServiceKey;
use domain::naming::{Registry, Timestamp};

/// Size at which an instance list is reported as oversized. Several SDKs accept at most 4 MiB.
pub const OVERSIZED_LIST_BYTES: usize = 3 << 20;
/// Maximum number of services that are reported for an oversized instance list. Additional ones are ignored.
const OVERSIZED_SERVICES_MAX: usize = 20;
/// Number of cache sweeps without an oversized instance list after which a changed service is no longer reported.
const SWEEPS_BEFORE_WARNING_CLEARS: u8 = 3;

/// The services for which this node has rendered an oversized instance list.
#[derive(Debug, Default)]
pub(super) struct OversizedServices(BTreeMap<ServiceKey, OversizedList>);

#[derive(Debug)]
struct OversizedList {
    /// Size of the list, in bytes.
    bytes: usize,
    /// Logical timestamp of the service state that the list reflects.
    content_timestamp: Timestamp,
    /// Number of cache sweeps since the instance list was rendered.
    idle: u8,
}

impl OversizedServices {
    /// Records that an instance list was rendered. `is_whole` is true if no filter has excluded instances.
    pub(super) fn record(
        &mut self,
        service: &ServiceKey,
        content_timestamp: Timestamp,
        bytes: usize,
        is_whole: bool,
    ) {
        if bytes < OVERSIZED_LIST_BYTES {
            if is_whole {
                self.0.remove(service);
            }
        } else if self.0.len() < OVERSIZED_SERVICES_MAX || self.0.contains_key(service) {
            self.0.insert(
                service.clone(),
                OversizedList {
                    bytes,
                    content_timestamp,
                    idle: 0,
                },
            );
        }
    }

    /// Stops reporting services that have changed and whose instance list was not rendered recently.
    pub(super) fn sweep(&mut self, registry: &Registry) {
        self.0.retain(|service, wide| {
            wide.idle = wide.idle.saturating_add(1);
            let content = registry.service_timestamps(service).map(|(content, _)| content);
            wide.idle < SWEEPS_BEFORE_WARNING_CLEARS || content == Some(wide.content_timestamp)
        });
    }

    /// Each service with the size of its list in bytes.
    pub(super) fn list_sizes(&self) -> Vec<(ServiceKey, usize)> {
        self.0
            .iter()
            .map(|(service, wide)| (service.clone(), wide.bytes))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::model::{Endpoint, NamespaceId};
    use domain::naming::{Instance, Origin, Owner, TimestampClock};

    #[test]
    fn service_is_reported_until_smaller_or_size_unknown() {
        let service = ServiceKey::new(&NamespaceId::default(), "g", "s");
        let mut registry = Registry::new(Origin { node: 1, boot: 1 }, TimestampClock::new(1_000, 0));
        let register = |registry: &mut Registry, port| {
            let place = Endpoint::new("10.0.0.1", port, "");
            let done = registry.register(0, &Owner::Heartbeats, &service, &place, Instance::default(), true);
            assert_eq!(done, Ok(()));
            registry.service_timestamps(&service).expect("a service").0
        };
        let mut wide = OversizedServices::default();
        let content = register(&mut registry, 1);
        wide.record(&service, content, OVERSIZED_LIST_BYTES, true);
        wide.record(&service, content, 100, false);
        (0..300).for_each(|_| wide.sweep(&registry));
        assert_eq!(wide.list_sizes(), [(service.clone(), OVERSIZED_LIST_BYTES)]);
        let content = register(&mut registry, 2);
        wide.sweep(&registry);
        assert_eq!(wide.list_sizes(), []);
        wide.record(&service, content, OVERSIZED_LIST_BYTES, false);
        wide.record(&service, content, OVERSIZED_LIST_BYTES - 1, true);
        assert_eq!(wide.list_sizes(), []);
    }
}
