//! Distributed locks: their holders, their queues, and the rules for changing them.
//!
//! This module contains plain values without I/O or clock. `state` keeps them in the replicated state. Leases also end
//! through the log, at the request of the leader ([`Lock::expire`]). Such a request names the log index of the grant or
//! renewal that has expired. If the lock was renewed since, the index differs and the request has no effect.
//!
//! A request by the current holder is checked first, so a second `lock()` of the same owner never waits for itself.
//! Waiting clients get the lock in order: a free lock is offered to the first one, and no other client can acquire it
//! meanwhile.

use std::fmt;
use std::sync::Arc;

// These limits are part of the Raft log format, as are those in `state.rs`.

/// Maximum number of locks that are held or waited for.
pub const LOCKS_MAX: usize = 100_000;
/// Maximum number of clients waiting for one lock.
pub const WAITERS_MAX: usize = 1_000;
/// Maximum length in bytes of the name of a lock or owner.
pub const NAME_BYTES_MAX: usize = 1_024;

/// Kind of a lock. It determines what happens when the holder acquires the lock again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// The Nacos 3.0 lock: it is not reentrant, and any client that knows its name can release it.
    Plain,
    /// The holder can acquire the lock again, and must release it as many times.
    Reentrant,
    /// Acquiring the lock again is rejected.
    NonReentrant,
}

impl LockEdit {
    /// The key of the lock that a client's operation affects; `None` for lease expiry, which can affect several locks.
    pub fn lock_key(&self) -> Option<&LockKey> {
        match self {
            LockEdit::Acquire { lock, .. }
            | LockEdit::Renew { lock, .. }
            | LockEdit::Release { lock, .. }
            | LockEdit::CancelWait { lock, .. } => Some(lock),
            LockEdit::Expire(_) => None,
        }
    }
}

impl Kind {
    /// The name in the Nacos protocol.
    pub fn as_str(self) -> &'static str {
        match self {
            Kind::Plain => "NACOS_LOCK",
            Kind::Reentrant => "REENTRANT",
            Kind::NonReentrant => "NON_REENTRANT",
        }
    }

    /// Parses the name used in the Nacos protocol.
    pub fn parse(text: &str) -> Option<Kind> {
        [Kind::Plain, Kind::Reentrant, Kind::NonReentrant]
            .into_iter()
            .find(|kind| kind.as_str() == text)
    }
}

/// Identifies a lock. Locks of different kinds are independent, even if they have the same name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LockKey {
    /// Kind of the lock.
    pub kind: Kind,
    /// Name of the lock.
    pub name: Arc<str>,
}

impl fmt::Display for LockKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name, self.kind.as_str())
    }
}

/// The holder of a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// Identifies the client. It stays the same when the client reconnects.
    pub owner: Box<str>,
    /// The connection of the holder's latest request.
    pub connection: Box<str>,
    /// How many times the holder has acquired the lock.
    pub count: u32,
    /// Lease duration in milliseconds, counted from the latest renewal.
    pub lease_ms: u64,
    /// Fencing token: the log index of the entry that granted the lock. It is higher than that of all earlier holders.
    pub token: u64,
    /// Log index of the latest lease renewal.
    pub renewed: u64,
}

/// A client waiting for a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiter {
    /// Identifies the client; see [`Holder::owner`].
    pub owner: Box<str>,
    /// The connection that is notified when the lock is free.
    pub connection: Box<str>,
    /// Maximum time to wait for the lock, in milliseconds.
    pub wait_ms: u64,
    /// Log index of the entry that enqueued the client.
    pub since: u64,
}

/// State of a lock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lock {
    /// The current holder.
    pub holder: Option<Holder>,
    /// Waiting clients in order.
    pub waiters: Vec<Waiter>,
    /// Log index of the entry that offered the lock to the first waiting client; 0 if it is not offered.
    pub offered: u64,
}

/// The client that makes a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockRequester {
    /// Identifies the client; see [`Holder::owner`].
    pub owner: Box<str>,
    /// The connection of the request.
    pub connection: Box<str>,
}

/// A requested operation on distributed locks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockEdit {
    /// Acquires the lock or waits for it.
    Acquire {
        /// Key of the lock to acquire.
        lock: LockKey,
        /// The client that requests the lock.
        requester: LockRequester,
        /// Duration of the lease, unless it is renewed.
        lease_ms: u64,
        /// Maximum time to wait; 0 to fail immediately.
        wait_ms: u64,
    },
    /// Releases the lock, or decrements the hold count of a reentrant lock.
    Release {
        /// Key of the lock to release.
        lock: LockKey,
        /// Owner ID of the releasing client.
        owner: Box<str>,
    },
    /// Renews the lease.
    Renew {
        /// Key of the lock whose lease is renewed.
        lock: LockKey,
        /// The client that renews the lease.
        requester: LockRequester,
        /// Duration of the lease, counted from the renewal.
        lease_ms: u64,
    },
    /// Removes a client from the wait queue.
    CancelWait {
        /// Key of the lock that the client is waiting for.
        lock: LockKey,
        /// Owner ID of the waiting client.
        owner: Box<str>,
    },
    /// Ends expired leases, queue waits, and offers of a free lock to the first waiter. Each is identified by
    /// the log index at which it began or was last renewed.
    Expire(Vec<(LockKey, u64)>),
}

/// Result of a lock operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LockOutcome {
    /// The client holds the lock.
    Held {
        /// How many times the client has acquired the lock.
        count: u32,
        /// Fencing token; see [`Holder::token`].
        token: u64,
    },
    /// The client waits for the lock.
    Waiting {
        /// Number of clients ahead of this client in the queue.
        position: u32,
    },
    /// The hold count was decremented.
    Released {
        /// The remaining hold count; 0 if the client no longer holds the lock.
        count: u32,
    },
    /// The lock operation was applied.
    Done,
    /// The lock operation was rejected and nothing changed.
    Refused(LockRejection),
}

/// Reason why a lock operation is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum LockRejection {
    /// Another client holds the lock or is the next to get it.
    #[error("the lock is held by another owner")]
    Taken,
    /// The client does not hold the lock.
    #[error("the lock is not held by this owner")]
    NotHeld,
    /// The limit of [`LOCKS_MAX`] locks, or of [`WAITERS_MAX`] clients waiting for this one, is reached.
    #[error("too many locks, or too many clients are waiting for this lock")]
    TooMany,
}

impl Lock {
    /// Returns whether the lock has neither a holder nor waiting clients.
    pub fn is_unused(&self) -> bool {
        self.holder.is_none() && self.waiters.is_empty()
    }

    /// Acquires the lock or enqueues the client ([`LockEdit::Acquire`]). `index` is the log index of the entry.
    pub fn acquire(
        &mut self,
        kind: Kind,
        requester: LockRequester,
        lease_ms: u64,
        wait_ms: u64,
        index: u64,
    ) -> LockOutcome {
        let place = self
            .waiters
            .iter()
            .position(|waiter| waiter.owner == requester.owner);
        if let Some(holder) = &mut self.holder {
            if holder.owner == requester.owner {
                if kind != Kind::Reentrant {
                    // Do not enqueue the current holder, because it would deadlock.
                    return LockOutcome::Refused(LockRejection::Taken);
                }
                holder.count = holder.count.saturating_add(1);
                (holder.connection, holder.lease_ms, holder.renewed) =
                    (requester.connection, lease_ms, index);
                return LockOutcome::Held {
                    count: holder.count,
                    token: holder.token,
                };
            }
        } else if place.map_or(self.waiters.is_empty(), |place| place == 0) {
            if place.is_some() {
                self.waiters.remove(0);
            }
            self.offered = 0;
            self.holder = Some(Holder {
                owner: requester.owner,
                connection: requester.connection,
                count: 1,
                lease_ms,
                token: index,
                renewed: index,
            });
            return LockOutcome::Held {
                count: 1,
                token: index,
            };
        }
        self.enqueue_waiter(place, requester, wait_ms, index)
    }

    fn enqueue_waiter(
        &mut self,
        place: Option<usize>,
        requester: LockRequester,
        wait_ms: u64,
        index: u64,
    ) -> LockOutcome {
        if wait_ms == 0 {
            self.cancel_wait(&requester.owner, index);
            return LockOutcome::Refused(LockRejection::Taken);
        }
        let waiter = Waiter {
            owner: requester.owner,
            connection: requester.connection,
            wait_ms,
            since: index,
        };
        let place = match place {
            Some(place) => {
                self.waiters.splice(place..=place, [waiter]);
                place
            }
            None if self.waiters.len() >= WAITERS_MAX => return LockOutcome::Refused(LockRejection::TooMany),
            None => {
                self.waiters.push(waiter);
                self.waiters.len() - 1
            }
        };
        LockOutcome::Waiting {
            position: u32::try_from(place).unwrap_or(u32::MAX),
        }
    }

    /// Decrements the hold count, and releases the lock at 0 ([`LockEdit::Release`]).
    pub fn release(&mut self, kind: Kind, owner: &str, index: u64) -> LockOutcome {
        let Some(holder) = self
            .holder
            .as_mut()
            .filter(|holder| kind == Kind::Plain || *holder.owner == *owner)
        else {
            return LockOutcome::Refused(LockRejection::NotHeld);
        };
        holder.count -= 1;
        let count = holder.count;
        if count == 0 {
            self.clear_holder(index);
        }
        LockOutcome::Released { count }
    }

    /// Renews the holder's lease ([`LockEdit::Renew`]).
    pub fn renew(&mut self, requester: LockRequester, lease_ms: u64, index: u64) -> LockOutcome {
        match &mut self.holder {
            Some(holder) if holder.owner == requester.owner => {
                (holder.connection, holder.lease_ms, holder.renewed) =
                    (requester.connection, lease_ms, index);
                LockOutcome::Done
            }
            _ => LockOutcome::Refused(LockRejection::NotHeld),
        }
    }

    /// Removes a client from the wait queue ([`LockEdit::CancelWait`]).
    pub fn cancel_wait(&mut self, owner: &str, index: u64) {
        if let Some(place) = self.waiters.iter().position(|waiter| *waiter.owner == *owner) {
            self.remove_waiter(place, index);
        }
    }

    /// Ends the expired lease, wait or offer that began at the log index `since` ([`LockEdit::Expire`]).
    pub fn expire(&mut self, since: u64, index: u64) {
        if self.holder.as_ref().is_some_and(|holder| holder.renewed == since) {
            self.clear_holder(index);
        } else if self.offered == since && since != 0 {
            self.remove_waiter(0, index);
        } else if let Some(place) = self.waiters.iter().position(|waiter| waiter.since == since) {
            self.remove_waiter(place, index);
        }
    }

    fn clear_holder(&mut self, index: u64) {
        self.holder = None;
        self.offered = if self.waiters.is_empty() { 0 } else { index };
    }

    fn remove_waiter(&mut self, place: usize, index: u64) {
        self.waiters.remove(place);
        if place == 0 && self.holder.is_none() {
            self.clear_holder(index);
        }
    }
}

#[cfg(test)]
mod tests;
