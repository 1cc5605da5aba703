//! Expiry of instances, tombstones and empty services.

use super::changes::BUCKET_COUNT;
use super::injected_bugs::{Bug, is_bug_enabled};
use super::record::{Owner, Record, RecordBody, RecordKey};
use super::registry::{Registry, Timer};
use super::service::InstanceEntry;

/// Maximum duration of an expiry timer, in milliseconds. A longer timer could stay scheduled long after its instance
/// record was removed.
pub(super) const TIMER_DELAY_MAX_MS: u64 = 60_000;
/// How long an implicitly created service may have no instances before it is removed, in milliseconds.
const EMPTY_SERVICE_TTL_MS: u64 = 60_000;
/// Interval for rechecking a tombstone that is still needed, in milliseconds.
const TOMBSTONE_RECHECK_MS: u64 = 5_000;
/// For this many milliseconds after a node has lost its majority, instances do not time out. Their heartbeats may be
/// going to other nodes, and the consumers on this node need that long to move.
const ISOLATION_GRACE_MS: u64 = 60_000;
/// Interval for rechecking an instance during that time, in milliseconds.
const ISOLATION_RECHECK_MS: u64 = 1_000;
/// Maximum number of expired timers processed per tick. Each takes about 3 µs if it changes its instance record.
const DEADLINES_PER_TICK: usize = 1_000;
/// Maximum lifetime of a tombstone, even if a member has not acknowledged it, in milliseconds.
pub(super) const TOMBSTONE_LIFETIME_MAX_MS: u64 = 3_600_000;

impl Record {
    /// Returns the delay between the last activity of a heartbeat-based record or tombstone and its next
    /// expiry check, in milliseconds.
    pub(super) fn expiry_check_delay_ms(&self) -> u64 {
        match &self.body {
            RecordBody::Live {
                instance,
                healthy: true,
                ..
            } => instance.heartbeat_timeout_ms().min(instance.delete_timeout_ms()),
            RecordBody::Live { instance, .. } => instance.delete_timeout_ms(),
            RecordBody::Tombstone { keep_ms } => *keep_ms,
        }
    }
}

/// Whether removing a tombstone would bring an instance back. The records of a failed node, or of this node's previous
/// run, can outlive the usual lifetime of a tombstone.
fn hides_foreign_record(entry: &InstanceEntry, tombstone: &Record) -> bool {
    let is_hidden =
        |other: &Record| other.is_live() && other.origin != tombstone.origin && other.stamp < tombstone.stamp;
    entry.records.iter().any(is_hidden)
}

/// What happens to an instance record whose timer has fired.
enum ExpiryAction {
    Reschedule(u64),
    /// The instance has timed out within [`ISOLATION_GRACE_MS`].
    Postpone,
    Unhealthy,
    Remove,
}

impl Registry {
    /// Marks instances without heartbeats as unhealthy, removes them later, and drops old tombstones. Must be called
    /// about every 100 ms. Returns true if more work is due, in which case it should be called again soon.
    pub fn tick(&mut self, now_ms: u64) -> bool {
        self.expire_adopted_records(now_ms);
        let due = self.timers.take_due(now_ms, DEADLINES_PER_TICK);
        let more = due.len() == DEADLINES_PER_TICK;
        for timer in due {
            self.fire_timer(now_ms, timer);
        }
        more
    }

    /// Removes the expired empty services of one bucket.
    pub fn sweep_empty_services_in_bucket(&mut self, now_ms: u64, bucket: usize) {
        if let Some(before) = now_ms.checked_sub(EMPTY_SERVICE_TTL_MS) {
            self.remove_empty_services(bucket, before);
        }
    }

    /// Removes all expired empty services and releases memory left over from a burst. This visits every service. A
    /// caller that must not block that long should call [`Registry::sweep_empty_services_in_bucket`] for each bucket
    /// and then [`Registry::shrink_to_fit`].
    pub fn sweep_empty_services(&mut self, now_ms: u64) {
        for bucket in 0..BUCKET_COUNT {
            self.sweep_empty_services_in_bucket(now_ms, bucket);
        }
        self.shrink_to_fit();
    }

    /// Releases unused capacity after a burst of registrations.
    pub fn shrink_to_fit(&mut self) {
        self.connections.shrink_to(self.connections.len() * 2);
    }

    /// Gives clients time to reach another node. However often this is called, an instance gains at most one heartbeat
    /// timeout after its last heartbeat.
    pub fn extend_heartbeat_deadlines(&mut self, now_ms: u64) {
        self.extended_ms = now_ms;
        if is_bug_enabled(Bug::EndlessExtension) {
            self.renewed_ms = now_ms;
        }
    }

    /// Removes the records that timed out while this node was isolated. Their heartbeats may have gone to other
    /// nodes, whose healthy records they would override.
    pub(super) fn discard_isolated_timeouts(&mut self, now_ms: u64) {
        for id in std::mem::take(&mut self.isolated_timeouts) {
            let Some(key) = self.own.get(id).cloned() else {
                continue;
            };
            let record = self.local_record(&key.service, &key.endpoint, &Owner::Heartbeats);
            let has_timed_out = |record: &Record| match record.body {
                RecordBody::Live { healthy, .. } => {
                    !healthy || record.last_activity_ms + record.expiry_check_delay_ms() <= now_ms
                }
                RecordBody::Tombstone { .. } => false,
            };
            if record.is_some_and(has_timed_out) {
                self.remove_local_record(now_ms, &key.service, &key.endpoint, &Owner::Heartbeats);
            }
        }
    }

    /// Resets the heartbeat deadlines of all instances, after a time in which this node did not check them.
    /// Instances hidden by a tombstone are excluded: no client sends
    /// heartbeats for them, and they must expire before the tombstone does.
    pub fn renew_heartbeat_deadlines(&mut self, now_ms: u64) {
        // Store the time of the deadline reset once instead of updating up to a million instances. Each timer reads it
        // when it fires.
        self.renewed_ms = now_ms;
    }

    /// Returns the start time for the deadlines of an instance record: its last activity, reset or extension.
    fn deadline_start_ms(&self, entry: &InstanceEntry, record: &Record) -> u64 {
        match &record.body {
            RecordBody::Live { instance, .. } if entry.winning_record().is_some_and(Record::is_live) => {
                let start_ms = record.last_activity_ms.max(self.renewed_ms);
                self.extended_ms
                    .clamp(start_ms, start_ms + instance.heartbeat_timeout_ms())
            }
            _ => record.last_activity_ms,
        }
    }

    fn fire_timer(&mut self, now_ms: u64, timer: Timer) {
        let Timer { record: id, at_ms } = timer;
        let Some(RecordKey {
            service, endpoint, ..
        }) = self.own.get(id).cloned()
        else {
            return;
        };
        let Some(entry) = self.instance_entry(&service, &endpoint) else {
            return;
        };
        let Some(record) = entry.record(self.local_origin, &Owner::Heartbeats) else {
            return;
        };
        if record.timer_ms != at_ms {
            return;
        }
        let from_ms = self.deadline_start_ms(entry, record);
        let again_ms = match self.expiry_action(now_ms, from_ms, entry, record) {
            ExpiryAction::Reschedule(at_ms) => at_ms,
            ExpiryAction::Postpone => {
                self.isolated_timeouts.insert(id);
                now_ms + ISOLATION_RECHECK_MS
            }
            ExpiryAction::Remove => {
                return self.remove_local_record(now_ms, &service, &endpoint, &Owner::Heartbeats);
            }
            // An unhealthy record would take the connected provider out of service.
            ExpiryAction::Unhealthy if entry.is_connected() => {
                return self.remove_local_record(now_ms, &service, &endpoint, &Owner::Heartbeats);
            }
            ExpiryAction::Unhealthy => {
                let mut stamp = record.stamp;
                let body = record.body.clone();
                if is_bug_enabled(Bug::TimerDrawsStamp) {
                    stamp = self.clocks.records.now(now_ms);
                }
                let RecordBody::Live {
                    instance,
                    settings_age_ms,
                    ..
                } = body
                else {
                    return;
                };
                let at_ms = from_ms + instance.delete_timeout_ms();
                let body = RecordBody::Live {
                    instance,
                    healthy: false,
                    settings_age_ms,
                };
                self.write_local_record(now_ms, &service, &endpoint, &Owner::Heartbeats, stamp, body);
                self.isolated_timeouts.extend(self.is_isolated.then_some(id));
                at_ms
            }
        };
        let me = self.local_origin;
        let entry = self
            .services
            .get_mut(&service)
            .and_then(|service| service.entries.get_mut(&endpoint));
        if let Some(record) = entry.and_then(|entry| entry.record_mut(me, &Owner::Heartbeats)) {
            let again_ms = again_ms.min(now_ms + TIMER_DELAY_MAX_MS);
            record.timer_ms = again_ms;
            let timer = Timer {
                record: id,
                at_ms: again_ms,
            };
            self.timers.schedule(again_ms, timer);
        }
    }

    /// Returns the expiry action for an instance record whose deadlines start at `from_ms`.
    fn expiry_action(
        &self,
        now_ms: u64,
        from_ms: u64,
        entry: &InstanceEntry,
        record: &Record,
    ) -> ExpiryAction {
        let due_ms = from_ms + record.expiry_check_delay_ms();
        if due_ms > now_ms {
            return ExpiryAction::Reschedule(due_ms);
        }
        match &record.body {
            // `due_ms` limits the delay if the node is isolated again and again. Each heartbeat starts the grace
            // period anew, because its sender may have to wait for machines that are off.
            RecordBody::Live { healthy: true, .. }
                if self.is_isolated
                    && now_ms < self.majority_ms.min(due_ms).max(from_ms) + ISOLATION_GRACE_MS =>
            {
                ExpiryAction::Postpone
            }
            RecordBody::Live {
                instance,
                healthy: true,
                ..
            } if now_ms < from_ms + instance.delete_timeout_ms() => ExpiryAction::Unhealthy,
            RecordBody::Live { .. } => ExpiryAction::Remove,
            RecordBody::Tombstone { .. } => {
                let is_unconfirmed = record.revision > self.confirmed_by_all;
                let is_needed = is_unconfirmed || hides_foreign_record(entry, record);
                let is_within_lifetime = now_ms < record.last_activity_ms + TOMBSTONE_LIFETIME_MAX_MS;
                if is_needed && is_within_lifetime && !is_bug_enabled(Bug::TombstoneForgotten) {
                    ExpiryAction::Reschedule(now_ms + TOMBSTONE_RECHECK_MS)
                } else {
                    ExpiryAction::Remove
                }
            }
        }
    }
}
