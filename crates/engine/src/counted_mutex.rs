//! A mutex for state that all workers share. It counts its acquisitions, so that tests can show which requests avoid it.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::{Mutex, MutexGuard};

#[derive(Debug, Default)]
pub(crate) struct CountedMutex<T> {
    value: Mutex<T>,
    acquisitions: AtomicU64,
}

impl<T> CountedMutex<T> {
    pub(crate) fn new(value: T) -> CountedMutex<T> {
        CountedMutex {
            value: Mutex::new(value),
            acquisitions: AtomicU64::new(0),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        let guard = self.value.lock();
        // Only the holder writes, so this needs no atomic increment.
        self.acquisitions.store(self.acquisitions() + 1, Relaxed);
        guard
    }

    pub(crate) fn acquisitions(&self) -> u64 {
        self.acquisitions.load(Relaxed)
    }
}
