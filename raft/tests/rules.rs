//! Tests the rules of Raft with a few in-memory nodes. `sim` tests them in randomized runs, and `model` in all runs
//! within small bounds.

mod common;

mod rules {
    mod cluster;
    mod golden_transcripts;
    mod paper;
    mod property_tests;
}
