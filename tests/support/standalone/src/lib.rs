//! The test support that needs no server code, so that the crates below the server can use it.

#![expect(missing_docs, reason = "only tests use this crate, and most names say all")]

pub mod grpc_client;
pub mod mock_ldap;
pub mod mock_oidc;
pub mod wait;
