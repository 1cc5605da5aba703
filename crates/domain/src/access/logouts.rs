//! Console sessions that were logged out. A logout is kept until all tokens of its session have expired.

use std::collections::BTreeMap;

/// Maximum number of logouts that are kept; see [`Logouts::has_ended`] for what happens at this limit. Part of the Raft
/// log format since feature level 9.
pub const LOGOUTS_MAX: usize = 10_000;

/// The logout of a console session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Logout {
    /// ID of the session.
    pub session: u64,
    /// Time at which all tokens of the session have expired, as Unix time in seconds.
    pub until_s: u64,
}

/// A change to the logout of one session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogoutChange {
    /// ID of the session.
    pub session: u64,
    /// The new [`Logout::until_s`]; `None` if the logout is deleted.
    pub until_s: Option<u64>,
}

/// The sessions that were logged out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Logouts {
    /// [`Logout::until_s`] by session ID.
    until_s: BTreeMap<u64, u64>,
}

impl Logouts {
    /// Whether the session of this logout has already ended.
    ///
    /// At the limit, the logout that expires first is evicted. That must not revive its session, or any user could undo
    /// the logouts of others. So while the list is full, every session that expires no later than all its entries has
    /// ended. The list stays full until one of its entries has expired, and by then so have the evicted ones.
    pub fn has_ended(&self, logout: Logout) -> bool {
        if self.until_s.contains_key(&logout.session) {
            return true;
        }
        let is_full = self.until_s.len() >= LOGOUTS_MAX;
        is_full && self.iter().all(|kept| logout.until_s <= kept.until_s)
    }

    /// The changes that add a logout, and delete those that have expired by `now_s`.
    pub fn compute_changes(&self, logout: Logout, now_s: u64) -> Vec<LogoutChange> {
        let known_until_s = self.until_s.get(&logout.session);
        let is_covered = match known_until_s {
            Some(until_s) => logout.until_s <= *until_s,
            None => self.has_ended(logout),
        };
        if is_covered || logout.until_s <= now_s {
            return Vec::new();
        }

        let mut deleted: Vec<Logout> = self.iter().filter(|kept| kept.until_s <= now_s).collect();
        if deleted.is_empty() && known_until_s.is_none() && self.until_s.len() >= LOGOUTS_MAX {
            deleted.extend(self.iter().min_by_key(|kept| kept.until_s));
        }

        let deletions = deleted.into_iter().map(|deleted| LogoutChange {
            session: deleted.session,
            until_s: None,
        });
        let addition = LogoutChange {
            session: logout.session,
            until_s: Some(logout.until_s),
        };
        deletions.chain([addition]).collect()
    }

    /// Applies a change returned by [`Logouts::compute_changes`] or read from a stored row.
    pub fn apply_change(&mut self, change: LogoutChange) {
        match change.until_s {
            Some(until_s) => self.until_s.insert(change.session, until_s),
            None => self.until_s.remove(&change.session),
        };
    }

    /// All logouts, ordered by session ID.
    pub fn iter(&self) -> impl Iterator<Item = Logout> {
        self.until_s
            .iter()
            .map(|(&session, &until_s)| Logout { session, until_s })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Logouts {
        /// Adds a logout, and deletes those that have expired by `now_s`.
        fn record(&mut self, logout: Logout, now_s: u64) {
            for change in self.compute_changes(logout, now_s) {
                self.apply_change(change);
            }
        }
    }

    fn logout(session: u64, until_s: u64) -> Logout {
        Logout { session, until_s }
    }

    #[test]
    fn logouts_are_kept_until_their_tokens_expire() {
        let mut logouts = Logouts::default();
        logouts.record(logout(1, 100), 50);
        logouts.record(logout(2, 200), 99);
        assert!(logouts.has_ended(logout(1, 100)));
        assert!(!logouts.has_ended(logout(3, 100)));

        logouts.record(logout(3, 300), 100);
        logouts.record(logout(2, 150), 100);
        logouts.record(logout(4, 100), 100);
        assert_eq!(Vec::from_iter(logouts.iter()), [logout(2, 200), logout(3, 300)]);
    }

    #[test]
    fn eviction_revives_no_session() {
        let mut logouts = Logouts::default();
        for session in 0..LOGOUTS_MAX as u64 {
            let until_s = Some(100 + session);
            logouts.apply_change(LogoutChange { session, until_s });
        }
        logouts.record(logout(50_000, 50_000), 10);
        logouts.record(logout(50_001, 90), 10);

        assert_eq!(logouts.iter().count(), LOGOUTS_MAX);
        for ended in [
            logout(0, 100),
            logout(1, 101),
            logout(50_000, 50_000),
            logout(50_001, 90),
        ] {
            assert!(logouts.has_ended(ended), "{ended:?}");
        }
        assert!(!logouts.has_ended(logout(50_002, 102)));
    }
}
