//! Delivery status of a config across all nodes: which clients listen to it, and whether they have the latest version.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::ConfigListenerReports;
use crate::clients::Clients;
use crate::peer_queries::PeerQuery;
pub use domain::api::listeners::{ClusterDeliveryStatus, DeliveryStatus, ListeningClient};
use domain::model::{ConfigKey, Md5};

/// Maximum number of clients that a node lists. Clients with an outdated version come first.
const LISTED_LISTENERS_MAX: usize = 1_000;

/// MD5s of all versions of a config, by gray name. The stable version has an empty name.
type LatestMd5s = BTreeMap<String, String>;

/// Adds the details that the clients of this node report about themselves.
pub(crate) fn describe_listeners(status: &mut DeliveryStatus, clients: &Clients) {
    let ids: HashSet<&str> = status.clients.iter().map(|client| &*client.id).collect();
    let known = clients.list_filtered(&|id, _| ids.contains(id));
    let known: HashMap<_, _> = known.into_iter().map(|one| (one.id.clone(), one)).collect();
    for client in &mut status.clients {
        let Some(one) = known.get(&client.id) else {
            continue;
        };
        client.agent.clone_from(&one.version);
        client.app.clone_from(&one.app_name);
        client.heard_ms = Some(one.heard_ms);
    }
}

/// Puts outdated listeners first, and then those of a gray version, so that a truncated list still has them.
fn sort_exceptions_first(clients: &mut [ListeningClient]) {
    clients.sort_unstable();
    clients.sort_by_key(|client| (client.is_current, client.gray_name.is_empty()));
}

impl ConfigListenerReports {
    /// The listeners of a config on all nodes, with their self-reported details. Lists at most `first` of them,
    /// outdated ones first.
    pub async fn delivery_status(
        &self,
        key: &ConfigKey,
        first: usize,
        clients: &Clients,
    ) -> ClusterDeliveryStatus {
        let mut all = self.cluster_delivery_status(key).await;
        all.found.clients.truncate(first);
        describe_listeners(&mut all.found, clients);
        all
    }

    /// Notifies the listeners of a config on all nodes that do not have the latest version. Returns their number.
    pub async fn notify_outdated_listeners(&self, key: &ConfigKey) -> usize {
        let question = PeerQuery::NotifyLate {
            namespace: key.namespace().to_owned(),
            group: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
        };
        let others: Vec<usize> = self.peers.query_connected(&question).await;
        self.notify_outdated_locally(key) + others.into_iter().sum::<usize>()
    }

    /// Notifies this node's outdated listeners of a config, for [`PeerQuery::NotifyLate`].
    pub(crate) fn notify_outdated_locally(&self, key: &ConfigKey) -> usize {
        self.resolver.notify_outdated_listeners(key)
    }

    /// Clients of all nodes that listen to a config.
    pub(super) async fn cluster_delivery_status(&self, key: &ConfigKey) -> ClusterDeliveryStatus {
        let stable = self.state.get(key).map(|entry| entry.md5.to_string());
        let grays = self.state.gray_versions(key);
        let grays = grays.as_slice().iter();
        let mut newest: LatestMd5s = grays
            .map(|gray| (gray.name.to_string(), gray.md5.to_string()))
            .collect();
        newest.extend(stable.iter().map(|md5| (String::new(), md5.clone())));
        let mut all = ClusterDeliveryStatus {
            md5: stable.unwrap_or_default(),
            silent: Vec::new(),
            found: self.local_delivery_status(key, &newest),
        };
        let question = PeerQuery::Arrival {
            namespace: key.namespace().to_owned(),
            group: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
            newest,
        };
        for (member, response) in self.peers.query::<DeliveryStatus>(&question).await {
            let Some(there) = response else {
                all.silent.push(member.id.0);
                continue;
            };
            all.found.listening += there.listening;
            all.found.current += there.current;
            all.found.on_gray += there.on_gray;
            all.found.stable_only += there.stable_only;
            for (name, count) in there.by_gray_name {
                *all.found.by_gray_name.entry(name).or_default() += count;
            }
            all.found.clients.extend(there.clients);
        }
        sort_exceptions_first(&mut all.found.clients);
        all
    }

    /// Returns a config's delivery status on this node, for [`PeerQuery::Arrival`].
    pub(crate) fn local_delivery_status(&self, key: &ConfigKey, newest: &LatestMd5s) -> DeliveryStatus {
        let grays = self.state.gray_versions(key);
        let mut clients: Vec<_> = self
            .resolver
            .displayed_listeners(key)
            .into_iter()
            .map(|listener| {
                let watcher = &listener.watcher;
                let seen = listener.seen;
                let gray = watcher.with_client_properties(|client| grays.select_for_client(client).cloned());
                let gray_name = gray.map(|gray| gray.name.to_string()).unwrap_or_default();
                let own = newest.get(&gray_name).and_then(|md5| Md5::from_hex(md5));
                let wanted = own.or_else(|| {
                    let inherited = watcher
                        .with_client_properties(|client| self.state.select_inherited_version(key, client));
                    inherited.map(|version| version.md5())
                });
                ListeningClient {
                    is_current: seen.is_up_to_date(wanted),
                    ip: watcher.ip().to_owned(),
                    id: watcher.id().to_owned(),
                    md5: seen.md5_string(),
                    is_stable_only: watcher.with_client_properties(|client| client.reads_only_stable()),
                    is_suspended: self.resolver.is_suspended(&listener),
                    namespace_id: (listener.key != *key).then(|| listener.key.namespace().to_owned()),
                    user: watcher.user(),
                    gray_name,
                    ..ListeningClient::default()
                }
            })
            .collect();
        sort_exceptions_first(&mut clients);
        DeliveryStatus {
            listening: clients.len(),
            current: clients.iter().filter(|client| client.is_current).count(),
            on_gray: clients
                .iter()
                .filter(|client| !client.gray_name.is_empty())
                .count(),
            by_gray_name: count_by_gray_name(&clients),
            stable_only: clients.iter().filter(|client| client.is_stable_only).count(),
            clients: clients.into_iter().take(LISTED_LISTENERS_MAX).collect(),
        }
    }
}

fn count_by_gray_name(clients: &[ListeningClient]) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for client in clients.iter().filter(|client| !client.gray_name.is_empty()) {
        *counts.entry(client.gray_name.clone()).or_default() += 1;
    }
    counts
}
