//! What lists of services say beside the numbers: how many clients subscribe to a service, and since when its instances
//! fail.

use serde::{Deserialize, Serialize};

use super::subscribers::Subscribers;
use crate::service::questions::{NamedService, Question};
use domain::model::ServiceKey;
use engine::clock;

/// Maximum number of services that are asked about at once.
pub const SERVICES_MAX: usize = 200;

/// What is known of a service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Note {
    /// Number of clients that subscribe to it.
    pub subscribers: usize,
    /// Since when the first of its failing instances fails, ms since 1970. `None` if none fails, or this node does not
    /// know.
    pub failing_since_ms: Option<i64>,
}

impl Subscribers {
    /// Notes about services, in the same order. Subscribers are those of all connected nodes.
    pub async fn notes(&self, services: &[ServiceKey]) -> Vec<Note> {
        let mut notes = self.notes_here(services);
        let question = Question::ServiceNotes(services.iter().map(NamedService::of).collect());
        for answer in self.others.ask_connected::<Vec<Note>>(&question).await {
            for (note, other) in notes.iter_mut().zip(answer) {
                note.subscribers += other.subscribers;
                // The node that has registered an instance may know more than this one.
                note.failing_since_ms = match (note.failing_since_ms, other.failing_since_ms) {
                    (Some(one), Some(other)) => Some(one.min(other)),
                    (one, other) => one.or(other),
                };
            }
        }
        notes
    }

    /// The answer to [`Question::ServiceNotes`].
    pub(in crate::service) fn notes_here(&self, services: &[ServiceKey]) -> Vec<Note> {
        let (wall_ms, now) = (clock::wall_ms(), clock::now());
        let note = |service: &ServiceKey| {
            let over_grpc = self.naming_push.subscribers_of(service).len();
            let over_udp = self.udp_push.subscribers_of(now, service).len();
            let oldest_ms = self.registry.discovery.with_registry(|registry, now_ms| {
                let failing = registry
                    .instances(service)
                    .filter(|(_, seen)| !seen.healthy && seen.instance.enabled);
                let since =
                    failing.filter_map(|(endpoint, _)| registry.health_facts(service, endpoint)?.since_ms);
                since.map(|since_ms| now_ms.saturating_sub(since_ms)).max()
            });
            Note {
                subscribers: over_grpc + over_udp,
                failing_since_ms: oldest_ms.map(|age| wall_ms - i64::try_from(age).unwrap_or_default()),
            }
        };
        services.iter().take(SERVICES_MAX).map(note).collect()
    }
}
