//! Asks the company who somebody is: its LDAP directory, or its identity provider.
//!
//! What somebody may do is decided by the server. This crate only says which account somebody has, and which roles the
//! settings give to its groups ([`domain::access::CompanyLogin`]).
//!
//! Every question has a deadline, and the size of an answer is limited. If the company does not answer, that is an outcome
//! of its own: nobody is refused for it, and it counts as no wrong password.

pub mod ldap;
pub mod oidc;

/// Reason why the settings cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SetUpError(String);

#[cfg(test)]
use watchdog as _;
