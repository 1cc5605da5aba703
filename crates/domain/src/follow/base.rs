//! The sync base: the MD5s of a config, persistent instance or namespace when it was last in sync between this cluster
//! and a remote registry. Import, `follow` and export share the same sync records, so each of them can detect which
//! side has changed since any of them last ran.

use std::collections::BTreeMap;

use super::{BaseMd5s, SyncKey};
use crate::model::{ConfigKey, Md5, without_credentials};

/// Identifies the registry of a sync record by a hash of its address. The hash is persisted, so it must be stable
/// across versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RegistryId(pub u64);

impl RegistryId {
    /// The registry of the current sync task, regardless of its address.
    pub const CURRENT_SYNC_TASK: RegistryId = RegistryId(0);

    /// Computes the ID of an address. The scheme, credentials, default port and default path do not affect it.
    pub fn from_address(address: &str) -> RegistryId {
        let address = without_credentials(address.trim()).to_lowercase();
        let place = address.split_once("://").map_or(&*address, |(_, place)| place);
        let place = place.trim_end_matches('/');
        let place = place.strip_suffix("/nacos").unwrap_or(place);
        let place = place.strip_suffix(":8848").unwrap_or(place);
        let digest = Md5::of(place.as_bytes()).0;
        let hash = digest
            .iter()
            .take(8)
            .fold(0, |hash, byte| hash << 8 | u64::from(*byte));
        RegistryId(hash.max(1))
    }

    /// Parses the output of [`std::fmt::Display`]. Rejects [`RegistryId::CURRENT_SYNC_TASK`], which is internal to the sync
    /// worker.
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

/// The sync base of one config, persistent instance or namespace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncBaseEntry {
    /// The config, instance or namespace.
    pub about: SyncKey,
    /// The local and remote MD5s at the last sync.
    pub agreed: BaseMd5s,
    /// The remote registry.
    pub registry: RegistryId,
}

impl BaseMd5s {
    /// The sync base of a namespace, which records only that it existed on both sides.
    pub const NAMESPACE_EXISTS: BaseMd5s = BaseMd5s::with_same_md5(Md5([0; 16]));

    /// Creates a sync base with the same MD5 on both sides.
    pub const fn with_same_md5(md5: Md5) -> BaseMd5s {
        BaseMd5s {
            theirs: md5,
            ours: md5,
        }
    }
}

/// Selects the stored registry IDs that refer to the registry at `addresses`. `md5_there` returns the MD5s of
/// that registry's configs.
///
/// Nacos has no cluster ID, and one registry can be reached through its nodes, a load balancer or its database. So
/// another ID also matches if most of its configs are unchanged in the remote registry. An unrelated or empty registry
/// fails that test, so its missing configs are not mistaken for deletions.
pub fn matching_registries(
    base: &[SyncBaseEntry],
    addresses: &[RegistryId],
    md5_there: impl Fn(&ConfigKey) -> Option<Md5>,
) -> Vec<RegistryId> {
    let mut majorities = BTreeMap::<RegistryId, i64>::new();
    for entry in base {
        let majority = majorities.entry(entry.registry).or_default();
        if let SyncKey::Config(key) = &entry.about {
            *majority += if md5_there(key) == Some(entry.agreed.theirs) {
                1
            } else {
                -1
            };
        }
    }
    majorities.retain(|id, majority| addresses.contains(id) || *majority > 0);
    majorities.into_keys().collect()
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
    fn base_applies_by_address_or_if_most_configs_are_unchanged() {
        let (database, node) = (
            RegistryId::from_address("db:3306/nacos"),
            RegistryId::from_address("node"),
        );
        let md5 = Md5::of(b"content");
        let base = ["a", "b", "c"].map(|data_id| SyncBaseEntry {
            about: SyncKey::Config(ConfigKey::new(&NamespaceId::default(), "g", data_id)),
            agreed: BaseMd5s::with_same_md5(md5),
            registry: database,
        });
        let matching = |address, present: &[&str]| {
            matching_registries(&base, &[address], |key| {
                present.contains(&key.data_id()).then_some(md5)
            })
        };
        assert_eq!(matching(node, &["a", "b"]), [database]);
        assert_eq!(matching(node, &["a"]), []);
        assert_eq!(matching(database, &[]), [database]);
    }
}
