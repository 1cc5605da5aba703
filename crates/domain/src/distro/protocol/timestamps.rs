//! Exchanges the logical timestamps of changed services between nodes.

use std::collections::BTreeSet;

use crate::model::ServiceKey;
use crate::naming::injected_bugs::{RegistryBug, is_bug_enabled};
use crate::naming::{Registry, Timestamp};

use super::{Distro, PEER_TIMEOUT_MS};
use crate::distro::message::Message;

/// Maximum number of service timestamps in a message.
const TIMESTAMPS_PER_MESSAGE_MAX: usize = 1_024;
/// Interval at which service timestamps are sent, in milliseconds. The timestamp of a constantly changing service is
/// sent once per interval.
const TIMESTAMP_SEND_INTERVAL_MS: u64 = 1_000;
/// Upper bound on message delivery time, in milliseconds: by then, a message has arrived or its stream was closed.
const DELIVERY_TIMEOUT_MS: u64 = 3 * PEER_TIMEOUT_MS;
/// Maximum number of timestamps resent at a time to members that were disconnected when the timestamps
/// changed.
const TIMESTAMPS_RESENT_MAX: usize = 8 * TIMESTAMPS_PER_MESSAGE_MAX;
/// For how long consumers may arrive with the timestamps of a run whose clock this node has missed, in milliseconds.
const MISSED_CLOCK_PERIOD_MS: u64 = 60_000;

/// Service timestamps that have not been delivered to all peers yet.
#[derive(Debug)]
pub(super) struct ServiceTimestampOutbox {
    /// Time at which timestamps were last sent, in monotonic milliseconds.
    since_ms: u64,
    /// Services whose timestamps a member has missed because it was not connected.
    missed: BTreeSet<ServiceKey>,
    /// Services whose timestamps were sent in the current and the previous period. They may be lost if a
    /// stream closes.
    sent: [BTreeSet<ServiceKey>; 2],
    /// Start of the period that `sent` currently records, in monotonic milliseconds.
    sent_since_ms: u64,
}

impl ServiceTimestampOutbox {
    pub(super) fn new(now_ms: u64) -> ServiceTimestampOutbox {
        ServiceTimestampOutbox {
            since_ms: now_ms,
            missed: BTreeSet::new(),
            sent: [BTreeSet::new(), BTreeSet::new()],
            sent_since_ms: now_ms,
        }
    }

    /// Handles a closed stream: recently sent timestamps must be sent again.
    pub(super) fn requeue_recently_sent(&mut self) {
        self.missed.extend(self.sent.iter().flatten().cloned());
    }

    /// Takes the service timestamps that are due to be sent. The result is usually empty.
    fn take_due_timestamps(
        &mut self,
        now_ms: u64,
        registry: &mut Registry,
        all_hear: bool,
    ) -> Vec<(ServiceKey, Timestamp)> {
        if now_ms < self.since_ms + TIMESTAMP_SEND_INTERVAL_MS
            || is_bug_enabled(RegistryBug::TimestampsNotSent)
        {
            return Vec::new();
        }
        self.since_ms = now_ms;
        let mut stamps = registry.take_changed_timestamps();
        if all_hear {
            let missed = std::iter::from_fn(|| self.missed.pop_first()).take(TIMESTAMPS_RESENT_MAX);
            stamps.extend(missed.filter_map(|service| {
                let (_, stamp) = registry.service_timestamps(&service)?;
                Some((service, stamp))
            }));
        } else {
            self.missed
                .extend(stamps.iter().map(|(service, _)| service.clone()));
        }
        if now_ms >= self.sent_since_ms + DELIVERY_TIMEOUT_MS {
            self.sent_since_ms = now_ms;
            let [last, before] = &mut self.sent;
            *before = std::mem::take(last);
        }
        let [last, _] = &mut self.sent;
        last.extend(stamps.iter().map(|(service, _)| service.clone()));
        stamps
    }
}

impl Distro {
    /// Whether a consumer may have a list timestamp that this node has never learned.
    pub fn has_recently_missed_clock(&self, now_ms: u64) -> bool {
        self.missed_clock_ms
            .is_some_and(|missed_ms| now_ms < missed_ms + MISSED_CLOCK_PERIOD_MS)
    }

    pub(super) fn record_missed_clocks(&mut self, now_ms: u64) {
        if self.live_members().count() < self.membership.count() || self.is_waiting_for_clients(now_ms) {
            self.missed_clock_ms = Some(now_ms);
        }
    }

    /// Sends new service timestamps to all peers, so that no other node assigns a lower timestamp to a later change of
    /// the same service.
    pub(super) fn send_timestamps(&mut self, now_ms: u64, registry: &mut Registry) {
        let all_hear = self.live_members().count() == self.membership.count();
        let stamps = self.stamps.take_due_timestamps(now_ms, registry, all_hear);
        let peers: Vec<u64> = self.peers.keys().copied().collect();
        for some in stamps.chunks(TIMESTAMPS_PER_MESSAGE_MAX) {
            for peer in &peers {
                self.enqueue(now_ms, *peer, Message::Stamps(some.to_vec()));
            }
        }
    }
}
