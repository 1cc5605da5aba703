//! What the tests share: servers, clients, mocks and the way to wait.
//!
//! | A test needs | Module |
//! |---|---|
//! | a server in its own process, and HTTP requests | [`door`]; with logins, [`accounts`] |
//! | clients that act like SDKs over gRPC | [`grpc_node`]; single frames, [`grpc_client`] |
//! | a cluster in its own process | [`cluster`] |
//! | the program `rnacos` as a child process: a server or a command | [`process`] |
//! | an LDAP directory or an identity provider | [`directory`], [`provider`] |
//! | to wait for something | [`wait`] |

#![expect(missing_docs, reason = "only tests use this crate, and most names say all")]

pub mod accounts;
pub mod certificates;
pub mod cluster;
pub mod directory;
pub mod door;
pub mod grpc_client;
pub mod grpc_node;
pub mod ports;
pub mod process;
pub mod provider;
pub mod wait;
