//! Sets the clocks of the registry after a first start or a long downtime. [`SavedClocks`](domain::naming::SavedClocks)
//! explains why they do not simply start at the wall clock.

use super::{Discovery, DiscoveryState};
use crate::clock;
use domain::naming::{LogicalTimes, Timestamp};

impl Discovery {
    /// Reports the Unix time on which a majority of the voters agrees, in milliseconds.
    pub fn confirm_wall_clock(&self, wall_ms: i64) {
        self.lock().follow_wall_clock(self.now_ms(), wall_ms);
    }
}

impl DiscoveryState {
    /// Trusts the local clock if this node is about to serve lists, and no running cluster has given it the time.
    pub(super) fn trust_wall_clock_if_needed(&mut self, now_ms: u64) {
        let is_waiting = self.distro.is_loading() || self.distro.is_waiting_for_clients(now_ms);
        if self.is_single_node() || !(is_waiting || self.distro.has_loaded_from_peer()) {
            self.follow_wall_clock(now_ms, clock::wall_ms());
        }
    }

    fn follow_wall_clock(&mut self, now_ms: u64, wall_ms: i64) {
        if std::mem::replace(&mut self.is_wall_clock_trusted, true) {
            return;
        }
        let now = Timestamp(u64::try_from(wall_ms).unwrap_or_default());
        let times = LogicalTimes {
            lists: now,
            records: now,
        };
        self.registry.advance_clocks(now_ms, times);
    }
}
