//! Expiry of instances, tombstones and empty services.

use crate::model::{Endpoint, ServiceKey};

use super::changelog::BUCKET_COUNT;
use super::injected_bugs::{RegistryBug, is_bug_enabled};
use super::operator_settings::OperatorSettings;
use super::placeholders::EndReason;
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
/// On a node without a majority, an instance does not time out for this many milliseconds after its last heartbeat. Its
/// client may have to wait for machines that are off.
const ISOLATION_GRACE_MS: u64 = 60_000;
/// For this many milliseconds after a node has lost its majority, load balancers still move clients between the nodes.
pub(crate) const ISOLATION_SETTLE_MS: u64 = 15_000;
/// Interval for rechecking an instance whose timeout is postponed, in milliseconds.
const ISOLATION_RECHECK_MS: u64 = 1_000;
/// Maximum number of expired timers processed per tick. Each takes about 3 µs if it changes its instance record.
const DEADLINES_PER_TICK: usize = 1_000;
/// Maximum lifetime of a tombstone that hides nothing here, even if a member has not acknowledged it, in milliseconds.
pub(super) const TOMBSTONE_LIFETIME_MAX_MS: u64 = 3_600_000;
/// How long tombstones are kept after all members are connected again, in milliseconds. This exceeds the grace period,
/// during which a peer can still have the placeholders that they hide.
const TOMBSTONE_RECOVERY_MS: u64 = 60_000;

/// The deadlines of a heartbeat-based record or a tombstone, in milliseconds after its last activity.
#[derive(Clone, Copy)]
pub(super) struct Timeouts {
    unhealthy_ms: u64,
    delete_ms: u64,
    /// The first deadline that would change the record.
    pub(super) next_check_ms: u64,
}

impl Record {
    /// Returns the timeouts that lists report: those of the client, unless an update has overridden them.
    pub(super) fn timeouts(&self, settings: &OperatorSettings, endpoint: &Endpoint) -> Timeouts {
        match &self.body {
            RecordBody::Live {
                instance, healthy, ..
            } => {
                let instance = settings.effective_instance(endpoint, instance);
                let unhealthy_ms = instance.heartbeat_timeout_ms();
                let delete_ms = instance.delete_timeout_ms();
                let next_check_ms = if *healthy {
                    unhealthy_ms.min(delete_ms)
                } else {
                    delete_ms
                };
                Timeouts {
                    unhealthy_ms,
                    delete_ms,
                    next_check_ms,
                }
            }
            RecordBody::Tombstone { keep_ms, .. } => Timeouts {
                unhealthy_ms: *keep_ms,
                delete_ms: *keep_ms,
                next_check_ms: *keep_ms,
            },
        }
    }
}

/// This node's heartbeat-based record or tombstone of an instance.
#[derive(Clone, Copy)]
struct TimedRecord<'a> {
    entry: &'a InstanceEntry,
    record: &'a Record,
    timeouts: Timeouts,
}

/// What happens to an instance record whose timer has fired.
enum ExpiryAction {
    Reschedule(u64),
    /// The instance has timed out on an isolated node, but its heartbeats may be going to another one.
    Postpone,
    Unhealthy,
    EndRegistration,
    RemoveTombstone,
}

impl Registry {
    /// Marks instances without heartbeats as unhealthy, removes them later, and drops old tombstones. Must be called
    /// about every 100 ms. Returns true if more work is due, in which case it should be called again soon.
    pub fn tick(&mut self, now_ms: u64) -> bool {
        self.expire_placeholders(now_ms);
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
        if is_bug_enabled(RegistryBug::DeadlinesAlwaysRestart) {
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
            let Some(TimedRecord {
                entry,
                record,
                timeouts,
            }) = self.timed_record(&key.service, &key.endpoint)
            else {
                continue;
            };
            let RecordBody::Live {
                instance, healthy, ..
            } = &record.body
            else {
                continue;
            };
            if *healthy && now_ms < record.last_activity_ms + timeouts.next_check_ms {
                continue;
            }
            // The records of the other nodes still count as placeholders. One with the same values takes over unnoticed.
            let has_same_values = entry
                .unhidden_records()
                .filter_map(Record::settings)
                .all(|(other, _)| other == instance);
            if *healthy && has_same_values {
                self.remove_local_record(now_ms, &key.service, &key.endpoint, &Owner::Heartbeats);
            } else {
                self.end_registration(
                    now_ms,
                    &key.service,
                    &key.endpoint,
                    &Owner::Heartbeats,
                    EndReason::OwnerGone,
                );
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

    fn timed_record(&self, service: &ServiceKey, endpoint: &Endpoint) -> Option<TimedRecord<'_>> {
        let service = self.services.get(service)?;
        let entry = service.entries.get(endpoint)?;
        let record = entry.record(self.local_origin, &Owner::Heartbeats)?;
        let timeouts = record.timeouts(&service.overlay, endpoint);
        Some(TimedRecord {
            entry,
            record,
            timeouts,
        })
    }

    /// Returns the start time for the deadlines of an instance record: its last activity, reset or extension.
    fn deadline_start_ms(
        &self,
        TimedRecord {
            entry,
            record,
            timeouts,
        }: TimedRecord<'_>,
    ) -> u64 {
        if !record.is_live() || !entry.winning_record().is_some_and(Record::is_live) {
            return record.last_activity_ms;
        }
        let start_ms = record.last_activity_ms.max(self.renewed_ms);
        self.extended_ms.clamp(start_ms, start_ms + timeouts.unhealthy_ms)
    }

    fn fire_timer(&mut self, now_ms: u64, timer: Timer) {
        let Timer { record: id, at_ms } = timer;
        let Some(RecordKey {
            service, endpoint, ..
        }) = self.own.get(id).cloned()
        else {
            return;
        };
        let Some(timed) = self.timed_record(&service, &endpoint) else {
            return;
        };
        let record = timed.record;
        if record.timer_ms != at_ms {
            return;
        }
        let from_ms = self.deadline_start_ms(timed);
        let again_ms = match self.expiry_action(now_ms, from_ms, timed) {
            ExpiryAction::Reschedule(at_ms) => at_ms,
            ExpiryAction::Postpone => {
                self.isolated_timeouts.insert(id);
                now_ms + ISOLATION_RECHECK_MS
            }
            ExpiryAction::RemoveTombstone => {
                return self.remove_local_record(now_ms, &service, &endpoint, &Owner::Heartbeats);
            }
            ExpiryAction::EndRegistration => {
                self.end_registration(
                    now_ms,
                    &service,
                    &endpoint,
                    &Owner::Heartbeats,
                    EndReason::OwnerGone,
                );
                // If the record has become a tombstone, that inherits its timer.
                now_ms + TOMBSTONE_RECHECK_MS
            }
            ExpiryAction::Unhealthy => {
                let mut stamp = record.stamp;
                let body = record.body.clone();
                if is_bug_enabled(RegistryBug::TimerAllocatesTimestamp) {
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
                let at_ms = from_ms + timed.timeouts.delete_ms;
                let body = RecordBody::Live {
                    instance,
                    healthy: false,
                    settings_age_ms,
                    is_superseded: false,
                };
                self.write_local_record(now_ms, &service, &endpoint, &Owner::Heartbeats, stamp, body);
                self.isolated_timeouts.extend(self.is_isolated.then_some(id));
                at_ms
            }
        };
        let me = self.local_origin;
        let entry = self.instance_entry_mut(&service, &endpoint);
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
        TimedRecord {
            entry,
            record,
            timeouts,
        }: TimedRecord<'_>,
    ) -> ExpiryAction {
        let due_ms = from_ms + timeouts.next_check_ms;
        if due_ms > now_ms {
            return ExpiryAction::Reschedule(due_ms);
        }
        match &record.body {
            RecordBody::Live { healthy: true, .. }
                if self.is_isolated
                    && (!self.has_reached_isolated_node(record) || now_ms < from_ms + ISOLATION_GRACE_MS) =>
            {
                ExpiryAction::Postpone
            }
            // An unhealthy record would take a connected provider out of service.
            RecordBody::Live { healthy: true, .. }
                if now_ms < from_ms + timeouts.delete_ms && !self.is_connected(entry) =>
            {
                ExpiryAction::Unhealthy
            }
            RecordBody::Live { .. } => ExpiryAction::EndRegistration,
            RecordBody::Tombstone { .. } => {
                let may_be_needed_by_peer = record.revision > self.confirmed_by_all
                    || self.has_missed_member_within(now_ms, TOMBSTONE_RECOVERY_MS);
                let is_within_lifetime = now_ms < record.last_activity_ms + TOMBSTONE_LIFETIME_MAX_MS;
                let is_needed =
                    entry.needs_tombstone(record) || (may_be_needed_by_peer && is_within_lifetime);
                if is_needed && !is_bug_enabled(RegistryBug::TombstoneForgotten) {
                    ExpiryAction::Reschedule(now_ms + TOMBSTONE_RECHECK_MS)
                } else {
                    ExpiryAction::RemoveTombstone
                }
            }
        }
    }

    /// Whether the client of a record has sent a heartbeat to this node itself. Earlier heartbeats may have been
    /// forwarded by another node, so their absence says nothing about the client.
    fn has_reached_isolated_node(&self, record: &Record) -> bool {
        record.last_activity_ms >= self.majority_ms + ISOLATION_SETTLE_MS
    }

    /// Whether an open connection to any node keeps the instance alive.
    fn is_connected(&self, entry: &InstanceEntry) -> bool {
        entry
            .unhidden_records()
            .any(|record| record.owner != Owner::Heartbeats && !self.is_placeholder(record))
    }
}
