//! The sync base: what this cluster and a remote registry last had in common, by registry and item.

use std::ops::{Index, IndexMut};

use super::fingerprint::UNCERTAIN;
use super::{Field, Fingerprint, RegistryId, SyncKey, SyncRecord};
use crate::model::Md5;

/// Maximum number of registries that have a base.
pub const REGISTRIES_MAX: usize = 16;
/// Maximum number of additional addresses of a registry.
pub const ALIASES_MAX: usize = 64;
/// An expected revision that matches every stored base, which makes the update unconditional.
pub const ANY_REVISION: u64 = u64::MAX;

/// One of the two registries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SyncSide {
    /// The remote registry.
    #[default]
    Remote,
    /// This cluster.
    Local,
}

impl SyncSide {
    /// Why an item is undecided if its deletion on this side is held. The command line recognizes these texts, also from
    /// 0.7 nodes, so they must not change.
    pub fn held_deletion_reason(self) -> &'static str {
        match self {
            SyncSide::Local => "its deletion in this cluster is held",
            SyncSide::Remote => "its deletion in the remote registry is held",
        }
    }

    /// The opposite side.
    #[must_use]
    pub fn other(self) -> SyncSide {
        match self {
            SyncSide::Remote => SyncSide::Local,
            SyncSide::Local => SyncSide::Remote,
        }
    }
}

/// A value for each side.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sides<T> {
    /// The value for this cluster.
    pub local: T,
    /// The value for the remote registry.
    pub remote: T,
}

impl<T> Sides<T> {
    /// The same value for both sides.
    pub fn both(value: T) -> Sides<T>
    where
        T: Clone,
    {
        Sides {
            local: value.clone(),
            remote: value,
        }
    }

    /// Converts both values.
    pub fn map<'a, U>(&'a self, convert: impl Fn(&'a T) -> U) -> Sides<U> {
        Sides {
            local: convert(&self.local),
            remote: convert(&self.remote),
        }
    }
}

impl<T> Index<SyncSide> for Sides<T> {
    type Output = T;

    fn index(&self, side: SyncSide) -> &T {
        match side {
            SyncSide::Local => &self.local,
            SyncSide::Remote => &self.remote,
        }
    }
}

impl<T> IndexMut<SyncSide> for Sides<T> {
    fn index_mut(&mut self, side: SyncSide) -> &mut T {
        match side {
            SyncSide::Local => &mut self.local,
            SyncSide::Remote => &mut self.remote,
        }
    }
}

/// The last common state of an item; `None` if neither side had it. The two versions can differ, for example if one
/// side stores ciphertext.
pub type Synced = Option<Sides<Fingerprint>>;

/// The base of one item for one registry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ItemBase {
    /// The index of the log entry that wrote this base; 0 if it is not stored. In an update, this is the revision that
    /// the stored base must still have.
    pub revision: u64,
    /// The last common state.
    pub synced: Synced,
    /// The index of the log entry that last changed `synced`. In an update, 0 means the update's own log index.
    pub synced_at: u64,
    /// A remote write whose outcome is not recorded yet.
    pub pending: Option<PendingWrite>,
    /// The MD5 of the version that lost a conflict, until an operator dismisses it.
    pub conflict: Option<Md5>,
    /// For an undecided item, the local and remote versions between which an operator must choose.
    pub undecided: Option<Sides<Option<Fingerprint>>>,
    /// Whether this base was copied from a similar registry, and the registry that got the copy has not yet been seen to
    /// have the same item.
    pub is_copied: bool,
    /// Whether an operator has chosen a side for the item. `synced` is then the discarded version, so that the chosen
    /// version counts as the only change.
    pub is_chosen: bool,
    /// Whether a client has registered the instance in this cluster since the remote registry was last seen to have it.
    /// Such an instance wins over a remote deletion, even if its values are unchanged.
    pub is_registered: bool,
    /// Whether the remote registry was restored from a backup since `synced`, or has changed the item after a finish. Any
    /// difference is then undecided.
    pub is_distrusted: bool,
    /// The side from which the sync deletes the item if an operator agrees.
    pub held_deletion: Option<SyncSide>,
}

/// A remote write that is not confirmed yet. It is recorded in the base before the request is sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingWrite {
    /// The common state if the write takes effect.
    pub after: Synced,
    /// The fields that the write changes.
    pub fields: Vec<Field>,
    /// When the pending write was committed to the log, as Unix time in milliseconds.
    pub at_ms: i64,
}

impl PendingWrite {
    /// Whether the remote item has the written values.
    pub fn is_visible(&self, remote: Option<&Fingerprint>) -> bool {
        match (&self.after, remote) {
            (Some(after), Some(remote)) => !remote
                .differences(&after.remote)
                .iter()
                .any(|field| self.fields.contains(field)),
            (after, remote) => after.is_none() && remote.is_none(),
        }
    }
}

impl ItemBase {
    /// Whether this base records only that the item was missing on both sides.
    pub fn is_tombstone(&self) -> bool {
        self.synced.is_none() && self.pending.is_none() && self.undecided.is_none() && !self.is_distrusted
    }

    /// Returns the next base of the item, with `synced` as the last common state.
    #[must_use]
    pub fn with_synced(&self, synced: Synced) -> ItemBase {
        ItemBase {
            revision: self.revision,
            synced_at: if synced == self.synced && self.pending.is_none() {
                self.synced_at
            } else {
                0
            },
            conflict: self.conflict.filter(|_| synced.is_some()),
            is_registered: self.is_registered && synced.is_some(),
            synced,
            ..ItemBase::default()
        }
    }

    /// Records that the remote registry either did not store these fields, or changed them immediately.
    pub fn mark_uncertain(&mut self, fields: &[Field]) {
        for fingerprint in self
            .synced
            .iter_mut()
            .flat_map(|versions| [&mut versions.local, &mut versions.remote])
        {
            fingerprint
                .fields
                .extend(fields.iter().map(|field| (*field, UNCERTAIN)));
        }
    }

    /// The record that replaces this one after the remote registry was restored from a backup.
    #[must_use]
    pub fn distrusted(&self) -> ItemBase {
        ItemBase {
            is_distrusted: true,
            ..self.with_synced(self.synced.clone())
        }
    }

    /// The versions between which a user must choose, if the item is undecided or its deletion is held.
    pub fn choices(&self) -> Option<Sides<Option<Fingerprint>>> {
        if self.undecided.is_some() {
            return self.undecided.clone();
        }
        let remaining_side = self.held_deletion?;
        let mut versions = Sides::default();
        versions[remaining_side] = Some(self.synced.as_ref()?[remaining_side].clone());
        Some(versions)
    }

    /// Resolves an undecided item: the other side's version becomes the base, so that `kept` counts as the only change.
    pub fn choose(&self, kept: SyncSide) -> Option<ItemBase> {
        let discarded = self.choices()?[kept.other()].clone();
        Some(ItemBase {
            is_chosen: true,
            is_registered: false,
            synced_at: 0,
            ..self.with_synced(discarded.map(Sides::both))
        })
    }
}

impl From<SyncRecord> for ItemBase {
    fn from(record: SyncRecord) -> ItemBase {
        match record {
            SyncRecord::InSync { md5s, loser_md5, .. } => ItemBase {
                synced: Some(md5s.map(|md5| (*md5).into())),
                conflict: loser_md5,
                ..ItemBase::default()
            },
            SyncRecord::RemoteCopy => ItemBase::default(),
        }
    }
}

/// The bases of one item for all registries.
pub type ItemBases = Vec<(RegistryId, ItemBase)>;

/// The bases that a comparison of one item uses.
#[derive(Clone, Debug, Default)]
pub struct KnownBases {
    /// The base for the compared registry.
    pub own: ItemBase,
    /// The bases of registries that may be the same one under another address.
    pub resembling: Vec<ItemBase>,
    /// Whether the last sync of the item's namespace was finished. The remote registry is then out of use, so a change
    /// there may be an old value from a backup.
    pub is_finished: bool,
}

impl KnownBases {
    /// Returns bases that equal the target's current version, so that every difference counts as a change in the
    /// source.
    #[must_use]
    pub fn assuming_target_unchanged(&self, target: Option<&Fingerprint>) -> KnownBases {
        KnownBases {
            own: self.own.with_synced(target.cloned().map(Sides::both)),
            ..KnownBases::default()
        }
    }
}

/// A remote registry for which this cluster stores sync bases.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KnownRegistry {
    /// The ID derived from the first address of the registry.
    pub id: RegistryId,
    /// The address of the registry; empty if rnacos 0.5 recorded its bases.
    pub address: String,
    /// The addresses that an operator has declared to be the same registry.
    pub aliases: Vec<RegistryId>,
    /// Other registries that may be this one under another address, because most of their configs matched.
    pub resembles: Vec<RegistryId>,
    /// Whether the base stems from version 0.5, which recorded no gray versions.
    pub is_carried_over: bool,
    /// The log index at which an import, export or sync last opened the bases of this registry.
    pub used_at: u64,
    /// The log index of the most recent removal of a deleted item's base.
    pub dropped_at: u64,
}

impl KnownRegistry {
    /// Whether the registry has this address.
    pub fn has_address(&self, id: RegistryId) -> bool {
        self.id == id || self.aliases.contains(&id)
    }
}

/// The precondition of a local sync write. The command is applied only if the item and its base are unchanged, and the
/// new base is stored atomically with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncGuard {
    /// The registry from which the item is copied.
    pub registry: RegistryId,
    /// The key of the item.
    pub key: SyncKey,
    /// The local version that the command replaces.
    pub expected: Option<Fingerprint>,
    /// The base to store with the write. Its `revision` is that of the base it replaces, so that a concurrent update of
    /// the base is detected.
    pub base: ItemBase,
}
