//! Tests of the gRPC port with in-memory clients and virtual time. Without sockets, time only advances when all tasks
//! are idle, so a test that waits 300 seconds finishes immediately.

mod connecting;
mod protocol_violations;
mod pushing;
mod support;
mod tls;
