#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::snapshot_stream`.
rnacos_fuzz::target!(snapshot_stream);
