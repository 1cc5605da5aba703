//! Subscriptions for which a client has no permission. Nothing is pushed for them, but they are tracked: SDKs subscribe
//! once per connection, even if they are denied, and do not subscribe again when the permission is granted or a token
//! is renewed.

use std::collections::HashMap;

use parking_lot::MutexGuard;

use super::{NamingClient, SUBSCRIPTIONS_PER_CONNECTION_MAX};
use crate::access::permission_recheck::PermissionRecheckCounts;
use domain::model::ServiceKey;
use domain::naming::Filter;

/// Maximum number of denied subscriptions that are tracked for an unauthenticated client.
const ANONYMOUS_DENIED_SUBSCRIPTIONS_MAX: usize = 100;
/// The denied subscriptions of a client may have this many bytes of cluster names for each one that it may have.
const CLUSTER_BYTES_PER_SUBSCRIPTION: usize = 64;

/// The denied subscriptions of a client.
#[derive(Debug, Default)]
pub(super) struct DeniedSubscriptions {
    filters: HashMap<ServiceKey, Filter>,
    /// Total length of the cluster names in all filters.
    cluster_bytes: usize,
}

impl DeniedSubscriptions {
    fn insert(&mut self, service: ServiceKey, filter: Filter) {
        self.remove(&service);
        self.cluster_bytes += filter.clusters.len();
        self.filters.insert(service, filter);
    }

    pub(super) fn remove(&mut self, service: &ServiceKey) -> Option<Filter> {
        let filter = self.filters.remove(service)?;
        self.cluster_bytes -= filter.clusters.len();
        Some(filter)
    }

    fn has_room_for(&self, filter: &Filter, count_max: usize) -> bool {
        self.filters.len() < count_max
            && self.cluster_bytes + filter.clusters.len() <= count_max * CLUSTER_BYTES_PER_SUBSCRIPTION
    }
}

impl NamingClient {
    /// Records a subscription to a service that the client may not read. `is_known` is true for an authenticated
    /// client. The subscription is ignored if there are too many.
    pub fn record_denied_subscription(&self, service: &ServiceKey, filter: Filter, is_known: bool) {
        self.unsubscribe(service);
        let count_max = if is_known {
            SUBSCRIPTIONS_PER_CONNECTION_MAX
        } else {
            ANONYMOUS_DENIED_SUBSCRIPTIONS_MAX
        };
        let mut withheld = self.lock_denied_subscriptions();
        if withheld.has_room_for(&filter, count_max) {
            withheld.insert(service.clone(), filter);
        }
    }

    /// The services that the client has subscribed to but may not read.
    pub fn denied_services(&self) -> Vec<ServiceKey> {
        self.lock_denied_subscriptions().filters.keys().cloned().collect()
    }

    /// Checks for each subscription whether the client may read the service.
    pub fn recheck_permissions(
        &self,
        may_read: &mut dyn FnMut(&ServiceKey) -> bool,
    ) -> PermissionRecheckCounts {
        let mut reviewed = PermissionRecheckCounts::default();
        for service in self.subscribed_services() {
            if !may_read(&service)
                && let Some(filter) = self.take_subscription(&service)
            {
                self.lock_denied_subscriptions().insert(service, filter);
                reviewed.suspended += 1;
            }
        }
        let mut gained = self.denied_services();
        gained.retain(|service| may_read(service));
        for service in gained {
            let Some(filter) = self.lock_denied_subscriptions().remove(&service) else {
                continue;
            };
            // Permission was granted: subscribe, which pushes the current instance list to the client.
            if self.subscribe_deferred(&service, &filter).is_ok() {
                reviewed.resumed += 1;
            } else {
                // This node has reached its subscription limit. The next permission check retries the subscription.
                self.lock_denied_subscriptions().insert(service, filter);
            }
        }
        reviewed.withheld = self.lock_denied_subscriptions().filters.len();
        reviewed
    }

    pub(super) fn lock_denied_subscriptions(&self) -> MutexGuard<'_, DeniedSubscriptions> {
        self.withheld.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::model::NamespaceId;

    #[test]
    fn cluster_names_are_limited_in_bytes() {
        let service = ServiceKey::new(&NamespaceId::default(), "g", "s");
        let long = Filter {
            clusters: "c,".repeat(2_000).into(),
            ..Filter::default()
        };
        let mut denied = DeniedSubscriptions::default();
        denied.insert(service.clone(), long.clone());
        assert!(denied.has_room_for(&Filter::default(), 100));
        assert!(!denied.has_room_for(&long, 100));

        denied.remove(&service);
        assert!(denied.has_room_for(&long, 100));
    }
}
