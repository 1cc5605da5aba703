//! Appends changes to the history of a config, and keeps track of its row range.

use storage::TablesBatch;

use super::{ApplyError, DAY_MS, PendingChanges};
use crate::config::change::VersionsAfterChange;
use crate::config::{Authorship, ConfigChangeResult, ConfigHistoryRow, Entry};
use crate::model::ConfigKey;
use crate::state::history_ranges::{self, HistoryRangeChange};
use crate::state::row_codec::{self, HistoryRowRange};
use crate::state::{HISTORY_TRIM_PER_PUBLISH_MAX, State};

impl State {
    /// Returns the row range of a config's history, including changes made by the log entries being applied.
    /// `stable` is the current stable version of the config.
    pub(super) fn history_row_range(
        &self,
        pending: &PendingChanges,
        key: &ConfigKey,
        stable: Option<&Entry>,
    ) -> Result<HistoryRangeChange, ApplyError> {
        if let Some(head) = pending.heads.get(key) {
            return Ok(*head);
        }
        let kept = match stable {
            Some(entry) => history_ranges::unpack(entry.history),
            None if self.orphans.may_contain(key) => None,
            None => Some(HistoryRowRange::default()),
        };
        let head = match kept {
            Some(head) => head,
            None => history_ranges::look_up_history_range(
                &self.tables,
                key,
                crate::state::has_single_voter(self.membership.as_ref()),
            )?,
        };
        Ok(HistoryRangeChange::new(head, stable.is_some()))
    }
}

impl HistoryRowRange {
    pub(in crate::state) fn len(self) -> u64 {
        self.next - self.oldest
    }

    pub(in crate::state) fn is_empty(self) -> bool {
        self.oldest == self.next
    }

    /// Resets the row range of an empty config history, so that its numbering restarts. An empty range is not stored,
    /// so the cached range must be reset immediately. Otherwise the next sequence number would depend on batch
    /// boundaries, and nodes would diverge.
    pub(super) fn reset_if_empty(self) -> HistoryRowRange {
        if self.is_empty() {
            HistoryRowRange::default()
        } else {
            self
        }
    }
}

/// Appends a row to a history and removes the oldest rows beyond the config's history limit. `is_own` is false for a
/// change imported from another registry. Returns the day of the row.
pub(super) fn append_history(
    batch: &mut TablesBatch,
    head: &mut HistoryRowRange,
    row: &ConfigHistoryRow,
    is_own: bool,
    authorship: &Authorship,
) -> u64 {
    let day = write_row(batch, head, row, is_own, authorship);
    head.ends_with_repetition = false;
    for _ in 0..HISTORY_TRIM_PER_PUBLISH_MAX {
        if head.len() <= u64::from(authorship.history_max) {
            break;
        }
        batch.delete(row_codec::HISTORY, &row_codec::history_key(&row.key, head.oldest));
        head.oldest += 1;
    }
    *head = head.reset_if_empty();
    day
}

/// Like [`append_history`], but a publish that changes nothing takes the place of no version.
///
/// Such a repetition needs a row, so that a rollback does not take an older change for the latest one. The row does not
/// count towards the limit, and the next row replaces it, unless a rollback looks past that one.
pub(super) fn append_or_replace_repetition(
    batch: &mut TablesBatch,
    head: &mut HistoryRowRange,
    edit: &ConfigChangeResult,
    authorship: &Authorship,
) -> u64 {
    if head.ends_with_repetition && !may_be_skipped_by_rollback(edit) {
        head.next -= 1;
    }
    if !edit.is_repetition() {
        return append_history(batch, head, &edit.history, true, authorship);
    }
    head.ends_with_repetition = true;
    write_row(batch, head, &edit.history, true, authorship)
}

/// True for the rotation of a secret, and for the removal of a gray version, which can complete a promotion.
fn may_be_skipped_by_rollback(edit: &ConfigChangeResult) -> bool {
    let (md5, attributes) = match &edit.after {
        VersionsAfterChange::Stable(stable) => (stable.entry.md5, &stable.entry.attributes),
        VersionsAfterChange::Gray(gray, _) => (gray.md5, &gray.attributes),
        VersionsAfterChange::NoGray(..) => return true,
        VersionsAfterChange::NoStable => return false,
    };
    md5 == edit.history.md5 && attributes.secret_versions != edit.history.attributes.secret_versions
}

/// Writes a row at the end of a history. Returns its day.
fn write_row(
    batch: &mut TablesBatch,
    head: &mut HistoryRowRange,
    row: &ConfigHistoryRow,
    is_own: bool,
    authorship: &Authorship,
) -> u64 {
    let key = &row.key;
    let written_ms = if is_own { row.at_ms } else { authorship.now_ms };
    // The days of the rows never decrease within a config's history, regardless of the proposers' clocks. So a trim
    // only ever removes rows from the start of a history.
    let day = if head.is_empty() {
        epoch_day(written_ms)
    } else {
        epoch_day(written_ms).max(head.day)
    };
    let history_key = row_codec::history_key(key, head.next);
    row_codec::put(
        batch,
        row_codec::HISTORY,
        &history_key,
        &row_codec::encode_history_row(row, day, is_own),
    );
    if day != head.day || head.is_empty() {
        batch.put(
            row_codec::HISTORY_DAY_INDEX,
            &row_codec::history_day_key(day, key),
            [],
        );
    }
    head.day = day;
    head.next += 1;
    day
}

/// Converts a time to days since the Unix epoch, in UTC. Earlier times map to day 0.
pub(in crate::state) fn epoch_day(ms: i64) -> u64 {
    ms.div_euclid(DAY_MS).try_into().unwrap_or(0)
}

/// First millisecond after a day; `i64::MAX` for days beyond the range of the clock.
pub(in crate::state) fn day_end_ms(day: u64) -> i64 {
    let next = i64::try_from(day).unwrap_or(i64::MAX).saturating_add(1);
    next.saturating_mul(DAY_MS)
}
