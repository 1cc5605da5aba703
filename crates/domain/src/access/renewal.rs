//! Token renewal, which keeps a web console session alive while it is in use.

use serde::{Deserialize, Serialize};

use super::login::{Login, LoginStatus};
use super::logouts::Logout;
use super::token::Claims;
use super::user_store::User;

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

    /// The logout that ends this token's session; `None` if it is not a console token. All tokens of a session yield
    /// the same logout, so it also outlasts a token that another node renews in the meantime.
    pub fn logout(&self) -> Option<Logout> {
        let session = self.console?;
        Some(Logout {
            session: session.id,
            until_s: self.expires_s.max(session.since_s + SESSION_LIFETIME_S_MAX),
        })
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
    fn logout_outlasts_every_token_of_its_session() {
        let renewed = claims().renewed_claims(&user(), 1_060, 100).expect("it is due");
        let expected = Logout {
            session: 1,
            until_s: 1_000 + SESSION_LIFETIME_S_MAX,
        };
        assert_eq!(claims().logout(), Some(expected));
        assert_eq!(renewed.logout(), Some(expected));

        let long_lived = Claims {
            expires_s: 9 * SESSION_LIFETIME_S_MAX,
            ..claims()
        };
        let until_s = long_lived.logout().map(|logout| logout.until_s);
        assert_eq!(until_s, Some(long_lived.expires_s));
    }
}
