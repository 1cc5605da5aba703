//! Token renewal, which keeps a web console session alive while it is in use.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::login::{Login, LoginStatus};
use super::token::Claims;
use super::user_store::User;

/// Maximum number of logged-out sessions to track. Above this limit, the session whose tokens expire first is
/// evicted.
const REVOKED_SESSIONS_MAX: usize = 10_000;

/// Maximum lifetime of a session even if it is in use, in seconds. A stolen cookie is useless afterwards.
const SESSION_LIFETIME_S_MAX: u64 = 24 * 3600;

/// Session data in a web console token. Renewed tokens carry the same data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsoleSessionClaims {
    /// Random session ID.
    pub id: u64,
    /// Start of the session, as Unix time in seconds.
    #[serde(rename = "since")]
    pub since_s: u64,
    /// [`PasswordHash::fingerprint`](super::PasswordHash::fingerprint) at the time of the login. If the password is
    /// changed without revoking the user's tokens, the fingerprint no longer matches and the tokens are not renewed.
    #[serde(rename = "pw")]
    pub password: u64,
}

impl Claims {
    /// The login for which the token was issued.
    pub fn login(&self) -> Login {
        Login {
            account: self.created,
            issued: self.issued,
            password: self.password,
        }
    }

    /// Claims of a new token for the same session. `None` if less than half of the token's lifetime has elapsed, if it
    /// is not a console token, or if the session must not be extended.
    ///
    /// `issued` stays the same, so that a password change in the meantime also revokes the new token.
    #[must_use]
    pub fn renewed_claims(&self, user: &User, now_s: u64, lifetime_s: u64) -> Option<Claims> {
        let login = self.console?;
        let left_s = self.expires_s.saturating_sub(now_s);
        let is_due = 0 < left_s && left_s <= lifetime_s / 2;
        let is_valid = user.login_status(self.login()) == LoginStatus::Valid;
        let may_last = is_valid && login.password == user.password.fingerprint();
        let expires_s = (now_s + lifetime_s).min(login.since_s + SESSION_LIFETIME_S_MAX);
        (is_due && may_last && expires_s > self.expires_s).then(|| Claims {
            expires_s,
            ..self.clone()
        })
    }
}

/// Console sessions whose users have logged out.
#[derive(Debug, Default)]
pub struct RevokedSessions {
    /// Expiry of each session's last token, as Unix time in seconds, by session ID.
    until_s: HashMap<u64, u64>,
}

impl RevokedSessions {
    /// Records the logout of a session whose tokens expire at `until_s` at the latest.
    pub fn record_logout(&mut self, login: u64, until_s: u64, now_s: u64) {
        // The logout may already be recorded, because nodes exchange their lists of logged-out sessions.
        if let Some(known) = self.until_s.get_mut(&login) {
            *known = until_s.max(*known);
            return;
        }
        self.until_s.retain(|_, until_s| *until_s > now_s);
        if self.until_s.len() >= REVOKED_SESSIONS_MAX {
            let first = self.until_s.iter().min_by_key(|(_, until_s)| **until_s);
            if let Some(id) = first.map(|(id, _)| *id) {
                self.until_s.remove(&id);
            }
        }
        self.until_s.insert(login, until_s);
    }

    /// All logged-out sessions, each with the time until which it is tracked.
    pub fn session_expiries(&self) -> impl Iterator<Item = (u64, u64)> {
        self.until_s.iter().map(|(id, until_s)| (*id, *until_s))
    }

    /// Returns whether the session was logged out.
    pub fn is_revoked(&self, login: ConsoleSessionClaims) -> bool {
        self.until_s.contains_key(&login.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::PasswordHash;

    fn user() -> User {
        User {
            created: 7,
            ..User::new(PasswordHash::from_stored_hash("$2a$10$one"), 8)
        }
    }

    /// A token that was issued at 1,000 s for 100 s.
    fn claims() -> Claims {
        Claims {
            user: "ann".into(),
            expires_s: 1_100,
            created: 7,
            issued: 9,
            password: None,
            cluster: None,
            console: Some(ConsoleSessionClaims {
                id: 1,
                since_s: 1_000,
                password: user().password.fingerprint(),
            }),
        }
    }

    #[test]
    fn token_is_renewed_in_second_half_of_lifetime() {
        let renewed = |now_s| claims().renewed_claims(&user(), now_s, 100);
        assert_eq!(renewed(1_049), None);
        let expected = Claims {
            expires_s: 1_150,
            ..claims()
        };
        assert_eq!(renewed(1_050), Some(expected));
        assert!(renewed(1_099).is_some());
        assert_eq!(renewed(1_100), None, "it has expired");
    }

    #[test]
    fn revocation_or_password_change_prevents_renewal() {
        let renewed = |claims: Claims, user: User| claims.renewed_claims(&user, 1_060, 100);
        assert!(renewed(claims(), user()).is_some());
        let made_again = User {
            created: 10,
            ..user()
        };
        let revoked = User {
            tokens_since: 10,
            ..user()
        };
        let with_new_password = User {
            password: PasswordHash::from_stored_hash("$2a$10$two"),
            ..user()
        };
        for changed in [made_again, revoked, with_new_password] {
            assert_eq!(renewed(claims(), changed.clone()), None, "{changed:?}");
        }
        let of_application = Claims {
            console: None,
            ..claims()
        };
        assert_eq!(renewed(of_application, user()), None);
    }

    #[test]
    fn session_lasts_at_most_one_day() {
        let last_s = 1_000 + SESSION_LIFETIME_S_MAX;
        let renewed = |expires_s, now_s| {
            let claims = Claims {
                expires_s,
                ..claims()
            };
            claims
                .renewed_claims(&user(), now_s, 100)
                .map(|claims| claims.expires_s)
        };
        assert_eq!(renewed(last_s - 30, last_s - 60), Some(last_s));
        assert_eq!(renewed(last_s, last_s - 10), None);
    }

    #[test]
    fn logouts_are_tracked_until_tokens_expire() {
        let login = |id| ConsoleSessionClaims {
            id,
            since_s: 0,
            password: 0,
        };
        let mut ended = RevokedSessions::default();
        ended.record_logout(1, 100, 50);
        assert!(ended.is_revoked(login(1)) && !ended.is_revoked(login(2)));
        ended.record_logout(2, 200, 100);
        assert!(!ended.is_revoked(login(1)) && ended.is_revoked(login(2)));
        for id in 3..=REVOKED_SESSIONS_MAX as u64 + 2 {
            ended.record_logout(id, 200 + id, 100);
        }
        assert_eq!(ended.session_expiries().count(), REVOKED_SESSIONS_MAX);
        assert!(!ended.is_revoked(login(2)) && ended.is_revoked(login(3)));
    }
}
