//! Exchange of stamps: the logical timestamps that nodes attach to changed services.

use std::collections::BTreeSet;

use crate::model::ServiceKey;
use crate::naming::bugs::{Bug, is_bug_enabled};
use crate::naming::{Registry, Stamp};

use super::{Distro, PEER_TIMEOUT_MS};
use crate::distro::message::Message;

/// Maximum number of stamps in a message.
const STAMPS_PER_MESSAGE_MAX: usize = 1_024;
/// Interval at which stamps are sent, in milliseconds. A constantly changing service is sent once per interval.
const STAMP_SEND_INTERVAL_MS: u64 = 1_000;
/// After this many milliseconds, a message has either arrived or its stream was closed.
const DELIVERY_TIMEOUT_MS: u64 = 3 * PEER_TIMEOUT_MS;
/// Maximum number of stamps resent at a time to members that were disconnected when the stamps changed.
const STAMPS_RESENT_MAX: usize = 8 * STAMPS_PER_MESSAGE_MAX;

/// Service stamps (logical timestamps) that have not been delivered to all peers yet.
#[derive(Debug)]
pub(super) struct PendingStamps {
    /// Time at which stamps were last sent, in monotonic milliseconds.
    since_ms: u64,
    /// Services whose stamps a member has missed because it was not connected.
    missed: BTreeSet<ServiceKey>,
    /// Services whose stamps were sent in the current and the previous period. They may be lost if a stream closes.
    sent: [BTreeSet<ServiceKey>; 2],
    /// Start of the current period, in monotonic milliseconds.
    sent_since_ms: u64,
}

impl PendingStamps {
    pub(super) fn new(now_ms: u64) -> PendingStamps {
        PendingStamps {
            since_ms: now_ms,
            missed: BTreeSet::new(),
            sent: [BTreeSet::new(), BTreeSet::new()],
            sent_since_ms: now_ms,
        }
    }

    /// Handles a closed stream: recently sent stamps must be sent again.
    pub(super) fn requeue_recent(&mut self) {
        self.missed.extend(self.sent.iter().flatten().cloned());
    }

    /// Takes the service stamps that are due to be sent. The result is usually empty.
    fn take_due_stamps(
        &mut self,
        now_ms: u64,
        registry: &mut Registry,
        all_hear: bool,
    ) -> Vec<(ServiceKey, Stamp)> {
        if now_ms < self.since_ms + STAMP_SEND_INTERVAL_MS || is_bug_enabled(Bug::StampsAreKept) {
            return Vec::new();
        }
        self.since_ms = now_ms;
        let mut stamps = registry.take_changed_stamps();
        if all_hear {
            let missed = std::iter::from_fn(|| self.missed.pop_first()).take(STAMPS_RESENT_MAX);
            stamps.extend(missed.filter_map(|service| {
                let (_, stamp) = registry.service_stamps(&service)?;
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
    /// Sends new stamps to all peers, so that no other node shows a later change of a service with a lower stamp.
    pub(super) fn send_stamps(&mut self, now_ms: u64, registry: &mut Registry) {
        let all_hear = self.live_members().count() == self.members.len();
        let stamps = self.stamps.take_due_stamps(now_ms, registry, all_hear);
        let peers: Vec<u64> = self.peers.keys().copied().collect();
        for some in stamps.chunks(STAMPS_PER_MESSAGE_MAX) {
            for peer in &peers {
                self.enqueue(now_ms, *peer, Message::Stamps(some.to_vec()));
            }
        }
    }
}
