//! Applies distributed lock commands.

use std::sync::Arc;

use raft::Index;

use super::{ApplyError, PendingChanges};
use crate::lock::{LOCKS_MAX, Lock, LockEdit, LockKey, LockOutcome, LockRejection};
use crate::state::State;
use crate::state::event::Event;
use crate::state::row_codec::lock as rows;

impl State {
    pub(super) fn apply_lock_operation(
        &mut self,
        pending: &mut PendingChanges,
        edit: LockEdit,
        index: Index,
    ) -> Result<LockOutcome, ApplyError> {
        match edit {
            LockEdit::Acquire {
                lock: key,
                requester,
                lease_ms,
                wait_ms,
            } => self.update_lock_row(pending, &key, index, |lock| {
                lock.acquire(key.kind, requester, lease_ms, wait_ms, index.0)
            }),
            LockEdit::Release { lock: key, owner } => self.update_lock_row(pending, &key, index, |lock| {
                lock.release(key.kind, &owner, index.0)
            }),
            LockEdit::Renew {
                lock: key,
                requester,
                lease_ms,
            } => self.update_lock_row(pending, &key, index, |lock| {
                lock.renew(requester, lease_ms, index.0)
            }),
            LockEdit::CancelWait { lock: key, owner } => self.update_lock_row(pending, &key, index, |lock| {
                lock.cancel_wait(&owner, index.0);
                LockOutcome::Done
            }),
            LockEdit::Expire(ends) => {
                for (key, since) in ends {
                    let _done = self.update_lock_row(pending, &key, index, |lock| {
                        lock.expire(since, index.0);
                        LockOutcome::Done
                    })?;
                }
                Ok(LockOutcome::Done)
            }
        }
    }

    fn update_lock_row(
        &mut self,
        pending: &mut PendingChanges,
        key: &LockKey,
        index: Index,
        change: impl FnOnce(&mut Lock) -> LockOutcome,
    ) -> Result<LockOutcome, ApplyError> {
        let row_key = rows::key(key);
        let before = pending.read(rows::LOCKS, row_key.clone())?;
        let before = before.map(rows::read_lock).transpose()?.unwrap_or_default();
        let mut lock = before.clone();
        let response = change(&mut lock);
        if lock == before {
            return Ok(response);
        }
        if before.is_unused() && self.locks >= LOCKS_MAX {
            return Ok(LockOutcome::Refused(LockRejection::TooMany));
        }
        self.locks = self.locks + usize::from(before.is_unused()) - usize::from(lock.is_unused());
        let row = (!lock.is_unused()).then(|| rows::encode_lock(&lock));
        pending.write(rows::LOCKS, row_key, row)?;
        pending.done.events.push(Event::LockChanged {
            key: key.clone(),
            lock: Arc::new(lock),
            index,
        });
        Ok(response)
    }
}
