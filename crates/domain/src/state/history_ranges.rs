//! In-memory cache of the range of history rows of each config.
//!
//! Each write to a config needs the row range of its history. A table lookup would slow down as the number of
//! configs grows, so the range is cached in eight bytes next to the stable version. A key without a stable
//! version has no history unless it is one of the [`OrphanedHistories`]; the tables are read only for those.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use bytes::Bytes;
use storage::{StorageError, Tables};

use super::row_codec::{self, HistoryRowRange, RowError};
use super::{ApplyError, OpenError};
use crate::config::provenance::Provenance;
use crate::config::{Entry, PackedHistoryRange};
use crate::model::ConfigKey;

/// Marks a history without rows. No other packed row range has this value: for a history with rows, the upper
/// half holds the next row number, which is above 0.
const EMPTY_HISTORY_RANGE: u64 = 1;

/// The bit of a packed row range for [`HistoryRowRange::ends_with_repetition`].
const REPETITION_BIT: u64 = 1 << 31;

/// Maximum number of rows in a packed row range.
const PACKED_ROWS_MAX: u64 = 0x7fff;

/// Packs the row range of a config history into eight bytes: the next row number (32 bits), [`REPETITION_BIT`], the
/// number of rows (15) and the day of the newest row (16). Returns 0 if the range does not fit, and it must be looked
/// up in the tables: after 4 billion writes, with more than 32,767 rows, or after the year 2149.
pub(super) fn pack(head: HistoryRowRange) -> PackedHistoryRange {
    if head.is_empty() {
        return PackedHistoryRange(EMPTY_HISTORY_RANGE);
    }
    let repetition = if head.ends_with_repetition {
        REPETITION_BIT
    } else {
        0
    };
    match (u32::try_from(head.next), u16::try_from(head.day)) {
        (Ok(next), Ok(day)) if head.len() <= PACKED_ROWS_MAX => {
            PackedHistoryRange(u64::from(next) << 32 | repetition | head.len() << 16 | u64::from(day))
        }
        _ => PackedHistoryRange::default(),
    }
}

/// Decodes a history row range encoded by [`pack`]; `None` for 0.
pub(super) fn unpack(PackedHistoryRange(mark): PackedHistoryRange) -> Option<HistoryRowRange> {
    if mark <= EMPTY_HISTORY_RANGE {
        return (mark == EMPTY_HISTORY_RANGE).then(HistoryRowRange::default);
    }
    let next = mark >> 32;
    Some(HistoryRowRange {
        oldest: next - (mark >> 16 & PACKED_ROWS_MAX),
        next,
        day: mark & 0xffff,
        ends_with_repetition: mark & REPETITION_BIT != 0,
        // Only the ranges of configs with a stable version are packed.
        deletion: Provenance::default(),
    })
}

/// A change to the row range of a config's history, made by the log entries being applied.
#[derive(Clone, Copy, Debug)]
pub(super) struct HistoryRangeChange {
    /// The row range of the history after the change.
    pub(super) now: HistoryRowRange,
    /// Whether the history belonged to a key without a stable version before the current log entries were applied.
    was_orphan: bool,
}

impl HistoryRangeChange {
    /// Starts tracking changes to a history, from its current row range.
    pub(super) fn new(head: HistoryRowRange, has_stable: bool) -> HistoryRangeChange {
        HistoryRangeChange {
            now: head,
            was_orphan: !has_stable && !head.is_empty(),
        }
    }
}

/// Config keys that have a history but no stable version: deleted configs, and configs that have only gray versions.
/// The history of a deleted config is kept for a month, so there may be many keys; each takes about 15 bytes.
#[derive(Debug, Default)]
pub(super) struct OrphanedHistories {
    hasher: RandomState,
    /// Hashes of the config keys.
    hashes: HashSet<u64>,
    /// Hashes shared by two config keys. They are never removed: an unnecessary lookup is harmless, but a missing one
    /// would lose a history.
    shared: HashSet<u64>,
}

impl OrphanedHistories {
    /// Returns false if the config key is definitely not in the set. A hash collision can cause a false positive.
    pub(super) fn may_contain(&self, key: &ConfigKey) -> bool {
        !self.hashes.is_empty() && self.hashes.contains(&self.hasher.hash_one(key))
    }

    /// Updates the set after applied log entries have changed a history.
    pub(super) fn update_for_change(
        &mut self,
        key: &ConfigKey,
        change: &HistoryRangeChange,
        has_stable: bool,
    ) {
        let is_orphan = !has_stable && !change.now.is_empty();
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

/// Attaches the history row range to each config, and returns the config keys that have a history but no stable
/// version. Calls `on_orphan` at least once for each of those. `configs` must be sorted by key.
///
/// This runs after the config scan instead of concurrently, because each scan keeps one block of every sorted run of
/// the LSM tree in memory.
pub(super) fn load(
    tables: &Tables,
    configs: &mut [Arc<Entry>],
    is_lone: bool,
    mut on_orphan: impl FnMut(&ConfigKey, HistoryRowRange),
) -> Result<OrphanedHistories, OpenError> {
    let stored = tables.scan(row_codec::HISTORY_RANGES, &[]).map(|row| {
        let (name, row) = row?;
        Ok((name, row_codec::read_history_row_range(row)?))
    });
    match attach_history_ranges(configs, stored, &mut on_orphan) {
        Err(OpenError::Storage(error)) if is_lone && is_corruption(tables, &error) => attach_history_ranges(
            configs,
            rebuild_history_ranges::<OpenError>(tables, &[])?
                .into_iter()
                .map(Ok),
            &mut on_orphan,
        ),
        attached => attached,
    }
}

/// Reads the row range of a config's history from the tables.
pub(super) fn look_up_history_range(
    tables: &Tables,
    key: &ConfigKey,
    is_lone: bool,
) -> Result<HistoryRowRange, ApplyError> {
    let head = match tables.get(row_codec::HISTORY_RANGES, key.as_bytes()) {
        Err(error) if is_lone && is_corruption(tables, &error) => {
            rebuild_history_ranges::<ApplyError>(tables, &row_codec::history_prefix(key))?
                .remove(key.as_bytes())
        }
        row => row?.map(row_codec::read_history_row_range).transpose()?,
    };
    Ok(head.unwrap_or_default())
}

fn is_corruption(tables: &Tables, error: &StorageError) -> bool {
    !error.is_os_error() && !tables.verifier().verify_now().state.is_empty()
}

/// Rebuilds the row ranges of config histories from the history rows with this key prefix. Only a sole voter
/// does this, to replace corrupt ranges. A member of a larger cluster is repaired from its peers.
fn rebuild_history_ranges<E>(tables: &Tables, prefix: &[u8]) -> Result<BTreeMap<Bytes, HistoryRowRange>, E>
where
    E: From<StorageError> + From<RowError>,
{
    let mut heads = BTreeMap::new();
    for row in tables.scan(row_codec::HISTORY, prefix) {
        let (key, row) = row?;
        let name = Bytes::copy_from_slice(row_codec::read_history_config_key(&key)?.as_bytes());
        let sequence = row_codec::read_history_sequence(&key)?;
        let head = heads.entry(name).or_insert(HistoryRowRange {
            oldest: sequence,
            ..HistoryRowRange::default()
        });
        (head.next, head.day) = (sequence + 1, row_codec::read_history_day(row)?);
    }
    Ok(heads)
}

/// Attaches each history row range to its config in one pass. Both inputs are sorted by key.
fn attach_history_ranges(
    configs: &mut [Arc<Entry>],
    heads: impl Iterator<Item = Result<(Bytes, HistoryRowRange), OpenError>>,
    on_orphan: &mut impl FnMut(&ConfigKey, HistoryRowRange),
) -> Result<OrphanedHistories, OpenError> {
    let mut configs = configs.iter_mut().peekable();
    let mut orphans = OrphanedHistories::default();
    for head in heads {
        let (name, head) = head?;
        while let Some(config) = configs.next_if(|config| config.key.as_bytes() < &name[..]) {
            Arc::make_mut(config).history = pack(HistoryRowRange::default());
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
        on_orphan(&key, head);
    }
    for config in configs {
        Arc::make_mut(config).history = pack(HistoryRowRange::default());
    }
    Ok(orphans)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_history_range_round_trips_or_requires_lookup() {
        let head = |oldest, next, day| HistoryRowRange {
            oldest,
            next,
            day,
            ..HistoryRowRange::default()
        };
        let max = u64::from(u32::MAX);
        for kept in [
            HistoryRowRange::default(),
            head(0, 1, 0),
            head(0, 1, 20_440),
            head(7, 107, 65_535),
            head(max - 32_767, max, 1),
            HistoryRowRange {
                ends_with_repetition: true,
                ..head(7, 108, 65_535)
            },
        ] {
            assert_eq!(unpack(pack(kept)), Some(kept));
        }
        for unknown in [head(0, 1, 65_536), head(0, 32_768, 1), head(max, max + 1, 1)] {
            assert_eq!(unpack(pack(unknown)), None);
        }
        assert_eq!(
            unpack(PackedHistoryRange::default()),
            None,
            "an entry as the tables give it"
        );
    }

    /// When two config keys share a hash, removing one must not remove the other.
    #[test]
    fn removing_key_keeps_other_key_with_same_hash() {
        let key = ConfigKey::new(&crate::model::NamespaceId::default(), "g", "d");
        let head = |next| HistoryRowRange {
            oldest: 0,
            next,
            day: 1,
            ..HistoryRowRange::default()
        };
        let mut orphans = OrphanedHistories::default();
        let come = HistoryRangeChange {
            now: head(1),
            was_orphan: false,
        };
        let go = HistoryRangeChange {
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
