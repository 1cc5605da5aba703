//! Types of all messages and stored rows.
//!
//! [`command`], [`cluster`], [`naming`] and [`tables`] are generated from the `.proto` files next to this crate's
//! `Cargo.toml`. The generated code is checked in, so a build needs no `protoc`. `proto/tests/generated.rs` compares it
//! with the `.proto` files, and can regenerate it.
//!
//! [`nacos`] has the messages of Nacos SDKs: a generated envelope, and JSON messages written by hand. [`grpc`] is the
//! framing around them. [`json_weight`] limits the JSON that clients send, also over HTTP.
//!
//! This crate depends on neither the raft core nor the server. They convert its types into their own.

/// Commands of the replicated state machine, as stored in the log: `command.proto`.
#[expect(
    missing_docs,
    clippy::large_enum_variant,
    reason = "generated code; envelopes are short-lived, so their size does not matter"
)]
pub mod command {
    include!("generated/command.rs");
}

/// Messages between nodes, and between operator commands and nodes: `cluster.proto`.
#[expect(
    missing_docs,
    clippy::large_enum_variant,
    reason = "generated code, documented in cluster.proto; responses are short-lived"
)]
pub mod cluster {
    include!("generated/cluster.rs");
}

/// Messages that replicate the service registry between nodes: `naming.proto`.
#[expect(missing_docs, reason = "generated; documented in naming.proto")]
pub mod naming {
    include!("generated/naming.rs");
}

/// Rows of the replicated state's tables, as stored on disk: `tables.proto`.
pub mod tables {
    include!("generated/tables.rs");
}

pub mod grpc;
pub mod json_weight;
pub mod nacos;
