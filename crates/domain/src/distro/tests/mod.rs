//! Tests of the replication protocol.

mod sim;
mod two;
