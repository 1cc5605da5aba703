//! Delivery status of a config across all nodes: which clients listen to it, and whether they have the latest version.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde::{Deserialize, Serialize};

use super::ConfigListenerReports;
use crate::clients::Clients;
use crate::peer_queries::PeerQuery;
use domain::model::{ConfigKey, Md5};

/// Maximum number of clients that a node lists. Clients with an outdated version come first.
const LISTED_LISTENERS_MAX: usize = 1_000;

/// MD5s of all versions of a config, by gray name. The stable version has an empty name.
type LatestMd5s = BTreeMap<String, String>;

/// The listeners of a config and their delivery status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct DeliveryStatus {
    /// Number of listeners.
    pub listening: usize,
    /// Number of listeners that have the latest version.
    pub current: usize,
    /// Number of listeners that receive a gray version instead of the stable one.
    #[serde(rename = "onVariant")]
    pub on_gray: usize,
    /// The clients. The list is truncated if there are too many.
    pub clients: Vec<ListeningClient>,
    /// Number of listeners of each gray version that has any.
    #[serde(rename = "byVariant")]
    pub by_gray_name: BTreeMap<String, usize>,
    /// Number of listeners that never get a gray version, such as replicas.
    pub stable_only: usize,
}

/// A client that listens to a config.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(default, rename_all = "camelCase")]
pub struct ListeningClient {
    /// Whether the client has the latest content of the version that applies to it.
    pub is_current: bool,
    /// Address of the client.
    pub ip: String,
    /// ID of the gRPC connection; empty for a long poll.
    pub id: String,
    /// MD5 of the version that the client has; empty if it has none.
    pub md5: String,
    /// Name of the gray version that the client sees; empty for the stable version.
    #[serde(rename = "variant")]
    pub gray_name: String,
    /// Whether the client never gets a gray version.
    pub is_stable_only: bool,
    /// Whether the client gets no changes, because its login has ended or may not read the config.
    pub is_suspended: bool,
    /// Name and version of the SDK; empty for a long poll.
    pub agent: String,
    /// Name of the application; may be empty.
    pub app: String,
    /// Time of the last message, as Unix time in milliseconds; `None` for a long poll.
    pub heard_ms: Option<i64>,
}

/// The delivery status across all nodes.
#[derive(Clone, Debug, Default, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterDeliveryStatus {
    /// MD5 of the stable version; empty if there is none.
    pub md5: String,
    /// IDs of members that did not respond.
    pub silent: Vec<u64>,
    /// The clients of all nodes that responded.
    #[serde(flatten)]
    pub found: DeliveryStatus,
}

impl DeliveryStatus {
    /// Adds the details that the clients of this node report about themselves.
    pub(crate) fn describe_clients(&mut self, clients: &Clients) {
        let ids: HashSet<&str> = self.clients.iter().map(|client| &*client.id).collect();
        let known = clients.list_filtered(&|id, _| ids.contains(id));
        let known: HashMap<_, _> = known.into_iter().map(|one| (one.id.clone(), one)).collect();
        for client in &mut self.clients {
            let Some(one) = known.get(&client.id) else {
                continue;
            };
            client.agent.clone_from(&one.version);
            client.app.clone_from(&one.app_name);
            client.heard_ms = Some(one.heard_ms);
        }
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
        all.found.describe_clients(clients);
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
            .map(|(watcher, seen)| {
                let gray = watcher.with_client_properties(|client| grays.select_for_client(client).cloned());
                let gray_name = gray.map(|gray| gray.name.to_string()).unwrap_or_default();
                let wanted = newest.get(&gray_name).and_then(|md5| Md5::from_hex(md5));
                ListeningClient {
                    is_current: seen.is_up_to_date(wanted),
                    ip: watcher.ip().to_owned(),
                    id: watcher.id().to_owned(),
                    md5: seen.md5_string(),
                    is_stable_only: watcher.with_client_properties(|client| client.reads_only_stable()),
                    is_suspended: self.resolver.is_suspended(key, &watcher),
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
