//! Proposes Raft commands that expire lock leases, queued waiters, and lock reservations that a waiter never claimed.

use std::sync::Arc;
use std::time::Duration;

use crate::service::base::failure_log::FailureLog;
use crate::service::locks::AppliedLocks;
use domain::lock::LockEdit;
use domain::state::{Command, LOCK_EXPIRIES_MAX};
use engine::clock;
use engine::consensus::Handle;

/// Interval between checks for expired lock leases. A lease is released at most this long after it expires.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Timeout for applying a lock expiry command. When it expires, the next check retries.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// Releases expired leases. Runs until its task is stopped.
pub(crate) async fn expire_leases(handle: Handle, locks: Arc<AppliedLocks>) {
    let failures = FailureLog::new("releasing expired lock leases");
    loop {
        locks.wait_for_any_lock().await;
        tokio::time::sleep(CHECK_INTERVAL).await;
        if !handle.status().leads() {
            continue;
        }
        let over = locks.expired_leases_and_waits(LOCK_EXPIRIES_MAX);
        if over.is_empty() {
            continue;
        }
        let command = Command::Lock(Box::new(LockEdit::Expire(over)));
        failures.record_result(handle.propose(command, clock::now() + APPLY_TIMEOUT).await);
    }
}
