//! Fault injection for tests: a deliberate authentication bug. See `crates/service/src/base/injected_bugs.rs`.

use super::connection_credentials::ConnectionCredentials;
use domain::injected_bugs::{ServerBug, is_enabled};

/// Clears the credentials of a connection after a request that neither requires nor carries any
/// ([`ServerBug::LoginForgotten`]).
#[inline]
pub fn inject_credential_loss(logins: &ConnectionCredentials) {
    if is_enabled(ServerBug::LoginForgotten) {
        logins.clear();
    }
}
