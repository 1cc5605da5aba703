//! Remembers the services and configs of recently closed connections. A crashed process can no longer be queried, and
//! operators first look for the config that caused the crash.

use std::collections::{BTreeSet, VecDeque};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::Clients;
use crate::peer_queries::{PeerQuery, QueriedService};
use domain::model::address;
use domain::model::{ConfigKey, NamespaceId, ServiceKey};
use engine::clock;

/// Maximum number of closed connections that a node stores; the oldest are dropped.
const DISCONNECTS_MAX: usize = 1_000;
/// Maximum number of services or configs that are stored per connection.
const NAMES_PER_CONNECTION_MAX: usize = 100;
/// Maximum number of connections in a response.
const REPORTED_DISCONNECTS_MAX: usize = 50;
/// Maximum time between the exit of a process and the removal of its service's last instance, in
/// milliseconds. Missed heartbeats are only detected after 30 s.
const LOSS_DETECTION_WINDOW_MS: u64 = 60_000;
/// The connections of one process close within this window, in milliseconds.
const SAME_PROCESS_WINDOW_MS: u64 = 2_000;

#[derive(Debug)]
struct DisconnectRecord {
    at_ms: i64,
    ip: Box<str>,
    services: Vec<ServiceKey>,
    configs: Vec<ConfigKey>,
}

/// The recently closed connections of this node.
#[derive(Debug, Default)]
pub struct RecentDisconnects(Mutex<VecDeque<DisconnectRecord>>);

/// A closed connection, as reported to peers.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct DisconnectReport {
    at_ms: i64,
    ip: String,
    /// Namespace, group and Data ID of the configs that the connection listened to.
    configs: Vec<(String, String, String)>,
}

impl RecentDisconnects {
    /// Records a closed connection, with the address that its client reported.
    pub fn record(&self, ip: &str, mut services: Vec<ServiceKey>, mut configs: Vec<ConfigKey>) {
        if services.is_empty() && configs.is_empty() {
            return;
        }
        services.truncate(NAMES_PER_CONNECTION_MAX);
        configs.truncate(NAMES_PER_CONNECTION_MAX);
        services.shrink_to_fit();
        configs.shrink_to_fit();
        let mut all = self.0.lock();
        if all.len() == DISCONNECTS_MAX {
            all.pop_front();
        }
        all.push_back(DisconnectRecord {
            at_ms: clock::wall_ms(),
            ip: ip.into(),
            services,
            configs,
        });
    }

    /// Returns the connections that closed around the given time. Handles [`PeerQuery::Departed`].
    pub(crate) fn find_disconnects_near_time(
        &self,
        at_ms: i64,
        service: Option<&ServiceKey>,
        ip: &str,
    ) -> Vec<DisconnectReport> {
        let all = self.0.lock();
        let near = all
            .iter()
            .rev()
            .filter(|one| one.at_ms.abs_diff(at_ms) <= LOSS_DETECTION_WINDOW_MS);
        let wanted = near.filter(|one| match service {
            Some(service) => one.services.contains(service),
            None => address::same_host(&one.ip, ip) && !one.configs.is_empty(),
        });
        let name = |key: &ConfigKey| {
            [key.namespace(), key.group(), key.data_id()]
                .map(str::to_owned)
                .into()
        };
        let reported = wanted.take(REPORTED_DISCONNECTS_MAX).map(|one| DisconnectReport {
            at_ms: one.at_ms,
            ip: one.ip.to_string(),
            configs: one.configs.iter().map(name).collect(),
        });
        reported.collect()
    }
}

impl Clients {
    /// The configs that the process behind a service's last instance was reading, given the instance's address and the
    /// time at which it was lost. Queries all nodes.
    pub(crate) async fn last_read_configs(
        &self,
        service: &ServiceKey,
        ip: &str,
        at_ms: i64,
    ) -> Vec<ConfigKey> {
        let nearest = |all: &[DisconnectReport], at_ms: i64| {
            let found = all.iter().min_by_key(|one| one.at_ms.abs_diff(at_ms));
            found.map(|one| (one.ip.clone(), one.at_ms))
        };
        // Find the client by the service that it registered, because the instance address may differ from the address
        // that the client reports.
        let publishers = self.cluster_disconnects(at_ms, Some(service), "").await;
        let (ip, at_ms) = nearest(&publishers, at_ms).unwrap_or((ip.to_owned(), at_ms));
        let readers = self.cluster_disconnects(at_ms, None, &ip).await;
        let Some((_, ended_ms)) = nearest(&readers, at_ms) else {
            return Vec::new();
        };
        let together = readers
            .iter()
            .filter(|one| one.at_ms.abs_diff(ended_ms) <= SAME_PROCESS_WINDOW_MS);
        let names: BTreeSet<_> = together.flat_map(|one| &one.configs).collect();
        let keys = names.into_iter().take(NAMES_PER_CONNECTION_MAX);
        keys.map(|(namespace, group, data_id)| ConfigKey::new(&NamespaceId::new(namespace), group, data_id))
            .collect()
    }

    async fn cluster_disconnects(
        &self,
        at_ms: i64,
        service: Option<&ServiceKey>,
        ip: &str,
    ) -> Vec<DisconnectReport> {
        let question = PeerQuery::Departed {
            at_ms,
            service: service.map(QueriedService::from_key),
            ip: ip.to_owned(),
        };
        let mut all = self
            .recent_disconnects
            .find_disconnects_near_time(at_ms, service, ip);
        all.extend(
            self.peers
                .query_connected::<Vec<DisconnectReport>>(&question)
                .await
                .into_iter()
                .flatten(),
        );
        all
    }
}
