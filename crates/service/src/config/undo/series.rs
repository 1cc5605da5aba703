//! Finds the releases that an undo by change message treats as one.

use super::{ReleaseSummary, ReleasesByLogIndex};
use domain::config::ConfigHistoryRow;

/// Maximum gap between releases with the same reason and author that count as one release, in milliseconds. Scripts
/// publish configs one at a time.
const RELEASE_GAP_MAX_MS: i64 = 2_000;

/// Number of consecutive rows from before a series after which the search ends. One is not enough, because the clocks of
/// the nodes differ.
const CONSECUTIVE_OLD_ROWS_MAX: usize = 1_000;

/// The latest release and those that its author made directly before it, newest first, with their log indexes.
pub(super) fn latest_series(releases: &ReleasesByLogIndex) -> impl Iterator<Item = (&u64, &ReleaseSummary)> {
    let author = releases.last_key_value().map(|(_, release)| &release.author);
    let mut later_ms: Option<i64> = None;
    let by_author = releases
        .iter()
        .rev()
        .filter(move |(_, release)| Some(&release.author) == author);
    by_author.take_while(move |(_, release)| {
        let later_ms = later_ms.replace(release.at_ms);
        later_ms.is_none_or(|later_ms| later_ms - release.at_ms <= RELEASE_GAP_MAX_MS)
    })
}

/// Detects when a search from the newest history row to the oldest has passed the start of the latest series.
#[derive(Default)]
pub(super) struct SearchEnd {
    /// Log index and time of the oldest release in the series, when it was last computed.
    start: Option<(u64, i64)>,
    old_rows: usize,
}

impl SearchEnd {
    /// Whether neither `row` nor an older row can extend the latest series of the releases that were `found` so far.
    pub(super) fn is_reached(&mut self, row: &ConfigHistoryRow, found: &ReleasesByLogIndex) -> bool {
        // An imported row has the time of its original change.
        if row.release == 0 {
            return false;
        }

        let is_before =
            |(index, at_ms): (u64, i64)| row.id.log_index() < index && at_ms - row.at_ms > RELEASE_GAP_MAX_MS;
        if self.start.is_none_or(is_before) {
            let oldest = latest_series(found).last();
            self.start = oldest.map(|(index, release)| (*index, release.at_ms));
        }
        if self.start.is_some_and(is_before) {
            self.old_rows += 1;
        } else {
            self.old_rows = 0;
        }
        self.old_rows > CONSECUTIVE_OLD_ROWS_MAX
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use domain::config::{ConfigId, HistoryId, Operation, VersionSelector};
    use domain::model::{ConfigKey, Md5, NamespaceId};

    use super::*;

    fn row_at(at_ms: i64) -> ConfigHistoryRow {
        ConfigHistoryRow {
            id: HistoryId(1),
            key: ConfigKey::new(&NamespaceId::new(""), "g", "other"),
            config_id: ConfigId(1),
            operation: Operation::Update,
            version: VersionSelector::Stable,
            gray_base: None,
            content: Bytes::new(),
            md5: Md5::of(b""),
            attributes: Default::default(),
            has_all_attributes: true,
            at_ms,
            user: "bob".into(),
            ip: Box::default(),
            message: Box::default(),
            approval: None,
            release: 1,
        }
    }

    #[test]
    fn search_ends_only_after_many_rows_from_before_the_series() {
        let release = |id, at_ms| {
            let author = "ann".to_owned();
            (id, ReleaseSummary { id, at_ms, author })
        };
        let mut end = SearchEnd::default();
        let mut ends_at = |at_ms, found: &ReleasesByLogIndex| {
            (0..=CONSECUTIVE_OLD_ROWS_MAX).any(|_| end.is_reached(&row_at(at_ms), found))
        };
        let mut found = ReleasesByLogIndex::new();
        assert!(!ends_at(20_000, &found));
        found.extend([release(9, 10_000)]);
        assert!(!ends_at(8_000, &found));
        found.extend([release(8, 8_000)]);
        assert!(!ends_at(6_000, &found));
        assert!(ends_at(5_999, &found));
    }
}
