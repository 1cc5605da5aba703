//! Lists which clients listen to which configs on all nodes, for operators. Nodes that do not respond in time are
//! omitted.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::peer_queries::{PeerQuerier, PeerQuery};
use crate::secret_resolver::SecretResolver;
use domain::config::ClientConfigVersion;
use domain::model::{ConfigKey, NamespaceId, address};
use domain::state::Reader;
use engine::push::ConfigPush;

/// Maximum size of a response to a peer, in bytes as counted by [`json_size_bound`]. Additional configs are omitted.
/// This is enough for 30,000 configs with keys of typical length, more than an operator will read.
const RESPONSE_BYTES_MAX: usize = 6 << 20;

/// The listeners of a config: for each address the MD5 of its version, or an empty string if it has none.
type Md5ByAddress = BTreeMap<String, String>;

/// A config that a client listens to, as sent between nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ListenedConfigReport {
    namespace: String,
    group: String,
    data_id: String,
    /// MD5 of the version that the client has; empty if it has none.
    md5: String,
}

/// Reports for operators about the clients that listen to configs, on this node and on all nodes.
#[derive(Debug)]
pub struct ConfigListenerReports {
    pub(super) state: Arc<Reader>,
    pub(super) push: Arc<ConfigPush>,
    pub(super) peers: PeerQuerier,
    pub(super) resolver: Arc<SecretResolver>,
}

impl ConfigListenerReports {
    /// Clients of this node that listen to a config: their addresses and the versions that they have.
    pub fn local_listeners(&self, key: &ConfigKey) -> BTreeMap<String, ClientConfigVersion> {
        let listeners = self.resolver.displayed_listeners(key).into_iter();
        listeners
            .map(|listener| (listener.watcher.ip().to_owned(), listener.reported))
            .collect()
    }

    /// Configs that clients with this address listen to on this node, with the versions that they have.
    pub fn local_listened_configs(&self, ip: &str) -> BTreeMap<ConfigKey, ClientConfigVersion> {
        let mut configs = self.push.configs_by_address(ip);
        for (key, seen) in &mut configs {
            if self.resolver.protects_namespace(&key.namespace_id()) {
                let mut listeners = self.resolver.displayed_listeners(key).into_iter();
                let own = listeners
                    .find(|listener| listener.key == *key && address::same_host(listener.watcher.ip(), ip));
                *seen = own.map_or(ClientConfigVersion::Other, |listener| listener.seen);
            }
        }
        configs
    }

    /// Clients of all nodes that listen to a config: their addresses and the versions that they have. If an address has
    /// clients on several nodes, the version reported by this node is returned.
    pub async fn cluster_listeners(&self, key: &ConfigKey) -> BTreeMap<String, ClientConfigVersion> {
        let question = PeerQuery::Listeners {
            namespace: key.namespace().to_owned(),
            group: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
        };
        let others = self.peers.query::<Md5ByAddress>(&question).await;
        let others = others.into_iter().filter_map(|(_, response)| response);
        let mut all: BTreeMap<_, _> = others
            .flatten()
            .map(|(ip, md5)| (ip, ClientConfigVersion::parse(&md5)))
            .collect();
        all.extend(self.local_listeners(key));
        all
    }

    /// Configs that clients with this address listen to on all nodes, with the versions that they have.
    pub async fn cluster_listened_configs(&self, ip: &str) -> BTreeMap<ConfigKey, ClientConfigVersion> {
        let question = PeerQuery::Listened { ip: ip.to_owned() };
        let others = self.peers.query::<Vec<ListenedConfigReport>>(&question).await;
        let others = others.into_iter().filter_map(|(_, response)| response);
        let mut all: BTreeMap<_, _> = others.flatten().map(|one| one.to_key_and_version()).collect();
        all.extend(self.local_listened_configs(ip));
        all
    }

    /// Handles [`PeerQuery::Listeners`].
    pub(crate) fn handle_listeners_query(&self, key: &ConfigKey) -> Md5ByAddress {
        let all = self.local_listeners(key).into_iter();
        all.map(|(ip, seen)| (ip, seen.md5_string())).collect()
    }

    /// Returns the configs that an address listens to on this node, for [`PeerQuery::Listened`].
    pub(crate) fn handle_listened_configs_query(&self, ip: &str) -> Vec<ListenedConfigReport> {
        let mut bytes = 0;
        let all = self.local_listened_configs(ip).into_iter();
        all.take_while(|(key, _)| {
            bytes += json_size_bound(key);
            bytes <= RESPONSE_BYTES_MAX
        })
        .map(|(key, seen)| ListenedConfigReport {
            namespace: key.namespace().to_owned(),
            group: key.group().to_owned(),
            data_id: key.data_id().to_owned(),
            md5: seen.md5_string(),
        })
        .collect()
    }
}

impl ListenedConfigReport {
    fn to_key_and_version(&self) -> (ConfigKey, ClientConfigVersion) {
        let namespace = NamespaceId::new(&self.namespace);
        let key = ConfigKey::new(&namespace, &self.group, &self.data_id);
        (key, ClientConfigVersion::parse(&self.md5))
    }
}

/// Upper bound for the size of a config in JSON, given the characters that config keys may contain.
fn json_size_bound(key: &ConfigKey) -> usize {
    100 + key.as_bytes().len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use domain::model::Md5;

    #[test]
    fn listener_report_round_trips() {
        for (namespace, seen) in [
            ("", ClientConfigVersion::Absent),
            ("dev", ClientConfigVersion::Md5(Md5::of(b"x"))),
            ("dev", ClientConfigVersion::Other),
        ] {
            let key = ConfigKey::new(&NamespaceId::new(namespace), "g", "d");
            let listened = ListenedConfigReport {
                namespace: namespace.to_owned(),
                group: "g".to_owned(),
                data_id: "d".to_owned(),
                md5: seen.md5_string(),
            };
            let bytes = serde_json::to_vec(&listened).expect("JSON");
            let back: ListenedConfigReport = serde_json::from_slice(&bytes).expect("JSON");
            let shown = if seen == ClientConfigVersion::Other {
                ClientConfigVersion::Absent
            } else {
                seen
            };
            assert_eq!(back.to_key_and_version(), (key, shown));
        }
        let newer = br#"{"group":"g","data_id":"d","port":7}"#;
        assert!(serde_json::from_slice::<ListenedConfigReport>(newer).is_ok());
    }
}
