//! Logins to the web console last as long as somebody uses it: their tokens are renewed.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::directory::User;
use super::token::Claims;

/// Maximum number of ended logins that are remembered. Beyond it, the one whose tokens expire first is forgotten.
const ENDED_MAX: usize = 10_000;

/// Time after which a login ends even if it is used, seconds. A stolen cookie is of no use after it.
const LOGIN_S_MAX: u64 = 24 * 3600;

/// What a token of the web console says about its login. Renewed tokens say the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsoleLogin {
    /// Random number of the login.
    pub id: u64,
    /// When it began, seconds since the epoch.
    #[serde(rename = "since")]
    pub since_s: u64,
    /// [`PasswordHash::fingerprint`](super::PasswordHash::fingerprint) at the time of the login. A password can be
    /// changed without ending the user's tokens, but then they are not renewed.
    #[serde(rename = "pw")]
    pub password: u64,
}

impl Claims {
    /// Claims of a new token for the same login. `None` if less than half the lifetime of the token is over, and if the
    /// login is not one of the console or must not last longer.
    ///
    /// `issued` stays the same, so that a password changed in the meantime ends the new token as well.
    #[must_use]
    pub fn renewed(&self, user: &User, now_s: u64, lifetime_s: u64) -> Option<Claims> {
        let login = self.console?;
        let left_s = self.expires_s.saturating_sub(now_s);
        let is_due = 0 < left_s && left_s <= lifetime_s / 2;
        let is_same_user = self.created == user.created && self.issued >= user.tokens_since;
        let may_last = is_same_user && login.password == user.password.fingerprint();
        let expires_s = (now_s + lifetime_s).min(login.since_s + LOGIN_S_MAX);
        (is_due && may_last && expires_s > self.expires_s).then(|| Claims {
            expires_s,
            ..self.clone()
        })
    }
}

/// Logins to the console that their users have ended.
#[derive(Debug, Default)]
pub struct EndedLogins {
    /// Ids, and when the last token of the login expires, seconds since the epoch.
    until_s: HashMap<u64, u64>,
}

impl EndedLogins {
    /// Notes the end of a login whose tokens expire at `until_s` at the latest.
    pub fn note(&mut self, login: u64, until_s: u64, now_s: u64) {
        // Nodes repeat to each other what they know.
        if let Some(known) = self.until_s.get_mut(&login) {
            *known = until_s.max(*known);
            return;
        }
        self.until_s.retain(|_, until_s| *until_s > now_s);
        if self.until_s.len() >= ENDED_MAX {
            let first = self.until_s.iter().min_by_key(|(_, until_s)| **until_s);
            if let Some(id) = first.map(|(id, _)| *id) {
                self.until_s.remove(&id);
            }
        }
        self.until_s.insert(login, until_s);
    }

    /// All ended logins, each with the time until which it is remembered.
    pub fn all(&self) -> impl Iterator<Item = (u64, u64)> {
        self.until_s.iter().map(|(id, until_s)| (*id, *until_s))
    }

    /// Returns whether the login has ended.
    pub fn has(&self, login: ConsoleLogin) -> bool {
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
            ..User::new(PasswordHash::stored("$2a$10$one"), 8)
        }
    }

    /// A token that was issued at 1,000 s for 100 s.
    fn claims() -> Claims {
        Claims {
            user: "ann".into(),
            expires_s: 1_100,
            created: 7,
            issued: 9,
            cluster: None,
            console: Some(ConsoleLogin {
                id: 1,
                since_s: 1_000,
                password: user().password.fingerprint(),
            }),
        }
    }

    #[test]
    fn a_login_is_renewed_in_the_second_half_of_its_time() {
        let renewed = |now_s| claims().renewed(&user(), now_s, 100);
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
    fn logins_that_were_revoked_or_have_an_old_password_are_not_renewed() {
        let renewed = |claims: Claims, user: User| claims.renewed(&user, 1_060, 100);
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
            password: PasswordHash::stored("$2a$10$two"),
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
    fn a_login_lasts_a_day_at_most() {
        let last_s = 1_000 + LOGIN_S_MAX;
        let renewed = |expires_s, now_s| {
            let claims = Claims {
                expires_s,
                ..claims()
            };
            claims.renewed(&user(), now_s, 100).map(|claims| claims.expires_s)
        };
        assert_eq!(renewed(last_s - 30, last_s - 60), Some(last_s));
        assert_eq!(renewed(last_s, last_s - 10), None);
    }

    #[test]
    fn ended_logins_are_remembered_until_their_tokens_expire() {
        let login = |id| ConsoleLogin {
            id,
            since_s: 0,
            password: 0,
        };
        let mut ended = EndedLogins::default();
        ended.note(1, 100, 50);
        assert!(ended.has(login(1)) && !ended.has(login(2)));
        ended.note(2, 200, 100);
        assert!(!ended.has(login(1)) && ended.has(login(2)));
        for id in 3..=ENDED_MAX as u64 + 2 {
            ended.note(id, 200 + id, 100);
        }
        assert_eq!(ended.all().count(), ENDED_MAX);
        assert!(!ended.has(login(2)) && ended.has(login(3)));
    }
}
