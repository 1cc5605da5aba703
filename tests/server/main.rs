//! Tests of in-process servers: each protocol, access control, metrics, and multi-node clusters.
//!
//! They share one test binary, because linking takes longer than compiling most of the tests. A test that changes
//! process-wide state needs its own binary in Cargo.toml.

mod access;
mod addresses;
mod ai;
mod ai_permissions;
mod ai_releases;
mod ai_serving;
mod approval_pipeline;
mod approvals;
mod bad_input;
mod capacity;
mod cluster;
mod conformance;
mod copied_attributes;
mod cost;
mod cross_site;
mod dns;
mod feature_level;
mod follow;
mod grpc_access;
mod grpc_config;
mod grpc_identity;
mod grpc_lock;
mod grpc_naming;
mod http_naming;
mod http_server;
mod http_tls;
mod importing;
mod inherited_configs;
mod inherited_services;
mod large_responses;
mod ldap;
mod ldap_lookups;
mod library;
mod listener;
mod metrics;
mod naming_persistent;
mod oidc;
mod overload;
mod peer_tls;
mod previews;
mod proposals;
mod redo;
mod rejected_clients;
mod releases;
mod stored_settings;
mod syntax;
mod webhooks;

use watchdog as _;
