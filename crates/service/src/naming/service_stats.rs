//! Additional statistics for service lists: the number of subscribers, and since when instances have been failing.

use serde::{Deserialize, Serialize};

use super::subscribers::Subscribers;
use crate::peer_queries::{PeerQuery, QueriedService};
use domain::model::ServiceKey;
use engine::clock;

/// Maximum number of services per query.
pub const SERVICES_MAX: usize = 200;

/// Additional statistics of a service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ServiceStats {
    /// Number of subscribers.
    pub subscribers: usize,
    /// Time at which the earliest currently failing instance started to fail, as Unix time in milliseconds. `None` if
    /// none is failing, or this node does not know.
    pub failing_since_ms: Option<i64>,
}

impl Subscribers {
    /// Statistics of these services, in the same order. Subscribers are counted on all connected nodes.
    pub async fn service_stats(&self, services: &[ServiceKey]) -> Vec<ServiceStats> {
        let mut notes = self.local_service_stats(services);
        let question = PeerQuery::ServiceNotes(services.iter().map(QueriedService::from_key).collect());
        for response in self.peers.query_connected::<Vec<ServiceStats>>(&question).await {
            for (note, other) in notes.iter_mut().zip(response) {
                note.subscribers += other.subscribers;
                // The node that has registered an instance may know an earlier failure time than this node.
                note.failing_since_ms = match (note.failing_since_ms, other.failing_since_ms) {
                    (Some(one), Some(other)) => Some(one.min(other)),
                    (one, other) => one.or(other),
                };
            }
        }
        notes
    }

    /// Returns this node's statistics of these services, for [`PeerQuery::ServiceNotes`].
    pub(crate) fn local_service_stats(&self, services: &[ServiceKey]) -> Vec<ServiceStats> {
        let wall_ms = clock::wall_ms();
        let note = |service: &ServiceKey| {
            let oldest_ms = self.registry.discovery.with_registry(|registry, now_ms| {
                let failing = registry
                    .instances(service)
                    .filter(|(_, seen)| !seen.healthy && seen.instance.enabled);
                let since =
                    failing.filter_map(|(endpoint, _)| registry.health_details(service, endpoint)?.since_ms);
                since.map(|since_ms| now_ms.saturating_sub(since_ms)).max()
            });
            ServiceStats {
                subscribers: self.local_subscriber_count(service),
                failing_since_ms: oldest_ms.map(|age| wall_ms - i64::try_from(age).unwrap_or_default()),
            }
        };
        services.iter().take(SERVICES_MAX).map(note).collect()
    }
}
