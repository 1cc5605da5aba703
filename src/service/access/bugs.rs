//! The deliberate bug for logins, like those in `service/bugs.rs`.

use super::shown::ShownLogins;
use domain::seeded::{Bug, has};

/// Ends the logins of a connection after a request that needs no login and has none ([`Bug::LoginForgotten`]).
#[inline]
pub fn request_without_login(logins: &ShownLogins) {
    if has(Bug::LoginForgotten) {
        logins.clear();
    }
}
