//! The last-synced state: the MD5s of each item when source and target were last in sync. Import and export
//! use it so that they do not undo changes made only in the target since then.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::item::{Instance, Item, ItemName};
use crate::report::{ItemImportResult, Outcome};
use domain::follow::{
    LastSyncedEntry, LastSyncedMd5Pair, RegistryId, SyncKey, instance_md5, matching_registries,
};
use domain::model::{ConfigKey, Endpoint, Md5, NamespaceId, ServiceKey};

/// The route that reads and writes the last-synced MD5s of configs and instances.
pub const LAST_SYNCED_API_PATH: &str = "/v3/console/rnacos/follow/base";

/// The key under which the last-synced state of an item is stored, and the item's MD5; `None` for kinds of
/// items that are not tracked.
pub fn sync_key_and_md5(item: &Item) -> Option<(SyncKey, Md5)> {
    match item {
        Item::Namespace(it) if it.is_implicit => None,
        Item::Namespace(it) => Some((
            SyncKey::Namespace(NamespaceId::new(&it.id)),
            LastSyncedMd5Pair::NAMESPACE_EXISTS.local,
        )),
        Item::Config(it) => Some((config_sync_key(&it.name), Md5::of(it.content.as_bytes()))),
        Item::Instance(it) => Some((
            instance_sync_key(&it.name, &it.ip, it.port, &it.cluster),
            md5_of_instance(it),
        )),
        _ => None,
    }
}

/// The MD5 of the weight, state and metadata of an instance.
pub fn md5_of_instance(it: &Instance) -> Md5 {
    let metadata = it
        .metadata
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()));
    instance_md5(it.weight, it.enabled, metadata)
}

fn config_sync_key(name: &ItemName) -> SyncKey {
    SyncKey::Config(ConfigKey::new(
        &NamespaceId::new(&name.namespace),
        &name.group,
        &name.name,
    ))
}

fn instance_sync_key(name: &ItemName, ip: &str, port: u16, cluster: &str) -> SyncKey {
    let service = ServiceKey::new(&NamespaceId::new(&name.namespace), &name.group, &name.name);
    SyncKey::Persistent(service, Endpoint::new(ip, port, cluster))
}

/// Returns other registry IDs under which the last-synced state of an import source may be stored, such as the ID of
/// the source's database. `md5s` are the MD5s of all configs in the source.
pub fn previous_source_ids(base: &[LastSyncedEntry], md5s: &BTreeMap<ItemName, String>) -> Vec<RegistryId> {
    matching_registries(base, &[], |key| {
        Md5::from_hex(md5s.get(&ItemName::new(key.namespace(), key.group(), key.data_id()))?)
    })
}

/// How an item has changed in the target registry since the last sync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drift {
    /// There is no change that copying the item would undo, or the item was never synced.
    None,
    /// The item was changed only in the target registry.
    Changed,
    /// The item was deleted in the target registry and is unchanged in the source.
    Deleted,
    /// The item was changed in both the source and the target registry.
    Conflict,
    /// The item was deleted in the target registry and changed in the source.
    DeletionConflict,
}

impl Drift {
    /// Compares the MD5s of source and target with their MD5s at the last sync (`base`), given in the same order.
    pub fn from_md5s(source: Md5, target: Option<Md5>, base: Option<(Md5, Md5)>) -> Drift {
        let Some((source_before, target_before)) = base else {
            return Drift::None;
        };
        match (source == source_before, target) {
            (_, Some(target)) if target == source || target == target_before => Drift::None,
            (true, Some(_)) => Drift::Changed,
            (true, None) => Drift::Deleted,
            (false, Some(_)) => Drift::Conflict,
            (false, None) => Drift::DeletionConflict,
        }
    }

    /// Returns the import result for an item that is skipped because it was changed or deleted only in the target.
    /// Unless `overwrites` is set, a changed item still makes the import fail, like any other difference.
    pub fn result_if_skipped(self, overwrites: bool) -> Option<ItemImportResult> {
        let (reason, is_newer) = match self {
            Drift::Changed => (
                "the item was changed only in the target since the last sync; use --ignore-base --policy \
                 overwrite to replace it",
                overwrites,
            ),
            Drift::Deleted => (
                "the item was deleted in the target since the last sync; use --ignore-base to recreate it",
                true,
            ),
            Drift::None | Drift::Conflict | Drift::DeletionConflict => return None,
        };
        Some(ItemImportResult {
            is_newer,
            ..ItemImportResult::new(Outcome::Kept, reason)
        })
    }

    /// Adds a description of the conflict, if there is one, to an item's import result.
    pub fn add_conflict_reason(self, done: ItemImportResult) -> ItemImportResult {
        let conflict = match (self, done.outcome) {
            (Drift::Conflict, Outcome::Changed) => {
                "conflict: changed on both sides; the target's version is overwritten"
            }
            (Drift::Conflict, Outcome::Kept) => "conflict: changed on both sides",
            (Drift::DeletionConflict, Outcome::Created) => {
                "conflict: deleted in the target and changed in the source; recreated in the target"
            }
            _ => return done,
        };
        let reason = match done.why.is_empty() {
            true => conflict.to_owned(),
            false => format!("{conflict}; {}", done.why),
        };
        ItemImportResult::new(done.outcome, reason)
    }
}

/// The last-synced MD5s of one item, in requests and responses.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[cfg_attr(
    feature = "openapi",
    derive(schemars::JsonSchema),
    schemars(rename = "SyncBaseEntry")
)]
#[serde(rename_all = "camelCase")]
pub struct LastSyncedJson {
    #[serde(flatten)]
    key: RowKey,
    /// The item's MD5s in the remote registry and in this cluster. A request removes the entry if they are
    /// absent.
    md5s: Option<[String; 2]>,
    /// The [`RegistryId`] in hexadecimal digits.
    registry: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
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
    /// Creates a row that stores the last-synced MD5s of an item, or removes them if `agreed` is `None`.
    pub fn new(about: &SyncKey, agreed: Option<LastSyncedMd5Pair>, registry: RegistryId) -> LastSyncedJson {
        let namespace = about.namespace_id().as_str().to_owned();
        let key = match about {
            SyncKey::Namespace(_) => RowKey::Namespace { namespace },
            SyncKey::Config(key) => RowKey::Config(ItemName::new(&namespace, key.group(), key.data_id())),
            SyncKey::Persistent(service, at) | SyncKey::Copy(service, at) => RowKey::Instance {
                service: ItemName::new(&namespace, service.group(), service.name()),
                ip: at.ip.to_string(),
                port: at.port,
                cluster: at.cluster.to_string(),
            },
        };
        LastSyncedJson {
            key,
            md5s: agreed.map(|agreed| [agreed.remote.to_string(), agreed.local.to_string()]),
            registry: registry.to_string(),
        }
    }

    /// Parses the item's key and, unless the row is a removal, its last-synced state.
    ///
    /// # Errors
    /// A field is invalid.
    pub fn parse(&self) -> Result<(SyncKey, Option<LastSyncedEntry>), &'static str> {
        let (key, texts) = match &self.key {
            RowKey::Namespace { namespace } => {
                (SyncKey::Namespace(NamespaceId::new(namespace)), vec![namespace])
            }
            RowKey::Config(it) => (config_sync_key(it), vec![&it.namespace, &it.group, &it.name]),
            RowKey::Instance {
                service: it,
                ip,
                port,
                cluster,
            } => (
                instance_sync_key(it, ip, *port, cluster),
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
        let Some([remote, local]) = &self.md5s else {
            return Ok((key, None));
        };
        let (remote, local) = Md5::from_hex(remote)
            .zip(Md5::from_hex(local))
            .ok_or("an MD5 is invalid")?;
        let md5s = LastSyncedMd5Pair { remote, local };
        Ok((key.clone(), Some(LastSyncedEntry { key, md5s, registry })))
    }
}

/// Maximum length of each part of an item's key, in bytes.
const NAME_BYTES_MAX: usize = 1_024;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drift_identifies_changed_side() {
        let [old, new, other] = [1, 2, 3].map(|byte| Md5([byte; 16]));
        for (source, target, expected) in [
            (new, Some(old), Drift::None),
            (new, Some(new), Drift::None),
            (old, Some(new), Drift::Changed),
            (old, None, Drift::Deleted),
            (new, Some(other), Drift::Conflict),
            (new, None, Drift::DeletionConflict),
        ] {
            assert_eq!(Drift::from_md5s(source, target, Some((old, old))), expected);
            assert_eq!(Drift::from_md5s(source, target, None), Drift::None);
        }
    }

    #[test]
    fn last_synced_rows_round_trip() {
        let (name, registry) = (ItemName::new("prod", "g", "名"), RegistryId(u64::MAX));
        let namespace = SyncKey::Namespace(NamespaceId::new("prod"));
        for key in [
            namespace,
            config_sync_key(&name),
            instance_sync_key(&name, "::1", 80, "c"),
        ] {
            let md5s = LastSyncedMd5Pair::with_same_md5(Md5::of(b"a"));
            let json =
                serde_json::to_string(&LastSyncedJson::new(&key, Some(md5s), registry)).expect("it is JSON");
            let row: LastSyncedJson = serde_json::from_str(&json).expect("it is a row");
            assert_eq!(
                row.parse(),
                Ok((key.clone(), Some(LastSyncedEntry { key, md5s, registry })))
            );
        }
    }
}
