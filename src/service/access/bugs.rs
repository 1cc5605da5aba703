//! Deliberate bug in authentication, like those in `service/base/bugs.rs`.

use super::connection_credentials::ConnectionCredentials;
use domain::seeded::{Bug, has};

/// Clears the credentials of a connection after a request that neither requires nor carries any
/// ([`Bug::LoginForgotten`]).
#[inline]
pub fn request_without_login(logins: &ConnectionCredentials) {
    if has(Bug::LoginForgotten) {
        logins.clear();
    }
}
