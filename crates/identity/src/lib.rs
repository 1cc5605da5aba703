//! Authentication of external accounts, through an LDAP directory or an identity provider.
//!
//! The server decides permissions. This crate only determines a user's account, and the roles that the settings map to
//! its groups (`domain::access::ExternalLogin`).
//!
//! Every request has a deadline, and response sizes are limited. An unresponsive directory or provider is a distinct
//! outcome: it does not count as a rejection or as a wrong password.

pub mod ldap;
pub mod oidc;

/// Reason why the LDAP or OIDC settings are invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SetupError(String);

#[cfg(test)]
use watchdog as _;
