//! Tests of servers that run within the test program: each protocol, access, metrics, and nodes that work together.
//!
//! They share a program, because linking one takes longer than compiling most of the tests. What sets something for a
//! whole process needs a program of its own in Cargo.toml.

mod access;
mod addresses;
mod ai;
mod ai_permissions;
mod ai_releases;
mod approvals;
mod at_provider;
mod bad_input;
mod capacity;
mod company;
mod conformance;
mod copies;
mod cross_site;
mod dns;
mod documents;
mod feature_level;
mod follow;
mod grpc_access;
mod grpc_config;
mod grpc_identity;
mod grpc_lock;
mod grpc_naming;
mod http_door;
mod http_naming;
mod http_tls;
mod importing;
mod large_answers;
mod library;
mod listener;
mod metrics;
mod naming_persistent;
mod overload;
mod peer_tls;
mod previews;
mod proposals;
mod redo;
mod refused_clients;
mod releases;
mod scaling;
mod syntax;
mod webhooks;

use watchdog as _;
