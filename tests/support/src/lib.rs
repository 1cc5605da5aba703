//! Shared test support: servers, clients, mocks and wait helpers.
//!
//! | A test needs | Module |
//! |---|---|
//! | an in-process server | [`test_server`]; with authentication, [`accounts`] |
//! | HTTP requests | [`http`] |
//! | clients that act like SDKs over gRPC | [`grpc_node`]; single frames, [`grpc_client`] |
//! | an in-process cluster | [`cluster`] |
//! | the `rnacos` binary as a child process: a server or a command | [`process`] |
//! | to hold back the traffic to a node | [`relay`] |
//! | an LDAP directory or an identity provider | [`mock_ldap`], [`mock_oidc`] |
//! | to compare or update a generated file | [`generated`] |
//! | to wait for a condition | [`wait`] |

#![expect(missing_docs, reason = "only tests use this crate, and most names say all")]

pub mod accounts;
pub mod certificates;
pub mod cluster;
pub mod generated;
pub mod grpc_node;
pub mod http;
pub mod ports;
pub mod process;
pub mod relay;
pub mod test_server;

pub use standalone::{grpc_client, mock_ldap, mock_oidc, wait};
