//! The history of a naming run: timestamped client requests, observed instance lists, and injected faults.
//!
//! Times are microseconds since the start of the run, all from the clock of the harness. The server executes a request
//! between the timestamp taken before it is sent and the one taken after its response is read.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::Serialize;
use tokio::time::Instant;

use crate::chaos::history::{FaultSpan, Outage};

/// Microseconds since the start of the run.
pub type Micros = u64;

/// One second.
pub const SECOND: Micros = 1_000_000;

/// Protocol of a registration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ClientProtocol {
    /// HTTP; the client sends lightweight heartbeats without the instance data.
    Http,
    /// gRPC; the instance exists as long as the connection.
    Grpc,
}

/// Why a registration has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum EndReason {
    /// Deregistered by the client.
    Deregistered,
    /// The client died: it sends no more heartbeats, or its connection is closed.
    Died,
    /// The client has registered over another connection, and closed this one.
    Moved,
    /// The connection broke unexpectedly. The client re-registers.
    Broken,
    /// A heartbeat returned 20404. The client re-registers.
    Forgotten,
}

/// End of a registration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct RegistrationEnd {
    /// Why the registration ended.
    pub how: EndReason,
    /// When the client began to end the registration. The instance cannot have been removed earlier.
    pub asked: Micros,
    /// When the deregistration was acknowledged. Equal to `asked` if the registration ended for another reason.
    pub acknowledged: Option<Micros>,
    /// Index of the node that received the request.
    pub node: usize,
}

/// A registration of an instance and the heartbeats that kept it alive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Registration {
    /// Unique ID of the registration. It is part of the metadata, so lists show which registration they contain.
    pub keeper: u32,
    /// ID of the instance.
    pub instance: u32,
    /// Index of the service.
    pub service: u32,
    /// Protocol of the registration.
    pub way: ClientProtocol,
    /// Index of the node that acknowledged the registration, or that was tried last.
    pub node: usize,
    /// When the registration was first requested.
    pub asked: Micros,
    /// When the registration was acknowledged.
    pub acknowledged: Option<Micros>,
    /// When each acknowledged heartbeat was sent, in ascending order.
    pub kept: Vec<Micros>,
    /// When the latest heartbeat was acknowledged.
    pub answered: Option<Micros>,
    /// Heartbeat timeout after which the instance may be removed, in microseconds.
    pub expires: Micros,
    /// End of the registration, if it has ended.
    pub end: Option<RegistrationEnd>,
}

/// How an instance list was received.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ListSource {
    /// Requested over HTTP.
    List,
    /// Pushed over the connection with this number, or returned in a subscription response on it.
    Push(u32),
}

/// A listed instance: its ID, its registration ID (0 if missing from the metadata), and its health.
pub type ListedInstance = (u32, u32, bool);

/// An instance list that was returned with status 200 or pushed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ObservedList {
    /// Index of the node.
    pub node: usize,
    /// Index of the service.
    pub service: u32,
    /// How the instance list was received.
    pub via: ListSource,
    /// When the instance list was requested; for a push, when it arrived.
    pub asked: Micros,
    /// When the response was read.
    pub answered: Micros,
    /// The instance list's `lastRefTime` timestamp.
    pub stamp: i64,
    /// Instances in ascending order.
    pub hosts: Vec<ListedInstance>,
}

/// Type of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum RequestKind {
    /// Instance registration.
    Register,
    /// Heartbeat, or health check over gRPC.
    Beat,
    /// Instance deregistration.
    Deregister,
    /// Instance list query.
    List,
}

/// A request, and whether its response was correct.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RecordedRequest {
    /// Index of the node.
    pub node: usize,
    /// Type of the request.
    pub what: RequestKind,
    /// Protocol of the request.
    pub way: ClientProtocol,
    /// When the request was sent.
    pub asked: Micros,
    /// When the response arrived or the request timed out.
    pub answered: Micros,
    /// Description of the error; `None` if the response was correct.
    pub wrong: Option<String>,
}

/// A request for an instance that may be applied later, or never.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct IndeterminateRequest {
    /// ID of the instance.
    pub instance: u32,
    /// When the client stopped waiting for the response.
    pub at: Micros,
}

/// All registrations, requests, instance lists and faults of a naming run.
#[derive(Debug, Clone, Default, Serialize)]
pub struct RunRecord {
    /// Registrations by ID.
    pub lives: BTreeMap<u32, Registration>,
    /// All observed instance lists, from queries and pushes.
    pub seen: Vec<ObservedList>,
    /// All recorded requests.
    pub asked: Vec<RecordedRequest>,
    /// Requests with an unknown outcome.
    pub doubts: Vec<IndeterminateRequest>,
    /// The faults that were injected.
    pub faults: Vec<FaultSpan>,
}

/// The history of a naming run, shared by all client tasks.
#[derive(Debug)]
pub struct SharedRunRecord {
    started: Instant,
    record: Mutex<RunRecord>,
}

impl SharedRunRecord {
    /// Creates an empty naming history with the same start time as the fault history.
    #[must_use]
    pub fn begin(started: Instant) -> Self {
        Self {
            started,
            record: Mutex::default(),
        }
    }

    /// Returns the current time.
    #[must_use]
    pub fn now(&self) -> Micros {
        u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    fn lock_record(&self) -> MutexGuard<'_, RunRecord> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a registration is about to be requested. Returns its ID.
    pub fn begin_registration(
        &self,
        instance: u32,
        service: u32,
        way: ClientProtocol,
        node: usize,
        expires: Micros,
    ) -> u32 {
        let asked = self.now();
        let mut record = self.lock_record();
        let keeper = record.lives.len() as u32 + 1;
        let life = Registration {
            keeper,
            instance,
            service,
            way,
            node,
            asked,
            acknowledged: None,
            kept: Vec::new(),
            answered: None,
            expires,
            end: None,
        };
        record.lives.insert(keeper, life);
        keeper
    }

    /// Updates the recorded registration with this ID.
    pub fn update_registration(&self, keeper: u32, change: impl FnOnce(&mut Registration)) {
        if let Some(life) = self.lock_record().lives.get_mut(&keeper) {
            change(life);
        }
    }

    /// Records an observed instance list.
    pub fn record_list(&self, mut seen: ObservedList) {
        seen.hosts.sort_unstable();
        self.lock_record().seen.push(seen);
    }

    /// Records a request.
    pub fn record_request(&self, asked: RecordedRequest) {
        self.lock_record().asked.push(asked);
    }

    /// Records a request with an unknown outcome.
    pub fn record_unknown_outcome(&self, instance: u32) {
        let at = self.now();
        self.lock_record()
            .doubts
            .push(IndeterminateRequest { instance, at });
    }

    /// Discards all requests and instance lists recorded so far.
    pub fn clear_requests(&self) {
        let mut record = self.lock_record();
        record.asked.clear();
        record.seen.clear();
    }

    /// Takes the complete recorded history, including the injected faults.
    #[must_use]
    pub fn take(&self, faults: Vec<FaultSpan>) -> RunRecord {
        RunRecord {
            faults,
            ..self.lock_record().clone()
        }
    }

    /// Calls `with` on the recorded history, to read counters during the run.
    pub fn read<T>(&self, with: impl FnOnce(&RunRecord) -> T) -> T {
        with(&self.lock_record())
    }
}

/// Maximum time for which a node counts as starting if it has not served an instance list yet.
pub const STARTUP_DURATION_MAX: Micros = 15 * SECOND;

/// The periods during which faults were active.
#[derive(Debug, Clone, Default)]
pub struct FaultPeriods(Vec<FaultPeriod>);

#[derive(Debug, Clone, Copy)]
struct FaultPeriod {
    outage: Outage,
    from: Micros,
    /// When the fault ended: the process was started, or the link healed.
    to: Micros,
    /// When the restarted node first served an instance list. Equal to `to` for faults without a restart.
    ready: Micros,
    /// When the restarted node first pushed an instance list. Only that shows that it has loaded the registry, because a
    /// starting node relays HTTP lists to a peer.
    loaded: Micros,
}

impl FaultPeriods {
    /// Combines the faults of a run with each node's first response after a start.
    #[must_use]
    pub fn new(faults: &[FaultSpan], seen: &[ObservedList]) -> Self {
        let first_list = |outage: Outage, to: Micros, is_push: bool| {
            let Outage::Dead(node) = outage else {
                return to;
            };
            seen.iter()
                .filter(|seen| seen.node == node && seen.asked >= to)
                .filter(|seen| matches!(seen.via, ListSource::Push(_)) == is_push)
                .map(|seen| seen.answered)
                .fold(to + STARTUP_DURATION_MAX, Micros::min)
        };
        let each = faults.iter().flat_map(|fault| {
            fault.broken.iter().map(|what| FaultPeriod {
                outage: *what,
                from: fault.from,
                to: fault.to,
                ready: first_list(*what, fault.to, false),
                loaded: first_list(*what, fault.to, true),
            })
        });
        Self(each.collect())
    }

    /// True if the node was dead at any time from `from` to `to`.
    #[must_use]
    pub fn was_dead(&self, node: usize, from: Micros, to: Micros) -> bool {
        self.0
            .iter()
            .any(|one| one.outage == Outage::Dead(node) && one.from <= to && one.to >= from)
    }

    /// True if any node was dead at any time from `from` to `to`.
    #[must_use]
    pub fn was_any_node_dead(&self, from: Micros, to: Micros) -> bool {
        let dead = |one: &&FaultPeriod| matches!(one.outage, Outage::Dead(_));
        self.0
            .iter()
            .filter(dead)
            .any(|one| one.from <= to && one.ready >= from)
    }

    /// Returns the crash time and the restart time for each crash of the node.
    pub fn crash_and_restart_times(&self, node: usize) -> impl Iterator<Item = (Micros, Micros)> + '_ {
        let of_it = self.0.iter().filter(move |one| one.outage == Outage::Dead(node));
        of_it.map(|one| (one.from, one.to))
    }

    /// True if the node had been restarted, and had not yet served an instance list from its own data.
    #[must_use]
    pub fn was_loading(&self, node: usize, at: Micros) -> bool {
        self.0
            .iter()
            .any(|one| one.outage == Outage::Dead(node) && (one.to..=one.loaded).contains(&at))
    }

    /// True if the node was dead, starting or paused at any time from `from` to `to`.
    #[must_use]
    pub fn was_unavailable(&self, node: usize, from: Micros, to: Micros) -> bool {
        self.0.iter().any(|one| {
            let it = one.outage == Outage::Dead(node) || one.outage == Outage::Paused(node);
            it && one.from <= to && one.ready >= from
        })
    }

    /// Returns the first time at or after `from` that begins a period of `length` in which no fault is active and no
    /// node is starting.
    #[must_use]
    pub fn next_fault_free_start(&self, from: Micros, length: Micros) -> Micros {
        let mut at = from;
        loop {
            let touching = self
                .0
                .iter()
                .filter(|one| one.from <= at + length && one.ready >= at);
            match touching.map(|one| one.ready).max() {
                Some(last) => at = last + 1,
                None => return at,
            }
        }
    }

    /// True if the node was isolated from all others in both directions for the entire period from `from` to `to`.
    #[must_use]
    pub fn was_isolated(&self, node: usize, nodes: usize, from: Micros, to: Micros) -> bool {
        let all_the_time = |wanted: Outage| {
            self.0
                .iter()
                .any(|one| one.outage == wanted && one.from <= from && one.to >= to)
        };
        (0..nodes)
            .filter(|other| *other != node)
            .all(|other| all_the_time(Outage::Cut(node, other)) && all_the_time(Outage::Cut(other, node)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_free_period_begins_after_last_fault_and_startup() {
        let fault = |broken: Vec<Outage>, from, to| FaultSpan {
            name: String::new(),
            broken,
            from: from * SECOND,
            to: to * SECOND,
        };
        let response = ObservedList {
            node: 1,
            service: 0,
            via: ListSource::List,
            asked: 23 * SECOND,
            answered: 24 * SECOND,
            stamp: 1,
            hosts: Vec::new(),
        };
        let faults = [
            fault(vec![Outage::Cut(0, 1), Outage::Cut(1, 0)], 2, 4),
            fault(vec![Outage::Cut(0, 2), Outage::Cut(2, 0)], 3, 5),
            fault(vec![Outage::Dead(1)], 20, 21),
        ];
        let problems = FaultPeriods::new(&faults, &[response]);
        assert_eq!(problems.next_fault_free_start(0, SECOND), 0);
        assert_eq!(problems.next_fault_free_start(SECOND, 5 * SECOND), 5 * SECOND + 1);
        assert_eq!(
            problems.next_fault_free_start(16 * SECOND, 5 * SECOND),
            24 * SECOND + 1
        );
        assert!(problems.was_isolated(0, 3, 3 * SECOND, 4 * SECOND));
        assert!(!problems.was_isolated(0, 3, 3 * SECOND, 5 * SECOND));
        assert!(!problems.was_isolated(1, 3, 3 * SECOND, 4 * SECOND));
        assert!(problems.was_unavailable(1, 22 * SECOND, 23 * SECOND));
        assert!(!problems.was_dead(1, 22 * SECOND, 23 * SECOND));
        assert!(!problems.was_unavailable(1, 25 * SECOND, 26 * SECOND));
        let silent = FaultPeriods::new(&faults, &[]);
        assert!(
            silent.was_unavailable(1, 35 * SECOND, 36 * SECOND)
                && !silent.was_unavailable(1, 37 * SECOND, 38 * SECOND)
        );
    }
}
