//! Makes a response differ each time clients return to a version.
//!
//! An SDK compares a response with the last one that it has seen *for the same version*. After a switch from A to B and
//! back to A, it calls its listeners only if the response for A has changed. That response therefore contains the time
//! of the return. A switch that providers cause is not stored, so each node records when its own clients got it.

use std::collections::HashSet;

/// How long responses over HTTP contain the time of a return, in milliseconds. SDKs poll every 10 s.
const HTTP_RETURN_PERIOD_MS: i64 = 60_000;

/// The resolution of the times in responses, in milliseconds.
const TIME_RESOLUTION_MS: i64 = 1_000;

/// How a client reads the AI registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadTransport {
    /// The client stays with one node.
    Grpc,
    /// Each request may go to another node. The nodes have different times for a switch, so a subscriber is notified
    /// with every poll for as long as responses contain them.
    Http,
}

/// The version that a client gets.
#[derive(Clone, Copy, Debug)]
pub(super) struct ServedVersion<'a> {
    pub(super) version: &'a str,
    pub(super) is_marked: bool,
    /// Whether its release was the last change of the entry, so that no other version can have replaced it.
    pub(super) is_newest: bool,
    /// The time of the last change of the summary, or of a later restore.
    pub(super) summary_modified_ms: i64,
}

/// The versions of one entry that this node has served.
#[derive(Debug, Default)]
pub(super) struct SwitchHistory {
    current: Option<Box<str>>,
    /// Whether `current` replaced the marked version in the last response.
    is_fallback: bool,
    /// The versions that were served before, as far as they still exist.
    earlier: HashSet<Box<str>>,
    /// The time that responses for `current` contain; `None` if it is served for the first time.
    returned_ms: Option<i64>,
    /// When this node first served `current`.
    switched_ms: i64,
    summary_modified_ms: i64,
    /// The highest time in any response so far.
    highest_time_ms: i64,
}

impl SwitchHistory {
    /// Records a response. `exists` tells whether the entry still has a version.
    pub(super) fn observe(&mut self, served: ServedVersion<'_>, exists: impl Fn(&str) -> bool, now_ms: i64) {
        if self.current.as_deref() != Some(served.version) {
            // Clients may have got an older version from another node, or before a restart.
            let is_older = !served.is_newest || !served.is_marked;
            // Likewise, they may have got the marked version before its fallback.
            let is_return = is_older || self.is_fallback || self.earlier.contains(served.version);
            // If a change of the summary has caused the switch, all nodes use its time.
            let is_stored = served.is_marked && served.summary_modified_ms != self.summary_modified_ms;
            let time_ms = if is_stored {
                served.summary_modified_ms
            } else {
                now_ms
            };
            self.returned_ms = is_return.then(|| time_ms.max(self.highest_time_ms + TIME_RESOLUTION_MS));
            self.switched_ms = now_ms;
            self.earlier.extend(self.current.replace(served.version.into()));
            self.earlier.retain(|version| exists(version));
        }
        self.is_fallback = !served.is_marked;
        self.summary_modified_ms = served.summary_modified_ms;
        let time_ms = served.summary_modified_ms.max(self.returned_ms.unwrap_or(0));
        self.highest_time_ms = self.highest_time_ms.max(time_ms);
    }

    /// The time at which clients returned to the current version.
    pub(super) fn time_of_return(&self, transport: ReadTransport, now_ms: i64) -> Option<i64> {
        let is_recent = now_ms - self.switched_ms < HTTP_RETURN_PERIOD_MS;
        self.returned_ms
            .filter(|_| transport == ReadTransport::Grpc || is_recent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn serve(history: &mut SwitchHistory, version: &str, now_ms: i64) -> Option<i64> {
        let served = ServedVersion {
            version,
            is_marked: version == "2",
            is_newest: version == "2",
            summary_modified_ms: 5_000,
        };
        history.observe(served, |_| true, now_ms);
        history.time_of_return(ReadTransport::Grpc, now_ms)
    }

    #[test]
    fn each_return_has_its_own_second_and_keeps_it() {
        let mut history = SwitchHistory::default();
        assert_eq!(serve(&mut history, "2", 9_000), None);
        assert_eq!(serve(&mut history, "1", 9_100), Some(9_100));
        assert_eq!(serve(&mut history, "2", 9_200), Some(10_100));
        assert_eq!(serve(&mut history, "1", 9_300), Some(11_100));
        assert_eq!(serve(&mut history, "1", 99_000), Some(11_100));
        assert_eq!(history.time_of_return(ReadTransport::Http, 20_000), Some(11_100));
        assert_eq!(history.time_of_return(ReadTransport::Http, 99_000), None);
    }

    #[test]
    fn the_end_of_a_fallback_is_a_return_after_a_restart() {
        let mut history = SwitchHistory::default();
        assert_eq!(serve(&mut history, "1", 9_000), Some(9_000));
        assert_eq!(serve(&mut history, "2", 20_000), Some(20_000));
    }
}
