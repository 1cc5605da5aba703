#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::cluster_frame`.
rnacos_fuzz::target!(cluster_frame);
