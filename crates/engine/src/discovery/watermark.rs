//! Stores the clocks of the registry in the file `naming`. [`SavedClocks`] decides when, and how they continue after a
//! restart.

use storage::{Watermark, WatermarkFile};

use domain::naming::{LogicalTimes, SavedClocks, Timestamp};

/// Registry clock state recovered from before the restart.
#[derive(Debug)]
pub(super) struct PreviousRun {
    /// Saves the clocks of this process.
    pub(super) watermark: TimestampWatermark,
    /// The times at which the clocks continue.
    pub(super) times: LogicalTimes,
    /// False if `times` do not follow the wall clock yet.
    pub(super) is_wall_clock_trusted: bool,
    /// A number that differs from that of every earlier run.
    pub(super) boot: u64,
    /// True if clients that were registered before the restart are expected to register again.
    pub(super) expects_clients: bool,
    /// Wall-clock time since the previous process stopped, in milliseconds, accurate to a minute.
    pub(super) downtime_ms: u64,
}

/// The state of the registry that is needed after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RestartInfo {
    pub(super) times: LogicalTimes,
    /// The wall clock at `times`, as Unix time in milliseconds.
    pub(super) wall_ms: u64,
    /// True if this node has instances that clients will register again.
    pub(super) in_use: bool,
}

/// Tracks the content of the watermark file, and when it has to be rewritten.
#[derive(Debug)]
pub(super) struct TimestampWatermark {
    file: WatermarkFile,
    /// The clocks that this process has last written to the file.
    saved: SavedClocks,
    /// Whether the file says that clients will register again.
    in_use: bool,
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
        let saved = SavedClocks {
            saved_ms: file.modified_ms().unwrap_or(last.reserved),
            lists: Timestamp(last.reserved),
            records_ahead_ms: last.ahead_ms,
        };
        let resumed = saved.resume(wall_ms);
        let unconfirmed = saved.resume_unconfirmed(wall_ms);
        let times = unconfirmed.unwrap_or(resumed);
        let mut watermark = TimestampWatermark {
            file,
            saved: SavedClocks::default(),
            in_use: last.in_use,
            failed: false,
        };
        let in_use = last.in_use;
        match watermark.store(RestartInfo {
            times,
            wall_ms,
            in_use,
        }) {
            // The write stays due, so it is retried until there is free space.
            Err(error) if error.is_disk_full() => {}
            written => written?,
        }
        // A copied file is newer than its content.
        let stopped_ms = saved.saved_ms.min(last.reserved);
        Ok(PreviousRun {
            watermark,
            times,
            is_wall_clock_trusted: unconfirmed.is_none(),
            boot: resumed.lists.0,
            expects_clients: last.in_use,
            downtime_ms: wall_ms.saturating_sub(stopped_ms),
        })
    }

    /// True if the file has to be rewritten. If the node no longer has any instances, recording that can wait until the
    /// next regular write.
    pub(super) fn is_rewrite_due(&self, current: RestartInfo) -> bool {
        self.saved.is_outdated(current.times, current.wall_ms) || (current.in_use && !self.in_use)
    }

    /// Saves the clocks on shutdown. Blocks.
    pub(super) fn close(&mut self, current: RestartInfo) {
        // The clients may have been disconnected already. They register again after the restart.
        let in_use = current.in_use || self.in_use;
        self.renew(RestartInfo { in_use, ..current });
    }

    /// Saves the clocks. Blocks. If the write fails, clients can still register, and the write is retried.
    /// Timestamps then increase across a restart only if the wall clock does.
    pub(super) fn renew(&mut self, current: RestartInfo) {
        match self.store(current) {
            Ok(()) => self.failed = false,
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

    fn store(&mut self, current: RestartInfo) -> Result<(), storage::StorageError> {
        let saved = SavedClocks::new(current.times, current.wall_ms);
        self.file.store(Watermark {
            reserved: saved.lists.0,
            in_use: current.in_use,
            ahead_ms: saved.records_ahead_ms,
        })?;
        self.saved = saved;
        self.in_use = current.in_use;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wall_ms() -> u64 {
        crate::clock::wall_ms().try_into().unwrap()
    }

    #[test]
    fn crashes_add_no_lead() {
        let dir = tempfile::tempdir().unwrap();
        let file = WatermarkFile::in_directory(dir.path());
        let mut previous = Timestamp(wall_ms());
        file.store(Watermark {
            reserved: previous.0 + 1,
            in_use: false,
            ahead_ms: 0,
        })
        .unwrap();
        for _ in 0..10 {
            let run = TimestampWatermark::open(file.clone(), wall_ms()).unwrap();
            assert!(run.times.lists > previous);
            previous = run.times.lists;
        }
        assert!(previous.0 < wall_ms() + 500);
    }

    #[test]
    fn inherited_lead_is_kept_and_does_not_hide_the_downtime() {
        let dir = tempfile::tempdir().unwrap();
        let file = WatermarkFile::in_directory(dir.path());
        let reserved = wall_ms() + 86_400_000;
        file.store(Watermark {
            reserved,
            in_use: true,
            ahead_ms: 7,
        })
        .unwrap();
        let start_ms = file.modified_ms().unwrap() + 20_000;

        let run = TimestampWatermark::open(file, start_ms).unwrap();
        assert_eq!(run.times.lists, Timestamp(reserved + 10_000));
        assert_eq!(run.times.records, Timestamp(start_ms + 7));
        assert_eq!(run.downtime_ms, 20_000);
        assert!(run.expects_clients);
    }

    #[test]
    fn first_instance_is_recorded_immediately_and_outlasts_a_shutdown() {
        let dir = tempfile::tempdir().unwrap();
        let file = WatermarkFile::in_directory(dir.path());
        let wall_ms = wall_ms();
        let PreviousRun {
            mut watermark, times, ..
        } = TimestampWatermark::open(file.clone(), wall_ms).unwrap();
        let info = |in_use| RestartInfo {
            times,
            wall_ms,
            in_use,
        };
        assert!(!watermark.is_rewrite_due(info(false)));
        assert!(watermark.is_rewrite_due(info(true)));

        watermark.renew(info(true));
        assert!(!watermark.is_rewrite_due(info(false)));
        watermark.close(info(false));
        assert!(file.load().unwrap().unwrap().in_use);
    }
}
