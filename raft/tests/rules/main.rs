//! Tests the rules of Raft with a few in-memory nodes. `sim` tests them in randomized runs.

mod cluster;
mod paper;
mod props;
mod scenarios;
