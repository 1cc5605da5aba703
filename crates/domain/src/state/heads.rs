//! The heads of config histories, kept in memory.
//!
//! Each write to a config needs the head of its history. A lookup in the tables would become slower with the number of
//! configs, so the head is kept in eight bytes beside the formal version. A name without a formal version has no
//! history, unless it is one of the [`Orphans`]; only for these are the tables read.

use std::collections::HashSet;
use std::hash::{BuildHasher, RandomState};

use bytes::Bytes;
use storage::{Rows, Tables};

use super::OpenError;
use super::rows::{self, HistoryHead};
use crate::config::HistoryMark;
use crate::model::ConfigKey;

/// Marks a history without rows. No other head has this value: for a history with rows, the upper half holds the next
/// row number, which is above 0.
const EMPTY: u64 = 1;

/// Packs a head into eight bytes: the next row number (32 bits), the number of rows (16) and the day of the newest row
/// (16). Returns 0 if the head does not fit, and it must be looked up in the tables: after 4 billion writes, with more
/// than 65,535 rows, or after the year 2149.
pub(super) fn pack(head: HistoryHead) -> HistoryMark {
    if head.is_empty() {
        return HistoryMark(EMPTY);
    }
    let parts = (
        u32::try_from(head.next),
        u16::try_from(head.len()),
        u16::try_from(head.day),
    );
    match parts {
        (Ok(next), Ok(len), Ok(day)) => {
            HistoryMark(u64::from(next) << 32 | u64::from(len) << 16 | u64::from(day))
        }
        _ => HistoryMark::default(),
    }
}

/// The reverse of [`pack`]; `None` for 0.
pub(super) fn unpack(HistoryMark(mark): HistoryMark) -> Option<HistoryHead> {
    if mark <= EMPTY {
        return (mark == EMPTY).then(HistoryHead::default);
    }
    let next = mark >> 32;
    Some(HistoryHead {
        oldest: next - (mark >> 16 & 0xffff),
        next,
        day: mark & 0xffff,
    })
}

/// A history head that was changed by the current range.
#[derive(Clone, Copy, Debug)]
pub(super) struct HeadChange {
    /// The changed head.
    pub(super) now: HistoryHead,
    /// Whether the history belonged to a name without a formal version before the range.
    was_orphan: bool,
}

impl HeadChange {
    /// Begins with an unchanged head.
    pub(super) fn new(head: HistoryHead, has_formal: bool) -> HeadChange {
        HeadChange {
            now: head,
            was_orphan: !has_formal && !head.is_empty(),
        }
    }
}

/// Names that have a history but no formal version: deleted configs, and configs that only have variants. The history
/// of a deleted config is kept for a month, so there may be many names; each takes about 15 bytes.
#[derive(Debug, Default)]
pub(super) struct Orphans {
    hasher: RandomState,
    /// Hashes of the names.
    hashes: HashSet<u64>,
    /// Hashes shared by two names. They are never removed: an unnecessary lookup is harmless, but a missing one would
    /// lose a history.
    shared: HashSet<u64>,
}

impl Orphans {
    /// False if the name is certainly not one of them; true may be a collision of hashes.
    pub(super) fn may_hold(&self, key: &ConfigKey) -> bool {
        !self.hashes.is_empty() && self.hashes.contains(&self.hasher.hash_one(key))
    }

    /// Updates the set after a range has changed a history.
    pub(super) fn note(&mut self, key: &ConfigKey, change: &HeadChange, has_formal: bool) {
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

/// Reads the heads from the tables while the configs are loaded in the same key order.
pub(super) struct HeadRows {
    rows: Rows,
    next: Option<(Bytes, Bytes)>,
    orphans: Orphans,
}

impl HeadRows {
    pub(super) fn of(tables: &Tables) -> HeadRows {
        HeadRows {
            rows: tables.scan(rows::HISTORY_HEADS, &[]),
            next: None,
            orphans: Orphans::default(),
        }
    }

    /// The head for this config. Keys must ascend from call to call. Heads in between belong to names without a config.
    pub(super) fn find(&mut self, key: &[u8]) -> Result<HistoryHead, OpenError> {
        while let Some((name, row)) = self.take()? {
            match name[..].cmp(key) {
                std::cmp::Ordering::Less => self.pass(&name)?,
                std::cmp::Ordering::Equal => return Ok(rows::read_history_head(row)?),
                std::cmp::Ordering::Greater => {
                    self.next = Some((name, row));
                    break;
                }
            }
        }
        Ok(HistoryHead::default())
    }

    /// All names without a config. To be called after [`HeadRows::find`] was called for every config.
    pub(super) fn orphans(mut self) -> Result<Orphans, OpenError> {
        while let Some((name, _)) = self.take()? {
            self.pass(&name)?;
        }
        Ok(self.orphans)
    }

    fn take(&mut self) -> Result<Option<(Bytes, Bytes)>, OpenError> {
        match self.next.take() {
            Some(row) => Ok(Some(row)),
            None => Ok(self.rows.next().transpose()?),
        }
    }

    fn pass(&mut self, name: &[u8]) -> Result<(), OpenError> {
        let key = ConfigKey::from_bytes(name).ok_or_else(|| rows::RowError {
            table: "history heads",
            why: "the key is malformed".into(),
        })?;
        let hash = self.orphans.hasher.hash_one(&key);
        self.orphans.add(hash);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_comes_back_or_is_looked_up() {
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
            unpack(HistoryMark::default()),
            None,
            "an entry as the tables give it"
        );
    }

    /// When two names share a hash, removing one must not remove the other.
    #[test]
    fn a_hash_that_two_names_had_stays() {
        let key = ConfigKey::new(&crate::model::NamespaceId::default(), "g", "d");
        let head = |next| HistoryHead {
            oldest: 0,
            next,
            day: 1,
        };
        let mut orphans = Orphans::default();
        let come = HeadChange {
            now: head(1),
            was_orphan: false,
        };
        let go = HeadChange {
            now: head(2),
            was_orphan: true,
        };
        orphans.note(&key, &come, false);
        assert!(orphans.may_hold(&key));
        orphans.note(&key, &go, true);
        assert!(!orphans.may_hold(&key));
        orphans.note(&key, &come, false);
        orphans.note(&key, &come, false);
        orphans.note(&key, &go, true);
        assert!(orphans.may_hold(&key));
    }
}
