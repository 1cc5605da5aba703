//! Decides from the console's instance list whether an application still sends heartbeats.

use std::time::{Duration, UNIX_EPOCH};

use serde_json::Value;

const DEFAULT_INTERVAL: Duration = Duration::from_secs(5);
/// The longest interval for which a command waits.
const WAITED_INTERVAL_MAX: Duration = Duration::from_secs(30);
/// The server computes the time of a heartbeat from its age, so two responses can differ by this much.
const JITTER: Duration = Duration::from_secs(2);

pub(super) struct Heartbeats {
    /// The time of the last one since the Unix epoch; `None` if no responding node has received any.
    last: Option<Duration>,
    interval: Duration,
}

impl Heartbeats {
    pub(super) fn parse(instance: &Value) -> Heartbeats {
        let duration = |field: &str| instance[field].as_u64().map(Duration::from_millis);
        let interval = duration("instanceHeartBeatInterval").unwrap_or_default();
        Heartbeats {
            last: duration("lastBeatMs"),
            interval: interval.max(DEFAULT_INTERVAL),
        }
    }

    /// Whether fewer than three are missing. The timeout of the instance can be much longer.
    pub(super) fn are_recent(&self) -> bool {
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        self.last
            .is_some_and(|last| now.saturating_sub(last) < self.interval.saturating_mul(3))
    }

    pub(super) fn time_until_next(&self) -> Duration {
        self.interval.min(WAITED_INTERVAL_MAX) + JITTER
    }

    pub(super) fn are_newer_than(&self, earlier: &Heartbeats) -> bool {
        self.last > earlier.last.map(|last| last + JITTER)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn heartbeat_is_noticed_without_the_local_clock() {
        let at = |last_ms: Option<u64>| Heartbeats::parse(&json!({"lastBeatMs": last_ms}));
        assert!(!at(Some(1_000)).are_recent());
        assert!(at(Some(6_000)).are_newer_than(&at(Some(1_000))));
        assert!(at(Some(6_000)).are_newer_than(&at(None)));
        assert!(!at(Some(1_010)).are_newer_than(&at(Some(1_000))));
        assert!(!at(None).are_newer_than(&at(None)));
    }
}
