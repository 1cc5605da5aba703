//! Decides whether a client has exited, if it closes its connection soon after a reconnect.
//!
//! An SDK can notice the loss of its node in two places, and then replaces its new connection after a few seconds. That
//! looks like an exit, and the next registration can take 30 s. However, an SDK opens its next connection before it closes
//! the previous one, possibly to another node. So the caller asks every member for an open connection from the same
//! address. The client has exited only if none has one (`Distro::find_exited`).
//!
//! - If the closed connection had *registered*, its records are retained like those of a client that was asked to move.
//!   The caller releases them if the client has exited.
//! - If it had *restored nothing yet*, placeholders still list its instances. The caller ends them if the client has
//!   exited. Other applications at its address first get time to reconnect.
//!
//! The same question ends the wait for a client whose connection closed while this process was paused. It is asked when
//! the grace period since the start of the pause has ended.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::model::Endpoint;

use super::adoption::{ADOPTION_BATCH_SIZE, RECONNECT_WINDOW_MS, address_of_connection};
use super::changelog::BUCKET_COUNT;
use super::injected_bugs::{RegistryBug, is_bug_enabled};
use super::record::{Owner, Record};
use super::registry::Registry;
use super::service::InstanceEntry;

/// A connection can be replaced by a second reconnect up to this age, in milliseconds. The Python SDK takes up to 8 s.
pub(crate) const SECOND_RECONNECT_WINDOW_MS: u64 = 20_000;
/// Time in which running clients reconnect once all members are back, in milliseconds.
const RECONNECT_DELAY_MAX_MS: u64 = 15_000;
/// Time for another node to complete the setup of the client's next connection, in milliseconds.
const CHECK_DELAY_MS: u64 = 300;
/// Time that the question may take to reach another member, in milliseconds. The age in it is too low by that much.
const QUERY_DELAY_MAX_MS: u64 = 1_000;
/// For how long the check of an early close is repeated, in milliseconds. A member that is starting does not respond.
const CHECK_PERIOD_MS: u64 = 5_000;
/// Time between two checks of one connection, in milliseconds.
const RECHECK_DELAY_MS: u64 = 900;

/// A closed connection whose client has either exited or reconnected again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClosedConnection {
    /// ID of the connection.
    pub id: String,
    /// The highest age that the client's next connection can have, in milliseconds; `None` for any.
    pub age_ms: Option<u64>,
    /// A member that has ended after this monotonic time may have had the client's next connection, and the client may
    /// not have reconnected yet. Only the asking node knows this time.
    #[serde(skip)]
    pub(crate) replaced_ms: u64,
}

impl ClosedConnection {
    /// The address that the connection came from.
    pub(crate) fn address(&self) -> Option<IpAddr> {
        address_of_connection(&self.id)?.parse().ok()
    }
}

/// A retained connection that waits for its check. The times are monotonic, in milliseconds.
#[derive(Debug)]
pub(super) struct UncheckedConnection {
    close: Close,
    due_ms: u64,
    /// The check is repeated until this time.
    until_ms: u64,
}

#[derive(Clone, Copy, Debug)]
enum Close {
    /// The connection closed soon after a reconnect.
    Early { opened_ms: u64, closed_ms: u64 },
    /// The connection closed during a pause of this process, which began at this time.
    DuringPause { paused_ms: u64 },
}

impl Close {
    fn describe(self, now_ms: u64, id: &str) -> ClosedConnection {
        let (age_ms, replaced_ms) = match self {
            Close::Early { opened_ms, closed_ms } => {
                let replaced_ms = opened_ms.max(closed_ms.saturating_sub(CHECK_DELAY_MS));
                // Members add `QUERY_DELAY_MAX_MS` to the age, which would include the connections just before this one.
                let age_ms = now_ms - replaced_ms.min(opened_ms + QUERY_DELAY_MAX_MS);
                (age_ms, replaced_ms)
            }
            Close::DuringPause { paused_ms } => {
                (now_ms - paused_ms, now_ms.saturating_sub(RECONNECT_DELAY_MAX_MS))
            }
        };
        ClosedConnection {
            id: id.to_owned(),
            age_ms: Some(age_ms),
            replaced_ms,
        }
    }
}

impl Registry {
    /// Records that a connection has closed for which [`Registry::on_client_connected`] was called.
    pub fn on_client_disconnected(&mut self, now_ms: u64, connection: &str) {
        if let Some(new) = self.adoptions.new_connections.get_mut(connection) {
            new.closed_ms = Some(now_ms);
        }
    }

    /// Retains the instances of a closed connection if its client may be reconnecting for a second time. Returns false
    /// if the client has exited, in which case the caller must remove them.
    pub fn retain_if_reconnecting(&mut self, now_ms: u64, connection: &Arc<str>) -> bool {
        let Some(new) = self.adoptions.new_connections.get(&**connection) else {
            return false;
        };
        let opened_ms = new.opened_ms;
        let is_young = now_ms < opened_ms + SECOND_RECONNECT_WINDOW_MS;
        let is_reconnect = new.is_reconnect && !is_bug_enabled(RegistryBug::SecondReconnectEndsRegistration);
        if !is_young || !is_reconnect || self.instance_count_of_connection(connection) == 0 {
            return false;
        }

        self.retain_for_reconnect_window(now_ms, connection);
        let unchecked = UncheckedConnection {
            close: Close::Early {
                opened_ms,
                closed_ms: now_ms,
            },
            due_ms: now_ms + CHECK_DELAY_MS,
            until_ms: now_ms + CHECK_PERIOD_MS,
        };
        self.reconnecting
            .unchecked
            .insert(Arc::clone(connection), unchecked);
        true
    }

    /// Retains the instances of a connection that has closed since this process was paused at `paused_ms`. Its client has
    /// been able to move since then, so the grace period does not start again.
    pub fn retain_after_pause(&mut self, now_ms: u64, paused_ms: u64, connection: &Arc<str>) {
        self.retain_moved_instances(now_ms, connection);
        // The clients of a single node have had nowhere to go.
        if self.is_single_node || self.instance_count_of_connection(connection) == 0 {
            return;
        }
        let unchecked = UncheckedConnection {
            close: Close::DuringPause { paused_ms },
            due_ms: paused_ms + RECONNECT_WINDOW_MS,
            until_ms: now_ms + RECONNECT_WINDOW_MS,
        };
        self.reconnecting
            .unchecked
            .insert(Arc::clone(connection), unchecked);
    }

    /// Returns a batch of the retained connections that are due for their check.
    pub fn take_retained_connections(&mut self, now_ms: u64) -> Vec<ClosedConnection> {
        let all_unchecked = &mut self.reconnecting.unchecked;
        let due = all_unchecked
            .iter_mut()
            .filter(|(_, unchecked)| unchecked.due_ms <= now_ms);
        let mut closed = Vec::new();
        for (id, unchecked) in due.take(ADOPTION_BATCH_SIZE) {
            unchecked.due_ms = now_ms + RECHECK_DELAY_MS;
            closed.push(unchecked.close.describe(now_ms, id));
        }
        all_unchecked.retain(|_, unchecked| unchecked.due_ms <= unchecked.until_ms);
        closed
    }

    /// Ends the checks of the early closes that a member has explained with a newer connection. After a pause, the checks
    /// continue, because that connection counts only for as long as its client may restore its state.
    pub(crate) fn on_clients_reconnected(&mut self, connections: &HashSet<String>) {
        self.reconnecting.unchecked.retain(|id, unchecked| {
            matches!(unchecked.close, Close::DuringPause { .. }) || !connections.contains(&**id)
        });
    }

    /// Takes a batch of the connections that closed before they restored anything, and are due for their check.
    pub fn take_unused_connections(&mut self, now_ms: u64) -> Vec<ClosedConnection> {
        let is_lost = |origin| !self.reachable_origins.contains(origin);
        let may_clients_return =
            self.is_waiting_for_clients || self.has_missed_member_within(now_ms, RECONNECT_DELAY_MAX_MS);
        if may_clients_return || !self.replicas.keys().any(is_lost) {
            return Vec::new();
        }
        let connections = self.adoptions.new_connections.iter_mut();
        let due = connections.filter(|(_, new)| {
            new.is_unused
                && new
                    .closed_ms
                    .is_some_and(|at_ms| at_ms + CHECK_DELAY_MS <= now_ms)
        });
        let mut closed = Vec::new();
        for (id, new) in due.take(ADOPTION_BATCH_SIZE) {
            new.is_unused = false;
            closed.push(ClosedConnection {
                id: id.to_string(),
                age_ms: None,
                replaced_ms: now_ms.saturating_sub(RECONNECT_DELAY_MAX_MS),
            });
        }
        closed
    }

    /// Returns the IDs of those closed connections whose clients may have an open connection to this node.
    pub fn find_reconnected(&self, now_ms: u64, closed: &[ClosedConnection]) -> Vec<String> {
        let mut latest_by_address = HashMap::<&str, u64>::new();
        for (id, new) in &self.adoptions.new_connections {
            if let Some(address) = address_of_connection(id).filter(|_| new.closed_ms.is_none()) {
                let latest_ms = latest_by_address.entry(address).or_default();
                *latest_ms = new.opened_ms.max(*latest_ms);
            }
        }

        let has_reconnected = |closed: &&ClosedConnection| {
            let age_ms = closed.age_ms.unwrap_or(u64::MAX);
            let earliest_ms = now_ms.saturating_sub(age_ms.saturating_add(QUERY_DELAY_MAX_MS));
            address_of_connection(&closed.id)
                .and_then(|address| latest_by_address.get(address))
                .is_some_and(|latest_ms| *latest_ms >= earliest_ms)
        };
        let reconnected = closed.iter().filter(has_reconnected);
        reconnected.map(|closed| closed.id.clone()).collect()
    }

    /// Ends the placeholders of the clients that have exited after opening these unused connections. The work is
    /// incremental: it starts at `bucket`, and returns the bucket at which to continue.
    pub fn end_placeholders_of_exited(
        &mut self,
        now_ms: u64,
        exited: &[Arc<str>],
        bucket: usize,
    ) -> Option<usize> {
        let addresses: HashSet<&str> = exited.iter().filter_map(|id| address_of_connection(id)).collect();
        if addresses.is_empty() {
            return None;
        }
        let step = self.scan_records(bucket, |_, endpoint, entry| {
            let is_abandoned = addresses.contains(&*endpoint.ip)
                && entry
                    .unhidden_records()
                    .all(|record| self.is_placeholder(record) && is_direct(record, endpoint));
            entry
                .winning_record()
                .filter(|record| is_abandoned && record.is_live())
        });
        for (service, endpoint, record) in step.records {
            self.hide_placeholder(now_ms, &service, &endpoint, record.stamp);
        }
        Some(step.next_bucket).filter(|bucket| *bucket < BUCKET_COUNT)
    }

    /// Records that a connection registers an instance that may have the record of its client's earlier connection.
    pub(super) fn mark_as_reconnect(&mut self, connection: &str) {
        if let Some(new) = self.adoptions.new_connections.get_mut(connection) {
            new.is_reconnect = true;
        }
    }

    /// Whether an instance may have the record of a closed connection. Only its own node knows that a record is retained.
    pub(super) fn may_have_closed_owner(&self, entry: &InstanceEntry) -> bool {
        entry
            .unhidden_records()
            .filter(|record| record.owner != Owner::Heartbeats)
            .any(|record| record.origin != self.local_origin || self.is_placeholder(record))
    }
}

/// Whether an instance was registered from its own address. Behind a proxy, its client can return from another one.
fn is_direct(record: &Record, endpoint: &Endpoint) -> bool {
    matches!(&record.owner, Owner::Connection(id) if address_of_connection(id) == Some(&*endpoint.ip))
}
