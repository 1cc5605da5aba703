//! Access to the clocks. No other module may read the time (clippy.toml bans it), so that tests can control it and the
//! replicated state cannot depend on it.

mod expiry_warning;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::time::Instant;

pub use self::expiry_warning::Validity;

/// Replaces the wall clock in a simulator.
#[cfg(any(debug_assertions, feature = "simulation"))]
pub static SIMULATED_WALL_MS: std::sync::OnceLock<fn() -> i64> = std::sync::OnceLock::new();

/// Monotonic time for deadlines and durations. It follows tokio's clock, which tests can pause and advance.
pub fn now() -> Instant {
    Instant::now()
}

/// Wall-clock time as Unix time in milliseconds. It can jump forwards and backwards, so it is only used for display and
/// as data in commands, never for decisions.
pub fn wall_ms() -> i64 {
    #[cfg(any(debug_assertions, feature = "simulation"))]
    if let Some(simulated) = SIMULATED_WALL_MS.get() {
        return simulated();
    }
    let since_epoch = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or(Duration::ZERO);
    i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX)
}
