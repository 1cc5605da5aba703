//! Periods during which this node had no connection to another member. Each node keeps its own view, in memory: a
//! partitioned node sees all others as unreachable, and a restart clears the history.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::Cluster;
use engine::clock;

/// Interval at which member connectivity is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Minimum duration of a recorded outage, in milliseconds. Nodes that start or join need a moment to connect.
const OUTAGE_MIN_MS: i64 = 5_000;
/// Maximum number of outages per member. The oldest are dropped.
const OUTAGES_MAX: usize = 20;

/// A period without a connection to a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MemberOutage {
    /// Time at which the outage was detected, as Unix time in milliseconds.
    pub from_ms: i64,
    /// End of the outage, as Unix time in milliseconds; `None` while it is ongoing.
    pub to_ms: Option<i64>,
    /// True if the member was already unreachable at the first check, so the outage may have started earlier.
    pub may_be_older: bool,
}

/// The outages of the current members by ID, oldest first. A member gets an entry at its first check.
#[derive(Debug, Default)]
pub(super) struct MemberOutages(Mutex<BTreeMap<u64, Vec<MemberOutage>>>);

impl MemberOutages {
    pub(super) fn for_member(&self, member: u64) -> Vec<MemberOutage> {
        self.0.lock().get(&member).cloned().unwrap_or_default()
    }

    fn record(&self, members: &BTreeSet<u64>, connected: &BTreeSet<u64>, now_ms: i64) {
        let mut all = self.0.lock();
        all.retain(|id, _| members.contains(id));
        for id in members {
            let may_be_older = !all.contains_key(id);
            let kept = all.entry(*id).or_default();
            let lasting = kept.pop_if(|last| last.to_ms.is_none());
            kept.extend(if connected.contains(id) {
                let to_ms = Some(now_ms);
                let long = lasting.filter(|silence| now_ms - silence.from_ms >= OUTAGE_MIN_MS);
                long.map(|silence| MemberOutage { to_ms, ..silence })
            } else {
                lasting.or(Some(MemberOutage {
                    from_ms: now_ms,
                    to_ms: None,
                    may_be_older,
                }))
            });
            if kept.len() > OUTAGES_MAX {
                kept.remove(0);
            }
        }
    }
}

impl Cluster {
    /// Periodically checks which members are unreachable. Never returns.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped.
    pub async fn track_outages(&self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let status = self.log.consensus().status();
            let members = status.raft.configuration.members.keys().map(|id| id.0).collect();
            self.outages
                .record(&members, &self.peers.connected_member_ids(), clock::wall_ms());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outage_is_recorded_with_start_and_end_unless_short() {
        let silences = MemberOutages::default();
        let members = BTreeSet::from([2, 3]);
        let check = |now_ms, connected: &[u64]| {
            silences.record(&members, &connected.iter().copied().collect(), now_ms);
        };
        let of = |id| {
            let all = silences.for_member(id).into_iter();
            Vec::from_iter(all.map(|one| (one.from_ms, one.to_ms, one.may_be_older)))
        };
        check(0, &[2]);
        check(2_000, &[]);
        check(4_000, &[]);
        assert_eq!(
            (of(2), of(3)),
            (vec![(2_000, None, false)], vec![(0, None, true)])
        );
        check(6_000, &[2, 3]);
        assert_eq!((of(2), of(3)), (vec![], vec![(0, Some(6_000), true)]));

        for minute in 1..=30 {
            check(minute * 60_000, &[2]);
            check(minute * 60_000 + OUTAGE_MIN_MS, &[2, 3]);
        }
        assert_eq!((of(3).len(), of(3)[0].0), (OUTAGES_MAX, 11 * 60_000));
        silences.record(&BTreeSet::from([2]), &BTreeSet::from([2]), 3_600_000);
        assert_eq!(of(3), [], "it was removed");
    }
}
