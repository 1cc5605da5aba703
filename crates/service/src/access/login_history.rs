//! History of successful and failed logins. Each node stores the logins that it has handled, in memory. Operators see
//! the merged lists of all nodes.

use std::collections::{BTreeSet, VecDeque};
use std::net::IpAddr;

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

use super::Access;
use engine::clock;

/// Maximum number of successful and of failed login records per node; the oldest are dropped.
const LOGIN_RECORDS_MAX: usize = 10_000;

/// Number of newest login records that are searched for a duplicate to merge with.
const SCANNED_ROWS_MAX: usize = 200;

/// Identical login attempts within this window are merged into one row, in milliseconds.
const MERGE_WINDOW_MS: i64 = 60_000;

/// Maximum number of login records that a node returns, latest first.
pub(crate) const LISTED_LOGINS_MAX: usize = 1_000;

/// Result of a login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum LoginResult {
    /// The login succeeded.
    LoggedIn,
    /// Wrong user or password.
    Refused,
    /// Rejected without checking the password, because of too many failed attempts.
    LockedOut,
}

/// A login history record. Identical attempts within one minute share a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LoginRecord {
    /// Result of the login attempts.
    pub event: LoginResult,
    /// The user name that was entered.
    pub user: String,
    /// Address that the request came from.
    pub address: String,
    /// Number of login attempts.
    pub count: u64,
    /// Time of the last event, as Unix time in milliseconds.
    pub at_ms: i64,
    /// ID of the node that handled the login.
    #[serde(default)]
    pub node: u64,
}

/// Logins on this node. Successful ones are stored separately, so that a flood of failures does not evict them.
#[derive(Debug, Default)]
pub(super) struct LoginHistory {
    successes: Mutex<VecDeque<LoginRecord>>,
    failures: Mutex<VecDeque<LoginRecord>>,
}

impl LoginHistory {
    pub(super) fn lock_records(&self, event: LoginResult) -> MutexGuard<'_, VecDeque<LoginRecord>> {
        let rows = match event {
            LoginResult::LoggedIn => &self.successes,
            LoginResult::Refused | LoginResult::LockedOut => &self.failures,
        };
        rows.lock()
    }

    pub(super) fn record(&self, event: LoginResult, user: &str, from: IpAddr) {
        let now_ms = clock::wall_ms();
        let address = from.to_string();
        let user = user.get(..user.floor_char_boundary(128)).unwrap_or_default();
        let mut rows = self.lock_records(event);
        let equal = rows.iter_mut().rev().take(SCANNED_ROWS_MAX).find(|row| {
            row.event == event
                && row.user == user
                && row.address == address
                && now_ms - row.at_ms < MERGE_WINDOW_MS
        });
        if let Some(row) = equal {
            row.count += 1;
            row.at_ms = now_ms;
            return;
        }
        if rows.len() == LOGIN_RECORDS_MAX {
            rows.pop_front();
        }
        rows.push_back(LoginRecord {
            event,
            user: user.to_owned(),
            address,
            count: 1,
            at_ms: now_ms,
            node: 0,
        });
    }
}

impl LoginHistory {
    /// Addresses that were locked out since `since_ms` because of too many failed attempts.
    fn locked_out_since(&self, since_ms: i64) -> BTreeSet<String> {
        let rows = self.lock_records(LoginResult::LockedOut);
        let recent = rows
            .iter()
            .rev()
            .take_while(|row| row.at_ms >= since_ms - MERGE_WINDOW_MS);
        recent
            .filter(|row| row.event == LoginResult::LockedOut && row.at_ms >= since_ms)
            .map(|row| row.address.clone())
            .collect()
    }
}

/// Sorts login records, newest first, and keeps the first [`LISTED_LOGINS_MAX`].
pub(crate) fn sort_newest_and_truncate(rows: &mut Vec<LoginRecord>) {
    rows.sort_by_key(|row| std::cmp::Reverse((row.at_ms, row.node)));
    rows.truncate(LISTED_LOGINS_MAX);
}

impl Access {
    /// Addresses that this node has locked out since `since_ms` because of too many failed attempts.
    pub(crate) fn locked_out_since(&self, since_ms: i64) -> BTreeSet<String> {
        self.logins.locked_out_since(since_ms)
    }

    /// Logins on this node, latest first.
    pub(crate) fn logins(&self) -> Vec<LoginRecord> {
        let mut rows: Vec<_> = self
            .logins
            .lock_records(LoginResult::LoggedIn)
            .iter()
            .cloned()
            .collect();
        rows.extend(self.logins.lock_records(LoginResult::Refused).iter().cloned());
        sort_newest_and_truncate(&mut rows);
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identical_events_merge_and_floods_evict_no_successful_login() {
        let logins = LoginHistory::default();
        let from = |last: u8| IpAddr::from([10, 0, 0, last]);
        logins.record(LoginResult::LoggedIn, "ann", from(1));
        logins.record(LoginResult::LoggedIn, "ann", from(1));
        logins.record(LoginResult::LoggedIn, "ann", from(2));
        for user in 0..=LOGIN_RECORDS_MAX {
            logins.record(LoginResult::Refused, &user.to_string(), from(3));
        }
        let right: Vec<_> = logins
            .lock_records(LoginResult::LoggedIn)
            .iter()
            .map(|row| row.count)
            .collect();
        assert_eq!(right, [2, 1]);
        let wrong = logins.lock_records(LoginResult::Refused);
        assert_eq!((wrong.len(), wrong[0].user.as_str()), (LOGIN_RECORDS_MAX, "1"));
    }
}
