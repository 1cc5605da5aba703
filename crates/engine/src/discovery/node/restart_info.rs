//! Saves what the registry needs after a restart: its logical clocks, and whether clients will return.

use std::sync::atomic::Ordering;

use super::Discovery;
use crate::clock;
use crate::discovery::watermark::RestartInfo;

impl Discovery {
    pub(super) fn pending_watermark_update(&self) -> Option<RestartInfo> {
        let known = self.restart_info();
        self.watermark.lock().is_rewrite_due(known).then_some(known)
    }

    fn restart_info(&self) -> RestartInfo {
        let (times, in_use) = {
            let shared = self.lock();
            let registry = &shared.registry;
            let copies = registry.replicated_origins().any(|(_, _, records)| records > 0);
            let in_use = copies || registry.local_record_count() > 0;
            (registry.logical_times(self.now_ms()), in_use)
        };
        let wall_ms = u64::try_from(clock::wall_ms()).unwrap_or_default();
        RestartInfo {
            times,
            wall_ms,
            in_use,
        }
    }

    /// Saves the logical clocks. Blocks.
    pub(super) fn renew_watermark(&self, known: RestartInfo) {
        self.in_use_recorded.store(known.in_use, Ordering::Relaxed);
        self.watermark.lock().renew(known);
    }

    /// Must be called before a stopping node disconnects its clients; see `Distro::begin_stop`.
    pub fn begin_stop(&self) {
        let mut shared = self.lock();
        let state = &mut *shared;
        state.distro.begin_stop(self.now_ms(), &mut state.registry);
        drop(shared);
        // A node without clients may stop before the next tick would send the resulting changes.
        self.run_tick();
    }

    /// Persists the registry state needed after a restart. Must be called when no more changes can happen. Blocks.
    pub fn close(&self) {
        self.watermark.lock().close(self.restart_info());
        self.save_records_now();
    }
}
