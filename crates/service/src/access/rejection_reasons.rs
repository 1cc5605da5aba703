//! Decides which unauthorized requests are recorded, and with which user and reason.

use super::{Access, AccessDenied, Credentials, Identity};
use domain::access::{Claims, TokenError};
use settings::AuthMode;

impl Credentials<'_> {
    /// Whether they contain a login token of this cluster, even one that has expired or was revoked.
    pub fn has_issued_token(&self, access: &Access) -> bool {
        access.claims_of_issued_token(self).is_some()
    }
}

impl Access {
    /// True while applications are served without a login and such requests are recorded.
    pub fn is_recording_unauthorized_requests(&self) -> bool {
        self.settings.applications != Some(AuthMode::Never)
            && self.state.borrow_access_directory().has_administrator()
            && !self.requires_auth(super::ApiArea::Applications)
    }

    fn claims_of_issued_token(&self, credentials: &Credentials<'_>) -> Option<Claims> {
        // Verify the token at time 0, so that its signature is checked but its expiry is ignored.
        self.current_token_keys()?
            .verify_token(credentials.token?, 0)
            .ok()
    }

    /// The user and the reason to record for a rejected request. The user is the authenticated one, the subject of the
    /// token, or else the one that the client claims. A locked user receives a token-expired error, so that SDKs log in
    /// again; operators see the real reason.
    pub fn explain_rejection(
        &self,
        who: &Identity,
        credentials: &Credentials<'_>,
        denied: AccessDenied,
    ) -> (String, AccessDenied) {
        let has_ended = matches!(
            denied,
            AccessDenied::NoUser | AccessDenied::Token(TokenError::Expired)
        );
        let claims = has_ended
            .then(|| self.claims_of_issued_token(credentials))
            .flatten();
        match (who, claims, credentials.login) {
            (Identity::Anonymous, Some(claims), _) => {
                let directory = self.user_directory();
                let is_locked = directory
                    .user(&claims.user)
                    .is_some_and(|user| user.locked && user.created == claims.created);
                (claims.user, if is_locked { AccessDenied::Locked } else { denied })
            }
            (Identity::Anonymous, None, Some((user, _))) => (user.to_owned(), denied),
            _ => (who.name().to_owned(), denied),
        }
    }
}
