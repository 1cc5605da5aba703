//! The requests with which the command line reads and writes sync bases.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::Receiver;

use crate::item::{Config, ItemName, SourceEvent};
use crate::sync::item_name;
use domain::follow::{LastSyncedEntry, LastSyncedMd5Pair, RegistryId, SyncKey};
use domain::model::{ConfigKey, Endpoint, Md5, NamespaceId};

/// The route that returns the last-synced MD5s of configs and instances.
pub const LAST_SYNCED_API_PATH: &str = "/v3/console/rnacos/follow/base";

/// Lists the MD5s of the remote configs in the namespaces that have a base, to find out which bases it resembles.
///
/// # Errors
/// The registry does not respond, or fails to list a namespace.
pub async fn remote_md5s(
    client: &mut Client,
    base: &[LastSyncedEntry],
) -> client::Result<BTreeMap<ConfigKey, Option<Md5>>> {
    let mut md5s = BTreeMap::new();
    for id in BTreeSet::from_iter(base.iter().map(|entry| entry.key.namespace_id())) {
        let listed = match client.configs(id.as_public_str(), "", "").await {
            Err(ClientError::Refused(_)) if may_reject_namespace(&id) => continue,
            Err(ClientError::NotAllowed(_)) => continue,
            listed => listed?,
        };
        md5s.extend(listed.iter().map(|it| {
            (
                ConfigKey::new(&id, &it.group, &it.data_id),
                Md5::from_hex(it.md5()),
            )
        }));
    }
    Ok(md5s)
}

/// Whether Nacos may reject every request for a namespace because of its ID. Any other rejection is a failure.
pub fn may_reject_namespace(id: &NamespaceId) -> bool {
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "-_".contains(character);
    !id.as_str().chars().all(is_allowed) || id.as_str().len() > 64
}

/// Collects the MD5s of the configs in a source that has no cheaper way to list them.
pub async fn source_md5s(mut events: Receiver<SourceEvent>) -> BTreeMap<ConfigKey, Option<Md5>> {
    let mut md5s = BTreeMap::new();
    while let Some(event) = events.recv().await {
        if let SourceEvent::Item(item) = event {
            md5s.extend(item.config_md5().map(|(key, md5)| (key, Some(md5))));
        }
    }
    md5s
}

/// The base that the server has selected for a registry.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SelectedBase {
    /// A message for the operator if the base is a copy of that of another registry.
    pub notice: Option<String>,
    /// Whether the base stems from version 0.5, which recorded no gray versions.
    pub is_carried_over: bool,
    /// With `items`: the IDs of the namespaces whose last sync with the registry was finished.
    #[serde(default)]
    pub finished_namespaces: Vec<String>,
    /// The log index up to which the response reflects all changes.
    pub revision: u64,
    /// If requested: for each item, its base and then those of resembling registries, in an internal encoding.
    pub items: Vec<Vec<String>>,
}

/// Changes of the base of a registry.
#[derive(Clone, Debug, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct BaseUpdates {
    /// At most 1,024 bases of items, in an internal encoding.
    pub items: Vec<String>,
    /// Remote content to add to the history before it is overwritten.
    pub overwritten: Option<Config>,
}

/// The last-synced MD5s of one item.
#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[schemars(rename = "SyncBaseEntry")]
#[serde(rename_all = "camelCase")]
pub struct LastSyncedJson {
    #[serde(flatten)]
    key: RowKey,
    /// The item's MD5s in the remote registry and in this cluster.
    md5s: [String; 2],
    /// The [`RegistryId`] in hexadecimal digits.
    registry: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(tag = "kind", rename_all = "camelCase")]
enum RowKey {
    Namespace {
        namespace: String,
    },
    Config(ItemName),
    Instance {
        #[serde(flatten)]
        service: ItemName,
        ip: String,
        port: u16,
        cluster: String,
    },
}

impl LastSyncedJson {
    /// Converts an entry. Gray versions and services have no such rows.
    pub fn new(entry: &LastSyncedEntry) -> Option<LastSyncedJson> {
        let about = &entry.key;
        let namespace = about.namespace_id().as_str().to_owned();
        let key = match about {
            SyncKey::Namespace(_) => RowKey::Namespace { namespace },
            SyncKey::Config(_) => RowKey::Config(item_name(about)),
            SyncKey::Gray(..) | SyncKey::Service(_) => return None,
            SyncKey::Persistent(_, at) | SyncKey::Copy(_, at) => RowKey::Instance {
                service: item_name(about),
                ip: at.ip.to_string(),
                port: at.port,
                cluster: at.cluster.to_string(),
            },
        };
        Some(LastSyncedJson {
            key,
            md5s: [entry.md5s.remote.to_string(), entry.md5s.local.to_string()],
            registry: entry.registry.to_string(),
        })
    }

    /// Converts the row back into an entry.
    ///
    /// # Errors
    /// A field is invalid.
    pub fn parse(&self) -> Result<LastSyncedEntry, &'static str> {
        let (key, texts) = match &self.key {
            RowKey::Namespace { namespace } => {
                (SyncKey::Namespace(NamespaceId::new(namespace)), vec![namespace])
            }
            RowKey::Config(it) => (
                SyncKey::Config(it.config_key()),
                vec![&it.namespace, &it.group, &it.name],
            ),
            RowKey::Instance {
                service: it,
                ip,
                port,
                cluster,
            } => (
                SyncKey::Persistent(it.service_key(), Endpoint::new(ip, *port, cluster)),
                vec![&it.namespace, &it.group, &it.name, ip, cluster],
            ),
        };
        if texts
            .iter()
            .any(|text| text.contains('\0') || text.len() > NAME_BYTES_MAX)
        {
            return Err(
                "a namespace, group, Data ID, service, IP or cluster name is too long or contains a null character",
            );
        }
        let registry = RegistryId::from_hex(&self.registry).ok_or("the registry ID is invalid")?;
        let [remote, local] = &self.md5s;
        let (remote, local) = Md5::from_hex(remote)
            .zip(Md5::from_hex(local))
            .ok_or("an MD5 is invalid")?;
        let md5s = LastSyncedMd5Pair { remote, local };
        Ok(LastSyncedEntry { key, md5s, registry })
    }
}

/// Maximum length of each part of an item's key, in bytes.
const NAME_BYTES_MAX: usize = 1_024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_synced_rows_round_trip() {
        let name = ItemName::new("prod", "g", "名");
        let registry = RegistryId(u64::MAX);
        let namespace = SyncKey::Namespace(NamespaceId::new("prod"));
        for key in [
            namespace,
            SyncKey::Config(name.config_key()),
            SyncKey::Persistent(name.service_key(), Endpoint::new("::1", 80, "c")),
        ] {
            let md5s = LastSyncedMd5Pair::with_same_md5(Md5::of(b"a"));
            let entry = LastSyncedEntry { key, md5s, registry };
            let json = serde_json::to_string(&LastSyncedJson::new(&entry)).expect("it is JSON");
            let row: LastSyncedJson = serde_json::from_str(&json).expect("it is a row");
            assert_eq!(row.parse(), Ok(entry));
        }
    }
}
