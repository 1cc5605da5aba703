#![cfg_attr(fuzzing, no_main)]
//! libFuzzer entry point for `rnacos_fuzz::targets::settings`.
rnacos_fuzz::target!(settings);
