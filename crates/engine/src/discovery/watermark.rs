//! The on-disk high-water mark of the registry's logical timestamps. It guarantees that timestamps keep increasing
//! after a restart.

use storage::{Watermark, WatermarkFile};

/// How far the high-water mark is set ahead of the logical clock, in milliseconds.
const WATERMARK_LEAD_MS: u64 = 60_000;
/// The high-water mark is raised when the logical clock is within this many milliseconds of it.
const WATERMARK_RENEWAL_MARGIN_MS: u64 = 30_000;
/// The offset between the logical clock for registry writes and the wall clock is written again when it has changed
/// by more than this many milliseconds.
const CLOCK_OFFSET_TOLERANCE_MS: u64 = 500;

/// Registry clock state recovered from before the restart.
#[derive(Debug)]
pub(super) struct PreviousRun {
    /// Persists the upper bound of the logical timestamps that this process assigns.
    pub(super) watermark: TimestampWatermark,
    /// First timestamp for instance lists: the wall clock or the high-water mark, whichever is higher.
    pub(super) floor: u64,
    /// First logical timestamp for registry writes, as if the logical clock had kept running during the downtime.
    pub(super) records_floor: u64,
    /// True if clients that were registered before the restart are expected to register again.
    pub(super) expects_clients: bool,
    /// Wall-clock time since the previous process stopped, in milliseconds, accurate to a minute.
    pub(super) downtime_ms: u64,
}

/// Registry clock state that is persisted across restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SavedRegistryClock {
    /// Current time of the logical clock for instance lists.
    pub(super) lists_ms: u64,
    /// How far the logical clock for operations is ahead of the wall clock, in milliseconds. This happens if other
    /// nodes' clocks are ahead or the local one was set back.
    pub(super) ahead_ms: u64,
    /// True if this node has instances that clients will register again.
    pub(super) in_use: bool,
}

/// Tracks the content of the watermark file, and when it has to be rewritten.
#[derive(Debug)]
pub(super) struct TimestampWatermark {
    file: WatermarkFile,
    /// The watermark that was last written to the file.
    stored: Watermark,
    /// True if the last write failed and was logged.
    failed: bool,
}

impl TimestampWatermark {
    /// Reads the high-water mark of the previous run and writes a higher one for this run. Blocks.
    ///
    /// # Errors
    /// Reading or writing the watermark file failed with an I/O error. A full volume is not an error.
    pub(super) fn open(file: WatermarkFile, wall_ms: u64) -> Result<PreviousRun, storage::StorageError> {
        let last = match file.load() {
            Ok(last) => last.unwrap_or_default(),
            Err(error) if error.is_os_error() => return Err(error),
            Err(error) => {
                tracing::error!(
                    %error,
                    "failed to read the service registry's timestamp high-water mark from the file `naming` in the \
                     data directory: using the system clock and waiting for clients to reconnect"
                );
                Watermark {
                    reserved: 0,
                    in_use: true,
                    ahead_ms: 0,
                }
            }
        };
        // The mark is ahead of the wall clock after crashes and restores, so the time of the file can be earlier.
        let stopped_ms = last
            .reserved
            .saturating_sub(WATERMARK_LEAD_MS)
            .min(file.modified_ms().unwrap_or(u64::MAX));
        let floor = last.reserved.max(wall_ms);
        let stored = Watermark {
            reserved: floor + WATERMARK_LEAD_MS,
            ..last
        };
        let stored = match file.store(stored) {
            // The disk is full. Mark the high-water mark as due for renewal, so that the write is retried until there
            // is free space.
            Err(error) if error.is_disk_full() => Watermark { reserved: 0, ..last },
            written => written.map(|()| stored)?,
        };
        let watermark = TimestampWatermark {
            file,
            stored,
            failed: false,
        };
        Ok(PreviousRun {
            watermark,
            floor,
            records_floor: wall_ms.saturating_add(last.ahead_ms),
            expects_clients: last.in_use,
            downtime_ms: wall_ms.saturating_sub(stopped_ms),
        })
    }

    /// True if the file has to be rewritten. If the node no longer has any instances, recording that can wait until the
    /// next regular write.
    pub(super) fn is_rewrite_due(&self, known: SavedRegistryClock) -> bool {
        known.lists_ms + WATERMARK_RENEWAL_MARGIN_MS >= self.stored.reserved
            || (known.in_use && !self.stored.in_use)
            || known.ahead_ms.abs_diff(self.stored.ahead_ms) > CLOCK_OFFSET_TOLERANCE_MS
    }

    /// Lowers the high-water mark to the last assigned timestamp on shutdown. Otherwise every graceful restart would
    /// move the logical clock further ahead of the wall clock. Blocks.
    pub(super) fn lower_to_last_timestamp(&mut self, known: SavedRegistryClock) {
        // The clients may have been disconnected already. They register again after the restart.
        let in_use = known.in_use || self.stored.in_use;
        self.write(known.lists_ms + 1, SavedRegistryClock { in_use, ..known });
    }

    /// Raises the high-water mark. Blocks. If the write fails, clients can still register, and the write is retried.
    /// Timestamps then increase across a restart only if the wall clock does.
    pub(super) fn renew(&mut self, known: SavedRegistryClock) {
        self.write(known.lists_ms + WATERMARK_LEAD_MS, known);
    }

    fn write(&mut self, reserved: u64, known: SavedRegistryClock) {
        let wanted = Watermark {
            reserved,
            in_use: known.in_use,
            ahead_ms: known.ahead_ms,
        };
        match self.file.store(wanted) {
            Ok(()) => {
                self.stored = wanted;
                self.failed = false;
            }
            Err(error) if !self.failed => {
                self.failed = true;
                tracing::error!(
                    %error,
                    "failed to write the service registry's timestamp high-water mark to the file `naming` in the data \
                     directory; will retry. Check the disk"
                );
            }
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restart_begins_above_issued_timestamps() {
        let dir = tempfile::tempdir().unwrap();
        let file = WatermarkFile::in_directory(dir.path());
        let left = TimestampWatermark::open(file.clone(), 1_000_000).unwrap();
        assert_eq!((left.floor, left.expects_clients), (1_000_000, false));
        let mut reserve = left.watermark;
        let known = |lists_ms, in_use| SavedRegistryClock {
            lists_ms,
            ahead_ms: 7,
            in_use,
        };
        assert!(!reserve.is_rewrite_due(known(1_000_001, false)));
        assert!(
            reserve.is_rewrite_due(known(1_000_001, true)),
            "that there is something is told at once"
        );
        reserve.renew(known(1_040_000, true));
        assert!(!reserve.is_rewrite_due(known(1_050_000, true)));
        assert!(!reserve.is_rewrite_due(known(1_050_000, false)));
        assert!(reserve.is_rewrite_due(known(1_070_000, true)));
        let moved = SavedRegistryClock {
            ahead_ms: 600,
            ..known(1_050_000, true)
        };
        assert!(
            reserve.is_rewrite_due(moved),
            "by that much acts would be out of order"
        );
        // The wall clock was set back.
        let left = TimestampWatermark::open(file.clone(), 5).unwrap();
        assert_eq!(
            (left.floor, left.expects_clients, left.downtime_ms),
            (1_100_000, true, 0)
        );
        assert_eq!(
            left.records_floor, 12,
            "what is reserved does not matter for records"
        );
        let left = TimestampWatermark::open(file, 2_000_000).unwrap();
        assert_eq!(
            left.downtime_ms, 900_000,
            "it began at 1,100,000 by its own clock"
        );
    }

    #[test]
    fn graceful_restarts_do_not_advance_logical_clock() {
        let dir = tempfile::tempdir().unwrap();
        let file = WatermarkFile::in_directory(dir.path());
        let mut wall_ms = 1_000_000;
        for _ in 0..100 {
            let left = TimestampWatermark::open(file.clone(), wall_ms).unwrap();
            assert!(left.floor <= wall_ms + 1, "{} at {wall_ms}", left.floor);
            let mut reserve = left.watermark;
            wall_ms += 15;
            let last = SavedRegistryClock {
                lists_ms: left.floor + 10,
                ahead_ms: 0,
                in_use: false,
            };
            reserve.lower_to_last_timestamp(last);
            assert!(file.load().unwrap().unwrap().reserved > last.lists_ms);
        }
    }
}
