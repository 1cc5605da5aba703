//! Tests of the replication protocol.

mod scenarios;
mod sim;
