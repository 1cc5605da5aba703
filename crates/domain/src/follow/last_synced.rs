//! Recognizes a remote registry, by its address or by the MD5s that its configs had when they were last synced.

use std::collections::BTreeMap;

use super::{Sides, SyncKey};
use crate::model::{ConfigKey, Md5, without_credentials};

/// Identifies the registry of a sync state record by a hash of its address. The hash is persisted, so it must
/// be stable across versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RegistryId(pub u64);

impl RegistryId {
    /// Placeholder ID for the remote registry that is currently being synced, regardless of its address.
    pub const CURRENT_SYNC_TASK: RegistryId = RegistryId(0);

    /// Computes the ID of an address. The scheme, credentials, default port and default path do not affect it.
    pub fn from_address(address: &str) -> RegistryId {
        let address = without_credentials(address.trim()).to_lowercase();
        let location = address
            .split_once("://")
            .map_or(&*address, |(_, location)| location);
        let location = location.trim_end_matches('/');
        let location = location.strip_suffix("/nacos").unwrap_or(location);
        let location = location.strip_suffix(":8848").unwrap_or(location);
        let digest = Md5::of(location.as_bytes()).0;
        let hash = digest
            .iter()
            .take(8)
            .fold(0, |hash, byte| hash << 8 | u64::from(*byte));
        RegistryId(hash.max(1))
    }

    /// Parses the output of [`std::fmt::Display`]. Rejects [`RegistryId::CURRENT_SYNC_TASK`], which is
    /// internal to the registry sync worker.
    pub fn from_hex(text: &str) -> Option<RegistryId> {
        u64::from_str_radix(text, 16)
            .ok()
            .filter(|id| *id != 0)
            .map(RegistryId)
    }
}

impl std::fmt::Display for RegistryId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The last-synced state of one config, persistent instance or namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastSyncedEntry {
    /// The config, instance or namespace.
    pub key: SyncKey,
    /// The local and remote MD5s at the last sync.
    pub md5s: LastSyncedMd5Pair,
    /// The remote registry.
    pub registry: RegistryId,
}

/// The MD5s of an item when both sides were last in sync.
pub type LastSyncedMd5Pair = Sides<Md5>;

impl LastSyncedMd5Pair {
    /// The last-synced state of a namespace, which records only that it existed in both registries.
    pub const NAMESPACE_EXISTS: LastSyncedMd5Pair = LastSyncedMd5Pair::with_same_md5(Md5([0; 16]));

    /// Creates a last-synced state with the same MD5 in both registries.
    pub const fn with_same_md5(md5: Md5) -> LastSyncedMd5Pair {
        LastSyncedMd5Pair {
            remote: md5,
            local: md5,
        }
    }
}

/// Returns the known registries that resemble a remote registry, best match first. A registry matches if most of its
/// last-synced configs have the MD5 that `remote_md5` returns.
///
/// Nacos has no cluster ID, and one registry can be reached through its nodes, a load balancer or its database. A copy
/// passes this test too, so it never proves that two registries are the same.
pub fn resembling_registries(
    entries: &[LastSyncedEntry],
    remote_md5: impl Fn(&ConfigKey) -> Option<Md5>,
) -> Vec<RegistryId> {
    let mut scores = BTreeMap::<RegistryId, i64>::new();
    for entry in entries {
        let score = scores.entry(entry.registry).or_default();
        if let SyncKey::Config(key) = &entry.key {
            *score += if remote_md5(key) == Some(entry.md5s.remote) {
                1
            } else {
                -1
            };
        }
    }
    let mut matching_registries = Vec::from_iter(scores.into_iter().filter(|(_, score)| *score > 0));
    matching_registries.sort_by_key(|(_, score)| -score);
    matching_registries.into_iter().map(|(id, _)| id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::NamespaceId;

    #[test]
    fn equivalent_addresses_have_same_id() {
        let id = RegistryId::from_address("http://nacos.example:8848");
        for same in ["Nacos.example", "http://ann:secret@nacos.example:8848/nacos/"] {
            assert_eq!(RegistryId::from_address(same), id, "{same}");
        }
        assert_ne!(RegistryId::from_address("nacos.example:8849"), id);
        assert_eq!(RegistryId::from_address("a"), RegistryId(0x0cc1_75b9_c0f1_b6a8));
    }

    #[test]
    fn registry_is_recognized_by_unchanged_configs() {
        let database = RegistryId::from_address("db:3306/nacos");
        let md5 = Md5::of(b"content");
        let base = ["a", "b", "c"].map(|data_id| LastSyncedEntry {
            key: SyncKey::Config(ConfigKey::new(&NamespaceId::default(), "g", data_id)),
            md5s: LastSyncedMd5Pair::with_same_md5(md5),
            registry: database,
        });
        let matching = |present: &[&str]| {
            resembling_registries(&base, |key| present.contains(&key.data_id()).then_some(md5))
        };
        assert_eq!(matching(&["a", "b"]), [database]);
        assert_eq!(matching(&["a"]), []);
        assert_eq!(matching(&[]), []);
    }
}
