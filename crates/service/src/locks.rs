//! Distributed locks: lock requests, and the expiry of leases, waits, and offers (reservations of a free lock for the
//! next waiter).
//!
//! The locks themselves are part of the replicated state. [`AppliedLocks`] tracks their changes and records when this
//! node applied each step (a lease, a wait, or an offer of a free lock to a waiting client). Only the leader expires a
//! step, with a Raft command that identifies the step, so a renewal that is applied first prevents the expiry. The
//! clock is read only here and never while a command is applied. A lease is counted from the time at which it was
//! applied, so it may end late but never early.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::base::dependencies::SharedDependencies;
use super::base::error_mapping::unexpected_outcome_error;
use super::base::replicated_log::ReplicatedLog;
use crate::base::caller::Caller;
use domain::lock::{Lock, LockEdit, LockKey, LockOutcome, Waiter};
use domain::state::{Command, Event, Outcome, Reader};
use engine::clock;
use engine::error::{Error, Result};

/// Time for which a free lock is reserved for the first waiting client, before it is offered to the next one.
const LOCK_HANDOFF_TIMEOUT: Duration = Duration::from_secs(5);

/// Grace period after a client's wait timeout, before the client is removed from the lock's wait queue.
const LOCK_WAIT_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// Maximum time for which a renewal is retried: what remains of the default lease when the SDK renews it.
const RENEWAL_RETRY_MAX: Duration = Duration::from_secs(20);
const RENEWAL_RETRY_DELAY: Duration = Duration::from_millis(250);

/// Handles lock requests.
#[derive(Debug)]
pub struct Locks {
    log: ReplicatedLog,
    applied: Arc<AppliedLocks>,
}

/// The locks of the cluster as applied on this node.
#[derive(Debug)]
pub struct AppliedLocks {
    state: Arc<Reader>,
    table: Mutex<LockTable>,
    offered: Notify,
    /// Wakes the task that waits for the first lock to be created.
    lock_created: Notify,
}

#[derive(Debug, Default)]
struct LockTable {
    locks: HashMap<LockKey, TrackedLock>,
    /// The earliest deadline of each lock, so that a check for expiries reads only the locks that are due.
    deadlines: BTreeSet<(Instant, LockKey)>,
    /// Free locks whose first waiting client has not been notified yet.
    unannounced: BTreeSet<LockKey>,
}

#[derive(Debug)]
struct TrackedLock {
    lock: Arc<Lock>,
    /// When this node applied each expirable lease, wait or reservation of this lock, by log index.
    applied_at: HashMap<u64, Instant>,
}

impl Locks {
    /// Creates the lock service. `applied` must be registered for change events of the replicated state.
    pub fn new(shared: &SharedDependencies, applied: Arc<AppliedLocks>) -> Locks {
        Locks {
            log: shared.log.clone(),
            applied,
        }
    }

    /// Waits for free locks and returns them with the clients that must be notified.
    ///
    /// # Cancel safety
    /// Nothing is lost if the future is dropped before it completes.
    pub async fn wait_for_lock_handoffs(&self) -> Vec<(LockKey, Waiter)> {
        self.applied.wait_for_lock_handoffs().await
    }

    /// Executes an operation on a lock.
    ///
    /// # Errors
    /// The Raft write fails.
    pub async fn apply_edit(&self, edit: LockEdit, caller: &Caller) -> Result<LockOutcome> {
        let LockEdit::Renew { lease_ms, .. } = edit else {
            return self.propose_edit(edit, caller).await;
        };
        // After one failed renewal the SDK never renews again, and does not tell the holder. A renewal is idempotent.
        let deadline = clock::now() + RENEWAL_RETRY_MAX.min(Duration::from_millis(lease_ms));
        loop {
            match self.propose_edit(edit.clone(), caller).await {
                Err(Error::Unavailable(_) | Error::Indeterminate(_) | Error::Overloaded(_))
                    if clock::now() < deadline =>
                {
                    tokio::time::sleep(RENEWAL_RETRY_DELAY).await
                }
                outcome => return outcome,
            }
        }
    }

    async fn propose_edit(&self, edit: LockEdit, caller: &Caller) -> Result<LockOutcome> {
        match self.log.propose(caller, Command::Lock(Box::new(edit))).await? {
            Outcome::Lock(response) => Ok(response),
            other => Err(unexpected_outcome_error(other)),
        }
    }

    /// Removes a closed connection from the wait queues. Its locks stay held, because their holder may have reconnected.
    pub async fn cancel_waits(&self, connection: &str) {
        let ends = self.applied.connection_waits(connection);
        for part in ends.chunks(domain::state::LOCK_EXPIRIES_MAX) {
            if let Err(error) = self
                .apply_edit(LockEdit::Expire(part.to_vec()), &Caller::default())
                .await
            {
                tracing::debug!(%error, "failed to cancel the lock waits of a disconnected client; they will expire");
            }
        }
    }
}

impl TrackedLock {
    fn new(lock: Arc<Lock>, before: Option<&TrackedLock>) -> TrackedLock {
        let now = clock::now();
        let holder = lock.holder.iter().map(|holder| holder.renewed);
        let steps = holder.chain(lock.waiters.iter().map(|waiter| waiter.since));
        let applied_at = steps.chain([lock.offered]).map(|step| {
            let applied_at = before.and_then(|before| before.applied_at.get(&step));
            (step, applied_at.copied().unwrap_or(now))
        });
        let applied_at = applied_at.collect();
        TrackedLock { lock, applied_at }
    }

    /// Log indexes of this lock's leases, waits and reservations that have expired.
    fn expired_leases_and_waits(&self, now: Instant) -> impl Iterator<Item = u64> {
        let expired = self.deadlines().filter(move |(_, deadline)| now >= *deadline);
        expired.map(|(step, _)| step)
    }

    fn earliest_deadline(&self) -> Option<Instant> {
        self.deadlines().map(|(_, deadline)| deadline).min()
    }

    /// The log index of each lease, wait and reservation, and the time at which it expires.
    fn deadlines(&self) -> impl Iterator<Item = (u64, Instant)> {
        let holder = self.lock.holder.iter();
        let holder = holder.map(|holder| (holder.renewed, Duration::from_millis(holder.lease_ms)));
        let waiters = self.lock.waiters.iter();
        let waiters = waiters.map(|waiter| {
            (
                waiter.since,
                Duration::from_millis(waiter.wait_ms) + LOCK_WAIT_GRACE_PERIOD,
            )
        });
        let offer = (self.lock.offered != 0).then_some((self.lock.offered, LOCK_HANDOFF_TIMEOUT));
        holder
            .chain(waiters)
            .chain(offer)
            .filter_map(|(step, lasts)| Some((step, self.applied_at.get(&step)?.checked_add(lasts)?)))
    }
}

impl AppliedLocks {
    /// Reads the locks from the replicated state.
    ///
    /// # Errors
    /// Reading from storage fails.
    pub fn open(state: Arc<Reader>) -> Result<Arc<AppliedLocks>> {
        let locks = AppliedLocks {
            state,
            table: Mutex::default(),
            offered: Notify::new(),
            lock_created: Notify::new(),
        };
        locks.reload()?;
        Ok(Arc::new(locks))
    }

    /// Applies changes of the replicated state. Called on the Raft apply thread, in log order.
    pub fn on_change(&self, events: &[Event]) {
        for event in events {
            match event {
                Event::LockChanged { key, lock, .. } => self.track(key.clone(), Arc::clone(lock)),
                Event::Reloaded { .. } => {
                    if let Err(error) = self.reload() {
                        tracing::error!(%error, "failed to read distributed locks: restart this node");
                    }
                }
                _ => {}
            }
        }
    }

    fn reload(&self) -> Result<()> {
        let mut all = Vec::new();
        let read = self.state.for_each_lock(|key, lock| all.push((key, lock)));
        read.map_err(|error| Error::Internal(error.to_string()))?;
        *self.table.lock() = LockTable::default();
        for (key, lock) in all {
            self.track(key, Arc::new(lock));
        }
        Ok(())
    }

    fn track(&self, key: LockKey, lock: Arc<Lock>) {
        let mut known = self.table.lock();
        let before = known.locks.remove(&key);
        if let Some(deadline) = before.as_ref().and_then(TrackedLock::earliest_deadline) {
            known.deadlines.remove(&(deadline, key.clone()));
        }
        if lock.is_unused() {
            known.unannounced.remove(&key);
            return;
        }
        let was_offered = before.as_ref().map_or(0, |before| before.lock.offered);
        if lock.offered != 0 && lock.offered != was_offered {
            known.unannounced.insert(key.clone());
            self.offered.notify_one();
        }
        let tracked = TrackedLock::new(lock, before.as_ref());
        if let Some(deadline) = tracked.earliest_deadline() {
            known.deadlines.insert((deadline, key.clone()));
        }
        known.locks.insert(key, tracked);
        self.lock_created.notify_one();
    }

    /// Waits until at least one lock exists. Supports one caller at a time.
    ///
    /// # Cancel safety
    /// Cancel safe.
    pub async fn wait_for_any_lock(&self) {
        while self.is_empty() {
            self.lock_created.notified().await;
        }
    }

    /// Waits for free locks and returns each with the waiting client to notify.
    async fn wait_for_lock_handoffs(&self) -> Vec<(LockKey, Waiter)> {
        loop {
            let offered = self.offered.notified();
            let offers = self.take_lock_handoffs();
            if !offers.is_empty() {
                return offers;
            }
            offered.await;
        }
    }

    fn take_lock_handoffs(&self) -> Vec<(LockKey, Waiter)> {
        let mut known = self.table.lock();
        let unannounced = std::mem::take(&mut known.unannounced).into_iter();
        let first = |key: LockKey| {
            let lock = &known.locks.get(&key)?.lock;
            let waiter = lock.waiters.first().filter(|_| lock.offered != 0)?.clone();
            Some((key, waiter))
        };
        unannounced.filter_map(first).collect()
    }

    /// At most `count` expired lock entries: unrenewed leases, timed-out waits, and reservations that the
    /// next waiter did not claim.
    pub fn expired_leases_and_waits(&self, count: usize) -> Vec<(LockKey, u64)> {
        let now = clock::now();
        let known = self.table.lock();
        let due = known
            .deadlines
            .iter()
            .take_while(|(deadline, _)| now >= *deadline);
        let expired = due.flat_map(|(_, key)| {
            let steps = known.locks[key].expired_leases_and_waits(now);
            steps.map(|step| (key.clone(), step))
        });
        expired.take(count).collect()
    }

    /// The waits of a connection, each with the log index at which it began.
    fn connection_waits(&self, id: &str) -> Vec<(LockKey, u64)> {
        let known = self.table.lock();
        let mut waits = Vec::new();
        for (key, tracked) in &known.locks {
            let waiters = tracked.lock.waiters.iter();
            let waiters = waiters.filter(|waiter| *waiter.connection == *id);
            waits.extend(waiters.map(|waiter| (key.clone(), waiter.since)));
        }
        waits
    }

    /// Number of locks that are held or waited for.
    pub fn len(&self) -> usize {
        self.table.lock().locks.len()
    }

    /// True if no lock is held or waited for.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}
