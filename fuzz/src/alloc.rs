//! Measures how much memory a thread allocates, for checks such as "at most a small multiple of the input".

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

/// The system allocator with a per-thread counter of allocated bytes.
#[derive(Debug)]
pub struct CountingAllocator;

thread_local! {
    /// Bytes allocated minus bytes freed by this thread. Negative if it frees memory that other threads have
    /// allocated.
    static ALLOCATED_BYTES: Cell<isize> = const { Cell::new(0) };
    /// Maximum of `ALLOCATED_BYTES` since [`measure_peak_memory`] began.
    static PEAK_BYTES: Cell<isize> = const { Cell::new(0) };
}

/// Returns the result of `work`, and its peak memory usage in bytes above the usage at the start.
pub fn measure_peak_memory<T>(work: impl FnOnce() -> T) -> (T, usize) {
    let before = ALLOCATED_BYTES.get();
    let outer = PEAK_BYTES.replace(before);
    let result = work();
    let max = PEAK_BYTES.get();
    // Propagate this peak to any enclosing measurement.
    PEAK_BYTES.set(max.max(outer));
    (result, max.saturating_sub(before).unsigned_abs())
}

/// Runs `work` and panics if its peak memory usage exceeds `bytes_max`.
pub fn assert_memory_limit<T>(what: &str, bytes_max: usize, work: impl FnOnce() -> T) -> T {
    let (result, bytes) = measure_peak_memory(work);
    assert!(
        bytes <= bytes_max,
        "{what}: held {bytes} bytes, {bytes_max} are allowed"
    );
    result
}

/// Counts `bytes` as allocated. During thread teardown the counter no longer exists, and nothing is counted.
fn record_allocation(bytes: isize) {
    let _ = ALLOCATED_BYTES.try_with(|now| {
        let held = now.get() + bytes;
        now.set(held);
        let _ = PEAK_BYTES.try_with(|peak| peak.set(peak.get().max(held)));
    });
}

#[expect(
    unsafe_code,
    reason = "there is no other way to be the allocator; it only counts and passes on"
)]
// SAFETY: every call is passed on unchanged to the system's allocator, which fulfils the contract. Counting only uses
// thread-local numbers and allocates nothing.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        record_allocation(layout.size() as isize);
        // SAFETY: the caller fulfils the contract of `alloc`.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        record_allocation(layout.size() as isize);
        // SAFETY: the caller fulfils the contract of `alloc_zeroed`.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        record_allocation(-(layout.size() as isize));
        // SAFETY: the caller fulfils the contract of `dealloc`.
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // Count the new block before freeing the old one, because both exist while the content is copied.
        record_allocation(bytes as isize);
        record_allocation(-(layout.size() as isize));
        // SAFETY: the caller fulfils the contract of `realloc`.
        unsafe { System.realloc(pointer, layout, bytes) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peak_usage_is_reported() {
        let (kept, bytes) = measure_peak_memory(|| {
            drop(vec![0u8; 10_000]);
            vec![0u8; 4_000]
        });
        assert_eq!((kept.len(), bytes), (4_000, 10_000));
        let (inner, outer) = measure_peak_memory(|| {
            drop(vec![0u8; 7_000]);
            measure_peak_memory(|| drop(vec![0u8; 3_000])).1
        });
        assert_eq!((inner, outer), (3_000, 7_000));
    }
}
