//! Expiry of instances, tombstones and empty services.

use super::bugs::{Bug, has};
use super::changes::BUCKETS;
use super::record::{Body, Owner, Record, RecordKey};
use super::registry::{Registry, Timer};
use super::service::Entry;

/// Maximum time for which a timer is set, ms. Its record may be gone long before a later deadline.
pub(super) const TIMER_MAX_MS: u64 = 60_000;
/// A service that was only created by registrations is removed after this time without instances, ms.
const EMPTY_SERVICE_MS: u64 = 60_000;
/// Interval at which a tombstone is checked again while not every member has confirmed it, ms.
const TOMBSTONE_AGAIN_MS: u64 = 5_000;
/// Maximum number of deadlines that are handled in one call. Each takes about 3 µs if its record changes.
const DEADLINES_COUNT: usize = 1_000;
/// Maximum lifetime of a tombstone, even if a member has not confirmed it, ms.
pub(super) const TOMBSTONE_MAX_MS: u64 = 3_600_000;

impl Record {
    /// Time after the last sign of life during which a record that depends on beats, or a tombstone, needs no check,
    /// ms.
    pub(super) fn rests_ms(&self) -> u64 {
        match &self.body {
            Body::Live {
                instance,
                healthy: true,
            } => instance.beat_timeout_ms().min(instance.delete_timeout_ms()),
            Body::Live { instance, .. } => instance.delete_timeout_ms(),
            Body::Tombstone { keep_ms } => *keep_ms,
        }
    }
}

/// What happens to a record whose timer has fired.
enum ExpiryAction {
    Later(u64),
    Unhealthy,
    Gone,
}

impl Registry {
    /// Marks instances without beats as unhealthy, removes them later, and drops old tombstones. Must be called about
    /// every 100 ms; if it returns true, more is due and it should be called again soon.
    pub fn tick(&mut self, now_ms: u64) -> bool {
        self.give_up_kept(now_ms);
        let due = self.timers.take_due(now_ms, DEADLINES_COUNT);
        let more = due.len() == DEADLINES_COUNT;
        for timer in due {
            self.ring(now_ms, timer);
        }
        more
    }

    /// Removes services of one bucket that have been empty for long.
    pub fn sweep_bucket(&mut self, now_ms: u64, bucket: usize) {
        if let Some(before) = now_ms.checked_sub(EMPTY_SERVICE_MS) {
            self.forget_empty(bucket, before);
        }
    }

    /// Removes services of all buckets that have been empty for long, and releases memory left over from a burst. This
    /// visits all services; a caller that must not block for so long calls [`Registry::sweep_bucket`] for one bucket
    /// after the other, then [`Registry::shrink`].
    pub fn sweep(&mut self, now_ms: u64) {
        for bucket in 0..BUCKETS {
            self.sweep_bucket(now_ms, bucket);
        }
        self.shrink();
    }

    /// Releases memory left over from a burst, if there is any.
    pub fn shrink(&mut self) {
        if self.connections.len() < self.connections.capacity() / 4 {
            self.connections.shrink_to(self.connections.len() * 2);
        }
    }

    /// Restarts the beat deadlines of all instances after the responsibility for services has changed, so that their
    /// clients have time to reach the node that is responsible. Instances hidden by a tombstone are excluded: no client
    /// sends beats for them, and they must expire before the tombstone does.
    pub fn renew_deadlines(&mut self, now_ms: u64) {
        // Only the time is noted, since there may be a million instances; each timer reads it when it fires.
        self.renewed_ms = now_ms;
    }

    /// Time from which the deadlines of a record are counted: its last sign of life, or [`Registry::renew_deadlines`].
    fn counts_from_ms(&self, entry: &Entry, record: &Record) -> u64 {
        let renewed = record.is_live() && entry.winner().is_some_and(Record::is_live);
        match renewed {
            true => record.heard_ms.max(self.renewed_ms),
            false => record.heard_ms,
        }
    }

    fn ring(&mut self, now_ms: u64, timer: Timer) {
        let Timer { record: id, at_ms } = timer;
        let Some(RecordKey {
            service, endpoint, ..
        }) = self.own.get(id).cloned()
        else {
            return;
        };
        let Some(entry) = self.entry(&service, &endpoint) else {
            return;
        };
        let Some(record) = entry.record(self.me, &Owner::Beats) else {
            return;
        };
        if record.timer_ms != at_ms {
            return;
        }
        let from_ms = self.counts_from_ms(entry, record);
        let again_ms = match self.verdict(now_ms, from_ms, record) {
            ExpiryAction::Later(at_ms) => at_ms,
            ExpiryAction::Gone => return self.remove_own(now_ms, &service, &endpoint, &Owner::Beats),
            ExpiryAction::Unhealthy => {
                let (mut stamp, body) = (record.stamp, record.body.clone());
                if has(Bug::TimerDrawsStamp) {
                    stamp = self.clocks.records.now(now_ms);
                }
                let Body::Live { instance, .. } = body else { return };
                let at_ms = from_ms + instance.delete_timeout_ms();
                let body = Body::Live {
                    instance,
                    healthy: false,
                };
                self.write_own(now_ms, &service, &endpoint, &Owner::Beats, stamp, body);
                at_ms
            }
        };
        let me = self.me;
        let entry = self
            .services
            .get_mut(&service)
            .and_then(|service| service.entries.get_mut(&endpoint));
        if let Some(record) = entry.and_then(|entry| entry.record_mut(me, &Owner::Beats)) {
            let again_ms = again_ms.min(now_ms + TIMER_MAX_MS);
            record.timer_ms = again_ms;
            let timer = Timer {
                record: id,
                at_ms: again_ms,
            };
            self.timers.set(again_ms, timer);
        }
    }

    /// Decides about a record whose deadlines are counted from `from_ms`.
    fn verdict(&self, now_ms: u64, from_ms: u64, record: &Record) -> ExpiryAction {
        let due_ms = from_ms + record.rests_ms();
        if due_ms > now_ms {
            return ExpiryAction::Later(due_ms);
        }
        match &record.body {
            Body::Live {
                instance,
                healthy: true,
            } if now_ms < from_ms + instance.delete_timeout_ms() => ExpiryAction::Unhealthy,
            Body::Live { .. } => ExpiryAction::Gone,
            Body::Tombstone { .. }
                if record.revision > self.confirmed_by_all
                    && now_ms < record.heard_ms + TOMBSTONE_MAX_MS
                    && !has(Bug::TombstoneForgotten) =>
            {
                ExpiryAction::Later(now_ms + TOMBSTONE_AGAIN_MS)
            }
            Body::Tombstone { .. } => ExpiryAction::Gone,
        }
    }
}
