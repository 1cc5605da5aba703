//! Decides where the clocks of the registry continue after a restart or a restore.
//!
//! A node saves a reading of its clocks now and then. After a restart, it continues as if they had kept running. So a
//! crash adds no lead over the wall clock, and an existing lead keeps shrinking.
//!
//! The clocks of all members follow the one that is furthest ahead, and never go back. So a wall clock that is far ahead of
//! the saved reading counts only once it is confirmed: a long downtime looks the same as a wrong clock.

use super::injected_bugs::{RegistryBug, is_bug_enabled};
use super::timestamp::{LogicalTimes, Timestamp, at_half_speed};

/// Interval at which the clocks are saved, in milliseconds.
const SAVE_INTERVAL_MS: u64 = 30_000;
/// The longest time for which a run is assumed to have continued after its last save, in milliseconds.
const UNSAVED_PERIOD_MAX_MS: u64 = 2 * SAVE_INTERVAL_MS;
/// Clocks that are ahead of a saved reading by at most this many milliseconds need no extra save. The wall clock
/// covers that while a node restarts and its clients reconnect.
const TOLERANCE_MS: u64 = 500;
/// How far ahead of the clock for lists a reading is saved while that clock has a lead, in milliseconds. The wall clock
/// then covers nothing, so this must cover the changes until the next save.
const LEAD_MARGIN_MS: u64 = 1_000;
/// A longer downtime than this must be confirmed, in milliseconds. The instances of the previous run have expired by then.
const TRUSTED_DOWNTIME_MAX_MS: u64 = 600_000;
/// The margin for a backup of 0.6 or 0.7, where each later crash may have added a minute, in milliseconds.
const CRASH_MARGIN_MS: u64 = 600_000;
/// The margin for a backup that does not record a lead, in milliseconds.
const UNKNOWN_LEAD_MARGIN_MS: u64 = 24 * 3_600_000;

/// A reading of the clocks that survives a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SavedClocks {
    /// When the reading was saved, as Unix time in milliseconds.
    pub saved_ms: u64,
    /// A timestamp above those of all lists until then.
    pub lists: Timestamp,
    /// How far the clock for operations was ahead of the wall clock, in milliseconds. This happens if the clocks of
    /// other nodes are ahead, or the local one was set back.
    pub records_ahead_ms: u64,
}

impl SavedClocks {
    /// The reading to save at the wall-clock time `wall_ms`.
    pub fn new(times: LogicalTimes, wall_ms: u64) -> SavedClocks {
        let margin_ms = if is_bug_enabled(RegistryBug::RestartAddsLead) {
            60_000
        } else if has_lead(times) {
            LEAD_MARGIN_MS
        } else {
            1
        };
        SavedClocks {
            saved_ms: wall_ms,
            lists: Timestamp(times.lists.0.saturating_add(margin_ms)),
            records_ahead_ms: times.records.0.saturating_sub(wall_ms),
        }
    }

    /// The times at which the clocks continue if the node starts at `wall_ms`.
    pub fn resume(&self, wall_ms: u64) -> LogicalTimes {
        let was_set_back = wall_ms + UNSAVED_PERIOD_MAX_MS < self.saved_ms;
        let unsaved_ms = if was_set_back {
            UNSAVED_PERIOD_MAX_MS
        } else {
            wall_ms.saturating_sub(self.saved_ms).min(UNSAVED_PERIOD_MAX_MS)
        };
        let lists = Timestamp(self.lists.0.saturating_add(at_half_speed(unsaved_ms)));
        let records = Timestamp(wall_ms.saturating_add(self.records_ahead_ms));
        LogicalTimes {
            lists: lists.max(records),
            records,
        }
    }

    /// The times at which the clocks continue until `wall_ms` is confirmed; `None` if it needs no confirmation.
    pub fn resume_unconfirmed(&self, wall_ms: u64) -> Option<LogicalTimes> {
        let downtime_ms = self.resume(wall_ms).records.0.saturating_sub(self.lists.0);
        // The confirmed wall clock covers the unsaved period, except by as much as the clocks were ahead of it.
        let uncovered_ms = self.records_ahead_ms.min(UNSAVED_PERIOD_MAX_MS);
        (downtime_ms > TRUSTED_DOWNTIME_MAX_MS).then_some(LogicalTimes {
            lists: Timestamp(self.lists.0.saturating_add(uncovered_ms)),
            records: self.lists,
        })
    }

    /// Whether the clocks must be saved again, because this reading is old or no longer predicts them.
    pub fn is_outdated(&self, times: LogicalTimes, wall_ms: u64) -> bool {
        let predicted = self.resume(wall_ms);
        let is_margin_used =
            has_lead(times) && times.lists.0 > predicted.lists.0.saturating_sub(LEAD_MARGIN_MS / 2);
        let has_offset_changed = times
            .records
            .0
            .saturating_sub(wall_ms)
            .abs_diff(self.records_ahead_ms)
            > TOLERANCE_MS;
        let has_jumped = times.lists.0.saturating_sub(self.lists.0) > UNSAVED_PERIOD_MAX_MS;
        let is_old = wall_ms.abs_diff(self.saved_ms) >= SAVE_INTERVAL_MS;
        is_old || is_margin_used || has_offset_changed || has_jumped
    }
}

fn has_lead(times: LogicalTimes) -> bool {
    times.lists.0.saturating_sub(times.records.0) > TOLERANCE_MS
}

/// The facts that a backup records about the clock for lists.
#[derive(Clone, Copy, Debug)]
pub struct BackupClock<'a> {
    /// Version of the server that created the backup.
    pub version: &'a str,
    /// When the backup was created, as Unix time in milliseconds.
    pub created_ms: u64,
    /// How far list timestamps were ahead of the wall clock, in milliseconds. `None` before 0.6.
    pub lead_ms: Option<u64>,
}

impl BackupClock<'_> {
    /// A timestamp above those of the lists that the backed-up cluster has served until `wall_ms`.
    pub fn restored_list_timestamp(&self, wall_ms: u64) -> Timestamp {
        let gained_lead_in_crashes = ["0.6.", "0.7."]
            .iter()
            .any(|series| self.version.starts_with(series));
        let lead_ms = match self
            .lead_ms
            .filter(|_| !is_bug_enabled(RegistryBug::RestartAddsLead))
        {
            Some(lead_ms) if gained_lead_in_crashes => lead_ms.saturating_add(CRASH_MARGIN_MS),
            Some(lead_ms) => lead_ms,
            None => UNKNOWN_LEAD_MARGIN_MS,
        };
        Timestamp(wall_ms.max(self.created_ms).saturating_add(lead_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WALL_MS: u64 = 1_000_000_000;

    #[test]
    fn only_backups_of_older_versions_get_a_margin() {
        for (version, lead_ms, expected_ms) in [
            ("0.8.0", Some(0), 0),
            ("0.8.0", Some(7_000), 7_000),
            ("0.7.0", Some(7_000), 607_000),
            ("0.6.0", Some(0), 600_000),
            ("0.5.0", None, 86_400_000),
        ] {
            let backup = BackupClock {
                version,
                created_ms: 5,
                lead_ms,
            };
            assert_eq!(
                backup.restored_list_timestamp(WALL_MS),
                Timestamp(WALL_MS + expected_ms),
                "{version}"
            );
        }
    }

    #[test]
    fn lists_continue_above_unsaved_timestamps_if_the_clock_was_set_back() {
        let saved = SavedClocks::new(SavedClocks::default().resume(WALL_MS), WALL_MS);
        let resumed = saved.resume(WALL_MS - 3_600_000);
        assert!(resumed.lists > Timestamp(WALL_MS + SAVE_INTERVAL_MS));
        assert_eq!(resumed.records, Timestamp(WALL_MS - 3_600_000));
    }
}
