#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::raft_steps`.
rnacos_fuzz::target!(raft_steps);
