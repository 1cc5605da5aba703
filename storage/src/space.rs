//! Monitors the free disk space, so that writes stop before it runs out.
//!
//! The space needed by the next compaction of the state tables counts as used: deleted rows only free space through a
//! compaction, so there must always be enough for one. If the remaining free space is below the free-space reserve, the
//! Raft core rejects all but essential proposals, and followers append only small entries. Below a quarter of the
//! reserve, no entries are accepted. For hysteresis, the low or critical level only ends when the free space reaches
//! 1.25 times its threshold. Another program can still fill the volume between a check and a write. The write is then
//! retried later.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raft::DiskSpaceLevel;

/// Default amount of disk space that is kept free.
pub const RESERVE_BYTES: u64 = 512 << 20;

/// For volumes smaller than this, the default free-space reserve is a tenth of their size.
const SMALL_VOLUME_BYTES: u64 = 5 << 30;

/// Time after a disk-full error during which other write failures are also attributed to a full disk.
const DISK_FULL_WINDOW: Duration = Duration::from_secs(10);

/// Size of a volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Volume {
    /// Free bytes available to unprivileged processes.
    pub free_bytes: u64,
    /// Total size in bytes.
    pub total_bytes: u64,
}

/// A function that returns the size of the volume that contains the data directory.
pub type SpaceProbe = Arc<dyn Fn() -> io::Result<Volume> + Send + Sync>;

/// Queries the file system of `dir`, and on Linux the disk quotas of this process.
pub fn statvfs(dir: &Path) -> SpaceProbe {
    crate::platform::space_probe(dir)
}

/// Returns whether a write failed because the volume is full or a disk quota is exceeded.
pub(crate) fn is_disk_full_error(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// The disk space budget of all large writers: compactions of the state tables, flushes and snapshots. They check it
/// before they start. There is one for each open data directory.
pub(crate) struct DiskBudget {
    probe: SpaceProbe,
    reserve_bytes: Option<u64>,
    merges: Mutex<CompactionReservations>,
    /// Whether free space is below the free-space reserve. Compactions then run to free space, and not only to keep
    /// reads fast.
    is_low: AtomicBool,
    /// Free bytes at the last check; 0 before the first one.
    free_bytes: AtomicU64,
    /// When a write last failed for lack of space.
    full_at: Mutex<Option<Instant>>,
}

/// Disk space reserved for compactions, which write new tables before they delete the old ones.
#[derive(Default)]
struct CompactionReservations {
    /// Maximum number of bytes that the next compaction will write, excluding any running compaction.
    due_bytes: u64,
    running: Option<RunningCompaction>,
}

struct RunningCompaction {
    /// Maximum number of bytes that the running compaction will write.
    cost_bytes: u64,
    /// Free bytes when the compaction started.
    free_bytes: u64,
    /// Bytes written by the log and by new sorted runs since the compaction started.
    others_bytes: u64,
}

impl RunningCompaction {
    /// Number of bytes written by the compaction so far. They are no longer free, and become free again when the
    /// replaced tables are deleted.
    fn written_bytes(&self, free_bytes: u64) -> u64 {
        let gone = self.free_bytes.saturating_sub(free_bytes);
        gone.saturating_sub(self.others_bytes).min(self.cost_bytes)
    }
}

impl CompactionReservations {
    fn written_bytes(&self, free_bytes: u64) -> u64 {
        self.running
            .as_ref()
            .map_or(0, |merge| merge.written_bytes(free_bytes))
    }

    /// Number of bytes that the current compaction still has to write.
    fn remaining_bytes(&self, free_bytes: u64) -> u64 {
        self.running
            .as_ref()
            .map_or(0, |merge| merge.cost_bytes - merge.written_bytes(free_bytes))
    }
}

/// Result of measuring the free disk space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct SpaceMeasurement {
    free_bytes: u64,
    /// Bytes that will be written by the next compaction and by flushing the data in memory.
    needed_bytes: u64,
    reserve_bytes: u64,
}

impl SpaceMeasurement {
    fn spare_bytes(self) -> u64 {
        self.free_bytes.saturating_sub(self.needed_bytes)
    }
}

impl DiskBudget {
    pub(crate) fn new(probe: SpaceProbe, reserve_bytes: Option<u64>) -> DiskBudget {
        DiskBudget {
            probe,
            reserve_bytes,
            merges: Mutex::default(),
            is_low: AtomicBool::new(false),
            free_bytes: AtomicU64::new(0),
            full_at: Mutex::new(None),
        }
    }

    /// Checks whether there is space for a compaction that writes this many bytes. Half of the free-space reserve must
    /// remain, because the log keeps growing in the meantime and deletions must not be rejected.
    pub(crate) fn check_space_for_compaction(&self, bytes: u64) -> Result<(), InsufficientSpace> {
        self.check_free_space(bytes, |seen, _| (seen.free_bytes, seen.reserve_bytes / 2))
    }

    /// Checks whether there is space for a new sorted run in addition to the current compaction.
    pub(crate) fn check_space_for_flush(&self, bytes: u64) -> Result<(), InsufficientSpace> {
        self.check_free_space(bytes, |seen, merges| {
            let left = merges.remaining_bytes(seen.free_bytes);
            (seen.free_bytes.saturating_sub(left), seen.reserve_bytes / 4)
        })
    }

    /// Checks whether there is space for a snapshot, or for the rows it contains, in addition to the next compaction.
    pub(crate) fn check_space_for_snapshot(&self, bytes: u64) -> Result<(), InsufficientSpace> {
        self.check_free_space(bytes, |seen, _| (seen.spare_bytes(), seen.reserve_bytes / 2))
    }

    /// If the free space cannot be determined, the check passes. The write will then report the problem with the disk.
    fn check_free_space(
        &self,
        needed_bytes: u64,
        usable_and_kept: impl FnOnce(SpaceMeasurement, &CompactionReservations) -> (u64, u64),
    ) -> Result<(), InsufficientSpace> {
        let Some(seen) = self.measure(0) else {
            return Ok(());
        };
        let (free_bytes, kept_bytes) = usable_and_kept(seen, &self.lock_compaction_reservations());
        if free_bytes >= needed_bytes.saturating_add(kept_bytes) {
            return Ok(());
        }
        Err(InsufficientSpace {
            needed_bytes,
            free_bytes: free_bytes.saturating_sub(kept_bytes),
        })
    }

    /// Records that a write failed for lack of space. This must be remembered, because the volume no longer
    /// looks full once the partial files are deleted.
    pub(crate) fn record_disk_full(&self) {
        *self.full_at.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }

    /// Whether a lack of space explains why a write of this size has failed.
    pub(crate) fn is_failure_due_to_disk_full(&self, bytes: u64) -> bool {
        let full_at = *self.full_at.lock().unwrap_or_else(PoisonError::into_inner);
        full_at.is_some_and(|at| at.elapsed() < DISK_FULL_WINDOW)
            || self.is_low_on_space()
            || self.check_space_for_flush(bytes).is_err()
    }

    pub(crate) fn is_compacting(&self) -> bool {
        self.lock_compaction_reservations().running.is_some()
    }

    /// Returns the free bytes on the volume, or a very large number if they cannot be determined.
    pub(crate) fn free_bytes(&self) -> u64 {
        self.measure(0).map_or(u64::MAX, |seen| seen.free_bytes)
    }

    /// Reserves disk space for the maximum output of the next compaction.
    pub(crate) fn reserve_for_next_compaction(&self, due_bytes: u64) {
        self.lock_compaction_reservations().due_bytes = due_bytes;
    }

    /// Runs a compaction that writes at most this many bytes.
    pub(crate) fn track_compaction<T>(&self, cost_bytes: u64, merge: impl FnOnce() -> T) -> T {
        self.lock_compaction_reservations().running = (self.probe)().ok().map(|volume| RunningCompaction {
            cost_bytes,
            free_bytes: volume.free_bytes,
            others_bytes: 0,
        });
        let merged = merge();
        self.lock_compaction_reservations().running = None;
        merged
    }

    /// Records bytes that were written by something other than a compaction.
    pub(crate) fn record_written_bytes(&self, bytes: u64) {
        if let Some(merge) = &mut self.lock_compaction_reservations().running {
            merge.others_bytes += bytes;
        }
    }

    pub(crate) fn is_low_on_space(&self) -> bool {
        self.is_low.load(Ordering::Relaxed)
    }

    /// Free bytes at the last check; 0 before the first one.
    pub(crate) fn last_free_bytes(&self) -> u64 {
        self.free_bytes.load(Ordering::Relaxed)
    }

    /// Measures the free space. `pending_bytes` is the size of the buffered data that must still be flushed.
    fn measure(&self, pending_bytes: u64) -> Option<SpaceMeasurement> {
        let volume = (self.probe)().ok()?;
        let free_bytes = volume.free_bytes;
        self.free_bytes.store(free_bytes, Ordering::Relaxed);
        let merges = self.lock_compaction_reservations();
        let due_bytes = merges.due_bytes.saturating_sub(merges.written_bytes(free_bytes));
        Some(SpaceMeasurement {
            free_bytes,
            needed_bytes: due_bytes.saturating_add(pending_bytes),
            reserve_bytes: self.reserved_bytes(volume),
        })
    }

    fn reserved_bytes(&self, volume: Volume) -> u64 {
        self.reserve_bytes
            .unwrap_or(if volume.total_bytes < SMALL_VOLUME_BYTES {
                (volume.total_bytes / 10).min(RESERVE_BYTES)
            } else {
                RESERVE_BYTES
            })
    }

    fn lock_compaction_reservations(&self) -> MutexGuard<'_, CompactionReservations> {
        self.merges.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A large write was not started, because there is not enough disk space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{} MiB required, {} MiB free: free up space on the volume, or expand it",
    needed_bytes.div_ceil(1 << 20),
    free_bytes >> 20
)]
pub struct InsufficientSpace {
    /// Maximum number of bytes that would have been written.
    pub needed_bytes: u64,
    /// Number of bytes available for the write.
    pub free_bytes: u64,
}

impl InsufficientSpace {
    /// Creates the error for a volume on which nothing can currently be written.
    pub(crate) fn disk_full(needed_bytes: u64) -> InsufficientSpace {
        InsufficientSpace {
            needed_bytes,
            free_bytes: 0,
        }
    }
}

/// Tracks the disk space level (ok, low or critical), with hysteresis.
pub(crate) struct SpaceMonitor {
    disk_budget: Arc<DiskBudget>,
    level: DiskSpaceLevel,
    last_measurement: SpaceMeasurement,
}

impl SpaceMonitor {
    pub(crate) fn new(disk_budget: Arc<DiskBudget>) -> SpaceMonitor {
        SpaceMonitor {
            disk_budget,
            level: DiskSpaceLevel::Ample,
            last_measurement: SpaceMeasurement {
                free_bytes: 0,
                needed_bytes: 0,
                reserve_bytes: 0,
            },
        }
    }

    /// Measures the free space. Returns the level if it has changed. If the free space cannot be determined, the level
    /// is unchanged, and the next write will report the problem with the disk.
    pub(crate) fn measure(&mut self, pending_bytes: u64) -> Option<DiskSpaceLevel> {
        self.last_measurement = self.disk_budget.measure(pending_bytes)?;
        let level = next_disk_space_level(self.level, self.last_measurement);
        let changed = level != self.level;
        self.level = level;
        self.disk_budget
            .is_low
            .store(level != DiskSpaceLevel::Ample, Ordering::Relaxed);
        changed.then_some(level)
    }

    pub(crate) fn level(&self) -> DiskSpaceLevel {
        self.level
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        self.last_measurement.free_bytes
    }

    /// Free space below which writes are rejected: the free-space reserve plus the size written by the next compaction.
    pub(crate) fn required_free_bytes(&self) -> u64 {
        self.last_measurement
            .reserve_bytes
            .saturating_add(self.last_measurement.needed_bytes)
    }
}

/// Computes the new disk space level from the current `level`. It only becomes critical when the volume is actually
/// almost full. At the low level there is still space for a compaction, and deletions must be accepted.
fn next_disk_space_level(level: DiskSpaceLevel, seen: SpaceMeasurement) -> DiskSpaceLevel {
    let (free, spare, reserve) = (seen.free_bytes, seen.spare_bytes(), seen.reserve_bytes);
    let quarter = reserve / 4;
    match level {
        _ if free < quarter => DiskSpaceLevel::Critical,
        DiskSpaceLevel::Critical if free < recovery_threshold(quarter) => DiskSpaceLevel::Critical,
        _ if spare < reserve => DiskSpaceLevel::Low,
        DiskSpaceLevel::Low | DiskSpaceLevel::Critical if spare < recovery_threshold(reserve) => {
            DiskSpaceLevel::Low
        }
        _ => DiskSpaceLevel::Ample,
    }
}

/// Free space needed to recover from a low or critical disk space level whose threshold is `bytes`.
fn recovery_threshold(bytes: u64) -> u64 {
    bytes.saturating_add(bytes / 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_space_level_drops_at_reserve_and_recovers_with_hysteresis() {
        let steps = [
            (1_000, DiskSpaceLevel::Ample),
            (999, DiskSpaceLevel::Low),
            (1_249, DiskSpaceLevel::Low),
            (1_250, DiskSpaceLevel::Ample),
            (250, DiskSpaceLevel::Low),
            (249, DiskSpaceLevel::Critical),
            (311, DiskSpaceLevel::Critical),
            (312, DiskSpaceLevel::Low),
            (2_000, DiskSpaceLevel::Ample),
            (0, DiskSpaceLevel::Critical),
            (1_100, DiskSpaceLevel::Low),
        ];
        let mut level = DiskSpaceLevel::Ample;
        for (free, expected) in steps {
            level = next_disk_space_level(level, measure(free, free));
            assert_eq!(level, expected, "with {free} free");
        }
    }

    #[test]
    fn exceeded_quota_counts_as_full_volume() {
        use rustix::io::Errno;
        let is_full = |errno: Errno| is_disk_full_error(&errno.into());
        assert!(is_full(Errno::NOSPC) && is_full(Errno::DQUOT));
        assert!(!is_full(Errno::IO));
    }

    fn measure(free_bytes: u64, spare_bytes: u64) -> SpaceMeasurement {
        SpaceMeasurement {
            free_bytes,
            needed_bytes: free_bytes - spare_bytes,
            reserve_bytes: 1_000,
        }
    }

    /// Deletions must be accepted as long as there is space for the compaction that they need.
    #[test]
    fn compaction_reservation_causes_low_but_not_critical_level() {
        assert_eq!(
            next_disk_space_level(DiskSpaceLevel::Ample, measure(50_000, 900)),
            DiskSpaceLevel::Low
        );
        assert_eq!(
            next_disk_space_level(DiskSpaceLevel::Ample, measure(50_000, 0)),
            DiskSpaceLevel::Low
        );
        assert_eq!(
            next_disk_space_level(DiskSpaceLevel::Low, measure(50_000, 1_250)),
            DiskSpaceLevel::Ample
        );
        assert_eq!(
            next_disk_space_level(DiskSpaceLevel::Ample, measure(249, 0)),
            DiskSpaceLevel::Critical
        );
    }

    /// Bytes already written by a compaction are no longer free and must not be subtracted twice.
    #[test]
    fn running_compaction_is_counted_once() {
        let free = Arc::new(std::sync::atomic::AtomicU64::new(10_000));
        let probed = Arc::clone(&free);
        let probe: SpaceProbe = Arc::new(move || {
            Ok(Volume {
                free_bytes: probed.load(Ordering::Relaxed),
                total_bytes: 1 << 40,
            })
        });
        let room = Arc::new(DiskBudget::new(probe, Some(1_000)));
        room.reserve_for_next_compaction(6_000);
        let mut watch = SpaceMonitor::new(Arc::clone(&room));
        let spare = |watch: &mut SpaceMonitor| {
            assert_eq!(watch.measure(0), None);
            watch.last_measurement.spare_bytes()
        };
        assert_eq!(spare(&mut watch), 4_000);
        room.track_compaction(6_000, || {
            free.store(6_000, Ordering::Relaxed);
            assert_eq!(spare(&mut watch), 4_000);
            // A newly flushed sorted run uses space, and the next compaction must read it as well.
            free.store(5_500, Ordering::Relaxed);
            room.record_written_bytes(500);
            room.reserve_for_next_compaction(6_500);
            assert_eq!(spare(&mut watch), 3_000);
            free.store(6_000, Ordering::Relaxed);
        });
        assert_eq!(room.check_space_for_compaction(5_500), Ok(()));
        assert!(room.check_space_for_compaction(5_501).is_err());
        assert_eq!(room.check_space_for_flush(5_750), Ok(()));
        assert!(room.check_space_for_flush(5_751).is_err());
    }
}
