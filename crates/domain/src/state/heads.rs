//! The heads of config histories, kept in memory.
//!
//! Each write to a config needs the head of its history. A table lookup would slow down as the number of configs grows,
//! so the head is cached in eight bytes next to the stable version. A key without a stable version has no history
//! unless it is one of the [`OrphanedHistories`]; the tables are read only for those.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use bytes::Bytes;
use storage::{StorageError, Tables};

use super::rows::{self, HistoryHead, RowError};
use super::{ApplyError, OpenError};
use crate::config::{Entry, HistoryPosition};
use crate::model::ConfigKey;

/// Marks a history without rows. No other head has this value: for a history with rows, the upper half holds the next
/// row number, which is above 0.
const EMPTY_HISTORY_HEAD: u64 = 1;

/// Packs a head into eight bytes: the next row number (32 bits), the number of rows (16) and the day of the newest row
/// (16). Returns 0 if the head does not fit, and it must be looked up in the tables: after 4 billion writes, with more
/// than 65,535 rows, or after the year 2149.
pub(super) fn pack(head: HistoryHead) -> HistoryPosition {
    if head.is_empty() {
        return HistoryPosition(EMPTY_HISTORY_HEAD);
    }
    let parts = (
        u32::try_from(head.next),
        u16::try_from(head.len()),
        u16::try_from(head.day),
    );
    match parts {
        (Ok(next), Ok(len), Ok(day)) => {
            HistoryPosition(u64::from(next) << 32 | u64::from(len) << 16 | u64::from(day))
        }
        _ => HistoryPosition::default(),
    }
}

/// The inverse of [`pack`]; `None` for 0.
pub(super) fn unpack(HistoryPosition(mark): HistoryPosition) -> Option<HistoryHead> {
    if mark <= EMPTY_HISTORY_HEAD {
        return (mark == EMPTY_HISTORY_HEAD).then(HistoryHead::default);
    }
    let next = mark >> 32;
    Some(HistoryHead {
        oldest: next - (mark >> 16 & 0xffff),
        next,
        day: mark & 0xffff,
    })
}

/// A history head that was changed by the log entries being applied.
#[derive(Clone, Copy, Debug)]
pub(super) struct HeadChange {
    /// The row range of the history after the change.
    pub(super) now: HistoryHead,
    /// Whether the history belonged to a key without a stable version before the current log entries were applied.
    was_orphan: bool,
}

impl HeadChange {
    /// Starts tracking changes to a history, from its current row range.
    pub(super) fn new(head: HistoryHead, has_formal: bool) -> HeadChange {
        HeadChange {
            now: head,
            was_orphan: !has_formal && !head.is_empty(),
        }
    }
}

/// Config keys that have a history but no stable version: deleted configs, and configs that have only gray versions.
/// The history of a deleted config is kept for a month, so there may be many keys; each takes about 15 bytes.
#[derive(Debug, Default)]
pub(super) struct OrphanedHistories {
    hasher: RandomState,
    /// Hashes of the keys.
    hashes: HashSet<u64>,
    /// Hashes shared by two keys. They are never removed: an unnecessary lookup is harmless, but a missing one would
    /// lose a history.
    shared: HashSet<u64>,
}

impl OrphanedHistories {
    /// Returns false if the key is definitely not in the set. A hash collision can cause a false positive.
    pub(super) fn may_contain(&self, key: &ConfigKey) -> bool {
        !self.hashes.is_empty() && self.hashes.contains(&self.hasher.hash_one(key))
    }

    /// Updates the set after applied log entries have changed a history.
    pub(super) fn update_for_change(&mut self, key: &ConfigKey, change: &HeadChange, has_formal: bool) {
        let is_orphan = !has_formal && !change.now.is_empty();
        if is_orphan == change.was_orphan {
            return;
        }
        let hash = self.hasher.hash_one(key);
        if is_orphan {
            self.add(hash);
        } else if !self.shared.contains(&hash) {
            self.hashes.remove(&hash);
        }
    }

    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.hashes.len()
    }

    fn add(&mut self, hash: u64) {
        if !self.hashes.insert(hash) {
            self.shared.insert(hash);
        }
    }
}

/// Attaches the history head to each config, and returns the keys that have no config. `configs` must be sorted by key.
///
/// This runs after the config scan instead of concurrently, because each scan keeps one block of every stored run in
/// memory.
pub(super) fn load(
    tables: &Tables,
    configs: &mut [Arc<Entry>],
    is_lone: bool,
) -> Result<OrphanedHistories, OpenError> {
    let stored = tables.scan(rows::HISTORY_HEADS, &[]).map(|row| {
        let (name, row) = row?;
        Ok((name, rows::read_history_head(row)?))
    });
    match attach_heads(configs, stored) {
        Err(OpenError::Storage(error)) if is_lone && is_corruption(tables, &error) => attach_heads(
            configs,
            rebuild_heads::<OpenError>(tables, &[])?.into_iter().map(Ok),
        ),
        attached => attached,
    }
}

/// Reads the head (row range) of a config's history from the tables.
pub(super) fn look_up_head(
    tables: &Tables,
    key: &ConfigKey,
    is_lone: bool,
) -> Result<HistoryHead, ApplyError> {
    let head = match tables.get(rows::HISTORY_HEADS, key.as_bytes()) {
        Err(error) if is_lone && is_corruption(tables, &error) => {
            rebuild_heads::<ApplyError>(tables, &rows::history_prefix(key))?.remove(key.as_bytes())
        }
        row => row?.map(rows::read_history_head).transpose()?,
    };
    Ok(head.unwrap_or_default())
}

fn is_corruption(tables: &Tables, error: &StorageError) -> bool {
    !error.is_os_error() && !tables.verifier().verify_now().state.is_empty()
}

/// Rebuilds the heads from the history rows with this key prefix. Only a sole voter does this, to replace damaged
/// heads. A member of a larger cluster is repaired from its peers.
fn rebuild_heads<E>(tables: &Tables, prefix: &[u8]) -> Result<BTreeMap<Bytes, HistoryHead>, E>
where
    E: From<StorageError> + From<RowError>,
{
    let mut heads = BTreeMap::new();
    for row in tables.scan(rows::HISTORY, prefix) {
        let (key, row) = row?;
        let name = Bytes::copy_from_slice(rows::read_history_config_key(&key)?.as_bytes());
        let sequence = rows::read_history_sequence(&key)?;
        let head = heads.entry(name).or_insert(HistoryHead {
            oldest: sequence,
            ..HistoryHead::default()
        });
        (head.next, head.day) = (sequence + 1, rows::read_history_day(row)?);
    }
    Ok(heads)
}

/// Attaches each history head to its config in one pass. Both inputs are sorted by key.
fn attach_heads(
    configs: &mut [Arc<Entry>],
    heads: impl Iterator<Item = Result<(Bytes, HistoryHead), OpenError>>,
) -> Result<OrphanedHistories, OpenError> {
    let (mut configs, mut orphans) = (configs.iter_mut().peekable(), OrphanedHistories::default());
    for head in heads {
        let (name, head) = head?;
        while let Some(config) = configs.next_if(|config| config.key.as_bytes() < &name[..]) {
            Arc::make_mut(config).history = pack(HistoryHead::default());
        }
        if let Some(config) = configs.next_if(|config| config.key.as_bytes() == &name[..]) {
            Arc::make_mut(config).history = pack(head);
            continue;
        }
        let key = ConfigKey::from_bytes(&name).ok_or_else(|| RowError {
            table: "history heads",
            why: "malformed row key".into(),
        })?;
        orphans.add(orphans.hasher.hash_one(&key));
    }
    for config in configs {
        Arc::make_mut(config).history = pack(HistoryHead::default());
    }
    Ok(orphans)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn head_round_trips_or_requires_lookup() {
        let head = |oldest, next, day| HistoryHead { oldest, next, day };
        let most = u64::from(u32::MAX);
        for kept in [
            HistoryHead::default(),
            head(0, 1, 0),
            head(0, 1, 20_440),
            head(7, 107, 65_535),
            head(most - 65_535, most, 1),
        ] {
            assert_eq!(unpack(pack(kept)), Some(kept));
        }
        for unknown in [head(0, 1, 65_536), head(0, 65_536, 1), head(most, most + 1, 1)] {
            assert_eq!(unpack(pack(unknown)), None);
        }
        assert_eq!(
            unpack(HistoryPosition::default()),
            None,
            "an entry as the tables give it"
        );
    }

    /// When two keys share a hash, removing one must not remove the other.
    #[test]
    fn colliding_hash_is_never_removed() {
        let key = ConfigKey::new(&crate::model::NamespaceId::default(), "g", "d");
        let head = |next| HistoryHead {
            oldest: 0,
            next,
            day: 1,
        };
        let mut orphans = OrphanedHistories::default();
        let come = HeadChange {
            now: head(1),
            was_orphan: false,
        };
        let go = HeadChange {
            now: head(2),
            was_orphan: true,
        };
        orphans.update_for_change(&key, &come, false);
        assert!(orphans.may_contain(&key));
        orphans.update_for_change(&key, &go, true);
        assert!(!orphans.may_contain(&key));
        orphans.update_for_change(&key, &come, false);
        orphans.update_for_change(&key, &come, false);
        orphans.update_for_change(&key, &go, true);
        assert!(orphans.may_contain(&key));
    }
}
