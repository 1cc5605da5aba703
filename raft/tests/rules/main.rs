//! The rules of raft, tested with a few nodes in memory. `sim` tests them in random runs.

mod cluster;
mod paper;
mod props;
mod scenarios;
