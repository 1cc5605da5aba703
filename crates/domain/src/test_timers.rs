//! Short timers and cheap password hashes for tests with servers. Optimized builds do not have them.
//!
//! Only values that dominate the time of those tests are shortened. The unit tests next to each value check its default.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// The environment variable that selects the short values in a process that a test starts.
pub const VARIABLE: &str = "SHORT_TIMERS_FOR_TESTS";

static IS_ENABLED: LazyLock<AtomicBool> = LazyLock::new(|| std::env::var_os(VARIABLE).is_some().into());

/// Selects the short values for all servers in this process.
pub fn enable() {
    IS_ENABLED.store(true, Relaxed);
}

/// Returns `default`, unless a test has selected the short values.
pub fn select<T>(default: T, short: T) -> T {
    if cfg!(debug_assertions) && IS_ENABLED.load(Relaxed) {
        short
    } else {
        default
    }
}
