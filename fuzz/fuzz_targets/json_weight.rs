#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::json_weight`.
rnacos_fuzz::target!(json_weight);
