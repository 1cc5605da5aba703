//! Rate-limits failure logs to one line per minute for each source, so that repeated failures do not fill the disk.

use std::collections::HashMap;
use std::hash::Hash;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::limits::{FAILURE_LOG_INTERVAL, FAILURE_LOG_SOURCES_MAX};

/// Rate-limits failure logs per source, such as an address. The key `None` represents all sources beyond
/// `FAILURE_LOG_SOURCES_MAX`.
#[derive(Debug)]
pub struct FailureLogLimiter<K>(Mutex<HashMap<Option<K>, RecentFailures>>);

#[derive(Debug)]
struct RecentFailures {
    logged: Instant,
    /// Failures suppressed since the last log line.
    suppressed: u64,
}

impl<K: Eq + Hash> FailureLogLimiter<K> {
    /// Creates a limiter with no recorded failures.
    #[expect(clippy::new_without_default, reason = "one constructor is enough")]
    pub fn new() -> FailureLogLimiter<K> {
        FailureLogLimiter(Mutex::new(HashMap::new()))
    }

    /// Records a failure of `source`. Returns `Some` if it should be logged, with the number of failures suppressed
    /// since the last line, if any. (A `None` field does not appear in the log.)
    pub fn record(&self, source: K, now: Instant) -> Option<Option<u64>> {
        let mut sources = self.0.lock();
        let mut key = Some(source);
        if sources.len() >= FAILURE_LOG_SOURCES_MAX && !sources.contains_key(&key) {
            // A scan that frees nothing is not repeated until the shared line is due again.
            let is_recent = |seen: &RecentFailures| now < seen.logged + FAILURE_LOG_INTERVAL;
            if !sources.get(&None).is_some_and(is_recent) {
                sources.retain(|_, seen| is_recent(seen));
            }
            if sources.len() >= FAILURE_LOG_SOURCES_MAX {
                key = None;
            }
        }
        let Some(seen) = sources.get_mut(&key) else {
            sources.insert(
                key,
                RecentFailures {
                    logged: now,
                    suppressed: 0,
                },
            );
            return Some(None);
        };
        if now < seen.logged + FAILURE_LOG_INTERVAL {
            seen.suppressed += 1;
            return None;
        }
        seen.logged = now;
        Some(Some(std::mem::take(&mut seen.suppressed)).filter(|silent| *silent > 0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock;

    #[tokio::test(start_paused = true)]
    async fn failures_are_logged_once_per_minute_and_excess_sources_share_one_line() {
        let failures = FailureLogLimiter::new();
        assert_eq!(failures.record(0, clock::now()), Some(None));
        assert_eq!(failures.record(0, clock::now()), None);
        assert_eq!(failures.record(0, clock::now()), None);
        let others = (1..10_000)
            .filter(|source| failures.record(*source, clock::now()).is_some())
            .count();
        assert_eq!(
            others, FAILURE_LOG_SOURCES_MAX,
            "one line each, and one for all that are too many"
        );
        tokio::time::advance(FAILURE_LOG_INTERVAL).await;
        assert_eq!(failures.record(0, clock::now()), Some(Some(2)));
        tokio::time::advance(FAILURE_LOG_INTERVAL).await;
        assert_eq!(failures.record(0, clock::now()), Some(None));
    }
}
